#!/usr/bin/python3
"""Tests `quorate top`, `disconnect` and `limit` with all three protocols, in `default` and in a space on another member."""
import concurrent.futures
import json
import signal
import subprocess
import uuid

import grpc

from callers import CallersCluster
from harness.cluster import PATIENCE_SECONDS, QUORATE, run, wait_for
from harness.etcd.messages import rpc
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, SecuredMember, Security


def row(top, table, **wanted):
    return next((one for one in top.get(table, []) if wanted.items() <= one.items()), {})


def top_names_callers_and_prefixes_and_disconnect_closes_their_connections():
    with CallersCluster() as cluster:
        for space in SPACES:
            with cluster.zookeeper(space) as session, cluster.zookeeper(space, "bob") as bystander, cluster.http() as watcher:
                watch = {"create_request": {"key": b64("/jobs/"), "range_end": b64("/jobs0")}}
                watcher.request("POST", "/v3/watch", json.dumps(watch), cluster.headers("bob", space))
                watcher.getresponse().readline()
                cluster.gateway("bob", space, "lease/grant", {"TTL": 600})
                session.call(zk.exists("/watched", True))

                def shows_all(space=space, session=session, bystander=bystander):
                    bystander.ok(zk.ping())
                    for _ in range(40):
                        cluster.gateway("ann", space, "kv/put", {"key": b64(f"/jobs/{uuid.uuid4()}/state")})
                        cluster.consul(space, "GET", "kv/config/a")
                        session.call(zk.exists("/znodes/a"))
                    top = json.loads(cluster.as_root("top", space, "--json"))
                    bob, ann = row(top, "callers", name="bob"), row(top, "callers", name="digest:ann")
                    return (row(top, "callers", name=cluster.consul_tokens[space]["AccessorID"]) and "watch_events" in bob
                            and all(one.get(name) == "1" for one in (bob, ann) for name in ("watches", "leases", "connections"))
                            and all(row(top, "prefixes", name=name) for name in ("/jobs/", "config/", "/znodes/"))
                            and row(top, "addresses", name="127.0.0.1", protocol="etcd"))
                wait_for("top to show the load", shows_all)
                for caller in ("bob", "digest:ann"):
                    assert cluster.as_root("disconnect", space, "--caller", caller) == "Connections closed: 1\n"
                assert session.rest() == []
                bystander.ok(zk.ping())

        assert "permission denied" in cluster.refusal("ann", "default", "traffic/top")
        assert "only root of the space default" in cluster.refusal("root", "tenant", "traffic/disconnect", {"space": "default", "caller": "ann"})
        assert "through the space default" in cluster.refusal("root", "tenant", "traffic/set-limit", {"space": "tenant"})
        assert {one["space"] for table in cluster.gateway("root", "tenant", "traffic/top").values() for one in table} == {"tenant"}
        assert not [name for name in ('"ann"', "/jobs/") if name in cluster.metrics(cluster.first)]
        cluster.members[1].kill()
        without_leader = subprocess.check_output([QUORATE, "top", "--data-dir", cluster.first.data_dir], text=True)
        assert "did not answer: n2" in without_leader and "\x1b" not in without_leader


def storage_view_and_doctor_name_the_prefix_whose_history_fills_the_quota():
    with CallersCluster("--quota-backend-bytes", "5000000") as cluster:
        for space in SPACES:
            for _ in range(8):
                cluster.gateway("ann", space, "kv/put", {"key": b64("/churn/a"), "value": b64("v" * 500_000)})
            cluster.consul(space, "PUT", "kv/vault/a", "v" * 1000)
            with cluster.zookeeper(space) as session:
                session.all_ok([zk.create("/many"), *(zk.create(f"/many/{number}", b"v" * 50) for number in range(2500))])
            top = json.loads(cluster.as_root("top", "--storage", space, "--json"))
            assert [(one["protocol"], one["name"]) for one in top["prefixes"][:3]] == [
                ("etcd", "/churn/"), ("zookeeper", "/many/"), ("consul", "vault/")]
            assert [int(top["prefixes"][0][name]) // 500_000 for name in ("stored_bytes", "history_bytes")] == [8, 7]
            assert int(top["prefixes"][1]["stored_bytes"]) > 2500 * 60
            wait_for("the doctor",
                     lambda space=space: f'in {space}, the etcd prefix "/churn/" uses 3.8 MiB' in cluster.as_root("doctor", check=False))


def limit_of_a_space_covers_all_protocols_and_spares_renewals():
    def check(space):
        lease = cluster.gateway("ann", space, "lease/grant", {"TTL": 600})["ID"]
        session_id = json.loads(cluster.consul(space, "PUT", "session/create", {"TTL": "600s"})[1])["ID"]
        cluster.as_root("limit", "set", space, "--bytes", "1")
        wait_for("a refusal", lambda: "too many requests" in cluster.refusal("ann", space, "kv/put", {"key": b64("/k" * 50)}))
        wait_for("429", lambda: cluster.consul(space, "PUT", "kv/k", "v" * 100)[0] == 429)
        assert "too many requests" in cluster.refusal("ann", space, "kv/put", {"key": b64("/refused")})
        assert cluster.gateway("ann", space, "lease/keepalive", {"ID": lease})["result"]["TTL"] == "600"
        for path, body in (("lease/revoke", {"ID": lease}), ("kv/compaction", {"revision": 1}), ("cluster/member/list", {}),
                           ("maintenance/alarm", {})):
            cluster.gateway("root", space, path, body)
        unlock, deletion = ({"KV": {"verb": verb, "Key": "k", "Session": session_id}} for verb in ("unlock", "delete-tree"))
        assert [cluster.consul(space, "PUT", "txn", body)[0] for body in ([unlock], [unlock, deletion])] == [409, 429]
        for verb in ("renew", "destroy"):
            assert cluster.consul(space, "PUT", f"session/{verb}/{session_id}")[0] == 200
        with cluster.zookeeper(space, timeout_ms=12_000) as session:
            session.all_ok([zk.create("/e", b"", zk.OPEN, zk.EPHEMERAL), zk.get_data("/e")])
        cluster.as_root("snapshot", "save", cluster.directory / f"{space}.snap")
        cluster.as_root("limit", "remove", space)
        wait_for("the limit to end", lambda: "count" not in cluster.gateway("ann", space, "kv/range", {"key": b64("/refused")}))
        assert cluster.logged("request over limit", space=space, protocol="zookeeper")

    with CallersCluster() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(check, SPACES))
        assert cluster.first.metric('quorate_limit_refusals_total{limit="rate"}') >= 4


def revoke_does_not_overtake_the_delayed_writes_of_its_connection():
    with CallersCluster() as cluster, cluster.channel() as channel:
        for space in SPACES:
            lease = int(cluster.gateway("ann", space, "lease/grant", {"TTL": 600})["ID"])
            cluster.as_root("limit", "set", space, "--caller", "ann", "--requests", "40", at=cluster.first)

            def start(method, request, space=space):
                call = channel.unary_unary(f"/etcdserverpb.{method}")
                return call.future(request.SerializeToString(), PATIENCE_SECONDS, list(cluster.headers("ann", space).items()))
            start("KV/Range", rpc.RangeRequest(key=b"/connect")).result()
            puts = [start("KV/Put", rpc.PutRequest(key=b"/k", lease=lease)) for _ in range(25)]
            start("Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=lease)).result()
            assert {put.code() for put in puts} - {grpc.StatusCode.RESOURCE_EXHAUSTED} == {grpc.StatusCode.OK}


def renewal_passes_the_stalled_writes_of_its_own_connection():
    with SpacesCluster(3) as cluster, grpc.insecure_channel(cluster.members[0].etcd) as channel:
        stalled = next(member for member in cluster.members[1:] if member is not cluster.leader())
        cluster.create("stalled", "--on", stalled.name)
        cluster.put("stalled", "k", "v")
        renewal = rpc.LeaseKeepAliveRequest(ID=int(cluster.call("lease/grant", {"TTL": 600})["ID"])).SerializeToString()
        stalled.process.send_signal(signal.SIGSTOP)
        put = rpc.PutRequest(key=b"k", value=b"v" * 1_000_000).SerializeToString()
        puts = [channel.unary_unary("/etcdserverpb.KV/Put").future(put, PATIENCE_SECONDS, [("quorate-space", "stalled")]) for _ in range(150)]
        for _ in range(50):
            assert list(channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")(iter([renewal]), PATIENCE_SECONDS))
        assert sum(put.done() for put in puts) < 75
        stalled.process.send_signal(signal.SIGCONT)


def certificate_names_the_caller_and_a_limit_can_only_report():
    with SecuredMember(Security(certificates=True, as_etcd=True)) as member:
        member.quorate("limit", "set", "tenant", "--caller", "root", "--bytes", "1", "--report-only")

        def reported():
            member.quorate("put", "k", "v" * 100, "--space", "tenant")
            return row(json.loads(member.quorate("top", "--json").stdout), "callers", name="root", space="tenant").get("limited")
        wait_for("the report", reported)
        assert r"a\x5cb" in member.quorate("limit", "set", "default", "--caller", r"a\b", "--bytes", "1").stdout
        member.quorate("limit", "remove", "default", "--caller", r"a\x5cb")
        for arguments, error in ((["set", "none", "--bytes", "1"], "none"), (["set", "tenant"], "--requests"),
                                 (["remove", "tenant"], "no such limit"),
                                 (["set", "tenant", "--bytes", "1", "--address", "host"], "IP address")):
            done = member.quorate("limit", *arguments, check=False)
            assert done.returncode != 0 and error in done.stderr, done


if __name__ == "__main__":
    run([top_names_callers_and_prefixes_and_disconnect_closes_their_connections,
         storage_view_and_doctor_name_the_prefix_whose_history_fills_the_quota, limit_of_a_space_covers_all_protocols_and_spares_renewals,
         revoke_does_not_overtake_the_delayed_writes_of_its_connection, renewal_passes_the_stalled_writes_of_its_own_connection,
         certificate_names_the_caller_and_a_limit_can_only_report])
