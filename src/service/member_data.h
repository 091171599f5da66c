/* What a data directory says about its member. Reading it changes nothing, and works beside a
 * running server. */
#pragma once

#include "cli/admin/last_write.h"
#include "cluster/membership/member_table.h"
#include "cluster/membership/remote_members.h"

enum data_state {
    DATA_NONE, /* also a log without any entry */
    DATA_INTACT,
    DATA_DAMAGED, /* or not readable for another reason */
};

struct member_data {
    enum data_state state;
    struct err damage;
    bool is_in_use; /* a process has its lock */
    /* The rest is zero unless the data is intact, but a log without any entry has its two ids. */
    uint64_t member_id;
    struct last_write last;        /* without its contents, until member_data_read_contents */
    uint64_t founding_id;          /* or 0. Terms and indexes compare only within one founding */
    struct remote_members members; /* as of the last entry, committed or not */
    struct member_table table;     /* which `members` points into */
};

/* Shows its progress under the name COMMAND. */
void member_data_read(struct member_data *d, const char *data_dir, const char *command);
/* Fills in the rest of the last write of intact data: see last_write_read_contents. */
int member_data_read_contents(struct member_data *d, const char *data_dir, const char *command,
                              struct err *e) CP_MUST_CHECK;
void member_data_fini(struct member_data *d);
/* OUT borrows from TABLE. */
void member_data_list(const struct member_table *table, struct remote_members *out);
