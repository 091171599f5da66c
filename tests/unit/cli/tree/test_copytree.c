#include "test_copytree.h"

#include <stdlib.h>

int main(void)
{
    Suite *suite = suite_create("copytree");

    suite_add_tcase(suite, import_plan_case());
    suite_add_tcase(suite, tree_line_case());

    SRunner *runner = srunner_create(suite);

    srunner_run_all(runner, CK_NORMAL);

    int failed = srunner_ntests_failed(runner);

    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
