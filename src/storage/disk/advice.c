#include "storage/disk/advice.h"

#include "base/log.h"
#include "storage/disk/wal.h"

#include <errno.h>
#include <stddef.h>
#include <unistd.h>

static const struct {
    int errnum;
    const char *text;
} advices[] = {
    {EROFS, "mount the file system for writing; if the kernel made it read-only, its log says why; "
            "a unit of systemd needs ReadWritePaths= for it"},
    {ENOSPC, "free some space on this file system, but delete none of the server's files"},
    {EDQUOT, "raise the quota"},
    {EIO, "look into the kernel's log, and put the data directory on a sound disk"},
    {EACCES, "the user that copse runs as must own its data, and have permission to write it"},
    {EPERM, "the user that copse runs as must own its data, and have permission to write it"},
    {EMFILE, "raise the limit of open files (ulimit -n, LimitNOFILE=)"},
    {ENFILE, "the whole system has too many open files: raise fs.file-max"},
    {-ERR_LOG_GONE, "do not stop this member before you have saved the data with copse backup; "
                    "copse status has the next steps"},
    {EISDIR, "an unrelated file is in the way: move it away unless another program needs it"},
    {ENOTDIR, "check --data-dir and --wal-dir"},
};

const char *disk_advice(int code)
{
    for (size_t i = 0; i < CP_COUNT(advices); i++)
        if (code == -advices[i].errnum)
            return advices[i].text;
    return NULL;
}

const char *disk_advice_for_log(int code)
{
    const char *advice = disk_advice(code);
    return advice != NULL ? advice : "check the disk with dmesg";
}

bool disk_is_full(int code)
{
    return code == -ENOSPC || code == -EDQUOT || code == -EROFS || code == -EMFILE ||
           code == -ENFILE || code == ERR_LOG_GONE;
}

void disk_advise(struct err *e)
{
    const char *text = e != NULL ? disk_advice(e->code) : NULL;
    if (text == NULL)
        return;
    err_add(e, "; ");
    err_add(e, text);
}

void disk_advise_command(struct err *e, const char *advice)
{
    if (e != NULL && strlen(e->text) + strlen(advice) < sizeof(e->text))
        err_add(e, advice);
}

int disk_full_or_die(const char *path, const char *what, int rv)
{
    if (rv >= 0 || disk_is_full(rv))
        return rv;
    log_error("wal.failed", LOG_S("file", path), LOG_S("what", what), LOG_S("reason", err_text(rv)),
              LOG_S("effect", "the process exits; every acknowledged write was already stored"),
              LOG_S("do", disk_advice_for_log(rv)), LOG_S("then", "start again"));
    _exit(WAL_EXIT_CODE);
}
