#!/usr/bin/env python3
"""Repeats the tests of the frameworks with their current versions, and those of the databases with MySQL."""
import os
import subprocess
import sys

from drivers import HERE
from harness import databases
from harness.cluster import run


def run_suite(name, *cases, **variables):
    subprocess.run([sys.executable, HERE / name, *cases], env=os.environ | variables, check=True)


def the_current_frameworks_work():
    for tier in ([], ["--slow"]):
        run_suite("frameworks_test.py", *tier, QUORATE_FRAMEWORKS="current")


def each_library_works_with_mysql():
    run_suite("conformance_test.py", "databases_and_keys_change_together_or_not_at_all",
              "a_branch_keeps_the_smaller_lock_timeout_and_survives_a_failed_preparation",
              "a_program_that_is_killed_around_the_decision_leaves_nothing_in_doubt", QUORATE_STOCK="mysql")
    run_suite("conformance_test.py", "changes_that_a_rollback_cannot_undo_are_not_reported_as_an_abort", QUORATE_STOCK="mysql-without-gtids")


def the_frameworks_work_with_mysql():
    run_suite("frameworks_test.py", "sqlalchemys_sessions_commit_and_abort_as_one", "djangos_blocks_and_hooks_follow_the_outcome",
              QUORATE_FRAMEWORKS="current", QUORATE_STOCK="mysql")


if __name__ == "__main__":
    if not databases.MYSQL.exists():
        print(f"no {databases.MYSQL} (tools/install-packages frameworks)")
        sys.exit(77)
    run([the_current_frameworks_work, each_library_works_with_mysql, the_frameworks_work_with_mysql])
