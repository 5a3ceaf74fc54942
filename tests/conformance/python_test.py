#!/usr/bin/env python3
"""Tests what only the Python library has, such as its client for asyncio, and that the libraries carry the project's version."""
import asyncio
import concurrent.futures
import contextlib
import itertools
import math
import multiprocessing
import pickle
import queue
import re
import signal
import subprocess
import sys
import threading
import unittest.mock

from faulty_proxy import FaultyProxy
from harness.cluster import PATIENCE_SECONDS, ROOT, run, wait_for
from harness.consul.servers import Quorate
from harness.secure_cluster import SecureCluster
from harness.spaces import SpacesCluster, b64

sys.path.insert(0, str(ROOT / "clients/python/src"))
import quorate  # noqa: E402
import quorate.aio  # noqa: E402


def raises(kind, function):
    try:
        function()
    except kind as error:
        return error
    raise AssertionError(f"no {kind}")


def asyncio_tasks_lock_watch_and_withdraw_when_cancelled():
    def waiters():
        return int(cluster.call("locks/list", {"name": "door"})["locks"][0].get("waiter_count", 0))

    async def scenario(client):
        async def enter(number):
            async with client.lock("door", ttl=3600) as lock:
                await client.put("last", str(number), fence=lock.token)

        async with client.watch("last") as events:
            (timeout,) = await asyncio.gather(asyncio.wait_for(anext(events), 0.01), return_exceptions=True)
            assert isinstance(timeout, TimeoutError)
            async with client.lock("door", ttl=3600):
                tasks = [asyncio.create_task(enter(number)) for number in range(200)]
                await asyncio.to_thread(wait_for, "all waiters", lambda: waiters() == 200)
                assert threading.active_count() < 10
                tasks.pop().cancel()
                await asyncio.to_thread(wait_for, "the withdrawal", lambda: waiters() == 199)
            await asyncio.gather(*tasks)
            assert sorted([int((await anext(events)).value) for _ in tasks]) == list(range(199))
        try:
            async with client.campaign("door", "ann") as lock:
                assert (await client.next_leader("door")).value == "ann"
                cluster.call("locks/break", {"name": "door", "who": "olga", "why": "a test"})
                await lock.lost.wait()
        except quorate.LockLost:
            return await client.transact(lambda draft: draft.get("default", "last"))

    with SpacesCluster(1) as cluster:
        cluster.wait_for_locks()
        client = quorate.aio.Client(cluster.endpoints, timeout=PATIENCE_SECONDS)
        assert asyncio.run(asyncio.wait_for(scenario(client), PATIENCE_SECONDS))


def any_bytes_are_keys_and_misuse_is_refused():
    with SpacesCluster(1) as cluster, quorate.Client(cluster.endpoints, timeout=PATIENCE_SECONDS) as client:
        cluster.wait_for_locks()
        for key in (b"a\xff", b"a\xff\xff\0", b"b", b"\xff"):
            client.put(key, key * 100_000)
        assert [[item.key for item in client.get_prefix(prefix).items] for prefix in (b"a\xff", b"\xff")] == [[b"a\xff", b"a\xff\xff\0"], [b"\xff"]]
        assert len(client.get_prefix("").items) == 4 and client.get(b"b").value == b"b" * 100_000
        raises(TypeError, lambda: client.put("key", 5))
        raises(ValueError, lambda: client.lock("door", ttl=1))
        raises(ValueError, lambda: quorate.Client("no port"))
        raises(ZeroDivisionError, lambda: client.transact(lambda draft: draft.put("default", "never", "") or 1 / 0))
        raises(TypeError, lambda: client.transact(lambda draft: asyncio.sleep(0)))
        assert client.get("never") is None
        error = pickle.loads(pickle.dumps(raises(quorate.Fenced, lambda: client.put("key", "", fence=quorate.Token("door", 1)))))
        assert (error.code, error.may_have_happened) == (quorate.Code.FAILED_PRECONDITION, False)
        writes = (lambda fence: client.put("never", "", fence=fence), lambda fence: client.delete("b", fence=fence),
                  lambda fence: client.compare_and_swap("never", 0, "", fence=fence), lambda fence: client.increment("never", fence=fence),
                  lambda fence: client.delete_prefix("b", fence=fence), lambda fence: client.put("never", "", ttl=3600, fence=fence))
        for write, fence in itertools.product(writes, (0, 7, False, "", b"", "12", [0], [""], [None], quorate.Token("door", 0))):
            raises((TypeError, quorate.QuorateError), lambda: write(fence))
        for ttl in (0, -1, math.inf, math.nan):
            raises(ValueError, lambda: client.put("never", "", ttl=ttl))
        raises(TypeError, lambda: client.increment("never", 1.5))
        raises(ValueError, lambda: client.delete_prefix(b""))
        raises(TypeError, lambda: client.share("orders", partitions=1, run=asyncio.sleep))
        assert client.get("never") is None and client.get("b")
        leases = [cluster.call("lease/timetolive", lease) for lease in cluster.call("lease/leases").get("leases", ())]
        assert not [lease for lease in leases if lease.get("grantedTTL") == "3600"], "a refused put has left its lease"
        lock = client.lock("door", ttl=3600)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(client.lock, "door", ttl=3600)
            wait_for("the waiter", lambda: "waiters" in cluster.call("locks/list")["locks"][0])
            client.close()
        assert "closed" in str(waiter.exception()) and "waiters" not in cluster.call("locks/list")["locks"][0]
        assert lock.lost.wait(PATIENCE_SECONDS) and "closed" in str(raises(quorate.QuorateError, lambda: client.get("key")))


def calls_on_an_open_connection_do_not_wait_for_the_librarys_loop():
    @contextlib.contextmanager
    def loop_is_blocked():
        has_begun, may_end = threading.Event(), threading.Event()
        quorate._loop.call_soon(lambda: (has_begun.set(), may_end.wait(2 * PATIENCE_SECONDS)))
        has_begun.wait()
        try:
            with unittest.mock.patch.object(quorate._inline, "INLINE_SECONDS", PATIENCE_SECONDS):  # On a busy machine, any call may be slow.
                yield
        finally:
            may_end.set()

    def call():
        client.blocking.put("k", "1")
        return client.blocking.increment("k"), asyncio.run(client.increment("k")), client.blocking.get("k").value

    with SecureCluster(1) as cluster:
        client = quorate.aio.Client(profile=cluster.create_profile("all", "--prefix", "k"), timeout=PATIENCE_SECONDS)
        with client.blocking, concurrent.futures.ThreadPoolExecutor(48) as pool:
            client.blocking.get("k")
            with loop_is_blocked():
                assert pool.submit(call).result(PATIENCE_SECONDS) == (2, 3, b"3")

            # More threads than idle connections, and messages that take many writes and reads.
            def write_and_read(number):
                value = bytes([number]) * (1_000_000 if number % 16 == 0 else number)
                client.blocking.put(f"k/{number}", value)
                return client.blocking.get(f"k/{number}").value == value
            assert all(pool.map(write_and_read, range(200)))


def a_call_that_waits_on_the_callers_thread_can_be_ended_in_each_way():
    def interrupt(client):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    def blocking(client):
        return client.blocking.increment("lost")

    def in_task(client):
        return asyncio.run(client.increment("lost"))

    # Each case has the client's timeout, what happens once the reply is lost, and the caller's error.
    cases = [(3600, interrupt, KeyboardInterrupt), (3600, lambda client: network.cut(), quorate.OutcomeUnknown),
             (3600, lambda client: client.close(), quorate.OutcomeUnknown), (1, lambda client: None, quorate.OutcomeUnknown)]
    signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job ignores it.
    with SpacesCluster(1) as cluster, contextlib.closing(FaultyProxy(cluster.endpoints)) as network, concurrent.futures.ThreadPoolExecutor() as pool:
        for count, (call, (timeout, end, error)) in enumerate(itertools.product((blocking, in_task), cases), 1):
            client = quorate.aio.Client(network.address, timeout=PATIENCE_SECONDS)
            client.blocking.put("other", "value")
            cluster_access = client.blocking._core().cluster
            network.lose("reply", "lost")
            ending = pool.submit(lambda: (network.wait(), wait_for("the write", lambda: cluster.get(None, "lost") == str(count)), end(client)))
            with unittest.mock.patch.object(cluster_access, "timeout", timeout):
                raises(error, lambda: call(client))
            ending.result()
            assert cluster_access.is_closed or client.blocking.get("other").value == b"value"
            client.close()
        assert cluster.get(None, "lost") == str(count), "a write was repeated"


def the_basics_work_with_asyncio():
    async def scenario(client):
        assert sorted(await asyncio.gather(*(client.increment("count") for _ in range(50)))) == list(range(1, 51))
        await client.put("brief", "", ttl=3599.5)
        lease = cluster.call("kv/range", {"key": b64("brief")})["kvs"][0]["lease"]
        assert cluster.call("lease/timetolive", {"ID": lease})["grantedTTL"] == "3600"

        keys = [b"k/%d" % number for number in range(5)]
        revision = max([await client.put(key, "") for key in keys])
        scan = client.scan("k/")
        found = [await anext(scan) for _ in range(2)]
        assert await client.delete_prefix("k/") == len(keys)

        next_page = asyncio.create_task(anext(scan))
        await asyncio.sleep(0)
        next_page.cancel()
        await asyncio.wait([next_page])
        assert [item.key for item in found + [item async for item in scan]] == keys and scan.revision == revision

    with SpacesCluster(1) as cluster, unittest.mock.patch.object(quorate._scan, "PAGE_KEYS", 2):
        asyncio.run(asyncio.wait_for(scenario(quorate.aio.Client(cluster.endpoints, timeout=PATIENCE_SECONDS)), PATIENCE_SECONDS))


def threads_and_tasks_share_partitions():
    def work(partition, token):
        threads.put(token)
        token.stop.wait()

    async def scenario(client):
        async def run_task(partition, token):
            try:
                await tasks.put((partition, await client.holds(token)))
                await asyncio.Event().wait()
            finally:
                await tasks.put((token.stop.is_set(), await client.holds(token)))

        tasks = asyncio.Queue()
        async with client.share("orders", partitions=4, run=run_task, ttl=3600) as worker:
            assert sorted([await tasks.get() for _ in range(4)]) == [(partition, True) for partition in range(4)]
            assert "partitions" in str(raises(quorate.QuorateError, lambda: client.blocking.share("orders", partitions=5, run=work)))

            with client.blocking.share("orders", partitions=4, run=work, ttl=3600) as other:
                assert [await tasks.get() for _ in range(2)] == [(True, True)] * 2
                tokens = [await asyncio.to_thread(threads.get, timeout=PATIENCE_SECONDS) for _ in range(2)]
                assert sorted(worker.partitions() + other.partitions()) == [0, 1, 2, 3]
            for token in tokens:
                assert token.stop.is_set() and not await client.holds(token)
                assert {token, pickle.loads(pickle.dumps(token))} == {quorate.Token("orders", token.number)}
            assert [(await tasks.get())[1] for _ in range(2)] == [True] * 2
        assert [tasks.get_nowait() for _ in range(4)] == [(True, True)] * 4
        assert "holders" not in cluster.call("locks/list", {"name": "orders"})["locks"][0]

    threads = queue.Queue()
    with SpacesCluster(1) as cluster:
        cluster.wait_for_locks()
        asyncio.run(asyncio.wait_for(scenario(quorate.aio.Client(cluster.endpoints, timeout=PATIENCE_SECONDS)), PATIENCE_SECONDS))


def no_block_and_no_forked_child_runs_on_a_lock_that_it_does_not_hold():
    def child():
        assert lock.state is quorate.LockState.LOST and not mutex.acquire(blocking=False)
        raises(quorate.LockLost, lock.release)
        raises(RuntimeError, mutex.release)
        raises(quorate.QuorateError, lambda: next(watch))
        with client.lock("own") as own:
            client.put("key", "child", fence=own.token)
        for inherited in (watch, registration, client):
            inherited.close()

    with SpacesCluster(1) as cluster, quorate.Client(cluster.endpoints, timeout=PATIENCE_SECONDS) as client:
        cluster.wait_for_locks()
        lock, mutex, watch = client.lock("door", ttl=3600), client.mutex("gate", ttl=3600, reentrant=True), client.watch("key")
        with lock, mutex, client.register("parent", ttl=3600) as registration:
            raises(RuntimeError, lock.__enter__)
            process = multiprocessing.get_context("fork").Process(target=child)
            process.start()
            process.join(PATIENCE_SECONDS)
            assert process.exitcode == 0 and next(watch).value == b"child"
            assert client.holds(lock.token) and client.holds(mutex.token) and client.get("parent")
        raises(RuntimeError, lock.__enter__)
        released, broken = client.lock("door"), client.lock("window")
        released.release()
        raises(RuntimeError, released.__enter__)
        cluster.call("locks/break", {"name": "window", "why": "a test"})
        assert broken.lost.wait(PATIENCE_SECONDS) and raises(quorate.LockLost, broken.__enter__)
        raises(TypeError, lambda: mutex(asyncio.sleep))


def a_block_may_end_on_another_thread_or_at_exit():
    def hold(mutex):
        with mutex as lock:
            yield lock.token

    with SpacesCluster(1) as cluster, quorate.Client(cluster.endpoints, timeout=PATIENCE_SECONDS) as client:
        cluster.wait_for_locks()
        for run_elsewhere in (lambda close: threading.Thread(target=close).start(), quorate._loop.call_soon):  # As the garbage collector may.
            block = hold(client.mutex("gate", ttl=3600))
            token = next(block)
            run_elsewhere(block.close)
            wait_for("the release", lambda: not client.holds(token))
        program = f"import quorate\ndef hold():\n with quorate.Client({cluster.endpoints!r}) as client: yield\nblock = hold()\nnext(block)"
        subprocess.run([sys.executable, "-Bc", program], cwd=ROOT / "clients/python/src", check=True, timeout=PATIENCE_SECONDS)


def recipes_run_as_tasks_with_asyncio():
    async def scenario(client):
        async def work(turn):
            asyncio.current_task().cancel()  # A cancellation that the function has handled must not hide the next one.
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0)
            try:
                await turns.put(turn.token)
                await asyncio.Event().wait()
            finally:
                await turns.put(await client.holds(turn.token))

        turns, changes, mutex = asyncio.Queue(), asyncio.Queue(), client.mutex("gate", ttl=3600, reentrant=True)
        async with client.group("workers/", on_change=changes.put_nowait) as group, client.register("workers/ann", "1", ttl=3600):
            assert (await changes.get()).value == b"1" and group.members() == {"ann": b"1"}
        assert await asyncio.wait_for(mutex.acquire(), PATIENCE_SECONDS)
        async with mutex as lock:
            assert not await client.mutex("gate").acquire(timeout=0)
        await asyncio.shield(mutex.release())
        assert not await client.holds(lock.token)

        job = asyncio.create_task(client.once_per("job", 3600, work, ttl=3600))
        token = await turns.get()
        job.cancel()
        await asyncio.wait([job])
        assert await turns.get() is True and not await client.holds(token)

        leading = asyncio.create_task(client.lead("door", "ann", work, ttl=3600))
        assert await turns.get() == (await anext(client.observe("door"))).token
        cluster.call("locks/break", {"name": "door", "why": "a test"})
        assert await turns.get() is False and await client.holds(await turns.get())
        await client.aclose()
        await leading
        assert turns.get_nowait() is True and "locks" not in cluster.call("locks/list")

    with SpacesCluster(1) as cluster:
        cluster.wait_for_locks()
        asyncio.run(asyncio.wait_for(scenario(quorate.aio.Client(cluster.endpoints, timeout=PATIENCE_SECONDS)), PATIENCE_SECONDS))


def services_work_with_asyncio_and_a_busy_listener_skips_to_the_newest_list():
    async def scenario(client):
        lists = asyncio.Queue()
        raises(TypeError, lambda: client.follow_service("web", on_change=lists.put))
        raises(TypeError, lambda: client.register_service("web", 80, tags="blue"))
        async with client.follow_service("web", tag="blue", on_change=lists.put_nowait) as follower:
            assert await lists.get() == []
            async with client.register_service("web", 80, address="10.0.0.7", tags=["blue"], meta={"zone": "a"}) as registration:
                assert await lists.get() == follower.instances() == [quorate.Instance(registration.id, "10.0.0.7", 80, ("blue",), {"zone": "a"})]
                assert registration.state is follower.state is quorate.RecipeState.WORKING
            assert await lists.get() == [] and registration.state is quorate.RecipeState.ENDED

            for count in (1, 2, 3):  # These calls block the loop, so the listener cannot run.
                client.blocking.register_service("web", count, tags=["blue"])
                wait_for("the follower", lambda: len(follower.instances()) == count)
            assert len(await lists.get()) == 3 and lists.empty()
        await client.aclose()

    with Quorate(1) as cluster:
        server = cluster.members[0]
        raises(ValueError, lambda: quorate.Client(cluster.endpoints, consul_endpoints=server.address, consul_token="a\r\nb"))
        client = quorate.aio.Client(cluster.endpoints, consul_endpoints=[server.address], timeout=PATIENCE_SECONDS)
        asyncio.run(asyncio.wait_for(scenario(client), PATIENCE_SECONDS))
        assert server.get("catalog/service/web").good == []


def a_forked_child_has_instances_of_its_own():
    def child():
        assert registration.state is follower.state is quorate.RecipeState.ENDED
        raises(quorate.QuorateError, follower.instances)
        client.register_service("web", 81)
        assert sorted(instance.port for instance in client.follow_service("web").instances()) == [80, 81]
        for inherited in (registration, follower, client):
            inherited.close()

    with Quorate(1) as cluster, quorate.Client(cluster.endpoints, consul_endpoints=cluster.members[0].address, timeout=PATIENCE_SECONDS) as client:
        registration, follower = client.register_service("web", 80, ttl=3600), client.follow_service("web")
        process = multiprocessing.get_context("fork").Process(target=child)
        process.start()
        process.join(PATIENCE_SECONDS)
        assert process.exitcode == 0
        assert [entry["ServiceID"] for entry in cluster.members[0].get("catalog/service/web").good] == [registration.id]
        registration.close()
        wait_for("the parent's follower", lambda: follower.instances() == [])


def the_libraries_and_the_chart_carry_the_version_of_the_project():
    version = re.search(r"project\(quorate VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    for file, text in (("clients/python/pyproject.toml", f'version = "{version}"'), ("clients/java/pom.xml", f"<version>{version}</version>"),
                       ("clients/java/spring/pom.xml", f"<version>{version}</version>"),
                       ("clients/java/README.md", f"<version>{version}</version>"), ("clients/java/README.md", f"-{version}.jar"),
                       ("deploy/helm/Chart.yaml", f"version: {version}\nappVersion: {version}\n")):
        assert text in (ROOT / file).read_text(), f"{file} lacks {text}"


if __name__ == "__main__":
    run([asyncio_tasks_lock_watch_and_withdraw_when_cancelled, any_bytes_are_keys_and_misuse_is_refused,
         no_block_and_no_forked_child_runs_on_a_lock_that_it_does_not_hold, recipes_run_as_tasks_with_asyncio,
         a_block_may_end_on_another_thread_or_at_exit, services_work_with_asyncio_and_a_busy_listener_skips_to_the_newest_list,
         calls_on_an_open_connection_do_not_wait_for_the_librarys_loop, a_call_that_waits_on_the_callers_thread_can_be_ended_in_each_way,
         the_basics_work_with_asyncio, threads_and_tasks_share_partitions,
         a_forked_child_has_instances_of_its_own, the_libraries_and_the_chart_carry_the_version_of_the_project])
