/* The thread of pull that talks to the servers: it reads and watches the inputs, asks for trials,
 * and stores reports and heartbeats. So a slow server never delays a health check or the way back,
 * and a slow reload never costs a heartbeat.
 *
 * After each read it waits for LINK_ALLOW_READ. So reads do not pile up. */
#pragma once

#include "base/mailbox.h"
#include "deliver/inputs/source.h"
#include "deliver/inputs/trial_inputs.h"
#include "deliver/machine/machine.h"
#include "deliver/pull/deleted_directory.h"
#include "deliver/pull/report_store.h"
#include "deliver/pull/settings.h"

#include <pthread.h>

enum link_order {
    LINK_ALLOW_READ, /* the next read comes when an input changes, but not within --interval */
    LINK_READ,       /* it comes without a change */
    LINK_RELOAD,     /* the same, after the password has been read again */
    LINK_HEARTBEAT,  /* the link sends one by itself if this is late by half a period */
    LINK_REPORT,     /* only for link_send_report */
    LINK_STOP,       /* only for link_stop */
};

/* Mail from the link. The receiver frees it with link_news_free. */
struct link_news {
    struct mail mail;
    struct machine_event event; /* EVENT_READ, EVENT_READ_FAILED, EVENT_TRIAL or EVENT_LOCK */
    struct err why; /* of a failed read; or which key is missing, if it is the only one */
    struct inputs *real, *trial;
    struct key_origin origin;
    uint64_t cluster_id; /* that the link follows after a read; else 0 */
};

struct link {
    struct mailbox *news; /* the caller's */

    /* Private: the thread's own, once it runs. */
    const struct pull_settings *settings;
    struct mailbox orders;
    int cancel_fd; /* an eventfd that ends a read */
    pthread_t thread;
    struct source source;
    bool may_read, is_stopping;
    uint64_t pause_end_ms; /* of --interval */
    uint64_t read_ms, read_pause_ms;

    struct report_store store;
    uint64_t trying_id; /* the trial that the newest report says `trying` of */
    uint64_t report_ms, report_pause_ms;

    struct trial_offer offer;
    uint64_t ask_ms, asked_ms; /* the next time, and the last one that got an answer */

    struct err report_error, rival_error, watch_error, trial_error; /* as last logged */
};

/* The session must be open, and belongs to the link until link_stop has returned true.
 * `is_in_trial` makes the first read tell of the trial. */
int link_start(struct link *l, struct session *s, const struct pull_settings *settings,
               struct mailbox *news, bool is_in_trial, struct err *e) CP_MUST_CHECK;
void link_order(struct link *l, enum link_order kind);
/* `trying_id` is the trial that the report says `trying` of, or 0. */
void link_send_report(struct link *l, struct span text, uint64_t trying_id);
/* Lets the thread store the last report, and end. Returns false if that takes longer than
 * `wait_ms`; then the process must end. `l->report_error` says whether the report was stored. */
bool link_stop(struct link *l, uint64_t wait_ms) CP_MUST_CHECK;

void link_news_free(struct link_news *news);
/* Logs `e` unless it is empty or the same as `last`. */
void link_log_once(const char *dest, struct err *last, const struct err *e);
