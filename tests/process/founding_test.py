#!/usr/bin/env python3
"""Tests how a history begins: the level of a new cluster, the revision after a restore, and who may found or join a cluster.

Usage: founding_test.py [case...]
"""
import hashlib
import json
import shutil
import struct
import time
import urllib.request

from commands import member_field, quorate, quorate_ok, wait_for_log
from harness.checksums import crc32c
from harness.cluster import PATIENCE_SECONDS, Cluster, Member, free_ports, run, wait_for
from harness.formats.etcd_state import feature_level, newest_level, rows, varint
from harness.sites import consul
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk

SPACES = ("default", "tenant")
FLOOR = 12


def watch(member, space, **fields):
    """Returns the open response to a watch of the key `k`, which has one line for each message."""
    body = json.dumps({"create_request": {"key": b64("k"), **fields}}).encode()
    request = urllib.request.Request(f"http://{member.etcd}/v3/watch", body, {"quorate-space": space})
    return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS)


def next_message(stream):
    return json.loads(stream.readline())["result"]


def history_of(cluster, space, member):
    wait_for(f"{space} to serve", lambda: cluster.call("kv/range", {"key": b64("k")}, space, member))
    with watch(member, space, report_history=True) as stream:
        return int(next_message(stream).get("history_id", 0))


def level_of(cluster, space):
    file = cluster.directory / f"{space}.snap"
    cluster.quorate("snapshot", "save", file, "--space", space)
    return feature_level(rows(file.read_bytes()))


def restore(cluster, file, members=None, *flags):
    """Stops the members, and gives them restored directories. Like the guide, it passes no --cluster-token."""
    founders = ",".join(f"{member.name}={member.peer}" for member in cluster.members)
    for member in members or cluster.members:
        member.kill()
        shutil.rmtree(member.data_dir)
        done = quorate("snapshot", "restore", file, "--name", member.name, "--data-dir", member.data_dir, "--protocol", cluster.protocol,
                       "--initial-cluster", founders, *flags)
        assert done.returncode == 0 and "warning" not in done.stderr, done


def start(cluster, members=None):
    for member in members or cluster.members:
        member.start()
    for member in members or cluster.members:
        wait_for(f"{member.name} to be healthy", member.healthy)


def a_majority_of_the_founders_has_every_feature_at_once():
    for flags, level in (((), newest_level()), (("--feature-level-max", str(FLOOR)), FLOOR)):
        with SpacesCluster(3, start=False, flags=flags) as cluster:
            start(cluster, cluster.members[:2])
            cluster.quorate("user", "add", "app:secret")
            cluster.call("locks/acquire", {"name": "l", "ttl_ms": 1000})
            wait_for("the names of the nodes", lambda: cluster.quorate("space", "create", "tenant", "--on", "n1"))
            cluster.call("locks/acquire", {"name": "l", "ttl_ms": 1000}, "tenant")
            assert [level_of(cluster, space) for space in SPACES] == [level, level]

            # n2 has no replica of the space, so it learns the id from n1.
            ids = [{history_of(cluster, space, member) for member in cluster.members[:2]} for space in SPACES]
            assert ids == [{0}, {0}] if level == FLOOR else len(ids[0] | ids[1]) == 2 and 0 not in ids[0] | ids[1], ids
            with watch(cluster.members[0], "default") as stream:
                assert "history_id" not in next_message(stream), "etcd's clients may refuse unknown fields"

            cluster.quorate("member", "remove", "n3")
            assert sorted(member_field(cluster.members[:1], "id")) == ["n1", "n2"]


def a_level_below_the_floor_is_refused_before_anything_is_written():
    with Cluster(1, start=False) as cluster:
        directory = cluster.members[0].data_dir
        done = quorate("serve", "--data-dir", directory, "--feature-level-max", FLOOR - 1)
        assert done.returncode == 2 and "version 0.9.0 first" in done.stderr, done
        assert not directory.exists()


def an_upgraded_cluster_gets_its_id_once_and_keeps_it():
    with SpacesCluster(1, flags=("--feature-level-max", str(FLOOR))) as cluster:
        member, = cluster.members
        cluster.create("tenant")
        revisions = [int(cluster.put(space, "k", "v")["header"]["revision"]) for space in SPACES]
        cluster.flags = ()
        member.kill()
        start(cluster)
        assert history_of(cluster, "default", member) == 0, "the cluster can still be downgraded"

        cluster.quorate("upgrade", "finish")
        ids = [wait_for("an id", lambda: history_of(cluster, space, member)) for space in SPACES]
        member.kill()
        start(cluster)
        assert [history_of(cluster, space, member) for space in SPACES] == ids
        assert [int(cluster.put(space, "k", "w")["header"]["revision"]) - 1 for space in SPACES] == revisions


def take_tokens(cluster, member):
    """Returns a new value of each number that clients use as a fencing token."""
    tokens = {}
    for space in SPACES:
        request = {"name": "l", "ttl_ms": 60_000}
        ticket = wait_for("the lock", lambda: cluster.call("locks/acquire", request, space, member))["ticket"]
        cluster.call("locks/release", {"name": "l", "session": ticket["session"], "ticket": ticket["ticket"]}, space, member)
        tokens[space] = int(ticket["token"])

    # The index is read before any write, as by a blocking query that has lost its connection.
    entry = wait_for("Consul's port", lambda: consul(member.consul, "kv/idle"))[0]
    session = wait_for("a session", lambda: consul(member.consul, "session/create", {"LockDelay": "0s"}))["ID"]
    assert consul(member.consul, f"kv/lock?acquire={session}", "v") and consul(member.consul, f"kv/lock?release={session}", "v")
    tokens["Consul's index"] = entry["ModifyIndex"]
    tokens["Consul's LockIndex"] = consul(member.consul, "kv/lock")[0]["LockIndex"]
    with wait_for("ZooKeeper's port", lambda: zk.Connection(member.zookeeper)) as client:
        tokens["zxid"] = client.ok(zk.set_data("/", b"v")).mzxid
    return tokens


def tokens_rise_through_a_recovery_and_two_restores_of_one_backup():
    with SpacesCluster(3, start=False) as cluster:
        first, file = cluster.members[0], cluster.directory / "backup.snap"
        first.consul, first.zookeeper = (f"127.0.0.1:{port}" for port in free_ports(2))
        first.own_flags = ("--listen-consul", first.consul, "--listen-zookeeper", first.zookeeper)
        start(cluster)
        cluster.wait_healthy()
        cluster.create("tenant")
        wait_for("Consul's port", lambda: consul(first.consul, "kv/idle", "v"))
        highest = take_tokens(cluster, first)
        histories = [history_of(cluster, space, first) for space in SPACES]
        cluster.quorate("snapshot", "save", file, "--all-spaces")

        for member in cluster.members:
            member.kill()
        quorate_ok("recover", "--data-dir", first.data_dir)
        start(cluster, [first])
        for step in ("recovery", "first restore", "second restore"):
            if step != "recovery":
                restore(cluster, file)
                start(cluster)
            tokens = take_tokens(cluster, first)
            assert all(highest[name] < token < 10**14 for name, token in tokens.items()), (step, highest, tokens)
            highest = tokens
            histories += [history_of(cluster, space, first) for space in SPACES]
        assert len(set(histories) - {0}) == len(histories), histories

        # Each node has raised its own replica, and must have come to the same state.
        cluster.put("default", "k", "v")
        cluster.wait_equal_hashes()


def a_watch_that_resumes_before_the_first_leader_learns_of_the_restore():
    with SpacesCluster(3) as cluster:
        first, file = cluster.members[0], cluster.directory / "backup.snap"
        cluster.put("default", "k", "saved")
        cluster.quorate("snapshot", "save", file)
        restore(cluster, file)
        start(cluster)
        seen = int(cluster.put("default", "k", "lost")["header"]["revision"])

        restore(cluster, file)
        first.start()
        wait_for("the node to serve", lambda: cluster.call("kv/range", {"key": b64("k"), "serializable": True}, at=first))
        with watch(first, "default", start_revision=seen + 1) as stream:
            assert next_message(stream)["created"]
            start(cluster, cluster.members[1:])
            assert int(next_message(stream)["compact_revision"]) > seen


def postdate(file, seconds):
    """Moves the time in a snapshot's header, which is the varint before the history id and the checksum."""
    data = bytearray(file.read_bytes())
    header_bytes = struct.unpack_from("<I", data, 8)[0]
    start_of_time = header_bytes - 4 - 8 - 9
    zigzag, end = varint(data, start_of_time)
    assert abs(zigzag / 2e9 - time.time()) < 3600 and end == start_of_time + 9

    zigzag += 2 * seconds * 10**9
    data[start_of_time:end] = bytes(zigzag >> 7 * at & 127 | (128 if at < 8 else 0) for at in range(9))
    data[header_bytes - 4:header_bytes] = crc32c(data[:header_bytes - 4])
    data[-32:] = hashlib.sha256(data[:-32]).digest()
    file.write_bytes(data)


def a_clock_that_is_behind_the_backup_is_an_error_unless_a_bump_is_given():
    with SpacesCluster(1) as cluster:
        file = cluster.directory / "backup.snap"
        revision = int(cluster.put("default", "k", "v")["header"]["revision"])
        cluster.quorate("snapshot", "save", file, "--space", "default")
        postdate(file, 86_400)

        refused = quorate("snapshot", "restore", file, "--data-dir", cluster.directory / "refused")
        assert refused.returncode == 2 and "clock" in refused.stderr and "--bump-revision" in refused.stderr, refused
        assert not (cluster.directory / "refused").exists()

        restore(cluster, file, None, "--bump-revision", 1000)
        start(cluster)
        assert int(cluster.put("default", "k", "w")["header"]["revision"]) == revision + 1001


def a_restore_that_is_held_at_the_floor_serves_and_says_what_it_cannot_do():
    with SpacesCluster(1, flags=("--feature-level-max", str(FLOOR))) as cluster:
        member, file = cluster.members[0], cluster.directory / "backup.snap"
        cluster.create("tenant")
        old = [int(cluster.put(space, "k", "v")["header"]["revision"]) for space in SPACES]
        cluster.quorate("snapshot", "save", file, "--all-spaces")
        member.kill()
        shutil.rmtree(member.data_dir)
        quorate_ok("snapshot", "restore", file, "--name", member.name, "--data-dir", member.data_dir, "--protocol", cluster.protocol)

        start(cluster)
        for space, revision in zip(SPACES, old):
            assert int(cluster.put(space, "k", "w")["header"]["revision"]) > revision + 10**8
            assert level_of(cluster, space) == FLOOR
        wait_for_log(member, "the restored revision stays at the time of the backup")


def nodes_of_two_restores_refuse_each_other():
    with SpacesCluster(3) as cluster:
        (old, *new), file = cluster.members, cluster.directory / "backup.snap"
        cluster.quorate("snapshot", "save", file)
        restore(cluster, file)
        start(cluster)
        cluster.put("default", "k", "of the first restore", old)
        old.kill()

        restore(cluster, file, new)
        start(cluster, new)
        old.start()
        for member in (old, new[0]):
            wait_for_log(member, "founded or restored twice")
        assert cluster.get("default", "k", new[0]) is None
        assert old.process.poll() is None and not list(old.data_dir.glob("set-back-*")), "its data is the operator's to judge"


def a_second_restore_is_not_undone_by_running_nodes_of_the_first():
    with SpacesCluster(3) as cluster:
        file = cluster.directory / "backup.snap"
        cluster.quorate("snapshot", "save", file)
        restore(cluster, file)
        start(cluster)
        cluster.wait_healthy()
        cluster.put("default", "k", "of the first restore")

        for member in cluster.members:
            restore(cluster, file, [member])
            member.start()
            if member is cluster.members[0]:
                wait_for_log(member, "founded or restored twice")
        cluster.wait_healthy()
        for member in cluster.members:
            assert cluster.get("default", "k", member) is None and not list(member.data_dir.glob("set-back-*"))


def empty_nodes_rejoin_a_cluster_that_was_restored_without_its_token():
    with SpacesCluster(3, flags=("--cluster-token", "production")) as cluster:
        (_, second, third), file = cluster.members, cluster.directory / "backup.snap"
        cluster.put("default", "k", "v")
        cluster.quorate("snapshot", "save", file)
        restore(cluster, file)
        start(cluster)
        cluster.wait_healthy()

        third.kill()
        shutil.rmtree(third.data_dir)
        start(cluster, [third])
        assert cluster.get("default", "k", third) == "v"

        for member in (second, third):
            member.kill()
            shutil.rmtree(member.data_dir)
            member.log.unlink()
        for member in (second, third):
            wait_for_log(member.start(), "the cluster has begun already")
            assert not (member.data_dir / "cluster").exists()


def empty_nodes_found_no_cluster_beside_the_data_of_another():
    with SpacesCluster(3, flags=("--cluster-token", "production")) as cluster:
        survivor, *emptied = cluster.members
        cluster.put("default", "k", "v")
        for member in emptied:
            member.kill()
            shutil.rmtree(member.data_dir)

        # One has another token. The other has the right one, but is no member.
        cluster.flags = ("--cluster-token", "staging")
        wait_for_log(emptied[0].start(), f"founds no cluster while {survivor.peer} has the data of another one")
        stranger = cluster.members[2] = Member(cluster, 3, free_ports(3))
        cluster.flags = ("--cluster-token", "production")
        wait_for_log(stranger.start(), "founds no cluster")
        assert not any((member.data_dir / "cluster").exists() for member in (emptied[0], stranger))

        survivor.kill()
        wait_for("the node to go on", (stranger.data_dir / "cluster").exists)


if __name__ == "__main__":
    run([a_majority_of_the_founders_has_every_feature_at_once, a_level_below_the_floor_is_refused_before_anything_is_written,
         an_upgraded_cluster_gets_its_id_once_and_keeps_it, tokens_rise_through_a_recovery_and_two_restores_of_one_backup,
         a_watch_that_resumes_before_the_first_leader_learns_of_the_restore, a_clock_that_is_behind_the_backup_is_an_error_unless_a_bump_is_given,
         a_restore_that_is_held_at_the_floor_serves_and_says_what_it_cannot_do, nodes_of_two_restores_refuse_each_other,
         empty_nodes_rejoin_a_cluster_that_was_restored_without_its_token, empty_nodes_found_no_cluster_beside_the_data_of_another])
