#!/usr/bin/env python3
"""Tests the recipes of the Python, Go and Java libraries, and the programs in their READMEs. It takes the arguments of conformance_test.py."""
import itertools
import os
import re
import subprocess

from drivers import command_of, go_variables
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run, wait_for
from harness.consul.servers import Quorate
from harness.spaces import b64
from scenarios import HOUR, gateway_scenario

CENTURY_MS = 100 * 365 * 24 * HOUR * 1000  # No such period ends during a test.


def token_of(event):
    assert event.startswith(("leading ", "run ")), event
    return int(event.split()[-1])


@gateway_scenario
def a_reusable_lock_excludes_threads_and_processes(library):
    ann, bob, name = library.start(), library.start(), library.name
    ann.send("mutex", name, 4, 5)
    bob("mutex", name, 4, 5)
    ann.answer()
    assert library.value(name) == "40"
    if library.language != "go":
        assert ann("reenter", name) == "1 0"
    ann("lock", name + "other", "exclusive", 20, -1)  # It keeps the session alive.
    ann("mutex-hold", name, 20, 100)
    bob("lock", name, "exclusive", HOUR, -1)


@gateway_scenario
def a_leader_stands_again_and_hands_over_when_its_client_is_closed(library):
    ann, bob, observer, name = library.start(), library.start(), library.start(), library.name
    observer("observe", name)
    assert observer.event() == "leader -"
    ann("lead", name, "ann", HOUR)
    first = token_of(ann.event())
    assert observer.event() == "leader ann"
    bob("lead", name, "bob", HOUR)
    library.wait_for_waiters(1)
    library.cluster.call("locks/break", {"name": name, "why": "a test"})
    second = token_of(bob.event())
    assert (ann.event(), observer.event()) == ("stopped", "leader bob")
    library.wait_for_waiters(1)
    bob("lock", name + "own", "exclusive", HOUR, -1)
    bob("close")
    assert library.value(name + "/last") == "bob", "close must wait for the function, which still holds the lock"
    assert first < second < token_of(ann.event()) and observer.event() == "leader ann"
    assert observer.error("lock", name + "own", "exclusive", HOUR, 0) == "busy"

    candidate = library.start()
    candidate("lead", name, "never", HOUR)
    library.wait_for_waiters(1)
    candidate("close")
    assert not library.tickets("waiters")
    ann("close")
    assert not library.tickets("holders") and observer.event() == "leader -"


@gateway_scenario
def a_registration_is_restored_and_ends_with_its_client(library):
    ann, bob, prefix, cluster = library.start(), library.start(), library.name + "/", library.cluster
    ann("join", prefix, "ann", "1", HOUR)
    bob("join", prefix, "bob", "2", HOUR)
    key = {"key": b64(prefix + "ann")}
    for remove in (lambda: cluster.call("kv/deleterange", key),
                   lambda: cluster.call("lease/revoke", {"ID": cluster.call("kv/range", key)["kvs"][0]["lease"]})):
        remove()
        wait_for("the restored key", lambda: library.value(prefix + "ann") == "1")
    wait_for("both members", lambda: ann("members") == bob("members") == "ann=1 bob=2")
    ann("close")
    assert library.value(prefix + "ann") is None
    wait_for("the departure", lambda: bob("members") == "bob=2")


@gateway_scenario
def a_cache_reports_when_it_is_stale_and_lists_again_after_a_compaction(library):
    network, prefix, cluster = library.proxy(), library.name + "/", library.cluster
    client = library.start(network.address)
    for key in "abc":
        cluster.put(None, prefix + key, "old")
    client("cache", prefix)
    assert client("cached").split()[2:] == [f"{prefix}{key}=old" for key in "abc"]
    wait_for("the watch", lambda: client("cached").startswith("current"))
    network.silent = True
    wait_for("the silence to be noticed", lambda: client("cached").startswith("stale"))
    cluster.call("kv/deleterange", {"key": b64(prefix + "a")})
    revision = int(cluster.put(None, prefix + "b", "new")["header"]["revision"])
    library.once_for_all(lambda: cluster.call("kv/compaction", {"revision": cluster.put(None, "x", "")["header"]["revision"]}, at=cluster.members[0]))
    network.silent = False
    network.cut()
    cached = wait_for("the new listing", lambda: (words := client("cached").split())[0] == "current" and words)
    assert int(cached[1]) >= revision and cached[2:] == [f"{prefix}b=new", f"{prefix}c=old"]
    cluster.put(None, prefix + "d", "last")
    changes = [change for change in iter(client.event, f"change {prefix}d last") if not change.endswith(" old")]
    assert sorted(changes) == [f"change {prefix}a -", f"change {prefix}b new"]


@gateway_scenario
def each_period_is_run_by_one_process(library):
    drivers, name = [library.start() for _ in range(2)], library.name
    for driver in drivers:
        driver("once-per", name, 1000, HOUR, "quick")
    wait_for("three runs", lambda: sum(driver.events.qsize() for driver in drivers) >= 3)
    for driver in drivers:
        driver("close")
    runs = sorted((token_of(event), int(event.split()[1])) for driver in drivers for event in driver.events.queue)
    assert all(earlier < later and later % 1000 == 0 for (_, earlier), (_, later) in itertools.pairwise(runs)), runs

    dying = library.start()
    dying("once-per", name + "rare", CENTURY_MS, HOUR, "endless")
    token = token_of(dying.event())
    dying.kill()
    assert library.value(name + "rare") == f"0 {token}"


@gateway_scenario
def recipes_recover_from_a_lost_session_and_a_killed_leader(library):
    cluster, name = library.cluster, library.name
    network = library.proxy(*(member.etcd for member in cluster.members))
    leader, member, worker = (library.start(network.address) for _ in range(3))
    leader("lead", name, "ann", 4)
    member("join", name + "/", "ann", "1", 4)
    worker("once-per", name + "job", 1000, 4, "endless")
    tokens = token_of(leader.event()), token_of(worker.event())
    network.silent = True
    assert leader.event() == "stopped"
    wait_for("the sessions to expire", lambda: not library.tickets("holders") and library.value(name + "/ann") is None)
    library.once_for_all(lambda: setattr(cluster, "victim", cluster.leader()))
    library.once_for_all(cluster.victim.kill)
    network.silent = False
    try:
        assert token_of(leader.event()) > tokens[0] and token_of(worker.event()) > tokens[1]
        cluster.put(None, name + "/bob", "2")
        wait_for("the group", lambda: member("members") == "ann=1 bob=2")
    finally:
        library.once_for_all(lambda: (cluster.victim.start(), cluster.wait_healthy()))


@gateway_scenario
def the_programs_in_the_readmes_print_what_they_show(library):
    language = library.language
    readme = (ROOT / "clients" / language / "README.md").read_text()
    programs = re.findall(rf"^```{language}\n((?:(?!```).)*)```\n\n```text\n(.*?)```", readme, re.MULTILINE | re.DOTALL)
    assert len(programs) >= 8, "the first example, six programs with recipes, and the server for tests"
    file_name = {"python": "main.py", "go": "main.go", "java": "Main.java"}[language]
    command = ["go", "run"] if language == "go" else command_of(language)[:-1]
    variables = {**go_variables(), "QUORATE_BINARY": os.path.abspath(QUORATE)}
    with Quorate(1) as cluster:
        cluster.wait_for_locks()
        for source, expected in programs:
            file = cluster.directory / file_name
            source = source.replace("127.0.0.1:2379,127.0.0.1:2479,127.0.0.1:2579", cluster.endpoints)
            file.write_text(source.replace("127.0.0.1:8500", cluster.members[0].address))
            done = subprocess.run([*command, file], env=variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert (done.returncode, done.stdout) == (0, expected), source + done.stdout + done.stderr


if __name__ == "__main__":
    run([a_reusable_lock_excludes_threads_and_processes, a_leader_stands_again_and_hands_over_when_its_client_is_closed,
         a_registration_is_restored_and_ends_with_its_client, a_cache_reports_when_it_is_stale_and_lists_again_after_a_compaction,
         each_period_is_run_by_one_process],
        slow=[recipes_recover_from_a_lost_session_and_a_killed_leader, the_programs_in_the_readmes_print_what_they_show])
