"""A TCP proxy that loses a chosen request or its reply. It works for any protocol that has the request's text in the clear."""
import base64
import contextlib
import itertools
import socket
import threading

from harness.cluster import PATIENCE_SECONDS, Proxy


class FaultyProxy(Proxy):
    def __init__(self, *targets):
        """With several targets, the proxy balances its connections among them."""
        self.sent = []  # All data from the clients.
        self.patterns, self.deliver, self.triggered = [], False, threading.Event()
        self.silent = False  # If true, all data is discarded, as by a network that has failed.
        self.closes_connections = False  # If true, each HTTP/1.1 request asks the server to close its connection.
        self.refusal = None  # If set, each request gets this HTTP status.
        self.rewrites = {}  # Replaces bytes in the responses.
        self.muted = set()  # Sockets whose data is discarded.
        self.client = None  # The client's side of the connection that was silenced last.
        super().__init__(targets)

    @property
    def target(self):
        return next(self.targets)

    @target.setter
    def target(self, targets):
        self.targets = itertools.cycle(targets)

    def count(self, text):
        return sum(data.count(text.encode()) for data in self.sent)

    @property
    def port(self):
        return self.listener.getsockname()[1]

    def lose(self, what, text):
        """Silences the next connection that carries `text`, which may be in base64. `what` is "request" or "reply"."""
        self.triggered.clear()
        self.deliver, self.patterns = what == "reply", [text.encode(), base64.b64encode(text.encode())]

    def wait(self):
        assert self.triggered.wait(PATIENCE_SECONDS), "the request never came"

    def respond(self, status, body):
        """Sends an HTTP proxy's own response on the silenced connection."""
        self.client.sendall(f"HTTP/1.1 {status} Error\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            from_client = source.getsockname()[1] == self.port
            while data := source.recv(65536):
                if from_client:
                    self.sent.append(data)
                if from_client and self.closes_connections:
                    data = data.replace(b" HTTP/1.1\r\n", b" HTTP/1.1\r\nConnection: close\r\n")
                for old, new in self.rewrites.items():
                    data = data if from_client else data.replace(old, new)
                if from_client and self.refusal:
                    source.sendall(f"HTTP/1.1 {self.refusal} Error\r\nConnection: close\r\nContent-Length: 0\r\n\r\n".encode())
                    break
                if from_client and any(pattern in data for pattern in self.patterns):
                    self.patterns, self.client = [], source
                    self.muted |= {source, sink}
                    if self.deliver:
                        sink.sendall(data)
                    self.triggered.set()
                elif not self.silent and source not in self.muted:
                    sink.sendall(data)
        self.end([source, sink])

    def close(self):
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)  # Wakes the accepting thread, which would keep the port open.
        super().close()
