"""Provides a cluster whose nodes are in zones. Relays on loopback delay the traffic between zones, and can hold it back."""
import contextlib
import json
import queue
import threading
import time
import urllib.request

from harness.bench.servers import caller
from harness.cluster import PATIENCE_SECONDS, Member, Proxy, free_ports, wait_for
from harness.spaces import SpacesCluster, b64


def consul(address, path, body=None):
    """Sends a GET to a Consul port, or a PUT if there is a body, and returns the parsed response."""
    request = urllib.request.Request(f"http://{address}/v1/{path}", body and json.dumps(body).encode(), method="PUT" if body else "GET")
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
        return json.loads(answer.read() or "true")


class ZoneRelay(Proxy):
    """Stands in front of one node's peer port. It finds the zone of a connection's source from the process that owns it."""

    def __init__(self, cluster, member):
        self.cluster, self.member = cluster, member
        super().__init__(member.peer)

    def relay(self, near, far):
        nodes = list(self.cluster.members)
        try:
            index = caller(near.getpeername()[1], near.getsockname()[1], [node.process for node in nodes])
        except OSError:
            index = None
        if index is None:  # Its process has ended, or has just been started. The node will dial again.
            return self.end([near, far])
        zones = {self.member.zone, nodes[index].zone}
        if len(zones) == 1:
            return super().relay(near, far)
        threading.Thread(target=self.delay, args=(far, near, zones), daemon=True).start()
        return self.delay(near, far, zones)

    def delay(self, source, sink, zones):
        pieces = queue.SimpleQueue()
        threading.Thread(target=self.deliver, args=(pieces, source, sink, zones), daemon=True).start()
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                pieces.put((time.monotonic() + self.cluster.round_trip_seconds / 2, data))
        pieces.put((0, b""))

    def deliver(self, pieces, source, sink, zones):
        with contextlib.suppress(OSError):
            for due, data in iter(pieces.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                self.cluster.wait_until_connected(zones)
                sink.sendall(data)
        self.end([source, sink])


class SitesCluster(SpacesCluster):
    """`zones` has one letter for each initial node. A node in zone t is a tie-breaker. The nodes named in `late` start
    only when the others have stored data."""

    def __init__(self, zones, round_trip_ms=20, flags=(), late=(), **options):
        super().__init__(len(zones), start=False, flags=("--bcrypt-cost", "4", *flags), **options)
        self.round_trip_seconds, self.late = round_trip_ms / 1000, late
        self.cut_off, self.changed = [], threading.Condition()
        for member, zone in zip(self.members, zones):
            self.place(member, zone, "tie-breaker" if zone == "t" else "regular")

    def __enter__(self):
        for member in self.members:
            if member.name not in self.late:
                self.start(member)
        try:
            for name in self.late:
                self.put("default", "before", name)
                self.start(self.node(name))
            self.wait_healthy()
            wait_for("the zones and roles", lambda: self.layout() == {member.name: (member.zone, member.role) for member in self.members})
        except AssertionError:
            self.__exit__(AssertionError)
            raise
        return self

    def place(self, member, zone, role):
        member.zone, member.role, member.flags = zone, role, ()
        member.zookeeper, member.consul = (f"{member.host}:{port}" for port in free_ports(2))
        member.proxy = ZoneRelay(self, member)

    @staticmethod
    def start(member):
        return member.start("--zone", member.zone, "--role", member.role, "--listen-zookeeper", member.zookeeper,
                            "--listen-consul", member.consul, *member.flags)

    def add(self, zone, role, *flags):
        """Adds a node with `quorate member add`, starts it, and waits until it has its replicas of all spaces."""
        member = Member(self, len(self.members), free_ports(3))
        self.assign_address(member)
        self.place(member, zone, role)
        member.flags = ("--join", "--advertise-peer", member.advertised, *flags)
        wait_for("the member to be added",
                 lambda: self.quorate("member", "add", member.name, "--peer", member.advertised, "--zone", zone, "--role", role))
        self.members.append(member)
        self.size += 1
        self.start(member)
        wait_for(f"{member.name} to be healthy", member.healthy)
        wait_for(f"{member.name} to have its role", lambda: self.layout().get(member.name) == (zone, role))
        for space in self.spaces():
            self.wait_for_read_replica(space["settings"]["name"], member)
        return member

    def layout(self):
        return {node.get("name"): (node.get("zone"), node["role"]) for node in self.call("spaces/list")["nodes"]}

    def roles(self, space):
        return {replica["node"]: replica["role"] for replica in self.describe(space)["copies"]}

    def wait_for_read_replica(self, space, member):
        wait_for(f"a read replica of {space} on {member.name}", lambda: self.roles(space).get(member.name) == "read replica")

    def leader_zone(self, space, at=None):
        leader = self.call("spaces/describe", {"name": space}, at=at)["space"].get("leader")
        return leader and self.node(leader).zone

    def read(self, at, key, space=None, bound=None, **request):
        """Reads a key once. Returns None if the key does not exist."""
        found = self.call("kv/range", {"key": b64(key), **request}, space, at, {"quorate-max-staleness": bound} if bound else {})
        return found["kvs"][0]["value"] if "kvs" in found else None

    def in_zone(self, zone):
        return [member for member in self.members if member.zone == zone]

    def cut(self, *zones):
        """Holds back all traffic into and out of each zone, or between each pair of zones. Restores all other links."""
        with self.changed:
            self.cut_off = [set(ends) for ends in zones]
            self.changed.notify_all()

    def wait_until_connected(self, zones):
        with self.changed:
            self.changed.wait_for(lambda: not any(ends <= zones for ends in self.cut_off))
