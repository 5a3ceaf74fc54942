#!/usr/bin/env python3
"""Compares the DNS answers of a member and of an agent with those of the real Consul, on seeded random catalogs.

`Comparison.summary` removes the differences that docs/reference/discovery.md declares. Everything else must be equal.
"""
import ipaddress
import random
import uuid

from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from discovery import Agent, query, register

KINDS = ("A", "AAAA", "ANY", "CNAME", "SRV", "MX")
EXTERNAL = ("far1.node.example", "far2.node.example.", "FAR3.Node.Example", "missing.node.example", "elsewhere.test")
# These are neither IP addresses nor host names, but they fit into a DNS message.
ODD = ("10.0.0.1:80", "[fd00::1]", "10.0.0.256", "fe80::1%eth0", "two words")
# Consul sends no response at all if one instance has such an address.
UNENCODABLE = ("a..example", ".example", "x" * 64 + ".example", "x." * 130 + "example")


class RandomCatalog:
    """Nodes, instances and prepared queries, all with names that start with `seed`. A name in the zone never leads to a loop."""

    def __init__(self, seed):
        self.rng, self.seed = random.Random(seed), seed
        self.services = [f"s{seed}-{number}" for number in range(6)]
        self.nodes, self.requests, self.only_ours, self.service_addresses = [], [], [], []
        for number in range(10):
            self.add_node(f"{self.rng.choice('nN')}{seed}-{number}{self.rng.choice(['', '', '.rack'])}")
        for position, name in enumerate(self.services):
            for port in range(1, self.rng.randrange(2, 7)):
                self.add_instance(name, port, targets=[f"{other}.service" for other in self.services[:min(position, 2)]])
            self.add_query(name)

    def ipv4(self):
        return f"10.{self.seed}.{self.rng.randrange(2)}.{self.rng.randrange(1, 12)}"

    def ipv6(self):
        return self.rng.choice(["fd00::{}:{:x}", "FD00:0:0:0:0:0:{}:{:04X}"]).format(self.seed, self.rng.randrange(1, 12))

    def host_name(self, targets=()):
        inside = [*targets, *(f"{node['Node']}.node" for node in self.nodes[:3]), "nobody.node", "nobody.service", "0a000009.addr.dc1"]
        name = self.rng.choice(inside) + ".consul"
        return self.rng.choice([name, name + ".", name.upper(), *self.rng.sample(EXTERNAL, 3)])

    def address(self, targets=()):
        return self.rng.choice([self.ipv4(), self.ipv4(), self.ipv6(), f"::ffff:{self.ipv4()}", self.host_name(targets), self.host_name(targets),
                                self.host_name(targets), self.rng.choice(ODD), ""])

    def tagged_addresses(self):
        choices = {"lan_ipv4": [self.ipv4(), self.ipv4(), self.ipv6(), EXTERNAL[0], ""], "lan_ipv6": [self.ipv6(), self.ipv6(), self.ipv4(), ""],
                   "lan": [self.ipv4()], "wan": [self.ipv4()], "wan_ipv4": [self.ipv4()], "wan_ipv6": [self.ipv6()]}
        return {tag: self.rng.choice(addresses) for tag, addresses in choices.items() if self.rng.random() < 0.2}

    def status(self):
        return self.rng.choices(["passing", "warning", "critical"], [6, 2, 1])[0]

    def add_node(self, name):
        node = {"Node": name, "ID": str(uuid.UUID(int=self.rng.getrandbits(128))), "Address": self.address(),
                "TaggedAddresses": self.tagged_addresses(), "Meta": self.rng.choice([{}, {"rack": name}])}
        self.nodes.append(node)
        check = {"Node": name, "CheckID": "host", "Name": "host", "Status": self.status()}
        self.requests.append(("PUT", "txn", [{"Node": {"Verb": "set", "Node": node}}, {"Check": {"Verb": "set", "Check": check}}]))

    def add_instance(self, name, port, targets):
        node = self.rng.choice(self.nodes)
        address = self.rng.choice(["", self.address(targets), self.address(targets), node["Address"]])
        if name == self.services[-1] and is_ip(node["Address"]) and not has_tagged_host_name(node) and self.rng.random() < 0.5:
            address = f"{name}.service.consul"
        self.service_addresses.append(address)
        service = {"Service": self.rng.choice([name, name.upper()]), "Address": address, "Port": port,
                   "Tags": self.rng.sample(["Blue", "v1.2", "udp"], self.rng.randrange(3)),
                   "Weights": {"Passing": self.rng.randrange(1, 9), "Warning": self.rng.randrange(3)},
                   "TaggedAddresses": {tag: {"Address": text, "Port": 9} for tag, text in self.tagged_addresses().items()}}
        status = self.status()

        def registration(suffix, **changes):
            identifier = f"{name}-{port}{suffix}"
            return "PUT", "catalog/register", {"Node": node["Node"], "SkipNodeUpdate": True, "Service": service | {"ID": identifier} | changes,
                                               "Check": {"Name": identifier, "ServiceID": identifier, "Status": status}}
        self.requests.append(registration(""))
        if self.rng.random() < 0.2:
            self.requests.append(registration("-twin"))
        if self.rng.random() < 0.2:
            self.only_ours.append(registration("-invalid", Address=self.rng.choice(UNENCODABLE), TaggedAddresses={}))

    def add_query(self, name):
        selection = self.rng.choice([{}, {"OnlyPassing": True}, {"Tags": ["!blue"]}, {"IgnoreCheckIDs": ["host"]}])
        query = {"Name": name, "Service": {"Service": name, **selection}, "DNS": self.rng.choice([{}, {"TTL": "9s"}])}
        self.requests.append(("POST", "query", query))

    def questions(self):
        """Yields a name, the name under which Consul 1.8.7 has the same records, and a record type."""
        for name in [*self.services, "nobody"]:
            forms = ("{}.service", "{}.SERVICE.Dc1", "blue.{}.service", "v1.2.{}.service.dc1", "_{}._tcp.service", "_{}._udp.service.dc1", "{}.query",
                     "{}.query.dc1", "{}.service.dc2")
            pairs = [*((form, form) for form in forms), ("{}.service.dc1.dc", "{}.service.dc1"), ("{}.service.dc2.dc", "{}.service.dc2"),
                     ("blue.{}.service.default.ns.default.ap.dc1.dc", "blue.{}.service"), ("_{}._tcp.query", "{}.query")]
            for ours, theirs in pairs:
                yield from ((ours.format(name) + ".consul", theirs.format(name) + ".consul", kind) for kind in KINDS)
            yield from ((f"_{name}._blue{ours}.consul", f"_{name}._blue.consul", "SRV") for ours in ("", ".dc1", ".dc1.dc"))
        for node in self.nodes:
            for ours, theirs in ((node["Node"] + ".node",) * 2, (node["ID"] + ".node.dc1.dc", node["ID"] + ".node.dc1")):
                yield from ((f"{ours}.consul", f"{theirs}.consul", kind) for kind in (*KINDS, "TXT"))
        for label in ("0a000001.addr", "0A000001.addr.dc2", "fd000000000000000000000000000001.addr.dc1"):
            yield from ((f"{label}.consul", f"{label}.consul", kind) for kind in KINDS)

        plain_ipv4 = [address for address in self.service_addresses if is_ip(address) and ":" not in address]
        for text in filter(is_ip, [*(node["Address"] for node in self.nodes), *plain_ipv4]):
            address = ipaddress.ip_address(text)
            pointer = (getattr(address, "ipv4_mapped", None) or address).reverse_pointer
            if pointer.endswith("ip6.arpa") or not self.has_mapped_service_address(text):
                yield pointer, pointer, "PTR"

    def has_mapped_service_address(self, text):
        """Consul finds a service only under one spelling of its address, and may therefore name another service than Quorate."""
        return f"::ffff:{text}" in self.service_addresses


def is_ip(text):
    try:
        return "%" not in text and bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def has_tagged_host_name(node):
    return node["TaggedAddresses"].get("lan_ipv4") == EXTERNAL[0]


def records_of(reply, name):
    owner = name.lower().rstrip(".") + "."
    return frozenset((record.type, record.ttl, record.data.lower()) for record in reply.answer if record.name.lower() == owner)


def is_external(name):
    return not name.lower().endswith(".consul.")


class Comparison:
    """Compares the answers of `ours` with those of `consul`. `recursor` is the one that `ours` uses, if any."""

    def __init__(self, catalog, ours, consul, recursor=None):
        self.catalog, self.ours, self.consul, self.recursor = catalog, ours, consul, recursor

    def summary(self, reply, name, kind):
        """Returns the parts of a reply that must be equal. check_target covers the records that follow a CNAME."""
        records = {record for record in records_of(reply, name) if kind in (record[0], "ANY") or record[0] == "CNAME"}
        aliases = {record for record in records if record[0] == "CNAME" and record[2]}  # Consul turns an empty address into the root.
        records = aliases or {record for record in records if record[0] != "CNAME"}
        if kind == "PTR":
            return reply.code, frozenset(data for _, _, data in records)

        node = next((node for node in self.catalog.nodes if name.split(".node.")[0] in (node["Node"], node["ID"])), None)
        if node and kind in ("CNAME", "SRV", "MX"):
            records -= aliases
        elif node and has_tagged_host_name(node) and kind != "AAAA" and any(record.type == "CNAME" for record in reply.answer):
            records = {"an alias"}

        targets = {data.split(" ", 3)[3] for record_type, _, data in records_of(reply, name) if record_type == "SRV"}
        glue = {(record.name.lower(), record.data) for record in reply.additional
                if record.type in ("A", "AAAA") and record.name.lower() in targets and (self.recursor or not is_external(record.name))}
        return reply.code, frozenset(records), frozenset(glue), tuple(reply.authority if reply.code == "NXDOMAIN" else ())

    def check_target(self, reply, name, kind, **options):
        """Checks that the records after a CNAME are those that a query for its target returns."""
        target = next((data for record_type, _, data in records_of(reply, name) if record_type == "CNAME"), None)
        if target is None or kind == "CNAME":
            return
        if not is_external(target):
            expected = records_of(query(self.ours, target, kind, **options), target)
        elif self.recursor and kind in ("A", "AAAA", "ANY"):
            expected = records_of(query(self.recursor, target, "AAAA" if kind == "AAAA" else "A"), target)
        else:
            expected = frozenset()
        got = records_of(reply, target)
        if any(record[0] == "CNAME" for record in expected):
            same((name, kind, [record[0] for record in got]), (name, kind, ["CNAME"]))
        else:
            same((name, kind, got), (name, kind, expected))

    def compare(self, our_name, their_name, kind):
        """Both choose an alias at random, so this repeats the question until both have given the same set of replies."""
        options = self.catalog.rng.choice([{"edns": 8192}, {"edns": 8192, "tcp": True}])
        ours, theirs = set(), set()
        for attempt in range(300):
            reply = query(self.ours, our_name, kind, **options)
            ours.add(self.summary(reply, our_name, kind))
            theirs.add(self.summary(query(self.consul, their_name, kind, **options), their_name, kind))
            if attempt == 0:
                self.check_target(reply, our_name, kind, **options)
            may_vary = kind == "A" and any(record.type == "CNAME" for record in reply.answer)
            if ours == theirs and (attempt >= 4 or not may_vary):
                return
        raise AssertionError(f"seed {self.catalog.seed}, {kind} {our_name}:\nonly ours: {ours - theirs}\nonly Consul's: {theirs - ours}")


def compare_on_catalogs(seeds):
    our_settings = ["--dns", "node_ttl=3s,service_ttl=5s"]
    with Quorate(dns=True, flags=["--dns", "domain=example"]) as outside, Quorate(dns=True, flags=our_settings) as servers:
        recursor, member = outside.members[0], servers.members[0]
        for name, address in (("far1", "192.0.2.1"), ("far2", "192.0.2.2"), ("far3", "2001:db8::3")):
            register(recursor, name, address)
        agent = Agent(servers, *our_settings, "--recursor", recursor.dns)
        agent.words += ["--listen-dns", agent.dns]
        settings = {"recursors": [recursor.dns], "dns_config": {"node_ttl": "3s", "service_ttl": {"*": "5s"}}}
        with agent, Consul(dns=True, settings=settings) as theirs:
            consul = theirs.members[0]
            for catalog in map(RandomCatalog, seeds):
                for request in catalog.requests:
                    consul.call(*request).good
                for request in catalog.requests + catalog.only_ours:
                    member.call(*request).good
                for comparison in (Comparison(catalog, member, consul), Comparison(catalog, agent, consul, recursor)):
                    for question in catalog.questions():
                        comparison.compare(*question)


@needs_consul
def answers_match_consul_on_random_catalogs():
    compare_on_catalogs([1])


@needs_consul
def answers_match_consul_on_many_random_catalogs():
    compare_on_catalogs(range(2, 18))


if __name__ == "__main__":
    run([answers_match_consul_on_random_catalogs], slow=[answers_match_consul_on_many_random_catalogs])
