/* Content as files and directories: see files.h. */
#include "cli/pull/files.h"

#include "base/durable_file.h"
#include "base/file.h"
#include "base/mem.h"
#include "cli/tree/key_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#define OPEN_EXISTING (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
#define ACL           "system.posix_acl_access"

/* Appends each name in the directory with a NUL. Returns 0 or -errno. */
static int list_names(int dir, struct buf *names)
{
    struct dirent **entries;
    int count = scandirat(dir, ".", &entries, NULL, alphasort);

    if (count < 0)
        return -errno;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;

        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            buf_add(names, name, strlen(name) + 1);
        free(entries[i]);
    }
    free(entries);
    return 0;
}

/* The status that the file of `node` must have, if it has `status` without the options. */
static struct stat wanted_status(const struct files *f, const struct content *node,
                                 struct stat status)
{
    const struct files_access *access = f->access;

    if (access->has_user)
        status.st_uid = access->user;
    if (access->has_group)
        status.st_gid = access->group;
    if (!access->has_mode)
        return status;
    status.st_mode = (status.st_mode & S_IFMT) | access->mode;
    if (node->is_dir)
        status.st_mode |= (access->mode & (S_IRUSR | S_IRGRP | S_IROTH)) >> 2;
    if (node->is_dir && node == f->content && geteuid() != 0)
        status.st_mode |= S_IWUSR; /* only root can move a read-only directory */
    return status;
}

/* ---- comparing ---- */

struct walk {
    struct files *files;
    struct buf path; /* below the top */
    size_t depth;
    struct err *e;
};

static int refuse(const struct walk *w, const char *problem)
{
    if (w->depth == 0)
        return err_set(w->e, ERR_USAGE, "%s", problem);
    return content_refuse(buf_as_span(&w->path), problem, w->e);
}

static int check_names(const struct content *top, struct err *e)
{
    for (const struct content *node = top + 1; node < top + top->count; node++) {
        struct span name = content_name(node);

        if (name.len == 0 || span_eq(name, SPAN(".")) || span_eq(name, SPAN("..")) ||
            memchr(name.ptr, '\0', name.len) != NULL)
            return content_refuse(node->key, "no file can have this name", e);
        if (name.len > NAME_MAX)
            return content_refuse(node->key, "the name is too long for a file (255 bytes)", e);
        if (key_path_depth(node->key) - key_path_depth(top->key) > FILES_DEPTH_MAX)
            return content_refuse(node->key, "is more than 100 levels deep", e);
    }
    return 0;
}

/* Returns 0 or -errno. */
static int compare_node(struct files *f, const struct content *node, int fd)
{
    struct files_found *found = &f->found[node - f->content];
    ssize_t acl_bytes = fgetxattr(fd, ACL, NULL, 0);
    struct buf bytes = {0};

    if (fstat(fd, &found->status) != 0)
        return -errno;
    if (acl_bytes > 0) {
        buf_reserve(&found->acl, (size_t)acl_bytes);
        acl_bytes = fgetxattr(fd, ACL, found->acl.ptr, (size_t)acl_bytes);
        if (acl_bytes < 0)
            return -errno;
        found->acl.len = (size_t)acl_bytes;
    }
    if (node->is_dir || (uint64_t)found->status.st_size != node->value.len)
        return 0;

    int rc = file_read_fd(fd, node->value.len, &bytes);

    found->has_same_bytes = rc == 0 && span_eq(buf_as_span(&bytes), node->value);
    buf_fini(&bytes);
    return rc;
}

static int compare_name(struct walk *w, int dir, const char *name);

static int compare_directory(struct walk *w, int dir)
{
    size_t path_bytes = w->path.len;
    struct buf names = {0};
    int rc = list_names(dir, &names);

    if (rc != 0)
        return refuse(w, strerror(-rc));
    w->depth++;
    for (size_t at = 0; rc == 0 && at < names.len; at += strlen(names.ptr + at) + 1) {
        buf_printf(&w->path, "%s%s", path_bytes > 0 ? "/" : "", names.ptr + at);
        buf_add(&w->files->paths, buf_cstr(&w->path), w->path.len + 1);
        rc = compare_name(w, dir, names.ptr + at);
        w->path.len = path_bytes;
    }
    w->depth--;
    buf_fini(&names);
    return rc;
}

/* Why a file cannot be replaced, or NULL. */
static const char *obstacle(const struct walk *w, const struct statx *status)
{
    bool is_dir = S_ISDIR(status->stx_mode);

    if (S_ISLNK(status->stx_mode))
        return "is a symbolic link, which pull does not replace";
    if (!is_dir && !S_ISREG(status->stx_mode))
        return "is a special file, which pull does not replace";
    if ((status->stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
        return "is a mount point; " FILES_NOT_REPLACEABLE;
    if (w->depth == 0 && is_dir != w->files->content->is_dir)
        return is_dir ? "is a directory, but the content is one file"
                      : "is a file, but the key is a directory; use --format or --render";
    return w->depth > FILES_DEPTH_MAX ? "was not written by pull" : NULL;
}

static int compare_name(struct walk *w, int dir, const char *name)
{
    struct statx status;

    if (statx(dir, name, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &status) != 0)
        return errno == ENOENT ? 0 : refuse(w, strerror(errno));

    const char *problem = obstacle(w, &status);

    if (problem != NULL)
        return refuse(w, problem);

    const struct content *node = content_find(w->files->content, buf_as_span(&w->path));
    bool is_dir = S_ISDIR(status.stx_mode);
    int fd = openat(dir, name, OPEN_EXISTING), rc = 0;

    if (fd < 0)
        return refuse(w, strerror(errno));
    if (node != NULL && node->is_dir == is_dir)
        rc = compare_node(w->files, node, fd);
    else
        w->files->differ = true;
    if (rc != 0)
        rc = refuse(w, strerror(-rc));
    else if (is_dir)
        rc = compare_directory(w, fd);
    close(fd);
    return rc;
}

static bool is_as_wanted(const struct files *f, size_t i)
{
    const struct stat *is = &f->found[i].status;
    struct stat wanted = wanted_status(f, &f->content[i], *is);

    if (is->st_mode != wanted.st_mode || is->st_uid != wanted.st_uid || is->st_gid != wanted.st_gid)
        return false;
    return f->content[i].is_dir ? S_ISDIR(is->st_mode) : f->found[i].has_same_bytes;
}

int files_compare(struct files *f, int dir, const char *name, struct err *e)
{
    struct walk w = {.files = f, .e = e};
    int rc = check_names(f->content, e);

    f->found = mem_zalloc(f->content->count * sizeof(*f->found));
    if (rc == 0)
        rc = compare_name(&w, dir, name);
    for (size_t i = 0; i < f->content->count && !f->differ; i++)
        f->differ = !is_as_wanted(f, i);
    buf_fini(&w.path);
    return rc;
}

void files_fini(struct files *f)
{
    for (size_t i = 0; f->found != NULL && i < f->content->count; i++)
        buf_fini(&f->found[i].acl);
    mem_free(f->found);
    buf_fini(&f->paths);
}

/* ---- writing ---- */

static int cannot(const char *verb, const struct content *node, int errnum, struct err *e)
{
    content_refuse(node->key, strerror(errnum), e);
    return err_wrap(e, "cannot %s", verb);
}

/* `extra` is added to the mode. */
static int set_access(const struct files *f, const struct content *node, int fd, mode_t extra,
                      struct err *e)
{
    const struct files_found *found = &f->found[node - f->content];
    struct stat is;

    if (fstat(fd, &is) != 0)
        return cannot("write", node, errno, e);

    struct stat wanted = wanted_status(f, node, found->status.st_mode != 0 ? found->status : is);

    if ((is.st_uid != wanted.st_uid || is.st_gid != wanted.st_gid) &&
        fchown(fd, wanted.st_uid, wanted.st_gid) != 0)
        return cannot("set the owner", node, errno, e);
    /* Without its ACL, the same mode would give the rights of the mask to the group. */
    if (found->acl.len > 0 && fsetxattr(fd, ACL, found->acl.ptr, found->acl.len, 0) != 0)
        return cannot("keep the ACL", node, errno, e);
    if (fchmod(fd, (wanted.st_mode & ALLPERMS) | extra) != 0)
        return cannot("set the mode", node, errno, e);
    return 0;
}

static int fill_file(const struct files *f, const struct content *node, int fd, struct err *e)
{
    const struct files_found *found = &f->found[node - f->content];
    const struct timespec times[] = {found->status.st_atim, found->status.st_mtim};
    int rc = file_write_fd(fd, node->value);

    if (rc == 0 && found->has_same_bytes && futimens(fd, times) != 0)
        rc = -errno;
    return rc != 0 ? cannot("write", node, -rc, e) : 0;
}

static int write_node(const struct files *f, const struct content *node, int dir, const char *name,
                      struct err *e);

static int fill_directory(const struct files *f, const struct content *node, int fd, struct err *e)
{
    int rc = set_access(f, node, fd, S_IRWXU, e); /* new files may inherit its group */

    for (const struct content *child = node + 1; rc == 0 && child < node + node->count;
         child += child->count) {
        struct span name = content_name(child);
        char text[NAME_MAX + 1];

        snprintf(text, sizeof(text), "%.*s", (int)name.len, name.ptr);
        rc = write_node(f, child, fd, text, e);
    }
    return rc;
}

static int write_node(const struct files *f, const struct content *node, int dir, const char *name,
                      struct err *e)
{
    if (node->is_dir && mkdirat(dir, name, ACCESSPERMS) != 0)
        return cannot("write", node, errno, e);

    int flags = node->is_dir ? OPEN_EXISTING : O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    int fd = openat(dir, name, flags, DEFFILEMODE);

    if (fd < 0)
        return cannot("write", node, errno, e);

    int rc = node->is_dir ? fill_directory(f, node, fd, e) : fill_file(f, node, fd, e);

    if (rc == 0)
        rc = set_access(f, node, fd, 0, e);

    int closed = durable_file_close(fd);

    return rc == 0 && closed != 0 ? cannot("write", node, -closed, e) : rc;
}

int files_write(const struct files *f, int dir, const char *name, struct err *e)
{
    return write_node(f, f->content, dir, name, e);
}

/* ---- removing ---- */

static int remove_below(int dir, const char *name, size_t depth)
{
    if (unlinkat(dir, name, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR || depth > FILES_DEPTH_MAX)
        return -errno;

    int fd = openat(dir, name, OPEN_EXISTING | O_DIRECTORY);
    struct buf names = {0};

    if (fd < 0)
        return -errno;
    (void)fchmod(fd, S_IRWXU); /* if this fails and matters, the next step says so */

    int rc = list_names(fd, &names);

    for (size_t at = 0; rc == 0 && at < names.len; at += strlen(names.ptr + at) + 1)
        rc = remove_below(fd, names.ptr + at, depth + 1);
    buf_fini(&names);
    close(fd);
    return rc == 0 && unlinkat(dir, name, AT_REMOVEDIR) != 0 ? -errno : rc;
}

int files_remove(int dir, const char *name)
{
    return remove_below(dir, name, 0);
}
