"""The operations that the blocking client and the client for asyncio share."""
import asyncio
import atexit
import contextlib
import math
import operator
import time
import weakref
from collections.abc import Callable

from ._cluster import Cluster, Effect, Request
from ._errors import OutcomeUnknown, QuorateError, Unavailable, client_closed, is_permanent
from ._loop import Backoff, run, spawn, warn
from ._tickets import Tickets
from ._values import Data, Json, KeyValue, Leader, Token, decode_item, encode, has_revision, key_range, revision_of, to_bytes, write_operation

VACANCY_POLL_SECONDS = 0.2  # The server reports the end of a grant, but not the next grant.
_all_tickets: "weakref.WeakSet[Tickets]" = weakref.WeakSet()


@atexit.register
def _finish_releases() -> None:
    """Lets a cancelled request leave its queue before the process ends."""
    for tickets in list(_all_tickets):
        if tickets.was_used and not tickets.cluster.is_inherited:
            with contextlib.suppress(TimeoutError):
                run(asyncio.wait_for(tickets.wait_for_releases(), 1))


class Core:
    """The state of one client in one process. `consul` has the connections to the Consul ports, and the recipes that use them."""

    def __init__(self, cluster: Cluster, ends_recipes_on_refusal: bool, consul: "Core | None" = None) -> None:
        self.cluster, self.tickets, self.consul = cluster, Tickets(cluster), consul
        self.ends_recipes_on_refusal = ends_recipes_on_refusal
        self.recipes: set[asyncio.Task[None]] = set()
        self._closing: asyncio.Task[None] | None = None
        _all_tickets.add(self.tickets)

    async def close(self, wait: bool) -> None:
        if self._closing is None:
            self._closing = spawn(self._close())
        await (asyncio.shield(self._closing) if wait else asyncio.sleep(0))

    async def _close(self) -> None:
        self.tickets.is_closing = True
        for ticket in list(self.tickets.waiting):
            ticket.lose(client_closed())
        for recipe in self.recipes:
            if not recipe.cancelling():
                recipe.cancel()
        if self.consul:
            await self.consul.close(wait=False)

        if self.recipes:
            await asyncio.wait(self.recipes)
        self.cluster.close()
        await self.tickets.wait_for_releases()
        if self.consul:
            await self.consul.close(wait=True)

    async def guard(self, lock: str, prefix: Data) -> None:
        await self.cluster.call("locks/guard", {"name": lock, "prefix": encode(prefix)}, Effect.DEDUPLICATED)

    async def holds(self, token: Token) -> bool:
        return bool((await self.cluster.call("locks/check", {"name": token.lock, "token": token.number})).get("holds"))

    async def get(self, key: Data) -> KeyValue | None:
        items = (await self.cluster.call("kv/range", key_range(key, False))).get("kvs")
        return decode_item(items[0]) if items else None

    async def put(self, key: Data, value: Data, ttl: float | None, fence: str) -> int:
        body = {"key": encode(key), "value": encode(value)}
        if ttl is None:
            return revision_of(await self._write("kv/put", body, fence))
        if not 0 < ttl < math.inf:
            raise ValueError("the TTL of a key is a positive number of seconds")

        deadline = time.monotonic() + self.cluster.timeout
        lease = (await self.cluster.call("lease/grant", {"TTL": math.ceil(ttl)}, deadline=deadline))["ID"]
        try:
            return revision_of(await self._write("kv/put", {**body, "lease": lease}, fence, deadline))
        except QuorateError as error:
            if not isinstance(error, OutcomeUnknown | Unavailable):  # Otherwise each refused put would leave a lease for its whole TTL.
                with contextlib.suppress(QuorateError):
                    await self.cluster.call("lease/revoke", {"ID": lease}, deadline=deadline)
            raise

    async def increment(self, key: Data, by: int, fence: str) -> int:
        return int((await self._write("kv/increment", {"key": encode(key), "by": str(operator.index(by))}, fence)).get("value", 0))

    async def delete_prefix(self, prefix: Data, fence: str) -> int:
        if not to_bytes(prefix):
            raise ValueError("an empty prefix would delete all keys")
        return int((await self._write("kv/deleterange", key_range(prefix, True), fence)).get("deleted", 0))

    async def delete(self, key: Data, fence: str) -> bool:
        return "deleted" in await self._write("kv/deleterange", key_range(key, False), fence)

    async def compare_and_swap(self, key: Data, mod_revision: int, value: Data, fence: str) -> bool:
        body = {"compare": [has_revision(key, mod_revision)], "success": [write_operation(key, to_bytes(value))]}
        return bool((await self._write("kv/txn", body, fence)).get("succeeded"))

    async def _write(self, path: str, body: Json, fence: str, deadline: float | None = None) -> Json:
        return await self.cluster.send(Request(path, body, Effect.WRITE, deadline, headers={"quorate-fence": fence} if fence else {}))

    async def leader(self, name: str, is_wanted: Callable[[Leader | None], bool] = lambda _: True, deadline: float | None = None) -> Leader | None:
        """Waits until the election has a wanted state."""
        if not name:
            raise ValueError("an election needs a name")
        while True:
            listed = await self.cluster.call("locks/list", {"name": name, "tickets": 1}, deadline=deadline)
            holder = next((holder for lock in listed.get("locks", ()) for holder in lock.get("holders", ())), None)
            leader = Leader(holder.get("owner", ""), Token(name, int(holder["token"]))) if holder else None
            if is_wanted(leader):
                return leader
            if holder:
                await self.cluster.send(Request("locks/await-end", {"name": name, "ticket": holder["ticket"]}, deadline=deadline, is_long_poll=True))
            else:
                await asyncio.sleep(min(VACANCY_POLL_SECONDS, (deadline or math.inf) - time.monotonic()))

    async def next_leader(self, name: str, after: Leader | None, timeout: float) -> Leader:
        last_token = after.token.number if after else 0
        leader = await self.leader(name, lambda leader: leader is not None and leader.token.number > last_token, time.monotonic() + timeout)
        assert leader is not None
        return leader

    async def observe(self, name: str, last: list[Leader | None]) -> list[Leader | None]:
        """Waits for a state that is not in `last`, and returns it in a list. The list is empty once the client is closed."""
        backoff, reported = Backoff(), ""
        while not self.cluster.is_closed:
            try:
                return [await self.leader(name, lambda leader: leader not in last, math.inf)]
            except QuorateError as error:
                if is_permanent(error) and (not last or self.ends_recipes_on_refusal):
                    raise
                if str(error) != reported:
                    reported = str(error)
                    warn(f"the observer of {name!r} will try again: {error}")
            await backoff.pause()
        return []
