"""Finds and keeps connections that work. docs/dev/client-libraries.md has the rules."""
import asyncio
import collections
import contextlib
import itertools
import time
from collections.abc import Awaitable, Callable, Sequence

from ._errors import Code
from ._http import AttemptFailed, Connection, Endpoint
from ._inline import move_to_loop
from ._loop import Backoff, call_soon, is_on_loop, spawn, warn

IDLE_CONNECTIONS_MAX = 32
QUIET_ROUNDS = 7  # About three seconds of refusals, so that an election is not logged.
DIAL_SECONDS_MIN, DIAL_SECONDS_MAX = 1.0, 16.0


class ConnectionPool:
    """Each failover starts a new generation. Connections of an earlier one are not reused, and their failures cause no further failover.

    An inline request may call take() and put_back(), and any thread may call close_idle(). They share the idle list through its atomic
    operations. If a connection becomes idle just as a request begins to wait, the dialer serves that request.
    """

    def __init__(self, endpoints: Sequence[Endpoint], probe: Callable[[Connection], Awaitable[None]]) -> None:
        """`probe` makes a request that needs a majority."""
        self.last_failure = ""
        self.keeps_idle = True
        self._endpoints, self._send_probe = endpoints, probe
        self._generation = 0
        self._dial_seconds = DIAL_SECONDS_MIN
        self._dialer: asyncio.Task[None] | None = None
        self._idle: list[Connection] = []
        self._waiting: list[collections.deque[asyncio.Future[Connection]]] = [collections.deque(), collections.deque()]  # By priority.

    async def take(self, is_long_poll: bool) -> Connection:
        if connection := self._take_idle():
            return connection
        if not is_on_loop():
            await move_to_loop()
            return await self.take(is_long_poll)

        waiter: asyncio.Future[Connection] = asyncio.Future()
        self._waiting[is_long_poll].append(waiter)
        if self._dialer is None or self._dialer.done():
            self._dialer = spawn(self._dial())
        try:
            return await waiter
        except asyncio.CancelledError:
            if not waiter.cancelled():
                self.put_back(waiter.result())
            raise

    async def take_for_renewal(self, attempt: int) -> Connection:
        """Does not wait for the dialer, which may be busy with a frozen member."""
        if attempt == 0 and (connection := self._take_idle()):
            return connection
        endpoint, generation = self._endpoint(attempt), self._generation
        endpoint.failures += attempt > 0
        connection = await endpoint.connect()
        connection.generation = generation
        return connection

    def put_back(self, connection: Connection) -> None:
        if not connection.is_usable() or connection.generation != self._generation:
            connection.close()
        elif any(self._waiting) and not is_on_loop():
            call_soon(lambda: self.put_back(connection))
        elif is_on_loop() and (waiter := self._next_waiter()):
            waiter.set_result(connection)
        elif len(self._idle) < IDLE_CONNECTIONS_MAX:
            self._idle.append(connection)
            if not self.keeps_idle:  # This comes second, because another thread may be closing the pool.
                self.close_idle()
        else:
            connection.close()

    def fail_over(self, generation: int) -> None:
        if generation == self._generation:
            self._endpoint().failures += 1
            self._generation += 1
            self.close_idle()

    def close_idle(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop().close()

    def _endpoint(self, offset: int = 0) -> Endpoint:
        return self._endpoints[(self._generation + offset) % len(self._endpoints)]

    def _take_idle(self) -> Connection | None:
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            if connection.generation == self._generation and connection.is_still_usable():
                return connection
            connection.close()

    def _next_waiter(self) -> asyncio.Future[Connection] | None:
        for queue in self._waiting:
            while queue and queue[0].done():
                queue.popleft()
        return next(itertools.chain(*self._waiting), None)

    async def _dial(self) -> None:
        backoff, failures = Backoff(), 0
        while self._next_waiter():
            generation = self._generation
            if connection := await self._open_probed(self._endpoint()):
                backoff, failures = Backoff(), 0
                connection.generation = self._generation
                self.put_back(connection)
                continue
            self.fail_over(generation)
            failures += 1
            if failures == QUIET_ROUNDS * len(self._endpoints):
                warn("no member serves this client: " + self.last_failure)
            if failures % len(self._endpoints) == 0:
                await backoff.pause()

    async def _open_probed(self, endpoint: Endpoint) -> Connection | None:
        connection = None
        try:
            async with asyncio.timeout(self._dial_seconds):
                started_at = time.monotonic()
                connection = await endpoint.connect()
                await self._probe(connection)
                if not connection.is_usable():  # Some proxies allow one request per connection.
                    connection.close()
                    connection = await endpoint.connect()
        except BaseException as error:
            if connection:
                connection.close()
            if isinstance(error, TimeoutError):
                self._dial_seconds = min(2 * self._dial_seconds, DIAL_SECONDS_MAX)
            elif not isinstance(error, AttemptFailed):
                raise
            self.last_failure = str(error) or f"{endpoint.address} did not answer"
            return None
        self.last_failure = ""
        self._dial_seconds = min(max(4 * (time.monotonic() - started_at), DIAL_SECONDS_MIN), DIAL_SECONDS_MAX)
        return connection

    async def _probe(self, connection: Connection) -> None:
        try:
            await self._send_probe(connection)
        except AttemptFailed as failure:
            if failure.code == Code.UNAVAILABLE:  # Any other refusal shows that the member works.
                raise
