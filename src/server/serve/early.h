/* early: a signal to end that comes before the server serves. Nobody has been answered then, and
 * what a start does on the disk may be cut at any point, as by a loss of power: so the process ends
 * at once, with status 0, however long the start would have taken. A start that takes long also
 * gets the stand-in of url_file.h from here. Main thread. */
#pragma once

#include "base/err.h"
#include "base/systemd.h"
#include "server/serve/url_file.h"

#include <pthread.h>
#include <stdbool.h>

struct early {
    bool on; /* the others are fixed as long as it is */
    pthread_t thread;
    const struct systemd *systemd;
    struct url_file *url_file;
};

/* A removed member stops itself with this. If it used SIGTERM, the operator's own would be the
 * second one, which ends the process without a clean stop. */
#define REMOVED_SIGNAL SIGUSR2

/* SIGTERM, SIGINT and REMOVED_SIGNAL are blocked in all threads. From now on they end the
 * process. */
int early_begin(struct early *y, const struct systemd *systemd, struct url_file *url_file,
                struct err *e) CP_MUST_CHECK;
/* From now on they wait for whoever asks for them, one that came and was not seen, too. Once more
 * is fine. */
void early_end(struct early *y);
