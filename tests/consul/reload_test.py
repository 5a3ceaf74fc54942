#!/usr/bin/env python3
"""Tests what `consul reload` and SIGHUP apply, on servers and on clients."""
import http.client
import signal
import ssl

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import Quorate, quorate_only, run, same
from configured import Configured
from discovery import Agent, make_token, query, quorate, register

SECRET = "11111111-2222-3333-4444-555555555555"
ACL = {"enabled": True, "default_policy": "deny", "tokens": {"master": SECRET}}


def reload_applies_tokens_metadata_and_dns_settings():
    with Hosts() as hosts, Quorate(dns=True, flags=["--dns", "domain=example"]) as outside:
        hosts.token = SECRET
        register(outside.members[0], "far", "127.9.9.9")
        server = Configured(hosts).write("acl.json", acl={**ACL, "enable_token_persistence": True}, primary_datacenter="dc1").start()
        client = Configured(hosts, server).write("acl.json", acl=ACL, primary_datacenter="dc1").start()
        for agent in (server, client):
            for ttl in (5, 6):
                name = f"{agent.name}{ttl}"
                own = make_token(server, f"agent-{name}", f'node "{agent.name}" {{ policy = "write" }}')
                default = make_token(server, name, f'key "{name}" {{ policy = "write" }} service "{name}" {{ policy = "write" }} '
                                                   'node_prefix "" { policy = "read" }')
                same(agent.put(f"kv/{name}", token="").code, 403)
                agent.reload(acl={"tokens": {"agent": own, "default": default}}, node_meta={name: "x"}, service={"name": name},
                             dns_config={"node_ttl": f"{ttl}s"}, recursors=[outside.members[0].dns] * (ttl == 5))
                assert agent.put(f"kv/{name}", token="").good
                wait_for("the metadata", lambda: server.get(f"catalog/nodes?node-meta={name}:x").good)
                wait_for("the service", lambda: server.get(f"catalog/service/{name}").good)
                same(query(agent, "server.node.consul").answer[0].ttl, ttl)
                same(query(agent, "far.node.example").data, ["127.9.9.9"] * (ttl == 5))
                server.delete("acl/token/" + server.get("acl/token/self", token=own).good["AccessorID"]).good
            agent.put("agent/token/default", {"Token": SECRET}).good
            agent.reload(acl={"tokens": {"default": default}})
            same(agent.put("kv/other", token="").code, 200 if agent is server else 403)
        assert server.real or "acl.tokens.default has no effect" in server.log_text()


@quorate_only
def reload_names_what_needs_a_restart_and_fails_as_a_whole():
    with Hosts() as hosts:
        hosts.token = SECRET
        agent = Configured(hosts).write("acl.json", acl=ACL).write(pid_file="pid").start()
        good = {"acl": {"tokens": {"dns": SECRET, "config_file_service_registration": SECRET}}, "service": {"name": "web"}, "log_level": "debug",
                "watches": [{"type": "nodes", "args": ["echo", "marker"]}]}
        for bad in ({"nonsense": 1}, {"recursors": ["127.0.0.1:x"]}, {"watches": [{"type": "key", "handler": "true"}]}, {"encrypt": "x"},
                    {"check": {"name": "a", "args": ["true"], "interval": "1s"}, "enable_local_script_checks": True}):
            agent.write("z.json", **bad).write(**good)
            done = quorate("consul", "reload", f"-http-addr={agent.address}", f"-token={SECRET}")
            assert done.returncode == 1 and "nothing is reloaded" in done.stderr, done
            same((agent.get("agent/services").good.get("web"), query(agent, "server.node.consul").data), (None, []))
        assert "marker" not in agent.log_text()
        agent.write("z.json", domain="other", acl_default_policy="allow", http_config={"block_endpoints": ["/v1/kv"]}, enable_syslog=True)
        same(agent.put("agent/reload", token="").code, 403)
        agent.process.send_signal(signal.SIGHUP)
        wait_for("the debug log", lambda: "marker" in agent.log_text())
        wait_for("the DNS and registration tokens", lambda: query(agent, "web.service.consul").data)
        done = quorate("consul", "reload", f"-http-addr={agent.address}", f"-token={SECRET}")
        notices = [f"{name} has changed, and needs a restart" for name in ("acl_default_policy", "domain", "http_config.block_endpoints", "pid_file")]
        same((done.returncode, done.stderr.splitlines()), (0, notices))
        same([agent.log_text().count(text) for text in (*notices, "enable_syslog has no effect")], [2, 2, 2, 2, 1])
        same(agent.write("z.json").reload(pid_file="pid"), [])


def serves_https(port, ca, identity=None):
    context = ssl.create_default_context(cafile=ca.file)
    if identity:
        context.load_cert_chain(*identity)
    connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=PATIENCE_SECONDS)
    try:
        connection.request("GET", "/v1/status/leader")
        return connection.getresponse().status == 200
    except OSError:
        return False
    finally:
        connection.close()


@quorate_only
def reload_replaces_certificates_and_their_verification():
    with Hosts() as hosts:
        old, new = (Ca(hosts.directory / name, name) for name in ("old", "new"))
        identities = {ca: ca.issue("agent") for ca in (old, new)}

        def tls(ca, **more):
            return {"ca_path": ca.folder, "cert_file": identities[ca][0], "key_file": identities[ca][1], "verify_outgoing": True, **more}

        port, = free_ports(1)
        server = Configured(hosts).write("ports.json", ports={"https": port}).write(**tls(old)).start()
        client = Configured(hosts, server).write(**tls(old)).start()
        assert "mismatch" in server.write(**tls(new, key_file=identities[old][1])).put("agent/reload").text
        assert "verify_outgoing has changed, and needs a restart" in server.reload(**tls(old, verify_outgoing=False))
        assert serves_https(port, old)
        same(client.reload(**tls(new)), [])
        same(server.reload(**tls(new, verify_incoming=True)), [])
        same([serves_https(port, *way) for way in ((old, identities[old]), (new, None), (new, identities[new]))], [False, False, True])
        joiner = Configured(hosts, server).write(**tls(new), server=True, node_name="joiner")
        joiner.name = "joiner"
        joiner.start().kill()
        server.kill()  # The client must connect again, and finds only servers with the new certificate.
        joiner.launch()
        server.start()
        client.retry("PUT", "kv/a")


@quorate_only
def quorate_agent_reloads_its_token_files_and_watches():
    with Quorate(acl="deny") as servers:
        server, own, default, file = servers.members[0], *(servers.directory / name for name in ("own", "default", "a.hcl"))
        for path in (own, default):
            path.write_text(make_token(server, path.name, 'node "host" { policy = "write" }'))
        file.touch()
        with Agent(servers, "--token-file", own, "--default-token-file", default, "--config-file", file) as agent:
            default.write_text(servers.token)
            own.write_text("two words")
            same((agent.put("agent/reload").code, agent.put("kv/a", token="").code), (500, 403))
            own.write_text(servers.token)
            file.write_text('service { name = "web" } watches { type = "services" handler = "cat > seen" }')
            same((agent.put("agent/reload").code, agent.put("kv/a", token="").code), (200, 200))
            wait_for("the watch", lambda: "web" in (servers.directory / "seen").read_text())
            agent.put("agent/token/default", {"Token": "anonymous"}).good
            same((agent.put("agent/reload").code, agent.put("kv/a", token="").code), (200, 403))


if __name__ == "__main__":
    run([reload_names_what_needs_a_restart_and_fails_as_a_whole, quorate_agent_reloads_its_token_files_and_watches,
         reload_applies_tokens_metadata_and_dns_settings], slow=[reload_replaces_certificates_and_their_verification])
