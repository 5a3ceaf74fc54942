"""Drives the Python library. drivers.py describes the commands."""
import asyncio
import concurrent.futures
import contextlib
import os
import pathlib
import signal
import ssl
import sys
import threading
import time

import psycopg
import pymysql

import quorate
import quorate.aio

KINDS = {quorate.OutcomeUnknown: "unknown", quorate.Unavailable: "unavailable", quorate.Fenced: "fenced", quorate.LockBusy: "busy",
         quorate.Deadlock: "deadlock", quorate.LockLost: "lost", quorate.Compacted: "compacted", quorate.TransactionAborted: "aborted",
         quorate.AlreadyCommitted: "committed", quorate.PartialRollback: "partial", quorate.TransactionConflict: "conflict"}


def setting(name):
    return os.environ.get("DRIVER_" + name, "")


def say(*words):
    os.write(1, (" ".join(map(str, words)).replace("\n", " ") + "\n").encode())


def read_credentials():
    return setting("USER"), pathlib.Path(setting("PASSWORD_FILE")).read_text()


def in_parallel(threads, function):
    with concurrent.futures.ThreadPoolExecutor(int(threads)) as pool:
        return list(pool.map(function, range(int(threads))))


def optional(word):
    return "" if word == "-" else word


def describe_item(item):
    return f"{item.key.decode()} {item.value.decode()}" if item else ""


def describe_instances(instances):
    return " ".join(f"{one.id}|{one.address}|{one.port}|{','.join(one.tags)}|{','.join(map('='.join, sorted(one.meta.items())))}"
                    for one in instances)


class Commands:
    def __init__(self):
        tls = ssl.create_default_context(cafile=setting("CA")) if setting("CA") else None
        if setting("CERT"):
            tls.load_cert_chain(setting("CERT"), setting("KEY"))
        self.aio = quorate.aio.Client(setting("ENDPOINTS"), space=setting("SPACE"), user=setting("USER"), password=setting("PASSWORD"), tls=tls,
                                      timeout=int(setting("TIMEOUT_MS")) / 1000, end_recipes_on_refusal=bool(setting("END_ON_REFUSAL")),
                                      credentials=read_credentials if setting("PASSWORD_FILE") else None,
                                      consul_endpoints=setting("CONSUL_ENDPOINTS"), consul_token=setting("CONSUL_TOKEN"))
        self.client, self.locks, self.is_closing = self.aio.blocking, {}, False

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

    def increment(self, key, by, lock):
        return self.client.increment(key, int(by), fence=self.token(lock))

    def put_ttl(self, key, value, ttl, lock):
        return self.client.put(key, value, ttl=int(ttl), fence=self.token(lock))

    def delete_prefix(self, prefix, lock):
        return self.client.delete_prefix(optional(prefix), fence=self.token(lock))

    def scan_begin(self, prefix):
        self.scan = self.client.scan(prefix)
        return describe_item(next(self.scan, None))

    def scan_rest(self):
        items = list(self.scan)
        return f"{len(items)} {describe_item(items[-1] if items else None)}"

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
        self.orders = psycopg.connect(f"host=127.0.0.1 port={postgresql} user=shop dbname=shop sslmode=disable", prepare_threshold=0)
        self.orders.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        self.stock = pymysql.connect(host="127.0.0.1", port=int(mariadb), user="shop", database="shop")

    def sell(self, id, row, amount, key, lock, end):
        databases = {"orders": quorate.PostgreSQL(self.orders), setting("STOCK_NAME") or "stock": quorate.MariaDB(self.stock)}
        with self.client.begin(databases, id=None if id == "-" else id, limit=int(setting("TIMEOUT_MS")) / 1000,
                               recovers_itself=bool(setting("RECOVERS_ITSELF"))) as sale:
            if setting("ROLE"):
                self.orders.execute("SET LOCAL ROLE " + setting("ROLE"))
            assert self.orders.execute("SHOW transaction_isolation").fetchone() == ("repeatable read",)
            with contextlib.suppress(psycopg.errors.CheckViolation):  # The commit must notice this failure.
                self.orders.execute("UPDATE account SET amount = amount - %s WHERE id = %s", (int(amount), int(row)))
            self.stock.cursor().execute("UPDATE account SET amount = amount + %s WHERE id = %s", (int(amount), int(row)))
            sale.expect(key, 0)
            sale.put(key, amount)
            if lock != "-":
                sale.fence(self.token(lock))
            if end.startswith("own-commit"):
                self.orders.execute("COMMIT")
            if end.startswith("stray-commit"):
                with contextlib.suppress(psycopg.ProgrammingError):
                    self.orders.commit()
            if end.startswith("myisam"):
                self.stock.cursor().execute("INSERT INTO notes VALUES (%s)", (int(row),))
            if end.endswith("rollback"):
                sale.rollback()
        return sale.id

    def tx_get(self, key, row):
        self.transaction = self.client.begin({"orders": quorate.PostgreSQL(self.orders)}, limit=int(setting("TIMEOUT_MS")) / 1000)
        self.orders.execute("UPDATE account SET amount = amount + 1 WHERE id = %s", (int(row),))
        value = self.transaction.get(key)
        return "-" if value is None else value.decode()

    def tx_put(self, key, value):
        with self.transaction as transaction:
            transaction.put(key, value)
            return transaction.get(key).decode()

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
        return sum(in_parallel(threads, acquire_repeatedly))

    def close(self):
        self.is_closing = True
        self.client.close()

    def parallel_get(self, key, threads):
        in_parallel(threads, lambda _: self.client.get(key))

    def lock_many(self, prefix, count, ttl):
        for number in range(int(count)):
            self.lock(f"{prefix}{number}", "exclusive", ttl, "-1")
        return threading.active_count()

    def lock_stuck(self, name, ttl):
        lock = self.client.lock(name, ttl=int(ttl), on_change=lambda _: threading.Event().wait())
        threading.Thread(target=lambda: lock.lost.wait() and say("event signalled"), daemon=True).start()

    def lock_cancel(self, name, ttl, ms):
        async def request():
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(int(ms) / 1000), self.aio.lock(name, ttl=int(ttl)):
                    return "granted"
            return "cancelled"
        return asyncio.run(request())

    def mutex(self, name, threads, times):
        mutex = self.client.mutex(name)

        @mutex
        def increment():
            item = self.client.get(name)
            self.client.put(name, str(int(item.value) + 1 if item else 1), fence=mutex.token)
        in_parallel(threads, lambda _: [increment() for _ in range(int(times))])

    def mutex_hold(self, name, ttl, hold_ms):
        mutex = self.client.mutex(name, ttl=int(ttl), max_hold=int(hold_ms) / 1000)
        mutex.acquire()
        mutex.grant.lost.wait()

    def reenter(self, name):
        mutex = self.client.mutex(name, reentrant=True)
        with mutex as lock:
            mutex.acquire()
            mutex.release()
            inside = self.client.holds(lock.token)
        return f"{inside:d} {self.client.holds(lock.token):d}"

    def lead(self, name, value, ttl):
        def work(turn):
            say("event leading", turn.token.number)
            turn.stop.wait()
            if self.is_closing:
                self.client.put(name + "/last", value, fence=turn.token)
            say("event stopped")
        self.last_recipe = self.client.lead(name, value, work, ttl=int(ttl))

    def share(self, name, partitions, ttl, mode):
        def work(partition, token):
            say("event start", partition, token.number)
            try:
                if mode == "failing":
                    raise RuntimeError("on purpose")
                token.stop.wait()
                if mode == "stuck":
                    say("event asked", partition)
                    self.unstuck.wait()
            finally:
                say("event stop", partition, token.number)
        self.unstuck = threading.Event()
        self.last_recipe = self.worker = self.client.share(name, partitions=int(partitions), run=work, ttl=int(ttl))

    def unstick(self):
        self.unstuck.set()

    def partitions(self):
        return " ".join(map(str, self.worker.partitions()))

    def close_share(self):
        self.worker.close()

    def lead_paused(self, name, ttl):
        def work(turn):
            signal.raise_signal(signal.SIGSTOP)  # A signal to the process would let this thread run on for a moment.
            say("event", "stop" if turn.stop.is_set() else "go on")
        self.client.lead(name, "", work, ttl=int(ttl))

    def recipe(self):
        return self.last_recipe.state.value

    def set_value(self, value):
        self.last_recipe.set_value(value)

    def observe(self, name):
        def report():
            for leader in self.client.observe(name):
                say("event leader", leader.value if leader else "-")
        threading.Thread(target=report, daemon=True).start()

    def join(self, prefix, name, value, ttl):
        self.group = self.client.group(prefix)
        self.last_recipe = self.group.join(name, value, ttl=int(ttl))

    def members(self):
        return " ".join(f"{name}={value.decode()}" for name, value in self.group.members().items())

    def cache(self, prefix):
        self.copy = self.client.cache(prefix, on_change=lambda event: say("event change", event.key.decode(), (event.value or b"-").decode()))
        self.last_recipe = self.copy

    def cached(self):
        state, listing = "current" if self.copy.is_current else "stale", self.copy.listing()
        return " ".join([state, str(listing.revision), *(f"{item.key.decode()}={item.value.decode()}" for item in listing.items)])

    def register_service(self, name, port, ttl, address, tags, meta):
        self.last_recipe = self.client.register_service(optional(name), int(port), ttl=int(ttl), address=optional(address),
                                                        tags=tags.split(",") if optional(tags) else (),
                                                        meta=dict([meta.split("=")]) if optional(meta) else None)
        return self.last_recipe.id

    def follow_service(self, name, tag, detail):
        describe = len if detail == "count" else describe_instances
        self.follower = self.client.follow_service(optional(name), tag=optional(tag), on_change=lambda found: say("event instances", describe(found)))
        self.last_recipe = self.follower

    def instances(self):
        return describe_instances(self.follower.instances())

    def close_service(self):
        self.last_recipe.close()

    def once_per(self, name, period_ms, ttl, length, offset_ms=0, repeats="once"):
        def work(turn):
            say("event run", round(turn.period_start * 1000), turn.token.number)
            if length == "endless":
                turn.stop.wait()
            if length == "failing":
                raise RuntimeError("on purpose")
        self.last_recipe = self.client.once_per(name, int(period_ms) / 1000, work, ttl=int(ttl), offset=int(offset_ms) / 1000,
                                                repeat_interrupted=repeats == "repeat")


def main():
    commands = Commands()
    for line in sys.stdin.buffer:
        name, *arguments = line.decode().split()
        try:
            result = getattr(commands, name.replace("-", "_"))(*arguments)
            say("ok", "" if result is None else result)
        except quorate.QuorateError as error:
            say("error", KINDS.get(type(error), "denied" if error.code == quorate.Code.PERMISSION_DENIED else "other"), error)
        except ValueError as error:
            say("error other", error)


if __name__ == "__main__":
    main()
