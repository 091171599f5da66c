/* Names the cause of failures for which etcdctl's words mislead: see client.h. */
#include "client/common/client.h"

#include "client/common/refusal.h"

static const char *const tls_advice[] = {
    [FAIL_TLS_FINE] = NULL,
    [FAIL_TLS_UNKNOWN_CA] =
        "The client does not trust the server's certificate. Give the file of its certificate "
        "authority (CA) with --ca-file or COPSE_CLIENT_CA_FILE.",
    [FAIL_TLS_OTHER_NAME] = "Use a host name or address that the server's certificate lists.",
    [FAIL_TLS_OUT_OF_DATE] = "Check this machine's clock. If it is correct, renew the certificate.",
    [FAIL_TLS_HANDSHAKE] = "The TLS handshake failed. If the server does not use TLS, write "
                           "http:// in --endpoints or COPSE_ENDPOINTS.",
};

static const char *advice_for(const struct client *c, const struct client_request *r,
                              const struct http_reply *reply, const struct fail *f)
{
    if (refusal_wants_https(reply))
        return "This port uses TLS. Write https:// in --endpoints or COPSE_ENDPOINTS.";
    if (refusal_is_crowded(reply))
        return "The server has reached its limit of connections. Close some clients, or raise its "
               "--max-connections.";
    if (f->certificate_refused)
        return "The server wants a client certificate that it trusts. Give one with --cert-file "
               "and --key-file.";
    if (f->cause != FAIL_SILENT || !f->sent || r->wait || reply->status != 0)
        return tls_advice[f->tls];
    if (c->condition == HTTP_SICK)
        return "The member has no leader, or cannot store writes. A majority of the members must "
               "be up; `copse status` shows what is wrong.";
    return "The server accepted the connection, but did not respond in time. It may have no "
           "leader, or be too busy; see what `copse status` says.";
}

void client_note_advice(struct client *c, const struct client_request *r,
                        const struct http_reply *reply, const struct fail *f)
{
    if (c->advice == NULL && !c->is_etcdctl)
        c->advice = advice_for(c, r, reply, f);
}
