#pragma once

#include <check.h>

TCase *rules_cases(void), *fleets_cases(void);
