#!/usr/bin/env python3
"""Tests the life cycle of a space from creation to deletion, and the messages that operators see."""
import json
import signal
import subprocess
import urllib.request

from fleet import QUORATE, Cluster, CommandFailed, Fleet, b64, run, wait_for


def refused(fleet, words, *arguments, stdin=""):
    done = fleet.quorate(*arguments, check=False, stdin=stdin)
    assert done.returncode != 0 and words in done.stderr, (arguments, done.stdout, done.stderr)


def all_sleep(fleet):
    wait_for("all copies to sleep", lambda: all(copy.get("asleep") for space in fleet.spaces() for copy in space["copies"]
                                                if copy["role"] != "unreachable"))


def quiesced_spaces_of_each_protocol_fail_over_catch_up_and_survive_restarts():
    protocols = ("raft", "paxos", "zab")
    with Fleet(3) as fleet:
        for protocol in protocols:
            assert fleet.create(protocol, "--protocol", protocol)["settings"]["protocol"] == protocol
            fleet.put(protocol, "key", protocol)
        assert fleet.get("default", "key") is None
        for how in (signal.SIGKILL, signal.SIGSTOP):  # SIGSTOP leaves the node's peer links open.
            for protocol in protocols:
                fleet.quorate("space", "move", protocol, "--leader", "--to", "n3")
            all_sleep(fleet)
            fleet.members[2].process.send_signal(how)
            wait_for("others to lead, unasked", lambda: all(space.get("leader") in ("n1", "n2") for space in fleet.spaces()))
            fleet.members[2].kill()
            for protocol in protocols:
                fleet.put(protocol, how.name, "missed")
            all_sleep(fleet)
            fleet.members[2].start()
            wait_for("it to be taught, unasked", lambda: all(len({copy.get("applied") for copy in space["copies"]}) == 1 for space in fleet.spaces()))
        for how in (signal.SIGKILL, signal.SIGTERM):
            for member in fleet.members:
                member.kill(how)
                assert how == signal.SIGKILL or member.process.returncode == 0
            for member in fleet.members:
                member.start()
            assert all(fleet.get(protocol, "key", at) == protocol for protocol in protocols for at in fleet.members)


def a_lease_expires_while_its_space_is_quiesced():
    with Fleet(1) as fleet:
        fleet.create("a")
        fleet.call("lease/grant", {"ID": 1, "TTL": 3600}, "a")
        revision = wait_for("a leased key", lambda: fleet.call(
            "kv/put", {"key": b64("k"), "lease": fleet.call("lease/grant", {"TTL": 2}, "a")["ID"]}, "a"))["header"]["revision"]
        wait_for("its end, unasked", lambda: int(fleet.describe("a")["revision"]) > int(revision))
        left = int(fleet.call("lease/timetolive", {"ID": 1}, "a")["TTL"])
        wait_for("the other to count down", lambda: left - 30 < int(fleet.call("lease/timetolive", {"ID": 1}, "a")["TTL"]) < left)


def a_space_recreated_under_a_deleted_name_has_a_new_id_and_no_data():
    with Fleet(3) as fleet:
        first = fleet.create("a")
        fleet.put("a", "key", "old")
        for typed in ("", "b\n"):
            refused(fleet, "nothing was deleted", "space", "delete", "a", stdin=typed)
        fleet.create("b")
        with subprocess.Popen([QUORATE, "space", "delete", "b", "--endpoints", fleet.endpoints], text=True,
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE) as slow:
            assert slow.stderr.readline().split() == ["space", "b"]
            fleet.quorate("space", "delete", "b", "--confirm", "b")
            wait_for("its name", lambda: fleet.quorate("space", "create", "b"))
            assert "another space has that name" in slow.communicate("b\n")[1]
        fleet.quorate("space", "delete", "b", "--confirm", "b")
        away = fleet.members[2]
        away.kill()
        wait_for("the deletion", lambda: not fleet.spaces() or fleet.quorate("space", "delete", "a", stdin="a\r\n") and False)
        refused(fleet, 'no space "a"', "get", "key", "--space", "a")
        fleet.quorate("space", "create", "a")
        away.start()
        assert fleet.wait_serving("a")["id"] != first["id"]
        assert [fleet.get("a", "key", at) for at in fleet.members] == [None] * 3


def without_its_quorum_a_space_is_deleted_by_force_only():
    with Fleet(3) as fleet:
        fleet.create("fine", "--on", "n1")
        fleet.create("a", "--on", "n3")
        refused(fleet, "no majority without this member", "member", "replace", "n3")
        assert "fewer than three copies" in fleet.quorate("upgrade", "check", "--wait", 100).stdout
        fleet.members[2].kill()
        wait_for("the doctor to say so", lambda: "space a: no leader" in fleet.quorate("doctor", check=False).stdout)
        assert "space a" not in fleet.quorate("doctor", "--space", "fine", check=False).stdout
        assert fleet.members[0].metric("quorate_spaces_without_majority") == 1

        def verdict():
            with urllib.request.urlopen(f"http://{fleet.members[0].admin}/status.json") as answer:
                return json.load(answer)["health"]["findings"][0]["check"]
        wait_for("the status page to say so", lambda: verdict() == "spaces")
        wait_for("a refusal", lambda: "no majority without" in fleet.quorate("member", "remove", "n3", check=False).stderr)
        refused(fleet, "only --force", "space", "delete", "a", "--confirm", "a")
        fleet.call("spaces/delete", {"name": "a", "confirm": "a", "force": True})
        refused(fleet, "still being deleted", "space", "create", "a")
        fleet.members[2].start()
        wait_for("the name to be free", lambda: len(fleet.spaces()) == 1)


def a_space_serves_while_the_cluster_has_no_majority():
    with Fleet(3) as fleet:
        fleet.create("a", "--on", "n1")
        fleet.put("a", "key", "before")
        for member in fleet.members:
            member.kill()
        fleet.members[0].start()
        assert fleet.get("a", "key") == "before"
        fleet.put("a", "key", "after")


def invalid_space_commands_are_refused_with_an_explanation():
    with Fleet(1) as fleet:
        fleet.create("a")
        for name in ("", "A", "a.b", "a-", "ä", "x" * 64, "a\n"):
            refused(fleet, "small letters", "space", "create", name)
        for words, command in (("exists already", "create a"), ("exists already", "create default"), ("wants 3 nodes", "create b --copies 3"),
                               ("the nodes are n1", "create b --on n9"), ("twice", "create b --on n1,n1"), ("zones", "create b --across-zones"),
                               ("raft", "create b --protocol vr"), (":PORT", "create b --listen 80x"), ("no space", "describe b"),
                               ("keeps its protocol", "update a --protocol vr"), ("cluster's own", "delete default --confirm default"),
                               ("has a copy already", "move a --from n1 --to n1"), ("no other node", "node n1 --drain"),
                               ("1 to 1000", "nodes --moves-at-once 0"), ("the nodes are n1", "node n9")):
            refused(fleet, words, "space", *command.split())
        for body in ({"name": "b", "copies": 4000000000}, {"name": "b", "quota_bytes": -1}, {"name": "b", "listen": ":1," * 100_000}, {"name": 5}):
            try:
                fleet.call("spaces/create", body)
            except CommandFailed:
                continue
            raise AssertionError(body)
        assert len(fleet.spaces()) == 1


def a_mixed_cluster_refuses_spaces_until_all_members_support_them():
    with Fleet(3, start=False) as fleet:
        old = fleet.members[2]
        for member in fleet.members:
            member.start(*(("--feature-level-max", "7") if member is old else ()))
        Cluster.wait_healthy(fleet)
        refused(fleet, "does not know spaces yet", "space", "create", "a")
        old.kill(signal.SIGTERM)
        old.start()
        fleet.wait_healthy()
        fleet.create("a")


run([quiesced_spaces_of_each_protocol_fail_over_catch_up_and_survive_restarts, a_lease_expires_while_its_space_is_quiesced,
     a_space_recreated_under_a_deleted_name_has_a_new_id_and_no_data, without_its_quorum_a_space_is_deleted_by_force_only,
     a_space_serves_while_the_cluster_has_no_majority, invalid_space_commands_are_refused_with_an_explanation,
     a_mixed_cluster_refuses_spaces_until_all_members_support_them])
