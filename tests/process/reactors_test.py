#!/usr/bin/env python3
"""Tests members with worker threads: connection placement, limits and settings that span all threads, and shutdown."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from harness.zookeeper import wire as zk

FLAGS = ("--reactors", "3", "--home-connections", "1", "--bcrypt-cost", "4")
THREAD_LABELS = ["home", "edge-1", "edge-2", "edge-3"]
KEY = base64.b64encode(b"k").decode()


def connection_counts(member, threads=4):
    return [member.metric(f'quorate_reactor_connections{{reactor="{name}"}}') for name in THREAD_LABELS[:threads]]


def connect(member):
    connection = http.client.HTTPConnection(member.etcd, timeout=PATIENCE_SECONDS)
    connection.connect()
    return connection


def on_every_reactor(member):
    wait_for("former connections to be closed", lambda: connection_counts(member) == [0, 0, 0, 0])
    connections = [connect(member) for _ in THREAD_LABELS]
    wait_for("one connection on each reactor", lambda: connection_counts(member) == [1, 1, 1, 1])
    return connections


def post(connection, path, **body):
    connection.request("POST", f"/v3/{path}", json.dumps(body))
    return connection.getresponse()


def call(connection, path, **body):
    return json.load(post(connection, path, **body))


def watch(connection):
    stream = post(connection, "watch", create_request={"key": KEY})
    assert json.loads(stream.readline())["result"]["created"]
    return stream


def bench(member, words):
    return subprocess.Popen([QUORATE, "bench", *words.split(), "--endpoints", member.etcd], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def run_short_load(member, words):
    """Runs a load until an operation succeeds. A stall can outlast the whole measurement, which then counts no operation."""
    def has_operations():
        command = [QUORATE, "bench", *words.split(), "--warmup", "0", "--json", "--endpoints", member.etcd]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if done.returncode == 0:
            return True

        assert done.stdout, done
        report = json.loads(done.stdout)
        assert (report["ops"], report["wrong"], report["errors"]) == (0, 0, {}), done
        return False
    wait_for(f"an operation of {words}", has_operations)


def status_metrics_and_log_cover_all_threads():
    with Cluster(1, flags=FLAGS) as cluster:
        member = cluster.members[0]
        connections = on_every_reactor(member)
        for connection in connections:
            connection.request("GET", "/metrics")
            assert b"\nquorate_etcd_connections 4\n" in connection.getresponse().read()
        for load in ("put --conns 8 --inflight 8", "get --conns 8 --keys 100", "watch --watches 300 --conns 6"):
            run_short_load(member, f"{load} --seconds 0.3")
        wait_for("a worker thread's busy time", lambda: member.metric('quorate_reactor_busy_seconds_total{reactor="edge-3"}') > 0.001)
        assert [reactor["name"] for reactor in member.status()["reactors"]] == THREAD_LABELS
        assert "worker threads (--reactors): 3" in member.log_text()


def start_with_tls(cluster, *also):
    member, ca, port = cluster.members[0], Ca(cluster.directory, "ca"), free_ports(1)[0]
    certificate, key = ca.issue("first", "server")
    member.also_listens = [f"https://127.0.0.1:{port}", *also]
    member.start("--cert-file", str(certificate), "--key-file", str(key))
    wait_for("the member", lambda: "is serving" in member.log_text())
    return member, ca, port


def a_connection_runs_on_the_main_thread_only_while_it_is_the_only_one():
    with Cluster(1, flags=FLAGS, start=False) as cluster:
        plain = free_ports(1)[0]
        member, ca, port = start_with_tls(cluster, f"http://127.0.0.1:{plain}")
        wait_for("the member", lambda: "this member leads" in member.log_text())

        def check_placement(where):
            wait_for(f"the connections to be {where}", lambda: connection_counts(member) == where)
            revision = member.metric("quorate_revision")
            wait_for("the load to go on", lambda: member.metric("quorate_revision") > revision + 10)

        for target in ([f"127.0.0.1:{plain}"], [f"https://127.0.0.1:{port}", "--cacert", str(ca.file)]):
            wait_for("former connections to be closed", lambda: connection_counts(member) == [0, 0, 0, 0])
            load = subprocess.Popen([QUORATE, *"bench put --conns 1 --seconds 600 --endpoints".split(), *target], stdout=subprocess.DEVNULL)
            try:
                check_placement([1, 0, 0, 0])
                others = [socket.create_connection(("127.0.0.1", plain)) for _ in range(4)]
                check_placement([0, 2, 2, 1])
                for other in others:
                    other.close()
                check_placement([1, 0, 0, 0])
            finally:
                load.kill()
                load.wait()


def beside_a_single_worker_the_main_thread_serves_a_third_of_the_connections():
    with Cluster(1, flags=("--reactors", "1", "--home-connections", "1")) as cluster:
        member = cluster.members[0]
        wait_for("former connections to be closed", lambda: connection_counts(member, 2) == [0, 0])
        connections = [connect(member) for _ in range(31)]
        wait_for("the connections to be shared", lambda: connection_counts(member, 2) == [10, 21])
        assert all("header" in call(connection, "kv/put", key=KEY) for connection in connections)


def zookeeper_and_consul_are_served_through_sockets_on_the_workers():
    zookeeper, consul, secure_consul = (f"127.0.0.1:{port}" for port in free_ports(3))
    flags = ("--reactors", "2", "--home-connections", "0", "--log-level", "debug", "--listen-zookeeper", zookeeper,
             "--listen-consul", f"http://{consul},https://{secure_consul}")
    value = os.urandom(400_000)
    with Cluster(1, flags=flags, start=False) as cluster:
        member, ca, _ = start_with_tls(cluster)

        def has_moved(client):
            return f"the socket of 127.0.0.1:{client.getsockname()[1]} moves to a worker thread" in member.log_text()

        # This client asks for more than the sockets hold, and reads nothing until the others have been served.
        frozen = wait_for("a session", lambda: zk.Connection(zookeeper))
        frozen.ok(zk.create("/large", value))
        frozen.send(*[zk.get_data("/large")] * 40)
        assert has_moved(frozen.socket)

        context = ssl.create_default_context(cafile=ca.file)
        for connection in (http.client.HTTPConnection(consul, timeout=PATIENCE_SECONDS),
                           http.client.HTTPSConnection(secure_consul, timeout=PATIENCE_SECONDS, context=context)):
            for key in range(20):
                connection.request("PUT", f"/v1/kv/large/{key}", value, {"Expect": "100-continue"})
                assert connection.getresponse().read().strip() == b"true"
            assert has_moved(connection.sock)
            connection.request("GET", "/v1/kv/large?recurse", headers={"Connection": "close"})
            assert [base64.b64decode(entry["Value"]) for entry in json.load(connection.getresponse())] == [value] * 20

        assert all(value in frozen.read_frame() for _ in range(40))
        member.kill(signal.SIGTERM)
        assert member.process.returncode == 0
        assert frozen.rest() == []


def enabling_auth_takes_effect_on_all_threads_at_once():
    with Cluster(1, flags=FLAGS) as cluster:
        main, *workers = on_every_reactor(cluster.members[0])
        call(workers[0], "auth/user/add", name="root", password="secret")
        call(workers[1], "auth/user/grant", user="root", role="root")
        assert all(call(worker, "maintenance/defragment") == {} for worker in workers)
        assert "header" in call(main, "auth/enable")
        assert all("user name is empty" in call(worker, "maintenance/defragment")["message"] for worker in workers)


def the_connection_limit_applies_to_all_threads_together():
    with Cluster(1, flags=FLAGS, start=False) as cluster:
        member = cluster.members[0]
        member.open_files_max = 400
        member.start()
        limit = int(wait_for("the limit", lambda: re.search(r"at most (\d+) client connections", member.log_text()))[1])
        wait_for("the member", lambda: "this member leads" in member.log_text())  # A status request would use up a connection.
        connections = [connect(member) for _ in range(limit + 1)]
        assert connections.pop().sock.recv(1) == b""
        assert all("header" in call(connection, "kv/range", key=KEY) for connection in connections)


def unread_responses_are_bounded_across_all_threads():
    with Cluster(1, flags=FLAGS) as cluster:
        member = cluster.members[0]
        cluster.fill(24)
        everything = json.dumps({"key": "AA==", "range_end": "AA==", "sort_order": "DESCEND"})
        connections = [connect(member) for _ in range(24)]  # No single thread would reach the limit.
        for connection in connections:
            connection.request("POST", "/v3/kv/range", everything)
        wait_for("the limit", lambda: member.metric("quorate_etcd_output_bytes") > 250 << 20)
        for _ in range(10):
            assert "header" in call(connect(member), "kv/put", key=KEY)
            assert member.metric("quorate_etcd_output_bytes") < 512 << 20
        for connection in connections[:-1]:
            connection.close()
        assert len(connections[-1].getresponse().read()) > 24 << 20


def short_lived_connections_leak_no_calls_watchers_or_sockets():
    with Cluster(1, flags=FLAGS) as cluster:
        member = cluster.members[0]

        def visit(number):
            with contextlib.closing(connect(member)) as connection:
                if number % 3 == 0:
                    watch(connection).close()
                else:  # Disconnects before the reply.
                    connection.request("POST", "/v3/kv/range" if number % 30 != 1 else "/v3/kv/put", json.dumps({"key": KEY}))

        def sockets():
            folder = f"/proc/{member.process.pid}/fd"
            return sum(os.readlink(f"{folder}/{fd}").startswith("socket") for fd in os.listdir(folder))

        before = wait_for("its sockets", sockets)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(visit, range(3000)))
        run_short_load(member, "watch --watches 900 --seconds 0.1")
        for name in ("quorate_etcd_connections", "quorate_etcd_calls", "quorate_etcd_output_bytes", "etcd_debugging_mvcc_watcher_total"):
            wait_for(f"{name} to be 0", lambda: member.metric(name) == 0)
        wait_for("its sockets to be closed", lambda: sockets() <= before)


def tls_handshakes_run_on_workers_and_every_worker_reloads_the_certificate():
    with Cluster(1, flags=FLAGS, start=False) as cluster:
        member, ca, port = start_with_tls(cluster)
        context = ssl.create_default_context(cafile=ca.file)
        kept = []
        for count, name in enumerate(("first", "second"), 1):
            ca.issue(name, "server")
            for _ in range(3):
                kept.append(context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="localhost"))
                assert kept[-1].getpeercert()["subject"] == ((("commonName", name),),)
            wait_for("as many on each worker thread", lambda: connection_counts(member) == [0, count, count, count])


def sigterm_under_load_transfers_leadership_and_closes_every_connection():
    with Cluster(3, flags=(*FLAGS, "--election-timeout", "1500ms")) as cluster:  # An election would fail a write of the fill.
        leader = cluster.leader()
        connections = on_every_reactor(leader)
        for connection in connections:
            watch(connection)
        cluster.fill(8)
        download, holder, waiter = (connect(leader) for _ in range(3))
        assert post(download, "maintenance/snapshot").status == 200  # The response body is never read.
        assert "key" in call(holder, "lock/lock", name=KEY)
        waiter.request("POST", "/v3/lock/lock", json.dumps({"name": KEY}))
        load = bench(leader, "put --conns 12 --inflight 4 --seconds 600")
        try:
            wait_for("the load", lambda: leader.metric("quorate_revision") > 1000)
            leader.kill(signal.SIGTERM)
        finally:
            load.kill()
            load.wait()
        assert leader.process.returncode == 0
        assert all(b"etcdserver: server stopped" in connection.sock.makefile("rb").read() for connection in connections)
        assert cluster.leader() is not leader


if __name__ == "__main__":
    run([status_metrics_and_log_cover_all_threads, enabling_auth_takes_effect_on_all_threads_at_once,
         the_connection_limit_applies_to_all_threads_together, unread_responses_are_bounded_across_all_threads,
         short_lived_connections_leak_no_calls_watchers_or_sockets, a_connection_runs_on_the_main_thread_only_while_it_is_the_only_one,
         beside_a_single_worker_the_main_thread_serves_a_third_of_the_connections, zookeeper_and_consul_are_served_through_sockets_on_the_workers,
         tls_handshakes_run_on_workers_and_every_worker_reloads_the_certificate, sigterm_under_load_transfers_leadership_and_closes_every_connection])
