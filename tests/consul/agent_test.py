#!/usr/bin/env python3
"""Tests `quorate agent` in front of servers that run no health checks themselves."""
import json
import pathlib
import signal
import tempfile

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul.servers import Quorate, run, same
from discovery import Agent, CheckTarget, checks_of, make_token, quorate, token_file, wait_for_check


def services_of(agent):
    return sorted(agent.get("agent/services").good)


def agent_serves_its_own_node_and_forwards_other_requests():
    with Quorate() as servers, Agent(servers, "--node-meta", "rack=7") as agent:
        server = servers.members[0]
        same(agent.get("agent/self", headers={"X-Quorate-Node": "n1"}).good["Config"]["NodeName"], "host")
        agent.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m"}}).good
        agent.put("agent/check/pass/service:web").good
        node = server.get("health/service/web?passing").good[0]["Node"]
        same((node["Node"], node["Address"], node["Meta"]), ("host", "127.0.0.1", {"consul-network-segment": "", "rack": "7"}))
        same((services_of(agent), services_of(server)), (["web"], []))
        assert agent.put("kv/a%20b", bytes(range(256)) * 2000).good
        for request in (("GET", "kv/a%20b?raw"), ("GET", "kv/none"), ("POST", "status/leader"), ("PUT", "agent/service/register", "{")):
            same(agent.call(*request), server.call(*request))
        with agent.connect() as waiting, agent.connect() as leaving:
            for connection in (waiting, leaving):
                connection.send("GET", f"kv/later?raw&index={server.get('kv/later').index}")
            leaving.close()
            agent.put("kv/later", "now").good
            same(waiting.receive().text, "now")
        agent.put("agent/leave").good
        same((agent.process.wait(PATIENCE_SECONDS), server.get("catalog/node/host").good), (0, None))
        assert "name of a member" in quorate(*agent.words, "--node", "n1").stderr


def local_checks_and_sessions_outlive_a_restart():
    with Quorate() as servers, CheckTarget() as web:
        server = servers.members[0]
        with Agent(servers) as agent:
            for name in ("web", "gone", "elsewhere"):
                agent.put("agent/service/register", {"Name": name, "Check": {"HTTP": web.url, "Interval": "1s"}}).good
            agent.put("agent/service/deregister/gone").good
            wait_for_check(server, "host", "service:web", "passing", "200 OK")
            session = agent.put("session/create").good["ID"]
            assert "agent.lock" in quorate(*agent.words).stderr
            agent.stop()
        server.put("catalog/deregister", {"Node": "host", "ServiceID": "elsewhere"}).good
        web.answers["/"] = 429
        state_file = agent.data_dir / "agent.json"
        with agent:
            wait_for_check(server, "host", "service:web", "warning")
            wait_for_check(server, "host", "service:elsewhere", "warning")
            same((services_of(agent), agent.get(f"session/info/{session}").good[0]["Node"]), (["elsewhere", "web"], "host"))
        state_file.write_text("{")
        assert str(state_file) in quorate(*agent.words).stderr
        state_file.unlink()
        with agent:
            same(services_of(agent), [])


def frozen_agent_loses_its_locks_and_fails_its_services():
    with Quorate() as servers:
        server = servers.members[0]
        with Agent(servers) as agent:
            agent.put("agent/service/register", {"Name": "web"}).good
            assert agent.put("kv/lock?acquire=" + agent.put("session/create").good["ID"]).good
        with Agent(servers, "--ttl", "1s") as agent:
            wait_for("the short TTL", lambda: agent.log_text().count("registered as") == 2)
            with agent.frozen():
                wait_for("the lock to be free", lambda: "Session" not in server.get("kv/lock").good[0])
                wait_for("its service to fail", lambda: not server.get("health/service/web?passing").good)
            wait_for("its service to be back", lambda: server.get("health/service/web?passing").good)
            server.put("catalog/deregister", {"Node": "host"}).good
            wait_for_check(server, "host", "serfHealth", "passing")


def agent_registers_reloads_and_removes_definitions_from_files():
    with Quorate() as servers, CheckTarget() as web:
        (folder := servers.directory / "consul.d").mkdir()
        tcp = {"tcp": web.address, "interval": "1s"}
        (folder / "a.json").write_text(json.dumps({"check": {"name": "apart", "service_id": "web", "ttl": "1m"}}))
        (folder / "web.json").write_text(json.dumps({"services": [{"name": "web", "checks": [{"id": "port", **tcp}, tcp]}, {"name": "old"}]}))
        with Agent(servers, "--config-dir", folder) as agent:
            wait_for_check(agent, "host", "port", "passing")
            agent.put("agent/service/register", {"Name": "by-api"}).good
            (folder / "web.json").write_text('{"service": {"name": "web",}}')
            assert "web.json:1" in agent.put("agent/reload").text
            same(services_of(agent), ["by-api", "old", "web"])
            (folder / "web.json").write_text('{"service": {"name": "web"}}')
            agent.process.send_signal(signal.SIGHUP)
            wait_for("the reload", lambda: "reloaded the config files" in agent.log_text())
            same((services_of(agent), sorted(checks_of(agent, "host"))), (["by-api", "web"], ["apart", "serfHealth"]))
        with Agent(servers) as agent:
            wait_for("what is in no file to go", lambda: services_of(agent) == ["by-api"])


def agent_validates_hand_written_config_files():
    with tempfile.TemporaryDirectory() as folder:
        for text, status, message in (
                (b'\xef\xbb\xbf{\r\n"Service": {"Name": "a", "token": "t"},\r\n"service": [{"name": "b"}]}\r\n', 0, "service a\nservice b\n"),
                (b'{"datacenter": "dc1", "checks": null}', 0, '"datacenter" is ignored'),
                ('{"service": {}}'.encode("utf-16"), 2, "UTF-16"), (b"", 0, ""), (b"[]", 2, "write it like"),
                (b'{"service": {\n"name": "a"\n"port": 1}}', 2, "a.json:2: no JSON"),
                (b'{"services": [{"name": "a"},\n{"name": "a"}]}', 2, "a.json:2: "), (b'{"service": {"name": "a", "prot": 1}}', 2, "prot"),
                (b'{"service": {"name": "a", "checks": [1], "check": {"id": 5}}}', 2, "a.json:1: "),
                (b'{"check": {"name": "a", "args": ["true"], "interval": "1s"}}', 2, "cript")):
            pathlib.Path(folder, "a.json").write_bytes(text)
            done = quorate("agent", "--validate", "--config-dir", folder)
            assert done.returncode == status and message in done.stdout + done.stderr, (text, done)


def agent_clients_do_not_get_the_rights_of_the_agent_token():
    with Quorate(acl="deny") as servers, CheckTarget() as web:
        own, default, service = (make_token(servers.members[0], kind, f'{kind} "{name}" {{ policy = "write" }}')
                                 for kind, name in (("node", "host"), ("key", "open"), ("service", "web")))
        with Agent(servers, "--token-file", token_file(servers, own), "--default-token-file", token_file(servers, default)) as agent:
            assert agent.put("kv/open", token="").good
            same(agent.put("agent/leave", token="").code, 403)
            same(agent.put("agent/check/register", {"Name": "no", "HTTP": f"{web.url}/no", "Interval": "1s"}, token="").code, 403)
            agent.put(f"agent/service/register?token={service}", {"Name": "web", "Check": {"HTTP": web.url, "Interval": "1s"}}, token="").good
            wait_for_check(agent, "host", "service:web", "passing")
            assert not web.calls["/no"] and not any(secret in agent.log_text() for secret in (own, default, service))
            same((agent.data_dir / "agent.json").stat().st_mode & 0o77, 0)


def rejected_definition_does_not_stop_other_checks_from_expiring():
    with Quorate() as servers:
        (file := servers.directory / "checks.json").write_text(json.dumps({"checks": [
            {"name": "early", "service_id": "late", "ttl": "1m"}, {"name": "silent", "status": "passing", "ttl": "2s"}]}))
        with Agent(servers, "--config-file", file) as agent:
            wait_for_check(agent, "host", "silent", "critical", "TTL expired")
            wait_for("its complaint", lambda: "checks.json: check early" in agent.log_text())
            agent.put("agent/service/register", {"Name": "late"}).good
            wait_for_check(agent, "host", "early", "critical")


def agent_connects_to_servers_over_tls():
    with Quorate(start=False) as servers:
        ca = Ca(servers.directory, "ca")
        certificate, key = ca.issue("both")
        servers.members[0].start("--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file)
        with Agent(servers, "--cacert", ca.file, "--cert", certificate, "--key", key) as agent:
            for value in (b"small", bytes(500_000)):
                assert agent.put("kv/a", value).good
                same(agent.get("kv/a?raw").body, value)


def agent_skips_unreachable_servers_without_losing_a_write():
    with Quorate() as servers, Quorate(2, start=False) as absent:
        with Agent(servers, "--servers", ",".join(member.address for member in absent.members)) as agent:
            server = servers.members[0]
            server.kill()
            same(agent.get("kv/a").code, 500)
            wait_for("its return", server.start().healthy)
            assert agent.put("kv/a?cas=0", "once").good


def agent_locks_and_blocking_queries_survive_any_server_failure():
    with Quorate(3) as servers, Agent(servers) as agent:
        session = agent.put("session/create").good["ID"]
        assert agent.put(f"kv/lock?acquire={session}").good
        for member, other in zip(servers.members, servers.members[1:] + servers.members):
            with agent.connect() as waiting:
                waiting.send("GET", f"kv/{member.name}?stale&raw&index=1")
                agent.get("status/peers")
                with member.frozen():
                    wait_for("a write", lambda: other.put(f"kv/{member.name}", "news").good)
                    same(waiting.receive().text, "news")
            member.kill()
            same(wait_for("a read", lambda: agent.get("kv/lock").good)[0]["Session"], session)
            wait_for("its return", member.start().healthy)


if __name__ == "__main__":
    run([agent_serves_its_own_node_and_forwards_other_requests, local_checks_and_sessions_outlive_a_restart,
         frozen_agent_loses_its_locks_and_fails_its_services,
         agent_registers_reloads_and_removes_definitions_from_files, agent_validates_hand_written_config_files,
         agent_clients_do_not_get_the_rights_of_the_agent_token,
         agent_connects_to_servers_over_tls, agent_skips_unreachable_servers_without_losing_a_write],
        slow=[rejected_definition_does_not_stop_other_checks_from_expiring, agent_locks_and_blocking_queries_survive_any_server_failure])
