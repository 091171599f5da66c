"""Makes an instance of a dataclass from the keys of a directory. No message shows a value, which may be a secret."""
from __future__ import annotations

import dataclasses
import datetime
import enum
import types
import typing
from typing import Any, Dict, Generic, TypeVar, Union

from . import _log as log
from ._values import decode, decode_text, encode, seconds

T = TypeVar("T")
Node = Union[Dict[str, Any], bytes, None]  # a directory, a value, or a missing key
BOOLEANS = {"true": True, "yes": True, "on": True, "1": True, "false": False, "no": False, "off": False, "0": False}
UNIONS = (Union, getattr(types, "UnionType", Union))


def _nest(values: dict[str, bytes]) -> dict[str, Any]:
    """Turns {"db/port": x} into {"db": {"port": x}}."""
    top: dict[str, Any] = {}
    for name in sorted(values, key=lambda name: [(len(part), part) for part in name.split("/")]):  # 9 comes before 10
        *parents, last = name.split("/")
        directory = top
        for parent in parents:
            directory = directory.setdefault(parent, {})
        directory[last] = values[name]
    return top


def _children(key: str, node: Node, is_list: bool) -> dict[str, Any]:
    """JSON in one key stands for a directory."""
    if not isinstance(node, bytes):
        return node or {}
    value = decode(node)
    if not isinstance(value, list if is_list else dict):
        raise ValueError(f"{key} must be a directory, or a JSON {'array' if is_list else 'object'}")
    return {str(name): encode(item) for name, item in (enumerate(value) if is_list else value.items())}


def _scalar(kind: Any, key: str, data: bytes) -> Any:
    is_literal = typing.get_origin(kind) is typing.Literal
    if not is_literal and (typing.get_args(kind) or not isinstance(kind, type) or kind in (set, tuple, frozenset)):
        raise TypeError(f"{key}: a setting cannot be a {kind}")
    if kind is bytes:
        return data
    try:
        text = decode_text(data)
        if is_literal or issubclass(kind, enum.Enum):
            return {str(getattr(choice, "value", choice)): choice for choice in typing.get_args(kind) or kind}[text.strip()]
        if kind is datetime.timedelta:
            return datetime.timedelta(seconds=seconds(text.strip()))
        return BOOLEANS[text.strip().lower()] if kind is bool else kind(text)
    except (ValueError, KeyError, ArithmeticError):
        name = "duration such as 90 or 5m" if kind is datetime.timedelta else kind if is_literal else kind.__name__
        raise ValueError(f"{key} is not a valid {name}") from None


def _convert(kind: Any, key: str, node: Node, unknown: set[str]) -> Any:
    """Adds the keys that no field takes to `unknown`."""
    origin, args = typing.get_origin(kind) or kind, typing.get_args(kind)
    if origin in UNIONS:
        inner, *others = [choice for choice in args if choice is not type(None)]
        if others:
            raise TypeError(f"{key}: a setting has one type, or that and None")
        value = decode(node) if isinstance(node, bytes) else node
        return None if value is None or (value == "" and inner is not str) else _convert(inner, key, node, unknown)
    if origin in (list, dict):
        items = {name: _convert(args[-1] if args else Any, f"{key}/{name}", child, unknown)
                 for name, child in _children(key, node, origin is list).items()}
        if origin is list:
            return list(items.values())
        if args and args[0] not in (str, Any):
            return {_scalar(args[0], f"the name of {key}/{name}", encode(name)): item for name, item in items.items()}
        return items
    if dataclasses.is_dataclass(kind):
        children, hints = _children(key, node, False), typing.get_type_hints(kind)
        fields = {field.name: field for field in dataclasses.fields(kind) if field.init}
        unknown.update(f"{key}/{name}" for name in children if name not in fields)
        return kind(**{name: _convert(hints[name], f"{key}/{name}", children.get(name), unknown)
                       for name, field in fields.items() if name in children or not _has_default(field)})
    if kind is Any and node is not None:
        return decode(node) if isinstance(node, bytes) else _convert(dict, key, node, unknown)
    if not isinstance(node, bytes):
        raise ValueError(f"{key} is {'a directory' if node else 'missing'}")
    return _scalar(kind, key, node)


def _has_default(field: Any) -> bool:
    return field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING


class Builder(Generic[T]):
    """Converts each state of a directory, and logs an unknown key when it appears."""

    def __init__(self, kind: type[T], directory: str):
        if not (isinstance(kind, type) and dataclasses.is_dataclass(kind)):
            raise TypeError(f"settings need a dataclass, not {kind!r}")
        self._kind, self._key = kind, directory[:-1]
        self._unknown: set[str] = set()

    def __call__(self, values: dict[str, bytes]) -> T:
        unknown: set[str] = set()
        try:
            settings: T = _convert(self._kind, self._key, _nest(values), unknown)
        finally:  # a misspelled key may be why a setting is missing
            for key in sorted(unknown - self._unknown):
                log.warning("%s is ignored, because %s has no such setting", key, self._kind.__name__)
            self._unknown = unknown
        return settings
