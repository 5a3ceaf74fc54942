#!/usr/bin/env python3
"""Tests `quorate upgrade` and `quorate wait`.

The flag --feature-level-max simulates an older build; tests/formats/mixed_test.py uses real ones.
"""
import json
import re
import signal
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from commands import enable_auth, quorate, quorate_ok, wait_for_log, wait_healthy

FLOOR = 12
OLD = ("--feature-level-max", str(FLOOR))
NEWEST = int(re.search(r"feature levels: \d+ to (\d+)", quorate_ok("version"))[1])


def restart(member, *flags):
    member.kill(signal.SIGTERM)
    member.start(*flags)


def rolling_upgrade(cluster, step, *flags):
    """Runs `upgrade run` with a command that only prints the member's name, and calls `step` for each member printed.

    Returns the exit status, the members in the order visited, and the error output.
    """
    endpoints = [] if "--data-dir" in flags else ["--endpoints", cluster.endpoints]
    with subprocess.Popen([QUORATE, "upgrade", "run", *endpoints, *flags, "--", "sh", "-c", 'echo "take $UPGRADE_NAME"'],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as rolling:
        visited = []
        for line in rolling.stdout:
            for member in (m for m in cluster.members if line == f"take {m.name}\n"):
                visited.append(member)
                step(member)
        return rolling.wait(timeout=PATIENCE_SECONDS), visited, rolling.stderr.read()


def retry_rolling_upgrade(*arguments):
    """Retries `rolling_upgrade` until it visits a member, because an upgrade does not start during an election."""
    return wait_for("a first step", lambda: (outcome := rolling_upgrade(*arguments))[1] and outcome)


def a_downgrade_stays_possible_until_the_upgrade_is_finished():
    with Cluster(3, start=False, flags=["--bcrypt-cost", "4"]) as cluster:
        members = [member.start(*OLD) for member in cluster.members]
        quorate_ok("put", "k", "v", at=members)
        wait_healthy(members)
        status, visited, errors = retry_rolling_upgrade(cluster, restart)
        assert status == 0 and sorted(m.name for m in visited) == ["n1", "n2", "n3"], errors
        wait_for("the day to begin", lambda: "way_back_until" in wait_healthy(members))
        wait_for_log(members[0], "quorate upgrade finish")
        restart(members[1], *OLD)
        report = wait_healthy(members)
        assert (report["feature_level"], report["next"]) == (FLOOR, "n2"), report
        wait_for("a refusal", lambda: "n2 runs an older build" in quorate("upgrade", "finish", at=members).stderr)
        restart(members[1])
        root = enable_auth(members)
        assert quorate("upgrade", "finish", at=members).returncode == 1
        assert wait_healthy(members, *root)["feature_level"] == FLOOR
        assert json.loads(quorate_ok("upgrade", "finish", "--json", *root, at=members))["feature_level"] == NEWEST
        assert "way_back_until" not in wait_healthy(members, *root)


def a_rolling_upgrade_stops_at_an_unhealthy_member():
    with Cluster(3, start=False) as cluster:
        quorate_ok("put", "k", "v", at=[member.start() for member in cluster.members[:2]])
        cluster.members[2].start()
        assert wait_healthy(cluster.members)["feature_level"] == NEWEST, "a new cluster has the newest at once"
        status, visited, errors = retry_rolling_upgrade(cluster, lambda member: member.kill(), "--wait", "500ms")
        assert status == 1 and len(visited) == 1 and "no more members will be upgraded" in errors, errors
        assert rolling_upgrade(cluster, restart)[:2] == (1, [])
        verdict = f"Not safe: do not stop another member until {visited[0].name}"
        wait_for("the verdict", lambda: verdict in quorate("upgrade", "check", at=cluster.members).stdout)
        assert [quorate("upgrade", step, at=cluster.members).returncode for step in ("check", "finish")] == [1, 1]


def a_rolling_upgrade_through_the_admin_socket_visits_its_own_member_too():
    with Cluster(3) as cluster:
        wait_healthy(cluster.members)
        status, visited, errors = retry_rolling_upgrade(cluster, restart, "--data-dir", cluster.members[0].data_dir, "--wait", str(PATIENCE_SECONDS))
        assert status == 0 and sorted(member.name for member in visited) == ["n1", "n2", "n3"], errors


def wait_returns_only_once_every_member_has_caught_up():
    with Cluster(3, start=False) as cluster:
        *early, late = cluster.members
        assert quorate("wait", "--timeout", "0", at=cluster.members).returncode != 0
        for member in early:
            member.start()
        quorate_ok("put", "k", "v", at=early)
        missing = quorate("wait", "--timeout", "500ms", at=early)
        assert missing.returncode == 1 and not missing.stdout, missing
        wait_for("the missing member's name", lambda: f"wait: {late.name} " in quorate("wait", "--timeout", "0", at=early).stderr)

        with subprocess.Popen([QUORATE, "wait", "--endpoints", late.etcd], stdout=subprocess.PIPE, text=True) as waiting:
            late.start()
            assert waiting.wait(PATIENCE_SECONDS) == 0 and waiting.stdout.read() == ""
        assert quorate("get", "k", "--consistency", "s", "--print-value-only", at=[late]).stdout == "v\n"
        assert json.loads(quorate_ok("wait", "--json", at=early)) == {"members": 3}


run([a_downgrade_stays_possible_until_the_upgrade_is_finished, a_rolling_upgrade_stops_at_an_unhealthy_member,
     a_rolling_upgrade_through_the_admin_socket_visits_its_own_member_too, wait_returns_only_once_every_member_has_caught_up])
