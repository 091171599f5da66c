#!/usr/bin/env python3
# suites: release long
"""One sick member of three harms no client. A row makes a follower or the leader sick in one way (sick_site.py), while all clients run
(sick_clients.py). A cell is what one client needs in one row. It is met unless it fails in every try, because the clients keep their
default timeouts, which a stall of this machine can exceed. But a lost write, or a server that exits unasked, fails the row at once."""
import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from lib.harness import Skipped, needs, run
from lib.loader import LAUNCHER
from system.health.helpers.sick_site import STATUS_SERVER_EXITED, WAYS

ROWS = {"%s_%s" % (role, way): (way, role) for way in WAYS for role in ("follower", "leader")}
USUAL_ROWS = ["follower_disk_full", "follower_disk_long_full", "follower_disk_hung", "follower_cut_off", "follower_cannot_call",
              "follower_slow_link", "follower_frozen", "follower_paused", "follower_cut_off_silent_urls",
              "leader_disk_full", "leader_cut_off"]

# The cells that are not met: patterns for the row and the cell, and the reason.
NOT_MET = [
    (".*_(disk_hung|cut_off|cannot_be_called|slow_link)", "(etcdctl.*|python-etcd|starting patroni) reads",
     "They read without a quorum, and the member is not stalled or has no leader, so it does not turn them away."),
    (".*_(cut_off|cannot_call|cannot_be_called)", "(etcdctl-5s|python-etcd) writes|patient patroni",
     "The member waits 7 s for a leader, as etcd does. They give up before that, or stay after its error."),
    (".*_(disk_hung|cannot_call|cannot_be_called|slow_link|frozen|paused)", "(etcdctl|python-etcd) writes once",
     "They repeat a write that has got no response, though the member may have forwarded it."),
    (".*_(cannot_call|disk_hung)", "lock-by-proxy",
     "The member answers the proxy's probes, and notices that it is sick too late for a lock with the default TTL."),
    (".*_frozen", "etcdctl-5s (reads|writes)", "It spends all its time on the first member."),
]


def is_listed(row, cell):
    return any(re.fullmatch(rows, row) and re.fullmatch(cells, cell) for rows, cells, _ in NOT_MET)


def is_data_fault(cell, failure):
    """A busy machine may delay a write, but is no excuse for losing it. Nor for doubling it, unless the client repeats writes."""
    counts = re.search(r"(\d+) doubled, (\d+) lost", failure or "")
    return counts and (counts[2] != "0" or not re.search("etcdctl|python-etcd", cell))


def try_row(row, is_etcd):
    """Returns the cells, or None if the row has not come to its end, and the logs."""
    patroni = pathlib.Path(shutil.which("patroni")).parents[1] / "lib/python3/dist-packages"  # it may be unpacked only
    script = pathlib.Path(__file__).parent / "helpers/sick_row.py"
    done = subprocess.run(["/usr/bin/python3", LAUNCHER, script, *ROWS[row], *["--etcd"] * is_etcd],
                          env=dict(os.environ, PYTHONPATH="%s:%s" % (os.environ["PYTHONPATH"], patroni)), capture_output=True, text=True,
                          check=False)
    if done.returncode == 77:
        raise Skipped(done.stdout.rpartition("skipped: ")[2].strip())
    assert done.returncode != STATUS_SERVER_EXITED, "a server has exited unasked\n" + done.stderr
    return json.loads(done.stdout) if done.returncode == 0 else None, done.stderr


def case_of(row, options, results, repeats):
    def case():
        cells = {}
        for number in range(1, options.tries + 1):
            latest, logs = try_row(row, options.etcd)
            for cell, failure in (latest or {}).items():
                assert options.etcd or not is_data_fault(cell, failure), "%s: %s\n%s" % (cell, failure, logs)
                cells[cell] = cells.get(cell, failure) and failure
            unexpected = [cell for cell in cells if cells[cell] and not is_listed(row, cell)]
            to_repeat = list(filter(cells.get, cells)) if options.all else unexpected
            if cells and not to_repeat or number == options.tries:
                break
            reasons = [cell + ": " + cells[cell] for cell in to_repeat] if latest else ["it broke off: " + logs.strip().rpartition("\n")[2]]
            sys.stdout.write("".join("repeated: %s, try %d: %.600s\n" % (row, number, reason) for reason in reasons))
            repeats.append(row)
        results.extend(cells.values())
        sys.stdout.write("".join("not met: %s: %s: %.600s\n" % (row, cell, failure) for cell, failure in cells.items() if failure))
        if unexpected or not cells:
            sys.stdout.write(logs)
        assert cells, "the row has not come to its end"
        assert not unexpected, ", ".join(unexpected)
    case.__name__ = row
    return case


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", default=USUAL_ROWS, help="such as follower_disk_full")
    parser.add_argument("--all", action="store_true", help="run all rows, and repeat the known failures too, for an exact count")
    parser.add_argument("--etcd", action="store_true", help="members and proxies are etcd's")
    parser.add_argument("--jobs", type=int, default=len(USUAL_ROWS), help="rows at a time")
    parser.add_argument("--tries", type=int, default=3, help="how often a cell must fail")
    options, results, repeats = parser.parse_args(), [], []
    needs("/usr/bin/python3", "curl", "etcd", "etcdctl", "haproxy", "patroni", "strace", "tc")
    status = run([case_of(row, options, results, repeats) for row in ROWS], ROWS if options.all else options.rows, options.jobs)
    if results or repeats:
        print("%d of %d cells are met; repeated tries: %d" % (results.count(None), len(results), len(repeats)))
    return status


if __name__ == "__main__":
    sys.exit(main())
