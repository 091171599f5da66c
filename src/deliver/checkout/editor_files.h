/* The backups, swap files and locks that editors leave beside templates. Their names do not end as
 * those of templates do, so they would be delivered unrendered. */
#pragma once

#include <stdbool.h>

/* `path` has a slash. Backups of files that are only copied do not count, because they may be meant
 * for delivery. */
bool is_left_by_editor(const char *path);
