"""Provides the soak test's clients of ZooKeeper, Consul, locks and transactions. The etcd clients are in harness/churn.py.

`step` does one operation at a random node, and fails an assertion if a response breaks a guarantee. It raises one of UNANSWERED if a fault
got in the way. `finish` runs when the faults have ended, and checks that the client has left nothing behind.
"""
import base64
import collections
import contextlib
import functools
import http.client
import itertools
import json
import signal
import subprocess
import time

from harness.bank import SPACES, get, part, put, step, values_read
from harness.cluster import PATIENCE_SECONDS, CommandFailed, wait_for
from harness.consul import api as consul
from harness.history import REGISTERS, History
from harness.spaces import b64
from harness.zookeeper import wire
from soak_cluster import USER

UNANSWERED = (CommandFailed, OSError, http.client.HTTPException)
TIMEOUT_SECONDS = 10
SESSION_SECONDS = 10
Register = collections.namedtuple("Register", "key value mod_revision")
numbers = itertools.count(1)


def call_consul(cluster, address, space, method, path, body=None, *expected_codes):
    with consul.Connection(address, cluster.consul_tokens[space], TIMEOUT_SECONDS, cluster.tls_context) as connection:
        answer = connection.call(method, path, body)
    if answer.code >= 500 or answer.code == 429:
        raise CommandFailed(answer.text)
    assert answer.code in (200, *expected_codes), f"{space}: {method} {path}: {answer.code} {answer.text}"
    return answer


class RegisterClient:
    """Reads, writes and swaps the registers of a history, which several clients share. Subclasses speak the protocol.

    Their `visit` writes and reads through one given node.
    """

    def __init__(self, cluster, history):
        self.cluster, self.history, self.space = cluster, history, history.name

    @classmethod
    def pair(cls, cluster, space):
        history = History(space, 0, base=0)
        return [cls(cluster, history), cls(cluster, history)]

    def new_value(self):
        return f"{self.space} {next(numbers)} ".encode().ljust(500, b".")

    def checked_read(self):
        floor, registers = self.history.newest, self.read()
        self.history.record_read(floor, max((register.mod_revision for register in registers), default=0), registers)
        return registers

    def checked_write(self, key, expected=None):
        floor, value = self.history.newest, self.new_value()
        if revision := self.write(key, value, expected):
            self.history.record_write(floor, revision, key, value)
            if expected:
                self.history.record_swap(key, expected.mod_revision, revision)
        else:
            self.history.record_refusal(value)

    def use_registers(self, rng):
        if rng.random() < 0.4:
            self.checked_write(rng.choice(REGISTERS))
        elif (registers := self.checked_read()) and rng.random() < 0.4:
            register = rng.choice(registers)
            self.checked_write(register.key, register)


class ZooKeeperClient(RegisterClient):
    """Moves its session from node to node. The session owns an ephemeral znode, which must last exactly as long."""

    def __init__(self, cluster, history):
        super().__init__(cluster, history)
        self.connection, self.session, self.ephemeral, self.zxid, self.versions = None, None, None, 0, {}
        self.wrap = functools.partial(cluster.tls_context.wrap_socket, server_hostname="localhost")
        self.last_write = 0  # When the session's last acknowledged write was sent.

    def connect(self, node):
        address = self.cluster.address(node, self.space, "zookeeper")
        try:
            self.connection = wire.Connection(address, self.session, 1000 * SESSION_SECONDS, self.zxid, wrap=self.wrap, timeout=TIMEOUT_SECONDS)
        except wire.Expired:
            assert time.monotonic() >= self.last_write + SESSION_SECONDS, f"{self.space}: a session has expired early"
            self.session = self.ephemeral = None
            raise CommandFailed("the session has expired") from None
        self.session = self.connection.session
        if self.ephemeral:
            self.call(wire.sync())
            stat = self.call(wire.exists(self.ephemeral), wire.Error.NO_NODE)
            self.call(wire.set_data("/sessions"))  # The session cannot write once it has expired.
            assert stat and stat.owner == self.session.id, f"{self.space}: a live session has lost {self.ephemeral}"
        else:
            self.call(wire.create("/sessions"), wire.Error.NODE_EXISTS)
            self.ephemeral = self.call(wire.create("/sessions/s", b"", wire.OPEN, wire.EPHEMERAL_SEQUENCE))

    def disconnect(self):
        if self.connection:
            self.zxid = self.connection.zxid
            self.connection.drop()
        self.connection = None

    def call(self, request, *expected_errors):
        """Returns the reply's value, or None if it has one of `expected_errors`."""
        reply = self.connection.call(request)
        if reply.error in (wire.Error.CONNECTION_LOSS, wire.Error.OPERATION_TIMEOUT, wire.Error.SESSION_EXPIRED, wire.Error.SESSION_MOVED,
                           wire.Error.SYSTEM, wire.Error.QUOTA_EXCEEDED):
            raise CommandFailed(repr(reply.error))
        assert reply.error in (wire.Error.OK, *expected_errors), f"{self.space}: {request}: {reply}"
        return reply.value

    def read(self):
        self.call(wire.sync())
        results = self.call(wire.multi_read([wire.get_data(b"/" + key) for key in REGISTERS]))
        found = {key: result.value for key, result in zip(REGISTERS, results) if not result.error}
        self.versions = {key: stat.version for key, (_, stat) in found.items()}
        return [Register(key, value, stat.mzxid) for key, (value, stat) in found.items()]

    def write(self, key, value, expected):
        path = b"/" + key
        if not self.call(wire.exists(path, True), wire.Error.NO_NODE):
            created = self.call(wire.create2(path, value), wire.Error.NODE_EXISTS)
            return created and created[1].mzxid
        sent = time.monotonic()
        stat = self.call(wire.set_data(path, value, self.versions[key] if expected else -1), wire.Error.BAD_VERSION)
        self.last_write = sent if stat else self.last_write
        assert not stat or path.decode() in [event.path for event in self.connection.events], f"{self.space}: a write overtook its event"
        self.connection.events.clear()
        return stat and stat.mzxid

    def step(self, rng):
        if rng.random() < 0.05:
            self.disconnect()
            if rng.random() < 0.2:  # The session is left to expire.
                self.session, self.ephemeral, self.last_write = None, None, 0
        try:
            if not self.connection:
                self.connect(rng.choice(self.cluster.members))
            self.use_registers(rng)
        except UNANSWERED:
            self.disconnect()
            raise

    def visit(self, node):
        self.disconnect()
        try:
            self.connect(node)
            self.checked_write(REGISTERS[0])
            self.checked_read()
        finally:
            self.disconnect()

    def finish(self):
        def ephemerals():
            with wire.Connection(self.cluster.address(self.cluster.members[0], self.space, "zookeeper"), wrap=self.wrap) as self.connection:
                self.checked_read()
                return self.call(wire.get_children("/sessions"))
        wait_for(f"the ZooKeeper sessions of {self.space} to expire", lambda: not ephemerals())


class ConsulClient(RegisterClient):
    """Also takes a key with a session, which it destroys or leaves to expire, and makes blocking queries."""

    address = None

    def call(self, method, path, body=None, *expected_codes):
        return call_consul(self.cluster, self.address, self.space, method, path, body, *expected_codes)

    def read(self):
        answer = self.call("GET", "kv/r?recurse&consistent", None, 404)
        return [Register(entry["Key"].encode(), base64.b64decode(entry["Value"]), entry["ModifyIndex"])
                for entry in (answer.json if answer.code == 200 else [])]

    def write(self, key, value, expected):
        operation = {"Verb": "cas" if expected else "set", "Key": key.decode(), "Value": b64(value.decode()),
                     "Index": expected.mod_revision if expected else 0}
        answer = self.call("PUT", "txn", [{"KV": operation}], *([409] if expected else []))
        return answer.code == 200 and answer.json["Results"][0]["KV"]["ModifyIndex"]

    def use_a_session(self, rng):
        session = self.call("PUT", "session/create", {"TTL": "10s", "Behavior": "delete", "NodeChecks": [], "LockDelay": "0s"}).json["ID"]
        key = f"kv/held/{session}"
        assert self.call("PUT", f"{key}?acquire={session}", "mine").json, f"{self.space}: a free key was refused"
        if rng.random() < 0.5:
            self.call("PUT", f"session/destroy/{session}")
            assert self.call("GET", f"{key}?consistent", None, 404).code == 404, f"{self.space}: a key has outlived its session"

    def step(self, rng):
        self.address = self.cluster.address(rng.choice(self.cluster.members), self.space, "consul")
        choice = rng.random()
        if choice < 0.05:
            self.use_a_session(rng)
        elif choice < 0.1:
            self.call("GET", f"kv/r?recurse&index={self.history.newest}&wait=200ms", None, 404)
        else:
            self.use_registers(rng)

    def visit(self, node):
        self.address = self.cluster.address(node, self.space, "consul")
        self.checked_write(REGISTERS[0])
        self.checked_read()

    def finish(self):
        wait_for(f"the Consul sessions of {self.space} to expire", lambda: not self.call("GET", "session/list?consistent").json)
        held = wait_for("the held keys", lambda: self.call("GET", "kv/held?recurse&consistent", None, 404))
        assert held.code == 404, f"{self.space}: keys have outlived their sessions"
        wait_for("a last read", lambda: self.checked_read() is not None)


class LockClient:
    """Increments a guarded counter while it holds a lock. Sometimes it keeps the lock until it expires, and writes all the same."""

    def __init__(self, cluster, space):
        self.cluster, self.space, self.count = cluster, space, 0
        wait_for("the guard", lambda: cluster.call("locks/guard", {"name": "counter", "prefix": b64("guarded/")}, space))

    def step(self, rng):
        login = self.cluster.call("auth/authenticate", USER, self.space, rng.choice(self.cluster.members))["token"]

        def call(path, body, **headers):
            return self.cluster.call(path, body, self.space, rng.choice(self.cluster.members), {"Authorization": login, **headers})

        def write(count):
            request = {"key": b64("guarded/counter"), "value": b64(f"{count} {token}"), "prev_kv": True}
            return call("kv/put", request, **{"quorate-fence": str(token)}).get("prev_kv")

        ttl_ms = rng.choice((1000, 1000, 5000))  # On a busy machine, the short one often ends before the write.
        ticket = call("locks/acquire", {"name": "counter", "ttl_ms": ttl_ms, "wait_ms": 3000})["ticket"]
        token, ticket = int(ticket["token"]), {field: ticket[field] for field in ("name", "ticket", "session")}
        seen = call("kv/range", {"key": b64("guarded/counter")}).get("kvs", [None])[0]
        count, last_token = map(int, base64.b64decode(seen["value"]).split()) if seen else (0, 0)
        assert count >= self.count, f"{self.space}: the counter has fallen from {self.count} to {count}"
        replaced = write(count + 1)
        self.count = count + 1
        assert replaced == seen, f"{self.space}: the holder of token {token} read {seen}, and then replaced {replaced}"
        assert last_token < token, f"{self.space}: token {token} was accepted after {last_token}"
        call("locks/await-end" if rng.random() < 0.05 else "locks/release", ticket)
        with contextlib.suppress(CommandFailed):
            write(-1)
            raise AssertionError(f"{self.space}: token {token} was accepted after its ticket had ended")

    def finish(self):
        wait_for(f"the lock of {self.space} to be free",
                 lambda: self.cluster.call("locks/acquire", {"name": "counter", "ttl_ms": 100, "no_wait": True}, self.space))


class CounterClient:
    """Increments a key that no other client writes. Each increment must count once, or at most once if it was unanswered."""

    def __init__(self, cluster, space):
        self.cluster, self.space, self.acknowledged, self.sent = cluster, space, 0, 0

    def step(self, rng):
        self.sent += 1
        value = int(self.cluster.call("kv/increment", {"key": b64("count"), "by": 1}, self.space, rng.choice(self.cluster.members))["value"])
        assert self.acknowledged < value <= self.sent, f"{self.space}: increment {self.sent} has changed {self.acknowledged} into {value}"
        self.acknowledged = value

    def finish(self):
        assert self.acknowledged, f"{self.space}: no increment was acknowledged"


class PartitionWorker:
    """Shares partitions with other workers, and writes each partition's token to a guarded key. That token must never fall.

    Sometimes the worker abandons its ticket, as if it had died.
    """

    PARTITIONS = 6

    def __init__(self, cluster, space):
        self.cluster, self.space, self.ticket, self.takeovers = cluster, space, None, 0
        wait_for("the guard", lambda: cluster.call("locks/guard", {"name": "jobs", "prefix": b64("jobs/")}, space))

    def read_assignment(self, node):
        """Returns the first message of the worker's stream, which lists all its partitions."""
        with contextlib.closing(http.client.HTTPSConnection(node.etcd, timeout=TIMEOUT_SECONDS, context=self.cluster.tls_context)) as stream:
            stream.request("POST", "/v3/locks/follow-partitions", json.dumps({"name": "jobs", "ticket": self.ticket["ticket"]}),
                           {"quorate-space": self.space})
            line = stream.getresponse().readline()
        if not line.startswith(b'{"result"') or not line.endswith(b"\n"):
            raise CommandFailed(line.decode())
        return json.loads(line)["result"]

    def write(self, node, partition):
        request = {"key": b64(f"jobs/{partition.get('number', 0)}/owner"), "value": b64(partition["token"]), "prev_kv": True}
        replaced = self.cluster.call("kv/put", request, self.space, node, {"quorate-fence": partition["token"]}).get("prev_kv")
        last_token = int(base64.b64decode(replaced["value"])) if replaced else 0
        assert last_token <= int(partition["token"]), f"{self.space}: {partition} was accepted after token {last_token}"
        if 0 < last_token < int(partition["token"]):
            self.takeovers += 1

    def work(self, node):
        self.cluster.call("locks/renew", self.ticket, self.space, node)
        assignment = self.read_assignment(node)
        partitions, stop_from = assignment.get("granted", []), int(assignment.get("stop_from", 0))
        for partition in partitions:
            self.write(node, partition)

        if stopped := [partition for partition in partitions if 0 < stop_from <= int(partition["token"])]:
            self.cluster.call("locks/release-partitions", {**self.ticket, "tokens": [one["token"] for one in stopped]}, self.space, node)
            with contextlib.suppress(CommandFailed):
                self.write(node, stopped[0])
                raise AssertionError(f"{self.space}: {stopped[0]} was accepted after its release")

    def step(self, rng):
        node = rng.choice(self.cluster.members)
        if not self.ticket or rng.random() < 0.05:
            request = {"name": "jobs", "mode": "PARTITIONED", "places": self.PARTITIONS, "ttl_ms": 1000 * SESSION_SECONDS}
            ticket = self.cluster.call("locks/acquire", request, self.space, node)["ticket"]
            self.ticket = {field: ticket[field] for field in ("name", "ticket", "session")}
        try:
            self.work(node)
        except CommandFailed:
            self.ticket = None  # It may have expired.
            raise

    def finish(self):
        assert self.takeovers, f"{self.space}: a worker has never taken over a partition"


class FrozenClient:
    """Opens a watch of all etcd keys, sends more ZooKeeper requests than a rate limit lets pass, and then neither reads nor pings.

    Its session must end although its requests are still queued. The other clients of the space must go on meanwhile.
    """

    QUEUED_REQUESTS = 3000  # The limit needs 100 s for them, and the session's timeout is 4 s.

    def __init__(self, cluster, space):
        self.cluster, self.space = cluster, space
        self.connections, self.ephemeral, self.sessions_ended = contextlib.ExitStack(), None, 0
        self.next_freeze = 0

    def connect(self, node):
        wrap = functools.partial(self.cluster.tls_context.wrap_socket, server_hostname="localhost")
        connection = wire.Connection(self.cluster.address(node, self.space, "zookeeper"), None, 4000, wrap=wrap, timeout=TIMEOUT_SECONDS)
        return self.connections.enter_context(connection)

    def freeze(self, node):
        watch = http.client.HTTPSConnection(node.etcd, timeout=TIMEOUT_SECONDS, context=self.cluster.tls_context)
        self.connections.callback(watch.close)
        watch.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("\0"), "range_end": b64("\0")}}),
                      {"quorate-space": self.space})
        if (response := watch.getresponse()).status != http.HTTPStatus.OK:
            raise CommandFailed(f"the watch was refused: {response.reason}")

        session, path = self.connect(node), f"/frozen{next(numbers)}"
        if error := session.call(wire.create(path, b"", wire.OPEN, wire.EPHEMERAL)).error:
            raise CommandFailed(repr(error))
        self.ephemeral = path
        session.send(*[wire.set_data(path, bytes(100))] * self.QUEUED_REQUESTS)

    def step(self, rng):
        node = rng.choice(self.cluster.members)
        if self.ephemeral:
            with self.connect(node) as observer:
                synced, found = observer.call(wire.sync()), observer.call(wire.exists(self.ephemeral))
            assert found.error or found.value.version < self.QUEUED_REQUESTS / 2, f"{self.space}: queued requests keep a frozen session alive"
            if synced.error or found.error != wire.Error.NO_NODE:
                raise CommandFailed("the frozen session has not ended")
            self.ephemeral, self.next_freeze = None, time.monotonic() + 30
            self.sessions_ended += 1
        elif time.monotonic() >= self.next_freeze:
            self.connections.close()
            self.freeze(node)

    def finish(self):
        self.connections.close()
        assert self.sessions_ended, f"{self.space}: no frozen session has ended"


def read_accounts(cluster, at=None):
    """Reads the account of each space in one transaction, and checks that the balances add up to zero."""
    answer = cluster.call("dtx/run", {"parts": [part(space, get("account")) for space in SPACES]}, at=at)
    balances = [keys.get("account") for keys in values_read(answer)]
    assert sum(int(balance or 0) for balance in balances) == 0, f"a reader has seen a part of a transaction: {balances}"
    return balances


class TransferClient:
    """Moves money between the spaces. Each transfer writes its number into all of them, to show whether it has committed."""

    def __init__(self, cluster, classic):
        self.cluster, self.classic, self.key = cluster, classic, f"last-transfer/{classic}"
        self.committed, self.refused = 0, set()

    def check_last_transfer(self, at):
        answer = self.cluster.call("dtx/run", {"parts": [part(space, get(self.key)) for space in SPACES]}, at=at)
        found = {int(keys.get(self.key, 0)) for keys in values_read(answer)}
        assert len(found) == 1 and min(found) >= self.committed and not found & self.refused, f"after {self.committed}, the spaces have {found}"
        self.committed = min(found)

    def step(self, rng):
        self.check_last_transfer(rng.choice(self.cluster.members))
        number, parts = next(numbers), []
        for space, balance, amount in zip(SPACES, read_accounts(self.cluster, rng.choice(self.cluster.members)), rng.sample((-5, 1, 4), 3)):
            unchanged = {"target": "VALUE", "value": b64(balance)} if balance else {"target": "VERSION", "version": 0}
            # A transfer whose response was lost must not commit after its successor.
            in_order = {"target": "VALUE", "value": b64(str(self.committed))} if self.committed else {"target": "VERSION", "version": 0}
            parts.append(part(space, put("account", int(balance or 0) + amount), put(self.key, number),
                              compare=[{"key": b64("account"), **unchanged}, {"key": b64(self.key), **in_order}]))
        if self.cluster.call("dtx/run", {"parts": parts, "classic": self.classic}, at=rng.choice(self.cluster.members)).get("succeeded"):
            self.committed = number
        else:
            self.refused.add(number)

    def finish(self):
        self.cluster.wait_for_no_intent_locks()
        wait_for("the last transfer", lambda: self.check_last_transfer(self.cluster.members[0]) is None)
        assert self.committed, "no transfer has committed"


class SqlClient:
    """Increments a key of a space and a row of each database in one transaction. Sometimes it kills its own program."""

    def __init__(self, cluster):
        self.cluster, self.committed, self.highest_possible = cluster, 0, 0
        cluster.put("us", "deposits", "0")

    def deposits(self, at):
        return int(base64.b64decode(self.cluster.call("kv/range", {"key": b64("deposits")}, "us", at)["kvs"][0]["value"]))

    def check_databases(self, at):
        """Returns the number of deposits, or raises CommandFailed while a transaction is in doubt."""
        before = self.deposits(at)
        assert self.committed <= before <= self.highest_possible, f"the space has {before} deposits, and {self.committed} were acknowledged"
        if any(database.prepared() for database in self.cluster.databases):
            raise CommandFailed("a branch is in doubt")
        amounts = [database.amounts() for database in self.cluster.databases]
        if self.deposits(at) != before:
            raise CommandFailed("an earlier transaction has just committed")
        assert amounts == [[before]] * 2, f"the space has {before} deposits, and the databases have {amounts}"
        return before

    def step(self, rng):
        count = self.check_databases(rng.choice(self.cluster.members))
        steps = step("compare", space="us", key="deposits", value=count) + step("put", space="us", key="deposits", value=count + 1)
        steps += "".join(step("statement", database=database.name, sql="UPDATE account SET amount = amount + 1")
                         for database in self.cluster.databases)
        endpoints = ",".join(node.etcd for node in rng.sample(self.cluster.members, 3))
        with self.cluster.start_steps(steps, "--databases", self.cluster.databases_file, "--limit", "4", endpoints=endpoints) as program:
            if rng.random() < 0.2:
                time.sleep(rng.uniform(0.02, 0.2))
                program.kill()
            try:
                output = program.communicate(timeout=PATIENCE_SECONDS)[0]
            except subprocess.TimeoutExpired:
                program.kill()
                raise AssertionError("dtx run does not end") from None
        assert program.returncode in (0, 1, 2, 3, -signal.SIGKILL), f"dtx run has ended with {program.returncode}: {output}"
        if program.returncode not in (1, 2):
            self.highest_possible = count + 1
        if program.returncode != 0:
            raise CommandFailed(output)
        self.committed = count + 1

    def finish(self):
        wait_for("the databases to be recovered", lambda: self.check_databases(self.cluster.members[0]))
        wait_for("no transaction to be open", lambda: not self.cluster.quorate("dtx", "ls").stdout)
