"""A websocket's client, as plain as it can be: RFC 6455 on a socket, one message at a time. Standard library only."""
import base64
import os
import socket
import struct

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10


class WebSocket:
    """`head` is the server's answer to the handshake; it is a websocket if that says 101."""

    def __init__(self, address, path, headers=(), timeout=60, method="GET"):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=timeout)
        self.stream = self.socket.makefile("rb")
        lines = [f"{method} {path} HTTP/1.1", f"Host: {address}", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13",
                 "Sec-WebSocket-Key: " + base64.b64encode(os.urandom(16)).decode(), *headers]
        self.socket.sendall("\r\n".join([*lines, "", ""]).encode())
        self.head = [self.stream.readline().decode().strip()]
        while self.head[-1]:
            self.head.append(self.stream.readline().decode().strip())

    def send(self, payload, kind=TEXT, last=True):
        payload = payload if isinstance(payload, bytes) else payload.encode()
        mask = os.urandom(4)
        size = len(payload)
        length = bytes([0x80 | size]) if size < 126 else struct.pack("!BH", 0x80 | 126, size) if size < 65536 else struct.pack("!BQ", 0x80 | 127, size)
        masked = bytes(byte ^ mask[i % 4] for i, byte in enumerate(payload))
        self.socket.sendall(bytes([(0x80 if last else 0) | kind]) + length + mask + masked)

    def receive(self):
        """(kind, payload) of the next frame; None when the server has closed the connection."""
        try:
            head = self.stream.read(2)
            if len(head) < 2:
                return None
            size = head[1]
            if size > 125:
                size = int.from_bytes(self.stream.read(2 if size == 126 else 8), "big")
            return head[0] & 15, self.stream.read(size)
        except ConnectionResetError:
            return None

    def close(self):
        self.stream.close()
        self.socket.close()
