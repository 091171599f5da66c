/* tests/system/admin/kept_backup.py has the cases that the command reaches without a race. */
#include "cli/admin/old_file.h"
#include "test.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The command refuses a directory at its start, but one can appear during the download. */
TEST(a_directory_keeps_its_name)
{
    char dir[] = "/tmp/copse-test-XXXXXX";
    SCOPED(buf) inside = {0};
    struct err e;

    ck_assert_ptr_nonnull(mkdtemp(dir));
    buf_printf(&inside, "%s/inside", dir); /* an empty directory may have the size 0 */
    ck_assert_int_eq(mkdir(buf_cstr(&inside), 0700), 0);
    ck_assert_int_eq(old_file_keep(dir, &(struct load_result){0}, 1, &e), 0);
    ck_assert_int_eq(rmdir(buf_cstr(&inside)), 0);
    ck_assert_int_eq(rmdir(dir), 0);
}
