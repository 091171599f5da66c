/* Unit tests, on top of Check. A case registers itself where it is written:
 *
 *     TEST_DEFAULTS(.setup = open_store, .teardown = close_store);
 *
 *     TEST(a_path_is_split, .times = CP_COUNT(rows))
 *     {
 *         ck_assert_str_eq(split(rows[_i].path), rows[_i].parts);
 *     }
 *
 * Files run in the order of their names, and cases as they are written. Each case gets a process of
 * its own. Under a sanitizer, all cases of a program share one process. */
#pragma once

#include "base/check.h"
#include "base/span.h"

#include <check.h>
#include <stdbool.h>

struct test {
    TTest check;
    int times; /* the case runs that often, and `_i` counts from 0. Default: once */
    void (*setup)(void), (*teardown)(void); /* before and after each run */
    bool unless;                            /* true leaves the case out of this build */
};

/* Defines a case. The arguments after its name set fields of struct test. */
#define TEST(name, ...)                                                                            \
    static void name##_case(int _i);                                                               \
    BEFORE_TESTS(name##_register)                                                                  \
    {                                                                                              \
        test_add(&(struct test){.check = {#name, name##_case, __FILE__, __LINE__}, __VA_ARGS__});  \
    }                                                                                              \
    static void name##_case(int _i CP_UNUSED)

/* Sets `setup`, `teardown` or `unless` for all cases of this file that do not set their own. */
#define TEST_DEFAULTS(...)                                                                         \
    BEFORE_TESTS(register_defaults)                                                                \
    {                                                                                              \
        test_add(&(struct test){.check = {.file = __FILE__}, __VA_ARGS__});                        \
    }                                                                                              \
    struct test

/* Defines a function that runs once, when the program starts. */
#define BEFORE_TESTS(name) __attribute__((constructor)) static void name(void)

void test_add(const struct test *test);

/* For cases that this sanitizer slows down too much, and that show it nothing new. */
#ifdef __SANITIZE_THREAD__
#define UNDER_THREAD_SANITIZER true
#else
#define UNDER_THREAD_SANITIZER false
#endif

/* Compares bytes, and shows both if they differ. */
#define ck_assert_span_eq(got, want, name)                                                         \
    do {                                                                                           \
        struct span got_ = (got), want_ = (want);                                                  \
        ck_assert_msg(span_eq(got_, want_), "%s:\ngot  %.*s\nwant %.*s", (name), (int)got_.len,    \
                      got_.ptr, (int)want_.len, want_.ptr);                                        \
    } while (0)
