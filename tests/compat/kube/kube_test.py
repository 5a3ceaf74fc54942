#!/usr/bin/python3
"""What Kubernetes' API server relies on, request by request, against Quorate on 1 and 3 nodes and the real etcd: equal transcripts.

Every revision, count, order and error text must agree. Skipped (77) without Debian's python3-grpcio.
Usage: kube_test.py [--show] [case...]
"""
import argparse
import os
import re
import sys
import threading
import time

try:
    import grpc  # noqa: F401
except ImportError:
    print("python3-grpcio is not installed (tools/install-packages test)")
    sys.exit(77)

from apiserver import ApiServer, rpc, wait_until
from harness.etcd.targets import difference, run_on_targets, side_by_side, start_stopped, targets


def create_update_and_delete_by_mod_revision(k):
    pod = b"/registry/pods/default/a"
    first = k.create(pod, b"one").header.revision
    k.create(pod, b"again")
    second = k.update(pod, b"two", first).header.revision
    k.update(pod, b"stale", first)
    k.update(b"/registry/pods/default/none", b"x", 77)
    k.get(pod)
    k.get(pod, first)
    k.delete(pod, first)
    k.delete(pod, second)
    k.delete(pod, second)
    k.get(pod)
    k.get(pod, second)
    k.create(pod, b"a new life")
    k.update(pod, b"", k.revision())
    k.get(pod)


def the_older_form_of_delete(k):
    key = b"/registry/configmaps/default/c"
    k.create(key, b"data")
    k.delete_unconditionally(key)
    k.delete_unconditionally(key)
    k.get(key)


def updates_compete_and_one_wins(k):
    """A guaranteed update: read, change, write if unchanged, read again from the failed write's answer."""
    key = b"/registry/leases/kube-system/leader"
    k.create(key, b"0")
    results = []

    def count(server):
        mod, value = k.call("Range", rpc.RangeRequest(key=key))[0].kvs[0], None
        mod, value = mod.mod_revision, int(mod.value)
        for _ in range(20):
            while True:
                txn = rpc.TxnRequest(
                    compare=[rpc.Compare(key=key, target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=mod)],
                    success=[rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=str(value + 1).encode()))], failure=[k.get_op(key)])
                answer, error = server.call("Txn", txn)
                assert error is None, error
                if answer.succeeded:
                    mod, value = answer.header.revision, value + 1
                    break
                kv = answer.responses[0].response_range.kvs[0]
                mod, value = kv.mod_revision, int(kv.value)
        results.append(value)

    threads = [threading.Thread(target=count, args=(k,)) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert max(results) == 80, results
    k.get(key)


def lists_in_pages_at_a_pinned_revision(k):
    prefix = b"/registry/services/"
    for i in range(25):
        k.create(prefix + b"ns/%02d" % i, b"v%d" % i)
    k.create(b"/registry/services0", b"behind the prefix")
    first = k.list(prefix, limit=10)
    pinned = first.header.revision
    k.create(prefix + b"ns/03x", b"not in this list")
    k.delete_unconditionally(prefix + b"ns/15")
    k.delete_unconditionally(prefix + b"ns/02")
    k.update(prefix + b"ns/20", b"newer", k.call("Range", rpc.RangeRequest(key=prefix + b"ns/20"))[0].kvs[0].mod_revision)
    page = first
    while page.more:
        k.say(f"remaining {page.count - len(page.kvs)}")
        page = k.list(prefix, limit=10, revision=pinned, start=page.kvs[-1].key + b"\0")
    k.list(prefix)
    k.list(prefix, limit=25)
    k.list(prefix, limit=24)
    k.list(prefix, limit=500)
    k.count(prefix)
    k.keys(prefix)
    k.list(b"/registry/nothing/")
    k.count(b"/registry/nothing/")


def a_watch_goes_on_where_the_list_ended(k):
    prefix = b"/registry/secrets/"
    a = k.create(prefix + b"a", b"1").header.revision
    b = k.create(prefix + b"b", b"1").header.revision
    listed = k.list(prefix).header.revision
    k.update(prefix + b"a", b"2", a)
    watch = k.watch(prefix, listed + 1)
    watch.created()
    k.create(prefix + b"c", b"1")
    k.create(b"/registry/secrets.other", b"not watched")
    k.delete(prefix + b"b", b)
    k.create(prefix + b"b", b"another life")
    watch.show_events(4)
    watch.end()
    again = k.watch(prefix, a)
    again.created()
    again.show_events(6)
    again.end()
    old_form = k.watch(prefix, k.revision() + 1)
    old_form.created()
    k.delete_unconditionally(prefix + b"c")
    old_form.show_events(1)
    old_form.end()


def watches_of_every_kind_at_once(k):
    """A watch cache opens one for each resource; each sees its own alone, in order."""
    start = k.revision() + 1
    kinds = [b"/registry/kind%02d/" % i for i in range(40)]
    watches = [k.watch(kind, start) for kind in kinds]
    for watch in watches:
        watch.created()
    for i in range(3):
        for kind in kinds:
            k.call("Put", rpc.PutRequest(key=kind + b"object", value=b"%d" % i))
    for kind, watch in zip(kinds, watches):
        k.say(kind.decode())
        watch.show_events(3)
        watch.end()


def progress_on_demand_every_tenth_of_a_second(k):
    """While a consistent read waits, progress is asked for every 100 ms; what it says must never be ahead of the events."""
    prefix = b"/registry/progress/"
    watch = k.watch(prefix, k.revision() + 1, member=0)
    watch.created()
    wanted, seen, answered = [], [], []
    done = threading.Event()

    def write():
        for i in range(60):
            answer, error = k.call("Put", rpc.PutRequest(key=prefix + b"%d" % (i % 7) if i % 2 else b"/registry/elsewhere", value=b"x"))
            assert error is None, error
            if i % 2:
                wanted.append(answer.header.revision)
            time.sleep(0.02)
        done.set()

    def ask():
        while not finished.is_set():
            watch.ask_progress()
            time.sleep(0.1)

    finished = threading.Event()
    threads = [threading.Thread(target=write), threading.Thread(target=ask)]
    for thread in threads:
        thread.start()
    late = []
    while True:
        answer = watch.next()
        assert isinstance(answer, rpc.WatchResponse) and not answer.canceled, answer
        for event in answer.events:
            seen.append(event.kv.mod_revision)
            if answered and event.kv.mod_revision <= answered[-1]:
                late.append((event.kv.mod_revision, answered[-1]))
        if not answer.events:
            assert answer.watch_id == -1, answer
            answered.append(answer.header.revision)
            # It is asked until it speaks for the newest revision, as the reader that waits does.
            if done.is_set() and answered[-1] >= k.revision():
                break
    finished.set()
    for thread in threads:
        thread.join()
    watch.end()
    assert seen == wanted, (seen, wanted)
    assert answered == sorted(answered), answered
    if not k.is_etcd:  # etcd is right from 3.4.25 and 3.5.8 on
        assert not late, late
    k.say(f"{len(seen)} events; progress spoke for the newest revision")


def compaction_is_won_by_one(k):
    """Two API servers compete by compact_rev_key's version; then lists and watches of what is gone are refused in words."""
    key = b"/registry/compacted/x"
    revisions = []
    for i in range(6):
        answer, _ = k.call("Put", rpc.PutRequest(key=key, value=b"%d" % i))
        revisions.append(answer.header.revision)
    k.compete_to_compact(0, revisions[0])  # one server, which compacts nothing the first time
    k.compete_to_compact(0, revisions[0])  # the other, too late: it learns version and value
    k.compete_to_compact(1, revisions[3])
    k.compact(revisions[3])
    k.compete_to_compact(1, revisions[4])
    k.compact(revisions[3])
    k.compact(revisions[5] + 1000)
    k.get(b"compact_rev_key")
    k.get(key, revisions[2])
    k.get(key, revisions[3])
    k.list(b"/registry/compacted/", limit=1, revision=revisions[1])
    k.list(b"/registry/compacted/", limit=1, revision=revisions[5] + 1000)
    watch = k.watch(b"/registry/compacted/", revisions[1])
    watch.created()
    watch.show_events(1)
    watch.end()
    watch = k.watch(b"/registry/compacted/", revisions[3])
    watch.created()
    watch.show_events(3)
    watch.end()


def compact_rev_key_is_watched(k):
    """Newer API servers watch it, and prune what they remember by its value."""
    version = k.call("Range", rpc.RangeRequest(key=b"compact_rev_key"))[0]
    version = version.kvs[0].version if version.kvs else 0
    watch = k.watch(b"compact_rev_key", k.revision() + 1)
    watch.created()
    for step in range(3):
        k.compete_to_compact(version + step, 100 + step)
    watch.show_events(3)
    watch.end()


def an_event_lease_of_a_thousand_objects(k):
    """Events share one lease; its end deletes them all in one revision, in the order of their keys."""
    prefix = b"/registry/events/"
    lease = k.grant(3600)
    for i in range(1000):
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=prefix + b"ns/%03d" % (i * 7919 % 1000), value=b"event %d" % i, lease=lease))
        compare = rpc.Compare(key=prefix + b"ns/%03d" % (i * 7919 % 1000), target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=0)
        answer, error = k.call("Txn", rpc.TxnRequest(compare=[compare], success=[put]))
        assert error is None and answer.succeeded, (answer, error)
    other = k.grant(3600)
    k.create(prefix + b"ns/other", b"of the next lease", lease=other)
    moved = k.get(prefix + b"ns/500").kvs[0]
    k.update(prefix + b"ns/500", b"moved to the next lease", moved.mod_revision, lease=other)
    k.count(prefix)
    answer, _ = k.call("LeaseTimeToLive", rpc.LeaseTimeToLiveRequest(ID=lease, keys=True))
    k.say(f"{len(answer.keys)} keys, granted {answer.grantedTTL}")
    watch = k.watch(prefix, k.revision() + 1)
    watch.created()
    k.ask("revoke", "LeaseRevoke", rpc.LeaseRevokeRequest(ID=lease))
    watch.show_events(999)
    watch.end()
    k.list(prefix)


def events_expire(k):
    prefix = b"/registry/events/short/"
    lease = k.grant(2)
    k.create(prefix + b"a", b"1", lease=lease)
    k.create(prefix + b"b", b"1", lease=lease)
    watch = k.watch(prefix, k.revision() + 1)
    watch.created()
    watch.show_events(2)
    watch.end()
    k.create(prefix + b"c", b"1", lease=lease)


def errors_in_words(k):
    """What is told apart by its text."""
    k.get(b"/registry/x", 1 << 40)
    k.ask("put with a lease that is not there", "Put", rpc.PutRequest(key=b"k", value=b"v", lease=4711))
    k.create(b"/registry/x", b"x", lease=4711)
    k.ask("get without a key", "Range", rpc.RangeRequest())
    k.ask("too large", "Put", rpc.PutRequest(key=b"/registry/large", value=b"x" * (1536 << 10)))
    ops = [rpc.RequestOp(request_put=rpc.PutRequest(key=b"k%d" % i)) for i in range(129)]
    k.ask("too many", "Txn", rpc.TxnRequest(success=ops))
    k.ask("twice", "Txn", rpc.TxnRequest(success=[ops[0], ops[0]]))
    k.ask("revoke none", "LeaseRevoke", rpc.LeaseRevokeRequest(ID=4711))


def the_health_key_and_the_size(k):
    k.get(b"/registry/health")
    status, error = k.call("Status", rpc.StatusRequest(), member=0)
    assert error is None and status.dbSize > 0 and status.leader and not status.errors, (status, error)
    k.say("status has a size")


def the_version_lets_consistent_reads_come_from_the_cache(k):
    """Progress on demand is used only from 3.4.31 and 3.5.13 on; Debian's etcd is older."""
    status, error = k.call("Status", rpc.StatusRequest(), member=0)
    assert error is None, error
    version = tuple(int(part) for part in re.match(r"(\d+)\.(\d+)\.(\d+)", status.version).groups())
    assert k.is_etcd or version >= (3, 5, 13), status.version


CASES = [create_update_and_delete_by_mod_revision, the_older_form_of_delete, lists_in_pages_at_a_pinned_revision,
         a_watch_goes_on_where_the_list_ended, watches_of_every_kind_at_once, compaction_is_won_by_one, compact_rev_key_is_watched,
         an_event_lease_of_a_thousand_objects, events_expire, errors_in_words, the_health_key_and_the_size,
         the_version_lets_consistent_reads_come_from_the_cache, progress_on_demand_every_tenth_of_a_second, updates_compete_and_one_wins]


def play(case, target):
    transcript = []
    server = ApiServer(target.cluster.endpoints, transcript)
    server.is_etcd = target.is_etcd
    try:
        wait_until(lambda: server.revision() > 0)
        case(server)
        if case is not updates_compete_and_one_wins:
            server.say(f"ends at revision {server.revision()}")
    finally:
        server.close()
    return "\n".join(transcript)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--show", action="store_true", help="print etcd's transcript")
    arguments, sys.argv[1:] = parser.parse_known_args()
    every = targets(os.environ.get("QUORATE_PROTOCOL", "raft"))
    used = [every["etcd"], every["quorate 1"], every["quorate 3"]]

    def check(case):
        start_stopped(used)
        played = side_by_side(lambda target: play(case, target), used)
        if arguments.show:
            print(played[used[0]])
        for tested in used[1:]:
            wrong = difference((used[0].name, played[used[0]]), (tested.name, played[tested]))
            assert not wrong, wrong

    run_on_targets(used, CASES, check)


if __name__ == "__main__":
    main()
