#include "server/serve/preflight.h"

#include "base/mem.h"
#include "server/serve/bootstrap.h"
#include "server/serve/listeners.h"
#include "server/serve/logs.h"
#include "server/serve/secure.h"
#include "storage/disk/advice.h"
#include "storage/disk/datadir.h"
#include "storage/disk/etcd_dir.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* Cuts PATH down to the directory that it stands in. */
static const char *parent_of(char *path)
{
    size_t n = strlen(path);
    while (n > 1 && path[n - 1] == '/')
        n--;
    while (n > 0 && path[n - 1] != '/')
        n--;
    path[n > 1 ? n - 1 : n] = '\0';
    return n == 0 ? "." : path;
}

/* Directories that are missing are made at the start. */
static int check_directory(const char *given, struct err *e)
{
    char *path = mem_strdup(given);
    const char *at = path;
    struct stat st;
    int rv = 0;
    while (lstat(at, &st) < 0 && errno == ENOENT)
        at = parent_of(path);
    if (stat(at, &st) < 0)
        rv = errno == ENOENT ? err_set(e, -ENOENT, "make directory %s: " DATADIR_DANGLING, at)
                             : err_sys(e, errno, "make directory %s: look at %s", given, at);
    else if (!S_ISDIR(st.st_mode))
        rv = err_set(e, -ENOTDIR, "make directory %s: %s is a file", given, at);
    else if (access(at, W_OK | X_OK) < 0)
        rv = err_sys(e, errno, "make directory %s: write to %s", given, at);
    if (rv == -EROFS)
        disk_advise(e);
    mem_free(path);
    return rv;
}

static int check_log(const char *flag, const char *given, struct err *e)
{
    char *path = mem_strdup(given);
    int rv = 0;
    if (given[0] != '\0' && access(given, W_OK) < 0 &&
        (errno != ENOENT || access(parent_of(path), W_OK | X_OK) < 0))
        rv = err_sys(e, errno, "--%s: open %s", flag, given);
    mem_free(path);
    return rv;
}

static int check_logs(const struct options *o, struct err *e)
{
    char *own = logs_file(o);
    int rv = check_log("log-outputs", own, e);
    mem_free(own);
    if (rv == 0)
        rv = check_log("access-log", o->access_log, e);
    return rv == 0 ? check_log("audit-log", o->audit_log, e) : rv;
}

static int check_directories_and_ports(const struct options *o, struct err *dead_listener,
                                       struct err *e)
{
    int rv = check_directory(o->data_dir, e) == 0 ? 0 : options_blame_data_dir(o, e);
    if (rv == 0 && o->wal_dir[0] != '\0')
        rv = check_directory(o->wal_dir, e);
    if (rv == 0)
        rv = etcd_dir_refuse_log(o->wal_dir, e);
    if (rv == 0)
        rv = secure_check(o, dead_listener, e);
    return rv == 0 ? listeners_check(o, e) : rv;
}

int preflight(const struct options *o, struct err *dead_listener, struct err *e)
{
    int rv = check_logs(o, e);
    if (rv == 0)
        rv = bootstrap_check(o, e);
    return rv == 0 ? check_directories_and_ports(o, dead_listener, e) : rv;
}

int preflight_without_data(const struct options *o, struct err *dead_listener, struct err *e)
{
    int rv = check_logs(o, e);
    return rv == 0 ? check_directories_and_ports(o, dead_listener, e) : rv;
}
