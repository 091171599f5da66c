#pragma once

#include "node.h"

/* Members 1 and 2, new for each case with this fixture. They listen, and are not open yet. */
extern struct node a, b;
void nodes_setup(void);
void nodes_teardown(void);
