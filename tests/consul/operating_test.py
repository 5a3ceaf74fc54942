#!/usr/bin/env python3
"""Tests the operation of Consul's port: settings, TLS, the quota, etcdctl backups, agent requests to any node, and member removal."""
import contextlib
import http.client
import json
import pathlib
import shutil
import ssl
import subprocess

from harness import cluster
from harness.cluster import free_ports, wait_for
from harness.consul.servers import Quorate, run, same
from harness.formats import consul_rows


def quorate(*words):
    return subprocess.run([cluster.QUORATE, *map(str, words)], capture_output=True, text=True, timeout=cluster.PATIENCE_SECONDS)


def wrong_settings_are_named_and_secrets_not_shown():
    for setting in ("datacentre=x", "session_ttl_min=10ms", "acl.default_policy=deny", "kv_max_value_size=1GiB", "node_meta.a b=c"):
        result = quorate("serve", "--check-config", "--consul", setting)
        assert result.returncode and f"--consul: {setting.split('=')[0]}: " in result.stderr, result
    result = quorate("serve", "--check-config", "--consul", "acl.tokens.master=sesame", "--consul", "acl.enabled=true")
    assert "acl.enabled=true,acl.tokens.master=(hidden)" in result.stdout, result


def ports_of(member):
    """Returns the TCP and UDP ports on which the member's process listens."""
    own = set()
    for descriptor in pathlib.Path(f"/proc/{member.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # The descriptor was closed after the listing.
            own.add(descriptor.readlink().name)
    sockets = (line.split() for table in ("tcp", "tcp6", "udp", "udp6") if (file := pathlib.Path("/proc/net", table)).exists()
               for line in file.read_text().splitlines()[1:])
    return {int(one[1].split(":")[1], 16) for one in sockets if f"socket:[{one[9]}]" in own and one[2].endswith(":0000")}


def only_configured_ports_are_open():
    with cluster.Cluster(1) as plain:
        member = plain.members[0]
        named = {int(address.split(":")[1]) for address in (member.etcd, member.admin, member.peer)}
        assert set() < ports_of(member) <= named, ports_of(member)


def consul_api_serves_tls_and_plain_http_on_separate_ports():
    with Quorate(start=False) as servers:
        member, port = servers.members[0], free_ports(1)[0]
        certificate, key = servers.directory / "cert.pem", servers.directory / "key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=n1", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-out", certificate, "-keyout", key], check=True, capture_output=True)
        member.start("--listen-consul", f"http://{member.address},127.0.0.1:{port}", "--cert-file", str(certificate), "--key-file", str(key))
        assert member.retry("PUT", "kv/a", "x").good
        secure = http.client.HTTPSConnection("127.0.0.1", port, context=ssl.create_default_context(cafile=certificate))
        secure.request("GET", "/v1/kv/a?raw")
        same(secure.getresponse().read(), b"x")


def over_the_quota_sessions_live_and_keys_can_be_deleted():
    with Quorate(flags=["--quota-backend-bytes", "1MiB"]) as servers:
        member = servers.members[0]
        session = member.session(TTL="1h")
        answers = [member.put(f"kv/{number}", "x" * 400_000) for number in range(3)]
        same([answer.code for answer in answers], [200, 200, 500])
        assert "space exceeded" in answers[2].text and member.put("kv/small", "x").code == 500
        assert member.put(f"session/renew/{session}").good and member.delete("kv/?recurse").good
        same(quorate("alarm", "disarm", "--endpoints", member.etcd).returncode, 0)
        assert member.put("kv/small", "x").good


def consul_state_is_restored_from_an_etcdctl_snapshot():
    with cluster.Cluster(1, start=False) as servers:
        member, port, backup = servers.members[0], consul_rows.open_port(servers), servers.directory / "etcd.db"
        member.start()
        consul_rows.fill(port, "a")
        before = consul_rows.read_state(port)
        servers.etcdctl("snapshot", "save", str(backup))
        member.kill()
        shutil.rmtree(member.data_dir)
        same(quorate("snapshot", "restore", backup, "--name", "n1", "--data-dir", member.data_dir).returncode, 0)
        member.start()

        # LockIndex serves as a fencing token, so it rises with the revision.
        after = consul_rows.read_state(port)
        (entry,) = json.loads(after["kv/?recurse"])
        assert entry["LockIndex"] > 100_000_000, entry
        after["kv/?recurse"] = after["kv/?recurse"].replace(f'"LockIndex":{entry["LockIndex"]}', '"LockIndex":1')
        same(after, before)


def agent_calls_work_on_any_node_and_removed_peer_leaves_the_catalog():
    with Quorate(3) as servers:
        first, second, third = servers.leader_first()

        def nodes(path):
            return [found["Node"]["Node"] for found in first.retry("GET", f"health/service/{path}").good]

        for member in (first, second):
            member.retry("PUT", "agent/service/register", {"Name": "far", "Address": "192.0.2.1", "Check": {"TTL": "1h"}})
        third.retry("PUT", "agent/check/pass/service:far")
        same(nodes("far") + nodes("far?passing"), 2 * [first.name])
        first.retry("PUT", "agent/service/register", {"Name": "beside"})
        for name in ("far", "beside"):
            second.retry("PUT", f"agent/service/deregister/{name}")
        same((nodes("far"), nodes("beside")), ([], [first.name]))
        third.kill()
        wait_for("its node to go", lambda: first.delete(f"operator/raft/peer?address={third.peer}") and len(first.get("catalog/nodes").good) == 2)
        same(sorted(first.get("status/peers").good), sorted([first.peer, second.peer]))


if __name__ == "__main__":
    run([wrong_settings_are_named_and_secrets_not_shown, only_configured_ports_are_open,
         consul_api_serves_tls_and_plain_http_on_separate_ports, over_the_quota_sessions_live_and_keys_can_be_deleted,
         consul_state_is_restored_from_an_etcdctl_snapshot, agent_calls_work_on_any_node_and_removed_peer_leaves_the_catalog])
