/* Looks for the members of the cluster, at the opening and while a command waits. */
#include "base/clock.h"
#include "base/voice.h"
#include "client/session/session_priv.h"

#include <stdio.h>

static void print_endpoints(const struct session *s, const char *before, const char *after)
{
    struct buf list = {0};

    endpoints_join(&s->client.endpoints, ",", &list);
    fprintf(stderr, "%s(%s)%s\n", before, buf_cstr(&list), after);
    buf_fini(&list);
}

/* A look always has --total-timeout for itself, also where other requests have no such limit. */
static int sync_in_time(struct session *s, const struct time_limit *limit, struct fail *f)
{
    const struct time_limit look =
        time_limit_within(client_limit(&s->client, limit), opts_int(s->global, "total-timeout"));

    if (s->client.debug)
        print_endpoints(s, "start to sync cluster using endpoints", "");
    return client_sync(&s->client, &look, f);
}

enum exit_status session_sync_endpoints(struct session *s)
{
    struct fail f = {0};
    enum exit_status status = EXIT_FINE;
    int rc = sync_in_time(s, USUAL_LIMIT, &f);

    /* A cluster that is still forming lists no URL. The command's own request waits for it. */
    if (rc != 0 && f.cause == FAIL_NO_ENDPOINTS && s->client.condition != HTTP_SICK) {
        print_endpoints(
            s,
            VOICE("The members advertise no client URL. Give --no-sync to use your endpoints ",
                  "etcd cluster has no published client endpoints.\n"
                  "Try '--no-sync' if you want to access non-published client endpoints"),
            ".");
        status = session_fail(&f, EXIT_SERVER);
    } else if (rc != 0 && fail_is_unreached(&f)) {
        status = session_fail(&f, EXIT_CONNECTION);
    } else if (s->client.debug) {
        print_endpoints(s, "got endpoints", " after sync");
    }
    fail_fini(&f);
    return status;
}

int session_find_members(struct session *s, const struct time_limit *limit, struct fail *f)
{
    struct client *c = &s->client;

    fail_clear(f);
    if (c->endpoints.count == 0) {
        if (session_read_endpoints(s, &c->endpoints, &f->text) != 0) {
            f->cause = FAIL_UNREACHABLE;
            return ERR_NET;
        }
        session_take_given_endpoints(c);
    }
    if (opts_flag(s->global, "no-sync"))
        return 0;
    if (c->given.count == 0)
        endpoints_add_missing(&c->given, &c->endpoints);

    int rc = sync_in_time(s, limit, f);

    /* An endpoint that only refuses, or uses up all the time, must not keep us from the others. If
     * all have been asked, the order stays, so that the error reads the same at each retry. */
    if (rc != 0 && c->knows_members && (f->status != 0 || f->cause == FAIL_OUT_OF_TIME))
        client_turn(c);
    /* If only this step is out of time, other endpoints have not been asked. */
    if (f->cause == FAIL_OUT_OF_TIME && client_has_time(c, limit))
        f->cause = FAIL_SILENT;
    if (rc == 0 && c->debug)
        print_endpoints(s, "got endpoints", " after sync");
    return rc;
}

bool session_follow_members(struct session *s, const struct time_limit *limit)
{
    struct client *c = &s->client;
    uint64_t began_ms = clock_mono_ms();
    enum client_look look = client_follow_members(c, limit, c->origin.timeout_ns);

    /* A new connection can hang while the watch is healthy, as when the name server is down. */
    if (look == CLIENT_LOOK_UNANSWERED && !c->is_lasting)
        client_postpone_slow_look(c, began_ms);
    return look != CLIENT_LOOK_NOT_DUE;
}

enum exit_status session_reach(struct session *s)
{
    SCOPED(fail) f = {0};

    if (session_find_members(s, USUAL_LIMIT, &f) != 0 && fail_is_unreached(&f))
        return session_fail(&f, EXIT_CONNECTION);
    return EXIT_FINE;
}
