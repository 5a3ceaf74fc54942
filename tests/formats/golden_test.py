#!/usr/bin/env python3
"""Data directories and snapshot files that earlier builds wrote (made by tools/make_golden, kept here for good), opened by this build."""
import contextlib
import hashlib
import http.client
import json
import lzma
import pathlib
import re
import shutil
import signal
import struct
import subprocess
import time
import urllib.error

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from harness.consul.api import Connection
from harness.crashes import expect_exit
from harness.formats import consul_rows, spaces, znodes
from harness.formats.etcd_state import (ALL, PASSWORD, TABLE_KV, TABLE_LOCAL, TABLE_META, TABLE_TIME, TABLE_TOKEN, TABLE_VALUE, authenticate, call,
                                        case, feature_level, newest_level, read_state, rows, text)
from harness.secure_cluster import SecureCluster, quorate, tls_context_of
from harness.sites import consul
from harness.zookeeper import wire as zk

HERE = pathlib.Path(__file__).resolve().parent
# With users, a token, an alarm, leases and removed members: of the released build, and the first with commands of version 3, locks, znodes.
WHOLE = ("f5b6471-raft", "f5b6471-paxos", "f5b6471-zab", "level-5-paxos", "level-6-zab", "level-7-raft", "level-10-raft",
         "level-11-raft", "level-12-raft", "level-13-raft")
LEVEL_FLOOR = 12


def check(cluster, expected):
    cluster.wait_healthy()
    assert cluster.hashes() == [(expected["revision"], expected["hashkv"])], (cluster.hashes(), expected)
    for key, value in expected["get"].items():
        assert cluster.etcdctl("get", key, "--print-value-only").stdout == value + "\n", key
    answer = json.loads(cluster.etcdctl("get", "", "--prefix", "-w", "json").stdout)
    assert answer["count"] == expected["keys"], answer["count"]
    content = hashlib.sha256(json.dumps(answer["kvs"], sort_keys=True).encode()).hexdigest()  # every field of every key
    assert content == expected["content"], "the keys are not what they were"
    leased = cluster.etcdctl("lease", "timetolive", expected["lease"], "--keys").stdout
    assert "leased" in leased and "already expired" not in leased, leased
    return answer["header"]


def opened(name):
    expected = json.loads((HERE / f"{name}.json").read_text())
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / f"{name}.tar.xz")], check=True)
        for how in (signal.SIGKILL, signal.SIGTERM, signal.SIGKILL):  # what this build then leaves, it opens as well
            member.start()
            header = check(cluster, expected)
            assert header["cluster_id"] == expected["cluster_id"] and header["member_id"] == expected["member_id"], header
            member.kill(how)
        member.start()
        cluster.wait_healthy()
        cluster.etcdctl("put", "written", "by a later build")
        assert cluster.hashes()[0][0] == expected["revision"] + 1


def a_log_written_before_there_was_a_keyspace_on_disk_is_opened():
    """By commit e828e5c. HashKV is of today: rows of large values are written otherwise since, so that old build's differs."""
    opened("log-e828e5c")


def a_directory_with_a_released_log_and_a_keyspace_is_opened():
    opened("keyspace-1")


def expect_equal(found, expected, but=()):
    for name, value in found.items():
        assert name in but or value == expected[name], f"{name}\n  is       {json.dumps(value)}\n  and was  {json.dumps(expected[name])}"


def saved_rows(cluster):
    snapshot = cluster.directory / "now.snap"
    subprocess.run([QUORATE, "snapshot", "save", str(snapshot), "--endpoints", cluster.endpoints, "--user", f"root:{PASSWORD}",
                    "--space", "default"], check=True, capture_output=True)
    return rows(snapshot.read_bytes())


def golden_snapshot(name):
    return lzma.decompress((HERE / f"{name}.snap.xz").read_bytes())


def expect_rows(found, expected, token):
    """What this build makes of the older one's log is what that one made of it, byte by byte. But time goes on, and who saves a snapshot with a
    password makes a token. Older data also rises to the floor."""
    assert feature_level(found) == max(feature_level(expected), LEVEL_FLOOR)

    def lasting(state):
        state = znodes.without_deadlines(state)
        del state[TABLE_META, b"feature_level"]
        theirs = (TABLE_TOKEN, struct.pack(">Q", int(token.split(".")[1])))
        return {row: value for row, value in state.items() if row == theirs or row[0] not in (TABLE_LOCAL, TABLE_TIME, TABLE_TOKEN)}

    found, expected = lasting(found), lasting(expected)
    differing = sorted(row for row in found.keys() | expected.keys() if found.get(row) != expected.get(row))
    assert not differing, [(row, found.get(row), expected.get(row)) for row in differing]


def held_flags(expected):
    """Returns the flags that keep the directory at its feature level, or at the lowest level at which this build serves."""
    *others, level = expected["flags"]
    assert others[-1] == "--feature-level-max"
    return [*others, str(max(int(level), LEVEL_FLOOR))]


def put(member, token):
    return call(member, "kv/put", {"key": text("written"), "value": text("by a later build")}, token)


def everything_of_an_earlier_build_is_opened(name):
    """One half of it stands in that build's keyspace, the other only in its log: this build executes that anew."""
    expected = json.loads((HERE / f"{name}.json").read_text())
    token, opened_at = expected["token"], []
    with Cluster(1, protocol=expected["protocol"], start=False, flags=held_flags(expected)) as cluster:
        member = cluster.members[0]
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / f"{name}.tar.xz")], check=True)
        for how in (signal.SIGKILL, signal.SIGTERM, signal.SIGKILL):
            member.start()
            wait_for("an answer", lambda: call(member, "kv/range", {"key": text("a")}, token))
            opened_at.append(int(re.findall(r"the keyspace is open at index (\d+)", member.log_text())[-1]))
            expect_equal(read_state(member, token), expected)
            expect_rows(saved_rows(cluster), rows(golden_snapshot(name)), token)
            member.kill(how)
        assert 0 < opened_at[0] < opened_at[1] - 20, opened_at  # the entries between were executed by this build
        cluster.flags = []  # it rises as far as it can
        member.start()
        wait_for("an answer", lambda: call(member, "kv/range", {"key": text("a")}, token))
        wait_for("the upgrade's end", lambda: subprocess.run(
            [QUORATE, "upgrade", "finish", "--endpoints", member.etcd, "--user", f"root:{PASSWORD}"], capture_output=True).returncode == 0)
        wait_for("the newest feature level", lambda: feature_level(saved_rows(cluster)) == newest_level())
        try:
            raise AssertionError(f"there is an alarm, and yet: {put(member, token)}")
        except urllib.error.HTTPError as refused:
            assert b"database space exceeded" in refused.read()
        call(member, "maintenance/alarm", {"action": "DEACTIVATE", **expected["alarms"][0]}, token)
        assert int(put(member, token)["header"]["revision"]) == int(expected["header"]["revision"]) + 1


def a_damaged_table_file_of_an_earlier_build_is_never_served_in_part(name):
    """Damages the first block of each file in turn. The member either serves everything, or stops and names the damage."""
    expected = json.loads((HERE / f"{name}.json").read_text())
    archive, token, refusals = HERE / f"{name}.tar.xz", expected["token"], 0
    for table in re.findall(r"\S+\.sst", subprocess.check_output(["tar", "-tJf", archive], text=True)):
        with Cluster(1, protocol=expected["protocol"], start=False, flags=held_flags(expected)) as cluster:
            member = cluster.members[0]
            subprocess.run(["tar", "-C", cluster.directory, "-xJf", archive], check=True)
            data = bytearray((cluster.directory / table).read_bytes())
            data[10] ^= 1
            (cluster.directory / table).write_bytes(data)
            expect_exit(member.start().process, 2)

            def exit_or(ask):
                return wait_for("an answer or the exit", lambda: member.process.poll() is not None or ask())

            # The keys are compared by themselves first, because a later call may be what finds the damage and stops the member.
            if (keys := exit_or(lambda: call(member, "kv/range", ALL, token))) is not True:
                assert keys["kvs"] == expected["keys"]["kvs"], table
            if (found := exit_or(lambda: read_state(member, token))) is not True:
                expect_equal(found, expected)
            else:
                assert "damaged" in member.log_text(), member.log_text()
            refusals += "damaged" in member.log_text()
    assert refusals > 0


def a_snapshot_of_an_earlier_build_is_restored(name):
    expected = json.loads((HERE / f"{name}.json").read_text())
    with Cluster(1, protocol=expected["protocol"], start=False) as cluster:
        member = cluster.members[0]
        snapshot = cluster.directory / f"{name}.snap"
        snapshot.write_bytes(golden_snapshot(name))
        subprocess.run([QUORATE, "snapshot", "restore", str(snapshot), "--name", "n1", "--data-dir", str(member.data_dir), "--protocol",
                        expected["protocol"]],
                       check=True, capture_output=True)
        member.start()
        token = wait_for("an answer", lambda: authenticate(member))
        expect_equal(read_state(member, token), expected, but=("header", "hash", "members", "alarms"))  # a restore begins another cluster


def a_restored_directory_that_has_never_started_gets_its_revision_from_the_clock():
    """The directory was restored from level-12-raft.snap, and holds the mark that asks its first leader for a new revision."""
    expected = json.loads((HERE / "level-12-raft.json").read_text())
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "restored-1.tar.xz")], check=True)
        start_of_2026_ns, ns_per_revision = 1_767_225_600 * 10**9, 10_000
        clock_revision = (time.time_ns() - start_of_2026_ns) // ns_per_revision
        member = cluster.members[0].start()
        state = read_state(member, wait_for("an answer", lambda: authenticate(member)))
        expect_equal(state, expected, but=("header", "hash", "members", "alarms"))
        assert int(state["header"]["revision"]) >= clock_revision


def znodes_of_an_earlier_build_are_served_and_restored_from_both_kinds_of_snapshot():
    expected = json.loads((HERE / "level-7-raft.json").read_text())["zookeeper"]
    with Cluster(1, start=False) as cluster:
        member, port = cluster.members[0], znodes.open_port(cluster)
        ours, etcds = cluster.directory / "golden.snap", cluster.directory / "etcd.db"
        ours.write_bytes(golden_snapshot("level-7-raft"))
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "level-7-raft.tar.xz")], check=True)
        member.start()
        assert znodes.read_state(port, expected["session"]) == expected["tree"]
        cluster.etcdctl("--user", f"root:{PASSWORD}", "snapshot", "save", str(etcds))
        for snapshot in (ours, etcds):
            member.kill(signal.SIGKILL)
            shutil.rmtree(member.data_dir)
            subprocess.run([QUORATE, "snapshot", "restore", str(snapshot), "--name", "n1", "--data-dir", str(member.data_dir)], check=True,
                           capture_output=True)
            member.start()
            assert znodes.read_state(port, expected["session"]) == expected["tree"], snapshot


def spaces_of_an_earlier_build_are_opened_and_restored():
    expected = json.loads((HERE / "spaces-1.json").read_text())
    with Cluster(1, protocol="raft", start=False) as cluster:
        member, snapshot = cluster.members[0], cluster.directory / "all.snap"
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "spaces-1.tar.xz")], check=True)
        deleted, = member.data_dir.glob("deleted/raft-b.*.snap")
        assert json.loads(subprocess.check_output([QUORATE, "snapshot", "verify", deleted, "--json"]))["keys"] == len(expected["raft-b"]["keys"])
        for how in (signal.SIGTERM, signal.SIGKILL):
            member.start()
            assert spaces.read_state(member) == expected
            member.kill(how)
        shutil.rmtree(member.data_dir)
        snapshot.write_bytes(golden_snapshot("spaces-1"))
        subprocess.check_output([QUORATE, "snapshot", "restore", snapshot, "--name", "n1", "--data-dir", member.data_dir])
        member.start()
        assert spaces.read_state(member) == expected


def a_backup_that_is_marked_inconsistent_is_restored_and_says_so():
    with Cluster(1, start=False) as cluster:
        member, snapshot = cluster.members[0], cluster.directory / "all.snap"
        snapshot.write_bytes(golden_snapshot("spaces-2"))
        report = subprocess.check_output([QUORATE, "snapshot", "restore", snapshot, "--name", "n1", "--data-dir", member.data_dir,
                                          "--protocol", cluster.protocol, "--json"])
        assert json.loads(report)["backup"]["consistent"] is False
        member.start()
        assert wait_for("the key", lambda: call(spaces.within(member, "a"), "kv/range", {"key": text("k")}))["kvs"][0]["value"] == text("v")


def rate_limits_are_restored_and_enforced():
    with Cluster(1, start=False) as cluster:
        member, snapshot = cluster.members[0], cluster.directory / "all.snap"
        snapshot.write_bytes(golden_snapshot("limits-1"))
        subprocess.check_output([QUORATE, "snapshot", "restore", snapshot, "--name", "n1", "--data-dir", member.data_dir,
                                 "--protocol", cluster.protocol])
        member.start()
        assert wait_for("the limits", lambda: call(member, "traffic/list-limits", {}).get("limits")) == [
            {"space": "default", "caller": "batch", "requests_per_second": "200", "report_only": True},
            {"space": "default", "address": "127.0.0.1", "bytes_per_second": "1"}]
        wait_for("a refusal", lambda: "too many requests" in cluster.etcdctl("put", "k", "v" * 100, check=False).stderr)


def a_recovery_file_a_backup_and_a_profile_of_an_earlier_build_work_together():
    with SecureCluster(0) as cluster:
        node, profile = cluster.add_machine(), cluster.directory / "shop.profile"
        subprocess.run(["tar", "-C", cluster.directory, "-xJf", HERE / "credentials-1.tar.xz"], check=True)
        node.init("--backup", cluster.directory / "backup.snap")
        node.start().wait_serving()

        assert [(credential["kind"], credential["name"]) for credential in cluster.credentials() if credential["kind"].endswith("client")] == [
            ("client", "shop"), ("zookeeper-client", "zk")]
        assert quorate("get", "shop/a", "--endpoints", node.etcd, profile=profile).stdout == "shop/a\n1\n"
        assert json.loads(node.run("space", "describe", "eu", "--json").stdout)["settings"]["closed"] is True


def token_in_a_profile_of_an_earlier_build_works_until_its_credential_is_revoked():
    """Only the stored accessor id ties the token to the credential. The requests present root's certificate, which is not revoked."""
    with SecureCluster(0) as cluster:
        node = cluster.add_machine()
        subprocess.run(["tar", "-C", cluster.directory, "-xJf", HERE / "credentials-2.tar.xz"], check=True)
        token = re.search(r"^consul-token = (\S+)", (cluster.directory / "web.profile").read_text(), re.MULTILINE)[1]
        node.init("--backup", cluster.directory / "backup.snap", "--consul")
        node.start().wait_serving()

        def register():
            context = tls_context_of(node.profile)
            with contextlib.closing(http.client.HTTPSConnection(node.consul, context=context, timeout=PATIENCE_SECONDS)) as connection:
                connection.request("PUT", "/v1/quorate/instance/web/a", json.dumps({"Port": 80, "TTL": "1h"}), {"X-Consul-Token": token})
                return connection.getresponse().status

        wait_for("the token to be accepted", lambda: register() == http.HTTPStatus.OK)
        node.run("credentials", "revoke", "web")
        wait_for("the token to be refused", lambda: register() == http.HTTPStatus.FORBIDDEN)


def rows_in_the_dead_lists_of_an_earlier_build_stay_dead():
    """The key `deleted` still has its old value on disk, but its tombstone is gone. The keys k00 to k09 were overwritten."""
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "dead-lists-1.tar.xz")], check=True)
        member = cluster.members[0].start()
        cluster.wait_healthy()
        expected = [word for key in range(40) for word in (f"k{key:02}", 50 * ("new" if key < 10 else "old"))]
        assert member.metric("quorate_keyspace_dead_bytes") > 0

        for _ in range(2):
            assert cluster.etcdctl("get", "", "--prefix").stdout.split() == ["hot", "39", *expected]
            cluster.etcdctl("defrag")
            member.kill()
            member.start()
            cluster.wait_healthy()
        assert member.metric("quorate_keyspace_dead_bytes") == 0


def consul_writes_with_acl_conditions_are_replayed():
    """The directory has no keyspace. If this build computed a condition differently, it would skip an acknowledged write."""
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "acl-condition-1.tar.xz")], check=True)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        cluster.members[0].start("--listen-consul", address, "--consul", "acl.enabled=true")
        assert wait_for("the key", lambda: consul(address, "kv/k?raw&token=root")) == "v"
        instance, = consul(address, "health/service/web?token=root")
        assert (instance["Service"]["Port"], instance["Checks"][0]["Output"]) == (2, "2"), instance


def partitions_and_increments_of_an_earlier_build_are_opened_and_replayed():
    """The keyspace has a leaving worker and another. The log adds a third, which the second still owes a partition, and one more increment."""
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "partitions-1.tar.xz")], check=True)
        member = cluster.members[0].start()
        workers = wait_for("the lock", lambda: call(member, "locks/list", {"name": "p"}))["locks"][0]["holders"]
        tokens = [{partition.get("number", 0): int(partition["token"]) for partition in worker["partitions"]} for worker in workers]
        assert tokens == [{0: 4}, {3: 12, 4: 13, 5: 14, 1: 16}, {2: 20}], tokens
        assert [worker.get("stop_from") for worker in workers] == ["4", "16", None]
        assert call(member, "kv/range", {"key": text("g/0/n")})["kvs"][0]["value"] == text("42")


def commands_of_level_13_are_replayed_to_the_same_rows():
    """The directory has no keyspace, so this build applies the whole log. The snapshot has the rows that version 0.10.0 made of it."""
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", cluster.directory, "-xJf", HERE / "level-13-log.tar.xz"], check=True)
        member, snapshot = cluster.members[0], cluster.directory / "now.snap"
        cluster.flags = ["--advertise-etcd", "127.0.0.1:2379", "--advertise-peer", "127.0.0.1:2380", "--listen-peer", member.peer,
                         "--feature-level-max", "13"]
        member.start()
        wait_for("a snapshot", lambda: spaces.quorate(member, "snapshot", "save", str(snapshot), "--space", "default"))
        found, expected = (rows(file.read_bytes()) for file in (snapshot, cluster.directory / "default.snap"))
        lasting = [row for row in found.keys() | expected.keys() if row[0] not in (TABLE_LOCAL, TABLE_TIME)]
        assert not (differing := [(row, found.get(row), expected.get(row)) for row in lasting if found.get(row) != expected.get(row)]), differing

        member.kill()
        zookeeper, address = znodes.open_port(cluster), consul_rows.open_port(cluster)
        member.start()
        workers = wait_for("the lock", lambda: call(member, "locks/list", {"name": "p"}))["locks"][0]["holders"]
        assert [[partition.get("number", 0) for partition in worker["partitions"]] for worker in workers] == [[0, 1], [2, 3]], workers
        assert call(member, "kv/range", {"key": text("n")})["kvs"][0]["value"] == text("42")
        assert spaces.listed(member)["closed"]["closed"] is True
        with znodes.connect(zookeeper) as client:
            assert [client.ok(zk.get_data(path))[0] for path in ("/ipv6", "/czxid")] == [b"new", b"new"]

        nodes = wait_for("Consul's port", lambda: consul(address, "catalog/nodes?token=golden"))
        assert [node["Meta"]["quorate-instance"] for node in nodes if "quorate-instance" in node["Meta"]] == ["api/stays"], nodes
        web, = consul(address, "health/service/web?token=golden")
        assert [port["Name"] for port in web["Service"]["Ports"]] == ["metrics", "http"], web


def placeholders_of_restored_workers_keep_their_partitions_from_starting():
    with Cluster(1, protocol="raft", start=False) as cluster:
        subprocess.run(["tar", "-C", cluster.directory, "-xJf", HERE / "level-13-log.tar.xz", "restored"], check=True)
        member = cluster.members[0]
        member.data_dir = cluster.directory / "restored"
        member.start()
        placeholders = wait_for("the lock", lambda: call(member, "locks/list", {"name": "p"}))["locks"][0]["holders"]
        assert [(ticket["mode"], ticket.get("partitions")) for ticket in placeholders] == [("PARTITIONED", None)] * 2, placeholders
        try:
            raise AssertionError(call(member, "locks/acquire", {"name": "p", "mode": "PARTITIONED", "places": 4, "ttl_ms": 1000, "no_wait": True}))
        except urllib.error.HTTPError as refused:
            assert b"is held by ticket" in (reason := refused.read()), reason


def both_versions_of_the_consul_snapshot_file_are_restored():
    plain = {"TCP": "192.0.2.1:1"}
    for name, definitions in (("consul-archive-1", [plain]),
                              ("consul-archive-1001", [plain, {"TCP": "192.0.2.1:2", "TCPUseTLS": True}, {"UDP": "192.0.2.1:3"}])):
        with Cluster(1, start=False) as cluster:
            address = f"127.0.0.1:{free_ports(1)[0]}"
            cluster.members[0].start("--listen-consul", address)
            wait_for("Consul's port", lambda: consul(address, "catalog/nodes"))
            with Connection(address) as connection:
                answer = connection.call("PUT", "snapshot", (HERE / f"{name}.snap").read_bytes())
            assert answer.code == 200, answer.text

            assert consul(address, "kv/k")[0]["Value"] == text("v"), name
            restored = [check["Definition"] for check in consul(address, "health/checks/web")]
            assert restored == [{"Interval": "1h0m0s", **definition} for definition in definitions], name


def named_ports_of_a_consul_service_are_restored():
    with Cluster(1, start=False) as cluster:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        cluster.members[0].start("--listen-consul", address)
        wait_for("Consul's port", lambda: consul(address, "catalog/nodes"))
        with Connection(address) as connection:
            answer = connection.call("PUT", "snapshot", (HERE / "consul-ports-1.snap").read_bytes())
        assert answer.code == 200, answer.text

        instance, = consul(address, "health/service/web")
        assert instance["Service"]["Port"] == 8080, instance
        assert instance["Service"]["Ports"] == [{"Name": "metrics", "Port": 9090, "Default": False}, {"Name": "http", "Port": 8080, "Default": True}]
        assert instance["Checks"][0]["Definition"] == {"Interval": "1h0m0s", "TCP": "192.0.2.1:1"}, instance


def a_standby_of_an_earlier_build_is_opened_and_promoted():
    with Cluster(1, protocol="raft", start=False) as cluster:
        member = cluster.members[0]
        member.name, member.data_dir = "n2", cluster.directory / "n2"
        subprocess.run(["tar", "-C", str(cluster.directory), "-xJf", str(HERE / "sites-1.tar.xz")], check=True)
        member.start("--listen-peer", member.peer)
        listed = wait_for("the table", lambda: call(member, "spaces/list", {"serializable": True}))
        assert [(node["zone"], node["role"]) for node in listed["nodes"]] == [("east", "regular"), ("west", "standby")]
        tenant, = listed["spaces"]
        assert tenant["settings"]["leader_zones"] == "east" and tenant["copies"][1]["role"] == "read replica", tenant
        transaction, = spaces.quorate(member, "standby", "promote", "--confirm", "n2")["promotion"]["transactions"]
        assert transaction["present_in"] == ["tenant"] and len(transaction["missing_in"]) == 1, transaction  # The other space was deleted.
        assert wait_for("the key", lambda: call(spaces.within(member, "tenant"), "kv/range", {"key": text("k")}))["count"] == "1"


def a_snapshot_file_is_restored():
    expected = json.loads((HERE / "keyspace-1.json").read_text())
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        shutil.rmtree(member.data_dir, ignore_errors=True)
        snapshot = cluster.directory / "keyspace-1.snap"
        snapshot.write_bytes(lzma.decompress((HERE / "keyspace-1.snap.xz").read_bytes()))
        done = subprocess.run([QUORATE, "snapshot", "restore", str(snapshot), "--name", "n1", "--data-dir",
                               str(member.data_dir)], capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        member.start()
        cluster.wait_healthy()
        for key, value in expected["get"].items():
            assert cluster.etcdctl("get", key, "--print-value-only").stdout == value + "\n", key
        answer = json.loads(cluster.etcdctl("get", "", "--prefix", "--keys-only", "-w", "json").stdout)
        assert answer["count"] == expected["keys"], answer["count"]


def records_of_several_models_are_restored_and_given_on():
    """tests/formats/record-2.snap is written, and read more closely, by src/backup/restore/record_formats_test.cc."""
    golden = (HERE / "record-2.snap").read_bytes()
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        snapshot = cluster.directory / "now.snap"
        subprocess.run([QUORATE, "snapshot", "restore", str(HERE / "record-2.snap"), "--name", "n1", "--data-dir", str(member.data_dir),
                        "--bump-revision", "0"], check=True, capture_output=True)
        for _ in range(2):
            member.start()
            cluster.wait_healthy()
            assert cluster.etcdctl("get", "", "--prefix", "--keys-only").stdout.split() == ["a", "b"]
            assert cluster.etcdctl("get", "a", "--print-value-only").stdout == "etcd's again\n"
            member.kill(signal.SIGKILL)
        member.start()
        cluster.wait_healthy()
        subprocess.run([QUORATE, "snapshot", "save", str(snapshot), "--endpoints", cluster.endpoints], check=True, capture_output=True)
        was, found = ({row: value for row, value in rows(file).items() if row[0] in (TABLE_KV, TABLE_VALUE)}
                      for file in (golden, snapshot.read_bytes()))
        assert found == was


if __name__ == "__main__":
    run([a_log_written_before_there_was_a_keyspace_on_disk_is_opened, a_directory_with_a_released_log_and_a_keyspace_is_opened,
         a_snapshot_file_is_restored, records_of_several_models_are_restored_and_given_on,
         znodes_of_an_earlier_build_are_served_and_restored_from_both_kinds_of_snapshot, spaces_of_an_earlier_build_are_opened_and_restored,
         a_standby_of_an_earlier_build_is_opened_and_promoted, a_backup_that_is_marked_inconsistent_is_restored_and_says_so,
         rate_limits_are_restored_and_enforced, consul_writes_with_acl_conditions_are_replayed,
         a_recovery_file_a_backup_and_a_profile_of_an_earlier_build_work_together,
         token_in_a_profile_of_an_earlier_build_works_until_its_credential_is_revoked,
         both_versions_of_the_consul_snapshot_file_are_restored, named_ports_of_a_consul_service_are_restored,
         rows_in_the_dead_lists_of_an_earlier_build_stay_dead, partitions_and_increments_of_an_earlier_build_are_opened_and_replayed,
         a_restored_directory_that_has_never_started_gets_its_revision_from_the_clock,
         commands_of_level_13_are_replayed_to_the_same_rows, placeholders_of_restored_workers_keep_their_partitions_from_starting,
         *(case(test, name) for test in (everything_of_an_earlier_build_is_opened, a_snapshot_of_an_earlier_build_is_restored)
           for name in WHOLE),
         *(case(a_damaged_table_file_of_an_earlier_build_is_never_served_in_part, name) for name in ("f5b6471-raft", "level-10-raft"))])
