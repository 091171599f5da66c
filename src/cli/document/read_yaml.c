/* YAML as a tree. Scalars keep their text; aliases and `<<` are expanded.
 *
 * libyaml's loader has no limits, so a first pass over the events checks them. The loader then
 * gives a graph in which an alias is the node itself. Walking that graph expands it. */
#include "base/base64.h"
#include "base/mem.h"
#include "base/proto/limits.h"
#include "base/saved_text.h"
#include "cli/push/source_tree.h"

#include <stdlib.h>
#include <yaml.h>

#define ANCHORS_MAX     4096 /* the loader searches them one by one */
#define MERGE_DEPTH_MAX 64
#define STEPS_MAX       (4 * SOURCE_KEYS_MAX) /* events; also merged maps and their pairs */
#define STANDARD_TAG    "tag:yaml.org,2002:"

struct reader {
    struct source_tree *tree;
    struct span text;
    yaml_document_t document;
    size_t steps;
};

struct pair {
    const yaml_node_t *name, *value;
    size_t rank; /* of its map: of equal names the lowest wins */
};

struct pairs {
    struct pair *all;
    size_t count, room;
};

static void note_place(struct reader *r, yaml_mark_t mark)
{
    r->tree->line = (uint32_t)mark.line + 1;
}

static void open_parser(const struct reader *r, yaml_parser_t *parser)
{
    CP_ASSERT(yaml_parser_initialize(parser));
    yaml_parser_set_input_string(parser, (const unsigned char *)r->text.ptr, r->text.len);
}

static bool refuse_syntax(struct reader *r, const yaml_parser_t *parser)
{
    struct line_counter lines = {r->text.ptr, 1};

    note_place(r, parser->problem_mark);
    if (parser->error == YAML_READER_ERROR)
        r->tree->line = line_counter_move(&lines, r->text.ptr + parser->problem_offset);
    source_tree_refuse(r->tree, "%s", parser->problem != NULL ? parser->problem : "out of memory");
    if (parser->context != NULL)
        buf_printf(&r->tree->error, " (%s on line %zu)", parser->context,
                   parser->context_mark.line + 1);
    if (strstr(r->text.ptr, "\n\t") != NULL)
        buf_lit(&r->tree->error, "; YAML is indented with spaces, not tabs");
    return false;
}

/* ---- the first pass ---- */

struct totals {
    size_t events, documents, depth, anchors;
};

static bool check_node(struct reader *r, struct totals *n, const yaml_char_t *anchor,
                       const yaml_char_t *tag_bytes)
{
    static const char *const known[] = {"str", "int", "float",  "bool",  "null",
                                        "map", "seq", "binary", "merge", "timestamp"};

    if (n->depth > LIMIT_PATH_DEPTH)
        return source_tree_refuse(r->tree, "more than %d levels", LIMIT_PATH_DEPTH);
    if (anchor != NULL && ++n->anchors > ANCHORS_MAX)
        return source_tree_refuse(r->tree, "more than %d anchors", ANCHORS_MAX);
    if (tag_bytes == NULL)
        return true;

    struct span tag = span_of((const char *)tag_bytes);

    for (size_t i = 0; i < CP_COUNT(known) && span_starts(tag, SPAN(STANDARD_TAG)); i++) {
        if (span_eq(span_from(tag, strlen(STANDARD_TAG)), span_of(known[i])))
            return true;
    }
    return source_tree_refuse_text(r->tree, "unknown tag ", tag,
                                   "; put the value in quotes, or use --format raw");
}

static bool check_event(struct reader *r, struct totals *n, const yaml_event_t *e)
{
    note_place(r, e->start_mark);
    if (++n->events > STEPS_MAX)
        return source_tree_refuse_size(r->tree);
    switch (e->type) {
    case YAML_DOCUMENT_START_EVENT:
        return ++n->documents == 1 ||
               source_tree_refuse(r->tree, "a second document begins; push takes one");
    case YAML_SCALAR_EVENT:
        return check_node(r, n, e->data.scalar.anchor, e->data.scalar.tag);
    case YAML_SEQUENCE_START_EVENT:
        n->depth++;
        return check_node(r, n, e->data.sequence_start.anchor, e->data.sequence_start.tag);
    case YAML_MAPPING_START_EVENT:
        n->depth++;
        return check_node(r, n, e->data.mapping_start.anchor, e->data.mapping_start.tag);
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        n->depth--;
        return true;
    default:
        return true;
    }
}

static bool check_events(struct reader *r)
{
    struct totals totals = {0};
    yaml_parser_t parser;
    bool good = true;

    open_parser(r, &parser);
    for (bool more = true; good && more;) {
        yaml_event_t event;

        good = yaml_parser_parse(&parser, &event) ? check_event(r, &totals, &event)
                                                  : refuse_syntax(r, &parser);
        more = event.type != YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return good;
}

/* ---- the pairs of a map ---- */

static const yaml_node_t *node_at(struct reader *r, int id)
{
    return yaml_document_get_node(&r->document, id);
}

static struct span text_of(const yaml_node_t *scalar)
{
    return span_make(scalar->data.scalar.value, scalar->data.scalar.length);
}

static bool collect_pairs(struct reader *r, const yaml_node_t *map, unsigned depth,
                          struct pairs *out);

/* `what` is the value of a `<<`. */
static bool merge(struct reader *r, const yaml_node_t *what, unsigned depth, struct pairs *out)
{
    if (depth > MERGE_DEPTH_MAX)
        return source_tree_refuse(r->tree, "<< is nested more than %d times", MERGE_DEPTH_MAX);
    if (what->type != YAML_SEQUENCE_NODE)
        return collect_pairs(r, what, depth, out);
    for (const int *id = what->data.sequence.items.start; id < what->data.sequence.items.top;
         id++) {
        if (!collect_pairs(r, node_at(r, *id), depth, out))
            return false;
    }
    return true;
}

static bool collect_pairs(struct reader *r, const yaml_node_t *map, unsigned depth,
                          struct pairs *out)
{
    if (map->type != YAML_MAPPING_NODE)
        return source_tree_refuse(r->tree, "<< takes a map or a list of maps");

    const yaml_node_pair_t *p = map->data.mapping.pairs.start, *end = map->data.mapping.pairs.top;
    size_t rank = r->steps;

    r->steps += 1 + (size_t)(end - p);
    if (r->steps > STEPS_MAX)
        return source_tree_refuse_size(r->tree);
    for (; p < end; p++) {
        const yaml_node_t *name = node_at(r, p->key), *value = node_at(r, p->value);

        note_place(r, name->start_mark);
        if (name->type != YAML_SCALAR_NODE)
            return source_tree_refuse(r->tree, "a name must be text, not a map or list");
        if (name->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
            span_eq(text_of(name), SPAN("<<"))) {
            if (!merge(r, value, depth + 1, out))
                return false;
            continue;
        }
        /* Refuses a huge name before it is compared many times. */
        if (!source_tree_enter(r->tree, text_of(name)))
            return false;
        source_tree_leave(r->tree);
        if (out->count == out->room) {
            out->room = 2 * out->room + 8;
            out->all = mem_realloc(out->all, out->room * sizeof(*out->all));
        }
        out->all[out->count++] = (struct pair){name, value, rank};
    }
    return true;
}

static int by_name_and_rank(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    int order = span_cmp(text_of(x->name), text_of(y->name));

    return order != 0 ? order : (x->rank > y->rank) - (x->rank < y->rank);
}

/* ---- the walk ---- */

static bool read_node(struct reader *r, const yaml_node_t *node);

static bool read_pairs(struct reader *r, struct pair *all, size_t count)
{
    qsort(all, count, sizeof(*all), by_name_and_rank);
    for (const struct pair *p = all; p < all + count; p++) {
        /* A name that one map has twice is added twice, and source_tree_end refuses it. */
        if (p > all && p->rank != p[-1].rank && span_eq(text_of(p->name), text_of(p[-1].name)))
            continue;
        note_place(r, p->name->start_mark);
        if (!source_tree_enter(r->tree, text_of(p->name)) || !read_node(r, p->value))
            return false;
        source_tree_leave(r->tree);
    }
    return true;
}

static bool read_map(struct reader *r, const yaml_node_t *map)
{
    struct pairs pairs = {0};
    bool good = collect_pairs(r, map, 0, &pairs) &&
                (pairs.count == 0 || read_pairs(r, pairs.all, pairs.count));

    mem_free(pairs.all);
    return good;
}

static bool read_list(struct reader *r, const yaml_node_t *list)
{
    const int *ids = list->data.sequence.items.start;

    for (size_t i = 0; ids + i < list->data.sequence.items.top; i++) {
        note_place(r, node_at(r, ids[i])->start_mark);
        if (!source_tree_enter_item(r->tree, i) || !read_node(r, node_at(r, ids[i])))
            return false;
        source_tree_leave(r->tree);
    }
    return true;
}

static bool read_binary(struct reader *r, struct span text)
{
    struct buf bytes = {0};
    bool good = base64_decode(&bytes, text, BASE64_LENIENT) ||
                source_tree_refuse(r->tree, "a !!binary value must be base64");

    r->tree->bytes += text.len - bytes.len; /* aliases repeat the work */
    good = good && source_tree_add_value(r->tree, buf_as_span(&bytes));
    buf_fini(&bytes);
    return good;
}

static bool read_node(struct reader *r, const yaml_node_t *node)
{
    if (node->type == YAML_MAPPING_NODE)
        return source_tree_add_directory(r->tree, false) && read_map(r, node);
    if (node->type == YAML_SEQUENCE_NODE)
        return source_tree_add_directory(r->tree, true) && read_list(r, node);
    if (strcmp((const char *)node->tag, STANDARD_TAG "binary") == 0)
        return read_binary(r, text_of(node));
    return source_tree_add_value(r->tree, text_of(node));
}

static bool read_document(struct reader *r)
{
    const yaml_node_t *top = yaml_document_get_root_node(&r->document);

    if (top == NULL || (top->type == YAML_SCALAR_NODE && text_of(top).len == 0))
        return source_tree_add_directory(r->tree, false);
    note_place(r, top->start_mark);
    if (top->type != YAML_MAPPING_NODE)
        return source_tree_refuse(r->tree, "the top must be a map, such as \"port: 80\"");
    return read_node(r, top);
}

bool source_read_yaml(struct source_tree *t, struct span text)
{
    struct reader r = {.tree = t, .text = text};
    yaml_parser_t parser;

    if (!check_events(&r))
        return false;
    open_parser(&r, &parser);

    bool good =
        yaml_parser_load(&parser, &r.document) ? read_document(&r) : refuse_syntax(&r, &parser);

    yaml_document_delete(&r.document);
    yaml_parser_delete(&parser);
    return good;
}
