#!/usr/bin/env python3
"""Tests how the libraries choose connections and share sessions. It takes the arguments of conformance_test.py."""
import codecs
import contextlib
import itertools
import json
import os
import signal
import unittest.mock
import urllib.request

from drivers import Refused
from harness.cluster import PATIENCE_SECONDS, run, wait_for
from harness.secure_cluster import SecureCluster
from harness.spaces import SpacesCluster, b64
from scenarios import HOUR, for_each_library, gateway_scenario, without_databases


def the_gateway_sends_heartbeats_before_a_late_answer_or_error():
    cluster = without_databases()

    def post(path, body):
        url = f"http://{cluster.members[0].etcd}/v3/{path}"
        request = urllib.request.Request(url, json.dumps(body).encode(), {"quorate-heartbeat-ms": "1", "quorate-space": "eu"})
        return urllib.request.urlopen(request, timeout=PATIENCE_SECONDS)

    def waiters():
        return cluster.call("locks/list", {"name": "b"}, "eu")["locks"][0].get("waiters")
    first, second = (json.load(post("locks/acquire", {"name": name, "ttl_ms": 1000 * HOUR}))["ticket"] for name in "ab")
    ended = post("locks/await-end", {"name": "a", "ticket": first["ticket"], "others": [{"name": "b", "ticket": second["ticket"]}]})
    waiter = post("locks/acquire", {"name": "b", "ttl_ms": 1000 * HOUR})
    assert ended.headers["quorate-heartbeat-ms"] == "100" and ended.read(2) == waiter.read(2) == b"\n\n"
    for ticket in (wait_for("the waiter", waiters)[0], second):
        cluster.call("locks/break", {"name": "b", "ticket": ticket["ticket"], "why": "a test"}, "eu")
    assert json.load(waiter)["error"]["grpc_code"] == 5 and json.load(ended)["ticket"] == second["ticket"]
    with post("watch", {"create_request": {"key": b64("quiet"), "progress_notify": True}}) as watch:
        created, progress = itertools.islice((json.loads(line)["result"] for line in watch if line.strip()), 2)
        assert created["created"] and list(progress) == ["header"]


def a_new_client_skips_a_member_without_a_leader():
    def skip(library):
        client = library.start(lonely.etcd, library.cluster.endpoints)
        client("put", library.name, "elsewhere", "-")
        assert library.value(library.name) == "elsewhere"

    with SpacesCluster(2) as minority:
        leader = minority.leader()
        (lonely,) = set(minority.members) - {leader}
        leader.kill()
        wait_for("the loss of the leader", lambda: lonely.metric("etcd_server_has_leader") == 0)
        for_each_library(skip, without_databases())


def a_holder_learns_of_a_loss_although_its_listener_is_stuck():
    def stuck(library):
        network = library.proxy()
        client = library.start(network.address)
        client("get", library.name)
        client("lock-stuck", library.name, 5)
        network.silent = True
        assert "signalled" in (client.event() for _ in itertools.count())
    for_each_library(stuck, without_databases())


def locks_and_watches_survive_a_frozen_member_behind_one_address():
    def held_ms(name):
        return int(cluster.call("locks/list", {"name": name}, at=leader)["locks"][0]["holders"][0]["age_ms"])

    def survive(library):
        ttl, name = 12, library.name
        balancer = library.proxy(frozen.etcd)
        client = library.start(balancer.address)
        client("watch", name, 0)
        client("parallel-get", name, 16)
        client("lock", name, "exclusive", ttl, -1)
        balancer.target = [member.etcd for member in cluster.members]
        library.once_for_all(lambda: frozen.process.send_signal(signal.SIGSTOP))
        cluster.put(None, name, "seen", at=leader)
        assert client("next").split()[:2] == [name, "seen"]
        wait_for("the TTL to pass", lambda: held_ms(name) > 1200 * ttl)
        client("parallel-get", name, 16)
        client("put", name, "held", name)
        client("release", name)

    cluster = without_databases()
    leader = cluster.leader()
    frozen = next(member for member in cluster.members if member is not leader)
    try:
        for_each_library(survive, cluster)
    finally:
        frozen.process.send_signal(signal.SIGCONT)
        cluster.wait_healthy()


def a_member_without_a_replica_serves_a_new_client():
    def write(library):
        space = "single-" + library.language
        library.cluster.create(space, "--copies", "1")
        for member in library.cluster.members:
            library.start(member.etcd, space=space)("put", "key", member.name, "-")
            assert library.value("key", space) == member.name
    for_each_library(write, without_databases())


@gateway_scenario
def threads_share_one_login(library):
    network = library.proxy()
    library.start(network.address, space="us", user="ann", password="secret")("parallel-get", "ann/key", 32)
    assert network.count("auth/authenticate") == 1


@gateway_scenario
def a_proxy_may_allow_only_one_request_per_connection(library):
    network = library.proxy()
    network.closes_connections = True
    client = library.start(network.address)
    client("lock", library.name, "exclusive", HOUR, -1)
    client("put", library.name, "once", library.name)
    client("release", library.name)
    assert library.value(library.name) == "once" and not library.tickets("holders")


@gateway_scenario
def one_timeout_discards_all_connections_to_a_silent_member(library):
    network = library.proxy()
    client = library.start(network.address, timeout_ms=1000)

    def has_several_connections():
        with contextlib.suppress(Refused):  # The timeout is short for a busy machine.
            client("parallel-get", library.name, 16)
            return len(network.open) // 2 > 1
    wait_for("several connections", has_several_connections)
    network.silent, earlier = True, set(network.open)
    assert client.error("get", library.name) == "unavailable"
    wait_for("their end", lambda: not network.open & earlier)


@gateway_scenario
def many_locks_share_a_session_and_end_separately(library):
    network, name = library.proxy(), library.name
    client = library.start(network.address)
    assert int(client("lock-many", name, 200, HOUR)) < 40
    assert len(network.open) // 2 < 10
    locks = library.cluster.call("locks/list", {"prefix": name})["locks"]
    assert len(locks) == 200 and len({lock["holders"][0]["session"] for lock in locks}) == 1
    for number in (199, 100):
        library.cluster.call("locks/break", {"name": f"{name}{number}", "why": "a test"})
        assert client.event() == client("state", f"{name}{number}") == "lost"
    client("release", name + "0")
    assert (client("state", name + "1"), client("holds", name + "1"), client("holds", name + "0")) == ("held", "1", "0")


@gateway_scenario
def an_unconfirmed_release_is_repeated_until_it_is_confirmed(library):
    network, name = library.proxy(), library.name
    client = library.start(network.address, timeout_ms=2000)
    library.lock_briefly(client, HOUR)
    network.silent = True
    if library.language == "java":  # FencedLock.close() only logs the failure.
        client("release", name)
    else:
        assert client.error("release", name) in ("unknown", "unavailable")
    assert library.tickets("holders")
    network.silent = False
    network.cut()
    wait_for("the release", lambda: not library.tickets("holders"))


@gateway_scenario
def a_cancelled_request_returns_while_its_member_is_silent_and_is_withdrawn_later(library):
    network, name = library.proxy(), library.name
    client = library.start(network.address, timeout_ms=1000 * HOUR)
    client("lock", name + "other", "exclusive", HOUR, -1)
    library.cluster.call("locks/acquire", {"name": name, "ttl_ms": 1000 * HOUR})
    client.send("lock-cancel", name, HOUR, 2000)
    wait_for("the request", lambda: library.tickets("waiters") or not client.answers.empty())
    network.silent = True
    assert client.answer() == "cancelled"
    network.silent = False
    network.cut()
    library.wait_for_waiters(0)
    assert client("holds", name + "other") == "1"


def a_profile_is_all_that_a_program_needs():
    def connect(library):
        client = library.start()
        key = "shop/" + library.name
        client("lock", key, "exclusive", HOUR, -1)
        client("put", key, "1", key)
        assert cluster.run("get", key, "--print-value-only", "--space", "eu").stdout == "1\n"
        assert client.error("put", "other", "1", "-") == "denied"
        if library.language != "cpp":
            client("mutex", key + "/count", 2, 2)
            client("join", key + "/members/", "a", "here", HOUR)
            wait_for("the registration", lambda: client("members") == "a=here")

    with SecureCluster(1) as cluster:
        cluster.run("space", "create", "eu", "--copies", "1")
        profile = cluster.create_profile("shop", "--prefix", "shop/", "--space", "eu")
        profile.write_bytes(codecs.BOM_UTF8 + profile.read_bytes().replace(b"\n", b"\r\n"))  # Notepad saves it like this.
        cluster.endpoints = ""  # The drivers get no address.
        with unittest.mock.patch.dict(os.environ, QUORATE_PROFILE=str(profile)):
            for_each_library(connect, cluster)


if __name__ == "__main__":
    run([a_profile_is_all_that_a_program_needs,
         the_gateway_sends_heartbeats_before_a_late_answer_or_error, a_new_client_skips_a_member_without_a_leader, threads_share_one_login,
         many_locks_share_a_session_and_end_separately, an_unconfirmed_release_is_repeated_until_it_is_confirmed,
         a_cancelled_request_returns_while_its_member_is_silent_and_is_withdrawn_later, a_member_without_a_replica_serves_a_new_client,
         a_proxy_may_allow_only_one_request_per_connection, one_timeout_discards_all_connections_to_a_silent_member],
        slow=[a_holder_learns_of_a_loss_although_its_listener_is_stuck, locks_and_watches_survive_a_frozen_member_behind_one_address])
