/* Runs a health command without blocking: see prober.h. */
#include "client/program/prober.h"

#include "base/clock.h"

#include <errno.h>

static enum prober_result judge(struct prober *p, int errnum, int status)
{
    p->failure = (struct err){0};
    return program_judge(&p->job.program, "health", errnum, status, &p->failure) == 0
               ? PROBER_PASSED
               : PROBER_FAILED;
}

enum prober_result prober_start(struct prober *p, const char *command)
{
    const struct program program = {.command = p->words,
                                    .input = PROGRAM_NO_INPUT,
                                    .has_own_group = true,
                                    .timeout_ns = PROBER_TIMEOUT_MS * NS_PER_MS,
                                    .last_line = &p->last_line,
                                    .is_quiet = true};

    prober_cancel(p);
    p->words[0] = PROGRAM_SHELL;
    p->words[1] = "-c";
    p->words[2] = command;

    int errnum = program_job_start(&p->job, &program);

    p->is_running = errnum == 0;
    return p->is_running ? PROBER_RUNNING : judge(p, errnum, 0);
}

int prober_fd(const struct prober *p)
{
    return p->is_running ? p->job.events : -1;
}

enum prober_result prober_check(struct prober *p)
{
    int status = 0;

    CP_ASSERT(p->is_running);

    int errnum = program_job_check(&p->job, &status);

    if (errnum == EAGAIN)
        return PROBER_RUNNING;
    prober_cancel(p);
    return judge(p, errnum, status);
}

void prober_cancel(struct prober *p)
{
    if (p->is_running)
        program_job_fini(&p->job);
    p->is_running = false;
}

void prober_fini(struct prober *p)
{
    prober_cancel(p);
    buf_fini(&p->last_line);
}
