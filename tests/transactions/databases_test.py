#!/usr/bin/env python3
"""Tests transactions with databases that are down, frozen, restored or misconfigured, or that return misleading errors.

The suite mostly waits, so it runs in `make test-full`.

Usage: databases_test.py [case...]
Exits with status 77 (skipped) if the databases are not installed.
"""
import base64
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import unittest.mock

from harness import databases
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from examples_test import case_command
from shop import START, Shop, call_gateway, statement


def output_of(program):
    return program.communicate(timeout=PATIENCE_SECONDS)[0]


@contextlib.contextmanager
def slow_prepare(shop):
    """Yields a running transfer that MariaDB has prepared. PostgreSQL stays inside its PREPARE until the block ends."""
    shop.orders.query("""
        DROP TABLE IF EXISTS gate, slow; CREATE TABLE gate (); CREATE TABLE slow ();
        CREATE OR REPLACE FUNCTION waits() RETURNS trigger LANGUAGE plpgsql AS
          'BEGIN WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER waits AFTER INSERT ON slow INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION waits()""")
    program = shop.start(shop.steps(more=statement("orders", "INSERT INTO slow DEFAULT VALUES")), "--limit", "15")
    wait_for("PostgreSQL to prepare", lambda: shop.orders.query("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
    wait_for("MariaDB to have answered", lambda: shop.stock.prepared() and not shop.stock.query(
        "SELECT 1 FROM information_schema.processlist WHERE user = 'shop' AND command != 'Sleep'"))
    yield program
    shop.orders.query("INSERT INTO gate DEFAULT VALUES")


def a_transfer_is_atomic_if_a_database_dies_before_during_or_after_prepare():
    with Shop() as shop:
        shop.stock.kill()
        before = shop.transfer()
        shop.stock.start()
        assert before.returncode == 1 and "stock: " in before.stderr, before
        with slow_prepare(shop) as during:
            shop.orders.kill()
            shop.orders.start()
        assert "aborted" in output_of(during) and shop.in_doubt() == []
        shop.expect(0)
        with slow_prepare(shop) as after:
            shop.stock.kill()
        assert "committed" in output_of(after)
        shop.recover()
        wait_for("it to be reported", lambda: "why=" in shop.report())
        shop.stock.start()
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        shop.expect(1)


def recovery_reports_a_frozen_database_until_it_responds():
    with Shop() as shop:
        shop.recover()
        wait_for("a report on both", lambda: shop.report().count("database=") == 2)
        for one in (shop.orders, shop.stock):
            one.send_signal(signal.SIGSTOP)
        wait_for("both to be reported", lambda: shop.report().count("why=") == 2)
        for one in (shop.orders, shop.stock):
            one.send_signal(signal.SIGCONT)
        wait_for("both to answer", lambda: "why=" not in shop.report())


def branches_restored_from_a_database_backup_get_their_original_outcome():
    with Shop() as shop:
        both = (shop.orders, shop.stock)
        shop.prepare(2)
        shop.prepare(3, decide=False)
        for one in both:
            one.kill()
            subprocess.run(["cp", "-a", one.data, one.directory / "backup"], check=True)
            one.start()
        shop.recover()
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        shop.recoverer.terminate()
        shop.recoverer.wait()
        for one in both:
            one.kill()
            shutil.rmtree(one.data)
            (one.directory / "backup").rename(one.data)
            one.start()
            assert one.prepared() and one.amounts() == [START]
        shop.recover()
        wait_for("nothing to be in doubt again", lambda: shop.in_doubt() == [])
        assert shop.orders.amounts() == shop.stock.amounts() == [START, 2]


def a_misconfigured_database_is_refused_and_the_fix_is_reported():
    with Shop() as shop:
        shop.orders.query("CHECKPOINT")
        shop.orders.kill()
        shop.orders.start("-c", "max_prepared_transactions=0", "-c", "fsync=off")
        shop.stock.query("SET GLOBAL innodb_flush_log_at_trx_commit = 2")
        refused = shop.transfer()
        assert refused.returncode == 1 and "postgresql.conf" in refused.stderr and "my.cnf" in refused.stderr, refused
        shop.recover()
        wait_for("the report to have both", lambda: "postgresql.conf" in shop.report() and "my.cnf" in shop.report())
        for line in ("max_prepared_transactions = 100", "fsync = on", "innodb_flush_log_at_trx_commit = 1"):
            assert line in (shop.directory / "recover.log").read_text(), line
        for one in (shop.orders, shop.stock):
            one.kill()
            one.start()
        shop.expect(0)


def recovery_reports_a_missing_grant_and_accepts_a_read_only_branch():
    with Shop() as shop:
        address = shop.cluster.members[0].etcd
        shop.orders.query("CREATE ROLE keeper LOGIN")
        shop.databases.write_text(shop.orders.table().replace('user = "shop"', 'user = "keeper"') + shop.stock.table())
        shop.prepare(2)
        begun = call_gateway(address, "dtx/begin", databases=["stock"], limit_ms=1)
        xid = "'{xa_global}','{xa_qualifier}',{xa_format}".format(**begun["branches"][0])
        shop.stock.query(f"XA START {xid}; SELECT * FROM account; XA END {xid}; XA PREPARE {xid}")
        call_gateway(address, "dtx/decide", id=begun["id"])
        shop.recover()
        grant = 'GRANT "shop" TO "keeper"'
        wait_for("the line to be reported, and the other database to go on", lambda: grant in shop.report() and not shop.stock.prepared())
        shop.orders.query(grant)
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        assert shop.orders.amounts() == shop.stock.amounts() == [START, 2]
        assert "XA_RBROLLBACK" not in (shop.directory / "recover.log").read_text()


def database_connections_use_password_files_and_verify_server_certificates():
    with Shop() as shop:
        ca, other = (Ca(shop.orders.directory, name) for name in ("ca", "other"))
        certificate, key = ca.issue("server")
        if shop.orders.user:
            shutil.chown(key, shop.orders.user)
        rules, password = shop.orders.directory / "hba.conf", shop.directory / "password"
        rules.write_text("host all shop all trust\nhost all clerk all scram-sha-256\n")
        shop.orders.query("CREATE ROLE clerk LOGIN PASSWORD 'a b' IN ROLE shop")
        shop.stock.query("CREATE USER clerk IDENTIFIED BY 'a b'; GRANT ALL ON shop.* TO clerk")

        def count_refusals(secret, trusted):
            password.write_text(secret + "\n")
            clerk = f'user = "clerk"\npassword-file = "{password}"\nca-file = "{trusted.file}"'
            shop.databases.write_text((shop.orders.table() + shop.stock.table()).replace('user = "shop"', clerk))
            words = shop.transfer().stderr
            return sum(name in words for name in ("orders: ", "stock: "))
        assert count_refusals("a b", ca) == 2, "they speak no TLS yet"
        shop.orders.kill()
        shop.orders.start("--ssl=on", f"--ssl_cert_file={certificate}", f"--ssl_key_file={key}", f"--hba_file={rules}")
        shop.stock.kill()
        shop.stock.start(f"--ssl-cert={certificate}", f"--ssl-key={key}")
        assert [count_refusals("wrong", ca), count_refusals("a b", other), count_refusals("a b", ca)] == [2, 2, 0]
        shop.expect(1)
        shop.orders.kill()
        shop.orders.start()  # Later cases share this server, and need its own access rules.


def the_mariadb_branch_of_a_hung_client_is_rolled_back():
    for timeouts in ("transaction", "session"):
        with Shop() as shop:
            program = subprocess.Popen(case_command("hangs", shop, timeouts), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            wait_for("it to prepare", shop.stock.prepared)
            shop.recover()
            wait_for("its branch to end", lambda: shop.in_doubt() == [])
            assert program.poll() is None and output_of(program) == "aborted\n"
            shop.expect(0)


def a_row_lock_wait_times_out_before_the_transaction_limit():
    with Shop() as shop:
        shop.prepare(2, decide=False)
        both = "".join(statement(name, "INSERT INTO account VALUES (2, 0)") for name in ("orders", "stock"))
        refused = shop.transfer("--limit", "8", more=both)
        assert refused.returncode == 1 and "lock timeout" in refused.stderr and "Lock wait timeout" in refused.stderr, refused
        shop.recover()
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        shop.expect(0)


def recovery_reports_a_standby_and_finds_the_primary_among_the_hosts():
    with Shop() as shop:
        shop.prepare(2)
        with shop.orders.standby() as standby:
            shop.stock.query("SET GLOBAL read_only = ON")
            shop.databases.write_text(standby.table() + shop.stock.table())
            shop.recover()
            wait_for("both standbys to be reported", lambda: shop.report().count("is a standby") == 2)
            assert shop.orders.prepared() and shop.stock.prepared()
            shop.recoverer.terminate()
            shop.recoverer.wait()
            shop.stock.query("SET GLOBAL read_only = OFF")
            (closed,) = free_ports(1)
            shop.databases.write_text("".join(one.table().replace('"127.0.0.1"', f'"127.0.0.1:{closed}, {other}127.0.0.1"')
                                              for one, other in ((shop.orders, f"127.0.0.1:{standby.port},"), (shop.stock, ""))))
            shop.recover()
            wait_for("the primaries to end their branches", lambda: shop.in_doubt() == [])
            assert shop.orders.amounts() == shop.stock.amounts() == [START, 2]
            assert shop.transfer().returncode == 0
            shop.stock.query("SET GLOBAL read_only = ON")
            wait_for("the demoted primary to be reported", lambda: shop.report().count("is a standby") == 1)
            shop.stock.query("SET GLOBAL read_only = OFF")


def recovery_leaves_no_session_state_behind_a_pooler():
    with Shop() as shop:
        address = shop.cluster.members[0].etcd
        shop.orders.query("CREATE ROLE pooled LOGIN; CREATE ROLE teller ROLE pooled; CREATE ROLE stranger")
        for owner in ["teller"] * 40 + ["stranger"]:  # Recovery has no right to assume the last role.
            (branch,) = call_gateway(address, "dtx/begin", databases=["orders"], limit_ms=1)["branches"]
            shop.orders.query(f"BEGIN; SET ROLE {owner}; PREPARE TRANSACTION '{branch['postgresql_name']}'")
        with shop.orders.pooler("pooled") as pooler:
            seen, done = set(), threading.Event()

            def poll():
                seen.update(pooler.query("SELECT current_user || '/' || current_setting('statement_timeout')"))

            def application():
                while not done.is_set():
                    poll()
            thread = threading.Thread(target=application)
            thread.start()
            shop.databases.write_text(pooler.table())
            shop.recover()
            try:
                wait_for("the missing right to be reported", lambda: 'GRANT "stranger"' in shop.report())
                shop.orders.query("GRANT stranger TO pooled")
                wait_for("all branches to end", lambda: shop.in_doubt() == [])
            finally:
                done.set()
                thread.join()
            poll()
            assert seen == {"pooled/0"}, seen


def limits_are_durations_when_clocks_differ():
    """n2 is half an hour behind, and n3 half an hour ahead."""
    with Shop(members=3) as shop:
        library = shop.directory / "skewed_clock.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("skewed_clock.c")], check=True)
        subprocess.run([QUORATE, "space", "create", "eu", "--endpoints", shop.cluster.endpoints], check=True, capture_output=True)
        right, behind, ahead = shop.cluster.members
        for member, skew in ((behind, "-1800"), (ahead, "1800")):
            member.kill(signal.SIGTERM)
            with unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(library), CLOCK_SKEW_SECONDS=skew):
                member.start()
            shop.cluster.wait_healthy()

        def prepare(member, limit_ms):
            name = wait_for("a begin", lambda: call_gateway(member.etcd, "dtx/begin", limit_ms=limit_ms)["id"])
            put = {"request_put": {"key": base64.b64encode(name.encode()).decode()}}
            assert wait_for("a vote",
                            lambda: call_gateway(right.etcd, "dtx/prepare", id=name, parts=[{"space": "eu", "success": [put]}]))["succeeded"]
            return name

        def outcome(name):
            return call_gateway(right.etcd, "dtx/get", id=name).get("outcome", "OPEN")
        long_lived, short_lived = prepare(behind, 1_200_000), prepare(ahead, 5_000)
        wait_for("the space to abort the brief one", lambda: outcome(short_lived) == "ABORT")
        short_lived = call_gateway(ahead.etcd, "dtx/begin", limit_ms=1_000)["id"]
        shop.recover()
        wait_for("recovery to abort the brief one", lambda: outcome(short_lived) == "ABORT")
        assert call_gateway(right.etcd, "dtx/decide", id=long_lived)["outcome"] == "COMMIT"


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([a_transfer_is_atomic_if_a_database_dies_before_during_or_after_prepare, recovery_reports_a_frozen_database_until_it_responds,
         branches_restored_from_a_database_backup_get_their_original_outcome, a_misconfigured_database_is_refused_and_the_fix_is_reported,
         recovery_reports_a_missing_grant_and_accepts_a_read_only_branch, the_mariadb_branch_of_a_hung_client_is_rolled_back,
         a_row_lock_wait_times_out_before_the_transaction_limit, database_connections_use_password_files_and_verify_server_certificates,
         recovery_reports_a_standby_and_finds_the_primary_among_the_hosts, recovery_leaves_no_session_state_behind_a_pooler,
         limits_are_durations_when_clocks_differ])
