#!/usr/bin/python3
"""Runs kube-apiserver and Patroni, each with a space as its store, while the space's replicas move and a node dies.

Exits with status 77 (skipped) if they are not installed (tools/install-packages kubernetes databases zookeeper-users).
"""
import contextlib
import json
import pathlib
import ssl
import sys
import urllib.request

from harness.certificates import Ca, openssl
from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, run, wait_for
from harness.daemons import patroni, running
from harness.spaces import SpacesCluster, b64
from harness.space_client import NO_WORKERS, WITH_WORKERS

API_SERVERS = {version: ROOT / f"build/kubernetes/{version}/bin/kube-apiserver" for version in ("1.20", "1.34")}
MAPS = "/api/v1/namespaces/default/configmaps"


@contextlib.contextmanager
def four_nodes():
    with SpacesCluster(4, start=False, flags=("--election-timeout", "1s")) as cluster:
        for member, flags in zip(cluster.members, (NO_WORKERS, NO_WORKERS, WITH_WORKERS, WITH_WORKERS)):
            member.start(*flags)
        cluster.wait_healthy()
        yield cluster


def move_and_crash(cluster, name, at_each_stage):
    """Moves the space from n1 to the three other nodes, then kills and restarts its leader. Calls `at_each_stage` with the name of each stage."""
    at_each_stage("at-first")
    cluster.quorate("space", "update", name, "--on", "n2,n3,n4", "--copies", 3)
    at_each_stage("moving")
    leader = cluster.node(cluster.wait_serving(name, ["n2", "n3", "n4"])["leader"])
    leader.kill()
    at_each_stage("killed")
    leader.start()
    cluster.wait_serving(name)
    at_each_stage("back")


@contextlib.contextmanager
def api_server(cluster, name, version):
    """Runs kube-apiserver on a new space, and yields a function that sends it a request."""
    folder, (store, port) = cluster.directory / name, free_ports(2)
    cluster.quorate("space", "create", name, "--on", "n1", "--listen", f":{store}")
    ca = Ca(folder, "ca")
    certificate, key = ca.issue("api")
    openssl("genrsa", "-out", str(folder / "signer.key"), "2048")
    (folder / "tokens.csv").write_text("admin,admin,1,system:masters\n")

    def send(path, body=None):
        headers = {"Authorization": "Bearer admin", "Content-Type": "application/json"}
        request = urllib.request.Request(f"https://127.0.0.1:{port}{path}", body and json.dumps(body).encode(), headers)
        return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS, context=ssl.create_default_context(cafile=ca.file))
    with running([API_SERVERS[version], "--etcd-servers=" + ",".join(f"http://{node.host}:{store}" for node in cluster.members),
                  "--etcd-compaction-interval=5s", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={port}",
                  "--endpoint-reconciler-type=none", f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
                  f"--token-auth-file={folder}/tokens.csv", "--service-cluster-ip-range=10.0.0.0/24", "--service-account-issuer=https://localhost",
                  f"--service-account-key-file={folder}/signer.key", f"--service-account-signing-key-file={folder}/signer.key"],
                 folder / "kube-apiserver.log") as process:
        wait_for("the API server", lambda: send("/readyz") and send("/api/v1/namespaces/default"))
        yield send
        process.kill()


def two_api_servers_in_separate_spaces_survive_moves_and_a_leader_crash():
    with four_nodes() as cluster, api_server(cluster, "old", "1.20") as old, api_server(cluster, "new", "1.34") as new:
        for space, send in (("old", old), ("new", new)):
            def names():
                return [one["metadata"]["name"] for one in json.load(send(MAPS))["items"]]

            def add(step):
                name = f"{space}-{step}"
                wait_for(name, lambda: name in names() or send(MAPS, {"metadata": {"name": name}}))
                event = json.loads(watch.readline())
                assert (event["type"], event.get("object", {}).get("metadata", {}).get("name")) == ("ADDED", name), event
            with wait_for("a watch", lambda: send(MAPS + "?watch=1")) as watch:
                move_and_crash(cluster, space, add)
            assert [name.partition("-")[0] for name in wait_for("the list", names)] == [space] * 4
        assert "kvs" not in cluster.call("kv/range", {"key": b64("/"), "range_end": b64("0")})


def patroni_keeps_its_primary_and_then_fails_over():
    with four_nodes() as cluster, contextlib.ExitStack() as first_stack:
        port, = free_ports(1)
        cluster.quorate("space", "create", "shop", "--on", "n1", "--listen-zookeeper", f":{port}")
        store = {"hosts": [f"{node.host}:{port}" for node in cluster.members]}
        first = first_stack.enter_context(patroni(cluster, "first", zookeeper=store))
        wait_for("a primary", lambda: first("CREATE TABLE t (step text)") == "")
        with patroni(cluster, "second", zookeeper=store) as second:
            def add(step):
                first(f"INSERT INTO t VALUES ('{step}')")
                wait_for("the copy", lambda: step in second("TABLE t"))
            move_and_crash(cluster, "shop", add)
            first_stack.close()
            wait_for("the second to take writes", lambda: second("INSERT INTO t VALUES ('second')") == "")


if __name__ == "__main__":
    if not all(path.exists() for path in (*API_SERVERS.values(), ROOT / "build/zookeeper/usr/bin/patroni", pathlib.Path("/usr/lib/postgresql"))):
        sys.exit(77)
    run([two_api_servers_in_separate_spaces_survive_moves_and_a_leader_crash, patroni_keeps_its_primary_and_then_fails_over])
