#pragma once

#include "test.h"

/* The fixture of cases that work in an empty directory of their own. */
void enter_home(void);
void leave_home(void);
/* Runs a shell command, which must succeed. */
void sh(const char *text);
