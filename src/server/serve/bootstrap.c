#include "server/serve/bootstrap.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "server/peer/join.h"
#include "server/serve/discover.h"
#include "server/serve/secure.h"
#include "storage/disk/advice.h"
#include "storage/disk/datadir.h"
#include "storage/disk/etcd_dir.h"
#include "storage/disk/founding_id.h"
#include "storage/disk/wal.h"

#include <errno.h>
#include <inttypes.h>

#define JOIN_PATIENCE_MS 20000 /* for the members that know a new one */
#define JOIN_RETRY_MS    500
#define TO_BEGIN_AGAIN   "if you wiped all members to begin again, set initial-cluster-state to new"

/* What the log says. */
struct found {
    bool known;  /* there is one */
    bool filled; /* it has entries */
    uint64_t cluster_id, member_id;
};

/* ---- the log ---- */

static int on_record(void *ctx, const struct wal_place *place, const struct wal_record *r,
                     struct err *e)
{
    struct found *f = ctx;
    (void)place;
    switch (r->type) {
    case WAL_IDENTITY:
        f->known = true;
        f->cluster_id = r->identity.cluster_id;
        f->member_id = r->identity.member_id;
        return 0;
    case WAL_STATE:
        return 0;
    case WAL_ENTRY:
    case WAL_MARK:
        f->filled = true;
        break;
    }
    return err_set(e, ERR_STOPPED, "that is enough");
}

/* What is damaged behind the first entry is for the start of the engine to find. */
static int look_into_log(const char *path, struct found *f, struct err *e)
{
    struct datadir dir;
    struct wal_info info;
    long holder;
    *f = (struct found){.known = false};
    int rv = datadir_look(&dir, path, &holder, e);
    if (rv == -ENOENT)
        return 0;
    if (rv != 0)
        return rv;
    struct wal_look look = {.dir = dir.wal, .io = &diskio_system, .record = on_record, .ctx = f};
    rv = wal_look(&look, &info, e);
    if (rv != 0)
        disk_advise(e);
    datadir_close(&dir);
    return rv == ERR_STOPPED || rv == -ENOENT ? 0 : rv;
}

int bootstrap_is_member(const char *data_dir, bool *is, struct err *e)
{
    struct found f;
    int rv = look_into_log(data_dir, &f, e);
    *is = rv == 0 && f.filled;
    return rv;
}

/* ---- the flags ---- */

void bootstrap_alone(const struct options *o, struct buf *out)
{
    for (unsigned i = 0; i < o->advertise_peer.n; i++)
        buf_printf(out, "%s%s=%.*s", i > 0 ? "," : "", o->name, (int)o->advertise_peer.text[i].len,
                   o->advertise_peer.text[i].ptr);
}

static int take_flags(struct bootstrap *b, const struct options *o, const struct founder **self,
                      struct err *e)
{
    struct buf alone = {0};
    const char *text = o->initial_cluster;
    if (text[0] == '\0') {
        bootstrap_alone(o, &alone);
        text = buf_cstr(&alone);
    }
    int rv = initial_cluster_parse(&b->initial, text, span_of(o->initial_cluster_token),
                                   "initial-cluster", e);
    if (rv == 0)
        rv = initial_cluster_self(&b->initial, text, span_of(o->name), o->advertise_peer.text,
                                  o->advertise_peer.n, self, e);
    buf_fini(&alone);
    return rv == 0 ? 0 : OPTIONS_BLAME(o, initial_cluster, e);
}

bool bootstrap_would_found_alone(const struct bootstrap *b, const struct options *o)
{
    return b->initial.n == 1 && strcmp(o->initial_cluster_state, "new") == 0 &&
           o->discovery[0] == '\0' && o->discovery_srv[0] == '\0';
}

/* ---- the others ---- */

static unsigned ask_others(const struct bootstrap *b, const struct founder *self,
                           struct join_answer *answers)
{
    const struct founder *others[LIMIT_MEMBERS];
    unsigned n = 0;
    for (unsigned i = 0; i < b->initial.n; i++)
        if (&b->initial.founders[i] != self)
            others[n++] = &b->initial.founders[i];
    join_ask(others, n, &b->trust, answers);
    return n;
}

static struct join_answer *answers_new(void)
{
    return mem_zalloc(LIMIT_MEMBERS * sizeof(struct join_answer));
}

static void answers_free(struct join_answer *answers)
{
    for (unsigned i = 0; i < LIMIT_MEMBERS; i++)
        remote_members_fini(&answers[i].remote);
    mem_free(answers);
}

static int found(struct bootstrap *b, const struct founder *self, struct err *e)
{
    struct join_answer *answers = answers_new();
    unsigned n = ask_others(b, self, answers);
    int rv = 0;
    for (unsigned i = 0; rv == 0 && i < n; i++)
        if (answers[i].rv == 0)
            rv =
                remote_members_may_found(&answers[i].remote, answers[i].from, &b->initial, self, e);
    answers_free(answers);
    b->cluster_id = b->initial.cluster_id;
    b->member_id = self->id;
    b->n_founders = b->initial.n;
    b->founders = b->initial.founders;
    return rv;
}

/* Until somebody has answered. */
static int ask_until(struct bootstrap *b, const struct founder *self, struct join_answer *answers,
                     struct err *e)
{
    uint64_t end_ns = clock_mono_ns(&clock_system) + JOIN_PATIENCE_MS * (uint64_t)NS_PER_MS;
    bool said = false;
    for (;;) {
        unsigned n = ask_others(b, self, answers);
        for (unsigned i = 0; i < n; i++)
            if (answers[i].rv == 0)
                return (int)n;
        if (n == 0)
            return err_set(e, ERR_USAGE,
                           "--initial-cluster-state=existing: --initial-cluster names no other "
                           "member to ask; on one of them: copse member add NAME URL, and start "
                           "with what that prints; if you move from etcd, run copse restore "
                           "--as-member first; " TO_BEGIN_AGAIN);
        if (clock_mono_ns(&clock_system) >= end_ns)
            return err_set(e, ERR_NET,
                           "cannot fetch cluster info from peer urls: %s; start those members "
                           "first, or correct --initial-cluster; " TO_BEGIN_AGAIN,
                           answers[0].err.text);
        if (!said)
            log_warn("bootstrap.waiting", LOG_S("reason", "no member of the cluster answers"),
                     LOG_S("error", answers[0].err.text),
                     LOG_S("do", "start the other members, or check the network; " TO_BEGIN_AGAIN));
        said = true;
        clock_sleep_ms(JOIN_RETRY_MS);
    }
}

/* Fills in b->remote and the member's id. */
static int be_let_in(struct bootstrap *b, const struct founder *self, uint64_t log_of,
                     struct join_answer *answers, struct err *e)
{
    struct remote_answer said[LIMIT_MEMBERS];
    struct remote_members *whose[LIMIT_MEMBERS];
    unsigned n_said = 0;
    int n = ask_until(b, self, answers, e);
    if (n < 0)
        return n;
    for (int i = 0; i < n; i++) {
        if (answers[i].rv != 0)
            continue;
        whose[n_said] = &answers[i].remote;
        said[n_said++] = (struct remote_answer){&answers[i].remote, answers[i].from};
    }
    int place =
        remote_members_first_to_join(said, n_said, &b->initial, self, log_of, &b->member_id, e);
    if (place < 0)
        return place;
    b->remote = *whose[place];
    *whose[place] = (struct remote_members){.n = 0};
    return 0;
}

static void join_those_of_roster(struct bootstrap *b)
{
    b->joins = true;
    for (unsigned i = 0; i < b->remote.n; i++) {
        const struct command_member *m = &b->remote.m[i];
        b->members[i] = (struct founder){
            .id = m->id, .name = m->name, .n_peer_urls = m->n_peer_urls, .peer_urls = m->peer_urls};
    }
    b->founders = b->members;
    b->n_founders = b->remote.n;
}

/* LOG_OF: whose the log is that has no entry yet; 0: there is none. */
static int join(struct bootstrap *b, const struct founder *self, uint64_t log_of, struct err *e)
{
    struct join_answer *answers = answers_new();
    int rv = be_let_in(b, self, log_of, answers, e);
    answers_free(answers);
    if (rv != 0)
        return rv;
    b->cluster_id = b->remote.cluster_id;
    join_those_of_roster(b);
    log_info("bootstrap.joining", LOG_X("member", b->member_id), LOG_X("cluster", b->cluster_id),
             LOG_U("members", b->n_founders));
    return 0;
}

/* For a member whose log has no entry. An error names where --initial-cluster comes from, because a
 * variable that was left from an earlier repair wins over the settings file. */
static int found_or_join(struct bootstrap *b, const struct options *o, const struct founder *self,
                         uint64_t log_of, struct err *e)
{
    int rv = strcmp(o->initial_cluster_state, "new") == 0 ? found(b, self, e)
                                                          : join(b, self, log_of, e);
    if (rv == 0)
        return 0;
    OPTIONS_BLAME(o, initial_cluster, e);
    return OPTIONS_BLAME(o, initial_cluster_state, e);
}

static bool lists(const struct remote_members *r, uint64_t id)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->m[i].id == id)
            return true;
    return false;
}

/* A directory that was mistaken for another one: its cluster is not that of the members named. And
 * who was killed while it joined may have a log in which all have gone since: what the others say
 * counts until it has come to its own place. */
static int ask_neighbours(struct bootstrap *b, const struct found *f, const struct options *o,
                          const struct founder *self, struct err *e)
{
    if (b->initial.n == 1 || b->initial.cluster_id == f->cluster_id)
        return 0;
    struct join_answer *answers = answers_new();
    unsigned n = ask_others(b, self, answers);
    int rv = 0;
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        if (answers[i].rv != 0)
            continue;
        if (answers[i].remote.cluster_id != f->cluster_id) {
            rv = err_set(e, ERR_FOREIGN,
                         "%s holds member %" PRIx64 " of cluster %" PRIx64 ", and %.*s belongs to "
                         "cluster %" PRIx64 ": give another --data-dir, or the --initial-cluster "
                         "of that member",
                         o->data_dir, f->member_id, f->cluster_id, (int)answers[i].from.len,
                         answers[i].from.ptr, answers[i].remote.cluster_id);
        } else if (b->remote.n == 0 && lists(&answers[i].remote, f->member_id)) {
            b->remote = answers[i].remote;
            answers[i].remote = (struct remote_members){.n = 0};
        }
    }
    answers_free(answers);
    if (rv == 0 && b->remote.n > 0)
        join_those_of_roster(b);
    return rv == 0 ? 0 : OPTIONS_BLAME(o, initial_cluster, e);
}

/* The directory wins over the flags, which may be out of date by now; they count when nothing has
 * come into the log yet. */
static int go_on(struct bootstrap *b, const struct found *f, const struct options *o, struct err *e)
{
    const struct founder *self;
    struct err ignored;
    b->cluster_id = f->cluster_id;
    b->member_id = f->member_id;
    if (o->force_new_cluster && f->filled)
        return 0;
    if (take_flags(b, o, &self, &ignored) != 0)
        return f->filled
                   ? 0
                   : err_set(e, ERR_USAGE, "%s: nothing is in %s yet", ignored.text, o->data_dir);
    if (f->filled)
        return ask_neighbours(b, f, o, self, e);
    int rv = found_or_join(b, o, self, f->member_id, e);
    if (rv == 0 && (b->cluster_id != f->cluster_id || b->member_id != f->member_id))
        rv = err_set(e, ERR_FOREIGN,
                     "%s was made for member %" PRIx64 " of cluster %" PRIx64 ", and nothing is in "
                     "it yet; the flags make this member %" PRIx64 " of cluster %" PRIx64
                     ": move the directory away, or give the flags it was made with",
                     o->data_dir, f->member_id, f->cluster_id, b->member_id, b->cluster_id);
    return rv;
}

static int check_force(const struct options *o, const struct found *f, struct err *e)
{
    if (!o->force_new_cluster || f->known)
        return 0;
    err_set(e, ERR_USAGE,
            "--force-new-cluster needs the data of a member, and there is none in %s: give its "
            "--data-dir, or leave the flag out",
            o->data_dir);
    return OPTIONS_BLAME(o, force_new_cluster, e);
}

/* A member that has run with such a URL keeps running. */
static int check_advertised(const struct options *o, const struct found *f, struct err *e)
{
    int rv = options_check_advertised(o, e);
    if (rv == 0 || !f->known)
        return rv;
    log_warn("option.bad_url", LOG_S("error", e->text),
             LOG_S("effect", "clients or members cannot use this URL"));
    return 0;
}

int bootstrap_check(const struct options *o, struct err *e)
{
    struct bootstrap b = {.joins = false};
    const struct founder *self;
    struct found f;
    if (look_into_log(o->data_dir, &f, e) != 0)
        return options_blame_data_dir(o, e);
    int rv = check_force(o, &f, e);
    if (rv == 0 && strcmp(o->proxy, "off") == 0)
        rv = check_advertised(o, &f, e);
    if (rv == 0 && !f.filled)
        rv = discover_check(o, e);
    if (rv == 0 && !f.filled && strcmp(o->proxy, "off") == 0)
        rv = take_flags(&b, o, &self, e);
    bootstrap_end(&b);
    return rv;
}

int bootstrap_begin(struct bootstrap *b, const struct options *o, struct err *e)
{
    const struct founder *self;
    struct found f;
    *b = (struct bootstrap){.trust = secure_trust(o)};
    int rv = look_into_log(o->data_dir, &f, e);
    if (rv == 0)
        rv = check_advertised(o, &f, e);
    if (rv != 0)
        return rv;
    if (f.known)
        return go_on(b, &f, o, e);
    etcd_dir_warn_beside(o->data_dir, o->name);
    rv = check_force(o, &f, e);
    if (rv == 0)
        rv = take_flags(b, o, &self, e);
    if (rv == 0) /* whoever has removed the log may have left this file */
        rv = founding_id_remove(o->data_dir, e);
    return rv == 0 ? found_or_join(b, o, self, 0, e) : rv;
}

void bootstrap_end(struct bootstrap *b)
{
    initial_cluster_fini(&b->initial);
    remote_members_fini(&b->remote);
    *b = (struct bootstrap){.n_founders = 0};
}
