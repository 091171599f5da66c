"""The client for Python, and the programs that use it."""
import os
import pathlib

from lib.harness import PATIENCE_S, Skipped
from lib.member import environment
from lib.probes import SYSTEM_PYTHON, refusal

TOP = pathlib.Path(os.environ["TOP_SRCDIR"])
CLIENT = TOP / "clients/python"
# With these variables, a program finds the client and its fixture as if they were installed, and is patient.
INSTALLED = {"PYTHONPATH": os.pathsep.join([str(CLIENT), os.path.dirname(__file__)]), "PYTHONDONTWRITEBYTECODE": "1",
             "PYTEST_PLUGINS": "copse.pytest_plugin", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PATIENCE_S": str(PATIENCE_S)}


def has_modules(*names):
    return os.path.exists(SYSTEM_PYTHON) and refusal(SYSTEM_PYTHON, "-Ic", "import " + ", ".join(names)) is None


def needs_modules(*names):
    if not has_modules(*names):
        raise Skipped("%s lacks one of the modules %s" % (SYSTEM_PYTHON, ", ".join(names)))


def client_environment(*directories, **variables):
    """For a program that imports the client from the source. It looks for other modules in DIRECTORIES first."""
    return environment(PYTHONPATH=os.pathsep.join(map(str, [*directories, CLIENT])), PYTHONDONTWRITEBYTECODE="1", **variables)
