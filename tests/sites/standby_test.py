#!/usr/bin/env python3
"""Tests the promotion of a standby site.

Usage: standby_test.py [case...]
"""
import json
import shutil
import subprocess
import time

from harness.cluster import OTHER_PROTOCOLS, PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, Member, free_ports, run, wait_for
from harness.sites import SitesCluster, consul
from harness.spaces import b64
from harness.zookeeper import wire as zk

PATIENT = ("--election-timeout", "1s")


def acquire(cluster, space, at, lock="l"):
    """Takes a lock under a new lease, which also holds the key `leased`. Returns the fencing token."""
    lease = cluster.call("lease/grant", {"TTL": 600}, space, at)["ID"]
    cluster.call("kv/put", {"key": b64("leased"), "lease": lease}, space, at)
    return int(cluster.call("locks/acquire", {"name": lock, "session": lease, "no_wait": True}, space, at)["ticket"]["token"])


def put_parts(key, *spaces):
    return [{"space": space, "success": [{"request_put": {"key": b64(key), "value": b64("v")}}]} for space in spaces]


def status(cluster, standby):
    return json.loads(cluster.quorate("standby", "status", "--json", at=standby).stdout)


def a_promoted_standby_takes_over_and_fences_the_old_site():
    with SitesCluster("aaa", flags=PATIENT) as cluster:
        spaces, old = ("default", "tenant"), cluster.node("n1")
        cluster.create("tenant", "--protocol", OTHER_PROTOCOLS[0], "--on", "n1,n2,n3", "--leader-zones", "a")
        standby, second, third = (cluster.add("b", "standby") for _ in range(3))
        for space in spaces:
            cluster.put(space, "kept", "v")
            wait_for("a lock", lambda: acquire(cluster, space, old))
        session = zk.Connection(old.zookeeper)
        session.all_ok([zk.create("/kept"), zk.create("/ephemeral", b"", zk.OPEN, zk.EPHEMERAL)])
        held = wait_for("a session", lambda: consul(old.consul, "session/create", {"Name": "held"}))["ID"]
        assert consul(old.consul, f"kv/lock?acquire={held}", "v")
        for space in spaces:
            cluster.get(space, "kept", standby)
        wait_for("a bound for each space", lambda: all("staleness_ms" in replica for replica in status(cluster, standby)["replicas"]))
        assert standby.metric("quorate_standby_spaces_unconfirmed") == 0
        refused = cluster.quorate("standby", "promote", "--confirm", standby.name, at=standby, check=False)
        assert refused.returncode == 1 and "the first site is not lost" in refused.stderr, refused
        assert "is not a standby" in cluster.quorate("standby", "promote", at=old, check=False).stderr

        cluster.cut("a")
        cut_at, lost_tokens = time.monotonic(), {}
        for space in spaces:
            cluster.put(space, "lost", "v", old)
            cluster.call("lease/revoke", {"ID": cluster.call("lease/leases", {}, space, old)["leases"][0]["ID"]}, space, old)
            lost_tokens[space] = acquire(cluster, space, old)
        wait_for("the standby to miss its leader", lambda: "leader" not in status(cluster, standby))
        missed_ms = 1000 * (time.monotonic() - cut_at - cluster.round_trip_seconds)
        assert all(int(replica["staleness_ms"]) >= missed_ms for replica in status(cluster, standby)["replicas"])
        unconfirmed = cluster.quorate("standby", "promote", at=standby, check=False, stdin="yes\n")
        assert unconfirmed.returncode == 1 and "writes of the last" in unconfirmed.stderr, unconfirmed
        promoted = cluster.quorate("standby", "promote", at=standby, stdin=f"{standby.name}\n").stdout
        assert f"join it as voters: {second.name}, {third.name}" in promoted and "dtx resolve --restored" in promoted, promoted
        assert "Leases and sessions ended: 4" in (standby.data_dir / "before-recovery-1/promotion.txt").read_text()

        for space in spaces:
            assert [cluster.get(space, key, standby) for key in ("kept", "lost", "leased")] == ["v", None, None]
            placeholder, = cluster.call("locks/list", {"name": "l"}, space, standby)["locks"][0]["holders"]
            assert int(placeholder["ttl_ms"]) == 600_000, "the holder may trust its lock for that long"
            cluster.call("locks/break", {"name": "l", "who": "operator", "why": "the holder has stopped"}, space, standby)
            assert acquire(cluster, space, standby) > lost_tokens[space]
        with wait_for("ZooKeeper", lambda: zk.Connection(standby.zookeeper)) as fresh:
            assert sorted(fresh.ok(zk.get_children("/"))) == ["kept", "zookeeper"]
        assert wait_for("Consul", lambda: [consul(standby.consul, "session/list")]) == [[]] and "Session" not in consul(standby.consul, "kv/lock")[0]
        assert cluster.get("tenant", "lost", old) == "v"  # The old site cannot know.

        def voters(space):
            described = cluster.call("spaces/describe", {"name": space}, at=standby)["space"]
            return described["state"] == "serving" and [replica.get("node") for replica in described["copies"] if "never_votes" not in replica]

        for space in spaces:
            wait_for("the other standbys to vote", lambda: voters(space) == [standby.name, second.name, third.name])

        cluster.cut()
        for node in cluster.in_zone("a"):
            wait_for(f"{node.name} to set its data aside", lambda: (node.data_dir / "set-back-1/wal").exists())
        with Cluster(1, start=False) as copy:
            lost = copy.members[0]
            shutil.copytree(old.data_dir / "set-back-1", lost.data_dir)
            subprocess.run([QUORATE, "recover", "--force", "--data-dir", lost.data_dir], check=True, capture_output=True)
            lost.start("--listen-peer", lost.peer)
            assert [cluster.get(space, "lost", lost) for space in spaces] == ["v", "v"]
        cluster.quorate("member", "add", old.name, "--peer", old.advertised, "--role", "standby", at=standby)
        wait_for("the old node to be a standby", lambda: [replica["space"] for replica in status(cluster, old)["replicas"]
                                                          if "staleness_ms" in replica] == list(spaces))
        assert cluster.get("tenant", "lost", old) is None
        standby.kill()
        cluster.put("tenant", "after", "v", second)


def a_transaction_is_whole_after_a_promotion_or_is_reported():
    with SitesCluster("abc", flags=PATIENT) as cluster:
        cluster.add("e", "regular")
        for space, node in (("near", "n1"), ("far", "n2"), ("last", "n4")):
            cluster.create(space, "--on", node)
        cluster.quorate("space", "update", "default", "--leader-zones", "a")
        wait_for("the leader to be in a", lambda: cluster.leader_zone("default") == "a")
        standby, first = cluster.add("d", "standby"), cluster.node("n1")

        def with_database(key, *spaces, decide):
            begun = cluster.call("dtx/begin", {"databases": ["orders"], "limit_ms": 600_000}, at=first)["id"]
            cluster.call("dtx/prepare", {"id": begun, "parts": put_parts(key, *spaces)}, at=first)
            if decide:
                assert cluster.call("dtx/decide", {"id": begun}, at=first)["outcome"] == "COMMIT"
            return begun

        wait_for("a transaction", lambda: cluster.call("dtx/run", {"parts": put_parts("whole", "near", "far", "default")}, at=first))
        with_database("decided", "near", "far", decide=True)
        undecided = with_database("undecided", "near", "far", decide=False)
        for space in ("default", "near", "far"):
            cluster.get(space, "whole", standby)

        cluster.cut(("b", "d"))  # The standby's replica of `far` now falls behind the others.
        partial = cluster.call("dtx/run", {"parts": put_parts("partial", "near", "far")}, at=first)["id"]
        unseen = with_database("unseen", "far", decide=True)
        assert cluster.get("near", "partial", standby) == "v" and cluster.get("default", "whole", standby) == "v"
        cluster.cut(("b", "d"), ("a", "d"), ("c", "d"))  # Only the replica of `last` still advances.
        forgotten = with_database("forgotten", "last", decide=True)
        cluster.call("dtx/finish", {"id": forgotten, "spaces": ["last"]}, at=first)
        wait_for("its commit", lambda: cluster.read(standby, "forgotten", "last", serializable=True))
        cluster.cut("d")
        assert cluster.call("dtx/decide", {"id": undecided}, at=first)["outcome"] == "COMMIT"

        done = cluster.quorate("standby", "promote", "--force", "--confirm", standby.name, "--json", at=standby)
        reported = {found.pop("id"): found for found in json.loads(done.stdout)["promotion"]["transactions"]}
        assert sorted(reported[undecided].pop("missing_in")) == ["far", "near"], reported
        assert reported == {partial: {"state": "partial", "present_in": ["near"], "missing_in": ["far"]},
                            unseen: {"state": "partial", "present_in": ["default"], "missing_in": ["far"], "databases": ["orders"]},
                            forgotten: {"state": "decision lost", "present_in": ["last"], "missing_in": ["default"]},
                            undecided: {"state": "undecided", "databases": ["orders"]}}, reported
        for key, expected in (("whole", ["v", "v"]), ("decided", ["v", "v"]), ("undecided", [None, None]), ("partial", ["v", None])):
            assert [cluster.get(space, key, standby) for space in ("near", "far")] == expected, key
        # The old site has committed this one, so the new cluster must not abort it on its own.
        assert cluster.call("dtx/list", at=standby)["restored"]
        aborted = cluster.quorate("dtx", "show", undecided, "--json", at=standby).stdout
        assert "abort" not in aborted.lower(), aborted
        cluster.quorate("dtx", "resolve", forgotten, "commit", "--why", "promotion", at=standby)
        cluster.quorate("dtx", "resolve", "--restored", at=standby)


def a_standby_with_users_and_tls_is_promoted_on_its_own_machine():
    with Cluster(1, start=False, flags=("--require-auth", "--bcrypt-cost", "4")) as cluster:
        first, standby, tls = cluster.members[0], Member(cluster, 1, free_ports(3)), cluster.directory / "tls"

        def quorate(*arguments, at=None, user="root"):
            flags = ["--endpoints", f"https://{at.etcd}", "--cacert", tls / "ca.crt"] if at else []
            flags += ["--cert", tls / "clients/root.crt", "--key", tls / "clients/root.key"] if at and user == "root" else []
            flags += ["--user", user] if ":" in user else []
            done = subprocess.run([QUORATE, *map(str, [*arguments, *flags])], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            if done.returncode != 0:
                raise CommandFailed(done.stderr)
            return done.stdout

        quorate("tls", "init", "--dir", tls, "n1=127.0.0.1", "n2=127.0.0.1")
        first.start("--tls-dir", tls / "members/n1", "--advertise-peer", first.peer)
        wait_for("a space", lambda: quorate("space", "create", "tenant", at=first))
        for command in (("user", "add", "root:secret"), ("user", "add", "app:secret"), ("role", "add", "reader"),
                        ("role", "grant-permission", "reader", "read", "k"), ("user", "grant-role", "app", "reader"), ("auth", "enable"),
                        ("put", "k", "v"), ("put", "k", "v", "--space", "tenant"),
                        ("member", "add", "n2", "--peer", f"https://{standby.peer}", "--role", "standby")):
            wait_for(command, lambda: quorate(*command, at=first))
        cluster.members.append(standby)
        cluster.size += 1
        standby.start("--join", "--tls-dir", tls / "members/n2")
        wait_for("a bounded read", lambda: quorate("get", "k", "--max-staleness", "1s", at=standby, user="app:secret") == "k\nv\n")
        wait_for("the space", lambda: quorate("standby", "status", at=standby).count("writes of the last") == 2)
        try:
            raise AssertionError(quorate("standby", "promote", "--force", "--confirm", "n2", at=standby, user="app:secret"))
        except CommandFailed as refused:
            assert "permission denied" in str(refused), refused

        first.kill()
        standby.kill()  # It must also work after a restart without a leader.
        standby.start("--join", "--tls-dir", tls / "members/n2")
        assert "unknown" in wait_for("the status", lambda: quorate("standby", "status", "--data-dir", standby.data_dir))
        assert "Other spaces: tenant" in quorate("standby", "promote", "--confirm", "n2", "--data-dir", standby.data_dir)
        assert wait_for("a read", lambda: quorate("get", "k", at=standby, user="app:secret")) == "k\nv\n"
        assert wait_for("a read", lambda: quorate("get", "k", "--space", "tenant", at=standby)) == "k\nv\n"


def a_standby_that_restarts_without_a_leader_reports_its_space_as_unconfirmed():
    with SitesCluster("a", flags=PATIENT) as cluster:
        standby = cluster.add("b", "standby")
        wait_for("a bound on the staleness", lambda: "staleness_ms" in status(cluster, standby)["replicas"][0])
        assert standby.metric("quorate_standby_spaces_unconfirmed") == 0

        cluster.node("n1").kill()
        standby.kill()
        cluster.start(standby)

        wait_for("the space to count as unconfirmed", lambda: standby.metric("quorate_standby_spaces_unconfirmed") == 1)


if __name__ == "__main__":
    run([a_promoted_standby_takes_over_and_fences_the_old_site, a_transaction_is_whole_after_a_promotion_or_is_reported,
         a_standby_with_users_and_tls_is_promoted_on_its_own_machine, a_standby_that_restarts_without_a_leader_reports_its_space_as_unconfirmed])
