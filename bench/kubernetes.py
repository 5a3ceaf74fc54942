#!/usr/bin/env python3
"""Finds the largest Kubernetes cluster whose simulated API-server traffic a server carries within the latency objectives.

    bench/kubernetes.py [--server quorate|etcd] [--members 1|3] [--start NODES] [--seconds S] [--confirm-seconds S]
    bench/kubernetes.py [--server quorate|etcd] [--members 1|3] --only NODES
    bench/kubernetes.py --publish

Each run of `quorate bench kubernetes` gets fresh servers, with TLS for clients and peers. The search moves in steps of 25 %. It then steps down
until a size passes two long runs. Each run prints one line of JSON, and appends it to build/kubernetes-runs.jsonl. --publish replaces the table in
docs/dev/measurements.md with all runs of that file, so remove the file before a new measurement. For `etcd`, run
`tools/install-packages newest-peers` first. A probe syncs a file of its own on the same disk, to tell a stall of the disk from a slow server.
Exit status: 0 for a score, 1 for a wrong result or no score.
"""
import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.certificates import Ca  # noqa: E402
from harness.cluster import free_ports  # noqa: E402

STEP = 1.25
NODES_MIN = 1000
PROBE_INTERVAL_SECONDS = 0.05
RUNS = servers.ROOT / "build/kubernetes-runs.jsonl"
CONFIRMING_RUNS = 2


def name_of(server: str) -> str:
    return str(servers.etcd_name()) if server == "etcd" else "Quorate"


@contextlib.contextmanager
def probing_disk(file: pathlib.Path) -> Iterator[list[tuple[float, float]]]:
    """Yields a list that receives the start time and the milliseconds of each sync."""
    def probe() -> None:
        with open(file, "wb", buffering=0) as probed:
            while not done.wait(PROBE_INTERVAL_SECONDS):
                began = time.monotonic()
                os.pwrite(probed.fileno(), b"probe", 0)
                os.fdatasync(probed.fileno())
                durations.append((began, 1000 * (time.monotonic() - began)))
    durations: list[tuple[float, float]] = []
    done, thread = threading.Event(), threading.Thread(target=probe)
    thread.start()
    try:
        yield durations
    finally:
        done.set()
        thread.join()


@contextlib.contextmanager
def started(arguments: argparse.Namespace, directory: pathlib.Path) -> Iterator[list[str]]:
    """Yields the flags with which the load reaches the servers. Their plain ports serve only the health check."""
    authority = Ca(directory, "ca")
    ca, certificate, key = map(str, (authority.file, *authority.issue("member")))
    urls = [f"https://127.0.0.1:{port}" for port in free_ports(arguments.members)]
    common = [*servers.NO_QUOTA, "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca,
              "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", ca]

    def quorate(cluster: Any, i: int) -> list[str]:
        words = [f"http://{word},{urls[i]}" if word == cluster.clients[i] else word for word in servers.quorate_command(cluster, i)]
        return [*words, *common, "--memory", arguments.memory]

    def etcd(cluster: Any, i: int) -> list[str]:
        plain = f"http://{cluster.clients[i]}"
        words = [urls[i] if word == plain else word.replace("http://", "https://") for word in servers.etcd_command(cluster, i)]
        if os.geteuid() == 0:  # If the kernel evicts etcd's database, a compaction reads it back page by page and blocks all writes.
            words.append("--experimental-memory-mlock")
        # etcd has no memory budget. With these variables, it collects garbage only when its heap reaches Quorate's budget.
        return ["env", "GOGC=off", f"GOMEMLIMIT={arguments.memory}", "ionice", "-c2", "-n0", *words, *common,
                "--listen-client-http-urls", plain, "--snapshot-count", "10000"]

    with servers.Cluster(arguments.server, arguments.members, directory / "data", etcd if arguments.server == "etcd" else quorate) as cluster:
        yield ["--endpoints", ",".join(urls), "--cacert", ca, "--cert", certificate, "--key", key, "--pids", cluster.pids()]


def meets_objectives(arguments: argparse.Namespace, nodes: int, seconds: float) -> bool:
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory, started(arguments, pathlib.Path(directory)) as flags:
        with probing_disk(pathlib.Path(directory) / "probe") as syncs:
            done = subprocess.run([servers.QUORATE, "bench", "kubernetes", "--json", "--nodes", str(nodes), "--seconds", str(seconds),
                                   "--stop-early", *flags], stdout=subprocess.PIPE, text=True)
            ended_at = time.monotonic()
    if not done.stdout:
        sys.exit(f"the run with {nodes} nodes ended before its measurement, with status {done.returncode}")
    report = {"server": name_of(arguments.server), "members": arguments.members, "planned_seconds": seconds, **json.loads(done.stdout)}
    measured = [ms for began, ms in syncs if began > ended_at - report["seconds"]]  # Leaves out the fill, which saturates the disk.
    report |= {"longest_probe_sync_ms": round(max(measured, default=0)), "probe_syncs_over_100_ms": sum(ms > 100 for ms in measured)}
    print(json.dumps(report), flush=True)
    with open(RUNS, "a") as runs:
        print(json.dumps(report), file=runs)
    if report["wrong"]:
        sys.exit(f"{arguments.server} gave a wrong result: {report['failure']}")
    return bool(report["met"])


def step_down(arguments: argparse.Namespace, nodes: int, seconds: float, runs: int = 1) -> int:
    """Returns the first size from `nodes` downwards that meets the objectives in all runs."""
    while not all(meets_objectives(arguments, nodes, seconds) for _ in range(runs)):
        nodes = round(nodes / STEP)
        if nodes < NODES_MIN:
            sys.exit(f"{arguments.server} misses the objectives even with about {NODES_MIN} nodes")
    return nodes


def result_of(run: dict[str, Any]) -> str:
    if run["met"]:
        return "passed"
    cause = "a slow window" if run["slow_windows"] else "a backlog" if run["ended_with_backlog"] else "the list did not catch up"
    return f"**failed** at {run['seconds']:.0f} s: {run['failure'] or cause}"


def table() -> Iterator[str]:
    yield "| Server | Members | Nodes | Seconds | Result | p99 of writes, reads, watch lag, ms | CPU per node, µs/s | Memory, MiB |"
    yield "|---|--:|--:|--:|---|--:|--:|--:|"
    for run in sorted(map(json.loads, RUNS.read_text().splitlines()), key=lambda run: (-run["members"], run["server"], run["nodes"])):
        p99 = ", ".join(f"{run[f'{kind}_p99_ms']:.0f}" for kind in ("write", "read", "lag"))
        yield (f"| {run['server']} | {run['members']} | {run['nodes']:,} | {run['planned_seconds']:.0f} | {result_of(run)} | {p99} | "
               f"{1e6 * run['server_cpu_share'] / run['nodes']:.0f} | {run['server_rss_mib']:,.0f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--server", choices=("quorate", "etcd"), default="quorate")
    parser.add_argument("--members", type=int, choices=(1, 3), default=3)
    parser.add_argument("--memory", default="2GiB", help="memory budget of each member")
    parser.add_argument("--start", type=int, default=10_000, help="number of nodes in the first run")
    parser.add_argument("--seconds", type=float, default=90, help="duration of each run of the search")
    parser.add_argument("--confirm-seconds", type=float, default=900, help="duration of the confirming runs; 0 = skip them")
    parser.add_argument("--only", type=int, metavar="NODES", help="make one confirming run of this size")
    parser.add_argument("--publish", action="store_true", help="publish the recorded runs instead of measuring")
    arguments = parser.parse_args()
    if arguments.publish:
        servers.publish("bench/kubernetes.py", "kubernetes", table(), True)
        return
    if arguments.only:
        sys.exit(0 if meets_objectives(arguments, arguments.only, arguments.confirm_seconds) else 1)
    nodes = step_down(arguments, arguments.start, arguments.seconds)
    if nodes == arguments.start:
        while meets_objectives(arguments, round(nodes * STEP), arguments.seconds):
            nodes = round(nodes * STEP)
    if arguments.confirm_seconds:
        nodes = step_down(arguments, nodes, arguments.confirm_seconds, CONFIRMING_RUNS)
    print(f"{name_of(arguments.server)}, {arguments.members} members: {nodes} nodes" + ("" if arguments.confirm_seconds else ", not confirmed"))


if __name__ == "__main__":
    main()
