#!/usr/bin/env python3
"""Tests leader zones, the tie-breaker, and what the doctor says about zones and round trips.

Usage: layouts_test.py [case...]
"""
import json
import socket

from harness.cluster import OTHER_PROTOCOLS, assert_growth_below, free_ports, run, wait_for
from harness.load import background_load
from harness.sites import SitesCluster
from harness.spaces import b64

PATIENT = ("--election-timeout", "1s")  # A busy machine must cause no election.


def findings(cluster, check):
    report = json.loads(cluster.quorate("doctor", "--json", check=False).stdout)
    return [(found["severity"], found["what"]) for found in report["findings"] if found["check"] == check]


def leaders_follow_their_zones_without_failing_a_write():
    with SitesCluster("abc", flags=PATIENT) as cluster:
        spaces = ["default", *OTHER_PROTOCOLS]
        for protocol in OTHER_PROTOCOLS:
            cluster.create(protocol, "--protocol", protocol, "--leader-zones", "b")
        cluster.quorate("space", "update", "default", "--leader-zones", "b")
        wait_for("the leaders to be in b", lambda: {cluster.leader_zone(space) for space in spaces} == {"b"})

        def write():
            for space in spaces:
                cluster.call("kv/put", {"key": b64("k"), "value": b64("v")}, space, cluster.node("n3"))

        with background_load(write):
            for space in spaces:
                assert "a,c" in cluster.quorate("space", "update", space, "--leader-zones", "a,c").stdout
            wait_for("the leaders to be in a", lambda: {cluster.leader_zone(space) for space in spaces} == {"a"})

        first, others = cluster.node("n1"), cluster.node("n3")
        first.kill()
        wait_for("the second choice", lambda: {cluster.leader_zone(space, others) for space in spaces} == {"c"})
        cluster.start(first)
        wait_for("the leaders to return", lambda: {cluster.leader_zone(space, others) for space in spaces} == {"a"})
        assert first.metric("quorate_leader_placements_total") == first.metric("quorate_leaders_misplaced") == 0

        for arguments, message in ((("update", "default", "--leader-zones", "x"), "no node that can lead is in zone x"),
                                   (("create", "new", "--leader-zones", "a,a"), "named twice"),
                                   (("node", "n1", "--role", "standby"), "n1 is a voter"),
                                   (("node", "n1", "--role", "witness"), "tie-breaker")):
            refused = cluster.quorate("space", *arguments, check=False)
            assert refused.returncode == 1 and message in refused.stderr, refused


def a_founder_that_starts_after_the_first_write_gets_its_role():
    with SitesCluster("abt", flags=PATIENT, late=("n3",)) as cluster:
        assert cluster.layout()["n3"] == ("t", "tie-breaker")


def two_sites_with_a_tie_breaker_survive_the_loss_of_either():
    with SitesCluster("aabbt", flags=PATIENT) as cluster:
        port, tie_breaker = free_ports(1)[0], cluster.node("n5")
        cluster.create("three", "--listen", f":{port}")
        cluster.create("five", "--copies", "5", "--protocol", OTHER_PROTOCOLS[0])
        assert sorted(cluster.node(name).zone for name in cluster.nodes_of("three")) == ["a", "b", "t"]
        assert findings(cluster, "zones") == []
        for lost, left in (("a", "b"), ("b", "a")):
            cluster.cut(lost)
            at = cluster.in_zone(left)[0]
            for space in ("default", "three", "five"):
                wait_for(f"a leader in {left}", lambda: cluster.leader_zone(space, at) == left)
                cluster.put(space, "lost", lost, at)
            cluster.cut()
            assert [cluster.get(space, "lost", cluster.in_zone(lost)[0]) for space in ("default", "three", "five")] == [lost] * 3

        cluster.quorate("move-leader", tie_breaker.name)
        wait_for("the tie-breaker to give leadership away", lambda: "because this node is a tie-breaker" in tie_breaker.log_text())
        wait_for("another leader", lambda: cluster.leader_zone("default") in ("a", "b"))
        cluster.create("local", "--on", "n1,n2,n3")
        assert findings(cluster, "zones") == [("warning", "the loss of zone a would stop space local")]

        # With its defaults, it opens no port for clients, not even that of a space.
        tie_breaker.kill()
        tie_breaker.etcd = ""
        tie_breaker.start("--role", "tie-breaker")
        wait_for("the tie-breaker to follow", lambda: cluster.describe("three")["state"] == "serving")
        with socket.socket() as probe:
            assert probe.connect_ex((tie_breaker.host, port)) != 0
        assert "etcd on" not in tie_breaker.log_text().rpartition(" is serving")[2]
        wait_for("a safe upgrade", lambda: cluster.quorate("upgrade", "check", at=cluster.node("n1")))
        assert_growth_below(64 << 20, 0, tie_breaker.resident_bytes())
        tie_breaker.kill()
        assert "until n5 is healthy" in cluster.quorate("upgrade", "check", check=False).stdout
        start = cluster.quorate("member", "replace", "n5").stdout
        assert start.endswith("--data-dir DIR --zone t --role tie-breaker\n"), start


def the_doctor_shows_round_trips_and_warns_of_a_short_election_timeout():
    with SitesCluster("aab", round_trip_ms=250, flags=PATIENT) as cluster:
        warning, note = wait_for("both findings", lambda: len(found := findings(cluster, "round-trip")) == 2 and found)
        assert warning[0] == "warning" and "the election timeout of 1000 ms is too short" in warning[1], warning
        assert note[0] == "note" and "round trips between sites" in note[1], note
        assert cluster.node("n1").metric("quorate_round_trip_max_seconds") >= 0.25
        assert findings(cluster, "zones") == [("note", "the loss of zone a would stop space default")]

        # The table counts, not the flag.
        cluster.quorate("space", "node", "n2", "--zone", "c")
        second = cluster.node("n2")
        second.kill()
        cluster.start(second)
        wait_for("a warning", lambda: "--zone is ignored, because the cluster has this node in zone c" in second.log_text())
        assert findings(cluster, "zones") == []


if __name__ == "__main__":
    run([leaders_follow_their_zones_without_failing_a_write, a_founder_that_starts_after_the_first_write_gets_its_role,
         two_sites_with_a_tie_breaker_survive_the_loss_of_either, the_doctor_shows_round_trips_and_warns_of_a_short_election_timeout])
