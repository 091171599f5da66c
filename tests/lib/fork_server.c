/* The program for many short runs. It is started once; each run is a fork of it that calls main.
 * Loading the libraries takes most of the time of a client, and a sanitizer's start even more.
 *
 * Linked with src/main.c and --wrap=main. tests/lib/forks.py asks it, and says what a request is.
 */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { REQUEST_BYTES_MAX = 1 << 17, WORDS_MAX = 1 << 13, RUNS_MAX = 256, CONTROL_FD = STDIN_FILENO };

/* A run, and where its status goes when it ends. */
struct run {
    pid_t pid;
    int report_fd;
};

struct request {
    int fds[4]; /* the standard streams, and where to report */
    char bytes[REQUEST_BYTES_MAX];
    size_t length;
};

int __real_main(int argc, char **argv);
int __wrap_main(int argc, char **argv);

static void fail(const char *what)
{
    fprintf(stderr, "fork_server: %s: %s\n", what, strerror(errno));
    exit(EXIT_FAILURE);
}

/* Returns false when nobody is there to ask any more. */
static bool receive(struct request *r)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof r->fds)];
    } control;
    struct iovec data = {.iov_base = r->bytes, .iov_len = sizeof r->bytes};
    struct msghdr message = {.msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    ssize_t n = recvmsg(CONTROL_FD, &message, MSG_CMSG_CLOEXEC);
    if (n < 0)
        fail("recvmsg");
    if (n == 0)
        return false;
    struct cmsghdr *head = CMSG_FIRSTHDR(&message);
    if (head == NULL || head->cmsg_len != CMSG_LEN(sizeof r->fds) || r->bytes[n - 1] != '\0' ||
        (message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0) {
        errno = EBADMSG;
        fail("request");
    }
    memcpy(r->fds, CMSG_DATA(head), sizeof r->fds);
    r->length = (size_t)n;
    return true;
}

/* What a process has after exec: its directory, environment, words and streams, and no other file.
 * Then main. */
static _Noreturn void become(struct request *r)
{
    char *words[WORDS_MAX + 1] = {NULL};
    size_t n = 0;
    for (char *at = r->bytes; at < r->bytes + r->length && n < WORDS_MAX; at += strlen(at) + 1)
        words[n++] = at;
    size_t argc = n > 2 ? strtoul(words[1], NULL, 10) : 0;
    if (argc == 0 || argc > n - 2 || chdir(words[0]) < 0)
        fail("words of a request");
    clearenv();
    for (size_t i = 2 + argc; i < n; i++)
        putenv(words[i]);
    words[2 + argc] = NULL;
    for (int fd = 0; fd < 3; fd++)
        if (dup2(r->fds[fd], fd) < 0)
            fail("dup2");
    closefrom(3);
    int status = __real_main((int)argc, words + 2);
    if (getenv("GCOV_PREFIX") != NULL)
        exit(status); /* this writes the counts for `make coverage` */
    fflush(NULL);
    _exit(status); /* what the libraries would do here costs more than most runs */
}

static void report_ended(struct run *runs)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
        for (size_t i = 0; i < RUNS_MAX; i++)
            if (runs[i].pid == pid) {
                (void)!write(runs[i].report_fd, &status, sizeof status);
                close(runs[i].report_fd);
                runs[i].pid = 0;
            }
}

static void start(struct run *runs, struct request *r, const sigset_t *usual)
{
    size_t i = 0;
    while (i < RUNS_MAX && runs[i].pid != 0)
        i++;
    if (i == RUNS_MAX) {
        errno = EAGAIN;
        fail("too many runs at a time");
    }
    pid_t pid = fork();
    if (pid < 0)
        fail("fork");
    if (pid == 0) {
        sigprocmask(SIG_SETMASK, usual, NULL);
        become(r);
    }
    runs[i] = (struct run){.pid = pid, .report_fd = r->fds[3]};
    (void)!write(r->fds[3], &pid, sizeof pid);
    for (int fd = 0; fd < 3; fd++)
        close(r->fds[fd]);
}

int __wrap_main(int argc, char **argv)
{
    (void)argc;
    (void)argv;
    sigset_t ends, usual;
    sigemptyset(&ends);
    sigaddset(&ends, SIGCHLD);
    sigprocmask(SIG_BLOCK, &ends, &usual);
    int ended = signalfd(-1, &ends, SFD_CLOEXEC | SFD_NONBLOCK);
    struct run *runs = calloc(RUNS_MAX, sizeof *runs);
    struct request *r = malloc(sizeof *r);
    if (ended < 0 || runs == NULL || r == NULL)
        fail("start");
    for (;;) {
        struct pollfd ready[] = {{.fd = CONTROL_FD, .events = POLLIN},
                                 {.fd = ended, .events = POLLIN}};
        if (poll(ready, 2, -1) < 0)
            fail("poll");
        struct signalfd_siginfo info;
        if (ready[1].revents != 0 && read(ended, &info, sizeof info) > 0)
            report_ended(runs);
        if (ready[0].revents == 0)
            continue;
        if (!receive(r))
            break;
        start(runs, r, &usual);
    }
    free(r);
    free(runs);
    return EXIT_SUCCESS;
}
