"""What a client's own recent writes suggest about a key, so that a busy loop of set() needs no reads.

A guess becomes the condition of the write, so a wrong one costs time, but never correctness. A guess is used only
while it is fresh, because a wrong guess whose response is lost ends in OutcomeUnknown."""
from __future__ import annotations

import math

from ._cluster import clock

FRESH_S = 1.0
KEYS = 4096  # that are remembered
MISSING = 0  # the index of a key that does not exist


def _parent(key: str) -> str:
    return key.rpartition("/")[0]


class Guesses:
    """Threads share it without a lock: a race only spoils a guess."""

    def __init__(self) -> None:
        self._written: dict[str, tuple[int, float, bool]] = {}  # the index, the time, and whether others write the key
        self._created = ("", -math.inf)  # the directory and the time, if the last write has created a key

    def index_of(self, key: str) -> int | None:
        """Returns None if the key must be read."""
        if written := self._written.get(key):
            index, written_at, is_contended = written
            return index if clock() - written_at < FRESH_S and not is_contended else None
        directory, created_at = self._created
        return MISSING if directory == _parent(key) and clock() - created_at < FRESH_S else None

    def note(self, key: str, old_index: int, new_index: int) -> None:
        """After a write."""
        before = self._written.get(key)
        if before is None and len(self._written) >= KEYS:
            self._written = {}
        self._written[key] = new_index, clock(), before is not None and before[0] != old_index
        self._created = _parent(key), clock() if old_index == MISSING and before is None else -math.inf
