#!/usr/bin/python3
"""Checks that the log accounts for every route of routes.py exactly once, under the right caller, and that it holds no secret."""
import collections
import itertools
import json
import re
import time

from callers import PASSWORD, CallersCluster
from harness.cluster import run, wait_for
from harness.consul import dns_wire
from harness.spaces import b64
from harness.zookeeper import wire as zk
import routes
from routes_test import first_response
from secured import SPACES, exchange

ANONYMOUS = "(anonymous)"


def call_traced_routes(cluster, space, trace):
    """`trace(protocol, space, operation, caller)` records what a request must be logged as, and returns the header that identifies it."""
    headers = cluster.headers("ann", space)
    with cluster.channel() as channel, cluster.http() as connection:
        for service, rows in routes.ETCD.items():
            for method, _, *paths in rows:
                expected = "etcd", space, f"{service.rpartition('.')[2]}/{method}", "ann"
                first_response(channel, f"/{service}/{method}", list((headers | trace(*expected)).items()))
                for path in paths:
                    body = routes.ETCD_REQUESTS.get(f"/{service}/{method}", (b"", {}))[1]
                    exchange(connection, "POST", f"/v3/{path}", body, headers | trace(*expected))
        for route in ("traffic", "znodes/list", "znodes/get", "znodes/sessions", "znodes/create", "znodes/set", "znodes/delete", "consul"):
            body = {"space": space, "path": "/c", "method": "GET", "target": "/v1/kv/c"}
            exchange(connection, "POST", f"/console/api/{route}", body,
                     headers | {"content-type": "application/json"} | trace("console", space, route, "ann"))
    with cluster.http(cluster.first.admin) as connection:
        for page in routes.PAGES:
            exchange(connection, "GET", page, None, trace("http", None, page, ANONYMOUS))
    for method, route, _, *more in routes.CONSUL:
        name = more[0].format(session=routes.NO_ID, query=routes.NO_ID) if more else ""
        accessor = cluster.consul_tokens[space]["AccessorID"]
        cluster.consul(space, method, route + name, *more[1:], **trace("consul", space, f"{method} /v1/{route}", accessor))


def every_route_is_accounted_for_once_under_its_caller():
    with CallersCluster() as cluster:
        for member in cluster.members:
            assert cluster.as_root("log-level", "debug", at=member) == f"Member {member.name} logs at level debug.\n"
        expected, ids = collections.Counter(), itertools.count(1)

        def trace(*description):
            time.sleep(0.002)  # This stays within the log's budget of lines.
            expected[(trace_id := f"{next(ids):032x}"), *description] += 1
            return {"traceparent": f"00-{trace_id}-{'1' * 16}-01"}

        for space in SPACES:
            call_traced_routes(cluster, space, trace)
            for number, (request, _) in enumerate(routes.ZOOKEEPER):
                with cluster.zookeeper(space, f"user{number}") as connection:
                    connection.call(request)
            for word in routes.WORDS:
                zk.word(f"127.0.0.1:{cluster.ports['zookeeper', space]}", word)
            dns_wire.query(cluster.ports["dns", space], "web.service.consul")

        def traced():
            names = "trace", "protocol", "space", "operation", "caller"
            return collections.Counter(tuple(map(line.get, names)) for line in cluster.logged("request") if "trace" in line)
        wait_for("all lines", lambda: traced().total() >= expected.total() and len(cluster.logged("request", protocol="dns")) >= 2)
        assert traced() == expected, (traced() - expected, expected - traced())
        for space in SPACES:
            lines = cluster.logged("request", protocol="zookeeper", space=space)
            assert sorted(line["caller"] for line in lines if line["caller"] != ANONYMOUS and line["operation"] != "unknown") == \
                sorted(f"digest:user{number}" for number in range(len(routes.ZOOKEEPER)))
            assert sorted(line["target"] for line in lines if "target" in line) == routes.WORDS
            assert {line["address"].endswith("(reported)") for line in lines} == {space == "tenant"}
            assert len(cluster.logged("request", protocol="dns", space=space, key="web.service.consul.")) == 1
        assert_no_secret_is_logged(cluster)


def assert_no_secret_is_logged(cluster, *more):
    secrets = [PASSWORD, *more, *cluster.tokens.values(), *(token["SecretID"] for token in cluster.consul_tokens.values())]
    assert not [secret for secret in secrets for member in cluster.members if secret in member.log_text()]


def logins_refusals_and_changes_are_logged_by_default():
    with CallersCluster() as cluster:
        def expect(kind, **fields):
            wait_for(f"{kind}: {fields}", lambda: cluster.logged(kind, **fields))

        for space in SPACES:
            cluster.refusal("ann", space, "auth/authenticate", {"name": "root", "password": "guessed"})
            expect("failed login", space=space, target="root")
            cluster.refusal("ann", space, "kv/put", {"key": b64('a"\n\x1b'), "value": b64("confidential")})
            expect("permission denied", space=space, caller="ann", key=r"a\x22\x0a\x1b")
            cluster.gateway("root", space, "auth/user/grant", {"user": "bob", "role": "root"})
            expect("administrative change", space=space, caller="root", target="user: 'bob' role: 'root'", outcome="OK")
            token = json.loads(cluster.consul(space, "PUT", "acl/token", {})[1])
            expect("administrative change", caller=cluster.consul_tokens[space]["AccessorID"], target=f"token {token['AccessorID']}")
            cluster.consul(space, "PUT", f"acl/destroy/{token['SecretID']}", **{"X-Consul-Token": token["SecretID"]})
            expect("permission denied", space=space, caller=token["AccessorID"])
            with cluster.zookeeper(space) as connection:
                connection.call(zk.set_acl("/missing", zk.OPEN))
                connection.all_ok([zk.create("/closed"), zk.set_acl("/closed", [(zk.ALL, "digest", zk.digest("other:x"))])])
                connection.call(zk.multi([zk.set_data("/closed", b"confidential")]))
                connection.call(zk.add_auth("unknown", b"guessed"))
            expect("administrative change", space=space, caller="digest:ann", operation="setACL")
            expect("permission denied", space=space, caller="digest:ann", key="/closed")
            expect("failed login", space=space, protocol="zookeeper")
            assert not cluster.logged("administrative change", key="/missing")
            assert_no_secret_is_logged(cluster, "guessed", "confidential", token["SecretID"])

        for _ in range(100):
            cluster.refusal("ann", "default", "auth/user/list")

        def refusals():
            suppressed = re.findall(r'suppressed (\d+) lines of the kind "permission denied"', cluster.first.log_text())
            return sum(map(int, suppressed)) + len(cluster.logged("permission denied", operation="Auth/UserList"))
        wait_for("each refusal to be logged or counted", lambda: refusals() == 100)


def slow_request_is_logged_with_its_times_and_an_intended_wait_is_not():
    with CallersCluster("--warning-unary-request-duration", "1us", "--warning-apply-duration", "1h") as cluster:
        def logged_put():
            cluster.consul("default", "GET", "kv/blocked?index=99999&wait=300ms")
            cluster.gateway("ann", "tenant", "kv/put", {"key": b64("/slow"), "value": b64("v" * 1_000_000)})
            return cluster.logged("slow request", key="/slow", caller="ann", space="tenant")
        line = wait_for("the line", logged_put)[0]
        total, *parts = (float(line[name].removesuffix("ms")) for name in ("total", "queued", "committing", "applying", "disk", "sending"))
        assert abs(total - sum(parts)) < 0.6 and int(line["bytes_in"]) > 1_000_000 and "urllib" in line["user_agent"], line
        assert not cluster.logged("slow request", key="blocked")


if __name__ == "__main__":
    run([every_route_is_accounted_for_once_under_its_caller, logins_refusals_and_changes_are_logged_by_default,
         slow_request_is_logged_with_its_times_and_an_intended_wait_is_not])
