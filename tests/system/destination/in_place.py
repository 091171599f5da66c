#!/usr/bin/env python3
# suites: slow release-address
"""`copse pull` into a directory that stays: by --in-place, or because it cannot be exchanged."""
import os
import sys

from lib.acl import packed_acl
from lib.background import Background
from lib.harness import run
from lib.probes import OWN_MOUNTS, needs_mounts, needs_other_user_who_reads_all, needs_overlays, skipped_if_refused
from system.pull.helpers.machine import RELOAD, Machine, content

FIRST = {"same": b"1", "changed": b"2", "gone": {"d": {"a": b"3"}}, "file": b"4", "directory": {"a": b"5"}}
SECOND = {"same": b"1", "changed": b"6", "new": {"a": b"7", "empty": {}}, "file": {"a": b"8"}, "directory": b"9"}
NOTICE = "its files are replaced one by one"
# The capability only lets it reach the program and its home.
OTHER_USER = "setpriv", "--reuid=7", "--regid=7", "--groups=8", "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"


def test_directory_stays():
    with Machine() as m:
        m.store(FIRST)
        m.pull("--in-place", *RELOAD)
        inode = m.dest.stat().st_ino
        with open(m.dest / "changed", "rb") as opened:
            m.replace(SECOND)
            m.fails(6, "command exited with status 3", "--in-place", "--check", "grep 7 {}/new/a && exit 3")
            m.fails(6, "command exited with status 3", "--in-place", "--check", "grep 7 dest/new/a && exit 3")
            done = m.pull("--in-place", "--mode", "640", "--reload", "cp -r dest loaded")
            assert opened.read() == b"2", "a file is renamed, not overwritten"
        assert content(m.dest) == content(m.home / "loaded") == SECOND
        assert done.stderr == "dest: mode 755 -> 750\ndest/changed: mode 644 -> 640\ndest/same: mode 644 -> 640\n"
        assert m.dest.stat().st_ino == inode and [(m.dest / name).stat().st_mode & 0o777 for name in ("", "same")] == [0o750, 0o640]


def test_undoing_keeps_the_files_of_others():
    with Machine() as m:
        m.store(FIRST)
        m.pull()
        m.replace(SECOND)
        check = "echo >dest/new/mine; mkdir -p dest/log/empty; echo >dest/log/last; ln -s same dest/link; false"
        theirs = {"log": {"empty": {}, "last": b"\n"}, "link": b"1"}
        m.pull("--in-place", "--check", check, status=6)
        assert content(m.dest) == {**FIRST, **theirs, "new": {"mine": b"\n"}}
        m.pull("--in-place")
        assert content(m.dest) == {**SECOND, **theirs, "new": {**SECOND["new"], "mine": b"\n"}}


def test_the_files_of_a_failed_first_check_do_not_keep_the_fix_out():
    """The first change creates the directory, and the second finds it."""
    with Machine() as m:
        m.store({"a": "1"})
        for _ in range(2):
            m.pull("--exclude", "*.ocsp", "--check", "mkdir -p dest/d; touch dest/d/a.ocsp dest/d/log; false", status=6)
            assert content(m.dest) == {"d": {"a.ocsp": b"", "log": b""}}
        m.pull("--exclude", "*.ocsp")


def changes_by_itself(mount, dest):
    """In a mount namespace, after the command `mount`."""
    with Machine() as m:
        m.store({"1": FIRST, "2": SECOND})
        words = [*OWN_MOUNTS, "sh", "-ec"]
        for name in "image/conf", "upper", "work", "root":
            (m.home / name).mkdir(parents=True)
        needs_mounts(OWN_MOUNTS)
        script = """%s; d=%s
            "$@" /web/1 $d; cp -r $d first
            "$@" --check false /web/2 $d || cp -r $d refused
            "$@" /web/2 $d; cp -r $d second; rm -rf */lost+found work/work""" % (mount, dest)
        with Background(words + [script, "sh", *m.ctl_words("pull")], cwd=m.home) as shell:
            assert shell.ended() == 0 and shell.text().count(NOTICE) == 3
        assert [content(m.home / name) for name in ("first", "refused", "second")] == [FIRST, FIRST, SECOND]


def test_directory_of_an_image():
    needs_overlays()
    changes_by_itself("mount -t overlay -o lowerdir=image,upperdir=upper,workdir=work,redirect_dir=off overlay root", "root/conf")


def test_mount_point():
    changes_by_itself("mount -t tmpfs none root && mkdir root/lost+found", "root")


def pull_as_other_user(m, *options, status=0):
    with Background(["env", "ASAN_OPTIONS=detect_leaks=0", *OTHER_USER, *m.ctl_words("pull", *options)], cwd=m.home) as pull:
        assert pull.ended() == status, pull.text()
        return pull.text()


def test_volume_of_another_user():
    needs_other_user_who_reads_all()
    with Machine() as m:
        m.dest.mkdir()
        os.chown(m.dest, 0, 8)
        m.dest.chmod(0o2775)
        os.chown(m.home, 7, 7)
        for tree in FIRST, SECOND:
            m.replace(tree)
            pull_as_other_user(m, "--mode", "440", "/web", "dest")
            assert content(m.dest) == tree
        assert m.dest.stat()[0:6:4] == (0o42775, 0) and (m.dest / "changed").stat()[4:6] == (7, 8)


def test_user_with_capabilities_needs_no_state_beside():
    needs_other_user_who_reads_all()
    with Machine() as m:
        m.dest.mkdir()
        os.chown(m.dest, 7, 7)
        m.store({"a": "1"})
        pull_as_other_user(m, "--state-dir", "dest", "/web", "dest")
        assert content(m.dest / "a") == b"1"


def test_own_volume_of_another_group():
    """That is what `chown USER VOLUME` leaves."""
    needs_other_user_who_reads_all()
    options = "--state-dir", "dest", "/web", "dest"
    with Machine() as m:
        m.dest.mkdir()
        os.chown(m.dest, 7, 9)
        m.dest.chmod(0o755)
        m.replace({"a": "1"})
        assert "Warning" not in pull_as_other_user(m, *options)
        m.replace({"b": "2"})
        pull_as_other_user(m, "--check", "false", *options, status=6)
        assert content(m.dest / "a") == b"1"
        m.replace({"b": "3"})
        pull_as_other_user(m, "--reload", "true", *options)
        pull_as_other_user(m, "--reload", "false", *options)
        assert sorted(os.listdir(m.dest)) == [".dest.copse", "b"]
        assert (m.dest.stat().st_mode & 0o7777, m.dest.stat().st_gid) == (0o755, 9)


def test_warns_if_the_state_cannot_give_the_group():
    needs_other_user_who_reads_all()
    for group in 8, 9:
        with Machine() as m:
            os.chown(m.home, 7, 7)
            m.dest.mkdir()
            os.chown(m.dest, 7, group)
            m.dest.chmod(0o2750)
            m.store("1")
            assert "Warning" not in pull_as_other_user(m, "/web", "dest/a") and (m.dest / "a").stat().st_gid == group
            text = pull_as_other_user(m, "--state-dir", "state", "/web", "dest/b")
            assert ("add this user to that group" in text) == ((m.dest / "b").stat().st_gid != group) == (group == 9), text


def test_a_user_outside_the_group_keeps_the_setgid_bit():
    needs_other_user_who_reads_all()
    for how in (), ("--in-place",):
        with Machine() as m:
            os.chown(m.home, 7, 9)
            m.home.chmod(0o2750)
            options = *how, "--mode", "660", "/web", "dest"
            for name in "ab":
                m.store({"changed": name, name: {"d": {name: "1"}}})
                pull_as_other_user(m, "--check", "false", *options, status=6)
                assert "Warning" not in pull_as_other_user(m, *options)
            m.store({"changed": "bad"})
            pull_as_other_user(m, "--check", "false", *options, status=6)
            text = pull_as_other_user(m, *how, "--mode", "440", "/web", "dest", status=1)
            assert "cannot keep the set-group-ID bit with mode 550, because this user is not in the group 9" in text
            assert {path.stat()[0:6:5] for path in (m.dest, *m.dest.rglob("*"))} == {(0o42770, 9), (0o100660, 9)}
            assert content(m.dest / "changed") == b"b"


def test_the_warning_follows_the_group_of_the_directory():
    """The state can get a group that the user is not in only when it is created."""
    needs_other_user_who_reads_all()

    def is_warned(group, mode, *options):
        os.chown(m.home, 7, group)
        m.home.chmod(mode)
        m.dest.unlink(missing_ok=True)
        return "add this user to that group" in pull_as_other_user(m, *options, "/web", "dest")

    with Machine() as m:
        m.store("1")
        assert [is_warned(9, 0o2750), is_warned(9, 0o750), is_warned(9, 0o2750)] == [False, False, True]
        assert [is_warned(9, 0o2750, "--owner", ":8"), is_warned(8, 0o2750), is_warned(9, 0o2750)] == [False, False, True]
    with Machine() as m:
        m.store("1")
        assert not is_warned(9, 0o2750) and not is_warned(9, 0o750)
        m.dest.unlink()
        m.dest.mkdir()
        os.chown(m.dest, 7, 9)
        m.dest.chmod(0o2750)
        m.replace({"a": "1"})
        assert "add this user to that group" in pull_as_other_user(m, "--shared", "/web", "dest")


def test_a_foreign_group_survives_a_new_default_acl():
    needs_other_user_who_reads_all()
    with Machine() as m:
        os.chown(m.home, 7, 9)
        m.home.chmod(0o2750)
        m.store({"a": "1"})
        pull_as_other_user(m, "/web", "dest")
        assert m.dest.stat().st_mode == 0o42755
        with skipped_if_refused("ACLs in the temporary directory"):
            os.setxattr(m.home, "system.posix_acl_default", packed_acl(((1, 7, -1), (4, 5, -1), (32, 5, -1))))
        m.store({"b": "2"})
        assert "Warning" not in pull_as_other_user(m, "/web", "dest") and (m.dest / "b").stat().st_gid == 9


def test_the_group_around_a_directory_that_stays_does_not_matter():
    needs_other_user_who_reads_all()
    for owner, options in (7, ("--shared", "--state-dir", "state")), (0, ("--state-dir", "state")), (7, ("--state-dir", "dest")):
        with Machine() as m:
            for path, user, group, mode in (m.dest, owner, 8, 0o2770), (m.home / "state", 7, 7, 0o700), (m.home, 7, 9, 0o2750):
                path.mkdir(exist_ok=True)
                os.chown(path, user, group)
                path.chmod(mode)
            m.store({"a": "1"})
            assert "add this user" not in pull_as_other_user(m, *options, "/web", "dest") and (m.dest / "a").stat().st_gid == 8


def test_files_and_directories_of_root():
    needs_other_user_who_reads_all()
    with Machine() as m:
        os.chown(m.home, 7, 7)
        (m.dest / "d").mkdir(parents=True)
        for path in m.dest, m.dest / "d":
            path.chmod(0o777)
        for tree in {"d": {"a": b"1"}}, {"b": b"2"}:
            m.replace(tree)
            pull_as_other_user(m, "--shared", "/web", "dest")
            assert content(m.dest) == {"d": {}, **tree}
        (m.home / "file").write_text("old")
        assert "give it to this user with chown" in pull_as_other_user(m, "/web/b", "file", status=1)
        os.chown(m.home / "file", 7, 7)
        pull_as_other_user(m, "/web/b", "file")


def test_a_shared_directory_gives_its_group():
    needs_other_user_who_reads_all()
    for group, where, has_group in (8, (), True), (9, ("--state-dir", "dest"), True), (9, (), False), (0, (), False):
        with Machine() as m:
            os.chown(m.home, 7, 7)
            m.dest.mkdir()
            os.chown(m.dest, 7, group)
            m.dest.chmod(0o2750)
            for name in "ab":
                m.store({name: "1", "d": {name: "2"}})
                text = pull_as_other_user(m, "--shared", "--mode", "640", *where, "/web", "dest")
                assert ("add this user to that group" in text) != has_group
            assert {(m.dest / name).stat().st_gid for name in ("b", "d/b")} == {group if has_group else 7} and m.dest.stat().st_mode == 0o42750


def test_warns_if_a_volume_gives_a_foreign_group():
    needs_other_user_who_reads_all()
    for group in 8, 9:
        with Machine() as m:
            os.chown(m.home, 7, 7)
            m.dest.mkdir()
            os.chown(m.dest, 0, group)
            m.dest.chmod(0o2777)
            m.store({"a": "1"})
            assert ("add this user to that group" in pull_as_other_user(m, "/web", "dest")) == (group == 9)
            assert "Warning" not in pull_as_other_user(m, "/web", "dest"), "nothing has changed"
            m.store({"b": "2"})
            assert "add this user" not in pull_as_other_user(m, "--owner", ":8", "/web", "dest")


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
