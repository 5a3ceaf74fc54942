"""Keeps a key while this process lives."""
import asyncio
import contextlib
import math

from ._core import Core
from ._errors import Code, Compacted, QuorateError
from ._loop import run, spawn
from ._recipes import Recipe
from ._session import Session, checked_ttl
from ._values import Data, Json, encode, has_revision, key_range, revision_of
from ._watch import WatchStream


class Registration(Recipe):
    """A key that exists while this process lives.

    It replaces only the process that had the key at its start. A later owner keeps the key, and so does a key without a lease.
    """

    def __init__(self, core: Core, key: Data, value: Data, ttl: int) -> None:
        """For use by Client only."""
        super().__init__(core, key)
        self._value, self._ttl = encode(value), checked_ttl(ttl)
        self._session: Session | None = None
        self._owns_key = False
        self._replaceable_lease: int | None = None  # The predecessor's, and later its own last one. None before the first read.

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

    async def _update(self, session: Session) -> None:
        """Writes the value only if the key still has this lease, because another process may have taken it meanwhile."""
        body = {"compare": [{"key": encode(self._name), "target": "LEASE", "lease": session.lease}],
                "success": [{"request_put": self._put_request(session)}]}
        await self._core.cluster.call("kv/txn", body)

    async def _keep_key(self, session: Session) -> None:
        while True:
            read = await self._claim_key(session)
            changes = WatchStream(self._core.cluster, key_range(self._name, False), revision_of(read) + 1, read)
            with contextlib.closing(changes), contextlib.suppress(Compacted):
                await changes.open(math.inf)
                self._set_working()
                while True:
                    await changes.wait_for_events()
                    changes.events.clear()
                    await self._claim_key(session)

    async def _claim_key(self, session: Session) -> Json:
        """Writes the key until it is as it should be, or belongs to somebody else. Returns the read that has shown this."""
        while True:
            read = await self._core.cluster.call("kv/range", key_range(self._name, False), deadline=math.inf)
            item = read.get("kvs", [{}])[0]
            lease = int(item.get("lease", 0))
            if item and not lease and self._replaceable_lease is None:
                raise QuorateError(Code.INVALID_ARGUMENT, f"the key {self._name!r} is permanent, and a registration would delete it at its end")

            self._owns_key = lease == session.lease
            if self._owns_key or self._replaceable_lease is None:
                self._replaceable_lease = lease
            may_write = not item or (lease != 0 and lease == self._replaceable_lease)
            if not may_write or (self._owns_key and item.get("value", "") == self._value):
                return read

            # The comparison makes this safe to repeat, and harmless if it arrives late.
            body = {"compare": [has_revision(self._name, int(item.get("mod_revision", 0)))], "success": [{"request_put": self._put_request(session)}]}
            await self._core.cluster.call("kv/txn", body, deadline=math.inf)
