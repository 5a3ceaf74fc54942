#!/usr/bin/env python3
"""Tests what an agent answers without servers, what its restart preserves, and what servers report about their quorum."""
import contextlib
import signal
import time

from harness.cluster import free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.hosts import Hosts
from harness.consul.servers import REAL, Quorate, quorate_only, run, same
from harness.spaces import SpacesCluster
from discovery import Agent, checks_of, make_token, quorate, register, wait_for_check

PROMETHEUS = {"telemetry": {"prometheus_retention_time": "1m", "disable_hostname": True}}
HEALTH = {"id/up": (200, "passing"), "id/slow": (429, "warning"), "id/down": (503, "critical"), "id/resting": (503, "maintenance"),
          "name/web": (429, "warning"), "name/db": (503, "critical"), "id/none": (404, '"ServiceId none not found"'),
          "name/none": (404, "ServiceName none Not Found"), "id/": (500 if REAL else 400, "Bad request: Missing serviceID")}
LOCAL = ["/", "agent/services", "agent/checks", "agent/service/up", "agent/service/up?hash=1", "event/list",
         *(f"agent/health/service/{path}" for path in HEALTH if path != "name/web")]  # Consul lists instances in random order.
CACHED = ["health/service/web", "health/connect/web", "catalog/service/web", "catalog/services", "catalog/datacenters", "query/q/execute"]


def client_of(hosts, server, **settings):
    client = hosts.client("c", **settings).join(server).start()
    wait_for("the client", client.healthy)
    return client


def metrics_of(host):
    lines = host.get("agent/metrics?format=prometheus").text.splitlines()
    return {line.rpartition(" ")[0]: float(line.rpartition(" ")[2]) for line in lines if line.startswith("consul_")}


def results_of(agent):
    checks = wait_for("the checks", lambda: agent.get("agent/checks").good)
    return {name: (check["Status"], check["Output"], check["Notes"]) for name, check in checks.items()}


@contextlib.contextmanager
def killed(server):
    server.kill()
    yield


def check_answers_during(outage, size=1):
    with Hosts(**PROMETHEUS) as hosts:
        servers = hosts.found(size)
        client = client_of(hosts, servers[0])
        for name, service, verb in (("up", "web", "pass"), ("slow", "web", "warn"), ("down", "db", "fail"), ("resting", "cache", None)):
            client.put("agent/service/register", {"ID": name, "Name": service, "Tags": ["a"], "Check": verb and {"TTL": "10m"}}).good
            client.put(f"agent/check/{verb}/service:{name}?note=x" if verb else f"agent/service/maintenance/{name}?enable=true").good
        wait_for_check(client, "c", "_service_maintenance:resting", "critical")
        client.call("POST", "query", {"Name": "q", "Service": {"Service": "web"}}).good
        for server in servers:
            wait_for("the query", lambda: server.get("query?stale").good)
        for state in ("MISS", "HIT"):
            same([client.get(f"{path}?cached").headers["x-cache"] for path in CACHED], [state] * len(CACHED))

        def answers():
            found = {path: client.get(f"agent/health/service/{path}?format=text") for path in HEALTH}
            same({path: (answer.code, answer.text) for path, answer in found.items()}, HEALTH)
            debug = client.get("agent/self").good["DebugConfig"]
            same((debug["DNSPort"], debug["DNSAddrs"], debug["GRPCPort"]), (hosts.ports["dns"], [f"tcp://{client.dns}", f"udp://{client.dns}"], -1))
            same(len(client.get("agent/members").good), size + 1)
            assert "Counters" in client.get("agent/metrics").good and metrics_of(client)["consul_client_rpc"] > 0
            assert "consul_autopilot_healthy" not in metrics_of(client)
            assert REAL or client.get("agent/version").good["HumanVersion"] == "1.8.7"
            return [(path, client.get(path)[::2]) for path in LOCAL + [f"{path}?cached" for path in CACHED[:-1]]]
        before = answers()
        with outage(servers[-1]):
            for verb, code in (("fail", 503), ("pass", 200)):
                client.put(f"agent/check/{verb}/service:up?note=x").good
                same(client.get("agent/health/service/id/up").code, code)
            for got, expected in zip(answers(), before):
                same(got, expected)
            for path in CACHED:
                headers = client.get(f"{path}?cached").headers
                same((path, headers["x-cache"], headers["age"].isdigit()), (path, "HIT", True))
            client.put("agent/service/register", {"Name": "proxy", "Check": {"AliasService": "slow"}}).good
            wait_for("the alias", lambda: client.get("agent/health/service/id/proxy").code == 429)


def agent_answers_while_its_server_is_dead():
    check_answers_during(killed)


def agent_answers_while_its_server_is_frozen():
    check_answers_during(lambda server: server.frozen())


def agent_answers_without_a_quorum():
    check_answers_during(killed, size=2)


def cache_control_limits_only_the_age_of_prepared_queries():
    with Hosts(**PROMETHEUS) as hosts:
        server, = hosts.found(1)
        client = client_of(hosts, server)
        client.call("POST", "query", {"Name": "q", "Service": {"Service": "web"}}).good
        paths = ("health/service/web?cached", "query/q/execute?cached")
        index = [client.get(path).index for path in paths][0]
        server.kill()
        wait_for("an older response", lambda: int(client.get(paths[1]).headers["age"]) >= 2)
        if_error = 500 if REAL else 200  # Consul 1.8.7 accepts stale-if-error, but returns the error.
        for control, codes in (("max-age=600", [200, 200]), ("max-age=1, stale-if-error=600", [200, if_error]), ("max-age=1", [200, 500]),
                               ("max-age=0", [200, 200]), ("must-revalidate", [200, 200]), ("max-age=x", [400, 400])):
            same((control, [client.get(path, headers={"Cache-Control": control}).code for path in paths]), (control, codes))
        for path in ("health/service/web", "health/service/db?cached", f"{paths[0]}&tag=a", f"{paths[0]}&index={index}"):
            same((path, client.get(path).code), (path, 500))
        assert REAL or metrics_of(client)["consul_client_rpc_failed"] > 0


@quorate_only
def cache_is_bounded_in_size_and_respects_a_bound_on_staleness():
    with Quorate() as servers, Agent(servers) as agent, agent.connect() as connection:
        server = servers.members[0]
        paths = [f"health/service/s{i}?cached" for i in range(1100)] + ["catalog/services?cached&max_stale=1s"]
        for path in paths:
            connection.call("GET", path).good
        register(server, "other", service={"Service": "s1099"})
        wait_for("the change", lambda: agent.get(paths[-2]).good)
        server.kill()
        same(([agent.get(paths[i]).code for i in (0, -3, -1)], len(agent.get(paths[-2]).good)), ([500, 200, 500], 1))
        wait_for("its return", server.start("--max-staleness", "consul=1s").healthy)
        wait_for("a bounded response", lambda: "cache-control" in agent.get(paths[-2]).headers)
        server.kill()
        same(agent.get(paths[-2]).code, 500)


@quorate_only
def outage_and_restart_bring_back_nothing_outdated():
    with Quorate() as servers:
        server = servers.members[0]
        with Agent(servers) as agent:
            agent.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
            agent.put("agent/check/pass/service:web").good
            same(len(agent.get("health/service/web?cached&passing").good), 1)
            before_power_cut = (agent.data_dir / "agent.reports").read_bytes()
            agent.put("agent/check/fail/service:web").good
            wait_for("the next refresh", lambda: server.metric("quorate_consul_blocked_queries") == 1)
            with server.frozen():
                same((agent.get("health/service/web?cached&passing").good, agent.call("OPTIONS", "agent/health/service/id/web").code), ([], 200))
        (agent.data_dir / "agent.reports").write_bytes(before_power_cut)
        with agent:
            same((agent.get("agent/health/service/id/web").code, checks_of(server, "host")["service:web"]["Status"]), (503, "critical"))


def tokens_keep_their_own_rights_without_servers():
    with Hosts(acl={"enabled": True, "default_policy": "deny", "tokens": {"master": "root", "agent": "root"}}) as hosts:
        hosts.token = "root"
        server, = hosts.found(1)
        client = client_of(hosts, server)
        web, operator, balancer = (wait_for("a token", lambda: make_token(server, f"p{i}", rules)) for i, rules in enumerate((
            'service "web" { policy = "read" } node "c" { policy = "read" }', 'agent "c" { policy = "write" }', 'service "web" { policy = "read" }')))
        client.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
        wait_for_check(server, "c", "service:web", "critical")
        paths = ("agent/health/service/id/web", "agent/health/service/name/web", "agent/metrics", "agent/self", "health/service/web?cached")

        def check_rights():
            same(client.get(paths[0], token=balancer).code, 503)  # This token never gets status 200.
            for token, codes, instances in ((web, [503, 503, 403, 403, 200], 1), (operator, [403, 403, 200, 200, 200], 0),
                                            ("", [403, 403, 403, 403, 200], 0)):
                same(([client.get(path, token=token).code for path in paths], len(client.get(paths[-1], token=token).good)), (codes, instances))
                same(client.put("agent/token/replication", {"Token": "x"}, token=token).code == 200, token == operator)
            assert {client.get(path, token="unknown").code for path in paths} <= {403, 500}
        check_rights()
        server.kill()
        check_rights()


def check_restart(number):
    with Hosts() as hosts:
        server, = hosts.found(1)
        client = client_of(hosts, server, checks=[{"name": "filed", "ttl": "10m"}, {"name": "failed", "ttl": "10m", "status": "passing"}])
        client.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
        for name, ttl in (("initial", "10m"), ("short", "200ms"), ("late", "10m")):
            client.put("agent/check/register", {"Name": name, "TTL": ttl, "Status": "passing"}).good
        for path in ("check/pass/service:web?note=fine", "check/pass/filed", "check/fail/failed", "maintenance?enable=true",
                     "service/maintenance/web?enable=true&reason=why"):
            client.put(f"agent/{path}").good
        server.kill()
        client.put("agent/check/warn/late?note=slow").good
        client.put("agent/check/pass/short").good
        before = results_of(client)
        client.kill(number)
        time.sleep(1.2 if REAL else 0.2)  # Consul stores an expiry in whole seconds.
        after = results_of(client.start())
        for name in ("initial", "short"):
            same((name, after.pop(name)[0]), (name, "critical"))
            del before[name]
        same(after, before)
        server.start()
        wait_for_check(server, "c", "late", "warning", "slow")
        same(checks_of(server, "c")["service:web"]["Status"], "passing")


def crash_preserves_ttl_results_and_maintenance_mode():
    check_restart(signal.SIGKILL)


def clean_restart_preserves_ttl_results_and_maintenance_mode():
    check_restart(signal.SIGTERM)


def client_that_has_left_returns_with_its_ttl_results_and_tokens():
    with Hosts(acl={"enabled": True, "default_policy": "deny", "enable_token_persistence": True,
                    "tokens": {"master": "root", "agent": "root"}}) as hosts:
        hosts.token = "root"
        server, = hosts.found(1)
        client = client_of(hosts, server)
        client.put("agent/token/default", {"Token": "root"}).good
        client.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
        client.put("agent/check/pass/service:web?note=fine").good
        wait_for_check(server, "c", "service:web", "passing")
        client.stop()
        wait_for("it to leave", lambda: "serfHealth" not in checks_of(server, "c"))
        wait_for_check(client.start(), "c", "service:web", "passing", "fine")
        wait_for("its default token", lambda: client.get("agent/health/service/id/web", token="").good)


def registering_again_does_not_revive_an_expired_check():
    with Hosts() as hosts:
        server, = hosts.found(1)
        server.put("agent/service/register", {"Name": "web", "Check": {"TTL": "100ms"}}).good
        server.put("agent/check/pass/service:web?note=x").good
        wait_for("the expiry", lambda: server.get("agent/health/service/id/web").code == 503)
        server.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
        same(server.get("agent/health/service/id/web").json["Checks"][0]["Output"], "TTL expired (last output before timeout follows): x")


def metrics_show_the_loss_of_a_server():
    with Hosts(**PROMETHEUS, autopilot={"cleanup_dead_servers": False}) as hosts:
        servers = hosts.found(3)
        leader = wait_for("a leader", lambda: [one for one in servers if one.get("agent/self").good["Stats"]["consul"]["leader"] == "true"])[0]
        leader.put("kv/a", "x").good
        leader.put("txn", [{"KV": {"Verb": "delete", "Key": "a"}}]).good

        def autopilot():
            return [metrics_of(leader).get(f"consul_autopilot_{name}") for name in ("healthy", "failure_tolerance")]
        wait_for("a healthy cluster", lambda: autopilot() == [1, 1])
        for name in ("raft_state_leader", "raft_state_candidate", "raft_apply", "raft_commitTime_count", "kvs_apply_count", "txn_apply_count"):
            wait_for(name, lambda: metrics_of(leader)[f"consul_{name}"] > 0)
        assert "consul_raft_apply" in leader.get("agent/metrics", headers={"Accept": "application/openmetrics-text; version=0.0.1"}).text
        with next(one for one in servers if one is not leader).frozen():
            wait_for("an unhealthy cluster", lambda: autopilot() == [0, 0])
            wait_for("a late contact", lambda: metrics_of(leader)['consul_raft_leader_lastContact{quantile="0.99"}'] > 200)
            wait_for("the same in JSON", lambda: any(sample["Name"] == "consul.raft.leader.lastContact" and sample["Max"] > 200
                                                     for sample in leader.get("agent/metrics").good["Samples"]))


def voter_counts(get):
    return {len(get("status/peers").json), len(get("operator/autopilot/state").json["Voters"]),
            int(get("agent/self").json["Stats"]["raft"]["num_peers"]) + 1,
            *(sum(one["Voter"] for one in get(f"operator/{path}").json["Servers"]) for path in ("raft/configuration", "autopilot/health"))}


@quorate_only
def server_is_no_voter_before_consensus_counts_it():
    with Quorate(dns=True) as servers:
        server = servers.members[0]
        added = quorate("member", "add", "new", "--peer-urls", f"http://127.0.0.1:{free_ports(1)[0]}", "--endpoints", server.etcd)
        assert added.returncode == 0, added.stderr
        server.put("kv/a", "x").good  # The first server is still a majority alone.
        same(voter_counts(server.get), {1})
        state = server.get("operator/autopilot/state").good
        same((state["Healthy"], sorted(one["Status"] for one in state["Servers"].values())), (False, ["leader", "non-voter"]))
        same([metrics_of(server)[f"consul_{name}"] for name in ("autopilot_healthy", "server_isLeader")], [0, 1])
        same(server.get("agent/self").good["DebugConfig"]["DNSAddrs"], [f"tcp://{server.dns}", f"udp://{server.dns}"])


@quorate_only
def rollout_that_trusts_the_peers_keeps_its_quorum():
    with Hosts() as hosts:
        first, second = hosts.found(2)
        hosts.server("third").join(first).start()
        wait_for("three peers", lambda: len(first.get("status/peers").good) == 3)
        second.kill()
        assert first.retry("PUT", "kv/a", "x").good


@quorate_only
def space_reports_its_own_voters():
    with SpacesCluster(3) as cluster:
        port = free_ports(1)[0]
        cluster.create("red", "--listen-consul", f":{port}")

        def get(path):
            with Connection(f"{cluster.members[0].host}:{port}") as connection:
                return connection.call("GET", path)
        wait_for("three voters", lambda: voter_counts(get) == {3})
        wait_for("its metrics", lambda: "consul_autopilot_failure_tolerance 1" in get("agent/metrics?format=prometheus").text)


if __name__ == "__main__":
    run([agent_answers_while_its_server_is_dead, tokens_keep_their_own_rights_without_servers, crash_preserves_ttl_results_and_maintenance_mode,
         server_is_no_voter_before_consensus_counts_it],
        slow=[agent_answers_while_its_server_is_frozen, agent_answers_without_a_quorum, cache_control_limits_only_the_age_of_prepared_queries,
              cache_is_bounded_in_size_and_respects_a_bound_on_staleness, clean_restart_preserves_ttl_results_and_maintenance_mode,
              client_that_has_left_returns_with_its_ttl_results_and_tokens, registering_again_does_not_revive_an_expired_check,
              metrics_show_the_loss_of_a_server, rollout_that_trusts_the_peers_keeps_its_quorum, space_reports_its_own_voters,
              outage_and_restart_bring_back_nothing_outdated])
