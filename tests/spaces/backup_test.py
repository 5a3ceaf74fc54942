#!/usr/bin/python3
"""Tests saving, restoring, copying and importing spaces."""
import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import re
import signal
import subprocess
import threading
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, free_ports, run, wait_for
from harness.etcd.peer import EtcdCluster
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import data_files, wire as zk

REVISION_BUMP = 100_000_000
FIFTEEN_DIGITS = 10**14


def offline(*arguments, check=True):
    done = subprocess.run([QUORATE, *map(str, arguments)], text=True, capture_output=True, timeout=5 * PATIENCE_SECONDS)
    assert not check or done.returncode == 0, done.stderr
    return done


def refused(why, done):
    assert done.returncode in (1, 2) and why in done.stderr, (why, done)


def names(cluster):
    return [space["settings"]["name"] for space in cluster.spaces()]


def keys(cluster, space, at=None):
    return wait_for(f"the keys of {space}", lambda: cluster.call("kv/range", {"key": b64("\0"), "range_end": b64("\0")}, space, at)).get("kvs", [])


def restore_cluster(cluster, file, *flags):
    """Restores every member from `file` and starts the cluster. Returns the completed restore command of the last member."""
    members = ["--initial-cluster", ",".join(f"{m.name}={m.peer}" for m in cluster.members)] if cluster.size > 1 else []
    for member in cluster.members:
        done = offline("snapshot", "restore", file, "--name", member.name, "--data-dir", member.data_dir, "--protocol", cluster.protocol, *members,
                       *flags)
        member.start()
    wait_for("its members", lambda: len(cluster.call("spaces/list").get("nodes", [])) == cluster.size)
    cluster.wait_healthy()
    return done


def a_space_can_be_restored_under_a_new_name_in_place_or_after_deletion():
    with SpacesCluster(3) as cluster:
        file, port = cluster.directory / "a.snap", free_ports(1)[0]
        first = cluster.create("a", "--on", "n2,n3", "--protocol", "zab", "--quota", "50MiB", "--listen", f":{port}")
        lease = wait_for("a lease", lambda: cluster.call("lease/grant", {"TTL": 9000}, "a"))["ID"]
        wait_for("its key", lambda: cluster.call("kv/put", {"key": b64("leased"), "lease": lease}, "a"))
        for index in range(4):
            cluster.put("a", f"large-{index}", os.urandom(150_000).hex())
        saved = keys(cluster, "a")
        cluster.quorate("space", "save", "a", file, at=cluster.node("n1"))
        later = int(cluster.put("a", "later", "x")["header"]["revision"])

        refused("--replace", cluster.quorate("space", "restore", "a", file, check=False))
        n1 = cluster.node("n1")
        for flags in ((), ("--replace",)):
            refused("for itself (--listen-etcd)", cluster.quorate("space", "restore", "b", file, "--listen", n1.etcd, *flags, at=n1, check=False))
        cluster.quorate("space", "restore", "b", file, "--on", "n1,n2,n3", "--protocol", "paxos")
        assert cluster.wait_serving("b", ["n1", "n2", "n3"])["settings"]["quota_bytes"] == str(50 << 20)
        assert all(keys(cluster, "b", at) == saved for at in cluster.members)
        assert int(wait_for("the lease", lambda: cluster.call("lease/timetolive", {"ID": lease}, "b"))["TTL"]) > 0

        cluster.quorate("space", "restore", "a", file, "--replace", at=cluster.node("n1"))
        second = cluster.wait_serving("a", ["n2", "n3"])
        assert second["id"] != first["id"] and second["settings"] == first["settings"], second
        assert keys(cluster, "a") == saved
        assert int(cluster.put("a", "second", "y")["header"]["revision"]) > later + REVISION_BUMP
        wait_for("its port", lambda: cluster.etcdctl("get", "second", endpoints=f"127.0.0.2:{port}").stdout == "second\ny\n")
        wait_for("the replaced one to go", lambda: names(cluster) == ["a", "b"])

        cluster.quorate("space", "delete", "a", "--confirm", "a")
        wait_for("its end", lambda: names(cluster) == ["b"])
        listed = [line.split() for line in cluster.quorate("space", "deleted").stdout.splitlines()[1:]]
        assert [(line[0], int(line[1], 16)) for line in listed] == [("a", int(second["id"])), ("a", int(first["id"]))], listed
        cluster.quorate("space", "restore", "a", "--deleted")
        cluster.quorate("space", "restore", "earlier", "--deleted", "--id", listed[1][1])
        for member in cluster.members:
            member.kill()
        for member in cluster.members:
            member.start()
        assert (cluster.get("a", "second"), cluster.get("earlier", "later"), keys(cluster, "b")) == ("y", "x", saved)


def a_restored_space_blocks_held_locks_and_has_short_revisions_unless_tokens_would_fall():
    def restore(name, *flags):
        warnings = cluster.quorate("space", "restore", name, file, *flags).stderr
        return int(cluster.put(name, "k", "v")["header"]["revision"]), warnings

    with SpacesCluster(1, flags=("--feature-level-max", "12")) as cluster:
        file, member = cluster.directory / "a.snap", cluster.members[0]
        cluster.create("a")
        wait_for("the lock", lambda: cluster.call("locks/acquire", {"name": "l", "ttl_ms": 3_600_000}, "a"))
        cluster.quorate("space", "save", "a", file)
        assert json.loads(offline("snapshot", "verify", file, "--json").stdout)["locks"] == 1

        short, warnings = restore("a", "--replace")
        assert short < FIFTEEN_DIGITS
        holder, = cluster.call("locks/list", {"name": "l"}, "a")["locks"][0]["holders"]
        assert int(holder["ttl_ms"]) == 3_600_000, holder

        advised = int(re.search(r"0\.8\.0.* --bump-revision (\d{16})", warnings)[1])
        long, warnings = restore("a", "--replace", "--bump-revision", 2 * advised)
        assert "0.8.0" not in warnings
        assert restore("a", "--replace")[0] > long

        member.kill()
        offline("recover", "--data-dir", member.data_dir, "--force", "--bump-revision", advised)
        member.start()
        cluster.wait_healthy()
        assert restore("b")[0] > advised, "the earlier recovery may have raised a space of this name"


def write_in(cluster, spaces, key, at=None):
    return cluster.call("dtx/run", {"parts": [{"space": space, "success": [{"request_put": {"key": b64(key)}}]} for space in spaces]}, at=at)


def a_backup_of_all_spaces_contains_no_partial_transaction():
    spaces, stop, acknowledged = ("default", "a", "b", "c"), threading.Event(), []

    def transact(cluster, at):
        while not stop.is_set():
            key = str(random.getrandbits(64))
            try:
                write_in(cluster, spaces, key, at)
                acknowledged.append(b64(key))
            except CommandFailed:
                pass

    with SpacesCluster(3) as cluster, SpacesCluster(2, start=False) as new, SpacesCluster(1, start=False) as partial:
        cluster.create("a", "--protocol", "paxos")
        cluster.create("b", "--on", "n2", "--protocol", "zab")
        cluster.create("c", "--on", "n3")
        file, plain = cluster.directory / "all.snap", cluster.directory / "default.snap"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            try:
                writers = [pool.submit(transact, cluster, at) for at in cluster.members]
                for _ in range(4):
                    count = len(acknowledged)
                    wait_for("more transactions", lambda: len(acknowledged) > count + 10)
                    before = set(acknowledged)
                    cluster.quorate("snapshot", "save", file, "--all-spaces")
                    found = json.loads(offline("snapshot", "status", file, "--json").stdout)["spaces"]
                    assert len(found) == 4 and len({space["keys"] for space in found}) == 1, found
            finally:
                stop.set()
            for writer in writers:
                writer.result()
        assert json.loads(offline("snapshot", "verify", file, "--json").stdout)["keys"] == 4 * found[0]["keys"]
        assert "lacks these spaces: a, b, c" in cluster.quorate("snapshot", "save", plain, "--space", "default").stderr

        assert "with the spaces a, b, c" in restore_cluster(new, file).stdout
        held = [{kv["key"] for kv in keys(new, space)} for space in spaces]
        assert before <= held[0] and held == [held[0]] * 4
        assert new.wait_serving("b", ["n2"])["id"] != cluster.describe("b")["id"]
        wait_for("a transaction there", lambda: write_in(new, spaces, "new"))
        wait_for("the quiet spaces to remove their snapshot files", lambda: not list(new.directory.glob("*/snapshots/*-*.snap")))

        refused("space a: the source lacks it", offline("snapshot", "restore", plain, "--data-dir", partial.members[0].data_dir, check=False))
        assert "NOT restored: a, b, c" in restore_cluster(partial, plain, "--accept-data-loss").stderr
        assert names(partial) == []
        refused("a, b, c, default", partial.quorate("space", "restore", "d", file, check=False))
        partial.quorate("space", "restore", "d", file, "--of", "default")
        cluster.quorate("space", "copy", "c", "--to", partial.endpoints, "--as", "copied")
        assert {kv["key"] for kv in keys(partial, "d")} == held[0]
        assert {kv["key"] for kv in keys(partial, "copied")} >= set(acknowledged)


def etcd_and_zookeeper_data_can_be_imported_into_spaces():
    with EtcdCluster(1) as etcd, SpacesCluster(1) as cluster:
        file, port = cluster.directory / "etcd.db", free_ports(1)[0]
        etcd.etcdctl("put", "k", "saved")
        etcd.etcdctl("snapshot", "save", str(file))
        etcd.etcdctl("put", "k", "live")
        cluster.quorate("space", "restore", "file", file)
        cluster.create("live")
        offline("import", "etcd", etcd.endpoints, "--to", cluster.endpoints, "--space", "live", "--once")
        etcd.etcdctl("put", "k", "last")
        etcd.members[0].kill()
        cluster.quorate("space", "restore", "stopped", etcd.members[0].data_dir)
        assert [cluster.get(space, "k") for space in ("file", "live", "stopped", "default")] == ["saved", "live", "last", None]
        assert cluster.describe("stopped")["revision"] == "4"

        tree = data_files.snapshot(data_files.node("/kept", b"data"))
        old = data_files.directory(cluster.directory / "zk", {"snapshot.0": tree, "log.1": data_files.log(1)})
        cluster.create("zk")
        offline("import", "zookeeper", "--from-dir", old, "--to", cluster.endpoints, "--space", "zk", "--timeout", "60s")
        cluster.quorate("space", "update", "zk", "--listen-zookeeper", f":{port}")
        assert wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{port}")).ok(zk.get_data("/kept"))[0] == b"data"


def a_damaged_unfinished_or_unauthorized_restore_creates_no_space():
    with SpacesCluster(1) as cluster:
        member, file, bad = cluster.members[0], cluster.directory / "all.snap", cluster.directory / "bad.snap"
        cluster.create("a")
        cluster.put("a", "k", "v")
        cluster.call("maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}, "a")
        cluster.quorate("snapshot", "save", file, "--all-spaces")
        whole = file.read_bytes()
        second = whole.index(b"QRTSPAC1") + 8
        flipped = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in (second + 100, len(whole) - 30, len(whole) - 1)]
        for content in (b"", whole[:second], whole[:-100], *flipped):
            bad.write_bytes(content)
            refused("bad.snap", offline("snapshot", "verify", bad, check=False))
            refused("bad.snap", cluster.quorate("space", "restore", "a", bad, "--replace", check=False))

        def begin():
            return cluster.call("backups/plant", {"settings": {"name": "a"}, "replace": True})["space_id"]
        cluster.quorate("snapshot", "save", bad, "--space", "default")
        for why, data in (("snapshot", bytes(1000)), ("former members", bad.read_bytes())):
            try:
                raise RuntimeError(cluster.call("backups/plant", {"space_id": begin(), "data": base64.b64encode(data).decode()}))
            except CommandFailed as error:
                assert why in str(error), error
            wait_for("nothing to be left", lambda: names(cluster) == ["a"])
        begin()
        member.kill()
        member.start()
        wait_for("nothing to be left", lambda: names(cluster) == ["a"])
        assert cluster.get("a", "k") == "v"

        cluster.quorate("space", "delete", "a", "--confirm", "a")
        kept, = wait_for("its file", lambda: list(member.data_dir.glob("deleted/*.snap")))
        name, ms, rest = kept.name.split(".", 2)
        old = kept.with_name(f"{name}.{int(ms) - 86_400_000}.{rest}")
        old.write_bytes(kept.read_bytes())
        member.kill(signal.SIGTERM)
        member.start()
        wait_for("yesterday's file to go", lambda: not old.exists())
        offline("snapshot", "verify", kept)

        cluster.wait_healthy()
        for words in (("user", "add", "root:r"), ("user", "add", "ann:a"), ("auth", "enable")):
            cluster.etcdctl(*words)
        for words in (("snapshot", "save", bad, "--all-spaces"), ("space", "deleted"), ("space", "restore", "a", file)):
            refused("permission denied", cluster.quorate(*words, "--user", "ann:a", check=False))
            cluster.quorate(*words, "--user", "root:r")


def only_a_save_of_all_spaces_updates_the_last_backup_time():
    with SpacesCluster(1) as cluster:
        def last_backup_ms():
            with urllib.request.urlopen(f"http://{cluster.members[0].admin}/vitals", timeout=PATIENCE_SECONDS) as page:
                return json.load(page)[0].get("backup_ms")
        cluster.create("a")
        cluster.put("a", "k", "v")
        cluster.quorate("snapshot", "save", cluster.directory / "default.snap", "--space", "default")
        cluster.quorate("space", "save", "a", cluster.directory / "a.snap")
        assert not last_backup_ms()
        folder = cluster.directory / "backups"
        cluster.quorate("snapshot", "save", "--to", folder)
        assert json.loads(offline("snapshot", "verify", folder, "--json").stdout)["keys"] == 1
        wait_for("the backup to count", last_backup_ms)


def a_write_in_flight_at_a_deletion_is_refused_only_if_it_has_not_happened():
    with SpacesCluster(3) as cluster, concurrent.futures.ThreadPoolExecutor(8) as pool:
        contacted = cluster.leader()
        stopped = next(member for member in cluster.members if member is not contacted)
        cluster.create("a", "--on", f"{contacted.name},{stopped.name}")
        acknowledged, refused_keys, deleted = set(), set(), threading.Event()

        def write_until_deleted(writer):
            for number in itertools.count():
                key = b64(f"{writer}/{number}")
                try:
                    cluster.call("kv/put", {"key": key}, "a", contacted)
                    acknowledged.add(key)
                except CommandFailed as failed:
                    if not json.loads(str(failed).partition(": ")[2]).get("may_have_happened"):
                        refused_keys.add(key)
                    if deleted.is_set():
                        return
        writers = [pool.submit(write_until_deleted, writer) for writer in range(8)]
        try:
            wait_for("writes", lambda: len(acknowledged) >= 16)
            stopped.process.send_signal(signal.SIGSTOP)  # The puts stay in flight until the space has its quorum again.
            with contextlib.suppress(CommandFailed):  # On a slow machine, the node may already be known to be down.
                cluster.call("spaces/delete", {"name": "a", "confirm": "a"}, at=contacted)
                wait_for("a refusal", lambda: "was deleted" in cluster.quorate("get", "k", "--space", "a", at=contacted, check=False).stderr)
            stopped.process.send_signal(signal.SIGCONT)
            wait_for("its end", lambda: not cluster.spaces() or not cluster.call("spaces/delete", {"name": "a", "confirm": "a"}))
        finally:
            deleted.set()
        for writer in writers:
            writer.result()
        cluster.quorate("space", "restore", "a", "--deleted")
        everything = {"key": b64("\0"), "range_end": b64("\0"), "keys_only": True}
        restored = {kv["key"] for kv in wait_for("its keys", lambda: cluster.call("kv/range", everything, "a"))["kvs"]}
        assert acknowledged <= restored and not refused_keys & restored, (acknowledged - restored, refused_keys & restored)


if __name__ == "__main__":
    run([a_space_can_be_restored_under_a_new_name_in_place_or_after_deletion, a_backup_of_all_spaces_contains_no_partial_transaction,
         etcd_and_zookeeper_data_can_be_imported_into_spaces, a_damaged_unfinished_or_unauthorized_restore_creates_no_space,
         a_restored_space_blocks_held_locks_and_has_short_revisions_unless_tokens_would_fall,
         only_a_save_of_all_spaces_updates_the_last_backup_time, a_write_in_flight_at_a_deletion_is_refused_only_if_it_has_not_happened])
