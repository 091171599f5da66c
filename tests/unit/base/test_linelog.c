/* linelog: order, a new file, a disk that takes nothing; and how much of its log a place may fill.
 */

#include "base/buf.h"
#include "base/linelog.h"
#include "base/log.h"
#include "test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static void read_file(const char *path, struct buf *b)
{
    FILE *f = fopen(path, "r");

    ck_assert_ptr_nonnull(f);
    buf_clear(b);
    buf_reserve(b, 1 << 20);
    b->len = fread(b->ptr, 1, 1 << 20, f);
    fclose(f);
}

TEST(lines_stay_in_order_over_a_reopening)
{
    char dir[] = "/tmp/copse-linelog-XXXXXX", path[64], moved[64];
    struct linelog *l = NULL;
    struct err e;
    struct buf text = {0}, want = {0};

    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/log", dir);
    snprintf(moved, sizeof(moved), "%s/log.1", dir);
    ck_assert_int_eq(linelog_new(&l, "test", path, &e), 0);
    for (int i = 0; i < 1000; i++) {
        char line[16];
        int n = snprintf(line, sizeof(line), "%d\n", i);

        linelog_add(l, span_make(line, (size_t)n));
        buf_add(&want, line, (size_t)n);
    }
    ck_assert_int_eq(rename(path, moved), 0);
    linelog_reopen(l);
    linelog_add(l, SPAN("last\n"));
    linelog_free(l);
    buf_lit(&want, "last\n");
    /* where the cut falls, is the thread's affair */
    read_file(moved, &text);
    struct buf rest = {0};
    read_file(path, &rest);
    buf_span(&text, buf_as_span(&rest));
    ck_assert_span_eq(buf_as_span(&text), buf_as_span(&want), "lines");
    unlink(path);
    unlink(moved);
    rmdir(dir);
    buf_fini(&text);
    buf_fini(&rest);
    buf_fini(&want);
}

TEST(what_cannot_be_written_is_counted)
{
    struct linelog *l = NULL;
    struct err e;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC), before = log_set_fd(null);

    ck_assert_int_ne(linelog_new(&l, "test", "/nonexistent/x", &e), 0);
    ck_assert_int_eq(linelog_new(&l, "test", "/dev/full", &e), 0);
    linelog_add(l, SPAN("one\n"));
    while (linelog_dropped(l) == 0)
        usleep(1000);
    ck_assert_uint_eq(linelog_dropped(l), 1);
    linelog_free(l);
    log_set_fd(before);
    close(null);
}

/* A pipe with room for a page, of which both ends are open and none is read. */
static int make_silent_pipe(const char *path)
{
    ck_assert_int_eq(mkfifo(path, 0600), 0);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_ge(fcntl(fd, F_SETPIPE_SZ, 4096), 4096);
    return fd;
}

TEST(a_pipe_that_nobody_reads_holds_nobody_up)
{
    char dir[] = "/tmp/copse-linelog-XXXXXX", path[64], line[512];
    struct linelog *l = NULL;
    struct err e;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC), before = log_set_fd(null);

    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/pipe", dir);
    memset(line, 'x', sizeof(line));
    line[sizeof(line) - 1] = '\n';
    int pipe = make_silent_pipe(path);
    ck_assert_int_eq(linelog_new(&l, "test", path, &e), 0);
    for (int i = 0; i < 100; i++)
        linelog_add(l, span_make(line, sizeof(line)));
    linelog_reopen(l); /* which ends the waiting as well */
    while (linelog_dropped(l) == 0)
        usleep(1000);
    for (int i = 0; i < 100; i++)
        linelog_add(l, span_make(line, sizeof(line)));
    linelog_free(l);

    /* Nor is a start held up by one that has no reader yet. */
    close(pipe);
    ck_assert_int_eq(linelog_new(&l, "test", path, &e), 0);
    linelog_free(l);
    log_set_fd(before);
    close(null);
    unlink(path);
    rmdir(dir);
}

TEST(a_log_that_nobody_reads_holds_nobody_up)
{
    char dir[] = "/tmp/copse-log-XXXXXX", path[64], text[4096];

    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(path, sizeof(path), "%s/pipe", dir);
    int pipe = make_silent_pipe(path), before = log_set_fd(pipe);
    for (int i = 0; i < LOG_LINES_A_SECOND; i++)
        log_info("test.unread",
                 LOG_S("text", "and what fills the pipe: ............................"
                               "...................................................."));
    ck_assert_int_gt(read(pipe, text, sizeof(text)), 0);
    log_info("test.read_again");
    ssize_t n = read(pipe, text, sizeof(text) - 1);
    ck_assert_int_gt(n, 0);
    text[n] = '\0';
    ck_assert_ptr_nonnull(strstr(text, "test.read_again"));
    log_set_fd(before);
    close(pipe);
    unlink(path);
    rmdir(dir);
}

static void say(int i)
{
    log_info("test.often", LOG_I("i", i));
}

TEST(a_place_may_not_fill_the_log)
{
    int file = memfd_create("log", MFD_CLOEXEC), before = log_set_fd(file);
    struct buf b = {0};
    unsigned lines = 0;

    /* Within two seconds, of which each allows so many. */
    for (int i = 0; i < 4 * LOG_LINES_A_SECOND; i++)
        say(i);
    log_set_fd(before);
    buf_reserve(&b, 1 << 16);
    ssize_t n = pread(file, b.ptr, 1 << 16, 0);
    ck_assert_int_gt(n, 0);
    for (ssize_t i = 0; i < n; i++)
        lines += b.ptr[i] == '\n';
    ck_assert_uint_ge(lines, LOG_LINES_A_SECOND);
    ck_assert_uint_lt(lines, 4 * LOG_LINES_A_SECOND);
    close(file);
    buf_fini(&b);
}
