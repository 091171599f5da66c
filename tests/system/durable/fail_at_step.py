"""Compiles fail_at_step.c, which says what it does."""
import contextlib
import os
import subprocess
import tempfile


@contextlib.contextmanager
def compiled():
    """Yields the path of the library."""
    with tempfile.TemporaryDirectory() as scratch:
        library = scratch + "/fail_at_step.so"
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, os.path.splitext(__file__)[0] + ".c"], check=True)
        yield library
