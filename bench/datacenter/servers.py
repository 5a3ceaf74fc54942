"""Starts a datacenter of Quorate or Consul with mutual TLS and ACLs, and measures its servers."""
import base64
import concurrent.futures
import contextlib
import hashlib
import os
import ssl
import time
import uuid
from collections.abc import Iterable, Iterator
from typing import Any

from harness.bench.servers import memory_mib
from harness.certificates import Ca
from harness.cluster import free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.hosts import Hosts

QUORATE, CONSUL = "Quorate", "Consul 1.8.7"
KEY, ROOT_TOKEN = os.urandom(32), str(uuid.uuid4())
PROOF = hashlib.sha256(b"quorate agent proof dc1 " + hashlib.sha256(KEY).digest()).hexdigest()
LOADING_CONNECTIONS = 16
Json = dict[str, Any]


def cpu_seconds(pid: int) -> float:
    """Reads the process's CPU clock, which counts nanoseconds, and includes threads that have ended."""
    clock = (~pid << 3) | 2  # As clock_getcpuclockid(3) computes it.
    return time.clock_gettime(clock)


def verdict(met: bool) -> str:
    return "met" if met else "missed"


def require(condition: object, problem: str) -> None:
    if not condition:
        raise RuntimeError(problem)


class Datacenter:
    """Three servers, which run inside a `with` block. Requests go to the port for Quorate's agents, or to Consul's HTTPS port."""

    def __init__(self, name: str) -> None:
        self.name, self.is_consul = name, name == CONSUL
        self.proof = "" if self.is_consul else PROOF
        self.hosts = Hosts(encrypt=base64.b64encode(KEY).decode(), verify_incoming=True, verify_outgoing=True)
        self.hosts.real, self.hosts.token = self.is_consul, ROOT_TOKEN
        self.servers: list[Any] = []

        authority = Ca(self.hosts.directory, "ca")
        self.certificate, self.key = map(str, authority.issue("host"))
        self.hosts.settings |= {"ca_file": str(authority.file), "cert_file": self.certificate, "key_file": self.key}
        self.tls = ssl.create_default_context(cafile=authority.file)
        self.tls.check_hostname = False
        self.tls.load_cert_chain(self.certificate, self.key)

        if self.is_consul:
            self.hosts.ports["https"], = free_ports(1)
            # These are Consul's longest timeouts. With its default of 5, a large fan-out on two cores can end the leader's term.
            self.hosts.settings["performance"] = {"raft_multiplier": 10}

    def __enter__(self) -> "Datacenter":
        with contextlib.ExitStack() as on_error:
            on_error.push(self.hosts)
            tokens = {"master": ROOT_TOKEN, "agent": ROOT_TOKEN}
            self.servers = self.hosts.found(3, acl={"enabled": True, "default_policy": "deny", "tokens": tokens})
            on_error.pop_all()
        return self

    def __exit__(self, *exception: object) -> None:
        self.hosts.__exit__(*exception)

    def address(self, server: Any) -> str:
        return f"{server.ip}:{self.hosts.ports['https' if self.is_consul else 'serf_lan']}"

    def running(self) -> list[Any]:
        return [server for server in self.servers if server.process.poll() is None]

    def leader(self) -> Any:
        def find() -> Any:
            address = self.running()[0].get("status/leader").good
            return next((server for server in self.running() if address.startswith(f"{server.ip}:")), None)
        return wait_for("a leader", find)

    def cpu_seconds(self) -> float:
        return sum(cpu_seconds(server.process.pid) for server in self.servers)

    def wait_until_idle(self) -> None:
        """Returns when the servers have finished their work after an answer, such as collecting garbage, or after a few seconds."""
        step_seconds, steps_max, idle_cores = 0.05, 100, 0.2
        for _ in range(steps_max):
            before = self.cpu_seconds()
            time.sleep(step_seconds)
            if self.cpu_seconds() - before < step_seconds * idle_cores:
                return

    def resident_mib(self) -> list[float]:
        return [memory_mib(server.process.pid, "VmRSS") for server in self.servers]

    @contextlib.contextmanager
    def connect(self) -> Iterator["Client"]:
        with Connection(self.address(self.leader()), ROOT_TOKEN, tls_context=self.tls) as connection:
            yield Client(self, connection)

    def put_all(self, requests: Iterable[tuple[str, object]]) -> None:
        """Sends the paths and bodies to the leader, in any order."""
        def send(share: list[tuple[str, object]]) -> None:
            with self.connect() as client:
                for path, body in share:
                    client.call("PUT", path, body)

        listed = list(requests)
        with concurrent.futures.ThreadPoolExecutor(LOADING_CONNECTIONS) as threads:
            list(threads.map(send, [listed[first::LOADING_CONNECTIONS] for first in range(min(LOADING_CONNECTIONS, len(listed)))]))


class Client:
    """One connection to the leader."""

    def __init__(self, datacenter: Datacenter, connection: Any) -> None:
        self.name, self.connection = datacenter.name, connection
        self.headers = {"X-Quorate-Agent": datacenter.proof} if datacenter.proof else {}

    def call(self, method: str, path: str, body: object = None, token: str = ROOT_TOKEN, encoding: str = "identity") -> Any:
        """Returns the api.Answer. Raises an error unless its status is 200."""
        answer = self.connection.call(method, path, body, token=token, headers={**self.headers, "Accept-Encoding": encoding})
        require(answer.code == 200, f"{self.name} answers {method} {path} with {answer.code} {answer.text[:200]!r}")
        return answer
