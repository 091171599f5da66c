#include "cli/render/layers.h"

#include "base/mem.h"
#include "cli/document/merge.h"
#include "cli/document/read.h"
#include "cli/render/template.h"

#include <fnmatch.h>

#define SECRET_SUFFIX SPAN(".age")
#define ARMOR_LINE    SPAN("-----BEGIN AGE ENCRYPTED FILE-----")

/* Adds content to a document. Its functions return false after they have set either the error of
 * the document, or `status` and `e`. */
struct loader {
    const struct recipe *recipe;
    struct secrets *secrets;
    struct document *out;
    bool has_lists, has_templates, is_typed, is_live;
    enum exit_status status;
    struct err *e;
};

static enum exit_status conclude(const struct loader *l, bool good)
{
    if (good || l->status != EXIT_FINE)
        return l->status;
    err_set(l->e, ERR_USAGE, "%s", buf_cstr(&l->out->error));
    return EXIT_ARGUMENTS;
}

/* ---- secrets ---- */

static bool is_encrypted(const struct loader *l, const struct content *node)
{
    struct span name = content_name(node);

    return l->recipe->decrypt != NULL && !l->is_live && !node->is_dir &&
           name.len > SECRET_SUFFIX.len &&
           span_eq(span_from(name, name.len - SECRET_SUFFIX.len), SECRET_SUFFIX);
}

static struct span plain_name(const struct loader *l, const struct content *node)
{
    struct span name = content_name(node);

    name.len -= is_encrypted(l, node) ? SECRET_SUFFIX.len : 0;
    return name;
}

static bool decrypt(struct loader *l, struct document_place *place, struct span *text)
{
    l->status = secrets_decrypt(l->secrets, l->recipe, place, text, l->e);
    place->is_secret = true;
    return l->status == EXIT_FINE;
}

static bool decrypt_values(struct loader *l)
{
    struct document *d = l->out;

    for (size_t i = 0; l->recipe->decrypt != NULL && i < d->count; i++) {
        struct document_node *node = &d->nodes[i];
        struct span text = node->text;

        if (node->place.is_live || (!node->is_encrypted && !span_starts(text, ARMOR_LINE)))
            continue;
        if (!decrypt(l, &node->place, &text))
            return false;
        d->place = node->place;
        d->bytes = d->bytes - node->text.len + text.len;
        if (!d->has_no_limits && d->bytes > DOCUMENT_BYTES_MAX)
            return document_refuse_size(d);
        node->text = document_keep(d, text);
        if (node->is_encrypted && l->is_typed)
            node->kind = document_kind_of(text);
    }
    return true;
}

/* ---- keys as a document ---- */

static bool add_content(struct loader *l, const struct content *node, struct span name);

static bool add_value(struct loader *l, const struct content *value, struct span name)
{
    document_reader *read = l->is_typed ? document_reader_for(plain_name(l, value)) : NULL;
    struct document_node node = {
        .name = name, .text = value->value, .is_encrypted = is_encrypted(l, value)};

    if (node.is_encrypted && l->recipe->hides_secrets &&
        (read != NULL || (l->has_templates && template_has_suffix(name))))
        return document_refuse(l->out, "this is encrypted as a whole; give a plain sample with "
                                       "--from FILE=KEY, or add --decrypt");
    if (read != NULL)
        return (!node.is_encrypted || decrypt(l, &l->out->place, &node.text)) &&
               document_read(l->out, read, name, node.text);
    if (l->is_typed)
        node.kind = document_kind_of(node.text);
    return document_add(l->out, node);
}

/* Puts the children in the order of their positions, if they are named 0 to n. */
static bool order_as_list(const struct loader *l, const struct content *dir,
                          const struct content **items, size_t count)
{
    size_t position;

    for (const struct content *child = dir + 1; child < dir + dir->count; child += child->count) {
        if (!document_position_of(plain_name(l, child), &position) || position >= count ||
            items[position] != NULL)
            return false;
        items[position] = child;
    }
    return count > 0;
}

static bool add_directory(struct loader *l, const struct content *dir, struct span name)
{
    size_t count = 0, at = l->out->count;

    for (const struct content *child = dir + 1; child < dir + dir->count; child += child->count)
        count++;

    const struct content **items = mem_zalloc((count + 1) * sizeof(const struct content *));
    const struct content *child = dir + 1;
    bool is_list = l->has_lists && order_as_list(l, dir, items, count);
    bool good = document_add(
        l->out,
        (struct document_node){.name = name, .kind = is_list ? DOCUMENT_LIST : DOCUMENT_MAP});

    for (size_t i = 0; good && i < count; i++, child += child->count)
        good = is_list ? add_content(l, items[i], SPAN(""))
                       : add_content(l, child, plain_name(l, child));
    mem_free(items);
    if (!good)
        return false;
    document_close(l->out);
    /* A name can be there with the suffix of secrets, and without. */
    return is_list || l->recipe->decrypt == NULL ||
           document_check_names(l->out, &l->out->nodes[at]);
}

static bool add_content(struct loader *l, const struct content *node, struct span name)
{
    l->out->place = (struct document_place){.origin = node->key.len > 0 ? node->key : SPAN("/"),
                                            .is_live = l->is_live};
    return node->is_dir ? add_directory(l, node, name) : add_value(l, node, name);
}

/* ---- layers ---- */

static enum exit_status check_input(const struct recipe *recipe, const struct recipe_layer *layer,
                                    const struct input *input, struct err *e)
{
    if (layer->is_optional)
        return EXIT_FINE;
    if (input->content == NULL) {
        content_refuse(input->key, "the key is missing", e);
        if (recipe->layers_count > 1)
            err_add(e, "; name it with --optional if that is intended");
        return EXIT_SERVER;
    }
    if ((layer == recipe->layers && recipe->allow_empty) ||
        content_require_values(input->content, e) == 0)
        return EXIT_FINE;
    if (layer != recipe->layers)
        content_refuse(input->key, "has no values; name it with --optional if that is intended", e);
    return EXIT_ARGUMENTS;
}

static bool refuse_shape(const struct loader *l, const struct content *content)
{
    l->out->place = l->out->nodes->place;
    if (!l->has_lists)
        return document_refuse(l->out,
                               "a layer of files must be a directory; give it a name, as in "
                               "--layer NAME=KEY, or add --typed and --format");
    if (!l->is_typed && !content->is_dir && document_reader_for(plain_name(l, content)) != NULL)
        return document_refuse(l->out, "a layer must be a map; add --typed to read this document");
    return document_refuse(l->out, "a layer must be a map; give it a name, as in --layer NAME=KEY");
}

static bool add_layer(struct loader *l, const struct recipe_layer *layer,
                      const struct content *content)
{
    if (layer->name.len == 0)
        return add_content(l, content, plain_name(l, content)) &&
               (l->recipe->layers_count == 1 || l->out->nodes->kind == DOCUMENT_MAP ||
                refuse_shape(l, content));
    l->out->place.origin = content->key;
    if (!document_add(l->out, (struct document_node){.kind = DOCUMENT_MAP}) ||
        !add_content(l, content, layer->name))
        return false;
    document_close(l->out);
    return true;
}

static void warn_of_variable(const char *missing_key, struct document *d)
{
    if (fnmatch("*$[A-Za-z_{(]*", missing_key, 0) != 0 && strstr(missing_key, "{host}") == NULL)
        return;
    d->place = (struct document_place){.origin = span_of(missing_key)};
    document_warn(d, "this optional layer is missing; variables are not expanded, and {host} "
                     "works only in a settings file");
}

static enum exit_status read_each(struct loader *l, const struct inputs *inputs, struct layers *out)
{
    const struct recipe *recipe = l->recipe;
    enum exit_status status = EXIT_FINE;

    for (size_t i = 0; status == EXIT_FINE && i < recipe->layers_count; i++) {
        const struct recipe_layer *layer = &recipe->layers[i];
        const struct input *input = &inputs->items[layer->input];

        status = check_input(recipe, layer, input, l->e);
        if (status == EXIT_FINE && input->content == NULL)
            warn_of_variable(recipe->keys[layer->input], &out->merged);
        if (status != EXIT_FINE || input->content == NULL)
            continue;
        l->out = &out->each[out->count++];
        /* One tree of plain keys is as large as the server allows. */
        l->out->has_no_limits = recipe->layers_count == 1 && !l->is_typed;
        l->is_live = layer->is_live;
        status = conclude(l, add_layer(l, layer, input->content));
    }
    return status;
}

static bool merge_each(struct layers *layers)
{
    static const struct document_node nothing = {.kind = DOCUMENT_MAP, .count = 1};
    const struct document_node *tops[RECIPE_LAYERS_MAX + 2] = {&nothing};

    for (size_t i = 0; i < layers->count; i++)
        tops[i + 1] = layers->each[i].nodes;
    if (document_merge(&layers->merged, tops, layers->count + 1))
        return true;
    buf_lit(&layers->merged.error, "; that also holds for merged layers");
    return false;
}

/* Empty lists and maps of a document are values, but they make no variable. */
static bool is_empty(const struct recipe *recipe, const struct document_node *top)
{
    if (recipe->typing == RECIPE_TYPED && recipe->format == RECIPE_JSON)
        return top->kind == DOCUMENT_MAP && top->count == 1;
    return !document_has_values(top);
}

enum exit_status layers_merge(const struct recipe *recipe, const struct inputs *inputs,
                              struct secrets *secrets, struct layers *out, struct err *e)
{
    struct loader l = {.recipe = recipe,
                       .secrets = secrets,
                       .has_lists = recipe->format != RECIPE_FILES,
                       .is_typed = recipe->typing == RECIPE_TYPED,
                       .e = e};

    *out = (struct layers){.each = mem_zalloc(recipe->layers_count * sizeof(*out->each))};

    enum exit_status status = read_each(&l, inputs, out);

    if (status != EXIT_FINE)
        return status;
    l.out = out->result = out->count == 1 ? out->each : &out->merged;
    status = conclude(&l, (out->count == 1 || merge_each(out)) && decrypt_values(&l));
    if (status != EXIT_FINE || recipe->allow_empty || !is_empty(recipe, out->result->nodes))
        return status;
    content_refuse(inputs->items[0].key, "has no values; use --allow-empty if that is intended", e);
    return EXIT_ARGUMENTS;
}

void layers_fini(struct layers *layers)
{
    for (size_t i = 0; i < layers->count; i++)
        document_fini(&layers->each[i]);
    document_fini(&layers->merged);
    mem_free(layers->each);
}

enum exit_status layers_read_templates(const struct recipe *recipe, const struct inputs *inputs,
                                       struct secrets *secrets, struct document *out, struct err *e)
{
    const struct input *input = &inputs->items[recipe->template];
    struct loader l = {
        .recipe = recipe, .secrets = secrets, .out = out, .has_templates = true, .e = e};

    if (input->content == NULL) {
        content_refuse(input->key, "the key of --template is missing", e);
        return EXIT_SERVER;
    }
    return conclude(&l, add_content(&l, input->content, plain_name(&l, input->content)) &&
                            decrypt_values(&l));
}
