#!/usr/bin/env python3
# suites: address release
"""push --git records its commit, and refuses a checkout that would take newer commits back."""
import json
import re
import shutil
import socket
import subprocess
import sys

from lib import quick_passwords
from lib.harness import needs, run
from lib.member import Proxy, environment
from lib.mock import Mock
from system.pull.helpers.machine import Machine, content
from system.push.helpers.work_tree import commit, git, write

LACKS = "this checkout lacks the commit "


def two_commits(m):
    """Makes the checkouts "old" and "repo", which is one commit ahead. Returns that commit."""
    commit(m.home / "repo", {"web": {"a": "1"}, "db": {"a": "1"}})
    git(m.home, "clone", "-q", "repo", "old")
    return commit(m.home / "repo", {"web": {"a": "2"}})


def push(m, *words, **how):
    assert m.ctl("push", "--git", *words, **how).stderr == ""


def refused(m, *words):
    index = m.index()
    text = m.ctl("push", "--git", *words, status=1).stderr
    assert text.startswith(LACKS) and m.index() == index, text
    return text


def record(m, key):
    return (m.get("/_copse-commits%s/_pushes" % key) or "").splitlines()


def test_an_old_checkout_is_refused_unless_it_is_forced(m):
    newer = two_commits(m)
    push(m, "repo", "/cfg", env=environment(USER="ann"))
    text = refused(m, "old", "/cfg")
    assert re.fullmatch(LACKS + r"%s, which ann@%s pushed to /cfg at \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ\. Merge that commit, or add --force "
                        r"to take its changes back; nothing was written\n" % (newer, re.escape(socket.gethostname())), text)
    for words in ("old/web", "/cfg/web"), ("old/web/a", "/cfg/web/a"), ("--canary", "1", "old", "/cfg"):
        refused(m, *words)
    done = m.ctl("push", "--git", "--dry-run", "old", "/cfg")
    assert done.stderr.startswith("Warning: " + LACKS) and "/cfg/web/a" in done.stdout
    assert "--force needs --git" in m.ctl("push", "--force", "old", "/cfg", status=1).stderr
    push(m, "--force", "old", "/cfg")
    commit(m.home / "old", {"db": {"a": "2"}})
    push(m, "old", "/cfg")
    refused(m, "repo", "/cfg")
    git(m.home / "repo", "pull", "-q", "--no-rebase", "--no-edit", "../old")
    push(m, "repo", "/cfg")
    assert (m.get("/cfg/web/a"), m.get("/cfg/db/a")) == ("2", "2")


def test_a_later_push_of_a_part_counts_unless_that_is_excluded(m):
    two_commits(m)
    push(m, "old", "/cfg")
    push(m, "repo/web", "/cfg/web")
    assert "pushed to /cfg/web at" in refused(m, "old", "/cfg")
    commit(m.home / "old", {"db": {"a": "2"}})
    push(m, "--exclude", "web", "old", "/cfg")
    commit(m.home / "repo", {"web": {"a": "3"}})
    push(m, "repo/web", "/cfg/web")


def test_a_part_that_a_newer_commit_has_deleted_does_not_return(m):
    two_commits(m)
    push(m, "old", "/cfg")
    git(m.home / "repo", "rm", "-qr", "db")
    commit(m.home / "repo", {"new": "1"})
    push(m, "--delete", "repo", "/cfg")
    for part in "db", "db/a":
        refused(m, "old/" + part, "/cfg/" + part)
    push(m, "old/db", "/cfg/elsewhere")
    m.ctl("rm", "/cfg/new")
    push(m, "repo/new", "/cfg/new")


def test_a_part_that_the_whole_excludes_can_begin_from_another_branch(m):
    two_commits(m)
    for _ in range(2):
        push(m, "--delete", "--exclude", "db", "repo", "/cfg")
        commit(m.home / "repo", {"web": {"a": m.get("/cfg/web/a") + "more"}})
    assert m.get("/_copse-commits/cfg/_pushes").count("exclude db") == 1
    m.ctl("rm", "-r", "/cfg/web")
    refused(m, "old/web", "/cfg/web")
    push(m, "old/db", "/cfg/db")


def test_what_takes_no_commit_back_needs_no_option(m):
    two_commits(m)
    push(m, "old", "/cfg")
    push(m, "repo", "/cfg")
    m.ctl("rollback", "/")
    assert m.get("/cfg/web/a") == "1", "the record is no change to undo"
    push(m, "old", "/cfg")
    assert len(record(m, "/cfg")) == 2, "an old checkout that changes nothing is not recorded"
    push(m, "repo", "/cfg")
    index = m.index()
    push(m, "repo", "/cfg")
    assert m.index() == index
    for value in "12":  # another repository feeds a directory below the key
        commit(m.home / "team", {"t": value})
        push(m, "team", "/cfg/team")
        commit(m.home / "repo", {"db": {"a": value + "0"}})
        push(m, "repo", "/cfg")
    m.ctl("rm", "-r", "/cfg")
    push(m, "old", "/cfg")


def test_a_shallow_clone_is_refused_if_it_can_tell(m):
    def clone(name, date):
        git(m.home / "repo", "commit", "-q", "-a", "--allow-empty", "-m", name, date=date)
        git(m.home, "clone", "-q", "--depth", "1", (m.home / "repo").as_uri(), name)
    commit(m.home / "repo", {"a": "0"})
    for name, date in ("first", "2020-01-01 10:00"), ("second", "2020-01-02 10:00"), ("third", "2020-01-03 10:00"):
        write(m.home / "repo", {"a": name})
        clone(name, date)
    push(m, "second", "/cfg")
    refused(m, "first", "/cfg")
    push(m, "third", "/cfg")


def test_a_push_to_the_root_is_guarded_and_spares_the_records(m):
    two_commits(m)
    push(m, "repo/db", "/db")
    push(m, "--delete", "repo", "/")
    assert "pushed to / at" in refused(m, "--delete", "old", "/")
    refused(m, "old/web", "/web")
    assert len(record(m, "/db")) == 1
    m.ctl("pull", "/", "dest")
    assert content(m.dest) == {"web": {"a": b"2"}, "db": {"a": b"1"}}
    assert "commits" not in m.ctl("export").stdout


def test_an_account_needs_no_further_permission(m):
    two_commits(m)
    accounts = {"both": ["/env/both", "/env/both/*"], "below": ["/env/below/*"], "value": ["/env/value"]}
    for key in "/env/both", "/env/below":
        m.put(key + "/db/a")
    m.enable_accounts(**{name: (patterns, patterns) for name, patterns in accounts.items()})
    with Proxy(of=[m]) as proxy:
        for name, part in ("both", ""), ("below", ""), ("value", "/web/a"):
            login = "--endpoints", proxy.url, "-u", "%s:%spw" % (name, name)
            push(m, *login, "repo" + part, "/env/" + name)
            assert ", which %s@" % name in refused(m, *login, "old" + part, "/env/" + name)


def forward(m, request):
    response = m.ask(request.command, request.path, request.body or None)
    names = "ETag", "X-Etcd-Index", "X-Copse-Facts"
    request.reply(response.status, response.body, *((name, response.headers[name]) for name in names if name in response.headers))
    return response.body


def test_a_record_that_a_gateway_refuses_is_not_absent(m):
    def answer(request):
        if "_copse-commits" in request.path:
            request.reply(status, b"<html>no</html>")
        else:
            forward(m, request)
    two_commits(m)
    push(m, "repo", "/cfg")
    with Mock(answer) as gateway:
        words = "--endpoints", gateway.url, "push", "--git"
        for status in 408, 429:  # these pass by themselves
            done = m.ctl(*words, "old", "/cfg", status=None)
            assert done.returncode != 0 and str(status) in done.stderr and "--force" not in done.stderr and m.get("/cfg/web/a") == "2"
        for status in 403, 404:
            text = m.ctl(*words, "old", "/cfg", status=1).stderr
            assert text.startswith("cannot read which commit was pushed last") and "--force" in text and m.get("/cfg/web/a") == "2"
        assert m.ctl(*words, "repo", "/cfg").stdout.startswith("0 written")
        assert "Warning: cannot read which commit" in m.ctl(*words, "--dry-run", "old", "/cfg").stderr
        assert "Warning: the commit is not recorded" in m.ctl(*words, "--force", "old", "/cfg").stderr
        assert m.get("/cfg/web/a") == "1"


def test_a_git_that_cannot_list_the_commits_is_named(m):
    two_commits(m)
    push(m, "old", "/cfg")
    write(m.home / "bin", {"git": '#!/bin/sh\n[ "$3" = rev-list ] && echo "fatal: bad object" >&2 && exit 128\nexec %s "$@"\n' % shutil.which("git")})
    (m.home / "bin/git").chmod(0o755)
    text = m.ctl("push", "--git", "repo", "/cfg", env=environment(PATH=str(m.home / "bin")), status=1).stderr
    assert "fatal: bad object" in text and LACKS not in text and "--force" not in text and m.get("/cfg/web/a") == "1"
    git(m.home / "repo", "checkout", "-q", "--orphan", "unborn")
    refused(m, "repo", "/cfg")


def test_a_commit_is_found_far_back(m):
    two_commits(m)
    push(m, "old", "/cfg")
    empty = "commit refs/heads/long\ncommitter a <a@example.com> 1700000000 +0000\ndata 0\n"
    subprocess.run(["git", "fast-import", "--quiet"], cwd=m.home / "repo", input=empty + "from HEAD^0\n" + empty * 300, text=True, check=True)
    git(m.home / "repo", "checkout", "-q", "long")
    push(m, "repo", "/cfg")


def test_a_push_reads_only_the_records_that_concern_it(m):
    bodies = []
    two_commits(m)
    for key in "/pr/other", "/else":
        m.put("/_copse-commits%s/_pushes" % key, "unrelated")
    push(m, "repo", "/pr/1")
    with Mock(lambda request: bodies.append(forward(m, request))) as relay:
        refused(m, "--endpoints", relay.url, "old", "/pr/1")
    assert not any(b"unrelated" in body for body in bodies)


def test_the_record_is_no_data(m):
    two_commits(m)
    before = m.put("/other/_copse-commits/k", "data")
    push(m, "repo", "/cfg")
    m.put("/other/_copse-slots")
    printed = json.loads(m.ctl("pull", "--format", "json", "/", "-").stdout)
    assert printed == {"cfg": {"db": {"a": "1"}, "web": {"a": "2"}}, "other": {"_copse-commits": {"k": "data"}}}
    assert json.loads(m.ask("GET", "/v2/keys/?raw&recursive=true").body) == printed
    assert json.loads(m.ask("GET", "/v2/keys/?depth=0&counts").body)["node"]["count"] == 3
    assert "_pushes" not in m.ctl("diff", "/cfg", "/", status=1).stdout
    assert "_pushes" in json.loads(m.ask("GET", "/v2/keys/_copse-commits?raw&recursive=true").body)["cfg"]
    assert "_pushes" in m.ctl("ls", "-r", "-a", "/").stdout
    m.ctl("rm", "/other/_copse-commits/k")
    for _ in range(2):
        assert "_copse-commits" not in m.ctl("rollback", "--to", str(before), "/").stderr
    assert (m.get("/cfg/web/a"), m.get("/other/_copse-commits/k"), len(record(m, "/cfg"))) == (None, "data", 1)
    m.ctl("rm", "-r", "/other")
    m.put("/0", "only")
    assert json.loads(m.ask("GET", "/v2/keys/?raw&recursive=true").body) == ["only"]


def test_a_record_is_short_and_may_be_damaged(m):
    two_commits(m)
    name = "/_copse-commits/cfg/_pushes"
    m.put("/cfg/x")
    m.ctl("set", name, input="1 2 3\n\n1 1 1 nothex0 1 1 x\n" * 10)
    push(m, "old", "/cfg")
    assert len(record(m, "/cfg")) == 20
    m.ctl("set", name, "1 1 1 %s 1 %d \x1b[2Jann" % ("a" * 40, 2**63 - 1))
    assert "\x1b" not in refused(m, "repo", "/cfg")
    m.ctl("rm", name)
    m.ctl("mkdir", name)
    assert "Warning: the commit is not recorded" in m.ctl("push", "--git", "repo", "/cfg").stderr
    assert m.get("/cfg/web/a") == "2"


if __name__ == "__main__":
    needs("git")
    quick_passwords.use()
    sys.exit(run(jobs=3, each=Machine))
