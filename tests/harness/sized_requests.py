"""Fills a server with a given number of entries through each protocol, and lists the requests whose work is measured on them."""
import base64
import contextlib
import enum
import functools
import random
import signal
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from harness.cluster import PATIENCE_SECONDS, Cluster, free_ports, wait_for
from harness.consul import api as consul
from harness.space_client import SpaceClient, open_watch
from harness.work_meter import Work, WorkMeter
from harness.zookeeper import wire as zk

VALUE_BYTES = 100
LEASE = 7
KEYS = {"key": b"k/", "range_end": b"k0"}
LEASED_KEYS = {"key": b"l/", "range_end": b"l0"}
ONE_KEY = b"k/0000007"
CONSUL_OPERATIONS_MAX = 64
WATCHERS = 20


def batches(items: list[Any], size: int) -> Iterator[list[Any]]:
    return (items[start:start + size] for start in range(0, len(items), size))


class EtcdData:
    """`size` keys under k/, and as many under l/ with one lease. It works with etcd too."""

    def __init__(self, address: str, size: int) -> None:
        self.address, self.size = address, size
        self.random = random.Random(size)
        self.filled_revision = self.deletion_revision = 0
        self.reconnect()

    def reconnect(self) -> None:
        self.etcd = SpaceClient(self.address, timeout=10 * PATIENCE_SECONDS)

    def shuffled_names(self) -> list[str]:
        return [f"{number:07}" for number in self.random.sample(range(self.size), self.size)]

    def fill(self) -> None:
        wait_for("a lease", lambda: self.etcd.call("Lease/LeaseGrant", ID=LEASE, TTL=100_000))
        for prefix, lease in (("k/", 0), ("l/", LEASE)):
            for names in batches(self.shuffled_names(), 128):
                puts = [{"request_put": {"key": (prefix + name).encode(), "value": self.random.randbytes(VALUE_BYTES), "lease": lease}}
                        for name in names]
                self.filled_revision = self.etcd.call("KV/Txn", success=puts).header.revision
        self.etcd.put(b"later")

    def range(self, expected_count: int, **fields: Any) -> None:
        assert len(self.etcd.call("KV/Range", **fields).kvs) == expected_count

    def list_in_transaction(self) -> None:
        response = self.etcd.call("KV/Txn", success=[{"request_range": KEYS}])
        assert len(response.responses[0].response_range.kvs) == self.size

    def compare_prefix(self, *success: dict[str, Any]) -> None:
        compare = {**KEYS, "target": "VERSION", "result": "GREATER", "version": 0}
        assert self.etcd.call("KV/Txn", compare=[compare], success=success).succeeded

    def list_keys_of_lease(self) -> None:
        assert len(self.etcd.call("Lease/LeaseTimeToLive", ID=LEASE, keys=True).keys) == self.size

    def renew_lease(self) -> None:
        request = urllib.request.Request(f"http://{self.address}/v3/lease/keepalive", b'{"ID": %d}' % LEASE)
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as response:
            assert b"TTL" in response.read()

    def download_snapshot(self) -> None:
        pieces = self.etcd.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", self.etcd.timeout)
        assert sum(map(len, pieces)) > self.size * VALUE_BYTES

    def delete_prefix(self) -> None:
        response = self.etcd.call("KV/DeleteRange", **KEYS)
        assert response.deleted == self.size
        self.deletion_revision = response.header.revision

    def watch_deletion(self, expected_count: int, **fields: Any) -> None:
        with contextlib.closing(open_watch(self.etcd, start_revision=self.deletion_revision, **fields)) as watch:
            assert len(watch.revisions_until(self.deletion_revision)) == expected_count

    def revoke_lease(self) -> None:
        self.etcd.call("Lease/LeaseRevoke", ID=LEASE)
        self.range(0, **LEASED_KEYS)


class Data(EtcdData):
    """Can add `size` children to a znode, and as many of Consul's keys under c/."""

    def __init__(self, address: str, zookeeper_address: str, consul_address: str, size: int) -> None:
        self.zookeeper_address, self.consul_address = zookeeper_address, consul_address
        super().__init__(address, size)

    def reconnect(self) -> None:
        super().reconnect()
        self.open_session()

    def open_session(self) -> None:
        self.owner = wait_for("a session", lambda: zk.Connection(self.zookeeper_address))

    def add_znodes(self, parent: str, mode: int) -> None:
        self.open_session()  # The earlier one may have expired.
        self.owner.ok(zk.create(parent))
        for names in batches(self.shuffled_names(), 500):
            self.owner.ok(zk.multi([zk.create(f"{parent}/{name}", b"v", zk.OPEN, mode) for name in names]))

    def add_consul_keys(self) -> None:
        value = base64.b64encode(bytes(VALUE_BYTES)).decode()
        with consul.Connection(self.consul_address) as connection:
            for names in batches(self.shuffled_names(), CONSUL_OPERATIONS_MAX):
                assert connection.call("PUT", "txn", [{"KV": {"Verb": "set", "Key": f"c/{name}", "Value": value}} for name in names]).good

    def consul(self, *request: Any) -> Any:
        with consul.Connection(self.consul_address) as connection:
            return connection.call(*request).good

    def list_znodes(self, request: zk.Request) -> None:
        assert len(self.owner.ok(request)) == self.size

    def list_consul_keys(self, query: str, expected_count: int) -> None:
        assert len(self.consul("GET", f"kv/{query}")) == expected_count

    def close_session(self) -> None:
        """The watchers read nothing until the session has ended, and one of them then reads everything."""
        with contextlib.ExitStack() as stack:
            watchers = [stack.enter_context(zk.Connection(self.zookeeper_address)) for _ in range(WATCHERS)]
            for number, watcher in enumerate(watchers):
                watcher.ok(zk.add_watch("/e" if number == 0 else f"/e/{number:07}", zk.WATCH_RECURSIVE))
            self.owner.close()
            assert len(watchers[0].events_so_far()) == self.size


class Growth(enum.Enum):
    FLAT = "The request and its answer are the same at any size."
    LINEAR = "The request concerns every entry."


class Request(NamedTuple):
    name: str
    growth: Growth
    send: Callable[[Any], object]
    is_cold: bool = False  # The server restarts before the request, so that no value is cached.
    fill: Callable[[Any], object] = lambda data: None  # Adds data before that restart.


FLAT, LINEAR = Growth

# Each table runs in this order, because the later requests delete the data.
ETCD_REQUESTS = [
    Request("get one key", FLAT, lambda data: data.range(1, key=ONE_KEY), is_cold=True),
    Request("get the first page of a prefix", FLAT, lambda data: data.range(100, **KEYS, limit=100)),
    Request("get the last key of a prefix", FLAT, lambda data: data.range(1, **KEYS, limit=1, sort_order="DESCEND")),
    Request("count a prefix", FLAT, lambda data: data.range(0, **KEYS, count_only=True)),
    Request("put one key", FLAT, lambda data: data.etcd.call("KV/Put", key=ONE_KEY, value=b"new", prev_kv=True)),
    Request("renew a lease", FLAT, EtcdData.renew_lease),
    Request("get the newest key of a prefix", LINEAR,
            lambda data: data.range(1, **KEYS, limit=1, sort_order="DESCEND", sort_target="CREATE")),
    Request("list the names of a prefix", LINEAR, lambda data: data.range(data.size, **KEYS, keys_only=True)),
    Request("list a prefix", LINEAR, lambda data: data.range(data.size, **KEYS), is_cold=True),
    Request("list a prefix at an old revision", LINEAR,
            lambda data: data.range(data.size, **KEYS, revision=data.filled_revision), is_cold=True),
    Request("list a prefix by value", LINEAR, lambda data: data.range(data.size, **KEYS, sort_order="ASCEND", sort_target="VALUE")),
    Request("list a prefix in a transaction", LINEAR, EtcdData.list_in_transaction, is_cold=True),
    Request("compare a prefix", LINEAR, EtcdData.compare_prefix),
    Request("compare a prefix and put", LINEAR, lambda data: data.compare_prefix({"request_put": {"key": b"later"}})),
    Request("list the keys of a lease", LINEAR, EtcdData.list_keys_of_lease),
    Request("download a snapshot", LINEAR, EtcdData.download_snapshot),
    Request("delete a prefix", LINEAR, EtcdData.delete_prefix),
    Request("watch a deletion with previous values", LINEAR, lambda data: data.watch_deletion(data.size, **KEYS, prev_kv=True)),
    Request("compact", LINEAR, lambda data: data.etcd.call("KV/Compact", "Compaction", revision=data.deletion_revision, physical=True)),
    Request("watch a deletion from its compacted revision", LINEAR, lambda data: data.watch_deletion(data.size, **KEYS)),
    Request("revoke a lease", LINEAR, EtcdData.revoke_lease),
]
ZOOKEEPER_REQUESTS = [
    Request("get one znode", FLAT, lambda data: data.owner.ok(zk.get_data("/p/0000007")), is_cold=True,
            fill=lambda data: data.add_znodes("/p", zk.PERSISTENT)),
    Request("get the status of a parent", FLAT, lambda data: data.owner.ok(zk.exists("/p"))),
    Request("set one znode", FLAT, lambda data: data.owner.ok(zk.set_data("/p/0000007", b"new"))),
    Request("create and delete one child", FLAT, lambda data: data.owner.ok(zk.multi([zk.create("/p/new"), zk.delete("/p/new")]))),
    Request("count the descendants of a znode", LINEAR, lambda data: data.owner.ok(zk.get_all_children_number("/p"))),
    Request("list the children of a znode", LINEAR, lambda data: data.list_znodes(zk.get_children("/p"))),
    Request("list the ephemeral znodes of a session", LINEAR, lambda data: data.list_znodes(zk.get_ephemerals("/e")),
            fill=lambda data: data.add_znodes("/e", zk.EPHEMERAL)),
    Request("close a session with its ephemeral znodes", LINEAR, Data.close_session),
]
CONSUL_REQUESTS = [
    Request("get one of Consul's keys", FLAT, lambda data: data.list_consul_keys("c/0000007", 1), is_cold=True, fill=Data.add_consul_keys),
    Request("put one of Consul's keys", FLAT, lambda data: data.consul("PUT", "kv/c/0000007", b"new")),
    Request("list Consul's folders", LINEAR, lambda data: data.list_consul_keys("?keys&separator=/", 1)),
    Request("list the names of Consul's keys", LINEAR, lambda data: data.list_consul_keys("c/?keys", data.size)),
    Request("list Consul's keys", LINEAR, lambda data: data.list_consul_keys("c/?recurse", data.size)),
    Request("download a snapshot with znodes and Consul's keys", LINEAR, EtcdData.download_snapshot),
    Request("delete Consul's keys", LINEAR, lambda data: data.consul("DELETE", "kv/c/?recurse")),
]
REQUESTS = [*ETCD_REQUESTS, *ZOOKEEPER_REQUESTS, *CONSUL_REQUESTS]


def measure_each(requests: list[Request], data: EtcdData, meter: WorkMeter, restart: Callable[[], None],
                 pid: Callable[[], int]) -> Iterator[tuple[Request, Work]]:
    def send_and_settle(request: Request) -> None:
        request.send(data)
        data.range(1, key=b"later")  # The last turn of the request has ended when this is answered.

    data.fill()
    for request in requests:
        request.fill(data)
        if request.is_cold:
            restart()
            data.reconnect()
            data.range(1, key=b"later")
        yield request, meter.measure(pid(), functools.partial(send_and_settle, request))


def measure_requests(size: int, counts_heap: bool = False) -> Iterator[tuple[Request, Work]]:
    """Starts a server whose main thread serves every client, fills it, and measures each request."""
    zookeeper_address, consul_address = (f"127.0.0.1:{port}" for port in free_ports(2))
    flags = ("--reactors", "0", "--memory", "1GiB", "--listen-zookeeper", zookeeper_address, "--listen-consul", consul_address)
    with Cluster(1, start=False, flags=flags) as cluster:
        member, meter = cluster.members[0], WorkMeter(cluster.directory, counts_heap)
        member.own_variables = meter.environment

        def start() -> None:
            member.start()
            cluster.wait_healthy()

        def restart() -> None:
            member.kill(signal.SIGTERM)
            start()

        start()
        data = Data(member.etcd, zookeeper_address, consul_address, size)
        yield from measure_each(REQUESTS, data, meter, restart, lambda: member.process.pid)
