#!/usr/bin/env python3
"""Fills servers up to a real memory limit, or until their real volumes are full, and then empties them as the runbook says."""
import base64
import contextlib
import functools
import itertools
import os
import subprocess
import time

from doctor_test import wait_finding
from harness.capacity import fill_file_system, memory_limit, small_file_system
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, free_ports, run, wait_for
from harness.consul import api as consul
from harness.degraded import connect_zookeeper, gateway, http
from harness.spaces import SpacesCluster, b64
from harness.suite import named_case
from harness.zookeeper import wire as zk

LIMIT_MIB = 256
FILE_SYSTEMS = ("ext4", "xfs", "btrfs")
NO_SPACE = "database space exceeded"
DISK_FULL = "the disk is full"
QUOTA_EXCEEDED = -125  # ZooKeeper's error code.


class CapacityCluster(SpacesCluster):
    """Serves all three protocols in `default`, or in `tenant` once add_space has run. The test starts the members."""

    def __init__(self, size, *flags):
        super().__init__(size, start=False, flags=("--election-timeout", "2s", *flags))
        self.space, self.numbers = "default", itertools.count()
        self.zookeeper_port, self.consul_port = free_ports(2)
        for member in self.members:
            member.own_flags = self.listen_flags(member.host)

    def listen_flags(self, host=""):
        return [f"--listen-zookeeper={host}:{self.zookeeper_port}", f"--listen-consul={host}:{self.consul_port}"]

    def start(self):
        for member in self.members:
            member.start()
        self.wait_healthy()

    def add_space(self):
        self.space = "tenant"
        self.zookeeper_port, self.consul_port = free_ports(2)
        self.create(self.space, *self.listen_flags())

    def zookeeper(self):
        return wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{self.zookeeper_port}"))

    def consul(self, *request):
        with consul.Connection(f"127.0.0.1:{self.consul_port}") as connection:
            return connection.call(*request)

    def refusal_of(self, path, body):
        """Returns the error of a request to the gateway, or an empty string if it has succeeded."""
        try:
            self.call(path, body, self.space)
            return ""
        except CommandFailed as error:
            return str(error)

    def doctor(self):
        return self.quorate("doctor", check=False).stdout

    def compact(self):
        revision = self.call("kv/range", {"key": b64("k")}, self.space)["header"]["revision"]
        self.call("kv/compaction", {"revision": revision}, self.space)


# Each of these writes about a megabyte, and returns True if it is refused.

def add_znodes(cluster, value_bytes=10_000):
    with cluster.zookeeper() as session:
        session.call(zk.create("/data"))
        count = 1_000_000 // (value_bytes + 300)
        replies = session.pipeline(zk.create(f"/data/{next(cluster.numbers)}", os.urandom(value_bytes)) for _ in range(count))
        session.close()
    assert {reply.error for reply in replies} <= {0, QUOTA_EXCEEDED}
    return any(reply.error for reply in replies)


def add_key_names(cluster):
    puts = [{"request_put": {"key": b64(f"data/{os.urandom(5_000).hex()}")}} for _ in range(100)]
    return NO_SPACE in cluster.refusal_of("kv/txn", {"success": puts})


def add_consul_keys(cluster):
    answers = [cluster.consul("PUT", f"kv/data/{next(cluster.numbers)}", os.urandom(100_000)) for _ in range(10)]
    return any(NO_SPACE in answer.text or DISK_FULL in answer.text for answer in answers)


def add_values(cluster):
    value = base64.b64encode(os.urandom(250_000)).decode()
    return any(DISK_FULL in cluster.refusal_of("kv/put", {"key": b64(f"data/{next(cluster.numbers)}"), "value": value}) for _ in range(4))


def fill(cluster, add):
    """Returns the megabytes that were accepted. A refusal must last, because caches and buffers may still give way."""
    accepted, refusals = 0, 0
    while refusals < 20:
        is_refused = add(cluster)
        refusals = refusals + 1 if is_refused else 0
        accepted += 0 if is_refused else 1
        assert accepted < 2_000, "the data is never refused"
    return accepted


def delete_znodes(cluster):
    with cluster.zookeeper() as session:
        session.all_ok(zk.delete(f"/data/{name}") for name in session.ok(zk.get_children("/data")))


def delete_keys(cluster):
    cluster.call("kv/deleterange", {"key": b64("data/"), "range_end": b64("data0")}, cluster.space)
    cluster.compact()


def delete_key_names(cluster):
    """As in etcd, a compaction keeps the deletions of its own revision, and so their keys."""
    delete_keys(cluster)
    cluster.put(cluster.space, "later", "v")
    cluster.compact()


def delete_key_names_in_parts(cluster):
    """Each deleted key is copied once more until the next compaction, so all of them at once would not fit."""
    everything = {"key": b64("data/"), "range_end": b64("data0")}
    assert "delete fewer keys at once" in cluster.refusal_of("kv/deleterange", everything)
    for digit in "0123456789abcdef":
        part = {"key": b64(f"data/{digit}"), "range_end": b64(f"data/{digit}~")}
        wait_for("memory for a deletion", lambda part=part: not cluster.refusal_of("kv/deleterange", part))
        cluster.compact()


def delete_consul_keys(cluster):
    assert cluster.consul("DELETE", "kv/data/?recurse").good


def check_that_a_full_cluster_serves(cluster):
    assert "alarms" not in cluster.call("maintenance/alarm", {}, cluster.space)
    lease = cluster.call("lease/grant", {"TTL": 60}, cluster.space)["ID"]
    assert cluster.call("lease/keepalive", {"ID": lease}, cluster.space)["result"]["TTL"] == "60"
    assert cluster.consul("PUT", "session/create", {"TTL": "60s"}).good["ID"]
    assert cluster.get(cluster.space, "before") == "kept"
    with cluster.zookeeper() as session:
        session.ok(zk.exists("/"))


@contextlib.contextmanager
def limited_cluster(size, *flags):
    with CapacityCluster(size, *flags) as cluster, contextlib.ExitStack() as limits:
        for member in cluster.members:
            limits.enter_context(memory_limit(member, LIMIT_MIB))
        cluster.start()
        yield cluster


def check_memory_limit(add, delete, description, in_space):
    with limited_cluster(1) as cluster:
        (member,) = cluster.members
        if in_space:
            cluster.add_space()
        cluster.put(cluster.space, "before", "kept")
        assert fill(cluster, add) > LIMIT_MIB // 8

        assert member.metric("quorate_memory_limit_bytes") == LIMIT_MIB << 20
        wait_for("the doctor's finding", lambda: f"{description} in space {cluster.space}" in cluster.doctor())
        check_that_a_full_cluster_serves(cluster)
        cluster.quorate("snapshot", "save", cluster.directory / "backup.snap", "--space", cluster.space, timeout=120)
        member.kill()
        cluster.start()
        cluster.get(cluster.space, "before")
        check_that_a_full_cluster_serves(cluster)

        delete(cluster)
        wait_for("writes to resume", lambda: not add(cluster))


def full_member_loads_a_snapshot_under_the_same_limit():
    with limited_cluster(3, "--log-keep", "1MiB") as cluster:
        fill(cluster, add_znodes)
        behind = cluster.members[2]
        behind.kill()
        delete_znodes(cluster)
        wait_for("writes to resume", lambda: not add_znodes(cluster))
        fill(cluster, add_znodes)

        behind.start()
        cluster.wait_healthy()
        with cluster.zookeeper() as session, wait_for("a session", lambda: zk.Connection(f"{behind.host}:{cluster.zookeeper_port}")) as other:
            assert other.current(zk.get_all_children_number("/data")).value == session.ok(zk.get_all_children_number("/data"))
        assert "snapshot" in behind.log_text()


def check_catching_up_on_more_log_than_memory(protocol, changes_leader):
    flags = ["--log-keep", "1GiB", "--memory", f"{LIMIT_MIB // 2}MiB", "--election-timeout", "3s"]
    with Cluster(3, protocol, flags=flags) as cluster:
        leader = cluster.leader()
        behind = next(member for member in cluster.members if member is not leader)
        with memory_limit(behind, LIMIT_MIB):
            behind.kill()
            for _ in range(LIMIT_MIB // 16):
                cluster.fill(16, leader.etcd)
            if changes_leader:
                successor = next(member for member in cluster.members if member not in (leader, behind))
                command = [QUORATE, "move-leader", successor.name, "--endpoints", leader.etcd]
                wait_for("a new leader", lambda: subprocess.run(command, capture_output=True, check=True, timeout=PATIENCE_SECONDS))

            behind.start()
            wait_for("the member to catch up", lambda: behind.metric("quorate_revision") == leader.metric("quorate_revision"))
            cluster.wait_equal_hashes()


def without_the_guard_a_full_member_only_alerts():
    for size in (1, 3):
        with CapacityCluster(size, "--memory-guard=false", "--memory", "64MiB") as cluster, memory_limit(cluster.members[0], 2 * LIMIT_MIB):
            cluster.start()
            while not cluster.members[0].metric("quorate_memory_full"):
                assert not any(add_znodes(cluster) for _ in range(2))
            assert not add_znodes(cluster)
            wait_for("the doctor's finding", lambda cluster=cluster: "n1 has no memory left for more data:" in cluster.doctor())


def outgrow(cluster, small, add):
    """Writes through the first member until the data could not fit into the limit of `small`. The other members have enough memory."""
    def write():
        assert not add(cluster), "a write was refused although a majority has memory"
        assert small.process.poll() is None, "the small member was killed"
        return True

    for _ in range(LIMIT_MIB + LIMIT_MIB // 8):
        wait_for("a write", write)


def check_small_member_stays_aside(cluster, small, quiet_space):
    growing_space = cluster.space
    wait_for("another leader", lambda: cluster.describe(growing_space).get("leader") in ("n1", "n2"))
    wait_finding("critical", "memory", small.name, cluster.members[0].etcd)
    value = str(next(cluster.numbers))
    cluster.put(growing_space, "newest", value)

    if growing_space == "default":
        wait_for("the member to step aside", lambda: small.metric("quorate_stepped_aside") and http(f"http://{small.admin}/readyz")[0] == 503)
        wait_for("a refused read", lambda: "etcdserver: no leader" in gateway(small, "kv/range", {"key": b64("newest")})[1])
    else:
        wait_for("the member to serve default", lambda: http(f"http://{small.admin}/readyz")[0] == 200)
        assert not small.metric("quorate_stepped_aside")
        assert cluster.get(growing_space, "newest", small) == value
        cluster.put(growing_space, "forwarded", "v", small)
        connect_zookeeper(f"{small.host}:{cluster.zookeeper_port}").close()

    cluster.put(quiet_space, "newest", value, small)
    assert cluster.get(quiet_space, "newest", small) == value
    assert small.process.poll() is None


def check_one_small_member(add, delete, in_space, remedy):
    with CapacityCluster(3) as cluster, memory_limit(cluster.members[2], LIMIT_MIB) as set_limit:
        small = cluster.members[2]
        cluster.start()
        quiet_space = "default" if in_space else "quiet"
        if in_space:
            cluster.add_space()
        else:
            cluster.create(quiet_space)
        move_leader = ("space", "move", cluster.space, "--leader", "--to", small.name) if in_space else ("move-leader", small.name)
        wait_for("the small member to lead", lambda: cluster.quorate(*move_leader))

        outgrow(cluster, small, add)
        check_small_member_stays_aside(cluster, small, quiet_space)
        assert cluster.quorate(*move_leader, check=False, timeout=10).returncode != 0
        small.kill()
        small.start()
        check_small_member_stays_aside(cluster, small, quiet_space)

        if remedy == "more_memory":
            set_limit(8 * LIMIT_MIB)
        else:
            delete(cluster)
        wait_for("the member to return", lambda: not small.metric("quorate_memory_full") and http(f"http://{small.admin}/readyz")[0] == 200)
        wait_for("the member to lead again", lambda: cluster.quorate(*move_leader))
        cluster.put(cluster.space, "newest", "after", small)
        assert cluster.get(cluster.space, "newest", small) == "after"


def small_member_cases():
    kinds = {"znodes": (add_znodes, delete_znodes), "keys": (add_key_names, delete_key_names)}
    for kind, space, remedy in itertools.product(kinds, ("default", "a_space"), ("more_memory", "a_deletion")):
        yield named_case(f"one_small_member_steps_aside_from_{kind}_in_{space}_until_{remedy}", check_one_small_member, *kinds[kind],
                         space != "default", remedy)


@contextlib.contextmanager
def cluster_on_volumes(size, mib, kind):
    with CapacityCluster(size) as cluster, contextlib.ExitStack() as volumes:
        for member in cluster.members:
            volumes.enter_context(small_file_system(member.data_dir, mib, kind))
            member.data_dir /= "data"
        cluster.start()
        for member in cluster.members:
            volumes.callback(member.kill)  # Before its volume disappears.
        cluster.put("default", "before", "kept")
        yield cluster


def check_full_volumes(size, kind, mib, add, delete):
    with cluster_on_volumes(size, mib, kind) as cluster:
        accepted = fill(cluster, add)
        wait_for("the doctor's finding", lambda: "apart from a reserve for deletions" in cluster.doctor())
        for member in cluster.members:
            member.kill()
        cluster.start()
        check_that_a_full_cluster_serves(cluster)

        delete(cluster)
        for _ in range(accepted // 2):
            wait_for("writes to resume", lambda: not add(cluster))
        assert cluster.get("default", "before") == "kept"


def check_volume_that_another_program_has_filled(kind):
    with cluster_on_volumes(1, 400, kind) as cluster:
        (member,) = cluster.members
        for _ in range(3):
            fill_file_system(member.data_dir.parent)
            put = {"key": b64("k"), "value": base64.b64encode(os.urandom(250_000)).decode()}
            assert DISK_FULL in wait_for("a refusal", functools.partial(cluster.refusal_of, "kv/put", put))
            member.kill()
            member.start()
            assert cluster.get("default", "before") == "kept"
        (member.data_dir.parent / "filler").unlink()
        cluster.put("default", "after", "kept")


def sessions_still_open_after_another_program_has_taken_the_reserve():
    with cluster_on_volumes(1, 150, "tmpfs") as cluster:
        (member,) = cluster.members
        fill_file_system(member.data_dir.parent)
        wait_for("the member to notice", lambda: member.metric("quorate_disk_full"))
        for _ in range(10):  # The member decides once a second whether to flush.
            zk.Connection(f"127.0.0.1:{cluster.zookeeper_port}").close()
            time.sleep(0.3)


def consul_restore_that_exceeds_the_quota_leaves_nothing_behind():
    with CapacityCluster(1) as source, CapacityCluster(1, "--quota-backend-bytes", "3000000") as target:
        for cluster in (source, target):
            cluster.start()
        for _ in range(6):
            add_consul_keys(source)
        refusal = target.consul("PUT", "snapshot", source.consul("GET", "snapshot").body)
        assert NO_SPACE in refusal.text

        assert "alarms" not in target.call("maintenance/alarm")
        assert target.consul("GET", "kv/?keys").good == []
        wait_for("the staged parts to be gone", lambda: int(target.call("maintenance/status")["dbSize"]) < 100_000)
        assert target.consul("PUT", "kv/a", "v").good
        target.call("kv/put", {"key": b64("k")})


if __name__ == "__main__":
    add_small_znodes = functools.partial(add_znodes, value_bytes=100)
    small_member_in_ci, *other_small_members = small_member_cases()
    run([named_case("znodes_are_refused_before_the_memory_limit", check_memory_limit, add_znodes, delete_znodes, "znodes", False),
         named_case("three_full_volumes_are_emptied", check_full_volumes, 3, "tmpfs", 150, add_values, delete_keys),
         sessions_still_open_after_another_program_has_taken_the_reserve, consul_restore_that_exceeds_the_quota_leaves_nothing_behind,
         small_member_in_ci],
        slow=[*other_small_members, full_member_loads_a_snapshot_under_the_same_limit, without_the_guard_a_full_member_only_alerts,
              *(named_case(f"{protocol}_member_catches_up_with_{leader}_leader_within_its_limit", check_catching_up_on_more_log_than_memory,
                           protocol, leader == "a_new") for protocol in ("raft", "paxos", "zab") for leader in ("the_same", "a_new")),
              named_case("small_znodes_in_a_space_are_refused", check_memory_limit, add_small_znodes, delete_znodes, "znodes", True),
              named_case("key_names_are_refused", check_memory_limit, add_key_names, delete_key_names_in_parts, "and history", False),
              named_case("consul_keys_are_refused", check_memory_limit, add_consul_keys, delete_consul_keys, "Consul's data", False),
              named_case("volumes_full_of_znodes_are_emptied", check_full_volumes, 3, "tmpfs", 150, add_znodes, delete_znodes),
              named_case("volume_full_of_consul_keys_is_emptied", check_full_volumes, 1, "tmpfs", 300, add_consul_keys, delete_consul_keys),
              *(named_case(f"full_{kind}_is_emptied", check_full_volumes, 1, kind, 400, add_values, delete_keys) for kind in FILE_SYSTEMS),
              *(named_case(f"{kind}_that_another_program_has_filled_refuses_cleanly", check_volume_that_another_program_has_filled, kind)
                for kind in FILE_SYSTEMS)])
