#!/usr/bin/env python3
"""Tests scheduled backups, `quorate snapshot verify`, and the start commands that a restore prints."""
import json
import shlex
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from commands import quorate, quorate_ok


def scheduled_backups_keep_the_newest_files_and_resume_after_quorum_loss():
    with Cluster(2) as cluster:
        folder, log = cluster.directory / "backups", cluster.directory / "schedule.log"
        folder.mkdir()
        old = {"quorate-20010101T000000Z.snap", "quorate-20010102T000000Z.snap", "quorate-20010101T120000Z.snap.part"}
        foreign = {"quorate-before-the-move.snap", "quorate-29990101T000000Z.snap"}
        for name in old | foreign:
            (folder / name).touch()

        def names():
            return {path.name for path in folder.iterdir()}
        quorate_ok("put", "k", "v", at=cluster.members)
        cluster.members[1].kill()
        with open(log, "wb") as output:
            schedule = subprocess.Popen([QUORATE, "snapshot", "save", "--to", folder, "--every", "1s", "--keep", "2", "--timeout", "1",
                                         "--endpoints", cluster.endpoints], stdout=output, stderr=output)
        try:
            wait_for("a failure", lambda: "quorate snapshot save: " in log.read_text())
            assert names() == old | foreign, "a member without a majority pushed a backup out"
            cluster.members[1].start()
            wait_for("the old ones to go", lambda: not names() & old)
            schedule.terminate()
            assert schedule.wait(timeout=PATIENCE_SECONDS) == 0
        finally:
            schedule.kill()
        assert names() > foreign and len(names() - foreign) == 2, names()
        for name in names() - foreign:
            assert json.loads(quorate_ok("snapshot", "verify", folder / name, "--json"))["keys"] == 1
        for wrong in ((), ("f", "--to", folder), ("f", "--keep", "1"), ("--to", folder, "--keep", "0"), ("--to", folder, "--every", "0")):
            assert quorate("snapshot", "save", *wrong, at=cluster.members).returncode == 2, wrong


def a_verified_backup_restores_and_starts_with_the_printed_commands():
    with Cluster(1) as cluster, Cluster(2, protocol="zab", start=False) as restored:
        folder, scratch = cluster.directory / "backups", cluster.directory / "scratch"
        scratch.mkdir()
        cluster.fill(9)  # This is more data than one read returns.
        keys = (9 << 20) // 16_000
        quorate_ok("snapshot", "save", "--to", folder, at=cluster.members)
        cluster.etcdctl("snapshot", "save", str(folder / "etcds.db"))
        for source in (folder / "etcds.db", folder):
            report = json.loads(quorate_ok("snapshot", "verify", source, "--scratch", scratch, "--json"))
            assert (report["keys"], report["value_bytes"]) == (keys, keys * 16_000), report
        good = (folder / report["file"]).read_bytes()
        for bad in (b"", good[:-1], good[:5000] + bytes([good[5000] ^ 1]) + good[5001:]):
            (folder / "bad").write_bytes(bad)
            assert quorate("snapshot", "verify", folder / "bad", "--scratch", scratch).returncode == 1
        assert not list(scratch.iterdir())
        for member in restored.members:
            output = quorate_ok("snapshot", "restore", report["file"], "--name", member.name, "--data-dir",
                                restored.directory / "it's $here" / member.name,
                                "--protocol", "zab", "--initial-cluster", ",".join(f"{m.name}={m.peer}" for m in restored.members))
        for member, command in zip(restored.members, output.splitlines()[-2:]):
            with open(member.log, "wb") as log:
                member.process = subprocess.Popen([*shlex.split(command)[:-1], member.etcd], stderr=log)
        assert len(quorate_ok("get", "", "--prefix", "--keys-only", at=restored.members).split()) == keys


run([scheduled_backups_keep_the_newest_files_and_resume_after_quorum_loss, a_verified_backup_restores_and_starts_with_the_printed_commands])
