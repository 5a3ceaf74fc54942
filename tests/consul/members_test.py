#!/usr/bin/env python3
"""Tests indexes, sessions and consistency while nodes fail, restart and are restored.

Durations are checked only against lower bounds, so a busy machine cannot fail a test.
"""
import contextlib
import re
import subprocess
import time

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul.servers import datacenter, quorate_only, run, same

SHORT_TTLS = {"session_ttl_min": "1s"}
CLOCK_TOLERANCE = 0.95
# None of these responses includes the health of a cluster member.
PATHS = ["kv/app/kept", "kv/app/gone", "kv/never", "kv/app/?recurse", "kv/?keys", "session/list", "health/service/web", "health/service/gone",
         "catalog/service/web", "catalog/service/never", "health/checks/web"]


def fill(member):
    member.retry("PUT", f"kv/app/kept?acquire={member.session()}", "x")
    member.retry("PUT", "kv/app/gone")
    member.retry("DELETE", "kv/app/gone")
    for node, service in (("a", "web"), ("b", "web"), ("b", "gone")):
        member.register(node, service)
    member.retry("PUT", "catalog/deregister", {"Node": "b"})


def view(member, mode="consistent"):
    answers = {path: member.retry("GET", f"{path}{'&' if '?' in path else '?'}{mode}") for path in PATHS}
    return {path: (answer.index, answer.body) for path, answer in answers.items()}


@quorate_only
def indexes_are_equal_on_all_members_and_after_a_restart():
    with datacenter(3) as servers:
        fill(servers.members[0])
        before = view(servers.members[0])
        for member in servers.members:
            same([view(member), view(member, "stale")], 2 * [before])
        for member in servers.members:
            member.kill()
        for member in servers.members:
            member.start()
        for member in servers.members:
            same(view(member), before)


@quorate_only
def no_consul_index_decreases_after_a_restore():
    def quorate(*words):
        subprocess.run([cluster.QUORATE, "snapshot", *words], check=True, capture_output=True, timeout=PATIENCE_SECONDS)

    with datacenter() as old, datacenter(start=False) as new:
        member, restored, file = old.members[0], new.members[0], old.directory / "backup"
        fill(member)
        saved = view(member)
        quorate("save", file, "--endpoints", member.etcd)
        member.put("kv/app/kept", "lost")
        member.put("kv/never", "lost")
        member.register("c", "web")
        last = view(member)
        quorate("restore", file, "--data-dir", restored.data_dir, "--name", restored.name, "--protocol", cluster.PROTOCOL)
        restored.start()
        new.wait_healthy()
        for path, (index, body) in view(restored).items():
            same(*(re.sub(rb'"(Modify|Lock)Index":\d+', b"", one) for one in (body, saved[path][1])))
            assert index >= last[path][0] + (body != last[path][1]), f"{path}: {index} after {last[path][0]}"


@quorate_only
def blocking_query_returns_only_when_its_own_result_changes():
    with datacenter(3) as servers, contextlib.ExitStack() as stack:
        writer, reader, _ = servers.leader_first()
        fill(writer)
        before, paths = view(reader), ["kv/never", "kv/app/?recurse", "health/service/web", "catalog/service/never"]
        blocked = [stack.enter_context(reader.connect()).send("GET", f"{path}{'&' if '?' in path else '?'}stale&index={before[path][0]}")
                   for path in paths]
        for n in range(100):
            writer.register("a", f"other{n}")
            writer.retry("PUT", f"kv/other/{n}")
        writer.retry("PUT", "catalog/deregister", {"Node": "a", "ServiceID": "other0"})
        writer.retry("DELETE", "kv/other/?recurse")
        writer.kill()
        reader.retry("PUT", "kv/never")
        reader.retry("DELETE", "kv/app/kept")
        reader.register("a", "web", "critical")
        reader.register("c", "never")
        now = view(reader)
        for path, connection in zip(paths, blocked):
            answer = connection.receive()
            same((path, answer.index, answer.body), (path, *now[path]))


@quorate_only
def sessions_and_lock_delays_outlive_the_leader():
    with datacenter(3) as servers:
        leader, other, _ = servers.leader_first()
        ended, successor, delay = leader.session(LockDelay="6s"), leader.session(TTL="1h"), 6
        assert leader.retry("PUT", f"kv/lock?acquire={ended}").good
        begun = time.monotonic()
        leader.retry("PUT", f"session/destroy/{ended}")
        leader.kill()
        wait_for("the lock", lambda: other.put(f"kv/lock?acquire={successor}").good)
        assert time.monotonic() - begun > delay * CLOCK_TOLERANCE
        same(other.retry("PUT", f"session/renew/{successor}").good[0]["Node"], leader.name)
        same([(entry["Session"], entry["LockIndex"]) for entry in other.retry("GET", "kv/lock").good], [(successor, 2)])


@quorate_only
def a_dead_member_turns_critical_and_its_sessions_stay():
    with datacenter(3) as servers:
        other, dead, _ = servers.leader_first()
        session = dead.session()
        dead.kill()
        wait_for("its check", lambda: dead.name in [check["Node"] for check in other.get("health/state/critical").good])
        assert other.retry("PUT", f"kv/lock?acquire={session}").good
        dead.start()
        wait_for("it to pass again", lambda: other.get("health/state/critical").good == [])


def session_expires_after_twice_its_ttl_and_check_after_its_ttl():
    with datacenter(1, SHORT_TTLS) as servers:
        member, begun = servers.members[0], time.monotonic()
        session = member.session(TTL="1s", Behavior="delete")
        member.put(f"kv/lock?acquire={session}")
        member.put("agent/check/register", {"Name": "pulse", "TTL": "1s", "Status": "passing"}).good
        same(wait_for("the check to expire", lambda: member.get("health/state/critical").good)[0]["Output"], "TTL expired")
        renewed = time.monotonic()
        assert renewed - begun > CLOCK_TOLERANCE
        if member.put(f"session/renew/{session}").code == 200:  # On a busy machine, the session may already have expired.
            begun = renewed
        wait_for("the key to go", lambda: member.get("kv/lock").code == 404)
        assert time.monotonic() - begun > 2 * CLOCK_TOLERANCE
        same(member.put(f"session/renew/{session}").text, f"Session id '{session}' not found")


def without_a_quorum_only_stale_reads_are_served():
    with datacenter(3) as servers, contextlib.ExitStack() as stack:
        *others, alone = servers.leader_first()
        for query, mode in (("", "leader"), ("&consistent", "consistent"), ("&stale", "stale")):
            same(alone.retry("GET", f"catalog/nodes?dc=dc1{query}").headers["x-consul-effective-consistency"], mode)
        for n in range(20):
            others[0].retry("PUT", "kv/a", str(n))
            same(alone.retry("GET", "kv/a?raw").good, n)
        wait_for("its own copy", lambda: alone.get("kv/a?raw&stale").good == n)
        for member in others:
            member.kill()
        wait_for("it to miss the leader", lambda: alone.get("kv/a?stale").headers["x-consul-knownleader"] == "false")
        wait_for("the contact to age", lambda: int(alone.get("kv/a?stale").headers["x-consul-lastcontact"]) > 100)
        same((alone.get("kv/a?raw&stale").good, alone.get("status/leader").good), (n, ""))
        calls = [("GET", "kv/a"), ("GET", "kv/a?consistent"), ("GET", "catalog/nodes?max_stale=1ms"), ("PUT", "kv/a")]
        for call, connection in [(call, stack.enter_context(alone.connect()).send(*call)) for call in calls]:
            answer = connection.receive()
            same((call, answer.code, answer.text), (call, 500, "No cluster leader"))


if __name__ == "__main__":
    run([indexes_are_equal_on_all_members_and_after_a_restart, no_consul_index_decreases_after_a_restore, sessions_and_lock_delays_outlive_the_leader,
         session_expires_after_twice_its_ttl_and_check_after_its_ttl],
        slow=[blocking_query_returns_only_when_its_own_result_changes, a_dead_member_turns_critical_and_its_sessions_stay,
              without_a_quorum_only_stale_reads_are_served])
