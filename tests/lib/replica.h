/* replica: the state machine of one member, fed with commands directly. */
#pragma once

#include "cluster/state/state_machine.h"

struct replica {
    struct state_machine state;
    struct cluster_time time;
    void (*watch_ended)(struct subscription *s); /* for replica_install, if there are watches */
};

/* Empty, at the newest feature level. */
struct replica *replica_new(void);
void replica_free(struct replica *r);

/* Applies C as it comes back from the log. Does not publish. */
enum v2_code replica_apply(struct replica *r, const struct command *c);
/* Publishes, and writes a snapshot to OUT. */
void replica_dump(struct replica *r, struct buf *out);
/* A member that starts from SNAPSHOT. */
struct replica *replica_start(struct span snapshot);
/* Publishes, and writes to OUT what a clean stop saves of the recent changes, if anything. */
void replica_save_recent(struct replica *r, struct buf *out);
/* For a member from replica_start. Returns false if LINES are malformed. */
bool replica_load_recent(struct replica *r, struct span lines);
/* The leader has sent SNAPSHOT. */
void replica_install(struct replica *r, struct span snapshot);
