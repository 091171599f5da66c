"""Compiles fail_at_step.c, which says what it does, or another library of this directory."""
import contextlib
import os
import subprocess
import tempfile


@contextlib.contextmanager
def compiled(name="fail_at_step"):
    """Yields the path of the library."""
    with tempfile.TemporaryDirectory() as scratch:
        library, source = "%s/%s.so" % (scratch, name), os.path.join(os.path.dirname(__file__), name + ".c")
        subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, source], check=True)
        yield library
