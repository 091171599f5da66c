/* postponed_writes: writes whose caller cannot allow them yet, such as a change of membership while
 * a member is coming back. The caller is asked again for 1.5 s; then the write is refused. */
#include "cluster/engine/env.h"
#include "cluster/engine/writes.h"

/* Less than clients wait for an answer: etcdctl gives up after 2 s. */
#define HOLD_NS (1500 * (uint64_t)NS_PER_MS)
#define LOOK_MS 20

void postponed_writes_add(struct writes *w, struct proposal *p)
{
    p->mail.next = w->held;
    w->held = &p->mail;
}

static bool is_over(const struct writes *w, const struct proposal *p)
{
    uint64_t since_ns = p->deadline_ns - env_write_timeout_ns(w->env);
    return w->env->now_ns >= since_ns + HOLD_NS;
}

void postponed_writes_turn(struct writes *w)
{
    struct mail *mail = w->held;
    w->held = NULL;
    while (mail != NULL) {
        struct proposal *p = CP_CONTAINER_OF(mail, struct proposal, mail);
        mail = mail->next;
        const char *why = p->objection(p);
        if (why == NULL)
            writes_add(w, p);
        else if (is_over(w, p))
            writes_fail(w, p, why);
        else
            postponed_writes_add(w, p);
    }
}

void postponed_writes_fail(struct writes *w, const char *cause)
{
    while (w->held != NULL) {
        struct proposal *p = CP_CONTAINER_OF(w->held, struct proposal, mail);
        w->held = w->held->next;
        writes_fail(w, p, cause);
    }
}

uint64_t postponed_writes_deadline_ms(const struct writes *w)
{
    return w->held != NULL ? w->env->now_ms + LOOK_MS : UINT64_MAX;
}
