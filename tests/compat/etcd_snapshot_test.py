#!/usr/bin/env python3
"""A snapshot that etcdctl saves of Quorate makes a member of etcd, and one of etcd makes a member of Quorate: with all that was in it."""
import json
import pathlib
import shutil
import signal
import subprocess

from harness.etcd.peer import EtcdCluster
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run

FILLED = 3000
SINCE_COMPACTION = 6  # revisions, by what fill() does


def fill(cluster):
    """Some of everything: values small and large, deletions, transactions, a compaction, a lease, a role and a user."""
    done = subprocess.run([QUORATE, "bench", "fill", "--endpoints", cluster.endpoints, "--keys", str(FILLED), "--value-bytes", "300"],
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr
    ctl = cluster.etcdctl
    ctl("put", "large", "x" * 100_000)
    for i in range(20):
        ctl("put", "often", f"value {i}")
    ctl("del", "often")
    ctl("put", "often", "again")
    ctl("put", "gone", "soon")
    ctl("txn", stdin="\nput a 1\nput b 2\ndel gone\n\n\n")
    revision = json.loads(ctl("get", "a", "-w", "json").stdout)["header"]["revision"]
    ctl("compact", str(revision - 5))
    ctl("put", "after", "the compaction")
    lease = ctl("lease", "grant", "5000").stdout.split()[1]
    ctl("put", "--lease", lease, "leased", "for a while")
    ctl("role", "add", "reader")
    ctl("role", "grant-permission", "reader", "read", "a", "c")
    ctl("user", "add", "root:secret")
    ctl("user", "add", "ann:word")
    ctl("user", "grant-role", "ann", "reader")
    return lease


def content(cluster):
    """The revision, and for each one that is not compacted all keys with all that is known of them."""
    def at(revision):
        return json.loads(cluster.etcdctl("get", "", "--prefix", "--rev", str(revision), "-w", "json").stdout)

    now = at(0)["header"]["revision"]
    return now, {revision: at(revision)["kvs"] for revision in range(now - SINCE_COMPACTION, now + 1)}


def check(cluster, expected, lease):
    assert content(cluster) == expected, "the keys or their history are others"
    left = json.loads(cluster.etcdctl("lease", "timetolive", "--keys", lease, "-w", "json").stdout)
    assert left["granted-ttl"] == 5000 and 4000 < left["ttl"] <= 5000 and len(left["keys"]) == 1, left
    assert "reader" in cluster.etcdctl("user", "get", "ann").stdout
    assert "[a, c)" in cluster.etcdctl("role", "get", "reader").stdout
    cluster.etcdctl("user", "grant-role", "root", "root")
    cluster.etcdctl("auth", "enable")
    assert cluster.etcdctl("--user", "ann:word", "get", "b", "--print-value-only").stdout == "2\n"
    assert cluster.etcdctl("--user", "ann:word", "put", "b", "3", check=False).returncode != 0
    cluster.etcdctl("--user", "root:secret", "lease", "revoke", lease)
    assert cluster.etcdctl("--user", "root:secret", "get", "leased").stdout == ""


def of_quorate_for_etcd():
    with Cluster(1) as ours, EtcdCluster(1, start=False) as theirs:
        lease = fill(ours)
        file = str(ours.directory / "saved.db")
        ours.etcdctl("snapshot", "save", file)
        status = json.loads(ours.etcdctl("snapshot", "status", file, "-w", "json").stdout)
        expected = content(ours)
        assert status["revision"] == expected[0] and status["totalKey"] > FILLED, status
        assert status["totalSize"] == pathlib.Path(file).stat().st_size - 32, status
        member = theirs.members[0]
        ours.etcdctl("snapshot", "restore", file, "--name", member.name, "--data-dir", str(member.data_dir),
                     "--initial-cluster", f"{member.name}=http://{member.peer}", "--initial-advertise-peer-urls", f"http://{member.peer}")
        member.start()
        theirs.wait_healthy()
        check(theirs, expected, lease)


def of_etcd_for_quorate():
    with EtcdCluster(1) as theirs, Cluster(1, start=False) as ours:
        lease = fill(theirs)
        file = str(theirs.directory / "saved.db")
        theirs.etcdctl("snapshot", "save", file)
        expected = content(theirs)
        member = ours.members[0]
        done = subprocess.run([QUORATE, "snapshot", "restore", file, "--bump-revision", "0", "--name", member.name, "--data-dir",
                               str(member.data_dir), "--protocol", ours.protocol], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stderr
        member.start()
        ours.wait_healthy()
        check(ours, expected, lease)


def of_a_stopped_etcds_own_file():
    """Its directory is not taken for an empty one: there are other people's data in it."""
    with EtcdCluster(1) as theirs, Cluster(1, start=False) as ours:
        theirs.etcdctl("put", "a", "b")
        theirs.members[0].kill(signal.SIGTERM)
        folder, member = theirs.members[0].data_dir, ours.members[0]
        refused = subprocess.run([QUORATE, "serve", "--data-dir", str(folder), "--listen-etcd", member.etcd], capture_output=True, text=True,
                                 timeout=PATIENCE_SECONDS)
        assert refused.returncode != 0 and f"quorate snapshot restore {folder} " in refused.stderr, refused.stderr
        done = subprocess.run([QUORATE, "snapshot", "restore", str(folder / "member/snap/db"), "--name", member.name, "--data-dir",
                               str(member.data_dir), "--protocol", ours.protocol], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stderr
        member.start()
        ours.wait_healthy()
        assert ours.etcdctl("get", "a", "--print-value-only").stdout == "b\n"


def of_a_killed_etcds_own_file():
    """Its last writes stand in its log alone: the restore says how many. A second life of that etcd puts them into the file."""
    def restore(name):
        done = subprocess.run([QUORATE, "snapshot", "restore", str(folder / "member/snap/db"), "--data-dir", str(theirs.directory / name),
                               "--skip-hash-check", "--initial-cluster-token", "t", "--initial-advertise-peer-urls", "http://127.0.0.1:2380"],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stderr
        return done.stderr

    with EtcdCluster(1) as theirs:
        member = theirs.members[0]
        folder = member.data_dir
        member.kill(signal.SIGTERM)
        member.start("--backend-batch-interval", "1h")
        theirs.wait_healthy()
        for key in range(3):
            theirs.etcdctl("put", str(key), "x")
        member.kill(signal.SIGKILL)
        warning = restore("killed")
        assert "lacks the last 3 writes of that etcd" in warning and f"quorate snapshot restore {folder}" in warning, warning
        member.start()
        theirs.wait_healthy()
        member.kill(signal.SIGTERM)
        assert "lacks" not in restore("stopped")
        shutil.rmtree(folder / "member/wal")
        assert "not a saved snapshot" in restore("alone")


def of_nothing():
    """A store without a key has a snapshot, too."""
    with Cluster(1) as ours:
        file = str(ours.directory / "saved.db")
        ours.etcdctl("snapshot", "save", file)
        status = json.loads(ours.etcdctl("snapshot", "status", file, "-w", "json").stdout)
        assert status["revision"] == 0 and status["totalKey"] > 0, status


if __name__ == "__main__":
    run([of_quorate_for_etcd, of_etcd_for_quorate, of_a_stopped_etcds_own_file, of_a_killed_etcds_own_file, of_nothing])
