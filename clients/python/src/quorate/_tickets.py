"""Acquires and releases locks on shared sessions. docs/dev/client-libraries.md has the rules."""
import asyncio
import contextlib
import dataclasses
import math
import secrets
import time
from collections.abc import Callable

from ._cluster import Cluster, Request
from ._errors import Code, Deadlock, LockBusy, LockLost, QuorateError, Unavailable, client_closed, is_permanent
from ._loop import Backoff, spawn, warn
from ._session import CLOCK_POLL_SECONDS, LOST_AFTER, RENEW_AFTER, RETRY_AFTER, LockState, Session, boot_time, checked_ttl
from ._values import Json, Token

AWAIT_END_DELAY = 0.01  # A lock that is released within this time is never awaited.
AWAIT_END_REFRESH_SECONDS = 1.0
AWAITED_TICKETS_MAX = 1000


@dataclasses.dataclass(frozen=True)
class LockOptions:
    name: str
    ttl: int
    owner: str = ""
    shared: bool = False
    permits: int | None = None
    max_hold: float = math.inf
    partitions: int | None = None

    def __post_init__(self) -> None:
        checked_ttl(self.ttl)
        if isinstance(self.name, bytes) or isinstance(self.owner, bytes):
            raise TypeError("the name, owner and value of a lock are text")
        if self.shared and self.permits is not None:
            raise ValueError("a lock is either shared or a semaphore")
        if not self.max_hold > 0:
            raise ValueError("the longest hold must be positive")

    def body(self, wait: float) -> Json:
        body: Json = {"name": self.name, "owner": self.owner, "mode": "SHARED" if self.shared else "EXCLUSIVE"}
        if self.permits is not None:
            body |= {"mode": "SEMAPHORE", "places": self.permits}
        if self.partitions is not None:
            body |= {"mode": "PARTITIONED", "places": self.partitions}
        if wait != math.inf:
            body |= {"wait_ms": math.ceil(wait * 1000)} if wait > 0 else {"no_wait": True}
        return body


def is_refusal(answer: asyncio.Future[QuorateError | None]) -> bool:
    error = answer.result() if answer.done() and not answer.cancelled() else None
    return error is not None and is_permanent(error)


class Tickets:
    """The sessions and the open requests for locks of one client."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.is_closing = False
        self.waiting: set[Ticket] = set()
        self._sessions: dict[int, Session] = {}  # By TTL.
        self._grants: dict[int, asyncio.Task[Session]] = {}
        self._held: dict[Session, dict[int, Ticket]] = {}
        self._unconfirmed: dict[asyncio.Task[None], tuple[str, asyncio.Future[QuorateError | None]]] = {}  # With the lock and the first answer.

    @property
    def was_used(self) -> bool:
        return bool(self._sessions)

    async def session(self, ttl: int) -> Session:
        if ttl not in self._sessions or not self._sessions[ttl].is_reusable():
            if ttl not in self._grants or self._grants[ttl].done():
                self._grants[ttl] = spawn(Session.grant(self.cluster, ttl))
            self._sessions[ttl] = await asyncio.shield(self._grants[ttl])
        return self._sessions[ttl]

    def start_release(self, session: Session, path: str, body: Json) -> asyncio.Future[QuorateError | None]:
        first_answer: asyncio.Future[QuorateError | None] = asyncio.Future()
        task = spawn(session.send_until_confirmed(path, body, first_answer))
        self._unconfirmed[task] = (body.get("name", ""), first_answer)
        task.add_done_callback(self._unconfirmed.pop)
        return first_answer

    async def wait_for_releases(self, name: str | None = None) -> bool:
        """Waits at most the client's timeout, and returns whether that was enough. It does not wait for releases that were refused."""
        deadline = time.monotonic() + self.cluster.timeout
        pending = {task: answer for task, (lock, answer) in self._unconfirmed.items() if name in (None, lock)}
        while tasks := [task for task, answer in pending.items() if not task.done() and not is_refusal(answer)]:
            if time.monotonic() >= deadline:
                return False
            await asyncio.wait(tasks, timeout=CLOCK_POLL_SECONDS)
        return True

    def add_holder(self, session: Session, ticket: "Ticket") -> None:
        if session not in self._held:
            self._held[session] = {}
            spawn(self._monitor(session))
        self._held[session][ticket.id] = ticket

    def remove_holder(self, session: Session, ticket: "Ticket") -> None:
        self._held.get(session, {}).pop(ticket.id, None)

    async def _monitor(self, session: Session) -> None:
        """Learns if an operator breaks one of the session's locks."""
        held = self._held[session]
        polling = spawn(self._poll(session, held))
        while held:
            seen = dict(held)
            await asyncio.sleep(AWAIT_END_DELAY)
            tickets = [ticket for ticket in seen.values() if ticket.id in held]
            if not tickets:
                continue
            request = spawn(self._await_end(tickets[:AWAITED_TICKETS_MAX]))
            while not request.done():
                await asyncio.wait([request], timeout=AWAIT_END_REFRESH_SECONDS)
                if not held or held.keys() - seen.keys():
                    break
            request.cancel()
        polling.cancel()
        del self._held[session]

    async def _await_end(self, tickets: list["Ticket"]) -> None:
        first, *others = ({"name": ticket.token.lock, "ticket": ticket.id} for ticket in tickets)
        try:
            ended = await self.cluster.send(Request("locks/await-end", {**first, "others": others}, deadline=math.inf, is_long_poll=True))
        except QuorateError:
            await asyncio.sleep(AWAIT_END_REFRESH_SECONDS)
            return
        for ticket in tickets:
            if ticket.id == int(ended["ticket"]):
                ticket.lose(QuorateError(Code.NOT_FOUND, ended.get("why", "")))

    async def _poll(self, session: Session, held: dict[int, "Ticket"]) -> None:
        """Checks the locks that await-end does not cover."""
        while True:
            await asyncio.sleep(RENEW_AFTER * session.ttl)
            for ticket in list(held.values())[AWAITED_TICKETS_MAX:]:
                with contextlib.suppress(QuorateError):
                    if not (await self.cluster.call("locks/check", {"name": ticket.token.lock, "token": ticket.token.number})).get("holds"):
                        ticket.lose(QuorateError(Code.NOT_FOUND, "its ticket has ended"))


class Ticket:
    """One request for a lock. Any thread may create it. After the grant, any thread may read `token`, and call state() and remaining()."""

    def __init__(self, tickets: Tickets, options: LockOptions, on_change: Callable[[LockState], None], thread: int = 0) -> None:
        self.id, self.token = 0, Token(options.name, 0)
        self._tickets, self._options, self._on_change = tickets, options, on_change
        self._thread = thread or secrets.randbits(62) + 1  # With zero, the server would take the whole session for one thread.
        self._session: Session  # Set together with the call number.
        self._call = 0  # Not zero while the cluster may have the request.
        self._attempt: asyncio.Task[None] | None = None
        self._hold_until = math.inf
        self._hold_timer: asyncio.TimerHandle | None = None
        self._loss: QuorateError | None = None
        self._is_released = self._is_confirmed = False
        self._reported = LockState.HELD

    def state(self) -> LockState:
        if self._current_loss():
            return LockState.LOST
        return LockState.RELEASED if self._is_released else self._session.state()

    def remaining(self) -> float:
        return 0.0 if self._is_released or self._current_loss() else min(self._session.time_at(LOST_AFTER), self._hold_until) - boot_time()

    def reference(self) -> Json:
        """Returns the fields that name the ticket in a request."""
        return {"name": self.token.lock, "session": self._session.lease, "ticket": self.id}

    def check_not_lost(self) -> None:
        if loss := self._current_loss():
            raise LockLost(loss.code, f"the lock {self.token.lock!r} was lost: {loss}")

    async def acquire(self, wait: float) -> None:
        if self._tickets.is_closing:
            raise client_closed()
        self._loss, self._attempt = None, spawn(self._request(wait))
        self._tickets.waiting.add(self)
        try:
            await self._attempt
            if self._loss:
                raise self._loss
        except BaseException as error:
            self._withdraw()
            caller = asyncio.current_task()
            if isinstance(error, asyncio.CancelledError) and self._loss and caller and not caller.cancelling():
                raise self._loss from None  # The loss has cancelled the attempt.
            raise
        finally:
            self._tickets.waiting.discard(self)

    async def acquire_with_retries(self, wait: float) -> None:
        """Also joins the queue again after an outage or a lost place."""
        deadline, backoff = time.monotonic() + wait, Backoff()
        while True:
            try:
                return await self.acquire(deadline - time.monotonic())
            except QuorateError as error:
                if is_permanent(error) or isinstance(error, (LockBusy, Deadlock)) or self._tickets.is_closing or time.monotonic() >= deadline:
                    raise
                warn(f"the lock {self.token.lock!r} will be requested again: {error}")
            await backoff.pause()

    async def release(self) -> None:
        if self._tickets.cluster.is_inherited:
            self.check_not_lost()
            return
        is_repeated = self._is_released
        answer = self.abandon()
        self.check_not_lost()
        if is_repeated and not self._is_confirmed:
            answer = self._tickets.start_release(self._session, "locks/release", self._release_body())
        if answer and (error := await answer):
            raise error
        self._is_confirmed = True

    def abandon(self) -> asyncio.Future[QuorateError | None] | None:
        """Starts the release or the withdrawal. The holder must have stopped."""
        if self.id and (loss := self._current_loss()):
            self.lose(loss)
        self._is_released = True
        return self._withdraw()

    def lose(self, reason: QuorateError) -> None:
        """A lost lock is not released, because its holder may still be stopping."""
        if self._loss or self._is_released:
            return
        self._loss = reason
        if self in self._tickets.waiting:
            self._withdraw()
            return
        self._leave_session()
        self._session.is_retired = self._session.is_retired or reason.code == Code.NOT_FOUND  # Somebody may have revoked the lease.
        self._report(LockState.LOST)

    def _report(self, state: LockState) -> None:
        if state is not self._reported:
            self._reported = state
            self._on_change(state)
            warn(f"the lock {self.token.lock!r} is {state.value}")

    def _current_loss(self) -> QuorateError | None:
        if self._loss or self._is_released:
            return self._loss
        if boot_time() >= self._hold_until:
            return QuorateError(Code.DEADLINE_EXCEEDED, "its longest hold has passed")
        return self._session.loss()

    def _on_session_change(self) -> None:
        state = self._session.state()
        if loss := self._current_loss():
            self.lose(loss)
        elif self.id:
            self._report(state)

    async def _request(self, wait: float) -> None:
        cluster = self._tickets.cluster
        if not await self._tickets.wait_for_releases(self.token.lock):  # The request would wait for its own predecessor.
            raise Unavailable(Code.UNAVAILABLE, "no member has confirmed the last release of this lock")
        session = self._session = await self._tickets.session(int(self._options.ttl))
        session.calls += 1
        self.id, self._call, self._hold_until = 0, session.calls, math.inf
        session.add_user(self._on_session_change)
        body = {**self._options.body(wait), "thread": self._thread, "session": session.lease, "call": self._call}
        # The server enforces the wait, but only while it has a majority. All acquires share a queue, which keeps their call numbers in order.
        request = Request("locks/acquire", body, deadline=time.monotonic() + cluster.timeout + max(wait, 0), is_long_poll=True)
        try:
            granted = (await cluster.send(request))["ticket"]
        except QuorateError as error:
            if error.code == Code.ALREADY_EXISTS or (is_permanent(error) and not request.uncertain and not request.was_repeated):
                self._leave_session()
                self._call = 0
            if error.code == Code.ALREADY_EXISTS:
                raise LockBusy(error.code, error.message) from None
            if error.code == Code.ABORTED:
                raise Deadlock(error.code, error.message) from None
            session.is_retired = session.is_retired or error.code == Code.NOT_FOUND
            raise
        while session.state() is not LockState.HELD:  # A lock is never handed out while it is in doubt.
            await asyncio.sleep(CLOCK_POLL_SECONDS)
        self.id, self.token = int(granted["ticket"]), Token(self.token.lock, int(granted["token"]))
        self._tickets.add_holder(session, self)
        if self._options.max_hold != math.inf:
            self._hold_until = boot_time() + self._options.max_hold
            self._hold_timer = asyncio.get_running_loop().call_later(self._options.max_hold, self._end_hold)

    def _end_hold(self) -> None:
        self._hold_until = 0
        self._on_session_change()
        # The holder gets as much time to stop as after the loss of a session.
        self._hold_timer = asyncio.get_running_loop().call_later(RETRY_AFTER * self._session.ttl, self._withdraw)

    def _leave_session(self) -> None:
        self._session.remove_user(self._on_session_change)
        self._tickets.remove_holder(self._session, self)

    def _release_body(self) -> Json:
        return {**self.reference(), "call": 0 if self.id else self._call}

    def _withdraw(self) -> asyncio.Future[QuorateError | None] | None:
        if self._attempt:
            self._attempt.cancel()
        if self._hold_timer:
            self._hold_timer.cancel()
        if not self._call:
            return None
        self._leave_session()
        body, self._call = self._release_body(), 0
        return None if self.id and self._session.loss() else self._tickets.start_release(self._session, "locks/release", body)
