#!/usr/bin/env python3
# suites: slow release-address
"""A cluster forgives plausible slips in setting it up, or names them. The test has a network of its own, for the default ports and
for host names."""
import os
import pathlib
import re
import shlex
import shutil
import socket
import sys
import tempfile

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import Skipped, run, wait_for
from lib.member import Member, copse
from lib.mock import Mock
from lib.own_network import NameServer, own_network
from lib.ports import refusing_port
from system.membership.helpers.joining import Host, add, certificates, grow, has_all, port


class Unplaced(Member):
    """A member that names its data directory itself."""

    def words(self, cluster, flags):
        words = super().words(cluster, flags)
        at = words.index("--data-dir")
        return words[:at] + words[at + 2:]


def is_listening(host, number):
    with socket.socket() as s:
        return s.connect_ex((host, number)) == 0


def test_a_reused_host_does_not_keep_the_cluster_down():
    with Cluster(3, member=Host) as c:
        first, second, reused = c.all
        add(first.start(), second)
        second.join(first).wait_healthy()
        wait_for(lambda: "2 of 2 members up" in first.ctl("status", status=None).stdout, "the second member is not up")
        second.put("/k")
        reused.start()
        for m in first, second:
            m.kill()
        # A list that names no member of its own cluster means that the host is to join another one.
        assert first.join(reused).ended() == 1 and "remove it from --join" in first.log()
        for m in second, first:
            m.join(*c.all).logs("bootstrap.stale_list")
        first.wait_healthy().ctl("get", "--quorum", "/k")


def test_a_reused_host_may_advertise_the_same_unused_url():
    """Both have kept the default, as a member does that got its address from `member update`."""
    with Cluster(3, member=Host) as c:
        first, second, reused = c.all
        add(first.start(), second)
        second.join(first).wait_healthy()
        second.put("/k")
        for m in first, reused:
            m.flags += ["--initial-advertise-peer-urls", "http://localhost:2380", "--listen-peer-urls", m.peer]
        reused.start()
        first.kill()
        first.join(second, reused).logs("bootstrap.stale_list")
        first.wait_healthy().ctl("get", "--quorum", "/k")


def test_old_data_is_refused_where_a_new_cluster_has_the_same_hosts():
    """The list names a member of the old cluster, which is down, and the new cluster does not list this host yet."""
    with Cluster(3, member=Host) as c:
        grow(c)
        for m in c.all:
            assert m.stop() == 0
        first, _, old = c.all
        first.data += ".new"
        first.start("--initial-cluster-token", "new")
        assert old.join(*c.all).ended() == 1 and "move the subdirectory member away" in old.log()


def test_a_single_server_with_a_new_peer_certificate_is_led_to_https():
    for first_host in "localhost", "127.0.0.1":
        with Cluster(1, member=Host) as c:
            m = c.all[0]
            m.move_to(first_host)
            assert m.start().stop() == 0
            m.move_to("127.0.0.1")
            m.flags += certificates(c.top)
            m.start().logs("member.moved")
            advice = re.search("copse (member update .*)", m.ctl("status", status=None).stdout)[1]
            assert advice.endswith(m.peer.replace("http:", "https:")) and advice in m.log(), advice
            assert Client(m.peer).ask("GET", "/members").status == 200  # proxies still call it
            m.ctl(*advice.split())
            said = m.ctl("status", status=None).stdout
            assert "member update" not in said and "still serves http\n  Restart it." in said, said
            assert m.stop() == 0
            said = m.start().ctl("status", status=None).stdout
            assert "member update" not in said and "Warning" not in said, said
            assert Client(m.peer).try_ask("GET", "/members").status != 200


def test_the_address_localhost_is_only_loopback():
    with Cluster(1, member=Host) as c:
        m = c.all[0]
        m.move_to("localhost")
        m.start()
        for number in m.port, port(m.peer):
            assert is_listening("127.0.0.1", number) and not is_listening("127.0.0.2", number)


def test_members_on_one_host_start_in_any_order():
    with Cluster(3, member=Host) as c:
        for number, m in enumerate(c.all, 1):
            m.location = "127.0.0.%d" % number
            m.url, m.peer = "http://%s:2379" % m.location, "http://%s:2380" % m.location
        for m in reversed(c.all):
            m.launch(None, "--initial-cluster", c.initial()).logs("server.serving")
        has_all(c)


def test_a_server_keeps_loopback_although_its_own_old_entry_names_it():
    with Cluster(1, member=Host) as c:
        m = c.all[0]
        old_list = c.initial()
        m.start().stop()
        m.move_to("127.0.0.2")
        m.launch(None, "--initial-cluster", old_list).logs("urls=http://127.0.0.2")
        assert is_listening("127.0.0.1", m.port)


def test_a_host_may_be_spelled_in_any_way():
    with Cluster(2, member=Host) as c:
        first, new = c.all
        first.move_to("Node1")
        new.move_to("Node2")
        first.start("--initial-cluster", "m1=" + first.peer)
        words = shlex.split(re.search("  copse serve(.*)", add(first, new).stderr)[1])
        # The client port of the short form is a guess.
        new.start(*words, "--listen-client-urls", new.url, "--advertise-client-urls", new.url)
        has_all(c)
        assert not any("member.moved" in m.log() for m in c.all)


def test_a_new_name_does_not_hide_the_data():
    def log_of(name, *flags, command="serve"):
        m = Unplaced(*flags, top=top, name=name, cwd=top)
        m.command = [command]
        with m:
            log = m.log()
        os.remove(m.log_path)
        return log

    with tempfile.TemporaryDirectory() as top:
        os.mkdir(top + "/empty.copse")
        with Unplaced(top=top, cwd=top) as running:
            assert "other_beside" not in running.log() + log_of("second")
        for flags in [], ["--print-config"]:
            refused = Unplaced(*flags, top=top, name="new", cwd=top).launch()
            assert refused.ended() == 2 and re.search("(default|second).copse has the data of an earlier run", refused.log())
            os.remove(refused.log_path)
        assert not os.path.exists(top + "/new.copse/member/lineage")
        log = log_of("m1", command="etcd")
        assert "--data-dir default.copse" in log and "--data-dir second.copse" in log and log.count("warn datadir.other_beside") == 2, log
        assert "other_beside" not in log_of("m1") + log_of("m2", "--data-dir", "m2.copse")


def test_removing_name_etcd_empties_a_server_of_that_name():
    def value_after_start(command):
        m.command = [command]
        value = m.start().ask("GET", "/v2/keys/k").json.get("node", {}).get("value")
        m.put("/k", command)
        assert m.stop() == 0
        return value

    with tempfile.TemporaryDirectory() as top:
        m = Unplaced(top=top, cwd=top)
        assert [value_after_start(command) for command in ("etcd", "serve", "etcd")] == [None, "etcd", "serve"]
        os.mkdir(top + "/default.copse")
        assert m.launch().ended() == 2 and "default.copse or default.etcd may hold the store" in m.log()
        os.rmdir(top + "/default.copse")
        renamed = Unplaced(top=top, name="new", cwd=top).launch()
        assert renamed.ended() == 2 and "default.etcd has the data of an earlier run" in renamed.log()
        shutil.rmtree(top + "/default.etcd")
        assert value_after_start("etcd") is None
        shutil.rmtree(top + "/default.etcd")
        assert [value_after_start(command) for command in ("serve", "etcd")] == [None, "serve"]
        assert not os.path.exists(top + "/default.etcd")


def test_unreadable_data_is_not_taken_for_none():
    with tempfile.TemporaryDirectory() as top:
        os.mkdir(top + "/old.copse")
        os.symlink("member", top + "/old.copse/member")  # even root cannot read a loop
        refused = Unplaced(top=top, cwd=top).launch()
        assert refused.ended() == 2 and "old.copse cannot be read. It may have the data of an earlier run" in refused.log()
        os.rename(top + "/old.copse", top + "/default.etcd")
        refused = Unplaced(top=top, cwd=top).launch()
        assert refused.ended() != 0 and not os.path.exists(top + "/default.copse")
        os.rename(top + "/default.etcd", top + "/.app.conf.copse")  # as the state of another user's pull
        with Unplaced(top=top, cwd=top) as m:
            assert "other_beside" not in m.log()


def test_data_beside_stops_only_a_server_that_would_be_alone_in_another_directory():
    def status(name, *others):
        m = Unplaced("--print-config", top=top, name=name, cwd=top)
        return m.launch(",".join([name + "=" + m.peer, *others])).ended()

    with tempfile.TemporaryDirectory() as top:
        os.makedirs(top + "/old.copse/member/wal")
        assert (status("new"), status("old"), status("new", "other=http://127.0.0.1:1")) == (2, 0, 0)


def test_a_member_that_has_lost_its_log_can_join_again():
    with Cluster(2, member=Host) as c:
        first, second = c.all
        assert second.start().stop() == 0
        shutil.rmtree(second.data + "/member/wal")
        first.start().put("/k", "kept")
        add(first, second)
        assert second.join(first).wait_healthy().get("/k?quorum=true") == "kept" and "datadir.used_before" not in second.log()


def test_a_client_port_in_member_add_is_named():
    with Member() as m:
        said = m.ctl("member", "add", "m2", "http://127.0.0.2:%d" % m.port).stderr
        assert "%d is the client port of default" % m.port in said and "--address" not in said, said
        m.ctl(*re.search("  copse .*(member remove .*)", said)[1].split())
        assert len(m.members()) == 1


def test_member_add_says_how_to_write_a_peer_url():
    with Member() as m:
        for verb, typed, example in (("add", "10.0.0.2:2380", "10.0.0.2:2380"), ("update", "node2:7001", "node2:7001"),
                                     ("add", "node 2", "HOST:2380"), ("add", "http://a b:1", "HOST:2380")):
            said = m.ctl("member", verb, "default", typed, status=1).stderr
            assert said.endswith(" such as http://%s\n" % example) and "parse" not in said, said
        code, text = copse("etcdctl", "--endpoints", m.url, "member", "add", "m2", "10.0.0.2:2380")
        assert (code, text) == (1, 'parse "10.0.0.2:2380": first path segment in URL cannot contain colon\n'), text


def test_wrong_flags_read_plainly_but_etcd_keeps_its_words():
    for flags, plain, of_etcd in (
            ("--nope", "unknown flag --nope; copse serve --help", "flag provided but not defined: -nope; copse serve --help"),
            ("--name", "--name needs a value", "flag needs an argument: -name"),
            ("--listen-client-urls http://0.0.0.0:2379", "give --address HOST", "is set explicitly\n"),
            ("--listen-peer-urls 127.0.0.1:2380", "needs http:// or https://", "URL scheme must be http or https"),
            ("--initial-cluster default=127.0.0.1:2380", "needs http:// or https://", "first path segment"),
            ("--election-timeout 60000", "can be at most 50000 ms", "[60000ms] is too long"),
            ("--peer-client-key-file k", "--peer-client-cert-file and --peer-client-key-file", "KeyFile and CertFile")):
        for name, expected in ("serve", plain), ("etcd", of_etcd):
            code, text = copse(name, "--print-config", *flags.split())
            assert code == 2 and expected in text, text


def test_status_without_a_server_reads_plainly():
    where = "127.0.0.1:%d" % refusing_port()
    code, text = copse("--endpoints", where, "status")
    assert code == 2 and "\ncannot connect to %s: connection refused\nIs the server running?" % where in text, text


def test_a_host_that_was_started_without_join_is_in_the_log():
    with Cluster(2, member=Host) as c:
        first, new = c.all
        add(first.start(), new)
        first.logs("peer.unreachable")
        new.start()
        wait_for(lambda: "Search the log for peer.refused" in first.ctl("status", status=None).stdout, "status does not name the refusal")
        first.logs(" peer.refused ")


def test_a_member_that_goes_away_is_in_the_log_as_unreachable():
    """The log has already warned of another kind of failure."""
    with Member() as m, Mock(lambda request: request.reply(412, "no")) as host:
        m.ctl("member", "add", "other", host.url)
        m.logs("warn peer.refused")
        host.answer = lambda request: None
        m.logs(" peer.unreachable ")


def test_each_event_that_a_message_names_is_logged_by_default():
    """An event whose level or name is chosen at run time needs a case: those of peers are above, and the tests of certificates have
    tls.doubtful."""
    top = pathlib.Path(os.environ["TOP_SRCDIR"])
    source = "".join(path.read_text(encoding="utf-8") for pattern in ("*.[ch]", "*.js") for path in top.glob("src/**/" + pattern))
    messages = [text for text in re.findall(r'"((?:[^"\\\n]|\\.)*)"', source) if " " in text]
    messages.append((top / "contrib/prometheus/copse.rules.yml").read_text(encoding="utf-8"))
    event = r"[a-z]+\.[a-z_]+"
    shown = set(re.findall(r'\blog_(?:(?:info|warn|error)\(|(?:at|seldom)\(\s*LOG_(?:INFO|WARN|ERROR),)\s*"(%s)"' % event, source))
    groups = {name.partition(".")[0] for name in shown}
    named = {name for text in messages for name in re.findall(r"(?<![\w/.-])%s\b" % event, text)
             if name.partition(".")[0] in groups and not name.endswith(".md")}
    assert {"tls.refused", "snapshot.taken"} <= named, named
    assert named - shown == {"peer.refused", "peer.unreachable"}, named - shown
    assert not named & set(re.findall(r'\blog_debug\(\s*"(%s)"' % event, source))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        if not own_network(scratch):
            raise Skipped("no network of its own")
        NameServer()
        sys.exit(run(jobs=3))
