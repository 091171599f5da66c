/* Files read and written as a whole. */
#include "base/durable_file.h"
#include "base/file.h"
#include "test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BYTES 40000 /* more than one read takes */

TEST(whole_file)
{
    char path[] = "/tmp/copse-test-file-XXXXXX";
    int fd = mkstemp(path);
    struct buf b = {0}, big = {0};

    ck_assert_int_ge(fd, 0);
    buf_reserve(&big, BYTES);
    memset(big.ptr, 'x', BYTES);
    ck_assert_int_eq(write(fd, big.ptr, BYTES), BYTES);
    close(fd);
    buf_lit(&b, "before");
    ck_assert_int_eq(file_read(path, BYTES, &b), 0);
    ck_assert_uint_eq(b.len, 6 + BYTES);
    buf_clear(&b);
    ck_assert_int_eq(file_read(path, BYTES - 1, &b), -EFBIG);
    ck_assert_uint_eq(b.len, BYTES - 1);
    unlink(path);
    ck_assert_int_eq(file_read(path, BYTES, &b), -ENOENT);
    ck_assert_int_eq(file_read("/", BYTES, &b), -EISDIR);
    buf_fini(&b);
    buf_fini(&big);
}

TEST(durable_file_is_replaced_whole)
{
    char path[] = "/tmp/copse-test-file-XXXXXX";
    int dir = open(mkdtemp(path), O_RDONLY | O_DIRECTORY);
    struct buf read = {0};
    struct stat status;
    struct err e;

    ck_assert_int_eq(durable_file_replace(dir, "a", SPAN("the first"), 0644, &e), 0);
    ck_assert_int_eq(durable_file_replace(dir, "a.new", SPAN("left by a crash"), 0644, &e), 0);
    ck_assert_int_eq(durable_file_replace(dir, "./a", SPAN("secret"), 0600, &e), 0);

    int fd = openat(dir, "a", O_RDONLY);

    ck_assert_int_eq(file_read_fd(fd, BYTES, &read), 0);
    ck_assert_str_eq(buf_cstr(&read), "secret");
    ck_assert_int_eq(fstat(fd, &status), 0);
    ck_assert_uint_eq(status.st_mode & ALLPERMS, 0600);
    ck_assert_int_eq(durable_file_replace(dir, "no/a", SPAN(""), 0600, &e), -ENOENT);
    ck_assert_str_eq(e.text, "write no/a: No such file or directory");
    ck_assert_int_eq(mkdirat(dir, "d", 0700), 0);
    ck_assert_int_eq(durable_file_replace(dir, "d", SPAN(""), 0600, &e), -EISDIR);
    ck_assert_int_eq(unlinkat(dir, "d", AT_REMOVEDIR), 0);
    ck_assert_int_eq(durable_file_remove(dir, "a", &e), 0);
    ck_assert_int_eq(durable_file_remove(dir, "a", &e), 0);
    ck_assert_msg(rmdir(path) == 0, "a draft is left");
    close(fd);
    close(dir);
    buf_fini(&read);
}
