"""What is asked of the JSON gateways; gateway_test.py compares the answers. A case is a function and its name in CASES."""
import base64
import json

from harness.etcd.websocket import CLOSE, CONTINUATION, PING, TEXT


def b64(text):
    return base64.b64encode(text.encode()).decode()


A, B, FOO, ALL = b64("a"), b64("b"), b64("foo"), "AA=="


def keys_and_values(g):
    g("kv/put", {"key": FOO, "value": b64("bar")})
    g("kv/put", {"key": FOO, "value": b64("<&>"), "prev_kv": True})
    g("kv/put", {"key": FOO, "prevKv": True, "ignoreValue": True})
    g("kv/put", {"key": b64("nothing"), "ignore_value": True})
    g("kv/put", {"key": A, "lease": "77"})
    g("kv/range", {"key": FOO})
    g("kv/range", {"key": ALL, "range_end": ALL, "limit": "1", "sort_order": "DESCEND", "sort_target": "MOD"})
    g("kv/range", {"key": ALL, "rangeEnd": ALL, "countOnly": True})
    g("kv/range", {"key": ALL, "rangeEnd": ALL, "keysOnly": True, "sortTarget": 3, "sortOrder": 1})
    g("kv/range", {"key": FOO, "revision": "2", "serializable": True}, on=0)
    g("kv/range", {"key": FOO, "revision": 1000})
    g("kv/deleterange", {"key": FOO, "prev_kv": True})
    g("kv/deleterange", {"key": FOO})
    g("kv/deleterange", {})
    g("kv/compaction", {"revision": "3"})
    g("kv/compaction", {"revision": "3"})
    g("kv/compaction", {"revision": "3000", "physical": True})
    g("kv/range", {"key": FOO, "revision": 2})


def transactions(g):
    g("kv/txn", {"compare": [{"key": A, "target": "CREATE", "create_revision": "0"}], "success": [{"request_put": {"key": A, "value": B}}]})
    g("kv/txn", {"compare": [{"key": A, "target": "VALUE", "value": B, "result": "EQUAL"}],
                 "success": [{"requestRange": {"key": A}}, {"request_put": {"key": B}}, {"request_delete_range": {"key": A, "prev_kv": True}}]})
    g("kv/txn", {"compare": [{"key": A, "target": "VERSION", "result": "GREATER", "version": 5}],
                 "failure": [{"request_txn": {"success": [{"request_range": {"key": B}}, {"request_put": {"key": A}}]}}]})
    g("kv/txn", {"compare": [{"key": A, "range_end": B, "target": "LEASE", "lease": 0}, {"key": A, "result": "NOT_EQUAL", "target": "MOD",
                                                                                        "modRevision": "1"}]})
    g("kv/txn", {})
    g("kv/txn", {"success": [{}]})
    g("kv/txn", {"success": [{"request_put": {"key": A}}, {"request_put": {"key": A}}]})
    g("kv/txn", {"success": [{"request_range": {"key": A}}] * 129})
    g("kv/txn", {"compare": None, "success": None})
    g("kv/txn", {"compare": {}})


def what_is_no_request(g):
    for body in ["", "  ", "null", "[]", "5", '"x"', "true", "xx", "{", '{"key":', "[1,2", '{"key":"Zm9v",}', '{"key" "Zm9v"}', "{key:1}",
                 '{"key":"Zm9v"}xx', '{"key":"Zm9v"} {"key":', '{"key":"Zm9v","foo":{"bar":[1,{}]}}', '{"Key":"Zm9v"}', '{"key":null}',
                 '{"key":"Zm9v","key":"YQ=="}', '{"key":"YQ==","range_end":"AA==","rangeEnd":"Yg=="}', '{"a":[1 2]}', '{"a":1 "b":2}']:
        g.raw("kv/range", body)
    g("kv/range", b'{"key":"\xff\xfe"}')
    g("kv/range", b'{"key":"Zm9v\x00"}')
    g("kv/range", b'{\xff}')
    for value in ["null", "1", '"1"', '" 1 "', '"-1"', '""', '"a"', '"1x"', '"\\u0031"', "1.5", "1.0", "1e2", "01", "+1", ".1", "1.", "-", "1e", "1e+",
                  "true", "tru", "nul", "{}", "[]", '["1"]', '"null"', '"true"', '"{}"', '"[1]"', "99999999999999999999", '"99999999999999999999"',
                  "9223372036854775807", "-9223372036854775808", "9223372036854775808", '"\\x"', '"\\u12"', '"\\u12g4"']:
        g.raw("kv/range", f'{{"key":"Zm9v","limit":{value}}}')
    for value in ["null", '"DESCEND"', "2", '"X"', '"1"', "1.5", "true", "{}", '"descend"', '""']:
        g.raw("kv/range", f'{{"key":"Zm9v","sort_order":{value}}}')
    for value in ["null", "1", '"true"', "{}", "[]", "false"]:
        g.raw("kv/range", f'{{"key":"Zm9v","serializable":{value}}}', on=0)
    for value in ["5", "true", "{}", "[]", "[102,111]", "[256]", '["a"]', '"Zm9"', '"Zg"', '"Z"', '"Zg=="', '"Zg="', '"Zg==x"', '"Zg=x"', '"=Zg="', '"Zm-_"',
                  '"Zm 9v"', '"Zm9v\\n"', '"Zm9v=="', '"Zg=\\n="', '"\\u005am9v"', '"Zm9\\u0076"', '"Zm9vZ"', '"Zm9vZm9!"', '"é"']:
        g.raw("kv/range", f'{{"key":{value}}}')
    g("cluster/member/add", {"peerURLs": "x"})
    g("cluster/member/add", {"peerURLs": [5]})
    g("cluster/member/add", {"peerURLs": [None]})
    g("lease/grant", {"TTL": "x", "ID": {}})
    g("watch", "xx")
    g("watch", '{"create_request":[]}')
    g("lease/keepalive", '{"ID":"x"}')
    g("maintenance/snapshot", "x")
    g("kv/range", '{"a":' * 9000 + "1" + "}" * 9000)
    g("kv/range", "[" * 10001)


def paths_and_methods(g):
    for path in ["/v3/", "/v3/nothing", "/v3/kv", "/v3/kv/range/", "/v3/kv/range:x", "/v3/KV/range", "/v3beta/nothing", "/v3alpha/kv/range", "/v2/keys",
                 "/v1/kv", "/nothing", "/"]:
        g(path, "{}")
    for path in ["/v3", "//v3/kv/range", "/v3//kv/range", "/v3/./kv/range", "/v3/kv/../kv/range?a=b", "/./version", "//"]:
        g(path, "{}", method="GET")
        g(path, "{}")
    g("/v3beta/kv/range", {"key": FOO})
    g("/v3/kv/range?key=YQ==", "{}")
    for method in ["GET", "PUT", "DELETE", "PATCH", "HEAD"]:
        g("kv/range", "{}", method=method)
        g("nothing", "{}", method=method)
    g("watch", "", method="GET")
    g("kv/range", "{}", method="OPTIONS")  # tests/access/access_test.py compares requests that have an Origin.
    g("kv/range", {"key": FOO}, "-H", "Content-Type: application/octet-stream", "-H", "Accept: text/plain")
    g("kv/range", {"key": FOO}, "-H", "Transfer-Encoding: chunked")
    g("kv/range", {"key": FOO}, "-H", "Grpc-Timeout: x")
    g("kv/range", {"key": FOO}, "-H", "Grpc-Timeout: 1n")
    g("kv/range", {"key": FOO}, "-H", "Grpc-Timeout: 20S")
    g("kv/put", {"key": FOO, "value": b64("x" * 400_000)})
    g("kv/put", {"key": FOO, "value": b64("x" * 1_600_000)})
    g("kv/range", {"key": FOO, "keys_only": True})


def leases(g):
    lease = g.json("lease/grant", {"TTL": "600"})["ID"]
    g("lease/grant", {"ID": "1234", "TTL": 500})
    g("lease/grant", {"ID": 1234, "TTL": 500})
    g("lease/grant", {"TTL": "10000000000"})
    g("kv/put", {"key": A, "lease": lease})
    g("lease/timetolive", {"ID": lease, "keys": True})
    g("kv/lease/timetolive", {"ID": "5"})
    g("lease/leases", {})
    g("lease/keepalive", {"ID": lease})
    g("lease/keepalive", '{"ID":1234}{"ID":"5"}\n{"ID":1234}')
    g("lease/keepalive", '{"ID":1234}{"ID":"x"}')
    g("lease/revoke", {"ID": lease})
    g("kv/lease/revoke", {"ID": lease})
    g("kv/lease/revoke", {"ID": "1234"})
    g("kv/lease/leases", {})
    g("kv/range", {"key": A})


def watches(g):
    first = g.json("kv/put", {"key": FOO, "value": "MQ=="}, on=0)["header"]["revision"]
    live = g.start("watch", {"create_request": {"key": b64("fo"), "range_end": b64("fp"), "prev_kv": True}}, on=1)
    live.expect("created")
    g("kv/put", {"key": FOO, "value": "Mg=="})
    g("kv/deleterange", {"key": FOO})
    g("kv/txn", {"success": [{"request_put": {"key": b64("fo1")}}, {"request_put": {"key": b64("fo2")}}, {"request_put": {"key": b64("other")}}]})
    live.expect("Zm8y")
    live.interrupt()
    history = g.start("watch", {"createRequest": {"key": b64("fo"), "rangeEnd": b64("fp"), "startRevision": first, "watchId": "7",
                                                    "filters": ["NODELETE"]}})
    history.expect("Zm8y")
    history.interrupt()
    for request in [{"key": FOO, "range_end": A}, {"key": FOO, "watch_id": "7"}]:
        refused = g.start("watch", '{"create_request":{"key":"Zm9v","watch_id":7}}' + str({"create_request": request}).replace("'", '"'))
        refused.expect("canceled")
        refused.interrupt()
    cancelled = g.start("watch", '{"create_request":{"key":"Zm9v"}}{"create_request":{}}{"cancel_request":{"watch_id":"0"}}{"cancel_request":{"watch_id":9}}xx')
    cancelled.expect("canceled")
    cancelled.interrupt()
    progress = g.start("watch", '{"create_request":{"key":"Zm9v"}}{"progress_request":{}}')
    progress.expect('"watch_id":"-1"')
    progress.interrupt()
    revision = g.quiet("kv/range", {"key": FOO})["header"]["revision"]
    g("kv/compaction", {"revision": revision})
    compacted = g.start("watch", {"create_request": {"key": FOO, "start_revision": first}})
    compacted.expect("compact_revision")
    compacted.interrupt()
    timed = g.start("watch", {"create_request": {"key": FOO}}, "-H", "Grpc-Timeout: 500m")
    timed.expect("context deadline exceeded")  # with code 4 or 2: etcd's two halves race
    g.forget(timed)


def a_watch_that_ends_lets_its_events_go(g):
    first = g.start("watch", {"create_request": {"key": FOO}}, on=0)
    first.expect("created")
    first.interrupt()
    second = g.start("watch", {"create_request": {"key": FOO}}, on=0)
    second.expect("created")
    g("kv/put", {"key": FOO}, on=0)
    second.expect("events")
    second.interrupt()


def websockets(g):
    """A message is a line of the request's body, and each line of the answer a message."""
    key, watch = {"key": FOO}, {"create_request": {"key": FOO}}
    g.websocket("kv/put", {"key": FOO, "value": b64("x" * 70_000)}).ended()
    g.websocket("kv/range", {"key": FOO, "keys_only": True}).ended()
    g.websocket("kv/range", key).ended()
    g.websocket("/v3beta/kv/range?method=GET", "", {"key": A}).ended()
    for path, message in [("kv/range", "{}"), ("kv/range", "xx"), ("watch", "xx"), ("lease/grant", {"ID": "77", "TTL": "600"})]:
        g.websocket(path, message).ended()
    g.websocket("nothing").ended()
    g.websocket("lease/keepalive", {"ID": "77"}, '{"ID":"77"}{"ID":"78"}', {"ID": "x"}).ended()
    live = g.websocket("watch", watch, on=0).expect("created")
    g("kv/deleterange", key, on=0)
    live.expect("DELETE").say("p", PING).expect("pong p").say({"create_request": {"key": A}}).expect("created")
    g("kv/put", {"key": A}, on=0)
    live.expect("events").close()
    g.websocket("watch", on=0).say(b'{"create_request":', TEXT, last=False).say("p", PING).say(b'{"key":"Zm9v"}}', CONTINUATION).expect("created").close(b"")
    g.websocket("watch", watch, on=0).expect("created").close(b"\x03\xe9")
    g.websocket("watch", watch, on=0).expect("created").say("x", 3).ended()
    g.websocket("nothing", headers=["Sec-WebSocket-Protocol: Bearer, token"]).ended()
    for path in ["/v3//kv/range", "/health"]:
        assert "101" not in g.websocket(path).socket.head[0]


def cluster_and_maintenance(g):
    g("kv/put", {"key": FOO})
    g.differs("etcd 3.4 leaves the header out", '"header"', "maintenance/alarm", "{}")
    g("maintenance/defragment", {})
    g("cluster/member/remove", {"ID": "7"})
    g("cluster/member/update", {"ID": "7", "peerURLs": ["http://127.0.0.1:1"]})
    g("cluster/member/promote", {"ID": "7"})
    g("cluster/member/add", {"peerURLs": ["a<b>"]})
    g("cluster/member/add", {})
    g.quiet("maintenance/hash")
    status, members = g.quiet("maintenance/status"), g.quiet("cluster/member/list")
    g.transcript.append(f"{sorted(set(status) - {'dbSizeQuota', 'storageVersion', 'downgradeInfo'})} {sorted(members['members'][0])}\n")
    snapshot = g.ask("maintenance/snapshot", {})
    lines = snapshot[2].splitlines()
    results = all(line.startswith('{"result":{') for line in lines)
    g.transcript.append(f"{snapshot[:2]} {results} {'remaining_bytes' in lines[-1]}\n")


def locks(g):
    first = g.json("lease/grant", {"TTL": "600"})["ID"]
    second = g.json("lease/grant", {"TTL": "600"})["ID"]
    key = g.json("lock/lock", {"name": b64("l"), "lease": first})["key"]
    g("lock/lock", {"name": b64("l"), "lease": first})
    waiter = g.start("lock/lock", {"name": b64("l"), "lease": second})
    g.wait_for_keys("l/", 2)
    gone = g.start("lock/lock", {"name": b64("l")})
    g.wait_for_keys("l/", 3)
    g.forget(gone)
    g.wait_for_keys("l/", 2)
    g("lock/unlock", {"key": key})
    waiter.expect("key")
    waiter.interrupt()
    g("kv/range", {"key": b64("l/"), "range_end": b64("l0")})
    g("lock/unlock", {"key": key})
    g("lock/unlock", {})
    g("lock/lock", {"name": b64("l"), "lease": "55"})
    own = g.json("lock/lock", {"name": b64("own")})["key"]
    g("kv/range", {"key": own})
    g("lock/unlock", {"key": own})
    g("lease/revoke", {"ID": second})


def election_service(g):
    g("election/leader", {"name": b64("e")})
    g("election/proclaim", {})
    g("election/resign", {})
    g("election/proclaim", {"leader": {"name": b64("e"), "key": b64("e/1"), "rev": "5", "lease": "7"}, "value": A})
    g("election/resign", {"leader": {"name": b64("e"), "key": b64("e/1"), "rev": "5", "lease": "7"}})
    g("election/campaign", {"name": b64("e"), "lease": "77"})
    leases = [g.json("lease/grant", {"TTL": "600"})["ID"] for _ in range(2)]
    observer = g.start("election/observe", {"name": b64("e")})
    leader = g.json("election/campaign", {"name": b64("e"), "value": b64("one"), "lease": leases[0]})["leader"]
    observer.expect(b64("one"))
    second = g.start("election/campaign", {"name": b64("e"), "value": b64("two"), "lease": leases[1]})
    g.wait_for_keys("e/", 2)
    g("election/leader", {"name": b64("e")})
    g("election/proclaim", {"leader": leader, "value": b64("uno")})
    observer.expect(b64("uno"))
    g("election/campaign", {"name": b64("e"), "value": b64("eins"), "lease": leases[0]})
    observer.expect(b64("eins"))
    g("election/resign", {"leader": leader})
    second.expect("leader")
    second.interrupt()
    observer.expect(b64("two"))
    observer.interrupt()
    g("election/proclaim", {"leader": leader, "value": b64("late")})
    g("election/leader", {"name": b64("e")})
    for lease in leases:
        g("lease/revoke", {"ID": lease})
    g("election/leader", {"name": b64("e")})


def health_and_metrics(g):
    """What dashboards and probes ask; etcd 3.4 has the metrics and /health."""
    for path in ["/health", "/version", "/metrics"]:
        status, kind, _ = g.ask(path, method="GET")
        g.transcript.append(f"{path} {status} {kind}\n")
        if path != "/metrics":
            g(path, method="PUT")
    g("lease/leases", {})
    metrics = g.ask("/metrics", method="GET")[2]
    for name in ["etcd_server_has_leader 1", "etcd_server_leader_changes_seen_total ", "etcd_server_proposals_committed_total ",
                 "etcd_server_proposals_applied_total ", "etcd_server_proposals_pending ", "etcd_server_proposals_failed_total ",
                 'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} ', "etcd_disk_wal_fsync_duration_seconds_count ",
                 'etcd_disk_backend_commit_duration_seconds_bucket{le="0.001"} ', "etcd_server_id{server_id=", "etcd_server_is_learner 0",
                 "etcd_server_health_success ", "etcd_server_health_failures ",
                 "etcd_mvcc_db_total_size_in_bytes ", "etcd_mvcc_db_total_size_in_use_in_bytes ", "etcd_debugging_mvcc_keys_total ", "etcd_debugging_mvcc_watch_stream_total ",
                 "etcd_debugging_mvcc_watcher_total ", "etcd_network_client_grpc_sent_bytes_total ",
                 "etcd_network_client_grpc_received_bytes_total ", "process_resident_memory_bytes ", "process_open_fds ", "process_max_fds ",
                 "etcd_server_version{server_version=", "etcd_cluster_version{cluster_version="]:
        g.transcript.append(f"{name} {any(line.startswith(name) for line in metrics.splitlines())}\n")
    cluster = json.loads(g.ask("/version", method="GET")[2])["etcdcluster"].rsplit(".", 1)[0]  # 3.5 of 3.5.0
    sample = f'etcd_cluster_version{{cluster_version="{cluster}"}} 1'
    g.transcript.append(f"the cluster's version as in /version {sample in metrics.splitlines()}\n")


def metrics_count_keys(g):
    """One member is asked, which has executed what it answered; its counters go on from the case before."""
    def numbers():
        lines = g.ask("/metrics", method="GET", on=0)[2].splitlines()
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))}
    before = numbers()
    for key in [A, A, B, FOO]:
        g("kv/put", {"key": key}, on=0)
    g("kv/deleterange", {"key": B}, on=0)
    g("kv/txn", {"success": [{"request_put": {"key": B}}, {"request_delete_range": {"key": FOO}}]}, on=0)
    after = numbers()
    for name in ["etcd_debugging_mvcc_keys_total", "etcd_mvcc_put_total", "etcd_mvcc_delete_total"]:
        g.transcript.append(f"{name} rose by {after[name] - before[name]}\n")


def differences(g):
    g("kv/put", {"key": FOO})  # the hash of nothing is zero, and left out
    g.differs("etcd has it since 3.4.29", "ok", "/livez", method="GET")
    g.differs("etcd has it since 3.4.29", "linearizable_read ok", "/readyz?verbose", method="GET")
    g.differs("etcd 3.4 serves it since 3.5", '"header"', "auth/status", "{}")
    g.differs("etcd serves it since 3.6", '"hash"', "maintenance/hashkv", "{}")
    split = g.websocket("kv/range", '{"key":', '"Zm9v"}').hear()
    assert ("unexpected EOF" in split) != g.is_etcd, f"a request in two messages of a websocket: {split}"
    answered = g.websocket("kv/range", {"key": FOO})
    answered.hear()
    last = answered.socket.receive()
    assert last == (None if g.is_etcd else (CLOSE, b"\x03\xe8")), f"the end of an answer on a websocket: {last}"


CASES = [keys_and_values, transactions, what_is_no_request, paths_and_methods, leases, watches, a_watch_that_ends_lets_its_events_go, websockets,
         cluster_and_maintenance, locks, election_service, health_and_metrics, metrics_count_keys, differences]
