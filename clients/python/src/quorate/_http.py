"""Sends single requests over one connection. The standard library has no HTTP client for asyncio."""
import contextlib
import functools
import json
import math
import socket
import ssl
import urllib.parse
from collections.abc import Callable, Mapping
from typing import Any

from ._errors import FROM_PROXY, Code
from ._loop import in_thread
from ._socket import Socket
from ._threads import original
from ._values import Json

HEAD_BYTES_MAX = 1 << 16
REFUSAL_STATUSES = (404, 405, 413, 414, 421, 431)  # They concern the target or the size. A proxy may send others after forwarding a request.
SLOWEST_BYTES_PER_SECOND = 1 << 15
UNCERTAIN_CODES = (Code.CANCELLED, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.INTERNAL, Code.UNAVAILABLE)


class AttemptFailed(Exception):
    """One request to one member failed. `uncertain` means that the member may have executed it."""

    def __init__(self, code: Code, message: str, uncertain: bool, reason: str = "") -> None:
        super().__init__(message)
        self.code, self.message, self.uncertain, self.reason = code, message, uncertain, reason


@functools.lru_cache(maxsize=64)  # Most responses repeat an earlier head.
def _decode_head(head: bytes) -> tuple[int, Mapping[str, str], bool, bool, float]:
    """Returns the status, the headers, whether the connection stays open, whether the body is chunked, and the bytes before any chunk."""
    status_line, *lines = head.decode("latin-1").lower().split("\r\n")
    headers = {name: value.strip() for name, _, value in [line.partition(":") for line in lines]}
    version, status, *_ = status_line.split()

    keeps_alive = version == "http/1.1" and "close" not in headers.get("connection", "")
    is_chunked = headers.get("transfer-encoding") == "chunked"
    length = 0 if is_chunked else int(headers["content-length"]) if "content-length" in headers else math.inf
    return int(status), headers, keeps_alive, is_chunked, length


class Endpoint:
    def __init__(self, address: str, tls: ssl.SSLContext | None) -> None:
        url = urllib.parse.urlsplit(address if "://" in address else f"{'https' if tls else 'http'}://{address}")
        if url.scheme not in ("http", "https") or not url.hostname or not url.port or url.path.strip("/"):
            raise ValueError(f"{address!r} is not an endpoint such as host:2379 or https://host:2379")
        self.address, self.host, self.port = address, url.hostname.encode("idna").decode(), url.port
        self.authority = f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"
        self.tls = (tls or ssl.create_default_context()) if url.scheme == "https" else None
        self.failures = 0  # Chooses among the addresses of the host.

    async def connect(self) -> "Connection":
        try:
            found = await in_thread(self._resolve, is_application=False)
            first = self.failures % len(found)
            *others, last = ((entry[0], entry[4]) for entry in found[first:] + found[:first])
            for family, address in others:
                with contextlib.suppress(OSError):
                    return await self._connect_to(family, address)
            return await self._connect_to(*last)
        except (OSError, RuntimeError) as error:  # RuntimeError means that no thread could be started.
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.address}: {error}", False) from error

    def _resolve(self) -> list[Any]:
        return list(original("socket", "getaddrinfo")(self.host, self.port, type=socket.SOCK_STREAM))

    async def _connect_to(self, family: int, address: Any) -> "Connection":
        opened = Socket(family)
        await opened.connect(address, self.tls, self.host)
        return Connection(self, opened)


class Connection:
    """An HTTP/1.1 connection, which carries one request at a time."""

    def __init__(self, endpoint: Endpoint, opened: Socket) -> None:
        self.endpoint, self._socket = endpoint, opened
        self.generation = -1  # See ConnectionPool.
        self.silence_seconds = math.inf
        self.tolerates_silence: Callable[[], bool] | None = None  # Decides whether to wait that long again.
        self._upload_seconds = 0.0
        self._is_reusable = True

        # The progress of the response.
        self._status = 0  # Zero until the head is read.
        self._headers: Mapping[str, str] = {}  # Names and values are in lower case.
        self._is_chunked = self._is_in_trailers = self._keeps_alive = self._has_ended = False
        self._bytes_left: float = 0  # Of the body, or of the current chunk.
        self._body = bytearray()
        self._is_incomplete = False  # The body is known to have no line feed.

    def is_usable(self) -> bool:
        """Returns whether the last response was read to its end, and allows another request."""
        return self._is_reusable and not self._socket.is_closed

    def is_still_usable(self) -> bool:
        """Returns false if the member has closed this idle connection. A write sent there would have an unknown outcome."""
        return self._is_reusable and self._socket.is_quiet()

    def close(self) -> None:
        self._socket.close()

    def send(self, method: str, target: str, body: Json | None, headers: Mapping[str, str]) -> None:
        data = b"" if body is None else json.dumps(body).encode()
        if not "".join(headers.values()).isprintable():
            raise ValueError("a header has a control character")
        head = f"{method} {target} HTTP/1.1\r\nHost: {self.endpoint.authority}\r\nContent-Length: {len(data)}\r\n"
        head += "".join([f"{name}: {value}\r\n" for name, value in headers.items()]) + "\r\n"

        self._is_reusable = False
        self._status, self._has_ended, self._is_incomplete = 0, False, False
        self._body.clear()  # KeyboardInterrupt may have left the last response there.
        self._upload_seconds = len(data) / SLOWEST_BYTES_PER_SECOND
        self._socket.write(head.encode() + data)

    async def receive(self, whole: bool) -> Json:
        """Returns the next message of the JSON gateway. If `whole` is true, reads the response to its end."""
        line = await self._read(lambda: self._take_message(whole))
        try:
            message = json.loads(line.decode())
            if self._status != 200 or "error" in message:
                raise self._failure(message["error"] if isinstance(message["error"], dict) else message)
            result: Json = message.get("result", message)
        except (ValueError, KeyError, TypeError, AttributeError):
            raise self.http_error(line) from None
        return result

    async def receive_response(self) -> tuple[int, Mapping[str, str], bytes]:
        """Returns the status, the headers in lower case, and the whole body."""
        body = await self._read(self._take_body)
        return self._status, self._headers, body

    def http_error(self, body: bytes) -> AttemptFailed:
        """Classifies the current response by its status alone."""
        has_ended_silently = self._status == 200 and not body
        text = self.endpoint.address + (" ended the response" if has_ended_silently else f": HTTP {self._status} {body[:200]!r}")
        code = Code.INVALID_ARGUMENT if 400 <= self._status < 500 else Code.UNAVAILABLE
        is_refusal = self._status in REFUSAL_STATUSES
        return AttemptFailed(code, text, not is_refusal, "" if is_refusal else FROM_PROXY)

    async def _read(self, take: Callable[[], bytes | None]) -> bytes:
        """Waits for data until `take` has a result."""
        try:
            while (data := take()) is None:
                await self._wait_for_data()
        except (OSError, ValueError) as error:
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.endpoint.address}: {error}", True) from error
        return data

    def _failure(self, error: Json) -> AttemptFailed:
        code = Code(error.get("code") or error["grpc_code"])
        return AttemptFailed(code, error["message"], error.get("may_have_happened", code in UNCERTAIN_CODES), error.get("reason", ""))

    def _take_message(self, whole: bool) -> bytes | None:
        """Returns the next line of the body, or None if more data is needed. It leaves out empty lines, which are heartbeats."""
        if not self._status and not self._parse_head():
            return None
        searched = len(self._body) if self._is_incomplete else 0
        self._parse_body()
        while self._body.startswith(b"\n"):
            del self._body[0]

        end = self._body.find(b"\n", searched) if self._has_ended or not whole else -1
        self._is_incomplete = end < 0 and not whole
        if end < 0 and not self._has_ended:
            return None
        line = bytes(self._body if end < 0 else self._body[:end])
        del self._body[:len(self._body) if whole else len(line) + 1]
        return line

    def _take_body(self) -> bytes | None:
        """Returns the whole body, or None if more data is needed."""
        if not self._status and not self._parse_head():
            return None
        self._parse_body()
        if not self._has_ended:
            return None
        body = bytes(self._body)
        self._body.clear()
        return body

    def _parse_head(self) -> bool:
        head = self._socket.take_until(b"\r\n\r\n", HEAD_BYTES_MAX)
        if head is None:
            return False
        self._status, self._headers, self._keeps_alive, self._is_chunked, self._bytes_left = _decode_head(bytes(head))
        self._is_in_trailers = False
        return True

    def _parse_body(self) -> None:
        """Moves what has arrived of the body to `_body`, without the framing."""
        while not self._has_ended:
            data = self._socket.take(self._bytes_left)
            self._body += data
            self._bytes_left -= len(data)
            if self._bytes_left:
                self._has_ended = self._bytes_left == math.inf and self._socket.is_closed  # Such a body ends with its connection.
                return
            if self._is_chunked:
                line = self._socket.take_until(b"\r\n", HEAD_BYTES_MAX)
                if line is None:
                    return
                self._parse_chunk_line(line)
            else:
                self._has_ended = True
        self._is_reusable = self._keeps_alive

    def _parse_chunk_line(self, line: bytes) -> None:
        """An empty line ends a chunk or the trailers. A chunk of no bytes begins the trailers."""
        if self._is_in_trailers:
            self._has_ended = not line
        elif line:
            self._bytes_left = int(line.partition(b";")[0], 16)
            self._is_in_trailers = self._bytes_left == 0

    async def _wait_for_data(self) -> None:
        while not await self._socket.wait(self.silence_seconds + self._upload_seconds):
            if not (self.tolerates_silence and self.tolerates_silence()):
                raise TimeoutError("the member did not answer")
