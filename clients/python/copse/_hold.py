"""What a lease and a job share: the servers keep each for this process while it is renewed."""
from __future__ import annotations

import math
import os
import socket
import threading
from typing import TYPE_CHECKING, Any

from . import _log as log
from ._cluster import UNKNOWN_STORE, Response, clock, is_other_store
from .errors import Error, LockLost, Refused

if TYPE_CHECKING:
    from .client import Client

MARGIN = 0.95  # of a TTL, for clocks that run at different speeds
RETRY_S = 0.1  # after a renewal has failed
GONE = (100, 101, 602)  # the error codes of a renewal that can never succeed
# The cells of Hold._state, which a handler's process shares with its worker.
SAFE_UNTIL, IS_LOST, IS_SETTLED = range(3)
CELLS = 3


def unique_name() -> str:
    return f"{socket.gethostname()[:200]} {os.getpid()} {os.urandom(6).hex()}"


class Fence:
    """The locks that a write depends on, each as its key and its fencing number, and the store that has given them."""

    def __init__(self, locks: tuple[tuple[str, int], ...] = (), founding_id: str = UNKNOWN_STORE):
        self.locks, self.founding_id = locks, founding_id

    @staticmethod
    def parse(text: str | None, founding_id: str | None) -> Fence:
        """Reads the form of COPSE_FENCE."""
        locks = []
        for line in filter(None, (text or "").split("\n")):
            key, _, number = line.rpartition("@")
            if not key or not number.isdecimal():
                raise ValueError(f"the fence {line!r} is not of the form KEY@NUMBER")
            locks.append((key, int(number)))
        return Fence(tuple(locks), founding_id if locks and founding_id else UNKNOWN_STORE)

    def text(self) -> str | None:
        return "\n".join(f"{key}@{number}" for key, number in self.locks) or None

    def check_store(self, founding_id: str) -> None:
        if is_other_store(self.founding_id, founding_id):
            raise LockLost("the lock is lost: the servers were wiped")

    def check_refusal(self, error: Refused) -> None:
        """Raises LockLost if a lock is why the request was refused."""
        self.check_store(error._founding_id)
        if any(error.cause.startswith(f"{key} [{number} != ") for key, number in self.locks):
            raise LockLost(f"the lock is lost: {error.cause}") from None


class Hold:
    """`renewal` is the path and query of the PUT that renews it. `asked_at` is when the granting request was sent."""
    key: str
    _Lost: type[Refused]

    def __init__(self, client: Client, founding_id: str, ttl: int, asked_at: float, renewal: str):
        self._client, self._founding_id, self._ttl, self._renewal = client, founding_id, ttl, renewal
        self._pid, self._ended = os.getpid(), threading.Event()
        self._state: Any = [0.0] * CELLS
        self._note_renewal(asked_at)
        if clock() - asked_at > ttl / 2:  # it may have been granted at any moment of that wait
            self._renew()

    @property
    def held(self) -> bool:
        """True while no other client can have it, by this process's own clock. It sends no request. It is False while
        renewals fail, and True again if a late renewal succeeds. An operator's deletion shows at the next renewal."""
        return self._pid == os.getpid() and not self._is_over() and self._safe_for() > 0

    def _safe_for(self) -> float:
        """The seconds until it can expire."""
        return float(self._state[SAFE_UNTIL] - clock())

    def _is_settled(self) -> bool:
        return bool(self._state[IS_SETTLED])

    def _is_over(self) -> bool:
        return bool(self._state[IS_SETTLED] or self._state[IS_LOST])

    def _end(self, how: int = IS_SETTLED) -> None:
        """Stops the renewals."""
        self._state[how] = 1.0
        self._ended.set()

    def _check_process(self) -> None:
        if self._pid != os.getpid():
            raise self._Lost(f"{self.key} belongs to the parent of this forked process")

    def _request(self, method: str, target: str, **options: Any) -> Response:
        """Sends a request that counts only in the store that has granted this hold."""
        self._check_process()
        try:
            response = self._client._cluster.request(method, target, founding_id=self._founding_id, **options)
        except Refused as error:
            self._check_store(error._founding_id)
            raise
        self._check_store(response.founding_id)  # copse 3.2.0 does not check it
        return response

    def _check_store(self, founding_id: str) -> None:
        if is_other_store(self._founding_id, founding_id):
            self._end(IS_LOST)
            raise self._Lost(f"{self.key} is lost: the servers were wiped") from None

    def _attempt_timeout(self) -> float:
        """So short that a frozen member leaves time to ask the others."""
        return min(self._ttl / 4, self._client._cluster.request_timeout)

    def _note_renewal(self, asked_at: float) -> None:
        self._state[SAFE_UNTIL], self._renew_at = asked_at + self._ttl * MARGIN, asked_at + self._ttl / 3

    def _renew(self) -> Exception | None:
        """Returns why it has failed."""
        asked_at = clock()
        try:
            self._request("PUT", self._renewal, timeout=self._attempt_timeout(), retry_for=0)
        except (Error, OSError) as error:
            log.info("cannot renew %s: %s", self.key, error)
            self._renew_at = clock() + RETRY_S
            if isinstance(error, Refused) and error.code in GONE:
                self._end(IS_LOST)
            return error
        self._note_renewal(asked_at)
        return None

    def _renew_in_background(self, at_most: float = math.inf) -> None:
        def keep(end: float) -> None:
            while not self._ended.wait(max(0, min(self._renew_at, end) - clock())) and not self._is_over():
                if clock() >= end:
                    log.warning("%s has passed its job_timeout, and is left to another worker", self.key)
                    self._end(IS_LOST)
                else:
                    self._renew()

        threading.Thread(target=keep, args=[clock() + at_most], name="copse renewal", daemon=True).start()

    def _pack(self) -> tuple[type[Hold], dict[str, Any]]:
        """What a handler's process needs to make its own copy."""
        local = "_client", "_pid", "_ended", "_state"
        return type(self), {name: value for name, value in vars(self).items() if name not in local}

    @staticmethod
    def _unpack(packed: tuple[type[Hold], dict[str, Any]], client: Client, state: Any) -> Hold:
        kind, fields = packed
        hold = kind.__new__(kind)
        vars(hold).update(fields, _client=client, _pid=os.getpid(), _ended=threading.Event(), _state=state)
        return hold
