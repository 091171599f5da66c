/* Transactions and leases against a naive twin, which does one operation after the other and takes
 * all back when one is refused. Trees are small, so that operations of a list get in each other's
 * way all the time; so are the limits.
 *
 *   SEED=n   that seed alone, with a trace      SEEDS=n   so many seeds */
#include "data/store/leases.h"
#include "data/store/read.h"
#include "data/store/store_priv.h"
#include "data/store/txn.h"
#include "model_report.h"
#include "store_look.h"
#include "twin.h"

#include <inttypes.h>
#include <stdio.h>

#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
#define SEEDS 300
#else
#define SEEDS 3000
#endif
#define STEPS  200
#define LEASES 64
#define OPS    5 /* of a list, at most */
#define NOW    INT64_C(1790000000000000000)
#define S      UINT64_C(1000000000)

struct twin_lease {
    struct key key;
    uint64_t created, end_ns, ttl_s;
    unsigned n;
    struct bound {
        struct key key;
        uint64_t created;
    } bound[LIMIT_LEASE_KEYS + OPS];
};

/* All that a transaction may change. */
struct naive {
    struct twin *tree;
    unsigned n;
    struct twin_lease lease[LEASES];
};

struct model {
    uint64_t random, clock_ns;
    struct store *store;
    struct naive naive;
};

static unsigned done, refused;   /* transactions */
static unsigned shared, clashes; /* those with two appends to one queue, or a name that is taken */

static uint64_t draw(struct model *m, uint64_t below)
{
    uint64_t z = m->random += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ z >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ z >> 27) * UINT64_C(0x94d049bb133111eb);
    return (z ^ z >> 31) % below;
}

static struct key draw_key(struct model *m)
{
    static const char names[] = "ab-c";
    struct key k = {0};
    if (draw(m, 60) == 0)
        return key_of(SPAN("/"));
    for (uint64_t depth = 1 + draw(m, 3); depth > 0; depth--) {
        k.bytes[k.len++] = '/';
        k.bytes[k.len++] = names[draw(m, 4)];
        if (draw(m, 4) == 0)
            k.bytes[k.len++] = names[draw(m, 4)];
    }
    return k;
}

/* Adds the name that an append will soon get, so that names clash. */
static void add_future_name(struct model *m, struct key *k)
{
    k->len = k->len > 1 ? k->len : 0;
    k->len += (uint8_t)sprintf(k->bytes + k->len, "/%020" PRIu64,
                               m->naive.tree->index + 2 + draw(m, OPS));
}

/* Few, so that appends meet each other and the names that are taken. */
static struct key draw_queue(struct model *m)
{
    return draw(m, 4) > 0 ? key_of(SPAN("/q")) : draw_key(m);
}

static struct span draw_value(struct model *m)
{
    if (draw(m, 3) == 0)
        return span_make("427", 1 + draw(m, 3)); /* for additions */
    return span_make("xxyyzzxxyyzz", draw(m, 12));
}

/* ---- leases of the twin ---- */

static struct twin_lease *naive_find(struct naive *t, const struct key *key)
{
    for (unsigned i = 0; i < t->n; i++)
        if (span_eq(key_span(&t->lease[i].key), key_span(key)))
            return &t->lease[i];
    return NULL;
}

static bool is_there(const struct naive *t, const struct key *key, uint64_t created)
{
    const struct twin_node *n = key->len > 1 ? twin_find(t->tree, key) : NULL;
    return n != NULL && n->created == created;
}

static void naive_forget(struct twin_lease *l, const struct key *key)
{
    unsigned n = 0;
    for (unsigned i = 0; i < l->n; i++)
        if (!span_eq(key_span(&l->bound[i].key), key_span(key)))
            l->bound[n++] = l->bound[i];
    l->n = n;
}

static void naive_tidy(const struct naive *t, struct twin_lease *l)
{
    unsigned n = 0;
    for (unsigned i = 0; i < l->n; i++)
        if (is_there(t, &l->bound[i].key, l->bound[i].created))
            l->bound[n++] = l->bound[i];
    l->n = n;
}

/* V2_OK when KEY is a lease that is held. */
static enum v2_code naive_holder(struct naive *t, const struct key *key)
{
    const struct twin_lease *l = naive_find(t, key);
    struct twin_node *n;
    size_t cause_len;
    if (key->len > 1 && twin_walk(t->tree, key, &n, &cause_len) != V2_OK)
        return V2_KEY_NOT_FOUND;
    return l != NULL && is_there(t, key, l->created) ? V2_OK : V2_NOT_A_LEASE;
}

/* ---- comparing ---- */

static void compare_result(const struct store_result *r, const struct twin_result *t)
{
    model_compares(key_span(&t->path));
    REQUIRE_INT(r->code, ==, V2_OK);
    REQUIRE_INT(t->code, ==, V2_OK);
    REQUIRE_INT(r->action, ==, t->action);
    REQUIRE_INT(r->has_prev, ==, t->has_prev);
    REQUIRE_SPAN(r->path, key_span(&t->path));
    REQUIRE_INT(r->node.created, ==, t->node.created);
    REQUIRE_INT(r->node.modified, ==, t->node.modified);
    REQUIRE_SPAN(r->node.value, span_make(t->node.value, t->node.value_len));
    if (r->has_prev)
        REQUIRE_SPAN(r->prev.value, span_make(t->prev.value, t->prev.value_len));
}

static void compare_tree(const struct model *m)
{
    const struct twin *t = m->naive.tree;
    struct store_stats stats;
    store_stats(m->store, &stats);
    REQUIRE_INT(store_index(m->store), ==, t->index);
    REQUIRE_INT(stats.files + stats.dirs, ==, t->count);
    for (size_t i = 0; i < t->count; i++) {
        const struct twin_node *want = &t->node[i];
        struct store_op get = {.verb = OP_DELETE, .flags = OP_DIR | OP_RECURSIVE};
        struct store_result r;
        get.path = key_span(&want->path);
        model_compares(get.path);
        REQUIRE_INT(store_judge(m->store, &get, &r), ==, V2_OK);
        REQUIRE(r.has_prev);
        REQUIRE_INT(r.prev.dir, ==, want->dir);
        REQUIRE_INT(r.prev.created, ==, want->created);
        REQUIRE_INT(r.prev.modified, ==, want->modified);
        REQUIRE_SPAN(r.prev.value, span_make(want->value, want->value_len));
    }
}

static void compare_leases(struct model *m)
{
    const struct lease_table *table = &m->store->leases;
    REQUIRE_INT(table->n, ==, m->naive.n);
    for (unsigned i = 0; i < m->naive.n; i++) {
        struct twin_lease *want = &m->naive.lease[i];
        model_compares(key_span(&want->key));
        const struct lease *l = lease_table_find(table, key_span(&want->key));
        REQUIRE(l != NULL);
        REQUIRE_INT(l->created, ==, want->created);
        REQUIRE_INT(l->end_ns, ==, want->end_ns);
        REQUIRE(table->heap[l->at] == l);
        REQUIRE_INT(table->heap[0]->end_ns, <=, l->end_ns);
        naive_tidy(&m->naive, want);
        struct span rest = buf_as_span(&l->bound);
        struct lease_bound b;
        unsigned n = 0;
        while (lease_next_bound(&rest, &b)) {
            struct key key = key_of(b.key);
            if (!is_there(&m->naive, &key, b.created))
                continue;
            REQUIRE_INT(n, <, want->n);
            REQUIRE_SPAN(b.key, key_span(&want->bound[n].key));
            REQUIRE_INT(b.created, ==, want->bound[n++].created);
        }
        REQUIRE_INT(n, ==, want->n);
    }
}

/* ---- transactions ---- */

static uint64_t naive_tree_index(const struct twin *t, const struct key *key)
{
    if (key->len == 1)
        return t->tree;
    const struct twin_node *n = twin_find(t, key);
    if (n == NULL)
        return 0;
    return n->dir ? n->tree : n->modified;
}

static void draw_condition(struct model *m, struct txn_condition *c, struct key *key)
{
    *key = draw_key(m);
    const struct twin_node *n = key->len > 1 ? twin_find(m->naive.tree, key) : NULL;
    bool right = draw(m, 10) > 0;
    *c = (struct txn_condition){.key = key_span(key), .asks = 1 + (unsigned)draw(m, 31)};
    c->tree = draw(m, 4) > 0 ? naive_tree_index(m->naive.tree, key) : draw(m, 20);
    c->exists = (n != NULL || key->len == 1) == right;
    c->value = right && n != NULL ? span_make(n->value, n->value_len) : draw_value(m);
    c->created = right && n != NULL ? n->created : draw(m, 20);
    c->modified = right && n != NULL ? n->modified : draw(m, 20);
}

static bool naive_holds(const struct naive *t, const struct txn_condition *c)
{
    struct key key = key_of(c->key);
    const struct twin_node root = {.path = key, .dir = true};
    const struct twin_node *n = key.len > 1 ? twin_find(t->tree, &key) : &root;
    if ((c->asks & TXN_EXISTS) != 0 && c->exists != (n != NULL))
        return false;
    if ((c->asks & TXN_TREE) != 0 && c->tree != naive_tree_index(t->tree, &key))
        return false;
    if ((c->asks & ~(unsigned)(TXN_EXISTS | TXN_TREE)) == 0)
        return true;
    if (n == NULL)
        return false;
    return ((c->asks & TXN_VALUE) == 0 ||
            (!n->dir && span_eq(c->value, span_make(n->value, n->value_len)))) &&
           ((c->asks & TXN_CREATED) == 0 || c->created == n->created) &&
           ((c->asks & TXN_MODIFIED) == 0 || c->modified == n->modified);
}

struct drawn_list {
    struct key key[OPS], lease[OPS];
};

static void draw_op(struct model *m, struct txn_op *op, struct key *key, struct key *lease)
{
    *key = draw_key(m);
    *op = (struct txn_op){.op = {.path = key_span(key)}};
    switch (draw(m, 10)) {
    case 0:
        op->op.verb = OP_GET;
        return;
    case 1:
        op->op.verb = OP_DELETE;
        op->op.flags = (draw(m, 2) == 0 ? OP_DIR : 0u) | (draw(m, 2) == 0 ? OP_RECURSIVE : 0u);
        return;
    case 2:
        op->op.exist = OP_EXIST_YES;
        break;
    case 3:
        op->op.exist = OP_EXIST_NO;
        break;
    case 4:
    case 5:
        *key = draw_queue(m);
        op->op = (struct store_op){.verb = OP_POST, .path = key_span(key), .value = draw_value(m)};
        return;
    case 6:
        op->op.verb = OP_INCR;
        op->op.value = draw(m, 2) == 0 ? SPAN("1") : SPAN("-3");
        return;
    case 7:
        *key = draw_queue(m);
        add_future_name(m, key);
        op->op.path = key_span(key);
        break;
    default:
        break;
    }
    op->op.verb = OP_PUT;
    op->op.value = draw_value(m);
    op->op.flags = draw(m, 6) == 0 ? (uint32_t)OP_DIR : 0;
    if (op->op.exist == OP_EXIST_YES || draw(m, 2) == 0)
        return;
    *lease =
        m->naive.n > 0 && draw(m, 8) > 0 ? m->naive.lease[draw(m, m->naive.n)].key : draw_key(m);
    op->lease = key_span(lease);
}

static bool is_or_contains(struct span a, struct span b)
{
    struct key key = key_of(a), other = key_of(b);
    return span_eq(a, b) || key_is_below(&other, &key);
}

static bool refills(const struct txn_list *l, unsigned first, unsigned second)
{
    const struct store_op *a = &l->op[first].op, *b = &l->op[second].op;
    return first < second && a->verb == OP_DELETE && b->verb == OP_PUT &&
           b->exist != OP_EXIST_YES && is_or_contains(a->path, b->path);
}

static bool share_queue(const struct store_op *a, const struct store_op *b)
{
    return a->verb == OP_POST && b->verb == OP_POST && span_eq(a->path, b->path);
}

/* The rule as it is written, pair by pair. */
static bool keys_apart(const struct txn_list *l)
{
    for (unsigned i = 0; i < l->n; i++) {
        struct span key = l->op[i].op.path;
        for (unsigned j = 0; l->op[i].op.verb != OP_GET && j < l->n; j++)
            if ((j != i && is_or_contains(key, l->op[j].op.path) && !refills(l, i, j) &&
                 !refills(l, j, i) && !share_queue(&l->op[i].op, &l->op[j].op)) ||
                (l->op[j].lease.len > 0 && is_or_contains(key, l->op[j].lease)))
                return false;
    }
    return true;
}

static void trace_list(const char *name, const struct txn_list *l)
{
    for (const struct txn_op *op = l->op; op != NULL && op < l->op + l->n; op++)
        TRACE("  %s %s%s%s", name, model_op_text(&op->op), op->lease.len > 0 ? " lease=" : "",
              op->lease.len > 0 ? model_text(op->lease) : "");
}

static void trace_condition(const struct txn_condition *c, bool holds)
{
    TRACE("  if %s, which %s in the twin:", model_text(c->key), holds ? "holds" : "fails");
    if ((c->asks & TXN_EXISTS) != 0)
        TRACE("    exists=%d", c->exists);
    if ((c->asks & TXN_VALUE) != 0)
        TRACE("    value=%s", model_text(c->value));
    if ((c->asks & TXN_CREATED) != 0)
        TRACE("    created=%" PRIu64, c->created);
    if ((c->asks & TXN_MODIFIED) != 0)
        TRACE("    modified=%" PRIu64, c->modified);
    if ((c->asks & TXN_TREE) != 0)
        TRACE("    tree=%" PRIu64, c->tree);
}

static void draw_list(struct model *m, struct txn_list *l, struct drawn_list *d)
{
    for (;;) {
        unsigned at;
        l->n = 0;
        for (unsigned i = 0, n = (unsigned)draw(m, OPS + 1); i < n; i++)
            draw_op(m, txn_list_add(l), &d->key[i], &d->lease[i]);
        bool apart = txn_keys_apart(l, &at);
        bool apart_in_twin = keys_apart(l);
        if (apart != apart_in_twin)
            trace_list("a list with", l);
        REQUIRE_INT(apart, ==, apart_in_twin);
        if (apart)
            return;
        REQUIRE_INT(at, <, l->n);
        REQUIRE(l->op[at].op.verb != OP_GET);
    }
}

/* How many keys a lease would have. */
static enum v2_code naive_room(struct naive *t, const struct txn_list *l, const struct key *lease)
{
    struct twin_lease after = *naive_find(t, lease);
    unsigned n = 0;
    naive_tidy(t, &after);
    for (unsigned i = 0; i < l->n; i++) {
        if (!span_eq(l->op[i].lease, key_span(lease)))
            continue;
        struct key key = key_of(l->op[i].op.path);
        naive_forget(&after, &key);
        n++;
    }
    return after.n + n > LIMIT_LEASE_KEYS ? V2_TOO_MANY_KEYS : V2_OK;
}

static enum v2_code naive_op(struct naive *t, const struct txn_op *op, struct twin_result *r)
{
    if (op->op.verb == OP_GET) {
        struct twin_node *n = NULL;
        size_t cause_len;
        *r = (struct twin_result){.action = V2_GET, .path = key_of(op->op.path)};
        if (r->path.len == 1)
            return r->code = V2_NOT_FILE;
        r->code = twin_walk(t->tree, &r->path, &n, &cause_len);
        if (r->code != V2_OK)
            return r->code;
        r->node = *n;
        return r->code = n->dir ? V2_NOT_FILE : V2_OK;
    }
    twin_apply(t->tree, &op->op, NOW, r);
    return r->code;
}

/* One after the other. */
static enum v2_code naive_list(struct naive *t, const struct txn_list *l, struct twin_result *r)
{
    struct naive before = *t;
    size_t shown = 0;
    before.tree = twin_copy(t->tree);
    enum v2_code code = V2_OK;
    for (unsigned i = 0; code == V2_OK && i < l->n; i++) {
        code = naive_op(t, &l->op[i], &r[i]);
        shown += r[i].has_prev ? r[i].prev.value_len : 0u;
        shown += r[i].action == V2_GET ? r[i].node.value_len : 0u;
        if (code == V2_OK && l->op[i].lease.len > 0) {
            struct key lease = key_of(l->op[i].lease);
            code = naive_holder(t, &lease);
            if (code == V2_OK)
                code = naive_room(&before, l, &lease);
            if (code == V2_OK) {
                struct twin_lease *to = naive_find(t, &lease);
                naive_forget(to, &r[i].path);
                naive_tidy(t, to);
                to->bound[to->n++] = (struct bound){r[i].path, r[i].node.created};
            }
        }
        if (code == V2_OK && shown > LIMIT_TXN_ANSWER_BYTES)
            code = V2_ANSWER_TOO_LARGE;
    }
    if (code != V2_OK) { /* undo */
        twin_fini(t->tree);
        mem_free(t->tree);
        *t = before;
    } else {
        twin_fini(before.tree);
        mem_free(before.tree);
    }
    return code;
}

/* Whether L reads a key, or names it as a lease, below which it writes: refused either way, but the
 * code depends on whether the directory is there already. */
static bool names_above(const struct txn_list *l)
{
    for (unsigned i = 0; i < l->n; i++) {
        const struct txn_op *op = &l->op[i];
        for (unsigned j = 0; j < l->n; j++)
            if ((op->op.verb == OP_GET && i != j &&
                 is_or_contains(op->op.path, l->op[j].op.path)) ||
                (op->lease.len > 0 && is_or_contains(op->lease, l->op[j].op.path)))
                return true;
    }
    return false;
}

static void do_transaction(struct model *m)
{
    static struct txn t;
    struct key condition[3];
    struct drawn_list then, otherwise;
    t.n_conditions = (unsigned)draw(m, 3);
    for (unsigned i = 0; i < t.n_conditions; i++)
        draw_condition(m, &t.condition[i], &condition[i]);
    draw_list(m, &t.then, &then);
    draw_list(m, &t.otherwise, &otherwise);
    t.has_otherwise = draw(m, 2) == 0;

    bool hold = true;
    TRACE("transaction");
    for (unsigned i = 0; i < t.n_conditions; i++) {
        bool holds = naive_holds(&m->naive, &t.condition[i]);
        trace_condition(&t.condition[i], holds);
        hold = hold && holds;
    }
    trace_list("then", &t.then);
    trace_list(t.has_otherwise ? "else" : "(not given) else", &t.otherwise);
    const struct txn_list *want = hold ? &t.then : &t.otherwise, *list;
    struct twin_result naive[OPS];
    struct store_result r;
    enum v2_code judged = store_judge_txn(m->store, &t, &list, &r);
    /* from here on the conditions may borrow from what is gone */
    enum v2_code code =
        hold || t.has_otherwise ? naive_list(&m->naive, want, naive) : V2_TEST_FAILED;
    REQUIRE_THAT(list == want, "the conditions %s in the twin, but not in the store",
                 hold ? "hold" : "fail");
    if (judged == V2_OK || code == V2_OK || !names_above(want))
        REQUIRE_INT(judged, ==, code);
    *(code == V2_OK ? &done : &refused) += 1;
    clashes += judged == V2_NODE_EXIST && list->n > 1 && span_starts(r.cause, SPAN("/q/"));
    shared += judged == V2_OK && list->n > 1 && share_queue(&list->op[0].op, &list->op[1].op);
    for (unsigned i = 0; judged == V2_OK && i < list->n; i++) {
        store_apply_txn_op(m->store, &list->op[i], NOW, &r);
        compare_result(&r, &naive[i]);
    }
    txn_fini(&t);
}

/* ---- leases ---- */

static void end_lease(struct model *m, struct lease *l, enum v2_action action)
{
    struct key key = key_of(lease_key(l));
    struct twin_lease *want = naive_find(&m->naive, &key);
    struct store_result r;
    struct twin_result t;
    TRACE("the lease %s ends", model_text(key_span(&key)));
    REQUIRE(want != NULL);
    for (unsigned i = 0; i < want->n; i++)
        if (twin_remove(m->naive.tree, &want->bound[i].key, want->bound[i].created, action, &t)) {
            REQUIRE(store_end_lease(m->store, l, action, &r));
            compare_result(&r, &t);
        }
    if (key.len > 1 && twin_remove(m->naive.tree, &key, want->created, action, &t)) {
        REQUIRE(store_end_lease(m->store, l, action, &r));
        compare_result(&r, &t);
    }
    REQUIRE(!store_end_lease(m->store, l, action, &r));
    *want = m->naive.lease[--m->naive.n];
}

static enum v2_code naive_judge(struct model *m, const struct lease_op *op, const struct key *key)
{
    const struct twin_lease *l = naive_find(&m->naive, key);
    if (op->verb == LEASE_CREATE) {
        struct twin_node *n;
        size_t cause_len;
        if (key->len == 1)
            return V2_ROOT_READ_ONLY;
        enum v2_code found = twin_walk(m->naive.tree, key, &n, &cause_len);
        return found == V2_OK ? V2_NODE_EXIST : found == V2_KEY_NOT_FOUND ? V2_OK : found;
    }
    enum v2_code code = naive_holder(&m->naive, key);
    return code == V2_OK && l->created != op->created ? V2_TEST_FAILED : code;
}

static void create_lease(struct model *m, const struct lease_op *op, const struct key *key)
{
    struct store_result r;
    struct twin_result t;
    struct store_op create = {
        .verb = OP_PUT, .exist = OP_EXIST_NO, .path = op->key, .value = op->value};
    store_create_lease(m->store, op, NOW, m->clock_ns, &r);
    twin_apply(m->naive.tree, &create, NOW, &t);
    compare_result(&r, &t);
    m->naive.lease[m->naive.n++] =
        (struct twin_lease){.key = *key,
                            .created = t.node.created,
                            .ttl_s = op->ttl_s,
                            .end_ns = m->clock_ns + op->ttl_s * 9 * S / 8};
}

static void do_lease(struct model *m)
{
    struct key key =
        m->naive.n > 0 && draw(m, 3) > 0 ? m->naive.lease[draw(m, m->naive.n)].key : draw_key(m);
    struct lease_op op = {.verb = (enum lease_verb)(LEASE_CREATE + draw(m, 3)),
                          .ttl_s = 1 + (uint32_t)draw(m, 20),
                          .key = key_span(&key),
                          .value = draw_value(m)};
    struct twin_lease *named = naive_find(&m->naive, &key);
    if (op.verb == LEASE_CREATE && m->naive.n == LEASES)
        return;
    op.created = named != NULL && draw(m, 4) > 0 ? named->created : draw(m, 100);
    bool own = named != NULL && named->created == op.created;
    TRACE("%s the lease %s value=%s ttl=%" PRIu32 " created=%" PRIu64,
          op.verb == LEASE_CREATE  ? "create"
          : op.verb == LEASE_RENEW ? "renew"
                                   : "end",
          model_text(op.key), model_text(op.value), op.ttl_s, op.created);
    enum v2_code code = naive_judge(m, &op, &key);
    struct lease *ends;
    struct store_result r;
    REQUIRE_INT(store_judge_lease(m->store, &op, &ends, &r), ==, code);
    bool ended = op.verb == LEASE_CREATE ? code == V2_OK && named != NULL
                                         : own && (code != V2_OK || op.verb == LEASE_END);
    REQUIRE_INT((ends != NULL), ==, ended);
    if (ended)
        end_lease(m, ends, op.verb == LEASE_END ? V2_DELETE : V2_EXPIRE);
    if (code == V2_OK && op.verb == LEASE_CREATE) {
        create_lease(m, &op, &key);
    } else if (code == V2_OK && op.verb == LEASE_RENEW) {
        store_renew_lease(m->store, &op, m->clock_ns, &r);
        REQUIRE_INT(r.action, ==, V2_RENEW);
        REQUIRE_INT(r.node.created, ==, op.created);
        named->end_ns = m->clock_ns + named->ttl_s * 9 * S / 8;
    }
}

static void do_expiry(struct model *m)
{
    struct lease *l;
    m->clock_ns += draw(m, 4) * S;
    TRACE("expire the leases that are due at %" PRIu64, m->clock_ns);
    while ((l = store_due_lease(m->store, m->clock_ns)) != NULL)
        end_lease(m, l, V2_EXPIRE);
    for (unsigned i = 0; i < m->naive.n; i++)
        REQUIRE_INT(m->naive.lease[i].end_ns, >, m->clock_ns);
}

/* ---- steps ---- */

static void do_plain(struct model *m)
{
    struct txn_op op;
    struct key key, lease;
    struct store_result r;
    struct twin_result t;
    draw_op(m, &op, &key, &lease);
    if (op.op.verb == OP_GET)
        return;
    TRACE("%s", model_op_text(&op.op));
    twin_apply(m->naive.tree, &op.op, NOW, &t);
    REQUIRE_INT(store_apply(m->store, &op.op, NOW, &r), ==, t.code);
    if (t.code == V2_OK)
        compare_result(&r, &t);
}

static void do_publish(struct model *m)
{
    TRACE("publish");
    store_publish(m->store);
}

static void run_seed(uint64_t seed)
{
    struct model m = {.random = seed, .store = store_new()};
    m.naive.tree = mem_zalloc(sizeof *m.naive.tree);
    for (model_step = 0; model_step < STEPS; model_step++) {
        uint64_t kind = draw(&m, 16);
        if (kind < 8)
            do_transaction(&m);
        else if (kind < 11)
            do_lease(&m);
        else if (kind < 14)
            do_plain(&m);
        else if (kind < 15)
            do_expiry(&m);
        else
            do_publish(&m);
        compare_tree(&m);
        compare_leases(&m);
    }
    store_check(m.store);
    store_free(m.store);
    twin_fini(m.naive.tree);
    mem_free(m.naive.tree);
}

int main(int argc CP_UNUSED, char **argv)
{
    uint64_t n = model_run_seeds(argv, SEEDS, run_seed);
    printf("model_txn: %" PRIu64 " seeds, %u transactions done (%u with appends to one queue), "
           "%u refused (%u for a name in a queue)\n",
           n, done, shared, refused, clashes);
    return 0;
}
