/* The cases of each file. */
#pragma once

#include <check.h>
#include <stdbool.h>

TCase *plain_head_case(void);
TCase *stop_case(void);
/* With io_uring, if this system lets us, or one by one. */
TCase *socket_batch_case(const char *name, bool together);
