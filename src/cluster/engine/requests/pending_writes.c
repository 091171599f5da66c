#include "cluster/engine/requests/pending_writes.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/num.h"

#define FIRST_CAP 1024
#define SLACK_NS  (250 * (uint64_t)NS_PER_MS) /* a timeout that is so late is worth no search */

void pending_writes_init(struct pending_writes *w, uint64_t first)
{
    *w = (struct pending_writes){
        .cap = FIRST_CAP, .oldest = first, .next = first, .search_ns = UINT64_MAX};
    w->slot = mem_zalloc(w->cap * sizeof(*w->slot));
}

void pending_writes_fini(struct pending_writes *w)
{
    mem_free(w->slot);
    w->slot = NULL;
}

static struct proposal **place(const struct pending_writes *w, uint64_t request)
{
    return &w->slot[request & (w->cap - 1)];
}

/* Lets oldest rest on a request that is still there, or on next. */
static void skip_taken(struct pending_writes *w)
{
    while (w->oldest != w->next && *place(w, w->oldest) == NULL)
        w->oldest++;
}

static void grow(struct pending_writes *w)
{
    struct pending_writes bigger = *w;
    bigger.cap *= 2;
    bigger.slot = mem_zalloc(bigger.cap * sizeof(*bigger.slot));
    for (uint64_t r = w->oldest; r != w->next; r++)
        *place(&bigger, r) = *place(w, r);
    mem_free(w->slot);
    *w = bigger;
}

/* Notes the deadline of a write that stands behind those noted before. */
static void note_deadline(struct pending_writes *w, uint64_t deadline_ns)
{
    if (deadline_ns >= w->latest_ns)
        w->latest_ns = deadline_ns;
    else if (w->latest_ns - deadline_ns > SLACK_NS)
        w->search_ns = num_min(w->search_ns, deadline_ns);
}

uint64_t pending_writes_add(struct pending_writes *w, struct proposal *p)
{
    if (w->next - w->oldest == w->cap) {
        skip_taken(w);
        if (w->next - w->oldest == w->cap)
            grow(w);
    }
    *place(w, w->next) = p;
    if (p != NULL) {
        w->waits++;
        note_deadline(w, p->deadline_ns);
    }
    return w->next++;
}

struct proposal *pending_writes_get(const struct pending_writes *w, uint64_t request)
{
    return request - w->oldest < w->next - w->oldest ? *place(w, request) : NULL;
}

struct proposal *pending_writes_take(struct pending_writes *w, uint64_t request)
{
    struct proposal *p = pending_writes_get(w, request);
    if (p == NULL)
        return NULL;
    *place(w, request) = NULL;
    w->waits--;
    skip_taken(w);
    return p;
}

uint64_t pending_writes_deadline_ns(struct pending_writes *w)
{
    skip_taken(w);
    if (w->oldest == w->next)
        return UINT64_MAX;
    return num_min((*place(w, w->oldest))->deadline_ns, w->search_ns);
}

struct proposal *pending_writes_expired(struct pending_writes *w, uint64_t now_ns)
{
    if (pending_writes_deadline_ns(w) > now_ns)
        return NULL;
    for (uint64_t r = w->oldest; r != w->next; r++)
        if (*place(w, r) != NULL && (*place(w, r))->deadline_ns <= now_ns)
            return pending_writes_take(w, r);
    w->latest_ns = 0;
    w->search_ns = UINT64_MAX;
    for (uint64_t r = w->oldest; r != w->next; r++)
        if (*place(w, r) != NULL)
            note_deadline(w, (*place(w, r))->deadline_ns);
    return NULL;
}
