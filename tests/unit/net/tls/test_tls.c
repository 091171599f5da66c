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

static void on_shaken(void *ctx)
{
    (void)ctx;
    ck_abort_msg("a handshake without credentials");
}

/* libmicrohttpd goes on with such a session until it sees the end of the connection. */
START_TEST(a_session_forgets_a_visit_that_has_failed)
{
    struct tls *tls = own_tls(true);
    gnutls_session_t session;
    int before;
    void *credentials;

    ck_assert_int_eq(gnutls_init(&session, GNUTLS_SERVER), 0);
    gnutls_session_set_ptr(session, &before);
    ck_assert_ptr_null(tls_visit_begin(tls, session, on_shaken, NULL));
    ck_assert_ptr_eq(gnutls_session_get_ptr(session), &before);
    ck_assert_int_lt(gnutls_credentials_get(session, GNUTLS_CRD_CERTIFICATE, &credentials), 0);
    gnutls_deinit(session);
    tls_free(tls);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("tls");
    TCase *t = tcase_create("visit");
    SRunner *r = srunner_create(s);

    tcase_add_test(t, a_session_forgets_a_visit_that_has_failed);
    suite_add_tcase(s, t);
    srunner_run_all(r, CK_ENV);

    int failed = srunner_ntests_failed(r);

    srunner_free(r);
    return failed == 0 ? 0 : 1;
}
