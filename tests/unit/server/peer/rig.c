#include "rig.h"

#include <signal.h>
#include <stdlib.h>

struct node a, b;

void nodes_setup(void)
{
    node_make(&a, 1);
    node_make(&b, 2);
}

void nodes_teardown(void)
{
    node_fini(&a);
    node_fini(&b);
}

BEFORE_TESTS(prepare_process)
{
    signal(SIGPIPE, SIG_IGN);
    /* Also under a sanitizer. Without a process for each case, a failed assertion jumps out of it
     * while its threads still use its stack, and no time limit ends a wait. */
    setenv("CK_FORK", "yes", 1);
}
