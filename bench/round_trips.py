#!/usr/bin/env python3
"""Counts the round trips between sites for each operation and layout, and writes the table in docs/reference/sites.md.

    bench/round_trips.py [--protocols raft,paxos,zab] [--no-write]

A count is the median of five latencies in a quiet cluster, divided by the round trip between sites, and rounded to a half. The leader is in site a.
Where the protocols differ, a cell has one count for each. QUORATE_BINARY selects another build.
"""
import argparse
import collections
import concurrent.futures
import json
import statistics
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.cluster import wait_for  # noqa: E402
from harness.sites import SitesCluster, consul  # noqa: E402
from harness.spaces import b64  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402

ROUND_TRIP_SECONDS = 0.2  # With less, a slow sync of the shared disk looks like half a round trip.
SAMPLES = 5
LAYOUTS = {"3": "aaa", "2 + 1": "aab", "1 + 1 + 1": "abc", "2 + 2 + 1": "aabbc"}
FLAGS = ("--election-timeout", "2s", "--consul", "acl.enabled=true", "--consul", "acl.default_policy=deny", "--consul", "acl.tokens.master=root")


def round_trips(operation: Callable[[], object], before: Callable[[], object] = lambda: None) -> str:
    durations = []
    for _ in range(SAMPLES):
        time.sleep(ROUND_TRIP_SECONDS)
        before()
        began = time.monotonic()
        operation()
        durations.append(time.monotonic() - began)
    return f"{round(2 * statistics.median(durations) / ROUND_TRIP_SECONDS) / 2:g}"


def operations(cluster: Any, leader: Any, node: Any) -> Iterator[tuple[str, str]]:
    yield "etcd write", round_trips(lambda: cluster.put("default", "k", "v", node))
    with zk.Connection(node.zookeeper) as connection:
        yield "ZooKeeper write", round_trips(lambda: connection.ok(zk.set_data("/", b"v")))
    yield "Consul write with ACLs", round_trips(lambda: consul(node.consul, "kv/k?token=root", "v"))
    yield "Linearizable read", round_trips(lambda: cluster.read(node, "k"))
    yield "Bounded read", round_trips(lambda: cluster.read(node, "k", bound="5s", serializable=True))
    request = json.dumps({"create_request": {"key": b64("k")}}).encode()
    with urllib.request.urlopen(f"http://{node.etcd}/v3/watch", request, servers.PATIENCE_SECONDS) as events:
        assert b"created" in events.readline()
        yield "Watch event, from the commit", round_trips(lambda: json.loads(events.readline())["result"]["events"],
                                                          before=lambda: cluster.put("default", "k", "v", leader))


def measure(zones: str, protocol: str) -> dict[str, dict[str, str]]:
    with SitesCluster(zones, 1000 * ROUND_TRIP_SECONDS, flags=FLAGS, protocol=protocol) as cluster:
        cluster.quorate("space", "update", "default", "--leader-zones", "a")
        wait_for("a leader in a", lambda: cluster.leader_zone("default") == "a")
        replica, leader = cluster.add("r", "read-replica"), cluster.leader()
        nodes = {"the leader": leader, **{"a distant voter": voter for voter in cluster.in_zone("b")}, "a distant read replica": replica}
        return {place: dict(operations(cluster, leader, node)) for place, node in nodes.items()}


def table(protocols: list[str]) -> Iterator[str]:
    rows: dict[str, dict[str, list[str]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:  # The clusters mostly wait.
        runs = [(layout, pool.submit(measure, zones, protocol)) for protocol in protocols for layout, zones in LAYOUTS.items()]
    for layout, run in runs:
        for place, counts in run.result().items():
            for operation, count in counts.items():
                rows[f"{layout} | {place}"][operation].append(count)
    titles = list(next(iter(rows.values())))
    yield f"| Voters in each site | Client at | {' | '.join(titles)} |"
    yield "|---|---|" + "--:|" * len(titles)
    for row, cells in rows.items():
        yield f"| {row} | " + " | ".join(cell[0] if len(set(cell)) == 1 else ", ".join(cell) for cell in cells.values()) + " |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--protocols", default="raft,paxos,zab")
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    servers.PAGE = servers.ROOT / "docs/reference/sites.md"
    servers.publish("bench/round_trips.py", "round trips", table(arguments.protocols.split(",")), not arguments.no_write)


if __name__ == "__main__":
    main()
