"""The client for asyncio. Each call runs the blocking client on a thread of its own, so a waiting lock delays no other call.

    async with client.lock("billing") as lock:
        await client.put("billing/total", "12", fence=lock.token)

The methods are those of quorate.Client. Cancelling a task withdraws its request for a lock. A cancelled write may still take effect.
"""
import asyncio
import concurrent.futures
import contextlib
import math
import ssl
import threading
from collections.abc import AsyncIterator, Callable, Sequence
from typing import TypeVar

from . import _client, _lock
from ._cluster import Limit
from ._draft import Draft, transact
from ._errors import QuorateError
from ._lock import LockState
from ._values import Data, Event, Fence, KeyValue, Leader, Listing, Token
from ._watch import Watch

__all__ = ["Client", "Lock"]
T = TypeVar("T")


async def _in_thread(function: Callable[[], T], cancelled: threading.Event | None = None, undo: Callable[[T], object] | None = None) -> T:
    """If the task is cancelled, sets `cancelled`, and passes a result that arrives anyway to `undo`."""
    future: concurrent.futures.Future[T] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    def discard_result() -> None:
        with contextlib.suppress(QuorateError):
            if undo is not None and future.exception() is None:
                undo(future.result())
    threading.Thread(target=run, daemon=True).start()
    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        if cancelled is not None:
            cancelled.set()
        if undo is not None:  # The process waits for this thread, so that a cancelled request leaves its queue.
            threading.Thread(target=discard_result, daemon=False).start()
        raise


class Lock:
    """A granted lock.

    Attributes:
        token: The fencing token.
        lost: An event that is set when the lock is lost.
    """

    def __init__(self, lock: _lock.Lock, lost: asyncio.Event) -> None:
        self._lock, self.token, self.lost = lock, lock.token, lost

    @property
    def state(self) -> LockState:
        return self._lock.state

    @property
    def remaining(self) -> float:
        return self._lock.remaining


class Client:
    """A client for asyncio. `blocking` is the client that it wraps; use that from a thread for transactions with databases."""

    def __init__(self, endpoints: str | Sequence[str], *, space: str = "", user: str = "", password: str = "", tls: ssl.SSLContext | None = None,
                 timeout: float = 5.0) -> None:
        self.blocking = _client.Client(endpoints, space=space, user=user, password=password, tls=tls, timeout=timeout)

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.blocking.close()

    @contextlib.asynccontextmanager
    async def lock(self, name: str, *, ttl: int = 10, wait: float | None = None, owner: str = "", shared: bool = False, permits: int | None = None,
                   on_change: _client.OnChange = None) -> AsyncIterator[Lock]:
        """Holds the lock for the block. `on_change` runs on the event loop. Deadlocks between tasks are not detected."""
        loop, lost, cancelled = asyncio.get_running_loop(), asyncio.Event(), threading.Event()

        def report(state: LockState) -> None:
            if state is LockState.LOST:
                loop.call_soon_threadsafe(lost.set)
            if on_change is not None:
                loop.call_soon_threadsafe(on_change, state)
        request = _client.lock_request(name, wait, owner, shared, permits)
        lock = await _in_thread(lambda: _lock.Lock(self.blocking._cluster, self.blocking._sessions, request, ttl, report, cancelled),
                                cancelled, _lock.Lock.release)
        try:
            yield Lock(lock, lost)
        except BaseException:
            with contextlib.suppress(QuorateError):
                await _in_thread(lock.release)
            raise
        await _in_thread(lambda: lock.__exit__(None, None, None))

    def campaign(self, name: str, value: str, *, ttl: int = 10, wait: float | None = None,
                 on_change: _client.OnChange = None) -> contextlib.AbstractAsyncContextManager[Lock]:
        return self.lock(name, ttl=ttl, wait=wait, owner=value, on_change=on_change)

    async def leader(self, name: str) -> Leader | None:
        return await _in_thread(lambda: self.blocking.leader(name))

    async def next_leader(self, name: str, after: Leader | None = None) -> Leader:
        limit = Limit(math.inf, is_long_poll=True)
        return await _in_thread(lambda: self.blocking._next_leader(name, after, limit), limit.cancelled)

    async def guard(self, lock: str, prefix: Data) -> None:
        await _in_thread(lambda: self.blocking.guard(lock, prefix))

    async def holds(self, token: Token) -> bool:
        return await _in_thread(lambda: self.blocking.holds(token))

    async def get(self, key: Data) -> KeyValue | None:
        return await _in_thread(lambda: self.blocking.get(key))

    async def get_prefix(self, prefix: Data) -> Listing:
        return await _in_thread(lambda: self.blocking.get_prefix(prefix))

    async def put(self, key: Data, value: Data, *, fence: Fence = None) -> int:
        return await _in_thread(lambda: self.blocking.put(key, value, fence=fence))

    async def delete(self, key: Data, *, fence: Fence = None) -> bool:
        return await _in_thread(lambda: self.blocking.delete(key, fence=fence))

    async def compare_and_swap(self, key: Data, mod_revision: int, value: Data, *, fence: Fence = None) -> bool:
        return await _in_thread(lambda: self.blocking.compare_and_swap(key, mod_revision, value, fence=fence))

    @contextlib.asynccontextmanager
    async def watch(self, key: Data, *, prefix: bool = False, from_revision: int = 0) -> AsyncIterator[AsyncIterator[Event]]:
        """Yields an iterator over the events. Cancelling a wait for an event ends the iteration."""
        async def events() -> AsyncIterator[Event]:
            while event := await _in_thread(lambda: next(watch, None)):
                yield event
        with await _in_thread(lambda: self.blocking.watch(key, prefix=prefix, from_revision=from_revision), undo=Watch.close) as watch:
            yield events()

    async def transact(self, function: Callable[[Draft], T], *, timeout: float = 30.0) -> T:
        """Runs `function`, which is an ordinary function and no coroutine, on another thread."""
        limit = Limit.after(timeout)
        return await _in_thread(lambda: transact(self.blocking._cluster, function, limit), limit.cancelled)

    async def sign_in(self, space: str, user: str, password: str) -> None:
        await _in_thread(lambda: self.blocking.sign_in(space, user, password))
