#!/usr/bin/env python3
"""The rows of src/net/server/h1_rfc9112_test.cc, asked of a real etcd: what the table says of Go's server is so."""
import os
import subprocess

from etcd_peer import EtcdCluster
from cluster import run

NET_TEST = os.environ.get("QUORATE_NET_TEST", "build/release/src/net/net_test")


def go_answers_as_the_table_says():
    with EtcdCluster(1) as cluster:
        done = subprocess.run([NET_TEST, "--gtest_filter=Rfc9112Test.GoServerYieldsExpectedStatuses"], capture_output=True, text=True,
                              env={**os.environ, "QUORATE_GO_SERVER": cluster.members[0].etcd}, timeout=600)
        assert done.returncode == 0 and "[  PASSED  ] 1 test" in done.stdout, done.stdout


if __name__ == "__main__":
    run([go_answers_as_the_table_says])
