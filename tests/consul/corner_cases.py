"""Requests that random sequences would not generate: client mistakes, limits and alternative spellings. Each list is one sequence."""
from harness.consul.api import encoded
from sequences import Step, quoted

VALUE_MAX = 512 << 10
NODE = {"Node": "alpha", "Address": "192.0.2.1"}
NODE_ID = "11111111-2222-3333-4444-555555555555"


def calls(method, paths, **options):
    return [Step(method, path, **options) for path in paths.split()]


def bodies(path, *each, method="PUT", makes=""):
    return [Step(method, path, body, makes) for body in each]


FRAMING = [
    *calls("GET", "/ /v1/ /v1/nothing /v2/kv/a /v1/kv kv/a//b kv/a/../b txn session/create catalog/register agent/check/pass/x event/fire/x"),
    *calls("POST", "kv/a session/list status/leader"), *calls("OPTIONS", "kv/a txn query health/service/web"),
    *calls("GET", "kv/a?index=x kv/a?wait=x kv/a?wait=5 kv/a?index=-1 kv/a?stale&consistent kv/a?stale kv/a?max_stale=5s kv/a?max_stale=x "
                  "kv/a?dc=dc1 kv/a?dc=mars kv/a?index=999999999999&wait=1ms kv/a?index=0&wait=1h kv/a?index=&wait= kv/a?token=any kv/a?ns=x "
                  "catalog/datacenters catalog/nodes?stale catalog/nodes?pretty catalog/nodes?dc=mars health/service/web?cached&consistent "
                  "acl/tokens acl/token/self acl/auth-methods acl/binding-rules"),
    Step("PUT", "acl/bootstrap"),
]
KEYS = [
    *calls("GET", "kv/ kv/?keys kv/a%00b kv/a%0Ab"), *calls("DELETE", "kv/ kv/a?recurse&cas=1 kv/a?cas=x"),
    *calls("PUT", "kv/ kv/a?flags=x kv/a?flags=-1 kv/a?flags=18446744073709551616 kv/a?cas=x kv/a?cas= kv/a?cas=0&acquire=x kv/a?acquire= "
                  "kv/a?release= kv/a?acquire=x kv/a?release=x kv/a?acquire=x&release=x kv/a?dc=mars"),
    *calls("PUT", "kv/k/a%2Fb kv/k/a+b kv/k/%25 kv/k/%3F%23 kv/k/%22%5C%3C%26 kv/k/%F0%9F%94%91 kv/k/A kv/k/.a kv/k/a;b kv/k/%20", body="x"),
    *calls("GET", "kv/k?keys kv/k/?keys&seperator=/ kv/k?recurse&raw kv/k?recurse=false kv/k?keys&recurse kv/k/?keys&separator="),
    *bodies("kv/large", "x" * VALUE_MAX, "x" * (VALUE_MAX + 1)),
    *bodies("txn", "", "{", "{}", "[]", "[{}]", [{"KV": {"Verb": "fly", "Key": "a"}}], [{"KV": {"Verb": "set"}}], [{"KV": {"Verb": "get"}}],
            [{"KV": {"Verb": "set", "Key": "a", "Value": "!"}}], [{"kv": {"verb": "set", "key": "a", "value": None}}],
            [{"KV": {"Verb": "lock", "Key": "a"}}], [{"KV": {"Verb": "set", "Key": "a", "Value": encoded("x" * VALUE_MAX)}}],
            64 * [{"KV": {"Verb": "delete", "Key": "a"}}], 129 * [{"KV": {"Verb": "delete", "Key": "a"}}]),
]
SESSIONS = [
    *bodies("session/create", None, {}, "{", {"name": "n", "lockdelay": "0.001s", "ttl": "900.0s", "behavior": "delete", "checks": []},
            {"TTL": "9s"}, {"TTL": "25h"}, {"TTL": "x"}, {"TTL": 10}, {"TTL": ""}, {"Behavior": "fly"}, {"Node": "nowhere"}, {"Checks": ["none"]},
            {"LockDelay": "x"}, {"LockDelay": 5}, {"LockDelay": 5000}, {"Checks": ["serfHealth"]}, {"Checks": None}, makes="s"),
    *calls("PUT", "session/destroy/ session/renew/ session/destroy/x session/renew/x"),
    Step("GET", "session/info/" + 36 * "1"), Step("PUT", "session/renew/" + 36 * "1"),
    *calls("GET", "session/list session/info/ session/info/x session/node/ session/node/N1"),
]
CATALOGUE = [
    *bodies("catalog/register", "", "{", {}, {"Node": "alpha"}, NODE | {"ID": "x"}, NODE | {"Service": {"ID": "x"}}, NODE | {"Datacenter": "mars"},
            NODE | {"Service": {"Service": "web", "Port": "80"}}, NODE | {"Service": {"Service": "web", "Address": "0.0.0.0"}},
            NODE | {"Check": {"Node": "other", "Name": "c"}}, NODE | {"Check": {"Name": "named"}},
            NODE | {"Check": {"Name": "defined", "Status": "passing", "Definition": {"Interval": "10s", "Timeout": "1s"}}},
            {"node": "alpha", "address": "192.0.2.1", "service": {"service": "Web", "tags": ["a", "a"]}}),
    *calls("GET", "health/service/web catalog/services catalog/node/ALPHA"),
    *bodies("catalog/register", NODE | {"ID": NODE_ID}, NODE | {"ID": NODE_ID, "Node": "renamed"}),
    *calls("GET", f"catalog/nodes catalog/node/{NODE_ID} catalog/service/ catalog/node/ health/service/ health/node/ health/checks/ health/state/ "
                  "health/state/odd health/service/web?passing=x health/service/web?passing=false"),
    *bodies("catalog/deregister", "", {}),
    *(Step("GET", f"catalog/nodes?filter={quoted(text)}") for text in ("Node ==", "Nothing == 1", "(Node == a", 'Node matches "("', "Meta == 1")),
    *bodies("catalog/register", NODE | {"Service": {"Service": "plain"}}),
    *(Step("GET", f"{path}/plain?filter={quoted(field + test)}") for path, field in (("health/service", "Service."), ("catalog/service", "Service"))
      for test in ("Connect.Native == true", "Connect.Native != true", "Connect.Native == false", 'Proxy.DestinationServiceName == ""',
                   "Proxy.DestinationServiceName == web", "Proxy.LocalServicePort == 0", "Proxy.Upstreams is empty", "Proxy.Other == 1",
                   'Kind matches "^$"', 'Kind not matches "^$"', 'Proxy.DestinationServiceName matches ".*"', 'Kind contains ""',
                   'TaggedAddresses.wan.Address == ""', "TaggedAddresses.wan.Port != 0", "Proxy.Upstreams.DestinationName != a",
                   'Proxy.Upstreams.DestinationName matches ".*"', 'Proxy.Upstreams.DestinationName == ""', 'Meta["*"] == ""')),
]
AGENT = [
    *bodies("agent/service/register", "", {}, {"Name": "a", "Address": "0.0.0.0"}, {"Name": "a", "Check": {"TTL": "x"}}, {"Name": "a", "Other": 1},
            {"Name": "a", "Check": {"TTL": "1h", "Status": "odd"}}, {"Name": "a", "Check": {"Notes": "no kind"}},
            {"Name": "a", "Weights": {"Passing": 0}}, {"Name": "a", "Meta": {"consul-x": ""}}, {"Name": "a", "Meta": {"a b": ""}},
            {"name": "b", "enable_tag_override": True, "check": {"ttl": "1h", "deregister_critical_service_after": "2h"}},
            {"Name": "c", "Check": {}, "Tags": None, "Proxy": {}}, {"Name": "d", "Checks": [{"CheckID": "own", "Name": "Own", "TTL": 3600 * 10**9}]},
            {"Name": "e", "Address": "2001:db8::1", "Port": 1, "TaggedAddresses": {"wan": {"Address": "192.0.2.1", "Port": 2}}}),
    *bodies("agent/check/register", {}, {"Name": "c"}, {"Name": "c", "TTL": "1h", "Status": "odd"}, {"ID": "i", "Name": "c", "TTL": "1h"}),
    *bodies("agent/check/update/i", {"Status": "odd"}, {"Status": "passing", "Output": "x" * 5000}),
    *calls("PUT", "agent/maintenance agent/maintenance?enable=x agent/service/maintenance/ agent/service/maintenance/b event/fire/ "
                  "event/fire/x?node=( event/fire/x?tag=t"),
    *bodies("session/create", {}, makes="s"), *calls("PUT", "agent/check/deregister/serfHealth agent/service/deregister/consul"),
    *calls("GET", "session/info/<s> catalog/services"),
    *calls("GET", "agent/services agent/checks agent/health/service/id/ agent/health/service/name/ catalog/service/e event/list?name=none"),
    *bodies("query", "", {}, {"Name": NODE_ID, "Service": {"Service": "b"}}, {"Service": {"Service": "b"}, "DNS": {"TTL": "x"}},
            {"Name": "t", "Template": {"Type": "odd"}, "Service": {"Service": "b"}},
            {"Service": {"Service": "c", "Near": "_agent", "Failover": {"NearestN": 2}}}, method="POST", makes="q"),
    *calls("GET", "query query/<q>/execute?limit=1 query/<q>/execute?limit=x query/none/execute query/none"),
]
OPEN = [FRAMING, KEYS, SESSIONS, CATALOGUE, AGENT]

GUARDED = [[
    Step("PUT", "acl/bootstrap"),
    *bodies("acl/policy", {}, {"Name": "a b"}, {"Name": "p", "Rules": "{{"}, {"Name": "p", "Rules": 'key "a" { policy = "fly" }'},
            {"Name": "web", "Rules": 'service "web" { policy = "write" }\nnode_prefix "" { policy = "read" }'}, makes="p"),
    *bodies("acl/token", {"SecretID": "x"}, {"Policies": [{"Name": "none"}]}, {"ExpirationTTL": "1s"}, {"ExpirationTTL": "1h"},
            {"SecretID": NODE_ID, "Policies": [{"Name": "web"}]}, {"SecretID": NODE_ID}, makes="t"),
    *calls("DELETE", "acl/policy/00000000-0000-0000-0000-000000000001 acl/token/00000000-0000-0000-0000-000000000002"),
    *calls("GET", "acl/token/ acl/policy/ acl/tokens?policy=<p>"), Step("GET", "acl/token/self?token=<t.secret>"),
    Step("PUT", "agent/service/register", {"Name": "db", "Check": {"TTL": "1h"}}),
    *(step._replace(token=token) for token in ("<t.secret>", "", "unknown") for step in [
        *bodies("agent/service/register", {"Name": "web", "Check": {"TTL": "1h"}}, {"Name": "db"}, {"ID": "db", "Name": "web"}),
        *bodies("agent/check/register", {"Name": "c", "TTL": "1h"}),
        *bodies("catalog/register", NODE), *bodies("txn", [{"Node": {"Verb": "set", "Node": NODE}}]),
        *calls("PUT", "agent/check/pass/service:web agent/check/pass/service:db agent/check/deregister/service:db agent/service/deregister/db "
                      "agent/maintenance?enable=true agent/service/maintenance/db?enable=true"),
        *calls("GET", "agent/services agent/checks agent/service/db agent/health/service/name/db agent/self agent/metrics snapshot "
                      "operator/raft/configuration catalog/datacenters")]),
]]
