#!/usr/bin/env python3
"""Tests moving replicas while their spaces serve: manually, to a new node, off a dead node, and off a draining node."""
import contextlib
import functools
import http.client
import itertools
import subprocess

from harness.cluster import QUORATE, CommandFailed, run, wait_for
from harness.load import background_load
from harness.spaces import SpacesCluster, b64


@contextlib.contextmanager
def continuous_writes(cluster, names):
    """Writes to the spaces for the duration of the block.

    Afterwards, checks that each space has every acknowledged write at the reported revision, and no data of another space.
    """
    acknowledged = {name: {} for name in names}

    def write(name, numbers):
        running, number = cluster.running(), next(numbers)
        key = b64(f"key{number}")
        put = cluster.call("kv/put", {"key": key, "value": b64(name)}, name, running[number % len(running)])
        acknowledged[name][key] = put["header"]["revision"]

    writers = [functools.partial(write, name, itertools.count()) for name in names]
    with background_load(*writers, tolerated=(OSError, CommandFailed, http.client.HTTPException), pause_seconds=0.005 * len(names)):
        yield

    for name, at in itertools.product(names, cluster.running()):
        found = wait_for("all keys", lambda: cluster.call("kv/range", {"key": b64("key"), "range_end": b64("kez")}, name, at))["kvs"]
        assert {kv["value"] for kv in found} == {b64(name)}
        assert acknowledged[name].items() <= {kv["key"]: kv["mod_revision"] for kv in found}.items(), name


def nodes(cluster):
    return {node["name"]: (int(node.get("copies", 0)), int(node.get("leaders", 0))) for node in cluster.call("spaces/list")["nodes"]}


def create_mixed(cluster, count, *flags):
    names = [f"s{number}" for number in range(count)]
    for name, protocol in zip(names, itertools.cycle(("raft", "paxos", "zab"))):
        cluster.quorate("space", "create", name, "--protocol", protocol, *flags)
    return names


def a_large_sole_replica_moves_between_nodes_without_losing_writes():
    with SpacesCluster(3) as cluster:
        cluster.create("a", "--on", "n1")
        for number in range(24):
            cluster.put("a", f"large{number}", "v" * 500_000)
        with continuous_writes(cluster, ["a"]):
            cluster.quorate("space", "update", "a", "--on", "")
            for source, target in (("n1", "n2"), ("n2", "n1")):
                cluster.quorate("space", "move", "a", "--from", source, "--to", target)
                assert cluster.nodes_of("a") == [target]
            assert cluster.call("spaces/update", {"name": "a", "nodes": "n3"})["space"]["state"] != "serving"
            assert [replica["node"] for replica in cluster.wait_serving("a")["copies"]] == ["n3"]
            cluster.quorate("space", "update", "a", "--on", "", "--copies", 3)
            cluster.wait_serving("a", ["n1", "n2", "n3"])
        assert cluster.get("a", "large0", cluster.members[2]) == "v" * 500_000


def requests_must_succeed(cluster, name):
    """Reads and writes through every node as fast as possible during the block, and asserts that no request fails."""
    return background_load(*(functools.partial(cluster.call, path, {"key": b64(node.name)}, name, node)
                             for node, path in itertools.product(cluster.members, ("kv/put", "kv/range"))))


def no_request_fails_while_leaders_and_replicas_move():
    """The new replica has megabytes to load. The election timeout is long, so that a busy machine causes no election."""
    with SpacesCluster(4, flags=("--election-timeout", "2000", "--log-keep", "1MiB")) as cluster:
        for name in create_mixed(cluster, 3):
            for number in range(40):
                cluster.put(name, f"large{number}", "v" * 500_000)
            current = cluster.nodes_of(name)
            newcomer = next(node for node in cluster.members if node.name not in current)
            with requests_must_succeed(cluster, name):
                for node in current:
                    cluster.quorate("space", "move", name, "--leader", "--to", node)
                cluster.quorate("space", "move", name, "--from", current[-1], "--to", newcomer.name)
        cluster.create("alone", "--copies", 1)
        for node in cluster.members:
            cluster.put("alone", "known", "here", node)
        with requests_must_succeed(cluster, "alone"):
            for node in cluster.members:
                if cluster.nodes_of("alone") != [node.name]:
                    cluster.quorate("space", "move", "alone", "--from", cluster.nodes_of("alone")[0], "--to", node.name)


def a_new_node_gets_its_share_and_a_node_is_drained_before_removal():
    with SpacesCluster(3) as cluster:
        with continuous_writes(cluster, create_mixed(cluster, 12)):
            assert "no other node" in cluster.quorate("member", "remove", "n3", check=False).stderr
            cluster.add_node()
            assert "to n4" in cluster.quorate("space", "balance", "--dry-run").stdout and nodes(cluster)["n4"] == (0, 0)
            cluster.quorate("space", "nodes", "--moves-at-once", 4)
            wait_for("a balance", lambda: cluster.quorate("space", "balance") and all(
                8 <= replicas <= 10 and 2 <= leaders <= 4 for replicas, leaders in nodes(cluster).values()))
            assert "being emptied first" in cluster.quorate("member", "remove", "n3", check=False).stderr

            def empty():
                assert sum(len(space["copies"]) > 3 for space in cluster.spaces()) <= 4
                return nodes(cluster)["n3"] == (0, 0)
            wait_for("it to be empty", empty)
            cluster.quorate("member", "remove", "n3")
            cluster.members[2].kill()


def replicas_of_a_dead_node_are_replaced_in_the_same_zone():
    with SpacesCluster(4) as cluster:
        for member, zone in zip(cluster.members, "abcc"):
            cluster.quorate("space", "node", member.name, "--zone", zone)
        names = create_mixed(cluster, 6, "--across-zones")
        assert [replicas for replicas, _ in nodes(cluster).values()] == [6, 6, 3, 3]
        with continuous_writes(cluster, names):
            cluster.quorate("space", "nodes", "--replace-after", "1s")
            cluster.members[2].kill()
            for name in names:
                cluster.wait_serving(name, ["n1", "n2", "n4"])
            cluster.members[2].start()
            wait_for("it to drop what it had",
                     lambda: cluster.members[2].healthy() and "quorate_space_copies" not in cluster.metrics(cluster.members[2]))


def space_and_member_commands_do_not_hang_on_a_lost_node():
    with SpacesCluster(3) as cluster:
        cluster.create("named", "--on", "n1,n2,n3")
        cluster.create("lone", "--on", "n3")
        cluster.quorate("space", "update", "lone", "--on", "")
        cluster.members[2].kill()
        wait_for("both to miss it", lambda: all(member.metric("quorate_spaces_without_majority") == 1 for member in cluster.running()))
        wait_for("a refusal", lambda: "cannot move" in cluster.quorate("space", "move", "lone", "--from", "n3", "--to", "n1", check=False).stderr)
        cluster.call("spaces/delete", {"name": "lone", "confirm": "lone", "force": True})
        wait_for("its removal", lambda: "n3" not in nodes(cluster) or cluster.quorate("member", "remove", "n3"))
        cluster.quorate("space", "update", "named", "--quota", "1MiB", "--copies", 2)
        cluster.wait_serving("named", ["n1", "n2"])


def balancing_skips_a_space_that_is_deleted_while_it_runs():
    with SpacesCluster(2) as cluster:
        names = create_mixed(cluster, 6, "--on", "n1")
        for name in names:
            cluster.quorate("space", "update", name, "--on", "")
            cluster.wait_serving(name)
        cluster.quorate("space", "nodes", "--moves-at-once", 1)
        last = cluster.call("spaces/balance")["moves"][-1]["name"]
        with subprocess.Popen([QUORATE, "space", "balance", "--endpoints", cluster.endpoints, "--timeout", "30"], stdout=subprocess.PIPE) as balance:
            balance.stdout.readline()
            cluster.call("spaces/delete", {"name": last, "confirm": last})
            assert balance.communicate()[0].endswith(b"The nodes carry alike.\n")


def catching_up_does_not_count_towards_the_load_of_a_space():
    with SpacesCluster(2) as cluster:
        n2 = cluster.members[1]
        cluster.create("a", "--on", "n1", "--protocol", "raft")
        wait_for("many entries", lambda: cluster.quorate("bench", "put", "--space", "a", "--seconds", 0.3, "--warmup", 0)
                 and int(cluster.describe("a")["revision"]) > 2000)
        cluster.quorate("space", "update", "a", "--on", "n2")
        cluster.wait_serving("a", ["n2"])
        puts = itertools.count(1)
        load = wait_for("a load", lambda: cluster.put("a", "k", str(next(puts))) and n2.metric('quorate_space_load{space="a"}'))
        assert load <= next(puts) + 10, load


run([a_large_sole_replica_moves_between_nodes_without_losing_writes, a_new_node_gets_its_share_and_a_node_is_drained_before_removal,
     replicas_of_a_dead_node_are_replaced_in_the_same_zone, space_and_member_commands_do_not_hang_on_a_lost_node,
     balancing_skips_a_space_that_is_deleted_while_it_runs, catching_up_does_not_count_towards_the_load_of_a_space,
     no_request_fails_while_leaders_and_replicas_move])
