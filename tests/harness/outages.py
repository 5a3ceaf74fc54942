"""Provides a cluster in which single links can be cut, and the ways in which a member can become unreachable."""
import os
import signal
import string
import time

from harness.cluster import Member, free_ports, wait_for
from harness.sites import SitesCluster, ZoneRelay
from harness.spaces import b64

REPORT_SECONDS = 1  # A node tells its peers about its links several times in this period. No metric shows that they know.
RELAY_SECONDS = 0.2  # The frames that a member has sent before an outage arrive within this time. Until then, it counts as alive.


class LinkRelay(ZoneRelay):
    """Also closes the connections of severed links, so that both ends notice at once."""

    def __init__(self, cluster, member):
        self.connections = []
        super().__init__(cluster, member)

    def delay(self, source, sink, zones):
        with self.lock:
            self.connections.append((zones, source))
        self.close_severed()
        super().delay(source, sink, zones)

    def close_severed(self):
        with self.lock:
            severed = [connection for zones, connection in self.connections if zones in self.cluster.severed]
            self.connections = [(zones, connection) for zones, connection in self.connections if connection not in severed]
        self.end(severed)


class LinkedCluster(SitesCluster):
    """Has a zone for each node: n1 is in a, n2 in b, and so on. `cut` silences links, and `sever` closes them."""

    def __init__(self, size, election_timeout="2s", flags=()):
        self.severed = []
        super().__init__(string.ascii_lowercase[:size], round_trip_ms=0, flags=("--election-timeout", election_timeout, *flags))

    def place(self, member, zone, role):
        super().place(member, zone, role)
        member.proxy.close()
        member.proxy = LinkRelay(self, member)

    def add_learner(self, zone):
        """Adds a learner that is not promoted automatically, and waits until it has started."""
        member = Member(self, len(self.members), free_ports(3))
        self.assign_address(member)
        self.place(member, zone, "regular")
        member.flags = ("--join", "--advertise-peer", member.advertised)
        wait_for("the learner to be added", lambda: self.quorate("member", "add", member.name, "--peer", member.advertised, "--learner"))
        self.members.append(member)
        self.size += 1
        self.start(member)
        wait_for("the learner to start", lambda: member.name in self.member_ids())
        return member

    def sever(self, *links):
        """Closes the link between each pair of members, and restores all other links. Waits until the members have noticed."""
        self.severed = [{first.zone, second.zone} for first, second in links]
        for member in self.members:
            member.proxy.close_severed()
        self.wait_for_links()
        time.sleep(REPORT_SECONDS if links else 0)

    def wait_for_links(self):
        running = self.running()
        for member in running:
            peers = [peer for peer in running if peer is not member and {member.zone, peer.zone} not in self.severed]
            wait_for(f"{member.name} to have {len(peers)} links", lambda: member.metric("quorate_peer_links") == len(peers))

    def member_ids(self, at=None):
        """Returns the id of each member that has started, by name."""
        members = wait_for("the members", lambda: self.call("cluster/member/list", {"linearizable": True}, at=at))["members"]
        return {member["name"]: member["ID"] for member in members if "name" in member}

    def term(self, space, at):
        return int(self.call("kv/range", {"key": b64("k"), "serializable": True}, space, at)["header"]["raft_term"])

    def leader_of(self, space, at=None):
        name = self.call("spaces/describe", {"name": space}, at=at)["space"].get("leader")
        return name and self.node(name)

    def make_leader(self, member, space="default"):
        def leads():
            words = ("move-leader", member.name) if space == "default" else ("space", "move", space, "--leader", "--to", member.name)
            self.quorate(*words, check=False)
            return self.leader_of(space, member) is member
        wait_for(f"{member.name} to lead {space}", leads)


# Each outage begins when its function returns. The function returns another one, which ends the outage.

def kill(cluster, member):
    member.kill()
    return lambda: cluster.start(member)


def freeze(_, member):
    member.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, member.process.pid, os.WSTOPPED)
    time.sleep(RELAY_SECONDS)
    return lambda: member.process.send_signal(signal.SIGCONT)


def cut_off(cluster, member):
    """The connections stay open, as they do when a network drops all packets."""
    cluster.cut(member.zone)
    time.sleep(RELAY_SECONDS)
    return cluster.cut


OUTAGES = {"killed": kill, "frozen": freeze, "cut_off": cut_off}
