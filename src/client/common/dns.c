/* dns: see dns.h. */
#include "base/dns.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/voice.h"
#include "client/common/dns.h"

#include <stdio.h>
#include <string.h>

/* One of the two look-ups: when it fails, the reason is appended to WHY. */
static int look_up(const char *record, const char *scheme, const char *domain, bool keep,
                   struct endpoints *out, struct buf *why)
{
    char name[DNS_NAME_BYTES];
    struct dns_service *records;
    struct buf entry = {0};
    unsigned n;

    snprintf(name, sizeof(name), "%s._tcp.%s", record, domain);

    int rc = dns_services(name, &records, &n);

    if (rc != 0) {
        buf_printf(why, VOICE("cannot look up %s at the name server ", "lookup %s on "), name);
        dns_add_server(why);
        if (rc == ERR_MALFORMED)
            buf_printf(why, VOICE(": its response is malformed", ": cannot unmarshal DNS message"));
        else if (rc == ERR_NET && voice_get() == VOICE_PLAIN)
            buf_lit(why, ": " DNS_SERVER_FAILS);
        else
            buf_lit(why, ": no such host");
    }
    for (unsigned i = 0; rc == 0 && i < n; i++) {
        buf_clear(&entry);
        buf_printf(&entry, "%s://%s.:%u", scheme, records[i].host, records[i].port);
        if (keep)
            rc = endpoints_add(out, buf_as_span(&entry), why);
        else
            fprintf(stderr, "ignoring discovered insecure endpoint \"%s\"\n", buf_cstr(&entry));
    }
    buf_fini(&entry);
    mem_free(records);
    return rc;
}

int dns_discover(const char *domain, bool insecure, struct endpoints *out, struct buf *why)
{
    struct buf words = {0};
    int with_tls = look_up("_etcd-client-ssl", "https", domain, true, out, &words);

    if (with_tls != 0)
        buf_printf(&words, VOICE("; ", " and "));

    int without = look_up("_etcd-client", "http", domain, insecure, out, &words);
    int rc = with_tls != 0 && without != 0 ? with_tls : 0;

    if (with_tls == ERR_USAGE || without == ERR_USAGE)
        rc = ERR_USAGE;
    if (rc != 0)
        buf_printf(why, VOICE("--discovery-srv found no server: %s", "dns lookup errors: %s"),
                   buf_cstr(&words));
    buf_fini(&words);
    return rc;
}

void dns_discover_again(const char *domain, bool insecure, struct endpoints *known)
{
    struct endpoints found = {0};
    struct buf ignored = {0};
    bool is_valid =
        look_up("_etcd-client-ssl", "https", domain, true, &found, &ignored) != ERR_USAGE;

    if (is_valid && insecure)
        is_valid = look_up("_etcd-client", "http", domain, true, &found, &ignored) != ERR_USAGE;
    if (is_valid && found.count > 0) {
        endpoints_fini(known);
        *known = found;
    } else {
        endpoints_fini(&found);
    }
    buf_fini(&ignored);
}
