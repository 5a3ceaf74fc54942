#!/usr/bin/env python3
"""Follows the steps of Pravega's Kubernetes operator, whose pods call reconfig and read their role from the dynamicConfigFile."""
import pathlib
import re
import shutil
import signal
import subprocess
import time

from harness.cluster import wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import JAVA, REAL, REAL_VERSION, Quorate, Server, class_path, quorate_only, raises, run, same


class Pod(Server):
    greeting_seconds = 5

    def __init__(self, servers, index):
        super().__init__(servers, index)
        self.id, self.config, self.dynamic = index + 1, self.data_dir / "zoo.cfg", self.data_dir / "zoo.cfg.dynamic"

    def line(self, role="participant"):
        return f"server.{self.id}={self.peer}:{self.admin.split(':')[1]}:{role};{self.address}"

    def call(self, request):
        with self.connect() as client:
            return client.current(request)

    def reconfig(self, joining=None, leaving=None):
        """Makes one attempt, as the operator's tool does, and returns the new lines."""
        reply = self.call(zk.reconfig(joining, leaving))
        same(reply.error, zk.Error.OK)
        return reply.value[0].decode().partition("version=")[0]

    def create(self, lines):
        self.data_dir.mkdir()
        (self.data_dir / "myid").write_text(f"{self.id}\n")
        self.dynamic.write_text(lines)
        self.config.write_text(f"dataDir={self.data_dir}\n4lw.commands.whitelist=cons, srvr, ruok\nstandaloneEnabled=false\nreconfigEnabled=true\n"
                               f"skipACL=yes\ntickTime=2000\ninitLimit=10\nsyncLimit=2\nadmin.enableServer=false\ndynamicConfigFile={self.dynamic}\n")
        return self.start()

    def start(self):
        command = [self.binary, "serve", "--protocol", self.cluster.protocol, "--zoo-cfg"]
        if REAL:
            command = [*JAVA, "-cp", class_path(REAL_VERSION), "org.apache.zookeeper.server.quorum.QuorumPeerMain"]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*command, self.config], stdout=log, stderr=log)
        wait_for(f"{self.name} to answer ruok", lambda: zk.word(self.address, "ruok") == "imok")
        return self

    def roles(self):
        """Returns the roles in the file that zoo.cfg names now."""
        text = pathlib.Path(re.search("dynamicConfigFile=(.*)", self.config.read_text())[1]).read_text()
        return {int(number): role for number, role in re.findall(r"server\.(\d+)=.*(participant|observer)", text)}

    def await_participants(self, pods):
        wait_for(f"the file of {self.name}", lambda: self.roles() == {pod.id: "participant" for pod in pods})

    def leave(self, service):
        service.reconfig(leaving=str(self.id))
        wait_for(f"{self.name} to lose its role", lambda: self.id not in self.roles())

    def scale_up(self, service):
        """Runs the start script and the first readiness probe. `service` is the pod that the client service leads to."""
        self.create(service.reconfig(self.line("observer")))
        same((self.call(zk.exists("/data")).error, self.roles()[self.id]), (zk.Error.OK, "observer"))
        self.leave(service)
        if REAL:  # The probe pauses here, and ZooKeeper needs that time.
            time.sleep(3)
        service.reconfig(self.line())


class Pods(Quorate):
    server = Pod

    def __init__(self, size):
        super().__init__(size, start=False)

    def grow(self, size):
        first, *others = pods = self.members[:size]
        same(first.create(first.line()).call(zk.create("/data")).error, zk.Error.OK)
        for pod in others:
            pod.scale_up(first)
        for pod in pods:
            pod.await_participants(pods)
        return pods


def pods_grow_to_three_and_shrink_to_one():
    with Pods(3) as servers:
        first, second, third = pods = servers.grow(3)
        same(servers.running(), pods)
        assert " E stopping" not in second.log_text()
        for pod in (third, second):  # The teardown script ends the server right after its removal.
            first.reconfig(leaving=str(pod.id))
            pod.kill()
        first.await_participants([first])
        first.kill()
        same(first.start().call(zk.set_data("/data")).error, zk.Error.OK)


def pods_survive_a_rolling_restart_and_a_lost_volume():
    with Pods(3) as servers:
        first, second, third = pods = servers.grow(3)
        for pod in pods:
            pod.kill(signal.SIGTERM)
            wait_for("a write without it", lambda: servers.running()[0].call(zk.set_data("/data")).error == zk.Error.OK)
            wait_for("its return", lambda pod=pod.start(): pod.call(zk.exists("/data")))
            pod.await_participants(pods)
        first.kill()
        shutil.rmtree(first.data_dir)
        wait_for("a write without it", lambda: second.call(zk.set_data("/data")).error == zk.Error.OK)
        first.scale_up(second)
        for pod in pods:
            pod.await_participants(pods)


@quorate_only
def probes_that_begin_before_a_pod_has_joined_still_make_it_a_participant():
    def probe(pod):
        role = pod.roles().get(pod.id)
        if role == "observer":
            first.reconfig(leaving=str(pod.id))
            time.sleep(1)  # As in the script.
            first.reconfig(pod.line())
        return role == "participant"

    with Pods(5) as servers:
        first, = servers.grow(1)
        for pod, delay in zip(servers.members[1:], (0, 0.1, 0.2, 0.4)):
            pod.create(first.reconfig(pod.line("observer")))
            time.sleep(delay)
            wait_for(f"{pod.name} to be ready", lambda: probe(pod))
        first.await_participants(servers.members)
        same(servers.running(), servers.members)


@quorate_only
def a_removed_server_neither_serves_nor_votes_until_it_is_added_again():
    with Pods(3) as servers:
        first, second, third = pods = servers.grow(3)
        with first.connect() as client:
            first.leave(second)
            wait_for("it to wait", lambda: "waits to be added" in first.log_text())
            with raises(OSError):
                client.ok(zk.exists("/data"))
        second.await_participants([second, third])
        for pod in pods:
            pod.kill()
        for pod in (first.start(), second.start()):
            assert "not currently serving" in zk.word(pod.address, "srvr")
            with raises(OSError):
                zk.Connection(pod.address, timeout=3)
        same(third.start().call(zk.create("/meanwhile")).error, zk.Error.OK)
        assert first.id not in first.roles() and b"server.1" not in third.call(zk.get_data("/zookeeper/config")).value[0]
        second.reconfig(first.line())
        first.await_participants(pods)
        same(first.call(zk.exists("/meanwhile")).error, zk.Error.OK)


@quorate_only
def an_edit_of_the_dynamic_file_is_not_overwritten_and_takes_effect():
    with Pods(4) as servers:
        first, = servers.grow(1)
        *pods, absent = servers.members
        edit = "# By hand.\n" + "".join(f"{pod.line()}\n" for pod in pods)
        first.dynamic.write_text(edit)
        first.reconfig(absent.line("observer"))
        wait_for("a warning", lambda: "it was edited" in first.log_text())
        first.reconfig(leaving=str(absent.id))
        first.kill()
        first.start()
        for pod in pods[1:]:
            pod.create(edit)
            wait_for("its promotion", lambda: pod.line().encode() in pod.call(zk.get_data("/zookeeper/config")).value[0])
        same({pod.dynamic.read_text() for pod in pods}, {edit})


def two_of_five_pods_return_without_their_volumes():
    with Pods(5) as servers:
        pods = servers.grow(5)
        for pod in pods[3:]:
            pod.kill()
            shutil.rmtree(pod.data_dir)
        for pod in pods[3:]:
            pod.scale_up(pods[0])
        for pod in pods:
            pod.await_participants(pods)


@quorate_only
def only_lines_that_the_operator_has_changed_undo_a_reconfig():
    def restart(text, expected):
        first.kill()
        first.dynamic.write_text(text)
        first.start()
        wait_for(f"the servers {expected}", lambda: set(first.roles()) == expected == set(
            map(int, re.findall(rb"server\.(\d+)", first.call(zk.get_data("/zookeeper/config")).value[0]))))

    def template(*ids):
        return "".join(servers.members[number - 1].line("observer" if number > 1 else "participant") + "\n" for number in ids)

    with Pods(4) as servers:
        first, = servers.grow(1)
        first.reconfig(template(2).strip())
        first.reconfig(template(3).strip())
        wait_for("the rewrite", lambda: 3 in first.roles())
        for ids, expected in [((1,), {1, 2, 3}), ((1,), {1, 2, 3}), ((1, 4), {1, 2, 3, 4}), ((1, 2, 3, 4), {1, 2, 3, 4}), ((1, 2, 4), {1, 2, 4})]:
            restart(template(*ids), expected)
        first.reconfig(template(3).strip(), "4")
        wait_for("the rewrite", lambda: set(first.roles()) == {1, 2, 3})
        restart(template(1, 2, 4), {1, 2, 3})
        restart(first.dynamic.read_text().replace(template(3), ""), {1, 2})


if __name__ == "__main__":
    run([pods_grow_to_three_and_shrink_to_one],
        [pods_survive_a_rolling_restart_and_a_lost_volume, a_removed_server_neither_serves_nor_votes_until_it_is_added_again,
         two_of_five_pods_return_without_their_volumes, only_lines_that_the_operator_has_changed_undo_a_reconfig,
         an_edit_of_the_dynamic_file_is_not_overwritten_and_takes_effect, probes_that_begin_before_a_pod_has_joined_still_make_it_a_participant])
