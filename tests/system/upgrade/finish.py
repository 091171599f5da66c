#!/usr/bin/env python3
# suites: slow
"""A cluster of version 3.0.0 keeps feature level 5 until `member finish-upgrade`. Until then, nothing needs the new one."""
import os
import pathlib
import subprocess
import sys

from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member
from lib.released_program import LEVEL_5, released_program
from system.ctl.helpers.meddler import refusing
from system.push.helpers.work_tree import write
from system.upgrade.helpers.mixed_versions import start_known, upgraded_member

SCRIPT = "#!/bin/sh\n"


def level(m):
    assert m.read("/v2/keys/?quorum=true")
    return m.read("/v2/status")["featureLevel"]


def finish(m, status=0):
    return m.ctl("member", "finish-upgrade", status=status).stderr


def replace(g, m, program):
    assert m.stop() == 0
    m.program = program
    g.start(m)


def founded_by(g, old):
    for m in g.all:
        m.program = old
    start_known(g)
    return g.all


def test_it_needs_all_members_up_and_new(old):
    def is_refused(reason):
        wait_for(lambda: reason in finish(a, 4), "it does not say: " + reason)

    with Cluster(3) as g:
        a, b, c = founded_by(g, old)
        a.insist("/k", "old")
        for m in a, b:
            replace(g, m, Member.program)
        is_refused("m3 has an earlier version")
        assert "the server %s cannot finish an upgrade" % c.url in finish(c, 4)
        assert c.stop() == 0
        is_refused("m3 is not up")
        c.program = Member.program
        g.start(c)
        assert "finish-upgrade" in a.ctl("status", "--wait", "2m").stdout and level(a) == 5
        finish(a)
        a.put("/new", "x&mode=600")
        assert [level(m) for m in g.all] == [6, 6, 6] and "finish-upgrade" not in a.ctl("status", status=None).stdout
        assert a.ctl("stat", "/k").stdout == "/k\t-\t-\t-\n"
        a.put("/k")
        assert len({m.ask("GET", "/v2/keys/?facts&quorum=true").text for m in g.all}) == 1 and a.node("/k?facts")["version"] == 1
        assert next(m for m in (b, c) if not m.leads()).stop() == 0
        finish(a)  # again


def test_a_restart_of_all_members_does_not_finish_it(old):
    """The first leader may not have applied the entry that has founded the cluster."""
    with Cluster(3) as g:
        founded_by(g, old)[0].insist("/k", "old")
        for program in Member.program, old:
            for m in g.all:
                m.kill()
                m.program = program
            g.start()
            g.all[0].insist("/k", "x")
            assert level(g.all[0]) == 5


def test_only_root_finishes_it(_):
    with upgraded_member() as m:
        m.enable_accounts(ann=(["/*"], ["/*"]))
        assert m.ask("POST", "/v2/finish-upgrade", user="ann:annpw").status == 401 and level(m) == 5
        finish(m)
        assert level(m) == 6


def test_a_mode_is_refused_until_then(_):
    with upgraded_member() as m:
        index, line = m.index(), '{"key":"/a","value":"1"}\n{"key":"/k","value":"1","mode":"600"}\n'
        assert "finish-upgrade" in m.ask("PUT", "/v2/keys/k", "value=1&mode=600").text
        assert "finish-upgrade" in m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/k", "value": "1", "mode": "600"}]}).text
        assert "finish-upgrade" in m.ctl("set", "--mode", "600", "/k", "1", status=4).stderr
        assert "finish-upgrade" in m.ctl("push", "--mode", "600", "--format", "raw", "-", "/k", input="1", status=4).stderr
        assert "--ignore-modes" in m.ctl("import", input=line, status=1).stderr
        assert m.index() == index
        assert m.ctl("import", "--ignore-modes", input=line).stdout.startswith("2 written")
        m.enable_accounts(ann=([], ["/k"]))
        assert "finish-upgrade" in m.ctl("-u", "ann:annpw", "set", "--mode", "600", "/k", "1", status=4).stderr


def test_a_member_of_3_0_0_gets_no_mode_to_ignore(old):
    """Also not from an account that may only write."""
    with Member(program=old) as m:
        m.put("/value")
        for key in "/k", "/value/below":
            assert "cannot keep modes" in m.ctl("set", "--mode", "600", key, "1", status=4).stderr
        m.enable_accounts(ann=([], ["/k"]))
        for user in "root:rootpw", "ann:annpw":
            m.ctl("-u", user, "set", "--mode", "600", "/k", "1", status=4)
        assert m.get("/k") is None


def test_until_then_push_refuses_what_3_0_0_has_refused(old):
    """That is only the creation of a key."""
    def push(server, *words):
        return subprocess.run([server.program, *server.ctl_words("push", *words)[1:]], capture_output=True, check=False).returncode

    files = [("plain", 0o644, "text", 0), ("script", 0o755, SCRIPT, 1), ("no-program", 0o755, "text", 0), ("password", 0o600, "secret", 1),
             ("cert.pem", 0o600, "-----BEGIN CERTIFICATE-----\n", 0), ("values.yaml", 0o640, "a: 1\n", 1)]
    with Member(program=old) as released, upgraded_member() as m:
        for name, mode, text, status in files:
            path = pathlib.Path(m.dir, name)
            write(path.parent, {name: text})
            path.chmod(mode)
            for server in released, m:
                assert [push(server, *flags, str(path), "/" + name + "-key") for flags in ([], ["--ignore-modes"], [])] == [status, 0, 0], name
        write(pathlib.Path(m.dir), {".copsemodes": "plain 600"})
        words = os.path.join(m.dir, "plain"), "/plain-key"
        assert "\nmode: 600\n" in m.ctl("push", *words, status=1).stderr, "a declared mode is needed for an existing key too"
        m.ctl("push", "--ignore-modes", *words)
        finish(m)
        for name, *_ in files:
            m.ctl("push", os.path.join(m.dir, name), "/new/" + name + "-key")
        assert m.node("/new/values.yaml-key/a?facts")["mode"] == "640"


def test_a_member_of_3_0_0_must_list_its_leases(old):
    """Its listings do not mark them."""
    with Member(program=old) as m, refusing(m, "GET /v2/leases") as gateway:
        assert m.ask("POST", "/v2/leases/web/lock", "ttl=900&value=held").status == 201
        for words, text in ((("push", "--format", "json", "--delete", "-", "/web"), '{"a":"1"}'),
                            (("import", "--delete"), '{"key":"/web/a","value":"1"}\n{"exported":"/web"}\n')):
            m.put("/web/old")
            assert "might end locks" in gateway.ctl(*words, input=text, status=4).stderr
            assert m.get("/web/old") == "x"
            m.ctl(*words, input=text)
            assert (m.get("/web/old"), m.get("/web/lock")) == (None, "held")


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=3, args=[released_program(LEVEL_5)]))
