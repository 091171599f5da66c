/* Each round begins with what the service has now: an event of a watch is no member, for it may be
 * a deletion, and some may have been missed. */
#include "server/discovery/discovery.h"

#include "base/log.h"
#include "base/num.h"
#include "base/proto/url.h"
#include "server/discovery/claim.h"
#include "server/discovery/registrants.h"

#include <inttypes.h>

#define ANSWER_S   10
#define WAIT_S     60 /* then it looks again: a connection may be dead without a sign */
#define REASON_MAX 200

_Static_assert(WAIT_S + ANSWER_S + DISCOVERY_PAUSE_S_MAX < DISCOVERY_TELL_S, "told in time");

struct search {
    const struct discovery *d;
    unsigned size;
    bool may_have_claimed; /* an entry of this id may come from a PUT whose answer was lost */
    struct buf status;     /* as last told */
};

/* ---- asking ---- */

void discovery_pause(const struct discovery_calls *calls, unsigned *pause_s, const char *reason)
{
    *pause_s = *pause_s == 0 ? 1 : (unsigned)num_min(2 * *pause_s, DISCOVERY_PAUSE_S_MAX);
    log_warn("discovery.retry", LOG_S("reason", reason), LOG_U("in_s", *pause_s),
             LOG_S("do", "check the discovery service or the name server"));
    calls->tell(calls->ctx, "discovery: no answer, retrying");
    calls->sleep_s(calls->ctx, *pause_s);
}

/* The service is busy, has no leader, or stands behind something that does not reach it. */
static bool may_pass(int status)
{
    return status == 429 || status >= 500;
}

/* Asks until there is an answer that counts. */
static void ask(struct search *s, const char *path, struct span form, struct discovery_reply *out)
{
    const struct discovery_calls *calls = s->d->calls;
    struct discovery_request rq = {s->d->url, path, form, ANSWER_S};
    for (unsigned pause_s = 0;;) {
        struct err e;
        int rv = calls->ask(calls->ctx, &rq, out, &e);
        if (rv == 0 && !may_pass(out->status))
            break;
        if (rv == 0)
            (void)err_set(&e, ERR_NET, "status %d", out->status);
        s->may_have_claimed |= form.len > 0 && out->sent;
        buf_fini(&out->body);
        discovery_pause(calls, &pause_s, e.text);
    }
}

/* The answer is none that the protocol knows. */
static int refused(const struct search *s, const struct discovery_reply *r, struct err *e)
{
    size_t n = 0;
    while (n < r->body.len && n < REASON_MAX && (unsigned char)r->body.ptr[n] >= ' ')
        n++;
    if (r->status == 404)
        return err_set(e, ERR_USAGE,
                       "--discovery: the service does not know the token %.*s. Tokens expire after "
                       "7 days; get a new one for all members: curl http://HOST:2379/new?size=3",
                       (int)s->d->token.len, s->d->token.ptr);
    return err_set(e, ERR_USAGE, "--discovery: the service responded with HTTP status %d: %.*s%s",
                   r->status, (int)n, n > 0 ? r->body.ptr : "",
                   r->status == 401 ? "; allow guests there to use tokens: copse role grant guest "
                                      "--path '/_etcd/registry/*' --readwrite --endpoints "
                                      "http://HOST:PORT"
                                    : "");
}

static int read_size(struct search *s, struct err *e)
{
    struct discovery_reply r;
    ask(s, "/_config/size?quorum=true", SPAN(""), &r);
    int rv = r.status == 200 ? registrants_parse_size(buf_as_span(&r.body), &s->size, e)
                             : refused(s, &r, e);
    buf_fini(&r.body);
    return rv;
}

/* *INDEX: what R is as of. */
static int read_members(struct search *s, struct registrants *out, uint64_t *index, struct err *e)
{
    struct discovery_reply r;
    ask(s, "?quorum=true", SPAN(""), &r);
    int rv = r.status == 200 ? registrants_parse(out, buf_as_span(&r.body), e) : refused(s, &r, e);
    *index = r.index;
    buf_fini(&r.body);
    return rv;
}

/* ---- this member's entry ---- */

static int not_ours(const struct search *s, struct err *e)
{
    return err_set(e, ERR_USAGE,
                   "--discovery: member %.*s is registered already, and not from %s. If another "
                   "machine has the same --initial-advertise-peer-urls, give this one its own. If "
                   "this member's data was lost: copse member remove, then copse member add; or, "
                   "if the cluster has not started yet, start all members with a new token",
                   (int)s->d->id.len, s->d->id.ptr, s->d->data_dir);
}

static int register_self(struct search *s, struct err *e)
{
    const struct discovery *d = s->d;
    struct discovery_reply r;
    struct buf path = {0}, form = {0};
    int rv = claim_make(d->data_dir, d->token, d->id, e);
    if (rv != 0)
        return rv;
    buf_printf(&path, "/%.*s?prevExist=false", (int)d->id.len, d->id.ptr);
    buf_lit(&form, "value=");
    url_escape_query(&form, d->value);
    ask(s, buf_cstr(&path), buf_as_span(&form), &r);
    /* An entry that somebody else makes later must not pass for this member's. */
    if (r.status != 201 && !s->may_have_claimed)
        rv = claim_drop(d->data_dir, e);
    if (rv == 0 && r.status == 412 && !s->may_have_claimed)
        rv = not_ours(s, e);
    else if (rv == 0 && r.status != 201 && r.status != 412)
        rv = refused(s, &r, e);
    buf_fini(&path);
    buf_fini(&form);
    buf_fini(&r.body);
    return rv;
}

static bool is_ours(const struct search *s, const struct registrant *entry)
{
    return span_eq(entry->value, s->d->value) && claim_is(s->d->data_dir, s->d->token, s->d->id);
}

/* ---- the others ---- */

/* "m1,m2" */
static void add_names(struct buf *out, const struct registrants *r)
{
    for (unsigned i = 0; i < r->n; i++) {
        if (i > 0)
            buf_char(out, ',');
        buf_span(out, registrant_name(&r->all[i]));
    }
}

/* Until something changes below the token, or it is time to look again. */
static void wait_for_change(struct search *s, const struct registrants *now, uint64_t index)
{
    const struct discovery_calls *calls = s->d->calls;
    struct discovery_reply r;
    struct buf path = {0}, status = {0}, names = {0};
    struct err e;
    add_names(&names, now);
    buf_printf(&status, "discovery: %u of %u members have registered: %s", now->n, s->size,
               buf_cstr(&names));
    if (!span_eq(buf_as_span(&status), buf_as_span(&s->status)))
        log_info("discovery.waiting", LOG_U("size", s->size),
                 LOG_S("registered", buf_cstr(&names)));
    calls->tell(calls->ctx, buf_cstr(&status));
    buf_fini(&s->status);
    s->status = status;
    buf_fini(&names);

    buf_printf(&path, "?recursive=true&wait=true&waitIndex=%" PRIu64, index + 1);
    struct discovery_request rq = {.url = s->d->url, .path = buf_cstr(&path), .timeout_s = WAIT_S};
    int rv = calls->ask(calls->ctx, &rq, &r, &e);
    bool came = rv == 0 && r.status == 200 && r.body.len > 0;
    if ((!came && !r.late) || index == 0)
        calls->sleep_s(calls->ctx, 1); /* who ends watches at once is not asked all the time */
    buf_fini(&r.body);
    buf_fini(&path);
}

/* The first S->size of R are the cluster. */
static int take_members(const struct search *s, const struct registrants *r, struct buf *out,
                        struct err *e)
{
    for (unsigned i = 0; i < s->size; i++) {
        struct span name = registrant_name(&r->all[i]);
        for (unsigned k = 0; k < i; k++)
            if (span_eq(name, registrant_name(&r->all[k])))
                return err_set(e, ERR_USAGE,
                               "--discovery: two members are named %.*s. Give each its own --name, "
                               "and start all with a new token",
                               (int)name.len, name.ptr);
        if (i > 0)
            buf_char(out, ',');
        buf_span(out, r->all[i].value);
    }
    return 0;
}

/* One look at the members. *DONE: the outcome is known. */
static int look(struct search *s, enum discovery_outcome *outcome, struct buf *members, bool *done,
                struct err *e)
{
    struct registrants r;
    uint64_t index;
    int rv = read_members(s, &r, &index, e);
    if (rv != 0)
        return rv;
    const struct registrant *own = registrants_find(&r, s->d->id);
    bool full = r.n >= s->size;
    if (own != NULL && !is_ours(s, own)) {
        rv = not_ours(s, e);
    } else if (own == NULL && !full && s->d->id.len > 0) {
        rv = register_self(s, e);
    } else if (!full) {
        wait_for_change(s, &r, index);
    } else {
        *outcome = own != NULL && own < r.all + s->size ? DISCOVERY_FOUND : DISCOVERY_FULL;
        *done = true;
        rv = take_members(s, &r, members, e);
    }
    registrants_fini(&r);
    return rv;
}

int discovery_run(const struct discovery *d, enum discovery_outcome *outcome, struct buf *members,
                  struct err *e)
{
    struct search s = {.d = d, .may_have_claimed = claim_is(d->data_dir, d->token, d->id)};
    bool done = false;
    int rv = read_size(&s, e);
    while (rv == 0 && !done)
        rv = look(&s, outcome, members, &done, e);
    buf_fini(&s.status);
    return rv;
}
