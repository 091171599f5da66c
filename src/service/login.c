#include "service/login.h"

#include "base/file.h"
#include "base/mem.h"
#include "client/program/program.h"
#include "service/install/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUDO_WORDS 7 /* before the options */

/* Not in the home directory, which may be shared or backed up. Returns a string for mem_free. */
static char *received_path(void)
{
    const char *directory = getenv("TMPDIR");

    return mem_printf("%s/copse-received-%u.tar",
                      directory != NULL && directory[0] == '/' ? directory : "/tmp",
                      (unsigned)geteuid());
}

static int save(const char *path, struct span archive, struct err *e)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return err_sys(e, errno, "create %s", path);

    int rv = file_write_fd(fd, archive);

    if (close(fd) != 0 && rv == 0)
        rv = -errno;
    if (rv != 0)
        (void)unlink(path);
    return rv == 0 ? 0 : err_sys(e, -rv, "write %s", path);
}

int login_receive(struct err *e)
{
    SCOPED(buf) archive = {0};
    char *path = received_path();
    int rv = unlink(path) == 0 || errno == ENOENT ? 0 : err_sys(e, errno, "delete %s", path);

    if (rv == 0)
        rv = archive_read_input(&archive, e);
    if (rv == 0)
        rv = save(path, buf_as_span(&archive), e);
    mem_free(path);
    return rv;
}

/* Other users can create files in that directory too. */
int login_take_received(struct err *e)
{
    char *path = received_path();
    struct stat st;
    int rv = 0, fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0 && errno == ENOENT)
        rv = err_set(e, -ENOENT,
                     "no files are waiting for this user. Each try deletes them, so send them to "
                     "copse service receive again");
    else if (fd < 0 || fstat(fd, &st) != 0)
        rv = err_sys(e, errno, "open %s", path);
    else if (!S_ISREG(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & 077) != 0)
        rv = err_set(e, ERR_FOREIGN, "%s is not a private file of this user", path);
    else if (unlink(path) != 0 || dup2(fd, STDIN_FILENO) < 0)
        rv = err_sys(e, errno, "take %s", path);
    if (fd > STDIN_FILENO)
        close(fd);
    mem_free(path);
    return rv;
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
