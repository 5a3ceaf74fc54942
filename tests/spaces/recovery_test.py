#!/usr/bin/python3
"""Tests the recovery of spaces after the loss of replicas, nodes or a keyspace."""
import contextlib
import json
import secrets
import signal
import subprocess
import threading

from harness.cluster import PATIENCE_SECONDS, QUORATE, Proxy, run, wait_for
from harness.spaces import SpacesCluster
from backup_test import REVISION_BUMP, names, offline, refused

PROTOCOLS = ("raft", "paxos", "zab")


def a_space_is_recovered_from_the_log_of_its_last_replica():
    with SpacesCluster(3) as cluster:
        for name in (*PROTOCOLS, "forced"):
            cluster.create(name, "--on", "n2,n3", "--protocol", name if name in PROTOCOLS else "raft")
            cluster.put(name, "k", name)
        refused("the majority is not lost", cluster.quorate("space", "recover", "raft", check=False))
        cluster.node("n3").kill()
        cluster.node("n2").kill()
        cluster.node("n2").start()  # The writes that n2 had applied are only in its log, and no leader can tell it that they are committed.
        wait_for("the survivor", lambda: [replica["role"] for replica in cluster.describe("raft")["copies"]] == ["follower", "unreachable"])

        save = ("snapshot", "save", cluster.directory / "all.snap", "--all-spaces")
        refused("--ignore", cluster.quorate(*save, check=False))
        cluster.quorate(*save, "--ignore", "raft,paxos,zab,forced")
        assert "n2 has the space up to revision" in cluster.quorate("space", "recover", "raft", "--dry-run").stderr
        assert cluster.describe("raft")["state"] == "leaderless"
        for name in PROTOCOLS:
            cluster.quorate("space", "recover", name, "--on", "n1,n2")
            assert cluster.get(name, "k") == name
            assert int(cluster.put(name, "k", "new")["header"]["revision"]) > REVISION_BUMP
        cluster.call("spaces/delete", {"name": "forced", "confirm": "forced", "force": True})
        wait_for("its file", lambda: "forced" in cluster.quorate("space", "deleted").stdout)
        cluster.quorate("space", "restore", "back", "--deleted", "--of", "forced", "--on", "n1")
        assert cluster.get("back", "k") == "forced"

        cluster.node("n3").start()
        wait_for("the old groups to go", lambda: names(cluster) == sorted((*PROTOCOLS, "back")))
        assert [cluster.get(name, "k", cluster.node("n3")) for name in PROTOCOLS] == ["new"] * 3


def a_recovered_cluster_keeps_the_spaces_of_its_survivor_and_names_the_others():
    with SpacesCluster(3) as cluster:
        survivor = cluster.node("n1")
        for name in (*PROTOCOLS, "far"):
            cluster.create(name, *(("--protocol", name, "--on", "n1,n2") if name in PROTOCOLS else ("--on", "n3")))
            cluster.put(name, "stored", name)
        survivor.kill(signal.SIGTERM)
        survivor.start()
        for name in PROTOCOLS:
            cluster.put(name, "logged", name)
        for member in cluster.members:
            member.kill()
        assert "NO copy of these, which are left out: far" in offline("recover", "--data-dir", survivor.data_dir, "--dry-run").stdout
        report = json.loads(offline("recover", "--data-dir", survivor.data_dir, "--json").stdout)
        assert (report["spaces"], report["spaces_left_out"]) == (sorted(PROTOCOLS), ["far"]), report
        survivor.start()
        for name in PROTOCOLS:
            assert (cluster.get(name, "stored"), cluster.get(name, "logged")) == (name, name)
            assert int(cluster.put(name, "k", "new")["header"]["revision"]) > REVISION_BUMP
        assert wait_for("the list", lambda: names(cluster)) == sorted(PROTOCOLS)
        wait_for("the node to be up", lambda: [node["state"] for node in cluster.call("spaces/list").get("nodes", [])] == ["up"])
        refused("no complete replica", cluster.quorate("space", "restore", "far", "--from-data-dir", report["kept_in"], check=False))
        cluster.quorate("space", "restore", "far", "--from-data-dir", cluster.node("n3").data_dir, "--on", "n1")
        assert cluster.get("far", "stored") == "far"


def after_keyspace_damage_replicas_are_rebuilt_and_a_sole_replica_is_marked_broken():
    with SpacesCluster(3) as cluster:
        victim, file = cluster.node("n1"), cluster.directory / "a.snap"
        cluster.put("default", "k", "v")
        cluster.quorate("space", "save", "default", file)
        cluster.quorate("space", "restore", "shared", file, at=victim)  # A restored space's initial state is not in the log.
        cluster.quorate("space", "restore", "lone", file, "--on", "n1", at=victim)
        cluster.wait_serving("shared")
        victim.kill(signal.SIGTERM)
        for table in victim.data_dir.glob("keyspace/db/*.sst"):
            table.write_bytes(bytes(table.stat().st_size))
        victim.start()
        wait_for("its state", lambda: all(int(replica.get("applied", 0)) for replica in cluster.describe("shared")["copies"]))
        assert cluster.get("shared", "k", victim) == "v"
        wait_for("the lone one to be named", lambda: cluster.describe("lone")["copies"][0]["role"] == "broken")
        cluster.quorate("space", "restore", "lone", file, "--replace")
        assert cluster.get("lone", "k") == "v"
        wait_for("the broken one to go", lambda: names(cluster) == ["lone", "shared"])


def a_restore_whose_node_is_lost_frees_its_name():
    with SpacesCluster(3) as cluster:
        lost, file = cluster.node("n3"), cluster.directory / "a.snap"
        cluster.create("a", "--on", "n1")
        cluster.quorate("space", "save", "a", file)
        for name in ("a", "b"):
            cluster.call("backups/plant", {"settings": {"name": name}, "replace": True}, at=lost)
        lost.kill()
        wait_for("its deletion", lambda: "b" not in names(cluster) or cluster.call("spaces/delete", {"name": "b", "confirm": "b"}) and False)
        wait_for("the policy", lambda: cluster.quorate("space", "nodes", "--replace-after", "1s"))
        wait_for("nothing to be left", lambda: names(cluster) == ["a"])
        cluster.quorate("space", "restore", "a", file, "--replace", "--on", "n1,n2,n3")
        assert names(cluster) == ["a"]  # The replaced space accepts no more writes.
        wait_for("the doctor to miss a replica", lambda: "space a: fewer replicas" in cluster.quorate("doctor", check=False).stdout)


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
    with SpacesCluster(3) as cluster, contextlib.closing(PausingProxy(cluster.members[0].etcd, 100_000)) as proxy:
        file, (lost, *others) = cluster.directory / "a.snap", cluster.members
        cluster.create("a")
        cluster.put("a", "k", secrets.token_hex(200_000))
        cluster.quorate("space", "save", "a", file)
        endpoints = ",".join([proxy.address, *(node.etcd for node in others)])
        with subprocess.Popen([QUORATE, "space", "restore", "b", file, "--copies", "1", "--endpoints", endpoints, "--timeout", "30"],
                              stderr=subprocess.PIPE, text=True) as restore:
            wait_for("the upload to begin", proxy.paused.is_set)
            for node in others:
                node.kill()
            proxy.resumed.set()
            wait_for("the last byte to arrive", lambda: 'space="b"' in cluster.metrics(lost))
            cluster.metrics(lost)  # This takes another event loop iteration, so the reply to the last chunk has been sent.
            lost.kill()
            for node in others:
                node.start()
            wait_for("the policy", lambda: cluster.quorate("space", "nodes", "--replace-after", "1s"))
            wait_for("the restore to be given up", lambda: names(cluster) == ["a"])
            output = restore.communicate(timeout=PATIENCE_SECONDS)[1]
        assert restore.returncode != 0 and "was aborted" in output, output


if __name__ == "__main__":
    run([a_space_is_recovered_from_the_log_of_its_last_replica, a_recovered_cluster_keeps_the_spaces_of_its_survivor_and_names_the_others,
         after_keyspace_damage_replicas_are_rebuilt_and_a_sole_replica_is_marked_broken, a_restore_whose_node_is_lost_frees_its_name,
         a_restore_abandoned_after_its_upload_reports_the_failure])
