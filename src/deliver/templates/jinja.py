"""Renders Jinja templates as `j2 -f json` does, with one start of Python. jinja.h has the protocol.

copse contains this file, and runs it with whichever python3 the machine has. It needs only Python 3.6.
"""
import contextlib
import functools
import gc
import json
import marshal
import operator
import os
import re
import signal
import sys
import traceback
from typing import Any, Callable, Dict, Generator, List, Tuple

FORK_MIN_TEMPLATES = 16  # with fewer, a second process saves no time

gc.disable()  # it would only slow the imports down
try:
    import jinja2
    import jinja2.compiler
except Exception:
    sys.exit(1)  # in silence: copse tries the next python3


def either(operation: Callable[[Any, Any], Any]) -> Callable[[Any, Any], Any]:
    """An operator of Written that takes the text if the other side is text."""
    return lambda self, other: operation(self.text if isinstance(other, str) else self.value, other)


class Written:
    """A number that prints as it was written, such as 1.10. Beside text, it acts as that text."""
    text = ""
    value = 0.0
    __eq__, __ne__, __lt__, __le__, __gt__, __ge__, __add__, __radd__ = map(either, (
        operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge, operator.add, lambda a, b: b + a))
    __iter__ = None  # in spite of __getitem__

    def __repr__(self) -> str:
        return self.text

    __str__ = __repr__

    def _for_j2(self) -> Any:
        """What j2 gets in its place: the number 0.5, but the strings "1.10" and "2.0"."""
        is_plain = self.text == repr(self.value) and not re.search(r"e|\.0$", self.text) and abs(self.value) <= 2 ** 53
        return self.value if is_plain else self.text

    def __format__(self, form: str) -> str:
        only_pads = re.fullmatch(r"(.?[<>^])?([1-9]\d*)?s?", form)
        return format(self._for_j2() if only_pads else self.value, form)

    def __hash__(self) -> int:
        return hash(self._for_j2())  # so that 1.10 finds the name "1.10" in a map

    def __getattr__(self, name: str) -> Any:
        return getattr(self.text, name)

    def __getitem__(self, part: Any) -> str:
        return self.text[part]

    def __contains__(self, part: str) -> bool:
        return part in self.text


WRITTEN = {kind: type(kind.__name__, (Written, kind), {}) for kind in (int, float)}


def read_number(text: str) -> Any:
    is_whole = text.lstrip("-").isdigit() and len(text) < 4000  # Python refuses longer ones
    value = int(text) if is_whole else float(text)
    if is_whole and abs(value) < 1e15 and text != "-0":
        return value
    number = WRITTEN[type(value)](value)
    number.text, number.value = text, value
    return number


def write_json(value: Any, **options: Any) -> str:
    """For the filter tojson. json.dumps has no way to print a number as it was written, so that goes in as marked text."""
    mark = os.urandom(16).hex()

    def marked(item: Any) -> Any:
        if isinstance(item, dict):
            return {name.text if isinstance(name, Written) else name: marked(each) for name, each in item.items()}
        if isinstance(item, (list, tuple)):
            return [marked(each) for each in item]
        return mark + item.text if isinstance(item, Written) else item
    return re.sub('"' + mark + '([^"]*)"', r"\1", json.dumps(marked(value), **options))


def as_text(value: Any) -> Any:
    if type(value) in (list, tuple):
        return type(value)(map(as_text, value))
    return value.text if isinstance(value, Written) else value


class Method:
    """Stands for a method, such as a.items. It can be called, but is no value."""
    def __init__(self, method: Any) -> None:
        self._method = method

    def __call__(self, *args: Any, **named: Any) -> Any:
        if isinstance(self._method.__self__, str) and self._method.__name__ != "format":
            args = tuple(map(as_text, args))  # as in name.replace("X", version)
        return self._method(*args, **named)

    def _fail(self, *_: Any) -> Any:
        raise jinja2.UndefinedError("there is no key {0!r}; to call the method, write {0}()".format(self._method.__name__))

    __repr__ = __bool__ = __eq__ = __iter__ = __len__ = __int__ = __float__ = _fail


def guard(value: Any) -> Any:
    return Method(value) if isinstance(value, type(len)) else value


class Compiler(jinja2.compiler.CodeGenerator):
    """Makes a.items mean a["items"], which prefers the key. a.items() stays the method."""
    callee = None

    def visit_Call(self, node: Any, *args: Any, **named: Any) -> None:
        self.callee = node.node
        super().visit_Call(node, *args, **named)

    def visit_Getattr(self, node: Any, frame: Any) -> None:
        if node is self.callee or not hasattr(dict, node.attr):
            super().visit_Getattr(node, frame)
        else:
            self.visit_Getitem(jinja2.nodes.Getitem(node.node, jinja2.nodes.Const(node.attr), "load"), frame)


class Environment(jinja2.Environment):
    code_generator_class = Compiler

    def getattr(self, obj: Any, attribute: str) -> Any:
        return guard(super().getattr(obj, attribute))

    def getitem(self, obj: Any, argument: Any) -> Any:
        return guard(super().getitem(obj, argument))


def env(name: str, default: Any = None) -> Any:
    return os.environ[name] if default is None else os.getenv(name, default)


def length(value: Any) -> int:
    """Written has no __len__, because a template would then take it for a sequence."""
    return len(value.text if isinstance(value, Written) else value)


def docker_link(value: Any, format: str = "{addr}:{port}") -> Any:
    if jinja2.is_undefined(value):
        return value
    parts = re.match(r"(?P<proto>.+)://(?P<addr>.+):(?P<port>.+)$", value)
    if not parts:
        raise ValueError("this is no Docker link: " + value)
    return format.format(**parts.groupdict())


loaded: Dict[str, str] = {}  # the short name of each file


def load(name: str) -> Any:
    try:
        with open(name, encoding="utf-8") as file:
            text = file.read()
    except OSError:
        return None
    path = os.path.abspath(name)
    loaded[path] = os.path.normpath(name)
    return text, path, lambda: False


def make_environment() -> Any:
    environment: Any = Environment(
        loader=jinja2.FunctionLoader(load), undefined=jinja2.StrictUndefined, keep_trailing_newline=True, optimized=False,
        extensions=["jinja2.ext.i18n", "jinja2.ext.do", "jinja2.ext.loopcontrols"])
    environment.globals["env"] = env
    environment.filters.update(env=env, docker_link=docker_link, length=length, count=length)
    environment.policies["json.dumps_function"] = write_json
    # Each import of a file begins with new variables, as in j2. Only its code is used again.
    environment.compile = functools.lru_cache(maxsize=None)(environment.compile)
    return environment


def explain(error: Exception, name: str) -> int:
    """Prints the error with the file that has it. Returns the line of the template `name` that has led there."""
    places: List[Tuple[str, int]] = [(name, 0)]
    places += [(loaded[frame[0]], frame[1]) for frame in traceback.extract_tb(error.__traceback__) if frame[0] in loaded]
    file, line = places[-1]
    reason = error.message if isinstance(error, jinja2.TemplateSyntaxError) else error
    print("{}{}: {}: {}".format(file, ":%d" % line if line else "", type(error).__name__, reason), file=sys.stderr, flush=True)
    return [line for file, line in places if file == name][-1]


def send(data: bytes) -> None:
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()


def render(environment: Any, path: str, values: bytes) -> Any:
    os.environ["COPSE_TEMPLATE"] = path
    # A template can change its values, so each gets its own.
    own = json.loads(values.decode(), parse_float=read_number, parse_int=read_number)
    return environment.get_template(path).render(own).encode()


def render_ahead(environment: Any, paths: List[str], values: bytes) -> Generator[Any, None, None]:
    """Yields the outputs from a forked child, on another processor. After any failure it ends early, in silence."""
    with contextlib.suppress(OSError, EOFError):
        source, sink = os.pipe()
        child = os.fork()
        if child == 0:
            try:
                os.close(source)
                with open(sink, "wb") as pipe:
                    for path in paths:
                        marshal.dump(render(environment, path, values), pipe)
                        pipe.flush()
            finally:
                os._exit(0)
        try:
            os.close(sink)
            with open(source, "rb") as pipe:
                while True:
                    yield marshal.load(pipe)
        finally:
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)


def main() -> int:
    *names, values = sys.stdin.buffer.read().split(b"\0")
    paths, environment = list(map(os.fsdecode, names)), make_environment()
    gc.enable()
    send(b"ready\n")
    with contextlib.closing(render_ahead(environment, paths[1::2], values)) as ahead:
        for i, path in enumerate(paths):
            output = next(ahead, None) if i % 2 == 1 and len(paths) >= FORK_MIN_TEMPLATES else None
            try:
                output = render(environment, path, values) if output is None else output
            except Exception as error:
                send(b"failed %d\n" % explain(error, os.path.normpath(path)))
                return 1
            send(b"bytes %d\n" % len(output) + output)
    return 0


os._exit(main())  # saves the time to take everything apart
