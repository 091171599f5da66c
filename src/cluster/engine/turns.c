#include "cluster/engine/turns.h"

#include "storage/disk/wal.h"

#include <errno.h>
#include <poll.h>

void turns_begin(struct turns *t)
{
    pthread_mutex_lock(&t->lock);
    t->open = true;
}

void turns_end(struct turns *t)
{
    t->open = false;
    pthread_mutex_unlock(&t->lock);
}

/* What is no mail, such as progress of the log, wakes by the eventfd itself, so it is never slept
 * over. */
void turns_sleep(struct turns *t, uint64_t deadline_ns)
{
    if (deadline_ns == 0 || !mailbox_sleep_begin(t->box))
        return;
    uint64_t now = clock_mono_ns(t->clock);
    uint64_t wait = deadline_ns > now ? deadline_ns - now : 0;
    struct pollfd pfd = {.fd = t->box->wake_fd, .events = POLLIN};
    struct timespec ts = {.tv_sec = (time_t)(wait / (uint64_t)NS_PER_S),
                          .tv_nsec = (long)(wait % (uint64_t)NS_PER_S)};
    t->wake_ns = deadline_ns;
    pthread_mutex_unlock(&t->lock);
    if (wait > 0 && ppoll(&pfd, 1, deadline_ns == UINT64_MAX ? NULL : &ts, NULL) < 0 &&
        errno != EINTR)
        check_failed(__FILE__, __LINE__, "ppoll on the mailbox");
    mailbox_sleep_end(t->box);
    pthread_mutex_lock(&t->lock);
}

/* Never calm while the disk is behind, so that a borrowed turn does not wait for the log. */
void turns_note_load(struct turns *t, uint64_t writes, size_t log_bytes)
{
    bool calm = writes <= TURNS_WRITES && log_bytes < WAL_PENDING_BYTES / 2;
    atomic_store_explicit(&t->calm, calm, memory_order_relaxed);
}

static bool borrow(struct turns *t)
{
    if (!atomic_load_explicit(&t->calm, memory_order_relaxed) ||
        pthread_mutex_trylock(&t->lock) != 0)
        return false;
    if (t->open) {
        atomic_store(&t->box->asleep, false); /* mail that comes now wakes nobody */
        return true;
    }
    pthread_mutex_unlock(&t->lock);
    return false;
}

bool turns_borrow_for_mail(struct turns *t)
{
    if (mailbox_sleeps_over(t->box, TURNS_MAIL) && borrow(t))
        return true;
    mailbox_ring(t->box);
    return false;
}

bool turns_borrow_for_log(struct turns *t, size_t log_bytes)
{
    if (log_bytes == 0 && borrow(t))
        return true;
    mailbox_wake(t->box);
    return false;
}

void turns_give_back(struct turns *t, uint64_t deadline_ns)
{
    bool wakes = deadline_ns < t->wake_ns || !mailbox_sleep_begin(t->box);
    pthread_mutex_unlock(&t->lock);
    if (wakes)
        mailbox_wake(t->box);
}
