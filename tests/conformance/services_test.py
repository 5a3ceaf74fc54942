#!/usr/bin/env python3
"""Tests service discovery in the Python, Go and Java libraries. It takes the arguments of conformance_test.py."""
import contextlib
import functools
import gzip
import http.server
import json
import os
import queue
import re
import shutil
import signal
import threading
import urllib.parse

from drivers import Refused
from harness.cluster import PATIENCE_SECONDS, run, split_address, wait_for
from harness.consul import dns_wire
from harness.consul.servers import Quorate
from harness.secure_cluster import SecureCluster
from scenarios import GATEWAY_LANGUAGES, HOUR, RESOURCES, for_each_library

RENEWAL = "PUT /v1/quorate/instance/"


@functools.cache
def shared():
    return RESOURCES.enter_context(Quorate(3, dns=True, acl="deny", flags=["--election-timeout", "3s", "--consul", "acl.public_dns=true"]))


def scenario_on(make_cluster):
    def decorate(function):
        @functools.wraps(function)
        def test():
            if GATEWAY_LANGUAGES:
                with make_cluster() as cluster:
                    for_each_library(function, cluster, GATEWAY_LANGUAGES)
        return test
    return decorate


scenario = scenario_on(lambda: contextlib.nullcontext(shared()))


def start(library, *addresses, **settings):
    """Starts a driver for these Consul ports, or for all of the cluster's."""
    cluster = library.cluster
    endpoints = ",".join(addresses or [member.address for member in cluster.members])
    return library.start(**{"consul_endpoints": endpoints, "consul_token": cluster.token or "", **settings})


def plain_name(library):
    """Returns a name for the library's scenario that is also a DNS label."""
    language, test, _ = library.name.split("/")
    return f"{language}-{test.replace('_', '-')}"[:60].strip("-")


def register(driver, name, ttl=HOUR):
    return driver("register-service", name, 80, ttl, "-", "-", "-")


def ids_in(event):
    return [word.split("|")[0] for word in event.split()[1:]]


def ids_in_catalog(server, name, passing=False):
    entries = server.retry("GET", f"health/service/{urllib.parse.quote(name)}{'?passing' if passing else ''}").good
    return [entry["Service"]["ID"] for entry in entries]


def wait_for_state(driver, state):
    wait_for(f"the state {state}", lambda: driver("recipe") == state)


def refusal_of(driver, *command):
    try:
        driver(*command)
    except Refused as refusal:
        return str(refusal)
    raise AssertionError(f"{command} succeeded")


@scenario
def an_instance_is_in_the_api_and_in_dns_until_it_is_closed(library):
    server, name = library.cluster.members[0], plain_name(library)
    ann, watcher = start(library), start(library)
    watcher("follow-service", name, "-", "all")
    assert ids_in(watcher.event()) == [] and watcher("recipe") == "working"

    first = ann("register-service", name, 8080, HOUR, "10.0.0.7", "blue,v2", "zone=ä")
    (entry,) = server.get(f"health/service/{name}?passing").good
    service = entry["Service"]
    assert re.fullmatch("[0-9a-f]{16}", first) and ann("recipe") == "working"
    assert [service[field] for field in ("ID", "Address", "Port", "Tags", "Meta")] == [first, "10.0.0.7", 8080, ["blue", "v2"], {"zone": "ä"}]
    assert watcher.event() == f"instances {first}|10.0.0.7|8080|blue,v2|zone=ä"

    second = register(ann, name)
    assert watcher.event().split()[1:] == sorted([f"{first}|10.0.0.7|8080|blue,v2|zone=ä", f"{second}|127.0.0.1|80||"])
    port = split_address(server.dns)[1]
    wait_for("both addresses in DNS", lambda: dns_wire.query(port, f"{name}.service.consul").data == ["10.0.0.7", "127.0.0.1"])

    ann("close-service")
    assert ann("recipe") == "ended" and ids_in_catalog(server, name) == [first] == ids_in(watcher.event())
    ann("close")
    assert ids_in_catalog(server, name) == [] == ids_in(watcher.event())
    assert server.get(f"catalog/node/{entry['Node']['Node']}").good is None
    assert "closed" in refusal_of(ann, "follow-service", name, "-", "all")
    watcher("close-service")
    assert watcher("recipe") == "ended"


@scenario
def a_follower_reports_only_changes_of_the_healthy_instances_with_its_tag(library):
    def put(id, status="passing", output="", **fields):
        server.put("catalog/register", {"Node": f"{library.language}-{id}", "Address": "10.1.0.1",
                                        "Service": {"ID": id, "Service": name, "Port": 1, "Tags": [tag], **fields},
                                        "Check": {"Name": "up", "ServiceID": id, "Status": status, "Output": output}}).good

    server, name, tag = library.cluster.members[0], library.name + "?#&", "a&b=%ä+"
    network = library.proxy(server.address)
    watcher = start(library, network.address)
    put("b")
    watcher("follow-service", name, tag, "all")
    assert watcher.event() == f"instances b|10.1.0.1|1|{tag}|"

    # The follower has seen a change when it asks with the index of that change.
    for no_news in (lambda: put("b", output="new"), lambda: put("c", "critical"), lambda: put("d", Tags=["other"])):
        no_news()
        index = server.get(f"health/service/{urllib.parse.quote(name)}").index
        wait_for("the next query", lambda: network.count(f"index={index}&"))
    put("a", Address="10.2.0.1")
    assert watcher.event() == f"instances a|10.2.0.1|1|{tag}| b|10.1.0.1|1|{tag}|" == "instances " + watcher("instances")
    put("b", Meta={"k": "v"})
    assert watcher.event().endswith("|k=v")
    put("a", "warning")
    assert ids_in(watcher.event()) == ["b"]


@scenario
def a_bad_call_fails_at_once(library):
    name, server = plain_name(library), library.cluster.members[0]
    reader = server.put("acl/token", {"ServiceIdentities": [{"ServiceName": "another"}]}).good["SecretID"]
    good, bare, stranger = start(library), library.start(), start(library, consul_token="00000000-0000-4000-8000-000000000000")
    for driver, service, follows, expected in (
            (bare, name, True, "^other: .*credentials create NAME --service"), (good, "-", True, "^other: .*needs a name"),
            (good, "..", True, "^other: .*HTTP 301"), (stranger, name, True, "^denied: .*ACL not found"),
            (start(library, consul_token=reader), name, False, "^denied: .*Permission denied")):
        assert re.search(expected, refusal := refusal_of(driver, "register-service", service, 80, 10, "-", "-", "-")), refusal
        assert not follows or re.search(expected, refusal := refusal_of(driver, "follow-service", service, "-", "all")), refusal
    for service, port in ((name, 70_000), (name + "/x", 80), (name + "?x", 80), (library.name, 80), ("consul", 80)):
        assert "HTTP 400" in refusal_of(good, "register-service", service, port, 10, "-", "-", "-")
    assert ids_in_catalog(server, name) == []


@scenario
def an_instance_is_restored_after_a_deletion_and_fails_after_its_process_is_killed(library):
    server, name, ann = library.cluster.members[0], plain_name(library), start(library)
    id = register(ann, name, ttl=2)
    (entry,) = wait_for("the instance", lambda: server.get(f"catalog/service/{name}").good)
    server.put("catalog/deregister", {"Node": entry["Node"]}).good
    wait_for("the restored instance", lambda: ids_in_catalog(server, name, passing=True) == [id])
    ann.kill()
    wait_for("the instance to fail", lambda: ids_in_catalog(server, name, passing=True) == [])


class ScriptedPort(http.server.ThreadingHTTPServer):
    """A Consul port that passes each probe, and lets the test answer all other requests."""

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            status, headers, body = 200, {}, b"[]"
            if self.path.startswith("/v1/health/service/"):
                self.server.requests.put(self)
                status, headers, body = self.server.answers.get()
            self.send_response(status)
            for name, value in {"Content-Length": len(body), **headers}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.requests, self.answers = queue.Queue(), queue.Queue()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """A client closes its connection after a failure, and at its end."""

    def close(self):
        self.shutdown()
        self.server_close()

    def next_index(self):
        """Waits for a request, and returns the index after which it waits for a change, or None."""
        request = self.requests.get(timeout=PATIENCE_SECONDS)
        assert request.headers["Accept-Encoding"] == "gzip"
        found = re.search(r"&index=(\d+)&wait=10s$", request.path)
        return found and int(found[1])


def list_of(count, index):
    entries = [{"Node": {"Address": "10.0.0.1"}, "Service": {"ID": str(number), "Tags": None, "Meta": None}} for number in range(count)]
    return 200, {"X-Consul-Index": index, "Content-Encoding": "gzip"}, gzip.compress(json.dumps(entries).encode())


@scenario
def a_follower_keeps_its_list_after_a_bad_answer_and_lists_again(library):
    bad_answers = {
        "a query that does not block": list_of(1, 7), "an index that goes back": list_of(1, 3), "no index": (200, {}, b"[]"),
        "no leader": (500, {}, b"No cluster leader"), "a rate limit": (429, {}, b""), "a deleted token": (403, {}, b"ACL not found"),
        "a web page": (200, {"X-Consul-Index": 8}, b"<html>"), "no list": (200, {"X-Consul-Index": 8}, b'{"a": 1}'),
        "damaged gzip": (*list_of(2, 8)[:2], list_of(2, 8)[2][:-12])}
    port = library.resources.enter_context(contextlib.closing(ScriptedPort()))
    watcher = start(library, port.address)
    port.answers.put(list_of(1, 7))
    watcher("follow-service", "web", "-", "count")
    assert watcher.event() == "instances 1" and port.next_index() is None

    for case, answer in bad_answers.items():
        assert port.next_index() == 7 and watcher("recipe") == "working", case
        port.answers.put(answer)
        assert port.next_index() is None and watcher("recipe") == "retrying" and watcher("instances") == "0|10.0.0.1|0||", case
        port.answers.put(list_of(1, 7))

    assert port.next_index() == 7
    port.answers.put(list_of(20_000, 2 ** 40))
    assert watcher.event() == "instances 20000" and port.next_index() == 2 ** 40


@scenario
def an_instance_is_deleted_while_its_process_is_paused_and_returns_afterwards(library):
    server, name = library.cluster.members[0], plain_name(library)
    network = library.proxy(server.address)
    ann, watcher = start(library, network.address), start(library)
    id = register(ann, name, ttl=2)
    watcher("follow-service", name, "-", "all")
    ann.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, ann.process.pid, os.WSTOPPED)
    wait_for("the deletion", lambda: ids_in_catalog(server, name) == [] and watcher("instances") == "")

    network.silent = True  # No renewal can succeed, so the state depends on the clock alone.
    ann.process.send_signal(signal.SIGCONT)
    assert ann("recipe") == "retrying"
    network.silent = False
    network.cut()
    wait_for_state(ann, "working")
    wait_for("the instance", lambda: watcher("instances").startswith(id))
    ann.kill()
    wait_for("the deletion", lambda: ids_in_catalog(server, name) == [] and watcher("instances") == "")


@scenario
def an_instance_stays_healthy_while_its_member_is_frozen_or_killed(library):
    cluster, name = library.cluster, plain_name(library)
    leader, victim, _ = cluster.leader_first()
    faults = ((lambda: victim.process.send_signal(signal.SIGSTOP), lambda: victim.process.send_signal(signal.SIGCONT)), (victim.kill, victim.start))
    for number, (fail, repair) in enumerate(faults):
        service, network = f"{name}{number}", library.proxy(leader.address)
        ann, watcher = (start(library, victim.address, network.address) for _ in range(2))
        id = register(ann, service, ttl=10)
        watcher("follow-service", service, "-", "all")
        witness = start(library, leader.address)
        witness("follow-service", service, "-", "all")

        library.once_for_all(fail)
        try:
            before = network.count(RENEWAL)
            wait_for("renewals for longer than the TTL", lambda: network.count(RENEWAL) >= before + 4)
            assert ann("recipe") == "working" and [ids_in(event) for event in witness.events.queue] == [[id]]
            ann("close")
            assert [ids_in(watcher.event()) for _ in range(2)] == [[id], []]
            wait_for_state(watcher, "working")
        finally:
            library.once_for_all(lambda: (repair(), cluster.wait_healthy()))


@scenario_on(lambda: Quorate(3))
def recipes_are_not_working_without_a_leader_and_then_recover(library):
    cluster, name = library.cluster, plain_name(library)
    survivor, *others = cluster.members
    ann, watcher = start(library), start(library)
    id = register(ann, name, ttl=4)
    watcher("follow-service", name, "-", "all")

    library.once_for_all(lambda: [member.kill() for member in others])
    wait_for_state(ann, "retrying")
    wait_for_state(watcher, "retrying")
    assert watcher("instances").startswith(id)
    library.once_for_all(lambda: [member.start() for member in others])
    wait_for_state(ann, "working")
    other = register(start(library, survivor.address), name)
    wait_for("both instances", lambda: ids_in("instances " + watcher("instances")) == sorted([id, other]))
    wait_for_state(watcher, "working")


@scenario_on(lambda: Quorate(1))
def recipes_continue_on_an_emptied_server(library):
    def empty():
        server.kill()
        shutil.rmtree(server.data_dir)
        server.start()

    server, name = library.cluster.members[0], plain_name(library)
    for number in range(200):  # The old index must be far above the new one.
        server.register(f"{library.language}-old", name, Port=number)
    ann, watcher = start(library), start(library)
    id = register(ann, name, ttl=3)
    watcher("follow-service", name, "-", "all")
    assert name in ids_in(watcher.event())

    library.once_for_all(empty)
    wait_for("only the restored instance", lambda: ids_in("instances " + watcher("instances")) == [id])
    ann("close")
    wait_for("the removal", lambda: watcher("instances") == "")


@scenario_on(lambda: SecureCluster(1, "--dns"))
def a_profile_is_enough_until_it_is_revoked(library):
    cluster, name = library.cluster, library.language + "-web"
    own, other = (cluster.create_profile(service, "--service", service) for service in (name, name + "-client"))
    cluster.endpoints = ""  # The drivers get no address.
    ann, follower, watcher = (library.start(profile=profile) for profile in (own, own, other))
    id = register(ann, name, ttl=3)
    for driver in (follower, watcher):
        driver("follow-service", name, "-", "all")
        assert ids_in(driver.event()) == [id]
    assert dns_wire.query(split_address(cluster.nodes[0].dns)[1], f"{name}.service.consul").data == ["127.0.0.1"]
    assert refusal_of(watcher, "register-service", name, 80, 10, "-", "-", "-").startswith("denied")

    cluster.run("credentials", "revoke", name)
    wait_for_state(ann, "retrying")
    wait_for_state(follower, "retrying")
    wait_for("the instance to fail", lambda: watcher("instances") == "")
    assert ann("recipe") == "retrying"


if __name__ == "__main__":
    run([an_instance_is_in_the_api_and_in_dns_until_it_is_closed, a_follower_reports_only_changes_of_the_healthy_instances_with_its_tag,
         a_bad_call_fails_at_once, an_instance_is_restored_after_a_deletion_and_fails_after_its_process_is_killed],
        slow=[a_follower_keeps_its_list_after_a_bad_answer_and_lists_again, an_instance_is_deleted_while_its_process_is_paused_and_returns_afterwards,
              an_instance_stays_healthy_while_its_member_is_frozen_or_killed, recipes_are_not_working_without_a_leader_and_then_recover,
              recipes_continue_on_an_emptied_server, a_profile_is_enough_until_it_is_revoked])
