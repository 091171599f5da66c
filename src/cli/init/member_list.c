#include "cli/init/member_list.h"

#include "base/num.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

#define FORM              "write a member as NAME=HOST, or NAME=HOST:PORT[:PEER-PORT]"
#define ALL_MEMBERS       "*="
#define DEFAULT_PORT      2379
#define LABEL_BYTES       63
#define LETTERS_OR_DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* Returns false if it does not fit, or has a NUL. */
static bool copy_text(char *out, size_t room, struct span text)
{
    if (text.len == 0 || text.len >= room)
        return false;
    memcpy(out, text.ptr, text.len);
    out[text.len] = '\0';
    return strlen(out) == text.len;
}

/* The name is also that of a folder. */
static int read_name(struct planned_member *m, struct span name, struct err *e)
{
    if (!copy_text(m->name, sizeof(m->name), name) || !isalnum((unsigned char)m->name[0]) ||
        strspn(m->name, LETTERS_OR_DIGITS ".-_") != name.len)
        return err_set(e, ERR_USAGE,
                       "a name has 1 to %d letters, digits, dots, dashes or underscores, and "
                       "begins with a letter or digit",
                       MEMBER_NAME_BYTES);
    if (strcmp(m->name, "admin") == 0 || strcmp(m->name, "ca.pem") == 0)
        return err_set(e, ERR_USAGE, "init uses the name %s itself; choose another", m->name);
    return 0;
}

/* A name that ends in a number is a mistyped address, such as 10.0.0.256. */
static bool is_host_name(const char *host)
{
    for (;;) {
        size_t n = strspn(host, LETTERS_OR_DIGITS "-_");

        if (n == 0 || n > LABEL_BYTES || host[0] == '-' || host[n - 1] == '-')
            return false;
        if (host[n] != '.')
            return host[n] == '\0' && strspn(host, "0123456789") < n;
        host += n + 1;
    }
}

static int read_host(struct planned_member *m, struct span host, struct err *e)
{
    static const unsigned char any[sizeof(m->address)];
    bool fits = copy_text(m->host, sizeof(m->host), host);
    int family = strchr(m->host, ':') != NULL ? AF_INET6 : AF_INET;

    if (fits && inet_pton(family, m->host, m->address) == 1) {
        m->address_bytes = family == AF_INET ? sizeof(struct in_addr) : sizeof(struct in6_addr);
        CP_ASSERT(inet_ntop(family, m->address, m->host, sizeof(m->host)) != NULL);
        /* From 224 or ff00 on, addresses are for multicast or reserved. */
        if (memcmp(m->address, any, sizeof(any)) == 0 ||
            m->address[0] >= (family == AF_INET ? 224 : 0xff))
            return err_set(e, ERR_USAGE, "give the address at which the others reach this member");
        return 0;
    }
    if (!fits || !is_host_name(m->host))
        return err_set(e, ERR_USAGE, "\"%.*s\" is neither an IP address nor a host name",
                       (int)host.len, host.ptr);
    for (char *c = m->host; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return 0;
}

int extra_hosts_read(struct extra_hosts *out, struct span text, struct err *e)
{
    size_t used = 0;

    out->text[0] = '\0';
    while (text.len > 0) {
        struct planned_member m = {0};
        struct span host = span_cut(&text, ',');

        if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
            host = span_make(host.ptr + 1, host.len - 2);
        if (read_host(&m, host, e) != 0)
            return e->code;
        used += (size_t)snprintf(out->text + used, sizeof(out->text) - used, "%s%s",
                                 used > 0 ? "," : "", m.host);
        if (used > EXTRA_HOSTS_BYTES)
            return err_set(e, ERR_USAGE, "the extra hosts may have %d characters together",
                           EXTRA_HOSTS_BYTES);
    }
    return 0;
}

/* `text` is empty, ":PORT" or ":PORT:PEER-PORT". */
static int read_ports(struct planned_member *m, struct span text, struct err *e)
{
    uint64_t port = DEFAULT_PORT;

    for (size_t i = 0; i < MEMBER_PORTS; i++, port++) {
        if (text.len > 0) {
            const char *next = memchr(text.ptr + 1, ':', text.len - 1);
            size_t n = next != NULL ? (size_t)(next - text.ptr) : text.len;

            if (text.ptr[0] != ':' || !num_u64(span_make(text.ptr + 1, n - 1), &port))
                return err_set(e, ERR_USAGE, FORM);
            text = span_from(text, n);
        }
        if (port == 0 || port > UINT16_MAX)
            return err_set(e, ERR_USAGE, "ports go from 1 to %d", UINT16_MAX);
        m->ports[i] = (unsigned)port;
    }
    if (text.len > 0)
        return err_set(e, ERR_USAGE, FORM);
    if (m->ports[CLIENT_PORT] == m->ports[PEER_PORT])
        return err_set(e, ERR_USAGE, "clients and members need different ports");
    return 0;
}

/* Tells an address from HOST:PORT:PEER-PORT. */
static bool is_ipv6(struct span text)
{
    size_t colons = 0;

    for (size_t i = 0; i < text.len; i++)
        colons += text.ptr[i] == ':';
    return colons > MEMBER_PORTS || memmem(text.ptr, text.len, "::", 2) != NULL;
}

int planned_member_read(struct planned_member *m, struct span word, struct err *e)
{
    struct span extra = word;
    struct span name = span_cut(&extra, '=');
    struct span ports = span_cut(&extra, ',');
    struct span host = ports;

    if (host.len == 0 || memchr(host.ptr, '/', host.len) != NULL)
        return err_set(e, ERR_USAGE, FORM);
    if (host.ptr[0] == '[' && memchr(host.ptr, ']', host.len) != NULL) {
        host = span_from(span_cut(&ports, ']'), 1);
    } else if (is_ipv6(host)) {
        ports = SPAN("");
    } else {
        struct span rest = host;

        host = span_cut(&rest, ':');
        ports = span_from(ports, host.len);
    }

    int rc = read_name(m, name, e);

    if (rc == 0)
        rc = read_host(m, host, e);
    if (rc == 0)
        rc = read_ports(m, ports, e);
    return rc == 0 ? extra_hosts_read(&m->extra, extra, e) : rc;
}

static bool shares_port(const struct planned_member *a, const struct planned_member *b)
{
    for (size_t i = 0; i < MEMBER_PORTS; i++)
        if (a->ports[i] == b->ports[CLIENT_PORT] || a->ports[i] == b->ports[PEER_PORT])
            return strcmp(a->host, b->host) == 0;
    return false;
}

bool planned_member_same_address(const struct planned_member *a, const struct planned_member *b)
{
    return strcmp(a->host, b->host) == 0 && memcmp(a->ports, b->ports, sizeof(a->ports)) == 0;
}

const struct planned_member *member_list_find(const struct member_list *list, struct span name)
{
    for (size_t i = 0; i < list->n; i++)
        if (span_eq(span_of(list->members[i].name), name))
            return &list->members[i];
    return NULL;
}

int member_list_append(struct member_list *list, const struct planned_member *m, size_t known,
                       struct err *e)
{
    for (size_t i = 0; i < list->n; i++) {
        const struct planned_member *other = &list->members[i];
        bool same_name = strcmp(other->name, m->name) == 0;

        if (i < known && same_name && planned_member_same_address(other, m)) {
            if (m->extra.text[0] == '\0' || strcmp(m->extra.text, other->extra.text) == 0)
                return 0;
            return err_set(
                e, ERR_USAGE,
                "to change the extra hosts of a member, name only that member, and give --renew");
        }
        if (same_name)
            return err_set(e, ERR_USAGE, "there is a member %s already, at %s%s", m->name,
                           other->host, i < known ? ". To change its address, add --move" : "");
        if (shares_port(m, other))
            return err_set(e, ERR_USAGE,
                           "%s uses ports %u and %u of this host; choose others, as in "
                           "NAME=HOST:PORT",
                           other->name, other->ports[CLIENT_PORT], other->ports[PEER_PORT]);
    }
    if (list->n == LIMIT_MEMBERS)
        return err_set(e, ERR_USAGE, "a cluster has at most %d members", LIMIT_MEMBERS);
    list->members[list->n++] = *m;
    return 0;
}

int member_list_add(struct member_list *list, struct span word, size_t known, struct err *e)
{
    struct planned_member m = {0};

    if (planned_member_read(&m, word, e) != 0 || member_list_append(list, &m, known, e) != 0)
        return err_wrap(e, "%.*s", (int)num_min(word.len, 100), word.ptr);
    return 0;
}

int member_list_read(struct member_list *list, struct span text, struct err *e)
{
    while (text.len > 0) {
        struct span line = span_cut(&text, '\n');

        while (line.len > 0 && isspace((unsigned char)line.ptr[line.len - 1]))
            line.len--;
        if (line.len == 0 || line.ptr[0] == '#')
            continue;

        int rc = span_starts(line, SPAN(ALL_MEMBERS))
                     ? extra_hosts_read(&list->extra, span_from(line, strlen(ALL_MEMBERS)), e)
                     : member_list_add(list, line, 0, e);

        if (rc != 0)
            return rc;
    }
    return 0;
}

static void add_host(struct buf *out, const struct planned_member *m)
{
    buf_printf(out, m->address_bytes == sizeof(struct in6_addr) ? "[%s]" : "%s", m->host);
}

void planned_member_write(struct buf *out, const struct planned_member *m)
{
    buf_printf(out, "%s=", m->name);
    add_host(out, m);
    buf_printf(out, ":%u:%u%s%s", m->ports[CLIENT_PORT], m->ports[PEER_PORT],
               m->extra.text[0] != '\0' ? "," : "", m->extra.text);
}

void member_list_write(struct buf *out, const struct member_list *list)
{
    buf_lit(out,
            "# The members of the cluster. copse init keeps this list; see copse-members(1).\n");
    for (size_t i = 0; i < list->n; i++) {
        planned_member_write(out, &list->members[i]);
        buf_char(out, '\n');
    }
    if (list->extra.text[0] != '\0')
        buf_printf(out, ALL_MEMBERS "%s\n", list->extra.text);
}

void planned_member_url(struct buf *out, const struct planned_member *m, enum member_port port)
{
    buf_lit(out, "https://");
    add_host(out, m);
    buf_printf(out, ":%u", m->ports[port]);
}

void member_list_client_urls(struct buf *out, const struct member_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        buf_add(out, ",", i > 0);
        planned_member_url(out, &list->members[i], CLIENT_PORT);
    }
}

bool planned_member_is_local(const struct planned_member *m)
{
    return (m->address_bytes == sizeof(struct in_addr) && m->address[0] == IN_LOOPBACKNET) ||
           strcmp(m->host, "::1") == 0 || strcmp(m->host, "localhost") == 0;
}
