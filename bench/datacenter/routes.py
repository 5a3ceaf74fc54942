"""Measures the servers' CPU time for each route of /v1/catalog and /v1/health."""
import argparse
import contextlib
import gzip
import itertools
import json
import statistics
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import NamedTuple

from datacenter import catalog
from datacenter.servers import Client, Datacenter, Json, require, verdict
from harness.cluster import wait_for

RACK_HOSTS = 10  # They share node metadata, a tag and two small services.
UNHEALTHY_EVERY = 50  # Such a host has a check that warns, and a critical one.
LOCATED_HOSTS = 10  # They have coordinates.
SERVERS = 3  # Each is a node with a passing check and the service "consul".
SAMPLES_MIN, SAMPLES_MAX, SAMPLING_CPU_SECONDS = 3, 31, 0.4
WRITES, WRITES_SETTLE_SECONDS = 100, 0.15  # Consul's followers may learn of the last commit 100 ms later.
LARGE_POLICY = {"Name": "teams", "Rules": "\n".join(f'key_prefix "team-{n}/" {{ policy = "write" }}' for n in range(100))}


class Read(NamedTuple):
    path: str
    items: int
    shows_host: bool = True  # The answer includes host 0, and so shows each change.


def reads(hosts: int) -> list[Read]:
    racks, unhealthy = hosts // RACK_HOSTS, len(range(0, hosts, UNHEALTHY_EVERY))
    rack, checks = "node-meta=rack:r0", 4 * hosts + SERVERS
    return [
        Read("catalog/datacenters", 1, False),
        Read("catalog/nodes", hosts + SERVERS), Read(f"catalog/nodes?{rack}", RACK_HOSTS),
        Read('catalog/nodes?filter=Node=="host-0"', 1), Read("catalog/nodes?near=host-7", hosts + SERVERS),
        Read("catalog/services", 2 * racks + 2), Read(f"catalog/services?{rack}", 3),
        Read("catalog/service/app-0", RACK_HOSTS), Read("catalog/service/web", hosts), Read("catalog/service/web?tag=r0", RACK_HOSTS),
        Read(f"catalog/service/web?{rack}", RACK_HOSTS), Read('catalog/service/web?filter=Node=="host-0"', 1),
        Read("catalog/service/web?near=host-7", hosts),
        Read("catalog/node/host-0", 3), Read('catalog/node/host-0?filter=Service=="web"', 1),
        Read("catalog/node-services/host-0", 3), Read('catalog/node-services/host-0?filter=Service=="web"', 1),
        Read("catalog/connect/web", 0, False),
        Read("health/node/host-0", 4), Read('health/node/host-0?filter=ServiceID=="web"', 1),
        Read("health/checks/app-0", RACK_HOSTS), Read("health/checks/web", hosts), Read(f"health/checks/web?{rack}", RACK_HOSTS),
        Read('health/checks/web?filter=Node=="host-0"', 1), Read("health/checks/web?near=host-7", hosts),
        Read("health/service/app-0", RACK_HOSTS), Read("health/service/web", hosts), Read("health/service/web?passing", hosts),
        Read("health/service/app-1?passing", RACK_HOSTS - 1, False), Read("health/service/web?tag=r0", RACK_HOSTS),
        Read(f"health/service/web?{rack}", RACK_HOSTS), Read('health/service/web?filter=Node.Node=="host-0"', 1),
        Read("health/service/web?near=host-7", hosts),
        Read("health/state/any", checks), Read("health/state/passing", checks - 2 * unhealthy),
        Read("health/state/warning", unhealthy), Read("health/state/critical", unhealthy),
        Read(f"health/state/any?{rack}", 4 * RACK_HOSTS), Read(f"health/state/critical?{rack}", 1),
        Read('health/state/critical?filter=Node=="host-0"', 1), Read('health/state/any?filter=Node=="host-0" and ServiceID=="web"', 1),
        Read("health/state/passing?near=host-7", checks - 2 * unhealthy),
        Read("health/connect/web", 0, False), Read("health/ingress/web", 0, False),
    ]


def host_operations(host: int, stamp: str) -> list[Json]:
    """Returns operations that write `stamp` into the node, and into each of its services and checks."""
    rack = host // RACK_HOSTS
    statuses = {"": "passing", "web": "passing", f"app-{2 * rack}": "passing", f"app-{2 * rack + 1}": "passing"}
    if host % UNHEALTHY_EVERY == 0:
        statuses |= {f"app-{2 * rack}": "warning", f"app-{2 * rack + 1}": "critical"}
    return catalog.operations(catalog.node(host, rack=f"r{rack}", stamp=stamp),
                              (catalog.service(name, f"r{rack}", stamp) for name in statuses if name),
                              (catalog.check(host, name, status, stamp) for name, status in statuses.items()))


def fill(datacenter: Datacenter, hosts: int) -> None:
    datacenter.put_all(catalog.transactions(host_operations(host, "first") for host in range(hosts)))
    datacenter.put_all([("acl/policy", catalog.SHARED_POLICY), ("acl/policy", LARGE_POLICY)])
    datacenter.put_all([("acl/token", catalog.token(0, LARGE_POLICY["Name"]))])
    datacenter.put_all(("coordinate/update", {"Node": f"host-{host}", "Coord": {"Vec": [host / 100] + 7 * [0], "Error": 1, "Height": 1e-5}})
                       for host in range(LOCATED_HOSTS))
    # Consul stores coordinates every few seconds.
    wait_for("the coordinates", lambda: sum(one["Node"].startswith("host-") for one in datacenter.leader().get("coordinate/nodes").good)
             == LOCATED_HOSTS)


class Meter:
    """Sends one request at a time to the leader. Its measuring methods return seconds of all servers' CPU time per request."""

    def __init__(self, datacenter: Datacenter, client: Client, hosts: int, encoding: str) -> None:
        self.datacenter, self.client, self.encoding = datacenter, client, encoding
        self.stamp, self.stamps = "first", (f"stamp-{number}." for number in itertools.count())
        self.new_hosts = itertools.count(hosts)
        self.token = catalog.token_of(0)
        self.verified: tuple[Read, str, bytes] | None = None

    def change_host(self) -> None:
        self.stamp = next(self.stamps)
        self.client.call("PUT", "txn", host_operations(0, self.stamp))

    def create_token(self) -> str:
        return str(self.client.call("PUT", "acl/token", catalog.token(next(self.new_hosts), LARGE_POLICY["Name"])).json["SecretID"])

    def use_new_token(self) -> None:
        self.token = self.create_token()

    def verify(self, read: Read, body: bytes) -> None:
        items = json.loads(body)
        if read.path.startswith(("catalog/node/", "catalog/node-services/")):
            items = items["Services"]
        what = f"{self.datacenter.name}'s answer to {read.path}"
        require(len(items) == read.items, f"{what} has {len(items)} items instead of {read.items}")
        require(not read.shows_host or f'"{self.stamp}"'.encode() in body, f"{what} lacks the last change")
        require("near=" not in read.path or '"host-7"' in json.dumps(items[0]), f"{what} does not start with the nearest host")

    def read(self, read: Read) -> float:
        # Waking idle servers costs more than a small read does. An unrelated read does that, and lets the followers finish a change.
        self.client.call("GET", "session/list")
        before = self.datacenter.cpu_seconds()
        answer = self.client.call("GET", urllib.parse.quote(read.path, safe="/?=:"), token=self.token, encoding=self.encoding)
        used = self.datacenter.cpu_seconds() - before

        if self.verified != (read, self.stamp, answer.body):
            self.verify(read, gzip.decompress(answer.body) if answer.headers.get("content-encoding") == "gzip" else answer.body)
            self.verified = read, self.stamp, answer.body
        return used

    def write(self, path: str, bodies: list[Json], read: Read) -> float:
        """`read` describes the catalog after the writes."""
        time.sleep(WRITES_SETTLE_SECONDS)
        before = self.datacenter.cpu_seconds()
        for body in bodies:
            self.client.call("PUT", path, body)
        time.sleep(WRITES_SETTLE_SECONDS)
        used = self.datacenter.cpu_seconds() - before
        self.read(read)
        return used / len(bodies)

    def writes(self, hosts: int) -> dict[str, float]:
        added = [next(self.new_hosts) for _ in range(WRITES)]
        names = [{"Node": f"host-{host}"} for host in added]
        register = [{**name, "Address": catalog.address_of(host), "Service": catalog.service("web"), "Check": catalog.check(host, "web")}
                    for host, name in zip(added, names)]
        steps = [
            ("register", "a new host", register, "health/service/web?passing", hosts + WRITES),
            ("register", "no change", register, "health/service/web?passing", hosts + WRITES),
            ("register", "a check's status", [catalog.check_update(catalog.check(host, "web", "critical")) for host in added],
             "health/service/web?passing", hosts),
            ("deregister", "a check", [{**name, "CheckID": "service:web"} for name in names], "health/checks/web", hosts),
            ("deregister", "an instance", [{**name, "ServiceID": "web"} for name in names], "catalog/service/web", hosts),
            ("deregister", "a host", names, "catalog/nodes", hosts + SERVERS),
        ]
        return {f"`catalog/{verb}`: {what}": self.write(f"catalog/{verb}", bodies, Read(path, items)) for verb, what, bodies, path, items in steps}


Row = tuple[str, list[list[float]]]  # A title, and for each column the figures of the servers.


def medians(meters: list[Meter], read: Read, prepare: Callable[[Meter], object]) -> list[float]:
    """Returns the median cost for each server. The requests alternate between the servers, so that other load affects them equally."""
    samples: list[list[float]] = [[] for _ in meters]
    while len(samples[0]) < SAMPLES_MIN or (len(samples[0]) < SAMPLES_MAX and sum(itertools.chain(*samples)) < SAMPLING_CPU_SECONDS):
        for meter, costs in zip(meters, samples):
            prepare(meter)
            costs.append(meter.read(read))
    return [statistics.median(costs) for costs in samples]


def rows(meters: list[Meter], hosts: int, only: str) -> Iterator[Row]:
    for read in (read for read in reads(hosts) if only in read.path):
        changed = medians(meters, read, Meter.change_host)
        yield f"`{read.path}`", [medians(meters, read, lambda _: None), changed]

    small = Read("health/service/app-0", RACK_HOSTS)
    if only in small.path:
        yield f"`{small.path}`: after another token was created", [[], medians(meters, small, Meter.create_token)]
        yield f"`{small.path}`: with a new token", [[], medians(meters, small, Meter.use_new_token)]
    if only in "catalog/register catalog/deregister":
        writes = [meter.writes(hosts) for meter in meters]
        for title in writes[0]:
            yield title, [[], [figures[title] for figures in writes]]


def table(options: argparse.Namespace) -> Iterator[str]:
    for hosts in options.hosts:
        with contextlib.ExitStack() as running:
            datacenters = [running.enter_context(Datacenter(name)) for name in options.servers]
            for datacenter in datacenters:
                fill(datacenter, hosts)
            meters = [Meter(datacenter, running.enter_context(datacenter.connect()), hosts, options.encoding) for datacenter in datacenters]

            if hosts != options.hosts[0]:
                yield ""
            yield f"| {hosts:,} hosts, {options.encoding}: CPU us of {' / '.join(options.servers)} | Repeated | With a change | target | met |"
            yield "|---|--:|--:|---|---|"
            for title, columns in rows(meters, hosts, options.only):
                cells = " | ".join(" / ".join(f"{seconds * 1e6:,.0f}" for seconds in column) for column in columns)
                met = verdict(all(column[0] <= column[1] for column in columns if column)) if len(meters) == 2 else ""
                yield f"| {title} | {cells} | at most Consul's | {met} |"
