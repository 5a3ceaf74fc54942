#!/usr/bin/env python3
"""Tests ZooKeeper sessions while nodes fail, stall and restart, and cases that other implementations of the protocol got wrong.

Durations are checked only against lower bounds, so a slow machine cannot fail a test.
"""
import contextlib
import signal
import time

from harness.cluster import wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import REAL, ensemble, quorate_only, raises, run, same
from harness.zookeeper.wire import Change, Error, Event

SETTINGS = {"tickTime": 200, "maxSessionTimeout": 600_000, "4lw.commands.whitelist": "*", "znode.container.checkIntervalMs": 100}


def ephemeral(path):
    return zk.create(path, b"", zk.OPEN, zk.EPHEMERAL)


def numbered(path):
    return zk.create(path, b"", zk.OPEN, zk.SEQUENCE)


def resume_on(client, member):
    return member.connect(client.session, client.timeout_ms, client.zxid)


def wait_gone(client, path):
    wait_for(f"{path} to go", lambda: client.call(zk.exists(path)).error == Error.NO_NODE)


def errors(replies):
    return [reply.error for reply in replies]


def monitored(member):
    return dict(line.split("\t") for line in zk.word(member.address, "mntr").splitlines())


def connect_response_matches_the_request_format_and_clamps_the_timeout():
    with ensemble(1, {"tickTime": 2000}) as servers:
        for read_only, length in ((None, 36), (False, 37), (True, 37)):
            for requested, granted in ((-1, 4000), (1, 4000), (12_345, 12_345), (2**31 - 1, 40_000)):
                with zk.Socket(servers.hosts) as connection:
                    connection.write(zk.greeting(timeout_ms=requested, read_only=read_only))
                    answer = connection.read_frame()
                    same((len(answer), answer[:8], answer[36:].strip(b"\0")), (length, zk.pack("ii", 0, granted), b""))


def a_session_is_resumed_on_any_member_with_ephemerals_and_watches():
    with ensemble(3, SETTINGS) as servers:
        client, other = servers.members[2].connect(), servers.connect()
        session = client.session
        client.all_ok([ephemeral("/mine"), *map(zk.create, ["/data", "/children", "/persistent", "/recursive"])])
        for member in servers.members:
            client.drop()
            client, new = resume_on(client, member), f"/{member.name}"
            same((client.session, client.ok(zk.exists("/mine")).owner, client.ok(zk.get_ephemerals())), (session, session.id, ["/mine"]))
            client.ok(zk.set_watches2(client.zxid, ["/data"], [new], ["/children"], ["/persistent"], ["/recursive"]))
            same(client.events_so_far(), [])
            other.all_ok([*map(zk.set_data, ["/data", "/persistent"] * 2), *map(zk.create, [new, "/children" + new, "/recursive" + new])])
            same(client.events_so_far(), [Event(Change.DATA, "/data"), *[Event(Change.DATA, "/persistent")] * 2, Event(Change.CREATED, new),
                                          Event(Change.CHILDREN, "/children"), Event(Change.CREATED, "/recursive" + new)])
        client.drop()
        other.all_ok([zk.set_data("/data"), zk.delete("/n1"), zk.create("/new"), zk.create("/children/new")])
        back = resume_on(client, servers.members[0])
        back.ok(zk.set_watches(client.zxid, ["/data", "/n1", "/n2"], ["/new"], ["/children"]))
        same(back.events, [Event(Change.DATA, "/data"), Event(Change.DELETED, "/n1"), Event(Change.CREATED, "/new"),
                           Event(Change.CHILDREN, "/children")])
        back.close()
        same(other.current(zk.exists("/mine")).error, Error.NO_NODE)


def a_session_that_is_gone_is_reported_as_expired():
    with ensemble(3, SETTINGS) as servers:
        closed, watcher = servers.connect(), servers.connect()
        closed.close()
        silent = short_lived(servers.leader_first()[1], "/silent", 1000)
        same(silent.rest(), [])
        wait_gone(watcher, "/silent")
        for member in servers.members:
            for session in (closed.session, silent.session, (0x1234, bytes(16))):
                with zk.Socket(member.address) as connection:
                    connection.write(zk.greeting(session))
                    same(connection.rest(), [zk.pack("iiqb?", 0, 0, 0, bytes(16), False)])


def short_lived(member, path, timeout_ms):
    """Returns a client whose session owns the ephemeral znode `path`. Its `renewed` is a time just before the session's last request."""
    def attempt():
        client = member.connect(timeout_ms=timeout_ms)
        time.sleep(timeout_ms / 3000)
        client.renewed = time.monotonic()
        return not client.call(ephemeral(path)).error and client
    return wait_for(f"a session that lives to make {path}", attempt)


def reads_and_pings_through_followers_keep_a_session_alive():
    def kept_alive(seconds):
        """Keeps two sessions alive for three timeouts. Returns False if the machine stalled for so long that they may rightly have expired."""
        beats = [time.monotonic()]
        try:
            reader, pinger = (member.connect(timeout_ms=seconds * 1000) for member in followers)
            reader.ok(ephemeral(f"/reader{seconds}"))
            pinger.ok(ephemeral(f"/pinger{seconds}"))
            while beats[-1] < beats[0] + 3 * seconds:
                reader.ok(zk.exists("/"))
                pinger.ok(zk.ping())
                watcher.ok(zk.set_data("/"))
                time.sleep(0.05)
                beats.append(time.monotonic())
            return watcher.all_ok([zk.exists(f"/reader{seconds}"), zk.exists(f"/pinger{seconds}")])
        except (zk.Closed, AssertionError):
            if max(later - earlier for earlier, later in zip(beats, [*beats[1:], time.monotonic()])) < seconds / 8:
                raise
            return False

    with ensemble(3, SETTINGS) as servers:
        leader, *followers = servers.leader_first()
        watcher = leader.connect()
        assert any(map(kept_alive, (2, 8, 32)))


def session_does_not_expire_early_with_or_without_a_leader_change():
    with ensemble(3, SETTINGS) as servers:
        for kill in (False, True):
            leader, follower, third = servers.leader_first()
            client = short_lived(follower, "/mine", 2000)
            client.drop()
            if kill:
                leader.kill()

            def gone():
                with third.connect() as watcher:
                    return watcher.current(zk.exists("/mine")).error == Error.NO_NODE
            wait_for("the session to end", gone)
            assert time.monotonic() - client.renewed >= 2, "it ended early"


@quorate_only
def a_session_does_not_end_early_when_its_member_dies_right_after_an_answer():
    with ensemble(3, SETTINGS) as servers:
        leader, follower, _ = servers.leader_first()
        watcher, client = leader.connect(), short_lived(follower, "/mine", 1500)
        time.sleep(0.5)  # The ping then moves the deadline by a third of the timeout.
        sent = time.monotonic()
        with contextlib.suppress(zk.Closed):  # The session expires if the machine stalls for the whole timeout.
            client.ok(zk.ping())
            client.renewed = sent
        follower.kill()
        wait_gone(watcher, "/mine")
        assert time.monotonic() - client.renewed >= 1.5, "it ended early"


def a_short_session_does_not_end_early_when_its_member_falls_silent():
    with ensemble(3, SETTINGS) as servers:
        leader, follower, _ = servers.leader_first()
        watcher, client = leader.connect(), short_lived(follower, "/mine", 800)
        with contextlib.suppress(zk.Closed):  # The session expires if the machine stalls for the whole timeout.
            for pause in (0.2, 0.08):  # The renewal for the second ping is deferred, and is never logged.
                time.sleep(pause)
                sent = time.monotonic()
                client.ok(zk.ping())
                client.renewed = sent
        follower.process.send_signal(signal.SIGSTOP)
        wait_gone(watcher, "/mine")
        assert time.monotonic() - client.renewed >= 0.8, "it ended early"
        follower.kill()


def pipelines_are_answered_in_order():
    with ensemble(3, SETTINGS) as servers:
        for member in servers.members:
            client, path = member.connect(), f"/{member.name}"
            client.ok(zk.create(path))
            replies = client.pipeline(request for n in range(100) for request in (zk.set_data(path, b"%d" % n, n), zk.get_data(path),
                                                                                  zk.delete(path, n), zk.ping()))
            same(errors(replies), [Error.OK, Error.OK, Error.BAD_VERSION, Error.OK] * 100)
            same([reply.value[0] for reply in replies[1::4]], [b"%d" % n for n in range(100)])
            same([reply.zxid for reply in replies], sorted(reply.zxid for reply in replies))


def an_event_comes_before_any_answer_that_shows_its_effect():
    with ensemble(3, SETTINGS) as servers:
        writer, reader = (member.connect() for member in servers.leader_first()[:2])
        reader.all_ok([zk.create("/a"), zk.add_watch("/a")])
        for version in range(1, 100):
            writer.send(zk.set_data("/a"))
            while reader.ok(zk.exists("/a")).version < version:
                pass
            same((len(reader.events), writer.reply().error), (version, Error.OK))


def an_unknown_outcome_closes_the_connection():
    with ensemble(3, SETTINGS) as servers:
        leader, *followers = servers.leader_first()
        client = leader.connect()
        client.ok(ephemeral("/mine"))
        with followers[0].frozen(), followers[1].frozen():
            client.send(zk.create("/first"), zk.exists("/"), zk.create("/second"))
            same(client.rest(), [])
        names = set(wait_for("an answer", lambda: resume_on(client, leader).ok(zk.get_children("/")))) - {"zookeeper"}
        assert names in ({"mine"}, {"mine", "first"}, {"mine", "first", "second"}), names


def writes_in_flight_on_the_old_node_fail_after_the_session_moves():
    with ensemble(3, SETTINGS) as servers:
        _, former, latter = servers.leader_first()
        old = former.connect()
        old.ok(zk.create("/a"))
        with former.frozen():
            old.send(zk.set_data("/a", b"first"), zk.multi([zk.set_data("/a", b"first")]))
            new = resume_on(old, latter)
            new.ok(zk.set_data("/a", b"second"))
        assert Error.OK not in errors(old.rest())
        data, stat = new.current(zk.get_data("/a")).value
        same((data, stat.version), (b"second", 1))


@quorate_only
def a_session_that_moves_under_writes_keeps_their_order():
    with ensemble(3, SETTINGS) as servers:
        client, found = servers.connect(), {}
        for turn, index in enumerate([0, 1, 1, 2, 2, 0, 2, 1, 0]):
            client.ok(zk.create(f"/{turn}"))
            client.send(*(numbered(f"/{turn}/{n:03}-") for n in range(300)))
            old, client = client, resume_on(client, servers.members[index])
            names = found[f"/{turn}"] = sorted(client.ok(zk.get_children(f"/{turn}")))
            same(names, [f"{n:03}-{n:010}" for n in range(len(names))])
            old.send(zk.create(f"/{turn}/late"))
            assert errors(old.rest()).count(Error.OK) <= len(names), "an answered write is not there"
        same({path: sorted(client.current(zk.get_children(path)).value) for path in found}, found)


def writes_in_flight_when_the_leader_dies_leave_no_gap():
    with ensemble(3, SETTINGS) as servers:
        leader, follower, third = servers.leader_first()
        client, replies = follower.connect(), []
        client.ok(zk.create("/a"))
        with leader.frozen():
            client.send(*(numbered(f"/a/{n:03}-") for n in range(100)))
            leader.kill()
        with contextlib.suppress(zk.Closed):
            for n in range(100, 200):
                client.send(numbered(f"/a/{n:03}-"))
                time.sleep(0.005)  # Spreads the writes over the time before and after the election.
            while client.unanswered:
                replies.append(client.reply())
        names = sorted(wait_for("an answer", lambda: resume_on(client, third).current(zk.get_children("/a"))).value)
        same(names, [f"{n:03}-{n:010}" for n in range(len(names))])
        same([reply.value for reply in replies], [f"/a/{name}" for name in names[:len(replies)]])


def a_member_that_is_behind_a_client_does_not_serve_it():
    with ensemble(3, SETTINGS) as servers:
        leader, behind, _ = servers.leader_first()
        client = leader.connect()
        for session in (None, client.session):
            with raises(ConnectionError):
                zk.Connection(behind.address, session, zxid=0x15_0000_0000)
        behind.kill()
        client.all_ok([zk.create("/a"), *[zk.set_data("/a", bytes(1000))] * 500])
        same(resume_on(client, behind.start()).ok(zk.exists("/a")).version, 500)


def a_read_after_sync_is_current_on_a_follower():
    with ensemble(3, SETTINGS) as servers:
        leader, follower, _ = servers.leader_first()
        writer, reader = leader.connect(), follower.connect()
        for _ in range(10):
            with follower.frozen():
                reader.send(zk.ping())  # Makes the follower read this connection first when it resumes.
                stat = writer.all_ok([zk.set_data("/", bytes(10_000))] * 10)[-1]
                reader.send(zk.sync(), zk.exists("/"))
            same([reader.reply().value for _ in range(3)], [None, "/", stat])


@quorate_only
def a_read_after_sync_is_current_on_a_leader_that_has_been_replaced():
    with ensemble(3, SETTINGS) as servers:
        leader, *followers = servers.leader_first()
        reader = leader.connect()
        with leader.frozen():
            successor = wait_for("another leader", lambda: next((member for member in followers if member.leads()), None))
            stat = successor.connect().ok(zk.set_data("/"))
            reader.send(zk.sync(), zk.exists("/"))
        with contextlib.suppress(zk.Closed):  # Closing the connection is also correct, because it returns no stale data.
            same([reader.reply().value for _ in range(2)], ["/", stat])
        same(resume_on(reader, leader).current(zk.exists("/")).value, stat)


def minority_in_read_only_mode_serves_only_read_only_clients():
    # A read-only ZooKeeper needs these settings to open a session.
    local = {"localSessionsEnabled": True, "localSessionsUpgradingEnabled": True} if REAL else {}
    with ensemble(3, SETTINGS | local | {"readonlymode.enabled": True}) as servers:
        leader, lone, third = servers.leader_first()
        ordinary = lone.connect()
        ordinary.ok(zk.create("/a", b"x", zk.OPEN, zk.EPHEMERAL))
        third.kill()
        leader.kill()
        same(ordinary.rest(), [])
        reader = lone.connect(read_only=True)
        same((reader.read_only, reader.ok(zk.get_data("/a"))[0]), (True, b"x"))
        for request in (zk.set_data("/a"), zk.create("/b"), zk.delete("/a"), zk.set_acl("/a", zk.OPEN), zk.multi([zk.delete("/a")]), zk.sync()):
            same((request, reader.call(request).error), (request, Error.NOT_READ_ONLY))
        with raises(ConnectionError):
            zk.Connection(lone.address)
        leader.start()
        same(reader.rest(), [])
        same(resume_on(ordinary, lone).ok(zk.set_data("/a")).version, 1)
        same(lone.connect(read_only=True).read_only, False)


def minority_without_read_only_mode_answers_only_four_letter_words():
    with ensemble(3, SETTINGS) as servers:
        leader, lone, third = servers.leader_first()
        client = lone.connect(read_only=True)
        third.kill()
        leader.kill()
        same(client.rest(), [])
        with raises(ConnectionError):
            zk.Connection(lone.address, read_only=True)
        same(zk.word(lone.address, "ruok"), "imok")
        assert zk.word(lone.address, "srvr") and zk.word(lone.address, "mntr")


def new_ensemble_serves_before_its_last_member_starts():
    with ensemble(3, start=False) as servers:
        *first, last = servers.members
        for member in first:
            member.start()
        servers.connect().ok(zk.create("/early", b"data"))
        last.start()
        same(last.connect().current(zk.get_data("/early")).value[0], b"data")


def populate(client):
    """Creates each kind of state that a member must preserve, and returns it as tree() reads it."""
    client.all_ok([zk.create("/a", None, [(zk.ALL, "ip", "127.0.0.0/8")]), numbered("/a/n"), numbered("/a/n"), zk.delete("/a/n0000000001"),
                   zk.set_data("/a/n0000000000", b"x"), zk.set_acl("/a/n0000000000", [(zk.READ, "world", "anyone")]),
                   zk.create_container("/box"), ephemeral("/box/mine")])
    return tree(client)


def tree(client):
    paths = ["/a", "/a/n0000000000", "/box", "/box/mine"]
    return client.all_ok([zk.get_ephemerals(), *(read(path) for path in paths for read in (zk.get_data, zk.get_acl, zk.get_children))])


def check_session_and_tree(member, client, expected):
    client = resume_on(client, member)
    same(tree(client), expected)
    same(client.ok(numbered("/a/n")), "/a/n0000000002")
    client.close()
    wait_gone(member.connect(), "/box")


def sessions_outlive_a_restart_of_all_members():
    for size in (1, 3):
        with ensemble(size, SETTINGS) as servers:
            client = servers.connect()
            expected = populate(client)
            abandoned = short_lived(servers.members[0], "/abandoned", 1000)
            for member in servers.members:
                member.kill()
            for member in servers.members:
                member.start()
            servers.wait_healthy()
            check_session_and_tree(servers.members[-1], client, expected)
            newcomer = servers.connect()
            assert newcomer.session.id not in (client.session.id, abandoned.session.id), "an id is used again"
            wait_gone(newcomer, "/abandoned")


def member_that_caught_up_from_a_snapshot_has_the_sessions():
    flags = ["-Dzookeeper.forceSnapshotSync=true"] if REAL else ["--memory", "64MiB", "--log-keep", "1MiB"]
    with ensemble(3, SETTINGS, flags=flags) as servers:
        leader, victim, third = servers.leader_first()
        ended = victim.connect()
        ended.ok(ephemeral("/ended"))
        victim.kill()
        resume_on(ended, leader).close()
        client = leader.connect()
        expected = populate(client)
        if not REAL:
            index = leader.metric("quorate_applied_index")
            servers.fill(12)
            wait_for("the log to be released", lambda: all(member.metric("quorate_log_first_index") > index for member in (leader, third)))
        same(victim.start().connect().current(zk.exists("/ended")).error, Error.NO_NODE)
        assert REAL or wait_for("the snapshot", lambda: victim.metric("quorate_snapshots_installed_total"))
        with raises(zk.Expired):
            resume_on(ended, victim)
        check_session_and_tree(victim, client, expected)


def containers_and_ttl_nodes_are_reaped_after_the_leader_restarts():
    with ensemble(3, SETTINGS | {"extendedTypesEnabled": True}) as servers:
        client = servers.connect()
        client.ok(zk.multi([*map(zk.create_container, ["/unused", "/outer", "/outer/inner", "/full"]), zk.create("/outer/inner/a"),
                            zk.create("/full/a"), zk.create_ttl("/long", b"", zk.OPEN, zk.TTL, 3_600_000),
                            zk.create_ttl("/parent", b"", zk.OPEN, zk.TTL, 1000), zk.create("/parent/a")]))
        leader = servers.leader()
        leader.kill()
        leader.start()
        servers.wait_healthy()
        client = servers.connect()
        client.all_ok([zk.exists("/outer", True), zk.exists("/outer/inner", True), zk.delete("/outer/inner/a")])
        same([client.event(), client.event()], [Event(Change.DELETED, "/outer/inner"), Event(Change.DELETED, "/outer")])
        wait_gone(client, client.ok(zk.create_ttl("/short", b"", zk.OPEN, zk.TTL_SEQUENCE, 1000))[0])
        touched = time.monotonic()
        client.all_ok([zk.set_data("/parent"), zk.delete("/parent/a")])
        wait_gone(client, "/parent")
        assert time.monotonic() - touched > 0.9, "setData did not begin the time anew"
        same(sorted(client.ok(zk.get_children("/"))), ["full", "long", "unused", "zookeeper"])


def parent_stat_changes_when_a_child_is_deleted_but_not_when_set():
    with ensemble(1, SETTINGS) as servers:
        client = servers.connect()
        before = client.all_ok([zk.create("/a"), zk.create("/a/b"), zk.exists("/a")])[-1]
        same(client.all_ok([zk.set_data("/a/b"), zk.exists("/a")])[-1], before)
        zxid = client.call(zk.delete("/a/b")).zxid
        same(client.ok(zk.exists("/a")), before._replace(cversion=2, children=0, pzxid=zxid))


def a_multi_fires_all_watches_or_none():
    with ensemble(1, SETTINGS) as servers:
        client, writes = servers.connect(), [zk.set_data("/a"), zk.create("/b")]
        client.pipeline([zk.create("/a"), zk.exists("/a", True), zk.exists("/b", True), zk.get_children("/", True)])
        failed = client.call(zk.multi([writes[0], zk.check("/a", 0), writes[1]]))
        same((failed.error, errors(failed.value), client.events_so_far()), (Error.OK, [Error.OK, Error.BAD_VERSION, Error.RUNTIME_INCONSISTENCY], []))
        same(client.ok(zk.multi(writes))[0].value.mzxid, client.ok(zk.exists("/b")).czxid)
        same(client.events, [Event(Change.DATA, "/a"), Event(Change.CREATED, "/b"), Event(Change.CHILDREN, "/")])


def creating_a_ttl_node_while_disabled_fails_only_that_request():
    with ensemble(1, SETTINGS) as servers:
        same(errors(servers.connect().pipeline([zk.create_ttl("/a", b"", zk.OPEN, zk.TTL, 1000), zk.create("/a")])), [Error.UNIMPLEMENTED, Error.OK])


def watches_that_fired_or_lost_their_connection_are_forgotten(thousands=3):
    with ensemble(1, SETTINGS) as servers:
        client, paths = servers.connect(), [f"/{n}" for n in range(1000)]

        def wait_count(count):
            wait_for(f"{count} watches", lambda: monitored(servers.members[0])["zk_watch_count"] == str(count))
        client.ok(zk.multi([*map(zk.create, paths)]))
        for _ in range(thousands):
            client.all_ok([zk.set_watches(client.zxid, paths), zk.multi([*map(zk.set_data, paths)])])
            same(len(client.events_so_far()), 1000)
        wait_count(0)
        client.ok(zk.set_watches(client.zxid, paths, ["/none"], paths))
        wait_count(2001)
        client.drop()
        wait_count(0)


def a_million_watches_are_forgotten():
    watches_that_fired_or_lost_their_connection_are_forgotten(1000)


if __name__ == "__main__":
    run([connect_response_matches_the_request_format_and_clamps_the_timeout,
         a_session_is_resumed_on_any_member_with_ephemerals_and_watches,
         a_session_that_is_gone_is_reported_as_expired,
         reads_and_pings_through_followers_keep_a_session_alive,
         session_does_not_expire_early_with_or_without_a_leader_change,
         a_session_does_not_end_early_when_its_member_dies_right_after_an_answer,
         a_short_session_does_not_end_early_when_its_member_falls_silent,
         pipelines_are_answered_in_order,
         an_event_comes_before_any_answer_that_shows_its_effect,
         an_unknown_outcome_closes_the_connection,
         writes_in_flight_on_the_old_node_fail_after_the_session_moves,
         a_session_that_moves_under_writes_keeps_their_order,
         writes_in_flight_when_the_leader_dies_leave_no_gap,
         a_member_that_is_behind_a_client_does_not_serve_it,
         a_read_after_sync_is_current_on_a_follower,
         a_read_after_sync_is_current_on_a_leader_that_has_been_replaced,
         minority_in_read_only_mode_serves_only_read_only_clients,
         minority_without_read_only_mode_answers_only_four_letter_words,
         new_ensemble_serves_before_its_last_member_starts,
         sessions_outlive_a_restart_of_all_members,
         member_that_caught_up_from_a_snapshot_has_the_sessions,
         containers_and_ttl_nodes_are_reaped_after_the_leader_restarts,
         parent_stat_changes_when_a_child_is_deleted_but_not_when_set,
         a_multi_fires_all_watches_or_none,
         creating_a_ttl_node_while_disabled_fails_only_that_request,
         watches_that_fired_or_lost_their_connection_are_forgotten],
        slow=[a_million_watches_are_forgotten])
