#!/usr/bin/env python3
# suites: address release
"""Clusters that copse init has set up, on one machine: never open, grown, renewed and restored."""
import os
import re
import shutil
import signal
import socket
import ssl
import sys

from lib.client import Client
from lib.cluster import Cluster
from lib.harness import PATIENCE_S, Skipped, head_of, needs, run, wait_for
from lib.member import PATIENT, Member, copse
from lib.procedure import printed_commands
from system.init.helpers.guest import Guest, try_everything
from system.init.helpers.initialized import Prod


def test_never_open():
    with Prod() as p:
        m1, m2, m3 = p.init("m1", "m2", "m3")
        with Guest(m3.url, p.tls) as guest:
            m3.launch()
            guest.has_tried()
            assert m3.ask("GET", "/v2/keys/").status == 503 and m3.read("/v2/auth/enable") == {"enabled": True}
            assert Client(m3.url.replace("https:", "http:")).try_ask("GET", "/version").status in (0, 400)
            m3.kill()
            for m in m3, m1:
                m.launch()
            m3.wait_healthy().insist("/a", "1")

        # Without a leader, a member that restarts has not applied the entries that turned accounts on.
        m1.stop()
        m3.kill()
        m3.launch().is_up()
        try_everything(m3.url, p.tls)
        for m in m2, m1:
            m.launch()
        p.says("copse status", "3 of 3 members up")
        m3.has("/a", "1")
        assert "Accounts stay on" in p.shell("copse auth disable").stderr

        # Root's new password outlives the leader, and a member that joins with the hash of the first one.
        wait_for(lambda: m1.ask("PUT", "/v2/auth/users/root", {"user": "root", "password": "new"}).status == 200, "no new password")
        m4, = p.init("m4")
        assert "Warning: 4 members" in p.printed
        with open(p.path("admin", "password"), "w", encoding="ascii") as f:
            f.write("new\n")
        for m in p.all:
            m.user = "root:new"
        p.says(re.search(r"copse member add m4 .*", p.printed).group(), "Added member")
        with Guest(m4.url, p.tls):
            m4.start().has("/a", "1")
        wait_for(lambda: next((m for m in p.all if m.leads()), None), "no leader").stop()
        p.says("copse set /b 2", "2")
        p.says("copse ls --quorum --sort", "/a\n/b\n")
        assert p.shell("copse user list").stdout == "root\n"


def test_plain_clients_need_a_password_and_members_a_certificate():
    with Prod(is_plain=True) as p:
        m1, = p.init("m1")
        m1.start().insist("/a", "1")
        m2, = p.init("m2")
        p.says(re.search(r"copse member add m2 .*", p.printed).group(), "Added member")
        m2.start().has("/a", "1")
        for m in m1, m2:
            try_everything(m.url, None)
            for stranger in Client(m.peer, tls=p.tls), Client(m.peer.replace("https:", "http:")):
                assert stranger.try_ask("GET", "/members").status in (0, 400)
            assert "warn auth." not in m.log()
        assert p.shell("export COPSE_CLIENT_CA_FILE=of-another-cluster; . prod/admin/env && copse get /a").stdout == "1\n"


def test_restored_data_is_closed():
    """The backup is of an open server, where somebody has made root and has let guests in."""
    with Prod() as p, Member() as old:
        old.put("/a", "1")
        old.ctl("user", "add", "root:theirs")
        assert old.ask("PUT", "/v2/auth/enable").status == 200
        old.ctl("-u", "root:theirs", "auth", "disable")
        assert copse("backup", "--data-dir", old.data, "--backup-dir", os.path.join(p.top, "old"))[0] == 0
        members = p.init("m1", "m2", "m3")
        for backup in "old", "new.jsonl":
            for m in members:
                m.stop()
                shutil.rmtree(m.data, ignore_errors=True)
                code, text = copse("restore", os.path.join(p.top, backup), "--data-dir", m.data, "--name", m.name,
                                   "--initial-advertise-peer-urls", m.peer,
                                   "--initial-cluster", ",".join("%s=%s" % (x.name, x.peer) for x in members))
                assert code == 0, text
            with Guest(members[0].url, p.tls) as guest:
                members[0].launch()
                if backup == "old":
                    guest.has_tried()
                members[1].start()
                members[0].has("/a", "1")
            assert members[0].ask("GET", "/v2/keys/a", user="root:theirs").status == 401
            p.says("copse backup new.jsonl", "1 key,")


def shown_certificate(m):
    with socket.create_connection(m.address, PATIENCE_S) as s, m.tls_context.wrap_socket(s, server_hostname="127.0.0.1") as tls:
        return tls.getpeercert()["serialNumber"]


def test_certificates_are_accepted_and_renewed():
    with Prod() as p:
        m, = p.init("m1")
        shutil.copy(p.path("ca.pem"), os.path.join(p.top, "first-ca.pem"))
        # The variables of the client must not become settings of a server that starts in the same shell.
        assert "\nca-file:" not in p.shell('cd prod/m1 && "$COPSE" serve --config-file copse.yaml --print-config').stdout
        m.start().insist("/a", "1")
        first = shown_certificate(m)
        assert copse("init", "--renew", p.path())[0] == 0
        wait_for(lambda: shown_certificate(m) != first, "the new certificate is not taken up")  # with the first ca.pem
        assert p.shell("copse get /a").stdout == "1\n"
        for program, words in (("curl", "-fs --noproxy '*' --cacert first-ca.pem -u %s %s/v2/keys/a" % (p.root, m.url)),
                               ("etcdctl", "%s --ca-file first-ca.pem -u %s --endpoints %s get /a" % (" ".join(PATIENT), p.root, m.url))):
            needs(program)
            done = p.shell("ETCDCTL_API=2 %s %s" % (program, words))
            assert done.returncode == 0, done


def test_a_member_that_runs_in_its_directory_gets_another_port():
    with Prod() as p:
        m, = p.init("m1")
        m.start().insist("/a", "1")
        with Member() as other:
            port = Client(other.peer).port
        _, printed = copse("init", p.path(), "--move", "m1=127.0.0.1:%d:%d" % (m.port, port))
        assert printed.index("stop its server") < printed.index("copse serve") < printed.index("member update")
        m.stop()
        m.start()
        for command in printed_commands(printed)[-3:]:
            done = p.shell(command)
            assert done.returncode == 0, done
        assert "peerURLs=https://127.0.0.1:%d " % port in p.shell("copse member list").stdout


def test_a_client_is_no_member():
    if not shutil.which("openssl"):
        raise Skipped("no openssl")
    with Prod() as p:
        m, = p.init("m1")
        m.start()
        done = p.shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=root "
                       "-CA prod/ca.pem -CAkey prod/admin/ca-key.pem -addext basicConstraints=CA:false -addext extendedKeyUsage=clientAuth")
        assert done.returncode == 0, done

        def peer_status(folder):
            tls = ssl.create_default_context(cafile=p.path("ca.pem"))
            if folder:
                tls.load_cert_chain(os.path.join(folder, "cert.pem"), os.path.join(folder, "key.pem"))
            return Client(m.peer, tls=tls).try_ask("GET", "/members").status
        assert [peer_status(folder) for folder in (p.top, None, m.folder)] == [0, 0, 200]
        m.logs("its common name is not the allowed one")


def test_data_of_an_open_server_is_named():
    with Prod() as p:
        m1, m2, _ = p.init("m1", "m2", "m3")
        with Member("--data-dir", m1.data) as old:
            old.put("/a", "1")
        m1.start().logs("member.alone")
        m1.stop()
        shutil.move(os.path.join(m1.data, "member"), p.top)
        m2.launch()
        m1.start().stop()
        m1.start()
        assert m1.log().count("member.alone") == 1 and "member.alone" not in m2.log() and m1.ask("GET", "/v2/keys/a").status == 404


def test_a_leader_without_the_flag_opens_no_other_member():
    with Cluster(3) as c:
        m1, m2, m3 = c.all
        c.start(m1, m2)
        m3.launch(c.initial(), "--auth-root-hash", "$2a$04$" + "a" * 53, "--election-timeout", "50000")
        wait_for(lambda: b"all members need --auth-root-hash" in m3.try_ask("GET", "/readyz").body, "it does not say why")
        assert not m3.is_healthy()
        try_everything(m3.url, None)


def test_accounts_turned_on_by_hand_hold_after_a_start():
    """Until it hears from a leader, neither a member that restarts nor one that is late knows that accounts are on."""
    with Cluster(3) as c:
        m1, m2, late = c.all
        c.start(m1, m2)
        m1.insist("/a", "1")
        m1.enable_accounts()
        m1.stop()
        m2.stop()
        for m, others in (m2, [m1]), (late, []):
            for other in c.running():
                other.signal(signal.SIGSTOP)
            c.launch(m)
            wait_for(lambda m=m: m.try_ask("GET", "/livez").status == 200, "it does not start")
            with m.connect() as s:
                s.sendall(b"PUT /v2/keys/by-guest?value=1 HTTP/1.1\r\nHost: a\r\n\r\n")
                for other in others:
                    c.launch(other)
                for other in c.running():
                    other.signal(signal.SIGCONT)
                assert head_of(s)[0] in (401, 500)  # the election may take too long
        wait_for(lambda: m1.ask("GET", "/v2/keys/by-guest?quorum=true").status == 404, "the guest has written")


if __name__ == "__main__":
    sys.exit(run(jobs=3))
