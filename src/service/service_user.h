/* The user of copse.service. That user owns the data and the settings file, and could plant a link
 * or name any path there. So root opens none of those files with its own permissions. */
#pragma once

#include "base/err.h"

#include <sys/types.h>

#define SERVICE_USER_GROUPS 1024

struct service_user {
    uid_t uid;
    gid_t gid;
    size_t n_groups;
    gid_t groups[SERVICE_USER_GROUPS];
};

/* Asks systemd, and not the helper, which that user could make lie. */
int service_user_find(struct service_user *u, struct err *e) CP_MUST_CHECK;
/* From here to service_user_leave, the process has only that user's permissions. Call that function
 * after a failure too. */
int service_user_enter(const struct service_user *u, struct err *e) CP_MUST_CHECK;
void service_user_leave(const struct service_user *u);
