"""The event loop that does the I/O and keeps the time for all clients of a process.

The loop has a thread of its own and never runs the application's code, so a busy application cannot delay a renewal. Unless they say
otherwise, the library's internal classes are used only on this loop.
"""
import _thread
import asyncio
import collections
import concurrent.futures
import contextlib
import logging
import os
import random
import selectors
import sys
import threading
from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar

from ._errors import Code, QuorateError

T = TypeVar("T")
logger = logging.getLogger("quorate")
_loops: dict[int, asyncio.AbstractEventLoop] = {}  # By process id. A forked child keeps its parent's loop, so that no finalizer runs.
_tasks: set[asyncio.Task[Any]] = set()  # The loop itself has only weak references.


def _current_loop() -> asyncio.AbstractEventLoop:
    process = os.getpid()
    if process not in _loops:
        # Unlike epoll and kqueue, poll has no state that a forked child would share.
        loop = asyncio.SelectorEventLoop(getattr(selectors, "PollSelector", selectors.SelectSelector)())
        if _loops.setdefault(process, loop) is loop:
            threading.Thread(target=loop.run_forever, name="quorate", daemon=True).start()
        else:
            loop.close()
    return _loops[process]


def call_soon(function: Callable[[], object]) -> None:
    """Schedules a call on the loop, from any thread."""
    if not sys.is_finalizing():
        _current_loop().call_soon_threadsafe(function)


def _can_wait() -> bool:
    """The garbage collector may run the application's finalizers on the loop's thread, or after that thread has stopped."""
    return not sys.is_finalizing() and asyncio._get_running_loop() is not _current_loop()


def clean_up(coroutine: Coroutine[Any, Any, None]) -> None:
    """Like run(), but a finalizer only starts the work."""
    if _can_wait():
        run(coroutine)
    elif sys.is_finalizing():
        coroutine.close()
    else:
        asyncio.run_coroutine_threadsafe(coroutine, _current_loop())


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine on the loop, and blocks the calling thread. KeyboardInterrupt cancels it."""
    if not _can_wait():
        coroutine.close()
        raise QuorateError(Code.FAILED_PRECONDITION, "this finalizer cannot wait for a request")
    future = asyncio.run_coroutine_threadsafe(coroutine, _current_loop())
    try:
        return future.result()
    finally:
        future.cancel()


async def run_async(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine on the loop, for a task of the application's own loop."""
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(coroutine, _current_loop()))


def spawn(coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Starts a task that may outlive everyone who waits for it."""
    def forget(task: asyncio.Task[T]) -> None:
        _tasks.discard(task)
        if not task.cancelled() and not isinstance(task.exception(), QuorateError | None):
            warn(f"a background task failed: {task.exception()!r}")
    task = asyncio.create_task(coroutine)
    _tasks.add(task)
    task.add_done_callback(forget)
    return task


def in_thread(function: Callable[[], T]) -> asyncio.Future[T]:
    """Unlike asyncio.to_thread, this needs no free worker, and still works after the main thread has ended."""
    def call() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    def start() -> None:
        try:
            threading.Thread(target=call, name="quorate worker", daemon=True).start()
        except RuntimeError as error:
            future.set_exception(error)
    future: concurrent.futures.Future[T] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()
    _thread.start_new_thread(start, ())  # Thread.start() waits for the new thread, where a finalizer may wait for the loop.
    return asyncio.wrap_future(future)


class Listener(Generic[T]):
    """Calls the application's function in order, on a thread that exists only while calls are queued."""

    def __init__(self, function: Callable[[T], object]) -> None:
        self._function = function
        self._queue: collections.deque[T] = collections.deque()
        self._is_running = False

    def __call__(self, value: T) -> None:
        self._queue.append(value)
        if not self._is_running:
            self._start()

    def _start(self, *_: object) -> None:
        self._is_running = False
        if self._queue:
            with contextlib.suppress(RuntimeError):  # If no thread can be started, the next call tries again.
                in_thread(self._drain).add_done_callback(self._start)
                self._is_running = True

    def _drain(self) -> None:
        while self._queue:
            try:
                self._function(self._queue.popleft())
            except Exception:
                logger.exception("a listener failed")


_warnings: dict[int, Listener[str]] = collections.defaultdict(lambda: Listener(logger.warning))  # By process id.


def warn(text: str) -> None:
    """Logs from another thread, because a handler is the application's code, and may block."""
    _warnings[os.getpid()](text)


class Backoff:
    """Pauses between attempts. The jitter keeps clients that failed together from returning together."""

    def __init__(self) -> None:
        self._seconds = 0.05

    async def pause(self) -> None:
        await asyncio.sleep(random.uniform(self._seconds / 2, self._seconds))
        self._seconds = min(2 * self._seconds, 1.0)
