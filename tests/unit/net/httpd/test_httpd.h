/* The cases of each file. */
#pragma once

#include <check.h>

TCase *stop_case(void);
