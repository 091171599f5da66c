#!/usr/bin/env python3
# suites: slow
"""What `copse service` does to the disk: the rules of durable/disk.py hold, each failed write is reported, and after a kill at any
step the same command finishes the job. This process is the host. Its systemctl starts no server, so that many runs are cheap."""
import errno
import itertools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, Skipped, run
from lib.member import Member, copse, environment
from lib.own_network import own_network
from system.durable import fail_at_step
from system.durable.bench import Bench
from system.durable.system_calls import needs_tracing

COPSE = os.path.abspath(os.environ["COPSE"])
SYSTEMCTL = """#!/bin/sh -e
case $* in
show*FragmentPath*) echo FragmentPath=/etc/copse.service ;;
show*copse-helper.service) echo "ExecStart={ path=$PROGRAM ; argv[]=$PROGRAM serve ; ignore_errors=no }" ;;
show*) [ ! -e /etc/systemd/system/runs ] || echo ActiveState=active ;;
'start copse-helper.service')
    file=$(sed -n 's/^EnvironmentFile=-*//p' /run/systemd/system/copse-helper.service)
    set -a; . "$file"; COPSE_SERVICE_HELPER=settings exec "$PROGRAM" serve >/run/copse-service/report ;;
'start --no-block copse.service') : >/etc/systemd/system/runs ;;
disable*) rm -f /etc/systemd/system/runs ;;
esac
"""


def prepare(bench, has_wal_dir):
    """A stopped server whose /k is `second`. Returns the words that restore a backup in which it is `first`."""
    m = bench.new_member(*(["--wal-dir", str(bench.home / "wal-dir")] if has_wal_dir else []), member=Member)
    with m:
        m.ctl("set", "/k", "first")
        m.ctl("backup", str(bench.top / "backup"))
        m.ctl("set", "/k", "second")
    for name in "default", "systemd":
        (bench.home / "etc" / name).mkdir(parents=True)
        pathlib.Path("/etc", name).unlink(missing_ok=True)
        pathlib.Path("/etc", name).symlink_to(bench.home / "etc" / name)
    os.makedirs("/etc/systemd/system/multi-user.target.wants")
    pathlib.Path("/etc/default/copse").write_text("COPSE_NAME=data\nCOPSE_DATA_DIR=%s\nCOPSE_INITIAL_ADVERTISE_PEER_URLS=%s\n%s" % (
        m.data, m.peer, "COPSE_WAL_DIR=%s/wal-dir\n" % bench.home if has_wal_dir else ""), encoding="ascii")
    return COPSE, "service", "restore", str(bench.top / "backup")


def value_in(path):
    status, text = copse("verify", str(path))
    assert status == 0, text
    return "second" if '"second"' in copse("dump", str(path))[1] else "first"


def check_restored(home):
    assert value_in(home / "data") == "first"
    assert [value_in(path) for path in home.glob("data/old-*") if (path / "member").exists()].count("second") == 1
    assert not list(home.glob("data/*.part"))
    assert (home / "etc/default/copse").read_text().count("COPSE_INITIAL_CLUSTER_STATE=existing\n") == 1


def test_all_is_synced_in_order(_):
    for has_wal_dir in False, True:
        with Bench() as bench:
            bench.run(*prepare(bench, has_wal_dir))
            bench.has_seen("rename data/old-unfinished-restore/member data/member", "sync etc/default/copse",
                           "sync etc/systemd/system/multi-user.target.wants")
            check_restored(bench.home)


def steps_of(bench, words, library, errnum):
    """Runs WORDS from the same files, with a fault at each step in turn. Yields the results, but only one for a repeated call."""
    shutil.copytree(bench.home, bench.top / "before", symlinks=True)
    calls, previous = "[!u]*" if errnum else "*", None  # a leftover that cannot be unlinked does no harm
    for step in itertools.count(1):
        faulty = environment(LD_PRELOAD=library, STEPS="%s %s/*" % (calls, bench.home), STEP=str(step), STEP_ERRNO=str(errnum))
        done = subprocess.run(words, env=faulty, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        if "step: " not in done.stderr:
            assert done.returncode == 0 and step > 20, (step, done)
            return
        if (call := re.search("step: .*", done.stderr)[0]) != previous:
            yield done
        previous = call
        shutil.rmtree(bench.home)
        shutil.copytree(bench.top / "before", bench.home, symlinks=True)


def finishes(bench, words, first):
    again = subprocess.run(words, env=environment(), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    try:
        assert again.returncode == 0
        check_restored(bench.home)
    except AssertionError as e:
        raise AssertionError("%s\nafter %s\nand %s" % (e, first, again)) from e


def test_the_same_command_finishes_after_a_kill(library):
    with Bench() as bench:
        words = prepare(bench, True)
        for done in steps_of(bench, words, library, 0):
            assert done.returncode == -signal.SIGKILL
            finishes(bench, words, done)


def test_a_failed_write_is_reported_and_can_be_repeated(library):
    with Bench() as bench:
        words = prepare(bench, True)
        for done in steps_of(bench, words, library, errno.EIO):
            assert done.returncode > 0 and os.strerror(errno.EIO) in done.stderr, done
            finishes(bench, words, done)


def main():
    needs_tracing()
    with fail_at_step.compiled() as library, tempfile.TemporaryDirectory() as scratch:
        top = pathlib.Path(scratch)
        for name in "bin", "etc", "run/systemd/system":
            (top / name).mkdir(parents=True)
        shutil.copy("/etc/ld.so.cache", top / "etc")
        (top / "etc/copse.service").write_text("[Service]\nEnvironmentFile=-/etc/default/copse\n")
        (top / "bin/systemctl").write_text(SYSTEMCTL)
        (top / "bin/systemctl").chmod(0o755)
        os.environ.update(PATH="%s/bin:%s" % (top, os.environ["PATH"]), PROGRAM=COPSE)
        mounts = "mount --bind %s/etc /etc && mount --bind %s/run /run" % (top, top)
        if not own_network(scratch) or subprocess.run(mounts, shell=True, check=False).returncode != 0:
            raise Skipped("the system allows no mounts of our own")
        return run(args=[library])


if __name__ == "__main__":
    sys.exit(main())
