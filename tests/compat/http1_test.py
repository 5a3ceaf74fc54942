#!/usr/bin/env python3
"""Runs the cases of src/net/server/h1_rfc9112_test.cc against a real etcd, to verify the statuses recorded there for Go's server."""
import os
import subprocess

from harness.cluster import run
from harness.etcd.peer import EtcdCluster

NET_TEST = os.environ.get("QUORATE_NET_TEST", "build/release/src/net/net_test")


def go_http_server_returns_the_recorded_statuses():
    with EtcdCluster(1) as cluster:
        done = subprocess.run([NET_TEST, "--gtest_filter=Rfc9112Test.GoServerYieldsExpectedStatuses"], capture_output=True, text=True,
                              env={**os.environ, "QUORATE_GO_SERVER": cluster.members[0].etcd}, timeout=600)
        assert done.returncode == 0 and "[  PASSED  ] 1 test" in done.stdout, done.stdout


if __name__ == "__main__":
    run([go_http_server_returns_the_recorded_statuses])
