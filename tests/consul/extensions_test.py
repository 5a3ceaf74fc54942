#!/usr/bin/env python3
"""Tests Quorate's extensions to Consul's API, and behavior that a comparison with Consul 1.8.7 cannot cover."""
import contextlib
import subprocess
import urllib.parse

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul.api import Connection, encoded
from harness.consul.servers import datacenter, quorate_only, run, same


def locks(member, *words):
    return subprocess.check_output([cluster.QUORATE, "locks", *words, "--endpoints", member.etcd], text=True, timeout=PATIENCE_SECONDS)


@quorate_only
def every_write_to_a_guarded_consul_key_needs_the_fencing_token():
    with datacenter() as servers:
        member = servers.members[0]
        session = member.session(Behavior="delete")
        assert member.put(f"kv/billing/total?acquire={session}", "1").good
        assert "consul:billing/total" in locks(member, "ls")
        with Connection(member.etcd) as gateway:
            same([holder.get("state") for holder in gateway.call("POST", "/v3/locks/list", {}).good["locks"][0]["holders"]], ["HELD"])
        locks(member, "guard", "billing", "billing/", "--consul")
        former = locks(member, "acquire", "billing", "--ttl", "1h").split()[0]
        locks(member, "break", "billing", "--who", "olga", "--why", "it hangs")
        token = locks(member, "acquire", "billing", "--ttl", "1h").split()[0]
        writes = [("PUT", "kv/billing/total?", "2"), ("PUT", "kv/billing/new?cas=0", ""), ("PUT", f"kv/billing/own?acquire={session}", ""),
                  ("PUT", "txn?", [{"KV": {"Verb": "set", "Key": key}} for key in ("free", "billing/txn")]),
                  ("PUT", f"kv/billing/own?release={session}", ""), ("PUT", f"session/destroy/{session}?", None),
                  ("DELETE", "kv/billing/new?", None), ("DELETE", "kv/bill?recurse", None)]
        for method, path, body in writes:
            before = member.get("kv/?recurse").body
            same((path, [member.call(method, path + fence, body).code for fence in ("", f"&fence={former}", "&fence=x")]), (path, [409, 409, 400]))
            same(member.get("kv/?recurse").body, before)
            assert member.call(method, f"{path}&fence={token}", body).good and member.get("kv/?recurse").body != before, path
        assert member.put("kv/free").good


@quorate_only
def put_returns_its_modify_index_on_request():
    with datacenter() as servers:
        member, index = servers.members[0], 0
        for value in "abb":
            index = int(member.put(f"kv/a?cas={index}&modify-index", value).headers["x-consul-modifyindex"])
            same(member.get("kv/a").good[0]["ModifyIndex"], index)
        for path in ("kv/a", "kv/a?cas=0&modify-index"):
            assert "x-consul-modifyindex" not in member.put(path).headers, path


@quorate_only
def large_transaction_is_atomic_and_listings_are_paginated():
    def pages(query):
        after = ""
        while after is not None:
            answer = member.get(f"kv/k/?{query}&after={after}")
            yield answer.good
            after = answer.headers.get("x-quorate-after")

    with datacenter(1, {"txn_max_ops": 1001}) as servers:
        member, keys = servers.members[0], [f"k/{n // 10:02} ü&+/{n:03}" for n in range(1000)]
        writes, absent = [{"KV": {"Verb": "set", "Key": key, "Value": encoded(key)}} for key in keys], [{"KV": {"Verb": "get", "Key": "absent"}}]
        same([member.put("txn", writes + more * absent).code for more in (1, 2)], [409, 413])
        same(member.get(f"kv/{urllib.parse.quote(keys[0])}").code, 404)
        same(len({result["KV"]["ModifyIndex"] for result in member.put("txn", writes).good["Results"]}), 1)
        same(member.get("kv/k/?keys").good, keys)
        for query, limit in (("recurse", 300), ("keys", 250), ("keys&separator=/", 7)):
            whole = member.get(f"kv/k/?{query}").good
            same(list(pages(f"{query}&limit={limit}")), [whole[at:at + limit] for at in range(0, len(whole), limit)])


@quorate_only
def unchanged_check_update_is_logged_before_the_response():
    with datacenter() as servers, contextlib.ExitStack() as stack:
        member = servers.members[0]
        etcd = stack.enter_context(Connection(member.etcd))
        clients = [stack.enter_context(member.connect()) for _ in range(8)]

        def logged():
            return int(etcd.call("POST", "/v3/maintenance/status", {}).good["raftIndex"])

        member.put("agent/check/register", {"Name": "pulse", "TTL": "1h", "Status": "passing"}).good
        checks = member.get("health/state/any").good
        for count in (1, 8, 8, 1):
            before = logged()
            sent = [client.send("PUT", "agent/check/pass/pulse") for client in clients[:count]]
            same([client.receive().code for client in sent], count * [200])
            assert logged() > before
        same(member.get("health/state/any").good, checks)


@quorate_only
def check_update_through_a_lagging_node_is_not_dropped():
    """A node that has missed a change to the check must not drop a status update that looks redundant in its own state."""
    with datacenter(3) as servers:
        leader, behind, _ = servers.leader_first()
        behind.put("agent/service/register", {"ID": "web-1", "Name": "web", "Check": {"CheckID": "pulse", "TTL": "1h", "Status": "passing"}}).good
        for change, code, after in (("fail", 200, ["passing"]), ("deregister", 500, [])):
            with behind.connect() as client:
                client.call("PUT", "agent/check/pass/pulse").good
                with behind.frozen():
                    leader.put(f"agent/check/{change}/pulse").good
                    client.send("PUT", "agent/check/pass/pulse")
                same(client.receive().code, code)
            same([check["Status"] for check in leader.get("health/checks/web").good], after)


@quorate_only
def body_that_names_another_tenant_or_a_peer_is_refused():
    node = {"Node": "db", "Address": "127.0.0.1"}
    requests = [("PUT", "catalog/register", lambda fields: node | fields),
                ("PUT", "catalog/register", lambda fields: node | {"Service": {"Service": "web"} | fields}),
                ("PUT", "catalog/deregister", lambda fields: {"Node": "db"} | fields),
                ("PUT", "txn", lambda fields: [{"KV": {"Verb": "set", "Key": "k"} | fields}]),
                ("PUT", "session/create", lambda fields: fields),
                ("POST", "query", lambda fields: {"Name": "q", "Service": {"Service": "web"} | fields}),
                ("PUT", "acl/policy", lambda fields: {"Name": "p"} | fields),
                ("PUT", "acl/token", lambda fields: fields)]
    with datacenter(acl="deny") as servers:
        member = servers.members[0]
        for method, path, body in requests:
            for field in ("Namespace", "Partition", "Peer", "PeerName", "SamenessGroup"):
                answer = member.call(method, path, body({field: "other"}))
                assert answer.code == 400 and field in answer.text, (path, field, answer)
            member.call(method, path, body({"Namespace": "default", "Partition": "default", "Peer": ""})).good


@quorate_only
def fields_of_newer_consul_clients_are_accepted_or_rejected():
    with datacenter(acl="deny") as servers:
        member = servers.members[0]
        here = {"Namespace": "default", "Partition": "default"}
        service = {"Name": "web", "Kind": "typical", "Locality": {"Region": "east"}, "Ports": [], **here,
                   "Check": {"TTL": "1h", "FailuresBeforeWarning": 2, "FailuresBeforeCritical": 3, "TCPUseTLS": False, "TLSServerName": "", **here}}
        same([member.put("agent/service/register", service | other).code for other in ({}, {"Namespace": "x"}, {"Partition": "x"})], [200, 400, 400])
        same(len(member.get("health/service/web?ns=default&partition=default&merge-central-config").good), 1)
        same([member.get(f"catalog/nodes?{other}=x").code for other in ("ns", "partition")], [400, 400])
        same([member.get("catalog/nodes", headers={f"X-Consul-{other}": "x"}).code for other in ("Namespace", "Partition")], [400, 400])
        same([member.get(f"{path}?peer=x").good for path in ("health/service/web", "catalog/services", "catalog/node/n1")], [[], {}, None])
        same([member.put(f"agent/token/{kind}", {"Token": "x"}).code for kind in ("agent_recovery", "dns")], [200, 501])

        definition = {"HTTP": "https://127.0.0.1:1", "TLSServerName": "db", "Header": {"A": ["1"]}}
        member.put("catalog/register", {"Node": "db", "Address": "127.0.0.1", "Check": {"Name": "up", "Definition": definition}}).good
        same(member.get("health/node/db").good[0]["Definition"], definition)

        def token(template):
            return member.put("acl/token", {"TemplatedPolicies": [{"TemplateName": f"builtin/{template}", "TemplateVariables": {"Name": "db"}}]})
        for template, codes in (("service", [200, 403]), ("node", [403, 200])):
            secret = token(template).good["SecretID"]
            same([member.put("agent/service/register", {"Name": "db"}, token=secret).code,
                  member.put("catalog/register", {"Node": "db", "Address": "127.0.0.2"}, token=secret).code], codes)
        same([token(template).code for template in ("nomad-server", "unknown")], [200, 500])


@quorate_only
def connect_native_service_registers_and_proxies_are_refused():
    with datacenter() as servers:
        member = servers.members[0]
        for mesh, code in (({"Kind": "connect-proxy"}, 400), ({"Connect": {"SidecarService": {}}}, 400), ({"Connect": {"Native": True}}, 200)):
            same(member.put("agent/service/register", {"Name": "web", **mesh}).code, code)
        same([len(member.get(f"catalog/{how}/web").good) for how in ("service", "connect")], [1, 0])


def blocking_event_list_returns_on_the_next_matching_event():
    with datacenter() as servers, servers.members[0].connect() as blocked:
        member = servers.members[0]
        fired = [member.put("event/fire/deploy", "1").good["ID"]]
        wait_for("the event", lambda: member.get("event/list").good)
        blocked.send("GET", f"event/list?name=deploy&index={member.get('event/list?name=deploy').index}")
        for path in ("other", "deploy?node=elsewhere", "deploy?service=absent"):
            member.put(f"event/fire/{path}").good
        fired.append(member.put("event/fire/deploy?node=n.", "2").good["ID"])
        same([(event["ID"], event["Payload"]) for event in blocked.receive().good], list(zip(fired, map(encoded, "12"))))


def near_sorts_by_coordinates():
    with datacenter() as servers:
        member = servers.members[0]
        for node, place in (("a", 0.0), ("b", 0.3), ("c", 0.2)):
            member.register(node, "web")
            member.put("coordinate/update", {"Node": node, "Coord": {"Vec": [place] + 7 * [0], "Error": 0.1, "Adjustment": 0, "Height": 1e-5}}).good
        for near, order in (("a", "acb"), ("c", "cba"), ("unknown", "abc")):
            wait_for(f"the order {order}", lambda: [one["Node"] for one in member.get(f"catalog/service/web?near={near}").good] == list(order))
        assert all(one["Node"] == member.name for area in member.get("coordinate/datacenters").good for one in area["Coordinates"])


if __name__ == "__main__":
    run([every_write_to_a_guarded_consul_key_needs_the_fencing_token, put_returns_its_modify_index_on_request,
         large_transaction_is_atomic_and_listings_are_paginated, unchanged_check_update_is_logged_before_the_response,
         check_update_through_a_lagging_node_is_not_dropped, fields_of_newer_consul_clients_are_accepted_or_rejected,
         body_that_names_another_tenant_or_a_peer_is_refused,
         connect_native_service_registers_and_proxies_are_refused, blocking_event_list_returns_on_the_next_matching_event, near_sorts_by_coordinates])
