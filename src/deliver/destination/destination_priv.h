/* What destination.c and destination_open.c share. */
#pragma once

#include "deliver/destination/destination.h"

/* Sets `d->marks` from the open file. */
int destination_read_marks(struct destination *d, struct err *e) CP_MUST_CHECK;
int destination_write_marks(struct destination *d, struct destination_marks marks,
                            struct err *e) CP_MUST_CHECK;
/* Sets `d->spared.written` from the disk. */
int destination_read_names(struct destination *d, struct err *e) CP_MUST_CHECK;
/* Whether the state of that name, inside the destination, records another destination that exists.
 */
bool destination_is_state_of_another(const struct destination *d, const char *name);
/* Fails unless the directory is ours, and closes it to others. */
int destination_keep_private(int dir, const char *path, struct err *e) CP_MUST_CHECK;
