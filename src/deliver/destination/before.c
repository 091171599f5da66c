/* The files as they were before a change: see before.h. */
#include "deliver/destination/before.h"

#include "deliver/destination/copies.h"
#include "deliver/destination/plan.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define RIGHTS "rights"
#define CLOSED "closed"
#define EDITS  "edits"
#define LARGE  "edits.large" /* a directory with a hard link to each file that is too large */

#define RIGHTS_FORMAT 1
#define IS_LARGE      ((mode_t)1 << 16) /* in the mode of an edit */

/* Beyond that, the files that were removed first are forgotten. */
#define CLOSED_MISSING_MAX 65536

/* ---- the records ---- */

/* One entry of either file. `mode` has the type. */
struct record {
    struct span path, acl, default_acl, bytes;
    struct base base;
    mode_t mode;
    uid_t user;
    gid_t group;
};

static void add_rights(struct buf *out, const struct record *record)
{
    state_file_add_text(out, record->path);
    state_file_add_number(out, S_ISDIR(record->mode));
    state_file_add_number(out, record->mode & ALLPERMS);
    state_file_add_number(out, record->user);
    state_file_add_number(out, record->group);
    state_file_add_text(out, record->acl);
    state_file_add_text(out, record->default_acl);
}

static struct reader begin_rights(const struct buf *file)
{
    struct reader r = {.rest = buf_as_span(file)};

    r.wrong = state_file_take_number(&r, RIGHTS_FORMAT) != RIGHTS_FORMAT;
    return r;
}

/* Both return false at the end, and where the file is damaged. */
static bool take_rights(struct reader *r, struct record *out)
{
    if (r->rest.len == 0)
        return false;
    *out = (struct record){.path = state_file_take_text(r)};
    out->mode = state_file_take_number(r, 1) != 0 ? S_IFDIR : S_IFREG;
    out->mode |= (mode_t)state_file_take_number(r, ALLPERMS);
    out->user = (uid_t)state_file_take_number(r, UINT32_MAX);
    out->group = (gid_t)state_file_take_number(r, UINT32_MAX);
    out->acl = state_file_take_text(r);
    out->default_acl = state_file_take_text(r);
    return !r->wrong && !r->short_of;
}

static bool take_edit(struct reader *r, struct record *out)
{
    if (r->rest.len == 0)
        return false;
    *out = (struct record){.path = state_file_take_text(r)};
    out->base = base_decode(r);
    out->acl = state_file_take_text(r);
    out->mode = (mode_t)state_file_take_number(r, IS_LARGE | UINT16_MAX);
    out->user = (uid_t)state_file_take_number(r, UINT32_MAX);
    out->group = (gid_t)state_file_take_number(r, UINT32_MAX);
    out->bytes = state_file_take_text(r);
    return !r->wrong && !r->short_of;
}

static void add_edit(struct buf *out, const struct record *record)
{
    state_file_add_text(out, record->path);
    base_encode(out, record->base);
    state_file_add_text(out, record->acl);
    state_file_add_number(out, record->mode);
    state_file_add_number(out, record->user);
    state_file_add_number(out, record->group);
    state_file_add_text(out, record->bytes);
}

/* ---- reading ---- */

static struct saved_file *add_file(struct before *out, const struct record *record)
{
    struct saved_file *file = path_table_add(&out->files, record->path, sizeof(*file));

    files_rights_fini(&file->rights);
    file->rights = (struct files_rights){
        .mode = record->mode & ALLPERMS, .user = record->user, .group = record->group};
    buf_span(&file->rights.acl, record->acl);
    buf_span(&file->rights.default_acl, record->default_acl);
    file->type = record->mode & S_IFMT;
    file->has_rights = true;
    return file;
}

static int read_rights(struct before *out, struct state_dir state, const char *name,
                       const struct tree_node *only, struct err *e)
{
    struct err why;
    struct record record;
    int rc = state_file_read(state, name, &out->rights_file, &why);

    if (rc != 0)
        buf_clear(&out->rights_file);

    struct reader r = begin_rights(&out->rights_file);

    while (take_rights(&r, &record)) {
        if (only == NULL || content_find(only, record.path) != NULL)
            add_file(out, &record);
    }
    if (rc == 0)
        rc = state_file_check_end(&r, state, name, &why);
    return rc == 0 || rc == -ENOENT ? 0 : err_set(e, rc, "%s", why.text);
}

int before_read_rights(struct before *out, struct state_dir state, struct err *e)
{
    return read_rights(out, state, RIGHTS, NULL, e);
}

int before_read_closed(struct before *out, struct state_dir state, const struct tree_node *content,
                       struct err *e)
{
    int rc = read_rights(out, state, CLOSED, content, e);

    if (rc == ERR_MALFORMED)
        err_add(e, "; remove it, and check the mode of each deleted file that returns");
    return rc;
}

/* A file of others needs its directories, also if `rights` is damaged. */
static void mark_directories(const struct saved_file *file)
{
    for (struct saved_file *dir = path_entry_parent(file); dir != NULL && !dir->is_edit;
         dir = path_entry_parent(dir)) {
        dir->has_rights = dir->has_rights && S_ISDIR(dir->type);
        dir->type = S_IFDIR;
        dir->holds_others = true;
    }
}

int before_read_edits(struct before *out, struct state_dir state, struct err *e)
{
    struct record record;

    out->has_edits = state_file_may_exist(state, EDITS);
    if (out->has_edits && state_file_read_or_empty(state, EDITS, &out->edits_file, e) != 0)
        return e->code;
    for (struct reader r = {.rest = buf_as_span(&out->edits_file)}; take_edit(&r, &record);) {
        struct saved_file *file = add_file(out, &record);

        file->rights.mode &= ACCESSPERMS;
        file->is_edit = true;
        file->is_large = (record.mode & IS_LARGE) != 0;
        file->base = record.base;
        file->bytes = record.bytes;
        file->sum = ledger_sum(record.path, file->type, record.bytes);
        if (base_is_none(record.base))
            mark_directories(file);
    }
    return 0;
}

void before_fini(struct before *before)
{
    for (struct saved_file *f = path_table_top(&before->files); f != NULL; f = path_entry_next(f))
        files_rights_fini(&f->rights);
    path_table_fini(&before->files);
    buf_fini(&before->rights_file);
    buf_fini(&before->edits_file);
}

/* ---- saving ---- */

struct saver {
    struct state_dir state;
    int parent;
    const struct round_plan *plan;
    enum before_saving saving;
    struct before old;
    struct buf rights, edits;
    bool has_directories; /* that are edits, or taken. They count only if `edits` exists */
};

static void saver_fini(struct saver *s)
{
    before_fini(&s->old);
    buf_fini(&s->rights);
    buf_fini(&s->edits);
}

static struct record record_of(const struct round_step *step)
{
    const struct observed_file *found = step->found;
    struct record record = {.path = step->entry.path, .base = step->known.base};

    if (step->is_taken)
        record.base = (struct base){0};
    if (found == NULL)
        return record;
    record.mode = found->status.stx_mode;
    record.user = found->status.stx_uid;
    record.group = found->status.stx_gid;
    if (!S_ISLNK(record.mode)) {
        record.acl = buf_as_span(&found->rights.acl);
        record.default_acl = buf_as_span(&found->rights.default_acl);
    }
    return record;
}

/* Returns 0 or -errno. */
static int link_large(const struct saver *s, const struct file_place *from, struct span path,
                      struct buf *link)
{
    buf_printf(link, LARGE "/%016" PRIx64 COPIES_SUFFIX, ledger_sum(path, 0, SPAN("")));

    struct span name = span_of(buf_cstr(link));
    int dir = file_tree_open_directory_of(s->state.fd, &name);
    int rc = dir < 0 ? -errno : files_remove(dir, name.ptr);

    if (rc == 0 && (linkat(from->dir, from->name, dir, name.ptr, 0) != 0 || !file_tree_sync(dir)))
        rc = -errno;
    if (dir >= 0)
        close(dir);
    return rc;
}

/* Returns 0 or -errno. A large file that cannot be linked needs no saving, because a change that
 * would replace it fails when it keeps its copy. */
static int save_edit(struct saver *s, const struct round_step *step)
{
    struct record record = record_of(step);
    SCOPED(file_place) place = {0};
    SCOPED(buf) bytes = {0};
    int rc = 0;

    if (step->found != NULL)
        rc = file_place_open(&place, s->parent, s->plan->input.rules.name, record.path);
    if (rc == 0 && step->found != NULL && step->found->is_large) {
        record.mode |= IS_LARGE;
        rc = link_large(s, &place, record.path, &bytes);
        if (rc == -EXDEV || rc == -EPERM)
            return 0;
    } else if (rc == 0 && step->found != NULL) {
        rc = file_tree_read(place.dir, place.name, record.mode, step->found->status.stx_size,
                            &bytes);
    }
    record.bytes = buf_as_span(&bytes);
    add_edit(&s->edits, &record);
    return rc;
}

/* Whether the path differs from what the way back gives it, in more than its rights. */
static bool needs_saving(const struct saver *s, const struct round_step *step)
{
    bool is_unknown = step->is_ours && base_is_none(step->known.base) &&
                      !S_ISDIR(plan_found_type(step)) && !step->found->has_own_bytes;

    if (step->is_taken || is_unknown)
        return true;
    return s->saving != BEFORE_BAKING &&
           (step->is_edited || (step->added_bits != 0 && S_ISREG(plan_found_type(step))));
}

/* During a bake, the saved type of a path stays, and a directory of the earlier change is none of
 * the way back. */
static bool saves_rights(const struct saver *s, const struct round_step *step)
{
    const struct saved_file *old = path_table_find(&s->old.files, step->entry.path);
    const mode_t type = plan_found_type(step);

    if (!step->is_ours || !(S_ISREG(type) || S_ISDIR(type)))
        return false;
    if (s->saving != BEFORE_BAKING)
        return true;
    return old != NULL && old->has_rights ? old->type == type : step->is_taken || S_ISREG(type);
}

static int save_step(struct saver *s, const struct round_step *step, struct err *e)
{
    const struct saved_file *old = path_table_find(&s->old.files, step->entry.path);
    const mode_t type = plan_found_type(step);
    bool is_released = step->known.base.rest == BASE_RELEASED;
    int rc = step->is_ours && step->found->is_forbidden ? -EACCES : 0;

    if (saves_rights(s, step)) {
        struct record record = record_of(step);

        record.mode &= is_released ? ~step->added_bits : ~(mode_t)0;
        add_rights(&s->rights, &record);
    }
    if (rc == 0 && needs_saving(s, step) && !is_released && (old == NULL || !old->is_edit)) {
        s->has_directories = s->has_directories || S_ISDIR(type);
        if (type == 0 || S_ISREG(type) || S_ISLNK(type))
            rc = save_edit(s, step);
    }
    if (rc == 0)
        return 0;
    content_refuse(step->entry.depth > 0 ? step->entry.path : span_of(s->plan->input.rules.name),
                   strerror(-rc), e);
    return e->code = rc;
}

static void keep_old_rights(struct saver *s)
{
    struct record record;

    for (struct reader r = begin_rights(&s->old.rights_file); take_rights(&r, &record);) {
        const struct round_step *step = plan_find(s->plan, record.path);

        if ((step == NULL || !saves_rights(s, step)) &&
            (s->saving == BEFORE_BAKING || S_ISREG(record.mode)))
            add_rights(&s->rights, &record);
    }
}

static int read_old(struct saver *s, struct err *e)
{
    struct err why;
    int rc = s->saving != BEFORE_PROVEN ? before_read_rights(&s->old, s->state, &why) : 0;

    if (rc != 0 && rc != ERR_MALFORMED)
        return err_set(e, rc, "%s", why.text);
    if (s->saving == BEFORE_BAKING && before_read_edits(&s->old, s->state, e) != 0)
        return e->code;
    buf_span(&s->edits, buf_as_span(&s->old.edits_file));
    s->has_directories = s->old.has_edits;
    return 0;
}

int before_save(struct state_dir state, int parent, const struct round_plan *plan,
                enum before_saving saving, struct err *e)
{
    SCOPED(saver) s = {.state = state, .parent = parent, .plan = plan, .saving = saving};
    const struct round_step *step = plan_top(plan);

    if (read_old(&s, e) != 0)
        return e->code;
    state_file_add_number(&s.rights, RIGHTS_FORMAT);
    while (step != NULL) {
        /* After SIGHUP, a directory in place of a file must not return, nor what is in it. */
        bool is_dropped = step->known.base.rest == BASE_RELEASED && step->is_edited &&
                          S_ISDIR(plan_found_type(step));

        if (!is_dropped && save_step(&s, step, e) != 0)
            return e->code;
        step = is_dropped ? path_entry_after(step) : path_entry_next(step);
    }
    keep_old_rights(&s);
    if (state_file_update(state, RIGHTS, buf_as_span(&s.rights), e) != 0)
        return e->code;
    if (s.edits.len == 0 && !s.has_directories)
        return before_forget_edits(state, e);
    return state_file_update(state, EDITS, buf_as_span(&s.edits), e);
}

static bool is_own_file_or_directory(const struct round_step *step)
{
    return step != NULL && step->is_ours &&
           (S_ISREG(plan_found_type(step)) || S_ISDIR(plan_found_type(step)));
}

int before_save_closed(struct state_dir state, const struct round_plan *plan, struct err *e)
{
    const struct buf *old = &plan->input.closed->rights_file;
    SCOPED(buf) bytes = {0};
    struct record record;

    state_file_add_number(&bytes, RIGHTS_FORMAT);

    const size_t empty_bytes = bytes.len;
    size_t room = CLOSED_MISSING_MAX;

    for (const struct round_step *s = path_entry_next(plan_top(plan)); s != NULL;
         s = path_entry_next(s)) {
        if (!is_own_file_or_directory(s) || (s->found->status.stx_mode & S_IROTH) != 0)
            continue;
        record = record_of(s);
        if (s->known.is_program) /* if the file returns, its key decides anew on that x */
            record.mode &= ~(mode_t)(S_IXUSR | S_IXGRP | S_IXOTH);
        add_rights(&bytes, &record);
    }
    for (struct reader r = begin_rights(old); room > 0 && take_rights(&r, &record);) {
        if (!is_own_file_or_directory(plan_find(plan, record.path))) {
            add_rights(&bytes, &record);
            room--;
        }
    }
    if (old->len == 0 ? bytes.len == empty_bytes : span_eq(buf_as_span(&bytes), buf_as_span(old)))
        return 0;
    return state_file_write(state, CLOSED, buf_as_span(&bytes), e);
}

int before_forget_rights(struct state_dir state, struct err *e)
{
    return state_file_remove(state, RIGHTS, e);
}

int before_forget_edits(struct state_dir state, struct err *e)
{
    if (state_file_may_exist(state, EDITS) && state_file_remove(state, EDITS, e) != 0)
        return e->code;

    int rc = state_file_may_exist(state, LARGE) ? files_remove(state.fd, LARGE) : 0;

    return rc == 0 ? 0 : err_sys(e, -rc, "remove %s/" LARGE, state.path);
}
