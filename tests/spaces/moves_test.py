#!/usr/bin/env python3
"""Tests moving replicas while their spaces serve: manually, to a new node, off a dead node, and off a draining node."""
import contextlib
import http.client
import itertools
import subprocess
import threading

from fleet import QUORATE, CommandFailed, Fleet, b64, run, wait_for


@contextlib.contextmanager
def written_to(fleet, names):
    """Writes to the spaces for the duration of the block.

    Afterwards, checks that each space has every acknowledged write at the reported revision, and no data of another space.
    """
    stop, acknowledged = threading.Event(), {name: {} for name in names}

    def write():
        for number, name in enumerate(itertools.cycle(names)):
            if stop.wait(0.005):
                return
            running, key = fleet.running(), b64(f"key{number}")
            with contextlib.suppress(OSError, CommandFailed, http.client.HTTPException):
                put = fleet.call("kv/put", {"key": key, "value": b64(name)}, name, running[number // len(names) % len(running)])
                acknowledged[name][key] = put["header"]["revision"]
    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_for("writes in each", lambda: all(acknowledged.values()))
        yield
    finally:
        stop.set()
        writer.join()
    for name, at in itertools.product(names, fleet.running()):
        found = wait_for("all keys", lambda: fleet.call("kv/range", {"key": b64("key"), "range_end": b64("kez")}, name, at))["kvs"]
        assert {kv["value"] for kv in found} == {b64(name)}
        assert acknowledged[name].items() <= {kv["key"]: kv["mod_revision"] for kv in found}.items(), name


def nodes(fleet):
    return {node["name"]: (int(node.get("copies", 0)), int(node.get("leaders", 0))) for node in fleet.call("spaces/list")["nodes"]}


def create_mixed(fleet, count, *flags):
    names = [f"s{number}" for number in range(count)]
    for name, protocol in zip(names, itertools.cycle(("raft", "paxos", "zab"))):
        fleet.quorate("space", "create", name, "--protocol", protocol, *flags)
    return names


def a_large_sole_replica_moves_between_nodes_without_losing_writes():
    with Fleet(3) as fleet:
        fleet.create("a", "--on", "n1")
        for number in range(24):
            fleet.put("a", f"large{number}", "v" * 500_000)
        with written_to(fleet, ["a"]):
            fleet.quorate("space", "update", "a", "--on", "")
            for source, target in (("n1", "n2"), ("n2", "n1")):
                fleet.quorate("space", "move", "a", "--from", source, "--to", target)
                assert fleet.nodes_of("a") == [target]
            assert fleet.call("spaces/update", {"name": "a", "nodes": "n3"})["space"]["state"] != "serving"
            assert [copy["node"] for copy in fleet.wait_serving("a")["copies"]] == ["n3"]
            fleet.quorate("space", "update", "a", "--on", "", "--copies", 3)
            fleet.wait_serving("a", ["n1", "n2", "n3"])
        assert fleet.get("a", "large0", fleet.members[2]) == "v" * 500_000


@contextlib.contextmanager
def without_a_failure(fleet, name):
    """Reads and writes through every node as fast as possible during the block, and asserts that no request fails."""
    failures, stop = [], threading.Event()

    def ask(node, path):
        while not stop.is_set():
            try:
                fleet.call(path, {"key": b64(node.name)}, name, node)
            except (OSError, CommandFailed) as error:
                failures.append(f"{path} in {name} at {node.name}: {error}")
    clients = [threading.Thread(target=ask, args=each) for each in itertools.product(fleet.members, ("kv/put", "kv/range"))]
    for client in clients:
        client.start()
    try:
        yield
    finally:
        stop.set()
        for client in clients:
            client.join()
    assert not failures, failures[:5]


def no_request_fails_while_leaders_and_replicas_move():
    """The new replica has megabytes to load. The election timeout is long, so that a busy machine causes no election."""
    with Fleet(4, flags=("--election-timeout", "2000", "--log-keep", "1MiB")) as fleet:
        for name in create_mixed(fleet, 3):
            for number in range(40):
                fleet.put(name, f"large{number}", "v" * 500_000)
            has = fleet.nodes_of(name)
            newcomer = next(node for node in fleet.members if node.name not in has)
            with without_a_failure(fleet, name):
                for node in has:
                    fleet.quorate("space", "move", name, "--leader", "--to", node)
                fleet.quorate("space", "move", name, "--from", has[-1], "--to", newcomer.name)
        fleet.create("alone", "--copies", 1)
        for node in fleet.members:
            fleet.put("alone", "known", "here", node)
        with without_a_failure(fleet, "alone"):
            for node in fleet.members:
                if fleet.nodes_of("alone") != [node.name]:
                    fleet.quorate("space", "move", "alone", "--from", fleet.nodes_of("alone")[0], "--to", node.name)


def a_new_node_gets_its_share_and_a_node_is_drained_before_removal():
    with Fleet(3) as fleet:
        with written_to(fleet, create_mixed(fleet, 12)):
            assert "no other node" in fleet.quorate("member", "remove", "n3", check=False).stderr
            fleet.add_node()
            assert "to n4" in fleet.quorate("space", "balance", "--dry-run").stdout and nodes(fleet)["n4"] == (0, 0)
            fleet.quorate("space", "nodes", "--moves-at-once", 4)
            wait_for("a balance", lambda: fleet.quorate("space", "balance") and all(
                8 <= copies <= 10 and 2 <= leaders <= 4 for copies, leaders in nodes(fleet).values()))
            assert "being emptied first" in fleet.quorate("member", "remove", "n3", check=False).stderr

            def empty():
                assert sum(len(space["copies"]) > 3 for space in fleet.spaces()) <= 4
                return nodes(fleet)["n3"] == (0, 0)
            wait_for("it to be empty", empty)
            fleet.quorate("member", "remove", "n3")
            fleet.members[2].kill()


def replicas_of_a_dead_node_are_replaced_in_the_same_zone():
    with Fleet(4) as fleet:
        for member, zone in zip(fleet.members, "abcc"):
            fleet.quorate("space", "node", member.name, "--zone", zone)
        names = create_mixed(fleet, 6, "--across-zones")
        assert [copies for copies, _ in nodes(fleet).values()] == [6, 6, 3, 3]
        with written_to(fleet, names):
            fleet.quorate("space", "nodes", "--replace-after", "1s")
            fleet.members[2].kill()
            for name in names:
                fleet.wait_serving(name, ["n1", "n2", "n4"])
            fleet.members[2].start()
            wait_for("it to drop what it had", lambda: fleet.members[2].healthy() and "quorate_space_copies" not in fleet.metrics(fleet.members[2]))


def space_and_member_commands_do_not_hang_on_a_lost_node():
    with Fleet(3) as fleet:
        fleet.create("named", "--on", "n1,n2,n3")
        fleet.create("lone", "--on", "n3")
        fleet.quorate("space", "update", "lone", "--on", "")
        fleet.members[2].kill()
        wait_for("both to miss it", lambda: all(member.metric("quorate_spaces_without_majority") == 1 for member in fleet.running()))
        wait_for("a refusal", lambda: "cannot move" in fleet.quorate("space", "move", "lone", "--from", "n3", "--to", "n1", check=False).stderr)
        fleet.call("spaces/delete", {"name": "lone", "confirm": "lone", "force": True})
        wait_for("its removal", lambda: "n3" not in nodes(fleet) or fleet.quorate("member", "remove", "n3"))
        fleet.quorate("space", "update", "named", "--quota", "1MiB", "--copies", 2)
        fleet.wait_serving("named", ["n1", "n2"])


def balancing_skips_a_space_that_is_deleted_while_it_runs():
    with Fleet(2) as fleet:
        names = create_mixed(fleet, 6, "--on", "n1")
        for name in names:
            fleet.quorate("space", "update", name, "--on", "")
            fleet.wait_serving(name)
        fleet.quorate("space", "nodes", "--moves-at-once", 1)
        last = fleet.call("spaces/balance")["moves"][-1]["name"]
        with subprocess.Popen([QUORATE, "space", "balance", "--endpoints", fleet.endpoints, "--timeout", "30"], stdout=subprocess.PIPE) as balance:
            balance.stdout.readline()
            fleet.call("spaces/delete", {"name": last, "confirm": last})
            assert balance.communicate()[0].endswith(b"The nodes carry alike.\n")


def catching_up_does_not_count_towards_the_load_of_a_space():
    with Fleet(2) as fleet:
        n2 = fleet.members[1]
        fleet.create("a", "--on", "n1", "--protocol", "raft")
        wait_for("many entries", lambda: fleet.quorate("bench", "put", "--space", "a", "--seconds", 0.3, "--warmup", 0)
                 and int(fleet.describe("a")["revision"]) > 2000)
        fleet.quorate("space", "update", "a", "--on", "n2")
        fleet.wait_serving("a", ["n2"])
        puts = itertools.count(1)
        load = wait_for("a load", lambda: fleet.put("a", "k", str(next(puts))) and n2.metric('quorate_space_load{space="a"}'))
        assert load <= next(puts) + 10, load


run([a_large_sole_replica_moves_between_nodes_without_losing_writes, a_new_node_gets_its_share_and_a_node_is_drained_before_removal,
     replicas_of_a_dead_node_are_replaced_in_the_same_zone, space_and_member_commands_do_not_hang_on_a_lost_node,
     balancing_skips_a_space_that_is_deleted_while_it_runs, catching_up_does_not_count_towards_the_load_of_a_space,
     no_request_fails_while_leaders_and_replicas_move])
