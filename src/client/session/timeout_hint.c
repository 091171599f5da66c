#include "client/session/timeout_hint.h"

#include "base/num.h"
#include "base/thread.h"

#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Scripts put these options before every command, so there only a person is told. */
static bool seems_meant_as_end(const struct session *s, const char *option)
{
    const struct opt_value *value = opts_get(s->global, option);

    return value->set && value->number > 0 && (value->is_late || isatty(STDERR_FILENO) != 0);
}

static void *warn_after_delay(void *timeout_hint)
{
    const struct timeout_hint *hint = timeout_hint;
    struct pollfd cancel = {.fd = hint->cancel_fd, .events = POLLIN};

    if (poll(&cancel, 1, hint->delay_ms) == 0)
        fprintf(stderr, "Warning: --%s does not end %s. To stop after a time, add --wait TIME.\n",
                hint->option, hint->what);
    return NULL;
}

void timeout_hint_start(struct timeout_hint *hint, const struct session *s, const char *what)
{
    const char *option = seems_meant_as_end(s, "timeout") ? "timeout" : "total-timeout";
    struct err e;

    if (hint->is_started || session_is_etcdctl(s) || !seems_meant_as_end(s, option))
        return;
    hint->option = option;
    hint->what = what;
    hint->delay_ms = (int)num_min((uint64_t)opts_int(s->global, option) / NS_PER_MS, INT_MAX);
    hint->cancel_fd = eventfd(0, EFD_CLOEXEC);
    if (hint->cancel_fd < 0)
        return;
    hint->is_started = thread_start(&hint->thread, "hint", warn_after_delay, hint, &e) == 0;
    if (!hint->is_started)
        close(hint->cancel_fd);
}

void timeout_hint_end(struct timeout_hint *hint)
{
    if (!hint->is_started)
        return;
    CP_ASSERT(eventfd_write(hint->cancel_fd, 1) == 0);
    pthread_join(hint->thread, NULL);
    close(hint->cancel_fd);
    hint->is_started = false;
}
