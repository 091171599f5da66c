/* restore: a new data directory from a backup, from another data directory, of etcd too, or from
 * one snapshot. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/proto/peer_url.h"
#include "cli/admin/command.h"
#include "cli/admin/source.h"
#include "cluster/membership/initial_cluster.h"
#include "data/codec/command.h"

#include <inttypes.h>
#include <stdio.h>

static const char *text_or(const struct words *w, const char *name, const char *fallback)
{
    const char *text = words_get(w, name);
    return text != NULL && text[0] != '\0' ? text : fallback;
}

/* Who the new member is, and the others. */
struct identity {
    struct initial_cluster initial;
    const struct founder *self;
};

static int take_urls(const char *text, struct span *urls, unsigned *n, struct err *e)
{
    struct span rest = span_of(text);
    struct buf why = {0};
    int rv = 0;
    for (*n = 0; rv == 0 && rest.len > 0; (*n)++) {
        struct span url = span_cut(&rest, ',');
        if (*n == COMMAND_MEMBER_URLS)
            rv = err_set(e, ERR_USAGE, "--initial-advertise-peer-urls: more than %d",
                         COMMAND_MEMBER_URLS);
        else if (!peer_url_check(url, &why))
            rv = err_set(e, ERR_USAGE, "--initial-advertise-peer-urls: %s", buf_cstr(&why));
        else
            urls[*n] = peer_url_trim(url);
    }
    buf_fini(&why);
    return rv;
}

static int identify(const struct words *w, struct identity *id, struct err *e)
{
    const char *urls_text = text_or(w, "initial-advertise-peer-urls", "http://localhost:2380");
    const char *name = text_or(w, "name", "default"),
               *cluster = text_or(w, "initial-cluster", NULL);
    struct span token = span_of(text_or(w, "initial-cluster-token", "etcd-cluster"));
    struct span urls[COMMAND_MEMBER_URLS];
    struct buf alone = {0};
    unsigned n;
    int rv = take_urls(urls_text, urls, &n, e);
    for (unsigned i = 0; rv == 0 && cluster == NULL && i < n; i++)
        buf_printf(&alone, "%s%s=%.*s", i > 0 ? "," : "", name, (int)urls[i].len, urls[i].ptr);
    if (rv == 0 && cluster == NULL)
        cluster = buf_cstr(&alone);
    if (rv == 0)
        rv = initial_cluster_parse(&id->initial, cluster, token, "initial-cluster", e);
    if (rv == 0)
        rv = initial_cluster_self(&id->initial, cluster, span_of(name), urls, n, &id->self, e);
    buf_fini(&alone);
    return rv;
}

static void on_damaged(const struct err *e)
{
    fprintf(stderr, "copse: restore: %s; the snapshot before it and the log are tried\n", e->text);
}

static int restore(const struct words *w, const struct identity *id, const char *dir,
                   struct copy_info *info, struct err *e)
{
    struct progress_line line;
    struct source source = {.command = "restore",
                            .path = w->argument,
                            .wal_dir = text_or(w, "wal-dir", NULL),
                            .salvage = words_get(w, "salvage") != NULL,
                            .line = &line};
    progress_line_begin(&line, source.command);
    int rv = source_find(&source, e);
    if (rv != 0)
        return rv;
    /* Two members have not always applied the same entries: each would restore other data. */
    if (source.kind == SOURCE_ETCD && id->initial.n > 1)
        return err_set(e, ERR_FOREIGN,
                       "%s is the directory of one member; run copse backup --data-dir %s "
                       "--backup-dir NEW once, then restore NEW on every machine",
                       w->argument, w->argument);
    struct copy_conf conf = {
        .cluster_id = id->initial.cluster_id,
        .member_id = id->self->id,
        .raise_index = source.kind != SOURCE_ETCD && words_get(w, "keep-index") == NULL,
        .n_founders = id->initial.n,
        .founders = id->initial.founders,
        .damaged = on_damaged};
    return source_copy(&source, conf, dir, NULL, info, e);
}

static int run(const struct words *w, struct err *e)
{
    struct identity id = {.self = NULL};
    struct copy_info info;
    struct buf dir = {0};
    int rv = w->argument != NULL
                 ? identify(w, &id, e)
                 : err_set(e, ERR_USAGE, "name the backup, snapshot or directory to restore");
    if (rv == 0) {
        buf_printf(&dir, "%s.copse", text_or(w, "name", "default"));
        rv = restore(w, &id, text_or(w, "data-dir", buf_cstr(&dir)), &info, e);
    }
    if (rv == 0)
        printf("restored up to entry %" PRIu64 " into %s: member %" PRIx64 " of cluster %" PRIx64
               "\n",
               info.last_index, text_or(w, "data-dir", buf_cstr(&dir)), id.self->id,
               id.initial.cluster_id);
    else if (rv != ERR_USAGE)
        fprintf(stderr, "copse: restore: %s\n", e->text);
    buf_fini(&dir);
    initial_cluster_fini(&id.initial);
    return rv == 0 ? 0 : ADMIN_FAILED;
}

static const struct word_option options[] = {
    {"data-dir", "DIR", "directory to make; empty or new (default: NAME.copse)"},
    {"wal-dir", "DIR", "log of the backup (default: BACKUP/member/wal)"},
    {"keep-index", NULL, "keep the index; only if the backup has the newest data"},
    {"salvage", NULL, "read a damaged etcd log up to the damage"},
    {"name", "NAME", "name of the new member (default: default)"},
    {"initial-cluster", "NAME=URL,...", "all members of the new cluster (default: this one)"},
    {"initial-cluster-token", "TOKEN", "token of the new cluster (default: etcd-cluster)"},
    {"initial-advertise-peer-urls", "URLS", "peer URLs (default: http://localhost:2380)"},
    {.name = NULL},
};

const struct admin_command admin_restore = {
    .name = "restore",
    .usage = "restore [options] BACKUP|ETCD-DIR|SNAPSHOT --data-dir DIR",
    .text = "make a new data directory from a backup, a snapshot or etcd's data",
    .more =
        "For a cluster, run it for each member with its own name and URLs. Use the same backup,\n"
        "--initial-cluster and token for all. Start each server with the flags of its restore.\n"
        "BACKUP is the file or the directory that copse backup has written.\n"
        "ETCD-DIR is the data directory of etcd 2.x or 3.0 to 3.5. Stop etcd first.\n"
        "The index grows by 100000000, so that clients that have seen later changes read\n"
        "everything again. The index of etcd's data stays.\n"
        "Exit status: 0 success, 1 failure, 2 invalid arguments.",
    .options = options,
    .arguments = 1,
    .usage_status = ADMIN_USAGE,
    .run = run,
};
