#!/usr/bin/python3
"""Tests that the commands that handle many keys do not wait for the server once for each of them."""
import base64
import contextlib
import json
import subprocess
import threading

from harness.cluster import PATIENCE_SECONDS, QUORATE, Proxy, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk

NAMES = [f"{number:05}" for number in range(600)]
MARKED = json.dumps({"apiVersion": "v1", "metadata": {"deletionTimestamp": "2027-01-01T00:00:00Z"}})


class CountingProxy(Proxy):
    """Counts the pieces in which the clients' bytes arrive. A client that waits for each response sends a piece for each request."""

    def __init__(self, target):
        self.pieces = 0
        super().__init__(target)

    def relay(self, near, far):
        threading.Thread(target=self.carry, args=(far, near), daemon=True).start()
        with contextlib.suppress(OSError):
            while data := near.recv(1 << 20):
                self.pieces += 1
                far.sendall(data)
        self.end([near, far])


def output_of_few_round_trips(address, *arguments, status=0):
    """Runs a command in which PROXY stands for `address`."""
    with contextlib.closing(CountingProxy(address)) as proxy:
        words = [proxy.address if word == "PROXY" else str(word) for word in arguments]
        done = subprocess.run([QUORATE, *words, "--timeout", "60"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == status, done
    assert 0 < proxy.pieces < len(NAMES) / 4, (arguments, proxy.pieces)
    return done.stdout


def put_all(cluster, prefix, value):
    """Returns the last revision."""
    for first in range(0, len(NAMES), 100):
        puts = [{"request_put": {"key": b64(prefix + name), "value": b64(value)}} for name in NAMES[first:first + 100]]
        revision = int(cluster.call("kv/txn", {"success": puts})["header"]["revision"])
    return revision


def undo_reads_the_last_values_and_passes_deletion_marks_in_batches():
    # Each row has the values up to the target, those after it, and the value that comes back.
    rows = [(["first"], ["last"], "last"), (["first"], ["last", MARKED, MARKED], "last"), (["first", MARKED], [], None)]
    with SpacesCluster(1) as cluster:
        for number, (before, after, restored) in enumerate(rows):
            prefix = f"/{number}/"
            revisions = [put_all(cluster, prefix, value) for value in before + after]
            cluster.quorate("del", prefix, "--prefix")
            text = output_of_few_round_trips(cluster.endpoints, "undo", prefix, "--prefix", "--to-revision", revisions[len(before) - 1], "--yes",
                                             "--endpoints", "PROXY", status=0 if restored else 1)
            found = cluster.call("kv/range", {"key": b64(prefix), "range_end": b64(f"/{number}0")}).get("kvs", [])
            assert [base64.b64decode(kv["value"]).decode() for kv in found] == ([restored] * len(NAMES) if restored else [])
            assert restored or f"use --to-revision {revisions[0]}." in text, text


def znodes_are_listed_written_and_removed_in_batches():
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with SpacesCluster(1, flags=["--listen-zookeeper", address]) as cluster:
        session = wait_for("a session", lambda: zk.Connection(address, timeout_ms=40_000))
        folder, backup = cluster.directory / "app", cluster.directory / "empty.snap"
        session.ok(zk.create("/app"))
        cluster.quorate("snapshot", "save", backup)
        session.all_ok([zk.create(f"/app/{name}") for name in NAMES])

        for name in NAMES:
            (folder / name).mkdir(parents=True)
            (folder / name / "leaf").write_text("value")
        through_proxy = ["--yes", "--endpoints", cluster.endpoints, "--zookeeper", "PROXY"]
        output_of_few_round_trips(address, "config", "apply", "/app", folder, *through_proxy)

        listed = output_of_few_round_trips(address, "znode", "ls", "-R", "/app", "--servers", "PROXY")
        assert listed.split() == [path for name in NAMES for path in (f"/app/{name}", f"/app/{name}/leaf")]

        output_of_few_round_trips(address, "undo", "/app", "--prefix", "--from", backup, "--remove-created", *through_proxy)
        assert not session.ok(zk.get_children("/app"))


def import_copies_leases_in_batches():
    with SpacesCluster(1, flags=["--cluster-token", "source"]) as source, SpacesCluster(1) as destination:
        for lease in range(1, len(NAMES) + 1):
            source.call("lease/grant", {"ID": lease, "TTL": 600})
        output_of_few_round_trips(source.endpoints, "import", "etcd", "PROXY", "--to", destination.endpoints, "--once")
        output_of_few_round_trips(destination.endpoints, "import", "etcd", source.endpoints, "--to", "PROXY", "--once", "--force")
        assert len(destination.call("lease/leases")["leases"]) == len(NAMES)


if __name__ == "__main__":
    run([undo_reads_the_last_values_and_passes_deletion_marks_in_batches, znodes_are_listed_written_and_removed_in_batches,
         import_copies_leases_in_batches])
