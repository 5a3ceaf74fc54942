#!/usr/bin/env python3
"""Measures how Quorate and etcd scale with the number of cores, and writes that section of docs/dev/measurements.md and its plot.

    bench/cores.py [PART...] [--seconds S] [--rounds N] [--previous PROGRAM] [--no-write]

The parts are growth, eight, ports, watchers, three and alone. By default all run. Cores are emulated by CPU slices
(bench/slices.py), which do not limit the load generator. It needs `tools/install-packages newest-peers consul`. The exit status is 0 if
the benchmark passed or was skipped, and 1 if a server gave a wrong response. --previous adds an earlier build to growth and ports.
"""
import argparse
import contextlib
import dataclasses
import datetime
import functools
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
import consul  # noqa: E402
import locks  # noqa: E402
import slices  # noqa: E402
import zookeeper  # noqa: E402

REACTORS = {1: 0, 2: 1, 4: 3, 8: 6}  # Maps a number of cores to the server's default number of worker threads.
PREVIOUS_REACTORS = {**REACTORS, 2: 0}  # The same for version 0.9.0.
PLOT = servers.ROOT / "docs/reference/cores.svg"
Table = list[list[str]]


@dataclasses.dataclass
class Bench:
    etcd_name: str
    directory: pathlib.Path
    rounds: int
    seconds: float
    writes: bool
    previous: str | None

    def command(self, cores: int, reactors: int | None, program: str | None = None) -> Callable[[Any, int], list[str]]:
        """Returns a command builder for Quorate, or for etcd if `reactors` is None. The admin address is reused as a TLS client port."""
        def of(cluster: Any, i: int) -> list[str]:
            if reactors is None:
                words, listen = ["env", f"GOMAXPROCS={cores}", *servers.etcd_command(cluster, i)], "--listen-client-urls"
            else:
                words, listen = [*servers.quorate_command(cluster, i), "--reactors", str(reactors)], "--listen-etcd"
                words[0] = program or words[0]
                del words[words.index("--listen-admin"):words.index("--listen-admin") + 2]
            words[words.index(listen) + 1] = f"http://{cluster.clients[i]},https://{cluster.admins[i]}"
            return [*words, *servers.tls_flags(self.directory)]
        return of

    @contextlib.contextmanager
    def started(self, cores: int, nodes: int = 1, percent: int = 12, other: int | None = None, previous: str | None = None) -> Iterator[list[Any]]:
        """Starts CPU-limited clusters: Quorate, then etcd or Quorate with `other` worker threads, and then the program `previous` if it is set."""
        builds = [(REACTORS[cores], None), (other, None), *([(PREVIOUS_REACTORS[cores], previous)] if previous else [])]
        with contextlib.ExitStack() as stack:
            clusters = []
            for reactors, program in builds:
                data = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.directory))) / "data"
                name = "etcd" if reactors is None else "quorate"
                clusters.append(stack.enter_context(servers.Cluster(name, nodes, data, self.command(cores, reactors, program))))
                for process in clusters[-1].processes:
                    stack.enter_context(slices.limited(process.pid, cores, percent))
            yield clusters

    def medians(self, clusters: list[Any], load: str, field: str = "ops_per_s", tls: bool = False, longer: int = 1) -> list[float]:
        def once(cluster: Any) -> float:
            where = [f"https://{cluster.admins[0]}", "--insecure-skip-tls-verify"] if tls else [",".join(cluster.clients)]
            done = subprocess.run([servers.QUORATE, "bench", *load.split(), "--seconds", str(longer * self.seconds), "--warmup", str(longer * 0.25),
                                   "--json", "--endpoints", *where], stdout=subprocess.PIPE, text=True, check=True)
            return float(json.loads(done.stdout.splitlines()[-1])[field])
        rounds = [[once(cluster) for cluster in clusters] for _ in range(self.rounds)]
        print(f"cores: {load}: {rounds}", file=sys.stderr)
        return [statistics.median(column) for column in zip(*rounds)]

    def head(self, title: str, other: str = "", previous: str | None = None) -> list[str]:
        earlier = [servers.quorate_name(previous)] if previous else []
        return [title, "Quorate", other or self.etcd_name, *earlier, "ratio", "target", "met"]


def row(title: str, rates: list[float], target: float = 0) -> list[str]:
    ratio = rates[0] / max(rates[1], 1)
    verdict = [f"at least {target}x", "yes" if ratio >= target else "**no**"] if target else ["", ""]
    return [title, *(f"{rate:,.0f}" for rate in rates), f"{ratio:.2f}", *verdict]


def plot(measured: dict[str, dict[int, list[float]]], names: list[str]) -> str:
    out = ['<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 270" font-family="sans-serif" font-size="12" text-anchor="middle">',
           '<rect width="760" height="270" fill="white"/>']
    for panel, (op, rates) in enumerate(measured.items()):
        left, most = 20 + 380 * panel, max(max(pair) for pair in rates.values())
        out += [f'<text x="{left + 170}" y="18" font-weight="bold">{op}s a second, 256 connections</text>',
                f'<path d="M{left} 35V230h335" fill="none" stroke="#888"/><text x="{left + 170}" y="264">slices</text>']
        out += [f'<text x="{left + 40 * cores}" y="246">{cores}</text>' for cores in rates]
        for which, colour in enumerate(("#1560bd", "#b3541e")):
            points = [(left + 40 * cores, round(230 - 180 * pair[which] / most)) for cores, pair in rates.items()]
            line = " ".join(f"{x},{y}" for x, y in points)
            out.append(f'<polyline points="{line}" fill="none" stroke="{colour}" stroke-width="2"/>')
            out += [f'<circle cx="{x}" cy="{y}" r="3" fill="{colour}"/>' for x, y in points]
            out.append(f'<text x="{points[-1][0]}" y="{points[-1][1] - 9}" fill="{colour}" text-anchor="end">'
                       f'{names[which]}: {rates[max(rates)][which]:,.0f}</text>')
    return "\n".join([*out, "</svg>", ""])


def growth(bench: Bench) -> Table:
    measured: dict[str, dict[int, list[float]]] = {"put": {}, "get": {}}
    for cores in REACTORS:
        with bench.started(cores, previous=bench.previous) as clusters:
            for op, rates in measured.items():
                rates[cores] = bench.medians(clusters, f"{op} --conns 256 --keys 1000")
    if bench.writes:
        PLOT.write_text(plot(measured, ["Quorate", bench.etcd_name]))
    targets = {("put", 2): 4, ("put", 8): 3.5, ("get", 8): 3}
    return [bench.head("one node, 256 connections", previous=bench.previous),
            *(row(f"{op}s/s, {cores} x 12 %, `--reactors {REACTORS[cores]}`", pair, targets.get((op, cores), 0))
              for op, rates in measured.items() for cores, pair in rates.items())]


def eight(bench: Bench) -> Table:
    table = [bench.head("one node, 8 x 12 %")]
    with bench.started(8) as clusters:
        for title, shape, tls, targets in (("64 connections", "--conns 64", False, (2, 3)),
                                           ("8 connections with 32 in flight", "--conns 8 --inflight 32", False, (3, 4)),
                                           ("the same with TLS", "--conns 8 --inflight 32", True, (2, 3))):
            for op, target in zip(("put", "get"), targets):
                table.append(row(f"{op}s/s, {title}", bench.medians(clusters, f"{op} {shape} --keys 1000", tls=tls), target))
    return table


def rates_on_eight(bench: Bench, clusters: list[Any], load: Callable[[Any], locks.Figure]) -> list[float]:
    with contextlib.ExitStack() as stack:
        for cluster in clusters:
            stack.enter_context(slices.limited(cluster.processes[0].pid, 8, 12))
        figures = locks.medians(bench.rounds, *(functools.partial(load, cluster) for cluster in clusters))
    return [figure.rate for figure in figures]


def ports(bench: Bench) -> Table:
    """ZooKeeper's and Consul's ports. The JVM is warmed up before it is limited."""
    table = [bench.head("one node, 8 x 12 %", "the original", bench.previous)]
    reactors = ["--reactors", str(REACTORS[8])]

    program = zookeeper.Bench(1, bench.directory, argparse.Namespace()).program("zookeeper_load")
    ours, theirs = zookeeper.Quorate(1, bench.directory / "quorate-zookeeper"), locks.ZooKeeper(1, bench.directory / "zookeeper")
    ours.commands[0] += reactors
    theirs.commands[0].insert(1, "-XX:ActiveProcessorCount=8")
    ensembles = [ours, theirs]
    if bench.previous:
        earlier = zookeeper.Quorate(1, bench.directory / "previous-zookeeper")
        earlier.commands[0] = [bench.previous, *earlier.commands[0][1:], *reactors]
        ensembles.append(earlier)
    with contextlib.ExitStack() as stack:
        for ensemble in ensembles:
            stack.enter_context(ensemble)
        locks.recipe(program, theirs, locks.JIT_SECONDS, "setData", 64, 1)
        for title, shape in (("256 connections", (256, 1)), ("8 connections with 32 in flight", (8, 32))):
            def set_data(cluster: Any, shape: tuple[int, int] = shape) -> locks.Figure:
                return locks.recipe(program, cluster, bench.seconds, "setData", *shape)
            table.append(row(f"setData/s, {title}, beside {theirs.name}", rates_on_eight(bench, ensembles, set_data), 2))

    def quorate(build: str) -> Callable[[Any, int], list[str]]:
        return lambda cluster, i: [build, *consul.quorate_command(cluster, i)[1:], *reactors]

    commands = {"quorate": quorate(str(servers.QUORATE)), "consul": lambda cluster, i: ["env", "GOMAXPROCS=8", *consul.consul_command(cluster, i)]}
    if bench.previous:
        commands["previous"] = quorate(bench.previous)
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(consul.Datacenter(name, 1, bench.directory / f"{name}-api", command)) for name, command in commands.items()]
        rates = rates_on_eight(bench, clusters, lambda cluster: consul.wrk(cluster, consul.LOADS["put"][1], round(bench.seconds)))
    return [*table, row(f"PUT/s, {consul.CONNECTIONS} connections, beside Consul 1.8.7", rates, 5)]


def watchers(bench: Bench) -> Table:
    with bench.started(8) as clusters:
        rates = bench.medians(clusters, "watch --watches 10000", "events_per_s", longer=3)
    return [bench.head("one node, 8 x 12 %"), row("events/s, 10,000 watchers on one key, a connection each", rates, 10)]


def three(bench: Bench) -> Table:
    with bench.started(4, nodes=3, percent=10) as clusters:
        return [bench.head("three nodes, 4 x 10 % each"),
                *(row(f"{op}s/s, 256 connections", bench.medians(clusters, f"{op} --conns 256 --keys 1000")) for op in ("put", "get"))]


def alone(bench: Bench) -> Table:
    table = [["one connection, 8 x 12 %, p50 ms", f"`--reactors {REACTORS[8]}`", "`--reactors 0`"]]
    with bench.started(8, other=0) as clusters:
        for op, tls in (("put", False), ("get", False), ("get", True)):
            times = bench.medians(clusters, f"{op} --conns 1 --keys 100", "p50_ms", tls)
            table.append([op + (" with TLS" if tls else ""), *(f"{ms:.3f}" for ms in times)])
    return table


PARTS = {part.__name__: part for part in (growth, eight, ports, watchers, three, alone)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(PARTS))
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--previous", metavar="PROGRAM", help="also measure this earlier build of Quorate")
    parser.add_argument("--no-write", action="store_true", help="print the tables without updating docs/")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"no part {unknown.pop()}: {' '.join(PARTS)}")
    if not slices.available():
        print("cores: skipped: it needs root and the cpu controller of cgroup v1 or v2", file=sys.stderr)
        return
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory:
        previous = arguments.previous and str(pathlib.Path(arguments.previous).resolve())
        bench = Bench(servers.etcd_name(), pathlib.Path(directory), arguments.rounds, arguments.seconds, not arguments.no_write, previous)
        for part in arguments.parts or PARTS:
            head, *rows = PARTS[part](bench)
            text = (f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/cores.py {part} --rounds {bench.rounds} --seconds "
                    f"{bench.seconds:g}`. {servers.machine()}.\n\n"
                    + "\n".join(f"| {' | '.join(cells)} |" for cells in [head, ["---"] * len(head), *rows]))
            print(text)
            if bench.writes:
                servers.write_section(f"<!-- {part}: written by bench/cores.py -->", f"<!-- end of {part} -->", text)


if __name__ == "__main__":
    main()
