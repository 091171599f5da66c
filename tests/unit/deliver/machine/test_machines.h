#pragma once

#include <check.h>

TCase *choice_cases(void);
TCase *blame_cases(void);
TCase *patience_cases(void);
TCase *shifts_cases(void);
TCase *health_cases(void);
TCase *boot_cases(void);
TCase *trial_cases(void);
TCase *lock_cases(void);
TCase *bad_days_cases(void);
TCase *fleets_cases(void);
