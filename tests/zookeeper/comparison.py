"""Runs a sequence from sequences.py on two ensembles, step by step, and finds the differences that a client could depend on.

All messages must be equal, and in the same order on each connection, with these exceptions:
- The zxids in Stats must correspond one to one and in order. The zxid of a reply must never decrease, and must not be below a zxid in its
  Stat.
- The zxids of events must correspond in the same way. ZooKeeper 3.8 sends none, so they are compared only with 3.9.
- The owners of ephemeral znodes must be corresponding sessions.
- Times must be within a day of the current time, and each zxid must have a single time.
- Order is ignored for children, ephemerals, identities, and the events caused by the end of one session.
"""
import collections
import itertools
import struct
import time

from harness.zookeeper import wire as zk
from sequences import DAY_MS, QUOTAS, SEEN, SUPER

TIMEOUT_MS = 3_600_000
Difference = collections.namedtuple("Difference", "kind step session expected got")
Answer = collections.namedtuple("Answer", "to zxid error value")


class Mismatch(Exception):
    pass


def require(condition, what):
    if not condition:
        raise Mismatch(what)


class Side:
    """The sessions of one sequence on one ensemble. Each new connection goes to the next member. On exit, all created znodes are deleted."""

    def __init__(self, servers, timeout, fence):
        self.members, self.timeout, self.fence = itertools.cycle(servers.members), timeout, fence
        self.connected, self.lost, self.owners = {}, {}, {0: "nobody"}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for session in {*self.connected, *self.lost}:
            with self.connection(session) as client:
                client.send(zk.close_session())
                client.rest()
        client = next(self.members).connect(timeout_ms=TIMEOUT_MS)
        client.all_ok([zk.add_auth("digest", SUPER.encode()), zk.sync()])
        found, level = [], ["", QUOTAS]
        while level:
            names = client.all_ok(zk.get_children(path or "/") for path in level)
            level = [f"{path}/{name}" for path, children in zip(level, names) for name in children if (path, name) != ("", "zookeeper")]
            found += level
        client.all_ok(map(zk.delete, reversed(found)))
        client.send(zk.close_session())
        client.rest()

    def connection(self, session):
        if session not in self.connected:
            identity, seen = self.lost.get(session, (None, 0))
            client = self.connected[session] = next(self.members).connect(identity, TIMEOUT_MS, seen)
            client.socket.settimeout(self.timeout)
            client.call(self.fence)
            self.owners.setdefault(client.session.id, len(self.owners))
        return self.connected[session]

    def disconnect(self, session):
        if client := self.connected.pop(session, None):
            self.lost[session] = client.session, client.zxid
            client.drop()

    def receive_replies(self, session, requests):
        client, received = self.connected[session], []
        try:
            for request in requests:
                while isinstance(message := client.receive(), zk.Event):
                    received.append(message)
                received.append(Answer("fence" if request is self.fence else request.name, *message[1:]))
                if request.name == "close_session" or message.error == zk.Error.AUTH_FAILED:
                    received.append(client.receive())  # This read should find the connection closed.
        except (OSError, AssertionError, struct.error) as error:
            received.append(str(error))
            self.disconnect(session)
        return received

    def run_step(self, step):
        """Runs one step, and returns the messages that each session received."""
        received = collections.defaultdict(list)
        if not step.requests:
            self.disconnect(step.session)
            return received
        seen = self.lost.get(step.session, (None, 0))[1]
        self.connection(step.session).send(*(one._replace(arguments=[seen if x is SEEN else x for x in one.arguments]) for one in step.requests))
        received[step.session] = self.receive_replies(step.session, step.requests)
        for client in self.connected.values():
            client.send(self.fence)
        for session in list(self.connected):
            received[session] += self.receive_replies(session, [self.fence])
        if step.requests[-1].name == "close_session":
            self.lost.pop(step.session, None)
            for messages in received.values():
                messages[:] = [one for kind, run in itertools.groupby(messages, type) for one in (sorted(run) if kind is zk.Event else run)]
        return received


def kind_of(message):
    if isinstance(message, Answer):
        return f"{message.to} {message.error!r}"
    return f"event {message.change!r}" if isinstance(message, zk.Event) else str(message)[:40]


def as_java_returns(path):
    """Returns `path` as ZooKeeper echoes it. ZooKeeper garbles invalid UTF-8 and surrogate pairs, neither of which is valid in a znode
    name.
    """
    text = path.encode(errors="surrogateescape").decode(errors="replace")
    units = (chr(unit) for unit, in struct.iter_unpack("<H", text.encode("utf-16-le")))
    return "".join(units).encode(errors="surrogatepass").decode(errors="surrogateescape")


class Comparator:
    """Compares messages, and raises Differs on a mismatch. `expected` is always ZooKeeper's value, and `got` is the tested server's."""

    def __init__(self, expected_owners, owners, version):
        self.expected_owners, self.owners, self.version = expected_owners, owners, version
        self.zxids, self.times, self.seen, self.header = {0: 0}, {}, collections.Counter(), 0

    def message(self, session, expected, got):
        if isinstance(expected, zk.Event) != isinstance(got, zk.Event):
            raise Mismatch(f"{kind_of(got)} is too much or early" if isinstance(got, zk.Event) else f"{kind_of(expected)} is missing or late")
        require(kind_of(expected) == kind_of(got), f"{kind_of(got)} in place of {kind_of(expected)}")
        if isinstance(got, zk.Event):
            if self.version != "3.8":
                self.zxid(expected.zxid, got.zxid, "the zxid of an event")
            got = got._replace(zxid=None, path=got.path if got.path == expected.path else as_java_returns(got.path))
        if not isinstance(got, Answer):
            return require(expected == got, f"the fields of {kind_of(got)}")
        if expected.zxid <= 0:
            require(got.zxid == expected.zxid, f"the zxid of {kind_of(got)}")
        else:
            require(got.zxid >= self.seen[session], f"the zxid falls at {kind_of(got)}")
            self.header = self.seen[session] = got.zxid
        self.value(got.to, expected.value, got.value)

    def zxid(self, theirs, ours, what):
        require(all((a < theirs, a > theirs) == (b < ours, b > ours) for a, b in self.zxids.items()), what)
        self.zxids[theirs] = ours

    def value(self, name, expected, got):
        require(type(expected) is type(got), f"{name}: null or not")
        if isinstance(got, zk.Stat):
            return self.stat(expected, got)
        if isinstance(got, zk.Result):
            require(expected[:2] == got[:2], f"{name}: result {got[:2]} in place of {expected[:2]}")
        if not isinstance(got, (list, tuple)):
            return require(expected == got or name == "sync" and expected == as_java_returns(got), f"{name}: a value")
        require(len(expected) == len(got), f"{name}: a count")
        if isinstance(got, list) and (name == "who_am_i" or all(isinstance(one, str) for one in got)):
            expected, got = sorted(expected), sorted(got)
        elif isinstance(got, list) and name == "get_acl" and sum(scheme == "digest" for _, scheme, _ in got) > 1:
            expected, got = sorted(expected), sorted(got)  # ZooKeeper expands `auth` to the caller's ids in hash table order.
        for pair in zip(expected, got):
            self.value(name, *pair)

    def stat(self, expected, got):
        for field in ("version", "cversion", "aversion", "length", "children"):
            require(getattr(expected, field) == getattr(got, field), f"Stat: {field}")
        require(self.expected_owners.get(expected.owner, expected.owner) == self.owners.get(got.owner, got.owner), "Stat: owner")
        for field in ("czxid", "mzxid", "pzxid"):
            self.zxid(getattr(expected, field), getattr(got, field), f"Stat: {field}")
            require(getattr(got, field) <= self.header, "the zxid of a reply is below its Stat's")
        for zxid, theirs, ours in ((got.czxid, expected.ctime, got.ctime), (got.mzxid, expected.mtime, got.mtime)):
            require(abs(ours - time.time() * 1000) < DAY_MS if theirs else ours == 0, "Stat: a time")
            require(self.times.setdefault(zxid, ours) == ours, "Stat: two times for one zxid")


class Pair:
    """Compares a reference ensemble with a tested ensemble. `tally` counts the messages that matched, by kind."""

    def __init__(self, reference, tested, timeout):
        self.reference, self.tested, self.timeout, self.tally = reference, tested, timeout, collections.Counter()

    def differences(self, steps, distort=list):
        """Yields each Difference. `distort` alters the messages from the tested ensemble, in order to test the comparison itself."""
        # All earlier events arrive before the reply to the fence request. A single server guarantees this without a sync.
        fence = zk.sync() if self.tested.size > 1 else zk.exists("/fence")
        with Side(self.reference, self.timeout, fence) as reference, Side(self.tested, self.timeout, fence) as tested:
            comparator = Comparator(reference.owners, tested.owners, self.reference.version)
            for index, step in enumerate(steps):
                expected, got = reference.run_step(step), tested.run_step(step)
                for session in {**expected, **got}:
                    received = distort(got[session])
                    try:
                        for pair in itertools.zip_longest(expected[session], received):
                            comparator.message(session, *pair)
                            self.tally[kind_of(pair[0])] += 1
                    except Mismatch as mismatch:
                        yield Difference(str(mismatch), index, session, expected[session], received)

    def first_difference(self, steps, distort=list):
        differences = self.differences(steps, distort)
        first = next(differences, None)
        differences.close()
        return first
