#include "server/serve/founding_check.h"

#include "base/file.h"
#include "base/mem.h"
#include "server/serve/auth_note.h"
#include "storage/disk/datadir.h"
#include "storage/disk/diskio.h"
#include "storage/disk/etcd_dir.h"

/* The refusal must not be retried, because a second restore that fails removes the part. */
int founding_check_restore(const struct options *o, struct err *e)
{
    int part = datadir_type(o->data_dir, DATADIR_PART);
    if ((part <= 0 && !file_error_may_pass(part)) || datadir_type(o->data_dir, "member") > 0)
        return 0;
    if (part < 0)
        return err_sys(e, -part, "look into %s", o->data_dir);
    return err_set(e, ERR_USAGE,
                   "a restore into %s has not finished. Repeat it, unless it is still running. To "
                   "give it up and start without any data or passwords, remove " DATADIR_PART
                   " from that directory",
                   o->data_dir);
}

bool founding_check_is_unused_data(const char *name)
{
    struct datadir dir;
    struct err ignored;
    long holder;
    if (!span_ends(span_of(name), SPAN(".copse")) &&
        !(span_ends(span_of(name), SPAN(".etcd")) && datadir_type(name, "member/lineage") > 0))
        return false;
    if (datadir_look(&dir, name, &holder, &ignored) != 0) /* .NAME.copse is the state of pull */
        return name[0] != '.' && datadir_type(name, "member/wal") != 0;
    datadir_close(&dir);
    return holder == 0;
}

struct search {
    const char *own_dir;
    struct err *e;
};

static int refuse_unused_data(void *search, const char *name)
{
    const struct search *s = search;
    if (strcmp(name, s->own_dir) == 0 || !founding_check_is_unused_data(name))
        return 0;
    const char *verb = datadir_type(name, "member/wal") < 0 ? "cannot be read. It may have" : "has";
    return err_set(s->e, ERR_USAGE,
                   "%s %s the data of an earlier run, but the default data directory follows "
                   "--name. Give --data-dir with that directory, or with %s for an empty store",
                   name, verb, s->own_dir);
}

/* A server that chooses its own directory would start empty after a new --name, or in the place of
 * etcd. A working directory that cannot be listed stops nothing. */
static int check_no_data_beside(const struct options *o, bool is_alone, struct err *e)
{
    char *of_etcd = mem_printf("%s.etcd", o->name);
    int rv = etcd_dir_refuse(of_etcd, e);
    mem_free(of_etcd);
    if (rv != 0) {
        err_add(e, ". Then start with that --data-dir, or give a new one for an empty store");
        return e->code = ERR_USAGE;
    }
    if (is_alone && !o->policy.starts_beside_other_data)
        rv = diskio_system.list(NULL, ".", refuse_unused_data, &(struct search){o->data_dir, e});
    return rv == ERR_USAGE ? rv : 0;
}

int founding_check_earlier_data(const struct options *o, bool is_alone, struct err *e)
{
    /* For etcd, a directory without a log is a new one. */
    if (datadir_type(o->data_dir, "member/lineage") > 0 && !o->policy.starts_after_lost_log)
        return err_set(e, ERR_USAGE,
                       "a server has run in %s, but its write-ahead log is gone. Check --wal-dir, "
                       "and see Damaged files in repair.md. To start without the earlier keys and "
                       "passwords, remove the subdirectory member",
                       o->data_dir);
    int rv = o->has_named_data_dir ? check_no_data_beside(o, is_alone, e) : 0;
    return rv == 0 ? auth_note_check_founding(o, e) : rv;
}
