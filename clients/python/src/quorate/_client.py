"""The public methods of the client."""
import math
import os
import secrets
import ssl
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from ._cluster import Cluster, Effect, Limit
from ._databases import Database
from ._draft import Draft, transact
from ._lock import Lock, LockState, SessionPool
from ._transaction import Outcome, Transaction, outcome_of
from ._values import (Data, Fence, Json, KeyValue, Leader, Listing, Token, decode_item, encode, fence_text, has_revision, key_range, revision_of,
                      to_bytes, write_operation)
from ._watch import Watch

T = TypeVar("T")
OnChange = Callable[[LockState], object] | None
VACANCY_POLL_SECONDS = 0.2  # The server reports the end of a grant, but not the next grant.

_this_thread = threading.local()


def lock_request(name: str, wait: float | None, owner: str, shared: bool, permits: int | None) -> Json:
    if shared and permits is not None:
        raise ValueError("a lock is either shared or a semaphore")
    request: Json = {"name": name, "owner": owner, "mode": "SHARED" if shared else "EXCLUSIVE"}
    if permits is not None:
        request |= {"mode": "SEMAPHORE", "places": permits}
    if wait is not None and wait != math.inf:
        request |= {"wait_ms": math.ceil(wait * 1000)} if wait > 0 else {"no_wait": True}
    return request


class Client:
    """A client of one Quorate cluster. Any number of threads may share it. As a context manager, it is closed on exit.

    A failed request raises QuorateError. A write is sent again only if that cannot apply it twice; otherwise it raises OutcomeUnknown.

    Args:
        endpoints: The members, as a list or separated by commas: "host:2379" or "https://host:2379". The first request connects.
        space: The space to use. By default, the one that the endpoints serve.
        user: The user to log in as, with `password`. Auth tokens are renewed automatically.
        tls: The CA and the client's certificate. If it is set, endpoints without a scheme use TLS.
        timeout: The seconds that a request may take, including failover.
    """

    def __init__(self, endpoints: str | Sequence[str], *, space: str = "", user: str = "", password: str = "", tls: ssl.SSLContext | None = None,
                 timeout: float = 5.0) -> None:
        self._cluster = Cluster(endpoints.split(",") if isinstance(endpoints, str) else endpoints, space, tls, timeout)
        self._sessions = SessionPool(self._cluster)
        if user:
            self._cluster.set_login(space, user, password)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Cancels open requests and watches. Locks that are still held are lost, and end with their TTL."""
        self._cluster.close()

    # Locks

    def lock(self, name: str, *, ttl: int = 10, wait: float | None = None, owner: str = "", shared: bool = False, permits: int | None = None,
             on_change: OnChange = None, detect_deadlocks: bool = True) -> Lock:
        """Waits in the lock's queue, and returns the granted lock. Locks are not reentrant.

        Args:
            ttl: The seconds that the lock stays held after this process dies, from 2 to 86,400.
            wait: The longest wait in seconds, after which LockBusy is raised. Zero only tries. By default, there is no limit.
            owner: Describes the holder to operators, in at most 256 bytes.
            shared: Take the lock as one of any number of readers.
            permits: Take one permit of a semaphore that has this many. All concurrent users must pass the same number.
            on_change: Called with IN_DOUBT, HELD again, or LOST. Keep it short, because its thread also renews the lock.
            detect_deadlocks: Attribute the lock to the calling thread. Pass False if another thread will release it.
        """
        request = {**lock_request(name, wait, owner, shared, permits), "thread": self._thread_number() if detect_deadlocks else 0}
        return Lock(self._cluster, self._sessions, request, ttl, on_change, threading.Event())

    def campaign(self, name: str, value: str, *, ttl: int = 10, wait: float | None = None, on_change: OnChange = None,
                 detect_deadlocks: bool = True) -> Lock:
        """Waits until this client leads the election. Other clients can read `value`. Release the lock to resign."""
        return self.lock(name, ttl=ttl, wait=wait, owner=value, on_change=on_change, detect_deadlocks=detect_deadlocks)

    def leader(self, name: str) -> Leader | None:
        """Returns the current leader of the election, or None."""
        return self._holder(name, self._cluster.limit())[0]

    def next_leader(self, name: str, after: Leader | None = None, *, timeout: float = math.inf) -> Leader:
        """Waits for a leader that was elected after `after`, or for any leader. A short-lived leader may be skipped."""
        return self._next_leader(name, after, Limit(Limit.after(timeout).deadline, is_long_poll=True))

    def guard(self, lock: str, prefix: Data) -> None:
        """Makes every further write to a key with the prefix need a valid token of the lock."""
        self._cluster.call("locks/guard", {"name": lock, "prefix": encode(prefix)}, Effect.DEDUPLICATED, self._cluster.limit())

    def holds(self, token: Token) -> bool:
        """Asks the cluster whether the token still holds its lock. False is final, whereas True may be outdated at once."""
        return bool(self._read("locks/check", {"name": token.lock, "token": token.number}).get("holds"))

    # Keys

    def get(self, key: Data) -> KeyValue | None:
        items = self._read("kv/range", key_range(key, False)).get("kvs")
        return decode_item(items[0]) if items else None

    def get_prefix(self, prefix: Data) -> Listing:
        response = self._read("kv/range", key_range(prefix, True))
        return Listing([decode_item(item) for item in response.get("kvs", ())], revision_of(response))

    def put(self, key: Data, value: Data, *, fence: Fence = None) -> int:
        """Writes a key, and returns its new mod revision. Raises Fenced if a token in `fence` is stale."""
        return revision_of(self._write("kv/put", {"key": encode(key), "value": encode(value)}, fence))

    def delete(self, key: Data, *, fence: Fence = None) -> bool:
        """Deletes a key, and returns whether it existed."""
        return "deleted" in self._write("kv/deleterange", key_range(key, False), fence)

    def compare_and_swap(self, key: Data, mod_revision: int, value: Data, *, fence: Fence = None) -> bool:
        """Writes a key only if it has this mod revision, and returns whether it did. Zero means that the key must not exist."""
        body = {"compare": [has_revision(key, mod_revision)], "success": [write_operation(key, to_bytes(value))]}
        return bool(self._write("kv/txn", body, fence).get("succeeded"))

    def watch(self, key: Data, *, prefix: bool = False, from_revision: int = 0) -> Watch:
        """Starts to watch a key or a prefix. By default, the watch reports the changes after this call."""
        return Watch(self._cluster, key_range(key, prefix), from_revision)

    # Transactions

    def transact(self, function: Callable[[Draft], T], *, timeout: float = 30.0) -> T:
        """Runs `function`, commits its writes in all spaces atomically, and returns its result.

        If a key that it read has changed, `function` runs again, so it should have no other effects. If it raises an exception, nothing is
        written. Raises TransactionAborted if conflicts use up the timeout.
        """
        return transact(self._cluster, function, Limit.after(timeout))

    def sign_in(self, space: str, user: str, password: str) -> None:
        """Logs in to another space, for that space's keys in transact()."""
        self._cluster.set_login(space, user, password)
        self._cluster.auth_token(space, self._cluster.limit())

    def begin(self, databases: Mapping[str, Database], *, id: str | None = None, limit: float = 30.0) -> Transaction:
        """Starts a transaction in each database. Then run statements on the connections, but do not commit or roll back there.

        Args:
            databases: The participants, under their names in recovery's configuration.
            id: Milliseconds since 1970, a dash, and 1 to 22 letters or digits. An id commits at most once, and then raises AlreadyCommitted.
            limit: The seconds after which recovery may abort the transaction.
        """
        return Transaction(self._cluster, databases, id, limit)

    def outcome(self, transaction_id: str) -> Outcome:
        """Returns the outcome of a transaction that begin() started. The store keeps outcomes for a day."""
        return outcome_of(self._read("dtx/get", {"id": transaction_id}))

    def _read(self, path: str, body: Json) -> Json:
        return self._cluster.call(path, body, Effect.REPEATABLE, self._cluster.limit())

    def _write(self, path: str, body: Json, fence: Fence) -> Json:
        tokens = fence_text(fence)
        return self._cluster.call(path, body, Effect.WRITE, self._cluster.limit(), {"quorate-fence": tokens} if tokens else None)

    def _holder(self, name: str, limit: Limit) -> tuple[Leader | None, str]:
        """Returns the leader and its ticket."""
        if not name:
            raise ValueError("an election needs a name")
        for lock in self._cluster.call("locks/list", {"name": name, "tickets": 1}, Effect.REPEATABLE, limit).get("locks", ()):
            for holder in lock.get("holders", ()):
                return Leader(holder.get("owner", ""), Token(name, int(holder["token"]))), holder["ticket"]
        return None, ""

    def _next_leader(self, name: str, after: Leader | None, limit: Limit) -> Leader:
        while True:
            leader, ticket = self._holder(name, limit)
            if leader is None:
                limit.cancelled.wait(min(VACANCY_POLL_SECONDS, limit.remaining()))
            elif after is None or leader.token.number > after.token.number:
                return leader
            else:
                self._cluster.call("locks/await-end", {"name": name, "ticket": ticket}, Effect.REPEATABLE, limit)

    @staticmethod
    def _thread_number() -> int:
        """Returns a random number that identifies the calling thread to all clients of this process."""
        if not hasattr(_this_thread, "number"):
            _this_thread.number = secrets.randbits(62) + 1
        return int(_this_thread.number) + os.getpid()  # A forked child inherits the number.
