#include "data/codec/dump.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "data/codec/dump_accounts.h"
#include "data/codec/dump_head.h"
#include "data/codec/dump_leases.h"
#include "data/codec/dump_node.h"
#include "data/codec/dump_past.h"
#include "data/codec/trial.h"
#include "data/store/node.h"
#include "data/store/walk.h"

struct dump {
    const struct node *root;
    const struct accounts *accounts; /* the version's */
    uint32_t users_done, roles_done;
    struct dump_head head;
    struct lease_list leases;
    uint32_t leases_done;
    struct trial_table trials;
    unsigned trials_done;
    struct event_list history;
    struct event_cursor event;                                   /* the next one */
    enum { DUMPING_HEAD, DUMPING_ACCOUNTS, DUMPING_NODES } part; /* nodes, and all behind them */
    struct walk nodes;
    struct node_rest rest;
    struct dump_past past;
    struct lines_sums sums;
};

struct dump *dump_new(const struct dump_head *head, const struct version *v,
                      struct event_list history)
{
    struct dump *d = mem_zalloc(sizeof(*d));

    CP_ASSERT(head->n_counters <= DUMP_COUNTERS && head->n_members <= DUMP_MEMBERS);
    d->root = version_root(v);
    walk_begin(&d->nodes, d->root, SPAN("/"));
    d->past.past = version_past(v);
    d->accounts = version_accounts(v);
    d->head = *head;
    d->head.index = version_index(v);
    d->head.removed = mem_dup(head->removed, head->n_removed * sizeof(*head->removed));
    CP_ASSERT(head->history_oldest <= d->head.index + 1);
    for (unsigned i = 0; i < head->n_members; i++) {
        CP_ASSERT(i == 0 || head->members[i - 1].id < head->members[i].id);
        if (head->members[i].published != NULL)
            blob_ref(head->members[i].published);
    }
    d->history = history;
    return d;
}

void dump_leases(struct dump *d, struct lease_list *leases)
{
    CP_ASSERT(leases->n == 0 || dump_format(d->head.level) >= 4);
    d->leases = *leases;
    *leases = (struct lease_list){0};
}

void dump_trials(struct dump *d, const struct trial_table *trials)
{
    for (unsigned i = 0; i < trials->n; i++)
        trial_table_share(&d->trials, &trials->records[i]);
}

void dump_drop_events(struct dump *d)
{
    event_list_fini(&d->history);
    d->head.history_oldest = d->head.index + 1;
}

void dump_free(struct dump *d)
{
    if (d == NULL)
        return;
    for (unsigned i = 0; i < d->head.n_members; i++)
        blob_unref(d->head.members[i].published);
    mem_free(d->head.removed);
    lease_list_fini(&d->leases);
    trial_table_fini(&d->trials);
    event_list_fini(&d->history);
    walk_fini(&d->nodes);
    dump_past_fini(&d->past);
    mem_free(d);
}

static void add_node(struct dump *d, struct buf *b, struct span path, const struct node *n)
{
    dump_write_node(b, path, n, SPAN("\n"), &d->rest);
    d->sums.bytes += n->name_len + (uint64_t)n->value_len;
}

/* The next node; false when there is none. */
static bool step_node(struct dump *d, struct buf *b)
{
    const struct node *n = walk_next(&d->nodes);
    if (n == NULL)
        return false;
    d->sums.dirs += node_is_dir(n);
    d->sums.files += !node_is_dir(n);
    add_node(d, b, buf_as_span(&d->nodes.path), n);
    return true;
}

static void add_event(struct buf *b, const struct event *e)
{
    struct span json = event_json(e);

    buf_reserve(b, 128 + e->path_len + json.len);
    buf_lit(b, "{\"event\":");
    buf_u64(b, e->index);
    buf_lit(b, ",\"action\":\"");
    buf_span(b, span_of(v2_action_name(e->action)));
    buf_char(b, '"');
    if (e->dir)
        buf_lit(b, ",\"dir\":true");
    if (e->refresh)
        buf_lit(b, ",\"refresh\":true");
    if (e->replaced)
        buf_lit(b, ",\"replaced\":true");
    buf_lit(b, ",\"path");
    lines_bytes(b, event_path(e));
    if (lines_is_object(json)) {
        buf_lit(b, ",\"json\":");
        buf_add(b, json.ptr, json.len - 1);
    } else {
        buf_lit(b, ",\"json64\":");
        lines_base64(b, json);
    }
    buf_lit(b, "}\n");
}

static void add_start(struct dump *d, struct buf *b)
{
    dump_write_head(b, &d->head);
    for (unsigned i = 0; i < d->head.n_members; i++)
        dump_write_member(b, &d->head.members[i]);
    for (unsigned i = 0; i < d->head.n_removed; i++)
        dump_write_removed(b, d->head.removed[i]);
    if (d->accounts != NULL)
        dump_write_auth(b, d->accounts->enabled);
    /* dump_more adds one for each step, here for the head. */
    d->sums.lines = d->head.n_members + d->head.n_removed + (d->accounts != NULL);
    d->part = DUMPING_ACCOUNTS;
}

/* The next user or role; behind the last one, the root. */
static void step_account(struct dump *d, struct buf *b)
{
    const struct accounts *a = d->accounts;

    if (a != NULL && d->users_done < a->n_users) {
        dump_write_user(b, accounts_user_at(a, d->users_done++));
    } else if (a != NULL && d->roles_done < a->n_roles) {
        dump_write_role(b, accounts_role_at(a, d->roles_done++));
    } else {
        d->part = DUMPING_NODES;
        add_node(d, b, SPAN("/"), d->root);
    }
}

/* False when all but the last line is there. */
static bool step(struct dump *d, struct buf *b)
{
    if (d->part == DUMPING_HEAD) {
        add_start(d, b);
        return true;
    }
    if (d->part == DUMPING_ACCOUNTS) {
        step_account(d, b);
        return true;
    }
    if (step_node(d, b))
        return true;
    if (d->leases_done < d->leases.n) {
        if (d->leases_done == 0)
            lease_list_sort(&d->leases);
        dump_write_lease(b, lease_list_get(&d->leases, d->leases_done++));
        return true;
    }
    if (d->trials_done < d->trials.n) {
        trial_write_line(b, &d->trials.records[d->trials_done++]);
        return true;
    }
    if (dump_past_line(&d->past, b, &d->rest))
        return true;
    const struct event *e;

    do
        e = event_list_next(&d->history, &d->event);
    while (e != NULL && e->refresh && dump_format(d->head.level) >= 4);
    if (e == NULL)
        return false;
    CP_ASSERT(e->index >= d->head.history_oldest && e->index <= d->head.index);
    add_event(b, e);
    d->sums.events++;
    return true;
}

bool dump_more(struct dump *d, struct buf *out, size_t max)
{
    size_t before = out->len;
    bool more = true;

    do {
        if (d->rest.value.len > 0) {
            dump_continue_node(out, &d->rest);
        } else {
            more = step(d, out);
            d->sums.lines += more;
        }
    } while (more && out->len - before < max);
    d->sums.crc = crc32c(d->sums.crc, out->ptr + before, out->len - before);
    if (!more)
        lines_end(out, &d->sums);
    return more;
}
