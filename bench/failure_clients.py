"""Provides the etcd clients of bench/failures.py. They record when they were served, in seconds of time.monotonic()."""
import contextlib
import functools
import itertools
import os
import threading
import time
import typing

import grpc

from harness.cluster import CommandFailed, wait_for
from harness.space_client import SpaceClient, Watch

TIMEOUT_SECONDS = 5  # The default of etcdctl.
WRITES_PER_SECOND = 20  # Through each healthy member.
VALUE_BYTES = 2000  # More than one packet.
LEASE_SECONDS = 2  # The shortest lease that etcd grants with its default timeouts.
POLL_SECONDS = 0.05
BULK_VALUE_BYTES, BULK_WRITES_MAX = 256 << 10, 640  # In total, more than two of etcd's log segments.
RESERVE_WRITES = 160  # In total, more than Quorate's current log segment and its reserve.


def spawn(function: typing.Callable[..., None], *arguments: typing.Any) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Clients:
    """Writes through the healthy members and watches through the faulty member, from its construction until `stopped` is set."""

    def __init__(self, faulty: str, healthy: list[str]) -> None:
        self.faulty = SpaceClient(faulty, timeout=1)
        self.healthy = [SpaceClient(address, timeout=TIMEOUT_SECONDS) for address in healthy]
        self.stopped = threading.Event()
        self.revisions: dict[bytes, int] = {}  # The revision of each acknowledged write.
        self.acknowledgements: list[list[float]] = [[] for _ in healthy]
        self.events: list[float] = []
        self.watch_endings: list[str] = []
        self.leased_keys: list[tuple[bytes, float]] = []  # Each key, and when its lease should expire.
        self.deleted_at: float | None = None
        spawn(self.watch)
        for index in range(len(healthy)):
            spawn(self.write, index)

    def write(self, index: int) -> None:
        """Writes at a fixed rate without waiting for replies, so that the timeout of one write does not lengthen a pause."""
        def record(key: bytes, reply: typing.Any) -> None:
            if reply.code() == grpc.StatusCode.OK:
                self.acknowledgements[index].append(time.monotonic())
                self.revisions[key] = reply.result().header.revision

        for number in itertools.count():
            if self.stopped.wait(1 / WRITES_PER_SECOND):
                return
            key = f"steady/{index}/{number}".encode()
            reply = self.healthy[index].call_async("KV/Put", key=key, value=os.urandom(VALUE_BYTES))
            reply.add_done_callback(functools.partial(record, key))

    def watch(self) -> None:
        """Watches the steady writes. Only if the stream ends, resumes after the last event at the next member."""
        next_revision = 0
        for client in itertools.cycle([self.faulty, *reversed(self.healthy)]):
            try:
                stream = Watch(client, needs_leader=True, key=b"steady/", range_end=b"steady0", start_revision=next_revision)
                response = stream.created
                while not response.canceled:
                    if response.events:
                        self.events.append(time.monotonic())
                        next_revision = response.events[-1].kv.mod_revision + 1
                    response = stream.next()
                ending = f"canceled: {response.cancel_reason}"
            except (CommandFailed, StopIteration) as error:
                ending = str(error) or "end of stream"
            if self.stopped.is_set():
                return
            self.watch_endings.append(ending)
            time.sleep(POLL_SECONDS)

    def observe_lease(self) -> None:
        """Attaches a key to a new lease, and polls until the key is deleted. Attempts overlap, and the first that succeeds counts."""
        client = self.healthy[-1]  # No fault cuts the link between this member and the leader, unless it cuts all links of the leader.

        def attempt() -> None:
            with contextlib.suppress(CommandFailed):
                lease = client.call("Lease/LeaseGrant", TTL=LEASE_SECONDS)
                expiry, key = time.monotonic() + lease.TTL, f"leased/{lease.ID}".encode()
                client.call("KV/Put", key=key, lease=lease.ID)
                self.leased_keys.append((key, expiry))

        while not self.leased_keys and not self.stopped.is_set():
            spawn(attempt)
            self.stopped.wait(0.25)
        while not self.stopped.wait(POLL_SECONDS):
            with contextlib.suppress(CommandFailed):
                if not client.call("KV/Range", key=self.leased_keys[0][0], serializable=True).kvs:
                    self.deleted_at = time.monotonic()
                    return

    def write_until_failure(self, logged_errors: typing.Callable[[], int]) -> float:
        """Writes large values through the faulty member until one fails, and returns when that write was sent.

        A failure counts only once the member has logged the fault, because a busy machine can also cause a timeout. If the member hides
        the fault from all writes, the result is the time of the last write before the log entry.
        """
        unnoticed_at = time.monotonic()
        for number in range(BULK_WRITES_MAX):
            sent_at = time.monotonic()
            if not logged_errors():
                unnoticed_at = sent_at
            if not self.write_bulk(self.faulty, f"bulk/{number}".encode()) and logged_errors():
                return sent_at
        return unnoticed_at

    def exhaust_reserve(self) -> None:
        """Writes more large values through a healthy member. A member that refuses its own clients may still have space to replicate."""
        for number in range(RESERVE_WRITES):
            if self.stopped.is_set():
                return
            self.write_bulk(self.healthy[-1], f"reserve/{number}".encode())

    def write_bulk(self, client: SpaceClient, key: bytes) -> bool:
        try:
            self.revisions[key] = client.call("KV/Put", key=key, value=os.urandom(BULK_VALUE_BYTES)).header.revision
        except CommandFailed:
            return False
        return True

    def verify(self) -> int:
        """Checks that both healthy members have each acknowledged write at its revision, and returns the number of writes."""
        acknowledged = dict(self.revisions)
        for client in self.healthy:
            client.timeout = 1
            wait_for("a leader among the healthy members", functools.partial(client.call, "KV/Range", key=b"any"))
            client.timeout = TIMEOUT_SECONDS
            found = wait_for("all keys", functools.partial(client.call, "KV/Range", key=b"\0", range_end=b"\0", keys_only=True))
            if missing := acknowledged.items() - {(kv.key, kv.mod_revision) for kv in found.kvs}:
                raise RuntimeError(f"LOST WRITES: {len(missing)} of {len(acknowledged)} acknowledged writes are missing, such as {min(missing)}")
        return len(acknowledged)
