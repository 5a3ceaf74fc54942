"""The client for asyncio. A wait costs no thread, and locks are renewed even while the application's loop is busy.

    async with client.lock("billing") as lock:
        await client.put("billing/total", "12", fence=lock.token)

The methods are those of quorate.Client. Cancelling a task withdraws its request for a lock. A cancelled write may still take effect.
"""
import asyncio
import concurrent.futures
import contextlib
import math
import os
import ssl
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from . import _client
from ._cache import Cache, Group
from ._cluster import Credentials
from ._draft import Draft, transact
from ._errors import Code, Deadlock, LockBusy
from ._inline import run_inline_async
from ._lock import OnChange, end_block, pop_hold
from ._loop import call_soon, clean_up, in_thread, logger, run_async
from ._once_per import OncePer
from ._recipes import Job, Lead, Recipe, Turn, running_recipe
from ._registration import Registration
from ._scan import AsyncScan
from ._services import OnInstances, ServiceFollower, ServiceRegistration
from ._session import LockState
from ._share import PartitionToken, Share
from ._tickets import LockOptions, Ticket, Tickets
from ._values import Data, Event, Fence, KeyValue, Leader, Listing, Token, decode_listing, fence_text, key_range
from ._watch import WatchStream

__all__ = ["AsyncScan", "Client", "Lock", "Mutex"]
T = TypeVar("T")
R = TypeVar("R", bound=Recipe)


def _on_this_loop(function: Callable[[T], object]) -> Callable[[T], None]:
    def schedule(value: T) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(function, value)
    if asyncio.iscoroutinefunction(function):
        raise TypeError("on_change must be an ordinary function, which may start a task")
    loop = asyncio.get_running_loop()
    return schedule


@contextlib.asynccontextmanager
async def _running(recipe: R, timeout: float | None) -> AsyncIterator[R]:
    try:
        await run_async(recipe._start(timeout))
        yield recipe
    finally:
        call_soon(recipe._cancel)  # This works even if the task is cancelled again.
        await run_async(recipe._close(wait=True))


class _TaskJob(Job):
    """Runs the application's function as a task on the application's loop."""

    def __init__(self, function: Callable[..., Awaitable[object]]) -> None:
        self._coroutine_function = function
        self._schedule: Callable[[Callable[[], object]], None] = _on_this_loop(lambda action: action())

    def start(self, recipe: Recipe, arguments: tuple[object, ...]) -> tuple[asyncio.Future[bool], Callable[[], None]]:
        async def call() -> bool:
            running_recipe.set(recipe)
            try:
                await self._coroutine_function(*arguments)
            except Exception:
                logger.exception("the function for %r failed", recipe._name)
                return False
            return True

        def create_task() -> None:
            uncancelled.append(asyncio.create_task(call()))
            uncancelled[0].add_done_callback(lambda task: done.set_result(not task.cancelled() and not task.exception() and task.result()))

        def cancel_once() -> None:  # A second cancellation would interrupt the function's cleanup.
            if uncancelled:
                uncancelled.pop().cancel()

        uncancelled: list[asyncio.Task[bool]] = []
        done: concurrent.futures.Future[bool] = concurrent.futures.Future()
        self._schedule(create_task)
        return asyncio.wrap_future(done), lambda: self._schedule(cancel_once)


class _Events:
    """Unlike an asynchronous generator, this iterator survives the cancellation of a wait."""

    def __init__(self, stream: WatchStream) -> None:
        self._stream = stream

    def __aiter__(self) -> "_Events":
        return self

    async def __anext__(self) -> Event:
        while not self._stream.is_closed:
            if self._stream.events:
                return self._stream.events.popleft()
            await run_async(self._stream.wait_for_events())
        raise StopAsyncIteration

    async def aclose(self) -> None:
        self._stream.close()


class _Leaders:
    def __init__(self, client: _client.Client, name: str) -> None:
        self._client, self._name = client, name
        self._state: list[Leader | None] = []

    def __aiter__(self) -> "_Leaders":
        return self

    async def __anext__(self) -> Leader | None:
        self._state = await run_async(self._client._core().observe(self._name, self._state))
        if not self._state:
            raise StopAsyncIteration
        return self._state[0]


class Lock:
    """A granted lock.

    Attributes:
        token: The fencing token.
        lost: An event that is set when the lock is lost.
    """

    def __init__(self, tickets: Tickets, options: LockOptions, on_change: OnChange) -> None:
        """For use by Client only."""
        self.lost, self._on_change = asyncio.Event(), on_change
        self._ticket = Ticket(tickets, options, _on_this_loop(self._report))

    @property
    def state(self) -> LockState:
        return self._ticket.state()

    @property
    def remaining(self) -> float:
        return self._ticket.remaining()

    async def _acquire(self, wait: float, retries: bool) -> "Lock":
        try:
            await run_async(self._ticket.acquire_with_retries(wait) if retries else self._ticket.acquire(wait))
        except BaseException:
            call_soon(self._ticket.abandon)  # A cancellation may arrive together with the grant.
            raise
        self.token: Token = self._ticket.token
        return self

    async def _release(self, block_has_failed: bool) -> None:
        try:
            await run_async(end_block(self._ticket, block_has_failed))
        except asyncio.CancelledError:
            call_soon(self._ticket.abandon)
            raise

    def _report(self, state: LockState) -> None:
        if state is LockState.LOST:
            self.lost.set()
        if self._on_change:
            self._on_change(state)


class Mutex(contextlib.AsyncContextDecorator):
    """Like quorate.Mutex, with tasks in place of threads."""

    def __init__(self, client: _client.Client, options: LockOptions, reentrant: bool) -> None:
        """For use by Client only."""
        self._client, self._options, self._reentrant = client, options, reentrant
        self._holds: dict[asyncio.Task[Any] | None, list[Lock]] = {}

    async def __aenter__(self) -> Lock:
        await self.acquire()
        return self.grant

    async def __aexit__(self, kind: object, *_: object) -> None:
        await self._release(asyncio.current_task(), kind is not None)

    @property
    def grant(self) -> Lock:
        if asyncio.current_task() not in self._holds:
            raise RuntimeError("this task does not hold the lock")
        return self._holds[asyncio.current_task()][0]

    @property
    def token(self) -> Token:
        return self.grant.token

    def acquire(self, timeout: float = math.inf) -> Awaitable[bool]:
        # The holder is the calling task, although asyncio.wait_for may run the coroutine in another.
        return self._acquire(asyncio.current_task(), timeout)

    def release(self) -> Awaitable[None]:
        if asyncio.current_task() not in self._holds:
            raise RuntimeError("this task does not hold the lock")
        return self._release(asyncio.current_task(), block_has_failed=False)

    async def _release(self, task: asyncio.Task[Any] | None, block_has_failed: bool) -> None:
        if grant := pop_hold(self._holds, task):
            await grant._release(block_has_failed)

    async def _acquire(self, task: asyncio.Task[Any] | None, timeout: float) -> bool:
        if holds := self._holds.get(task):
            if self._reentrant:
                holds[0]._ticket.check_not_lost()
                holds.append(holds[0])
            elif timeout == math.inf:
                raise Deadlock(Code.ABORTED, "this task already holds the lock, which is not reentrant")
            return self._reentrant
        try:
            self._holds[task] = [await Lock(self._client._core().tickets, self._options, None)._acquire(timeout, retries=True)]
        except LockBusy:
            return False
        return True


class Client:
    """A client for asyncio. `blocking` is the client that it wraps; use that from a thread for transactions with databases."""

    def __init__(self, endpoints: str | Sequence[str] = (), *, profile: str | os.PathLike[str] = "", space: str = "", user: str = "",
                 password: str = "", tls: ssl.SSLContext | None = None, timeout: float = 5.0, credentials: Credentials | None = None,
                 end_recipes_on_refusal: bool = False, consul_endpoints: str | Sequence[str] = (), consul_token: str = "") -> None:
        self.blocking = _client.Client(endpoints, profile=profile, space=space, user=user, password=password, tls=tls, timeout=timeout,
                                       credentials=credentials, end_recipes_on_refusal=end_recipes_on_refusal, consul_endpoints=consul_endpoints,
                                       consul_token=consul_token)
        self._core = self.blocking._core

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def close(self) -> None:
        """Starts to close the client. aclose() also waits for the recipes and the releases."""
        clean_up(self._core().close(wait=False))

    async def aclose(self) -> None:
        await run_async(self._core().close(wait=not self.blocking._is_own_recipe_calling()))

    def mutex(self, name: str, *, ttl: int = 10, owner: str = "", reentrant: bool = False, max_hold: float = math.inf) -> Mutex:
        return Mutex(self.blocking, LockOptions(name, ttl, owner, max_hold=max_hold), reentrant)

    async def lead(self, name: str, value: str, function: Callable[[Turn], Awaitable[object]], *, ttl: int = 10) -> None:
        """Runs until it is cancelled or the client is closed. `function` is cancelled when it must stop."""
        async with self.leading(name, value, function, ttl=ttl) as recipe:
            await run_async(recipe._wait(None))

    def leading(self, name: str, value: str, function: Callable[[Turn], Awaitable[object]], *,
                ttl: int = 10) -> contextlib.AbstractAsyncContextManager[Recipe]:
        """Like lead(), for the time of a block. The recipe has a state."""
        return _running(Lead(self._core(), LockOptions(name, ttl, value), _TaskJob(function)), None)

    async def once_per(self, name: str, period: float, function: Callable[[Turn], Awaitable[object]], *, ttl: int = 10, offset: float = 0.0,
                       repeat_interrupted: bool = False) -> None:
        """Runs and stops like lead()."""
        async with self.periodic_job(name, period, function, ttl=ttl, offset=offset, repeat_interrupted=repeat_interrupted) as recipe:
            await run_async(recipe._wait(None))

    def periodic_job(self, name: str, period: float, function: Callable[[Turn], Awaitable[object]], *, ttl: int = 10, offset: float = 0.0,
                     repeat_interrupted: bool = False) -> contextlib.AbstractAsyncContextManager[Recipe]:
        """Like once_per(), for the time of a block. The recipe has a state."""
        return _running(OncePer(self._core(), LockOptions(name, ttl), _TaskJob(function), period, offset, repeat_interrupted), None)

    def share(self, name: str, partitions: int, run: Callable[[int, PartitionToken], Awaitable[object]], *, ttl: int = 10,
              owner: str = "") -> contextlib.AbstractAsyncContextManager[Share]:
        """Works for the time of a block. Each partition runs as a task, which is cancelled when it must stop."""
        return _running(Share(self._core(), LockOptions(name, ttl, owner, partitions=partitions), _TaskJob(run)), math.inf)

    def observe(self, name: str) -> AsyncIterator[Leader | None]:
        return _Leaders(self.blocking, name)

    def register(self, key: Data, value: Data = b"", *, ttl: int = 10) -> contextlib.AbstractAsyncContextManager[Registration]:
        return _running(Registration(self._core(), key, value, ttl), math.inf)

    def cache(self, prefix: Data, *, on_change: Callable[[Event], object] | None = None) -> contextlib.AbstractAsyncContextManager[Cache]:
        return _running(Cache(self._core(), prefix, _on_this_loop(on_change) if on_change else None), math.inf)

    def group(self, prefix: Data, *, on_change: Callable[[Event], object] | None = None) -> contextlib.AbstractAsyncContextManager[Group]:
        return _running(Group(self._core(), prefix, _on_this_loop(on_change) if on_change else None), math.inf)

    def register_service(self, name: str, port: int, *, address: str = "", tags: Iterable[str] = (), meta: Mapping[str, str] | None = None,
                         ttl: int = 10) -> contextlib.AbstractAsyncContextManager[ServiceRegistration]:
        return _running(ServiceRegistration(self._core(), name, port, address, tags, meta, ttl), math.inf)

    def follow_service(self, name: str, *, tag: str = "",
                       on_change: OnInstances | None = None) -> contextlib.AbstractAsyncContextManager[ServiceFollower]:
        return _running(ServiceFollower(self._core(), name, tag, on_change, _on_this_loop), math.inf)

    @contextlib.asynccontextmanager
    async def lock(self, name: str, *, ttl: int = 10, wait: float | None = None, owner: str = "", shared: bool = False, permits: int | None = None,
                   on_change: OnChange = None) -> AsyncIterator[Lock]:
        """Holds the lock for the block. `on_change` runs on the event loop. Deadlocks between tasks are not detected."""
        lock = Lock(self._core().tickets, LockOptions(name, ttl, owner, shared, permits), on_change)
        await lock._acquire(math.inf if wait is None else wait, retries=False)
        try:
            yield lock
        except BaseException:
            await lock._release(block_has_failed=True)
            raise
        await lock._release(block_has_failed=False)

    def campaign(self, name: str, value: str, *, ttl: int = 10, wait: float | None = None,
                 on_change: OnChange = None) -> contextlib.AbstractAsyncContextManager[Lock]:
        return self.lock(name, ttl=ttl, wait=wait, owner=value, on_change=on_change)

    async def leader(self, name: str) -> Leader | None:
        return await run_async(self._core().leader(name))

    async def next_leader(self, name: str, after: Leader | None = None) -> Leader:
        return await run_async(self._core().next_leader(name, after, math.inf))

    async def guard(self, lock: str, prefix: Data) -> None:
        await run_inline_async(self._core().guard(lock, prefix))

    async def holds(self, token: Token) -> bool:
        return await run_inline_async(self._core().holds(token))

    async def get(self, key: Data) -> KeyValue | None:
        return await run_inline_async(self._core().get(key))

    async def get_prefix(self, prefix: Data) -> Listing:
        return decode_listing(await run_inline_async(self._core().cluster.call("kv/range", key_range(prefix, True))))

    def scan(self, prefix: Data) -> AsyncScan:
        return AsyncScan(self._core().cluster, prefix)

    async def put(self, key: Data, value: Data, *, ttl: float | None = None, fence: Fence = None) -> int:
        return await run_inline_async(self._core().put(key, value, ttl, fence_text(fence)))

    async def increment(self, key: Data, by: int = 1, *, fence: Fence = None) -> int:
        return await run_inline_async(self._core().increment(key, by, fence_text(fence)))

    async def delete(self, key: Data, *, fence: Fence = None) -> bool:
        return await run_inline_async(self._core().delete(key, fence_text(fence)))

    async def delete_prefix(self, prefix: Data, *, fence: Fence = None) -> int:
        return await run_inline_async(self._core().delete_prefix(prefix, fence_text(fence)))

    async def compare_and_swap(self, key: Data, mod_revision: int, value: Data, *, fence: Fence = None) -> bool:
        return await run_inline_async(self._core().compare_and_swap(key, mod_revision, value, fence_text(fence)))

    @contextlib.asynccontextmanager
    async def watch(self, key: Data, *, prefix: bool = False, from_revision: int = 0) -> AsyncIterator[AsyncIterator[Event]]:
        """Yields an iterator over the events. Cancelling a wait for an event loses nothing, and the iteration can go on."""
        with contextlib.closing(WatchStream(self._core().cluster, key_range(key, prefix), from_revision)) as stream:
            await run_async(stream.open())
            yield _Events(stream)

    async def transact(self, function: Callable[[Draft], T], *, timeout: float = 30.0) -> T:
        """Runs `function`, which is an ordinary function and no coroutine, on another thread."""
        cancelled = threading.Event()
        try:
            return await in_thread(lambda: transact(self._core().cluster, function, timeout, cancelled))
        finally:
            cancelled.set()

    async def sign_in(self, space: str, user: str, password: str) -> None:
        await run_async(self._core().cluster.sign_in(space, user, password))
