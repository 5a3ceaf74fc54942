"""The event loop that does the I/O and keeps the time for all clients of a process.

The loop has a thread of its own and never runs the application's code, so a busy application cannot delay a renewal. Unless they say
otherwise, the library's internal classes are used only on this loop. _inline.py has the exception for single requests.
"""
import asyncio
import collections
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
from ._threads import gevent_hub, original, start_application_thread, start_real_thread, wait_for_call

T = TypeVar("T")
logger = logging.getLogger("quorate")
_tasks: set[asyncio.Task[Any]] = set()  # The loop itself has only weak references.


def _make_selector() -> selectors.BaseSelector:
    """Unlike epoll and kqueue, poll has no state that a forked child would share."""
    if not hasattr(selectors, "PollSelector"):
        return selectors.SelectSelector()

    class RealPollSelector(selectors.PollSelector):
        _selector_cls = original("select", "poll")
    return RealPollSelector()


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        super().__init__(_make_selector())
        self.application_hub = gevent_hub()


_loops: dict[int, _Loop] = {}  # By process id. A forked child keeps its parent's loop, so that no finalizer runs.


def _current_loop() -> _Loop:
    process = os.getpid()
    if process not in _loops:
        loop = _Loop()
        if _loops.setdefault(process, loop) is not loop:
            loop.close()
        elif loop.application_hub is None:
            threading.Thread(target=loop.run_forever, name="quorate", daemon=True).start()
        else:
            start_real_thread(loop.run_forever)
    return _loops[process]


def is_on_loop() -> bool:
    return isinstance(asyncio._get_running_loop(), _Loop)


def call_soon(function: Callable[[], object]) -> None:
    """Schedules a call on the loop, from any thread."""
    if not sys.is_finalizing():
        _current_loop().call_soon_threadsafe(function)


def _can_wait() -> bool:
    """The garbage collector may run the application's finalizers on the loop's thread, or after that thread has stopped."""
    return not sys.is_finalizing() and not is_on_loop()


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

    # This takes half the time of run_coroutine_threadsafe, which chains two futures.
    def start(on_done: Callable[[], object]) -> None:
        started.append(loop.create_task(coroutine))
        started[0].add_done_callback(lambda _: on_done())

    def cancel() -> None:
        if started:
            started[0].cancel()
    loop = _current_loop()
    if loop.application_hub is not None and not loop.application_hub.main_hub:
        loop.application_hub = gevent_hub()  # The first call came from a thread of gevent's pool, whose hub may never run again.

    started: list[asyncio.Task[T]] = []
    try:
        wait_for_call(lambda on_done: loop.call_soon_threadsafe(start, on_done))
    except BaseException:
        loop.call_soon_threadsafe(cancel)
        raise
    return started[0].result()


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


def in_thread(function: Callable[[], T], is_application: bool = True) -> asyncio.Future[T]:
    """Unlike asyncio.to_thread, this needs no free worker, and still works after the main thread has ended."""
    def finish(setter: Callable[[Any], object], outcome: object) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(lambda: future.done() or setter(outcome))

    def call() -> None:
        try:
            finish(future.set_result, function())
        except BaseException as error:
            finish(future.set_exception, error)

    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()
    if is_application:
        start_application_thread(call, _current_loop().application_hub, lambda error: finish(future.set_exception, error))
    else:
        start_real_thread(call)
    return future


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
