/* The rules of a machine, on simulated services. */
#include "test_machines.h"

int main(void)
{
    Suite *suite = suite_create("machines");

    suite_add_tcase(suite, choice_cases());
    suite_add_tcase(suite, blame_cases());
    suite_add_tcase(suite, patience_cases());
    suite_add_tcase(suite, shifts_cases());
    suite_add_tcase(suite, health_cases());
    suite_add_tcase(suite, boot_cases());
    suite_add_tcase(suite, trial_cases());
    suite_add_tcase(suite, lock_cases());
    suite_add_tcase(suite, bad_days_cases());
    suite_add_tcase(suite, fleets_cases());

    SRunner *runner = srunner_create(suite);

    srunner_run_all(runner, CK_ENV);

    int failed = srunner_ntests_failed(runner);

    srunner_free(runner);
    return failed > 0;
}
