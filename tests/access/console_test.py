#!/usr/bin/env python3
"""Checks that the console's routes give a caller nothing that the protocols' own ports would refuse.

Usage: console_test.py [case...]
"""
import base64
import contextlib
import http.client
import json

from harness.cluster import PATIENCE_SECONDS, Cluster, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk

MASTER_TOKEN = "11111111-2222-3333-4444-555555555555"
READS = ("status", "traffic", "consul", "znodes/list", "znodes/get", "znodes/sessions")
ROUTES = (*READS, "znodes/create", "znodes/set", "znodes/delete")


def request(address, method, path, body=None, **headers):
    """Returns the status, the headers and the body."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)) as connection:
        connection.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()


class Console:
    def __init__(self, address, space="", login=None, **fields):
        self.address, self.fields = address, {"space": space, **fields}
        self.headers = {"Authorization": login} if login else {}

    def call(self, route, **fields):
        """Returns the status and the parsed body."""
        status, _, text = request(self.address, "POST", f"/console/api/{route}", json.dumps({**self.fields, **fields}), **self.headers)
        return status, json.loads(text)

    def ok(self, route, **fields):
        status, body = self.call(route, **fields)
        assert status == 200, (route, fields, status, body)
        return body

    def znode(self, path):
        """Returns the znode's data, or None if the caller may not read it."""
        status, body = self.call("znodes/get", path=path)
        return base64.b64decode(body["data"]).decode() if status == 200 else None

    def consul(self, method, target, value=""):
        """Returns Consul's status and body, or the console's status if the console refuses the request."""
        status, body = self.call("consul", method=method, target=f"/v1/{target}", value=b64(value))
        return (body["status"], body["body"]) if status == 200 else (status, body["message"])


def log_in(cluster, space, user):
    return wait_for("a token", lambda: cluster.call("auth/authenticate", {"name": user, "password": "pw"}, space)["token"])


def enable_users(cluster, space):
    for user in ("root", "app"):
        cluster.call("auth/user/add", {"name": user, "password": "pw"}, space)
    cluster.call("auth/role/add", {"name": "root"}, space)
    cluster.call("auth/user/grant", {"user": "root", "role": "root"}, space)
    cluster.call("auth/enable", {}, space)


def other_sites_cannot_use_the_console():
    with Cluster(1, flags=("--cors", "http://friend.example", "--advertise-etcd", "http://db.example:2379")) as cluster:
        member = cluster.members[0]
        for address in (member.etcd, member.admin):
            for method, path in [("GET", "/console/"), *(("POST", f"/console/api/{route}") for route in ("port", *ROUTES))]:
                assert request(address, method, path, "{}", Origin="http://friend.example")[0] == 403, path
                assert request(address, method, path, "{}", Origin="null")[0] == 403, path
                assert request(address, method, path, "{}", Host="rebound.example", Origin="http://rebound.example")[0] == 421, path
                for verb in (method, "OPTIONS"):
                    headers = request(address, verb, path, "{}", Origin=f"http://{address}")[1]
                    assert not [name for name in headers if name.lower().startswith(("access-control", "set-cookie"))], headers
                    assert "frame-ancestors 'none'" in headers["Content-Security-Policy"] and "unsafe" not in headers["Content-Security-Policy"]
            for host in (address, "localhost:1", "db.example:2379", "[::1]:2"):
                assert request(address, "POST", "/console/api/status", "{}", Host=host, Origin=f"http://{host}")[0] == 200, host
            for body in ("", "[", "7", '{"space": 7}', '{"space": "nowhere"}', '{"path": "no slash"}'):
                assert request(address, "POST", "/console/api/znodes/get", body)[0] in (400, 404, 501), body
            gateway = request(address, "POST", "/v3/maintenance/status", "{}", Origin="http://friend.example")
            assert gateway[1]["Access-Control-Allow-Origin"] == "http://friend.example"
        assert request(member.admin, "GET", "/", Host="any.example")[1]["X-Frame-Options"] == "DENY"


def without_the_gateway_only_the_status_page_remains():
    consul = f"127.0.0.1:{free_ports(1)[0]}"
    with Cluster(1, flags=("--enable-grpc-gateway=false", "--listen-consul", consul)) as cluster:
        member = cluster.members[0]
        for address in (member.etcd, member.admin):
            assert request(address, "GET", "/console/")[0] == 404
            assert {request(address, "POST", f"/console/api/{route}", "{}")[0] for route in ROUTES} == {404}
        assert [request(address, "GET", "/console/static/main.js")[0] for address in (member.etcd, member.admin)] == [404, 200]
        assert request(consul, "GET", "/ui/")[0] == 404


def znodes_follow_acls_guards_and_logins_through_a_node_without_a_replica():
    own, zookeeper = free_ports(2)
    with SpacesCluster(2, flags=("--bcrypt-cost", "4", "--reactors", "1", "--home-connections", "0")) as cluster:
        first = cluster.members[0]
        cluster.create("shop", "--on", "n2", "--listen", f":{own}", "--listen-zookeeper", f":{zookeeper}")
        with wait_for("a session", lambda: zk.Connection(f"127.0.0.2:{zookeeper}")) as session:
            session.all_ok([zk.add_auth("digest", "ann:pw"), zk.create("/open", b"for all"), zk.create("/guarded", b"1"),
                            zk.create("/ann", b"for ann", [(31, "auth", "")]), zk.create("/ann/hidden", b"x")])
            session.close()
        anyone, ann = Console(first.etcd, "shop"), Console(first.etcd, "shop", digest="ann:pw")
        wait_for("n1 to open the port", lambda: anyone.znode("/open"))
        assert [anyone.znode("/ann"), ann.znode("/ann")] == [None, "for ann"], "without users, nobody is root"

        def below(console, **fields):
            return [node["path"] for node in console.ok("znodes/list", recursive=True, limit=100, **fields)["znodes"]]
        assert "/ann/hidden" in below(ann) and "/ann/hidden" not in below(anyone) + below(anyone, after="/ann/a")
        assert anyone.call("znodes/list", path="/ann")[0] == anyone.call("znodes/create", path="/ann/new")[0] == 403
        ann.ok("znodes/create", path="/ann/new", data=b64("inherits"))
        assert [anyone.znode("/ann/new"), ann.znode("/ann/new")] == [None, "inherits"]

        seen = ann.ok("znodes/get", path="/ann/new")["mzxid"]
        ann.ok("znodes/delete", path="/ann/new", mzxid=seen)
        ann.ok("znodes/create", path="/ann/new", data=b64("again"))
        assert [ann.call(route, path="/ann/new", mzxid=seen)[0] for route in ("znodes/set", "znodes/delete")] == [409, 409], "the same version"
        wait_for("the sessions of the writes to end", lambda: anyone.ok("znodes/sessions")["count"] == 0)

        bound = Console(f"{first.host}:{own}")
        assert bound.ok("port") == {"space": "shop"} and bound.znode("/open") == "for all"
        assert bound.call("status")[0] == bound.call("traffic", space="default")[0] == 403

        cluster.quorate("locks", "guard", "deploy", "/guarded", "--znode", "--space", "shop")
        enable_users(cluster, "shop")
        enable_users(cluster, None)
        root, app = (Console(first.etcd, "shop", log_in(cluster, "shop", user)) for user in ("root", "app"))
        stranger = Console(first.etcd, "shop", log_in(cluster, None, "root"))
        for console in (anyone, ann, bound, stranger):
            assert all(console.call(route)[0] in (400, 401, 403) for route in ROUTES[console is stranger:]), console.fields
        assert [app.znode("/open"), app.znode("/ann"), root.znode("/ann")] == ["for all", None, "for ann"]
        assert root.call("status")[0] != 200 and "vitals" in stranger.ok("status")
        guarded = root.ok("znodes/get", path="/guarded")["mzxid"]
        assert root.call("znodes/set", path="/guarded", mzxid=guarded)[0] == 403, "a guard stops root too"


def consul_data_follows_acls_and_guards():
    consul = f"127.0.0.1:{free_ports(1)[0]}"
    settings = f"acl.enabled=true,acl.default_policy=deny,acl.tokens.master={MASTER_TOKEN}"
    with SpacesCluster(1, flags=("--bcrypt-cost", "4", "--listen-consul", consul, "--consul", settings)) as cluster:
        at = cluster.members[0].etcd
        anyone, master = Console(at), Console(at, token=MASTER_TOKEN)
        wait_for("a write", lambda: master.consul("PUT", "kv/secret?cas=0", "value")[0] == 200)
        assert master.consul("PUT", "kv/secret?cas=0", "other") == (200, "false")
        assert anyone.consul("GET", "kv/secret")[0] == 403 and anyone.consul("GET", "kv/?keys") == (200, "[]")
        for method, target in [("PUT", "kv/secret"), ("DELETE", "kv/?recurse&cas=1"), ("GET", "acl/tokens"), ("GET", "kv/../acl/tokens"),
                               ("GET", "kv/secret?index=99"), ("PUT", "catalog/register?cas=1"), ("GET", "snapshot")]:
            assert master.consul(method, target)[0] == 400, (method, target)
        assert anyone.call("znodes/list")[0] == 501, "there is no ZooKeeper port"
        status, headers, _ = request(consul, "GET", "/ui/dc1/services")
        assert (status, headers["Location"]) == (307, f"http://{at}/console/#/services?space=default")

        cluster.quorate("locks", "guard", "deploy", "guarded/", "--consul")
        enable_users(cluster, None)
        root, app = (Console(at, login=log_in(cluster, None, user)) for user in ("root", "app"))
        callers = [root, master, app, anyone, Console(at, token="anonymous"), Console(at, token="wrong")]
        assert [b64("value") in caller.consul("GET", "kv/secret")[1] for caller in callers] == [True, True, False, False, False, False]
        assert "fenced" in root.consul("PUT", "kv/guarded/a?cas=0", "x")[1]


def zookeepers_required_login_applies():
    zookeeper = f"127.0.0.1:{free_ports(1)[0]}"
    flags = ("--listen-zookeeper", zookeeper, "--zookeeper", "enforce.auth.enabled=true,enforce.auth.schemes=digest")
    with Cluster(1, flags=flags) as cluster:
        at = cluster.members[0].etcd
        assert Console(at).call("znodes/list")[0] == 401
        Console(at, digest="ann:pw").ok("znodes/list")


if __name__ == "__main__":
    run([other_sites_cannot_use_the_console, without_the_gateway_only_the_status_page_remains,
         znodes_follow_acls_guards_and_logins_through_a_node_without_a_replica, consul_data_follows_acls_and_guards,
         zookeepers_required_login_applies])
