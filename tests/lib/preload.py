"""Replaces a function of the C library in a member."""
import os
import subprocess

from lib.harness import Skipped, needs


def needs_preloading(program):
    needs("cc", "ldd")
    if b"libc.so" not in subprocess.run(["ldd", program], capture_output=True, check=False).stdout:
        raise Skipped("the program is static")


def replacing(m, function):
    """Returns a library that puts FUNCTION in the place of the C library's."""
    needs_preloading(m.program)
    library = os.path.join(m.dir, "replaced.so")
    source = "#define _GNU_SOURCE\n#include <dlfcn.h>\n#include <errno.h>\n#include <sys/stat.h>\n" + function
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library, "-ldl"], input=source.encode(), check=True)
    return library
