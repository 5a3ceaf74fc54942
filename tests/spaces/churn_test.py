#!/usr/bin/python3
"""Creates, moves and deletes spaces and replaces nodes while clients use the spaces through any node.

The test then checks each space's history, and that no resources leaked.

Usage: churn_test.py [case...]
QUORATE_SECONDS sets the minimum duration, and QUORATE_SEED sets the random seed.
"""
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import threading
import time

import grpc
from fleet import QUORATE, CommandFailed, Fleet, free_ports, run, wait_for
from cluster import assert_growth_below  # Importing fleet.py puts this module's folder on sys.path.
from history import REGISTERS, History
from tenant import EDGES, NO_EDGES, Tenant, Watch, rpc

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))
NAMES = [f"app{number}" for number in range(10)]
PROTOCOLS = ("raft", "paxos", "zab")
MIB = 1 << 20


def call_once(node, space, method, **fields):
    """Makes one call and closes the connection. Otherwise a failed call's traceback would keep it open until garbage collection."""
    tenant = Tenant(node.etcd, space)
    with tenant.channel:
        return tenant.call(method, **fields)


class Churn:
    """Runs an operator, a fault injector and clients concurrently. n1 is never restarted, so that leaks accumulate there."""

    def __init__(self, fleet):
        self.fleet, self.chance = fleet, random.Random(SEED)
        self.ports = dict(zip(NAMES, free_ports(len(NAMES))))
        self.said = None
        self.spare = None  # The node that was removed most recently.
        # `living` maps a name to its history, from the space's creation until its deletion starts. `histories` keeps all of them.
        self.living, self.histories = {}, []
        self.ended = set()  # The ids of spaces whose deletion or replacement was acknowledged.
        self.tenants, self.numbers, self.counts = {}, itertools.count(), collections.Counter()
        self.one_node_at_a_time, self.quiet, self.over = threading.Lock(), threading.Event(), threading.Event()

    def say(self, what):
        if what != self.said:
            print(f"    {time.strftime('%T', time.gmtime())} {what}\n", end="", flush=True)
        self.said = what

    # ---- clients

    def tenant(self, name, chance):
        node = chance.choice(self.fleet.members)
        door = (f"{node.host}:{self.ports[name]}", None) if chance.random() < 0.5 else (node.etcd, name)
        if door not in self.tenants:
            self.tenants.setdefault(door, Tenant(*door, patience=3))  # Another thread may have been faster.
        return self.tenants[door]

    def former_ids(self, history):
        """Returns the ids of other spaces that have had this name. A lagging node may still resolve the name to one of them."""
        return {other.id for other in self.histories if other.name == history.name} - {history.id}

    def ask(self, history, chance, method, **fields):
        """Sends a request to the space. Returns the highest revision known before the request, and the response.

        Raises CommandFailed if the request fails, or if another space with the same name answers.
        """
        floor, ended = history.newest, set(self.ended)
        try:
            answer = self.tenant(history.name, chance).call(method, **fields)
        except CommandFailed as error:
            untrue = "no space|lease not found" + ("" if self.former_ids(history) else "|was deleted")
            assert self.living.get(history.name) is not history or not re.search(untrue, str(error)), f"{history}: {method}: {error}"
            raise
        assert answer.header.cluster_id not in ended, f"{history.name} ({answer.header.cluster_id:x}) answers after its end"
        if answer.header.cluster_id != history.id:
            assert self.living.get(history.name) is not history, f"{history} was answered by {answer.header.cluster_id:x}"
            raise CommandFailed("its successor has answered")
        self.counts["answers"] += 1
        return floor, answer

    def value(self, history):
        return f"{history.name} {next(self.numbers)} ".encode().ljust(2000, b".")

    def put(self, history, chance, key=None, lease=0):
        key, value = key or chance.choice(REGISTERS), self.value(history)
        floor, answer = self.ask(history, chance, "KV/Put", key=key, value=value, lease=lease)
        history.wrote(floor, answer.header.revision, key, value)

    def read(self, history, chance):
        floor, answer = self.ask(history, chance, "KV/Range", key=b"r", range_end=b"s")
        history.read(floor, answer.header.revision, answer.kvs)
        return answer.kvs

    def swap(self, history, chance):
        for old in self.read(history, chance)[:1]:
            value = self.value(history)
            floor, answer = self.ask(history, chance, "KV/Txn", compare=[{"key": old.key, "target": "MOD", "mod_revision": old.mod_revision}],
                                     success=[{"request_put": {"key": old.key, "value": value, "prev_kv": True}}])
            if answer.succeeded:
                assert answer.responses[0].response_put.prev_kv == old, history
                history.wrote(floor, answer.header.revision, old.key, value)
            else:
                history.refused.add(value)

    def lease(self, history, chance):
        """Grants a lease. Up to three leases per space never expire; the others are left to expire."""
        held = len(history.leases) < 3 and chance.random() < 0.5
        lease = self.ask(history, chance, "Lease/LeaseGrant", TTL=1_000_000 if held else 2)[1].ID
        key = b"lease%d" % lease
        if held:
            self.put(history, chance, key, lease)
            history.leases[lease] = key
        else:
            history.abandoned.append(key)
            with contextlib.suppress(grpc.RpcError):  # The lease may have expired already.
                self.tenant(history.name, chance).begin("KV/Put", key=key, value=self.value(history), lease=lease).result()

    def look_at_leases(self, history, chance):
        for lease, key in list(history.leases.items()):
            answer = self.ask(history, chance, "Lease/LeaseTimeToLive", ID=lease, keys=True)[1]
            assert answer.TTL > 0 and list(answer.keys) == [key], f"{history}: {answer}"

    def use(self, chance):
        """Sends random requests to a sliding window of spaces, so that the other spaces have time to quiesce."""
        while not self.quiet.wait(0.01):
            turn = int(time.monotonic() / 2)
            if history := self.living.get(NAMES[(turn + chance.randrange(6)) % len(NAMES)]):
                with contextlib.suppress(CommandFailed):
                    chance.choices((self.put, self.read, self.swap, self.lease, self.look_at_leases), (8, 8, 3, 1, 1))[0](history, chance)

    def hum(self, chance):
        """Loads `default` in bursts, so that nodes with worker threads offload their active spaces."""
        while not self.quiet.wait(chance.uniform(0, 3)):
            subprocess.run([QUORATE, *"bench watch --watches 1 --rate 1200 --inflight 32 --value-bytes 16 --seconds 6".split(),
                            "--endpoints", chance.choice(self.fleet.members).etcd], capture_output=True)
            with contextlib.suppress(CommandFailed, OSError):
                self.fleet.call("kv/compaction", {"revision": self.fleet.call("maintenance/status")["header"]["revision"]})
                self.counts["loans on n1"] = int(self.fleet.members[0].metric("quorate_spaces_loans_total"))

    def watch(self, name, chance):
        """Watches all keys of a space. If the stream ends, resumes it at a random node, as etcd clients do."""
        while not self.over.wait(0.1):
            if not (history := self.living.get(name)):
                continue
            tenant = self.tenant(name, chance)
            stub = tenant.channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
            request = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": history.watched + 1})
            with contextlib.suppress(grpc.RpcError):
                for answer in (answers := stub(iter([request]), 10, tenant.metadata)):
                    if answer.header.cluster_id != history.id or answer.canceled:
                        assert self.living.get(name) is not history or answer.header.cluster_id in self.former_ids(history), f"{history}: {answer}"
                        answers.cancel()
                        break
                    history.told(answer.events)
                    self.counts["events"] += len(answer.events)

    # ---- the operator

    def command(self, *words, done_if=None):
        """Retries a command until it succeeds. `done_if` matches the error that shows an earlier, unanswered attempt took effect."""
        def attempt():
            node = self.chance.choice(self.fleet.members)
            done = self.fleet.quorate(*words, at=node, check=False) if node.process.poll() is None else None
            if done and done.returncode != 0 and not (done_if and re.search(done_if, done.stderr)):
                self.say(f"  {done.stderr.strip()}")
                raise CommandFailed(done.stderr)
            return done
        return wait_for(" ".join(map(str, words)), attempt)

    def describe(self, name):
        return wait_for(f"space {name}", lambda: self.fleet.describe(name))

    def some_space(self):
        return self.living[self.chance.choice(sorted(self.living))]

    def state_of(self, name):
        return wait_for(f"the keys of {name}", lambda: call_once(self.fleet.members[0], name, "KV/Range", key=b"r", range_end=b"s"))

    def begin(self, name, *restored):
        self.histories.append(History(name, int(self.describe(name)["id"]), *restored))
        self.living[name] = self.histories[-1]

    def create(self):
        for name in [name for name in NAMES if name not in self.living][:2]:
            self.command("space", "create", name, "--protocol", self.chance.choice(PROTOCOLS), "--copies", self.chance.choice((1, 3, 3, 3, 4)),
                         "--listen", f":{self.ports[name]}", done_if="exists already")
            self.begin(name)

    def remove(self, name):
        self.command("space", "delete", name, "--confirm", name, done_if="no space")
        wait_for(f"the end of {name}", lambda: name not in [space["settings"]["name"] for space in self.fleet.spaces()])

    def restore(self, history, floor, *source):
        """Restores into a temporary space, and checks that the result is a past state of `history` at revision `floor` or later."""
        said = self.command("space", "restore", "trial", *source, "--copies", 1, "--replace").stdout
        history.read(floor, int(re.search(r"the state of revision (\d+)", said)[1]), self.state_of("trial").kvs)
        self.remove("trial")

    def delete(self):
        history = self.living.pop(self.some_space().name)
        self.remove(history.name)
        self.ended.add(history.id)
        self.restore(history, history.newest, "--deleted", "--id", f"{history.id:x}")

    def back_up(self):
        history, file = self.some_space(), self.fleet.directory / "all.snap"
        floor = history.newest
        self.command("snapshot", "save", file, "--all-spaces")
        self.restore(history, floor, file, "--of", history.name)

    def set_back(self):
        history, file = self.some_space(), self.fleet.directory / "one.snap"
        self.command("space", "save", history.name, file)
        del self.living[history.name]
        self.command("space", "restore", history.name, file, "--replace", "--protocol", self.chance.choice(PROTOCOLS))
        self.ended.add(history.id)
        state = self.state_of(history.name)
        assert state.header.revision > history.newest, history
        self.begin(history.name, state.header.revision, state.kvs)

    def move(self):
        name = self.some_space().name
        self.settle(name)
        have = [copy["node"] for copy in self.describe(name)["copies"]]
        if others := [node.name for node in self.fleet.members if node.name not in have]:
            self.command("space", "move", name, "--from", self.chance.choice(have), "--to", self.chance.choice(others), done_if="has no copy")
        else:
            self.command("space", "move", name, "--leader", "--to", self.chance.choice(have))

    def update(self):
        self.command("space", "update", self.some_space().name, "--copies", self.chance.choice((1, 2, 3, 4)),
                     "--quota", self.chance.choice((0, "1GiB")))

    def balance(self):
        self.command("space", "balance")

    def compact(self):
        """Compacts a space up to the revision that its only watch has already seen."""
        history = self.some_space()
        with contextlib.suppress(CommandFailed):
            self.ask(history, self.chance, "KV/Compact", message="Compaction", revision=history.watched)

    def compare_copies(self, name=None):
        """Compares HashKV at all nodes. The hash covers the data on disk, whereas reads are mostly served from memory."""
        history = self.living[name] if name else self.some_space()
        revision = self.state_of(history.name).header.revision

        def hash_at(node):
            answer = call_once(node, history.name, "Maintenance/HashKV", revision=revision)
            assert answer.header.cluster_id in {history.id, *self.former_ids(history)}, f"{history}: {answer}"
            return answer.header.cluster_id == history.id and answer
        hashes = {node.name: wait_for(f"the hash of {history}", lambda: hash_at(node)) for node in self.fleet.members}
        assert len({(one.hash, one.compact_revision) for one in hashes.values()}) == len({one.compact_revision for one in hashes.values()}), hashes

    def settle(self, only=None):
        wait_for("the spaces to have their copies", lambda: all(
            space["state"] == "serving" for space in self.fleet.spaces() if only in (None, space["settings"]["name"])))

    def replace_a_disk(self):
        with self.one_node_at_a_time:
            for space in wait_for("the list", self.fleet.spaces):
                if space["settings"]["copies"] < 3:
                    self.command("space", "update", space["settings"]["name"], "--copies", 3)
            self.settle()
            node = self.chance.choice(self.fleet.members[1:])
            node.kill()
            shutil.rmtree(node.data_dir)
            node.start(*self.chance.choice((EDGES, NO_EDGES)))
            wait_for("it to be back", node.healthy)
            self.settle()

    def replace_a_node(self):
        """Adds a node, then drains and removes another."""
        with self.one_node_at_a_time:
            leaving = self.chance.choice(self.fleet.members[1:])
            self.fleet.add_node(self.spare, self.chance.choice((EDGES, NO_EDGES)))
            self.command("space", "node", leaving.name, "--drain")
            self.command("member", "remove", leaving.name, done_if="no member")
            self.fleet.drop_node(leaving)
            self.spare = leaving
            self.settle()

    def operate(self):
        """Runs the operator's steps in random order, until each has run at least once and SECONDS have passed."""
        steps = [self.delete] * 4 + [self.move] * 4 + [self.update] * 3 + [
            self.balance, self.compact, self.compare_copies, self.back_up, self.set_back, self.replace_a_disk, self.replace_a_node]
        end, due = time.monotonic() + SECONDS, set(steps)
        while len(self.living) < len(NAMES):
            self.create()
        while due or time.monotonic() < end:
            for step in self.chance.sample(steps, len(steps)):
                if self.quiet.is_set() or not (due or time.monotonic() < end):
                    return
                self.say(step.__name__)
                step()
                self.create()
                self.counts[step.__name__] += 1
                due.discard(step)

    def disturb(self, chance):
        """Kills, stops or pauses random nodes. Some outages last long enough for the node's replicas to be replaced."""
        while not self.quiet.wait(chance.uniform(1, 4)):
            with self.one_node_at_a_time:
                how, seconds = chance.choice((signal.SIGKILL, signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP)), chance.choice((0, 0.3, 1.5, 4))
                node = chance.choice(self.fleet.members if how == signal.SIGSTOP else self.fleet.members[1:])
                self.say(f"{how.name} of {node.name} for {seconds} s")
                assert all(each.process.poll() is None for each in self.fleet.members), "a node has ended by itself"
                if how == signal.SIGSTOP:
                    node.process.send_signal(how)
                    time.sleep(seconds)
                    node.process.send_signal(signal.SIGCONT)
                else:
                    node.kill(how)
                    assert how == signal.SIGKILL or node.process.returncode == 0, f"{node.name} did not stop cleanly"
                    time.sleep(seconds)
                    node.start(*chance.choice((EDGES, NO_EDGES)))
                wait_for("it to be back", node.healthy)
                self.counts[how.name] += 1

    # ---- the whole run

    def check_the_living(self):
        for history in self.living.values():
            def keys():
                return {kv.key for kv in self.ask(history, self.chance, "KV/Range", key=b"lease", range_end=b"m", keys_only=True)[1].kvs}
            wait_for(f"the abandoned leases of {history} to end", lambda: not keys() & set(history.abandoned))
            wait_for(f"the leases of {history}", lambda: self.look_at_leases(history, self.chance) is None)
            wait_for(f"a last read of {history}", lambda: self.read(history, self.chance) is not None)
            wait_for(f"the watch of {history} to have seen all", lambda: history.watched == history.newest)
            self.compare_copies(history.name)

    def go(self):
        with concurrent.futures.ThreadPoolExecutor(2 * len(NAMES)) as pool:
            works = [self.disturb, self.hum, *[self.use] * 4, *[functools.partial(self.watch, name) for name in NAMES]]
            threads = [pool.submit(work, random.Random(f"{SEED} {number}")) for number, work in enumerate(works)]
            for thread in threads:
                thread.add_done_callback(lambda _: self.quiet.set())  # A thread ends early only if it fails.
            try:
                self.operate()
                wait_for("n1 to have lent a space", lambda: self.quiet.is_set() or self.counts["loans on n1"] > 0)
                self.quiet.set()
                for thread in threads:
                    if thread in threads[:-len(NAMES)] or thread.done():
                        thread.result()
                self.check_the_living()
            finally:
                self.quiet.set()
                self.over.set()
                for thread in threads:
                    thread.result()
        for tenant in self.tenants.values():
            tenant.channel.close()
        for history in self.histories:
            history.check()
        print(f"    {len(self.histories)} spaces,", ", ".join(f"{count} {what}" for what, count in sorted(self.counts.items())))


def descriptors(node):
    """Lists the node's open descriptors, except existing tables and log segments, and the io_uring that RocksDB threads open lazily."""
    folder = pathlib.Path(f"/proc/{node.process.pid}/fd")
    return sorted(target for target in map(os.readlink, folder.iterdir()) if not target.endswith((".sst", ".segment", "[io_uring]")))


def files(node):
    """Lists the node's files, except those of the store and the log, and the snapshots that are kept for a day after a deletion."""
    found = [str(path.relative_to(node.data_dir)) for path in node.data_dir.rglob("*") if path.is_file()]
    return {name for name in found if not re.fullmatch(r"keyspace/db/[^/]+|wal/\d+\.segment|deleted/.*\.snap", name)}


def nothing_is_left(fleet, first_descriptors, first_files):
    def no_more_files(node, but=""):
        if more := [name for name in files(node) - first_files if not re.fullmatch(but, name)]:
            raise CommandFailed(" ".join(more))
        return True
    for node in fleet.members:
        for metric in ("quorate_spaces", "quorate_spaces_in_use", "quorate_spaces_watches", "quorate_etcd_connections", "quorate_etcd_calls"):
            wait_for(f"{metric} of {node.name} to be 0", lambda: node.metric(metric) == 0)
        wait_for(f"{node.name} to have no copy", lambda: "quorate_space_copies" not in fleet.metrics(node))
        wait_for(f"{node.name} to have no file of a space", lambda: no_more_files(node, but=r"snapshots/[0-9a-f]+\.snap"))
    segments = [segment for node in fleet.members for segment in (node.data_dir / "wal").glob("*.segment")]
    wait_for("the log to be let go", lambda: fleet.put("default", "much", "v" * MIB) and not any(segment.exists() for segment in segments))
    for node in fleet.members:  # A received snapshot of `default` is deleted when the log is truncated.
        wait_for(f"{node.name} to have no more files than at first", lambda: no_more_files(node))

    def closed():
        if len(now := descriptors(fleet.members[0])) > first_descriptors:
            raise CommandFailed(" ".join(now))
        return True
    wait_for(f"n1 to have its {first_descriptors} descriptors", closed)


def space_and_node_churn_keeps_histories_consistent_and_leaks_nothing():
    with Fleet(4, start=False, flags=("--log-keep", "1MiB")) as fleet:
        for node, flags in zip(fleet.members, itertools.cycle((EDGES, NO_EDGES))):
            node.start(*flags)
        fleet.wait_healthy()
        fleet.quorate("space", "nodes", "--replace-after", "2s", "--moves-at-once", 3)
        n1, churn = fleet.members[0], Churn(fleet)
        at_first = len(descriptors(n1)), files(n1)
        churn.go()
        for name in churn.living:
            churn.remove(name)
        nothing_is_left(fleet, *at_first)


def deleted_spaces_leak_no_memory():
    """Each space has its replica on one node, and a watching client on the other."""
    lives, numbers = 600 + int(2 * SECONDS), itertools.count()
    with Fleet(2, start=False) as fleet, concurrent.futures.ThreadPoolExecutor(8) as pool:
        for node, flags in zip(fleet.members, (NO_EDGES, EDGES)):
            node.start(*flags)
        fleet.wait_healthy()

        def live(_):
            number = next(numbers)
            name, (there, other) = f"s{number}", (fleet.members[(number + step) % 2] for step in (0, 1))
            fleet.call("spaces/create", {"name": name, "nodes": there.name, "protocol": PROTOCOLS[number % 3]})
            tenant = Tenant(other.etcd, name)
            with tenant.channel, contextlib.closing(Watch(tenant, needs_leader=False, key=b"k")) as watch:
                watch.revisions_until(tenant.put(b"k", bytes(100_000)))
                fleet.call("spaces/delete", {"name": name, "confirm": name})

        def resident_after(count):
            list(pool.map(live, range(count)))
            wait_for("all to be gone", lambda: not any(
                node.metric("quorate_spaces") or node.metric("quorate_spaces_in_use") for node in fleet.members))
            return [node.resident_bytes() for node in fleet.members]
        before, after = resident_after(300), resident_after(lives)
        for then, now in zip(before, after):
            assert_growth_below(12 * MIB, then, now)


if __name__ == "__main__":
    run([space_and_node_churn_keeps_histories_consistent_and_leaks_nothing, deleted_spaces_leak_no_memory])
