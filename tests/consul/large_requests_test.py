#!/usr/bin/env python3
"""Tests valid but expensive requests with real threads, sockets and restarts. src/frontend/consul/cost_test.cc measures their cost."""
import concurrent.futures
import contextlib
import urllib.parse

from harness import cluster
from harness.consul.servers import datacenter, quorate_only, run, same


@quorate_only
def service_with_many_tags_and_checks_stores_its_tags_once():
    with datacenter() as servers:
        member = servers.members[0]
        member.put("agent/service/register", {"Name": "fat", "Tags": [""] * 100_000, "Checks": [{"TTL": "1h"}] * 400}).good
        for restarted in (False, True):
            if restarted:
                member.kill()
                member.start()
            check = member.retry("PUT", "txn", [{"Check": {"Verb": "get", "Check": {"Node": member.name, "CheckID": "service:fat:400"}}}])
            same(len(check.good["Results"][0]["Check"]["ServiceTags"]), 100_000)
            assert member.metric("quorate_consul_state_bytes") < 1 << 20
            cluster.assert_growth_below(1 << 30, 0, member.resident_bytes(peak=True))  # A copy of the tags per check would take 1.3 GB.


@quorate_only
def expensive_filter_delays_no_other_client_and_stops_when_its_client_leaves():
    def filtered(count):
        patterns = " or ".join(['ServiceAddress matches "(.?){300}[0-7].{20}z"'] * count)
        return "catalog/services?filter=" + urllib.parse.quote(patterns)

    with datacenter() as servers:
        member = servers.members[0]
        address = "".join(str(number * number % 97) for number in range(500))
        for first in (0, 100):
            member.put("txn", [{"Service": {"Verb": "set", "Node": member.name, "Service": {"Service": f"s{number}", "Address": address}}}
                               for number in range(first, first + 100)]).good
        with member.connect() as slow:
            slow.send("GET", filtered(150))  # This filter takes minutes to evaluate.
            for number in range(6):
                member.put(f"kv/big/{number}", bytes(400_000)).good
            same(len(member.get("kv/big?recurse").good), 6)
            assert not slow.answered()
        member.put("txn", [{"Service": {"Verb": "delete", "Node": member.name, "Service": {"Service": f"s{number}"}}}
                           for number in range(80, 200)]).good
        same(member.get(filtered(1)).good, {})


@quorate_only
def concurrent_listings_stay_consistent_while_the_keys_change():
    with datacenter() as servers, contextlib.ExitStack() as stack:
        member = servers.members[0]
        for number in range(6):
            member.put(f"kv/big/{number}", bytes(400_000)).good
        clients = [stack.enter_context(member.connect()).send("GET", "kv/big?recurse") for _ in range(20)]
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            answers = pool.map(lambda client: client.receive(), clients)
            for number in range(12):
                member.put(f"kv/big/{number % 6}", bytes([number]) * 400_000).good
            for answer in answers:
                entries = answer.good
                same([len(entry["Value"]) for entry in entries], [533_336] * 6)
                same(max(entry["ModifyIndex"] for entry in entries), answer.index)


if __name__ == "__main__":
    run([service_with_many_tags_and_checks_stores_its_tags_once, expensive_filter_delays_no_other_client_and_stops_when_its_client_leaves,
         concurrent_listings_stay_consistent_while_the_keys_change])
