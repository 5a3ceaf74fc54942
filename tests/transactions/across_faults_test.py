#!/usr/bin/env python3
"""Runs transfers across three spaces, PostgreSQL and MariaDB while members, clients and databases are killed or partitioned.

Usage: across_faults_test.py [case...]
QUORATE_SECONDS sets how long to keep injecting faults, and QUORATE_SEED sets the random seed.
Exits with status 77 (skipped) if the databases are not installed.
"""
import collections
import concurrent.futures
import itertools
import os
import pathlib
import random
import signal
import sys
import threading
import time
import types

import databases
import shop
from bank import PATIENCE_SECONDS, SPACES, Bank, below, found, new_id, part, put, run, step, wait_for

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "bench"))
from servers import Wire  # noqa: E402

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))


class WiredBank(Bank):
    """A Bank whose peer links pass through a proxy that can partition a member. Its members run recovery for both databases."""

    def __init__(self, size):
        super().__init__(size)
        self.wire, self.peers, self.both = Wire(), [member.peer for member in self.members], shop.servers()
        for member in self.members if size > 1 else []:
            member.proxy = types.SimpleNamespace(address=self.wire.pass_on(member.peer, self), close=lambda: None)
        (self.directory / "databases.toml").write_text("".join(one.table() for one in self.both))
        self.flags = ["--databases", str(self.directory / "databases.toml")]
        for one in self.both:
            one.ask("DELETE FROM account")

    @property
    def processes(self):
        return [member.process for member in self.members]

    def in_doubt(self):
        return [branch for one in self.both for branch in one.prepared()]


def deposit(number, amount=1):
    """Returns steps that insert a new row in both databases. Separate rows keep an in-doubt branch from blocking later transfers."""
    return (shop.statement("orders", "INSERT INTO account VALUES ($1, $2)", number, amount)
            + shop.statement("stock", "INSERT INTO account VALUES (?, ?)", number, amount))


def spaces_and_databases_commit_together():
    with WiredBank(1) as bank:
        bank.open_spaces()
        spaces, name = [*SPACES, "default"], new_id()

        def puts(value):
            return "".join(step("put", space=space, key="k", value=value) for space in spaces)
        bank.expect_steps(0, "committed", puts(1) + deposit(1), *bank.flags, "--id", name)
        bank.expect_steps(0, "decided before", puts(1) + deposit(1), *bank.flags, "--id", name)
        bank.expect_steps(2, "something else", puts(1) + deposit(1) + step("put", space="eu", key="more", value=1), *bank.flags, "--id", name)
        for more, words in ((deposit(3, -1), "orders: "), (step("put", space="mars", key="k", value=1), 'no space "mars"'),
                            *((step("compare", space=space, key="k", value=0), "a compare does not hold") for space in ("us", "default"))):
            bank.expect_steps(1, words, puts(2) + deposit(2) + more, *bank.flags)
        assert bank.read("k", spaces) == ["1"] * 4 and [one.amounts() for one in bank.both] == [[1], [1]] and not bank.in_doubt()


class Tellers:
    """Runs concurrent clients. Each reads a group of accounts in all spaces, and moves money between them or into the databases.

    Every transfer records its number in all of its participants.
    """

    KINDS = ("one-round", "one-round", "classic", "databases", "databases")

    def __init__(self, bank):
        self.bank, self.stop, self.numbers, self.told, self.programs = bank, threading.Event(), itertools.count(1), {}, {}

    def look(self, dice, prefix):
        parts = [part(name, {"request_range": below(prefix)}) for name in SPACES]
        return found(wait_for("a read", lambda: self.bank.call("dtx/run", {"parts": parts}, at=dice.choice(self.bank.members))))

    def work(self, teller):
        dice, kind = random.Random(SEED * 100 + teller), self.KINDS[teller]
        while not self.stop.is_set():
            group = f"money/{dice.randrange(8)}"
            seen = dict(zip(SPACES, self.look(dice, group)))
            assert sum(int(amount) for keys in seen.values() for amount in keys.values()) == 0, f"a reader has seen a half: {seen}"
            number, key = next(self.numbers), f"{group}/account"
            moves = [(name, key, amount) for name, amount in zip(dice.sample(list(SPACES), 3), (-5, 1, 2 if kind == "databases" else 4))]
            steps, flags = "".join(step("put", space=name, key=f"done/{number}", value=kind) for name in SPACES), ["--commit", kind]
            if kind == "databases":
                moves.append(("eu", f"{group}/deposited", 2))
                steps, flags = steps + deposit(number), self.bank.flags
            for name, key, amount in moves:
                was = seen[name].get(key)
                steps += step("compare", space=name, key=key, **({"value": was} if was else {"exists": False}))
                steps += step("put", space=name, key=key, value=int(was or 0) + amount)
            endpoints = ",".join(member.etcd for member in dice.sample(self.bank.members, 3))
            program = self.programs[teller] = self.bank.start_steps(steps, "--limit", "4", *flags, endpoints=endpoints)
            said = program.communicate(timeout=PATIENCE_SECONDS)[0]
            self.told[number] = (kind, program.returncode, said)

    def committed(self):
        return [kind for kind, status, _ in list(self.told.values()) if status == 0]


def faults(bank, tellers, dice):
    """Yields each kind of fault once, and then random faults until SECONDS have passed."""
    def restart(*servers):
        for server in servers:
            server.kill()
        for server in servers:
            server.start()

    def cut_off():
        bank.wire.cut(dice.randrange(3))
        time.sleep(1 + dice.random() * (6 if SECONDS else 1))
        bank.wire.cut(None)
    every = [cut_off, lambda: restart(dice.choice(bank.members)), lambda: restart(*dice.sample(bank.members, dice.choice((2, 3)))),
             lambda: restart(dice.choice(bank.both)), lambda: [program.kill() for program in list(tellers.programs.values())]]
    end = time.monotonic() + SECONDS
    yield from dice.sample(every, len(every))
    while time.monotonic() < end:
        yield dice.choice(every)


def transfers_under_faults_preserve_the_total_and_leave_no_locks():
    dice = random.Random(SEED)
    with WiredBank(3) as bank, concurrent.futures.ThreadPoolExecutor(len(Tellers.KINDS)) as pool:
        bank.open_spaces()
        tellers, count = Tellers(bank), 0
        working = [pool.submit(tellers.work, teller) for teller in range(len(Tellers.KINDS))]
        try:
            wait_for("a transfer of each kind", lambda: set(tellers.committed()) == set(Tellers.KINDS) or any(one.done() for one in working))
            for count, fault in enumerate(faults(bank, tellers, dice), 1):
                enough = len(tellers.committed()) + (10 if SECONDS else 2)
                wait_for("transfers to go on", lambda: len(tellers.committed()) >= enough or any(one.done() for one in working))
                fault()
        finally:
            tellers.stop.set()
        last_fault = time.monotonic()
        for one in working:
            one.result()
        wait_for("nothing to be open, held or in doubt", lambda: bank.quorate("dtx", "ls").stdout == "" and not bank.in_doubt())
        free_after = time.monotonic() - last_fault
        done, money = tellers.look(dice, "done"), tellers.look(dice, "money")
        assert done[0] == done[1] == done[2], done
        for one in bank.both:
            assert {f"done/{row}" for row in one.ask("SELECT id FROM account")} == {key for key in done[0] if done[0][key] == "databases"}
        in_spaces = sum(int(amount) for keys in money for key, amount in keys.items() if key.endswith("/account"))
        assert in_spaces + sum(sum(one.amounts()) for one in bank.both) == 0, money
        for number, (kind, status, said) in tellers.told.items():
            assert status in (*((0,) if f"done/{number}" in done[0] else (1, 2)), 3, -signal.SIGKILL), (number, kind, status, said)
        statuses = collections.Counter(status for _, status, _ in tellers.told.values())
        print(f"      {count} faults; committed: {dict(collections.Counter(done[0].values()))}; exit statuses: {dict(statuses)}; "
              f"all was free {free_after:.1f} s after the last fault")


def a_space_without_a_quorum_blocks_only_transactions_that_include_it():
    with Bank(3) as bank:
        bank.open_spaces()
        bank.create("lone", "--on", "n3")
        bank.wait_for_transactions("eu", "lone")
        bank.wait_until_nothing_is_held()
        bank.members[2].kill()
        bank.put("eu", "k", "before")
        request = {"id": new_id(), "parts": [part(name, put("k", "together")) for name in ("eu", "lone")]}
        refused = bank.once("dtx/run", request)
        assert "lone" in refused["message"], refused
        assert bank.get("eu", "k") == "before" and bank.transact(part("eu", put("k", "others")), part("us", put("k", "others")))["succeeded"]
        assert "lone did not say what it holds" in bank.quorate("dtx", "ls", check=False).stderr
        bank.members[2].start()
        assert bank.read("k", ["eu", "lone"]) == ["others", None]
        assert bank.ask("dtx/run", request)["succeeded"] and bank.read("k", ["eu", "lone"]) == ["together"] * 2
        bank.wait_until_nothing_is_held()


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([spaces_and_databases_commit_together, transfers_under_faults_preserve_the_total_and_leave_no_locks,
         a_space_without_a_quorum_blocks_only_transactions_that_include_it])
