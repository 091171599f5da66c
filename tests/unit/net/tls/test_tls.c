/* Sessions that cannot be set up. */
#include "own_tls.h"
#include "test.h"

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
TEST(a_visit_that_cannot_begin_leaves_nothing)
{
    struct tls *tls = own_tls(false);
    gnutls_session_t session;

    ck_assert_int_eq(gnutls_init(&session, GNUTLS_SERVER), 0);
    ck_assert_ptr_null(tls_visit_begin(tls, session, -1, NULL, NULL));
    gnutls_deinit(session);
    tls_free(tls);
}
