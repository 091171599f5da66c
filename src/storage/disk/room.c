#include "storage/disk/room.h"

#include "base/log.h"
#include "storage/disk/advice.h"

#include <time.h>

#define RETRY_S 1

void room_init(struct room *r, const char *dir, void (*space)(void *ctx, int trouble), void *ctx)
{
    *r = (struct room){.dir = dir, .space = space, .ctx = ctx};
    pthread_mutex_init(&r->lock, NULL);
}

void room_fini(struct room *r)
{
    pthread_mutex_destroy(&r->lock);
}

static void log_change(const struct room *r, int trouble, uint64_t bytes)
{
    if (trouble == ERR_LOG_GONE)
        log_error("wal.gone", LOG_S("dir", r->dir), LOG_S("reason", err_text(trouble)),
                  LOG_S("effect", "writes are refused, reads still work; a restart loses the data"),
                  LOG_S("do", disk_advice_for_log(trouble)));
    else if (trouble != 0)
        log_error("wal.no_room", LOG_S("dir", r->dir), LOG_S("reason", err_text(trouble)),
                  LOG_U("needs_bytes", bytes),
                  LOG_S("effect", "writes may be refused, reads still work"),
                  LOG_S("do", disk_advice_for_log(trouble)));
    else
        log_info("wal.room_again", LOG_S("dir", r->dir));
}

void room_note(struct room *r, enum room_use use, int trouble, uint64_t bytes)
{
    pthread_mutex_lock(&r->lock);
    r->troubles[use] = trouble;
    int now = 0;
    for (unsigned i = 0; now == 0 && i < ROOM_USES; i++)
        now = r->troubles[i];
    if (now != r->told) {
        r->told = now;
        log_change(r, now, bytes);
        r->space(r->ctx, now);
    }
    pthread_mutex_unlock(&r->lock);
}

void room_wait(pthread_cond_t *cond, pthread_mutex_t *lock)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += RETRY_S;
    (void)pthread_cond_clockwait(cond, lock, CLOCK_MONOTONIC, &until);
}
