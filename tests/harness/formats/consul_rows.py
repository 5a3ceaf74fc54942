"""Writes and reads a record of every kind through Consul's port. Used by tools/make_golden and the format tests."""
import json
import re
import urllib.request
from typing import Any

from harness.cluster import free_ports, wait_for

LISTS = ("kv/?recurse", "session/list", "health/service/web", "event/list", "query", "acl/tokens", "acl/roles", "acl/policies")


def open_port(cluster: Any) -> str:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    cluster.flags = [*cluster.flags, "--listen-consul", address, "--consul", "acl.enabled=true,acl.tokens.master=golden"]
    return address


def request_text(address: str, method: str, path: str, body: Any = None) -> str:
    request = urllib.request.Request(f"http://{address}/v1/{path}", body and json.dumps(body).encode(), {"X-Consul-Token": "golden"}, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
        return str(answer.read().decode())


def fill(address: str, label: str) -> None:
    wait_for("Consul's port", lambda: request_text(address, "GET", "catalog/nodes"))
    session = json.loads(request_text(address, "PUT", "session/create", {"TTL": "24h"}))["ID"]
    for method, path, body in (
            ("PUT", f"kv/{label}?acquire={session}&flags=7", "held"), ("PUT", f"kv/{label}/gone", "x"), ("DELETE", f"kv/{label}/?recurse", None),
            ("PUT", "agent/service/register", {"ID": label, "Name": "web", "Tags": ["t"], "Address": "192.0.2.1", "Check": {"TTL": "24h"}}),
            ("PUT", "agent/service/register", {"ID": f"{label}-large", "Name": "web", "Tags": ["t" * 5000], "Check": {"TTL": "24h"}}),
            ("PUT", f"agent/check/pass/service:{label}", None), ("PUT", f"session/renew/{session}", None), ("PUT", f"event/fire/{label}", "load"),
            ("POST", "query", {"Name": label, "Service": {"Service": "web"}}), ("PUT", "acl/policy", {"Name": label, "Rules": 'acl = "read"'}),
            ("PUT", "acl/role", {"Name": label, "Policies": [{"Name": label}]}), ("PUT", "acl/token", {"Roles": [{"Name": label}]})):
        request_text(address, method, path, body)


def read_state(address: str) -> dict[str, str]:
    """Returns the body of each listing in LISTS. ModifyIndex is removed, because a restore increases it."""
    return {path: re.sub(r',"ModifyIndex":\d+', "", wait_for(path, lambda: request_text(address, "GET", path))) for path in LISTS}
