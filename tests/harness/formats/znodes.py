"""Writes and reads a znode of every kind through ZooKeeper's port. Used by tools/make_golden and the format tests."""
from typing import Any

from harness.cluster import free_ports, wait_for
from harness.zookeeper import wire as zk

DAY_MS = 86_400_000
TABLE_ZNODE, TABLE_SESSION = 3, 5


def open_port(cluster: Any) -> str:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    cluster.flags = [*cluster.flags, "--listen-zookeeper", address, "--zookeeper", f"extendedTypesEnabled=true,maxSessionTimeout={DAY_MS}"]
    return address


def connect(address, session=None):
    client = wait_for("a session", lambda: zk.Connection(address, session, DAY_MS))
    client.ok(zk.add_auth("digest", b"ann:secret"))
    return client


def fill(address: str, label: str) -> list[Any]:
    """Writes the znodes, and returns [id, password in hex] of the session that stays open."""
    top, quota = f"/{label}", f"/zookeeper/quota/{label}"
    leaving = connect(address)
    leaving.all_ok([zk.create(top, None), zk.create(f"{top}/gone", b"", zk.OPEN, zk.EPHEMERAL), zk.create(quota),
                    zk.create(f"{quota}/zookeeper_limits", b"count=99,bytes=-1"), zk.create(f"{quota}/zookeeper_stats")])
    leaving.close()
    with connect(address) as first, connect(address, first.session) as client:
        client.all_ok([zk.create(f"{top}/lock-", b"mine", zk.OPEN, zk.EPHEMERAL_SEQUENCE), zk.create_container(f"{top}/container"),
                       zk.create_ttl(f"{top}/ttl", b"", zk.OPEN, zk.TTL, 9 * DAY_MS), zk.create(f"{top}/hers", b"1", [(zk.ALL, "auth", "")]),
                       zk.multi([zk.check(top, 0), zk.set_data(f"{top}/hers", b"large " * 50)]),
                       zk.set_acl(top, [(zk.ALL, "ip", "127.0.0.0/8"), (zk.READ, "world", "anyone")])])
        return [client.session.id, client.session.password.hex()]


def read_state(address: str, session: list[Any]) -> dict[str, str]:
    """Resumes `session`, and returns the data, Stat and ACL of every znode, by path."""
    with connect(address, zk.Session(session[0], bytes.fromhex(session[1]))) as client:
        paths = ["/"]
        for path in paths:
            paths += [f"{path.rstrip('/')}/{name}" for name in client.ok(zk.get_children(path))]
        return {path: repr((*client.ok(zk.get_data(path)), client.ok(zk.get_acl(path))[0])) for path in paths}


def without_deadlines(state):
    """Returns a snapshot's rows without the session rows of sessions that may own znodes, because each new leader renews those sessions."""
    return {(table, key): value for (table, key), value in state.items() if table != TABLE_SESSION or (TABLE_ZNODE, b"s" + key) not in state}
