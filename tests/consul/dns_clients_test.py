#!/usr/bin/env python3
"""Runs real DNS clients against Quorate, and with --slow also resolvers. Each is configured with the server under test as its only
upstream.

`tools/install-packages dns` installs the clients.
"""
import pathlib
import socket
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul import dns_wire
from harness.consul.api import Connection
from harness.consul.servers import Quorate, run, same
from discovery import CheckTarget, port_of, register, register_many, running

PROGRAMS = cluster.ROOT / "build/dns/usr/sbin"


def dig_and_kdig_resolve_services_and_nodes():
    def lines(*words):
        command = [program, "@127.0.0.1", "-p", str(port_of(server.dns)), "+short", "+timeout=60", *words]
        printed = subprocess.run(command, capture_output=True, text=True, check=True, timeout=PATIENCE_SECONDS).stdout
        return sorted(filter(None, printed.splitlines()))
    with Quorate(dns=True) as servers:
        addresses = register_many(server := servers.members[0], "big", 100)
        register(server, "db", "fd00::1", {"Service": "pg", "Port": 5432, "Tags": ["primary"]}, NodeMeta={"rack": "7"})
        for program in ("dig", "kdig"):
            same(lines("Primary.PG.service.consul", "AAAA", "+dnssec"), ["fd00::1"])
            same(lines("_pg._tcp.service.consul", "SRV", "+tcp"), ["1 1 5432 db.node.dc1.consul."])
            same(lines("db.node.consul", "TXT"), ['"rack=7"'])
            same(lines("-x", "fd00::1"), ["db.node.dc1.consul."])
            same(lines("big.service.consul", "A"), addresses)  # The UDP answer is truncated, so the client retries over TCP.


def haproxy(servers, service, address):
    file = servers.directory / "haproxy.cfg"
    file.write_text(f"""
global
  maxconn 50
  nbthread 1
  stats socket {servers.directory}/haproxy.socket
resolvers quorate
  nameserver n1 {servers.members[0].dns}
  accepted_payload_size 8192
  timeout resolve 200ms
  hold valid 200ms
  hold timeout 10m
listen front
  mode http
  bind {address}
  balance roundrobin
  server-template s 300 _{service}._tcp.service.consul resolvers quorate resolve-opts allow-dup-ip resolve-prefer ipv4 init-addr none
""")
    return running([PROGRAMS / "haproxy", "-db", "-f", file], servers.directory / "haproxy.log")


def haproxy_follows_srv_records():
    def statuses():
        with Connection(address) as connection:
            return {connection.call("GET", "/").code for _ in range(6)}
    address = "127.0.0.1:%d" % tuple(free_ports(1))
    with Quorate(dns=True) as servers, CheckTarget({"/": 201}) as a, CheckTarget({"/": 202}) as b, CheckTarget({"/": 203}, "127.0.0.2") as c:
        server = servers.members[0]
        for name, target, own in (("a", a, ""), ("b", b, ""), ("c", c, "127.0.0.2")):
            register(server, "host", "127.0.0.1", {"ID": name, "Service": "web", "Port": target.port, "Address": own})
        with haproxy(servers, "web", address):
            wait_for("all three to be used", lambda: statuses() == {201, 202, 203})
            register(server, "host", "127.0.0.1", Check={"Name": "b", "ServiceID": "b", "Status": "critical"})
            wait_for("the sick one to be left out", lambda: statuses() == {201, 203})


def haproxy_keeps_a_stable_subset_of_300_instances():
    def slots():
        with socket.socket(socket.AF_UNIX) as link:
            link.connect(str(servers.directory / "haproxy.socket"))
            link.sendall(b"show servers state\n")
            return {(row[3], row[17]) for row in map(str.split, link.makefile()) if len(row) > 17 and "addr.dc1" in row[17]}
    with Quorate(dns=True) as servers:
        register_many(server := servers.members[0], "big", 300)
        fitting = len(dns_wire.query(port_of(server.dns), "_big._tcp.service.consul", "SRV", edns=8192).answer)
        with haproxy(servers, "big", "127.0.0.1:%d" % tuple(free_ports(1))):
            wait_for("its servers", lambda: len(slots()) == fitting)
            first, polls = slots(), server.metric("quorate_dns_truncated_total")
            wait_for("ten more polls", lambda: server.metric("quorate_dns_truncated_total") >= polls + 10)
            same(slots(), first)


def check_resolver(command, configuration):
    """Starts a resolver that forwards to Quorate, and checks its answers.

    `configuration` is a template with the fields `own` (the resolver's port) and `quorate` (Quorate's DNS port). It is written to a file,
    whose path is appended to `command`.
    """
    def query(*question, **options):
        return dns_wire.query(port, *question, **options)

    def expect(code, data, *question, **options):  # Retries on SERVFAIL, which a resolver returns if its upstream is slow.
        reply = wait_for(question, lambda: (got := query(*question, **options)).code != "SERVFAIL" and got)
        same((question, reply.code, reply.data), (question, code, data))
    port, = free_ports(1)
    with Quorate(dns=True) as servers:
        addresses = register_many(server := servers.members[0], "big", 300)
        register(server, "db", "10.0.0.9", {"Service": "pg", "Port": 5432, "Tags": ["primary"]})
        register(server, "db", "10.0.0.9", {"Service": "named", "Address": "db.node.consul"})
        file = servers.directory / "resolver.conf"
        file.write_text(configuration % {"own": port, "quorate": port_of(server.dns)})
        (servers.directory / "hints").write_text(". 3600 NS root.\nroot. 3600 A 127.0.0.1\n")
        with running([*command, file], servers.directory / "resolver.log"):
            expect("NOERROR", [], "pg.service.consul", "AAAA")
            expect("NOERROR", ["10.0.0.9"], "Primary.pg.service.dc1.consul")
            expect("NOERROR", ["1 1 5432 db.node.dc1.consul."], "_pg._tcp.service.consul", "SRV")
            expect("NOERROR", ["10.0.0.9", "db.node.consul."], "named.service.consul")
            expect("NOERROR", addresses, "big.service.consul", tcp=True)
            expect("NXDOMAIN", [], "late.service.consul")
            register(server, "db", "10.0.0.9", {"Service": "late"})
            wait_for("a new service", lambda: query("late.service.consul").data == ["10.0.0.9"])


def dnsmasq_forwards_to_quorate():
    check_resolver([PROGRAMS / "dnsmasq", "--no-daemon", "--log-facility=-", "-C"], """
        port=%(own)d
        listen-address=127.0.0.1
        bind-interfaces
        no-resolv
        no-hosts
        server=/consul/127.0.0.1#%(quorate)d
    """)


def unbound_forwards_to_quorate():
    """Uses Unbound's strictest settings: it queries label by label, in mixed case, and gives up at the first NXDOMAIN."""
    check_resolver([PROGRAMS / "unbound", "-d", "-c"], """
        server:
            interface: 127.0.0.1@%(own)d
            outgoing-interface: 127.0.0.1
            do-ip6: no
            username: ""
            chroot: ""
            directory: ""
            pidfile: ""
            use-syslog: no
            do-not-query-localhost: no
            domain-insecure: "consul"
            qname-minimisation-strict: yes
            use-caps-for-id: yes
        stub-zone:
            name: "consul"
            stub-addr: 127.0.0.1@%(quorate)d
        forward-zone:
            name: "."
            forward-addr: 127.0.0.1@%(quorate)d
    """)


def bind_forwards_to_quorate():
    check_resolver([PROGRAMS / "named", "-g", "-4", "-n", "1", "-c"], """
        options {
            port %(quorate)d; listen-on port %(own)d { 127.0.0.1; }; query-source address 127.0.0.1;
            pid-file none; session-keyfile none; dnssec-validation no; max-records-per-type 0;
        };
        controls { };
        zone "." { type hint; file "hints"; };
        zone "consul" { type forward; forward only; forwarders { 127.0.0.1 port %(quorate)d; }; };
    """)


def systemd_resolved_forwards_to_quorate():
    """Runs systemd-resolved with a private /run, which holds its configuration and hides the host's bus.

    The program has no flag for a configuration file. It runs as a user other than root, because root would switch to a dedicated user.
    """
    alone = ["unshare", "--map-user=1", "--map-group=1", "--mount", "--keep-caps", "sh", "-ec"]
    if subprocess.run([*alone, "mount -t tmpfs none /run"], capture_output=True).returncode:
        raise cluster.Skipped("this user gets no namespaces")
    if len(pathlib.Path("/proc/net/route").read_text().splitlines()) == 1:
        raise cluster.Skipped("on a host without a network it asks nobody, not even on loopback")
    check_resolver([*alone, f"""
        mount -t tmpfs none /run
        mkdir -p /run/systemd/resolve /run/systemd/resolved.conf.d
        cp "$0" /run/systemd/resolved.conf.d/zz.conf
        LD_LIBRARY_PATH=$(echo {PROGRAMS}/../lib/*/systemd) exec {PROGRAMS}/../../lib/systemd/systemd-resolved
    """], """
        [Resolve]
        DNS=
        DNS=127.0.0.1:%(quorate)d
        FallbackDNS=
        Domains=~consul
        DNSSEC=false
        LLMNR=no
        MulticastDNS=no
        DNSStubListener=no
        DNSStubListenerExtra=127.0.0.1:%(own)d
    """)


if __name__ == "__main__":
    run([dig_and_kdig_resolve_services_and_nodes, haproxy_follows_srv_records],
        slow=[haproxy_keeps_a_stable_subset_of_300_instances, dnsmasq_forwards_to_quorate, unbound_forwards_to_quorate, bind_forwards_to_quorate,
              systemd_resolved_forwards_to_quorate])
