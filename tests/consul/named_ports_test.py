#!/usr/bin/env python3
"""Tests services with several named ports: their validation, the responses and DNS names that show them, and every place that keeps them."""
import json

from harness.cluster import wait_for
from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from discovery import Agent, query, quorate, register

PORTS = [{"Name": "Metrics", "Port": 9090, "Default": False}, {"Name": "http", "Port": 8080, "Default": True}]


def registrations(name, **fields):
    """Returns the path and the body of each request that can register the service on the node n1."""
    service = {"ID": name, "Service": name, **fields}
    return [("agent/service/register", {"Name": name, **fields}),
            ("catalog/register", {"Node": "n1", "SkipNodeUpdate": True, "Service": service}),
            ("txn", [{"Service": {"Verb": "set", "Node": "n1", "Service": service}}])]


def ports_in_catalog(server, name):
    return [(entry["ServicePort"], entry.get("ServicePorts")) for entry in server.get(f"catalog/service/{name}").good]


def every_response_has_the_ports_and_the_default_as_its_port():
    with Quorate() as servers:
        server = servers.members[0]
        server.call("POST", "query", {"Name": "q", "Service": {"Service": "web"}}).good
        for path, body in registrations("web", Ports=PORTS):
            server.put(path, body).good
            shown = [server.get("agent/services").good["web"], server.get("agent/service/web").good,
                     server.get("agent/health/service/id/web").good["Service"], server.get("agent/health/service/name/web").good[0]["Service"],
                     server.get("health/service/web").good[0]["Service"], server.get("catalog/node/n1").good["Services"]["web"],
                     server.get("catalog/node-services/n1").good["Services"][-1], server.get("query/q/execute").good["Nodes"][0]["Service"],
                     server.put("txn", [{"Service": {"Verb": "get", "Node": "n1", "Service": {"ID": "web"}}}]).good["Results"][0]["Service"]]
            same([(service["Port"], service["Ports"]) for service in shown], [(8080, PORTS)] * len(shown))
            same(ports_in_catalog(server, "web"), [(8080, PORTS)])

            server.put("agent/service/register", {"Name": "web", "Port": 8080}).good
            same(ports_in_catalog(server, "web"), [(8080, None)])

        server.put("agent/service/register", {"Name": "web", "Address": "10.0.0.1", "Ports": PORTS}).good
        same(server.get("agent/service/web").good["TaggedAddresses"]["lan_ipv4"]["Port"], 8080)


def invalid_ports_are_refused():
    good = PORTS[1]
    cases = [({"Port": 8080, "Ports": PORTS}, "Cannot set both Port and Ports"),
             ({"Ports": [good | {"Name": " "}]}, "Name cannot be empty"),
             ({"Ports": [good | {"Port": 0}]}, "greater than zero"),
             ({"Ports": [good | {"Port": -1}]}, "greater than zero"),
             ({"Ports": [good, good | {"Default": False}]}, "has to be unique"),
             ({"Ports": [good, good | {"Name": "other"}]}, "Only one port"),
             ({"Ports": PORTS[:1]}, "must be marked as Default"),
             ({"Ports": [good | {"Prot": 1}]}, "unknown field"),
             ({"Ports": {"http": 80}}, "Ports")]
    with Quorate() as servers:
        server = servers.members[0]
        for fields, message in cases:
            for path, body in registrations("web", **fields):
                refused = server.put(path, body)
                assert refused.code >= 400 and message in refused.text, (path, fields, refused.text)
        same(ports_in_catalog(server, "web"), [])


def dns_name_of_a_port_finds_the_instances_that_have_it():
    with Quorate(dns=True) as servers:
        server = servers.members[0]
        register(server, "new", "10.0.0.1", {"Service": "web", "Tags": ["blue"], "Ports": PORTS})
        register(server, "old", "10.0.0.2", {"Service": "web", "Port": 80})
        same(query(server, "web.service.consul", "SRV").data, ["1 1 80 old.node.dc1.consul.", "1 1 8080 new.node.dc1.consul."])
        for name in ("web.service.metrics.port", "blue.web.service.METRICS.port.dc1.dc", "_web._tcp.service.dc1.dc.metrics.port",
                     "_web._blue.metrics.port"):
            same(query(server, f"{name}.consul", "SRV").data, ["1 1 9090 new.node.dc1.consul."])
            same(query(server, f"{name}.consul").data, ["10.0.0.1"])
        for name in ("web.service.other.port", "web.service.http.port.dc2.dc", "new.node.http.port"):
            same(query(server, f"{name}.consul", "SRV").code, "NXDOMAIN")


def ports_are_refused_until_all_members_are_upgraded():
    with Quorate() as current, Quorate(flags=["--feature-level-max", "12"]) as servers, Agent(servers) as agent:
        server = servers.members[0]
        current.members[0].put(*registrations("web", Ports=PORTS)[1]).good
        attempts = [server.put(path, body) for path, body in registrations("web", Ports=PORTS)]
        attempts += [agent.put(*registrations("web", Ports=PORTS)[0]), server.put("snapshot", current.members[0].get("snapshot").body)]
        for refused in attempts:
            assert refused.code == 400 and "needs feature level 13" in refused.text, refused.text
        same(ports_in_catalog(server, "web"), [])
        server.put("agent/service/register", {"Name": "web", "Port": 80}).good


def agent_reads_ports_from_files_and_restores_them_in_the_catalog():
    metrics, http = 'name = "Metrics"\nport = 9090', 'name = "http"\nport = 8080\ndefault = true'
    files = {"list.hcl": (f'service {{ name = "list"\nports = [{{ {metrics} }}, {{ {http} }}] }}', PORTS),
             "blocks.hcl": (f'service {{ name = "blocks"\nports {{ {metrics} }}\nports {{ {http} }} }}', PORTS),
             "one.hcl": (f'service {{ name = "one"\nports = [{{ {http} }}] }}', PORTS[1:]),
             "plain.json": (json.dumps({"service": {"name": "plain", "ports": PORTS}}).lower().replace("metrics", "Metrics"), PORTS)}
    expected = {"api": PORTS} | {file.split(".")[0]: ports for file, (_, ports) in files.items()}
    with Quorate() as servers:
        server, folder = servers.members[0], servers.directory / "consul.d"
        folder.mkdir()
        for file, (text, _) in files.items():
            (folder / file).write_text(text)

        def wait_for_ports():
            for name, ports in expected.items():
                wait_for(f"the ports of {name}", lambda: ports_in_catalog(server, name) == [(8080, ports)])

        agent = Agent(servers, "--config-dir", folder)
        with agent:
            agent.put("agent/service/register", {"Name": "api", "Ports": PORTS}).good
            wait_for_ports()
        for name in expected:
            register(server, "host", service={"Service": name, "Port": 8080}, SkipNodeUpdate=True)
        with agent:
            wait_for_ports()
            same(agent.get("agent/service/api").good["Ports"], PORTS)


def ports_survive_a_restart_a_snapshot_an_export_and_an_import():
    with Quorate() as first, Quorate() as second:
        source, target, export = first.members[0], second.members[0], first.directory / "consul.snap"
        register(source, "far", service={"Service": "web", "Ports": PORTS})
        source.kill()
        wait_for("its return", source.start().healthy)
        done = quorate("export", "consul", export, "--endpoints", first.endpoints)
        assert done.returncode == 0, done

        def import_the_export():
            imported = quorate("import", "consul", "--from-snapshot", export, "--to", target.address, "--replace")
            assert imported.returncode == 0, imported

        for copy in (lambda: target.put("snapshot", source.get("snapshot").body).good, lambda: target.put("snapshot", export.read_bytes()).good,
                     import_the_export):
            target.put("catalog/deregister", {"Node": "far"}).good
            copy()
            same(ports_in_catalog(target, "web"), [(8080, PORTS)])


@needs_consul
def consul_without_named_ports_restores_the_default_port_from_an_export():
    with Quorate() as ours, Consul() as theirs:
        export = ours.directory / "consul.snap"
        register(ours.members[0], "far", service={"Service": "web", "Ports": PORTS})
        assert quorate("export", "consul", export, "--endpoints", ours.endpoints).returncode == 0
        theirs.members[0].put("snapshot", export.read_bytes()).good
        same(ports_in_catalog(theirs.members[0], "web"), [(8080, None)])


if __name__ == "__main__":
    run([every_response_has_the_ports_and_the_default_as_its_port, invalid_ports_are_refused, dns_name_of_a_port_finds_the_instances_that_have_it,
         ports_are_refused_until_all_members_are_upgraded, agent_reads_ports_from_files_and_restores_them_in_the_catalog,
         ports_survive_a_restart_a_snapshot_an_export_and_an_import],
        slow=[consul_without_named_ports_restores_the_default_port_from_an_export])
