#!/usr/bin/env python3
# suites: address
"""copse history, copse rollback, and --at."""
import json
import re
import sys

from lib import quick_passwords
from lib.harness import run, wait_for
from lib.member import Member, Proxy, environment
from lib.plain_program import plain_program
from system.ctl.helpers.mock_member import MockMember

TIME = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"


def test_a_mistake_is_found_and_undone(m):
    for key in "db/host", "db/name", "db/_password":
        m.put("/app/" + key, "db1")
    m.put("/app/port", "80")
    assert "--keep" in m.ctl("history", "/app").stderr
    assert m.ctl("history", "--keep", "90d", "/app").stdout == "/app keeps its history for 90 days, up to 64 MiB\n"
    first = m.index()
    m.ctl("-u", "ci:cipw", "set", "/app/port", "8080")
    m.ctl("-u", "ann:annpw", "rm", "-r", "/app/db")
    assert re.sub(TIME, "TIME", m.ctl("-u", "ann:annpw", "history", "--limit", "2", "/app").stdout) == \
        '%d  TIME  ann  delete  /app/db (3 keys)\n%d  TIME  ci   set     /app/port "80" -> "8080"\n' % (first + 2, first + 1)
    assert m.ctl("get", "--at", str(first), "/app/port").stdout == "80\n"
    assert m.ctl("ls", "--sort", "--at", str(first), "/app").stdout == "/app/db\n/app/port\n"
    preview = m.ctl("rollback", "--dry-run", "--diff", "--to", str(first), "/app").stdout
    assert '+ /app/db/host "db1"\n' in preview and preview.endswith('~ /app/port "8080" -> "80"\n'), preview
    assert m.ctl("-u", "ann:annpw", "rollback", "/app").stdout == "undid %d: 3 written, 0 deleted, index %d\n" % (first + 2, m.index())
    assert (m.get("/app/db/_password"), m.get("/app/port")) == ("db1", "8080")
    for written in 1, 0:
        assert json.loads(m.ctl("-o", "json", "rollback", "--to", str(first), "/app").stdout)["written"] == written
    assert m.ctl("history", "--compact", str(first + 1), "/app").stdout == "/app has its history from index %d\n" % (first + 1)
    assert "401" in m.ctl("get", "--at", str(first), "/app/port", status=4).stderr
    assert m.ctl("history", "--off", "/app").stdout.startswith("/app has no rule now, and the members have forgotten the last hour of its keys")


def test_times_and_ages(m):
    assert "for 1 day 12 hours, up to 1.5 MiB" in m.ctl("history", "--keep", "1d12h", "--max-bytes", "1536K", "/t").stdout
    m.put("/t/k", "old")
    east = environment(TZ="EAST-5:30")

    def newest():
        return re.search(TIME, m.ctl("history", "--limit", "1", "/t", env=east).stdout)[0]
    shown = newest()
    wait_for(lambda: m.put("/t/tick") and newest() != shown, "the next second", pause_s=0.3)
    m.put("/t/k", "new")
    assert m.ctl("get", "--at", shown, "/t/k", env=east).stdout == "old\n"
    wait_for(lambda: m.ctl("get", "--at", "1ms", "/t/k").stdout == "new\n", "the present")
    for when in "2h", "1w", "2001-01-01", "2001-01-01T00:00:00+02:00":
        assert "401" in m.ctl("get", "--at", when, "/t/k", status=4).stderr
    for when in "", "yesterday", "2026-02-30", "-1h", "99999999999d", "9999-01-01":
        assert "takes an index" in m.ctl("rollback", "--to=" + when, "/t", status=1).stderr


def test_long_binary_and_odd_values(m):
    m.ctl("history", "--keep", "1h", "/v")
    lines = ["line %d\n" % n for n in range(50)]
    m.put("/v/text", "".join(lines))
    m.put("/v/text", "".join(lines[:3] + lines[4:40] + ["\x1b[2J\n"] + lines[40:]))
    assert m.ctl("history", "--diff", "--limit", "1", "/v").stdout.endswith('(390 bytes) -> (388 bytes)\n    - line 3\n    + "\\x1b[2J"\n')
    for count, changed in (2048, 4096), (2049, 2 * (2049 + 5000)):  # the limit of line_diff
        for end in "a\n", "b\n":
            m.put("/v/text", end * (count - 1) + "same\n" * 5000 + end)
        assert m.ctl("history", "--diff", "--limit", "1", "/v").stdout.count("\n") == 1 + changed
    binary = m.put("/v/%1b", "%ff%00")
    m.put("/v/%1b", "text")
    assert '"/v/\\x1b" (binary) -> "text"' in m.ctl("history", "/v").stdout
    assert m.ctl("get", "--raw", "--at", str(binary), "/v/\x1b", text=False).stdout == b"\xff\0"
    m.put("/v/service", "up&ttl=600")
    assert "ttl or a lease: /v/service\n" in m.ctl("rollback", "--to", str(binary), "/v").stderr
    assert m.ask("GET", "/v2/keys/v/%1b?raw").body == b"\xff\0" and m.get("/v/service") == "up"


def test_more_than_one_transaction(m):
    m.ctl("history", "--keep", "1h", "/many")
    for part in "ab":
        assert m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/many/%s%d" % (part, n), "value": "1"} for n in range(2100)]}).status == 200
    changes = json.loads(m.ctl("-o", "json", "history", "--limit", "2500", "/many").stdout)["changes"]
    assert [c["node"]["modifiedIndex"] for c in changes] == list(range(m.index(), m.index() - 2500, -1))
    assert "older changes" in m.ctl("history", "/many").stderr
    m.ctl("rm", "-r", "/many")
    assert "undoes all later changes" in m.ask("POST", "/v2/history/many", "change=%d" % m.index()).json["cause"]
    assert "--to with --in-steps" in m.ctl("rollback", "--dry-run", "--change", str(m.index()), "/many").stderr
    assert "This rollback needs --in-steps." in m.ctl("rollback", "--dry-run", "/many").stderr
    assert "--in-steps" in m.ctl("rollback", "/many", status=4).stderr and m.node("/many") is None
    m.ctl("history", "--keep", "1h", "--max-bytes", "1M", "/many")  # holds the deletion, but not the first step too
    advice = m.ctl("rollback", "--in-steps", "/many", status=4).stderr
    assert m.node("/many") is None
    m.ctl("history", *re.search("options (.*) of copse history, for the directory /many", advice)[1].split(), "/many")
    assert "Commands for this cluster begin with: copse --endpoints " + m.url in advice
    done = m.ctl("rollback", "--in-steps", "/many")
    assert "4200 written" in done.stdout and "to go" in done.stderr and len(m.node("/many")["nodes"]) == 4200, done


def test_wrong_words_and_servers_without_a_history(m):
    for words in "", "/a /b", "--keep 0 /a", "--keep 1ms /a", "--keep 1d --off /a", "--max-bytes 1M /a", "--limit 0 /a", "--off --diff /a":
        m.ctl("history", *words.split(), status=1)
    m.ctl("rollback", "", status=1)
    m.ctl("history", "--off", "/a", env=environment(COPSE_FENCE="/l@1"), status=1)
    assert "too old" in m.ctl("--endpoints", m.url + "/elsewhere", "history", "/a", status=4).stderr
    with MockMember() as old:
        assert "cannot read the past" in m.ctl("--endpoints", old.url, "get", "--at", "5", "/k", status=4).stderr


if __name__ == "__main__":
    quick_passwords.use()
    Member.program = plain_program()
    with Member() as member, Proxy(of=[member]) as proxy:
        proxy.enable_accounts(ann=(["/app", "/app/*"],) * 2, ci=(["/app/*"],) * 2)
        failed = run(args=[proxy])
    sys.exit(failed)
