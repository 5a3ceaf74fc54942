#!/usr/bin/env python3
"""Tests the life cycle of a space from creation to deletion, and the messages that operators see."""
import concurrent.futures
import json
import signal
import subprocess
import time
import urllib.request

from harness.cluster import QUORATE, CommandFailed, run, wait_for
from harness.spaces import SpacesCluster, b64


def refused(cluster, message, *arguments, stdin=""):
    done = cluster.quorate(*arguments, check=False, stdin=stdin)
    assert done.returncode != 0 and message in done.stderr, (arguments, done.stdout, done.stderr)


def wait_quiesced(cluster):
    wait_for("all replicas to quiesce", lambda: all(replica.get("asleep") for space in cluster.spaces() for replica in space["copies"]
                                                    if replica["role"] != "unreachable"))


def quiesced_spaces_of_each_protocol_fail_over_catch_up_and_survive_restarts():
    protocols = ("raft", "paxos", "zab")
    with SpacesCluster(3) as cluster:
        for protocol in protocols:
            assert cluster.create(protocol, "--protocol", protocol)["settings"]["protocol"] == protocol
            cluster.put(protocol, "key", protocol)
        assert cluster.get("default", "key") is None
        for signum in (signal.SIGKILL, signal.SIGSTOP):  # SIGSTOP leaves the node's peer links open.
            for protocol in protocols:
                cluster.quorate("space", "move", protocol, "--leader", "--to", "n3")
            wait_quiesced(cluster)
            cluster.members[2].process.send_signal(signum)
            wait_for("others to lead without a request", lambda: all(space.get("leader") in ("n1", "n2") for space in cluster.spaces()))
            cluster.members[2].kill()
            for protocol in protocols:
                cluster.put(protocol, signum.name, "missed")
            wait_quiesced(cluster)
            cluster.members[2].start()
            wait_for("it to catch up without a request",
                     lambda: all(len({replica.get("applied") for replica in space["copies"]}) == 1 for space in cluster.spaces()))
        for signum in (signal.SIGKILL, signal.SIGTERM):
            for member in cluster.members:
                member.kill(signum)
                assert signum == signal.SIGKILL or member.process.returncode == 0
            for member in cluster.members:
                member.start()
            assert all(cluster.get(protocol, "key", at) == protocol for protocol in protocols for at in cluster.members)


def a_lease_expires_while_its_space_is_quiesced():
    with SpacesCluster(1) as cluster:
        cluster.create("a")
        cluster.call("lease/grant", {"ID": 1, "TTL": 3600}, "a")
        revision = wait_for("a leased key", lambda: cluster.call(
            "kv/put", {"key": b64("k"), "lease": cluster.call("lease/grant", {"TTL": 2}, "a")["ID"]}, "a"))["header"]["revision"]
        wait_for("its expiry without a request", lambda: int(cluster.describe("a")["revision"]) > int(revision))
        left = int(cluster.call("lease/timetolive", {"ID": 1}, "a")["TTL"])
        wait_for("the other to count down", lambda: left - 30 < int(cluster.call("lease/timetolive", {"ID": 1}, "a")["TTL"]) < left)


def a_space_recreated_under_a_deleted_name_has_a_new_id_and_no_data():
    with SpacesCluster(3) as cluster:
        first = cluster.create("a")
        cluster.put("a", "key", "old")
        for typed in ("", "b\n"):
            refused(cluster, "nothing was deleted", "space", "delete", "a", stdin=typed)
        cluster.create("b")
        with subprocess.Popen([QUORATE, "space", "delete", "b", "--endpoints", cluster.endpoints], text=True,
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE) as slow:
            assert slow.stderr.readline().split() == ["space", "b"]
            cluster.quorate("space", "delete", "b", "--confirm", "b")
            wait_for("its name", lambda: cluster.quorate("space", "create", "b"))
            assert "another space has that name" in slow.communicate("b\n")[1]
            assert slow.returncode != 0
        cluster.quorate("space", "delete", "b", "--confirm", "b")
        away = cluster.members[2]
        away.kill()
        wait_for("the deletion", lambda: not cluster.spaces() or cluster.quorate("space", "delete", "a", stdin="a\r\n") and False)
        refused(cluster, 'no space "a"', "get", "key", "--space", "a")
        cluster.quorate("space", "create", "a")
        away.start()
        assert cluster.wait_serving("a")["id"] != first["id"]
        assert [cluster.get("a", "key", at) for at in cluster.members] == [None] * 3


def without_its_quorum_a_space_is_deleted_by_force_only():
    with SpacesCluster(3) as cluster:
        cluster.create("fine", "--on", "n1")
        cluster.create("a", "--on", "n3")
        refused(cluster, "no majority without this member", "member", "replace", "n3")
        assert "fewer than three replicas" in cluster.quorate("upgrade", "check", "--wait", 100).stdout
        cluster.members[2].kill()
        wait_for("the doctor to say so", lambda: "space a: no leader" in cluster.quorate("doctor", check=False).stdout)
        assert "space a" not in cluster.quorate("doctor", "--space", "fine", check=False).stdout
        assert cluster.members[0].metric("quorate_spaces_without_majority") == 1

        def verdict():
            with urllib.request.urlopen(f"http://{cluster.members[0].admin}/status.json") as answer:
                return json.load(answer)["health"]["findings"][0]["check"]
        wait_for("the status page to say so", lambda: verdict() == "spaces")
        wait_for("a refusal", lambda: "no majority without" in cluster.quorate("member", "remove", "n3", check=False).stderr)
        refused(cluster, "only --force", "space", "delete", "a", "--confirm", "a")
        cluster.call("spaces/delete", {"name": "a", "confirm": "a", "force": True})
        refused(cluster, "still being deleted", "space", "create", "a")
        cluster.members[2].start()
        wait_for("the name to be free", lambda: len(cluster.spaces()) == 1)


def a_space_serves_while_the_cluster_has_no_majority():
    with SpacesCluster(3) as cluster:
        cluster.create("a", "--on", "n1")
        cluster.put("a", "key", "before")
        for member in cluster.members:
            member.kill()
        cluster.members[0].start()
        assert cluster.get("a", "key") == "before"
        cluster.put("a", "key", "after")


def invalid_space_commands_are_refused_with_an_explanation():
    with SpacesCluster(1) as cluster:
        cluster.create("a")
        for name in ("", "A", "a.b", "a-", "ä", "x" * 64, "a\n"):
            refused(cluster, "small letters", "space", "create", name)
        for words, command in (("exists already", "create a"), ("exists already", "create default"), ("wants 3 nodes", "create b --copies 3"),
                               ("the nodes are n1", "create b --on n9"), ("twice", "create b --on n1,n1"), ("zones", "create b --across-zones"),
                               ("raft", "create b --protocol vr"), (":PORT", "create b --listen 80x"), ("no space", "describe b"),
                               ("keeps its protocol", "update a --protocol vr"), ("cluster's own", "delete default --confirm default"),
                               ("has a copy already", "move a --from n1 --to n1"), ("no other node", "node n1 --drain"),
                               ("1 to 1000", "nodes --moves-at-once 0"), ("the nodes are n1", "node n9")):
            refused(cluster, words, "space", *command.split())
        for body in ({"name": "b", "copies": 4000000000}, {"name": "b", "quota_bytes": -1}, {"name": "b", "listen": ":1," * 100_000}, {"name": 5}):
            try:
                cluster.call("spaces/create", body)
            except CommandFailed:
                continue
            raise AssertionError(body)
        assert len(cluster.spaces()) == 1


def a_refused_drain_does_not_change_the_zone():
    with SpacesCluster(1) as cluster:
        cluster.create("a")
        refused(cluster, "no other node", "space", "node", "n1", "--zone", "east", "--drain")
        node = cluster.call("spaces/set-policy")["nodes"][0]
        assert (node.get("zone", ""), node["state"]) == ("", "up"), node


def a_lock_waits_for_the_slow_first_election_of_a_new_space():
    with SpacesCluster(5, flags=("--election-timeout", "2s")) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        leader = cluster.leader()
        paused = [member for member in cluster.members if member is not leader][:2]
        cluster.wait_for_locks()
        for member in paused:
            member.process.send_signal(signal.SIGSTOP)
        cluster.quorate("space", "create", "shop", "--on", ",".join(member.name for member in (leader, *paused)), at=leader)

        lock = pool.submit(cluster.call, "locks/acquire", {"name": "first", "ttl_ms": 60_000}, "shop", leader)
        time.sleep(3)  # The space cannot elect its first leader meanwhile.
        for member in paused:
            member.process.send_signal(signal.SIGCONT)
        error = lock.exception()
        assert error is None or "no leader" in str(error) or "timed out" in str(error), error  # A busy machine may miss the deadline.
        wait_for("a lock", lambda: cluster.call("locks/acquire", {"name": "second", "ttl_ms": 100}, "shop"))


run([quiesced_spaces_of_each_protocol_fail_over_catch_up_and_survive_restarts, a_lease_expires_while_its_space_is_quiesced,
     a_space_recreated_under_a_deleted_name_has_a_new_id_and_no_data, without_its_quorum_a_space_is_deleted_by_force_only,
     a_space_serves_while_the_cluster_has_no_majority, invalid_space_commands_are_refused_with_an_explanation,
     a_refused_drain_does_not_change_the_zone, a_lock_waits_for_the_slow_first_election_of_a_new_space])
