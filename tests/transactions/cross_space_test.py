#!/usr/bin/env python3
"""Tests cross-space transactions through the JSON gateway, `quorate dtx` and the client library.

Usage: cross_space_test.py [case...]
"""
import atexit
import base64
import concurrent.futures
import functools
import http.client
import json
import pathlib
import socket
import subprocess
import threading
import time
import types
import urllib.request

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, Proxy, free_ports, run, wait_for
from harness.spaces import b64
from harness.bank import SPACES, Bank, equals, get, new_id, part, prefix_range, put, step, values_read

CHEAP_HASHES = ["--bcrypt-cost", "4"]
SHORT_TIMEOUT = {"Grpc-Timeout": "300m"}
SNAPSHOT_WAITS_SECONDS = 4


@functools.cache
def shared_bank():
    """Returns the cluster that the non-destructive cases share. Each case uses its own keys."""
    bank = Bank(3, flags=CHEAP_HASHES)
    atexit.register(bank.__exit__, None)
    bank.__enter__().open_spaces()
    return bank


def refused(answer, message):
    assert message in answer.get("message", "") and not answer.get("may_have_happened"), answer


def add_users(bank, space, password="secret"):
    """Enables authentication with the users root and ann, who may use the prefix ann/. Returns their tokens."""
    for path, body in (("user/add", {"name": "root", "password": password}), ("user/add", {"name": "ann", "password": password}),
                       ("role/add", {"name": "root"}), ("role/add", {"name": "anns"}),
                       ("role/grant", {"name": "anns", "perm": {"permType": "READWRITE", **prefix_range("ann")}}),
                       ("user/grant", {"user": "root", "role": "root"}), ("user/grant", {"user": "ann", "role": "anns"}), ("enable", {})):
        bank.retry("auth/" + path, body, space=space)
    return [bank.retry("auth/authenticate", {"name": name, "password": password}, space=space)["token"] for name in ("root", "ann")]


def all_spaces_take_the_same_branch():
    bank = shared_bank()
    spaces = [*SPACES, "default"]
    for classic in (False, True):
        assert bank.transact(*(part(name, put("color", "red")) for name in spaces), classic=classic)["succeeded"]
        for wanted, color in (("green", "grey"), ("grey", "blue")):
            before = bank.read("color", spaces)
            answer = bank.transact(*(part(name, get("color"), put("color", "blue"), failure=[get("color"), put("color", "grey")],
                                          compare=[equals("color", wanted)] if name == "us" else []) for name in spaces),
                                   classic=classic, revisions=True)
            assert answer.get("succeeded", False) == (color == "blue") and [keys["color"] for keys in values_read(answer)] == before, answer
            for name, result in zip(spaces, answer["parts"]):
                (kv,) = bank.retry("kv/range", {"key": b64("color")}, space=name, at=bank.members[2])["kvs"]
                assert (result["space"], kv["value"], kv["mod_revision"]) == (name, b64(color), result["revision"]), (result, kv)


def a_transaction_id_commits_once_even_if_sent_to_several_members():
    bank = shared_bank()
    for spaces in (["eu"], list(SPACES)):
        name = new_id()
        parts = [part(space, get(name), put(name, 1)) for space in spaces]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            answers = list(pool.map(lambda member: bank.transact(*parts, id=name, at=member), bank.members))
        assert all(answer["succeeded"] and not any(values_read(answer)) for answer in answers), answers
        wait_for("a repeat to say so", lambda: bank.transact(*parts, id=name).get("repeated"))
        refused(bank.transact(*(part(space, put(name, 2)) for space in spaces), id=name), "other contents")
        refused(bank.transact(part("eu", put(name, 2)), part("default", put(name, 2)), id=name), "other contents")
        for space in spaces:
            assert bank.retry("kv/range", {"key": b64(name)}, space=space)["kvs"][0]["version"] == "1"


def a_client_fetches_a_lost_response_from_another_member():
    class ResponseDroppingProxy(Proxy):
        """Closes the connection instead of forwarding the response that contains the test value."""

        def carry(self, source, sink):
            try:
                while (data := source.recv(65536)) and b"the answer" not in data:
                    sink.sendall(data)
            except OSError:
                pass
            self.end([source, sink])
    bank = shared_bank()
    bank.put("eu", "mute", "the answer")
    proxy = ResponseDroppingProxy(bank.members[0].etcd)
    endpoints = f"{proxy.address},{bank.members[1].etcd}"
    steps = step("get", space="eu", key="mute") + step("compare", space="us", key="mute", exists=False) + step("put", space="us", key="mute", value=1)
    bank.expect_steps(0, "eu: mute = the answer", steps, endpoints=endpoints)  # Running the steps twice would abort.
    run_library_case("lost", endpoints)
    proxy.close()


def read_only_transactions_write_no_log_entries():
    bank = shared_bank()

    def applied():
        return sum(max(int(copy.get("applied", 0)) for copy in bank.describe(name)["copies"]) for name in SPACES)

    def quiet():  # Cleanup after earlier transactions also writes to the log for a while.
        before = applied()
        assert all(bank.read("ready") == ["1"] * 3 for _ in range(5))
        return applied() == before
    wait_for("reads that log nothing", quiet)


def a_watch_sees_all_writes_of_a_transaction_part_in_one_revision():
    bank = shared_bank()
    start = int(bank.put("us", "unwatched", "")["header"]["revision"])
    request = urllib.request.Request(f"http://{bank.members[1].etcd}/v3/watch", headers={"quorate-space": "us"},
                                     data=json.dumps({"create_request": {**prefix_range("w"), "start_revision": start}}).encode())
    with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as stream:
        assert json.loads(stream.readline())["result"]["created"]
        bank.retry("dtx/abort", {"id": bank.prepare(part("us", put("w/never", 1)))})
        bank.transact(part("eu", put("w/other", 1)), part("us", *(put(f"w/{i}", i) for i in range(9))))
        events = [event["kv"] for event in json.loads(stream.readline())["result"]["events"]]
    assert [kv["key"] for kv in events] == [b64(f"w/{i}") for i in range(9)] and len({kv["mod_revision"] for kv in events}) == 1, events


def plain_requests_wait_for_locked_keys_and_errors_name_the_transaction():
    bank = shared_bank()
    bank.transact(part("eu", put("seen", 1)), part("us", put("held", "old")))
    name = bank.prepare(part("eu", compare=[equals("seen", "1")]), part("us", put("held", "new"), put("a\x1b[2J", 1)))
    listed = wait_for("the list", lambda: [text for text in [bank.quorate("dtx", "ls").stdout] if text.count(f"{name} held   since 20") == 2])[0]
    assert "reads seen" in listed and "writes held" in listed and "\x1b" not in listed, listed
    wait_for("the metric", lambda: sum(member.metric("quorate_transactions_held") for member in bank.members) == 2)
    assert bank.get("eu", "seen") == "1" and bank.put("us", "beside", "1")
    wait_for("a local read", lambda: bank.call("kv/range", {"key": b64("held"), "serializable": True}, "us")["kvs"][0]["value"] == b64("old"))

    def error_naming_holder(path, space, key):
        return wait_for("the holder's id", lambda: [error for error in [bank.call_once(path, {"key": b64(key), "value": b64("1")}, space=space)]
                                                    if name in error["message"]])[0]
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        read = pool.submit(bank.get, "us", "held")
        for answer in [pool.submit(error_naming_holder, *arguments) for arguments in (("kv/put", "eu", "seen"), ("kv/range", "us", "held"))]:
            refused(answer.result(), name)
        write = pool.submit(bank.put, "eu", "seen", "2")
        assert not read.done() and bank.retry("dtx/decide", {"id": name})["outcome"] == "COMMIT"  # The client never calls Finish.
        assert read.result() == "new" and write.result()
    bank.wait_for_no_intent_locks()


def abandoned_transactions_are_resolved_and_release_their_locks():
    bank = shared_bank()
    for turn in range(20):
        body = json.dumps({"parts": [part(name, put("gone", turn)) for name in SPACES], "classic": turn % 2 == 1})
        with socket.create_connection(bank.members[turn % 3].etcd.split(":")) as connection:
            connection.sendall(f"POST /v3/dtx/run HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def prepared():
        name = bank.call("dtx/begin", {"limit_ms": 1000})["id"]
        return bank.call("dtx/prepare", {"id": name, "parts": [part(space, put("undecided", 1)) for space in SPACES]}) and name
    name = wait_for("a vote within the limit", prepared)
    assert bank.read("undecided") == [None] * 3 and len(set(bank.read("gone"))) == 1
    assert bank.retry("dtx/decide", {"id": name})["outcome"] == "ABORT"
    assert not bank.retry("dtx/prepare", {"id": name, "parts": [part("eu", put("undecided", 1))]}).get("succeeded")
    bank.wait_for_no_intent_locks()


def a_delayed_read_that_sees_a_write_also_sees_earlier_transactions():
    bank = shared_bank()
    first = bank.prepare(part("eu", put("order/a", 1)))
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        ranges = [{"request_range": prefix_range("order")}]
        reads = [pool.submit(bank.retry, "kv/range", prefix_range("order"), space="eu"),
                 pool.submit(bank.retry, "kv/txn", {"success": ranges}, space="eu"),
                 pool.submit(bank.transact, part("eu", *ranges))]
        assert bank.retry("dtx/decide", {"id": bank.prepare(part("eu", put("order/b", 1)))})["outcome"] == "COMMIT"
        bank.put("eu", "order/c", "1")
        bank.retry("dtx/abort", {"id": first})
        bank.retry("dtx/finish", {"id": first, "spaces": ["eu"]})
        seen = [[b64(key) in json.dumps(read.result()) for key in ("order/b", "order/c")] for read in reads]
    assert seen == [[True, True]] * 3, seen


def is_blocked_by_backup_gate(bank):
    answer = bank.call_once("dtx/run", {"parts": [part(space, put("probe", 1)) for space in SPACES]}, headers=SHORT_TIMEOUT)
    return "wait for a backup" in answer.get("message", "")


def release(bank, name, *spaces):
    bank.retry("dtx/abort", {"id": name})
    bank.retry("dtx/finish", {"id": name, "spaces": spaces})


def a_backup_waiting_for_an_old_transaction_names_it_and_blocks_no_others():
    bank = shared_bank()
    name = bank.prepare(part("eu", put("old", 1)))
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        backup = pool.submit(bank.quorate, "snapshot", "save", bank.directory / "all.snap", "--all-spaces")
        short_backup = pool.submit(wait_for, "its name", lambda: f"blocked by transaction {name}" in bank.call_once(
            "backups/pin", {}, headers={"Grpc-Timeout": "1S"})["message"])
        while not short_backup.done():
            assert not is_blocked_by_backup_gate(bank)
        assert short_backup.result() and bank.transact(*(part(space, put("beside", 1)) for space in SPACES))["succeeded"]
        release(bank, name, "eu")
        backup.result()


def a_backup_reopens_its_gate_if_a_new_transaction_keeps_its_locks():
    bank = shared_bank()
    held = [bank.prepare(part("eu", put(new_id(), 1)))]

    def replace_the_holder():
        held.append(bank.prepare(part("eu", put(new_id(), 1))))
        release(bank, held.pop(0), "eu")
        return any(is_blocked_by_backup_gate(bank) for _ in range(20))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        backup = pool.submit(bank.retry, "backups/pin", {})
        wait_for("the gate to close", replace_the_holder)
        assert bank.transact(*(part(space, put("beside", 2)) for space in SPACES))["succeeded"] and not backup.done()
        release(bank, held.pop(), "eu")
        assert backup.result().get("parts"), backup.result()


def a_backup_lets_a_transaction_with_databases_reach_its_later_spaces():
    """Some transaction is always between two of its spaces. If the backup's gate stopped it there, the backup would wait forever."""
    bank, stop, committed = shared_bank(), threading.Event(), []

    def work():
        while not stop.is_set():
            name = bank.prepare(*(part(space, put("gate", 1)) for space in SPACES))
            committed.append(bank.retry("dtx/decide", {"id": name})["outcome"])
            bank.retry("dtx/finish", {"id": name, "spaces": list(SPACES)})
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        workers = [pool.submit(work) for _ in range(3)]
        try:
            wait_for("transactions", lambda: len(committed) >= 3)
            bank.quorate("snapshot", "save", bank.directory / "all.snap", "--all-spaces")
        finally:
            stop.set()
    assert [worker.result() for worker in workers] == [None] * 3 and set(committed) == {"COMMIT"}, committed


def a_plain_snapshot_waits_for_the_transactions_that_hold_keys():
    bank = shared_bank()

    def try_once():
        value = new_id()
        name = bank.prepare(part("eu", put("saved", value)))
        begun = time.monotonic()
        connection = http.client.HTTPConnection(bank.members[0].etcd, timeout=PATIENCE_SECONDS)
        connection.request("POST", "/v3/maintenance/snapshot", "{}", {"quorate-space": "eu"})
        bank.put("eu", "after the snapshot was requested", "1")
        assert bank.retry("dtx/decide", {"id": name})["outcome"] == "COMMIT"
        bank.retry("dtx/finish", {"id": name, "spaces": ["eu"]})
        # After such a stall the snapshot stops waiting, so this try proves nothing.
        stalled = time.monotonic() - begun >= SNAPSHOT_WAITS_SECONDS
        saved = b"".join(base64.b64decode(json.loads(line)["result"].get("blob", "")) for line in connection.getresponse())
        connection.close()
        assert stalled or value.encode() in saved
        return not stalled
    wait_for("a try without a stall", try_once)


def a_transaction_waiting_in_a_space_locks_no_keys_in_default():
    with Bank(1) as bank, concurrent.futures.ThreadPoolExecutor(1) as pool:
        bank.create("eu")
        bank.wait_for_transactions("eu", "default")
        retries = bank.members[0].metric("quorate_transactions_retries_total")
        name = bank.prepare(part("eu", put("both", "decided")))
        waiting = pool.submit(bank.transact, *(part(space, put("both", "run")) for space in ("default", "eu")))
        wait_for("the conflict", lambda: bank.members[0].metric("quorate_transactions_retries_total") > retries)

        def default_is_held():
            return any(one["space"] == "default" for one in bank.call("dtx/held")["parts"])
        wait_for("it to wait", lambda: not any(default_is_held() for _ in range(100)))
        assert bank.retry("dtx/decide", {"id": name, "success": [put("both", "decided")]})["outcome"] == "COMMIT"
        assert waiting.result()["succeeded"] and bank.read("both", ["default", "eu"]) == ["run"] * 2


def a_part_without_rights_is_refused_before_anything_is_logged():
    with Bank(2, flags=CHEAP_HASHES) as bank:
        bank.create("open", "--on", "n1")
        bank.create("closed", "--on", "n2")
        bank.wait_for_transactions("open", "closed")
        name = bank.retry("dtx/begin", {"id": new_id(), "limit_ms": 3_600_000})["id"]
        _, ann = add_users(bank, "closed")
        root, stranger = ({"Authorization": token} for token in add_users(bank, "default"))

        def applied():
            spaces = [bank.call("spaces/describe", {"name": space}, headers=root)["space"] for space in ("open", "closed")]
            return [space["copies"][0]["applied"] for space in spaces], bank.call("maintenance/status", headers=root)["raftAppliedIndex"]

        def nothing_is_logged():  # Tokens make the leaders log the time periodically.
            before = applied()
            for member in bank.members:  # One has the replica, and the other forwards.
                for token, message in (("", "user name is empty"), ("bad.1", "invalid auth token"), (ann, "permission denied")):
                    parts = [part("open", put("k", 1)), part("closed", put("k", 1), {"request_range": prefix_range("ann")}, token=token)]
                    refused(bank.transact(*parts, at=member), message)
                    refused(bank.retry("dtx/prepare", {"id": name, "parts": parts}, headers=root, at=member), message)
                refused(bank.retry("dtx/prepare", {"id": name, "parts": parts[:1]}, headers=stranger, at=member), "permission denied")
            return applied() == before
        wait_for("refusals that log nothing", nothing_is_logged)
        refused(bank.transact(part("default", put("k", 1)), headers={"Authorization": "bad.1"}), "invalid auth token")
        assert bank.transact(part("open", put("k", 1)), part("closed", put("ann/k", 1), token=ann))["succeeded"]


def a_part_that_visits_the_same_keys_too_often_is_refused():
    bank = shared_bank()
    for batch in range(10):
        bank.retry("kv/txn", {"success": [put(f"many/{batch}/{i}", 1) for i in range(100)]}, space="us")
    count = {"request_range": {**prefix_range("many"), "count_only": True}}
    for nested in ({"success": [count] * 64}, {"compare": [{**prefix_range("many"), "target": "VERSION", "result": "GREATER"}] * 64}):
        refused(bank.transact(part("eu", put("many", 1)), part("us", *[{"request_txn": nested}] * 64)), "too often")
    assert bank.transact(part("eu", get("many")), part("us", *[count] * 128))["succeeded"] and bank.get("eu", "many") is None


def a_full_outcome_quota_still_allows_retries_and_plain_writes():
    bank = shared_bank()
    bank.create("small", "--quota", "1MiB")
    bank.wait_for_transactions("eu", "small")
    bank.put("small", "k", "x" * 60_000)
    parts, first = [part("eu", put("kept", 1)), part("small", get("k"), {"request_delete_range": {"key": b64("none")}})], new_id()
    assert bank.transact(*parts, id=first)["succeeded"]
    answers = [bank.transact(*parts) for _ in range(20)]
    assert answers[15]["succeeded"], answers[15]
    refused(answers[-1], "fills the quota")
    for member in bank.members:
        assert len(values_read(bank.transact(*parts, id=first, at=member))[1]["k"]) == 60_000
    assert bank.put("small", "plain", "1") and bank.read("plain", ["eu", "small"]) == [None, "1"]
    bank.quorate("space", "update", "small", "--quota", "2MiB")
    wait_for("the new quota", lambda: bank.transact(*parts).get("succeeded"))


def waiting_transactions_reserve_response_memory_without_starving_others():
    bank = shared_bank()
    member = bank.members[0]
    for name in ("eu", "us"):
        bank.put(name, "heavy", "x" * 300_000)
    held = bank.prepare(part("eu", put("heavy", 1)))
    # The size estimate counts whole records, even with keys_only.
    keys = [{"request_range": {"key": b64("heavy"), "keys_only": True}}] * 120
    body = json.dumps({"parts": [part("eu", *keys), part("us", *keys)]})

    def send_and_disconnect():
        with socket.create_connection(member.etcd.split(":")) as connection:
            connection.sendall(f"POST /v3/dtx/run HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            return any(member.metric("quorate_etcd_output_bytes") >= 64 << 20 for _ in range(5))
    wait_for("memory to be reserved", send_and_disconnect)

    def full():
        send_and_disconnect()
        return "too many requests" in bank.call_once("dtx/run", {"parts": [part("eu", get("k")), part("us", get("k"))]}).get("message", "")
    wait_for("their share to be used up", full)
    assert bank.transact(part("eu", put("light", 1)), part("asia", put("light", 1)))["succeeded"]
    bank.retry("dtx/abort", {"id": held})
    bank.retry("dtx/finish", {"id": held, "spaces": ["eu"]})
    assert wait_for("capacity again", lambda: values_read(bank.call("dtx/run", {"parts": [part("eu", get("heavy")), part("us")]})))[0]["heavy"]


def lock_guards_fence_writes_in_cross_space_transactions():
    bank = shared_bank()
    bank.retry("locks/guard", {"name": "till", "prefix": b64("till/")}, space="us")
    lease = bank.retry("lease/grant", {"TTL": 3600}, space="us")["ID"]
    token = bank.retry("locks/acquire", {"name": "till", "session": lease, "call": 1}, space="us")["ticket"]["token"]

    def pay(amount, fence="", **options):
        return bank.transact(part("eu", put("till/sum", amount)), part("us", put("till/sum", amount), fence=fence), **options)
    refused(pay(1), "fenced")
    refused(pay(1, "lamp"), "NAME=TOKEN")
    refused(pay(1, headers={"quorate-fence": token}), "`fence` of that part")
    assert pay(2, f"till={token}")["succeeded"]
    steps = "".join(step("put", space=name, key="till/sum", value=3) for name in ("eu", "us"))
    bank.expect_steps(0, "committed", steps + step("space", name="us", fence=int(token)))
    bank.retry("lease/revoke", {"ID": lease}, space="us")
    refused(pay(4, token), "fenced")
    refused(bank.transact(part("eu", put("till/sum", 5)), part("us", fence=token)), "fenced")
    assert bank.read("till/sum") == ["3", "3", None]


def bad_requests_change_nothing():
    bank = shared_bank()
    good, other = part("eu", put("bad", 1)), part("us", put("bad", 1))
    for bad, message in ((part("mars", put("bad", 1)), 'no space "mars"'), (good, "two parts"), (part("us", put("", 1)), "key is not provided"),
                         (part("us", put("bad", 1), put("bad", 2)), "duplicate key"), (part("us", put("bad", "x" * 1_600_000)), "too large"),
                         (part("us", *[get("k")] * 129), "too many operations"), (part("us", *[{}] * 100_000), "too many operations"),
                         (part("us", unchanged=[prefix_range("k")]), "since"), (part("us", {}), "etcdserver"),
                         (part("us", {"request_put": {"key": b64("bad"), "lease": 77}}), "lease not found")):
        refused(bank.transact(good, bad), message)
    for parts in ([], [good] * 33):
        refused(bank.transact(*parts), "1 to 32")
    for name, message in ((new_id(3_700), "expired"), (new_id(-7_200), "future"), ("order-17", "milliseconds")):
        refused(bank.transact(good, other, id=name), message)
    assert "code" in bank.retry("dtx/prepare", {"id": new_id(), "parts": [good]})
    refused(bank.retry("dtx/prepare", {"id": new_id(), "parts": [part("default", put("bad", 1))]}), "go with Decide")
    for path, fields in (("dtx/decide", {}), ("dtx/abort", {}), ("dtx/resolve", {"outcome": "ABORT", "who": "operator", "why": "a test"})):
        refused(bank.retry(path, {"id": new_id(), "attempt": 100, **fields}), "attempt must be at most 99")
    assert bank.read("bad") == [None] * 3


def a_space_being_deleted_finishes_prepared_transactions_and_refuses_new_ones():
    bank = shared_bank()
    bank.create("brief")
    bank.wait_for_transactions("eu", "brief")
    former = bank.transact(part("brief", get("k")))["parts"][0]["space_id"]
    name = bank.prepare(part("eu", put("brief", 1)), part("brief", put("k", 1)))
    bank.retry("spaces/delete", {"name": "brief", "confirm": "brief"})
    wait_for("it to be closed", lambda: "code" in bank.transact(part("brief", put("other", 1))))
    refused(bank.transact(part("us", put("brief", 2)), part("brief", put("other", 2))), "space")
    assert bank.retry("dtx/decide", {"id": name})["outcome"] == "COMMIT"
    assert bank.read("brief") == ["1", None, None]
    wait_for("its name to be free", lambda: all(space["settings"]["name"] != "brief" for space in bank.spaces()))
    bank.create("brief")
    refused(bank.transact(part("us", put("brief", 2)), part("brief", put("k", 2), space_id=former)), "deleted")


def dtx_run_executes_a_step_file_across_several_spaces():
    bank = shared_bank()
    steps = (step("compare", space="eu", key="file", exists=False) + step("get", space="us", prefix="file")
             + "".join(step("put", space=name, key="file", value=name) for name in SPACES) + step("put", key="file", value="own"))
    bank.expect_steps(0, "eu: 1 compares, 1 operations", steps, "--dry-run")
    name = new_id()
    bank.expect_steps(0, "committed", steps, "--id", name, "--commit", "classic")
    bank.expect_steps(0, "committed", "\ufeff" + steps.replace("\n", "\r\n"), "--id", name)
    bank.expect_steps(2, "other contents", steps + step("delete", key="more"), "--id", name)
    bank.expect_steps(1, "us: file = us\naborted: nothing has changed", steps)
    bank.expect_steps(0, '{"space":"asia","key":"file","value":"asia"', step("get", key="file"), "--space", "asia", "--json")
    bank.expect_steps(0, "default: file = own", step("get", key="file") + step("get", space="default", key="other"))
    erase = step("delete", space="eu", key="file")
    bank.expect_steps(1, 'no space "mars"', erase + step("put", space="mars", key="k", value=1))
    for text, message in ((step("put", space="", key="k", value=1), ":5: this is not a valid space name"),
                          (step("get", space="eu"), ":4: a get needs"),
                          (step("space", name="ue"), ":4: [[space]] needs"), (step("space", name="eu", user="ann"), "go together"),
                          (step("compare", key="k", version=True), ":4: version and mod-revision are numbers"),
                          (step("space", name="eu", user="ann", password_file=str(bank.directory)), "Is a directory"),
                          (step("statement", database="orders", sql="SELECT 1"), ":4: a statement needs --databases")):
        bank.expect_steps(2, message, erase + text)
    assert bank.read("file", [*SPACES, "default"]) == [*SPACES, "own"]


def run_library_case(what, endpoints, meanwhile=None):
    program = subprocess.Popen([pathlib.Path(QUORATE).parent / "tests/cross_space_cases", what, endpoints], stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    if meanwhile and program.stdout.readline():
        meanwhile()
    output = program.communicate(timeout=5 * PATIENCE_SECONDS)[1]
    assert program.returncode == 0, output


def client_library_cases_pass():
    run_library_case("drafts", shared_bank().endpoints)


def each_space_has_its_own_users(*flags):
    with Bank(1, flags=[*CHEAP_HASHES, *flags]) as bank:
        bank.open_spaces()
        (port,) = free_ports(1)
        bank.retry("spaces/update", {"name": "eu", "listen": f":{port}"})
        held = bank.prepare(part("eu", put("held", 1)), part("us", put("held", 1)))
        (eu_root, eu_ann), (_, us_ann), (root, ann) = (add_users(bank, space) for space in ("eu", "us", "default"))

        def both(in_eu, in_us, operation=put("ann/k", "never"), **options):
            return bank.transact(part("eu", operation, token=in_eu), part("us", operation, token=in_us), **options)
        name = new_id()
        assert both(eu_ann, us_ann, put("ann/k", 1), id=name)["succeeded"]
        refused(both("", "", put("ann/k", 1), id=name), "user name is empty")
        for operation in (put("k", 1), get("k")):
            refused(both(eu_root, "", operation, headers={"Authorization": root}), "user name is empty")
            refused(both(eu_root, us_ann, operation), "permission denied")
            for stranger in (eu_root, root):
                refused(both(eu_root, stranger, operation), "invalid auth token")
        refused(bank.transact(part("us", token=us_ann, unchanged=[{**prefix_range("k"), "since": 1}])), "permission denied")
        assert bank.transact(part("default", put("ann/k", 1)), part("asia", put("k", 1)), headers={"Authorization": ann})["succeeded"]
        for path in ("dtx/held", "dtx/prepare"):
            refused(bank.retry(path, {"id": held, "parts": [part("asia", put("k", 2))]}, headers={"Authorization": ann}), "permission denied")

        own_port = {"at": types.SimpleNamespace(etcd=f"127.0.0.1:{port}"), "headers": {"Authorization": eu_root}}
        assert values_read(bank.transact(part("", get("ann/k"), put("k", 1)), **own_port)) == [{"ann/k": "1"}]
        for other in ("us", "asia", "default", "mars"):
            refused(bank.transact(part("eu", get("k")), part(other, get("ann/k"), token=us_ann), **own_port), "reaches no other")
        shown = bank.retry("dtx/held", {}, **own_port)["parts"]
        assert {(one["space"], *one["spaces"]) for one in shown} == {("eu", "eu")}, shown

        (bank.directory / "password").write_text("secret\n")
        bank.expect_steps(0, "us: ann/k = 1", "".join(
            step("get", space=space, key="ann/k") + step("space", name=space, user="ann", password_file=str(bank.directory / "password"))
            for space in ("eu", "us")))
        run_library_case("users", bank.endpoints, lambda: bank.call("auth/user/changepw", {"name": "ann", "password": "secret"}, **own_port))


def a_signed_token_authorizes_transaction_parts_only_in_its_space():
    key = shared_bank().directory / "signing.key"
    key.write_text("0123456789abcdef" * 4)
    each_space_has_its_own_users("--auth-token", f"jwt,sign-method=HS256,priv-key={key},ttl=1h", "--reactors", "2")


def a_certificate_authorizes_transaction_parts_only_in_the_space_it_names():
    with Bank(1, flags=CHEAP_HASHES) as bank:
        bank.open_spaces()
        for space in ("eu", "us"):
            add_users(bank, space)
        ca, (member,) = Ca(bank.directory, "ca"), bank.members
        certificate, key = ca.issue("server")
        member.kill()
        member.start("--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file, "--client-cert-auth")
        for name, space, status, message in (("root@eu", "eu", 0, "committed"), ("root@eu", "us", 1, "user name is empty"),
                                             ("root", "us", 1, "user name is empty")):
            certificate, key = ca.issue(name)
            shown = ("--cacert", ca.file, "--cert", certificate, "--key", key)
            wait_for("it to serve", lambda: bank.quorate("get", "k", *shown))
            bank.expect_steps(status, message, step("put", space=space, key="k", value=1) + step("put", space="asia", key="k", value=1), *shown)


if __name__ == "__main__":
    run([read_only_transactions_write_no_log_entries, all_spaces_take_the_same_branch, a_transaction_id_commits_once_even_if_sent_to_several_members,
         a_client_fetches_a_lost_response_from_another_member, a_watch_sees_all_writes_of_a_transaction_part_in_one_revision,
         plain_requests_wait_for_locked_keys_and_errors_name_the_transaction, abandoned_transactions_are_resolved_and_release_their_locks,
         lock_guards_fence_writes_in_cross_space_transactions, bad_requests_change_nothing,
         a_space_being_deleted_finishes_prepared_transactions_and_refuses_new_ones, dtx_run_executes_a_step_file_across_several_spaces,
         client_library_cases_pass, each_space_has_its_own_users, a_signed_token_authorizes_transaction_parts_only_in_its_space,
         a_certificate_authorizes_transaction_parts_only_in_the_space_it_names, a_delayed_read_that_sees_a_write_also_sees_earlier_transactions,
         a_backup_lets_a_transaction_with_databases_reach_its_later_spaces, a_plain_snapshot_waits_for_the_transactions_that_hold_keys,
         a_backup_waiting_for_an_old_transaction_names_it_and_blocks_no_others, a_backup_reopens_its_gate_if_a_new_transaction_keeps_its_locks,
         a_transaction_waiting_in_a_space_locks_no_keys_in_default,
         a_part_without_rights_is_refused_before_anything_is_logged, a_part_that_visits_the_same_keys_too_often_is_refused,
         a_full_outcome_quota_still_allows_retries_and_plain_writes, waiting_transactions_reserve_response_memory_without_starving_others])
