#!/usr/bin/env python3
"""Tests Quorate under the name `consul`: its configuration files, and its commands in comparison with Consul's own."""
import base64
import grp
import http.client
import os
import pathlib
import subprocess
import tempfile

from harness import cluster
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import CONSUL, ENVIRONMENT, Quorate, needs_consul, run, same
from discovery import query, quorate

SECRET = "11111111-2222-3333-4444-555555555555"
SERVICES = """# The web tier.
services {
  name = "web"
  tags = ["a", "b",]
  meta { rack = "7" }
  weights { passing = 5 }
  connect { sidecar_service {} }
  checks { ttl = "10m" }
  checks = [{ ttl = "10m", status = "passing" }]
}
services = [{ Name = "db", enable_tag_override = true }]
check {
  id = "disk"
  notes = <<-EOF
    two
    lines
    EOF
  ttl = "10m"
}
"""


def consul(*words, program=(cluster.QUORATE, "consul"), stdin="", **variables):
    done = subprocess.run([*program, *words], env={**ENVIRONMENT, **{name: str(value) for name, value in variables.items()}}, input=stdin,
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    return done.returncode, done.stdout, done.stderr


def link_named_consul_validates_a_directory():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (link := folder / "consul").symlink_to(cluster.QUORATE)
        assert consul("--version", program=[link])[1].startswith("Consul v1.8.7\n")
        status, _, message = consul("acl", "bootstrap", program=[link])
        assert status == 127 and "works against Quorate" in message, message
        (theirs := folder / "consul.distrib").write_text('#!/bin/sh\necho "$@"\nexit 3\n')
        theirs.chmod(0o755)
        for line in ("acl bootstrap", "operator autopilot get-config", "lock -h"):
            same(consul(*line.split(), program=[link], PATH=folder), (3, line + "\n", ""))
        same([consul(*words, PATH=folder)[0] for words in (["", "agent"], ["version"], ["operator", "raft"])], [127, 0, 1])
        same([len(base64.b64decode(key)) for key in {consul("keygen")[1] for _ in range(2)}], [32, 32])
        with open("/dev/full", "w") as full:
            same(subprocess.run([link, "keygen"], stdout=full, stderr=full).returncode, 1)
        assert "-retry-join=" in consul("agent", "-h")[1]
        (folder / "a.hcl").write_bytes(b'\xef\xbb\xbfdata_dir = "data"\r\nbind_addr = "127.0.0.1"\r\nserver = false\r\n')
        (folder / "b.json").write_text('{"server": true, "bootstrap_expect": 3, "ui": true}')
        (folder / "empty.json").touch()
        (folder / "nested.hcl").mkdir()
        status, output, warnings = consul("validate", folder)
        same((status, output), (0, "Configuration is valid!\n"))
        assert f"skipping file {link}" in warnings and "ui has no effect" in warnings, warnings
        (folder / "blank.json").write_text("\r\n")
        (empty := folder / "empty.conf").touch()
        same(consul("validate", "-quiet", folder, empty), (0, "", ""))
        (other := folder / "c.conf").write_text("\nports { htp = 1 }")
        for words, message in (([folder / "b.json", folder / "a.hcl"], "requires 'server = true'"), ([other], "extension must be"),
                               (["-config-format=hcl", other], "c.conf:2: invalid config key ports.htp"), ([folder / "none"], "no such file")):
            status, _, error = consul("validate", *words)
            assert status == 1 and message in error, (words, error)
        for file in folder.glob("*.json"):
            file.unlink()
        (folder / "a.hcl").write_text(SERVICES.replace("connect { sidecar_service {} }", ""))
        same(quorate("agent", "--validate", "--config-dir", folder).stdout,
             "service web\nttl check service:web:1\nttl check service:web:2\nservice db\nttl check disk\n")


def agent_serves_hcl_definitions_reloads_them_and_leaves():
    with Hosts() as hosts:
        server, = hosts.found(1)
        (folder := hosts.directory / "consul.d").mkdir()
        (folder / "web.hcl").write_text(SERVICES)
        client = hosts.client("client", ui_config={"enabled": True}).join(server).start("-config-dir", folder)
        address = f"-http-addr={client.address}"
        service = wait_for("the service", lambda: server.get("health/service/web").good)[0]["Service"]
        same((service["Tags"], service["Meta"], service["Weights"]), (["a", "b"], {"rack": "7"}, {"Passing": 5, "Warning": 1}))
        same(wait_for("the check", lambda: client.get("agent/checks").good["disk"])["Notes"], "two\nlines\n")
        same([line.split()[:1] + line.split()[2:4] for line in consul("members", address)[1].splitlines()],
             [["Node", "Status", "Type"], ["s1", "alive", "server"], ["client", "alive", "client"]])
        assert "\n\tleader = true\n" in consul("info", CONSUL_HTTP_ADDR=f"http://{server.address}")[1]
        (folder / "web.hcl").write_text('service { name = "api" }\nnonsense = 1')
        status, _, error = consul("reload", address)
        assert status == 1 and "web.hcl:2: invalid config key nonsense" in error, error
        (folder / "web.hcl").write_text('service { name = "api" }')
        (folder / "z.json").write_text('{"service": {"name": "api", "port": 2}}')
        warning = f"{folder}/z.json:1: {folder}/web.hcl has the service api too: give each its own id, or only this one is used\n"
        same(consul("reload", address), (0, "Configuration reload triggered\n", warning))
        same({name: service["Port"] for name, service in client.get("agent/services").good.items()}, {"api": 2})
        same([client.log_text().count(text) for text in ("ui_config.enabled has no effect", "sidecar_service has no effect")], [1, 1])
        same(consul("leave", address), (0, "Graceful leave complete\n", ""))
        same((client.exit_status(), server.get("catalog/node/client").good), (0, None))
        same(consul("members", address)[0], 1)


def commands_reach_https_and_socket_files_with_tokens():
    with Hosts() as hosts:
        ca = Ca(hosts.directory / "cas", "ca")
        (certificate, key), (https,), socket = ca.issue("agent"), free_ports(1), hosts.directory / "http.sock"
        group = grp.getgrgid(os.getgid()).gr_name
        server = hosts.server("s", bootstrap=True, ports={**hosts.ports, "https": https}, unix_sockets={"mode": "0660", "group": group},
                              acl={"enabled": True, "default_policy": "deny", "tokens": {"initial_management": SECRET, "dns": SECRET}},
                              tls={"https": {"ca_path": str(ca.folder), "cert_file": str(certificate), "key_file": str(key),
                                             "verify_incoming": True}},
                              http_config={"block_endpoints": ["/v1/kv/hidden"], "response_headers": {"X-Site": "east"}})
        server.settings["addresses"] = {"http": f"{server.ip} unix://{socket}", "dns": "127.0.0.1"}
        server.start()
        local = f"-http-addr=unix://{socket}"
        wait_for("the server", lambda: consul("kv", "put", local, "a", "b", CONSUL_HTTP_TOKEN=SECRET)[0] == 0)
        wait_for("a lookup with the DNS token", lambda: query(server, "s.node.consul").answer)
        same(socket.stat().st_mode & 0o777, 0o660)
        assert "403 (Permission denied" in consul("kv", "get", local, "a")[2]
        (token := hosts.directory / "token").write_text(SECRET + "\n")
        secure = {"CONSUL_HTTP_ADDR": f"{server.ip}:{https}", "CONSUL_HTTP_SSL": "true", "CONSUL_CACERT": ca.file, "CONSUL_CLIENT_CERT": certificate,
                  "CONSUL_CLIENT_KEY": key, "CONSUL_TLS_SERVER_NAME": "localhost", "CONSUL_HTTP_TOKEN_FILE": token, "CONSUL_HTTP_TOKEN": "wrong"}
        same(consul("kv", "get", "a", **secure), (0, "b\n", ""))
        for flags in (["-tls-server-name=other"], ["-tls-server-name="], ["-client-cert=", "-client-key="], ["-ca-file="], ["-token=wrong"]):
            same((flags, consul("kv", "get", *flags, "a", **secure)[:2]), (flags, (1, "")))
        for target in ("/v1/kv/hidden/a", "/v1/%6bv/hidden?raw", f"http://{server.address}/v1/kv/hidden"):
            connection = http.client.HTTPConnection(server.address, timeout=PATIENCE_SECONDS)
            connection.request("GET", target, headers={"X-Consul-Token": SECRET})
            answer = connection.getresponse()
            same((answer.status, answer.read(), answer.getheader("X-Site")), (403, b"Endpoint is blocked by agent configuration", "east"))
            connection.close()


@needs_consul
def commands_print_what_consuls_own_print():
    with Quorate() as servers:
        server = servers.members[0]
        session, other = server.session(LockDelay="1ms"), server.session()
        (file := servers.directory / "value").write_text("from\r\na file\n")
        for line in ("kv put a/b 1", "kv put -flags=7 a/c/d -", f"kv put a/e?%é @{file}", "kv put a/empty", "kv put -base64 z eno=", "kv put /a b",
                     "kv put", "kv put a b c", "kv put -cas a/b 2", "kv put -cas -modify-index=1 a/b 2", "kv put -acquire lock",
                     f"kv put -acquire -session={session} lock", f"kv put -acquire -session={other} lock", "kv get -detailed lock",
                     f"kv put -release -session={other} lock", "kv get a/b", "kv get /a/b", "kv get a/empty", "kv get none", "kv get", "kv get a b",
                     "kv get -recurse a", "kv get -recurse none", "kv get -recurse -detailed -base64", "kv get -base64 z",
                     "kv get -recurse -base64 z", "kv get -keys", "kv get -keys a/", "kv get -keys -separator= a", "kv get -stale z",
                     "kv export", "kv export /a", "kv export none", "kv export a b", "kv import", "kv import a b", "kv import -", "kv import [][]",
                     "kv import null", f"kv import @{file}.none", 'kv import [{"key":"/a"}]', 'kv import [{"value":""}]',
                     'kv import [{"key":"i<&é","flags":18446744073709551615,"value":"AP8="},{"key":"i/"},{"key":"j","value":"!"}]', "kv export i",
                     "snapshot save", "snapshot save a b", f"snapshot save -stale {file}", f"snapshot save -datacenter=far {file}",
                     f"snapshot inspect {file}", f"snapshot inspect {file}.none", "snapshot inspect /dev/null", f"snapshot restore {file}",
                     f"snapshot restore {file}.none", "snapshot restore /dev/null", "operator raft list-peers", "operator raft list-peers -stale",
                     "operator raft list-peers -datacenter=far", "operator raft remove-peer", "operator raft remove-peer -id=a -address=b",
                     "operator raft remove-peer -id=a", f"operator raft remove-peer -address={server.address}", "force-leave none",
                     "force-leave -prune n1", f"join {server.peer}",
                     "kv delete", "kv delete -cas z", "kv delete -modify-index=1 z", "kv delete -cas -modify-index=1 z",
                     "kv delete -cas -modify-index=1 -recurse z", "kv delete z", "kv delete -recurse a/", "kv get -keys", "members",
                     "members -detailed", "members -status=failed", "members -wan", "reload", "validate"):
            ours, theirs = (consul(*line.split(), program=program, stdin="input\n", **server.environment)
                            for program in ((cluster.QUORATE, "consul"), [CONSUL]))
            same((line, ours), (line, theirs))
        ours, theirs = (consul("info", program=program, **server.environment)[1] for program in ((cluster.QUORATE, "consul"), [CONSUL]))
        same([line.partition("=")[0] for line in ours.splitlines()], [line.partition("=")[0] for line in theirs.splitlines()])


def commands_copy_keys_and_remove_servers():
    with Quorate(3) as servers:
        server, second, third = servers.leader_first()
        server.put("kv/a/b?flags=7", bytes(range(256))).good
        exported = consul("kv", "export", **server.environment)[1]
        same(consul("kv", "import", "-prefix=copy", "-", stdin=exported, **server.environment), (0, "Imported: copy/a/b\n", ""))
        same((server.get("kv/copy/a/b?raw").body, server.get("kv/copy/a/b").good[0]["Flags"]), (bytes(range(256)), 7))
        third.kill()
        removed = (0, f'Removed peer with address "{third.peer}"\n', "")
        wait_for("the removal", lambda: consul("operator", "raft", "remove-peer", "-address", third.peer, **server.environment) == removed)
        peers = consul("operator", "raft", "list-peers", **server.environment)[1].splitlines()[1:]
        same({line.split()[0]: line.split()[3] for line in peers}, {server.name: "leader", second.name: "follower"})


if __name__ == "__main__":
    run([commands_copy_keys_and_remove_servers, link_named_consul_validates_a_directory, agent_serves_hcl_definitions_reloads_them_and_leaves,
         commands_reach_https_and_socket_files_with_tokens, commands_print_what_consuls_own_print])
