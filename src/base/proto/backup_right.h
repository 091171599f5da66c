/* The right to GET /v2/backup is one of a role's patterns for reading. So it needs no new format,
 * and older members pass over it. It matches no key, since keys begin with a slash. */
#pragma once

#define BACKUP_RIGHT "copse:backup"
