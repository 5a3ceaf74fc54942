#!/usr/bin/env python3
"""Members come and go while clients write: nothing acknowledged is lost, and whatever cannot be done says why and changes nothing.

The checker is `quorate bench availability`, as in kill_test.py.
"""
import concurrent.futures
import json
import signal
import subprocess
import threading
import time
import urllib.error
import urllib.request

from harness.cluster import OTHER_PROTOCOLS, PATIENCE_SECONDS, PROTOCOL, QUORATE, Cluster, Member, address_of, free_ports, run, wait_for
from kill_test import Load


class Growing(Cluster):
    """A cluster that starts as one member with a peer address, and takes others in."""

    def __init__(self, size=1, flags=(), protocol=PROTOCOL):
        super().__init__(size, start=False, flags=flags, protocol=protocol)
        self.gone = []

    def __enter__(self):
        if self.size == 1:
            self.members[0].start("--listen-peer", self.members[0].peer, "--advertise-peer", self.members[0].peer)
        else:
            for member in self.members:
                member.start()
        self.wait_healthy()
        self.cli("kv", "put", "a", "something to hash")
        return self

    def __exit__(self, *arguments):
        self.members += self.gone
        super().__exit__(*arguments)

    def cli(self, *arguments, endpoints=None):
        return subprocess.run([QUORATE, *arguments, "--endpoints", endpoints or self.endpoints], capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)

    def member(self, *arguments, endpoints=None):
        return self.cli("member", *arguments, endpoints=endpoints)

    def must(self, *arguments, endpoints=None):
        """A member command that is tried again while the cluster is not healthy enough for it."""
        def attempt():
            done = self.member(*arguments, endpoints=endpoints)
            if done.returncode == 0:
                return done
            assert "unhealthy cluster" in done.stderr or "not enough started" in done.stderr, done.stderr
            return None
        return wait_for(f"member {' '.join(arguments)}", attempt)

    def new_member(self):
        member = Member(self, 0, free_ports(3))
        member.name = f"n{len(self.members) + len(self.gone) + 1}"
        member.data_dir = self.directory / member.name
        member.log = self.directory / f"{member.name}.log"
        return member

    def start_joiner(self, member):
        command = [QUORATE, "serve", "--join", "--name", member.name, "--data-dir", str(member.data_dir), "--listen-peer", member.peer,
                   "--listen-etcd", member.etcd, "--listen-admin", member.admin, "--protocol", self.protocol, *self.flags,
                   "--initial-cluster", ",".join(f"{m.name}={m.peer}" for m in self.members if m is not member)]
        with open(member.log, "ab") as log:
            member.process = subprocess.Popen(command, stdout=log, stderr=log)

    def restart(self, member):
        """Without a word about the others: the data directory knows."""
        command = [QUORATE, "serve", "--name", member.name, "--data-dir", str(member.data_dir), "--listen-etcd", member.etcd,
                   "--protocol", self.protocol, *self.flags, "--listen-admin", member.admin, "--listen-peer", member.peer]
        with open(member.log, "ab") as log:
            member.process = subprocess.Popen(command, stdout=log, stderr=log)

    def wait_voting(self, member):
        wait_for(f"{member.name} to vote", lambda: member.healthy() and not member.status()["learner"] and member.name in self.listed())
        return member

    def grow(self):
        member = self.new_member()
        self.must("add", member.name, "--peer", member.peer)
        self.start_joiner(member)
        self.members.append(member)
        return self.wait_voting(member)

    def replace(self, old, interrupted=False):
        """While all are well. `interrupted`: the newcomer is killed while it learns, and goes on by what its directory says."""
        member = self.new_member()
        self.must("replace", old.name, member.name, "--peer", member.peer)
        self.members.remove(old)
        self.gone.append(old)
        self.start_joiner(member)
        self.members.append(member)
        if interrupted:
            wait_for(f"{member.name} to have begun to learn", lambda: member.metric("quorate_applied_index") > 0)
            member.kill()
            self.restart(member)
        old.process.wait(timeout=PATIENCE_SECONDS)
        return self.wait_voting(member)

    def shrink(self, member):
        rest = [m for m in self.members if m is not member]
        self.must("remove", member.name, endpoints=",".join(m.etcd for m in rest))
        member.process.wait(timeout=PATIENCE_SECONDS)  # it notices by itself
        assert "was removed from the cluster" in member.log_text(), member.log_text()
        self.members.remove(member)
        self.gone.append(member)

    def leader(self):
        return wait_for("a leader", lambda: next((m for m in self.members if m.status().get("is_leader")), None))

    def listed(self):
        return sorted(line["name"] for line in map(json.loads, self.member("list", "--json").stdout.splitlines()))


def from_one_to_five_and_back_under_load():
    over = threading.Event()

    def write():
        reports = []
        while not over.is_set():
            reports.append(Load(cluster, 4, [first]).finish())
        return reports
    with Growing() as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        first = cluster.members[0]  # which stays
        writing = pool.submit(write)
        try:
            for _ in range(4):
                cluster.grow()
            assert cluster.listed() == ["n1", "n2", "n3", "n4", "n5"], cluster.listed()
            cluster.wait_equal_hashes()
            for member in [m for m in cluster.members if m is not first]:
                cluster.shrink(member)
        finally:
            over.set()
        reports = writing.result()
        assert reports, "the load never ran"
        assert cluster.listed() == ["n1"]
        print(f"      {sum(report['acked'] for report in reports)} writes acknowledged, "
              f"longest gap {max(report['longest_gap_ms'] for report in reports):.0f} ms")


def a_member_names_its_own_address_from_its_first_answer_on():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0].start()
        question = urllib.request.Request(f"http://{member.etcd}/v3/cluster/member/list", data=b"{}")
        while True:  # without a pause, which wait_for makes: it is the first moment that counts
            try:
                with urllib.request.urlopen(question, timeout=PATIENCE_SECONDS) as answer:
                    listed = json.load(answer)["members"]
                break
            except urllib.error.URLError:
                assert member.process.poll() is None
        assert [(m["name"], m["clientURLs"]) for m in listed] == [(member.name, [f"http://{member.etcd}"])], listed


def a_member_is_added_right_after_the_first_start():
    with Growing() as cluster:
        done = cluster.member("add", "n2", "--peer", address_of(free_ports(1)[0]))
        assert done.returncode == 0, done.stderr


def a_dead_member_is_replaced_in_one_command_under_load():
    with Growing(3) as cluster:
        victim = next(m for m in cluster.members if m is not cluster.leader())
        alive = [m for m in cluster.members if m is not victim]
        endpoints = ",".join(m.etcd for m in alive)
        victim.kill()
        cluster.members.remove(victim)
        cluster.gone.append(victim)
        load = Load(cluster, 15)
        new = cluster.new_member()
        new.name, new.peer = victim.name, victim.peer  # on the same machine, with an empty disk
        answer = json.loads(cluster.must("replace", victim.name, "--peer", new.peer, "--json", endpoints=endpoints).stdout)
        assert answer["serve"].startswith(f"quorate serve --join --name {new.name} "), answer
        cluster.start_joiner(new)
        cluster.members.append(new)
        wait_for("the new member to vote", lambda: new.healthy() and not new.status()["learner"])
        load.finish()
        cluster.wait_equal_hashes()
        # The old one comes back: it is told that it is none any more, and disturbs nobody.
        victim.peer = address_of(free_ports(1)[0])
        cluster.restart(victim)
        victim.process.wait(timeout=PATIENCE_SECONDS)
        assert "was removed from the cluster" in victim.log_text(), victim.log_text()
        # The new one is a full member: with another one down there is still a quorum.
        alive[0].kill()
        wait_for("a write", lambda: cluster.cli("kv", "put", "a", "b", endpoints=alive[1].etcd).returncode == 0)


def all_first_members_are_replaced_one_after_the_other():
    for protocol in (PROTOCOL, *OTHER_PROTOCOLS):
        with Growing(3, protocol=protocol) as cluster:
            cluster.fill(3)  # so that the first members are long past in what a newcomer reads first
            for first in list(cluster.members):
                cluster.replace(first, interrupted=first.name != "n1")
            for _ in range(2):  # n6 already votes in the first phase of its promotion. Until the second, a quorum needs n4 and n5.
                wait_for("a write", lambda: cluster.cli("kv", "put", "a", "b").returncode == 0)
            cluster.wait_equal_hashes()
            assert cluster.listed() == ["n4", "n5", "n6"], cluster.listed()
            for member in cluster.members:  # two are a quorum, whichever
                member.kill()
                rest = ",".join(other.etcd for other in cluster.members if other is not member)
                wait_for("a write", lambda rest=rest: cluster.cli("kv", "put", "a", "b", endpoints=rest).returncode == 0)
                cluster.restart(member)
                cluster.wait_healthy()


def a_learner_that_slept_while_all_others_were_replaced_comes_back():
    with Growing(3) as cluster:
        learner = cluster.new_member()
        cluster.must("add", learner.name, "--peer", learner.peer, "--learner")
        cluster.start_joiner(learner)
        wait_for("the learner to have started", lambda: learner.name in cluster.listed())
        learner.kill()
        cluster.gone.append(learner)
        for first in list(cluster.members):
            cluster.replace(first)
        cluster.restart(learner)
        there = cluster.members[0].metric("quorate_applied_index")
        wait_for("the learner to learn the rest", lambda: learner.metric("quorate_applied_index") >= there)


def the_leader_is_removed():
    with Growing(3) as cluster:
        leader = cluster.leader()
        cluster.shrink(leader)
        cluster.wait_healthy()
        assert len(cluster.listed()) == 2
        cluster.wait_equal_hashes()


def members_survive_a_restart_and_their_addresses_may_change():
    with Growing() as cluster:
        cluster.grow()
        cluster.grow()
        moved = cluster.members[2]
        moved.kill()
        moved.peer = address_of(free_ports(1)[0])
        done = cluster.member("update", moved.name, "--peer", moved.peer)
        assert done.returncode == 0, done.stderr
        for member in cluster.members[:2]:
            member.kill()
        for member in cluster.members:
            cluster.restart(member)
        cluster.wait_healthy()
        assert cluster.listed() == ["n1", "n2", "n3"]
        cluster.wait_equal_hashes()


def what_cannot_be_done_says_why():
    with Growing(3) as cluster:
        stranger = cluster.new_member()
        cluster.start_joiner(stranger)
        assert stranger.process.wait(timeout=PATIENCE_SECONDS) == 2
        assert f"quorate member add {stranger.name} --peer {stranger.peer} first" in stranger.log_text(), stranger.log_text()
        before = cluster.listed()

        def refused(text, *arguments, advice=""):
            done = cluster.member(*arguments)
            assert done.returncode == 1 and text in done.stderr and advice in done.stderr, (arguments, done.stderr)

        refused("Peer URLs already exists", "add", "n9", "--peer", cluster.members[0].peer, advice="quorate member replace")
        refused("a member is called n2 already", "add", "n2", "--peer", "127.0.0.1:9", advice="quorate member replace n2")
        refused("member not found", "remove", "1234", advice="quorate member list")
        refused("no member is called nobody", "remove", "nobody")
        refused("can only promote a learner member", "promote", "n1")
        refused("given member URLs are invalid", "add", "n9", "--peer", "nowhere")
        assert cluster.listed() == before
        joiner = cluster.new_member()
        assert cluster.member("add", joiner.name, "--peer", joiner.peer, "--learner").returncode == 0
        refused("Peer URLs already exists", "add", joiner.name, "--peer", joiner.peer)
        refused("too many learner members", "add", "n9", "--peer", "127.0.0.1:9", "--learner", advice="Promote or remove")
        learner = next(json.loads(line) for line in cluster.member("list", "--json").stdout.splitlines() if json.loads(line)["learner"])
        refused("in sync with leader", "promote", learner["id"], advice="still being taught")
        assert cluster.member("remove", learner["id"]).returncode == 0
        refused("member not found", "remove", learner["id"], advice="quorate member list")
        joiner = cluster.new_member()
        assert cluster.member("add", joiner.name, "--peer", joiner.peer, "--learner").returncode == 0
        cluster.start_joiner(joiner)
        cluster.members.append(joiner)
        wait_for("the learner to have started", lambda: joiner.name in cluster.listed())
        assert joiner.status()["learner"]
        wait_for("the learner to serve", lambda: cluster.cli("kv", "get", "a", endpoints=joiner.etcd).returncode == 0)
        wait_for("the learner to be promoted", lambda: cluster.member("promote", joiner.name).returncode == 0)
        wait_for("the learner to vote", lambda: not joiner.status()["learner"])


def without_a_quorum_nothing_is_removed():
    with Growing(3) as cluster:
        leader = cluster.leader()
        others = [m for m in cluster.members if m is not leader]
        others[0].kill()
        # Two are left of three: a working one may not go.
        words = wait_for("the loss to be noticed", lambda: next(
            (said for said in [cluster.member("remove", others[1].name, endpoints=leader.etcd).stderr] if "unhealthy cluster" in said), None))
        assert "Start what is down first" in words, words
        others[1].kill()
        done = cluster.member("remove", others[0].name, "--timeout", "20", endpoints=leader.etcd)
        assert done.returncode != 0, "removed without a quorum"
        assert "Without a quorum the members cannot change" in done.stderr, done.stderr
        for member in others:
            member.start()
        cluster.wait_healthy()
        cluster.wait_equal_hashes()


def leadership_is_moved_and_handed_over_on_sigterm():
    with Growing(3) as cluster:
        target = next(m for m in cluster.members if m is not cluster.leader())
        done = cluster.cli("move-leader", target.name)
        assert done.returncode == 0, done.stderr
        assert target.status()["is_leader"]
        gaps = []
        for how in (signal.SIGTERM, signal.SIGKILL):
            leader = cluster.leader()
            load = Load(cluster, 8)
            time.sleep(3)
            leader.kill(how)
            gaps.append(load.finish()["longest_gap_ms"])
            leader.start()
            cluster.wait_healthy()
        print(f"      longest gap {gaps[0]:.0f} ms after SIGTERM, {gaps[1]:.0f} ms after SIGKILL")


def a_full_keyspace_refuses_writes_until_it_is_disarmed():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0].start("--quota-backend-bytes", "100000")
        cluster.wait_healthy()

        def put(key):
            return cluster.etcdctl("put", key, "v" * 1000, check=False)

        refusal = wait_for("the quota to be met", lambda: next((done for i in range(200) if (done := put(f"k{i}")).returncode), None))
        assert "etcdserver: mvcc: database space exceeded" in refusal.stderr, refusal.stderr
        assert "alarm:NOSPACE" in cluster.etcdctl("alarm", "list").stdout
        revision = json.loads(cluster.etcdctl("get", "k0", "-w", "json").stdout)["header"]["revision"]
        member.kill()
        member.start("--quota-backend-bytes", "100000")
        wait_for("the member", lambda: cluster.etcdctl("get", "k0", check=False).returncode == 0)
        assert "alarm:NOSPACE" in cluster.etcdctl("alarm", "list").stdout, "the alarm was forgotten"
        assert put("k0").returncode != 0
        assert cluster.etcdctl("del", "k", "--prefix").stdout.strip() != "0"
        cluster.etcdctl("compaction", str(revision + 1))
        cluster.etcdctl("alarm", "disarm")
        wait_for("a write", lambda: put("k0").returncode == 0)


if __name__ == "__main__":
    run([from_one_to_five_and_back_under_load, a_member_names_its_own_address_from_its_first_answer_on,
         a_member_is_added_right_after_the_first_start, a_dead_member_is_replaced_in_one_command_under_load,
         all_first_members_are_replaced_one_after_the_other, a_learner_that_slept_while_all_others_were_replaced_comes_back, the_leader_is_removed,
         members_survive_a_restart_and_their_addresses_may_change, what_cannot_be_done_says_why, without_a_quorum_nothing_is_removed,
         leadership_is_moved_and_handed_over_on_sigterm, a_full_keyspace_refuses_writes_until_it_is_disarmed])
