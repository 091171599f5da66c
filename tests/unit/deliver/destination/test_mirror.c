/* What a mirror takes for its own, and what it leaves to others. */
#include "deliver/destination/mirror.h"
#include "rig.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

static struct ledger ledger;
static int here;
static struct err e;
static int stuck_errno;

/* A fake that cannot remove the name `stuck`, because root can remove any. */
int unlinkat(int dir, const char *name, int flags)
{
    if (stuck_errno == 0 || strcmp(name, "stuck") != 0)
        return (int)syscall(SYS_unlinkat, dir, name, flags);
    errno = stuck_errno;
    return -1;
}

static void setup(void)
{
    enter_home();
    here = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ledger = (struct ledger){0};
}

static void teardown(void)
{
    stuck_errno = 0;
    ledger_fini(&ledger);
    close(here);
    leave_home();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

static struct mirror_end at(const char *name)
{
    return (struct mirror_end){here, name};
}

static void pull_has_written(const char *paths)
{
    for (struct span rest = span_of(paths); rest.len > 0;)
        ledger_set_owner(&ledger, span_cut(&rest, ' '), OWNER_PULL);
}

static enum ledger_owner owner_of(const char *path)
{
    return ledger_get(&ledger, span_of(path)).owner;
}

/* PATHS is all that is in the directory TOP, in order. */
static void has(const char *top, const char *paths)
{
    SCOPED(buf) text = {0};

    buf_printf(&text,
               "found=$(find %s -mindepth 1 -printf '%%P\\n' | LC_ALL=C sort | xargs); "
               "case $found in %s) ;; *) echo \"$found\" >&2; false; esac",
               top, paths);
    sh(buf_cstr(&text));
}

TEST(a_lookalike_does_not_count_as_written)
{
    const struct statx file = {.stx_mode = S_IFREG | 0644, .stx_size = 3, .stx_mtime = {5, 6}};
    const struct statx dir = {.stx_mode = S_IFDIR | 0755};
    const struct statx begun = {.stx_mode = S_IFDIR | S_ISVTX | 0700, .stx_uid = geteuid()};
    struct statx files[] = {file, file, file, file}, dirs[] = {begun, begun, begun};

    ck_assert(mirror_has_written(&file, &file) && mirror_has_written(&dir, &begun));
    files[0].stx_mode = S_IFLNK | 0644;
    files[1].stx_size++;
    files[2].stx_mtime.tv_sec++;
    files[3].stx_mtime.tv_nsec++;
    for (size_t i = 0; i < CP_COUNT(files); i++)
        ck_assert_msg(!mirror_has_written(&file, &files[i]), "file %zu", i);
    dirs[0].stx_mode = S_IFREG | S_ISVTX | 0700;
    dirs[1].stx_mode = S_IFDIR | 0700;
    dirs[2].stx_uid++;
    for (size_t i = 0; i < CP_COUNT(dirs); i++)
        ck_assert_msg(!mirror_has_written(&dir, &dirs[i]), "directory %zu", i);
}

TEST(a_directory_becomes_ours_only_when_we_write_it)
{
    pull_has_written("dir/a");
    ck_assert(owner_of("dir") == OWNER_SHARED);
    pull_has_written("dir"); /* others have removed it, and pull makes it again */
    ck_assert(owner_of("dir") == OWNER_PULL);
}

static int change_shared(bool is_undo)
{
    const struct mirror_scope scope = {.ledger = &ledger, .is_shared = true};

    return mirror_change(here, &scope, (struct mirror_change){at("before"), at("after"), is_undo},
                         at("dest"), &e);
}

TEST(a_shared_change_stops_at_a_name_that_others_have_taken)
{
    sh("mkdir before after dest; touch before/old dest/old after/a after/m after/z; "
       "ln after/a dest/a; echo theirs >dest/m");
    pull_has_written("a m old z");
    ck_assert_int_ne(change_shared(false), 0);
    sh("grep -q theirs dest/m");
    has("dest", "'a m old'");
    ck_assert(owner_of("a") == OWNER_PULL && owner_of("m") == OWNER_OTHERS);
}

TEST(a_shared_undo_shares_directories_and_replaces_nothing_of_others)
{
    sh("mkdir -p before/dir before/was-dir after dest/dir dest/file dest/was-dir; "
       "touch before/dir/a before/file before/was-dir/b after/was-dir; "
       "echo theirs >dest/was-dir/b");
    pull_has_written("dir dir/a file was-dir was-dir/b");
    ck_assert_int_eq(change_shared(true), 0);
    sh("test -d dest/file && grep -q theirs dest/was-dir/b");
    has("dest", "'dir dir/a file was-dir was-dir/b'");
}

TEST(only_an_equal_file_is_set_aside_once)
{
    bool has_others;

    sh("mkdir -p tree/dir aside/file; touch tree/own tree/file aside/dir tree/same aside/same; "
       "echo 1 >tree/text; echo 2 >aside/text");
    pull_has_written("own");
    ck_assert_int_eq(mirror_set_aside(&ledger, at("tree"), NULL, at("aside"), &has_others, &e), 0);
    ck_assert(has_others);
    has("aside", "'dir dir.'*' file file.'*' same text text.'*");
    sh("test ! -e tree");
}

/* EPERM comes from an immutable file, or from a sticky directory of another user. */
TEST(our_file_is_set_aside_only_if_we_may_not_remove_it, .times = 3)
{
    static const int errnos[] = {EACCES, EPERM, EIO};
    bool has_others, is_forbidden = errnos[_i] != EIO;

    sh("mkdir tree aside; touch tree/own tree/stuck");
    pull_has_written("own stuck");
    stuck_errno = errnos[_i];
    ck_assert_int_eq(mirror_set_aside(&ledger, at("tree"), NULL, at("aside"), &has_others, &e) == 0,
                     is_forbidden);
    ck_assert_int_eq(has_others, is_forbidden);
    has("aside", is_forbidden ? "stuck" : "''");
}
