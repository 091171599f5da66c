/* The help under the name etcdctl, byte for byte in that program's layout. etcdctl_help.h has its
 * words. Pure: the texts are appended to a buffer. */
#pragma once

#include "base/buf.h"
#include "commands/commands.h"

#include <stdbool.h>

void etcdctl_layout_program(struct buf *out);
/* GROUP is NULL for a command of the program itself. */
void etcdctl_layout_command(struct buf *out, const struct ctl_command *group,
                            const struct ctl_command *c);
/* What `GROUP` alone says; with AS_PROGRAM what `GROUP help` says. */
void etcdctl_layout_group(struct buf *out, const struct ctl_command *group, bool as_program);
/* Name and usage only: `help GROUP`. */
void etcdctl_layout_group_short(struct buf *out, const struct ctl_command *group);
