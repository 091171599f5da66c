/* What is on the disk: see observation.h. */
#include "deliver/destination/observation.h"

#include "base/crc32c.h"
#include "base/file.h"
#include "client/tree/key_path.h"
#include "deliver/destination/plan.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NO_DEPTH SIZE_MAX

struct walk {
    struct file_walk at;
    const struct observer *how;
    const struct plan_input *input;
    struct observation *out;
    size_t replaced_depth; /* of the directory around the entry that a file replaces; or NO_DEPTH */
};

/* ---- the files of others ---- */

/* `path` is that of the directory `name`, and is restored. It stops once the result is known. What
 * cannot be read counts as a file. */
static void look_inside(const struct ignored *ignored, int dir, const char *name, struct buf *path,
                        struct observed_inside *out)
{
    const size_t path_bytes = path->len;
    SCOPED(buf) names = {0};
    int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    buf_char(path, '/');
    if (fd < 0 || key_path_depth(buf_as_span(path)) > FILES_DEPTH_MAX ||
        file_tree_list(fd, &names) != 0)
        *out = (struct observed_inside){.has_files = true};
    else if (names.len == 0 && !ignored_by_options(ignored, buf_as_span(path)))
        out->is_all_ignored = false;
    for (struct span rest = buf_as_span(&names);
         rest.len > 0 && (out->is_all_ignored || !out->has_files);) {
        const struct span child = span_cut(&rest, '\0');

        out->is_empty = false;
        path->len = path_bytes + 1;
        buf_span(path, child);
        if (ignored_has(ignored, buf_cstr(path)))
            out->has_files = true;
        else
            look_inside(ignored, fd, child.ptr, path, out);
    }
    path->len = path_bytes;
    if (fd >= 0)
        close(fd);
}

static bool is_of_another_pull(const struct file_walk *at)
{
    char state[NAME_MAX + 16];

    snprintf(state, sizeof(state), ".%s.copse", at->name);
    return faccessat(at->dir, state, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static void describe_others(struct walk *w, struct observed_file *f, bool is_needed)
{
    const struct plan_rules *rules = &w->input->rules;
    bool is_dir = S_ISDIR(f->status.stx_mode);
    bool is_ignored = ignored_has(&rules->ignored, f->entry.path.ptr);
    SCOPED(buf) path = {0};

    buf_span(&path, f->entry.path);
    /* With --shared, an inspection reports no files of others. */
    if (is_dir && !is_needed &&
        (is_ignored || (rules->is_shared && rules->purpose == PLAN_INSPECT))) {
        f->inside.has_files = true;
    } else if (is_dir) {
        f->inside = (struct observed_inside){.is_empty = true, .is_all_ignored = true};
        look_inside(&rules->ignored, w->at.dir, w->at.name, &path, &f->inside);
    }
    f->is_adoptable = rules->others == OTHERS_ALL_ADOPTED && !is_ignored &&
                      observed_can_be_copied(f) && !is_of_another_pull(&w->at) &&
                      (!is_dir || (f->inside.has_files && !f->inside.is_all_ignored));

    const bool facts[] = {is_dir, f->inside.has_files, f->inside.is_all_ignored};
    uint32_t *sum = &w->out->others_status;

    *sum = crc32c(crc32c(*sum, f->entry.path.ptr, f->entry.path.len + 1), facts, sizeof(facts));
}

/* ---- the target of a link ---- */

/* Returns the permissions that the directories on the way to `target` deny. Those that also hold
 * the `link` do not count, because they protect its replacement too. */
static mode_t denied_bits(char *target, struct span link, gid_t group)
{
    mode_t denied = 0;

    for (char *slash = strchr(target + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        struct stat dir = {0};

        *slash = '\0';
        if (!key_path_is_below(link, span_of(target)) &&
            (stat(target, &dir) != 0 || (dir.st_mode & S_IXOTH) == 0))
            denied |= S_IRWXO | ((dir.st_mode & S_IXGRP) != 0 && dir.st_gid == group ? 0 : S_IRWXG);
        *slash = '/';
    }
    return denied;
}

/* Those who could read a path through its link must be able to read the file, and nobody else. */
static void read_target(const struct walk *w, const struct tree_node *key, struct observed_file *f)
{
    SCOPED(buf) link = {0};
    char target[PATH_MAX];
    struct stat status;

    buf_printf(&link, "%s/%s", w->how->path, f->entry.path.ptr);
    if (realpath(buf_cstr(&link), target) == NULL || stat(target, &status) != 0 ||
        (key->is_dir ? !S_ISDIR(status.st_mode) : !S_ISREG(status.st_mode)))
        return;

    int fd = open(target, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

    if (fd >= 0 && files_rights_read(fd, &f->rights) == 0)
        f->rights.mode &= ACCESSPERMS & ~denied_bits(target, buf_as_span(&link), status.st_gid);
    else
        f->rights.mode = 0;
    if (fd >= 0)
        close(fd);
}

/* ---- reading ---- */

static bool take_earlier(const struct observation *earlier, struct observed_file *f)
{
    const struct observed_file *old =
        earlier != NULL ? path_table_find(&earlier->files, f->entry.path) : NULL;

    if (old == NULL || !old->has_key_bytes || !file_tree_is_untouched(&old->status, &f->status) ||
        old->status.stx_mode != f->status.stx_mode || old->status.stx_uid != f->status.stx_uid ||
        old->status.stx_gid != f->status.stx_gid)
        return false;
    files_rights_copy(&f->rights, &old->rights);
    f->sum = old->sum;
    f->has_key_bytes = true;
    return true;
}

/* Returns 0 or -errno. */
static int read_open_file(int fd, const struct tree_node *key, struct observed_file *f,
                          struct buf *bytes)
{
    size_t max_bytes = (size_t)OBSERVATION_MAX_MIB << 20;
    int rc = files_rights_read(fd, &f->rights);

    if (rc != 0 || S_ISDIR(f->status.stx_mode))
        return rc;
    if (key != NULL && key->value.len == f->status.stx_size && key->value.len > max_bytes)
        max_bytes = key->value.len;
    rc = f->status.stx_size > max_bytes ? -EFBIG : file_read_fd(fd, max_bytes, bytes);
    f->has_key_bytes =
        rc == 0 && key != NULL && !key->is_dir && span_eq(buf_as_span(bytes), key->value);
    return rc;
}

/* Returns 0 or -errno. */
static int read_file(const struct walk *w, const struct tree_node *key, struct observed_file *f)
{
    const struct statx *status = &f->status;
    SCOPED(buf) bytes = {0};
    int rc;

    if (S_ISLNK(status->stx_mode)) {
        rc = file_tree_read(w->at.dir, w->at.name, S_IFLNK, PATH_MAX, &bytes);
        if (key != NULL && w->input->rules.adopts)
            read_target(w, key, f);
    } else {
        int fd = file_tree_open(w->at.dir, w->at.name);

        f->rights = (struct files_rights){
            .mode = status->stx_mode & ALLPERMS, .user = status->stx_uid, .group = status->stx_gid};
        rc = fd < 0 ? -errno : read_open_file(fd, key, f, &bytes);
        if (fd >= 0)
            close(fd);
    }

    const uint64_t fields[] = {status->stx_ino, status->stx_size,
                               (uint64_t)status->stx_mtime.tv_sec, status->stx_mtime.tv_nsec};

    f->is_large = rc == -EFBIG;
    f->is_forbidden = rc == -EACCES;
    if (!S_ISDIR(status->stx_mode))
        f->sum = rc == 0 ? ledger_sum(f->entry.path, status->stx_mode & S_IFMT, buf_as_span(&bytes))
                         : ledger_sum(f->entry.path, 0, span_make(fields, sizeof(fields)));
    return f->is_large || f->is_forbidden ? 0 : rc;
}

static int examine(struct walk *w, const struct tree_node *key, struct observed_file *f,
                   struct err *e)
{
    mode_t mode = f->status.stx_mode;

    if (w->how->only_status || !(S_ISREG(mode) || S_ISLNK(mode) || S_ISDIR(mode)))
        return 0;

    int rc = take_earlier(w->how->earlier, f) ? 0 : read_file(w, key, f);

    f->has_own_bytes =
        rc == 0 && ledger_has_written(w->input->ledger, f->entry.path, &f->status, f->sum);
    return rc == 0 ? 0 : file_walk_refuse(&w->at, strerror(-rc), e);
}

/* ---- walking ---- */

static void add_own_status(struct observation *out, const struct observed_file *f)
{
    const struct statx *s = &f->status;
    const uint64_t fields[] = {s->stx_ino, s->stx_size, (uint64_t)s->stx_ctime.tv_sec,
                               s->stx_ctime.tv_nsec};
    uint32_t sum = crc32c(out->own_status, f->entry.path.ptr, f->entry.path.len + 1);

    sum = crc32c(sum, fields, sizeof(fields));
    out->own_status = sum != 0 ? sum : 1;
}

/* The type that the path is to get, as far as that is known before the plan; or 0. */
static mode_t wanted_type(const struct plan_input *in, const struct tree_node *key,
                          struct span path)
{
    const struct saved_file *saved = in->before != NULL && in->before->has_edits
                                         ? path_table_find(&in->before->files, path)
                                         : NULL;

    if ((key != NULL && !key->is_dir) || (saved != NULL && saved->is_edit && saved->type != 0))
        return S_IFREG;
    return key != NULL || (saved != NULL && S_ISDIR(saved->type)) ? S_IFDIR : 0;
}

/* The report names each file in such a directory, unless it has been closed to us since. */
static bool was_found_empty(const struct walk *w, struct span path)
{
    return ledger_has_sum(w->input->ledger, ledger_sum_of_empty(path)) &&
           faccessat(w->at.dir, w->at.name, R_OK | X_OK, AT_EACCESS) == 0;
}

static int visit(struct walk *w, struct err *e)
{
    const struct plan_input *in = w->input;
    struct observed_file *f = path_table_add(&w->out->files, buf_as_span(&w->at.path), sizeof(*f));
    const struct span path = f->entry.path;
    const struct tree_node *key = in->content != NULL ? content_find(in->content, path) : NULL;
    const enum ledger_owner owner = ledger_get(in->ledger, path).owner;
    const mode_t wanted = wanted_type(in, key, path);

    f->status = w->at.status;
    if (w->at.depth <= w->replaced_depth)
        w->replaced_depth = NO_DEPTH;
    if (ignored_by_options(&in->rules.ignored, path) ||
        (path.len == 0 && S_ISREG(wanted) && w->at.descends)) { /* the plan refuses such a top */
        w->at.descends = false;
        return 0;
    }

    bool is_listed = path.len == 0 || owner != OWNER_OTHERS;
    bool is_needed = wanted != 0 || w->replaced_depth != NO_DEPTH;

    if (owner == OWNER_PULL || (is_listed && !in->rules.is_shared))
        add_own_status(w->out, f);
    if (!is_listed) {
        bool may_take =
            in->rules.others == OTHERS_REPLACED_IF_NEEDED || in->rules.others == OTHERS_ALL_ADOPTED;

        describe_others(w, f, is_needed);
        is_needed = S_ISDIR(wanted) || (is_needed && may_take) || f->is_adoptable;
        w->at.descends = w->at.descends && (is_needed || was_found_empty(w, path));
    }
    if (S_ISREG(wanted) && w->replaced_depth == NO_DEPTH)
        w->replaced_depth = w->at.depth;
    return is_listed || is_needed ? examine(w, key, f, e) : 0;
}

int observation_make(struct observation *out, const struct observer *how,
                     const struct plan_input *input, struct err *e)
{
    struct walk w = {.how = how, .input = input, .out = out, .replaced_depth = NO_DEPTH};
    int rc = 0;

    *out = (struct observation){0};
    file_walk_begin(&w.at, how->dir, input->rules.name);
    while (rc == 0 && file_walk_next(&w.at))
        rc = visit(&w, e);
    rc = file_walk_end(&w.at, rc, e);
    if (rc != 0)
        out->own_status = ~out->own_status | 1;
    return rc;
}

void observation_fini(struct observation *seen)
{
    for (struct observed_file *f = path_table_top(&seen->files); f != NULL; f = path_entry_next(f))
        files_rights_fini(&f->rights);
    path_table_fini(&seen->files);
}
