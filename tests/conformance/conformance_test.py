#!/usr/bin/env python3
"""Runs the C++, Python, Go and Java libraries through the same scenarios, against real members and real databases.

Usage: conformance_test.py [--slow | case...]. QUORATE_LANGUAGES=go,java selects libraries, and QUORATE_STOCK=mysql replaces MariaDB.
"""
import itertools
import signal
import time

from drivers import LANGUAGES
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from scenarios import (BALANCE, DATABASE_STEPS, DECISION_STEPS, HOUR, create_spaces, enable_auth, for_each_library, kill_during_commit, scenario,
                       shared)


@scenario
def keys_are_written_compared_and_watched(library):
    client, key = library.start(), library.name + "/key"
    client("watch", library.name, 0)
    assert client("get", key) == "-"
    first = client("put", key, "één", "-")
    assert client("get", key) == f"één {first}"
    assert [client("cas", key, revision, "two", "-") for revision in (0, first, first)] == ["0", "1", "0"]
    assert [client("delete", key, "-") for _ in range(2)] == ["1", "0"]
    assert client("cas", key, 0, "three", "-") == "1"
    assert [client("next").split()[:2] for _ in range(4)] == [[key, value] for value in ("één", "two", "-", "three")]
    client("watch", library.name, first)
    assert client("next") == f"{key} één {first}"
    library.once_for_all(lambda: library.cluster.call("kv/compaction", {"revision": client("put", key, "last", "-")}, at=library.cluster.members[0]))
    client("watch", library.name, first)
    assert client.error("next") == "compacted"


@scenario
def each_mode_admits_its_number_of_holders_and_tokens_fence_writes(library):
    ann, bob, name = library.start(), library.start(), library.name
    ann("guard", name, name + "/")
    first = int(ann("lock", name, "exclusive", HOUR, -1))
    assert [bob.error("lock", name, mode, HOUR, wait) for mode, wait in (("exclusive", 0), ("shared", 0), ("exclusive", 50))] == ["busy"] * 3
    assert (ann("state", name), ann("holds", name)) == ("held", "1")
    ann("put", name + "/key", "ann", name)
    assert bob.error("put", name + "/key", "bob", "-") == "fenced"
    bob.send("lock", name, "exclusive", HOUR, -1)
    library.wait_for_waiters(1)
    ann("release", name)
    ann("release", name)
    assert int(bob.answer()) > first
    assert (ann("state", name), ann("holds", name)) == ("released", "0")
    stale = [("put", name + "/key", "late"), ("delete", name + "/key"), ("cas", name + "/new", 0, "late"), ("transfer", name, 1)]
    assert [ann.error(*write, name) for write in stale] == ["fenced"] * 4
    assert (library.value(name + "/key"), library.value(name, "eu")) == ("ann", None)
    for driver in (ann, bob):
        driver("lock", name + "readers", "shared", HOUR, 0)
        driver("lock", name + "permits", 2, HOUR, 0)
    assert [ann.error("lock", name + lock, mode, HOUR, 0) for lock, mode in (("readers", "exclusive"), ("permits", 2))] == ["busy"] * 2


@scenario
def observers_follow_an_election(library):
    ann, bob, name = library.start(), library.start(), library.name
    assert bob("leader", name) == "-"
    bob.send("next-leader", name, 0)
    first = ann("campaign", name, "ann")
    assert bob.answer() == bob("leader", name) == f"ann {first}"
    bob.send("next-leader", name, first)
    ann("release", name)
    second = ann("campaign", name, "again")
    assert bob.answer() == f"again {second}"


@scenario
def the_youngest_waiter_in_a_deadlock_fails(library):
    ann, bob, name = library.start(), library.start(), library.name
    ann("lock", name + "other", "exclusive", HOUR, -1)
    bob("lock", name, "exclusive", HOUR, -1)
    ann.send("lock", name, "exclusive", HOUR, -1)
    library.wait_for_waiters(1)
    assert bob.error("lock", name + "other", "exclusive", HOUR, -1) == "deadlock"
    bob("release", name)
    ann.answer()


@scenario
def a_holder_that_is_stopped_past_its_ttl_is_fenced_out(library):
    ann, bob, name = library.start(), library.start(), library.name
    first = library.lock_briefly(ann, 2)
    ann.process.send_signal(signal.SIGSTOP)
    assert int(bob("lock", name, "exclusive", HOUR, -1)) > first
    bob("put", name, "bob", name)
    ann.send("state", name)
    ann.process.send_signal(signal.SIGCONT)
    assert ann.answer() == "lost"
    assert ann.error("put", name, "ann", name) == "fenced"
    # The event comes first, because a library calls no listener after the release.
    assert "lost" in (ann.event() for _ in itertools.count())
    assert ann.error("release", name) == "lost"
    assert (library.value(name), bob("holds", name)) == ("bob", "1")


@scenario
def a_holder_that_is_cut_off_is_warned_before_the_next_grant(library):
    network, name = library.proxy(), library.name
    ann, bob = library.start(network.address), library.start()
    library.lock_briefly(ann, 6)
    network.silent = True
    bob("lock", name, "exclusive", HOUR, -1)
    assert ann("state", name) == "lost"
    assert [ann.event(), ann.event()] == ["in doubt", "lost"]


@scenario
def a_broken_lock_is_reported_without_a_renewal(library):
    ann = library.start()
    ann("lock", library.name, "exclusive", HOUR, -1)
    library.cluster.call("locks/break", {"name": library.name, "who": "olga", "why": "a test"})
    assert ann.event() == ann("state", library.name) == ann.error("release", library.name) == "lost"


@scenario
def locks_queues_and_watches_survive_a_killed_leader(library):
    cluster, name = library.cluster, library.name
    library.once_for_all(lambda: setattr(cluster, "victim", cluster.leader()))
    leader = cluster.victim
    others = [member.etcd for member in cluster.members if member is not leader]
    holder, first, second = library.start(leader.etcd, *others), library.start(leader.etcd, *others), library.start(*others)
    holder("watch", name, 0)
    holder("put", name, "before", "-")
    holder("lock", name, "exclusive", 60, -1)
    for count, waiter in enumerate((first, second), 1):
        waiter.send("lock", name, "exclusive", 60, -1)
        library.wait_for_waiters(count)
    queue = [ticket["ticket"] for ticket in library.tickets("waiters")]
    library.once_for_all(leader.kill)
    try:
        revision = int(cluster.put(None, name, "after")["header"]["revision"])
        assert holder("next").split()[1] == "before"
        events = iter(lambda: holder("next").split()[1:], ["after", str(revision)])
        assert all(value == "after" for value, _ in events)  # The test's own put may have been repeated.
        assert [ticket["ticket"] for ticket in library.tickets("waiters")] == queue
        holder("put", name, "fenced", name)
        holder("release", name)
        token = int(first.answer())
        first("release", name)
        assert int(second.answer()) > token
    finally:
        library.once_for_all(lambda: (leader.start(), cluster.wait_healthy()))


@scenario
def waiters_and_watches_leave_a_silent_member(library):
    network, name = library.proxy(), library.name
    holder, waiter, watcher = library.start(), *(library.start(network.address, library.cluster.members[1].etcd) for _ in range(2))
    holder("lock", name, "exclusive", HOUR, -1)
    waiter.send("lock", name, "exclusive", HOUR, -1)
    library.wait_for_waiters(1)
    watcher("watch", name, 0)
    network.silent = True
    revision = holder("put", name, "unseen", "-")
    holder("release", name)
    watcher.send("next")
    assert waiter.answer() == library.tickets("holders")[0]["token"]
    assert watcher.answer() == f"{name} unseen {revision}"


@scenario
def a_waiter_whose_connection_alone_is_silent_gets_its_lock(library):
    network, name = library.proxy(), library.language + "-behind-a-load-balancer"
    waiter = library.start(network.address)
    network.lose("reply", name)
    assert waiter("lock", name, "exclusive", HOUR, -1) == library.cluster.call("locks/list", {"name": name})["locks"][0]["holders"][0]["token"]
    network.wait()


@scenario
def a_lost_reply_never_applies_a_write_twice(library):
    # Both endpoints lead through the proxy, because a client skips an endpoint whose probe takes a second.
    network, name = library.proxy(*(member.etcd for member in library.cluster.members[:2])), library.name
    client, marker = library.start(network.address, network.address), "marker-" + library.language

    def lose_reply(text, applied, *command):
        network.lose("reply", text)
        client.send(*command)
        network.wait()
        wait_for("the request to be applied", applied)
        network.cut()
    lose_reply(name, lambda: library.value(name), "put", name, "once", "-")
    assert client.error() == "unknown"
    assert library.cluster.call("kv/range", {"key": b64(name)})["kvs"][0]["version"] == "1"

    client = library.start(network.address)
    lose_reply(marker, lambda: library.cluster.call("locks/list", {"name": marker})["locks"][0].get("holders"), "lock", marker, "exclusive", HOUR, -1)
    (lock,) = library.cluster.call("locks/list", {"name": marker})["locks"]
    assert client.answer() == lock["holders"][0]["token"]

    lose_reply(marker + "=", lambda: library.value(name, "us"), "transfer", name, 1, marker)
    client.answer()
    assert (library.value(name, "eu"), library.value(name, "us")) == ("-1", "1")


@scenario
def a_lease_grant_whose_reply_is_lost_is_retried(library):
    network, name, ttl = library.proxy(), library.name, 120
    # HTTP/2 compresses the path, so the C++ library's grant is recognized by its gRPC message: the length 2, and the TTL as field 1.
    grant = "\0\0\0\0\x02\x08" + chr(ttl) if library.language == "cpp" else "lease/grant"

    def run_with_lost_grant(*command):
        client, earlier_grants = library.start(network.address), network.count(grant)
        network.lose("reply", grant)
        client.send(*command)
        network.wait()
        network.cut()

        answer = client.answer()
        assert network.count(grant) >= earlier_grants + 2
        return answer

    token = run_with_lost_grant("lock", name, "exclusive", ttl, -1)
    assert [holder["token"] for holder in library.tickets("holders")] == [token]

    if library.language != "cpp":  # That library has no registrations.
        run_with_lost_grant("join", name + "/", "ann", "here", ttl)
        assert library.value(name + "/ann") == "here"


@scenario
def an_http_error_from_a_proxy_leaves_the_outcome_of_a_write_unknown(library):
    if library.language == "cpp":  # The proxy responds in HTTP/1.1, which the C++ library does not use.
        return
    network, name = library.proxy(), library.name
    client = library.start(network.address)

    def replace_reply(status, body, text, applied, *command):
        network.lose("reply", text)
        client.send(*command)
        network.wait()
        wait_for("the request to be applied", applied)
        network.respond(status, body)
    for status, body in ((408, "stream timeout"), (403, "<html>Forbidden</html>"), (502, ""), (504, '{"code":504,"message":"timeout"}')):
        key = f"{name}/{status}"
        replace_reply(status, body, key, lambda: library.value(key), "put", key, "once", "-")
        assert client.error() == "unknown", status
        assert library.cluster.call("kv/range", {"key": b64(key)})["kvs"][0]["version"] == "1"

    replace_reply(408, "stream timeout", name + "key", lambda: library.value(name + "key", "eu") is not None, "claim", name, "key")
    assert client.error() == "unknown"

    for status in (404, 405, 413, 414, 421, 431):
        network.lose("request", name)
        client.send("put", name, "refused", "-")
        network.wait()
        network.respond(status, "refused")
        assert client.error() == "other", status


@scenario
def a_write_that_no_member_received_did_not_happen(library):
    nobody = f"127.0.0.1:{free_ports(1)[0]}"
    assert library.start(nobody, timeout_ms=300).error("put", library.name, "never", "-") == "unavailable"
    library.start(nobody, library.cluster.endpoints)("put", library.name, "elsewhere", "-")
    assert library.value(library.name) == "elsewhere"


@scenario
def transactions_run_again_after_a_conflict_or_a_phantom(library):
    network, name = library.proxy(), library.name
    slow, fast = library.start(network.address), library.start()
    assert fast("get", name) == "-"
    network.lose("request", name + "slow")  # Only the commit names this key.
    slow.send("claim", name, "slow")
    network.wait()
    network.silent = True  # A library may resend the commit on a new connection.
    assert [fast("claim", name, key) for key in "abcd"] == ["1", "2", "3", "3"]
    network.silent = False
    network.cut()
    assert slow.answer() == "3" and library.value(name + "slow", "eu") is None
    library.once_for_all(lambda: None)
    fast("transfer", "contended", 10, "-")
    library.once_for_all(lambda: None)
    assert (library.value("contended", "eu"), library.value("contended", "us")) == (f"-{10 * len(LANGUAGES)}", f"{10 * len(LANGUAGES)}")


@scenario
def databases_and_keys_change_together_or_not_at_all(library):
    network, row, name = library.proxy(), library.new_row(), library.name
    client, own_id = library.connect(network.address), f"{int(time.time() * 1000)}-{library.language}"
    client("lock", name, "exclusive", HOUR, -1)
    assert client("outcome", client("sell", "-", row, 1, name, name, "commit")) == "committed"
    assert (library.moved(row), library.value(name)) == (1, "1")
    client("release", name)
    key = name + "/second"
    failures = {"the key exists": (1, name, "-"), "a statement fails": (BALANCE + 1, key, "-"), "the token is stale": (1, key, name)}
    assert {why: client.error("sell", "-", row, *sale, "commit") for why, sale in failures.items()} == dict.fromkeys(failures, "aborted")
    assert client("outcome", client("sell", own_id, row, 1, key, "-", "rollback")) == "aborted"
    assert (library.moved(row), library.value(key)) == (1, None)

    network.lose("reply", key)
    client.send("sell", own_id, row, 2, key, "-", "commit")
    wait_for("the decision", lambda: library.value(key))
    network.cut()
    assert client.answer() == own_id
    assert client.error("sell", own_id, row, 2, key + "/again", "-", "commit") == "committed"
    assert library.moved(row) == 3


@scenario
def changes_that_a_rollback_cannot_undo_are_not_reported_as_an_abort(library):
    cluster, key = library.cluster, library.name
    client = library.connect()
    client("put", key, "exists", "-")  # Each commit then fails.
    for end in ("own-commit", "own-commit-rollback", "myisam", "myisam-rollback"):
        row = library.new_row()
        assert client.error("sell", "-", row, 1, key, "-", end) == "partial", end
        if end.startswith("myisam"):
            assert library.moved(row) == 0 and cluster.stock.query(f"SELECT id FROM notes WHERE id = {row}") == [str(row)]
        else:
            assert cluster.orders.query(f"SELECT amount FROM account WHERE id = {row}") == [str(BALANCE - 1)]
        assert client.error("sell", "-", library.new_row(), 1, key, "-", "commit") == "aborted", f"the transaction after {end}"


@scenario
def a_program_that_is_killed_around_the_decision_leaves_nothing_in_doubt(library):
    kill_during_commit(library, DECISION_STEPS)


@scenario
def a_program_that_is_killed_at_each_database_step_leaves_nothing_in_doubt(library):
    kill_during_commit(library, DATABASE_STEPS)


@scenario
def a_java_program_that_is_killed_at_each_step_of_xa_leaves_nothing_in_doubt(library):
    kill_during_commit(library, DECISION_STEPS + DATABASE_STEPS if library.language == "java" else [], xa=1)


@scenario
def the_drivers_two_phase_interface_refuses_a_stray_commit(library):
    if library.language not in ("python", "java"):
        return
    client, row = library.connect(xa=1), library.new_row()
    client("sell", "-", row, 1, library.name, "-", "stray-commit-rollback")
    assert client.error("sell", "-", row, BALANCE + 1, library.name, "-", "commit") == "aborted"
    assert library.moved(row) == 0
    client("sell", "-", row, 1, library.name, "-", "stray-commit")
    assert library.moved(row) == 1


@scenario
def a_branch_keeps_the_smaller_lock_timeout_and_survives_a_failed_preparation(library):
    orders, stock = library.cluster.orders, library.cluster.stock

    def set_up():
        # The triggers note the timeouts that each update runs with. The one in `orders` runs, and may fail, during the preparation.
        orders.query("CREATE TABLE seen (id INT, timeout TEXT); ALTER DATABASE shop SET lock_timeout = '200ms';"
                     "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ASSERT NEW.amount <> 13;"
                     "INSERT INTO seen VALUES (NEW.id, current_setting('lock_timeout') || '/' || current_setting('statement_timeout'));"
                     "RETURN NEW; END $$;"
                     "CREATE CONSTRAINT TRIGGER note AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()")
        stock.query("CREATE TABLE seen (id INT, timeout TEXT); SET GLOBAL innodb_lock_wait_timeout = 2;"
                    "CREATE TRIGGER note AFTER UPDATE ON account FOR EACH ROW "
                    "INSERT INTO seen VALUES (NEW.id, CONCAT(@@innodb_lock_wait_timeout, '/', @@lock_wait_timeout))")

    def tear_down():
        orders.query("DROP TRIGGER note ON account; ALTER DATABASE shop RESET lock_timeout")
        stock.query("DROP TRIGGER note; SET GLOBAL innodb_lock_wait_timeout = DEFAULT")

    library.once_for_all(set_up)
    for settings in ({}, {"xa": 1}) if library.language == "java" else ({},):
        client, row = library.connect(**settings), library.new_row()
        assert client.error("sell", "-", row, BALANCE - 13, f"{library.name}{row}", "-", "commit") == "aborted"
        client("sell", "-", row, 1, f"{library.name}{row}", "-", "commit")
        assert [database.query(f"SELECT timeout FROM seen WHERE id = {row}") for database in (orders, stock)] == [["200ms/1min"], ["2/30"]]
    library.once_for_all(tear_down)


@scenario
def a_transaction_that_takes_another_role_is_committed_when_it_returns(library):
    orders = library.cluster.orders

    def set_up():
        # A superuser may end any branch, so the sessions start as the clerk. The trigger runs during the preparation.
        orders.query("CREATE ROLE clerk; CREATE ROLE tenant; GRANT ALL ON account TO tenant;"
                     "CREATE FUNCTION check_role() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ASSERT current_user = 'tenant'; RETURN NEW; END $$;"
                     "CREATE CONSTRAINT TRIGGER check_role AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION check_role();"
                     "ALTER ROLE shop SET role = clerk")

    variants = ({}, {"xa": 1}) if library.language == "java" else ({},)
    rows = [library.new_row() for _ in variants]
    library.once_for_all(set_up)
    clients = [library.connect(role="tenant", **settings) for settings in variants]
    library.once_for_all(lambda: orders.query("SET ROLE NONE; ALTER ROLE shop RESET role"))

    for client, row in zip(clients, rows):
        key = f"{library.name}{row}"
        for amount in (1, 2):  # A branch that is left to recovery would close the connection.
            client("sell", "-", row, 1, f"{key}/{amount}", "-", "commit")
            assert orders.query(f"SELECT amount FROM account WHERE id = {row}") == [str(BALANCE - amount)]
        assert client.error("sell", "-", row, 1, f"{key}/1", "-", "commit") == "aborted"
    library.once_for_all(lambda: None)
    assert not orders.prepared()
    library.once_for_all(lambda: orders.query("DROP TRIGGER check_role ON account"))


def refusal_of_a_sale(client, row, key):
    client.send("sell", "-", row, 1, key, "-", "commit")
    word, message = client.answers.get(timeout=PATIENCE_SECONDS)
    assert word == "error", message
    return message


@scenario
def a_database_without_recovery_is_refused_unless_the_caller_recovers_itself(library):
    # The members' recovery meets this space during its first transaction.
    space, row, key = library.language, library.new_row(), library.name
    wait_for("the space", lambda: library.cluster.create(space))
    library.connect(space=space)("sell", "-", row, 1, key, "-", "commit")

    library.connect(space=space, stock_name="unlisted", recovers_itself=1)("sell", "-", row, 1, key + "/own", "-", "commit")
    refused = library.connect(space=space, stock_name="unlisted")
    assert "no recovery was ever set up for the database unlisted" in refusal_of_a_sale(refused, row, key + "/refused")
    assert (library.moved(row), library.value(key + "/refused", space)) == (2, None)


def a_cluster_without_recovery_refuses_until_one_has_run():
    def sell(library):
        row, key = library.new_row(), library.name
        assert "no recovery was ever set up" in refusal_of_a_sale(library.connect(), row, key)
        assert library.moved(row) == 0

        # A recovery of version 0.9.0 shows only in its report. Today's leaves keys, which count while it is down.
        for evidence in (["recovering"], ["recovered/orders", "recovered/stock"]):
            library.once_for_all(lambda evidence=evidence: [cluster.put(None, "quorate/dtx/" + name, "by=n1") for name in evidence])
            library.connect()("sell", "-", row, 1, key + evidence[0], "-", "commit")
            library.once_for_all(lambda: cluster.call("kv/deleterange", {"key": b64("quorate/dtx/recovering")}))
        assert library.moved(row) == 2

    with SpacesCluster(1) as cluster:
        cluster.orders, cluster.stock = shared().orders, shared().stock
        for_each_library(sell, cluster)


@scenario
def a_known_outcome_does_not_wait_for_the_time_limit(library):
    cluster, limit_ms = library.cluster, 1000 * HOUR
    if library.language == "go":
        library.connect(timeout_ms=limit_ms)("sell-hurried", library.new_row(), 300)
        assert not cluster.orders.prepared() and not cluster.stock.prepared()
    library.once_for_all(lambda: None)

    network, row = library.proxy(f"127.0.0.1:{cluster.orders.port}"), library.new_row()
    client = library.connect(orders=network, timeout_ms=limit_ms)
    network.lose("request", "COMMIT PREPARED")
    client.send("sell", "-", row, 1, library.name, "-", "commit")
    network.wait()
    client.kill()
    wait_for("recovery", lambda: cluster.orders.query(f"SELECT amount FROM account WHERE id = {row}") == [str(BALANCE - 1)])
    assert library.moved(row) == 1


@scenario
def renewals_keep_a_holder_and_a_waiter_and_end_a_doubt(library):
    network, name, ttl = library.proxy(), library.name, 12
    holder, waiter = library.start(network.address), library.start()
    holder("lock", name, "exclusive", ttl, -1)
    waiter.send("lock", name, "exclusive", ttl, -1)
    library.wait_for_waiters(1)
    network.silent = True
    assert holder.event() == holder("state", name) == "in doubt"
    network.silent = False
    network.cut()
    assert holder.event() == "held"
    wait_for("the TTL to pass", lambda: int(library.tickets("waiters")[0]["age_ms"]) > 1500 * ttl)
    holder("release", name)
    waiter.answer()


@scenario
def closed_java_clients_leave_no_threads(library):
    if library.language == "java":
        assert library.start()("churn") == ""


def tls_users_and_spaces_work_together():
    def end_tokens():
        for space in ("default", "eu", "us"):
            root = cluster.call("auth/authenticate", {"name": "root", "password": "r"}, space)["token"]
            cluster.call("auth/user/changepw", {"name": "ann", "password": "secret"}, space, headers={"Authorization": root})

    def secured(library):
        name, files = "ann/" + library.name, {"ca": ca.file, "cert": certificate, "key": key}
        in_eu, in_default = (library.start(address, space=space, user="ann", password="secret", **files) for space in ("eu", ""))
        in_eu("parallel-get", name, 32)
        in_eu("lock", name, "exclusive", HOUR, -1)
        assert in_eu.error("put", "bob/key", "no", "-") == "denied"
        assert in_default.error("transfer", name + "moved", 1, "-") == "other"
        for space in ("eu", "us"):
            in_default("sign-in", space, "ann", "secret")
        library.once_for_all(end_tokens)
        in_eu("watch", name, 0)
        revision = in_eu("put", name, "yes", name)
        assert in_eu("next") == f"{name} yes {revision}"
        in_eu("release", name)
        in_default("transfer", name + "moved", 1, "-")
        assert (in_default("get", name), in_eu("get", name + "moved").split()[0]) == ("-", "-1")
        if library.language != "cpp":
            in_eu("join", name + "/group/", "ann", "here", HOUR)
            wait_for("the member", lambda: in_eu("members") == "ann=here")
            in_eu("mutex", name + "count", 2, 1)
            in_eu("lead", name, "ann", HOUR)
            assert in_eu.event().startswith("leading")
            in_eu("once-per", name + "job", 1000 * HOUR, HOUR, "quick")
            assert in_eu.event().startswith("run")
            assert in_eu.error("cache", "bob/") == "denied"
        silent = library.proxy(address)
        silent.silent = True
        library.start(silent.address, address, user="ann", password="secret", **files)("put", name, "failed-over", "-")
        assert library.start(address, user="ann", password="wrong", **files).error("get", name) == "other"
        stranger = library.start(address, timeout_ms=1000, **{**files, "ca": other_ca.file})
        assert stranger.error("put", name, "never", "-") == "unavailable"

    with SpacesCluster(1, start=False) as cluster:
        ca, other_ca, (member,) = Ca(cluster.directory, "ca"), Ca(cluster.directory, "other"), cluster.members
        (certificate, key), address = ca.issue("client"), f"127.0.0.1:{free_ports(1)[0]}"
        member.also_listens = ["https://" + address]
        member.etcd = "http://" + member.etcd
        member.start("--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file, "--client-cert-auth")
        member.etcd = member.etcd.removeprefix("http://")
        cluster.wait_healthy()
        create_spaces(cluster)
        for space in ("eu", "us", "default"):
            enable_auth(cluster, space)
        for_each_library(secured, cluster)


if __name__ == "__main__":
    run([keys_are_written_compared_and_watched, each_mode_admits_its_number_of_holders_and_tokens_fence_writes, observers_follow_an_election,
         the_youngest_waiter_in_a_deadlock_fails, a_holder_that_is_stopped_past_its_ttl_is_fenced_out,
         a_broken_lock_is_reported_without_a_renewal, a_lost_reply_never_applies_a_write_twice, a_write_that_no_member_received_did_not_happen,
         a_lease_grant_whose_reply_is_lost_is_retried, an_http_error_from_a_proxy_leaves_the_outcome_of_a_write_unknown,
         transactions_run_again_after_a_conflict_or_a_phantom, databases_and_keys_change_together_or_not_at_all,
         a_program_that_is_killed_around_the_decision_leaves_nothing_in_doubt, locks_queues_and_watches_survive_a_killed_leader,
         changes_that_a_rollback_cannot_undo_are_not_reported_as_an_abort, tls_users_and_spaces_work_together,
         the_drivers_two_phase_interface_refuses_a_stray_commit, a_branch_keeps_the_smaller_lock_timeout_and_survives_a_failed_preparation,
         a_known_outcome_does_not_wait_for_the_time_limit, a_transaction_that_takes_another_role_is_committed_when_it_returns,
         a_database_without_recovery_is_refused_unless_the_caller_recovers_itself],
        slow=[a_holder_that_is_cut_off_is_warned_before_the_next_grant, waiters_and_watches_leave_a_silent_member,
              a_waiter_whose_connection_alone_is_silent_gets_its_lock, renewals_keep_a_holder_and_a_waiter_and_end_a_doubt,
              a_program_that_is_killed_at_each_database_step_leaves_nothing_in_doubt, closed_java_clients_leave_no_threads,
              a_java_program_that_is_killed_at_each_step_of_xa_leaves_nothing_in_doubt, a_cluster_without_recovery_refuses_until_one_has_run])
