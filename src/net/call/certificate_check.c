#include "net/call/certificate_check.h"

#include "base/buf.h"
#include "net/tls/tls.h"

/* Appends what libcurl says of the certificates, as PEM. */
static void add_chain(CURL *easy, struct buf *out)
{
    static const char label[] = "Cert:";
    struct curl_certinfo *info = NULL;

    if (curl_easy_getinfo(easy, CURLINFO_CERTINFO, &info) != CURLE_OK || info == NULL)
        return;
    for (int i = 0; i < info->num_of_certs; i++) {
        for (const struct curl_slist *s = info->certinfo[i]; s != NULL; s = s->next) {
            struct span line = span_of(s->data);

            if (!span_starts(line, SPAN(label)))
                continue;
            buf_span(out, span_from(line, sizeof(label) - 1));
            buf_lit(out, "\n");
        }
    }
}

/* Called behind the handshake, before the request. */
static int on_connected(void *check, char *to, char *from, int to_port, int from_port)
{
    struct certificate_check *v = check;
    struct buf pem = {0};

    (void)to;
    (void)from;
    (void)to_port;
    (void)from_port;
    add_chain(v->easy, &pem);

    int rc = tls_check_chain(buf_as_span(&pem), v->allowed_cn, v->crl_file, &v->refusal);

    buf_fini(&pem);
    return rc == 0 ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

bool certificate_check_is_possible(void)
{
    CURL *easy = curl_easy_init();
    bool possible = easy != NULL && curl_easy_setopt(easy, CURLOPT_CERTINFO, 1L) == CURLE_OK;

    curl_easy_cleanup(easy);
    return possible;
}

void certificate_check_init(struct certificate_check *v, CURL *easy, const struct peer_trust *t)
{
    *v = (struct certificate_check){.easy = easy,
                                    .allowed_cn = t->allowed_cn != NULL ? t->allowed_cn : "",
                                    .crl_file = t->crl_file != NULL ? t->crl_file : ""};
    if (v->allowed_cn[0] == '\0' && v->crl_file[0] == '\0')
        return;
    curl_easy_setopt(easy, CURLOPT_CERTINFO, 1L);
    /* A session that is taken up again shows no certificates. */
    curl_easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, v);
}
