/* Asks the real plan what becomes of an edit of the second file of a simulated host. A version of
 * that file is a number. */
#pragma once

#include <stdbool.h>

/* The edit in place was made on the version `base`, and `key` is to be delivered. */
bool side_file_loses_edit(int base, bool is_released, int key);
/* A failed change has replaced the edit that was made on `base`. */
bool side_file_gets_edit_back(int base, int key, bool goes_back);
