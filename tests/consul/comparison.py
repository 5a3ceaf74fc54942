"""Runs a sequence of requests against Consul and against the server under test, and reports where the responses differ.

Status codes, bodies and headers must be equal, with these exceptions:
- An id is replaced by the step that created it. So is an index in a body: a marker key is written after each write, and the marker's
  indexes separate the steps.
- Between two reads of a path, X-Consul-Index must move as Consul's does, or better. It may stay the same while the response does. It may
  rise where Consul's index falls or misses a change.
- A blocking query must return when its response has changed, and must not return while its index is unchanged.
- The X-Consul headers of an error response are ignored. Consul sends them on some routes, with meaningless values.
- Lists that Consul returns in random order are sorted. Only the type is compared for hashes and times. The port and metadata of the
  `consul` service are ignored.
"""
import bisect
import collections
import functools
import itertools
import json
import re
import typing

from harness.cluster import wait_for
from intended_differences import is_intended
from sequences import Step

UNKNOWN_ID = "0badc0de-0000-4000-8000-000000000000"
UUID = re.compile(r"(?!0{8})[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
HEADERS = ["content-type", "allow", "location", "x-consul-knownleader", "x-consul-effective-consistency", "x-consul-reason"]
PRESENT_HEADERS = ["x-consul-index", "x-consul-lastcontact", "x-consul-contenthash"]
BY_TYPE = {"Hash", "ContentHash", "CreateTime", "ExpirationTime", "LTime", "Index", "LastContact"}
UNORDERED = re.compile(r"session/(list|node)|catalog/services|query|acl/|agent/health|health/service.*passing")
ROUTE = re.compile(r"kv|txn|query|agent/(service|check)/(\w*register|maintenance|update)|[^/?]*(/[^/?]*)?")
ABSENT = "(absent)"


class Difference(typing.NamedTuple):
    step: int
    kind: str
    details: str


def modify_index(answer):
    found = re.search(r'"ModifyIndex": ?(\d+)', answer.text)
    return int(found[1]) if found else 0


class Side:
    """The state of one datacenter during one sequence. Requests go to its first member, and blocking queries go to its last."""

    def __init__(self, servers, run):
        self.servers, self.connection = servers, servers.members[0].connect()
        self.values, self.names, self.marks, self.blocked = {"run": run}, {}, [], {}
        self.mark()

    def mark(self):
        value = f"{self.values['run']}{len(self.marks):04}"  # Unique, and valid base64.
        self.marks.append(modify_index(self.connection.call("PUT", "txn", [{"KV": {"Verb": "set", "Key": "mark", "Value": value}}])))

    def fill_placeholders(self, text):
        text = re.sub(r"<([\w.]+)>", lambda name: self.values.get(name[1], UNKNOWN_ID), text)
        return re.sub(r'"?<index (.*?)>"?', lambda path: str(modify_index(self.connection.call("GET", path[1]))), text)

    def send(self, step):
        body = step.body if isinstance(step.body, str | None) else json.dumps(step.body)
        answer = self.connection.call(step.method.replace("WATCH", "GET"), self.fill_placeholders(step.path), body and self.fill_placeholders(body),
                                      step.token and self.fill_placeholders(step.token))
        if step.makes and answer.code == 200:
            for field, name in (("ID", step.makes), ("AccessorID", step.makes), ("SecretID", f"{step.makes}.secret")):
                if made := answer.json.get(field):
                    self.values[name], self.names[made] = made, f"<{name} of write {len(self.marks)}>"
        if step.method not in ("GET", "WATCH"):
            self.mark()
        if step.method == "WATCH":
            self.blocked.setdefault(step.path, None)
        return answer

    def normalize(self, value, unordered, field=""):
        if field in BY_TYPE:
            return type(value).__name__
        if field in ("CreateIndex", "ModifyIndex") and value:
            return f"of write {bisect.bisect_left(self.marks, value)}"
        if isinstance(value, dict):
            own = ("Port", "Meta") if value.get("Service") == "consul" else ()
            return {name: self.normalize(part, unordered, name) for name, part in value.items() if name not in own}
        if isinstance(value, list):
            parts = [self.normalize(part, unordered) for part in value]
            return sorted(parts, key=identity) if unordered else parts
        if isinstance(value, str):
            return re.sub(r"index \d+ != \d+", "index N != M", UUID.sub(lambda found: self.names.get(found[0], "<id>"), value))
        return value

    def comparable_parts(self, step, answer):
        """Returns the normalized parts of a response that are compared."""
        try:
            body = answer.json
        except ValueError:
            body = answer.text
        if step.path == "acl/policies" and answer.code == 200:  # Consul has this policy only from 1.16.
            body = [policy for policy in body if policy["Name"] != "builtin/global-read-only"]
        refused = answer.code in (403, 500) or answer.code == 404 and step.path.startswith("acl/")
        headers = {name: value for name, value in answer.headers.items() if not (refused and name.startswith("x-consul"))}
        return {"code": answer.code, "body": self.normalize(body, UNORDERED.match(step.path)),
                **{name: headers.get(name, ABSENT) for name in HEADERS}, **{name: name in headers for name in PRESENT_HEADERS}}

    def check_blocking_query(self, path, now, changed, timeout):
        """Checks the pending blocking query on `path`, and starts a new one if needed. Returns a description of its fault, or None.

        `now` is the response to a plain read of the path, and `changed` is whether that response differs from the previous one.
        """
        fault = None
        if self.blocked[path]:
            connection, sent, resolved = self.blocked[path]
            if resolved != self.fill_placeholders(path):
                pass  # The query names a session that has since been replaced.
            elif connection.answered(timeout if changed and now.index > sent else 0):
                woken = connection.receive()
                fault = "returned without news" if woken.index <= sent else \
                    "returned another answer" if woken.index == now.index and len(woken.body) != len(now.body) else None
            elif changed and now.index > sent:
                fault = "slept through a change"
            else:
                return None
            connection.close()
        resolved = self.fill_placeholders(path)
        connection = self.servers.members[-1].connect().send("GET", f"{resolved}{'&' if '?' in resolved else '?'}index={now.index}&wait=10m")
        self.blocked[path] = connection, now.index, resolved
        return fault

    def clear(self):
        def listed(path):
            answer = call("GET", path)
            return answer.json or [] if answer.code == 200 else []

        call = self.connection.call
        for connection, *_ in filter(None, self.blocked.values()):
            connection.close()
        call("DELETE", "kv/?recurse")
        for query in listed("query"):
            call("DELETE", f"query/{query['ID']}")
        for session in listed("session/list"):
            call("PUT", f"session/destroy/{session['ID']}")
        for kind in ("check", "service"):
            for name in listed(f"agent/{kind}s"):
                call("PUT", f"agent/{kind}/deregister/{name}")
        for node in {node["Node"] for node in listed("catalog/nodes")} - {member.name for member in self.servers.members}:
            call("PUT", "catalog/deregister", {"Node": node})
        for made, name in self.names.items():
            if (kind := {"t": "token", "p": "policy", "r": "role"}.get(name[1])) and "secret" not in name:
                call("DELETE", f"acl/{kind}/{made}")
        self.connection.close()


def identity(value):
    if not isinstance(value, dict):
        return str(value)
    return " ".join(identity(value[name]) for name in ("AccessorID", "ID", "Node", "Service", "CheckID") if name in value)


def unequal(expected, got, where=()):
    """Yields (field path, expected, got) for each place where the two values differ."""
    if isinstance(expected, dict) and isinstance(got, dict):
        for name in expected | got:
            yield from unequal(expected.get(name, ABSENT), got.get(name, ABSENT), (*where, name))
    elif isinstance(expected, list) and isinstance(got, list) and len(expected) == len(got):
        for parts in zip(expected, got):
            yield from unequal(*parts, where)
    elif expected != got or type(expected) is not type(got):
        yield where, expected, got


def summarize(value):
    """Returns a summary of `value` without its variable parts, so that differences can be grouped by kind."""
    if isinstance(value, str):
        return re.sub(r"""".*?"|'.*?'|<.*?>|\d+""", "_", value)[:60]
    return type(value).__name__ if value else json.dumps(value)


def uses_agent(steps):
    return any(step.method == "PUT" and step.path.startswith("agent/") for step in steps)


def index_movement(before, now):
    return "rises" if now > before else "falls" if now < before else "stands"


class Pair:
    def __init__(self, reference, tested, timeout):
        self.servers, self.timeout = (reference, tested), timeout
        self.runs, self.tally = itertools.count(), collections.Counter()
        self.distort = lambda answer: answer
        for servers in self.servers:
            if servers.real:
                wait_for("Consul to have described its node", lambda: servers.members[0].get("catalog/node/n1").good["Node"]["TaggedAddresses"])

    def differences(self, steps, to_the_end=False):
        """Runs the steps, and returns the differences.

        Consul's agent rewrites its services about once a minute. If the steps use the agent, a difference must therefore appear in two
        runs.
        """
        found = self.run_steps(steps, to_the_end)
        return self.run_steps(steps, to_the_end) if found and uses_agent(steps) else found

    def run_steps(self, steps, to_the_end):
        """Runs the steps once. Unless `to_the_end` is set, stops at a write that succeeds on one side only, because the states then differ."""
        run, found = f"run{next(self.runs):05}", []
        self.is_intended = functools.partial(is_intended, uses_agent(steps))
        self.sides, self.last = [Side(servers, run) for servers in self.servers], {}
        for number, step in enumerate(steps):
            kinds, writes = list(self.compare(step)), step.method not in ("GET", "WATCH")
            diverged = writes and self.diverged
            for path in self.sides[1].blocked if writes and not diverged else ():
                kinds += [(kind, f"at {path}: {details}") for kind, details in self.compare(Step("WATCH", path))]
            found += [Difference(number, *kind) for kind in kinds]
            if diverged and not to_the_end:
                break
        for side in self.sides:
            side.clear()
        return found

    def compare(self, step):
        answers = self.sides[0].send(step), self.distort(self.sides[1].send(step))
        expected, got = (side.comparable_parts(step, answer) for side, answer in zip(self.sides, answers))
        route = f"{step.method.replace('WATCH', 'GET')} {ROUTE.match(step.path)[0]}"
        self.tally[f"{route} {expected['code']}"] += 1
        self.diverged = len({seen["code"] == 200 and seen["body"] is not False for seen in (expected, got)}) > 1
        if expected["code"] != got["code"]:
            if not self.is_intended(step, ("code",), expected, got):
                yield (f"{route}: {got['code']} {summarize(got['body'])} in place of {expected['code']} {summarize(expected['body'])}",
                       f"Consul {answers[0].text[:300]!r}, Quorate {answers[1].text[:300]!r}")
            return
        for where, theirs, ours in unequal(expected, got):
            if not self.is_intended(step, where, theirs, ours):
                yield (f"{route if len(where) == 1 else route.split('/')[0]}: {where[-1]} is {summarize(ours)} in place of {summarize(theirs)}",
                       f"{'.'.join(where)}: Consul {json.dumps(theirs)[:300]}, Quorate {json.dumps(ours)[:300]}")
        if step.method == "WATCH" and expected["x-consul-index"] and got["x-consul-index"]:
            yield from ((f"{route}: {fault}", "") for fault in self.compare_indexes(step, answers, got["body"]))

    def compare_indexes(self, step, answers, body):
        path = self.sides[1].fill_placeholders(step.path)
        former_answers, former_body = self.last.get(path, (answers, body))
        self.last[path], changed = (answers, body), body != former_body
        theirs, ours = (index_movement(former.index, answer.index) for former, answer in zip(former_answers, answers))
        allowed = {"rises"} if changed else {"stands"} if theirs == "stands" else {"stands", "rises"}
        if ours not in allowed and not (self.servers[1].real and ours == theirs) and not self.is_intended(step, ("index", changed), theirs, ours):
            yield f"the answer {'changes' if changed else 'stays'} and the index {ours}; Consul's {theirs}"
        if fault := self.sides[1].check_blocking_query(step.path, answers[1], changed, self.timeout):
            yield f"a blocked query {fault}"
