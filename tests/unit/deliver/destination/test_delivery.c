/* The parts of pull that touch the machine, without a server: programs, the prober, delivery. */
#include "client/program/prober.h"
#include "client/program/shell.h"
#include "deliver/destination/delivery.h"
#include "rig.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

static struct err e;

TEST_DEFAULTS(.setup = enter_home, .teardown = leave_home);

static enum prober_result finish(struct prober *p)
{
    enum prober_result result = PROBER_RUNNING;

    while (result == PROBER_RUNNING) {
        ck_assert_int_eq(poll(&(struct pollfd){.fd = prober_fd(p), .events = POLLIN}, 1, -1), 1);
        result = prober_check(p);
    }
    return result;
}

TEST(prober_has_the_status_and_the_last_line)
{
    static const struct {
        const char *command, *failure, *line;
    } cases[] = {
        {"echo 1; printf '2\\r\\n\\n'; exit 22", "health command exited with status 22", "2"},
        {"seq 50000 >&2; kill -9 $$", "health command was killed by signal 9", "50000"},
        {"printf 'a\\033b'; false", "health command exited with status 1", "\"a\\x1bb\""},
        {"cat", "", ""},
    };
    struct prober p = {0};

    signal(SIGCHLD, SIG_IGN); /* as program_supervise does */
    for (size_t i = 0; i < CP_COUNT(cases); i++) {
        ck_assert_int_eq(prober_start(&p, cases[i].command), PROBER_RUNNING);
        sh("true"); /* must take neither its status nor its signal */
        ck_assert_int_eq(finish(&p), cases[i].failure[0] != '\0' ? PROBER_FAILED : PROBER_PASSED);
        ck_assert_str_eq(p.failure.text, cases[i].failure);
        ck_assert_str_eq(p.last_line.ptr, cases[i].line);
    }
    ck_assert(signal(SIGCHLD, SIG_DFL) == SIG_IGN);
    ck_assert_int_eq(prober_start(&p, "printf '%0199dé' 0"), PROBER_RUNNING);
    ck_assert_int_eq(finish(&p), PROBER_PASSED);
    ck_assert_str_eq(p.last_line.ptr + PROGRAM_LINE_MAX_BYTES - 2, "0...");
    ck_assert_int_eq(prober_fd(&p), -1);
    prober_fini(&p);
}

TEST(prober_kills_a_slow_command)
{
    struct prober p = {0};

    ck_assert_int_eq(prober_start(&p, "sleep 600"), PROBER_RUNNING);
    ck_assert_int_eq(prober_check(&p), PROBER_RUNNING);
    ck_assert_int_eq(finish(&p), PROBER_FAILED);
    ck_assert_str_eq(p.failure.text, "health was killed after 5 s");
    prober_fini(&p);
}

static void *wait_for_close(void *fd)
{
    (void)poll(&(struct pollfd){.fd = *(int *)fd}, 1, -1);
    return NULL;
}

TEST(only_a_hangup_lets_a_command_go_on)
{
    const struct shell_command stopped = {.purpose = "sh", .text = "kill $PPID; sleep 600"};
    sigset_t all, before, taken;
    pthread_t other;
    int ends[2];

    sigfillset(&all);
    sigemptyset(&taken);
    sigaddset(&taken, SIGHUP);
    sigaddset(&taken, SIGTERM);
    ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    ck_assert_int_eq(pthread_create(&other, NULL, wait_for_close, &ends[0]), 0);
    sh("kill -HUP $PPID; sleep 0.1; exec grep -q '^SigBlk:.0*$' /proc/self/status");
    ck_assert_int_eq(sigwaitinfo(&taken, NULL), SIGHUP);
    ck_assert_int_eq(shell_run(&stopped, &e), -EINTR);
    ck_assert_int_eq(sigwaitinfo(&taken, NULL), SIGTERM);
    close(ends[1]);
    pthread_join(other, NULL);
    close(ends[0]);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

TEST(output_reaches_the_log_also_from_a_daemon)
{
    struct buf output = {0}, line = {0};
    const struct shell_command command = {
        .purpose = "reload",
        .text = "(until test -e go; do sleep 0.05; done; echo late >&2) & "
                "echo $HOME in ${PWD##*/} >&2; echo content; exit 127",
        .directory = "d",
        .variables = (const char *const[]){"HOME=other", NULL},
        .output = &output,
        .last_line = &line};
    int log = open("log", O_WRONLY | O_CREAT | O_CLOEXEC, 0600), errors = dup(STDERR_FILENO);

    sh("mkdir d");
    dup2(log, STDERR_FILENO);

    int rc = shell_run(&command, &e);

    dup2(errors, STDERR_FILENO);
    ck_assert_int_eq(rc, -ENOENT);
    ck_assert_str_eq(line.ptr, "other in d");
    ck_assert_str_eq(buf_cstr(&output), "content\n");
    sh("touch d/go; until grep -q late log; do sleep 0.05; done; grep -q other log");
    close(log);
    close(errors);
    buf_fini(&output);
    buf_fini(&line);
}

TEST(wait_for_the_directory_is_limited)
{
    int dir = open(".", O_RDONLY | O_CLOEXEC);
    struct directory_lock first = {0}, second = {0};

    ck_assert_int_eq(directory_lock_take(&first, dir, 0, &e), 0);
    ck_assert_int_eq(directory_lock_take(&second, dir, 20, &e), -ETIMEDOUT);
    directory_lock_release(&first);
    ck_assert_int_eq(directory_lock_take(&second, dir, 0, &e), 0);
    directory_lock_release(&second);
    close(dir);
}

static const struct tree_node tree[] = {{.key = SPAN("/web"), .is_dir = true, .count = 4},
                                        {.key = SPAN("/web/d"), .is_dir = true, .count = 2},
                                        {.key = SPAN("/web/d/a"), .value = SPAN("1"), .count = 1},
                                        {.key = SPAN("/web/d.b"), .count = 1}};

static bool would_change(struct delivery *d, const struct tree_node *content)
{
    SCOPED(round_survey) survey = {0};

    ck_assert_int_eq(delivery_survey(d, &(struct delivery_round){.content = content}, &survey, &e),
                     0);
    return survey.plan.differs || delivery_must_reload(d);
}

static enum exit_status deliver(struct delivery *d, const struct tree_node *content)
{
    const struct delivery_round round = {.content = content};
    enum exit_status status = delivery_put(d, &round, &e);

    return status == EXIT_FINE ? delivery_reload(d, &round, &e) : status;
}

static struct inputs *read_files(struct delivery *d)
{
    SCOPED(round_survey) survey = {0};
    struct inputs *files;

    ck_assert_int_eq(delivery_survey(d, &(struct delivery_round){.content = tree}, &survey, &e), 0);
    ck_assert_int_eq(destination_read_files(&d->destination, &survey.plan, false, &files, &e), 0);
    return files;
}

TEST(edits_are_found)
{
    static const struct {
        const char *command;
        enum delivery_state state;
        bool lasts;
    } cases[] = {
        {"touch now/dest/d/a; chmod 600 now/dest/d.b", DELIVERY_INTACT, true},
        {"printf 2 >two; mv two now/dest/d/a", DELIVERY_EDITED, true},
        {"chmod 666 now/dest/d/a", DELIVERY_EDITED, false},
        {"chmod 666 now/dest/d.b", DELIVERY_EDITED, true},
        {"rm now/dest/d.b", DELIVERY_EDITED, true},
        {"rm -r now/dest", DELIVERY_MISSING, false},
        {"ln -sfn r2 now", DELIVERY_MISSING, false},
    };
    const struct delivery_settings settings = {
        .dest = "now/dest",
        .watches = true,
        .access = {.rules = {{SPAN("a"), 0600}}, .rules_count = 1}};
    struct delivery d = {.settings = &settings};

    sh("mkdir r1 r2; ln -s r1 now");
    for (size_t i = 0; i < CP_COUNT(cases); i++) {
        ck_assert_int_eq(deliver(&d, tree), EXIT_FINE);
        ck_assert_int_eq(delivery_inspect(&d), DELIVERY_INTACT);
        sh(cases[i].command);
        ck_assert_msg(delivery_inspect(&d) == cases[i].state, "%s", cases[i].command);
        ck_assert(would_change(&d, tree) == !cases[i].lasts);
        if (cases[i].lasts)
            ck_assert_int_eq(destination_release_edits(&d.destination, &e), 0);
    }
    delivery_close(&d);
}

TEST(what_was_read_is_a_way_back)
{
    const struct tree_node empty = {.key = SPAN("/web"), .is_dir = true, .count = 1};
    const struct delivery_settings settings = {
        .dest = "dest", .reload = "test ! -e broken", .watches = true};
    struct delivery d = {.settings = &settings};
    struct inputs *nothing = read_files(&d), *before;

    ck_assert_ptr_null(nothing->items[0].content);
    ck_assert_int_eq(deliver(&d, tree), EXIT_FINE);
    before = read_files(&d);
    sh("touch broken");
    ck_assert_int_eq(deliver(&d, &empty), EXIT_COMMAND);
    ck_assert(d.has_replaced && d.failed_step == DELIVERY_RELOAD && would_change(&d, &empty));
    sh("rm broken");
    ck_assert_int_eq(deliver(&d, before->items[0].content), EXIT_FINE);
    ck_assert(!delivery_must_reload(&d) && !would_change(&d, tree) && would_change(&d, NULL));
    sh("touch dest/mine");
    ck_assert_int_eq(deliver(&d, NULL), EXIT_FINE);
    sh("rm dest/mine");
    ck_assert_int_eq(deliver(&d, NULL), EXIT_FINE);
    ck_assert(!delivery_must_reload(&d) && delivery_inspect(&d) == DELIVERY_INTACT);
    sh("test ! -e dest");
    inputs_free(nothing);
    inputs_free(before);
    delivery_close(&d);
}
