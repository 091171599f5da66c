#!/usr/bin/env python3
# suites: address release
"""The modes that push records arrive on a machine, and stay with their keys when those are copied, exported or rolled back."""
import json
import os
import subprocess
import sys

from lib.harness import needs, run
from system.pull.helpers.machine import Machine
from system.push.helpers.work_tree import commit, git, write

FILES = {"app.conf": "port 80\n", "password": "secret\n", "start": "#!/bin/sh\n"}
MODES = {"app.conf": 0o644, "password": 0o600, "start": 0o755}


def save(m):
    write(m.home / "repository", FILES)
    for name, mode in MODES.items():
        (m.home / "repository" / name).chmod(mode)


def delivered(m, key):
    """The modes that a new machine gets."""
    dest = m.home / ("dest%d" % len(os.listdir(m.home)))
    m.ctl("pull", key, dest.name)
    return {path.name: path.stat().st_mode & 0o777 for path in dest.iterdir()}


def test_a_repository_with_a_script_and_a_password_needs_no_option(m):
    """git records only the x, so a clone has an open password file. A push of it leaves the key closed."""
    needs("git")
    save(m)
    commit(m.home / "repository", {})
    assert m.ctl("push", "repository", "/web").stderr == ""
    assert delivered(m, "/web") == MODES
    git(m.home, "clone", "-q", "repository", "clone")
    commit(m.home / "clone", {"password": "new secret\n"})
    assert m.ctl("push", "--git", "clone", "/web").stdout.startswith("1 written")
    assert delivered(m, "/web") == MODES
    m.ctl("push", "--git", "--mode", "password=600", "clone", "/other")
    assert delivered(m, "/other") == MODES


def test_copies_keep_them(m):
    save(m)
    m.ctl("push", "repository", "/web")
    m.ctl("cp", "-r", "/web", "/copy")
    m.ctl("mv", "/copy", "/moved")
    assert delivered(m, "/moved") == MODES
    lines = m.ctl("export", "/moved").stdout
    m.ctl("rm", "-r", "/moved")
    m.ctl("import", input=lines)
    assert delivered(m, "/moved") == MODES
    assert m.ctl("import", input=lines).stdout.startswith("0 written")


def test_a_copy_opens_no_key(m):
    save(m)
    m.ctl("push", "repository", "/web")
    m.ctl("cp", "--replace", "/web/app.conf", "/web/password")
    assert delivered(m, "/web") == MODES


def test_a_rollback_restores_them(m):
    save(m)
    m.ctl("push", "repository", "/web")
    m.ctl("push", "--mode", "640", "repository", "/web")
    assert set(delivered(m, "/web").values()) == {0o640}
    m.ctl("rollback", "/web")
    assert delivered(m, "/web") == MODES
    m.ctl("rm", "-r", "/web")
    m.ctl("rollback", "/web")
    assert delivered(m, "/web") == MODES


def test_an_import_changes_a_mode_alone_and_keeps_one_that_it_does_not_name(m):
    """In both ways that it writes: one key, and a transaction."""
    for names in "a", "bc":
        for name in names:
            m.ctl("set", "/web/" + name, "secret")
        lines = "".join('{"key":"/web/%s","value":"secret","mode":"600"}\n' % name for name in names)
        for text in lines, lines.replace('"secret","mode":"600"', '"new"'):
            assert m.ctl("import", input=text).stdout.startswith("%d written" % len(names))
    assert delivered(m, "/web") == dict.fromkeys("abc", 0o600)


def test_an_export_takes_an_x_away_again_but_opens_no_key(m):
    """A line that is not part of a whole export says nothing of the mode."""
    save(m)
    m.ctl("push", "repository", "/web")
    lines = m.ctl("export", "/web").stdout
    for mode, after in ("755", 0o644), ("700", 0o600):
        m.ctl("push", "--mode", "app.conf=" + mode, "repository", "/web")
        assert m.ctl("import", "--ignore-modes", input=lines).stdout.startswith("0 written")
        assert m.ctl("import", input=lines.splitlines()[0]).stdout.startswith("0 written")
        assert "(mode %s -> %o)" % (mode, after) in m.ctl("import", "--dry-run", input=lines).stdout
        assert m.ctl("import", input=lines).stdout.startswith("1 written")
        assert delivered(m, "/web") == {**MODES, "app.conf": after}


def test_a_dry_run_and_the_history_show_a_new_mode(m):
    save(m)
    assert m.ctl("push", "--dry-run", "repository", "/web").stdout.count("(mode ") == 2
    shown = json.loads(m.ctl("-o", "json", "push", "--dry-run", "repository", "/web").stdout)["changes"]
    assert [(change.get("prevMode"), change.get("mode")) for change in shown] == [(None, None), (None, "600"), (None, "755")]
    m.ctl("push", "repository", "/web")
    opening = "--mode", "password=644", "repository", "/web"
    assert "(mode 600 -> 644)" in m.ctl("push", "--dry-run", *opening).stdout
    shown, = json.loads(m.ctl("-o", "json", "push", "--dry-run", *opening).stdout)["changes"]
    assert (shown["prevMode"], shown["mode"]) == ("600", "644")
    m.ctl("push", *opening)
    assert "(mode 600 -> 644)" in m.ctl("history", "/web/password").stdout
    assert "(mode" not in m.ctl("history", "/web/app.conf").stdout
    assert "(mode 644 -> 600)" in m.ctl("rollback", "--dry-run", "/web").stdout


def test_a_mistaken_mode_of_push_is_reported(m):
    save(m)
    for words, reason in [(["--mode", ""], "is empty"), (["--mode", "=600"], "from 1 to"), (["--mode", "/password=600"], "names files below"),
                          (["--mode", "private", "--mode", "600"], "octal number"), (["--mode", "600", "--ignore-modes"], "exclude each other")]:
        assert reason in m.ctl("push", *words, "repository", "/web", status=1).stderr
    m.ctl("ls", "/web", status=4)


def test_standard_input_gives_no_mode(m):
    save(m)
    with open(m.home / "repository/start", "rb") as script:
        subprocess.run(m.ctl_words("push", "--format", "raw", "-", "/web/start"), stdin=script, capture_output=True, check=True)
    assert m.ctl("stat", "/web/start").stdout.endswith("\t-\n")


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=3, each=Machine))
