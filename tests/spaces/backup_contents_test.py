#!/usr/bin/env python3
"""Tests that backups are known by their content, and that a restore to a point in time covers every space."""
import base64
import contextlib
import errno
import itertools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import time

from harness.cluster import PATIENCE_SECONDS, QUORATE, copy_data_dir, free_ports, run, wait_for
from harness.failing_calls import Faults, put
from harness.spaces import SpacesCluster, b64
from backup_test import names, offline, refused


def backup_findings(cluster, folder):
    report = json.loads(cluster.quorate("doctor", "--backups", folder, "--json", check=False).stdout)
    return " ".join(finding["what"] for finding in report["findings"] if finding["check"] == "backup")


def parts(key, *spaces):
    return [{"space": space, "success": [{"request_put": {"key": b64(key), "value": b64("v")}}]} for space in spaces]


@contextlib.contextmanager
def restored(*arguments):
    with SpacesCluster(1, start=False) as cluster:
        member = cluster.members[0]
        done = offline("snapshot", "restore", *arguments, "--name", member.name, "--data-dir", member.data_dir, "--json")
        member.start()
        cluster.wait_healthy()
        yield cluster, json.loads(done.stdout)


def overlapping_saves_never_damage_a_backup():
    with SpacesCluster(1) as cluster:
        cluster.create("a")
        file, folder, at = cluster.directory / "b.snap", cluster.directory / "folder", ("--endpoints", cluster.endpoints)
        first, second = Faults(), Faults()
        for command in (("snapshot", "save"), ("snapshot", "save", "--all-spaces"), ("space", "save", "a"), ("etcdctl", "snapshot", "save")):
            runs = []
            for faults, call in ((first, "sync"), (second, "write")):
                faults.block(call, ".part")
                runs.append(subprocess.Popen([QUORATE, *command, file, *at], env={**os.environ, **faults.environment}, stdout=subprocess.DEVNULL))
                wait_for("the run to reach its file", faults.hits)
            runs[1].kill()
            first.heal()
            assert [process.wait(PATIENCE_SECONDS) for process in runs] == [0, -signal.SIGKILL]
            offline("snapshot", "status", file)
        offline("snapshot", "save", file, *at)
        assert not list(cluster.directory.glob("*.part"))
        runs = [subprocess.Popen([QUORATE, "snapshot", "save", "--to", folder, *at], stdout=subprocess.DEVNULL) for _ in range(3)]
        assert [process.wait(PATIENCE_SECONDS) for process in runs] == [0, 0, 0]
        assert len([offline("snapshot", "status", path) for path in folder.iterdir()]) == 3


def pruning_verifying_and_the_doctor_go_by_the_content():
    with SpacesCluster(1) as cluster, SpacesCluster(1, flags=("--cluster-token", "other")) as other:
        folder = cluster.directory / "backups"

        def save(*flags, at=cluster):
            return json.loads(at.quorate("snapshot", "save", "--to", folder, "--keep", "1", "--json", *flags).stdout)

        def assert_left(*saved):
            assert {str(path) for path in folder.iterdir()} == {backup["file"] for backup in saved}

        for name in ("a", "b"):
            cluster.create(name)
        foreign = save(at=other)
        assert save("--space", "a")["backup"]["spaces"] == ["a"]
        assert "this cluster's space default" in backup_findings(cluster, folder)
        save("--all-spaces", "--ignore", "b")
        assert backup_findings(cluster, folder).endswith("these spaces: b")
        whole = save()
        only_a = save("--space", "a")
        assert_left(foreign, whole, only_a)
        assert whole["backup"]["spaces"] == ["default", "a", "b"] and not backup_findings(cluster, folder)
        assert only_a["backup"]["cluster_id"] == whole["backup"]["cluster_id"] != foreign["backup"]["cluster_id"]
        cluster.quorate("space", "delete", "b", "--confirm", "b")
        without_b = save()
        assert_left(foreign, whole, only_a, without_b)

        newest = folder / "quorate-20010101T000000Z.snap"
        os.rename(without_b["file"], newest)
        os.utime(newest, (1, 1))
        assert json.loads(offline("snapshot", "verify", folder, "--json").stdout)["file"] == str(newest)
        newest.write_bytes(newest.read_bytes()[:-100])
        refused(newest.name, offline("snapshot", "verify", folder, check=False))
        assert "not a usable backup" in backup_findings(cluster, folder)


def backups_of_a_space_age_out_only_if_it_is_provably_deleted():
    with SpacesCluster(1) as cluster, SpacesCluster(1, flags=("--cluster-token", "other")) as other:
        folder, numbers = cluster.directory / "backups", itertools.count(10)

        def save(*flags, at=cluster):
            """Renames the backup, so that the next one need not wait a second for a free name."""
            file = json.loads(at.quorate("snapshot", "save", "--to", folder, "--keep", "1", "--json", *flags).stdout)["file"]
            return pathlib.Path(file).rename(folder / f"quorate-20010101T0000{next(numbers)}Z.snap")

        other.create("foreign")
        foreign = {save(at=other), save("--space", "foreign", at=other)}
        cluster.create("ignored")
        with_ignored = save()
        cluster.create("deleted")
        without_ignored = ("--all-spaces", "--ignore", "ignored")
        with_deleted = {save(*without_ignored), save("--space", "deleted")}
        cluster.quorate("space", "delete", "deleted", "--confirm", "deleted")
        wait_for("the deletion", lambda: names(cluster) == ["ignored"])

        for flags, left in (((), with_deleted), (("--keep-deleted", "1d"), with_deleted), (("--keep-deleted", "0"), set())):
            newest = save(*without_ignored, *flags)
            assert set(folder.iterdir()) == {*foreign, with_ignored, *left, newest}, flags
        refused("--keep", cluster.quorate("snapshot", "save", "--to", folder, "--keep-deleted", "1d", check=False))


def a_backup_job_deletes_nothing_of_the_real_data_after_a_start_on_an_empty_disk():
    without_id = ("--feature-level-max", "12")
    # Without a history id, only a first backup that is behind the old ones shows that the cluster has started again.
    for old_flags, new_flags, early_writes in (((), (), 30), (without_id, (), 30), (without_id, without_id, 0)):
        with SpacesCluster(1, start=False) as cluster:
            member, folder, numbers = cluster.members[0], cluster.directory / "backups", itertools.count(10)

            def write(key, count):
                for number in range(count):
                    cluster.put("default", key, str(number))

            def save():
                """Renames the backup, so that the next one need not wait a second for a free name."""
                done = cluster.quorate("snapshot", "save", "--to", folder, "--keep", "1", "--json")
                file = pathlib.Path(json.loads(done.stdout)["file"])
                return file.rename(folder / f"quorate-20010101T0000{next(numbers)}Z.snap"), done.stderr

            member.start(*old_flags)
            cluster.wait_healthy()
            write("real", 10)
            real, _ = save()
            offline("snapshot", "restore", folder, "--data-dir", cluster.directory / "from the only history")

            member.kill()
            member.data_dir = cluster.directory / "empty"
            member.start(*new_flags)
            cluster.wait_healthy()
            write("new", early_writes)
            if not old_flags:
                report = cluster.quorate("doctor", "--backups", folder, check=False).stdout
                assert "there is no backup" in report, "the only backup is of the lost data"
            save()
            write("new", 30)
            superseded, _ = save()
            newest, warnings = save()
            assert real.exists() and not superseded.exists(), (old_flags, new_flags)
            assert f"another history: {real}" in warnings, warnings

            target = cluster.directory / "target"
            for command in (("snapshot", "restore", folder, "--data-dir", target),
                            ("export", "etcd", target, "--from-backup", folder, "--accept-data-loss")):
                done = offline(*command, check=False)
                refused("several histories", done)
                assert str(real) in done.stderr and str(newest) in done.stderr and not target.exists(), done
            assert str(real) in offline("snapshot", "verify", folder).stderr


def a_save_holds_all_spaces_unless_one_is_selected_and_verify_refuses_a_part():
    with SpacesCluster(1) as cluster:
        file, port = cluster.directory / "saved.snap", free_ports(1)[0]
        cluster.create("a")
        cluster.create("b", "--listen", f":{port}")
        for space in ("default", "a", "b"):
            cluster.put(space, space, "v")
        at = ("--endpoints", cluster.endpoints)
        cases = [(at, 3, []), ((*at, "--accept-data-loss"), 3, []), ((*at, "--ignore", "b"), 2, ["b"]),
                 ((*at, "--space", "default"), 1, ["a", "b"]), ((*at, "--space", "a"), 1, []), (("--endpoints", f"127.0.0.1:{port}"), 1, [])]
        for (flags, keys, lacking), is_piped in itertools.product(cases, (False, True)):
            with open(file, "wb") as output:
                command = [QUORATE, "snapshot", "save", "-" if is_piped else file, *flags]
                subprocess.run(command, stdout=output if is_piped else subprocess.DEVNULL, check=True, timeout=PATIENCE_SECONDS)
            done = offline("snapshot", "verify", file, "--json", check=False)
            report = json.loads(done.stdout)
            assert (report["keys"], report["spaces_left_out"], done.returncode) == (keys, lacking, 1 if lacking else 0), (flags, done)
            if lacking:
                refused("--accept-data-loss", done)
                offline("snapshot", "verify", file, "--accept-data-loss")

        folder = cluster.directory / "only a"
        cluster.quorate("snapshot", "save", "--to", folder, "--space", "a")
        refused("name that file", offline("snapshot", "restore", folder, "--data-dir", cluster.directory / "new", check=False))


def a_save_replaces_only_a_backup_unless_it_is_forced():
    with SpacesCluster(1) as cluster:
        file, at = cluster.directory / "target", ("--endpoints", cluster.endpoints)
        cluster.create("a")
        cluster.quorate("snapshot", "save", file)
        ours = file.read_bytes()
        file.write_text("my notes")
        offline("etcdctl", "snapshot", "save", file, *at)  # Like etcd's own tool, it replaces any file.
        etcds = file.read_bytes()
        database_of_etcd = etcds[:-32]  # A snapshot is the database and its SHA-256.

        for command in (("snapshot", "save"), ("space", "save", "a")):
            for content in (b"", ours, ours[:-100], etcds):
                file.write_bytes(content)
                cluster.quorate(*command, file)
                offline("snapshot", "status", file)
            for content in (b"my notes", b"Q", database_of_etcd):
                file.write_bytes(content)
                refused("--force", cluster.quorate(*command, file, check=False))
                assert file.read_bytes() == content
            cluster.quorate(*command, file, "--force")
            offline("snapshot", "status", file)

            file.unlink()
            os.mkfifo(file)
            refused("not a regular file", cluster.quorate(*command, file, "--force", check=False))
            file.unlink()


def a_cluster_that_starts_again_on_an_empty_disk_does_not_pass_for_the_old_one():
    with SpacesCluster(1) as cluster:
        member, folder = cluster.members[0], cluster.directory / "backups"
        for number in range(20):
            cluster.put("default", "k", str(number))
        cluster.quorate("snapshot", "save", "--to", folder)
        (good,), saved_at = folder.iterdir(), time.time()
        member.kill()
        member.data_dir = cluster.directory / "empty"
        wait_for("more than the tolerated clock skew", lambda: time.time() > saved_at + 1)
        member.start()
        cluster.wait_healthy()
        cluster.quorate("snapshot", "save", "--to", folder, "--keep", "1")
        assert good.exists()
        for number in range(40):
            cluster.put("default", "other", str(number))
        member.kill()
        refused("different clusters", offline("snapshot", "restore", good, "--from-data-dir", member.data_dir, "--to-revision", 30, "--data-dir",
                                              cluster.directory / "mixed", check=False))


def a_sole_voter_that_an_older_version_started_on_a_truncated_log_stays_marked():
    with SpacesCluster(1) as cluster:
        member = cluster.members[0]
        cluster.put("default", "k", "acknowledged")
        member.kill()
        (member.data_dir / "wal/cut-short").touch()  # Version 0.8.0 started on a truncated log, and left this file.
        member.start()
        cluster.wait_healthy()
        wait_for("the finding", lambda: "wal/cut-short" in cluster.quorate("doctor", check=False).stdout)
        member.kill()
        refused("cut short", offline("recover", "--data-dir", member.data_dir, check=False))


def on_a_full_disk_all_spaces_are_saved_on_request_and_the_backup_says_so():
    with SpacesCluster(1, start=False) as cluster:
        member, faults, file = cluster.members[0], Faults(), cluster.directory / "all.snap"
        faults.start(member)
        cluster.wait_healthy()
        cluster.create("a")
        cluster.put("a", "k", "v")
        faults.fail("allocate", errno.ENOSPC, f"{member.data_dir}/")
        wait_for("the disk to be full", lambda: "disk is full" in put(member, "filler", "x" * 1_000_000))
        refused("--allow-inconsistent", cluster.quorate("snapshot", "save", file, "--all-spaces", check=False))
        assert "may NOT be consistent" in cluster.quorate("snapshot", "save", file, "--all-spaces", "--allow-inconsistent").stderr
        assert "may not be consistent" in backup_findings(cluster, cluster.directory)
        with restored(file) as (new, report):
            assert new.get("a", "k") == "v" and report["backup"]["consistent"] is False
            new.quorate("space", "restore", "copy", file, "--of", "a")
            assert new.get("copy", "k") == "v"


def a_point_in_time_has_every_space_and_names_the_transactions_that_it_cuts():
    with SpacesCluster(2, flags=("--log-retention", "1h")) as cluster:
        file, spaces = cluster.directory / "all.snap", ("default", "deleted", "far", "young")
        cluster.create("deleted", "--on", "n1")
        cluster.create("far", "--on", "n2")
        cluster.quorate("snapshot", "save", file, "--all-spaces")
        cluster.create("young", "--on", "n1")
        cluster.call("dtx/run", {"parts": parts("whole", *spaces)})
        cut = cluster.call("dtx/begin", {"databases": ["orders"], "limit_ms": 600_000})["id"]
        cluster.call("dtx/prepare", {"id": cut, "parts": parts("cut", "far", "young")})
        revisions = {space: cluster.put(space, "k", "good")["header"]["revision"] for space in spaces}
        moment = time.time()
        cluster.call("dtx/decide", {"id": cut})
        for space in spaces:
            cluster.put(space, "k", "bad")
        cluster.quorate("space", "delete", "deleted", "--confirm", "deleted")
        cluster.create("deleted", "--on", "n1")
        for member in cluster.members:
            member.kill()
        first, second = (("--from-data-dir", member.data_dir) for member in cluster.members)
        refused("space far: ", offline("snapshot", "restore", file, *first, "--to-time", moment, "--data-dir", cluster.directory / "x", check=False))
        for goal, goal_of_far in ((("--to-time", moment),) * 2, (("--to-revision", revisions["default"]), ("--to-revision", revisions["far"]))):
            with restored(file, *first, *second, *goal) as (new, report):
                assert [(found["id"], found["state"]) for found in report["transactions"]] == [(cut, "undecided")], report
                for space in spaces:
                    assert [new.get(space, key) for key in ("k", "whole", "cut")] == ["good", "v", None], (goal, space)
                new.quorate("space", "restore", "earlier", file, "--of", "far", *second, *goal_of_far, "--on", "n1")
                assert new.get("earlier", "k") == "good"
                new.quorate("space", "restore", "last", file, "--of", "deleted", *first, "--to-revision", int(revisions["deleted"]) + 1)
                assert new.get("last", "k") == "bad"


def the_only_replica_of_a_space_is_named_and_restored_after_damage_to_another_space():
    with SpacesCluster(1) as cluster:
        member, file, value = cluster.members[0], cluster.directory / "a.snap", os.urandom(20_000)
        cluster.put("default", "k", "saved")
        cluster.quorate("space", "save", "default", file)
        cluster.quorate("space", "restore", "lone", file)  # The first state of a restored space is not in the log.
        cluster.put("lone", "k", "latest")
        cluster.put("default", "filler", "x" * 20_000)  # It ends the block of the rows that a start reads.
        cluster.call("kv/put", {"key": b64("large"), "value": base64.b64encode(value).decode()})
        member.kill(signal.SIGTERM)
        for table in member.data_dir.glob("keyspace/db/*.sst"):
            table.write_bytes(table.read_bytes().replace(value[9_000:9_016], bytes(16)))
        member.start()
        wait_for("the member to find the damage",
                 lambda: member.process.poll() == 2 or cluster.call("kv/range", {"key": b64("large")}, at=member) and False)
        member.start()
        advice = wait_for("the advice", lambda: re.search(r"`quorate (space restore lone .*?)`", member.log_text()))[1]
        wait_for("the finding", lambda: "space restore --replace lone FILE" in cluster.quorate("doctor", check=False).stdout)
        member.kill(signal.SIGTERM)
        copy_data_dir(member.data_dir, cluster.directory / "copy")
        member.start()
        cluster.wait_healthy()
        for source, expected in ((f"--from-data-dir {cluster.directory}/copy", "latest"), (str(file), "saved")):
            cluster.quorate(*shlex.split(advice.replace("FILE", source)))
            assert cluster.get("lone", "k") == expected
        wait_for("the replaced spaces to go", lambda: names(cluster) == ["lone"])


if __name__ == "__main__":
    run([overlapping_saves_never_damage_a_backup, pruning_verifying_and_the_doctor_go_by_the_content,
         backups_of_a_space_age_out_only_if_it_is_provably_deleted,
         a_backup_job_deletes_nothing_of_the_real_data_after_a_start_on_an_empty_disk,
         a_save_holds_all_spaces_unless_one_is_selected_and_verify_refuses_a_part, a_save_replaces_only_a_backup_unless_it_is_forced,
         a_cluster_that_starts_again_on_an_empty_disk_does_not_pass_for_the_old_one,
         a_sole_voter_that_an_older_version_started_on_a_truncated_log_stays_marked,
         on_a_full_disk_all_spaces_are_saved_on_request_and_the_backup_says_so,
         a_point_in_time_has_every_space_and_names_the_transactions_that_it_cuts,
         the_only_replica_of_a_space_is_named_and_restored_after_damage_to_another_space])
