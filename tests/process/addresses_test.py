#!/usr/bin/env python3
"""Tests how names and wildcards are bound, and IPv6 for peers, TLS, ACLs, limits and logs, under each of the server's personalities.

Each case has a private network with its own addresses and hosts file, so it can use wildcards and the usual port numbers. The members of a
cluster share that network, so they differ in their ports if they listen on a wildcard.
"""
import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import socket
import subprocess
import sys
import tempfile

from harness import network
from harness.cluster import ETCDCTL, PATIENCE_SECONDS, PATIENT_ETCDCTL, QUORATE, address_of, run, wait_for
from harness.consul import dns_wire
from harness.secure_cluster import quorate, tls_context_of, token_in
from harness.suite import named_case
from harness.zookeeper import wire

IPV4, IPV6 = "127.0.0.1", "::1"
BOTH = (IPV4, IPV6)
NODES = ("fd00::1", "fd00::2", "fd00::3")
LINK_LOCAL = "fe80::1"
QUERIES_OVER_THE_LIMIT = 300
# The machine has only the first two addresses of the name `box`. The file gives no interface for the last one.
HOSTS = network.BOTH_FAMILIES + "".join(f"{address} box\n" for address in ("127.0.0.7", NODES[0], "192.0.2.1", "2001:db8::1", "fe80::9"))
HOSTS += "192.0.2.1 elsewhere\n2001:db8::1 elsewhere\n"
NETWORKS = {"both": {"ipv6": (IPV6, LINK_LOCAL, *NODES)}, "ipv4": {"ipv6": ()}, "ipv4 kernel": {"ipv6": ()},
            "ipv6": {"ipv4": False, "ipv6": (IPV6, *NODES)}}


class Machine(contextlib.ExitStack):
    """A new private network of one of the kinds in NETWORKS, and the servers in it."""

    def __init__(self, kind="both"):
        super().__init__()
        network.enter(HOSTS, **NETWORKS[kind])
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="quorate-test-", ignore_cleanup_errors=True)))
        self.variables = {**os.environ, "QUORATE_INSECURE": "true"}
        self.push(self.print_logs)
        if kind == "ipv4 kernel":
            library = self.variables["LD_PRELOAD"] = self.directory / "without_ipv6.so"
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).parent / "without_ipv6.c"], check=True)

    def print_logs(self, failure, *_):
        for log in sorted(self.directory.glob("*/log")) if failure else ():
            print(f"---- the end of {log}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n", file=sys.stderr)

    def start(self, command, name="n1", files=None):
        """Runs `quorate COMMAND` in the folder `name`, which gets `files`. In those, DIR stands for that folder."""
        folder = self.directory / name
        folder.mkdir(exist_ok=True)
        for file, text in (files or {}).items():
            (folder / file).write_text(text.replace("DIR", str(folder)))
        with open(folder / "log", "ab") as log:
            process = subprocess.Popen([QUORATE, *command.split()], cwd=folder, env=self.variables, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def log(self, name="n1"):
        return (self.directory / name / "log").read_text(errors="replace")


def fetch(host, port, path, body=None, method="GET", tls=None):
    options = {"timeout": PATIENCE_SECONDS}
    connection = http.client.HTTPSConnection(host, port, context=tls, **options) if tls else http.client.HTTPConnection(host, port, **options)
    with contextlib.closing(connection):
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read().decode()
    if response.status != 200:
        raise ValueError(f"{path}: {response.status} {text}")
    return text


def etcdctl(*arguments):
    return subprocess.run([ETCDCTL, *PATIENT_ETCDCTL, *arguments], capture_output=True, text=True, check=True, timeout=PATIENCE_SECONDS).stdout


def zookeeper_session(host, port=2181, **options):
    return wire.Connection(f"{host}:{port}", **options)  # That class takes an IPv6 address without brackets.


def connect(host, port, kind=socket.SOCK_STREAM):
    link = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind)
    link.settimeout(5)
    try:
        link.connect((host, port))
    except OSError:
        link.close()
        raise
    return link


def ask_over_udp(host, port):
    """A connected socket accepts the answer only from the address that it has asked."""
    with connect(host, port, socket.SOCK_DGRAM) as link:
        link.send(dns_wire.question("missing.service.consul"))
        return dns_wire.Reply(link.recv(65535))


def answers_dns(host, port):
    with connect(host, port) as link, link.makefile("rb") as file:
        link.sendall(dns_wire.framed(dns_wire.question("missing.service.consul")))
        return dns_wire.read_framed(file).code == ask_over_udp(host, port).code == "NXDOMAIN"


def answers_zookeeper(host, port):
    with zookeeper_session(host, port) as session:
        return session.ok(wire.exists("/"))


def accepts(host, port):
    with connect(host, port):
        return True


def answers_http(path):
    return lambda host, port: fetch(host, port, path)


# Each function returns a true value once its port serves.
HEALTH = answers_http("/health")
PROBES = {2379: HEALTH, 2381: HEALTH, 7070: HEALTH, 2181: answers_zookeeper, 7000: answers_http("/metrics"),
          8080: answers_http("/commands/ruok"), 8301: accepts, 8500: answers_http("/v1/catalog/nodes"), 8600: answers_dns}


def assert_closed(host, port):
    for attempt in (accepts, ask_over_udp):
        with contextlib.suppress(ConnectionRefusedError):
            attempt(host, port)
            raise AssertionError(f"{address_of(port, host)} is open")


@dataclasses.dataclass
class Server:
    command: str
    ports: tuple
    files: dict = None


def serve(*hosts):
    """Returns `quorate serve` with each client port on all `hosts`. The admin port takes only one."""
    flags = {"etcd": 2379, "zookeeper": 2181, "consul": 8500, "dns": 8600}
    listeners = " ".join(f"--listen-{flag} {','.join(address_of(port, host) for host in hosts)}" for flag, port in flags.items())
    return Server(f"serve {listeners} --advertise-etcd localhost:2379", tuple(flags.values()))


def serve_with_all_ports(host):
    server = serve(host)
    return Server(f"{server.command} --listen-admin {address_of(7070, host)}", (*server.ports, 7070))


ETCD_WILDCARD = Server("etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://localhost:2379 "
                       "--listen-metrics-urls http://0.0.0.0:2381", (2379, 2381))
ZOO_CFG = Server("serve --zoo-cfg zoo.cfg", (2181, 7000, 8080), {
    "zoo.cfg": "dataDir=DIR\nclientPort=2181\nmetricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"})


def consul(advertised, clients="0.0.0.0", **settings):
    config = {"server": True, "bootstrap_expect": 1, "data_dir": "DIR/data", "advertise_addr": advertised, "client_addr": clients, **settings}
    return Server("consul agent -config-file consul.json", (8301, 8500, 8600), {"consul.json": json.dumps(config)})


# Each row has the case's name, the network, the server, the addresses that it serves, and some that it must not serve.
BINDINGS = [
    ("localhost_serves_both_families", "both", serve_with_all_ports("localhost"), BOTH, NODES[:1]),
    ("a_name_serves_those_of_its_addresses_that_the_host_has", "both", serve_with_all_ports("box"), ("127.0.0.7", NODES[0]), BOTH),
    ("an_address_may_be_listed_beside_its_name", "both", serve(IPV4, "localhost", IPV6), BOTH, NODES[:1]),
    ("localhost_serves_a_host_without_ipv6", "ipv4", serve_with_all_ports("localhost"), [IPV4], ()),
    ("localhost_serves_a_kernel_without_ipv6", "ipv4 kernel", serve_with_all_ports("localhost"), [IPV4], ()),
    ("localhost_serves_a_host_without_ipv4", "ipv6", serve_with_all_ports("localhost"), [IPV6], ()),
    ("under_serve_the_ipv4_wildcard_serves_only_ipv4", "both", serve_with_all_ports("0.0.0.0"), (IPV4, "127.0.0.7"), [IPV6]),
    ("under_serve_the_ipv6_wildcard_serves_both_families", "both", serve_with_all_ports("::"), (*BOTH, "127.0.0.7", NODES[0]), ()),
    ("under_serve_both_wildcards_may_be_listed", "both", serve("0.0.0.0", "::"), BOTH, ()),
    ("as_etcd_the_defaults_serve_both_families", "both", Server("etcd", (2379,)), BOTH, NODES[:1]),
    ("as_etcd_the_ipv4_wildcard_serves_both_families", "both", ETCD_WILDCARD, BOTH, ()),
    ("as_etcd_the_ipv4_wildcard_serves_a_kernel_without_ipv6", "ipv4 kernel", ETCD_WILDCARD, [IPV4], ()),
    ("with_a_zoo_cfg_the_ipv4_wildcard_serves_both_families", "both", ZOO_CFG, BOTH, ()),
    ("with_a_zoo_cfg_the_ipv4_wildcard_serves_a_kernel_without_ipv6", "ipv4 kernel", ZOO_CFG, [IPV4], ()),
    ("as_consul_the_ipv4_wildcard_serves_both_families", "both", consul("127.0.0.7"), (*BOTH, "127.0.0.7"), ()),
    ("as_consul_the_ipv4_wildcard_may_be_listed_beside_an_address", "both", consul(IPV4, "0.0.0.0 ::1"), BOTH, ()),
    ("as_consul_the_ipv4_wildcard_serves_a_kernel_without_ipv6", "ipv4 kernel", consul(IPV4), [IPV4], ()),
    ("as_consul_the_ipv4_wildcard_serves_a_host_without_ipv4", "ipv6", consul(NODES[0]), [IPV6], ()),
]


def check_binding(kind, server, served, closed):
    with Machine(kind) as machine:
        process = machine.start(server.command, files=server.files)
        for port in server.ports:
            for host in served:
                wait_for(address_of(port, host), lambda: process.poll() is not None or PROBES[port](host, port))
                assert process.poll() is None
            for host in closed:
                assert_closed(host, port)


def a_zoo_cfg_stays_on_ipv4_if_the_jvm_flags_say_so():
    with Machine() as machine:
        machine.variables["JVMFLAGS"] = "-Djava.net.preferIPv4Stack=true"
        machine.start(ZOO_CFG.command, files=ZOO_CFG.files)
        for port in ZOO_CFG.ports:
            wait_for(address_of(port, IPV4), lambda: PROBES[port](IPV4, port))
            assert_closed(IPV6, port)


def etcd_without_flags_serves_etcdctl_without_flags():
    with Machine() as machine:
        machine.start("etcd")
        wait_for("a write", lambda: etcdctl("put", "key", "value"))
        assert etcdctl("get", "key", "--print-value-only", "--endpoints", "[::1]:2379") == "value\n"


def a_server_refuses_to_start_without_all_addresses_of_its_name():
    in_use = "Address already in use"
    for flags, taken, message in [
        ("serve --listen-etcd localhost:2379", (IPV4, 2379, socket.SOCK_STREAM), f"cannot listen on localhost:2379: {in_use}"),
        ("serve --listen-etcd localhost:2379", (IPV6, 2379, socket.SOCK_STREAM), f"cannot listen on localhost:2379: {in_use}"),
        ("serve --listen-dns localhost:8600", (IPV6, 8600, socket.SOCK_DGRAM), f"cannot listen on localhost:8600 (UDP): {in_use}"),
        (ETCD_WILDCARD.command, (IPV6, 2379, socket.SOCK_STREAM), in_use),
        ("serve --listen-etcd localhost:2379 --listen-admin [::1]:2379", None, in_use),
        ("serve --listen-etcd elsewhere:2379", None, "cannot listen on elsewhere:2379: Cannot assign requested address"),
    ]:
        with Machine() as machine:
            if taken:
                host, port, kind = taken
                other = machine.enter_context(socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind))
                other.bind((host, port))
            assert machine.start(flags).wait(PATIENCE_SECONDS) != 0
            assert message in machine.log(), flags


def the_ports_of_a_space_serve_the_addresses_of_the_etcd_port():
    for hosts, served in [((IPV4, "localhost", IPV6), BOTH), (("box",), ("127.0.0.7", NODES[0])), (("0.0.0.0", "::"), BOTH)]:
        with Machine() as machine:
            machine.start(f"serve --listen-etcd {','.join(address_of(2379, host) for host in hosts)} --advertise-etcd {served[0]}:2379")
            wait_for("the node", lambda: HEALTH(served[0], 2379))
            wait_for("the space", lambda: quorate("space", "create", "eu", "--copies", "1", "--listen", ":2381", "--listen-zookeeper", ":2181",
                                                  "--listen-dns", ":8600", "--endpoints", f"{served[0]}:2379"))
            for port in (2381, 2181, 8600):
                for host in served:
                    wait_for(address_of(port, host), lambda: PROBES[port](host, port))
            assert "cannot listen" not in machine.log()


def consul_keeps_ipv6_closed_if_only_ipv4_may_write():
    with Machine() as machine:
        server = consul(IPV4, http_config={"allow_write_http_from": ["0.0.0.0/0"]})
        machine.start(server.command, files=server.files)
        wait_for("a write", lambda: fetch(IPV4, 8500, "/v1/kv/key", "value", "PUT"))
        assert_closed(IPV6, 8500)


def ip_acls_match_callers_in_their_own_family():
    callers = [IPV4, IPV6, NODES[0], f"{LINK_LOCAL}%lo"]
    admitted = {"127.0.0.1": [IPV4], "0.0.0.0/0": [IPV4], "::1": [IPV6], "0:0:0:0:0:0:0:1": [IPV6], "fd00::/8": [NODES[0]],
                "fe80::/10": callers[3:], "::/0": callers[1:], "::ffff:0:0/96": []}
    with Machine() as machine:
        machine.start(ZOO_CFG.command, files=ZOO_CFG.files)
        wait_for("the server", lambda: answers_zookeeper(IPV4, 2181))
        sessions = {caller: machine.enter_context(zookeeper_session(caller)) for caller in callers}
        for caller, session in sessions.items():
            assert session.ok(wire.who_am_i()) == [("ip", caller.removesuffix("%lo"))]

        # A write matches IPv6 ids only once the cluster has reached its feature level.
        sessions[IPV4].ok(wire.create("/level", b"", [(wire.ALL, "ip", IPV6)]))
        wait_for("the feature level", lambda: sessions[IPV6].call(wire.set_data("/level")).error == wire.Error.OK)
        for number, (subnet, expected) in enumerate(admitted.items()):
            sessions[IPV4].ok(wire.create(f"/{number}", b"", [(wire.ALL, "ip", subnet)]))
            for request in (wire.set_data(f"/{number}"), wire.get_data(f"/{number}")):
                allowed = [caller for caller, session in sessions.items() if session.call(request).error == wire.Error.OK]
                assert allowed == expected, (subnet, request)
        assert sessions[IPV6].call(wire.create("/invalid", b"", [(wire.ALL, "ip", "::1/129")])).error == wire.Error.INVALID_ACL


def limits_and_logs_use_the_callers_own_address():
    callers = [IPV4, "127.0.0.7", IPV6, NODES[0], NODES[1]]
    with Machine() as machine:
        machine.start("serve --listen-zookeeper [::]:2181 --zookeeper maxClientCnxns=1 --listen-etcd [::]:2379 --advertise-etcd [::1]:2379")
        wait_for("the server", lambda: HEALTH(IPV4, 2379))
        for caller in callers:
            machine.enter_context(wait_for("a session", lambda: zookeeper_session(caller, source=caller)))
            with contextlib.suppress(wire.Closed), zookeeper_session(caller, source=caller):
                raise AssertionError(f"{caller} has two connections")
        wait_for("the first refusal in the log", lambda: any(f" {IPV4}:" in line and "maxClientCnxns" in line for line in machine.log().splitlines()))
        assert "::ffff" not in machine.log()


def the_dns_limit_trusts_networks_of_either_family():
    def is_limited(host):
        return any(ask_over_udp(host, 8600).truncated for _ in range(QUERIES_OVER_THE_LIMIT))

    for trusted, exempt, limited in [("127.0.0.0/8", IPV4, IPV6), ("fd00::/8", NODES[0], IPV4)]:
        with Machine() as machine:
            machine.start(f"serve --listen-dns [::]:8600 --dns rate=1KiB,trusted={trusted}")
            wait_for("the server", lambda: answers_dns(exempt, 8600))
            wait_for("the limit", lambda: is_limited(limited))
            assert not is_limited(exempt)


def start_serve_cluster(machine):
    members = ",".join(f"n{number}={address_of(2380, host)}" for number, host in enumerate(NODES))
    for number, host in enumerate(NODES):
        machine.start(f"serve --name n{number} --initial-cluster {members} --listen-etcd [{host}]:2379 --listen-consul [{host}]:8500", f"n{number}")


def consul_keeps_loopback_services_of_two_members_apart():
    service = json.dumps({"Name": "web", "Address": IPV6, "Port": 80})
    with Machine() as machine:
        start_serve_cluster(machine)
        for count, host in enumerate(NODES[:2], 1):
            wait_for("the registration", lambda: fetch(host, 8500, "/v1/agent/service/register", service, "PUT") == "")
            instances = wait_for("the catalog", lambda: fetch(NODES[1], 8500, "/v1/catalog/service/web?consistent"))
            assert len(json.loads(instances)) == count


def serve_forms_a_cluster_of_ipv6_peers():
    with Machine("ipv6") as machine:
        start_serve_cluster(machine)
        wait_for("a write", lambda: quorate("put", "key", "value", "--endpoints", address_of(2379, NODES[0])))
        wait_for("a read", lambda: etcdctl("get", "key", "--print-value-only", "--endpoints", address_of(2379, NODES[2])) == "value\n")
        wait_for("the members", lambda: all(f"http://[{host}]:{port}" in quorate("member", "list", "--endpoints", address_of(2379, NODES[1])).stdout
                                            for host in NODES for port in (2379, 2380)))


def peer_ports_bind_names_and_wildcards_like_client_ports():
    for listen, served, closed in [("localhost", BOTH, ()), ("0.0.0.0", [IPV4], [IPV6]), ("::", BOTH, ())]:
        with Machine() as machine:
            machine.start(f"serve --initial-cluster n1=localhost:2380,n2=localhost:2480 --listen-peer {address_of(2380, listen)}")
            for host in served:
                wait_for("the peer port", lambda: accepts(host, 2380))
            for host in closed:
                assert_closed(host, 2380)


def etcd_forms_a_cluster_of_ipv6_peers_on_the_ipv4_wildcard():
    with Machine() as machine:
        members = ",".join(f"n{number}=http://[{host}]:238{number}" for number, host in enumerate(NODES))
        for number, host in enumerate(NODES):
            machine.start(f"etcd --name n{number} --initial-cluster {members} --listen-peer-urls http://0.0.0.0:238{number} "
                          f"--initial-advertise-peer-urls http://[{host}]:238{number} --listen-client-urls http://0.0.0.0:237{number} "
                          f"--advertise-client-urls http://[{host}]:237{number}", f"n{number}")
        for number, host in enumerate(NODES):
            wait_for("a write", lambda: quorate("put", "key", "value", "--endpoints", f"[{host}]:237{number}"))
        # A member may serve a write before its own client URL is committed.
        status = ("endpoint", "status", "--cluster", "--endpoints", "127.0.0.1:2370")
        wait_for("the URLs of all members", lambda: etcdctl(*status).count("http://[fd00::") == 3)


def a_zoo_cfg_forms_an_ensemble_of_ipv6_peers():
    lines = "".join(f"server.{number}=[{host}]:288{number}:388{number};218{number}\n" for number, host in enumerate(NODES, 1))
    for setting in ("", "quorumListenOnAllIPs=true\n"):
        with Machine("ipv6") as machine:
            for number in (1, 2, 3):
                files = {"myid": str(number), "zoo.cfg": f"dataDir=DIR\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\n{lines}{setting}"}
                machine.start("serve --zoo-cfg zoo.cfg", f"n{number}", files)
            for number, host in enumerate(NODES, 1):
                wait_for("the server", lambda: answers_zookeeper(host, 2180 + number))
            with zookeeper_session(NODES[0]) as session:
                wait_for("the server lines", lambda: session.ok(wire.get_data("/zookeeper/config"))[0].count(b"=[fd00:") == 3)
            wait_for("the probe", lambda: quorate("zookeeper", "status", machine.directory / "n1/zoo.cfg"))


def consul_forms_a_datacenter_of_ipv6_servers_and_clients_of_both_families():
    def start(name, number, advertised, join, **settings):
        ports = {"http": 8500 + number, "dns": 8600 + number, "serf_lan": 8310 + number, "server": 8320 + number}
        server = consul(advertised, node_name=name, ports=ports, retry_join=[join], **settings)
        machine.start(server.command, name, server.files)

    with Machine() as machine:
        for number, host in enumerate(NODES):
            start(f"server{number}", number, host, address_of(8310, NODES[0]), bootstrap_expect=3)
        start("client6", 3, IPV6, address_of(8311, NODES[1]), server=False, bootstrap_expect=0)
        start("client4", 4, IPV4, "127.0.0.1:8313", server=False, bootstrap_expect=0)  # It learns the servers from the other client.

        wait_for("all nodes", lambda: len(json.loads(fetch(IPV6, 8504, "/v1/catalog/nodes"))) == 5)
        peers = sorted(json.loads(fetch(IPV4, 8503, "/v1/status/peers")))
        assert [peer.rpartition(":")[0] for peer in peers] == [f"[{host}]" for host in NODES]
        assert all(accepts(host, 8320) for host in BOTH)


def init_and_join_make_a_cluster_with_tls_on_ipv6():
    with Machine("ipv6") as machine:
        del machine.variables["QUORATE_INSECURE"]
        folders = [machine.directory / f"n{number}" for number in range(3)]
        profile = folders[0] / "node.profile"
        done = quorate("init", NODES[0], "--name", "n0", "--dir", folders[0], "--zookeeper", "--consul", "--recovery-file", machine.directory / "r")
        machine.start("serve --config quorate.toml", "n0")
        for folder, address in zip(folders[1:], (f"[{NODES[1]}]", address_of(2379, NODES[2]))):
            wait_for("the cluster", lambda: quorate("put", "key", "value", profile=profile))
            quorate("join", token_in(done.stdout), "--address", address, "--name", folder.name, "--dir", folder)
            machine.start("serve --config quorate.toml", folder.name)
            wait_for("a read", lambda: quorate("get", "key", "--print-value-only", profile=folder / "node.profile").stdout == "value\n")

        tls = tls_context_of(profile)
        for host in NODES:
            wait_for("the client port", lambda: fetch(host, 2379, "/health", tls=tls))
        with zookeeper_session(NODES[2], 2281, wrap=lambda plain: tls.wrap_socket(plain, server_hostname=NODES[2])) as session:
            assert session.ok(wire.exists("/"))


if __name__ == "__main__":
    network.isolate()
    run([*(named_case(name, check_binding, *row) for name, *row in BINDINGS),
         etcd_without_flags_serves_etcdctl_without_flags, a_server_refuses_to_start_without_all_addresses_of_its_name,
         the_ports_of_a_space_serve_the_addresses_of_the_etcd_port, peer_ports_bind_names_and_wildcards_like_client_ports,
         consul_keeps_ipv6_closed_if_only_ipv4_may_write, ip_acls_match_callers_in_their_own_family, limits_and_logs_use_the_callers_own_address,
         the_dns_limit_trusts_networks_of_either_family, a_zoo_cfg_stays_on_ipv4_if_the_jvm_flags_say_so],
        slow=[serve_forms_a_cluster_of_ipv6_peers, etcd_forms_a_cluster_of_ipv6_peers_on_the_ipv4_wildcard, a_zoo_cfg_forms_an_ensemble_of_ipv6_peers,
              consul_forms_a_datacenter_of_ipv6_servers_and_clients_of_both_families, consul_keeps_loopback_services_of_two_members_apart,
              init_and_join_make_a_cluster_with_tls_on_ipv6])
