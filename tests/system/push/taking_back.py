#!/usr/bin/env python3
# suites: address release
"""An older commit replaces no newer one: beside another job, across a submodule, or from a shallow clone."""

import json
import sys

from lib import quick_passwords
from lib.harness import needs, run
from system.pull.helpers.machine import Machine
from system.push.helpers.middlemen import relay
from system.push.helpers.work_tree import commit, git, write

LACKS = "this checkout lacks the commit "
RECORD = "/_copse-commits/cfg/_pushes"
OPERATIONS_MAX = 4096


def push(m, *words):
    assert m.ctl("push", "--git", *words).stderr == ""


def refused(m, *words):
    text = m.ctl("push", "--git", *words, status=1).stderr
    assert text.startswith(LACKS)
    return text


def recorded(m):
    """The short ids in the record, each with its +."""
    words = (line.split()[3] for line in m.get(RECORD).splitlines())
    return [word[:7] + "+" * word.endswith("+") for word in words]


def two_jobs(m, newest):
    """The server has the value 0, "old" has 1, and "new" is one commit ahead of it. Returns the three commits."""
    first = commit(m.home / "new", {"f": "0"})
    push(m, "new", "/cfg")
    second = commit(m.home / "new", {"f": "1"})
    git(m.home, "clone", "new", "old")
    return first, second, commit(m.home / "new", {"f": newest})


def push_beside(m, source, job, *, is_first):
    """Pushes SOURCE, and runs JOB just before its first transaction, or just after it."""

    def on_transaction(send):
        if is_first and jobs:
            jobs.pop()()
        response = send()
        if jobs:
            jobs.pop()()
        return response

    jobs = [job]
    with relay(m, on_transaction) as through:
        done = m.ctl(*through, "push", "--git", "--ignore-modes", source, "/cfg", status=None)
    assert not jobs
    return done


def test_an_older_job_that_starts_after_the_transaction_is_refused(m):
    def older():
        assert recorded(m) == [third + "+", first]
        refused(m, "old", "/cfg")

    first, _, third = two_jobs(m, "2")
    assert push_beside(m, "new", older, is_first=False).stderr == ""
    assert (m.get("/cfg/f"), recorded(m)) == ("2", [third, first])


def test_an_older_job_is_refused_after_a_newer_one_that_changes_no_key(m):
    two_jobs(m, "0")
    done = push_beside(m, "old", lambda: push(m, "new", "/cfg"), is_first=True)
    assert done.stderr.startswith(LACKS) and m.get("/cfg/f") == "0"


def test_a_newer_job_that_found_no_change_notices_the_older_one(m):
    first, second, third = two_jobs(m, "0")
    done = push_beside(m, "new", lambda: push(m, "old", "/cfg"), is_first=True)
    assert done.stdout.startswith("1 written") and (m.get("/cfg/f"), recorded(m)) == ("0", [third, second, first])


def test_an_older_job_does_not_complete_its_line_above_a_newer_one(m):
    first, second, _ = two_jobs(m, "2")
    newest = commit(m.home / "new", {"f": "1"})
    assert push_beside(m, "old", lambda: push(m, "new", "/cfg"), is_first=False).stderr == ""
    assert recorded(m) == [newest, second + "+", first]


def test_a_lost_response_and_a_refused_second_write(m):
    def lose_first(send):
        sent.append(send())
        return sent[-1] if len(sent) > 1 else None

    def refuse_second(send):
        sent.append(send() if not sent else m.ask("POST", "/v2/txn", "no transaction"))
        return sent[-1]

    first, second, third = two_jobs(m, "2")
    sent = []
    with relay(m, lose_first) as through:
        push(m, *through, "--ignore-modes", "old", "/cfg")
    assert recorded(m) == [second, first]
    sent.clear()
    with relay(m, refuse_second) as through:
        assert "with a + until you push again" in m.ctl(*through, "push", "--git", "--ignore-modes", "new", "/cfg").stderr
    refused(m, "old", "/cfg")
    push(m, "new", "/cfg")
    assert recorded(m)[0] == third


def test_the_record_takes_no_room_from_the_change(m):
    write(m.home / "repo", {"keys.json": json.dumps({"k%d" % n: "1" for n in range(OPERATIONS_MAX)})})
    first = commit(m.home / "repo", {})
    push(m, "repo/keys.json", "/cfg")
    assert recorded(m) == [first]


def test_an_account_that_may_not_write_the_record_still_pushes(m):
    commit(m.home / "repo", {"web": {"f": "1"}})
    push(m, "repo", "/cfg")
    commit(m.home / "repo", {"web": {"f": "2"}})
    m.enable_accounts(ci=(["/cfg", "/cfg/*"], ["/cfg/web/*"]))
    assert "the commit is not recorded" in m.ctl("-u", "ci:cipw", "push", "--git", "repo", "/cfg").stderr
    assert m.ctl("-u", "ci:cipw", "get", "/cfg/web/f").stdout == "2\n"


def test_a_full_server_takes_a_revocation(_):
    """The deletion frees less than the first record needs."""
    with Machine("--max-memory", "64M") as m:
        commit(m.home / "repo", {"alice": "1", "b": "1"})
        m.ctl("push", "repo", "/cfg")
        for size in 2000000, 200000, 20000, 2000, 200, 1:
            while m.ask("POST", "/v2/keys/fill", "value=" + "a" * size).status == 201:
                pass
        git(m.home / "repo", "rm", "b")
        commit(m.home / "repo", {})
        assert "the commit is not recorded" in m.ctl("push", "--git", "--delete", "repo", "/cfg").stderr
        assert (m.get("/cfg/alice"), m.get("/cfg/b")) == ("1", None)


def test_an_old_checkout_is_refused_across_a_submodule(m):
    def advance(value):
        commit(m.home / "new/web", {"f": value})
        commit(m.home / "new", {})

    commit(m.home / "web", {"f": "1"})
    commit(m.home / "new", {"a": "1"})
    git(m.home / "new", "submodule", "add", "../web", "web")
    commit(m.home / "new", {})
    git(m.home, "clone", "--recursive", "new", "old")
    push(m, "new", "/cfg")
    advance("2")
    push(m, "new/web", "/cfg/web")
    assert "pushed to /cfg/web at" in refused(m, "old", "/cfg")
    git(m.home, "clone", "new/web", "old/newer")
    git(m.home / "old/web", "pull", "../newer", "HEAD")
    advance("3")
    push(m, "new", "/cfg")
    commit(m.home / "old", {})
    assert "pushed to /cfg at" in refused(m, "old/web", "/cfg/web")
    advance("4")
    push(m, "new/web", "/cfg/web")


def add_commit(repo, day, name="a"):
    write(repo, {name: day})
    git(repo, "add", "-A")
    git(repo, "commit", "-m", day, date="2020-01-%s 10:00" % day)


def clone(m, depth=1):
    name = "ci%d" % len(list(m.home.iterdir()))
    git(m.home, "clone", "--depth", str(depth), (m.home / "repo").as_uri(), name)
    return name


def test_a_shallow_clone_is_judged_by_the_parents_that_it_names(m):
    repo = m.home / "repo"
    git(m.home, "init", "-b", "main", "repo")
    add_commit(repo, "20")  # by a clock that is fast
    push(m, clone(m), "/cfg")
    git(repo, "branch", "hotfix")
    add_commit(repo, "02")
    push(m, clone(m), "/cfg")
    git(repo, "branch", "-f", "hotfix")
    add_commit(repo, "03", "blocklist")
    push(m, clone(m), "/cfg")
    git(repo, "checkout", "hotfix")
    add_commit(repo, "04")
    assert "git fetch --unshallow" in refused(m, "--delete", clone(m), "/cfg")
    git(repo, "merge", "main", date="2020-01-05 10:00")
    push(m, "--delete", clone(m), "/cfg")
    assert (m.get("/cfg/a"), m.get("/cfg/blocklist")) == ("04", "03")


def test_a_true_root_stands_in_only_if_there_is_no_cut(m):
    repo = m.home / "repo"
    git(m.home, "init", "-b", "main", "repo")
    add_commit(repo, "01")
    push(m, clone(m), "/cfg")
    write(repo, {"a": "rebuilt"})
    git(repo, "commit", "--amend", "-am", "again", date="2020-01-02 10:00")
    push(m, clone(m), "/cfg")
    add_commit(repo, "03")
    git(repo, "branch", "side")
    add_commit(repo, "04")
    push(m, "repo", "/cfg")
    git(repo, "switch", "--orphan", "library")
    add_commit(repo, "05", "library")
    git(repo, "switch", "side")
    git(repo, "merge", "--allow-unrelated-histories", "library", date="2020-01-06 10:00")
    refused(m, clone(m, depth=2), "/cfg")


if __name__ == "__main__":
    needs("git")
    quick_passwords.use()
    sys.exit(run(jobs=3, each=Machine))
