#!/usr/bin/python3
"""Tests the recovery of spaces after the loss of replicas, nodes or a keyspace."""
import contextlib
import json
import secrets
import signal
import subprocess
import threading

from backup_test import BUMP, names, offline, refused
from fleet import PATIENCE_SECONDS, QUORATE, Fleet, run, wait_for
from cluster import Proxy  # Importing fleet.py puts this module's folder on sys.path.

PROTOCOLS = ("raft", "paxos", "zab")


def a_space_is_recovered_from_the_log_of_its_last_replica():
    with Fleet(3) as fleet:
        for name in (*PROTOCOLS, "forced"):
            fleet.create(name, "--on", "n2,n3", "--protocol", name if name in PROTOCOLS else "raft")
            fleet.put(name, "k", name)
        refused("no majority is lost", fleet.quorate("space", "recover", "raft", check=False))
        fleet.node("n3").kill()
        fleet.node("n2").kill()
        fleet.node("n2").start()  # The writes that n2 had applied are only in its log, and no leader can tell it that they are committed.
        wait_for("the survivor", lambda: [copy["role"] for copy in fleet.describe("raft")["copies"]] == ["follower", "unreachable"])

        save = ("snapshot", "save", fleet.directory / "all.snap", "--all-spaces")
        refused("--ignore", fleet.quorate(*save, check=False))
        fleet.quorate(*save, "--ignore", "raft,paxos,zab,forced")
        assert "n2 has it up to revision" in fleet.quorate("space", "recover", "raft", "--dry-run").stderr
        assert fleet.describe("raft")["state"] == "leaderless"
        for name in PROTOCOLS:
            fleet.quorate("space", "recover", name, "--on", "n1,n2")
            assert fleet.get(name, "k") == name
            assert int(fleet.put(name, "k", "new")["header"]["revision"]) > BUMP
        fleet.call("spaces/delete", {"name": "forced", "confirm": "forced", "force": True})
        wait_for("its file", lambda: "forced" in fleet.quorate("space", "deleted").stdout)
        fleet.quorate("space", "restore", "back", "--deleted", "--of", "forced", "--on", "n1")
        assert fleet.get("back", "k") == "forced"

        fleet.node("n3").start()
        wait_for("the old groups to go", lambda: names(fleet) == sorted((*PROTOCOLS, "back")))
        assert [fleet.get(name, "k", fleet.node("n3")) for name in PROTOCOLS] == ["new"] * 3


def a_recovered_cluster_keeps_the_spaces_of_its_survivor_and_names_the_others():
    with Fleet(3) as fleet:
        survivor = fleet.node("n1")
        for name in (*PROTOCOLS, "far"):
            fleet.create(name, *(("--protocol", name, "--on", "n1,n2") if name in PROTOCOLS else ("--on", "n3")))
            fleet.put(name, "stored", name)
        survivor.kill(signal.SIGTERM)
        survivor.start()
        for name in PROTOCOLS:
            fleet.put(name, "logged", name)
        for member in fleet.members:
            member.kill()
        assert "NO copy of these, which are left out: far" in offline("recover", "--data-dir", survivor.data_dir, "--dry-run").stdout
        report = json.loads(offline("recover", "--data-dir", survivor.data_dir, "--json").stdout)
        assert (report["spaces"], report["spaces_left_out"]) == (sorted(PROTOCOLS), ["far"]), report
        survivor.start()
        for name in PROTOCOLS:
            assert (fleet.get(name, "stored"), fleet.get(name, "logged")) == (name, name)
            assert int(fleet.put(name, "k", "new")["header"]["revision"]) > BUMP
        assert wait_for("the list", lambda: names(fleet)) == sorted(PROTOCOLS)
        wait_for("the node to be up", lambda: [node["state"] for node in fleet.call("spaces/list").get("nodes", [])] == ["up"])
        refused("no whole copy", fleet.quorate("space", "restore", "far", "--from-data-dir", report["kept_in"], check=False))
        fleet.quorate("space", "restore", "far", "--from-data-dir", fleet.node("n3").data_dir, "--on", "n1")
        assert fleet.get("far", "stored") == "far"


def after_keyspace_damage_replicas_are_rebuilt_and_a_sole_replica_is_marked_broken():
    with Fleet(3) as fleet:
        victim, file = fleet.node("n1"), fleet.directory / "a.snap"
        fleet.put("default", "k", "v")
        fleet.quorate("space", "save", "default", file)
        fleet.quorate("space", "restore", "shared", file, at=victim)  # A restored space's initial state is not in the log.
        fleet.quorate("space", "restore", "lone", file, "--on", "n1", at=victim)
        fleet.wait_serving("shared")
        victim.kill(signal.SIGTERM)
        for table in victim.data_dir.glob("keyspace/db/*.sst"):
            table.write_bytes(bytes(table.stat().st_size))
        victim.start()
        wait_for("its state", lambda: all(int(copy.get("applied", 0)) for copy in fleet.describe("shared")["copies"]))
        assert fleet.get("shared", "k", victim) == "v"
        wait_for("the lone one to be named", lambda: fleet.describe("lone")["copies"][0]["role"] == "broken")
        fleet.quorate("space", "restore", "lone", file, "--replace")
        assert fleet.get("lone", "k") == "v"
        wait_for("the broken one to go", lambda: names(fleet) == ["lone", "shared"])


def a_restore_whose_node_is_lost_frees_its_name():
    with Fleet(3) as fleet:
        lost, file = fleet.node("n3"), fleet.directory / "a.snap"
        fleet.create("a", "--on", "n1")
        fleet.quorate("space", "save", "a", file)
        for name in ("a", "b"):
            fleet.call("backups/plant", {"settings": {"name": name}, "replace": True}, at=lost)
        lost.kill()
        wait_for("its deletion", lambda: "b" not in names(fleet) or fleet.call("spaces/delete", {"name": "b", "confirm": "b"}) and False)
        wait_for("the policy", lambda: fleet.quorate("space", "nodes", "--replace-after", "1s"))
        wait_for("nothing to be left", lambda: names(fleet) == ["a"])
        fleet.quorate("space", "restore", "a", file, "--replace", "--on", "n1,n2,n3")
        assert names(fleet) == ["a"]  # The replaced space accepts no more writes.
        wait_for("the doctor to miss a copy", lambda: "space a: fewer copies" in fleet.quorate("doctor", check=False).stdout)


class PausingProxy(Proxy):
    """Stops forwarding after `limit` bytes in one direction, until `resumed` is set."""

    def __init__(self, target, limit):
        self.limit, self.paused, self.resumed = limit, threading.Event(), threading.Event()
        super().__init__(target)

    def carry(self, source, sink):
        carried = 0
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if (carried := carried + len(data)) > self.limit:
                    self.paused.set()
                    self.resumed.wait()
                sink.sendall(data)
        self.end([source, sink])


def a_restore_abandoned_after_its_upload_reports_the_failure():
    """The other nodes die during the upload, so the restoring node receives the last byte but cannot commit the restore."""
    with Fleet(3) as fleet, contextlib.closing(PausingProxy(fleet.members[0].etcd, 100_000)) as proxy:
        file, (lost, *others) = fleet.directory / "a.snap", fleet.members
        fleet.create("a")
        fleet.put("a", "k", secrets.token_hex(200_000))
        fleet.quorate("space", "save", "a", file)
        endpoints = ",".join([proxy.address, *(node.etcd for node in others)])
        with subprocess.Popen([QUORATE, "space", "restore", "b", file, "--copies", "1", "--endpoints", endpoints, "--timeout", "30"],
                              stderr=subprocess.PIPE, text=True) as restore:
            wait_for("the upload to begin", proxy.paused.is_set)
            for node in others:
                node.kill()
            proxy.resumed.set()
            wait_for("the last byte to arrive", lambda: 'space="b"' in fleet.metrics(lost))
            fleet.metrics(lost)  # This takes another event loop iteration, so the reply to the last chunk has been sent.
            lost.kill()
            for node in others:
                node.start()
            wait_for("the policy", lambda: fleet.quorate("space", "nodes", "--replace-after", "1s"))
            wait_for("the restore to be given up", lambda: names(fleet) == ["a"])
            said = restore.communicate(timeout=PATIENCE_SECONDS)[1]
        assert restore.returncode != 0 and "was given up" in said, said


if __name__ == "__main__":
    run([a_space_is_recovered_from_the_log_of_its_last_replica, a_recovered_cluster_keeps_the_spaces_of_its_survivor_and_names_the_others,
         after_keyspace_damage_replicas_are_rebuilt_and_a_sole_replica_is_marked_broken, a_restore_whose_node_is_lost_frees_its_name,
         a_restore_abandoned_after_its_upload_reports_the_failure])
