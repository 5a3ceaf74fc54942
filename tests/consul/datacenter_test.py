#!/usr/bin/env python3
"""Tests how `consul agent` forms and changes a datacenter: founding, joining, leaving, and the protection of its ports."""
import base64
import contextlib
import os
import shutil
import signal
import socket
import ssl
import subprocess
import urllib.request

from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.hosts import Host, Hosts
from harness.consul.servers import CONSUL, ENVIRONMENT, Quorate, needs_consul, run, same
from discovery import quorate

KEY, OTHER_KEY = (base64.b64encode(bytes([byte]) * 32).decode() for byte in (1, 2))


def write(host, key):
    assert host.retry("PUT", f"kv/{key}", key).good


def keys_of(host):
    return host.retry("GET", "kv/?keys").good


def servers_found_one_cluster_and_later_servers_join_it():
    with Hosts(encrypt=KEY) as hosts:
        a, b, c, d = (hosts.server(name, bootstrap_expect=3) for name in "abcd")
        b.join(a).start()
        a.start()
        wait_for("both servers", lambda: [member["Name"] for member in a.get("agent/members").good] == ["a", "b"])
        same((a.get("status/leader").good, a.put("kv/early").code), ("", 500))
        c.join(b).start()
        write(c, "first")
        d.join(c).start()
        d.wait_for_servers(a, b, c, d)
        same(keys_of(d), ["first"])
        intruder = hosts.server("intruder", encrypt=OTHER_KEY).join(a).start()
        intruder.wait_for_log("the encrypt key and datacenter")
        a.wait_for_servers(a, b, c, d)
        wait_for("the doctor to see all", lambda: "4 of 4 members are up" in quorate("doctor", "--data-dir", d.data_dir).stdout)


def client_keeps_working_after_its_only_listed_server_dies():
    with Hosts() as hosts:
        first, *others = hosts.found(3)
        client = hosts.client("c").join(first).start()
        wait_for("the client", client.healthy)
        wait_for("it to learn the servers", lambda: all(one.ip.encode() in (client.data_dir / "consul-servers").read_bytes() for one in others))
        first.kill()
        write(client, "after")
        client.kill()
        same(keys_of(client.start()), ["after"])
        with Connection(others[0].lan) as connection:
            same(connection.call("GET", "kv/after").code, 403)
        same(client.get("internal/server").code, 404)
        stranger = hosts.client("stranger", datacenter="other").join(others[0]).start()
        stranger.wait_for_log("same datacenter")


def cluster_survives_new_names_and_addresses_and_a_lost_directory():
    with Hosts() as hosts:
        servers = hosts.found(3)
        write(servers[0], "kept")
        for server in servers:
            server.kill()
            server.move()
        servers[1].name = "renamed"
        servers[0].name = "also-renamed"
        shutil.rmtree(servers[2].data_dir)
        for server in servers:
            server.join(servers[0]).start()
        for server in servers:
            server.wait_for_servers(*servers)
            same(keys_of(server), ["kept"])


def servers_that_all_leave_keep_the_data_and_join_again():
    with Hosts(leave_on_terminate=True) as hosts:
        servers = hosts.found(3)
        write(servers[0], "kept")
        servers[0].put("agent/service/register", {"Name": "web"}).good
        assert servers[0].retry("PUT", f"kv/kept?acquire={servers[0].session()}").good
        servers[0].put("agent/leave").good
        same(servers[0].exit_status(), 0)
        servers[1].wait_for_servers(*servers[1:])
        wait_for("its node to go", lambda: servers[1].get("catalog/node/s1").good is None)
        assert "Session" not in servers[1].retry("GET", "kv/kept").good[0]
        for _ in range(2):
            running = [server for server in servers if server.process.poll() is None]
            for server in running:
                server.process.send_signal(signal.SIGTERM)
            same([server.exit_status() for server in running], [0] * len(running))
            for server in servers:
                server.start()
            for server in servers:
                server.wait_for_servers(*servers)
                same(keys_of(server), ["kept"])
        assert all(len(list(server.data_dir.glob("set-back-*"))) <= 1 for server in servers)


def new_server_replaces_a_dead_one_which_joins_again_when_it_returns():
    with Hosts() as hosts:
        dead, *others = hosts.found(3)
        write(dead, "kept")
        dead.kill()
        new = hosts.server("new", bootstrap_expect=3).join(others[0]).start()
        new.wait_for_servers(new, *others)
        dead.start().wait_for_servers(dead, new, *others)
        same(keys_of(dead), ["kept"])
        twin = hosts.server("twin", node_name="new").join(dead).start()
        wait_for("the refusal", lambda: any("has its name or address" in host.log_text() for host in hosts.members))
        same(twin.get("status/leader").good, "")


def dead_servers_beyond_the_expected_number_are_removed():
    with Hosts() as hosts:
        *dead, first = hosts.found(3)
        new = [hosts.server(name).join(first).start() for name in "ab"]
        first.wait_for_servers(*dead, first, *new)
        for server in dead:
            server.kill()
        first.wait_for_servers(first, *new)
        # The quorum follows the member list in two steps, and each write commits after one of them.
        wait_for("the change", lambda: any("change to 3 voters and 0 learners" in host.log_text() for host in hosts.members))
        write(first, "joint")
        write(first, "final")
        first.kill()
        wait_for("its failure", lambda: not new[0].get("operator/autopilot/health").json["Healthy"])
        new[0].retry("PUT", f"agent/force-leave/{first.name}").good
        new[0].wait_for_servers(*new)


@contextlib.contextmanager
def killed(server):
    server.kill()
    yield
    server.start()


def check_leaving_server_stays_a_member(outage):
    """Without the leaving server, the other two would need each other for every write."""
    with Hosts() as hosts:
        servers = hosts.found(3)
        servers[0].wait_for_servers(*servers)
        leader_ip = servers[0].get("status/leader").good.partition(":")[0]
        leader, leaving, victim = sorted(servers, key=lambda server: server.ip != leader_ip)
        with outage(victim):
            leaving.put("agent/leave").good
            same(leaving.exit_status(), 0)
            assert "could not leave its cluster" in leaving.log_text() and not (leaving.data_dir / "set-back-1").exists()
            write(leaving.start(), "restarted")

        leader.wait_for_servers(*servers)
        leaving.put("agent/leave").good
        same(leaving.exit_status(), 0)
        leader.wait_for_servers(leader, victim)
        same(keys_of(victim), ["restarted"])


def server_stops_without_leaving_while_another_is_dead():
    check_leaving_server_stays_a_member(killed)


def server_stops_without_leaving_while_another_is_frozen():
    check_leaving_server_stays_a_member(Host.frozen)


def server_cannot_take_the_name_of_a_live_client():
    with Hosts() as hosts:
        server, = hosts.found(1)
        client = hosts.client("c", service={"name": "web"}).join(server).start()
        wait_for("the service", lambda: server.get("health/service/web?passing").good)
        hosts.server("twin", node_name="c").join(server).start()
        server.wait_for_log("a running client has its name")
        same([one["Node"]["Address"] for one in server.get("health/service/web?passing").good], [client.ip])


def agents_follow_a_changed_retry_join_to_another_cluster():
    with Hosts() as hosts:
        old, new = (hosts.server(name, bootstrap=True).start() for name in ("old", "new"))
        write(old, "old")
        write(new, "new")
        client, server = hosts.client("c").join(old).start(), hosts.server("s").join(old).start()
        old.wait_for_servers(old, server)
        for host in (client, server):
            same(keys_of(host), ["old"])
            host.put("agent/leave").good
            same(host.exit_status(), 0)
            same(keys_of(host.join(new).start()), ["new"])


def agents_without_a_cluster_describe_themselves_and_leave():
    with Hosts() as hosts:
        for host in (hosts.client("c").start(), hosts.server("s", bootstrap_expect=3).start()):
            same([(one["Name"], one["Port"]) for one in host.retry("GET", "agent/members").good], [(host.name, hosts.ports["serf_lan"])])
            same(host.get("agent/self").good["Config"]["Server"], host.name == "s")
            host.put("agent/leave").good
            same(host.exit_status(), 0)


def server_that_has_left_can_be_recovered_from_its_archive():
    with Hosts() as hosts:
        left, last = hosts.found(2)
        write(left, "kept")
        left.put("agent/leave").good
        same(left.exit_status(), 0)
        last.kill()
        archive = left.data_dir / "set-back-1"
        done = quorate("recover", "--data-dir", archive)
        assert done.returncode == 0, done
        left.settings["data_dir"] = str(archive)
        same(keys_of(left.start()), ["kept"])


def second_cluster_is_reported():
    with Hosts() as hosts:
        a, b = (hosts.server(name, bootstrap=True).start() for name in "ab")
        write(a, "a")
        write(b, "b")
        b.stop()
        b.join(a).start()
        for server in (a, b):
            server.wait_for_log("belongs to another cluster")
            same(keys_of(server), [server.name])


def default_token_of_a_server_is_not_lent_to_other_agents():
    secret = "11111111-2222-3333-4444-555555555555"
    with Hosts() as hosts:
        acl = {"enabled": True, "default_policy": "deny"}
        server = hosts.server("s", bootstrap=True, acl={**acl, "tokens": {"initial_management": secret, "default": secret}}).start()
        client = hosts.client("c", acl={**acl, "tokens": {"agent": secret}}).join(server).start()
        wait_for("the token", lambda: server.put("kv/a").good)
        same((client.retry("GET", "kv/a").code, client.get("kv/a", token=secret).code), (403, 200))


def tokens_that_are_set_after_the_bootstrap_take_effect_and_persist():
    with Hosts(acl={"enabled": True, "default_policy": "deny", "enable_token_persistence": True}) as hosts:
        server = hosts.server("s", bootstrap=True).start()
        client = hosts.client("c", service={"name": "web"}).join(server).start()
        secret = wait_for("the bootstrap", lambda: server.put("acl/bootstrap").good)["SecretID"]
        same(client.retry("PUT", "agent/token/agent", {"Token": secret}).code, 403)
        for kind in ("agent", "config_file_service_registration"):
            client.put(f"agent/token/{kind}", {"Token": secret}, token=secret).good
        wait_for("the service", lambda: server.get("health/service/web?passing", token=secret).good)
        same(client.put("kv/a").code, 403)
        client.put("agent/token/default", {"Token": secret}, token=secret).good
        client.stop()
        write(client.start(), "a")
        same(server.get("kv/a").code, 403)


def server_on_a_members_directory_keeps_the_services_of_its_node():
    with Quorate() as before, Hosts() as hosts:
        member = before.members[0]
        member.put("agent/service/register", {"Name": "web"}).good
        member.kill(signal.SIGTERM)
        server = hosts.server(member.name, data_dir=str(member.data_dir)).start()
        server.wait_for_log("adopted")
        same(list(server.get("agent/services").good), ["web"])


@needs_consul
def certificates_of_consul_protect_every_port():
    with Hosts() as hosts:
        for words in (["ca", "create"], ["cert", "create", "-server"], ["cert", "create", "-client"]):
            subprocess.run([CONSUL, "tls", *words], cwd=hosts.directory, env=ENVIRONMENT, check=True, capture_output=True)
        ca = str(hosts.directory / "consul-agent-ca.pem")

        def files(role):
            stem = hosts.directory / f"dc1-{role}-consul-0"
            return {"cert_file": f"{stem}.pem", "key_file": f"{stem}-key.pem"}

        hosts.settings = {"ca_file": ca, "verify_incoming": True, "verify_outgoing": True, "verify_server_hostname": True}
        servers = hosts.found(2, **files("server"))
        https, = free_ports(1)
        client = hosts.client("c", **files("client"), addresses={"https": "127.0.0.1"}, ports={**hosts.ports, "https": https})
        write(client.join(servers[0]).start(), "secret")
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(*files("client").values())
        with urllib.request.urlopen(f"https://127.0.0.1:{https}/v1/kv/secret?raw", context=context, timeout=PATIENCE_SECONDS) as answer:
            same(answer.read(), b"secret")
        hosts.client("bare", verify_incoming=False).join(servers[0]).start().wait_for_log("certificate")
        hosts.server("posing", **files("client")).join(servers[0]).start().wait_for_log("waiting to join")
        servers[0].wait_for_servers(*servers)


def development_mode_serves_at_once_and_keeps_nothing():
    with Hosts() as hosts:
        os.environ["TMPDIR"] = str(hosts.directory)
        try:
            dev = hosts.client("dev", pid_file=str(hosts.directory / "pid")).start("-dev")
        finally:
            del os.environ["TMPDIR"]
        write(dev, "a")
        same((hosts.directory / "pid").read_text(), str(dev.process.pid))
        dev.stop()
        same(sorted(path.name for path in hosts.directory.iterdir()), ["dev.json", "dev.log"])


def start_fails_with_the_cause():
    with Hosts() as hosts, socket.socket() as taken:
        former = hosts.server("former", bootstrap=True)
        (former.data_dir / "raft").mkdir(parents=True)
        (former.data_dir / "raft/raft.db").touch()
        blocked = hosts.server("blocked", bootstrap=True)
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # An earlier case may have left a connection in TIME_WAIT here.
        taken.bind((blocked.ip, hosts.ports["http"]))
        taken.listen()
        for host, message in ((former, "quorate import consul"), (blocked, "in use")):
            same(host.start().exit_status(), 1)
            assert message in host.log_text(), host.log_text()
        assert not (blocked.data_dir / "cluster").exists()


if __name__ == "__main__":
    run([servers_found_one_cluster_and_later_servers_join_it, client_keeps_working_after_its_only_listed_server_dies,
         cluster_survives_new_names_and_addresses_and_a_lost_directory, servers_that_all_leave_keep_the_data_and_join_again,
         second_cluster_is_reported, default_token_of_a_server_is_not_lent_to_other_agents, certificates_of_consul_protect_every_port,
         tokens_that_are_set_after_the_bootstrap_take_effect_and_persist, server_on_a_members_directory_keeps_the_services_of_its_node,
         server_cannot_take_the_name_of_a_live_client, agents_follow_a_changed_retry_join_to_another_cluster,
         agents_without_a_cluster_describe_themselves_and_leave, development_mode_serves_at_once_and_keeps_nothing,
         start_fails_with_the_cause],
        slow=[new_server_replaces_a_dead_one_which_joins_again_when_it_returns, dead_servers_beyond_the_expected_number_are_removed,
              server_that_has_left_can_be_recovered_from_its_archive, server_stops_without_leaving_while_another_is_dead,
              server_stops_without_leaving_while_another_is_frozen])
