#!/usr/bin/env python3
"""Tests a member that restarts with an older copy of its data directory.

Such a member has lost votes and entries that it acknowledged. It must stop counting under its old id and rejoin as a new member.
"""
import shutil
import signal
import subprocess

from doctor_test import quorate
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, Member, copy_data_dir, free_ports, run, wait_for
from service_test import MockServiceManager


def roll_back(cluster, member, meanwhile):
    """Copies the member's data directory, runs `meanwhile`, and then restarts the member from the copy."""
    copy = cluster.directory / "copy"
    member.kill(signal.SIGTERM)
    copy_data_dir(member.data_dir, copy)
    member.start()
    wait_for(f"{member.name} to be healthy", member.healthy)
    meanwhile()
    member.kill()
    shutil.rmtree(member.data_dir)
    copy.rename(member.data_dir)
    member.start()


def write(cluster, count, endpoints=None):
    """Retries each put, because a member that was frozen for a copy may have caused an election."""
    for index in range(count):
        wait_for("a put", lambda: cluster.etcdctl("put", f"key{index}", "value", endpoints=endpoints))


def has_rejoined(member, former_id):
    status = member.status()
    return status["reachable"] and status["id"] != former_id and not status["learner"] and member.healthy()


def a_rolled_back_member_rejoins_automatically_as_a_new_voter():
    with Cluster(3) as cluster:
        write(cluster, 3)
        leader = cluster.leader()
        victim, other = (m for m in cluster.members if m is not leader)
        former_id = victim.status()["id"]
        manager = MockServiceManager()
        victim.own_variables = {"NOTIFY_SOCKET": manager.name, "WATCHDOG_USEC": "200000"}
        roll_back(cluster, victim, lambda: write(cluster, 30))
        wait_for("its return", lambda: has_rejoined(victim, former_id))
        pings = manager.receive().count("WATCHDOG=1")
        wait_for("a watchdog ping after the restart inside the process", lambda: manager.receive().count("WATCHDOG=1") > pings)
        assert (victim.data_dir / "set-back-1" / "wal").is_dir()
        assert "was set back" in victim.log_text(), victim.log_text()
        assert any("starts with less than it had said is durable" in m.log_text() for m in (leader, other))
        write(cluster, 2)  # A new member already votes in the first phase of its promotion. Until the second, a quorum needs `other`.
        other.kill()
        write(cluster, 3, endpoints=f"{leader.etcd},{victim.etcd}")
        other.start()
        cluster.wait_healthy()
        cluster.wait_equal_hashes()


def a_rolled_back_member_does_not_count_towards_the_write_quorum():
    with Cluster(3) as cluster:
        write(cluster, 3)
        victim, dead, survivor = cluster.members
        former_id = victim.status()["id"]

        def write_and_lose_one():
            write(cluster, 30)
            dead.kill()
        roll_back(cluster, victim, write_and_lose_one)
        wait_for("the one that is left to say so",
                 lambda: any("nothing is written until another member is back" in error for error in survivor.status()["errors"]))
        assert cluster.etcdctl("put", "a", "b", endpoints=survivor.etcd, check=False).returncode != 0
        saved = cluster.directory / "left.snap"  # An operator may choose to restore from this snapshot.
        subprocess.run([QUORATE, "snapshot", "save", str(saved), "--endpoints", survivor.etcd, "--accept-data-loss"], check=True,
                       timeout=PATIENCE_SECONDS)
        victim.kill()  # After a restart, the member must still know that it was rolled back.
        victim.start()
        wait_for("it to wait", lambda: victim.log_text().count("waits to be replaced") >= 2)
        assert (victim.data_dir / "wal").is_dir() and not (victim.data_dir / "set-back-1").exists()
        dead.start()
        wait_for("its return", lambda: has_rejoined(victim, former_id))
        write(cluster, 3)
        assert not survivor.status()["errors"], survivor.status()


def clone(cluster, member):
    """Returns a stopped second process for `member`, with a copy of its data directory and ports of its own."""
    twin = Member(cluster, cluster.members.index(member), free_ports(3))
    twin.data_dir, twin.log = cluster.directory / f"{member.name}-copy", cluster.directory / f"{member.name}-copy.log"
    twin.own_flags = ("--listen-peer", twin.peer)
    member.process.send_signal(signal.SIGSTOP)  # This makes the copy as consistent as a snapshot of the volume.
    copy_data_dir(member.data_dir, twin.data_dir)
    member.process.send_signal(signal.SIGCONT)
    return twin


def running_copies_displace_no_member_even_when_the_members_restart():
    with Cluster(3) as cluster:
        write(cluster, 3)
        cluster.wait_for_locks()
        ids = [member.status()["id"] for member in cluster.members]
        outdated = clone(cluster, cluster.members[0])
        write(cluster, 10)
        cluster.wait_equal_hashes()
        twins = [outdated, clone(cluster, cluster.members[1])]
        try:
            for twin in twins:
                twin.start()
                wait_for(f"the copy of {twin.name} to be refused", lambda: "waits to be replaced" in twin.log_text())
            assert "do not run it" in quorate(cluster.endpoints, "doctor", "--data-dir", outdated.data_dir).stdout
            for member in cluster.members:
                member.kill()
                member.start()
                cluster.wait_healthy()
            write(cluster, 3)
        finally:
            for twin in twins:
                if twin.process:
                    twin.kill()
        assert [member.status()["id"] for member in cluster.members] == ids
        assert not list(cluster.directory.glob("*/set-back-*"))


run([a_rolled_back_member_rejoins_automatically_as_a_new_voter, a_rolled_back_member_does_not_count_towards_the_write_quorum,
     running_copies_displace_no_member_even_when_the_members_restart])
