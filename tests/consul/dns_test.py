#!/usr/bin/env python3
"""Tests the DNS port: the comparison with Consul's answers, the intended improvements over Consul, and bad input."""
import contextlib
import ipaddress
import random
import socket

from harness import cluster
from harness.cluster import free_ports, wait_for
from harness.consul.dns_wire import Reply, datagrams, framed, question, read_framed
from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from discovery import Agent, make_token, port_of, query, quorate, register, register_many, token_file

SERVICES = """web.service WeB.SERVICE.Dc1 primary.web.service PRIMARY.web.service.dc1 v1.2.web.service other.web.service a.primary.web.service
              _web._tcp.service _web._primary.service.dc1 _web._udp.service six.service outside.service same.service sick.service
              lost.service nobody.service web.service.dc2 web.service.a.b web.nonsense best.query by-web.query.dc1 by-sick.query none.query"""
OTHERS = """A:One.node A:one.node.DC1 AAAA:three.node ANY:one.node TXT:one.node A:four.example.node A:nobody.node A:inside.service
            SRV:inside.service SRV:_web._tcp SRV:_web._primary.dc1 A:0a010002.addr.dc1 AAAA:fd000000000000000000000000000004.addr NS:"""


def fill(server):
    web = {"Service": "Web", "Port": 80, "Weights": {"Passing": 5, "Warning": 2}}
    register(server, "One", "10.0.0.1", web | {"Tags": ["Primary", "v1.2"]}, NodeMeta={"rack": "a =`1", "rfc1035-x": "raw"})
    register(server, "two", "10.0.0.2", web | {"Address": "10.1.0.2"}, Check={"Name": "w", "ServiceID": "Web", "Status": "warning"})
    register(server, "two", "10.0.0.2", web | {"ID": "again", "Address": "10.1.0.2", "Port": 81})
    register(server, "two", "10.0.0.2", {"Service": "inside", "Address": "one.node.consul"})
    register(server, "two", "10.0.0.2", {"Service": "same", "Address": "10.0.0.2"})
    register(server, "two", "10.0.0.2", {"Service": "sick"}, Check={"Name": "c", "ServiceID": "sick", "Status": "critical"})
    register(server, "three", "fd00::3", {"Service": "six", "Address": "fd00::4"})
    register(server, "four.example", "db.example", {"Service": "outside", "Port": 5432})
    register(server, "five", "10.0.0.5", {"Service": "lost"}, Check={"Name": "node", "Status": "critical"})
    server.call("POST", "query", {"Name": "best", "Service": {"Service": "web", "OnlyPassing": True}, "DNS": {"TTL": "9s"}}).good
    server.call("POST", "query", {"Name": "by-", "Template": {"Type": "name_prefix_match"}, "Service": {"Service": "${name.suffix}"}}).good


def comparable_parts(reply):
    """Returns the parts of a reply that are compared. Ignores the duplicates and node metadata that Consul puts in the additional section."""
    return reply.code, sorted(reply.answer), reply.authority, {record for record in reply.additional if record.type != "TXT"}


@needs_consul
def dns_answers_match_consul():
    questions = [(f"{name}.consul", kind) for name in SERVICES.split() for kind in ("A", "AAAA", "SRV", "ANY", "MX")]
    questions += [(f"{name}.consul", kind) for kind, name in (word.split(":") for word in OTHERS.split())] + [("elsewhere.example", "A")]
    questions += [(ipaddress.ip_address(address).reverse_pointer, "PTR") for address in ("10.0.0.1", "10.0.0.2", "10.1.0.2", "fd00::3")]
    with Quorate(dns=True) as ours, Consul(dns=True) as theirs:
        both = ours.members + theirs.members
        for server in both:
            fill(server)
        for query_args in questions:
            for options in ({}, {"edns": 1232}, {"tcp": True}):
                same(*((query_args, comparable_parts(query(server, *query_args, **options))) for server in both))


def missing_names_get_nxdomain_and_missing_types_get_no_data():
    with Quorate(dns=True, flags=["--dns", "negative_ttl=7s"]) as servers:
        fill(server := servers.members[0])
        no_data = """AAAA:web.service SOA:web.service NS:web.service AAAA:one.node SRV:one.node TXT:two.node AAAA:0a000001.addr A: A:dc1
                     A:service A:service.dc1 A:_tcp.service A:node A:addr.dc1 A:query"""
        for code, words in (("NOERROR", no_data), ("NXDOMAIN", "A:sick.service SOA:nobody.service A:zz.addr A:0a00.addr A:dc2")):
            for kind, name in (word.split(":") for word in words.split()):
                reply = query(server, f"{name}.consul", kind)
                same((name, reply.code, reply.answer, [record[:3] for record in reply.authority]), (name, code, [], [("consul.", "SOA", 7)]))
        same(query(server, "consul", "SOA").data, ["ns.consul. hostmaster.consul. 3600 600 86400 7"])
        same(query(server, "ns.consul").data, ["127.0.0.1"])
        same(query(server, "9.9.9.10.in-addr.arpa", "PTR").code, "NXDOMAIN")
        same(query(server, "web.service.consul", "TXT").data, ["rack=a =``1", "raw"])
        register(server, "x" * 70, "10.0.0.7", {"Service": "long"})
        same(query(server, "long.service.consul", "SRV").data, ["1 1 0 0a000007.addr.dc1.consul."])
        register(server, "ring", "ring.node.consul")
        same(query(server, "ring.node.consul").code, "SERVFAIL")


def dns_settings_change_domains_ttls_and_filtering():
    settings = "domain=SD.Example.,alt_domain=consul,node_ttl=1m,service_ttl=3,service_ttl.s*=4s,service_ttl.six=5s"
    with Quorate(dns=True, flags=["--dns", settings, "--dns", "only_passing=true"]) as servers:
        fill(server := servers.members[0])
        for name, ttl in (("one.node", 60), ("web.service", 3), ("same.service", 4), ("six.service", 5), ("best.query", 9), ("by-six.query", 5)):
            same(query(server, f"{name}.sd.example", "ANY").answer[0].ttl, ttl)
        for domain in ("sd.example.", "consul."):
            same(query(server, f"web.service.{domain}", "SRV").data, [f"1 5 80 One.node.dc1.{domain}", f"1 5 81 0a010002.addr.dc1.{domain}"])
        for flag, wrong, message in (("--dns", "node_tll=1s", "did you mean node_ttl"), ("--dns", "trusted=::1,10/8", '"10/8" is not a network'),
                                     ("--dns", "domain=a..b", "not a domain"), ("--check-networks", "10.0.0.0/33", "not a network")):
            done = quorate("serve", "--data-dir", server.data_dir, "--listen-etcd", server.etcd, "--listen-dns", server.dns, flag, wrong)
            assert done.returncode == 2 and flag in done.stderr and message in done.stderr, done


def labelled_names_resolve_and_their_parents_exist():
    for datacenter in ("dc1", "ap", "port"):
        with Quorate(dns=True, settings={"datacenter": datacenter}) as servers:
            register(server := servers.members[0], "one", "10.0.0.1", {"Service": "web"})
            register(server, "one", "10.0.0.1", {"Service": "_odd"})
            server.call("POST", "query", {"Name": "best.one", "Service": {"Service": "web"}}).good
            for suffix in (datacenter, f"{datacenter}.dc", f"default.ap.{datacenter}.dc", "default.ns.default.ap"):
                for prefix in ("web.service", "_odd.service", "_web._tcp", "one.node", "best.one.query", "_best.one._udp.query", "0a000001.addr"):
                    labels = f"{prefix}.{suffix}.consul".split(".")
                    same((labels, query(server, ".".join(labels)).data), (labels, ["10.0.0.1"]))
                    # A resolver that minimizes its queries (RFC 9156) gives up at the first parent that does not exist.
                    first_parent = prefix.count(".") if prefix.endswith("query") else 1
                    parents = [".".join(labels[at:]) for at in range(first_parent, len(labels))]
                    same([parent for parent in parents if query(server, parent).code != "NOERROR"], [])
            for suffix in ("other.dc", "other.ns", "other.ap", "other.peer", "other.sg", f"{datacenter}.dc.{datacenter}"):
                same((suffix, query(server, f"web.service.{suffix}.consul").code), (suffix, "NXDOMAIN"))


def clients_are_spread_over_instances_with_host_names():
    with Quorate(dns=True) as servers, Agent(servers, "--listen-dns", agent_dns := f"127.0.0.1:{free_ports(1)[0]}") as agent:
        server, agent.dns = servers.members[0], agent_dns
        names = {f"db{number}.example." for number in range(5)}
        for number, name in enumerate(sorted(names)):
            register(server, f"own{number}", "10.0.0.1", {"Service": "db", "Address": name})
            register(server, f"inherited{number}", name, {"Service": "on-named-hosts"})
            register(server, f"own{number}", "10.0.0.1", {"Service": "mixed", "Address": name})
        register(server, "six", "fd00::1", {"Service": "mixed"})
        register(server, "other", "10.0.0.2", {"Service": "indirect", "Address": "db.service.consul"})
        server.call("POST", "query", {"Name": "any", "Service": {"Service": "db"}}).good
        server.call("POST", "query", {"Name": "near", "Service": {"Service": "on-named-hosts", "Near": "Inherited3"}}).good

        cases = [(name, kind, names) for name in ("db.service", "on-named-hosts.service", "any.query") for kind in ("A", "AAAA", "ANY", "CNAME")]
        cases += [("indirect.service", "A", names), ("mixed.service", "A", names), ("mixed.service", "AAAA", {"fd00::1"}),
                  ("near.query", "A", {"db3.example."})]
        for target in (server, agent):
            for name, kind, expected in cases:
                # The chance to miss one of five names is 1e-9.
                same((name, kind, {query(target, f"{name}.consul", kind).answer[-1].data for _ in range(100)}), (name, kind, expected))


def a_record_limit_gives_each_response_a_random_few():
    with Quorate(dns=True, flags=["--dns", "a_record_limit=2"]) as servers:
        addresses = register_many(server := servers.members[0], "web", 5)
        replies = [query(server, "web.service.consul") for _ in range(100)]
        same({(len(reply.answer), reply.truncated) for reply in replies}, {(2, False)})
        same(sorted({address for reply in replies for address in reply.data}), addresses)
        same(len(query(server, "web.service.consul", "SRV").answer), 5)


def cached_answers_follow_every_change():
    questions = [("web.service.consul", "A"), ("alias.service.consul", "A"), ("alias.service.consul", "SRV"), ("q.query.consul", "A"),
                 ("a.node.consul", "A"), ("1.0.0.10.in-addr.arpa", "PTR"), (ipaddress.ip_address("fd00::1").reverse_pointer, "PTR")]
    with Quorate(dns=True) as servers:
        server, rng = servers.members[0], random.Random(1)
        identifier = server.call("POST", "query", {"Name": "q", "Service": {"Service": "web"}}).good["ID"]
        for step in range(60):
            node, address = rng.choice("ab"), rng.choice(["10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "FD00:0::1"])
            server.put(*rng.choice([
                ("catalog/register", {"Node": node, "Address": address}),
                ("catalog/register", {"Node": node, "Address": "10.0.0.3", "SkipNodeUpdate": True,
                                      "Service": {"Service": "web", "Address": address}}),
                ("catalog/register", {"Node": "c", "Address": "10.0.0.4",
                                      "Service": {"Service": "alias", "Address": rng.choice(["a.node.consul", "web.service.consul"])}}),
                ("catalog/register", {"Node": node, "Address": address, "SkipNodeUpdate": True,
                                      "Check": {"Name": "c", "Status": rng.choice(["passing", "critical"])}}),
                ("catalog/deregister", {"Node": node, "ServiceID": rng.choice(["", "web"])}),
                (f"query/{identifier}", {"Name": "q", "Service": {"Service": rng.choice(["web", "alias"])}})])).good
            for name, kind in questions:
                cached = query(server, name, kind)
                # A forwarded query with new settings has a cache of its own, which is empty.
                fresh = Reply(server.put(f"internal/agent/dns?client=::1&settings=rate={1000 + step}", question(name, kind)).body)
                same(*((step, name, reply.code, reply.data, sorted(reply.additional)) for reply in (cached, fresh)))


def query_from(server, source, *query_args, **options):
    with datagrams(port_of(server.dns), source) as link:
        link.send(question(*query_args, **options))
        return Reply(link.recv(65535))


def large_dns_answers_are_truncated_to_a_stable_subset():
    with Quorate(dns=True) as servers:
        addresses = register_many(server := servers.members[0], "big", 300)
        same(query(server, "big.service.consul", edns=8192).data, addresses)
        for edns, limit in ((None, 512), (100, 512), (1232, 1232), (65535, 8192)):
            replies = [query(server, "big.service.consul", "SRV", edns=edns) for _ in range(10)]
            assert all(reply.truncated and limit - 44 < len(reply.bytes) <= limit and len(reply.additional) < 3 for reply in replies)
            assert len({tuple(reply.data) for reply in replies}) == 1 < len({tuple(reply.answer) for reply in replies})
        assert len({address for host in range(1, 60) for address in query_from(server, f"127.0.0.{host}", "big.service.consul").data}) > 250
        before = set(query(server, "big.service.consul").data)
        register_many(server, "big", 301)
        assert len(before - set(query(server, "big.service.consul").data)) <= 1
        register_many(server, "big", 600)
        whole = query(server, "big.service.consul", "SRV", tcp=True)
        same(sorted(data.split()[3] for data in whole.data), sorted({record.name for record in whole.additional}))
        same(len(whole.answer), 600)
        register_many(server, "big", 1600)
        cut = query(server, "big.service.consul", "SRV", tcp=True)
        assert cut.code == "NOERROR" and not cut.truncated and 1450 < len(cut.answer) < 1600


def query_near_ip_puts_the_host_of_the_client_first():
    with Quorate(dns=True) as servers:
        server = servers.members[0]
        for host in range(1, 40):
            register(server, f"h{host}", f"127.0.0.{host}", {"Service": "cache"})
        server.call("POST", "query", {"Name": "close", "Service": {"Service": "cache", "Near": "_ip"}}).good
        for host in range(1, 40):
            same(query_from(server, f"127.0.0.{host}", "_close._tcp.query.consul").answer[0].data, f"127.0.0.{host}")


def all_nodes_give_the_same_dns_answer_even_without_a_quorum():
    with Quorate(3, dns=True) as servers:
        register_many(servers.members[0], "big", 100)
        for member in servers.members:
            wait_for("all instances", lambda: len(query(member, "big.service.consul", tcp=True).answer) == 100)
        part, = {tuple(query(member, "big.service.consul").data) for member in servers.members}
        *others, last = servers.leader_first()
        for member in others:
            member.kill()
        same(tuple(query(last, "big.service.consul").data), part)


def dns_answers_only_with_records_that_its_token_may_read():
    with Quorate(dns=True, acl="deny") as servers:
        fill(server := servers.members[0])
        token = make_token(server, "dns", 'node "One" { policy = "read" } service_prefix "" { policy = "read" }')
        server.call("POST", "query", {"Name": "open", "Token": token, "Service": {"Service": "web"}}).good
        names = ["web.service.consul", "best.query.consul", "one.node.consul", "1.0.0.10.in-addr.arpa"]
        same({query(server, name, "ANY").code for name in names}, {"NXDOMAIN"})
        same(query(server, "open.query.consul").data, ["10.0.0.1"])
        server.kill()
        wait_for("its return", server.start("--dns", f"token_file={token_file(servers, token)}").healthy)
        same([query(server, name).data for name in names[:3]], [["10.0.0.1"]] * 3)
        server.delete("acl/token/" + server.get("acl/token/self", token=token).good["AccessorID"]).good
        same(query(server, names[0]).code, "NXDOMAIN")


def untrusted_dns_clients_over_the_rate_limit_are_sent_to_tcp():
    with Quorate(dns=True, flags=["--dns", "rate=512,trusted=127.0.9.0/24"]) as servers:
        register_many(server := servers.members[0], "big", 200)
        query_args = ("big.service.consul", "SRV", 8192)
        short = next(reply for reply in (query_from(server, f"127.0.0.{host}", *query_args) for host in range(1, 250)) if not reply.answer)
        assert short.truncated and len(short.bytes) == len(question(*query_args))
        same(len(query(server, "big.service.consul", tcp=True).answer), 200)
        assert all(query_from(server, "127.0.9.1", *query_args).answer for _ in range(20))
        same(server.metric("quorate_dns_limited_total"), 1)


def reply_comes_from_the_address_that_was_queried():
    port, = free_ports(1)
    with Quorate(flags=["--listen-dns", f"0.0.0.0:{port}"]), datagrams(port) as link:
        link.connect(("127.0.0.77", port))
        link.send(question("n1.node.consul"))
        same(Reply(link.recv(512)).data, ["127.0.0.1"])


def malformed_datagrams_get_an_error_or_no_reply():
    good, with_edns = question("n1.node.consul"), question("n1.node.consul", edns=512)
    with Quorate(dns=True) as servers, datagrams(port_of(servers.members[0].dns)) as link:
        for unanswered in (b"", good[:11], question("n1.node.consul", flags=0x8000)):
            link.send(unanswered)
        for message, code in ((good[:12], "FORMERR"), (good[:-1], "FORMERR"), (good[:12] + b"\xc0\x0c\0\1\0\1", "FORMERR"),
                              (question("a." * 130), "FORMERR"), (with_edns[:11] + b"\2" + with_edns[12:] + with_edns[-11:], "FORMERR"),
                              (question("consul", edns=512, version=1), "BADVERS"), (question("consul", "SOA", flags=5 << 11), "NOTIMP"),
                              (question("consul", "AXFR"), "NOTIMP"), (question("consul", klass=3), "REFUSED"), (question("", "NS"), "REFUSED")):
            link.send(message)
            reply = Reply(link.recv(65535))
            assert reply.code == code and len(reply.bytes) <= len(message), (message, reply.code)
        rng = random.Random(1)
        for _ in range(20):
            for _ in range(50):
                link.send(good[:12] + rng.randbytes(rng.randrange(100)))
            assert all(link.recv(512) for _ in range(50))
        link.send(good + bytes(60_000))
        same(Reply(link.recv(512)).data, ["127.0.0.1"])


def dns_port_survives_pipelining_stalled_and_non_reading_clients():
    with Quorate(dns=True, start=False) as servers, contextlib.ExitStack() as stack:
        def connect():
            return stack.enter_context(socket.create_connection(("127.0.0.1", port_of(server.dns)), 120))
        server = servers.members[0]
        server.open_files_max = 600
        wait_for("its start", server.start().healthy)
        register_many(server, "big", 500)
        before = server.resident_bytes()
        connect().sendall(framed(question("big.service.consul", "SRV")) * 1500)  # 50 MB of answers
        link = connect()
        link.sendall(b"".join(framed(question("n1.node.consul", number=number)) for number in range(1500)))
        link.shutdown(socket.SHUT_WR)
        with link.makefile("rb") as file:
            same([read_framed(file).number for _ in range(1500)], list(range(1500)))
        cluster.assert_growth_below(30 << 20, before, server.resident_bytes())
        for _ in range(700):
            connect().send(b"\xff")
        same(query(server, "n1.node.consul", tcp=True).data, ["127.0.0.1"])
        assert server.put("kv/still", "there").good


if __name__ == "__main__":
    run([dns_answers_match_consul, missing_names_get_nxdomain_and_missing_types_get_no_data, dns_settings_change_domains_ttls_and_filtering,
         labelled_names_resolve_and_their_parents_exist, clients_are_spread_over_instances_with_host_names,
         a_record_limit_gives_each_response_a_random_few, cached_answers_follow_every_change, large_dns_answers_are_truncated_to_a_stable_subset,
         query_near_ip_puts_the_host_of_the_client_first, dns_answers_only_with_records_that_its_token_may_read,
         untrusted_dns_clients_over_the_rate_limit_are_sent_to_tcp,
         reply_comes_from_the_address_that_was_queried, malformed_datagrams_get_an_error_or_no_reply],
        slow=[all_nodes_give_the_same_dns_answer_even_without_a_quorum, dns_port_survives_pipelining_stalled_and_non_reading_clients])
