/* test_copytree: the cases of the unit tests of copytree. */
#pragma once

#include <check.h>

TCase *import_plan_case(void);
TCase *tree_line_case(void);
