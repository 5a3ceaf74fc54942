#!/usr/bin/python3
"""Tests the switch in place: real ZooKeeper servers are stopped, and Quorate is started with their zoo.cfg files."""
import itertools
import logging
import os
import re
import shutil
import signal
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.export import export
from harness.failing_calls import KILL, Faults
from harness.suite import named_case
from harness.zookeeper import data_files, wire as zk
from harness.zookeeper.data_files import zxid
from harness.zookeeper.servers import JAVA, Ensemble, Server, class_path, run, same
from auth_test import JAAS, quorum_jaas
from import_test import Applications, as_ann, churn, populate, tree

SETTINGS = {"tickTime": 500, "initLimit": 600, "syncLimit": 120, "maxSessionTimeout": 600_000, "admin.enableServer": "false", "forceSync": "no",
            "preAllocSize": 1024, "snapCount": 300, "4lw.commands.whitelist": "*"}
ROOTS = ("/still", "/zookeeper/quota")
WAITING = "waiting for a majority of ZooKeeper's 3 voters"


class Host(Server):
    """A machine with one zoo.cfg, which runs either ZooKeeper or Quorate."""

    greeting_seconds = 5
    role, own_host = "participant", "127.0.0.1"

    @property
    def config(self):
        return self.data_dir.with_suffix(".cfg")

    @property
    def directories(self):
        return [self.data_dir, self.data_dir.with_suffix(".logs")] if self.cluster.has_log_dirs else [self.data_dir]

    def line(self, host):
        return f"server.{self.name[1:]}={host}:{self.peer.split(':')[1]}:{self.admin.split(':')[1]}:{self.role}"

    def configure(self):
        settings = {**self.cluster.settings, **dict(zip(("dataDir", "dataLogDir"), self.directories)),
                    "clientPortAddress": "127.0.0.1", "clientPort": self.address.split(":")[1]}
        lines = [f"{key}={value}" for key, value in settings.items()]
        self.data_dir.mkdir(exist_ok=True)
        if self.cluster.size > 1:
            lines += [one.line(self.own_host if one is self else "127.0.0.1") for one in self.cluster.members]
            (self.data_dir / "myid").write_text(self.name[1:])
        self.config.write_text("\n".join(lines))

    def launch(self, command, variables):
        self.configure()
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **variables})
        return self

    def start(self):
        return self.launch([*JAVA, *self.cluster.jvm_flags, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", class_path(self.cluster.version),
                            "org.apache.zookeeper.server.quorum.QuorumPeerMain", self.config], {})

    def stop(self, how=signal.SIGKILL):
        if self.process and self.process.poll() is None:
            self.kill(how)

    def quorate(self, *flags):
        return [self.binary, "serve", "--zoo-cfg", self.config, "--protocol", self.cluster.protocol, *flags]

    def switch(self, *flags, **variables):
        self.stop()
        return self.launch(self.quorate(*flags), {"SERVER_JVMFLAGS": " ".join(self.cluster.jvm_flags), **variables})

    def dry_run(self):
        scratch = self.cluster.directory / "scratch"
        scratch.mkdir(exist_ok=True)
        self.configure()
        done = subprocess.run(self.quorate("--dry-run"), capture_output=True, text=True, timeout=PATIENCE_SECONDS,
                              env={**os.environ, "TMPDIR": scratch})
        same(list(scratch.iterdir()), [])
        return done.returncode, done.stdout + done.stderr

    def logs(self, text):
        wait_for(f"{self.name} to log '{text}'", lambda: self.process.poll() is not None or text in self.log_text())
        assert text in self.log_text()

    def refuses(self, text):
        assert self.process.wait(PATIENCE_SECONDS) != 0
        assert text in self.log_text()

    def leads(self):
        return re.search("Mode: (leader|standalone)", zk.word(self.address, "srvr"))

    def files(self):
        """Returns the content of ZooKeeper's files, whether or not their folders were renamed."""
        return {(directory, file.name): file.read_bytes() for directory in self.directories for file in directory.glob("version-2*/*")}

    def is_locked_out(self):
        return all((directory / "version-2").is_file() for directory in self.directories)

    def write_files(self, epoch, *paths, accepted=None):
        """Gives the server a log that creates `paths` in that epoch."""
        log = data_files.log(zxid(epoch, 1), *(data_files.created(path, number) for number, path in enumerate(paths, 1)))
        files = {"snapshot.0": data_files.snapshot(), f"log.{zxid(epoch, 1):x}": log}
        data_files.directory(self.data_dir, files, self.name[1:], epoch, accepted)
        if self.cluster.has_log_dirs:
            logs = data_files.directory(self.directories[1], {}) / "version-2"
            shutil.move(self.data_dir / f"version-2/log.{zxid(epoch, 1):x}", logs)

    def children(self):
        with self.connect() as client:
            return sorted(set(client.current(zk.get_children("/")).value) - {"zookeeper"})


class Hosts(Ensemble):
    server = Host

    def __init__(self, size, version="3.8", has_log_dirs=False, **options):
        super().__init__(size, SETTINGS, **options)
        self.version, self.has_log_dirs, self.jvm_flags = version, has_log_dirs, []

    def stop(self, how=signal.SIGKILL):
        for member in self.members:
            member.stop(how)

    def switch(self):
        self.stop()
        for member in self.members:
            member.switch()


def expect_tree(member, expected):
    with member.connect() as client:
        client.ok(zk.add_auth("digest", b"ann:secret"))
        found = tree(client, *ROOTS)
    for path in {*expected, *found}:
        same((member.name, path, found.get(path)), (member.name, path, expected.get(path)))


def switch_with_a_lagging_server(version):
    with Hosts(3, version, has_log_dirs=True) as hosts, Applications() as applications:
        leader, follower, lagging = hosts.leader_first()
        ann = leader.connect()
        ann.ok(zk.add_auth("digest", b"ann:secret"))
        populate(ann)
        ann.ok(zk.create("/still/ephemeral", b"", zk.OPEN, zk.EPHEMERAL))
        lagging.stop()
        applications.start(hosts.hosts)
        churn(hosts, 1)
        expected = tree(ann, *ROOTS)
        applications.wait_for_progress()
        hosts.stop()
        files = [member.files() for member in hosts.members]

        # The old leader is down, so the majority includes the server that lacks the writes.
        lagging.switch().logs(WAITING)
        follower.switch()
        resumed = lagging.connect(ann.session, zxid=ann.zxid)
        assert "this member's log was chosen" in follower.log_text()
        leader.switch()
        for member in hosts.members:
            expect_tree(member, expected)
        path, stat = resumed.ok(zk.create2("/still/queue/n", b"", zk.OPEN, zk.SEQUENCE))
        same((path, stat.czxid >> 32), ("/still/queue/n0000000300", (ann.zxid >> 32) + 1))
        applications.check_nothing_lost(resumed)
        resumed.close()
        same(leader.connect().current(zk.exists("/still/ephemeral")).error, zk.Error.NO_NODE)
        same([member.files() for member in hosts.members], files)
        assert all(member.is_locked_out() for member in hosts.members)

        hosts.switch()
        hosts.connect().ok(zk.exists(path))


def newest_log_wins_and_clients_keep_their_sessions():
    switch_with_a_lagging_server("3.8")


def standalone_server_is_checked_switched_and_locked_out():
    with Hosts(1, has_log_dirs=True) as hosts:
        host, = hosts.members
        ann, hasty = as_ann(hosts), host.connect(timeout_ms=600_000)
        populate(ann)
        hasty.ok(zk.create("/lock", b"", zk.OPEN, zk.EPHEMERAL))
        expected = tree(ann, *ROOTS)
        status, output = host.dry_run()
        assert status == 0 and re.search(r"can be switched\ndisk space: .*\nexpected pause: .*\nsessions and leases at risk: 0 of \d", output), output
        assert not (host.data_dir / "quorate").exists()

        beside = subprocess.run(host.quorate(), capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert beside.returncode != 0 and "is still being written" in beside.stderr and "Nothing was changed" in beside.stderr, beside
        ann.ok(zk.create("/last"))
        node_count = re.search("Node count: .*\n", zk.word(host.address, "srvr"))[0]

        host.switch()
        expect_tree(host, expected)
        assert node_count in zk.word(host.address, "srvr")
        resumed = host.connect(hasty.session, zxid=ann.zxid)
        same(resumed.ok(zk.get_ephemerals("/")), ["/lock"])
        same(resumed.ok(zk.create2("/next"))[1].czxid >> 32, 1)
        assert "Mode: standalone" in zk.word(host.address, "srvr")
        host.stop(signal.SIGTERM)
        assert host.start().process.wait(PATIENCE_SECONDS) != 0
        same(host.switch().children(), ["last", "live", "lock", "next", "still"])

        host.stop(signal.SIGTERM)
        shutil.rmtree(host.data_dir / "quorate")
        host.switch().refuses("this member's own files are gone")


def dry_run_names_the_sessions_at_risk_and_finds_damage():
    with Hosts(3, start=False) as hosts:
        host = hosts.members[0]
        snapshot = data_files.snapshot(data_files.node("/lock", owner=0x77), sessions=[(0x77, 1000), (0x78, 3_600_000)])
        data_files.directory(host.data_dir, {"snapshot.100000001": snapshot}, myid=1, epoch=1)
        status, output = host.dry_run()
        assert status == 0 and output.endswith("at risk: 1 of 2\n  session 0x77 with /lock, which lasts 1 s\n"), output
        assert "It converts ZooKeeper's data" in subprocess.check_output(host.quorate("--check-config"), text=True)

        for content, why in ((snapshot.replace(b"quota", b"quote"), "unfinished or damaged"),
                             (data_files.snapshot(data_files.node("/c/d")), "no parent for znode /c/d")):
            (host.data_dir / "version-2/snapshot.100000001").write_bytes(content)
            status, output = host.dry_run()
            assert status == 1 and "CANNOT be switched" in output and why in output, output
        host.switch().refuses("ZooKeeper can be started again")
        assert not host.is_locked_out()


def higher_epoch_wins_over_a_longer_log():
    with Hosts(3, start=False) as hosts:
        deposed, current, late = hosts.members
        deposed.write_files(1, "/a", "/b", "/never-committed")
        for member in (current, late):
            member.write_files(1, "/a", "/b")
            for name in ("currentEpoch", "acceptedEpoch"):
                (member.data_dir / "version-2" / name).write_text("2")
        deposed.switch()
        current.switch()
        same(deposed.children(), ["a", "b"])
        same(late.switch().children(), ["a", "b"])
        same(late.connect().ok(zk.create2("/c"))[1].czxid >> 32, 3)


def observer_and_wildcard_lines_switch():
    with Hosts(4, start=False) as hosts:
        *voters, observer = hosts.members
        observer.role = "observer"
        for member in hosts.members:
            member.own_host = "0.0.0.0"
            member.write_files(1, "/a")
        observer.switch()
        voters[0].switch().logs(WAITING)
        assert not voters[0].is_locked_out()
        for member in voters[1:]:
            member.switch()
        for member in hosts.members:
            same(member.children(), ["a"])
        assert "Mode: observer" in zk.word(observer.address, "srvr")

        def listed():
            with observer.connect() as client:
                return re.findall(r"=([^:]*):\d+:\d+:(\w+)", client.current(zk.get_data("/zookeeper/config")).value[0].decode())
        wait_for("the members", lambda: [role for _, role in listed()] == [member.role for member in hosts.members])
        hosts.switch()
        observer.connect().ok(zk.create("/b"))


def large_epoch_is_kept_up_to_the_limit():
    for epoch, fits in (((1 << 28) - 1, True), (1 << 28, False)):
        with Hosts(3, start=False) as hosts:
            for member in hosts.members:
                member.write_files(epoch, "/a")
            hosts.switch()
            if not fits:
                for member in hosts.members:
                    member.refuses("its epoch is 2^28 or more")
                continue
            for member in hosts.members:
                same(member.connect(zxid=zxid(epoch, 1)).ok(zk.create2(f"/{member.name}"))[1].czxid >> 32, epoch + 1)
            hosts.switch()
            same(hosts.members[0].children(), ["a", "n1", "n2", "n3"])


def server_with_an_empty_volume_joins_the_switched_ensemble():
    for empty_starts_first in (True, False):
        with Hosts(3, start=False) as hosts:
            empty, *others = hosts.members
            for member in others:
                member.write_files(1, "/a")
            if empty_starts_first:
                empty.switch().logs("is serving")
            for member in others:
                member.switch()
            same(others[0].children(), ["a"])
            if not empty_starts_first:
                empty.switch()
            same(empty.children(), ["a"])


def server_that_has_lost_quorates_files_joins_again():
    with Hosts(3, start=False) as hosts:
        for member in hosts.members:
            member.write_files(1, "/a")
        hosts.switch()
        hosts.wait_healthy()
        lost = hosts.members[0]
        lost.connect().ok(zk.create("/b"))
        lost.stop()
        shutil.rmtree(lost.data_dir / "quorate")
        lost.switch().refuses("awaitImport=false")
        same(lost.switch("--zookeeper", "awaitImport=false").children(), ["a", "b"])


def server_with_damaged_files_receives_the_tree_from_the_others():
    for name, flags in (("snapshot.0", []), ("log.100000001", ["--zookeeper", "awaitImport=false"])):
        with Hosts(3, start=False) as hosts:
            *intact, damaged = hosts.members
            for member in hosts.members:
                member.write_files(1, "/a", "/b")
            file = damaged.data_dir / "version-2" / name
            file.write_bytes(file.read_bytes().replace(b"/a", b"/c").replace(b"quota", b"quote"))
            damaged.switch().refuses("damaged")
            for member in intact:
                member.switch()
            same(intact[0].children(), ["a", "b"])
            same(damaged.switch(*flags).children(), ["a", "b"])
            wait_for("the lock-out", damaged.is_locked_out)


def copy_of_one_server_is_rehearsed_as_a_standalone_server():
    with Hosts(1, start=False) as hosts:
        host, = hosts.members
        host.write_files(4, "/a")
        same(host.switch().children(), ["a"])


def switched_ensemble_expires_sessions_and_changes_its_members():
    with Hosts(3, start=False) as hosts:
        snapshot = data_files.snapshot(data_files.node("/a"), data_files.node("/abandoned", owner=0x77), sessions=[(0x77, 1000)])
        for member in hosts.members:
            data_files.directory(member.data_dir, {"snapshot.100000001": snapshot}, member.name[1:], epoch=1)
        hosts.switch()
        wait_for("the session to expire", lambda: hosts.members[0].children() == ["a"])

        # The new server has files from the time before the switch.
        added = Host(hosts, 3)
        hosts.members.append(added)
        added.write_files(1, "/stale")
        added.switch().refuses("is not among its members")
        assert not added.is_locked_out()
        added.switch("--zookeeper", "awaitImport=false")
        for member in hosts.members[:3]:
            member.switch().healthy()
        same(added.children(), ["a"])


def server_recovers_alone_after_the_switch():
    with Hosts(3, start=False) as hosts:
        for member in hosts.members:
            member.write_files(1, "/a")
        hosts.switch()
        hosts.wait_healthy()
        survivor = hosts.members[0]
        survivor.connect().ok(zk.create("/b"))
        hosts.stop(signal.SIGTERM)
        subprocess.run([cluster.QUORATE, "recover", "--data-dir", survivor.data_dir], check=True, capture_output=True, timeout=PATIENCE_SECONDS)
        del hosts.members[1:]
        same(survivor.switch().children(), ["a", "b"])


def crash_between_the_two_lock_outs_is_resumed():
    with Hosts(1, has_log_dirs=True, start=False) as hosts:
        host, faults = hosts.members[0], Faults()
        host.write_files(1, "/a")
        faults.fail("create", KILL, host.directories[1], times=1)
        same(host.switch(**faults.environment).process.wait(PATIENCE_SECONDS), -signal.SIGKILL)
        same([(directory / "version-2").is_file() for directory in host.directories], [True, False])
        assert host.start().process.wait(PATIENCE_SECONDS) != 0
        same((host.switch().children(), host.is_locked_out()), (["a"], True))


def latecomer_with_writes_of_a_later_epoch_refuses_to_join():
    with Hosts(3, start=False) as hosts:
        *early, late = hosts.members
        late.write_files(2, "/a", "/b")
        for member in early:
            member.write_files(1, "/a")
            member.switch()
        same(early[0].children(), ["a"])
        late.switch().refuses("writes would be lost")
        assert not late.is_locked_out()


def directories_that_would_lose_writes_are_refused():
    with Hosts(3, start=False) as hosts:
        host = hosts.members[0]
        host.write_files(1, "/a")
        pending = host.config.with_suffix(".cfg.dynamic.next")
        pending.write_text("\n".join(member.line("127.0.0.1") for member in hosts.members[:2]))
        host.switch().refuses("let ZooKeeper finish that reconfig")
        pending.unlink()

        hosts.has_log_dirs = True
        data_files.directory(host.directories[1], {})
        host.switch().refuses("has log files, although the dataLogDir is")
        assert (host.data_dir / "version-2").is_dir()


def servers_switch_one_at_a_time_while_zookeeper_serves():
    with Hosts(3, start=False) as hosts, Applications() as applications:
        jaas = hosts.directory / "jaas.conf"
        jaas.write_text(quorum_jaas())
        hosts.jvm_flags = [f"-D{JAAS}={jaas}"]
        hosts.settings |= {f"quorum.auth.{key}": "true" for key in ("enableSasl", "learnerRequireSasl", "serverRequireSasl")}
        for member in hosts.members:
            member.start()
        last, second, first = hosts.leader_first()
        hosts.connect().all_ok(map(zk.create, ("/live", "/live/flag")))
        applications.start(hosts.hosts)

        # A minority changes nothing, and may go back.
        first.switch().logs("Still running ZooKeeper")
        applications.wait_for_progress()
        assert "not currently serving" in zk.word(first.address, "srvr")
        first.stop(signal.SIGTERM)
        first.start().healthy()

        first.switch().logs(WAITING)
        applications.wait_for_progress()
        second.switch().healthy()
        applications.wait_for_progress()
        assert last.process.poll() is None
        applications.check_nothing_lost(last.switch().connect())


def way_back_and_second_switch(version):
    with Hosts(3, version, has_log_dirs=True) as hosts:
        holder = hosts.connect()
        holder.all_ok([zk.create("/zookeeper-1"), zk.create("/lock", b"", zk.OPEN, zk.EPHEMERAL)])
        hosts.switch()
        hosts.wait_healthy()
        hosts.connect().ok(zk.create("/quorate-1"))
        first, back = hosts.members[0], hosts.directory / "back"
        export("zookeeper", back, "--data-dir", first.data_dir)
        hosts.stop(signal.SIGTERM)
        assert first.start().process.wait(PATIENCE_SECONDS) != 0

        for member in hosts.members:
            for directory in member.directories:
                (directory / "version-2").unlink()
            shutil.copytree(back / "version-2", member.data_dir / "version-2")
            member.start()
        hosts.wait_healthy()
        last_zxid = hosts.connect().ok(zk.create2("/zookeeper-2"))[1].czxid
        hosts.stop()
        first.switch().refuses("may be outdated")

        for member in hosts.members:
            shutil.rmtree(member.data_dir / "quorate")
        same(first.dry_run()[0], 0)
        hosts.switch()
        for member in hosts.members:
            same(member.children(), ["lock", "quorate-1", "zookeeper-1", "zookeeper-2"])
        assert hosts.connect(holder.session, zxid=last_zxid).ok(zk.create2("/quorate-2"))[1].czxid > last_zxid

        # This is the return to the moment of the switch.
        hosts.stop()
        for member in hosts.members:
            for directory in member.directories:
                (directory / "version-2").unlink()
                (directory / "version-2.before-quorate").rename(directory / "version-2")
            member.start()
        same(first.children(), ["lock", "quorate-1", "zookeeper-1", "zookeeper-2"])


def crash_before_any_rename_loses_nothing():
    """Every step of a switch takes effect by a rename. Both servers are killed before their first, then before their second, and so on."""
    faults = [Faults(), Faults()]
    for step in itertools.count(1):
        with Hosts(3, has_log_dirs=True, start=False) as hosts:
            pair, interrupted = hosts.members[:2], []
            for member, fault, paths in zip(pair, faults, (["/a"], ["/a", "/b"])):
                member.write_files(1, *paths)
                fault.fail("rename", KILL, member.data_dir, times=step)
                member.switch(**fault.environment)

            def all_serve():
                for member in pair:
                    if member.process.poll() == -signal.SIGKILL:
                        interrupted.append("has switched from ZooKeeper" not in member.log_text())
                        member.switch()
                    assert member.process.poll() in (None, -signal.SIGKILL)
                return all("Mode: " in zk.word(member.address, "srvr") for member in pair)
            wait_for(f"the servers to serve after a crash at step {step}", all_serve)
            for fault in faults:
                fault.heal()
            hosts.stop()
            for member in pair:
                member.switch()
            same([(member.children(), member.is_locked_out()) for member in pair], [(["a", "b"], True)] * 2)
            if not any(interrupted):
                break
    assert step > 5


if __name__ == "__main__":
    logging.disable()
    run([newest_log_wins_and_clients_keep_their_sessions, standalone_server_is_checked_switched_and_locked_out,
         dry_run_names_the_sessions_at_risk_and_finds_damage, higher_epoch_wins_over_a_longer_log, observer_and_wildcard_lines_switch,
         latecomer_with_writes_of_a_later_epoch_refuses_to_join, directories_that_would_lose_writes_are_refused,
         large_epoch_is_kept_up_to_the_limit],
        slow=[servers_switch_one_at_a_time_while_zookeeper_serves, crash_before_any_rename_loses_nothing,
              server_with_an_empty_volume_joins_the_switched_ensemble, server_that_has_lost_quorates_files_joins_again,
              server_with_damaged_files_receives_the_tree_from_the_others, copy_of_one_server_is_rehearsed_as_a_standalone_server,
              switched_ensemble_expires_sessions_and_changes_its_members, server_recovers_alone_after_the_switch,
              crash_between_the_two_lock_outs_is_resumed,
              named_case("ensemble_of_3_9_switches_with_a_lagging_server", switch_with_a_lagging_server, "3.9"),
              named_case("ensemble_of_3_9_goes_back_and_switches_again", way_back_and_second_switch, "3.9")])
