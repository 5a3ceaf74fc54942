#!/usr/bin/env python3
"""Compares two-phase commit over PostgreSQL and MariaDB with and without Quorate, and writes the table in docs/dev/measurements.md.

    bench/transactions.py [--seconds S] [--rounds N] [--clients 1,32] [--no-write]

Needs the same packages as `make test`. One Quorate node and both databases share a disk. Each round runs all modes, and the table shows medians.
The exit status is 0 on success, and 2 if the benchmark could not run.
"""
import argparse
import datetime
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import typing

sys.dont_write_bytecode = True
from harness import databases  # noqa: E402
from harness.bench import servers  # noqa: E402

BEGIN, END = "<!-- transactions: written by bench/transactions.py -->", "<!-- end of transactions -->"
PROGRAM = pathlib.Path(os.environ.get("QUORATE_TRANSACTIONS_BENCH", servers.QUORATE.parent / "transactions_bench"))


def measure(store: typing.Any, orders: databases.Postgres, stock: databases.MariaDb, clients: int,
            arguments: argparse.Namespace) -> dict[str, list[float]]:
    """Returns {mode: [operations per second, median latency in ms]}. Each figure is the median over the rounds."""
    for one in (orders, stock):
        one.query("DELETE FROM account; INSERT INTO account VALUES " + ", ".join(f"({i}, 100000000)" for i in range(1, clients + 1)))
    done = subprocess.run([PROGRAM, store.clients[0], f"host=127.0.0.1 port={orders.port} user=shop dbname=shop", str(stock.port), str(clients),
                           str(arguments.seconds), str(arguments.rounds)], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(2)
    rounds: dict[str, list[list[float]]] = {}
    for line in done.stdout.splitlines():
        kind, *figures = line.split()
        rounds.setdefault(kind, []).append([float(figure) for figure in figures])
    return {kind: [statistics.median(column) for column in zip(*rows)] for kind, rows in rounds.items()}


def rows(store: typing.Any, orders: databases.Postgres, stock: databases.MariaDb, arguments: argparse.Namespace) -> typing.Iterator[str]:
    for clients in arguments.clients:
        figures = measure(store, orders, stock, clients, arguments)
        (alone, took_alone), (_, put) = figures["alone"], figures["put"]
        for timeouts in ("session", "transaction"):
            decided, took = figures[timeouts]
            yield (f"| {clients} | {timeouts} | {decided:,.0f} | {alone:,.0f} | {decided / alone:.2f} | {took:.2f} | {took_alone:.2f} | "
                   f"{(took - took_alone) / put:.1f} |")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=5, help="set the duration of each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--clients", type=lambda text: [int(part) for part in text.split(",")], default=[1, 32])
    parser.add_argument("--no-write", action="store_true", help="print the table without updating docs/dev/measurements.md")
    arguments = parser.parse_args()
    if databases.missing() or not os.access(PROGRAM, os.X_OK):
        print(f"transactions.py: {databases.missing() or PROGRAM} is not there: ninja -C build/release transactions_bench", file=sys.stderr)
        return 2
    directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-bench-"))
    directory.chmod(0o755)  # PostgreSQL may run as another user.
    started: list[databases.Database] = []
    try:
        probe = servers.sync_microseconds(directory)
        orders, stock = databases.Postgres(directory), databases.MariaDb(directory)
        started = [orders, stock]
        with servers.Cluster("Quorate", 1, directory / "store", servers.quorate_command) as store:
            table = list(rows(store, orders, stock, arguments))
    finally:
        for one in started:
            one.kill()
        shutil.rmtree(directory, ignore_errors=True)
    text = "\n".join([
        f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/transactions.py{''.join(' ' + a for a in sys.argv[1:])}`: "
        f"{arguments.rounds} rounds of {arguments.seconds:g} s. {servers.machine()}; a 200-byte append with fdatasync took {probe:.0f} us, and "
        f"{os.getloadavg()[0]:.0f} processes were busy at the end.", "",
        "| clients | timeouts set per | transfers/s | without a coordinator | ratio | median ms | without a coordinator | added latency, in puts |",
        "|---|---|---|---|---|---|---|---|", *table])
    if arguments.no_write:
        print(text)
    else:
        servers.write_section(BEGIN, END, text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
