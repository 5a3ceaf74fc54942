"""Watches keys, and resumes on another member without missing or repeating an event."""
import collections
import math
import threading

from ._cluster import STALE_LOGIN_TEXTS, Cluster, Effect
from ._errors import Code, Compacted, QuorateError, error_for
from ._http import AttemptFailed, Connection, Member
from ._values import Event, Json, decode_item, revision_of

RESUME_DELAY = 0.05
REQUIRE_LEADER = {"Grpc-Metadata-Hasleader": "true"}  # A member without a leader ends the watch instead of staying silent.


class Watch:
    """An endless iterator over events, in revision order. As a context manager, it is closed on exit.

    One thread may iterate at a time. Any thread may call close(), which ends the iteration.
    """

    def __init__(self, cluster: Cluster, keys: Json, from_revision: int) -> None:
        """For use by Client only. Returns once the watch has started."""
        self._cluster, self._keys, self._next_revision = cluster, keys, from_revision
        self._events: collections.deque[Event] = collections.deque()
        self._reading = threading.Lock()
        self._limit = cluster.limit()
        self._connection: Connection | None = cluster.retry(Effect.REPEATABLE, self._limit, self._open)
        self._limit.deadline = math.inf

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Event:
        """Blocks until the next event, however long no member is reachable. Raises Compacted if history is missing."""
        with self._reading:
            while not self._limit.cancelled.is_set():
                if self._events:
                    return self._events.popleft()
                try:
                    self._read()
                except BaseException as error:
                    self._disconnect()  # A message may have been read in part.
                    if not (isinstance(error, QuorateError) and self._limit.cancelled.is_set()):
                        raise
            self._disconnect()
            raise StopIteration

    def close(self) -> None:
        self._limit.cancelled.set()
        if self._reading.acquire(blocking=False):  # Otherwise the reading thread disconnects.
            self._disconnect()
            self._reading.release()

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _open(self, member: Member) -> Connection:
        body = {"create_request": {**self._keys, "start_revision": self._next_revision, "progress_notify": True}}
        limit = self._limit
        connection, created = self._cluster.open(member, "watch", body, limit, {**self._cluster.headers(limit), **REQUIRE_LEADER}, whole=False)
        try:
            self._check_cancellation(created)
        except BaseException:
            connection.close()
            raise
        self._next_revision = self._next_revision or revision_of(created) + 1
        return connection

    def _read(self) -> None:
        if self._cluster.closed.is_set():
            raise QuorateError(Code.CANCELLED, "the client is closed")
        if self._connection is None:
            self._connection = self._cluster.retry(Effect.REPEATABLE, self._limit, self._open)
        try:
            message = self._connection.receive(whole=False)
            self._check_cancellation(message)
        except AttemptFailed as failure:
            if failure.code == Code.PERMISSION_DENIED:
                raise error_for(failure.code, failure.message) from None
            if failure.code == Code.UNAVAILABLE:
                self._cluster.fail_over(self._connection.member)
            self._disconnect()
            self._limit.cancelled.wait(RESUME_DELAY)
            return
        events = []
        for event in message.get("events", ()):
            item = decode_item(event["kv"])
            events.append(Event(item.key, None if event.get("type") == "DELETE" else item.value, item.mod_revision))
        self._events.extend(events)
        # A message without events reports progress.
        self._next_revision = max(self._next_revision, (events[-1].revision if events else revision_of(message)) + 1)

    @staticmethod
    def _check_cancellation(message: Json) -> None:
        if "compact_revision" in message:
            raise Compacted(Code.OUT_OF_RANGE, f"the history before revision {message['compact_revision']} was compacted")
        if message.get("canceled"):
            reason = message.get("cancel_reason", "the watch was cancelled")
            code = (Code.UNAUTHENTICATED if any(text in reason for text in STALE_LOGIN_TEXTS) else
                    Code.PERMISSION_DENIED if "permission denied" in reason else Code.CANCELLED)
            raise AttemptFailed(code, reason, False)
