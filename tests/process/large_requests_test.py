#!/usr/bin/python3
"""Tests very large ranges, many large requests at once, and the reports about limits, with real clients."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import socket
import struct
import urllib.request

import grpc

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, CommandFailed, assert_growth_below, free_ports, run, wait_for
from harness.etcd.messages import rpc
from harness.spaces import SpacesCluster, b64

SECRETS = {"key": b"secret/", "range_end": b"secret0"}
PINS = "etcd_mvcc_db_open_read_transactions"


class Client:
    def __init__(self, address, *metadata, ca=None):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
        credentials = ca and grpc.ssl_channel_credentials(ca)
        self.channel = grpc.secure_channel(address, credentials, options) if ca else grpc.insecure_channel(address, options)
        self.metadata = list(metadata)

    def start(self, method, request):
        return self.channel.unary_unary(f"/etcdserverpb.{method}").future(request.SerializeToString(), PATIENCE_SECONDS, self.metadata)

    def fill(self, count, value, at_once=20):
        for first in range(0, count, at_once):
            for call in [self.start("KV/Put", rpc.PutRequest(key=b"secret/%05d" % number, value=value)) for number in range(first, first + at_once)]:
                call.result()

    def range(self, **options):
        return rpc.RangeResponse.FromString(self.start("KV/Range", rpc.RangeRequest(**SECRETS | options)).result())


def begin_request(address, path, body, **headers):
    """Sends a request, and reads nothing."""
    connection = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)
    connection.request("POST", path, json.dumps(body), headers)
    return contextlib.closing(connection)


def begin_list(member, **headers):
    return begin_request(member.etcd, "/v3/kv/range", {"key": b64("secret/"), "range_end": b64("secret0")}, **headers)


def page_of_144_mb_is_served_beside_stalled_readers_and_across_a_compaction():
    with SpacesCluster(1) as cluster, contextlib.ExitStack() as stack:
        member, value = cluster.members[0], os.urandom(200_000)
        client = Client(member.etcd)
        client.fill(720, value)
        before = member.resident_bytes(peak=True)
        stalled = [stack.enter_context(begin_list(member)).getresponse() for _ in range(8)]
        for options, keys in (({"limit": 10_000}, 720), ({"limit": 700, "min_mod_revision": 12}, 700)):
            page = client.range(**options)
            assert (len(page.kvs), page.count, page.more) == (keys, 720, keys < 720) and all(kv.value == value for kv in page.kvs)
        last = client.range(limit=1, sort_order=rpc.RangeRequest.DESCEND)
        assert [(kv.key, kv.value) for kv in last.kvs] == [(b"secret/00719", value)] and last.more
        assert_growth_below(100 << 20, before, member.resident_bytes(peak=True))

        cluster.etcdctl("del", "secret/", "--prefix")
        cluster.etcdctl("compact", "--physical", str(page.header.revision + 1))
        assert "compacted" in cluster.etcdctl("get", "secret/", "--prefix", "--rev", str(page.header.revision), check=False).stderr
        listed = json.load(stalled[0])
        assert (len(listed["kvs"]), listed["count"]) == (720, "720") and len({kv["value"] for kv in listed["kvs"]}) == 1
        stack.close()
        wait_for("the records to be removed", lambda: member.metric("etcd_debugging_mvcc_db_compaction_keys_total") == 720)
        assert member.metric(PINS) == 0


def space_with_users_and_tls_streams_across_a_compaction_also_without_a_replica():
    # If the replica's node seemed silent on a busy machine, the other node would give up its pinned revision.
    with SpacesCluster(2, start=False, flags=("--election-timeout", "3s")) as cluster:
        near, far = cluster.members
        ca, (port,) = Ca(cluster.directory / "tls", "ca"), free_ports(1)
        for member in (near, far):
            cluster.start_with_certificate(member, *ca.issue(member.name))
        cluster.wait_healthy()
        cluster.create("shop", "--on", "n1", "--listen", f":{port}")
        for path, body in (("user/add", {"name": "root", "password": "p"}), ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            cluster.call(f"auth/{path}", body, "shop")
        token = cluster.call("auth/authenticate", {"name": "root", "password": "p"}, "shop")["token"]
        secure = Client(f"{near.host}:{port}", ("token", token), ca=ca.file.read_bytes())
        grpc.channel_ready_future(secure.channel).result(PATIENCE_SECONDS)
        secure.fill(200, bytes(200_000))
        for client in (secure, Client(far.etcd, ("token", token), ("quorate-space", "shop"))):
            assert len(client.range().kvs) == 200

        headers = {"quorate-space": "shop", "Authorization": token}
        with begin_list(far, **headers) as connection:
            response = connection.getresponse()
            secure.fill(200, b"")
            secure.start("KV/Compact", rpc.CompactionRequest(revision=401)).result()
            listed = json.load(response)
            assert len(listed["kvs"]) == 200 and all(kv["value"] for kv in listed["kvs"])

        def space_bytes():
            return int(cluster.call("maintenance/status", headers=headers)["dbSizeInUse"])
        wait_for("the pin to end, and the records to be removed", lambda: space_bytes() < 1_000_000)

        secure.fill(200, bytes(200_000))
        with begin_list(far, **headers) as connection:
            response = connection.getresponse()
            near.kill()
            with contextlib.suppress(http.client.IncompleteRead):
                raise AssertionError(f"without a replica, the response ended normally after {len(response.read())} bytes")


def many_large_puts_at_once_are_all_accepted():
    with SpacesCluster(2) as cluster:
        for connections, prev_kv in ((1, False), (100, False), (1, True)):
            clients = [Client(cluster.members[0].etcd) for _ in range(connections)]
            clients[0].fill(100, b"small")
            puts = [rpc.PutRequest(key=b"secret/%05d" % number, value=bytes(1_000_000), prev_kv=prev_kv) for number in range(100)]
            calls = [clients[number % connections].start("KV/Put", put) for number, put in enumerate(puts)]
            assert {call.code() for call in calls} == {grpc.StatusCode.OK}, (connections, {call.details() for call in calls})


def consul_put(port, path, body):
    return urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}/v1/{path}", body, method="PUT"), timeout=PATIENCE_SECONDS).read()


def receives_whole_list(connection):
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        return len(connection.getresponse().read()) > 30_000_000
    return False


def unread_console_responses_count_by_their_real_size():
    port, = free_ports(1)
    with SpacesCluster(1, flags=("--listen-consul", f"127.0.0.1:{port}")) as cluster, contextlib.ExitStack() as stack:
        member = cluster.members[0]
        service = {"Name": "fat", "Tags": ["t" * 1000] * 100, "Checks": [{"TTL": "1h"}] * 300}
        wait_for("the service", lambda: consul_put(port, "agent/service/register", json.dumps(service).encode()) == b"")
        request = {"method": "GET", "target": "/v1/health/service/fat"}
        waiting = [stack.enter_context(begin_request(member.etcd, "/console/api/consul", request, **{"Content-Type": "application/json"}))
                   for _ in range(16)]
        wait_for("the limit to be reached", lambda: member.metric("quorate_etcd_output_bytes") > 200 << 20)
        urllib.request.urlopen(f"http://127.0.0.1:{port}/v1/health/service/fat").read()  # Its turn comes after all of theirs.
        assert member.metric("quorate_etcd_output_bytes") < (256 + 32) << 20
        with concurrent.futures.ThreadPoolExecutor(len(waiting)) as pool:
            complete = sum(pool.map(receives_whole_list, waiting))
        # On a slow machine, some have been disconnected by now for not reading.
        assert complete > 0 and complete + member.metric('quorate_limit_refusals_total{limit="unread-responses"}') == len(waiting)


def refusals_are_counted_and_logged_and_the_doctor_reports_those_that_repeat():
    consul, zookeeper = free_ports(2)

    def send_large_znode():
        with socket.create_connection(("127.0.0.1", zookeeper), PATIENCE_SECONDS) as connection:
            connection.sendall(struct.pack(">iiqiqi16x", 44, 0, 0, 30_000, 0, 16))
            connection.recv(100)
            connection.sendall(struct.pack(">i", 50_000_000))
            connection.recv(100)

    with SpacesCluster(1, flags=("--listen-consul", f"127.0.0.1:{consul}", "--listen-zookeeper", f"127.0.0.1:{zookeeper}")) as cluster:
        member, client = cluster.members[0], Client(cluster.members[0].etcd)
        cluster.create("shop")
        cases = [
            ("transaction-size", lambda: cluster.call("kv/txn", {"success": [{"requestRange": {"key": "AA=="}}] * 200}, "shop")),
            ("request-size", lambda: client.fill(1, bytes(1_700_000), at_once=1)),
            ("request-size", lambda: client.fill(1, bytes(3_000_000), at_once=1)),
            ("request-size", lambda: cluster.call("kv/put", {"key": "AA==", "value": "A" * 8_000_000})),
            ("request-size", lambda: consul_put(consul, "kv/k", bytes(600_000))),
            ("request-size", send_large_znode),
        ]
        for number, (limit, request) in enumerate(cases):
            name = f'quorate_limit_refusals_total{{limit="{limit}"}}'
            before = member.metric(name)
            with contextlib.suppress(CommandFailed, OSError, grpc.RpcError):
                request()
            assert member.metric(name) == before + 1, number
            wait_for("the log line", lambda: f"the limit {limit} refused 127." in member.log_text())
        report = wait_for("the finding", lambda: "refused clients 5 times" in (text := cluster.quorate("doctor", check=False).stdout) and text)
        assert "too many operations" not in report


def page_beyond_two_gib_has_fewer_keys_and_more():
    with SpacesCluster(1, flags=("--quota-backend-bytes", str(4 << 30))) as cluster:
        Client(cluster.members[0].etcd).fill(1500, bytes(1_500_000))
        assert "ask with a limit" in cluster.etcdctl("--command-timeout=5m", "get", "secret/", "--prefix", check=False).stderr
        page = Client(cluster.members[0].etcd).range(limit=10_000)
        assert (len(page.kvs), page.more, page.count) == (1431, True, 1500)
        assert_growth_below(1 << 30, 0, cluster.members[0].resident_bytes(peak=True))


if __name__ == "__main__":
    run([page_of_144_mb_is_served_beside_stalled_readers_and_across_a_compaction, many_large_puts_at_once_are_all_accepted,
         space_with_users_and_tls_streams_across_a_compaction_also_without_a_replica, unread_console_responses_count_by_their_real_size,
         refusals_are_counted_and_logged_and_the_doctor_reports_those_that_repeat], slow=[page_beyond_two_gib_has_fewer_keys_and_more])
