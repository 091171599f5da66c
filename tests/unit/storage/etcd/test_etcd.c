/* etcd: its log, snapshots and requests, as bytes. tests/system/admin/etcd_dirs.py has whole directories.
 */
#include "test_etcd.h"

#include <stdlib.h>

void take_note(void *ctx, const char *text)
{
    buf_printf(ctx, "%s\n", text);
}

int main(void)
{
    Suite *s = suite_create("etcd");
    suite_add_tcase(s, log_case());
    suite_add_tcase(s, snapshot_case());
    suite_add_tcase(s, replay_case());
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
