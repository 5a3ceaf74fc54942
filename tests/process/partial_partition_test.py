#!/usr/bin/env python3
"""Tests spaces and leader zones while only some links between the nodes work."""
import itertools
import time

from harness.cluster import run, wait_for
from harness.outages import LinkedCluster, freeze
from harness.spaces import b64
from harness.suite import named_case

SPACES = [f"space{number}" for number in range(12)]
OBSERVED_SECONDS = 8  # A leader looks for a preferred node more than once in this time.


def check_every_space_elects(link_down_seconds, leaders):
    """The two ends of the link lose their majority. With a long election timeout, they could quiesce before the hub gets their votes.

    The test reads only the hub's metrics until then, because a request would wake a space.
    """
    with LinkedCluster(5, election_timeout="2s") as cluster:
        first, second, *dying, hub = cluster.members
        for space in SPACES:
            cluster.quorate("space", "create", space, "--copies", "5")
        for space, leader in zip(SPACES, itertools.cycle(leaders)):
            cluster.wait_serving(space)
            cluster.make_leader(cluster.node(leader), space)
        wait_for("all spaces to quiesce", lambda: all(member.metric("quorate_spaces_asleep") == len(SPACES) for member in cluster.members))

        cluster.sever((first, second))
        time.sleep(link_down_seconds)
        for member in dying:  # If one outlived the other, it could be elected, and write entries that the hub lacks.
            freeze(cluster, member)
        for member in dying:
            member.kill()

        def hub_leads_every_space():
            metrics = cluster.metrics(hub)
            if leaderless := [space for space in SPACES if f'quorate_space_is_leader{{space="{space}"}} 1' not in metrics]:
                raise ValueError(f"{leaderless} have no leader")
            return True
        wait_for("the hub to lead every space", hub_leads_every_space)
        for space in ("default", *SPACES):
            cluster.put(space, "k", "v", hub)
            assert [cluster.get(space, "k", member) for member in (first, second)] == ["v", "v"]


def check_preferred_node_waits_for_its_links(size):
    """Of three nodes, the preferred one reaches a majority. It must still not lead, because the third would lose its leader."""
    with LinkedCluster(size, election_timeout="2s") as cluster:
        preferred, leader, *others = cluster.members
        cluster.make_leader(leader)
        cluster.create("tenant", "--copies", size, "--leader-zones", leader.zone)
        wait_for("the first preference to take effect", lambda: cluster.leader_of("tenant") is leader)
        cluster.sever(*((preferred, other) for other in others))
        cluster.put("tenant", "k", "before", preferred)
        term = cluster.term("tenant", leader)

        cluster.quorate("space", "update", "tenant", "--leader-zones", preferred.zone, at=leader)
        end = time.monotonic() + OBSERVED_SECONDS
        while time.monotonic() < end:
            assert cluster.term("tenant", leader) == term
            cluster.call("kv/put", {"key": b64("k")}, "tenant", others[0])
            time.sleep(0.1)
        assert cluster.leader_of("tenant", leader) is leader

        cluster.sever()
        wait_for("the preferred node to lead", lambda: cluster.leader_of("tenant", leader) is preferred)


if __name__ == "__main__":
    run([named_case("every_quiesced_space_elects_the_only_node_that_reaches_a_majority", check_every_space_elects, 0, ("n3", "n4")),
         named_case("preferred_node_of_five_that_reaches_only_the_leader_does_not_lead", check_preferred_node_waits_for_its_links, 5)],
        slow=[named_case("every_space_elects_after_a_link_has_long_been_down", check_every_space_elects, 15, ("n1", "n2", "n3", "n4", "n5")),
              named_case("preferred_node_of_three_leads_only_once_it_reaches_every_voter", check_preferred_node_waits_for_its_links, 3)])
