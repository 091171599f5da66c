"""A member whose syncs a test can hold up."""
import contextlib
import subprocess
from pathlib import Path

from lib.preload import needs_preloading


def launch_on_slow_disk(c, m, **variables):
    needs_preloading(m.program)
    library = c.top + "/hold_syncs.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("hold_syncs.c")], check=True)
    m.launch(c.initial(), LD_PRELOAD=library, HOLD_SYNCS=c.top + "/hold", HELD=c.top + "/held", **variables).wait_healthy()
    assert library in Path("/proc/%d/maps" % m.process.pid).read_text()


@contextlib.contextmanager
def frozen_disk(c):
    hold = Path(c.top, "hold")
    hold.touch()
    try:
        yield
    finally:
        hold.unlink()
