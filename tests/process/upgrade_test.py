#!/usr/bin/env python3
"""`quorate upgrade`. A member with --feature-level-max stands for an older build; tests/formats/mixed_test.py has real ones."""
import json
import re
import signal
import subprocess

from cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from mending import ask_for_users, must, quorate, wait_for_words, well

WITHOUT_LOCKS = 5
OLD = ("--feature-level-max", str(WITHOUT_LOCKS))
NEWEST = int(re.search(r"feature levels: \d+ to (\d+)", must("version"))[1])


def restart(member, *flags):
    member.kill(signal.SIGTERM)
    member.start(*flags)


def roll(cluster, step, *flags):
    """`upgrade run` with a command that returns at once, and `step` for each member that it names: exit status, those members, errors."""
    with subprocess.Popen([QUORATE, "upgrade", "run", "--endpoints", cluster.endpoints, *flags, "--", "sh", "-c", 'echo "take $UPGRADE_NAME"'],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as rolling:
        taken = []
        for line in rolling.stdout:
            for member in (m for m in cluster.members if line == f"take {m.name}\n"):
                taken.append(member)
                step(member)
        return rolling.wait(timeout=PATIENCE_SECONDS), taken, rolling.stderr.read()


def begun_roll(*arguments):
    """It does not begin during an election."""
    return wait_for("a first step", lambda: (outcome := roll(*arguments))[1] and outcome)


def the_way_back_stays_open_until_the_upgrade_is_finished():
    with Cluster(3, start=False, flags=["--bcrypt-cost", "4"]) as cluster:
        members = [member.start(*OLD) for member in cluster.members]
        must("put", "k", "v", at=members)
        well(members)
        status, taken, errors = begun_roll(cluster, restart)
        assert status == 0 and sorted(m.name for m in taken) == ["n1", "n2", "n3"], errors
        wait_for("the day to begin", lambda: "way_back_until" in well(members))
        wait_for_words(members[0], "quorate upgrade finish")
        wait_for("advice", lambda: "quorate upgrade finish" in quorate("locks", "run", "l", "--endpoints", cluster.endpoints, "--", "true").stderr)
        restart(members[1], *OLD)
        report = well(members)
        assert (report["feature_level"], report["next"]) == (WITHOUT_LOCKS, "n2"), report
        wait_for("a refusal", lambda: "n2 runs an older build" in quorate("upgrade", "finish", at=members).stderr)
        restart(members[1])
        root = ask_for_users(members)
        assert quorate("upgrade", "finish", at=members).returncode == 1
        assert well(members, *root)["feature_level"] == WITHOUT_LOCKS
        assert json.loads(must("upgrade", "finish", "--json", *root, at=members))["feature_level"] == NEWEST
        assert "way_back_until" not in well(members, *root)
        wait_for("a lock", lambda: quorate("locks", "run", "l", "--endpoints", cluster.endpoints, *root, "--", "true").returncode == 0)


def an_upgrade_stops_at_a_member_that_is_unwell():
    with Cluster(3, start=False) as cluster:
        must("put", "k", "v", at=[member.start() for member in cluster.members[:2]])
        cluster.members[2].start()
        assert well(cluster.members)["feature_level"] == NEWEST, "a new cluster has the newest at once"
        status, taken, errors = begun_roll(cluster, lambda member: member.kill(), "--wait", "500ms")
        assert status == 1 and len(taken) == 1 and "no further member is touched" in errors, errors
        assert roll(cluster, restart)[:2] == (1, [])
        verdict = f"Not safe: stop no other member before {taken[0].name}"
        wait_for("the verdict", lambda: verdict in quorate("upgrade", "check", at=cluster.members).stdout)
        assert [quorate("upgrade", step, at=cluster.members).returncode for step in ("check", "finish")] == [1, 1]


run([the_way_back_stays_open_until_the_upgrade_is_finished, an_upgrade_stops_at_a_member_that_is_unwell])
