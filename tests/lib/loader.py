"""Loads the Python files below tests/ so that a failed assertion shows its values: see assertions.py.

The compiled files are kept in tests/bytecode of the build directory, because each script would otherwise compile all rigs again."""
import builtins
import importlib.machinery
import importlib.util
import marshal
import os
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))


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


class StartAgain(BaseException):
    """Ends the script as Python has compiled it, and with it all imports that are under way."""


def run_script_again(*_):
    sys.excepthook = sys.__excepthook__
    main = vars(sys.modules["__main__"])
    try:
        exec(compile_cached(main["__file__"]), main)
    except (Exception, KeyboardInterrupt) as error:
        sys.excepthook(type(error), error, error.__traceback__)
        sys.exit(1)
    sys.exit(0)


def install():
    """Python has compiled the running script before any of our code could take part. So a script below tests/ starts once more,
    in the same process, and must do nothing before its first import of lib that it cannot do twice."""
    if finder_of in sys.path_hooks:
        return
    setattr(builtins, "@explain", explain)
    sys.path_hooks.insert(0, finder_of)
    for directory in [directory for directory in sys.path_importer_cache if is_ours(directory)]:
        del sys.path_importer_cache[directory]

    frame = sys._getframe()
    while frame.f_back:
        frame = frame.f_back
    if os.path.isfile(frame.f_code.co_filename) and is_ours(frame.f_code.co_filename):  # not under -c, -m or a debugger
        sys.excepthook = run_script_again
        raise StartAgain
