#!/usr/bin/env python3
"""Tests the recipe `share` of the Python, Go and Java libraries. It takes the arguments of conformance_test.py."""
import collections
import itertools
import signal
import urllib.parse

from drivers import Driver, Refused, command_of
from harness.cluster import CommandFailed, run, wait_for
from harness.secure_cluster import SecureCluster
from harness.spaces import b64
from scenarios import GATEWAY_LANGUAGES, HOUR, for_each_library, gateway_scenario, without_databases

SHORT_TTL = 4  # A worker is in doubt after half of it, which a busy machine must not cause.


class Worker:
    """A driver, and what its events have reported."""

    def __init__(self, driver):
        self.driver = driver
        self.running = {}  # The token of each partition whose function runs.
        self.asked = set()  # The partitions whose stuck functions were told to stop.
        self.counts = collections.Counter()  # The events of each kind.
        self.may_be_stale = False  # The server may have taken its partitions without waiting for its functions.

    def read_events(self):
        """Returns the partitions that the driver reports. Its answer follows all events that it has printed so far."""
        reported = [int(word) for word in self.driver("partitions").split()]
        while not self.driver.events.empty():
            kind, partition, *token = self.driver.event().split()
            self.counts[kind] += 1
            if kind == "start":
                assert int(partition) not in self.running, f"one process runs partition {partition} twice"
                self.running[int(partition)] = int(token[0])
            elif kind == "stop":
                assert self.running.pop(int(partition)) == int(token[0])
            else:
                self.asked.add(int(partition))
        return reported


class Share:
    """The workers of one share. Whenever it reads their events, it checks that no two functions run one partition."""

    def __init__(self, library, partitions, name=None):
        self.library, self.partitions, self.name = library, partitions, name or library.name
        self.workers = []  # Those whose processes can answer.
        self.newest = {}  # The highest token of each partition.
        self.grants = {}  # The worker and the partition of each token.

    def join(self, driver=None, ttl=HOUR, mode="wait"):
        worker = Worker(driver or self.library.start())
        worker.driver("share", self.name, self.partitions, ttl, mode)
        self.workers.append(worker)
        return worker

    def read_events(self):
        """Returns whether each worker reports the partitions that its events show."""
        # These functions had started before the next reads, so the reads must show that their predecessors have stopped.
        started = dict(self.newest)
        agrees = True
        for worker in self.workers:
            agrees &= worker.read_events() == sorted(worker.running)
            for partition, token in worker.running.items():
                assert token >= started.get(partition, 0) or worker.may_be_stale, f"two functions run partition {partition}"
                assert self.grants.setdefault(token, (worker, partition)) == (worker, partition), f"token {token} was granted twice"
                self.newest[partition] = max(token, self.newest.get(partition, 0))
        return agrees

    def wait_for(self, what, condition):
        wait_for(what, lambda: self.read_events() and condition())
        self.read_events()

    def settle(self, *workers):
        """Waits until these workers run all partitions in equal shares. Returns the numbers of starts and stops since the last call."""
        def is_balanced():
            sizes = [len(worker.running) for worker in workers]
            grants = sorted(grant for worker in workers for grant in worker.running.items())
            return max(sizes) - min(sizes) <= 1 and len(grants) == self.partitions and grants == sorted(self.newest.items())
        self.wait_for("equal shares", is_balanced)

        counts = collections.Counter()
        for worker in self.workers:
            counts += worker.counts
            worker.counts.clear()
        return counts["start"], counts["stop"]

    def admits(self, key, token):
        """Returns whether a put with the token succeeds."""
        headers = {"quorate-fence": f"{urllib.parse.quote(self.name, safe='')}={token}"} if token else {}
        try:
            self.library.cluster.call("kv/put", {"key": b64(key)}, headers=headers)
        except CommandFailed as error:
            assert "quorate: fenced:" in str(error)
            return False
        return True


def come_and_go(library, languages):
    def start(language):
        driver = Driver(command_of(language), library.cluster.endpoints)
        library.resources.callback(driver.kill)
        return driver

    share, drivers = Share(library, 12), [start(language) for language in itertools.islice(itertools.cycle(languages), 3)]
    first = share.join(drivers[0])
    assert share.settle(first) == (12, 0)
    second = share.join(drivers[1])
    assert share.settle(first, second) == (6, 6)
    third = share.join(drivers[2])
    assert share.settle(first, second, third) == (4, 4)
    assert [driver("recipe") for driver in drivers] == ["working"] * 3

    # The TTL is an hour, so only a release can hand these partitions over.
    first.driver("close-share")
    assert first.read_events() == [] and not first.running, "closing must wait for the functions"
    assert len(library.tickets("holders")) == 2 and first.driver("recipe") == "ended"
    assert share.settle(second, third) == (4, 4)
    third.driver("close")
    assert third.read_events() == [] and not third.running
    assert share.settle(second) == (6, 6)


@gateway_scenario
def only_the_necessary_partitions_move_when_workers_come_and_go(library):
    come_and_go(library, [library.language])


def workers_in_different_languages_share_one_name():
    def mixed(library):
        come_and_go(library, GATEWAY_LANGUAGES)
    for_each_library(mixed, without_databases(), GATEWAY_LANGUAGES[:1])


@gateway_scenario
def a_worker_without_a_partition_is_ready_and_takes_over(library):
    share = Share(library, 1)
    owner = share.join()
    share.settle(owner)
    spare = share.join()
    wait_for("the spare worker", lambda: spare.driver("recipe") == "working")
    assert share.settle(owner, spare) == (0, 0)

    owner.driver("close-share")
    assert share.settle(spare) == (1, 1)


@gateway_scenario
def a_stuck_function_holds_only_its_own_partition(library):
    share, name = Share(library, 12), library.name
    prompt = share.join()
    share.settle(prompt)
    stuck = share.join(mode="stuck")
    share.settle(prompt, stuck)

    newcomer = share.join()
    share.wait_for("the prompt worker's partitions", lambda: (len(prompt.running), len(newcomer.running), len(stuck.asked)) == (4, 2, 2))
    assert len(stuck.running) == 6
    assert all(share.admits(name, stuck.running[partition]) for partition in stuck.asked), "a function keeps its token until it returns"

    held = {partition: stuck.running[partition] for partition in stuck.asked}
    stuck.driver("unstick")
    assert share.settle(prompt, stuck, newcomer) == (4, 4)
    assert set(held) < set(newcomer.running) and not any(share.admits(name, token) for token in held.values())


@gateway_scenario
def a_worker_that_waits_for_a_stuck_function_after_a_doubt_collects_no_partitions(library):
    share, network = Share(library, 4), library.proxy()
    first, successor = share.join(), library.start()
    share.settle(first)
    stuck = share.join(library.start(network.address), 2 * SHORT_TTL, mode="stuck")
    share.settle(first, stuck)

    stuck.may_be_stale = True  # On a busy machine, the doubt may turn into a loss.
    network.silent = True
    share.wait_for("the doubt", lambda: len(stuck.asked) == 2)
    network.silent = False
    network.cut()

    freed = set(first.running)
    first.driver("close-share")
    second = share.join(successor)
    share.wait_for("the freed partitions", lambda: freed <= set(second.running))
    stuck.driver("unstick")
    share.settle(stuck, second)


@gateway_scenario
def the_partitions_of_killed_paused_and_cut_off_workers_move_with_new_tokens(library):
    share, network, prefix = Share(library, 8), library.proxy(), library.name + "/"
    drivers = [library.start(), library.start(), library.start(), library.start(network.address)]
    for driver in drivers:  # No process may still be starting when the short TTLs begin.
        driver("guard", share.name, prefix)
    survivor = share.join(drivers[0])
    killed, paused, cut_off = (share.join(driver, SHORT_TTL) for driver in drivers[1:])
    share.settle(survivor, killed, paused, cut_off)

    kept, stale = dict(survivor.running), {**killed.running, **paused.running, **cut_off.running}
    share.workers = [survivor, cut_off]  # The worker that is cut off must stop before its partitions move.
    killed.driver.kill()
    paused.driver.process.send_signal(signal.SIGSTOP)
    network.silent = True
    share.settle(survivor)
    assert kept.items() < survivor.running.items() and cut_off.driver("recipe") == "retrying"
    for partition, token in stale.items():
        key = f"{prefix}{partition}/key"
        assert not share.admits(key, token) and share.admits(key, survivor.running[partition])

    paused.may_be_stale = True
    share.workers.append(paused)
    paused.driver.process.send_signal(signal.SIGCONT)
    network.silent = False
    network.cut()
    share.settle(survivor, paused, cut_off)


@gateway_scenario
def a_guard_admits_each_token_only_below_its_own_partition(library):
    share, prefix = Share(library, 11), library.name + "/"
    worker = share.join()
    worker.driver("guard", share.name, prefix)
    share.settle(worker)

    keys = ["0/key", "1/key", "1/deeper/key", "10/key", "1", "1key", "01/key", "key"]
    for token, admitted in ((worker.running[0], ["0/key"]), (worker.running[1], ["1/key", "1/deeper/key"]), (worker.running[10], ["10/key"]),
                            (library.tickets("holders")[0]["token"], []), (None, [])):
        assert [key for key in keys if share.admits(prefix + key, token)] == admitted


@gateway_scenario
def a_failing_function_starts_again_with_the_same_token(library):
    driver = library.start()
    driver("share", library.name, 1, HOUR, "failing")
    starts = (event for event in iter(driver.event, None) if event.startswith("start"))
    first, second = itertools.islice(starts, 2)
    assert first == second == f"start 0 {library.tickets('holders')[0]['partitions'][0]['token']}"

    driver("close-share")
    assert not library.tickets("holders")


def assert_share_is_refused(driver, name, partitions):
    """A library may report the refusal from the call, or by ending the recipe."""
    try:
        driver("share", name, partitions, HOUR, "wait")
        wait_for("the recipe to end", lambda: driver("recipe") == "ended")
    except Refused as refusal:
        assert refusal.kind in ("denied", "other")
    assert driver.events.empty()


@gateway_scenario
def another_number_of_partitions_is_refused_until_no_worker_remains(library):
    share, other = Share(library, 4), library.start()
    worker = share.join()
    share.settle(worker)
    assert_share_is_refused(other, share.name, 5)
    assert share.settle(worker) == (0, 0)

    worker.driver("close-share")
    share.partitions = 5
    assert share.settle(share.join(other)) == (5, 4)


@gateway_scenario
def a_broken_worker_stops_its_functions_and_joins_again(library):
    share = Share(library, 3)
    worker = share.join()
    share.settle(worker)
    broken = max(worker.running.values())

    library.cluster.call("locks/break", {"name": share.name, "why": "a test"})
    share.wait_for("new tokens", lambda: min(worker.running.values(), default=0) > broken)
    assert share.settle(worker) == (3, 3)
    assert worker.driver("recipe") == "working"


@gateway_scenario
def a_killed_or_frozen_member_stops_no_function(library):
    cluster = library.cluster

    def start_at(member):
        return library.start(member.etcd, *(other.etcd for other in cluster.members if other is not member))

    def choose_members():
        cluster.killed = cluster.leader()
        cluster.frozen, cluster.healthy = (member for member in cluster.members if member is not cluster.killed)

    library.once_for_all(choose_members)
    share, newcomer = Share(library, 12), start_at(cluster.healthy)
    first = share.join(start_at(cluster.killed))
    share.settle(first)
    second = share.join(start_at(cluster.frozen))
    share.settle(first, second)

    # A partition can only move once its owner has found another member.
    library.once_for_all(lambda: cluster.frozen.process.send_signal(signal.SIGSTOP))
    try:
        third = share.join(newcomer)
        assert share.settle(first, second, third) == (4, 4)
        library.once_for_all(lambda: None)
    finally:
        cluster.frozen.process.send_signal(signal.SIGCONT)

    library.once_for_all(cluster.killed.kill)
    try:
        third.driver("close-share")
        assert share.settle(first, second) == (4, 4)
    finally:
        library.once_for_all(lambda: (cluster.killed.start(), cluster.wait_healthy()))


@gateway_scenario
def many_partitions_need_few_connections_also_with_a_login(library):
    share, network = Share(library, 200, "ann/" + library.name), library.proxy()
    first, second = (library.start(*endpoints, space="us", user="ann", password="secret") for endpoints in ([network.address], []))
    counted = share.join(first)
    share.settle(counted)
    assert share.settle(counted, share.join(second)) == (100, 100)
    assert len(network.open) // 2 < 10 and network.count("locks/follow-partitions") < 10


def a_profile_for_a_prefix_covers_only_the_shares_below_it():
    def work(library):
        share, drivers = Share(library, 4, "shop/" + library.name), [library.start(profile=profile) for _ in range(2)]
        assert_share_is_refused(drivers[0], "other", 4)
        share.settle(*(share.join(driver) for driver in drivers))
        drivers[0]("close")
        share.settle(share.workers[1])

    with SecureCluster(1) as cluster:
        cluster.run("space", "create", "eu", "--copies", "1")
        profile = cluster.create_profile("shop", "--prefix", "shop/", "--space", "eu")
        cluster.endpoints = ""  # The drivers take the address, the space, the user and TLS from the profile.
        for_each_library(work, cluster, GATEWAY_LANGUAGES)


if __name__ == "__main__":
    run([only_the_necessary_partitions_move_when_workers_come_and_go, workers_in_different_languages_share_one_name,
         a_worker_without_a_partition_is_ready_and_takes_over, a_stuck_function_holds_only_its_own_partition,
         a_worker_that_waits_for_a_stuck_function_after_a_doubt_collects_no_partitions,
         the_partitions_of_killed_paused_and_cut_off_workers_move_with_new_tokens, a_guard_admits_each_token_only_below_its_own_partition,
         a_failing_function_starts_again_with_the_same_token, another_number_of_partitions_is_refused_until_no_worker_remains,
         a_broken_worker_stops_its_functions_and_joins_again, many_partitions_need_few_connections_also_with_a_login,
         a_profile_for_a_prefix_covers_only_the_shares_below_it, a_killed_or_frozen_member_stops_no_function])
