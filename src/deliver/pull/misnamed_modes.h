/* Refuses a --mode that is meant to close a file, but calls it by a name that patterns do not use:
 * with the destination or the key in front, or by the name of its template or key. The file would
 * otherwise arrive open. A pattern that matches no name of any file may wait for a later file. */
#pragma once

#include "deliver/destination/delivery_settings.h"
#include "deliver/templates/render.h"

/* `dest` is the path of the directory, or of the only file. */
int misnamed_modes_check(const struct files_access *access, const struct rendering *rendering,
                         struct span dest, struct err *e) CP_MUST_CHECK;
