#!/usr/bin/env python3
"""Runs transfers across three spaces, PostgreSQL and MariaDB while members, clients and databases are killed or partitioned.

Usage: cross_space_faults_test.py [case...]
QUORATE_SECONDS sets how long to keep injecting faults, and QUORATE_SEED sets the random seed.
Exits with status 77 (skipped) if the databases are not installed.
"""
import collections
import concurrent.futures
import itertools
import os
import random
import signal
import sys
import threading
import time
import types

from harness import databases
from harness.bench.servers import Wire
from harness.cluster import PATIENCE_SECONDS, run, wait_for
import shop
from harness.bank import SPACES, Bank, new_id, part, prefix_range, put, step, values_read

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))


class PartitionableBank(Bank):
    """A Bank whose peer links pass through a proxy that can partition a member. Its members run recovery for both databases."""

    def __init__(self, size):
        super().__init__(size)
        self.wire, self.peers, self.databases = Wire(), [member.peer for member in self.members], shop.servers()
        for member in self.members if size > 1 else []:
            member.proxy = types.SimpleNamespace(address=self.wire.pass_on(member.peer, self), close=lambda: None)
        (self.directory / "databases.toml").write_text("".join(one.table() for one in self.databases))
        self.flags = ["--databases", str(self.directory / "databases.toml")]
        for one in self.databases:
            one.query("DELETE FROM account")

    @property
    def processes(self):
        return [member.process for member in self.members]

    def in_doubt(self):
        return [branch for one in self.databases for branch in one.prepared()]


def deposit(number, amount=1):
    """Returns steps that insert a new row in both databases. Separate rows keep an in-doubt branch from blocking later transfers."""
    return (shop.statement("orders", "INSERT INTO account VALUES ($1, $2)", number, amount)
            + shop.statement("stock", "INSERT INTO account VALUES (?, ?)", number, amount))


def spaces_and_databases_commit_together():
    with PartitionableBank(1) as bank:
        bank.open_spaces()
        spaces, name = [*SPACES, "default"], new_id()

        def puts(value):
            return "".join(step("put", space=space, key="k", value=value) for space in spaces)
        bank.expect_steps(0, "committed", puts(1) + deposit(1), *bank.flags, "--id", name)
        bank.expect_steps(0, "decided before", puts(1) + deposit(1), *bank.flags, "--id", name)
        bank.expect_steps(2, "something else", puts(1) + deposit(1) + step("put", space="eu", key="more", value=1), *bank.flags, "--id", name)
        for more, message in ((deposit(3, -1), "orders: "), (step("put", space="mars", key="k", value=1), 'no space "mars"'),
                              *((step("compare", space=space, key="k", value=0), "a compare does not hold") for space in ("us", "default"))):
            bank.expect_steps(1, message, puts(2) + deposit(2) + more, *bank.flags)
        assert bank.read("k", spaces) == ["1"] * 4 and [one.amounts() for one in bank.databases] == [[1], [1]] and not bank.in_doubt()


class TransferClients:
    """Runs concurrent clients. Each reads a group of accounts in all spaces, and moves money between them or into the databases.

    Every transfer records its number in all of its participants.
    """

    KINDS = ("one-round", "one-round", "classic", "databases", "databases")

    def __init__(self, bank):
        self.bank, self.stop, self.numbers, self.outcomes, self.programs = bank, threading.Event(), itertools.count(1), {}, {}

    def read_all(self, rng, prefix):
        parts = [part(name, {"request_range": prefix_range(prefix)}) for name in SPACES]
        return values_read(wait_for("a read", lambda: self.bank.call("dtx/run", {"parts": parts}, at=rng.choice(self.bank.members))))

    def work(self, index):
        rng, kind = random.Random(SEED * 100 + index), self.KINDS[index]
        while not self.stop.is_set():
            group = f"money/{rng.randrange(8)}"
            seen = dict(zip(SPACES, self.read_all(rng, group)))
            assert sum(int(amount) for keys in seen.values() for amount in keys.values()) == 0, f"a reader has seen a half: {seen}"
            number, key = next(self.numbers), f"{group}/account"
            moves = [(name, key, amount) for name, amount in zip(rng.sample(list(SPACES), 3), (-5, 1, 2 if kind == "databases" else 4))]
            steps, flags = "".join(step("put", space=name, key=f"done/{number}", value=kind) for name in SPACES), ["--commit", kind]
            if kind == "databases":
                moves.append(("eu", f"{group}/deposited", 2))
                steps, flags = steps + deposit(number), self.bank.flags
            for name, key, amount in moves:
                was = seen[name].get(key)
                steps += step("compare", space=name, key=key, **({"value": was} if was else {"exists": False}))
                steps += step("put", space=name, key=key, value=int(was or 0) + amount)
            endpoints = ",".join(member.etcd for member in rng.sample(self.bank.members, 3))
            program = self.programs[index] = self.bank.start_steps(steps, "--limit", "4", *flags, endpoints=endpoints)
            output = program.communicate(timeout=PATIENCE_SECONDS)[0]
            self.outcomes[number] = (kind, program.returncode, output)

    def committed(self):
        return [kind for kind, status, _ in list(self.outcomes.values()) if status == 0]


def faults(bank, clients, rng):
    """Yields each kind of fault once, and then random faults until SECONDS have passed."""
    def restart(*servers):
        for server in servers:
            server.kill()
        for server in servers:
            server.start()

    def partition():
        bank.wire.cut(rng.randrange(3))
        time.sleep(1 + rng.random() * (6 if SECONDS else 1))
        bank.wire.cut(None)
    kinds = [partition, lambda: restart(rng.choice(bank.members)), lambda: restart(*rng.sample(bank.members, rng.choice((2, 3)))),
             lambda: restart(rng.choice(bank.databases)), lambda: [program.kill() for program in list(clients.programs.values())]]
    end = time.monotonic() + SECONDS
    yield from rng.sample(kinds, len(kinds))
    while time.monotonic() < end:
        yield rng.choice(kinds)


def transfers_under_faults_preserve_the_total_and_leave_no_locks():
    rng = random.Random(SEED)
    with PartitionableBank(3) as bank, concurrent.futures.ThreadPoolExecutor(len(TransferClients.KINDS)) as pool:
        bank.open_spaces()
        clients, count = TransferClients(bank), 0
        working = [pool.submit(clients.work, index) for index in range(len(TransferClients.KINDS))]
        try:
            wait_for("a transfer of each kind", lambda: set(clients.committed()) == set(TransferClients.KINDS) or any(one.done() for one in working))
            for count, fault in enumerate(faults(bank, clients, rng), 1):
                enough = len(clients.committed()) + (10 if SECONDS else 2)
                wait_for("transfers to go on", lambda: len(clients.committed()) >= enough or any(one.done() for one in working))
                fault()
        finally:
            clients.stop.set()
        last_fault = time.monotonic()
        for one in working:
            one.result()
        wait_for("nothing to be open, held or in doubt", lambda: bank.quorate("dtx", "ls").stdout == "" and not bank.in_doubt())
        free_after = time.monotonic() - last_fault
        done, money = clients.read_all(rng, "done"), clients.read_all(rng, "money")
        assert done[0] == done[1] == done[2], done
        for one in bank.databases:
            assert {f"done/{row}" for row in one.query("SELECT id FROM account")} == {key for key in done[0] if done[0][key] == "databases"}
        in_spaces = sum(int(amount) for keys in money for key, amount in keys.items() if key.endswith("/account"))
        assert in_spaces + sum(sum(one.amounts()) for one in bank.databases) == 0, money
        for number, (kind, status, output) in clients.outcomes.items():
            assert status in (*((0,) if f"done/{number}" in done[0] else (1, 2)), 3, -signal.SIGKILL), (number, kind, status, output)
        statuses = collections.Counter(status for _, status, _ in clients.outcomes.values())
        print(f"      {count} faults; committed: {dict(collections.Counter(done[0].values()))}; exit statuses: {dict(statuses)}; "
              f"all was free {free_after:.1f} s after the last fault")


def a_space_without_a_quorum_blocks_only_transactions_that_include_it():
    with Bank(3) as bank:
        bank.open_spaces()
        bank.create("lone", "--on", "n3")
        bank.wait_for_transactions("eu", "lone")
        bank.wait_for_no_intent_locks()
        bank.members[2].kill()
        bank.put("eu", "k", "before")
        request = {"id": new_id(), "parts": [part(name, put("k", "together")) for name in ("eu", "lone")]}
        refused = bank.call_once("dtx/run", request)
        assert "lone" in refused["message"], refused
        assert bank.get("eu", "k") == "before" and bank.transact(part("eu", put("k", "others")), part("us", put("k", "others")))["succeeded"]
        assert "lone did not report its locked keys" in bank.quorate("dtx", "ls", check=False).stderr
        bank.members[2].start()
        assert bank.read("k", ["eu", "lone"]) == ["others", None]
        assert bank.retry("dtx/run", request)["succeeded"] and bank.read("k", ["eu", "lone"]) == ["together"] * 2
        bank.wait_for_no_intent_locks()


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([spaces_and_databases_commit_together, transfers_under_faults_preserve_the_total_and_leave_no_locks,
         a_space_without_a_quorum_blocks_only_transactions_that_include_it])
