#include "cluster/engine/common/background_job.h"

#include "base/thread.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

static void run(struct job *j)
{
    j->run(j);
    mailbox_post_chain(j->runner->box, &j->mail);
}

static void *job_main(void *arg)
{
    struct job *j = arg;
    if (j->nice != 0)
        (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), j->nice);
    run(j);
    return NULL;
}

int job_start(struct job_runner *r, struct job *j)
{
    j->mail.next = NULL;
    j->runner = r;
    if (!r->stepped)
        return thread_start(&j->thread, "job", job_main, j, NULL);
    struct job **last = &r->waiting;
    while (*last != NULL)
        last = &(*last)->next;
    j->next = NULL;
    *last = j;
    return 0;
}

void job_join(struct job *j)
{
    if (!j->runner->stepped) {
        pthread_join(j->thread, NULL);
        return;
    }
    struct job **place = &j->runner->waiting;
    while (*place != NULL && *place != j)
        place = &(*place)->next;
    if (*place != NULL) {
        *place = j->next;
        run(j);
    }
}
