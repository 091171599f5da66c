/* Which modes are saved for files that may have to return. */
#include "deliver/destination/saved_edits.h"
#include "deliver/destination/way_back.h"
#include "deliver/destination/written_names.h"
#include "rig.h"

#include <errno.h>
#include <linux/capability.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define CLOSED_MISSING_MAX 65536

static struct destination d;
static struct err e;
static bool is_disk_broken;

ssize_t fgetxattr(int fd, const char *name, void *value, size_t size)
{
    if (!is_disk_broken)
        return syscall(SYS_fgetxattr, fd, name, value, size);
    errno = EIO;
    return -1;
}

/* Root reads any file, unless it puts its capabilities aside. */
static void obey_modes(bool obeys)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};

    ck_assert_int_eq(syscall(SYS_capget, &header, sets), 0);
    sets[0].effective = obeys ? 0 : sets[0].permitted;
    ck_assert_int_eq(syscall(SYS_capset, &header, sets), 0);
}

static void setup(void)
{
    static const struct delivery_settings settings = {.dest = "dest"};

    enter_home();
    sh("mkdir -m 700 dest dest/dir; touch dest/key; chmod 600 dest/key");
    ck_assert_int_eq(destination_open(&d, &settings, &e), 0);
    ck_assert_int_eq(written_names_add(&d.spared, SPAN("dir"), &e), 0);
    ck_assert_int_eq(written_names_add(&d.spared, SPAN("key"), &e), 0);
}

static void teardown(void)
{
    is_disk_broken = false;
    obey_modes(false);
    destination_close(&d);
    leave_home();
}

TEST_DEFAULTS(.setup = setup, .teardown = teardown);

enum { TOP, DIRECTORY, KEY, LAST, OVER, NODES };
enum saved_file { CLOSED, RIGHTS };

static mode_t saved_mode(enum saved_file file, size_t node)
{
    static const struct tree_node content[NODES] = {
        [TOP] = {.key = SPAN("/web"), .is_dir = true, .count = NODES},
        [DIRECTORY] = {.key = SPAN("/web/dir"), .is_dir = true, .count = 1},
        [KEY] = {.key = SPAN("/web/key"), .count = 1},
        [LAST] = {.key = SPAN("/web/last"), .count = 1},
        [OVER] = {.key = SPAN("/web/over"), .count = 1}};
    struct files_rights rights[NODES] = {0};

    if (file == CLOSED)
        ck_assert_int_eq(way_back_read_closed(&d, content, rights, &e), 0);
    else
        ck_assert_int_eq(way_back_read_rights(&d, content, rights, &e), 0);

    mode_t mode = rights[node].mode & ACCESSPERMS;

    for (size_t i = 0; i < NODES; i++)
        files_rights_fini(&rights[i]);
    return mode;
}

static int save(enum saved_file file)
{
    return file == CLOSED ? way_back_save_closed(&d, &e) : way_back_save_rights(&d, true, &e);
}

TEST(the_top_directory_is_not_among_the_closed_files)
{
    ck_assert(save(CLOSED) == 0 && save(RIGHTS) == 0);
    ck_assert_uint_eq(saved_mode(CLOSED, TOP), 0);
    ck_assert_uint_eq(saved_mode(CLOSED, DIRECTORY), 0700);
    ck_assert_uint_eq(saved_mode(RIGHTS, TOP), 0700);
}

TEST(only_a_file_that_is_closed_to_us_is_saved_without_its_acl)
{
    is_disk_broken = true;
    ck_assert_int_ne(save(CLOSED), 0);
    ck_assert_uint_eq(saved_mode(CLOSED, KEY), 0);
    is_disk_broken = false;
    sh("chmod 200 dest/key");
    obey_modes(true);
    ck_assert_int_eq(save(CLOSED), 0);
    ck_assert_uint_eq(saved_mode(CLOSED, KEY), 0200);
    ck_assert_int_ne(save(RIGHTS), 0);
    ck_assert_uint_eq(saved_mode(RIGHTS, KEY), 0);
}

TEST(what_cannot_be_read_is_not_saved_as_absent)
{
    ck_assert_int_eq(save(RIGHTS), 0);
    sh("chmod 0 .dest.copse/rights; echo edit >dest/key");
    obey_modes(true);
    ck_assert_int_eq(save(RIGHTS), -EACCES);
    ck_assert_int_eq(way_back_read_rights(&d, NULL, NULL, &e), -EACCES);
    ck_assert_int_eq(state_file_write(destination_state(&d), "sums", SPAN(""), &e), 0);
    ck_assert_int_eq(saved_edits_store(&d, &e), 0);
    sh("chmod 200 dest/key");
    ck_assert_int_eq(saved_edits_store(&d, &e), -EACCES);
    ck_assert_int_eq(saved_edits_add_taken(&d, &e), 0); /* it is saved already */
    ck_assert_int_eq(saved_edits_forget(&d, &e), 0);
    ck_assert_int_eq(saved_edits_add_taken(&d, &e), -EACCES);
}

static void add_private_file(struct buf *out, struct span path)
{
    state_file_add_text(out, path);
    state_file_add_number(out, false); /* no directory */
    state_file_add_number(out, 0600);
    state_file_add_number(out, geteuid());
    state_file_add_number(out, getegid());
    state_file_add_text(out, SPAN("")); /* no ACLs */
    state_file_add_text(out, SPAN(""));
}

/* Files that are in place do not count. */
TEST(only_so_many_removed_files_are_remembered_as_closed, .times = 2)
{
    enum saved_file file = _i;
    SCOPED(buf) bytes = {0};

    state_file_add_number(&bytes, 1); /* the format */
    add_private_file(&bytes, SPAN("key"));
    for (int i = 1; i < CLOSED_MISSING_MAX; i++)
        add_private_file(&bytes, SPAN("gone"));
    add_private_file(&bytes, SPAN("last"));
    add_private_file(&bytes, SPAN("over"));
    ck_assert_int_eq(state_file_write(destination_state(&d), file == CLOSED ? "closed" : "rights",
                                      buf_as_span(&bytes), &e),
                     0);
    ck_assert_int_eq(save(file), 0);
    ck_assert_uint_eq(saved_mode(file, LAST), 0600);
    ck_assert_uint_eq(saved_mode(file, OVER), file == CLOSED ? 0 : 0600);
}

static int read_saved(enum saved_file file, struct span bytes)
{
    static const struct tree_node top = {.key = SPAN("/web"), .is_dir = true, .count = 1};
    SCOPED(files_rights) rights = {0};

    ck_assert_int_eq(
        state_file_write(destination_state(&d), file == CLOSED ? "closed" : "rights", bytes, &e),
        0);
    return file == CLOSED ? way_back_read_closed(&d, &top, &rights, &e)
                          : way_back_read_rights(&d, &top, &rights, &e);
}

TEST(saved_rights_that_are_cut_short_or_of_another_format_are_damaged, .times = 2)
{
    enum saved_file file = _i;
    SCOPED(buf) bytes = {0};

    state_file_add_number(&bytes, 1); /* the format */

    size_t empty_bytes = bytes.len;

    add_private_file(&bytes, SPAN("gone"));
    for (size_t count = 0; count <= bytes.len; count++)
        ck_assert_int_eq(read_saved(file, span_make(bytes.ptr, count)),
                         count == empty_bytes || count == bytes.len ? 0 : ERR_MALFORMED);
    bytes.ptr[0] = 2;
    ck_assert_int_eq(read_saved(file, buf_as_span(&bytes)), ERR_MALFORMED);
    /* Saving must not replace the only record of a removed private file. */
    ck_assert_int_eq(save(file), file == CLOSED ? ERR_MALFORMED : 0);
}
