#!/usr/bin/env python3
# suites: release long
"""What `copse service` does to the disk: the rules of durable/helpers/disk.py hold, each failed write is reported, and after a kill at any
step the same command finishes the job. This process is the host of durable/helpers/service_host.py."""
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
from lib.probes import needs_mounts
from system.durable.helpers import fail_at_step
from system.durable.helpers.bench import Bench
from system.durable.helpers.service_host import COPSE, link_settings, make_host, prepare_install
from system.durable.helpers.system_calls import needs_tracing


def prepare(bench, has_wal_dir):
    """A stopped server whose /k is `second`. Returns the words that restore a backup in which it is `first`."""
    m = bench.new_member(*(["--wal-dir", str(bench.home / "wal-dir")] if has_wal_dir else []), member=Member)
    with m:
        m.ctl("set", "/k", "first")
        m.ctl("backup", str(bench.top / "backup"))
        m.ctl("set", "/k", "second")
    link_settings(pathlib.Path("/etc"), bench.home)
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


def run_with(words, env, input_file=os.devnull):
    with open(input_file, "rb") as stdin:
        return subprocess.run(words, env=env, stdin=stdin, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


def steps_of(bench, words, library, errnum, input_file=os.devnull):
    """Runs WORDS from the same files, with a fault at each step in turn. Yields the results, but only one for a repeated call."""
    shutil.copytree(bench.home, bench.top / "before", symlinks=True)
    calls, previous = "[!u]*" if errnum else "*", None  # a leftover that cannot be unlinked does no harm
    for step in itertools.count(1):
        faulty = environment(LD_PRELOAD=library, STEPS="%s %s/*" % (calls, bench.home), STEP=str(step), STEP_ERRNO=str(errnum))
        done = run_with(words, faulty, input_file)
        if "step: " not in done.stderr:
            assert done.returncode == 0 and step > 20, (step, done)
            return
        if (call := re.search("step: .*", done.stderr)[0]) != previous:
            yield done
        previous = call
        shutil.rmtree(bench.home)
        shutil.copytree(bench.top / "before", bench.home, symlinks=True)


def finishes(bench, words, first):
    again = run_with(words, environment())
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


def test_an_install_finishes_after_a_kill(library):
    with Bench() as bench:
        link_settings(pathlib.Path("/etc"), bench.home)
        words, archive = (COPSE, "service", "install"), prepare_install(bench)
        variables = bench.home / "etc/default/copse"
        wanted = "#" + variables.read_text() + "COPSE_INITIAL_CLUSTER_STATE=existing\n"
        for done in steps_of(bench, words, library, 0, archive):
            assert done.returncode == -signal.SIGKILL
            assert variables.read_text() == wanted or not os.path.exists("/etc/copse/copse.yaml"), "the host could found a cluster"
            again = run_with(words, environment(), archive)
            assert again.returncode == 0 and variables.read_text() == wanted, (done, again)
            subprocess.run(["diff", "-r", "-x", "key.pem.old-*", bench.top / "prod/m1", "/etc/copse/"], check=True)
            assert {path.read_text() for path in bench.home.glob("etc/copse/key.pem.old-*")} == {"the old key"}


def main():
    needs_tracing()
    with fail_at_step.compiled() as library, tempfile.TemporaryDirectory() as scratch:
        os.environ["PATH"], mounts = make_host(pathlib.Path(scratch))
        if not own_network(scratch):
            raise Skipped("the system allows no network of our own")
        needs_mounts(["unshare", "-m"])
        subprocess.run(mounts, shell=True, check=True)
        return run(args=[library])


if __name__ == "__main__":
    sys.exit(main())
