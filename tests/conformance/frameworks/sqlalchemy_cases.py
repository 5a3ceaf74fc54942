"""Usage: sqlalchemy_cases.py ENDPOINTS ORDERS_URL STOCK_URL FIRST_ROW. Each pool has one connection, so every case gets that of the last."""
import itertools
import sys
import time
import unittest
import unittest.mock
import warnings

from sqlalchemy import create_engine, event, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session

import quorate
from quorate.sqlalchemy import Participant
from sqlalchemy_shop import Account

client = quorate.Client(sys.argv[1], timeout=60)
engines = [create_engine(url, pool_size=1, max_overflow=0) for url in sys.argv[2:4]]
rows = itertools.count(int(sys.argv[4]))


class Cases(unittest.TestCase):
    def setUp(self):
        self.orders, self.stock = self.sessions = [Session(engine) for engine in engines]
        self.row, self.commits = next(rows), []
        self.key = f"sqlalchemy/{self.row}"
        event.listen(self.orders, "after_commit", lambda session: self.commits.append(session.in_nested_transaction()))

    def begin(self):
        sale = client.begin({"orders": Participant(self.orders), "stock": Participant(self.stock)})
        sale.put(self.key, "1")
        for session in self.sessions:
            session.add(Account(id=self.row, amount=1))
        return sale

    def check(self, committed):
        """Also checks that the connections are back as they came: an ordinary rollback must still take a row back."""
        self.assertEqual(self.commits.count(False), 1 if committed else 0)
        self.assertEqual(client.get(self.key) is not None, committed)
        for session in self.sessions:
            other = next(rows)
            session.add(Account(id=other, amount=1))
            session.flush()
            session.rollback()
            self.assertEqual([session.get(Account, row) is not None for row in (self.row, other)], [committed, False])
            session.close()

    def test_rows_that_were_never_flushed_are_committed(self):
        with self.begin():
            pass
        self.check(committed=True)

    def test_an_abort_takes_back_flushed_rows(self):
        with self.assertRaises(quorate.TransactionAborted), self.begin() as sale:
            sale.expect(self.key, 1)
        self.check(committed=False)

    def test_a_get_sees_the_writes_that_remain(self):
        with self.begin() as sale:
            savepoint = self.orders.begin_nested()
            sale.delete(self.key)
            self.assertIsNone(sale.get(self.key))
            savepoint.rollback()
            self.assertEqual(sale.get(self.key), b"1")
        self.check(committed=True)

    def test_a_get_in_a_savepoint_that_was_rolled_back_still_finds_a_conflict(self):
        with self.assertRaises(quorate.TransactionConflict), self.begin() as sale:
            savepoint = self.orders.begin_nested()
            self.assertIsNone(sale.get(self.key + "/read"))
            savepoint.rollback()
            client.put(self.key + "/read", "other")
            self.assertIsNone(sale.get(self.key + "/read"))
        self.check(committed=False)

    def test_a_stale_token_is_not_a_conflict(self):
        for is_stale in (False, True):
            with self.assertRaises(quorate.TransactionAborted) as aborted, self.begin() as sale:
                lock = client.lock(self.key, ttl=3600)
                sale.fence(lock.token)
                sale.get(self.key + "/read")
                client.increment(self.key + "/read")
                if is_stale:
                    lock.release()
            lock.release()
            self.assertIs(type(aborted.exception), quorate.TransactionAborted if is_stale else quorate.TransactionConflict)
            self.check(committed=False)

    def test_a_failed_flush_and_a_rollback_abort_everything(self):
        for session in self.sessions:
            with self.assertRaises(quorate.TransactionAborted), self.begin():
                session.add(Account(id=next(rows), amount=-1))
                self.assertRaisesRegex(Exception, "(?i)constraint", session.flush)
                session.rollback()
                self.assertRaises(RuntimeError, session.execute, text("SELECT 1"))
            self.check(committed=False)

    def test_a_flush_that_fails_at_the_commit_aborts_everything(self):
        with self.assertRaises(quorate.TransactionAborted), self.begin():
            self.stock.add(Account(id=next(rows), amount=-1))
        self.check(committed=False)

    def test_a_stray_commit_is_refused(self):
        with self.assertRaisesRegex(RuntimeError, "takes part"), self.begin():
            self.orders.commit()
        self.check(committed=False)

    def test_a_savepoint_contains_a_failure(self):
        with self.begin():
            for session in self.sessions:
                with self.assertRaises(IntegrityError), session.begin_nested():
                    session.execute(text(f"INSERT INTO account VALUES ({self.row}, 1)"))
                with session.begin_nested():
                    session.execute(text("SELECT 1"))
        self.check(committed=True)

    def test_keys_follow_the_savepoint_in_which_they_were_changed(self):
        def fail_a_flush(session):
            session.add(Account(id=next(rows), amount=-1))
            self.assertRaisesRegex(Exception, "(?i)constraint", session.flush)

        def with_statement(session):
            savepoint = session.begin_nested()
            session.execute(text("SELECT 1"))
            return savepoint

        # Each row has how a savepoint begins, what happens in it, how it ends, and whether its keys stay.
        cases = [(begin, lambda _: None, end, end == "commit")
                 for begin in (Session.begin_nested, with_statement, lambda session: session.connection().begin_nested())
                 for end in ("commit", "rollback")]
        cases += [(with_statement, fail_a_flush, "rollback", False), (with_statement, lambda one: with_statement(one).commit(), "rollback", False),
                  (with_statement, lambda one: with_statement(one).rollback(), "commit", True)]
        expected = {}
        with self.begin() as sale:
            for session, (begin, work, end, stays) in itertools.product(self.sessions, cases):
                key = f"{self.key}/{len(expected)}"
                expected[key.encode()] = b"inside" if stays else b"before"
                sale.put(key, "before")
                savepoint = begin(session)
                sale.put(key, "inside")
                work(session)
                getattr(savepoint, end)()

            self.orders.begin_nested()  # The commit releases it.
            sale.put(f"{self.key}/open", "inside")
            expected[f"{self.key}/open".encode()] = b"inside"
        self.assertEqual({item.key: item.value for item in client.get_prefix(self.key + "/").items}, expected)
        self.check(committed=True)

    def test_an_outer_savepoint_of_the_connection_takes_an_open_inner_one_with_it(self):
        with self.begin() as sale, warnings.catch_warnings():
            warnings.simplefilter("ignore")  # SQLAlchemy warns about the order.
            connection = self.orders.connection()
            outer = connection.begin_nested()
            sale.put(f"{self.key}/outer", "1")
            connection.begin_nested()
            sale.put(f"{self.key}/inner", "1")
            outer.rollback()
        self.assertEqual(list(client.get_prefix(self.key + "/").items), [])
        self.check(committed=True)

    def test_overlapping_savepoints_of_two_sessions_bring_no_key_back(self):
        with self.begin() as sale:
            first = self.orders.begin_nested()
            sale.delete(self.key)
            sale.expect(self.key, 1)
            second = self.stock.begin_nested()
            first.rollback()
            second.rollback()
        self.check(committed=True)

    def test_hooks_can_use_the_other_session(self):
        audit, seen = next(rows), []
        event.listen(self.stock, "before_flush", lambda *_: self.orders.add(Account(id=audit, amount=1)), once=True)
        event.listen(self.orders, "after_commit", lambda _: (self.stock.close(), seen.append(self.stock.get(Account, self.row))), once=True)
        with self.begin():
            pass
        self.assertTrue(seen[0] and self.orders.get(Account, audit))
        self.check(committed=True)

    def test_an_interruption_after_the_decision_leaves_the_rest_to_recovery(self):
        sale = self.begin()
        with unittest.mock.patch.object(quorate.PostgreSQL, "commit", side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt):
            sale.commit()
        self.assertEqual(sale.pending, ["orders", "stock"])
        for session in self.sessions:
            session.close()
            while not session.get(Account, self.row):
                session.rollback()
                time.sleep(0.1)
            session.close()

    def test_a_session_with_work_of_its_own_is_refused(self):
        self.stock.execute(text("SELECT 1"))
        self.assertRaises(quorate.TransactionAborted, self.begin)
        self.check(committed=False)


unittest.main(argv=sys.argv[:1])
