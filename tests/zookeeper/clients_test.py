#!/usr/bin/python3
"""Runs unmodified ZooKeeper clients from Debian against one node and against three nodes, while nodes are killed and restarted."""
import contextlib
import functools
import logging
import pathlib
import subprocess
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.recipe.cache import TreeCache
from kazoo.security import CREATOR_ALL_ACL

from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.daemons import running
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import JAR, JAVA, ensemble, raises, run, same
from programs import clickhouse, patroni, zk_cli

HERE = pathlib.Path(__file__).resolve().parent
SETTINGS = {"tickTime": 500, "maxSessionTimeout": 60_000, "extendedTypesEnabled": True, "enforceQuota": True}


def on_one_and_three(test):
    @functools.wraps(test)
    def both():
        for size in (1, 3):
            with ensemble(size, SETTINGS) as servers:
                test(servers)
    return both


def kill_and_restart(servers, member):
    member.kill()
    if servers.size > 1:
        servers.leader()
    member.start()
    servers.wait_healthy()


def call(servers, request):
    client = servers.connect()
    reply = client.current(request)
    client.close()
    return reply


def restart_each_member(servers, progress):
    """Kills and restarts each member, the leader first, so that every client must reconnect. progress() must grow before and after each."""
    for member in (None, *servers.leader_first()):
        if member:
            kill_and_restart(servers, member)
        before = progress()
        wait_for("the client to go on", lambda: progress() > before + 5)


def check_counter_client(servers, command):
    def count():
        assert process.poll() is None, "the client has ended"
        return call(servers, zk.exists("/count")).value.version

    call(servers, zk.create("/count"))
    with running([*command, servers.hosts], servers.directory / "counter.log") as process:
        restart_each_member(servers, count)
        same(call(servers, zk.get_data("/mine")).error, zk.Error.NO_AUTH)
        call(servers, zk.create("/done"))
        same(process.wait(PATIENCE_SECONDS), 0)
    wait_for("its ephemeral to go", lambda: call(servers, zk.exists("/mine")).error == zk.Error.NO_NODE)


@on_one_and_three
def c_client_keeps_working_while_nodes_restart(servers):
    subprocess.run(["gcc", "-o", servers.directory / "counter", HERE / "counter.c", "-l:libzookeeper_mt.so.2"], check=True)
    check_counter_client(servers, [servers.directory / "counter"])


@on_one_and_three
def java_client_keeps_working_while_nodes_restart(servers):
    check_counter_client(servers, [*JAVA, "-ea", "-cp", JAR, HERE / "Counter.java"])


@on_one_and_three
def zk_cli_works_across_a_leader_restart(servers):
    with zk_cli(servers) as enter:
        enter("create /a first", "Created /a")
        enter("create -s -e /a/n", "Created /a/n0000000000")
        enter("create -c /box", "Created /box")
        enter("create -t 3600000 /box/ttl", "Created /box/ttl")
        enter("get -s -w /a", "first", "numChildren = 1")
        enter("set -v 0 /a second", "NodeDataChanged path:/a")
        enter("set -v 0 /a third", "version No is not valid")
        enter("delete /a", "Node not empty")
        enter("ls -R /", "/box/ttl", "/zookeeper/quota")
        enter("setquota -N 2 /box")
        enter("listquota /box", "countHardLimit=2", "count=2,bytes=0")
        enter(f"setAcl /a digest:{zk.digest('ann:1')}:cdrwa")
        enter("get /a", "Insufficient permission")
        enter("addauth digest ann:1")
        enter("whoami", "digest: ann")
        enter("addWatch /box")
        kill_and_restart(servers, servers.leader())
        wait_for("the shell to be back", lambda: "Sync is OK" in enter("sync /"))
        enter("get /a", "second")
        enter("getEphemerals", "[/a/n0000000000]")
        enter("create /box/more", "Quota has exceeded")
        enter("delquota /box")
        enter("deleteall /box", "NodeDeleted path:/box/ttl")
    same(call(servers, zk.exists("/a/n0000000000")).error, zk.Error.NO_NODE)


@contextlib.contextmanager
def kazoo(servers, root=""):
    retry = {"max_tries": -1, "delay": 0.05, "max_delay": 0.2}
    client = KazooClient(servers.hosts + root, timeout=60, connection_retry=retry, command_retry={**retry, "deadline": PATIENCE_SECONDS})
    client.start(PATIENCE_SECONDS)
    try:
        yield client
    finally:
        client.stop()
        client.close()


def in_background(function, *arguments):
    """Calls `function` on a new thread. Returns a function that waits for the call and returns its result."""
    returned = []
    threading.Thread(target=lambda: returned.append(function(*arguments)), daemon=True).start()
    return lambda: wait_for(f"{function.__name__} to return", lambda: returned)[0]


# Each generator below starts a Kazoo recipe, yields while the members are killed, and then finishes the recipe.

def election(ann, bob):
    resign, leaders = threading.Event(), []
    in_background(ann.Election("/election", "ann").run, lambda: (leaders.append("ann"), resign.wait()))
    wait_for("ann to lead", lambda: leaders)
    has_led = in_background(bob.Election("/election", "bob").run, leaders.append, "bob")
    wait_for("bob to stand", lambda: ann.Election("/election").contenders() == ["ann", "bob"])
    yield
    same(leaders, ["ann"])
    resign.set()
    has_led()
    same(leaders, ["ann", "bob"])


def shared_locks(ann, bob):
    held = [lock for client in (ann, bob) for lock in (client.ReadLock("/shared"), client.Semaphore("/two", max_leases=2))]
    assert all(lock.acquire(timeout=PATIENCE_SECONDS) for lock in held)
    yield
    wanted = [bob.WriteLock("/shared"), bob.Semaphore("/two", max_leases=2)]
    assert not any(lock.acquire(blocking=False) for lock in wanted)
    assert all(lock.release() for lock in held) and all(lock.acquire(timeout=PATIENCE_SECONDS) for lock in wanted)


def queue_party_and_counter(ann, bob):
    ann.LockingQueue("/queue").put_all([b"2", b"3"])
    ann.LockingQueue("/queue").put(b"1", priority=1)
    ann.Party("/party", "ann").join()
    counter = ann.Counter("/counter")
    counter += 5
    yield
    queue = bob.LockingQueue("/queue")
    same([(queue.get(PATIENCE_SECONDS), queue.consume()) for _ in range(3)], [(b"1", True), (b"2", True), (b"3", True)])
    same((list(bob.Party("/party")), (bob.Counter("/counter") - 2).value), (["ann"], 3))


def barriers(ann, bob):
    ann.Barrier("/barrier").create()
    yield
    assert not bob.Barrier("/barrier").wait(0)
    passed = in_background(bob.Barrier("/barrier").wait)
    assert ann.Barrier("/barrier").remove() and passed()
    both = [client.DoubleBarrier("/double", 2) for client in (ann, bob)]
    for entered in [in_background(barrier.enter) for barrier in both]:
        entered()
    assert all(barrier.participating for barrier in both)


def watchers(ann, bob):
    bob.create("/tree")
    seen, cache = {}, TreeCache(bob, "/tree")
    bob.DataWatch("/tree/a/b", lambda data, _: seen.update(data=data))
    bob.ChildrenWatch("/tree", lambda names: seen.update(names=names))
    cache.start()
    yield
    ann.create("/tree/a/b", b"x", makepath=True)
    wait_for("the watchers to see it", lambda: seen == {"data": b"x", "names": ["a"]} and cache.get_data("/tree/a/b"))
    cache.close()


def login(ann, bob):
    ann.add_auth("digest", "ann:1")
    ann.create("/secret", b"x", CREATOR_ALL_ACL)
    yield
    same(ann.get("/secret")[0], b"x")
    with raises(NoAuthError):
        bob.get("/secret")


@on_one_and_three
def kazoo_recipes_survive_node_restarts(servers):
    def contend(client):
        while not enough.is_set():
            with client.Lock("/lock"):
                turns.append(client)
                time.sleep(0.01)
                turns.append(client)

    call(servers, zk.create("/root"))
    with kazoo(servers, "/root") as ann, kazoo(servers, "/root") as bob:
        sessions, turns, enough = [ann.client_id, bob.client_id], [], threading.Event()
        recipes = [recipe(ann, bob) for recipe in (election, shared_locks, queue_party_and_counter, barriers, watchers, login)]
        for recipe in recipes:
            next(recipe)
        contenders = [in_background(contend, client) for client in (ann, bob)]
        restart_each_member(servers, lambda: min(turns.count(ann), turns.count(bob)))
        enough.set()
        for ended in contenders:
            ended()
        assert turns[::2] == turns[1::2], "two held the lock"
        for recipe in recipes:
            next(recipe, None)
        same([ann.client_id, bob.client_id], sessions)


@on_one_and_three
def clickhouse_replicates_a_table(servers):
    def retry(replica, query):
        wait_for(query, lambda: replica(query) == "")

    def insert(blocks):
        """Inserts each block into both replicas, which deduplicate it through ZooKeeper."""
        for block in blocks:
            for replica in (first, second) if block % 2 else (second, first):
                retry(replica, f"INSERT INTO t SELECT number + {block * 100} FROM numbers(100)")

    def both_answer(query, expected):
        wait_for(f"{expected} for {query}", lambda: first(query) == second(query) == expected)

    with clickhouse(servers, "first") as first, clickhouse(servers, "second") as second:
        for replica in (first, second):
            replica("CREATE TABLE t (n UInt64) ENGINE = ReplicatedMergeTree('/tables/t', '{replica}') ORDER BY n")
        insert(range(5))
        inserted = in_background(insert, range(5, 20))
        kill_and_restart(servers, servers.leader())
        inserted()
        insert(range(20, 25))
        both_answer("SELECT count(), sum(n) FROM t", f"2500\t{sum(range(2500))}")
        retry(first, "ALTER TABLE t DELETE WHERE n >= 1000")
        both_answer("SELECT count() FROM t", "1000")
        for replica in (first, second):
            replica("DROP TABLE t")
        same(call(servers, zk.get_children("/tables")).value, [])


@on_one_and_three
def patroni_keeps_its_primary_and_then_fails_over(servers):
    def primary():
        return call(servers, zk.get_data("/service/shop/leader")).value

    with contextlib.ExitStack() as first_stack:
        first = first_stack.enter_context(patroni(servers, "first"))
        elected = wait_for("a primary", primary)
        with patroni(servers, "second") as second:
            kill_and_restart(servers, servers.leader())
            first("CREATE TABLE t AS SELECT 7")
            wait_for("the copy", lambda: second("TABLE t") == "7")
            same(primary(), elected)
            first_stack.close()
            wait_for("the second to take writes", lambda: second("INSERT INTO t VALUES (8)") == "")
            same((elected[0], primary()[0]), (b"first", b"second"))


if __name__ == "__main__":
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    run([zk_cli_works_across_a_leader_restart, c_client_keeps_working_while_nodes_restart, kazoo_recipes_survive_node_restarts],
        slow=[java_client_keeps_working_while_nodes_restart, clickhouse_replicates_a_table, patroni_keeps_its_primary_and_then_fails_over])
