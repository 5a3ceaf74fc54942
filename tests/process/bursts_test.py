#!/usr/bin/env python3
"""A burst of expensive reads at the leader of a large store causes no election, whichever port it arrives on.

Some bursts can be served in time slices. Others have single steps that are longer than the election timeout.
"""
import concurrent.futures
import json
import socket
import subprocess
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from harness.consul import dns_wire
from harness.zookeeper import wire as zk

KEYS, ZNODES, CONSUL_KEYS, SERVICES = 400_000, 200_000, 100_000, 10_000
CLIENTS = 12
ALL = {"key": "AA==", "range_end": "AA=="}


def call(address, method, path, body=None):
    request = urllib.request.Request(f"http://{address}{path}", None if body is None else json.dumps(body).encode(), method=method)
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
        return json.load(answer)


def http(method, path, body=None):
    body = "" if body is None else json.dumps(body)
    return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def send_at_once(address, request):
    """Sends the request on many connections, and reads each until the server closes it. Returns the first bytes of each answer."""
    def drain(link):
        with link:
            first = link.recv(4096)
            while link.recv(1 << 20):
                pass
        return first

    links = [socket.create_connection(address.split(":"), PATIENCE_SECONDS) for _ in range(CLIENTS)]
    for link in links:
        link.sendall(request)
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(drain, links))


def http_burst(address, *request):
    answers = send_at_once(address, http(*request))
    assert all(answer.startswith(b"HTTP/1.1 200") for answer in answers), {answer[:300] for answer in answers}


class WatchedCluster:
    """Starts three members with all ports open, and checks that a burst does not change the term."""

    def __init__(self, cluster):
        for member in cluster.members:
            member.zookeeper, member.consul, member.dns, member.admin_server = (f"127.0.0.1:{port}" for port in free_ports(4))
            member.start("--listen-zookeeper", member.zookeeper, "--listen-consul", member.consul, "--listen-dns", member.dns,
                         "--zookeeper", "4lw.commands.whitelist=*", "--zookeeper", "maxSessionTimeout=600000",
                         "--zookeeper", "admin.serverAddress=127.0.0.1", "--zookeeper", f"admin.serverPort={member.admin_server.split(':')[1]}")
        cluster.wait_healthy()
        cluster.wait_for_locks()
        self.cluster = cluster

    def term(self):
        return wait_for("a read", lambda: call(self.cluster.members[0].etcd, "POST", "/v3/kv/range", {"key": "AA=="}))["header"]["raft_term"]

    def check_no_election(self, name, burst):
        term = self.term()
        burst(self.cluster.leader())
        assert self.term() == term, f"{name} caused an election"


def bursts_on_the_etcd_port_cause_no_election():
    with Cluster(3, start=False) as cluster:
        watched = WatchedCluster(cluster)
        subprocess.run([QUORATE, "bench", "fill", "--endpoints", cluster.leader().etcd, "--keys", str(KEYS), "--value-bytes", "8", "--batch", "128"],
                       check=True, capture_output=True, timeout=PATIENCE_SECONDS)
        first = {"request_range": {**ALL, "limit": 1}}
        for name, path, body in (
                ("filtered ranges", "kv/range", {**ALL, "min_mod_revision": 1 << 40}),
                ("sorted ranges", "kv/range", {**ALL, "limit": 1, "sort_order": "DESCEND", "sort_target": "MOD", "keys_only": True}),
                ("compares", "kv/txn", {"compare": [{**ALL, "target": "VERSION", "result": "GREATER"}] * 3}),
                ("writing transactions", "kv/txn", {"success": [first, first, {"request_put": {"key": "eg=="}}]}),
                ("cross-space transactions", "dtx/run", {"parts": [{"success": [first] * 3}]})):
            watched.check_no_election(name, lambda member: http_burst(member.etcd, "POST", "/v3/" + path, body))


def bursts_on_the_zookeeper_ports_cause_no_election():
    with Cluster(3, start=False) as cluster:
        watched = WatchedCluster(cluster)
        writer = wait_for("a session", lambda: zk.Connection(cluster.leader().zookeeper, timeout_ms=600_000))
        writer.ok(zk.create("/a"))
        writer.all_ok(zk.multi([zk.create(f"/a/{n}", b"", zk.OPEN, zk.EPHEMERAL) for n in range(first, first + 1000)])
                      for first in range(0, ZNODES, 1000))
        for first in range(0, ZNODES, 20_000):
            writer.ok(zk.set_watches(1 << 60, [f"/a/{n}" for n in range(first, first + 20_000)]))

        def in_sessions(member, request):
            greeting = zk.greeting() + b"".join(zk.frame(zk.pack("ii", 1, one.code) + one.body()) for one in (request, zk.close_session()))
            send_at_once(member.zookeeper, greeting)

        for request in (zk.get_children("/a"), zk.multi_read([zk.get_children("/a")])):
            watched.check_no_election(repr(request), lambda member: in_sessions(member, request))
        for word in ("dump", "wchc", "wchp"):
            watched.check_no_election(word, lambda member: send_at_once(member.zookeeper, word.encode()))
        for command in ("dump", "watches", "watches_by_path"):
            watched.check_no_election(command, lambda member: http_burst(member.admin_server, "GET", "/commands/" + command))


def bursts_on_the_consul_ports_cause_no_election():
    with Cluster(3, start=False) as cluster:
        watched = WatchedCluster(cluster)
        address = cluster.leader().consul
        wait_for("Consul's port", lambda: call(address, "PUT", "/v1/catalog/register", {"Node": "x", "Address": "10.0.0.1"}))
        operations = [{"KV": {"Verb": "set", "Key": f"k/{n}"}} for n in range(CONSUL_KEYS)]
        operations += [{"Service": {"Verb": "set", "Node": "x", "Service": {"ID": f"s{n}", "Service": "web", "Port": n}}} for n in range(SERVICES)]
        operations += [{"Check": {"Verb": "set", "Check": {"Node": "x", "CheckID": f"c{n}", "Name": "c", "ServiceID": f"s{n}", "Status": "passing"}}}
                       for n in range(SERVICES)]
        for first in range(0, len(operations), 64):
            call(address, "PUT", "/v1/txn", operations[first:first + 64])
        nothing = "?filter=Node==nobody"
        for path in ("kv/?keys", "catalog/services", "catalog/service/web" + nothing, "health/state/any" + nothing, "snapshot"):
            watched.check_no_election(path, lambda member: http_burst(member.consul, "GET", "/v1/" + path))
        tree = [{"KV": {"Verb": "get-tree", "Key": "k"}}]
        watched.check_no_election("get-tree", lambda member: http_burst(member.consul, "PUT", "/v1/txn", tree))

        def lookups(member):
            with dns_wire.datagrams(int(member.dns.split(":")[1])) as link:
                for _ in range(CLIENTS):
                    link.send(dns_wire.question("web.service.consul", "SRV"))
                for _ in range(CLIENTS):
                    assert dns_wire.Reply(link.recv(65535)).answer
        watched.check_no_election("DNS", lookups)


if __name__ == "__main__":
    run([bursts_on_the_etcd_port_cause_no_election, bursts_on_the_zookeeper_ports_cause_no_election, bursts_on_the_consul_ports_cause_no_election])
