/* The right to GET /v2/backup is one of a role's patterns for reading. So it needs no format of its
 * own. It matches no key, since keys begin with a slash. */
#pragma once

#define BACKUP_RIGHT "copse:backup"
