/* Tries the new files under their real names, without touching the old ones. A copy of /etc/copse
 * is mounted over that directory, but only for the helper and for this process. */
#include "service/install/install_priv.h"

#include "base/durable_file.h"
#include "cli/init/steps.h"

#include <errno.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

static const struct unit_rehearsal rehearsal = {.variables = MEMBER_FILES_WORK_DIR "/variables",
                                                .settings_dir = MEMBER_FILES_WORK_DIR "/settings"};

static int advise_by_hand(struct host *h)
{
    return host_advise(h, "If this host forbids mounts, as some containers do, or the unit has its "
                          "own, follow " STEPS_BY_HAND ".");
}

/* systemd may leave out a mount in silence, and a drop-in may add one. The helper has then read
 * other files than ours. */
static int check_same_files(struct host *h)
{
    if (file_id_is_at(h->process.report.settings_dir, SETTINGS_DIR))
        return 0;
    HOST_REFUSE(
        h,
        "the new files cannot be checked, because the service does not see them in " SETTINGS_DIR);
    return advise_by_hand(h);
}

static int read_and_check(struct install *in)
{
    struct host *next = &in->next;

    next->command = in->host->command;
    next->unit = in->host->unit;

    int rv = host_try_settings(next, rehearsal);

    if (rv == -EIO) /* the helper has not run */
        return advise_by_hand(next);
    if (rv == 0)
        rv = check_same_files(next);
    else
        err_wrap(&next->err, "with the new files");
    return rv == 0 ? install_check_next(in) : rv;
}

static int try_mounted(struct install *in)
{
    struct host *h = in->host;

    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0 ||
        mount(rehearsal.settings_dir, SETTINGS_DIR, NULL, MS_BIND, NULL) != 0) {
        err_sys(&h->err, errno, "the new files cannot be checked, because a bind mount has failed");
        return advise_by_hand(h);
    }

    int rv = read_and_check(in) == 0 ? 0 : host_take_error(h, &in->next);

    if ((chdir("/") != 0 || umount2(SETTINGS_DIR, MNT_DETACH) != 0) && rv == 0)
        rv = err_sys(&h->err, errno, "unmount the copy of " SETTINGS_DIR);
    return rv;
}

int install_try(struct install *in)
{
    struct host *h = in->host;

    if (in->has_settings && check_same_files(h) != 0)
        return h->err.code;

    int rv = durable_file_make_directory(AT_FDCWD, SETTINGS_DIR, 0755, &h->err);
    bool has_made_mount_point = rv == 0;

    if (rv == 0 || rv == -EEXIST)
        rv = member_files_preview(&in->files, &h->user, rehearsal.settings_dir, &h->err);
    if (rv == 0)
        rv = durable_file_replace(AT_FDCWD, rehearsal.variables, buf_as_span(&in->variables.text),
                                  0600, &h->err);
    if (rv == 0)
        rv = try_mounted(in);
    if (has_made_mount_point)
        (void)rmdir(SETTINGS_DIR); /* if it stays, it is empty, and does no harm */
    return rv;
}
