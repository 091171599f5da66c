#!/usr/bin/env python3
# suites: quick slow release-address
"""`copse pull` without --watch, `run` and `rollout`: what they deliver, and each way to fail."""
import json
import os
import pty
import socket
import subprocess
import sys

from lib.acl import packed_acl
from lib.background import Background, state_of
from lib.harness import Skipped, run, wait_for
from lib.member import Etcd, copse, environment
from lib.probes import needs_mounts, skipped_if_refused
from system.pull.helpers.machine import RELOAD, REPORT, Machine, content

AWKWARD = "a b\n'\"\\ $(touch x) `touch x` $HOME é\x1b[2J"


def test_rollout_judges_reports():
    def report(index, error="", key="/web"):
        return json.dumps({"key": key, "index": index, "error": error})
    with Machine() as m:
        assert "no reports" in m.ctl("rollout", "/status", status=5).stderr
        index = m.store({"a": "1"})
        m.store({"a": report(index), "b": report(0), "c\n": report(1, "\x1b[2J"), "d/e": "{", "f": report(1, key="/gone")}, "/status")
        assert m.ctl("rollout", "--wait", "0.3", "/status", status=5).stdout.splitlines() == [
            "a %d current" % index, "b 0 behind (/web has changed)", r'"c\n" 1 failed: "\x1b[2J"',
            "d/e 0 failed: this is not a report of pull", "f 1 behind (/gone has changed)"]
        assert json.loads(m.ctl("-o", "json", "rollout", "/status/a").stdout) == \
            {"name": "a", "index": index, "state": "current", "error": ""}
        with Background(m.ctl_words("--debug", "rollout", "--wait", "600", "/status/b")) as rollout:
            rollout.says("/v2/watch")
            m.kill()
            m.start()
            m.store({"a": "later than the start of rollout"})
            m.store(report(index), "/status/b")
            assert rollout.ended() == 0 and "b %d current\n" % index in rollout.text()


def test_etcd_is_refused():
    if not Etcd.program:
        raise Skipped("etcd is not installed")
    with Etcd() as etcd:
        etcd.put("/web/a")
        done = etcd.ctl("pull", "--format", "json", "/web", "-", status=4)
        assert "etcd" in done.stderr and done.stdout == "", done


def test_files_and_directories():
    tree = {"a": bytes(range(256)), "a-b": b"", "_hidden": b"x" * 300000, "d": {"é\n": b"1", "empty": {}}, "n" * 255: b"2"}
    with Machine() as m:
        for count, wanted in enumerate((tree, {"a": {"now": b"a directory"}, "d": b"a file"}), 1):
            index = m.replace(wanted)
            m.put("/elsewhere")
            assert m.pull(*RELOAD, *REPORT).stdout == "dest: index %d\n" % index and content(m.dest) == wanted
            before = m.dest.stat().st_ino, m.index()
            m.pull(*RELOAD, *REPORT, "--check", "false")
            assert (m.dest.stat().st_ino, m.index()) == before and m.reloads() == count
        m.ctl("pull", "web//d", "file")
        m.ctl("pull", "/", "all/")
        assert content(m.home / "file") == content(m.home / "all/web/d") == b"a file"
        assert content(m.home / ".dest.copse/new") == {}


def test_json_and_variables():
    with Machine() as m:
        m.store({"list": {str(n): str(n) for n in range(12)}, "gap": {"0": "a", "2": "b"}, "zero": {"00": "c"}, "e": {}, "v": AWKWARD})
        wanted = {"e": {}, "gap": {"0": "a", "2": "b"}, "list": [str(n) for n in range(12)], "v": AWKWARD, "zero": {"00": "c"}}
        for options in ("--format", "json"), ("--render", "cat /dev/stdin >/dev/stdout"):
            assert list(json.loads(m.ctl("pull", *options, "/web", "-").stdout).items()) == list(wanted.items())
        m.replace({"db": {"hôst-1": "a.b:80"}, "v": AWKWARD})
        m.pull("--format", "env", "--upcase")
        assert content(m.dest).startswith(b'DB_H_ST_1=a.b:80\nV="')
        assert subprocess.check_output(["sh", "-c", '. ./dest; printf %s "$V"'], cwd=m.home).decode() == AWKWARD
        ours, terminal = pty.openpty()
        subprocess.run(m.ctl_words("pull", "--format", "env", "/web/v", "-"), stdout=terminal, env=environment(), check=True)
        with open(ours, "rb") as shown, open(terminal, "wb"):
            assert shown.readline() == b'v="a b\r\n' and "é\\x1b[2J".encode() in shown.readline()


def test_owner_and_mode():
    with Machine() as m:
        def modes():
            return [(m.dest / name).stat().st_mode & 0o7777 for name in ("d", "d/a", "b")]
        m.store({"d": {"a": "1"}})
        m.pull()
        (m.dest / "d").chmod(0o2710)
        (m.dest / "d/a").chmod(0o604)
        os.utime(m.dest / "d/a", (1, 1))
        m.store({"b": "2"})
        m.pull()
        assert modes() == [0o2710, 0o604, 0o644] and (m.dest / "d/a").stat().st_mtime == 1
        m.pull("--mode", "440", *RELOAD)
        assert modes() == [0o2550, 0o440, 0o440] and m.reloads() == 1
        m.pull("--mode", "600")
        if os.geteuid() != 0:
            m.fails(1, "cannot set the owner", "--owner", "root")
            return
        m.pull("--owner", "7:8")
        m.store({"b": "3"})
        words = ["setpriv", "--bounding-set", "-chown", *m.ctl_words("pull", "/web", "dest")]
        with Background(words, cwd=m.home) as pull:
            assert pull.ended() == 1 and "cannot set the owner" in pull.text() and content(m.dest / "b") == b"2"
        m.pull()
        assert (m.dest / "b").stat()[4:6] == (7, 8)


def test_access_list_is_kept():
    entries = (1, 6, -1), (2, 4, os.getuid()), (4, 0, -1), (16, 4, -1), (32, 0, -1)
    acl = packed_acl(entries)
    with Machine() as m:
        m.dest.write_text("old")
        with skipped_if_refused("ACLs in the temporary directory"):
            os.setxattr(m.dest, "system.posix_acl_access", acl)
        m.store("new")
        m.pull()
        assert content(m.dest) == b"new" and os.getxattr(m.dest, "system.posix_acl_access") == acl


def test_content_that_cannot_be_delivered():
    env = "--format", "env"
    with Machine() as m:
        m.fails(4, "Key not found")
        for tree, message, options in (({"d": {}}, "--allow-empty", ()),
                                       ({"a": "1"}, "--allow-empty", ("--render", "echo")),
                                       ({"n" * 256: "1"}, "too long", ()),
                                       ({"..\0": "1"}, r'"/web/..\x00"', ()),
                                       ({b"\xff": "1"}, "UTF-8", ()),
                                       ({"d/" * 100 + "a": "1"}, "100 levels", ()),
                                       ({"a": b"\xff"}, '"/web/a": the value is not UTF-8', ("--format", "json")),
                                       ({"a": "\0"}, '"/web/a": the value has a NUL', env),
                                       ({"1": "a"}, '"/web/1": the name of a variable', env),
                                       ({"a/b": "1", "a-b": "2"}, '"/web/a/b": gives the same variable as "/web/a-b"', env)):
            m.replace(tree)
            m.fails(1, message, *options)
        m.replace({"d/" * 99 + "a": "1"})
        m.pull()
        m.replace({})
        m.pull("--allow-empty")
        assert content(m.dest) == {}


def test_commands_that_fail():
    for old, new, path in (b"old", b"new", ""), ({"a": b"old"}, {"b": b"new"}, "/b"):
        with Machine() as m:
            index = m.store(old)
            m.fails(6, "check command exited with status 3", "--check", "test -e dest && exit 3")
            m.pull(*RELOAD)
            m.replace(new)
            m.fails(6, "check command exited with status 4", "--check", "grep -q new {}%s && ! grep -rq new dest && exit 4" % path)
            m.fails(6, "check command exited with status 5", "--check", "grep -rq new dest && exit 5", *REPORT)
            m.reports(index, "check command exited with status 5")
            m.replace(old)
            m.pull(*RELOAD)
            assert m.reloads() == 1
            m.replace(new)
            assert "reload command exited with status 1" in m.pull("--check", 'test -e "{}"', "--reload", "false", status=6).stderr
            assert content(m.dest) == new
            m.replace(old)
            m.fails(6, "check command was killed by signal 9", "--check", "kill -9 $$")
            m.replace(new)
            m.pull(*RELOAD)
            assert m.reloads() == 2, "the reload stays due"


def test_limits_of_commands():
    with Machine() as m:
        m.store("x" * 200000)
        m.fails(6, "render command exited with status 1", "--render", "echo half; false")
        m.fails(6, "more than 64 MiB", "--render", "yes")

        def times_out_with_children():
            m.fails(6, "killed after 0.5 s", "--command-timeout", "0.5", "--check",
                    "(sleep 600 & echo $! >new); setsid sleep 600 & echo $! >>new; mv new pids; wait")
            return content(m.home / "pids")
        pids = wait_for(times_out_with_children, "the check does not start").split()
        wait_for(lambda: [state_of(int(pid)) for pid in pids] == ["Z", "Z"], "children are left")


def test_destinations_that_are_refused():
    with Machine() as m:
        m.store({"d": {"a": "1"}})
        outside = m.home / "outside"
        outside.mkdir()
        m.dest.symlink_to(outside)
        m.fails(1, "symbolic link")
        m.dest.unlink()
        m.dest.write_text("mine")
        m.fails(1, "is a file")
        m.dest.unlink()
        m.pull()
        m.fails(1, "is a directory", "--format", "json")
        m.replace({"d": {"b": "2"}})
        m.pull()
        (m.dest / "d/a").write_text("mine now")
        m.pull()
        assert content(m.dest) == {"d": {"a": b"mine now", "b": b"2"}}
        (m.dest / "d").rename(m.home / "moved")
        (m.dest / "d").symlink_to(outside)
        m.pull("--check", ": {}; touch dest/late")
        assert content(m.dest) == {"d": {"b": b"2"}, "late": b""} and not (m.dest / "d").is_symlink()
        (m.home / ".dest.copse/marks").write_text("?")
        m.fails(1, "is damaged")
        (m.home / ".dest.copse").chmod(0o777)
        m.fails(1, "mode 700")
        for dest, message in (".", "give the name"), ("no/dest", "open the directory no"):
            assert message in m.ctl("pull", "/web", dest, status=1).stderr
        assert "names a directory" in m.ctl("pull", "/web/d/b", "new/", status=1).stderr and content(m.home / "new") is None
        assert content(outside) == {}


def test_mount_point_and_full_disk():
    with Machine() as m:
        m.store({"small": "1", "large": "x" * 200000})
        m.dest.mkdir()
        mounted = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=128k none dest && eval "$0"']
        needs_mounts()
        script = 'touch f; mount --bind f f; "$@" /web/small f; echo $?; "$@" /web/small dest/f; "$@" /web/large dest/f; echo $? $(cat dest/f; ls dest/.f.copse/new)'
        with Background(mounted + [script, *m.ctl_words("pull")], cwd=m.home) as shell:
            shell.says("is a mount point; pull to another path, and copy from there with --reload\n1\n")
            shell.says("No space left on device\n1 1\n")


def test_wrong_options():
    with Machine() as m:
        for *options, message in (("--report", "web//x", "outside /web"), ("--report", "/web/", "outside /web"),
                                  ("--format", "yaml", "json or env"), ("--format", "env", "--render", "cat", "exclude"),
                                  ("--upcase", "--format env"), ("--mode", "648", "octal"), ("--check", "", "is empty"),
                                  ("--owner", ":no such", "no group"), ("--interval", "1", "needs --watch"),
                                  ("--command-timeout", "86401", "86400"), ("--watch", "--at", "1", "exclude"), ("x", "KEY DEST")):
            m.fails(1, message, *options)
        assert "needs a file" in m.ctl("pull", "--format", "json", "--watch", "/web", "-", status=1).stderr
        assert "--format json" in m.ctl("-o", "json", "pull", "/web", "dest", status=1).stderr
        for output, wanted in ("json", "env"), ("extended", "json"):
            assert "no --output" in m.ctl("pull", "-o", output, "--format", wanted, "/web", "-", status=1).stderr
        for words in ("rollout", "/status"), ("push", m.log_path, "/web"):
            assert "simple and json" in m.ctl("-o", "extended", *words, status=1).stderr
        assert content(m.home) == {}


def test_no_right_and_no_server():
    with Machine() as m:
        def all_fail(status, message):
            m.fails(status, message)
            assert m.ctl("run", "/web", "--", "echo", "started", status=status).stdout == ""
            assert message in m.ctl("rollout", "/status", status=status).stderr
        m.store({"a": "1"})
        m.enable_accounts(ann=(["/web/*"], []))
        m.user = "ann:annpw"
        assert "write the report /status/m: 110" in m.pull(*REPORT, *RELOAD, status=4).stderr
        assert content(m.dest) == {"a": b"1"} and m.reloads() == 1
        m.user = None
        all_fail(4, "110: ")
        m.stop()
        all_fail(2, "connection refused")


def test_report_depends_on_the_fence():
    with Machine() as m:
        index = m.store("1")
        m.pull(*REPORT, env=environment(COPSE_FENCE="/web@%d" % (index + 1)), status=4)
        assert m.node("/status") is None
        m.pull(*REPORT, env=environment(COPSE_FENCE="/web@%d" % index))
        m.reports(index)


def test_run_sets_variables():
    with Machine() as m:
        m.store({"a": {"b": AWKWARD}, "path": "/nowhere", "z": "x" * (131072 - 3)})
        done = m.ctl("run", "--upcase", "/web", "--", "printenv", "A_B", "PATH", "KEPT", env=environment(A_B="old", KEPT="1"))
        assert done.stdout == AWKWARD + "\n/nowhere\n1\n"
        with Background(m.ctl_words("run", "/web", "--", "sh", "-c", "echo $$; ls /proc/$$/fd; exit 7")) as program:
            assert program.ended() == 7 and program.text().split() == [str(program.pid), "0", "1", "2"]
        m.ctl("run", "/web", "--", "no-such-program", status=127)
        m.ctl("run", "/web", "--", m.log_path, status=126)
        m.ctl("run", "/web", "true", status=1)
        m.ctl("run", "/missing", "--", "true", status=4)
        for tree, message in ({"z": "x" * (131072 - 2)}, '"/web/z": is too large'), ({"1": "x"}, "digit"), ({}, "--allow-empty"):
            m.replace(tree)
            assert message in m.ctl("run", "/web", "--", "true", status=1).stderr
        m.ctl("run", "--allow-empty", "/web", "--", "true")


def test_total_timeout_ends_the_wait_for_a_silent_server():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        options = "--no-sync", "--endpoints", "127.0.0.1:%d" % silent.getsockname()[1], "--timeout", "1h", "--total-timeout", "100ms"
        for words in ("push", __file__, "/web"), ("pull", "--format", "env", "/web", "-"), ("rollout", "/status"):
            status, text = copse(*options, *words)
            assert status == 2 and "timed out waiting" in text, (words, status, text)


def test_output_json_agrees_with_format_json():
    with Machine() as m:
        m.store({"port": "80"})
        text = m.ctl("pull", "--format", "json", "/web", "-").stdout
        assert m.ctl("pull", "-o", "json", "--format", "json", "/web", "-").stdout == text
        m.ctl("-o", "json", "pull", "--format", "json", "/web", "dest")
        assert content(m.dest).decode() == text


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=4))
