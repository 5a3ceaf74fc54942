#!/usr/bin/env python3
"""Compares cross-space transactions with a put and classic two-phase commit, and writes the tables in docs/dev/measurements.md.

    bench/cross_space.py [--seconds S] [--rounds N] [--no-write]

The cluster has three nodes and eight spaces, whose leaders are spread over the nodes. Every space has a replica on each node. Each round runs all
loads, and the tables show medians. Puts go to the first space. A single client connects to that space's leader; 64 clients use all nodes.
"""
import argparse
import datetime
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
import typing
import urllib.request

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402

SPACES = [f"s{i}" for i in range(8)]
COUNTS, MANY, WARMUP_SECONDS = (1, 2, 4, 8), 64, 0.15
CONTENDED_WARMUP_SECONDS = 1.5  # All clients start at once, so their backoff needs time to grow.
KINDS = {"one round": "", "classic": "--commit classic", "reading": "--read-only"}


def call(cluster: typing.Any, path: str, **request: object) -> typing.Any:
    with urllib.request.urlopen(f"http://{cluster.clients[0]}/v3/spaces/{path}", json.dumps(request).encode(), timeout=30) as answer:
        return json.load(answer)


def open_spaces(cluster: typing.Any) -> None:
    end = time.monotonic() + servers.PATIENCE_SECONDS
    for i, name in enumerate(SPACES):
        subprocess.run([servers.QUORATE, "space", "create", name, "--endpoints", cluster.clients[0]], check=True, stdout=subprocess.DEVNULL)
        while call(cluster, "describe", name=name)["space"].get("leader") != f"n{i % 3 + 1}":
            try:
                call(cluster, "move", name=name, to=f"n{i % 3 + 1}", leader=True)
            except OSError:
                if time.monotonic() > end:
                    raise
            time.sleep(0.05)


def put(clients: int) -> str:
    return f"put --space {SPACES[0]} --conns {clients}"


def transaction(count: int, clients: int, more: str = "") -> str:
    return f"dtx --across {','.join(SPACES[:count])} --clients {clients} {more}"


def tables(cluster: typing.Any, seconds: float, rounds: int) -> typing.Iterator[str]:
    def bench(words: str) -> typing.Any:
        warmup = CONTENDED_WARMUP_SECONDS if words == contended else WARMUP_SECONDS
        report = json.loads(subprocess.check_output([servers.QUORATE, "bench", *words.split(), "--json", "--seconds", str(seconds),
                                                     "--warmup", str(warmup), "--endpoints", ",".join(cluster.clients)]))
        if report["error_count"]:
            print(f"{words}: {report['errors']}", file=sys.stderr)
        return report

    def median(load: str, field: str = "ops_per_s") -> float:
        return float(statistics.median(reports[load][field] for reports in measured))

    rows = [(count, kind) for count in COUNTS for kind in KINDS if count > 1 or kind != "classic"]
    alone, contended = (transaction(3, clients, "--accounts 10") for clients in (1, MANY))
    loads = [load for clients in (1, MANY) for load in (put(clients), *(transaction(count, clients, KINDS[kind]) for count, kind in rows))]
    measured = [{load: bench(load) for load in (*loads, alone, contended)} for _ in range(rounds)]
    put_ms, puts = median(put(1), "p50_ms"), median(put(MANY))
    yield f"| spaces | | one client: latency, in puts | {MANY} clients: share of the put rate |"
    yield "|---|---|---|---|"
    for count, kind in rows:
        ms, rate = median(transaction(count, 1, KINDS[kind]), "p50_ms"), median(transaction(count, MANY, KINDS[kind]))
        yield f"| {count} | {kind} | {ms / put_ms:.1f} | {rate / puts:.1%} |"
    yield (f"\nTransfers between ten accounts in three spaces, by `Transact`: one client makes {median(alone):,.0f} a second; {MANY} make "
           f"{median(contended):,.0f}, which is {median(contended) / median(alone):.2f} times that.")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--no-write", action="store_true", help="print the tables without updating docs/dev/measurements.md")
    arguments = parser.parse_args()
    with (tempfile.TemporaryDirectory(prefix="bench-across-", dir=servers.ROOT / "build") as folder,
          servers.Cluster("Quorate", 3, pathlib.Path(folder) / "quorate", servers.quorate_command) as cluster):
        open_spaces(cluster)
        text = "\n".join([
            f"Measured {datetime.date.today()} at commit {servers.commit()} with `{' '.join(['bench/cross_space.py', *sys.argv[1:]])}`: three nodes "
            f"and the clients on one machine, medians of {arguments.rounds} rounds of {arguments.seconds:g} s. {servers.machine()}; a 200-byte "
            f"append with fdatasync took {servers.sync_microseconds(pathlib.Path(folder)):.0f} us.", "",
            *tables(cluster, arguments.seconds, arguments.rounds)])
    print(text)
    if not arguments.no_write:
        servers.write_section("<!-- cross-space: written by bench/cross_space.py -->", "<!-- end of cross-space -->", text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
