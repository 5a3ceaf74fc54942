#!/usr/bin/python3
"""Tests saving, restoring, copying and importing spaces."""
import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import threading
import urllib.request

from fleet import PATIENCE_SECONDS, QUORATE, CommandFailed, Fleet, b64, free_ports, run, wait_for

sys.path += [str(pathlib.Path(__file__).resolve().parent.parent / folder) for folder in ("compat", "zookeeper")]
import old_files  # noqa: E402
import wire as zk  # noqa: E402
from etcd_peer import EtcdCluster  # noqa: E402

BUMP = 1_000_000_000


def offline(*arguments, check=True):
    done = subprocess.run([QUORATE, *map(str, arguments)], text=True, capture_output=True, timeout=5 * PATIENCE_SECONDS)
    assert not check or done.returncode == 0, done.stderr
    return done


def refused(why, done):
    assert done.returncode in (1, 2) and why in done.stderr, (why, done)


def names(fleet):
    return [space["settings"]["name"] for space in fleet.spaces()]


def keys(fleet, space, at=None):
    return wait_for(f"the keys of {space}", lambda: fleet.call("kv/range", {"key": b64("\0"), "range_end": b64("\0")}, space, at)).get("kvs", [])


def restore_cluster(fleet, file):
    """Restores every member from `file` and starts the cluster. Returns the completed restore command of the last member."""
    members = ["--initial-cluster", ",".join(f"{m.name}={m.peer}" for m in fleet.members)] if fleet.size > 1 else []
    for member in fleet.members:
        done = offline("snapshot", "restore", file, "--name", member.name, "--data-dir", member.data_dir, "--protocol", fleet.protocol, *members)
        member.start()
    wait_for("its members", lambda: len(fleet.call("spaces/list").get("nodes", [])) == fleet.size)
    fleet.wait_healthy()
    return done


def a_space_can_be_restored_under_a_new_name_in_place_or_after_deletion():
    with Fleet(3) as fleet:
        file, port = fleet.directory / "a.snap", free_ports(1)[0]
        first = fleet.create("a", "--on", "n2,n3", "--protocol", "zab", "--quota", "50MiB", "--listen", f":{port}")
        lease = wait_for("a lease", lambda: fleet.call("lease/grant", {"TTL": 9000}, "a"))["ID"]
        wait_for("its key", lambda: fleet.call("kv/put", {"key": b64("leased"), "lease": lease}, "a"))
        for index in range(4):
            fleet.put("a", f"large-{index}", os.urandom(150_000).hex())
        saved = keys(fleet, "a")
        fleet.quorate("space", "save", "a", file, at=fleet.node("n1"))
        later = int(fleet.put("a", "later", "x")["header"]["revision"])

        refused("--replace", fleet.quorate("space", "restore", "a", file, check=False))
        fleet.quorate("space", "restore", "b", file, "--on", "n1,n2,n3", "--protocol", "paxos")
        assert fleet.wait_serving("b", ["n1", "n2", "n3"])["settings"]["quota_bytes"] == str(50 << 20)
        assert all(keys(fleet, "b", at) == saved for at in fleet.members)
        assert int(wait_for("the lease", lambda: fleet.call("lease/timetolive", {"ID": lease}, "b"))["TTL"]) > 0

        fleet.quorate("space", "restore", "a", file, "--replace", at=fleet.node("n1"))
        second = fleet.wait_serving("a", ["n2", "n3"])
        assert second["id"] != first["id"] and second["settings"] == first["settings"], second
        assert keys(fleet, "a") == saved
        assert int(fleet.put("a", "second", "y")["header"]["revision"]) > later + BUMP
        wait_for("its port", lambda: fleet.etcdctl("get", "second", endpoints=f"127.0.0.2:{port}").stdout == "second\ny\n")
        wait_for("the replaced one to go", lambda: names(fleet) == ["a", "b"])

        fleet.quorate("space", "delete", "a", "--confirm", "a")
        wait_for("its end", lambda: names(fleet) == ["b"])
        listed = [line.split() for line in fleet.quorate("space", "deleted").stdout.splitlines()[1:]]
        assert [(line[0], int(line[1], 16)) for line in listed] == [("a", int(second["id"])), ("a", int(first["id"]))], listed
        fleet.quorate("space", "restore", "a", "--deleted")
        fleet.quorate("space", "restore", "earlier", "--deleted", "--id", listed[1][1])
        for member in fleet.members:
            member.kill()
        for member in fleet.members:
            member.start()
        assert (fleet.get("a", "second"), fleet.get("earlier", "later"), keys(fleet, "b")) == ("y", "x", saved)


def write_in(fleet, spaces, key, at=None):
    return fleet.call("dtx/run", {"parts": [{"space": space, "success": [{"request_put": {"key": b64(key)}}]} for space in spaces]}, at=at)


def a_backup_of_all_spaces_contains_no_partial_transaction():
    spaces, over, answered = ("default", "a", "b", "c"), threading.Event(), []

    def transact(fleet, at):
        while not over.is_set():
            key = str(random.getrandbits(64))
            try:
                write_in(fleet, spaces, key, at)
                answered.append(b64(key))
            except CommandFailed:
                pass

    with Fleet(3) as fleet, Fleet(2, start=False) as new, Fleet(1, start=False) as bare:
        fleet.create("a", "--protocol", "paxos")
        fleet.create("b", "--on", "n2", "--protocol", "zab")
        fleet.create("c", "--on", "n3")
        file, plain = fleet.directory / "all.snap", fleet.directory / "default.snap"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            try:
                writers = [pool.submit(transact, fleet, at) for at in fleet.members]
                for _ in range(4):
                    count = len(answered)
                    wait_for("more transactions", lambda: len(answered) > count + 10)
                    before = set(answered)
                    fleet.quorate("snapshot", "save", file, "--all-spaces")
                    found = json.loads(offline("snapshot", "status", file, "--json").stdout)["spaces"]
                    assert len(found) == 4 and len({space["keys"] for space in found}) == 1, found
            finally:
                over.set()
            for writer in writers:
                writer.result()
        assert json.loads(offline("snapshot", "verify", file, "--json").stdout)["keys"] == 4 * found[0]["keys"]
        assert "--all-spaces saves these too: a, b, c" in fleet.quorate("snapshot", "save", plain).stderr

        assert "with the spaces a, b, c" in restore_cluster(new, file).stdout
        held = [{kv["key"] for kv in keys(new, space)} for space in spaces]
        assert before <= held[0] and held == [held[0]] * 4
        assert new.wait_serving("b", ["n2"])["id"] != fleet.describe("b")["id"]
        wait_for("a transaction there", lambda: write_in(new, spaces, "new"))

        assert "NOT restored: a, b, c" in restore_cluster(bare, plain).stderr
        assert names(bare) == []
        refused("a, b, c, default", bare.quorate("space", "restore", "d", file, check=False))
        bare.quorate("space", "restore", "d", file, "--of", "default")
        fleet.quorate("space", "copy", "c", "--to", bare.endpoints, "--as", "copied")
        assert {kv["key"] for kv in keys(bare, "d")} == held[0]
        assert {kv["key"] for kv in keys(bare, "copied")} >= set(answered)


def etcd_and_zookeeper_data_can_be_imported_into_spaces():
    with EtcdCluster(1) as etcd, Fleet(1) as fleet:
        file, port = fleet.directory / "etcd.db", free_ports(1)[0]
        etcd.etcdctl("put", "k", "saved")
        etcd.etcdctl("snapshot", "save", str(file))
        etcd.etcdctl("put", "k", "live")
        fleet.quorate("space", "restore", "file", file)
        fleet.create("live")
        offline("import", "etcd", etcd.endpoints, "--to", fleet.endpoints, "--space", "live", "--once")
        etcd.etcdctl("put", "k", "last")
        etcd.members[0].kill()
        fleet.quorate("space", "restore", "stopped", etcd.members[0].data_dir)
        assert [fleet.get(space, "k") for space in ("file", "live", "stopped", "default")] == ["saved", "live", "last", None]
        assert fleet.describe("stopped")["revision"] == "4"

        tree = old_files.snapshot(old_files.node("/kept", b"data"))
        old = old_files.directory(fleet.directory / "zk", {"snapshot.0": tree, "log.1": old_files.log(1)})
        fleet.create("zk")
        offline("import", "zookeeper", "--from-dir", old, "--to", fleet.endpoints, "--space", "zk", "--timeout", "60s")
        fleet.quorate("space", "update", "zk", "--listen-zookeeper", f":{port}")
        assert wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{port}")).ok(zk.get_data("/kept"))[0] == b"data"


def a_damaged_unfinished_or_unauthorized_restore_creates_no_space():
    with Fleet(1) as fleet:
        member, file, bad = fleet.members[0], fleet.directory / "all.snap", fleet.directory / "bad.snap"
        fleet.create("a")
        fleet.put("a", "k", "v")
        fleet.call("maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}, "a")
        fleet.quorate("snapshot", "save", file, "--all-spaces")
        whole = file.read_bytes()
        second = whole.index(b"QRTSPAC1") + 8
        flipped = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in (second + 100, len(whole) - 30, len(whole) - 1)]
        for content in (b"", whole[:second], whole[:-100], *flipped):
            bad.write_bytes(content)
            refused("bad.snap", offline("snapshot", "verify", bad, check=False))
            refused("bad.snap", fleet.quorate("space", "restore", "a", bad, "--replace", check=False))

        def begin():
            return fleet.call("backups/plant", {"settings": {"name": "a"}, "replace": True})["space_id"]
        fleet.quorate("snapshot", "save", bad)
        for why, data in (("snapshot", bytes(1000)), ("former members", bad.read_bytes())):
            try:
                raise RuntimeError(fleet.call("backups/plant", {"space_id": begin(), "data": base64.b64encode(data).decode()}))
            except CommandFailed as error:
                assert why in str(error), error
            wait_for("nothing to be left", lambda: names(fleet) == ["a"])
        begin()
        member.kill()
        member.start()
        wait_for("nothing to be left", lambda: names(fleet) == ["a"])
        assert fleet.get("a", "k") == "v"

        fleet.quorate("space", "delete", "a", "--confirm", "a")
        kept, = wait_for("its file", lambda: list(member.data_dir.glob("deleted/*.snap")))
        name, ms, rest = kept.name.split(".", 2)
        old = kept.with_name(f"{name}.{int(ms) - 86_400_000}.{rest}")
        old.write_bytes(kept.read_bytes())
        member.kill(signal.SIGTERM)
        member.start()
        wait_for("yesterday's file to go", lambda: not old.exists())
        offline("snapshot", "verify", kept)

        fleet.wait_healthy()
        for words in (("user", "add", "root:r"), ("user", "add", "ann:a"), ("auth", "enable")):
            fleet.etcdctl(*words)
        for words in (("snapshot", "save", bad, "--all-spaces"), ("space", "deleted"), ("space", "restore", "a", file)):
            refused("permission denied", fleet.quorate(*words, "--user", "ann:a", check=False))
            fleet.quorate(*words, "--user", "root:r")


def only_a_save_of_all_spaces_updates_the_last_backup_time():
    with Fleet(1) as fleet:
        def counted():
            with urllib.request.urlopen(f"http://{fleet.members[0].admin}/vitals", timeout=PATIENCE_SECONDS) as page:
                return json.load(page)[0].get("backup_ms")
        fleet.create("a")
        fleet.put("a", "k", "v")
        fleet.quorate("snapshot", "save", fleet.directory / "default.snap")
        fleet.quorate("space", "save", "a", fleet.directory / "a.snap")
        assert not counted()
        folder = fleet.directory / "backups"
        fleet.quorate("snapshot", "save", "--to", folder)
        assert json.loads(offline("snapshot", "verify", folder, "--json").stdout)["keys"] == 1
        wait_for("the backup to count", counted)


def a_write_in_flight_at_a_deletion_is_refused_only_if_it_has_not_happened():
    with Fleet(3) as fleet, concurrent.futures.ThreadPoolExecutor(8) as pool:
        asked = fleet.leader()
        stopped = next(member for member in fleet.members if member is not asked)
        fleet.create("a", "--on", f"{asked.name},{stopped.name}")
        acknowledged, refused_keys, deleted = set(), set(), threading.Event()

        def write_until_deleted(writer):
            for number in itertools.count():
                key = b64(f"{writer}/{number}")
                try:
                    fleet.call("kv/put", {"key": key}, "a", asked)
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
                fleet.call("spaces/delete", {"name": "a", "confirm": "a"}, at=asked)
                wait_for("a refusal", lambda: "was deleted" in fleet.quorate("get", "k", "--space", "a", at=asked, check=False).stderr)
            stopped.process.send_signal(signal.SIGCONT)
            wait_for("its end", lambda: not fleet.spaces() or not fleet.call("spaces/delete", {"name": "a", "confirm": "a"}))
        finally:
            deleted.set()
        for writer in writers:
            writer.result()
        fleet.quorate("space", "restore", "a", "--deleted")
        everything = {"key": b64("\0"), "range_end": b64("\0"), "keys_only": True}
        restored = {kv["key"] for kv in wait_for("its keys", lambda: fleet.call("kv/range", everything, "a"))["kvs"]}
        assert acknowledged <= restored and not refused_keys & restored, (acknowledged - restored, refused_keys & restored)


if __name__ == "__main__":
    run([a_space_can_be_restored_under_a_new_name_in_place_or_after_deletion, a_backup_of_all_spaces_contains_no_partial_transaction,
         etcd_and_zookeeper_data_can_be_imported_into_spaces, a_damaged_unfinished_or_unauthorized_restore_creates_no_space,
         only_a_save_of_all_spaces_updates_the_last_backup_time, a_write_in_flight_at_a_deletion_is_refused_only_if_it_has_not_happened])
