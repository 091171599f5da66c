/* Going back from a change also brings back the edits by hand that it has ended, and the files of
 * others that it has replaced. The way back has only what the keys rendered to, so these are in the
 * file `edits` of the state until the change is final. */
#pragma once

#include "deliver/destination/destination.h"

/* Call it before a change that may be undone. The files of others that the change would take must
 * count as ours already, as they do after destination_preview. */
int saved_edits_store(struct destination *d, struct err *e) CP_MUST_CHECK;
/* The same for a change during a bake. The saved edits stay, because they belong to the proven
 * version, and only the files of others that this change would take are added. */
int saved_edits_add_taken(struct destination *d, struct err *e) CP_MUST_CHECK;
/* Before `files` replaces a change that has failed: puts the saved edits back, and holds them. That
 * is all of them for the way back, and otherwise those whose base `files` has. */
int saved_edits_put_back(struct destination *d, const struct files *files,
                         struct err *e) CP_MUST_CHECK;
int saved_edits_forget(const struct destination *d, struct err *e) CP_MUST_CHECK;
