#!/usr/bin/env python3
"""Tests the DNS and HTTPS ports of `quorate agent`, its script checks, and the output that it shows."""
import concurrent.futures
import json
import pathlib
import socket
import subprocess

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul import dns_wire
from harness.consul.hosts import Hosts
from harness.consul.servers import Quorate, run, same
from configured import Configured
from discovery import Agent, CheckTarget, checks_of, make_token, port_of, query, quorate, register, register_many, token_file, wait_for_check


def with_dns(servers, *flags, **options):
    agent = Agent(servers, *flags, **options)
    agent.words += ["--listen-dns", agent.dns]
    return agent


def agent_answers_dns_with_its_own_settings():
    with Quorate() as servers, with_dns(servers, "--dns", "domain=corp", "--dns", "service_ttl=7s,only_passing=true") as agent:
        server = servers.members[0]
        agent.put("agent/service/register", {"Name": "web", "Port": 80}).good
        server.register("other", "web", "warning", Address="10.0.0.2")
        many = register_many(server, "many", 100)
        for tcp in (False, True):
            same(query(agent, "Web.service.corp", tcp=tcp).answer, [("Web.service.corp.", "A", 7, "127.0.0.1")])
            same(query(agent, "web.service.corp", "SRV", tcp=tcp).data, ["1 1 80 host.node.dc1.corp."])
            same([query(agent, name, tcp=tcp).code for name in ("no.service.corp", "web.service.consul")], ["NXDOMAIN", "REFUSED"])
        same((query(agent, "many.service.corp").truncated, query(agent, "many.service.corp", tcp=True).data), (True, many))
        same(query(agent, "corp", "AXFR").code, "NOTIMP")
        for settings, code in (("token_file=" + str(servers.directory / "none"), 200), ("udp_bytes=1", 400)):
            same(server.put(f"internal/agent/dns?client=::1&settings={settings}", dns_wire.question("consul")).code, code)
        server.kill()
        same([query(agent, "web.service.corp", tcp=tcp).code for tcp in (False, True)], ["SERVFAIL"] * 2)


def agent_dns_shows_only_what_its_dns_or_default_token_may_read():
    with Quorate(acl="deny") as servers:
        server = servers.members[0]
        own, default, dns = (token_file(servers, token) for token in (servers.token, *(
            make_token(server, name, f'node_prefix "" {{ policy = "read" }} service "{name}" {{ policy = "read" }}') for name in "ab")))
        for name in "ab":
            server.register("other", name)
        for flags, visible in (((), ""), (("--default-token-file", default), "a"),
                               (("--default-token-file", default, "--dns", f"token_file={dns}"), "b")):
            with with_dns(servers, "--token-file", own, *flags) as agent:
                same("".join(name for name in "ab" if query(agent, f"{name}.service.consul").data), visible)


def agent_sends_other_names_to_its_recursors():
    with Quorate() as servers, Quorate(dns=True, flags=["--dns", "domain=example"]) as outside, Quorate(dns=True) as refusing:
        register(outside.members[0], "far", "10.9.9.9")
        register(servers.members[0], "near", "10.0.0.5", {"Service": "db", "Address": "far.node.example"})
        with with_dns(servers, "--recursor", refusing.members[0].dns, "--recursor", outside.members[0].dns) as agent:
            for tcp in (False, True):
                same(query(agent, "far.node.example", tcp=tcp).data, ["10.9.9.9"])
                same(query(agent, "db.service.consul", tcp=tcp, edns=1232).answer,
                     [("db.service.consul.", "CNAME", 0, "far.node.example."), ("far.node.example.", "A", 0, "10.9.9.9")])
                same([query(agent, name, tcp=tcp).code for name in ("no.node.example", "elsewhere.test")], ["NXDOMAIN", "SERVFAIL"])
            assert query(agent, "near.node.consul").bytes[3] & 0x80, "recursion is available"
        with with_dns(servers, "--recursor", outside.members[0].dns) as agent:
            same([query(agent, f"{name}.10.in-addr.arpa", "PTR").data for name in ("5.0.0", "9.9.9")],
                 [["near.node.dc1.consul."], ["far.node.dc1.example."]])


def fake_recursor():
    link = socket.socket(type=socket.SOCK_DGRAM)
    link.settimeout(PATIENCE_SECONDS)
    link.bind(("127.0.0.1", 0))
    return link


def recursor_timeout_says_how_long_the_agent_waits():
    """An agent with the default timeout serves as the clock: it is asked later, and gives up while the patient one still waits."""
    with Hosts() as hosts, fake_recursor() as slow, concurrent.futures.ThreadPoolExecutor() as pool:
        recursors = [f"127.0.0.1:{slow.getsockname()[1]}"]
        patient = Configured(hosts).write(recursors=recursors, dns_config={"recursor_timeout": "10m", "a_record_limit": 1}).start()
        default = Configured(hosts, patient).write(recursors=recursors).start()
        waiting = pool.submit(query, patient, "far.example")
        message, sender = slow.recvfrom(512)
        same(query(default, "far.example").code, "SERVFAIL")
        slow.sendto(message[:2] + b"\x81\x83" + message[4:], sender)
        same(waiting.result().code, "NXDOMAIN")

        register_many(patient, "web", 2)
        same(len(query(patient, "web.service.consul").answer), 1)
        assert "no effect" not in "".join(line for line in patient.log_text().splitlines() if "dns_config" in line)


def recursor_strategy_chooses_the_first_recursor():
    with Quorate(dns=True, flags=["--dns", "domain=example"]) as first, Quorate(dns=True, flags=["--dns", "domain=example"]) as second:
        flags = []
        for number, servers in enumerate((first, second), 1):
            register(servers.members[0], "far", f"10.0.0.{number}")
            flags += ["--recursor", servers.members[0].dns]
        for strategy, expected in (("sequential", {"10.0.0.1"}), ("random", {"10.0.0.1", "10.0.0.2"})):
            with with_dns(first, *flags, "--dns", f"recursor_strategy={strategy}") as agent:
                same({query(agent, "far.node.example").data[0] for _ in range(40)}, expected)


def agent_limits_dns_amplification():
    with Quorate() as servers, with_dns(servers, "--dns", "trusted=192.0.2.0/24,rate=512") as agent:
        register_many(servers.members[0], "many", 200)
        replies = [query(agent, "many.service.consul", edns=8192) for _ in range(20)]
        assert replies[0].answer and any(reply.truncated and not reply.answer for reply in replies)
        same(len(dns_wire.query(port_of(agent.dns), "many.service.consul", tcp=True).answer), 200)


def agent_serves_https_and_verifies_clients():
    with Quorate() as servers:
        ca, address = Ca(servers.directory, "ca"), f"127.0.0.1:{free_ports(1)[0]}"
        certificate, key = ca.issue("both")
        with Agent(servers, "--listen-https", address, "--https-cert", certificate, "--https-key", key, "--https-client-ca", ca.file) as agent:
            def curl(*words):
                return subprocess.run(["curl", "-sf", "--noproxy", "*", "--cacert", ca.file, f"https://{address}/v1/kv/a?raw", *words],
                                      capture_output=True, text=True, timeout=PATIENCE_SECONDS).stdout
            for version in ("--http1.1", "--http2"):
                identity = (version, "--cert", certificate, "--key", key)
                same((curl(*identity, "-XPUT", "-d", version), curl(*identity), curl(version)), ("true", version, ""))
            assert "needs a certificate" in quorate(*Agent(servers, "--listen-https", agent.dns, name="bare").words).stderr


def agent_shows_the_latest_output_without_writing_it():
    with Quorate() as servers, CheckTarget() as web, Agent(servers) as agent:
        agent.put("agent/check/register", {"Name": "up", "HTTP": web.url, "Interval": "1s"}).good
        wait_for_check(agent, "host", "up", "passing", "call 1")
        stored = checks_of(agent, "host")["up"]
        wait_for("a later output", lambda: agent.get("agent/checks?pretty").good["up"]["Output"] != stored["Output"])
        same(checks_of(agent, "host")["up"], stored)


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def agent_runs_scripts_from_its_files_and_no_others():
    with Quorate() as servers:
        server, pid_file, marker = servers.members[0], servers.directory / "pid", servers.directory / "ran"
        scripts = {"pass": "echo out; echo err >&2", "warn": "exit 1", "fail": "echo bad; exit 2", "killed": "echo bye; kill -9 $$",
                   "long": "seq 100000", "slow": f"sleep 600 & echo $! >> {pid_file}; echo begun; wait"}
        checks = [{"id": name, "args": ["sh", "-c", text], "interval": "10m", **({"timeout": "1s"} if name == "slow" else {})}
                  for name, text in scripts.items()]
        (file := servers.directory / "web.json").write_text(json.dumps({"service": {"name": "web", "checks": [
            *checks, {"id": "absent", "args": [str(marker)], "interval": "10m"}]}}))
        assert "--enable-local-script-checks" in quorate(*Agent(servers, "--config-file", file).words).stderr
        with Agent(servers, "--config-file", file, "--enable-local-script-checks") as agent:
            for name, status, output in (("pass", "passing", "out\nerr\n"), ("warn", "warning", ""), ("fail", "critical", "bad"),
                                         ("killed", "critical", "bye"), ("absent", "critical", "No such file"),
                                         ("slow", "critical", "Timed out (1s) running check")):
                wait_for_check(server, "host", name, status, output)
            output = wait_for_check(server, "host", "long", "passing", "Captured")
            assert output.endswith("99999\n100000\n") and len(output) <= 4096
            same(checks_of(server, "host")["pass"]["Type"], "script")
            wait_for("the end of the process group", lambda: not any(map(is_running, pid_file.read_text().split())))
            touch = {"Name": "x", "Args": ["touch", str(marker)], "Interval": "1s"}
            disguised = {"Name": "x", "HTTP": "http://127.0.0.1", "Header": {":argument": touch["Args"]}, "Interval": "1s"}
            for path, body in (("check/register", touch), ("check/register?local-scripts", touch), ("check/register", disguised),
                               ("service/register?local-scripts", {"Name": "x", "Check": touch})):
                same(agent.put(f"agent/{path}", body).code, 400)
            same(server.put("agent/check/register?local-scripts", touch).code, 400)
        server.put("agent/check/register?local-scripts", {**touch, "Status": "passing"}, headers={"X-Quorate-Node": "host"}).good
        (agent.data_dir / "agent.json").write_text('{"format":1,"checks":[],"files":[]}')
        (agent.data_dir / "agent.journal").unlink()
        with Agent(servers, "--enable-local-script-checks"):
            wait_for_check(server, "host", "x", "critical", "no definition")
        assert not marker.exists()


if __name__ == "__main__":
    run([agent_answers_dns_with_its_own_settings, agent_dns_shows_only_what_its_dns_or_default_token_may_read,
         agent_sends_other_names_to_its_recursors, recursor_timeout_says_how_long_the_agent_waits, recursor_strategy_chooses_the_first_recursor,
         agent_limits_dns_amplification, agent_serves_https_and_verifies_clients,
         agent_shows_the_latest_output_without_writing_it, agent_runs_scripts_from_its_files_and_no_others])
