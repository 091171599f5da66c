/* command: entries of the log as bytes. Equal commands have equal bytes: every field is stored as
 * it is, reserved bytes are zero and nothing may stand behind the body, so what decodes also
 * encodes to the same bytes. */
#include "data/codec/command.h"

#include "base/num.h"
#include "base/proto/limits.h"
#include "base/put.h"
#include "base/reader.h"
#include "data/codec/lines.h"
#include "data/codec/trial.h"
#include "data/codec/txn.h"
#include "data/store/path.h"

#define MEMORY_FULL 0x8000u /* in the length of the user */

#define FORMAT_AT  1
#define USER_AT    2
#define STAMP_AT   4
#define ORIGIN_AT  12
#define REQUEST_AT 20

#define STORE_FIXED_BYTES                                                                          \
    36 /* verb u8, exist u8, reserved u16, flags u32, prev_index, ttl_s, three lengths u32 */
#define MEMBER_FIXED_BYTES                                                                         \
    16 /* id, number of peer URLs u8, of client URLs u8, reserved u16, length of the name u32 */

#define LEASE_FIXED_BYTES 24 /* verb u8, reserved u24, ttl_s u32, created u64, two lengths u32 */

#define TRIAL_FIXED_BYTES 17 /* verb u8, id or token, sequence; each part has a length u32 */

#define HISTORY_FIXED_BYTES 29 /* verb u8, age_s, bytes, before, length of the key u32 */
#define ACCOUNT_FIXED_BYTES                                                                        \
    60 /* verb u8, open u8, nulls u8, reserved u8, two lengths u32; of six lists: n, length u32 */

_Static_assert(REQUEST_AT + 8 == COMMAND_HEAD_BYTES, "the head ends with the request");

#define OP_FLAGS_KNOWN                                                                             \
    (OP_DIR | OP_RECURSIVE | OP_REFRESH | OP_HAS_PREV_VALUE | OP_HAS_TTL | OP_NO_VALUE)

static unsigned first_format_of(enum command_kind kind)
{
    if (kind >= COMMAND_TRIAL)
        return 5;
    if (kind >= COMMAND_HISTORY)
        return 4;
    if (kind >= COMMAND_LARGE_TXN)
        return 3;
    return kind >= COMMAND_TXN ? 2 : 1;
}

static bool needs_level_5(const struct command *c)
{
    if (c->kind == COMMAND_TXN || c->kind == COMMAND_LARGE_TXN)
        return txn_has_message(c->kind, c->txn);
    return c->kind == COMMAND_TRIAL;
}

static inline unsigned oldest_format(const struct command *c)
{
    if (c->kind >= COMMAND_TXN && needs_level_5(c))
        return 5;
    if (c->user.len > 0 || c->memory_full)
        return 4;
    if (c->kind == COMMAND_LEVEL && c->level > 1)
        return c->level < COMMAND_FORMAT ? c->level : COMMAND_FORMAT;
    if (c->kind == COMMAND_STORE && c->op.verb == OP_INCR)
        return 2;
    return first_format_of(c->kind);
}

static size_t body_bytes(const struct command *c)
{
    switch (c->kind) {
    case COMMAND_STORE:
        return STORE_FIXED_BYTES + c->op.path.len + c->op.value.len + c->op.prev_value.len;
    case COMMAND_EXPIRE:
    case COMMAND_LEVEL:
        return 4;
    case COMMAND_MEMBER:
    case COMMAND_MEMBER_ADD:
    case COMMAND_MEMBER_REMOVE:
    case COMMAND_MEMBER_UPDATE: {
        size_t n = MEMBER_FIXED_BYTES + c->member.name.len;

        for (unsigned i = 0; i < c->member.n_peer_urls; i++)
            n += 4 + c->member.peer_urls[i].len;
        for (unsigned i = 0; i < c->member.n_client_urls; i++)
            n += 4 + c->member.client_urls[i].len;
        return n;
    }
    case COMMAND_ACCOUNT: {
        size_t n = ACCOUNT_FIXED_BYTES + c->account.name.len + c->account.hash.len;

        for (unsigned i = 0; i < ACCOUNT_LISTS; i++)
            n += c->account.list[i].packed.len;
        return n;
    }
    case COMMAND_TXN:
    case COMMAND_LARGE_TXN:
        return c->txn.len;
    case COMMAND_LEASE:
        return LEASE_FIXED_BYTES + c->lease.key.len + c->lease.value.len;
    case COMMAND_HISTORY:
        return HISTORY_FIXED_BYTES + c->history.key.len;
    case COMMAND_TRIAL: {
        size_t n = TRIAL_FIXED_BYTES;

        for (unsigned i = 0; i < TRIAL_PARTS; i++)
            n += 4 + c->trial.part[i].len;
        return n;
    }
    case COMMAND_RAISE:
    case COMMAND_CLOCK:
        return 8;
    }
    CP_NEVER("a command of no kind");
}

static void put_account(char **at, const struct account_op *op)
{
    unsigned nulls = 0;

    for (unsigned i = 0; i < ACCOUNT_LISTS; i++)
        nulls |= (unsigned)op->list[i].null << i;
    put_u8(at, op->verb);
    put_u8(at, op->guest_open);
    put_u8(at, nulls);
    put_u8(at, 0);
    put_counted(at, op->name);
    put_counted(at, op->hash);
    for (unsigned i = 0; i < ACCOUNT_LISTS; i++) {
        put_u32(at, op->list[i].n);
        put_counted(at, op->list[i].packed);
    }
}

static void put_store(char **at, const struct store_op *op)
{
    CP_ASSERT(op->path.len > 0 && op->path.ptr[0] == '/');
    CP_ASSERT(op->path.len <= LIMIT_PATH_BYTES);
    CP_ASSERT((op->flags & ~(unsigned)OP_FLAGS_KNOWN) == 0);
    put_u8(at, op->verb);
    put_u8(at, op->exist);
    put_u16(at, 0);
    put_u32(at, op->flags);
    put_u64(at, op->prev_index);
    put_u64(at, op->ttl_s);
    put_u32(at, op->path.len);
    put_u32(at, op->value.len);
    put_u32(at, op->prev_value.len);
    put_span(at, op->path);
    put_span(at, op->value);
    put_span(at, op->prev_value);
}

static void put_member(char **at, const struct command_member *m)
{
    CP_ASSERT(m->n_peer_urls <= COMMAND_MEMBER_URLS);
    CP_ASSERT(m->n_client_urls <= COMMAND_MEMBER_URLS);
    put_u64(at, m->id);
    put_u8(at, m->n_peer_urls);
    put_u8(at, m->n_client_urls);
    put_u16(at, 0);
    put_counted(at, m->name);
    for (unsigned i = 0; i < m->n_peer_urls; i++)
        put_counted(at, m->peer_urls[i]);
    for (unsigned i = 0; i < m->n_client_urls; i++)
        put_counted(at, m->client_urls[i]);
}

static void put_lease(char **at, const struct lease_op *op)
{
    put_u8(at, op->verb);
    put_u8(at, 0);
    put_u16(at, 0);
    put_u32(at, op->ttl_s);
    put_u64(at, op->created);
    put_counted(at, op->key);
    put_counted(at, op->value);
}

static void put_history(char **at, const struct past_op *op)
{
    put_u8(at, op->verb);
    put_u64(at, op->age_s);
    put_u64(at, op->bytes);
    put_u64(at, op->before);
    put_counted(at, op->key);
}

static void put_trial(char **at, const struct trial_op *op)
{
    put_u8(at, op->verb);
    put_u64(at, op->id);
    put_u64(at, op->sequence);
    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        put_counted(at, op->part[i]);
}

struct blob *command_encode(const struct command *c)
{
    struct blob *b = blob_new(COMMAND_HEAD_BYTES + body_bytes(c) + c->user.len);
    char *at = b->data;

    CP_ASSERT(c->format == 0 || c->format >= oldest_format(c));
    put_u8(&at, c->kind);
    put_u8(&at, c->format != 0 ? c->format : oldest_format(c));
    CP_ASSERT(c->user.len < MEMORY_FULL);
    put_u16(&at, (uint16_t)(c->user.len | (c->memory_full ? MEMORY_FULL : 0)));
    put_u64(&at, (uint64_t)c->stamp_ns);
    put_u64(&at, c->origin);
    put_u64(&at, c->request);
    switch (c->kind) {
    case COMMAND_STORE:
        put_store(&at, &c->op);
        break;
    case COMMAND_EXPIRE:
        put_u32(&at, c->expire_max);
        break;
    case COMMAND_LEVEL:
        put_u32(&at, c->level);
        break;
    case COMMAND_MEMBER:
    case COMMAND_MEMBER_ADD:
    case COMMAND_MEMBER_REMOVE:
    case COMMAND_MEMBER_UPDATE:
        put_member(&at, &c->member);
        break;
    case COMMAND_ACCOUNT:
        put_account(&at, &c->account);
        break;
    case COMMAND_TXN:
    case COMMAND_LARGE_TXN:
        put_span(&at, c->txn);
        break;
    case COMMAND_LEASE:
        put_lease(&at, &c->lease);
        break;
    case COMMAND_HISTORY:
        put_history(&at, &c->history);
        break;
    case COMMAND_TRIAL:
        put_trial(&at, &c->trial);
        break;
    case COMMAND_RAISE:
        put_u64(&at, c->raise_by);
        break;
    case COMMAND_CLOCK:
        put_u64(&at, (uint64_t)c->wall_offset_ns);
        break;
    }
    put_span(&at, c->user);
    CP_ASSERT(at == b->data + b->len);
    return b;
}

int64_t command_stamp_of(const struct blob *b)
{
    CP_ASSERT(b->len >= COMMAND_HEAD_BYTES);

    uint64_t stamp = 0;

    for (unsigned i = 0; i < 8; i++)
        stamp |= (uint64_t)(unsigned char)b->data[STAMP_AT + i] << (8 * i);
    return (int64_t)stamp;
}

void command_mark_memory_full(struct blob *b)
{
    unsigned char *head = (unsigned char *)b->data;

    head[FORMAT_AT] = (unsigned char)num_max(head[FORMAT_AT], first_format_of(COMMAND_HISTORY));
    head[USER_AT + 1] |= MEMORY_FULL >> 8;
}

void command_stamp(struct blob *b, int64_t stamp_ns)
{
    CP_ASSERT(b->len >= COMMAND_HEAD_BYTES);

    char *at = b->data + STAMP_AT;

    put_u64(&at, (uint64_t)stamp_ns);
}

void command_address(struct blob *b, uint64_t origin, uint64_t request)
{
    CP_ASSERT(b->len >= COMMAND_HEAD_BYTES);

    char *at = b->data + ORIGIN_AT;

    put_u64(&at, origin);
    put_u64(&at, request);
}

/* ---- reading ---- */

static struct span get_counted(struct reader *r)
{
    return reader_span(r, reader_uint(r, 4));
}

/* A number, and no condition. */
static bool is_plain_increment(const struct store_op *op)
{
    int64_t by;

    return num_i64(op->value, &by) && op->exist == OP_EXIST_ANY && op->prev_index == 0 &&
           op->prev_value.len == 0 && (op->flags & ~(unsigned)OP_HAS_TTL) == 0;
}

static bool get_store(struct reader *r, struct store_op *op)
{
    uint64_t verb = reader_uint(r, 1);
    uint64_t exist = reader_uint(r, 1);
    uint64_t reserved = reader_uint(r, 2);

    op->flags = (uint32_t)reader_uint(r, 4);
    op->prev_index = reader_uint(r, 8);
    op->ttl_s = reader_uint(r, 8);

    size_t path_len = reader_uint(r, 4);
    size_t value_len = reader_uint(r, 4);
    size_t prev_len = reader_uint(r, 4);

    op->path = reader_span(r, path_len);
    op->value = reader_span(r, value_len);
    op->prev_value = reader_span(r, prev_len);
    if (verb < OP_PUT || verb > OP_INCR || exist > OP_EXIST_NO || reserved != 0)
        return false;
    op->verb = (enum op_verb)verb;
    op->exist = (enum op_exist)exist;
    return (op->flags & ~(unsigned)OP_FLAGS_KNOWN) == 0 && path_is_clean(op->path) &&
           (op->verb != OP_INCR || is_plain_increment(op));
}

static bool get_lease(struct reader *r, struct lease_op *op)
{
    uint64_t verb = reader_uint(r, 1), reserved = reader_uint(r, 3);

    op->ttl_s = (uint32_t)reader_uint(r, 4);
    op->created = reader_uint(r, 8);
    op->key = get_counted(r);
    op->value = get_counted(r);
    op->verb = (enum lease_verb)verb;
    return verb >= LEASE_CREATE && verb <= LEASE_END && reserved == 0 &&
           op->ttl_s <= LIMIT_LEASE_TTL_S && path_is_clean(op->key);
}

static bool get_history(struct reader *r, struct past_op *op)
{
    uint64_t verb = reader_uint(r, 1);
    op->verb = (enum past_verb)verb;
    op->age_s = reader_uint(r, 8);
    op->bytes = reader_uint(r, 8);
    op->before = reader_uint(r, 8);
    op->key = get_counted(r);
    return verb >= PAST_KEEP && verb <= PAST_COMPACT && op->age_s <= PAST_AGE_S_MAX &&
           op->bytes <= PAST_BYTES_MAX && path_is_clean(op->key);
}

static bool get_trial(struct reader *r, struct trial_op *op)
{
    op->verb = (enum trial_verb)reader_uint(r, 1);
    op->id = reader_uint(r, 8);
    op->sequence = reader_uint(r, 8);
    for (unsigned i = 0; i < TRIAL_PARTS; i++)
        op->part[i] = get_counted(r);
    return trial_op_is_good(op);
}

/* Takes the user off the end, so that the body begins at the same place in every format. */
static bool get_user(struct reader *r, size_t len, struct span *user)
{
    if (len > LIMIT_ACCOUNT_NAME || len > r->rest.len)
        return false;
    r->rest.len -= len;
    *user = span_make(r->rest.ptr + r->rest.len, len);
    return true;
}

static bool get_member(struct reader *r, struct command_member *m)
{
    m->id = reader_uint(r, 8);
    m->n_peer_urls = (unsigned)reader_uint(r, 1);
    m->n_client_urls = (unsigned)reader_uint(r, 1);

    uint64_t reserved = reader_uint(r, 2);

    if (m->n_peer_urls > COMMAND_MEMBER_URLS || m->n_client_urls > COMMAND_MEMBER_URLS ||
        reserved != 0)
        return false;
    m->name = get_counted(r);
    for (unsigned i = 0; i < m->n_peer_urls; i++)
        m->peer_urls[i] = get_counted(r);
    for (unsigned i = 0; i < m->n_client_urls; i++)
        m->client_urls[i] = get_counted(r);
    return true;
}

static bool texts_are_text(struct texts t)
{
    struct span text;

    while (texts_next(&t, &text)) {
        if (!lines_is_text(text))
            return false;
    }
    return true;
}

/* Lists cost time on every member, and all of it has to be written to snapshots as text: hence the
 * limits, here too. */
static bool get_account(struct reader *r, struct account_op *op)
{
    uint64_t verb = reader_uint(r, 1);
    uint64_t open = reader_uint(r, 1);
    uint64_t nulls = reader_uint(r, 1);
    uint64_t reserved = reader_uint(r, 1);
    bool ok = true;

    op->name = get_counted(r);
    op->hash = get_counted(r);
    for (unsigned i = 0; i < ACCOUNT_LISTS; i++) {
        struct texts *t = &op->list[i];

        t->n = (uint32_t)reader_uint(r, 4);
        t->packed = get_counted(r);
        t->null = (nulls >> i & 1) != 0;
        ok = ok && t->n <= LIMIT_ACCOUNT_LIST && texts_good(t, LIMIT_PATTERN_BYTES) &&
             texts_are_text(*t);
    }
    if (verb < ACCOUNT_PUT_USER || verb > ACCOUNT_DISABLE || open > 1 ||
        nulls >> ACCOUNT_LISTS != 0 || reserved != 0)
        return false;
    op->verb = (enum account_verb)verb;
    op->guest_open = open == 1;
    /* What is to go may have any name a request can have; there is none whose name is no text. */
    bool goes = op->verb == ACCOUNT_DELETE_USER || op->verb == ACCOUNT_DELETE_ROLE;
    return ok && op->name.len <= LIMIT_ACCOUNT_NAME && op->hash.len <= LIMIT_HASH_BYTES &&
           (goes || lines_is_text(op->name)) && lines_is_text(op->hash);
}

static bool get_body(struct reader *r, struct command *out)
{
    switch (out->kind) {
    case COMMAND_STORE:
        return get_store(r, &out->op);
    case COMMAND_EXPIRE:
        out->expire_max = (uint32_t)reader_uint(r, 4);
        return true;
    case COMMAND_LEVEL:
        out->level = (uint32_t)reader_uint(r, 4);
        return true;
    case COMMAND_MEMBER:
    case COMMAND_MEMBER_ADD:
    case COMMAND_MEMBER_REMOVE:
    case COMMAND_MEMBER_UPDATE:
        return get_member(r, &out->member);
    case COMMAND_ACCOUNT:
        return get_account(r, &out->account);
    case COMMAND_TXN:
    case COMMAND_LARGE_TXN:
        out->txn = reader_span(r, r->rest.len);
        return txn_is_good(out->kind, out->txn);
    case COMMAND_LEASE:
        return get_lease(r, &out->lease);
    case COMMAND_HISTORY:
        return get_history(r, &out->history);
    case COMMAND_TRIAL:
        return get_trial(r, &out->trial);
    case COMMAND_RAISE:
        out->raise_by = reader_uint(r, 8);
        return out->raise_by <= COMMAND_RAISE_MAX;
    case COMMAND_CLOCK:
        out->wall_offset_ns = (int64_t)reader_uint(r, 8);
        return true;
    }
    return false;
}

static bool is_known(uint64_t kind, uint64_t format)
{
    return kind >= COMMAND_STORE && kind <= COMMAND_TRIAL &&
           format >= first_format_of((enum command_kind)kind) && format <= COMMAND_FORMAT;
}

int command_decode(struct span bytes, struct command *out, struct err *e)
{
    struct reader r = {.rest = bytes};

    if (bytes.len < 2)
        return err_set(e, ERR_MALFORMED, "command of %zu bytes", bytes.len);

    uint64_t kind = reader_uint(&r, 1);
    uint64_t format = reader_uint(&r, 1);

    /* Before anything else is believed: a later version may have changed all that follows. */
    if (!is_known(kind, format))
        return err_set(e, ERR_VERSION, "command of kind %u, format %u: written by a later version",
                       (unsigned)kind, (unsigned)format);
    if (bytes.len > LIMIT_ENTRY_BYTES)
        return err_set(e, ERR_MALFORMED, "command of %zu bytes, more than %d", bytes.len,
                       LIMIT_ENTRY_BYTES);

    size_t user_len = reader_uint(&r, 2);

    out->kind = (enum command_kind)kind;
    out->format = (unsigned)format;
    out->memory_full = (user_len & MEMORY_FULL) != 0;
    user_len &= ~MEMORY_FULL;
    out->stamp_ns = (int64_t)reader_uint(&r, 8);
    out->origin = reader_uint(&r, 8);
    out->request = reader_uint(&r, 8);
    if (!get_user(&r, user_len, &out->user) || !get_body(&r, out) || format < oldest_format(out))
        return err_set(e, ERR_MALFORMED, "command of kind %u: a field has an impossible value",
                       (unsigned)kind);
    if (r.short_of)
        return err_set(e, ERR_MALFORMED, "command of kind %u: cut off", (unsigned)kind);
    if (r.rest.len > 0)
        return err_set(e, ERR_MALFORMED, "command of kind %u: %zu bytes too many", (unsigned)kind,
                       r.rest.len);
    return 0;
}
