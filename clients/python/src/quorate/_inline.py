"""Starts a request on the application's own thread, because crossing to the library's loop and back costs more than a small request.

Such a request runs the same coroutines as one on the loop. While it is *inline*, it may only use an idle connection, and wait briefly for that
socket. For anything else, such as a new connection, a login, a failover or a timer, it calls move_to_loop(). Its driver then makes the
suspended coroutine a task of the loop, where it stays. Failures, timeouts and a closing client are therefore handled only on the loop.

Inline code takes no lock, so neither a signal handler nor a finalizer that interrupts it can delay the loop. It shares only the pool's idle
connections with other threads.

An inline coroutine yields None to move. To wait, it yields a descriptor and a number of seconds, and gets whether the socket is readable.
"""
import asyncio
import importlib
import select
import sys
import time
import types
import typing
from collections.abc import Coroutine, Generator
from typing import Any, TypeVar

from ._loop import is_on_loop, run, run_async
from ._threads import gevent_hub

T = TypeVar("T")
INLINE_SECONDS = 0.1  # A slower request moves to the loop.


class _NotReadable(Exception):
    """Ends a greenlet's wait. It cannot be mistaken for a timeout of the application."""


def run_inline(coroutine: Coroutine[Any, Any, T]) -> T:
    """Like run(), for a coroutine that uses the loop only through Cluster.send(), or after move_to_loop()."""
    if is_on_loop() or sys.is_finalizing():
        return run(coroutine)  # It refuses the call.
    try:
        wait = coroutine.send(None)
        while wait is not None:
            wait = coroutine.send(_block_until_readable(*wait))
    except StopIteration as end:
        return typing.cast(T, end.value)
    except BaseException:
        coroutine.close()
        raise
    return run(coroutine)


async def run_inline_async(coroutine: Coroutine[Any, Any, T]) -> T:
    """Like run_inline(), for a task of the application's own loop."""
    try:
        wait = coroutine.send(None)
        while wait is not None:
            try:
                is_readable = await wait_for_socket(*wait)
            except NotImplementedError:  # The default loop of Windows cannot watch a socket.
                is_readable = False
            wait = coroutine.send(is_readable)
    except StopIteration as end:
        return typing.cast(T, end.value)
    except BaseException:
        coroutine.close()
        raise
    return await run_async(coroutine)


@types.coroutine
def move_to_loop() -> Generator[None, None, None]:
    """Continues on the library's loop."""
    if not is_on_loop():
        yield None


@types.coroutine
def wait_inline(descriptor: int) -> Generator[int, bool | None, bool]:
    """Returns true once the socket is readable, or false after a move to the loop. Only a coroutine under start_inline() may call it."""
    return not is_on_loop() and bool((yield descriptor))


@types.coroutine
def start_inline(coroutine: Coroutine[Any, Any, T], deadline: float) -> Generator[tuple[int, float] | None, bool, T | None]:
    """Returns the coroutine's result if it ends inline. Otherwise returns None on the loop, where the caller must resume() it."""
    deadline = min(deadline, time.monotonic() + INLINE_SECONDS)
    try:
        descriptor = coroutine.send(None)
        while descriptor is not None and (seconds := deadline - time.monotonic()) > 0 and (yield descriptor, seconds):
            descriptor = coroutine.send(True)
        yield None
    except StopIteration as end:
        return typing.cast(T, end.value)
    except BaseException:
        coroutine.close()
        raise
    return None


@types.coroutine
def resume(coroutine: Coroutine[Any, Any, T]) -> Generator[Any, Any, T]:
    """Awaits a coroutine that may have started, which `await` would refuse."""
    return (yield from coroutine.__await__())


async def wait_for_socket(descriptor: int, seconds: float, or_writable: bool = False) -> bool:
    """Waits on the running loop, and returns whether the socket has become ready within that time."""
    def wake(is_ready: bool) -> None:
        if not result.done():
            result.set_result(is_ready)

    loop = asyncio.get_running_loop()
    result: asyncio.Future[bool] = loop.create_future()
    loop.add_reader(descriptor, wake, True)
    if or_writable:
        loop.add_writer(descriptor, wake, True)
    timer = loop.call_later(seconds, wake, False)
    try:
        return await result
    finally:
        timer.cancel()
        loop.remove_reader(descriptor)
        if or_writable:
            loop.remove_writer(descriptor)


def _block_until_readable(descriptor: int, seconds: float) -> bool:
    if gevent_hub() is not None:
        try:
            importlib.import_module("gevent.socket").wait_read(descriptor, seconds, _NotReadable())
        except _NotReadable:
            return False
        return True

    if not hasattr(select, "poll"):
        return False
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    return bool(poll.poll(1000 * seconds))
