#!/usr/bin/env python3
"""The disk of one member hangs, while the others go on."""
import subprocess
import sys
from pathlib import Path

from lib.cluster import Cluster
from lib.harness import Skipped, needs, run, wait_for


def a_hung_disk_is_reported_until_it_moves():
    needs("cc")
    with Cluster(3) as c:
        library, hold = c.top + "/hold_syncs.so", Path(c.top, "hold")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("hold_syncs.c")], check=True)
        first, second, hung = c.all
        c.start(first, second)
        hung.launch(c.initial(), LD_PRELOAD=library, HOLD_SYNCS=str(hold)).wait_healthy()
        if library not in Path("/proc/%d/maps" % hung.process.pid).read_text():
            raise Skipped("the program is linked statically")

        def shows(*texts):
            return all(map(first.ctl("status", status=None).stdout.count, texts))
        hold.touch()
        try:
            first.insist("/k", "1")
            hung.logs("wal.hangs")
            wait_for(lambda: shows("2 of 3 members up; one more failure", "m3 stores no writes"), "status does not name the disk")
            assert [hung.ask("GET", path).status for path in ("/health", "/readyz", "/livez")] == [503, 503, 200]
        finally:
            hold.unlink()
        hung.wait_healthy()
        wait_for(lambda: shows("3 of 3 members up"), "the member stays failing")


if __name__ == "__main__":
    sys.exit(run([a_hung_disk_is_reported_until_it_moves], sys.argv[1:]))
