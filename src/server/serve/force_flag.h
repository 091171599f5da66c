/* Guards against mistakes with --force-new-cluster. The flag counts only for the first of several
 * starts in a row that have it, and only while no other member runs. */
#pragma once

#include "cluster/membership/member_table.h"
#include "server/serve/bootstrap.h"
#include "storage/disk/datadir.h"

/* Sets COUNTS to false, and logs a warning, if the previous start had the flag too. Fails if that
 * is unknown. */
int force_flag_counts(const struct datadir *dir, bool *counts, struct err *e) CP_MUST_CHECK;
/* Records whether this start had the flag. Call it once the engine has started. */
void force_flag_note(const struct datadir *dir, bool is_given);
/* Lets the flag count at the next start, whatever the previous one had. */
int force_flag_forget(const char *data_dir, struct err *e) CP_MUST_CHECK;
/* ERR_FOREIGN if another of these members answers at its peer URL. May take some seconds. */
int force_flag_check_others(const struct bootstrap *b, const struct member_table *members,
                            struct err *e) CP_MUST_CHECK;
