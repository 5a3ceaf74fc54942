#!/usr/bin/python3
"""Tests that a node catches up in so many spaces at once that their data does not fit into the queues of its links."""
import concurrent.futures
import signal
import time

from harness.cluster import run, wait_for
from harness.space_client import SpaceClient
from harness.spaces import SpacesCluster

# Each of two leaders has about 90 MB for the lagging node, and a link's queue holds 64 MiB.
NAMES = [f"s{number}" for number in range(180)]
VALUE = b"v" * 1_000_000


def for_each(function):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, NAMES))


def pause_during(node, work):
    """Pauses the node, so that the queues of its links fill. It reads a little each second, because TCP would otherwise end the links."""
    node.process.send_signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(work)
        while concurrent.futures.wait([future], timeout=1).not_done:
            node.process.send_signal(signal.SIGCONT)
            time.sleep(0.01)
            node.process.send_signal(signal.SIGSTOP)
        future.result()


def a_node_that_is_behind_in_many_spaces_catches_up_without_overflowing_a_link():
    with SpacesCluster(3, flags=("--election-timeout", "1s")) as cluster:
        *others, lagging = cluster.members

        def write(name):
            client = SpaceClient(others[0].etcd, name)
            with client.channel:
                wait_for(f"a put in {name}", lambda: client.call("KV/Put", key=b"k", value=VALUE))

        def holds_the_value(name):
            client = SpaceClient(lagging.etcd, name)
            with client.channel:
                return [kv.value for kv in client.call("KV/Range", key=b"k", serializable=True).kvs] == [VALUE]

        def wait_until_quiesced(members):
            """A leader quiesces only if every linked replica has all entries."""
            wait_for("all to quiesce", lambda: all(member.metric("quorate_spaces_asleep") == len(NAMES) for member in members))

        for_each(lambda name: cluster.call("spaces/create", {"name": name, "protocol": ("raft", "paxos", "zab")[int(name[1:]) % 3]}))
        wait_until_quiesced(cluster.members)
        pause_during(lagging, lambda: for_each(write))
        assert sum(member.metric("quorate_spaces_link_congestions_total") for member in others) > 0
        lagging.kill()
        lagging.start()
        wait_until_quiesced(cluster.members)
        # Replicas without links quiesce too, so only the values prove that the catch-up has happened.
        for_each(lambda name: wait_for(f"the value in {name}", lambda: holds_the_value(name)))
        assert lagging.metric("quorate_peer_links_lost_total") == 0


run([a_node_that_is_behind_in_many_spaces_catches_up_without_overflowing_a_link])
