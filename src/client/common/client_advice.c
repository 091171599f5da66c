/* Names the cause of failures for which etcdctl's words mislead: see client.h. */
#include "client/common/client.h"

#include "client/httpc/http_cause.h"

static const char *const advice[FAIL_CAUSES] = {
    [FAIL_TLS_UNKNOWN_CA] =
        "The client does not trust the server's certificate. Give the file of its certificate "
        "authority (CA) with --ca-file or COPSE_CLIENT_CA_FILE.",
    [FAIL_TLS_OTHER_NAME] = "Use a host name or address that the server's certificate lists.",
    [FAIL_TLS_OUT_OF_DATE] = "Check this machine's clock. If it is correct, renew the certificate.",
    [FAIL_TLS_HANDSHAKE] = "The TLS handshake failed. If the server does not use TLS, write "
                           "http:// in --endpoints or COPSE_ENDPOINTS.",
    [FAIL_TLS_REFUSED] = "The server wants a client certificate that it trusts. Give one with "
                         "--cert-file and --key-file.",
    [FAIL_WANTS_HTTPS] = "This port uses TLS. Write https:// in --endpoints or COPSE_ENDPOINTS.",
    [FAIL_CROWDED] = "The server has reached its limit of connections. Close some clients, or "
                     "raise its --max-connections.",
};

static const char *advice_for(const struct client *c, const struct client_request *r,
                              const struct http_reply *reply, const struct fail *f)
{
    const char *of_response = advice[http_cause_of_response(reply)];
    bool is_late =
        f->cause == FAIL_SILENT || f->cause == FAIL_STALE || f->cause == FAIL_OUT_OF_TIME;

    if (of_response != NULL)
        return of_response;
    if (!is_late || f->stage == FAIL_UNSENT || r->wait || reply->status != 0)
        return advice[f->cause];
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
