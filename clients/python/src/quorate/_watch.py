"""Watches keys, and resumes on another connection without missing or repeating an event."""
import asyncio
import collections
import math
import re
import weakref

from ._cluster import Cluster, Request
from ._errors import Code, Compacted, error_for
from ._http import AttemptFailed, Connection
from ._loop import Backoff, call_soon, run, spawn
from ._values import Event, Json, decode_event, revision_of

CODES_BY_NAME = {code.name.title().replace("_", ""): code for code in Code}


def another_history() -> Compacted:
    return Compacted(Code.OUT_OF_RANGE, "the store has another history now, as after a restore")


def check_cancellation(message: Json) -> None:
    if "compact_revision" in message:
        raise Compacted(Code.OUT_OF_RANGE, f"the history before revision {message['compact_revision']} was compacted")
    if message.get("canceled"):
        reason = message.get("cancel_reason", "the watch was cancelled")
        named = re.match(r"rpc error: code = (\w+)", reason)
        code = CODES_BY_NAME.get(named[1] if named else "", Code.CANCELLED)
        if code in (Code.UNAUTHENTICATED, Code.INVALID_ARGUMENT):
            raise AttemptFailed(Code.UNAUTHENTICATED, reason, False, "STALE_LOGIN")
        raise AttemptFailed(code, reason, False)


class WatchStream:
    """Reads only when asked to, so a slow application costs no memory. Any thread may create it, and take from `events`."""

    def __init__(self, cluster: Cluster, keys: Json, from_revision: int, read: Json | None = None) -> None:
        """`read` is the response of a read that the watch continues."""
        self.cluster, self._keys, self.next_revision = cluster, keys, from_revision
        self.events: collections.deque[Event] = collections.deque()
        self.is_closed = False
        self._connection: Connection | None = None
        self._opened_at_revision = 0
        self._reading: asyncio.Task[None] | None = None
        self._backoff = Backoff()

        # What the watch has seen of the history.
        self._cluster_id: str | None = read["header"].get("cluster_id") if read else None
        self._seen_revision = revision_of(read) if read else 0
        self._history_id = 0  # Zero until a member has reported one.

    @property
    def is_connected(self) -> bool:
        return self._connection is not None

    def is_current(self) -> bool:
        return self._connection is not None and self.next_revision > self._opened_at_revision

    async def open(self, deadline: float | None = None) -> None:
        body = {"create_request": {**self._keys, "start_revision": self.next_revision, "progress_notify": True, "report_history": True}}
        await self.cluster.send(Request("watch", body, deadline=deadline, is_long_poll=deadline is not None, on_stream=self._on_created))
        try:
            await self._check_revision(deadline)
        except BaseException:
            self.disconnect()
            raise

    async def check_history(self) -> None:
        """Connects only to learn the history. Raises Compacted if it differs from that of an earlier call."""
        self.next_revision = 0
        await self.open()
        self.disconnect()

    async def step(self) -> list[Event]:
        """Connects, reads one message, or notices a failure of the connection."""
        connection = self._connection
        if connection is None:
            await self._backoff.pause()
            await self.open(math.inf)
            return []
        try:
            message = await connection.receive(whole=False)
            check_cancellation(message)
        except BaseException as failure:
            self.disconnect()
            if not isinstance(failure, AttemptFailed):
                raise
            if failure.code == Code.PERMISSION_DENIED:
                raise error_for(failure.code, failure.message) from None
            if failure.code == Code.UNAVAILABLE:
                self.cluster.pool.fail_over(connection.generation)
            return []
        self._backoff, events = Backoff(), [decode_event(event) for event in message.get("events", ())]
        # A message without events reports progress.
        self.next_revision = max(self.next_revision, (events[-1].revision if events else revision_of(message)) + 1)
        self._seen_revision = max(self._seen_revision, revision_of(message))
        return events

    async def wait_for_events(self) -> None:
        """The reading goes on if this wait is cancelled, so no message is lost."""
        self.cluster.check_process()
        if self._reading is None or self._reading.done():
            self._reading = spawn(self._read_events())
        reading = self._reading
        await asyncio.wait([reading])
        if not self.is_closed:
            reading.result()

    def close(self) -> None:
        """Any thread may call this."""
        self.is_closed = True
        if not self.cluster.is_inherited:
            call_soon(self.disconnect)

    def disconnect(self) -> None:
        self.cluster.on_close.discard(self.disconnect)
        if self.is_closed and self._reading:
            self._reading.cancel()
        if self._connection:
            self._connection.close()
            self._connection = None

    async def _read_events(self) -> None:
        while not self.events and not self.is_closed:
            self.events.extend(await self.step())

    async def _check_revision(self, deadline: float | None) -> None:
        """Notices a history that has no id of its own, if its revision has gone back."""
        if self._opened_at_revision < self._seen_revision:  # The member may only lag behind, but a read does not.
            current = await self.cluster.call("kv/range", {"key": self._keys["key"], "count_only": True}, deadline=deadline)
            if revision_of(current) < self._seen_revision:
                raise another_history()
        self._seen_revision = max(self._seen_revision, self._opened_at_revision)

    def _on_created(self, connection: Connection, created: Json) -> None:
        check_cancellation(created)
        cluster_id, history_id = created["header"].get("cluster_id"), int(created.get("history_id", 0))
        if self._cluster_id not in (None, cluster_id) or (history_id and self._history_id not in (0, history_id)):
            raise another_history()
        self._cluster_id, self._history_id = cluster_id, history_id or self._history_id

        self._connection, self._opened_at_revision = connection, revision_of(created)
        self.next_revision = self.next_revision or revision_of(created) + 1
        self.cluster.on_close.add(self.disconnect)
        if self.is_closed or self.cluster.is_closed:
            self.disconnect()


class Watch:
    """An endless iterator over events, in revision order. As a context manager, it is closed on exit.

    One thread may iterate at a time. Any thread may call close(), which ends the iteration.
    """

    def __init__(self, stream: WatchStream) -> None:
        """For use by Client only. Returns once the watch has started."""
        self._stream = stream
        weakref.finalize(self, stream.close).atexit = False
        run(stream.open())

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Event:
        """Blocks until the next event, however long no member is reachable. Raises Compacted if history is missing."""
        while not self._stream.is_closed:
            if self._stream.events:
                return self._stream.events.popleft()
            run(self._stream.wait_for_events())
        raise StopIteration

    def close(self) -> None:
        self._stream.close()
