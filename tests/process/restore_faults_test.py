#!/usr/bin/env python3
"""Tests `quorate snapshot restore` on a failing disk. If a write or sync fails, the command reports it and leaves no files behind."""
import errno
import os
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run
from harness.failing_calls import Faults

FILES = (".part/snapshots/", ".part/wal/0", ".part/wal/identity", ".part/cluster")  # All files that a member needs to start.


def a_restore_that_cannot_write_or_sync_a_file_has_restored_nothing():
    with Cluster(1) as old, Cluster(1, start=False) as new:
        old.etcdctl("put", "a", "b")
        saved, member = str(old.directory / "saved.snap"), new.members[0]
        old.etcdctl("snapshot", "save", saved)
        faults = Faults()

        def restore():
            return subprocess.run([QUORATE, "snapshot", "restore", saved, "--name", member.name, "--data-dir", str(member.data_dir), "--protocol",
                                   new.protocol], capture_output=True, text=True, timeout=PATIENCE_SECONDS, env={**os.environ, **faults.environment})
        for call, error, part in [("write", errno.ENOSPC, FILES[0]), *(("sync", errno.EIO, part) for part in FILES)]:
            faults.fail(call, error, part)
            done = restore()
            assert faults.hits() > 0, f"no {call} of {part}"
            assert done.returncode != 0 and os.strerror(error) in done.stderr, (call, part, done)
            assert not list(new.directory.iterdir()), (call, part)
        faults.heal()
        assert restore().returncode == 0
        member.start()
        new.wait_healthy()
        assert new.etcdctl("get", "a", "--print-value-only").stdout == "b\n"


if __name__ == "__main__":
    run([a_restore_that_cannot_write_or_sync_a_file_has_restored_nothing])
