#!/usr/bin/env python3
"""Tests what ZooKeeper clients see while members are paused, with `syncLimit` set.

Durations are checked only against lower bounds, so a slow machine cannot fail a test.
"""
import contextlib
import subprocess
import time

from harness.cluster import QUORATE, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, raises, run, same
from sessions_test import resume_on, short_lived, wait_gone

FLAGS = ["--election-timeout", "200ms"]
PAUSE_SECONDS = 1.2  # Without syncLimit, every protocol replaces its leader within four election timeouts.
# With these settings, no test waits long enough for syncLimit to pass.
PATIENT = {"tickTime": 200, "syncLimit": 18_000, "maxSessionTimeout": 600_000}


def write_while_paused(clients, *members):
    """Fails if a connection closes, or if a write that is in flight during the pause fails."""
    with contextlib.ExitStack() as paused:
        for member in members:
            paused.enter_context(member.frozen())
        for client in clients:
            client.send(zk.set_data("/"))
        time.sleep(PAUSE_SECONDS)
    same([client.reply().error for client in clients], [zk.Error.OK] * len(clients))


def paused_members_cause_no_election_but_a_killed_leader_does():
    with Quorate(3, PATIENT, flags=FLAGS) as servers:
        leader, *followers = servers.leader_first()
        clients = [member.connect() for member in servers.members]
        write_while_paused(clients, leader)
        write_while_paused(clients, *followers)
        assert servers.leader() is leader
        leader.kill()
        wait_for("a write under the next leader", lambda: followers[0].connect().ok(zk.set_data("/")))


def leader_that_is_silent_for_sync_limit_is_replaced_and_steps_down_when_it_resumes():
    with Quorate(3, PATIENT | {"syncLimit": 8}, flags=FLAGS) as servers:
        leader, *followers = servers.leader_first()
        client, before_last_message = leader.connect(), time.monotonic()
        client.ok(zk.set_data("/"))
        for follower in followers:
            follower.connect().ok(zk.sync())
        with leader.frozen():
            wait_for("another leader", lambda: any(member.leads() for member in followers))
            assert time.monotonic() - before_last_message >= 1.6, "it was replaced early"
        wait_for("a write through the former leader", lambda: resume_on(client, leader).ok(zk.set_data("/")))


def connection_closes_while_the_leader_is_paused_and_the_pause_does_not_count_against_its_session():
    with Quorate(3, PATIENT, flags=FLAGS) as servers:
        leader, follower, _ = servers.leader_first()
        watcher, client = leader.connect(), short_lived(follower, "/mine", 3000)
        wait_for("the leader to have the session", lambda: watcher.call(zk.exists("/mine")).value)
        with leader.frozen():
            paused = time.monotonic()
            with raises(zk.Closed):
                while True:
                    client.ok(zk.ping())
                    time.sleep(0.05)
            pause_seconds = time.monotonic() - paused
        wait_gone(watcher, "/mine")
        assert time.monotonic() - client.renewed >= 3 + pause_seconds - 0.1, "the pause was counted"


def pause_of_a_spaces_leader_closes_no_connection():
    with Quorate(3, PATIENT, start=False, flags=FLAGS) as servers:
        addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
        for member, address in zip(servers.members, addresses):
            member.start("--listen-zookeeper", f"{member.address},{address}=shop")
        servers.wait_healthy()
        create = [QUORATE, "space", "create", "shop", "--endpoints", servers.endpoints]
        wait_for("a space", lambda: subprocess.run(create, capture_output=True).returncode == 0)
        clients = [wait_for("the space", lambda: zk.Connection(address, timeout_ms=600_000)) for address in addresses]
        for member in servers.members:  # One of them leads the space.
            write_while_paused(clients, member)


if __name__ == "__main__":
    run([paused_members_cause_no_election_but_a_killed_leader_does,
         connection_closes_while_the_leader_is_paused_and_the_pause_does_not_count_against_its_session],
        slow=[leader_that_is_silent_for_sync_limit_is_replaced_and_steps_down_when_it_resumes, pause_of_a_spaces_leader_closes_no_connection])
