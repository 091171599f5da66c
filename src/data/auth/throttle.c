#include "data/auth/throttle.h"

#include "base/hash.h"
#include "base/num.h"

void throttle_init(struct throttle *t, unsigned tries, uint64_t back_ns)
{
    t->tries = tries;
    t->back_ns = back_ns;
    t->full_ns = 0;
    t->n = 0;
    rand_bytes(t->key, sizeof(t->key));
}

/* Returns the place of WHO, or t->n. */
static unsigned find(const struct throttle *t, uint64_t who)
{
    unsigned at = 0;

    while (at < t->n && t->kept[at].who != who)
        at++;
    return at;
}

/* Moves WHO, kept or new, to the front. */
static struct throttle_who *front(struct throttle *t, uint64_t who)
{
    struct throttle_who found = {.who = who};
    unsigned at = find(t, who);

    if (at < t->n)
        found = t->kept[at];
    else if (t->n < THROTTLE_KEPT)
        t->n++;
    else
        at = t->n - 1;
    memmove(t->kept + 1, t->kept, at * sizeof(t->kept[0]));
    t->kept[0] = found;
    return &t->kept[0];
}

bool throttle_has(const struct throttle *t, struct span who, uint64_t now_ns)
{
    if (now_ns >= t->full_ns) /* the usual case, in which a request needs no search */
        return true;

    unsigned at = find(t, hash_keyed(t->key, who));

    return at == t->n || num_excess(t->kept[at].full_ns, now_ns) <= (t->tries - 1) * t->back_ns;
}

void throttle_take(struct throttle *t, struct span who, uint64_t now_ns)
{
    struct throttle_who *w = front(t, hash_keyed(t->key, who));

    w->full_ns = num_max(w->full_ns, now_ns) + t->back_ns;
    t->full_ns = num_max(t->full_ns, w->full_ns);
}

void throttle_give_back(struct throttle *t, struct span who)
{
    unsigned at = find(t, hash_keyed(t->key, who));

    if (at < t->n)
        t->kept[at].full_ns = num_excess(t->kept[at].full_ns, t->back_ns);
}
