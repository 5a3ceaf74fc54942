"""Sends single requests over one connection to the JSON gateway. The standard library has no HTTP client for asyncio."""
import asyncio
import contextlib
import json
import math
import socket
import ssl
import urllib.parse
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

from ._errors import Code
from ._loop import in_thread
from ._values import Json

HEARTBEAT_HEADER = "quorate-heartbeat-ms"
COMMON_HEADERS = {"Grpc-Metadata-Hasleader": "true", HEARTBEAT_HEADER: "1000"}
READ_BYTES = 1 << 16
SLOWEST_BYTES_PER_SECOND = 1 << 15
UNCERTAIN_CODES = (Code.CANCELLED, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.INTERNAL, Code.UNAVAILABLE)
# Members up to version 0.7.3 send no reasons.
REASONS_BY_TEXT = {"quorate: fenced": "FENCED", "etcdserver: invalid auth token": "STALE_LOGIN", "etcdserver: user name is empty": "STALE_LOGIN",
                   "etcdserver: revision of auth store is old": "STALE_LOGIN"}


class AttemptFailed(Exception):
    """One request to one member failed. `uncertain` means that the member may have executed it."""

    def __init__(self, code: Code, message: str, uncertain: bool, reason: str = "") -> None:
        super().__init__(message)
        self.code, self.message, self.uncertain, self.reason = code, message, uncertain, reason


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
            found = await in_thread(lambda: socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM))
            first = self.failures % len(found)
            *others, last = (str(entry[4][0]) for entry in found[first:] + found[:first])
            for address in others:
                with contextlib.suppress(OSError):
                    return await self._connect_to(address)
            return await self._connect_to(last)
        except (OSError, RuntimeError) as error:  # RuntimeError means that no thread could be started.
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.address}: {error}", False) from error

    async def _connect_to(self, address: str) -> "Connection":
        return Connection(self, *await asyncio.open_connection(address, self.port, ssl=self.tls, server_hostname=self.host if self.tls else None))


class Connection:
    """An HTTP/1.1 connection, which carries one request at a time."""

    def __init__(self, endpoint: Endpoint, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.endpoint, self._reader, self._writer = endpoint, reader, writer
        self.generation = -1  # See ConnectionPool.
        self.has_heartbeats = False
        self.silence_seconds = math.inf
        self.tolerates_silence: Callable[[], Awaitable[bool]] | None = None  # Decides whether to wait that long again.
        self._upload_seconds = 0.0
        self._status = 0
        self._is_reusable = True

    def is_usable(self) -> bool:
        """Returns false if the member has closed this idle connection. A write sent there would have an unknown outcome."""
        return self._is_reusable and not self._reader.at_eof() and not self._writer.is_closing()

    def close(self) -> None:
        if not self._writer.is_closing():
            with contextlib.suppress(OSError, AttributeError):  # A forked child's descriptor would keep the connection open.
                self._writer.get_extra_info("socket").shutdown(socket.SHUT_RDWR)
            self._writer.transport.abort()

    def send(self, path: str, body: Json, headers: Mapping[str, str]) -> None:
        data = json.dumps(body).encode()
        fields = {"Host": self.endpoint.authority, "Content-Length": str(len(data)), **COMMON_HEADERS, **headers}
        if not all(value.isprintable() for value in fields.values()):
            raise ValueError("a header has a control character")
        head = f"POST /v3/{path} HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in fields.items()) + "\r\n"
        self._is_reusable = False
        self._upload_seconds = len(data) / SLOWEST_BYTES_PER_SECOND
        self._lines = self._read_lines()
        self._writer.write(head.encode() + data)

    async def receive(self, whole: bool) -> Json:
        """Returns the next message of the response. If `whole` is true, reads the response to its end."""
        try:
            line = await anext(self._lines, b"")
            while whole and await anext(self._lines, None) is not None:
                pass
        except (OSError, EOFError, ValueError, asyncio.LimitOverrunError) as error:
            text = "the connection was closed" if isinstance(error, EOFError) else error
            raise AttemptFailed(Code.UNAVAILABLE, f"{self.endpoint.address}: {text}", True) from error
        try:
            message = json.loads(line)
            if self._status != 200 or "error" in message:
                raise self._failure(message["error"] if isinstance(message["error"], dict) else message)
            result: Json = message.get("result", message)
        except (ValueError, KeyError, TypeError, AttributeError):
            text = f"{self.endpoint.address}: HTTP {self._status} {line[:200]!r}" if line else f"{self.endpoint.address} ended the response"
            code = Code.INVALID_ARGUMENT if 400 <= self._status < 500 else Code.UNAVAILABLE
            # These statuses refuse a request's target or size. A proxy may send others after forwarding the request.
            raise AttemptFailed(code, text, self._status not in (404, 405, 413, 414, 421, 431)) from None
        return result

    def _failure(self, error: Json) -> AttemptFailed:
        code, reason = Code(error.get("code") or error["grpc_code"]), error.get("reason", "")
        if not self.has_heartbeats:
            reason = next((name for text, name in REASONS_BY_TEXT.items() if text in error["message"]), reason)
        return AttemptFailed(code, error["message"], error.get("may_have_happened", code in UNCERTAIN_CODES), reason)

    async def _read_lines(self) -> AsyncIterator[bytes]:
        """Leaves out empty lines, which are heartbeats."""
        line = bytearray()
        async for data in self._read_response():
            *ends, start = data.split(b"\n")
            for end in ends:
                if line or end:
                    yield bytes(line + end)
                line.clear()
            line += start
        yield bytes(line)

    async def _read_response(self) -> AsyncIterator[bytes]:
        status_line, *lines = (await self._read(lambda: self._reader.readuntil(b"\r\n\r\n"))).decode("latin-1").lower().split("\r\n")
        headers = {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}
        version, status, *_ = status_line.split()
        self._status, self.has_heartbeats = int(status), HEARTBEAT_HEADER in headers
        if headers.get("transfer-encoding") == "chunked":
            while size := int((await self._read_line()).partition(b";")[0], 16):
                yield await self._read_exactly(size)
                await self._read_line()
            while await self._read_line():  # Trailers.
                pass
        elif "content-length" in headers:
            yield await self._read_exactly(int(headers["content-length"]))
        else:
            while data := await self._read(lambda: self._reader.read(READ_BYTES)):
                yield data
        self._is_reusable = version == "http/1.1" and "close" not in headers.get("connection", "")

    async def _read_line(self) -> bytes:
        return (await self._read(self._reader.readuntil)).strip()

    async def _read_exactly(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:  # In pieces, because a slow transfer is no silence.
            data += await self._read(lambda: self._reader.readexactly(min(size - len(data), READ_BYTES)))
        return bytes(data)

    async def _read(self, read: Callable[[], Awaitable[bytes]]) -> bytes:
        while True:
            try:
                async with asyncio.timeout(self.silence_seconds + self._upload_seconds) as limit:
                    return await read()
            except TimeoutError:
                if not (limit.expired() and self.tolerates_silence and await self.tolerates_silence()):
                    raise TimeoutError("the member did not answer") from None
