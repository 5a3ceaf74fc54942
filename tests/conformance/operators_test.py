#!/usr/bin/env python3
"""Tests the recipes beside what operators do: revoked roles, new passwords, rate limits, restores, shutdowns and wrong clocks.

It takes the arguments of conformance_test.py.
"""
import pathlib
import shutil
import signal
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, run, wait_for
from harness.crashes import expect_exit
from harness.spaces import SpacesCluster, b64
from scenarios import GATEWAY_LANGUAGES, HOUR, for_each_library, gateway_scenario

CENTURY_MS = 100 * 365 * 24 * HOUR * 1000  # No such period ends during a test.
ANN = {"space": "us", "user": "ann", "password": "secret"}


def as_root(cluster, path, **body):
    token = cluster.call("auth/authenticate", {"name": "root", "password": "r"}, "us")["token"]
    return cluster.call(path, body, "us", headers={"Authorization": token})


def locks_run(library, name, *words):
    command = [QUORATE, "locks", "run", name, "--endpoints", library.cluster.endpoints, "--timeout", "60", *words]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def wait_for_state(state, *drivers):
    for driver in drivers:
        wait_for(f"the state {state}", lambda driver=driver: driver("recipe") == state)


@gateway_scenario
def recipes_outlast_a_refusal_unless_it_comes_at_their_start(library):
    cluster, name, network = library.cluster, "ann/" + library.name, library.proxy()
    leader, candidate, worker, quitter = (library.start(network.address, timeout_ms=5000, **ANN, **more)
                                          for more in ({}, {}, {}, {"end_on_refusal": 1}))
    leader("lead", name, "ann", 4)
    assert leader.event().startswith("leading")
    candidate("lead", name, "bob", 4)
    for driver in (worker, quitter):
        driver("once-per", name + "job", 1000, 4, "quick")
    wait_for_state("working", leader, candidate, worker, quitter)

    def set_password(password):
        as_root(cluster, "auth/user/changepw", name="ann", password=password)

    def set_refusal(status):
        network.refusal = status
        network.cut()

    set_refusal(429)
    wait_for_state("retrying", leader, candidate, worker, quitter)
    assert leader.error("get", name) in ("other", "unavailable")
    set_refusal(None)
    wait_for_state("working", leader, candidate, worker, quitter)

    for refuse, accept in ((lambda: set_password("other"), lambda: set_password("secret")),
                           (lambda: as_root(cluster, "auth/user/revoke", name="ann", role="ann"),
                            lambda: as_root(cluster, "auth/user/grant", user="ann", role="ann"))):
        library.once_for_all(refuse)
        for ticket in as_root(cluster, "locks/list", name=name)["locks"][0].get("holders", []):  # It must then stand again.
            as_root(cluster, "lease/revoke", ID=ticket["session"])
            wait_for("a refused candidate", lambda: "retrying" in (leader("recipe"), candidate("recipe")))
        wait_for_state("retrying", worker)
        wait_for_state("ended", quitter)
        library.once_for_all(accept)
        wait_for_state("working", leader, candidate, worker)
        runs = worker.events.qsize()
        wait_for("another run", lambda runs=runs: worker.events.qsize() > runs)

    for command in (("lead", "bob/", "ann", 4), ("once-per", "bob/", 1000, 4, "quick")):
        worker(*command)
        wait_for_state("ended", worker)


@gateway_scenario
def each_login_asks_for_the_current_password(library):
    cluster, user = library.cluster, library.language
    file = pathlib.Path(cluster.directory, user)
    as_root(cluster, "auth/user/add", name=user, password="first")
    as_root(cluster, "auth/user/grant", user=user, role="ann")
    client = library.start(space="us", user=user, password_file=file)
    assert client.error("get", "ann/k") == "other"  # The function fails, because the file is missing.
    for password in ("first", "second"):
        as_root(cluster, "auth/user/changepw", name=user, password=password)
        file.write_text(password)
        library.once_for_all(lambda: None)
        assert client("get", "ann/k") == "-"
        library.once_for_all(lambda: None)


@gateway_scenario
def a_leader_that_was_paused_beyond_its_ttl_takes_no_further_step(library):
    paused = library.start()
    paused.send("lead-paused", library.name, 2)
    status = pathlib.Path(f"/proc/{paused.process.pid}/status")
    wait_for("the pause and the expiry", lambda: "stopped" in status.read_text() and not library.tickets("holders"))
    paused.process.send_signal(signal.SIGCONT)
    assert paused.event() == "stop"


@gateway_scenario
def the_end_of_a_run_is_recorded_and_only_an_interrupted_one_is_repeated(library):
    for length, end in (("quick", "succeeded"), ("failing", "failed"), ("endless", "interrupted")):
        name, first, plain, repeating = library.name + length, library.start(), library.start(), library.start()
        first("once-per", name, CENTURY_MS, HOUR, length)
        claim = first.event().removeprefix("run ")
        plain("once-per", name, CENTURY_MS, HOUR, "quick")
        if length != "endless":
            wait_for("the record", lambda name=name: library.value(name + ".last-run"))
        first("close")
        assert (library.value(name), library.value(name + ".last-run")) == (claim, f"{claim} {end}")

        repeating("once-per", name, CENTURY_MS, HOUR, "quick", 0, "repeat")
        wait_for_state("working", plain, repeating)
        if end == "interrupted":
            claim = repeating.event().removeprefix("run ")
            wait_for("the new record", lambda name=name, claim=claim: library.value(name + ".last-run") == f"{claim} succeeded")
        assert library.value(name) == claim and plain.events.empty()

    # The offset puts the start of the period at most a minute back, so that it does not end during the test.
    name, year = library.name + "shared", 365 * 24 * HOUR
    offset = (int(library.cluster.call("locks/check", {"name": name, "token": 1})["now_ms"]) // 1000 - 1) % year
    schedule = ["--once-per", str(year), "--period-offset", str(offset)]
    with locks_run(library, name, *schedule, "--", "sh", "-c", "echo started; exec sleep 1000") as command:
        assert command.stdout.readline() == "started\n"
        command.terminate()
    assert library.value(name + ".last-run").endswith(" interrupted")
    assert locks_run(library, name, *schedule, "--", "echo", "again").communicate(timeout=PATIENCE_SECONDS)[0] == ""

    interrupted = library.start()
    interrupted("once-per", name, 1000 * year, HOUR, "endless", 1000 * offset, "repeat")
    assert int(interrupted.event().split()[1]) // 1000 % year == offset
    interrupted("close")
    repeated = locks_run(library, name, *schedule, "--repeat-interrupted", "--", "echo", "again")
    assert repeated.communicate(timeout=PATIENCE_SECONDS)[0] == "again\n"
    assert library.value(name + ".last-run") == library.value(name) + " succeeded"


@gateway_scenario
def a_job_needs_permission_only_for_its_own_key(library):
    cluster, user = library.cluster, library.language + "-job"
    as_root(cluster, "auth/role/add", name=user)
    as_root(cluster, "auth/role/grant", name=user, perm={"permType": "READWRITE", "key": b64(user)})
    as_root(cluster, "auth/user/add", name=user, password="secret")
    as_root(cluster, "auth/user/grant", user=user, role=user)
    library.once_for_all(lambda: None)

    worker = library.start(space="us", user=user, password="secret")
    worker("once-per", user, 1000, HOUR, "quick")
    assert worker.event() != worker.event() and worker("recipe") == "working"


@gateway_scenario
def periods_follow_the_clusters_clock_and_a_claim_from_the_future_is_reported(library):
    network, name = library.proxy(), library.name
    network.rewrites = {b'"now_ms":"1': b'"now_ms":"7'}  # For this process, the cluster is two centuries ahead.
    ahead, ordinary = library.start(network.address), library.start()
    ordinary("once-per", name, 1000, HOUR, "quick")
    assert ordinary.event().startswith("run 1")
    ahead("once-per", name, 1000, HOUR, "quick")
    assert ahead.event().startswith("run 7")
    ahead("close")

    wait_for_state("retrying", ordinary)
    refused = locks_run(library, name, "--once-per", "1s", "--", "true")
    expect_exit(refused, 1)
    assert "future period" in refused.communicate(timeout=PATIENCE_SECONDS)[1]
    library.cluster.call("kv/deleterange", {"key": b64(name)})
    wait_for_state("working", ordinary)


@gateway_scenario
def a_registration_knows_whether_it_owns_its_key_and_can_change_its_value(library):
    first, second, prefix = library.start(), library.start(), library.name + "/"
    first("join", prefix, "ann", "1", HOUR)
    first("set-value", "2")
    assert (library.value(prefix + "ann"), first("recipe")) == ("2", "working")

    second("join", prefix, "ann", "other", HOUR)
    wait_for_state("retrying", first)
    first("set-value", "2")
    assert (library.value(prefix + "ann"), second("recipe")) == ("other", "working")
    second("close")
    wait_for_state("working", first)
    assert library.value(prefix + "ann") == "2"


@gateway_scenario
def a_registration_never_replaces_a_permanent_key(library):
    client, prefix, cluster = library.start(), library.name + "/", library.cluster
    cluster.put(None, prefix + "before", "permanent")
    assert client.error("join", prefix, "before", "1", HOUR) == "other"

    client("join", prefix, "after", "1", HOUR)
    cluster.put(None, prefix + "after", "permanent")
    wait_for_state("retrying", client)
    cluster.call("kv/deleterange", {"key": b64(prefix + "after")})
    wait_for_state("working", client)
    cluster.put(None, prefix + "after", "permanent")
    wait_for_state("retrying", client)
    client("close")
    assert [library.value(prefix + name) for name in ("before", "after")] == ["permanent", "permanent"]


@gateway_scenario
def a_paused_process_leaves_the_key_to_its_successor(library):
    network, prefix = library.proxy(), library.name + "/"
    paused, successor = library.start(network.address), library.start()
    paused("join", prefix, "ann", "old", 2)
    paused.process.send_signal(signal.SIGSTOP)
    wait_for("the key to expire", lambda: library.value(prefix + "ann") is None)
    successor("join", prefix, "ann", "new", HOUR)

    grants = network.count("lease/grant")
    paused.process.send_signal(signal.SIGCONT)
    wait_for("a new session", lambda: network.count("lease/grant") > grants)
    renewals = network.count("lease/keepalive")
    wait_for("two renewals", lambda: network.count("lease/keepalive") >= renewals + 2)
    assert (library.value(prefix + "ann"), paused("recipe"), successor("recipe")) == ("new", "retrying", "working")
    successor("close")
    wait_for("the key to be taken back", lambda: library.value(prefix + "ann") == "old")


@gateway_scenario
def a_delayed_change_of_a_registration_leaves_the_key_to_its_new_owner(library):
    network, prefix = library.proxy(), library.name + "/"
    first, second = library.start(network.address), library.start()
    first("join", prefix, "ann", "1", HOUR)

    network.lose("request", "delayed")
    first.send("set-value", "delayed")
    network.wait()
    network.silent = True  # A library may resend the change on a new connection.
    second("join", prefix, "ann", "other", HOUR)
    network.silent = False
    network.cut()

    first.answer()
    assert library.value(prefix + "ann") == "other"
    second("close")
    wait_for("the key to be taken back", lambda: library.value(prefix + "ann") == "delayed")


@gateway_scenario
def gos_mutex_reports_both_the_loss_and_the_functions_error(library):
    if library.language == "go":
        assert library.start()("mutex-lost", library.name) == "true true"


def caches_and_watches_notice_another_history():
    def restore(backup):
        member.kill()
        shutil.rmtree(member.data_dir)
        subprocess.run([QUORATE, "snapshot", "restore", backup, "--data-dir", member.data_dir], check=True, capture_output=True)
        member.start()
        cluster.wait_healthy()

    def recreate_space():
        cluster.quorate("space", "delete", "eu", "--confirm", "eu")
        wait_for("the name to be free", lambda: cluster.create("eu"))

    def write(space, keys):
        for key, value in keys:
            cluster.put(space, f"k/{key}", value)

    def follow(library):
        # Each row has a space, what replaces its history, and the writes in the new one. Some overtake the revision of the old one.
        for space, replace, keys in (("default", lambda: restore(older), []),
                                     ("default", lambda: restore(older), [("c", str(number)) for number in range(9)]),
                                     ("eu", recreate_space, [("c", "new")] * 9)):
            library.once_for_all(lambda: restore(newer))
            network = library.proxy()
            client = library.start(network.address, space=space)
            client("cache", "k/")
            client("watch", "k/", 0)
            library.once_for_all(lambda space=space: write(space, [("c", "seen")]))
            assert client("next").startswith("k/c seen")
            wait_for("the change", lambda client=client: "k/c=seen" in client("cached"))

            network.refusal = 503
            library.once_for_all(replace)
            library.once_for_all(lambda space=space, keys=keys: write(space, keys))
            network.refusal = None
            network.cut()
            assert client.error("next") == "compacted"
            expected = (["k/a=older"] if space == "default" else []) + [f"k/c={value}" for _, value in keys[-1:]]
            wait_for(f"{expected}", lambda client=client, expected=expected: (words := client("cached").split())[0] == "current"
                     and words[2:] == expected)

    with SpacesCluster(1) as cluster:
        (member,), older, newer = cluster.members, cluster.directory / "older.snap", cluster.directory / "newer.snap"
        cluster.create("eu")
        for backup, keys in ((older, [("a", "older")]), (newer, [("a", "newer"), ("b", "newer")])):
            write("default", keys)
            cluster.quorate("snapshot", "save", "--all-spaces", backup)
        for_each_library(follow, cluster, GATEWAY_LANGUAGES)


def a_watch_notices_an_empty_disk_that_was_written_past_its_revision():
    def start_empty():
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        cluster.wait_healthy()
        for number in range(9):
            cluster.put(None, "k/a", f"new{number}")

    def restart():
        member.kill()
        member.start()
        cluster.wait_healthy()
        cluster.put(None, "k/a", "restarted")

    def follow(library):
        network = library.proxy()
        client = library.start(network.address)

        def while_disconnected(action):
            network.silent = True
            library.once_for_all(action)
            network.silent = False
            network.cut()

        # Some drivers return before their watch has started.
        client("watch", "k/", first_revision)
        assert client("next").startswith("k/a old")
        while_disconnected(restart)
        assert client("next").startswith("k/a restarted")
        while_disconnected(start_empty)
        assert client.error("next") == "compacted"

    with SpacesCluster(1) as cluster:
        (member,) = cluster.members
        first_revision = cluster.put(None, "k/a", "old")["header"]["revision"]
        for_each_library(follow, cluster)


if __name__ == "__main__":
    run([each_login_asks_for_the_current_password, a_leader_that_was_paused_beyond_its_ttl_takes_no_further_step,
         a_job_needs_permission_only_for_its_own_key, periods_follow_the_clusters_clock_and_a_claim_from_the_future_is_reported,
         a_registration_knows_whether_it_owns_its_key_and_can_change_its_value, a_registration_never_replaces_a_permanent_key,
         a_paused_process_leaves_the_key_to_its_successor,
         a_delayed_change_of_a_registration_leaves_the_key_to_its_new_owner, gos_mutex_reports_both_the_loss_and_the_functions_error,
         a_watch_notices_an_empty_disk_that_was_written_past_its_revision,
         caches_and_watches_notice_another_history, the_end_of_a_run_is_recorded_and_only_an_interrupted_one_is_repeated],
        slow=[recipes_outlast_a_refusal_unless_it_comes_at_their_start])
