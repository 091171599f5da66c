/* What account.c and account_apply.c share; no other folder includes it. */
#pragma once

#include "data/store/account.h"

/* Copy all that they are given. Pass the result to accounts_set_user or accounts_set_role. */
struct user *user_new(struct span name, struct span hash, struct texts roles);
struct role *role_new(struct span name, struct texts read, struct texts write);

/* A copy that nobody else has, with the same users and roles. */
struct accounts *accounts_copy(const struct accounts *from);
/* Of such a copy: at most one of these, once. It replaces an account of the same name. */
void accounts_set_user(struct accounts *a, struct user *u);
void accounts_set_role(struct accounts *a, struct role *r);
/* It must be there. */
void accounts_drop_user(struct accounts *a, struct span name);
void accounts_drop_role(struct accounts *a, struct span name);
