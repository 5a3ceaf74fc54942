#!/usr/bin/env python3
"""Checks that a client that reads no responses, or a name server that hangs, costs a node neither its memory nor its main thread."""
import json
import os
import socket
import urllib.request

from harness import http2
from harness.changing_names import Names
from harness.cluster import PATIENCE_SECONDS, free_ports, run, wait_for
from harness.spaces import SpacesCluster
from harness.zookeeper import wire as zk

HELD_BYTES_MAX = 32 << 20  # Twice the limit of one connection.


def check_unread_responses_are_bounded(cluster, path, body, count, round_trip):
    """Sends `count` requests to n1, and reads the responses only later.

    `round_trip` makes one such request on another connection, so it returns after the requests that n1 has started.
    """
    member = cluster.members[0]
    with socket.create_connection(member.etcd.split(":"), PATIENCE_SECONDS) as connection:
        requests = (http2.post(2 * index + 1, path, "application/json", json.dumps(body).encode(), member.etcd) for index in range(count))
        connection.sendall(http2.PREFACE + http2.EMPTY_SETTINGS + b"".join(requests))
        wait_for("the first responses", lambda: member.metric("quorate_etcd_output_bytes") > 8 << 20)
        round_trip()
        held = member.metric("quorate_etcd_output_bytes")
        assert held <= HELD_BYTES_MAX, held
        sizes = http2.read_body_sizes(connection, count)
        assert len(set(sizes)) == 1 and sizes[0] > 256 << 10, sizes
    wait_for("the responses to be released", lambda: member.metric("quorate_etcd_output_bytes") == 0)


def unread_console_responses_are_bounded():
    port, = free_ports(1)
    with SpacesCluster(2) as cluster:
        cluster.create("shop", "--on", "n2", "--listen-zookeeper", f":{port}")
        with wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{port}")) as session:
            session.ok(zk.create("/large", bytes(1_000_000)))
        body = {"space": "shop", "path": "/large"}

        def read():
            url = f"http://{cluster.members[0].etcd}/console/api/znodes/get"
            with urllib.request.urlopen(url, json.dumps(body).encode(), PATIENCE_SECONDS) as response:
                assert len(json.load(response)["data"]) > 1_000_000
        check_unread_responses_are_bounded(cluster, "/console/api/znodes/get", body, 50, read)


def unread_backup_chunks_are_bounded():
    with SpacesCluster(2) as cluster:
        cluster.create("shop", "--on", "n2")
        cluster.put("shop", "large", os.urandom(400_000).hex())
        cluster.quorate("space", "delete", "shop", "--confirm", "shop")
        body = {"part": wait_for("its file", lambda: cluster.call("backups/deleted").get("parts"))[0]}
        check_unread_responses_are_bounded(cluster, "/v3/backups/read", body, 200, lambda: cluster.call("backups/read", body))


def a_node_serves_while_it_looks_up_the_host_of_a_port():
    slow, missing, removed = free_ports(3)
    with SpacesCluster(1, start=False) as cluster:
        member, names = cluster.members[0], Names(cluster.directory)
        member.own_variables = names.environment
        member.start()
        cluster.wait_healthy()
        names.hang("slow.test")
        names.hang("removed.test")
        cluster.create("shop", "--listen", f"slow.test:{slow},missing.test:{missing},removed.test:{removed}")
        cluster.put("shop", "key", "value")
        wait_for("three failing ports", lambda: member.metric("quorate_spaces_ports_failing") == 3)
        assert f"slow.test:{slow}: the name server has not answered" in member.log.read_text()
        for problem in (f"missing.test:{missing}: the name does not resolve", f"removed.test:{removed}: the name server has not answered",
                        f"slow.test:{slow}: the name server has not answered"):
            wait_for(f"the doctor to report {problem}", lambda: problem in cluster.quorate("doctor", check=False).stdout)

        names.set("slow.test", "127.0.0.2")
        names.set("missing.test", "127.0.0.3")
        for address in (f"127.0.0.2:{slow}", f"127.0.0.3:{missing}"):
            wait_for("the port", lambda: cluster.etcdctl("get", "key", endpoints=address).stdout == "key\nvalue\n")
        assert member.metric("quorate_spaces_ports_failing") == 1
        wait_for("its URL", lambda: f"http://slow.test:{slow}" in cluster.call("cluster/member/list", space="shop")["members"][0]["clientURLs"])

        cluster.quorate("space", "update", "shop", "--listen", f"slow.test:{slow}")
        wait_for("the port to be removed", lambda: member.metric("quorate_spaces_ports_failing") == 0)
        tasks = f"/proc/{member.process.pid}/task"
        threads = set(os.listdir(tasks))
        names.set("removed.test", "127.0.0.4")  # The lookup ends after its port was removed.
        # The lookup's thread posts its result to the main thread before it exits, so the next request runs after that result.
        wait_for("the lookup's thread to exit", lambda: threads - set(os.listdir(tasks)))
        assert cluster.get("shop", "key") == "value"
        with socket.socket() as probe:
            assert probe.connect_ex(("127.0.0.4", removed)) != 0


run([unread_console_responses_are_bounded, unread_backup_chunks_are_bounded, a_node_serves_while_it_looks_up_the_host_of_a_port])
