"""A minimal DNS client for tests (RFC 1035 and RFC 6891). It builds a query, sends it to a local port, and parses the reply."""
import collections
import socket
import struct

TYPES = {"A": 1, "NS": 2, "CNAME": 5, "SOA": 6, "PTR": 12, "MX": 15, "TXT": 16, "AAAA": 28, "SRV": 33, "OPT": 41, "AXFR": 252, "ANY": 255}
NAMES = {number: name for name, number in TYPES.items()}
CODES = {0: "NOERROR", 1: "FORMERR", 2: "SERVFAIL", 3: "NXDOMAIN", 4: "NOTIMP", 5: "REFUSED", 16: "BADVERS"}
Record = collections.namedtuple("Record", "name type ttl data")


def question(name, kind="A", edns=None, version=0, number=7, flags=0x0100, klass=1):
    labels = b"".join(bytes([len(label)]) + label for label in name.encode().split(b".") if label)
    option = struct.pack("!BHHBBHH", 0, TYPES["OPT"], edns, 0, version, 0, 0) if edns else b""
    return struct.pack("!6H", number, flags, 1, 0, 0, bool(edns)) + labels + struct.pack("!BHH", 0, TYPES[kind], klass) + option


class Reply:
    def __init__(self, data):
        self.bytes, self.at, self.edns = data, 0, None
        self.number, flags, questions, *counts = self.take("!6H")
        self.authoritative, self.truncated, self.code_number = bool(flags & 0x400), bool(flags & 0x200), flags & 15
        self.questions = [(self.name(), *self.take("!HH")) for _ in range(questions)]
        sections = [[self.record() for _ in range(count)] for count in counts]
        self.answer, self.authority, self.additional = ([record for record in section if record] for section in sections)
        assert self.at == len(data), data
        self.code = CODES[self.code_number]
        self.data = sorted(record.data for record in self.answer)

    def take(self, layout):
        values = struct.unpack_from(layout, self.bytes, self.at)
        self.at += struct.calcsize(layout)
        return values

    def text(self):
        return self.take("%ds" % self.take("B"))[0].decode()

    def name(self):
        if self.bytes[self.at] < 0xc0:
            label = self.text()
            return label and label + "." + self.name()
        target = self.take("!H")[0] & 0x3fff
        back, self.at = self.at, target
        name, self.at = self.name(), back
        return name

    def record(self):
        name = self.name()
        number, klass, ttl, size = self.take("!HHIH")
        kind, end = NAMES[number], self.at + size
        if kind == "OPT":
            self.edns, self.at, self.code_number = klass, end, self.code_number | ttl >> 24 << 4
            return None
        if kind in ("A", "AAAA"):
            data = socket.inet_ntop(socket.AF_INET if kind == "A" else socket.AF_INET6, *self.take(f"{size}s"))
        elif kind == "SRV":
            data = "%d %d %d " % self.take("!3H") + self.name()
        elif kind == "SOA":  # The serial number is omitted.
            data = f"{self.name()} {self.name()} " + "%d %d %d %d" % self.take("!5I")[1:]
        elif kind == "TXT":
            data = ""
            while self.at < end:
                data += self.text()
        else:
            data = self.name()
        assert self.at == end, self.bytes
        return Record(name, kind, ttl, data)


def datagrams(port, source="127.0.0.1", timeout=60):
    link = socket.socket(type=socket.SOCK_DGRAM)
    link.settimeout(timeout)
    link.bind((source, 0))
    link.connect(("127.0.0.1", port))
    return link


def framed(message):
    return struct.pack("!H", len(message)) + message


def read_framed(file):
    return Reply(file.read(*struct.unpack("!H", file.read(2))))


def query(port, name, kind="A", tcp=False, timeout=60, **more):
    if tcp:
        with socket.create_connection(("127.0.0.1", port), timeout) as link, link.makefile("rb") as file:
            link.sendall(framed(question(name, kind, **more)))
            return read_framed(file)
    with datagrams(port, timeout=timeout) as link:
        link.send(question(name, kind, **more))
        return Reply(link.recv(65535))
