#!/usr/bin/env python3
"""A full disk: writes are refused, nothing acknowledged is lost, and the server goes on when there is room again."""
import errno
import os
import pathlib
import subprocess
import tempfile

from harness.cluster import PROTOCOL, QUORATE, Cluster, free_ports, run, wait_for
from harness.failing_calls import Faults, put


def a_full_disk_refuses_writes_loses_nothing_and_recovers():
    directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-full-"))
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=150m", "tmpfs", str(directory)], capture_output=True)
    if mounted.returncode != 0:
        print("      cannot mount a small file system here: not run")
        os.rmdir(directory)
        return
    etcd = f"127.0.0.1:{free_ports(1)[0]}"
    process = None
    try:
        with open(directory / "log", "wb") as log:
            process = subprocess.Popen([QUORATE, "serve", "--protocol", PROTOCOL, "--data-dir", str(directory / "data"), "--listen-etcd", etcd],
                                       stdout=log, stderr=log)

        def put_one(key, value):
            return subprocess.run([QUORATE, "kv", "put", key, value, "--endpoints", etcd], text=True, capture_output=True, timeout=120)
        wait_for("a first write", lambda: put_one("before", "kept").returncode == 0)
        subprocess.run(["dd", "if=/dev/zero", f"of={directory / 'filler'}", "bs=1M"], capture_output=True)
        written = []

        def full():
            done = put_one(f"k{len(written)}", "x" * 60000)
            if done.returncode == 0:
                written.append(f"k{len(written)}")
                return False
            assert "the disk is full" in done.stderr, done.stderr
            return True
        wait_for("a write to be refused", full)
        os.remove(directory / "filler")
        wait_for("writes again", lambda: put_one("after", "kept").returncode == 0)
        process.kill()
        process.wait()
        with open(directory / "log", "ab") as log:
            process = subprocess.Popen([QUORATE, "serve", "--protocol", PROTOCOL, "--data-dir", str(directory / "data"), "--listen-etcd", etcd],
                                       stdout=log, stderr=log)

        def get(key):
            done = subprocess.run([QUORATE, "kv", "get", key, "--json", "--endpoints", etcd], text=True, capture_output=True, timeout=120)
            return done.returncode == 0 and key in done.stdout
        for key in ["before", "after", *written]:
            wait_for(f"{key} to be there", lambda key=key: get(key))
    finally:
        if process and process.poll() is None:
            process.kill()
            process.wait()
        subprocess.run(["umount", str(directory)], check=False)
        os.rmdir(directory)


def room_that_was_allocated_and_is_not_there_is_waited_for():
    """btrfs, ZFS, NFS, quotas: the first to meet a full disk is a write."""
    with Cluster(1, start=False) as cluster:
        member, faults = cluster.members[0], Faults()
        faults.start(member)
        cluster.wait_healthy()
        written = []

        def write():
            refusal = put(member, f"k{len(written)}", "x" * 500_000)
            if not refusal:
                written.append(f"k{len(written)}")
            return refusal
        for call, part, error in (("write", "/wal/", errno.ENOSPC), ("sync", "/wal/", errno.EDQUOT),
                                  ("write", "/keyspace/", errno.EDQUOT), ("sync", "/keyspace/", errno.ENOSPC)):
            faults.fail(call, error, part)
            wait_for("a refusal in words", lambda: "the disk is full" in write())
            faults.heal()
            wait_for("writes again", lambda: not write())
        assert member.process.poll() is None
        member.kill()
        member.start()
        cluster.wait_healthy()
        lost = set(written) - set(cluster.etcdctl("get", "", "--prefix", "--keys-only").stdout.split())
        assert not lost, lost


def status_reports_a_login_on_a_full_disk_as_refused():
    with Cluster(1, start=False) as cluster:
        member, faults = cluster.members[0], Faults()
        faults.start(member)
        cluster.wait_healthy()

        def quorate(*arguments):
            return subprocess.run([QUORATE, *arguments, "--endpoints", member.etcd], text=True, capture_output=True, timeout=120)

        def refused_status():
            done = quorate("status", "--user", "root:pw")
            return done if "the disk is full" in done.stderr else None
        quorate("user", "add", "root:pw").check_returncode()
        quorate("auth", "enable").check_returncode()
        faults.fail("write", errno.ENOSPC, "/wal/")
        done = wait_for("a refused login", refused_status)  # The first login finds the disk full, and times out.
        assert done.returncode == 1 and "refusing the request" in done.stdout, done
        assert "unreachable" not in done.stdout + done.stderr, done
        faults.heal()
        wait_for("a status", lambda: quorate("status", "--user", "root:pw").returncode == 0)


if __name__ == "__main__":
    run([a_full_disk_refuses_writes_loses_nothing_and_recovers, status_reports_a_login_on_a_full_disk_as_refused,
         room_that_was_allocated_and_is_not_there_is_waited_for])
