#!/usr/bin/env python3
"""Tests the first steps of a new user: `quorate local`, `quorate demo`, and the tools on a cluster that serves all protocols.

Usage: local_test.py [case...]
"""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import urllib.error
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, Cluster, free_ports, run, wait_for
from harness.consul import dns_wire


def quorate(*arguments, check=True, environment=None):
    done = subprocess.run([QUORATE, *map(str, arguments)], capture_output=True, text=True, timeout=3 * PATIENCE_SECONDS, env=environment)
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {arguments}: {done.stdout}{done.stderr}")
    return done


def http(method, url, body=None, headers=None):
    """Returns the status, the headers and the body."""
    try:
        response = urllib.request.urlopen(urllib.request.Request(f"http://{url}", body, headers or {}, method=method), timeout=PATIENCE_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.headers, response.read().decode()


@contextlib.contextmanager
def local(*flags):
    """Runs `quorate local`, and yields its nodes and the path of its standard error."""
    with tempfile.TemporaryDirectory() as directory, open(pathlib.Path(directory, "errors"), "w") as errors:
        with subprocess.Popen([QUORATE, "local", "--json", "--dir", directory, *map(str, flags)], stdout=subprocess.PIPE, stderr=errors) as process:
            try:
                nodes = [json.loads(process.stdout.readline()) for _ in range(3)]
                yield nodes, pathlib.Path(errors.name)
            finally:
                process.send_signal(signal.SIGINT)
            assert process.wait(PATIENCE_SECONDS) == 0
            assert not [node for node in nodes if os.path.exists(f"/proc/{node['pid']}")]


def local_serves_every_protocol_and_skips_a_port_that_is_taken():
    block = free_ports(90)  # Each protocol needs three ports, ten apart.
    zookeeper, consul, dns = block[0], block[30], block[60]
    with socket.create_server(("127.0.0.1", consul + 10)), \
            local("--all-protocols", "--zookeeper-port", zookeeper, "--consul-port", consul, "--dns-port", dns) as (nodes, errors):
        assert [node.get("consul") for node in nodes] == [f"127.0.0.1:{consul}", None, f"127.0.0.1:{consul + 20}"], nodes
        assert f"Port {consul + 10} is not available, so n2 does not serve Consul" in errors.read_text()
        wait_for("a znode", lambda: quorate("znode", "create", "/greeting", "hello", "--servers", nodes[0]["zookeeper"]))
        assert quorate("znode", "get", "/greeting", "--servers", nodes[2]["zookeeper"]).stdout.strip() == "hello"
        assert "greeting" in quorate("znode", "list", "/", "--servers", nodes[1]["zookeeper"]).stdout
        assert http("PUT", nodes[0]["consul"] + "/v1/kv/greeting", b"hello")[2].strip() == "true"
        wait_for("DNS", lambda: dns_wire.query(dns + 20, "consul.service.consul").answer)
        endpoints = ",".join(node["etcd"] for node in nodes)
        wait_for("a healthy cluster", lambda: quorate("doctor", "--ignore", "room,slow-disk,descriptors", "--endpoints", endpoints))
        assert quorate("member", "ls", "--endpoints", endpoints).stdout == quorate("member", "list", "--endpoints", endpoints).stdout
        refused = quorate("local", "--etcd-port", nodes[0]["etcd"].partition(":")[2], "--dir", errors.parent / "other", check=False)
        assert refused.returncode == 2 and "is not available" in refused.stderr, refused


def create_space(name, *flags):
    """Repeats the command until the space exists, because a new cluster may refuse it, and an election may hide its outcome."""
    def exists():
        done = quorate("space", "create", name, *flags, check=False)
        return done.returncode == 0 or "exists already" in done.stderr
    wait_for(f"the space {name}", exists)


def ports_of_a_space_on_local_raise_no_warning_and_pass_to_another_node():
    etcd, zookeeper, consul, dns, taken = free_ports(5)
    with local() as (nodes, _), socket.create_server(("127.0.0.1", taken)):
        at = ("--endpoints", ",".join(node["etcd"] for node in nodes))
        doctor = ("doctor", "--ignore", "room,slow-disk,descriptors", *at)
        create_space("shop", "--listen", f":{etcd}", "--listen-zookeeper", f":{zookeeper}", "--listen-consul", f":{consul}",
                     "--listen-dns", f":{dns}", *at)
        wait_for("the port", lambda: quorate("put", "plan", "gold", "--endpoints", f"127.0.0.1:{etcd}"))
        wait_for("a healthy cluster", lambda: quorate(*doctor))

        create_space("blocked", "--listen", f":{taken}", *at)
        wait_for("a warning about the other program's port", lambda: f":{taken}" in quorate(*doctor, check=False).stdout)

        members = wait_for("the members", lambda: json.loads(http("POST", f"127.0.0.1:{etcd}/v3/cluster/member/list", b"{}")[2]).get("members"))
        owner, = (member["name"] for member in members if member.get("clientURLs"))
        os.kill(next(node["pid"] for node in nodes if node["name"] == owner), signal.SIGKILL)
        wait_for("another node to take the port", lambda: "gold" in quorate("get", "plan", "--endpoints", f"127.0.0.1:{etcd}").stdout)


def a_port_that_opens_on_only_one_of_a_nodes_hosts_raises_a_warning():
    port, = free_ports(1)
    with Cluster(1, start=False) as cluster, socket.create_server(("127.0.0.2", port)):
        node, = cluster.members
        node.also_listens = [node.etcd.replace("127.0.0.1", "127.0.0.2")]
        node.start()
        create_space("shop", "--listen", f":{port}", "--endpoints", node.etcd)
        wait_for("the warning", lambda: f"127.0.0.2:{port}" in quorate("doctor", "--ignore", "access", "--endpoints", node.etcd, check=False).stdout)


def demo_confirms_every_outcome_and_leaves_nothing_behind():
    with tempfile.TemporaryDirectory() as directory:
        # The demo's cluster must ignore the settings of the user's own server.
        done = quorate("demo", environment={**os.environ, "TMPDIR": directory, "QUORATE_CERT_FILE": "/nonexistent"})
        assert done.stdout.count("   => ") == 12 and "Every outcome was as described" in done.stdout, done.stdout
        assert not os.listdir(directory)


def an_interrupted_demo_leaves_nothing_behind():
    with tempfile.TemporaryDirectory() as directory:
        with subprocess.Popen([QUORATE, "demo", "commit"], stdout=subprocess.PIPE, text=True, env={**os.environ, "TMPDIR": directory}) as process:
            next(line for line in process.stdout if "Classic" in line)
            process.send_signal(signal.SIGINT)
            assert process.wait(PATIENCE_SECONDS) == 128 + signal.SIGINT
        assert not os.listdir(directory) and subprocess.run(["pgrep", "-f", directory], capture_output=True).returncode == 1


def backups_and_metrics_cover_all_data_of_a_space():
    zookeeper, consul = (f"127.0.0.1:{port}" for port in free_ports(2))
    with Cluster(1) as cluster:
        member, at = cluster.members[0], ("--endpoints", cluster.endpoints)
        quorate("space", "create", "shop", "--quota", "1MiB", "--listen-zookeeper", zookeeper, "--listen-consul", consul, *at)
        wait_for("a znode", lambda: quorate("znode", "create", "/a", "x", "--servers", zookeeper))
        quorate("znode", "create", "/a/b", "x", "--servers", zookeeper)
        for key in "abc":
            wait_for("a key", lambda: http("PUT", f"{consul}/v1/kv/{key}", b"x" * 300_000)[0] == 200)
        assert http("PUT", f"{consul}/v1/catalog/register", b'{"Node": "web1", "Address": "10.0.0.9", "Service": {"Service": "web"}}')[0] == 200
        services = sum(len(json.loads(http("GET", f"{consul}/v1/catalog/service/{name}")[2])) for name in ("web", "consul"))
        quorate("locks", "acquire", "billing", "--ttl", "1h", "--space", "shop", *at)
        backup = cluster.directory / "all.snap"
        quorate("snapshot", "save", backup, "--all-spaces", *at)
        expected = {"keys": 0, "znodes": 2, "consul_keys": 3, "consul_services": services, "locks": 1}
        shop = json.loads(quorate("snapshot", "status", backup, "--json").stdout)["spaces"][1]
        verified = json.loads(quorate("snapshot", "verify", backup, "--json", "--scratch", cluster.directory).stdout)
        assert expected.items() <= shop.items() and expected.items() <= verified.items(), (expected, shop, verified)
        assert 0.8 < member.metric('quorate_space_quota_used_ratio{space="shop"}') < 1


def a_misspelt_field_is_refused_or_reported():
    with Cluster(1) as cluster:
        cluster.wait_for_locks()

        def post(route, **body):
            return http("POST", f"{cluster.endpoints}/v3/{route}", json.dumps(body).encode())
        put = [{"request_put": {"key": "aw==", "value": "dg=="}}]
        for route, body, name in (("dtx/run", {"parts": [{"compares": [{"key": "aw==", "version": 5}], "success": put}]}, "compares"),
                                  ("dtx/run", {"parts": [{"spaces": "eu", "success": put}]}, "spaces"),
                                  ("dtx/run", {"parts": [{"success": [{"request_put": {"key": "aw==", "val": "dg=="}}]}]}, "val"),
                                  ("dtx/run", {"parts": [{"compare": [{"key": "aw==", "Version": 9}], "success": put}]}, "Version"),
                                  ("dtx/run", {"conditions": [{"key": "aw=="}], "parts": [{"success": put}]}, "conditions"),
                                  ("locks/acquire", {"name": "l", "ttl_ms": 9000, "space": "eu"}, "space"),
                                  ("locks/break", {"name": "l", "why": "stuck", "token": "7"}, "token"),
                                  ("locks/acquire", {"name": "l", "ttl_ms": 9000, "nowait": True}, "nowait"),
                                  ("locks/acquire", {"name": "l", "ttl_ms": 9000, "Shared": True}, "Shared")):
            status, _, text = post(route, **body)
            assert status == 400 and f'has no field "{name}"' in json.loads(text)["message"], text
        assert "kvs" not in post("kv/range", key="aw==")[2] and "holders" not in post("locks/list")[2]
        for empty in (False, 0, 0.0, "0", "", [], {}, None):
            status, headers, text = post("locks/acquire", name=f"l{empty!r}", ttlMs=9000, ttl_ms=9000, shared=empty, comment="mine")
            assert (status, headers["Quorate-Unknown-Fields"]) == (200, "shared, comment"), (empty, text)
        status, headers, _ = post("kv/txn", compares=[{"key": "aw=="}], success=put)  # etcd's own route.
        assert (status, headers["Quorate-Unknown-Fields"]) == (200, None)


def check_config_reads_dotted_keys_and_warns_about_unknown_variables():
    with tempfile.TemporaryDirectory() as directory:
        (config := pathlib.Path(directory, "quorate.toml")).write_text('listen-consul = "127.0.0.1:8500"\n[consul]\nacl.enabled = true\n')
        done = quorate("serve", "--check-config", "--config", config,
                       environment={"QUORATE_DATA_DIR": directory, "QUORATE_ENDPOINTS": "x", "QUORATE_USER": "u", "QUORATE_MEMOYR": "1GiB"})
        assert 'consul = "acl.enabled=true"' in done.stdout, done.stdout
        assert done.stderr == "quorate serve: warning: QUORATE_MEMOYR is not a setting, and is ignored; did you mean QUORATE_MEMORY?\n", done.stderr


if __name__ == "__main__":
    run([local_serves_every_protocol_and_skips_a_port_that_is_taken, ports_of_a_space_on_local_raise_no_warning_and_pass_to_another_node,
         a_port_that_opens_on_only_one_of_a_nodes_hosts_raises_a_warning, demo_confirms_every_outcome_and_leaves_nothing_behind,
         an_interrupted_demo_leaves_nothing_behind, backups_and_metrics_cover_all_data_of_a_space, a_misspelt_field_is_refused_or_reported,
         check_config_reads_dotted_keys_and_warns_about_unknown_variables])
