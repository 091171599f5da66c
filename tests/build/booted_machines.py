#!/usr/bin/env python3
# suites: slow
"""The parts of tools/try-systemd refuse to run outside its machines. In case that check is broken, this test only imports them, and does
so with an empty network, its own /run, and no programs in PATH."""
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.harness import PATIENCE_S, Skipped, run
from lib.own_network import own_network
from lib.probes import needs_mounts

TESTS = pathlib.Path(os.environ["TOP_SRCDIR"], "tests")
BOOTED_BY = pathlib.Path("/run/systemd/container")


def is_refused(module):
    done = subprocess.run([sys.executable, "-c", "import " + module], env=dict(os.environ, PATH="/run/empty"), cwd="/run",
                          capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == 0 or done.stderr.startswith("This test runs only on the machines"), done
    return done.returncode != 0


def test_each_part_refuses_an_ordinary_host():
    BOOTED_BY.unlink(missing_ok=True)
    paths = list(TESTS.glob("booted/**/*.py"))
    assert paths
    for path in paths:
        assert is_refused(".".join(path.relative_to(TESTS).with_suffix("").parts)), path


def test_another_container_is_refused_too():
    for name, refused in ("lxc", True), ("boot-machines", False):
        BOOTED_BY.write_text(name + "\n", encoding="ascii")
        assert is_refused("booted.helpers.systemd_machines") == refused, name


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        if not own_network(scratch):
            raise Skipped("no namespaces can be made here")
        needs_mounts(["unshare", "-m"])
        subprocess.run(["mount", "-n", "-t", "tmpfs", "tmpfs", "/run"], check=True)
        BOOTED_BY.parent.mkdir()
        sys.exit(run())
