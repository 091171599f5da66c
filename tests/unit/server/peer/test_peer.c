#include "test_peer.h"

#include <signal.h>
#include <stdlib.h>

struct node a, b;

static void setup(void)
{
    node_init(&a, 1);
    node_init(&b, 2);
}

static void teardown(void)
{
    node_fini(&a);
    node_fini(&b);
}

TCase *tcase_with_nodes(const char *name)
{
    TCase *t = tcase_create(name);

    tcase_set_timeout(t, 300);
    tcase_add_checked_fixture(t, setup, teardown);
    return t;
}

int main(void)
{
    Suite *s = suite_create("peer");
    SRunner *r = srunner_create(s);

    signal(SIGPIPE, SIG_IGN);
    suite_add_tcase(s, tcase_streams());
    suite_add_tcase(s, tcase_bytes());
    suite_add_tcase(s, tcase_strangers());
    suite_add_tcase(s, tcase_snapshots());
    suite_add_tcase(s, tcase_pages());
    suite_add_tcase(s, tcase_tls());
    suite_add_tcase(s, tcase_sockets());
    suite_add_tcase(s, tcase_names());
    suite_add_tcase(s, tcase_calls());
    /* Also under a sanitizer. Without a process for each case, a failed assertion jumps out of it
     * while its threads still use its stack, and no time limit ends a wait. */
    srunner_set_fork_status(r, CK_FORK);
    srunner_run_all(r, CK_NORMAL);

    int failed = srunner_ntests_failed(r);

    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
