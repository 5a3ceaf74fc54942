#!/usr/bin/env python3
"""Measures what one member's storage reads and writes for a given load. docs/dev/measurements.md has the figures.

    bench/storage_costs.py [PART...]

    idle        the bytes written for 100 MB of etcd puts, alone and beside 40 MB of Consul keys that do not change
    creates     the bytes written and the CPU time for each of a million sequential znodes of 1 KB, at the start and at the end
    lists       the CPU time for each key of a list that does not fit in the cache, beside etcd
    spaces      the bytes written and the files kept when 1,000 spaces each get 100 KB

All parts run by default, in about five minutes. QUORATE_BINARY selects another build. The data lies below build/.
"""
import argparse
import contextlib
import http.client
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import time
from base64 import b64encode
from collections.abc import Iterator
from typing import Any, NamedTuple

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.cluster import free_ports, wait_for  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402

MB = 10**6
VALUE_BYTES = 1_000
SEQUENTIAL = 2  # ZooKeeper's flag for a sequential znode.


class Cost(NamedTuple):
    read_bytes: int
    written_bytes: int
    cpu_seconds: float


@contextlib.contextmanager
def one_member(*flags: str, command: Any = servers.quorate_command) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory, \
            servers.Cluster("the member", 1, pathlib.Path(directory) / "data",
                            lambda cluster, i: [*command(cluster, i), *servers.NO_QUOTA, *flags]) as cluster:
        yield cluster


def cost_so_far(cluster: Any) -> Cost:
    """Waits until the member's background work has ended, and returns what its process has used."""
    process = pathlib.Path(f"/proc/{cluster.processes[0].pid}")

    def io(counter: str) -> int:
        return int(dict(line.split(": ") for line in (process / "io").read_text().splitlines())[counter])

    # While a session is open, the log records the time. That dirties whole pages, so `write_bytes` never comes to rest.
    earlier = -MB
    while (now := io("wchar")) - earlier >= MB // 10:
        earlier = now
        time.sleep(1)

    times = (process / "stat").read_text().rpartition(")")[2].split()[11:13]
    return Cost(io("rchar"), io("write_bytes"), sum(map(int, times)) / os.sysconf("SC_CLK_TCK"))


def cost_since(before: Cost, cluster: Any) -> Cost:
    now = cost_so_far(cluster)
    return Cost(now.read_bytes - before.read_bytes, now.written_bytes - before.written_bytes, now.cpu_seconds - before.cpu_seconds)


def bench(cluster: Any, *words: object) -> None:
    subprocess.run([servers.QUORATE, "bench", *map(str, words), "--endpoints", cluster.clients[0]], check=True, stdout=subprocess.DEVNULL)


def call(connection: http.client.HTTPConnection, method: str, path: str, body: object) -> None:
    connection.request(method, path, json.dumps(body))
    response = connection.getresponse()
    assert response.status == 200, response.read()
    response.read()


def random_value() -> str:
    return b64encode(os.urandom(VALUE_BYTES)).decode()


def idle() -> None:
    for idle_keys in (0, 40_000):
        consul = f"127.0.0.1:{free_ports(1)[0]}"
        with one_member("--listen-consul", consul) as cluster:
            connection = http.client.HTTPConnection(consul)
            for first in range(0, idle_keys, 50):
                call(connection, "PUT", "/v1/txn",
                     [{"KV": {"Verb": "set", "Key": f"idle/{key:08}", "Value": random_value()}} for key in range(first, first + 50)])

            # The first round also flushes the last Consul keys, and the log allocates its segments.
            for fill in ("first", "second", "third"):
                before = cost_so_far(cluster)
                bench(cluster, "fill", "--json", "--keys", 100_000, "--value-bytes", VALUE_BYTES)
                written = cost_since(before, cluster).written_bytes
                print(f"beside {idle_keys * VALUE_BYTES // MB} MB of idle keys, the {fill} 100 MB: {written / MB:.0f} MB written")


def creates() -> None:
    parts, creates_per_part = 10, 100_000
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with one_member("--listen-zookeeper", address) as cluster:
        connection = wait_for("the feature level", lambda: zk.Connection(address, timeout_ms=40_000))
        connection.ok(zk.create("/queue"))
        for part in range(1, parts + 1):
            before = cost_so_far(cluster)
            replies = connection.pipeline(zk.create("/queue/item-", os.urandom(VALUE_BYTES), zk.OPEN, SEQUENTIAL) for _ in range(creates_per_part))
            assert not any(reply.error for reply in replies)
            cost = cost_since(before, cluster)
            print(f"up to {part * creates_per_part:,}: {cost.written_bytes / creates_per_part:,.0f} bytes and "
                  f"{cost.cpu_seconds / creates_per_part * 1e6:.1f} µs for each create", flush=True)


def lists() -> None:
    keys, passes = 100_000, 3
    for order in ("key order", "random order"):
        numbers = list(range(keys))
        if order == "random order":
            random.Random(1).shuffle(numbers)

        for name, member in (("Quorate", one_member("--memory", "64MiB")), (servers.etcd_name(), one_member(command=servers.etcd_command))):
            with member as cluster:
                connection = http.client.HTTPConnection(cluster.clients[0])
                for first in range(0, keys, 100):
                    puts = [{"key": b64encode(b"key-%012d" % number).decode(), "value": random_value()} for number in numbers[first:first + 100]]
                    call(connection, "POST", "/v3/kv/txn", {"success": [{"requestPut": put} for put in puts]})

                for page in (500, 0):
                    before = cost_so_far(cluster)
                    for _ in range(passes):
                        bench(cluster, "range", "--page", page, "--seconds", 0.001)
                    cost = cost_since(before, cluster)
                    print(f"{name}, written in {order}, read in {f'pages of {page}' if page else 'one range'}: "
                          f"{cost.cpu_seconds / passes / keys * 1e6:.1f} µs for each key, {cost.read_bytes / passes / MB:.0f} MB read", flush=True)


def spaces() -> None:
    count = 1_000
    with one_member() as cluster:
        for number in range(count):
            subprocess.run([servers.QUORATE, "space", "create", f"s{number}", "--endpoints", cluster.clients[0]], check=True,
                           stdout=subprocess.DEVNULL)

        before = cost_so_far(cluster)
        for number in range(count):
            bench(cluster, "fill", "--json", "--space", f"s{number}", "--conns", 1, "--keys", 100, "--value-bytes", VALUE_BYTES)
        cost = cost_since(before, cluster)
        files = list(cluster.directory.glob("n1/keyspace/db/*.sst"))
        print(f"{cost.written_bytes / MB:.0f} MB written; {len(files)} files hold {sum(file.stat().st_size for file in files) / MB:.0f} MB")


def main() -> None:
    parts = {part.__name__: part for part in (idle, creates, lists, spaces)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(parts))
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"no part {unknown.pop()}: {' '.join(parts)}")
    for part in arguments.parts or parts:
        print(f"== {part}", flush=True)
        parts[part]()


if __name__ == "__main__":
    main()
