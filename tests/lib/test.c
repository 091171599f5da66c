/* The main function of all unit tests: PROGRAM [FILE.c...] [CASE...]
 * Files limit the run to the cases in them, and names limit it to those cases. */
#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    TESTS_MAX = 1000,
    /* Only ends a case that hangs. On a busy machine, four seconds of work have taken a minute. */
    CASE_TIMEOUT_S = 600,
};

static struct test tests[TESTS_MAX];
static size_t n_tests;

void test_add(const struct test *test)
{
    CP_ASSERT(n_tests < TESTS_MAX);
    tests[n_tests++] = *test;
}

/* The defaults of a file have line 0, so they come before its cases. */
static int by_place(const void *left, const void *right)
{
    const struct test *a = left, *b = right;
    int order = strcmp(a->check.file, b->check.file);
    return order != 0 ? order : a->check.line - b->check.line;
}

/* Sorts the cases and gives each the defaults of its file. Only those of this build remain. */
static void apply_defaults(void)
{
    struct test defaults = {.check.file = ""};
    size_t n = 0;

    qsort(tests, n_tests, sizeof(tests[0]), by_place);
    for (size_t i = 0; i < n_tests; i++) {
        struct test test = tests[i];
        if (test.check.fn == NULL) {
            defaults = test;
            continue;
        }
        if (strcmp(test.check.file, defaults.check.file) == 0) {
            test.setup = test.setup != NULL ? test.setup : defaults.setup;
            test.teardown = test.teardown != NULL ? test.teardown : defaults.teardown;
            test.unless |= defaults.unless;
        }
        if (!test.unless)
            tests[n++] = test;
    }
    n_tests = n;
}

static const char *file_of(const struct test *test)
{
    return basename(test->check.file);
}

static bool is_file(const char *word)
{
    return strchr(word, '.') != NULL;
}

static bool is_called(const struct test *test, const char *word)
{
    return strcmp(word, is_file(word) ? file_of(test) : test->check.name) == 0;
}

/* Looks at the files among the words, or at the names. If there are none, every case is wanted. */
static bool is_wanted(const struct test *test, char **words, bool by_file)
{
    bool wanted = true;
    for (; *words != NULL; words++) {
        if (is_file(*words) != by_file)
            continue;
        if (is_called(test, *words))
            return true;
        wanted = false;
    }
    return wanted;
}

/* A misspelt name must not look like a run without failures. */
static bool all_exist(char **words)
{
    for (char **word = words; *word != NULL; word++) {
        bool found = false;
        for (size_t i = 0; i < n_tests; i++)
            found |= is_called(&tests[i], *word) && is_wanted(&tests[i], words, true);
        if (found)
            continue;
        fprintf(stderr, "there is no case %s. The cases are:\n", *word);
        for (size_t i = 0; i < n_tests; i++)
            fprintf(stderr, "  %s %s\n", file_of(&tests[i]), tests[i].check.name);
        return false;
    }
    return true;
}

/* Prints a dot as each case or round of a loop begins, because tests/driver stops a program that is
 * silent for long. A line for each would push the output of a failure out of the end of the log. */
static void show_progress(void)
{
    putchar('.');
    fflush(stdout);
}

int main(int argc CP_UNUSED, char **argv)
{
    char **words = argv + 1;

    apply_defaults();
    if (!all_exist(words))
        return EXIT_FAILURE;

    Suite *suite = suite_create(argv[0]);
    for (const struct test *test = tests; test < tests + n_tests; test++) {
        if (!is_wanted(test, words, true) || !is_wanted(test, words, false))
            continue;
        TCase *tcase = tcase_create(file_of(test));
        tcase_set_timeout(tcase, CASE_TIMEOUT_S);
        tcase_add_checked_fixture(tcase, show_progress, NULL);
        tcase_add_checked_fixture(tcase, test->setup, test->teardown);
        tcase_add_loop_test(tcase, &test->check, 0, test->times > 0 ? test->times : 1);
        suite_add_tcase(suite, tcase);
    }

    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_SILENT);
    putchar('\n');
    srunner_print(runner, CK_ENV);
    bool passed = srunner_ntests_run(runner) > 0 && srunner_ntests_failed(runner) == 0;
    srunner_free(runner);
    return passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
