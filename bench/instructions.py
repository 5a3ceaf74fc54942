#!/usr/bin/env python3
"""Counts the instructions that one member executes for a request, in all threads, and compares them with bench/instructions.json.

    bench/instructions.py [REQUEST...] [--record] [--keep FOLDER]

The member runs under callgrind. It is stopped while each of 64 connections sends one request, so the size of its batches does not depend on the
machine's speed. The work of timers and of the log of slow requests does depend on it, so that work is shown apart and not compared. The
kernel's instructions are not counted. For put-main and get-main, the member has two worker threads, and only its main thread is counted.
QUORATE_BINARY selects another build, and --keep saves the profiles.
Exit status: 1 if a count differs from its record by more than the tolerance. After an intended change, run --record.
"""
import argparse
import json
import pathlib
import platform
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from typing import Any, NamedTuple

sys.dont_write_bytecode = True
from harness import http2  # noqa: E402
from harness.bench import servers  # noqa: E402
from harness.cluster import free_ports, wait_for  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402

RECORD = pathlib.Path(__file__).with_suffix(".json")
CONNECTIONS, KEYS = 64, 1024
ROUNDS = 313  # The storage engine writes a batch every 20,000 records.
TOLERANCE = 0.05
FLUSH_SECONDS = 1
SPACES = ("left", "right")


def key_of(number: int) -> bytes:
    return b"key-%012d" % (number % KEYS)


def value_of(number: int) -> bytes:
    return b"%0100d" % number


def field(number: int, content: bytes) -> bytes:
    """Encodes a length-delimited field of protobuf, of up to 16 KiB."""
    size = len(content)
    length = bytes([size]) if size < 0x80 else bytes([size & 0x7f | 0x80, size >> 7])
    return bytes([number << 3 | 2]) + length + content


class EtcdPut:
    port, path = "etcd", "/etcdserverpb.KV/Put"

    def __init__(self, address: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", int(address.split(":")[1])), servers.PATIENCE_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(http2.PREFACE + http2.EMPTY_SETTINGS)
        self.input, self.stream = self.socket.makefile("rb"), -1

    def message(self, number: int) -> bytes:
        return field(1, key_of(number)) + field(2, value_of(number))

    def send(self, number: int) -> None:
        """Like a real client, adds the header fields to HPACK's table once, and then sends only their indexes."""
        self.stream += 2
        fields = {":path": self.path, ":authority": "localhost", "te": "trailers", "content-type": "application/grpc"}
        head = b"".join(b"\x40" + http2.literal(*field)[1:] for field in fields.items()) if self.stream == 1 else b"\xc1\xc0\xbf\xbe"
        message = self.message(number)
        self.socket.sendall(http2.frame(http2.HEADERS, http2.END_HEADERS, self.stream, b"\x83\x86" + head)  # POST and http.
                            + http2.frame(http2.DATA, http2.END_STREAM, self.stream, struct.pack(">BI", 0, len(message)) + message))

    def receive(self) -> bytes:
        body = b""
        while True:
            length, kind, flags, _ = struct.unpack(">IBBI", b"\0" + self.input.read(9))
            payload = self.input.read(length)
            body += payload if kind == http2.DATA else b""
            if kind == http2.HEADERS and flags & http2.END_STREAM:
                assert body, "the call has failed"
                return body


class EtcdGet(EtcdPut):
    path = "/etcdserverpb.KV/Range"

    def message(self, number: int) -> bytes:
        return field(1, key_of(number))

    def receive(self) -> bytes:
        body = super().receive()
        assert b"key-" in body, "the key is missing"
        return body


class CrossSpaceTransaction(EtcdPut):
    """Puts one key into each of two spaces."""
    path = "/quorate.v1.Transactions/Run"

    def message(self, number: int) -> bytes:
        operation = field(2, field(2, super().message(number)))
        return b"".join(field(2, operation + field(4, space.encode())) for space in SPACES)

    def receive(self) -> bytes:
        body = super().receive()
        assert b"\x10\x01" in body, "the transaction has not succeeded"
        return body


class ZooKeeperWrite:
    port = "zookeeper"

    def __init__(self, address: str) -> None:
        self.connection = zk.Connection(address, timeout_ms=40_000)

    def send(self, number: int) -> None:
        self.connection.send((zk.create if number < KEYS else zk.set_data)(b"/" + key_of(number), value_of(number)))

    def receive(self) -> None:
        assert not self.connection.reply().error


class ConsulWrite:
    port = "consul"

    def __init__(self, address: str) -> None:
        self.socket = socket.create_connection(("127.0.0.1", int(address.split(":")[1])), servers.PATIENCE_SECONDS)

    def send(self, number: int) -> None:
        self.socket.sendall(b"PUT /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n%s" % (key_of(number), value_of(number)))

    def receive(self) -> None:
        assert self.socket.recv(4096).endswith(b"true")


# Each group of requests gets a member of its own. ZooKeeper's sessions would expire during a later count, so they come last.
PLAIN: dict[str, Any] = {"put": EtcdPut, "get": EtcdGet, "consul": ConsulWrite, "zookeeper": ZooKeeperWrite}
WITH_WORKERS: dict[str, Any] = {"put-main": EtcdPut, "get-main": EtcdGet}
WITH_SPACES: dict[str, Any] = {"transaction": CrossSpaceTransaction}
REQUESTS = PLAIN | WITH_WORKERS | WITH_SPACES


def run_rounds(server: "subprocess.Popen[bytes]", clients: list[Any], first: int, requests: int) -> None:
    for start in range(first, first + requests, CONNECTIONS):
        server.send_signal(signal.SIGSTOP)
        try:
            for number, client in enumerate(clients, start):
                client.send(number)
        finally:
            server.send_signal(signal.SIGCONT)
        for client in clients:
            client.receive()
    time.sleep(FLUSH_SECONDS)  # The storage engine's work belongs to these requests.


class Count(NamedTuple):
    """Instructions for each request."""
    request: int
    timers: int
    slow_log: int


def instructions_in(function: str, profile: str) -> int:
    """Returns the instructions of all calls of `function`, with the functions that it calls. Callgrind names each function only once."""
    ids = re.findall(rf"^c?fn=\((\d+)\) quorate::{re.escape(function)}\(.*\)(?: const)?$", profile, re.MULTILINE)
    return sum(int(cost) for id_ in ids for cost in re.findall(rf"^cfn=\({id_}\).*\ncalls=.*\n\S+ (\d+)", profile, re.MULTILINE))


def read_count(profile: str) -> Count:
    total = int(profile.rpartition("totals:")[2])
    # A timer also resumes the requests that Pacer has put off. That is their own work.
    timers = instructions_in("env::AsioExecutor::Impl::Fire", profile) - instructions_in("env::Pacer::Resume", profile)
    slow_log = instructions_in("requests::Request::LogTimes", profile)
    assert timers > 0, "the profile has no timers: was a function renamed or inlined?"
    return Count(*(round(part / (ROUNDS * CONNECTIONS)) for part in (total - timers - slow_log, timers, slow_log)))


def count(names: list[str], directory: pathlib.Path) -> dict[str, Count]:
    addresses = {name: f"127.0.0.1:{port}" for name, port in zip(("zookeeper", "consul"), free_ports(2))}
    has_workers = names[0] in WITH_WORKERS

    def command(cluster: Any, i: int) -> list[str]:
        return ["valgrind", "--tool=callgrind", "--callgrind-out-file=profile", f"--separate-threads={'yes' if has_workers else 'no'}",
                *servers.quorate_command(cluster, i), "--reactors", "2" if has_workers else "0",
                "--listen-consul", addresses["consul"], "--listen-zookeeper", addresses["zookeeper"], "--zookeeper", "maxClientCnxns=0"]

    counts = {}
    with servers.Cluster("Quorate", 1, directory / f"data-{names[0]}", command) as cluster:
        server, addresses["etcd"] = cluster.processes[0], cluster.clients[0]
        wait_for("the feature level", lambda: zk.Connection(addresses["zookeeper"])).close()
        for space in SPACES if names[0] in WITH_SPACES else ():
            subprocess.run([servers.QUORATE, "space", "create", space, "--endpoints", addresses["etcd"]], check=True, capture_output=True)
        run_rounds(server, [EtcdPut(addresses["etcd"]) for _ in range(CONNECTIONS)], 0, KEYS)
        for dump, name in enumerate(names, 1):
            kind: Any = REQUESTS[name]
            clients = [kind(addresses[kind.port]) for _ in range(CONNECTIONS)]
            run_rounds(server, clients, 0, KEYS)
            subprocess.run(["callgrind_control", "--zero", str(server.pid)], check=True, capture_output=True)
            run_rounds(server, clients, KEYS, ROUNDS * CONNECTIONS)
            subprocess.run(["callgrind_control", "--dump", str(server.pid)], check=True, capture_output=True)
            main_thread = "-01" if has_workers else ""
            profile = (cluster.directory / f"profile.{dump}{main_thread}").rename(directory / f"{name}.callgrind")
            counts[name] = read_count(profile.read_text())
    return counts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("requests", nargs="*", metavar="REQUEST", help=", ".join(REQUESTS))
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--keep", metavar="FOLDER")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory:
        counts = {}
        for group in (PLAIN, WITH_WORKERS, WITH_SPACES):
            if names := [name for name in group if name in (arguments.requests or REQUESTS)]:
                counts.update(count(names, pathlib.Path(directory)))
        if arguments.keep:
            shutil.copytree(directory, arguments.keep, ignore=shutil.ignore_patterns("data-*"), dirs_exist_ok=True)
    records = json.loads(RECORD.read_text())
    recorded = records.setdefault(platform.machine(), {})
    if arguments.record:
        recorded.update({name: counted.request for name, counted in counts.items()})
        RECORD.write_text(json.dumps(records, indent=2) + "\n")
    changed = [name for name in counts if abs(counts[name].request - recorded.get(name, 0)) > TOLERANCE * recorded.get(name, 0)]
    for name, counted in counts.items():
        print(f"{'FAILED' if name in changed else 'ok':6} {name}: {counted.request:,} instructions; the record is {recorded.get(name, 0):,}. "
              f"Apart from that: {counted.timers:,} in timers, {counted.slow_log:,} in the slow log")
    sys.exit(1 if changed else 0)


if __name__ == "__main__":
    main()
