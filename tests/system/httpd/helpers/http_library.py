"""The version of libmicrohttpd in the program, on which some responses depend."""
import os
import re
import subprocess


def version():
    return subprocess.run([os.environ["COPSE"], "--version"], stdout=subprocess.PIPE, check=True).stdout.decode()


def library():
    """Of libmicrohttpd: (0, 9, 75), (1, 0, 1), ..."""
    return tuple(int(n) for n in re.search(r"^libmicrohttpd ([0-9.]+)", version(), re.M)[1].split("."))


NEWER = library() >= (1,)  # judges more by itself, in its own words (src/api/DIFFERENCES.md)
