#!/usr/bin/env python3
"""Tests that a host's liveness rests on its agent's own identity, and how agents find the servers.

src/frontend/consul/routes/liveness_routes_test.cc has the table of who may claim a name.
"""
import base64
import shutil
import signal
import time

from harness.certificates import Ca
from harness.cluster import free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.hosts import Hosts
from harness.consul.servers import Quorate, run, same
from harness.spaces import SpacesCluster
from discovery import Agent, checks_of, make_token, register, wait_for_check

KEY, OTHER_KEY = (base64.b64encode(bytes([byte]) * 32).decode() for byte in (1, 2))
ROOT = "11111111-2222-3333-4444-555555555555"
DENY = {"enabled": True, "default_policy": "deny"}
SILENT = "Agent not live or unreachable"


def found_with_acls(hosts, size=1):
    hosts.token = ROOT
    return hosts.found(size, acl={**DENY, "tokens": {"initial_management": ROOT}})


def hosts_of(server, service="web"):
    return sorted(instance["Node"]["Node"] for instance in server.get(f"health/service/{service}?passing").good)


def revoke(server, secret):
    assert server.delete("acl/token/" + server.get("acl/token/self", token=secret).good["AccessorID"]).good


def serf_index(server, node):
    return wait_for("its check", lambda: checks_of(server, node))["serfHealth"]["ModifyIndex"]


def agents_without_a_valid_token_join_and_own_their_nodes():
    with Hosts(encrypt=KEY, acl=DENY) as hosts:
        server, = found_with_acls(hosts)
        service = make_token(server, "web", 'service "web" { policy = "write" }')
        bare = hosts.client("bare", node_meta={"rack": "7"}, service={"name": "web", "token": service}).join(server).start()
        stale = hosts.client("stale", acl={**DENY, "tokens": {"agent": "deleted"}}).join(server).start()
        for host in (stale, server):
            wait_for("a registration", lambda: host.put("agent/service/register", {"Name": "web"}, token=service).good is None)
        wait_for("the services", lambda: hosts_of(server) == ["bare", "s1", "stale"])
        assert not server.get("catalog/node/bare").good["Node"]["Meta"]

        # The agent's clients gain nothing, even with its secret.
        secret = {"X-Quorate-Secret": (bare.data_dir / "agent/node-secret").read_text()}
        for request in (("PUT", "catalog/deregister", {"Node": "bare"}), ("GET", "internal/agent/records"),
                        ("PUT", "agent/leave"), ("PUT", f"agent/join/{stale.ip}"), ("PUT", "agent/service/register", {"Name": "db"})):
            same((request, bare.call(*request, token="", headers=secret).code), (request, 403))
        assert "only an agent" in bare.put("internal/agent/join", {}, token="", headers=secret).text

        for host in (stale, server):
            register(server, host.name, service={"Service": "stray"}, SkipNodeUpdate=True)
            host.put("agent/token/agent", {"Token": "also deleted"}).good  # This starts a comparison with the catalog.
        wait_for("the agents to delete what they do not own", lambda: hosts_of(server, "stray") == [])
        bare.put("agent/token/agent", {"Token": make_token(server, "node", 'node "bare" { policy = "write" }')}).good
        wait_for("its metadata", lambda: "rack" in (server.get("catalog/node/bare").good["Node"]["Meta"] or {}))
        stale.stop()
        same(server.get("catalog/node/stale").good, None)


def agents_join_through_any_other_agent():
    with Hosts(encrypt=KEY) as hosts:
        server, first, second, by_hand, invited = hosts.server("s", bootstrap_expect=1), *map(hosts.client, ("a", "b", "c", "d"))
        stranger = hosts.client("stranger", encrypt=OTHER_KEY).join(first).start()
        for host in (server, first.join(server), second.join(first), by_hand, invited):
            host.start()
        for host, target in ((by_hand, second.lan), (server, invited.ip)):
            wait_for("the join", lambda: host.put(f"agent/join/{target}").good is None)
        for host in (second, by_hand, invited):
            wait_for(host.name, host.healthy)
        assert "Failed to join" in stranger.put(f"agent/join/{first.ip}").text
        same([member["Name"] for member in server.get("agent/members").good], ["s", "a", "b", "c", "d"])


def servers_found_a_cluster_through_a_client_and_by_join():
    with Hosts() as hosts:
        client = hosts.client("c").start()
        a, b = (hosts.server(name, bootstrap_expect=3).join(client).start() for name in "ab")
        last = hosts.server("last", bootstrap_expect=3).start()
        wait_for("the join", lambda: last.put(f"agent/join/{a.ip}").good is None)
        client.wait_for_servers(a, b, last)
        newcomers = [hosts.server(name, bootstrap_expect=2) for name in "xy"]
        for server in newcomers:
            server.join(client, *newcomers).start()
        newcomers[0].wait_for_servers(a, b, last, *newcomers)
        other = hosts.server("other", bootstrap_expect=1).start()
        wait_for("another cluster", other.healthy)
        assert "another cluster" in client.put(f"agent/join/{other.ip}").text


def agent_without_a_token_adopts_its_node_and_fails_the_checks_that_it_cannot_run():
    with Hosts(acl=DENY) as hosts:
        server, = found_with_acls(hosts)
        register(server, "host", service={"Service": "web"}, ID=ROOT, Checks=[
            {"CheckID": "serfHealth", "Status": "passing"}, {"CheckID": "up", "ServiceID": "web", "Status": "passing", "Type": "http"}])
        hosts.client("host", node_id=ROOT).join(server).start()
        wait_for_check(server, "host", "up", "critical", "no definition")


def host_outlives_its_token_and_each_server():
    with Hosts(encrypt=KEY, acl=DENY) as hosts:
        servers = found_with_acls(hosts, 3)
        token = make_token(servers[0], "nodes", 'node_prefix "" { policy = "write" }')
        living, dying = (hosts.client(name, acl={**DENY, "tokens": {"agent": token}}).join(*servers).start() for name in ("living", "dying"))
        hosts.wait_healthy()
        session, before = living.session(), serf_index(living, "living")
        revoke(servers[0], token)
        dying.kill()
        wait_for_check(servers[0], "dying", "serfHealth", "critical", SILENT)
        for server in servers:
            with server.frozen():
                time.sleep(12)
            wait_for("its return", server.healthy)
        living.kill()
        wait_for("its restart", living.start().healthy)
        same((serf_index(living, "living"), living.get(f"session/info/{session}").good[0]["Node"]), (before, "living"))
        wait_for("the failed host to return", dying.start().healthy)


def name_is_protected_while_its_agent_lives_and_then_free():
    with Hosts(encrypt=KEY, acl=DENY) as hosts:
        server, = found_with_acls(hosts)
        holder = hosts.client("host").join(server).start()
        wait_for("its start", holder.healthy)
        holder.put("agent/service/register", {"Name": "web"}).good
        node = server.get("catalog/node/host").good["Node"]
        rival = hosts.client("rival", node_name="host", node_id=node["ID"], advertise_addr=holder.ip).join(server).start()
        rival.wait_for_log("a live agent")
        wait_for("it to leave", lambda: rival.put("agent/leave").good is None)
        same((server.get("catalog/node/host").good["Node"], hosts_of(server)), (node, ["host"]))
        holder.kill()
        shutil.rmtree(holder.data_dir)
        holder.move().start()
        wait_for("the new address", lambda: server.get("catalog/node/host").good["Node"]["Address"] == holder.ip)
        assert holder.healthy() and hosts_of(server) == []


def every_service_of_a_dead_or_stopped_server_fails():
    with Hosts(service={"name": "web", "address": "192.0.2.1"}) as hosts:
        first, _, third = hosts.found(3)
        for how in (signal.SIGKILL, signal.SIGTERM):
            wait_for("all instances", lambda: hosts_of(first) == ["s1", "s2", "s3"])
            third.kill(how)
            wait_for("its instance to fail", lambda: hosts_of(first) == ["s1", "s2"])
            third.start()


def member_admits_an_agent_by_its_certificate_unless_it_requires_auth():
    for flags, name, admitted in (([], "host", True), ([], "client.dc1.consul", True), ([], "app", False), (["--require-auth"], "host", False)):
        with Quorate(acl="deny", start=False) as servers:
            ca, peer_ca = Ca(servers.directory, "ca"), Ca(servers.directory, "peer-ca")
            (certificate, key), (own, own_key), (peer, peer_key) = ca.issue("server"), ca.issue(name), peer_ca.issue("peer")
            servers.members[0].start("--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file, "--client-cert-auth", *flags,
                                     "--peer-cert-file", peer, "--peer-key-file", peer_key, "--peer-trusted-ca-file", peer_ca.file)
            with Agent(servers, "--cacert", ca.file, "--cert", own, "--key", own_key).started() as agent:
                wait_for("the decision", lambda: ("registered as" if admitted else "cannot be registered: 403") in agent.log_text())


def leader_without_a_consul_port_fails_a_dead_agent():
    with Quorate(3, start=False) as servers:
        serving, *others = servers.members
        for member in others:
            super(type(member), member).start()
        wait_for("a leader", lambda: any(member.leads() for member in others))
        wait_for("the port", serving.start().healthy)
        with Agent(servers, "--ttl", "3s"):
            time.sleep(4)
        wait_for_check(serving, "host", "serfHealth", "critical", SILENT)


def agents_of_a_space_are_monitored():
    def statuses():
        with Connection(f"{cluster.members[0].host}:{port}") as connection:
            return {check["Node"]: check["Output"] for check in connection.call("GET", "health/state/critical").good}
    port = free_ports(1)[0]
    with SpacesCluster(3) as cluster:
        cluster.create("red", "--listen-consul", f":{port}")
        cluster.token = cluster.acl = None
        for member in cluster.members:
            member.address = f"{member.host}:{port}"
        with Agent(cluster, "--ttl", "5s", name="a"), Agent(cluster, "--ttl", "5s", name="b"), Agent(cluster, "--ttl", "5s", name="c") as dead:
            time.sleep(15)  # The space quiesces.
            same(statuses(), {})
            dead.kill()
            same(wait_for("the failure", statuses), {"c": SILENT})


if __name__ == "__main__":
    run([agents_without_a_valid_token_join_and_own_their_nodes, agents_join_through_any_other_agent,
         agent_without_a_token_adopts_its_node_and_fails_the_checks_that_it_cannot_run],
        slow=[servers_found_a_cluster_through_a_client_and_by_join, host_outlives_its_token_and_each_server,
              name_is_protected_while_its_agent_lives_and_then_free, every_service_of_a_dead_or_stopped_server_fails,
              member_admits_an_agent_by_its_certificate_unless_it_requires_auth, leader_without_a_consul_port_fails_a_dead_agent,
              agents_of_a_space_are_monitored])
