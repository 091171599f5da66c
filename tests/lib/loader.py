"""Loads the Python files below tests/ so that a failed assertion shows its values: see assertions.py.

The compiled files are kept in tests/bytecode of the build directory, because each script would otherwise compile all rigs again."""
import builtins
import importlib.machinery
import importlib.util
import marshal
import os
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
LAUNCHER = os.path.join(TESTS, "launch")


def is_ours(path):
    return (os.path.realpath(path) + "/").startswith(TESTS + "/")


def read(path):
    with open(path, "rb") as f:
        return f.read()


def compile_now(source, path):
    from lib import assertions  # only when it is needed, because compiling it takes time, too
    return assertions.compile_with_values(source, path)


def compile_cached(path):
    source = read(path)
    if "TOP_BUILDDIR" not in os.environ:
        return compile_now(source, path)
    name = "%s.%s" % (os.path.relpath(path, TESTS).replace("/", "-"), sys.implementation.cache_tag)
    cached = os.path.join(os.environ["TOP_BUILDDIR"], "tests", "bytecode", name)
    stamp = importlib.util.source_hash(os.fsencode(path) + source + read(TESTS + "/lib/assertions.py"))
    try:
        content = read(cached)
        if content.startswith(stamp):
            return marshal.loads(content[len(stamp):])
    except (OSError, EOFError, ValueError):
        pass  # it is missing or cut off
    code = compile_now(source, path)
    try:
        os.makedirs(os.path.dirname(cached), exist_ok=True)
        with open("%s.%d" % (cached, os.getpid()), "xb") as f:
            f.write(stamp + marshal.dumps(code))
        os.replace(f.name, cached)
    except OSError:
        pass  # the build directory may be read-only
    return code


class Loader(importlib.machinery.SourceFileLoader):
    def get_code(self, fullname):
        return super().get_code(fullname) if fullname == "lib.assertions" else compile_cached(self.path)


def finder_of(directory):
    if not is_ours(directory) or not os.path.isdir(directory):
        raise ImportError("not a directory of the tests")
    return importlib.machinery.FileFinder(directory, (Loader, [".py"]))


def explain(*facts):
    from lib import assertions
    return assertions.explain(sys._getframe(1), *facts)


def install():
    """Takes over all later imports. The script itself shows its values only if tests/launch has started it."""
    if sys.flags.optimize:
        sys.exit("the tests need their assertions, which PYTHONOPTIMIZE and -O remove. Run them without either")
    setattr(builtins, "@explain", explain)
    sys.path_hooks.insert(0, finder_of)
    for directory in [directory for directory in sys.path_importer_cache if is_ours(directory)]:
        del sys.path_importer_cache[directory]
