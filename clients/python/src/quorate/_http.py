"""Sends single requests to one member's JSON gateway. _cluster.py adds failover, retries and login."""
import collections
import http.client
import io
import json
import selectors
import socket
import ssl
import time
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Any

from ._errors import Code
from ._values import Json

CONNECT_SECONDS = 2.0
POLL_SECONDS = 0.1
IDLE_CONNECTIONS_MAX = 64
UNCERTAIN_CODES = (Code.CANCELLED, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.INTERNAL, Code.UNAVAILABLE)
# Unlike select(), poll() accepts any descriptor number. Windows does not have it.
Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)


class AttemptFailed(Exception):
    """One request to one member failed. `uncertain` means that the member may have executed it."""

    def __init__(self, code: Code, message: str, uncertain: bool) -> None:
        super().__init__(message)
        self.code, self.message, self.uncertain = code, message, uncertain


class _PollingReader(io.RawIOBase):
    """Reads a connection's socket, and calls the connection's `while_waiting` whenever no data has arrived for a moment."""

    def __init__(self, connection: "Connection", sock: socket.socket) -> None:
        self._connection, self._socket = connection, sock
        self._reference = sock.makefile("rb", 0)  # Keeps the socket open if http.client closes it before the body is read.

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while True:
            try:
                return self._socket.recv_into(buffer)
            except TimeoutError:
                self._connection.while_waiting()

    def close(self) -> None:
        self._reference.close()
        super().close()


class Connection:
    """An HTTP/1.1 connection, which carries one request at a time. Not thread-safe."""

    def __init__(self, member: "Member", timeout: float) -> None:
        self.member = member
        self.while_waiting: Callable[[], None] = lambda: None  # Ends the wait by raising AttemptFailed.
        self._response: http.client.HTTPResponse | None = None
        self._http = (http.client.HTTPSConnection(member.host, member.port, timeout=timeout, context=member.tls) if member.tls else
                      http.client.HTTPConnection(member.host, member.port, timeout=timeout))
        setattr(self._http, "response_class", self._make_response)
        try:
            self._http.connect()
        except OSError as error:
            self.close()
            raise AttemptFailed(Code.UNAVAILABLE, f"{member.address}: {error}", False) from error

    def _make_response(self, sock: socket.socket, method: str) -> http.client.HTTPResponse:
        reader: Any = _PollingReader(self, sock)
        return http.client.HTTPResponse(reader, method=method)

    def is_usable(self) -> bool:
        """Returns false if the member has closed this idle connection. A write sent there would have an unknown outcome."""
        if self._http.sock is None:
            return False
        with Selector() as selector:
            selector.register(self._http.sock, selectors.EVENT_READ)
            return not selector.select(0)

    def send(self, path: str, body: Json, headers: Mapping[str, str], timeout: float) -> None:
        data = json.dumps(body).encode()
        try:
            self._http.sock.settimeout(timeout)
            self._http.request("POST", "/v3/" + path, data, dict(headers))
            self._http.sock.settimeout(POLL_SECONDS)
            self._response = self._http.getresponse()
        except (OSError, http.client.HTTPException) as error:
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.member.address}: {error}", True) from error

    def receive(self, whole: bool) -> Json:
        """Returns the next message of the response. If `whole` is true, reads the response to its end."""
        assert self._response is not None
        try:
            line = self._response.read().partition(b"\n")[0] if whole else self._response.readline()
        except (OSError, http.client.HTTPException) as error:
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.member.address}: {error}", True) from error
        try:
            message = json.loads(line)
            self.member.heard_at = time.monotonic()
            if self._response.status != 200 or "error" in message:
                failure = message["error"] if isinstance(message["error"], dict) else message
                code = Code(failure.get("code") or failure["grpc_code"])
                raise AttemptFailed(code, failure["message"], failure.get("may_have_happened", code in UNCERTAIN_CODES))
            result: Json = message.get("result", message)
        except (ValueError, KeyError, TypeError, AttributeError):
            text = f"{self.member.address}: HTTP {self._response.status} {line[:200]!r}" if line else f"{self.member.address} ended the response"
            code = Code.INVALID_ARGUMENT if 400 <= self._response.status < 500 else Code.UNAVAILABLE
            # These statuses refuse a request's target or size. A proxy may send others after forwarding the request.
            raise AttemptFailed(code, text, self._response.status not in (404, 405, 413, 414, 421, 431)) from None
        return result

    def close(self) -> None:
        if self._response is not None:
            self._response.close()
        self._http.close()


class Member:
    """One endpoint and its idle connections. Thread-safe."""

    def __init__(self, address: str, tls: ssl.SSLContext | None) -> None:
        url = urllib.parse.urlsplit(address if "://" in address else f"{'https' if tls else 'http'}://{address}")
        if url.scheme not in ("http", "https") or not url.hostname or not url.port or url.path.strip("/"):
            raise ValueError(f"{address!r} is not an endpoint such as host:2379 or https://host:2379")
        self.address, self.host, self.port = address, url.hostname, url.port
        self.tls = (tls or ssl.create_default_context()) if url.scheme == "https" else None
        self.heard_at = 0.0  # When the member last sent a message, by time.monotonic().
        self._idle: collections.deque[Connection] = collections.deque()

    def connect(self, timeout: float) -> Connection:
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return Connection(self, min(timeout, CONNECT_SECONDS))
            if connection.is_usable():
                return connection
            connection.close()

    def reuse(self, connection: Connection) -> None:
        if len(self._idle) < IDLE_CONNECTIONS_MAX:
            self._idle.append(connection)
        else:
            connection.close()

    def close_idle_connections(self) -> None:
        idle, self._idle = self._idle, collections.deque()
        for connection in idle.copy():
            connection.close()
