#!/usr/bin/env python3
"""Measures what a flooding client costs a quiet one, on Quorate and on etcd, and counts the instructions of a request.

    bench/floods.py floods [--seconds S] [--no-write]
    bench/floods.py instructions PROGRAM...

Needs `tools/install-packages newest-peers`, and valgrind for the instructions.
"""
import argparse
import concurrent.futures
import contextlib
import datetime
import http.client
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402

FLOODS = {"150 puts of 1 MB": "put --conns 3 --inflight 50 --keys 16 --value-bytes 1000000",
          "3,072 puts of 128 bytes": "put --conns 48 --inflight 64",
          "150 gets of 1 MB": "get --conns 3 --inflight 50 --keys 16 --value-bytes 1000000"}
MEMBERS, TTL_SECONDS, PUT_INTERVAL = 3, 5, 0.01
QUIET_HOST = "127.0.0.2"  # The flood comes from 127.0.0.1.


class Quiet(NamedTuple):
    p99_ms: list[float]  # For each space.
    lost: int  # Leases and sessions that ended.


def call(connection: http.client.HTTPConnection, space: str, path: str, body: dict[str, Any]) -> Any:
    connection.request("POST", f"/v3/{path}", json.dumps(body), {"quorate-space": space})
    return json.loads(connection.getresponse().read())


def connect(address: str) -> "contextlib.closing[http.client.HTTPConnection]":
    return contextlib.closing(http.client.HTTPConnection(address, timeout=120, source_address=(QUIET_HOST, 0)))


def put_p99_ms(address: str, space: str, seconds: float) -> float:
    """Each put is repeated until it succeeds. The next one follows after a pause."""
    times, end = [], time.monotonic() + seconds
    with connect(address) as connection:
        while (start := time.monotonic()) < end:
            while "header" not in call(connection, space, "kv/put", {"key": "cQ==", "value": "cQ=="}):
                time.sleep(PUT_INTERVAL)
            times.append(time.monotonic() - start)
            time.sleep(PUT_INTERVAL)
    return 1000 * sorted(times)[len(times) * 99 // 100]


def loses_lease(address: str, space: str, seconds: float) -> bool:
    end = time.monotonic() + seconds
    with connect(address) as connection:
        lease = {"ID": call(connection, space, "lease/grant", {"TTL": TTL_SECONDS})["ID"]}
        while time.monotonic() < end:
            time.sleep(TTL_SECONDS / 3)
            call(connection, space, "lease/keepalive", lease)
        return "TTL" not in call(connection, space, "lease/keepalive", lease).get("result", {})


def loses_session(address: str, seconds: float) -> bool:
    end = time.monotonic() + seconds
    with zk.Connection(address, timeout_ms=1000 * TTL_SECONDS) as connection:
        try:
            while time.monotonic() < end:
                time.sleep(TTL_SECONDS / 3)
                connection.ok(zk.ping())
        except OSError:
            return True
    return False


def quorate(cluster: Any, words: str) -> str:
    command = [servers.QUORATE, *words.split(), "--endpoints", ",".join(cluster.clients), "--timeout", "60"]
    done = subprocess.run(command, capture_output=True, text=True, check=not words.startswith("bench"))
    return done.stdout


def measure(cluster: Any, zookeeper: str, flood: str, seconds: float) -> tuple[float, Quiet]:
    """Returns the flood's rate, and what the quiet clients of a follower saw. They start two seconds into the flood."""
    follower, spaces = cluster.clients[cluster.leader() - 1], ["default", "other"] if zookeeper else ["default"]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        losses = [pool.submit(loses_lease, follower, space, seconds + 2) for space in spaces]
        losses += [pool.submit(loses_session, zookeeper, seconds + 2)] if zookeeper else []
        time.sleep(0.2)
        flooder = pool.submit(quorate, cluster, f"bench {flood} --warmup 2 --seconds {seconds} --json") if flood else None
        time.sleep(2)
        p99 = list(pool.map(lambda space: put_p99_ms(follower, space, seconds), spaces))
        return json.loads(flooder.result())["ops_per_s"] if flooder else 0, Quiet(p99, sum(loss.result() for loss in losses))


def run_flood(is_quorate: bool, flood: str, seconds: float, limit: float = 0) -> tuple[float, Quiet]:
    zookeeper = f"127.0.0.1:{servers.free_ports(1)[0]}" if is_quorate else ""

    def command(cluster: Any, i: int) -> list[str]:
        start = servers.quorate_command if is_quorate else servers.etcd_command
        return [*start(cluster, i), "--quota-backend-bytes", str(8 << 30), *(["--listen-zookeeper", zookeeper] if zookeeper and i == 0 else [])]

    with tempfile.TemporaryDirectory() as directory, servers.Cluster("flood", MEMBERS, pathlib.Path(directory, "data"), command) as cluster:
        if is_quorate:
            time.sleep(2)  # The members publish their names.
            quorate(cluster, "space create other")
            quorate(cluster, "put --space other k v")
        if limit:
            quorate(cluster, f"limit set default --address 127.0.0.1 --requests {max(1, round(limit / MEMBERS))}")
        return measure(cluster, zookeeper, flood, seconds)


def flood_lines(seconds: float) -> Iterator[str]:
    def line(title: str, server: str, rate: float, quiet: Quiet) -> str:
        same, other = [*(f"{p99:,.1f}" for p99 in quiet.p99_ms), ""][:2]
        return f"| {title} | {server} | {rate:,.0f} | {same} | {other} | {quiet.lost} |"

    yield f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/floods.py floods --seconds {seconds:g}`. {servers.machine()}.\n"
    yield "| flood in flight | server | flood, requests/s | quiet p99, ms | the same in another space | leases and sessions lost |"
    yield "|---|---|--:|--:|--:|--:|"
    for title, flood in {"none": "", **FLOODS}.items():
        yield line(title, servers.etcd_name(), *run_flood(False, flood, seconds))
        rate, quiet = run_flood(True, flood, seconds)
        yield line(title, "Quorate", rate, quiet)
        if flood:
            yield line(title, "Quorate, limited to a fifth", *run_flood(True, flood, seconds, rate / 5))


def instructions_per_request(program: str, operation: str, *flags: str) -> float:
    """Counts all threads of one member under callgrind, with 64 connections."""
    def command(cluster: Any, i: int) -> list[str]:
        return ["valgrind", "--tool=callgrind", "--callgrind-out-file=counts", program, *servers.quorate_command(cluster, i)[1:], *flags]

    with tempfile.TemporaryDirectory() as directory, servers.Cluster("cost", 1, pathlib.Path(directory, "data"), command) as cluster:
        def control(flag: str) -> int:
            subprocess.run(["callgrind_control", flag, cluster.pids()], check=True, capture_output=True)
            with connect(cluster.admins[0]) as connection:
                connection.request("GET", "/metrics")
                return sum(map(int, re.findall(r"^quorate_requests_total\S* (\d+)", connection.getresponse().read().decode(), re.MULTILINE)))

        quorate(cluster, f"bench {operation} --keys 64 --warmup 0 --seconds 2")
        before = control("--zero")
        quorate(cluster, f"bench {operation} --keys 64 --warmup 0 --seconds 10")
        requests = control("--dump") - before
        return int(re.findall(r"^summary: (\d+)", (cluster.directory / "counts.1").read_text(), re.MULTILINE)[0]) / requests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("what", choices=["floods", "instructions"])
    parser.add_argument("programs", nargs="*", type=pathlib.Path)
    parser.add_argument("--seconds", type=float, default=15)
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    if arguments.what == "floods":
        servers.publish("bench/floods.py", "floods", flood_lines(arguments.seconds), not arguments.no_write)
    for operation, program in itertools.product(("put", "get"), arguments.programs):
        print(f"{operation}, {program}: {instructions_per_request(str(program.resolve()), operation):,.0f}", flush=True)


if __name__ == "__main__":
    main()
