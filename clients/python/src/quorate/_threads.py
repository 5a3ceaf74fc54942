"""Starts threads, also in a process in which gevent has replaced them with greenlets.

The library's loop needs a real thread. As a greenlet, it would stop whenever the application computes, and every other greenlet would seem
to run inside an event loop, which Django refuses. The application's functions must be greenlets of its own hub, because they use its sockets.
No lock of gevent is shared with the loop's thread: gevent could report a deadlock while it waits for one.
"""
import contextlib
import math
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

GREENLET_POLL_SECONDS = 0.05
_locals: dict[type, threading.local] = {}


def _has_greenlets() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def gevent_hub() -> Any:
    """Returns the calling thread's hub, or None if gevent has not replaced threads."""
    return sys.modules["gevent"].get_hub() if _has_greenlets() else None


def original(module: str, name: str) -> Any:
    """Returns a function of the standard library, as it was before gevent replaced it."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey.get_original(module, name) if monkey else getattr(sys.modules[module], name)


def real_lock() -> contextlib.AbstractContextManager[Any]:
    """Returns a reentrant lock for short sections that switch to no other greenlet."""
    lock: contextlib.AbstractContextManager[Any] = original("_thread", "RLock")()
    return lock


def start_real_thread(function: Callable[[], object]) -> None:
    original("_thread", "start_new_thread")(function, ())


def start_application_thread(function: Callable[[], object], hub: Any, on_failure: Callable[[BaseException], object]) -> None:
    def start() -> None:
        try:
            threading.Thread(target=function, name="quorate worker", daemon=True).start()
        except RuntimeError as error:
            on_failure(error)

    if hub is not None:
        hub.loop.run_callback_threadsafe(sys.modules["gevent"].spawn, function)
    elif "gevent.monkey" in sys.modules:  # Threads were real when the loop started, and may be greenlets by now.
        start_real_thread(function)
    else:
        start_real_thread(start)  # Thread.start() waits for the new thread, where a finalizer may wait for the loop.


def thread_storage() -> threading.local:
    """The class is looked up at each call, because gunicorn's --preload imports this module before gevent replaces it."""
    kind = threading.local
    return _locals.get(kind) or _locals.setdefault(kind, kind())


def wait_for_call(start: Callable[[Callable[[], object]], object]) -> None:
    """Passes a function to `start`, and blocks this thread or greenlet until another thread has called it."""
    hub = gevent_hub()
    if hub is None:
        called = threading.Lock()
        called.acquire()
        start(called.release)
        called.acquire()
        return

    def wake() -> None:
        with mutex:
            if watcher.active:
                watcher.send()
    event, watcher, mutex = sys.modules["gevent.event"].Event(), hub.loop.async_(), real_lock()
    watcher.start(event.set)
    try:
        start(wake)
        event.wait()
    finally:
        with mutex:
            watcher.stop()
        watcher.close()


class ClockEvent(threading.Event):
    """An event that also counts as set once `has_passed` says so. After a pause of the process, that is sooner than any timer."""

    def __init__(self, has_passed: Callable[[], bool]) -> None:
        super().__init__()
        self._has_passed, self._is_set = has_passed, False
        self._is_polled = _has_greenlets()

    def set(self) -> None:
        self._is_set = True
        if not self._is_polled:
            super().set()

    def is_set(self) -> bool:
        if not self._is_set and self._has_passed():
            self.set()
        return self._is_set

    def clear(self) -> None:
        self._is_set = False
        super().clear()

    def wait(self, timeout: float | None = None) -> bool:
        if not self._is_polled:
            return self.is_set() or super().wait(timeout) or self.is_set()
        deadline = time.monotonic() + (math.inf if timeout is None else timeout)
        while not self.is_set() and (left := deadline - time.monotonic()) > 0:
            time.sleep(min(left, GREENLET_POLL_SECONDS))
        return self.is_set()
