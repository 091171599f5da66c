/* backup: the state of a data directory without the identity of its member. Options, silence and
 * exit status are those of `etcdctl backup`. */
#include "base/hash.h"
#include "base/log.h"
#include "cli/admin/command.h"
#include "cli/admin/source.h"
#include "cluster/membership/etcd_ids.h"

static void on_damaged(const struct err *e)
{
    log_warn("backup.snapshot_damaged", LOG_S("error", e->text),
             LOG_S("effect", "the one before it and the log are tried"));
}

static const char *or_here(const char *dir)
{
    return dir != NULL ? dir : ".";
}

static int back_up(const struct words *w, struct copy_info *info, struct err *e)
{
    struct progress_line line;
    struct source source = {.command = "backup",
                            .path = or_here(words_get(w, "data-dir")),
                            .wal_dir = words_get(w, "wal-dir"),
                            .salvage = words_get(w, "salvage") != NULL,
                            .line = &line};
    struct founder self = {.id = rand_u64() | 1, .name = SPAN("")};
    struct copy_conf conf = {.cluster_id = etcd_cluster_id(&self.id, 1),
                             .member_id = self.id,
                             .n_founders = 1,
                             .founders = &self,
                             .damaged = on_damaged};
    if (words_get(w, "with-v3") != NULL)
        return err_set(e, ERR_USAGE, "--with-v3: copse has no v3 data");
    progress_line_begin(&line, source.command);
    int rv = source_find(&source, e);
    if (rv != 0)
        return rv;
    return source_copy(&source, conf, or_here(words_get(w, "backup-dir")),
                       words_get(w, "backup-wal-dir"), info, e);
}

static int run(const struct words *w, struct err *e)
{
    struct copy_info info;
    int rv = back_up(w, &info, e);
    if (rv != 0) {
        log_error("backup.failed", LOG_S("error", e->text));
        e->code = rv;
        return ADMIN_FAILED;
    }
    log_info("backup.done", LOG_S("dir", or_here(words_get(w, "backup-dir"))),
             LOG_U("snapshot", info.snapshot_index), LOG_U("last", info.last_index));
    return 0;
}

static const struct word_option options[] = {
    {"data-dir", "DIR", "data directory to copy (default: .)"},
    {"wal-dir", "DIR", "directory of the log (default: member/wal in the data directory)"},
    {"salvage", NULL, "read a damaged etcd log up to the damage"},
    {"backup-dir", "DIR", "directory for the copy; empty or new (default: .)"},
    {"backup-wal-dir", "DIR", "directory for the log (default: BACKUP-DIR/member/wal)"},
    {"with-v3", NULL, "refused: there is no v3 data"},
    {.name = NULL},
};

const struct admin_command admin_backup = {
    .name = "backup",
    .usage = "backup --data-dir DIR --backup-dir DIR [options]\n"
             "  copse [options of the client] backup FILE",
    .text = "copy a data directory, or fetch a backup from the cluster",
    .more = "May be run while a member works on the directory: the copy then holds at least all\n"
            "writes that were acknowledged when it began. copse restore makes a data directory of\n"
            "it. The directory may also be one of etcd 2.x or 3.0 to 3.5: stop etcd first.\n"
            "Exit status: 0 success, 1 failure or invalid arguments.\n\n"
            "With FILE, the backup comes over the network. It replaces FILE once it is verified.\n"
            "Exit status: also 2 if no member answers, and 4 if the cluster refuses.",
    .options = options,
    .arguments = 0,
    .usage_status = ADMIN_FAILED,
    .run = run,
};
