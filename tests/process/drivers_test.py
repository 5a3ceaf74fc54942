#!/usr/bin/env python3
"""Tests how a member supervises quorate-drivers, the child process that recovers SQL transactions, and how it reports problems.

Exits with status 77 (skipped) if quorate-drivers is not built.
"""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import unittest.mock
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from harness.crashes import expect_problem
from harness.processes import children_of, is_alive

PROBLEM_METRIC = 'quorate_transactions_trouble{database="orders"}'
FAILING_METRIC = "quorate_transactions_drivers_failing"


def driver_of(member):
    """Returns the pid of the member's quorate-drivers process once recovery is running, and None before that."""
    children = children_of(member.process.pid)
    return children[0] if children and member.metric("quorate_transactions_recovery") else None


def start_with_unreachable_database(cluster, *flags):
    (member,), (closed_port,) = cluster.members, free_ports(1)
    databases = cluster.directory / "databases.toml"
    databases.write_text(f'[orders]\nkind = "postgresql"\nhost = "127.0.0.1"\nport = {closed_port}\nuser = "shop"\ndatabase = "shop"\n')
    return member.start("--databases", str(databases), *flags)


def doctor_warns(member, message):
    done = subprocess.run([QUORATE, "doctor", "--json", "--endpoints", member.etcd], capture_output=True, text=True)
    return any((one["severity"], one["check"]) == ("warning", "transactions") and message in one["what"]
               for one in json.loads(done.stdout)["findings"])


def a_killed_driver_process_is_restarted():
    with Cluster(1, start=False) as cluster:
        member = start_with_unreachable_database(cluster)
        first = wait_for("somebody to look after the databases", lambda: driver_of(member))
        wait_for("the database that does not answer to be named", lambda: member.metric(PROBLEM_METRIC))
        os.kill(first, signal.SIGKILL)
        wait_for("another one", lambda: driver_of(member) not in (None, first))


def commands_of_children(member):
    """Returns the command of each child by its pid. A child shows its parent's command until it has started its own."""
    commands = {child: pathlib.Path(f"/proc/{child}/cmdline").read_text().split("\0")[:-1] for child in children_of(member.process.pid)}
    return {child: command for child, command in commands.items() if command and "serve" not in command}


def children_end_with_their_member_and_do_not_run_under_another_parent():
    with Cluster(1, start=False) as cluster:
        member = start_with_unreachable_database(cluster, "--backup-dir", str(cluster.directory / "backups"))
        wait_for("the processes for recovery and backups", lambda: len(commands_of_children(member)) == 2)
        commands = commands_of_children(member)
        member.kill()
        wait_for("the children to end", lambda: not any(map(is_alive, commands)))

        # If the member dies while a child starts, another process adopts the child. This test stands in for that process.
        errors = {pathlib.Path(command[0]).name: subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS).stderr
                  for command in commands.values()}
        assert "the server has exited" in errors.pop("quorate-drivers")
        assert list(errors.values()) == [""]


def an_unreachable_and_an_unknown_database_are_findings():
    with Cluster(1, start=False) as cluster:
        member = start_with_unreachable_database(cluster)
        wait_for("a finding", lambda: doctor_warns(member, "database orders: "))
        urllib.request.urlopen(f"http://{member.etcd}/v3/dtx/begin", b'{"databases": ["odrers"]}').close()
        wait_for("another finding", lambda: doctor_warns(member, "database odrers: transaction "))
        assert (member.metric("quorate_transactions_database_problems"), member.metric(FAILING_METRIC)) == (2, 0)


def an_abandoned_transaction_is_a_finding_where_no_recovery_runs():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        cluster.etcdctl("put", "quorate/dtx/open/1-orphan/01", "")
        urllib.request.urlopen(f"http://{member.etcd}/v3/dtx/begin", b'{"databases": ["orders"], "limit_ms": 1000}').close()
        wait_for("a finding", lambda: doctor_warns(member, "database orders: no recovery is running"))
        assert member.metric("quorate_transactions_database_problems") == 1


def drivers_that_are_missing_or_exit_are_a_finding():
    with Cluster(1, start=False) as cluster, unittest.mock.patch.dict(os.environ, PATH=str(cluster.directory)):
        cluster.members[0].binary = shutil.copy(QUORATE, cluster.directory)
        member = start_with_unreachable_database(cluster)
        wait_for("a finding", lambda: doctor_warns(member, "quorate-drivers does not start"))
        assert member.metric(FAILING_METRIC) == 1
        member.kill()
        (cluster.directory / "quorate-drivers").symlink_to("/bin/false")
        expect_problem("quorate-drivers exited with status 1")
        start_with_unreachable_database(cluster)
        wait_for("a finding", lambda: doctor_warns(member, "quorate-drivers has exited"))


if __name__ == "__main__":
    if not pathlib.Path(QUORATE).with_name("quorate-drivers").exists():
        print("skipped: there is no quorate-drivers")
        sys.exit(77)
    run([a_killed_driver_process_is_restarted, children_end_with_their_member_and_do_not_run_under_another_parent,
         an_unreachable_and_an_unknown_database_are_findings, an_abandoned_transaction_is_a_finding_where_no_recovery_runs,
         drivers_that_are_missing_or_exit_are_a_finding])
