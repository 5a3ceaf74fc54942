#!/usr/bin/env python3
"""Tests members whose newest log segment is truncated, or ends in zeros. They may lack acknowledged writes, so they must not vote."""
import json
import os
import shlex
import shutil
import struct
import subprocess
import time

from doctor_test import wait_finding
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from harness.spaces import SpacesCluster
from harness.suite import named_case

KEYS = [f"key{index:02}" for index in range(20)]
KEPT = 5
UNPROVEN_SECONDS = 0.3  # If only the writes of the last 100 ms are zeroed, they look like unfinished ones.
WRITE_MAGIC, BODY_BYTES_OFFSET, WRITE_HEADER_BYTES = b"QwrT", 8, 48  # See docs/dev/disk-format.md.


def write_keys(cluster, endpoints=None):
    for key in KEYS:
        cluster.etcdctl("put", key, "value", endpoints=endpoints)
        if key == KEYS[KEPT]:
            time.sleep(UNPROVEN_SECONDS)


def read_keys(cluster, member):
    return cluster.etcdctl("get", "key", "--prefix", "--keys-only", endpoints=member.etcd).stdout.split()


def revision(cluster, member):
    return json.loads(cluster.etcdctl("get", "key", "-w", "json", endpoints=member.etcd).stdout)["header"]["revision"]


def truncate_log(member):
    """Cuts the log inside the write of the first key that is to be lost. Returns the segment."""
    segment = member.data_dir / "wal/0000000001.segment"
    os.truncate(segment, segment.read_bytes().index(KEYS[KEPT].encode()))
    shutil.rmtree(member.data_dir / "keyspace")  # It may have been flushed.
    return segment


def zero_log(member):
    """Overwrites what truncate_log would cut off with zeros. The segment keeps its size, and all other files stay as they are."""
    segment = member.data_dir / "wal/0000000001.segment"
    content = segment.read_bytes()
    segment.write_bytes(content[:content.index(KEYS[KEPT].encode())].ljust(len(content), b"\0"))


def tear_a_write(member):
    """Appends the first half of a write, as a power cut does if it interrupts a write that nobody has acknowledged."""
    segment = member.data_dir / "wal/0000000001.segment"
    content = segment.read_bytes()
    last_write = content.rindex(WRITE_MAGIC)
    body_bytes, = struct.unpack_from("<I", content, last_write + BODY_BYTES_OFFSET)
    write = content[last_write:last_write + WRITE_HEADER_BYTES + body_bytes]
    with open(segment, "r+b") as file:
        file.seek(last_write + len(write))
        file.write(write[:len(write) // 2])


def lose_writes_that_only_one_other_member_has(cluster, damage=truncate_log):
    """Returns the damaged, the intact and the lagging member. The intact one stays down, and the others run."""
    damaged, intact, lagging = cluster.members
    cluster.wait_for_locks()
    lagging.kill()
    wait_for("a leader", lambda: cluster.etcdctl("put", "ready", "", endpoints=damaged.etcd))
    write_keys(cluster, damaged.etcd)
    damaged.kill()
    intact.kill()
    damage(damaged)
    damaged.start()
    lagging.start()
    return damaged, intact, lagging


def run_printed(command):
    subprocess.run([QUORATE, *shlex.split(command)[1:]], check=True, timeout=PATIENCE_SECONDS)


def a_truncated_member_does_not_vote_and_is_replaced_once_the_others_have_a_majority(damage=truncate_log):
    with Cluster(3) as cluster:
        damaged, intact, lagging = lose_writes_that_only_one_other_member_has(cluster, damage)
        segment = damaged.data_dir / "wal/0000000001.segment"
        content = segment.read_bytes()
        wait_finding("warning", "replaced", "n1 came back with an older copy of its disk or a truncated log", lagging.etcd)
        assert cluster.etcdctl("put", "a", "b", endpoints=lagging.etcd, check=False).returncode != 0

        damaged.kill()
        damaged.start()
        wait_for("it to wait again", lambda: damaged.log_text().count("waits to be replaced") == 2)
        assert segment.read_bytes() == content

        intact.start()
        cluster.wait_healthy()
        for member in cluster.members:
            assert read_keys(cluster, member) == KEYS, member.name
        assert (damaged.data_dir / "set-back-1/wal" / segment.name).read_bytes() == content


def without_an_intact_majority_the_doctor_names_the_most_complete_replica():
    with Cluster(3) as cluster:
        damaged, _, lagging = lose_writes_that_only_one_other_member_has(cluster)
        wait_finding("warning", "replaced", "n1 came back", lagging.etcd)
        command, = wait_finding("critical", "quorum", "no quorum", lagging.etcd)
        assert command == f"quorate recover --data-dir {damaged.data_dir} --accept-data-loss"

        damaged.kill()
        run_printed(command)
        damaged.start()
        wait_for("the recovered member", damaged.healthy)
        assert read_keys(cluster, damaged) == KEYS[:KEPT]


def the_only_replica_of_a_space_is_restored_from_the_data_that_was_set_aside():
    with SpacesCluster(3) as cluster:
        damaged = cluster.members[0]
        cluster.create("solo", "--on", damaged.name)
        for key in KEYS:
            cluster.put("solo", key, "value")
        damaged.kill()
        truncate_log(damaged)
        damaged.start()

        restore, _ = wait_finding("note", "replaced", "has rejoined as a new member", cluster.endpoints)
        wait_for(restore, lambda: cluster.quorate(*shlex.split(restore.replace("NAME", "solo"))[1:]))
        assert [key for key in KEYS if cluster.get("solo", key)] == KEYS[:KEPT]


def a_lone_server_starts_only_when_the_loss_is_accepted(damage=truncate_log):
    with Cluster(1) as cluster:
        member, = cluster.members
        write_keys(cluster)
        before = revision(cluster, member)
        member.kill()
        damage(member)

        for _ in range(2):
            assert member.start().process.wait(timeout=PATIENCE_SECONDS) > 0
        command = f"quorate recover --accept-data-loss --data-dir {member.data_dir}"
        assert member.log_text().count(command) == 2, member.log_text()

        advised, = wait_finding("critical", "directory", "has a truncated log", member.admin, "--data-dir", member.data_dir)
        assert sorted(advised.split()) == sorted(command.split())

        run_printed(command)
        member.start()
        cluster.wait_healthy()
        assert read_keys(cluster, member) == KEYS[:KEPT]
        assert revision(cluster, member) > before


def killing_all_nodes_needs_no_operator():
    for size in (1, 3):
        with Cluster(size) as cluster:
            ids = [member.status()["id"] for member in cluster.members]
            write_keys(cluster)
            for is_torn in (False, True):
                for member in cluster.members:
                    member.process.kill()
                for member in cluster.members:
                    member.process.wait()
                    if is_torn:
                        tear_a_write(member)
                for member in cluster.members:
                    member.start()
                cluster.wait_healthy()

                for member in cluster.members:
                    assert read_keys(cluster, member) == KEYS, member.name
                    assert "waits to be replaced" not in member.log_text()
                assert [member.status()["id"] for member in cluster.members] == ids
                cluster.etcdctl("put", "after", "the restart")


if __name__ == "__main__":
    run([a_truncated_member_does_not_vote_and_is_replaced_once_the_others_have_a_majority,
         without_an_intact_majority_the_doctor_names_the_most_complete_replica,
         the_only_replica_of_a_space_is_restored_from_the_data_that_was_set_aside, a_lone_server_starts_only_when_the_loss_is_accepted,
         named_case("a_member_with_a_zeroed_log_end_does_not_vote_and_is_replaced",
                    a_truncated_member_does_not_vote_and_is_replaced_once_the_others_have_a_majority, zero_log),
         named_case("a_lone_server_with_a_zeroed_log_end_starts_only_when_the_loss_is_accepted",
                    a_lone_server_starts_only_when_the_loss_is_accepted, zero_log),
         killing_all_nodes_needs_no_operator])
