#!/usr/bin/env python3
"""Tests what the three exports share: their sources, what they refuse, and their files. Also tests etcd's round trip."""
import json
import random
import stat
import subprocess
import threading

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, Cluster, free_ports, run, wait_for
from harness.consul.api import Connection
from harness.etcd.peer import EtcdCluster
from harness.export import STILL_WRITING, export, try_export
from harness.zookeeper import wire as zk

FORMATS = ("etcd", "zookeeper", "consul")
ACCEPT, DROP = "--accept-data-loss", "--drop-unsupported"


def quorate(*words):
    return subprocess.run([cluster.QUORATE, *map(str, words)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


class Servers(Cluster):
    """A cluster whose members serve all three protocols."""

    def __init__(self, size, *flags):
        super().__init__(size, flags=["--election-timeout", "1500ms", *flags])
        self.exports = 0
        for member in self.members:
            member.zookeeper, member.consul = (f"127.0.0.1:{port}" for port in free_ports(2))
            member.own_flags = ("--listen-zookeeper", member.zookeeper, "--listen-consul", member.consul)

    def write(self, protocol, name):
        member = self.leader()
        if protocol == "etcd":
            self.etcdctl("put", name, "x", endpoints=member.etcd)
        elif protocol == "zookeeper":
            with wait_for("a session", lambda: zk.Connection(member.zookeeper)) as client:
                client.ok(zk.create("/" + name))
        else:
            with Connection(member.consul, None) as client:
                wait_for("a write", lambda: client.call("PUT", f"kv/{name}", "x").code == 200)

    def next_target(self):
        self.exports += 1
        self.target = self.directory / f"export-{self.exports}"
        return self.target

    def run_export(self, protocol, *flags):
        return try_export(protocol, self.next_target(), *flags)

    def export(self, protocol, *flags):
        report = export(protocol, self.next_target(), *flags)
        for path in [self.target, *self.target.glob("**/*")]:
            assert stat.S_IMODE(path.stat().st_mode) & 0o077 == 0, path
        return report

    def refuses(self, why, protocol, *flags):
        before = set(self.directory.iterdir())
        done = self.run_export(protocol, *flags)
        assert done.returncode != 0 and why in done.stderr, (protocol, flags, done)
        assert set(self.directory.iterdir()) == before


def directories(*members):
    return [f"--from-data-dir={member.data_dir}" for member in members]


def each_format_is_exported_from_each_source():
    with Servers(3) as servers:
        leader = servers.leader()
        lagging, current = (member for member in servers.members if member is not leader)
        for protocol in FORMATS:
            servers.write(protocol, "first")
        backup = servers.directory / "backup.snap"
        assert quorate("snapshot", "save", backup, "--endpoints", servers.endpoints).returncode == 0
        lagging.kill()
        for protocol in FORMATS:
            servers.write(protocol, "second")

        live = {protocol: servers.export(protocol, "--endpoints", leader.etcd) for protocol in FORMATS}
        for protocol, report in live.items():
            assert "2 " in report["contents"], report
            for other in set(FORMATS) - {protocol}:
                assert any(f"quorate export {other}" in line for line in report["left_out"]), report
            servers.refuses("uses this directory", protocol, *directories(leader, current))

        for member in (leader, current):
            member.kill()
        for protocol in FORMATS:
            for majority in ((lagging, leader), (current, lagging)):
                whole = servers.export(protocol, *directories(*majority))
                assert whole["contents"] == live[protocol]["contents"], whole

            for stale in (directories(lagging), ["--from-backup", backup]):
                servers.refuses(ACCEPT, protocol, *stale)
                accepted = servers.export(protocol, *stale, ACCEPT)
                assert accepted["revision"] < whole["revision"] and accepted["continues_from"] > whole["continues_from"], accepted


def an_export_fails_while_clients_write_and_overwrites_nothing():
    def write_until_stopped(protocol):
        while not stopped.is_set():
            servers.write(protocol, f"key{random.getrandbits(64)}")

    with Servers(1) as servers:
        for protocol in FORMATS:
            stopped = threading.Event()
            writer = threading.Thread(target=write_until_stopped, args=(protocol,))
            writer.start()
            try:
                wait_for("a refusal", lambda: STILL_WRITING in servers.run_export(protocol, "--endpoints", servers.endpoints).stderr)
                assert not servers.target.exists()
                accepted = servers.export(protocol, "--endpoints", servers.endpoints, ACCEPT)
            finally:
                stopped.set()
                writer.join()
            assert accepted["continues_from"] > servers.members[0].status()["revision"], accepted

            existing = servers.directory / f"existing-{protocol}"
            existing.write_text("mine")
            done = quorate("export", protocol, existing, "--endpoints", servers.endpoints)
            assert done.returncode != 0 and "exists" in done.stderr and existing.read_text() == "mine", done


def a_new_list_of_servers_does_not_fail_a_zookeeper_export():
    with Servers(3) as servers:
        leader = servers.leader()
        follower = next(member for member in servers.members if member is not leader)
        with wait_for("a session", lambda: zk.Connection(leader.zookeeper, timeout_ms=40_000)) as client:
            def listed_servers():
                return (client.ok(zk.get_data("/zookeeper/config"))[0] or b"").count(b"server.")

            def exports_until_the_list_is_shorter():
                done = servers.run_export("zookeeper", "--endpoints", leader.etcd)
                assert STILL_WRITING not in done.stderr, done
                return done.returncode == 0 and listed_servers() == 2

            def is_removed():
                done = quorate("member", "remove", follower.name, "--endpoints", leader.etcd)
                return done.returncode == 0 or "no member is called" in done.stderr

            wait_for("the list of servers", lambda: listed_servers() == 3)
            servers.export("zookeeper", "--endpoints", leader.etcd)  # Once the list has settled, the leader delays the next one.
            wait_for("the removal", is_removed)
            wait_for("the shorter list", exports_until_the_list_is_shorter)


def heartbeats_of_a_member_that_runs_checks_do_not_fail_a_consul_export():
    with Servers(1, "--check-networks", "127.0.0.0/8") as servers, Connection(servers.members[0].consul, None) as client:
        check = {"Name": "port", "TCP": servers.members[0].consul, "Interval": "1s"}
        wait_for("the registration", lambda: client.call("PUT", "agent/check/register", check).code == 200)
        wait_for("the check to pass", lambda: client.call("GET", "agent/checks").good["port"]["Status"] == "passing")
        first = servers.export("consul", "--endpoints", servers.endpoints, DROP)

        def exports_until_two_heartbeats_have_passed():
            done = servers.run_export("consul", "--endpoints", servers.endpoints, DROP)
            assert done.returncode == 0, done
            return json.loads(done.stdout)["revision"] >= first["revision"] + 2
        wait_for("two heartbeats", exports_until_two_heartbeats_have_passed)


def a_space_is_exported_alone():
    with Servers(1) as servers:
        at = ("--endpoints", servers.endpoints)
        servers.wait_for_locks()
        assert quorate("space", "create", "shop", *at).returncode == 0
        wait_for("the space", lambda: quorate("put", "a", "b", "--space", "shop", *at).returncode == 0)
        servers.refuses("shop", "etcd", *at)
        assert any("shop" in line for line in servers.export("etcd", "--space", "default", *at)["left_out"])
        live = servers.export("etcd", "--space", "shop", *at)
        assert live["contents"].startswith("1 version"), live

        servers.members[0].kill()
        assert servers.export("etcd", "--space", "shop", *directories(*servers.members))["contents"] == live["contents"]
        servers.refuses("none", "etcd", "--space", "none", *directories(*servers.members))


def a_guard_fails_only_the_export_of_the_data_that_it_protects():
    with Servers(1) as servers:
        at = ("--endpoints", servers.endpoints)
        servers.wait_for_locks()
        assert quorate("locks", "guard", "billing", "billing/", "--consul", *at).returncode == 0
        servers.write("consul", "first")
        servers.members[0].kill()

        stopped = directories(*servers.members)
        servers.export("etcd", *stopped)
        servers.refuses("1 guard", "consul", *stopped)
        assert any("1 guard" in line for line in servers.export("consul", *stopped, DROP)["left_out"])


def churn(servers, seed):
    rng = random.Random(seed)
    lease = servers.etcdctl("lease", "grant", "3600").stdout.split()[1]
    servers.etcdctl("put", f"lock{seed}", "held", "--lease", lease)
    for _ in range(25):
        key = "".join(rng.choices("abç", k=2))
        servers.etcdctl(*rng.choice([("put", key, str(rng.random())), ("put", key, "", "--lease", lease), ("del", key)]))


def visible_state(servers):
    def read(*flags):
        return json.loads(servers.etcdctl("get", "", "--prefix", "-w", "json", *flags).stdout)
    revision = read()["header"]["revision"]
    history = [read("--rev", str(one)).get("kvs") for one in [*range(1, revision, 5), revision]]
    return history, sorted(servers.etcdctl("lease", "list").stdout.splitlines()), servers.etcdctl("role", "list").stdout


def etcds_data_survives_the_way_to_quorate_and_back():
    with EtcdCluster(1) as old, Cluster(1, start=False) as new, EtcdCluster(1, start=False) as back:
        churn(old, 0)
        old.etcdctl("role", "add", "reader")
        old.members[0].kill()
        done = quorate("snapshot", "restore", old.members[0].data_dir, "--name", "n1", "--data-dir", new.members[0].data_dir)
        assert done.returncode == 0, done.stderr
        new.members[0].start()
        new.wait_healthy()
        churn(new, 1)

        expected = visible_state(new)
        export("etcd", new.directory / "back.db", "--endpoints", new.endpoints)
        member = back.members[0]
        back.etcdctl("snapshot", "restore", str(new.directory / "back.db"), "--name", "n1", "--data-dir", str(member.data_dir),
                     "--initial-cluster", f"n1=http://{member.peer}", "--initial-advertise-peer-urls", f"http://{member.peer}")
        member.start()
        back.wait_healthy()
        assert visible_state(back) == expected


if __name__ == "__main__":
    run([each_format_is_exported_from_each_source, an_export_fails_while_clients_write_and_overwrites_nothing,
         a_new_list_of_servers_does_not_fail_a_zookeeper_export, heartbeats_of_a_member_that_runs_checks_do_not_fail_a_consul_export,
         a_space_is_exported_alone, a_guard_fails_only_the_export_of_the_data_that_it_protects, etcds_data_survives_the_way_to_quorate_and_back])
