#!/usr/bin/env python3
"""Tests starting nodes from a zoo.cfg file, the znode /zookeeper/config, and reconfig."""
import json
import shutil
import socket
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, Server, run, same
from harness.zookeeper.wire import Error
from four_letter_words_test import get, monitor

SETTINGS = {"admin.enableServer": "false", "4lw.commands.whitelist": "*", "maxSessionTimeout": 600_000, "initLimit": 10}
RECONFIG = {**SETTINGS, "reconfigEnabled": "true", "DigestAuthenticationProvider.superDigest": zk.digest("super:secret")}
THREE = "".join(f"server.{n}=127.0.0.{n}:2888:3888\n" for n in (1, 2, 3))  # Used only with --check-config. These servers are never started.


class ZooCfgServer(Server):
    greeting_seconds = PATIENCE_SECONDS
    role = "participant"

    @property
    def line(self):
        port = int(self.peer.split(":")[1]) - self.cluster.settings.get("peerPortOffset", 0)
        return f"server.{self.name[1:]}=127.0.0.1:{port}:3888:{self.role};{self.address}"

    def write(self, text):
        self.data_dir.mkdir(exist_ok=True)
        (self.data_dir / "myid").write_text(self.name[1:] + "\n")
        (self.data_dir / "zoo.cfg").write_bytes(text.replace("DIR", str(self.data_dir)).encode())
        return [self.binary, "serve", "--zoo-cfg", self.data_dir / "zoo.cfg", "--protocol", self.cluster.protocol, *self.cluster.flags]

    def start(self, *extra):
        lines = ["dataDir=DIR", *(f"{key}={value}" for key, value in self.cluster.settings.items()), *(one.line for one in self.cluster.members)]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.write("\n".join(lines)), *extra], stdout=log, stderr=log)
        return self

    def starts_as_joiner(self):
        """Starts the node, and returns whether it waits to be added to the ensemble.

        During an election, no peer tells the node that a cluster exists. The node is then killed and wiped, so that the caller can retry.
        """
        self.start()
        wait_for("it to decide", lambda: "waits to be added" in self.log_text() or "is serving" in self.log_text())
        if "waits to be added" in self.log_text():
            return True
        self.kill()
        shutil.rmtree(self.data_dir)
        self.log.unlink()
        return False

    def check(self, text, *extra):
        done = subprocess.run([*self.write(text), "--check-config", *extra], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return done.returncode, (done.stdout + done.stderr).replace("\n# ", " ").replace(str(self.data_dir), "DIR")

    def leads(self):
        return monitor(self).get("server_state") == "leader"

    def call(self, request, login=True):
        """Sends `request` and returns the reply. Retries while another reconfig is in progress, or if an election closes the connection."""
        def attempt():
            with self.connect() as client:
                if login:
                    client.ok(zk.add_auth("digest", b"super:secret"))
                reply = client.current(request)
                return reply.error != Error.RECONFIG_IN_PROGRESS and reply
        return wait_for(f"an answer to {request}", attempt)

    def await_config(self, members):
        """Waits until /zookeeper/config lists exactly `members`, and returns the configuration's version."""
        def attempt():
            *lines, version = self.call(zk.get_data("/zookeeper/config")).value[0].decode().split("\n")
            return lines == [member.line for member in members] and int(version.removeprefix("version="), 16)
        return wait_for(f"{[member.line for member in members]} in /zookeeper/config", attempt)

    def await_removal(self):
        wait_for(f"{self.name} to wait", lambda: "waits to be added" in self.log_text().partition("was removed")[2])
        assert "not currently serving" in zk.word(self.address, "srvr")

    def change(self, request, members):
        wait_for(f"{request} to be done", lambda: self.call(request).error == Error.OK)
        return self.await_config(members)


class ZooCfgEnsemble(Quorate):
    server = ZooCfgServer

    def add_server(self, role="participant"):
        self.members.append(ZooCfgServer(self, len(self.members)))
        self.members[-1].role = role
        return self.members[-1]

    def await_metrics(self, **metrics):
        wait_for(f"a leader with {metrics}", lambda: {(key, str(value)) for key, value in metrics.items()} <= monitor(self.leader()).items())


def expect(outcome, status, *words):
    assert outcome[0] == status and all(word in outcome[1] for word in words), f"{words}: {outcome}"


def effect(outcome):
    """Returns the outcome of --check-config without its last section, which quotes the file's lines."""
    return outcome[0], outcome[1].partition("---- ZooKeeper's settings")[0]


def zoo_cfg_variants_are_parsed_and_mistakes_are_reported():
    with ZooCfgEnsemble(1, start=False) as servers:
        member = servers.members[0]
        plain = "dataDir=DIR\nclientPort=2181\n" + THREE
        expected = member.check(plain)
        expect(expected, 0, "member n1, of ", "ZooKeeper on 0.0.0.0:2181", "peers on 127.0.0.1:2888", "DIR/quorate", "no admin port")
        assert "etcd on" not in expected[1]
        (member.data_dir / "dynamic").write_text(THREE.replace("3888", "3888:participant;2181"))
        for text in ["\ufeff" + plain.replace("\n", "\r\n"), plain.replace("\n", "\r"), plain.replace("=", " : "), plain.replace("=", "\t"),
                     plain.replace("\n", " \n\n  "), plain.replace(":", "\\:"), plain.replace("2181", "21\\\n   \\u00381"), plain + "\\",
                     "clientPort=1\n! a\n# b \\\n" + plain.strip(), plain.replace("3888", "3888:PARTICIPANT;0.0.0.0:2181"),
                     plain.replace("3888", "3888|[::1]:2889:3889"), "dataDir=DIR\ndynamicConfigFile=DIR/dynamic",
                     plain + "group.1=1\ngroup.2=2\ngroup.3=3\nweight.1=9", plain + "group.1=1:2:3\nweight.1=3\nweight.2=2\nweight.3=2",
                     plain + "server.4=[::1]:1:2\ngroup.1=1:2:3:4\nweight.4=0", plain + "snapCount=5\naudit.enable=false"]:
            same((text, effect(member.check(text))), (text, effect(expected)))
        text = plain + "tickTime=500\nDigestAuthenticationProvider.superDigest=super:sesame"
        shown = " ".join(member.check(text, "--zookeeper", "maxCnxns=7")[1].split())
        expect((0, shown), 0, 'listen-zookeeper = "0.0.0.0:2181" # DIR/zoo.cfg', 'data-dir = "DIR/quorate" # DIR/zoo.cfg',
               'initial-cluster = "n1=127.0.0.1:2888,n2=127.0.0.2:2888,n3=127.0.0.3:2888" # DIR/zoo.cfg', "tickTime=500 # DIR/zoo.cfg:6",
               "maxCnxns=7 # --zookeeper", "maxClientCnxns=60 # default", "myid=1 # DIR/myid", "superDigest=(hidden) # DIR/zoo.cfg:7")
        assert "sesame" not in shown
        expect(member.check(plain, "--zookeeper", "clientPort=7,myid=2,peerPortOffset=10"), 0, "member n2", "0.0.0.0:7", "127.0.0.2:2898")
        expect(member.check(plain, "--data-dir", "quorate.data", "--listen-zookeeper", "[::1]:9"), 0, " quorate.data", "on [::1]:9")
        expect(member.check(plain, "--initial-cluster", "n1=127.0.0.1:5,n2=127.0.0.1:6"), 0, "peers on 127.0.0.1:5")
        expect(member.check(plain.replace("127.0.0.1", "0.0.0.0")), 0, "peers on 0.0.0.0:2888")
        for more, why in [("tickTime=2s", "zoo.cfg:6: tickTime"), ("server.4=a:1", "zoo.cfg:6: server.4"), ("server.x=a:1:2", "server.x"),
                          ("server.4=a:1:2:judge", "server.4"), ("server.1=a:1:2;2182", "clientPort"), ("myid=9", "no server.9"),
                          ("group.1=1:2:3\nweight.2=5", "weight.2"), ("group.1=1:2\ngroup.2=3", "majority"), ("group.1=1:2", "no group"),
                          ("".join(f"server.{n}=h{n}:1:2:observer\n" for n in range(4, 37)), "32 observers"), ("peerPortOffset=65000", "65535"),
                          ("admin.forceHttps=true", "admin.forceHttps"), ("quorum.auth.serverRequireSasl=true", "serverRequireSasl"),
                          ("dataDir=DIR/none", "none/myid"), ("dataDir=", "no dataDir"), ("clientPort=0", "no port"),
                          ("dynamicConfigFile=DIR", "cannot read DIR")]:
            expect(member.check(plain + more), 2, why)
        expect(member.check(plain, "--zookeeper", "tikTime=1"), 2, "tikTime: no such setting")


def each_clamped_setting_is_reported_at_the_start():
    clamped = [("jute.maxbuffer", 50_000_000, "is 50000000 bytes per request, but Quorate uses its maximum of 16777216"),
               ("syncLimit", 2000, "is 6000000 ms, but Quorate uses its maximum of 3600000"),
               ("minSessionTimeout", 10, "is 10 ms, but Quorate uses its minimum of 100"),
               ("maxSessionTimeout", 2**31 - 1, "is 2147483647 ms, but Quorate uses its maximum of 86400000"),
               ("ssl.enabledProtocols", "TLSv1.2", "is TLSv1.2, but Quorate uses TLSv1.2 and TLSv1.3")]
    with ZooCfgEnsemble(1, {**SETTINGS, **{key: value for key, value, _ in clamped}, "maxCnxns": 2**31 - 1}, start=False) as servers:
        member, plain = servers.members[0], "dataDir=DIR\nclientPort=2181\n"
        assert "Warning" not in member.check(plain + "jute.maxbuffer=16777216\nsyncLimit=5")[1]
        for key, value, warning in [*clamped, ("server.1", "127.0.0.1:1:2|127.0.0.2:1:2", "has several addresses")]:
            expect(member.check(f"{plain}{key}={value}"), 0, f"Warning: {key} {warning}")
        with member.start().connect() as client:
            client.ok(zk.create("/large", bytes((16 << 20) - 100)))
        expect((0, member.log_text()), 0, "maxCnxns is 2147483647, but", *(f"{key} {warning}" for key, _, warning in clamped))


def existing_zookeeper_data_is_reported_and_left_unchanged():
    with ZooCfgEnsemble(1, RECONFIG, start=False) as servers:
        member = servers.members[0]
        old = member.data_dir / "version-2"
        old.mkdir(parents=True)
        (old / "log.1").write_text("ZKLG")
        same(member.start("--initial-cluster", f"n1={member.peer}").process.wait(PATIENCE_SECONDS), 2)
        assert "awaitImport=true" in member.log_text() and not (member.data_dir / "quorate").exists()
        same(member.start().process.wait(PATIENCE_SECONDS), 2)
        assert "has no snapshot. Nothing was changed" in member.log_text() and not (member.data_dir / "quorate/cluster").exists()
        member.start("--zookeeper", "awaitImport=false").connect().ok(zk.create("/kept"))
        member.kill()
        same(member.start().call(zk.exists("/kept")).error, Error.OK)
        same(member.call(zk.reconfig(None, "1")).error, Error.UNIMPLEMENTED)
        assert "tickTime=3000\nmaxClientCnxns=60\n" in zk.word(member.address, "conf") and "are ignored: initLimit" in member.log_text()
        same({file.name: file.read_text() for file in old.iterdir()}, {"log.1": "ZKLG"})
        member.kill()
        with socket.create_server(("127.0.0.1", 0)) as taken:
            member.start("--zookeeper", f"admin.enableServer=true,admin.serverAddress=127.0.0.1,admin.serverPort={taken.getsockname()[1]}")
            same(member.process.wait(PATIENCE_SECONDS), 2)
        assert "admin.serverPort: " in member.log_text()


def config_znode_follows_membership_changes():
    """Several of the nodes use AdminServer's default port, and must run although only one can bind it."""
    with ZooCfgEnsemble(3, {**SETTINGS, "peerPortOffset": 1000, "admin.enableServer": "true", "admin.serverAddress": "127.0.0.1"},
                        start=False) as servers:
        first, second, third = servers.members
        observer, another = servers.add_server("observer").start(), servers.add_server("observer").start()
        elsewhere = f"127.0.0.1:{free_ports(1)[0]}"
        first.start("--zookeeper", f"admin.serverPort={first.admin.split(':')[1]}")
        second.start()
        third.start("--listen-zookeeper", elsewhere).address = elsewhere
        observer.await_config(servers.members)
        servers.await_metrics(synced_followers=2, synced_observers=2, quorum_size=3)
        wait_for("the observer to say so", lambda: "Mode: observer\n" in zk.word(observer.address, "srvr"))
        voters = wait_for("the voters", lambda: json.loads(get(first.admin, "/commands/voting_view")).get("current_config"))
        same((list(voters), voters["2"]["client_address"]), (["1", "2", "3"], second.address))
        same(first.call(zk.reconfig(None, "4")).error, Error.RECONFIG_DISABLED)

        def removed():
            subprocess.run([cluster.QUORATE, "member", "remove", "n4", "--data-dir", first.data_dir], capture_output=True, timeout=PATIENCE_SECONDS)
            return observer.process.poll() is not None
        wait_for("the observer to be removed", removed)
        second.await_config([first, second, third, another])


def reconfig_changes_the_members():
    with ZooCfgEnsemble(3, RECONFIG) as servers:
        first, second, third = servers.members
        version = first.await_config(servers.members)
        fourth, fifth = servers.add_server(), servers.add_server("observer")
        for request, error in [(zk.reconfig("nonsense", None, None, version + 1), Error.BAD_VERSION), (zk.reconfig("nonsense"), Error.BAD_ARGUMENTS),
                               (zk.reconfig(fourth.line.split(";")[0]), Error.BAD_ARGUMENTS), (zk.reconfig(None, "x"), Error.BAD_ARGUMENTS),
                               (zk.reconfig(None, "2,3"), Error.BAD_ARGUMENTS), (zk.reconfig(None, None, "a=b"), Error.BAD_ARGUMENTS),
                               (zk.reconfig(fourth.line, "2,3"), Error.NEW_CONFIG_NO_QUORUM), (zk.reconfig(fifth.line), Error.NO_AUTH)]:
            same((request, first.call(request, login=False).error), (request, error))
        same(first.call(zk.reconfig(third.line.replace("participant", "observer"))).error, Error.BAD_ARGUMENTS)
        same(first.await_config([first, second, third]), version)
        first.call(zk.create("/kept", b"all along"))

        wait_for("the joiner to wait", fourth.starts_as_joiner)
        assert second.change(zk.reconfig(f"{fourth.line}, {fifth.line}"), servers.members) > version
        fifth.start()
        servers.await_metrics(synced_followers=3, synced_observers=1)

        fifth.role = "participant"
        third.kill()
        fourth.change(zk.reconfig(None, None, f"{fourth.line},{fifth.line}"), [fourth, fifth])
        for gone in (first, second):
            gone.await_removal()
        fourth.kill()
        fourth.start().await_config([fourth, fifth])  # The node restarts from an outdated zoo.cfg.
        same(fifth.call(zk.get_data("/kept")).value[0], b"all along")


def single_node_grows_to_three_by_reconfig_and_then_leaves():
    with ZooCfgEnsemble(1, {**RECONFIG, "standaloneEnabled": "false"}) as servers:
        first = servers.members[0]
        first.await_config([first])
        second, third = servers.add_server().start("--join"), servers.add_server().start("--join")
        version = first.change(zk.reconfig(f"{second.line},{third.line}"), servers.members)
        servers.await_metrics(synced_followers=2)
        first.call(zk.set_acl("/zookeeper/config", zk.OPEN))
        with first.connect() as client:
            data, stat = client.ok(zk.reconfig(None, "1", None, version))
        same((data.decode(), stat.version), (f"{second.line}\n{third.line}\nversion={stat.mzxid:x}", -1))
        first.await_removal()
        third.await_config([second, third])


def one_of_three_concurrent_reconfigs_wins_and_kazoo_can_reconfigure():
    from kazoo.client import KazooClient  # Only the slow tests run in Debian's Python, which has Kazoo.
    with ZooCfgEnsemble(3, RECONFIG, flags=["--election-timeout", "5s"]) as servers:
        voters = list(servers.members)
        version = voters[0].await_config(voters)
        clients, rivals = [member.connect() for member in voters], [servers.add_server("observer") for _ in voters]
        for client in clients:
            client.ok(zk.add_auth("digest", b"super:secret"))
        for client, rival in zip(clients, rivals):
            client.send(zk.reconfig(rival.line, None, None, version))
        winner, = [rival for client, rival in zip(clients, rivals) if client.reply().error == Error.OK]
        version = voters[0].await_config([*voters, winner])
        kazoo = KazooClient(voters[1].address, PATIENCE_SECONDS, auth_data=[("digest", "super:secret")])
        kazoo.start(PATIENCE_SECONDS)
        same(kazoo.server_version(), (3, 8, 0))
        same(kazoo.reconfig(None, winner.name[1:], None, version)[0].decode().split("\n")[:-1], [member.line for member in voters])
        kazoo.stop()


if __name__ == "__main__":
    run([zoo_cfg_variants_are_parsed_and_mistakes_are_reported, existing_zookeeper_data_is_reported_and_left_unchanged,
         each_clamped_setting_is_reported_at_the_start, config_znode_follows_membership_changes, reconfig_changes_the_members],
        [single_node_grows_to_three_by_reconfig_and_then_leaves, one_of_three_concurrent_reconfigs_wins_and_kazoo_can_reconfigure])
