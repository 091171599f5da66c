/* snapshot: when one is due, writing it, and what is trimmed behind it. The engine pins a version
 * and hands it, with all that belongs to it, to a background job; it goes on meanwhile and hears by
 * mail how that ended. One at a time. Engine thread only, unless said. */
#pragma once

#include "base/err.h"
#include "base/metric.h"
#include "cluster/consensus/consensus.h"
#include "cluster/engine/common/background_job.h"

#include <stdbool.h>
#include <stdint.h>

struct engine_conf;
struct engine_env;
struct disk_log;
struct state_machine;

/* The log since the newest snapshot, in percent of the interval between two. */
#define SNAPSHOT_DUE        100
#define SNAPSHOT_URGENT     125 /* it is written at full speed */
#define SNAPSHOT_BEHIND     200
#define SNAPSHOT_FAR_BEHIND 230

struct snapshotter {
    const struct engine_env *env;
    const struct engine_conf *conf;
    const struct disk_log *log;
    struct state_machine *state;
    struct job_runner *jobs;
    struct snapshot_job *job;    /* the one that is being written, or NULL */
    struct snapshot_mark newest; /* durable; index 0: there is none */
    uint64_t before;             /* index of the one kept beside it; 0: there is none */
    uint64_t bytes;              /* size of the newest */
    uint64_t log_bytes;          /* payload_bytes of the log when the newest was begun */
    uint64_t data_bytes;         /* of the store in the newest, */
    uint64_t data_bytes_before;  /* and in the one before */
    bool wanted;                 /* by snapshot_look */
    bool short_of_memory;        /* that decides the interval, not the disk */
    bool lacks_pin;              /* one is due, but readers hold all pins */
    uint64_t retry_ms;           /* after a failure: not before this */
    uint64_t failed;             /* since the start */
    _Atomic uint64_t lost_index; /* any thread sets: its file is gone or unusable; 0: none */
    struct histogram duration;   /* any thread reads */
};

/* At start: the newest good one becomes the state, if there is any. *TIME_NS: the cluster's time in
 * it. A damaged one is set aside with a warning: whether the log still reaches back to the one
 * before it, the replay tells. */
int snapshot_restore(struct snapshotter *s, int64_t *time_ns, struct err *err) CP_MUST_CHECK;

/* Now and then: makes a snapshot due by the size of the log, and returns that percentage.
 * HURRY: writers wait for its pin. */
uint64_t snapshot_look(struct snapshotter *s, bool hurry);
/* Breaks off the one that is being written, if any. Its mail comes as usual. */
void snapshot_cancel(struct snapshotter *s);
/* Once a turn, when all that was applied is published. */
void snapshot_turn(struct snapshotter *s);
/* The mail of the job came: trims the log behind a snapshot that is durable. */
void snapshot_ended(struct snapshotter *s, struct mail *mail);
/* The leader has sent one, which is installed: it stands at MARK. */
void snapshot_installed(struct snapshotter *s, const struct snapshot_mark *mark, uint64_t bytes);
/* At the end of the engine: breaks off the one that is being written; its mail is then for
 * snapshot_drop. */
void snapshot_stop(struct snapshotter *s);
void snapshot_drop(struct mail *mail);

/* Any thread. Looks for the file of the newest one, which is at INDEX. Returns false if it is gone:
 * the next turn then writes another. It only reads, so a frozen file system does not hold it up. */
bool snapshot_check_file(struct snapshotter *s, uint64_t index);
/* Any thread, when there is a new one: removes all but the newest, and one to fall back to. */
void snapshot_purge(const struct engine_conf *conf);
/* Any thread: the file of that snapshot is unusable, so another must be written. */
void snapshot_note_lost(struct snapshotter *s, uint64_t index);
