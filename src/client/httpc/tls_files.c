/* tls_files: see tls_files.h. The reading of PEM is Go's: text between blocks is passed over,
 * and so is a block that is not well-formed. */
#include "client/httpc/tls_files.h"
#include "base/err.h"
#include "base/file.h"
#include "base/span.h"
#include "base/voice.h"

#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#include <errno.h>
#include <string.h>

#define FILE_BYTES_MAX ((size_t)16 << 20)
#define BEGIN          "-----BEGIN "
#define END            "-----END "
#define DASHES         "-----"

struct block {
    struct span type;
    gnutls_datum_t der; /* gnutls_free */
};

static int refuse(struct buf *why, const char *text)
{
    buf_printf(why, "%s", text);
    return ERR_USAGE;
}

/* Ends OUT with a zero byte, not counted. */
static int read_file(const char *kind, const char *path, struct buf *out, struct buf *why)
{
    int rc = file_read(path, FILE_BYTES_MAX, out);

    (void)buf_cstr(out);
    if (rc == 0)
        return 0;
    if (voice_get() == VOICE_PLAIN)
        buf_printf(why, "cannot read the %s file %s: ", kind, path);
    else
        buf_printf(why, "%s %s: ", rc == -EISDIR ? "read" : "open", path);
    fail_add_errno(why, -rc);
    return ERR_USAGE;
}

/* Headers, as an encrypted key has them, end at an empty line. */
static struct span skip_headers(struct span body)
{
    const char *colon = body.len > 0 ? memchr(body.ptr, ':', body.len) : NULL;
    const char *empty = colon != NULL ? memmem(body.ptr, body.len, "\n\n", 2) : NULL;

    return empty != NULL ? span_from(body, (size_t)(empty - body.ptr)) : body;
}

/* Takes the next well-formed block off the front of *REST. */
static bool next_block(const char **rest, struct block *out)
{
    const char *at;

    while ((at = strstr(*rest, BEGIN)) != NULL) {
        struct span type = {at + strlen(BEGIN), 0};
        const char *behind = strstr(type.ptr, DASHES);
        const char *end = behind != NULL ? strstr(behind, "\n" END) : NULL;

        *rest = type.ptr;
        if (end == NULL)
            continue;
        type.len = (size_t)(behind - type.ptr);

        struct span closing = {end + strlen("\n" END), strlen(end + strlen("\n" END))};
        const char *from = behind + strlen(DASHES);
        struct span body = skip_headers((struct span){from, (size_t)(end - from)});
        gnutls_datum_t coded = {(unsigned char *)(uintptr_t)body.ptr, (unsigned)body.len};

        if (!span_starts(closing, type) ||
            !span_starts(span_from(closing, type.len), SPAN(DASHES)) ||
            gnutls_base64_decode2(&coded, &out->der) != 0)
            continue;
        *rest = closing.ptr;
        out->type = type;
        return true;
    }
    return false;
}

/* One of the two files of an identity, and Go's words for what it may lack. */
static const struct input {
    const char *name, *type, *other_type;
    const char *switched, *skipped;
} certificate_input = {"certificate", "CERTIFICATE", "PRIVATE KEY",
                       "failed to find certificate PEM data in certificate input, but did find a "
                       "private key; PEM inputs may have been switched",
                       "\"CERTIFICATE\" PEM block"},
  key_input = {"key", "PRIVATE KEY", "CERTIFICATE",
               "found a certificate rather than a key in the PEM for the private key",
               "PEM block with type ending in \"PRIVATE KEY\""};

/* Finds the first block whose type fits. */
static int find_block(const char *pem, const struct input *in, struct block *out, struct buf *why)
{
    struct buf skipped = {0};
    size_t skips = 0;

    while (next_block(&pem, out)) {
        if (span_ends(out->type, span_of(in->type))) {
            buf_fini(&skipped);
            return 0;
        }
        buf_printf(&skipped, "%s%.*s", skips++ > 0 ? " " : "", (int)out->type.len, out->type.ptr);
        gnutls_free(out->der.data);
    }
    if (skips == 0)
        buf_printf(why, "tls: failed to find any PEM data in %s input", in->name);
    else if (skips == 1 && span_ends(buf_as_span(&skipped), span_of(in->other_type)))
        buf_printf(why, "tls: %s", in->switched);
    else
        buf_printf(why,
                   "tls: failed to find %s in %s input after skipping PEM blocks of the following "
                   "types: [%s]",
                   in->skipped, in->name, buf_cstr(&skipped));
    buf_fini(&skipped);
    return ERR_USAGE;
}

static int check_pair(gnutls_x509_crt_t certificate, gnutls_x509_privkey_t key, struct buf *why)
{
    unsigned char a[64], b[64];
    size_t a_len = sizeof(a), b_len = sizeof(b);

    if (gnutls_x509_crt_get_pk_algorithm(certificate, NULL) !=
        gnutls_x509_privkey_get_pk_algorithm(key))
        return refuse(why, "tls: private key type does not match public key type");
    if (gnutls_x509_crt_get_key_id(certificate, 0, a, &a_len) != 0 ||
        gnutls_x509_privkey_get_key_id(key, 0, b, &b_len) != 0 || a_len != b_len ||
        memcmp(a, b, a_len) != 0)
        return refuse(why, "tls: private key does not match public key");
    return 0;
}

/* Frees the block. Call gnutls_x509_crt_deinit in any case. */
static int import_certificate(struct block *block, gnutls_x509_crt_t *out, struct buf *why)
{
    int rc = gnutls_x509_crt_init(out);

    if (rc == 0)
        rc = gnutls_x509_crt_import(*out, &block->der, GNUTLS_X509_FMT_DER);
    gnutls_free(block->der.data);
    return rc == 0 ? 0 : refuse(why, "x509: malformed certificate");
}

/* The same for a key. */
static int import_key(struct block *block, gnutls_x509_privkey_t *out, struct buf *why)
{
    int rc = gnutls_x509_privkey_init(out);

    if (rc == 0)
        rc = gnutls_x509_privkey_import2(*out, &block->der, GNUTLS_X509_FMT_DER, NULL,
                                         GNUTLS_PKCS_PLAIN);
    gnutls_free(block->der.data);
    return rc == 0 ? 0 : refuse(why, "tls: failed to parse private key");
}

static int check_identity(const char *certificate_pem, const char *key_pem, struct buf *why)
{
    gnutls_x509_crt_t certificate = NULL;
    gnutls_x509_privkey_t key = NULL;
    struct block block;
    int rc = find_block(certificate_pem, &certificate_input, &block, why);

    if (rc == 0)
        rc = import_certificate(&block, &certificate, why);
    if (rc == 0)
        rc = find_block(key_pem, &key_input, &block, why);
    if (rc == 0)
        rc = import_key(&block, &key, why);
    if (rc == 0)
        rc = check_pair(certificate, key, why);
    gnutls_x509_privkey_deinit(key);
    gnutls_x509_crt_deinit(certificate);
    return rc;
}

/* quirk: a file without any certificate is fine; then nobody is trusted. */
static int check_authorities(const char *pem, struct buf *why)
{
    struct block block;
    int rc = 0;

    while (rc == 0 && next_block(&pem, &block)) {
        gnutls_x509_crt_t certificate = NULL;

        rc = import_certificate(&block, &certificate, why);
        gnutls_x509_crt_deinit(certificate);
    }
    return rc;
}

int tls_files_check(const struct http_tls *tls, struct buf *why)
{
    struct buf certificate = {0}, key = {0}, authorities = {0};
    int rc = 0;

    if ((tls->cert_file[0] == '\0') != (tls->key_file[0] == '\0')) {
        buf_printf(why,
                   VOICE("give both --key-file and --cert-file, not only %s%s",
                         "KeyFile and CertFile must both be present[key: %s, cert: %s]"),
                   tls->key_file, tls->cert_file);
        return ERR_USAGE;
    }
    if (tls->cert_file[0] != '\0') {
        rc = read_file("certificate", tls->cert_file, &certificate, why);
        if (rc == 0)
            rc = read_file("key", tls->key_file, &key, why);
        if (rc == 0)
            rc = check_identity(certificate.ptr, key.ptr, why);
    }
    if (rc == 0 && tls->ca_file[0] != '\0') {
        rc = read_file("CA", tls->ca_file, &authorities, why);
        if (rc == 0)
            rc = check_authorities(authorities.ptr, why);
    }
    buf_fini(&certificate);
    buf_fini(&key);
    buf_fini(&authorities);
    return rc;
}

bool tls_files_out_of_date(unsigned status)
{
    return (status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED)) != 0 &&
           (status & GNUTLS_CERT_SIGNER_NOT_FOUND) == 0;
}
