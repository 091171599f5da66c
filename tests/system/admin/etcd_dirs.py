#!/usr/bin/env python3
# suites: slow release-address
"""etcd_dirs.py [TEST...] - data directories that etcd 2.3 to 3.5 have written (tests/system/admin/etcd/*.tar.xz): a server on what copse
restores of them answers as that etcd did (*.jsonl beside them)."""
import glob
import os
import re
import sys
import tempfile

from lib.harness import run
from lib.member import Member
from system.admin.helpers.etcd_samples import answers, check_accounts, check_events, check_keys, copse, index_of, unpack


def check(name, source, top):
    """Restores SOURCE and compares with the answers of NAME."""
    want, new = answers(name), os.path.join(top, "new")
    out = copse("restore", source, "--data-dir", new).stdout
    keys, dirs, index = map(int, re.search(r"^(\d+) keys, (\d+) directories, .* index (\d+), events since", out, re.M).groups())
    assert index == want["index"][0]["index"], out
    assert (keys, dirs) == tuple(sum(("dir" in n) == is_dir for n in want["key"]) for is_dir in (False, True)), out
    assert copse("verify", new).stdout.endswith("\nsound\n")
    with Member("--data-dir", new) as s:
        assert index_of(s) == index + 1
        check_keys(s, want["key"])
        check_events(s, want)
        check_accounts(s, want)
        assert s.ask("GET", "/v2/status").json["featureLevel"] == 6


def test_a_log_alone():
    with tempfile.TemporaryDirectory() as top:
        check("log-3.4", unpack("log-3.4", top), top)


def test_snapshots_of_3_4():
    with tempfile.TemporaryDirectory() as top:
        check("snapshots-3.4", unpack("snapshots-3.4", top), top)


def test_snapshots_of_2_3():
    with tempfile.TemporaryDirectory() as top:
        check("snapshots-2.3", unpack("snapshots-2.3", top), top)


def test_entries_that_etcd_does_not_count():
    """3.4 has updated a directory, which failed when 3.5 replayed the log. Then 3.5 has refused a second learner. After each of
    the two, a key was swapped by its index."""
    with tempfile.TemporaryDirectory() as top:
        check("upgraded-3.5", unpack("upgraded-3.5", top), top)


def test_a_backup_of_etcdctl():
    with tempfile.TemporaryDirectory() as top:
        check("backup-3.4", unpack("backup-3.4", top), top)


def test_a_cluster():
    """Through a backup of one member, restored on each machine."""
    with tempfile.TemporaryDirectory() as top:
        members = unpack("cluster-3.4", top)
        last = {}
        for m in "m1", "m2", "m3":
            last[m] = re.search(r"log up to entry (\d+), term 5$", copse("verify", os.path.join(members, m)).stdout, re.M).group(1)
        assert last["m1"] == last["m2"] > last["m3"], last
        backup = os.path.join(top, "backup")
        assert copse("backup", "--data-dir", os.path.join(members, "m1"), "--backup-dir", backup).stdout == ""
        want = answers("cluster-3.4")
        new = os.path.join(top, "new")
        copse("restore", backup, "--keep-index", "--data-dir", new)
        with Member("--data-dir", new) as s:
            check_keys(s, want["key"])
            check_events(s, want)
            s.put("/new", "x&mode=600")  # there is no upgrade to finish


def test_a_single_snapshot():
    """verify reads a file as restore does."""
    with tempfile.TemporaryDirectory() as top:
        copse("restore", unpack("log-3.4", top), "--data-dir", os.path.join(top, "new"))
        snapshot, = glob.glob(os.path.join(top, "new", "member", "snap", "*.jsonl"))
        alone = os.path.join(top, "monday.jsonl")
        os.rename(snapshot, alone)
        assert re.search(r": sound\nlast write .*\ntaken at .* UTC, with \d+ keys\nauthentication is disabled in this backup\nsound\n\Z", copse("verify", alone).stdout)
        copse("restore", alone, "--data-dir", os.path.join(top, "again"))
        os.truncate(alone, os.path.getsize(alone) - 20)
        done = copse("verify", alone, status=1)
        assert "monday.jsonl: cut off after line" in done.stderr and done.stdout == "damaged\n", done


if __name__ == "__main__":
    sys.exit(run())
