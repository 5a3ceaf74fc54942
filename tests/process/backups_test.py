#!/usr/bin/env python3
"""Tests scheduled backups, backups through pipes and programs, `quorate snapshot verify`, and the start commands that a restore prints."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, run, wait_for
from harness.spaces import SpacesCluster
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
            backups = {name for name in names() if not name.endswith(".lock")}  # The next attempt reserves its name.
            assert backups == old | foreign, "a member without a majority pushed a backup out"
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


def shell(script, cluster):
    variables = {**os.environ, "PATH": f"{pathlib.Path(QUORATE).parent}:{os.environ['PATH']}", "QUORATE_ENDPOINTS": cluster.endpoints,
                 "TMPDIR": str(cluster.directory / "scratch")}
    (cluster.directory / "scratch").mkdir(exist_ok=True)
    done = subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=cluster.directory, env=variables, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    assert not list((cluster.directory / "scratch").iterdir()), "a temporary file was left"
    return done


def snapshots_pass_through_pipes_and_damage_is_reported():
    with SpacesCluster(1) as cluster:
        cluster.create("eu")
        cluster.put("eu", "k", "v")
        cluster.fill(2)
        cluster.etcdctl("snapshot", "save", str(cluster.directory / "etcd.db"))
        sources = {"quorate snapshot save - --space default | (sleep 6; cat) |": [],  # A slow reader does not count as a silent server.
                   "quorate snapshot save - --json | tee all.snap |": ["eu"], "<all.snap": ["eu"], "cat etcd.db |": []}
        for number, (source, spaces) in enumerate(sources.items()):
            done = shell(f"{source} quorate snapshot restore - --data-dir restored{number} --accept-data-loss --json", cluster)
            assert done.returncode == 0 and json.loads(done.stdout)["spaces"] == spaces, (source, done)
            assert json.loads(done.stdout)["bytes"] > 2_000_000
        assert json.loads(shell("cat all.snap | quorate snapshot verify - --json", cluster).stdout)["spaces"] == 1
        for script, message in (("head -c 100000 all.snap | quorate snapshot restore - --data-dir never", "standard input"),
                                ("quorate snapshot restore - --data-dir never </dev/null", "standard input"),
                                ("cat all.snap | quorate snapshot restore - --data-dir never --scratch missing", "--scratch"),
                                ("quorate snapshot save - --space default | true", "Broken pipe"), ("quorate snapshot save - | true", "Broken pipe"),
                                ("quorate snapshot save - >/dev/full", "No space left"), ("quorate snapshot save f -- true", "needs --to")):
            done = shell(script, cluster)
            assert done.returncode in (1, 2) and message in done.stderr and not (cluster.directory / "never").exists(), (script, done)
        assert shell("quorate snapshot save -- -file && test -s ./-file && test ! -e ./-", cluster).returncode == 0


def a_backup_counts_only_if_its_program_succeeds():
    def backup_ms():
        with urllib.request.urlopen(f"http://{cluster.members[0].admin}/vitals", timeout=PATIENCE_SECONDS) as answer:
            return json.load(answer)[0]["backup_ms"]

    with SpacesCluster(1) as cluster:
        folder = cluster.directory / "it's {name}; $HOME"
        folder.mkdir()
        old = folder / "quorate-20010101T000000Z.snap"
        old.touch()
        (folder / "pending").mkdir()
        (folder / "pending/quorate-20020101T000000Z.snap.part").touch()
        cluster.put(None, "k", "v")
        save = f"quorate snapshot save --to {shlex.quote(folder.name)} --keep 1"
        for program, message in (("-- false", "false exited with status 1"), ("-- missing-program", "cannot run missing-program"),
                                 ("-- truncate -s 0 {file}", "truncate has changed or removed"),
                                 ("--program-timeout 1 -- sh -c 'sleep 1000 & wait'", "--program-timeout")):  # The child holds stderr open.
            done = shell(f"{save} {program}", cluster)
            assert done.returncode == 1 and message in done.stderr and not done.stdout, done
            assert list(folder.glob("*.snap")) == [old] and len(list(folder.glob("pending/*"))) == 1
        assert "is missing" in shell(f"{save} --", cluster).stderr
        wait_for("a health report", lambda: cluster.members[0].metric("quorate_backup_age_seconds") >= 2)
        assert not backup_ms()
        done = shell(f"""{save} --json -- sh -c 'cmp - "$1" && cp "$1" "$2" && echo copied' sh {{file}} copy-{{name}}""", cluster)
        assert done.returncode == 0 and "copied" in done.stderr, done
        (saved,) = folder.glob("*.snap")
        assert cluster.directory / json.loads(done.stdout)["file"] == saved
        assert saved.read_bytes() == (cluster.directory / f"copy-{saved.name}").read_bytes() and not list(folder.glob("pending/*"))
        wait_for("the age to be reset", backup_ms)


def the_manuals_encrypted_backup_restores():
    section = (ROOT / "docs/guide/backups.md").read_text().split("\n### Encryption and object storage\n")[1]
    with Cluster(1) as cluster:
        cluster.etcdctl("put", "k", "a secret")
        done = shell(re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1], cluster)
        assert done.returncode == 0 and "restored member" in done.stdout, done
        assert [b"a secret" in file.read_bytes() for file in cluster.directory.glob("encrypted/*")] == [False]


run([scheduled_backups_keep_the_newest_files_and_resume_after_quorum_loss, a_verified_backup_restores_and_starts_with_the_printed_commands,
     snapshots_pass_through_pipes_and_damage_is_reported, a_backup_counts_only_if_its_program_succeeds, the_manuals_encrypted_backup_restores])
