#!/usr/bin/env python3
"""Edits the server.N lines of zoo.cfg files and restarts the servers, as operators of ZooKeeper do."""
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import urllib.error
import urllib.request

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, CommandFailed, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, Server, raises, run, same

NOT_SERVING = "This ZooKeeper instance is not currently serving requests\n"


def program(*words):
    done = subprocess.run([cluster.QUORATE, *map(str, words)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    if done.returncode != 0:
        raise CommandFailed(f"quorate {words}: {done.stdout}{done.stderr}")
    return done.stdout


class Host(Server):
    """A server whose zoo.cfg changes only when the test calls edit()."""
    greeting_seconds = PATIENCE_SECONDS

    def __init__(self, servers, index):
        super().__init__(servers, index)
        self.id, self.role, self.flags, self.own_host = index + 1, "participant", [], "127.0.0.1"

    def line(self, host="127.0.0.1"):
        return f"server.{self.id}={host}:{self.peer.split(':')[1]}:3888:{self.role};{self.address}"

    def edit(self, hosts):
        self.data_dir.mkdir(exist_ok=True)
        (self.data_dir / "myid").write_text(f"{self.id}\n")
        lines = [host.line(self.own_host) if host is self else host.line() for host in hosts]
        (self.data_dir / "zoo.cfg").write_text("\n".join([
            f"dataDir={self.data_dir}", f"clientPort={self.address.split(':')[1]}", "clientPortAddress=127.0.0.1", "admin.enableServer=false",
            "4lw.commands.whitelist=*", "maxSessionTimeout=600000", *lines]))
        return self

    def start(self, *extra):
        """Starts the server, or restarts it if it is running."""
        if self.process and self.process.poll() is None:
            self.kill(signal.SIGTERM)
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([self.binary, "serve", "--zoo-cfg", self.data_dir / "zoo.cfg", "--protocol", self.cluster.protocol,
                                             *self.flags, *extra], stdout=log, stderr=log)
        wait_for(f"{self.name} to answer ruok", lambda: zk.word(self.address, "ruok") == "imok")
        return self

    def administer(self, *words):
        return program(*words, "--data-dir", self.data_dir)

    def await_log(self, text):
        wait_for(f"{self.name} to log '{text}'", lambda: text in self.log_text())

    def ask(self, request):
        def attempt():
            with self.connect() as client:
                return client.current(request)
        return wait_for(f"an answer to {request}", attempt)

    def put(self, path):
        assert self.ask(zk.create(path, b"kept")).error in (zk.Error.OK, zk.Error.NODE_EXISTS)

    def has(self, path):
        return self.ask(zk.exists(path)).error == zk.Error.OK

    def refuses_clients(self):
        same(wait_for("an answer", lambda: zk.word(self.address, "srvr")), NOT_SERVING)
        with raises(OSError):
            zk.Connection(self.address)

    def member_ids(self):
        members = map(json.loads, self.administer("member", "list", "--json").splitlines())
        return {member["name"]: member["id"] for member in members}

    def await_members(self, hosts):
        """Waits until /zookeeper/config, which mirrors the member table, has exactly the lines of `hosts`."""
        lines = [host.line() for host in sorted(hosts, key=lambda host: host.id)]
        wait_for(f"{self.name} to show {lines}", lambda: self.ask(zk.get_data("/zookeeper/config")).value[0].decode().split("\n")[:-1] == lines)


class Hosts(Quorate):
    server = Host

    def __init__(self, size):
        super().__init__(size, start=False)


def roll_out(hosts, listed=None):
    for host in hosts:
        host.edit(hosts if listed is None else listed).start()


def found(hosts):
    """Starts an ensemble, and writes /data."""
    roll_out(hosts)
    hosts[0].put("/data")
    for host in hosts:
        host.await_members(hosts)


def a_standalone_server_refuses_clients_until_it_has_grown_and_keeps_its_data():
    with Hosts(3) as servers:
        third, first, second = servers.members  # The server with the data does not get id 1.
        first.edit([]).start().put("/data")
        consul = free_ports(1)[0]
        first.edit(servers.members).start("--listen-admin", first.admin, "--listen-consul", f"127.0.0.1:{consul}")
        first.await_log("server.1, server.3. Start them")
        first.refuses_clients()
        with raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", consul))
        with raises(urllib.error.HTTPError):
            urllib.request.urlopen(f"http://{first.admin}/v3/kv/put", b'{"key":"YQ=="}')
        assert second.edit(servers.members).start().has("/data") and first.has("/data")
        urllib.request.urlopen(f"http://{first.admin}/v3/kv/put", b'{"key":"YQ=="}')
        wait_for("Consul's port", lambda: urllib.request.urlopen(f"http://127.0.0.1:{consul}/v1/status/leader"))
        third.edit(servers.members).start().await_members(servers.members)
        first.kill()
        third.put("/later")
        assert second.has("/data") and second.has("/later")


def an_empty_server_that_started_first_joins_the_one_with_data():
    with Hosts(3) as servers:
        first, second, third = servers.members
        first.edit([]).start().put("/data")
        first.kill()
        second.edit(servers.members).start().await_log("is serving")  # It has founded a cluster, which has no majority.
        first.edit(servers.members).start()
        assert second.has("/data")
        third.edit(servers.members).start().await_members(servers.members)


def the_old_server_refuses_clients_if_the_empty_ones_have_formed_a_cluster():
    with Hosts(3) as servers:
        first, *others = servers.members
        first.edit([]).start().put("/data")
        first.kill()
        roll_out(others, servers.members)
        others[0].put("/other")
        first.edit(servers.members).start().await_log("another cluster with its own data runs on server.2, server.3")
        first.refuses_clients()
        assert others[1].has("/other") and not others[1].has("/data")
        for host in others:  # This follows the advice in the log.
            host.kill()
        for host in others:
            (host.data_dir / "quorate").rename(host.data_dir / "aside")
            host.start()
        first.await_members(servers.members)
        assert all(host.has("/data") and not host.has("/other") for host in servers.members)


def former_standalone_servers_join_the_only_one_that_has_data():
    with Hosts(3) as servers:
        first, second, third = servers.members
        for host in (first, third):
            assert not host.edit([]).start().has("/data")
        second.edit([]).start().put("/data")
        roll_out([second, first, third], servers.members)
        third.await_members(servers.members)
        assert all(host.has("/data") for host in servers.members)


def unused_standalone_servers_from_one_machine_image_form_one_ensemble():
    with Hosts(3) as servers:
        first, *others = servers.members
        assert not first.edit([]).start().has("/data")
        first.kill()
        for host in others:
            cluster.copy_data_dir(first.data_dir, host.data_dir)
        found(servers.members)
        assert all(host.has("/data") for host in servers.members)


def two_former_standalone_servers_with_data_both_refuse_clients():
    with Hosts(3) as servers:
        *old, empty = servers.members
        for host in old:
            host.edit([]).start().put(f"/{host.name}")
        roll_out(servers.members)
        for host in old:
            host.await_log("another cluster with its own data")
        for host in servers.members:
            host.refuses_clients()
        old[0].kill()
        (old[0].data_dir / "quorate").rename(old[0].data_dir / "aside")
        old[0].start().await_members(servers.members)
        assert empty.has("/n2") and not empty.has("/n1")


def an_empty_server_is_added_once_its_peer_port_can_be_opened():
    with Hosts(2) as servers:
        first, second = servers.members
        first.edit([]).start().put("/data")
        with socket.create_server(("127.0.0.1", int(second.peer.split(":")[1]))):
            roll_out(servers.members)
            second.await_log("until its peer port is open")
        second.await_members(servers.members)


def removing_members_without_an_edit_closes_no_connection():
    with Hosts(3) as servers:
        first = servers.members[0]
        found(servers.members)
        assert first.start().has("/data")
        with first.connect() as client:
            for name in ("n3", "n2"):
                wait_for("the removal", lambda: first.administer("member", "remove", name))
            for removed in servers.members[1:]:
                removed.process.wait(PATIENCE_SECONDS)
            client.ok(zk.set_data("/data"))


def a_backup_that_was_restored_into_data_dir_is_not_ignored():
    with Hosts(1) as servers:
        host, backup = servers.members[0], servers.directory / "backup.snap"
        host.edit([]).start().put("/data")
        host.administer("snapshot", "save", backup)
        host.kill()
        host.data_dir.rename(servers.directory / "aside")
        program("snapshot", "restore", backup, "--name", "n1", "--data-dir", host.data_dir)
        refused = subprocess.run([host.binary, "serve", "--zoo-cfg", host.edit([]).data_dir / "zoo.cfg"], capture_output=True, text=True,
                                 timeout=PATIENCE_SECONDS)
        assert f"they belong in {host.data_dir}/quorate" in refused.stderr, refused
        program("snapshot", "restore", backup, "--name", "n1", "--data-dir", host.data_dir / "quorate", "--protocol", servers.protocol)
        assert host.start().has("/data")


def three_grow_to_five_once_a_majority_has_the_edit_and_unchanged_files_undo_nothing():
    with Hosts(5) as servers:
        old, new = servers.members[:3], servers.members[3:]
        found(old)
        roll_out([*new, old[0]], servers.members)
        old[0].await_log("restarted with the same edit (now 1 of 3)")
        new[0].refuses_clients()
        same(len(old[0].member_ids()), 3)
        old[2].kill()  # A majority is enough.
        roll_out([old[1]], servers.members)
        new[1].await_members(servers.members)
        assert new[1].has("/data")

        wait_for("the removal", lambda: old[0].administer("member", "remove", "n5"))
        assert new[1].process.wait(PATIENCE_SECONDS) != 0
        new[1].start().await_log("waits to be added")
        old[0].start()
        old[1].start()
        roll_out([old[2]], servers.members)  # Only this file is new, and it still lists the removed server.
        old[2].await_log("(server.5) take effect once a majority")
        same(sorted(old[0].member_ids()), ["n1", "n2", "n3", "n4"])


def five_shrink_to_three_and_the_removed_servers_return_with_their_old_directories():
    with Hosts(5) as servers:
        kept, (stopped, running) = servers.members[:3], servers.members[3:]
        found(servers.members)
        stopped.kill()
        roll_out(kept)
        kept[0].await_members(kept)
        running.process.wait(PATIENCE_SECONDS)
        kept[2].kill()
        kept[0].put("/two-of-three")
        roll_out([stopped, running, *kept], servers.members)
        stopped.await_members(servers.members)
        assert running.has("/two-of-three") and (running.data_dir / "quorate/set-back-1/cluster").exists()


def edits_add_a_server_beside_a_frozen_one_and_remove_the_frozen_one():
    with Hosts(4) as servers:
        first, second, victim, new = servers.members
        found([first, second, victim])
        with victim.frozen():
            roll_out([new, first, second], servers.members)
            new.await_members(servers.members)
            new.put("/three-of-four")
            roll_out([first, second, new])
            new.await_members([first, second, new])
            first.put("/three-of-three")
            victim.kill()


def an_edited_address_gets_a_new_member_if_its_host_is_empty_and_keeps_the_member_otherwise():
    with Hosts(4) as servers:
        first, second, dead, spare = servers.members
        found([first, second, dead])
        before = first.member_ids()
        dead.kill()
        spare.id = dead.id
        roll_out([first, second, spare])
        spare.await_members([first, second, spare])
        replaced = first.member_ids()
        assert spare.has("/data") and replaced["n3"] != before["n3"] and replaced["n1"] == before["n1"]

        for host in (first, second, spare):
            host.kill()
            host.peer = f"127.0.0.1:{free_ports(1)[0]}"
        roll_out([first, second, spare])
        first.await_members([first, second, spare])
        same(first.member_ids(), replaced)


def observers_are_added_promoted_demoted_and_removed():
    with Hosts(4) as servers:
        *voters, fourth = servers.members
        found(voters)
        for role, mode in (("observer", "observer"), ("participant", "follower|leader"), ("observer", "observer")):
            fourth.role = role
            roll_out([fourth, *voters], servers.members)
            fourth.await_members(servers.members)
            wait_for(f"the mode {mode}", lambda: re.search(f"Mode: ({mode})", zk.word(fourth.address, "srvr")))
        assert fourth.has("/data")
        roll_out(voters)
        voters[0].await_members(voters)


def the_last_survivor_prints_the_recover_command_and_does_not_serve_alone():
    with Hosts(3) as servers:
        survivor = servers.members[0]
        found(servers.members)
        for host in servers.members:
            host.kill()
        for lines in ([survivor], []):
            survivor.edit(lines).start().await_log(f"run: quorate recover --data-dir {survivor.data_dir}/quorate\n")
            same(zk.word(survivor.address, "srvr"), NOT_SERVING)
        survivor.kill()
        survivor.administer("recover")
        assert survivor.start().has("/data")
        roll_out(servers.members)  # The others still have the directories of the old cluster.
        servers.members[2].await_members(servers.members)


def the_commands_in_the_messages_restore_an_ensemble_from_a_copied_data_dir():
    def shell(host, command):
        """Runs a command as if on the server's own machine, where each server has the same dataDir."""
        path = f"{pathlib.Path(cluster.QUORATE).parent}:{cluster.ROOT}/packaging/zookeeper:{os.environ['PATH']}"
        variables = {**os.environ, "PATH": path, "ZOOCFGDIR": str(host.data_dir), "QUORATE_PROTOCOL": servers.protocol}
        return subprocess.run(command, shell=True, cwd=host.data_dir, env=variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def copy_to(host):
        shutil.rmtree(host.data_dir / "quorate")
        cluster.copy_data_dir(servers.directory / "backup", host.data_dir / "quorate")
        config = host.data_dir / "zoo.cfg"
        config.write_text(config.read_text().replace(str(host.data_dir), "."))

    def move_copy_away(host):
        refused = shell(host, "zkServer.sh start-foreground")
        assert refused.returncode != 0 and "holds the data of server.1" in refused.stderr and "--name" not in refused.stderr, refused
        move, recover = re.findall("`(.*?)`", refused.stderr)[-2:]
        shell(host, move).check_returncode()
        return recover

    with Hosts(4) as servers:
        first, second, third, observer = servers.members
        observer.role = "observer"
        found(servers.members)
        first.kill()
        cluster.copy_data_dir(first.data_dir / "quorate", servers.directory / "backup")
        first.start().put("/after-the-backup")
        third.kill()
        copy_to(third)
        move_copy_away(third)
        assert third.edit(servers.members).start().has("/after-the-backup")

        for host in servers.members:
            host.kill()
            copy_to(host)
        recover, = {move_copy_away(host) for host in (second, third, observer)}
        recovered = shell(first, recover)
        recovered.check_returncode()
        start, = re.findall("^  (.*)", recovered.stdout.partition("Start this server first")[2], re.MULTILINE)
        try:
            for host in servers.members:
                shell(host, start).check_returncode()
            for host in servers.members[::-1]:
                wait_for(f"{host.name} to serve", lambda: shell(host, "zkServer.sh status").returncode == 0)
        finally:
            for host in servers.members:
                shell(host, "zkServer.sh stop")
        roll_out(servers.members)
        observer.await_members(servers.members)
        assert all(host.has("/data") and not host.has("/after-the-backup") for host in servers.members)


def after_a_recovery_the_listed_servers_return_with_their_old_directories():
    with Hosts(3) as servers:
        found(servers.members)
        for host in servers.members:
            host.kill()
        servers.members[0].administer("recover")
        servers.members[0].start().put("/recovered")
        for host in servers.members[1:]:
            assert host.start().has("/recovered")
        host.await_members(servers.members)


def a_directory_without_a_record_changes_nothing_but_still_yields_to_a_second_cluster():
    """Apart from the file zoo-servers, a directory is like one of version 0.6.1."""
    with Hosts(3) as servers:
        first, *others = servers.members
        first.edit([]).start().put("/data")
        first.kill()
        (first.data_dir / "quorate/zoo-servers").unlink()
        assert first.edit(servers.members).start().has("/data")
        others[0].edit(servers.members).start().await_log("waits to be added")
        assert first.start().has("/data")
        same(list(first.member_ids()), ["n1"])
        with first.frozen():
            roll_out(others, servers.members)
            others[0].put("/other")
        first.await_log("another cluster with its own data")
        first.refuses_clients()


def servers_with_a_wildcard_in_their_own_line_form_an_ensemble_and_grow():
    with Hosts(4) as servers:
        for host in servers.members:
            host.own_host, host.flags = "0.0.0.0", ["--listen-peer", host.peer]  # The flag keeps the test on the loopback address.
        found(servers.members[:3])
        roll_out(servers.members[::-1], servers.members)
        servers.members[3].await_members(servers.members)


def a_single_server_with_a_wildcard_grows_with_tls_users_and_a_space():
    with Hosts(3) as servers:
        first, second, third = servers.members
        tls = servers.directory / "tls"
        program("tls", "init", "--dir", tls, *(f"{host.name}=127.0.0.1" for host in servers.members))
        for host in servers.members:
            files = tls / "members" / host.name
            host.own_host = "0.0.0.0"
            host.flags = ["--listen-peer", host.peer, "--tls-dir", files, "--listen-etcd", host.etcd]
        space_port = free_ports(1)[0]
        first.edit([first]).start().put("/data")
        wait_for("a space", lambda: first.administer("space", "create", "tenant", "--listen-zookeeper", f":{space_port}"))
        for words in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            first.administer(*words)
        first.edit(servers.members).start().await_log("have never joined")
        with raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", space_port))
        roll_out([second, third], servers.members)
        third.await_members(servers.members)
        wait_for("the space's port", lambda: socket.create_connection(("127.0.0.1", space_port))).close()


def a_server_line_can_name_only_a_secure_port():
    with Hosts(1) as servers:
        host = servers.members[0]
        tls, port = servers.directory / "tls", host.address.split(":")[1]
        program("tls", "init", "--dir", tls, "n1=127.0.0.1")
        program("tls", "client", "app", "--dir", tls)
        host.data_dir.mkdir()
        config = host.data_dir / "zoo.cfg"
        command = [host.binary, "serve", "--zoo-cfg", config, "--tls-dir", tls / "members/n1"]
        text = f"dataDir={host.data_dir}\nadmin.enableServer=false\nserver.1={host.peer}:3888;;{host.address}\n"
        config.write_text(text + "secureClientPort=1")
        refused = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert refused.returncode == 2 and "conflicts with this server's server.N line" in refused.stderr, refused
        config.write_text(text)
        with open(host.log, "wb") as log:
            host.process = subprocess.Popen(command, stdout=log, stderr=log)
        context = ssl.create_default_context(cafile=tls / "ca.crt")
        context.load_cert_chain(tls / "clients/app.crt", tls / "clients/app.key")

        def status():
            with context.wrap_socket(socket.create_connection(("127.0.0.1", int(port))), server_hostname="127.0.0.1") as secure:
                secure.sendall(b"srvr")
                return b"Mode: standalone" in secure.makefile("rb").read()
        wait_for("the secure port", status)


if __name__ == "__main__":
    run([a_standalone_server_refuses_clients_until_it_has_grown_and_keeps_its_data,
         the_old_server_refuses_clients_if_the_empty_ones_have_formed_a_cluster,
         former_standalone_servers_join_the_only_one_that_has_data, a_backup_that_was_restored_into_data_dir_is_not_ignored,
         a_server_line_can_name_only_a_secure_port],
        [unused_standalone_servers_from_one_machine_image_form_one_ensemble, two_former_standalone_servers_with_data_both_refuse_clients,
         an_empty_server_is_added_once_its_peer_port_can_be_opened, removing_members_without_an_edit_closes_no_connection,
         an_empty_server_that_started_first_joins_the_one_with_data, servers_with_a_wildcard_in_their_own_line_form_an_ensemble_and_grow,
         three_grow_to_five_once_a_majority_has_the_edit_and_unchanged_files_undo_nothing,
         five_shrink_to_three_and_the_removed_servers_return_with_their_old_directories,
         edits_add_a_server_beside_a_frozen_one_and_remove_the_frozen_one,
         an_edited_address_gets_a_new_member_if_its_host_is_empty_and_keeps_the_member_otherwise,
         observers_are_added_promoted_demoted_and_removed, the_last_survivor_prints_the_recover_command_and_does_not_serve_alone,
         the_commands_in_the_messages_restore_an_ensemble_from_a_copied_data_dir,
         after_a_recovery_the_listed_servers_return_with_their_old_directories,
         a_directory_without_a_record_changes_nothing_but_still_yields_to_a_second_cluster,
         a_single_server_with_a_wildcard_grows_with_tls_users_and_a_space])
