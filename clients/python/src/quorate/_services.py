"""The recipes for service discovery. docs/dev/client-libraries.md explains their rules."""
import asyncio
import dataclasses
import inspect
import math
import operator
import secrets
import time
import urllib.parse
from collections.abc import Callable, Iterable, Mapping

from ._cluster import SILENCE_SECONDS, Effect, Request
from ._core import Core
from ._errors import Code, QuorateError, Unavailable
from ._loop import spawn, warn
from ._recipes import Recipe
from ._session import boot_time, checked_ttl
from ._values import Json

LIST_SECONDS = 30.0
WAIT_SECONDS = 10
QUERY_SILENCE_SECONDS = 13.0  # A member adds up to a sixteenth to the wait.
QUERY_SECONDS = 15.0
QUERY_PAUSE_SECONDS = 0.05  # Limits the work for a service that changes all the time.


@dataclasses.dataclass(frozen=True)
class Instance:
    """A healthy instance of a service. Do not modify `meta`, because all readers share it."""

    id: str
    address: str
    port: int
    tags: tuple[str, ...]
    meta: Mapping[str, str] = dataclasses.field(hash=False)


OnInstances = Callable[[list[Instance]], object]
Dispatcher = Callable[[Callable[[None], object]], Callable[[None], object]]  # Makes a function run where the application's code may run.


def _consul_core(core: Core, service: str) -> Core:
    if core.consul is None:
        raise QuorateError(Code.FAILED_PRECONDITION, "services need the cluster's Consul endpoints: use a profile from "
                           "`quorate credentials create NAME --service SERVICE`, or pass consul_endpoints to the client")
    if not service:
        raise QuorateError(Code.INVALID_ARGUMENT, "a service needs a name")
    return core.consul


def _escape(text: str) -> str:
    return urllib.parse.quote(text, safe="")


def _decode_instance(entry: Json) -> Instance:
    service = entry["Service"]
    address = service.get("Address") or entry["Node"]["Address"]
    return Instance(service["ID"], address, service.get("Port", 0), tuple(service.get("Tags") or ()), service.get("Meta") or {})


class ServiceRegistration(Recipe):
    """An instance that is in the catalog while this process lives. It is WORKING only while its last renewal is younger than the TTL.

    Attributes:
        id: The instance's random id, which followers see as Instance.id.
    """

    def __init__(self, core: Core, name: str, port: int, address: str, tags: Iterable[str], meta: Mapping[str, str] | None, ttl: int) -> None:
        """For use by Client only."""
        super().__init__(_consul_core(core, name), name)
        if isinstance(tags, str):
            raise TypeError("tags is a list of strings, and not one string")
        self.id, self._ttl = secrets.token_hex(8), checked_ttl(ttl)
        self._path = f"quorate/instance/{_escape(name)}/{self.id}"
        self._body = {"Address": address, "Port": port, "Tags": list(tags), "Meta": dict(meta or {}), "TTL": f"{self._ttl}s"}
        self._renewed_at = -math.inf  # When the last successful renewal was sent, by boot_time().

    def _is_working(self) -> bool:
        return boot_time() - self._renewed_at < self._ttl

    async def _repeat(self) -> None:
        try:
            await super()._repeat()
        except asyncio.CancelledError:
            await spawn(self._remove())  # Before Python 3.11.3, asyncio.timeout() misbehaves in a task that was cancelled.
            raise

    async def _run_once(self) -> None:
        silence_seconds = min(self._ttl / 6, SILENCE_SECONDS)  # Leaves half of the TTL for other members.
        while True:
            response = await self._core.cluster.send(Request(self._path, self._body, method="PUT", silence_seconds=silence_seconds))
            self._renewed_at = response["sent_at"]
            self._set_working()
            await asyncio.sleep(self._renewed_at + self._ttl / 3 - boot_time())

    async def _remove(self) -> None:
        try:
            await self._core.cluster.send(Request(self._path, {}, Effect.DEDUPLICATED, method="DELETE"))
        except QuorateError as error:
            if self._is_ready:
                warn(f"the instance of {self._name!r} was not removed, and ends with its TTL: {error}")


class ServiceFollower(Recipe):
    """A local list of the healthy instances of a service. Noticing a frozen member takes up to 15 seconds."""

    def __init__(self, core: Core, name: str, tag: str, on_change: OnInstances | None, dispatcher: Dispatcher) -> None:
        """For use by Client only."""
        super().__init__(_consul_core(core, name), name)
        if inspect.iscoroutinefunction(on_change):
            raise TypeError("on_change must be an ordinary function, which may start a task")
        self._path = f"health/service/{_escape(name)}?passing" + (f"&tag={_escape(tag)}" if tag else "")
        self._on_change, self._schedule_report = on_change, dispatcher(self._report)
        self._instances: list[Instance] = []  # It is replaced and never modified, so any thread may read it.
        self._reported: list[Instance] | None = None  # Only _report() uses it.

    def instances(self) -> list[Instance]:
        """Returns the list, sorted by id. It sends no request. During an outage, it returns the last known list."""
        self._core.cluster.check_process()
        return list(self._instances)

    async def _run_once(self) -> None:
        # A failure may hide a restore, after which the old index means nothing. So a query is never repeated, and the next run lists again.
        response = await self._core.cluster.send(Request(self._path, {}, method="GET", deadline=time.monotonic() + LIST_SECONDS))
        while True:
            self._update(response.pop("body"))
            self._set_working()
            await asyncio.sleep(QUERY_PAUSE_SECONDS)
            response = await self._wait_for_change(response["index"])

    async def _wait_for_change(self, index: int) -> Json:
        query = Request(f"{self._path}&index={index}&wait={WAIT_SECONDS}s", {}, method="GET", deadline=time.monotonic() + QUERY_SECONDS,
                        is_long_poll=True, retries=False, silence_seconds=QUERY_SILENCE_SECONDS)
        response = await self._core.cluster.send(query)

        ended_early = response["index"] <= index and boot_time() - response["sent_at"] < WAIT_SECONDS - 1
        if ended_early:  # The member is stopping, or a proxy does not let queries block.
            raise Unavailable(Code.UNAVAILABLE, "a query for the instances ended early")
        return response

    def _update(self, entries: list[Json]) -> None:
        try:
            instances = sorted(map(_decode_instance, entries), key=operator.attrgetter("id"))
        except (KeyError, TypeError, AttributeError) as error:
            raise Unavailable(Code.UNAVAILABLE, f"the answer is not a list of instances: {error!r}") from error

        is_news = instances != self._instances or not self._is_ready
        self._instances = instances
        if is_news and self._on_change:
            self._schedule_report(None)

    def _report(self, _: None) -> None:
        """Takes the newest list, so that a slow listener skips the lists in between."""
        assert self._on_change is not None and self._task is not None
        newest = self._instances
        if newest != self._reported and not self._task.cancelling():
            self._reported = newest
            self._on_change(list(newest))
