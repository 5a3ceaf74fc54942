#!/usr/bin/env python3
"""Tests that clients and dashboards can treat Quorate as the etcd 3.5 that it reports to be."""
import fnmatch
import re
import socket
import subprocess
import urllib.request

from etcd_history_test import ETCD_34, ETCD_35, running
from etcd_switch_test import CLEAN, b64
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run, wait_for
from harness.crashes import expect_exit


def scrape(host):
    with urllib.request.urlopen(f"http://{host.admin}/metrics", timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def metrics_count_as_in_etcd_or_are_listed_as_absent():
    counters = ["etcd_mvcc_txn_total", "etcd_debugging_lease_granted_total", "etcd_debugging_lease_renewed_total",
                "etcd_debugging_lease_revoked_total", "etcd_debugging_server_lease_expired_total", "etcd_debugging_mvcc_total_put_size_in_bytes"]

    def measure(host):
        host.keys()
        before = [host.metric(name) for name in counters]
        host.call("lease/grant", TTL=1)
        lease = host.call("lease/grant", TTL=600)["ID"]
        host.call("lease/keepalive", ID=lease)
        host.call("lease/revoke", ID=lease)
        host.call("kv/txn", success=[{"requestPut": {"key": b64(key), "value": b64("value")}} for key in "ab"])
        wait_for("the expiry", lambda: host.metric("etcd_debugging_server_lease_expired_total") > 0)
        ranges = host.metric("etcd_mvcc_range_total")
        host.keys()
        assert host.metric("etcd_mvcc_range_total") > ranges
        return [host.metric(name) - start for name, start in zip(counters, before)], set(re.findall(r"# TYPE (\w+)", scrape(host)))

    with running(ETCD_35) as past:
        expected, etcds_names = measure(past.host)
        found, names = measure(past.host.switch())
    assert found == expected, (found, expected)
    section = (ROOT / "docs/reference/etcd.md").read_text().split("| Absent metric |")[1].split("\n\n")[0]
    absent = {name for pattern in re.findall(r"`([\w*]+)`", section) for name in fnmatch.filter(etcds_names, pattern)}
    assert etcds_names - names <= absent, sorted(etcds_names - names - absent)


def learner_serves_every_client():
    with running(ETCD_35) as past:
        past.host.switch().keys()
        learner = past.hosts.add(learner=True).switch()
        learner.keys()
        for etcd in (ETCD_34, ETCD_35):
            for command in ("put k v", "get k", "lease grant 60", "member list", "lock name true"):
                subprocess.run([etcd.with_name("etcdctl"), "--endpoints", learner.etcd, *command.split()], check=True, capture_output=True,
                               env=CLEAN, timeout=PATIENCE_SECONDS)
        assert learner.call("maintenance/status")["isLearner"] and "k" in past.host.keys()


def insecure_transport_false_selects_tls():
    with running(ETCD_35) as past:
        past.host.put("k")
        for command in (f"etcdctl --endpoints {past.host.etcd} make-mirror --dest-insecure-transport=false",
                        "etcdctl get k --insecure-transport=false --endpoints", "get k --insecure-transport=false --endpoints"):
            with socket.create_server(("127.0.0.1", 0)) as server:
                server.settimeout(PATIENCE_SECONDS)
                client = subprocess.Popen([QUORATE, *command.split(), f"127.0.0.1:{server.getsockname()[1]}"], stderr=subprocess.DEVNULL)
                expect_exit(client, 1, 2)  # The handshake is never finished.
                try:
                    assert server.accept()[0].recv(2) == b"\x16\x03", command
                finally:
                    client.kill()


if __name__ == "__main__":
    run([metrics_count_as_in_etcd_or_are_listed_as_absent, learner_serves_every_client, insecure_transport_false_selects_tls])
