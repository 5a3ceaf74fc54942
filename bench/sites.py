#!/usr/bin/env python3
"""Measures clusters that span sites, with 80 ms of round trip between the sites, and writes the table in docs/dev/measurements.md.

    bench/sites.py [PART...] [--seconds S] [--rounds N] [--protocol NAME] [--no-write]

All peer traffic passes through relays in this process, which delay it between zones. It needs `tools/install-packages newest-peers`.
"""
import argparse
import contextlib
import datetime
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.cluster import Member, free_ports, wait_for  # noqa: E402
from harness.sites import SitesCluster  # noqa: E402

ROUND_TRIP_MS = 80
Rows = typing.Iterator[tuple[str, str, str, str, bool]]  # What is measured, Quorate, etcd, the target, and whether it is met.


class EtcdSites(SitesCluster):  # type: ignore[misc]
    def __enter__(self) -> "EtcdSites":
        for member in self.members:
            self.start(member)
        for member in self.members:
            wait_for("etcd", member.healthy)
        return self

    def start(self, member: typing.Any, state: str = "new") -> None:
        command = [servers.ETCD, "--name", member.name, "--data-dir", member.data_dir, "--log-level", "error", "--initial-cluster-state", state,
                   "--listen-client-urls", f"http://{member.etcd}", "--advertise-client-urls", f"http://{member.etcd}",
                   "--listen-peer-urls", f"http://{member.peer}", "--initial-advertise-peer-urls", f"http://{member.advertised}",
                   "--initial-cluster", ",".join(f"{one.name}=http://{one.advertised}" for one in self.members)]
        with open(member.log, "ab") as log:
            member.process = subprocess.Popen(command, stdout=log, stderr=log)

    def add(self, zone: str, role: str, *_: str) -> typing.Any:
        member = Member(self, len(self.members), free_ports(3))
        self.assign_address(member)
        self.place(member, zone, role)
        wait_for("a learner", lambda: self.quorate("member", "add", member.name, "--peer", member.advertised, "--learner"))
        self.members.append(member)
        self.start(member, "existing")
        wait_for("it to serve", lambda: self.quorate("get", "k", "--serializable", at=member))
        return member

    def leader(self) -> typing.Any:
        return self.members[servers.Cluster.leader(argparse.Namespace(clients=[one.etcd for one in self.members], status=servers.Cluster.status))]


class Bench:
    def __init__(self, arguments: argparse.Namespace) -> None:
        self.seconds, self.rounds, self.protocol = arguments.seconds, arguments.rounds, arguments.protocol

    def cluster(self, zones: str = "aaa", kind: typing.Any = SitesCluster) -> typing.Any:
        return kind(zones, ROUND_TRIP_MS, flags=("--election-timeout", "800ms"), protocol=self.protocol)

    def command(self, words: str, nodes: list[typing.Any], seconds: float = 0) -> list[str]:
        return [str(servers.QUORATE), "bench", *words.split(), "--json", "--seconds", str(seconds or self.seconds),
                "--endpoints", ",".join(node.etcd for node in nodes)]

    def run(self, words: str, *nodes: typing.Any) -> typing.Any:
        return json.loads(subprocess.check_output(self.command(words, list(nodes))).splitlines()[-1])

    @contextlib.contextmanager
    def beside(self, words: str, *nodes: typing.Any) -> typing.Iterator[None]:
        load = subprocess.Popen(self.command(words, list(nodes), 3600), stdout=subprocess.DEVNULL)
        try:
            time.sleep(1)
            yield
            assert load.poll() is None, f"{words} has ended"
        finally:
            load.kill()
            load.wait()


def latency(report: typing.Any) -> str:
    return f"{report['p50_ms']:.1f}, {report['p99_ms']:.1f}"


def fill(node: typing.Any, space: str, keys: int) -> None:
    subprocess.check_output([servers.QUORATE, "bench", "fill", "--keys", str(keys), "--space", space, "--endpoints", node.etcd])


def reads(bench: Bench) -> Rows:
    measured = []
    for kind in (SitesCluster, EtcdSites):
        with bench.cluster(kind=kind) as cluster:
            leader, replica = cluster.leader(), cluster.add("b", "read-replica", "--max-staleness", "2s")
            with bench.beside("availability --rate 200", leader):
                reports = [bench.run("get --keys 10 --conns 1 --serializable", replica) if kind is SitesCluster else None]
                if kind is EtcdSites:  # A learner of etcd refuses linearizable reads.
                    wait_for("a voter", lambda: cluster.quorate("member", "promote", replica.name, at=leader))
                measured.append([*reports, *(bench.run(f"get --keys 10 --conns {count}", replica) for count in (1, 16))])
    (bounded, *ours), (_, *theirs) = measured
    yield ("Read no older than 2 s at a distant read replica: p50, p99, ms", f"{bounded['p50_ms']:.2f}, {bounded['p99_ms']:.2f}", "-",
           "p99 below 2", bounded["p99_ms"] < 2)
    for clients, one, other in zip(("1 client", "16 clients"), ours, theirs):
        yield f"Linearizable read there, {clients}: p50, p99, ms", latency(one), latency(other), "at most 88", one["p99_ms"] <= 1.1 * ROUND_TRIP_MS


def writes(bench: Bench) -> Rows:
    loads = (("1 client: p50, ms", "put --conns 1", "p50_ms", "{:.2f}"), ("64 clients: writes/s", "put --conns 64", "ops_per_s", "{:,.0f}"))
    cells: dict[str, list[tuple[float, float]]] = {title: [] for title, *_ in loads}
    for kind in (SitesCluster, EtcdSites):
        with bench.cluster(kind=kind) as alone, bench.cluster(kind=kind) as joined:
            leaders = alone.leader(), joined.leader()
            joined.add("b", "standby")
            for title, words, field, _ in loads:
                rounds = [[bench.run(words, leader)[field] for leader in leaders] for _ in range(bench.rounds)]
                cells[title].append((statistics.median(one[1] for one in rounds), statistics.median(one[0] for one in rounds)))
    for title, _, _, form in loads:
        ours, theirs = (f"{form.format(far)} / {form.format(near)} = {far / near:.2f}" for far, near in cells[title])
        yield f"Write with / without a distant standby, {title}", ours, theirs, "0.8 to 1.2", 0.8 <= cells[title][0][0] / cells[title][0][1] <= 1.2


def leadership(bench: Bench) -> Rows:
    times = []
    with bench.cluster("abc") as cluster:
        preferred = cluster.node("n1")
        cluster.quorate("space", "update", "default", "--leader-zones", "a")
        wait_for("a leader in a", lambda: preferred.metric("quorate_is_leader"))
        for _ in range(bench.rounds):
            time.sleep(40)  # A node that failed recently has to be stable for longer.
            preferred.kill()
            wait_for("another leader", lambda: cluster.leader_zone("default") in ("b", "c"))
            cluster.start(preferred)
            begun = time.monotonic()
            wait_for("the leadership to return", lambda: preferred.metric("quorate_is_leader"))
            times.append(time.monotonic() - begun)
    yield "From the restart of the preferred node until it leads: longest, s", f"{max(times):.1f}", "-", "at most 5", max(times) <= 5


def fan_out(bench: Bench) -> Rows:
    def bytes_per_write_and_peer(cluster: typing.Any) -> float:
        leader, names = cluster.leader(), ("quorate_peer_sent_bytes_total", "quorate_revision")
        before = [leader.metric(name) for name in names]
        bench.run("availability --rate 100 --value-bytes 10000", leader)
        sent, written = (leader.metric(name) - was for name, was in zip(names, before))
        return float(sent / written / (len(cluster.members) - 1))

    def cpu_per_write(cluster: typing.Any) -> float:
        voters = ",".join(str(node.process.pid) for node in cluster.in_zone("a"))
        return float(statistics.median(bench.run(f"put --conns 64 --pids {voters}", cluster.leader())["server_cpu_us_per_op"]
                                       for _ in range(bench.rounds)))

    with bench.cluster() as cluster:
        alone = bytes_per_write_and_peer(cluster), cpu_per_write(cluster)
    with bench.cluster() as cluster:
        replicas = [cluster.add("b", "read-replica", "--memory", "64MiB") for _ in range(20)]
        sent = bytes_per_write_and_peer(cluster)
        with bench.beside("watch --watches 20000 --conns 20 --keys 1000 --rate 20 --writers 4", *replicas):
            wait_for("the watches", lambda: all(node.metric("etcd_debugging_mvcc_watcher_total") >= 1000 for node in replicas))
            joined = sent, cpu_per_write(cluster)
    titles = ("bytes from the leader per peer and write of 10,000 bytes", "the voters' CPU per write while each has 1,000 watches, µs")
    for title, far, near, target in zip(titles, joined, alone, (1.1, 1.25)):
        yield (f"With / without 20 read replicas: {title}", f"{far:,.0f} / {near:,.0f} = {far / near:.2f}", "-", f"at most {target}",
               far <= target * near)


def standby(bench: Bench) -> Rows:
    with bench.cluster() as cluster:
        cluster.create("tenant")
        leader, node, lags = cluster.leader(), cluster.add("b", "standby"), []
        for space in ("default", "tenant"):
            fill(leader, space, 100_000)
            cluster.get(space, "k", node)  # The standby has now caught up.
        with bench.beside("put --conns 32", leader), bench.beside("put --conns 32 --space tenant", leader):
            end = time.monotonic() + 2 * bench.seconds
            while time.monotonic() < end:
                lags.append(node.metric("quorate_standby_staleness_seconds"))
                time.sleep(0.05)
        yield "Standby's bound on its lag while two spaces are written at full speed: highest, s", f"{max(lags):.2f}", "-", "below 1", max(lags) < 1
        for voter in cluster.in_zone("a"):
            voter.kill()
        begun = time.monotonic()
        cluster.quorate("standby", "promote", "--force", "--confirm", node.name, at=node)
        for space in ("default", "tenant"):
            cluster.put(space, "k", "v", node)
        seconds = time.monotonic() - begun
    yield "From `standby promote` until both spaces, of 100,000 keys each, take writes, s", f"{seconds:.1f}", "-", "at most 10", seconds <= 10


def tie_breaker(bench: Bench) -> Rows:
    with bench.cluster("abt") as cluster:
        cluster.quorate("space", "update", "default", "--leader-zones", "a")
        cluster.create("tenant", "--leader-zones", "a")
        wait_for("the leaders", lambda: cluster.leader_zone("default") == cluster.leader_zone("tenant") == "a")
        for space in ("default", "tenant"):
            fill(cluster.node("n1"), space, 10_000)
        report = bench.run("put --conns 64", cluster.node("n1"))
        peak = servers.memory_mib(cluster.node("n3").process.pid, "VmHWM")
    yield "Write with two sites and a tie-breaker, 64 clients: p50, p99, ms", latency(report), "-", "", True
    yield "The tie-breaker's peak memory, with two spaces of 10,000 keys, MiB", f"{peak:.0f}", "-", "at most 64", peak <= 64


def main() -> None:
    parts = {part.__name__: part for part in (reads, writes, leadership, fan_out, standby, tie_breaker)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(parts))
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--protocol", default="raft")
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    tempfile.tempdir = str(pathlib.Path(servers.ROOT, "build"))  # /tmp may be in memory.
    lines = [f"| | Quorate | {servers.etcd_name()} | target | met |", "|---|---|---|---|---|"]
    for name in arguments.parts or parts:
        for *cells, met in parts[name](Bench(arguments)):
            lines.append("| " + " | ".join([*cells, "yes" if met else "**no**"]) + " |")
            print(lines[-1], flush=True)
    if not arguments.no_write and not arguments.parts:
        heading = (f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/sites.py --protocol {arguments.protocol} "
                   f"--rounds {arguments.rounds} --seconds {arguments.seconds:g}`. {servers.machine()}.")
        servers.write_section("<!-- sites: written by bench/sites.py -->", "<!-- end of sites -->", "\n".join([heading, "", *lines]))


if __name__ == "__main__":
    main()
