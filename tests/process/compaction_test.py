#!/usr/bin/env python3
"""Tests what compaction does to the quota and the disk: `compact --physical`, `defrag`, and the rows that stay in the files."""
import base64
import contextlib
import json
import os
import subprocess

from harness.cluster import QUORATE, Cluster, run, wait_for
from harness.spaces import SpacesCluster, b64

KEYS, VALUE_BYTES = 1_000, 8_000
DEAD_BYTES = "quorate_keyspace_dead_bytes"


def random_value():
    return base64.b64encode(os.urandom(VALUE_BYTES)).decode()


def put_keys(cluster, space, keys):
    """Writes values that do not compress, and returns the revision."""
    for first in range(0, len(keys), 100):
        puts = [{"request_put": {"key": b64(f"k/{key}"), "value": random_value()}} for key in keys[first:first + 100]]
        header = cluster.call("kv/txn", {"success": puts}, space)["header"]
    return int(header["revision"])


def overwrite_a_third(cluster, space):
    """Leaves too few dead records for an automatic sweep, and no run of them."""
    put_keys(cluster, space, range(KEYS))
    return put_keys(cluster, space, range(0, KEYS, 3))


def keyspace_bytes(member):
    total = 0
    for file in (member.data_dir / "keyspace").rglob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def quota_bytes(cluster, space, member):
    return int(cluster.call("maintenance/status", {}, space, at=member)["dbSize"])


def physical_compaction_returns_once_the_quota_no_longer_counts_the_history():
    with SpacesCluster(3, flags=("--election-timeout", "1500ms")) as cluster:  # An election would fail a write in flight.
        cluster.create("one", "--copies", "1")
        holder = cluster.node(cluster.nodes_of("one")[0])
        stranger = next(member for member in cluster.members if member is not holder)
        for space, member in ((None, holder), ("one", holder), ("one", stranger)):
            revision = overwrite_a_third(cluster, space)
            cluster.call("kv/compaction", {"revision": revision, "physical": True}, space, at=member)
            assert quota_bytes(cluster, space, member) < KEYS * VALUE_BYTES * 1.05, (space, member.name)

        assert cluster.call("maintenance/defragment", {}, "one", at=stranger) == {}


def defrag_frees_the_disk_space_of_a_compaction_that_has_just_begun():
    for space in (None, "one"):
        with SpacesCluster(1) as cluster:
            if space:
                cluster.create(space, "--copies", "1")
            cluster.call("kv/compaction", {"revision": overwrite_a_third(cluster, space)}, space)
            before = cluster.call("maintenance/hashkv", {}, space)["hash"]

            cluster.quorate("defrag", *(["--space", space] if space else []))
            assert KEYS * VALUE_BYTES < keyspace_bytes(cluster.members[0]) < KEYS * VALUE_BYTES * 1.1, space
            assert cluster.call("maintenance/hashkv", {}, space)["hash"] == before


def dead_rows_stay_dead_through_a_crash_a_backup_and_a_restore():
    with SpacesCluster(1) as cluster, SpacesCluster(1, start=False) as restored:
        member = cluster.members[0]
        overwrite_a_third(cluster, None)
        cluster.call("kv/deleterange", {"key": b64("k/1")})
        revision = put_keys(cluster, None, [2])
        cluster.call("kv/compaction", {"revision": revision, "physical": True})
        expected = cluster.call("maintenance/hashkv")["hash"], quota_bytes(cluster, None, member)

        backup = cluster.directory / "backup.snap"
        cluster.quorate("snapshot", "save", backup)
        assert backup.stat().st_size < KEYS * VALUE_BYTES * 1.1
        subprocess.run([QUORATE, "snapshot", "restore", backup, "--data-dir", restored.members[0].data_dir, "--name", "n1"], check=True,
                       capture_output=True)
        restored.members[0].start()
        assert restored.get(None, "k/1") is None
        assert restored.call("kv/range", {"key": b64("k/"), "range_end": b64("k0"), "count_only": True})["count"] == str(KEYS - 1)

        member.kill()
        member.start()
        cluster.wait_healthy()
        wait_for("the same state", lambda: (cluster.call("maintenance/hashkv")["hash"], quota_bytes(cluster, None, member)) == expected)
        assert member.metric(DEAD_BYTES) > KEYS * VALUE_BYTES / 3
        assert cluster.get(None, "k/1") is None


def overwriting_with_regular_compactions_stays_within_a_small_quota():
    with Cluster(1, flags=["--quota-backend-bytes", "32MiB"]) as cluster:
        load = "put --conns 8 --inflight 128 --keys 10000 --operations 400000 --compact-every 40000 --json".split()
        report = json.loads(subprocess.run([QUORATE, "bench", *load, "--endpoints", cluster.endpoints], check=True, capture_output=True).stdout)
        assert (report["ops"], report["errors"]) == (400_000, {}), report
        assert cluster.etcdctl("alarm", "list").stdout == ""


if __name__ == "__main__":
    run([physical_compaction_returns_once_the_quota_no_longer_counts_the_history, defrag_frees_the_disk_space_of_a_compaction_that_has_just_begun,
         dead_rows_stay_dead_through_a_crash_a_backup_and_a_restore, overwriting_with_regular_compactions_stays_within_a_small_quota])
