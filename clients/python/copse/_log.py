"""The logger `copse`, which never writes during the fork of a handler's process.

A thread that writes to a file holds that file's lock. A child that is forked at that moment would wait for ever at its
own first write. Workers log and fork at the same time, because both follow a job_timeout."""
from __future__ import annotations

import logging
import os
import threading
from typing import Any

_logger = logging.getLogger("copse")
_locks: dict[int, threading.RLock] = {}  # by process, since a child inherits its parent's in any state


def fork_lock() -> threading.RLock:
    return _locks.setdefault(os.getpid(), threading.RLock())


def _write(level: int, message: str, *arguments: Any, exc_info: bool = False) -> None:
    if _logger.isEnabledFor(level):
        with fork_lock():
            _logger.log(level, message, *arguments, exc_info=exc_info, stacklevel=3)


def info(message: str, *arguments: Any) -> None:
    _write(logging.INFO, message, *arguments)


def warning(message: str, *arguments: Any) -> None:
    _write(logging.WARNING, message, *arguments)


def error(message: str, *arguments: Any, exc_info: bool = False) -> None:
    _write(logging.ERROR, message, *arguments, exc_info=exc_info)
