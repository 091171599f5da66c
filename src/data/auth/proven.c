#include "data/auth/proven.h"

#include "base/hash.h"
#include "data/auth/basic.h"

void proven_init(struct proven *p)
{
    rand_bytes(p->key, sizeof(p->key));
}

/* Each text is hashed alone, so that the password is never copied. */
static uint64_t hash_texts(const uint64_t key[2], struct span a, struct span b, struct span c)
{
    const uint64_t parts[] = {hash_keyed(key, a), hash_keyed(key, b), hash_keyed(key, c)};

    return hash_keyed(key, span_make(parts, sizeof(parts)));
}

struct proven_mark proven_mark(const struct proven *p, struct span user, struct span password,
                               struct span hash)
{
    struct proven_mark m = {
        {hash_texts(p->key[0], user, password, hash), hash_texts(p->key[1], user, password, hash)}};

    m.half[1] += m.half[0] == 0 && m.half[1] == 0; /* an empty place is no mark */
    return m;
}

/* All ways are looked at, whatever is in them. */
bool proven_has(const struct proven *p, struct proven_mark m)
{
    unsigned at = (unsigned)(m.half[0] & (PROVEN_SETS - 1)), found = 0;

    for (unsigned i = 0; i < PROVEN_WAYS; i++) {
        uint64_t a = atomic_load_explicit(&p->set[at].half[i][0], memory_order_relaxed);
        uint64_t b = atomic_load_explicit(&p->set[at].half[i][1], memory_order_relaxed);

        found |= ((a ^ m.half[0]) | (b ^ m.half[1])) == 0;
    }
    return found != 0;
}

void proven_add(struct proven *p, struct proven_mark m)
{
    unsigned at = (unsigned)(m.half[0] & (PROVEN_SETS - 1));

    if (proven_has(p, m))
        return;

    unsigned way =
        atomic_fetch_add_explicit(&p->set[at].next, 1, memory_order_relaxed) % PROVEN_WAYS;

    atomic_store_explicit(&p->set[at].half[way][0], m.half[0], memory_order_relaxed);
    atomic_store_explicit(&p->set[at].half[way][1], m.half[1], memory_order_relaxed);
}
