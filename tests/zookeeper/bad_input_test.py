#!/usr/bin/env python3
"""Sends invalid and extreme requests to the ZooKeeper port.

The server must answer as ZooKeeper does, use bounded resources, and keep serving other clients.
"""
import contextlib
import random

from harness import cluster
from harness.cluster import wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import REAL, ensemble, quorate_only, raises, run, same
from harness.zookeeper.wire import Change, Error, Event
from sequences import Generator

FRAME_MAX, INT_MAX, MIB = 0xfffff, 2**31 - 1, 1 << 20


@contextlib.contextmanager
def server_with_a_bystander(settings=None):
    """Yields a server that has the znode /a, and an uninvolved client whose connection, ephemeral znode and watch must survive the block."""
    with ensemble(1, {"maxSessionTimeout": 600_000, "maxClientCnxns": 0, **(settings or {})}) as servers:
        bystander = servers.connect(source="127.0.0.9")
        bystander.all_ok([zk.create("/a"), zk.create("/bystander", b"", zk.OPEN, zk.EPHEMERAL), zk.exists("/bystander", True)])
        yield servers.members[0]
        bystander.ok(zk.set_data("/bystander", b"", 0))
        same(bystander.events, [Event(Change.DATA, "/bystander")])


def expect_errors(server, table):
    """Checks that each request gets the error that `table` lists it under, and that the connection stays usable."""
    wrong = []
    for error, requests in table.items():
        for request in requests:
            with server.connect() as client:
                try:
                    got = client.pipeline([request, zk.exists("/a")])[0].error
                except zk.Closed as closed:
                    got = closed
            if got != error:
                wrong.append(f"\n      {repr(request)[:150]}: {got!r} in place of {error!r}")
    assert not wrong, "".join(wrong)


def a_wrong_length_closes_the_connection_and_leaves_the_session():
    with server_with_a_bystander() as server:
        session = server.connect().session
        for data in [*(zk.pack("i", n) for n in (-1, -2**31, FRAME_MAX + 1, INT_MAX)), *(zk.frame(bytes(n)) for n in (0, 3, 7)),
                     b"GET / HTTP/1.1\r\n\r\n", zk.frame(zk.pack("ii", -4, 100))]:
            for connection in (zk.Socket(server.address), server.connect(session)):
                connection.write(data)
                same((data, connection.rest()), (data, []))


def fragmented_frames_are_served_and_truncated_frames_are_ignored():
    with server_with_a_bystander() as server:
        request = zk.frame(zk.pack("ii", 1, 1) + zk.create("/b").body())
        for length in range(0, len(request), 3):
            with zk.Socket(server.address) as stranger, server.connect() as client:
                stranger.write(zk.greeting()[:length])
                client.write(request[:length])
        with zk.Socket(server.address) as connection:
            for byte in zk.greeting((0, None)) + request:
                connection.write(bytes([byte]))
            same((len(connection.read_frame()), connection.read_frame()[12:]), (37, zk.pack("is", 0, "/b")))


def malformed_body_fails_only_its_own_request():
    whole = [zk.create("/b"), zk.set_data("/a"), zk.get_data("/a"), zk.multi([zk.delete("/a")]), zk.set_watches(0, ["/a"])]
    with server_with_a_bystander() as server:
        expect_errors(server, {
            Error.MARSHALLING: [*map(zk.raw, [*range(1, 10), *range(12, 20), 21, 22, 101, *range(103, 107)]),
                                *(zk.raw(request.code, request.body()[:-1]) for request in whole),
                                *(zk.raw(4, zk.pack("i?", length, False)) for length in (-2, INT_MAX)),
                                zk.raw(5, zk.pack("sii", "/a", -2, -1)), zk.raw(1, zk.pack("sbii", "/b", b"", INT_MAX, 0)),
                                zk.raw(101, zk.pack("qi", 0, INT_MAX))],
            Error.INVALID_ACL: [zk.raw(1, zk.pack("sbii", "/b", b"", -2, 0))],  # A negative count is read as no entries.
            Error.OK: [zk.raw(101, zk.pack("qiii", 0, -2, -2, -2)), zk.raw(3, zk.exists("/a").body() + b"more")]})


def null_fields_get_the_same_errors_as_in_zookeeper():
    with server_with_a_bystander() as server:
        expect_errors(server, {
            Error.MARSHALLING: [*(make(None) for make in (zk.create, zk.delete, zk.exists, zk.get_data, zk.get_children)),
                                zk.set_watches(0, None, None, None), zk.create("/b", b"", [(zk.ALL, "world", None)])],
            Error.BAD_ARGUMENTS: [zk.set_data(None)],
            Error.INVALID_ACL: [zk.create("/b", b"", [(zk.ALL, None, None)])],
            Error.OK: [zk.sync(None)]})


def invalid_operation_in_a_multi_fails_only_that_multi():
    invalid = [zk.get_data("/a"), zk.raw(999), zk.multi([]), zk.set_acl("/a", zk.OPEN), zk.close_session()]
    with server_with_a_bystander() as server:
        expect_errors(server, {Error.MARSHALLING: [*(zk.multi([zk.delete("/a"), one]) for one in invalid), zk.multi_read([zk.exists("/a")])],
                               Error.OK: [zk.exists("/a")]})


def an_unknown_operation_is_answered_and_closes_the_connection():
    earlier = [] if REAL else [zk.set_data("/a"), zk.exists("/a")] * 20  # ZooKeeper disconnects without answering earlier requests.
    with server_with_a_bystander() as server:
        for code in (0, 10, 999, -1, INT_MAX):
            client = server.connect()
            client.send(*earlier, zk.raw(code, b"body"))
            replies = client.rest()
            same([reply.error for reply in replies], [Error.OK] * len(earlier) + [Error.UNIMPLEMENTED])
            same(replies[-1].zxid, -1)


def hostile_paths_are_rejected_or_stored_literally():
    not_utf8 = [b"/\xff", b"/a\xc0\xaf", b"/\xed\xa0\x80", b"/\xe2\x82"]
    names = ["<script>", "%2e%2e", "$(x)", "..\\..", "%s%n{}", "x" * 100_000]
    with server_with_a_bystander() as server:
        expect_errors(server, {
            Error.BAD_ARGUMENTS: [*map(zk.create, [*not_utf8, "", "a", "/a/", "/a/..", "/a\0b", "/\x1b[2J", "/a\n"]), zk.exists("/a\0"),
                                  *map(zk.delete, ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"])],
            Error.NO_NODE: [*map(zk.exists, [*not_utf8, "/a/../a", "//a"]), zk.create("/a" * 100_000), zk.get_children("/" * 100_000)],
            Error.OK: [zk.create(f"/a/{name}") for name in names]})
        client = server.connect()
        same(sorted(client.ok(zk.get_children("/a"))), sorted(names))
        client.all_ok(zk.create("/d" * depth) for depth in range(1, 1001))
        same(client.ok(zk.get_all_children_number("/d")), 999)


def second_connection_to_a_session_closes_the_first():
    with server_with_a_bystander() as server:
        first = server.connect()
        first.all_ok([zk.create("/mine", b"", zk.OPEN, zk.EPHEMERAL), zk.exists("/mine", True)])
        for _ in range(10):
            second = server.connect(first.session)
            same(first.rest(), [])
            same((second.ok(zk.set_data("/mine")).owner, second.events), (first.session.id, []))
            first = second


def wrong_password_cannot_resume_a_session():
    with server_with_a_bystander() as server:
        owner, other = server.connect(), server.connect()
        owner.ok(zk.create("/mine", b"", zk.OPEN, zk.EPHEMERAL))
        number, right = owner.session
        for password in (None, b"", bytes(16), right[:15], right + b"\0", right[:15] + bytes([right[15] ^ 1]), other.session.password):
            with raises(zk.Expired):
                zk.Connection(server.address, (number, password))
        if REAL:  # ZooKeeper disconnects the owner before it checks the password.
            owner = server.connect(owner.session)
        same(owner.ok(zk.set_data("/mine")).owner, number)


def a_failed_login_closes_the_connection():
    with server_with_a_bystander() as server:
        for scheme, secret in (("other", b"x"), (None, None), ("digest", None)):
            client = server.connect()
            client.send(zk.add_auth(scheme, secret))
            same(client.rest(), [zk.Reply(-4, 0, Error.AUTH_FAILED, None)])


def request_larger_than_jute_maxbuffer_closes_the_connection():
    for limit in (FRAME_MAX, 5000, 3 * MIB):
        with server_with_a_bystander({} if limit == FRAME_MAX else {"jute.maxbuffer": limit}) as server:
            data = random.Random(0).randbytes(limit - 8 - len(zk.set_data("/a").body()))
            server.connect().ok(zk.set_data("/a", data))
            for request in (zk.set_data("/a", data + b"x"), zk.multi([zk.set_data("/a", data[:limit // 2])] * 2)):
                with raises(zk.Closed):
                    server.connect().call(request)
            got, stat = server.connect().ok(zk.get_data("/a"))
            same((stat.version, got), (1, data))


@quorate_only
def megabytes_of_ephemerals_are_listed_and_end_with_their_session():
    names = [f"{n:01000}" for n in range(5000)]
    with ensemble(1, {"maxSessionTimeout": 600_000}) as servers:
        server, client = servers.members[0], servers.connect()
        client.all_ok([zk.create("/a"), *(zk.create(f"/a/{name}", b"", zk.OPEN, zk.EPHEMERAL) for name in names)])
        same((sorted(client.ok(zk.get_children("/a"))), len(client.ok(zk.get_ephemerals()))), (names, len(names)))
        client.close()
        server.kill()
        same(server.start().connect().ok(zk.get_children("/a")), [])


def a_million_children_are_listed():
    with server_with_a_bystander() as server:
        client, thousand = server.connect(), zk.multi([zk.create("/a/", b"", zk.OPEN, zk.SEQUENCE)] * 1000).body()
        for _ in range(1000):
            same(client.call(zk.raw(14, thousand)).error, Error.OK)
        same(sorted(client.ok(zk.get_children("/a"))), [f"{n:010}" for n in range(1_000_000)])


def refuses(server, source):
    with raises(ConnectionError):
        zk.Connection(server.address, source=source)


def connections_are_limited_per_address_and_in_total():
    with server_with_a_bystander({"maxClientCnxns": 5, "maxCnxns": 9}) as server:
        clients = [server.connect(source="127.0.0.2") for _ in range(5)]
        refuses(server, "127.0.0.2")
        clients += [server.connect(source="127.0.0.3") for _ in range(3)]
        refuses(server, "127.0.0.4")
        clients.pop(0).drop()
        for client in (*clients, server.connect(source="127.0.0.2")):
            client.ok(zk.ping())


@quorate_only
def sessions_are_limited_per_address_and_in_total():
    def abandoned(source):
        with server.connect(source=source) as client:
            return client.session

    with server_with_a_bystander({"maxSessionsPerAddress": 5, "maxSessions": 9}) as server:
        sessions = [abandoned("127.0.0.2") for _ in range(5)]
        refuses(server, "127.0.0.2")
        sessions += [abandoned("127.0.0.3") for _ in range(3)]
        refuses(server, "127.0.0.4")
        server.connect(sessions[0], source="127.0.0.2").close()
        assert abandoned("127.0.0.2") not in sessions


@quorate_only
def watches_are_limited_for_each_connection():
    paths = [f"/{n}" for n in range(100)]
    with server_with_a_bystander({"maxWatches": 100}) as server:
        for one_more in (zk.exists("/b", True), zk.get_children("/a", True), zk.add_watch("/a", zk.WATCH_RECURSIVE), zk.set_watches(0, [], ["/b"])):
            client = server.connect()
            client.pipeline([zk.exists("/a", True), zk.set_data("/a"), *(zk.exists(path, True) for path in paths * 2)])
            client.ok(zk.ping())
            with raises(zk.Closed):
                client.call(one_more)
                client.call(zk.ping())


@contextlib.contextmanager
def growing_less_than(mib, server):
    before = server.resident_bytes(peak=True)
    yield
    cluster.assert_growth_below(mib << 20, before, server.resident_bytes(peak=True))


@quorate_only
def replies_to_a_client_that_does_not_read_use_bounded_memory():
    with server_with_a_bystander() as server, growing_less_than(200, server):
        non_reader, other = server.connect(), server.connect()
        other.ok(zk.set_data("/a", bytes(1_000_000)))
        non_reader.send(zk.create("/begun"), *[zk.get_data("/a")] * 1000)
        wait_for("the first request", lambda: not other.call(zk.exists("/begun")).error)
        for _ in range(50):
            other.ok(zk.set_data("/begun"))
        same([non_reader.reply().error for _ in range(100)], [Error.OK] * 100)


@quorate_only
def a_small_multi_read_cannot_request_gigabytes():
    with server_with_a_bystander() as server, growing_less_than(700, server):
        client = server.connect()
        client.ok(zk.set_data("/a", bytes(1_000_000)))
        client.send(zk.multi_read([zk.get_data("/a")] * 1500))
        with contextlib.suppress(zk.Closed):
            client.read(4)


@quorate_only
def events_do_not_pile_up_for_a_client_that_does_not_read():
    path = "/a/" + "x" * 100_000
    with server_with_a_bystander() as server:
        non_reader, writer = server.connect(), server.connect()
        non_reader.all_ok([zk.create(path), zk.add_watch("/a", zk.WATCH_RECURSIVE)])
        for _ in range(150):
            writer.ok(zk.multi([zk.set_data(path)] * 10))
        with raises(zk.Closed):
            for _ in range(1500):
                non_reader.event()


@quorate_only
def damaged_requests_are_all_answered():
    rng = random.Random(0)
    with server_with_a_bystander({"extendedTypesEnabled": True}) as server:
        client = server.connect()
        client.ok(zk.create("/t"))
        for seed in range(2000):
            request = Generator(seed).request()
            body, at = request.body(), rng.randrange(len(request.body()) + 1)
            damage = rng.choice([rng.randbytes(1), *(zk.pack("i", n) for n in (0, -1, -2, INT_MAX))])
            client.call(zk.raw(request.code, body[:at] + damage + body[at + len(damage):]))


if __name__ == "__main__":
    run([a_wrong_length_closes_the_connection_and_leaves_the_session,
         fragmented_frames_are_served_and_truncated_frames_are_ignored,
         malformed_body_fails_only_its_own_request,
         null_fields_get_the_same_errors_as_in_zookeeper,
         invalid_operation_in_a_multi_fails_only_that_multi,
         an_unknown_operation_is_answered_and_closes_the_connection,
         hostile_paths_are_rejected_or_stored_literally,
         second_connection_to_a_session_closes_the_first,
         wrong_password_cannot_resume_a_session,
         a_failed_login_closes_the_connection,
         request_larger_than_jute_maxbuffer_closes_the_connection,
         megabytes_of_ephemerals_are_listed_and_end_with_their_session,
         connections_are_limited_per_address_and_in_total,
         sessions_are_limited_per_address_and_in_total,
         watches_are_limited_for_each_connection,
         replies_to_a_client_that_does_not_read_use_bounded_memory,
         a_small_multi_read_cannot_request_gigabytes,
         damaged_requests_are_all_answered],
        slow=[a_million_children_are_listed, events_do_not_pile_up_for_a_client_that_does_not_read])
