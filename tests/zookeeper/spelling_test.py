#!/usr/bin/env python3
"""Starts ensembles from zoo.cfg files that spell the same server differently."""
from harness.cluster import Proxy, free_ports, wait_for
from harness.zookeeper.servers import run, same
from server_lines_test import Hosts, found, roll_out


def by_name(host):
    return host.peer.replace("127.0.0.1", "localhost")


def start(host, listed, spell):
    """Starts `host` with a file that has the address spell(host, server) for each listed server."""
    config = host.edit(listed).data_dir / "zoo.cfg"
    for server in listed:
        config.write_text(config.read_text().replace(f"={server.peer}:", f"={spell(host, server)}:"))
    return host.start()


def own_line_differs(host, server):
    return by_name(server) if server is host else server.peer


def one_file_differs(host, server):
    return by_name(server) if host.id == 2 else server.peer


def every_file_differs(host, server):
    return server.peer.replace("127.0.0.1", ["localhost", "127.0.0.1", "LOCALHOST"][(host.id + server.id) % 3])


def differently_spelled_files_form_one_ensemble_in_any_start_order():
    for spell in (own_line_differs, one_file_differs, every_file_differs):
        for one_by_one in (False, True):
            with Hosts(3) as servers:
                first, second, third = hosts = servers.members
                start(first, hosts, spell)
                if one_by_one:
                    first.await_log("is serving")
                start(second, hosts, spell)
                if one_by_one:
                    second.put("/data")
                start(third, hosts, spell).put("/data")
                assert all(host.has("/data") for host in hosts), (spell, one_by_one)
                same(sorted(first.member_ids()), ["n1", "n2", "n3"])


def servers_behind_forwarded_ports_form_an_ensemble_and_grow():
    with Hosts(4) as servers:
        proxies = {host: Proxy(host.peer) for host in servers.members}

        def spell(host, server):
            return server.peer if server is host else proxies[server].address
        for hosts in (servers.members[:3], servers.members):
            for host in hosts:
                start(host, hosts, spell)
            host.put(f"/{len(hosts)}")
        assert all(host.has("/3") and host.has("/4") for host in hosts)
        table = host.administer("member", "list")
        assert all(proxy.address in table for proxy in proxies.values()), table


def corrected_files_change_the_ids_only_of_directories_without_entries():
    with Hosts(3) as servers:
        hosts, wrong = servers.members, free_ports(3)
        for host in hosts:
            start(host, hosts, lambda host, server: server.peer if server is host else f"127.0.0.1:{wrong[server.id - 1]}")
        for host in hosts:
            host.await_log("is serving")
        found(hosts)
        before = hosts[0].member_ids()
        for host in hosts:
            host.kill()
        for host in hosts:
            start(host, hosts, lambda host, server: by_name(server))
        wait_for("the new addresses", lambda: all(by_name(host) in hosts[0].administer("member", "list") for host in hosts))
        same(hosts[0].member_ids(), before)
        assert all(host.has("/data") for host in hosts)


def a_line_that_names_a_server_of_another_ensemble_merges_nothing():
    for own_host in ("localhost", "0.0.0.0"):
        with Hosts(5) as servers:
            ours, theirs = servers.members[:3], servers.members[3:]
            roll_out(ours[:1], ours)
            for number, host in enumerate(theirs, 2):
                host.id, host.own_host, host.flags = number, own_host, ["--listen-peer", host.peer]
            roll_out(theirs, [ours[0], *theirs])
            theirs[0].put("/theirs")
            roll_out(ours[1:], ours)
            ours[0].put("/ours")
            assert all(host.has("/ours") and not host.has("/theirs") for host in ours)
            assert all(host.has("/theirs") and not host.has("/ours") for host in theirs)


if __name__ == "__main__":
    run([differently_spelled_files_form_one_ensemble_in_any_start_order, servers_behind_forwarded_ports_form_an_ensemble_and_grow,
         corrected_files_change_the_ids_only_of_directories_without_entries, a_line_that_names_a_server_of_another_ensemble_merges_nothing])
