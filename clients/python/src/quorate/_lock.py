"""Acquires a lock, renews it in the background, and reports its loss.

Each request for a lock has a session, which is a lease, and a call number. With those two, the request can be repeated on any member and keeps
its place in the queue. The TTL is counted from when the last successful renewal was sent, so the holder learns of a loss before the cluster
can grant the lock to another client.
"""
import contextlib
import dataclasses
import enum
import logging
import math
import threading
import time
from collections.abc import Callable
from types import TracebackType

from ._cluster import Cluster, Effect, Limit
from ._errors import Code, Deadlock, LockBusy, LockLost, QuorateError, Unavailable
from ._values import Json, Token

TTL_MIN, TTL_MAX = 2, 86_400
RENEW_AFTER, DOUBT_AFTER, LOST_AFTER, RETRY_AFTER = 0.25, 0.5, 0.9, 0.1  # Fractions of the TTL.
AWAIT_END_DELAY = 0.01  # A lock that is released within this time never sends await-end.
CLOCK_POLL_SECONDS = 0.1  # Timers stop while the machine is suspended, so the clock is polled.

logger = logging.getLogger("quorate")


def boot_time() -> float:
    """Reads a clock that keeps running while the machine is suspended."""
    if hasattr(time, "clock_gettime"):
        return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
    return time.monotonic()


class LockState(enum.Enum):
    HELD = "held"
    IN_DOUBT = "in doubt"  # No renewal has succeeded for half of the TTL. Start no new work.
    LOST = "lost"
    RELEASED = "released"


@dataclasses.dataclass
class Session:
    lease: int
    ttl: int
    renewed_at: float  # When the last successful renewal was sent.
    calls: int = 0

    def time_at(self, fraction: float) -> float:
        return self.renewed_at + fraction * self.ttl


class SessionPool:
    """Keeps the sessions of ended requests, so that the next request needs no new lease. Idle sessions expire. Thread-safe."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._mutex = threading.Lock()
        self._idle: list[Session] = []

    def take(self, ttl: int, cancelled: threading.Event) -> Session:
        with self._mutex:
            now = boot_time()
            self._idle = [session for session in self._idle if now < session.time_at(RENEW_AFTER)]
            for index, session in enumerate(self._idle):
                if session.ttl == ttl:
                    return self._idle.pop(index)
        session = self._grant(ttl, cancelled)
        # Finding a member that works may have used up half of the TTL. A second request is fast.
        return session if boot_time() < session.time_at(DOUBT_AFTER) else self._grant(ttl, cancelled)

    def _grant(self, ttl: int, cancelled: threading.Event) -> Session:
        sent_at = boot_time()
        response = self._cluster.call("lease/grant", {"TTL": ttl}, Effect.REPEATABLE, Limit(self._cluster.limit().deadline, cancelled))
        return Session(int(response["ID"]), ttl, sent_at)

    def put_back(self, session: Session) -> None:
        """Requires that the cluster has confirmed the end of the session's request, or a renewal could keep that request alive."""
        with self._mutex:
            self._idle.append(dataclasses.replace(session))


class Lock:
    """A granted lock, which is renewed until it is released or lost. As a context manager, it releases the lock on exit. Thread-safe.

    Attributes:
        token: The fencing token. Pass it to every write that the lock protects.
        lost: An event that is set when the lock is lost.
    """

    def __init__(self, cluster: Cluster, pool: SessionPool, request: Json, ttl: int, on_change: Callable[[LockState], object] | None,
                 cancelled: threading.Event) -> None:
        """For use by Client only. Blocks until the lock is granted."""
        if not TTL_MIN <= ttl <= TTL_MAX or ttl != int(ttl):
            raise ValueError(f"the TTL of a lock is a whole number of seconds from {TTL_MIN} to {TTL_MAX}")
        self.token = Token(request["name"], 0)
        self.lost = threading.Event()
        self._cluster, self._pool, self._on_change = cluster, pool, on_change
        self._session = pool.take(int(ttl), cancelled)
        self._session.calls += 1
        self._ended = cancelled  # Set when the request ends for any reason. It cancels all calls except the release.
        self._changed = threading.Condition()  # Guards the session and the following fields.
        self._ticket = 0
        self._renew_at = self._session.time_at(RENEW_AFTER)
        self._renewing = False
        self._loss: QuorateError | None = None
        self._released = self._release_confirmed = False
        self._acquire(request)

    def __enter__(self) -> "Lock":
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        try:
            self.release()
        except LockLost:
            if error is None:
                raise
        except QuorateError as failure:  # Raising would suggest that the block's writes have failed.
            logger.warning("the release of the lock %r is unconfirmed, so it may last until its TTL ends: %s", self.token.lock, failure)

    def __repr__(self) -> str:
        return f"<quorate.Lock {self.token.lock!r}, token {self.token.number}, {self.state.value}>"

    @property
    def state(self) -> LockState:
        """The state by the clock, which is correct even directly after a pause of the process."""
        with self._changed:
            if self._check_lost():
                return LockState.LOST
            if self._released:
                return LockState.RELEASED
            return LockState.IN_DOUBT if boot_time() >= self._session.time_at(DOUBT_AFTER) else LockState.HELD

    @property
    def remaining(self) -> float:
        """The seconds until the lock is lost, unless a renewal succeeds."""
        with self._changed:
            return 0.0 if self._check_lost() or self._released else self._session.time_at(LOST_AFTER) - boot_time()

    def release(self) -> None:
        """Stops the renewals and releases the lock. Raises LockLost if it was lost before.

        If no member answers, the lock ends with its TTL, and you may call release() again.
        """
        with self._changed:
            if self._check_lost():
                assert self._loss is not None
                raise LockLost(self._loss.code, f"the lock {self.token.lock!r} was lost: {self._loss}")
            if self._release_confirmed:
                return
            self._released = True
            self._end()
        self._send_release()
        with self._changed:
            if not self._release_confirmed:
                self._release_confirmed = True
                self._pool.put_back(self._session)

    def _send_release(self) -> None:
        body = {"name": self.token.lock, "session": self._session.lease, "ticket": self._ticket, "call": 0 if self._ticket else self._session.calls}
        self._cluster.call("locks/release", body, Effect.DEDUPLICATED, Limit(self._cluster.limit().deadline, survives_close=True))

    def _acquire(self, request: Json) -> None:
        body = {**request, "session": self._session.lease, "call": self._session.calls}
        try:
            self._start(self._keep_alive)
            # The server enforces the wait, but only while it has a majority.
            wait = request.get("wait_ms", 0 if request.get("no_wait") else math.inf) / 1000
            limit = Limit(self._cluster.limit().deadline + wait, self._ended, is_long_poll=True)
            ticket = self._cluster.call("locks/acquire", body, Effect.REPEATABLE, limit)["ticket"]
            with self._changed:
                # A lock is never handed out while it is in doubt.
                while not self._check_lost() and boot_time() >= self._session.time_at(DOUBT_AFTER):
                    self._changed.wait(CLOCK_POLL_SECONDS)
                if self._loss is not None:
                    raise self._loss
                self._ticket, self.token = int(ticket["ticket"]), Token(self.token.lock, int(ticket["token"]))
                self._changed.notify_all()
        except BaseException as error:
            with self._changed:
                reason = self._loss if isinstance(error, QuorateError) and self._loss else error
                self._released = True
                self._end()
            if isinstance(reason, QuorateError) and reason.code == Code.ALREADY_EXISTS:
                self._pool.put_back(self._session)
                raise LockBusy(reason.code, reason.message) from None
            with contextlib.suppress(QuorateError):  # The request then leaves the queue when its TTL expires.
                self._send_release()
            if isinstance(reason, QuorateError) and reason.code == Code.ABORTED:
                raise Deadlock(reason.code, reason.message) from None
            raise reason from reason.__cause__

    # These three methods require self._changed.

    def _end(self) -> None:
        self._ended.set()
        self._changed.notify_all()

    def _lose(self, reason: QuorateError) -> None:
        """A lost lock is not released, because its holder may still be stopping."""
        if self._loss is None and not self._released:
            self._loss = reason
            self.lost.set()
            self._end()

    def _check_lost(self) -> bool:
        if self._cluster.closed.is_set():
            self._lose(QuorateError(Code.CANCELLED, "the client is closed"))
        elif boot_time() >= self._session.time_at(LOST_AFTER):
            self._lose(Unavailable(Code.UNAVAILABLE, f"{'it' if self._ticket else 'the place in the queue'} could not be renewed within its TTL"))
        return self._loss is not None

    # The remaining methods run on background threads.

    def _start(self, task: Callable[[], None]) -> None:
        threading.Thread(target=task, name=f"quorate lock {self.token.lock}", daemon=True).start()

    def _keep_alive(self) -> None:
        """Starts the renewals when they are due, and reports changes of the state."""
        reported, awaiting_end, member = LockState.HELD, False, self._cluster.current
        self._ended.wait(AWAIT_END_DELAY)
        while True:
            with self._changed:
                state, granted = self.state, self._ticket != 0
                if state is LockState.RELEASED or (state is LockState.LOST and not granted):
                    return
                if state is not LockState.LOST and boot_time() >= self._renew_at:
                    if self._renewing:  # The unanswered renewal stays open, because its member may only be slow.
                        self._cluster.fail_over(member)
                    member, self._renewing = self._cluster.current, True
                    self._renew_at = boot_time() + RETRY_AFTER * self._session.ttl
                    self._start(self._renew)
                if granted and not awaiting_end:
                    awaiting_end = True
                    self._start(self._await_end)
                if not granted or state is reported:
                    self._changed.wait(min(CLOCK_POLL_SECONDS, min(self._renew_at, self._session.time_at(LOST_AFTER)) - boot_time()))
                    continue
            reported = state
            if state is not LockState.HELD:
                logger.warning("the lock %r is %s", self.token.lock, state.value)
            try:
                if self._on_change is not None:
                    self._on_change(state)
            except Exception:
                logger.exception("on_change of the lock %r failed", self.token.lock)
            if state is LockState.LOST:
                return

    def _renew(self) -> None:
        sent_at, session = boot_time(), self._session
        limit = Limit(time.monotonic() + session.ttl, self._ended)
        try:
            if self._ticket:
                body = {"name": self.token.lock, "ticket": self._ticket, "session": session.lease}
                self._cluster.call("locks/renew", body, Effect.REPEATABLE, limit)
            # The acquire may not have arrived yet, so a waiter renews its lease instead of its ticket.
            elif int(self._cluster.call("lease/keepalive", {"ID": session.lease}, Effect.REPEATABLE, limit).get("TTL", 0)) <= 0:
                raise QuorateError(Code.NOT_FOUND, "the session of the lock has ended")
        except QuorateError as error:
            if error.code == Code.NOT_FOUND:
                with self._changed:
                    self._lose(error)
            return
        with self._changed:
            if not self._check_lost() and not self._released and sent_at > session.renewed_at:
                session.renewed_at, self._renewing = sent_at, False
                self._renew_at = session.time_at(RENEW_AFTER)
                self._changed.notify_all()

    def _await_end(self) -> None:
        """Learns at once if an operator breaks the lock."""
        while not self._ended.is_set():
            try:
                body = {"name": self.token.lock, "ticket": self._ticket}
                why = self._cluster.call("locks/await-end", body, Effect.REPEATABLE, Limit(math.inf, self._ended, is_long_poll=True)).get("why", "")
            except QuorateError:
                self._ended.wait(RENEW_AFTER * self._session.ttl)
                continue
            with self._changed:
                self._lose(QuorateError(Code.NOT_FOUND, why))
