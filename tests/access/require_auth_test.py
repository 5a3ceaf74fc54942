#!/usr/bin/python3
"""Secures a cluster as docs/guide/security.md describes, and calls every route of every port without credentials. Needs Debian's
python3-grpcio.

Usage: require_auth_test.py [case...]
"""
import contextlib
import http.client
import json
import os
import ssl
import subprocess

import grpc

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, Member, free_ports, run, wait_for
from harness.consul import dns_wire
from harness.consul.jwt import Signer, method_body
from harness.zookeeper import wire as zk
from console_test import READS as CONSOLE_READS
import routes
from routes import JOIN, KEY, PUBLIC, SECRET
from routes_test import DENIED, NO_CONNECTION, first_response, outcome, refuses_connections
from secured import exchange, program

SPACES = ("default", "tenant", "restored")
MADE_UP_TOKEN = "abcdefghijklmnop.1"
OPEN_PAGES = ("/health", "/livez", "/readyz", "/version")
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ=="}


class SecureCluster(Cluster):
    """Two members on their own loopback addresses. The tests connect to n1, which forwards `tenant` to its only replica on n2."""

    def __init__(self, *flags):
        # After an election timeout of silence, n1 closes the connections that it relays, and its health checks fail.
        super().__init__(2, start=False, flags=["--require-auth", "--bcrypt-cost", "4", "--reactors", "1", "--home-connections", "0",
                                                "--election-timeout", "1500ms", *flags])
        self.first, self.tls = self.members[0], self.directory / "tls"
        self.members[1].etcd = self.members[1].etcd.replace("127.0.0.1", "127.0.0.2")
        names = ["zookeeper_metrics", "dns", *((kind, space) for kind in ("own", "zookeeper", "consul") for space in SPACES)]
        self.at = {name: f"127.0.0.1:{port}" for name, port in zip(names, free_ports(len(names)))}
        self.at.update(etcd=self.first.etcd, admin=self.first.admin)

    def port(self, name):
        return self.at[name].partition(":")[2]

    def start(self, *flags):
        program("tls", "init", "--dir", self.tls, "n1=127.0.0.1", "n2=127.0.0.1,127.0.0.2")
        for user, space in (("app", "default"), ("app", "tenant"), ("root", "tenant"), ("root", "other"), ("al@example.com", "default")):
            program("tls", "client", user, "--space", space, "--dir", self.tls)
        secure = f"4lw.commands.whitelist=*,secureClientPort={self.port(('zookeeper', 'default'))},secureClientPortAddress=127.0.0."
        self.first.also_listens = [f"{self.at['own', space]}={space}" for space in ("default", "restored")]
        self.first.start("--tls-dir", str(self.tls / "members/n1"), *flags,
                         "--zookeeper", f"{secure}1,metricsProvider.httpPort={self.port('zookeeper_metrics')}",
                         "--listen-zookeeper", f"{self.at['zookeeper', 'restored']}=restored",
                         "--listen-consul", f"{self.at['consul', 'default']},{self.at['consul', 'restored']}=restored")
        self.members[1].start("--tls-dir", str(self.tls / "members/n2"), "--zookeeper", f"{secure}2")
        wait_for("a space", lambda: self.quorate("space", "create", "tenant", "--on", "n2", "--listen", ":" + self.port(("own", "tenant")),
                                                 "--listen-zookeeper", ":" + self.port(("zookeeper", "tenant")),
                                                 "--listen-consul", ":" + self.port(("consul", "tenant"))))

    def fill(self, space, token=None):
        """Stores the test data through all three protocols, as root."""
        wait_for(f"{space} to serve", lambda: self.quorate("put", SECRET, SECRET, "--space", space))
        wait_for("Consul's port", lambda: self.consul(space, "PUT", f"kv/{SECRET}", SECRET, "root", token)[0] == 200)
        with self.zookeeper(space, "root") as session:
            session.ok(zk.create(routes.ZNODE, SECRET.encode()))

    def restore_tenant(self):
        self.quorate("space", "save", "tenant", self.directory / "tenant.snap")
        self.quorate("space", "restore", "restored", self.directory / "tenant.snap")

    def client_flags(self, user):
        certificate = ["--cert", self.tls / f"clients/{user}.crt", "--key", self.tls / f"clients/{user}.key"] if user else []
        return ["--endpoints", f"https://{self.first.etcd}", "--cacert", self.tls / "ca.crt", *certificate]

    def quorate(self, *arguments, certificate="root", check=True):
        return program(*arguments, *self.client_flags(certificate), "--timeout", "60", check=check)

    def context(self, certificate):
        context = ssl.create_default_context(cafile=self.tls / "ca.crt")
        if certificate:
            context.load_cert_chain(self.tls / f"clients/{certificate}.pem")
        return context

    def http(self, listener, certificate=None):
        if listener in ("admin", "zookeeper_metrics"):
            return contextlib.closing(http.client.HTTPConnection(self.at[listener], timeout=PATIENCE_SECONDS))
        return contextlib.closing(http.client.HTTPSConnection(self.at[listener], timeout=PATIENCE_SECONDS, context=self.context(certificate)))

    def request(self, listener, method, path, body=None, certificate=None, headers=None):
        with self.http(listener, certificate) as connection:
            return exchange(connection, method, path, body, headers)

    def consul(self, space, method, path, body=None, certificate=None, token=None):
        return self.request(("consul", space), method, f"/v1/{path}", body, certificate, {"X-Consul-Token": token} if token else {})

    def wrapper(self, certificate):
        return lambda socket: self.context(certificate).wrap_socket(socket, server_hostname="127.0.0.1")

    def zookeeper(self, space, certificate):
        return zk.Connection(self.at["zookeeper", space], wrap=self.wrapper(certificate))

    def reads(self, space, certificate, token=None):
        """Returns the protocols through which the caller can read the test data."""
        def znode():
            with contextlib.suppress(OSError, zk.Closed), self.zookeeper(space, certificate) as session:
                return repr(session.call(zk.get_data(routes.ZNODE)))
            return ""
        answers = {"etcd": self.quorate("get", SECRET, "--space", space, certificate=certificate, check=False).stdout,
                   "consul": self.consul(space, "GET", f"kv/{SECRET}?raw", None, certificate, token)[1], "zookeeper": znode()}
        return {protocol for protocol, text in answers.items() if SECRET in text}


ALL = {"etcd", "consul", "zookeeper"}


# ---- callers without valid credentials. Each function yields the routes that served such a caller.

def etcd_routes():
    return ((f"/{service}/{method}", paths) for service, rows in routes.ETCD.items() for method, access, *paths in rows
            if access not in (PUBLIC, JOIN))


def is_refusal(text):
    return outcome(200, text) == DENIED or "invalid auth token" in text or "user name not found" in text


def served_by_etcd(cluster, listener, space, certificate, token):
    selected = {"quorate-space": space} if isinstance(listener, str) else {}
    headers = {**selected, **({"authorization": token} if token else {})}
    with cluster.http(listener, certificate) as connection:
        for method, paths in etcd_routes():
            for path in paths:
                _, text = exchange(connection, "POST", f"/v3/{path}", routes.ETCD_REQUESTS.get(method, (b"", {}))[1], headers)
                if not is_refusal(text):
                    yield path, text
    if listener == "admin":
        return
    files = [cluster.tls / "ca.crt", *(cluster.tls / f"clients/{certificate}.{kind}" for kind in ("key", "crt") if certificate)]
    with grpc.secure_channel(cluster.at[listener], grpc.ssl_channel_credentials(*(file.read_bytes() for file in files))) as channel:
        for method, _ in etcd_routes():
            _, text = first_response(channel, method, list(headers.items()))
            if not is_refusal(text):
                yield method, text


def served_by_websocket(cluster, space, certificate=None, origin=None):
    request = json.dumps({"key": KEY}).encode()
    with cluster.http(("own", space), certificate) as connection:
        connection.request("GET", "/v3/kv/range", headers={**WEBSOCKET, **({"Origin": origin} if origin else {})})
        with connection.sock.makefile("rb") as stream:
            assert b" 101 " in stream.readline()
            while stream.readline().strip():
                pass
            connection.sock.sendall(bytes([0x81, 0x80 | len(request), 0, 0, 0, 0]) + request)
            length = stream.read(2)[1]
            text = stream.read(int.from_bytes(stream.read(2)) if length == 126 else length).decode()
    if not is_refusal(text):
        yield "websocket", text


def served_by_consul(cluster, space, certificate, token):
    with cluster.http(("consul", space), certificate) as connection:
        for method, route, _, *more in routes.CONSUL:
            path = "/v1/" + route + (more[0].format(session=routes.NO_ID, query=routes.NO_ID) if more else "")
            status, text = exchange(connection, method, path, more[1] if more[1:] else None, {"X-Consul-Token": token} if token else {})
            if status != 403:
                yield f"{method} {path}", status, text


def served_by_zookeeper(cluster, space, wrap):
    """A session would be needed for `addauth digest`, and for every other request."""
    with contextlib.suppress(OSError, zk.Closed), zk.Connection(cluster.at["zookeeper", space], wrap=wrap):
        yield "a session"
    for word in routes.WORDS:
        with contextlib.suppress(OSError, zk.Closed), zk.Socket(cluster.at["zookeeper", space], wrap=wrap) as connection:
            connection.write(word.encode())
            if (text := connection.input.read()) and not text.startswith(b"\x15\x03"):  # That is a TLS alert.
                yield word, text


def served_by_console(cluster, listener, space, certificate, token=None):
    request = {"space": space, "path": routes.ZNODE, "digest": "made:up", "method": "GET", "target": f"/v1/kv/{SECRET}", "token": token}
    with cluster.http(listener, certificate) as connection:
        for route in CONSOLE_READS:
            status, text = exchange(connection, "POST", f"/console/api/{route}", request, {"authorization": token} if token else {})
            if status == 200 and json.loads(text).get("status") != 403:
                yield route


def served_by_pages(cluster, listener, certificate):
    with cluster.http(listener, certificate) as connection:
        for page in routes.PAGES:
            status, text = exchange(connection, "GET", page)
            assert status == 200 or page not in OPEN_PAGES or listener == "zookeeper_metrics", (listener, page, status, text)
            if status == 200 and (page in ("/vitals", "/status.json") or any(name in text for name in (SECRET, KEY, '"tenant"', '"restored"'))):
                yield page


def assert_closed(cluster):
    served = {}
    for space in SPACES:
        served["websocket", space] = served_by_websocket(cluster, space)
        served["admin", space] = served_by_etcd(cluster, "admin", space, None, None)
        for listener, certificate, token in (("etcd", None, None), (("own", space), None, None), ("etcd", None, MADE_UP_TOKEN),
                                             ("etcd", "root@other", None)):
            served[listener, space, certificate, token] = served_by_etcd(cluster, listener, space, certificate, token)
        for certificate, token in ((None, None), (None, "anonymous"), (None, routes.NO_ID), ("root@other", None)):
            for listener in ("etcd", "admin", ("own", space)):
                served["console", listener, space, certificate, token] = served_by_console(cluster, listener, space, certificate, token)
            served["consul", space, certificate, token] = served_by_consul(cluster, space, certificate, token)
        for name, wrap in (("plain", None), ("TLS", cluster.wrapper(None)), ("root@other", cluster.wrapper("root@other"))):
            served["zookeeper", space, name] = served_by_zookeeper(cluster, space, wrap)
    for listener in ("etcd", "admin", "zookeeper_metrics", *(("own", space) for space in SPACES)):
        for certificate in (None, "root@other"):
            served["pages", listener, certificate] = served_by_pages(cluster, listener, certificate)
    wrong = [f"{caller}: {route}" for caller, found in served.items() for route in found]
    assert not wrong, "\n" + "\n".join(wrong[:40])


def run_across(cluster, spaces, certificate=None, headers=None):
    parts = [{"space": space, "success": [{"request_range": {"key": KEY}}]} for space in spaces]
    return cluster.request("etcd", "POST", "/v3/dtx/run", {"parts": parts}, certificate, headers)[1]


# ---- cases

def spaces_without_users_admit_only_the_administrator():
    with SecureCluster("--cors", "https://friend.test") as cluster:
        cluster.start()
        cluster.fill("default")
        cluster.fill("tenant")
        cluster.restore_tenant()
        for space in SPACES:
            wait_for(f"root to read {space}", lambda: cluster.reads(space, "root") == ALL)
        assert_closed(cluster)
        assert [cluster.reads(space, "root@tenant") for space in SPACES] == [set(), ALL, set()]
        assert [cluster.reads(space, "app@tenant") for space in SPACES] == [set(), {"zookeeper"}, set()]
        for user in ("app", "al@example.com"):
            assert [cluster.reads(space, user) for space in SPACES] == [{"zookeeper"}, set(), set()]
        for space in ("default", "tenant"):
            with cluster.zookeeper(space, "root") as session:
                session.ok(zk.create("/unreadable", b"", [(zk.ADMIN, "world", "anyone")]))
                assert session.call(zk.exists("/unreadable")).error == zk.Error.NO_AUTH
        assert "permission denied" in cluster.quorate("user", "add", "root", "--no-password", certificate="app", check=False).stderr

        # Nobody who names another user may act as the owner of root's certificate.
        (cluster.directory / "files").mkdir()
        (cluster.directory / "files/by-app").write_text("v")
        steps = cluster.directory / "steps.toml"
        steps.write_text('[[put]]\nspace = "tenant"\nkey = "by-app"\nvalue = "v"\n')
        for command in (["dtx", "run", steps], ["put", "by-app", "v"], ["put", "by-app", "v", "--space", "tenant"],
                        ["locks", "run", "by-app", "--", "true"],
                        ["config", "apply", "", cluster.directory / "files", "--yes", "--consul", cluster.at["consul", "default"]]):
            for user in ("app:secret", "", ":secret"):
                done = program(*command[:2], "--user", user, *cluster.client_flags("root"), *command[2:], check=False)
                assert done.returncode != 0 and ("root" if user.startswith("app") else "it is empty") in done.stderr, done
        done = program("alarm", "disarm", "--user", "app:secret", "--data-dir", cluster.first.data_dir, check=False)
        assert done.returncode != 0 and "acts as root" in done.stderr, done
        assert cluster.quorate("get", "by-app", "--user", "root:unused").stdout == ""

        assert KEY in run_across(cluster, SPACES, "root")
        assert [tuple(served_by_console(cluster, "etcd", "tenant", user)) for user in ("root", "root@tenant", "app@tenant")] == [
            CONSOLE_READS, CONSOLE_READS[1:], ()]
        assert outcome(200, run_across(cluster, ["tenant", "restored"])) == DENIED

        # A browser presents its user's certificate for any page, so the certificate counts only for the server's own pages, whatever --cors says.
        assert KEY in next(served_by_websocket(cluster, "tenant", "root", f"https://{cluster.at['own', 'tenant']}"))[1]
        assert not list(served_by_websocket(cluster, "tenant", "root", "https://friend.test"))
        for origin, status in ((f"https://{cluster.first.etcd}", "200"), ("https://friend.test", "403")):
            curl = ["curl", "-so", "/dev/null", "-w", "%{http_version} %{http_code}", "--noproxy", "*", "-H", f"Origin: {origin}", "-d", "{}",
                    *cluster.client_flags("root")[2:], f"https://{cluster.first.etcd}/v3/cluster/member/list"]
            assert subprocess.run(curl, capture_output=True, text=True, timeout=PATIENCE_SECONDS).stdout == f"2 {status}"

        wait_for("named series", lambda: 'space="restored"' in cluster.request("etcd", "GET", "/metrics", certificate="app")[1])
        assert "quorate_is_leader" in cluster.request("admin", "GET", "/metrics")[1]
        assert cluster.members[1].metric('quorate_space_quota_used_ratio{space="_others"}') > 0, "the alert works without names"
        for command in (("update", "tenant"), ("restore", "again", cluster.directory / "tenant.snap")):
            refused = cluster.quorate("space", *command, "--listen-dns", ":" + cluster.port("dns"), check=False)
            assert "--allow-anonymous-dns" in refused.stderr, refused


def token_from_login(cluster, space, management_token):
    """Logs in with a JWT and no other credentials."""
    signer = Signer(cluster.directory, space)
    for path, body in (("auth-method", method_body(JWTValidationPubKeys=[signer.pem])),
                       ("binding-rule", {"AuthMethod": "m", "BindType": "policy", "BindName": "builtin/global-read-only"})):
        assert cluster.consul(space, "PUT", f"acl/{path}", body, token=management_token)[0] == 200
    return json.loads(cluster.consul(space, "POST", "acl/login", {"AuthMethod": "m", "BearerToken": signer.sign()})[1])["SecretID"]


def users_and_tokens_admit_clients_without_certificates():
    with SecureCluster("--consul", "acl.enabled=true") as cluster:  # The default policy is allow.
        cluster.start("--allow-anonymous-dns", "--listen-dns", cluster.at["dns"])
        tokens = {}
        for space in SPACES[:2]:
            wait_for("Consul's port", lambda: cluster.consul(space, "GET", "status/leader", certificate="root")[0] == 200)
            assert cluster.consul(space, "PUT", "acl/bootstrap")[0] == cluster.consul(space, "PUT", "acl/bootstrap", None, "app")[0] == 403
            tokens[space] = json.loads(cluster.consul(space, "PUT", "acl/bootstrap", certificate="root")[1])["SecretID"]
            cluster.fill(space, tokens[space])
            for command in (("user", "add", "root:password"), ("user", "add", "app", "--no-password"), ("role", "add", "reader"),
                            ("role", "grant-permission", "reader", "read", SECRET), ("user", "grant-role", "app", "reader"), ("auth", "enable")):
                cluster.quorate(*command, "--space", space)
        cluster.restore_tenant()
        wait_for("root to read the restored space", lambda: cluster.reads("restored", "root") == ALL)
        assert_closed(cluster)
        for space, certificate in (("default", "app"), ("tenant", "app@tenant")):
            assert cluster.reads(space, certificate, tokens[space]) == ALL
            assert cluster.reads(space, None, tokens[space]) == {"consul"}
            assert cluster.reads(space, None, token_from_login(cluster, space, tokens[space])) == {"consul"}
            assert SECRET in cluster.quorate("get", SECRET, "--space", space, "--user", "root:password", certificate=None).stdout
            assert "permission denied" in cluster.quorate("put", "k", "v", "--space", space, certificate=certificate, check=False).stderr
            assert "--require-auth" in cluster.quorate("auth", "disable", "--space", space, check=False).stderr
        assert cluster.etcdctl("--cacert", str(cluster.tls / "ca.crt"), "--user", "root:password", "lock", "a", "true",
                               endpoints=f"https://{cluster.first.etcd}").returncode == 0
        assert dns_wire.query(int(cluster.port("dns")), "n1.node.consul").answer

        # Only n1 allows DNS, so n2 leaves the new space's DNS port closed.
        cluster.quorate("space", "create", "fresh", "--listen-dns", f":{free_ports(1)[0]}")
        wait_for("n2 to refuse the port", lambda: "space fresh: --require-auth: DNS" in cluster.members[1].log_text())
        assert "space fresh: DNS on" not in cluster.members[1].log_text()

        # A user of one space cannot reach a new space through a transaction.
        assert KEY in run_across(cluster, ["default"], "app")
        assert outcome(200, run_across(cluster, ["default", "fresh"], "app")) == DENIED

        # Nor does root's certificate act there for a caller who has logged in.
        cluster.quorate("user", "add", "guest:password")
        login = cluster.request("etcd", "POST", "/v3/auth/authenticate", {"name": "guest", "password": "password"})[1]
        assert KEY in run_across(cluster, ["tenant"], "root")
        assert outcome(200, run_across(cluster, ["tenant"], "root", {"Authorization": json.loads(login)["token"]})) == DENIED


@contextlib.contextmanager
def in_front_of(cluster, *arguments):
    """Runs a proxy that has root's certificate, and yields a plain connection to it."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    command = [QUORATE, *arguments, "--listen", address, *cluster.client_flags("root")[2:]]
    with open(cluster.first.log, "ab") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
                wait_for("the proxy's port", lambda: connection.connect() or True)
                yield connection
        finally:
            process.terminate()


def the_tools_work_with_roots_certificate_and_proxies_do_not_lend_it():
    with SecureCluster() as cluster:
        cluster.start()
        cluster.fill("tenant")
        findings = wait_for("the doctor's findings", lambda: [
            one for one in json.loads(cluster.quorate("doctor", "--json", check=False).stdout)["findings"] if one["check"] == "access"][1:])
        assert all(one["severity"] == "note" and one["what"].endswith("the client ports are protected") for one in findings), findings
        assert "--require-auth" in cluster.quorate("doctor", certificate=None, check=False).stdout
        cluster.quorate("status")
        cluster.quorate("snapshot", "save", cluster.directory / "all.snap", "--all-spaces")
        assert "tenant" in cluster.quorate("space", "list").stdout

        with in_front_of(cluster, "agent", "--servers", f"https://{cluster.at['consul', 'tenant']}", "--node", "host",
                         "--data-dir", cluster.directory / "agent") as agent:
            assert exchange(agent, "GET", f"/v1/kv/{SECRET}")[0] == 403
        (file := cluster.directory / "databases.toml").write_text(f'[orders]\nkind = "postgresql"\nhost = "{cluster.directory}"\nuser = "shop"\n')
        with in_front_of(cluster, "dtx", "serve", "--databases", file, "--endpoints", f"https://{cluster.first.etcd}") as ledger:
            assert outcome(*exchange(ledger, "POST", "/v3/dtx/list", {})) == DENIED

        third = Member(cluster, 2, free_ports(3))
        program("tls", "member", "--dir", cluster.tls, "n3=127.0.0.1")
        added = wait_for("a new member", lambda: cluster.quorate("member", "add", "n3", "--peer-urls", f"https://{third.peer}"))
        assert "--require-auth --tls-dir" in added.stdout, added.stdout
        cluster.members.append(third)
        third.start("--join", "--tls-dir", str(cluster.tls / "members/n3"))
        at_third = ["--endpoints", f"https://{third.etcd}", "--space", "tenant"]
        wait_for("n3 to serve", lambda: SECRET in program("get", SECRET, *at_third, *cluster.client_flags("root")[2:]).stdout)
        assert "permission denied" in program("get", SECRET, *at_third, *cluster.client_flags(None)[2:], check=False).stderr


def an_open_cluster_is_closed_from_the_first_request_after_a_restart():
    with Cluster(1, flags=["--bcrypt-cost", "4"]) as cluster:
        member, tls = cluster.members[0], cluster.directory / "tls"
        for command in (("put", SECRET, SECRET), ("user", "add", "root:password"), ("auth", "enable"),
                        ("auth", "disable", "--user", "root:password")):  # The restart replays these.
            program(*command, "--endpoints", member.etcd, "--timeout", "60")
        member.kill()
        program("tls", "init", "--dir", tls, "n1=127.0.0.1")
        member.start("--require-auth", "--tls-dir", str(tls / "members/n1"))
        context = ssl.create_default_context(cafile=tls / "ca.crt")

        def is_refused_for_want_of_users():
            with contextlib.closing(http.client.HTTPSConnection(member.etcd, timeout=PATIENCE_SECONDS, context=context)) as connection:
                status, text = exchange(connection, "POST", "/v3/kv/range", {"key": KEY, "serializable": True}, {"authorization": MADE_UP_TOKEN})
            assert status != 200, text
            return "users are not enabled" in text
        wait_for("the refusal", is_refused_for_want_of_users)

        # etcd's flags keep their meaning: they refuse the connection itself.
        for flags in (["--client-cert-auth"], ["--trusted-ca-file", str(tls / "ca.crt")]):
            member.kill()
            member.start("--require-auth", "--tls-dir", str(tls / "members/n1"), *flags)
            wait_for("root to read", lambda: program("get", SECRET, "--endpoints", member.etcd, "--cacert", tls / "ca.crt",
                                                     "--cert", tls / "clients/root.crt", "--key", tls / "clients/root.key"))
            assert refuses_connections(is_refused_for_want_of_users) == NO_CONNECTION


def a_restored_cluster_with_etcds_flags_is_closed_on_plain_ports():
    with Cluster(1) as cluster:
        member, tls, snapshot = cluster.members[0], cluster.directory / "tls", cluster.directory / "all.snap"
        for command in (("space", "create", "tenant"), ("put", SECRET, SECRET, "--space", "tenant"), ("snapshot", "save", snapshot, "--all-spaces")):
            wait_for(command[0], lambda: program(*command, "--endpoints", member.etcd, "--timeout", "60"))
        member.kill()
        program("snapshot", "restore", snapshot, "--data-dir", cluster.directory / "restored", "--initial-cluster", f"n1={member.peer}")
        program("tls", "init", "--dir", tls, "n1=127.0.0.1")
        files, (secure, metrics) = tls / "members/n1", (f"127.0.0.1:{port}" for port in free_ports(2))
        flags = {"name": "n1", "data-dir": cluster.directory / "restored", "listen-client-urls": f"http://{member.etcd},https://{secure}",
                 "advertise-client-urls": f"https://{secure}", "listen-metrics-urls": f"http://{metrics}",
                 "listen-peer-urls": f"https://{member.peer}", "initial-advertise-peer-urls": f"https://{member.peer}",
                 "cert-file": files / "server.crt", "key-file": files / "server.key", "trusted-ca-file": files / "ca.crt",
                 "peer-cert-file": files / "peer.crt", "peer-key-file": files / "peer.key", "peer-trusted-ca-file": files / "peer-ca.crt"}
        with open(member.log, "ab") as log:
            member.process = subprocess.Popen([QUORATE, "etcd", *(f"--{name}={value}" for name, value in flags.items())], stdout=log, stderr=log,
                                              env={**os.environ, "QUORATE_REQUIRE_AUTH": "true"})
        root = ["--endpoints", secure, "--cacert", tls / "ca.crt", "--cert", tls / "clients/root.crt", "--key", tls / "clients/root.key"]
        wait_for("root to read", lambda: SECRET in program("get", SECRET, "--space", "tenant", *root).stdout)
        for space in SPACES[:2]:
            assert "permission denied" in program("get", SECRET, "--space", space, "--endpoints", member.etcd, check=False).stderr
        with contextlib.closing(http.client.HTTPConnection(metrics, timeout=PATIENCE_SECONDS)) as connection:
            text = exchange(connection, "GET", "/metrics")[1]
            assert "quorate_is_leader" in text and "tenant" not in text
            assert exchange(connection, "GET", "/vitals")[0] == 404


def a_setting_that_would_leave_a_port_open_is_refused_by_name():
    with Cluster(1, start=False) as cluster:
        files, zoo_cfg = cluster.directory / "tls/members/n1", cluster.directory / "zoo.cfg"
        program("tls", "init", "--dir", cluster.directory / "tls", "n1=127.0.0.1")
        port, other = free_ports(2)
        address, folder, secure = f"127.0.0.1:{other}", ["--tls-dir", files], f"secureClientPort={port},secureClientPortAddress=127.0.0.1"
        peer_key = ["--peer-cert-file", files / "peer.crt", "--peer-key-file", files / "peer.key"]
        peer = [*peer_key, "--peer-trusted-ca-file", files / "peer-ca.crt"]
        quorum = f"sslQuorum=true,ssl.quorum.keyStore.location={files}/server.pem,ssl.quorum.trustStore.location={files}/ca.crt"
        zoo_cfg.write_text(f"dataDir={cluster.directory}\n" + secure.replace(",", "\n"))
        for flags, setting in (
                ([], "--peer-cert-file"), (["--peer-auto-tls"], "--peer-cert-file"),
                ([*peer_key, "--peer-client-cert-auth"], "--peer-trusted-ca-file"),
                (["--zookeeper", f"{quorum},ssl.quorum.clientAuth=want"], "ssl.quorum.clientAuth"),
                (peer, "--trusted-ca-file"), ([*peer, "--auto-tls"], "--trusted-ca-file"),
                ([*folder, "--peer-trusted-ca-file", files / "ca.crt"], "--peer-cert-allowed-cn"),
                ([*folder, "--insecure-admin-gateway"], "--insecure-admin-gateway"),
                ([*folder, "--listen-zookeeper", address], "--listen-zookeeper"),
                ([*folder, "--listen-zookeeper", f"{address}=tenant"], "secureClientPort"),
                ([*folder, "--zookeeper", f"{secure},ssl.clientAuth=want"], "ssl.clientAuth"),
                ([*folder, "--zookeeper", f"{secure},admin.serverPort={other}"], "admin.enableServer"),
                ([*folder, "--zoo-cfg", zoo_cfg], "admin.enableServer"),
                ([*folder, "--consul", "acl.enabled=true,acl.tokens.default=x"], "acl.tokens.default"),
                ([*folder, "--listen-dns", address], "--allow-anonymous-dns"),
                ([*folder, "--listen-dns", f"{address}=tenant"], "--allow-anonymous-dns")):
            done = program("serve", "--require-auth", "--data-dir", cluster.members[0].data_dir, "--listen-etcd", cluster.members[0].etcd, *flags,
                           check=False)
            assert done.returncode != 0 and "--require-auth: " in done.stderr and setting in done.stderr, (flags, done.stderr)
        assert not cluster.members[0].data_dir.exists()


if __name__ == "__main__":
    run([spaces_without_users_admit_only_the_administrator, users_and_tokens_admit_clients_without_certificates,
         the_tools_work_with_roots_certificate_and_proxies_do_not_lend_it, an_open_cluster_is_closed_from_the_first_request_after_a_restart,
         a_restored_cluster_with_etcds_flags_is_closed_on_plain_ports, a_setting_that_would_leave_a_port_open_is_refused_by_name])
