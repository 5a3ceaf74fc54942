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

from fleet import PATIENCE_SECONDS, Fleet, b64, free_ports, run, wait_for
from certificates import Ca, openssl
from cluster import ROOT
from daemons import patroni, running
from tenant import EDGES, NO_EDGES

API_SERVERS = {version: ROOT / f"build/kubernetes/{version}/bin/kube-apiserver" for version in ("1.20", "1.34")}
MAPS = "/api/v1/namespaces/default/configmaps"


@contextlib.contextmanager
def four_nodes():
    with Fleet(4, start=False, flags=("--election-timeout", "1s")) as fleet:
        for member, flags in zip(fleet.members, (NO_EDGES, NO_EDGES, EDGES, EDGES)):
            member.start(*flags)
        fleet.wait_healthy()
        yield fleet


def shake(fleet, name, meanwhile):
    """Moves the space from n1 to the three other nodes, then kills and restarts its leader. Calls `meanwhile` at each stage."""
    meanwhile("at-first")
    fleet.quorate("space", "update", name, "--on", "n2,n3,n4", "--copies", 3)
    meanwhile("moving")
    leader = fleet.node(fleet.wait_serving(name, ["n2", "n3", "n4"])["leader"])
    leader.kill()
    meanwhile("killed")
    leader.start()
    fleet.wait_serving(name)
    meanwhile("back")


@contextlib.contextmanager
def api_server(fleet, name, version):
    """Runs kube-apiserver on a new space, and yields a function that sends it a request."""
    folder, (store, port) = fleet.directory / name, free_ports(2)
    fleet.quorate("space", "create", name, "--on", "n1", "--listen", f":{store}")
    ca = Ca(folder, "ca")
    certificate, key = ca.issue("api")
    openssl("genrsa", "-out", str(folder / "signer.key"), "2048")
    (folder / "tokens.csv").write_text("admin,admin,1,system:masters\n")

    def ask(path, body=None):
        headers = {"Authorization": "Bearer admin", "Content-Type": "application/json"}
        request = urllib.request.Request(f"https://127.0.0.1:{port}{path}", body and json.dumps(body).encode(), headers)
        return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS, context=ssl.create_default_context(cafile=ca.file))
    with running([API_SERVERS[version], "--etcd-servers=" + ",".join(f"http://{node.host}:{store}" for node in fleet.members),
                  "--etcd-compaction-interval=5s", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={port}",
                  "--endpoint-reconciler-type=none", f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
                  f"--token-auth-file={folder}/tokens.csv", "--service-cluster-ip-range=10.0.0.0/24", "--service-account-issuer=https://localhost",
                  f"--service-account-key-file={folder}/signer.key", f"--service-account-signing-key-file={folder}/signer.key"],
                 folder / "kube-apiserver.log") as process:
        wait_for("the API server", lambda: ask("/readyz") and ask("/api/v1/namespaces/default"))
        yield ask
        process.kill()


def two_api_servers_in_separate_spaces_survive_moves_and_a_leader_crash():
    with four_nodes() as fleet, api_server(fleet, "old", "1.20") as old, api_server(fleet, "new", "1.34") as new:
        for space, ask in (("old", old), ("new", new)):
            def names():
                return [one["metadata"]["name"] for one in json.load(ask(MAPS))["items"]]

            def add(step):
                name = f"{space}-{step}"
                wait_for(name, lambda: name in names() or ask(MAPS, {"metadata": {"name": name}}))
                event = json.loads(watch.readline())
                assert (event["type"], event.get("object", {}).get("metadata", {}).get("name")) == ("ADDED", name), event
            with wait_for("a watch", lambda: ask(MAPS + "?watch=1")) as watch:
                shake(fleet, space, add)
            assert [name.partition("-")[0] for name in wait_for("the list", names)] == [space] * 4
        assert "kvs" not in fleet.call("kv/range", {"key": b64("/"), "range_end": b64("0")})


def patroni_keeps_its_primary_and_then_fails_over():
    with four_nodes() as fleet, contextlib.ExitStack() as first_runs:
        port, = free_ports(1)
        fleet.quorate("space", "create", "shop", "--on", "n1", "--listen-zookeeper", f":{port}")
        store = {"hosts": [f"{node.host}:{port}" for node in fleet.members]}
        first = first_runs.enter_context(patroni(fleet, "first", zookeeper=store))
        wait_for("a primary", lambda: first("CREATE TABLE t (step text)") == "")
        with patroni(fleet, "second", zookeeper=store) as second:
            def add(step):
                first(f"INSERT INTO t VALUES ('{step}')")
                wait_for("the copy", lambda: step in second("TABLE t"))
            shake(fleet, "shop", add)
            first_runs.close()
            wait_for("the second to take writes", lambda: second("INSERT INTO t VALUES ('second')") == "")


if __name__ == "__main__":
    if not all(path.exists() for path in (*API_SERVERS.values(), ROOT / "build/zookeeper/usr/bin/patroni", pathlib.Path("/usr/lib/postgresql"))):
        sys.exit(77)
    run([two_api_servers_in_separate_spaces_survive_moves_and_a_leader_crash, patroni_keeps_its_primary_and_then_fails_over])
