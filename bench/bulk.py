#!/usr/bin/env python3
"""Measures what one operation on very many keys costs the other clients of a cluster.

    bench/bulk.py [etcd] [zookeeper] [consul] [--keys N] [--no-write]

Each operation runs in `default`. Meanwhile a client writes to another space, and others keep a lease and a ZooKeeper session in `default`.
"""
import argparse
import base64
import concurrent.futures
import contextlib
import datetime
import json
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402

MEMBERS, BATCH, TTL_SECONDS, TIMEOUT_SECONDS = 3, 2_000, 4, 600
SETTLE_SECONDS = 3  # The flush that follows an operation counts too.
FLAGS = [*servers.NO_QUOTA, "--max-txn-ops", str(BATCH), "--consul", f"txn_max_ops={BATCH}"]

Operations = Iterator[tuple[str, Callable[[], object]]]


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Target:
    """The ports of the cluster's first member."""

    def __init__(self, cluster: Any, zookeeper: str, consul: str) -> None:
        self.cluster, self.zookeeper_address, self.consul_address = cluster, zookeeper, consul

    def etcd(self, path: str, body: dict[str, Any], space: str = "default") -> Any:
        request = urllib.request.Request(f"http://{self.cluster.clients[0]}/v3/{path}", json.dumps(body).encode(), {"quorate-space": space})
        with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as answer:
            return json.load(answer)

    def when_serving(self, path: str, body: dict[str, Any], space: str = "default") -> Any:
        while True:
            with contextlib.suppress(urllib.error.HTTPError):
                return self.etcd(path, body, space)

    def consul(self, method: str, path: str, body: bytes | None = None) -> bytes:
        request = urllib.request.Request(f"http://{self.consul_address}/v1/{path}", body, method=method)
        with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as answer:
            return bytes(answer.read())

    def quorate(self, *words: object) -> None:
        command = [servers.QUORATE, *map(str, words), "--endpoints", self.cluster.clients[0], "--timeout", str(TIMEOUT_SECONDS)]
        subprocess.run(command, capture_output=True, check=True)

    def terms(self) -> int:
        return sum(int(self.when_serving("kv/range", {"key": b64("k")}, space)["header"]["raft_term"]) for space in ("default", "other"))


def batches(keys: int) -> Iterator[range]:
    return (range(first, min(first + BATCH, keys)) for first in range(0, keys, BATCH))


def etcd_operations(target: Target, keys: int) -> Operations:
    def fill(lease: int = 0) -> None:
        for batch in batches(keys):
            target.etcd("kv/txn", {"success": [{"request_put": {"key": b64(f"data/{n:08}"), "lease": lease}} for n in batch]})

    fill()
    yield "etcd: save a backup", lambda: target.quorate("snapshot", "save", target.cluster.directory / "backup.snap")
    yield "etcd: delete a prefix", lambda: target.etcd("kv/deleterange", {"key": b64("data/"), "range_end": b64("data0")})
    revision = target.etcd("kv/range", {"key": b64("k")})["header"]["revision"]
    target.etcd("kv/compaction", {"revision": revision})
    lease = target.etcd("lease/grant", {"TTL": 3_600})["ID"]
    fill(lease)
    yield "etcd: revoke the lease of all keys", lambda: target.etcd("lease/revoke", {"ID": lease})


def zookeeper_operations(target: Target, keys: int) -> Operations:
    with zk.Connection(target.zookeeper_address, timeout_ms=40_000) as session:
        session.ok(zk.create("/data"))
        for batch in batches(keys):
            session.ok(zk.multi([zk.create(f"/data/{n:08}", b"", zk.OPEN, zk.EPHEMERAL) for n in batch]))
        yield "ZooKeeper: close the session of all znodes", session.close


def consul_operations(target: Target, keys: int) -> Operations:
    for batch in batches(keys):
        target.consul("PUT", "txn", json.dumps([{"KV": {"Verb": "set", "Key": f"data/{n:08}"}} for n in batch]).encode())
    saved: list[bytes] = []
    yield "Consul: save a snapshot", lambda: saved.append(target.consul("GET", "snapshot"))
    yield "Consul: restore it", lambda: target.consul("PUT", "snapshot", saved[0])
    yield "Consul: delete a tree", lambda: target.consul("DELETE", "kv/data/?recurse")


def longest_pause(target: Target, done: threading.Event) -> float:
    longest, last = 0.0, time.monotonic()
    while not done.wait(0.01):
        with contextlib.suppress(urllib.error.HTTPError):
            target.etcd("kv/put", {"key": b64("k")}, "other")
            longest, last = max(longest, time.monotonic() - last), time.monotonic()
    return longest


def loses_lease(target: Target, done: threading.Event) -> bool:
    lease = {"ID": target.etcd("lease/grant", {"TTL": TTL_SECONDS})["ID"]}
    while not done.wait(TTL_SECONDS / 3):
        with contextlib.suppress(urllib.error.HTTPError):
            target.etcd("lease/keepalive", lease)
    return int(target.when_serving("lease/timetolive", lease).get("TTL", 0)) < 0


def loses_session(target: Target, done: threading.Event) -> bool:
    """Reconnects as a client does."""
    session = None
    while not done.is_set():
        try:
            with zk.Connection(target.zookeeper_address, session, timeout_ms=1_000 * TTL_SECONDS) as connection:
                session = connection.session
                while not done.wait(TTL_SECONDS / 3):
                    connection.ok(zk.ping())
        except zk.Expired:
            return True
        except OSError:
            time.sleep(0.1)
    return False


def measure(target: Target, title: str, operation: Callable[[], object]) -> str:
    terms, done = target.terms(), threading.Event()
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        pause, *losses = (pool.submit(client, target, done) for client in (longest_pause, loses_lease, loses_session))
        time.sleep(1)
        began = time.monotonic()
        try:
            operation()
            duration = f"{time.monotonic() - began:.1f}"
        except OSError as error:
            duration = f"{time.monotonic() - began:.1f} ({error})"
        target.when_serving("kv/put", {"key": b64("k")})
        time.sleep(SETTLE_SECONDS)
        done.set()
    return f"| {title} | {duration} | {pause.result():.2f} | {target.terms() - terms} | {sum(loss.result() for loss in losses)} |"


def lines(models: list[str], keys: int) -> Iterator[str]:
    yield f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/bulk.py --keys {keys}`. {servers.machine()}.\n"
    yield "| operation | duration, s | longest pause of another space, s | elections | leases and sessions lost |"
    yield "|---|--:|--:|--:|--:|"
    for model in models:
        zookeeper, consul = (f"127.0.0.1:{port}" for port in servers.free_ports(2))
        ports = ["--listen-zookeeper", zookeeper, "--listen-consul", consul]

        def command(cluster: Any, i: int, ports: list[str] = ports) -> list[str]:
            return [*servers.quorate_command(cluster, i), *FLAGS, *(ports if i == 0 else [])]

        with tempfile.TemporaryDirectory() as directory, servers.Cluster("bulk", MEMBERS, pathlib.Path(directory, "data"), command) as cluster:
            target = Target(cluster, zookeeper, consul)
            time.sleep(2)  # The members publish their names.
            target.quorate("space", "create", "other")
            target.quorate("put", "--space", "other", "k", "v")
            for title, operation in MODELS[model](target, keys):
                yield measure(target, title, operation)


MODELS = {"etcd": etcd_operations, "zookeeper": zookeeper_operations, "consul": consul_operations}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("models", nargs="*", default=list(MODELS))
    parser.add_argument("--keys", type=int, default=2_000_000)
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    servers.publish("bench/bulk.py", "bulk", lines(arguments.models, arguments.keys), not arguments.no_write)
