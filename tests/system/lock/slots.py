#!/usr/bin/env python3
# suites: address release
"""lock -n lets several commands run at a time, and the value of a lock names its holder."""
import contextlib
import os
import sys

from lib.background import Background
from lib.harness import run, wait_for
from lib.member import Member, copse
from lib.relay import Relay
from system.ctl.helpers.meddler import TOO_MANY, UNAVAILABLE, Stepper

LOCK = "lock", "--ttl", "1h"  # a stall of the machine must not cost a lock


def start(stack, m, *options):
    return stack.enter_context(Background(m.ctl_words(*LOCK, *options, "/l", "--", "sh", "-c", "echo runs; exec sleep 1000")))


def hold(stack, m, *options):
    holder = start(stack, m, *options)
    holder.says("runs")
    return holder


def queue_up(stack, m, *options):
    waiter = start(stack, m, *options)
    wait_for(m.watchers, "a watch")
    return waiter


def attempt(m, *options, status):
    return m.ctl(*LOCK, "--wait", "0", *options, "/l", "--", "true", status=status).stderr


def end(holder):
    holder.terminate()
    holder.ended()


def test_a_third_command_waits_for_one_of_two_slots():
    with Member() as m, contextlib.ExitStack() as stack:
        first, second = hold(stack, m, "-n", "2"), hold(stack, m, "--slots", "2")
        assert set(m.ctl("ls", "-l", "/l").stdout.split('"')[1::2]) == {
            "pid %d on %s" % (holder.pid, os.uname().nodename) for holder in (first, second)}
        assert "left out" not in m.ctl("export", "/l").stderr
        assert attempt(m, "-n", "2", status=75) == "" and m.read("/v2/stats/store")["createFail"] == 0
        assert "the same -n" in attempt(m, "-n", "3", status=4) and len(m.node("/l")["nodes"]) == 2
        third = queue_up(stack, m, "-n", "2")
        assert third.text() == ""
        end(second)
        third.says("runs")
        end(first)
        assert m.node("/l")
        end(third)
        assert m.node("/l") is None
        assert copse("etcdctl", *m.ctl_words(*LOCK, "-n", "3", "/l", "--", "true")[1:]) == (0, "")


def test_slots_and_a_plain_lock_wait_for_each_other():
    for held, wanted in ((), ("-n", "2")), (("-n", "2"), ()):
        with Member() as m, contextlib.ExitStack() as stack:
            holder = hold(stack, m, *held)
            assert attempt(m, *wanted, status=75) == ""
            waiter = queue_up(stack, m, *wanted)
            end(holder)
            waiter.says("runs")
            assert waiter.text() == "runs\n"


def test_a_plain_lock_is_silent_if_the_slots_go_while_it_looks_at_them():
    def end_holder(response):
        if b'"dir":true' in response and m.node("/l"):
            end(holder)
        return response
    with Member() as m, contextlib.ExitStack() as stack, Relay(m.address, end_holder) as relay:
        holder = hold(stack, m, "-n", "2")
        done = m.ctl("--endpoints", relay.url, *LOCK, "/l", "--", "echo", "runs")
        assert (done.stdout, done.stderr) == ("runs\n", "")


def test_a_plain_lock_clears_what_dead_holders_leave():
    with Member() as m, contextlib.ExitStack() as stack:
        hold(stack, m, "-n", "2").kill()
        m.ctl("rm", m.node("/l")["nodes"][0]["key"])  # as its expiry would
        assert attempt(m, status=0) == ""
        hold(stack, m, "-n", "2").kill()
        waiter = queue_up(stack, m)
        m.put(m.node("/l")["nodes"][0]["key"], "x&ttl=1")
        waiter.says("runs")


def test_a_plain_lock_clears_them_also_if_it_has_waited_for_a_plain_one():
    with Member() as m, Stepper(m) as gateway, contextlib.ExitStack() as stack:
        first = hold(stack, m)
        waiter = start(stack, gateway)
        wait_for(m.watchers, "a watch")
        gateway.before("POST /v2/leases/l", lambda: (m.put("/l/_copse-slots"), m.put("/l/1of2", "x&ttl=1")))
        end(first)
        waiter.says("runs")


def test_callers_begin_at_different_slots():
    with Member() as m:
        assert len({m.ctl("lock", "-n", "100", "/l", "--", "sh", "-c", 'echo "${COPSE_FENCE%@*}"').stdout for _ in range(6)}) > 1


def test_a_directory_that_somebody_has_made_stays():
    with Member() as m:
        m.put("/l/why")
        assert "/l/why is not one of 2 slots" in attempt(m, "-n", "2", status=4)
        m.ctl("rm", "/l/why")
        attempt(m, "-n", "2", status=0)
        assert "is a directory, not a lock" in attempt(m, status=75) and m.node("/l")


def test_slots_in_a_directory_that_somebody_has_made_are_awaited():
    with Member() as m, contextlib.ExitStack() as stack:
        m.put("/l/1of1")
        waiter = queue_up(stack, m, "-n", "1")
        m.put("/l/1of1", "as --at-least leaves it")
        m.ctl("rm", "/l/1of1")
        waiter.says("runs")
        assert waiter.text() == "runs\n"


def test_another_client_acts_between_two_requests():
    with Member() as m, Stepper(m) as gateway:
        def race(moment, action, status):
            gateway.before(moment, action)
            assert attempt(gateway, "-n", "2", status=status) == ""
            left = [node["key"] for node in m.node("/l").get("nodes", [])]
            m.ctl("rm", "-r", "/l")
            return left

        assert race("POST /v2/txn", lambda: m.ctl("mkdir", "/l"), 0) == []
        assert race("POST /v2/txn", lambda: m.ask("POST", "/v2/leases/l", "ttl=900"), 75) == []
        gateway.before("POST /v2/leases/l/", lambda: None)
        assert race("GET /v2/keys/l", lambda: m.put("/l/1of3"), 0) == ["/l/1of3"]  # of two counts, the later one must give way


def test_a_plain_lock_gives_up_on_slots_that_it_cannot_clear():
    with Member() as m, Stepper(m) as gateway:
        m.put("/l/_copse-slots")
        for failure in UNAVAILABLE, TOO_MANY:
            assert attempt(gateway.before("POST /v2/txn", failure), status=75) == ""
        attempt(gateway, status=0)


def test_a_lock_that_has_expired_on_its_way_starts_no_command():
    def hold_back(response):
        if b'"action":"create"' in response:
            wait_for(lambda: m.node("/l") is None, "the expiry")
        return response
    with Member() as m, Relay(m.address, hold_back) as relay:
        assert m.ctl("--endpoints", relay.url, "lock", "--ttl", "1", "--wait", "0", "/l", "--", "echo", "runs", status=75).stdout == ""


def test_a_directory_that_goes_just_before_the_slot_is_marked_again():
    def remove_after_the_mark(data):
        if b'"succeeded":true' in data and not removed:
            removed.append(m.ask("DELETE", "/v2/keys/l?recursive=true").status)
        return data
    removed = []
    with Member() as m, Relay(m.address, remove_after_the_mark) as relay:
        attempt(m, "--endpoints", relay.url, "-n", "2", status=0)
        assert removed == [200] and m.node("/l") is None


def test_at_least_keeps_one_slot():
    with Member() as m:
        for status in 0, 0, 75:
            attempt(m, "-n", "2", "--at-least", "1h", status=status)
        assert m.get("/l/1of2").startswith("pid ")


def test_the_number_and_the_key_are_checked():
    with Member() as m:
        for number in "0", "101", "-1", "two":
            assert "from 1 to 100" in attempt(m, "-n", number, status=1)
        for number in "1", "100":
            attempt(m, "-n", number, status=0)
        m.ctl("lock", "-n", "2", "", "--", "true", status=1)
        m.put("/value")
        m.ctl("lock", "-n", "2", "/value/l", "--", "true", status=4)


def test_a_given_value_replaces_the_name_of_the_holder():
    with Member() as m:
        for options, start_of_value in ((), "pid "), (("--value", "web1"), "web1\n"), (("--value", ""), "\n"):
            assert m.ctl(*LOCK, *options, "/l", "--", *m.ctl_words("get", "/l")).stdout.startswith(start_of_value)


def test_the_permissions_of_the_key_are_enough():
    with Member() as m:
        m.enable_accounts(ann=(["/l*"], ["/l*"]))
        assert attempt(m, "-u", "ann:annpw", "-n", "2", status=0) == "" and m.node("/l") is None


if __name__ == "__main__":
    sys.exit(run(jobs=3))
