"""Generates seeded sequences of requests from several sessions for back_to_back_test.py. ZooKeeper's replies to them are deterministic.

Each seed omits some families of operations, so that the others interact often. Only BASE and its quota are modified, because the root's
Stat would carry over from one sequence to the next.

The following are never generated, because ZooKeeper's reply depends on thread timing or never arrives:
- addAuth in a pipeline, because it overtakes earlier requests.
- A pipeline under a quota, because writes in flight are not counted.
- Pipelined requests after a setACL, or after a createContainer with an ephemeral's flags. While such a request is in flight, ZooKeeper
  validates later requests against a state that differs from its result.
- A successful `check` outside a multi, because it gets no reply. ZooKeeper 3.9 closes the connection after any such `check`.
- createTTL with a negative TTL and non-TTL flags, because the server exits and can no longer read its log.

Also omitted are requests that Quorate answers normally, but for which ZooKeeper throws a Java exception and returns MARSHALLING:
- An ACL with a null id and other entries.
- checkWatches on a path without a leading slash.
- A create in a multi that has TTL flags but no TTL, or with 3.9, unknown flags or a null ACL.

In sequences with ACLs, setWatches misses no change of an existing znode. Before 3.9.6, ZooKeeper reports one to a client that may not
read the znode. tests/access/protections_test.py covers that case.

Quorate follows ZooKeeper 3.9 where 3.8 differs. The sequences for 3.8 therefore also omit:
- Watches of several modes on one path, and the removal of a single kind of watch in sequences that have persistent watches.
- checkWatches while other sessions exist, because their watches count too if they use the same member.
- create2 in a multi, and createContainer with other flags in a multi.
"""
import random
import typing

from harness.zookeeper import wire as zk

BASE, QUOTAS, SESSIONS = "/t", "/zookeeper/quota", 3
SUPER = "super:secret"
LOGINS = ["ann:1", "bob:2"]
SEEN = "SEEN"  # In setWatches, stands for the last zxid that the session had seen when it lost its connection.
DAY_MS = 86_400_000

PATHS = [BASE + tail for tail in ["", "/a", "/a", "/a", "/b", "/b", "/ab", "/a/a", "/a/b", "/a/a/a", "/b/a", "/a0000000001", "/a/a0000000000"]]
ODD_PATHS = ["t", "t/a", "//t", *(BASE + tail for tail in [
    "/", "/a/", "//a", "/.", "/..", "/a/..", "/./a", "/...", "/.a", "/a b", "/a-", "/a\0", "/\1", "/\x7f", "/\x9f", "/\xa0", "/é", "/\ud7ff",
    "/\ue000", "/\uf900", "/\uffef", "/\ufff0", "/\U0001f600", "/zookeeper", "/x/\1", "/x/y/", "/" + "n" * 300])]
IDS = [("world", "anyone"), ("world", "anyone"), ("auth", ""), ("ip", "127.0.0.1"), ("ip", "127.0.0.0/8"), ("ip", "127.0.1.0/24"),
       *(("digest", zk.digest(login)) for login in LOGINS)]
ODD_IDS = [("world", "ann"), ("auth", "ann"), ("auth", None), ("digest", "ann"), ("digest", "a:b:c"), ("digest", "ann:"), ("digest", ":x"),
           ("ip", "127.0.0"), ("ip", "127.0.0.1/33"), ("ip", "127.0.0.256"), ("ip", "0.0.0.0/0"), ("super", ""), ("other", "x"), ("", "")]


class Step(typing.NamedTuple):
    """The session connects if necessary, and sends the requests in one batch. If there are no requests, it disconnects."""
    session: int
    requests: list

    def __str__(self):
        return f"{'ABC'[self.session]}: {'; '.join(map(repr, self.requests)) or 'hangs up'}"


def lacks_its_ttl(request):
    return request.layout == "sbAi" and request.arguments[3] in (zk.TTL, zk.TTL_SEQUENCE)


def ends_a_pipeline(request):
    return request.name == "set_acl" or request.name == "create_container" and request.arguments[3] != zk.CONTAINER


class Generator:
    def __init__(self, seed, without=(), version="3.9"):
        self.random, self.old, self.watch_modes = random.Random(seed), version == "3.8", {}
        self.families = {family for family, share in FAMILIES.items() if self.random.random() < share} - set(without)

    def pick(self, *choices):
        return self.random.choice(choices)

    def some(self, make, least, most):
        return [make() for _ in range(self.random.randint(least, most))]

    def chance(self, family, share):
        return family in self.families and self.random.random() < share

    def may_watch(self, path, mode):
        """Returns whether `path` may get a watch of `mode`, which is None for a one-time watch."""
        return not self.old or "persistent" not in self.families or self.watch_modes.setdefault(path, mode) == mode

    def path(self):
        return self.pick(*ODD_PATHS) if self.chance("paths", 0.15) else self.pick(*PATHS)

    def path_or_root(self):
        return "/" if self.random.random() < 0.1 else self.path()

    def data(self):
        return None if self.chance("nulls", 0.2) else self.pick(b"", b"x", b"\0\xff", b"0123456789")

    def version(self):
        return self.pick(-2, 2**31 - 1, -2**31) if self.chance("numbers", 0.1) else self.pick(-1, -1, -1, -1, 0, 0, 1, 2)

    def acl(self):
        if self.chance("nulls", 0.05):
            return self.pick(None, [])
        if not self.chance("acls", 0.5):
            return zk.OPEN
        entries = self.some(self.entry, 1, 3)
        return [entry for entry in entries if None in entry][:1] or entries + self.pick([], [], entries[:1])

    def entry(self):
        rights = self.pick(32, -1) if self.chance("numbers", 0.05) else self.pick(zk.ALL, self.random.randrange(32))
        return (rights, *self.pick(*(ODD_IDS if self.chance("ids", 0.15) else IDS)))

    def create(self):
        fields = self.path(), self.data(), self.acl()
        if self.chance("flags", 0.15):
            flags = self.random.randint(-1, 8)
            return self.pick(*(make(*fields, flags) for make in (zk.create, zk.create2, zk.create_container)),
                             zk.create_ttl(*fields, flags, self.pick(DAY_MS, -1 if flags > 4 else DAY_MS, 0, 2**40 - 1, 2**40)))
        if self.chance("modes", 0.3):
            return self.pick(zk.create_container(*fields), zk.create_ttl(*fields, self.pick(zk.TTL, zk.TTL_SEQUENCE), DAY_MS))
        return self.pick(zk.create, zk.create2)(*fields, self.pick(0, 0, 0, 0, 1, 1, 2, 3))

    def write(self):
        path = self.path()
        return self.pick(self.create(), self.create(), zk.set_data(path, self.data(), self.version()),
                         zk.delete(BASE + "/a" if path == BASE else path, self.version()))

    def multi(self):
        """Returns a random multi. Random operations rarely all succeed, so half of the multis operate on a znode that they create."""
        if self.pick(True, False):
            return zk.multi(self.some(lambda: self.pick(self.write(), self.write(), zk.check(self.path(), self.version())), 0, 3))
        path = self.path()
        operations = [zk.set_data(path, self.data(), 0), zk.check(path, 1), zk.create2(path + "/a", b"", zk.OPEN, self.pick(0, 1, 2)),
                      zk.set_data(path), zk.delete(path + "/a"), zk.delete(path), zk.create2(path)]
        return zk.multi([zk.create2(path, self.data(), self.acl()), *operations[:self.random.randint(0, 7)], *self.some(self.write, 0, 1)])

    def read(self, *kinds):
        path = self.path()
        return self.pick(*kinds)(path, self.chance("watches", 0.7) and self.may_watch(path, None))

    def in_multi(self, request):
        if self.old and (request.name == "create2" or request.name == "create_container" and request.arguments[3] != zk.CONTAINER):
            return zk.create(*request.arguments)
        if not self.old and request.layout == "sbAi" and (request.arguments[3] not in range(7) or request.arguments[2] is None):
            return request._replace(arguments=(*request.arguments[:2], zk.OPEN, zk.PERSISTENT))
        return request

    def set_watches(self):
        lists = [[path for path in self.some(self.path, 0, 2) if self.may_watch(path, mode)]
                 for mode in (None, None, None, zk.WATCH_PERSISTENT, zk.WATCH_RECURSIVE)]
        zxid = self.pick(SEEN, SEEN, SEEN, 0, 2**62)
        if "acls" in self.families:  # Only deletions are missed then, which anyone may learn.
            zxid, lists[1] = 2**62, []
        return zk.set_watches2(zxid, *lists) if self.chance("persistent", 0.6) else zk.set_watches(zxid, *lists[:3])

    def request(self):
        if self.chance("multi", 0.2):
            return zk.multi([self.in_multi(one) for one in self.multi().arguments[0] if not lacks_its_ttl(one)])
        if self.chance("multi", 0.05):
            return zk.multi_read(self.some(lambda: self.read(zk.get_data, zk.get_children), 0, 3))
        if self.chance("acls", 0.15):
            return self.pick(zk.get_acl(self.path()), zk.set_acl(self.path(), self.acl(), self.version()))
        if self.chance("persistent", 0.08):
            path, mode = self.path_or_root(), self.pick(-1, 2) if self.chance("numbers", 0.1) else self.pick(0, 1)
            if self.may_watch(path, mode):
                return zk.add_watch(path, mode)
        if self.chance("removal", 0.12):
            kinds = (1, 2, 3, 4, 5) if not self.old else (3,) if "persistent" in self.families else (1, 2, 3)
            kind = self.pick(0, 6) if self.chance("numbers", 0.1) else self.pick(*kinds)
            checks, path = self.chance("alone" if self.old else "removal", 0.6), self.path_or_root()
            return (zk.check_watches if checks and path.startswith("/") else zk.remove_watches)(path, kind)
        if self.chance("others", 0.15):
            return self.pick(zk.get_ephemerals(self.pick(self.path_or_root(), self.path(), "", " /t/a ", None)), zk.who_am_i(), zk.ping(),
                             zk.get_all_children_number(self.path_or_root()), zk.sync(self.path()), zk.get_children("/", self.may_watch("/", None)),
                             *[zk.check(self.path(), 9999)] * self.old)
        return self.pick(self.write(), self.read(zk.exists, zk.get_data, zk.get_children, zk.get_children2))

    def login(self):
        if self.chance("ids", 0.3):
            return zk.add_auth(*self.pick(("ip", b"x"), ("digest", b"ann"), ("digest", b""), ("digest", b"a:b:c"), ("world", b"anyone"), ("x", b"")))
        return zk.add_auth("digest", self.pick(*LOGINS, *LOGINS, "ann:wrong", SUPER).encode())

    def quota(self):
        """Returns requests like those that zkCli's setquota, listquota and delquota commands send."""
        folder = QUOTAS + BASE + "/a"
        limits, stats = folder + "/zookeeper_limits", folder + "/zookeeper_stats"
        count, size = self.pick(1, 2, 4), self.pick(1, 10, 25)
        limit = self.pick(f"count={count},bytes=-1", f"count=-1,bytes=-1=;byteHardLimit={size};countHardLimit=-1",
                          f"count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit={count}").encode()
        make = [zk.create(QUOTAS + BASE), zk.create(folder), zk.create(limits, limit), zk.create(stats, b"count=0,bytes=0")]
        return self.pick(make, make, *[[zk.get_data(stats, True)]] * 4, [zk.set_data(limits, limit)], [zk.delete(limits), zk.delete(stats)])

    def steps(self, count):
        disconnected = set()
        yield Step(0, [zk.create(BASE)])
        for _ in range(count):
            session = 0 if "alone" in self.families else self.random.randrange(SESSIONS)
            if session in disconnected:
                if self.pick(True, False):
                    disconnected.remove(session)
                    yield Step(session, self.some(self.set_watches, 1, 2))
            elif self.chance("reconnects", 0.08):
                disconnected.add(session)
                yield Step(session, [])
            elif self.chance("ends", 0.05):
                yield Step(session, [zk.close_session()])
            elif self.chance("acls", 0.08):
                yield Step(session, [self.login()])
            elif self.chance("quotas", 0.2):
                yield from (Step(session, [request]) for request in self.quota())
            else:
                requests = self.some(self.request, 1, 8 if self.chance("pipelines", 0.4) and "quotas" not in self.families else 1)
                yield Step(session, requests[:next((at + 1 for at, one in enumerate(requests) if ends_a_pipeline(one)), None)])
        yield Step(0, [zk.add_auth("digest", SUPER.encode())])
        yield Step(0, [read(path) for path in sorted(set(PATHS)) for read in (zk.get_data, zk.get_children, zk.get_acl)])


# The fraction of seeds that enable each family. The last five families generate unusual values.
FAMILIES = {"watches": 0.8, "persistent": 0.5, "removal": 0.4, "multi": 0.6, "acls": 0.4, "modes": 0.5, "others": 0.5, "reconnects": 0.5, "ends": 0.6,
            "alone": 0.2, "quotas": 0.2, "pipelines": 0.7, "paths": 0.3, "nulls": 0.3, "numbers": 0.3, "flags": 0.3, "ids": 0.3}


def sequence(seed, without=(), version="3.8"):
    """Returns the steps for a comparison with the given version of ZooKeeper."""
    return list(Generator(seed, without, version).steps(60))


def root_steps():
    """Returns steps that read and write the root and /zookeeper. They require servers that have never been written to."""
    paths = ["/", "", "/zookeeper", QUOTAS]
    reads = [read(path) for path in paths for read in (zk.get_data, zk.get_children2, zk.get_acl, zk.get_all_children_number)]
    refused = [write(path) for path in [*paths, "/zookeeper/config"] for write in (zk.create, zk.delete)] + [zk.set_data("/zookeeper/config")]
    writes = [zk.get_children("/", True), zk.exists("/", True), zk.create("/", b"", zk.OPEN, zk.SEQUENCE), zk.set_data("/", b"x"), zk.set_data(""),
              zk.set_acl("/", zk.OPEN), zk.create("/zookeeper/x"), zk.delete("/zookeeper/x")]
    return [Step(0, [request]) for request in reads + refused + writes + reads]


def without_one(items):
    return [items[:index] + items[index + 1:] for index in range(len(items)) if len(items) > 1]


def simpler(step):
    """Yields variants of the step that lack one request, or one element of a request's list argument."""
    yield from (step._replace(requests=requests) for requests in without_one(step.requests))
    for index, request in enumerate(step.requests):
        for place, argument in enumerate(request.arguments):
            for shorter in without_one(argument) if isinstance(argument, list) else []:
                changed = request._replace(arguments=(*request.arguments[:place], shorter, *request.arguments[place + 1:]))
                yield step._replace(requests=[*step.requests[:index], changed, *step.requests[index + 1:]])


def shrink(steps, fails):
    """Returns a shorter sequence for which fails() is still true."""
    def fewer(steps, span):
        for end in range(len(steps) - 1, 0, -span):
            if fails(fewer_steps := steps[:max(0, end - span)] + steps[end:]):
                steps = fewer_steps
        return steps

    for span in (16, 4, 1):
        steps = fewer(steps, span)
    for index in reversed(range(len(steps))):
        while found := next(filter(fails, ([*steps[:index], step, *steps[index + 1:]] for step in simpler(steps[index]))), None):
            steps = found
    return fewer(steps, 1)
