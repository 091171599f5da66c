"""Leaders, registrations and schedules. Each takes a lease on a thread whenever its key is free."""
from __future__ import annotations

import math
import os
import threading
from typing import TYPE_CHECKING, Callable, TypeVar

from . import _log as log
from ._cluster import clock
from ._hold import RETRY_S
from ._runner import Failure, Pool, runner_for
from ._values import Duration, plain, positive, seconds
from .errors import Error, LockLost
from .lease import Lease, Request

if TYPE_CHECKING:
    from .client import Client

RETRY_TASK_S = 60
Self = TypeVar("Self")


class _Contender:
    """Takes the lease whenever it can, and gives each tenure to _hold, until it is closed."""

    def __init__(self, client: Client, request: Request):
        self._client, self._request, self.key = client, request, request.key
        self._pid, self._closed = os.getpid(), threading.Event()
        self._busy = threading.Lock()  # held during what close() must wait for: a release, or the run of a task
        self._lease = request.acquire(0, self._closed)  # here, so that the caller learns of a missing permission
        client._open[self] = self.close
        threading.Thread(target=self._contend, name=f"copse {self.key}", daemon=True).start()

    def _held_lease(self) -> Lease | None:
        lease = self._lease
        return lease if lease and lease.held else None

    def _hold(self, lease: Lease) -> None:
        """Returns at the end of the tenure."""
        was_held = True
        self._tell(True, "")
        while not self._closed.is_set():
            is_over, is_held = lease._is_over(), lease.held
            if is_held != was_held and not lease._is_settled():
                self._tell(is_held, "its key was deleted or has expired" if is_over else "it cannot be renewed")
                was_held = is_held
            if is_over:
                return
            lease._ended.wait(max(lease._safe_for(), 0) if is_held else RETRY_S)

    def _tell(self, is_held: bool, why_lost: str) -> None:
        raise NotImplementedError

    def _contend(self) -> None:
        while not self._closed.is_set():
            if lease := self._lease:
                self._hold(lease)
                self._give_up()
                self._lease = None
            try:
                self._lease = self._request.acquire(math.inf, self._closed)
            except (Error, OSError) as error:
                if self._client._is_closed:
                    break
                log.warning("cannot take %s: %s", self.key, error)
                self._closed.wait(1)
        self.close()  # a lease may have come during the first close()

    def _give_up(self) -> bool:
        with self._busy:
            lease = self._lease
            return lease is not None and lease.release()

    def close(self) -> None:
        """Releases the key, and stops trying to get it."""
        self._client._open.pop(self, None)
        if self._pid == os.getpid():
            self._closed.set()
            self._give_up()

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Candidate(_Contender):
    """Leads whenever no other client does: see Client.elect."""

    def __init__(self, client: Client, request: Request):
        self._changed = threading.Condition()
        super().__init__(client, request)

    @property
    def is_leader(self) -> bool:
        """True while no other client can lead, by this process's own clock. It sends no request."""
        return self._held_lease() is not None

    @property
    def lease(self) -> Lease | None:
        """The present tenure, or None unless this process leads. Its transaction() is safe even after a pause."""
        return self._held_lease()

    def wait_until_leader(self, wait: Duration | None = None) -> Lease | None:
        """Returns the tenure once this process leads. Returns None after `wait`, or when the candidate is closed."""
        if self._pid != os.getpid():
            raise LockLost(f"the candidate for {self.key} belongs to the parent of this forked process")
        end = clock() + seconds(wait)
        with self._changed:
            while not (lease := self._held_lease()) and not self._closed.is_set() and clock() < end:
                self._changed.wait(min(end - clock(), 1))
        return lease

    def wait_until_lost(self, wait: Duration | None = None) -> bool:
        """Returns True once the present tenure is not held, and at once if this process does not lead.
        Returns False if it still leads after `wait`."""
        end, lease = clock() + seconds(wait), self._lease
        while lease and lease.held:
            if clock() >= end:
                return False
            lease._ended.wait(min(end - clock(), lease._safe_for()))
        return True

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()

    def _tell(self, is_held: bool, why_lost: str) -> None:
        if is_held:
            log.info("this process is the leader of %s", self.key)
            self._wake()
        else:
            log.warning("this process has lost the leadership of %s: %s", self.key, why_lost)

    def _give_up(self) -> bool:
        if was_leader := super()._give_up():
            log.info("this process has given up the leadership of %s", self.key)
        self._wake()
        return was_leader


class Registration(_Contender):
    """A key that exists while this process lives: see Client.register."""

    @property
    def held(self) -> bool:
        """False during an outage, and while another process has the key."""
        return self._held_lease() is not None

    def _tell(self, is_held: bool, why_lost: str) -> None:
        if is_held:
            log.info("this process is registered as %s", self.key)
        else:
            log.warning("this process has lost its registration as %s: %s", self.key, why_lost)


class Schedule(_Contender):
    """A task that one of all clients runs in each interval: see Client.every. close() waits for a running task."""

    def __init__(self, client: Client, request: Request, interval: Duration, task: Callable[[Lease], object],
                 job_timeout: Duration | None, pool: Pool):
        self._interval, self._job_timeout = seconds(interval), positive(job_timeout, "job_timeout")
        if not 1 <= self._interval < math.inf:
            raise ValueError("the interval must be at least one second")
        self._runner = runner_for(pool, client, plain(task))
        super().__init__(client, request)

    def _give_up(self) -> bool:
        # A task that closes its own schedule cannot wait for itself.
        return not self._runner.is_this_thread() and super()._give_up()

    def _hold(self, lease: Lease) -> None:
        with self._busy:
            if self._closed.is_set() or not lease.held:
                return
            due = clock() + self._interval
            if failure := self._run(lease):
                log.warning("the task of %s has failed: %s", self.key, failure.report)
                self._note(lease, "failed", min(due, clock() + RETRY_TASK_S))
            else:
                self._note(lease, "done", due)

    def _run(self, lease: Lease) -> Failure | None:
        runner, end = self._runner, clock() + self._job_timeout
        try:
            runner.start(lease)
            while not runner.wait(min(end - clock(), max(lease._safe_for(), RETRY_S), lease._ttl / 3)):
                if clock() >= end:
                    return runner.abort(f"it has passed its job_timeout of {self._job_timeout:g} seconds")
                if runner.can_kill and not lease.held and not lease._is_settled():
                    return runner.abort("it has lost its lease")
            return runner.failure
        except (OSError, RuntimeError) as error:  # no process or thread is to be had
            return Failure.of(error)
        finally:
            runner.close()

    def _note(self, lease: Lease, outcome: str, due: float) -> None:
        """As `copse lock --at-least` does, an ordinary key takes the place of the lease until the task is due again.
        If that key cannot be written, the lease itself keeps the others out."""
        if lease._is_over():
            log.warning("the lease of %s has ended during the run, so the task may be repeated too soon", self.key)
        while due > clock() and not lease._is_over():
            try:
                lease.transaction().set(self.key, outcome, ttl=max(due - clock(), 1))._commit(repeat=True)
                lease._end()
            except (Error, OSError) as error:
                log.warning("cannot note the run of %s, so it may be repeated too soon: %s", self.key, error)
                if self._closed.wait(min(due - clock(), lease._ttl)):
                    return
