"""Makes the hosts, instances and tokens of the benchmark. None of the checks has a target, so no server probes anything."""
import hashlib
import uuid
from collections.abc import Iterable, Iterator

from datacenter.servers import Datacenter, Json

TXN_OPERATIONS_MAX = 64  # Consul's limit.
# A node identity alone would hide the instances on all other nodes.
SHARED_POLICY = {"Name": "hosts", "Rules": 'node_prefix "" { policy = "read" } service_prefix "app-" { policy = "write" }'}


def uuid_of(text: str) -> str:
    return str(uuid.UUID(bytes=hashlib.sha256(text.encode()).digest()[:16]))


def address_of(host: int) -> str:
    """Returns the loopback address from which the host connects. No limit per address applies, and no source ports run out."""
    return f"127.64.{host // 250}.{host % 250 + 1}"


def token_of(host: int) -> str:
    return uuid_of(f"token {host}")


def node(host: int, **meta: str) -> Json:
    return {"Node": f"host-{host}", "ID": uuid_of(f"node {host}"), "Address": address_of(host), "Meta": meta}


def service(name: str, *tags: str) -> Json:
    return {"ID": name, "Service": name, "Port": 8080, "Tags": ["v1", *tags], "Meta": {"version": "1.4.2"}}


def check(host: int, service_name: str, status: str = "passing", output: str = "ok") -> Json:
    """Returns the check of a service. If the name is empty, it returns a stand-in for serfHealth, whose nodes Consul would delete."""
    name = f"service:{service_name}" if service_name else "alive"
    return {"Node": f"host-{host}", "CheckID": name, "Name": name, "ServiceID": service_name, "Status": status, "Output": output}


def stamped_status(stamp: int) -> str:
    return "critical" if stamp % 2 else "passing"


def stamped_check(host: int, service_name: str, stamp: int) -> Json:
    """Returns a check whose status differs from the previous stamp's, and whose output lets a watcher recognize the change."""
    return check(host, service_name, stamped_status(stamp), f"stamp-{stamp}")


def check_update(record: Json) -> Json:
    """Returns the body for catalog/register."""
    return {"Node": record["Node"], "SkipNodeUpdate": True, "Check": record}


def operations(host: Json, services: Iterable[Json], checks: Iterable[Json]) -> list[Json]:
    return [{"Node": {"Verb": "set", "Node": host}},
            *({"Service": {"Verb": "set", "Node": host["Node"], "Service": one}} for one in services),
            *({"Check": {"Verb": "set", "Check": one}} for one in checks)]


def healthy_host(host: int, services: list[str], has_agent: bool = False) -> list[Json]:
    """An agent adds the check of its node when it joins."""
    return operations(node(host), map(service, services), (check(host, name) for name in (services if has_agent else ["", *services])))


def transactions(groups: Iterable[list[Json]]) -> Iterator[tuple[str, object]]:
    """Packs groups of operations into requests. A group is never split, so the requests can be sent in any order."""
    packed: list[Json] = []
    for group in groups:
        if len(packed) + len(group) > TXN_OPERATIONS_MAX:
            yield "txn", packed
            packed = []
        packed += group
    yield "txn", packed


def token(host: int, *policies: str) -> Json:
    return {"SecretID": token_of(host), "NodeIdentities": [{"NodeName": f"host-{host}", "Datacenter": "dc1"}],
            "Policies": [{"Name": name} for name in (SHARED_POLICY["Name"], *policies)]}


def create_tokens(datacenter: Datacenter, hosts: int) -> None:
    datacenter.put_all([("acl/policy", SHARED_POLICY)])
    datacenter.put_all(("acl/token", token(host)) for host in range(hosts))
