/* Commands that read and change keys. */
#pragma once

#include "client/common/command.h"

extern const struct ctl_command keys_commands[];

ctl_run get_run, key_change_run, ls_run, incr_run, txn_run;
