#!/usr/bin/python3
"""Tests that a frozen, delayed or limited client harms no other, and that Quorate's own commands work under a limit."""
import json
import os
import pathlib
import signal
import subprocess
import sys
import urllib.request

import grpc
from kazoo.client import KazooClient

from callers import PASSWORD, CallersCluster
from harness.cluster import PATIENCE_SECONDS, QUORATE, run, wait_for
from harness.etcd.messages import rpc
from harness.failing_calls import Faults
from harness.spaces import b64
from harness.zookeeper import wire as zk
from secured import SPACES

LOGIN = ("--user", f"root:{PASSWORD}")


def frozen_client_delays_no_other_connection_of_its_caller():
    cluster, faults = CallersCluster(), Faults()
    cluster.members[1].own_variables = faults.environment
    with cluster:
        for space in SPACES:
            command = [sys.executable, pathlib.Path(__file__).with_name("freezing_client.py"), cluster.first.etcd,
                       json.dumps(cluster.headers("ann", space))]
            lease = cluster.gateway("ann", space, "lease/grant", {"TTL": 600})["ID"]
            lock = cluster.gateway("ann", space, "lock/lock", {"name": b64("/lock"), "lease": lease})
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
                assert client.stdout.readline() == "ready\n"
                faults.block("sync", "/wal/", 900)
                print(file=client.stdin, flush=True)
                os.waitid(os.P_PID, client.pid, os.WSTOPPED)
                faults.heal()
                try:
                    for path, body in (("lock/unlock", {"key": lock["key"]}), ("kv/deleterange", {"key": b64("/none")}),
                                       ("kv/range", {"key": b64("/small")}), ("kv/put", {"key": b64("/other"), "value": b64("v" * 500_000)}),
                                       ("lease/revoke", {"ID": lease})):
                        cluster.gateway("ann", space, path, body)
                    assert "kvs" not in cluster.gateway("ann", space, "kv/range", {"key": b64("/last")}), "it has overtaken its transactions"
                finally:
                    client.send_signal(signal.SIGCONT)
            assert client.returncode == 0


def lock_does_not_overtake_the_unlock_before_it():
    with CallersCluster() as cluster, cluster.channel() as channel:
        for space in SPACES:
            def start(method, request, space=space):
                return channel.unary_unary(method).future(request, PATIENCE_SECONDS, list(cluster.headers("ann", space).items()))

            # The harness has no messages of the lock service. These have the same fields.
            lease = int(cluster.gateway("ann", space, "lease/grant", {"TTL": 600})["ID"])
            lock = rpc.RangeRequest(key=b"/lock").SerializeToString() + rpc.LeaseGrantRequest(ID=lease).SerializeToString()
            unlock = rpc.RangeRequest(key=b"/lock/%x" % lease).SerializeToString()
            start("/v3lockpb.Lock/Lock", lock).result()

            cluster.as_root("limit", "set", space, "--caller", "ann", "--requests", "20", at=cluster.first)
            puts = [start("/etcdserverpb.KV/Put", rpc.PutRequest(key=b"/k").SerializeToString()) for _ in range(10)]
            calls = [start("/v3lockpb.Lock/Unlock", unlock), start("/v3lockpb.Lock/Lock", lock)]
            assert {call.code() for call in puts + calls} == {grpc.StatusCode.OK}
            assert cluster.gateway("root", space, "kv/range", {"key": b64("/lock/"), "range_end": b64("/lock0")})["count"] == "1"


def behind_a_backlog_a_frozen_session_ends_and_a_live_one_loses_no_write():
    with CallersCluster("--election-timeout", "3s") as cluster:  # A node closes the connections that it relays to a silent node.
        # A ZooKeeper connection is served where its space is. Only the node that takes the command enforces the limit at once.
        for space, node in zip(SPACES, cluster.members):
            cluster.as_root("limit", "set", space, "--address", "127.0.0.1", "--requests", "50", at=node)
        live = [KazooClient(f"127.0.0.1:{cluster.ports['zookeeper', space]}", timeout=4) for space in SPACES]
        frozen = [cluster.zookeeper(space, timeout_ms=4_000) for space in SPACES]
        state_changes, results = [], []
        for client, session in zip(live, frozen):
            client.start(PATIENCE_SECONDS)
            client.add_listener(state_changes.append)
            session.all_ok([zk.create("/frozen", b"", zk.OPEN, zk.EPHEMERAL), zk.create("/count")])
        for client, session in zip(live, frozen):
            session.send(*[zk.set_data("/count")] * 3_000)
            results += [client.create_async(f"/live{number}") for number in range(400)]

        assert all(result.get(timeout=PATIENCE_SECONDS) for result in results) and not state_changes
        for client in live:
            wait_for("the frozen session to end", lambda client=client: not client.exists("/frozen"))
            assert client.exists("/count").version < 1_000
            client.stop()


def probes_pass_a_limit_and_commands_wait_for_it():
    with CallersCluster() as cluster:
        space = "default"
        for number in range(40):
            cluster.gateway("ann", space, "kv/put", {"key": b64(f"/app/{number}"), "value": b64("v" * 500)})
        revision = cluster.gateway("ann", space, "kv/deleterange", {"key": b64("/app/"), "range_end": b64("/app0")})["header"]["revision"]
        assert "matches no recent client" in cluster.quorate("limit", "set", space, "--caller", "nobody", "--bytes", "1", *LOGIN).stderr
        cluster.as_root("limit", "set", space, "--requests", "5")
        assert "This replaces a limit of 5 requests and any number of bytes" in cluster.as_root("limit", "set", space, "--bytes", "20KiB")

        def use_up_the_limit():
            wait_for("a large write", lambda: cluster.gateway("ann", space, "kv/put", {"key": b64("/large"), "value": b64("v" * 80_000)}))

        use_up_the_limit()
        cluster.etcdctl("endpoint", "health", *LOGIN, endpoints=cluster.first.etcd)
        for url in (f"{cluster.first.etcd}/health", f"{cluster.first.etcd}/readyz", f"{cluster.first.etcd}/livez"):
            assert urllib.request.urlopen(f"http://{url}", timeout=PATIENCE_SECONDS).status == 200
        assert cluster.consul(space, "GET", "status/leader")[0] == 200

        undo = ["undo", "/app/", "--prefix", "--to-revision", str(int(revision) - 1), "--yes", "--data-dir", cluster.first.data_dir]
        run_locked = ["locks", "run", "/job", "--endpoints", cluster.first.etcd, *LOGIN, "--", "true"]
        for arguments in (undo, run_locked):
            use_up_the_limit()
            done = subprocess.run([QUORATE, *arguments], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode == 0 and "so this command waits" in done.stderr, done
        cluster.as_root("limit", "remove", space)
        keys = {"key": b64("/app/"), "range_end": b64("/app0"), "count_only": True}
        assert wait_for("the limit to end", lambda: cluster.gateway("ann", space, "kv/range", keys))["count"] == "40"


if __name__ == "__main__":
    run([frozen_client_delays_no_other_connection_of_its_caller, lock_does_not_overtake_the_unlock_before_it,
         behind_a_backlog_a_frozen_session_ends_and_a_live_one_loses_no_write, probes_pass_a_limit_and_commands_wait_for_it])
