#include "server/serve/auth_note.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/disk/datadir.h"

#include <libgen.h>

static int create(const char *path, struct err *e)
{
    char *copy = mem_strdup(path);
    int rv = datadir_make(dirname(copy), e);

    mem_free(copy);
    return rv == 0 ? durable_file_replace(AT_FDCWD, path, SPAN(""), 0600, e) : rv;
}

void auth_note_update(enum auth_note_state *state, const char *path, bool is_enabled)
{
    enum auth_note_state wanted = is_enabled ? AUTH_NOTE_ENABLED : AUTH_NOTE_DISABLED;
    struct err e;

    if (path[0] == '\0' || *state == wanted)
        return;
    *state = wanted;

    int type = file_type(path);

    if (is_enabled && type <= 0 && create(path, &e) != 0)
        log_warn("auth.note_not_kept", LOG_S("error", e.text),
                 LOG_S("effect", "if the data is lost, no note keeps this server from starting "
                                 "empty and without a password"),
                 LOG_S("do", "let the server write the file of --auth-note, or set "
                             "initial-cluster-state to existing, and restart it"));
    if (!is_enabled && type != 0 && durable_file_remove(AT_FDCWD, path, &e) != 0)
        log_warn("auth.note_not_removed", LOG_S("error", e.text), LOG_S("do", "remove that file"));
}

int auth_note_check_founding(const struct options *o, struct err *e)
{
    int type =
        o->auth_note[0] != '\0' && o->auth_root_hash[0] == '\0' ? file_type(o->auth_note) : 0;

    if (type < 0)
        return err_sys(e, -type, "look for %s, the file of --auth-note", o->auth_note);
    if (type == 0)
        return 0;
    return err_set(e, ERR_USAGE,
                   "this server has had a password, but %s has no data. Mount its disk, join the "
                   "other members (see repair.md), or run copse service restore BACKUP. For an "
                   "empty store without passwords, remove %s",
                   o->data_dir, o->auth_note);
}
