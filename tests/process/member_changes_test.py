#!/usr/bin/env python3
"""Tests each way to change the members or to move a leader, beside a peer that is killed, frozen or cut off.

A change that would leave the voters without a reachable majority is refused until the peer is back. Nothing blocks the removal of the
unreachable member itself, or a shutdown. Each request is sent right after the outage has begun, before any timeout could reveal it.

The drivers that need another kind of server have their cases in zookeeper/server_lines_test.py, consul/datacenter_test.py and
kubernetes/pods_test.py.

Usage: member_changes_test.py [--slow | case...]
"""
import contextlib
import itertools
import re
import shutil
import signal

from commands import wait_for_log
from harness.cluster import CommandFailed, free_ports, run, wait_for
from harness.consul import api as consul
from harness.degraded import connect_zookeeper
from harness.outages import OUTAGES, LinkedCluster
from harness.suite import named_case
from harness.zookeeper import wire as zk

RECONFIG_FLAGS = ("--zookeeper", "reconfigEnabled=true", "--zookeeper", "skipACL=yes")
UNHEALTHY = "etcdserver: unhealthy cluster"
BAD_TRANSFEREE = "bad leader transferee|node n. cannot be reached"  # Only a space's transfer has the second wording.
SPACE = "tenant"
ATTEMPTS_MAX = 5  # On a busy machine, a healthy peer may answer too late for one attempt.


class Scene:
    """Names the members of a settled cluster. The victim is the follower with the lowest id, which a leader prefers as its successor."""

    def __init__(self, cluster):
        cluster.wait_for_links()
        self.cluster, self.ids, self.leader = cluster, cluster.member_ids(), cluster.leader()
        followers = [member for member in cluster.members if member is not self.leader]
        self.victim, self.follower, *self.others = sorted(followers, key=lambda member: int(self.ids[member.name]))

    def check_writes(self, *members):
        for member, value in itertools.product(members, "ab"):  # A change has two phases, and a write commits after each.
            self.cluster.put("default", "k", value, member)

    def voters(self, at):
        members = self.cluster.call("cluster/member/list", {"linearizable": True}, at=at)["members"]
        return {member["ID"] for member in members if not member.get("isLearner")}

    def wait_until_removed(self, member, at):
        wait_for(f"the removal of {member.name}", lambda: self.ids[member.name] not in self.voters(at))


@contextlib.contextmanager
def settled(size):
    with LinkedCluster(size, flags=RECONFIG_FLAGS) as cluster:
        yield Scene(cluster)


def refusal_of(request, *arguments):
    """Returns the error of a request, or an empty string if it has succeeded."""
    try:
        request(*arguments)
        return ""
    except CommandFailed as error:
        return str(error)


def check_not_blocked(request, *arguments):
    refusals = list(itertools.takewhile(bool, (refusal_of(request, *arguments) for _ in range(ATTEMPTS_MAX))))
    assert len(refusals) < ATTEMPTS_MAX, refusals


def unused_peer_url():
    return f"http://127.0.0.1:{free_ports(1)[0]}"


# Each of these drivers asks `at` once to take `member` out of the cluster, and raises CommandFailed if it refuses.

def member_remove(scene, at, member):
    scene.cluster.call("cluster/member/remove", {"ID": scene.ids[member.name]}, at=at)


def member_replace(scene, at, member):
    scene.cluster.quorate("member", "replace", member.name, "new", "--peer", unused_peer_url().removeprefix("http://"), at=at)


def consul_remove_peer(_, at, member):
    with consul.Connection(at.consul) as connection:
        answer = connection.call("DELETE", f"operator/raft/peer?address={member.advertised}")
    if answer.code != 200:
        raise CommandFailed(answer.text)


def zookeeper_reconfig(_, at, member):
    try:
        with connect_zookeeper(at.zookeeper) as session:
            error = session.call(zk.reconfig(None, member.name.removeprefix("n"))).error
    except zk.Closed:
        raise CommandFailed("the connection was closed") from None
    if error:
        raise CommandFailed(error.name)


# The errors with which each driver may refuse.
REMOVERS = {member_remove: UNHEALTHY, member_replace: UNHEALTHY, consul_remove_peer: UNHEALTHY,
            zookeeper_reconfig: "NEW_CONFIG_NO_QUORUM|the connection was closed"}


def check_healthy_member_stays(remove, role, outage):
    with settled(3) as scene:
        at, other = (scene.leader, scene.follower) if role == "leader" else (scene.follower, scene.leader)
        end_outage = outage(scene.cluster, scene.victim)
        refusal = refusal_of(remove, scene, at, other)
        assert re.search(REMOVERS[remove], refusal), refusal or "the change was accepted"
        scene.check_writes(at, other)
        assert scene.voters(at) == set(scene.ids.values())

        end_outage()
        wait_for("the change to be accepted", lambda: not refusal_of(remove, scene, at, other) or scene.ids[other.name] not in scene.voters(at))
        scene.wait_until_removed(other, at)
        scene.check_writes(at, scene.victim)


def check_unreachable_member_goes(remove, role, outage):
    with settled(3) as scene:
        at = getattr(scene, role)
        outage(scene.cluster, scene.victim)
        check_not_blocked(remove, scene, at, scene.victim)
        scene.wait_until_removed(scene.victim, at)
        scene.check_writes(scene.leader, scene.follower)


def check_addition_waits(role, outage):
    """If the new voter never started, two of four voters would be reachable."""
    with settled(3) as scene:
        at = getattr(scene, role)
        add = (scene.cluster.call, "cluster/member/add", {"peerURLs": [unused_peer_url()]}, None, at)
        end_outage = outage(scene.cluster, scene.victim)
        assert UNHEALTHY in refusal_of(*add)
        scene.check_writes(scene.leader, scene.follower)
        assert scene.voters(at) == set(scene.ids.values())

        end_outage()
        wait_for("the addition", lambda: not refusal_of(*add))
        scene.check_writes(scene.victim)


def check_promotion_waits(role, outage):
    """Beside a dead voter, the promotion of an unreachable learner would leave two of four voters."""
    with settled(3) as scene:
        cluster, at = scene.cluster, getattr(scene, role)
        learner = cluster.add_learner("d")
        learner_id = cluster.member_ids()[learner.name]
        promote = (cluster.call, "cluster/member/promote", {"ID": learner_id}, None, at)
        scene.victim.kill()
        scene.check_writes(scene.leader, learner)

        end_outage = outage(cluster, learner)
        refusal = refusal_of(*promote)
        assert UNHEALTHY in refusal or "in sync with leader" in refusal, refusal or "the promotion was accepted"
        scene.check_writes(scene.leader, scene.follower)
        assert learner_id not in scene.voters(at)

        end_outage()
        wait_for("the promotion", lambda: not refusal_of(*promote))
        scene.check_writes(learner)


def check_lost_disk_is_replaced(size, outage):
    """With five members, a majority remains beside the outage. With three, the replacement must wait for its end."""
    with settled(size) as scene:
        cluster, wiped = scene.cluster, scene.follower
        scene.check_writes(scene.victim)
        end_outage = outage(cluster, scene.victim)
        wiped.kill()
        shutil.rmtree(wiped.data_dir)
        if size == 3:
            wait_for("the leader to step down", lambda: not scene.leader.metric("quorate_is_leader"))
            wait_for_log(cluster.start(wiped), "which takes a majority")
            end_outage()
        else:
            cluster.start(wiped)

        scene.wait_until_removed(wiped, scene.leader)
        wait_for("the new member to vote", lambda: len(scene.voters(scene.leader)) == size)
        assert cluster.get("default", "k", wiped) == "b"
        scene.check_writes(wiped)


def move_leader(scene, _, member):
    scene.cluster.call("maintenance/transfer-leadership", {"targetID": scene.ids[member.name]}, at=scene.leader)


def space_move_leader(scene, space, member):
    scene.cluster.quorate("space", "move", space, "--leader", "--to", member.name, at=scene.leader, timeout=10)


TRANSFERS = {move_leader: "default", space_move_leader: SPACE}


def check_leader_stays(transfer, size, outage):
    with settled(size) as scene:
        cluster, space = scene.cluster, TRANSFERS[transfer]
        if space != "default":
            cluster.create(space, "--copies", size)
            cluster.make_leader(scene.leader, space)
        cluster.put(space, "k", "before", scene.victim)
        term = cluster.term(space, scene.leader)

        end_outage = outage(cluster, scene.victim)
        refusal = refusal_of(transfer, scene, space, scene.victim)
        assert re.search(BAD_TRANSFEREE, refusal), refusal or "the transfer was accepted"
        cluster.put(space, "k", "during", scene.follower)
        assert cluster.term(space, scene.leader) == term

        end_outage()
        wait_for("the transfer", lambda: not refusal_of(transfer, scene, space, scene.victim) or cluster.leader_of(space) is scene.victim)
        wait_for("the new leader", lambda: cluster.leader_of(space, scene.victim) is scene.victim)


def isolate_from_followers(cluster, member):
    leader = cluster.leader()
    cluster.sever(*((member, peer) for peer in cluster.members if peer not in (member, leader)))
    return cluster.sever


def check_orderly_stop(size, outage):
    """With three members, the stop costs the majority, and must happen all the same."""
    with settled(size) as scene:
        scene.check_writes(*scene.cluster.members)
        scene.cluster.wait_equal_hashes()  # No follower is behind, so the victim is the first choice.
        logged = len(scene.leader.log_text())
        end_outage = outage(scene.cluster, scene.victim)
        scene.leader.kill(signal.SIGTERM)
        assert scene.leader.process.returncode == 0

        successors = re.findall(r"transferring leadership to member (\d+)", scene.leader.log_text()[logged:])
        assert scene.ids[scene.victim.name] not in successors
        if size == 3:
            end_outage()
        else:
            assert successors
        scene.check_writes(scene.follower)


def check_only_link_stays(role):
    with settled(3) as scene:
        cluster, hub = scene.cluster, scene.leader
        remove = (member_remove, scene, getattr(scene, role), hub)
        cluster.sever((scene.victim, scene.follower))
        assert UNHEALTHY in refusal_of(*remove)
        scene.check_writes(*cluster.members)
        assert scene.voters(hub) == set(scene.ids.values())

        cluster.sever()
        wait_for("the removal", lambda: not refusal_of(*remove) or scene.ids[hub.name] not in scene.voters(scene.follower))
        scene.check_writes(scene.victim, scene.follower)


def all_cases():
    roles = ("leader", "follower")
    for state, outage in OUTAGES.items():
        for remove, role in itertools.product(REMOVERS, roles):
            request = f"{remove.__name__}_at_the_{role}"
            yield named_case(f"{request}_waits_for_a_{state}_peer", check_healthy_member_stays, remove, role, outage)
            yield named_case(f"{request}_takes_out_a_{state}_member", check_unreachable_member_goes, remove, role, outage)
        for role in roles:
            yield named_case(f"member_add_at_the_{role}_waits_for_a_{state}_peer", check_addition_waits, role, outage)
            yield named_case(f"member_promote_at_the_{role}_waits_for_a_{state}_learner", check_promotion_waits, role, outage)
        yield named_case(f"lost_disk_of_three_is_replaced_after_a_{state}_peer_returns", check_lost_disk_is_replaced, 3, outage)
        yield named_case(f"lost_disk_of_five_is_replaced_beside_a_{state}_peer", check_lost_disk_is_replaced, 5, outage)
        yield named_case(f"leader_of_three_stops_beside_a_{state}_peer", check_orderly_stop, 3, outage)
        yield named_case(f"stopping_leader_of_five_skips_a_{state}_peer", check_orderly_stop, 5, outage)
        for transfer in TRANSFERS:
            yield named_case(f"{transfer.__name__}_refuses_a_{state}_peer", check_leader_stays, transfer, 3, outage)

    for transfer in TRANSFERS:
        yield named_case(f"{transfer.__name__}_refuses_a_peer_without_a_majority", check_leader_stays, transfer, 5, isolate_from_followers)
    yield named_case("stopping_leader_of_five_skips_a_peer_without_a_majority", check_orderly_stop, 5, isolate_from_followers)
    for role in roles:
        yield named_case(f"member_remove_at_the_{role}_keeps_the_only_link_between_two_members", check_only_link_stays, role)


QUICK = {"member_remove_at_the_leader_waits_for_a_frozen_peer", "member_replace_at_the_follower_takes_out_a_cut_off_member",
         "move_leader_refuses_a_frozen_peer", "stopping_leader_of_five_skips_a_frozen_peer",
         "member_remove_at_the_leader_keeps_the_only_link_between_two_members"}

if __name__ == "__main__":
    cases = list(all_cases())
    assert QUICK <= {case.__name__ for case in cases}
    run([case for case in cases if case.__name__ in QUICK], slow=[case for case in cases if case.__name__ not in QUICK])
