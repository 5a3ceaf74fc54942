"""Recipes that run in the background until they or their client are closed. clients/README.md states their guarantees."""
import asyncio
import contextlib
import contextvars
import dataclasses
import math
import random
import re
import threading
import time
from collections.abc import Callable
from typing import Self

from ._core import Core
from ._errors import Code, Compacted, OutcomeUnknown, QuorateError, Unavailable, client_closed, is_permanent
from ._loop import Backoff, call_soon, clean_up, in_thread, logger, run, spawn, warn
from ._session import LockState, Session, checked_ttl
from ._tickets import LockOptions, Ticket
from ._values import Data, Token, encode, key_range, revision_of
from ._watch import WatchStream

# A function that closes its own recipe or client must not wait for itself.
running_recipe: contextvars.ContextVar["Recipe | None"] = contextvars.ContextVar("running_recipe", default=None)


@dataclasses.dataclass(frozen=True)
class Turn:
    """The argument of a function that Client.lead() or Client.once_per() runs."""

    token: Token
    stop: threading.Event  # Set when the function should return.
    period_start: float = 0.0  # For once_per(), in seconds since 1970.


class Recipe:
    """A running recipe. As a context manager, it is closed on exit. Its public methods are thread-safe."""

    def __init__(self, core: Core, name: Data) -> None:
        self._core, self._name = core, name
        self._task: asyncio.Task[None] | None = None
        self._is_ready = False  # From then on, no error ends the recipe.
        self._last_error = "no member answered"
        self._ready_or_ended = asyncio.Event()
        self._backoff = Backoff()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops the recipe, waits for its function, and releases what it holds."""
        if not self._core.cluster.is_inherited:
            clean_up(self._close(wait=running_recipe.get() is not self))

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the recipe has ended, and returns whether it has. Raises the refusal that ended it, if any."""
        self._core.cluster.check_process()
        return run(self._wait(timeout))

    def _start_blocking(self, timeout: float | None) -> Self:
        try:
            run(self._start(timeout))
        except BaseException:
            call_soon(self._cancel)
            raise
        return self

    async def _start(self, timeout: float | None) -> None:
        """With a timeout, waits until the recipe is ready."""
        if self._core.tickets.is_closing:
            raise client_closed()
        self._task = spawn(self._repeat())
        self._core.recipes.add(self._task)
        self._task.add_done_callback(self._core.recipes.discard)
        self._task.add_done_callback(lambda _: self._ready_or_ended.set())
        if timeout is None:
            return
        try:
            async with asyncio.timeout(timeout):
                await self._ready_or_ended.wait()
        except TimeoutError:
            raise Unavailable(Code.DEADLINE_EXCEEDED, "timed out: " + (self._core.cluster.pool.last_failure or self._last_error)) from None
        if not self._is_ready:
            await self._wait(None)
            raise client_closed()

    def _set_ready(self) -> None:
        self._is_ready = True
        self._ready_or_ended.set()

    def _cancel(self) -> None:
        if self._task and not self._task.cancelling():  # A second cancellation would end the wait for the function.
            self._task.cancel()

    async def _close(self, wait: bool) -> None:
        self._cancel()
        if self._task and wait:
            await asyncio.wait([self._task])
            await self._core.tickets.wait_for_releases()

    async def _wait(self, timeout: float | None) -> bool:
        assert self._task is not None
        await asyncio.wait([self._task], timeout=timeout)
        if self._task.done() and not self._task.cancelled():
            self._task.result()
        return self._task.done()

    async def _repeat(self) -> None:
        while True:
            try:
                await self._run_once()
                self._backoff = Backoff()
            except QuorateError as error:
                self._last_error = error.message
                ends = is_permanent(error) and not self._is_ready
                warn(f"the recipe for {self._name!r} {'has ended' if ends else 'will try again'}: {error}")
                if ends:
                    raise
                await self._backoff.pause()

    async def _run_once(self) -> None:
        raise NotImplementedError


class Job:
    """Runs the application's function on a thread of its own."""

    def __init__(self, function: Callable[[Turn], object]) -> None:
        if asyncio.iscoroutinefunction(function):
            raise TypeError("a coroutine function needs quorate.aio.Client")
        self._function = function

    def start(self, recipe: Recipe, turn: Turn) -> asyncio.Future[None]:
        def call() -> None:
            running_recipe.set(recipe)
            try:
                self._function(turn)
            except BaseException:
                logger.exception("the function for %r failed", turn.token.lock)
        return in_thread(call)

    def cancel(self) -> None:
        """A thread can only be asked to stop, through Turn.stop."""


class Lead(Recipe):
    _stops_in_doubt = True

    def __init__(self, core: Core, options: LockOptions, job: Job) -> None:
        super().__init__(core, options.name)
        self._options, self._job = options, job

    async def _run_once(self) -> None:
        await self._take_turn()
        await asyncio.sleep(random.uniform(0.5, 1))  # A function that fails at once must not flood the cluster.

    async def _claim(self, token: Token) -> float | None:
        """Returns Turn.period_start, or None if the function must not run."""
        return 0.0

    async def _take_turn(self) -> None:
        def on_change(state: LockState) -> None:
            if not stop.is_set() and (state is LockState.LOST or self._stops_in_doubt):
                stop.set()
                self._job.cancel()
        stop, done = threading.Event(), None
        ticket = Ticket(self._core.tickets, self._options, on_change)
        await ticket.acquire(math.inf)
        try:
            period_start = await self._claim(ticket.token)
            if period_start is not None and not stop.is_set():
                done = self._job.start(self, Turn(ticket.token, stop, period_start))
                await asyncio.wait([done])
        finally:
            on_change(LockState.LOST)
            if done and not done.done():
                await asyncio.wait([done])
            ticket.abandon()


class OncePer(Lead):
    """The key with the lock's name has the start of the last claimed period in milliseconds, and the token of the claim."""

    _stops_in_doubt = False  # Nobody would repeat the run.

    def __init__(self, core: Core, options: LockOptions, job: Job, period: float) -> None:
        if not 1 <= period < math.inf:
            raise ValueError("a period is at least one second")
        super().__init__(core, options, job)
        self._period_ms = round(period * 1000)

    def _period_start(self) -> int:
        return time.time_ns() // 1_000_000 // self._period_ms * self._period_ms

    async def _read_claim(self) -> tuple[int, int, int]:
        """Returns the period's start, the token and the key's mod revision."""
        item = await self._core.get(self._name)
        if item is None:
            return -1, 0, 0
        if not (claim := re.fullmatch(rb"(\d{1,19}) (\d{1,19})", item.value)):
            raise QuorateError(Code.INVALID_ARGUMENT, f"the key {self._name!r} holds something other than the last run of a job")
        return int(claim[1]), int(claim[2]), item.mod_revision

    async def _run_once(self) -> None:
        start = self._period_start()
        claimed, _, _ = await self._read_claim()
        if claimed < start:
            await self._take_turn()
            return
        if claimed > start + self._period_ms:
            warn(f"the job {self._name!r} is claimed for a future period, so a clock is wrong")
        while self._period_start() == start:  # The wall clock may be set meanwhile.
            await asyncio.sleep(min(1, (start + self._period_ms) / 1000 - time.time()))

    async def _claim(self, token: Token) -> float | None:
        while True:
            try:
                claimed, claimed_by, revision = await self._read_claim()
                if claimed_by == token.number:
                    return claimed / 1000
                start = self._period_start()
                if claimed >= start:
                    return None
                if await self._core.compare_and_swap(self._name, revision, f"{start} {token.number}", str(token)):
                    return start / 1000
            except (OutcomeUnknown, Unavailable):
                await self._backoff.pause()


class Registration(Recipe):
    """A key that exists while this process lives."""

    def __init__(self, core: Core, key: Data, value: Data, ttl: int) -> None:
        """For use by Client only."""
        super().__init__(core, key)
        self._put, self._ttl = {"key": encode(key), "value": encode(value)}, checked_ttl(ttl)
        self._written_in: Session | None = None

    @property
    def is_registered(self) -> bool:
        session = self._written_in
        return session is not None and not session.loss()

    async def _run_once(self) -> None:
        def on_change() -> None:
            if session.loss():
                keeping.cancel()
        session = await Session.grant(self._core.cluster, self._ttl)
        keeping = spawn(self._keep_key(session))
        session.add_user(on_change)
        try:
            await asyncio.wait([keeping])
            if loss := session.loss():
                raise loss
            keeping.result()
        finally:
            self._written_in = None
            keeping.cancel()
            session.remove_user(on_change)
            if not session.loss():  # Otherwise the key may as well last until the next lease takes it over.
                self._core.tickets.start_release(session, "lease/revoke", {"ID": session.lease})

    async def _keep_key(self, session: Session) -> None:
        cluster = self._core.cluster
        while True:
            # Repeating this put is safe, because it fails once its lease has ended.
            written = await cluster.call("kv/put", {**self._put, "lease": session.lease}, deadline=math.inf)
            # Only deletions count, or two processes with the same key would overwrite each other endlessly.
            deletions = WatchStream(cluster, {**key_range(self._name, False), "filters": ["NOPUT"]}, revision_of(written) + 1)
            try:
                await deletions.open(math.inf)
                self._written_in = session
                self._set_ready()
                with contextlib.suppress(Compacted):
                    await deletions.wait_for_events()
            finally:
                deletions.close()
            self._written_in = None
