#!/usr/bin/env python3
"""Tests that a node serves no wrong data from a diverged replica, an incomplete snapshot, or a deleted space whose name is reused."""
import concurrent.futures
import hashlib
import json
import random
import shutil
import signal
import socket
import struct
import subprocess

import grpc

from harness.checksums import crc32c
from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, copy_data_dir, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64


def stop(members):
    for member in members:
        member.kill(signal.SIGTERM)


def start(cluster, members=None):
    for member in members or cluster.members:
        member.start(*getattr(member, "ports", ()))


def diverge(cluster, space, write):
    """Gives the last node a keyspace from another history, in which write(cluster, "wrong") took the place of write(cluster, "right").
    That keyspace passes its own checksums. The other history begins from a copy of all data directories. Leaves the last node stopped."""
    victim = cluster.members[-1]
    stop(cluster.members)
    for member in cluster.members:
        copy_data_dir(member.data_dir, f"{member.data_dir}.fork")
    start(cluster)
    write(cluster, "wrong")
    cluster.get(space, "any", at=victim)
    victim.kill(signal.SIGTERM)
    shutil.move(victim.data_dir / "keyspace", cluster.directory / "wrong")
    for member in cluster.running():
        member.kill()
    for member in cluster.members:
        shutil.rmtree(member.data_dir)
        shutil.move(f"{member.data_dir}.fork", member.data_dir)
    start(cluster)
    write(cluster, "right")
    for number in range(30):  # The log must reach as far as the foreign keyspace does.
        cluster.put(space, "padding", str(number))
    for _ in range(4 if space else 0):  # The entries of new leaders lengthen the system group's log and leave its state alone.
        leader = cluster.leader()
        successor = next(member for member in cluster.members if member is not leader)
        cluster.etcdctl("move-leader", successor.status()["id"], endpoints=leader.etcd, check=False)
    for name in {space, None}:
        cluster.get(name, "any", at=victim)
    victim.kill(signal.SIGTERM)
    shutil.rmtree(victim.data_dir / "keyspace")
    shutil.move(cluster.directory / "wrong", victim.data_dir / "keyspace")
    return victim


def doctor(cluster):
    return [finding for finding in json.loads(cluster.quorate("doctor", "--json", check=False).stdout)["findings"] if finding["check"] == "diverged"]


def refuses_connections(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) != 0


def consul_put(cluster, value):
    url = f"http://{cluster.members[0].consul}/v1/kv/key"
    wait_for("a put at Consul's port", lambda: subprocess.run(["curl", "-sf", "-XPUT", "-d", value, url], capture_output=True, check=True))


def a_member_that_a_majority_contradicts_is_quarantined_until_it_is_rebuilt():
    with SpacesCluster(3, start=False) as cluster:
        for member in cluster.members:
            member.consul, member.zookeeper = (f"127.0.0.1:{port}" for port in free_ports(2))
            member.ports = ("--listen-consul", member.consul, "--listen-zookeeper", member.zookeeper)
        start(cluster)
        cluster.wait_healthy()
        consul_put(cluster, "first")
        victim = diverge(cluster, None, consul_put)  # Only Consul data differs, so the hash of etcd's keys (HASH@REV) does not show it.
        for _ in range(2):  # The quarantine outlasts a restart.
            start(cluster, [victim])
            wait_for("the quarantine", lambda: victim.metric("quorate_replicas_quarantined") == 1)
            for address in (victim.etcd, victim.consul, victim.zookeeper):
                wait_for(f"{address} to be closed", lambda: refuses_connections(address))
            victim.kill()
        start(cluster, [victim])
        finding, = wait_for("the doctor to name it", lambda: [one for one in doctor(cluster) if "serves no client" in one["what"]])
        assert finding["severity"] == "critical" and finding["member"] == "n3" and "n1 and n2" in finding["what"], finding
        status = cluster.quorate("status", at=cluster.members[0], check=False)
        assert status.returncode == 1 and "space default on n3 has diverged" in status.stderr, status
        through_admin = subprocess.run(["curl", "-s", f"http://{victim.admin}/v3/kv/range", "-d", '{"key":"AA==","serializable":true}'],
                                       capture_output=True, text=True).stdout
        assert "quarantined" in through_admin, through_admin

        for name in "abc":  # The quarantined node could not start their replicas.
            cluster.create(name, "--copies", "1")
            cluster.put(name, "key", "value", at=cluster.members[0])

        # The quarantined node's vote still counts, but the node does not stay leader.
        first, second = cluster.members[:2]
        first.kill()
        cluster.put(None, "with", "its vote", at=second)
        wait_for("the healthy member to lead", lambda: second.metric("quorate_is_leader"))
        start(cluster, [first])

        victim.kill(signal.SIGTERM)
        subprocess.run(finding["mend"][0]["command"], shell=True, check=True)
        start(cluster, [victim])
        cluster.wait_healthy()
        assert subprocess.run(["curl", "-sf", f"http://{victim.consul}/v1/kv/key?raw"], capture_output=True, text=True).stdout == "right"
        wait_for("all to agree", lambda: [member.status().get("state") for member in cluster.members] == ["agrees"] * 3)
        assert not doctor(cluster) and (victim.data_dir / "keyspace.diverged/db").exists()


def a_diverged_replica_of_a_space_is_quarantined_and_its_node_forwards_clients():
    with SpacesCluster(3) as cluster:
        cluster.create("shop")
        victim = diverge(cluster, "shop", lambda cluster, value: cluster.put("shop", "key", value))
        start(cluster, [victim])
        wait_for("the doctor to name it", lambda: any("space shop on n3 has diverged" in one["what"] for one in doctor(cluster)))
        found = wait_for("a read", lambda: cluster.call("kv/range", {"key": b64("key"), "serializable": True}, "shop", victim))
        assert found["kvs"][0]["value"] == b64("right"), found
        assert cluster.describe("shop")["state"] == "degraded"
        cluster.put(None, "default", "is served", at=victim)
        cluster.quorate("space", "update", "shop", "--copies", "2", "--on", "n1,n2")
        cluster.wait_serving("shop", on=["n1", "n2"])
        wait_for("the finding to go with the replica", lambda: not doctor(cluster))


def check_rebuild_of_a_diverged_and_damaged_replica(space):
    def write(cluster, value):
        for key in ("a", "key", "z"):
            cluster.put(space, key, value + random.Random(1).randbytes(100_000).hex())

    with SpacesCluster(3) as cluster:
        if space:
            cluster.create(space)
        victim = diverge(cluster, space, write)
        table = max(victim.data_dir.glob("keyspace/db/*.sst"), key=lambda file: file.stat().st_size)
        data = bytearray(table.read_bytes())
        data[len(data) // 2] ^= 1  # Startup does not read large values.
        table.write_bytes(data)
        start(cluster, [victim])
        assert victim.process.wait(PATIENCE_SECONDS) != 0 and "the keyspace is damaged" in victim.log_text()
        start(cluster, [victim])
        wait_for("all to agree", lambda: [member.status().get("state") for member in cluster.members] == ["agrees"] * 3)
        if space:
            cluster.wait_serving(space, on=["n1", "n2", "n3"])
        assert cluster.get(space, "key", at=victim).startswith("right") and (victim.data_dir / "keyspace.damaged-1/db").exists()


def a_diverged_replica_that_fails_its_own_checksums_is_rebuilt():
    for space in ("shop", None):
        check_rebuild_of_a_diverged_and_damaged_replica(space)


def without_a_majority_a_difference_is_only_reported():
    with SpacesCluster(2) as cluster:
        cluster.put(None, "key", "first")
        victim = diverge(cluster, None, lambda cluster, value: cluster.put(None, "key", value))
        start(cluster, [victim])
        finding, = wait_for("the finding", lambda: doctor(cluster))
        assert finding["severity"] == "critical" and "all still serve" in finding["what"], finding
        for member in cluster.members:
            wait_for("its report", lambda: member.status().get("state") == "differs")
            assert member.metric("quorate_replicas_quarantined") == 0 and member.metric("quorate_replicas_differing") == 1
            cluster.put(None, "still", "served", at=member)


def the_finding_ends_when_the_differing_replica_is_removed():
    with SpacesCluster(2) as cluster:
        cluster.create("shop", "--copies", "2")
        start(cluster, [diverge(cluster, "shop", lambda cluster, value: cluster.put("shop", "key", value))])
        wait_for("the finding", lambda: cluster.members[0].status().get("state") == "differs")
        cluster.quorate("space", "update", "shop", "--copies", "1", "--on", "n1")
        wait_for("the finding to end", lambda: not doctor(cluster))


def with_another_state_hash(snapshot):
    """Returns the snapshot with valid checksums, but with a state hash that does not match its rows (docs/dev/disk-format.md)."""
    data = bytearray(snapshot)
    end = struct.unpack_from("<I", data, 8)[0] - 4
    data[end - 8 - 9 - 1] ^= 1  # The hash ends before the time, which takes nine bytes, and the history id.
    data[end:end + 4] = crc32c(data[:end])
    data[-32:] = hashlib.sha256(data[:-32]).digest()
    return bytes(data)


def a_snapshot_with_a_mismatched_state_hash_is_not_restored():
    with SpacesCluster(1) as cluster:
        cluster.put(None, "key", "value")
        path = cluster.directory / "backup.snap"
        cluster.quorate("snapshot", "save", path)
        path.write_bytes(with_another_state_hash(path.read_bytes()))
        target = cluster.directory / "restored"
        for command in (["restore", path, "--data-dir", target], ["status", path], ["verify", path]):
            done = subprocess.run([QUORATE, "snapshot", *map(str, command)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode != 0 and "state hash" in done.stderr, done
        assert not target.exists()
        done = cluster.quorate("space", "restore", "copy", path, check=False)
        assert done.returncode != 0 and "state hash" in done.stderr, done


def a_snapshot_with_a_mismatched_state_hash_is_not_saved():
    with SpacesCluster(1) as cluster:
        good, target = cluster.directory / "good.snap", cluster.directory / "saved.snap"
        cluster.put(None, "key", "value")
        cluster.quorate("snapshot", "save", good)

        def save_from_a_server_that_sends(snapshot):
            pieces = [snapshot[at:at + 100] for at in range(0, len(snapshot), 100)]
            replies = [b"\x1a" + bytes([len(piece)]) + piece for piece in pieces]  # SnapshotResponse.blob
            methods = {"Snapshot": grpc.unary_stream_rpc_method_handler(lambda request, context: iter(replies))}
            service = grpc.method_handlers_generic_handler("etcdserverpb.Maintenance", methods)
            server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [service])
            address = f"127.0.0.1:{free_ports(1)[0]}"
            server.add_insecure_port(address)
            server.start()
            try:
                return subprocess.run([QUORATE, "snapshot", "save", target, "--endpoints", address], capture_output=True, text=True,
                                      timeout=PATIENCE_SECONDS)
            finally:
                server.stop(None).wait()

        done = save_from_a_server_that_sends(with_another_state_hash(good.read_bytes()))
        assert done.returncode != 0 and "state hash" in done.stderr and not list(cluster.directory.glob("saved*")), done
        done = save_from_a_server_that_sends(good.read_bytes())
        assert done.returncode == 0 and target.read_bytes() == good.read_bytes(), done


def stale_read(cluster, member):
    try:
        return cluster.call("kv/range", {"key": b64("key"), "serializable": True}, "shop", member).get("kvs", [{}])[0].get("value")
    except (CommandFailed, OSError):
        return None


def a_restarted_node_does_not_serve_a_deleted_space_under_its_reused_name():
    with SpacesCluster(5) as cluster:
        first, *others, away = cluster.members
        cluster.create("shop", "--on", "n1,n2,n5")
        cluster.put("shop", "key", "old")
        assert cluster.get("shop", "key", at=away) == "old"
        away.kill(signal.SIGTERM)
        cluster.quorate("space", "delete", "shop", "--confirm", "shop")
        wait_for("the name to be free", lambda: cluster.quorate("space", "create", "shop", "--copies", "1", "--on", "n1"))
        cluster.put("shop", "key", "new", at=first)

        # The restarted node reaches one node that knows of the deletion, but no leader from which it could catch up.
        for member in others:
            member.kill()
        away.start()
        wait_for("the link", lambda: away.metric("quorate_peer_links") == 1)
        for _ in range(2):
            assert stale_read(cluster, away) != b64("old")

        start(cluster, others)
        seen = []
        wait_for("the new space", lambda: seen.append(stale_read(cluster, away)) or seen[-1] == b64("new"))
        assert b64("old") not in seen


if __name__ == "__main__":
    run([a_member_that_a_majority_contradicts_is_quarantined_until_it_is_rebuilt,
         a_diverged_replica_of_a_space_is_quarantined_and_its_node_forwards_clients, without_a_majority_a_difference_is_only_reported,
         a_diverged_replica_that_fails_its_own_checksums_is_rebuilt, the_finding_ends_when_the_differing_replica_is_removed,
         a_snapshot_with_a_mismatched_state_hash_is_not_restored, a_snapshot_with_a_mismatched_state_hash_is_not_saved,
         a_restarted_node_does_not_serve_a_deleted_space_under_its_reused_name])
