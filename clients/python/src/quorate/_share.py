"""Runs a function for each partition that the server gives to this worker. docs/dev/client-libraries.md has the rules."""
import asyncio
import contextlib
import math
import threading

from ._cluster import Effect, Request
from ._core import Core
from ._errors import Code, QuorateError, error_for, is_permanent
from ._http import AttemptFailed, Connection
from ._loop import Backoff, spawn
from ._recipes import Job, LockRecipe, Runner, pause_after_function
from ._session import LockState
from ._tickets import LockOptions, Ticket
from ._values import Json, Token


class PartitionToken(Token):
    """The fencing token of one partition. It equals the plain Token with its lock and number, and a copy or a pickle is that Token.

    Attributes:
        stop: An event that is set when the partition's function should return, like Turn.stop.
    """

    stop: threading.Event

    def __init__(self, lock: str, number: int, stop: threading.Event) -> None:
        super().__init__(lock, number)
        object.__setattr__(self, "stop", stop)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Token) and (self.lock, self.number) == (other.lock, other.number)

    __hash__ = Token.__hash__

    def __reduce__(self) -> tuple[type[Token], tuple[str, int]]:
        return Token, (self.lock, self.number)


class Share(LockRecipe):
    """One of the workers that share the partitions of a name. It is WORKING while it hears from the server, even without a partition."""

    _stops_at = (LockState.IN_DOUBT, LockState.LOST)

    def __init__(self, core: Core, options: LockOptions, job: Job) -> None:
        """For use by Client only."""
        super().__init__(core, options, job)
        self._following: asyncio.Task[None] | None = None
        self._is_connected = False
        self._running: dict[asyncio.Task[None], int] = {}  # The partition of each task.

        # The state of the current ticket.
        self._stack: list[tuple[int, asyncio.Task[None]]] = []  # The partitions that the server has not asked back, by rising token.
        self._highest_token = 0
        self._is_leaving = False
        self._unreleased: list[int] = []  # The tokens to give back, whose functions have returned.
        self._has_unreleased = asyncio.Event()

    def partitions(self) -> list[int]:
        """Returns the sorted numbers of the partitions that run now. A partition runs until its function has stopped as asked."""
        self._core.cluster.check_process()
        return sorted(self._running.copy().values())

    def _is_working(self) -> bool:
        return self._is_connected and super()._is_working()

    def _stop_functions(self) -> None:
        super()._stop_functions()
        if self._following:
            self._following.cancel()

    async def _run_once(self) -> None:
        async with self._holding_lock() as ticket:
            self._highest_token, self._is_leaving, self._unreleased = 0, False, []
            self._has_unreleased.clear()
            releasing = spawn(self._release_partitions(ticket))
            following = self._following = spawn(self._follow(ticket))
            try:
                await asyncio.wait([following])
            finally:
                self._stop_functions()
                self._is_connected, self._is_leaving = False, True
                self._has_unreleased.set()  # The server must learn of the leaving even if no function returns.
                while self._stack:
                    self._give_back(*self._stack.pop())
                try:
                    await self._wait_for_functions()
                finally:
                    await self._wait_for_functions()  # Closing the recipe must not end the wait.
                    releasing.cancel()

            if following.done() and not following.cancelled():
                following.result()
            ticket.check_not_lost()
        await pause_after_function()

    async def _wait_for_functions(self) -> None:
        if self._running:
            await asyncio.wait(self._running)

    async def _follow(self, ticket: Ticket) -> None:
        """Opens the stream again after each failure. The functions keep running meanwhile, because the session still holds their partitions."""
        backoff = Backoff()
        while True:
            try:
                await self._read_stream(ticket)
            except QuorateError as error:
                if error.code == Code.NOT_FOUND:
                    ticket.lose(error)
                    return
                if is_permanent(error):
                    raise
                if self._is_connected:
                    backoff = Backoff()
                self._is_connected = False
                self._report_failure(error)
            await backoff.pause()

    async def _read_stream(self, ticket: Ticket) -> None:
        """Applies the server's messages until the stream fails."""
        def take_over(connection: Connection, _: Json) -> None:
            connections.append(connection)

        cluster = self._core.cluster
        connections: list[Connection] = []
        body = {"name": self._options.name, "ticket": ticket.id, "after_token": self._highest_token}
        message = await cluster.send(Request("locks/follow-partitions", body, deadline=math.inf, is_long_poll=True, on_stream=take_over))
        with contextlib.closing(connections[0]) as connection:
            self._is_connected = True
            try:
                while True:
                    self._set_working()
                    self._apply(message)
                    message = await connection.receive(whole=False)
            except AttemptFailed as failure:
                if failure.code == Code.UNAVAILABLE:
                    cluster.pool.fail_over(connection.generation)
                # Only the next request can tell a refusal from a login that has expired.
                raise error_for(Code.NOT_FOUND if failure.code == Code.NOT_FOUND else Code.UNAVAILABLE, failure.message) from None

    def _apply(self, changes: Json) -> None:
        for granted in changes.get("granted", ()):
            number, token = int(granted.get("number", 0)), int(granted["token"])
            task = spawn(self._run_partition(number, token))
            task.add_done_callback(self._running.pop)
            self._running[task], self._highest_token = number, token
            self._stack.append((token, task))

        stop_from = int(changes.get("stop_from", 0))
        while stop_from and self._stack and self._stack[-1][0] >= stop_from:
            self._give_back(*self._stack.pop())

    def _give_back(self, token: int, task: asyncio.Task[None]) -> None:
        def on_stopped(_: object) -> None:
            self._unreleased.append(token)
            self._has_unreleased.set()
        task.cancel()  # A task that has not begun never starts its function.
        task.add_done_callback(on_stopped)

    async def _run_partition(self, number: int, token: int) -> None:
        runner = Runner(self, self._job, self._runner.stop.is_set)
        while not runner.stop.is_set():
            try:
                await runner.call(number, PartitionToken(self._options.name, token, runner.stop))
            except RuntimeError as error:
                self._report_failure(QuorateError(Code.RESOURCE_EXHAUSTED, f"a partition has no thread: {error}"))
            if not runner.stop.is_set():
                await pause_after_function()

        # The function has seen a doubt on the clock. A renewal may have ended it before the session's timer saw it, but a stop is final.
        self._stop_functions()

    async def _release_partitions(self, ticket: Ticket) -> None:
        """Sends one request at a time, for all functions that have returned meanwhile."""
        backoff = Backoff()
        while await self._has_unreleased.wait():
            self._has_unreleased.clear()
            tokens = self._unreleased.copy()
            body = {**ticket.reference(), "tokens": tokens, "leaving": self._is_leaving, "after_token": self._highest_token}
            try:
                await self._core.cluster.call("locks/release-partitions", body, Effect.DEDUPLICATED)
            except QuorateError as error:
                self._report_failure(error)
                await backoff.pause()
                self._has_unreleased.set()
                continue

            del self._unreleased[:len(tokens)]
            backoff = Backoff()
            if self._is_connected:
                self._set_working()
