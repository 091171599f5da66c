#!/usr/bin/env python3
# suites: address
"""A request that fails on its way names the true cause: the proxy, the name server, the certificate or the port. It runs in a
network of its own."""
import contextlib
import os
import pathlib
import socket
import subprocess
import sys
import tempfile

from lib.harness import needs, wait_for
from lib.member import PATIENT, Member, environment
from lib.mock import Mock
from lib.own_network import NameServer, run_in_own_network
from lib.probes import skipped_if_refused
from system.ctl.helpers.meddler import UNAVAILABLE, Stepper

DEAD = "127.0.0.1:1"
SHORT = ["--timeout", "300ms"]


def errors(line, *options, status=2, **variables):
    env = {name: text for name, text in environment().items() if "proxy" not in name.lower()}
    words = line.split()
    at = int(words[0] == "etcdctl")
    done = subprocess.run([os.environ["COPSE"], *words[:at], *PATIENT, *options, *words[at:]], env={**env, **variables},
                          capture_output=True, text=True, check=False)
    assert done.returncode and status in (None, done.returncode), done
    return done.stderr


def says(text, *arguments, **how):
    """Repeats the command, because its time limits may end it early on a busy machine."""
    return wait_for(lambda: text in (said := errors(*arguments, **how)) and said, text)


def test_proxies_and_name_servers():
    """One case, because the name server has one port."""
    unwell = "at the name server 127.0.0.1:53: it does not respond, or reports a failure"
    get = "--endpoints db.test:2379 get /k"
    assert "/etc/resolv.conf" in says("cannot look up db.test " + unwell, get)  # nothing listens
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 53))
        said = says("the name server 127.0.0.1:53 did not respond in time (http://db.test:2379)", get, *SHORT, status=4)
        assert "Is the server running?" not in said, said
        says(unwell, get, RES_OPTIONS="timeout:1 attempts:1")
    names = NameServer()
    names.unwell = True
    says(unwell, get)
    assert unwell in errors("--discovery-srv test get /k", status=1)
    assert "no such host" in errors("etcdctl " + get)
    names.unwell = False
    names.missing = {"db.test", "proxy.test"}
    says("cannot look up db.test at the name server 127.0.0.1:53: no such host", get, LOCALDOMAIN=".")
    assert "no such host" in errors("--discovery-srv test get /k", status=1)

    for command, scheme, variable in ("get /k", "http", "http_proxy"), ("status", "http", "HTTP_PROXY"), ("ls", "https", "https_proxy"):
        said = errors("--endpoints %s://m.test:2379 %s" % (scheme, command), **{variable: "http://ann:secret@" + DEAD, "no_proxy": "x"})
        assert "cannot connect to the proxy %s of %s: connection refused" % (DEAD, variable) in said, said
        assert "no_proxy" in said and "secret" not in said and "Is the server running?" not in said, said
    get = "--endpoints m.test:2379 get /k"
    assert "proxy" not in errors(get, http_proxy=DEAD, no_proxy="m.test") + errors("etcdctl " + get, http_proxy=DEAD)
    says("cannot look up the proxy proxy.test:3128 of http_proxy at the name server 127.0.0.1:53: no such host", get, status=4,
         http_proxy="proxy.test:3128", LOCALDOMAIN=".")
    for proxy in "htp://x:1", "http://x:port":
        assert "the proxy %s of http_proxy is not valid" % proxy in errors(get, status=None, http_proxy=proxy)
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        proxy = "127.0.0.1:%d" % frozen.getsockname()[1]
        says("did not respond in time, through the proxy %s of http_proxy" % proxy, get, *SHORT, status=4, http_proxy=proxy)


def test_a_certificate_for_another_address():
    needs("openssl")
    with tempfile.TemporaryDirectory() as certs:
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=m -addext subjectAltName=IP:127.0.0.2 "
                       "-keyout key.pem -out cert.pem".split(), cwd=certs, check=True, capture_output=True)
        with Mock(lambda request: request.reply(200), tls=(certs + "/cert.pem", certs + "/key.pem")) as server:
            said = errors("--endpoints %s --ca-file %s/cert.pem get /k" % (server.url, certs), status=4)
    assert "valid for other names, not for 127.0.0.1" in said and "--ca-file" not in said, said


def test_a_failed_read_does_not_make_the_server_too_old():
    with Member() as m, Stepper(m) as gateway:
        assert m.ask("PUT", "/v2/keys/d/binary?raw", b"\xff").status == 201
        said = gateway.before("GET /v2/keys/d/?hidden", UNAVAILABLE).ctl("export", "/d", status=4).stderr
        assert "cannot list hidden keys" not in said


def test_a_damaged_value_is_never_taken_for_exact():
    with Member() as m, Stepper(m) as gateway:
        assert m.ask("PUT", "/v2/keys/d/binary?raw", b"\xff").status == 201
        plain = m.ask("GET", "/v2/keys/d?etag")  # without value64, as from etcd
        listing = 200, plain.body, *((name, plain.headers[name]) for name in ("ETag", "X-Etcd-Index"))
        done = gateway.before("GET /v2/keys/d/?", listing).ctl("export", "--hidden", "/d", status=4)
        assert '{"key":"/d/binary","omitted":true}' in done.stdout and "left out, not UTF-8: /d/binary" in done.stderr
        said = gateway.before("GET /v2/keys/d/?", listing).ctl("cp", "-r", "/d", "/e", status=4).stderr
        assert "cannot send binary values" in said and m.node("/e") is None


def test_localhost_without_ipv6():
    with skipped_if_refused("way to turn IPv6 off"), contextlib.suppress(FileNotFoundError):  # the kernel may have none
        pathlib.Path("/proc/sys/net/ipv6/conf/lo/disable_ipv6").write_text("1", encoding="ascii")
    assert "cannot connect to %s: connection refused" % DEAD in errors("--endpoints localhost:1 get /k")
    assert "dial tcp %s: connect: connection refused" % DEAD in errors("etcdctl --endpoints localhost:1 get /k")


if __name__ == "__main__":
    sys.exit(run_in_own_network())
