#!/usr/bin/python3
"""Runs five nodes under every kind of client and fault, checks all histories, and checks that the use of resources levels off.

Usage: soak_test.py [case...]
QUORATE_SECONDS sets the minimum duration, QUORATE_SEED the random seed, and QUORATE_PROTOCOL the protocol of the system group.
The nodes' logs and the samples of resources are left in build/soak.
"""
import concurrent.futures
import contextlib
import errno
import functools
import json
import os
import re
import shutil
import subprocess
import time

from harness import degraded
from harness.bank import SPACES
from harness.churn import Churn
from harness.cluster import QUORATE, ROOT, CommandFailed, Ports, run, wait_for
from harness.space_client import WITH_WORKERS, SpaceClient
from harness.spaces import SpacesCluster
import clients
import lock_holders
import resources
import tenants
from soak_cluster import SHARED_SPACES, SoakCluster

SECONDS = float(os.environ.get("QUORATE_SECONDS", "0"))
SEED = int(os.environ.get("QUORATE_SEED", "1"))
REPORT = ROOT / "build/soak"
LEVELLING_SECONDS = 1800  # In a shorter run, the caches are still filling.
SECONDS_BETWEEN_FLOODS = 120  # A flood takes all the CPU time that it can get.
OVER_LIMIT = 'quorate_notable_requests_total{kind="over-limit"}'
LOCK_HOLDERS = (lock_holders.TicketHolder, lock_holders.LeaseHolder, lock_holders.ConsulSessionHolder)
SLOW_CLIENTS = (clients.LockClient, clients.SqlClient, clients.FrozenClient, clients.CounterClient, clients.PartitionWorker, *LOCK_HOLDERS)
BAD_LOG_LINE = re.compile(r"^(?!.*space greedy has reached its quota).*"
                          r"(keyspace was damaged|is quarantined|raising the alarm|the replica of space \S+ cannot be opened(?!.*No space left)).*",
                          re.MULTILINE)


class Soak(Churn):
    """Adds the other client protocols, locks, transactions and further faults to the churn of spaces and nodes."""

    THREAD_FLAGS = (WITH_WORKERS,)

    def __init__(self, cluster):
        super().__init__(cluster, SECONDS, SEED)
        self.samples, self.progress = [], []
        self.overwriting, self.deleting, self.greedy = (
            kind(cluster) for kind in (tenants.OverwritingTenant, tenants.DeletingTenant, tenants.GreedyTenant))
        self.restore_ports = Ports()
        registers = [client for kind in (clients.ZooKeeperClient, clients.ConsulClient) for space in SHARED_SPACES
                     for client in kind.pair(cluster, space)]
        self.histories += [client.history for client in registers[::2]]
        self.other_clients = [*registers, *(clients.LockClient(cluster, space) for space in SHARED_SPACES * 2),
                              clients.TransferClient(cluster, classic=False), clients.TransferClient(cluster, classic=True),
                              clients.SqlClient(cluster), clients.FrozenClient(cluster, "eu"), clients.CounterClient(cluster, "asia"),
                              clients.PartitionWorker(cluster, "us"), clients.PartitionWorker(cluster, "us"), self.overwriting, self.deleting,
                              *(kind(cluster, space) for kind in LOCK_HOLDERS for space in ("default", "us"))]

    def run_client(self, client, rng):
        """Also fails if the client makes no progress for ten minutes."""
        kind, last_success = type(client).__name__, time.monotonic()
        while not self.stop_load.wait(rng.uniform(0, 2 if isinstance(client, SLOW_CLIENTS) else 0.5)):
            try:
                client.step(rng)
                last_success = time.monotonic()
                self.counts[f"steps of {kind}"] += 1
            except clients.UNANSWERED as error:
                assert time.monotonic() - last_success < 600, f"a {kind} is stuck: {error}"
                self.counts[f"failed steps of {kind}"] += 1

    def run_greedy_tenant(self, _):
        while True:
            self.log("a flood begins")
            self.greedy.flood(self.wait_despite_faults)
            self.log("the flood has ended")
            if self.stop_load.wait(SECONDS_BETWEEN_FLOODS):
                return

    def progress_of_loads(self):
        return {"overwritten MiB": self.overwriting.progress // resources.MIB, "large deletions": self.deleting.progress,
                "floods": self.greedy.progress}

    def sample_resources(self, _):
        with open(REPORT / "resources.jsonl", "w", buffering=1) as file:
            while not self.stop_load.wait(5):
                self.samples.append(resources.sample(self.cluster.members))
                self.progress.append(self.progress_of_loads())
                print(json.dumps({"time": int(time.time()), **self.samples[-1], **self.progress[-1]}), file=file)

    def tasks(self):
        return [self.inject_faults, self.load_default_space, self.send_requests, self.send_requests, self.sample_resources, self.run_greedy_tenant,
                *(functools.partial(self.run_client, client) for client in self.other_clients)]

    # ---- the operator

    def move_a_shared_space(self):
        self.move(self.rng.choice(list(SPACES)))

    def restore_the_cluster(self):
        """Restores a backup of all spaces into a separate cluster. It must have all earlier writes, and only whole transactions."""
        history, file = self.random_space(), self.cluster.directory / "cluster.snap"
        floor = history.newest
        self.command("snapshot", "save", file, "--all-spaces")
        with SpacesCluster(1, start=False, port_block=self.restore_ports) as restored:
            self.cluster.secure(restored)
            node = restored.members[0]
            node.etcd = node.etcd.replace(node.host, "127.0.0.9")  # The ports of the spaces are taken at the other addresses.
            subprocess.run([QUORATE, "snapshot", "restore", file, "--name", node.name, "--data-dir", node.data_dir,
                            "--protocol", restored.protocol], check=True, stdout=subprocess.DEVNULL)
            node.start()
            wait_for("the restored accounts", lambda: clients.read_accounts(restored))
            registers = self.read_registers(history.name, node).kvs
        newest = max((register.mod_revision for register in registers), default=0)
        history.record_read(0, max(floor, newest), registers)

    def truncate_a_log(self):
        """Cuts the newest segment of a node's log, as a faulty disk may. The node must not vote again, and be replaced."""
        def truncate(node):
            segment = max((node.data_dir / "wal").glob("*.segment"))
            os.truncate(segment, self.rng.randrange(len(segment.read_bytes().rstrip(b"\0")) + 1))

        node = self.lose_data(truncate)
        archives = list(node.data_dir.glob("set-back-*"))
        assert archives, f"{node.name} serves again with its truncated log"
        for archive in archives:
            shutil.rmtree(archive)
        self.counts["replacements after a truncated log"] += 1

    def leave_a_node_behind(self):
        """Makes a node need a large snapshot of `default`. The faults resume while that is being sent."""
        with self.node_lock:
            node = self.rng.choice(self.cluster.members[1:])
            node.kill()
            wait_for("24 MiB of writes", lambda: subprocess.run(
                [QUORATE, *"bench fill --keys 1500 --value-bytes 16000 --batch 20 --endpoints".split(), self.cluster.members[0].etcd],
                check=True, capture_output=True))
            node.start(*WITH_WORKERS)
            wait_for(f"{node.name} to open its log", lambda: self.cluster.metrics(node))  # A full disk would end it before that.
        self.wait_despite_faults(f"{node.name} to catch up", node.healthy)
        with contextlib.suppress(OSError):  # A fault may have killed it again.
            self.counts["slow snapshots"] += node.metric("quorate_snapshots_installed_total") > 0
        self.command("del", "bench/", "--prefix")

    def fill_the_memory(self):
        """Writes more names of keys than fit in memory. The nodes must refuse them, keep writing for other spaces, and not be killed.

        The space is not on the first node, whose memory is sampled.
        """
        if not self.cluster.has_memory_limit:
            return

        with self.node_lock:
            nodes = self.rng.sample(self.cluster.members[1:], 3)
            self.command("space", "create", "hog", "--on", ",".join(node.name for node in nodes), done_if="exists already")
            self.wait_serving("hog")
            fill = [QUORATE, *"bench fill --keys 100000 --key-bytes 4000 --value-bytes 0 --conns 2 --space hog --endpoints".split(), nodes[0].etcd]
            wait_for("the refusal", lambda: tenants.NO_SPACE in subprocess.run(fill, capture_output=True, text=True).stderr)
            tenants.write_to_shared_spaces(nodes[0], wait_for)
            self.check_nodes_are_running()
            self.counts["refusals at the memory limit"] += 1

        self.remove("hog")
        for node in self.cluster.members:
            for file in node.data_dir.glob("deleted/*hog*"):  # They would fill the test machine's disk.
                file.unlink(missing_ok=True)

    def inspect(self):
        """Reads the journals and the usage tables of all nodes."""
        self.command("history", "guarded/", "--prefix", "--space", self.rng.choice(SHARED_SPACES))
        self.command("top", "--once")

    def exceed_a_limit(self):
        """Floods `eu` through the first node. On a busy machine, the other clients are too slow to reach a limit."""
        node = self.cluster.members[0]
        client = SpaceClient(node.etcd, "eu", self.cluster.grpc_credentials)

        def flood():
            before = node.metric(OVER_LIMIT)
            with concurrent.futures.ThreadPoolExecutor(32) as pool:
                reads = [pool.submit(client.call, "KV/Range", key=b"flood", serializable=True) for _ in range(100)]
            for read in reads:
                with contextlib.suppress(CommandFailed):  # The limit and the faults refuse some.
                    read.result()
            return node.metric(OVER_LIMIT) > before
        with client.channel:
            self.wait_despite_faults("a request to meet the limit", flood)

    def check_histories(self):
        """Finds a violation soon after it happened, and forgets all but the ids of the spaces that have ended."""
        for history in self.histories:
            history.check()
            if history.id in self.ended:
                history.forget()

    def check_nodes(self):
        """The nodes compare their state hashes, which cover the data of all protocols. They repair some damage, but log it."""
        with self.node_lock:
            for node in self.cluster.members:
                assert node.metric("quorate_replicas_differing") == 0, f"a replica on {node.name} differs from its peers"
        for log in self.cluster.directory.glob("n*.log"):
            assert not (found := BAD_LOG_LINE.search(log.read_text(errors="replace"))), f"{log.name}: {found[0]}"

    def steps(self):
        return [*super().steps(), self.move_a_shared_space, self.move_a_shared_space, self.restore_the_cluster, self.check_histories,
                self.check_nodes, self.inspect, self.exceed_a_limit, self.truncate_a_log, self.leave_a_node_behind,
                self.fill_the_memory]

    def operate(self):
        """Also lets a short run last until both kinds of large deletion have happened."""
        super().operate()
        self.wait_despite_faults("two large deletions", lambda: self.stop_load.is_set() or self.deleting.progress >= 2)

    # ---- faults

    def partition(self, rng):
        """Isolates one node, splits two nodes from the other three, or cuts two single links."""
        zones = [node.zone for node in rng.sample(self.cluster.members, 5)]
        cuts = rng.choice(([zones[0]], [one + other for one in zones[:2] for other in zones[2:]], [zones[0] + zones[1], zones[1] + zones[2]]))
        seconds = rng.choice((0.5, 2, 5, 12))
        self.log(f"cut of {' '.join(cuts)} for {seconds} s")
        self.cluster.cut(*cuts)
        time.sleep(seconds)
        self.cluster.cut()
        self.counts["partitions"] += 1

    def fill_a_disk(self, rng):
        node, call, seconds = rng.choice(self.cluster.members), rng.choice(("write", "write", "sync", "allocate")), rng.choice((1, 4, 8))
        self.log(f"no space for {call} on {node.name} for {seconds} s")
        node.faults.fail(call, errno.ENOSPC, f"{node.data_dir}/")
        time.sleep(seconds)
        node.faults.heal()
        assert node.process.poll() is None, f"{node.name} has exited because of a full disk"
        wait_for(f"{node.name} to recover from a full disk", node.healthy)
        self.counts["full disks"] += node.faults.hits() > 0

    def hang_a_disk(self, rng):
        """The fault lasts long enough for the node to step aside."""
        node, seconds = rng.choice(self.cluster.members), rng.choice((3, 8, 20))
        hang = rng.choice((degraded.hang_syncs, degraded.freeze_volume, degraded.hang_flushes))
        self.log(f"{hang.__name__} on {node.name} for {seconds} s")
        hang(node)
        time.sleep(seconds)
        node.faults.heal()
        wait_for(f"{node.name} to recover from a hung disk", node.healthy)
        self.counts["hung disks"] += node.faults.hits() > 0

    def kill_a_majority(self, rng):
        nodes = rng.sample(self.cluster.members[1:], rng.choice((3, 4)))
        self.log(f"SIGKILL of {' '.join(node.name for node in nodes)}")
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start(*WITH_WORKERS)
        for node in nodes:
            wait_for(f"{node.name} to be back", node.healthy)
        self.counts["kills of a majority"] += 1

    def kill_a_database(self, rng):
        database = rng.choice(self.cluster.databases)
        self.log(f"SIGKILL of {database.kind}")
        database.kill()
        database.start()
        self.counts["kills of a database"] += 1

    def faults(self):
        return [*[self.interrupt_a_node] * 5, *[self.partition] * 3, *[self.fill_a_disk, self.hang_a_disk] * 2, self.kill_a_majority,
                self.kill_a_database]

    # ---- the end

    def check_live_spaces(self):
        super().check_live_spaces()
        required = ["full disks", "hung disks", "replacements after a truncated log", "slow snapshots"]
        if self.cluster.has_memory_limit:
            required.append("refusals at the memory limit")
        for fault in required:
            assert self.counts[fault] or SECONDS < LEVELLING_SECONDS, f"the run had no {fault}"
        assert self.cluster.members[0].metric(OVER_LIMIT), "no request has met a limit"
        for client in self.other_clients:
            if isinstance(client, clients.RegisterClient):
                for node in self.cluster.members:
                    wait_for(f"{node.name} to serve a {type(client).__name__} of {client.space}", lambda: client.visit(node) is None)
        for load, count in self.progress_of_loads().items():
            assert count, f"the run had no {load}"
            self.counts[load] = count
        for client in (*self.other_clients, self.greedy):
            client.finish()
        self.cluster.wait_equal_hashes()
        self.check_nodes()


def steady_growth_is_reported_and_a_plateau_is_not():
    def growing(resource, value_at):
        return resources.growing([{**dict.fromkeys(resources.SLACK, 50), resource: value_at(minute)} for minute in range(120)])

    def plateau_with_peaks(minute):
        return 100 + 5 * min(minute, 25) + (200 if minute % 10 == 0 else 0)

    assert growing("memory MiB", lambda minute: 100 + minute) == ["memory MiB"]
    assert growing("heap MiB", lambda minute: 100 + minute / 10) == ["heap MiB"]
    assert growing("memory MiB", plateau_with_peaks) == growing("heap MiB", plateau_with_peaks) == []


def load_that_stands_still_for_a_quarter_is_reported():
    progress = [{"steady": minute, "absent": 0, "ended": min(minute, 80), "late": max(minute, 40)} for minute in range(120)]

    assert resources.interrupted(progress) == ["absent", "ended", "late"]


def histories_stay_consistent_and_resources_level_off_under_all_faults():
    shutil.rmtree(REPORT, ignore_errors=True)
    REPORT.mkdir(parents=True)
    with SoakCluster() as cluster:
        cluster.quorate("space", "nodes", "--replace-after", "10s", "--moves-at-once", 3)
        cluster.open_spaces()
        soak = Soak(cluster)
        try:
            soak.run()
        finally:
            for log in cluster.directory.glob("*.log"):
                shutil.copy(log, REPORT)
    print(resources.table(soak.samples))
    if SECONDS >= LEVELLING_SECONDS:
        assert not (interrupted := resources.interrupted(soak.progress)), f"not sustained: {', '.join(interrupted)}"
        assert not (growing := resources.growing(soak.samples)), f"still growing: {', '.join(growing)}"


if __name__ == "__main__":
    run([steady_growth_is_reported_and_a_plateau_is_not, load_that_stands_still_for_a_quarter_is_reported,
         histories_stay_consistent_and_resources_level_off_under_all_faults])
