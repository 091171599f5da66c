/* DATA-DIR/member/lineage keeps a member's lineage over a restart. It is written in the background
 * and never synced, so it may be old, torn or missing. Engine thread only. */
#pragma once

#include "cluster/engine/common/background_job.h"
#include "cluster/engine/common/conf.h"
#include "cluster/engine/common/mail.h"
#include "cluster/engine/guards/lineage.h"
#include "cluster/recovery/log_entries.h"

struct lineage_note {
    const struct engine_conf *conf;
    struct job_runner *jobs;
    int fd;          /* negative: not open */
    uint64_t due_ms; /* no write begins before; UINT64_MAX while the job runs */
    struct job job;
    struct lineage content; /* these two belong to the job while it runs */
    int rv;
};

/* Fills `out` from the log. The note adds to that only if it agrees with the log. */
void lineage_note_open(struct lineage_note *note, const struct log_entries *log,
                       struct lineage *out);
/* When `now` is to be written; UINT64_MAX: there is no need. */
uint64_t lineage_note_deadline_ms(const struct lineage_note *note, const struct lineage *now);
/* Starts the job. Not before that deadline. */
void lineage_note_write(struct lineage_note *note, const struct lineage *now, uint64_t now_ms);
/* For MAIL_NOTE. */
void lineage_note_ended(struct lineage_note *note, uint64_t now_ms);
/* Waits for the job, and writes a last note. */
void lineage_note_close(struct lineage_note *note, const struct lineage *now);
