#!/usr/bin/python3
"""Tests members that are alive but cannot work, because their disks hang or are full, or because they are partly cut off.

Usage: degraded_test.py [--slow | case...]
"""
import contextlib
import json
import os
import signal
import subprocess
import time

from harness.capacity import fill_file_system, small_file_system
from harness.cluster import QUORATE, run, wait_for
from harness.consul import api as consul
from harness.degraded import (SPACE, SPACES, FaultyCluster, LiveSessions, call_consul, check_abandoned_sessions_expire, connect_zookeeper,
                              fill_disk, freeze_volume, gateway, hang_flushes, hang_syncs, http)
from harness.sites import SitesCluster
from harness.space_client import WITH_WORKERS, SpaceClient, Watch, open_watch, refused
from harness.spaces import b64
from harness.zookeeper import wire as zk

LARGE = 500_000  # A full disk and a hung flush are noticed only after some megabytes.
SMALL_MEMORY = ("--memory", "64MiB")
PUT = {"key": b64("k"), "value": b64("v")}


class AttachedClients:
    """Clients of all three protocols that wait for a change at one member."""

    def __init__(self, cluster, member):
        self.cluster, self.member = cluster, member
        self.watch_with_leader = open_watch(SpaceClient(member.etcd), key=b"k")
        self.plain_watch = Watch(SpaceClient(member.etcd), needs_leader=False, key=b"k")
        self.space_watch = open_watch(SpaceClient(member.etcd, SPACE), key=b"k")
        self.zookeeper = [connect_zookeeper(cluster.zookeeper_address(member, space)) for space in SPACES]
        call_consul(member.consul, "PUT", "kv/k", "v")
        index = call_consul(member.consul, "GET", "kv/k").index
        self.blocking_query = consul.Connection(member.consul).send("GET", f"kv/k?index={index}&wait=10m")

    def check_sent_away(self, writer):
        member = self.member
        refused("etcdserver: no leader", self.watch_with_leader.next)
        refused("this member is degraded", self.plain_watch.next)
        refused("this member is degraded", Watch, SpaceClient(member.etcd), needs_leader=False, key=b"k")
        for path, headers in (("kv/put", {}), ("kv/range", {}), ("kv/put", {"Grpc-Metadata-Hasleader": "true"})):
            status, text = gateway(member, path, PUT if path == "kv/put" else {"key": PUT["key"]}, headers)
            assert status == 503 and json.loads(text)["message"] == "etcdserver: no leader", (path, text)
            assert json.loads(text)["may_have_happened"] is False, (path, text)
        for connection in self.zookeeper:
            with contextlib.suppress(zk.Closed):
                raise AssertionError(f"a ZooKeeper connection stays open: {connection.receive()}")
        assert "not currently serving" in zk.word(member.zookeeper, "srvr")
        assert self.blocking_query.receive().text.strip() == "No cluster leader"
        stale = call_consul(member.consul, "GET", "kv/k?stale")
        assert stale.headers["x-consul-knownleader"] == "false", stale
        wait_for("a last contact", lambda: call_consul(member.consul, "GET", "kv/k?stale").headers["x-consul-lastcontact"] != "0")

        # The clients of a space may stay, because the member forwards their requests to a healthy replica.
        revision = int(self.cluster.put(SPACE, "k", "written elsewhere", writer)["header"]["revision"])
        assert self.space_watch.revisions_until(revision)[-1] == revision
        self.cluster.put(SPACE, "k", "forwarded", member)
        with connect_zookeeper(self.cluster.zookeeper_address(member, SPACE)) as relayed:
            relayed.ok(zk.create("/relayed"))
        assert call_consul(self.cluster.consul_address(member, SPACE), "PUT", "kv/relayed", "v").good


def check_reports_fault(cluster, member, description):
    for path, expected in (("readyz", 503), ("health", 503), ("livez", 200), ("status.json", 200)):
        assert http(f"http://{member.admin}/{path}")[0] == expected, path
    assert member.metric("quorate_degraded") == 1
    for at in (member, cluster.others(member)[0]):
        findings = wait_for("the doctor's finding", lambda: (found := cluster.findings(at)) and ("degraded", member.name) in found and found)
        assert description in findings["degraded", member.name], findings
        assert not {"quorum", "behind", "spaces"} & {check for check, _ in findings}, findings
    assert description in http(f"http://{member.admin}/status.json")[1]
    assert member.name in cluster.quorate("member", "list", at=member, timeout=1).stdout
    assert "answers, but is degraded" in cluster.quorate("kv", "get", "k", at=member, check=False, timeout=1).stderr
    assert "is degraded" in gateway(member, "maintenance/snapshot", {})[1]
    assert member.log_text().count("this node is degraded because") == 1


def check_returns(cluster, member):
    wait_for("the member to be ready", lambda: http(f"http://{member.admin}/readyz")[0] == 200 and not member.metric("quorate_degraded"))
    assert "no longer degraded" in member.log_text()
    for space in SPACES:
        cluster.put(space, "k", "back", member)
    connect_zookeeper(member.zookeeper).close()
    wait_for("the replica to serve", lambda: cluster.role_of(member, member) in ("leader", "follower"))
    cluster.wait_equal_hashes()


def check_lasting_fault(cluster, role, inject, description, value_bytes, heal=lambda member: member.faults.heal()):
    victim, healthy, _ = cluster.members
    cluster.make_leader(victim if role == "leader" else healthy)
    clients = AttachedClients(cluster, victim)
    with LiveSessions(cluster, cluster.members) as live:
        inject(victim)
        cluster.wait_until_aside(victim, value_bytes=value_bytes)
        cluster.wait_for_other_leaders(victim)
        clients.check_sent_away(healthy)
        check_reports_fault(cluster, victim, description)
        assert cluster.role_of(victim, healthy) == "degraded"
        assert "bad leader transferee" in cluster.quorate("move-leader", victim.name, at=cluster.leaders(healthy)[0], check=False).stderr
        check_abandoned_sessions_expire(cluster, healthy)
        cluster.quorate("snapshot", "save", cluster.directory / "backup")  # The first endpoint is the victim.
        live.check(healthy)
    heal(victim)
    check_returns(cluster, victim)


def lasting_fault(name, role, *fault, flags=()):
    def test():
        with FaultyCluster(flags=flags) as cluster:
            check_lasting_fault(cluster, role, *fault)
    test.__name__ = f"{name}_on_a_{role}_moves_its_leaderships_and_clients_until_it_ends"
    return test


OVERDUE, FULL, STANDSTILL = "log is overdue", "its disk is full", "keeps it from applying"
QUICK_FAULTS = [
    lasting_fault("a_hung_sync", "leader", hang_syncs, OVERDUE, 1),
    lasting_fault("a_frozen_volume", "follower", freeze_volume, OVERDUE, 1, flags=WITH_WORKERS),
    lasting_fault("a_full_disk", "leader", fill_disk, FULL, LARGE),
]
SLOW_FAULTS = [
    lasting_fault("a_hung_sync", "follower", hang_syncs, OVERDUE, 1),
    lasting_fault("a_frozen_volume", "leader", freeze_volume, OVERDUE, 1),
    lasting_fault("a_full_disk", "follower", fill_disk, FULL, LARGE, flags=WITH_WORKERS),
    lasting_fault("a_hung_flush", "leader", hang_flushes, STANDSTILL, LARGE, flags=SMALL_MEMORY),
    lasting_fault("a_hung_flush", "follower", hang_flushes, STANDSTILL, LARGE, flags=SMALL_MEMORY),
]


def a_really_full_file_system_moves_the_leaderships_and_clients_until_space_is_freed():
    cluster = FaultyCluster()
    volume = cluster.directory.with_name(cluster.directory.name + "-volume")
    cluster.members[0].data_dir = volume / "data"
    with small_file_system(volume, 200), cluster:
        check_lasting_fault(cluster, "leader", lambda _: fill_file_system(volume), FULL, LARGE, lambda _: os.remove(volume / "filler"))
    volume.rmdir()


@contextlib.contextmanager
def nothing_moves(cluster, leader, fault_seconds, heal):
    """Keeps the fault that the body begins up for that long. Checks that it moves no leader and sends no client away."""
    terms = cluster.terms(leader)
    watch = open_watch(SpaceClient(leader.etcd), key=b"k")
    yield
    end = time.monotonic() + fault_seconds
    while time.monotonic() < end:
        assert not any(member.metric("quorate_stepped_aside") for member in cluster.running())
        assert gateway(leader, "kv/range", {"key": b64("k"), "serializable": True})[0] == 200
        time.sleep(0.1)
    heal()
    revision = int(cluster.put("default", "k", "after", leader)["header"]["revision"])
    assert watch.revisions_until(revision)[-1] == revision
    wait_for("all members to recover", lambda: not any(member.metric("quorate_degraded") for member in cluster.running()))
    assert cluster.terms(leader) == terms


def check_fault_of_all_disks(cluster, inject, heal, value_bytes):
    leader = cluster.members[0]
    cluster.make_leader(leader)
    with LiveSessions(cluster, cluster.members) as live:
        with nothing_moves(cluster, leader, LiveSessions.TTL_SECONDS + 2, heal):
            inject()
            cluster.write_until("the leader to notice", lambda: leader.metric("quorate_degraded"), leader, value_bytes)
        check_abandoned_sessions_expire(cluster, leader)  # A live session that had run out would end before these.
        live.check(leader)


def all_disks(name, zones, inject, value_bytes, space_flags=()):
    def test():
        with FaultyCluster(zones, space_flags) as cluster:
            check_fault_of_all_disks(cluster, lambda: [inject(member) for member in cluster.members],
                                     lambda: [member.faults.heal() for member in cluster.members], value_bytes)
    test.__name__ = f"{name}_moves_nothing_and_expires_no_live_session"
    return test


QUICK_SHARED_FAULTS = [
    all_disks("a_hang_of_all_disks", "aaa", hang_syncs, 1),
    all_disks("a_full_disk_of_a_lone_server", "a", fill_disk, LARGE, ("--copies", "1")),
]
SLOW_SHARED_FAULTS = [
    all_disks("a_hang_of_a_lone_server", "a", freeze_volume, 1, ("--copies", "1")),
    all_disks("slowness_of_all_disks", "aaa", lambda member: member.faults.block("sync", "/wal/", 1300), 1),
]


def a_really_full_file_system_that_all_members_share_moves_nothing():
    cluster = FaultyCluster()
    volume = cluster.directory.with_name(cluster.directory.name + "-volume")
    for member in cluster.members:
        member.data_dir = volume / member.name
    with small_file_system(volume, 400), cluster:
        check_fault_of_all_disks(cluster, lambda: fill_file_system(volume), lambda: os.remove(volume / "filler"), LARGE)
    volume.rmdir()


def stalls_below_the_timeout_move_nothing():
    with FaultyCluster(flags=("--disk-stall-timeout", "3s")) as cluster:
        leader = cluster.members[0]
        cluster.make_leader(leader)
        with nothing_moves(cluster, leader, 0, leader.faults.heal):
            leader.faults.block("sync", "/wal/", 1200)
            for space in SPACES * 2:
                cluster.call("kv/put", PUT, space, leader)
        assert "degraded" not in leader.log_text()


def nodes_without_a_replica_leave_degraded_nodes_which_get_no_new_replica():
    with FaultyCluster("aaaaa", ("--on", "n1,n2,n3")) as cluster:
        victim, forwarder, other_victim = cluster.node("n1"), cluster.node("n4"), cluster.node("n5")
        cluster.make_leader(victim)
        cluster.put(SPACE, "k", "before", forwarder)
        cluster.quorate("space", "create", "alone", "--copies", "1", "--on", "n5")
        cluster.put("alone", "k", "only here", other_victim)
        watch = open_watch(SpaceClient(forwarder.etcd, SPACE), key=b"k")
        for member in (victim, other_victim):
            hang_syncs(member)
        cluster.wait_until_aside(victim, other_victim)
        revision = int(cluster.put(SPACE, "k", "after", forwarder)["header"]["revision"])
        assert watch.revisions_until(revision)[-1] == revision
        check_abandoned_sessions_expire(cluster, forwarder)
        assert cluster.get("alone", "k", forwarder) == "only here"
        cluster.quorate("space", "create", "new", at=forwarder)
        copies = cluster.call("spaces/describe", {"name": "new"}, at=forwarder)["space"]["copies"]
        assert [copy["node"] for copy in copies] == ["n2", "n3", "n4"], copies
        assert "is degraded" in cluster.quorate("space", "move", "new", "--from", "n2", "--to", "n1", at=forwarder, check=False).stderr


def a_degraded_member_serves_again_when_another_dies_and_is_elected_last():
    with FaultyCluster() as cluster:
        full, leader, healthy = cluster.members
        cluster.make_leader(leader)
        fill_disk(full)
        cluster.wait_until_aside(full, value_bytes=LARGE)
        for how in (signal.SIGTERM, signal.SIGKILL):
            leader.kill(how)
            wait_for("the full member to serve reads", lambda: gateway(full, "kv/range", {"key": b64("k")})[0] == 200)
            for space in SPACES:
                cluster.put(space, "k", "with one member dead", healthy)
            assert cluster.leaders(healthy) == [healthy, healthy]
            cluster.start(leader)
            wait_for("the full member to step aside again", lambda: full.metric("quorate_stepped_aside"))
            wait_for("the restarted member", leader.healthy)
            leader, healthy = healthy, leader
            cluster.wait_for_other_leaders(full)


def a_tie_breaker_keeps_leading_while_the_preferred_nodes_are_degraded():
    with FaultyCluster("aabbt", ("--leader-zones", "a", "--on", "n1,n3,n5")) as cluster:
        preferred, second, tie_breaker = cluster.node("n1"), cluster.node("n3"), cluster.node("n5")
        wait_for("the preferred zone to lead", lambda: cluster.leaders()[1] is preferred)
        fill_disk(preferred)
        cluster.wait_until_aside(preferred, value_bytes=LARGE)
        wait_for("the other site to lead", lambda: cluster.leaders(tie_breaker)[1] is second)
        fill_disk(second)
        cluster.wait_until_aside(second, preferred, value_bytes=LARGE)
        second.kill(signal.SIGTERM)
        cluster.start(second)
        wait_for("the restarted member to be degraded", lambda: second.metric("quorate_stepped_aside"))
        wait_for("the tie-breaker to lead", lambda: cluster.leaders(tie_breaker)[1] is tie_breaker)
        for _ in range(30):
            cluster.call("kv/put", PUT, SPACE, tie_breaker)
            time.sleep(0.1)
        preferred.faults.heal()
        wait_for("the preferred zone to lead again", lambda: cluster.leaders(tie_breaker)[1] is preferred)


def a_frozen_member_that_falls_behind_the_log_keeps_answering_probes():
    with FaultyCluster(flags=("--log-keep", "1MiB", *SMALL_MEMORY)) as cluster:
        victim, leader, _ = cluster.members
        cluster.make_leader(leader)
        freeze_volume(victim)
        cluster.wait_until_aside(victim)
        cluster.fill(48, leader.etcd)
        if cluster.protocol != "zab":  # Zab offers a snapshot only after the follower has synced a promise.
            cluster.write_until("a refused snapshot", lambda: "the disk hangs" in leader.log_text(), leader, LARGE)
        assert http(f"http://{victim.admin}/livez")[0] == 200
        victim.faults.heal()
        check_returns(cluster, victim)


def a_volume_that_freezes_under_a_snapshot_and_the_log_file_stops_no_probe():
    cluster = FaultyCluster(flags=("--log-keep", "1MiB", "--snapshot-rate", "8MiB", *SMALL_MEMORY))
    victim, leader, _ = cluster.members
    with cluster:
        cluster.make_leader(leader)
        victim.kill()
        cluster.fill(48, leader.etcd)
        victim.own_flags += ("--log-outputs", f"stderr,{victim.data_dir}/server.log")
        cluster.start(victim)
        wait_for("a snapshot", lambda: "receiving a snapshot" in victim.log_text())
        freeze_volume(victim)
        cluster.wait_until_aside(victim)
        assert http(f"http://{victim.admin}/livez")[0] == 200
        victim.faults.heal()
        check_returns(cluster, victim)


def commands_with_a_user_leave_a_degraded_first_endpoint():
    with FaultyCluster() as cluster:
        victim, healthy, _ = cluster.members
        cluster.make_leader(victim)
        cluster.etcdctl("user", "add", "root:secret")
        cluster.etcdctl("auth", "enable")
        root = ("--user", "root:secret")
        lease = cluster.quorate("lease", "grant", "6", *root).stdout.split()[1]
        with subprocess.Popen([QUORATE, "lease", "keep-alive", lease, *root, "--endpoints", cluster.endpoints], stdout=subprocess.PIPE) as renewer:
            try:
                renewer.stdout.readline()
                hang_syncs(victim)
                cluster.quorate("put", "k", "v", *root, at=healthy)
                wait_for("the victim to step aside", lambda: victim.metric("quorate_stepped_aside"))
                assert all(renewer.stdout.readline() for _ in range(4)), "the renewals have ended"
            finally:
                renewer.kill()
        for command in (("put", "k", "v"), ("get", "k"), ("locks", "list"), ("alarm", "list"), ("space", "list"), ("space", "create", "new"),
                        ("member", "list"), ("member", "replace", victim.name)):
            assert "stale" not in cluster.quorate(*command, *root).stderr, command


def a_standby_that_is_cut_off_forgets_its_leader():
    with SitesCluster("aaa", flags=("--zookeeper", "readonlymode.enabled=true")) as cluster:
        standby = cluster.add("b", "standby")
        watch = open_watch(SpaceClient(standby.etcd), key=b"k")
        call_consul(standby.consul, "PUT", "kv/k", "v")
        for member in cluster.in_zone("a")[1:]:
            member.process.send_signal(signal.SIGSTOP)
        refused("etcdserver: no leader", watch.next)
        assert call_consul(standby.consul, "GET", "kv/k?stale").headers["x-consul-lastcontact"] != "0"
        wait_for("ZooKeeper's read-only mode", lambda: zk.word(standby.zookeeper, "isro") == "ro")
        wait_for("the doctor to miss the quorum", lambda: "nobody leads" in cluster.quorate("doctor", at=standby, check=False, timeout=1).stdout)
        cluster.quorate("standby", "promote", "--confirm", standby.name, at=standby)


def the_only_member_that_reaches_a_majority_is_elected():
    with SitesCluster("abcde", round_trip_ms=2) as cluster:
        hub = cluster.members[0]
        wait_for("another leader", lambda: cluster.quorate("move-leader", "n5") and cluster.leader() is not hub)
        cluster.put("default", "k", "before", hub)
        cluster.cut(*(first + second for first in "bcde" for second in "bcde" if first < second))
        wait_for("the hub to lead", lambda: hub.metric("quorate_is_leader"))
        for member in cluster.members:
            cluster.put("default", "k", "after", member)


if __name__ == "__main__":
    run([*QUICK_FAULTS, *QUICK_SHARED_FAULTS, nodes_without_a_replica_leave_degraded_nodes_which_get_no_new_replica,
         a_degraded_member_serves_again_when_another_dies_and_is_elected_last, a_standby_that_is_cut_off_forgets_its_leader,
         the_only_member_that_reaches_a_majority_is_elected, commands_with_a_user_leave_a_degraded_first_endpoint],
        slow=[*SLOW_FAULTS, *SLOW_SHARED_FAULTS, stalls_below_the_timeout_move_nothing,
              a_really_full_file_system_moves_the_leaderships_and_clients_until_space_is_freed,
              a_really_full_file_system_that_all_members_share_moves_nothing,
              a_tie_breaker_keeps_leading_while_the_preferred_nodes_are_degraded,
              a_frozen_member_that_falls_behind_the_log_keeps_answering_probes,
              a_volume_that_freezes_under_a_snapshot_and_the_log_file_stops_no_probe])
