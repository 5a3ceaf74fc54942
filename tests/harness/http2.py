"""Encodes HTTP/2 requests by hand, for tests that control when the client reads."""
import collections
import struct

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8
END_STREAM, END_HEADERS = 1, 4
INITIAL_WINDOW_SIZE = 4


def frame(kind, flags, stream, payload):
    return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload


EMPTY_SETTINGS = frame(SETTINGS, 0, 0, b"")


def literal(name, value):
    """Encodes a header field without HPACK's tables. The name and the value must be shorter than 127 bytes."""
    return bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode()


def post(stream, path, content_type, body, authority):
    fields = {":method": "POST", ":scheme": "http", ":path": path, ":authority": authority, "te": "trailers", "content-type": content_type}
    head = b"".join(literal(name, value) for name, value in fields.items())
    return frame(HEADERS, END_HEADERS, stream, head) + frame(DATA, END_STREAM, stream, body)


def read_body_sizes(connection, count):
    """Opens the flow control windows, reads `count` responses, and returns the size of each body. Fails if a stream is reset."""
    window = 1 << 30
    connection.sendall(frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, window)) + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", window)))
    sizes = collections.Counter()
    with connection.makefile("rb") as frames:
        while count > 0:
            length, kind, flags, stream = struct.unpack(">IBBI", b"\0" + frames.read(9))
            frames.read(length)
            assert kind != RST_STREAM, f"stream {stream} was reset"
            sizes[stream] += length if kind == DATA else 0
            count -= kind in (DATA, HEADERS) and bool(flags & END_STREAM)
    return [size for stream, size in sizes.items() if stream != 0]
