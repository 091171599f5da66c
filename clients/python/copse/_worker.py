"""The loop of Queue.work. It takes, renews and settles the jobs, while a runner calls the handler."""
from __future__ import annotations

import _thread
import contextlib
import math
import os
import random
import signal
import threading
from typing import TYPE_CHECKING, Callable, Iterator

from . import _log as log
from ._cluster import ROUND_S, clock
from ._runner import Failure, Pool, Runner, runner_for
from ._values import Duration, plain, positive, seconds, whole
from .errors import Error, JobLost, LockLost, OutcomeUnknown, Refused, StoreFull, Unavailable
from .job import Job

if TYPE_CHECKING:
    from .queue import Queue
    from .rate_limit import RateLimit

BACKOFF_MAX_S = 3600


@contextlib.contextmanager
def _stopped_by_signals(stop: threading.Event) -> Iterator[None]:
    def restore() -> None:
        for number, handler in before.items():
            signal.signal(number, handler)

    def on_signal(number: int, _: object) -> None:
        restore()  # a second signal does not wait for the jobs
        if os.getpid() != pid:  # a fork of the handler
            signal.raise_signal(number)
            return
        caught.append(number)
        _thread.start_new_thread(stop.set, ())  # this thread may hold the event's lock

    pid = os.getpid()
    caught: list[int] = []
    numbers = [signal.SIGTERM, signal.SIGINT] if threading.current_thread() is threading.main_thread() else []
    before = {int(n): signal.getsignal(n) for n in numbers if signal.getsignal(n) not in (signal.SIG_IGN, None)}
    for number in before:
        signal.signal(number, on_signal)
    try:
        yield
    finally:
        restore()
    for number in caught:  # the program's own handler comes after the jobs, because it may exit
        if callable(before[number]) and before[number] is not signal.default_int_handler:
            signal.raise_signal(number)


class Worker:
    """Queue.work describes the arguments."""

    def __init__(self, queue: Queue, handler: Callable[[Job], object], concurrency: int, pool: Pool,
                 job_timeout: Duration | None, max_attempts: int, backoff: Duration, lease_ttl: Duration,
                 rate_limit: RateLimit | None, stop: threading.Event, burst: bool):
        if concurrency < 1:
            raise ValueError("concurrency must be at least 1")
        self._queue, self._handler, self._max_attempts = queue, plain(handler), max_attempts
        self._job_timeout, self._ttl = positive(job_timeout, "job_timeout"), whole(lease_ttl, "lease_ttl")
        self._backoff, self._rate_limit, self._stop, self._burst = seconds(backoff), rate_limit, stop, burst
        self._runners = [runner_for(pool, queue._client, self._call_handler) for _ in range(concurrency)]
        self._raised: list[BaseException] = []  # what has ended a loop, and so ends all

    def run(self) -> None:
        with _stopped_by_signals(self._stop):
            try:
                for runner in self._runners:  # a fork is safest before there are more threads
                    runner.prepare()
            except BaseException:
                for runner in self._runners:
                    runner.close()
                raise
            if len(self._runners) == 1:
                self._loop(self._runners[0])
            else:
                self._loop_on_threads()
        if self._raised:
            raise self._raised[0]

    def _loop_on_threads(self) -> None:
        threads = [threading.Thread(target=self._loop, args=[runner], name="copse worker", daemon=True)
                   for runner in self._runners]
        try:
            for thread in threads:
                thread.start()
            for thread in threads:
                while thread.is_alive():
                    thread.join(0.2)  # a signal that has reached another thread does not end a wait
        except BaseException as error:
            self._raised.append(error)

    def _should_stop(self) -> bool:
        return self._stop.is_set() or self._queue._client._is_closed or bool(self._raised)

    def _loop(self, runner: Runner) -> None:
        has_worked = False
        try:
            while not self._should_stop():
                try:
                    if not self._step(runner) and self._burst:
                        return
                    has_worked = True
                except (Error, OSError) as error:
                    # At the start, a wrong password or file is no outage.
                    is_mistake = isinstance(error, (Refused, OSError)) and not isinstance(error, (JobLost, StoreFull))
                    is_outage = isinstance(error, (Unavailable, OutcomeUnknown))
                    if isinstance(error, LockLost) or (is_mistake and not has_worked) or (is_outage and self._burst):
                        raise
                    log.warning("worker of %s: %s", self._queue.key, error)
                    self._stop.wait(0 if isinstance(error, JobLost) else 1)
        except BaseException as error:
            self._raised.append(error)
        finally:
            runner.close()

    def _step(self, runner: Runner) -> bool:
        """Returns False if no job was free."""
        job = self._queue._take(0 if self._burst else ROUND_S - 0.5, self._ttl, self._max_attempts, self._should_stop)
        if job is None:
            return False
        is_limited = False
        try:
            if not self._should_stop():
                is_limited = self._rate_limit is not None and not self._rate_limit.allow()
                if not is_limited:
                    self._settle(job, self._supervise(job, runner))
        except Error:
            raise
        except BaseException:  # such as a second Ctrl-C: the handler must be gone before another worker gets the job
            runner.close()
            raise
        finally:
            if not job._is_settled():
                with contextlib.suppress(Error):
                    job.release()
        if is_limited and self._rate_limit:
            self._rate_limit._await_room(None, math.inf, self._should_stop)
        return True

    def _call_handler(self, job: Job) -> None:
        """Runs in the runner."""
        self._handler(job)
        if job._transaction and not job._transaction._was_sent and not job._is_settled():
            raise RuntimeError("job.transaction() was not committed")

    def _supervise(self, job: Job, runner: Runner) -> Failure | None:
        runner.start(job)
        end, was_held = clock() + self._job_timeout, True
        while not runner.wait((end if job._is_over() else min(end, job._renew_at)) - clock()):
            if clock() >= end:
                return runner.abort(f"it has passed its job_timeout of {self._job_timeout:g} seconds")
            if clock() < job._renew_at or job._is_over():
                continue
            error = job._renew()
            if job._is_settled() or (isinstance(error, Refused) and error._is_job_gone):
                continue  # the handler has settled it, or it was cancelled: no other worker can get it
            if job._is_over() and runner.can_kill:
                job._end()
                return runner.abort("it has lost its job to another worker")
            if was_held and not job.held:
                log.warning("%s still runs, but another worker may get it: %s", job.key, error)
            was_held = job.held
        return runner.failure

    def _settle(self, job: Job, failure: Failure | None) -> None:
        if failure:
            log.warning("attempt %d of %s has failed: %s", job.attempt, job.key, failure.report)
        if job._is_settled():
            return
        if failure is None:
            job.finish()
        elif failure.is_final:
            job.fail(failure.reason)
        else:
            delay = min(self._backoff * 2 ** min(job.attempt - 1, 32), BACKOFF_MAX_S)
            job.retry(delay * random.uniform(1, 1.5), failure.reason)
