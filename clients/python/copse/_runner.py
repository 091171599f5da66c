"""Runs a handler or a task beside the thread that watches its time: in a forked process, or on another thread."""
from __future__ import annotations

import abc
import contextlib
import mmap
import os
import queue
import signal
import sys
import threading
import traceback
from typing import TYPE_CHECKING, Any, Callable, Literal, NamedTuple, NoReturn

from ._hold import CELLS, Hold
from ._log import fork_lock
from .errors import Fail

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

    from .client import Client

Pool = Literal["process", "thread"]
REASON_BYTES = 1024  # what the server keeps
SUMMARY_BYTES = 400  # of those, for the exception itself
LONGEST_WAIT_S = 1.0  # then a worker checks that its process lives, whose pipe a descendant may keep open
OUR_FILES = os.path.dirname(__file__) + os.sep


def _bytes(text: str) -> bytes:
    return text.encode(errors="backslashreplace")


def _from_handler_on(stack: traceback.StackSummary) -> traceback.StackSummary:
    first = next((n for n, frame in enumerate(stack) if frame.filename.startswith(OUR_FILES)), 0)
    while first < len(stack) and stack[first].filename.startswith(OUR_FILES):
        first += 1
    del stack[:first]
    return stack


class Failure(NamedTuple):
    """Why a run has failed. `report` is for the log, and `reason` for the server. `is_final` forbids a retry."""
    report: str
    reason: str
    is_final: bool = False

    @staticmethod
    def at(summary: str, frames: str = "", report: str | None = None) -> Failure:
        """The reason begins with the summary, since a list of jobs shows little more. Then come the innermost frames."""
        head = _bytes(summary.strip())[:SUMMARY_BYTES].decode(errors="ignore")
        room, tail = REASON_BYTES - len(head.encode()) - 1, _bytes(frames.rstrip())
        if len(tail) > room:
            tail = tail[-room:].split(b"\n", 1)[-1]
        return Failure(report or f"{summary}\n{frames}".rstrip(), f"{head}\n{tail.decode(errors='ignore')}".rstrip())

    @staticmethod
    def of(error: BaseException) -> Failure:
        if isinstance(error, Fail):
            return Failure(str(error), _bytes(str(error))[:REASON_BYTES].decode(errors="ignore"), is_final=True)
        trace = traceback.TracebackException.from_exception(error)
        frames = "".join(_from_handler_on(trace.stack).format())
        return Failure.at("".join(trace.format_exception_only()), frames, "".join(trace.format()).rstrip())


def _flush() -> None:
    for stream in sys.stdout, sys.stderr:
        with contextlib.suppress(AttributeError, OSError, ValueError):
            stream.flush()


def _attempt(function: Callable[[Any], None], hold: Hold) -> Failure | None:
    pid, failure, status = os.getpid(), None, 0
    try:
        function(hold)
    except BaseException as error:
        failure = Failure.of(error)
        status = (error.code or 0) if isinstance(error, SystemExit) and not isinstance(error.code, str) else 1
    if os.getpid() != pid:  # the function has forked, and its child must not go on as the runner
        if failure and status == 1:
            print(failure.report, file=sys.stderr)
        _flush()
        os._exit(status)
    return failure


class Runner(abc.ABC):
    """Runs one call at a time. Its process or thread is made when it is needed, and serves until abort() or close()."""
    can_kill: bool

    def __init__(self, client: Client, function: Callable[[Any], None]):
        self._client, self._function = client, function
        self.failure: Failure | None = None  # of the call that has ended

    @abc.abstractmethod
    def prepare(self) -> None:
        """Makes the process or thread, unless it is there."""

    @abc.abstractmethod
    def start(self, hold: Hold) -> None:
        """Begins the call of function(hold)."""

    @abc.abstractmethod
    def wait(self, seconds: float) -> bool:
        """Returns whether the call has ended. It may return early."""

    @abc.abstractmethod
    def abort(self, why: str) -> Failure:
        """Gets rid of the call that is running."""

    @abc.abstractmethod
    def close(self) -> None:
        """Gets rid of the process or thread."""

    def is_this_thread(self) -> bool:
        return False


class ThreadRunner(Runner):
    """Python cannot stop a thread, so one that hangs is left behind, and a new one takes its place."""
    can_kill = False
    _thread: threading.Thread | None = None

    def prepare(self) -> None:
        def serve(calls: queue.SimpleQueue[Hold | None], results: queue.SimpleQueue[Failure | None]) -> None:
            while hold := calls.get():
                results.put(_attempt(self._function, hold))

        if self._thread is None:
            self._calls: queue.SimpleQueue[Hold | None] = queue.SimpleQueue()
            self._results: queue.SimpleQueue[Failure | None] = queue.SimpleQueue()
            thread = threading.Thread(target=serve, args=[self._calls, self._results], name="copse handler", daemon=True)
            thread.start()
            self._thread = thread

    def start(self, hold: Hold) -> None:
        self.prepare()
        self._calls.put(hold)

    def wait(self, seconds: float) -> bool:
        try:
            self.failure = self._results.get(timeout=max(0, min(seconds, LONGEST_WAIT_S)))
        except queue.Empty:
            return False
        return True

    def abort(self, why: str) -> Failure:
        frame = sys._current_frames().get(self._thread and self._thread.ident or 0)
        frames = "".join(_from_handler_on(traceback.extract_stack(frame)).format()) if frame else ""
        self.close()
        return Failure.at(f"{why}, and its thread was left behind", frames)

    def close(self) -> None:
        if self._thread:
            self._calls.put(None)
            self._thread = None

    def is_this_thread(self) -> bool:
        return self._thread is threading.current_thread()


# The ends of pipes that belong to this process alone. If a fork kept one open, its other end would not see us die.
_own_pipes: set[Connection] = set()


def _after_fork() -> None:
    while _own_pipes:
        _own_pipes.pop().close()


if hasattr(os, "fork"):
    os.register_at_fork(after_in_child=_after_fork)


def _die_with_parent(lifeline: Connection) -> None:
    """Has the kernel end this process group when the parent's end of the pipe closes. A thread could not do that while
    the handler holds the GIL."""
    import fcntl  # not every system has it

    fcntl.fcntl(lifeline, fcntl.F_SETOWN, -os.getpid())
    if hasattr(fcntl, "F_SETSIG"):
        fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
    else:
        signal.signal(signal.SIGIO, lambda *_: os.killpg(0, signal.SIGKILL))
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
    if lifeline.poll():
        os._exit(1)


def _leave_signals_to_parent() -> None:
    """systemd sends SIGTERM to all processes of a service, but the job should end first. SIG_IGN would pass on to the
    programs that the handler starts."""
    def ignore(number: int, _: object) -> None:
        if os.getpid() != pid:  # a fork of the handler
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    pid = os.getpid()
    signal.set_wakeup_fd(-1)  # that of the parent's event loop
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for number in signal.SIGTERM, signal.SIGINT:
        signal.signal(number, ignore)


class ProcessRunner(Runner):
    """The process is forked, so the function can be any callable. It has a session of its own, so that Ctrl-C does not
    reach it, and so that the programs that it starts are killed with it. The state of the hold is in shared memory:
    the parent renews the hold, and either side can settle it."""
    can_kill = True
    _pid: int | None = None
    _hold: Hold | None = None
    _status: str | None = None  # how the process has ended

    def prepare(self) -> None:
        from multiprocessing import Pipe  # this import is slow, and most programs only add jobs

        if self._pid is not None and self._has_ended() is None:
            return
        self.close()
        self._state = memoryview(mmap.mmap(-1, 8 * CELLS)).cast("d")
        with fork_lock():  # which also keeps the child's ends of the pipes from the forks of other runners
            _flush()  # or the child would print the same again
            self._pipe, childs_pipe = Pipe()
            childs_lifeline, self._lifeline = Pipe(duplex=False)
            _own_pipes.update((self._pipe, self._lifeline))
            try:
                pid = os.fork()
                if pid == 0:
                    self._serve(childs_pipe, childs_lifeline)
                self._pid, self._status = pid, None
            except OSError:
                self._close_pipes()
                raise
            finally:
                childs_pipe.close()
                childs_lifeline.close()

    def _serve(self, pipe: Connection, lifeline: Connection) -> NoReturn:
        try:
            _own_pipes.update((pipe, lifeline))
            os.setsid()
            _leave_signals_to_parent()
            _die_with_parent(lifeline)
            while True:
                hold = Hold._unpack(pipe.recv(), self._client, self._state)
                failure = _attempt(self._function, hold)
                hold._state = list(self._state)  # the memory serves the next call
                hold._end()
                _flush()
                pipe.send(failure)
        except (EOFError, ConnectionError):
            pass
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(1)

    def _has_ended(self, options: int = os.WNOHANG) -> str | None:
        """Returns how the process has ended, or None."""
        if self._status is None and self._pid is not None:
            try:
                pid, status = os.waitpid(self._pid, options)
            except ChildProcessError:  # the program has collected it
                self._status = "has ended"
            else:
                if pid and os.WIFSIGNALED(status):
                    self._status = f"was killed by signal {os.WTERMSIG(status)} ({signal.strsignal(os.WTERMSIG(status))})"
                elif pid:
                    self._status = f"has exited with status {os.WEXITSTATUS(status)}"
        return self._status

    def start(self, hold: Hold) -> None:
        self.prepare()
        for cell, value in enumerate(hold._state):
            self._state[cell] = value
        self._hold, hold._state = hold, self._state
        with contextlib.suppress(ConnectionError):  # wait() tells how the process has ended
            self._pipe.send(hold._pack())

    def _take_back(self) -> None:
        if self._hold:
            self._hold._state, self._hold = list(self._state), None

    def wait(self, seconds: float) -> bool:
        with contextlib.suppress(EOFError, OSError):
            if self._pipe.poll(max(0, min(seconds, LONGEST_WAIT_S))):
                self.failure = self._pipe.recv()
                self._take_back()
                return True
            if self._has_ended() is None:
                return False
        self.close()
        self.failure = Failure.at(f"its process {self._status}")
        return True

    def abort(self, why: str) -> Failure:
        self.close()
        return Failure.at(f"{why}, and its process was killed")

    def _close_pipes(self) -> None:
        for pipe in self._pipe, self._lifeline:
            _own_pipes.discard(pipe)
            pipe.close()

    def close(self) -> None:
        if self._pid is None:
            return
        with contextlib.suppress(ProcessLookupError, PermissionError):
            if self._has_ended() is None:
                os.kill(self._pid, signal.SIGKILL)  # it may not have its group yet
            os.killpg(self._pid, signal.SIGKILL)
        self._has_ended(options=0)
        self._pid = None
        self._close_pipes()
        self._take_back()


def runner_for(pool: Pool, client: Client, function: Callable[[Any], None]) -> Runner:
    if pool not in ("process", "thread"):
        raise ValueError(f"pool must be 'process' or 'thread', not {pool!r}")
    if pool == "process" and not hasattr(os, "fork"):
        raise ValueError("this system cannot fork: use pool='thread'")
    return ProcessRunner(client, function) if pool == "process" else ThreadRunner(client, function)
