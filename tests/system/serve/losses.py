#!/usr/bin/env python3
# suites: address release
"""A server that has lost its data, or has been restored, misleads neither its operator nor its clients."""
import pathlib
import shutil
import sys

from lib.harness import run, wait_for
from lib.member import Member, NamedEtcd, copse

ROOT_HASH = "$2a$04$" + "." * 53


def with_note():
    m = Member()
    note = pathlib.Path(m.dir, "auth/enabled")
    m.flags += ["--auth-note", str(note)]
    return m, note


def protect(m):
    m.ctl("user", "add", "root:rootpw")
    m.ctl("auth", "enable")


def wipe(m):
    assert m.stop() == 0
    shutil.rmtree(m.data)


def restore(m, backup):
    shutil.rmtree(m.data, ignore_errors=True)
    assert copse("restore", backup, "--data-dir", m.data, "--initial-advertise-peer-urls", m.peer)[0] == 0
    m.start()


def test_a_protected_server_does_not_start_empty_and_open():
    m, note = with_note()
    with m:
        protect(m)
        m.ctl("-u", "root:rootpw", "backup", m.dir + "/saved")
        wait_for(note.exists, "no note is written")
        wipe(m)
        for flags in [], [], ["--print-config"]:
            assert m.launch(None, *flags).ended() == 2 and m.log().endswith("remove %s\n" % note), m.log()
        restore(m, m.dir + "/saved")
        assert m.ask("GET", "/v2/keys/").status == 401
        wipe(m)
        note.unlink()
        assert m.start().ask("GET", "/v2/keys/").status == 200


def test_a_server_with_the_hash_of_a_password_starts_beside_the_note():
    m, note = with_note()
    note.parent.mkdir()
    note.touch()
    with m.launch(None, "--auth-root-hash", ROOT_HASH):
        assert m.ask("GET", "/v2/keys/").status != 200


def test_the_note_follows_the_accounts():
    m, note = with_note()
    with m:
        wipe(m)
        protect(m.start())
        assert m.stop() == 0
        note.unlink()  # as after an upgrade
        m.start()
        wait_for(note.exists, "no note is written at the start")
        m.ctl("-u", "root:rootpw", "auth", "disable")
        wait_for(lambda: not note.exists(), "the note stays")
        wipe(m)
        assert "auth.note" not in m.start().log()


def test_a_file_that_is_no_note_stays():
    m, note = with_note()
    note.parent.mkdir()
    with m:
        assert m.stop() == 0
        note.write_text("settings")
        m.start().logs("is no note")
        assert note.read_text() == "settings"


def test_a_note_that_cannot_be_kept_stops_no_server():
    m, note = with_note()
    note.parent.write_text("no directory")
    with m:
        assert "auth.note" not in m.log()
        protect(m)
        m.logs("warn auth.note_not_kept")
        assert m.stop() == 0 and m.start().ask("GET", "/v2/keys/").status == 401


def test_an_unreadable_note_is_not_taken_for_none():
    m, note = with_note()
    note.parent.symlink_to(note.parent.name)  # even root cannot read a loop
    assert m.launch().ended() != 0 and "the file of --auth-note" in m.log(), m.log()
    note.parent.unlink()
    with m:
        pass


def test_verify_does_not_pass_a_log_that_was_emptied():
    with Member() as m:
        assert m.stop() == 0 and copse("verify", m.data)[0] == 0
        for path in pathlib.Path(m.data, "member/wal").iterdir():
            path.unlink()
        status, said = copse("verify", m.data)
        assert status == 1 and "all segments are missing" in said and "damaged\n" in said, said
        assert m.launch().ended() == 2


def test_a_backup_takes_the_place_of_no_file_of_a_server():
    with Member() as m, Member("--wal-dir", m.dir + "/apart") as other:
        top = pathlib.Path(m.dir)
        (top / "link").symlink_to("data/member/snap")
        segments = [*top.glob("data/member/wal/*.wal"), *top.glob("apart/*.wal"), *pathlib.Path(other.data).glob("member/wal/*.wal")]
        assert len(segments) >= 3
        for path in *segments, top / "data/member/lock", top / "link/new":
            assert "a server's own files" in m.ctl("backup", str(path), status=1).stderr
        assert "a server's own files" in m.ctl("backup", "new", cwd=top / "data/member", status=1).stderr
        assert not list(top.rglob("*.kept")) and not list(top.rglob("new*"))
        (top / "member").mkdir()
        for name in "data/saved", "member/saved":
            m.ctl("backup", name, cwd=top)


def watch(m, index):
    """Returns the response once its head has come."""
    connection = m.connection()
    connection.request("GET", "/v2/keys/k?wait=true&waitIndex=%d" % index, headers={"Connection": "close"})
    return connection.getresponse()


def hears(m, index):
    with watch(m, index) as response:
        while response.status == 200 and m.index() < index:
            m.put("/k")
        return b'"modifiedIndex":%d' % index in response.read()


def test_a_watch_that_is_ahead_of_a_restored_cluster_must_read_again():
    with Member() as m:
        assert hears(m, m.index() + 3)
        m.ctl("backup", m.dir + "/saved")
        assert m.stop() == 0
        restore(m, m.dir + "/saved")
        with watch(m, m.index() + 2) as response:
            assert response.status == 400 and b'"errorCode":401' in response.read()
        assert hears(m, m.index() + 1)
        assert m.stop() == 0
        m.command = NamedEtcd.command
        assert hears(m.start(), m.index() + 3)


if __name__ == "__main__":
    sys.exit(run())
