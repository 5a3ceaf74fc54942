#!/usr/bin/env python3
"""Tests that `quorate agent` owns its node: its identity, anti-entropy, outages, and the files that it stores."""
import json
import os
import shutil
import signal
import subprocess

from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import Quorate, run, same
from discovery import Agent, CheckTarget, checks_of, make_token, quorate, register, token_file, wait_for_check

OFTEN = ("--sync-interval", "1s")
# The golden files name a target outside these networks, so the agent reports that and connects to nothing.
NO_TARGETS = ("--check-networks", "192.0.2.0/24")
OF_HOST = {"X-Quorate-Node": "host"}
ID = "11111111-2222-3333-4444-555555555555"


def node_of(server, name="host"):
    return server.get(f"catalog/node/{name}").good["Node"]


def in_catalog(server):
    return (server.get("catalog/node/host").good or {"Services": {}})["Services"]


def wait_for_services(server, *names):
    wait_for(f"the services {names}", lambda: sorted(in_catalog(server)) == sorted(names))


def compared(server):
    """Waits for a comparison that starts after this call, by giving the agent a service to delete."""
    register(server, "host", service={"Service": "stray"}, SkipNodeUpdate=True)
    wait_for("a comparison", lambda: "stray" not in in_catalog(server))


def nodes_have_distinct_stable_ids_and_tagged_addresses():
    with Quorate() as servers:
        server = servers.members[0]
        with Agent(servers, *OFTEN) as agent, Agent(servers, name="other"):
            node = node_of(server)
            assert len(node["ID"]) == 36 and node["ID"] != node_of(server, "other")["ID"]
            same(node["TaggedAddresses"], dict.fromkeys(("lan", "lan_ipv4", "wan", "wan_ipv4"), "127.0.0.1"))
            same(agent.get("agent/self").good["Config"]["NodeID"], node["ID"])
            register(server, "host", "10.0.0.9")
            wait_for("its own record", lambda: {**node_of(server), "ModifyIndex": node["ModifyIndex"]} == node)
        server.put("catalog/deregister", {"Node": "host"}).good
        with agent:
            same(node_of(server)["ID"], node["ID"])
        shutil.copytree(agent.data_dir, servers.directory / "clone")
        with Agent(servers, name="clone"):
            assert node_of(server, "clone")["ID"] != node_of(server)["ID"] == node["ID"]
        with Agent(servers, "--node-id", ID):
            wait_for("the configured id", lambda: node_of(server)["ID"] == ID)


def imported_node_keeps_its_id_and_its_services():
    with Quorate() as servers:
        server = servers.members[0]
        register(server, "host", service={"Service": "web"}, ID=ID, Checks=[
            {"CheckID": "serfHealth", "Status": "passing"}, {"CheckID": "up", "ServiceID": "web", "Status": "passing", "Type": "http"}])
        with Agent(servers, *OFTEN) as agent:
            wait_for("the agent", lambda: "adopted" in agent.log_text())
            compared(server)
            same((node_of(server)["ID"], node_of(server)["Address"], list(in_catalog(server))), (ID, "127.0.0.1", ["web"]))
            assert "no definition" in agent.log_text()
            server.put("catalog/deregister", {"Node": "host"}).good
            wait_for_check(server, "host", "up", "critical")
        (old := servers.directory / "old").mkdir()
        (old / "node-id").write_text(ID.replace("1", "9"))
        with Agent(servers, "--from-dir", old, name="other"):
            same(node_of(server, "other")["ID"], ID.replace("1", "9"))


def reinstalled_host_drops_old_services_but_a_live_host_keeps_its_name():
    with Quorate() as servers:
        server = servers.members[0]
        with Agent(servers) as agent:
            agent.put("agent/service/register", {"Name": "old"}).good
            node = node_of(server)
            with Agent(servers, "--advertise", "127.0.0.2", "--data-dir", servers.directory / "second") as second:
                wait_for("its complaint", lambda: "a live agent at 127.0.0.1 has the name host" in second.log_text())
                same((node_of(server), list(in_catalog(server))), (node, ["old"]))
        shutil.rmtree(agent.data_dir)
        with agent:
            wait_for_services(server)
            same(node_of(server)["ID"], node["ID"])


def agent_repairs_a_catalog_that_was_restored_from_a_backup():
    with Quorate() as servers, CheckTarget() as web, Agent(servers, *OFTEN) as agent:
        server = servers.members[0]
        agent.put("agent/service/register", {"Name": "dead"}).good
        agent.put("agent/service/register", {"Name": "moved", "Port": 1, "Check": {"TTL": "10m", "Status": "passing"}}).good
        backup = server.get("snapshot").body
        agent.put("agent/service/deregister/dead").good
        agent.put("agent/service/register", {"Name": "moved", "Port": 2}).good
        agent.put("agent/check/fail/service:moved?note=broken").good
        agent.put("agent/service/register", {
            "Name": "live", "Address": "10.0.0.7", "Tags": ["a"], "Meta": {"b": "c"}, "Weights": {"Passing": 3, "Warning": 0},
            "Checks": [{"HTTP": web.url, "Interval": "1s"}, {"TTL": "10m"}, {"AliasService": "moved"}]}).good
        agent.put("agent/check/warn/service:live:2?note=slow").good
        agent.put("agent/service/maintenance/live?enable=true&reason=a%26b").good
        services = agent.get("agent/services").good
        server.put("snapshot", backup).good
        wait_for("the services", lambda: server.get("agent/services", headers=OF_HOST).good == services)
        for name, status, output in (("moved", "critical", "broken"), ("live:1", "passing", "200 OK"), ("live:2", "warning", "slow")):
            wait_for_check(server, "host", f"service:{name}", status, output)
        wait_for_check(server, "host", "_service_maintenance:live", "critical")
        wait_for_check(server, "host", "service:live:3", "critical", "broken")
        same(checks_of(server, "host")["_service_maintenance:live"]["Notes"], "a&b")
        before = in_catalog(server), checks_of(server, "host")
        compared(server)
        same((in_catalog(server), checks_of(server, "host")), before)


def catalog_tags_win_only_with_tag_override():
    with Quorate() as servers, Agent(servers, *OFTEN) as agent:
        server = servers.members[0]
        for name, override in (("free", True), ("fixed", False)):
            agent.put("agent/service/register", {"Name": name, "Tags": ["own"], "EnableTagOverride": override}).good
            register(server, "host", service={"Service": name, "Tags": ["other"], "EnableTagOverride": override}, SkipNodeUpdate=True)
        compared(server)
        server.put("catalog/deregister", {"Node": "host"}).good
        wait_for_services(server, "free", "fixed")
        same({name: service["Tags"] for name, service in in_catalog(server).items()}, {"free": ["other"], "fixed": ["own"]})


def service_that_was_critical_for_too_long_is_not_restored():
    with Quorate(settings={"check_deregister_interval_min": "1s"}) as servers, Agent(servers, *OFTEN) as agent:
        agent.put("agent/service/register", {"Name": "web", "Check": {"TTL": "10m", "DeregisterCriticalServiceAfter": "1s"}}).good
        wait_for_services(servers.members[0])
        compared(servers.members[0])
        servers.members[0].kill()
        same(agent.get("agent/services").good, {})


def changes_without_a_quorum_survive_a_restart_and_are_synced():
    with Quorate(3) as servers, CheckTarget() as web:
        server = servers.members[0]
        with Agent(servers) as agent:
            agent.put("agent/service/register", {"Name": "old", "Check": {"TTL": "10m"}}).good
            for member in servers.members[1:]:
                member.kill()
            agent.put("agent/service/register", {"Name": "web", "Tags": ["a"], "Check": {"HTTP": web.url, "Interval": "1s"}}).good
            agent.put("agent/service/deregister/old").good
            same(agent.put("agent/check/register", {"Name": "x", "ServiceID": "old", "TTL": "1m"}).code, 500)
            same(agent.put("agent/service/register?fence=1", {"Name": "fenced"}).code, 500)
        server.kill()
        with agent.started():
            agent.put("agent/check/register", {"Name": "ttl", "TTL": "10m"}).good
            agent.put("agent/check/pass/ttl?note=fine").good
            same(list(agent.get("agent/services?filter=a+in+Tags").good), ["web"])
            wait_for("both to pass", lambda: [check["Status"] for check in agent.get("agent/checks").good.values()] == ["passing"] * 2)
            for member in servers.members:
                member.start()
            wait_for_services(server, "web")
            wait_for_check(server, "host", "service:web", "passing")
            wait_for_check(server, "host", "ttl", "passing", "fine")


def agent_that_never_reached_a_server_serves_but_accepts_nothing():
    with Quorate(start=False) as servers:
        (file := servers.directory / "web.json").write_text('{"service": {"name": "web"}}')
        with Agent(servers, "--config-file", file).started() as agent:
            same((agent.put("agent/service/register", {"Name": "x"}).code, agent.get("agent/services").code), (500, 500))
            wait_for_services(servers.members[0].start(), "web")


def outage_admits_only_verified_tokens_with_their_own_rights():
    with Quorate(acl="deny") as servers:
        server = servers.members[0]
        own, web, db, unseen, revoked = (make_token(server, f"p{i}", rules) for i, rules in enumerate((
            'node "host" { policy = "write" } service_prefix "" { policy = "write" }',
            'service_prefix "web" { policy = "write" } service "web-admin" { policy = "deny" }',
            *(f'service_prefix "{name}" {{ policy = "write" }}' for name in ("db", "web", "cache")))))
        with Agent(servers, "--token-file", token_file(servers, own), *OFTEN) as agent:
            for name, token in (("web", web), ("db", db), ("cache", revoked)):
                agent.put("agent/service/register", {"Name": name, "Check": {"TTL": "10m"}}, token=token).good
            server.kill()
            for token, path, body, code in (
                    (web, "service/register", {"Name": "web-2"}, 200), (unseen, "service/register", {"Name": "web-3"}, 500),
                    (web, "service/register", {"Name": "db-2"}, 403), (web, "service/register", {"Name": "web-admin"}, 403),
                    (web, "service/register", {"Name": "web", "ID": "DB"}, 403), (db, "service/deregister/web-2", None, 403),
                    (web, "service/register", {"Name": "web", "Check": {"CheckID": "service:db", "TTL": "1m"}}, 403),
                    (web, "check/register", {"Name": "x", "TTL": "1m"}, 403), (web, "check/deregister/service:db", None, 403),
                    (web, "check/register", {"Name": "x", "ServiceID": "db", "TTL": "1m"}, 403), (web, "check/pass/service:db", None, 403),
                    (web, "maintenance?enable=true", None, 403), (web, "service/maintenance/db?enable=true", None, 403),
                    (revoked, "service/register", {"Name": "cache-2"}, 200), (revoked, "service/deregister/cache", None, 200)):
                same((path, body, agent.put(f"agent/{path}", body, token=token).code), (path, body, code))
            same((sorted(agent.get("agent/services", token=web).good), list(agent.get("agent/checks", token=db).good)),
                 (["web", "web-2"], ["service:db"]))
            assert agent.put("agent/service/register", {"Name": "web"}, token="").code in (403, 500)

            address, server.address = server.address, f"127.0.0.1:{free_ports(1)[0]}"  # The agent cannot reach this one.
            wait_for("its return", server.start().healthy)
            server.delete("acl/token/" + server.get("acl/token/self", token=revoked).good["AccessorID"]).good
            server.kill()
            server.address = address
            wait_for_services(server.start(), "web", "web-2", "db", "cache")
            compared(server)
            same(sorted(in_catalog(server)), ["cache", "db", "web", "web-2"])
            assert "service cache-2: 403" in agent.log_text()
            assert "cache-2" in agent.get("agent/services").good
            same(agent.put("agent/service/deregister/cache-2", token=web).code, 403)  # The catalog does not have this service.
            assert not any(secret in agent.log_text() for secret in (own, web, db, revoked))


def changes_of_a_token_that_is_denied_after_an_outage_are_undone():
    with Quorate(acl="deny") as servers:
        server = servers.members[0]
        owner, revoked = (make_token(server, name, 'service "web" { policy = "write" }') for name in ("owner", "revoked"))
        with Agent(servers, "--token-file", token_file(servers, servers.token)) as agent:
            for token in (revoked, owner):
                agent.put("agent/service/register", {"Name": "web", "Port": 1, "Check": {"TTL": "10m"}}, token=token).good
            agent.put("agent/check/pass/service:web", token=owner).good
            server.delete("acl/token/" + server.get("acl/token/self", token=revoked).good["AccessorID"]).good
            server.kill()
            agent.put("agent/check/fail/service:web", token=revoked).good
            agent.put("agent/service/register", {"Name": "web", "Port": 2}, token=revoked).good
            wait_for("its return", server.start().healthy)
            wait_for("the denial", lambda: "service web: 403" in agent.log_text())
            wait_for("the former port", lambda: agent.get("agent/service/web").good["Port"] == 1)
            wait_for("the former status", lambda: agent.get("agent/checks").good["service:web"]["Status"] == "passing")
            same((in_catalog(server)["web"]["Port"], checks_of(server, "host")["service:web"]["Status"]), (1, "passing"))


def directory_of_format_1_adopts_the_entries_in_the_catalog():
    with Quorate() as servers:
        server = servers.members[0]
        register(server, "host", "127.0.0.1")
        for kind, body in (("check", {"ID": "serfHealth", "Name": "Serf Health Status", "TTL": "10m", "Status": "passing"}),
                           ("service", {"Name": "web", "Port": 80, "Checks": [{"TCP": "127.0.0.1:9", "Interval": "1s"}, {"TTL": "10m"}]}),
                           ("service", {"Name": "filed"})):
            server.put(f"agent/{kind}/register", body, headers=OF_HOST).good
        agent = Agent(servers, *NO_TARGETS, *OFTEN)
        agent.data_dir.mkdir()
        shutil.copy(ROOT / "tests/formats/agent-1.json", agent.data_dir / "agent.json")
        with agent:
            wait_for_services(server, "web")
            compared(server)
        server.put("catalog/deregister", {"Node": "host"}).good
        with agent:
            wait_for_check(server, "host", "service:web:1", "critical", "127.0.0.1")
            agent.put("agent/check/pass/service:web:2").good
            wait_for_check(server, "host", "service:web:2", "passing")
            same(in_catalog(server)["web"]["Port"], 80)


def format_2_is_read_with_or_without_checksums():
    for version, torn in ((2, '{"format":2,"entr'), ("2-crc", '{"format":2,\0\0\0\0"}\n')):
        with Quorate() as servers:
            server, agent, golden = servers.members[0], Agent(servers, *NO_TARGETS), ROOT / "tests/formats"
            agent.data_dir.mkdir()
            shutil.copy(golden / f"agent-{version}.json", agent.data_dir / "agent.json")
            with agent:
                same((agent.data_dir / "agent.json").read_text(), (golden / "agent-2-crc.json").read_text())
            (agent.data_dir / "agent.journal").write_text((golden / f"agent-{version}.journal").read_text() + torn)
            with agent:
                wait_for_services(server, "web", "db")
                wait_for_check(server, "host", "service:web:1", "critical", "127.0.0.1")
                same(node_of(server)["ID"], ID)
                same('"report":{"status":"warning","output":"c2xvdw=="' in (agent.data_dir / "agent.json").read_text(), version != 2)


def the_program_that_ran_last_decides_what_the_host_has():
    for golden, consul_ran_last, expected in (("crc", False, ["gone", "removed", "web"]), ("crc", True, ["db"]), ("mirrored", False, ["db"])):
        with Quorate() as servers:
            old = servers.directory / "old"
            agent = Agent(servers, "--from-dir", old, *NO_TARGETS)
            (old / "services").mkdir(parents=True)
            (old / "services/db").write_text(json.dumps({"Service": {"ID": "db", "Service": "db"}}))
            (old / "node-id").write_text(ID)
            agent.data_dir.mkdir()
            shutil.copy(ROOT / f"tests/formats/agent-2-{golden}.json", agent.data_dir / "agent.json")
            os.utime(agent.data_dir / "agent.json" if consul_ran_last else old / "node-id", (0, 0))

            with agent:
                wait_for_services(servers.members[0], *expected)
            same(sorted(json.loads(file.read_text())["Service"]["ID"] for file in (old / "services").iterdir()), expected)


def agent_without_consuls_files_believes_a_second_import():
    with Quorate() as servers:
        server, agent = servers.members[0], Agent(servers, *OFTEN)
        with agent:
            agent.put("agent/service/register", {"ID": "dead", "Name": "web"}).good
        server.put("catalog/deregister", {"Node": "host"}).good
        register(server, "host", service={"ID": "live", "Service": "web"}, Check={"CheckID": "serfHealth", "Status": "passing"})

        with agent:
            wait_for("the agent", lambda: "adopted" in agent.log_text())
            compared(server)
            same(list(in_catalog(server)), ["live"])


def directories_of_a_server_and_its_agent_at_level_12_are_opened():
    """Version 0.8.0 wrote them. The server has only its log: a restore in parts, a write, a failed restore, and the agent's join."""
    with Quorate(start=False, protocol="raft") as servers:
        server, agent = servers.members[0], Agent(servers, *OFTEN)
        subprocess.run(["tar", "-C", servers.directory, "-xJf", ROOT / "tests/formats/consul-level-12.tar.xz"], check=True)
        with agent.started():  # Without a server, the status can only come from agent.reports.
            same(agent.get("agent/checks").good["service:web"]["Output"], "slow")
            wait_for("the server", server.start().healthy)
            same(server.get("kv/?keys").good, ["a", "b", "c", "later"])
            for key in "abc":
                same(server.get(f"kv/{key}?raw").text, key * 500_000)
            compared(server)
            # The server has recognized the agent's secret, and has found nothing to rewrite.
            same({name: check["ModifyIndex"] for name, check in checks_of(server, "host").items()}, {"serfHealth": 10, "service:web": 12})


def flipped_bit_in_a_stored_file_stops_the_start():
    with Quorate(start=False) as servers:
        agent = Agent(servers, *NO_TARGETS)
        agent.data_dir.mkdir()
        files = {agent.data_dir / f"agent.{kind}": (ROOT / f"tests/formats/agent-2-crc.{kind}").read_bytes() for kind in ("json", "journal")}
        for file, content in files.items():
            version = content.index(b"2")
            for offset, bit in ((0, 1), (version, 1), (version, 2), (content.rindex(b"AAAA"), 2), (content.rindex(b"crc"), 32),
                                (content.index(b"\n"), 1), (-4, 1), (-2, 1), (-1, 1)):
                damaged = bytearray(content)
                damaged[offset] ^= bit
                for path, data in {**files, file: damaged}.items():
                    path.write_bytes(data)
                error = quorate(*agent.words).stderr
                assert f"{file}: the file is damaged" in error and f"delete {agent.data_dir}/agent.json" in error, (offset, error)
                same(file.read_bytes(), damaged)


def registration_appends_to_the_journal_until_it_outgrows_the_snapshot():
    with Quorate() as servers:
        with Agent(servers) as agent, agent.connect() as connection:
            snapshots = set()
            for i in range(100):
                connection.call("PUT", "agent/service/register", {"Name": f"s{i}", "Tags": ["x" * 2000]}).good
                snapshots.add(len(json.loads((agent.data_dir / "agent.json").read_text())["entries"]))
            assert 2 <= len(snapshots) <= 5, snapshots
            same((agent.data_dir / "agent.journal").stat().st_mode & 0o77, 0)
        servers.members[0].put("catalog/deregister", {"Node": "host"}).good
        with agent:
            wait_for_services(servers.members[0], *(f"s{i}" for i in range(100)))


def agent_leaves_only_on_the_signals_that_it_is_told_to():
    with Quorate() as servers:
        server = servers.members[0]
        for flags, number, leaves in (((), signal.SIGTERM, False), (("--leave-on-terminate",), signal.SIGINT, False),
                                      (("--leave-on-terminate",), signal.SIGTERM, True), (("--leave-on-interrupt",), signal.SIGINT, True)):
            with Agent(servers, *flags) as agent:
                if not flags:
                    agent.put("agent/service/register", {"Name": "web"}).good
                wait_for_services(server, "web")
                agent.process.send_signal(number)
                same((agent.process.wait(PATIENCE_SECONDS), server.get("catalog/node/host").good is None), (0, leaves))


def agent_of_a_server_owns_all_but_the_entries_of_its_member():
    with Hosts() as hosts:
        (file := hosts.directory / "web.json").write_text(json.dumps({"service": {"name": "web", "check": {"args": ["true"], "interval": "1s"}}}))
        host = hosts.server("host", bootstrap_expect=2, enable_local_script_checks=True).start("-config-file", file)
        wait_for("a registration before there is a cluster", lambda: host.put("agent/service/register", {"Name": "early"}).code == 200)
        other = hosts.server("other", bootstrap_expect=2).join(host).start()
        wait_for_services(other, "consul", "early", "web")
        wait_for_check(other, "host", "service:web", "passing")
        file.write_text('{"service": {"name": "db"}}')
        host.process.send_signal(signal.SIGHUP)
        wait_for_services(other, "consul", "early", "db")
        register(other, "host", service={"Service": "stray"}, SkipNodeUpdate=True)
        host.stop()
        wait_for_services(host.start("-config-file", file), "consul", "early", "db")
        serf = wait_for("its check", lambda: checks_of(host, "host"))["serfHealth"]
        same((serf["Status"], serf["Type"]), ("passing", ""))


if __name__ == "__main__":
    run([nodes_have_distinct_stable_ids_and_tagged_addresses, imported_node_keeps_its_id_and_its_services,
         reinstalled_host_drops_old_services_but_a_live_host_keeps_its_name, agent_repairs_a_catalog_that_was_restored_from_a_backup,
         agent_that_never_reached_a_server_serves_but_accepts_nothing, outage_admits_only_verified_tokens_with_their_own_rights,
         directory_of_format_1_adopts_the_entries_in_the_catalog, format_2_is_read_with_or_without_checksums,
         directories_of_a_server_and_its_agent_at_level_12_are_opened, flipped_bit_in_a_stored_file_stops_the_start,
         agent_leaves_only_on_the_signals_that_it_is_told_to, changes_of_a_token_that_is_denied_after_an_outage_are_undone,
         the_program_that_ran_last_decides_what_the_host_has, agent_without_consuls_files_believes_a_second_import],
        slow=[agent_of_a_server_owns_all_but_the_entries_of_its_member,
              catalog_tags_win_only_with_tag_override, service_that_was_critical_for_too_long_is_not_restored,
              changes_without_a_quorum_survive_a_restart_and_are_synced, registration_appends_to_the_journal_until_it_outgrows_the_snapshot])
