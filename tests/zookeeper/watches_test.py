#!/usr/bin/env python3
"""Tests the behavior in which ZooKeeper 3.9 differs from 3.8. With QUORATE_REAL_ZOOKEEPER=3.9, the tests run against that server."""
import itertools
import pathlib
import subprocess

from harness.cluster import PATIENCE_SECONDS
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import JAVA, class_path, ensemble, quorate_only, run, same
from harness.zookeeper.wire import Change, Error, Event

WATCH = {zk.CHILD_WATCHES: zk.get_children("/a", True), zk.DATA_WATCHES: zk.get_data("/a", True),
         zk.PERSISTENT_WATCHES: zk.add_watch("/a", zk.WATCH_PERSISTENT), zk.RECURSIVE_WATCHES: zk.add_watch("/a", zk.WATCH_RECURSIVE)}
DATA, CHILDREN = Event(Change.DATA, "/a"), Event(Change.CHILDREN, "/a")


def kinds_watched(client):
    return {kind for kind in WATCH if client.call(zk.check_watches("/a", kind)).error == Error.OK}


def events_of_changes(client):
    client.all_ok([zk.set_data("/a"), zk.set_data("/a"), zk.create("/a/b"), zk.delete("/a/b")])
    return client.events_so_far()


def expected_events(kinds):
    persistent, recursive = zk.PERSISTENT_WATCHES in kinds, zk.RECURSIVE_WATCHES in kinds
    return [event for event, fires in (
        (DATA, persistent or recursive or zk.DATA_WATCHES in kinds), (DATA, persistent or recursive),
        (Event(Change.CREATED, "/a/b"), recursive), (CHILDREN, persistent or zk.CHILD_WATCHES in kinds),
        (Event(Change.DELETED, "/a/b"), recursive), (CHILDREN, persistent)) if fires]


def watches_of_different_modes_on_one_path_coexist():
    with ensemble() as servers, servers.connect() as client:
        client.ok(zk.create("/a"))
        for kinds in [*itertools.permutations(WATCH, 2), tuple(WATCH)]:
            client.all_ok(WATCH[kind] for kind in kinds)
            same((kinds, events_of_changes(client)), (kinds, expected_events(kinds)))
            same(kinds_watched(client), set(kinds) - {zk.CHILD_WATCHES, zk.DATA_WATCHES})
            client.call(zk.remove_watches("/a", zk.ANY_WATCHES))
            same(events_of_changes(client), [])


def removing_one_kind_of_watch_leaves_the_other_kinds_and_other_clients():
    with ensemble() as servers, servers.connect() as client, servers.connect() as other:
        client.ok(zk.create("/a"))
        for removed in WATCH:
            client.all_ok(WATCH.values())
            same((kinds_watched(other), other.call(zk.remove_watches("/a")).error), (set(), Error.NO_WATCHER))
            same([client.call(zk.remove_watches("/a", removed)).error for _ in range(2)], [Error.OK, Error.NO_WATCHER])
            same(kinds_watched(client), set(WATCH) - {removed})
            same(events_of_changes(client), expected_events(set(WATCH) - {removed}))


def restored_watches_of_different_modes_coexist_and_missed_events_have_no_zxid():
    with ensemble() as servers, servers.connect() as client:
        client.ok(zk.create("/a"))
        client.ok(zk.set_watches2(client.zxid, ["/a", "/gone"], [], ["/a"], ["/a"], ["/a"]))
        same((client.events_so_far(), kinds_watched(client)), ([Event(Change.DELETED, "/gone", zxid=-1)], set(WATCH)))
        same(events_of_changes(client), expected_events(WATCH))


def events_carry_the_zxid_of_their_change():
    with ensemble(1, {"tickTime": 200, "maxSessionTimeout": 600_000}) as servers, servers.connect() as client:
        client.all_ok([zk.add_watch("/", zk.WATCH_RECURSIVE), zk.get_children("/", True)])
        (_, created), changed = client.all_ok([zk.create2("/a"), zk.set_data("/a")])
        same(client.events_so_far(), [Event(Change.CREATED, "/a", zxid=created.czxid), Event(Change.CHILDREN, "/", zxid=created.czxid),
                                      Event(Change.DATA, "/a", zxid=changed.mzxid)])
        # One command of Quorate can end several sessions, each at its own zxid.
        owners = [servers.connect() for _ in range(5)]
        for number, owner in enumerate(owners):
            owner.all_ok([zk.create(f"/{number}"), zk.create(f"/{number}/mine", b"", zk.OPEN, zk.EPHEMERAL)])
        client.events_so_far()
        for owner in owners:
            servers.connect(owner.session, timeout_ms=400).drop()
        for event in [client.event() for _ in owners]:
            same((event.change, event.zxid), (Change.DELETED, client.ok(zk.exists(event.path.removesuffix("/mine"))).pzxid))


def create2_in_a_multi_returns_a_stat():
    with ensemble() as servers, servers.connect() as client:
        results = client.ok(zk.multi([zk.create2("/a", b"data"), zk.create("/b")]))
        same(results, [(15, Error.OK, ("/a", client.ok(zk.exists("/a")))), (1, Error.OK, "/b")])


def exists_needs_read_permission_with_exists_checks_acl():
    with ensemble(1, {"existsChecksAcl": True}) as servers, servers.connect() as owner, servers.connect() as stranger:
        owner.ok(zk.add_auth("digest", b"ann:1"))
        owner.all_ok([zk.create("/a", b"", [(zk.ALL, "auth", "")]), zk.create("/a/open"), zk.exists("/a")])
        same([stranger.call(zk.exists(path, True)).error for path in ("/a", "/a/open", "/a/none")], [Error.NO_AUTH, Error.OK, Error.NO_NODE])
        same(kinds_watched(stranger), set())


@quorate_only
def exists_needs_no_permission_by_default():
    with ensemble() as servers, servers.connect() as client:
        client.all_ok([zk.create("/a", b"", [(zk.ADMIN, "world", "anyone")]), zk.exists("/a")])


def curator_cache_stays_current_beside_other_watches_of_its_client():
    jars = class_path("3.9")
    with ensemble(3) as servers:
        program = pathlib.Path(__file__).with_name("CacheCheck.java")
        subprocess.run([*JAVA, "-ea", "-cp", jars, program, servers.hosts], check=True, timeout=PATIENCE_SECONDS)


if __name__ == "__main__":
    run([watches_of_different_modes_on_one_path_coexist, removing_one_kind_of_watch_leaves_the_other_kinds_and_other_clients,
         restored_watches_of_different_modes_coexist_and_missed_events_have_no_zxid, events_carry_the_zxid_of_their_change,
         create2_in_a_multi_returns_a_stat, exists_needs_read_permission_with_exists_checks_acl, exists_needs_no_permission_by_default],
        slow=[curator_cache_stays_current_beside_other_watches_of_its_client])
