#!/usr/bin/env python3
# suites: slow
"""A cluster at feature level 5 rises once this program leads it and all members are up. Until then, what needs level 6 is refused."""
import os
import pathlib
import sys

from lib.harness import run, wait_for
from lib.member import Member, copse
from lib.mock import Mock
from lib.released_program import NEWEST, released_program
from system.upgrade.helpers.mixed_versions import cluster_at_level_5, level, restore, wait_for_level_6


def finish(m, status=0):
    return m.ctl("member", "finish-upgrade", status=status).stderr


def replace(g, m, program):
    assert m.stop() == 0
    m.program = program
    g.start(m)


def write_file(m, name, mode):
    path = pathlib.Path(m.dir, name)
    path.parent.mkdir(exist_ok=True)
    path.write_text("text", encoding="ascii")
    path.chmod(mode)
    return str(path)


def check_refusals(m):
    """No write that needs level 6 changes anything, and the same writes work without what needs it."""
    def transact(**operation):
        return m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/first"}, {"key": "/k", "value": "1", **operation}]}).text

    def refuses(*words, status=4, **how):
        return "finish-upgrade" in m.ctl(*words, status=status, **how).stderr

    index, lines = m.index(), '{"key":"/a","value":"1"}\n{"key":"/k","value":"1","mode":"600"}\n'
    assert "finish-upgrade" in m.ask("PUT", "/v2/keys/k", "value=1&mode=600").text
    for operation in {"action": "set", "mode": "600"}, {"action": "append"}, {"action": "incr"}:
        assert "finish-upgrade" in transact(**operation)
    assert refuses("set", "--mode", "600", "/k", "1")
    assert refuses("import", input=lines, status=1)
    plain = write_file(m, "tree/a", 0o644)
    tree = os.path.dirname(plain)
    for mode in "600", "644":
        assert refuses("push", "--mode", mode, plain, "/k")
    for mode in 0o600, 0o640, 0o755:
        write_file(m, "tree/b", mode)
        for options in [], ["--dry-run"]:
            assert "/tree/b has the mode %o, but " % mode in m.ctl("push", *options, tree, "/tree", status=4).stderr
    declared = pathlib.Path(tree, ".copsemodes")
    declared.write_text("a 600\n", encoding="ascii")
    assert refuses("push", "--ignore-modes", tree, "/tree")
    declared.unlink()
    assert m.index() == index

    assert m.ctl("import", "--ignore-modes", input=lines).stdout.startswith("2 written")
    m.ctl("push", plain, "/plain")
    m.ctl("push", "--ignore-modes", tree, "/tree")
    m.ctl("cp", "/plain", "/copy")
    m.ctl("mv", "/copy", "/moved")
    m.ctl("rollback", "/tree")
    assert (m.get("/moved"), m.get("/tree/a")) == ("text", None)


def test_it_rises_only_when_all_members_are_up(old):
    with cluster_at_level_5() as g:
        a, b, c = g.all
        a.insist("/old", "x")
        assert "m3 is not up" in finish(a, 4)  # it has never called
        assert "finish-upgrade" in a.ctl("status", status=None).stdout
        check_refusals(a)
        a.put("/old", "y")
        assert "finish-upgrade" in a.ctl("rollback", "-m", "x" * 1015, "/old", status=4).stderr
        a.ctl("rollback", "-m", "x" * 1014, "/old")
        assert level(a) == 5

        for m in a, b:
            replace(g, m, old)
        assert level(a) == 5 and a.get("/old") == "x"
        for m in a, b:
            replace(g, m, Member.program)
        c.program = old
        g.start(c)
        wait_for_level_6(g)
        assert "finish-upgrade" not in a.ctl("status", status=None).stdout
        c.ctl("set", "--mode", "600", "/new", "x")
        assert a.ctl("stat", "/old").stdout == "/old\t-\t-\t-\n"
        replace(g, a, old)
        assert a.node("/new?facts&quorum=true")["mode"] == "600"
        assert len({m.ask("GET", "/v2/keys/?facts&quorum=true").text for m in g.all}) == 1
        assert next(m for m in (a, c) if not m.leads()).stop() == 0
        finish(b)  # it has nothing to do, so a member that is down is no obstacle


def test_it_rises_when_the_missing_member_is_removed(_):
    with cluster_at_level_5() as g:
        a = g.all[0]
        wait_for(lambda: a.ctl("member", "remove", "m3", status=None) and len(a.members()) == 2, "m3 cannot be removed")
        wait_for(lambda: level(a) == 6, "the level does not rise")


def test_a_mode_and_a_window_wait_for_the_new_level(_):
    with cluster_at_level_5() as g:
        m = g.all[0]
        assert "finish-upgrade" in m.ctl("incr", "--window", "1h", "/n", status=4).stderr and m.node("/n") is None
        assert m.ctl("incr", "/n").stdout == "1\n"
        m.enable_accounts(ann=([], ["/k"]))
        assert "finish-upgrade" in m.ctl("-u", "ann:annpw", "set", "--mode", "600", "/k", "1", status=4).stderr
        g.start(g.all[2])
        wait_for(lambda: level(m) == 6, "the level does not rise")
        assert m.ctl("incr", "--window", "1h", "/n").stdout == "2\n" and m.node("/n")["ttl"] <= 3600
        m.ctl("push", write_file(m, "secret", 0o600), "/secret")
        assert m.node("/secret?facts")["mode"] == "600"


def test_a_single_server_rises_before_it_serves(_):
    """The changes from before keep their kinds."""
    single = Member()
    with cluster_at_level_5() as g:
        m = g.all[0]
        m.ctl("history", "--keep", "1d", "/app")
        for value in "80", "81":
            m.put("/app/port", value)
        m.ctl("rollback", "/app/port")
        m.put("/app/old")
        m.ctl("mv", "/app/old", "/app/new")
        m.ctl("backup", g.top + "/backup")
        restore(g.top + "/backup", single, options=["--keep-index"])
    with single as m:
        m.put("/closed", "x&mode=600")
        assert "itself a rollback" in m.ctl("rollback", "/app/port", status=4).stderr
        assert "the only copy" in m.ctl("rollback", "/app/new", status=4).stderr
        m.ctl("rollback", "-m", "x" * 1024, "/closed")


def test_etcd_has_no_upgrade_to_finish(_):
    with Mock(lambda request: request.reply(404, "404 page not found\n")) as etcd:
        status, output = copse("--endpoints", etcd.url, "--no-sync", "member", "finish-upgrade")
    assert status == 4 and "cannot finish an upgrade: it is etcd" in output, output


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4, args=[released_program(NEWEST)]))
