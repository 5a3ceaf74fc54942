#!/usr/bin/env python3
"""Compares Quorate's ZooKeeper port with ZooKeeper under the same clients, and writes the tables in docs/dev/measurements.md.

    bench/zookeeper.py [--rows ROW,...] [--nodes 1,3] [--rounds N] [--seconds S] [--warmup S]

Needs `tools/install-packages newest-peers`. Each operation gets new servers, which sync their logs. Rounds alternate between the servers, and
the table shows medians. The memory and session rows are measured once, on one node. Clients are spread over the members. CPU time is summed over
all members. With --rows, the tables are only printed.
"""
import argparse
import contextlib
import datetime
import functools
import itertools
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402
import locks  # noqa: E402

SESSIONS, SESSION_SECONDS = 10_000, 30
HEAP_STEP, STALL_SECONDS = 1.15, 10
Ensemble = locks.ZooKeeper
Lines = typing.Iterator[str]


class Quorate(Ensemble):
    """A Quorate cluster whose `clients` are the addresses of its ZooKeeper ports."""

    def __init__(self, nodes: int, directory: pathlib.Path) -> None:
        servers.Cluster.__init__(self, "Quorate", nodes, directory, servers.quorate_command)
        self.clients: list[str]
        taken = self.clients + self.peers + self.admins
        free = [address for port in servers.free_ports(4 * nodes) if (address := f"127.0.0.1:{port}") not in taken]
        self.etcd, self.clients = self.clients, free[:nodes]
        for command, address in zip(self.commands, self.clients):
            command += ["--listen-zookeeper", address, "--zookeeper", "tickTime=2000", "--zookeeper", "maxClientCnxns=0",
                        "--zookeeper", f"maxSessionsPerAddress={2 * SESSIONS}"]

    def start(self, i: int) -> None:
        servers.Cluster.start(self, i)

    def healthy(self, client: str) -> bool:
        with contextlib.suppress(OSError):
            zk.Connection(client).close()
            return True
        return False

    def leader(self) -> int:
        return next(i for i, status in enumerate(map(servers.Cluster.status, self.etcd)) if status["leader"] == status["header"]["member_id"])


class Bench(typing.NamedTuple):
    nodes: int
    directory: pathlib.Path
    options: argparse.Namespace

    @contextlib.contextmanager
    def started(self, kind: type[Ensemble], heap: str = "-Xms1g -Xmx4g") -> typing.Iterator[Ensemble]:
        with tempfile.TemporaryDirectory(dir=self.directory) as folder:
            ensemble = kind(self.nodes, pathlib.Path(folder) / "members")
            for command in ensemble.commands if kind is locks.ZooKeeper else []:
                command[1:3] = [*heap.split(), "-XX:+ExitOnOutOfMemoryError"]
            with ensemble:
                yield ensemble

    def program(self, name: str) -> pathlib.Path:
        if not (program := self.directory / name).exists():
            subprocess.run(["g++", "-std=c++23", "-O2", "-o", program, servers.ROOT / f"bench/{name}.cc", "-lzookeeper_st"], check=True)
        return program


def rates(bench: Bench, program: pathlib.Path, loads: dict[str, tuple[object, ...]], grows_tree: bool = False) -> Lines:
    """Yields a row for each of `loads`, which maps titles to the arguments of `program`. The first load also warms up the JVMs."""
    with bench.started(Quorate) as quorate, bench.started(locks.ZooKeeper) as zookeeper:
        # If the znodes of the warm-up stay, Quorate must not start with a smaller tree.
        for ensemble in (zookeeper, quorate) if grows_tree else (zookeeper,):
            locks.recipe(program, ensemble, bench.options.warmup, *next(iter(loads.values())))
        for title, words in loads.items():
            q, z = locks.medians(bench.options.rounds, *(functools.partial(locks.recipe, program, ensemble, bench.options.seconds, *words)
                                                         for ensemble in (quorate, zookeeper)))
            yield f"| {title} | {cell(q)} | {cell(z)} | {q.rate / z.rate:.2f} ({q.cpu_us / z.cpu_us:.2f}) |"


def cell(figure: locks.Figure) -> str:
    return f"{figure.rate:,.0f} ({figure.cpu_us:,.1f} us)"


def line(title: str, ours: float, theirs: float) -> str:
    return f"| {title} | {ours:,.1f} | {theirs:,.1f} | {f'{ours / theirs:.2f}' if theirs > 0 else ''} |"


def requests(operation: str, shapes: list[tuple[int, int]], bench: Bench) -> Lines:
    """Each of `shapes` is a number of connections, and the number of requests in flight on each."""
    loads: dict[str, tuple[object, ...]] = {
        f"{operation}, {connections} connections" + (f" with {depth} in flight" if depth > 1 else ""): (operation, connections, depth)
        for connections, depth in shapes}
    return rates(bench, bench.program("zookeeper_load"), loads, grows_tree=operation == "create")


def lock_recipe(bench: Bench) -> Lines:
    return rates(bench, bench.program("zookeeper_locks"), {"lock recipe, 64 contenders": (64, 1)})


def filled_mib(ensemble: Ensemble, znodes: int) -> float:
    """Creates the znodes, 1,000 per parent, and reads every hundredth one from each member. Returns the resident memory in MiB."""
    def path(n: int) -> str:
        return f"/{n // 1000}/{n:010}"

    with zk.Connection(ensemble.clients[0], timeout=STALL_SECONDS) as client:
        client.all_ok(zk.create(f"/{n}") for n in range(znodes // 1000))
        for first in range(0, znodes, 500):  # Avoids multi, because ZooKeeper keeps its last 500 transactions in the heap.
            client.all_ok(zk.create(path(n), os.urandom(100)) for n in range(first, first + 500))
    for address in ensemble.clients:
        with zk.Connection(address, timeout=STALL_SECONDS) as client:
            client.all_ok([zk.sync(), *(zk.get_data(path(n)) for n in range(0, znodes, 100))])
    return float(ensemble.resident_mib())


def memory(znodes: int, bench: Bench) -> Lines:
    if bench.nodes > 1:
        return
    with bench.started(Quorate) as quorate:
        ours = filled_mib(quorate, znodes)
    for step in range(20):
        heap = round(znodes * 350 * HEAP_STEP**step / 2**20)
        with bench.started(locks.ZooKeeper, f"-Xmx{heap}m") as zookeeper, contextlib.suppress(OSError):
            theirs = filled_mib(zookeeper, znodes)
            yield line(f"MiB with {znodes:,} znodes of 100 bytes (smallest heap: {heap} MiB{'' if step else ' or less'})", ours, theirs)
            return
    sys.exit("ZooKeeper serves them with no heap")


def idle_and_expiring(ensemble: Ensemble) -> tuple[float, float]:
    """Returns the KiB per idle session and its connection, and the seconds from the last session's timeout until all ephemerals are gone."""
    def all_call(request: typing.Any) -> None:
        for client in clients:
            client.send(request)
        if any(client.reply().error for client in clients):
            sys.exit(f"{ensemble.name} refuses {request}")

    with zk.Connection(ensemble.clients[0]) as first:
        first.ok(zk.create("/idle"))
    clients: list[typing.Any] = []
    before = ensemble.resident_mib()
    for address in itertools.islice(itertools.cycle(ensemble.clients), SESSIONS):
        clients.append(zk.Connection(address, timeout_ms=SESSION_SECONDS * 1000))
        if len(clients) % 1000 == 0:
            all_call(zk.ping())
    kib = (ensemble.resident_mib() - before) * 1024 / SESSIONS
    all_call(zk.create("/idle/", b"", zk.OPEN, zk.EPHEMERAL_SEQUENCE))
    for client in clients:
        client.send(zk.ping())
    due = time.monotonic() + SESSION_SECONDS
    with zk.Connection(ensemble.clients[0]) as watcher:
        while watcher.ok(zk.exists("/idle")).children:
            time.sleep(0.02)
    return kib, time.monotonic() - due


def sessions(bench: Bench) -> Lines:
    if bench.nodes > 1:
        return
    with bench.started(Quorate) as quorate:
        ours = idle_and_expiring(quorate)
    with bench.started(locks.ZooKeeper, "-Xms32m -Xmx1g") as zookeeper:
        theirs = idle_and_expiring(zookeeper)
    yield line(f"KiB for each of {SESSIONS:,} idle sessions", ours[0], theirs[0])
    yield line("seconds to end them when all expire at once", ours[1], theirs[1])


def gap_ms(ensemble: Ensemble) -> float:
    """Kills the leader, and returns the ms until a follower's client completes a write. Unlike real clients, it reconnects every 2 ms."""
    leader = ensemble.leader()
    followers = itertools.cycle(locks.leader_first(ensemble)[1:])
    client = zk.Connection(next(followers))
    client.ok(zk.set_data("/"))
    killed = time.monotonic()
    ensemble.processes[leader].kill()
    while True:
        with contextlib.suppress(OSError), client:
            client.ok(zk.set_data("/"))
            break
        time.sleep(0.002)
        with contextlib.suppress(OSError):
            client = zk.Connection(next(followers), client.session, zxid=client.zxid, timeout=1)
    milliseconds = (time.monotonic() - killed) * 1000
    ensemble.processes[leader].wait()
    servers.Cluster.start(ensemble, leader)
    ensemble.wait_healthy()
    time.sleep(1)
    return milliseconds


def gap(bench: Bench) -> Lines:
    if bench.nodes > 1:
        with bench.started(Quorate) as quorate, bench.started(locks.ZooKeeper) as zookeeper:
            rounds = [(gap_ms(quorate), gap_ms(zookeeper)) for _ in range(1 + bench.options.rounds)][1:]
        yield line("ms without a write after kill -9 of the leader", *(statistics.median(column) for column in zip(*rounds)))


ROWS: dict[str, typing.Callable[[Bench], Lines]] = {
    "set": functools.partial(requests, "setData", [(64, 1), (256, 1), (8, 32)]),
    "create": functools.partial(requests, "create", [(64, 1), (256, 1)]),
    "get": functools.partial(requests, "getData", [(64, 1), (8, 32)]),
    "locks": lock_recipe, "memory100k": functools.partial(memory, 100_000), "memory1m": functools.partial(memory, 1_000_000),
    "sessions": sessions, "gap": gap}


def table(bench: Bench) -> Lines:
    yield (f"Measured {datetime.date.today()} at commit {servers.commit()} with `{' '.join(['bench/zookeeper.py', *sys.argv[1:]])}`: "
           f"{bench.options.rounds} rounds of {bench.options.seconds:g} s. {servers.machine()}; a 200-byte append with fdatasync took "
           f"{servers.sync_microseconds(bench.directory):.0f} us.")
    yield f"\n| nodes: {bench.nodes} | Quorate | {locks.zookeeper_name()} | times ZooKeeper's |\n|---|---|---|---|"
    for row in bench.options.rows.split(","):
        yield from ROWS[row](bench)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rows", default=",".join(ROWS), help="select rows, separated by commas: " + ", ".join(ROWS))
    parser.add_argument("--nodes", choices=["1", "3", "1,3"], default="1,3")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--warmup", type=float, default=locks.JIT_SECONDS, help="warm up each JVM for this many seconds")
    options = parser.parse_args()
    if unknown := set(options.rows.split(",")) - set(ROWS):
        parser.error(f"no such row: {', '.join(unknown)}")
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory(prefix="bench-zookeeper-", dir=servers.ROOT / "build") as folder:
        for nodes in map(int, options.nodes.split(",")):
            servers.publish("bench/zookeeper.py", f"zookeeper on {nodes}", table(Bench(nodes, pathlib.Path(folder), options)),
                            write=options.rows == parser.get_default("rows"))


if __name__ == "__main__":
    main()
