#!/usr/bin/env python3
"""Runs `quorate bench kubernetes`, which checks every write, event and page, against real members. Latencies are not asserted."""
import json
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for

NODES = 500  # Enough pods for a list to span several segments of the key counter.


def start_load(cluster, *flags):
    return subprocess.Popen([QUORATE, "bench", "kubernetes", "--endpoints", cluster.endpoints, "--nodes", str(NODES), "--warmup", "0", "--json",
                             *flags], stdout=subprocess.PIPE, text=True)


def report_of(load):
    return json.loads(load.communicate(timeout=PATIENCE_SECONDS)[0])


def every_event_and_page_is_right_on_three_members():
    with Cluster(3) as cluster:
        load = start_load(cluster, "--seconds", "3")
        report = report_of(load)
        assert (load.returncode, report["failure"]) == (0, ""), report
        assert report["writes"] == 150 + 5 + 38 + 15, report
        cluster.wait_equal_hashes()


def foreign_write_to_an_object_is_reported_as_a_wrong_result():
    with Cluster(1) as cluster:
        load = start_load(cluster, "--seconds", "600")
        keys = wait_for("the first event", lambda: cluster.members[0].metric("etcd_debugging_mvcc_keys_total") > 11 * NODES + 1 and
                        cluster.etcdctl("get", "--prefix", "bench/", "--keys-only").stdout.split())
        cluster.etcdctl("put", next(key for key in keys if "/pods/" in key), "foreign")
        report = report_of(load)
        assert load.returncode == 1 and report["wrong"] and not report["met"], report


if __name__ == "__main__":
    run([every_event_and_page_is_right_on_three_members, foreign_write_to_an_object_is_reported_as_a_wrong_result])
