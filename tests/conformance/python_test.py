#!/usr/bin/env python3
"""Tests what only the Python library has, such as its asyncio wrapper, and that the libraries carry the project's version."""
import asyncio
import concurrent.futures
import os
import pickle
import re
import sys

from harness.cluster import PATIENCE_SECONDS, ROOT, run, wait_for
from harness.spaces import SpacesCluster

sys.path.insert(0, str(ROOT / "clients/python/src"))
import quorate  # noqa: E402
import quorate.aio  # noqa: E402


def raises(kind, function):
    try:
        function()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def asyncio_tasks_lock_watch_and_withdraw_when_cancelled():
    def waiters():
        return int(cluster.call("locks/list", {"name": "door"})["locks"][0].get("waiter_count", 0))

    async def scenario(client):
        async def enter(number):
            async with client.lock("door", ttl=3600) as lock:
                await client.put("last", str(number), fence=lock.token)

        async with client.watch("last") as events:
            async with client.lock("door", ttl=3600):
                tasks = [asyncio.create_task(enter(number)) for number in range(40)]  # More than asyncio's default executor has threads.
                await asyncio.to_thread(wait_for, "all waiters", lambda: waiters() == 40)
                tasks.pop().cancel()
                await asyncio.to_thread(wait_for, "the withdrawal", lambda: waiters() == 39)
            await asyncio.gather(*tasks)
            assert sorted([int((await anext(events)).value) for _ in tasks]) == list(range(39))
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
        if (child := os.fork()) == 0:
            os._exit("forked" not in str(raises(quorate.QuorateError, lambda: client.get("key"))))
        assert os.waitpid(child, 0)[1] == 0
        lock = client.lock("door", ttl=3600)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(client.lock, "door", ttl=3600)
            wait_for("the waiter", lambda: "waiters" in cluster.call("locks/list")["locks"][0])
            client.close()
        assert "closed" in str(waiter.exception()) and "waiters" not in cluster.call("locks/list")["locks"][0]
        assert lock.lost.wait(PATIENCE_SECONDS) and "closed" in str(raises(quorate.QuorateError, lambda: client.get("key")))


def the_libraries_and_the_chart_carry_the_version_of_the_project():
    version = re.search(r"project\(quorate VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    for file, text in (("clients/python/pyproject.toml", f'version = "{version}"'), ("clients/java/pom.xml", f"<version>{version}</version>"),
                       ("clients/java/README.md", f"<version>{version}</version>"), ("clients/java/README.md", f"-{version}.jar"),
                       ("deploy/helm/Chart.yaml", f"version: {version}\nappVersion: {version}\n")):
        assert text in (ROOT / file).read_text(), f"{file} lacks {text}"


if __name__ == "__main__":
    run([asyncio_tasks_lock_watch_and_withdraw_when_cancelled, any_bytes_are_keys_and_misuse_is_refused,
         the_libraries_and_the_chart_carry_the_version_of_the_project])
