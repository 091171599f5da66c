#include "cluster/engine/announce_member.h"

#include "cluster/engine/engine.h"
#include "cluster/engine/env.h"
#include "cluster/engine/writes.h"
#include "cluster/membership/member_table.h"
#include "data/codec/command.h"

static struct command publish_self(const struct announcement *a)
{
    const struct engine_conf *conf = a->conf;
    struct command c = {.kind = COMMAND_MEMBER, .member = {.id = a->env->self, .name = conf->name}};
    for (unsigned i = 0; i < conf->n_peer_urls; i++)
        c.member.peer_urls[c.member.n_peer_urls++] = conf->peer_urls[i];
    for (unsigned i = 0; i < conf->n_client_urls; i++)
        c.member.client_urls[c.member.n_client_urls++] = conf->client_urls[i];
    return c;
}

void announcement_turn(struct announcement *a)
{
    uint64_t now = a->env->now_ms;
    if (a->known || consensus_leader(a->env->consensus) == 0 || now < a->again_ms)
        return;
    /* A member that was removed is missing from the table, too. It has nothing left to say. */
    a->known = member_was_removed(a->members, a->env->self);
    if (a->known)
        return;
    struct command self = publish_self(a);
    struct command level = {.kind = COMMAND_LEVEL, .level = FEATURE_LEVEL_FIRST};
    bool published = member_has(a->members, &self.member);
    if (!published)
        writes_add_own(a->writes, command_encode(&self));
    if (a->members->level == 0 && consensus_role(a->env->consensus) == CONSENSUS_LEADER)
        writes_add_own(a->writes, command_encode(&level));
    a->known = published && a->members->level != 0;
    a->again_ms = now + a->env->election_ms;
}

uint64_t announcement_deadline_ms(const struct announcement *a)
{
    return a->known || consensus_leader(a->env->consensus) == 0 ? UINT64_MAX : a->again_ms;
}
