#!/usr/bin/python3
"""Measures the main thread's longest turn during each kind of request, and compares the CPU time of etcd's requests with etcd's.

    bench/turns.py [--entries N] [--no-write]

Needs `tools/install-packages newest-peers`.
"""
import argparse
import datetime
import pathlib
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.cluster import wait_for  # noqa: E402
from harness.sized_requests import ETCD_REQUESTS, EtcdData, measure_each, measure_requests  # noqa: E402
from harness.work_meter import Work, WorkMeter  # noqa: E402


def patient_etcd_command(cluster: Any, i: int) -> list[str]:
    """etcd gives up a write after five seconds and two election timeouts, and some of these writes take longer."""
    return [*servers.etcd_command(cluster, i), "--election-timeout", "12000", "--heartbeat-interval", "500"]


def measure_etcd(entries: int) -> dict[str, Work]:
    with (tempfile.TemporaryDirectory() as directory,
          servers.Cluster("etcd", 1, pathlib.Path(directory, "data"), patient_etcd_command) as cluster):
        def restart() -> None:
            cluster.processes[0].terminate()
            cluster.processes[0].wait()
            cluster.start(0)
            wait_for("etcd to load its keys", lambda: cluster.healthy(cluster.clients[0]))

        data, meter = EtcdData(cluster.clients[0], entries), WorkMeter(pathlib.Path(directory))
        measured = measure_each(ETCD_REQUESTS, data, meter, restart, lambda: cluster.processes[0].pid)
        return {request.name: work for request, work in measured}


def lines(entries: int) -> Iterator[str]:
    yield f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/turns.py --entries {entries}`. {servers.machine()}.\n"
    yield f"| request | longest turn, ms | read from files, MB | CPU time, s | the same on {servers.etcd_name()} |"
    yield "|---|--:|--:|--:|--:|"

    on_etcd = measure_etcd(entries)
    for request, work in measure_requests(entries):
        etcd_seconds = f"{on_etcd[request.name].cpu_seconds:.2f}" if request.name in on_etcd else ""
        yield f"| {request.name} | {work.turn_cpu_ns / 1e6:,.0f} | {work.read_bytes / 1e6:,.0f} | {work.cpu_seconds:.2f} | {etcd_seconds} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--entries", type=int, default=1_000_000)
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    servers.publish("bench/turns.py", "turns", lines(arguments.entries), not arguments.no_write)


if __name__ == "__main__":
    main()
