#!/usr/bin/env python3
"""Tests features that ZooKeeper lacks: ClickHouse's additional operations, and the etcd port on the same nodes."""
import json
import time
import urllib.error
import urllib.request

from harness.zookeeper import wire as zk
from harness.zookeeper.servers import ensemble, quorate_only, run, same
from harness.zookeeper.wire import Error

filtered_list = zk.operation("filtered_list", 500, "s?r", "ST")
check_not_exists = zk.operation("check_not_exists", 501, "si", "", -1)
create_if_not_exists = zk.operation("create_if_not_exists", 502, "sbAi", "s", b"", zk.OPEN, zk.PERSISTENT)
remove_recursive = zk.operation("remove_recursive", 503, "si", "")


@quorate_only
def clickhouse_operations_are_disabled_and_hidden_by_default():
    with ensemble() as servers, servers.connect() as client:
        same(client.call(zk.get_data("/keeper/feature_flags")).error, Error.NO_NODE)
        same(client.call(zk.multi([check_not_exists("/a")])).error, Error.MARSHALLING)
        same(client.call(check_not_exists("/a")).error, Error.UNIMPLEMENTED)


@quorate_only
def clickhouse_operations_work_when_enabled():
    with ensemble(1, {"clickhouseOperations": True}) as servers, servers.connect() as client:
        same(client.ok(zk.get_data("/keeper/feature_flags"))[0], b"\xf8")
        results = client.ok(zk.multi([check_not_exists("/a"), create_if_not_exists("/a", b"first"), create_if_not_exists("/a", b"second")]))
        same([result.code for result in results], [501, 502, 502])
        same(client.ok(zk.get_data("/a"))[0], b"first")
        same([client.call(check_not_exists("/a", version)).error for version in (-1, 0, 1)], [Error.NODE_EXISTS, Error.NODE_EXISTS, Error.OK])
        client.all_ok([zk.create("/a/e", b"", zk.OPEN, zk.EPHEMERAL), zk.create("/a/p"), zk.create("/a/p/deep"), zk.exists("/a/p/deep", True)])
        lists = client.ok(zk.multi_read([zk.exists("/a"), *(filtered_list("/a", False, bytes([kind])) for kind in range(3))]))
        same([result.value[0] for result in lists[1:]], [["e", "p"], ["p"], ["e"]])
        same(client.call(remove_recursive("/a", 3)).error, Error.NOT_EMPTY)
        client.all_ok([remove_recursive("/a", 4), remove_recursive("/a", 4)])
        same(client.event(), zk.Event(zk.Change.DELETED, "/a/p/deep"))
        same((client.ok(zk.get_children("/")), client.ok(zk.get_ephemerals())), (["zookeeper"], []))


@quorate_only
def keys_and_znodes_share_revisions_and_nothing_else():
    with ensemble(3) as servers, servers.connect() as client:
        created = client.ok(zk.create2("/a", b"znode"))[1]
        assert json.loads(servers.etcdctl("put", "/a", "key", "-w", "json").stdout)["header"]["revision"] > created.czxid
        same(servers.etcdctl("del", "", "--from-key").stdout, "1\n")
        same(servers.etcdctl("lease", "list").stdout, "found 0 leases\n")
        same(client.current(zk.get_data("/a")).value, (b"znode", created))


@quorate_only
def zookeeper_session_id_cannot_be_used_as_an_etcd_lease():
    def post(route, body):
        try:
            return urllib.request.urlopen(f"http://{servers.members[0].etcd}/v3/{route}", json.dumps(body).encode()).read().decode()
        except urllib.error.HTTPError as refusal:
            return refusal.read().decode()

    with ensemble() as servers, servers.connect() as client:
        owner = str(client.ok(zk.create2("/a", b"", zk.OPEN, zk.EPHEMERAL))[1].owner)
        put = {"key": "YQ==", "lease": owner}
        transaction = {"id": f"{int(time.time())}000-a", "parts": [{"space": "default", "success": [{"request_put": put}]}]}
        for route, body, refusal in (("kv/put", put, "lease not found"), ("dtx/run", transaction, "lease not found"),
                                     ("lease/revoke", {"ID": owner}, "lease not found"),
                                     ("locks/acquire", {"name": "a", "session": owner}, "has ended, or never was")):
            assert refusal in (answer := post(route, body)), f"{route}: {answer}"
        client.ok(zk.exists("/a"))


if __name__ == "__main__":
    run([clickhouse_operations_are_disabled_and_hidden_by_default, clickhouse_operations_work_when_enabled,
         keys_and_znodes_share_revisions_and_nothing_else,
         zookeeper_session_id_cannot_be_used_as_an_etcd_lease])
