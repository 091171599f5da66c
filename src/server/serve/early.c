#include "server/serve/early.h"

#include "base/log.h"
#include "base/thread.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define END_SIGNAL SIGUSR1 /* from early_end, to this thread only */
#define SLOW_S     3       /* a start that takes longer gets a stand-in */

static void *early_main(void *arg)
{
    struct early *y = arg;
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, REMOVED_SIGNAL);
    sigaddset(&set, END_SIGNAL);
    int sig = sigtimedwait(&set, NULL, &(struct timespec){.tv_sec = SLOW_S});
    if (sig < 0)
        url_file_stand_in(y->url_file);
    if ((sig < 0 && sigwait(&set, &sig) != 0) || sig == END_SIGNAL)
        return NULL;
    log_info("server.stopping", LOG_S("signal", sig == SIGINT ? "SIGINT" : "SIGTERM"),
             LOG_S("effect", "startup is cancelled"));
    systemd_tell(y->systemd, "STOPPING=1\nSTATUS=cancelling startup");
    log_info("server.stopped");
    _exit(EXIT_SUCCESS);
}

int early_begin(struct early *y, const struct systemd *systemd, struct url_file *url_file,
                struct err *e)
{
    y->url_file = url_file;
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
