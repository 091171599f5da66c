#!/usr/bin/env python3
# suites: quick address
"""The modes that push records arrive on a machine, and stay with their keys when those are copied, exported or rolled back."""
import os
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


if __name__ == "__main__":
    os.umask(0o022)
    sys.exit(run(jobs=3, each=Machine))
