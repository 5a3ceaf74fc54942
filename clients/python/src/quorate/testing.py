"""A throw-away server for an application's own tests."""
import os
import pathlib
import socket
import subprocess
import tempfile
import time

from ._client import Client
from ._errors import QuorateError

__all__ = ["Server"]


class Server:
    """Starts one member on free ports of the loopback interface. As a context manager, it is stopped on exit, and its data is removed.

    The program is $QUORATE_BINARY, or `quorate` on the PATH. Pass `endpoint` to a client, and for services also `consul_endpoint`.
    """

    def __init__(self, *, timeout: float = 60.0) -> None:
        with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
            self.endpoint, self.consul_endpoint = (f"127.0.0.1:{unused.getsockname()[1]}" for unused in (first, second))
        self._directory = tempfile.TemporaryDirectory(prefix="quorate-")
        self._log = pathlib.Path(self._directory.name, "log")
        command = [os.environ.get("QUORATE_BINARY", "quorate"), "serve", "--data-dir", f"{self._directory.name}/data", "--listen-etcd", self.endpoint,
                   "--listen-consul", self.consul_endpoint]
        variables = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "ETCD_"))}
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            self._wait_for_locks(time.monotonic() + timeout)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        self._directory.cleanup()

    def _wait_for_locks(self, deadline: float) -> None:
        while self._process.poll() is None and time.monotonic() < deadline:
            try:
                with Client(self.endpoint, timeout=1) as client, client.lock("ready", ttl=2, wait=0, shared=True):
                    return
            except QuorateError:
                time.sleep(0.05)
        raise RuntimeError("the server did not start:\n" + self._log.read_text(errors="replace"))
