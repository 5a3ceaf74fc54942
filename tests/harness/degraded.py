"""Provides a cluster whose members' disks can hang or fill up, and clients on all three ports that notice what that costs them."""
import errno
import json
import os
import threading
import urllib.error
import urllib.request

from harness.cluster import PATIENCE_SECONDS, CommandFailed, free_ports, wait_for
from harness.consul import api as consul
from harness.failing_calls import Faults
from harness.sites import SitesCluster
from harness.spaces import b64
from harness.zookeeper import wire as zk

SPACE = "tenant"
SPACES = ("default", SPACE)
WRITING_CALLS = "write,sync,allocate,truncate,create,rename,delete"


class FaultyCluster(SitesCluster):
    """Has the space `tenant`, with ports for ZooKeeper and Consul. The election timeout is long, so that only a transfer moves a leader."""

    def __init__(self, zones="aaa", space_flags=(), flags=(), **options):
        super().__init__(zones, round_trip_ms=2, flags=("--election-timeout", "1s", *flags), **options)
        self.space_flags = space_flags
        self.space_zookeeper, self.space_consul = free_ports(2)

    def place(self, member, zone, role):
        super().place(member, zone, role)
        member.faults = Faults()
        member.own_variables = member.faults.environment

    def __enter__(self):
        super().__enter__()
        try:
            self.create(SPACE, "--listen-zookeeper", f":{self.space_zookeeper}", "--listen-consul", f":{self.space_consul}", *self.space_flags)
        except AssertionError:
            self.__exit__(AssertionError)
            raise
        return self

    def others(self, *members):
        return [member for member in self.running() if member not in members]

    def zookeeper_address(self, member, space):
        return member.zookeeper if space == "default" else f"{member.host}:{self.space_zookeeper}"

    def consul_address(self, member, space):
        return member.consul if space == "default" else f"{member.host}:{self.space_consul}"

    def leaders(self, at=None):
        """Returns the leader of each space. A space without a leader has None."""
        names = (self.call("spaces/describe", {"name": space}, at=at)["space"].get("leader") for space in SPACES)
        return [name and self.node(name) for name in names]

    def terms(self, at):
        return [self.call("kv/range", {"key": b64("k"), "serializable": True}, space, at)["header"]["raft_term"] for space in SPACES]

    def role_of(self, member, at):
        copies = self.call("spaces/describe", {"name": SPACE}, at=at)["space"]["copies"]
        return next(copy["role"] for copy in copies if copy["node"] == member.name)

    def make_leader(self, member):
        def leads():
            self.quorate("move-leader", member.name, check=False)
            self.quorate("space", "move", SPACE, "--leader", "--to", member.name, check=False)
            return self.leaders() == [member, member]
        wait_for(f"{member.name} to lead both spaces", leads)

    def wait_for_other_leaders(self, *members):
        at = self.others(*members)[0]
        wait_for("other leaders", lambda: not {None, *members} & set(self.leaders(at)))

    def write_until(self, what, condition, at, value_bytes=1):
        """A fault is noticed only by a write. The writes may hang, so they run beside the caller."""
        done = threading.Event()

        def write():
            while not done.wait(0.02):
                gateway(at, "kv/put", {"key": b64("filler"), "value": b64(os.urandom(value_bytes).hex()[:value_bytes])}, timeout=1)
        threading.Thread(target=write, daemon=True).start()
        try:
            wait_for(what, condition)
        finally:
            done.set()

    def wait_until_aside(self, *members, value_bytes=1):
        self.write_until("the members to step aside", lambda: all(member.metric("quorate_stepped_aside") for member in members),
                         self.others(*members)[0], value_bytes)

    def findings(self, at):
        """Returns what the doctor finds, as {(check, member): text}."""
        lines = [json.loads(line) for line in self.quorate("doctor", "--json", at=at, check=False).stdout.splitlines()]
        findings = [finding for line in lines for finding in line.get("findings", [line]) if "check" in finding]
        return {(finding["check"], finding.get("member")): json.dumps(finding) for finding in findings}


def hang_syncs(member):
    member.faults.block("sync", f"{member.data_dir}/")


def freeze_volume(member):
    member.faults.block(WRITING_CALLS, f"{member.data_dir}/")


def hang_flushes(member):
    member.faults.block("write,sync", f"{member.data_dir}/keyspace/")


def fill_disk(member):
    """Space that is already allocated stays usable, as on a real file system."""
    member.faults.fail("allocate", errno.ENOSPC, f"{member.data_dir}/")


def http(url, body=None, headers=None, timeout=PATIENCE_SECONDS):
    """Returns the status and the body. The status is 0 if there was no answer."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, body, headers or {}), timeout=timeout) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def gateway(member, path, body, headers=None, timeout=PATIENCE_SECONDS):
    return http(f"http://{member.etcd}/v3/{path}", json.dumps(body).encode(), headers, timeout)


def connect_zookeeper(address, **options):
    return wait_for(f"a ZooKeeper session at {address}", lambda: zk.Connection(address, **options))


def call_consul(address, *request):
    def attempt():
        with consul.Connection(address) as connection:
            answer = connection.call(*request)
        return answer if answer.code in (200, 404) else None
    return wait_for(f"Consul's {request[1]} at {address}", attempt)


class LiveSessions:
    """Keeps a lease with a lock and a ZooKeeper session alive in each space, through the first of `members` that serves."""

    TTL_SECONDS = 6

    def __init__(self, cluster, members):
        self.cluster, self.members, self.stopped = cluster, members, threading.Event()
        self.leases, self.threads = {}, []
        for space in SPACES:
            lease = self.leases[space] = wait_for("a lease", lambda: cluster.call("lease/grant", {"TTL": self.TTL_SECONDS}, space))["ID"]
            self.begin(self.renew_lease, space)
            wait_for("a lock", lambda: cluster.call("locks/acquire", {"name": "held", "session": lease, "no_wait": True}, space))
            session = connect_zookeeper(cluster.zookeeper_address(members[0], space), timeout_ms=1000 * self.TTL_SECONDS, timeout=3)
            session.ok(zk.create("/live", b"", zk.OPEN, zk.EPHEMERAL))
            self.begin(self.ping, space, session)

    def begin(self, task, *arguments):
        self.threads.append(threading.Thread(target=task, args=arguments, daemon=True))
        self.threads[-1].start()

    def renew_lease(self, space):
        turn = 0
        while not self.stopped.wait(0.3):
            member = self.members[turn % len(self.members)]
            status, text = gateway(member, "lease/keepalive", {"ID": self.leases[space]}, {"quorate-space": space}, timeout=3)
            turn += status != 200 or '"TTL"' not in text

    def ping(self, space, connection):
        turn, session = 0, connection.session
        while not self.stopped.wait(0.3):
            try:
                address = self.cluster.zookeeper_address(self.members[turn % len(self.members)], space)
                connection = connection or zk.Connection(address, session, 1000 * self.TTL_SECONDS, timeout=3)
                connection.call(zk.ping())
            except OSError:
                turn, connection = turn + 1, None
            except zk.Expired:
                return

    def check(self, at):
        for space in SPACES:
            left = wait_for("the lease's TTL", lambda: self.cluster.call("lease/timetolive", {"ID": self.leases[space]}, space, at))
            assert left.get("TTL") != "-1", f"a live lease has expired in {space}"
            if '"held"' not in (locks := self.cluster.quorate("locks", "list", "--json", "--space", space, at=at).stdout):
                raise CommandFailed(f"a held lock is gone in {space}: {locks}")
            with connect_zookeeper(self.cluster.zookeeper_address(at, space)) as reader:
                assert not reader.current(zk.exists("/live")).error, f"a live ZooKeeper session has expired in {space}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for thread in self.threads:
            thread.join()


def check_abandoned_sessions_expire(cluster, at):
    """Begins a lease and a ZooKeeper session in each space, never renews them, and waits for their keys to go."""
    def put_leased_key(space):
        """Each attempt has a lease of its own, because the lease of a failed attempt soon expires."""
        lease = cluster.call("lease/grant", {"TTL": 2}, space, at)["ID"]
        return cluster.call("kv/put", {"key": b64("abandoned"), "lease": lease}, space, at)

    for space in SPACES:
        wait_for("a leased key", lambda: put_leased_key(space))
        with connect_zookeeper(cluster.zookeeper_address(at, space), timeout_ms=4000) as session:
            session.ok(zk.create("/abandoned", b"", zk.OPEN, zk.EPHEMERAL))
    for space in SPACES:
        wait_for(f"a lease to expire in {space}", lambda: cluster.get(space, "abandoned", at) is None)
        with connect_zookeeper(cluster.zookeeper_address(at, space)) as reader:
            wait_for(f"a ZooKeeper session to expire in {space}", lambda: reader.current(zk.exists("/abandoned")).error)
