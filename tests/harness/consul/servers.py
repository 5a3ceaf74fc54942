"""Starts datacenters on loopback: Quorate with its Consul port, or Consul 1.8.7.

    with datacenter(3) as servers:
        assert servers.members[0].put("kv/a", "x").good

QUORATE_REAL_CONSUL=1 runs a real Consul instead of Quorate, to verify that a test expects Consul's behavior. `tools/install-packages
consul` installs Consul.
"""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.api import Connection

REAL = os.environ.get("QUORATE_REAL_CONSUL") == "1"
CONSUL = cluster.ROOT / "build/consul/usr/bin/consul"
if not CONSUL.exists() and "QUORATE_PEERS" in os.environ:
    CONSUL = pathlib.Path(os.environ["QUORATE_PEERS"]) / "consul/consul"
# Hides the user's settings from the consul binary, and disables its update check.
ENVIRONMENT = {"PATH": os.defpath, "CHECKPOINT_DISABLE": "1"}
SKIPPED = 77


class Server(cluster.Member):
    """One server. `address` is its HTTP API and `dns` is its DNS port. Each request opens a new connection and returns an api.Answer."""

    def __init__(self, servers, index):
        super().__init__(servers, index, free_ports(3))
        self.address, self.dns = (f"127.0.0.1:{port}" for port in free_ports(2))

    def connect(self, **options):
        return Connection(self.address, self.cluster.token, **options)

    def call(self, *request, **options):
        with self.connect() as connection:
            return connection.call(*request, **options)

    def get(self, path, **options):
        return self.call("GET", path, **options)

    def put(self, path, body=None, **options):
        return self.call("PUT", path, body, **options)

    def delete(self, path, **options):
        return self.call("DELETE", path, **options)

    def retry(self, method, path, body=None):
        """Retries a request until its status is below 500, as clients do during an election, and returns the response."""
        def attempt():
            answer = self.call(method, path, body)
            return answer if answer.code < 500 else answer.good
        return wait_for(f"an answer to {method} {path}", attempt)

    def session(self, **fields):
        return self.retry("PUT", "session/create", fields).good["ID"]

    def register(self, node, service, status="passing", **fields):
        """Registers a service through the catalog, with a check that is named after the service and is never run."""
        self.retry("PUT", "catalog/register", {"Node": node, "Address": "127.0.0.1", "Service": {"Service": service, **fields},
                                               "Check": {"Name": service, "ServiceID": service, "Status": status}}).good

    def healthy(self):
        """Returns whether the server's own node is passing in the catalog, which sessions require. Bootstraps ACLs first if needed."""
        assert self.process.poll() is None, f"{self.name} has ended"
        if self.cluster.acl and not self.cluster.token:
            self.cluster.token = self.put("acl/bootstrap").good["SecretID"]
        return any(check["CheckID"] == "serfHealth" and check["Status"] == "passing" for check in self.get(f"health/node/{self.name}").good)

    def cli(self, *words, **options):
        """Runs Consul's command line against this server."""
        return subprocess.run([CONSUL, *words], env=self.environment, capture_output=True, text=True, timeout=PATIENCE_SECONDS, **options)

    @property
    def environment(self):
        return {**ENVIRONMENT, "CONSUL_HTTP_ADDR": self.address, "CONSUL_HTTP_TOKEN": self.cluster.token or ""}

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


def flattened(settings, prefix=""):
    for key, value in settings.items():
        if isinstance(value, dict):
            yield from flattened(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}={value if isinstance(value, str) else json.dumps(value)}"


class QuorateServer(Server):
    def start(self, *extra):
        settings = [word for setting in flattened(self.cluster.settings) for word in ("--consul", setting)]
        return super().start("--listen-consul", self.address, *(["--listen-dns", self.dns] if self.cluster.dns else []), *settings, *extra)

    def leads(self):
        return self.metric("quorate_is_leader")


class RealServer(Server):
    """A real Consul server. It uses the address `peer` for Raft, and the address `admin` for gossip."""

    def start(self, *extra):
        named = {"http": self.address, "server": self.peer, "serf_lan": self.admin, **({"dns": self.dns} if self.cluster.dns else {})}
        settings = {"server": True, "node_name": self.name, "data_dir": str(self.data_dir), "bootstrap_expect": self.cluster.size,
                    "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "disable_update_check": True, "disable_anonymous_signature": True,
                    "ports": {"dns": -1, "serf_wan": -1} | {name: int(address.split(":")[1]) for name, address in named.items()},
                    "retry_join": [member.admin for member in self.cluster.members if member is not self], "retry_interval": "1s",
                    "primary_datacenter": self.cluster.settings.get("datacenter", "dc1"), "log_level": "warn",
                    "performance": {"raft_multiplier": 1 if self.cluster.size == 1 else 2}, **self.cluster.settings}
        file = self.cluster.directory / f"{self.name}.json"
        file.write_text(json.dumps(settings))
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([CONSUL, "agent", "-config-file", file, *self.cluster.flags, *extra], stdout=log, stderr=log,
                                            env=ENVIRONMENT)
        return self

    def healthy(self):
        if not super().healthy():
            return False
        if self.cluster.acl:  # The agent needs a token of its own to update the catalog.
            self.put("agent/token/agent", {"Token": self.cluster.token}).good
        return True

    def leads(self):
        return self.get("agent/self").good["Stats"]["consul"]["leader"] == "true"


class Datacenter(cluster.Cluster):
    """A cluster of servers. `settings` uses the keys of Consul's configuration files. `flags` are passed to `quorate serve` or `consul
    agent`.

    `acl` enables ACLs with the default policy "deny" or "allow". Requests then carry the bootstrap token `token`, unless the caller passes
    another token or an empty string.
    """

    def __init__(self, size=1, settings=None, start=True, flags=(), dns=False, acl=None, protocol=cluster.PROTOCOL):
        super().__init__(0, protocol, start, flags)
        self.size, self.dns, self.acl, self.token = size, dns, acl, None
        self.settings = ({"acl": {"enabled": True, "default_policy": acl}} if acl else {}) | (settings or {})
        self.members = [self.server(self, index) for index in range(size)]

    def __enter__(self):
        try:
            return super().__enter__()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise

    def running(self):
        return [member for member in self.members if member.process and member.process.poll() is None]

    def leader(self):
        return wait_for("a leader", lambda: next((member for member in self.running() if member.leads()), None))

    def leader_first(self):
        leader = self.leader()
        return [leader, *(member for member in self.running() if member is not leader)]


class Quorate(Datacenter):
    server, real = QuorateServer, False

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        if self.size > 1 and "--election-timeout" not in self.flags:  # An election fails requests, so a busy machine must not trigger one.
            self.flags = [*self.flags, "--election-timeout", "1500ms"]


class Consul(Datacenter):
    server, real = RealServer, True


datacenter = Consul if REAL else Quorate


def quorate_only(test):
    """Marks a test of behavior that Consul does not promise. With QUORATE_REAL_CONSUL=1, the test runs only if it is named."""
    test.quorate_only = True
    return test


def needs_consul(test):
    """Marks a test that is skipped if the consul binary is not installed."""
    test.needs_consul = True
    return test


def same(got, expected):
    assert got == expected, f"line {sys._getframe(1).f_lineno}: {repr(got)[:600]} in place of {repr(expected)[:600]}"


def run(tests, slow=()):
    tests = cluster.select(tests, slow)
    skipped = [test for test in tests if hasattr(test, "needs_consul") and not CONSUL.exists()]
    for test in skipped:
        print(f"skip  {test.__name__}: there is no Consul (tools/install-packages consul)")
    if skipped == list(tests):
        sys.exit(SKIPPED)
    cluster.run([test for test in tests if test not in skipped and (not REAL or not hasattr(test, "quorate_only") or test.__name__ in sys.argv[1:])])
