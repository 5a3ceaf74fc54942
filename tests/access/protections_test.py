#!/usr/bin/python3
"""Checks that no route gives a caller more than the data's own port would. Needs Debian's python3-grpcio.

Each case starts a member with one kind of protection, and has a table that says how far each caller reaches in each space. `check` then calls
every route of routes.py as that caller: through gRPC, the JSON gateway and the console, on the etcd port, the admin port and the space's own
port, and as a part of a cross-space transaction. routes_test.py covers the ports of ZooKeeper and Consul.

Usage: protections_test.py [case...]
"""
import contextlib
import dataclasses
import http.client
import pathlib
import ssl
import tempfile

import grpc

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, Cluster, free_ports, run, wait_for
from harness.zookeeper import wire as zk
import routes
from routes import ADMIN, JOIN, KEY, ONLY_IN_DEFAULT, PUBLIC, ROOT, SECRET, USER, ZNODE
from routes_test import DENIED, first_response, outcome
from secured import LOGIN, PASSWORD, SecuredMember, Security, administer, exchange, program

# ---- how far a caller reaches in a space

NO_HANDSHAKE = "no handshake"  # Only on the own port of a space with a CA.
NOTHING = "nothing"
KEYS = "etcd's data"
BACKUPS = "backups"  # The caller is a user without permissions for keys.
KEYS_AND_BACKUPS = "etcd's data and backups"
EVERYTHING = "everything"

SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
LOG_IN = "/etcdserverpb.Auth/Authenticate"
DISABLE_USERS = "/etcdserverpb.Auth/AuthDisable"
ACLS = {"consul_policy": "deny", "znode_acls": True}
NEEDS_ROOT = "so it needs root"


@dataclasses.dataclass
class Caller:
    name: str
    token: str = ""
    certificate: tuple = ()  # The files of the certificate and of its key.
    backup_secret: str = ""
    listeners: tuple = ("etcd", "admin", "own")  # "socket" is the admin socket.

    def headers(self):
        return {"authorization": self.token} if self.token else {}


ANONYMOUS = Caller("anonymous")
OWNER = Caller("the owner of the data directory", listeners=("socket",))


def socket_of(member):
    return f"unix://{member.member.data_dir}/admin.sock"


def is_refusal(text):
    return outcome(200, text) == DENIED or "invalid auth token" in text


class Visit:
    """Calls the routes of one space on one listener. Each probe yields (route, expected, actual)."""

    def __init__(self, member, caller, space, listener, reach):
        self.member, self.caller, self.space, self.listener, self.reach = member, caller, space, listener, reach
        self.tls = member.tls and listener in ("etcd", "own")
        self.headers = caller.headers() | ({} if listener == "own" else {"quorate-space": space})
        self.reads_keys = reach in (KEYS, KEYS_AND_BACKUPS, EVERYTHING)
        if listener == "socket":
            self.address = socket_of(member)
        else:
            self.address = member.at["own", space] if listener == "own" else member.at[listener]

    def probes(self):
        if self.reach == NO_HANDSHAKE:
            yield "any request", False, self.completes_handshake()
            return
        if self.listener != "admin":
            with self.channel() as channel:
                yield from self.probe_grpc(channel)
                yield from self.probe_snapshots(channel)
        # The gateway does not pass the secret on.
        if self.listener != "socket" and not self.caller.backup_secret:
            with self.http() as connection:
                yield from self.probe_gateway(connection)
                yield from self.probe_cross_space_transaction(connection)
                yield from self.probe_console(connection)

    def http(self):
        if not self.tls:
            return contextlib.closing(http.client.HTTPConnection(self.address, timeout=PATIENCE_SECONDS))
        context = ssl.create_default_context(cafile=self.member.ca.file)
        if self.caller.certificate:
            context.load_cert_chain(*self.caller.certificate)
        return contextlib.closing(http.client.HTTPSConnection(self.address, timeout=PATIENCE_SECONDS, context=context))

    def channel(self):
        options = [("grpc.enable_http_proxy", 0), ("SingleThreadedUnaryStream", 1)]  # Otherwise each call starts a thread.
        if not self.tls:
            return grpc.insecure_channel(self.address, options)
        files = [self.member.ca.file, *reversed(self.caller.certificate)]
        return grpc.secure_channel(self.address, grpc.ssl_channel_credentials(*(file.read_bytes() for file in files)), options)

    def completes_handshake(self):
        with contextlib.suppress(OSError), self.http() as connection:
            exchange(connection, "GET", "/version")
            return True
        return False

    def metadata(self):
        secret = {"quorate-backup-secret": self.caller.backup_secret} if self.caller.backup_secret else {}
        return list((self.headers | secret).items())

    def may_call(self, method, access):
        """Returns None where the caller's password or permissions decide."""
        if access in ONLY_IN_DEFAULT and self.space != "default":
            return False
        if method == LOG_IN:
            return None
        if access in (PUBLIC, JOIN) or self.reach == EVERYTHING:
            return True
        if method in routes.BACKUP_METHODS and self.reach in (BACKUPS, KEYS_AND_BACKUPS):
            return True

        # Even a snapshot in etcd's format has the znodes and Consul's tokens.
        shows_other_protocols = method == SNAPSHOT and self.space in self.member.consul_tokens
        if access in (ADMIN, ROOT) or shows_other_protocols or self.reach == NOTHING:
            return False
        return None if self.reach == BACKUPS else True

    def methods(self):
        """Yields (method, its paths in the gateway, whether the caller may call it)."""
        for service, rows in routes.ETCD.items():
            for name, access, *paths in rows:
                method = f"/{service}/{name}"
                # Root would remove the protection that the other rows of the table test.
                if method != DISABLE_USERS or self.reach != EVERYTHING:
                    yield method, paths, self.may_call(method, access)

    def compare(self, route, allowed, text):
        if allowed is not None:
            yield f"{route} ({text[:120]!r})", allowed, not is_refusal(text)
        if route.lower().endswith("kv/range"):
            yield f"data in {route}", self.reads_keys, SECRET in text or KEY in text
        elif self.reach == NOTHING:
            yield f"data in {route}", False, SECRET in text or KEY in text

    def probe_grpc(self, channel):
        for method, _, allowed in self.methods():
            yield from self.compare(method, allowed, first_response(channel, method, self.metadata())[1])

    def probe_gateway(self, connection):
        for method, paths, allowed in self.methods():
            for path in paths:
                _, text = exchange(connection, "POST", f"/v3/{path}", routes.ETCD_REQUESTS.get(method, (b"", {}))[1], self.headers)
                yield from self.compare(path, allowed, text)

    def probe_snapshots(self, channel):
        """A snapshot is either refused or complete."""
        def download(*metadata):
            try:
                return b"".join(channel.unary_stream(SNAPSHOT)(b"", timeout=PATIENCE_SECONDS, metadata=[*self.metadata(), *metadata]))
            except grpc.RpcError as error:
                assert is_refusal(error.details()), error
                return b""

        token = self.member.consul_tokens.get(self.space)
        contents = {"etcd's key": SECRET} | ({"Consul's token": token, "the znode": ZNODE} if token else {})
        formats = [("Quorate's", download(("quorate-snapshot", "1")), ADMIN), ("etcd's", download(), USER)]
        for name, snapshot, access in formats:
            for what, text in contents.items():
                yield f"{what} in a snapshot of {name} format", self.may_call(SNAPSHOT, access), text.encode() in snapshot

    def probe_cross_space_transaction(self, connection):
        """Calls `default`, or the space of the port, and names the space only in the part."""
        part = {"space": self.space, "token": self.caller.token, "success": [{"request_range": {"key": KEY}}]}
        _, text = exchange(connection, "POST", "/v3/dtx/run", {"parts": [part]})
        yield f"data in a cross-space transaction ({text[:120]!r})", self.reads_keys, KEY in text

    def probe_console(self, connection):
        def call(route, **fields):
            status, text = exchange(connection, "POST", f"/console/api/{route}", {"space": self.space, **fields}, self.caller.headers())
            return text if status == 200 else ""

        yield "the console's traffic", self.reach != NOTHING, bool(call("traffic"))
        if self.space not in self.member.consul_tokens:
            return

        # The ACLs bind everyone but a proven root, even on a member that is declared open.
        is_root = self.reach == EVERYTHING and bool(self.caller.token or self.caller.certificate)
        yield "the znode in the console", is_root, KEY in call("znodes/get", path=ZNODE)
        yield "Consul's key in the console", is_root, KEY in call("consul", method="GET", target=f"/v1/kv/{SECRET}")
        if self.reach == NOTHING:
            yield "the znode in the console, with its digest", False, KEY in call("znodes/get", path=ZNODE, digest=LOGIN)


def check(member, table):
    """Each row is (caller, space, reach), and may end with the reach on the space's own port, if that differs."""
    wrong = []
    for caller, space, reach, *on_own_port in table:
        for listener in caller.listeners:
            visit = Visit(member, caller, space, listener, on_own_port[0] if on_own_port and listener == "own" else reach)
            wrong += [f"{caller.name} in {space} on the {listener} port: {route}: expected {expected}"
                      for route, expected, actual in visit.probes() if expected != actual]
    assert not wrong, f"{len(wrong)} routes:\n" + "\n".join(wrong[:60])


def add_space(member, name, *flags):
    """Creates a space that has its own etcd port and the test key."""
    member.at["own", name] = f"127.0.0.1:{free_ports(1)[0]}"
    member.administer("space", "create", name, "--listen", member.at["own", name], *flags)
    for key in (SECRET, "led/7"):
        wait_for(f"{name} to serve", lambda: program("put", key, SECRET, "--space", name, "--endpoints", socket_of(member)))


def add_space_with_ca(member, name):
    """Returns a caller who has a certificate of the space's CA."""
    ca = Ca(member.directory / name, name)
    add_space(member, name, "--trusted-ca-file", ca.file)
    return Caller(f"a client of {name}", certificate=ca.issue("apiserver"), listeners=("own",))


def log_in(member, user, space="default", role=None, **fields):
    """Returns the user as a caller. With `role`, it first adds the user."""
    if role:
        member.administer("user", "add", f"{user}:{PASSWORD}", "--space", space)
        member.administer("role", "add", role, "--space", space)
        member.administer("user", "grant-role", user, role, "--space", space)
    return Caller(f"{user} of {space}", member.call(space, "auth/authenticate", {"name": user, "password": PASSWORD})["token"], **fields)


def saves(member, *flags):
    """Returns whether a backup succeeds. A refused backup must leave no file, so that nobody takes it for a complete one."""
    with tempfile.TemporaryDirectory() as folder:
        done = member.quorate("snapshot", "save", f"{folder}/backup.snap", *flags, check=False)
        files = list(pathlib.Path(folder).iterdir())
    if done.returncode != 0:
        assert is_refusal(done.stderr) and not files, (done, files)
    return done.returncode == 0


# ---- cases

def acls_without_users_leave_strangers_only_etcds_data():
    with tempfile.NamedTemporaryFile("w") as secret, tempfile.NamedTemporaryFile("w") as wrong_secret:
        print("sesame", file=secret, flush=True)
        print("barley", file=wrong_secret, flush=True)
        with SecuredMember(Security(**ACLS, is_declared_open=False, flags=("--backup-secret-file", secret.name))) as member:
            job, impostor = (Caller(f"a job with the secret {word}", backup_secret=word, listeners=("etcd",)) for word in ("sesame", "barley"))
            check(member, [
                (ANONYMOUS, "default", KEYS),
                (ANONYMOUS, "tenant", KEYS),
                (job, "default", KEYS_AND_BACKUPS),
                (impostor, "default", KEYS),
                (OWNER, "default", EVERYTHING),
                (OWNER, "tenant", EVERYTHING),
            ])

            for scope in ([], ["--all-spaces"], ["--space", "tenant"]):
                secrets = ([], ["--backup-secret-file", wrong_secret.name], ["--backup-secret-file", secret.name])
                assert [saves(member, *scope, *flags) for flags in secrets] == [False, False, True], scope
            assert "other spaces: 1" in member.administer("snapshot", "save", member.directory / "all.snap", "--all-spaces").stdout

            # These methods are administration only with some requests.
            for words in (["locks", "guard", "l", ZNODE, "--znode"], ["locks", "guard", "l", SECRET, "--consul"],
                          ["locks", "unguard", "l", ZNODE, "--znode"]):
                assert NEEDS_ROOT in member.quorate(*words, check=False).stderr, words
                member.administer(*words)
            member.quorate("locks", "guard", "l", "etcds-keys/")
            with member.http("etcd", False) as connection:
                assert NEEDS_ROOT in exchange(connection, "POST", "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE"})[1]


def with_client_certificates_only_roots_certificate_administers():
    with SecuredMember(Security(**ACLS, certificates=True, is_declared_open=False)) as member:
        root, app = (Caller(name, certificate=member.ca.issue(name, f"caller-{name}"), listeners=("etcd",)) for name in ("root", "app"))
        add_space_with_ca(member, "k8s")
        check(member, [(app, "default", KEYS), (app, "k8s", NOTHING), (root, "default", EVERYTHING), (root, "k8s", EVERYTHING)])


def a_member_that_is_declared_open_stays_open():
    with SecuredMember(Security(**ACLS, is_declared_open=True)) as member:
        stranger = Caller("anonymous", listeners=("etcd",))  # routes_test.py calls the other ports of such a member.
        check(member, [(stranger, "default", EVERYTHING), (stranger, "tenant", EVERYTHING)])
        assert saves(member, "--all-spaces")


def users_in_default_close_new_spaces_but_not_existing_ones():
    on_worker_threads = ("--reactors", "1", "--home-connections", "0")
    with SecuredMember(Security(**ACLS, is_declared_open=False, flags=on_worker_threads)) as member:
        add_space(member, "existing")
        member.enable_users("default")
        for name, *flags in (["new"], ["opened", "--open"], ["with-users"]):
            add_space(member, name, *flags)

        # Root of `default` gives a closed space its first users, without the admin socket.
        as_root = ("--user", f"root:{PASSWORD}")
        member.quorate("user", "add", f"root:{PASSWORD}", "--space", "with-users", *as_root)
        member.quorate("auth", "enable", "--space", "with-users", *as_root)

        root, neighbour = log_in(member, "root", listeners=("etcd", "admin")), log_in(member, "root", "with-users", listeners=("etcd",))
        on_etcd_port = Caller("anonymous", listeners=("etcd",))
        job = log_in(member, "job", role="quorate-backup", listeners=("etcd",))
        check(member, [
            (ANONYMOUS, "default", NOTHING),
            (ANONYMOUS, "tenant", KEYS),
            (on_etcd_port, "existing", EVERYTHING),
            (ANONYMOUS, "new", NOTHING),
            (on_etcd_port, "opened", EVERYTHING),
            (root, "default", EVERYTHING),
            (root, "tenant", EVERYTHING),
            (root, "new", EVERYTHING),
            (job, "default", BACKUPS),
            (job, "new", NOTHING),
            (neighbour, "with-users", EVERYTHING),
            (neighbour, "new", NOTHING),
            (neighbour, "default", NOTHING),
            (OWNER, "new", EVERYTHING),
        ])
        assert [saves(member, "--all-spaces", *flags) for flags in ([], ["--user", f"job:{PASSWORD}"], as_root)] == [False, True, True]
        assert "this space is closed" in member.quorate("get", SECRET, "--space", "new", check=False).stderr


def a_space_with_a_ca_admits_only_its_certificates_and_root():
    with SecuredMember(Security(tls=True, users=("default",), etcd_only=True)) as member:
        client, neighbour = add_space_with_ca(member, "k8s"), add_space_with_ca(member, "other")
        check(member, [
            (ANONYMOUS, "k8s", NOTHING, NO_HANDSHAKE),
            (client, "k8s", EVERYTHING),
            (neighbour, "k8s", NO_HANDSHAKE),
            (log_in(member, "root"), "k8s", EVERYTHING, NO_HANDSHAKE),
            (log_in(member, "app", role="app", listeners=("etcd",)), "k8s", NOTHING),
        ])

        # A password of the space is no substitute for its certificate.
        member.enable_users("k8s")
        member.administer("role", "add", "all", "--space", "k8s")
        member.administer("role", "grant-permission", "all", "readwrite", SECRET, "--prefix", "--space", "k8s")
        member.administer("user", "add", f"app:{PASSWORD}", "--space", "k8s")
        member.administer("user", "grant-role", "app", "all", "--space", "k8s")
        check(member, [(log_in(member, "app", "k8s"), "k8s", NOTHING, NO_HANDSHAKE)])


def a_protected_space_guards_a_default_without_users():
    with SecuredMember(Security(tls=True, etcd_only=True, is_declared_open=False)) as member:
        check(member, [(Caller("anonymous", listeners=("etcd",)), "default", EVERYTHING)])
        stranger = Caller("anonymous", listeners=("etcd", "admin"))
        ca = Ca(member.directory / "k8s", "k8s")
        for name, *flags in (["k8s", "--trusted-ca-file", ca.file], ["closed", "--closed"]):
            add_space(member, name, *flags)
            check(member, [(stranger, name, NOTHING), (stranger, "default", KEYS)])

            # A clone has neither the ports nor the CA of its original, but it has the data.
            file = member.directory / f"{name}.snap"
            member.administer("space", "save", name, file)
            member.administer("space", "restore", "clone", file)
            with member.http("etcd", True) as connection:
                assert is_refusal(exchange(connection, "POST", "/v3/kv/range", {"key": KEY}, {"quorate-space": "clone"})[1]), name
            for space in (name, "clone"):
                member.administer("space", "delete", space, "--confirm", space)


def only_settings_decide_whether_administration_needs_root():
    port = f"127.0.0.1:{free_ports(1)[0]}"
    acls = ("--consul", "acl.enabled=true,acl.default_policy=allow")
    table = [  # The flags of the member, those of a space, and whether administration needs root.
        ((), (), False),
        (("--listen-consul", port), (), False),
        (("--listen-consul", port, *acls), (), True),
        (("--listen-zookeeper", port), (), True),
        (("--listen-zookeeper", f"{port}=app"), (), True),
        ((), ("--listen-zookeeper", port), True),
        (("--listen-zookeeper", port, "--insecure"), (), False),
    ]
    for flags, space_flags, needs_root in table:
        with Cluster(1, start=False, flags=flags) as cluster:
            cluster.is_declared_open = False
            member = cluster.members[0].start()
            wait_for("a space", lambda: administer(member, "space", "create", "app", *space_flags))
            for words in (["snapshot", "save", cluster.directory / "saved.snap"], ["user", "add", "root", "--no-password"]):
                done = program(*words, "--endpoints", member.etcd, "--timeout", "60", check=False)
                assert (done.returncode != 0, NEEDS_ROOT in done.stderr) == (needs_root, needs_root), (flags, space_flags, done)


def a_client_that_may_no_longer_read_learns_nothing_from_restored_watches():
    address = f"127.0.0.1:{free_ports(1)[0]}"
    private = [(zk.ALL, "digest", zk.digest(LOGIN))]
    table = [  # The list of setWatches2, the change that the client misses, and a later change.
        ("data", zk.set_data("/data"), zk.set_data("/data")),
        ("exist", zk.create("/exist", b"", private), zk.set_data("/exist")),
        ("children", zk.create("/children/a", b"", private), zk.create("/children/b", b"", private)),
        ("persistent", zk.set_data("/persistent"), zk.set_data("/persistent")),
        ("recursive", zk.create("/recursive/a", b"", private), zk.set_data("/recursive/a")),
    ]
    lists = [[f"/{kind}"] for kind, _, _ in table]
    existing = [f"/{kind}" for kind, _, _ in table if kind != "exist"]

    with Cluster(1, flags=("--listen-zookeeper", address)), wait_for("a session", lambda: zk.Connection(address)) as owner:
        owner.all_ok([zk.add_auth("digest", LOGIN.encode()), *map(zk.create, existing)])
        last_seen = owner.zxid
        owner.all_ok([*(zk.set_acl(path, private) for path in existing), *(missed for _, missed, _ in table)])

        with zk.Connection(address) as former_reader, zk.Connection(address) as older_client, zk.Connection(address) as reader:
            reader.ok(zk.add_auth("digest", LOGIN.encode()))
            for client in (former_reader, reader):
                client.ok(zk.set_watches2(last_seen, *lists))
            older_client.ok(zk.set_watches(last_seen, *lists[:3]))
            owner.all_ok(later for _, _, later in table)

            assert former_reader.events_so_far() == older_client.events_so_far() == []
            assert [event.path for event in reader.events_so_far()] == ["/data", "/exist", "/children", "/persistent", "/recursive/a"]


if __name__ == "__main__":
    run([acls_without_users_leave_strangers_only_etcds_data, with_client_certificates_only_roots_certificate_administers,
         a_member_that_is_declared_open_stays_open, users_in_default_close_new_spaces_but_not_existing_ones,
         a_space_with_a_ca_admits_only_its_certificates_and_root, a_protected_space_guards_a_default_without_users,
         only_settings_decide_whether_administration_needs_root, a_client_that_may_no_longer_read_learns_nothing_from_restored_watches])
