#!/usr/bin/env python3
"""Every way to start a server or an agent works on a full disk. kubernetes/pods_test.py tests the same rule for a pod.

Each way gets a tmpfs of its own, and goes through the steps of check().
"""
import base64
import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import traceback
import types
import urllib.request

from harness.cluster import (MUTANT_VARIABLES, PATIENCE_SECONDS, PROTOCOL, QUORATE, ROOT, Cluster, CommandFailed, Skipped, free_ports, run,
                             wait_for)
from harness.consul import servers as consul
from harness.consul.api import Connection
from harness.crashes import expect_exit, expect_problem
from harness.etcd.peer import ETCD
from harness.failing_calls import put
from harness.processes import children_of
from harness.zookeeper import wire

ENVIRONMENT = {"PATH": os.defpath, "QUORATE_PROTOCOL": PROTOCOL, **MUTANT_VARIABLES}
FAST = ["--heartbeat-interval", "50", "--election-timeout", "500"]


def addresses(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def call(*command):
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    if done.returncode != 0:
        raise CommandFailed(f"{command}: {done.stdout}{done.stderr}")
    return done.stdout


class Serve:
    """`quorate serve` with flags, and the base of the other ways. `disk` is the tmpfs, and `folder` is on another file system."""

    def __init__(self, stack, folder):
        self.stack, self.folder, self.disk, self.log = stack, folder, folder / "disk", folder / "output"
        self.data, self.process, self.free_bytes = self.disk / "data", None, 0
        self.address, self.peer, self.admin = addresses(3)
        self.command = [QUORATE, "serve", "--data-dir", self.data, "--listen-etcd", self.address, "--listen-admin", self.admin]
        self.client_flags = ["--endpoints", self.address]
        self.set_up()

    def set_up(self):
        """Runs before the first start."""

    def before_restarts(self):
        """Runs while the disk still has space and the server holds the key "before"."""

    def fill(self):
        """Also takes the space that has become free since the last call, as another program's log would."""
        subprocess.run(["dd", "if=/dev/zero", f"of={self.disk}/filler", "bs=1M", "oflag=append", "conv=notrunc"], capture_output=True)
        os.truncate(self.disk / "filler", (self.disk / "filler").stat().st_size - self.free_bytes)

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=ENVIRONMENT, start_new_session=True)

    def stop(self, how):
        if self.process and self.process.poll() is None:
            self.process.send_signal(how)
        return self.process and self.process.wait(PATIENCE_SECONDS)

    def wait_for(self, what, condition):
        def attempt():
            assert self.process.poll() is None, f"exit status {self.process.returncode} while waiting for {what}"
            return condition()
        return wait_for(what, attempt)

    def probe(self):
        return urllib.request.urlopen(f"http://{self.address}/readyz", timeout=10).status == 200

    def write(self, key):
        return call(QUORATE, "kv", "put", key, "kept", *self.client_flags)

    def has(self, key):
        return "kept" in call(QUORATE, "kv", "get", key, *self.client_flags)


class ServeWithConfigFileLogFileAndAutoTls(Serve):
    """The client uses the admin socket."""

    def set_up(self):
        (self.folder / "quorate.toml").write_text(f'data-dir = "{self.data}"\nlisten-etcd = "{self.address}"\nlisten-admin = "{self.admin}"\n'
                                                  f'auto-tls = true\nlog-outputs = "{self.disk}/quorate.log"\n')
        self.command = [QUORATE, "serve", "--config", self.folder / "quorate.toml"]
        self.client_flags = ["--endpoints", f"unix://{self.data}/admin.sock"]

    def probe(self):
        return urllib.request.urlopen(f"http://{self.admin}/readyz", timeout=10).status == 200


class ServeWithAFewBytesFree(Serve):
    """The first files of a start fit, and later ones do not."""

    def set_up(self):
        self.free_bytes = 4096


class ServeWithASpace(Serve):
    def before_restarts(self):
        self.wait_for("a space", lambda: call(QUORATE, "space", "create", "shop", *self.client_flags))
        self.client_flags += ["--space", "shop"]
        self.wait_for("a write to the space", lambda: self.write("before"))


class ServeAfterAnUpgrade(Serve):
    """An older build has left no start reserve."""

    def before_restarts(self):
        self.stop(signal.SIGTERM)
        (self.data / "start-reserve").unlink(missing_ok=True)


class ServeAfterRefusingWrites(Serve):
    def before_restarts(self):
        self.fill()
        self.wait_for("a refused write", lambda: "the disk is full" in put(types.SimpleNamespace(etcd=self.address), "large", "x" * 1_000_000))


class ServeWithWalDir(Serve):
    """Only the log is on the full disk."""

    def set_up(self):
        self.data = self.folder / "data"
        self.command[3] = self.data
        self.command += ["--wal-dir", self.disk / "wal"]


class Follower(Serve):
    """The other two members have space. Once they have said so, this one steps aside: it is not ready, and serves only local reads."""

    def set_up(self):
        self.cluster = self.stack.enter_context(Cluster(3, start=False, flags=FAST))
        self.member, *self.others = self.cluster.members
        self.address, self.client_flags = self.member.etcd, ["--endpoints", self.member.etcd]
        self.member.data_dir, self.member.log = self.data, self.log
        for member in self.others:
            member.start()
        for member in self.others:
            wait_for("a cluster", member.healthy)

    def start(self):
        self.process = self.member.start().process

    def probe(self):
        return urllib.request.urlopen(f"http://{self.address}/livez", timeout=10).status == 200

    def has(self, key):
        body = json.dumps({"key": base64.b64encode(key.encode()).decode(), "serializable": True}).encode()
        return json.load(urllib.request.urlopen(f"http://{self.address}/v3/kv/range", body, timeout=10)).get("kvs")


class FollowerWhoseLogHasUsedItsReserve(Follower):
    """It cannot catch up until there is space."""

    def before_restarts(self):
        self.stop(signal.SIGTERM)  # This flushes the key "before".
        self.start()
        self.wait_for("the follower", self.member.healthy)
        self.fill()
        self.cluster.fill(34, self.others[0].etcd)
        self.wait_for("the reserve to be used", lambda: not (self.data / "wal/reserve").exists())

    def stop(self, how):
        if self.process:
            expect_exit(self.process, 2)  # The stop reports an error if it cannot write the entries that wait for the log.
        super().stop(how)
        return 0


class Local(Serve):
    def set_up(self):
        def first_of_three():
            first, _, last = free_ports(3)
            return last == first + 2 and first
        expect_problem("n1 exited with status 2")  # The first start must fail.
        port = wait_for("three consecutive ports", first_of_three)
        self.address, self.client_flags = f"127.0.0.1:{port}", ["--endpoints", f"127.0.0.1:{port}"]
        self.command = [QUORATE, "local", "--nodes", "1", "--protocol", PROTOCOL, "--dir", self.data, "--etcd-port", str(port)]

    def stop(self, how):
        if how == signal.SIGKILL and self.process and self.process.poll() is None:
            for node in children_of(self.process.pid):
                os.kill(node, how)
        return super().stop(signal.SIGTERM)


class Etcd(Serve):
    def set_up(self):
        client, peer = f"http://{self.address}", f"http://{self.peer}"
        self.command = [QUORATE, "etcd", "--name", "m", "--data-dir", self.data, "--listen-client-urls", client, "--advertise-client-urls", client,
                        "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"m={peer}", *FAST]


class EtcdUnderRke2(Etcd):
    def set_up(self):
        super().set_up()
        self.data.mkdir()
        for name in ("name", "config"):
            (self.data / name).touch()

    def before_restarts(self):
        self.write("/bootstrap/0123")
        self.wait_for("RKE2's database", (self.data / "member/wal").exists)


class EtcdSwitchedInPlace(Etcd):
    """The first start is the switch."""

    def set_up(self):
        super().set_up()
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([ETCD, *self.command[2:]], stdout=log, stderr=log, env=ENVIRONMENT)
        self.stack.callback(self.stop, signal.SIGKILL)
        self.wait_for("a write to etcd", lambda: self.write("old"))
        self.stop(signal.SIGTERM)
        self.log.unlink()


class ZooCfg(Serve):
    def set_up(self):
        self.config = self.folder / "zoo.cfg"
        self.config.write_text(f"dataDir={self.data}\nclientPortAddress=127.0.0.1\nclientPort={self.address.split(':')[1]}\n"
                               "admin.enableServer=false\n")
        self.command = [QUORATE, "serve", "--zoo-cfg", self.config]

    def install_scripts(self):
        (self.folder / "bin").mkdir()
        (self.folder / "bin/quorate").symlink_to(pathlib.Path(QUORATE).resolve())
        self.script = self.folder / "bin/zkServer.sh"
        self.script.write_text((ROOT / "packaging/zookeeper/zkServer.sh").read_text())

    def probe(self):
        return "Mode: " in call(QUORATE, "zookeeper", "status", self.config)

    def write(self, key):
        with wire.Connection(self.address) as connection:
            connection.call(wire.create(f"/{key}"))
        return self.has(key)

    def has(self, key):
        with wire.Connection(self.address) as connection:
            return key in connection.ok(wire.get_children("/"))


class ZkServerStart(ZooCfg):
    """The server runs in the background. Its pid file and its output are in the data directory."""

    def set_up(self):
        super().set_up()
        self.install_scripts()
        self.command = ["bash", self.script, "start", self.config]

    def wait_for(self, what, condition):
        assert self.process.wait(PATIENCE_SECONDS) == 0
        return wait_for(what, condition)

    def stop(self, how):
        if how == signal.SIGKILL and self.process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, how)
        else:
            call("bash", self.script, "stop", self.config)
        if (self.data / "quorate/lock").exists():
            call("flock", *(["--nonblock"] if how == signal.SIGTERM else []), self.data / "quorate/lock", "true")
        return 0


class ZooKeeperImage(ZooCfg):
    """As in the image's entry point, each start writes the configuration from the environment first."""

    def set_up(self):
        self.install_scripts()
        self.config = self.disk / "etc/kafka/zookeeper.properties"
        variables = ["ZOO_IMAGE=confluent", f"ZOOKEEPER_CLIENT_PORT={self.address.split(':')[1]}", "ZOOKEEPER_CLIENT_PORT_ADDRESS=127.0.0.1",
                     "ZOOKEEPER_ADMIN_ENABLE_SERVER=false", "ZOOKEEPER_SERVER_ID=1", f"ZOOKEEPER_SERVERS={self.peer}:3888"]
        script = 'config=$("$0" zookeeper configure --dir "$1") && exec bash "$2" start-foreground "$config"'
        self.command = ["env", *variables, "sh", "-c", script, QUORATE, self.disk, self.script]


class ConsulServer(Serve):
    """It has a pid file, a gossip key, and a service in its configuration."""

    def set_up(self, **settings):
        ports = dict(zip(("http", "serf_lan", "server"), (int(address.split(":")[1]) for address in (self.address, self.admin, self.peer))))
        self.settings = {"node_name": "host", "data_dir": str(self.data), "bind_addr": "127.0.0.1", "ports": ports | {"dns": -1},
                         "pid_file": f"{self.disk}/consul.pid", "encrypt": base64.b64encode(bytes(32)).decode(), "leave_on_terminate": False,
                         "service": {"name": "filed"}}
        (self.folder / "consul.json").write_text(json.dumps(self.settings | (settings or {"server": True, "bootstrap_expect": 1})))
        self.command = [QUORATE, "consul", "agent", "-config-file", self.folder / "consul.json"]

    def request(self, *request):
        with Connection(self.address) as connection:
            return connection.call(*request).good

    def probe(self):
        return self.request("GET", "status/leader") and self.has("filed")

    def write(self, key):
        self.request("PUT", "agent/service/register", {"Name": key})
        return self.has(key)

    def has(self, key):
        return key in self.request("GET", "agent/services") and self.request("GET", f"catalog/service/{key}")


class ConsulClient(ConsulServer):
    """Its server has space."""

    def set_up(self):
        (self.folder / "server/disk").mkdir(parents=True)
        self.server = ConsulServer(self.stack, self.folder / "server")
        self.stack.callback(self.server.stop, signal.SIGKILL)
        self.server.start()
        super().set_up(node_name="client", retry_join=[self.server.admin])

    def start(self):
        self.registrations = self.log.read_text().count("registered as the node") if self.log.exists() else 0
        super().start()

    def probe(self):
        return super().probe() and self.log.read_text().count("registered as the node") > self.registrations


class Agent(ConsulClient):
    """`quorate agent`"""

    def set_up(self):
        (server,) = self.stack.enter_context(consul.Quorate()).members
        (self.folder / "services").mkdir()
        (self.folder / "services/filed.json").write_text(json.dumps({"service": {"name": "filed"}}))
        self.command = [QUORATE, "agent", "--servers", server.address, "--listen", self.address, "--node", "host", "--data-dir", self.data,
                        "--config-dir", self.folder / "services"]


WAYS = [FollowerWhoseLogHasUsedItsReserve, Follower, ZkServerStart, ConsulServer, ConsulClient, Agent, Serve, ServeWithConfigFileLogFileAndAutoTls,
        ServeWithAFewBytesFree, ServeWithASpace, ServeAfterAnUpgrade, ServeAfterRefusingWrites, ServeWithWalDir, Local, Etcd, EtcdUnderRke2,
        EtcdSwitchedInPlace, ZooCfg, ZooKeeperImage]


def check(way):
    way.fill()
    way.start()
    assert way.process.wait(PATIENCE_SECONDS) != 0, "a first start on a full disk has succeeded"
    assert any(cause in way.log.read_text() for cause in ("No space left on device", "the disk is full")), "the error does not name the cause"
    (way.disk / "filler").unlink()
    way.start()
    way.wait_for("the first write", lambda: way.write("first"))

    # The first start ends in the background, with a flush and the log's reserve. On a busy machine, these can take longer than the
    # first write. An orderly stop waits for the flush.
    way.stop(signal.SIGTERM)
    way.start()
    way.wait_for("the second write", lambda: way.write("before"))
    way.wait_for("the log's reserve", lambda: all(segment.with_name("reserve").exists() for segment in way.disk.rglob("*.segment")))

    way.before_restarts()
    for restart, how in enumerate((signal.SIGKILL, signal.SIGTERM, signal.SIGKILL, signal.SIGTERM), 1):
        status = way.stop(how)
        assert status in (0, -how), f"exit status {status} after {how.name}"
        way.fill()
        way.start()
        way.wait_for(f"a probe after restart {restart}", way.probe)
        way.wait_for(f"a read after restart {restart}", lambda: way.has("before"))
        way.fill()
    (way.disk / "filler").unlink()
    way.wait_for("a write once there is space", lambda: way.write("after"))
    way.stop(signal.SIGKILL)
    way.start()
    way.wait_for("both keys", lambda: way.has("before") and way.has("after"))


def failure_of(kind):
    """Runs check() for one of WAYS. Returns the empty string if it passes."""
    with Cluster(0) as scratch, contextlib.ExitStack() as stack:
        disk, output = scratch.directory / "disk", scratch.directory / "output"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=150m", "tmpfs", disk], capture_output=True).returncode != 0:
            raise Skipped("this machine cannot mount a tmpfs")
        stack.callback(subprocess.run, ["umount", "--lazy", disk])
        try:
            way = kind(stack, scratch.directory)
            stack.callback(way.stop, signal.SIGKILL)
            check(way)
            return ""
        except Exception:  # noqa: BLE001: a way may fail in any manner
            last_lines = output.read_text(errors="replace").splitlines()[-5:] if output.exists() else []
            print(f"---- {kind.__name__}", traceback.format_exc(), *last_lines, sep="\n", file=sys.stderr)
            return kind.__name__


def every_way_to_start_works_on_a_full_disk():
    """QUORATE_WAYS selects some of WAYS by name."""
    names = os.environ.get("QUORATE_WAYS", "").split()
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        failed = [name for name in pool.map(failure_of, [kind for kind in WAYS if not names or kind.__name__ in names]) if name]
    assert not failed, failed


if __name__ == "__main__":
    run([every_way_to_start_works_on_a_full_disk])
