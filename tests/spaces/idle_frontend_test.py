#!/usr/bin/python3
"""Tests that a node frees a space's frontend some time after its last client leaves, and creates it again for the next client."""
from harness.cluster import run, wait_for
from harness.space_client import SpaceClient, open_watch, three_nodes


def an_idle_space_frontend_is_freed_and_recreated_on_demand():
    with three_nodes() as cluster:
        cluster.create("seldom", "--on", "n1")
        clients = [SpaceClient(node.etcd, "seldom") for node in cluster.members]
        for _ in range(2):
            for client in clients:
                watch = open_watch(client, key=b"k")
                revision = client.put(b"k")
                assert watch.revisions_until(revision)[-1] == revision
                assert cluster.members[clients.index(client)].metric("quorate_spaces_in_use") == 1
                watch.close()
            wait_for("all to be let go", lambda: not any(node.metric("quorate_spaces_in_use") for node in cluster.members))


if __name__ == "__main__":
    run([an_idle_space_frontend_is_freed_and_recreated_on_demand])
