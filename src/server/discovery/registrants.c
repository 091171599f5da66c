#include "server/discovery/registrants.h"

#include "base/json/gojson.h"
#include "base/json/gojson_walk.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/limits.h"

#include <stdlib.h>

/* The bytes never move: there is room for all of the text, three times for what is not UTF-8. */
static bool read_string(struct gojson_walk *w, struct buf *text, struct span *out)
{
    size_t from = text->len;
    if (gojson_kind(w) != GOJSON_STRING)
        return false;
    gojson_string(w, text);
    *out = span_make(text->ptr + from, text->len - from);
    return true;
}

static struct span last_name(struct span key)
{
    size_t at = key.len;
    while (at > 0 && key.ptr[at - 1] != '/')
        at--;
    return span_from(key, at);
}

static bool read_nodes(struct gojson_walk *w, struct registrants *r);

/* OUT->value.ptr is NULL for a directory. Looks below it only with NODES_TOO. */
static bool read_node(struct gojson_walk *w, struct registrants *r, bool nodes_too,
                      struct registrant *out)
{
    struct buf name = {0};
    *out = (struct registrant){.created = 0};
    bool good = gojson_kind(w) == GOJSON_OBJECT;
    if (good)
        gojson_enter(w);
    while (good && gojson_next_member(w, &name)) {
        if (span_eq(buf_as_span(&name), SPAN("key"))) {
            good = read_string(w, &r->text, &out->id);
            out->id = last_name(out->id);
        } else if (span_eq(buf_as_span(&name), SPAN("value"))) {
            good = read_string(w, &r->text, &out->value);
        } else if (span_eq(buf_as_span(&name), SPAN("createdIndex"))) {
            good = gojson_u64(w, &out->created);
        } else if (nodes_too && span_eq(buf_as_span(&name), SPAN("nodes"))) {
            good = read_nodes(w, r);
        } else {
            gojson_skip(w);
        }
    }
    buf_fini(&name);
    return good;
}

/* Those whose names begin with '_' are settings. */
static bool read_nodes(struct gojson_walk *w, struct registrants *r)
{
    if (gojson_kind(w) != GOJSON_ARRAY)
        return false;
    gojson_enter(w);
    while (gojson_next_item(w)) {
        struct registrant one;
        if (!read_node(w, r, false, &one))
            return false;
        if (one.value.ptr == NULL || span_starts(one.id, SPAN("_")))
            continue;
        r->all = mem_realloc(r->all, (r->n + 1) * sizeof(*r->all));
        r->all[r->n++] = one;
    }
    return true;
}

/* Reads {"node":NODE,...}; what is below NODE goes into R. */
static bool read_answer(struct registrants *r, struct span body, struct registrant *node)
{
    struct gojson_walk w = {body};
    struct buf name = {0};
    bool found = false, good = gojson_check(body, &name) && gojson_kind(&w) == GOJSON_OBJECT;
    if (good) {
        buf_reserve(&r->text, 3 * body.len + 1);
        gojson_enter(&w);
    }
    while (good && gojson_next_member(&w, &name)) {
        if (!found && span_eq(buf_as_span(&name), SPAN("node")))
            good = found = read_node(&w, r, true, node);
        else
            gojson_skip(&w);
    }
    buf_fini(&name);
    return good && found;
}

static int by_creation(const void *a, const void *b)
{
    const struct registrant *x = a, *y = b;
    return (x->created > y->created) - (x->created < y->created);
}

int registrants_parse(struct registrants *r, struct span body, struct err *e)
{
    struct registrant directory;
    *r = (struct registrants){.n = 0};
    if (!read_answer(r, body, &directory)) {
        registrants_fini(r);
        return err_set(e, ERR_USAGE, "--discovery: the answer is no directory of the v2 API");
    }
    if (r->n > 0)
        qsort(r->all, r->n, sizeof(*r->all), by_creation);
    return 0;
}

void registrants_fini(struct registrants *r)
{
    mem_free(r->all);
    buf_fini(&r->text);
    *r = (struct registrants){.n = 0};
}

int registrants_parse_size(struct span body, unsigned *size, struct err *e)
{
    struct registrants r = {.n = 0};
    struct registrant file;
    uint64_t number;
    bool good = read_answer(&r, body, &file) && file.value.ptr != NULL &&
                num_u64(file.value, &number) && number > 0 && number <= LIMIT_MEMBERS;
    registrants_fini(&r);
    if (!good)
        return err_set(e, ERR_USAGE,
                       "--discovery: the token's _config/size is not a number from 1 to %d",
                       LIMIT_MEMBERS);
    *size = (unsigned)number;
    return 0;
}

struct span registrant_name(const struct registrant *r)
{
    const char *equals = r->value.len > 0 ? memchr(r->value.ptr, '=', r->value.len) : NULL;
    return span_make(r->value.ptr, equals != NULL ? (size_t)(equals - r->value.ptr) : 0);
}

const struct registrant *registrants_find(const struct registrants *r, struct span id)
{
    for (unsigned i = 0; i < r->n; i++)
        if (span_eq(r->all[i].id, id))
            return &r->all[i];
    return NULL;
}
