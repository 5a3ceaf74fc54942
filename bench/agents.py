#!/usr/bin/env python3
"""Measures what an idle Consul datacenter costs its servers, and how soon they notice dead hosts.

    bench/agents.py [--agents N] [--seconds N] [--no-write]

Three servers run with an `encrypt` key, and so with TLS, and with ACLs that deny by default. Each simulated agent has its own connection
and one service, and makes the periodic requests of a real agent. One real agent runs beside them.
"""
import argparse
import asyncio
import base64
import datetime
import hashlib
import itertools
import json
import os
import pathlib
import resource
import ssl
import subprocess
import sys
import time
import uuid
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers as bench  # noqa: E402
from harness.consul.hosts import Hosts  # noqa: E402

KEY, ROOT = os.urandom(32), str(uuid.uuid4())
PROOF = hashlib.sha256(b"quorate agent proof dc1 " + hashlib.sha256(KEY).digest()).hexdigest()
HEARTBEAT_SECONDS, HEARTBEATS_PER_COMPARISON = 2, 15
START_SECONDS = HEARTBEAT_SECONDS * HEARTBEATS_PER_COMPARISON


async def run_agent(name: str, server: Any, tls: ssl.SSLContext, delay: float) -> None:
    async def call(method: str, path: str, body: str = "") -> None:
        writer.write(f"{method} /v1/{path} HTTP/1.1\r\nhost: server\r\nx-quorate-agent: {PROOF}\r\nx-quorate-node: {name}\r\n"
                     f"x-quorate-secret: {node_id}\r\nauthorization: Bearer {ROOT}\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode())
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        content = await reader.readexactly(int(head.partition(b"content-length:")[2].split()[0]))
        assert head.startswith(b"http/1.1 200"), (path, content)

    await asyncio.sleep(delay)
    node_id, address = str(uuid.uuid4()), "192.0.2.1"
    reader, writer = await asyncio.open_connection(*server.lan.split(":"), ssl=tls)
    await call("PUT", "internal/agent/join", json.dumps({"Node": name, "ID": node_id, "Address": address, "TTL": "10s"}))
    await call("PUT", "agent/service/register", json.dumps({"Name": "web", "Check": {"TCP": "localhost:80", "Interval": "10s", "Status": "passing"}}))
    for beat in itertools.count():
        await call("PUT", "internal/agent/heartbeat", address)
        if beat % HEARTBEATS_PER_COMPARISON == 0:
            for path in ("agent/records", "agent/rights", "server"):
                await call("GET", f"internal/{path}")
        await asyncio.sleep(HEARTBEAT_SECONDS)


def cpu_seconds(server: Any) -> float:
    fields = pathlib.Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def last_index(server: Any) -> int:
    return int(json.loads(subprocess.check_output([server.binary, "status", "--json", "--data-dir", server.data_dir]))["commit_index"])


async def seconds_until_failed(server: Any, count: int) -> float:
    start = time.monotonic()
    while len(server.get("health/state/critical").good) < count:
        await asyncio.sleep(0.1)
    return time.monotonic() - start


async def measure(servers: list[Any], real: Any, count: int, seconds: int) -> list[str]:
    certificate = servers[0].data_dir / "encrypt.pem"
    tls = ssl.create_default_context(cafile=certificate)
    tls.check_hostname = False
    tls.load_cert_chain(certificate)
    agents = [asyncio.create_task(run_agent(f"host-{i}", servers[i % len(servers)], tls, START_SECONDS * i / count)) for i in range(count)]
    await asyncio.sleep(START_SECONDS + 5)
    assert len(servers[0].get("health/service/web?passing").good) == count

    index, before = last_index(servers[0]), [cpu_seconds(server) for server in servers]
    await asyncio.sleep(seconds)
    cores = sorted((cpu_seconds(server) - earlier) / seconds for server, earlier in zip(servers, before))
    entries = last_index(servers[0]) - index
    real.kill()
    one = await seconds_until_failed(servers[0], 1)
    for agent in agents:
        assert agent.cancel(), agent.exception()
    every = await seconds_until_failed(servers[0], count + 1)
    return [f"{datetime.date.today()}: three servers and the agents on two cores, idle for {seconds} s.\n",
            "| Agents | Log entries | Cores used by each server | A killed agent fails after, s | All agents at once, s |", "|--:|--:|--:|--:|--:|",
            f"| {count:,} | {entries} | {', '.join(f'{share:.3f}' for share in cores)} | {one:.1f} | {every:.1f} |"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--agents", type=int, default=2000)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    with Hosts(encrypt=base64.b64encode(KEY).decode()) as hosts:
        hosts.token = ROOT
        servers = hosts.found(3, acl={"enabled": True, "default_policy": "deny", "tokens": {"initial_management": ROOT}})
        real = hosts.client("real").join(*servers).start()
        hosts.wait_healthy()
        lines = asyncio.run(measure(servers, real, arguments.agents, arguments.seconds))
    bench.publish("bench/agents.py", "agents", lines, not arguments.no_write)


if __name__ == "__main__":
    main()
