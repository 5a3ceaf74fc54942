#!/usr/bin/env python3
"""Tests the settings in which a space may differ from its nodes: automatic compaction, and its own CA."""
import contextlib
import http.client
import json
import signal
import socket
import ssl
import subprocess

from harness.certificates import Ca, openssl
from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk

DOMAIN = "spaces.test"
REFUSED = "the handshake is refused"


def is_compacted(cluster, space):
    """Writes a new revision, and returns whether the first revision of the space is gone."""
    cluster.put(space, "k", "v")
    read = cluster.quorate("get", "k", "--rev", "2", "--space", space, check=False)
    assert read.returncode == 0 or "compacted" in read.stderr, read
    return read.returncode != 0


def each_space_compacts_by_its_own_setting():
    with SpacesCluster(1, flags=["--auto-compaction-retention", "300ms"]) as cluster:
        cluster.create("off", "--auto-compaction-retention", "0")
        cluster.create("long", "--auto-compaction-retention", "90m")
        cluster.create("node")
        for _ in range(3):
            assert not is_compacted(cluster, "off") and not is_compacted(cluster, "long")
        wait_for("the nodes' setting to apply", lambda: is_compacted(cluster, "node"))
        assert not is_compacted(cluster, "off") and not is_compacted(cluster, "long")
        cluster.quorate("space", "update", "off", "--auto-compaction-retention", "")
        wait_for("the nodes' setting to apply again", lambda: is_compacted(cluster, "off"))

        cluster.quorate("space", "update", "long", "--auto-compaction-retention", "200ms")
        cluster.members[0].kill()
        cluster.members[0].start("--auto-compaction-retention", "0")
        wait_for("the space's setting to apply", lambda: is_compacted(cluster, "long"))

        cluster.quorate("space", "update", "long", "--auto-compaction-mode", "revision", "--auto-compaction-retention", "5")
        assert "keeps 500000 revisions" in cluster.quorate("space", "update", "long", "--auto-compaction-retention", "500000").stdout
        cluster.quorate("space", "save", "long", cluster.directory / "long.snap")
        cluster.quorate("space", "restore", "again", cluster.directory / "long.snap")
        settings = cluster.describe("again")["settings"]
        assert (settings["auto_compaction_mode"], settings["auto_compaction_retention"]) == ("revision", "500000"), settings
        for flags, message in ((["--auto-compaction-retention", "soon"], "neither a number of hours"),
                               (["--auto-compaction-mode", "revision"], "requires"),
                               (["--trusted-ca-file", Ca(cluster.directory, "ca").file], "without TLS"),
                               (["--trusted-ca-file", __file__], "overrides_test.py")):
            refused = cluster.quorate("space", "update", "node", *flags, check=False)
            assert refused.returncode != 0 and message in refused.stderr, refused


class TenantCluster(SpacesCluster):
    """Two nodes with TLS. The space `k8s` has its own CA, and its only replica on n2. Clients connect to n1 unless a test says otherwise."""

    def __init__(self, require_auth):
        super().__init__(2, start=False)
        self.require_auth, self.first = require_auth, self.members[0]
        self.node_ca, self.peer_ca, self.own_ca = (Ca(self.directory / name, name) for name in ("node-ca", "peer-ca", "own-ca"))
        self.root = self.own_ca.issue("root")
        self.port = dict(zip(("etcd", "zookeeper", "consul", "other", "default", "default-zookeeper", "default-consul"), free_ports(7)))

    def start_node(self, member):
        (certificate, key), (peer_certificate, peer_key) = (ca.issue(member.name) for ca in (self.node_ca, self.peer_ca))
        store = self.directory / f"{member.name}.pem"
        store.write_text(key.read_text() + certificate.read_text())
        member.also_listens = [f"{member.host}:{self.port['default']}=default"]
        member.start("--cert-file", certificate, "--key-file", key, "--peer-cert-file", peer_certificate, "--peer-key-file", peer_key,
                     "--peer-trusted-ca-file", self.peer_ca.file, "--space-domain", DOMAIN, "--bcrypt-cost", "4", "--reactors", "1",
                     "--listen-consul", f"{member.host}:{self.port['default-consul']}",
                     "--zookeeper", f"secureClientPort={self.port['default-zookeeper']},secureClientPortAddress={member.host},"
                     f"ssl.keyStore.location={store},ssl.trustStore.location={self.node_ca.file}",
                     *(["--require-auth", "--trusted-ca-file", self.node_ca.file] if self.require_auth else []))

    def start(self):
        for member in self.members:
            self.start_node(member)
        self.create_k8s(self.own_ca)
        self.admin("space", "create", "other", "--listen", f":{self.port['other']}")
        for member in self.members:
            wait_for("the space's port", lambda: self.put_as(self.root, at=member) == 200)

    def create_k8s(self, ca):
        wait_for("the space", lambda: self.admin("space", "create", "k8s", "--on", "n2", "--trusted-ca-file", ca.file,
                                                 "--listen", f":{self.port['etcd']}", "--listen-zookeeper", f":{self.port['zookeeper']}",
                                                 "--listen-consul", f":{self.port['consul']}"))

    def admin(self, *words, check=True):
        return program(*words, "--data-dir", self.first.data_dir, check=check)

    def client(self, identity, *words, check=True):
        """Runs a gRPC client on the space's own port."""
        return program(*words, "--endpoints", f"https://{self.first.host}:{self.port['etcd']}", "--cacert", self.node_ca.file,
                       "--cert", identity[0], "--key", identity[1], check=check)

    @staticmethod
    def wrapper(identity, server_name=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if identity:
            context.load_cert_chain(*identity)
        return lambda plain: context.wrap_socket(plain, server_hostname=server_name)

    def connect(self, identity, port="etcd", server_name=None, at=None):
        """`port` is a key of self.port, or "shared" for the node's ordinary etcd port."""
        member = at or self.first
        connection = http.client.HTTPConnection(member.host, self.port.get(port) or int(member.etcd.split(":")[1]))
        connection.auto_open = False
        connection.sock = self.wrapper(identity, server_name)(socket.create_connection((connection.host, connection.port), PATIENCE_SECONDS))
        return connection

    def request(self, identity, method, path, body=None, space=None, **where):
        with contextlib.closing(self.connect(identity, **where)) as connection:
            return send(connection, method, path, body, space)

    def put_as(self, identity, **where):
        return self.request(identity, "POST", "/v3/kv/put", {"key": b64("k")}, **where)

    def zookeeper_admits(self, identity, port="zookeeper", at=None):
        try:
            with zk.Connection(f"{(at or self.first).host}:{self.port[port]}", wrap=self.wrapper(identity)) as session:
                session.ok(zk.exists("/"))
            return True
        except OSError:
            return False


def program(*words, check=True):
    done = subprocess.run([QUORATE, *map(str, words), "--timeout", "60"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {words}: {done.stderr}")
    return done


def send(connection, method="POST", path="/v3/kv/range", body=None, space=None):
    """Returns the HTTP status, or REFUSED. With TLS 1.3, a client learns that its certificate was refused only when it reads."""
    try:
        connection.request(method, path, json.dumps(body or {"key": b64("k")}), {"quorate-space": space} if space else {})
        response = connection.getresponse()
        response.read()
        return response.status
    except OSError:
        return REFUSED


def with_require_auth_a_certificate_of_the_spaces_ca_counts_only_there():
    with TenantCluster(require_auth=True) as cluster:
        cluster.start()
        root, first = cluster.root, cluster.first
        apiserver, stranger = cluster.own_ca.issue("kube-apiserver-etcd-client"), cluster.own_ca.issue("stranger")
        assert "users are not enabled" in cluster.client(apiserver, "put", "/registry/a", "1", check=False).stderr
        for line in ("user add root --no-password", "user add kube-apiserver-etcd-client --no-password", "role add api",
                     "role grant-permission api readwrite /registry/ --prefix", "user grant-role kube-apiserver-etcd-client api", "auth enable"):
            cluster.client(root, *line.split())
        cluster.etcdctl("put", "/registry/a", "1", "--cacert", str(cluster.node_ca.file), "--cert", str(apiserver[0]), "--key", str(apiserver[1]),
                        endpoints=f"https://{first.host}:{cluster.port['etcd']}")
        assert "permission denied" in cluster.client(apiserver, "put", "/other", "1", check=False).stderr
        assert "permission denied" in cluster.client(stranger, "get", "/registry/a", check=False).stderr
        for member in cluster.members:
            assert cluster.put_as(root, port="shared", server_name=f"k8s.{DOMAIN}", at=member) == 200
            assert cluster.zookeeper_admits(apiserver, at=member)
            wait_for("Consul", lambda: cluster.request(root, "PUT", "/v1/kv/k", port="consul", at=member) == 200)
            assert cluster.request(apiserver, "PUT", "/v1/kv/k", port="consul", at=member) == 403
        assert cluster.put_as(cluster.node_ca.issue("root@k8s")) == 200
        assert cluster.put_as(cluster.own_ca.issue("root", "expired", expired=True)) == REFUSED

        administrator = cluster.node_ca.issue("root")
        for where in ({"port": "shared"}, {"port": "shared", "space": "k8s"}, {"port": "shared", "server_name": f"other.{DOMAIN}"},
                      {"port": "shared", "server_name": f"default.{DOMAIN}"}, {"port": "shared", "server_name": "k8s.elsewhere.test"},
                      {"port": "other"}, {"port": "default"}):
            wait_for(f"{where} to serve", lambda: cluster.put_as(administrator, **where) == 200)
            assert cluster.put_as(root, **where) == REFUSED, where
        for port in ("other", "default", "default-consul"):
            assert cluster.request(root, "GET", "/v1/kv/k", port=port, server_name=f"k8s.{DOMAIN}") == REFUSED, port
        assert cluster.zookeeper_admits(administrator, "default-zookeeper") and not cluster.zookeeper_admits(root, "default-zookeeper")
        for identity in (root, cluster.own_ca.issue("root@other")):
            for where in ({}, {"port": "shared", "server_name": f"k8s.{DOMAIN}"}):
                for space in ("other", "default"):
                    assert cluster.put_as(identity, space=space, **where) == 403
                    assert cluster.request(identity, "POST", "/v3/dtx/run", {"parts": [{"space": space}]}, **where) == 403
                assert cluster.request(identity, "GET", "/vitals", **where) == 403
                assert cluster.request(identity, "POST", "/v3/spaces/list", {"serializable": True}, **where) == 412  # Only `default` serves it.
            assert cluster.put_as(identity, server_name=f"other.{DOMAIN}") == 403

        with contextlib.closing(http.client.HTTPConnection(first.admin, timeout=PATIENCE_SECONDS)) as admin_port:  # It has no TLS.
            assert send(admin_port, space="k8s") == 403
        host, port = first.peer.split(":")
        with cluster.wrapper(root, f"k8s.{DOMAIN}")(socket.create_connection((host, int(port)), PATIENCE_SECONDS)) as peer:
            try:
                raise AssertionError(f"the peer port accepts the certificate: {peer.recv(1)}")
            except ssl.SSLError as error:
                assert "UNKNOWN_CA" in str(error), error
        for ca in (cluster.node_ca, cluster.peer_ca):
            below = ca.issue("intermediate", usage="basicConstraints=CA:TRUE")[0]
            for file in (ca.file, below):
                assert "already trusts" in cluster.admin("space", "update", "k8s", "--trusted-ca-file", file, check=False).stderr


def a_spaces_ca_is_required_replaced_and_restored():
    with TenantCluster(require_auth=False) as cluster:
        cluster.start()
        root, first, by_name = cluster.root, cluster.first, {"port": "shared", "server_name": f"k8s.{DOMAIN}"}
        for where in ({}, by_name):
            assert [cluster.put_as(identity, **where) for identity in (root, None, cluster.node_ca.issue("root"))] == [200, REFUSED, REFUSED]
        assert cluster.put_as(None, port="shared") == 200
        assert cluster.put_as(None, port="shared", space="k8s") == 403
        for member in cluster.members:
            wait_for("Consul", lambda: cluster.request(root, "PUT", "/v1/kv/k", port="consul", at=member) == 200)
            assert cluster.zookeeper_admits(root, at=member)
            for stranger in (None, cluster.node_ca.issue("app")):
                assert cluster.request(stranger, "PUT", "/v1/kv/k", port="consul", at=member) == REFUSED
                assert not cluster.zookeeper_admits(stranger, at=member)
        asked = subprocess.run(["openssl", "s_client", "-connect", f"{first.host}:{cluster.port['etcd']}"], input="", capture_output=True, text=True,
                               timeout=PATIENCE_SECONDS).stdout
        assert "own-ca" in asked.partition("Acceptable client certificate CA names")[2], asked
        wait_for("the access check", lambda: "the space's own etcd port (n2): a client certificate is required"
                 in cluster.admin("doctor", "--space", "k8s", check=False).stdout)
        assert "space k8s: its own CA has expired, or expires within 30 days" in cluster.admin("doctor", check=False).stdout

        # The common name is a user although the nodes have no --client-cert-auth. The shared port does not even ask for the certificate.
        for line in ("user add root --no-password", "auth enable", "put k v"):
            cluster.client(root, *line.split())
        assert "permission denied" in cluster.client(cluster.own_ca.issue("stranger"), "get", "k", check=False).stderr
        assert cluster.request(root, "POST", "/v3/auth/user/list", port="shared", space="k8s") == 400

        saved = cluster.directory / "k8s.snap"
        cluster.admin("space", "save", "k8s", saved)
        assert "trusted_ca" not in json.loads(cluster.admin("space", "restore", "clone", saved, "--json").stdout)["settings"]

        new_ca, both = Ca(cluster.directory / "new-ca", "new-ca"), cluster.directory / "both.pem"
        new_root = new_ca.issue("root")
        openssl("req", "-x509", "-key", str(new_ca.key), "-subj", "/CN=new-ca", "-days", "365", "-out", str(new_ca.file))
        both.write_text(new_ca.key.read_text() + new_ca.file.read_text() + cluster.own_ca.file.read_text())
        with contextlib.closing(cluster.connect(root, **by_name)) as connection:
            assert send(connection, "GET", "/version") == 200
            assert "PRIVATE" not in cluster.admin("space", "update", "k8s", "--trusted-ca-file", both, "--json").stdout
            assert send(connection, "GET", "/version") == 200
            cluster.client(new_root, "get", "k")
            assert '"new-ca", until' in cluster.admin("space", "update", "k8s", "--trusted-ca-file", new_ca.file).stdout
            assert send(connection, "GET", "/version") == REFUSED and cluster.put_as(root) == REFUSED
        wait_for("the doctor to see the new CA", lambda: "its own CA" not in cluster.admin("doctor", check=False).stdout)

        with contextlib.closing(cluster.connect(new_root, **by_name)) as connection:
            assert send(connection, "GET", "/version") == 200
            cluster.admin("space", "delete", "k8s", "--confirm", "k8s")
            wait_for("the restore", lambda: cluster.admin("space", "restore", "k8s", saved))
            assert send(connection, "GET", "/version") == REFUSED
        first.kill(signal.SIGTERM)
        cluster.start_node(first)
        assert wait_for("the restored space", lambda: cluster.client(root, "get", "k")).stdout.split() == ["k", "v"]
        assert cluster.put_as(new_root) == REFUSED


if __name__ == "__main__":
    run([each_space_compacts_by_its_own_setting,
         with_require_auth_a_certificate_of_the_spaces_ca_counts_only_there, a_spaces_ca_is_required_replaced_and_restored])
