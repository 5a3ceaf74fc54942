"""Gives the tests of `undo` and `config` one interface to the data below /app in each of the three data models."""
import base64
import json

from callers import PASSWORD, CallersCluster
from harness.spaces import b64
from harness.zookeeper import wire as zk

LOGIN = ["--user", f"root:{PASSWORD}"]


class Keys:
    kind = "key"

    def __init__(self, cluster, space):
        self.flags, self.call = ["/app/"], lambda path, **body: cluster.gateway("root", space, path, body)
        self.all = {"key": b64("/app/"), "range_end": b64("/app0")}

    def put(self, name, value, with_session=False):
        self.call("kv/put", key=b64(f"/app/{name}"), value=b64(value), lease=self.call("lease/grant", TTL=600)["ID"] if with_session else 0)

    def delete(self, name):
        self.call("kv/deleterange", key=b64(f"/app/{name}"))

    def delete_all(self):
        self.call("kv/deleterange", **self.all)

    def state(self):
        return {base64.b64decode(kv["key"])[5:].decode(): base64.b64decode(kv["value"]).decode()
                for kv in self.call("kv/range", **self.all).get("kvs", [])}


class Znodes:
    kind = "znode"

    def __init__(self, cluster, space):
        self.flags = ["/app", "--zookeeper", f"127.0.0.1:{cluster.ports['zookeeper', space]}", "--zookeeper-user", f"ann:{PASSWORD}"]
        self.session, self.acl = cluster.zookeeper(space, timeout_ms=600_000), [(zk.ALL, "digest", zk.digest(f"ann:{PASSWORD}"))]

    def put(self, name, value, with_session=False):
        self.session.pipeline([zk.create("/app"), zk.create(f"/app/{name}", b"", self.acl, zk.EPHEMERAL if with_session else zk.PERSISTENT)])
        self.session.ok(zk.set_data(f"/app/{name}", value.encode()))

    def delete(self, name):
        self.session.ok(zk.delete(f"/app/{name}"))

    def delete_all(self):
        self.session.ok(zk.raw(503, zk.pack("si", "/app", 100_000)))

    def state(self):
        self.session.ok(zk.sync())
        names = self.session.ok(zk.get_children("/app"))
        assert all(list(map(tuple, self.session.ok(zk.get_acl(f"/app/{name}"))[0])) == self.acl for name in names)
        return {name: self.session.ok(zk.get_data(f"/app/{name}"))[0].decode() for name in names}


class ConsulKeys:
    kind = "consul-key"
    FLAGS = 2 ** 64 - 1

    def __init__(self, cluster, space):
        token = cluster.directory / f"{space}.token"
        token.write_text(cluster.consul_tokens[space]["SecretID"])
        self.flags = ["app/", "--consul", f"127.0.0.1:{cluster.ports['consul', space]}", "--token-file", token]
        self.call = lambda *request: json.loads(cluster.consul(space, *request)[1])

    def put(self, name, value, with_session=False):
        lock = "&acquire=" + self.call("PUT", "session/create", {"Checks": []})["ID"] if with_session else ""
        assert self.call("PUT", f"kv/app/{name}?flags={self.FLAGS}{lock}", value)

    def delete(self, name):
        self.call("DELETE", f"kv/app/{name}")

    def delete_all(self):
        self.call("DELETE", "kv/app/?recurse")

    def state(self):
        entries = self.call("GET", "kv/app/?recurse&consistent")
        assert {entry["Flags"] for entry in entries} == {self.FLAGS}
        return {entry["Key"][4:]: base64.b64decode(entry["Value"]).decode() for entry in entries}


def long_sessions(*flags):
    return CallersCluster("--zookeeper", "maxSessionTimeout=600000,extendedTypesEnabled=true", *flags)
