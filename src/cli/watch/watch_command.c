/* The command `watch`, which prints changes. */
#include "cli/watch/commands.h"
#include "cli/watch/key_check.h"
#include "cli/watch/watch.h"
#include "client/program/program.h"
#include "client/requests/exact_values.h"
#include "client/requests/fetch_tree.h"
#include "client/requests/key_request.h"
#include "client/session/print.h"
#include "client/tree/key_path.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* For a single watch, status 0 means a change, so a typed Ctrl-C must not return it. Scripts that
 * send SIGINT themselves expect 0, as from etcdctl. */
static void on_interrupt(int sig, siginfo_t *info, CP_UNUSED void *context)
{
    if (info->si_code == SI_KERNEL)
        program_die_of(sig);
    _exit(EXIT_FINE);
}

/* Whether a line with the action and the key comes before `e`. */
static bool needs_heading(const struct session *s, const struct opts *o, const struct waiter *w,
                          const struct event_reply *e)
{
    /* quirk: etcdctl prints this line even between those of JSON. */
    if (opts_flag(o, "recursive"))
        return !session_wants_json(s) || session_is_etcdctl(s);

    SCOPED(buf) key = {0};

    fetch_tree_clean_key(w->key, &key);

    bool is_below = key_path_is_below(e->node->key, buf_as_span(&key));

    return (is_below || e->node->is_dir) && strcmp(s->output, "simple") == 0;
}

static enum exit_status show(struct session *s, const struct opts *o, const struct waiter *w,
                             struct event_reply *e)
{
    SCOPED(fail) f = {0};

    if (w->forever) /* to end here would lose all later changes too */
        exact_values_or_warn(s, e, NULL);
    else if (exact_values_of_event(s, e, &f) != 0)
        return session_fail(&f, EXIT_SERVER);
    if (needs_heading(s, o, w, e)) {
        struct span key = e->node->key;

        printf("[%s] ", e->action);
        fwrite(key.ptr, 1, key.len, stdout);
        putchar('\n');
        fflush(stdout);
    }
    print_show_event(e, s->output);
    return EXIT_FINE;
}

enum exit_status watch_run(struct session *s, const struct opts *o)
{
    struct waiter w;
    int64_t wait_ns = opts_int(o, "wait");
    bool has_left_out = false;

    if (opts_get(o, "wait")->set && wait_ns == 0)
        return session_refuse("--wait must be above 0; leave it out to wait forever");
    wait_begin(s, o, opts_flag(o, "forever"), &w);
    w.key = o->args[0];

    enum exit_status status =
        key_begin(s, o,
                  (struct session_plan){
                      .time = SESSION_TIME_NONE, .stay = SESSION_WAITING, .wait_ns = wait_ns});

    w.stream.deadline_ns = s->client.limit.end_ns;
    if (w.forever || session_is_etcdctl(s))
        session_end_at_interrupt();
    else
        sigaction(SIGINT, &(struct sigaction){.sa_sigaction = on_interrupt, .sa_flags = SA_SIGINFO},
                  NULL);
    if (status == EXIT_FINE) {
        http_end_with_reader(s->client.http);
        w.check = key_check_start(s, &w);
    }
    for (bool shown = false; status == EXIT_FINE && (w.forever || !shown) && !ferror(stdout);) {
        struct event_reply e;

        status = wait_next(s, &w, &e);
        if (status != EXIT_FINE)
            break;
        shown = wait_reports(&w, &e);
        if (shown) {
            known_keys_note(&w.known, &e); /* with the value as a later state would have it */
            status = show(s, o, &w, &e);
            has_left_out = has_left_out || e.node->has_lost_bytes;
        }
        event_reply_fini(&e);
    }
    key_check_end(w.check);
    wait_end(s, &w);
    if (status == EXIT_NO_CHANGE && w.forever)
        return has_left_out ? EXIT_SERVER : EXIT_FINE;
    if (status == EXIT_NO_CHANGE)
        fprintf(stderr, "Error:  no change of %s was seen within %.10g s\n", w.key,
                (double)wait_ns / NS_PER_S);
    return status;
}
