#!/usr/bin/env python3
"""Clusters of two versions: each commit that PREVIOUS names beside today's build, under load, on each protocol that stands behind it there.

Builds those commits below build/previous. Part of `make test-full` only. Usage: mixed_test.py [TEST.COMMIT.PROTOCOL...]
"""
import json
import os
import pathlib
import re
import signal
import subprocess
import time
import types

from harness.catch_up import FLAGS, leave_behind
from harness.cluster import QUORATE, Cluster, CommandFailed, run, wait_for
from harness.consul.hosts import Hosts
from harness.formats import consul_rows, spaces, znodes
from harness.formats.etcd_state import TABLE_LOCAL, TABLE_TIME, case, feature_level, fill, fill_locks, read_state, requests, rows

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
LOAD_SECONDS = 4
LEVEL = 12  # The feature level of the builds in PREVIOUS. A cluster can go back to them while it stays there.
TABLE_CONSUL, TABLE_LOCK = 4, 7


def previous():
    """(commit, protocol) of all that PREVIOUS names, or of the one commit that begins with QUORATE_PREVIOUS."""
    for line in (HERE / "PREVIOUS").read_text().splitlines():
        commit, *protocols = line.split()
        if commit.startswith(os.environ.get("QUORATE_PREVIOUS", "")):
            yield from ((commit[:12], protocol) for protocol in protocols)


def binary_of(commit):
    tree = ROOT / "build/previous" / commit
    binary = tree / "build/release/quorate"
    if not binary.exists():
        (tree / "build").mkdir(parents=True, exist_ok=True)
        archive = subprocess.run(["git", "-C", str(ROOT), "archive", commit], check=True, capture_output=True).stdout
        subprocess.run(["tar", "-C", str(tree), "-x"], input=archive, check=True)
        if not (tree / "build/deps").exists():
            (tree / "build/deps").symlink_to(ROOT / "build/deps")
        # The test checks formats and messages, not speed, and -Og compiles faster than -O2.
        subprocess.run(["cmake", "-S", str(tree), "-B", str(tree / "build/release"), "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Previous",
                        "-DCMAKE_CXX_FLAGS=-Og -DNDEBUG -w", "-DQUORATE_UNITS=ON", "-DQUORATE_WITH_SIM=OFF", "--no-warn-unused-cli"],
                       check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["ninja", "-C", str(tree / "build/release"), "quorate"], check=True, stdout=subprocess.DEVNULL)
    return str(binary)


def load(cluster, meanwhile=lambda: None):
    process = subprocess.Popen([QUORATE, "bench", "availability", "--endpoints", cluster.endpoints, "--seconds", str(LOAD_SECONDS), "--rate",
                                "200", "--json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    meanwhile()
    out, err = process.communicate(timeout=300)
    assert process.returncode == 0, out + err
    report = json.loads(out.strip().splitlines()[-1])
    assert report["lost"] == 0 and report["stale"] == 0 and report["acked"] > 0, report
    print(f"      {report['acked']} writes acknowledged")


def content(cluster, member):
    answer = json.loads(cluster.etcdctl("get", "", "--prefix", "-w", "json", "--consistency", "s", endpoints=member.etcd).stdout)
    return answer["header"]["revision"], json.dumps(answer["kvs"], sort_keys=True)


def wait_equal(cluster):
    """By all keys with all their fields: HashKV is of the same records, but the two versions write them down differently."""
    wait_for("the same keys on all members", lambda: len({content(cluster, member) for member in cluster.members}) == 1)


def restart(cluster, member, how, *flags):
    member.kill(how)
    member.start(*flags)
    wait_for("a healthy cluster", lambda: all(each.healthy() for each in cluster.members))


def one_old_and_two_new_members_serve_together_and_the_old_one_is_upgraded(commit, protocol):
    with Cluster(3, protocol=protocol, start=False) as cluster:
        old = cluster.members[0]
        old.binary = binary_of(commit)
        for member in cluster.members[:2]:  # Without the old member, the two new ones would begin at their own level.
            member.start()
        wait_for("the cluster to begin", old.healthy)
        cluster.members[2].start()
        cluster.wait_healthy()
        load(cluster)
        wait_equal(cluster)
        load(cluster, lambda: restart(cluster, cluster.members[1], signal.SIGKILL))
        load(cluster, lambda: restart(cluster, old, signal.SIGTERM))
        wait_equal(cluster)
        old.binary = QUORATE
        load(cluster, lambda: restart(cluster, old, signal.SIGTERM))
        wait_equal(cluster)
        cluster.wait_equal_hashes()


def a_cluster_is_upgraded_member_by_member(commit, protocol):
    with Cluster(3, protocol=protocol, start=False) as cluster:
        for member in cluster.members:
            member.binary = binary_of(commit)
            member.start()
        cluster.wait_healthy()
        load(cluster)
        for member in cluster.members:
            member.binary = QUORATE
            member.kill(signal.SIGTERM)
            member.start()
            cluster.wait_healthy()
            load(cluster)
            wait_equal(cluster)
        cluster.wait_equal_hashes()


def everything_is_understood(cluster, life):
    """Whatever clients ask of any member, all members make the same of it."""
    for member in cluster.members:
        do = requests(member)
        do("maintenance/alarm", {"action": "DEACTIVATE", **fill(do, f"{life}-{member.name}")})
    cluster.wait_equal_hashes()

    def held(member):
        return json.dumps({name: value for name, value in read_state(member, "").items() if name != "header"}, sort_keys=True)

    wait_for("the same state on all members", lambda: len({held(member) for member in cluster.members}) == 1)


def a_cluster_is_taken_over_in_any_order_and_back(commit, protocol):
    """Each member changes its build while it is so far behind that it needs a snapshot, which a leader of the other build may send."""
    old = binary_of(commit)
    flags = {old: [], QUORATE: ["--feature-level-max", str(LEVEL)]}
    with Cluster(3, protocol=protocol, start=False, flags=FLAGS) as cluster:
        for member in cluster.members:
            member.binary = old
            member.start()
        cluster.wait_healthy()
        everything_is_understood(cluster, "old")
        for step, (index, binary) in enumerate([(2, QUORATE), (0, QUORATE), (1, QUORATE), (1, old), (2, old), (0, old)]):
            member = cluster.members[index]
            leave_behind(cluster, member, 12)
            member.binary = binary
            member.start(*flags[binary])
            cluster.wait_healthy()
            assert member.metric("quorate_snapshots_installed_total") >= 1, "it was taught by the log alone"
            everything_is_understood(cluster, f"step-{step}")
            # Who has sent a snapshot keeps the log behind it for two minutes, up to the snapshot's size: the next member would not fall behind.
            for other in cluster.members:
                if other is not member:
                    restart(cluster, other, signal.SIGTERM, *flags[other.binary])
        load(cluster)


def writers_of(member):
    """Returns one function for each kind of state, and gives the member the ports that they write to."""
    settings = types.SimpleNamespace(flags=[])
    zookeeper, consul = znodes.open_port(settings), consul_rows.open_port(settings)
    member.own_flags = settings.flags
    return [lambda label: fill_locks(requests(member), label), lambda label: znodes.fill(zookeeper, label),
            lambda label: consul_rows.fill(consul, label), lambda label: spaces.fill(member, label)]


def replicated_rows(member, space):
    """Returns the rows of the member's own replica. The cluster time is left out, because it advances between two snapshots."""
    snapshot = member.cluster.directory / "rows.snap"
    snapshot.unlink(missing_ok=True)
    done = subprocess.run([QUORATE, "snapshot", "save", snapshot, "--endpoints", member.etcd, "--space", space or "default"],
                          capture_output=True, text=True)
    if done.returncode != 0:
        raise CommandFailed(f"snapshot save from {member.name}: {done.stderr.strip()}")
    return {row: value for row, value in rows(snapshot.read_bytes()).items() if row[0] not in (TABLE_LOCAL, TABLE_TIME)}


def all_replicas_serve(member):
    """A node whose replica does not serve yet may forward the request for a snapshot to another node."""
    listed = requests(member)("spaces/list", {})["spaces"]
    return all(len(space["copies"]) == 3 and all(copy["role"] in ("leader", "follower") for copy in space["copies"]) for space in listed)


def wait_equal_rows(first, second, space):
    """Waits until two members have the same rows in the space, and returns them. On failure, prints the rows that differ."""
    differing = {}

    def equal():
        left, right = replicated_rows(first, space), replicated_rows(second, space)
        differing.clear()
        differing.update({row: (left.get(row), right.get(row)) for row in left.keys() | right.keys() if left.get(row) != right.get(row)})
        return not differing and left

    try:
        return wait_for(f"the same rows in {space or 'default'}", equal)
    finally:
        for row, values in sorted(differing.items())[:10]:
            print("      differs:", row, *values)


def transfer_leadership(cluster, member):
    member_id = int(requests(member)("maintenance/status", {})["header"]["member_id"])

    def leads():
        if cluster.leader() is not member:
            cluster.etcdctl("move-leader", f"{member_id:x}")
        return cluster.leader() is member

    wait_for(f"{member.name} to lead", leads)


def both_builds_store_the_same_locks_znodes_consul_state_and_spaces(commit, protocol):
    """Each build takes requests while each build leads `default`. HashKV covers only etcd's keys, so the test compares snapshots."""
    with Cluster(3, protocol=protocol, start=False) as cluster:
        old, new, third = cluster.members
        old.binary = third.binary = binary_of(commit)
        writers = {member: writers_of(member) for member in cluster.members}
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            wait_for(f"feature level {LEVEL} on {member.name}", lambda: feature_level(replicated_rows(member, None)) == LEVEL)
        for leader in (old, new):
            transfer_leadership(cluster, leader)
            for member in (old, new):
                for write in writers[member]:
                    write(f"{leader.name}-{member.name}")
            compared = {table for table, _ in wait_equal_rows(old, new, None)}
            assert compared >= {TABLE_LOCK, znodes.TABLE_ZNODE, TABLE_CONSUL}, compared
            wait_for("all replicas to serve", lambda: all_replicas_serve(new))
            for space in spaces.listed(new):
                wait_equal_rows(old, new, space)


def a_cluster_that_is_stuck_at_the_first_level_is_upgraded_and_can_go_back(commit, protocol):
    """The third founder never starts, so the old build never raises the level."""
    with Cluster(3, protocol=protocol, start=False) as cluster:
        first, second = running = cluster.members[:2]

        def restart_as(member, binary):
            member.kill(signal.SIGTERM)
            member.binary = binary
            member.start()
            for each in running:
                wait_for("the key", lambda: cluster.etcdctl("get", "k", "--print-value-only", endpoints=each.etcd).stdout == "v\n")

        for member in running:
            member.binary = binary_of(commit)
            member.start()
        wait_for("a write", lambda: cluster.etcdctl("put", "k", "v", endpoints=first.etcd))
        assert first.metric("quorate_upgrade_level") == 1

        restart_as(first, QUORATE)
        cluster.etcdctl("role", "add", "reader", endpoints=first.etcd)
        restart_as(second, QUORATE)
        assert [member.metric("quorate_upgrade_level") for member in running] == [LEVEL, LEVEL]
        for member in running:
            restart_as(member, binary_of(commit))


def an_old_member_that_is_held_below_the_floor_is_refused_with_advice(commit, protocol):
    with Cluster(3, protocol=protocol, start=False) as cluster:
        new, *old = cluster.members
        for member in old:
            member.binary = binary_of(commit)
            member.start("--feature-level-max", str(LEVEL - 1))
        wait_for("a write", lambda: cluster.etcdctl("put", "k", "v", endpoints=old[0].etcd))
        new.start()
        wait_for("the advice", lambda: "Upgrade all members to version 0.9.0 first" in new.log_text())
        assert new.metric("quorate_upgrade_level") == 1, "it has applied nothing"


def consul_agents_keep_their_sessions_while_the_servers_are_upgraded(commit, _protocol):
    def check_sessions():
        time.sleep(12)  # Longer than the agents' timeout.
        assert {session["ID"] for session in old.retry("GET", "session/list").good} == sessions
    with Hosts() as hosts:
        servers = [hosts.server(name, bootstrap_expect=3) for name in "abc"]
        old, new = hosts.client("old"), hosts.client("new")
        for host in (*servers, old):
            host.binary = binary_of(commit)
        for host in hosts.members:
            host.join(*servers).start()
        hosts.wait_healthy()
        sessions = {old.session(), new.session()}
        for server in servers:
            server.stop()
            server.binary = new.binary
            server.start().wait_for_servers(*servers)
            check_sessions()
        for binary in (old.binary, new.binary):  # A downgrade is possible until the level rises.
            servers[0].stop()
            servers[0].binary = binary
            servers[0].start().wait_for_servers(*servers)
        wait_for("the upgrade", lambda: subprocess.run([new.binary, "upgrade", "finish", "--data-dir", servers[0].data_dir]).returncode == 0)
        check_sessions()
        old.kill()
        old.binary = new.binary
        old.start()
        check_sessions()


def released_server_flags_metrics_routes_and_json_names_stay(commit, _protocol):
    """Reads the generated reference pages, which docs.metrics_page and docs.api_reference keep equal to the server."""
    def flags(binary):
        text = subprocess.run([binary, "serve", "--help"], check=True, capture_output=True, text=True).stdout
        return set(re.findall(r"--[a-z][a-z0-9-]*", text))

    def metrics(page):
        return set(re.findall(r"^\| `(\w+)", page, re.MULTILINE))

    def api_names(page):
        api = json.loads(page)
        fields = {f"{name}.{field}" for name, schema in api["components"]["schemas"].items() for field in schema.get("properties", {})}
        return set(api["paths"]) | fields

    missing = flags(binary_of(commit)) - flags(QUORATE)
    for path, names in (("docs/reference/metrics.md", metrics), ("docs/reference/openapi.json", api_names)):
        released = subprocess.run(["git", "-C", str(ROOT), "show", f"{commit}:{path}"], check=True, capture_output=True, text=True).stdout
        assert names(released), path
        missing |= names(released) - names((ROOT / path).read_text())
    assert not missing, missing


if __name__ == "__main__":
    tests = (one_old_and_two_new_members_serve_together_and_the_old_one_is_upgraded, a_cluster_is_upgraded_member_by_member,
             a_cluster_is_taken_over_in_any_order_and_back, both_builds_store_the_same_locks_znodes_consul_state_and_spaces,
             a_cluster_that_is_stuck_at_the_first_level_is_upgraded_and_can_go_back,
             an_old_member_that_is_held_below_the_floor_is_refused_with_advice,
             consul_agents_keep_their_sessions_while_the_servers_are_upgraded, released_server_flags_metrics_routes_and_json_names_stay)
    # The first case of a commit also builds that commit.
    run([case(test, commit, protocol) for commit, protocol in previous() for test in tests], seconds_max=3600)
