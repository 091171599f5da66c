#include "server/serve/early.h"

#include "base/log.h"
#include "base/thread.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define END_SIGNAL SIGUSR1 /* from early_end, to this thread only */

static void *early_main(void *arg)
{
    struct early *y = arg;
    sigset_t set;
    int sig;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, END_SIGNAL);
    if (sigwait(&set, &sig) != 0 || sig == END_SIGNAL)
        return NULL;
    log_info("server.stopping", LOG_S("signal", sig == SIGTERM ? "SIGTERM" : "SIGINT"),
             LOG_S("effect", "the start is given up"));
    systemd_tell(y->systemd, "STOPPING=1\nSTATUS=giving up the start");
    log_info("server.stopped");
    _exit(EXIT_SUCCESS);
}

int early_begin(struct early *y, const struct systemd *systemd, struct err *e)
{
    y->systemd = systemd;
    int rv = thread_start(&y->thread, "signals", early_main, y, e);
    y->on = rv == 0;
    return rv;
}

void early_end(struct early *y)
{
    if (!y->on)
        return;
    y->on = false;
    pthread_kill(y->thread, END_SIGNAL);
    pthread_join(y->thread, NULL);
}
