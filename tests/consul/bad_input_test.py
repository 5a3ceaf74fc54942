#!/usr/bin/env python3
"""Sends invalid and extreme requests to Consul's HTTP API. The server must answer or disconnect, store no partial write, and keep running."""
import contextlib
import gzip
import http.client
import json
import os
import random
import resource
import select
import socket
import urllib.parse

from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul.api import Connection
from harness.consul.servers import datacenter, quorate_only, run, same
from corner_cases import VALUE_MAX
from sequences import guarded_sequence, sequence

WITH_JSON = ["txn", "session/create", "catalog/register", "catalog/deregister", "agent/service/register", "agent/check/register", "acl/policy",
             "acl/token", "snapshot"]
ODD_VALUES = [None, True, -1, 2**63, 2**64, 1e308, 0.5, "", "\0", "\ud800", "-1s", "9" * 30 + "h", "x" * 70_000, [], [None], [[]], {}, {"": None}]


def connect(member):
    host, port = member.address.split(":")
    return socket.create_connection((host, int(port)), PATIENCE_SECONDS)


def code_of(member, target, headers=b"", body=b""):
    """Sends a raw PUT request, and returns the status code. Returns None if the server closes the connection."""
    with connect(member) as connection, contextlib.suppress(ConnectionError):
        connection.sendall(b"PUT /v1/" + target + b" HTTP/1.1\r\nHost: consul\r\n" + headers + b"\r\n" + body)
        answer = http.client.HTTPResponse(connection)
        answer.begin()
        return answer.status


def chunked(body, size):
    return b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in (*(body[at:at + size] for at in range(0, len(body), size)), b""))


@quorate_only
def unfinished_request_bodies_share_one_memory_limit():
    def begin():
        connection = stack.enter_context(connect(member))
        connection.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: consul\r\nContent-Length: %d\r\n\r\n" % (16 << 20) + bytes(15 << 20))
        return connection

    with datacenter() as servers:
        member = servers.members[0]
        with contextlib.ExitStack() as stack:
            refused = select.select([begin() for _ in range(5)], [], [], PATIENCE_SECONDS)[0]
            assert refused[0].recv(100).startswith(b"HTTP/1.1 503")
            assert member.put("kv/a", bytes(VALUE_MAX)).good
        wait_for("capacity again", lambda: code_of(member, b"kv/a", b"Content-Length: %d\r\n" % (16 << 20), bytes(16 << 20)) == 413)


@quorate_only
def pipelining_clients_that_read_late_get_every_response():
    """The sockets fill up in the middle of a response, including responses that the server sends in a batch with those of other clients."""
    with datacenter() as servers, contextlib.ExitStack() as stack:
        member, pipelines = servers.members[0], []
        for size, count in 4 * [(1_700, 300)] + [(60_000, 150)]:
            member.put(f"kv/{size}", value := random.Random(size).randbytes(size)).good
            connection = stack.enter_context(connect(member))
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65_536)
            pipelines.append((connection, count, value))
        for connection, count, value in pipelines:
            connection.sendall(count * (b"GET /v1/kv/%d?raw HTTP/1.1\r\nHost: consul\r\n\r\n" % len(value)))
        for connection, count, value in pipelines:
            with connection.makefile("rb") as answers:
                for _ in range(count):
                    same(answers.readline(), b"HTTP/1.1 200 OK\r\n")
                    http.client.parse_headers(answers)
                    assert answers.read(len(value)) == value


@quorate_only
def values_of_any_size_and_encoding_are_stored_whole_or_rejected():
    with datacenter() as servers:
        member = servers.members[0]
        for size in (0, 1, 2, 3, 4095, 65_536, VALUE_MAX, VALUE_MAX + 1, 20 << 20):
            value = random.Random(size).randbytes(size)
            for headers, body in ((b"Content-Length: %d\r\nContent-Type: application/x-www-form-urlencoded\r\n" % size, value),
                                  (b"Content-Length: %d\r\nExpect: 100-continue\r\n" % size, value),
                                  (b"Transfer-Encoding: chunked\r\n", chunked(value, 1 + size // 7))):
                member.put("kv/a", "former")
                code = code_of(member, b"kv/a", headers, body)
                assert code in ((200,) if size <= VALUE_MAX else (413, None)), (size, headers, code)
                same(member.get("kv/a?raw").body, value if code == 200 else b"former")
        for headers, body in ((b"Content-Length: -1\r\n", b""), (b"Content-Length: 1\r\nContent-Length: 2\r\n", b"xx"),
                              (b"Transfer-Encoding: chunked\r\n", b"1\r\nx\r\nzz\r\n"), (b"X-Consul-Token: " + b"x" * (2 << 20) + b"\r\n", b"")):
            assert code_of(member, b"kv/a", headers, body) in (400, 431, None), headers[:50]
        with connect(member) as connection:
            connection.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: consul\r\nContent-Length: 10\r\n\r\nhalf")
            connection.shutdown(socket.SHUT_WR)
            connection.recv(1)
        same(member.get("kv/a?raw").body, b"former")


@quorate_only
def malformed_keys_are_rejected_and_escaped_keys_round_trip():
    with datacenter() as servers:
        member = servers.members[0]
        for key in (b"%", b"%4", b"%zz", b"a%00", b"a%0d%0aX-Planted:%201", b"a\x01", b"x" * (2 << 20), b"%2e%2e/%2e%2e/x", b"../kv/a"):
            assert code_of(member, b"kv/" + key) in (301, 400, 414, 431, None), key[:50]
        same(member.get("kv/?keys").good, [])
        assert "x-planted" not in member.get("kv//a%0d%0aX-Planted:%201").headers
        for key in (b"%41", b"\xff\xfe", b"\xc0\xaf", b"\xed\xa0\x80", b'"\\', b"?#&+; ", b"x" * 4000):
            path = f"kv/{urllib.parse.quote(key)}"
            same((member.put(path, key).good, member.get(f"{path}?raw").body), (True, key))
        same(len(json.loads(member.get("kv/?recurse").body.decode())), 7)


@quorate_only
def user_content_is_never_served_as_html():
    with datacenter() as servers:
        member, page = servers.members[0], "<html><script>alert(1)</script>"
        member.put("kv/page", page)
        for answer in (member.get("kv/page?raw"), member.put(f"session/renew/{urllib.parse.quote(page)}")):
            assert answer.headers["content-type"].startswith("text/plain"), answer
        same(member.get("kv/page?raw").headers["x-content-type-options"], "nosniff")


@quorate_only
def broken_json_filters_and_rules_are_refused():
    with datacenter(acl="allow") as servers:
        member, good = servers.members[0], '{"Name": "a"}'
        for path in WITH_JSON:
            for body in (good[:-1], good.encode("utf-16"), gzip.compress(good.encode()), "[" * 200_000, '{"Name":' * 50_000, '"\\u12', "1e99999"):
                assert member.put(path, body).code in (400, 413, 500), (path, body[:20])
        for text in ("(" * 2000, "not " * 1500, 'Node == "', f'Node matches "{"(" * 2000}"', 'Node matches "((a{999}){999}){999}"', "Meta["):
            assert member.get(f"catalog/nodes?filter={urllib.parse.quote_plus(text)}").code in (400, 500), text[:30]
        member.register("a" * 200, "web")
        # A backtracking matcher would take exponential time.
        same(member.get("catalog/nodes?filter=" + urllib.parse.quote('Node matches "(a*)*b"')).good, [])
        for rules in ("key {" * 50_000, '{"key":' * 40_000, 'key "a', "/*", "key = " + "[" * 100_000):
            assert member.put("acl/policy", {"Name": "p", "Rules": rules}).code in (400, 500), rules[:20]


def corrupted(value, rng):
    if isinstance(value, dict | list) and value and rng.random() < 0.9:
        place, value = rng.choice(list(value) if isinstance(value, dict) else range(len(value))), value.copy()
        value[place] = corrupted(value[place], rng)
        return value
    return rng.choice(ODD_VALUES)


@quorate_only
def state_survives_a_restart_after_requests_with_odd_values():
    with datacenter(acl="allow") as servers:
        member, rng = servers.members[0], random.Random(1)
        for step in (step for seed in range(14) for step in sequence(seed) + guarded_sequence(seed)):
            path = urllib.parse.quote(step.path, safe="/?&=%+")
            answer = member.call(step.method.replace("WATCH", "GET"), path, step.body and json.dumps(corrupted(step.body, rng)))
            if answer.body and answer.headers.get("content-type") == "application/json":
                json.loads(answer.body.decode())
        lists = ["kv/?recurse", "catalog/nodes", "catalog/service/web", "acl/policies"]
        before = [member.get(path).good for path in lists]
        member.kill()
        member.start()
        same([member.retry("GET", path).good for path in lists], before)


@quorate_only
def ten_thousand_blocking_queries_from_one_address_are_served():
    def descriptors():
        return len(os.listdir(f"/proc/{member.process.pid}/fd"))

    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    count = min(10_000, files_max // 2)
    with datacenter() as servers, contextlib.ExitStack() as stack:
        member = servers.members[0]
        member.put("kv/a", "old")
        index, idle = member.get("kv/a").index, descriptors()
        blocked = [stack.enter_context(member.connect()).send("GET", f"kv/a?raw&index={index}&wait=10m") for _ in range(count)]
        assert member.put("kv/b").good and not any(connection.answered() for connection in blocked)
        for connection in blocked[::2]:
            connection.close()
        wait_for("those who left to be forgotten", lambda: descriptors() < idle + count // 2 + 50)
        member.put("kv/a", "new")
        same({connection.receive().body for connection in blocked[1::2]}, {b"new"})


@quorate_only
def tokens_never_appear_in_logs_metrics_or_errors():
    with datacenter(acl="deny", flags=["--log-level", "debug"]) as servers:
        member, texts = servers.members[0], []
        tokens = [servers.token, member.put("acl/token", {}).good["SecretID"], "5ec2e700-0000-4000-8000-000000000000"]
        for token, code in zip(tokens, (200, 403, 403)):
            for query, headers in ((f"&token={token}", {}), ("", {"X-Consul-Token": token}), ("", {"Authorization": f"Bearer {token}"})):
                answers = [member.put(path + query, "{", token="", headers=headers) for path in ("kv/a?", "kv/%zz?", "txn?", "no?", "kv/a?dc=x")]
                same(answers[0].code, code)
                texts += [answer.text for answer in answers]
        with Connection(member.admin) as admin:
            texts += [admin.call("GET", "/metrics").text, member.get("agent/self").text, member.get("acl/tokens").text, member.log_text()]
        same([text for text in texts for token in tokens if token in text], [])


if __name__ == "__main__":
    run([values_of_any_size_and_encoding_are_stored_whole_or_rejected, malformed_keys_are_rejected_and_escaped_keys_round_trip,
         user_content_is_never_served_as_html, broken_json_filters_and_rules_are_refused, state_survives_a_restart_after_requests_with_odd_values,
         ten_thousand_blocking_queries_from_one_address_are_served, pipelining_clients_that_read_late_get_every_response,
         unfinished_request_bodies_share_one_memory_limit, tokens_never_appear_in_logs_metrics_or_errors])
