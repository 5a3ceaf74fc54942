"""The locks that a blocking application uses."""
import contextlib
import inspect
import math
import os
import secrets
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Any, TypeVar

from ._errors import Code, Deadlock, LockBusy, LockLost, QuorateError
from ._loop import Listener, call_soon, clean_up, run, warn
from ._session import LockState
from ._threads import ClockEvent, thread_storage
from ._tickets import LockOptions, Ticket, Tickets
from ._values import Token

T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., Any])
OnChange = Callable[[LockState], object] | None


def thread_number() -> int:
    """Returns a random number that identifies the calling thread to all clients of this process."""
    this_thread = thread_storage()
    if not hasattr(this_thread, "number"):
        this_thread.number = secrets.randbits(62) + 1
    return int(this_thread.number) + os.getpid()  # A forked child inherits the number.


async def end_block(ticket: Ticket, block_has_failed: bool) -> None:
    try:
        await ticket.release()
    except LockLost:
        if not block_has_failed:
            raise
    except QuorateError as failure:  # Raising would suggest that the block's writes have failed.
        warn(f"the release of the lock {ticket.token.lock!r} is unconfirmed, and is being repeated: {failure}")


def pop_hold(holds: dict[Any, list[T]], holder: object) -> T | None:
    """Ends one entry into a mutex, and returns the grant if that was the last one."""
    if holder not in holds:  # A generator's block can end in another thread or task. All holds but the newest are lost.
        holder = next(iter(holds.copy()), None)
    if holder not in holds:
        raise RuntimeError("the lock is not held")
    grant = holds[holder].pop()
    if holds[holder]:
        return None
    del holds[holder]
    return grant


class Lock:
    """One grant of a lock, which is renewed until it is released or lost. It can guard one `with` block, which releases it. Thread-safe.

    Attributes:
        token: The fencing token. Pass it to every write that the lock protects.
        lost: An event that is set when the lock is lost.
    """

    def __init__(self, tickets: Tickets, options: LockOptions, wait: float, on_change: OnChange, thread: int, retries: bool = False) -> None:
        """For use by Client only. Blocks until the lock is granted."""
        self._listener = Listener(on_change) if on_change else None
        self._entered = threading.Lock()
        self._ticket = ticket = Ticket(tickets, options, self._report, thread)
        self.lost: threading.Event = ClockEvent(lambda: ticket.state() is LockState.LOST)
        try:
            run(self._ticket.acquire_with_retries(wait) if retries else self._ticket.acquire(wait))
        except BaseException:
            call_soon(self._ticket.abandon)  # KeyboardInterrupt may arrive together with the grant.
            raise
        self.token = self._ticket.token

    def __enter__(self) -> "Lock":
        if not self._entered.acquire(blocking=False) or self.state is LockState.RELEASED:
            raise RuntimeError("a Lock is one grant, and guards one block; client.mutex() returns a reusable lock")
        self._ticket.check_not_lost()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        clean_up(end_block(self._ticket, error is not None))

    def __repr__(self) -> str:
        return f"<quorate.Lock {self.token.lock!r}, token {self.token.number}, {self.state.value}>"

    @property
    def state(self) -> LockState:
        """The state by the clock, which is correct even directly after a pause of the process."""
        state = self._ticket.state()
        if state is LockState.LOST:
            self.lost.set()
        return state

    @property
    def remaining(self) -> float:
        """The seconds until the lock is lost, unless a renewal succeeds."""
        return self._ticket.remaining()

    def release(self) -> None:
        """Releases the lock. Raises LockLost if it was lost before. After any other error, the release is repeated in the background."""
        clean_up(self._ticket.release())

    def _report(self, state: LockState) -> None:
        if state is LockState.LOST:
            self.lost.set()
        if self._listener:
            self._listener(state)


class Mutex(contextlib.ContextDecorator):
    """A reusable lock with the methods of threading.Lock, and a decorator. The thread that acquires it must release it. Thread-safe."""

    def __init__(self, tickets: Callable[[], Tickets], options: LockOptions, reentrant: bool) -> None:
        """For use by Client only."""
        self._tickets, self._options, self._reentrant = tickets, options, reentrant
        self._holds: dict[int, list[Lock]] = {}  # By thread. The list repeats the grant for each reentry.

    def __enter__(self) -> Lock:
        self.acquire()
        return self.grant

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        if grant := pop_hold(self._holds, thread_number()):
            grant.__exit__(kind, error, traceback)

    def __call__(self, function: F) -> F:
        if inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("the body of a generator or a coroutine would run after the release")
        return super().__call__(function)

    @property
    def grant(self) -> Lock:
        """The calling thread's grant, which has the state and the `lost` event."""
        if thread_number() not in self._holds:
            raise RuntimeError("this thread does not hold the lock")
        return self._holds[thread_number()][0]

    @property
    def token(self) -> Token:
        return self.grant.token

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Returns False if others held the lock for the whole timeout. Without a timeout, it also waits through outages."""
        thread, wait = thread_number(), (math.inf if timeout < 0 else timeout) if blocking else 0
        if thread in self._holds:
            if self._reentrant:
                self.grant._ticket.check_not_lost()
                self._holds[thread].append(self.grant)
            elif wait == math.inf:
                raise Deadlock(Code.ABORTED, "this thread already holds the lock, which is not reentrant")
            return self._reentrant
        try:
            self._holds[thread] = [Lock(self._tickets(), self._options, wait, None, thread, retries=True)]
        except LockBusy:
            return False
        return True

    def release(self) -> None:
        """Raises LockLost if the lock was lost before."""
        if thread_number() not in self._holds:
            raise RuntimeError("this thread does not hold the lock")
        self.__exit__(None, None, None)
