"""A job that this process has taken."""
from __future__ import annotations

import functools
import math
from typing import TYPE_CHECKING, Any
from urllib.parse import urlencode

from ._cluster import Response
from ._hold import Hold
from ._runner import REASON_BYTES
from ._values import Duration, decode, decode_text, given, raw_of, seconds
from .errors import ConditionFailed, JobLost
from .transaction import Transaction

if TYPE_CHECKING:
    from .client import Client


def _reason(reason: object) -> bytes:
    return str(reason).encode(errors="backslashreplace")[:REASON_BYTES]


class Job(Hold):
    """A job that this worker has taken. It stays hidden from other workers until it is settled, or the worker dies.
    Each call that settles it raises JobLost if the job is no longer this worker's."""
    _Lost = JobLost

    def __init__(self, client: Client, response: Response, ttl: int, asked_at: float):
        taken = response.json()
        self.key: str = taken["node"]["key"]
        self.raw: bytes = raw_of(taken["node"])  #: The bytes that are stored.
        self.attempt: int = taken["attempt"]  #: 1 for the first.
        self._receipt: str = taken["receipt"]
        self._transaction: Transaction | None = None
        super().__init__(client, response.founding_id, ttl, asked_at, f"{self._receipt}&ttl={ttl}")

    def __repr__(self) -> str:
        return f"<Job {self.key}, attempt {self.attempt}>"

    @functools.cached_property
    def value(self) -> Any:
        """What was put."""
        return decode(self.raw)

    @property
    def text(self) -> str:
        """The value as text, so that 1.10 stays "1.10"."""
        return decode_text(self.raw)

    def transaction(self) -> Transaction:
        """Returns a transaction that also finishes the job, so that its changes happen exactly once, however often the
        job runs."""
        self._transaction = Transaction(self._client, self._client._fence, self, self._receipt)
        return self._transaction

    def _settle(self, method: str, **verdict: Any) -> None:
        self._check_process()
        self._end()  # first, so that the worker does not take the refusal of its next renewal for a loss
        fence = self._client._fence
        query = urlencode(given(**verdict, fence=fence.text()))
        try:
            fence.check_store(self._founding_id)
            self._request(method, f"{self._receipt}&{query}".rstrip("&"), timeout=max(self._attempt_timeout(), 1))
        except ConditionFailed as error:
            fence.check_refusal(error)
            if not error._after_doubt:
                raise JobLost(f"{self.key}: {error.cause}") from None

    def finish(self) -> None:
        """Removes the job, because it is done."""
        self._settle("DELETE")

    def retry(self, delay: Duration = 0, reason: object = "") -> None:
        """Runs the job again after `delay`, or moves it to the failed jobs if this was its last attempt."""
        self._settle("PUT", delay=max(math.ceil(seconds(delay)), 0), reason=_reason(reason))

    def fail(self, reason: object = "") -> None:
        """Moves the job to the failed jobs."""
        self._settle("PUT", failed="true", reason=_reason(reason))

    def release(self) -> None:
        """Lets any worker have the job. It keeps its place, and this attempt does not count."""
        self._settle("PUT", ttl=0, keepPlace="true")
