#include "cluster/consensus/peer_message.h"

#include "base/blob.h"
#include "base/mem.h"

/* The entries of an append lie behind the message, so that one allocation does. */
struct append_message {
    struct peer_message m;
    struct log_entry entries[];
};

struct peer_message *peer_message_new(enum peer_message_type type, uint64_t from, uint64_t to,
                                      unsigned n_entries)
{
    CP_ASSERT(type == PEER_APPEND || n_entries == 0);
    struct append_message *a = mem_zalloc(sizeof *a + n_entries * sizeof a->entries[0]);
    a->m.type = type;
    a->m.from = from;
    a->m.to = to;
    list_init(&a->m.link);
    if (type == PEER_APPEND) {
        a->m.append.entries = a->entries;
        a->m.append.n = n_entries;
    }
    if (type == PEER_SNAPSHOT)
        a->m.snapshot.mark = mem_zalloc(sizeof *a->m.snapshot.mark);
    return &a->m;
}

void peer_message_free(struct peer_message *m)
{
    if (m == NULL)
        return;
    if (m->type == PEER_APPEND)
        for (unsigned i = 0; i < m->append.n; i++)
            blob_unref(m->append.entries[i].payload);
    if (m->type == PEER_SNAPSHOT)
        mem_free(m->snapshot.mark);
    mem_free(m);
}
