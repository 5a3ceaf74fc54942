#!/usr/bin/env python3
"""Measures the memory that a member needs for each key, revision, thread, watch and client. See docs/reference/performance.md.

Each measurement starts a new member. Keys and revisions are measured in the key index, and everything else in resident memory.
"""
import argparse
import contextlib
import pathlib
import resource
import socket
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from large_store import metric, seconds_of  # noqa: E402

KEYS, KEY_BYTES, OLDER_REVISIONS = 1_000_000, 24, 4
WORKERS = 6
WATCHES = 200_000
CLIENTS = 5_000
HTTP2_PREFACE_AND_SETTINGS = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


@contextlib.contextmanager
def started(workers: int = 0) -> Iterator[Any]:
    """Starts one member. It has no peers, so its peer address is reused as a TLS client port."""
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory:
        def command(cluster: Any, i: int) -> list[str]:
            words = servers.quorate_command(cluster, i)
            words[words.index("--listen-etcd") + 1] = f"http://{cluster.clients[i]},https://{cluster.peers[i]}"
            return [*words, "--reactors", str(workers), *servers.tls_flags(pathlib.Path(directory))]
        with servers.Cluster("the member", 1, pathlib.Path(directory) / "data", command) as cluster:
            yield cluster


def resident_bytes(cluster: Any) -> float:
    return float(cluster.resident_mib() * 2**20)


def idle_bytes(workers: int) -> float:
    with started(workers) as cluster:
        return resident_bytes(cluster)


def index_bytes_per_key(revisions: int) -> float:
    with started() as cluster:
        seconds_of("bench", "fill", "--json", "--endpoints", cluster.clients[0], "--keys", KEYS, "--key-bytes", KEY_BYTES,
                   "--value-bytes", 16, "--rounds", revisions)
        return metric(cluster.admins[0], "quorate_memory_index_bytes") / KEYS


def bytes_per_watch(watches: int, connections: int, workers: int = 0, tls: bool = False) -> float:
    """Returns the peak growth of resident memory per watch. Each watch has its own key, and writes are rare."""
    with started(workers) as cluster:
        before = resident_bytes(cluster)
        where = [f"https://{cluster.peers[0]}", "--insecure-skip-tls-verify"] if tls else cluster.clients
        seconds_of("bench", "watch", "--json", "--watches", watches, "--keys", watches, "--conns", connections, "--rate", 10, "--endpoints", *where)
        return float(servers.memory_mib(cluster.processes[0].pid, "VmHWM") * 2**20 - before) / watches


def bytes_per_idle_client() -> float:
    with started() as cluster, contextlib.ExitStack() as clients:
        before = resident_bytes(cluster)
        host, port = cluster.clients[0].split(":")
        for _ in range(CLIENTS):
            client = clients.enter_context(socket.create_connection((host, int(port))))
            client.sendall(HTTP2_PREFACE_AND_SETTINGS)
            client.recv(1024)
        growth = resident_bytes(cluster) - before
    return growth / CLIENTS


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    member, key = idle_bytes(0), index_bytes_per_key(1)
    print(f"member: {member / 2**20:.0f} MiB")
    print(f"key: {key - KEY_BYTES:.0f} bytes plus its length")
    print(f"older revision: {(index_bytes_per_key(1 + OLDER_REVISIONS) - key) / OLDER_REVISIONS:.0f} bytes")
    print(f"worker thread: {(idle_bytes(WORKERS) - member) / WORKERS / 2**20:.1f} MiB")
    print(f"watch: {bytes_per_watch(WATCHES, 100):.0f} bytes, or {bytes_per_watch(WATCHES, 100, WORKERS):.0f} with worker threads")
    print(f"client that has made no call: {bytes_per_idle_client():,.0f} bytes")
    print(f"client with a watch: {bytes_per_watch(CLIENTS, CLIENTS):,.0f} bytes, or {bytes_per_watch(CLIENTS, CLIENTS, tls=True):,.0f} with TLS")


if __name__ == "__main__":
    main()
