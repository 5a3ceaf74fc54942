#!/usr/bin/env python3
"""Tests the lock service through the JSON gateway while holders pause, leaders die, members are replaced and backups are restored."""
import base64
import http.client
import itertools
import json
import multiprocessing
import os
import random
import signal

from harness.cluster import PATIENCE_SECONDS, Cluster, run, wait_for
from membership_test import Growing
from snapshot_test import quorate, restore, save

DAY_MS = 86_400_000


class Refused(Exception):
    pass


def b64(text):
    return base64.b64encode(text.encode()).decode()


def post(address, path, body, headers=()):
    connection = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)
    connection.request("POST", f"/v3/{path}", json.dumps(body), {"Connection": "close", **dict(headers)})
    return connection.getresponse()


def call(address, path, headers=(), **body):
    with post(address, path, body, headers) as answer:
        result = json.load(answer)
    if answer.status != 200:
        raise Refused(result["message"])
    return result


def refusal(*arguments, **body):
    try:
        raise AssertionError(f"not refused: {arguments} {call(*arguments, **body)}")
    except Refused as refused:
        return str(refused)


def fence(ticket):
    return {"quorate-fence": f"{ticket['name']}={ticket['token']}"}


def ticket_fields(ticket):
    return {field: ticket[field] for field in ("name", "ticket", "session")}


def acquire(address, ttl_ms=DAY_MS):
    return call(address, "locks/acquire", name="l", ttl_ms=ttl_ms)["ticket"]


def add_guard(cluster):
    at = cluster.members[0].etcd
    cluster.wait_for_locks()
    call(at, "locks/guard", name="l", prefix=b64("g/"))
    return at


def an_expired_holder_is_fenced_on_every_write_path():
    with Cluster(1) as cluster:
        at = add_guard(cluster)
        old, new = acquire(at, 500), acquire(at)
        lease = call(at, "lease/grant", TTL=3000)["ID"]
        put = {"key": b64("g/k"), "value": b64("old")}
        call(at, "kv/put", fence(new), key=put["key"], value=b64("new"), lease=lease)
        write_paths = {"kv/put": put, "kv/deleterange": {"key": "AA==", "range_end": "AA=="}, "lease/revoke": {"ID": lease},
                       "kv/txn": {"success": [{"request_txn": {"success": [{"request_put": put}]}}]}, "lock/unlock": {"key": put["key"]},
                       "lock/lock": {"name": b64("g")}, "election/campaign": {"name": b64("g")},
                       "dtx/decide": {"id": call(at, "dtx/begin", databases=["db"])["id"], "success": [{"request_put": put}]}}
        for path, body in write_paths.items():
            for headers, given in (({}, "none"), (fence(old), old["token"]), ({"Grpc-Metadata-Quorate-Fence": old["token"]}, old["token"])):
                message = refusal(at, path, headers, **body)
                assert f'lock "l" guards "g/": token given {given}, token current {new["token"]}' in message, (path, message)
        assert cluster.etcdctl("get", "g/", "--prefix").stdout == "g/k\nnew\n"
        for ticket, outcome in ((old, "FAILURE"), (new, "SUCCESS")):  # etcdctl can fence with a plain compare.
            text = f'mod("\\x00quorate/fence/l") = "{ticket["token"]}"\n\nput g/k etcdctl\n\n\n'
            assert cluster.etcdctl("txn", stdin=text).stdout.startswith(outcome)
        assert "COMMIT" in str(call(at, "dtx/decide", fence(new), **write_paths["dtx/decide"]))
        call(at, "kv/put", {"quorate-force": "caf%C3%A9 %FF", "quorate-force-by": "ann"}, **put)
        incident, = call(at, "locks/list", incidents=True)["incidents"]
        assert (incident["kind"], incident["who"], incident["why"]) == ("FORCED_WRITE", "ann", "café \ufffd"), incident


def closing_a_connection_removes_its_lock_waiter_or_holder():
    with Cluster(1) as cluster:
        at, member = add_guard(cluster), cluster.members[0]
        request = {"name": "l", "ttl_ms": DAY_MS}
        holder = post(at, "locks/hold", request)
        assert json.loads(holder.readline())["result"]["ticket"]["state"] == "HELD"
        waiters = [http.client.HTTPConnection(at) for _ in range(200)]
        for waiter, path in zip(waiters, itertools.cycle(["acquire", "hold"])):
            waiter.request("POST", f"/v3/locks/{path}", json.dumps(request))
        wait_for("all to wait", lambda: member.metric("quorate_lock_waiters") == len(waiters))
        for waiter in waiters[2:]:
            waiter.close()
        wait_for("two to wait", lambda: member.metric("quorate_lock_waiters") == 2)
        holder.close()
        wait_for("one to move up", lambda: member.metric("quorate_lock_waiters") == 1)
        member.kill(signal.SIGTERM)
        assert member.process.returncode == 0


def count_up(addresses, fenced):
    """Increments a counter, protected only by the fencing token. Sometimes the process stops itself between the read and the write."""
    for turn in itertools.count():
        at = random.choice(addresses)
        try:
            ticket = acquire(at, 600)
            number = int(base64.b64decode(call(at, "kv/range", key=b64("g/n"))["kvs"][0]["value"]).split()[0])
            if turn % 30 == 5:
                os.kill(os.getpid(), signal.SIGSTOP)
            call(at, "kv/put", fence(ticket), key=b64("g/n"), value=b64(f"{number + 1} {ticket['token']}"))
            call(at, "locks/release", **ticket_fields(ticket))
        except (Refused, OSError, http.client.HTTPException) as failed:
            if "fenced" in str(failed):
                fenced.set()


def no_write_is_lost_while_holders_stop_leaders_die_and_members_change():
    with Growing(3) as cluster:
        at = add_guard(cluster)
        began = call(at, "kv/put", {"quorate-force": "the beginning"}, key=b64("g/n"), value=b64("0 0"))["header"]["revision"]
        fenced = multiprocessing.Event()
        workers = [multiprocessing.Process(target=count_up, args=([m.etcd for m in cluster.members], fenced)) for _ in range(4)]

        def run_until_one_is_fenced():
            def wake():
                for worker in workers:
                    if random.random() < 0.05:
                        os.kill(worker.pid, signal.SIGCONT)
                return fenced.is_set()
            fenced.clear()
            wait_for("a holder that has overslept", wake)

        for worker in workers:
            worker.start()
        try:
            for _ in range(2):
                run_until_one_is_fenced()
                leader = cluster.leader()
                leader.kill()
                run_until_one_is_fenced()
                leader.start()
                cluster.wait_healthy()
            cluster.replace(cluster.leader())
            run_until_one_is_fenced()
        finally:
            for worker in workers:
                worker.kill()
                worker.join()
        cluster.wait_healthy()
        at = cluster.members[-1].etcd
        writes, history = int(call(at, "kv/range", key=b64("g/n"))["kvs"][0]["version"]), []
        with post(at, "watch", {"create_request": {"key": b64("g/n"), "start_revision": began}}) as watch:
            while len(history) < writes:
                history += [base64.b64decode(event["kv"]["value"]).split() for event in json.loads(watch.readline())["result"].get("events", [])]
        numbers, tokens = ([int(value) for value in column] for column in zip(*history))
        assert len(history) > 5 and numbers == list(range(len(history))), numbers
        assert tokens == sorted(set(tokens)), tokens


def a_restore_keeps_guards_blocks_held_locks_and_issues_higher_tokens():
    with Cluster(1) as old:
        at = add_guard(old)
        before = acquire(at)
        call(at, "locks/acquire", name="brief", ttl_ms=2000)
        ours, etcds = old.directory / "ours.snap", old.directory / "etcds.snap"
        save(old, ours)
        old.etcdctl("snapshot", "save", str(etcds))
        old.etcdctl("snapshot", "status", str(etcds))
        call(at, "locks/release", **ticket_fields(before))
        after = acquire(at)
        for file, size in ((ours, 3), (etcds, 1)):
            with Cluster(size, start=False) as new:
                at = new.members[0].etcd
                message = quorate("snapshot", "restore", file, "--data-dir", new.members[0].data_dir, "--bump-revision", 0, status=2).stderr
                assert "has locks" in message and not new.members[0].data_dir.exists(), message
                restore(new, file)
                for headers in ({}, fence(before), fence(after)):
                    assert "fenced" in refusal(at, "kv/put", headers, key=b64("g/k"))
                assert "is held" in refusal(at, "locks/acquire", name="l", ttl_ms=DAY_MS, no_wait=True)
                refusal(at, "locks/renew", **ticket_fields(before))
                assert call(at, "locks/acquire", name="brief", ttl_ms=DAY_MS)["ticket"]["token"]
                call(at, "locks/break", name="l", why="its holder is gone")
                checked, now = call(at, "locks/check", name="l", token=before["token"]), acquire(at)
                assert not checked.get("holds") and int(after["token"]) <= int(checked["newest_token"]) < int(now["token"]), (checked, now)
                assert int(now["ticket"]) > int(after["ticket"])


if __name__ == "__main__":
    run([an_expired_holder_is_fenced_on_every_write_path, closing_a_connection_removes_its_lock_waiter_or_holder,
         no_write_is_lost_while_holders_stop_leaders_die_and_members_change, a_restore_keeps_guards_blocks_held_locks_and_issues_higher_tokens])
