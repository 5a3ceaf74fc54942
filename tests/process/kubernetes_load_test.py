#!/usr/bin/env python3
"""Runs `quorate bench kubernetes` and `bench cas`, which check every write, event and page, against real members. Latencies are not asserted."""
import json
import signal
import subprocess
import time

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for

NODES = 500  # Enough pods for a list to span several segments of the key counter.


def start_load(cluster, *flags):
    return subprocess.Popen([QUORATE, "bench", "kubernetes", "--endpoints", cluster.endpoints, "--nodes", str(NODES), "--warmup", "0", "--json",
                             *flags], stdout=subprocess.PIPE, text=True)


def report_of(load):
    return json.loads(load.communicate(timeout=PATIENCE_SECONDS)[0])


def every_event_and_page_is_right_on_three_members():
    with Cluster(3) as cluster:
        for flags, reads in (((), 29), (("--light-mix",), 0)):
            load = start_load(cluster, "--seconds", "3", *flags)
            report = report_of(load)
            assert (load.returncode, report["failure"]) == (0, ""), report
            assert (report["writes"], report["reads"]) == (150 + 5 + 38 + 15, reads), report
        cluster.wait_equal_hashes()


def foreign_write_to_an_object_is_reported_as_a_wrong_result():
    with Cluster(1) as cluster:
        load = start_load(cluster, "--seconds", "600")
        keys = wait_for("the first event", lambda: cluster.members[0].metric("etcd_debugging_mvcc_keys_total") > 11 * NODES + 1 and
                        cluster.etcdctl("get", "--prefix", "bench/", "--keys-only").stdout.split())
        cluster.etcdctl("put", next(key for key in keys if "/pods/" in key), "foreign")
        report = report_of(load)
        assert load.returncode == 1 and report["wrong"] and not report["met"], report


def frozen_server_ends_a_run_that_may_stop_early():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        load = start_load(cluster, "--seconds", "900", "--stop-early")
        wait_for("the first event", lambda: member.metric("etcd_debugging_mvcc_keys_total") > 11 * NODES + 1)
        wait_for("56 watches of each API server", lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 3 * 56)
        member.process.send_signal(signal.SIGSTOP)
        time.sleep(2)  # The writes of the first second are late, and are a tenth of their window.
        member.process.send_signal(signal.SIGCONT)
        report = report_of(load)
        assert not report["met"] and not report["wrong"] and report["slow_windows"] > 0, report


def every_compare_of_bench_cas_succeeds():
    with Cluster(1) as cluster:
        done = subprocess.run([QUORATE, "bench", "cas", "--endpoints", cluster.endpoints, "--conns", "4", "--inflight", "4", "--keys", "16",
                               "--seconds", "2", "--warmup", "0", "--timeout", "60", "--json"], stdout=subprocess.PIPE, timeout=PATIENCE_SECONDS)
        report = json.loads(done.stdout)
        assert done.returncode == 0 and report["error_count"] == 0, report
        assert cluster.members[0].metric("quorate_revision") > 16 + report["ops"] > 16, report


def hold_watch_opens_a_watch_on_each_connection():
    with Cluster(1) as cluster:
        load = subprocess.Popen([QUORATE, "bench", "get", "--endpoints", cluster.endpoints, "--conns", "4", "--seconds", "600", "--hold-watch"])
        try:
            wait_for("four watches", lambda: cluster.members[0].metric("etcd_debugging_mvcc_watcher_total") == 4)
        finally:
            load.kill()
            load.wait()


if __name__ == "__main__":
    run([every_event_and_page_is_right_on_three_members, foreign_write_to_an_object_is_reported_as_a_wrong_result,
         frozen_server_ends_a_run_that_may_stop_early, every_compare_of_bench_cas_succeeds, hold_watch_opens_a_watch_on_each_connection])
