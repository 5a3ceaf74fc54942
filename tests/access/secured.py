"""Starts one member with every kind of listener, a second space, and test data in both spaces. Security selects the protections."""
import base64
import contextlib
import dataclasses
import http.client
import itertools
import json
import os
import ssl
import subprocess
import sys

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, free_ports, wait_for
from harness.zookeeper import wire as zk
from routes import CHILD, COORDINATE, KEY, SECRET, ZNODE

SPACES = ("default", "tenant")
LOGIN = "owner:password"
PASSWORD = "password"
DNS_WITHOUT_TOKEN = "DNS on n1 finds no service, because Consul's ACLs deny it"
NO_GATEWAY = "--enable-grpc-gateway=false"


@dataclasses.dataclass(frozen=True)
class Security:
    users: tuple = ()  # The spaces that have users.
    tls: bool = False
    certificates: bool = False  # Whether etcd and Consul clients need a client certificate.
    flags: tuple = ()
    consul_policy: str = ""  # "allow" or "deny" enables Consul's ACLs.
    znode_acls: bool = False
    zookeeper: str = ""  # "login" or "certificates"
    as_etcd: bool = False  # The member runs with etcd's flags. It then has a metrics port, and none for ZooKeeper or Consul.
    etcd_only: bool = False  # The member runs with Quorate's flags, but has no port for ZooKeeper or Consul.
    is_declared_open: bool = True


def exchange(connection, method, path, body=None, headers=None):
    """Returns the status and the text of the response. For a stream, it reads only the first line and closes the connection."""
    connection.request(method, path, body if body is None or isinstance(body, str | bytes) else json.dumps(body), headers or {})
    response = connection.getresponse()
    text = (response.readline() if response.chunked else response.read()).decode(errors="replace")
    if response.chunked:
        connection.close()
    return response.status, text


def program(*arguments, check=True):
    done = subprocess.run([QUORATE, *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {arguments}: {done.stdout}{done.stderr}")
    return done


def administer(member, *arguments, check=True):
    """Runs a command as root, through the admin socket."""
    return program(*arguments, "--data-dir", member.data_dir, "--timeout", "60", check=check)


class SecuredMember(Cluster):
    def __init__(self, security):
        super().__init__(1, start=False)
        self.security, self.member, self.stack = security, self.members[0], contextlib.ExitStack()
        self.is_declared_open = security.is_declared_open
        self.has_other_protocols = not (security.as_etcd or security.etcd_only)
        names = ["metrics", "admin_server", "zookeeper_metrics", *itertools.product(("own", "zookeeper", "consul", "dns"), SPACES)]
        self.at = {name: f"127.0.0.1:{port}" for name, port in zip(names, free_ports(len(names)))}
        self.at.update(etcd=self.member.etcd, admin=self.member.admin)
        self.tls = security.tls or security.certificates
        if self.tls or security.zookeeper == "certificates":
            self.ca = Ca(self.directory / "tls", "ca")
            self.certificate, self.key = self.ca.issue("root")
        self.consul_ids, self.consul_tokens = {}, {}

    def __enter__(self):
        try:
            start = self.start_as_etcd if self.security.as_etcd else self.start
            start([flag for flag in self.security.flags if flag != NO_GATEWAY])  # The test data goes through the gateway.
            wait_for("the member", lambda: self.call("default", "maintenance/status").get("leader"))
            wait_for("a space", lambda: self.administer("space", "create", "tenant", "--listen", self.at["own", "tenant"], *self.ports_of_tenant()))
            for space in SPACES:
                self.fill(space)
            for space in reversed(self.security.users):
                self.enable_users(space)
            if NO_GATEWAY in self.security.flags:
                self.member.kill()
                start(self.security.flags)
                for space in SPACES:
                    wait_for(f"{space} to serve again", lambda: self.quorate("get", SECRET, "--space", space))
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, *error):
        self.stack.close()
        super().__exit__(*error)

    def tls_flags(self):
        server = ["--cert-file", str(self.certificate), "--key-file", str(self.key)] if self.tls else []
        return server + (["--client-cert-auth", "--trusted-ca-file", str(self.ca.file)] if self.security.certificates else [])

    def start_as_etcd(self, extra):
        client, peer = f"http{'s' * self.tls}://{self.at['etcd']}", f"http://{self.member.peer}"
        command = [QUORATE, "etcd", "--name", "n1", "--data-dir", str(self.member.data_dir), "--listen-client-urls", client,
                   "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster",
                   f"n1={peer}", "--listen-metrics-urls", f"http://{self.at['metrics']}", *self.tls_flags(), *extra]
        with open(self.member.log, "ab") as log:
            self.member.process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, "QUORATE_LISTEN_ADMIN": self.at["admin"]})

    def start(self, extra):
        self.member.also_listens = [self.at["own", "default"] + "=default"]
        self.member.start("--bcrypt-cost", "4", *(self.flags_of_other_protocols() if self.has_other_protocols else []), *self.tls_flags(), *extra)

    def flags_of_other_protocols(self):
        security, port = self.security, lambda name: self.at[name].partition(":")[2]
        zookeeper = {"admin.serverPort": port("admin_server"), "metricsProvider.httpPort": port("zookeeper_metrics"),
                     "4lw.commands.whitelist": "*", "extendedTypesEnabled": "true", "clickhouseOperations": "true", "maxSessionTimeout": 600_000}
        if security.zookeeper == "login":
            zookeeper.update({"enforce.auth.enabled": "true", "enforce.auth.schemes": "digest"})
        if security.zookeeper == "certificates":
            store = self.directory / "store.pem"
            store.write_text(self.key.read_text() + self.certificate.read_text())
            zookeeper.update({"secureClientPort": port(("zookeeper", "default")), "secureClientPortAddress": "127.0.0.1",
                              "ssl.keyStore.location": store, "ssl.trustStore.location": self.ca.file})
        flags = ["--listen-zookeeper", "none" if security.zookeeper == "certificates" else self.at["zookeeper", "default"],
                 "--zookeeper", ",".join(f"{key}={value}" for key, value in zookeeper.items()),
                 "--listen-consul", self.at["consul", "default"], "--listen-dns", self.at["dns", "default"]]
        if security.consul_policy:
            flags += ["--consul", f"acl.enabled=true,acl.default_policy={security.consul_policy}"]
        return flags

    def ports_of_tenant(self):
        kinds = ("zookeeper", "consul", "dns") if self.has_other_protocols else ()
        return [word for kind in kinds for word in (f"--listen-{kind}", self.at[kind, "tenant"])]

    def context(self, with_certificate):
        context = ssl.create_default_context(cafile=self.ca.file)
        if with_certificate:
            context.load_cert_chain(self.certificate, self.key)
        return context

    def http(self, name, tls, with_certificate=False):
        if tls:
            return contextlib.closing(http.client.HTTPSConnection(self.at[name], timeout=PATIENCE_SECONDS, context=self.context(with_certificate)))
        return contextlib.closing(http.client.HTTPConnection(self.at[name], timeout=PATIENCE_SECONDS))

    def zookeeper(self, space, with_certificate=False):
        def wrap(socket):
            return self.context(with_certificate).wrap_socket(socket, server_hostname="127.0.0.1")
        return zk.Connection(self.at["zookeeper", space], timeout_ms=600_000, wrap=wrap if self.security.zookeeper == "certificates" else None)

    def quorate(self, *arguments, check=True):
        tls = ["--cacert", str(self.ca.file), "--cert", str(self.certificate), "--key", str(self.key)] if self.tls else []
        return program(*arguments, "--endpoints", self.at["etcd"], "--timeout", "60", *tls, check=check)

    def administer(self, *arguments):
        return administer(self.member, *arguments)

    def enable_users(self, space):
        self.administer("user", "add", f"root:{PASSWORD}", "--space", space)
        self.administer("auth", "enable", "--space", space)

    def call(self, space, path, body=None):
        """Calls the JSON gateway with a certificate. The member needs a gateway, and the space must have no users yet."""
        with self.http("etcd", self.tls, True) as connection:
            status, text = exchange(connection, "POST", f"/v3/{path}", body or {}, {"quorate-space": space})
        if status != 200:
            raise CommandFailed(f"{path}: {text}")
        return json.loads(text)

    def consul(self, space, method, path, body=None):
        token = {"X-Consul-Token": self.consul_tokens[space]} if space in self.consul_tokens else {}
        with self.http(("consul", space), self.tls, True) as connection:
            status, text = exchange(connection, method, f"/v1/{path}", body, token)
        if status != 200:
            raise CommandFailed(f"{path}: {text}")
        return json.loads(text or "{}")

    def fill(self, space):
        wait_for(f"{space} to serve", lambda: self.call(space, "lease/grant", {"ID": 7, "TTL": 3600}))
        self.call(space, "kv/put", {"key": KEY, "value": KEY, "lease": 7})
        self.call(space, "kv/put", {"key": base64.b64encode(b"led/7").decode(), "value": KEY})  # The leader of the election "led".
        if self.has_other_protocols:
            self.fill_zookeeper(space)
            self.fill_consul(space)

    def fill_zookeeper(self, space):
        acl = [(zk.ALL, "digest", zk.digest(LOGIN))] if self.security.znode_acls else zk.OPEN
        owner = self.stack.enter_context(wait_for("ZooKeeper", lambda: self.zookeeper(space, True)))
        owner.ok(zk.add_auth("digest", LOGIN.encode()))
        owner.all_ok([zk.create(ZNODE, SECRET.encode(), acl), zk.create(CHILD, b"", acl, zk.EPHEMERAL), zk.create(ZNODE + "/spare", b"", acl),
                      zk.create(ZNODE + "/spare2", b"", acl), zk.get_data(CHILD, True)])

    def fill_consul(self, space):
        if self.security.consul_policy:
            self.consul_tokens[space] = wait_for("a token", lambda: self.consul(space, "PUT", "acl/bootstrap"))["SecretID"]
        session = wait_for("the node to be registered", lambda: self.consul(space, "PUT", "session/create", {"Name": SECRET}))
        query = self.consul(space, "POST", "query", {"Name": "named", "Service": {"Service": SECRET}})
        self.consul_ids[space] = {"session": session["ID"], "query": query["ID"]}
        for path, body in [(f"kv/{SECRET}", SECRET), (f"event/fire/{SECRET}", ""), ("catalog/register", {"Node": SECRET, "Address": "127.0.0.1"}),
                           ("agent/service/register", {"Name": SECRET, "Check": {"CheckID": "ttl", "TTL": "1h", "Status": "passing"}}),
                           ("coordinate/update", COORDINATE), ("agent/service/register", {"Name": "spare"}),
                           ("agent/check/register", {"Name": "spare", "TTL": "1h", "Status": "passing"})]:
            self.consul(space, "PUT", path, body)
