#!/usr/bin/env python3
"""Tests service discovery on a cluster from `quorate init --dns`: instances, their credentials, DNS and `quorate services`.

Usage: services_test.py [--slow] [case...]
"""
import atexit
import concurrent.futures
import contextlib
import functools
import http.client
import json
import signal
import ssl
import threading
import time

from discovery import port_of
from harness.cluster import PATIENCE_SECONDS, address_of, free_ports, run, wait_for
from harness.consul import dns_wire
from harness.consul.servers import Quorate
from harness.secure_cluster import SecureCluster, quorate, tls_context_of

RESOURCES = contextlib.ExitStack()
atexit.register(RESOURCES.close)
INSTANCE = {"Address": "10.0.0.7", "Port": 80, "Tags": ["v1"], "TTL": "1h"}
TIMEOUT = ("--timeout", "30s")


@functools.cache
def shared():
    return RESOURCES.enter_context(SecureCluster(3, "--dns"))


def send(address, context, method, path, body=None, token=None):
    """Returns the status, the text and the index."""
    with contextlib.closing(http.client.HTTPSConnection(address, context=context, timeout=PATIENCE_SECONDS)) as connection:
        connection.request(method, path, body if isinstance(body, bytes | None) else json.dumps(body), {"X-Consul-Token": token} if token else {})
        response = connection.getresponse()
        return response.status, response.read().decode(), response.getheader("X-Consul-Index")


class Application:
    """Has a profile. It presents only the profile's token, so that a revoked certificate cannot hide a token that still works."""

    def __init__(self, cluster, name, *flags):
        self.profile = cluster.create_profile(name, *flags)
        heading = self.profile.read_text().partition("-----BEGIN")[0]
        self.lines = dict(line.split(" = ") for line in heading.splitlines() if " = " in line)
        self.token = self.lines.get("consul-token")
        self.addresses = [url.removeprefix("https://") for url in self.lines.get("consul-endpoints", "").split(",") if url]
        self.context = ssl.create_default_context(cafile=self.profile)
        for address in self.addresses if self.token else ():
            wait_for("the member to list the credential", functools.partial(self.is_admitted, address))

    def send(self, method, path, body=None, at=None):
        return send(at or self.addresses[0], self.context, method, "/v1/" + path, body, self.token)

    def is_admitted(self, address):
        return self.send("GET", "catalog/services", at=address)[0] == 200

    def is_refused(self, address):
        return self.send("GET", "catalog/services", at=address)[:2] == (403, "ACL not found")

    def get(self, path):
        status, text, _ = self.send("GET", path)
        assert status == 200, (path, status, text)
        return json.loads(text)

    def register(self, path, at=None, **fields):
        """Returns the name of the instance's node."""
        status, text, _ = self.send("PUT", "quorate/instance/" + path, {**INSTANCE, **fields}, at)
        assert status == 200, (path, status, text)
        return json.loads(text)["Node"]

    def may_register(self, service):
        return self.send("PUT", f"quorate/instance/{service}/probe", INSTANCE)[0] == 200


def services(profile, *arguments):
    return [json.loads(line) for line in quorate("services", "--json", *TIMEOUT, *arguments, profile=profile).stdout.splitlines()]


def bootstrap(cluster, context, token=None):
    return send(cluster.nodes[0].consul, context, "PUT", "/v1/acl/bootstrap", token=token)


@functools.cache
def management_token():
    """Bootstraps the ACLs after a credential has got its token."""
    cluster = shared()
    early = Application(cluster, "early", "--service", "early")
    for context in (early.context, tls_context_of(early.profile)):
        assert bootstrap(cluster, context, early.token)[0] == 403

    root = tls_context_of(cluster.nodes[0].profile)
    status, text, _ = bootstrap(cluster, root)
    assert status == 200 and bootstrap(cluster, root)[0] == 403, text
    return json.loads(text)["SecretID"]


def manage(method, path, body=None):
    node = shared().nodes[0]
    status, text, _ = send(node.consul, tls_context_of(node.profile), method, "/v1/" + path, body, management_token())
    assert status == 200, (path, status, text)
    return json.loads(text)


def an_instance_appears_in_the_api_dns_the_console_and_the_command():
    cluster = shared()
    web = Application(cluster, "web", "--service", "web", "--prefix", "web/")
    assert sorted(web.addresses) == sorted(node.consul for node in cluster.nodes)
    quorate("put", "web/a", "1", profile=web.profile)
    node_name = web.register("web/a1")

    _, text, index = web.send("GET", "health/service/web?passing")
    assert [entry["Service"]["ID"] for entry in json.loads(text)] == ["a1"]
    for node in cluster.nodes:
        web.register("web/a1", at=node.consul)
        assert web.send("GET", "health/service/web?passing", at=node.consul)[2] == index
        assert dns_wire.query(port_of(node.dns), "v1.web.service.consul").data == ["10.0.0.7"]
        assert dns_wire.query(port_of(node.dns), f"{node_name}.node.consul").data == ["10.0.0.7"]
        assert send(node.consul, web.context, "GET", "/v1/health/service/web")[0] == 403

    first = cluster.nodes[0]
    for target in ("/v1/catalog/services", "/v1/health/service/web"):  # The console's view reads these.
        _, text, _ = send(first.etcd, tls_context_of(first.profile), "POST", "/console/api/consul", {"method": "GET", "target": target})
        assert '"web"' in json.loads(text)["body"], text
    for profile in (first.profile, web.profile):
        assert {"name": "web", "passing": 1, "warning": 0, "critical": 0} in services(profile)
        assert services(profile, "web") == [
            {"id": "a1", "node": node_name, "address": "10.0.0.7", "port": 80, "tags": ["v1"], "health": "passing", "failing": []}]

    web.register("web/a2", Address="")
    assert "127.0.0.1" in [instance["address"] for instance in services(web.profile, "web")]
    assert web.send("PUT", "catalog/deregister", {"Node": node_name, "ServiceID": "a1"})[0] == 200
    assert web.get(f"catalog/node/{node_name}") is None


def an_instance_without_renewals_fails_and_then_goes_with_its_node():
    brief = Application(shared(), "brief", "--service", "brief")
    node_name = brief.register("brief/a", TTL="2s")
    index, outputs = 0, []
    while not outputs or outputs[-1]:
        _, text, index = brief.send("GET", f"health/checks/brief?index={index}")
        outputs.append([(check["Status"], check["Output"]) for check in json.loads(text)])
    assert outputs[-2] == [("critical", "TTL expired")], outputs
    assert brief.get(f"catalog/node/{node_name}") is None

    brief.register("brief/a")
    assert len(brief.get("health/service/brief?passing")) == 1


def bad_names_bodies_and_tokens_are_refused_and_change_nothing():
    cluster = shared()
    strict = Application(cluster, "strict", "--service", "strict")
    paths = ["", "strict", "strict/", "strict/a/b", "strict/a%20b", "strict/%C3%A4", "strict/%00", "strict/" + "a" * 129, "a.b/a", "s" * 257 + "/a",
             "consul/a", "Consul/a"]
    fields = [{"TTL": ttl} for ttl in (None, "999ms", "24h1s", "-5s", "soon", [])]
    fields += [{"Port": port} for port in (-1, 65536, 2**70, "80", 1.5)]
    fields += [{"Address": address} for address in ("0.0.0.0", "::", "0:0::0", "a b", "a\x1b[2J", "10.0.0.7:80", "a" * 254, 7)]
    fields += [{"Address": address} for address in ("...", "a..b", "10.0.0.256", "a" * 64 + ".example")]
    fields += [{"Tags": "v1"}, {"Tags": [{}]}, {"Meta": {"consul-x": "y"}}, {"Meta": {"a b": "c"}}, {"Meta": []}, {"Node": "n1"}]
    bodies = [{**INSTANCE, **field} for field in fields] + [b"", b"{", b"[]", b"null", b"\xff" * 100, b"[" * 100_000]
    cases = [(path, INSTANCE, 400) for path in paths] + [("strict/a", body, 400) for body in bodies]
    for path, body, expected in [*cases, ("other/a", INSTANCE, 403), ("Strict/a", INSTANCE, 403)]:
        assert (got := strict.send("PUT", "quorate/instance/" + path, body))[0] == expected, (path, str(body)[:100], got)
    assert strict.send("DELETE", "quorate/instance/other/a")[0] == 403

    for token in (None, "wrong", "anonymous"):
        assert send(strict.addresses[0], strict.context, "PUT", "/v1/quorate/instance/strict/a", INSTANCE, token)[0] == 403
    for method, path, body in (("PUT", "kv/a", b"1"), ("GET", "acl/tokens", None), ("PUT", "catalog/deregister", {"Node": "n1"})):
        assert strict.send(method, path, body)[0] == 403, path
    assert [node for node in strict.get("catalog/nodes") if "strict" in node["Node"] or "other" in node["Node"]] == []

    for name in ("consul", "a.b", "", "a\nb"):
        assert cluster.run("credentials", "create", "bad", "--service", name, check=False).returncode != 0
    assert "bad" not in [credential["name"] for credential in cluster.credentials()]


def rotation_keeps_the_services_and_revocation_ends_the_token():
    cluster = shared()
    old = Application(cluster, "shop", "--service", "cart", "--service", "till")
    (old_id,) = [credential["id"] for credential in cluster.credentials() if credential["name"] == "shop"]
    new = Application(cluster, "shop")
    assert new.token != old.token and [new.may_register(name) for name in ("cart", "till", "shop")] == [True, True, False]
    assert "other rights" in cluster.run("credentials", "create", "shop", "--service", "cart", check=False).stderr

    cluster.run("credentials", "revoke", old_id)
    for address in old.addresses:
        wait_for("the revocation", functools.partial(old.is_refused, address))
    assert new.may_register("cart") and old_id not in json.dumps(manage("GET", "acl/tokens"))

    cluster.run("credentials", "revoke", "shop")
    wait_for("the revocation", lambda: new.is_refused(new.addresses[0]))
    assert Application(cluster, "shop").may_register("till")

    assert Application(cluster, "root").lines.keys() == {"endpoints"}
    assert Application(cluster, "keys", "--prefix", "k/").lines.keys() == {"endpoints"}


def the_command_shows_failing_checks_as_plain_text():
    cluster, name = shared(), "odd \x1b[2J/?#ä"
    service = {"ID": "x\x1b]0;y\x07", "Service": "odd", "Port": 1, "Tags": ["a\rb"]}
    manage("PUT", "catalog/register", {"Node": "host", "Address": "10.0.0.9", "Service": service,
                                       "Check": {"Name": "up", "ServiceID": service["ID"], "Status": "critical", "Output": "no\x1b[31m\nway\x9b"}})
    manage("PUT", "catalog/register", {"Node": "host", "Address": "10.0.0.9", "Service": {"Service": name},
                                       "Check": {"Name": "disk", "Status": "warning"}})
    root = cluster.nodes[0].profile
    assert {"name": name, "passing": 0, "warning": 1, "critical": 0} in services(root)
    (instance,) = services(root, "odd")
    assert (instance["health"], instance["address"], [check["name"] for check in instance["failing"]]) == ("critical", "10.0.0.9", ["disk", "up"])

    text = cluster.run("services").stdout + cluster.run("services", "odd").stdout
    assert r"up: no\x1b[31m\x0away" in text and all(line.isprintable() for line in text.split("\n")), text
    assert "no instance of none" in cluster.run("services", "none").stderr

    (wrong := cluster.directory / "wrong.token").write_text("wrong")
    keys = cluster.create_profile("only-keys", "--prefix", "k/")
    for flags, expected in (((), "requires a token"), (("--token-file", wrong), "ACL not found")):
        refused = quorate("services", "--endpoints", cluster.nodes[0].etcd, *flags, profile=keys, check=False)
        assert refused.returncode == 1 and expected in refused.stderr, refused


def a_space_has_services_and_tokens_of_its_own():
    cluster = shared()
    first, last = cluster.nodes[0], cluster.nodes[-1]
    cluster.run("space", "create", "team", "--copies", "1", "--on", last.name)
    create = ("credentials", "create", "api", "--space", "team", "--service", "api")
    assert "space update team --listen-consul" in cluster.run(*create, check=False).stderr
    assert "service:api" not in cluster.run("role", "list", "--space", "team").stdout

    address = address_of(*free_ports(1))
    cluster.run("space", "update", "team", "--listen-consul", address)
    wait_for("the port", lambda: cluster.run(*create))
    api = Application(cluster, "api", "--space", "team")
    assert api.addresses == [address]
    api.register("api/a")
    for arguments in ((api.profile,), (first.profile, "--space", "team")):
        assert {"name": "api", "passing": 1, "warning": 0, "critical": 0} in services(*arguments)
    assert services(first.profile, "api") == [] and api.is_refused(first.consul)

    # The space cannot delete the token while its only replica is down.
    last.kill()
    wait_for("the revocation", lambda: cluster.run("credentials", "revoke", "api@team"))
    last.start().wait_serving()
    wait_for("the token to be refused", lambda: api.is_refused(address))


@contextlib.contextmanager
def staying_healthy(name, ttl):
    """Renews an instance through all members. After the block, checks that it has not changed, although an abandoned one has expired."""
    application, stop = Application(shared(), name, "--service", name, "--service", "abandoned"), threading.Event()
    application.register(f"{name}/a", TTL=ttl)
    index = application.send("GET", f"health/service/{name}")[2]

    def renew(address):
        while not stop.wait(0.3):
            with contextlib.suppress(OSError, http.client.HTTPException):
                application.send("PUT", f"quorate/instance/{name}/a", {**INSTANCE, "TTL": ttl}, address)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        renewers = [pool.submit(renew, address) for address in application.addresses]
        try:
            application.register(f"abandoned/{name}", TTL=ttl)
            yield application
            wait_for("an expiry", lambda: application.send("GET", "health/service/abandoned?passing")[:2] == (200, "[]"))
            assert application.send("GET", f"health/service/{name}")[2] == index
        finally:
            stop.set()
    for renewer in renewers:
        renewer.result()


def a_renewed_instance_survives_its_leader():
    nodes = shared().nodes
    with staying_healthy("steady", "6s") as steady:
        leader = next(node for node in nodes if node.peer == steady.get("status/leader"))
        survivor = next(node for node in nodes if node is not leader)
        leader.kill()
        (instance,) = services(steady.profile, "steady", "--endpoints", f"{leader.etcd},{survivor.etcd}")
        assert instance["health"] == "passing"
        leader.start().wait_serving()


def a_renewed_instance_survives_an_outage_that_is_longer_than_its_ttl():
    with staying_healthy("patient", "6s"):
        for node in shared().nodes[1:]:
            node.kill()
        time.sleep(14)
        for node in shared().nodes[1:]:
            node.start()
        for node in shared().nodes:
            node.wait_serving()


def the_command_passes_a_frozen_member():
    cluster = shared()
    frozen = cluster.nodes[-1]
    frozen.process.send_signal(signal.SIGSTOP)
    try:
        assert services(cluster.nodes[0].profile, "consul", "--timeout", "8s", "--endpoints", f"{frozen.etcd},{cluster.nodes[0].etcd}")
    finally:
        frozen.process.send_signal(signal.SIGCONT)


def without_the_flags_there_is_no_dns_and_no_consul_port():
    with SecureCluster(0) as cluster:
        node = cluster.add_machine()
        assert "--dns" in node.init("--consul").stdout
        assert not any("dns" in line for line in node.settings.read_text().splitlines() if not line.startswith("#"))
        assert "other settings" in node.init("--dns", check=False).stderr
    with SecureCluster(1) as cluster:
        for command in (("credentials", "create", "web", "--service", "web"), ("services",)):
            assert "init --consul" in cluster.run(*command, check=False).stderr, command
        assert "web" not in cluster.run("user", "list").stdout


def the_command_lists_100000_instances_of_an_open_cluster():
    with Quorate(flags=["--consul", "txn_max_ops=4096,txn_max_req_len=8MiB"]) as servers:
        server = servers.members[0]
        for first in range(0, 100_000, 2_000):
            nodes = [f"host-{number}" for number in range(first, first + 2_000)]
            server.put("txn", [operation for node in nodes for operation in (
                {"Node": {"Verb": "set", "Node": {"Node": node, "Address": "10.0.0.1"}}},
                {"Service": {"Verb": "set", "Node": node, "Service": {"ID": node, "Service": "big", "Port": 80}}})]).good

        started = time.monotonic()
        assert {"name": "big", "passing": 100_000, "warning": 0, "critical": 0} in services(None, "--endpoints", server.etcd)
        counted = time.monotonic()
        assert len({instance["id"] for instance in services(None, "big", "--endpoints", server.etcd)}) == 100_000
        print(f"counted in {counted - started:.1f} s, listed in {time.monotonic() - counted:.1f} s")


if __name__ == "__main__":
    run([an_instance_appears_in_the_api_dns_the_console_and_the_command, bad_names_bodies_and_tokens_are_refused_and_change_nothing,
         rotation_keeps_the_services_and_revocation_ends_the_token, the_command_shows_failing_checks_as_plain_text,
         an_instance_without_renewals_fails_and_then_goes_with_its_node],
        slow=[a_space_has_services_and_tokens_of_its_own, the_command_passes_a_frozen_member, without_the_flags_there_is_no_dns_and_no_consul_port,
              a_renewed_instance_survives_its_leader, a_renewed_instance_survives_an_outage_that_is_longer_than_its_ttl,
              the_command_lists_100000_instances_of_an_open_cluster])
