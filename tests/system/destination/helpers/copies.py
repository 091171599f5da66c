"""Reads the copies of a Machine's destination with `copse kept`."""
import os
import subprocess

from lib.member import environment


def printed(m, *words, status=0):
    """The output, or the error if STATUS is not 0."""
    done = subprocess.run([os.environ["COPSE"], "kept", "dest", *words], cwd=m.home, env=environment(), capture_output=True, check=False)
    assert done.returncode == status, done
    return done.stderr if status else done.stdout


def kept(m, *options):
    """The path, number and reason of each copy."""
    rows = [line.split("\t") for line in printed(m, *options).decode().splitlines()]
    return [(row[-1], int(row[0]), row[2]) for row in rows]
