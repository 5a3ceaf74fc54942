#!/usr/bin/env python3
"""Finds the largest Kubernetes cluster whose simulated API-server traffic a server carries within the latency objectives.

    bench/kubernetes.py [--server quorate|etcd] [--members 1|3] [--start NODES] [--seconds S] [--confirm-seconds S]
    bench/kubernetes.py [--server quorate|etcd] [--members 1|3] --only NODES
    bench/kubernetes.py --plot

Each run of `quorate bench kubernetes` gets fresh servers. The search moves in steps of 25 %. It then confirms the result with a long run, and
steps down until one passes. Each run prints one line of JSON, and appends it to build/kubernetes-runs.jsonl. --plot draws the search runs of that
file into docs/reference/kubernetes.svg, so remove the file before a new series. For `etcd`, run `tools/install-packages newest-peers` first.
Meanwhile, a probe syncs a file of its own on the same disk. If `longest_probe_sync_ms` is over 100, the disk alone can have failed a window.
Exit status: 0 for a score, 1 for a wrong result or no score.
"""
import argparse
import contextlib
import json
import math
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

STEP = 1.25
NODES_MIN = 1000
PROBE_INTERVAL_SECONDS = 0.05
RUNS = servers.ROOT / "build/kubernetes-runs.jsonl"
PLOT = servers.ROOT / "docs/reference/kubernetes.svg"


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


def meets_objectives(arguments: argparse.Namespace, nodes: int, seconds: float) -> bool:
    is_quorate = arguments.server == "quorate"
    command = servers.quorate_command if is_quorate else servers.etcd_command
    flags = [*servers.NO_QUOTA, *(["--memory", arguments.memory] if is_quorate else [])]
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory, \
            servers.Cluster(arguments.server, arguments.members, pathlib.Path(directory) / "data",
                            lambda cluster, i: [*command(cluster, i), *flags]) as cluster:
        with probing_disk(pathlib.Path(directory) / "probe") as syncs:
            done = subprocess.run([servers.QUORATE, "bench", "kubernetes", "--json", "--nodes", str(nodes), "--seconds", str(seconds),
                                   "--endpoints", ",".join(cluster.clients), "--pids", cluster.pids(), *([] if arguments.only else ["--stop-early"])],
                                  stdout=subprocess.PIPE, text=True)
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


def step_down(arguments: argparse.Namespace, nodes: int, seconds: float) -> int:
    """Returns the first size from `nodes` downwards that meets the objectives."""
    while not meets_objectives(arguments, nodes, seconds):
        nodes = round(nodes / STEP)
        if nodes < NODES_MIN:
            sys.exit(f"{arguments.server} misses the objectives even with about {NODES_MIN} nodes")
    return nodes


def plot_panel(runs: list[dict[str, Any]], left: int, title: str) -> list[str]:
    """Draws write p99 over cluster size. Both axes are logarithmic."""
    def x_of(nodes: float) -> int:
        return round(left + 150 * math.log10(nodes / NODES_MIN))

    def y_of(ms: float) -> int:
        return round(230 - 62 * math.log10(min(max(ms, 1), 1000)))
    out = [f'<text x="{left + 150}" y="18" font-weight="bold">{title}: write p99 in ms</text><text x="{left + 150}" y="264">nodes</text>',
           f'<path d="M{left} 35V230h315" fill="none" stroke="#888"/><path d="M{left} {y_of(50)}h315" stroke="#888" stroke-dasharray="4"/>',
           *(f'<text x="{x_of(nodes)}" y="246">{nodes:,}</text>' for nodes in (1_000, 10_000, 100_000)),
           *(f'<text x="{left - 5}" y="{y_of(ms) + 4}" text-anchor="end">{ms}</text>' for ms in (1, 10, 50, 1000))]
    for row, (server, colour) in enumerate(zip(sorted({run["server"] for run in runs}), ("#1560bd", "#b3541e"))):
        own = sorted((run for run in runs if run["server"] == server), key=lambda run: int(run["nodes"]))
        points = [(x_of(run["nodes"]), y_of(run["write_p99_ms"]), colour if run["met"] else "white") for run in own]
        out += [f'<polyline points="{" ".join(f"{x},{y}" for x, y, _ in points)}" fill="none" stroke="{colour}"/>',
                *(f'<circle cx="{x}" cy="{y}" r="4" fill="{fill}" stroke="{colour}"/>' for x, y, fill in points),
                f'<text x="{left + 10}" y="{48 + 15 * row}" fill="{colour}" text-anchor="start">{server}</text>']
    return out


def plot(seconds: float) -> None:
    runs = [run for run in map(json.loads, RUNS.read_text().splitlines()) if run["planned_seconds"] == seconds]
    out = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 290" font-family="sans-serif" font-size="12" text-anchor="middle">',
           '<rect width="760" height="290" fill="white"/>',
           '<text x="380" y="283">A filled point met the objectives in every window. An empty point did not, and its run ended there.</text>']
    for left, members, title in ((45, 1, "one member"), (425, 3, "three members")):
        out += plot_panel([run for run in runs if run["members"] == members], left, title)
    PLOT.write_text("\n".join([*out, "</svg>", ""]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--server", choices=("quorate", "etcd"), default="quorate")
    parser.add_argument("--members", type=int, choices=(1, 3), default=1)
    parser.add_argument("--memory", default="2GiB", help="Quorate's --memory")
    parser.add_argument("--start", type=int, default=10_000, help="number of nodes in the first run")
    parser.add_argument("--seconds", type=float, default=90, help="duration of each run of the search")
    parser.add_argument("--confirm-seconds", type=float, default=900, help="duration of the confirming run; 0 = skip it")
    parser.add_argument("--only", type=int, metavar="NODES", help="make one confirming run of this size, to its end even if a window fails")
    parser.add_argument("--plot", action="store_true", help="draw the recorded runs instead of measuring")
    arguments = parser.parse_args()
    if arguments.plot:
        return plot(arguments.seconds)
    if arguments.only:
        sys.exit(0 if meets_objectives(arguments, arguments.only, arguments.confirm_seconds) else 1)
    nodes = step_down(arguments, arguments.start, arguments.seconds)
    if nodes == arguments.start:
        while meets_objectives(arguments, round(nodes * STEP), arguments.seconds):
            nodes = round(nodes * STEP)
    if arguments.confirm_seconds:
        nodes = step_down(arguments, nodes, arguments.confirm_seconds)
    print(f"{name_of(arguments.server)}, {arguments.members} members: {nodes} nodes" + ("" if arguments.confirm_seconds else ", not confirmed"))


if __name__ == "__main__":
    main()
