#!/usr/bin/env python3
# suites: address release
"""Where two features of a destination meet: links, checks, directories without files, and going back. matrix.py has the combinations."""
import os
import shutil
import sys
from pathlib import Path

from lib.background import Background
from lib.harness import needs, run, wait_for
from lib.probes import needs_other_user_who_reads_all, needs_other_users
from system.destination.helpers.copies import kept, printed
from system.pull.helpers.machine import RELOAD, REPORT, Machine, content

HEALTH = "--bake", "0", "--health", "! grep -qs bad dest/conf"
DRY = "--dry-run", "--diff"
# The capability only lets it reach the program and its home.
PLAIN_USER = ("env", "ASAN_OPTIONS=detect_leaks=0", "setpriv", "--reuid=7", "--regid=7", "--clear-groups", "--inh-caps=+dac_read_search",
              "--ambient-caps=+dac_read_search")
COPIES_MAX_BYTES = 64 << 20


def mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


def test_an_edit_during_the_check_of_another_key_stays() -> None:
    for way in (), ("--in-place",):
        with Machine() as m:
            m.store({"a": "1", "b": "1", "reverted": "1"})
            m.pull()
            (m.dest / "reverted").write_text("by hand")
            index = m.store({"a": "2"})
            with m.watch(*way, "--check", "test -e {}/a; printf fix >dest/b; printf 1 >dest/reverted") as pull:
                pull.says('"b": changed by hand')
                assert content(m.dest) == {"a": b"2", "b": b"fix", "reverted": b"1"} and kept(m) == [], index


def test_a_canary_that_is_named_has_its_edits_named() -> None:
    with Machine() as m, m.watch(*REPORT, "--heartbeat", "100ms"):
        m.reports(m.store({"a": "1", "b": "1"}))
        push = "push", "--canary-on", "m", "--format", "json", "-", "/web"
        assert "Warning" not in m.ctl(*push, input='{"a": "2"}').stderr
        m.ctl("rollout", "--wait", "180")
        (m.dest / "b").write_text("by hand")
        wait_for(lambda: m.report()["state"] == "edited", "the edit is not reported")
        assert 'the canary m tries this change beside its local edits: "b"' in m.ctl(*push, input='{"a": "3"}').stderr


def test_a_directory_that_was_empty_stays_and_its_new_file_is_named() -> None:
    for way in (), ("--in-place",):
        with Machine() as m:
            for name in "empty/below", "site":
                (m.dest / name).mkdir(0o750, parents=True)
            (m.dest / "site/conf").write_text("1")
            m.store({"a": "1", "site": {"conf": "1"}})
            m.pull("--adopt", *way)
            m.store({"empty": {"below": {"b": "1"}}})
            m.pull(*way)
            m.replace({"a": "1"})
            assert "empty/below/\n" not in m.pull(*DRY).stdout
            m.pull(*way, "--check", "test -d {}/empty/below && ! test -e {}/site")
            assert content(m.dest) == {"a": b"1", "empty": {"below": {}}} and mode(m.dest / "empty/below") == 0o750
            (m.dest / "empty/below/package").touch()
            m.pull(*REPORT)
            assert m.report()["added"]["paths"] == ["empty/below/package"]


def test_an_empty_directory_in_place_of_a_file_returns_after_a_failed_bake() -> None:
    with Machine() as m:
        m.store({"conf": "1", "sites": "1"})
        m.pull(*HEALTH)
        (m.dest / "sites").unlink()
        (m.dest / "sites").mkdir(0o750)
        m.store({"conf": "bad"})
        m.pull(*HEALTH, status=6)
        assert content(m.dest) == {"conf": b"1", "sites": {}} and mode(m.dest / "sites") == 0o750


def test_going_back_sets_aside_a_file_that_has_come_into_its_way() -> None:
    with Machine() as m:
        m.store({"conf": "1", "sites": "1"})
        m.pull("--shared", *HEALTH)
        m.replace({"conf": "bad", "sites": {"a": "2"}})
        m.pull("--shared", *HEALTH, "--reload", "! test -d dest/sites || printf theirs >dest/sites/late", status=6)
        assert content(m.dest) == {"conf": b"1", "sites": b"1"} and printed(m, "sites/late") == b"theirs"


def test_a_failed_adoption_leaves_no_mode_of_the_options() -> None:
    with Machine() as m:
        (m.dest / "sites").mkdir(parents=True)
        for name in "conf", "sites/a":
            (m.dest / name).write_text("old")
        m.store({"conf": "bad", "sites": {"a": "new"}})
        m.pull("--adopt", "--mode", "600", *HEALTH, status=6)
        assert [mode(m.dest / name) for name in ("", "conf", "sites", "sites/a")] == [0o755, 0o644, 0o755, 0o644]


def test_only_an_adoption_takes_the_rights_of_a_link() -> None:
    needs_other_users()
    with Machine() as m:
        m.store({"conf": "1"})
        m.pull()
        (m.dest / "conf").chmod(0o640)
        m.pull()
        (m.home / "target").touch(0o644)
        os.chown(m.home / "target", 7, 7)
        (m.dest / "conf").unlink()
        (m.dest / "conf").symlink_to("../target")
        m.pull()
        assert (mode(m.dest / "conf"), (m.dest / "conf").stat().st_uid) == (0o640, 0)
        shutil.rmtree(m.home / ".dest.copse")
        (m.dest / "conf").unlink()
        (m.dest / "conf").symlink_to("../target")
        m.pull("--adopt")
        assert (mode(m.dest / "conf"), (m.dest / "conf").stat().st_uid) == (0o644, 7)


def test_private_directories_count_for_an_adopted_link_and_a_dry_run() -> None:
    with Machine() as m:
        for path, directory_mode in (m.dest, 0o755), (m.dest / "inner", 0o700), (m.dest / "open", 0o755):
            path.mkdir(directory_mode)
        for name in "inner", "open":
            (m.dest / name / "old").write_text(f"text in {name}\n")
        for directory_mode in 0o700, 0o750, 0o711:
            name = f"{directory_mode:o}"
            (m.home / name).mkdir(directory_mode)
            (m.home / name / "key").touch(0o644)
            (m.dest / name).symlink_to(f"../{name}/key")
            m.store({name: f"value of {name}\n"})
        shown = m.pull("--adopt", *DRY).stdout
        assert [line for line in shown.splitlines() if "value of" in line or "text in" in line] == ["+value of 711", "-text in open"]
        m.pull("--adopt")
        assert [mode(m.dest / name) for name in ("700", "750", "711")] == [0o600, 0o640, 0o644]


def test_a_check_of_the_staged_files_gets_copies_up_to_a_limit() -> None:
    check = "--check", "cd {}; echo new >map.db; echo new >sub/db; cat sub/outside; find . -type l; false"
    with Machine() as m:
        (m.dest / "sub").mkdir(parents=True)
        for name in "dest/map.db", "dest/sub/db", "outside":
            (m.home / name).write_text("old\n")
        (m.dest / "sub/outside").symlink_to("../../outside")
        m.store({"map": "1"})
        with open(m.dest / "z", "wb") as large:
            left_bytes = COPIES_MAX_BYTES - 2 * 4096 - max(4096, (m.dest / "sub").stat().st_size)
            for size, links in (left_bytes, []), (left_bytes + 1, ["./z"]):
                large.truncate(size)
                assert sorted(m.pull("--shared", *check, status=6).stdout.split()) == ["./sub/outside", *links, "old"]
        assert content(m.dest / "map.db") == content(m.dest / "sub/db") == b"old\n"


def test_a_passing_check_that_writes_to_its_copy_gets_a_warning() -> None:
    with Machine() as m:
        m.store({"map": "1"})
        m.pull()
        (m.dest / "map.db").write_text("old")
        os.utime(m.dest / "map.db", (1, 1))
        for value, check in ("2", "cat {}/map.db"), ("3", "cat {}/map >{}/map.db"):
            m.store({"map": value})
            assert ("only to its copy of map.db" in m.pull("--check", check).stderr) == (value == "3")
        assert content(m.dest / "map.db") == b"old"


def test_a_user_without_root_delivers_read_only_directories_with_a_check() -> None:
    needs_other_user_who_reads_all()
    for options in ("--check", "test -d {}"), ("--shared", "--check", "true"):
        with Machine() as m:
            os.chown(m.home, 7, 7)
            for value in "12":
                m.store({"a": value, "sub": {"b": "1"}})
                words = [*PLAIN_USER, *m.ctl_words("pull", "--mode", "440", *options, "/web", "dest")]
                with Background(words, cwd=m.home) as pull:
                    assert pull.ended() == 0
            assert content(m.dest) == {"a": b"2", "sub": {"b": b"1"}} and mode(m.dest / "sub") == 0o550


def test_a_directory_that_was_empty_may_be_closed_to_pull() -> None:
    needs("setpriv")
    without_override = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    with Machine() as m:
        m.store({"a": "1"})
        m.pull()
        (m.dest / "cache").mkdir()
        m.pull()
        (m.dest / "cache").chmod(0)
        m.store({"a": "2"})
        with Background(without_override + m.ctl_words("pull", "/web", "dest"), cwd=m.home) as pull:
            assert pull.ended() == 0 and content(m.dest / "a") == b"2"
        (m.dest / "cache").chmod(0o700)


def test_an_original_without_a_time_is_kept() -> None:
    with Machine() as m:
        m.store("1")
        m.dest.write_text("from an image")
        os.utime(m.dest, (0, 0))
        m.pull()
        assert printed(m, "dest") == b"from an image"


def test_a_file_that_cannot_be_copied_stops_no_delivery() -> None:
    needs_other_user_who_reads_all()
    with Machine() as m:
        os.chown(m.home, 7, 7)
        for value in "12":
            m.store({"a": value, "b": "1"})
            with Background([*PLAIN_USER, *m.ctl_words("pull", "--shared", "--check", "true", "/web", "dest")], cwd=m.home) as pull:
                assert pull.ended() == 0 and ("second hard link" in pull.text()) == (value == "2")
            os.chown(m.dest / "b", 7, 33)
        os.chown(m.dest / "b", 7, 7)
        (m.dest / "log").write_bytes(bytes(1 << 20))
        m.store({"a": "3"})
        words = m.ctl_words("pull", "--shared", "--check", "test -L {}/log", "/web", "dest")
        with Background(["sh", "-c", 'trap "" XFSZ; ulimit -f 64; exec "$@"', "sh", *PLAIN_USER, *words], cwd=m.home) as pull:
            assert pull.ended() == 0 and content(m.dest / "a") == b"3"


def test_a_check_that_installs_the_file_is_followed_by_a_reload() -> None:
    with Machine() as m:
        for value in "12":
            m.store(value)
            m.pull("--check", "cp {} dest", *RELOAD)
        assert m.reloads() == 2


def test_an_edit_during_a_check_is_kept_although_it_has_the_old_size_and_time() -> None:
    with Machine() as m:
        m.store({"a": "1"})
        m.pull()
        m.store({"a": "2"})
        m.pull("--check", ": {}; cp -p dest/a time; printf X >dest/a; touch -r time dest/a")
        assert printed(m, "a") == b"X"


def test_a_shared_file_has_one_link_during_a_check_in_place() -> None:
    with Machine() as m:
        m.store({"same": "1", "changed": "1", "d": {"same": "1"}})
        m.pull("--shared")
        inode = (m.dest / "same").stat().st_ino
        m.store({"changed": "2", "new": "2"})
        for status in 6, 0:
            check = f"find dest -type f -printf %n >links; exit {status}"
            m.pull("--shared", "--check", check, status=status)
            assert content(m.home / "links") == b"1111"
            assert content(m.dest / "changed") == (b"1" if status else b"2") and (m.dest / "same").stat().st_ino == inode


def test_an_edit_in_the_displaced_directory_is_kept() -> None:
    with Machine() as m:
        m.store({"a": "1", "b": "1"})
        m.pull()
        m.store({"b": "2"})
        m.pull("--check", "sed -i s/1/fix/ .dest.copse/new/dest/a")  # as a shell does that stands in the destination
        assert content(m.dest) == {"a": b"1", "b": b"2"} and kept(m) == [("a", 1, "edited")] and printed(m, "a") == b"fix"


def test_the_advice_that_ends_shared_works() -> None:
    with Machine() as m:
        (m.dest / "sub").mkdir(parents=True)
        (m.dest / "theirs").touch()
        m.store({"sub": {"a": "1"}})
        m.pull("--shared")
        Path(m.pull("--adopt", status=1).stderr.split("To end --shared and leave such files in place, remove ")[1].strip()).unlink()
        m.store({"sub": {"a": "2"}})
        m.pull("--adopt")
        assert content(m.dest) == {"sub": {"a": b"2"}, "theirs": b""}


def test_the_advice_for_an_emptied_directory_names_pull() -> None:
    with Machine() as m:
        m.store({"d": {"a": "1"}, "other": "1"})
        m.ctl("pull", "/web/d", "dest")
        for words in ("/web/d/a",), ("-r", "/web/d"):
            m.ctl("rm", *words)
            assert "use --allow-empty with pull" in m.ctl("pull", "/web/d", "dest", status=None).stderr


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
