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
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl, make_digest_acl, make_digest_acl_credential

from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from harness.consul import dns_wire
from harness.etcd.websocket import WebSocket
from harness.load import background_load
from harness.spaces import b64
from harness.space_client import NO_WORKERS, SpaceClient, Watch, initialize_space, open_watch, refused, three_nodes

BOUND, ONLY_DEFAULT = free_ports(2)


def bind_by_flags(cluster):
    for node in cluster.members:
        node.also_listens = [f"{node.host}:{BOUND}=flagged", f"{node.host}:{ONLY_DEFAULT}=default"]


def http_status(address, path, **headers):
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
    cluster.create(name, "--on", on, *(f"{flag}=:{port}" for flag, port in zip(flags, ports)))
    wait_for("its ports", lambda: all(listens(node.host, port) for node in cluster.members for port in ports))
    initialize_space(cluster, name)
    return ports


def move(name, to):
    cluster.quorate("space", "update", name, "--on", to)
    cluster.wait_serving(name, to.split(","))


def urls_of(client):
    return sorted(url for member in client.call("Cluster/MemberList").members for url in member.clientURLs)


def use_etcdctl(name, node, port):
    def ctl(*words, **options):
        return cluster.etcdctl(*words, endpoints=f"{node.host}:{port}", **options).stdout.split()
    assert ctl("get", "whose") == ["whose", name]
    lease = ctl("lease", "grant", "600")[1]
    ctl("put", "k", "v" * 9000, "--lease", lease)
    assert ctl("lease", "timetolive", lease, "--keys")[-1] == "keys([k])"
    assert ctl("txn", stdin='mod("k") > "0"\n\nget k\ndel k\n\n\n') == ["SUCCESS", "k", "v" * 9000, "1"]
    assert ctl("lock", "mutex", "echo", "mine") == ["mine"]
    status = json.loads(ctl("endpoint", "status", "-w", "json")[0])[0]["Status"]
    assert status["header"]["cluster_id"] == int(cluster.describe(name)["id"]) and status["leader"], status
    file = cluster.directory / "saved.db"
    ctl("snapshot", "save", str(file))
    assert json.loads(ctl("snapshot", "status", str(file), "-w", "json")[0])["revision"] == status["header"]["revision"]
    refused("the fleet places its copies", ctl, "member", "remove", f"{status['leader']:x}")


def etcdctl_sees_a_space_as_a_separate_etcd_at_every_node():
    for name, on, nodes in (("one", "n1", cluster.members), ("two", "n2", [n2])):
        port, = create(name, on, "--listen")
        for node in nodes:
            use_etcdctl(name, node, port)
        wait_for("its member list", lambda: urls_of(SpaceClient(n3.etcd, name)) == [f"http://{node.host}:{port}" for node in cluster.members])
    assert cluster.get(None, "whose") is None


def a_port_leads_to_its_space_and_no_other():
    refused('no space "flagged"', SpaceClient(f"{n2.host}:{BOUND}").get, b"whose")
    create("flagged", "n1")
    create("portless", "n1")
    for node in cluster.members:
        bound = f"{node.host}:{BOUND}"
        assert SpaceClient(bound).get(b"whose") == SpaceClient(bound, "flagged").get(b"whose") == b"flagged"
        for address, other in ((bound, "default"), (bound, "portless"), (f"{node.host}:{ONLY_DEFAULT}", "flagged")):
            refused("PERMISSION_DENIED: quorate: this port has chosen", SpaceClient(address, other).get, b"whose")
        assert SpaceClient(f"{node.host}:{ONLY_DEFAULT}").get(b"whose") is None
        assert [http_status(bound, path) for path in ("/health", "/readyz", "/version", "/metrics", "/vitals")] == [200, 200, 200, 200, 404]
        assert http_status(bound, "/metrics", **{"quorate-space": "default"}) == 403
        refused("through the space default", cluster.call, "spaces/list", space="flagged", at=node)
        wait_for("its member list", lambda: urls_of(SpaceClient(bound)) == [f"http://{each.host}:{BOUND}" for each in cluster.members])
        assert urls_of(SpaceClient(node.etcd, "portless")) == []
    assert http_status(n1.admin, "/health", **{"quorate-space": "none"}) == 404


def a_busy_port_is_retried_and_closes_when_its_space_is_deleted():
    port, = free_ports(1)
    with socket.create_server((n2.host, port)):
        cluster.create("brief", "--on", "n1", "--listen", f":{port}")
        wait_for("the report", lambda: "space brief: cannot listen" in str(SpaceClient(n2.etcd).call("Maintenance/Status").errors))
        wait_for("the doctor", lambda: "n2 cannot open a port of spaces: space brief" in cluster.quorate("doctor", at=n1, check=False).stdout)
        assert f"http://{n2.host}:{port}" not in urls_of(SpaceClient(n1.etcd, "brief"))
    wait_for("the port", lambda: listens(n2.host, port))
    SpaceClient(f"{n2.host}:{port}").put(b"k")
    watches = [open_watch(SpaceClient(node.etcd, "brief"), key=b"other") for node in cluster.members]
    cluster.quorate("space", "delete", "brief", "--confirm", "brief")
    for watch in watches:
        refused("the space was deleted", watch.next)
    wait_for("the ports to close", lambda: not any(listens(node.host, port) for node in cluster.members))
    wait_for("the name to be free", lambda: cluster.create("brief", "--on", "n3"))
    assert [watch.client.get(b"k") for watch in watches] == [None] * 3


def a_port_of_the_node_itself_is_refused():
    create("modest", "n1")
    for command, address, flag in ((("create", "greedy"), n1.etcd, "etcd"), (("update", "modest"), n1.peer, "peer")):
        refused(f"for itself (--listen-{flag})", cluster.quorate, "space", *command, "--listen-consul", f":{address.split(':')[1]}", at=n1)
    refused("no space", cluster.describe, "greedy")


def websocket_and_quorate_clients_select_a_space_by_name():
    for name in ("ours0", "ours1"):
        create(name, "n1")
    with contextlib.closing(WebSocket(n2.etcd, "/v3/watch", ["quorate-space: ours0"])) as stream:
        stream.send(json.dumps({"create_request": {"key": b64("k")}}))
        assert json.loads(stream.receive()[1])["result"]["created"]
        cluster.quorate("--space", "ours1", "put", "k", "other")
        cluster.quorate("put", "k", "own", "--space", "ours0", at=n3)
        assert json.loads(stream.receive()[1])["result"]["events"][0]["kv"]["value"] == b64("own")

    def in_space(*words):
        return subprocess.check_output([QUORATE, *words], text=True, timeout=PATIENCE_SECONDS, stderr=subprocess.STDOUT,
                                       env={**os.environ, "QUORATE_SPACE": "ours0", "QUORATE_ENDPOINTS": n3.etcd})
    assert "by-library" in in_space("locks", "run", "by-library", "--", QUORATE, "locks", "ls")
    assert "ours1" in in_space("space", "list")
    in_space("import", "etcd", n2.etcd, "--from-space", "ours1", "--once", "--force")
    assert (cluster.get("ours0", "k"), cluster.get(None, "k")) == ("other", None)
    wait_for("a bench", lambda: cluster.quorate("bench", "put", "--space", "ours", "--spaces", 2, "--keys", 12, "--conns", 6,
                                                "--seconds", 0.2, "--warmup", 0))
    for name in ("ours0", "ours1"):
        assert SpaceClient(n1.etcd, name).call("KV/Range", key=b"bench/", range_end=b"bench0", count_only=True).count > 0


def watches_and_lock_waits_continue_while_the_replica_moves():
    create("moving", "n1")
    clients = [SpaceClient(node.etcd, "moving") for node in cluster.members]
    quiet = [open_watch(client, key=b"quiet") for client in clients]
    held = cluster.call("locks/acquire", {"name": "l", "ttl_ms": 600_000}, "moving")["ticket"]

    def write():
        revision = random.choice(clients).put(b"busy")
        assert wait_for("a get", lambda: random.choice(clients).call("KV/Range", key=b"busy")).kvs[0].mod_revision >= revision

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        waits = [pool.submit(cluster.call, "locks/acquire", {"name": "l", "mode": "SHARED", "ttl_ms": 600_000}, "moving", node)
                 for node in cluster.members]
        wait_for("three to wait", lambda: len(cluster.call("locks/list", {"name": "l"}, "moving")["locks"][0].get("waiters", [])) == 3)
        first = [clients[0].put(b"busy") for _ in range(3)][-1]
        clients[0].call("KV/Compact", "Compaction", revision=first)  # Compacts past the start revision of the quiet watches.
        busy = [open_watch(client, key=b"busy", start_revision=first) for client in clients]
        with background_load(write, pause_seconds=0.005):
            move("moving", "n2")
        last = clients[2].put(b"busy")
        assert [watch.revisions_until(last) for watch in busy] == [list(range(first, last + 1))] * 3
        assert not any(wait.done() for wait in waits)
        cluster.call("locks/release", {key: held[key] for key in ("name", "ticket", "session")}, "moving")
        assert [wait.result()["ticket"]["state"] for wait in waits] == ["HELD"] * 3
    last = clients[0].put(b"quiet")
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
    with kazoo(n1, port) as local, kazoo(n3, port) as remote, kazoo(n3, other_port) as other:
        notified, large = threading.Event(), os.urandom(900_000)
        assert remote.exists("/near", lambda event: notified.set()) is None
        local.create("/near", ephemeral=True)
        assert notified.wait(PATIENCE_SECONDS)
        # The ACL must see the client's address, not n3's.
        remote.create("/far", large, [make_acl("ip", "127.0.0.1", all=True)], ephemeral=True)
        remote.create("/of-n3", acl=[make_acl("ip", n3.host, all=True)])
        assert remote.get("/far")[0] == large
        with contextlib.suppress(NoAuthError):
            raise AssertionError(remote.get("/of-n3"))
        assert other.get_children("/") == ["zookeeper"]
        move("zoo", "n3")
        for client, path in ((local, "/near"), (remote, "/far")):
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
    local, remote = (consul.Consul(node.host, http) for node in (n3, n1))
    assert remote.kv.put("k", "v" * 400_000) and remote.kv.get("k") == local.kv.get("k")
    remote.catalog.register("web1", "192.0.2.7", service={"Service": "web", "Port": 80})
    wait_for("a leader in the catalogue", remote.status.leader)
    for on in ("n3", "n1"):
        move("catalogue", on)
        for tcp in (False, True):  # The queries go to n1.
            wait_for("an answer", lambda: socket.inet_aton("192.0.2.7") in dns_wire.query(dns, "web.service.consul", tcp=tcp, timeout=2).bytes)


def invalid_space_names_and_random_bytes_do_not_disrupt_service():
    ports = create("rough", "n1", "--listen", "--listen-zookeeper", "--listen-consul", "--listen-dns")
    rng = random.Random(1)
    for node in (n1, n2):
        for name in ("", "Rough", "rough,rough", "default,rough", "../rough", "x" * 5000):
            refused("NOT_FOUND: quorate: there is no space", SpaceClient(node.etcd, name).call, "KV/Put", key=b"stray")
        refused("there is no space", cluster.call, "kv/put", {"key": b64("stray")}, '\xff"<b>', node)
        refused("UNIMPLEMENTED", SpaceClient(node.etcd, "none").call, "Invented/Put")
        assert "Invented" not in cluster.metrics(node)
        for port in ports:
            for size in (0, 3, 100, 300_000):
                with socket.create_connection((node.host, port), PATIENCE_SECONDS) as link, contextlib.suppress(ConnectionError):
                    link.sendall(rng.randbytes(size))
        with socket.socket(type=socket.SOCK_DGRAM) as link:
            for size in range(0, 2000, 50):
                link.sendto(rng.randbytes(size), (node.host, ports[3]))
        with kazoo(node, ports[1]) as client:
            assert client.get_children("/") == ["zookeeper"]
    assert cluster.get(None, "stray") is cluster.get("rough", "stray") is None


def a_watch_outlives_the_node_that_served_it():
    create("mortal", "n1,n3")
    client = SpaceClient(n2.etcd, "mortal")
    target = SpaceClient(n3.etcd).call("Maintenance/Status").header.member_id
    wait_for("n3 to lead", lambda: client.call("Maintenance/MoveLeader", targetID=target) is not None)
    wait_for("n2 to follow", lambda: client.call("Maintenance/Status").leader == target)
    watch = Watch(client, needs_leader=False, key=b"k")
    first = client.put(b"k")
    n3.kill()
    n3.start(*NO_WORKERS)
    last = client.put(b"k")
    assert watch.revisions_until(last) == list(range(watch.created.header.revision + 1, last + 1)) and last > first


def calls_about_the_whole_cluster_are_refused_in_a_space():
    create("tenant", "n1")
    for node in cluster.members:
        for path in ("spaces/list", "spaces/create", "backups/pin", "traffic/set-limit"):
            refused("ask through the space default", cluster.call, path, {}, "tenant", node)


def a_dead_node_turns_critical_in_the_consul_catalog_of_a_space():
    port, = create("health", "n1,n2,n3", "--listen-consul")

    def nodes_in(state):
        with urllib.request.urlopen(f"http://{n1.host}:{port}/v1/health/state/{state}", timeout=PATIENCE_SECONDS) as response:
            return [check["Node"] for check in json.load(response)]

    wait_for("n3 to pass its check", lambda: "n3" in nodes_in("passing"))

    n3.kill()
    try:
        wait_for("n3 to turn critical", lambda: "n3" in nodes_in("critical"))
    finally:
        n3.start(*NO_WORKERS)  # The later cases share the cluster.
        wait_for("all nodes to reach each other",
                 lambda: all(node["state"] == "up" for at in cluster.members for node in cluster.call("spaces/list", at=at)["nodes"]))

    wait_for("n3 to pass again", lambda: "n3" in nodes_in("passing"))


def nodes_stop_cleanly_with_clients_in_their_spaces():
    port, = create("last", "n3", "--listen-zookeeper")
    clients = [(open_watch(SpaceClient(node.etcd, "last"), key=b"k"), socket.create_connection((node.host, port))) for node in cluster.members]
    for node in cluster.members:
        node.process.send_signal(signal.SIGTERM)
    assert [node.process.wait(PATIENCE_SECONDS) for node in cluster.members] == [0] * len(clients)


@contextlib.contextmanager
def shared_cluster():
    global cluster, n1, n2, n3
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    super_user = "DigestAuthenticationProvider.superDigest=" + make_digest_acl_credential("super", "secret")
    with three_nodes("--zookeeper", super_user, prepare=bind_by_flags) as cluster:
        n1, n2, n3 = cluster.members
        yield


if __name__ == "__main__":
    run([etcdctl_sees_a_space_as_a_separate_etcd_at_every_node, a_port_leads_to_its_space_and_no_other,
         a_busy_port_is_retried_and_closes_when_its_space_is_deleted, a_port_of_the_node_itself_is_refused,
         websocket_and_quorate_clients_select_a_space_by_name, watches_and_lock_waits_continue_while_the_replica_moves,
         kazoo_sessions_survive_a_move_at_nodes_with_and_without_a_replica, consul_and_dns_requests_work_at_a_node_without_a_replica,
         zookeeper_super_user_has_no_privileges_in_a_space, calls_about_the_whole_cluster_are_refused_in_a_space,
         invalid_space_names_and_random_bytes_do_not_disrupt_service, a_watch_outlives_the_node_that_served_it,
         a_dead_node_turns_critical_in_the_consul_catalog_of_a_space, nodes_stop_cleanly_with_clients_in_their_spaces], setup=shared_cluster)
