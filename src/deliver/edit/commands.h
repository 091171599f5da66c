/* copse edit: changes one value in the user's editor. It is a part of delivery because it checks
 * the text as push does. */
#pragma once

#include "client/session/command.h"

extern const struct ctl_command edit_commands[];
