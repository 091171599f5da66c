/* waldir: the link to a log that stands apart: when it is made, and when the start is refused. */
#include "rig.h"

#include "storage/disk/datadir.h"
#include "storage/disk/waldir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEGMENT "0000000000000001-0000000000000001.wal"

static char old[4096];

/* What it does is given relative names, as flags may be. */
static void enter_top(void)
{
    char top[] = "waldir-test-XXXXXX";
    ck_assert_ptr_nonnull(getcwd(old, sizeof(old)));
    ck_assert_ptr_nonnull(mkdtemp(top));
    ck_assert_int_eq(chdir(top), 0);
}

static void leave_top(void)
{
    char here[4096], command[4200];
    ck_assert_ptr_nonnull(getcwd(here, sizeof(here)));
    ck_assert_int_eq(chdir(old), 0);
    snprintf(command, sizeof(command), "rm -r '%s'", here);
    ck_assert_int_eq(system(command), 0);
}

TEST_DEFAULTS(.setup = enter_top, .teardown = leave_top, .unless = UNDER_THREAD_SANITIZER);

static void make(const char *command)
{
    ck_assert_int_eq(system(command), 0);
}

static void refused(const char *wal_dir, int code, const char *words)
{
    struct err e = {0};
    ck_assert_int_eq(waldir_settle("d", wal_dir, &e), code);
    ck_assert_msg(strstr(e.text, words) != NULL, "%s", e.text);
}

static void settled(const char *wal_dir)
{
    struct err e = {0};
    ck_assert_msg(waldir_settle("d", wal_dir, &e) == 0, "%s", e.text);
}

static bool leads_to(const char *name)
{
    char *is = realpath("d/member/wal", NULL), *want = realpath(name, NULL);
    bool same = is != NULL && want != NULL && strcmp(is, want) == 0;
    free(is);
    free(want);
    return same;
}

static void open_and_close(void)
{
    struct datadir d;
    struct err e = {0};
    ck_assert_msg(datadir_open(&d, "d", &e) == 0, "%s", e.text);
    datadir_close(&d);
}

TEST(link_is_made_once)
{
    settled("");
    ck_assert_int_eq(access("d", F_OK), -1);
    settled("x/y/");
    ck_assert(leads_to("x/y"));
    settled("x/y"); /* before the lock is there, and behind it */
    open_and_close();
    ck_assert_int_eq(access("x/y/lock", F_OK), 0);
    settled("x/y");
    settled("");
    open_and_close();
}

TEST(own_directory_stays)
{
    open_and_close();
    settled("d/member/wal");
    struct stat st;
    ck_assert_int_eq(lstat("d/member/wal", &st), 0);
    ck_assert(S_ISDIR(st.st_mode));
    ck_assert_int_eq(access("d/member/wal/lock", F_OK), -1);
}

TEST(empty_log_gives_way)
{
    make("mkdir -p d/member/wal");
    settled("x");
    ck_assert(leads_to("x"));
}

/* The lock is left of a start that got no further: for a port that was taken, or no room. */
TEST(after_a_start_that_failed)
{
    open_and_close();
    settled("x");
    ck_assert(leads_to("x"));
    settled("");
    open_and_close();
    settled("x");
}

TEST(log_elsewhere)
{
    make("mkdir -p d/member/wal z && touch d/member/wal/" SEGMENT);
    refused("x", ERR_USAGE, "the write-ahead log is in d/member/wal, not in --wal-dir ");
    make("rm -r d/member/wal && ln -s ../../z d/member/wal");
    refused("x", ERR_USAGE, "/z, not in --wal-dir ");
    make("rm -r d && touch x/" SEGMENT);
    refused("x", ERR_USAGE, "has the write-ahead log of a member");
    make("mkdir -p d/member/snap"); /* restored apart */
    settled("x");
    make("rm -r d && touch f");
    refused("f", -ENOTDIR, "there is a file of that name");
    refused("f", -ENOTDIR, "; check --data-dir and --wal-dir");
}

/* Older versions left such a link after a start with a mistyped --wal-dir. */
TEST(a_link_to_no_log_is_named_and_stays)
{
    settled("mistyped");
    make("mkdir x && touch x/" SEGMENT);
    refused("x", ERR_USAGE, "move d/member/wal away");
    ck_assert(leads_to("mistyped"));
}

TEST(a_link_is_undone_unless_a_server_uses_it)
{
    struct datadir d;
    settled("x");
    waldir_undo_link("d");
    ck_assert_int_eq(access("d/member", F_OK), -1);
    settled("y");
    ck_assert_int_eq(datadir_open(&d, "d", NULL), 0);
    waldir_undo_link("d");
    ck_assert(leads_to("y"));
    datadir_close(&d);
    waldir_undo_link("d");
    ck_assert(!waldir_is_linked("d"));
}

TEST(a_link_to_a_log_stays_unless_another_server_uses_that_log)
{
    struct datadir other;
    ck_assert_int_eq(waldir_settle("other", "x", NULL), 0);
    make("mkdir -p d/member/snap && touch x/" SEGMENT);
    settled("x");
    waldir_undo_link("d");
    ck_assert(leads_to("x"));
    ck_assert_int_eq(datadir_open(&other, "other", NULL), 0);
    waldir_undo_link("d");
    ck_assert(!waldir_is_linked("d"));
    datadir_close(&other);
}

/* The link would lead to the directory that it is in, and its lock be that of the member. */
TEST(not_into_itself)
{
    refused("d/member", ERR_USAGE, "give another directory");
    ck_assert_int_eq(access("d/member/wal", F_OK), -1);
    settled("d/member/wal");
    open_and_close();
}

TEST(not_mounted)
{
    settled("x");
    open_and_close();
    make("mv x away");
    refused("", -ENOENT, "is its disk mounted?");
    refused("x", -ENOENT, "is its disk mounted?");
    long holder;
    struct datadir d;
    struct err e = {0};
    ck_assert_int_eq(datadir_look(&d, "d", &holder, &e), -ENOENT);
    ck_assert_msg(strstr(e.text, "is its disk mounted?") != NULL, "%s", e.text);
    make("mkdir x");
    refused("", ERR_USAGE, "without a write-ahead log: is its disk mounted?");
    refused("x", ERR_USAGE, "without a write-ahead log: is its disk mounted?");
    make("touch x/" SEGMENT); /* made by hand, before there were locks */
    settled("");
}

TEST(locked_for_others)
{
    struct datadir a, b;
    struct err e = {0};
    settled("x");
    ck_assert_int_eq(datadir_open(&a, "d", &e), 0);
    make("mkdir -p o/member && ln -s ../../x o/member/wal");
    ck_assert_int_eq(datadir_open(&b, "o", &e), ERR_LOCKED);
    ck_assert_msg(strstr(e.text, "o/member/wal/lock: in use by process") != NULL, "%s", e.text);
    datadir_close(&a);
    ck_assert_int_eq(datadir_open(&b, "o", &e), 0);
    datadir_close(&b);
}

TEST(a_link_that_was_made_by_hand_may_lead_to_an_empty_directory)
{
    make("mkdir -p d/member x && ln -s ../../x d/member/wal");
    settled("");
}

TEST(only_a_log_without_a_rival_is_advised_to_move)
{
    struct err e = {0};
    make("mkdir -p d/member/wal && touch d/member/wal/" SEGMENT);
    ck_assert_int_eq(waldir_try("d", "x", &e), ERR_USAGE);
    ck_assert_msg(strstr(e.text, "make that directory") != NULL, "%s", e.text);
    ck_assert_int_eq(access("x", F_OK), -1);
    refused("x", ERR_USAGE, "to move it, mv ");
    make("touch x/" SEGMENT);
    refused("x", ERR_USAGE, "there are two write-ahead logs");
}

TEST(snapshots_need_a_log_in_one_of_both_places)
{
    make("mkdir -p d/member/snap");
    ck_assert_int_eq(waldir_check_not_lost("d", "x", &(struct err){0}), 0);
    make("touch d/member/snap/0000000000000001-0000000000000005.jsonl");
    ck_assert_int_eq(waldir_check_not_lost("d", "", &(struct err){0}), ERR_CORRUPT);
    ck_assert_int_eq(waldir_check_not_lost("d", "x", &(struct err){0}), ERR_CORRUPT);
    make("mkdir x && touch x/" SEGMENT);
    ck_assert_int_eq(waldir_check_not_lost("d", "x", &(struct err){0}), 0);
    make("mv x d/member/wal");
    ck_assert_int_eq(waldir_check_not_lost("d", "x", &(struct err){0}), 0);
}
