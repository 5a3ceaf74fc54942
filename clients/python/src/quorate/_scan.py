"""Reads the keys with a prefix in pages, all at one revision."""
import collections

from ._cluster import Cluster
from ._errors import Code, Compacted, QuorateError
from ._inline import move_to_loop, run_inline, run_inline_async
from ._values import Data, Json, KeyValue, decode_listing, encode, key_range
from ._watch import WatchStream

PAGE_KEYS = 1000
TOO_LARGE = "the answer"  # A rate limit has the same code.


class Pages:
    """A position in a prefix. Only advance() moves it, so a read that fails or is cancelled can be repeated."""

    def __init__(self, cluster: Cluster, prefix: Data, revision: int = 0) -> None:
        self.revision, self.has_more = revision, True
        self._cluster, self._keys, self._limit = cluster, key_range(prefix, True), PAGE_KEYS

    async def read(self, deadline: float | None = None) -> Json:
        while True:
            try:
                return await self._cluster.call("kv/range", {**self._keys, "limit": self._limit, "revision": self.revision}, deadline=deadline)
            except QuorateError as error:
                if error.code == Code.OUT_OF_RANGE:
                    raise Compacted(error.code, f"revision {self.revision} is no longer available: {error}") from None
                if error.code != Code.RESOURCE_EXHAUSTED or TOO_LARGE not in error.message or self._limit == 1:
                    raise
            self._limit //= 2

    def advance(self, response: Json) -> list[KeyValue]:
        """Moves past a response of read(), and returns its items."""
        page = decode_listing(response)
        self.revision, self.has_more = self.revision or page.revision, bool(response.get("more"))
        if self.has_more:
            self._keys["key"] = encode(page.items[-1].key + b"\0")
        return page.items


class _ScanState:
    def __init__(self, cluster: Cluster, prefix: Data) -> None:
        """For use by Client only."""
        self._pages = Pages(cluster, prefix)
        self._history = WatchStream(cluster, {"key": key_range(prefix, True)["key"]}, 0)  # Only a watch reports the history id.
        self._items: collections.deque[KeyValue] = collections.deque()

    @property
    def revision(self) -> int:
        """The revision that is read, once the iteration has begun. A watch from the next revision misses no change."""
        return self._pages.revision

    async def _read_page(self) -> Json:
        """Checks the history before the first page and after each page. A prefix that fits one page needs no check."""
        response = await self._pages.read()
        if not self.revision and not response.get("more"):
            return response

        await move_to_loop()
        if not self.revision:
            await self._history.check_history()
            response = await self._pages.read()  # The first read may have preceded a restore.
        await self._history.check_history()
        return response


class Scan(_ScanState):
    """An iterator over the keys with a prefix, sorted by key. It holds one page in memory, and needs no closing. Not thread-safe."""

    def __iter__(self) -> "Scan":
        return self

    def __next__(self) -> KeyValue:
        """Raises Compacted if the revision was compacted, or replaced by a restore. After any other error, the iteration can go on."""
        if not self._items and self._pages.has_more:
            self._items.extend(self._pages.advance(run_inline(self._read_page())))
        if not self._items:
            raise StopIteration
        return self._items.popleft()


class AsyncScan(_ScanState):
    """Like quorate.Scan, for `async for`. It survives the cancellation of a wait."""

    def __aiter__(self) -> "AsyncScan":
        return self

    async def __anext__(self) -> KeyValue:
        if not self._items and self._pages.has_more:
            self._items.extend(self._pages.advance(await run_inline_async(self._read_page())))
        if not self._items:
            raise StopAsyncIteration
        return self._items.popleft()
