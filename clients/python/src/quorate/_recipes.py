"""Recipes that run in the background until they or their client are closed. clients/README.md states their guarantees."""
import asyncio
import contextlib
import contextvars
import dataclasses
import enum
import math
import random
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable
from typing import Self

from ._core import Core
from ._errors import Code, LockBusy, QuorateError, Unavailable, client_closed, is_permanent
from ._loop import Backoff, call_soon, clean_up, in_thread, logger, run, spawn, warn
from ._session import LockState
from ._threads import ClockEvent, gevent_hub
from ._tickets import LockOptions, Ticket
from ._values import Data, Token

STEADY_SECONDS = 1.0  # After a recipe has run for this long, its pauses begin again with the shortest.
# A function that closes its own recipe or client must not wait for itself.
running_recipe: contextvars.ContextVar["Recipe | None"] = contextvars.ContextVar("running_recipe", default=None)


@dataclasses.dataclass(frozen=True)
class Turn:
    """The argument of a function that Client.lead() or Client.once_per() runs."""

    token: Token
    stop: threading.Event  # Set when the function should return. Asking it reads the clock, so it is right directly after a pause.
    period_start: float = 0.0  # For once_per(), in seconds since 1970.


class RecipeState(enum.Enum):
    STARTING = "starting"
    WORKING = "working"  # This includes waiting for the leadership, or for the next period.
    RETRYING = "retrying"
    ENDED = "ended"


class Recipe:
    """A running recipe. As a context manager, it is closed on exit. Its public methods are thread-safe.

    Attributes:
        error: The failure that the recipe is retrying, or that has ended it.
    """

    _may_end_on_refusal = False  # Whether Client's end_recipes_on_refusal concerns it.

    def __init__(self, core: Core, name: Data) -> None:
        self._core, self._name = core, name
        self._task: asyncio.Task[None] | None = None
        self.error: QuorateError | None = None
        self._is_ready = False  # From then on, no error ends the recipe.
        self._ready_or_ended = asyncio.Event()
        self._backoff = Backoff()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def state(self) -> RecipeState:
        """A readiness probe should pass only in the state WORKING."""
        if self._core.cluster.is_inherited or (self._task and self._task.done()):
            return RecipeState.ENDED
        if not self._is_ready:
            return RecipeState.STARTING
        return RecipeState.WORKING if self.error is None and self._is_working() else RecipeState.RETRYING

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

        # Without a waiter, gevent would take a greenlet that waits for the recipe's function for a deadlock.
        if gevent_hub() is not None:
            sys.modules["gevent"].spawn(lambda: run(self._wait_for_end()))
        return self

    async def _wait_for_end(self) -> None:
        with contextlib.suppress(QuorateError):
            await self._wait(None)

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
            reason = self._core.cluster.pool.last_failure or self.error or "no member answered"
            raise Unavailable(Code.DEADLINE_EXCEEDED, f"timed out: {reason}") from None
        if not self._is_ready:
            await self._wait(None)
            raise client_closed()

    def _is_working(self) -> bool:
        return True

    def _set_working(self) -> None:
        self._is_ready, self.error = True, None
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
            started_at = time.monotonic()
            try:
                await self._run_once()
            except QuorateError as error:
                opts_out = self._may_end_on_refusal and self._core.ends_recipes_on_refusal
                ends = is_permanent(error) and (not self._is_ready or opts_out)
                self._report_failure(error, ends)
                if ends:
                    raise

                if time.monotonic() - started_at > STEADY_SECONDS:
                    self._backoff = Backoff()
                await self._backoff.pause()

    def _report_failure(self, error: QuorateError, ends: bool = False) -> None:
        if ends or str(error) != str(self.error):
            warn(f"the recipe for {self._name!r} {'has ended' if ends else 'will try again'}: {error}")
        self.error = error

    async def _run_once(self) -> None:
        raise NotImplementedError


class Job:
    """Runs the application's function on a thread of its own."""

    def __init__(self, function: Callable[..., object]) -> None:
        if asyncio.iscoroutinefunction(function):
            raise TypeError("a coroutine function needs quorate.aio.Client")
        self._function = function

    def start(self, recipe: Recipe, arguments: tuple[object, ...]) -> tuple[asyncio.Future[bool], Callable[[], None]]:
        """Returns a future that says whether the function has returned without an exception, and a function that cancels the call."""
        def call() -> bool:
            running_recipe.set(recipe)
            try:
                self._function(*arguments)
            except BaseException:
                logger.exception("the function for %r failed", recipe._name)
                return False
            return True
        return in_thread(call), lambda: None  # A thread can only be asked to stop, through its event.


class Runner:
    """Calls the application's function for one token, one call at a time, and tells it to stop."""

    def __init__(self, recipe: Recipe, job: Job, must_stop: Callable[[], bool]) -> None:
        self.stop = ClockEvent(must_stop)
        self._recipe, self._job = recipe, job
        self._cancel_call: Callable[[], None] = lambda: None

    def tell_to_stop(self) -> None:
        self.stop.set()
        self._cancel_call()

    async def call(self, *arguments: object) -> bool:
        """Returns whether the function has succeeded. If this is cancelled, it stops the function and waits for it."""
        if self.stop.is_set():
            return False
        done, self._cancel_call = self._job.start(self._recipe, arguments)
        try:
            return await asyncio.shield(done)
        except asyncio.CancelledError:
            self.tell_to_stop()
            await asyncio.wait([done])
            raise


async def pause_after_function() -> None:
    """A function that fails at once must not flood the cluster."""
    await asyncio.sleep(random.uniform(0.5, 1))


class LockRecipe(Recipe):
    """Runs the application's function under a lock."""

    _may_end_on_refusal = True
    _stops_at: tuple[LockState, ...]

    def __init__(self, core: Core, options: LockOptions, job: Job) -> None:
        super().__init__(core, options.name)
        self._options, self._job = options, job
        self._ticket: Ticket | None = None  # Set while the lock is held.
        self._runner: Runner  # Each grant has a new one.

    def _is_working(self) -> bool:
        ticket = self._ticket
        # A run may release its lock between these two reads.
        return ticket is None or ticket.state() in (LockState.HELD, LockState.RELEASED)

    @contextlib.asynccontextmanager
    async def _holding_lock(self) -> AsyncIterator[Ticket]:
        def on_change(state: LockState) -> None:
            if state in self._stops_at and self._ticket is ticket:
                self._stop_functions()

        # A waiter hears nothing, so an attempt without a wait first shows whether the cluster accepts it.
        ticket = Ticket(self._core.tickets, self._options, on_change)
        try:
            await ticket.acquire(0)
        except LockBusy:
            self._set_working()
            await ticket.acquire(math.inf)

        self._ticket, self._runner = ticket, Runner(self, self._job, lambda: ticket.state() in self._stops_at)
        try:
            yield ticket
        finally:
            self._ticket = None
            self._runner.stop.set()
            ticket.abandon()

    def _stop_functions(self) -> None:
        self._runner.tell_to_stop()

    async def _run_job(self, token: Token, period_start: float = 0.0) -> bool:
        self._set_working()
        return await self._runner.call(Turn(token, self._runner.stop, period_start))


class Lead(LockRecipe):
    _stops_at = (LockState.IN_DOUBT, LockState.LOST)

    async def _run_once(self) -> None:
        async with self._holding_lock() as ticket:
            await self._run_job(ticket.token)
            ticket.check_not_lost()
        await pause_after_function()
