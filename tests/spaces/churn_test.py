#!/usr/bin/python3
"""Creates, moves and deletes spaces and replaces nodes while clients use the spaces through any node.

The test then checks each space's history, and that no resources leaked.

Usage: churn_test.py [case...]
QUORATE_SECONDS sets the minimum duration, and QUORATE_SEED sets the random seed.
"""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re

from harness.churn import PROTOCOLS, Churn
from harness.cluster import CommandFailed, assert_growth_below, run, wait_for
from harness.space_client import NO_WORKERS, WITH_WORKERS, SpaceClient, Watch
from harness.spaces import SpacesCluster

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))
MIB = 1 << 20


def descriptors(node):
    """Lists the node's open descriptors, except existing tables and log segments, and the io_uring that RocksDB threads open lazily."""
    folder = pathlib.Path(f"/proc/{node.process.pid}/fd")
    return sorted(target for target in map(os.readlink, folder.iterdir()) if not target.endswith((".sst", ".segment", "[io_uring]")))


def files(node):
    """Lists the node's files, except those of the store, the log and the journal, and the snapshots that are kept for a day after a deletion."""
    found = [str(path.relative_to(node.data_dir)) for path in node.data_dir.rglob("*") if path.is_file()]
    return {name for name in found if not re.fullmatch(r"keyspace/db/[^/]+|wal/\d+\.segment|journal/[^/]+\.jsonl|deleted/.*\.snap", name)}


def check_no_leaks(cluster, first_descriptors, first_files):
    def no_more_files(node, but=""):
        if more := [name for name in files(node) - first_files if not re.fullmatch(but, name)]:
            raise CommandFailed(" ".join(more))
        return True
    for node in cluster.members:
        for metric in ("quorate_spaces", "quorate_spaces_in_use", "quorate_spaces_watches", "quorate_etcd_connections", "quorate_etcd_calls"):
            wait_for(f"{metric} of {node.name} to be 0", lambda: node.metric(metric) == 0)
        wait_for(f"{node.name} to have no replica", lambda: "quorate_space_copies" not in cluster.metrics(node))
        wait_for(f"{node.name} to have no file of a space", lambda: no_more_files(node, but=r"snapshots/[0-9a-f]+\.snap"))
    segments = [segment for node in cluster.members for segment in (node.data_dir / "wal").glob("*.segment")]
    wait_for("the log to be let go", lambda: cluster.put("default", "much", "v" * MIB) and not any(segment.exists() for segment in segments))
    for node in cluster.members:  # A received snapshot of `default` is deleted when the log is truncated.
        wait_for(f"{node.name} to have no more files than at first", lambda: no_more_files(node))

    def closed():
        if len(now := descriptors(cluster.members[0])) > first_descriptors:
            raise CommandFailed(" ".join(now))
        return True
    wait_for(f"n1 to have its {first_descriptors} descriptors", closed)


def space_and_node_churn_keeps_histories_consistent_and_leaks_nothing():
    with SpacesCluster(4, start=False, flags=("--log-keep", "1MiB")) as cluster:
        for node, flags in zip(cluster.members, itertools.cycle((WITH_WORKERS, NO_WORKERS))):
            node.start(*flags)
        cluster.wait_healthy()
        cluster.quorate("space", "nodes", "--replace-after", "2s", "--moves-at-once", 3)
        n1, churn = cluster.members[0], Churn(cluster, SECONDS, SEED)
        initial = len(descriptors(n1)), files(n1)
        churn.run()
        for name in churn.live_spaces:
            churn.remove(name)
        check_no_leaks(cluster, *initial)


def deleted_spaces_leak_no_memory():
    """Each space has its replica on one node, and a watching client on the other."""
    space_count, numbers = 600 + int(2 * SECONDS), itertools.count()
    with SpacesCluster(2, start=False) as cluster, concurrent.futures.ThreadPoolExecutor(8) as pool:
        for node, flags in zip(cluster.members, (NO_WORKERS, WITH_WORKERS)):
            node.start(*flags)
        cluster.wait_healthy()

        def create_use_and_delete(_):
            number = next(numbers)
            name, (owner, other) = f"s{number}", (cluster.members[(number + step) % 2] for step in (0, 1))
            cluster.call("spaces/create", {"name": name, "nodes": owner.name, "protocol": PROTOCOLS[number % 3]})
            client = SpaceClient(other.etcd, name)
            with client.channel, contextlib.closing(Watch(client, needs_leader=False, key=b"k")) as watch:
                watch.revisions_until(client.put(b"k", bytes(100_000)))
                cluster.call("spaces/delete", {"name": name, "confirm": name})

        def resident_after(count):
            list(pool.map(create_use_and_delete, range(count)))
            wait_for("all to be gone", lambda: not any(
                node.metric("quorate_spaces") or node.metric("quorate_spaces_in_use") for node in cluster.members))
            return [node.resident_bytes() for node in cluster.members]
        before, after = resident_after(300), resident_after(space_count)
        for then, now in zip(before, after):
            assert_growth_below(12 * MIB, then, now)


if __name__ == "__main__":
    run([space_and_node_churn_keeps_histories_consistent_and_leaks_nothing, deleted_spaces_leak_no_memory])
