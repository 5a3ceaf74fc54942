#!/usr/bin/env python3
"""Measures the cost of idle and busy spaces, and writes that section of docs/dev/measurements.md.

    bench/spaces.py [PART...] [--seconds S] [--rounds N] [--no-write]

The parts are idle, busy, offload and etcds. By default all run.
"""
import argparse
import base64
import concurrent.futures
import contextlib
import datetime
import functools
import http.client
import json
import pathlib
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
import slices  # noqa: E402

PUT = {"key": base64.b64encode(b"key").decode(), "value": base64.b64encode(b"value").decode()}
Rows = Iterator[tuple[str, str, str, bool]]  # (description, measurement, target, whether the target is met)


@contextlib.contextmanager
def started(nodes: int, command: Callable[[Any, int], list[str]] = servers.quorate_command) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory:
        with servers.Cluster("a server", nodes, pathlib.Path(directory) / "data", command) as cluster:
            yield cluster


def call(address: str, path: str, body: dict[str, Any], space: str = "default") -> Any:
    """Retries the request until it succeeds, and returns the response."""
    end = time.monotonic() + servers.PATIENCE_SECONDS
    while time.monotonic() < end:
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(address)) as connection:
            connection.request("POST", "/v3/" + path, json.dumps(body), {"quorate-space": space})
            if (answer := connection.getresponse()).status == 200:
                return json.load(answer)
        time.sleep(0.01)
    sys.exit(f"spaces: {path} in {space} fails")


def create(cluster: Any, count: int, pinned: bool = False) -> list[str]:
    """A pinned space gets a Consul port, which keeps it on the main thread."""
    names = [f"{'pinned' if pinned else 's'}{number}" for number in range(count)]
    for name in names:
        port = {"listen_consul": f"127.0.0.1:{servers.free_ports(1)[0]}"} if pinned else {}
        call(cluster.clients[0], "spaces/create", {"name": name, "copies": len(cluster.clients), **port})
    for name in names:
        call(cluster.clients[0], "kv/put", PUT, name)
    return names


def percent_of_a_core(processes: list[Any], seconds: int = 5) -> float:
    """Returns the median of three CPU measurements, because the cost of a wake-up varies with the machine's other load."""
    def used_ns() -> int:
        return sum(int(file.read_text().split()[0]) for one in processes for file in pathlib.Path(f"/proc/{one.pid}/task").glob("*/schedstat"))

    def once() -> float:
        before = used_ns()
        time.sleep(seconds)
        return (used_ns() - before) / seconds / 1e7
    return statistics.median(once() for _ in range(3))


def seconds_until_all_write(cluster: Any, names: list[str]) -> float:
    """Kills the last node, and returns the time until every space has accepted a put. Each space has a connection and retries failed puts."""
    host, port = cluster.clients[0].split(":")
    body = json.dumps(PUT)
    with selectors.DefaultSelector() as waiting:
        for name in names:
            request = f"POST /v3/kv/put HTTP/1.1\r\nHost: q\r\nquorate-space: {name}\r\nContent-Length: {len(body)}\r\n\r\n{body}"
            connection = socket.create_connection((host, int(port)))
            waiting.register(connection, selectors.EVENT_READ, (connection, request.encode()))
        began = time.monotonic()
        cluster.processes[-1].kill()
        for key in waiting.get_map().values():
            key.data[0].sendall(key.data[1])
        while waiting.get_map():
            for key, _ in waiting.select():
                if key.data[0].recv(65536).startswith(b"HTTP/1.1 200"):
                    waiting.unregister(key.fileobj).data[0].close()
                else:
                    key.data[0].sendall(key.data[1])
        return time.monotonic() - began


def idle(_: argparse.Namespace) -> Rows:
    settling = 15  # Seconds until the resources that served the first requests are released.
    with started(3) as cluster:
        bare, before_mib = percent_of_a_core(cluster.processes), cluster.resident_mib()
        began = time.monotonic()
        names = create(cluster, 1000)
        took = time.monotonic() - began
        yield "1,000 spaces on three nodes, created one by one and written to", f"{took:.1f} s", "a minute", took <= 60
        time.sleep(settling)
        cpu = percent_of_a_core(cluster.processes)
        yield "idle: total CPU of the three nodes", f"{cpu:.1f} % of a core ({bare:.1f} without spaces)", "2 %", cpu <= 2
        kib = (cluster.resident_mib() - before_mib) * 1024 / len(names) / 3
        yield "idle: memory of a space, on each node", f"{kib:.0f} KiB", "50 KiB", kib <= 50
        took = seconds_until_all_write(cluster, names)
        yield "a node is killed: time until every space accepts a write", f"{took:.2f} s", "2 s", took <= 2
        time.sleep(settling)
        cpu = percent_of_a_core(cluster.processes[:-1])
        yield "idle, with that node dead", f"{cpu:.1f} % of a core", "4 %", cpu <= 4


def load(cluster: Any, words: str) -> Any:
    done = subprocess.run([servers.QUORATE, "bench", *words.split(), "--json", "--endpoints", ",".join(cluster.clients)],
                          stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(done.stdout.splitlines()[-1])


def busy(arguments: argparse.Namespace) -> Rows:
    puts = f"put --conns 256 --keys 1000 --warmup 1 --seconds {arguments.seconds} --hold-watch --space s --spaces "
    for title, nodes, reactors, target in (("one node", 1, 0, 0.9), ("three nodes", 3, 0, 0.7), ("one node, 8 x 12 %", 1, 6, 1.4)):
        if reactors and not slices.available():
            continue
        with started(nodes, lambda of, i: [*servers.quorate_command(of, i), "--reactors", str(reactors)]) as cluster:
            create(cluster, 100)
            with slices.limited(cluster.processes[0].pid, 8, 12) if reactors else contextlib.nullcontext():
                rounds = [[load(cluster, puts + spaces)["ops_per_s"] for spaces in ("100", "1")] for _ in range(arguments.rounds)]
        many, one = (statistics.median(column) for column in zip(*rounds))
        yield (f"puts/s of 100 spaces and of one, 256 connections, {title}", f"{many:,.0f} / {one:,.0f} = {many / one:.2f}", f"{target}",
               many >= target * one)


def offload(arguments: argparse.Namespace) -> Rows:
    """Runs each load in twelve spaces that may move to worker threads, and in twelve that are pinned to the main thread."""
    if not slices.available():
        return
    timed = f"--warmup 1.5 --seconds {arguments.seconds}"
    puts = f"put --conns 8 --hold-watch {timed}"
    loads = (("gets/s, 8 connections with an open watch per space", f"get --conns 8 --keys 100 --hold-watch {timed}", "ops"),
             ("keys/s, in transactions of 16 puts, 4 connections per space", "fill --keys 12000 --batch 16 --conns 4", "puts"),
             ("events/s, 20 watchers and 4 writers per space", f"watch --watches 20 --keys 4 --writers 4 {timed}", "events"))
    with started(1, lambda of, i: [*servers.quorate_command(of, i), "--reactors", "6"]) as cluster:
        sides = (create(cluster, 12), create(cluster, 12, pinned=True))

        def at_once(commands: list[str]) -> list[Any]:
            with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
                return list(pool.map(functools.partial(load, cluster), commands))

        def total(names: list[str], words: str, field: str) -> float:
            reports = at_once([f"{words} --space {name}" for name in names])
            return sum(float(report[field]) for report in reports) / max(float(report["seconds"]) for report in reports)

        def quiet(names: list[str]) -> float:
            return float(at_once([f"get --conns 1 --keys 10 {timed}", *(f"{puts} --space {name}" for name in names)])[0]["ops_per_s"])

        def row(title: str, measure: Callable[[list[str]], float]) -> tuple[str, str, str, bool]:
            rounds = [[measure(names) for names in sides] for _ in range(arguments.rounds)]
            print(f"spaces: {title}: {rounds}", file=sys.stderr)
            on, off = (statistics.median(column) for column in zip(*rounds))
            return f"offloaded and pinned: {title}", f"{on:,.0f} / {off:,.0f} = {on / off:.2f}", "1.4", on >= 1.4 * off

        with slices.limited(cluster.processes[0].pid, 8, 12):
            for title, words, field in loads:
                yield row(title, functools.partial(total, words=words, field=field))
            yield row("gets/s of one client in `default`, beside 8 writers per space", quiet)


def footprint(clusters: list[Any], spaces: list[tuple[Any, str]]) -> tuple[float, float, float]:
    """Fills the spaces. Returns the memory and disk use in MiB, and the seconds from a restart until every space has served a read."""
    for cluster, space in spaces:
        load(cluster, f"fill --keys 10000 --value-bytes 256 --conns 4 --space {space}")
    time.sleep(5)
    memory = sum(cluster.resident_mib() for cluster in clusters)
    disk = sum(file.stat().st_blocks for cluster in clusters for file in cluster.directory.rglob("*")) / 2048
    for cluster in clusters:
        cluster.__exit__()
    began = time.monotonic()
    for cluster in clusters:
        cluster.start(0)
    with concurrent.futures.ThreadPoolExecutor(len(spaces)) as pool:
        for read in [pool.submit(call, cluster.clients[0], "kv/range", {"key": PUT["key"]}, space) for cluster, space in spaces]:
            read.result()
    return memory, disk, time.monotonic() - began


def etcds(_: argparse.Namespace) -> Rows:
    name = servers.etcd_name()
    with started(1) as cluster:
        ours = footprint([cluster], [(cluster, space) for space in create(cluster, 10)])
    with contextlib.ExitStack() as stack:
        ten = [stack.enter_context(started(1, servers.etcd_command)) for _ in range(10)]
        theirs = footprint(ten, [(one, "default") for one in ten])
    for what, mine, other in zip(("memory, MiB", "disk, MiB", "start, s"), ours, theirs):
        title = f"10 spaces and 10 servers of {name}, 10,000 keys each: {what}"
        yield title, f"{mine:.4g} / {other:.4g} = {mine / other:.2f}", "0.2", 5 * mine <= other


def main() -> None:
    parts = {part.__name__: part for part in (idle, busy, offload, etcds)}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(parts))
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--no-write", action="store_true", help="print the tables without updating docs/")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"no part {unknown.pop()}: {' '.join(parts)}")
    for part in arguments.parts or parts:
        rows = [f"| {what} | {measured} | {target} | {'yes' if met else '**no**'} |" for what, measured, target, met in parts[part](arguments)]
        flags = f" --rounds {arguments.rounds} --seconds {arguments.seconds:g}" if part in ("busy", "offload") else ""
        text = (f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/spaces.py {part}{flags}`. {servers.machine()}.\n\n"
                + "\n".join(["| | measured | target | met |", "|---|---|---|---|", *rows]))
        print(text, flush=True)
        if not arguments.no_write:
            servers.write_section(f"<!-- {part}: written by bench/spaces.py -->", f"<!-- end of {part} -->", text)


if __name__ == "__main__":
    main()
