/* The URLs that --address gives. */
#include "base/mem.h"
#include "server/options/options.h"
#include "test.h"

#define CLIENT_TLS "--cert-file=c", "--key-file=k"
#define PEER_TLS   "--peer-cert-file=c", "--peer-key-file=k"

static const struct {
    const char *words[6];
    const char *listen_client, *client, *listen_peer, *peer;
} addresses[] = {
    {{"--address=10.0.0.2"},
     "http://10.0.0.2:2379,http://127.0.0.1:2379",
     "http://10.0.0.2:2379",
     "http://10.0.0.2:2380",
     "http://10.0.0.2:2380"},
    {{"--address=db1:4001"},
     "http://0.0.0.0:4001",
     "http://db1:4001",
     "http://0.0.0.0:4002",
     "http://db1:4002"},
    {{"--address=fd00::2", CLIENT_TLS},
     "https://[fd00::2]:2379",
     "https://[fd00::2]:2379",
     "http://[fd00::2]:2380",
     "http://[fd00::2]:2380"},
    {{"--address=127.0.0.1:1:3", PEER_TLS},
     "http://127.0.0.1:1",
     "http://127.0.0.1:1",
     "https://127.0.0.1:3",
     "https://127.0.0.1:3"},
    {{"--address=db1", CLIENT_TLS, "--listen-client-urls=http://a:1",
      "--initial-advertise-peer-urls=http://b:2"},
     "http://a:1",
     "http://db1:2379",
     "http://0.0.0.0:2380",
     "http://b:2"},
    {{"--address=LocalHost"},
     "http://localhost:2379",
     "http://localhost:2379",
     "http://localhost:2380",
     "http://localhost:2380"},
    {{"--address=127.0.0.2", "--join=127.0.0.2,127.0.0.1"},
     "http://127.0.0.2:2379",
     "http://127.0.0.2:2379",
     "http://127.0.0.2:2380",
     "http://127.0.0.2:2380"},
    {{"--address=127.0.0.2", "--initial-cluster=a=http://localhost:2380,b=http://127.0.0.2:2380"},
     "http://127.0.0.2:2379",
     "http://127.0.0.2:2379",
     "http://127.0.0.2:2380",
     "http://127.0.0.2:2380"},
    {{"--address=127.0.1.1", "--join=127.0.0.10", "--initial-cluster=a=http://127.0.0.1:2380"},
     "http://127.0.1.1:2379,http://127.0.0.1:2379",
     "http://127.0.1.1:2379",
     "http://127.0.1.1:2380",
     "http://127.0.1.1:2380"},
};

static void read_words(struct options *o, const char *const *words)
{
    char *argv[CP_COUNT(addresses[0].words) + 1] = {NULL};
    struct err e = {0};
    int argc = 0;

    argv[argc++] = mem_strdup("copse");
    for (const char *const *word = words; *word != NULL; word++)
        argv[argc++] = mem_strdup(*word);
    ck_assert_msg(options_read(o, "copse", argc, argv, &e) == 0, "%s", e.text);
    while (argc > 0)
        mem_free(argv[--argc]);
}

TEST(address_gives_the_defaults_of_four_urls, .times = CP_COUNT(addresses))
{
    struct options o;

    read_words(&o, addresses[_i].words);
    ck_assert_str_eq(o.listen_client_urls, addresses[_i].listen_client);
    ck_assert_str_eq(o.advertise_client_urls, addresses[_i].client);
    ck_assert_str_eq(o.listen_peer_urls, addresses[_i].listen_peer);
    ck_assert_str_eq(o.initial_advertise_peer_urls, addresses[_i].peer);
    options_fini(&o);
}

static const struct {
    const char *words[3];
    bool adds_loopback;
} neighbours[] = {
    {{"--address=10.0.0.1:2381:2382", "--join=localhost"}, true},
    {{"--address=10.0.0.1:2381:2382", "--join=localhost:2380"}, true},
    {{"--address=10.0.0.1:2381:2382", "--initial-cluster=a=http://127.0.0.1:2380"}, true},
    {{"--address=10.0.0.1:4001", "--join=10.0.0.2:4001,localhost"}, true},
    {{"--address=10.0.0.1:4001", "--initial-cluster=default=http://127.0.0.1:4002"}, true},
    {{"--address=10.0.0.1", "--join=localhost:4001:7001"}, false},
    {{"--address=10.0.0.1:2380", "--join=localhost"}, false},
    {{"--address=10.0.0.1:4001", "--join=10.0.0.2,localhost:4001:7001,10.0.0.3"}, false},
    {{"--address=10.0.0.1:7000", "--join=localhost:4001:7001"}, false},
    {{"--address=10.0.0.1:7001", "--join=localhost:4001:7001"}, false},
    {{"--address=10.0.0.1:7000", "--join=http://127.0.0.1:7001"}, false},
    {{"--address=10.0.0.1:7000", "--initial-cluster=a=http://localhost:7001"}, false},
    {{"--address=127.0.0.2:4001:7001", "--initial-cluster=a=http://127.0.0.1:7001"}, false},
    {{"--address=[::1]:4001:7001", "--join=http://localhost:7001"}, false},
    {{"--address=127.0.0.2:4001:2380", "--join=localhost:2380"}, false},
    {{"--address=127.0.0.2:4001:7001", "--join=127.0.0.1:4002:7001"}, true},
    {{"--address=127.0.0.2:4001:7001", "--initial-cluster=a=http://127.0.0.1:7002"}, true},
    {{"--address=10.0.0.1:4001:7001", "--initial-cluster=a=http://127.0.0.1:7001"}, true},
};

TEST(loopback_is_left_out_only_if_another_member_may_need_the_port, .times = CP_COUNT(neighbours))
{
    struct options o;

    read_words(&o, neighbours[_i].words);
    ck_assert_int_eq(strstr(o.listen_client_urls, "//127.0.0.1:") != NULL,
                     neighbours[_i].adds_loopback);
    options_fini(&o);
}
