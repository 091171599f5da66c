/* time_notes: keeps the note of the cluster's time up to date, from which the next start of this
 * member goes on. Engine thread only. */
#pragma once

#include "storage/disk/time_note.h"

struct engine_conf;
struct engine_env;
struct state_machine;

struct time_notes {
    const struct engine_env *env;
    const struct engine_conf *conf;
    const struct state_machine *state;
    struct time_file file;
    struct time_note last;
    uint64_t retry_ms; /* after a failure: not before */
};

/* Reads the note of the last run into N->last. Without the file the member runs as well. */
void time_notes_open(struct time_notes *n);
/* Once a turn. */
void time_notes_turn(struct time_notes *n);
/* Writes the last note. */
void time_notes_close(struct time_notes *n);
