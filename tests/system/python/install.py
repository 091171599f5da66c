#!/usr/bin/env python3
# suites: release
"""pip installs the client for Python from a clone, as the manual says, from a git URL, and from the wheel of a release.

Nothing is downloaded: pip gets setuptools from Debian's wheels, and finds the urllib3 that is installed."""
import contextlib
import glob
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import zipfile

from lib import page
from lib.harness import Skipped, needs, run
from lib.member import environment
from lib.probes import SYSTEM_PYTHON
from system.python.helpers.library import CLIENT, TOP, needs_modules

WHEELS = "/usr/share/python-wheels"
PACKAGES = "/usr/lib/python3/dist-packages"
CHECK = """
import copse, importlib.metadata, pathlib, sys
package = importlib.metadata.distribution("copse")
assert pathlib.Path(copse.__file__).is_relative_to(sys.prefix) and pathlib.Path(copse.__file__).with_name("py.typed").exists()
assert (package.version, package.requires and len(package.requires)) == (copse.__version__, 1)
assert [(each.group, each.value) for each in package.entry_points] == [("pytest11", "copse.pytest_plugin")]
"""


class Clone:
    """A copy of the client in a git repository. The first case leaves its virtual environment to the others."""

    def __init__(self, top):
        self.top = pathlib.Path(top)
        shutil.copytree(CLIENT, self.top / "clients/python", copy_function=shutil.copyfile,
                        ignore=shutil.ignore_patterns("build", "*.egg-info", "__pycache__"))
        (self.top / "modules").mkdir()
        for path in glob.glob(PACKAGES + "/urllib3*") + glob.glob(PACKAGES + "/six.py"):
            (self.top / "modules" / os.path.basename(path)).symlink_to(path)
        self.env = {name: value for name, value in environment().items() if not name.startswith(("PIP_", "GIT_"))}
        self.env.update(PATH=os.path.dirname(SYSTEM_PYTHON) + os.pathsep + os.environ["PATH"], PYTHONPATH=str(self.top / "modules"),
                        PIP_CONFIG_FILE=os.devnull, PIP_NO_INDEX="1", PIP_FIND_LINKS=WHEELS, PIP_NO_CACHE_DIR="1",
                        GIT_CONFIG_GLOBAL=os.devnull)
        self.shell("chmod -R u+w clients; git init -q; git add clients; git -c user.name=a -c user.email=a@example.org commit -qm a")

    def shell(self, commands):
        done = subprocess.run(["sh", "-ec", commands], cwd=self.top, env=self.env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def check_and_remove(self):
        subprocess.run([self.top / "venv/bin/python", "-c", CHECK], cwd="/", env=self.env, check=True)
        for path in self.top.glob("venv/lib/*/site-packages/copse*"):
            shutil.rmtree(path)

    def installs(self, what):
        self.shell("[ -d venv ] || python3 -m venv venv; venv/bin/pip install '%s'" % what)
        self.check_and_remove()


def test_from_a_clone(clone):
    clone.shell(page.marked_block((TOP / "doc" / "programs.md").read_text("utf-8"), "tests/system/python/install.py"))
    clone.check_and_remove()


def test_from_a_git_url(clone):
    clone.installs("git+file://%s#subdirectory=clients/python" % clone.top)


def test_from_the_wheel(clone):
    needs_modules("setuptools", "wheel")
    name = subprocess.run([TOP / "tools/build-wheel", clone.top], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    with zipfile.ZipFile(clone.top / name) as wheel:
        names = wheel.namelist()
    assert {name for name in names if name.endswith(".py")} == {"copse/" + path.name for path in CLIENT.glob("copse/*.py")}
    assert any(name.endswith("/LICENSE") for name in names)
    clone.installs(name)


@contextlib.contextmanager
def new_clone():
    needs("git")
    needs_modules("ensurepip", "urllib3")
    if not glob.glob(WHEELS + "/setuptools-*") or not glob.glob(WHEELS + "/wheel-*"):
        raise Skipped("%s lacks the wheels of setuptools and wheel" % WHEELS)
    with tempfile.TemporaryDirectory(prefix="copse-python-") as top:
        yield Clone(top)


if __name__ == "__main__":
    with new_clone() as shared:
        sys.exit(run(args=[shared]))
