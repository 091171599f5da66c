#!/usr/bin/env python3
# suites: release long
"""Runs commands while one thing fails, for every thing that can: a system call, a path, an allocation or a limit.

Each case is a job of sweep_jobs.py. It first runs undisturbed, which shows the right result and the system calls. Then it runs from the
same start once for each trouble of sweep_troubles.py, and sweep_judge.py rules on that trial. Each job has its own network, disk in
memory and user, so the sweep needs root."""
import argparse
import collections
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from lib import probes
from lib.harness import Skipped, make_case, needs, run
from lib.ports import free_port
from system.durable.helpers.sweep_bench import Bench
from system.durable.helpers.sweep_jobs import JOBS
from system.durable.helpers.sweep_judge import FAULTS, Judge
from system.durable.helpers.sweep_troubles import KINDS

USUAL_JOBS = ("serve-(auto-tls|package-dir|refuses-.*)|get|get-large|rm|lock|pull-(file|goes-back)|render-(file|refuses)|"
              "verify-dir|dump|init|init-move")
UNSHARE = "unshare", "-nmpf", "--mount-proc", "--kill-child"
REAPER = "sh", "-c", '"$@"; exit $?', "sh"  # as process 1 it reaps orphans, which would count toward the user's limit
LAUNCH = sys.executable, Path(__file__).resolve().parents[2] / "launch"


def print_trials(job, top, user):
    """Runs in the namespaces of the job. Each line begins with a verdict."""
    bench = Bench(job, top, user)
    judge = Judge(bench)
    for kind in job.troubles.split():
        for trouble in KINDS[kind](bench):
            verdict, reason = judge.try_with(trouble)
            print(f"{verdict}: {job.name} with {trouble.text}: {reason}", flush=True)


def sweep(job, shown, verdicts):
    """Appends to VERDICTS, and prints the trials whose verdict is among SHOWN."""
    needs(*job.needs)
    user = 30000 + free_port()  # no other job has this number, so only our processes count toward the user's limit
    with tempfile.TemporaryDirectory(dir="/tmp") as top:  # $TMPDIR may be closed to that user
        done = subprocess.run([*UNSHARE, *REAPER, *LAUNCH, __file__, "--inside", top, str(user), job.name],
                              capture_output=True, text=True, errors="replace", check=False)
    if done.returncode == 77:
        raise Skipped(done.stdout.removeprefix("skipped: ").strip())
    trials = [(line.partition(":")[0], line) for line in done.stdout.splitlines(keepends=True)]
    sys.stdout.write("".join(line for verdict, line in trials if verdict in (*shown, "skipped")))
    counts = collections.Counter(verdict for verdict, _ in trials if verdict != "skipped")
    verdicts.extend(list(counts.elements()))
    assert done.returncode == 0, done.stderr[-3000:]
    assert not counts.keys() & FAULTS, counts
    assert counts["warned"] or not job.warning, "no trial has led to the expected warning"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="JOB")
    parser.add_argument("--all", action="store_true", help="run all jobs, not only the usual ones")
    parser.add_argument("--vague", action="store_true", help="also print the trials whose message does not name the cause")
    parser.add_argument("--inside", nargs=2, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.inside:
        top, user = args.inside
        return print_trials(next(job for job in JOBS if job.name in args.names), Path(top), int(user))

    if os.environ.get("COPSE_SANITIZE", "no") != "no":
        raise Skipped("a sanitizer cannot work under these limits")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    needs("bash", "cc", "curl", "ip", "ldd", "openssl", "prlimit")
    probes.needs_other_users()
    probes.needs_mounts(UNSHARE)
    probes.probe("network of our own", *UNSHARE, "ip", "link", "set", "lo", "up")
    probes.needs_tracing()
    probes.probe("tracing by other users", "setpriv", "--reuid", "65534", "strace", "-o", os.devnull, "true")

    shown, verdicts = (*FAULTS, "vague") if args.vague else FAULTS, []
    names = args.names or [job.name for job in JOBS if args.all or re.fullmatch(USUAL_JOBS, job.name)]
    status = run([make_case(job.name, sweep, job, shown, verdicts) for job in JOBS], names, jobs=3)
    counts = collections.Counter(verdicts).most_common()
    print(f"{len(verdicts)} trials: " + ", ".join(f"{count} {verdict}" for verdict, count in counts))
    return status


if __name__ == "__main__":
    sys.exit(main())
