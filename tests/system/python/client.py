#!/usr/bin/env python3
# suites: slow long release-address
"""The client for Python passes its own tests with both versions of urllib3, and says what a server of 3.2.0 cannot do."""
import os
import subprocess
import sys

from lib.harness import PATIENCE_S, Skipped, run
from lib.member import Member
from lib.probes import SYSTEM_PYTHON
from lib.released_program import released_program
from system.python.helpers.library import CLIENT, TOP, client_environment, needs_modules

UNPACKED = TOP / "build/urllib3-2/usr/lib/python3/dist-packages"  # by ./bootstrap
WITH_AN_OLD_SERVER = """
import copse, sys
old, new, patience = sys.argv[1:]
db = copse.connect(old, request_timeout=patience, retry_for=patience)
db.set("/m/a", 1)
with db.lock("/lock") as lease, db.elect("/leader", "me") as candidate:
    lease.transaction().put("/q", "a").put("/q", "b").commit()
    assert db.mirror("/m").sync() == {"a": 1} and candidate.wait_until_leader()
jobs = db.queue("/q")
jobs.work(lambda job: job.value == "a" or job.transaction().incr("/n").commit(), max_attempts=1, burst=True)
(failed,) = jobs.failed()
assert (failed.value, db.get("/n")) == ("b", None) and "ServerTooOld" in failed.reason, failed.reason
for call in lambda: jobs.put("c"), failed.retry:
    try:
        sys.exit("no error, but %r" % call())
    except copse.ServerTooOld as error:
        assert "needs copse 3.3.0" in str(error) and old in str(error), error

both = copse.connect([old, new], request_timeout=patience, retry_for=patience)  # as in the middle of an upgrade
both._cluster.url = old
both.queue("/q").put("c")
assert jobs.counts()["waiting"] == 0 and copse.connect(new).queue("/q").counts()["waiting"] == 1
"""


def python(*words, env):
    done = subprocess.run([SYSTEM_PYTHON, *words], cwd=CLIENT, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout)
    assert done.returncode == 0
    return done.stdout


def run_its_tests(major):
    needs_modules("pytest", "urllib3")
    for directories in [], [UNPACKED]:
        env = client_environment(*directories, PATH=os.path.dirname(os.environ["COPSE"]) + os.pathsep + os.environ["PATH"])
        if python("-c", "import urllib3; print(urllib3.__version__)", env=env).startswith(major + "."):
            print("urllib3 %s: %s" % (major, python("-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", env=env).splitlines()[-1]))
            return
    raise Skipped("there is no urllib3 of version " + major)


def test_with_urllib3_1():
    run_its_tests("1")


def test_with_urllib3_2():
    run_its_tests("2")


def test_a_call_that_needs_a_newer_server_says_so():
    needs_modules("urllib3")
    with Member(program=released_program("3.2.0")) as old, Member() as new:
        python("-c", WITH_AN_OLD_SERVER, old.url, new.url, str(PATIENCE_S), env=client_environment())


if __name__ == "__main__":
    sys.exit(run(jobs=2))
