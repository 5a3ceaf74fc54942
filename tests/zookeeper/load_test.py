#!/usr/bin/env python3
"""Checks that the ZooKeeper port answers large valid requests, and disconnects no client that keeps reading."""
import concurrent.futures

from harness.zookeeper import wire as zk
from harness.zookeeper.servers import ensemble, quorate_only, run, same

SETTINGS = {"maxSessionTimeout": 600_000, "4lw.commands.whitelist": "*"}


@quorate_only
def many_clients_get_long_lists_at_once(clients=20, children=2000, name_bytes=100):
    with ensemble(1, SETTINGS) as servers:
        server = servers.members[0]
        writer, readers = server.connect(), [server.connect() for _ in range(clients)]
        writer.ok(zk.create("/a"))
        for first in range(0, children, 500):
            writer.ok(zk.multi([zk.create(f"/a/{n:0{name_bytes}}", b"", zk.OPEN, zk.EPHEMERAL) for n in range(first, first + 500)]))
        with server.frozen():  # Makes all requests arrive in the same event loop iteration.
            for reader in readers:
                reader.send(zk.get_children("/a"))
        with concurrent.futures.ThreadPoolExecutor(clients + 1) as pool:
            dump = pool.submit(zk.word, server.address, "dump")
            sizes = list(pool.map(lambda reader: len(reader.read_frame()), readers))
        same(sizes, [20 + children * (4 + name_bytes)] * clients)
        same(dump.result().count("\t/a/"), children)


@quorate_only
def replies_beyond_the_buffer_limit_disconnect_no_reading_client():
    many_clients_get_long_lists_at_once(clients=100, children=10_000, name_bytes=1000)


@quorate_only
def many_checks_of_a_znode_with_a_long_acl_are_applied_and_replayed():
    acl = [(zk.ALL, "ip", f"11.0.{n // 256}.{n % 256}") for n in range(10_000)] + [(zk.ALL, "ip", "127.0.0.1")]
    with ensemble(1, SETTINGS) as servers:
        client, server = servers.connect(), servers.members[0]
        client.ok(zk.create("/a", b"", acl))
        client.ok(zk.multi([*[zk.check("/a")] * 10_000, zk.set_data("/a", b"done")]))
        same(server.connect(source="127.0.0.2").call(zk.get_data("/a")).error, zk.Error.NO_AUTH)
        server.kill()
        same(server.start().connect().ok(zk.get_data("/a"))[0], b"done")


if __name__ == "__main__":
    run([many_clients_get_long_lists_at_once, many_checks_of_a_znode_with_a_long_acl_are_applied_and_replayed],
        slow=[replies_beyond_the_buffer_limit_disconnect_no_reading_client])
