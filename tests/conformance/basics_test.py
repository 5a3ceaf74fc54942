#!/usr/bin/env python3
"""Tests increments, puts with a TTL, prefixes and reads in transactions in all four libraries. It takes the arguments of conformance_test.py."""
import json
import re
import shutil

from harness.cluster import run, wait_for
from harness.spaces import SpacesCluster, b64
from scenarios import BALANCE, HOUR, for_each_library, scenario

INT64_MAX = 2**63 - 1
PAGE_KEYS = 1000
TXN_OPERATIONS_MAX = 128


def stored(library, key):
    return library.cluster.call("kv/range", {"key": b64(key)})["kvs"][0]


def fill(cluster, prefix, count, value="old"):
    """Writes the keys PREFIX0000, PREFIX0001 and so on."""
    puts = [{"request_put": {"key": b64(f"{prefix}{number:04}"), "value": b64(value)}} for number in range(count)]
    for first in range(0, count, TXN_OPERATIONS_MAX):
        cluster.call("kv/txn", {"success": puts[first:first + TXN_OPERATIONS_MAX]})


@scenario
def increments_from_several_processes_each_count_once(library):
    clients, key, times = [library.start() for _ in range(2)], library.name, 20
    for client in clients * times:
        client.send("increment", key, 1, "-")
    total = len(clients) * times
    assert sorted(int(client.answer()) for client in clients * times) == list(range(1, total + 1))
    assert library.value(key) == str(total)

    assert [clients[0]("increment", key, by, "-") for by in (-total, 0, -7)] == ["0", "0", "-7"]
    assert clients[0]("increment", key + "/large", INT64_MAX, "-") == library.value(key + "/large") == str(INT64_MAX)


@scenario
def an_increment_of_a_bad_value_or_past_the_range_changes_nothing(library):
    client, key = library.start(), library.name
    for value, by in (("text", 1), ("1.5", 1), (str(INT64_MAX + 1), -1), (str(INT64_MAX), 1), (str(-INT64_MAX), -2)):
        library.cluster.put(None, key, value)
        assert (client.error("increment", key, by, "-"), library.value(key)) == ("other", value)


@scenario
def an_increment_whose_reply_is_lost_is_not_repeated(library):
    network, key = library.proxy(), library.name
    client = library.start(network.address)
    network.lose("reply", key)
    client.send("increment", key, 5, "-")
    network.wait()
    wait_for("the increment to be applied", lambda: library.value(key))
    network.cut()

    assert client.error() == "unknown"
    assert client("increment", key, 1, "-") == "6"


@scenario
def each_write_to_a_guarded_prefix_needs_a_valid_token(library):
    client, name = library.start(), library.name
    writes = [("increment", name + "/count", 1), ("put-ttl", name + "/brief", "here", HOUR), ("delete-prefix", name + "/old/")]
    fill(library.cluster, name + "/old/", 1)
    client("guard", name, name + "/")
    client("lock", name, "exclusive", HOUR, -1)
    assert [client.error(*write, "-") for write in writes] == ["fenced"] * len(writes)

    for write in writes:
        client(*write, name)
    client("release", name)
    assert [client.error(*write, name) for write in writes] == ["fenced"] * len(writes)
    assert [library.value(name + key) for key in ("/count", "/brief", "/old/0000")] == ["1", "here", None]


@scenario
def a_key_with_a_ttl_ends_although_its_writer_lives(library):
    client, key = library.start(), library.name
    assert [client.error("put-ttl", key, "never", ttl, "-") for ttl in (0, -1)] == ["other"] * 2
    assert library.value(key) is None

    client("put-ttl", key + "/long", "here", HOUR, "-")
    lease = library.cluster.call("lease/timetolive", {"ID": stored(library, key + "/long")["lease"]})
    assert int(lease["grantedTTL"]) == HOUR

    client("put-ttl", key, "brief", 2, "-")
    wait_for("the key to expire", lambda: library.value(key) is None)
    assert library.value(key + "/long") == "here"


@scenario
def deleting_a_prefix_leaves_its_neighbours(library):
    client, name = library.start(), library.name
    neighbours = [name, name + ".", name + "0"]
    for key in (*neighbours, name + "/", name + "/a", name + "/b/c"):
        library.cluster.put(None, key, "here")

    assert [client("delete-prefix", name + "/", "-") for _ in range(2)] == ["3", "0"]
    assert client.error("delete-prefix", "-", "-") == "other", "an empty prefix would delete all keys"
    assert [library.value(key) for key in neighbours] == ["here"] * len(neighbours)


@scenario
def a_scan_reads_all_pages_at_the_revision_of_the_first(library):
    client, cluster, prefix, count = library.start(), library.cluster, library.name + "/", 2 * PAGE_KEYS + 1
    assert client("scan-begin", prefix) == ""
    fill(cluster, prefix, count)
    cluster.put(None, library.name + "0", "outside")

    assert client("scan-begin", prefix) == f"{prefix}0000 old"
    cluster.call("kv/deleterange", {"key": b64(prefix + "1500"), "range_end": b64(prefix + "1600")})
    for key in ("1000x", "2000", "3000"):
        cluster.put(None, prefix + key, "new")
    assert client("scan-rest") == f"{count - 1} {prefix}2000 old"

    def compact():
        revision = cluster.put(None, "compacted", "")["header"]["revision"]
        cluster.call("kv/compaction", {"revision": revision})
        for member in cluster.members:  # A linearizable read waits until the member has applied the compaction.
            cluster.get(None, "compacted", member)
    client("scan-begin", prefix)
    library.once_for_all(compact)
    assert client.error("scan-rest") == "compacted"


@scenario
def a_scan_reads_large_values(library):
    def write():
        for number in range(count):
            library.cluster.put(None, f"large/{number}", "x" * 1_000_000)
        for key in ("large/", "large/last"):
            library.cluster.put(None, key, "small")

    client, count = library.start(), 5  # Together they exceed gRPC's usual limit for a message.
    library.once_for_all(write)
    assert (client("scan-begin", "large/"), client("scan-rest")) == ("large/ small", f"{count + 1} large/last small")


@scenario
def a_scan_halves_a_page_that_is_too_large(library):
    if library.language == "cpp":  # The proxy responds in HTTP/1.1, which the C++ library does not use.
        return
    network, prefix = library.proxy(), library.name + "/"
    client = library.start(network.address)
    fill(library.cluster, prefix, 3)

    # A real server refuses only huge answers, so the proxy sends the beginnings of its errors.
    for message in ("quorate: the answer has more than 64 MiB", "quorate: the answer needs at least 900 MiB of memory"):
        network.lose("request", "kv/range")
        client.send("scan-begin", prefix)
        network.wait()
        network.respond(429, json.dumps({"error": message, "code": 8, "message": message}))
        assert (client.answer(), client("scan-rest")) == (f"{prefix}0000 old", f"2 {prefix}0002 old")
        assert int(re.findall(rb'"limit": ?"?(\d+)', b"".join(network.sent))[-1]) == PAGE_KEYS // 2


def a_scan_fails_if_the_history_changes_between_its_pages():
    def start_empty():
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        cluster.wait_healthy()
        for _ in range(2):  # The new history passes the scan's revision.
            fill(cluster, "k/", PAGE_KEYS + 1, "new")

    def scan(library):
        client = library.start()
        assert client("scan-begin", "k/") == "k/0000 old"
        library.once_for_all(start_empty)
        assert client.error("scan-rest") == "compacted"

    with SpacesCluster(1) as cluster:
        (member,) = cluster.members
        fill(cluster, "k/", PAGE_KEYS + 1)
        for_each_library(scan, cluster)


@scenario
def a_transaction_commits_only_if_the_key_that_it_got_is_unchanged(library):
    client, cluster = library.connect(), library.cluster

    def amount(row):
        return int(cluster.orders.query(f"SELECT amount FROM account WHERE id = {row}")[0])

    # Each case has the key's value at the get, and the value that another client writes before the commit.
    for before, meanwhile in ((None, None), ("old", None), (None, "other"), ("old", "other"), ("old", "old")):
        row = library.new_row()
        key = f"{library.name}/{row}"
        if before:
            cluster.put(None, key, before)
        assert client("tx-get", key, row) == (before or "-")

        if meanwhile:
            cluster.put(None, key, meanwhile)
            assert client.error("tx-put", key, "mine") == "conflict"
            assert (library.value(key), amount(row)) == (meanwhile, BALANCE)
            assert client("tx-get", key, row) == meanwhile
        assert client("tx-put", key, "mine") == "mine"
        assert (library.value(key), amount(row)) == ("mine", BALANCE + 1)


if __name__ == "__main__":
    run([increments_from_several_processes_each_count_once, an_increment_of_a_bad_value_or_past_the_range_changes_nothing,
         an_increment_whose_reply_is_lost_is_not_repeated, each_write_to_a_guarded_prefix_needs_a_valid_token,
         a_key_with_a_ttl_ends_although_its_writer_lives, deleting_a_prefix_leaves_its_neighbours,
         a_scan_reads_all_pages_at_the_revision_of_the_first, a_scan_reads_large_values, a_scan_halves_a_page_that_is_too_large,
         a_scan_fails_if_the_history_changes_between_its_pages, a_transaction_commits_only_if_the_key_that_it_got_is_unchanged])
