/* A name server's answer about SRV records. It yields either an error, or services that fit into
 * the answer. */
#include "base/dns.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/num.h"
#include "fuzz.h"

#include <resolv.h>
#include <string.h>

/* An empty name, the fixed fields, three numbers, and a pointer to the target. */
#define SERVICE_BYTES_MIN ((size_t)1 + NS_RRFIXEDSZ + 6 + 2)

static struct span input;
static unsigned char filler; /* for the buffer after the answer */

/* Replaces the function of the C library, so that no server is asked. */
int res_search(const char *name CP_UNUSED, int class CP_UNUSED, int type CP_UNUSED,
               unsigned char *answer, int room)
{
    size_t n = num_min(input.len, (size_t)room);

    memset(answer, filler, (size_t)room);
    memcpy(answer, input.ptr, n);
    return (int)n;
}

static void list_services(struct buf *out)
{
    struct dns_service *services;
    unsigned count;
    int rc = dns_services("_etcd-server._tcp.invalid", &services, &count);

    if (rc == 0)
        CP_ASSERT(count > 0 && NS_HFIXEDSZ + count * SERVICE_BYTES_MIN <= input.len);
    else
        CP_ASSERT((rc == ERR_MALFORMED || rc == ERR_NOT_FOUND) && count == 0 && services == NULL);
    buf_printf(out, "%d", rc);
    for (unsigned i = 0; i < count; i++) {
        size_t length = strnlen(services[i].host, DNS_NAME_BYTES);

        CP_ASSERT(length > 0 && length + 1 < DNS_NAME_BYTES && services[i].port <= UINT16_MAX);
        buf_printf(out, " %s:%u", services[i].host, services[i].port);
    }
    mem_free(services);
}

/* The answer lies in a larger buffer, where no sanitizer sees a read past its end. Such a read
 * shows as a result that depends on the filler. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
    struct buf first = {0}, second = {0};

    input = span_make(bytes, n);
    filler = 0;
    list_services(&first);
    filler = 0xff;
    list_services(&second);
    CP_ASSERT(span_eq(buf_as_span(&first), buf_as_span(&second)));
    buf_fini(&first);
    buf_fini(&second);
    return 0;
}
