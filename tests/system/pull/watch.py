#!/usr/bin/env python3
# suites: slow release-address
"""`copse pull --watch` beside other things: outages, accounts, TLS, the proxy, systemd, history and nginx."""
import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile

from lib.background import Background, state_of
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, Skipped, needs, run, wait_for
from lib.member import PATIENT, Proxy, copse, environment, free_url
from lib.mock import Mock
from system.pull.helpers.machine import RELOAD, REPORT, Machine, content

NGINX = """daemon off; pid nginx.pid; error_log stderr; events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    include dest;
    server { listen %s; location / { proxy_pass http://web; } }
    server { listen %s; return 200 a; }
    server { listen %s; return 200 b; }
}
"""


def test_no_leader():
    with Cluster(2, member=Machine) as cluster:
        cluster.start()
        m, other = cluster.all
        m.insist("/web", "1")
        other.kill()
        m.fails(4, "etcdserver")


def test_outlasts_the_server_and_the_key():
    with Machine() as m:
        m.stop()
        with m.watch(*RELOAD, *REPORT) as pull:
            pull.says("connection refused")
            m.fails(1, "locked by another pull")
            m.start()
            m.reports(0, "100: Key not found (/web)")
            m.reports(m.store({"a": "1"}))
            m.kill()
            m.start()
            index = m.store({"_hidden": "2"})
            m.reports(index)
            m.ask("DELETE", "/v2/keys/web?recursive=true")
            m.reports(index, "100: Key not found (/web)")
            assert content(m.dest) == {"a": b"1", "_hidden": b"2"} and m.reloads() == 2
            shutil.rmtree(m.dest)
            shutil.rmtree(m.home / ".dest.copse")
            m.reports(m.store("now a value"))
            assert content(m.dest) == b"now a value"
            pull.send_signal(signal.SIGINT)
            assert pull.ended() == 0


def test_failed_reload_is_retried_and_logged_once():
    with Machine() as m:
        index = m.store("1")
        with m.watch("--reload", "echo >>reloads; test $(wc -l <reloads) = 3", *REPORT) as pull:
            m.reports(index)
            assert pull.text() == "Error:  dest: reload command exited with status 1\ndest: index %d\n" % index and m.index() == index + 2


def test_signal_during_a_check_restores_the_old_content():
    with Machine() as m:
        m.dest.write_text("old")
        m.store("new")
        with m.watch("--check", "sleep 600 & echo $! checking; wait") as pull:
            pull.says("checking")
            pull.terminate()
            assert pull.ended() == -signal.SIGTERM and content(m.dest) == b"old"
            wait_for(lambda: state_of(int(pull.text().split()[0])) == "Z", "the check goes on")


def test_goes_on_with_a_closed_log():
    with Machine() as m, m.watch(*REPORT, stdout=subprocess.PIPE) as pull:
        pull.stdout.close()
        for value in "12":
            m.reports(m.store(value))


def follows(m, first, second, *connection):
    """With the least rights, and without polling."""
    m.enable_accounts(ann=(["/web/*" if isinstance(first, dict) else "/web"], ["/status/m"]))
    index = m.store(first)
    words = [os.environ["COPSE"], *PATIENT, "--no-sync", "-u", "ann:annpw", *connection, "pull", "--watch", "--interval", "0"]
    with Background([*words, *REPORT, "/web", str(m.dest)]) as pull:
        m.reports(index)
        wait_for(m.watchers, "pull does not watch")
        m.reports(m.store(second))
        assert content(m.dest) == second and "Error" not in pull.text()


def test_accounts_through_the_proxy():
    with Machine() as m, Proxy(of=[m], program=m.program) as proxy:
        follows(m, {"_a": b"1"}, {"_a": b"\xff" * 100000}, "--endpoints", proxy.url)


def test_accounts_over_tls():
    needs("openssl")
    m, url = Machine(), free_url().replace("http", "https")
    cert, key = m.dir + "/cert", m.dir + "/key"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key], capture_output=True, check=True)
    m.flags += ["--listen-client-urls", m.url + "," + url, "--cert-file", cert, "--key-file", key]
    with m:
        follows(m, b"1", b"\xff", "--endpoints", url, "--ca-file", cert)


def unit_words(m, setting, conf):
    """A command line of copse-pull@web, as systemd expands it with the variables `conf`."""
    unit = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/systemd/copse-pull@.service.in").read_text()
    words = []
    for word in shlex.split(unit.split("\n%s=" % setting)[1].splitlines()[0]):
        word = word.replace("@bindir@/copse", shlex.quote(m.program)).replace("/etc/copse/pull/%i", "web").replace("$$", "$")
        words += shlex.split(conf.get(word[1:], "")) if word == "$OPTIONS" else [conf.get(word[2:-1], "") if word[:2] == "${" else word]
    return words


def test_systemd_unit_reloads_a_local_template():
    for conf in {"KEY": "/web", "DEST": "dest", "OPTIONS": "--local-template t --render 'cat t'"}, {}:
        with Machine() as m:
            (m.home / "web.yaml").write_text("not: used" if conf else "local-template: t\nrender: cat t\nlive: web=/web\ndest: dest")
            (m.home / "t").write_text("first")
            m.store({"a": "1"})
            with Background(unit_words(m, "ExecStart", conf), cwd=m.home, env=environment(COPSE_ENDPOINTS=m.url, **conf)) as pull:
                wait_for(lambda: content(m.dest) == b"first", "no first round")
                (m.home / "t").write_text("second")
                with Background(unit_words(m, "ExecReload", conf), env=environment(MAINPID=str(pull.pid))) as reload:
                    assert reload.ended() == 0
                wait_for(lambda: content(m.dest) == b"second", "the edit does not arrive")


def test_systemd_unit_is_ready_after_the_first_round():
    """With NAME.conf, and with NAME.yaml."""
    reload = "echo $NOTIFY_SOCKET >>reloads"
    for conf in {"KEY": "/web", "DEST": "dest", "OPTIONS": "--reload '%s'" % reload}, {}:
        with Machine() as m, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            words = unit_words(m, "ExecStart", conf)
            (m.home / "web.yaml").write_text("not: used" if conf else "key: /web\ndest: dest\nreload: " + reload)
            manager.bind(m.dir + "/notify")
            manager.settimeout(PATIENCE_S)
            m.store("1")
            with Background(words, cwd=m.home, env=environment(NOTIFY_SOCKET=m.dir + "/notify", COPSE_ENDPOINTS=m.url, **conf)):
                assert manager.recv(1000).startswith(b"READY=1\n") and content(m.dest) == b"1"
                wait_for(lambda: content(m.home / "reloads") == b"\n", "no reload, or it has the socket")


def test_rollback_reaches_every_pull_with_one_reload():
    first, wrong = {"a": bytes(range(256)), "_b": b"1\r\n", "c": b"2"}, {"a": b"wrong", "d": b"3"}
    names = "one", "two", "three"
    with Machine() as m, contextlib.ExitStack() as pulls:
        def arrives(tree, reloads):
            wait_for(lambda: all(m.get("/status/" + name) for name in names), "reports are missing")
            index = m.ctl("rollout", "--wait", str(PATIENCE_S), "/status").stdout.split()[1]
            for name in names:
                assert content(m.home / name) == tree and content(m.home / (name + ".reloads")) == b"\n" * reloads
            return index
        for source, tree in ("first", first), ("wrong", wrong):
            (m.home / source).mkdir()
            for name, value in tree.items():
                (m.home / source / name).write_bytes(value)
        m.ctl("history", "--keep", "1d", "/web")
        m.ctl("push", "first", "/web")
        for name in names:
            pulls.enter_context(m.watch("--reload", "echo >>%s.reloads" % name, "--report", "/status/" + name, dest=name))
        index = arrives(first, 1)
        m.ctl("push", "--delete", "wrong", "/web")
        arrives(wrong, 2)
        assert m.pull("--at", index).stdout == "dest: index %s\n" % index and content(m.dest) == first
        m.fails(1, "--at", "--at", "some day")
        m.ctl("rollback", "/web")
        arrives(first, 3)


def test_nginx_follows_pushes_and_survives_a_broken_one():
    if not shutil.which("nginx") or not shutil.which("jq"):
        raise Skipped("nginx or jq is not installed")
    front, a, b = (free_url()[len("http://"):] for _ in range(3))
    nginx = "nginx -p . -c nginx.conf -e stderr"
    with Machine() as m:
        def push(servers):
            (m.home / "web.yaml").write_text("servers: {%s}\n" % servers)
            return int(m.ctl("push", "--delete", "web.yaml", "/web").stdout.split()[-1])

        def serves(*wanted):
            wait_for(lambda: {Client("http://" + front).try_ask("GET", "/").text for _ in range(4)} == set(wanted), "other answers")
        (m.home / "nginx.conf").write_text(NGINX % (front, a, b))
        (m.home / "upstream.jq").write_text('"upstream web {", "  server \\(.servers[]);", "}"\n')
        m.dest.write_text("upstream web { server %s; }" % a)
        with Background(nginx.split(), cwd=m.home):
            serves("a")
            index = push('a: "%s", b: "%s"' % (a, b))
            with m.watch("--render", "jq -rf upstream.jq", "--check", nginx + " -t", "--reload", nginx + " -s reload", *REPORT):
                assert m.ctl("rollout", "--wait", str(PATIENCE_S), "/status").stdout == "m %d current\n" % index
                serves("a", "b")
                good = content(m.dest)
                push('a: "%s nonsense"' % a)
                m.reports(index, "check command exited with status 1")
                assert m.ctl("rollout", "/status", status=5).stdout == "m %d failed: check command exited with status 1\n" % index
                assert content(m.dest) == good
                serves("a", "b")
                m.reports(push('b: "%s"' % b))
                serves("b")


def test_outage_of_several_members_is_logged_once():
    with Mock(lambda request: request.reply(503)) as server, tempfile.TemporaryDirectory() as home:
        members = "{0}/a,{0}/b".format(server.url)
        with Background([os.environ["COPSE"], *PATIENT, "--debug", "--endpoints", members,
                         "pull", "--watch", "--interval", "0", *REPORT, "/web", home + "/dest"]) as pull:
            pull.says("/v2/keys/web", 6)
            assert pull.text().count("dest: the cluster is unavailable: ") == 1


def test_returns_to_the_given_endpoint_when_all_members_have_moved():
    def advertises(url):
        m.start("--listen-client-urls", m.url + "," + url, "--advertise-client-urls", url)
        wait_for(lambda: m.members()[0]["clientURLs"] == [url], "the member does not publish its URL")
    m = Machine()
    advertises(free_url())
    with m, Background([os.environ["COPSE"], *PATIENT, "--endpoints", m.url,
                        "pull", "--watch", "--interval", "0", *REPORT, "/web", str(m.dest)]):
        m.reports(m.store("1"))
        m.stop()
        advertises(free_url())
        m.reports(m.store("2"))


def test_frozen_member_does_not_use_up_the_total_timeout():
    """The advertised URL is tried first, because it freezes only after the read with which the client chooses."""
    def answer(request):
        if request.path == "/v2/members":
            request.reply(200, "{}", ("X-Copse-Started", m.ask("GET", request.path).headers["X-Copse-Started"]))
        else:
            request.rfile.read(1)

    with Mock(answer) as frozen:
        url = frozen.url
        with Machine("--advertise-client-urls", url) as m:
            m.store("1")

            def passes_over():  # a busy machine may miss the short timeout
                status, text = copse("--debug", "--endpoints", m.url, "--timeout", "200ms", "--total-timeout", "1h",
                                     "pull", "/web", str(m.dest))
                return status == 0 and url + "/v2/keys/web" in text
            wait_for(passes_over, "pull does not turn to the next endpoint")
            assert content(m.dest) == b"1"


if __name__ == "__main__":
    sys.exit(run(jobs=8))
