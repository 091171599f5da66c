#include "net/tls/names.h"

#include <stdio.h>
#include <string.h>

static unsigned count_common_names(gnutls_x509_crt_t certificate)
{
    char oid[NAME_BYTES];
    unsigned n = 0;

    for (unsigned i = 0;; i++) {
        size_t len = sizeof(oid);

        if (gnutls_x509_crt_get_dn_oid(certificate, i, oid, &len) != 0)
            return n;
        n += strcmp(oid, GNUTLS_OID_X520_COMMON_NAME) == 0;
    }
}

/* gnutls writes a name as RFC 4514 does: a backslash comes before each special character, \00 is a
 * NUL, and a leading # means hexadecimal digits of something that is not text. */
bool names_read_common(gnutls_x509_crt_t certificate, char out[NAME_BYTES])
{
    char escaped[2 * NAME_BYTES];
    size_t len = sizeof(escaped), n = 0;
    unsigned count = count_common_names(certificate);

    if (count == 0 ||
        gnutls_x509_crt_get_dn_by_oid(certificate, GNUTLS_OID_X520_COMMON_NAME, count - 1, 0,
                                      escaped, &len) != 0 ||
        strlen(escaped) != len || escaped[0] == '#')
        return false;
    for (size_t i = 0; i < len; i++) {
        if (n == NAME_BYTES - 1 || (escaped[i] == '\\' && escaped[++i] == '0'))
            return false;
        out[n++] = escaped[i];
    }
    out[n] = '\0';
    return true;
}

bool names_next(const char **list, char out[NAME_BYTES])
{
    const char *from = *list + strspn(*list, " ,");
    size_t len = strcspn(from, ",");

    *list = from + len;
    while (len > 0 && from[len - 1] == ' ')
        len--;
    snprintf(out, NAME_BYTES, "%.*s", (int)len, from);
    return len > 0;
}

bool names_has(const char *list, const char *name)
{
    char next[NAME_BYTES];
    bool found = strcmp(list, name) == 0; /* a name may have a comma in it */

    while (!found && names_next(&list, next))
        found = strcmp(next, name) == 0;
    return found;
}

bool names_has_host(const char *list, gnutls_x509_crt_t certificate)
{
    char host[NAME_BYTES];

    while (names_next(&list, host))
        if (gnutls_x509_crt_check_hostname(certificate, host) != 0)
            return true;
    return false;
}

const char *names_objection(gnutls_x509_crt_t certificate, const char *common_names,
                            const char *hosts)
{
    char cn[NAME_BYTES];

    if (common_names[0] != '\0' &&
        !(names_read_common(certificate, cn) && names_has(common_names, cn)))
        return "its common name is not the allowed one";
    if (hosts[0] != '\0' && !names_has_host(hosts, certificate))
        return "it is not for the allowed host";
    return NULL;
}
