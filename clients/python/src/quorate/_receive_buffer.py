"""Holds what a connection has received. Unlike asyncio's streams with a timeout, it sets no timer for each read."""
import asyncio
import math
import typing

BUFFER_BYTES_MAX = 1 << 17  # Above this, a stream that nobody reads stops the sender.
# All connections read into this, one after the other. Otherwise asyncio would map 256 KiB of new memory for each read.
_scratch = memoryview(bytearray(1 << 16))


class ReceiveBuffer(asyncio.BufferedProtocol):
    def __init__(self) -> None:
        self.transport: asyncio.Transport
        self.is_closed = False
        self._loop = asyncio.get_running_loop()
        self._data = bytearray()
        self._has_news = False  # Something has happened since the reader last looked.
        self._error: Exception | None = None
        self._waiter: asyncio.Future[bool] | None = None
        self._deadline = math.inf
        self._timer: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = typing.cast(asyncio.Transport, transport)

    def get_buffer(self, size_hint: int) -> memoryview:
        return _scratch

    def buffer_updated(self, size: int) -> None:
        self._data += _scratch[:size]
        self._has_news = True
        if len(self._data) > BUFFER_BYTES_MAX and self._waiter is None:
            self.transport.pause_reading()
        self._wake(True)

    def connection_lost(self, error: Exception | None) -> None:
        self.is_closed, self._error, self._has_news = True, error, True
        if self._timer:
            self._timer.cancel()
        self._wake(True)

    def take(self, most: float) -> bytearray:
        size = int(min(most, len(self._data)))
        taken = self._data[:size]
        del self._data[:size]
        self._has_news = False
        return taken

    def take_until(self, separator: bytes, most: int) -> bytes | None:
        """Returns the bytes before the separator, or None if it has not arrived."""
        self._has_news = False
        end = self._data.find(separator)
        if end < 0:
            if len(self._data) > most:
                raise ValueError("the response is not HTTP")
            return None
        return bytes(self.take(end + len(separator))[:end])

    async def wait(self, seconds: float) -> bool:
        """Returns whether data has arrived within that time. Raises an exception if no more can arrive."""
        if self._has_news:
            return True
        if self.is_closed:
            raise self._error or EOFError()
        self.transport.resume_reading()

        # A timer that is due earlier stays, and is set again when it fires.
        self._deadline = self._loop.time() + seconds
        if self._timer is None or self._timer.when() > self._deadline:
            self._set_timer()
        self._waiter = self._loop.create_future()
        try:
            return await self._waiter
        finally:
            self._waiter = None

    def _set_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = None if self._deadline == math.inf else self._loop.call_at(self._deadline, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        if self._loop.time() >= self._deadline:
            self._wake(False)
        elif self._waiter:
            self._set_timer()

    def _wake(self, has_data: bool) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(has_data)
