#!/usr/bin/env python3
"""Compares Quorate's locks with etcd's v3lock and ZooKeeper's lock recipe, and writes the tables in docs/dev/measurements.md.

    bench/locks.py [--seconds S] [--rounds N] [--nodes 1,3] [--no-write]

Needs `tools/install-packages newest-peers`. All servers run at the same time. Rounds alternate between them, and the tables show medians.
A single client connects to the leader; several clients are spread over the members.
"""
import argparse
import datetime
import functools
import json
import os
import pathlib
import socket
import statistics
import subprocess
import sys
import tempfile
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402

JAR = servers.PEERS / "usr/share/java/zookeeper.jar"
CLASS_PATH = f"{JAR.with_stem('zookeeper-jute')}:{JAR}"  # The manifest of JAR would find the system's older jute.
LOADS = {"one client, free lock": (1, 1), "64 contenders, one lock": (64, 1), "1,000 locks, 64 clients": (64, 1000)}
WARMUP_SECONDS, JIT_SECONDS = 0.3, 60


class Figure(typing.NamedTuple):
    rate: float
    cpu_us: float


def zookeeper_name() -> str:
    """Returns a name such as "ZooKeeper 3.9.6". Exits if ZooKeeper is missing."""
    if not JAR.exists():
        sys.exit(f"{JAR} is missing: run tools/install-packages newest-peers")
    return str(JAR.resolve().stem).replace("zookeeper-", "ZooKeeper ")


class ZooKeeper(servers.Cluster):  # type: ignore[misc]
    def __init__(self, nodes: int, directory: pathlib.Path) -> None:
        main = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
        super().__init__(zookeeper_name(), nodes, directory,
                         lambda _, i: ["java", "-Xms1g", "-Xmx1g", "-cp", CLASS_PATH, main, f"./n{i + 1}/zoo.cfg"])

    def start(self, i: int) -> None:
        data = self.directory / f"n{i + 1}"
        data.mkdir()
        lines = ["tickTime=2000", "initLimit=10", "syncLimit=5", "maxClientCnxns=0", "admin.enableServer=false", f"dataDir={data}",
                 "clientPortAddress=127.0.0.1", f"clientPort={self.clients[i].split(':')[1]}"]
        if len(self.peers) > 1:
            lines += [f"server.{n + 1}={peer}:{self.admins[n].split(':')[1]}" for n, peer in enumerate(self.peers)]
        (data / "zoo.cfg").write_text("\n".join(lines))
        (data / "myid").write_text(str(i + 1))
        super().start(i)

    @staticmethod
    def status(client: str) -> str:
        try:
            with socket.create_connection(("127.0.0.1", int(client.split(":")[1])), timeout=5) as connection:
                connection.sendall(b"srvr")
                return connection.makefile().read()
        except OSError:
            return ""

    def healthy(self, client: str) -> bool:
        return "Mode: " in self.status(client)

    def leader(self) -> int:
        return next(i for i, client in enumerate(self.clients) if "Mode: follower" not in self.status(client))

    def cpu_seconds(self) -> float:
        stats = [pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split() for process in self.processes]
        return sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def leader_first(cluster: typing.Any) -> list[str]:
    leader = cluster.leader()
    return list(cluster.clients[leader:] + cluster.clients[:leader])


def bench(cluster: typing.Any, seconds: float, words: str) -> Figure:
    report = json.loads(subprocess.check_output([servers.QUORATE, "bench", *words.split(), "--json", "--pids", cluster.pids(),
                                                 "--seconds", str(seconds), "--warmup", str(WARMUP_SECONDS),
                                                 "--endpoints", ",".join(leader_first(cluster))]))
    return Figure(report["ops_per_s"], report["server_cpu_us_per_op"])


def recipe(program: pathlib.Path, cluster: ZooKeeper, seconds: float, *words: object) -> Figure:
    """Runs one round of a ZooKeeper client program. A failed round, such as one that loses a connection, is tried up to three times."""
    for _ in range(3):
        command = [*map(str, (program, *words, WARMUP_SECONDS, seconds)), *leader_first(cluster)]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as load:
            assert load.stdout
            load.stdout.readline()
            before = cluster.cpu_seconds()
            grants = int(load.stdout.readline() or 0)
            used = cluster.cpu_seconds() - before
        if load.returncode == 0 and grants > 0:
            return Figure(grants / seconds, used * 1e6 / grants)
        print(*map(cluster.status, cluster.clients), file=sys.stderr)
    sys.exit(f"{cluster.name} does not serve {program.name}")


def medians(rounds: int, *loads: typing.Callable[[], Figure]) -> list[Figure]:
    measured = [[load() for load in loads] for _ in range(rounds)]
    return [Figure(statistics.median(one.rate for one in column), statistics.median(one.cpu_us for one in column)) for column in zip(*measured)]


def table(nodes: int, program: pathlib.Path, seconds: float, rounds: int) -> typing.Iterator[str]:
    directory, name = program.parent / str(nodes), servers.etcd_name()
    with (servers.Cluster("Quorate", nodes, directory / "quorate", servers.quorate_command) as quorate,
          servers.Cluster(name, nodes, directory / "etcd", servers.etcd_command) as etcd,
          ZooKeeper(nodes, directory / "zookeeper") as zookeeper):
        for load in LOADS.values():
            recipe(program, zookeeper, JIT_SECONDS / len(LOADS), *load)
        yield f"| nodes: {nodes} | Quorate | {name} | {zookeeper.name} | times etcd's | times ZooKeeper's | CPU ratio to the lower |"
        yield "|---|---|---|---|---|---|---|"
        ours = functools.partial(bench, quorate, seconds)
        for title, (clients, locks) in LOADS.items():
            words = f"locks --clients {clients} --locks {locks}"
            puts = [lambda: ours("put --conns 1")] if clients > locks else []
            q, e, z, *lone = medians(rounds, lambda: ours(words), lambda: bench(etcd, seconds, words + " --v3lock"),
                                     lambda: recipe(program, zookeeper, seconds, clients, locks), *puts)
            yield (f"| {title} | {cell(q)} | {cell(e)} | {cell(z)} | {q.rate / e.rate:.1f} | {q.rate / z.rate:.1f} | "
                   f"{q.cpu_us / min(e.cpu_us, z.cpu_us):.2f} |")
            if lone:
                summary = f"The one lock changes hands {q.rate / lone[0].rate:.2f} times per put of a single connection ({lone[0].rate:,.0f}/s)."
        few, many = medians(rounds, lambda: ours("locks --clients 11 --conns 11"), lambda: ours("locks --clients 10001 --conns 11"))
        yield f"\n{summary} With ten waiters: {cell(few)}; with 10,000: {cell(many)}."


def cell(figure: Figure) -> str:
    return f"{figure.rate:,.0f} ({figure.cpu_us:,.0f} us)"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--nodes", choices=["1", "3", "1,3"], default="1,3")
    parser.add_argument("--no-write", action="store_true", help="print the tables without updating docs/dev/measurements.md")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bench-locks-", dir=servers.ROOT / "build") as folder:
        program = pathlib.Path(folder) / "zookeeper_locks"
        subprocess.run(["g++", "-O2", "-o", program, servers.ROOT / "bench/zookeeper_locks.cc", "-lzookeeper_st"], check=True)
        for nodes in map(int, arguments.nodes.split(",")):
            text = "\n".join([
                f"Measured {datetime.date.today()} at commit {servers.commit()} with `{' '.join(['bench/locks.py', *sys.argv[1:]])}`: "
                f"{arguments.rounds} rounds of {arguments.seconds:g} s. {servers.machine()}; a 200-byte append with fdatasync took "
                f"{servers.sync_microseconds(program.parent):.0f} us.", "", *table(nodes, program, arguments.seconds, arguments.rounds)])
            print(text, flush=True)
            if not arguments.no_write:
                servers.write_section(f"<!-- locks on {nodes}: written by bench/locks.py -->", f"<!-- end of locks on {nodes} -->", text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
