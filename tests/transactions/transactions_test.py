#!/usr/bin/env python3
"""Tests that rows in PostgreSQL and MariaDB and keys in the store change atomically, whichever process is killed.

Usage: transactions_test.py [case...]
Exits with status 77 (skipped) if the databases are not installed.
"""
import collections
import itertools
import os
import pathlib
import random
import signal
import sys
import time

from harness import databases
from harness.cluster import PATIENCE_SECONDS, Proxy, run, wait_for
from harness.etcd.peer import EtcdCluster
import statement_cases
from cross_space_faults_test import spaces_and_databases_commit_together
from shop import START, Shop, statement

TRANSFERS = 40
SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))  # The fault test continues beyond TRANSFERS until this time has passed.


def a_transfer_commits_everywhere_or_changes_nothing():
    with Shop() as shop:
        done = shop.transfer(amount=5)
        assert done.returncode == 0 and "committed" in done.stdout, (done.stdout, done.stderr)
        shop.expect(5)
        # The transaction aborts if a database rejects a statement or if a compare fails.
        refused = shop.transfer(amount=2 * START)
        assert refused.returncode == 1 and "nothing has changed" in refused.stdout, (refused.stdout, refused.stderr)
        assert "orders" in refused.stderr, refused.stderr
        late = shop.transfer(was="4")
        assert late.returncode == 1 and "compare" in late.stderr, (late.stdout, late.stderr)
        shop.expect(5)
        assert shop.in_doubt() == []


def a_reused_transaction_id_does_not_commit_twice():
    with Shop() as shop:
        name = f"{int(time.time() * 1000)}-order17"
        first = shop.transfer("--id", name)
        assert first.returncode == 0, (first.stdout, first.stderr)
        again = shop.transfer("--id", name, was="0")
        assert again.returncode == 0 and "before" in again.stderr, (again.stdout, again.stderr)
        other = shop.transfer("--id", name, was="0", more=statement("orders", "DELETE FROM account"))
        assert other.returncode == 2 and "something else" in other.stderr, other
        # Both ids are refused. An old id's outcome may already be forgotten, and a future id would stay valid after its outcome is
        # forgotten.
        for days, message in ((-1, "expired"), (1, "future")):
            refused = shop.transfer("--id", f"{int((time.time() + days * 86_400) * 1000)}-order17")
            assert refused.returncode == 2 and message in refused.stderr, refused
        shop.expect(1)
        shown = shop.dtx("show", name)
        assert "commit" in shown.stdout and "orders,stock" in shown.stdout, shown.stdout
        assert shop.dtx("ls").stdout == "" and name in shop.dtx("ls", "--all").stdout


def transfers_work_with_etcd_as_the_store():
    with Shop(kind=EtcdCluster) as shop:
        done = shop.transfer(amount=5)
        assert done.returncode == 0, (done.stdout, done.stderr)
        refused = shop.transfer(was="4")
        assert refused.returncode == 1, (refused.stdout, refused.stderr)
        shop.expect(5)


def errors_in_a_step_file_are_reported_with_their_line():
    with Shop() as shop:
        file = pathlib.Path(shop.directory) / "wrong.toml"
        for text, message in (('[[statement]]\ndatabase = "order"\nsql = "x"\n', ":1: there is no database"),
                              ('[[put]]\nkey = "a"\nvalu = "b"\n', ":3: \"valu\" is not a known key"), ("[[put]\n", ":1: "), ("", "has no step"),
                              ('[[delete]]\nkey = "quorate/dtx/service"\n', ":1: keys below"), (statement("orders", " commit;"), ":1: all steps")):
            file.write_text(text)
            done = shop.dtx("run", str(file), "--databases", str(shop.databases))
            assert done.returncode == 2 and message in done.stderr, (text, done.stderr)


def a_dry_run_and_failing_steps_change_nothing():
    with Shop() as shop:
        dry = shop.transfer("--dry-run")
        assert dry.returncode == 0 and "stock: UPDATE" in dry.stdout and shop.dtx("ls", "--all").stdout == "", dry
        for more, message in (("".join(f'[[put]]\nkey = "{i}"\nvalue = ""\n' for i in range(100_000)), "too many operations"),
                              (statement("orders", "COPY account FROM STDIN"), "STDIN"),
                              (statement("orders", "DELETE FROM account WHERE id = $1", "0 OR true"), "invalid input"),
                              (statement("stock", "DELETE FROM nothing"), "stock: ")):
            refused = shop.transfer(more=more)
            assert refused.returncode == 1 and message in refused.stderr, refused
            assert shop.in_doubt() == []
        shop.expect(0)


def faults(shop, proxies, rng):
    """Yields faults forever, each kind in every round. A fault is a function that takes the running client process."""
    def freeze(process):
        process.send_signal(signal.SIGSTOP)
        # In long runs, some pauses exceed the transaction's limit.
        time.sleep(rng.random() * (12 if SECONDS and rng.random() < 0.2 else 0.5))
        process.send_signal(signal.SIGCONT)

    def restart(server):
        server.kill()
        server.start()

    def restart_recovery(_):
        shop.recoverer.kill()
        shop.recoverer.wait()
        shop.recover()
    kinds = [*[lambda program: program.kill()] * 3, freeze, restart_recovery, lambda _: freeze(shop.recoverer),
             lambda _: restart(rng.choice(shop.cluster.members)), lambda _: freeze(shop.cluster.leader().process),
             lambda _: restart(rng.choice([shop.orders, shop.stock])), lambda _: freeze(rng.choice([shop.orders, shop.stock])),
             *[lambda _: [proxy.cut() for proxy in rng.sample(proxies, 3)]] * 3]
    while True:
        yield from rng.sample(kinds, len(kinds))


def crashes_of_clients_members_and_databases_leave_nothing_in_doubt():
    rng = random.Random(7)
    with Shop(members=3) as shop:
        both = (shop.orders, shop.stock)
        to_databases = [Proxy(f"127.0.0.1:{one.port}") for one in both]
        to_members = [Proxy(member.etcd) for member in shop.cluster.members]
        shop.databases.write_text("".join(one.table(proxy.address.split(":")[1]) for one, proxy in zip(both, to_databases)))
        # These branches belong to another application, so recovery must not touch them.
        shop.orders.query("BEGIN; INSERT INTO account VALUES (0, 7); PREPARE TRANSACTION 'theirs'")
        shop.stock.query("XA START 'theirs'; INSERT INTO account VALUES (0, 7); XA END 'theirs'; XA PREPARE 'theirs'")
        theirs = shop.in_doubt()
        shop.recover()
        statuses, duration, end = {}, 0, time.monotonic() + SECONDS
        for number, fault in enumerate(itertools.chain([None], faults(shop, to_databases + to_members, rng)), start=2):
            if len(statuses) >= TRANSFERS and time.monotonic() >= end:
                break
            # Each transfer uses its own accounts, so that an in-doubt branch does not block later transfers.
            shop.orders.query(f"INSERT INTO account VALUES ({number}, 1)")
            was = wait_for("the store", lambda: shop.cluster.etcdctl("get", "moved", "--print-value-only", check=False).stdout.strip())
            file = shop.directory / "steps.toml"
            file.write_text(f'[[compare]]\nkey = "moved"\nvalue = "{was}"\n[[put]]\nkey = "moved"\nvalue = "{int(was) + 1}"\n'
                            + statement("orders", "UPDATE account SET amount = 0 WHERE id = $1", number)
                            + statement("stock", "INSERT INTO account VALUES (?, 1)", number))
            program = shop.start(file, "--limit", "5", endpoints=",".join(proxy.address for proxy in to_members))
            program.stdout.readline()
            began = time.monotonic()
            if fault:
                time.sleep(rng.random() * duration)
                fault(program)
            program.communicate(timeout=PATIENCE_SECONDS)
            duration = duration or time.monotonic() - began
            statuses[str(number)] = program.returncode
        shop.cluster.wait_healthy()
        wait_for("only the other program's branches to be left", lambda: shop.in_doubt() == theirs and shop.dtx("ls").stdout == "")
        moved = set(shop.orders.query("SELECT id FROM account WHERE amount = 0"))
        assert moved == set(shop.stock.query("SELECT id FROM account WHERE id > 1")) and len(moved) == int(shop.get("moved")) > 0
        for number, status in statuses.items():
            assert status in (0 if number in moved else 1, 3, -signal.SIGKILL), (number, status)
        print(f"      {len(statuses)} transfers, {len(moved)} committed; exit statuses: {dict(collections.Counter(statuses.values()))}")


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([a_transfer_commits_everywhere_or_changes_nothing, a_reused_transaction_id_does_not_commit_twice, transfers_work_with_etcd_as_the_store,
         errors_in_a_step_file_are_reported_with_their_line, a_dry_run_and_failing_steps_change_nothing, *statement_cases.CASES,
         spaces_and_databases_commit_together, crashes_of_clients_members_and_databases_leave_nothing_in_doubt])
