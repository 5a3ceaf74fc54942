#!/usr/bin/env python3
"""Tests the settings and routes that a datacenter depends on after a switch from Consul, and the checks around it."""
import contextlib
import json
import os
import socketserver
import ssl
import subprocess
import threading

from harness import cluster
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from configured import Configured
from discovery import LOOPBACK, Agent, CheckTarget, make_token, query, quorate, register, wait_for_check
from import_test import import_command

SECRET = "11111111-2222-3333-4444-555555555555"
RECOVERY = "99999999-2222-3333-4444-555555555555"
ACL = {"enabled": True, "default_policy": "deny", "tokens": {"master": SECRET, "agent": SECRET}}
NODE_ID = "0a0a0a0a-1111-2222-3333-444444444444"


def findings(endpoints, check):
    done = quorate("doctor", "--json", "--endpoints", endpoints)
    return json.dumps([finding for finding in json.loads(done.stdout)["findings"] if finding["check"] == check])


def mutual_tls(ca):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca.file)
    context.load_cert_chain(*ca.issue("service"))
    context.verify_mode = ssl.CERT_REQUIRED
    return context


def checks_use_the_agents_certificate_if_asked():
    with Hosts() as hosts:
        ca = Ca(hosts.directory, "ca")
        certificate, key = ca.issue("agent")
        with CheckTarget(tls=mutual_tls(ca)) as target:
            server = Configured(hosts).start()
            client = Configured(hosts, server)
            checks = [{"name": "https", "http": f"https://{target.address}/", "interval": "1s"},
                      {"name": "tcp", "tcp": target.address, "tcp_use_tls": True, "interval": "1s"}]
            client.write("checks.json", checks=checks, ca_file=ca.file, cert_file=certificate, key_file=key).start()
            for name in ("https", "tcp"):
                wait_for_check(server, "client", name, "critical", "certificate")
            client.reload(enable_agent_tls_for_checks=True)
            for name in ("https", "tcp"):
                wait_for_check(server, "client", name, "passing")


class AnswerDatagram(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(b"x")


@contextlib.contextmanager
def udp_target():
    """Answers every datagram, and yields its address."""
    with socketserver.UDPServer(("127.0.0.1", 0), AnswerDatagram) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def udp_and_tls_checks_follow_their_targets():
    with Quorate(flags=LOOPBACK) as servers, Agent(servers) as agent, udp_target() as answering:
        untrusted = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        untrusted.load_cert_chain(*Ca(servers.directory, "ca").issue("service"))
        with CheckTarget(tls=untrusted) as secure, CheckTarget() as plain:
            cases = {"answering": ({"UDP": answering}, "passing", "UDP"),
                     "closed": ({"UDP": f"127.0.0.1:{free_ports(1)[0]}"}, "critical", "refused"),
                     "unverified": ({"TCP": secure.address, "TCPUseTLS": True, "TLSSkipVerify": True}, "passing", "TLS"),
                     "untrusted": ({"TCP": secure.address, "TCPUseTLS": True}, "critical", "certificate"),
                     "plain": ({"TCP": plain.address, "TCPUseTLS": True, "TLSSkipVerify": True}, "critical", "TLS")}
            for runner in (servers.members[0], agent):
                for name, (fields, _, _) in cases.items():
                    runner.put("agent/check/register", {"Name": name, "Interval": "1s", "Timeout": "2s", **fields}).good
            for runner in (servers.members[0], agent):
                for name, (_, status, message) in cases.items():
                    wait_for_check(servers.members[0], runner.name, name, status, message)


def without_servers_the_down_policy_the_cache_and_the_recovery_token_apply():
    with Hosts() as hosts:
        hosts.token = SECRET
        server = Configured(hosts).write("acl.json", acl=ACL).start()
        token = make_token(server, "web", 'service "web" { policy = "write" } node_prefix "" { policy = "read" }')
        register(server, "db", "127.9.9.9")

        def start_client(name, acl, **settings):
            tokens = {"agent": SECRET, "default": token, "agent_recovery": RECOVERY}
            client = Configured(hosts, server).write("1.json", node_name=name, acl={**ACL, "tokens": tokens, **acl}, **settings)
            client.name = name
            client.start()
            client.put("agent/service/register", {"Name": "web"}, token=token).good
            same(query(client, "db.node.consul").data, ["127.9.9.9"])
            return client

        lenient = start_client("lenient", {}, dns_config={"use_cache": True})
        strict = start_client("strict", {"down_policy": "deny", "token_ttl": "1s"})
        server.kill()

        wait_for("the denial", lambda: strict.put("agent/service/register", {"Name": "web"}, token=token).code >= 400)
        same(lenient.put("agent/service/register", {"Name": "web", "Port": 1}, token=token).code, 200)
        same(query(lenient, "db.node.consul").data, ["127.9.9.9"])
        same(query(strict, "db.node.consul").data, [])

        same(strict.get("agent/self", token=RECOVERY).good["Config"]["NodeName"], "strict")
        for request in (("agent/token/default", {"Token": SECRET}), ("agent/reload",)):
            assert strict.put(*request, token=token).code >= 400
            same(strict.put(*request, token=RECOVERY).code, 200)
        assert strict.put("agent/service/register", {"Name": "other"}, token=RECOVERY).code >= 400

        server.start()
        wait_for("the servers", lambda: strict.get("kv/a").code == 404)
        same(strict.put("kv/a", token=RECOVERY).code, 403)
        same(strict.get("agent/self", token=RECOVERY).code, 200)


def changed_files_are_reloaded_if_asked():
    with Hosts() as hosts:
        server = Configured(hosts).write("1.json", auto_reload_config=True).start()
        client = Configured(hosts, server).write("1.json", auto_reload_config=True).start()
        for agent in (server, client):
            agent.write(nonsense=1)
        for agent in (server, client):
            wait_for("the error", lambda: "nonsense" in agent.log_text())
            agent.write(service={"name": agent.name + "-web"})
        for agent in (server, client):
            wait_for("the service", lambda: server.get(f"catalog/service/{agent.name}-web").good)


def ignored_settings_that_matter_fail_the_dry_run_and_are_findings():
    def dry_run(command, accepted=""):
        return subprocess.run([cluster.QUORATE, *command], env={**os.environ, "QUORATE_ACCEPT_IGNORED": accepted},
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS, cwd=hosts.directory)

    def consul(**settings):
        file = hosts.directory / f"{next(iter(settings))}.json"
        file.write_text(json.dumps({"data_dir": "data", "bind_addr": "127.0.0.1", "ports": {"http": free_ports(1)[0]}, **settings}))
        return ["consul", "agent", "-dry-run", "-config-file", file]

    def zookeeper(line):
        file = hosts.directory / f"{line.partition('=')[0]}.cfg"
        file.write_text(f"dataDir={hosts.directory}/zk\nclientPort=2181\n{line}\n")
        return ["serve", "--dry-run", "--zoo-cfg", file]

    with Hosts() as hosts:
        for command, name in ((consul(connect={"enabled": True}), None),
                              (consul(service={"name": "web", "connect": {"sidecar_service": {}}}), "sidecar_service"),
                              (consul(dns_config={"allow_stale": False}), "dns_config.allow_stale"),
                              (consul(acl={"enabled": True, "down_policy": "allow"}), "acl.down_policy"),
                              (consul(config_entries={"bootstrap": [{"kind": "proxy-defaults"}]}), "config_entries"),
                              (consul(enable_syslog=False), None),
                              (consul(retry_join_wan=[], limits={"rpc_rate": -1}, config_entries={"bootstrap": []}), None),
                              (consul(performance={"raft_multiplier": 1}), None),
                              (zookeeper("connection_throttle_tokens=10"), "connection_throttle_tokens"),
                              (zookeeper("preAllocSize=1024"), None)):
            done = dry_run(command)
            same((name, done.returncode, done.stderr if done.returncode > 1 else ""), (name, 1 if name else 0, ""))
            if name:
                assert f"QUORATE_ACCEPT_IGNORED={name}" in done.stdout, done
                same(dry_run(command, accepted=name).returncode, 0)

    with Hosts() as hosts:
        server = Configured(hosts).write(peering={"enabled": True}).start()
        Configured(hosts, server).write(enable_syslog=True).start()

        def has_both():
            report = quorate("doctor", "--data-dir", server.folder / "data").stdout
            return "peering.enabled" in report and "enable_syslog" in report
        wait_for("the doctor to name both settings", has_both)


def the_reported_version_is_a_setting():
    done = subprocess.run([cluster.QUORATE, "consul", "--version"], env={"QUORATE_CONSUL_VERSION": "1.19.2"},
                          capture_output=True, text=True, check=True)
    same(done.stdout.splitlines()[0], "Consul v1.19.2")
    with Quorate(settings={"version": "1.19.2"}) as servers:
        same(servers.members[0].get("agent/self").good["Config"]["Version"], "1.19.2")


def unknown_fields_are_refused_on_every_route():
    service = {"Service": "web", "Port": 80}
    requests = [("PUT", "catalog/register", {"Node": "db", "Address": "10.0.0.1", "Service": service}),
                ("PUT", "catalog/deregister", {"Node": "other"}),
                ("PUT", "agent/service/register", {"Name": "web"}),
                ("PUT", "agent/check/register", {"Name": "ttl", "TTL": "1h"}),
                ("PUT", "agent/check/update/ttl", {"Status": "passing"}),
                ("PUT", "session/create", {"Name": "s"}),
                ("POST", "query", {"Name": "q", "Service": {"Service": "web"}}),
                ("PUT", "acl/policy", {"Name": "p"}),
                ("PUT", "acl/role", {"Name": "r"}),
                ("PUT", "acl/token", {"Description": "t"})]
    with Quorate(acl="deny") as servers:
        server = servers.members[0]
        for method, path, body in requests:
            refused = server.call(method, path, {**body, "Prot": 1})
            assert refused.code >= 400 and 'unknown field "Prot"' in refused.text, (path, refused.text)
            server.call(method, path, {**body, "Namespace": ""}).good

        for path, body in (("txn", [{"Service": {"Verb": "set", "Node": "db", "Address": "10.0.0.2", "Service": service}}]),
                           ("txn", [{"Session": {"Verb": "delete"}}]),
                           ("catalog/register", {"Node": "db", "Address": "10.0.0.1", "Service": {**service, "Check": {"TTL": "1h"}}})):
            refused = server.call("PUT", path, body)
            assert refused.code == 400 and "unknown field" in refused.text, (body, refused.text)

        for wrong in ({"Prot": 80}, {"Ports": [{"Name": "http", "Prot": 80, "Default": True}]}, {"SocketPath": "/run/web.sock"}):
            entry = {"Service": "wrong", **wrong}
            for path, body in (("catalog/register", {"Node": "db", "Address": "10.0.0.1", "Service": entry}),
                               ("txn", [{"Service": {"Verb": "set", "Node": "db", "Service": entry}}]),
                               ("agent/service/register", {"Name": "wrong", **wrong})):
                assert server.put(path, body).code >= 400, (path, wrong)
        same(server.get("catalog/service/wrong").good, [])


def transfer_leader_moves_the_leader():
    with Quorate(3, acl="deny") as servers:
        first, *others = servers.leader_first()
        same(others[0].call("POST", "operator/raft/transfer-leader", token="").code, 403)
        ids = {one["Node"]: one["ID"] for one in first.get("operator/raft/configuration").good["Servers"]}
        same(others[0].call("POST", f"operator/raft/transfer-leader?id={ids[others[1].name]}").good, {"Success": True})
        wait_for("the chosen leader", others[1].leads)

        command = ["consul", "operator", "raft", "transfer-leader", f"-http-addr={others[1].address}", f"-token={servers.token}"]
        same(quorate(*command).stdout, "Success\n")
        wait_for("another leader", lambda: first.leads() or others[0].leads())
        assert "was not found" in quorate(*command, "-id=none").stderr


def a_live_host_keeps_its_node_id():
    with Hosts() as hosts:
        (server,) = hosts.found(1)
        holder = hosts.client("holder", node_id=NODE_ID, service={"name": "web"}).join(server).start()
        index = wait_for("the service", lambda: server.get("catalog/service/web").good)[0]["CreateIndex"]
        hosts.client("clone", node_id=NODE_ID, service={"name": "web"}).join(server).start().wait_for_log(NODE_ID)
        wait_for("the doctor", lambda: "cannot join, because holder" in quorate("doctor", "--data-dir", server.data_dir).stdout)
        same([(one["Node"], one["CreateIndex"]) for one in server.get("catalog/service/web").good], [("holder", index)])

        holder.put("agent/leave").good
        wait_for("the clone", lambda: [one["Node"] for one in server.get("catalog/service/web").good] == ["clone"])


@needs_consul
def the_doctor_lists_the_hosts_that_wait_for_an_agent():
    with Consul() as old, Quorate() as new:
        check = {"CheckID": "serfHealth", "Name": "Serf Health Status", "Status": "passing"}
        register(old.members[0], "host", "127.0.0.1", Check=check)
        same(quorate(*import_command(old, new, "--once")).returncode, 0)
        wait_for("the finding", lambda: '"host"' in findings(new.endpoints, "agents"))
        with Agent(new):
            wait_for("the finding to end", lambda: '"host"' not in findings(new.endpoints, "agents"))


if __name__ == "__main__":
    run([checks_use_the_agents_certificate_if_asked, udp_and_tls_checks_follow_their_targets,
         without_servers_the_down_policy_the_cache_and_the_recovery_token_apply, changed_files_are_reloaded_if_asked,
         ignored_settings_that_matter_fail_the_dry_run_and_are_findings, the_reported_version_is_a_setting,
         unknown_fields_are_refused_on_every_route, transfer_leader_moves_the_leader, a_live_host_keeps_its_node_id,
         the_doctor_lists_the_hosts_that_wait_for_an_agent])
