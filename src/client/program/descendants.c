/* Reads the parent of each process: not every kernel has /proc/PID/task/TID/children. */
#include "client/program/descendants.h"

#include "base/num.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#define BATCH_PIDS      4096
#define RETRIES_MAX     3
#define GENERATIONS_MAX 4096 /* reused process ids can make a cycle */

/* Fields of /proc/PID/stat, as proc(5) counts them. */
enum { FIELD_NAME = 2, FIELD_PARENT = 4, FIELD_GROUP = 5, FIELD_IGNORED = 33 };

struct process {
    pid_t parent, group;
    uint64_t ignored; /* a bit for each signal */
};

struct target {
    pid_t pid;
    int sig;
};

/* `at` points into the last word of the name, which may contain spaces. */
static uint64_t field(const char *at, int number)
{
    uint64_t value;

    for (int i = FIELD_NAME; i < number && at != NULL; i++)
        at = strchr(at + 1, ' ');
    return at != NULL && num_u64(span_make(at + 1, strcspn(at + 1, " ")), &value) ? value : 0;
}

static bool read_process(int proc, pid_t pid, struct process *out)
{
    char path[] = "0123456789/stat", text[1024];
    char *first = strchr(path, '/');

    for (; pid > 0; pid /= 10) /* snprintf is not safe in a signal handler */
        *--first = (char)('0' + pid % 10);

    int fd = openat(proc, first, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return false;

    ssize_t bytes = read(fd, text, sizeof(text) - 1);

    close(fd);
    text[bytes > 0 ? bytes : 0] = '\0';

    const char *name_end = strrchr(text, ')');

    out->parent = (pid_t)field(name_end, FIELD_PARENT);
    out->group = (pid_t)field(name_end, FIELD_GROUP);
    out->ignored = field(name_end, FIELD_IGNORED);
    return name_end != NULL;
}

static bool descends(int proc, pid_t pid, struct process p, pid_t ancestor)
{
    for (int i = 0, retries = 0; p.parent != ancestor; i++) {
        if (i == GENERATIONS_MAX || p.parent <= 1)
            return false;
        if (read_process(proc, p.parent, &p))
            continue;
        /* That ancestor has just ended, and its children have a new parent. */
        if (retries++ == RETRIES_MAX || !read_process(proc, pid, &p))
            return false;
    }
    return true;
}

static bool is_in_group(const struct process *p, pid_t group)
{
    if (group == DESCENDANTS_OUR_GROUP)
        return p->group == getpgrp();
    return group == DESCENDANTS_ALL || (group != 0 && p->group == group);
}

/* Returns false if the process is not meant. May change the signal that it gets. */
static bool choose(const struct descendants *which, int proc, struct target *target)
{
    struct process p;

    if (!read_process(proc, target->pid, &p) || !descends(proc, target->pid, p, which->of))
        return false;
    if (is_in_group(&p, which->except_group))
        return false;
    if (which->insists && target->sig > 0 && (p.ignored >> (target->sig - 1) & 1) != 0) {
        target->sig = SIGTERM;
        return true;
    }
    return !is_in_group(&p, which->signalled_group);
}

static void signal_each(const struct target *targets, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)kill(targets[i].pid, targets[i].sig); /* it may have ended, or changed its user */
}

bool descendants_are_visible(void)
{
    char text[16];
    ssize_t bytes = readlink("/proc/self", text, sizeof(text));
    uint64_t pid;

    return bytes > 0 && num_u64(span_make(text, (size_t)bytes), &pid) && (pid_t)pid == getpid();
}

/* Finds all before it signals any. Otherwise it would lose the children of a process that dies,
 * and hit the commands that a process starts to clean up. */
size_t descendants_signal(const struct descendants *which, int sig)
{
    int proc = descendants_are_visible() ? open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    _Alignas(struct dirent64) char entries[4096];
    struct target found[BATCH_PIDS];
    size_t count = 0;
    ssize_t bytes;

    if (proc < 0)
        return 0;
    while ((bytes = getdents64(proc, entries, sizeof(entries) - sizeof(struct dirent64))) > 0) {
        for (ssize_t at = 0; at < bytes;) {
            const struct dirent64 *entry = (const void *)(entries + at);
            uint64_t pid;

            at += entry->d_reclen;
            if (!num_u64(span_of(entry->d_name), &pid))
                continue;
            found[count % BATCH_PIDS] = (struct target){(pid_t)pid, sig};
            if (choose(which, proc, &found[count % BATCH_PIDS]) && ++count % BATCH_PIDS == 0)
                signal_each(found, BATCH_PIDS);
        }
    }
    close(proc);
    signal_each(found, count % BATCH_PIDS);
    return count;
}
