#!/usr/bin/env python3
# suites: slow release-address release-thread
"""The changes of the last hour outlast a restart. The log brings back the newest, and a clean stop saves the rest in a file."""
import os
import pathlib
import re
import shutil
import stat
import sys

from lib import quick_passwords
from lib.client import Client
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import Member, copse

SNAPSHOTS = "--snapshot-count", "3"


def saved_file(m):
    return pathlib.Path(m.data, "member/snap/0000000000000000-0000000000000000.tmp")


def take_snapshot(m):
    """Afterwards, a start no longer applies the writes from before the call. Refused writes fill the log, but add no change."""
    def is_taken():
        assert m.ask("PUT", "/v2/keys/noise?prevExist=true", "value=" + "x" * 300000).status == 404
        return any(int(index) >= last_entry for index in re.findall(r"snapshot.taken index=(\d+)", m.log()))

    last_entry = int(m.ask("GET", "/v2/keys/?quorum=true").headers["X-Raft-Index"])
    wait_for(is_taken, "no snapshot is taken")


def slip(m, key="/app/port"):
    """Returns the last good index."""
    good = m.put(key, "80")
    m.put(key, "8080")
    return good


def restart(m, *flags):
    assert m.stop() == 0
    m.start(*flags)


def is_forgotten(m, key, index, **how):
    return m.ask("GET", "/v2/keys%s?at=%d" % (key, index), **how).json.get("errorCode") in (401, 605)


def test_a_leader_hands_over_before_it_saves():
    with Cluster(3, *SNAPSHOTS) as g:
        g.start()
        leader = g.leader()
        good = slip(leader)
        take_snapshot(leader)
        assert leader.stop() == 0
        assert leader.log().index("leader.hand_over") < leader.log().index("history.saved")
        g.start(leader)
        assert leader.get("/app/port?at=%d" % good) == "80"


def test_restarts_keep_each_change_once():
    with Member(*SNAPSHOTS) as m:
        slip(m)
        assert m.ask("PUT", "/v2/keys/app/large", "value=" + "%FF%00" * 200000).status == 201
        m.ctl("mv", "/app/large", "/app/moved")
        take_snapshot(m)
        m.put("/app/in-the-log")
        before = m.read("/v2/history/?keys")["changes"]
        for _ in range(2):
            assert m.stop() == 0
            assert stat.S_IMODE(saved_file(m).stat().st_mode) == 0o600
            m.start()
            assert not saved_file(m).exists()
            after = m.read("/v2/history/?keys")["changes"]
            assert [{**change, "time": 0} for change in after] == [{**change, "time": 0} for change in before]
        m.ctl("rollback", "/app/port")
        assert m.get("/app/port") == "80" and "history.not_" not in m.log()


def test_a_crash_leaves_the_changes_since_the_last_snapshot():
    with Member(*SNAPSHOTS) as m:
        hidden = slip(m, "/old")
        take_snapshot(m)
        restart(m, "--snapshot-count", "100000")
        good = slip(m)
        m.kill()
        m.start()
        assert m.get("/app/port?at=%d" % good) == "80" and is_forgotten(m, "/old", hidden)


def test_a_refused_start_leaves_the_file():
    with Member(*SNAPSHOTS) as m:
        good = slip(m)
        take_snapshot(m)
        slip(m, "/damaged")  # a slow snapshot leaves the first slip in an older segment
        m.put("/last")
        assert m.stop() == 0
        segment = max(pathlib.Path(m.data, "member/wal").glob("*.wal"))
        sound = segment.read_bytes()
        segment.write_bytes(sound.replace(b"8080", b"8081"))
        assert m.launch().ended() != 0
        segment.write_bytes(sound)
        m.start()
        assert m.get("/app/port?at=%d" % good) == "80" and not saved_file(m).exists()


def test_what_is_wiped_stays_wiped():
    with Member(*SNAPSHOTS) as m:
        good = slip(m)
        take_snapshot(m)
        restart(m, "--snapshot-count", "100000")
        in_the_log = slip(m)
        m.ctl("history", "--off", "/")
        for end in m.stop, m.kill, m.stop:
            m.put("/later")
            end()
            assert not saved_file(m).exists() or b"/app/port" not in saved_file(m).read_bytes()
            m.start("--snapshot-count", "100000")
            assert is_forgotten(m, "/app/port", good) and is_forgotten(m, "/app/port", in_the_log)


def test_a_backup_of_the_directory_does_not_get_the_file():
    with Member(*SNAPSHOTS) as m:
        slip(m)
        take_snapshot(m)
        assert m.stop() == 0
        copy = pathlib.Path(m.data + "-copy")
        assert copse("backup", "--data-dir", m.data, "--backup-dir", str(copy))[0] == 0
        assert saved_file(m).exists()
        assert not [path for path in copy.rglob("*") if path.is_file() and b'{"recent":' in path.read_bytes()]


def test_a_bad_file_is_reported_and_ignored():
    def grow(path):
        with path.open("r+b") as file:
            file.truncate(1 << 30)

    damages = [(lambda path: path.write_bytes(path.read_bytes().replace(b'"80"', b'"81"')), "damaged"),
               (lambda path: path.write_bytes(path.read_bytes()[:-1]), "damaged"),
               (lambda path: path.write_bytes(b""), "damaged")]
    if os.environ.get("COPSE_SANITIZE", "no") == "no":  # under a sanitizer, a member does not limit its resident memory
        damages.append((grow, "do not fit into memory"))
    with Member(*SNAPSHOTS, "--max-memory", "1G") as m:
        for damage, reason in damages:
            good = slip(m)
            take_snapshot(m)
            assert m.stop() == 0
            damage(saved_file(m))
            m.start()
            assert reason in m.log().rpartition("history.not_loaded")[2].partition("\n")[0]
            assert is_forgotten(m, "/app/port", good) and not saved_file(m).exists()


def test_the_file_of_an_earlier_founding_is_ignored():
    """The same flags give both foundings the same cluster id."""
    with Member(*SNAPSHOTS) as m:
        good = slip(m)
        take_snapshot(m)
        assert m.stop() == 0
        earlier = saved_file(m).read_bytes()
        shutil.rmtree(m.data)
        pathlib.Path(m.log_path).write_bytes(b"")  # take_snapshot must not find the earlier snapshots
        m.start()
        for value in "443", "8443":
            m.put("/app/port", value)
        take_snapshot(m)
        assert m.stop() == 0
        saved_file(m).write_bytes(earlier)
        m.start()
        assert is_forgotten(m, "/app/port", good)


def test_a_restart_shows_nothing_that_was_hidden():
    with Member(*SNAPSHOTS) as m:
        m.ctl("history", "--keep", "1d", "--max-bytes", "400", "/small")
        dropped = slip(m, "/small/key")
        m.put("/small/key", "new")
        before_accounts = slip(m)
        m.enable_accounts(ann=(["/app/*"], []))
        take_snapshot(m)
        restart(m)
        assert is_forgotten(m, "/", dropped) and m.get("/app/port?at=%d" % before_accounts) == "80"
        assert is_forgotten(m, "/app/port", before_accounts, user="ann:annpw")


def test_a_restart_does_not_end_the_undo_of_a_user():
    with Member(*SNAPSHOTS) as m:
        m.enable_accounts(ann=(["/app/*"], []))
        good = slip(m)
        take_snapshot(m)
        restart(m)
        assert not is_forgotten(m, "/app/port", good, user="ann:annpw")


def test_no_way_to_a_permission_shows_an_earlier_value():
    """Each caller has the directory of its name. The lists are the steps before and after the write of an old value."""
    def role(name, directory):
        return "PUT", "roles/" + name, {"role": name, "permissions": {"kv": {"read": ["/%s/*" % directory]}}}

    def user(name, *roles):
        return "PUT", "users/" + name, {"user": name, "password": "pw", "roles": list(roles)}

    def grant(name):
        return "PUT", "roles/" + name, {"role": name, "grant": {"kv": {"read": ["/%s/*" % name]}}}

    ways = {
        "new": ([role("new", "new")], [user("new", "new")]),
        "wider": ([role("wider", "other"), user("wider", "wider")], [grant("wider")]),
        "joins": ([role("joins", "joins"), user("joins")], [("PUT", "users/joins", {"user": "joins", "grant": ["joins"]})]),
        "again": ([role("again", "again"), user("again", "again")], [("DELETE", "users/again", None), user("again", "again")]),
        "reborn": ([role("reborn", "other"), user("reborn", "reborn"), ("DELETE", "roles/reborn", None)], [role("reborn", "reborn")]),
        "guest": ([], [grant("guest")]),
        "switch": ([role("switch", "switch"), user("switch", "switch")], [("DELETE", "enable", None), ("PUT", "enable", None)]),
    }

    def take(steps):
        for method, path, body in steps:
            assert m.ask(method, "/v2/auth/" + path, body).status in (200, 201), path

    def check(name):
        caller = Client(m.url) if name == "guest" else m
        how = {} if name == "guest" else {"user": name + ":pw"}
        assert caller.read("/v2/keys/%s/k" % name, **how)["node"]["value"] == "8080"
        assert is_forgotten(caller, "/%s/k" % name, old[name], **how) and not caller.read("/v2/history/" + name, **how)["changes"]

    with Member(*SNAPSHOTS) as m:
        m.enable_accounts()
        old = {}
        for name, (before, after) in ways.items():
            take(before)
            old[name] = slip(m, "/%s/k" % name)
            take(after)
            check(name)
        take_snapshot(m)
        restart(m)
        for name in ways:
            check(name)
            assert not is_forgotten(m, "/%s/k" % name, old[name])


def test_a_new_rule_hides_nothing_after_a_restart():
    with Member(*SNAPSHOTS) as m:
        good = slip(m)
        m.ctl("history", "--keep", "1d", "/app")
        take_snapshot(m)
        restart(m)
        assert m.get("/app/port?at=%d" % good) == "80" and not is_forgotten(m, "/", good)


def test_a_rule_keeps_its_changes_beside_a_write_that_is_too_large():
    with Member(*SNAPSHOTS) as m:
        m.ctl("history", "--keep", "1d", "--max-bytes", "64K", "/site")
        good = slip(m, "/site/port")
        m.put("/site/page", "x" * 100000)
        m.logs("history.change_too_large")
        take_snapshot(m)
        m.kill()
        m.start()
        assert "/site/page was too large" in m.ctl("rollback", "--to", str(good), "/site", status=4).stderr
        m.ctl("rollback", "/site", status=4)
        m.ctl("rollback", "/site/port")
        assert m.get("/site/port") == "80" and len(m.get("/site/page")) == 100000


if __name__ == "__main__":
    quick_passwords.use()
    sys.exit(run(jobs=4))
