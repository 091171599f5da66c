#!/usr/bin/env python3
# suites: address release
"""The system refuses memory once, inside a library or the kernel. That may fail a request or end the server, but must not change
what a request or a response says, or whom the server lets in.

  COPSE=src/copse refused_memory.py [NAME ...]
"""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import time

from lib.client import Client
from lib.harness import PATIENCE_S, Skipped, head_of, needs, run, wait_for
from lib.member import Member, Proxy
from lib.mock import Mock
from lib.preload import replacing
from system.membership.helpers.discovery_tokens import Seeker
from system.proxy.helpers.proxy_rig import FakeMember
from system.tls.helpers.tls_server import TlsServer, ca, certs, here, make, remove_certificates

CALLS_MAX = 100
CONNECT_S = 1  # CALLS_CONNECT_MS in src/server/proxy/calls.h

# The size of the file that COUNTDOWN names is the number of calls that pass before one fails. That one removes the file.
COUNTDOWN = """#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))
static int fails(void)
{
    struct stat file;
    const char *path = getenv("COUNTDOWN");
    if (stat(path, &file) != 0 || (file.st_size > 0 && truncate(path, file.st_size - 1) == 0))
        return 0;
    return unlink(path) == 0;
}
"""

# Only for libcurl's sockets, which it opens with socket(), and not for those that the proxy has accepted.
WATCHING = """#include <sys/epoll.h>
#include <sys/socket.h>
static __thread int newest = -1;
int socket(int family, int type, int protocol)
{
    return newest = NEXT(socket)(family, type, protocol);
}
int accept4(int fd, __SOCKADDR_ARG from, socklen_t *length, int flags)
{
    int accepted = NEXT(accept4)(fd, from, length, flags);
    newest = accepted == newest ? -1 : newest;
    return accepted;
}
int epoll_ctl(int set, int op, int fd, struct epoll_event *event)
{
    if (op == EPOLL_CTL_ADD && fd == newest && fails())
        return errno = ENOMEM, -1;
    return NEXT(epoll_ctl)(set, op, fd, event);
}"""

# Fails the copies that libcurl itself makes of options, so no list of those options can be out of date.
OPTIONS = """static __thread int is_setting;
static void *allocate(size_t bytes)
{
    return is_setting && fails() ? NULL : malloc(bytes);
}
static char *copy(const char *text)
{
    return is_setting && fails() ? NULL : strdup(text);
}
int curl_global_init_mem(long flags, void *, void *, void *, void *, void *);
int curl_global_init(long flags)
{
    return NEXT(curl_global_init_mem)(flags, allocate, free, realloc, copy, calloc);
}
int curl_easy_setopt(void *easy, int option, ...)
{
    va_list values;
    va_start(values, option);
    is_setting = 1;
    int rc = option / 10000 == 3 ? NEXT(curl_easy_setopt)(easy, option, va_arg(values, long long))
                                 : NEXT(curl_easy_setopt)(easy, option, va_arg(values, void *));
    is_setting = 0;
    va_end(values);
    return rc;
}
void *curl_slist_append(void *list, const char *line)
{
    return strncmp(line, "X-", 2) == 0 && fails() ? NULL : NEXT(curl_slist_append)(list, line);
}"""

# 3 is CURLM_OUT_OF_MEMORY.
LOOP = """int curl_multi_socket_action(void *multi, int fd, int events, int *running)
{
    return fails() ? 3 : NEXT(curl_multi_socket_action)(multi, fd, events, running);
}"""

HEADERS = """int MHD_add_response_header(void *response, const char *name, const char *value)
{
    return fails() ? 0 : NEXT(MHD_add_response_header)(response, name, value);
}"""

# -25 is GNUTLS_E_MEMORY_ERROR.
SIGNATURES = """int gnutls_x509_crl_verify(void *list, void *authorities, unsigned n, unsigned flags, unsigned *status)
{
    return fails() ? -25 : NEXT(gnutls_x509_crl_verify)(list, authorities, n, flags, status);
}"""

# Without memory, GnuTLS stops in the middle of the list, and returns how many it has added.
AUTHORITIES = """struct text { char *bytes; unsigned size; };
int gnutls_x509_trust_list_add_trust_mem(void *list, struct text *cas, void *crls, int format, unsigned flags, unsigned more)
{
    const char end[] = "-----END CERTIFICATE-----";
    struct text taken = *cas;
    if (fails())
        taken.size = (char *)memmem(cas->bytes, cas->size, end, strlen(end)) - cas->bytes + sizeof(end);
    return NEXT(gnutls_x509_trust_list_add_trust_mem)(list, &taken, crls, format, flags, more);
}"""

# Asks libraft's allocator, whichever that is, for more than there can be.
RAFT = """#define SIZE(bytes) (fails() ? (size_t)-1 / 2 : (bytes))
static struct heap {
    void *data, *(*malloc)(void *, size_t), *free, *(*calloc)(void *, size_t, size_t), *(*realloc)(void *, void *, size_t), *aligned[2];
} inner, outer;
static void *allocate(void *data, size_t bytes) { return inner.malloc(data, SIZE(bytes)); }
static void *allocate_zeros(void *data, size_t n, size_t bytes) { return inner.calloc(data, 1, SIZE(n * bytes)); }
static void *resize(void *data, void *old, size_t bytes) { return inner.realloc(data, old, SIZE(bytes)); }
struct heap *raft_heap_get(void);
void raft_heap_set(struct heap *heap)
{
    outer = inner = *heap;
    outer.malloc = allocate, outer.calloc = allocate_zeros, outer.realloc = resize;
    NEXT(raft_heap_set)(&outer);
}
__attribute__((constructor)) static void begin(void)
{
    raft_heap_set(NEXT(raft_heap_get)());
}"""


class Shortage:
    """Launches a server in which FUNCTIONS replace those of its libraries."""

    def __init__(self, server, functions):
        self.server, self.file = server, pathlib.Path(server.dir, "countdown")
        self.variables = dict(LD_PRELOAD=replacing(server, COUNTDOWN + functions), COUNTDOWN=str(self.file),
                              ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0:allocator_may_return_null=1")

    def launch(self, *words):
        return self.server.launch(*words, **self.variables)

    def comes_after(self, calls):
        self.file.with_suffix(".new").write_bytes(bytes(calls))
        self.file.with_suffix(".new").rename(self.file)

    def has_come(self):
        return not self.file.exists()

    def at_each_call(self):
        """The body of the loop runs with the first call failing, then the second, and at last with none."""
        for calls in range(CALLS_MAX):
            self.comes_after(calls)
            yield calls
            if not self.has_come():
                self.file.unlink(missing_ok=True)
                assert calls > 0, "no call has failed"
                return
        raise AssertionError("the calls do not end")


@contextlib.contextmanager
def short_of(server, functions):
    """Stops the server at the end, and removes its files, also if the case is skipped."""
    with contextlib.ExitStack() as stack:
        stack.push(server)
        yield Shortage(server, functions)


@contextlib.contextmanager
def short_proxy(functions, fake, *flags):
    with short_of(Proxy(*flags), functions) as shortage:
        proxy = shortage.launch("m=" + fake.url)
        proxy.serves()
        wait_for(proxy.endpoints, "the proxy does not know the member")
        yield proxy, shortage


def succeed(connection, _):
    connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}")


def test_a_socket_that_cannot_be_watched_fails_only_its_request():
    may_answer = threading.Event()

    def answer(connection, request):
        if request.endswith(b"first") or request.endswith(b"second"):
            may_answer.wait(PATIENCE_S)
        succeed(connection, request)
    with FakeMember(answer) as fake, short_proxy(WATCHING, fake) as (proxy, shortage), proxy.connect() as first:
        first.sendall(b"POST /v2/keys/queue HTTP/1.1\r\nHost: a\r\nContent-Length: 11\r\n\r\nvalue=first")
        wait_for(lambda: fake.got, "the member does not get the write")
        proxy.serves()  # it has one worker, so it watches the socket of that write by now
        shortage.comes_after(0)
        second = proxy.ask("POST", "/v2/keys/queue", "value=second")
        assert shortage.has_come() and second.status == 502 and "may have been done" in second.text
        assert proxy.ask("POST", "/v2/keys/queue", "value=third").status == 200
        may_answer.set()
        assert head_of(first)[0] == 200
        bodies = [request.rpartition(b"=")[2] for request in fake.got]
        assert bodies in ([b"first", b"third"], [b"first", b"second", b"third"], [b"first", b"third", b"second"])
        assert "refused the proxy memory" in proxy.log()


def test_the_proxy_sends_a_request_as_it_came_or_not_at_all():
    with FakeMember(succeed) as fake, short_proxy(OPTIONS, fake) as (proxy, shortage):
        statuses = [proxy.ask("DELETE", "/v2/keys/a?prevValue=1").status for _ in shortage.at_each_call()]
        assert set(statuses) == {200, 502} and statuses[-1] == 200
        assert [request.partition(b" HTTP/")[0] for request in fake.got] == [b"DELETE /v2/keys/a?prevValue=1"] * statuses.count(200)
        assert len(set(fake.got)) == 1 and b"X-Forwarded-For" in fake.got[0]


def test_a_proxy_whose_calls_cannot_go_on_exits_with_the_reason():
    with FakeMember(succeed) as fake, short_proxy(LOOP, fake) as (proxy, shortage):
        shortage.comes_after(0)
        assert Client(proxy.url).try_ask("DELETE", "/v2/keys/a").status == 0
        assert proxy.ended() == 1 and "out of memory" in proxy.log()


def test_a_call_is_not_made_without_its_certificates():
    """Without its CA file, a call would trust the CAs of the system. Here its handshake would fail."""
    cert, key = certs("client")
    flags = "--peer-trusted-ca-file", ca(), "--peer-cert-file", cert, "--peer-key-file", key
    with Mock(lambda request: request.reply(200), tls=certs("server")) as member, FakeMember(succeed, [member.url]) as peer, \
            short_proxy(OPTIONS, peer, *flags) as (proxy, shortage):
        statuses, late = [], 0
        for _ in shortage.at_each_call():
            begin = time.monotonic()
            statuses.append(proxy.ask("DELETE", "/v2/keys/a").status)
            late += time.monotonic() - begin >= CONNECT_S  # the proxy gives up a slow handshake, and connects once more
        assert set(statuses) == {200, 502} and statuses[-1] == 200
        assert 0 <= member.accepted - statuses.count(200) <= late


def test_discovery_does_not_register_with_another_method():
    """A POST would add a key with another name."""
    writes = []

    def answer(request):
        if request.command != "GET":
            writes.append(request.command)
            request.reply(403)  # ends the start
        elif "/_config/size" in request.path:
            request.reply(200, '{"node":{"key":"/t/_config/size","value":"3"}}', ("X-Etcd-Index", "1"))
        else:
            request.reply(200, '{"node":{"key":"/t","dir":true}}', ("X-Etcd-Index", "1"))
    with Mock(answer) as registry, short_of(Seeker(), OPTIONS) as shortage:
        for _ in shortage.at_each_call():
            start = len(shortage.server.log())
            seeker = shortage.launch(registry.url + "/t")
            wait_for(lambda: not seeker.is_running() or "Out of memory" in seeker.log()[start:], "neither an end nor a failure")
            seeker.stop()
        assert set(writes) == {"PUT"}


def test_a_response_has_all_its_headers_or_does_not_come():
    with short_of(Member(), HEADERS) as shortage:
        member = shortage.launch().wait_healthy()
        member.put("/a")
        for path in "/v2/keys/a", "/v2/keys/a?wait=true&waitIndex=1":  # the second has chunks
            for _ in shortage.at_each_call():
                with member.connect() as s:
                    s.sendall(b"GET %s HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n" % path.encode())
                    status = head_of(s)[0]
                assert status == (None if shortage.has_come() else 200)


def test_an_odd_header_is_not_taken_for_a_lack_of_memory():
    def answer(connection, _):
        connection.sendall(b"HTTP/1.1 200 OK\r\nEmpty:\r\nTab: a\tb\r\nA b: c\r\nX-Etcd-Index: 7\r\nContent-Length: 2\r\n\r\n{}")
    with FakeMember(answer) as fake, contextlib.ExitStack() as stack:
        proxy = stack.push(Proxy()).launch("m=" + fake.url)
        proxy.serves()
        proxy.knows([fake])
        with proxy.connect() as s:
            s.sendall(b"GET /v2/keys/a HTTP/1.1\r\nHost: a\r\n\r\n")
            s.shutdown(socket.SHUT_WR)
            response = b"".join(iter(lambda: s.recv(65536), b""))
        assert response.startswith(b"HTTP/1.1 200 ") and b"\r\nX-Etcd-Index: 7\r\n" in response


def reload(server):
    """Returns when the files are in use. The server retries by itself if it has failed to read them."""
    before = len(server.lines("tls.reloaded"))
    server.signal(signal.SIGHUP)
    wait_for(lambda: len(server.lines("tls.reloaded")) > before, "the files are not read again")


def bundle(name, *authorities):
    """Returns a file that joins the files NAME of these authorities."""
    joined = pathlib.Path(here, "-".join((*authorities, name)))
    joined.write_bytes(b"".join(pathlib.Path(here, authority, name).read_bytes() for authority in authorities))
    return str(joined)


def test_a_reload_keeps_all_revocation_lists():
    flags = "--trusted-ca-file", bundle("ca.pem", "ours", "others"), "--client-crl-file", bundle("crl.pem", "ours", "others")
    with short_of(TlsServer(*flags), SIGNATURES) as shortage:
        server = shortage.launch().wait_healthy()
        for _ in shortage.at_each_call():
            reload(server)
            assert server.get(server.context(certs("revoked"))) != 200
            assert server.get(server.context(certs("client"))) == 200


def test_a_reload_keeps_all_authorities():
    """A file may name one of them twice."""
    with short_of(TlsServer("--trusted-ca-file", bundle("ca.pem", "others", "ours", "ours")), AUTHORITIES) as shortage:
        server = shortage.launch().wait_healthy()
        shortage.comes_after(0)
        reload(server)
        assert shortage.has_come() and server.get(server.context(certs("client"))) == 200


def test_libraft_without_memory_ends_the_server_with_that_reason():
    with short_of(Member(), RAFT) as shortage:
        if b"libraft" not in subprocess.run(["ldd", Member.program], capture_output=True, check=True).stdout:
            raise Skipped("libraft is linked into the program")
        for _ in shortage.at_each_call():
            start = len(shortage.server.log())
            member = shortage.launch()
            wait_for(lambda: "server.serving" in member.log()[start:] or not member.is_running(), "neither a start nor an end")
            status = member.stop()
            assert (status, "out of memory" in member.log()[start:]) == ((1, True) if shortage.has_come() else (0, False))


if __name__ == "__main__":
    try:
        needs("openssl")
        make(os.path.join(here, "ours"), "server=server client=client revoked=revoked")
        make(os.path.join(here, "others"), "client=client")
        sys.exit(run(jobs=3))
    finally:
        remove_certificates()
