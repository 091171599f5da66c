/* The commands that bring keys to files: pull, and render, which shows what pull would make. */
#pragma once

#include "cli/common/command.h"

extern const struct ctl_command pull_commands[]; /* pull is the first */

ctl_run pull_run, render_command_run;
