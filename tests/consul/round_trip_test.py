#!/usr/bin/env python3
"""Follows docs/guide/from-consul.md with real servers and client agents: the switch, the way back, and both again."""
import contextlib
import http.client
import itertools
import json
import shutil
import signal
import socket
import subprocess
import threading
import time

from harness import cluster
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul import dns_wire
from harness.consul.hosts import Host, Hosts
from harness.consul.servers import CONSUL, ENVIRONMENT, Consul, needs_consul, run, same
from harness.crashes import expect_exit
from harness.export import export
from discovery import CheckTarget, addresses, checks_of, make_token, quorate, wait_for_check

SECRET = "11111111-2222-3333-4444-555555555555"
ENCRYPT = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="


class PackagedHost(Host):
    """A host with the package quorate-consul: `consul` is Quorate, and `consul.distrib` is Consul."""

    preparing = None

    def spawn(self, program, *words, log=None, token=""):
        settings = {"node_name": self.name, "data_dir": str(self.data_dir), "bind_addr": self.ip, "client_addr": self.ip,
                    "ports": {**self.cluster.ports, "serf_wan": -1}, "disable_update_check": True, "retry_interval": "1s",
                    "primary_datacenter": "dc1", **self.cluster.settings, **self.settings}
        file = self.cluster.directory / f"{self.name}.json"
        file.write_text(json.dumps(settings, default=str))
        with open(log or self.log, "ab") as output:
            return subprocess.Popen([self.cluster.bin / program, *words, "-config-file", file], stdout=output, stderr=output,
                                    env={**ENVIRONMENT, "CONSUL_HTTP_TOKEN": token})

    def start(self, *flags, program="consul"):
        self.process = self.spawn(program, "agent", *flags)
        expect_exit(self.process, 1, -signal.SIGKILL)  # Consul exits with 1 unless it leaves, and `consul prepare` kills it.
        return self

    def restart(self):
        self.kill(signal.SIGTERM)
        return self.start()

    def prepare(self, token=None):
        self.preparation_log = self.cluster.directory / f"{self.name}.prepare"
        self.preparation_log.write_text("")
        self.preparing = self.spawn("consul", "prepare", f"-port-offset={self.cluster.port_offset}", log=self.preparation_log,
                                    token=token or self.cluster.token or "")

    def last_advice(self):
        return ["", *self.preparation_log.read_text().splitlines()][-1]

    def wait_until_prepared(self):
        wait_for(f"{self.name} to be prepared", lambda: self.last_advice().startswith("Prepared") or self.preparing.poll() is not None)
        assert self.preparing.poll() is None, self.preparation_log.read_text()

    def program(self):
        """Returns "quorate" or "consul", whichever answers on this host."""
        return "quorate" if self.get("agent/self").good["Config"]["Revision"] == "quorate" else "consul"

    def wait_for_program(self, name):
        wait_for(f"{self.name} to run {name}", lambda: self.get("kv/absent").code == 404 and self.program() == name)

    def leads(self):
        return self.get("agent/self").good["Stats"]["consul"]["leader"] == "true"


class Fleet(Hosts):
    def __init__(self, secure=False):
        super().__init__(performance={"raft_multiplier": 3, "rpc_hold_timeout": "1s"})
        # `consul prepare` needs two more ports, each at the same distance from one of Consul's.
        spare = free_ports(16)
        self.port_offset = 2
        first = next(port for port in spare if all(port + step in spare for step in range(4)))
        self.ports |= {"server": first, "serf_lan": first + 1}
        self.bin = self.directory / "bin"
        self.bin.mkdir()
        (self.bin / "consul").symlink_to(cluster.QUORATE)
        (self.bin / "consul.distrib").symlink_to(CONSUL)
        self.server_tls = {}
        if secure:
            ca = Ca(self.directory, "ca")
            self.token = SECRET
            self.server_tls = dict(zip(("cert_file", "key_file"), ca.issue("server", usage="subjectAltName=DNS:server.dc1.consul")))
            self.settings |= dict(zip(("cert_file", "key_file"), ca.issue("client")), ca_file=ca.file, encrypt=ENCRYPT,
                                  verify_incoming_rpc=True, verify_outgoing=True, verify_server_hostname=True,
                                  acl={"enabled": True, "default_policy": "deny", "enable_token_persistence": True,
                                       "tokens": {"master": SECRET, "agent": SECRET}})

    def __exit__(self, kind, *more):
        for host in self.members:
            if host.preparing:
                host.preparing.kill()
                host.preparing.wait()
                if kind:
                    print(f"---- consul prepare on {host.name}", host.preparation_log.read_text(), sep="\n")
        super().__exit__(kind, *more)

    def client(self, name, **settings):
        self.members.append(PackagedHost(self, name, settings))
        return self.members[-1]

    def start_consul_servers(self, count):
        servers = [self.server(f"s{i + 1}", bootstrap_expect=count, **self.server_tls) for i in range(count)]
        for server in servers:
            server.join(*servers).start(program="consul.distrib")
        self.wait_healthy()
        return servers


def wait_for_voters(server, count):
    wait_for("all voters", lambda: [one["Voter"] for one in server.get("operator/raft/configuration").good["Servers"]] == [True] * count)


@contextlib.contextmanager
def writing(host, prefix):
    """Writes keys through `host` during the block, and checks afterwards that no acknowledged one is lost."""
    acknowledged, done = {}, threading.Event()

    def write():
        for number in itertools.takewhile(lambda _: not done.wait(0.01), itertools.count()):
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                if host.put(f"kv/{prefix}/{number}").good:
                    acknowledged[f"{prefix}/{number}"] = time.monotonic()

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
        count = len(acknowledged)
        wait_for("more writes", lambda: len(acknowledged) > count)
    finally:
        done.set()
        writer.join()
    same(acknowledged.keys() - set(host.get(f"kv/{prefix}/?keys").good), set())
    print(f"the longest pause between {len(acknowledged)} writes: {max(b - a for a, b in itertools.pairwise(acknowledged.values())):.1f} s")
    host.delete(f"kv/{prefix}/?recurse").good


def prepare(servers, tokens=()):
    """Returns the servers, with Consul's leader first."""
    for server, token in itertools.zip_longest(servers, tokens):
        wait_for_voters(server, len(servers))
        server.prepare(token)
    for server in servers:
        server.wait_until_prepared()
    return sorted(servers, key=lambda server: not server.leads())


def switch(servers):
    leader, *followers = prepare(servers)
    for server in followers:
        server.restart()
    finish_switch(servers, leader)


def finish_switch(servers, leader):
    for server in servers:
        assert server.preparing.wait(PATIENCE_SECONDS) == 0, server.preparation_log.read_text()
    if leader.process.poll() is not None:  # It ran Consul without the package's program, and the service manager restarts it.
        leader.start()
    for server in servers:
        server.wait_for_program("quorate")


def go_back(fleet, servers, clients):
    snapshot = fleet.directory / "back.snap"
    snapshot.unlink(missing_ok=True)
    export("consul", snapshot, "--data-dir", servers[0].data_dir)
    for server in servers:
        server.stop()
    for server in servers:
        (server.data_dir / "raft").unlink()

    first, *others = servers
    public, port = first.address, free_ports(1)[0]
    first.address = f"{first.ip}:{port}"
    first.start("-bootstrap-expect=1", f"-http-port={port}", "-dns-port=-1", program="consul.distrib")
    wait_for("the empty server", first.healthy)
    for client in clients:  # No client may see the empty datacenter.
        assert client.get("kv/held").code >= 500
    first.put("snapshot", snapshot.read_bytes()).good

    for server in others:
        server.start()
    wait_for_voters(first, len(servers))
    first.address = public
    first.restart()
    for host in (*servers, *clients):
        host.wait_for_program("consul")


def look_up(host, name):
    with socket.create_connection((host.ip, host.cluster.ports["dns"]), PATIENCE_SECONDS) as link, link.makefile("rb") as file:
        link.sendall(dns_wire.framed(dns_wire.question(name, "A")))
        return dns_wire.read_framed(file).data


def healthy_instances(host, service):
    return sorted((one["Node"]["Node"], one["Service"]["Port"]) for one in host.get(f"health/service/{service}?passing").good)


def wait_for_instances(host, **services):
    for name, expected in services.items():
        wait_for(f"{name} to be {expected}", lambda: healthy_instances(host, name) == expected)


@needs_consul
def a_secure_fleet_switches_and_goes_back_twice():
    with Fleet(secure=True) as fleet, CheckTarget() as target:
        servers = fleet.start_consul_servers(3)
        early = fleet.client("early", service={"name": "configured", "port": 1, "token": SECRET}).join(servers[0]).start()
        late = fleet.client("late").join(servers[0]).start(program="consul.distrib")
        fleet.wait_healthy()
        same(early.program(), "consul")

        wait_for("Consul's ACLs", lambda: all(server.get("acl/policies").good for server in servers))
        token = make_token(servers[0], "apps", 'service_prefix "" { policy = "write" } node_prefix "" { policy = "read" }')
        for host in (early, late, servers[1]):
            host.put("agent/token/default", {"Token": token}).good

        def register(host, name, port, **fields):
            host.put("agent/service/register", {"ID": f"{name}-{port}", "Name": name, "Port": port, **fields}, token=token).good

        probe = {"Check": {"HTTP": target.url, "Interval": "1s"}}
        register(early, "web", 80, **probe)
        register(early, "plain", 2)
        register(early, "repaired", 3)
        early.put("agent/service/maintenance/repaired-3?enable=true&reason=disk").good
        register(servers[1], "beside", 4, **probe)
        register(late, "retired", 5)
        early.put("agent/check/register", {"Name": "alive", "TTL": "1h"}).good
        early.put("agent/check/pass/alive").good
        wait_for_check(early, "early", "alive", "passing")
        session = early.session(TTL="10m", Checks=["serfHealth", "alive"])
        same(early.put(f"kv/held?acquire={session}").good, True)

        def check_all(web_port):
            wait_for_instances(early, web=[("early", web_port)], plain=[("early", 2)], configured=[("early", 1)], beside=[("s2", 4)],
                               added=[("late", 6)], retired=[], repaired=[])
            same([one["ServicePort"] for one in early.get("catalog/service/web").good], [web_port])
            same(checks_of(early, "early")["_service_maintenance:repaired-3"]["Notes"], "disk")
            same(len(early.get("catalog/service/consul").good), 3)
            same(look_up(late, "web.service.consul"), [early.ip])
            same(late.put(f"kv/held?acquire={late.session()}").good, False)
            same(late.get("kv/held").good[0]["Session"], session)
            same(late.get("kv/held", token=token).code, 403)

        def replace_web(old_port):
            early.put(f"agent/service/deregister/web-{old_port}", token=token).good
            register(early, "web", old_port + 1, **probe)
            return old_port + 1

        web_port = 80
        wait_for_instances(early, web=[("early", 80)], retired=[("late", 5)], beside=[("s2", 4)])
        for trip in range(2):
            early.put(f"kv/consul/{trip}").good
            late.get("agent/services", token=token).good  # Without servers, Consul's agent knows only the tokens that it has seen.
            with writing(early, "load"):
                switch(servers)
                early.wait_for_program("quorate")
            if trip == 0:  # This host gets the package only now, and its programs have gone on using Consul's agent.
                register(late, "added", 6)
                late.put("agent/service/deregister/retired-5", token=token).good
                late.kill()
                late.start()
            late.wait_for_program("quorate")
            check_all(web_port)
            web_port = replace_web(web_port)
            early.put(f"kv/quorate/{trip}").good

            go_back(fleet, servers, [early, late])
            check_all(web_port)
            web_port = replace_web(web_port)
        same(early.get("kv/?keys").good, ["consul/0", "consul/1", "held", "quorate/0", "quorate/1"])


@needs_consul
def a_single_server_switches_and_its_client_follows_both_ways():
    with Fleet() as fleet:
        (server,) = fleet.start_consul_servers(1)
        client = fleet.client("client").join(server).start()
        fleet.wait_healthy()
        client.put("agent/service/register", {"Name": "web", "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}}).good
        session = client.session()
        same(client.put(f"kv/held?acquire={session}").good, True)

        # Consul writes at times even without clients, and the switch is then refused.
        def switches():
            prepare([server])
            server.restart()
            switched = server.preparing.wait(PATIENCE_SECONDS) == 0
            server.wait_for_program("quorate" if switched else "consul")
            return switched
        wait_for("the switch", switches)
        client.wait_for_program("quorate")
        same(client.get("kv/held").good[0]["Session"], session)
        same(healthy_instances(client, "web"), [("client", 80)])

        # While no server answers, the program that ran last runs again.
        server.stop()
        client.kill()
        client.start()
        wait_for("the agent", lambda: client.program() == "quorate")
        server.start().wait_for_program("quorate")

        client.put("agent/service/register", {"Name": "web", "Port": 81, "Check": {"TTL": "1h"}}).good
        client.put("agent/check/pass/service:web").good
        go_back(fleet, [server], [client])
        wait_for_instances(client, web=[("client", 81)])
        same(client.get("kv/held").good[0]["Session"], session)

        client.stop()
        assert "Graceful exit completed" in client.log_text()


@needs_consul
def a_slow_operator_switches_and_no_revoked_token_returns():
    with Fleet(secure=True) as fleet:
        servers = fleet.start_consul_servers(3)
        tokenless = fleet.client("tokenless", acl={"enabled": True, "default_policy": "deny"}).join(servers[0]).start()
        wait_for("Consul's ACLs", lambda: all(server.get("acl/policies").good for server in servers))
        tokens = [servers[0].put("acl/token", {"Policies": [{"Name": "global-management"}]}).good for _ in servers]
        leader, *followers = prepare(servers, [token["SecretID"] for token in tokens])
        revoked = tokens[servers.index(followers[0])]
        leader.delete(f"acl/token/{revoked['AccessorID']}").good

        leader.put("config", {"Kind": "service-defaults", "Name": "web", "Protocol": "http"}).good
        wait_for("the warning", lambda: all(server.last_advice().startswith("Not ready") for server in servers))
        leader.delete("config/service-defaults/web").good
        for server in servers:
            server.wait_until_prepared()

        followers[0].restart()
        wait_for_voters(leader, 2)  # Consul removes a server that has stopped.
        with writing(leader, "load"):
            followers[1].restart()
            finish_switch(servers, leader)
        same(leader.get("acl/tokens", token=revoked["SecretID"]).code, 403)
        same(len(leader.get("acl/tokens").good), 4)  # With the master token and the anonymous one.

        tokenless.wait_for_program("quorate")
        go_back(fleet, servers, [tokenless])


@needs_consul
def nothing_but_the_described_restart_switches():
    with Fleet() as fleet:
        servers = fleet.start_consul_servers(3)

        def check_consul_serves(key):
            for server in servers:
                server.wait_for_program("consul")
            same(servers[0].get(f"kv/{key}").code, 200)

        prepare(servers)
        servers[0].put("kv/before-the-reboot").good
        for server in servers:
            server.preparing.kill()
        for server in servers:
            server.preparing.wait()
            server.kill()
        for server in servers:
            server.start()
        check_consul_serves("before-the-reboot")

        leader, *followers = prepare(servers)
        leader.put("kv/before-the-wrong-order").good
        for server in (leader, *followers):
            server.kill(signal.SIGTERM)
        for server in servers:
            server.start()
        for server in servers:
            same(server.preparing.wait(PATIENCE_SECONDS), 1)
        check_consul_serves("before-the-wrong-order")


@needs_consul
def a_client_follows_only_a_finished_import_from_servers_that_it_trusts():
    with Fleet() as fleet:
        fleet.settings["encrypt"] = ENCRYPT
        (server,) = fleet.start_consul_servers(1)
        client = fleet.client("client").join(server).start()
        fleet.wait_healthy()
        snapshot = server.get("snapshot").body
        wait_for("the client to know its server", lambda: (client.data_dir / "consul-servers").read_bytes().count(server.ip.encode()) == 2)
        server.kill()

        def start_quorate(**settings):
            shutil.rmtree(server.data_dir)
            server.settings |= settings
            file = fleet.directory / "s1.json"
            file.write_text(json.dumps(json.loads(file.read_text()) | settings))
            with open(server.log, "ab") as log:
                server.process = subprocess.Popen([cluster.QUORATE, "consul", "agent", "-config-file", file], stdout=log, stderr=log)
            wait_for("Quorate", server.healthy)

        def check_client_stays():
            for _ in range(3):  # Each request waits for a server, and the client asks the servers meanwhile.
                assert client.get("kv/a").code >= 500
            same(client.program(), "consul")

        start_quorate(encrypt=ENCRYPT.replace("p", "q"))
        server.put("snapshot", snapshot).good
        check_client_stays()
        server.stop()

        start_quorate(encrypt=ENCRYPT)
        check_client_stays()
        server.put("snapshot", snapshot).good
        client.wait_for_program("quorate")


@needs_consul
def the_agent_refuses_a_server_of_consul():
    with Consul() as servers:
        before = checks_of(servers.members[0], "n1")
        done = quorate("agent", "--servers", addresses(servers), "--data-dir", servers.directory / "agent", "--node", "host",
                       "--listen", f"127.0.0.1:{free_ports(1)[0]}")
        assert done.returncode == 2 and "Consul's own" in done.stderr, done
        same(checks_of(servers.members[0], "n1"), before)
        same([node["Node"] for node in servers.members[0].get("catalog/nodes").good], ["n1"])


@needs_consul
def the_dry_run_objects_only_to_a_mesh_in_use_and_names_short_sessions():
    with Fleet() as fleet:
        fleet.settings["connect"] = {"enabled": True}
        (server,) = fleet.start_consul_servers(1)

        def dry_run():
            output = fleet.directory / "dry-run"
            output.write_text("")
            return server.spawn("consul", "agent", "-dry-run", log=output).wait(PATIENCE_SECONDS), output.read_text()

        short, long = server.session(TTL="10s"), server.session(TTL="10m")
        status, text = dry_run()
        assert status == 0 and short in text and long not in text, text

        server.put("agent/service/register", {"Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}).good
        wait_for("the proxy", lambda: server.get("catalog/service/web-sidecar-proxy").good)
        status, text = dry_run()
        assert status == 1 and "web-sidecar-proxy" in text and "QUORATE_ACCEPT_IGNORED=connect.enabled" in text, text


if __name__ == "__main__":
    run([a_single_server_switches_and_its_client_follows_both_ways, the_agent_refuses_a_server_of_consul,
         the_dry_run_objects_only_to_a_mesh_in_use_and_names_short_sessions],
        slow=[a_secure_fleet_switches_and_goes_back_twice, a_slow_operator_switches_and_no_revoked_token_returns,
              nothing_but_the_described_restart_switches,
              a_client_follows_only_a_finished_import_from_servers_that_it_trusts])
