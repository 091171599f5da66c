/* install_snapshot: a snapshot of the leader replaces the state of a member that has fallen too far
 * behind. The file is durable among our own when consensus hears of it; it is loaded beside the
 * engine, and in one turn the state is exchanged. Readers keep what they have pinned. Engine thread
 * only. */
#pragma once

#include "cluster/consensus/consensus.h"
#include "cluster/engine/background_job.h"
#include "data/codec/load.h"

struct engine_conf;
struct engine_env;

struct install {
    const struct engine_env *env;
    const struct engine_conf *conf;
    struct job_runner *jobs;
    struct install_job *job; /* under way, or NULL */
    uint64_t retry_ms;       /* of the job: when to start it again; UINT64_MAX: it runs */
    atomic_bool unloaded;    /* any thread reads: the tree is gone, or about to go */
};

/* What was loaded. */
struct install_job {
    struct job job;
    const struct install *install;
    struct snapshot_mark mark;
    /* written by the job, read after it ended */
    struct load_result loaded;
    uint64_t bytes;
    int rv;
    struct err err;
};

/* From consensus: MARK is to be installed. */
void install_begin(struct install *i, const struct snapshot_mark *mark);
/* Starts the job again when it is time, after an error that may have passed. */
void install_turn(struct install *i);
uint64_t install_deadline_ms(const struct install *i);
/* The mail of the job came. Returns what was loaded (install_free); NULL: it is tried again, or the
 * engine stops, and the next start finds the file. */
struct install_job *install_ended(struct install *i, struct mail *mail);
void install_free(struct install_job *j);
/* At the end of the engine, which the job has seen: waits for it; its mail may still be in the box.
 */
void install_stop(struct install *i);
