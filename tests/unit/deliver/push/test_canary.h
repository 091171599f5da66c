#pragma once

#include <check.h>

TCase *choosing_cases(void);
TCase *waves_cases(void);
TCase *replacing_cases(void);
TCase *endings_cases(void);
TCase *locks_cases(void);
