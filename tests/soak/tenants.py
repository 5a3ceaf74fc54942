"""Provides the soak test's heavy loads: sustained overwriting, large deletions and a greedy tenant.

Each load has a space of its own with a replica on every node, so the node whose memory is sampled carries all of them.
Each counts its `progress`, which shows whether the load lasted for the whole run.
"""
import contextlib
import subprocess

from harness.cluster import QUORATE, CommandFailed, wait_for
from harness.space_client import SpaceClient
from clients import TIMEOUT_SECONDS
from soak_cluster import SHARED_SPACES

NO_SPACE = "database space exceeded"
NEIGHBOUR_WRITES = 5
SHORT_HISTORY = ("--auto-compaction-retention", "10s")  # The history then stays small, although much is written.


class Tenant:
    def __init__(self, cluster, space, *settings):
        self.cluster, self.space, self.progress = cluster, space, 0
        self.clients = {}
        cluster.create(space, "--copies", len(cluster.members), *settings)

    def call(self, node, method, **fields):
        if node.etcd not in self.clients:
            self.clients[node.etcd] = SpaceClient(node.etcd, self.space, self.cluster.grpc_credentials, timeout=TIMEOUT_SECONDS)
        return self.clients[node.etcd].call(method, **fields)

    def finish(self):
        for client in self.clients.values():
            client.channel.close()


class OverwritingTenant(Tenant):
    """Overwrites a fixed set of keys with incompressible values. Only automatic compaction frees the old values.

    `progress` is the number of bytes that were acknowledged.
    """

    KEYS, KEYS_PER_STEP, VALUE_BYTES = 512, 16, 4000

    def __init__(self, cluster):
        super().__init__(cluster, "overwriting", *SHORT_HISTORY)

    def step(self, rng):
        keys = rng.sample(range(self.KEYS), self.KEYS_PER_STEP)
        puts = [{"request_put": {"key": b"k/%d" % key, "value": rng.randbytes(self.VALUE_BYTES)}} for key in keys]
        self.call(rng.choice(self.cluster.members), "KV/Txn", success=puts)
        self.progress += self.KEYS_PER_STEP * self.VALUE_BYTES

    def finish(self):
        node = self.cluster.members[0]
        stored = wait_for("the overwritten keys", lambda: self.call(node, "KV/Range", key=b"k/", range_end=b"k0", keys_only=True)).kvs
        assert sum(kv.version for kv in stored) * self.VALUE_BYTES >= self.progress, f"{self.space}: acknowledged writes are missing"
        wait_for(f"a compaction of {self.space}", lambda: self.call(node, "Maintenance/HashKV").compact_revision > 0)
        super().finish()


class DeletingTenant(Tenant):
    """Writes many keys and deletes them at once, in turn as a range and by revoking their lease. No fault may leave a part of them.

    Each round uses new names, so whatever remains of deleted keys accumulates. `progress` is the number of deletions.
    """

    KEYS, KEYS_PER_TRANSACTION, TRANSACTIONS_PER_STEP = 20_000, 125, 4

    def __init__(self, cluster):
        super().__init__(cluster, "deleting", *SHORT_HISTORY)
        self.deletion_was_sent = False
        cluster.put(self.space, "written", "0")

    @property
    def lease(self):
        """Every other round has a lease. Its id is the round's number, so an unanswered grant leaves no second lease behind."""
        return self.progress if self.progress % 2 else 0

    def count_keys(self, node):
        return self.call(node, "KV/Range", key=b"k/", range_end=b"k0", count_only=True).count

    def write_keys(self, node, written):
        """The key `written` counts the keys of all rounds. Comparing it keeps a delayed transaction from bringing deleted keys back."""
        if self.lease and self.call(node, "Lease/LeaseTimeToLive", ID=self.lease).TTL < 0:
            self.call(node, "Lease/LeaseGrant", ID=self.lease, TTL=1_000_000)

        for _ in range(self.TRANSACTIONS_PER_STEP):
            numbers = range(written, written + self.KEYS_PER_TRANSACTION)
            puts = [{"request_put": {"key": b"k/%08d" % number, "value": bytes(50), "lease": self.lease}} for number in numbers]
            answer = self.call(node, "KV/Txn", compare=[{"key": b"written", "target": "VALUE", "value": b"%d" % written}],
                               success=[*puts, {"request_put": {"key": b"written", "value": b"%d" % numbers.stop}}])
            written = numbers.stop
            if not answer.succeeded or written % self.KEYS == 0:
                return

    def delete_keys(self, node, written):
        count = self.count_keys(node)
        assert count == self.KEYS or (count == 0 and self.deletion_was_sent), f"{self.space}: {count} of {self.KEYS} keys exist"

        if count:
            self.deletion_was_sent = True
            if self.lease:
                self.call(node, "Lease/LeaseRevoke", ID=self.lease)
            else:
                self.call(node, "KV/DeleteRange", key=b"k/", range_end=b"k/%08d" % written)
            assert self.count_keys(node) == 0, f"{self.space}: keys have survived their deletion"

        self.deletion_was_sent = False
        self.progress += 1

    def step(self, rng):
        node = rng.choice(self.cluster.members)
        written = int(self.call(node, "KV/Range", key=b"written").kvs[0].value)
        if written < (self.progress + 1) * self.KEYS:
            self.write_keys(node, written)
        else:
            self.delete_keys(node, written)

    def finish(self):
        assert self.progress >= 2, f"{self.space}: only {self.progress} large deletions have happened"
        super().finish()


def write_to_shared_spaces(node, wait):
    """Commits some writes in each shared space through `node`. `wait` is like wait_for, and so fails if a space is starved."""
    for space in SHARED_SPACES:
        client = SpaceClient(node.etcd, space, node.cluster.grpc_credentials, timeout=TIMEOUT_SECONDS)
        with client.channel:
            for _ in range(NEIGHBOUR_WRITES):
                wait(f"a write of {space} beside a greedy tenant", lambda: client.call("KV/Put", key=b"neighbour"))


class GreedyTenant(Tenant):
    """Floods the first node with writes, and goes on although its quota refuses them. The shared spaces must keep writing there.

    The space has no rate limit. `progress` is the number of floods.
    """

    FLOOD = "bench put --conns 8 --inflight 32 --value-bytes 200 --warmup 0 --seconds 3600"

    def __init__(self, cluster):
        super().__init__(cluster, "greedy", "--quota", "8MiB", "--auto-compaction-retention", "0")
        self.node = cluster.members[0]

    @contextlib.contextmanager
    def flooding(self):
        command = [QUORATE, *self.FLOOD.split(), "--space", self.space, "--endpoints", self.node.etcd]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as program:
            try:
                yield
                assert program.poll() is None, f"the flood has ended early, with status {program.returncode}"
            finally:
                program.kill()

    def revision(self):
        return self.call(self.node, "KV/Range", key=b"probe").header.revision

    def is_refused(self):
        try:
            self.call(self.node, "KV/Put", key=b"probe")
        except CommandFailed as error:
            if NO_SPACE not in str(error):
                raise
            return bool(self.call(self.node, "Maintenance/Alarm", action="GET").alarms)  # A full disk refuses without an alarm.
        return False

    def free_quota(self):
        revision = self.call(self.node, "KV/DeleteRange", key=b"bench/", range_end=b"bench0").header.revision
        with contextlib.suppress(CommandFailed):  # An unanswered attempt may have compacted already.
            self.cluster.call("kv/compaction", {"revision": revision, "physical": True}, self.space, self.node)
        self.cluster.quorate("alarm", "disarm", "--space", self.space, at=self.node)
        return not self.is_refused()

    def flood(self, wait):
        """The flood lasts until the shared spaces have written, both after its start and after the quota has refused it."""
        before = wait(f"the revision of {self.space}", self.revision)
        with self.flooding():
            wait("the flood to begin", lambda: self.revision() > before)
            write_to_shared_spaces(self.node, wait)
            wait(f"{self.space} to reach its quota", self.is_refused)
            write_to_shared_spaces(self.node, wait)

        wait(f"{self.space} to write again", self.free_quota)
        self.progress += 1
