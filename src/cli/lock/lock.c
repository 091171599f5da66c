/* lock: runs a command while it holds a lock. */
#include "base/clock.h"
#include "base/err.h"
#include "base/json/jsonw.h"
#include "base/proto/limits.h"
#include "cli/commands.h"
#include "cli/common/fence.h"
#include "cli/common/program.h"
#include "cli/lock/lease.h"
#include "cli/lock/lock_timing.h"
#include "cli/lock/wait_for_lock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define USAGE "copse lock [--ttl S] [--wait S] [--value V] KEY -- COMMAND..."

enum { CANNOT_RUN = 126, NOT_FOUND = 127 };

/* ---- while the command runs ---- */

struct holder {
    struct lease *lease;
    struct lock_timing timing;
    struct program program;
    int timer;
    bool no_sync, refused, lost;
};

static void set_timer(const struct holder *h)
{
    uint64_t next_ns = lock_timing_next(&h->timing);
    struct itimerspec when = {0}; /* never */

    if (next_ns != UINT64_MAX) {
        next_ns += next_ns == 0;
        when.it_value.tv_sec = (time_t)(next_ns / (uint64_t)NS_PER_S);
        when.it_value.tv_nsec = (long)(next_ns % (uint64_t)NS_PER_S);
    }
    CP_ASSERT(timerfd_settime(h->timer, TFD_TIMER_ABSTIME, &when, NULL) == 0);
}

static void lose(struct holder *h, int sig)
{
    struct buf *why = &h->lease->why;

    if (!h->lost)
        fprintf(stderr, "Error:  lost the lock %s: %s%s%s; the command is ended\n",
                buf_cstr(&h->lease->key), h->refused ? "" : "no renewal in time",
                h->refused || why->len == 0 ? "" : ": ", buf_cstr(why));
    h->lost = true;
    program_end(&h->program, sig);
}

static void do_duties(struct holder *h)
{
    enum lock_duty duty;

    while ((duty = lock_timing_duty(&h->timing, lease_clock_ns())) != LOCK_WAIT) {
        if (duty == LOCK_RENEW)
            lease_renew(h->lease);
        else
            lose(h, duty == LOCK_KILL ? SIGKILL : SIGTERM);
    }
    set_timer(h);
}

static void wait_for_events(struct holder *h)
{
    const int fds[] = {h->program.signals, h->timer};
    uint64_t sent_ns = 0;

    switch (lease_wait(h->lease, fds, CP_COUNT(fds), &sent_ns)) {
    case LEASE_RENEWED:
        lock_timing_renewed(&h->timing, sent_ns);
        if (!h->no_sync)
            lease_follow_members(h->lease);
        break;
    case LEASE_FAILED:
        lock_timing_failed(&h->timing, lease_clock_ns(), lease_has_other(h->lease));
        break;
    case LEASE_REFUSED:
        h->refused = true;
        lock_timing_refused(&h->timing, lease_clock_ns());
        break;
    case LEASE_NOTHING:
        break;
    }
    program_read_signals(&h->program);
}

/* 0, or errno if the command could not be started. */
static int hold(struct holder *h, char **command)
{
    int errnum = program_start(&h->program, command);

    h->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    CP_ASSERT(h->timer >= 0);
    while (errnum == 0 && !program_is_over(&h->program)) {
        do_duties(h);
        wait_for_events(h);
    }
    close(h->timer);
    program_fini(&h->program);
    return errnum;
}

/* ---- before and after ---- */

static enum exit_status cannot_start(const char *program, int errnum)
{
    fprintf(stderr, "Error:  run %s: %s\n", program, strerror(errnum));
    return (enum exit_status)(errnum == ENOENT ? NOT_FOUND : CANNOT_RUN);
}

/* The status of the command. One that a signal has ended ends us in the same way, so that a loop of
 * a shell stops at Ctrl-C. */
static enum exit_status end_as(int status)
{
    const struct rlimit none = {0};

    if (WIFEXITED(status))
        return (enum exit_status)WEXITSTATUS(status);
    fflush(stdout);
    (void)setrlimit(RLIMIT_CORE, &none); /* the core is the command's */
    signal(WTERMSIG(status), SIG_DFL);
    raise(WTERMSIG(status));
    return (enum exit_status)(128 + WTERMSIG(status));
}

/* Whether the lock was held to the end. */
static bool give_back(struct session *s, struct lease *l, bool lost)
{
    struct fail f = {0};

    session_start_clock(s);

    int rc = lease_give_back(l, &f);
    const char *why = buf_cstr(&f.text);

    if (rc != 0 && !lost && f.code != 0)
        fprintf(stderr, "Error:  the lock %s was lost before the command ended: %s\n",
                buf_cstr(&l->key), why);
    else if (rc != 0 && !lost)
        fprintf(stderr,
                "Warning: the lock %s stays for up to %lld s: it cannot be given back: %.*s\n",
                buf_cstr(&l->key), (long long)(l->ttl_s + l->ttl_s / 4 + 1),
                (int)strcspn(why, "\n"), why);

    bool held = !lost && f.code == 0;

    fail_fini(&f);
    return held;
}

static enum exit_status run_with(struct session *s, struct lease *l, uint64_t sent_ns,
                                 char **command)
{
    struct holder h = {.lease = l, .no_sync = opts_flag(s->global, "no-sync")};

    lock_timing_begin(&h.timing, l->ttl_s, sent_ns);
    fence_add(buf_as_span(&l->key), l->created_index);

    int errnum = hold(&h, command);
    bool held = give_back(s, l, h.lost);

    if (errnum != 0)
        return cannot_start(command[0], errnum);
    return held ? end_as(h.program.status) : EXIT_LOCK_LOST;
}

static enum exit_status check_arguments(const struct opts *o)
{
    int64_t ttl_s = opts_int(o, "ttl");

    if (o->dashes_at != 1 || o->args_count < 2) {
        fprintf(stderr, "the key stands before `--`, and the command after it: %s\n", USAGE);
        return EXIT_ARGUMENTS;
    }
    if (ttl_s < 1 || ttl_s > LIMIT_LEASE_TTL_S) {
        fprintf(stderr, "--ttl must be from 1 to %d seconds\n", LIMIT_LEASE_TTL_S);
        return EXIT_ARGUMENTS;
    }
    if (opts_int(o, "wait") < 0)
        return session_refuse("--wait must not be negative");
    if (strchr(o->args[0], '\n') != NULL || !jsonw_is_utf8(span_of(o->args[0])))
        return session_refuse("the key of a lock must be one line of UTF-8");
    return EXIT_FINE;
}

enum exit_status lock_run(struct session *s, const struct opts *o)
{
    struct lease l = {0};
    uint64_t sent_ns = 0;
    enum exit_status status = check_arguments(o);

    if (status == EXIT_FINE)
        status = session_open(s, false);
    if (status == EXIT_FINE)
        status = wait_for_lock(s, o, &l, &sent_ns);
    if (status == EXIT_FINE)
        status = run_with(s, &l, sent_ns, (char **)(uintptr_t)(o->args + 1));
    lease_fini(&l);
    return status;
}
