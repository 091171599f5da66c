#!/usr/bin/env python3
# suites: quick
"""The client for Python has the version of copse."""
import re
import sys

from lib.harness import run
from system.python.helpers.library import CLIENT, TOP


def test_the_client_has_the_version_of_copse():
    clients = re.search(r'^__version__ = "(.*)"', (CLIENT / "copse/__init__.py").read_text("utf-8"), re.M)[1]
    programs = re.search(r"^AC_INIT\(\[copse\], \[(.*?)\]", (TOP / "configure.ac").read_text("utf-8"), re.M)[1]
    assert clients == programs, "set __version__ in clients/python/copse/__init__.py"


if __name__ == "__main__":
    sys.exit(run())
