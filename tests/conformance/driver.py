"""Drives the Python library. drivers.py describes the commands."""
import concurrent.futures
import contextlib
import os
import ssl
import sys
import time

import psycopg
import pymysql

import quorate

KINDS = {quorate.OutcomeUnknown: "unknown", quorate.Unavailable: "unavailable", quorate.Fenced: "fenced", quorate.LockBusy: "busy",
         quorate.Deadlock: "deadlock", quorate.LockLost: "lost", quorate.Compacted: "compacted", quorate.TransactionAborted: "aborted",
         quorate.AlreadyCommitted: "committed"}


def setting(name):
    return os.environ.get("DRIVER_" + name, "")


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


class Commands:
    def __init__(self):
        tls = ssl.create_default_context(cafile=setting("CA")) if setting("CA") else None
        if setting("CERT"):
            tls.load_cert_chain(setting("CERT"), setting("KEY"))
        self.client = quorate.Client(setting("ENDPOINTS"), space=setting("SPACE"), user=setting("USER"), password=setting("PASSWORD"), tls=tls,
                                     timeout=int(setting("TIMEOUT_MS")) / 1000)
        self.locks = {}

    def token(self, name):
        return None if name == "-" else self.locks[name].token

    def lock(self, name, mode, ttl, wait_ms):
        self.locks[name] = self.client.lock(name, ttl=int(ttl), wait=None if wait_ms == "-1" else int(wait_ms) / 1000, shared=mode == "shared",
                                            permits=int(mode) if mode.isdigit() else None, on_change=lambda state: say("event", state.value))
        return self.locks[name].token.number

    def campaign(self, name, value):
        self.locks[name] = self.client.campaign(name, value)
        return self.locks[name].token.number

    def leader(self, name):
        leader = self.client.leader(name)
        return f"{leader.value} {leader.token.number}" if leader else "-"

    def next_leader(self, name, after):
        leader = self.client.next_leader(name, quorate.Leader("", quorate.Token(name, int(after))))
        return f"{leader.value} {leader.token.number}"

    def state(self, name):
        return self.locks[name].state.value

    def release(self, name):
        self.locks[name].release()

    def holds(self, name):
        return int(self.client.holds(self.token(name)))

    def guard(self, name, prefix):
        self.client.guard(name, prefix)

    def get(self, key):
        item = self.client.get(key)
        return f"{item.value.decode()} {item.mod_revision}" if item else "-"

    def put(self, key, value, lock):
        return self.client.put(key, value, fence=self.token(lock))

    def delete(self, key, lock):
        return int(self.client.delete(key, fence=self.token(lock)))

    def cas(self, key, revision, value, lock):
        return int(self.client.compare_and_swap(key, int(revision), value, fence=self.token(lock)))

    def watch(self, prefix, revision):
        self.events = self.client.watch(prefix, prefix=True, from_revision=int(revision))

    def next(self):
        event = next(self.events)
        return f"{event.key.decode()} {'-' if event.value is None else event.value.decode()} {event.revision}"

    def sign_in(self, space, user, password):
        self.client.sign_in(space, user, password)

    def transfer(self, key, times, lock):
        def move(draft):
            draft.put("eu", key, str(int(draft.get("eu", key) or 0) - 1))
            draft.put("us", key, str(int(draft.get("us", key) or 0) + 1))
            if lock != "-":
                draft.fence("default", self.token(lock))
        for _ in range(int(times)):
            self.client.transact(move)

    def claim(self, prefix, key):
        def claim(draft):
            if len(draft.get_prefix("eu", prefix)) < 3:
                draft.put("eu", prefix + key, "")
            return len(draft.get_prefix("eu", prefix))
        return self.client.transact(claim)

    def connect(self, postgresql, mariadb):
        self.orders = psycopg.connect(f"host=127.0.0.1 port={postgresql} user=shop dbname=shop sslmode=disable")
        self.orders.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        self.stock = pymysql.connect(host="127.0.0.1", port=int(mariadb), user="shop", database="shop")

    def sell(self, id, row, amount, key, lock, end):
        databases = {"orders": quorate.PostgreSQL(self.orders), "stock": quorate.MariaDB(self.stock)}
        with self.client.begin(databases, id=None if id == "-" else id, limit=int(setting("TIMEOUT_MS")) / 1000) as sale:
            assert self.orders.execute("SHOW transaction_isolation").fetchone() == ("repeatable read",)
            with contextlib.suppress(psycopg.errors.CheckViolation):  # The commit must notice this failure.
                self.orders.execute("UPDATE account SET amount = amount - %s WHERE id = %s", (int(amount), int(row)))
            self.stock.cursor().execute("UPDATE account SET amount = amount + %s WHERE id = %s", (int(amount), int(row)))
            sale.expect(key, 0)
            sale.put(key, amount)
            if lock != "-":
                sale.fence(self.token(lock))
            if end == "rollback":
                sale.rollback()
        return sale.id

    def outcome(self, id):
        return self.client.outcome(id).name.lower()

    def bench(self, name, threads, seconds):
        def acquire_repeatedly(thread):
            count = 0
            while time.monotonic() < end:
                with self.client.lock(f"{name}{thread}"):
                    count += 1
            return count
        end = time.monotonic() + int(seconds)
        with concurrent.futures.ThreadPoolExecutor(int(threads)) as pool:
            return sum(pool.map(acquire_repeatedly, range(int(threads))))


def main():
    commands = Commands()
    for line in sys.stdin.buffer:
        name, *arguments = line.decode().split()
        try:
            result = getattr(commands, name.replace("-", "_"))(*arguments)
            say("ok", "" if result is None else result)
        except quorate.QuorateError as error:
            say("error", KINDS.get(type(error), "denied" if error.code == quorate.Code.PERMISSION_DENIED else "other"), error)


if __name__ == "__main__":
    main()
