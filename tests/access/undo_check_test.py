#!/usr/bin/python3
"""Tests how `quorate history` leads to an undo, what undo can select, and that it fails if the journal shows its plan to be incomplete."""
import base64
import contextlib
import http.client
import json
import os
import re
import shlex
import shutil
import subprocess

from callers import PASSWORD
from data_models import LOGIN, ConsulKeys, Keys, Znodes, long_sessions
from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES


def revision_of(cluster, space="default"):
    return int(cluster.gateway("root", space, "kv/range", {"key": b64("/")})["header"]["revision"])


def undo(cluster, model, *flags):
    return cluster.quorate("undo", *model.flags, "--prefix", *flags, *LOGIN, check=False)


def changes(cluster, *flags):
    lines = map(json.loads, cluster.quorate("history", "--json", *flags).stdout.splitlines())
    return [line for line in lines if line["type"] == "change"]


def backup_that_lacks_deleted_keys_is_a_failure_in_each_model():
    with long_sessions() as cluster:
        models = [(space, kind(cluster, space)) for space in SPACES for kind in (Keys, Znodes, ConsulKeys)]
        for _, model in models:
            model.put("saved", "old")
        cluster.as_root("snapshot", "save", "--all-spaces", cluster.directory / "all.snap")

        for space, model in models:
            for delete in (model.delete_all, lambda model=model: [model.delete(name) for name in ("saved", "second", "third")]):
                for name in ("second", "third"):
                    model.put(name, "younger than the backup")
                revision = revision_of(cluster, space)
                delete()
                cluster.gateway("root", space, "kv/compaction", {"revision": revision_of(cluster, space)})

                flags = ["--space", space, "--to-revision", revision, "--from", cluster.directory / "all.snap", "--yes"]
                done = undo(cluster, model, *flags)
                assert done.returncode == 1 and re.search("cannot bring back [23] ", done.stderr), done
                assert model.state() == {"saved": "old"} and f"its space {space} " in done.stdout, done
                assert "(undo)" in cluster.as_root("history", model.flags[0].rstrip("/") + "/saved", "--space", space, "--kind", model.kind)


def other_keys_never_hide_one_that_the_backup_lacks():
    # Each row has the writes after the backup, those after the deletion, the selection, and what then exists.
    rows = [(["+lost"], ["+unrelated"], "", {"saved", "revoked", "unrelated"}),
            (["-revoked", "+lost"], [], "", {"saved"}),
            (["+lost"], [], "/lost", set()),
            (["+saved"], [], "/saved", {"saved"})]
    for level in ("deletions", "all"):
        with long_sessions("--journal", level) as cluster:
            model, backup = ConsulKeys(cluster, "default"), cluster.directory / "all.snap"

            def write(steps, value, model=model):
                for step in steps:
                    if step[0] == "+":
                        model.put(step[1:], value)
                    else:
                        model.delete(step[1:])

            for before, after, selection, expected in rows:
                write(["+saved", "+revoked"], "old")
                cluster.as_root("snapshot", "save", backup)
                write(before, "newer")
                revision = revision_of(cluster)
                model.delete_all()
                write(after, "newest")

                for _ in range(2):  # A second run must not succeed either.
                    done = cluster.quorate("undo", f"app{selection or '/'}", *model.flags[1:], "--prefix", "--to-revision", revision,
                                           "--from", backup, "--yes", *LOGIN, check=False)
                    is_unknowable = level == "deletions" and selection
                    assert "cannot check" in done.stdout if is_unknowable else done.returncode == 1, (level, before, done)
                model.put("any", "v")
                assert set(model.state()) - {"any"} == expected, (level, before)
                model.delete_all()


def selection_by_caller_spares_what_others_did_between_its_changes():
    with long_sessions() as cluster:
        model, folder = Keys(cluster, "default"), cluster.directory / "files"

        def run_as(user, *words):
            cluster.quorate(*words, "--user", f"{user}:{PASSWORD}")

        for name in ("tmp", "secret", "other"):
            model.put(name, "v")
        revision = revision_of(cluster)
        for user, *words in (("ann", "/app/tmp"), ("bob", "/app/secret"), ("ann", "/app/", "--prefix")):
            run_as(user, "del", *words)
        done = undo(cluster, model, "--to-revision", revision, "--caller", "ann", "--yes")
        assert done.returncode == 0 and sorted(model.state()) == ["other", "tmp"] and "more than once" not in done.stdout, done

        # Ordinary writes are not recorded here, so no command may span bob's.
        folder.mkdir()
        for name in "az":
            (folder / name).write_text("v")
            run_as("ann", "config", "apply", "/app/", folder, "--yes", *(["--prune"] if name == "a" else []))
            if name == "a":
                run_as("bob", "put", "/app/bobs", "good")
        text = cluster.as_root("history", "--caller", "ann", "--kind", "key")
        for command in reversed(re.findall(r"^ +quorate (undo .*)", text, re.MULTILINE)[-2:]):
            subprocess.run([QUORATE, *shlex.split(command), "--yes", "--password", PASSWORD], check=True, timeout=PATIENCE_SECONDS)
        assert sorted(model.state()) == ["bobs", "other", "tmp"], text


def opened_acl_is_reverted_although_no_zxid_has_moved():
    with long_sessions() as cluster:
        model, backup = Znodes(cluster, "default"), cluster.directory / "all.snap"
        model.put("secret", "v")
        cluster.as_root("snapshot", "save", backup)
        model.put("unrelated", "v")
        revision = revision_of(cluster)
        model.session.ok(zk.set_acl("/app/secret", zk.OPEN))

        for source in (["--from", backup], ["--from-data-dir", cluster.first.data_dir]):
            assert "1 znode to revert" in undo(cluster, model, "--to-revision", revision, *source, "--revert-changed").stdout
        done = undo(cluster, model, "--to-revision", revision, "--from", backup, "--revert-changed", "--yes")
        assert done.returncode == 0 and model.state() == {"secret": "v", "unrelated": "v"}, done  # state() checks the ACLs.


def history_prints_the_command_that_undoes_one_callers_burst():
    with long_sessions("--journal", "all") as cluster:
        for space in SPACES:
            model, names = Keys(cluster, space), ["it's $(a)", "b", "c"]
            for name in [*names, "on purpose"]:
                model.put(name, "good")

            def call(user, path, name, space=space, **fields):
                cluster.gateway(user, space, f"kv/{path}", {"key": b64(f"/app/{name}"), **fields})

            def run_printed_command(space=space):
                text = cluster.as_root("history", "--space", space, "--caller", "ann", "--kind", "key", timeout=60)
                words = shlex.split(re.findall(r"^ +quorate (undo .*)", text, re.MULTILINE)[-1])
                assert PASSWORD not in text
                subprocess.run([QUORATE, *words, "--yes", "--password", PASSWORD], check=True, timeout=PATIENCE_SECONDS, capture_output=True)
                return text

            # Another caller's deletion lies in the middle of the burst.
            for user, name in (("ann", names[0]), ("bob", "on purpose"), ("ann", "b"), ("ann", "c")):
                call(user, "deleterange", name)
            text = run_printed_command()
            # A stalled machine can split the burst, and the last command then covers only its end.
            if "(3 keys)" in text:
                assert model.state() == dict.fromkeys(names, "good"), text
            assert "on purpose" not in model.state() and "c" in model.state()

            call("ann", "put", "c", value=b64("bad"))
            run_printed_command()
            assert model.state()["c"] == "good"


def printed_commands(cluster, *flags):
    return re.findall(r"^ +(quorate undo .*)", cluster.quorate("history", *flags).stdout, re.MULTILINE)


def run_in_shell(line, shell="dash"):
    script = f'quorate() {{ "$0" "$@"; }}; {line} --yes'
    return subprocess.run([shell, "-c", script, QUORATE], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def encode(key):
    return base64.b64encode(key).decode()


def all_keys(cluster):
    return {base64.b64decode(kv["key"]) for kv in cluster.call("kv/range", {"key": "AA==", "range_end": "AA=="}).get("kvs", [])}


def printed_command_takes_back_only_its_line_in_each_shell():
    # The keys and ranges are deleted in one transaction, so no revision can tell them apart.
    keys = [b"line\nfeed\n", b"it's $(a) `b` *", b"back\\x41", b"backA", b"zero\0a", b"zero\0b", b"\xff\x1b", b"-n", b"++", b"put", "é!".encode(),
            b"[a,b]", b"x" * 2000]
    ranges = {(b"r1", b"r3"): {b"r1", b"r2"}, (b"r5", b"s"): {b"r5"}, (b"\xff\xf0", b"\0"): {b"\xff\xf1"}}
    lines = [{key} for key in keys] + list(ranges.values())
    deletions = [{"key": encode(key)} for key in keys] + [{"key": encode(first), "range_end": encode(end)} for first, end in ranges]
    with SpacesCluster(1) as cluster:
        cluster.call("kv/txn", {"success": [{"request_put": {"key": encode(key)}} for line in lines for key in line]})
        for shell in ("dash", "bash"):
            cluster.call("kv/txn", {"success": [{"request_delete_range": deletion} for deletion in deletions]})
            expected = set()
            for line, command in zip(lines, printed_commands(cluster, "--list")[-len(lines):], strict=True):
                done = run_in_shell(command, shell)
                expected |= line
                assert done.returncode == 0 and all_keys(cluster) == expected and command.isprintable(), (command, done)


def printed_command_of_a_burst_leaves_out_what_its_line_does_not_show():
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with SpacesCluster(1, flags=["--listen-zookeeper", address]) as cluster:
        def call(host, path, key):
            with contextlib.closing(http.client.HTTPConnection(cluster.members[0].etcd, source_address=(host, 0))) as connection:
                connection.request("POST", f"/v3/kv/{path}", json.dumps({"key": b64(key)}))
                assert connection.getresponse().status == 200

        # Two machines have the same caller's name. One key is younger than the first deletion.
        for key in "abcd":
            cluster.put("default", key, "v")
        for host, path, key in (("1", "deleterange", "a"), ("2", "deleterange", "b"), ("1", "deleterange", "c"), ("2", "put", "young"),
                                ("1", "deleterange", "d"), ("1", "deleterange", "young")):
            call(f"127.0.0.{host}", path, key)
        for command in re.findall(r" 127\.0\.0\.1 .*\n +(quorate undo .*)", cluster.quorate("history").stdout):
            assert run_in_shell(command).returncode == 0, command
        assert all_keys(cluster) == {b"a", b"c", b"d", b"young"}

        # The history's prefix hides a sibling of the znodes.
        session, backup = wait_for("a session", lambda: zk.Connection(address)), cluster.directory / "all.snap"
        paths = ["/job1", "/other", "/job2"]
        session.ok(zk.multi([zk.create(path) for path in paths]))
        cluster.quorate("snapshot", "save", backup)
        session.ok(zk.multi([zk.delete(path) for path in paths]))
        command, = printed_commands(cluster, "/job", "--prefix")
        done = run_in_shell(command.replace("HOST:PORT", address).replace("BACKUP", str(backup)))
        session.ok(zk.sync())
        assert done.returncode == 0 and sorted(session.ok(zk.get_children("/"))) == ["job1", "job2", "zookeeper"], done


def start_on_an_empty_disk(cluster):
    """Returns the path to which the old data directory was moved."""
    node, = cluster.members
    node.kill()
    old_directory = shutil.move(node.data_dir, cluster.directory / "old")
    node.start()
    cluster.wait_healthy()
    return old_directory


def backup_digest_and_printed_command_of_another_history_are_refused():
    with SpacesCluster(1) as cluster:
        backups, files = cluster.directory / "backups", cluster.directory / "files"
        for folder in (backups, files):
            folder.mkdir()
        (files / "a").write_text("v")

        def live(name):
            """Both histories get the same cluster id, addresses and revisions."""
            revision = int(cluster.put("default", "k", name)["header"]["revision"])
            cluster.quorate("snapshot", "save", backups / f"{name}.snap")
            cluster.quorate("del", "k")
            digest = re.search(r"Digest: (\w+)", cluster.quorate("config", "apply", "/app", files).stdout)[1]
            return revision, printed_commands(cluster, "k")[-1], digest

        _, old_command, old_digest = live("old")
        old_directory = start_on_an_empty_disk(cluster)
        revision, new_command, _ = live("new")
        cluster.quorate("compact", revision + 1)

        from_old = ["undo", "k", "--from", backups / "old.snap", "--yes"]
        from_old_log = ["undo", "k", "--from-data-dir", old_directory, "--to-revision", revision, "--yes"]
        refusals = [cluster.quorate(*words, check=False) for words in (from_old, [*from_old, "--same-cluster"], from_old_log)]
        for refused in (run_in_shell(old_command), *refusals):
            assert refused.returncode == 1 and "another history" in refused.stderr, refused
        assert cluster.quorate("config", "apply", "/app", files, "--yes", "--expect", old_digest, check=False).returncode == 1
        assert all_keys(cluster) == set()

        assert run_in_shell(f"{new_command} --from {backups}").returncode == 0 and cluster.get("default", "k") == "new"
        cluster.quorate("del", "k")
        cluster.quorate(*from_old, "--of", "default")
        assert cluster.get("default", "k") == "old"


def printed_times_and_revisions_are_taken_back():
    with SpacesCluster(1, flags=["--journal", "all"]) as cluster:
        for zone in ("UTC", "America/St_Johns"):
            os.environ["TZ"] = zone
            for value in ("older", "good", "bad"):
                cluster.put("default", "k", value)
            last_row = re.findall(r"^(\d{4}-\S+) .* put key", cluster.quorate("history", "k").stdout, re.MULTILINE)[-1]
            good, bad = changes(cluster, "k")[-2:]
            if good["time"] == bad["time"]:  # The same millisecond cannot tell them apart.
                continue
            for time in (last_row, bad["time"]):
                plan = cluster.quorate("undo", "k", "--to", time, "--revert-changed", "--diff").stdout
                assert "-bad\n+good\n" in plan, plan
        del os.environ["TZ"]

        cluster.quorate("del", "k")
        revision = changes(cluster, "k")[-1]["revision"]
        done = cluster.quorate("undo", "k", "--to-revision", revision, "--yes", check=False)
        assert done.returncode == 1 and f"use --to-revision {revision - 1}" in done.stderr, done

        for flags, error in ((["--kind", "kye"], "there is no kind"), (["--since", "1m ago", "--until", "2m ago"], "lies after")):
            done = cluster.quorate("history", *flags, check=False)
            assert done.returncode != 0 and error in done.stderr, done


def selections_restore_only_what_they_name():
    with SpacesCluster(1) as cluster:
        def write(*commands):
            for command in commands:
                cluster.quorate(*command.split())
            return int(cluster.call("kv/range", {"key": b64("/")})["header"]["revision"])

        start = write("put /a/x.json first", "put /a/y.txt first", "put /a/twice first", "put /a/late first", "put /a/living first")
        end = write("put /a/x.json last", "put /a/living last", "del /a/x.json", "del /a/y.txt", "del /a/twice")
        write("put /a/twice second", "del /a/twice", "del /a/late")

        for flags, restored, remark in (
                ([], {"x.json": "last", "y.txt": "first", "twice": "first", "late": "first"}, "deleted more than once"),
                (["--original-values", "--match", "*.json"], {"x.json": "first"}, ""),
                (["--exclude", "*.*", "--exclude", "*/twice"], {"late": "first"}, ""),
                (["--until-revision", end], {"x.json": "last", "y.txt": "first"}, "changed again after")):
            text = cluster.quorate("undo", "/a/", "--prefix", "--to-revision", start, "--diff", *flags).stdout
            assert dict(re.findall(r"restore +/a/(\S+)\n\+(\w+)", text)) == restored and remark in text, (flags, text)
            assert "revert " not in text, text


def gap_in_the_journal_is_a_warning_but_stops_a_selection_by_caller():
    with SpacesCluster(1, flags=["--journal", "off"]) as cluster:
        revision = cluster.put("default", "k", "v")["header"]["revision"]
        cluster.quorate("del", "k")
        refused = cluster.quorate("undo", "k", "--to-revision", revision, "--caller", "(anonymous)", "--yes", check=False)
        assert refused.returncode == 1 and "cannot be selected" in refused.stderr, refused

        text = cluster.quorate("undo", "k", "--to-revision", revision, "--yes").stdout
        assert "cannot check that the plan is complete" in text and cluster.get("default", "k") == "v", text


def backup_of_another_lone_server_is_refused_without_history_ids():
    def write_and_save(cluster, values, backup):
        for value in values:
            cluster.put("default", "k", value)
        # A server publishes its address shortly after it has started to serve.
        address = cluster.members[0].etcd.encode()
        wait_for("a backup with the address", lambda: cluster.quorate("snapshot", "save", backup) and address in backup.read_bytes())

    def undo_from(cluster, backup, *flags):
        return cluster.quorate("undo", "k", "--from", backup, "--yes", *flags, check=False)

    without_ids = ["--feature-level-max", "12"]
    with SpacesCluster(1, flags=without_ids) as ours, SpacesCluster(1, flags=without_ids) as other:
        own, beside, earlier = (ours.directory / f"{name}.snap" for name in ("own", "beside", "earlier"))
        node, = ours.members
        write_and_save(ours, ["earlier"], earlier)
        start_on_an_empty_disk(ours)
        write_and_save(ours, ["own"], own)
        write_and_save(other, ["beside"], beside)
        ours.quorate("del", "k")

        for backup, reason in ((beside, "comes from a server at"), (earlier, "had not reached then")):
            refused = undo_from(ours, backup)
            assert refused.returncode == 1 and reason in refused.stderr and ours.get("default", "k") is None, refused
        for backup, flags in ((own, ()), (beside, ("--of", "default"))):
            done = undo_from(ours, backup, *flags)
            assert done.returncode == 0 and ours.get("default", "k") == backup.stem, done
            ours.quorate("del", "k")

        node.kill()
        node.etcd = f"{node.host}:{free_ports(1)[0]}"
        node.start()
        wait_for("the new address to be refused", lambda: "--same-cluster" in undo_from(ours, own).stderr)
        assert undo_from(ours, own, "--same-cluster").returncode == 0 and ours.get("default", "k") == "own"


if __name__ == "__main__":
    run([backup_that_lacks_deleted_keys_is_a_failure_in_each_model, opened_acl_is_reverted_although_no_zxid_has_moved,
         other_keys_never_hide_one_that_the_backup_lacks, selection_by_caller_spares_what_others_did_between_its_changes,
         history_prints_the_command_that_undoes_one_callers_burst, printed_times_and_revisions_are_taken_back,
         selections_restore_only_what_they_name, gap_in_the_journal_is_a_warning_but_stops_a_selection_by_caller,
         backup_of_another_lone_server_is_refused_without_history_ids, printed_command_takes_back_only_its_line_in_each_shell,
         printed_command_of_a_burst_leaves_out_what_its_line_does_not_show, backup_digest_and_printed_command_of_another_history_are_refused])
