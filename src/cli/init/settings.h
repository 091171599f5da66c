/* The texts that copse init writes and prints. Pure: all functions append to `out`. */
#pragma once

#include "cli/init/member_list.h"

/* Tells the unit to read copse.yaml. */
#define SETTINGS_SERVICE                                                                           \
    "# The unit copse.service reads this file in /etc/copse.\n"                                    \
    "COPSE_CONFIG_FILE=/etc/copse/copse.yaml\n"

/* copse.yaml of member number `self`. One that `joins` finds the members before it running. */
void settings_member(struct buf *out, const struct member_list *list, size_t self, bool joins,
                     const char *root_hash);
/* admin/env. `dir` is absolute. */
void settings_shell(struct buf *out, const struct member_list *list, const char *dir);
/* Appends the text `before` of admin/env, with the endpoints of `list` in place of its own. */
void settings_shell_update(struct buf *out, const struct member_list *list, struct span before);

/* The next steps: for a new cluster, for the members from number `first` on, and after --renew. */
void settings_steps_found(struct buf *out, const struct member_list *list, const char *dir);
void settings_steps_join(struct buf *out, const struct member_list *list, size_t first,
                         const char *dir);
void settings_steps_renew(struct buf *out, const struct member_list *list, const char *dir);
/* The step that comes before settings_steps_join if the first member has been the only one. */
void settings_step_outgrow(struct buf *out, const struct member_list *list, const char *dir);
