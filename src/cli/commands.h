/* commands: the commands, a row each. */
#pragma once

#include "cli/common/opts.h"
#include "cli/common/session.h"

struct ctl_command {
    const char *name;
    const char *text;      /* one line */
    const char *arguments; /* in the usage line */
    const char *description;
    const struct opt_def *defs;
    size_t defs_count;
    size_t takes; /* arguments; where there are more, none may begin with a dash */
    enum exit_status (*run)(struct session *s, const struct opts *o);
    const struct ctl_command *subs; /* of a group, which has no run of its own */
    size_t subs_count;
    bool is_no_transaction; /* writes, and cannot depend on COPSE_FENCE */
};

extern const struct ctl_command commands[];
extern const size_t commands_count;
extern const struct opt_def commands_options[];
extern const size_t commands_options_count;

/* The row of NAME, or NULL. */
const struct ctl_command *commands_find(const struct ctl_command *rows, size_t count,
                                        const char *name);

/* The rows' functions. */
enum exit_status get_run(struct session *s, const struct opts *o);
enum exit_status ls_run(struct session *s, const struct opts *o);
enum exit_status key_change_run(struct session *s, const struct opts *o);
enum exit_status incr_run(struct session *s, const struct opts *o);
enum exit_status export_run(struct session *s, const struct opts *o);
enum exit_status import_run(struct session *s, const struct opts *o);
enum exit_status watch_run(struct session *s, const struct opts *o);
enum exit_status exec_watch_run(struct session *s, const struct opts *o);
enum exit_status lock_run(struct session *s, const struct opts *o);
enum exit_status txn_run(struct session *s, const struct opts *o);
enum exit_status health_run(struct session *s, const struct opts *o);
enum exit_status member_list_run(struct session *s, const struct opts *o);
enum exit_status member_add_run(struct session *s, const struct opts *o);
enum exit_status member_remove_run(struct session *s, const struct opts *o);
enum exit_status member_update_run(struct session *s, const struct opts *o);
enum exit_status account_list_run(struct session *s, const struct opts *o);
enum exit_status account_get_run(struct session *s, const struct opts *o);
enum exit_status user_password_run(struct session *s, const struct opts *o);
enum exit_status account_remove_run(struct session *s, const struct opts *o);
enum exit_status user_roles_run(struct session *s, const struct opts *o);
enum exit_status role_add_run(struct session *s, const struct opts *o);
enum exit_status role_paths_run(struct session *s, const struct opts *o);
enum exit_status auth_switch_run(struct session *s, const struct opts *o);
enum exit_status backup_run(struct session *s, const struct opts *o);
