#include "data/codec/load_recent.h"

#include "base/num.h"
#include "data/codec/load_past.h"
#include "data/store/history/past_rules.h"

enum phase { AT_HEAD, AT_CHANGES, COMPLETE, UNRELATED, MALFORMED };

struct load_recent {
    enum phase phase;
    struct store *store;
    uint64_t founding_id;
    struct load_past *past;
    struct buf carry; /* the beginning of a line whose end has not been fed */
    struct buf key;
};

struct load_recent *load_recent_new(struct store *s, uint64_t founding_id)
{
    struct load_recent *r = mem_alloc(sizeof *r);
    *r = (struct load_recent){
        .store = s, .founding_id = founding_id, .past = load_past_new(store_index(s), false)};
    return r;
}

void load_recent_free(struct load_recent *r)
{
    load_past_free(r->past);
    buf_fini(&r->carry);
    buf_fini(&r->key);
    mem_free(r);
}

static enum phase read_head(struct load_recent *r, struct line *l)
{
    struct past_rule head = {0};
    uint64_t index = store_index(r->store), saved_index, founding_id;
    if (!line_named_u64(l, "{\"recent\":", &saved_index) || !line_text(l, ",\"cluster\":") ||
        !line_hex(l, 16, &founding_id) || !line_named_u64(l, ",\"bytes\":", &head.bytes) ||
        !line_named_u64(l, ",\"oldest\":", &head.oldest) ||
        !line_named_i64(l, ",\"time\":", &head.oldest_ns) ||
        !line_named_u64(l, ",\"accounts\":", &head.accounts_index) ||
        !line_named_u64(l, ",\"refresh\":", &head.refresh_index) || !line_text(l, "}") ||
        head.bytes > PAST_BYTES_MAX)
        return MALFORMED;
    if (founding_id != r->founding_id || head.oldest >= index || saved_index < index)
        return UNRELATED;
    head.accounts_index = num_min(head.accounts_index, index);
    head.refresh_index = num_min(head.refresh_index, index);
    load_past_begin_recent(r->past, &head);
    return AT_CHANGES;
}

static enum phase read_whole(struct load_recent *r, struct line *l)
{
    struct span key;
    uint64_t oldest;
    if (!line_bytes(l, &r->key, &key) || !line_named_u64(l, ",\"oldest\":", &oldest) ||
        !line_text(l, "}"))
        return MALFORMED;
    past_rules_note_whole(r->store, key, oldest);
    return AT_CHANGES;
}

static enum phase read_line(struct load_recent *r, struct span text)
{
    struct line l = {.at = text.ptr, .end = text.ptr + text.len}, ahead = l;
    struct lines_sums unused = {0};
    uint64_t index;
    if (r->phase == AT_HEAD)
        return read_head(r, &l);
    if (line_opt(&l, "{\"whole"))
        return read_whole(r, &l);
    if (line_opt(&ahead, "{\"change\":") && line_u64(&ahead, &index) &&
        index > store_index(r->store))
        return COMPLETE;
    return load_past_line(r->past, &l, &unused) ? AT_CHANGES : MALFORMED;
}

bool load_recent_feed(struct load_recent *r, struct span bytes)
{
    while (r->phase < COMPLETE && bytes.len > 0) {
        const char *end = memchr(bytes.ptr, '\n', bytes.len);
        if (end == NULL) {
            buf_span(&r->carry, bytes);
            break;
        }
        struct span text = span_make(bytes.ptr, (size_t)(end - bytes.ptr));
        bytes = span_from(bytes, text.len + 1);
        if (r->carry.len > 0) {
            buf_span(&r->carry, text);
            text = buf_as_span(&r->carry);
        }
        r->phase = read_line(r, text);
        buf_clear(&r->carry);
    }
    return r->phase < COMPLETE;
}

bool load_recent_finish(struct load_recent *r)
{
    bool is_good = r->phase == UNRELATED;
    if ((r->phase == AT_CHANGES || r->phase == COMPLETE) && r->carry.len == 0) {
        is_good = load_past_end(r->past, &(struct line){0});
        if (is_good)
            load_past_give(r->past, r->store);
    }
    load_recent_free(r);
    return is_good;
}
