#!/usr/bin/env python3
# suites: address release
"""push tells a person which keys stay, and whose edits it replaces. A job under cron gets no mail for that."""

import json
import sys

from lib import quick_passwords
from lib.harness import needs, run, wait_for
from lib.mock import Mock
from system.pull.helpers.machine import Machine
from system.push.helpers.work_tree import commit, git, write
from system.rollout.helpers.machines import on_a_terminal

STAY = "Warning: these keys stay although git lacks them: /web/bob, /web/c, /web/d and 1 more. Add --delete"
REPLACES = "Warning: this change will replace what was edited by hand on "


def terminal(m, *words):
    status, text = on_a_terminal(m.ctl_words(*words), cwd=m.home)
    assert status == 0
    return text


def from_cron(m, *words, status=0):
    done = m.ctl(*words, status=status)
    assert done.stderr == ""
    return done.stdout


def test_keys_that_stay(m):
    words = "push", "--git", "repo", "/web"
    commit(m.home / "repo", dict.fromkeys(["alice", "bob", "c", "d", "e"], "1"))
    m.ctl(*words)
    git(m.home / "repo", "rm", "bob", "c", "d", "e")
    commit(m.home / "repo", {})
    assert from_cron(m, *words, "--dry-run") == "", "a check for drift would send mail"
    assert json.loads(from_cron(m, "-o", "json", *words, "--dry-run"))["surplus"] == 4
    assert from_cron(m, *words).startswith("0 written, 0 deleted, 1 unchanged, 4 only on the server")
    assert from_cron(m, *words, "--dry-run") == ""
    for options in (), ("--dry-run",):
        assert terminal(m, *words, *options).startswith(STAY)

    commit(m.home / "repo", {"alice": "1", "notes": "1"})
    assert from_cron(m, *words, "--dry-run", "--keys", "--exit-code", status=5) == "+ /web/notes\n"
    assert from_cron(m, *words, "--dry-run", "--keys").startswith("+ /web/notes\n" + STAY)
    assert "Warning" not in terminal(m, *words, "--exclude", "[b-e]*")
    assert "Warning" not in terminal(m, *words, "--delete")


def test_machines_whose_edit_is_replaced(m):
    words = "push", "src", "/web"
    write(m.home / "src", {"edited": "1", "other": "1"})
    m.ctl(*words)
    with m.watch("--heartbeat", "200ms", "--report", "/status/m"):
        wait_for(lambda: m.report().get("state") == "current", "no report")
        write(m.dest, {"edited": "by hand"})
        wait_for(lambda: m.report().get("state") == "edited", "the edit is not reported")
        report = m.get("/status/m")
    m.ctl("rm", "/status/m")
    for name in "abc":
        m.store(report, "/status/" + name)
    write(m.home / "src", {"other": "2"})
    assert "Warning" not in terminal(m, *words)

    write(m.home / "src", {"edited": "2"})
    lines = from_cron(m, *words, "--dry-run", "--keys").splitlines()
    assert [line.partition(': "edited"')[0] for line in lines] == ["~ /web/edited", *(REPLACES + name for name in "abc")]
    assert from_cron(m, *words, "--dry-run", "--keys", "--exit-code", status=5) == "~ /web/edited\n"
    m.store(report, "/status/d")
    text = terminal(m, *words)
    assert text.count(REPLACES) == 3 and "the same holds for 1 more" in text
    write(m.home / "src", {"edited": "3"})
    assert from_cron(m, *words).startswith("1 written")

    write(m.home / "src", {"edited": "4"})
    m.enable_accounts(ci=(["/web/*"], ["/web/*"]))
    assert terminal(m, "-u", "ci:cipw", *words).startswith("1 written")


def test_a_damaged_list_of_reports_does_not_stop_the_push(m):
    def answer(request):
        if request.path.startswith("/v2/keys/status"):
            request.reply(200, body)
        else:
            request.reply(404, '{"errorCode":100,"message":"Key not found","cause":"/web","index":1}')

    write(m.home / "src", {"a": "1"})
    with Mock(answer) as server:
        for body in "", 'no JSON \\"edited', '{"node":{"key":"/status/a","value":"{\\"edited':
            assert from_cron(m, "--endpoints", server.url, "push", "--dry-run", "--keys", "src", "/web") == "+ /web/a\n", body


if __name__ == "__main__":
    needs("git")
    quick_passwords.use()
    sys.exit(run(jobs=2, each=Machine))
