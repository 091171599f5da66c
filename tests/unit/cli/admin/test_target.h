#pragma once

#include <check.h>

TCase *target_cases(void);
