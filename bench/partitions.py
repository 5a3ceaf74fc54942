#!/usr/bin/env python3
"""Measures what a change of the workers of a partitioned lock costs, and an increment beside a put.

    bench/partitions.py [--no-write]
"""
import argparse
import concurrent.futures
import datetime
import json
import pathlib
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from floods import call, connect  # noqa: E402
from harness.bench import servers  # noqa: E402

SIZES = ((100, 1), (1_000, 10), (10_000, 100), (10_000, 10))
RUNS, THREADS, WRITES_PER_THREAD, DAY_MS = 9, 16, 500, 86_400_000


class Pool:
    """The workers of one lock. Each has a thread that follows its stream, and gives partitions back at once."""

    def __init__(self, addresses: list[str], name: str, partitions: int) -> None:
        self.addresses, self.name, self.partitions = addresses, name, partitions
        self.held: dict[str, list[int]] = {}  # The tokens of each ticket.
        self.grants = 0
        self.changed = threading.Condition()

    def join(self) -> dict[str, str]:
        address = self.addresses[len(self.held) % len(self.addresses)]
        with connect(address) as connection:
            request = {"name": self.name, "mode": "PARTITIONED", "places": self.partitions, "ttl_ms": DAY_MS}
            ticket = call(connection, "default", "locks/acquire", request)["ticket"]
        worker = {field: ticket[field] for field in ("name", "ticket", "session")}
        with self.changed:
            self.held[worker["ticket"]] = []
        threading.Thread(target=self.follow, args=(address, worker), daemon=True).start()
        self.wait_until_even()
        return worker

    def leave(self, worker: dict[str, str]) -> None:
        with self.changed:
            del self.held[worker["ticket"]]
        with connect(self.addresses[0]) as connection:
            call(connection, "default", "locks/release", worker)
        self.wait_until_even()

    def follow(self, address: str, worker: dict[str, str]) -> None:
        tokens = self.held[worker["ticket"]]
        with connect(address) as stream, connect(address) as connection:
            stream.request("POST", "/v3/locks/follow-partitions", json.dumps({"name": self.name, "ticket": worker["ticket"]}))
            for line in stream.getresponse():
                message, stopped = json.loads(line).get("result", {}), []
                with self.changed:
                    tokens += [int(partition["token"]) for partition in message.get("granted", [])]
                    self.grants += len(message.get("granted", []))
                    while "stop_from" in message and tokens and tokens[-1] >= int(message["stop_from"]):
                        stopped.append(tokens.pop())
                    self.changed.notify()
                if stopped:
                    call(connection, "default", "locks/release-partitions", {**worker, "tokens": stopped})

    def wait_until_even(self) -> None:
        def is_even() -> bool:
            shares = [len(tokens) for tokens in self.held.values()]
            return not shares or (sum(shares) == self.partitions and max(shares) - min(shares) <= 1)

        with self.changed:
            assert self.changed.wait_for(is_even, timeout=60)


def cpu_seconds(cluster: Any) -> float:
    tasks = (task for pid in cluster.pids().split(",") for task in pathlib.Path(f"/proc/{pid}/task").iterdir())
    return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9


def measure(cluster: Any, action: Callable[[], object]) -> tuple[float, float]:
    """Returns the milliseconds that the action takes, and the CPU time of all servers in milliseconds."""
    cpu_before, start = cpu_seconds(cluster), time.monotonic()
    action()
    return (time.monotonic() - start) * 1000, (cpu_seconds(cluster) - cpu_before) * 1000


def cell(figures: list[tuple[float, float]]) -> str:
    return "{:.0f} ({:.1f})".format(*map(statistics.median, zip(*figures)))


def pool_line(cluster: Any, partitions: int, workers: int) -> str:
    pool = Pool(cluster.clients, f"pool-{partitions}-{workers}", partitions)
    members: list[dict[str, str]] = []
    first = measure(cluster, lambda: members.append(pool.join()))
    while len(members) < workers:
        members.append(pool.join())

    joins, leaves, grants_before = [], [], pool.grants
    for _ in range(RUNS):
        joins.append(measure(cluster, lambda: members.append(pool.join())))
        leaves.append(measure(cluster, lambda: pool.leave(members.pop())))
    moved = (pool.grants - grants_before) / (2 * RUNS)
    while members:
        pool.leave(members.pop())
    return f"| {partitions:,} | {workers} | {moved:,.0f} | {cell(joins)} | {cell(leaves)} | {cell([first])} |"


def write_line(cluster: Any, path: str, body: dict[str, str]) -> str:
    def client(number: int) -> None:
        with connect(cluster.clients[number % len(cluster.clients)]) as connection:
            for _ in range(WRITES_PER_THREAD):
                assert "header" in call(connection, "default", path, body)

    with concurrent.futures.ThreadPoolExecutor(THREADS) as threads:
        runs = [measure(cluster, lambda: list(threads.map(client, range(THREADS)))) for _ in range(3)]
    milliseconds, cpu_milliseconds = sorted(runs)[1]
    writes = THREADS * WRITES_PER_THREAD
    return f"| `{path}` | {writes / milliseconds * 1000:,.0f} | {cpu_milliseconds * 1000 / writes:.0f} |"


def partition_lines() -> Iterator[str]:
    with tempfile.TemporaryDirectory() as directory, servers.Cluster("partitions", 3, pathlib.Path(directory, "data"),
                                                                     servers.quorate_command) as cluster:
        yield (f"{datetime.date.today()}: three nodes and the Python client on two cores, through the JSON gateway. The cells show the milliseconds "
               f"until all workers have even shares, and in parentheses the CPU time of all servers. Joins and leaves are medians of {RUNS}.\n")
        yield "| Partitions | Workers | Partitions that move | A worker joins | A worker leaves | The first worker joins |"
        yield "|--:|--:|--:|--:|--:|--:|"
        for partitions, workers in SIZES:
            yield pool_line(cluster, partitions, workers)

        yield f"\n{THREADS} threads write one key:\n"
        yield "| Request | Per second | CPU time of all servers, us |"
        yield "|---|--:|--:|"
        yield write_line(cluster, "kv/put", {"key": "cA==", "value": "MTIzNDU="})
        yield write_line(cluster, "kv/increment", {"key": "aQ==", "by": "1"})


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--no-write", action="store_true")
    servers.publish("bench/partitions.py", "partitions", partition_lines(), not parser.parse_args().no_write)
