#!/usr/bin/env python3
# suites: slow
"""A server that is set up wrongly says so, and names the remedy."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, needs, run, wait_for
from lib.member import Member, Proxy, copse, environment, free_url
from lib.mock import Mock
from lib.ports import refusing_port
from lib.preload import replacing

NO_LOCKS = "int flock(int fd, int how) { errno = ENOLCK; return -1; }"
NO_DIRECTORY_SYNC = """int fsync(int fd)
{
    struct stat st;
    errno = EINVAL;
    return fstat(fd, &st) == 0 && S_ISDIR(st.st_mode) ? -1 : 0;
}"""
ALL_NAMES_ARE_LOCAL = """int getaddrinfo(const char *host, const char *port, const void *hints, void *found)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    return real("127.0.0.1", port, hints, found);
}"""
ALL_NAMES_ARE_LISTED_TWICE = """#include <netdb.h>
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    int rc = real("127.0.0.1", port, hints, found);
    return rc != 0 ? rc : real("127.0.0.1", port, hints, &(*found)->ai_next);
}"""


def test_a_former_proxy_says_that_it_is_no_member():
    with Member() as m:
        new = Member(top=m.dir, name="new")
        proxy = Proxy(top=m.dir, name="new", of=[m])
        for _ in range(2):
            with proxy:
                proxy.knows([m])
        assert "proxy.not_a_member" not in proxy.log()
        m.ctl("member", "add", new.name, new.peer)
        settings = "default=%s,new=%s" % (m.peer, new.peer), "--initial-cluster-state", "existing"
        with new.launch(*settings):
            new.logs("move the subdirectory proxy out")
        os.rename(new.data + "/proxy", m.dir + "/former-proxy")
        with new.launch(*settings):
            assert new.own_id() != m.own_id()


def test_a_member_that_is_no_longer_alone_is_told_not_to_found():
    with Member() as m:
        new = Member(top=m.dir, name="new")
        added = m.ctl("member", "add", new.name, new.peer)
        assert "Note: default is no longer alone" in added.stderr and "Warning" not in added.stderr and "alone" not in added.stdout, added
        with new.launch("default=%s,new=%s" % (m.peer, new.peer), "--initial-cluster-state", "existing"):
            m.logs("member.would_found")
            for state, warnings in ("existing", 1), ("new", 2):
                assert m.stop() == 0
                assert m.start("--initial-cluster-state", state).log().count("member.would_found") == warnings
            assert "member.would_found" not in new.log()
            assert m.ctl("member", "add", "third", free_url(), status=None).stderr.count("alone") == 0


def test_a_host_that_was_down_and_returns_as_etcd_is_named():
    with Member() as m, Mock(lambda request: None) as host:
        m.ctl("member", "add", "other", host.url)
        m.logs("peer.unreachable")
        host.answer = lambda request: request.reply(404, "404 page not found\n")
        m.logs("it responds as etcd")
        host.answer, accepted = lambda request: None, host.accepted
        wait_for(lambda: host.accepted > accepted + 1, "the member does not retry")
        assert m.log().count("peer.unreachable") == m.log().count("it responds as etcd") == 1, m.log()


def test_a_host_that_was_down_and_returns_with_a_foreign_certificate_is_named():
    needs("openssl")
    with Member() as m:
        subprocess.run([os.environ["TOP_SRCDIR"] + "/tools/dev-certs", m.dir + "/certs"], check=True, capture_output=True)
        with Mock(lambda request: None, tls=(m.dir + "/certs/server.pem", m.dir + "/certs/server-key.pem")) as host:
            host.serve = lambda connection: None
            m.ctl("member", "add", "other", host.url)
            m.logs("peer.unreachable")
            del host.serve
            wait_for(lambda: re.search("peer.unreachable.*certificate", m.log()), "the member does not name the certificate")


def test_members_that_were_all_wiped_are_told_how_to_begin_again():
    with Member() as m:
        wiped = Member("--initial-cluster-state", "existing", top=m.dir, name="wiped")
        assert wiped.launch().ended() == 2 and "set initial-cluster-state to new" in wiped.log()
        wiped.launch("wiped=%s,gone=http://127.0.0.1:%d" % (wiped.peer, refusing_port())).logs("bootstrap.waiting")
        wiped.kill()
        assert re.search("bootstrap.waiting .* do=.*set initial-cluster-state to new on all, and restart them", wiped.log()), wiped.log()


def test_a_single_server_that_has_lost_its_data_is_told_to_restore():
    with Member() as m:
        backup = os.path.join(m.dir, "backup.jsonl")
        m.put("/k", "kept")
        m.ctl("backup", backup)
        assert m.stop() == 0
        shutil.rmtree(m.data)
        assert m.launch(None, COPSE_INITIAL_CLUSTER_STATE="existing").ended() == 2
        error = m.log().splitlines()[-1]
        assert re.search(re.escape(m.data) + " has no data. If other members run.*member add.*service restore.*copse restore.*state to new", error)
        assert error.endswith("comes from COPSE_INITIAL_CLUSTER_STATE)"), error
        assert copse("restore", backup, "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer)[0] == 0
        assert m.launch(None, COPSE_INITIAL_CLUSTER_STATE="existing").wait_healthy().get("/k") == "kept"


def test_a_founder_without_data_is_not_retried_even_after_its_removal():
    """Two such hosts would found an empty cluster as soon as the others are down. The unit does not retry status 2."""
    with Cluster(3) as c:
        c.start()
        m1, m2, m3 = c.all
        for m in m1, m2:
            wait_for(lambda m=m: m3.url in m.ask("GET", "/v2/members").text, "m3 does not publish its URL")
        member_id, = [row["id"] for row in m1.ask("GET", "/v2/members").json["members"] if row["name"] == m3.name]
        assert m3.stop() == 0
        m3.data += ".mistyped"
        assert m3.launch(c.initial()).ended() == 2
        assert re.search("already been bootstrapped.*Check --data-dir.*member remove", m3.log().splitlines()[-1])
        wait_for(lambda: m1.try_ask("DELETE", "/v2/members/" + member_id).status in (204, 410), "m3 is not removed")
        wait_for(lambda: m3.url not in m2.ask("GET", "/v2/members").text, "m2 does not learn of the removal")
        assert m3.launch(c.initial()).ended() == 2 and "was removed from cluster" in m3.log().splitlines()[-1]
        os.symlink(m3.program, m3.dir + "/etcd")
        m3.program, m3.command = m3.dir + "/etcd", []
        assert m3.launch(c.initial()).ended() == 1 and "was removed from cluster" in m3.log().splitlines()[-1]


def test_a_variable_from_an_earlier_repair_is_named():
    with Member() as m:
        new = Member(top=m.dir, name="new")
        m.ctl("member", "add", new.name, new.peer)
        pathlib.Path(m.dir, "copse.yaml").write_text("initial-cluster: default=%s,new=%s\n" % (m.peer, new.peer), encoding="ascii")
        words = [m.program, "serve", "--config-file", "copse.yaml", "--name", "new", "--initial-advertise-peer-urls", new.peer]
        for stale, reason in ("new=" + new.peer, "names no other member"), ("old=ftp://127.0.0.1:1", "URL scheme must be"):
            done = subprocess.run(words, cwd=m.dir, env=environment(ETCD_INITIAL_CLUSTER=stale, ETCD_INITIAL_CLUSTER_STATE="existing"),
                                  capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            error = done.stderr.splitlines()[-1]
            assert reason in error and "(--initial-cluster comes from ETCD_INITIAL_CLUSTER)" in error and "copse.yaml" not in error, done


def test_a_name_with_only_a_loopback_address_is_warned_of():
    with Member() as m:
        library = replacing(m, ALL_NAMES_ARE_LOCAL)
        for host, warnings in ("localhost", 0), ("db1.test", 1):
            assert m.stop() == 0
            url = m.peer.replace("127.0.0.1", host)
            m.launch(None, "--listen-peer-urls", url, LD_PRELOAD=library).wait_healthy()
            assert m.log().count("listen.only_loopback") == warnings
        assert "flag=listen-peer-urls url=" + url in m.log()


def test_a_name_that_is_listed_twice_gets_one_socket():
    with Member() as m:
        library = replacing(m, ALL_NAMES_ARE_LISTED_TWICE)
        assert m.stop() == 0
        urls = {"client": m.url, "peer": m.peer, "metrics": free_url()}
        flags = ["--listen-%s-urls=%s" % (use, url.replace("127.0.0.1", "localhost")) for use, url in urls.items()]
        m.launch(None, *flags, LD_PRELOAD=library).wait_healthy()
        assert "already in use" not in m.log(), m.log()


def test_a_host_without_its_port_names_the_setting_of_nginx():
    with Member() as m:
        refusal = m.ask("POST", "/v2/txn", "{}", {"Origin": "http://site:8080", "Host": "site"})
        assert refusal.status == 403 and "Host $http_host" in refusal.json["message"], refusal
        assert m.ask("POST", "/v2/txn", "{}", {"Origin": "http://site:8080", "Host": "site:8080"}).status == 200


def test_a_removed_url_can_be_added_again_at_once():
    with Member("--strict-reconfig-check=false") as m:
        member = {"peerURLs": ["http://127.0.0.1:%d" % refusing_port()]}
        for _ in range(4):
            added = m.ask("POST", "/v2/members", member)
            assert added.status == 201, added
            assert m.ask("POST", "/v2/members", member).status == 409
            assert m.ask("DELETE", "/v2/members/" + added.json["id"]).status == 204


def test_an_unfit_file_system_gets_a_remedy():
    with Member() as m:
        assert m.stop() == 0
        for function, lack in (NO_LOCKS, "has no file locks"), (NO_DIRECTORY_SYNC, "cannot make new files durable"):
            library = replacing(m, function)
            for data in m.data, os.path.join(m.dir, lack):
                assert m.launch(None, "--data-dir", data, LD_PRELOAD=library).ended() != 0
                last = m.log().splitlines()[-1]
                assert "this file system " + lack in last and "on a local disk" in last, last


def test_the_flag_that_lacks_a_url_is_named():
    with Member() as m:
        new, more = Member(top=m.dir, name="new"), free_url()
        assert new.launch(None, "--initial-advertise-peer-urls", new.peer + "," + more).ended() == 2
        assert "missing from --initial-cluster=new=" + new.peer in new.log(), new.log()
        assert new.launch("new=%s,new=%s" % (new.peer, more)).ended() == 2
        assert "missing from --initial-advertise-peer-urls=" + new.peer in new.log(), new.log()


def test_a_server_takes_no_call_of_a_member_while_it_is_alone():
    def reason(m, path):
        """The call lacks what a stream or a snapshot needs, so it is refused in any case."""
        cluster_id = m.ask("GET", "/v2/members").headers["X-Etcd-Cluster-Id"]
        headers = {"X-Copse-Wire": "1", "X-Copse-Cluster": cluster_id, "X-Copse-From": "5", "X-Copse-To": m.read("/v2/stats/self")["id"]}
        return Client(m.peer).ask("POST", "/copse/v1/" + path, headers=headers).text

    def is_alone(m):
        (result,) = {"alone in its cluster" in reason(m, path) for path in ("stream", "snapshot")}
        return result

    with Member() as m:
        assert is_alone(m)
        member_id = re.search(r"ID (\w+)", m.ctl("member", "add", "m2", free_url()).stdout)[1]
        assert not is_alone(m)
        assert m.stop() == 0
        assert not is_alone(m.start())
        m.ctl("member", "remove", member_id)
        wait_for(lambda: "alone in its cluster" in reason(m, "stream"), "it still takes calls")


if __name__ == "__main__":
    sys.exit(run())
