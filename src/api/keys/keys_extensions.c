/* keys_extensions: what a request for /v2/keys may ask beyond v2. */
#include "api/keys/etag.h"
#include "api/keys/keys_draft.h"
#include "base/num.h"
#include "base/proto/limits.h"

static bool read_flag(struct keys_draft *d, enum form_name name, bool *out)
{
    if (form_has(&d->form, name) && !form_flag(d->form.value[name], out))
        return keys_refuse_value(d->k, V2_INVALID_FIELD, name);
    return true;
}

/* A raw PUT has nothing but bytes: what else says what is written would be ignored. */
static bool read_raw(struct keys_draft *d, const struct api_request *rq)
{
    const struct form *f = &d->form;
    struct keys_request *k = d->k;
    if (!read_flag(d, FORM_RAW, &k->raw))
        return false;
    if (!k->raw)
        return true;
    k->tagged = true;
    if (d->wait || d->method == V2_M_POST || d->method == V2_M_DELETE)
        return keys_refuse(
            k, V2_INVALID_FIELD,
            "\"raw\" can only be used with GET, HEAD, PUT and PATCH, and not with \"wait\"");
    if (d->method != V2_M_PUT)
        return true;
    if (!f->body_is_value)
        return keys_refuse(k, V2_INVALID_FIELD, "\"raw\" of a PUT must be in the query");
    if (form_has(f, FORM_VALUE) || form_has(f, FORM_DIR) || form_has(f, FORM_REFRESH))
        return keys_refuse(k, V2_INVALID_FIELD,
                           "the body of a raw PUT is the value: leave out \"value\", \"dir\" and "
                           "\"refresh\"");
    if (rq->body_too_large)
        return keys_refuse(k, V2_INVALID_FORM, "http: POST too large");
    d->form.value[FORM_VALUE] = rq->body;
    return true;
}

/* The name of a child of the directory that is read: a page begins behind it. */
static bool read_after(struct keys_draft *d)
{
    struct keys_request *k = d->k;
    struct span key = d->form.value[FORM_AFTER];
    if (key.len == 0) /* the first page */
        return true;
    if (key.len > 1 && key.ptr[key.len - 1] == '/') /* as raw listings show a directory */
        key.len--;
    size_t dir = k->path.len > 1 ? k->path.len : 0;
    bool below =
        key.len > dir + 1 && key.ptr[dir] == '/' && (dir == 0 || span_starts(key, k->path));
    if (!below || memchr(key.ptr + dir + 1, '/', key.len - dir - 1) != NULL)
        return keys_refuse(k, V2_INVALID_FIELD,
                           "\"after\" must be a key in the directory that is read");
    k->scope.after = span_from(key, dir + 1);
    return true;
}

static bool read_scope(struct keys_draft *d)
{
    const struct form *f = &d->form;
    struct render_scope *s = &d->k->scope;
    uint64_t depth = s->depth;
    if (!keys_read_u64(d, FORM_DEPTH, V2_INVALID_FIELD, &depth) ||
        !keys_read_u64(d, FORM_LIMIT, V2_INVALID_FIELD, &s->limit) ||
        !read_flag(d, FORM_KEYS, &s->keys) || !read_flag(d, FORM_HIDDEN, &s->hidden))
        return false;
    s->counts = form_has(f, FORM_DEPTH);
    if (s->counts && depth > LIMIT_PATH_DEPTH)
        return keys_refuse_value(d->k, V2_INVALID_FIELD, FORM_DEPTH);
    s->depth = (uint32_t)depth;
    s->lines = s->keys && d->k->raw;
    if (form_has(f, FORM_LIMIT) && s->limit == 0)
        return keys_refuse_value(d->k, V2_INVALID_FIELD, FORM_LIMIT);
    if ((form_has(f, FORM_LIMIT) || form_has(f, FORM_AFTER)) && s->depth > 1)
        return keys_refuse(d->k, V2_INVALID_FIELD,
                           "\"limit\" and \"after\" can only be used with one level");
    return read_after(d);
}

static bool read_timeout(struct keys_draft *d)
{
    struct keys_request *k = d->k;
    k->has_timeout = form_has(&d->form, FORM_TIMEOUT);
    return keys_read_u64(d, FORM_TIMEOUT, V2_TIMEOUT_NAN, &k->timeout_s) &&
           (k->timeout_s <= LIMIT_READ_TIMEOUT_S ||
            keys_refuse_value(k, V2_INVALID_FIELD, FORM_TIMEOUT));
}

static bool read_min_index(struct keys_draft *d)
{
    d->k->has_min_index = form_has(&d->form, FORM_MIN_INDEX);
    return keys_read_u64(d, FORM_MIN_INDEX, V2_INDEX_NAN, &d->k->min_index);
}

static bool read_increment(struct keys_draft *d, const struct api_request *rq)
{
    static const enum form_name allowed[] = {FORM_INCR, FORM_TTL, FORM_RAW};
    const struct form *f = &d->form;
    int64_t by;
    unsigned others = 0;
    if (d->method != V2_M_PATCH)
        return keys_refuse(d->k, V2_INVALID_FIELD, "\"incr\" can only be used with PATCH");
    for (unsigned i = 0; i < FORM_COUNT; i++)
        others += form_has(f, (enum form_name)i);
    for (unsigned i = 0; i < CP_COUNT(allowed); i++)
        others -= form_has(f, allowed[i]);
    if (others > 0 || rq->if_match.ptr != NULL || rq->if_none_match.ptr != NULL)
        return keys_refuse(
            d->k, V2_INVALID_FIELD,
            "\"incr\" can only be used with \"ttl\" and \"raw\", without a condition");
    return num_i64(f->value[FORM_INCR], &by) ||
           keys_refuse_value(d->k, V2_INVALID_FIELD, FORM_INCR);
}

bool keys_read_extensions(struct keys_draft *d, const struct api_request *rq)
{
    bool reads = d->method == V2_M_GET || d->method == V2_M_HEAD;
    bool watches = d->wait && !d->k->quorum;
    if (form_has(&d->form, FORM_INCR) && !read_increment(d, rq))
        return false;
    return read_raw(d, rq) && (!reads || watches || (read_scope(d) && read_min_index(d))) &&
           (!reads || read_timeout(d));
}

static bool has_condition(const struct form *f)
{
    return form_has(f, FORM_PREV_INDEX) || form_has(f, FORM_PREV_VALUE) ||
           form_has(f, FORM_PREV_EXIST);
}

/* If-Match and If-None-Match of a write, as the parameters that they stand for. A condition that is
 * not understood is refused: without it the write would be another one. */
static bool read_write_tags(struct keys_draft *d, const struct api_request *rq)
{
    uint64_t match_index, none_index;
    enum etag_kind match = etag_parse(rq->if_match, &match_index);
    enum etag_kind none = etag_parse(rq->if_none_match, &none_index);
    if (match != ETAG_ABSENT && none != ETAG_ABSENT)
        return keys_refuse(d->k, V2_INVALID_FIELD, "If-Match and If-None-Match exclude each other");
    if (has_condition(&d->form))
        return keys_refuse(d->k, V2_INVALID_FIELD,
                           "conditions can be headers or parameters, but not both");
    if (d->method == V2_M_PUT && (match == ETAG_ANY || none == ETAG_ANY)) {
        d->has_prev_exist = true;
        d->prev_exist = match == ETAG_ANY;
        return true;
    }
    if (none != ETAG_ABSENT)
        return keys_refuse(d->k, V2_INVALID_FIELD,
                           "If-None-Match of a write can only be *, and only of a PUT");
    if (d->method == V2_M_POST || match == ETAG_ANY || match == ETAG_UNKNOWN)
        return keys_refuse(
            d->k, V2_INVALID_FIELD,
            "If-Match takes one tag, as in \"12\", with PUT or DELETE; or * with PUT");
    if (match == ETAG_EMPTY || match_index == 0) /* prevIndex=0 would be no condition */
        return keys_refuse(d->k, V2_TEST_FAILED, "no version has this tag");
    d->prev_index = match_index;
    return true;
}

bool keys_read_tags(struct keys_draft *d, const struct api_request *rq)
{
    struct keys_request *k = d->k;
    if (rq->if_match.ptr == NULL && rq->if_none_match.ptr == NULL)
        return true;
    k->tagged = true;
    if (rq->method != V2_M_GET && rq->method != V2_M_HEAD)
        return read_write_tags(d, rq);
    k->has_known = etag_parse(rq->if_none_match, &k->known) == ETAG_INDEX;
    return true;
}
