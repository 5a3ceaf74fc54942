#!/usr/bin/python3
"""Tests each way for an unmodified client to reach a space, at nodes with and without a replica, on main and worker threads."""
import concurrent.futures
import contextlib
import json
import logging
import os
import random
import signal
import socket
import subprocess
import threading
import urllib.error
import urllib.request

import consul
from fleet import PATIENCE_SECONDS, QUORATE, b64, free_ports, run, wait_for
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl, make_digest_acl, make_digest_acl_credential
from tenant import NO_EDGES, Tenant, Watch, refused, settle_in, three_nodes
import dns_wire
from websocket import WebSocket

BOUND, ONLY_DEFAULT = free_ports(2)


def bind_by_flags(fleet):
    for node in fleet.members:
        node.also_listens = [f"{node.host}:{BOUND}=flagged", f"{node.host}:{ONLY_DEFAULT}=default"]


def page(address, path, **headers):
    try:
        with urllib.request.urlopen(urllib.request.Request(f"http://{address}{path}", headers=headers), timeout=PATIENCE_SECONDS) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code


def listens(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def create(name, on, *flags):
    """Creates a space with one new port for each of `flags`, waits until all nodes listen, and returns the ports."""
    ports = free_ports(len(flags))
    fleet.create(name, "--on", on, *(f"{flag}=:{port}" for flag, port in zip(flags, ports)))
    wait_for("its ports", lambda: all(listens(node.host, port) for node in fleet.members for port in ports))
    settle_in(fleet, name)
    return ports


def move(name, to):
    fleet.quorate("space", "update", name, "--on", to)
    fleet.wait_serving(name, to.split(","))


def urls_of(tenant):
    return sorted(url for member in tenant.call("Cluster/MemberList").members for url in member.clientURLs)


def use_etcdctl(name, node, port):
    def ctl(*words, **options):
        return fleet.etcdctl(*words, endpoints=f"{node.host}:{port}", **options).stdout.split()
    assert ctl("get", "whose") == ["whose", name]
    lease = ctl("lease", "grant", "600")[1]
    ctl("put", "k", "v" * 9000, "--lease", lease)
    assert ctl("lease", "timetolive", lease, "--keys")[-1] == "keys([k])"
    assert ctl("txn", stdin='mod("k") > "0"\n\nget k\ndel k\n\n\n') == ["SUCCESS", "k", "v" * 9000, "1"]
    assert ctl("lock", "mutex", "echo", "mine") == ["mine"]
    status = json.loads(ctl("endpoint", "status", "-w", "json")[0])[0]["Status"]
    assert status["header"]["cluster_id"] == int(fleet.describe(name)["id"]) and status["leader"], status
    file = fleet.directory / "saved.db"
    ctl("snapshot", "save", str(file))
    assert json.loads(ctl("snapshot", "status", str(file), "-w", "json")[0])["revision"] == status["header"]["revision"]
    refused("the fleet places its copies", ctl, "member", "remove", f"{status['leader']:x}")


def etcdctl_sees_a_space_as_a_separate_etcd_at_every_node():
    for name, on, nodes in (("one", "n1", fleet.members), ("two", "n2", [n2])):
        port, = create(name, on, "--listen")
        for node in nodes:
            use_etcdctl(name, node, port)
        wait_for("its member list", lambda: urls_of(Tenant(n3.etcd, name)) == [f"http://{node.host}:{port}" for node in fleet.members])
    assert fleet.get(None, "whose") is None


def a_port_leads_to_its_space_and_no_other():
    refused('no space "flagged"', Tenant(f"{n2.host}:{BOUND}").get, b"whose")
    create("flagged", "n1")
    create("portless", "n1")
    for node in fleet.members:
        bound = f"{node.host}:{BOUND}"
        assert Tenant(bound).get(b"whose") == Tenant(bound, "flagged").get(b"whose") == b"flagged"
        for address, other in ((bound, "default"), (bound, "portless"), (f"{node.host}:{ONLY_DEFAULT}", "flagged")):
            refused("PERMISSION_DENIED: quorate: this port has chosen", Tenant(address, other).get, b"whose")
        assert Tenant(f"{node.host}:{ONLY_DEFAULT}").get(b"whose") is None
        assert [page(bound, path) for path in ("/health", "/readyz", "/version", "/metrics", "/vitals")] == [200, 200, 200, 404, 404]
        assert page(bound, "/metrics", **{"quorate-space": "default"}) == 403
        refused("through the space default", fleet.call, "spaces/list", space="flagged", at=node)
        wait_for("its member list", lambda: urls_of(Tenant(bound)) == [f"http://{each.host}:{BOUND}" for each in fleet.members])
        assert urls_of(Tenant(node.etcd, "portless")) == []
    assert page(n1.admin, "/health", **{"quorate-space": "none"}) == 404


def a_busy_port_is_retried_and_closes_when_its_space_is_deleted():
    port, = free_ports(1)
    with socket.create_server((n2.host, port)):
        fleet.create("brief", "--on", "n1", "--listen", f":{port}")
        wait_for("the report", lambda: "space brief: cannot listen" in str(Tenant(n2.etcd).call("Maintenance/Status").errors))
        wait_for("the doctor", lambda: "n2 cannot open a port of spaces: space brief" in fleet.quorate("doctor", at=n1, check=False).stdout)
        assert f"http://{n2.host}:{port}" not in urls_of(Tenant(n1.etcd, "brief"))
    wait_for("the port", lambda: listens(n2.host, port))
    Tenant(f"{n2.host}:{port}").put(b"k")
    watches = [Watch(Tenant(node.etcd, "brief"), key=b"other") for node in fleet.members]
    fleet.quorate("space", "delete", "brief", "--confirm", "brief")
    for watch in watches:
        refused("the space was deleted", watch.next)
    wait_for("the ports to close", lambda: not any(listens(node.host, port) for node in fleet.members))
    wait_for("the name to be free", lambda: fleet.create("brief", "--on", "n3"))
    assert [watch.tenant.get(b"k") for watch in watches] == [None] * 3


def a_port_of_the_node_itself_is_refused():
    create("modest", "n1")
    for command, address, flag in ((("create", "greedy"), n1.etcd, "etcd"), (("update", "modest"), n1.peer, "peer")):
        refused(f"for itself (--listen-{flag})", fleet.quorate, "space", *command, "--listen-consul", f":{address.split(':')[1]}", at=n1)
    refused("no space", fleet.describe, "greedy")


def websocket_and_quorate_clients_select_a_space_by_name():
    for name in ("ours0", "ours1"):
        create(name, "n1")
    with contextlib.closing(WebSocket(n2.etcd, "/v3/watch", ["quorate-space: ours0"])) as stream:
        stream.send(json.dumps({"create_request": {"key": b64("k")}}))
        assert json.loads(stream.receive()[1])["result"]["created"]
        fleet.quorate("--space", "ours1", "put", "k", "other")
        fleet.quorate("put", "k", "own", "--space", "ours0", at=n3)
        assert json.loads(stream.receive()[1])["result"]["events"][0]["kv"]["value"] == b64("own")

    def in_space(*words):
        return subprocess.check_output([QUORATE, *words], text=True, timeout=PATIENCE_SECONDS, stderr=subprocess.STDOUT,
                                       env={**os.environ, "QUORATE_SPACE": "ours0", "QUORATE_ENDPOINTS": n3.etcd})
    assert "by-library" in in_space("locks", "run", "by-library", "--", QUORATE, "locks", "ls")
    assert "ours1" in in_space("space", "list")
    in_space("import", "etcd", n2.etcd, "--from-space", "ours1", "--once", "--force")
    assert (fleet.get("ours0", "k"), fleet.get(None, "k")) == ("other", None)
    wait_for("a bench", lambda: fleet.quorate("bench", "put", "--space", "ours", "--spaces", 2, "--keys", 12, "--conns", 6,
                                              "--seconds", 0.2, "--warmup", 0))
    for name in ("ours0", "ours1"):
        assert Tenant(n1.etcd, name).call("KV/Range", key=b"bench/", range_end=b"bench0", count_only=True).count > 0


def watches_and_lock_waits_continue_while_the_replica_moves():
    create("moving", "n1")
    tenants = [Tenant(node.etcd, "moving") for node in fleet.members]
    quiet = [Watch(tenant, key=b"quiet") for tenant in tenants]
    held = fleet.call("locks/acquire", {"name": "l", "ttl_ms": 600_000}, "moving")["ticket"]
    stop = threading.Event()

    def write():
        while not stop.wait(0.005):
            revision = random.choice(tenants).put(b"busy")
            assert wait_for("a get", lambda: random.choice(tenants).call("KV/Range", key=b"busy")).kvs[0].mod_revision >= revision
    with concurrent.futures.ThreadPoolExecutor(4) as pool, contextlib.ExitStack() as at_the_end:
        at_the_end.callback(stop.set)
        waits = [pool.submit(fleet.call, "locks/acquire", {"name": "l", "mode": "SHARED", "ttl_ms": 600_000}, "moving", node)
                 for node in fleet.members]
        wait_for("three to wait", lambda: len(fleet.call("locks/list", {"name": "l"}, "moving")["locks"][0].get("waiters", [])) == 3)
        first = [tenants[0].put(b"busy") for _ in range(3)][-1]
        tenants[0].call("KV/Compact", "Compaction", revision=first)  # Compacts past the start revision of the quiet watches.
        busy = [Watch(tenant, key=b"busy", start_revision=first) for tenant in tenants]
        writer = pool.submit(write)
        move("moving", "n2")
        stop.set()
        writer.result()
        last = tenants[2].put(b"busy")
        assert [watch.revisions_until(last) for watch in busy] == [list(range(first, last + 1))] * 3
        assert not any(wait.done() for wait in waits)
        fleet.call("locks/release", {key: held[key] for key in ("name", "ticket", "session")}, "moving")
        assert [wait.result()["ticket"]["state"] for wait in waits] == ["HELD"] * 3
    last = tenants[0].put(b"quiet")
    assert [(watch.revisions_until(last), watch.progress()) for watch in quiet] == [([last], last)] * 3


@contextlib.contextmanager
def kazoo(node, port):
    client = KazooClient(f"{node.host}:{port}", timeout=40, connection_retry={"max_tries": -1, "max_delay": 0.2},
                         command_retry={"max_tries": 600, "max_delay": 0.2})
    client.start(PATIENCE_SECONDS)
    try:
        yield client
    finally:
        client.stop()


def kazoo_sessions_survive_a_move_at_nodes_with_and_without_a_replica():
    (port,), (other_port,) = (create(name, "n1", "--listen-zookeeper") for name in ("zoo", "other-zoo"))
    with kazoo(n1, port) as near, kazoo(n3, port) as far, kazoo(n3, other_port) as other:
        told, large = threading.Event(), os.urandom(900_000)
        assert far.exists("/near", lambda event: told.set()) is None
        near.create("/near", ephemeral=True)
        assert told.wait(PATIENCE_SECONDS)
        # The ACL must see the client's address, not n3's.
        far.create("/far", large, [make_acl("ip", "127.0.0.1", all=True)], ephemeral=True)
        far.create("/of-n3", acl=[make_acl("ip", n3.host, all=True)])
        assert far.get("/far")[0] == large
        with contextlib.suppress(NoAuthError):
            raise AssertionError(far.get("/of-n3"))
        assert other.get_children("/") == ["zookeeper"]
        move("zoo", "n3")
        for client, path in ((near, "/near"), (far, "/far")):
            assert client.retry(client.set, path, b"moved").ephemeralOwner == wait_for("its session", lambda: client.client_id)[0]


def zookeeper_super_user_has_no_privileges_in_a_space():
    port, = create("private", "n1", "--listen-zookeeper")
    with kazoo(n1, port) as client:
        client.create("/secret", acl=[make_digest_acl("owner", "password", all=True)])
        client.add_auth("digest", "super:secret")
        with contextlib.suppress(NoAuthError):
            raise AssertionError(client.get("/secret"))


def consul_and_dns_requests_work_at_a_node_without_a_replica():
    http, dns = create("catalogue", "n3", "--listen-consul", "--listen-dns")
    near, far = (consul.Consul(node.host, http) for node in (n3, n1))
    assert far.kv.put("k", "v" * 400_000) and far.kv.get("k") == near.kv.get("k")
    far.catalog.register("web1", "192.0.2.7", service={"Service": "web", "Port": 80})
    wait_for("a leader in the catalogue", far.status.leader)
    for on in ("n3", "n1"):
        move("catalogue", on)
        for tcp in (False, True):  # The queries go to n1.
            wait_for("an answer", lambda: socket.inet_aton("192.0.2.7") in dns_wire.ask(dns, "web.service.consul", tcp=tcp, patience=2).bytes)


def invalid_space_names_and_random_bytes_do_not_disrupt_service():
    ports = create("rough", "n1", "--listen", "--listen-zookeeper", "--listen-consul", "--listen-dns")
    chance = random.Random(1)
    for node in (n1, n2):
        for name in ("", "Rough", "rough,rough", "default,rough", "../rough", "x" * 5000):
            refused("NOT_FOUND: quorate: there is no space", Tenant(node.etcd, name).call, "KV/Put", key=b"stray")
        refused("there is no space", fleet.call, "kv/put", {"key": b64("stray")}, '\xff"<b>', node)
        refused("UNIMPLEMENTED", Tenant(node.etcd, "none").call, "Invented/Put")
        assert "Invented" not in fleet.metrics(node)
        for port in ports:
            for size in (0, 3, 100, 300_000):
                with socket.create_connection((node.host, port), PATIENCE_SECONDS) as link, contextlib.suppress(ConnectionError):
                    link.sendall(chance.randbytes(size))
        with socket.socket(type=socket.SOCK_DGRAM) as link:
            for size in range(0, 2000, 50):
                link.sendto(chance.randbytes(size), (node.host, ports[3]))
        with kazoo(node, ports[1]) as client:
            assert client.get_children("/") == ["zookeeper"]
    assert fleet.get(None, "stray") is fleet.get("rough", "stray") is None


def a_watch_outlives_the_node_that_served_it():
    create("mortal", "n1,n3")
    tenant = Tenant(n2.etcd, "mortal")
    target = Tenant(n3.etcd).call("Maintenance/Status").header.member_id
    wait_for("n3 to lead", lambda: tenant.call("Maintenance/MoveLeader", targetID=target) is not None)
    wait_for("n2 to follow", lambda: tenant.call("Maintenance/Status").leader == target)
    watch = Watch(tenant, needs_leader=False, key=b"k")
    first = tenant.put(b"k")
    n3.kill()
    n3.start(*NO_EDGES)
    last = tenant.put(b"k")
    assert watch.revisions_until(last) == list(range(watch.created.header.revision + 1, last + 1)) and last > first


def nodes_stop_cleanly_with_clients_in_their_spaces():
    port, = create("last", "n3", "--listen-zookeeper")
    clients = [(Watch(Tenant(node.etcd, "last"), key=b"k"), socket.create_connection((node.host, port))) for node in fleet.members]
    for node in fleet.members:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(PATIENCE_SECONDS) for node in fleet.members] == [0] * len(clients)


if __name__ == "__main__":
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    super_user = "DigestAuthenticationProvider.superDigest=" + make_digest_acl_credential("super", "secret")
    with three_nodes("--zookeeper", super_user, prepare=bind_by_flags) as fleet:
        n1, n2, n3 = fleet.members
        run([etcdctl_sees_a_space_as_a_separate_etcd_at_every_node, a_port_leads_to_its_space_and_no_other,
             a_busy_port_is_retried_and_closes_when_its_space_is_deleted, a_port_of_the_node_itself_is_refused,
             websocket_and_quorate_clients_select_a_space_by_name, watches_and_lock_waits_continue_while_the_replica_moves,
             kazoo_sessions_survive_a_move_at_nodes_with_and_without_a_replica, consul_and_dns_requests_work_at_a_node_without_a_replica,
             zookeeper_super_user_has_no_privileges_in_a_space,
             invalid_space_names_and_random_bytes_do_not_disrupt_service, a_watch_outlives_the_node_that_served_it,
             nodes_stop_cleanly_with_clients_in_their_spaces])
