"""Recipes that keep a local copy of a prefix."""
import math
from collections.abc import Callable

from ._core import Core
from ._errors import Code, Compacted, Unavailable
from ._recipes import Recipe
from ._registration import Registration
from ._scan import Pages
from ._threads import real_lock
from ._values import Data, Event, Json, KeyValue, Listing, key_range, to_bytes
from ._watch import WatchStream


class Cache(Recipe):
    """A copy of the keys with a prefix, as they were at one revision. Reading it sends no request."""

    def __init__(self, core: Core, prefix: Data, on_change: Callable[[Event], object] | None) -> None:
        """For use by Client only."""
        super().__init__(core, prefix)
        self._keys, self._on_change = key_range(prefix, True), on_change
        self._is_current = False
        self._mutex = real_lock()  # Guards the following fields.
        self._items: dict[bytes, KeyValue] = {}
        self._revision = 0

    @property
    def is_current(self) -> bool:
        """Whether the cache has caught up, and follows a member that has a leader. It takes a few seconds to notice a failure."""
        return self._is_current and not self._core.cluster.is_inherited

    @property
    def revision(self) -> int:
        return self._revision

    def get(self, key: Data) -> KeyValue | None:
        self._core.cluster.check_process()
        with self._mutex:
            return self._items.get(to_bytes(key))

    def listing(self) -> Listing:
        self._core.cluster.check_process()
        with self._mutex:
            items, revision = list(self._items.values()), self._revision
        return Listing(sorted(items, key=lambda item: item.key), revision)

    def _is_working(self) -> bool:
        return self._is_current

    async def _run_once(self) -> None:
        # A lost connection may hide a restore. The keys are read again as they were at the cache's revision, so no change is skipped.
        try:
            read = await self._list(self._revision)
        except Compacted:
            read = await self._list(0)

        stream = WatchStream(self._core.cluster, self._keys, self._revision + 1, read)
        try:
            await stream.open()
            while stream.is_connected:
                self._is_current = stream.is_current()
                self._set_working()
                events = await stream.step()
                self._apply(events, stream.next_revision - 1)
        finally:
            self._is_current = False
            stream.close()
        raise Unavailable(Code.UNAVAILABLE, "its watch was disconnected")

    async def _list(self, revision: int) -> Json:
        """Applies the differences from the keys at `revision`, or from the newest ones. Returns the first response."""
        pages = Pages(self._core.cluster, self._name, revision)
        first: Json = {}
        changes: list[Event] = []
        missing = set(self._items)
        while pages.has_more:
            response = await pages.read(math.inf)
            first, items = first or response, pages.advance(response)
            changes += [Event(item.key, item.value, item.mod_revision) for item in items if self._items.get(item.key) != item]
            missing.difference_update(item.key for item in items)
        self._apply(changes + [Event(key, None, pages.revision) for key in missing], pages.revision)
        return {"header": first["header"]}

    def _apply(self, events: list[Event], revision: int) -> None:
        with self._mutex:
            for event in events:
                if event.value is None:
                    self._items.pop(event.key, None)
                else:
                    self._items[event.key] = KeyValue(event.key, event.value, event.revision)
            self._revision = revision
        if self._on_change:
            for event in events:
                self._on_change(event)


class Group(Cache):
    """The processes that have registered below a prefix."""

    def members(self) -> dict[str, bytes]:
        """Returns each member's name, which is its key without the prefix, and its value."""
        return {item.key.removeprefix(to_bytes(self._name)).decode(errors="surrogateescape"): item.value for item in self.listing().items}

    def join(self, name: str, value: Data = b"", *, ttl: int = 10, timeout: float = math.inf) -> Registration:
        """Registers this process as a member. It blocks, so with asyncio, use the client's register()."""
        self._core.cluster.check_process()
        return Registration(self._core, to_bytes(self._name) + to_bytes(name), value, ttl)._start_blocking(timeout)
