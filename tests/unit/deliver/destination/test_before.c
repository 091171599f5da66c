/* What is saved of the files that may have to return. */
#include "deliver/destination/destination.h"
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
    ledger_set_owner(&d.ledger, SPAN("dir"), OWNER_PULL);
    ledger_set_owner(&d.ledger, SPAN("key"), OWNER_PULL);
    d.ledger.has_sums = true;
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
enum rights_file { CLOSED, RIGHTS };

static const struct tree_node top = {.key = SPAN("/web"), .is_dir = true, .count = 1};

static mode_t saved_mode(enum rights_file file, size_t node)
{
    static const struct tree_node content[NODES] = {
        [TOP] = {.key = SPAN("/web"), .is_dir = true, .count = NODES},
        [DIRECTORY] = {.key = SPAN("/web/dir"), .is_dir = true, .count = 1},
        [KEY] = {.key = SPAN("/web/key"), .count = 1},
        [LAST] = {.key = SPAN("/web/last"), .count = 1},
        [OVER] = {.key = SPAN("/web/over"), .count = 1}};
    SCOPED(before) saved = {0};

    if (file == CLOSED)
        ck_assert_int_eq(before_read_closed(&saved, destination_state(&d), content, &e), 0);
    else
        ck_assert_int_eq(before_read_rights(&saved, destination_state(&d), &e), 0);

    const struct saved_file *found =
        path_table_find(&saved.files, content_path(content, &content[node]));

    return found != NULL ? found->rights.mode & ACCESSPERMS : 0;
}

static int save_as(enum rights_file file, enum before_saving saving)
{
    struct plan_input input = destination_plan_input(&d, PLAN_INSPECT, NULL, 0);
    const struct state_dir state = destination_state(&d);
    SCOPED(round_survey) survey = {0};
    SCOPED(before) closed = {0};

    input.closed = &closed;
    if ((file == CLOSED && before_read_closed(&closed, state, &top, &e) != 0) ||
        destination_survey(&d, &input, NULL, &survey, &e) != 0)
        return e.code;
    return file == CLOSED ? before_save_closed(state, &survey.plan, &e)
                          : before_save(state, d.parent, &survey.plan, saving, &e);
}

static int save(enum rights_file file)
{
    return save_as(file, BEFORE_UNPROVEN);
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
    ck_assert_int_eq(before_read_rights(&(struct before){0}, destination_state(&d), &e), -EACCES);
    ck_assert_int_eq(save_as(RIGHTS, BEFORE_PROVEN), 0);
    sh("chmod 200 dest/key");
    ck_assert_int_eq(save_as(RIGHTS, BEFORE_PROVEN), -EACCES);
}

static const struct saved_file *find_saved(const struct before *saved, const char *path)
{
    const struct saved_file *file = path_table_find(&saved->files, span_of(path));

    ck_assert_msg(file != NULL, "%s", path);
    return file;
}

TEST(each_kind_of_edit_is_read_as_it_was_saved_also_after_a_second_change, .times = 2)
{
    static const char *const names[] = {"deleted", "dir", "key", "link"};
    const struct base base = {.sum = 1, .rest = 3, .index = 5};
    SCOPED(before) saved = {0};

    for (size_t i = 0; i < CP_COUNT(names); i++) {
        ledger_set_owner(&d.ledger, span_of(names[i]), OWNER_PULL);
        ledger_edit(&d.ledger, span_of(names[i]))->base = base;
    }
    sh("printf edit >dest/key; ln -s key dest/link");
    ck_assert_int_eq(save_as(RIGHTS, BEFORE_PROVEN), 0);
    if (_i == 1) {
        sh("rmdir dest/dir; touch dest/dir; printf later >dest/key");
        ck_assert_int_eq(save_as(RIGHTS, BEFORE_BAKING), 0);
    }
    ck_assert_int_eq(before_read_rights(&saved, destination_state(&d), &e), 0);
    ck_assert_int_eq(before_read_edits(&saved, destination_state(&d), &e), 0);

    const struct saved_file *key = find_saved(&saved, "key"), *dir = find_saved(&saved, "dir");

    ck_assert(key->type == S_IFREG && key->rights.mode == 0600 && base_is_same(key->base, base));
    ck_assert_span_eq(key->bytes, SPAN("edit"), "key");
    ck_assert(dir->type == S_IFDIR && dir->rights.mode == 0700 && !dir->is_edit);
    ck_assert(find_saved(&saved, "deleted")->type == 0 && find_saved(&saved, "deleted")->is_edit);
    ck_assert(find_saved(&saved, "link")->type == S_IFLNK);
    ck_assert_span_eq(find_saved(&saved, "link")->bytes, SPAN("key"), "link");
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
    enum rights_file file = _i;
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

static int read_saved(enum rights_file file, struct span bytes)
{
    SCOPED(before) saved = {0};

    ck_assert_int_eq(
        state_file_write(destination_state(&d), file == CLOSED ? "closed" : "rights", bytes, &e),
        0);
    return file == CLOSED ? before_read_closed(&saved, destination_state(&d), &top, &e)
                          : before_read_rights(&saved, destination_state(&d), &e);
}

TEST(saved_rights_that_are_cut_short_or_of_another_format_are_damaged, .times = 2)
{
    enum rights_file file = _i;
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
