#!/usr/bin/python3
"""Checks that a member answers the requests in flight before it stops, on every protocol and in every space.

Usage: drain_test.py [case...]
"""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import signal
import socket
import subprocess

import grpc

from harness.cluster import PATIENCE_SECONDS, free_ports, run, wait_for
from harness.drain import begin_request, is_closed
from harness.etcd.messages import rpc
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire

NO_LIMIT = ("--drain-timeout", "1h")
STEADY = ("--election-timeout", "2s")  # An election fails the writes in flight, and so does a leadership transfer that takes this long.
WORKERS = ("--reactors", "2", "--home-connections", "0")


def put_with_grpc(address, space, name, acknowledged):
    with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
        put = channel.unary_unary("/etcdserverpb.KV/Put", rpc.PutRequest.SerializeToString)
        for key in (f"{name}-{number}" for number in itertools.count()):
            put(rpc.PutRequest(key=key.encode()), timeout=PATIENCE_SECONDS, metadata=[("quorate-space", space)])
            acknowledged.append(key)
            yield


def put_with_http(address, request, name, acknowledged):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
        for key in (f"{name}-{number}" for number in itertools.count()):
            connection.request(*request(key))
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200, body
            acknowledged.append(key)
            yield


def gateway_put(space):
    return lambda key: ("POST", "/v3/kv/put", json.dumps({"key": b64(key)}), {"quorate-space": space})


def consul_put(key):
    return "PUT", f"/v1/kv/{key}", "x"


def create_znodes(address, name, acknowledged):
    with wire.Connection(address) as client:
        for key in (f"{name}-{number}" for number in itertools.count()):
            client.ok(wire.create("/" + key))
            acknowledged.append(key)
            yield


def get(address, path):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read(), response.headers


def stored_keys(cluster, space, zookeeper, consul):
    with wire.Connection(zookeeper) as client:
        client.ok(wire.sync())
        znodes = set(client.ok(wire.get_children("/"))) - {"zookeeper"}
    keys = cluster.quorate("get", "w", "--prefix", "--keys-only", "--space", space).stdout.split()
    return {*znodes, *keys, *json.loads(get(consul, "/v1/kv/w?keys")[1])}


@contextlib.contextmanager
def cluster_with_spaces(*flags):
    """Yields a cluster, and the ZooKeeper and Consul addresses of each space on n1. Only "far" has no replica there."""
    with SpacesCluster(3, start=False, flags=(*NO_LIMIT, *flags)) as cluster:
        addresses = {"default": [f"127.0.0.1:{port}" for port in free_ports(2)]}
        cluster.own_ports = ("--listen-zookeeper", addresses["default"][0], "--listen-consul", addresses["default"][1])
        for member in cluster.members:
            member.start(*(cluster.own_ports if member.name == "n1" else ()))
        cluster.wait_healthy()
        for space, nodes in ("near", "n1,n2,n3"), ("far", "n2"):
            zookeeper, consul = free_ports(2)
            cluster.create(space, "--on", nodes, "--listen-zookeeper", f":{zookeeper}", "--listen-consul", f":{consul}")
            addresses[space] = [f"127.0.0.1:{zookeeper}", f"127.0.0.1:{consul}"]
        for space, (_, consul) in addresses.items():
            wait_for(f"the ports of {space}", lambda: get(consul, "/v1/kv/none")[0] == 404)
        yield cluster, addresses


def check_writes_during_sigterm(*flags):
    with cluster_with_spaces(*STEADY, *flags) as (cluster, addresses), concurrent.futures.ThreadPoolExecutor(64) as pool:
        stopping, other, _ = cluster.members
        cluster.create("only-here", "--on", "n1")
        writers, finished = [], False

        def write_until_finished(steps):
            for _ in steps:
                if finished:
                    return

        def start(space, writer, *arguments):
            acknowledged = []
            writers.append((space, acknowledged, pool.submit(write_until_finished, writer(*arguments, f"w{len(writers)}", acknowledged))))

        try:
            for (space, (zookeeper, consul)), _ in itertools.product(addresses.items(), range(2)):
                start(space, put_with_grpc, stopping.etcd, space)
                start(space, put_with_http, stopping.etcd, gateway_put(space))
                start(space, put_with_http, consul, consul_put)
                start(space, create_znodes, zookeeper)
            direct = list(writers)
            for _ in range(4):
                start("only-here", put_with_grpc, other.etcd, "only-here")
            wait_for("every client to write", lambda: all(len(keys) > 3 or done.done() and done.result() for _, keys, done in writers))
            stopping.kill(signal.SIGTERM)
            assert stopping.process.returncode == 0
            for _, _, done in direct:
                assert isinstance(done.exception(), (OSError, grpc.RpcError)), done.exception()
        finally:
            finished = True
        stopping.start(*cluster.own_ports)
        for _, _, done in writers[len(direct):]:  # n2 keeps their writes until the only replica is back.
            done.result()
        cluster.wait_healthy()
        for space, (zookeeper, consul) in addresses.items():
            expected = {key for of, acknowledged, _ in direct if of == space for key in acknowledged}
            stored = wait_for(f"the keys of {space}", lambda: stored_keys(cluster, space, zookeeper, consul))
            assert stored == expected, f"{space}: unanswered {stored - expected}, lost {expected - stored}"


def every_write_that_takes_effect_during_sigterm_is_answered():
    check_writes_during_sigterm("--reactors", "0")


def worker_threads_answer_their_writes_too():
    check_writes_during_sigterm(*WORKERS)


def requests_that_wait_indefinitely_end_at_once_and_keep_sessions_and_locks():
    with cluster_with_spaces(*WORKERS) as (cluster, addresses), contextlib.ExitStack() as stack:
        stopping, other, _ = cluster.members

        def send(address, *request):
            connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)))
            connection.request(*request)
            return connection

        channel = stack.enter_context(grpc.insecure_channel(stopping.etcd))
        watch = channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
        watches, queries, sessions = [], [], []
        for space, (zookeeper, consul) in addresses.items():
            watches.append(watch(iter([rpc.WatchRequest(create_request={"key": b"k"})]), metadata=[("quorate-space", space)]))
            assert next(watches[-1]).created
            assert send(consul, *consul_put("k")).getresponse().status == 200
            queries.append(send(consul, "GET", f"/v1/kv/k?wait=10m&index={get(consul, '/v1/kv/k')[2]['X-Consul-Index']}"))
            sessions.append(stack.enter_context(wire.Connection(zookeeper)))
            sessions[-1].ok(wire.create("/mine", b"", wire.OPEN, wire.EPHEMERAL))
        lock = json.dumps({"name": "held", "ttl_ms": 3_600_000})
        held = send(stopping.etcd, "POST", "/v3/locks/hold", lock).getresponse()
        assert b"token" in held.readline()
        stack.enter_context(socket.create_connection(stopping.etcd.split(":")))  # This client never says anything.

        stopping.kill(signal.SIGTERM)
        for stream in watches:
            assert (stream.code(), stream.details()) == (grpc.StatusCode.UNAVAILABLE, "etcdserver: server stopped")
        for query in queries:
            assert json.load(query.getresponse())[0]["Key"] == "k"
        assert b"etcdserver: server stopped" in held.read()
        assert "held" in cluster.quorate("locks", "ls", at=other).stdout
        stopping.start(*cluster.own_ports)
        cluster.wait_healthy()
        for zookeeper, _ in addresses.values():
            with wait_for("a ZooKeeper session", lambda: wire.Connection(zookeeper)) as client:
                client.ok(wire.exists("/mine"))


def member_refuses_new_connections_but_waits_for_each_begun_request():
    with cluster_with_spaces(*WORKERS) as (cluster, addresses):
        stopping, body = cluster.members[0], json.dumps({"key": b64("k")}).encode()
        clients = []
        for space, (_, consul) in addresses.items():
            clients.append(begin_request(stopping.etcd, f"POST /v3/kv/put HTTP/1.1\r\nquorate-space: {space}", len(body)))
            clients.append(begin_request(consul, "PUT /v1/kv/k HTTP/1.1", len(body)))
        stopping.process.terminate()
        for address in stopping.etcd, *itertools.chain(*addresses.values()):
            wait_for(f"{address} to close", lambda: is_closed(address))
        for client in clients:
            with client, client.makefile("rb") as response:
                client.sendall(body)
                assert response.read().startswith(b"HTTP/1.1 200 ")
        assert stopping.process.wait(timeout=PATIENCE_SECONDS) == 0


def zookeeper_client_that_reads_late_and_pings_gets_its_whole_response():
    with cluster_with_spaces() as (cluster, addresses):
        stopping, value = cluster.members[0], b"x" * 900_000
        for space, (zookeeper, _) in addresses.items():  # One at a time, because any slow client keeps the member running.
            with wait_for("a ZooKeeper session", lambda: wire.Connection(zookeeper)) as client:
                client.ok(wire.create("/large", value))
                client.send(wire.get_data("/large"))
                client.input.peek(1)
                stopping.process.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    stopping.process.wait(timeout=1.5)
                client.send(wire.ping())
                assert client.reply().value[0] == value, space
            assert stopping.process.wait(timeout=PATIENCE_SECONDS) == 0
            stopping.start(*cluster.own_ports)
            cluster.wait_healthy()


def unfinished_request_delays_the_stop_only_until_the_time_limit():
    with SpacesCluster(1, flags=("--drain-timeout", "500ms")) as cluster:
        member, = cluster.members
        with begin_request(member.etcd, "POST /v3/kv/put HTTP/1.1", 100):
            member.kill(signal.SIGTERM)
        assert member.process.returncode == 0 and "--drain-timeout has passed" in member.log_text()


if __name__ == "__main__":
    run([every_write_that_takes_effect_during_sigterm_is_answered, worker_threads_answer_their_writes_too,
         requests_that_wait_indefinitely_end_at_once_and_keep_sessions_and_locks, member_refuses_new_connections_but_waits_for_each_begun_request,
         zookeeper_client_that_reads_late_and_pings_gets_its_whole_response, unfinished_request_delays_the_stop_only_until_the_time_limit])
