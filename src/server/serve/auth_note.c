#include "server/serve/auth_note.h"

#include "base/durable_file.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/disk/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <sys/stat.h>

static int create(const char *path, struct err *e)
{
    char *copy = mem_strdup(path);
    int rv = datadir_make(dirname(copy), e);

    mem_free(copy);
    return rv == 0 ? durable_file_replace(AT_FDCWD, path, SPAN(""), 0600, e) : rv;
}

/* Returns 1 if the note exists, and 0 if not. A note is empty, so any other file is an error. */
static int find(const char *path, struct err *e)
{
    struct stat st;

    if (stat(path, &st) != 0)
        return errno == ENOENT || errno == ENOTDIR
                   ? 0
                   : err_sys(e, errno, "look for %s, the file of --auth-note", path);
    if (!S_ISREG(st.st_mode) || st.st_size > 0)
        return err_set(e, ERR_USAGE,
                       "%s is no note, because it is not an empty file. Correct --auth-note", path);
    return 1;
}

void auth_note_update(enum auth_note_state *state, const char *path, bool is_enabled)
{
    enum auth_note_state wanted = is_enabled ? AUTH_NOTE_ENABLED : AUTH_NOTE_DISABLED;
    struct err e;

    if (path[0] == '\0' || *state == wanted)
        return;
    *state = wanted;

    int found = find(path, &e);

    if (is_enabled && (found < 0 || (found == 0 && create(path, &e) != 0)))
        log_warn("auth.note_not_kept", LOG_S("error", e.text),
                 LOG_S("effect", "if the data is lost, no note keeps this server from starting "
                                 "empty and without a password"),
                 LOG_S("do", "let the server write the file of --auth-note, or set "
                             "initial-cluster-state to existing, and restart it"));
    if (!is_enabled && (found < 0 || (found > 0 && durable_file_remove(AT_FDCWD, path, &e) != 0)))
        log_warn("auth.note_not_removed", LOG_S("error", e.text),
                 LOG_S("do", "remove the note, or correct --auth-note"));
}

int auth_note_check_founding(const struct options *o, struct err *e)
{
    int found = o->auth_note[0] != '\0' && o->auth_root_hash[0] == '\0' ? find(o->auth_note, e) : 0;

    if (found <= 0)
        return found;
    return err_set(e, ERR_USAGE,
                   "this server has had a password, but %s has no data. Mount its disk, join the "
                   "other members (see repair.md), or run copse service restore BACKUP. For an "
                   "empty store without passwords, remove %s",
                   o->data_dir, o->auth_note);
}
