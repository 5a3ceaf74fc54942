#!/usr/bin/env python3
"""Runs the C++, JavaScript and Python examples of docs/guide/transactions.md unchanged, and tests the C++ client library.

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

import databases
from shop import PATIENCE_SECONDS, QUORATE, START, Shop, run, wait_for
from cluster import SANITIZER_FLAGS, Skipped  # Importing shop.py puts this module's folder on sys.path.

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = pathlib.Path(os.environ.get("QUORATE_BUILD", pathlib.Path(QUORATE).parent))
WORK = ROOT / "build/transactions" / pathlib.Path(sys.argv[0]).stem  # Suites run in parallel, so each has its own directory.
COMPILE_SECONDS = 600  # Long enough for a busy machine.
PAGE = (ROOT / "docs/guide/transactions.md").read_text()

sys.path.insert(0, str(HERE.parent / "compat/npm"))
import npm_test  # noqa: E402


def example(language):
    return re.search(rf"^```{language}\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)[1]


def done(command, seconds=PATIENCE_SECONDS, **how):
    result = subprocess.run(command, capture_output=True, text=True, timeout=seconds, **how)
    assert result.returncode == 0, f"{command}\n{result.stdout[-3000:]}{result.stderr[-3000:]}"
    return result.stdout


@functools.cache
def installed():
    """Installs the client library, and returns the directory that holds quorate-client.pc."""
    shutil.rmtree(WORK, ignore_errors=True)
    done(["cmake", "--install", BUILD, "--component", "development", "--prefix", WORK / "prefix"], COMPILE_SECONDS)
    (file,) = (WORK / "prefix").rglob("quorate-client.pc")
    return str(file.parent)


@functools.cache
def compiled(name, source):
    """Builds `source` with the compiler command from the guide, and returns the path of the program."""
    command = re.search(r"^g\+\+ .*$", PAGE, re.MULTILINE)[0].replace("transfer", name)
    environment = {**os.environ, "PKG_CONFIG_PATH": installed()}
    (WORK / f"{name}.cc").write_text(source)
    done(["sh", "-c", f"{command} {SANITIZER_FLAGS}"], COMPILE_SECONDS, cwd=WORK, env=environment)
    return WORK / name


def places(shop):
    return [shop.cluster.endpoints, f"host=127.0.0.1 port={shop.orders.port} user=shop dbname=shop", str(shop.stock.port)]


def in_cpp(shop):
    return [compiled("transfer", example("cpp")), *places(shop)]


def cases(what, shop, *arguments):
    return [compiled("cases", (HERE / "example_cases.cc").read_text()), what, *places(shop), *arguments]


def in_javascript(shop):
    values = {"STORE": [member.etcd for member in shop.cluster.members],
              "ORDERS": {"host": "127.0.0.1", "port": shop.orders.port, "user": "shop", "database": "shop"},
              "STOCK": {"host": "127.0.0.1", "port": shop.stock.port, "user": "shop", "database": "shop"}}
    return ["node", "-e", "".join(f"const {name} = {json.dumps(value)};\n" for name, value in values.items()) + example("js")]


NODE_PATH = {**os.environ, "NODE_PATH": str(npm_test.INSTALLED / "node_modules")}


def the_cpp_program_moves_all_or_nothing():
    with Shop() as shop:
        assert done(in_cpp(shop)) == "moved\n"
        shop.expect(1)
        shop.orders.ask("UPDATE account SET amount = 0")
        said = done(in_cpp(shop))
        assert said.startswith("nothing has changed: orders: ") and "violates check constraint" in said, said
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.get("moved"), shop.in_doubt()) == ([0], [START + 1], "1", [])


def the_javascript_program_moves_all_or_nothing():
    if not npm_test.install():
        raise Skipped("there is no node, or no registry")
    with Shop() as shop:
        assert done(in_javascript(shop), env=NODE_PATH) == "COMMIT\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.in_doubt()) == ([START - 1], [START + 1], [])
        last = shop.get("last")
        assert "commit" in shop.dtx("show", last).stdout
        shop.orders.ask("UPDATE account SET amount = 0")
        assert done(in_javascript(shop), env=NODE_PATH) == "ABORT\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.get("last"), shop.in_doubt()) == ([0], [START + 1], last, [])


def the_python_program_changes_all_or_nothing():
    with Shop() as shop:
        where = f'STORE = "{shop.cluster.members[0].etcd}"\nORDERS = "host=127.0.0.1 port={shop.orders.port} user=shop dbname=shop"\n'
        command = ["/usr/bin/python3", "-c", where + example("python")]  # Debian's Python has psycopg2.
        done(command)
        assert (shop.orders.amounts(), shop.get("sold"), shop.in_doubt()) == ([START - 1], "yes", [])
        shop.orders.ask("UPDATE account SET amount = 0")
        shop.put("sold", "no")
        done(command)
        assert (shop.orders.amounts(), shop.get("sold"), shop.in_doubt()) == ([0], "no", [])


def killed_clients_leave_no_partial_transfers():
    dice = random.Random(11)
    with Shop(members=3, recovers=True) as shop:
        for _ in range(8):
            program = subprocess.Popen(cases("many", shop, "100000"), stdout=subprocess.PIPE, text=True)
            program.stdout.readline()
            time.sleep(dice.random() * 0.1)
            program.kill()
            program.communicate()
        expect_what_the_store_says(shop)


def expect_what_the_store_says(shop):
    """Waits until nothing is in doubt, and checks the balances against the transfers recorded in the store. Returns their ids."""
    wait_for("nothing to be in doubt", lambda: [one for one in shop.in_doubt() if not one.isdigit()] == [])
    happened = shop.cluster.etcdctl("get", "--prefix", "done/", "--keys-only").stdout.split()
    assert (shop.orders.amounts(), shop.stock.amounts()) == ([START - len(happened)], [START + len(happened)])
    return {key.removeprefix("done/") for key in happened}


def the_library_does_what_its_header_promises():
    with Shop() as shop:
        assert done(cases("cases", shop)) == "good\n"
        assert (shop.orders.amounts(), shop.stock.amounts(), shop.in_doubt(), shop.get("never")) == ([START], [START], [], "")


def consecutive_transactions_average_fewer_than_two_store_writes():
    with Shop() as shop:
        def revision():
            return json.loads(shop.cluster.etcdctl("get", "moved", "-w", "json").stdout)["header"]["revision"]
        before = revision()
        assert done(cases("many", shop, "30")).count(" committed\n") == 30
        assert revision() - before < 2 * 30
        assert shop.dtx("ls").stdout == "", "the one that was begun for nothing is still open"


def a_transaction_id_commits_once_even_if_several_clients_begin_it():
    with Shop() as shop:
        for turn in range(4):
            name = f"{int(time.time() * 1000)}-order{turn}"
            programs = [subprocess.Popen(cases("once", shop, name), stdout=subprocess.PIPE, text=True) for _ in range(4)]
            said = [program.communicate(timeout=PATIENCE_SECONDS)[0] for program in programs]
            while "committed\n" not in said and "committed before\n" not in said:
                said.append(done(cases("once", shop, name)))
            assert said.count("committed\n") <= 1, said
            assert (shop.orders.amounts(), shop.stock.amounts()) == ([START - turn - 1], [START + turn + 1]), said


def reported_outcomes_are_correct_while_members_are_killed():
    dice = random.Random(5)
    with Shop(members=3, recovers=True) as shop:
        program = subprocess.Popen(cases("many", shop, "300"), stdout=subprocess.PIPE, text=True)
        while program.poll() is None:
            member = dice.choice(shop.cluster.members)
            member.kill()
            member.start()
            shop.cluster.wait_healthy()
        told = dict(line.split() for line in program.stdout)
        happened = expect_what_the_store_says(shop)
        assert {name for name, outcome in told.items() if outcome == "committed"} <= happened
        assert not {name for name, outcome in told.items() if outcome == "aborted"} & happened
        outcomes = list(told.values())
        print(f"      told: {', '.join(f'{outcomes.count(one)} {one}' for one in sorted(set(outcomes)))}")


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([the_cpp_program_moves_all_or_nothing, the_javascript_program_moves_all_or_nothing, the_python_program_changes_all_or_nothing,
         killed_clients_leave_no_partial_transfers, the_library_does_what_its_header_promises,
         consecutive_transactions_average_fewer_than_two_store_writes,
         a_transaction_id_commits_once_even_if_several_clients_begin_it, reported_outcomes_are_correct_while_members_are_killed])
