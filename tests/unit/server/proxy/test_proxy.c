#include "server/proxy/addresses.h"
#include "server/proxy/cluster_file.h"
#include "server/proxy/endpoints.h"
#include "test.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct span urls[] = {{"http://a:1", 10}, {"http://b:2", 10}, {"http://c:3", 10}};

TEST(endpoints_come_back)
{
    struct endpoints *s = endpoints_new(urls, 3);
    struct buf text = {0};
    ck_assert(endpoints_are(s, (struct span[]){urls[2], urls[0], urls[1]}, 3));
    ck_assert(!endpoints_are(s, urls, 2));
    ck_assert(!endpoints_are(s, (struct span[]){urls[0], urls[0], urls[1]}, 3));
    s->all[0].back_s = s->all[1].back_s = 10;
    struct endpoints_walk early = {0}, late = {0};
    ck_assert_ptr_eq(endpoints_next(s, &early, 9), &s->all[2]);
    ck_assert_ptr_null(endpoints_next(s, &early, 10));
    ck_assert_ptr_eq(endpoints_next(s, &late, 10), &s->all[0]);
    s->all[2].back_s = 11;
    endpoints_json(s, 9, &text);
    ck_assert_str_eq(buf_cstr(&text), "{\"endpoints\":[]}\n");
    buf_fini(&text);
    endpoints_unref(s);
}

TEST(an_endpoint_is_put_last_only_for_new_walks)
{
    struct endpoints *s = endpoints_new(urls, 3);
    struct endpoints_walk begun = {0}, fresh = {0};

    ck_assert_ptr_eq(endpoints_next(s, &begun, 0), &s->all[0]);
    endpoints_put_last(s, &s->all[0]);
    endpoints_put_last(s, &s->all[0]); /* as a second request does that waited for it */
    for (unsigned i = 1; i <= 3; i++) {
        ck_assert_ptr_eq(endpoints_next(s, &begun, 0), i < 3 ? &s->all[i] : NULL);
        ck_assert_ptr_eq(endpoints_next(s, &fresh, 0), &s->all[i % 3]);
    }
    ck_assert_ptr_null(endpoints_next(s, &fresh, 0));
    endpoints_unref(s);
}

/* The first member refuses connections, which costs no time. The second is frozen. */
TEST(an_endpoint_is_put_last_from_any_place)
{
    struct endpoints *s = endpoints_new(urls, 3);
    struct endpoints_walk walk = {0};

    endpoints_put_last(s, &s->all[1]);
    ck_assert_ptr_eq(endpoints_next(s, &walk, 0), &s->all[2]);
    ck_assert_ptr_eq(endpoints_next(s, &walk, 0), &s->all[0]);
    ck_assert_ptr_eq(endpoints_next(s, &walk, 0), &s->all[1]);
    endpoints_unref(s);
}

static struct sockaddr_storage address(const char *host, unsigned port)
{
    struct sockaddr_storage out = {.ss_family = AF_INET};
    struct sockaddr_in *v4 = (void *)&out;
    struct sockaddr_in6 *v6 = (void *)&out;
    if (inet_pton(AF_INET, host, &v4->sin_addr) == 1) {
        v4->sin_port = htons((uint16_t)port);
        return out;
    }
    out.ss_family = AF_INET6;
    ck_assert_int_eq(inet_pton(AF_INET6, host, &v6->sin6_addr), 1);
    v6->sin6_port = htons((uint16_t)port);
    return out;
}

static bool lead(const char *listens, const char *to, unsigned port)
{
    struct addresses *a = calloc(1, sizeof(*a));
    struct sockaddr_storage at = address(to, port);
    ck_assert(a != NULL);
    a->all[a->n++] = address(listens, 2379);
    bool leads = addresses_lead_to(a, (const struct sockaddr *)&at);
    free(a);
    return leads;
}

TEST(own_addresses)
{
    ck_assert(lead("127.0.0.1", "127.0.0.1", 2379));
    ck_assert(lead("127.0.0.1", "::ffff:127.0.0.1", 2379));
    ck_assert(!lead("127.0.0.1", "127.0.0.1", 2380));
    ck_assert(!lead("127.0.0.1", "127.0.0.2", 2379));
    ck_assert(lead("0.0.0.0", "127.0.0.2", 2379));
    ck_assert(lead("::", "::1", 2379));
    ck_assert(lead("::", "127.0.0.1", 2379));
    ck_assert(!lead("0.0.0.0", "127.0.0.2", 2380));
}

static const struct {
    const char *text;
    int rv;
    const char *urls;
} files[] = {
    {"{\"PeerURLs\":[\"http://a:1\",\"http://b:2\"]}", 0, "http://a:1,http://b:2"},
    {" { \"more\": [1], \"PeerURLs\": [\"http://a:1\"] }\n", 0, "http://a:1"},
    {"", ERR_CORRUPT, NULL},
    {"{", ERR_CORRUPT, NULL},
    {"[]", ERR_CORRUPT, NULL},
    {"{\"PeerURLs\":[]}", ERR_CORRUPT, NULL},
    {"{\"PeerURLs\":[1]}", ERR_CORRUPT, NULL},
    {"{\"PeerURLs\":\"http://a:1\"}", ERR_CORRUPT, NULL},
};

TEST(cluster_files)
{
    char dir[] = "/tmp/copse-proxy-XXXXXX", path[80], proxy[64];
    struct buf out = {0};
    struct err e;
    ck_assert(mkdtemp(dir) != NULL);
    snprintf(proxy, sizeof(proxy), "%s/proxy", dir);
    snprintf(path, sizeof(path), "%s/cluster", proxy);
    ck_assert_int_eq(cluster_file_read(dir, &out, NULL, &e), ERR_NOT_FOUND);
    ck_assert_int_eq(cluster_file_write(dir, 0xc1, urls, 3, &e), 0);

    uint64_t cluster_id = 0;

    ck_assert_int_eq(cluster_file_read(dir, &out, &cluster_id, &e), 0);
    ck_assert_uint_eq(cluster_id, 0xc1);
    ck_assert_str_eq(buf_cstr(&out), "http://a:1,http://b:2,http://c:3");
    for (size_t i = 0; i < CP_COUNT(files); i++) {
        FILE *f = fopen(path, "w");
        ck_assert(f != NULL && fputs(files[i].text, f) >= 0 && fclose(f) == 0);
        buf_clear(&out);
        ck_assert_msg(cluster_file_read(dir, &out, &cluster_id, &e) == files[i].rv, "%s",
                      files[i].text);
        if (files[i].rv == 0)
            ck_assert_str_eq(buf_cstr(&out), files[i].urls);
    }
    buf_fini(&out);
    ck_assert_int_eq(unlink(path) | rmdir(proxy) | rmdir(dir), 0);
}
