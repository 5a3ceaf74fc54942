#!/usr/bin/env python3
"""Compares Quorate's Consul port with Consul 1.8.7 under the same clients, and writes the tables in docs/dev/measurements.md.

    bench/consul.py [--rows ROW,...] [--nodes 1,3] [--rounds N] [--seconds S]

Needs `tools/install-packages consul`. Both servers sync their logs. Rounds alternate between them, and the table shows medians. wrk sends its
requests to the leader. CPU time is summed over all members. The rows `blocked` and `checks` are measured once, each on a new single server.
With --rows, the tables are only printed.
"""
import argparse
import concurrent.futures
import contextlib
import datetime
import functools
import http.client
import json
import os
import pathlib
import resource
import select
import socket
import subprocess
import sys
import tempfile
import time
import typing

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
import locks  # noqa: E402

CONSUL = servers.ROOT / "build/consul/usr/bin/consul"
CONNECTIONS, KEYS, VALUE = 64, 1000, 100 * "x"
MANY, CHECKS_OF_SERVICE, RENEW_SECONDS, RENEWERS = 10_000, 100, 10, 20
# Each load has a title and a Lua expression that builds request number n. Each PUT changes its key, and each cas succeeds.
LOADS = {"put": ("PUT", f'"PUT /v1/kv/key/" .. n % {KEYS} .. "?flags=" .. n .. with_value'),
         "get": ("GET", f'"GET /v1/kv/key/" .. n % {KEYS} .. without'),
         "cas": ("PUT with `cas=0` of new keys", '"PUT /v1/kv/" .. round .. "/" .. n .. "?cas=0" .. with_value')}
SCRIPT = r"""
local n, round = 0, "%d"
local without = " HTTP/1.1\r\nHost: consul\r\n\r\n"
local with_value = " HTTP/1.1\r\nHost: consul\r\nContent-Length: %d\r\n\r\n%s"
function request() n = n + 1 return %s end
function done(all) print(all.requests, all.duration, all.errors.status + all.errors.read + all.errors.connect) end
"""


def call(connection: http.client.HTTPConnection, method: str, path: str, body: str | None = None) -> bytes:
    connection.request(method, f"/v1/{path}", body and body.encode())
    answer = connection.getresponse()
    output = answer.read()
    if answer.status != 200:
        raise OSError(f"{method} {path}: {answer.status} {output!r}")
    return output


def connect(address: str) -> contextlib.closing[http.client.HTTPConnection]:
    return contextlib.closing(http.client.HTTPConnection(address, timeout=servers.PATIENCE_SECONDS))


class Datacenter(servers.Cluster):  # type: ignore[misc]
    """A cluster whose `clients` are the addresses of Consul's HTTP API."""

    def healthy(self, client: str) -> bool:
        with contextlib.suppress(OSError), connect(client) as connection:
            return len(json.loads(call(connection, "GET", "health/state/passing"))) == len(self.clients)
        return False

    def leading(self) -> str:
        with connect(self.clients[0]) as connection:
            members = json.loads(call(connection, "GET", "operator/raft/configuration"))["Servers"]
        return next(str(self.clients[int(member["Node"][1:]) - 1]) for member in members if member["Leader"])

    def cpu_seconds(self) -> float:
        stats = [pathlib.Path(f"/proc/{process.pid}/stat").read_text().split() for process in self.processes]
        return sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def quorate_command(cluster: Datacenter, i: int) -> list[str]:
    command: list[str] = servers.quorate_command(cluster, i)
    command[command.index("--listen-etcd") + 1] = cluster.clients[i].replace("127.0.0.1", "127.0.0.2")
    return [*command, "--listen-consul", cluster.clients[i]]


def consul_command(cluster: Datacenter, i: int) -> list[str]:
    api, raft, gossip = (addresses[i].split(":")[1] for addresses in (cluster.clients, cluster.peers, cluster.admins))
    settings = ["disable_update_check = true", "performance { raft_multiplier = 1 }", f"limits {{ http_max_conns_per_client = {MANY + 100} }}",
                f"ports {{ http = {api}, server = {raft}, serf_lan = {gossip}, serf_wan = -1, dns = -1 }}"]
    return [str(CONSUL), "agent", "-server", f"-node=n{i + 1}", f"-data-dir=n{i + 1}", "-bind=127.0.0.1", "-log-level=err", "-retry-interval=1s",
            f"-bootstrap-expect={len(cluster.peers)}", f"-retry-join={cluster.admins[0]}", *(f"-hcl={setting}" for setting in settings)]


def wrk(cluster: Datacenter, request: str, seconds: int) -> locks.Figure:
    script, url = cluster.directory / "load.lua", f"http://{cluster.leading()}"
    script.write_text(SCRIPT % (time.monotonic_ns(), len(VALUE), VALUE, request))
    before = cluster.cpu_seconds()
    output = subprocess.check_output(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", "-s", script, url], text=True)
    answered, microseconds, failed = map(int, output.split()[-3:])
    if failed or not answered:
        sys.exit(f"{cluster.name} fails requests:\n{output}")
    return locks.Figure(answered * 1e6 / microseconds, (cluster.cpu_seconds() - before) * 1e6 / answered)


def fill(cluster: Datacenter) -> None:
    with connect(cluster.leading()) as connection:
        for key in range(KEYS):
            call(connection, "PUT", f"kv/key/{key}", VALUE)


def blocked(cluster: Datacenter) -> tuple[float, str]:
    fill(cluster)
    (host, port), answered, before = cluster.clients[0].split(":"), select.poll(), cluster.resident_mib()
    with contextlib.ExitStack() as sockets:
        for n in range(MANY):
            one = sockets.enter_context(socket.create_connection((host, int(port))))
            one.sendall(f"GET /v1/kv/key/{n % KEYS}?index={2**40} HTTP/1.1\r\nHost: consul\r\n\r\n".encode())
            answered.register(one, select.POLLIN)
        if answered.poll(2000):
            sys.exit(f"{cluster.name} does not keep {MANY} queries blocked")
        grown_mib = cluster.resident_mib() - before
    return grown_mib * 2**20 / 1000 / MANY, ""


def checks(cluster: Datacenter) -> tuple[float, str]:
    def renew(first: int) -> int:
        with connect(cluster.clients[0]) as connection:
            for count, n in enumerate(range(first, MANY, RENEWERS), 1):
                time.sleep(max(0, begun + RENEW_SECONDS * n / MANY - time.monotonic()))
                call(connection, "PUT", f"agent/check/pass/c{n}")
                if time.monotonic() > begun + RENEW_SECONDS + 1:
                    break
        return count

    with connect(cluster.clients[0]) as connection:
        for first in range(0, MANY, CHECKS_OF_SERVICE):
            definitions = [{"CheckID": f"c{first + n}", "TTL": "5m", "Status": "passing"} for n in range(CHECKS_OF_SERVICE)]
            call(connection, "PUT", "agent/service/register", json.dumps({"Name": f"s{first}", "Checks": definitions}))
    begun, before = time.monotonic(), cluster.cpu_seconds()
    with concurrent.futures.ThreadPoolExecutor(RENEWERS) as threads:
        renewed = sum(threads.map(renew, range(RENEWERS)))
    return 100 * (cluster.cpu_seconds() - before) / (time.monotonic() - begun), f" (only {renewed:,} in time)" if renewed < MANY else ""


ONCE = {"blocked": (f"KB for each of {MANY:,} blocked queries", blocked),
        "checks": (f"% of a core for {MANY:,} TTL checks, renewed every {RENEW_SECONDS} s", checks)}


def table(nodes: int, directory: pathlib.Path, rows: list[str], options: argparse.Namespace) -> typing.Iterator[str]:
    def both(row: str) -> list[Datacenter]:
        return [Datacenter(name, nodes, directory / f"{row}-{nodes}" / name, how)
                for name, how in (("Quorate", quorate_command), ("Consul", consul_command))]

    yield (f"Measured {datetime.date.today()} at commit {servers.commit()} with `{' '.join(['bench/consul.py', *sys.argv[1:]])}`: "
           f"{options.rounds} rounds of {options.seconds} s. {servers.machine()}; a 200-byte append with fdatasync took "
           f"{servers.sync_microseconds(directory):.0f} us.")
    yield f"\n| nodes: {nodes} | Quorate | Consul 1.8.7 | times Consul's |\n|---|---|---|---|"
    with contextlib.ExitStack() as running:
        clusters = both("loads") if LOADS.keys() & rows else []
        for cluster in clusters:
            fill(running.enter_context(cluster))
        for title, request in (LOADS[row] for row in rows if row in LOADS):
            q, c = locks.medians(options.rounds, *(functools.partial(wrk, one, request, options.seconds) for one in clusters))
            cells = " | ".join(f"{one.rate:,.0f} ({one.cpu_us:,.1f} us)" for one in (q, c))
            ratios = f"{q.rate / c.rate:.2f} ({q.cpu_us / c.cpu_us:.2f})"
            yield f"| {title}, {CONNECTIONS} connections | {cells} | {ratios} |"
    for row in (row for row in rows if row in ONCE and nodes == 1):
        (title, measure), figures = ONCE[row], []
        for cluster in both(row):
            with cluster:
                figures.append(measure(cluster))
        yield f"| {title} | {' | '.join(f'{figure:.1f}{remark}' for figure, remark in figures)} | {figures[0][0] / figures[1][0]:.2f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rows", default=",".join([*LOADS, *ONCE]), help="select rows, separated by commas (default: %(default)s)")
    parser.add_argument("--nodes", choices=["1", "3", "1,3"], default="1,3")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5, help="set the duration of each round")
    options = parser.parse_args()
    if unknown := set(options.rows.split(",")) - {*LOADS, *ONCE}:
        parser.error(f"no such row: {', '.join(unknown)}")
    if not CONSUL.exists():
        parser.error(f"{CONSUL} is not there: tools/install-packages consul")
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory(prefix="bench-consul-", dir=servers.ROOT / "build") as folder:
        for nodes in options.nodes.split(","):
            servers.publish("bench/consul.py", f"consul on {nodes}", table(int(nodes), pathlib.Path(folder), options.rows.split(","), options),
                            write=options.rows == parser.get_default("rows"))


if __name__ == "__main__":
    main()
