#!/usr/bin/env python3
"""Compares the DNS ports of one Quorate and one Consul 1.8.7 with dnsperf over UDP, and writes the table in docs/dev/measurements.md.

    bench/dns.py [--rounds N] [--seconds S] [--no-write]

Needs `tools/install-packages consul dns`. Queries use EDNS, so that both servers return all instances. Rounds alternate between the servers, and
the table shows medians.
"""
import argparse
import datetime
import functools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
import consul  # noqa: E402
import locks  # noqa: E402

CLIENTS, SERVICES, INSTANCES, NODES, AT_ONCE = 64, 1000, 10, 500, 64
DNS_HOST = "127.0.0.3"  # DNS uses the HTTP API's port number on this address.


def port(cluster: consul.Datacenter) -> str:
    return str(cluster.clients[0].split(":")[1])


def quorate_command(cluster: consul.Datacenter, i: int) -> list[str]:
    return [*consul.quorate_command(cluster, i), "--listen-dns", f"{DNS_HOST}:{port(cluster)}"]


def consul_command(cluster: consul.Datacenter, i: int) -> list[str]:
    return [*consul.consul_command(cluster, i), f"-hcl=ports {{ dns = {port(cluster)} }}", f'-hcl=addresses {{ dns = "{DNS_HOST}" }}']


def fill(cluster: consul.Datacenter) -> None:
    """Registers the services. Each instance has a check, and the instances of one service are on different nodes."""
    steps: list[object] = [{"Node": {"Verb": "set", "Node": {"Node": f"h{n}", "Address": f"10.0.{n // 256}.{n % 256}"}}} for n in range(NODES)]
    for n in range(SERVICES * INSTANCES):
        node, name = f"h{n % NODES}", f"s{n // INSTANCES}"
        steps.append({"Service": {"Verb": "set", "Node": node, "Service": {"ID": name, "Service": name, "Port": 80}}})
        steps.append({"Check": {"Verb": "set", "Check": {"Node": node, "CheckID": name, "ServiceID": name, "Status": "passing"}}})
    with consul.connect(cluster.clients[0]) as connection:
        for at in range(0, len(steps), AT_ONCE):
            consul.call(connection, "PUT", "txn", json.dumps(steps[at:at + AT_ONCE]))
    if len(subprocess.check_output(["dig", f"@{DNS_HOST}", "-p", port(cluster), "+short", "s0.service.consul"]).split()) != INSTANCES:
        sys.exit(f"{cluster.name} does not answer with all instances")


def dnsperf(cluster: consul.Datacenter, kind: str, seconds: int) -> locks.Figure:
    questions = cluster.directory / "questions"
    questions.write_text("".join(f"s{n}.service.consul {kind}\n" for n in range(SERVICES)))
    before = cluster.cpu_seconds()
    output = subprocess.check_output(["dnsperf", f"-s{DNS_HOST}", f"-p{port(cluster)}", f"-d{questions}", "-e", f"-c{CLIENTS}", f"-q{CLIENTS}",
                                      f"-l{seconds}"], text=True)
    found = re.search(r"Queries lost: +0 .*NOERROR (\d+) \(100.*Queries per second: +([\d.]+)", output, re.DOTALL)
    if not found:
        sys.exit(f"{cluster.name} fails questions:\n{output}")
    return locks.Figure(float(found[2]), (cluster.cpu_seconds() - before) * 1e6 / int(found[1]))


def table(ours: consul.Datacenter, theirs: consul.Datacenter, options: argparse.Namespace) -> typing.Iterator[str]:
    yield (f"Measured {datetime.date.today()} at commit {servers.commit()} with `{' '.join(['bench/dns.py', *sys.argv[1:]])}`: "
           f"{options.rounds} rounds of {options.seconds} s, with a catalog that does not change. {servers.machine()}.\n\n"
           f"| {CLIENTS} clients, {SERVICES:,} services of {INSTANCES} instances | Quorate | Consul 1.8.7 | times Consul's |\n|---|---|---|---|")
    for kind in ("A", "SRV"):
        q, c = locks.medians(options.rounds, *(functools.partial(dnsperf, one, kind, options.seconds) for one in (ours, theirs)))
        cells = " | ".join(f"{one.rate:,.0f} ({one.cpu_us:,.1f} us)" for one in (q, c))
        yield f"| {kind} answers | {cells} | {q.rate / c.rate:.2f} ({q.cpu_us / c.cpu_us:.2f}) |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5, help="set the duration of each round")
    parser.add_argument("--no-write", action="store_true", help="print the table without updating docs/dev/measurements.md")
    options = parser.parse_args()
    if not consul.CONSUL.exists():
        parser.error(f"{consul.CONSUL} is not there: tools/install-packages consul")
    with (tempfile.TemporaryDirectory(prefix="bench-dns-", dir=servers.ROOT / "build") as folder,
          consul.Datacenter("Quorate", 1, pathlib.Path(folder, "quorate"), quorate_command) as ours,
          consul.Datacenter("Consul", 1, pathlib.Path(folder, "consul"), consul_command) as theirs):
        fill(ours)
        fill(theirs)
        servers.publish("bench/dns.py", "dns", table(ours, theirs, options), write=not options.no_write)


if __name__ == "__main__":
    main()
