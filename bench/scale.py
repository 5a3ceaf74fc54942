#!/usr/bin/env python3
"""Measures how writes scale with the number of nodes, and what an idle cluster costs. Writes to docs/dev/measurements.md and scale.svg.

    bench/scale.py [--nodes 3,6,...] [--rounds N] [--seconds S] [--no-write]

For the writes, each node is held to a tenth of a core (bench/slices.py), and 48 spaces of three replicas each have four puts in flight, at their
leaders. The idle cost is measured without that limit, first without spaces and then with 480.
"""
import argparse
import concurrent.futures
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.cluster import wait_for  # noqa: E402
from harness.spaces import SpacesCluster  # noqa: E402
import slices  # noqa: E402

BUSY_SPACES, IDLE_SPACES, CORE_PERCENT = 48, 480, 10
SETTLE_SECONDS = 5
PLOT = servers.ROOT / "docs/reference/scale.svg"


def cpu_seconds(node: typing.Any) -> float:
    return sum(int(thread.read_text().split()[0]) for thread in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")) / 1e9


def idle_cost(cluster: typing.Any, seconds: float) -> str:
    """Returns the percentage of a core that the system group's leader uses, and the mean of the other nodes."""
    leader = cluster.leader()
    time.sleep(SETTLE_SECONDS)
    before = {node: cpu_seconds(node) for node in cluster.members}
    time.sleep(seconds)
    used = {node: 100 * (cpu_seconds(node) - was) / seconds for node, was in before.items()}
    return f"{used.pop(leader):.1f}, {statistics.mean(used.values()):.1f}"


def create_spaces(cluster: typing.Any, numbers: range) -> None:
    for number in numbers:
        cluster.call("spaces/create", {"name": f"s{number}", "copies": 3})
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        puts = [pool.submit(cluster.put, f"s{number}", "k", "v") for number in numbers]
    for put in puts:
        put.result()
    wait_for("the spaces", lambda: all(space["state"] == "serving" for space in cluster.spaces()))


def write_rate(cluster: typing.Any, seconds: float) -> float:
    leaders = {space["settings"]["name"]: cluster.node(space["leader"]).etcd for space in cluster.spaces()}
    command = [servers.QUORATE, "bench", "put", "--json", "--space", "s", "--spaces", BUSY_SPACES, "--conns", BUSY_SPACES, "--inflight", 4,
               "--seconds", seconds, "--endpoints", ",".join(leaders[f"s{number}"] for number in range(BUSY_SPACES))]
    with contextlib.ExitStack() as limits:
        for node in cluster.members:
            limits.enter_context(slices.limited(node.process.pid, 1, CORE_PERCENT))
        report = json.loads(subprocess.check_output(list(map(str, command))))
    assert report["error_count"] == 0, report
    return float(report["ops_per_s"])


def table(arguments: argparse.Namespace, rates: dict[int, float]) -> typing.Iterator[str]:
    yield (f"| Nodes | Puts/s | Times the first row | Idle CPU of the leader and of another node, % | With {IDLE_SPACES} spaces | "
           "System group's entries per new space |")
    yield "|--:|--:|--:|--:|--:|--:|"
    for nodes in map(int, arguments.nodes.split(",")):
        with SpacesCluster(nodes, flags=("--election-timeout", "1s")) as cluster:
            empty = idle_cost(cluster, arguments.seconds)
            create_spaces(cluster, range(BUSY_SPACES))
            rates[nodes] = statistics.median(write_rate(cluster, arguments.seconds) for _ in range(arguments.rounds))
            index = cluster.leader().metric("quorate_applied_index")
            create_spaces(cluster, range(BUSY_SPACES, IDLE_SPACES))
            entries = (cluster.leader().metric("quorate_applied_index") - index) / (IDLE_SPACES - BUSY_SPACES)
            yield (f"| {nodes} | {rates[nodes]:,.0f} | {rates[nodes] / rates[min(rates)]:.1f} | {empty} | "
                   f"{idle_cost(cluster, arguments.seconds)} | {entries:.1f} |")


def plot(rates: dict[int, float]) -> str:
    linear = rates[min(rates)] * max(rates) / min(rates)
    scale = 180 / max(linear, *rates.values())
    points = {nodes: (round(20 + 420 * nodes / max(rates)), round(230 - scale * rate)) for nodes, rate in rates.items()}
    return "\n".join([
        '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 480 270" font-family="sans-serif" font-size="12" text-anchor="middle">',
        '<rect width="480" height="270" fill="white"/><path d="M20 35V230h440" fill="none" stroke="#888"/><text x="240" y="264">nodes</text>',
        '<text x="240" y="18" font-weight="bold">Puts per second. The dashed line is linear growth.</text>',
        f'<path d="M20 230l420 {-scale * linear:.0f}" stroke="#888" stroke-dasharray="4"/>',
        f'<polyline points="{" ".join(f"{x},{y}" for x, y in points.values())}" fill="none" stroke="#1560bd" stroke-width="2"/>',
        *(f'<circle cx="{x}" cy="{y}" r="3" fill="#1560bd"/><text x="{x}" y="{y - 12}">{rates[nodes]:,.0f}</text><text x="{x}" y="246">{nodes}</text>'
          for nodes, (x, y) in points.items()), "</svg>", ""])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", default="3,6,9,12,16")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    if not slices.available():
        sys.exit("this benchmark needs root and the cpu controller of cgroups")
    tempfile.tempdir = str(servers.ROOT / "build")  # /tmp may be in memory.
    rates: dict[int, float] = {}
    servers.publish("bench/scale.py", "scale", table(arguments, rates), not arguments.no_write)
    if not arguments.no_write:
        PLOT.write_text(plot(rates))


if __name__ == "__main__":
    main()
