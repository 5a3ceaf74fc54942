"""Creates, moves, restores and deletes spaces and replaces nodes, while etcd clients use the spaces and record their histories."""
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import random
import re
import shutil
import signal
import subprocess
import threading
import time

import grpc

from harness.cluster import QUORATE, CommandFailed, free_ports, wait_for
from harness.etcd.messages import rpc
from harness.history import REGISTERS, History
from harness.space_client import NO_WORKERS, WITH_WORKERS, SpaceClient

NAMES = [f"app{number}" for number in range(10)]
PROTOCOLS = ("raft", "paxos", "zab")


def call_once(node, space, method, **fields):
    """Makes one call and closes the connection. Otherwise a failed call's traceback would keep it open until garbage collection."""
    client = SpaceClient(node.etcd, space, node.cluster.grpc_credentials)
    with client.channel:
        return client.call(method, **fields)


class Churn:
    """Runs an operator, a fault injector and clients concurrently. n1 is never restarted, so that leaks accumulate there."""

    THREAD_FLAGS = (WITH_WORKERS, NO_WORKERS)  # Each start of a node picks one of these.

    def __init__(self, cluster, seconds, seed):
        self.cluster, self.seconds, self.seed, self.rng = cluster, seconds, seed, random.Random(seed)
        self.ports = dict(zip(NAMES, free_ports(len(NAMES))))
        self.last_logged = None
        self.spare = None  # The node that was removed most recently.
        # `live_spaces` maps a name to its history, from the space's creation until its deletion starts. `histories` keeps all of them.
        self.live_spaces, self.histories = {}, []
        self.ended = set()  # The ids of spaces whose deletion or replacement was acknowledged.
        self.clients, self.numbers, self.counts = {}, itertools.count(), collections.Counter()
        self.node_lock, self.stop_load, self.stop_watches = threading.RLock(), threading.Event(), threading.Event()

    def log(self, what):
        if what != self.last_logged:
            print(f"    {time.strftime('%T', time.gmtime())} {what}\n", end="", flush=True)
        self.last_logged = what

    # ---- clients

    def client(self, name, rng):
        node = rng.choice(self.cluster.members)
        endpoint = (f"{node.host}:{self.ports[name]}", None) if rng.random() < 0.5 else (node.etcd, name)
        if endpoint not in self.clients:
            self.clients.setdefault(endpoint, SpaceClient(*endpoint, self.cluster.grpc_credentials, timeout=3))  # Another thread may be faster.
        return self.clients[endpoint]

    def former_ids(self, history):
        """Returns the ids of other spaces that have had this name. A lagging node may still resolve the name to one of them."""
        return {other.id for other in self.histories if other.name == history.name} - {history.id}

    def send(self, history, rng, method, **fields):
        """Sends a request to the space. Returns the highest revision known before the request, and the response.

        Raises CommandFailed if the request fails, or if another space with the same name answers.
        """
        floor, ended = history.newest, set(self.ended)
        try:
            answer = self.client(history.name, rng).call(method, **fields)
        except CommandFailed as error:
            false_errors = "no space|lease not found" + ("" if self.former_ids(history) else "|was deleted")
            assert self.live_spaces.get(history.name) is not history or not re.search(false_errors, str(error)), f"{history}: {method}: {error}"
            raise
        assert answer.header.cluster_id not in ended, f"{history.name} ({answer.header.cluster_id:x}) answers after its end"
        if answer.header.cluster_id != history.id:
            assert self.live_spaces.get(history.name) is not history, f"{history} was answered by {answer.header.cluster_id:x}"
            raise CommandFailed("its successor has answered")
        self.counts["answers"] += 1
        return floor, answer

    def value(self, history):
        return f"{history.name} {next(self.numbers)} ".encode().ljust(2000, b".")

    def put(self, history, rng, key=None, lease=0):
        key, value = key or rng.choice(REGISTERS), self.value(history)
        floor, answer = self.send(history, rng, "KV/Put", key=key, value=value, lease=lease)
        history.record_write(floor, answer.header.revision, key, value)

    def read(self, history, rng):
        floor, answer = self.send(history, rng, "KV/Range", key=b"r", range_end=b"s")
        history.record_read(floor, answer.header.revision, answer.kvs)
        return answer.kvs

    def swap(self, history, rng):
        for old in self.read(history, rng)[:1]:
            value = self.value(history)
            floor, answer = self.send(history, rng, "KV/Txn", compare=[{"key": old.key, "target": "MOD", "mod_revision": old.mod_revision}],
                                      success=[{"request_put": {"key": old.key, "value": value, "prev_kv": True}}])
            if answer.succeeded:
                assert answer.responses[0].response_put.prev_kv == old, history
                history.record_write(floor, answer.header.revision, old.key, value)
            else:
                history.record_refusal(value)

    def lease(self, history, rng):
        """Grants a lease. Up to three leases per space never expire; the others are left to expire."""
        held = len(history.leases) < 3 and rng.random() < 0.5
        lease = self.send(history, rng, "Lease/LeaseGrant", TTL=1_000_000 if held else 2)[1].ID
        key = b"lease%d" % lease
        if held:
            self.put(history, rng, key, lease)
            history.leases[lease] = key
        else:
            history.abandoned.append(key)
            with contextlib.suppress(grpc.RpcError):  # The lease may have expired already.
                self.client(history.name, rng).call_async("KV/Put", key=key, value=self.value(history), lease=lease).result()

    def check_leases(self, history, rng):
        for lease, key in list(history.leases.items()):
            answer = self.send(history, rng, "Lease/LeaseTimeToLive", ID=lease, keys=True)[1]
            assert answer.TTL > 0 and list(answer.keys) == [key], f"{history}: {answer}"

    def send_requests(self, rng):
        """Sends random requests to a sliding window of spaces, so that the other spaces have time to quiesce."""
        while not self.stop_load.wait(0.01):
            turn = int(time.monotonic() / 2)
            if history := self.live_spaces.get(NAMES[(turn + rng.randrange(6)) % len(NAMES)]):
                with contextlib.suppress(CommandFailed):
                    rng.choices((self.put, self.read, self.swap, self.lease, self.check_leases), (8, 8, 3, 1, 1))[0](history, rng)

    def load_default_space(self, rng):
        """Loads `default` in bursts, so that nodes with worker threads offload their active spaces."""
        while not self.stop_load.wait(rng.uniform(0, 3)):
            subprocess.run([QUORATE, *"bench watch --watches 1 --rate 1200 --inflight 32 --value-bytes 16 --seconds 6".split(),
                            "--endpoints", rng.choice(self.cluster.members).etcd], capture_output=True)
            with contextlib.suppress(CommandFailed, OSError):
                self.cluster.call("kv/compaction", {"revision": self.cluster.call("maintenance/status")["header"]["revision"]})
                self.counts["offloads on n1"] = int(self.cluster.members[0].metric("quorate_spaces_loans_total"))

    def watch(self, name, rng):
        """Watches all keys of a space. If the stream ends, resumes it at a random node, as etcd clients do."""
        while not self.stop_watches.wait(0.1):
            if not (history := self.live_spaces.get(name)):
                continue
            client = self.client(name, rng)
            stub = client.channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
            request = rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": history.watched + 1})
            with contextlib.suppress(grpc.RpcError):
                for answer in (answers := stub(iter([request]), 10, client.metadata)):
                    if answer.header.cluster_id != history.id or answer.canceled:
                        assert self.live_spaces.get(name) is not history or answer.header.cluster_id in self.former_ids(history), \
                            f"{history}: {answer}"
                        answers.cancel()
                        break
                    history.record_events(answer.events)
                    self.counts["events"] += len(answer.events)

    # ---- the operator

    def wait_despite_faults(self, what, condition):
        """Like wait_for. A run of faults can delay a step indefinitely, so after a timeout it suspends the faults and waits once more."""
        try:
            return wait_for(what, condition)
        except AssertionError as error:
            self.log(f"  {error}; suspending the faults")
            self.counts["suspensions of faults"] += 1
        with self.node_lock:
            return wait_for(what, condition)

    def command(self, *words, done_if=None):
        """Retries a command until it succeeds. `done_if` matches the error that shows an earlier, unanswered attempt took effect."""
        def attempt():
            node = self.rng.choice(self.cluster.members)
            done = self.cluster.quorate(*words, at=node, check=False) if node.process.poll() is None else None
            if done and done.returncode != 0 and not (done_if and re.search(done_if, done.stderr)):
                self.log(f"  {done.stderr.strip()}")
                raise CommandFailed(done.stderr)
            return done
        return self.wait_despite_faults(" ".join(map(str, words)), attempt)

    def describe(self, name):
        return wait_for(f"space {name}", lambda: self.cluster.describe(name))

    def random_space(self):
        return self.live_spaces[self.rng.choice(sorted(self.live_spaces))]

    def read_registers(self, name, at=None):
        return wait_for(f"the keys of {name}", lambda: call_once(at or self.cluster.members[0], name, "KV/Range", key=b"r", range_end=b"s"))

    def track_space(self, name, *restored):
        self.histories.append(History(name, int(self.describe(name)["id"]), *restored))
        self.live_spaces[name] = self.histories[-1]

    def create(self):
        for name in [name for name in NAMES if name not in self.live_spaces][:2]:
            self.command("space", "create", name, "--protocol", self.rng.choice(PROTOCOLS), "--copies", self.rng.choice((1, 3, 3, 3, 4)),
                         "--listen", f":{self.ports[name]}", done_if="exists already")
            self.track_space(name)

    def remove(self, name):
        self.command("space", "delete", name, "--confirm", name, done_if="no space")
        self.wait_despite_faults(f"the end of {name}", lambda: name not in [space["settings"]["name"] for space in self.cluster.spaces()])

    def restore(self, history, floor, *source):
        """Restores into a temporary space, and checks that the result is a past state of `history` at revision `floor` or later."""
        output = self.command("space", "restore", "trial", *source, "--copies", 1, "--replace").stdout
        history.record_read(floor, int(re.search(r"the state of revision (\d+)", output)[1]), self.read_registers("trial").kvs)
        self.remove("trial")

    def delete(self):
        history = self.live_spaces.pop(self.random_space().name)
        self.remove(history.name)
        self.ended.add(history.id)
        self.restore(history, history.newest, "--deleted", "--id", f"{history.id:x}")

    def back_up(self):
        history, file = self.random_space(), self.cluster.directory / "all.snap"
        floor = history.newest
        self.command("snapshot", "save", file, "--all-spaces")
        self.restore(history, floor, file, "--of", history.name)

    def roll_back(self):
        history, file = self.random_space(), self.cluster.directory / "one.snap"
        self.command("space", "save", history.name, file)
        del self.live_spaces[history.name]
        self.command("space", "restore", history.name, file, "--replace", "--protocol", self.rng.choice(PROTOCOLS))
        self.wait_despite_faults(f"the end of {history}, which isolated nodes may still serve", lambda: not any(
            space["settings"]["name"].startswith(f"{history.name}.") for space in self.cluster.spaces()))
        self.ended.add(history.id)
        state = self.read_registers(history.name)
        assert state.header.revision > history.newest, history
        self.track_space(history.name, state.header.revision, state.kvs)

    def move(self, name=None):
        """Moves a replica or the leader. Before a retry, the cluster may have moved the replica itself."""
        name = name or self.random_space().name
        self.wait_serving(name)
        have = [replica["node"] for replica in self.describe(name)["copies"]]
        if others := [node.name for node in self.cluster.members if node.name not in have]:
            self.command("space", "move", name, "--from", self.rng.choice(have), "--to", self.rng.choice(others),
                         done_if="has no copy|has a copy already")
        else:
            self.command("space", "move", name, "--leader", "--to", self.rng.choice(have), done_if="has no copy")

    def update(self):
        self.command("space", "update", self.random_space().name, "--copies", self.rng.choice((1, 2, 3, 4)),
                     "--quota", self.rng.choice((0, "1GiB")))

    def balance(self):
        self.command("space", "balance")

    def compact(self):
        """Compacts a space up to the revision that its only watch has already seen."""
        history = self.random_space()
        with contextlib.suppress(CommandFailed):
            self.send(history, self.rng, "KV/Compact", message="Compaction", revision=history.watched)

    def compare_replicas(self, name=None):
        """Compares HashKV at all nodes. The hash covers the data on disk, whereas reads are mostly served from memory."""
        history = self.live_spaces[name] if name else self.random_space()
        revision = self.read_registers(history.name).header.revision

        def hash_at(node):
            answer = call_once(node, history.name, "Maintenance/HashKV", revision=revision)
            assert answer.header.cluster_id in {history.id, *self.former_ids(history)}, f"{history}: {answer}"
            return answer.header.cluster_id == history.id and answer
        hashes = {node.name: wait_for(f"the hash of {history}", lambda: hash_at(node)) for node in self.cluster.members}
        assert len({(one.hash, one.compact_revision) for one in hashes.values()}) == len({one.compact_revision for one in hashes.values()}), hashes

    def wait_serving(self, only=None):
        self.wait_despite_faults("the spaces to have their replicas", lambda: all(
            space["state"] == "serving" for space in self.cluster.spaces() if only in (None, space["settings"]["name"])))

    def lose_data(self, damage):
        """Kills a node, and starts it again after `damage(node)`. Every space first gets enough replicas to survive that."""
        with self.node_lock:
            for space in wait_for("the list", self.cluster.spaces):
                if space["settings"]["name"] in self.live_spaces and space["settings"]["copies"] < 3:
                    self.command("space", "update", space["settings"]["name"], "--copies", 3)
            self.wait_serving()
            self.check_nodes_are_running()
            node = self.rng.choice(self.cluster.members[1:])
            node.kill()
            damage(node)
            node.start(*self.rng.choice(self.THREAD_FLAGS))
            wait_for("it to be back", node.healthy)
            self.wait_serving()
        return node

    def replace_a_disk(self):
        self.lose_data(lambda node: shutil.rmtree(node.data_dir))

    def replace_a_node(self):
        """Adds a node, then drains and removes another."""
        with self.node_lock:
            leaving = self.rng.choice(self.cluster.members[1:])
            self.cluster.add_node(self.spare, self.rng.choice(self.THREAD_FLAGS))
            self.command("space", "node", leaving.name, "--drain")
            self.command("member", "remove", leaving.name, done_if="no member is called|member not found")
            self.cluster.drop_node(leaving)
            self.spare = leaving
            self.wait_serving()

    def steps(self):
        return [self.delete] * 4 + [self.move] * 4 + [self.update] * 3 + [
            self.balance, self.compact, self.compare_replicas, self.back_up, self.roll_back, self.replace_a_disk, self.replace_a_node]

    def operate(self):
        """Runs the operator's steps in random order, until each step and fault has run at least once and `seconds` have passed."""
        steps = self.steps()
        end, pending = time.monotonic() + self.seconds, set(steps)
        while len(self.live_spaces) < len(NAMES):
            self.create()
        while True:
            for step in self.rng.sample(steps, len(steps)):
                if self.stop_load.is_set() or not (pending or time.monotonic() < end or not self.counts["rounds of faults"]):
                    return
                self.log(step.__name__)
                step()
                self.create()
                self.counts[step.__name__] += 1
                pending.discard(step)

    # ---- faults

    def interrupt_a_node(self, rng):
        """Kills, stops or pauses a random node. Some outages last long enough for the node's replicas to be replaced."""
        signum, seconds = rng.choice((signal.SIGKILL, signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP)), rng.choice((0, 0.3, 1.5, 4))
        node = rng.choice(self.cluster.members if signum == signal.SIGSTOP else self.cluster.members[1:])
        self.log(f"{signum.name} of {node.name} for {seconds} s")
        if signum == signal.SIGSTOP:
            node.process.send_signal(signum)
            time.sleep(seconds)
            node.process.send_signal(signal.SIGCONT)
        else:
            node.kill(signum)
            assert signum == signal.SIGKILL or node.process.returncode == 0, f"{node.name} did not stop cleanly"
            time.sleep(seconds)
            node.start(*rng.choice(self.THREAD_FLAGS))
        wait_for("it to be back", node.healthy)
        self.counts[signum.name] += 1

    def check_nodes_are_running(self):
        assert all(node.process.poll() is None for node in self.cluster.members), "a node has exited unexpectedly"

    def faults(self):
        return [self.interrupt_a_node]

    def inject_faults(self, rng):
        while True:
            for fault in rng.sample(self.faults(), len(self.faults())):
                if self.stop_load.wait(rng.uniform(1, 4)):
                    return
                with self.node_lock:
                    self.check_nodes_are_running()
                    fault(rng)
            self.counts["rounds of faults"] += 1

    # ---- the whole run

    def check_live_spaces(self):
        for history in self.live_spaces.values():
            def keys():
                return {kv.key for kv in self.send(history, self.rng, "KV/Range", key=b"lease", range_end=b"m", keys_only=True)[1].kvs}
            wait_for(f"the abandoned leases of {history} to end", lambda: not keys() & set(history.abandoned))
            wait_for(f"the leases of {history}", lambda: self.check_leases(history, self.rng) is None)
            wait_for(f"a last read of {history}", lambda: self.read(history, self.rng) is not None)
            wait_for(f"the watch of {history} to have seen all", lambda: history.watched == history.newest)
            self.compare_replicas(history.name)

    def tasks(self):
        """Returns the functions that run in threads of their own until `stop_load` is set."""
        return [self.inject_faults, self.load_default_space, *[self.send_requests] * 4]

    def run(self):
        tasks = [*self.tasks(), *[functools.partial(self.watch, name) for name in NAMES]]
        with concurrent.futures.ThreadPoolExecutor(len(tasks)) as pool:
            threads = [pool.submit(task, random.Random(f"{self.seed} {number}")) for number, task in enumerate(tasks)]
            for thread in threads:
                thread.add_done_callback(lambda _: self.stop_load.set())  # A thread ends early only if it fails.
            try:
                self.operate()
                wait_for("n1 to have offloaded a space", lambda: self.stop_load.is_set() or self.counts["offloads on n1"] > 0)
                self.stop_load.set()
                for thread in threads:
                    if thread in threads[:-len(NAMES)] or thread.done():
                        thread.result()
                self.check_live_spaces()
            finally:
                self.stop_load.set()
                self.stop_watches.set()
                for thread in threads:
                    thread.result()
        for client in self.clients.values():
            client.channel.close()
        for history in self.histories:
            history.check()
        print(f"    {len(self.histories)} spaces,", ", ".join(f"{count} {what}" for what, count in sorted(self.counts.items())))
