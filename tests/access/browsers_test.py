#!/usr/bin/env python3
"""Sends the requests of a browser to every HTTP port, under the names quorate, etcd and consul. Only a page of the server itself, or of an
allowed origin, is served. Requests of other clients are not affected.

Usage: browsers_test.py [case...]
"""
import contextlib
import json
import subprocess

from harness.cluster import QUORATE, Cluster, free_ports, run, wait_for
from harness.spaces import b64
from access_test import FRIEND, STRANGER, send, send_with_curl
from secured import SPACES, SecuredMember, Security

SERVED, OTHER_ORIGIN, UNKNOWN_HOST = 200, 403, 421
OWN = "the server's own address"
REBOUND = "rebound.test"  # A site has pointed this name at the server.
WEBSOCKET = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"

# Rows of (Host, Origin, Sec-Fetch-Site, Sec-Fetch-Mode, the status by default, the status if FRIEND is allowed).
REQUESTS = [
    (OWN, None, None, None, SERVED, SERVED),
    (REBOUND, None, None, None, SERVED, SERVED),
    (OWN, OWN, "same-origin", "cors", SERVED, SERVED),
    ("localhost:1", "http://localhost:1", None, None, SERVED, SERVED),
    (OWN, None, "none", "navigate", SERVED, SERVED),
    (OWN, None, "cross-site", "navigate", SERVED, SERVED),
    (OWN, FRIEND, "cross-site", "cors", OTHER_ORIGIN, SERVED),
    (OWN, STRANGER, None, None, OTHER_ORIGIN, OTHER_ORIGIN),
    (OWN, STRANGER, "cross-site", "navigate", OTHER_ORIGIN, OTHER_ORIGIN),
    (OWN, "null", "cross-site", "no-cors", OTHER_ORIGIN, OTHER_ORIGIN),
    (OWN, "http://127.0.0.1:1", "same-site", "cors", OTHER_ORIGIN, OTHER_ORIGIN),
    (OWN, None, "cross-site", "no-cors", OTHER_ORIGIN, OTHER_ORIGIN),
    (OWN, None, "same-site", "no-cors", OTHER_ORIGIN, OTHER_ORIGIN),
    (REBOUND, f"http://{REBOUND}", None, None, UNKNOWN_HOST, UNKNOWN_HOST),
    (REBOUND, None, "same-origin", "cors", UNKNOWN_HOST, UNKNOWN_HOST),
]
ETCD_ROUTES = [("POST", "/v3/kv/range"), ("POST", "/v3/watch"), ("GET", "/version")]
CONSUL_ROUTES = [("GET", "/v1/status/leader"), ("PUT", "/v1/kv/k")]
PROBES = [("GET", "/metrics")]


def check(ports, allowed):
    """`ports` has rows of (name, address, routes). `allowed` is the origin that the server admits: None, FRIEND or "*"."""
    wrong = []
    for name, address, routes in ports:
        for host, origin, site, mode, by_default, with_friend in REQUESTS:
            expected = {None: by_default, FRIEND: with_friend, "*": SERVED}[allowed]
            headers = "".join(f"Sec-Fetch-{field}: {value}\r\n" for field, value in (("Site", site), ("Mode", mode)) if value)
            for method, path in routes:
                status, _ = send(address, method, path, address if host == OWN else host, f"http://{address}" if origin == OWN else origin, headers)
                if status != expected:
                    wrong.append(f"{method} {path} on the {name} port, with {host, origin, site, mode}: expected {expected}, got {status}")
    assert not wrong, "\n" + "\n".join(wrong[:40])


def check_other_transports(address, allowed):
    """A page can also open a WebSocket, which needs no preflight request, and a proxy may forward its requests in HTTP/2."""
    for origin in (FRIEND, STRANGER):
        is_allowed = allowed in ("*", origin)
        assert send(address, "GET", "/v3/watch", address, origin, WEBSOCKET)[0] == (101 if is_allowed else OTHER_ORIGIN), origin
        status, _ = send_with_curl(f"http://{address}", "--http2-prior-knowledge", "-H", f"Origin: {origin}")
        assert status == (SERVED if is_allowed else OTHER_ORIGIN), origin


def cors_flags(allowed):
    return ("--cors", allowed) if allowed else ()


def every_port_of_quorate_applies_the_rules():
    for allowed in (None, FRIEND, "*"):
        with SecuredMember(Security(flags=(*cors_flags(allowed), "--reactors", "1", "--home-connections", "0"))) as member:
            routes = {"etcd": ETCD_ROUTES, "admin": [*ETCD_ROUTES, ("GET", "/status.json")], "admin_server": [("GET", "/commands/ruok")],
                      "zookeeper_metrics": PROBES}
            for space in SPACES:
                routes |= {("own", space): ETCD_ROUTES, ("consul", space): CONSUL_ROUTES}
            check([(name, member.at[name], routes[name]) for name in routes], allowed)
            for name in ("etcd", ("own", "tenant")):
                check_other_transports(member.at[name], allowed)


def every_port_of_the_etcd_replacement_applies_the_rules():
    for allowed in (None, FRIEND, "*"):
        with SecuredMember(Security(as_etcd=True, flags=cors_flags(allowed))) as member:
            check([("etcd", member.at["etcd"], ETCD_ROUTES), ("admin", member.at["admin"], ETCD_ROUTES), ("metrics", member.at["metrics"], PROBES)],
                  allowed)
            check_other_transports(member.at["etcd"], allowed)


@contextlib.contextmanager
def consul_agent(cluster, name, **settings):
    """Runs `quorate consul agent`. Yields the address of its HTTP port, and the address that other agents join."""
    ports = dict(zip(("http", "serf_lan", "server"), free_ports(3)))
    file = cluster.directory / f"{name}.json"
    file.write_text(json.dumps({"node_name": name, "data_dir": str(cluster.directory / name), "bind_addr": "127.0.0.1",
                                "ports": ports | {"dns": -1}, **settings}))
    address = f"127.0.0.1:{ports['http']}"
    with open(cluster.members[0].log, "ab") as log:
        with subprocess.Popen([QUORATE, "consul", "agent", "-config-file", file], stdout=log, stderr=log) as process:
            try:
                wait_for(f"{name} to serve", lambda: send(address, "PUT", "/v1/kv/k", address)[0] == SERVED)
                yield address, f"127.0.0.1:{ports['serf_lan']}"
            finally:
                process.kill()


def the_consul_replacement_applies_the_rules_on_servers_and_clients():
    for allowed in (None, FRIEND, "*"):
        # Consul has no --cors. Its operators add this header instead.
        settings = {"http_config": {"response_headers": {"Access-Control-Allow-Origin": allowed}}} if allowed else {}
        with Cluster(1, start=False) as cluster:
            with consul_agent(cluster, "server", server=True, bootstrap_expect=1, **settings) as (server, lan_address):
                with consul_agent(cluster, "client", retry_join=[lan_address], **settings) as (client, _):
                    check([("server's", server, CONSUL_ROUTES), ("client's", client, CONSUL_ROUTES)], allowed)


def a_refused_request_writes_nothing_and_tls_needs_no_known_host_name():
    with SecuredMember(Security(tls=True, etcd_only=True)) as member:
        def put(key, **headers):
            with member.http("etcd", True) as connection:
                connection.request("POST", "/v3/kv/put", json.dumps({"key": b64(key)}), {"Content-Type": "text/plain", **headers})
                return connection.getresponse().status

        assert put("foreign", Origin=STRANGER) == OTHER_ORIGIN
        assert put("plain", Host="db.test", Origin="http://db.test") == OTHER_ORIGIN
        assert put("own", Host="db.test", Origin="https://db.test") == SERVED
        assert ["kvs" in member.call("default", "kv/range", {"key": b64(key)}) for key in ("foreign", "plain", "own")] == [False, False, True]


if __name__ == "__main__":
    run([every_port_of_quorate_applies_the_rules, every_port_of_the_etcd_replacement_applies_the_rules,
         the_consul_replacement_applies_the_rules_on_servers_and_clients, a_refused_request_writes_nothing_and_tls_needs_no_known_host_name])
