#include "server/serve/peer_scheme.h"

#include "api/common/roll.h"
#include "base/mem.h"
#include "server/peer/join.h"

static bool has_https(const struct command_member *m)
{
    for (unsigned i = 0; i < m->n_peer_urls; i++)
        if (m->peer_urls[i].len > 5 && strncasecmp(m->peer_urls[i].ptr, "https", 5) == 0)
            return true;
    return false;
}

static bool lists_with_https(const struct remote_members *r, const struct bootstrap *b)
{
    const struct command_member *self = remote_members_find(r, b->member_id);

    return self != NULL && r->cluster_id == b->cluster_id && has_https(self);
}

static bool others_say_https(const struct roll *roll, const struct bootstrap *b)
{
    struct founder others[LIMIT_MEMBERS];
    const struct founder *asked[LIMIT_MEMBERS] = {NULL};
    struct join_answer *answers = mem_zalloc(LIMIT_MEMBERS * sizeof(*answers));
    unsigned n = 0;
    bool says_https = false;

    for (const struct roll_row *row = roll->rows; row < roll->rows + roll->n; row++) {
        if (row->id == b->member_id)
            continue;
        others[n] = (struct founder){.n_peer_urls = row->info.n_peer_urls,
                                     .peer_urls = row->info.peer_urls};
        asked[n] = &others[n];
        n++;
    }
    join_ask(asked, n, &b->trust, answers);
    for (unsigned i = 0; i < n; i++) {
        says_https = says_https || lists_with_https(&answers[i].remote, b);
        remote_members_fini(&answers[i].remote);
    }
    mem_free(answers);
    return says_https;
}

bool peer_scheme_is_plain(struct engine *engine, const struct bootstrap *b)
{
    struct roll roll;

    roll_read(&roll, engine);
    const struct roll_row *self = roll_find(&roll, b->member_id);
    bool is_plain = self != NULL && self->info.n_peer_urls > 0 && !has_https(&self->info) &&
                    !others_say_https(&roll, b);
    roll_fini(&roll);
    return is_plain;
}
