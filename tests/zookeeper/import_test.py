#!/usr/bin/python3
"""Tests `quorate import zookeeper` with a real ensemble under client load, and with fuzzy, torn, damaged or too few data directories."""
import concurrent.futures
import contextlib
import gzip
import json
import logging
import random
import shutil
import signal
import socket
import subprocess
import threading
import time
import urllib.request

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss

from harness import cluster
from harness.changing_names import Names
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.drain import begin_request, is_closed
from harness.zookeeper import wire as zk
from harness.zookeeper.data_files import CONTAINER_OWNER, created, deleted, directory, log, node, snapshot, written, zxid
from harness.zookeeper.servers import Quorate, ZooKeeper, raises, run, same

SETTINGS = {"maxSessionTimeout": 600_000, "extendedTypesEnabled": True}
ANNS = [(zk.ALL, "digest", zk.digest("ann:secret"))]


@contextlib.contextmanager
def awaiting_import(size=1, addresses=()):
    with Quorate(size, {**SETTINGS, "awaitImport": True, "znode.container.checkIntervalMs": 100}, start=False) as new:
        for member, address in zip(new.members, addresses):
            member.address = address
        for member in new.members:
            member.start()
        new.leader()
        yield new


def command(new, directories, *more):
    return [cluster.QUORATE, "import", "zookeeper", "--to", new.endpoints, "--json", "--timeout", "60s",
            *(f"--from-dir={one}" for one in directories), *more]


def imported(*arguments):
    return json.loads(subprocess.check_output(command(*arguments), timeout=PATIENCE_SECONDS))


def refused(why, *arguments):
    done = subprocess.run(command(*arguments), capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode in (1, 2) and why in done.stderr, (why, done)


class Importer(subprocess.Popen):
    def __init__(self, new, *arguments):
        self.log = new.directory / "import.log"
        with open(self.log, "w") as errors:
            super().__init__(command(new, *arguments), stdout=subprocess.PIPE, stderr=errors)

    def __exit__(self, kind, *_):
        self.kill()
        self.wait()
        if kind:
            print(self.log.read_text())

    def wait_for_log(self, text):
        wait_for(f"the import to say '{text}'", lambda: self.poll() is not None or text in self.log.read_text())
        same(self.poll(), None)

    def refuses_to_switch(self, why):
        self.send_signal(signal.SIGINT)
        self.wait_for_log(why)

    def switch(self):
        self.send_signal(signal.SIGINT)
        same(self.wait(PATIENCE_SECONDS), 0)
        return json.load(self.stdout)


def tree(client, *paths):
    """Returns {path: (data, Stat, ACL)} for the given paths and all their descendants."""
    found = {}
    client.ok(zk.sync())
    while paths:
        data, acls, names = (client.all_ok(map(read, paths)) for read in (zk.get_data, zk.get_acl, zk.get_children))
        found |= {path: (*one, acl) for path, one, (acl, _) in zip(paths, data, acls)}
        paths = [f"{path}/{name}" for path, children in zip(paths, names) for name in children]
    return found


def as_ann(servers):
    client = servers.connect()
    client.ok(zk.add_auth("digest", b"ann:secret"))
    return client


def churn(old, seed):
    """Sends 400 random writes on a few paths, many of which fail. If `seed` is odd, the session stays open."""
    rng = random.Random(seed)

    def path():
        return "/still/churn/" + "/".join(rng.choices("abc", k=rng.randint(1, 3)))

    def write():
        data = rng.choice([None, b"", rng.randbytes(9)])
        flags = rng.choices([zk.PERSISTENT, zk.EPHEMERAL, zk.SEQUENCE], [20, 4, 1])[0]
        return rng.choice([rng.choice([zk.create, zk.create2])(path(), data, zk.OPEN, flags), zk.delete(path()), zk.set_data(path(), data)])
    client = as_ann(old)
    client.pipeline(rng.choice([write(), write(), zk.multi([write(), zk.check("/"), write()]),
                                zk.set_acl(path(), [*zk.OPEN, (zk.READ, "ip", f"127.0.0.{rng.randrange(200)}")])]) for _ in range(400))
    client.drop() if seed % 2 else client.close()


def populate(client):
    quota = "/zookeeper/quota/still"
    client.all_ok([*map(zk.create, ("/live", "/live/flag", "/still", "/still/churn", "/still/queue", "/still/größe", quota)),
                   zk.create(quota + "/zookeeper_limits", b"count=9999,bytes=-1"), zk.create(quota + "/zookeeper_stats", b"count=0,bytes=0"),
                   zk.create("/still/anns", b"hers", ANNS), zk.create("/still/anns/below"), zk.create("/still/large", bytes(900_000)),
                   *[zk.create("/still/queue/n", b"x", zk.OPEN, zk.SEQUENCE)] * 300, zk.delete("/still/queue/n0000000299")])


def add_expiring_nodes(client, name):
    """Creates a container and a TTL znode, each kept alive by a child, and returns their paths."""
    paths = [f"/still/{name}-container", f"/still/{name}-ttl"]
    client.ok(zk.multi([zk.create_container(paths[0]), zk.create_ttl(paths[1], b"", zk.OPEN, zk.TTL, 1),
                        *(zk.create(one + "/child") for one in paths)]))
    return paths


class Applications(contextlib.ExitStack):
    """Two clients that are unaware of the migration. Both write. One holds a lock, and the other waits for the lock and watches a znode."""

    def start(self, hosts):
        self.states, self.acknowledged, self.events, self.stop = [], [{}, {}], [], threading.Event()
        self.clients = [KazooClient(hosts, timeout=600, connection_retry={"max_tries": -1, "max_delay": 0.2}) for _ in range(2)]
        threads = self.enter_context(concurrent.futures.ThreadPoolExecutor(3))
        for client in self.clients:
            client.start(PATIENCE_SECONDS)
            self.callback(client.stop)
            client.add_listener(self.states.append)
        self.callback(self.stop.set)
        self.sessions = [client.client_id for client in self.clients]
        self.held, wanted = (client.Lock("/live/lock", name) for client, name in zip(self.clients, ("holder", "waiter")))
        self.held.acquire()
        self.waiter = threads.submit(wanted.acquire)
        wait_for("the waiter to queue", lambda: len(self.held.contenders()) == 2)
        self.clients[1].DataWatch("/live/flag", lambda data, _: self.events.append(data))
        self.writers = [threads.submit(self.write, *one) for one in zip(self.clients, self.acknowledged)]

    def write(self, client, acknowledged):
        while not self.stop.wait(0.01):
            with contextlib.suppress(ConnectionLoss):
                path, stat = client.create("/live/w", sequence=True, include_data=True)
                assert path not in acknowledged
                acknowledged[path] = stat

    def wait_for_progress(self):
        for writes in self.acknowledged:
            before = len(writes)
            wait_for("a writer to go on", lambda: len(writes) > before + 5)

    def check_nothing_lost(self, client):
        self.wait_for_progress()
        self.stop.set()
        for writer, writes in zip(self.writers, self.acknowledged):
            writer.result(PATIENCE_SECONDS)
            client.ok(zk.sync())
            same(client.all_ok(map(zk.exists, writes)), list(writes.values()))
            zxids = [stat.czxid for stat in writes.values()]
            same(zxids, sorted(zxids))
        same(([one.client_id for one in self.clients], KazooState.LOST in self.states), (self.sessions, False))
        same((self.held.contenders(), self.waiter.done()), (["holder", "waiter"], False))
        self.held.release()
        same(self.waiter.result(PATIENCE_SECONDS), True)
        client.ok(zk.set_data("/live/flag", b"moved"))
        wait_for("the watcher to hear", lambda: self.events == [b"", b"moved"])


def early_copy(server, to):
    with server.frozen():  # A copy taken while the server writes could be corrupt, not just outdated.
        return shutil.copytree(server.data_dir, to)


def migrate(size, compression):
    settings = {**SETTINGS, "snapCount": 300, "snapshot.compression.method": compression}
    with ZooKeeper(size, settings) as old, awaiting_import(3, [one.address for one in old.members]) as new, Applications() as applications:
        ann = as_ann(old)
        populate(ann)
        expiring = add_expiring_nodes(ann, "early")
        applications.start(old.hosts)
        churn(old, 0)
        copies = [early_copy(one, new.directory / f"old-{one.name}") for one in old.members[:size // 2 + 1]]
        with Importer(new, copies, old.hosts, "--from-user", "ann:secret") as interrupted:
            interrupted.wait_for_log("Copied and checked")
            assert "may not read" not in interrupted.log.read_text()
        churn(old, 1)
        with Importer(new, copies, old.members[0].address) as importer:
            importer.wait_for_log("Copied and checked")
            importer.wait_for_log("will copy at the switchover: 1")
            importer.refuses_to_switch(f"{old.members[0].address} still answers")
            leader = new.leader()
            leader.kill()
            churn(old, 2)
            new_leader = new.leader()
            leader.start()
            ann.ok(zk.create("/still/news", b"was followed"))
            wait_for("the import to follow", lambda: subprocess.call(["grep", "-rqsF", "was followed", new_leader.data_dir]) == 0)
            importer.send_signal(signal.SIGSTOP)  # The importer must get the remaining writes from the files.
            churn(old, 3)
            expiring += add_expiring_nodes(ann, "late")
            expected = tree(ann, "/still", "/zookeeper/quota")
            old.connect().ok(zk.create("/unseen"))
            applications.wait_for_progress()
            old.members[0].kill()
            importer.send_signal(signal.SIGCONT)
            if size > 1:  # The other servers keep running, and the importer finds them in /zookeeper/config.
                applications.wait_for_progress()
                importer.refuses_to_switch(f"{old.members[1].admin} still answers")
            for member in old.running():
                member.kill()
            importer.refuses_to_switch("copy them again")
            for member, copy in zip(old.members, copies):
                shutil.copytree(member.data_dir, copy, dirs_exist_ok=True)
            report = importer.switch()
        same(report["directory"], str(copies[-1]))
        assert report["changes_at_switch"] < report["znodes"] - 200 and list(copies[-1].glob(f"*/snapshot.*.{compression}")), report
        back = new.connect(ann.session, zxid=ann.zxid)
        back.all_ok([zk.add_auth("digest", b"ann:secret"), zk.set_watches(ann.zxid, ["/still/large"], ["/unseen"], ["/still/queue"])])
        same(back.events_so_far(), [zk.Event(zk.Change.CREATED, "/unseen")])
        found = tree(back, "/still", "/zookeeper/quota")
        for path in {*expected, *found}:
            same((path, found.get(path)), (path, expected.get(path)))
        path, stat = back.ok(zk.create2("/still/queue/n", b"", zk.OPEN, zk.SEQUENCE))
        same((path, stat.czxid >> 32), ("/still/queue/n0000000300", (report["last_zxid"] >> 32) + 1))
        back.all_ok(zk.delete(one + "/child") for one in expiring)
        wait_for("containers and TTL nodes to end", lambda: all(reply.error for reply in back.pipeline(map(zk.exists, expiring))))
        applications.check_nothing_lost(back)


def single_zookeeper_is_imported_while_its_clients_keep_running():
    migrate(1, "snappy")


def zookeeper_ensemble_is_imported_while_its_clients_keep_running():
    migrate(3, "gz")


def a_fuzzy_snapshot_and_a_torn_log_give_the_true_state():
    history = log(1, created("/a", 1), created("/a/x", 1), created("/b", 2),
                  # These transactions happen while the snapshot is being written.
                  created("/b/y", 1), deleted("/b/y"), deleted("/b"), written("/a", b"old", 1), created("/a/y", 2), deleted("/a/y"),
                  deleted("/a/x"), deleted("/a"), created("/a", 3, b"new", ANNS), created("/a/z", 1), created("/torn", 4))
    fuzzy = snapshot(node("/a", b"new", at=12, created=1, acl=7), node("/a/z", at=13))
    with awaiting_import() as new:
        data = directory(new.directory / "data", {"snapshot.3.gz": gzip.compress(fuzzy), "snapshot.d": fuzzy[:-30]})
        logs = directory(new.directory / "logs", {"log.1": history[:-9] + bytes(4096), "log.e": b""})
        refused("DATADIR:DATALOGDIR", new, [data])
        same(imported(new, [f"{data}:{logs}"])["last_zxid"], 13)
        client = as_ann(new)
        same(tree(client, "/a"), {"/a": (b"new", (12, 12, 1000, 1000, 0, 1, 0, 0, 3, 1, 13), ANNS),
                                  "/a/z": (b"", (13, 13, 1000, 1000, 0, 0, 0, 0, 0, 0, 13), zk.OPEN)})
        same(sorted(client.ok(zk.get_children("/"))), ["a", "zookeeper"])
        refused("needs an empty tree", new, [f"{data}:{logs}"])


def the_log_that_would_win_the_election_is_taken():
    with awaiting_import() as new:
        def server(myid, epoch, *more, accepted=None):
            files = {"snapshot.0": snapshot(), "log.100000001": log(zxid(1, 1), created("/a", 1), *more)}
            return directory(new.directory / f"old{myid}", files, myid, epoch, accepted)
        deposed = server(1, 1, created("/b", 2), created("/never-committed", 3), accepted=4)
        behind, ahead = server(2, 1), server(3, 2, created("/b", 2))
        refused("--voters 1,2,3", new, [deposed, ahead])
        refused("is not a server ID", new, [deposed, ahead], "--voters=1,b")
        refused("3 directories are needed", new, [deposed, ahead], "--voters=1,2,3,4")
        refused("so does another of the given directories", new, [ahead, ahead], "--voters=1,2,3")
        refused("does not vote", new, [deposed, ahead], "--voters=2,3,4")
        report = imported(new, [deposed, ahead, behind], "--voters=1,2,3")
        same((report["directory"], report["next_zxid"]), (str(ahead), zxid(5, 0)))
        same(sorted(new.connect(zxid=zxid(2, 0)).ok(zk.get_children("/"))), ["a", "b", "zookeeper"])


def damaged_zookeeper_files_are_rejected_with_a_reason():
    good = log(1, created("/a", 1), created("/b", 2))
    cases = [("log.1 is damaged at byte 16", {"log.1": good.replace(b"/a", b"/c")}),
             # A corrupt length makes the record look like a torn write.
             ("log.1 is damaged at byte 16", {"log.1": good[:24] + b"\x7f" + good[25:]}),
             ("log.1 is not a ZooKeeper transaction log", {"log.1": b"text" * 9}),
             ("no log contains the transactions after 0x2", {"log.4": log(4, deleted("/a"))}),
             ("0x3 of type 77 cannot be read", {"log.3": log(3, zk.pack("i", 77))}),
             ("snapshot.9 is not a ZooKeeper snapshot", {"snapshot.9": b""}),
             ("snapshot.0 is unfinished or damaged", {"snapshot.0": snapshot().replace(b"quota", b"quote")}),
             ("the ACL of /c", {"snapshot.0": snapshot(node("/c", acl=7))}),
             ("invalid znode path /\\x1b", {"snapshot.0": snapshot(node("/\x1b"))}),
             ("no parent for znode /c/d", {"snapshot.0": snapshot(node("/c/d"))}),
             ("/c needs --max-request-bytes", {"snapshot.0": snapshot(node("/c", bytes(1_700_000)))})]
    with awaiting_import() as new:
        for number, (why, files) in enumerate(cases):
            refused(why, new, [directory(new.directory / str(number), {"snapshot.0": snapshot(), "log.1": good, **files})])
        refused("No such file", new, [new.directory / "nowhere"])
        empty = directory(new.directory / "empty", {"snapshot.0": snapshot(), "log.1": log(1)})
        with open(empty / "version-2/log.1", "ab"):
            refused("still being written", new, [empty])
        same(imported(new, [empty])["znodes"], 4)


def the_port_opens_after_the_import_once_it_is_free():
    nodes = node("/kept", owner=-7 << 56), node("/expires", owner=8), node("/orphan", owner=9), node("/unused", owner=CONTAINER_OWNER)
    with awaiting_import() as new:
        member, = new.members
        old = directory(new.directory / "old", {"snapshot.0": snapshot(*nodes, sessions=[(-7 << 56, 600_000), (8, 200)]), "log.1": log(1)})
        new.etcdctl("put", "key", "stays")
        member.kill()
        member.start()
        new.leader()
        with raises(ConnectionRefusedError):
            zk.Socket(member.address)
        refused("add --stopped", new, [old], member.address)
        with socket.create_server(("127.0.0.1", int(member.address.split(":")[1]))):
            refused("still answers", new, [old], member.address, "--stopped")
            imported(new, [old])
            wait_for("a complaint", lambda: "retrying until it is free" in member.log_text())
        new.wait_healthy()
        member.kill()
        client = member.start().connect()
        wait_for("a session to expire", lambda: sorted(client.ok(zk.get_children("/"))) == ["kept", "unused", "zookeeper"])
        same(new.etcdctl("get", "key").stdout, "key\nstays\n")


def a_member_serves_while_it_looks_up_the_hosts_of_deferred_ports():
    client_port, admin_port = free_ports(2)
    with Quorate(1, {"awaitImport": True, "admin.serverAddress": "admin.test", "admin.serverPort": admin_port}, start=False) as new:
        member, names = new.members[0], Names(new.directory)
        member.own_variables, member.address = names.environment, f"slow.test:{client_port}"
        names.hang("slow.test")
        member.start()
        new.leader()
        imported(new, [directory(new.directory / "old", {"snapshot.0": snapshot(node("/kept")), "log.1": log(1)})])
        with wait_for("the lookup", lambda: names.open_answer("slow.test")) as answer:
            new.etcdctl("put", "key", "value")
            answer.write("127.0.0.2")
        member.address = f"127.0.0.2:{client_port}"
        same(sorted(member.connect().ok(zk.get_children("/"))), ["kept", "zookeeper"])

        wait_for("a warning", lambda: "admin.test: the name does not resolve" in member.log_text())
        names.set("admin.test", "127.0.0.3")
        wait_for("the AdminServer", lambda: urllib.request.urlopen(f"http://127.0.0.3:{admin_port}/commands/ruok", timeout=PATIENCE_SECONDS).read())


def a_deferred_port_stays_closed_during_a_drain():
    with awaiting_import() as new:
        member, = new.members
        with socket.create_server(("127.0.0.1", int(member.address.split(":")[1]))) as old_port:
            imported(new, [directory(new.directory / "old", {"snapshot.0": snapshot(), "log.1": log(1)})])
            with begin_request(member.etcd, "POST /v3/kv/put HTTP/1.1", 100):
                member.process.terminate()
                wait_for("the drain", lambda: is_closed(member.etcd))
                old_port.close()
                same(member.process.wait(timeout=PATIENCE_SECONDS), 0)
        assert "ZooKeeper's port is open" not in member.log_text()


def zookeeper_import_requires_root_when_auth_is_enabled():
    with awaiting_import() as new:
        old = directory(new.directory / "old", {"snapshot.0": snapshot(), "log.1": log(1)})
        for words in ("user add root:r", "user add ann:a", "auth enable"):
            new.etcdctl("--command-timeout=60s", *words.split())
        refused("permission denied", new, [old], "--user=ann:a")
        same(imported(new, [old], "--user=root:r")["znodes"], 4)


def switch_fails_if_another_import_changed_the_tree():
    with Quorate() as old, awaiting_import() as new:
        strays = node("/fills-a-step", bytes(300_000)), node("/next"), node("/no/parent")
        whole, broken = (directory(new.directory / name, {"snapshot.99": snapshot(*nodes), "log.1": log(1)})
                         for name, nodes in (("whole", ()), ("broken", strays)))
        with Importer(new, [whole], old.hosts) as importer:
            importer.wait_for_log("Copied and checked")
            old.members[0].kill()
            refused("no parent", new, [broken])
            importer.send_signal(signal.SIGINT)
            same(importer.wait(PATIENCE_SECONDS), 1)
            assert "differs from what was sent" in importer.log.read_text()


def snapshot_with_200000_znodes_is_imported():
    with awaiting_import(3) as new:
        nodes = (node(f"/n{number}", bytes(100)) for number in range(200_000))
        old = directory(new.directory / "old", {"snapshot.0": snapshot(*nodes), "log.1": log(1)})
        begun = time.monotonic()
        imported(new, [old])
        print(f"200,000 znodes in {time.monotonic() - begun:.1f} s")
        same(new.connect().ok(zk.get_all_children_number("/")), 200_003)


if __name__ == "__main__":
    logging.disable()
    run([a_fuzzy_snapshot_and_a_torn_log_give_the_true_state, the_log_that_would_win_the_election_is_taken,
         damaged_zookeeper_files_are_rejected_with_a_reason,
         the_port_opens_after_the_import_once_it_is_free, zookeeper_import_requires_root_when_auth_is_enabled,
         a_member_serves_while_it_looks_up_the_hosts_of_deferred_ports, switch_fails_if_another_import_changed_the_tree,
         a_deferred_port_stays_closed_during_a_drain, single_zookeeper_is_imported_while_its_clients_keep_running],
        slow=[zookeeper_ensemble_is_imported_while_its_clients_keep_running, snapshot_with_200000_znodes_is_imported])
