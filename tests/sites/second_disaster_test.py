#!/usr/bin/env python3
"""Tests what follows a first disaster: a second promotion, an old site that is rebuilt, and a site that returns.

Usage: second_disaster_test.py [case...]
"""
import json
import re
import shlex
import shutil
import subprocess
import urllib.error

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, Member, free_ports, run, wait_for
from harness.crashes import expect_exit
from harness.sites import SitesCluster, consul
from harness.spaces import SpacesCluster, b64
from standby_test import PATIENT, acquire, put_parts

QUICK_FAILURE = ("--consul", "member_timeout=1s")


def offline(*words):
    return subprocess.run([QUORATE, *map(str, words)], check=True, capture_output=True, text=True, timeout=PATIENCE_SECONDS).stdout


def promote(cluster, standby):
    return cluster.quorate("standby", "promote", "--force", "--confirm", standby.name, at=standby)


def findings(cluster, member, severity):
    report = json.loads(cluster.quorate("doctor", "--json", at=member, check=False).stdout)
    return [found for found in report["findings"] if (found["check"], found["severity"]) == ("clusters", severity)]


def lock_index(member):
    session = wait_for("a session", lambda: consul(member.consul, "session/create", {"LockDelay": "0s"}))["ID"]
    assert consul(member.consul, f"kv/lock?acquire={session}", "v") and consul(member.consul, f"kv/lock?release={session}", "v")
    return consul(member.consul, "kv/lock")[0]["LockIndex"]


def wait_until_web_fails(address):
    wait_for("the lost member's service to fail", lambda: consul(address, "health/service/web?passing") == [])


def a_second_promotion_repeats_no_token_and_notices_the_first():
    with SitesCluster("a", flags=(*PATIENT, *QUICK_FAILURE)) as cluster:
        old, spaces = cluster.node("n1"), ("default", "tenant")
        cluster.create("tenant")
        first, second = cluster.add("b", "standby"), cluster.add("c", "standby")
        wait_for("a service", lambda: consul(old.consul, "agent/service/register", {"Name": "web"}))
        lock_index(old)
        for standby in (first, second):
            assert wait_for("the service", lambda: consul(standby.consul, "health/service/web?passing"))
            cluster.get("tenant", "any", standby)
        second.kill()
        cluster.cut("a")
        highest = {"consul": [lock_index(old), lock_index(old)][-1]} | {space: acquire(cluster, space, old) for space in spaces}
        old.kill()
        cluster.cut()
        for standby, other in ((first, second), (second, first)):
            if standby is second:
                first.kill()
                cluster.start(second)
            warning = f"the standby {other.name} cannot be reached"
            wait_for("the warning", lambda: warning in cluster.quorate("standby", "status", at=standby).stdout)
            warnings = promote(cluster, standby).stderr
            assert warning in warnings and "0.8.0" not in warnings, warnings
            for space in spaces:
                cluster.put(space, "ready", "v", standby)
            # The old site's last writes may have arrived after the cut. Its lock then stays blocked.
            tokens = {"consul": lock_index(standby)} | {space: acquire(cluster, space, standby, "another") for space in spaces}
            assert all(highest[name] < token < 10**14 for name, token in tokens.items()), (highest, tokens)
            highest = tokens
            wait_until_web_fails(standby.consul)
        cluster.start(first)
        for standby in (first, second):
            assert "also promoted" in wait_for("the finding", lambda: findings(cluster, standby, "critical"))[0]["what"]


def a_promotion_finishes_transactions_at_unused_revisions_and_its_advice_works():
    with SitesCluster("abc", flags=PATIENT) as cluster:
        first = cluster.node("n1")
        cluster.create("far", "--on", "n2")
        cluster.quorate("space", "update", "default", "--leader-zones", "a")
        wait_for("the leader to be in a", lambda: cluster.leader_zone("default") == "a")
        standby = cluster.add("d", "standby")
        decided, undecided = (cluster.call("dtx/begin", {"databases": ["orders"], "limit_ms": 600_000}, at=first)["id"] for _ in range(2))
        cluster.call("dtx/prepare", {"id": decided, "parts": put_parts("k", "far")}, at=first)
        cluster.get("far", "any", standby)
        cluster.cut(("b", "d"))
        cluster.call("dtx/decide", {"id": decided}, at=first)
        used = int(cluster.put("far", "k", "lost", first)["header"]["revision"])
        cluster.get("default", "any", standby)
        cluster.cut("d")
        consul(standby.consul, "catalog/nodes?stale")
        try:
            raise AssertionError(consul(standby.consul, "catalog/nodes?stale&max_stale=0s"))
        except urllib.error.HTTPError as refused:
            assert refused.code == 500
        report = promote(cluster, standby).stdout
        assert cluster.get("far", "k", standby) == "v"
        assert int(cluster.call("kv/range", {"key": b64("k")}, "far", standby)["kvs"][0]["mod_revision"]) > used
        commands = re.findall(r": \S*quorate (.*)", report.replace("ID commit|abort", f"{undecided} abort").replace("HOST:PORT", first.advertised))
        assert len(commands) == 3, report
        for command in commands:
            wait_for(command, lambda: cluster.quorate(*shlex.split(command.replace("NAME", "n1")), at=standby))


def lose_site(cluster, peer_tls, start_old=Member.start):
    """Promotes the standby of a lone voter. Returns the voter, which is stopped and has no data, and the standby."""
    old, standby, tls = cluster.members[0], Member(cluster, 1, free_ports(3)), cluster.directory / "tls"
    offline("tls", "init", "--dir", tls, "n1=127.0.0.1", "n2=127.0.0.1")
    old.own_flags = ("--listen-peer", old.peer, "--initial-cluster", f"n1={old.peer}")
    standby.own_flags = ("--join", "--initial-cluster", f"n1={old.peer},n2={standby.peer}")
    for member in (old, standby) if peer_tls else ():
        own = tls / "members" / member.name
        member.own_flags += ("--peer-cert-file", own / "peer.crt", "--peer-key-file", own / "peer.key", "--peer-trusted-ca-file", own / "peer-ca.crt")
    start_old(old)
    cluster.wait_healthy()
    wait_for("the standby to be added", lambda: cluster.quorate("member", "add", "n2", "--peer", standby.peer, "--role", "standby"))
    cluster.members.append(standby.start())
    wait_for("the standby", lambda: "writes of the last" in cluster.quorate("standby", "status", at=standby).stdout)
    old.kill()
    shutil.rmtree(old.data_dir)
    promote(cluster, standby)
    wait_for("the silent address", lambda: findings(cluster, standby, "note"))
    return old, standby


def with_peer_tls_a_rebuilt_site_is_fenced_even_after_the_promoted_node_was_replaced():
    with SpacesCluster(1, start=False) as cluster:
        old, standby = lose_site(cluster, peer_tls=True)
        expect_exit(old.start().process, 2)  # A fenced node exits if it knows no other member.
        wait_for("the node to be fenced", (old.data_dir / "set-back-1/wal").exists)
        old.kill()
        shutil.rmtree(old.data_dir)
        successor = Member(cluster, 2, free_ports(3))
        successor.own_flags = ("--join", "--initial-cluster", f"n2={standby.peer},n3={successor.peer}", *standby.own_flags[3:])
        wait_for("the successor to be added", lambda: cluster.quorate("member", "add", "n3", "--peer", successor.peer))
        cluster.members.append(successor.start())
        wait_for("the successor", successor.healthy)
        wait_for("the promoted node to leave", lambda: standby.process.poll() or cluster.quorate("member", "remove", "n2", at=successor) and False)
        expect_exit(old.start().process, 2)
        wait_for("the node to be fenced again", (old.data_dir / "set-back-1/wal").exists)


def without_peer_tls_both_sites_report_a_rebuilt_site_until_it_is_forgotten():
    with SpacesCluster(1, start=False) as cluster, SpacesCluster(1, start=False) as restored:
        old, standby = lose_site(cluster, peer_tls=False)
        old.start()
        for member in (old, standby):
            (finding,) = wait_for("the finding", lambda: findings(cluster, member, "critical"))
            wait_for("the log line and the metric", lambda: "NOT fenced" in member.log_text() and member.metric("quorate_old_site_unfenced"))
        assert old.healthy() and not (old.data_dir / "set-back-1").exists()
        cluster.quorate("snapshot", "save", cluster.directory / "b.snap", at=standby)
        copy = restored.members[0]
        offline("snapshot", "restore", cluster.directory / "b.snap", "--name", "n1", "--data-dir", copy.data_dir, "--protocol", restored.protocol)
        copy.start()
        restored.wait_healthy()
        cluster.quorate(*shlex.split(finding["mend"][-1]["command"])[1:], at=standby)
        wait_for("the finding to end", lambda: not findings(cluster, standby, "critical"))
        assert not findings(restored, copy, "critical") + findings(restored, copy, "note")


def a_rebuilt_lone_server_without_a_peer_port_is_noticed_at_its_client_addresses():
    with SpacesCluster(1, start=False) as cluster:
        ca, secure = Ca(cluster.directory, "clients"), f"https://127.0.0.1:{free_ports(1)[0]}"
        certificate, key = ca.issue("n1")
        tls, plain = ("--cert-file", certificate, "--key-file", key), f"http://{cluster.members[0].etcd}"

        def start_on(addresses, member, *flags):
            own, member.etcd = member.etcd, addresses
            member.start(*flags)
            member.etcd = own

        def wait_for_finding(words):
            return wait_for(words, lambda: [found for found in findings(cluster, standby, "critical") if words in found["what"]])

        old, standby = lose_site(cluster, peer_tls=False, start_old=lambda member: start_on(f"{plain},{secure}", member, *tls))
        old.own_flags = ()
        old.start()
        wait_for_finding(f"{plain} is served by another cluster")
        old.kill()
        wait_for("the finding to end", lambda: not findings(cluster, standby, "critical"))
        start_on(secure, old, *tls)
        wait_for_finding(f"{secure} is served by another cluster")
        old.kill()
        start_on(secure, old, *tls, "--trusted-ca-file", ca.file)
        (finding,) = wait_for_finding("refuses this member's certificate")
        cluster.quorate(*shlex.split(finding["mend"][-1]["command"])[1:], at=standby)
        wait_for("the address to be forgotten", lambda: not findings(cluster, standby, "critical") + findings(cluster, standby, "note"))


def services_of_lost_members_fail_after_a_recovery_and_after_a_restore():
    with SitesCluster("aa", flags=QUICK_FAILURE) as cluster:
        (survivor, lost), file = cluster.members, cluster.directory / "b.snap"
        for member, name in ((lost, "web"), (survivor, "db")):
            wait_for("a service", lambda: consul(member.consul, "agent/service/register", {"Name": name}))
        cluster.quorate("snapshot", "save", file, at=survivor)
        for member in cluster.members:
            member.kill()
        restore = ("snapshot", "restore", file, "--name", "n1", "--protocol", cluster.protocol)
        for command, survivor.data_dir in ((("recover",), survivor.data_dir), (restore, cluster.directory / "restored")):
            offline(*command, "--data-dir", survivor.data_dir)
            cluster.start(survivor)
            wait_until_web_fails(survivor.consul)
            assert consul(survivor.consul, "health/service/db?passing")
            survivor.kill()


def replicas_spread_over_three_sites_again_when_one_returns():
    with SitesCluster("aabbc", flags=PATIENT) as cluster:
        def zones():
            return sorted(cluster.node(name).zone for name in cluster.roles("tenant"))

        cluster.create("tenant", "--copies", "3")
        cluster.quorate("space", "nodes", "--replace-after", "1s")
        cluster.node("n5").kill()
        wait_for("the replica to be replaced", lambda: "c" not in zones())
        cluster.start(cluster.node("n5"))
        wait_for("the replicas to spread", lambda: zones() == ["a", "b", "c"])


if __name__ == "__main__":
    run([a_second_promotion_repeats_no_token_and_notices_the_first, a_promotion_finishes_transactions_at_unused_revisions_and_its_advice_works,
         with_peer_tls_a_rebuilt_site_is_fenced_even_after_the_promoted_node_was_replaced,
         without_peer_tls_both_sites_report_a_rebuilt_site_until_it_is_forgotten,
         a_rebuilt_lone_server_without_a_peer_port_is_noticed_at_its_client_addresses,
         services_of_lost_members_fail_after_a_recovery_and_after_a_restore, replicas_spread_over_three_sites_again_when_one_returns])
