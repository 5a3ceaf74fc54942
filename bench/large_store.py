#!/usr/bin/env python3
"""Measures the operations that must stay practical with a large keyspace. docs/dev/measurements.md has the figures.

    bench/large_store.py [PART...] [--scale FACTOR]

    backup      fills one member with 10 GB in a million keys, saves a snapshot, restores it, and starts the member
    restart     fills one member with 30 GB in ten million keys, half of it history, kills it, and compacts under load
    replace     fills three members with 8 GB each, and replaces one under load
    distant     fills three members with 1 GB each, and adds a read replica that is 80 ms away
    switch      fills three members of etcd with 1 GB, and switches two to Quorate in place; needs `tools/install-packages newest-peers`

All parts run by default, in about twenty minutes. The data lies below build/, and a part refuses to start without enough free space.
"""
import argparse
import contextlib
import json
import math
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.sites import SitesCluster  # noqa: E402

GB = 10**9
WRITES_PER_SECOND = 2_000
LOAD_SECONDS = 5
TIMEOUT_SECONDS = 1_800


@contextlib.contextmanager
def started(members: int, disk_bytes: float, command: Callable[[Any, int], list[str]] = servers.quorate_command) -> Iterator[Any]:
    build = servers.ROOT / "build"
    if shutil.disk_usage(build).free < disk_bytes:
        sys.exit(f"this part needs {disk_bytes / GB:.0f} GB of free space in {build}")
    with tempfile.TemporaryDirectory(prefix="bench-", dir=build) as directory, \
            servers.Cluster("the cluster", members, pathlib.Path(directory) / "data",
                            lambda cluster, i: [*command(cluster, i), *servers.NO_QUOTA]) as cluster:
        yield cluster


def seconds_of(*words: object) -> float:
    began = time.monotonic()
    subprocess.run([servers.QUORATE, *map(str, words)], stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - began


def seconds_until(condition: Callable[[], object]) -> float:
    began = time.monotonic()
    while not condition():
        if time.monotonic() > began + TIMEOUT_SECONDS:
            sys.exit(f"gave up after {TIMEOUT_SECONDS} s")
        time.sleep(0.1)
    return time.monotonic() - began


def metric(admin: str, name: str) -> float:
    """Returns NaN, with which every comparison is false, while the member does not report the metric."""
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{admin}/metrics", timeout=30) as answer:
        return next((float(line.split()[1]) for line in answer.read().decode().splitlines() if line.startswith(name + " ")), math.nan)
    return math.nan


def accepts_write(client: str) -> bool:
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{client}/v3/kv/put", b'{"key": "cHJvYmU="}', timeout=1):
        return True
    return False


def fill(cluster: Any, keys: int, value_bytes: int, rounds: int = 1) -> int:
    """Returns the number of bytes written."""
    seconds = seconds_of("bench", "fill", "--json", "--endpoints", cluster.clients[cluster.leader()], "--keys", keys, "--rounds", rounds,
                         "--value-bytes", value_bytes, "--batch", min(100, 500_000 // value_bytes))
    size = keys * rounds * value_bytes
    say_rate(f"fill of {size / GB:.1f} GB", size, seconds)
    return size


def say_rate(what: str, size: int, seconds: float) -> None:
    print(f"{what}: {seconds:.1f} s, {size / seconds / 1e6:.1f} MB/s", flush=True)


def peak_mib(cluster: Any, member: int = 0) -> str:
    return f"{servers.memory_mib(cluster.processes[member].pid, 'VmHWM'):,.0f} MiB"


def start_writes(clients: list[str]) -> "subprocess.Popen[bytes]":
    return subprocess.Popen([servers.QUORATE, "bench", "availability", "--json", "--endpoints", ",".join(clients), "--timeout", "10",
                             "--rate", str(WRITES_PER_SECOND), "--seconds", str(LOAD_SECONDS), "--value-bytes", "2000"], stdout=subprocess.PIPE)


def p99_of(writes: "subprocess.Popen[bytes]") -> float:
    report = json.loads(writes.communicate()[0])
    if writes.returncode != 0:
        sys.exit(f"writes were lost or wrong: {report}")
    return float(report["p99_ms"])


def write_until(clients: list[str], condition: Callable[[], object]) -> tuple[float, list[float]]:
    """Writes at a fixed rate until `condition` holds. Returns the seconds until then, and the p99 of each round of writes."""
    rounds, p99s = [start_writes(clients)], []

    def keep_writing() -> object:
        if rounds[-1].poll() is not None:
            p99s.append(p99_of(rounds[-1]))
            rounds.append(start_writes(clients))
        return condition()
    seconds = seconds_until(keep_writing)
    return seconds, [*p99s, p99_of(rounds[-1])]


def listed(p99s: list[float]) -> str:
    return ", ".join(f"{p99:.1f}" for p99 in p99s) + " ms"


def backup(scale: float) -> None:
    with started(1, 25 * GB * scale) as cluster:
        size = fill(cluster, int(1_000_000 * scale), 10_000)
        file = cluster.directory / "backup.snap"
        say_rate("save", size, seconds_of("snapshot", "save", file, "--endpoints", cluster.clients[0]))
        print(f"peak memory: {peak_mib(cluster)}")
        cluster.__exit__()
        shutil.rmtree(cluster.directory / "n1")
        seconds = seconds_of("snapshot", "restore", file, "--name", "n1", "--data-dir", cluster.directory / "n1")
        say_rate("restore", size, seconds)
        cluster.start(0)
        say_rate("restore, until the member serves", size, seconds + seconds_until(lambda: accepts_write(cluster.clients[0])))


def restart(scale: float) -> None:
    with started(1, 45 * GB * scale) as cluster:
        fill(cluster, int(10_000_000 * scale), 1_500, rounds=2)
        print(f"peak memory: {peak_mib(cluster)}")
        cluster.processes[0].kill()
        cluster.processes[0].wait()
        cluster.start(0)
        print(f"healthy {seconds_until(lambda: cluster.healthy(cluster.clients[0])):.1f} s after a kill", flush=True)
        print(f"write p99 before the compaction: {listed([p99_of(start_writes(cluster.clients)) for _ in range(2)])}", flush=True)
        admin = cluster.admins[0]
        body = json.dumps({"revision": int(metric(admin, "quorate_revision"))}).encode()
        urllib.request.urlopen(f"http://{cluster.clients[0]}/v3/kv/compaction", body, timeout=60).close()
        seconds, p99s = write_until(cluster.clients, lambda: metric(admin, "quorate_compaction_backlog_revisions") == 0)
        print(f"compaction: {seconds:.0f} s, with a write p99 of {listed(p99s)}")
        print(f"peak memory since the kill: {peak_mib(cluster)}")


def replace(scale: float) -> None:
    with started(3, 40 * GB * scale) as cluster:
        size = fill(cluster, int(800_000 * scale), 10_000)
        leader = cluster.leader()
        lost = (leader + 1) % 3
        cluster.processes[lost].kill()
        cluster.processes[lost].wait()
        shutil.rmtree(cluster.directory / f"n{lost + 1}")
        cluster.start(lost)

        def caught_up() -> bool:
            needed = metric(cluster.admins[leader], "quorate_applied_index") - WRITES_PER_SECOND
            return metric(cluster.admins[lost], "quorate_applied_index") > needed > 0 and bool(cluster.healthy(cluster.clients[lost]))
        seconds, p99s = write_until([client for i, client in enumerate(cluster.clients) if i != lost], caught_up)
        say_rate("replacement", size, seconds)
        print(f"write p99 meanwhile: {listed(p99s)}; peak memory of the new member: {peak_mib(cluster, lost)}")


def distant(scale: float) -> None:
    tempfile.tempdir = str(servers.ROOT / "build")
    with SitesCluster("aaa", round_trip_ms=80, flags=("--election-timeout", "800ms", "--log-keep", "1MiB", *servers.NO_QUOTA)) as cluster:
        leader = cluster.leader()
        cluster.fill(int(GB * scale) >> 20, leader.etcd)
        cluster.add("b", "read-replica")
        say_rate("snapshot", leader.metric("quorate_snapshot_sent_bytes_total"), leader.metric("quorate_snapshot_sending_seconds_total"))


def switch(scale: float) -> None:
    print(servers.etcd_name())
    with started(3, 12 * GB * scale, servers.etcd_command) as cluster:
        fill(cluster, int(100_000 * scale), 10_000)

        def switch_member(member: int) -> None:
            cluster.processes[member].terminate()
            cluster.processes[member].wait()
            cluster.commands[member][:1] = [servers.QUORATE, "etcd"]
            cluster.start(member)
        leader = cluster.leader()
        first, second = (leader + 1) % 3, (leader + 2) % 3
        switch_member(first)
        seconds_until(lambda: accepts_write(cluster.clients[second]))
        began = time.monotonic()
        switch_member(second)
        seconds_until(lambda: accepts_write(cluster.clients[second]))
        print(f"writes paused for {time.monotonic() - began:.1f} s", flush=True)


def main() -> None:
    parts = {part.__name__: part for part in (backup, restart, replace, distant, switch)}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(parts))
    parser.add_argument("--scale", type=float, default=1, help="multiply the number of keys by this")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"no part {unknown.pop()}: {' '.join(parts)}")
    for part in arguments.parts or parts:
        print(f"== {part}", flush=True)
        parts[part](arguments.scale)


if __name__ == "__main__":
    main()
