"""Usage: django_cases.py ENDPOINTS POSTGRESQL_PORT MARIADB_PORT FIRST_ROW"""
import contextlib
import itertools
import sys
import time
import unittest
import unittest.mock

from django.db import IntegrityError, connections, transaction

import quorate
from django_shop import Account
from quorate.django import atomic

ALIASES = {"orders": "default", "stock": "stock"}
client = quorate.Client(sys.argv[1], timeout=60)
rows = itertools.count(int(sys.argv[4]))


class Cases(unittest.TestCase):
    def setUp(self):
        self.hooks = []

    def write(self, sale):
        row = next(rows)
        sale.put(f"django/{row}", "1")
        for alias in ALIASES.values():
            Account.objects.using(alias).get_or_create(id=row, defaults={"amount": 1})
            transaction.on_commit(lambda: self.hooks.append((row, any(one.in_atomic_block for one in connections.all()))), using=alias)
        return row

    def check(self, row, committed):
        found = [Account.objects.using(alias).filter(id=row).exists() for alias in ALIASES.values()]
        self.assertEqual([*found, client.get(f"django/{row}") is not None], [committed] * 3)
        self.assertEqual([hook for hook in self.hooks if hook[0] == row], [(row, False)] * 2 if committed else [])
        self.assertTrue(all(one.get_autocommit() for one in connections.all()))

    def test_hooks_run_after_the_commit(self):
        with atomic(client, ALIASES) as sale:
            row = self.write(sale)
            self.assertEqual(self.hooks, [])
        self.check(row, committed=True)

    def test_an_abort_takes_back_get_or_create_and_runs_no_hook(self):
        with self.assertRaises(quorate.TransactionAborted), atomic(client, ALIASES) as sale:
            row = self.write(sale)
            sale.expect("django/absent", 1)
        self.check(row, committed=False)

    def test_a_get_that_a_nested_block_took_back_still_finds_a_conflict(self):
        key = f"django/{next(rows)}"
        for conflicts in (True, False):
            with self.assertRaises(quorate.TransactionConflict) if conflicts else contextlib.nullcontext(), atomic(client, ALIASES) as sale:
                row = self.write(sale)
                with contextlib.suppress(KeyError), atomic(client, ALIASES) as inner:
                    first = inner.get(key)
                    inner.put(key, "inside")
                    self.assertEqual(inner.get(key), b"inside")
                    raise KeyError
                if conflicts:
                    client.put(key, "other")
                self.assertEqual([first, sale.get(key)], [None if conflicts else b"other"] * 2)
            self.check(row, committed=not conflicts)

    def test_a_deliberate_rollback_runs_no_hook(self):
        with atomic(client, ALIASES) as sale:
            row = self.write(sale)
            sale.rollback()
            self.assertRaises(transaction.TransactionManagementError, Account.objects.create, id=row, amount=1)
        self.check(row, committed=False)

    def test_a_nested_block_takes_back_its_rows_keys_and_hooks(self):
        with atomic(client, ALIASES) as sale:
            kept = self.write(sale)
            with contextlib.suppress(KeyError), atomic(client, ALIASES) as inner:
                dropped = self.write(inner)
                raise KeyError
            with atomic(client, ALIASES) as inner:
                nested = self.write(inner)
        for row, committed in ((kept, True), (dropped, False), (nested, True)):
            self.check(row, committed)

    def test_djangos_own_savepoints_take_back_their_keys(self):
        def by_exception(alias, write):
            with contextlib.suppress(KeyError), transaction.atomic(using=alias):
                write()
                raise KeyError

        def by_set_rollback(alias, write):
            with transaction.atomic(using=alias):
                write()
                transaction.set_rollback(True, using=alias)

        def by_hand(alias, write):
            savepoint = transaction.savepoint(using=alias)
            write()
            transaction.savepoint_rollback(savepoint, using=alias)

        def released(alias, write):
            with transaction.atomic(using=alias):
                write()

        def released_and_then_rolled_back(alias, write):
            by_exception(alias, lambda: released(alias, write))

        for alias, block in itertools.product(ALIASES.values(), (by_exception, by_set_rollback, by_hand, released, released_and_then_rolled_back)):
            row = next(rows)
            with self.subTest(alias=alias, block=block.__name__):
                with atomic(client, ALIASES) as sale:
                    sale.put(f"django/{row}", "before")
                    block(alias, lambda: (sale.put(f"django/{row}", "inside"), Account.objects.using(alias).create(id=row, amount=1)))
                found = (client.get(f"django/{row}").value, Account.objects.using(alias).filter(id=row).exists())
                self.assertEqual(found, (b"inside", True) if block is released else (b"before", False))

    def test_a_block_of_default_takes_back_its_keys_if_default_takes_no_part(self):
        for is_savepoint, fails in itertools.product((False, True), repeat=2):
            key = f"django/{next(rows)}"
            with self.subTest(is_savepoint=is_savepoint, fails=fails):
                with transaction.atomic() if is_savepoint else contextlib.nullcontext(), atomic(client, ["stock"]) as sale:
                    sale.put(key, "before")
                    with contextlib.suppress(KeyError), transaction.atomic():
                        sale.put(key, "inside")
                        if fails:
                            raise KeyError
                self.assertEqual(client.get(key).value, b"before" if fails else b"inside")

    def test_hooks_wait_for_the_outcome_if_default_takes_no_part(self):
        def add_hook(name):
            transaction.on_commit(lambda: self.hooks.append(name))

        with self.assertRaises(quorate.TransactionAborted), atomic(client, ["stock"]) as sale:
            add_hook("aborted")
            sale.expect("django/absent", 1)
        with transaction.atomic(), contextlib.suppress(KeyError), atomic(client, ["stock"]):
            add_hook("aborted inside a block of default")
            raise KeyError

        with atomic(client, ["stock"]):
            add_hook("committed")
            for alias in ("default", "stock"):
                with contextlib.suppress(KeyError), transaction.atomic(using=alias):
                    add_hook("rolled back in " + alias)
                    raise KeyError
            self.assertEqual(self.hooks, [])
        add_hook("outside")
        self.assertEqual(self.hooks, ["committed", "outside"])

    def test_a_swallowed_error_aborts(self):
        for alias in ALIASES.values():
            with self.assertRaises(quorate.TransactionAborted), atomic(client, ALIASES) as sale:
                row = self.write(sale)
                with contextlib.suppress(IntegrityError):
                    Account.objects.using(alias).create(id=row, amount=1)
            self.check(row, committed=False)

    def test_a_broken_connection_aborts_and_the_next_block_works(self):
        for alias in ALIASES.values():
            with self.assertRaises(quorate.QuorateError), atomic(client, ALIASES) as sale:
                row = self.write(sale)
                connections[alias].connection.close()
            self.check(row, committed=False)
            with atomic(client, ALIASES) as sale:
                row = self.write(sale)
            self.check(row, committed=True)

    def test_a_nested_block_with_other_databases_is_refused(self):
        with atomic(client, {"orders": "default"}), self.assertRaises(transaction.TransactionManagementError), atomic(client, ["stock"]):
            pass

    def test_hooks_run_if_a_branch_is_left_to_recovery(self):
        with unittest.mock.patch.object(quorate.PostgreSQL, "commit", side_effect=OSError), atomic(client, ALIASES) as sale:
            row = self.write(sale)
        while not Account.objects.filter(id=row).exists():
            time.sleep(0.1)
        self.check(row, committed=True)

    def test_a_block_inside_djangos_own_is_refused(self):
        with transaction.atomic(), self.assertRaises(transaction.TransactionManagementError), atomic(client, ALIASES):
            pass


unittest.main(argv=sys.argv[:1])
