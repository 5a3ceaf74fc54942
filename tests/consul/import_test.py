#!/usr/bin/env python3
"""Tests `quorate import consul` with a real Consul as the source."""
import base64
import concurrent.futures
import contextlib
import json
import signal

from harness import cluster
from harness.cluster import wait_for
from harness.consul.jwt import Signer, add_method, login
from harness.consul.hosts import Hosts
from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from discovery import LOOPBACK, Agent, CheckTarget, addresses, make_token, quorate, register, running, token_file, wait_for_check


def import_command(old, new, *more):
    tokens = [f"{flag}={token_file(side, side.token)}" for flag, side in (("--from-token-file", old), ("--token-file", new)) if side.token]
    return ["import", "consul", addresses(old), "--to", addresses(new), *tokens, *more]


class RunningImport(contextlib.ExitStack):
    """Runs an import that keeps following the source. The constructor returns when the initial copy is complete."""

    def __init__(self, old, new):
        super().__init__()
        self.log = new.directory / "import.log"
        self.process = self.enter_context(running([cluster.QUORATE, *import_command(old, new)], self.log))
        wait_for("the copy", lambda: "following" in self.log.read_text() or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()

    def switch(self):
        refusals = self.log.read_text().count("Cannot switch over")
        self.process.send_signal(signal.SIGINT)
        wait_for("its decision", lambda: self.process.poll() is not None or self.log.read_text().count("Cannot switch over") > refusals)
        assert not self.process.returncode
        return self.process.returncode == 0


class Clients(contextlib.ExitStack):
    """Two client threads. Each holds a lock, renews its session, and increments a counter by CAS on the index that it last read.

    Requests go to `server`, which the test may change. While `server` is None, the clients wait.
    """

    def __init__(self, server):
        super().__init__()
        self.server, self.ends, self.counts, self.parked = server, False, [0, 0], set()
        pool = self.enter_context(concurrent.futures.ThreadPoolExecutor())
        self.callback(setattr, self, "ends", True)
        self.runs = [pool.submit(self.work, number) for number in range(2)]

    def call(self, number, *request):
        def attempt():
            if server := self.server:
                answer = server.call(*request)
                return answer.code != 500 and answer
            self.parked.add(number)
        return wait_for("a server", lambda: attempt() or self.ends)

    def work(self, number):
        session = self.server.put("session/create", {"TTL": "5m", "Checks": []}).good["ID"]
        assert self.server.put(f"kv/count{number}?acquire={session}", "0").good
        index = 0
        while not self.ends:
            entry, = self.call(number, "GET", f"kv/count{number}?index={index}").good
            assert entry["ModifyIndex"] > index
            same((entry["Session"], int(base64.b64decode(entry["Value"]))), (session, self.counts[number]))
            index = entry["ModifyIndex"]
            self.call(number, "PUT", f"session/renew/{session}").good
            # The CAS returns false if an earlier attempt succeeded but its response was lost.
            self.call(number, "PUT", f"kv/count{number}?cas={index}", str(self.counts[number] + 1)).good
            self.counts[number] += 1

    def wait_for_progress(self):
        enough = max(self.counts) + 10
        wait_for("the clients", lambda: [done.result() for done in self.runs if done.done()] or min(self.counts) >= enough)


def fill(server):
    """Writes keys, a service, a session, a query and a role. Returns the API paths that read them."""
    for key, value in (("a/%C3%A7%20b?flags=18446744073709551615", bytes(range(256))), ("a/", b""), ("doomed", "x"), ("large", "x" * 500_000)):
        server.put(f"kv/{key}", value).good
    service = {"Service": "pg", "Tags": ["a"], "Port": 5432, "Meta": {"v": "15"}, "Weights": {"Passing": 3, "Warning": 1}}
    register(server, "db", service=service, NodeMeta={"rack": "7"}, Check={"Name": "up", "ServiceID": "pg", "Status": "passing"})
    session = server.put("session/create", {"Node": "db", "NodeChecks": ["up"], "Behavior": "delete", "LockDelay": "3s"}).good["ID"]
    assert server.put(f"kv/held?acquire={session}").good
    server.call("POST", "query", {"Name": "q", "Service": {"Service": "pg", "Tags": ["a"]}}).good
    server.put("acl/role", {"Name": "r", "ServiceIdentities": [{"ServiceName": "pg"}]}).good
    return ["kv/?recurse", "kv/a/?keys", "session/list", "health/service/pg", "catalog/node/db", "query", "acl/roles", "acl/policies"]


def without_hashes(answer):
    """Also leaves out the built-in policy that Consul 1.8.7 does not have."""
    items = json.loads(answer.body, object_hook=lambda members: {name: value for name, value in members.items() if name != "Hash"})
    return [item for item in items if "builtin/global-read-only" not in str(item)] if isinstance(items, list) else items


@needs_consul
def live_consul_is_imported_while_its_clients_keep_running():
    with Consul(acl="deny") as old, Quorate(acl="deny") as new:
        source, target = old.members + new.members
        paths = fill(source)
        legacy = source.put("acl/create", {"Type": "client", "Rules": 'key "a/" { policy = "read" }'}).good["ID"]
        wait_for("its accessor", lambda: source.get("acl/token/self", token=legacy).good["AccessorID"])
        with Clients(source) as clients, RunningImport(old, new) as importer:
            clients.wait_for_progress()
            source.delete("kv/doomed").good
            token = make_token(source, "late", 'key_prefix "a/" { policy = "read" }')
            wait_for("it to follow", lambda: target.get("kv/doomed").code == 404 and target.get("kv/a/", token=token).good)
            clients.server = None
            wait_for("the clients to be held", lambda: len(clients.parked) == 2)
            last = {path: source.get(path) for path in paths}
            wait_for("the switch", importer.switch)
            new.token = old.token
            for path in paths:
                same((path, without_hashes(target.get(path))), (path, without_hashes(last[path])))
                assert target.get(path).index >= last[path].index, path
            clients.server = target
            clients.wait_for_progress()
            assert old.token not in importer.log.read_text()
        same([target.get(f"kv/{key}", token=secret).code for secret in (token, legacy) for key in ("a/", "held")], [200, 403] * 2)
        target.put("catalog/deregister", {"Node": "db", "CheckID": "up"}).good
        same(target.get("kv/held").code, 404)
        check_refusals(old, new, token)


def check_refusals(old, new, weak_token):
    with Quorate() as open_to_all, Quorate(settings={"datacenter": "west"}) as west:
        for command, why in ((import_command(old, new, "--from-token-file", token_file(old, weak_token)), "global-management"),
                             (import_command(old, new), "--replace"),
                             (import_command(old, open_to_all), "acl.enabled=true"), (import_command(old, west), "datacenter=dc1")):
            done = quorate(*command, "--once")
            assert done.returncode == 2 and why in done.stderr, done
    new.members[0].put("kv/stray").good
    same(json.loads(quorate(*import_command(old, new, "--once", "--replace", "--json")).stdout)["keys"], 6)
    same(new.members[0].get("kv/?recurse").good, old.members[0].get("kv/?recurse").good)


@needs_consul
def logins_and_the_fields_of_a_newer_consul_are_kept_or_listed():
    """A proxy adds the fields of later versions to the responses of Consul 1.8.7."""
    templated = [{"TemplateName": "builtin/service", "TemplateVariables": {"name": "db"}}]
    later = {("Description", "templated"): {"TemplatedPolicies": [templated[0] | {"TemplateID": "3"}], "Namespace": "default"},
             ("ID", "pg"): {"Locality": None, "PeerName": "", "Proxy": {"Mode": "", "MeshGateway": {}, "Expose": {"Paths": []}}}}

    def add_fields(members):
        return members | next((fields for (name, value), fields in later.items() if members.get(name) == value), {})

    def relay(call):
        answer = source.get(call.path)
        body = json.dumps(json.loads(answer.body, object_hook=add_fields)).encode() if answer.code == 200 else answer.body
        call.wfile.write(f"HTTP/1.0 {answer.code} X\r\nX-Consul-Index: {answer.headers.get('x-consul-index')}\r\n\r\n".encode() + body)

    with Consul(acl="deny") as old, Quorate(acl="deny") as new, Consul(start=False) as proxied, CheckTarget(otherwise=relay) as proxy:
        source, target, signer = *old.members, *new.members, Signer(old.directory, "k")
        proxied.members[0].address = proxy.address
        fill(source)
        add_method(source, fields={"MaxTokenTTL": "1h"}, JWTValidationPubKeys=[signer.pem])
        logged_in = login(source, signer.sign(service="web")).good["SecretID"]
        token = source.put("acl/token", {"Description": "templated"}).good
        with RunningImport(proxied, new) as importer:
            assert "Cannot carry over" not in importer.log.read_text()
            same(target.get("acl/token/self", token=token["SecretID"]).good["TemplatedPolicies"], templated)
            target.put("agent/service/register", {"Name": "db"}, token=token["SecretID"]).good
            for path in ("acl/auth-method/m", "acl/binding-rules"):
                same(target.get(path).good, source.get(path).good)
            same(target.get("acl/token/self", token=logged_in).good["AuthMethod"], "m")
            login(target, signer.sign(service="web")).good

            later["ID", "pg"] = {"Locality": {"Region": "east"}, "Weights": {"Passing": 3, "Warning": 1, "Future": 2}, "Partition": "p"}
            later["Name", "r"] = {"TemplatedPolicies": [{"TemplateName": "builtin/future"}]}
            later["Name", "m"] = {"Type": "kubernetes"}
            source.put("acl/auth-method/m", source.get("acl/auth-method/m").good | {"Description": "changed"}).good
            register(source, "db", service={"Service": "proxy", "Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "pg"}})
            assert not importer.switch() and "--drop-unsupported" in importer.log.read_text()

        source.put("kv/late").good
        refused = quorate(*import_command(proxied, new, "--once", "--replace"))
        same((refused.returncode, target.get("kv/late").code), (1, 404))
        accepted = quorate(*import_command(proxied, new, "--once", "--replace", "--drop-unsupported", "--json"))
        same((accepted.returncode, target.get("kv/late").code, json.loads(accepted.stdout)["binding_rules"]), (0, 200, 0))
        for done in (refused, accepted):
            same([line.removeprefix("Cannot carry over from ") for line in done.stderr.splitlines() if "carry over" in line],
                 ["auth methods: all of Type kubernetes, with their binding rules: m.",
                  "roles: the rights of the templated policy builtin/future: r.",
                  "services: Locality: db/pg.", "services: Partition: db/pg.", "services: Weights.Future: db/pg.",
                  "services: all of Kind connect-proxy, with their checks: db/proxy."])


@needs_consul
def import_switches_when_only_the_consul_leader_is_left():
    with Consul(3, acl="deny") as old, Quorate(3, acl="deny") as new:
        wait_for("three voters", lambda: [s["Voter"] for s in old.leader().get("operator/raft/configuration").good["Servers"]] == [True] * 3)
        with Clients(old.leader()) as clients, RunningImport(old, new) as importer:
            clients.wait_for_progress()
            new.leader().kill()
            for follower in old.leader_first()[1:]:
                follower.kill()
            assert importer.switch(), importer.log.read_text()
            clients.server = new.leader()
            old.running()[0].kill()
            clients.wait_for_progress()


@needs_consul
def switch_needs_an_idle_reachable_consul_and_ttls_start_after_it():
    def relay(call):  # While `keep_writing` is set, writes a key before each consistent read of the keys.
        if "kv/" in call.path and "consistent" in call.path and keep_writing:
            source.put("kv/restless", str(source.get("kv/restless").index)).good
        answer = source.get(call.path)
        call.wfile.write(f"HTTP/1.0 {answer.code} X\r\nX-Consul-Index: {answer.headers.get('x-consul-index')}\r\n\r\n".encode() + answer.body)
    with Consul() as old, Quorate() as new, Consul(start=False) as proxied, CheckTarget(otherwise=relay) as proxy:
        source, target = old.members + new.members
        proxied.members[0].address, keep_writing = proxy.address, True
        with RunningImport(proxied, new) as importer:
            assert not importer.switch() and "keys are still being written" in importer.log.read_text()
            source.kill()
            assert not importer.switch()
            keep_writing = False
            wait_for("its return", source.start().healthy)
            session = source.put("session/create", {"TTL": "10s"}).good["ID"]
            assert source.put(f"kv/lock?acquire={session}").good
            wait_for("its copy", lambda: target.get(f"session/info/{session}").good)
            younger = target.put("session/create", {"TTL": "10s"}).good["ID"]
            wait_for("a whole TTL", lambda: source.put(f"session/renew/{session}") and not target.get(f"session/info/{younger}").good)
            assert target.get(f"session/info/{session}").good
            wait_for("the switch", lambda: source.put(f"session/renew/{session}") and importer.switch())
        same(target.get("kv/lock").good[0]["Session"], session)
        wait_for("the session's end", lambda: "Session" not in target.get("kv/lock").good[0])


@needs_consul
def checks_of_consul_agents_keep_running_after_the_import():
    """The checks move once to a node that has the old server's name, and once to a `quorate agent` that has it."""
    with Consul() as old, CheckTarget() as web:
        source = old.members[0]
        source.put("agent/service/register", {"Name": "web", "Checks": [{"HTTP": web.url, "Interval": "1s"}, {"TTL": "10m"}]}).good
        for by_agent in (False, True):
            web.answers["/"] = 200
            wait_for_check(source, "n1", "service:web:1", "passing")
            with Quorate(flags=LOOPBACK, start=False) as new:
                target = new.members[0]
                target.name = "other" if by_agent else "n1"
                wait_for("its start", target.start().healthy)
                done = quorate(*import_command(old, new, "--once", *(() if by_agent else ("--from-dir", source.data_dir))))
                assert done.returncode == 0 and ("`quorate agent` runs on them" in done.stderr) == by_agent, done
                agent = Agent(new, "--node", "n1", "--from-dir", source.data_dir)
                agent.name = "n1"
                with agent if by_agent else contextlib.nullcontext(target) as local:
                    web.answers["/"] = 429
                    wait_for_check(target, "n1", "service:web:1", "warning")
                    wait_for("the TTL check", lambda: local.put("agent/check/pass/service:web:2").code == 200)


@needs_consul
def imported_checks_run_on_a_consul_server_or_fail():
    with Consul() as old, CheckTarget() as web:
        source = old.members[0]
        source.put("agent/service/register", {"Name": "web", "Checks": [{"HTTP": web.url, "Interval": "1s"},
                                                                        {"TTL": "10m", "Status": "passing"}]}).good
        for name, has_definitions in (("n1", True), ("n1", False), ("other", False)):
            web.answers["/"] = 200
            wait_for_check(source, "n1", "service:web:1", "passing")
            with Quorate(settings={"member_timeout": "1s"}, start=False) as new, Hosts() as hosts:
                target = new.members[0]
                target.name = name
                wait_for("its start", target.start().healthy)
                done = quorate(*import_command(old, new, "--once", "--grace", "10s", *(("--from-dir", source.data_dir) if has_definitions else ())))
                assert done.returncode == 0, done
                if name == "other":
                    wait_for_check(target, "n1", "serfHealth", "critical", "TTL expired")
                    continue
                wait_for_check(target, "n1", "service:web:1", "critical", "--check-networks" if has_definitions else "no definition")
                target.kill()
                server = hosts.server("n1", data_dir=str(target.data_dir)).start()
                if not has_definitions:
                    wait_for_check(server, "n1", "service:web:2", "critical", "TTL expired")
                    continue
                for web.answers["/"], status in ((200, "passing"), (429, "warning")):
                    wait_for_check(server, "n1", "service:web:1", status)


if __name__ == "__main__":
    run([live_consul_is_imported_while_its_clients_keep_running, logins_and_the_fields_of_a_newer_consul_are_kept_or_listed],
        slow=[import_switches_when_only_the_consul_leader_is_left, switch_needs_an_idle_reachable_consul_and_ttls_start_after_it,
              checks_of_consul_agents_keep_running_after_the_import, imported_checks_run_on_a_consul_server_or_fail])
