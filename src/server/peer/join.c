#include "server/peer/join.h"

#include "base/thread.h"
#include "net/call/call.h"

struct asking {
    const struct founder *who;
    const struct peer_trust *trust;
    struct join_answer *answer;
    pthread_t thread;
    bool started;
};

static int ask_url(struct span url, const struct peer_trust *trust, struct join_answer *a)
{
    struct buf page = {0};
    struct call c;
    int rv;
    buf_printf(&page, "%.*s/members", (int)url.len, url.ptr);
    call_init(&c, trust, buf_cstr(&page), "", ROSTER_BYTES_MAX);
    if (!call_run(&c, JOIN_ASK_MS))
        rv = err_set(&a->err, ERR_NET, "%s", call_error(&c));
    else if (call_status(&c) != 200)
        rv = err_set(&a->err, ERR_NET, "status %d", call_status(&c));
    else
        rv = remote_members_parse(&a->remote, buf_as_span(&c.body),
                                  call_header_number(&c, "X-Etcd-Cluster-Id", 16), &a->err);
    if (rv != 0)
        err_wrap(&a->err, "%s", buf_cstr(&page));
    a->from = url;
    a->is_silent = a->is_silent && call_met_silence(&c);
    call_fini(&c);
    buf_fini(&page);
    return rv;
}

static void *ask(void *arg)
{
    struct asking *k = arg;
    k->answer->is_silent = true;
    for (unsigned i = 0; i < k->who->n_peer_urls; i++) {
        k->answer->rv = ask_url(k->who->peer_urls[i], k->trust, k->answer);
        if (k->answer->rv == 0)
            break;
    }
    return NULL;
}

void join_ask(const struct founder *const *who, unsigned n, const struct peer_trust *trust,
              struct join_answer *out)
{
    struct asking asked[LIMIT_MEMBERS];
    CP_ASSERT(n <= LIMIT_MEMBERS);
    for (unsigned i = 0; i < n; i++) {
        out[i].rv = ERR_NET;
        out[i].is_silent = false;
        asked[i] = (struct asking){.who = who[i], .trust = trust, .answer = &out[i]};
        asked[i].started = thread_start(&asked[i].thread, "join", ask, &asked[i], &out[i].err) == 0;
    }
    for (unsigned i = 0; i < n; i++)
        if (asked[i].started)
            pthread_join(asked[i].thread, NULL);
}
