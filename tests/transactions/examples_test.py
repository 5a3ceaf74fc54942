#!/usr/bin/env python3
"""Runs the C++, JavaScript and Python examples of clients/README.md unchanged, and tests the C++ client library.

Transactions must be atomic, even if the client is killed.

Usage: examples_test.py [case...]
Exits with status 77 (skipped) if the databases are not installed.
"""
import functools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import time

from harness import databases, npm
from harness.cluster import PATIENCE_SECONDS, QUORATE, SANITIZER_FLAGS, Skipped, run, wait_for
from shop import START, Shop

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = pathlib.Path(os.environ.get("QUORATE_BUILD", pathlib.Path(QUORATE).parent))
WORK = ROOT / "build/transactions" / pathlib.Path(sys.argv[0]).stem  # Suites run in parallel, so each has its own directory.
COMPILE_SECONDS = 600  # Long enough for a busy machine.
PAGE = (ROOT / "clients/README.md").read_text()


def example(language):
    return re.search(rf"^```{language}\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)[1]


def run_checked(command, seconds=PATIENCE_SECONDS, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=seconds, **options)
    assert result.returncode == 0, f"{command}\n{result.stdout[-3000:]}{result.stderr[-3000:]}"
    return result.stdout


@functools.cache
def installed():
    """Installs the client library, and returns the directory that holds quorate-client.pc."""
    shutil.rmtree(WORK, ignore_errors=True)
    run_checked(["cmake", "--install", BUILD, "--component", "development", "--prefix", WORK / "prefix"], COMPILE_SECONDS)
    (file,) = (WORK / "prefix").rglob("quorate-client.pc")
    return str(file.parent)


@functools.cache
def compiled(name, source):
    """Builds `source` with the compiler command from the guide, and returns the path of the program."""
    command = re.search(r"^g\+\+ .*$", PAGE, re.MULTILINE)[0].replace("transfer", name)
    environment = {**os.environ, "PKG_CONFIG_PATH": installed()}
    (WORK / f"{name}.cc").write_text(source)
    run_checked(["sh", "-c", f"{command} {SANITIZER_FLAGS}"], COMPILE_SECONDS, cwd=WORK, env=environment)
    return WORK / name


def connection_arguments(shop):
    return [shop.cluster.endpoints, f"host=127.0.0.1 port={shop.orders.port} user=shop dbname=shop", str(shop.stock.port)]


def cpp_command(shop):
    return [compiled("transfer", example("cpp")), *connection_arguments(shop)]


def case_command(what, shop, *arguments):
    return [compiled("cases", (HERE / "example_cases.cc").read_text()), what, *connection_arguments(shop), *arguments]


def javascript_command(shop):
    values = {"STORE": [member.etcd for member in shop.cluster.members],
              "ORDERS": {"host": "127.0.0.1", "port": shop.orders.port, "user": "shop", "database": "shop"},
              "STOCK": {"host": "127.0.0.1", "port": shop.stock.port, "user": "shop", "database": "shop"}}
    return ["node", "-e", "".join(f"const {name} = {json.dumps(value)};\n" for name, value in values.items()) + example("js")]


NODE_PATH = {**os.environ, "NODE_PATH": str(npm.INSTALLED / "node_modules")}


def the_cpp_program_moves_all_or_nothing():
    with Shop() as shop:
        assert run_checked(cpp_command(shop)) == "moved\n"
        shop.expect(1)
        shop.orders.query("UPDATE account SET amount = 0")
        output = run_checked(cpp_command(shop))
        assert output.startswith("nothing has changed: orders: ") and "violates check constraint" in output, output
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.get("moved"), shop.in_doubt()) == ([0], [START + 1], "1", [])


def the_javascript_program_moves_all_or_nothing():
    if not npm.install():
        raise Skipped("there is no node, or no registry")
    with Shop() as shop:
        assert run_checked(javascript_command(shop), env=NODE_PATH) == "COMMIT\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.in_doubt()) == ([START - 1], [START + 1], [])
        last = shop.get("last")
        assert "commit" in shop.dtx("show", last).stdout
        shop.orders.query("UPDATE account SET amount = 0")
        assert run_checked(javascript_command(shop), env=NODE_PATH) == "ABORT\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.get("last"), shop.in_doubt()) == ([0], [START + 1], last, [])


def the_python_program_changes_all_or_nothing():
    with Shop() as shop:
        where = f'STORE = "{shop.cluster.members[0].etcd}"\nORDERS = "host=127.0.0.1 port={shop.orders.port} user=shop dbname=shop"\n'
        command = ["/usr/bin/python3", "-c", where + example("python")]  # Debian's Python has psycopg2.
        run_checked(command)
        assert (shop.orders.amounts(), shop.get("sold"), shop.in_doubt()) == ([START - 1], "yes", [])
        shop.orders.query("UPDATE account SET amount = 0")
        shop.put("sold", "no")
        run_checked(command)
        assert (shop.orders.amounts(), shop.get("sold"), shop.in_doubt()) == ([0], "no", [])


def killed_clients_leave_no_partial_transfers():
    rng = random.Random(11)
    with Shop(members=3, recovers=True) as shop:
        for _ in range(8):
            program = subprocess.Popen(case_command("many", shop, "100000"), stdout=subprocess.PIPE, text=True)
            program.stdout.readline()
            time.sleep(rng.random() * 0.1)
            program.kill()
            program.communicate()

        # A database lists a branch only after its preparation has reached the disk. The row is locked all the while.
        for database in (shop.orders, shop.stock):
            wait_for("the last client's branch to end", lambda: database.query("SELECT amount FROM account FOR UPDATE"))
        check_balances_against_store(shop)


def check_balances_against_store(shop):
    """Waits until nothing is in doubt, and checks the balances against the transfers recorded in the store. Returns their ids."""
    wait_for("nothing to be in doubt", lambda: [one for one in shop.in_doubt() if not one.isdigit()] == [])
    happened = shop.cluster.etcdctl("get", "--prefix", "done/", "--keys-only").stdout.split()
    assert (shop.orders.amounts(), shop.stock.amounts()) == ([START - len(happened)], [START + len(happened)])
    return {key.removeprefix("done/") for key in happened}


def client_library_cases_pass():
    with Shop() as shop:
        shop.record_recovery("against", "fake", "one", "z")
        assert run_checked(case_command("cases", shop)) == "good\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.in_doubt(), shop.get("never")) == ([START], [START], [], "")


def consecutive_transactions_average_fewer_than_two_store_writes():
    with Shop() as shop:
        def revision():
            return json.loads(shop.cluster.etcdctl("get", "moved", "-w", "json").stdout)["header"]["revision"]
        before = revision()
        assert run_checked(case_command("many", shop, "30")).count(" committed\n") == 30
        assert revision() - before < 2 * 30
        assert shop.dtx("ls").stdout == "", "the one that was begun for nothing is still open"


def a_transaction_id_commits_once_even_if_several_clients_begin_it():
    with Shop() as shop:
        for turn in range(4):
            name = f"{int(time.time() * 1000)}-order{turn}"
            programs = [subprocess.Popen(case_command("once", shop, name), stdout=subprocess.PIPE, text=True) for _ in range(4)]
            output = [program.communicate(timeout=PATIENCE_SECONDS)[0] for program in programs]
            while "committed\n" not in output and "committed before\n" not in output:
                output.append(run_checked(case_command("once", shop, name)))
            assert output.count("committed\n") <= 1, output
            assert (shop.orders.amounts(), shop.stock.amounts()) == ([START - turn - 1], [START + turn + 1]), output


def reported_outcomes_are_correct_while_members_are_killed():
    rng = random.Random(5)
    with Shop(members=3, recovers=True) as shop:
        program = subprocess.Popen(case_command("many", shop, "300"), stdout=subprocess.PIPE, text=True)
        while program.poll() is None:
            member = rng.choice(shop.cluster.members)
            member.kill()
            member.start()
            shop.cluster.wait_healthy()
        reported = dict(line.split() for line in program.stdout)
        happened = check_balances_against_store(shop)
        assert {name for name, outcome in reported.items() if outcome == "committed"} <= happened
        assert not {name for name, outcome in reported.items() if outcome == "aborted"} & happened
        outcomes = list(reported.values())
        print(f"      reported: {', '.join(f'{outcomes.count(one)} {one}' for one in sorted(set(outcomes)))}")


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([the_cpp_program_moves_all_or_nothing, the_javascript_program_moves_all_or_nothing, the_python_program_changes_all_or_nothing,
         killed_clients_leave_no_partial_transfers, client_library_cases_pass,
         consecutive_transactions_average_fewer_than_two_store_writes,
         a_transaction_id_commits_once_even_if_several_clients_begin_it, reported_outcomes_are_correct_while_members_are_killed])
