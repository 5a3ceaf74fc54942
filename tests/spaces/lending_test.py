#!/usr/bin/python3
"""Busy spaces run on the edges, and are no different there: whatever is asked of them, and whatever happens to their nodes."""
import contextlib
import re
import signal
import subprocess
import time

from fleet import PATIENCE_SECONDS, QUORATE, Fleet, free_ports, run, wait_for
from cluster import SANITIZER_FLAGS  # fleet.py has made its folder known
from kazoo.client import KazooClient
from tenant import EDGES, WORKERS, Tenant, Watch, for_all_cases, refused, settle_in

PROTOCOLS = ("raft", "paxos", "zab")
SPACES = [f"s{number}" for number in range(6)]
EDGE_NAMES = [f"edge-{number + 1}" for number in range(WORKERS)]


@contextlib.contextmanager
def load(nodes, words):
    """For as long as it is needed, whatever becomes of the nodes."""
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


def connections_follow_a_space_out_and_go_back():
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


def busy_spaces_are_spread_over_the_edges():
    """And stay so for the cases that follow. n4 has no copy."""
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


def clients_get_all_that_they_get_at_home():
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


def large_answers_cross_to_a_node_without_a_copy():
    tenant = Tenant(fleet.members[3].etcd, "s1")
    for number in range(8):
        tenant.put(b"large%d" % number, bytes([number]) * (1 << 20))
    assert [kv.value[-1] for kv in tenant.call("KV/Range", key=b"large", range_end=b"largf").kvs] == list(range(8))
    fleet.quorate("snapshot", "save", fleet.directory / "s1.snap", "--space", "s1", at=fleet.members[3])
    wait_lent(holders, len(SPACES))


def a_flood_of_a_lent_space_is_served_whole():
    flooder = Tenant(holders[0].etcd, "s3")
    mib = 20 if SANITIZER_FLAGS else 64  # above the space's share of 16; a sanitized server would let more time out
    flood = [flooder.begin("KV/Put", key=b"flood", value=bytes(1 << 20)) for _ in range(mib)]
    neighbour = Tenant(holders[0].etcd, "s1")
    while not all(put.done() for put in flood):
        neighbour.call("KV/Put", key=b"beside")
    assert len({put.result().header.revision for put in flood}) == len(flood)
    wait_lent(holders, len(SPACES))


def a_flood_holds_up_no_neighbour():
    """The flooded space cannot commit, so its writes stay queued. A write to the lent neighbour must overtake all of them.

    The flooded node's election timeout is long, so that it gives up neither the space's leader nor a write of the flood.
    """
    mib, node_limit_mib = bytes(1 << 20), 32  # the limit is on writes in flight, for all spaces together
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


def a_quota_and_a_backup_reach_them():
    fleet.quorate("space", "update", "s2", "--quota", "1KiB")
    wait_for("the alarm", lambda: fleet.describe("s2").get("alarmed"))
    refused("database space exceeded", Tenant(holders[0].etcd, "s2").call, "KV/Put", key=b"k")
    fleet.quorate("space", "update", "s2", "--quota", "0")
    wait_for("room", lambda: fleet.quorate("alarm", "disarm", "--space", "s2") and Tenant(holders[0].etcd, "s2").call("KV/Put", key=b"k"))
    fleet.quorate("space", "save", "s3", fleet.directory / "s3.snap")
    fleet.quorate("space", "restore", "again", fleet.directory / "s3.snap")
    assert fleet.get("again", "whose") == "s3"
    wait_lent(holders, len(SPACES))


def one_stays_at_home_while_zookeeper_has_a_client_there():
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


def nodes_pause_die_and_stop():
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


def transactions_moves_and_deletions_call_them_home():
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
    election_ms = "15000" if SANITIZER_FLAGS else "1000"  # Requests time out after 5 s and two of these. Sanitized nodes need longer for a flood.
    with for_all_cases(Fleet(4, flags=(*EDGES, "--election-timeout", election_ms))) as fleet, contextlib.ExitStack() as loads:
        holders = fleet.members[:3]
        run([connections_follow_a_space_out_and_go_back, a_flood_holds_up_no_neighbour, busy_spaces_are_spread_over_the_edges,
             clients_get_all_that_they_get_at_home, large_answers_cross_to_a_node_without_a_copy, a_quota_and_a_backup_reach_them,
             a_flood_of_a_lent_space_is_served_whole, one_stays_at_home_while_zookeeper_has_a_client_there,
             nodes_pause_die_and_stop, transactions_moves_and_deletions_call_them_home])
