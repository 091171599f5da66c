/* Commands for members and accounts. */
#pragma once

#include "client/session/command.h"

extern const struct ctl_command manage_commands[];

ctl_run status_run, user_add_run, member_list_run, member_add_run, member_remove_run,
    member_update_run, user_password_run, account_show_run, account_remove_run, user_roles_run,
    role_add_run, role_paths_run, auth_switch_run, health_run, alive_run;
