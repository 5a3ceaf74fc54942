"""Provides the cluster of the soak test: five secured nodes whose links and disks can fail, and two SQL databases."""
import contextlib
import http.client
import json
import os
import ssl
import subprocess

import grpc

from harness import databases
from harness.bank import SPACES, Bank
from harness.capacity import memory_limit
from harness.cluster import PATIENCE_SECONDS, QUORATE, Member, Skipped, free_ports, wait_for
from harness.consul import api as consul
from harness.failing_calls import Faults
from harness.sites import SitesCluster
from harness.space_client import WITH_WORKERS

# The limits are small, so that the caches and the log reach them early in a run.
LIMITS = ("--memory", "64MiB", "--log-keep", "4MiB", "--auto-compaction-retention", "1m", "--journal", "all", "--journal-size", "2MiB")
SLOW_SNAPSHOTS = ("--snapshot-rate", "2MiB")  # A transfer then lasts long enough to meet the next fault.
MEMORY_LIMIT_MIB = 256
TOMBSTONES_MAX, ENDED_TICKETS_MAX = 8192, 4096  # What a replica keeps at most.
SHARED_SPACES = ["default", *SPACES]  # These last for the whole run, and serve all three client protocols.
USER = {"name": "app", "password": "secret"}  # Has a rate limit in each shared space.


class SoakCluster(SitesCluster, Bank):
    """Each node is alone in its zone, so that `cut` can isolate any node or link."""

    def __init__(self):
        self.cgroups, self.has_memory_limit = contextlib.ExitStack(), True
        super().__init__("abcde", round_trip_ms=0, flags=(*LIMITS, *SLOW_SNAPSHOTS))
        self.create_certificates()
        self.secure(self)
        self.flags += ("--consul", "acl.enabled=true,acl.default_policy=deny")
        self.consul_tokens = {}
        self.directory.chmod(0o755)  # PostgreSQL runs as another user.
        self.databases = [databases.Postgres(self.directory), databases.MariaDb(self.directory)]
        for database in self.databases:
            database.query("INSERT INTO account VALUES (1, 0)")
        self.databases_file = self.directory / "databases.toml"
        self.databases_file.write_text("".join(database.table() for database in self.databases))
        self.flags += ("--databases", str(self.databases_file))
        self.space_ports = {(space, protocol): free_ports(1)[0] for space in SPACES for protocol in ("zookeeper", "consul")}

    def __exit__(self, *how):
        for database in self.databases:
            database.kill()
        self.cut()
        super().__exit__(*how)
        self.cgroups.close()

    def create_certificates(self):
        """All commands that the test runs later present the certificate of root."""
        self.tls_folder = self.directory / "tls"
        hosts = ",".join(f"127.0.0.{number}" for number in range(1, 10))
        subprocess.run([QUORATE, "tls", "init", f"node={hosts}", "--dir", self.tls_folder], check=True, capture_output=True)
        for name, file in (("CACERT", "ca.crt"), ("CERT", "clients/root.crt"), ("KEY", "clients/root.key")):
            os.environ[f"QUORATE_{name}"] = os.environ[f"ETCDCTL_{name}"] = str(self.tls_folder / file)

    def secure(self, cluster):
        """Makes the nodes of `cluster` require credentials, and its clients act as root."""
        ca, key, certificate = (self.tls_folder / file for file in ("ca.crt", "clients/root.key", "clients/root.crt"))
        cluster.flags += ("--require-auth", "--tls-dir", str(self.tls_folder / "members/node"))
        cluster.scheme, cluster.tls_context = "https", ssl.create_default_context(cafile=ca)
        cluster.tls_context.load_cert_chain(certificate, key)
        cluster.grpc_credentials = grpc.ssl_channel_credentials(ca.read_bytes(), key.read_bytes(), certificate.read_bytes())

    def place(self, member, zone, role):
        super().place(member, zone, role)
        member.faults = Faults()
        member.own_variables = member.faults.environment
        zookeeper = f"secureClientPortAddress={member.host},secureClientPort={member.zookeeper.rpartition(':')[2]}"
        member.own_flags = ("--zone", zone, "--zookeeper", zookeeper, "--listen-consul", member.consul)
        try:
            self.cgroups.enter_context(memory_limit(member, MEMORY_LIMIT_MIB))
        except Skipped as reason:
            print(f"    {member.name} has no memory limit: {reason}")
            self.has_memory_limit = False

    @staticmethod
    def start(member):
        return member.start(*WITH_WORKERS)

    def add_node(self, former=None, flags=()):
        member = former or Member(self, len(self.members), free_ports(3))
        if not former:
            self.assign_address(member)
            self.place(member, "f", "regular")
        return super().add_node(member, flags)

    def open_spaces(self):
        super().open_spaces()
        for (space, protocol), port in self.space_ports.items():
            self.quorate("space", "update", space, f"--listen-{protocol}", f":{port}")
        for space in SHARED_SPACES:
            for command in ("user add root --no-password", "user add {name}:{password}".format(**USER), "role add app", "user grant-role app app",
                            "role grant-permission app readwrite counter h", "auth enable"):
                self.quorate(*command.split(), "--space", space)
            self.quorate("limit", "set", space, "--caller", USER["name"], "--requests", 10)
            self.consul_tokens[space] = wait_for("Consul's first token", lambda: self.bootstrap_acls(space))
            self.fill_bounded_tables(space)
        self.quorate("limit", "set", "eu", "--requests", 30)

    def fill_bounded_tables(self, space):
        """Deletes Consul keys and abandons locks. The clients would need hours to fill those tables, and that would look like a leak."""
        node = self.members[0]
        with consul.Connection(self.address(node, space, "consul"), self.consul_tokens[space], tls_context=self.tls_context) as connection:
            for first in range(0, TOMBSTONES_MAX, 32):
                operations = [{"KV": {"Verb": verb, "Key": f"filler/{first + offset}"}} for verb in ("set", "delete") for offset in range(32)]
                wait_for("a transaction", lambda: connection.call("PUT", "txn", operations).code == 200)

        with contextlib.closing(http.client.HTTPSConnection(node.etcd, timeout=PATIENCE_SECONDS, context=self.tls_context)) as connection:
            def acquire(name):
                connection.request("POST", "/v3/locks/acquire", json.dumps({"name": name, "ttl_ms": 100}), {"quorate-space": space})
                return "ticket" in json.load(connection.getresponse())

            for number in range(ENDED_TICKETS_MAX):
                wait_for("a lock", lambda: acquire(f"filler/{number}"))

    def bootstrap_acls(self, space):
        with consul.Connection(self.address(self.members[0], space, "consul"), tls_context=self.tls_context) as connection:
            answer = connection.call("PUT", "acl/bootstrap")
        return answer.code == 200 and answer.json["SecretID"]

    def address(self, node, space, protocol):
        """Returns the address at which `node` serves `space` to the clients of "zookeeper" or "consul"."""
        return getattr(node, protocol) if space == "default" else f"{node.host}:{self.space_ports[space, protocol]}"
