/* Commands that copy keys between servers. */
#pragma once

#include "client/common/command.h"

extern const struct ctl_command copy_commands[];

ctl_run export_run, import_run;
