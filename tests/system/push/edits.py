#!/usr/bin/env python3
# suites: address release
"""push --git records its commit with a + if the keys may differ from that commit, and only then."""

import shutil

from lib.harness import needs
from system.push.helpers.work_tree import commit, git, write
from system.rollout.helpers.fleet import write as write_keys
from system.templates.helpers.repository import main

HIDING = "--skip-worktree", "--assume-unchanged"
SPARED_MAX = 1024


def record(r):
    return r.member.get("/_copse-commits%s/_pushes" % r.key).splitlines()


def has_plus(r, *words, **how):
    """Pushes as cron would, and says whether the record then has a +."""
    assert "Warning" not in r.ctl("push", "--git", *words, "@", **how).stderr
    return record(r)[0].split()[3].endswith("+")


def relink(link, target):
    link.unlink(missing_ok=True)
    link.symlink_to(target)


def test_edits_that_git_status_hides(r):
    repo, files = r.home / "repo", {"a": "1", "b\n*": "2", "c": "3"}
    repo.mkdir()
    relink(repo / "link", "a")
    commit(repo, files)
    r.ctl("history", "--keep", "1d", "@")
    for flag, name in zip(HIDING * 2, files, strict=False):
        git(repo, "update-index", flag, *files, "link")
        write(repo, {name: "private"})
        assert git(repo, "status", "--porcelain") == "" and has_plus(r, "repo")
        write(repo, files)
    assert "(with uncommitted changes)" in r.ctl("-o", "json", "history", "--limit", "1", "@").stdout
    assert not has_plus(r, "repo")
    (repo / "c").chmod(0o755)
    assert has_plus(r, "repo")
    git(repo, "config", "core.fileMode", "false")
    assert not has_plus(r, "repo")
    relink(repo / "link", "c")
    assert has_plus(r, "repo")
    relink(repo / "link", "a")
    write(repo, {"c": "private"})
    assert not has_plus(r, "--exclude", "c", "repo")
    git(repo, "update-index", "--no-skip-worktree", "c")
    (repo / "c").unlink()
    assert git(repo, "status", "--porcelain") == "" and has_plus(r, "--delete", "repo")


def test_edits_in_a_submodule_and_outside_of_the_source(r):
    repo = r.home / "repo"
    commit(r.home / "library", {"f": "1"})
    commit(repo, {"web": {"f": "1"}, "shared": "1", ".copsemodes": "web/f 644\n"})
    git(repo, "submodule", "add", "../library", "web/library")
    commit(repo, {})
    write(repo, {"shared": "edited"})
    assert not has_plus(r, "repo/web")
    git(repo, "update-index", "--skip-worktree", ".copsemodes")
    write(repo, {".copsemodes": "web/f 755\n"})
    assert has_plus(r, "repo/web")
    write(repo, {".copsemodes": "web/f 644\n", "shared": "1"})
    git(repo / "web/library", "update-index", "--assume-unchanged", "f")
    write(repo / "web/library", {"f": "edited"})
    assert has_plus(r, "repo/web")
    assert not has_plus(r, "--exclude", "library", "repo/web")

    write(r.home, {"outside": "of git"})
    relink(repo / "web/one", "../shared")
    relink(repo / "web/other", "../../outside")
    commit(repo, {"web": {"library": {"f": "1"}}})
    assert not has_plus(r, "--follow-links", "repo/web")
    write(repo, {"shared": "edited"})
    assert has_plus(r, "--follow-links", "repo/web")


def test_many_hidden_files_take_few_questions(r):
    """Git must judge a file whose line ends it converts. The names fill its arguments once, and then in part."""

    def questions():
        write(r.home, {"calls": ""})
        assert not has_plus(r, "repo", env=dict(r.env, PATH=str(r.home / "bin")))
        return (r.home / "calls").read_text().split()

    repo, names = r.home / "repo", ["%03d" % n + "x" * 240 for n in range(300)]
    git(r.home, "init", "repo")
    git(repo, "config", "core.ignoreStat", "true")
    commit(repo, {".gitattributes": "*x eol=crlf\n", **dict.fromkeys(names, "1\n")})
    write(r.home / "bin", {"git": '#!/bin/sh\necho "$3" >>%s/calls\nexec %s "$@"\n' % (r.home, shutil.which("git"))})
    (r.home / "bin/git").chmod(0o755)
    calls = questions()
    assert "hash-object" not in calls and len(calls) < 10
    write(repo, dict.fromkeys(names, "1\r\n"))
    assert questions().count("hash-object") == 2
    for name in names[0], names[-1]:
        write(repo, {name: "2"})
        assert has_plus(r, "repo")
        write(repo, {name: "1\r\n"})


def test_a_repository_with_ids_of_sha256(r):
    git(r.home, "init", "--object-format=sha256", "repo")
    relink(r.home / "repo/link", "a")
    commit(r.home / "repo", {"a": "1"})
    git(r.home / "repo", "update-index", "--skip-worktree", "a", "link")
    assert not has_plus(r, "repo")
    write(r.home / "repo", {"a": "2"})
    assert has_plus(r, "repo")


def test_keys_that_stay_on_the_server(r):
    commit(r.home / "repo", {"alice": "1", "bob": "1"})
    r.member.ctl("set", "--ttl", "3600", r.key + "/service", "up")
    assert not has_plus(r, "repo")
    git(r.home / "repo", "rm", "bob")
    commit(r.home / "repo", {})
    assert has_plus(r, "repo")
    assert not has_plus(r, "--exclude", "b*", "repo")
    assert "bob" not in "".join(record(r)), "a reader of the record may lack the permission to list the keys"
    assert not has_plus(r, "--delete", "repo")


def test_the_limit_of_excluded_keys(r):
    commit(r.home / "repo", {"a": "1"})
    write_keys(r.member, {"%s/hosts/%d" % (r.key, n): "1" for n in range(SPARED_MAX)})
    write_keys(r.member, {r.key + "/hosts/expires": "1"}, ttl=3600)
    assert not has_plus(r, "--exclude", "hosts/*", "repo")
    r.store({"hosts/one more": "1"})
    assert has_plus(r, "--exclude", "hosts/*", "repo")
    assert not has_plus(r, "--exclude", "hosts", "repo")


if __name__ == "__main__":
    needs("git")
    main()
