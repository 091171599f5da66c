#include "cluster/engine/requests/enable_auth.h"

#include "base/log.h"
#include "cluster/engine/requests/settled_leader.h"
#include "cluster/engine/requests/writes.h"
#include "data/codec/command.h"

/* Only a leader that has applied the entries of earlier terms knows that accounts are off. Any
 * other member could undo a later change of root's password. */
static inline bool lacks_accounts(const struct enable_auth *a)
{
    return a->root_hash.len > 0 && !accounts_enabled(store_accounts(a->state->store)) &&
           leads_with_all_applied(a->env, a->state);
}

static void change_accounts(struct enable_auth *a, struct account_op op)
{
    struct command c = {.kind = COMMAND_ACCOUNT, .account = op};
    writes_add_own(a->writes, command_encode(&c));
}

/* While accounts were off, anybody could choose root's password and the rights of guests. */
static void turn_accounts_on(struct enable_auth *a)
{
    change_accounts(a, (struct account_op){
                           .verb = ACCOUNT_PUT_USER, .name = ACCOUNT_ROOT, .hash = a->root_hash});
    if (accounts_role(store_accounts(a->state->store), ACCOUNT_GUEST) != NULL)
        change_accounts(a, (struct account_op){.verb = ACCOUNT_DELETE_ROLE, .name = ACCOUNT_GUEST});
    change_accounts(a, (struct account_op){.verb = ACCOUNT_ENABLE});
    log_info("auth.turning_on",
             LOG_S("effect",
                   "root gets the password of --auth-root-hash, and guests get no permissions"));
    a->again_ms = a->env->now_ms + a->env->election_ms;
}

void enable_auth_turn(struct enable_auth *a)
{
    if (lacks_accounts(a) && a->env->now_ms >= a->again_ms)
        turn_accounts_on(a);
}

uint64_t enable_auth_deadline_ms(const struct enable_auth *a)
{
    return lacks_accounts(a) ? a->again_ms : UINT64_MAX;
}
