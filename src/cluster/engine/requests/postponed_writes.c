/* postponed_writes: writes whose caller cannot allow them yet, such as a change of membership while
 * a member is coming back. The caller is asked again for 1.5 s; then the write is refused. */
#include "cluster/engine/common/env.h"
#include "cluster/engine/requests/writes.h"

/* Less than clients wait for an answer: etcdctl gives up after 2 s. */
#define HOLD_NS (1500 * (uint64_t)NS_PER_MS)
#define LOOK_MS 20

static bool is_over(const struct writes *w, const struct proposal *p)
{
    uint64_t since_ns = p->deadline_ns - env_write_timeout_ns(w->env);
    return w->env->now_ns >= since_ns + HOLD_NS;
}

void postponed_writes_turn(struct writes *w)
{
    struct mail_queue all = mail_queue_take_all(&w->postponed);
    for (struct proposal *p; (p = writes_dequeue(&all)) != NULL;) {
        const char *why = p->objection(p);
        if (why == NULL)
            writes_add(w, p);
        else if (is_over(w, p))
            writes_fail(w, p, why);
        else
            mail_queue_add(&w->postponed, &p->mail);
    }
}

uint64_t postponed_writes_deadline_ms(const struct writes *w)
{
    return w->postponed.first != NULL ? w->env->now_ms + LOOK_MS : UINT64_MAX;
}

void postponed_writes_add(struct writes *w, struct proposal *p)
{
    mail_queue_add(&w->postponed, &p->mail);
}
