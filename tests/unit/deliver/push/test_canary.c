/* The rules of push --canary. */
#include "test_canary.h"

#include <stdlib.h>

int main(void)
{
    Suite *suite = suite_create("canary");

    suite_add_tcase(suite, choosing_cases());
    suite_add_tcase(suite, waves_cases());
    suite_add_tcase(suite, replacing_cases());
    suite_add_tcase(suite, endings_cases());
    suite_add_tcase(suite, locks_cases());

    SRunner *runner = srunner_create(suite);

    srunner_run_all(runner, CK_NORMAL);

    int failed = srunner_ntests_failed(runner);

    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
