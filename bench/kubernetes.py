#!/usr/bin/env python3
"""Finds the largest Kubernetes cluster whose simulated API-server traffic a server carries within the latency objectives.

    bench/kubernetes.py [--server quorate|etcd] [--members 1|3] [--start NODES] [--seconds S] [--confirm-seconds S]

Each run of `quorate bench kubernetes` gets fresh servers. The search moves in steps of 25 %. It then confirms the result with a long run, and
steps down until one passes. Each run prints one line of JSON. For `etcd`, QUORATE_PEERS must name a directory that holds etcd/etcd.
Exit status: 0 for a score, 1 for a wrong result or no score.
"""
import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402

STEP = 1.25
NODES_MIN = 1000
QUOTA = ["--quota-backend-bytes", str(1 << 40)]


def meets_objectives(arguments: argparse.Namespace, nodes: int, seconds: float) -> bool:
    command = servers.quorate_command if arguments.server == "quorate" else servers.etcd_command(servers.etcds()[-1][1])
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory, \
            servers.Cluster(arguments.server, arguments.members, pathlib.Path(directory) / "data",
                            lambda cluster, i: [*command(cluster, i), *QUOTA]) as cluster:
        done = subprocess.run([servers.QUORATE, "bench", "kubernetes", "--json", "--nodes", str(nodes), "--seconds", str(seconds),
                               "--endpoints", ",".join(cluster.clients), "--pids", cluster.pids()], stdout=subprocess.PIPE, text=True)
    print(done.stdout, end="", flush=True)
    if not done.stdout:
        sys.exit(f"the run with {nodes} nodes ended before its measurement, with status {done.returncode}")
    report = json.loads(done.stdout)
    if report["wrong"]:
        sys.exit(f"{arguments.server} gave a wrong result: {report['failure']}")
    return bool(report["met"])


def step_down(arguments: argparse.Namespace, nodes: int, seconds: float) -> int:
    """Returns the first size from `nodes` downwards that meets the objectives."""
    while not meets_objectives(arguments, nodes, seconds):
        nodes = round(nodes / STEP)
        if nodes < NODES_MIN:
            sys.exit(f"{arguments.server} misses the objectives even with about {NODES_MIN} nodes")
    return nodes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--server", choices=("quorate", "etcd"), default="quorate")
    parser.add_argument("--members", type=int, choices=(1, 3), default=1)
    parser.add_argument("--start", type=int, default=10_000, help="number of nodes in the first run")
    parser.add_argument("--seconds", type=float, default=90, help="duration of each run of the search")
    parser.add_argument("--confirm-seconds", type=float, default=900, help="duration of the confirming run; 0 = skip it")
    arguments = parser.parse_args()
    if arguments.server == "etcd" and not os.environ.get("QUORATE_PEERS"):
        parser.error("QUORATE_PEERS is not set, and the benchmark needs etcd 3.5.13 or later for its progress notifications")
    nodes = step_down(arguments, arguments.start, arguments.seconds)
    if nodes == arguments.start:
        while meets_objectives(arguments, round(nodes * STEP), arguments.seconds):
            nodes = round(nodes * STEP)
    if arguments.confirm_seconds:
        nodes = step_down(arguments, nodes, arguments.confirm_seconds)
    name = servers.etcds()[-1][0] if arguments.server == "etcd" else "Quorate"
    print(f"{name}, {arguments.members} members: {nodes} nodes" + ("" if arguments.confirm_seconds else ", not confirmed"))


if __name__ == "__main__":
    main()
