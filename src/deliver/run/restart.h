/* run --watch: keeps a program running, and restarts it when its variables change.
 *
 * The program is stopped only once its next environment is complete. So it goes on with the
 * variables that it has during an outage, and while the keys cannot be made into variables. */
#pragma once

#include "deliver/run/environment.h"

/* `environment` is made of the last read of `source`, and is replaced at each restart. Returns the
 * status of the program once it ends by itself or by a signal to us, or dies of the same signal. */
enum exit_status restart_on_change(const char *const *command, struct environment *environment,
                                   struct source *source, struct renderer *renderer);
