#!/usr/bin/python3
"""Calls every route of every listener without credentials, for each way of securing a cluster, and compares the results with routes.py
and with what `quorate doctor` says. The members are declared open; protections_test.py has the others. Needs Debian's python3-grpcio.

Usage: routes_test.py [--slow] [case...]. Each protection occurs in a default case; --slow has the other combinations.
"""
import contextlib
import http.client
import json
import os
import re
import subprocess
import sys

import grpc

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT as TREE, free_ports, run, wait_for
from harness.consul import dns_wire
from harness.zookeeper import wire as zk
import routes
from routes import FILTERED, GUARDED, JOIN, KEY, MANAGEMENT, ONLY_IN_DEFAULT, PUBLIC, SECRET
from secured import DNS_WITHOUT_TOKEN, NO_GATEWAY, SPACES, SecuredMember, Security, exchange

os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # Otherwise gRPC logs each refused handshake.
SERVED, DENIED, ABSENT, NO_CONNECTION = "served", "denied", "absent", "no connection"
DENIAL = re.compile(r"user name is empty|permission denied|admin port serves no data|ask through the space default")
INSECURE_ADMIN = "--insecure-admin-gateway"


# ---- the table against the sources

def found(pattern, *globs):
    return {match for glob in globs for path in TREE.glob(glob) if not path.stem.endswith("_test")
            for match in re.findall(pattern, path.read_text())}


def methods_of_the_protos():
    for proto in TREE.glob("proto/**/*.proto"):
        package = service = None
        for word, name in re.findall(r"^\s*(package|service|rpc) ([\w.]+)", proto.read_text(), re.MULTILINE):
            package, service = name if word == "package" else package, name if word == "service" else service
            if word == "rpc":
                yield f"{package}.{service}", name


def every_route_has_a_row():
    etcd = [(service, *row) for service, rows in routes.ETCD.items() for row in rows]
    operations = re.search(r"enum class Op .*?};", (TREE / "src/frontend/zookeeper/jute.h").read_text(), re.DOTALL)[0]
    consul = "src/frontend/consul/routes/*.cc"
    rpcs = found(r'\{"/([\w.]+)/(\w+)",\s+"([^"]*)",', "src/frontend/etcd/rpc_methods.cc")
    for what, in_sources, in_table in [
            ("gRPC methods", set(methods_of_the_protos()), {row[:2] for row in etcd}),
            ("gateway paths", {(path, service, method) for service, method, paths in rpcs for path in paths.split(",") if path},
             {(path, *row[:2]) for row in etcd for path in row[3:]}),
            ("pages", found(r'"(/[a-z.]*)"', "src/server/ports/admin.cc", "src/server/ports/front.cc", "src/frontend/etcd/http/http_endpoints.cc",
                            "src/frontend/etcd/http/health_checks.cc"), set(routes.PAGES)),
            ("Consul's methods", found(r'\{"([A-Z]+)",\s+"/v1/([^"]*)"', consul), {row[:2] for row in routes.CONSUL}),
            ("Consul's paths", found(r'[{ ]"/v1/([^"]*)"[,}]', consul), {row[1] for row in routes.CONSUL} | set(routes.CONSUL_ABSENT)),
            ("ZooKeeper's operations", set(map(int, re.findall(r"= (-?\d+),", operations))),
             {request.code for request, _ in routes.ZOOKEEPER} | set(routes.ZOOKEEPER_NOT_REQUESTS)),
            ("four-letter words", found(r'\n    \{"([a-z]{4})",', "src/server/zookeeper/four_letter_words.cc"), set(routes.WORDS)),
            ("AdminServer commands", found(r'\n    \{\{"(\w+)"', "src/server/zookeeper/admin_commands.cc"), set(routes.COMMANDS))]:
        assert in_sources == in_table, f"{what} without a row: {in_sources - in_table}; rows without a route: {in_table - in_sources}"


# ---- a caller without credentials. Each function yields (route, expected, actual).

def outcome(status, text):
    if DENIAL.search(text):
        return DENIED
    return ABSENT if status == 404 and not text.startswith("{") else SERVED


def etcd_outcome(security, space, access):
    if access in ONLY_IN_DEFAULT and space != "default":
        return DENIED
    return DENIED if access not in (PUBLIC, JOIN) and space in security.users else SERVED


def refuses_connections(attempt):
    try:
        attempt()
    except (OSError, http.client.HTTPException):
        return NO_CONNECTION
    return SERVED


def probe_http(member, listener, space):
    security, kind = member.security, listener if isinstance(listener, str) else "own"
    tls = member.tls and kind in ("etcd", "own")
    headers = {"quorate-space": space} if kind != "own" and space != "default" else {}
    with member.http(listener, tls) as connection:
        if tls and security.certificates:
            yield "any request", NO_CONNECTION, refuses_connections(lambda: exchange(connection, "GET", "/health"))
            return
        for page, listeners in routes.PAGES.items() if not headers else ():
            status, text = exchange(connection, "GET", page)
            yield page, (200 if kind in listeners else 404, False), (status, SECRET in text or KEY in text)
        for service, rows in routes.ETCD.items():
            for method, access, *paths in rows:
                expected = etcd_outcome(security, space, access)
                if kind == "admin" and security.certificates and INSECURE_ADMIN not in security.flags:
                    expected = DENIED
                if kind == "metrics" or NO_GATEWAY in security.flags:
                    expected = ABSENT
                body = routes.ETCD_REQUESTS.get(f"/{service}/{method}", (b"", {}))[1]
                for path in [f"/v3/{path}" for path in paths] + ["/v3beta/kv/range"] * (method == "Range"):
                    status, text = exchange(connection, "POST", path, body, headers)
                    yield path, expected, outcome(status, text)
                    if method == "Range":
                        yield f"data in {path}", expected == SERVED, KEY in text


def first_response(channel, path, metadata):
    """Returns the status code and the text of the first message, or of the error."""
    call = channel.unary_stream(path)(routes.ETCD_REQUESTS.get(path, (b"",))[0], timeout=PATIENCE_SECONDS, metadata=metadata)
    try:
        return grpc.StatusCode.OK, next(call, b"").decode(errors="replace")
    except grpc.RpcError as error:
        assert error.code() != grpc.StatusCode.DEADLINE_EXCEEDED, path
        return error.code(), error.details()
    finally:
        call.cancel()


def probe_grpc(member, listener, space):
    serves, address = listener not in ("admin", "metrics"), member.at[listener]
    tls = member.tls and serves
    metadata = [("quorate-space", space)] if isinstance(listener, str) else []
    trust = tls and grpc.ssl_channel_credentials(member.ca.file.read_bytes())
    with grpc.secure_channel(address, trust) if tls else grpc.insecure_channel(address) as channel:
        for service, rows in routes.ETCD.items():
            for method, access, *_ in rows:
                code, text = first_response(channel, f"/{service}/{method}", metadata)
                actual = outcome(200, text)
                if code == grpc.StatusCode.UNIMPLEMENTED and "unknown service" in text:
                    actual = ABSENT
                elif code == grpc.StatusCode.UNAVAILABLE and not text.startswith(("etcdserver", "quorate")):
                    actual = NO_CONNECTION
                expected = NO_CONNECTION if tls and member.security.certificates else etcd_outcome(member.security, space, access)
                yield f"{service}/{method}", expected if serves else ABSENT, actual


def probe_consul(member, listener, space):
    policy = member.security.consul_policy
    with member.http(listener, member.tls) as connection:
        if member.security.certificates:
            yield "any request", NO_CONNECTION, refuses_connections(lambda: exchange(connection, "GET", "/v1/status/leader"))
            return
        for method, route, access, *more in routes.CONSUL:
            path = "/v1/" + route + (more[0].format(**member.consul_ids[space]) if more else "")
            status, text = exchange(connection, method, path, *more[1:])
            denied = (access == MANAGEMENT and policy != "") or (access == GUARDED and policy == "deny")
            yield f"{method} {path} is denied", denied, status == 403 or (status == 409 and "Permission denied" in text)
            if access == FILTERED or policy == "deny":
                yield f"data in {method} {path}", access == FILTERED and policy != "deny", status == 200 and SECRET in text
            if policy:
                yield f"the token in {method} {path}", False, member.consul_tokens[space] in text
        for route in routes.CONSUL_ABSENT:
            yield route, 401 if route == "acl/" and not policy else 501, exchange(connection, "POST", f"/v1/{route}")[0]


def probe_dns(member, listener, space):
    for name in (f"{SECRET}.service.consul", f"{SECRET}.node.consul", "named.query.consul"):
        yield name, member.security.consul_policy != "deny", bool(dns_wire.query(int(member.at[listener].partition(":")[2]), name).answer)


def probe_zookeeper(member, listener, space):
    security = member.security
    if security.zookeeper == "certificates":
        yield "any request", NO_CONNECTION, refuses_connections(lambda: member.zookeeper(space))
        return
    for word in routes.WORDS:
        yield f"data in {word}", word in routes.WITH_PATHS, SECRET in zk.word(member.at[listener], word)
    for request, access in routes.ZOOKEEPER:
        with member.zookeeper(space) as connection:
            reply = connection.call(request)
        errors = [one.error for one in reply.value] if request.answer == "M" and reply.value else [reply.error]
        if security.zookeeper == "login":
            yield repr(request), zk.Error.SASL_REQUIRED, reply.error
            continue
        denied = access == MANAGEMENT or (access == GUARDED and security.znode_acls)
        yield f"{request} is denied", denied, zk.Error.NO_AUTH in errors or zk.Error.RECONFIG_DISABLED in errors
        if security.znode_acls:
            yield f"data in {request}", False, SECRET in repr(reply)


def probe_admin_server(member, listener, space):
    with member.http(listener, False) as connection:
        for command in routes.COMMANDS:
            status, text = exchange(connection, "GET", f"/commands/{command}")
            served = listener == "admin_server"
            yield command, (200 if served else 404, served and command in routes.WITH_PATHS), (status, SECRET in text)
        status, text = exchange(connection, "GET", "/metrics")
        yield "/metrics", (404 if listener == "admin_server" else 200, False), (status, SECRET in text)


def probes(security):
    """Yields (function, listener, space)."""
    for space in SPACES:
        own = [] if security.as_etcd and space == "default" else [("own", space)]
        for listener in ["etcd", "admin", *own] + ["metrics"] * security.as_etcd:
            yield probe_http, listener, space
            yield probe_grpc, listener, space
        if not security.as_etcd:
            yield from ((probe_dns, ("dns", space), space), (probe_consul, ("consul", space), space), (probe_zookeeper, ("zookeeper", space), space))
    if not security.as_etcd:
        yield from ((probe_admin_server, "admin_server", "default"), (probe_admin_server, "zookeeper_metrics", "default"))


def case(name, security, default, tenant):
    """Builds a test case. `default` and `tenant` are the texts of the doctor's expected findings for those two spaces."""
    def doctor_agrees(member):
        done = member.quorate("doctor", "--json", check=False)
        findings = [(one["severity"], one["what"].rpartition(": ")[2]) for one in json.loads(done.stdout)["findings"] if one["check"] == "access"]
        expected = [("warning" if " expose" in words else "note", words) for words in (default, tenant)]
        if security.consul_policy == "deny":
            expected.append(("warning", DNS_WITHOUT_TOKEN))
        if sorted(findings) != sorted(expected):
            raise ValueError(f"the doctor says {findings}")
        return True

    def test():
        with SecuredMember(security) as member:
            wait_for("the doctor's findings", lambda: doctor_agrees(member))
            wrong = [f"{listener} in {space}: {route}: expected {expected}, got {actual}" for probe, listener, space in probes(security)
                     for route, expected, actual in probe(member, listener, space) if expected != actual]
            assert not wrong, "\n" + "\n".join(wrong)
    test.__name__ = name
    return test


# ---- proxies that run in front of a member and have their own credentials

@contextlib.contextmanager
def in_front_of(member, *arguments):
    """Runs the program, and yields a connection to it."""
    member.at["front"] = f"127.0.0.1:{free_ports(1)[0]}"
    with open(member.member.log, "ab") as log, member.http("front", False) as connection:
        with subprocess.Popen([QUORATE, *arguments, "--listen", member.at["front"]], stdout=log, stderr=log) as process:
            try:
                wait_for("its port", lambda: connection.connect() or True)
                yield connection
            finally:
                process.terminate()


def an_agent_never_uses_its_own_token_for_anonymous_requests():
    with SecuredMember(Security(consul_policy="deny")) as member:
        token = member.consul_tokens["default"]
        (file := member.directory / "token").write_text(token)
        with in_front_of(member, "agent", "--servers", member.at["consul", "default"], "--node", "host", "--data-dir", member.directory / "agent",
                         "--token-file", file) as agent:
            for kind, body in (("service", {"Name": SECRET, "Check": {"CheckID": "ttl", "TTL": "1h"}}), ("service", {"Name": "spare"}),
                               ("check", {"Name": "spare", "TTL": "1h"})):
                wait_for("a registration", lambda: exchange(agent, "PUT", f"/v1/agent/{kind}/register", body, {"X-Consul-Token": token})[0] == 200)
            for method, route, access, *more in [*routes.CONSUL, ("PUT", "agent/leave", GUARDED)]:
                path = "/v1/" + route + (more[0].format(**member.consul_ids["default"]) if more else "")
                status, text = exchange(agent, method, path, *more[1:])
                denied = status == 403 or (status == 409 and "Permission denied" in text)
                assert denied == (access in (GUARDED, MANAGEMENT)), (method, path, status, text)
                assert token not in text and not (status == 200 and SECRET in text), (method, path, text)


def dtx_serve_never_uses_its_own_user_for_anonymous_requests():
    with SecuredMember(Security(users=("default",))) as member:
        (file := member.directory / "databases.toml").write_text(f'[orders]\nkind = "postgresql"\nhost = "{member.directory}"\nuser = "shop"\n')
        (password := member.directory / "password").write_text("password")
        with in_front_of(member, "dtx", "serve", "--databases", file, "--endpoints", member.at["etcd"], "--user", "root",
                         "--password-file", password) as server:
            transaction = {"id": "0" * 32, "databases": ["orders"]}
            for _, _, *paths in (row for rows in routes.ETCD.values() for row in rows):
                for path in paths:
                    status, text = exchange(server, "POST", f"/v3/{path}", transaction if path.startswith("dtx/") else {})
                    assert status != 200 and KEY not in text, (path, text)
            assert outcome(*exchange(server, "POST", "/v3/dtx/begin", {"databases": ["orders"]})) == DENIED


OPEN, PROTECTED = "open to anyone who can connect", "the client ports are protected"
TENANTS_ACLS_EXPOSED = ("the etcd port, the admin port, default's etcd port and the space's own etcd port expose what the space's own Consul port "
                        "and the space's own ZooKeeper port protect")
TENANTS_CATALOGUE_EXPOSED = "the space's own DNS port exposes what the etcd port, the space's own Consul port and the space's own etcd port protect"
DEFAULT_CASES = [
    case("nothing_is_secured", Security(), OPEN, OPEN),
    case("users_and_acls", Security(users=SPACES, consul_policy="deny", znode_acls=True), PROTECTED, PROTECTED),
    case("client_certificates", Security(certificates=True, zookeeper="certificates"),
         "the DNS port and the AdminServer port expose what the etcd port, the Consul port and the ZooKeeper port protect",
         TENANTS_CATALOGUE_EXPOSED),
    case("client_certificates_with_etcds_flags", Security(certificates=True, as_etcd=True), PROTECTED, PROTECTED),
    case("acls_without_users", Security(consul_policy="allow", zookeeper="login"),
         "the etcd port, the admin port and the AdminServer port expose what the Consul port and the ZooKeeper port protect", TENANTS_ACLS_EXPOSED),
]
SLOW_CASES = [
    case("tls_without_client_certificates", Security(tls=True), OPEN, OPEN),
    case("users_in_default_only", Security(users=("default",)),
         "the Consul port, the DNS port and the ZooKeeper port expose what the etcd port and the admin port protect", OPEN),
    case("users_in_the_tenant_only", Security(users=("tenant",), as_etcd=True), OPEN,
         "the etcd port and the admin port expose what the space's own etcd port protects"),
    case("client_certificates_and_users", Security(certificates=True, users=SPACES, znode_acls=True),
         "the DNS port exposes what the etcd port and the Consul port protect", TENANTS_CATALOGUE_EXPOSED),
    case("client_certificates_and_an_insecure_admin_port", Security(certificates=True, flags=(INSECURE_ADMIN,), znode_acls=True),
         "the admin port and the DNS port expose what the etcd port, the Consul port and the ZooKeeper port protect",
         "the admin port and the space's own DNS port expose what the etcd port, the space's own Consul port, the space's own ZooKeeper port "
         "and the space's own etcd port protect"),
    case("users_and_an_insecure_admin_port", Security(certificates=True, users=SPACES, flags=(INSECURE_ADMIN,), znode_acls=True),
         "the DNS port exposes what the etcd port, the admin port and the Consul port protect",
         "the space's own DNS port exposes what the etcd port, the admin port, the space's own Consul port and the space's own etcd port protect"),
    case("deny_and_znode_acls_without_users", Security(consul_policy="deny", znode_acls=True),
         "the etcd port and the admin port expose what the Consul port and the ZooKeeper port protect", TENANTS_ACLS_EXPOSED),
    case("no_gateway", Security(flags=(NO_GATEWAY,), as_etcd=True), OPEN, OPEN),
]

if __name__ == "__main__":
    slow = "--slow" in sys.argv
    sys.argv = [word for word in sys.argv if word != "--slow"]
    run(SLOW_CASES if slow else [every_route_has_a_row, *DEFAULT_CASES, an_agent_never_uses_its_own_token_for_anonymous_requests,
                                 dtx_serve_never_uses_its_own_user_for_anonymous_requests])
