"""Generates seeded sequences of requests to Consul's HTTP API. The sequences use few names, so that the requests interact.

Values that differ between servers are placeholders in angle brackets, which comparison.py fills in:
- <s1> is the id returned to the step whose `makes` is s1.
- <t1.secret> is the secret of the token t1.
- <index kv/a> is the ModifyIndex that a GET of that path currently returns.
- <run> is a word that is unique to this run of the sequence.

Nothing expires during a sequence, and no check opens a connection.
"""
import json
import random
import typing
import urllib.parse

from harness.consul.api import encoded

KEYS = [f"<run>/{key}" for key in ("a", "a", "a/b", "a/b/c", "a/", "ab", "ç d")]
PREFIXES = ["<run>", "<run>/", "<run>/a", "<run>/a/", "<run>/z"]
NODES, SERVICES, TAGS, CHECKS = ["alpha", "omega"], ["web", "db"], ["v1", "v2", "Main"], ["disk", "ping"]
INSTANCES = {"web": "web", "web2": "web", "db1": "db"}
STATES = ["passing", "passing", "warning", "critical"]
FILTERS = {
    "catalog/nodes": ["Meta.rack == r1", "rack in Meta", 'Node matches "^a"', 'Address != "192.0.2.1"', "Meta is empty", 'Meta["rack"] != `r2`'],
    "catalog/service": ["v1 in ServiceTags", "ServicePort == 80", "ServiceMeta.rack == r1", "ServiceTags is not empty", "ServiceID contains eb2"],
    "catalog/node": ["Port != 80", "v2 not in Tags", "Weights.Passing == 1", "EnableTagOverride == true", "Service == web"],
    "health/service": ["Checks.Status == passing", "Checks.Status != passing", "Service.Tags contains v1", "Node.Node == alpha", "Checks is empty"],
    "health/state": ["Status == critical", 'ServiceName == ""', "v1 in ServiceTags", 'CheckID not matches "^(d|s)"'],
}
FILTERS |= {route: FILTERS["health/state"] for route in ("health/node", "health/checks", "agent/checks")}
FILTERS |= {route: FILTERS["catalog/node"] for route in ("catalog/node-services", "agent/services")}


class Step(typing.NamedTuple):
    method: str  # WATCH is a GET that is then kept open as a blocking query, and is repeated after each write.
    path: str
    body: object = None
    makes: str = ""
    token: str | None = None  # None selects the bootstrap token, which has every permission.

    def __str__(self):
        return " ".join(filter(None, [self.method, self.path, self.body is not None and json.dumps(self.body, ensure_ascii=False)[:600],
                                      self.makes and f"-> {self.makes}", self.token is not None and f"as {self.token or 'anonymous'}"]))


def quoted(text):
    return urllib.parse.quote(text, safe="/<>")


class Generator(random.Random):
    def one(self, *choices):
        return self.choice(choices)

    def some(self, share=0.4, **fields):
        return {name: value for name, value in fields.items() if self.random() < share}

    def read(self, route, name="", **parameters):
        if route in FILTERS:
            first, second = self.sample(FILTERS[route], 2)
            parameters |= self.some(0.3, filter=self.one(first, first, f"{first} and not {second}", f"({first}) or {second}"))
        query = urllib.parse.urlencode(parameters | self.some(0.1, consistent=""), doseq=True, safe="<>/:")
        blocks = route.startswith(("kv", "session", "catalog", "health")) and self.random() < 0.3
        return Step("WATCH" if blocks else "GET", route + (name and "/" + quoted(name)) + (query and "?" + query))

    def index(self, path):
        return self.one(f"<index {path}>", f"<index {path}>", 0, 2**40)

    def session_id(self):
        return self.one("<s1>", "<s1>", "<s2>")

    def tags(self):
        return self.sample(TAGS, self.randrange(3))

    def meta(self):
        return {"rack": self.one("r1", "r2")}

    def kv(self):
        key, prefix, value = self.choice(KEYS), self.choice(PREFIXES), self.one("", "x", "x", "y\0ü")
        path = f"kv/{quoted(key)}"
        return self.one(
            Step("PUT", path, value), Step("PUT", f"{path}?flags={self.one(0, 7, 2**64 - 1)}", value),
            Step("PUT", f"{path}?cas={self.index(path)}", value),
            Step("DELETE", self.one(path, f"{path}?cas={self.index(path)}", f"kv/{prefix}?recurse")),
            self.read("kv", key, **self.some(0.3, raw="")), self.read("kv", prefix, recurse=""),
            self.read("kv", prefix, keys="", **self.some(0.6, separator=self.one("/", "/", "b", "a/"))))

    def new_session(self, name, **fields):
        fields |= self.some(Behavior=self.one("release", "delete", "delete"), TTL=self.one("1h", "3600.0s", "0s"))
        return Step("PUT", "session/create", {"Name": name, "LockDelay": self.one("0s", "0s", "60s", 600), **fields}, name)

    def session(self):
        path = f"kv/{quoted(self.choice(KEYS[:3]))}"
        return self.one(
            *(Step("PUT", f"{path}?{verb}={self.session_id()}", self.one("x", "y")) for verb in ("acquire", "acquire", "acquire", "release")),
            self.new_session(self.one("s1", "s2"), **self.some(0.2, Checks=[], NodeChecks=[])),
            Step("PUT", f"session/{self.one('destroy', 'destroy', 'renew')}/{self.session_id()}"),
            self.one(self.read("session/info", self.session_id()), self.read("session/list"), self.read("session/node", self.one("n1", "alpha"))))

    def checked_session(self):
        check = self.choice(CHECKS)
        checks = self.one({"Checks": []}, {"Checks": [check]}, {"NodeChecks": [check]}, {"NodeChecks": [], "ServiceChecks": [{"ID": check}]})
        return self.one(self.new_session(self.one("s1", "s2"), Node=self.choice(NODES), **checks), self.read("session/list"))

    def kv_operation(self):
        key = self.choice(KEYS)
        verb = self.choice("set set cas lock unlock get get-tree check-index check-session check-not-exists delete delete-tree delete-cas".split())
        fields = {"Index": self.index(f"kv/{quoted(key)}")} if verb.endswith(("cas", "index")) else {}
        fields |= {"Session": self.session_id()} if verb.endswith(("lock", "session")) else {}
        fields |= self.some(0.6, Value=encoded(self.one("x", "y")), Flags=7) if verb in ("set", "cas", "lock", "unlock") else {}
        return {"KV": {"Verb": verb, "Key": key, **fields}}

    def txn(self):
        return Step("PUT", "txn", [self.kv_operation() for _ in range(self.one(1, 1, 2, 3))])

    def node(self):
        return {"Node": self.choice(NODES), "Address": self.one("192.0.2.1", "192.0.2.1", "2001:db8::2"),
                **self.some(0.2, TaggedAddresses={"wan": "198.51.100.1"})}

    def instance(self, name_field="Service"):
        instance = self.choice(list(INSTANCES))
        return {"ID": instance, name_field: INSTANCES[instance], **self.some(Tags=self.tags(), Port=self.one(80, 81), Meta=self.meta()),
                **self.some(0.15, Address="192.0.2.9", Weights={"Passing": 3, "Warning": 2}, EnableTagOverride=True)}

    def check(self):
        return {"CheckID": self.choice(CHECKS), "Name": "a check", **self.some(0.9, Status=self.choice(STATES)),
                **self.some(0.3, ServiceID=self.choice(list(INSTANCES)), Output="said", Notes="noted")}

    def catalogue_operation(self):
        verb, node = self.one("set", "set", "get", "cas", "delete", "delete-cas"), self.choice(NODES)
        kind, path, record = self.one(("Node", "catalog/node", self.node() | {"Node": node}), ("Service", "catalog/service", self.instance()),
                                      ("Check", "health/node", self.check() | {"Node": node}))
        if verb.endswith("cas"):
            record["ModifyIndex"] = self.index(f"{path}/{record.get('Service', node)}")
        return {kind: {"Verb": verb, kind: record, **({"Node": node} if kind == "Service" else {})}}

    def catalogue_txn(self):
        return Step("PUT", "txn", [self.catalogue_operation() for _ in range(self.one(1, 1, 2))])

    def register(self):
        return Step("PUT", "catalog/register", {**self.node(), **self.some(0.7, Service=self.instance()),
                                                **self.some(NodeMeta=self.meta(), Check=self.check()),
                                                **self.some(0.1, SkipNodeUpdate=True, Checks=[self.check()])})

    def catalogue(self):
        what = self.one({}, {"ServiceID": self.choice(list(INSTANCES))}, {"CheckID": self.choice(CHECKS)})
        return self.one(self.register(), self.register(), self.register(), Step("PUT", "catalog/deregister", {"Node": self.choice(NODES), **what}))

    def discovery(self):
        service, node, rack = self.one(*SERVICES, "web", "WEB"), self.one(*NODES, "n1"), self.some(0.15, **{"node-meta": "rack:r1"})
        tags = self.some(0.3, tag=self.one(self.tags(), "main"))
        return self.one(
            self.read("catalog/nodes", **rack), self.read("catalog/services", **rack), self.read("catalog/service", service, **tags, **rack),
            self.read(self.one("catalog/node", "catalog/node-services"), node), self.read("health/node", node),
            self.read("health/checks", service, **rack), self.read("health/state", self.one("any", *STATES), **rack),
            self.read("health/service", service), self.read("health/service", service, **tags, **rack, **self.some(0.6, passing="1")))

    def ttl_check(self):
        return {"TTL": "1h", **self.some(Status=self.choice(STATES), Notes="noted")}

    def agent(self):
        instance, check = self.choice(list(INSTANCES)), self.one(*CHECKS, "service:web", "service:web2:1")
        checks = self.one({}, {"Check": self.ttl_check()}, {"Checks": [self.ttl_check(), self.ttl_check()]})
        register = Step("PUT", "agent/service/register" + self.one("", "", "?replace-existing-checks=true"), self.instance("Name") | checks)
        return self.one(
            register, register, Step("PUT", self.one(f"agent/service/deregister/{instance}", f"agent/check/deregister/{check}")),
            Step("PUT", "agent/check/register", {"Name": self.choice(CHECKS), **self.ttl_check(), **self.some(ServiceID=instance)}),
            self.one(Step("PUT", f"agent/check/{self.one('pass', 'warn', 'fail')}/{check}{self.one('', '?note=so')}"),
                     Step("PUT", f"agent/check/update/{check}", {"Status": self.choice(STATES), "Output": "said"})),
            self.one(self.read("agent/services"), self.read("agent/checks"), self.read("agent/service", instance)),
            self.read("agent/health/service", self.one(f"id/{instance}", f"name/{INSTANCES[instance]}"), **self.some(format="text")))

    def maintenance(self):
        what = self.one("agent/maintenance", f"agent/service/maintenance/{self.choice(list(INSTANCES))}")
        return Step("PUT", f"{what}?enable={self.one('true', 'true&reason=why', 'false')}")

    def event(self):
        name = self.one("<run>-deploy", "<run>-stop")
        return Step("PUT", f"event/fire/{name}{self.one('', '', '?node=n.')}", self.one(None, "load"), "e")

    def query(self):
        name = self.one("q1", "q2")
        service = {"Service": self.choice(SERVICES), **self.some(0.25, OnlyPassing=True, Tags=[self.one("v1", "!v1", "main")], NodeMeta=self.meta(),
                                                                 ServiceMeta=self.meta(), IgnoreCheckIDs=["disk"])}
        plain = {"Name": name, "Service": service, **self.some(0.2, DNS={"TTL": "10s"}, Session=self.session_id())}
        template = {"Name": "any-", "Template": {"Type": "name_prefix_match", "Regexp": "^any-(.*)$"},
                    "Service": service | {"Service": self.one("${name.suffix}", "${match(1)}", "${name.full}")}}
        reference = self.one(name, f"<{name}>", "any-web")
        return self.one(Step("POST", "query", plain, name), Step("POST", "query", self.one(plain, template), name),
                        self.one(Step("PUT", f"query/<{name}>", plain), Step("DELETE", f"query/<{name}>")),
                        Step("GET", self.one("query", f"query/<{name}>", f"query/{reference}/explain")),
                        *2 * [Step("GET", f"query/{reference}/execute")])

    def policy(self, name):
        names = {"key": KEYS[1:4], "node": NODES, "service": SERVICES, "session": ["n1"], "event": ["<run>-stop"], "query": ["q1"]}
        rules = {}
        if name != "p1":  # When Consul merges two service rules, it also changes them for all other tokens.
            del names["service"]
        for kind in self.sample(list(names), 4):
            for form, what in self.sample([(f"{kind}_prefix", ""), (kind + self.one("", "_prefix"), self.choice(names[kind]))], self.one(1, 2, 2)):
                rules.setdefault(form, {})[what] = {"policy": self.one("read", "write", "write", "deny")}
        hcl = "\n".join(f'{form} "{what}" {{ policy = "{rule["policy"]}" }}' for form in rules for what, rule in rules[form].items())
        return {"Name": name, "Rules": self.one(hcl, hcl + '\nacl = "read" # and tokens', json.dumps(rules))}

    def token(self):
        if self.random() < 0.2:
            return {"Policies": [{"Name": "p2"}], "ServiceIdentities": [{"ServiceName": "web"}]}
        policies = self.sample([{"Name": "p1"}, {"ID": "<p2>"}], self.one(1, 2))
        return {"Description": "drawn", "Policies": policies, **self.some(0.3, Roles=[{"Name": "r1"}])}

    def acl(self):
        policy, token = self.one("p1", "p2"), self.one("t1", "t2")
        return self.one(
            Step("PUT", "acl/policy", self.policy(policy), policy), Step("PUT", f"acl/policy/<{policy}>", self.policy(policy)),
            Step("PUT", "acl/token", self.token(), token), Step("PUT", f"acl/token/<{token}>", self.token()),
            Step("PUT", "acl/role", {"Name": "r1", "Policies": [{"Name": policy}]}, "r1"), Step("PUT", "acl/token/<t1>/clone", {}, "t2"),
            Step("DELETE", self.one(f"acl/policy/<{policy}>", f"acl/token/<{token}>", "acl/role/<r1>")),
            Step("GET", self.one("acl/policies", f"acl/policy/<{policy}>", f"acl/policy/name/{policy}", "acl/roles", "acl/role/name/r1")),
            Step("GET", self.one("acl/tokens", f"acl/token/<{token}>", "acl/token/self")))


# Each sequence draws its steps from the generators of one theme.
THEMES = {
    "keys": [Generator.kv, Generator.kv, Generator.txn],
    "locks": [Generator.kv, Generator.session, Generator.session, Generator.txn],
    "catalogue": [Generator.catalogue, Generator.discovery],
    "checked": [Generator.catalogue, Generator.checked_session, Generator.session],
    "transactions": [Generator.catalogue, Generator.catalogue_txn, Generator.catalogue_txn, Generator.discovery],
    "agent": [*4 * [Generator.agent], Generator.maintenance, Generator.discovery, Generator.discovery],
    "queries": [Generator.catalogue, Generator.catalogue, *4 * [Generator.query], Generator.session, Generator.event],
}
GUARDED = [Generator.acl, Generator.acl, Generator.kv, Generator.kv, Generator.txn, Generator.session, Generator.catalogue, Generator.discovery,
           Generator.discovery, Generator.query, Generator.event]
STEPS = 40


def sequence(seed, themes=tuple(THEMES)):
    generator, families = Generator(seed), THEMES[themes[seed % len(themes)]]
    steps = [generator.new_session("s1"), generator.new_session("s2")] if Generator.session in families else []
    return [*steps, *(generator.choice(families)(generator) for _ in range(STEPS)), Step("GET", "kv/<run>?recurse")]


def guarded_sequence(seed):
    """Returns a sequence for servers with ACLs. It has no WATCH steps, because a token's permissions can change without a new index."""
    generator = Generator(seed)
    steps = [*(Step("PUT", "acl/policy", generator.policy(name), name) for name in ("p1", "p2")),
             *(Step("PUT", "acl/token", generator.token() | {"Roles": []}, name) for name in ("t1", "t2")),
             generator.new_session("s1"), generator.register(), generator.register(), *(Step("PUT", f"kv/{key}", "x") for key in KEYS[1:4])]
    for family in generator.choices(GUARDED, k=STEPS):
        step, token = family(generator), generator.one("<t1.secret>", "<t1.secret>", "<t2.secret>", "",
                                                       *[None] * (5 if family is Generator.acl else 1))
        steps.append(step._replace(method=step.method.replace("WATCH", "GET"), token=token))
    return steps


def shrink(steps, fails):
    """Returns a shorter sequence for which fails() is still true. The last step is always kept."""
    size = len(steps) - 1
    while size:
        for end in range(len(steps) - 1, 0, -size):
            if fails(fewer := steps[:max(0, end - size)] + steps[end:]):
                steps = fewer
        size = min(size // 2, len(steps) - 1)
    return steps
