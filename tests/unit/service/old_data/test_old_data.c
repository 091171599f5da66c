/* Old data is set aside while one look at a file fails. */
#include "service/old_data.h"
#include "test.h"

#include "base/durable_file.h"
#include "base/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static int looks_left; /* the look that brings this to 0 fails */

/* Replaces the C library's function, for paths that need no directory. */
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int fstatat(int dir CP_UNUSED, const char *path, struct stat *status, int flags)
{
    if (--looks_left == 0) {
        errno = ESTALE;
        return -1;
    }
    return (flags & AT_SYMLINK_NOFOLLOW) != 0 ? lstat(path, status) : stat(path, status);
}

struct host {
    char *top, *data, *wal;
};

static void touch(const char *path)
{
    ck_assert_int_eq(durable_file_replace(AT_FDCWD, path, SPAN(""), 0600, NULL), 0);
}

/* Makes a directory with the empty directories data and wal, and enters it. */
static struct host host_begin(void)
{
    struct host h = {.top = mem_strdup("/tmp/copse-old-data-XXXXXX")};

    ck_assert(mkdtemp(h.top) != NULL && chdir(h.top) == 0);
    ck_assert(mkdir("data", 0700) == 0 && mkdir("wal", 0700) == 0);
    h.data = mem_printf("%s/data", h.top);
    h.wal = mem_printf("%s/wal", h.top);
    return h;
}

static int remove_one(const char *path, const struct stat *status CP_UNUSED, int kind CP_UNUSED,
                      struct FTW *place CP_UNUSED)
{
    return remove(path);
}

static void host_end(struct host *h)
{
    ck_assert(chdir("/") == 0 && nftw(h->top, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
    mem_free(h->top);
    mem_free(h->data);
    mem_free(h->wal);
}

static size_t count(const char *pattern)
{
    glob_t found;
    size_t n = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;

    globfree(&found);
    return n;
}

static const struct {
    bool has_member, has_log;
} layouts[] = {{true, true}, {true, false}, {false, true}};

TEST(nothing_stays_behind_after_a_success, .times = CP_COUNT(layouts))
{
    bool has_member = layouts[_i].has_member, has_log = layouts[_i].has_log, has_failed = true;
    int failing = 0;

    while (has_failed) {
        struct host h = host_begin();
        struct err e;
        bool has_moved = false;

        if (has_member)
            ck_assert(mkdir("data/member", 0700) == 0 && symlink(h.wal, "data/member/wal") == 0);
        if (has_log)
            touch("wal/1.wal");
        looks_left = ++failing;

        int rc = old_data_set_aside(h.data, h.wal, &has_moved, NULL, &e);

        has_failed = looks_left <= 0;
        looks_left = 0;
        if (rc != 0) {
            ck_assert(has_failed);
            ck_assert_int_eq(old_data_set_aside(h.data, h.wal, &has_moved, NULL, &e), 0);
        }
        ck_assert(has_moved);
        ck_assert_uint_eq(count("data/member") + count("wal/*.wal"), 0);
        ck_assert_uint_eq(count("wal/old-*/1.wal"), has_log);
        ck_assert_uint_eq(count("data/old-*/member/wal/1.wal"), has_member && has_log);
        host_end(&h);
    }
    ck_assert_int_gt(failing, 5);
}

TEST(a_host_without_data_has_nothing_to_move, .times = 2)
{
    struct host h = host_begin();
    struct err e;
    bool has_moved = true;

    ck_assert(_i == 0 || rmdir("wal") == 0);
    ck_assert_int_eq(old_data_set_aside(h.data, h.wal, &has_moved, NULL, &e), 0);
    ck_assert(!has_moved);
    ck_assert_uint_eq(count("*/old-*"), 0);
    host_end(&h);
}

TEST(a_log_in_the_data_directory_moves_with_it, .times = 2)
{
    struct host h = host_begin();
    struct err e;
    bool has_moved = true;

    ck_assert(old_data_set_aside(h.data, NULL, &has_moved, NULL, &e) == 0 && !has_moved);
    ck_assert(mkdir("data/member", 0700) == 0 && mkdir("data/member/wal", 0700) == 0);
    touch("data/member/wal/1.wal");
    /* It may be there although the settings name another directory. */
    ck_assert(old_data_set_aside(h.data, _i == 0 ? NULL : h.wal, &has_moved, NULL, &e) == 0 &&
              has_moved);
    ck_assert_uint_eq(count("data/old-*/member/wal/1.wal"), 1);
    host_end(&h);
}

TEST(old_data_without_its_link_gets_one)
{
    struct host h = host_begin();
    struct err e;
    bool has_moved = false;

    ck_assert_int_eq(mkdir("data/member", 0700), 0);
    touch("wal/1.wal");
    ck_assert_int_eq(old_data_set_aside(h.data, h.wal, &has_moved, NULL, &e), 0);
    ck_assert_uint_eq(count("data/old-*/member/wal/1.wal"), 1);
    host_end(&h);
}

TEST(a_move_replaces_no_file_that_it_cannot_examine)
{
    struct host h = host_begin();
    struct err e;

    touch("data/a");
    touch("data/b");
    looks_left = 1;
    ck_assert_int_eq(old_data_move("data/a", "data/b", &e), -ESTALE);
    ck_assert_int_eq(old_data_move("data/a", "data/b", &e), -EEXIST);
    ck_assert_uint_eq(count("data/?"), 2);
    host_end(&h);
}

#define TAKEN_S 100

TEST(old_data_shares_no_directory_with_earlier_data, .times = 3)
{
    static const struct {
        const char *dir, *suffix;
    } places[] = {{"data", ""}, {"data", ".part"}, {"wal", "-wal"}};
    struct host h = host_begin();
    struct err e;
    bool has_moved = false;

    for (time_t first = time(NULL), at = first; at < first + TAKEN_S; at++) {
        char stamp[32];
        struct tm utc;

        strftime(stamp, sizeof(stamp), "%Y%m%d-%H%M%S", gmtime_r(&at, &utc));

        char *place = mem_printf("%s/old-%s%s", places[_i].dir, stamp, places[_i].suffix);
        char *content = mem_printf("%s/earlier", place);

        ck_assert(mkdir(place, 0700) == 0 && mkdir(content, 0700) == 0);
        mem_free(content);
        mem_free(place);
    }
    ck_assert_int_eq(mkdir("data/member", 0700), 0);
    ck_assert_int_eq(old_data_set_aside(h.data, h.wal, &has_moved, NULL, &e), 0);
    ck_assert_uint_eq(count("*/old-*"), TAKEN_S + 2);
    host_end(&h);
}

TEST(a_member_behind_a_link_is_refused)
{
    struct host h = host_begin();
    struct err e;

    ck_assert_int_eq(symlink(h.wal, "data/member"), 0);
    ck_assert_int_eq(old_data_check(h.data, NULL, &e), ERR_FOREIGN);
    ck_assert(unlink("data/member") == 0 && mkdir("data/member", 0700) == 0);
    ck_assert_int_eq(old_data_check(h.data, NULL, &e), 0);
    host_end(&h);
}

TEST(a_log_behind_a_link_must_be_in_the_settings)
{
    struct host h = host_begin();
    struct err e;

    ck_assert(mkdir("data/member", 0700) == 0 && mkdir("data/member/wal", 0700) == 0);
    ck_assert_int_eq(old_data_check(h.data, NULL, &e), 0);
    ck_assert(rmdir("data/member/wal") == 0 && symlink(h.wal, "data/member/wal") == 0);
    ck_assert_int_eq(old_data_check(h.data, h.wal, &e), 0);
    ck_assert_int_eq(old_data_check(h.data, NULL, &e), ERR_FOREIGN);
    ck_assert_int_eq(old_data_check(h.data, h.top, &e), ERR_FOREIGN);
    ck_assert_int_eq(rmdir("wal"), 0); /* a lost disk has no log to leave behind */
    ck_assert_int_eq(old_data_check(h.data, NULL, &e), 0);
    host_end(&h);
}
