#include "server/proxy/addresses.h"

#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

/* As IPv6: a socket for both kinds has addresses like that. */
static void normalize(const struct sockaddr *from, struct in6_addr *at, in_port_t *port)
{
    memset(at, 0, sizeof(*at));
    *port = 0;
    if (from->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const void *)from;

        *at = v6->sin6_addr;
        *port = v6->sin6_port;
    } else if (from->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const void *)from;

        at->s6_addr[10] = at->s6_addr[11] = 0xff;
        memcpy(at->s6_addr + 12, &v4->sin_addr, 4);
        *port = v4->sin_port;
    }
}

static bool is_any(const struct in6_addr *at)
{
    static const unsigned char v4[16] = {[10] = 0xff, [11] = 0xff};

    return IN6_IS_ADDR_UNSPECIFIED(at) || memcmp(at, v4, sizeof(v4)) == 0;
}

/* The system sends to an address of its own from that same address. Nothing is sent here. */
static bool is_local(const struct sockaddr *to, const struct in6_addr *at)
{
    struct sockaddr_storage from;
    struct in6_addr source;
    socklen_t len = sizeof(from), to_len = to->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6)
                                                                     : sizeof(struct sockaddr_in);
    in_port_t port;

    if (IN6_IS_ADDR_LOOPBACK(at) || is_any(at) ||
        (IN6_IS_ADDR_V4MAPPED(at) && at->s6_addr[12] == 127))
        return true;

    int fd = socket(to->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool known = fd >= 0 && connect(fd, to, to_len) == 0 &&
                 getsockname(fd, (struct sockaddr *)&from, &len) == 0;

    if (fd >= 0)
        close(fd);
    if (!known)
        return false;
    normalize((const struct sockaddr *)&from, &source, &port);
    return memcmp(&source, at, sizeof(source)) == 0;
}

void addresses_take(struct addresses *a, const int *fds, unsigned n)
{
    for (unsigned i = 0; i < n && a->n < ADDRESSES_MAX; i++) {
        socklen_t len = sizeof(a->all[0]);

        if (getsockname(fds[i], (struct sockaddr *)&a->all[a->n], &len) == 0)
            a->n++;
    }
}

bool addresses_lead_to(const struct addresses *a, const struct sockaddr *to)
{
    struct in6_addr at, own;
    in_port_t port, own_port;

    normalize(to, &at, &port);
    for (unsigned i = 0; i < a->n; i++) {
        normalize((const struct sockaddr *)&a->all[i], &own, &own_port);
        if (port == own_port && port != 0 &&
            (memcmp(&own, &at, sizeof(at)) == 0 || (is_any(&own) && is_local(to, &at))))
            return true;
    }
    return false;
}
