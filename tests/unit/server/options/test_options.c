/* options: every kind of flag, the environment, and each combination that is refused, with its
 * reason. */
#include "server/options/options.h"

#include "base/proto/limits.h"
#include "test.h"

#include <stdlib.h>
#include <unistd.h>

#define ARGS_MAX 8

struct row {
    const char *name;
    const char *args[ARGS_MAX];
    const char *error; /* part of the message; NULL: accepted */
};

#define HASH_END "WUHhXETkX0fnYkrqZU3ta.XIjvt7D9pmuBDONmaFcVNSxkXLC8VIG"
#define HTTPS "--listen-client-urls=https://a:1", "--advertise-client-urls=https://a:1"

static const struct row rows[] = {
    {"no flag at all", {NULL}, NULL},
    {"one dash", {"-name", "a"}, NULL},
    {"two dashes and =", {"--name=a"}, NULL},
    {"bool without value", {"--debug"}, NULL},
    {"bool with value", {"--enable-v2=true"}, NULL},
    {"a bool takes no word behind it", {"--debug", "true"}, "'true' is not a valid flag"},
    {"unknown", {"--nosuch"}, "unknown flag --nosuch; copse serve --help"},
    {"unknown, for an address", {"-port", "1"}, "unknown flag -port; did you mean --address"},
    {"misspelt", {"--data-dri", "x"}, "-data-dri; did you mean --data-dir?"},
    {"misspelt, with a letter too many", {"--max-walls=3"}, "did you mean --max-wals?"},
    {"unknown with value", {"--nosuch=1"}, "unknown flag --nosuch;"},
    {"no flag", {"xx"}, "'xx' is not a valid flag"},
    {"value missing", {"--name"}, "--name needs a value"},
    {"number", {"--history-events", "many"}, "invalid value \"many\" for --history-events"},
    {"number too large", {"--history-events", "4294967296"}, "invalid value"},
    {"history none", {"--history-events", "0"}, "must be 1 to"},
    {"history at limit", {"--history-events", "10000000"}, NULL},
    {"history beyond", {"--history-events", "10000001"}, "must be 1 to"},
    {"history of any size", {"--history-bytes", "0"}, NULL},
    {"history of the largest size", {"--history-bytes", "4294967295"}, NULL},
    {"history with a unit", {"--history-bytes", "64M"}, NULL},
    {"history above 32 bits", {"--history-bytes", "8GiB"}, NULL},
    {"history in no size", {"--history-bytes", "64X"}, "it takes a size"},
    {"head with a unit", {"--max-head-bytes", "1M"}, NULL},
    {"head beyond, with a unit", {"--max-head-bytes", "1025K"}, "must be 2048 to"},
    {"patience with a unit", {"--idle-timeout", "1h30m"}, NULL},
    {"patience at the most", {"--idle-timeout", "4294967295"}, NULL},
    {"patience beyond", {"--idle-timeout", "4294967296"}, "whole seconds"},
    {"patience between seconds", {"--idle-timeout", "1500ms"}, "whole seconds"},
    {"root's hash", {"--auth-root-hash", "$2y$10$" HASH_END}, NULL},
    {"root's password", {"--auth-root-hash", "secret"}, "bcrypt hash"},
    {"hash of another kind", {"--auth-root-hash", "$5a$10$" HASH_END}, "bcrypt hash"},
    {"hash without a cost", {"--auth-root-hash", "$2a$03$" HASH_END}, "bcrypt hash"},
    {"head at the least", {"--max-head-bytes", "2048"}, NULL},
    {"head below", {"--max-head-bytes", "2047"}, "must be 2048 to"},
    {"head at the most", {"--max-head-bytes", "1048576"}, NULL},
    {"head beyond", {"--max-head-bytes", "1048577"}, "must be 2048 to"},
    {"no patience", {"--idle-timeout", "0"}, "at least 1"},
    {"watchers as many as come", {"--max-watchers", "0"}, NULL},
    {"all origins", {"--cors", "*"}, NULL},
    {"some origins", {"--cors=http://a:80, https://b"}, NULL},
    {"no origin", {"--cors="}, NULL},
    {"origin with a newline", {"--cors", "http://a\n"}, "printable ASCII"},
    {"origin in Latin", {"--cors", "http://\xe4"}, "printable ASCII"},
    {"election too short",
     {"--heartbeat-interval", "400"},
     "1000 ms, but must be at least five times --heartbeat-interval, which is 400 ms"},
    {"election just right", {"--heartbeat-interval", "200"}, NULL},
    {"election at limit", {"--election-timeout", "50000"}, NULL},
    {"election too long", {"--election-timeout", "50001"}, "at most 50000 ms"},
    {"heartbeat 0", {"--heartbeat-interval", "0"}, "at least 1"},
    {"listen without advertise",
     {"--listen-client-urls", "http://127.0.0.1:1"},
     "--advertise-client-urls is required"},
    {"listen and advertise",
     {"--listen-client-urls", "http://127.0.0.1:1", "--advertise-client-urls",
      "http://127.0.0.1:1"},
     NULL},
    {"metrics", {"--listen-metrics-urls", "http://127.0.0.1:1"}, NULL},
    {"metrics elsewhere", {"--listen-metrics-urls", "1"}, "1 needs http:// or https://"},
    {"level", {"--log-level", "WARN", "--log-format", "json"}, NULL},
    {"no level", {"--log-level", "loud"}, "use one of debug"},
    {"no format", {"--log-format", "xml"}, "use text or json"},
    {"a level of etcd", {"--log-level", "panic"}, NULL},
    {"two places", {"--log-outputs", "stderr,x"}, NULL},
    {"two files", {"--log-outputs", "x,y"}, "one file"},
    {"old name of the place", {"--log-output", "x"}, NULL},
    {"old name and another place", {"--log-output", "x", "--log-outputs", "y"}, "leave it out"},
    {"rotation of a file",
     {"--log-outputs", "x", "--enable-log-rotation",
      "--log-rotation-config-json={\"maxSize\": 1, \"localtime\": true, \"maxage\": null}"},
     NULL},
    {"rotation of nothing", {"--enable-log-rotation"}, "needs a file in --log-outputs"},
    {"rotation in other words",
     {"--log-outputs", "x", "--enable-log-rotation", "--log-rotation-config-json={\"size\": 1}"},
     "size is not known"},
    {"rotation at no number",
     {"--log-outputs", "x", "--enable-log-rotation",
      "--log-rotation-config-json={\"maxsize\": -1}"},
     "maxsize takes a whole number"},
    {"rotation that is no JSON",
     {"--log-outputs", "x", "--enable-log-rotation", "--log-rotation-config-json=1"},
     "a JSON object"},
    {"several",
     {"--listen-client-urls", "http://127.0.0.1:1,http://[::1]:1", "--advertise-client-urls",
      "http://a:1"},
     NULL},
    {"https elsewhere", {"--advertise-client-urls", "https://a:1"}, NULL},
    {"https without certificate",
     {"--listen-client-urls", "http://a:1,https://a:2", "--advertise-client-urls", "https://a:1"},
     "(--cert-file, --key-file) must be provided for url https://a:2 with HTTPS scheme"},
    {"https with certificate", {HTTPS, "--cert-file", "c", "--key-file", "k"}, NULL},
    {"https with its own", {HTTPS, "--auto-tls"}, NULL},
    {"certificate without key",
     {HTTPS, "--cert-file", "c"},
     "--cert-file and --key-file need each other"},
    {"key without certificate",
     {HTTPS, "--auto-tls", "--key-file", "k"},
     "--key-file need each other"},
    {"certificate without https", {"--cert-file", "c"}, NULL},
    {"demand without authorities",
     {HTTPS, "--auto-tls", "--client-cert-auth"},
     "--client-cert-auth needs --trusted-ca-file"},
    {"revoked without authorities",
     {HTTPS, "--auto-tls", "--client-crl-file", "x"},
     "--client-crl-file needs --trusted-ca-file"},
    {"host without authorities",
     {HTTPS, "--auto-tls", "--client-cert-allowed-hostname", "x"},
     "--client-cert-allowed-hostname needs --trusted-ca-file"},
    {"https for peers without certificate",
     {"--listen-peer-urls", "https://a:1"},
     "(--peer-cert-file, --peer-key-file) must be provided for url https://a:1"},
    {"https in capitals",
     {"--listen-peer-urls", "HTTP://a:1, HTTPS://A:2"},
     "url https://A:2 with"},
    {"https for peers", {"--listen-peer-urls", "https://a:1", "--peer-auto-tls"}, NULL},
    {"common name without authorities",
     {"--listen-peer-urls", "https://a:1", "--peer-auto-tls", "--peer-cert-allowed-cn", "x"},
     "--peer-cert-allowed-cn needs --peer-trusted-ca-file"},
    {"old name", {HTTPS, "--auto-tls", "--ca-file", "x"}, NULL},
    {"old name and another", {"--ca-file", "x", "--trusted-ca-file", "y"}, "leave it out"},
    {"suites",
     {"--cipher-suites",
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"},
     NULL},
    {"suites that cannot be had apart",
     {"--cipher-suites",
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"},
     "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 is missing"},
    {"suite of old",
     {"--cipher-suites", "TLS_RSA_WITH_AES_128_CBC_SHA"},
     "unexpected TLS cipher suite \"TLS_RSA_WITH_AES_128_CBC_SHA\""},
    {"versions", {"--tls-min-version=TLS1.2", "--tls-max-version", "TLS1.3"}, NULL},
    {"version of old", {"--tls-min-version=TLS1.1"}, "unexpected TLS version \"TLS1.1\""},
    {"no version left",
     {"--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"},
     "is newer than --tls-max-version"},
    {"half a certificate for calls",
     {"--peer-client-cert-file", "c"},
     "--peer-client-key-file need each other"},
    {"no years", {"--self-signed-cert-validity=0"}, "must be 1 to"},
    {"scheme", {"--advertise-client-urls", "ftp://a:1"}, "URL scheme must be http or https"},
    {"no port",
     {"--advertise-client-urls", "http://127.0.0.1"},
     "does not have the form \"host:port\": http://127.0.0.1"},
    {"path", {"--advertise-client-urls", "http://127.0.0.1:1/x"}, "must not contain a path"},
    {"a slash is a path", {"--advertise-client-urls", "http://a:1/"}, "must not contain a path"},
    {"largest port", {"--advertise-client-urls", "http://a:65535"}, NULL},
    {"port beyond 16 bits",
     {"--advertise-client-urls", "http://a:65536"},
     "invalid port \"65536\" after host: http://a:65536"},
    {"port that is no number", {"--advertise-client-urls", "http://a:b"}, "invalid port \"b\""},
    {"no port behind brackets", {"--advertise-client-urls", "http://[::1]"}, "\"host:port\""},
    {"bracket left open", {"--advertise-client-urls", "http://[::1:1"}, "\"host:port\""},
    {"no slashes", {"--advertise-client-urls", "http:a:1"}, "needs http://"},
    {"query", {"--advertise-client-urls", "http://a:1?x"}, "invalid port \"1?x\""},
    {"nothing behind a comma",
     {"--advertise-client-urls", "http://a:1,"},
     "--advertise-client-urls: URL scheme must be http or https: "},
    {"blanks around", {"--advertise-client-urls", " http://a:1, http://b:2 "}, NULL},
    {"empty list", {"--advertise-client-urls", ""}, "must not be empty"},
    {"state new", {"--initial-cluster-state", "new"}, NULL},
    {"state existing", {"--initial-cluster-state", "existing"}, NULL},
    {"state of another kind", {"--initial-cluster-state", "foo"}, "new, or existing"},
    {"v2 off", {"--enable-v2=false"}, "serves the v2 API"},
    {"empty name", {"--name", ""}, "--name must not be empty"},
    {"no connections", {"--max-connections", "0"}, "at least 1"},
    {"etcd's, without effect", {"--max-snapshots", "5"}, NULL},
    {"etcd's bool takes no word", {"--pre-vote", "true"}, "'true' is not a valid flag"},
    {"refused", {"--discovery-proxy", "/x"}, "--discovery-proxy=/x is not supported: members"},
    {"refused, value that changes nothing", {"--discovery-proxy", ""}, NULL},
    {"proxy", {"--proxy", "readonly"}, NULL},
    {"proxy needs no URL to advertise", {"--proxy=on", "--listen-client-urls=http://a:1"}, NULL},
    {"no proxy", {"--proxy", "maybe"}, "invalid value \"maybe\" for --proxy: off, on, or readonly"},
    {"force a new cluster", {"--force-new-cluster"}, NULL},
    {"discovery", {"--discovery", "http://d:1/t"}, NULL},
    {"discovery over TLS, with a slash", {"--discovery", "https://d/a/b/t/"}, NULL},
    {"discovery with a scheme in capitals", {"--discovery", "HTTP://d/t"}, NULL},
    {"discovery without a token", {"--discovery", "http://d:1/"}, "takes the URL of a token"},
    {"discovery without a host", {"--discovery", "http:///t"}, "takes the URL of a token"},
    {"discovery without a scheme", {"--discovery", "d:1/t"}, "takes the URL of a token"},
    {"discovery with a query", {"--discovery", "http://d/t?x"}, "takes the URL of a token"},
    {"no discovery", {"--discovery=", "--initial-cluster=m=http://a:1"}, NULL},
    {"discovery and a list",
     {"--discovery", "http://d:1/t", "--initial-cluster=m=http://a:1"},
     "only one of --initial-cluster, --discovery and --discovery-srv"},
    {"discovery twice",
     {"--discovery", "http://d:1/t", "--discovery-srv=x"},
     "give only one of"},
    {"fallback without discovery", {"--discovery-fallback=none"}, NULL},
    {"fallback", {"--discovery-srv=x", "--discovery-fallback=exit"}, NULL},
    {"no fallback",
     {"--discovery-srv=x", "--discovery-fallback=none"},
     "invalid value \"none\" for --discovery-fallback: proxy, or exit"},
    {"no file", {"--config-file", "/nonexistent/x"}, "--config-file /nonexistent/x: No such file"},
    {"0.4", {"--addr", "a:1"}, "use --advertise-client-urls"},
};

static struct options o;

static void teardown(void)
{
    options_fini(&o);
}

TEST_DEFAULTS(.teardown = teardown);

/* Reads the row into O, and checks the result. */
static void read_row(const struct row *row)
{
    char *argv[ARGS_MAX + 2] = {(char *)"copse"};
    struct err e = {0};
    int argc = 1;
    for (; row->args[argc - 1] != NULL; argc++)
        argv[argc] = (char *)row->args[argc - 1];
    options_fini(&o);
    int rv = options_read(&o, "copse", argc, argv, &e);
    if (row->error == NULL)
        ck_assert_msg(rv == 0, "%s: refused: %s", row->name, e.text);
    else
        ck_assert_msg(rv == ERR_USAGE && strstr(e.text, row->error) != NULL, "%s: %d %s", row->name,
                      rv, e.text);
}

TEST(flags, .times = CP_COUNT(rows))
{
    read_row(&rows[_i]);
}

TEST(environment)
{
    static const struct row none = {"", {NULL}, NULL}, flag = {"", {"--name=f"}, NULL};
    setenv("ETCD_NAME", "from-etcd", 1);
    read_row(&none);
    ck_assert_str_eq(o.name, "from-etcd");
    ck_assert_str_eq(o.data_dir, "from-etcd.copse");
    setenv("COPSE_NAME", "from-copse", 1);
    read_row(&none);
    ck_assert_str_eq(o.name, "from-copse");
    read_row(&flag);
    ck_assert_str_eq(o.name, "f");
    setenv("COPSE_NAME", "", 1); /* empty counts as unset */
    read_row(&none);
    ck_assert_str_eq(o.name, "from-etcd");
    setenv("ETCD_HEARTBEAT_INTERVAL", "x", 1);
    read_row(&(struct row){"", {NULL}, "ETCD_HEARTBEAT_INTERVAL"});
    setenv("ETCD_HEARTBEAT_INTERVAL", "50\r", 1); /* of a file with the line ends of Windows */
    read_row(&none);
    ck_assert_uint_eq(o.heartbeat_ms, 50);
    unsetenv("ETCD_NAME"); /* tests may share one process */
    unsetenv("COPSE_NAME");
    unsetenv("ETCD_HEARTBEAT_INTERVAL");
}

TEST(a_flag_beats_the_variable_of_its_other_name)
{
    setenv("COPSE_DEBUG", "true", 1);
    setenv("COPSE_LOG_OUTPUTS", "stdout", 1);
    read_row(&(struct row){"", {NULL}, NULL});
    ck_assert(o.debug);
    ck_assert_str_eq(o.log_outputs, "stdout");
    read_row(&(struct row){"", {"--log-level=warn", "--log-output=stderr"}, NULL});
    ck_assert(!o.debug);
    ck_assert_str_eq(o.log_outputs, "stderr");
    unsetenv("COPSE_DEBUG");
    unsetenv("COPSE_LOG_OUTPUTS");
    setenv("COPSE_LOG_OUTPUT", "stdout", 1);
    read_row(&(struct row){"", {"--log-outputs=stderr"}, NULL});
    ck_assert_str_eq(o.log_outputs, "stderr");
    unsetenv("COPSE_LOG_OUTPUT");
}

/* What a refused or idle setting of etcd would be under copse's own name is nobody's. */
TEST(environment_of_etcd_only)
{
    static const struct row none = {"", {NULL}, NULL};
    setenv("COPSE_PEERS", "a:1", 1); /* the client's */
    setenv("COPSE_DISCOVERY_SRV", "a", 1);
    setenv("COPSE_HELP", "true", 1);
    read_row(&none);
    ck_assert(!o.help);
    ck_assert_str_eq(o.discovery_srv, "");
    setenv("ETCD_DISCOVERY_PROXY", "x", 1);
    read_row(&(struct row){"", {NULL}, "ETCD_DISCOVERY_PROXY=x is not supported: members"});
    unsetenv("COPSE_PEERS");
    unsetenv("COPSE_DISCOVERY_SRV");
    unsetenv("COPSE_HELP");
    unsetenv("ETCD_DISCOVERY_PROXY");
}

struct file_row {
    const char *text;
    const char *error; /* part of the message; NULL: accepted */
};

static const struct file_row files[] = {
    {"", NULL},
    {"# nothing\n", NULL},
    {"~\n", NULL},
    {"---\nname: a\n...\n", NULL},
    {"name: a\ndebug: true\nheartbeat-interval: 50\n", NULL},
    {"{name: a, \"data-dir\": 'x'}", NULL},
    {"name: ~\n", NULL},
    {"debug: yes\npre-vote: On\nstrict-reconfig-check: no\nforce-new-cluster: off\n", NULL},
    {"debug: maybe\n", "it takes true or false"},
    {"max-wals: 3\nclient-transport-security:\n  cert-file: ''\n  auto-tls: false\n", NULL},
    {"peer-transport-security: {cert-file: }\n", NULL},
    {"client-transport-security:\n  # cert-file: x\npeer-transport-security: ~\nname: a\n", NULL},
    {"socket-options:\n", NULL},
    {"peer-transport-security: true\n", ":1: indented settings are expected below the section"},
    {"nosuch: 1\n", ":1: no setting has this name: nosuch"},
    {"name: a\nnosuch: {a: b}\n", ":2: no setting has this name: nosuch"},
    {"client-transport-security:\n  name: x\n", NULL}, /* etcd passes over it */
    {"client-transport-security:\n  trusted-ca-fil: x\n",
     ":2: no setting has this name: trusted-ca-fil; did you mean trusted-ca-file?"},
    {"client-transport-securty: {cert-file: x}\n", "did you mean client-transport-security?"},
    {"listen-client-url: http://a:1\n", "did you mean listen-client-urls?"},
    {"socket-options: {reuse-port: true}\n", NULL},
    {"help: true\n", ":1: this flag cannot be set in a file: help"},
    {"config-file: x\n", ":1: this flag cannot be set in a file: config-file"},
    {"name: a\nname: b\n", ":2: set twice: name"},
    {"peer-transport-security: {cert-file: ~}\npeer-cert-file: ~\n", ":2: set twice"},
    {"name: {a: b}\n", ":1: a plain value or a list of them is expected for: name"},
    {"cors: [[a]]\n", ":1: a list of plain values is expected for: cors"},
    {"cors: *x\n", ":1: a plain value"},
    {"? [a]\n: b\n", ":1: the name of a setting is expected"},
    {"- name\n", ":1: settings as \"name: value\" are expected"},
    {"just words\n", ":1: settings as"},
    {"name: a\n---\nname: b\n", "the file must contain only one document"},
    {"---\n---\nname: b\n", "the file must contain only one document"},
    {"~\n---\nname: b\n", "the file must contain only one document"},
    {"---\n# no settings\n", NULL},
    {"name: [a\n", "not YAML"},
    {"cors: *\n", "begins with *, put it in quotes"},
    {"max-memory: {{ memory }}\n", "begins with {, put it in quotes"},
    {"cors: [a, {{ b }}]\n", "begins with {, put it in quotes"},
    {"cors:\n- a\n- {{ b }}\n", "begins with {, put it in quotes"},
    {"peer-transport-security:\n  cert-file: {{ c }}\n", "begins with {, put it in quotes"},
    {"name: \xff\n", "not UTF-8"},
    {"name: \"a\\0b\"\n", ":1: a value must not have a NUL in it: name"},
    {"heartbeat-interval: many\n", ":1: heartbeat-interval: it takes a whole number"},
    {"\ndiscovery-proxy: x\n", ":2: discovery-proxy=x is not supported"},
};

static void write_file(char *path, const char *text, size_t n)
{
    int fd = mkstemp(path);
    ck_assert(fd >= 0 && write(fd, text, n) == (ssize_t)n && close(fd) == 0);
}

static void read_file(const char *name, struct span text, const char *error)
{
    char path[] = "/tmp/copse-options-XXXXXX";
    write_file(path, text.ptr, text.len);
    read_row(&(struct row){name, {"--config-file", path}, error});
    unlink(path);
}

TEST(config_files, .times = CP_COUNT(files))
{
    read_file(files[_i].text, span_of(files[_i].text), files[_i].error);
}

TEST(config_file_at_its_limit)
{
    char *text = malloc(LIMIT_CONFIG_BYTES + 1);
    memset(text, '#', LIMIT_CONFIG_BYTES + 1);
    read_file("at the limit", span_make(text, LIMIT_CONFIG_BYTES), NULL);
    read_file("beyond it", span_make(text, LIMIT_CONFIG_BYTES + 1), "/tmp/copse-options-");
    free(text);
}

/* Flag, COPSE_, ETCD_, file, default. */
TEST(precedence)
{
    char path[] = "/tmp/copse-options-XXXXXX";
    static const char text[] = "name: file\nlisten-client-urls: ['http://a:1', 'http://b:2']\n"
                               "advertise-client-urls: http://a:1\n";
    write_file(path, text, sizeof(text) - 1);
    const struct row file = {"", {"--config-file", path}, NULL},
                     flag = {"", {"--config-file", path, "--name", "flag"}, NULL};
    read_row(&file);
    ck_assert_str_eq(o.name, "file");
    ck_assert_str_eq(o.listen_client_urls, "http://a:1,http://b:2");
    ck_assert(OPTIONS_GIVEN(&o, listen_client_urls) && !OPTIONS_GIVEN(&o, cors));
    setenv("ETCD_NAME", "etcd", 1);
    read_row(&file);
    ck_assert_str_eq(o.name, "etcd");
    setenv("COPSE_NAME", "copse", 1);
    read_row(&file);
    ck_assert_str_eq(o.name, "copse");
    read_row(&flag);
    ck_assert_str_eq(o.name, "flag");
    setenv("COPSE_CONFIG_FILE", path, 1);
    static const struct row none = {"", {NULL}, NULL};
    unsetenv("ETCD_NAME");
    unsetenv("COPSE_NAME");
    read_row(&none);
    ck_assert_str_eq(o.name, "file");
    unsetenv("COPSE_CONFIG_FILE");
    unlink(path);
}

TEST(bools_of_yaml)
{
    read_file("", SPAN("debug: yes\nstrict-reconfig-check: off\n"), NULL);
    ck_assert(o.debug && !o.strict_reconfig);
}

TEST(urls_taken_apart)
{
    static const struct row row = {
        "",
        {"--advertise-client-urls", "http://[::1]:23, http://h:24 , http://[fe80::1%25eth0]:25"},
        NULL};
    read_row(&row);
    ck_assert_uint_eq(o.advertise_client.n, 3);
    ck_assert_str_eq(o.advertise_client.host[2], "fe80::1%eth0");
    ck_assert_str_eq(o.advertise_client.host[0], "::1");
    ck_assert_str_eq(o.advertise_client.port[0], "23");
    ck_assert_str_eq(o.advertise_client.host[1], "h");
    ck_assert(span_eq(o.advertise_client.text[1], SPAN("http://h:24")));
}

/* etcd refuses these, but a server can listen there. */
TEST(loose_listen_urls)
{
    static const struct row row = {
        "",
        {"--listen-peer-urls", "http://::1:1,http://:::2,http://[fe80::1%eth0]:3,http://:4"},
        NULL};
    static const char *const hosts[] = {"::1", "::", "fe80::1%eth0", ""};
    read_row(&row);
    ck_assert_uint_eq(o.listen_peer.n, 4);
    for (int i = 0; i < 4; i++) {
        ck_assert_str_eq(o.listen_peer.host[i], hosts[i]);
        ck_assert_int_eq(atoi(o.listen_peer.port[i]), i + 1);
    }
}

TEST(join_has_client_ports_except_for_the_usual_peer_port)
{
    static const struct row row = {"join", {"--join", "a,b:4379,c:2380,d:2380:12380"}, NULL};

    read_row(&row);
    ck_assert_str_eq(o.join, "http://a:2380,http://b:4380,http://c:2380,http://d:12380");
}

TEST(secret_flags_are_overwritten)
{
    char name[] = "--discovery", joined[] = "-discovery=http://a/token", url[] = "http://a/token";
    char *words[] = {"copse", "--debug", "--name", name, joined, "--discovery", url};

    options_hide_secrets(CP_COUNT(words), words);
    ck_assert_str_eq(name, "--discovery");
    ck_assert_str_eq(joined, "-discovery=**************");
    ck_assert_str_eq(url, "**************");
}
