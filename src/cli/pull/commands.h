/* The commands that bring keys to machines: pull, run and rollout. */
#pragma once

#include "cli/common/command.h"

extern const struct ctl_command pull_commands[], rollout_commands[];

ctl_run pull_run, run_run;
