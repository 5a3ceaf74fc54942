#!/usr/bin/python3
"""Tests that busy spaces are offloaded to worker threads, and behave there as on the main thread, even when nodes fail."""
import contextlib
import re
import signal
import subprocess
import time

from fleet import PATIENCE_SECONDS, QUORATE, Fleet, free_ports, run, wait_for
from cluster import SANITIZER_FLAGS  # Importing fleet.py puts this module's folder on sys.path.
from kazoo.client import KazooClient
from tenant import EDGES, WORKERS, Tenant, Watch, for_all_cases, refused, settle_in

PROTOCOLS = ("raft", "paxos", "zab")
SPACES = [f"s{number}" for number in range(6)]
EDGE_NAMES = [f"edge-{number + 1}" for number in range(WORKERS)]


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


def by_edge(node, metric):
    return [node.metric(f'{metric}{{reactor="{name}"}}') for name in EDGE_NAMES]


def lent(node):
    return by_edge(node, "quorate_spaces_lent")


def wait_lent(nodes, count):
    for node in nodes:
        wait_for(f"{node.name} to have lent {count} spaces", lambda: sum(lent(node)) == count)


def connections_follow_an_offloaded_space_and_return_when_it_is_reclaimed():
    with Fleet(1, flags=EDGES) as alone:
        node, = alone.members
        alone.create("small")
        wait_for("no connection", lambda: by_edge(node, "quorate_reactor_connections") == [0] * WORKERS)
        tenants = [Tenant(node.etcd, "small") for _ in range(2 * WORKERS)]

        def spread_after_puts():
            for tenant in tenants:
                tenant.put(b"k")
            return by_edge(node, "quorate_reactor_connections")
        assert spread_after_puts() == [2] * WORKERS
        with load([node], f"put --conns {WORKERS} --inflight 32 --value-bytes 16"):
            wait_for("them to be with their space", lambda: spread_after_puts() == [1 + len(tenants) * here for here in lent(node)])
        wait_for("them to be back", lambda: spread_after_puts() == [2] * WORKERS and lent(node) == [0] * WORKERS)


def busy_spaces_are_spread_over_the_worker_threads():
    """The load keeps running, so the spaces stay offloaded for the cases that follow. n4 has no replica."""
    for number, name in enumerate(SPACES):
        fleet.create(name, "--on", "n1,n2,n3", "--protocol", PROTOCOLS[number % 3])
        settle_in(fleet, name)
    puts = f"put --space s --spaces {len(SPACES)} --conns {4 * len(SPACES)} --value-bytes 16"
    loads.enter_context(load(fleet.members, puts + ("" if SANITIZER_FLAGS else " --inflight 4")))
    wait_lent(holders, len(SPACES))
    wait_for("each edge to have some", lambda: all(all(lent(node)) for node in holders))


def copies_agree(name):
    revision = Tenant(fleet.members[0].etcd, name).put(b"last")

    def hash_at(node):
        return wait_for(f"the hash of {name}", lambda: Tenant(node.etcd, name).call("Maintenance/HashKV", revision=revision)).hash
    assert len({hash_at(node) for node in fleet.members}) == 1


def offloaded_spaces_serve_keys_watches_leases_and_locks():
    for name, node in zip(SPACES, 2 * fleet.members):
        tenant = Tenant(node.etcd, name)
        with contextlib.closing(Watch(tenant, needs_leader=False, key=b"\0", range_end=b"\0")) as watch:
            first, last = watch.created.header.revision + 1, tenant.put(b"mine", b"v")
            seen = watch.revisions_until(last)
            assert seen == list(range(first, first + len(seen)))
        assert tenant.get(b"mine") == b"v" and tenant.get(b"whose") == name.encode()
        assert len(tenant.call("Cluster/MemberList").members) == len(fleet.members)
        assert tenant.call("Maintenance/Status").leader
        lease = tenant.call("Lease/LeaseGrant", TTL=2).ID
        tenant.call("KV/Put", key=b"leased", lease=lease)
        succeeds("lock", "--space", name, "--endpoints", node.etcd, "it", "true")
    for name in SPACES:
        wait_for("the lease to end", lambda: fleet.get(name, "leased") is None)
    assert all(int(space["load"]) > 0 and space["leader"] for space in fleet.spaces())
    assert re.search(r'quorate_space_size_bytes{space="s0"} [1-9]', fleet.metrics(holders[0]))


def large_responses_reach_a_node_without_a_replica():
    tenant = Tenant(fleet.members[3].etcd, "s1")
    for number in range(8):
        tenant.put(b"large%d" % number, bytes([number]) * (1 << 20))
    assert [kv.value[-1] for kv in tenant.call("KV/Range", key=b"large", range_end=b"largf").kvs] == list(range(8))
    fleet.quorate("snapshot", "save", fleet.directory / "s1.snap", "--space", "s1", at=fleet.members[3])
    wait_lent(holders, len(SPACES))


def every_write_of_a_flood_to_an_offloaded_space_succeeds():
    flooder = Tenant(holders[0].etcd, "s3")
    mib = 20 if SANITIZER_FLAGS else 64  # Exceeds the space's share of 16 MiB. Under a sanitizer, a larger flood would time out.
    flood = [flooder.begin("KV/Put", key=b"flood", value=bytes(1 << 20)) for _ in range(mib)]
    neighbour = Tenant(holders[0].etcd, "s1")
    while not all(put.done() for put in flood):
        neighbour.call("KV/Put", key=b"beside")
    assert len({put.result().header.revision for put in flood}) == len(flood)
    wait_lent(holders, len(SPACES))


def queued_writes_of_a_stalled_space_do_not_block_an_offloaded_space():
    """The flooded space cannot commit, so its writes stay queued. A write to the offloaded neighbour must overtake all of them.

    The flooded node has a long election timeout, so that it neither gives up on the space's leader nor times out a queued write.
    """
    mib, node_limit_mib = bytes(1 << 20), 32  # The limit covers the in-flight writes of all spaces together.
    with Fleet(2, start=False, flags=EDGES) as pair:
        node, other = pair.members[0].start("--election-timeout", "50000", "--heartbeat-interval", "100"), pair.members[1].start()
        pair.wait_healthy()
        pair.create("flooded", "--on", "n1,n2")
        pair.create("calm", "--on", "n1")
        flooder, neighbour = Tenant(node.etcd, "flooded"), Tenant(node.etcd, "calm")
        flooder.put(b"k")

        def received_mib():
            return node.metric("etcd_network_client_grpc_received_bytes_total") / len(mib)
        with load([node], "put --conns 2 --inflight 32 --value-bytes 16"):
            wait_for("the neighbour to be lent", lambda: neighbour.put(b"k") and any(lent(node)))
            other.process.send_signal(signal.SIGSTOP)
            before = received_mib()
            flood = [flooder.begin("KV/Put", key=b"flood", value=mib) for _ in range(2 * node_limit_mib)]
            wait_for("the flood to arrive", lambda: received_mib() - before >= len(flood))
            neighbour.call("KV/Put", key=b"beside", value=mib)
            assert not any(put.done() for put in flood), "the neighbour had to wait until writes of the flood ended"


def quotas_and_backups_work_on_offloaded_spaces():
    fleet.quorate("space", "update", "s2", "--quota", "1KiB")
    wait_for("the alarm", lambda: fleet.describe("s2").get("alarmed"))
    refused("database space exceeded", Tenant(holders[0].etcd, "s2").call, "KV/Put", key=b"k")
    fleet.quorate("space", "update", "s2", "--quota", "0")
    wait_for("room", lambda: fleet.quorate("alarm", "disarm", "--space", "s2") and Tenant(holders[0].etcd, "s2").call("KV/Put", key=b"k"))
    fleet.quorate("space", "save", "s3", fleet.directory / "s3.snap")
    fleet.quorate("space", "restore", "again", fleet.directory / "s3.snap")
    assert fleet.get("again", "whose") == "s3"
    wait_lent(holders, len(SPACES))


def a_space_is_pinned_to_the_main_thread_while_it_has_a_zookeeper_client():
    port, = free_ports(1)
    fleet.quorate("space", "update", "s4", "--listen-zookeeper", f":{port}")
    wait_lent(holders, len(SPACES))
    client = KazooClient(f"{holders[1].host}:{port}")
    client.start()
    client.create("/here", b"v")
    wait_lent(holders[1:2], len(SPACES) - 1)
    assert client.get("/here")[0] == b"v"
    client.stop()
    client.close()
    wait_lent(holders, len(SPACES))


def offloaded_spaces_survive_paused_killed_and_stopped_nodes():
    for node, how in zip(holders, (signal.SIGSTOP, signal.SIGKILL, signal.SIGTERM)):
        if how == signal.SIGSTOP:
            node.process.send_signal(how)
            time.sleep(2)
            node.process.send_signal(signal.SIGCONT)
        else:
            node.kill(how)
            assert how == signal.SIGKILL or node.process.returncode == 0
            for name in SPACES:
                fleet.put(name, "without", node.name)
            node.start()
        wait_for("it to be back", node.healthy)
        wait_for("it to lend again", lambda: any(lent(node)))
    assert [fleet.get(name, "without", at=holders[2]) for name in SPACES] == [holders[2].name] * len(SPACES)


def transactions_moves_and_deletions_reclaim_offloaded_spaces():
    succeeds("bench", "dtx", "--across", "s0,s1", "--seconds", "2", "--endpoints", holders[0].etcd)
    wait_lent(holders, len(SPACES))
    with load(holders[:1], "dtx --across s0,s1"):
        wait_lent(holders[:1], len(SPACES) - 2)
    wait_lent(holders, len(SPACES))
    fleet.quorate("space", "update", "s5", "--on", "n1,n2,n4")
    fleet.wait_serving("s5", ["n1", "n2", "n4"])
    fleet.quorate("space", "delete", "s4", "--confirm", "s4")
    wait_for("its end", lambda: "s4" not in [space["settings"]["name"] for space in fleet.spaces()])
    for name in ("s0", "s1", "s2", "s3", "s5"):
        copies_agree(name)


if __name__ == "__main__":
    # A request times out after 5 s plus two election timeouts. Under a sanitizer, nodes need longer for a flood.
    election_ms = "15000" if SANITIZER_FLAGS else "1000"
    with for_all_cases(Fleet(4, flags=(*EDGES, "--election-timeout", election_ms))) as fleet, contextlib.ExitStack() as loads:
        holders = fleet.members[:3]
        run([connections_follow_an_offloaded_space_and_return_when_it_is_reclaimed, queued_writes_of_a_stalled_space_do_not_block_an_offloaded_space,
             busy_spaces_are_spread_over_the_worker_threads, offloaded_spaces_serve_keys_watches_leases_and_locks,
             large_responses_reach_a_node_without_a_replica, quotas_and_backups_work_on_offloaded_spaces,
             every_write_of_a_flood_to_an_offloaded_space_succeeds, a_space_is_pinned_to_the_main_thread_while_it_has_a_zookeeper_client,
             offloaded_spaces_survive_paused_killed_and_stopped_nodes, transactions_moves_and_deletions_reclaim_offloaded_spaces])
