#!/usr/bin/python3
"""Checks that one client or tenant can neither kill a node with a memory limit, nor take the share of another space."""
import contextlib
import json
import os
import signal
import socket
import ssl

from capacity_test import NO_SPACE, CapacityCluster, add_values, add_znodes, cluster_on_volumes, fill
from harness.capacity import memory_limit
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, SANITIZER_FLAGS, Cluster, CommandFailed, assert_growth_below, free_ports, run, wait_for
from harness.etcd.messages import rpc
from harness.space_client import SpaceClient, open_watch, refused
from harness.suite import Skipped
from harness.work_meter import WorkMeter, read_bytes_of
from harness.zookeeper import wire as zk

PREFIX = {"key": b"k/", "range_end": b"k0"}


@contextlib.contextmanager
def node_with_memory(mib):
    with CapacityCluster(1) as cluster, memory_limit(cluster.members[0], mib):
        cluster.start()
        yield cluster


def watch_of_previous_values_that_exceed_the_memory_is_cancelled_as_compacted():
    with node_with_memory(160) as cluster:
        client = SpaceClient(cluster.members[0].etcd)
        for number in range(200):
            client.put(b"k/%d" % number, os.urandom(1_000_000))
        with_values, without_values = open_watch(client, **PREFIX, prev_kv=True), open_watch(client, **PREFIX)

        revision = client.call("KV/DeleteRange", **PREFIX).header.revision

        assert without_values.revisions_until(revision) == [revision] * 200
        resumed = open_watch(client, **PREFIX, prev_kv=True, start_revision=revision)
        for watch in (with_values, resumed):
            answer = watch.next()
            assert answer.canceled and answer.compact_revision >= revision and not answer.events, answer
        client.put(b"later")


def deletion_whose_previous_values_exceed_the_memory_is_refused():
    with node_with_memory(128) as cluster:
        client = SpaceClient(cluster.members[0].etcd)
        client.put(b"first")
        for first in range(0, 100_000, 125):
            puts = [{"request_put": {"key": b"k/%d" % number, "value": bytes(600)}} for number in range(first, first + 125)]
            wait_for("the puts", lambda puts=puts: client.call("KV/Txn", success=puts))

        refused("delete fewer keys at once", client.call, "KV/DeleteRange", **PREFIX, prev_kv=True)
        refused("delete fewer keys at once", client.call, "KV/Txn", success=[{"request_range": PREFIX}, {"request_put": {"key": b"last"}}])


def oversized_transaction_is_refused_before_it_is_converted():
    with CapacityCluster(1) as cluster:
        cluster.start()
        member = cluster.members[0]
        client = SpaceClient(member.etcd)
        client.put(b"k")
        peak_before = member.resident_bytes(peak=True)

        nested = rpc.RequestOp(request_range={})
        for _ in range(3):
            nested = rpc.RequestOp(request_txn={"success": [nested] * 26})

        for operations in ([rpc.RequestOp(request_range={})] * 300_000, [nested] * 26):
            refused("too many operations", client.call, "KV/Txn", success=operations)

        assert_growth_below(20 << 20, peak_before, member.resident_bytes(peak=True))


def snapshot_just_after_puts_reads_little_more_than_it_sends():
    with CapacityCluster(1) as cluster:
        cluster.start()
        member = cluster.members[0]
        client = SpaceClient(member.etcd)
        client.put(b"k")
        for _ in range(60):
            client.call("KV/Txn", success=[{"request_put": {"key": os.urandom(8), "value": os.urandom(1_000)}} for _ in range(100)])
        read_before = read_bytes_of(member.process.pid)

        sent_bytes = sum(map(len, client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", client.timeout)))

        assert read_bytes_of(member.process.pid) - read_before < 4 * sent_bytes


def leases_count_against_the_quota_of_their_space():
    with CapacityCluster(1) as cluster:
        cluster.start()
        cluster.create("leaky", "--quota", "1MiB")
        leaky = SpaceClient(cluster.members[0].etcd, "leaky")
        leaky.put(b"k")

        def grant_leases():
            for _ in range(40):
                grants = [leaky.call_async("Lease/LeaseGrant", TTL=3_600) for _ in range(500)]
                errors = [grant.exception().details() for grant in grants if grant.exception()]
                if errors:
                    raise CommandFailed(errors[0])

        refused(NO_SPACE, grant_leases)
        SpaceClient(cluster.members[0].etcd).call("Lease/LeaseGrant", TTL=60)


def tenant_that_fills_the_memory_is_refused_while_other_spaces_write():
    with node_with_memory(256) as cluster:
        cluster.put("default", "only", "old")
        cluster.add_space()

        fill(cluster, add_znodes)

        default = SpaceClient(cluster.members[0].etcd)
        for number in range(20):
            default.call("KV/Put", key=b"only", value=b"%d" % number)
        assert add_znodes(cluster)
        wait_for("the doctor to name the tenant", lambda: "tenant" in cluster.doctor())
        memory = {row["space"]: int(row.get("memory_bytes", 0)) for row in json.loads(cluster.quorate("top", "--json").stdout)["spaces"]}
        assert memory["tenant"] > 50 << 20 and memory["default"] < 1 << 20, memory


def tenant_that_fills_the_disk_spares_other_spaces_and_can_be_deleted():
    with cluster_on_volumes(1, 200, "tmpfs") as cluster:
        cluster.add_space()
        accepted = fill(cluster, add_values)
        SpaceClient(cluster.members[0].etcd).call("KV/Put", key=b"before", value=b"new")

        assert "too full for a snapshot" in cluster.quorate("space", "delete", "tenant", "--confirm", "tenant").stdout

        cluster.space = "default"
        for _ in range(accepted // 2):
            wait_for("the disk space to be free", lambda: not add_values(cluster))


def recursive_watchers_share_the_notifications_of_a_closed_session():
    with CapacityCluster(1) as cluster, contextlib.ExitStack() as stack:
        cluster.start()
        member, owner = cluster.members[0], cluster.zookeeper()
        owner.ok(zk.create("/e"))
        paths = [f"/e/{number:0200}" for number in range(2_000)]
        owner.all_ok(zk.create(path, b"", zk.OPEN, zk.EPHEMERAL) for path in paths)
        watchers = [stack.enter_context(cluster.zookeeper()) for _ in range(500)]
        for watcher in watchers:
            watcher.ok(zk.add_watch("/e", zk.WATCH_RECURSIVE))
        peak_before = member.resident_bytes(peak=True)

        with contextlib.suppress(zk.Closed):  # On a busy machine, the request times out before it has been applied.
            owner.close()

        for watcher in (watchers[0], watchers[-1]):
            assert sorted(watcher.event().path for _ in paths) == paths
            assert not watcher.events_so_far()
        assert_growth_below(80 << 20, peak_before, member.resident_bytes(peak=True))


def passwords_of_departed_clients_are_not_checked():
    """Checking them all would take over five minutes, which is longer than the last login waits."""
    with CapacityCluster(1, "--bcrypt-cost", "14") as cluster:
        cluster.start()
        client = SpaceClient(cluster.members[0].etcd)
        client.put(b"k")
        client.call("Auth/UserAdd", "AuthUserAdd", name="root", password="secret")
        client.call("Auth/UserGrantRole", "AuthUserGrantRole", user="root", role="root")
        client.call("Auth/AuthEnable")

        impatient = SpaceClient(cluster.members[0].etcd, timeout=0.5)
        logins = [impatient.call_async("Auth/Authenticate", name="root", password=f"wrong {number}") for number in range(600)]
        assert all(login.exception() for login in logins)

        assert wait_for("a login", lambda: client.call("Auth/Authenticate", name="root", password="secret")).token


def handshakes_that_arrive_together_take_separate_turns():
    if SANITIZER_FLAGS:
        raise Skipped("a sanitizer has its own allocator")

    with Cluster(1, start=False) as cluster, contextlib.ExitStack() as stack:
        member, meter = cluster.members[0], WorkMeter(cluster.directory, counts_heap=True)
        ca, (port,) = Ca(cluster.directory / "tls", "ca"), free_ports(1)
        certificate, key = ca.issue("node")
        member.own_variables, member.also_listens = meter.environment, [f"https://127.0.0.1:{port}"]
        plain_address, member.etcd = member.etcd, f"http://{member.etcd}"
        member.start("--reactors", "0", "--cert-file", certificate, "--key-file", key)
        member.etcd = plain_address
        cluster.wait_healthy()
        context = ssl.create_default_context(cafile=ca.file)
        context.check_hostname = False

        def shake_hands(count):
            member.process.send_signal(signal.SIGSTOP)
            clients = [stack.enter_context(context.wrap_socket(socket.create_connection(("127.0.0.1", port)), do_handshake_on_connect=False))
                       for _ in range(count)]
            for client in clients:
                client.setblocking(False)
                with contextlib.suppress(ssl.SSLWantReadError):
                    client.do_handshake()
            member.process.send_signal(signal.SIGCONT)
            for client in clients:
                client.settimeout(PATIENCE_SECONDS)
                client.do_handshake()

        work = meter.measure(member.process.pid, lambda: shake_hands(200))

        assert work.turn_heap_operations < work.allocations / 3, work


def top_shows_the_cpu_time_of_a_busy_space():
    with CapacityCluster(1) as cluster:
        cluster.start()
        cluster.create("busy")
        busy = SpaceClient(cluster.members[0].etcd, "busy")
        for number in range(200):
            busy.put(b"k/%d" % number)

        def busiest_space():
            for _ in range(50):
                busy.call("KV/Range", **PREFIX)
            rows = json.loads(cluster.quorate("top", "--json").stdout)["spaces"]
            return max(rows, key=lambda row: int(row.get("cpu_microseconds", 0)))["space"]

        wait_for("the busy space to lead", lambda: busiest_space() == "busy")


if __name__ == "__main__":
    run([watch_of_previous_values_that_exceed_the_memory_is_cancelled_as_compacted, deletion_whose_previous_values_exceed_the_memory_is_refused,
         oversized_transaction_is_refused_before_it_is_converted, snapshot_just_after_puts_reads_little_more_than_it_sends,
         leases_count_against_the_quota_of_their_space, tenant_that_fills_the_memory_is_refused_while_other_spaces_write,
         tenant_that_fills_the_disk_spares_other_spaces_and_can_be_deleted, recursive_watchers_share_the_notifications_of_a_closed_session,
         passwords_of_departed_clients_are_not_checked, handshakes_that_arrive_together_take_separate_turns,
         top_shows_the_cpu_time_of_a_busy_space])
