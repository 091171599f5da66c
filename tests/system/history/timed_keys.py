#!/usr/bin/env python3
# suites: address release
"""A rollback of exactly one key with a TTL brings back its value, and the time at which it would have expired."""
import re
import sys

from lib.harness import run, wait_for
from lib.member import Member
from system.ctl.helpers.meddler import Stepper

DAY_S = 86400


def commands(m, key, text):
    """Runs the commands between the semicolons, in which KEY stands for the key. Returns the index after them."""
    for command in text.replace("KEY", key).split("; "):
        m.ctl(*command.split())
    return m.index()


def is_good_again(m, key):
    node = m.node(key)
    return node["value"] == "good" and DAY_S - 600 < node["ttl"] <= DAY_S + 10


def test_each_slip_is_undone_in_each_way(m):
    slips = ["rm KEY", "set --ttl 600 KEY bad", "set KEY bad", "set KEY good", "set --ttl 600 KEY good", "update --ttl 600 KEY bad"]
    for slip in slips:
        for option in None, "--change", "--to":
            good = m.put("/slip/k", "good&ttl=%d" % DAY_S)
            bad = commands(m, "/slip/k", slip)
            words = [option, str(bad if option == "--change" else good)] if option else []
            assert "1 written, 0 deleted" in m.ctl("rollback", *words, "/slip/k").stdout and is_good_again(m, "/slip/k"), (slip, option)


def test_renewals_and_an_expiry_are_passed(m):
    m.put("/passed/k", "good&ttl=%d" % DAY_S)
    bad = m.put("/passed/k", "bad&ttl=600")
    m.put("/passed/k", "bad&ttl=600")
    m.ask("PUT", "/v2/keys/passed/k", "refresh=true&ttl=600")
    assert re.fullmatch(r'~ /passed/k "bad" -> "good" \(ttl 86\d\d\d\)\n', m.ctl("rollback", "--dry-run", "--diff", "/passed/k").stdout)
    assert m.ctl("rollback", "/passed/k").stdout.startswith("undid %d:" % bad) and is_good_again(m, "/passed/k")
    assert "itself a rollback" in m.ctl("rollback", "/passed/k", status=4).stderr
    m.put("/passed/k", "bad&ttl=1")
    wait_for(lambda: not m.node("/passed/k"), "the expiry")
    m.ctl("rollback", "/passed/k")
    assert is_good_again(m, "/passed/k")


def test_a_value_that_would_have_expired_does_not_return(m):
    def overwrite_in_time():
        index = m.put("/late/k", "good&ttl=1")
        return m.put("/late/k", "bad&ttl=600") == index + 1 and index
    good = wait_for(overwrite_in_time, "the key expires before its second write")
    m.put("/late/clock", "x&ttl=1")
    wait_for(lambda: not m.node("/late/clock"), "the expiry")
    advice = re.search(r"would have expired by now. `copse (.*)`", m.ctl("rollback", "/late/k", status=4).stderr).group(1)
    assert m.ctl(*advice.split()).stdout == "good\n"
    assert "nothing went back" in m.ctl("rollback", "--to", str(good), "/late/k", status=4).stderr and m.get("/late/k") == "bad"


def test_an_expiry_after_the_plan_is_no_success(m):
    m.put("/race/k", "good&ttl=600")
    m.put("/race/k", "bad&ttl=600")
    with Stepper(m) as gateway:
        gateway.before("POST /v2/history", None)  # the member itself makes the plan
        gateway.before("POST /v2/history", (200, '{"skippedKeys":["/race/k"],"written":0,"deleted":0,"skipped":1,"remaining":0}'))
        assert "nothing went back" in gateway.ctl("rollback", "/race/k", status=4).stderr


def test_what_belongs_to_others_is_left_alone(m):
    for key in "/others/lease", "/others/released", "/others/holder":
        assert m.ask("POST", "/v2/leases" + key, "ttl=600&value=good").status == 201
    histories = [  # the key, what was there, and what followed
        ("/others/lease", "get KEY", "update --ttl 600 KEY bad"),
        ("/others/bound", "set --lease /others/holder KEY good", "set --lease /others/holder KEY bad"),
        ("/others/dir/k", "mkdir --ttl 600 /others/dir; set --ttl 600 KEY good", "set --ttl 600 KEY bad"),
        ("/others/lock", "mk --ttl 600 KEY good", "rm KEY; mk --ttl 600 KEY bad"),
        ("/others/parent", "set --ttl 600 KEY/k good", "set --ttl 600 KEY/k bad"),
        ("/others/beat", "set --ttl 600 KEY up", "set --ttl 600 KEY up"),
        ("/others/released", "get KEY", "rm KEY"),
        ("/others/taken", "set --ttl 600 KEY good", "set --lease /others/holder KEY bad"),
        ("/others/replaced", "set --ttl 600 KEY good", "setdir --ttl 600 KEY"),
        ("/others/relocked", "mk --ttl 600 KEY good", "set --ttl 600 KEY other; rm KEY; mk --ttl 600 KEY bad"),
        ("/others/later/k", "set --ttl 600 KEY good", "updatedir --ttl 600 /others/later; set --ttl 600 KEY bad"),
        ("/others/gone/k", "mkdir --ttl 600 /others/gone; set --ttl 600 KEY good", "rm -r /others/gone"),
    ]
    for key, before, later in histories:
        good = commands(m, key, before)
        index = commands(m, key, later)
        for words in [], ["--change", str(index)], ["--to", str(good)]:
            m.ctl("rollback", *words, key, status=None)
            assert m.index() == index, (later, words)


def test_a_later_change_is_a_conflict(m):
    m.put("/conflict/k", "good&ttl=600")
    bad = m.put("/conflict/k", "bad&ttl=600")
    m.put("/conflict/k", "mended&ttl=600")
    assert "1 later change touched" in m.ctl("rollback", "--change", str(bad), "/conflict/k", status=4).stderr


def test_a_heartbeat_is_no_conflict_for_the_directory(m):
    m.put("/both/port", "80")
    m.put("/both/beat", "1&ttl=600")
    m.ask("POST", "/v2/txn", {"then": [{"action": "set", "key": "/both/beat", "value": "2", "ttl": 600},
                                       {"action": "set", "key": "/both/port", "value": "81"}]})
    bad = m.index()
    m.put("/both/beat", "3&ttl=600")
    m.ctl("rollback", "--change", str(bad), "/both")
    assert (m.get("/both/port"), m.get("/both/beat")) == ("80", "3")


if __name__ == "__main__":
    sys.exit(run(each=Member))
