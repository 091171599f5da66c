/* target: a run that was interrupted does not block the next one; one that is under way does. */

#include "base/check.h"
#include "cli/admin/target.h"
#include "test.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static char top[64];

static void make_top(void)
{
    strcpy(top, "target-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(top));
}

static void run(const char *command)
{
    char line[256];
    snprintf(line, sizeof(line), "cd %s && %s", top, command);
    ck_assert_msg(system(line) == 0, "%s", line);
}

static void remove_top(void)
{
    char line[96];
    snprintf(line, sizeof(line), "rm -r %s", top);
    ck_assert_int_eq(system(line), 0);
}

TEST_DEFAULTS(.setup = make_top, .teardown = remove_top);

static int begin(struct target *t, bool apart, struct err *e)
{
    char dir[80], log[80];
    snprintf(dir, sizeof(dir), "%s/b", top);
    snprintf(log, sizeof(log), "%s/log", top);
    return target_begin(t, dir, apart ? log : NULL, false, e);
}

static void write_into(const struct target *t)
{
    char command[512];
    snprintf(command, sizeof(command), "echo 1 >%s/1.wal && echo 1 >%s/1.jsonl", t->wal, t->snap);
    ck_assert_int_eq(system(command), 0);
}

TEST(after_an_interruption, .times = 2)
{
    struct target t;
    struct err e = {.code = 0};
    int ready[2];
    char byte;
    bool apart = _i == 1;
    ck_assert_int_eq(pipe(ready), 0);
    pid_t pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid == 0) {
        if (begin(&t, apart, &e) != 0)
            _exit(1);
        write_into(&t);
        if (write(ready[1], "x", 1) != 1)
            _exit(1);
        for (;;)
            pause();
    }
    ck_assert_int_eq(read(ready[0], &byte, 1), 1);
    int under_way = begin(&t, apart, &e);
    target_abort(&t);
    kill(pid, SIGKILL);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    ck_assert_int_eq(under_way, ERR_LOCKED);
    ck_assert_msg(strstr(e.text, "another backup or restore is writing there") != NULL, "%s",
                  e.text);
    run("test -e b/member.part/snap/1.jsonl");

    ck_assert_msg(begin(&t, apart, &e) == 0, "%s", e.text);
    run("! find . -name '1.*' | grep .");
    write_into(&t);
    ck_assert_msg(target_commit(&t, &e) == 0, "%s", e.text);
    run(apart ? "test \"$(find b log -type f | sort | xargs)\" = 'b/member/snap/1.jsonl log/1.wal'"
              : "test \"$(find b -type f | sort | xargs)\" = "
                "'b/member/snap/1.jsonl b/member/wal/1.wal'");
    run("! find . -name '*.part' | grep .");
    ck_assert_int_eq(begin(&t, apart, &e), ERR_USAGE);
    target_abort(&t);
    run("test -e b/member/snap/1.jsonl");
    close(ready[0]);
    close(ready[1]);
}

/* What was moved already comes away too. */
TEST(a_commit_that_fails)
{
    struct target t;
    struct err e = {.code = 0};
    ck_assert_int_eq(begin(&t, true, &e), 0);
    write_into(&t);
    run("mkdir b/member && touch b/member/x");
    ck_assert_int_lt(target_commit(&t, &e), 0);
    run("rm -r b/member; test -z \"$(find b log -mindepth 1)\"");
}
