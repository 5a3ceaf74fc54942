#!/usr/bin/python3
"""Tests `quorate undo` for the three data models, in `default` and in a space on another member, with users, with TLS, and against etcd."""
import json
import signal
import subprocess
import time

from data_models import LOGIN, ConsulKeys, Keys, Znodes, long_sessions
from harness.cluster import PATIENCE_SECONDS, QUORATE, run, wait_for
from harness.etcd.peer import EtcdCluster
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, SecuredMember, Security


def next_second():
    """Waits for the next whole second, and returns it as a local time."""
    second = int(time.time()) + 1
    wait_for("the next second", lambda: time.time() > second)
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(second))


def each_model_gets_back_what_was_deleted_and_more_only_with_flags():
    with long_sessions() as cluster:
        backups = cluster.directory / "backups"
        backups.mkdir()
        models = [(space, kind(cluster, space)) for space in SPACES for kind in (Keys, Znodes, ConsulKeys)]
        for value in ("too old", "old"):
            for _, model in models:
                for name in ("deleted", "changed", "held"):
                    if name != "held" or value == "old":
                        model.put(name, value, with_session=name == "held")
            cluster.as_root("snapshot", "save", "--all-spaces", backups / f"{value}.snap")
        moment = next_second()
        for _, model in models:
            model.delete_all()
            for name in ("changed", "created", "lock"):
                model.put(name, "new", with_session=name == "lock")
        cluster.as_root("snapshot", "save", "--all-spaces", backups / "too new.snap")
        revision = cluster.gateway("root", "tenant", "kv/range", {"key": b64("/")})["header"]["revision"]
        cluster.gateway("root", "tenant", "kv/compaction", {"revision": revision})
        assert "name a backup" in cluster.quorate("undo", "/app/", "--space", "tenant", "--to", moment, *LOGIN, check=False).stderr
        for space, model in models:
            expected = model.state()
            for flags, change in (([], {}), (["--yes"], {"deleted": "old"}), (["--yes", "--revert-changed"], {"changed": "old"}),
                                  (["--yes", "--remove-created"], {"created": None}), (["--yes", "--revert-changed", "--remove-created"], {})):
                text = cluster.as_root("undo", *model.flags, "--prefix", "--space", space, "--to", moment, "--from", backups, *flags)
                expected = {name: value for name, value in (expected | change).items() if value}
                assert model.state() == expected and "stands for revision" in text and ("Wrote 1 of 1" in text) == bool(change), (space, text)
            if isinstance(model, Keys):
                assert ("store's history" if space == "default" else "/too new.snap of ") in text, text
            else:
                other = next(name for name in SPACES if name != space)
                mixed_up = cluster.quorate("undo", *model.flags, "--space", other, "--to", moment, "--from", backups, *LOGIN, check=False)
                assert "/old.snap of " in text and "serves another space" in mixed_up.stderr, (text, mixed_up)


def older_backup_spares_what_was_written_between_it_and_the_target():
    with long_sessions() as cluster:
        for kind in (Keys, Znodes, ConsulKeys):
            model, backup = kind(cluster, "default"), cluster.directory / f"{kind.__name__}.snap"
            model.put("updated", "old")
            cluster.as_root("snapshot", "save", backup)
            for name in ("updated", "added", "overwritten"):
                model.put(name, "good")
            revision = int(cluster.gateway("root", "default", "kv/range", {"key": b64("/")})["header"]["revision"])
            for name in ("overwritten", "wrong"):
                model.put(name, "bad")
            cluster.gateway("root", "default", "kv/compaction", {"revision": revision + 1})
            done = cluster.quorate("undo", *model.flags, "--prefix", "--to-revision", revision, "--from", backup, "--revert-changed",
                                   "--remove-created", "--yes", *LOGIN, check=False)
            assert model.state() == {"updated": "good", "added": "good", "overwritten": "bad"}, done
            assert "cannot be reverted" in done.stdout and done.returncode == 1, done


def concurrent_write_is_left_and_a_second_run_finishes_an_interrupted_undo():
    with long_sessions() as cluster:
        # The plan is longer than the pipe that nobody reads, so the undo waits there before it writes.
        names = [f"{number:03}{'x' * 400}" for number in range(300)]
        for kind in (Keys, Znodes, ConsulKeys):
            model = kind(cluster, "default")
            for name in names:
                model.put(name, "old")
            revision = cluster.gateway("root", "default", "kv/range", {"key": b64("/")})["header"]["revision"]
            model.delete_all()
            model.put("other", "new")
            command = ["undo", *model.flags, "--prefix", "--to-revision", revision, "--from-data-dir", cluster.first.data_dir, "--yes", "--list"]
            with subprocess.Popen([QUORATE, *command, *LOGIN, "--endpoints", cluster.first.etcd, "--timeout", "60"], stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True) as undo:
                next(line for line in undo.stdout if names[0] in line)
                model.put(names[0], "concurrent")
                text = undo.stdout.read()
            assert undo.returncode == 1 and f"{names[0]}: it has changed since the plan" in text and "Wrote 299 of 300" in text, text[-900:]
            assert model.state() == {**dict.fromkeys(names, "old"), names[0]: "concurrent", "other": "new"}
            if kind is not Keys:
                continue
            model.delete_all()
            guard = {"name": "lock", "prefix": b64("/app/1")}
            model.call("locks/guard", **guard)
            with subprocess.Popen([QUORATE, *command[:-1], *LOGIN, "--endpoints", cluster.first.etcd], stdout=subprocess.PIPE, text=True) as undo:
                next(line for line in undo.stdout if "fenced" in line)
                undo.send_signal(signal.SIGKILL)
            assert 100 <= len(model.state()) <= 200
            cluster.as_root(*command, "--force-write", "undo")
            assert model.state() == dict.fromkeys(names, "old") and "(forced)" in cluster.as_root("history", f"/app/{names[100]}")


def znodes_keep_their_kind_and_sequential_ones_need_a_flag():
    with long_sessions() as cluster:
        model, backup = Znodes(cluster, "default"), cluster.directory / "all.snap"
        session = model.session
        session.all_ok([zk.create("/app", None), zk.create_container("/app/box"), zk.create_ttl("/app/box/ttl", b"", zk.OPEN, zk.TTL, 600_000),
                        zk.create("/app/item-", b"", zk.OPEN, zk.SEQUENCE), zk.create("/app/at-1700000000", b"", model.acl)])
        cluster.as_root("snapshot", "save", backup)
        model.delete_all()

        def undo(path, *flags):
            text = cluster.as_root("undo", path, *model.flags[1:], "--from", backup, "--yes", *flags)
            session.ok(zk.sync())
            return text, sorted(session.ok(zk.get_children("/app")))
        assert undo("/app/box/ttl")[1] == ["box"] and session.ok(zk.get_data("/app"))[0] is None
        text, children = undo("/app", "--prefix")
        assert children == ["at-1700000000", "box"] and "--restore-sequential" in text, text
        session.all_ok([zk.create("/app/new"), zk.create("/app/new/child"), zk.set_acl("/app/at-1700000000", zk.OPEN)])
        text, children = undo("/", "--prefix", "--restore-sequential", "--remove-created", "--revert-changed")
        assert children == ["at-1700000000", "box", "item-0000000001"] and "counter restarts" in text, text
        assert list(map(tuple, session.ok(zk.get_acl("/app/at-1700000000"))[0])) == model.acl
        anonymous = cluster.quorate("undo", *model.flags[:3], "--prefix", "--from", backup, *LOGIN, check=False)
        assert anonymous.returncode == 1 and "1 znode that you may not read" in anonymous.stdout, anonymous


def deleted_key_comes_back_with_its_last_value_also_on_etcd():
    for make in (lambda: SpacesCluster(1, flags=["--max-txn-ops", "2", "--journal", "off"]), lambda: EtcdCluster(1)):
        with make() as cluster:
            def quorate(*arguments, check=True, cluster=cluster):
                return subprocess.run([QUORATE, *arguments, "--endpoints", cluster.endpoints, "--timeout", "60"], capture_output=True, text=True,
                                      timeout=PATIENCE_SECONDS, check=check)
            for key in ("a", "b", "c", "quorate/dtx/x"):
                quorate("put", key, "first")
            for command in ("put a last", "del a", "put a reborn", "put b last", "del c", "put young last", "del a --from-key"):
                quorate(*command.split())
            refusal = quorate("undo", "a", "--to", "1s", check=False).stderr
            assert "--to-revision" in refusal and ("no journal" if isinstance(cluster, EtcdCluster) else "between 1 and 12") in refusal, refusal
            assert "use --to-revision 11" in quorate("undo", "", "--prefix", "--to-revision", "5", "--yes").stdout
            assert quorate("get", "a", "--from-key").stdout.split() == ["a", "last", "b", "last", "c", "first"]


def certificates_work_on_every_port():
    with SecuredMember(Security(certificates=True, zookeeper="certificates")) as secured:
        backup = str(secured.directory / "all.snap")
        secured.quorate("put", "/mine", "v")
        with secured.zookeeper("default", True) as session, secured.http(("consul", "default"), True, True) as consul:
            def call_consul(method):
                consul.request(method, "/v1/kv/mine")
                assert consul.getresponse().read() == b"true"
            session.ok(zk.create("/mine"))
            call_consul("PUT")
            secured.quorate("snapshot", "save", backup)
            session.ok(zk.delete("/mine"))
            call_consul("DELETE")
        secured.quorate("del", "/mine")
        lines = map(json.loads, secured.quorate("history", "--json").stdout.splitlines())
        assert [line["caller"].endswith("root") for line in lines if line.get("operation") == "delete"] == [True] * 3
        for flags in ([], ["--zookeeper", secured.at["zookeeper", "default"]], ["--consul", secured.at["consul", "default"]]):
            assert "Wrote 1 of 1" in secured.quorate("undo", "/mine", "--from", backup, "--yes", *flags).stdout


if __name__ == "__main__":
    run([each_model_gets_back_what_was_deleted_and_more_only_with_flags, concurrent_write_is_left_and_a_second_run_finishes_an_interrupted_undo,
         znodes_keep_their_kind_and_sequential_ones_need_a_flag, deleted_key_comes_back_with_its_last_value_also_on_etcd,
         older_backup_spares_what_was_written_between_it_and_the_target, certificates_work_on_every_port])
