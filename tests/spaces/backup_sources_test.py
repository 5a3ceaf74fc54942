#!/usr/bin/env python3
"""Tests how the tools treat their sources: several directories, a member that is behind, and files that must not change."""
import contextlib
import fcntl
import http.client
import itertools
import json
import os
import signal
import subprocess

from harness.cluster import OTHER_PROTOCOLS, PATIENCE_SECONDS, QUORATE, Skipped, copy_data_dir, run, wait_for
from harness.spaces import SpacesCluster, b64
from backup_test import offline, refused


def bytes_below(folder):
    return b"".join(path.read_bytes() for path in folder.rglob("*") if path.is_file())


def store_only_at_the_leader(cluster, leader, spaces):
    """Makes `leader` store the value "lost in SPACE" in each space, while its followers hear nothing. Then kills all members."""
    for space in spaces:
        wait_for("the leader to move", lambda: cluster.quorate("move-leader", leader.name, "--space", space))
        cluster.put(space, "k", "first", at=leader)
    with contextlib.ExitStack() as stack:
        for member in cluster.members:
            if member is not leader:
                member.process.send_signal(signal.SIGSTOP)
                os.waitpid(member.process.pid, os.WUNTRACED)
        for space in spaces:
            connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(leader.etcd)))
            connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("k"), "value": b64(f"lost in {space}")}), {"quorate-space": space})
        for space in spaces:
            wait_for(f"the entry of {space}", lambda: f"lost in {space}".encode() in bytes_below(leader.data_dir / "wal"))
        for member in cluster.members:
            member.kill()


def a_write_that_never_committed_is_not_restored_in_any_order_of_the_directories():
    # The leader must store the writes before it notices that its followers are paused, and steps down.
    with SpacesCluster(3, flags=("--election-timeout", "3s")) as cluster:
        (leader, *followers), spaces, numbers = cluster.members, ("default", *OTHER_PROTOCOLS), itertools.count()
        for protocol in OTHER_PROTOCOLS:
            cluster.create(protocol, "--protocol", protocol)
        store_only_at_the_leader(cluster, leader, spaces)

        def restore(members, revision, check=True):
            """Returns the finished command, and the bytes of the restored states."""
            target = cluster.directory / f"restored{next(numbers)}"
            sources = [word for member in members for word in ("--from-data-dir", member.data_dir)]
            done = offline("snapshot", "restore", *sources, "--to-revision", revision, "--data-dir", target, "--json", check=check)
            return done, bytes_below(target / "snapshots")

        # Without the third member, nothing shows that the writes were not acknowledged.
        assert restore([followers[0], leader], 3)[1].count(b"lost in") == len(spaces)
        refused("revision 3 is not there", restore(cluster.members, 3, check=False)[0])
        assert b"lost in" not in restore(cluster.members, 2)[1]

        for member in followers:
            member.start()
        for space in spaces:
            cluster.put(space, "k", f"kept in {space}")
        for member in followers:
            member.kill()
        for members in (cluster.members, [leader, followers[0]]):
            cluster_ids = set()
            for order in (members, members[::-1]):
                done, state = restore(order, 3)
                assert b"lost in" not in state and all(f"kept in {space}".encode() in state for space in spaces), done
                cluster_ids.add(json.loads(done.stdout)["cluster_id"])
            assert len(cluster_ids) == 1

        with SpacesCluster(1) as other:
            for space in OTHER_PROTOCOLS:
                other.quorate("space", "restore", space, "--from-data-dir", leader.data_dir, "--from-data-dir", followers[0].data_dir,
                              "--to-revision", 3, "--copies", 1)
                assert other.get(space, "k") == f"kept in {space}"


def a_save_from_a_leaderless_member_needs_a_flag_and_displaces_no_better_backup():
    with SpacesCluster(3) as cluster, SpacesCluster(1) as other:
        (*majority, behind), folder = cluster.members, cluster.directory / "backups"
        cluster.create("a")
        cluster.wait_serving("a", [member.name for member in cluster.members])
        for space in ("a", "default"):
            cluster.put(space, "early", "v", at=behind)
        behind.kill()
        cluster.put("default", "late", "v")
        assert "warning" not in cluster.quorate("snapshot", "save", folder / "a-whole.snap").stderr
        for member in majority:
            member.kill()
        behind.start()

        save = ("snapshot", "save", folder / "b-stale.snap")
        wait_for("the refusal", lambda: "--accept-data-loss" in cluster.quorate(*save, timeout=1, check=False).stderr)
        assert not (folder / "b-stale.snap").exists()
        done = wait_for("the member to start", lambda: cluster.quorate(*save, "--accept-data-loss", timeout=1))
        assert f"warning: {behind.etcd} is not in contact with a majority" in done.stderr, done
        assert json.loads(offline("snapshot", "verify", folder / "b-stale.snap", "--accept-data-loss", "--json").stdout)["keys"] < 2
        wait_for("the rescue of a space", lambda: cluster.quorate(*save, "--space", "a", "--accept-data-loss", timeout=1))
        assert json.loads(offline("snapshot", "verify", folder, "--json").stdout)["file"] == str(folder / "a-whole.snap")

        endpoints = f"{behind.etcd},{other.endpoints}"
        done = offline("snapshot", "save", cluster.directory / "current.snap", "--endpoints", endpoints, "--timeout", 2, "--json")
        assert json.loads(done.stdout)["endpoint"] == other.endpoints and "warning" not in done.stderr, done


def commands_that_lock(data_dir, etcd_file, target, at):
    """Returns the commands that read a stopped member's directory or etcd's database, and so must refuse one that is in use."""
    log = ("--from-data-dir", data_dir)
    return [("snapshot", "restore", *log, "--show-range"),
            ("snapshot", "restore", *log, "--to-revision", 2, "--data-dir", target / "to-revision"),
            ("space", "restore", f"{target.name}-latest", "--of", "a", *log, *at),
            ("space", "restore", f"{target.name}-earlier", "--of", "a", *log, "--to-revision", 2, *at),
            ("recover", "--data-dir", data_dir, "--dry-run"),
            ("snapshot", "status", etcd_file),
            ("snapshot", "verify", etcd_file),
            ("snapshot", "restore", etcd_file, "--data-dir", target / "from-etcd"),
            ("etcdutl", "snapshot", "status", etcd_file),
            ("etcdutl", "hashkv", etcd_file)]


def all_reading_commands(source, target, at):
    backup = source / "backups/all.snap"
    return [*commands_that_lock(source / "member", source / "etcd.db", target, at),
            ("snapshot", "status", backup),
            ("snapshot", "verify", backup.parent),
            ("snapshot", "restore", backup, "--data-dir", target / "from-file"),
            ("space", "restore", f"{target.name}-file", backup, "--of", "a", *at),
            ("undo", "k", "--to-revision", 2, "--from", backup.parent, *at),
            ("undo", "k", "--to-revision", 2, "--from", backup, "--from-data-dir", source / "member", *at),
            ("doctor", "--data-dir", source / "member", "--backups", backup.parent, *at)]


def run_reading_commands(cluster, source, name, prefix=()):
    for command in all_reading_commands(source, cluster.directory / name, ("--endpoints", cluster.endpoints)):
        done = subprocess.run([*prefix, QUORATE, *map(str, command)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        has_findings = command[0] == "doctor" and done.returncode == 1 and not done.stderr
        assert done.returncode == 0 or has_findings, done


def no_tool_writes_to_its_source_or_reads_one_that_is_in_use():
    with SpacesCluster(1) as cluster:
        member, source, at = cluster.members[0], cluster.directory / "source", ("--endpoints", cluster.endpoints)
        cluster.create("a")
        for space in ("default", "a"):
            cluster.put(space, "k", "old")
        cluster.quorate("snapshot", "save", source / "backups/all.snap", "--all-spaces")
        offline("etcdctl", "snapshot", "save", source / "etcd.db", *at)
        cluster.put("default", "k", "new")
        member.kill(signal.SIGTERM)
        copy_data_dir(member.data_dir, source / "member")
        member.start()
        cluster.wait_healthy()

        with open(source / "etcd.db", "rb") as database:
            fcntl.flock(database, fcntl.LOCK_EX)  # A running etcd holds this lock.
            for command in commands_that_lock(member.data_dir, source / "etcd.db", cluster.directory / "refused", at):
                done = offline(*command, check=False)
                assert done.returncode != 0 and ("uses this directory" in done.stderr or "etcd is running" in done.stderr), done
        (member.data_dir / "lock").unlink()
        refused("uses this directory", offline("snapshot", "restore", "--from-data-dir", member.data_dir, "--show-range", check=False))

        def versions():
            return {path: (path.stat().st_mtime_ns, path.stat().st_mode, path.stat().st_size) for path in (source, *source.rglob("*"))}
        before = versions()
        run_reading_commands(cluster, source, "writable")
        assert versions() == before

        for path in source.rglob("*"):
            if path.is_file():
                path.chmod(0o400)
        # The mount is private to the command. The second namespace takes away root's right to write to write-protected copies.
        script = 'mount --bind -o ro "$0" "$0" && exec unshare --user "$@"'
        read_only = ("unshare", "--map-root-user", "--mount", "sh", "-c", script, source)
        if subprocess.run([*read_only, "true"]).returncode != 0:
            raise Skipped("a read-only mount needs namespaces")
        run_reading_commands(cluster, source, "read-only", read_only)


if __name__ == "__main__":
    run([a_write_that_never_committed_is_not_restored_in_any_order_of_the_directories,
         a_save_from_a_leaderless_member_needs_a_flag_and_displaces_no_better_backup, no_tool_writes_to_its_source_or_reads_one_that_is_in_use])
