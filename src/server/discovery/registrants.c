#include "server/discovery/registrants.h"

#include "base/json/gojson_object.h"
#include "base/mem.h"
#include "base/num.h"
#include "base/proto/limits.h"

#include <stdlib.h>

static struct span last_name(struct span key)
{
    size_t at = key.len;
    while (at > 0 && key.ptr[at - 1] != '/')
        at--;
    return span_from(key, at);
}

/* Skips directories, and settings: their names begin with '_'. */
static bool read_nodes(struct gojson_walk *w, struct registrants *r)
{
    while (gojson_next_item(w)) {
        struct registrant one = {.created = 0};
        const struct gojson_field fields[] = {{"key", .text = &one.id},
                                              {"value", .text = &one.value},
                                              {"createdIndex", .number = &one.created},
                                              {0}};
        if (!gojson_read(w, (struct gojson_field){.object = fields}, &r->text))
            return false;
        one.id = last_name(one.id);
        if (one.value.ptr == NULL || span_starts(one.id, SPAN("_")))
            continue;
        r->all = mem_grow(r->all, r->n, sizeof(*r->all));
        r->all[r->n++] = one;
    }
    return true;
}

/* Reads {"node":NODE,...}; what is below NODE goes into R. */
static bool read_answer(struct registrants *r, struct span body, struct span *value)
{
    struct gojson_walk nodes = {0};
    bool found = false;
    const struct gojson_field node[] = {{"value", .text = value}, {"nodes", .list = &nodes}, {0}};
    const struct gojson_field answer[] = {{"node", .object = node, .given = &found}, {0}};
    return gojson_parse(body, (struct gojson_field){.object = answer}, &r->text) && found &&
           read_nodes(&nodes, r);
}

static int by_creation(const void *a, const void *b)
{
    const struct registrant *x = a, *y = b;
    return (x->created > y->created) - (x->created < y->created);
}

int registrants_parse(struct registrants *r, struct span body, struct err *e)
{
    struct span value;
    *r = (struct registrants){.n = 0};
    if (!read_answer(r, body, &value)) {
        registrants_fini(r);
        return err_set(e, ERR_USAGE, "--discovery: the response is not a directory of the v2 API");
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
    struct span value = SPAN("");
    uint64_t number;
    bool good = read_answer(&r, body, &value) && num_u64(value, &number) && number > 0 &&
                number <= LIMIT_MEMBERS;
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
