#!/usr/bin/env python3
"""Tests features that ZooKeeper lacks: ClickHouse's additional operations, and the etcd port on the same nodes."""
import json
import subprocess
import time
import urllib.error
import urllib.request

from harness.cluster import PATIENCE_SECONDS, ROOT, Skipped
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import ensemble, quorate_only, run, same
from harness.zookeeper.wire import Error
from programs import xml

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
def failed_part_of_a_multi_read_has_the_form_that_its_connection_expects():
    with ensemble(1, {"clickhouseOperations": True}) as servers, servers.connect() as java, servers.connect() as clickhouse:
        clickhouse.all_ok([zk.get_data("/keeper/feature_flags"), zk.create("/closed", b"", [(zk.ADMIN, "world", "anyone")])])
        reads = [zk.get_data("/none"), zk.get_children("/closed"), zk.get_children("/zookeeper/quota")]
        same(java.ok(zk.multi_read(reads)), [(-1, Error.NO_NODE, Error.NO_NODE), (-1, Error.NO_AUTH, Error.NO_AUTH), (8, Error.OK, [])])
        same(clickhouse.ok(zk.multi_read([zk.exists("/none"), filtered_list("/none", False, b"\0"), *reads])),
             [(3, Error.NO_NODE, None), (500, Error.NO_NODE, None), (4, Error.NO_NODE, None), (8, Error.NO_AUTH, None), (8, Error.OK, [])])
        same(clickhouse.call(zk.multi([zk.delete("/none")])).value, [(-1, Error.NO_NODE, Error.NO_NODE)])


def embedded_clickhouse(servers, *queries):
    """Runs the queries in ClickHouse's embedded build, and returns their results."""
    package = ROOT / "build/chdb/node_modules/chdb"
    if not package.exists():
        raise Skipped("chdb is missing: run tools/install-packages chdb")
    config = servers.directory / "clickhouse.xml"
    nodes = "".join(xml(node=xml(host="127.0.0.1", port=member.address.split(":")[1])) for member in servers.members)
    config.write_text(xml(clickhouse=xml(keeper_map_path_prefix="/maps", zookeeper=nodes)))
    script = """const [module, directory, config, ...queries] = process.argv.slice(1);
        const session = new (require(module).Session)(directory, {connectionArgs: [`--config-file=${config}`]});
        console.log(JSON.stringify(queries.map(query => session.query(query, "TSV").trim())));
        session.close();"""
    done = subprocess.run(["node", "-e", script, package, servers.directory / "chdb", config, *queries], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@quorate_only
def clickhouse_26_reads_missing_znodes_and_keeps_a_table():
    with ensemble(3, {"clickhouseOperations": True}) as servers:
        steps = [("CREATE TABLE t (k String, v UInt8) ENGINE = KeeperMap('/t') PRIMARY KEY k", ""), ("INSERT INTO t VALUES ('a', 1), ('b', 2)", ""),
                 ("SELECT * FROM t WHERE k IN ('a', 'none')", "a\t1"), ("ALTER TABLE t UPDATE v = 3 WHERE k = 'a'", ""),
                 ("DELETE FROM t WHERE k = 'b'", ""), ("SELECT * FROM t", "a\t3"), ("DROP TABLE t SYNC", "")]
        same(embedded_clickhouse(servers, *(query for query, _ in steps)), [result for _, result in steps])
        same(servers.connect().current(zk.get_children("/maps")).value, [])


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
         failed_part_of_a_multi_read_has_the_form_that_its_connection_expects, keys_and_znodes_share_revisions_and_nothing_else,
         zookeeper_session_id_cannot_be_used_as_an_etcd_lease],
        slow=[clickhouse_26_reads_missing_znodes_and_keeps_a_table])
