"""Keeps a key while this process lives."""
import asyncio
import contextlib
import math

from ._core import Core
from ._errors import Compacted
from ._loop import run, spawn
from ._recipes import Recipe
from ._session import Session, checked_ttl
from ._values import Data, Json, encode, key_range, revision_of
from ._watch import WatchStream


class Registration(Recipe):
    """A key that exists while this process lives."""

    def __init__(self, core: Core, key: Data, value: Data, ttl: int) -> None:
        """For use by Client only."""
        super().__init__(core, key)
        self._value, self._ttl = encode(value), checked_ttl(ttl)
        self._session: Session | None = None
        self._owns_key = False

    @property
    def is_registered(self) -> bool:
        """Whether the key is this registration's, and not that of another process."""
        session = self._session
        return self._owns_key and session is not None and not session.loss()

    def set_value(self, value: Data) -> None:
        """Changes the key's value, or the one that it gets once it is this registration's. After a failure, call it again."""
        run(self._set_value(encode(value)))

    async def _set_value(self, value: str) -> None:
        self._value = value
        if self._session and self.is_registered:
            await self._update(self._session)

    def _is_working(self) -> bool:
        return self.is_registered

    async def _run_once(self) -> None:
        def on_change() -> None:
            if session.loss():
                keeping.cancel()
        session = self._session = await Session.grant(self._core.cluster, self._ttl)
        keeping = spawn(self._keep_key(session))
        session.add_user(on_change)
        try:
            await asyncio.wait([keeping])
            if loss := session.loss():
                raise loss
            keeping.result()
        finally:
            self._session, self._owns_key = None, False
            keeping.cancel()
            session.remove_user(on_change)
            if not session.loss():  # Otherwise the key may as well last until the next lease takes it over.
                self._core.tickets.start_release(session, "lease/revoke", {"ID": session.lease})

    def _put_request(self, session: Session) -> Json:
        return {"key": encode(self._name), "value": self._value, "lease": session.lease}

    async def _update(self, session: Session, deadline: float | None = None) -> None:
        """Writes the value only if the key still has this lease, because another process may have taken it meanwhile."""
        body = {"compare": [{"key": encode(self._name), "target": "LEASE", "lease": session.lease}],
                "success": [{"request_put": self._put_request(session)}]}
        await self._core.cluster.call("kv/txn", body, deadline=deadline)

    async def _keep_key(self, session: Session) -> None:
        while True:
            # Repeating this put is safe, because it fails once its lease has ended.
            written = await self._core.cluster.call("kv/put", self._put_request(session), deadline=math.inf)
            # The watch includes this put, which may have overtaken one with a newer value.
            changes = WatchStream(self._core.cluster, key_range(self._name, False), revision_of(written), written)
            with contextlib.closing(changes), contextlib.suppress(Compacted):
                await changes.open(math.inf)
                self._owns_key = True
                self._set_working()
                while not await self._is_free_after_change(changes, session):
                    pass
            self._owns_key = False

    async def _is_free_after_change(self, changes: WatchStream, session: Session) -> bool:
        await changes.wait_for_events()
        changes.events.clear()
        found = await self._core.cluster.call("kv/range", key_range(self._name, False), deadline=math.inf)
        item = found.get("kvs", [{}])[0]

        # A key with another lease stays, or two processes would overwrite each other endlessly.
        self._owns_key = int(item.get("lease", 0)) == session.lease
        if self._owns_key and item.get("value", "") != self._value:
            await self._update(session, math.inf)
        return "lease" not in item
