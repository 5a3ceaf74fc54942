#!/usr/bin/env python3
"""Tests what happens to the catalog when a member or an agent dies. src/server/consul/liveness/liveness_test.cc covers the timing rules.

Durations are checked only against lower bounds, so a busy machine cannot fail a test.
"""
import signal
import time
import uuid

from harness.cluster import free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.servers import Quorate, datacenter, run, same
from harness.spaces import SpacesCluster
from discovery import Agent, checks_of, query, register

QUICK = {"member_timeout": "1s"}
ENDS_SESSIONS = QUICK | {"end_sessions_of_dead_members": True}
ALIVE, FAILED = 1, 4


def add_instances(member, **addresses):
    for name, address in addresses.items():
        member.retry("PUT", "agent/service/register", {"ID": name, "Name": "web", "Address": address}).good


def passing(member):
    return sorted(instance["Service"]["ID"] for instance in member.get("health/service/web?passing").good)


def sessions(member):
    return {session["ID"] for session in member.retry("GET", "session/list").good}


def statuses(member):
    return {one["Name"]: (one["Tags"]["role"], one["Status"]) for one in member.get("agent/members").good}


def wait_until_known_as_running(member, *others):
    """A member that dies before it has recorded its start counts as stopped cleanly."""
    wait_for("the notes", lambda: all(f"running/{one.name}".encode() in member.get("quorate/import").body for one in (member, *others)))


def instances_on_a_dead_members_host_fail_and_its_sessions_stay():
    with Quorate(3, QUICK, acl="allow") as servers:
        other, dead, _ = servers.leader_first()
        add_instances(dead, plain="", own="127.0.0.1", far="127.0.0.9")
        add_instances(other, neighbour="127.0.0.1")
        session = dead.session()
        wait_until_known_as_running(other, dead)
        dead.kill()
        wait_for("two instances to fail", lambda: passing(other) == ["far", "neighbour"])
        same((sessions(other), other.metric("quorate_consul_members_failed")), ({session}, 1))
        dead.start()
        wait_for("all instances to pass", lambda: passing(other) == ["far", "neighbour", "own", "plain"])
        wait_for("its checks to go", lambda: list(checks_of(other, dead.name)) == ["serfHealth"])


def sessions_of_a_frozen_leader_end_with_their_lock_delay():
    with Quorate(3, ENDS_SESSIONS, dns=True) as servers:
        dead, other, _ = servers.leader_first()
        add_instances(dead, plain="")
        tied, untied, successor = dead.session(LockDelay="1m"), dead.session(Checks=[]), other.session(Checks=[])
        assert dead.retry("PUT", f"kv/lock?acquire={tied}").good
        same(len(query(dead, "web.service.consul").answer), 1)
        wait_until_known_as_running(other, dead)
        with dead.frozen():
            wait_for("the instance to fail", lambda: other.get("health/service/web?passing&stale").good == [])
            same(sessions(other), {untied, successor})
            same(query(other, "web.service.consul").answer, [])
            same(checks_of(other, dead.name)["serfHealth"]["Status"], "critical")
            assert "Session" not in other.retry("GET", "kv/lock").good[0] and not other.retry("PUT", f"kv/lock?acquire={successor}").good
            wait_for("its status", lambda: statuses(other)[dead.name] == ("consul", FAILED))
        wait_for("the instance to pass", lambda: passing(other) == ["plain"] and statuses(other)[dead.name] == ("consul", ALIVE))
        assert dead.session()


def a_cleanly_stopped_member_gets_the_longer_timeout():
    with Quorate(3, ENDS_SESSIONS | {"stopped_member_timeout": "4s"}) as servers:
        stopped, other, _ = servers.leader_first()
        add_instances(stopped, plain="", far="127.0.0.9")
        session = stopped.session()
        wait_until_known_as_running(stopped)
        same(sessions(other), {session})
        begun = time.monotonic()
        stopped.kill(signal.SIGTERM)
        wait_for("the instance to fail", lambda: passing(other) == ["far"])
        assert time.monotonic() - begun > 3.5 and not sessions(other)
        same(sum(member.metric("quorate_consul_member_sessions_ended_total") for member in servers.running()), 1)


def a_restart_of_the_whole_cluster_fails_nothing():
    with Quorate(3, ENDS_SESSIONS) as servers:
        *first, last = servers.members
        add_instances(last, plain="")
        session = last.session()
        wait_until_known_as_running(*servers.members)
        for member in servers.members:
            member.kill(signal.SIGTERM)
        for member in first:
            member.start()
        wait_for("a leader", first[0].healthy)
        time.sleep(4)
        same((passing(first[0]), sessions(first[0])), (["plain"], {session}))


def instances_in_a_space_fail_with_their_member_and_survive_a_clean_stop():
    port = free_ports(1)[0]

    def request(member, *words):
        with Connection(f"{member.host}:{port}") as connection:
            return connection.call(*words)

    def call(member, *words):
        return request(member, *words).good

    def healthy():
        return sorted(instance["Node"]["Node"] for instance in call(n1, "GET", "health/service/web?passing"))
    with SpacesCluster(3, flags=["--consul", "member_timeout=2s,end_sessions_of_dead_members=true"]) as cluster:
        n1, n2, n3 = cluster.members
        cluster.create("red", "--listen-consul", f":{port}")
        for member in cluster.members:
            wait_for("a registration", lambda: call(member, "PUT", "agent/service/register", {"Name": "web"}) is None)
        wait_for("a session", lambda: call(n3, "PUT", "session/create"))
        n2.kill(signal.SIGTERM)
        time.sleep(5)
        same(wait_for("an answer", healthy), ["n1", "n2", "n3"])
        n2.start()
        wait_for("it to record its start", lambda: b"running/n2" in request(n2, "GET", "quorate/import").body)
        n3.kill()
        wait_for("the instance to fail", lambda: healthy() == ["n1", "n2"])
        same(call(n1, "GET", "session/list"), [])
        n3.start()
        wait_for("the instance to pass", lambda: healthy() == ["n1", "n2", "n3"])
        call(n1, "PUT", "agent/check/register", {"Name": "idle", "TCP": n1.etcd, "Interval": "1s"})
        wait_for("the doctor", lambda: "1 Consul health check of space red cannot run" in cluster.quorate("doctor", check=False).stdout)


def a_dead_agent_is_listed_as_failed_and_then_reaped():
    with Quorate(settings={"reconnect_timeout": "2s"}) as servers:
        server = servers.members[0]
        register(server, "external", Check={"CheckID": "serfHealth", "Name": "by hand", "Status": "critical"})
        with Agent(servers, name="alive"), Agent(servers, name="dead") as dead:
            add_instances(dead, plain="")
            same(statuses(server), {"n1": ("consul", ALIVE), "alive": ("node", ALIVE), "dead": ("node", ALIVE)})
            dead.kill()
            begun = time.monotonic()
            server.put("agent/check/fail/serfHealth", headers={"X-Quorate-Node": "dead"}).good  # Instead of waiting for the TTL.
            assert statuses(server).get("dead") in (("node", FAILED), None)
            wait_for("the node to go", lambda: server.get("catalog/node/dead").good is None)
            assert time.monotonic() - begun > 1.9
            same([node["Node"] for node in server.get("catalog/nodes").good], ["alive", "external", "n1"])
            wait_for("the metrics", lambda: [server.metric(f"quorate_consul_agents{end}") for end in ("", "_failed", "_reaped_total")] == [1, 0, 1])


def a_members_node_has_a_stable_id_and_tagged_addresses():
    def node():
        return {key: value for key, value in server.get("catalog/node/n1").good["Node"].items() if key in ("ID", "TaggedAddresses")}
    with datacenter() as servers:
        server = servers.members[0]
        before = wait_for("its addresses", lambda: node()["TaggedAddresses"] and node())
        same(before["TaggedAddresses"], dict.fromkeys(("lan", "lan_ipv4", "wan", "wan_ipv4"), "127.0.0.1"))
        same(str(uuid.UUID(before["ID"])), server.get("agent/self").good["Config"]["NodeID"])
        server.kill()
        wait_for("its start", server.start().healthy)
        wait_for("the same node", lambda: node() == before)


if __name__ == "__main__":
    run([instances_on_a_dead_members_host_fail_and_its_sessions_stay, a_dead_agent_is_listed_as_failed_and_then_reaped,
         a_members_node_has_a_stable_id_and_tagged_addresses],
        slow=[sessions_of_a_frozen_leader_end_with_their_lock_delay, a_cleanly_stopped_member_gets_the_longer_timeout,
              a_restart_of_the_whole_cluster_fails_nothing, instances_in_a_space_fail_with_their_member_and_survive_a_clean_stop])
