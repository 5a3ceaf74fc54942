#!/usr/bin/python3
"""Tests that busy spaces are offloaded to worker threads, and behave there as on the main thread, even when nodes fail."""
import contextlib
import http.client
import re
import signal
import subprocess
import time
import urllib.request

from kazoo.client import KazooClient

from harness.cluster import PATIENCE_SECONDS, QUORATE, SANITIZER_FLAGS, free_ports, run, wait_for
from harness.spaces import SpacesCluster
from harness.space_client import WITH_WORKERS, WORKERS, SpaceClient, Watch, initialize_space, refused

PROTOCOLS = ("raft", "paxos", "zab")
SPACES = [f"s{number}" for number in range(6)]
WORKER_LABELS = [f"edge-{number + 1}" for number in range(WORKERS)]
PORT_OF_S0, = free_ports(1)


@contextlib.contextmanager
def load(nodes, words):
    """Runs `quorate bench` against `nodes` for the duration of the block, and ignores its errors."""
    endpoints = ",".join(node.etcd for node in nodes)
    with subprocess.Popen([QUORATE, "bench", *words.split(), "--seconds", "3600", "--endpoints", endpoints],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as bench:
        try:
            yield
        finally:
            bench.kill()


def succeeds(*words):
    subprocess.run([QUORATE, *words], stdout=subprocess.DEVNULL, check=True, timeout=5 * PATIENCE_SECONDS)


def metric_by_worker(node, metric):
    return [node.metric(f'{metric}{{reactor="{name}"}}') for name in WORKER_LABELS]


def offloaded(node):
    return metric_by_worker(node, "quorate_spaces_lent")


def wait_offloaded(nodes, count):
    for node in nodes:
        wait_for(f"{node.name} to have offloaded {count} spaces", lambda: sum(offloaded(node)) == count)


def connections_follow_an_offloaded_space_and_return_when_it_is_reclaimed():
    with SpacesCluster(1, flags=WITH_WORKERS) as alone:
        node, = alone.members
        alone.create("small")
        wait_for("no connection", lambda: metric_by_worker(node, "quorate_reactor_connections") == [0] * WORKERS)
        clients = [SpaceClient(node.etcd, "small") for _ in range(2 * WORKERS)]

        def spread_after_puts():
            for client in clients:
                client.put(b"k")
            return metric_by_worker(node, "quorate_reactor_connections")
        assert spread_after_puts() == [2] * WORKERS
        with load([node], f"put --conns {WORKERS} --inflight 32 --value-bytes 16"):
            wait_for("them to be with their space", lambda: spread_after_puts() == [1 + len(clients) * here for here in offloaded(node)])
        wait_for("them to be back", lambda: spread_after_puts() == [2] * WORKERS and offloaded(node) == [0] * WORKERS)


def busy_spaces_are_spread_over_the_worker_threads():
    """The load keeps running, so the spaces stay offloaded for the cases that follow. n4 has no replica."""
    for number, name in enumerate(SPACES):
        cluster.create(name, "--on", "n1,n2,n3", "--protocol", PROTOCOLS[number % 3], *([f"--listen=:{PORT_OF_S0}"] if name == "s0" else []))
        initialize_space(cluster, name)
    puts = f"put --space s --spaces {len(SPACES)} --conns {4 * len(SPACES)} --value-bytes 16"
    loads.enter_context(load(cluster.members, puts + ("" if SANITIZER_FLAGS else " --inflight 4")))
    wait_offloaded(replica_nodes, len(SPACES))
    wait_for("each worker to have some", lambda: all(all(offloaded(node)) for node in replica_nodes))


def the_console_answers_for_an_offloaded_space():
    node = replica_nodes[0]
    for route, status in (("traffic", 200), ("status", 200), ("znodes/list", 501), ("consul", 501)):  # s1 has only an etcd port.
        wait_offloaded([node], len(SPACES))
        with contextlib.closing(http.client.HTTPConnection(node.etcd, timeout=PATIENCE_SECONDS)) as connection:
            connection.request("POST", f"/console/api/{route}", '{"space": "s1"}')
            assert connection.getresponse().status == status, route
    wait_offloaded([node], len(SPACES))


def check_replicas_agree(name):
    revision = SpaceClient(cluster.members[0].etcd, name).put(b"last")

    def hash_at(node):
        return wait_for(f"the hash of {name}", lambda: SpaceClient(node.etcd, name).call("Maintenance/HashKV", revision=revision)).hash
    assert len({hash_at(node) for node in cluster.members}) == 1


def offloaded_spaces_serve_keys_watches_leases_and_locks():
    for name, node in zip(SPACES, 2 * cluster.members):
        client = SpaceClient(node.etcd, name)
        with contextlib.closing(Watch(client, needs_leader=False, key=b"\0", range_end=b"\0")) as watch:
            first, last = watch.created.header.revision + 1, client.put(b"mine", b"v")
            seen = watch.revisions_until(last)
            assert seen == list(range(first, first + len(seen)))
        assert client.get(b"mine") == b"v" and client.get(b"whose") == name.encode()
        assert len(client.call("Cluster/MemberList").members) == len(cluster.members)
        wait_for("a leader in the status", lambda: client.call("Maintenance/Status").leader)
        # Under this load, the lease can expire before the put.
        wait_for("a leased key", lambda: client.call("KV/Put", key=b"leased", lease=client.call("Lease/LeaseGrant", TTL=2).ID))
        succeeds("lock", "--space", name, "--endpoints", node.etcd, "it", "true")
    for name in SPACES:
        wait_for("the lease to end", lambda: cluster.get(name, "leased") is None)
    # The list omits the report of a node that needs more than a second to reply.
    wait_for("each space's load and leader", lambda: all(int(space.get("load", 0)) > 0 and space.get("leader") for space in cluster.spaces()))
    assert re.search(r'quorate_space_size_bytes{space="s0"} [1-9]', cluster.metrics(replica_nodes[0]))
    with urllib.request.urlopen(f"http://{replica_nodes[0].host}:{PORT_OF_S0}/metrics", timeout=PATIENCE_SECONDS) as answer:
        assert re.search(r"^etcd_mvcc_put_total [1-9]", answer.read().decode(), re.MULTILINE)


def large_responses_reach_a_node_without_a_replica():
    client = SpaceClient(cluster.members[3].etcd, "s1")
    for number in range(8):
        client.put(b"large%d" % number, bytes([number]) * (1 << 20))
    assert [kv.value[-1] for kv in client.call("KV/Range", key=b"large", range_end=b"largf").kvs] == list(range(8))
    cluster.quorate("snapshot", "save", cluster.directory / "s1.snap", "--space", "s1", at=cluster.members[3])
    wait_offloaded(replica_nodes, len(SPACES))


def every_write_of_a_flood_to_an_offloaded_space_succeeds():
    flooder = SpaceClient(replica_nodes[0].etcd, "s3")
    mib = 20 if SANITIZER_FLAGS else 64  # Exceeds the space's share of 16 MiB. Under a sanitizer, a larger flood would time out.
    flood = [flooder.call_async("KV/Put", key=b"flood", value=bytes(1 << 20)) for _ in range(mib)]
    neighbour = SpaceClient(replica_nodes[0].etcd, "s1")
    while not all(put.done() for put in flood):
        neighbour.call("KV/Put", key=b"beside")
    assert len({put.result().header.revision for put in flood}) == len(flood)
    wait_offloaded(replica_nodes, len(SPACES))


def queued_writes_of_a_stalled_space_do_not_block_an_offloaded_space():
    """The flooded space cannot commit, so its writes stay queued. A write to the offloaded neighbour must overtake all of them.

    The flooded node has a long election timeout, so that it neither gives up on the space's leader nor times out a queued write.
    """
    mib, node_limit_mib = bytes(1 << 20), 32  # The limit covers the in-flight writes of all spaces together.
    with SpacesCluster(2, start=False, flags=WITH_WORKERS) as pair:
        node, other = pair.members[0].start("--election-timeout", "50000", "--heartbeat-interval", "100"), pair.members[1].start()
        pair.wait_healthy()
        pair.create("flooded", "--on", "n1,n2")
        pair.create("calm", "--on", "n1")
        # A node receives only about 8 MiB of queued writes from one connection.
        flooders, neighbour = [SpaceClient(node.etcd, "flooded") for _ in range(16)], SpaceClient(node.etcd, "calm")
        flooders[0].put(b"k")

        def received_mib():
            return node.metric("etcd_network_client_grpc_received_bytes_total") / len(mib)
        with load([node], "put --conns 2 --inflight 32 --value-bytes 16"):
            wait_for("the neighbour to be offloaded", lambda: neighbour.put(b"k") and any(offloaded(node)))
            other.process.send_signal(signal.SIGSTOP)
            before = received_mib()
            flood = [flooders[i % len(flooders)].call_async("KV/Put", key=b"flood", value=mib) for i in range(2 * node_limit_mib)]
            wait_for("the flood to arrive", lambda: received_mib() - before >= len(flood))
            neighbour.call("KV/Put", key=b"beside", value=mib)
            assert not any(put.done() for put in flood), "the neighbour had to wait until writes of the flood ended"


def quotas_and_backups_work_on_offloaded_spaces():
    cluster.quorate("space", "update", "s2", "--quota", "1KiB")
    wait_for("the alarm", lambda: cluster.describe("s2").get("alarmed"))
    refused("database space exceeded", SpaceClient(replica_nodes[0].etcd, "s2").call, "KV/Put", key=b"k")
    cluster.quorate("space", "update", "s2", "--quota", "0")
    wait_for("a put to succeed",
             lambda: cluster.quorate("alarm", "disarm", "--space", "s2") and SpaceClient(replica_nodes[0].etcd, "s2").call("KV/Put", key=b"k"))
    cluster.quorate("space", "save", "s3", cluster.directory / "s3.snap")
    cluster.quorate("space", "restore", "again", cluster.directory / "s3.snap")
    assert cluster.get("again", "whose") == "s3"
    wait_offloaded(replica_nodes, len(SPACES))


def a_space_is_pinned_to_the_main_thread_while_it_has_a_zookeeper_client():
    port, = free_ports(1)
    cluster.quorate("space", "update", "s4", "--listen-zookeeper", f":{port}")
    wait_offloaded(replica_nodes, len(SPACES))
    client = KazooClient(f"{replica_nodes[1].host}:{port}")
    client.start()
    client.create("/here", b"v")
    wait_offloaded(replica_nodes[1:2], len(SPACES) - 1)
    assert client.get("/here")[0] == b"v"
    client.stop()
    client.close()
    wait_offloaded(replica_nodes, len(SPACES))


def offloaded_spaces_survive_paused_killed_and_stopped_nodes():
    for node, signum in zip(replica_nodes, (signal.SIGSTOP, signal.SIGKILL, signal.SIGTERM)):
        if signum == signal.SIGSTOP:
            node.process.send_signal(signum)
            time.sleep(2)
            node.process.send_signal(signal.SIGCONT)
        else:
            node.kill(signum)
            assert signum == signal.SIGKILL or node.process.returncode == 0
            for name in SPACES:
                cluster.put(name, "without", node.name)
            node.start()
        wait_for("it to be back", node.healthy)
        wait_for("it to offload again", lambda: any(offloaded(node)))
    assert [cluster.get(name, "without", at=replica_nodes[2]) for name in SPACES] == [replica_nodes[2].name] * len(SPACES)


def transactions_moves_and_deletions_reclaim_offloaded_spaces():
    succeeds("bench", "dtx", "--across", "s0,s1", "--seconds", "2", "--endpoints", replica_nodes[0].etcd)
    wait_offloaded(replica_nodes, len(SPACES))
    with load(replica_nodes[:1], "dtx --across s0,s1"):
        wait_offloaded(replica_nodes[:1], len(SPACES) - 2)
    wait_offloaded(replica_nodes, len(SPACES))
    cluster.quorate("space", "update", "s5", "--on", "n1,n2,n4")
    cluster.wait_serving("s5", ["n1", "n2", "n4"])
    cluster.quorate("space", "delete", "s4", "--confirm", "s4")
    wait_for("its end", lambda: "s4" not in [space["settings"]["name"] for space in cluster.spaces()])
    for name in ("s0", "s1", "s2", "s3", "s5"):
        check_replicas_agree(name)


@contextlib.contextmanager
def shared_cluster():
    global cluster, loads, replica_nodes
    # A request times out after 5 s plus two election timeouts. Under a sanitizer, nodes need longer for a flood.
    election_ms = "15000" if SANITIZER_FLAGS else "1000"
    with SpacesCluster(4, flags=(*WITH_WORKERS, "--election-timeout", election_ms)) as cluster, contextlib.ExitStack() as loads:
        replica_nodes = cluster.members[:3]
        yield


if __name__ == "__main__":
    run([connections_follow_an_offloaded_space_and_return_when_it_is_reclaimed, queued_writes_of_a_stalled_space_do_not_block_an_offloaded_space,
         busy_spaces_are_spread_over_the_worker_threads, the_console_answers_for_an_offloaded_space,
         offloaded_spaces_serve_keys_watches_leases_and_locks, large_responses_reach_a_node_without_a_replica,
         quotas_and_backups_work_on_offloaded_spaces, every_write_of_a_flood_to_an_offloaded_space_succeeds,
         a_space_is_pinned_to_the_main_thread_while_it_has_a_zookeeper_client, offloaded_spaces_survive_paused_killed_and_stopped_nodes,
         transactions_moves_and_deletions_reclaim_offloaded_spaces], setup=shared_cluster)
