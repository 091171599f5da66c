/* A key on the servers: reads all of it at one index, and waits until it is worth reading again. */
#pragma once

#include "cli/common/fetch_tree.h"
#include "cli/pull/inputs.h"

#define SOURCE_FOREVER UINT64_MAX

struct source {
    struct session *session;
    struct buf key;         /* clean, without a slash at the end unless it is the root */
    struct buf at;          /* the index or time to read; empty: now */
    struct endpoints given; /* by the user, before the members were asked for */
    bool knows_members;
    /* of the last read */
    uint64_t server_index; /* 0: unknown */
    bool is_dir, is_missing, is_unreachable;
};

void source_init(struct source *source, struct session *session, const char *const *keys,
                 size_t count);
void source_fini(struct source *source);
/* The session must be open. `*out` is for inputs_free, and NULL after a failure. */
enum exit_status source_read(struct source *source, struct inputs **out,
                             struct err *e) CP_MUST_CHECK;
/* Waits for a change since the last read, for the loss or return of the servers, or until `end_ms`
 * of clock_mono_ms. Returns after `pause_ms` at the earliest, unless the end comes first. Fails,
 * after a pause, if the servers refuse the watch. */
int source_wait(struct source *source, uint64_t pause_ms, uint64_t end_ms, struct err *e);

/* Puts a failed request into one line that stays the same when the failure repeats. */
int source_explain(struct fail *f, struct err *e);
