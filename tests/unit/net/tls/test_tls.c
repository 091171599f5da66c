/* Sessions that cannot be set up. */
#include "own_tls.h"

#include <check.h>
#include <gnutls/gnutls.h>
#include <stdlib.h>

/* This program's own, instead of the library's: there is no memory. */
int gnutls_session_ticket_enable_server(gnutls_session_t session, const gnutls_datum_t *key)
{
    (void)session;
    (void)key;
    return GNUTLS_E_MEMORY_ERROR;
}

/* The address sanitizer sees whether the files are released. */
START_TEST(a_visit_that_cannot_begin_leaves_nothing)
{
    struct tls *tls = own_tls(true);
    gnutls_session_t session;

    ck_assert_int_eq(gnutls_init(&session, GNUTLS_SERVER), 0);
    ck_assert_ptr_null(tls_visit_begin(tls, session, -1, NULL, NULL));
    gnutls_deinit(session);
    tls_free(tls);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("tls");
    TCase *t = tcase_create("visit");
    SRunner *r = srunner_create(s);

    tcase_add_test(t, a_visit_that_cannot_begin_leaves_nothing);
    suite_add_tcase(s, t);
    srunner_run_all(r, CK_ENV);

    int failed = srunner_ntests_failed(r);

    srunner_free(r);
    return failed == 0 ? 0 : 1;
}
