#!/usr/bin/env python3
# suites: address release
"""No kind of checkout publishes a secret: declared modes hold, and ignored files stay off the server."""

import os
import shlex
import subprocess

from lib.harness import PATIENCE_S, needs
from lib.probes import probe
from system.push.helpers.pushing import stored
from system.push.helpers.work_tree import commit, git, write
from system.templates.helpers.repository import main


def delivered_mode(r, key, *words):
    assert r.ctl("push", *words, "@/" + key).stderr == ""
    r.ctl("pull", "@/" + key, key)
    return (r.home / key / "password").stat().st_mode & 0o777


def test_committed_modes_hold_in_a_sparse_checkout(r):
    commit(r.home / "repo", {"web": {"password": "1"}, "db": {"key": "2"}, ".copsemodes": "web/password 600\ndb/key 600\n"})
    git(r.home, "clone", "repo", "ci")
    git(r.home / "ci", "sparse-checkout", "set", "--no-cone", "/web/")
    assert not (r.home / "ci/.copsemodes").exists()
    for name, *options in ["tracked", "--git"], ["plain"], ["all", "--git=false"]:
        assert delivered_mode(r, name, *options, "ci/web") == 0o600

    blob = git(r.home / "ci", "rev-parse", "HEAD:.copsemodes")
    (r.home / "ci/.git/objects" / blob[:2] / blob[2:]).unlink()
    assert ".copsemodes: this is missing, and git cannot read it" in r.ctl("push", "ci/web", "@/lost", status=1).stderr
    assert r.member.node(r.key + "/lost") is None


def test_committed_modes_hold_until_their_deletion_is_committed(r):
    repo = r.home / "repo"
    commit(repo, {"web": {"password": "1", ".copsemodes": "password 600\n"}})
    (repo / "web/.copsemodes").unlink()
    assert delivered_mode(r, "deleted", "--git", "repo/web") == 0o600
    git(repo, "add", "-A")
    assert delivered_mode(r, "staged", "repo/web") == 0o600
    commit(repo, {})
    assert delivered_mode(r, "committed", "--git", "repo/web") == 0o644


def test_the_hook_of_a_bare_repository(r):
    def in_hook(setup, *words):
        """Returns what push says. Git runs the hook in the repository, with GIT_DIR=."""
        push = shlex.join(r.member.ctl_words("push", *words))
        write(r.home / "central/hooks", {"post-receive": "#!/bin/sh\n%s && %s >%s/said 2>&1\n" % (setup, push, r.home)})
        (r.home / "central/hooks/post-receive").chmod(0o755)
        git(r.home / "repo", "commit", "--allow-empty", "-m", "again")
        git(r.home / "repo", "push", "../central", "HEAD:refs/heads/live")
        return (r.home / "said").read_text()

    tree = str(r.home / "tree")
    commit(r.home / "repo", {"a": "1", ".gitignore": ".env\n"})
    git(r.home, "init", "--bare", "central")
    write(r.home / "tree", {".env": "secret"})
    exported = "export GIT_WORK_TREE=%s; git checkout -qf live" % tree
    untold = "git --work-tree=%s checkout -qf live" % tree
    assert ".env: git ignores this;" in in_hook(exported, tree, r.key)
    for setup in untold, exported + " && cd " + tree:
        assert ".env: git cannot be asked, but its rules ignore this;" in in_hook(setup, tree, r.key)
    assert r.member.node(r.key) is None
    assert in_hook(exported, "--git", tree, r.key).startswith("2 written")
    assert git(r.home / "repo", "rev-parse", "HEAD") + " " in r.member.get("/_copse-commits%s/_pushes" % r.key)
    assert in_hook(untold, "--exclude", ".env", tree, r.key).startswith("0 written")
    assert stored(r.member, r.key) == {"a": "1", ".gitignore": ".env\n"}


def test_without_git_the_exclude_file_of_the_repository_counts(r):
    without_git = dict(r.env, PATH="/missing")
    commit(r.home / "library", {"b": "1"})
    commit(r.home / "repo", {"a": "1"})
    git(r.home / "repo", "worktree", "add", "../linked")
    git(r.home / "repo", "submodule", "add", "../library", "library")
    for source, repository in ("linked", "repo/.git"), ("repo/library", "repo/.git/modules/library"):
        write(r.home / source, {".env": "secret"})
        assert ".env" in r.ctl("push", "--dry-run", source, "@", env=without_git).stdout
        write(r.home / repository / "info", {"exclude": ".env\n"})
        assert ".env: git cannot be asked" in r.ctl("push", source, "@", env=without_git, status=1).stderr


def test_a_private_repository_above_the_source_gets_advice_that_works(r):
    """Etckeeper makes one in /etc."""

    def push(*options):
        words = [*limited, *r.member.ctl_words("push", *options, "etc/app", r.key)]
        return subprocess.run(words, cwd=r.home, env=r.env, text=True, capture_output=True, check=False, timeout=PATIENCE_S)

    limited = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    probe("loss of the permission to enter all directories", *limited, "true")
    commit(r.home / "etc", {"app": {"a": "1"}})
    (r.home / "etc/.git").chmod(0)
    try:
        for done in push(), push("--git"):
            assert done.returncode == 1 and "Permission denied" in done.stderr and "--git=false" in done.stderr
        assert push("--git=false").stderr == "" and stored(r.member, r.key) == {"a": "1"}
    finally:
        (r.home / "etc/.git").chmod(0o700)


if __name__ == "__main__":
    needs("git")
    os.umask(0o022)
    main()
