"""Cases of transactions_test.py: `quorate dtx run` stores exactly what a step says, and reports what it could not roll back."""
import contextlib
import json
import time

from harness.cluster import PATIENCE_SECONDS, Proxy, wait_for
from shop import START, Shop, call_gateway, statement


def run_steps(shop, *steps, flags=()):
    file = shop.directory / "steps.toml"
    file.write_text("".join(steps), encoding="utf-8")
    return shop.dtx("run", str(file), "--databases", str(shop.databases), *flags)


def with_literals(database, sql, parameters):
    """Formats a statement step whose parameters are given as TOML text."""
    return f'[[statement]]\ndatabase = "{database}"\nsql = {json.dumps(sql)}\nparameters = [{parameters}]\n'


def expect(done, status, message=""):
    assert done.returncode == status and message in done.stdout + done.stderr, done


@contextlib.contextmanager
def temporary_change(database, change, undo):
    """Applies `change` for the duration of the block. It is always undone, because other cases share the database."""
    database.query(change)
    try:
        yield
    finally:
        database.query(undo)


def numbers_and_booleans_are_bound_exactly():
    with Shop() as shop:
        for one, marks in ((shop.stock, "????"), (shop.orders, ("$1", "$2", "$3", "$4"))):
            with temporary_change(one, "CREATE TABLE exact (note VARCHAR(9), amount DECIMAL(40, 8), big BIGINT, paid BOOLEAN);"
                                       "INSERT INTO exact VALUES ('', 12345678901.23456789, 1, false)", "DROP TABLE exact"):
                update = "UPDATE exact SET note = {}, amount = amount + {}, big = big + {}, paid = {}".format(*marks)
                for parameters, stored in (('"a", 1, 9007199254740992, true', "12345678902.23456789 9007199254740993"),
                                           ('"é€", +1_000_000_000_000.000_000_01, -2,\n true', "1012345678902.23456790 9007199254740991"),
                                           ('"007",\n  -0.1 # less\n, 0, true', "1012345678902.13456790 9007199254740991")):
                    expect(run_steps(shop, with_literals(one.name, update, parameters)), 0)
                    assert one.query("SELECT CONCAT(amount, ' ', big) FROM exact WHERE paid") == stored.split()
                assert one.query("SELECT note FROM exact") == ["007"]
        for inexact in ("1e3", "nan", "1.5e3", "0." + "1" * 39):
            expect(run_steps(shop, with_literals("stock", "SELECT ?", inexact)), 2, "a decimal parameter")


def text_is_converted_to_the_database_encoding_or_refused():
    with Shop() as shop, \
            temporary_change(shop.orders, "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0", "DROP DATABASE latin"), \
            temporary_change(shop.stock, "CREATE TABLE person (name VARCHAR(9) CHARACTER SET latin1); SET GLOBAL sql_mode = ''",
                             "DROP TABLE person; SET GLOBAL sql_mode = DEFAULT"):
        shop.orders.query("CREATE TABLE person (name VARCHAR(9))", database="latin")
        shop.databases.write_text(shop.orders.table().replace('database = "shop"', 'database = "latin"') + shop.stock.table())
        for name, insert in (("orders", "INSERT INTO person VALUES ($1)"), ("stock", "INSERT INTO person VALUES (?)")):
            for text, status in (("Müller", 0), ("東京", 1), ("longer than nine", 1)):
                expect(run_steps(shop, statement(name, insert, text)), status)
        expect(run_steps(shop, statement("orders", "INSERT INTO person VALUES ($1)", "a\0b")), 2, "zero byte")
        expect(run_steps(shop, statement("orders", "DELETE FROM person\0 WHERE false")), 2, "zero byte")
        expect(run_steps(shop, statement("stock", "INSERT INTO person VALUES (?)", "a\0b")), 0)
        latin = "Müller".encode("latin1").hex()
        assert shop.orders.query("SELECT encode(convert_to(name, 'LATIN1'), 'hex') FROM person", database="latin") == [latin]
        assert shop.stock.query("SELECT LOWER(HEX(name)) FROM person") == [latin, "610062"]


def changes_to_non_transactional_tables_are_reported_after_an_abort():
    with Shop() as shop:
        for engine in ("MyISAM", "Aria"):
            with temporary_change(shop.stock, f"CREATE TABLE journal (id INT PRIMARY KEY) ENGINE = {engine}", "DROP TABLE journal"):
                for was, steps in (("7", ["INSERT INTO journal VALUES (1)"]),  # the compare fails after the prepare
                                   ("0", ["INSERT INTO journal VALUES (2), (1)"]),
                                   ("0", ["INSERT INTO journal VALUES (3)", "KILL CONNECTION_ID()"])):
                    done = shop.transfer(was=was, more="".join(statement("stock", sql) for sql in steps))
                    expect(done, 4, "not rolled back in stock")
                    assert f"journal ({engine})" in done.stdout and "nothing has changed" not in done.stdout, done
                expect(shop.transfer(was="7", more=statement("stock", "SELECT * FROM journal")), 1, "nothing has changed")
                assert shop.stock.query("SELECT id FROM journal ORDER BY id") == ["1", "2", "3"]
        shop.expect(0)


def a_non_transactional_table_is_reported_even_if_the_server_has_died():
    with Shop() as shop, temporary_change(shop.stock, "CREATE TABLE journal (id INT) ENGINE = MyISAM", "DROP TABLE journal"):
        running = shop.start(shop.steps(more=statement("stock", "INSERT INTO journal VALUES (1)") + statement("stock", "DO SLEEP(60)")))
        wait_for("the insert", lambda: shop.stock.query("SELECT id FROM journal"))
        shop.stock.kill()
        try:
            output, _ = running.communicate(timeout=PATIENCE_SECONDS)
        finally:
            shop.stock.start()
        assert running.returncode == 4 and "journal (MyISAM)" in output, output
        shop.expect(0)


def a_step_that_would_end_the_transaction_is_refused():
    with Shop() as shop:
        for name, statements in (("orders", ("-- done\nCOMMIT", "-- done\rEND", "/* a /* nested */ one */ commit", "COMMIT/**/AND CHAIN",
                                             "ROLLBACK -- TO x", "PREPARE/**/TRANSACTION 'x'")),
                                 ("stock", ("# done\nCOMMIT", "/* /* */ COMMIT", "/*!100000 COMMIT */", "/*M! */ XA END 'x'"))):
            for sql in statements:
                expect(run_steps(shop, statement(name, sql)), 2, "all steps commit or roll back together")
        allowed = ("SAVEPOINT a", "DELETE FROM account", "ROLLBACK\nTO\ta", "ROLLBACK WORK TO SAVEPOINT a", "/* COMMIT */ SELECT 1")
        expect(run_steps(shop, statement("orders", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"),
                         *(statement(name, sql) for name in ("orders", "stock") for sql in allowed)), 0)
        renamed = ("SET LOCAL application_name = 'mine'", "SAVEPOINT a", "ROLLBACK TO a")
        expect(run_steps(shop, *(statement("orders", sql) for sql in renamed)), 0)
        shop.expect(0)


class RewritingProxy(Proxy):
    """Rewrites a harmless statement to `becomes`, to simulate a statement that the check in `dtx run` has missed."""
    HARMLESS = "SELECT 'a placeholder'"
    becomes = ""

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data.replace(self.HARMLESS.encode(), self.becomes.ljust(len(self.HARMLESS)).encode()))
        self.end([source, sink])


def a_step_that_has_ended_the_transaction_is_reported():
    with Shop() as shop, contextlib.closing(RewritingProxy(f"127.0.0.1:{shop.orders.port}")) as proxy:
        shop.databases.write_text(shop.orders.table(proxy.address.split(":")[1]) + shop.stock.table())
        later = statement("orders", "INSERT INTO account VALUES (2, 2)")
        for proxy.becomes, status, balance in (("ROLLBACK AND CHAIN", 1, START), ("COMMIT", 4, START - 1), ("COMMIT AND CHAIN", 4, START - 2)):
            done = shop.transfer(more=statement("orders", proxy.HARMLESS) + later)
            expect(done, status, "not rolled back in orders" if status == 4 else "nothing has changed")
            assert (shop.orders.amounts(), shop.stock.amounts(), shop.get("moved")) == ([balance], [START], "0")
        name = f"{int(time.time() * 1000)}-commits"
        (branch,) = call_gateway(shop.cluster.members[0].etcd, "dtx/begin", databases=["stock"], id=name)["branches"]
        xid = f"'{branch['xa_global'][:-1]}2','stock',{branch['xa_format']}"  # `dtx run` makes the second attempt
        steps = ("UPDATE account SET amount = 5", f"BEGIN NOT ATOMIC XA END {xid}; XA COMMIT {xid} ONE PHASE; END", "DELETE FROM account")
        expect(run_steps(shop, *(statement("stock", sql) for sql in steps), flags=("--id", name)), 4, "not rolled back in stock")
        assert shop.stock.amounts() == [5] and shop.in_doubt() == []


def an_error_after_the_first_result_aborts():
    with Shop() as shop, temporary_change(shop.stock, "CREATE PROCEDURE fails() SELECT (SELECT 1 UNION SELECT amount) FROM account",
                                          "DROP PROCEDURE fails"):
        for sql in ("CALL fails()", "SELECT (SELECT 1 UNION SELECT amount) FROM account", "BEGIN NOT ATOMIC SELECT 1; CALL fails(); END"):
            expect(shop.transfer(more=statement("stock", sql)), 1, "more than 1 row")
        shop.expect(0)


def a_statement_that_matches_an_unexpected_number_of_rows_aborts():
    with Shop() as shop:
        for name in ("orders", "stock"):
            fenced = statement(name, "UPDATE account SET amount = 0 WHERE id = 2")
            expect(shop.transfer(more=fenced + "rows = 1\n"), 1, "expected rows = 1, but the statement matched 0")
            expect(shop.transfer(more=statement(name, "DELETE FROM account") + "rows = 0\n"), 1, "matched 1")
            unchanged = [statement(name, sql) + "rows = 1\n" for sql in ("UPDATE account SET amount = amount", "SELECT * FROM account FOR UPDATE")]
            expect(run_steps(shop, fenced + "rows = 0\n", *unchanged), 0)
        for wrong in ("-1", '"1"', "1.0"):
            expect(run_steps(shop, fenced + f"rows = {wrong}\n"), 2, "rows = 1")
        shop.expect(0)


def a_put_without_a_value_is_refused():
    with Shop() as shop:
        expect(run_steps(shop, '[[put]]\nkey = "moved"\n'), 2, 'value = ""')
        expect(shop.dtx("run", str(shop.directory / "steps.toml")), 2, 'value = ""')
        assert shop.get("moved") == "0"
        expect(run_steps(shop, '[[put]]\nkey = "moved"\nvalue = ""\n'), 0)
        assert shop.get("moved") == ""


CASES = [numbers_and_booleans_are_bound_exactly, text_is_converted_to_the_database_encoding_or_refused,
         changes_to_non_transactional_tables_are_reported_after_an_abort, a_non_transactional_table_is_reported_even_if_the_server_has_died,
         a_step_that_would_end_the_transaction_is_refused,
         a_step_that_has_ended_the_transaction_is_reported, an_error_after_the_first_result_aborts,
         a_statement_that_matches_an_unexpected_number_of_rows_aborts, a_put_without_a_value_is_refused]
