"""Starts two members with users and ACLs, and a space whose only replica is on the second. Clients use the first member's worker threads."""
import contextlib
import http.client
import json
import re
import sys

import grpc

from harness.cluster import PATIENCE_SECONDS, CommandFailed, free_ports, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, exchange

PASSWORD = "hunter2hunter2"


def fields_of(line):
    return {name: quoted or plain for name, quoted, plain in re.findall(r'(\w+)=(?:"([^"]*)"|(\S+))', line)}


class CallersCluster(SpacesCluster):
    def __init__(self, *flags):
        # After an election timeout of silence, the first member closes the connections that it relays, and writes in flight fail.
        if "--election-timeout" not in flags:
            flags = (*flags, "--election-timeout", "1500ms")
        super().__init__(2, flags=["--bcrypt-cost", "4", "--reactors", "2", "--home-connections", "0", "--consul",
                                   "acl.enabled=true,acl.default_policy=deny", "--zookeeper", "clickhouseOperations=true,4lw.commands.whitelist=*",
                                   *flags])
        kinds = [(kind, space) for kind in ("zookeeper", "consul", "dns") for space in SPACES]
        self.ports = dict(zip(kinds, free_ports(len(kinds))))
        self.first, self.tokens, self.consul_tokens = self.members[0], {}, {}
        for member in self.members:
            member.own_flags = self.listen_flags("default", member.host)

    def listen_flags(self, space, host=""):
        return [f"--listen-{kind}={host}:{port}" for (kind, of), port in self.ports.items() if of == space]

    def __enter__(self):
        try:
            super().__enter__()
            self.create("tenant", "--on", "n2", *self.listen_flags("tenant"))
            for space in reversed(SPACES):
                self.add_users(space)
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def add_users(self, space):
        self.consul_tokens[space] = wait_for("a token", lambda: json.loads(self.consul(space, "PUT", "acl/bootstrap")[1]))
        self.call("auth/role/add", {"name": "app"}, space)
        self.call("auth/role/grant", {"name": "app", "perm": {"permType": 2, "key": b64("/"), "range_end": b64("0")}}, space)
        users = {"root": "root", "ann": "app", "bob": "app"}
        for user, role in users.items():
            self.call("auth/user/add", {"name": user, "password": PASSWORD}, space)
            self.call("auth/user/grant", {"user": user, "role": role}, space)
        self.call("auth/enable", {}, space)
        for user in users:
            self.tokens[user, space] = self.call("auth/authenticate", {"name": user, "password": PASSWORD}, space)["token"]

    def headers(self, user, space):
        return {"quorate-space": space, "authorization": self.tokens[user, space]}

    def http(self, address=None):
        return contextlib.closing(http.client.HTTPConnection(address or self.first.etcd, timeout=PATIENCE_SECONDS))

    def gateway(self, user, space, path, body=None):
        return self.call(path, body, headers=self.headers(user, space))

    def refusal(self, *call):
        try:
            return f"served: {self.gateway(*call)}"
        except CommandFailed as error:
            return str(error)

    def channel(self):
        return grpc.insecure_channel(self.first.etcd, [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)])

    def consul(self, space, method, path, body=None, **headers):
        if space in self.consul_tokens:
            headers.setdefault("X-Consul-Token", self.consul_tokens[space]["SecretID"])
        with self.http(f"127.0.0.1:{self.ports['consul', space]}") as connection:
            return exchange(connection, method, f"/v1/{path}", body, headers)

    def zookeeper(self, space, user="ann", **options):
        connection = wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{self.ports['zookeeper', space]}", **options))
        connection.ok(zk.add_auth("digest", f"{user}:{PASSWORD}".encode()))
        return connection

    def as_root(self, *arguments, **options):
        return self.quorate(*arguments, "--user", f"root:{PASSWORD}", **options).stdout

    def logged(self, kind, **wanted):
        """Returns the fields of the matching lines in the logs of both members."""
        lines = [fields_of(line) for member in self.members for line in re.findall(rf"Z [DIWE] {kind}: (protocol=.*)", member.log_text())]
        return [line for line in lines if wanted.items() <= line.items()]
