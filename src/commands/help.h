/* The help of copse, in the layout of `copse help serve`. It serves under the name etcdctl, too,
 * and then names every option that etcd's client names. The texts are appended to a buffer. */
#pragma once

#include "base/buf.h"
#include "commands/commands.h"

/* `copse --help`, which fits on a screen of 24 lines. */
void help_short(struct buf *out);
/* `copse help`. Under the name etcdctl, the global options follow. */
void help_program(struct buf *out);
/* `copse help options`. */
void help_options(struct buf *out);
/* C may be a group itself. GROUP is NULL for a command of the program. */
void help_command(struct buf *out, const char *program, const struct ctl_command *group,
                  const struct ctl_command *command);
/* Only the usage line of that help, with its newline. */
void help_usage(struct buf *out, const char *program, const struct ctl_command *group,
                const struct ctl_command *c);
