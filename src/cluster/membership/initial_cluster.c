#include "cluster/membership/initial_cluster.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/proto/member_address.h"
#include "base/proto/peer_url.h"
#include "cluster/membership/etcd_ids.h"
#include "data/codec/command.h"

#include <stdlib.h>

struct item {
    struct span name, url;
};

static int by_name_and_url(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    int names = span_cmp(x->name, y->name);
    return names != 0 ? names : span_cmp(x->url, y->url);
}

static int take_item(struct span text, struct item *out, const char *flag, struct err *e)
{
    struct buf why = {0};
    out->url = text;
    out->name = span_trim_space(span_cut(&out->url, '='));
    out->url = span_trim_space(out->url);
    int rv = 0;
    if (!peer_url_check_typed(out->url, &why))
        rv = err_set(e, ERR_USAGE, "--%s: %.*s: %s; write NAME=http://HOST:PORT,...", flag,
                     (int)text.len, text.ptr, buf_cstr(&why));
    buf_fini(&why);
    return rv;
}

/* Gives the items, sorted. As etcd, nothing between two commas is no item. */
static int take_items(char *bytes, const char *flag, struct item **out, size_t *n, struct err *e)
{
    struct span text = span_of(bytes);
    struct item *items = NULL;
    int rv = 0;
    *n = 0;
    while (rv == 0 && text.len > 0) {
        struct span item = span_cut(&text, ',');
        if (item.len == 0)
            continue;
        items = mem_realloc(items, (*n + 1) * sizeof(*items));
        struct item *last = &items[*n];
        rv = take_item(item, last, flag, e);
        if (rv != 0)
            break;
        peer_url_fold(bytes + (last->url.ptr - bytes), last->url.len);
        (*n)++;
    }
    if (rv == 0 && *n == 0)
        rv = err_set(e, ERR_USAGE, "--%s names no member", flag);
    if (rv == 0)
        qsort(items, *n, sizeof(*items), by_name_and_url);
    *out = items;
    return rv;
}

static int check_urls(const struct item *items, size_t n, const char *flag, struct err *e)
{
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < i; k++)
            if (peer_url_same(items[i].url, items[k].url))
                return err_set(e, ERR_USAGE,
                               "--%s has duplicate url %.*s; each member needs its own", flag,
                               (int)items[i].url.len, items[i].url.ptr);
    return 0;
}

static int group(struct initial_cluster *f, const struct item *items, size_t n, const char *flag,
                 struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        f->urls[i] = items[i].url;
        if (i == 0 || items[i].name.len == 0 || !span_eq(items[i].name, items[i - 1].name)) {
            if (f->n == LIMIT_MEMBERS)
                return err_set(e, ERR_USAGE, "--%s: more than %d members", flag, LIMIT_MEMBERS);
            f->founders[f->n++] = (struct founder){.name = items[i].name, .peer_urls = &f->urls[i]};
        }
        struct founder *last = &f->founders[f->n - 1];
        if (last->n_peer_urls++ == COMMAND_MEMBER_URLS)
            return err_set(e, ERR_USAGE, "--%s: more than %d URLs of %.*s", flag,
                           COMMAND_MEMBER_URLS, (int)last->name.len, last->name.ptr);
    }
    return 0;
}

static void identify(struct initial_cluster *f, struct span token)
{
    uint64_t ids[LIMIT_MEMBERS];
    for (unsigned i = 0; i < f->n; i++)
        ids[i] = f->founders[i].id =
            etcd_member_id(f->founders[i].peer_urls, f->founders[i].n_peer_urls, token, 0);
    f->cluster_id = etcd_cluster_id(ids, f->n);
}

int initial_cluster_parse(struct initial_cluster *f, const char *text, struct span token,
                          const char *flag, struct err *e)
{
    struct item *items = NULL;
    size_t n;
    *f = (struct initial_cluster){.text = mem_strdup(text)};
    int rv = take_items(f->text, flag, &items, &n, e);
    if (rv == 0)
        rv = check_urls(items, n, flag, e);
    if (rv == 0) {
        f->urls = mem_alloc(n * sizeof(*f->urls));
        rv = group(f, items, n, flag, e);
    }
    if (rv == 0)
        identify(f, token);
    else
        initial_cluster_fini(f);
    mem_free(items);
    return rv;
}

void initial_cluster_fini(struct initial_cluster *f)
{
    mem_free(f->text);
    mem_free(f->urls);
    *f = (struct initial_cluster){.n = 0};
}

bool initial_cluster_same_address(struct span a, struct span b)
{
    struct peer_url x = peer_url_split(a), y = peer_url_split(b);
    struct member_address at_x = {0}, at_y = {0};
    struct err ignored;
    if (!span_eq(x.port, y.port))
        return false;
    if (member_address_read_host(&at_x, x.host, &ignored) != 0 ||
        member_address_read_host(&at_y, y.host, &ignored) != 0)
        return x.host.len > 0 && span_eq(x.host, y.host);
    return strcmp(at_x.host, at_y.host) == 0;
}

bool initial_cluster_has_address(const struct span *urls, unsigned n, struct span url)
{
    for (unsigned i = 0; i < n; i++)
        if (initial_cluster_same_address(urls[i], url))
            return true;
    return false;
}

static bool is_same_url(struct span a, struct span b)
{
    struct span scheme = peer_url_split(a).scheme;
    if (peer_url_same(a, b))
        return true;
    return scheme.len == peer_url_split(b).scheme.len && initial_cluster_same_address(a, b) &&
           strncasecmp(a.ptr, b.ptr, scheme.len) == 0;
}

/* Whether each URL of A is in B. */
static bool are_among(const struct span *a, unsigned na, const struct span *b, unsigned nb)
{
    for (unsigned i = 0; i < na; i++) {
        unsigned k = 0;
        while (k < nb && !is_same_url(a[i], b[k]))
            k++;
        if (k == nb)
            return false;
    }
    return true;
}

bool initial_cluster_same_urls(const struct span *a, unsigned na, const struct span *b, unsigned nb)
{
    return na == nb && are_among(a, na, b, nb);
}

int initial_cluster_self(const struct initial_cluster *f, const char *text, struct span name,
                         const struct span *advertised, unsigned n, const struct founder **self,
                         struct err *e)
{
    *self = NULL;
    for (unsigned i = 0; i < f->n; i++)
        if (span_eq(f->founders[i].name, name))
            *self = &f->founders[i];
    if (*self == NULL)
        return err_set(e, ERR_USAGE,
                       "couldn't find local name \"%.*s\" in the initial cluster configuration: "
                       "--initial-cluster=%s; give --name one of its names, or add "
                       "%.*s=URL to it",
                       (int)name.len, name.ptr, text, (int)name.len, name.ptr);
    if (initial_cluster_same_urls((*self)->peer_urls, (*self)->n_peer_urls, advertised, n))
        return 0;
    struct buf has = {0}, says = {0};
    for (unsigned i = 0; i < (*self)->n_peer_urls; i++)
        buf_printf(&has, "%s%.*s=%.*s", i > 0 ? "," : "", (int)name.len, name.ptr,
                   (int)(*self)->peer_urls[i].len, (*self)->peer_urls[i].ptr);
    for (unsigned i = 0; i < n; i++)
        buf_printf(&says, "%s%.*s", i > 0 ? "," : "", (int)advertised[i].len, advertised[i].ptr);
    int rv;
    if (are_among((*self)->peer_urls, (*self)->n_peer_urls, advertised, n))
        rv = err_set(e, ERR_USAGE,
                     "--initial-advertise-peer-urls has %s but missing from --initial-cluster=%s; "
                     "make them the same",
                     buf_cstr(&says), buf_cstr(&has));
    else
        rv = err_set(e, ERR_USAGE,
                     "--initial-cluster has %s but missing from --initial-advertise-peer-urls=%s; "
                     "make them the same",
                     buf_cstr(&has), buf_cstr(&says));
    buf_fini(&has);
    buf_fini(&says);
    return rv;
}
