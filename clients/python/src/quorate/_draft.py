"""Runs transactions across spaces with optimistic concurrency control.

Each read carries the condition that everything read earlier is unchanged. All reads are therefore valid at the time of the last one, and a
transaction that writes nothing needs no commit.
"""
import collections
import dataclasses
import inspect
import random
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._cluster import Cluster, Effect
from ._errors import Code, QuorateError, TransactionAborted
from ._inline import run_inline
from ._values import (Data, Json, KeyValue, Token, decode_item, fence_text, has_revision, key_range, new_transaction_id, to_bytes,
                      write_operation)

T = TypeVar("T")
FIRST_PAUSE_FACTOR = 16  # The first pause after a conflict, in multiples of an attempt's duration.
PAUSE_SECONDS_MAX = 1.0


class _Conflict(BaseException):
    """Ends an attempt. It is not an Exception, so that the function's own handlers do not catch it."""


@dataclasses.dataclass
class _SpaceDraft:
    space_id: str = "0"  # Detects that the name was given to another space.
    keys_read: dict[bytes, int] = dataclasses.field(default_factory=dict)  # The mod revision of each key.
    prefixes_read: dict[bytes, int] = dataclasses.field(default_factory=dict)  # The space's revision at each read.
    writes: dict[bytes, bytes | None] = dataclasses.field(default_factory=dict)
    fences: list[Token] = dataclasses.field(default_factory=list)

    def conditions(self, space: str) -> Json:
        return {"space": space, "space_id": self.space_id,
                "compare": [has_revision(key, revision) for key, revision in self.keys_read.items()],
                "unchanged": [{**key_range(prefix, True), "since": revision} for prefix, revision in self.prefixes_read.items()]}


class Draft:
    """One attempt of Client.transact(). Reads go to the cluster and see the draft's own writes, which are buffered. Not thread-safe."""

    def __init__(self, cluster: Cluster, deadline: float, cancelled: threading.Event) -> None:
        """For use by Client only."""
        self._cluster, self._deadline, self._cancelled = cluster, deadline, cancelled
        self._spaces: dict[str, _SpaceDraft] = collections.defaultdict(_SpaceDraft)
        self._failure: BaseException | None = None  # Prevents the commit, even if the function has caught it.

    def get(self, space: str, key: Data) -> bytes | None:
        """Returns the key's value, or None if it does not exist."""
        key, draft = to_bytes(key), self._spaces[space]
        if key in draft.writes:
            return draft.writes[key]
        items, _ = self._read(space, key_range(key, False))
        draft.keys_read.setdefault(key, items[0].mod_revision if items else 0)
        return items[0].value if items else None

    def get_prefix(self, space: str, prefix: Data) -> dict[bytes, bytes]:
        """Returns the keys with the prefix and their values, sorted by key."""
        prefix, draft = to_bytes(prefix), self._spaces[space]
        items, revision = self._read(space, key_range(prefix, True))
        draft.prefixes_read.setdefault(prefix, revision)
        merged: dict[bytes, bytes | None] = {**{item.key: item.value for item in items}, **draft.writes}
        return {key: value for key, value in sorted(merged.items()) if value is not None and key.startswith(prefix)}

    def put(self, space: str, key: Data, value: Data) -> None:
        self._spaces[space].writes[to_bytes(key)] = to_bytes(value)

    def delete(self, space: str, key: Data) -> None:
        self._spaces[space].writes[to_bytes(key)] = None

    def fence(self, space: str, token: Token) -> None:
        """Makes the commit fail with Fenced unless the token still holds its lock in `space`. A draft without writes does not check it."""
        self._spaces[space].fences.append(token)

    def _read(self, space: str, keys: Json) -> tuple[list[KeyValue], int]:
        if self._failure is not None:
            raise self._failure
        parts = [{**self._spaces[space].conditions(space), "success": [{"request_range": keys}]}]
        parts += [draft.conditions(name) for name, draft in self._spaces.items() if name != space and (draft.keys_read or draft.prefixes_read)]
        part = self._run(parts, "")["parts"][0]
        self._spaces[space].space_id = part.get("space_id", "0")
        return [decode_item(item) for item in part["responses"][0]["response_range"].get("kvs", ())], int(part["revision"])

    def _commit(self) -> None:
        if self._failure is not None:
            raise self._failure
        if any(draft.writes for draft in self._spaces.values()):
            self._run([{**draft.conditions(name), "fence": fence_text(draft.fences),
                        "success": [write_operation(key, value) for key, value in draft.writes.items()]}
                       for name, draft in self._spaces.items()], new_transaction_id())

    def _run(self, parts: list[Json], commit_id: str) -> Json:
        effect = Effect.DEDUPLICATED if commit_id else Effect.REPEATABLE
        try:
            if self._cancelled.is_set():
                raise QuorateError(Code.CANCELLED, "the transaction was cancelled")
            response = run_inline(self._cluster.call("dtx/run", {"id": commit_id, "parts": parts}, effect, self._deadline))
            if not response.get("succeeded"):
                raise _Conflict()
            if not commit_id and response["parts"][0].get("responses_lost"):
                raise QuorateError(Code.RESOURCE_EXHAUSTED, "that is too much to read in one request")
        except (_Conflict, QuorateError) as failure:
            self._failure = failure
            raise
        return response


def transact(cluster: Cluster, function: Callable[[Draft], T], timeout: float, cancelled: threading.Event) -> T:
    pause, deadline = 0.0, time.monotonic() + timeout
    while True:
        started_at, draft = time.monotonic(), Draft(cluster, deadline, cancelled)
        try:
            result = function(draft)
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("transact() needs an ordinary function, not a coroutine function")
            draft._commit()
            return result
        except _Conflict as conflict:
            if conflict is not draft._failure:
                raise  # The conflict belongs to an enclosing transaction.
        # An attempt's duration estimates how long a competing transaction takes.
        elapsed, remaining = time.monotonic() - started_at, deadline - time.monotonic()
        if remaining < 2 * elapsed:
            raise TransactionAborted(Code.ABORTED, "other clients changed the keys in every attempt")
        pause = min(max(FIRST_PAUSE_FACTOR * elapsed, min(4 * pause, PAUSE_SECONDS_MAX)), remaining / 4)
        cancelled.wait(random.uniform(0, pause))
