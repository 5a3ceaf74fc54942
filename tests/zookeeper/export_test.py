#!/usr/bin/python3
"""Tests the way from a real ZooKeeper to Quorate and back, and that neither server answers with outdated data."""
import shutil
import signal
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.export import export, try_export
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, ZooKeeper, run, same
from import_test import SETTINGS, add_expiring_nodes, as_ann, awaiting_import, churn, imported, populate, tree
from zoo_cfg_test import ZooCfgEnsemble

ROOTS = ("/live", "/still", "/zookeeper/quota")


def start_from(exported, ensemble):
    for member in ensemble.members:
        shutil.copytree(exported / "version-2", member.data_dir / "version-2")
        member.start()
    ensemble.wait_healthy()


def round_trip(size, version, seed):
    with ZooKeeper(1, SETTINGS) as old, awaiting_import() as new:
        holder = as_ann(old)
        populate(holder)
        holder.ok(zk.create("/live/lock", b"held", zk.OPEN, zk.EPHEMERAL))
        expiring = add_expiring_nodes(holder, "early")
        churn(old, seed)
        old.members[0].kill()
        imported(new, [old.members[0].data_dir])

        holder = new.connect(holder.session, zxid=holder.zxid)
        holder.ok(zk.add_auth("digest", b"ann:secret"))
        expiring += add_expiring_nodes(holder, "late")
        holder.all_ok([zk.create("/still/queue/n", b"y", zk.OPEN, zk.SEQUENCE), zk.set_data("/still/anns", b"new")])
        churn(new, seed + 1)
        newcomer = new.connect(timeout_ms=6000)
        newcomer.ok(zk.create("/newcomer", b"", zk.OPEN, zk.EPHEMERAL))
        expected = tree(holder, *ROOTS)
        report = export("zookeeper", new.directory / "back", "--endpoints", new.endpoints, "--extended-types")
        assert any("extendedTypesEnabled" in step for step in report["needs"]), report
        new.members[0].kill()

        with ZooKeeper(size, {**SETTINGS, "znode.container.checkIntervalMs": 100}, start=False, version=version) as back:
            start_from(new.directory / "back", back)
            holder = back.connect(holder.session, zxid=holder.zxid)
            holder.ok(zk.add_auth("digest", b"ann:secret"))
            found = tree(holder, *ROOTS)
            for path in {*expected, *found}:
                same((path, found.get(path)), (path, expected.get(path)))
            same(back.connect().current(zk.get_data("/still/anns")).error, zk.Error.NO_AUTH)

            path, stat = holder.ok(zk.create2("/still/queue/n", b"", zk.OPEN, zk.SEQUENCE))
            same(path, "/still/queue/n0000000301")
            assert stat.czxid > max(one.mzxid for _, one, _ in expected.values())

            holder.all_ok(zk.delete(one + "/child") for one in expiring)
            wait_for("the containers, the TTL znodes and Quorate's session to end",
                     lambda: all(reply.error for reply in holder.pipeline(map(zk.exists, [*expiring, "/newcomer"]))))
            same(holder.ok(zk.get_data("/live/lock"))[0], b"held")


def data_and_a_lock_survive_the_way_to_quorate_and_back():
    round_trip(1, "3.8", seed=0)


def ensembles_of_3_8_and_3_9_start_from_an_export():
    round_trip(3, "3.8", seed=2)
    round_trip(3, "3.9", seed=4)


def export_fails_unless_zookeeper_can_serve_the_tree():
    large, settings = b"x" * 2_200_000, {**SETTINGS, "jute.maxbuffer": 3_000_000}
    ephemerals = [f"/{number}{'e' * 600_000}" for number in range(2)]
    deep = ["/d" * depth for depth in range(1, 2002)]
    cases = [([zk.create("/large", large)], ["/large"], "--jute-maxbuffer"),
             ([zk.create("/acl", b"", [(zk.ALL, "digest", "a:" + large.decode())])], ["/acl"], "--jute-maxbuffer"),
             ([zk.create(path, b"", zk.OPEN, zk.EPHEMERAL) for path in ephemerals], ephemerals, "--jute-maxbuffer"),
             ([zk.create_ttl("/ttl", b"", zk.OPEN, zk.TTL, 3_600_000)], ["/ttl"], "--extended-types"),
             ([zk.create("/zookeeper/quota/zookeeper_limits")], ["/zookeeper/quota/zookeeper_limits"], "Delete it first"),
             ([zk.create(path) for path in deep], deep[-1:], "levels deep")]

    with Quorate(1, settings) as new, ZooKeeper(1, settings, start=False) as back:
        client, target, at = new.connect(), new.directory / "back", ("--endpoints", new.endpoints)
        for requests, to_delete, advice in cases:
            client.all_ok(requests)
            refused = try_export("zookeeper", target, *at)
            assert refused.returncode == 1 and advice in refused.stderr and not target.exists(), (advice, refused.stderr)
            client.all_ok(map(zk.delete, to_delete))

        client.ok(zk.create("/large", large))
        assert try_export("zookeeper", target, *at, "--jute-maxbuffer", "2000000").returncode == 1
        assert "-Djute.maxbuffer=3000000" in str(export("zookeeper", target, *at, "--jute-maxbuffer", "3000000")["needs"])
        start_from(target, back)
        same([back.connect().ok(zk.get_data(path))[0] or b"" for path in ("/large", deep[-2])], [large, b""])


def zookeeper_cannot_start_on_a_switched_directory():
    with ZooKeeper(1, SETTINGS) as old, ZooCfgEnsemble(1, {**SETTINGS, "awaitImport": "true"}, start=False) as new:
        theirs, ours = old.members[0], new.members[0]
        old.connect().ok(zk.create("/kept", b"old"))
        ours.data_dir = theirs.data_dir
        ours.start("--listen-etcd", ours.etcd, "--insecure")
        wait_for("a leader", lambda: cluster.Member.healthy(ours))
        folder = theirs.data_dir / "version-2"
        old.connect().ok(zk.set_data("/kept", b"last"))
        assert folder.is_dir()

        theirs.kill()
        copy = shutil.copytree(folder, new.directory / "copy/version-2").parent
        imported(new, [copy])
        wait_for("the lock-out", folder.is_file)
        assert "quorate export" in folder.read_text()
        assert (copy / "version-2").is_dir() and list(theirs.data_dir.glob("version-2.before-quorate/log.*"))
        same(new.connect().ok(zk.get_data("/kept"))[0], b"last")
        ours.kill(signal.SIGTERM)
        assert theirs.start().process.wait(PATIENCE_SECONDS) != 0

        # Without its own data, Quorate must still not serve an empty tree here.
        member_files, kept_files = theirs.data_dir / "quorate", new.directory / "kept"
        shutil.move(member_files, kept_files)
        status, text = ours.check("dataDir=DIR\nclientPort=2181\n")
        assert status != 0 and "holds ZooKeeper's data" in text, text
        shutil.move(kept_files, member_files)

        folder.unlink()
        shutil.copytree(theirs.data_dir / "version-2.before-quorate", folder)
        theirs.start()
        same(old.connect().ok(zk.get_data("/kept"))[0], b"last")
        old.connect().ok(zk.set_data("/kept", b"after the way back"))
        theirs.kill()
        status, text = ours.check("dataDir=DIR\nclientPort=2181\n")
        assert status != 0 and "may be outdated" in text, text

        # After a second switch, the folder that the lock-out file names has the newest data.
        shutil.rmtree(member_files)
        ours.start("--listen-etcd", ours.etcd, "--insecure")
        wait_for("a leader", lambda: cluster.Member.healthy(ours))
        imported(new, [theirs.data_dir])
        wait_for("the second lock-out", folder.is_file)
        ours.kill(signal.SIGTERM)
        folder.unlink()
        (theirs.data_dir / "version-2.before-quorate").rename(folder)
        theirs.start()
        same(old.connect().ok(zk.get_data("/kept"))[0], b"after the way back")


def recovery_does_not_count_as_an_import():
    with ZooCfgEnsemble(1, {**SETTINGS, "awaitImport": "true"}, start=False) as new:
        ours = new.members[0]
        ours.start("--listen-etcd", ours.etcd)
        wait_for("a leader", lambda: cluster.Member.healthy(ours))
        ours.kill(signal.SIGTERM)
        subprocess.run([cluster.QUORATE, "recover", "--data-dir", ours.data_dir, "--force"], check=True, capture_output=True)

        ours.log.unlink()
        ours.start("--listen-etcd", ours.etcd)
        wait_for("the port to stay closed", lambda: "closed until an import has finished" in ours.log_text())


def empty_volumes_found_no_ensemble_without_autocreate():
    with ZooCfgEnsemble(3, {**SETTINGS, "db.autocreate": "false"}, start=False) as servers:
        for member in servers.members:
            member.data_dir.mkdir()
            (member.data_dir / "initialize").touch()
            member.start()
        servers.connect().ok(zk.create("/kept"))
        for member in servers.members:
            wait_for("the file to be used up", lambda: not (member.data_dir / "initialize").exists())
        for member in servers.members:
            member.kill()

        for member in servers.members[:2]:
            shutil.rmtree(member.data_dir)
            member.log.unlink()
            member.start()
        for member in servers.members[:2]:
            wait_for("it to wait", lambda: "waits to be added" in member.log_text())
            assert "create a file named initialize" in member.log_text()
            assert "not currently serving" in wait_for("its port", lambda: zk.word(member.address, "srvr"))
            assert not (member.data_dir / "quorate/wal").exists()


def znodes_made_on_quorate_are_exported_from_a_stopped_directory():
    with Quorate(1, SETTINGS) as new, ZooKeeper(1, SETTINGS, start=False) as back:
        client = as_ann(new)
        populate(client)
        churn(new, 6)
        expected = tree(client, *ROOTS)
        new.members[0].kill()
        export("zookeeper", new.directory / "back", "--from-data-dir", new.members[0].data_dir)
        start_from(new.directory / "back", back)
        same(tree(as_ann(back), *ROOTS), expected)


if __name__ == "__main__":
    run([data_and_a_lock_survive_the_way_to_quorate_and_back, zookeeper_cannot_start_on_a_switched_directory,
         recovery_does_not_count_as_an_import, empty_volumes_found_no_ensemble_without_autocreate,
         export_fails_unless_zookeeper_can_serve_the_tree],
        slow=[ensembles_of_3_8_and_3_9_start_from_an_export, znodes_made_on_quorate_are_exported_from_a_stopped_directory])
