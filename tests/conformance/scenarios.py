"""Runs a scenario for all libraries at once, in one thread each, on names that start with the language."""
import atexit
import concurrent.futures
import contextlib
import functools
import itertools
import os
import threading

from drivers import LANGUAGES, Driver, Refused, command_of
from faulty_proxy import FaultyProxy
from harness import databases
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.spaces import SpacesCluster, b64

HOUR = 3600  # A lock with this TTL is not renewed during a test, and does not expire.
BALANCE = 100
STOCK_SERVERS = {"mariadb": databases.MariaDb, "mysql": databases.MySql, "mysql-without-gtids": databases.MySqlWithoutGtids}
GATEWAY_LANGUAGES = [language for language in LANGUAGES if language != "cpp"]  # That library has no recipes, and uses gRPC.
ROWS = itertools.count(1)
RESOURCES = contextlib.ExitStack()
atexit.register(RESOURCES.close)


def create_spaces(cluster):
    cluster.wait_for_locks()
    for space in ("eu", "us"):
        cluster.create(space)
        for member in cluster.members:
            wait_for("its first leader", lambda: cluster.call("locks/acquire", {"name": "ready", "mode": "SHARED", "ttl_ms": 1000}, space, member))


@functools.cache
def shared():
    """Returns a cluster with the spaces eu and us, which recovers the branches in its databases `orders` and `stock`."""
    cluster = RESOURCES.enter_context(SpacesCluster(3, start=False))
    cluster.directory.chmod(0o755)
    for name, kind in (("orders", databases.Postgres), ("stock", STOCK_SERVERS[os.environ.get("QUORATE_STOCK", "mariadb")])):
        setattr(cluster, name, kind(cluster.directory))
        RESOURCES.callback(getattr(cluster, name).kill)
    cluster.stock.query("CREATE TABLE notes (id INT) ENGINE = MyISAM")
    (cluster.directory / "databases.toml").write_text(cluster.orders.table() + "\n" + cluster.stock.table())
    # On a busy machine, a needless election would make the outcome of a write unknown. A killed leader is still noticed at once.
    cluster.flags = ["--election-timeout", "3s", "--databases", str(cluster.directory / "databases.toml")]
    for member in cluster.members:
        member.start()
    cluster.wait_healthy()
    create_spaces(cluster)
    return cluster


@functools.cache
def without_databases():
    """Returns a cluster with the spaces eu and us. The space us has users."""
    cluster = RESOURCES.enter_context(SpacesCluster(3, flags=["--election-timeout", "3s"]))
    create_spaces(cluster)
    enable_auth(cluster, "us")
    return cluster


def enable_auth(cluster, space):
    """Adds root, and the user ann, who may use the keys below ann/."""
    permission = {"permType": "READWRITE", "key": b64("ann/"), "range_end": b64("ann0")}
    for path, body in (("user/add", {"name": "root", "password": "r"}), ("role/add", {"name": "root"}),
                       ("user/grant", {"user": "root", "role": "root"}), ("user/add", {"name": "ann", "password": "secret"}),
                       ("role/add", {"name": "ann"}), ("role/grant", {"name": "ann", "perm": permission}),
                       ("user/grant", {"user": "ann", "role": "ann"}), ("enable", {})):
        cluster.call("auth/" + path, body, space)


class Library:
    """One library's run of one scenario."""

    def __init__(self, language, name, cluster, meeting):
        self.language, self.name, self.cluster, self.meeting = language, name, cluster, meeting
        self.resources = contextlib.ExitStack()

    def start(self, *endpoints, **settings):
        driver = Driver(command_of(self.language), ",".join(endpoints) or self.cluster.endpoints, **settings)
        self.resources.callback(driver.kill)
        return driver

    def proxy(self, *targets):
        return self.resources.enter_context(contextlib.closing(FaultyProxy(*(targets or [self.cluster.members[0].etcd]))))

    def once_for_all(self, action):
        """Waits until every library has come this far, runs `action` once, and then continues."""
        if self.meeting.wait() == 0:
            action()
        self.meeting.wait()

    def tickets(self, kind):
        found = wait_for("the lock", lambda: self.cluster.call("locks/list", {"name": self.name}))
        return [ticket for lock in found.get("locks", ()) for ticket in lock.get(kind, ())]

    def wait_for_waiters(self, count):
        wait_for(f"{count} waiters", lambda: len(self.tickets("waiters")) == count)

    def value(self, key, space=None):
        return self.cluster.get(space, key)

    def lock_briefly(self, driver, ttl):
        """On a busy machine, a short TTL can end before the lock is granted."""
        def attempt():
            with contextlib.suppress(Refused):
                return int(driver("lock", self.name, "exclusive", ttl, -1))
        return wait_for("the lock", attempt)

    def connect(self, *endpoints, orders=None, stock=None, **settings):
        driver = self.start(*endpoints, **settings)
        driver("connect", (orders or self.cluster.orders).port, (stock or self.cluster.stock).port)
        return driver

    def new_row(self):
        row = next(ROWS)
        for database in (self.cluster.orders, self.cluster.stock):
            database.query(f"INSERT INTO account VALUES ({row}, {BALANCE})")
        return row

    def moved(self, row):
        """Returns the amount that has left `orders` and reached `stock`. It waits for the row locks of unfinished branches."""
        orders, stock = (int(wait_for("the row", lambda: database.query(f"SELECT amount FROM account WHERE id = {row} FOR UPDATE"))[0])
                         for database in (self.cluster.orders, self.cluster.stock))
        assert BALANCE - orders == stock - BALANCE, f"the transaction was applied in part: {orders} and {stock}"
        return stock - BALANCE


# Each step is (who receives a request, its text, whether the request or the reply is lost, whether the transaction must commit).
DECISION_STEPS = [("store", "", "request", False), ("store", "", "reply", True)]
DATABASE_STEPS = [(target, text, lost, commits)
                  for target, text, commits in (("stock", "XA START", False), ("orders", "PREPARE TRANSACTION", False),
                                                ("stock", "XA PREPARE", False), ("orders", "COMMIT PREPARED", True), ("stock", "XA COMMIT", True))
                  for lost in ("request", "reply")]


def kill_during_commit(library, steps, start_sale=None, **settings):
    """`start_sale` gets the proxies, a row and a key, and returns a process that moves 1 and writes it to the key. By default, it is a driver."""
    def start_driver(proxies, row, key):
        client = library.connect(proxies["store"].address, orders=proxies["orders"], stock=proxies["stock"], timeout_ms=10_000, **settings)
        client.send("sell", "-", row, 1, key, "-", "commit")
        return client

    cluster, sales = library.cluster, []
    proxies = {"store": library.proxy(), **{name: library.proxy(f"127.0.0.1:{getattr(cluster, name).port}") for name in ("orders", "stock")}}
    for target, text, lost, commits in steps:
        row = library.new_row()
        key = f"{library.name}/{row}"
        proxies[target].lose(lost, text or key)
        program = (start_sale or start_driver)(proxies, row, key)
        proxies[target].wait()
        if commits:
            wait_for("the decision", lambda: library.value(key))
        program.kill()
        sales.append((row, key, commits))

    library.once_for_all(lambda: wait_for("recovery", lambda: not cluster.orders.prepared() and not cluster.stock.prepared()))
    assert [(library.moved(row), library.value(key)) for row, key, _ in sales] == [(1, "1") if commits else (0, None) for _, _, commits in sales]


def for_each_library(scenario, cluster, languages=LANGUAGES):
    meeting = threading.Barrier(len(languages), timeout=4 * PATIENCE_SECONDS)

    def run_one(language):
        # The name needs escaping in headers and in JSON.
        library = Library(language, f'{language}/{scenario.__name__}/ä,="%+', cluster, meeting)
        try:
            with library.resources:
                scenario(library)
        except BaseException as error:
            meeting.abort()
            error.args = (language, *error.args)
            raise
    with concurrent.futures.ThreadPoolExecutor(len(languages)) as pool:
        list(pool.map(command_of, languages))
        errors = [error for future in [pool.submit(run_one, language) for language in languages] if (error := future.exception())]
    if errors:
        raise min(errors, key=lambda error: isinstance(error, threading.BrokenBarrierError))


def scenario(function):
    return functools.wraps(function)(lambda: for_each_library(function, shared()))


def gateway_scenario(function):
    return functools.wraps(function)(lambda: for_each_library(function, without_databases(), GATEWAY_LANGUAGES) if GATEWAY_LANGUAGES else None)
