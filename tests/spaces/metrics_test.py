#!/usr/bin/python3
"""Tests that /metrics and the status page count the requests of every space and protocol, and what a space's own port reveals.

n2 serves its clients on worker threads. The spaces have their only replica on n1 unless a test says otherwise.
"""
import contextlib
import functools
import json
import re
import signal
import ssl
import urllib.error
import urllib.request

import consul
import grpc
from kazoo.client import KazooClient

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.space_client import SpaceClient, initialize_space, open_watch, refused, three_nodes

ZOOKEEPER, CONSUL, ONLY_DEFAULT = free_ports(3)


def fetch(url, context=None, **headers):
    try:
        with urllib.request.urlopen(urllib.request.Request(url, headers=headers), timeout=PATIENCE_SECONDS, context=context) as answer:
            return answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code


def total(page, name, **labels):
    """Sums the samples that have all `labels`. Returns None if there is none."""
    values = [float(value) for has, value in re.findall(rf"^{name}(\{{.*\}})? (\S+)$", page, re.MULTILINE)
              if all(f'{label}="{wanted}"' in has for label, wanted in labels.items())]
    return sum(values) if values else None


def per_node(name="quorate_requests_total", **labels):
    return [total(cluster.metrics(node), name, **labels) or 0 for node in cluster.members]


def plotted(node, space=None):
    return json.loads(fetch(f"http://{node.admin}/status.json" + (f"?space={space}" if space else "")))["seconds"]


def create(name, *flags, on="n1"):
    """Creates a space with one new port for each of `flags`, and returns the ports."""
    ports = free_ports(len(flags))
    cluster.create(name, "--on", on, *(f"{flag}=:{port}" for flag, port in zip(flags, ports)))
    wait_for("its level", lambda: cluster.call("maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE"}, name))
    return ports


def etcd_requests_are_counted_once_on_the_node_that_received_them():
    create("counted")
    for space in ("counted", "default"):
        before = {kind: per_node(space=space, protocol="etcd", kind=kind) for kind in ("write", "read")}
        for times, node in enumerate(cluster.members, 1):
            client = SpaceClient(node.etcd, space)
            for _ in range(times):
                client.call("KV/Put", key=b"k")
                cluster.call("kv/put", {"key": b64("k")}, space, node)
                client.call("KV/Range", key=b"k", serializable=True)
                client.call("KV/Range", key=b"k")
                cluster.call("kv/range", {"key": b64("k")}, space, node)
            assert node.healthy()  # A probe is no request.
        for kind, wanted in (("write", [2, 4, 6]), ("read", [3, 6, 9])):
            assert [now - then for now, then in zip(per_node(space=space, protocol="etcd", kind=kind), before[kind])] == wanted, (space, kind)
    assert per_node("quorate_request_duration_seconds_count", space="counted") == [5, 10, 15]
    refused("lease not found", SpaceClient(n2.etcd, "counted").call, "KV/Put", key=b"k", lease=7)
    refused("lease not found", cluster.call, "kv/put", {"key": b64("k"), "lease": 7}, "counted", n3)
    assert per_node("quorate_requests_failed_total", space="counted") == [0, 1, 1]

    lease = cluster.call("lease/grant", {"TTL": 600}, "counted", n1)["ID"]
    cluster.call("lock/lock", {"name": b64("mutex"), "lease": lease}, "counted", n1)  # This makes further calls inside the server.
    assert (per_node(space="counted")[0], per_node("quorate_request_duration_seconds_count", space="counted")[0]) == (7, 6)


def zookeeper_and_consul_requests_are_counted_in_every_space():
    ports = {"mixed": create("mixed", "--listen-zookeeper", "--listen-consul"), "default": (ZOOKEEPER, CONSUL)}
    for space, (zookeeper_port, consul_port) in ports.items():
        zookeeper = KazooClient(f"{n1.host}:{zookeeper_port}", timeout=40)
        zookeeper.start(PATIENCE_SECONDS)
        kv = consul.Consul(n1.host, consul_port).kv
        for number in range(50):
            zookeeper.create(f"/z{number}")
            assert kv.put(f"c{number}", "value")
        assert zookeeper.exists("/absent", watch=lambda event: None) is None and kv.get("absent")[1] is None
        assert kv.get("c0", index=kv.get("c0")[0], wait="1ms")[1]["Value"] == b"value"
        assert fetch(f"http://{n1.host}:{consul_port}/v1/kv/c0?index=nonsense") == 400
        for protocol, reads, failed, timed in (("zookeeper", 1, 0, 51), ("consul", 4, 1, 53)):
            labels = {"space": space, "protocol": protocol}
            assert (per_node(kind="write", **labels), per_node(kind="read", **labels)) == ([50, 0, 0], [reads, 0, 0]), labels
            assert per_node("quorate_requests_failed_total", **labels) == [failed, 0, 0], labels
            assert per_node("quorate_request_duration_seconds_count", **labels) == [timed, 0, 0], labels
        wait_for("the watch", lambda: per_node("quorate_client_watches", space=space, protocol="zookeeper") == [1, 0, 0])
        zookeeper.stop()
        zookeeper.close()
    wait_for("the plot", lambda: sum(plotted(n1, "mixed")["writes"]) == 100)


def the_status_page_plots_all_spaces_or_one():
    create("plotted")
    create("idle")
    released = [n2.metric(name) for name in ("etcd_mvcc_put_total", "quorate_revision")]
    client = SpaceClient(n2.etcd, "plotted")
    watch = open_watch(client, key=b"other")
    for _ in range(50):
        client.call("KV/Put", key=b"k")
    wait_for("the writes and the watch", lambda: sum((seconds := plotted(n2, "plotted"))["writes"]) == 50 and seconds["watches"][-1] == 1)
    one, everything = plotted(n2, "plotted"), plotted(n2)
    assert max(one["write_p99_us"]) >= max(one["write_p50_us"]) > 0 == sum(one["reads"]) == sum(one["failed"])
    assert all(of_all >= of_one for of_all, of_one in zip(everything["writes"], one["writes"])) and max(everything["write_p50_us"]) > 0
    idle = plotted(n2, "idle")
    assert len(idle["writes"]) >= len(one["writes"]) and not any(map(any, idle.values()))
    assert fetch(f"http://{n2.admin}/status.json?space=absent") == fetch(f"http://{n2.etcd}/status.json?space=plotted") == 404
    assert [n2.metric(name) for name in ("etcd_mvcc_put_total", "quorate_revision")] == released
    watch.close()
    wait_for("the watch to end", lambda: per_node("quorate_client_watches", space="plotted") == [0, 0, 0])


def a_bound_port_serves_the_series_of_its_space_alone():
    port, = create("tenant", "--listen", on="n1,n2")
    cluster.quorate("space", "update", "tenant", "--quota", "64MiB")
    create("neighbour")
    for node in cluster.members:
        wait_for("the port", lambda: fetch(f"http://{node.host}:{port}/health"))
        for _ in range(5):
            SpaceClient(f"{node.host}:{port}").call("KV/Put", key=b"k", value=b"v" * 1000)
        cluster.put("neighbour", "k", "v", node)
    for node in cluster.members:
        def page():
            return fetch(f"http://{node.host}:{port}/metrics")
        wait_for("the puts", lambda: total(page(), "etcd_mvcc_put_total") == (None if node is n3 else 15))  # n3 has no replica.
        wait_for("the quota", lambda: total(page(), "etcd_server_quota_backend_bytes") == 64 << 20)
        text = page()
        assert total(text, "etcd_server_has_leader") == 1 and 15_000 < total(text, "etcd_mvcc_db_total_size_in_bytes") < 30_000, text
        for name in ("grpc_server_started_total", "grpc_server_handled_total", "grpc_server_handling_seconds_count"):
            assert total(text, name, grpc_method="Put") == 5, name
        assert total(text, "quorate_requests_total", protocol="etcd") == 5
        assert not re.search(r"neighbour|space=|^(process_|etcd_disk|etcd_network|quorate_space)", text, re.MULTILINE), text
        assert fetch(f"http://{node.etcd}/metrics", **{"quorate-space": "tenant"}) == 404
    assert sum(total(fetch(f"http://{node.host}:{port}/metrics"), "etcd_server_is_leader") for node in cluster.members) == 1
    default = fetch(f"http://{n1.host}:{ONLY_DEFAULT}/metrics")
    assert total(default, "etcd_mvcc_put_total") == n1.metric("etcd_mvcc_put_total") and "space=" not in default


def a_deleted_space_loses_its_series_and_a_new_one_of_that_name_starts_at_zero():
    for _ in range(2):
        wait_for("the name to be free", lambda: create("brief") == [])
        SpaceClient(n2.etcd, "brief").call("KV/Put", key=b"k")
        assert per_node(space="brief") == [0, 1, 0]
        cluster.quorate("space", "delete", "brief", "--confirm", "brief")
        wait_for("its series to end", lambda: '"brief"' not in cluster.metrics(n2))


def a_bound_port_reports_that_its_space_is_down():
    port, = create("fragile", "--listen", on="n3")
    wait_for("a leader", lambda: total(fetch(f"http://{n2.host}:{port}/metrics"), "etcd_server_has_leader") == 1)
    n3.kill(signal.SIGTERM)
    wait_for("no leader", lambda: total(fetch(f"http://{n2.host}:{port}/metrics"), "etcd_server_has_leader") == 0)


def with_users_and_tls_the_client_port_names_no_space():
    with SpacesCluster(1, start=False, flags=("--bcrypt-cost", "4")) as secured:
        node, ca, (port,) = secured.members[0], Ca(secured.directory / "tls", "ca"), free_ports(1)
        secured.start_with_certificate(node, *ca.issue("n1"))
        secured.wait_healthy()
        secured.create("secret", "--listen", f":{port}")
        initialize_space(secured, "secret")
        tenant = SpaceClient(f"{node.host}:{port}", credentials=grpc.ssl_channel_credentials(ca.file.read_bytes()))
        token = tenant.enable_auth("tenant")
        SpaceClient(node.etcd).enable_auth("operator")
        refused("user name is empty", tenant.call, "KV/Put", key=b"k")
        tenant.with_token(token).call("KV/Put", key=b"k")
        own = fetch(f"https://{node.host}:{port}/metrics", ssl.create_default_context(cafile=ca.file))
        assert (total(own, "etcd_mvcc_put_total"), total(own, "grpc_server_handled_total", grpc_code="InvalidArgument")) == (2, 1)
        shared, requests = fetch(f"http://{node.etcd}/metrics"), total(own, "quorate_requests_total")
        assert "secret" not in shared and total(shared, "quorate_requests_total", space="_others") == requests
        assert total(secured.metrics(node), "quorate_requests_total", space="secret") == requests


def open_ports(nodes):
    first = nodes.members[0]
    first.also_listens = [f"{first.host}:{ONLY_DEFAULT}=default"]
    first.start = functools.partial(first.start, "--listen-zookeeper", f"{first.host}:{ZOOKEEPER}", "--listen-consul", f"{first.host}:{CONSUL}")


@contextlib.contextmanager
def shared_cluster():
    global cluster, n1, n2, n3
    with three_nodes(prepare=open_ports) as cluster:
        n1, n2, n3 = cluster.members
        yield


if __name__ == "__main__":
    run([etcd_requests_are_counted_once_on_the_node_that_received_them, zookeeper_and_consul_requests_are_counted_in_every_space,
         the_status_page_plots_all_spaces_or_one, a_bound_port_serves_the_series_of_its_space_alone,
         a_deleted_space_loses_its_series_and_a_new_one_of_that_name_starts_at_zero, a_bound_port_reports_that_its_space_is_down,
         with_users_and_tls_the_client_port_names_no_space], setup=shared_cluster)
