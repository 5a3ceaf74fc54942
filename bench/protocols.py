#!/usr/bin/env python3
"""Raft, Multi-Paxos and Zab side by side in one run; writes their table of docs/dev/measurements.md. Standard library only.

    bench/protocols.py [--seconds S] [--rounds N] [--conns 1,64,256] [--protocols raft,paxos,zab] [--no-write]

Three nodes each, all three clusters up at once, rounds alternate; the median round of each counts. Messages and syncs are the members'
own counters over a round, divided by the calls in it. Exit status: 0 good, 1 a wrong answer, 2 could not run.
"""
import argparse
import datetime
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402

BEGIN, END = "<!-- protocols: written by bench/protocols.py -->", "<!-- end of protocols -->"
NODES = 3
KEYS = 100
RESTARTS = 3
FAILOVERS = 3
COUNTERS = {"messages": "quorate_peer_messages_sent_total", "syncs": "quorate_log_syncs_total", "calls": "quorate_etcd_calls_total"}


class ProtocolCluster(servers.Cluster):
    def __init__(self, protocol, directory):
        super().__init__(protocol, NODES, directory / protocol, lambda cluster, i: [*servers.quorate_command(cluster, i), "--protocol", protocol])

    def metric(self, i, name):
        with urllib.request.urlopen(f"http://{self.admins[i]}/metrics", timeout=10) as answer:
            for line in answer.read().decode().splitlines():
                if line.startswith(name + " "):
                    return float(line.split()[1])
        raise ValueError(name)

    def counters(self):
        return {key: sum(self.metric(i, name) for i in range(NODES)) for key, name in COUNTERS.items()}

    def leader(self):
        while True:
            for i in range(NODES):
                try:
                    if self.metric(i, "quorate_is_leader"):
                        return i
                except OSError:
                    pass
            time.sleep(0.02)


def bench(cluster, *arguments):
    # The leader first: a single connection asks it in every protocol, so that what is compared is the protocols and not who leads.
    leader = cluster.leader()
    endpoints = [cluster.clients[leader], *(client for i, client in enumerate(cluster.clients) if i != leader)]
    done = subprocess.run([str(servers.QUORATE), "bench", *map(str, arguments), "--endpoints", ",".join(endpoints), "--json"],
                          stdout=subprocess.PIPE, text=True)
    if done.returncode not in (0, 1) or not done.stdout.strip():
        sys.exit(2)
    return json.loads(done.stdout.splitlines()[-1]), done.returncode == 0


def one_round(cluster, op, conns, seconds):
    before = cluster.counters()
    report, good = bench(cluster, op, "--conns", conns, "--seconds", seconds, "--warmup", 0.5, "--keys", KEYS)
    after = cluster.counters()
    calls = max(1, after["calls"] - before["calls"])
    report["messages_per_op"] = (after["messages"] - before["messages"]) / calls
    report["syncs_per_op"] = (after["syncs"] - before["syncs"]) / calls
    report["good"] = good
    return report


def failover_gap(cluster):
    """Milliseconds without an acknowledgement after the leader was killed."""
    leader = cluster.leader()
    report, good = bench(cluster, "availability", "--seconds", 7, "--rate", 500, "--fault-at", 4, "--fault-command",
                         f"kill -9 {cluster.processes[leader].pid}")
    cluster.processes[leader].wait()
    cluster.start(leader)
    cluster.wait_healthy()
    return report["longest_gap_ms"], good


def restart(cluster):
    """Milliseconds from the start of all members, which were killed, until all are healthy: an election and the log above the keyspace."""
    for process in cluster.processes:
        process.kill()
        process.wait()
    begun = time.monotonic()
    for i in range(NODES):
        cluster.start(i)
    cluster.wait_healthy()
    return 1000 * (time.monotonic() - begun)


def measure(clusters, arguments):
    rows, wrong = [], False
    names = [cluster.name for cluster in clusters]

    def row(title, values, digits=0, smaller_is_better=False):
        best = (min if smaller_is_better else max)(values)
        cells = []
        for value in values:
            ratio = (best / value if smaller_is_better else value / best) if value and best else 0
            cells.append(f"{value:,.{digits}f} ({ratio:.2f})")
        rows.append(f"| {title} | {' | '.join(cells)} |")
        print(rows[-1], file=sys.stderr)

    def counted(title, values, digits=2):
        rows.append(f"| {title} | {' | '.join(f'{value:,.{digits}f}' for value in values)} |")
        print(rows[-1], file=sys.stderr)

    for op, conns in [("put", conns) for conns in arguments.conns] + [("get", conns) for conns in arguments.conns]:
        rounds = {name: [] for name in names}
        for _ in range(arguments.rounds):
            for cluster in clusters:
                rounds[cluster.name].append(one_round(cluster, op, conns, arguments.seconds))
        medians = [sorted(rounds[name], key=lambda report: report["ops_per_s"])[len(rounds[name]) // 2] for name in names]
        wrong = wrong or not all(report["good"] for name in names for report in rounds[name])
        title = f"{op}, {conns} connection{'s' if conns > 1 else ''}"
        best_rate = max(report["ops_per_s"] for report in medians)
        counted(f"{title}: relative rate", [report["ops_per_s"] / best_rate for report in medians])
        row(f"{title}: p99 ms", [report["p99_ms"] for report in medians], 2, True)
        counted(f"{title}: messages per operation", [report["messages_per_op"] for report in medians])
        if op == "put":
            counted(f"{title}: syncs per operation", [report["syncs_per_op"] for report in medians], 3)
    gaps = [[failover_gap(cluster) for _ in range(FAILOVERS)] for cluster in clusters]
    wrong = wrong or not all(good for of_one in gaps for _, good in of_one)
    row("failover: ms without an acknowledgement, leader killed", [statistics.median(gap for gap, _ in of_one) for of_one in gaps], 0, True)
    row("restart of all nodes: ms until healthy", [statistics.median(restart(cluster) for _ in range(RESTARTS)) for cluster in clusters], 0, True)
    return rows, wrong


def table(names, rows, arguments, probe):
    return "\n".join([
        f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/protocols.py{''.join(' ' + a for a in sys.argv[1:])}`: {NODES} nodes, "
        f"{arguments.rounds} rounds of {arguments.seconds:g} s, alternating; the median round. {servers.machine()}. A 200-byte append with "
        f"fdatasync takes {probe:.0f} us here (median). Parentheses give the ratio to the best of the three. Messages and syncs are "
        "totals of all members' own counters.", "",
        f"| | {' | '.join(names)} |", "|---|" + "---|" * len(names), *rows])


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=5, help="of each round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--conns", type=lambda text: [int(part) for part in text.split(",")], default=[1, 64, 256])
    parser.add_argument("--protocols", default="raft,paxos,zab")
    parser.add_argument("--no-write", action="store_true", help="print the table, leave docs/dev/measurements.md alone")
    arguments = parser.parse_args()
    if not os.access(servers.QUORATE, os.X_OK):
        print(f"protocols.py: {servers.QUORATE} is not there: make build", file=sys.stderr)
        sys.exit(2)
    return arguments


def main():
    arguments = parse_arguments()
    names = arguments.protocols.split(",")
    directory = pathlib.Path(tempfile.mkdtemp(prefix="bench-", dir=servers.ROOT / "build"))
    clusters = []
    try:
        probe = servers.sync_microseconds(directory)
        for name in names:
            clusters.append(ProtocolCluster(name, directory).__enter__())
        rows, wrong = measure(clusters, arguments)
    finally:
        for cluster in clusters:
            cluster.__exit__()
        shutil.rmtree(directory, ignore_errors=True)
    text = table(names, rows, arguments, probe)
    if arguments.no_write:
        print(text)
    else:
        servers.write_section(BEGIN, END, text)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
