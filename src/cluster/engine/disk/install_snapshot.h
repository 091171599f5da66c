/* install_snapshot: a snapshot of the leader replaces the state of a member that has fallen too far
 * behind. The file is durable among our own when consensus hears of it; it is loaded beside the
 * engine, and in one turn the state is exchanged. Readers keep what they have pinned. If two trees
 * do not fit into memory, the old one is freed first, and reads fail meanwhile. Engine thread only. */
#pragma once

#include "cluster/consensus/consensus.h"
#include "cluster/engine/common/background_job.h"
#include "data/codec/load.h"

struct engine_conf;
struct engine_env;
struct snapshotter;

struct install {
    const struct engine_env *env;
    const struct engine_conf *conf;
    struct job_runner *jobs;
    struct snapshotter *snapshots;
    struct install_job *job; /* under way, or NULL */
    uint64_t retry_ms;       /* of the job: when its next step is due; UINT64_MAX: it runs */
    atomic_bool unloaded;    /* any thread reads: the tree is gone, or about to go */
};

/* What was loaded. */
struct install_job {
    struct job job;
    const struct install *install;
    struct snapshot_mark mark;
    bool is_loaded;
    /* written by the job, read after it ended */
    struct load_result loaded;
    uint64_t bytes;
    int rv;
    struct err err;
};

/* From consensus: MARK is to be installed. */
void install_begin(struct install *i, const struct snapshot_mark *mark);
/* The mail of the job came. */
void install_ended(struct install *i);
/* While there is a job: starts it when it is time, again after an error that may pass. Returns it
 * once it has loaded the snapshot; call install_done then. */
struct install_job *install_step(struct install *i);
/* What the job has loaded is now the state. Lets reads pass again, and frees the job. */
void install_done(struct install *i);
/* At the end of the engine, which the job has seen: waits for it. The next start finds the file. */
void install_stop(struct install *i);
/* Frees the job, if there is one. Its mail must have been taken. */
void install_finish(struct install *i);
