#include "service/login.h"

#include "base/file.h"
#include "base/mem.h"
#include "client/program/program.h"
#include "service/install/archive.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define SUDO_WORDS 7   /* before the options */
#define HOLD_S     120 /* as long as sshd waits for a login by default */

static const struct sockaddr_un holder = {.sun_family = AF_UNIX, .sun_path = ".copse-received"};

/* Returns a new socket, which the end of the process closes, or an error. */
static int socket_at_home(struct err *e)
{
    const char *home = getenv("HOME");

    if (chdir(home != NULL ? home : "") != 0)
        return err_sys(e, errno, "enter the directory that HOME names");

    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    return fd >= 0 ? fd : err_sys(e, errno, "create a socket");
}

int login_receive(struct err *e)
{
    SCOPED(buf) archive = {0};
    int fd = socket_at_home(e);

    if (fd < 0)
        return fd;
    (void)unlink(holder.sun_path);
    if (archive_read_input(&archive, e) != 0)
        return e->code;
    umask(077);
    if (bind(fd, (const struct sockaddr *)&holder, sizeof(holder)) != 0 || listen(fd, 1) != 0)
        return err_sys(e, errno, "create ~/%s", holder.sun_path);
    /* With KillUserProcesses, logind sends these at the logout, and SIGKILL 90 s later. */
    signal(SIGTERM, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    if (daemon(0, 0) != 0)
        return err_sys(e, errno, "go into the background");
    alarm(HOLD_S);
    _exit(file_write_fd(accept(fd, NULL, NULL), buf_as_span(&archive)) != 0);
}

int login_take_received(struct err *e)
{
    int fd = socket_at_home(e);

    if (fd < 0)
        return fd;

    int errnum = connect(fd, (const struct sockaddr *)&holder, sizeof(holder)) == 0 ? 0 : errno;

    (void)unlink(holder.sun_path);
    if (errnum == ENOENT || errnum == ECONNREFUSED)
        return err_set(e, -ENOENT,
                       "no files are waiting for this user. They last for one try and %d seconds, "
                       "so send them to copse service receive again",
                       HOLD_S);
    if (errnum != 0 || dup2(fd, STDIN_FILENO) < 0)
        return err_sys(e, errnum != 0 ? errnum : errno, "read ~/%s", holder.sun_path);
    return 0;
}

/* The PATH of sudo may lack this program, so sudo gets its whole path. */
int login_become_root(const char *subcommand, const struct opts *o, struct err *e)
{
    char self[PATH_MAX] = "", *options[OPTS_MAX];
    const char *words[SUDO_WORDS + OPTS_MAX + 3] = {"sudo", "-u",      "root",    "--",
                                                    self,   "service", subcommand};
    size_t n = 0;

    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
        return err_sys(e, errno, "find this program");
    for (const struct opt_def *def = o->defs; def < o->defs + o->count; def++) {
        const struct opt_value *value = opts_get(o, def->name);

        if (def->kind == OPT_TEXT && value->set)
            options[n++] = mem_printf("--%s=%s", def->name, value->text);
        else if (def->kind == OPT_BOOL && value->number != 0 && strcmp(def->name, "received") != 0)
            options[n++] = mem_printf("--%s", def->name);
    }
    memcpy(words + SUDO_WORDS, options, n * sizeof(*options));
    if (o->args_count > 0) { /* no subcommand takes more than one */
        words[SUDO_WORDS + n] = "--";
        words[SUDO_WORDS + n + 1] = o->args[0];
    }

    int errnum = program_exec(&(struct program){.command = words});

    while (n > 0)
        mem_free(options[--n]);
    return err_sys(e, errnum, "only root can do that, and sudo cannot be started");
}
