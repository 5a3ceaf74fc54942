#!/usr/bin/env python3
"""Tests that two builds with different versions of RocksDB take turns on one data directory.

QUORATE_OTHER_BINARY names the second program. For example, run this on Debian 13 with the portable program of `make package`.
"""
import itertools
import os
import signal

from harness.cluster import QUORATE, Cluster, Skipped, run


def each_build_opens_what_the_other_wrote_and_compacted():
    if "QUORATE_OTHER_BINARY" not in os.environ:
        raise Skipped("QUORATE_OTHER_BINARY is not set")
    builds = [QUORATE, os.environ["QUORATE_OTHER_BINARY"]]

    for order in (builds, builds[::-1]):
        with Cluster(1, start=False) as cluster:
            member, = cluster.members
            expected = None
            for how, member.binary in itertools.product((signal.SIGKILL, signal.SIGTERM, signal.SIGKILL), order):
                member.start()
                cluster.wait_healthy()
                assert expected is None or cluster.hashes() == expected

                cluster.fill(40)
                (revision, _), = cluster.hashes()
                cluster.etcdctl("compaction", "--physical", str(revision))
                cluster.fill(20)
                expected = cluster.hashes()
                member.kill(how)

            # A keyspace that did not open would have been rebuilt from the log, and would have the right hash too.
            assert not list(member.data_dir.glob("keyspace.damaged*"))
            assert "did not open" not in member.log_text()


if __name__ == "__main__":
    run([each_build_opens_what_the_other_wrote_and_compacted])
