"""Keeps a lease alive, and reports its loss.

The TTL is counted from when the last successful renewal was sent, so the client learns of a loss before the cluster ends the lease.
"""
import asyncio
import enum
import time
from collections.abc import Callable

from ._cluster import Cluster, Effect, Request
from ._errors import Code, QuorateError, Unavailable, client_closed
from ._loop import Backoff, spawn
from ._threads import real_lock
from ._values import Json

TTL_MIN, TTL_MAX = 2, 86_400
RENEW_AFTER, DOUBT_AFTER, LOST_AFTER, RETRY_AFTER = 0.25, 0.5, 0.9, 0.1  # Fractions of the TTL.
RETRY_SECONDS_MAX, RENEWAL_SECONDS_MAX = 2.0, 20.0
CLOCK_POLL_SECONDS = 0.1  # Timers stop while the machine is suspended, so the clock is polled.


def boot_time() -> float:
    """Reads a clock that keeps running while the machine is suspended."""
    if hasattr(time, "clock_gettime"):
        return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
    return time.monotonic()


def checked_ttl(ttl: int) -> int:
    if not TTL_MIN <= ttl <= TTL_MAX or ttl != int(ttl):
        raise ValueError(f"a TTL is a whole number of seconds from {TTL_MIN} to {TTL_MAX}")
    return int(ttl)


class LockState(enum.Enum):
    HELD = "held"
    IN_DOUBT = "in doubt"  # No renewal has succeeded for half of the TTL. Start no new work.
    LOST = "lost"
    RELEASED = "released"


class Session:
    """A lease that is renewed while it has users. Any thread may call loss(), state() and time_at()."""

    def __init__(self, cluster: Cluster, lease: int, ttl: int, granted_at: float) -> None:
        self.cluster, self.lease, self.ttl = cluster, lease, ttl
        self.calls = 0
        self.is_retired = False  # If true, the session takes no new locks, so that it can expire.
        self._users: set[Callable[[], None]] = set()
        self._timer: asyncio.Task[None] | None = None
        self._attempts, self._renew_at = 0, granted_at + RENEW_AFTER * ttl
        self._mutex = real_lock()  # Guards the following fields, so that no renewal undoes a loss that a thread has seen.
        self._renewed_at = granted_at
        self._loss: QuorateError | None = None

    @staticmethod
    async def grant(cluster: Cluster, ttl: int) -> "Session":
        for _ in range(2):  # Finding a member that works may use up half of the TTL. A second request is fast.
            sent_at = boot_time()
            session = Session(cluster, int((await cluster.call("lease/grant", {"TTL": ttl}))["ID"]), ttl, sent_at)
            if session.state() is LockState.HELD:
                break
        return session

    def time_at(self, fraction: float) -> float:
        return self._renewed_at + fraction * self.ttl

    def loss(self) -> QuorateError | None:
        if self.cluster.is_inherited:
            return QuorateError(Code.FAILED_PRECONDITION, "it belongs to the parent of this forked process")
        with self._mutex:
            if self._loss is None and boot_time() >= self.time_at(LOST_AFTER):
                self._loss = Unavailable(Code.UNAVAILABLE, "the session could not be renewed within its TTL")
            return self._loss or (client_closed() if self.cluster.is_closed else None)

    def state(self) -> LockState:
        if self.loss():
            return LockState.LOST
        return LockState.IN_DOUBT if boot_time() >= self.time_at(DOUBT_AFTER) else LockState.HELD

    def is_reusable(self) -> bool:
        return not self.is_retired and not self.loss() and (bool(self._users) or boot_time() < self.time_at(RENEW_AFTER))

    def add_user(self, on_change: Callable[[], None]) -> None:
        self._users.add(on_change)
        if self._timer is None or self._timer.done():
            self._timer = spawn(self._keep_time())

    def remove_user(self, on_change: Callable[[], None]) -> None:
        self._users.discard(on_change)

    async def send_until_confirmed(self, path: str, body: Json, first_answer: asyncio.Future[QuorateError | None]) -> None:
        """Repeats a release while the session may live. `first_answer` gets None for a confirmation, or else the first error."""
        backoff, error = Backoff(), None
        while True:
            try:
                await self.cluster.send(Request(path, body, Effect.DEDUPLICATED, survives_close=True))
                error = None
            except QuorateError as failure:
                error = None if failure.code == Code.NOT_FOUND else failure
                if failure.code not in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED):
                    self.is_retired = True
            if not first_answer.done():
                first_answer.set_result(error)
            if error is None or self.loss():
                return
            await backoff.pause()

    async def _keep_time(self) -> None:
        reported = LockState.HELD
        while self._users:
            state = self.state()
            if state is not reported:
                reported = state
                for on_change in list(self._users):
                    on_change()
            if state is LockState.LOST:
                return
            if boot_time() >= self._renew_at:
                self._renew_at = boot_time() + min(RETRY_AFTER * self.ttl, RETRY_SECONDS_MAX)
                spawn(self._renew(self._attempts))
                self._attempts += 1
            await asyncio.sleep(min(CLOCK_POLL_SECONDS, min(self._renew_at, self.time_at(LOST_AFTER)) - boot_time()))

    async def _renew(self, attempt: int) -> None:
        sent_at = boot_time()
        deadline = time.monotonic() + min(self.time_at(LOST_AFTER) - sent_at, RENEWAL_SECONDS_MAX)
        response = await self.cluster.send(Request("lease/keepalive", {"ID": self.lease}, deadline=deadline, retries=False, renewal_attempt=attempt))
        with self._mutex:
            if int(response.get("TTL", 0)) <= 0:
                self._loss = QuorateError(Code.NOT_FOUND, "the session has ended")
            elif not self.loss() and sent_at > self._renewed_at:
                self._renewed_at = sent_at
                self._attempts, self._renew_at = 0, self.time_at(RENEW_AFTER)
