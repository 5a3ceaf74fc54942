#!/usr/bin/env python3
"""Tests read replicas and reads with bounded staleness, through all three client protocols.

Usage: reads_test.py [case...]
"""
import concurrent.futures
import json
import signal
import time
import urllib.error
import urllib.request

from harness.cluster import PATIENCE_SECONDS, CommandFailed, free_ports, run, wait_for
from harness.sites import SitesCluster
from harness.spaces import b64
from harness.zookeeper import wire as zk

PATIENT = ("--election-timeout", "1s")
ON_WORKERS = ("--reactors", "1", "--home-connections", "0")


def consul(address, path, data=None):
    """Returns the response body, or None if the server has no answer that is fresh enough."""
    request = urllib.request.Request(f"http://{address}/v1/{path}", data, method="GET" if data is None else "PUT")
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
            return answer.read()
    except urllib.error.HTTPError as error:
        assert error.code == 500, error
        return None


def or_none(read, *arguments, **options):
    try:
        return read(*arguments, **options)
    except (CommandFailed, zk.Closed):
        return None


def create_tenant(cluster):
    """Returns a function that gives the addresses of ZooKeeper and Consul for a node and a space."""
    ports = free_ports(2)
    cluster.create("tenant", "--listen-zookeeper", f":{ports[0]}", "--listen-consul", f":{ports[1]}")
    return lambda node, space: (node.zookeeper, node.consul) if space == "default" else [f"{node.host}:{port}" for port in ports]


def write_everywhere(cluster, at, addresses, space, value):
    zookeeper, consul_port = addresses(at, space)
    cluster.put(space, "k", value, at)
    wait_for("Consul", lambda: consul(consul_port, "kv/k", value.encode()))
    with wait_for("ZooKeeper", lambda: zk.Connection(zookeeper)) as session:
        session.call(zk.create("/k"))
        session.ok(zk.set_data("/k", value.encode()))


def a_read_replica_serves_all_protocols_and_never_votes():
    with SitesCluster("aaa", flags=PATIENT) as cluster:
        addresses, voter = create_tenant(cluster), cluster.node("n1")
        replica, other = cluster.add("b", "read-replica", *ON_WORKERS), cluster.add("b", "read-replica")
        for space in ("default", "tenant"):
            zookeeper, consul_port = addresses(replica, space)
            write_everywhere(cluster, replica, addresses, space, "forwarded")
            watch = urllib.request.Request(f"http://{replica.etcd}/v3/watch", json.dumps({"create_request": {"key": b64("k")}}).encode(),
                                           {"quorate-space": space})
            with urllib.request.urlopen(watch, timeout=PATIENCE_SECONDS) as events, zk.Connection(zookeeper) as session:
                assert json.loads(events.readline())["result"]["created"]
                assert session.ok(zk.get_data("/k", True))[0] == b"forwarded"
                write_everywhere(cluster, voter, addresses, space, "current")
                assert cluster.read(replica, "k", space) == b64("current")
                assert consul(consul_port, "kv/k?raw") == b"current"
                assert json.loads(events.readline())["result"]["events"][0]["kv"]["value"] == b64("current")
                assert session.event().path == "/k"
            assert sorted(cluster.roles(space).values()) == ["follower", "follower", "leader", "read replica", "read replica"]
        cluster.wait_equal_hashes()
        cluster.quorate("snapshot", "save", cluster.directory / "all.snap", "--all-spaces", at=replica)
        assert "never votes" in cluster.quorate("member", "promote", replica.name, check=False).stderr
        # A slow sync or a late report of a member is a warning that passes.
        doctor = wait_for("no warning", lambda: "warning" not in (text := cluster.quorate("doctor", check=False).stdout) and text)
        assert "learner" not in doctor, doctor

        # A space that names its nodes gets only the read replicas among them.
        cluster.create("near", "--on", f"n1,n2,n3,{other.name}")
        cluster.wait_for_read_replica("near", other)
        assert cluster.nodes_of("near") == ["n1", "n2", "n3", other.name]

        # The voters need neither read replica, even with one of themselves down.
        replica.process.send_signal(signal.SIGSTOP)
        other.kill()
        cluster.node("n3").kill()
        for space in ("default", "tenant"):
            cluster.put(space, "k", "without them", voter)
        replica.process.send_signal(signal.SIGCONT)
        assert cluster.get("tenant", "k", replica) == "without them"


def an_ordinary_learner_still_refuses_current_reads_until_it_gets_a_role():
    with SitesCluster("a", flags=("--max-learners", "0")) as cluster:
        learner = cluster.add("a", "read-replica")
        assert "too many learner" in cluster.quorate("member", "add", "x", "--peer", "127.0.0.1:1", "--learner", check=False).stderr
        cluster.put("default", "k", "v")
        cluster.quorate("space", "node", learner.name, "--role", "regular")
        learner.kill()
        cluster.start(learner)
        wait_for("the flag to be ignored", lambda: "--role is ignored" in learner.log_text())
        wait_for("an ordinary learner", lambda: cluster.call("maintenance/status", at=learner).get("isLearner"))
        assert cluster.quorate("get", "k", "--max-staleness", "0s", at=learner).stdout == "k\nv\n"
        cluster.quorate("space", "node", learner.name, "--role", "read-replica")
        assert cluster.get("default", "k", learner) == "v"
        cluster.create("tenant")
        cluster.wait_for_read_replica("tenant", learner)
        cluster.quorate("member", "remove", learner.name, at=cluster.node("n1"))  # It needs no drain, and its role ends with it.
        wait_for("its replica to be dropped", lambda: cluster.nodes_of("tenant") == ["n1"])
        assert "too many learner" in cluster.quorate("member", "add", "n2", "--peer", "127.0.0.1:1", "--learner", check=False).stderr


def a_replica_that_is_cut_off_or_paused_never_exceeds_the_bound():
    with SitesCluster("aaa", flags=PATIENT) as cluster, concurrent.futures.ThreadPoolExecutor(32) as pool:
        addresses, voter = create_tenant(cluster), cluster.node("n1")
        plain, bounded = cluster.add("b", "read-replica", *ON_WORKERS), cluster.add("b", "read-replica", "--max-staleness", "1s")
        spaces = ("default", "tenant")
        stale_txn = json.dumps([{"KV": {"Verb": "get", "Key": "k"}}]).encode()

        def read_within_a_second():
            """Returns the value of each kind of bounded read, or None where it failed."""
            def through_txn(space):
                ranges = [{"request_range": {"key": b64("k"), "serializable": True}}]
                return cluster.call("kv/txn", {"success": ranges}, space, bounded)["responses"][0]["response_range"]["kvs"][0]["value"]

            def encoded(value):
                return value and b64(value.decode())

            reads = []
            for space in spaces:
                reads += [lambda space=space: cluster.read(plain, "k", space, "1s", serializable=True),
                          lambda space=space: cluster.read(bounded, "k", space, serializable=True),
                          lambda space=space: cluster.read(bounded, "k", space, "1h", serializable=True),  # The tighter bound counts.
                          lambda space=space: through_txn(space),
                          lambda space=space: encoded(consul(addresses(plain, space)[1], "kv/k?raw&max_stale=1s")),
                          lambda space=space: encoded(consul(addresses(bounded, space)[1], "kv/k?raw&stale")),
                          lambda space=space: (found := consul(addresses(bounded, space)[1], "txn?stale", stale_txn))
                          and json.loads(found)["Results"][0]["KV"]["Value"],
                          lambda space=space: encoded(sessions[space].ok(zk.get_data("/k"))[0])]
            return set(pool.map(or_none, reads))

        def write_and_let_the_bound_pass(value):
            for space in spaces:
                write_everywhere(cluster, voter, addresses, space, value)
            time.sleep(1)

        write_and_let_the_bound_pass("first")
        sessions = {space: wait_for("ZooKeeper", lambda: zk.Connection(addresses(bounded, space)[0])) for space in spaces}
        assert read_within_a_second() == {b64("first")}
        local = 'quorate_bounded_reads_total{waited="false"}'
        for node in (plain, bounded):
            wait_for("a read that needs no message", lambda: read_within_a_second() and node.metric(local))

        for node in (plain, bounded):
            node.process.send_signal(signal.SIGSTOP)
        write_and_let_the_bound_pass("second")
        answers = pool.submit(read_within_a_second)
        for node in (plain, bounded):
            node.process.send_signal(signal.SIGCONT)
        assert answers.result() <= {b64("second"), None}, answers.result()

        wait_for("the replicas to catch up", lambda: all(cluster.get(space, "k", node) for space in spaces for node in (plain, bounded)))
        sessions = {space: wait_for("ZooKeeper", lambda: zk.Connection(addresses(bounded, space)[0])) for space in spaces}
        assert read_within_a_second() == {b64("second")}
        cluster.cut("b")
        write_and_let_the_bound_pass("third")
        linearizable = pool.submit(or_none, cluster.read, plain, "k", bound="1h")  # A bound never weakens such a read.
        assert read_within_a_second() == {None} and linearizable.result() is None
        waited = 'quorate_bounded_reads_total{waited="true"}'
        wait_for("bounded reads to fail without waiting for a barrier", lambda: (
            before := [node.metric(waited) for node in (plain, bounded)]) and read_within_a_second() == {None}
            and before == [node.metric(waited) for node in (plain, bounded)])
        for space in spaces:
            assert cluster.read(plain, "k", space, serializable=True) == cluster.read(plain, "k", space, "1h", serializable=True) == b64("second")
            assert consul(addresses(plain, space)[1], "kv/k?raw&stale") == b"second"
        assert "takes one duration" in str(pool.submit(cluster.read, plain, "k", bound="soon", serializable=True).exception())


def a_bounded_read_waits_for_the_transaction_that_locks_its_key():
    with SitesCluster("a") as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.create("tenant")
        replica = cluster.add("b", "read-replica")
        cluster.put("tenant", "k", "before")
        begun = cluster.call("dtx/begin", {"databases": ["orders"], "limit_ms": 60_000})
        part = {"space": "tenant", "success": [{"request_put": {"key": b64("k"), "value": b64("after")}}]}
        wait_for("a vote", lambda: cluster.call("dtx/prepare", {"id": begun["id"], "parts": [part]}))
        cluster.get("tenant", "other", replica)  # The replica now has the intent lock.
        cluster.call("dtx/decide", {"id": begun["id"]})
        waiting = pool.submit(cluster.read, replica, "k", "tenant", "1h", serializable=True)
        cluster.call("dtx/finish", {"id": begun["id"], "spaces": ["tenant"]})
        assert waiting.result() == b64("after")


if __name__ == "__main__":
    run([a_read_replica_serves_all_protocols_and_never_votes, an_ordinary_learner_still_refuses_current_reads_until_it_gets_a_role,
         a_replica_that_is_cut_off_or_paused_never_exceeds_the_bound, a_bounded_read_waits_for_the_transaction_that_locks_its_key])
