"""A minimal client for ZooKeeper's wire protocol. It has no threads, retries or automatic pings, and does not validate requests.

    with Connection("127.0.0.1:2181") as client:
        client.ok(create("/a", b"x"))                    # the reply's value; fails on an error
        client.call(delete("/a", 7)).error               # Error.BAD_VERSION
        client.pipeline([get_data("/a", True), set_data("/a", b"y")])
        client.event()                                   # Event(Change.DATA, "/a")

None stands for jute's null. A path may be given as bytes. The module uses only the standard library.
"""
import base64
import collections
import enum
import hashlib
import socket
import struct
import typing

TIMEOUT_SECONDS = 120
PERSISTENT, EPHEMERAL, SEQUENCE, EPHEMERAL_SEQUENCE, CONTAINER, TTL, TTL_SEQUENCE = range(7)
READ, WRITE, CREATE, DELETE, ADMIN, ALL = 1, 2, 4, 8, 16, 31
CHILD_WATCHES, DATA_WATCHES, ANY_WATCHES, PERSISTENT_WATCHES, RECURSIVE_WATCHES = range(1, 6)
WATCH_PERSISTENT, WATCH_RECURSIVE = 0, 1
OPEN = [(ALL, "world", "anyone")]


class Named(enum.IntEnum):
    def __repr__(self):
        return self.name


Error = Named("Error", dict(
    OK=0, SYSTEM=-1, RUNTIME_INCONSISTENCY=-2, DATA_INCONSISTENCY=-3, CONNECTION_LOSS=-4, MARSHALLING=-5, UNIMPLEMENTED=-6, OPERATION_TIMEOUT=-7,
    BAD_ARGUMENTS=-8, UNKNOWN_SESSION=-12, NEW_CONFIG_NO_QUORUM=-13, RECONFIG_IN_PROGRESS=-14, API=-100, NO_NODE=-101, NO_AUTH=-102,
    BAD_VERSION=-103, NO_CHILDREN_FOR_EPHEMERALS=-108, NODE_EXISTS=-110, NOT_EMPTY=-111, SESSION_EXPIRED=-112, INVALID_ACL=-114, AUTH_FAILED=-115,
    SESSION_MOVED=-118, NOT_READ_ONLY=-119, NO_WATCHER=-121, RECONFIG_DISABLED=-123, SASL_REQUIRED=-124, QUOTA_EXCEEDED=-125, THROTTLED=-127))
Change = Named("Change", dict(CREATED=1, DELETED=2, DATA=3, CHILDREN=4))
Stat = collections.namedtuple("Stat", "czxid mzxid ctime mtime version cversion aversion owner length children pzxid")
Reply = collections.namedtuple("Reply", "xid zxid error value")
Result = collections.namedtuple("Result", "code error value")  # The result of one operation in a multi. Code -1 means that it failed.
Session = collections.namedtuple("Session", "id password")


class Event(collections.namedtuple("Event", "change path state zxid error", defaults=(3, None, 0))):
    """A watch event. An event without a zxid equals the same event with any zxid."""

    def __eq__(self, other):
        return (isinstance(other, Event) and (self[:3], self.error) == (other[:3], other.error)
                and (self.zxid == other.zxid or None in (self.zxid, other.zxid)))

    def __ne__(self, other):
        return not self == other

    def __hash__(self):
        return hash(self[:3])


class Closed(ConnectionError):
    """The server has closed the connection."""


class Expired(Exception):
    """The server says that there is no such session."""


# A layout has one letter per field: ? bool, i int, q long, s string, b buffer, T Stat, M the operations or results of a multi, r raw bytes.
# VECTORS maps the letter of each vector type to the layout of its elements.
VECTORS = {"S": "s", "A": "iss", "W": "ss"}


def pack(layout, *values):
    out = []
    for kind, value in zip(layout, values, strict=True):
        if kind in "?iq":
            out.append(struct.pack(">" + kind, value))
        elif value is None:
            out.append(pack("i", -1))
        elif kind in "sb":
            out.append(frame(value.encode() if isinstance(value, str) else value))
        elif kind == "M":
            out += [*(pack("i?i", one.code, False, -1) + one.body() for one in value), pack("i?i", -1, True, -1)]
        elif kind == "r":
            out.append(value)
        else:
            out += [pack("i", len(value)), *(pack("s", one) if kind == "S" else pack(VECTORS[kind], *one) for one in value)]
    return b"".join(out)


def frame(payload):
    return struct.pack(">i", len(payload)) + payload


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def fixed(self, form):
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values

    def take(self, layout):
        """Reads the fields of `layout`. Returns None for no fields, the value for one field, and a tuple for several."""
        values = tuple(map(self.field, layout))
        return values[0] if len(values) == 1 else values or None

    def field(self, kind):
        if kind in "?iq":
            return self.fixed(kind)[0]
        if kind == "T":
            return Stat(*self.fixed("qqqqiiiqiiq"))
        if kind == "M":
            return list(self.results())
        count = len(self.data) - self.at if kind == "r" else self.field("i")
        if count == -1:
            return None
        if kind in VECTORS:
            return [self.take(VECTORS[kind]) for _ in range(count)]
        data, = self.fixed(f"{count}s")
        return data.decode(errors="surrogateescape") if kind == "s" else data

    def results(self):
        while (header := self.take("i?i")) != (-1, True, -1):
            code, _, error = header
            yield Result(code, Error(error), None if error and code != -1 else self.take(IN_MULTI[code]))  # None: ClickHouse's form.


class Request(typing.NamedTuple):
    name: str
    code: int
    layout: str
    answer: str
    arguments: tuple

    def body(self):
        return pack(self.layout, *self.arguments)

    def __repr__(self):
        return f"{self.name}({', '.join('OPEN' if one == OPEN else repr(one)[:2000] for one in self.arguments)})"


def operation(name, code, layout, answer, *defaults):
    """Returns a function that builds a Request. `defaults` are the default values of the last fields of `layout`."""
    return lambda *given: Request(name, code, layout, answer, given + defaults[len(defaults) - len(layout) + len(given):])


create = operation("create", 1, "sbAi", "s", b"", OPEN, PERSISTENT)
delete = operation("delete", 2, "si", "", -1)
exists = operation("exists", 3, "s?", "T", False)
get_data = operation("get_data", 4, "s?", "bT", False)
set_data = operation("set_data", 5, "sbi", "T", b"", -1)
get_acl = operation("get_acl", 6, "s", "AT")
set_acl = operation("set_acl", 7, "sAi", "T", -1)
get_children = operation("get_children", 8, "s?", "S", False)
sync = operation("sync", 9, "s", "s", "/")
ping = operation("ping", 11, "", "")
get_children2 = operation("get_children2", 12, "s?", "ST", False)
check = operation("check", 13, "si", "r", -1)
multi = operation("multi", 14, "M", "M")
create2 = operation("create2", 15, "sbAi", "sT", b"", OPEN, PERSISTENT)
reconfig = operation("reconfig", 16, "sssq", "bT", None, None, -1)  # joining, leaving, members, version
check_watches = operation("check_watches", 17, "si", "", ANY_WATCHES)
remove_watches = operation("remove_watches", 18, "si", "", ANY_WATCHES)
create_container = operation("create_container", 19, "sbAi", "sT", b"", OPEN, CONTAINER)
create_ttl = operation("create_ttl", 21, "sbAiq", "sT")
multi_read = operation("multi_read", 22, "M", "M")
auth = operation("auth", 100, "isb", "")
set_watches = operation("set_watches", 101, "qSSS", "", [], [], [])  # zxid, data, exist, children
sasl = operation("sasl", 102, "b", "b")
get_ephemerals = operation("get_ephemerals", 103, "s", "S", "/")
get_all_children_number = operation("get_all_children_number", 104, "s", "i")
set_watches2 = operation("set_watches2", 105, "qSSSSS", "", [], [], [], [], [])  # ..., persistent, recursive
add_watch = operation("add_watch", 106, "si", "i", WATCH_PERSISTENT)
who_am_i = operation("who_am_i", 107, "", "W")
close_session = operation("close_session", -11, "", "")

IN_MULTI = {-1: "i", 1: "s", 2: "", 4: "bT", 5: "T", 8: "S", 13: "", 15: "sT", 500: "ST", 3: "T", 501: "", 502: "s", 503: ""}
FIXED_XIDS = {11: -2, 100: -4, 101: -8, 105: -8}


def raw(code, body=b""):
    return Request(f"raw_{code}", code, "r", "r", (body,))


def add_auth(scheme, secret):
    return auth(0, scheme, secret)


def digest(login):
    """Returns the id that an ACL of the digest scheme uses for a login of the form user:password."""
    return f"{login.partition(':')[0]}:{base64.b64encode(hashlib.sha1(login.encode()).digest()).decode()}"


def greeting(session=None, timeout_ms=30_000, zxid=0, read_only=False):
    """Returns the connect request, the first frame of a connection. read_only=None omits that byte, as old clients do."""
    return frame(pack("iqiqb", 0, zxid, timeout_ms, *(session or (0, bytes(16)))) + (b"" if read_only is None else pack("?", read_only)))


class Socket:
    """Exchanges frames with a server. `source` is the local address to bind. `wrap` is a function that wraps the socket, for TLS."""

    def __init__(self, address, source=None, wrap=None, timeout=TIMEOUT_SECONDS):
        host, _, port = address.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), timeout, source and (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = wrap(self.socket) if wrap else self.socket
        self.input = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.drop()

    def drop(self):
        """Closes the connection without ending its session."""
        self.input.close()
        self.socket.close()

    def write(self, data):
        try:
            self.socket.sendall(data)
        except ConnectionError:
            pass  # A later read reports the closed connection, after any data that the server had sent.

    def read(self, count):
        try:
            data = self.input.read(count)
        except ConnectionError:
            data = b""
        if len(data) < count:
            raise Closed("the server closed the connection")
        return data

    def read_frame(self):
        return self.read(int.from_bytes(self.read(4), "big"))

    receive = read_frame

    def rest(self):
        """Returns all messages that arrive until the server closes the connection."""
        arrived = []
        try:
            while True:
                arrived.append(self.receive())
        except Closed:
            self.drop()
            return arrived


class Connection(Socket):
    """Opens or resumes a session. The constructor may raise Closed or Expired. `zxid` is the highest zxid seen in a reply."""

    def __init__(self, address, session=None, timeout_ms=30_000, zxid=0, read_only=False, **options):
        super().__init__(address, **options)
        self.zxid, self.xid, self.events = zxid, 0, []
        self.unanswered, self.unanswered_auth = collections.deque(), collections.deque()
        self.write(greeting(session, timeout_ms, zxid, read_only))
        _, self.timeout_ms, number, password, flag = Reader(self.read_frame()).take("iiqbr")
        self.session, self.read_only = Session(number, password), flag == b"\1"
        if self.timeout_ms <= 0:
            raise Expired(session)

    def send(self, *requests):
        frames = []
        for request in requests:
            self.xid += 1
            xid = FIXED_XIDS.get(request.code, self.xid)
            (self.unanswered_auth if xid == -4 else self.unanswered).append((xid, request))  # ZooKeeper answers auth requests out of order.
            frames.append(frame(pack("ii", xid, request.code) + request.body()))
        self.write(b"".join(frames))

    def receive(self):
        """Returns the next Reply or Event. Fails if a reply is out of order or a frame has trailing bytes."""
        reader = Reader(self.read_frame())
        xid, zxid, error = reader.fixed("iqi")
        if xid == -1:
            change, state, path = reader.take("iis")
            message = Event(Change(change), path, state, zxid, error)
        else:
            due, request = (self.unanswered_auth if xid == -4 else self.unanswered).popleft()
            assert xid == due, f"xid {xid} answers {request}, which has {due}"
            message = Reply(xid, zxid, Error(error), None if error else reader.take(request.answer))
            self.zxid = max(self.zxid, zxid)
        assert reader.at == len(reader.data), f"{reader.data[reader.at:][:80]} follows {message}"
        return message

    def reply(self):
        """Returns the next reply. Events that arrive before it are appended to `events`."""
        while isinstance(message := self.receive(), Event):
            self.events.append(message)
        return message

    def pipeline(self, requests, depth=500):
        requests, replies = list(requests), []
        while batch := requests[len(replies):len(replies) + depth]:
            self.send(*batch)
            replies += [self.reply() for _ in batch]
        return replies

    def call(self, request):
        self.send(request)
        return self.reply()

    def ok(self, request):
        return self.all_ok([request])[0]

    def all_ok(self, requests):
        requests = list(requests)
        replies = self.pipeline(requests)
        for request, reply in zip(requests, replies):
            assert not reply.error and not (request.code == 14 and any(one.error for one in reply.value)), f"{request}: {reply}"
        return [reply.value for reply in replies]

    def current(self, request):
        """Sends a sync, and then returns the reply to `request`."""
        return self.pipeline([sync(), request])[1]

    def event(self):
        return self.events.pop(0) if self.events else self.receive()

    def events_so_far(self):
        """Returns and clears the events of all writes that have been acknowledged to any client."""
        self.ok(sync())
        events, self.events = self.events, []
        return events

    def close(self):
        """Ends the session."""
        self.ok(close_session())
        self.drop()


def word(address, letters):
    """Sends a four-letter word, and returns the response."""
    with Socket(address) as connection:
        connection.write(letters.encode())
        return connection.input.read().decode()
