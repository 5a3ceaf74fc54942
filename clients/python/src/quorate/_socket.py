"""Sends and receives the bytes of one connection. A transport of asyncio would tie the connection to one thread."""
import asyncio
import contextlib
import math
import os
import socket
import ssl
from typing import Any

from ._inline import move_to_loop, wait_for_socket, wait_inline
from ._threads import original

READ_BYTES = 1 << 16  # For much more, each read would map new memory.


class Socket:
    """A non-blocking TCP socket with optional TLS. It reads only while somebody waits, so a stream that nobody reads stops its sender.

    It belongs to one request at a time, which may be inline.
    """

    def __init__(self, family: int) -> None:
        self.is_closed = False  # No more data will arrive.
        self._socket: socket.socket = original("socket", "socket")(family, socket.SOCK_STREAM)
        self._process = os.getpid()
        self._received, self._unsent = bytearray(), bytearray()
        self._error: OSError | None = None
        self._is_watched = False  # The loop watches the descriptor, so its number must not be reused.

        self._tls: ssl.SSLObject | None = None
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._is_in_handshake = False

    async def connect(self, address: Any, tls: ssl.SSLContext | None, host: str) -> None:
        """The caller limits the time."""
        try:
            self._socket.setblocking(False)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await asyncio.get_running_loop().sock_connect(self._socket, address)
            if tls:
                self._tls, self._is_in_handshake = tls.wrap_bio(self._incoming, self._outgoing, server_hostname=host), True
                self._decrypt(self._tls)
            while self._is_in_handshake:
                await self.wait(math.inf)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self.is_closed = True
        if os.getpid() == self._process:
            with contextlib.suppress(OSError):  # This wakes a reader. Also, a forked child's descriptor would keep the connection open.
                self._socket.shutdown(socket.SHUT_RDWR)
        if not self._is_watched:
            self._socket.close()

    def is_quiet(self) -> bool:
        """Returns whether the peer has neither closed the connection nor sent anything."""
        self._read()
        return not (self.is_closed or self._received or self._unsent)

    def write(self, data: bytes) -> None:
        """Sends what the kernel accepts at once. wait() sends the rest."""
        if self._tls:
            data = self._encrypt(self._tls, data)
        self._unsent += data
        self._flush()

    def take(self, most: float) -> bytearray:
        if most >= len(self._received):
            taken, self._received = self._received, bytearray()
            return taken
        taken = self._received[:int(most)]
        del self._received[:int(most)]
        return taken

    def take_until(self, separator: bytes, most: int) -> bytearray | None:
        """Returns the bytes before the separator, or None if it has not arrived."""
        end = self._received.find(separator)
        if end < 0:
            if len(self._received) > most:
                raise ValueError("the response is not HTTP")
            return None
        taken = self._received[:end]
        del self._received[:end + len(separator)]
        return taken

    async def wait(self, seconds: float) -> bool:
        """Returns whether the socket has made progress within that time. Raises OSError if no more data can arrive."""
        if self.is_closed:
            raise self._error or ConnectionError("the connection was closed")
        if self._unsent:
            await move_to_loop()
        is_ready = await wait_inline(self._socket.fileno())
        if os.getpid() != self._process:  # gevent's fork keeps all greenlets.
            raise ConnectionError("the connection belongs to the parent of this forked process")
        if not is_ready and not await self._wait_on_loop(seconds):
            return False

        self._flush()
        self._read()
        return True

    async def _wait_on_loop(self, seconds: float) -> bool:
        self._is_watched = True
        try:
            return await wait_for_socket(self._socket.fileno(), seconds, or_writable=bool(self._unsent))
        finally:
            self._is_watched = False
            if self.is_closed:
                self._socket.close()

    def _flush(self) -> None:
        try:
            if self._unsent:
                del self._unsent[:self._socket.send(self._unsent)]
        except BlockingIOError:
            pass
        except OSError:  # The peer may have sent a refusal before it closed the connection. The next reads find that, or the end.
            self._unsent.clear()

    def _read(self) -> None:
        try:
            data = b"" if self.is_closed else self._socket.recv(READ_BYTES)
            if not data:
                self.is_closed = True
            elif self._tls:
                self._incoming.write(data)
                self._decrypt(self._tls)
            else:
                self._received += data
        except BlockingIOError:
            pass
        except OSError as error:
            self.is_closed, self._error = True, error

    def _encrypt(self, tls: ssl.SSLObject, data: bytes) -> bytes:
        try:
            while data:
                data = data[tls.write(data):]
        except ssl.SSLError as error:
            self.is_closed, self._error = True, error
        return self._outgoing.read()

    def _decrypt(self, tls: ssl.SSLObject) -> None:
        try:
            if self._is_in_handshake:
                tls.do_handshake()
                self._is_in_handshake = False
            while data := tls.read(READ_BYTES):
                self._received += data
            self.is_closed = True  # The peer has ended TLS.
        except ssl.SSLWantReadError:
            pass
        finally:
            self._unsent += self._outgoing.read()
            self._flush()
