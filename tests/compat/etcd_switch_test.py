#!/usr/bin/env python3
"""Switches clusters of real etcd processes to Quorate in place, with unchanged flags.

Usage: etcd_switch_test.py [--slow | case...]. QUORATE_ETCD selects another etcd binary, and QUORATE_ETCDUTL the tool that restores its snapshots.
"""
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import shutil
import signal
import ssl
import subprocess
import sys
import threading

from etcd_directory_test import content_of
from harness.certificates import Ca
from harness.cluster import ETCDCTL, MUTANT_VARIABLES, PATIENCE_SECONDS, PROTOCOL, QUORATE, ROOT, Cluster, Member, free_ports, run, wait_for
from harness.etcd.peer import ETCD

sys.path.append(str(ROOT / "tests/process"))
from harness.failing_calls import KILL, Faults  # noqa: E402

CLEAN = {key: value for key, value in os.environ.items() if not key.startswith(("ETCD", "QUORATE_"))} | MUTANT_VARIABLES
ETCDUTL = os.environ.get("QUORATE_ETCDUTL", ETCDCTL)
SLOW_DATABASE = ("--backend-batch-interval", "1h", "--backend-batch-limit", "1000000")
WAITING = "waiting for a majority of etcd's"


def b64(text):
    return base64.b64encode(text.encode()).decode()


class Host(Member):
    """Runs etcd or Quorate with the same command line. `admin` is the metrics port."""

    def __init__(self, cluster, index):
        super().__init__(cluster, index, free_ports(3))
        self.peer_url = f"{cluster.scheme}://{self.peer}"
        self.initial_cluster = None  # By default, all members.
        self.flags = []

    def start(self, *extra, program=(ETCD,), **environment):
        url = f"{self.cluster.scheme}://{self.etcd}"
        members = ",".join(f"{m.name}={m.peer_url}" for m in self.initial_cluster or self.cluster.members)
        command = [*program, "--name", self.name, "--data-dir", self.data_dir, "--logger", "zap", "--bcrypt-cost", "4",
                   "--heartbeat-interval", "50", "--election-timeout", "500", "--listen-metrics-urls", f"http://{self.admin}",
                   "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", self.peer_url,
                   "--initial-advertise-peer-urls", self.peer_url, "--initial-cluster", members, *self.cluster.flags, *self.flags, *extra]
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={**CLEAN, **environment})
        return self

    def switch(self, *extra, how=signal.SIGTERM, **environment):
        self.stop(how)
        return self.start(*extra, program=(QUORATE, "etcd"), QUORATE_PROTOCOL=PROTOCOL, **environment)

    def stop(self, how=signal.SIGKILL):
        if self.process and self.process.poll() is None:
            self.kill(how)

    def restore(self, backup, *flags, tool=ETCDUTL):
        members = ",".join(f"{m.name}={m.peer_url}" for m in self.cluster.members)
        subprocess.run([tool, "snapshot", "restore", backup, "--name", self.name, "--data-dir", self.data_dir, "--initial-cluster", members,
                        "--initial-advertise-peer-urls", self.peer_url, *flags], check=True, capture_output=True,
                       env={**CLEAN, "ETCDCTL_API": "3"})

    def logs(self, text):
        wait_for(f"{self.name} to log {text!r}", lambda: text in self.log_text())

    def refuses(self, text):
        assert self.process.wait(timeout=PATIENCE_SECONDS) != 0 and text in self.log_text(), self.log_text()[-500:]

    def request(self, method, path, body=None, timeout=10, **headers):
        tls = self.cluster.tls
        with contextlib.closing(http.client.HTTPSConnection(self.etcd, timeout=timeout, context=tls) if tls
                                else http.client.HTTPConnection(self.etcd, timeout=timeout)) as connection:
            connection.request(method, path, body, headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

    def call(self, path, timeout=10, token=None, **body):
        status, text = self.request("POST", f"/v3/{path}", json.dumps(body), timeout, **({"Authorization": token} if token else {}))
        if status != 200:
            raise ValueError(text)
        return json.loads(text)

    def put(self, key, value="v", **more):
        return self.call("kv/put", key=b64(key), value=b64(value), **more)

    def keys(self, **more):
        """Returns the revision of each key's last write."""
        found = wait_for(f"{self.name} to serve", lambda: self.call("kv/range", key="AA==", range_end="AA==", **more)).get("kvs", [])
        return {base64.b64decode(kv["key"]).decode(): int(kv["mod_revision"]) for kv in found}

    def members(self, **more):
        found = wait_for(f"{self.name} to serve", lambda: self.call("cluster/member/list", **more))["members"]
        return sorted((m["ID"], m.get("name", ""), m["peerURLs"], m.get("clientURLs", []), m.get("isLearner", False)) for m in found)

    def healthy(self):
        with contextlib.closing(http.client.HTTPConnection(self.admin, timeout=10)) as connection:
            connection.request("GET", "/health")
            return connection.getresponse().status == 200


class Hosts(Cluster):
    def __init__(self, size, *flags, start=True, tls=False):
        super().__init__(0, start=start, flags=list(flags))
        self.scheme, self.tls, self.client_flags = "http", None, []
        if tls:
            ca = Ca(self.directory / "tls", "ca")
            certificate, key = ca.issue("member")
            self.flags += ["--cert-file", certificate, "--key-file", key, "--peer-cert-file", certificate, "--peer-key-file", key,
                           "--peer-trusted-ca-file", ca.file, "--peer-client-cert-auth"]
            self.scheme, self.tls, self.client_flags = "https", ssl.create_default_context(cafile=ca.file), ["--cacert", ca.file]
        self.members = [Host(self, index) for index in range(size)]

    def quorate(self, *arguments, at=None):
        endpoints = ["--endpoints", f"{self.scheme}://{at.etcd}", *self.client_flags] if at else []
        done = subprocess.run([QUORATE, *arguments, *endpoints], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        return done.stdout + done.stderr

    def etcd_leader(self):
        def is_leader(member):
            status = member.call("maintenance/status")
            return status.get("leader") == status["header"]["member_id"]
        return wait_for("a leader", lambda: next(filter(is_leader, self.members[:3]), None))

    def add(self, learner=False):
        """Adds a member to the running etcd, and returns it without starting it."""
        host = Host(self, len(self.members))
        wait_for("etcd to add a member", lambda: self.members[0].call("cluster/member/add", peerURLs=[host.peer_url], isLearner=learner))
        self.members.append(host)
        host.initial_cluster, host.flags = list(self.members), ["--initial-cluster-state", "existing"]
        return host

    def stop(self):
        for member in self.members:
            member.process and member.process.send_signal(signal.SIGSTOP)
        for member in self.members:
            member.stop()


class Writer(threading.Thread):
    """Writes new keys through one member until it is stopped, and records the revisions that were acknowledged."""

    def __init__(self, member, log_in):
        super().__init__(daemon=True)
        self.member, self.log_in, self.acknowledged, self.stopped = member, log_in, {}, threading.Event()
        self.start()

    def run(self):
        token = None
        for number in itertools.takewhile(lambda _: not self.stopped.is_set(), itertools.count()):
            key = f"{self.member.name}/{number}"
            try:
                token = token or self.log_in(self.member)
                self.acknowledged[key] = int(self.member.put(key, token=token, timeout=2)["header"]["revision"])
            except (OSError, ValueError, http.client.HTTPException):
                token = None
                self.stopped.wait(0.05)

    def writes_more(self):
        count = len(self.acknowledged)
        wait_for(f"writes through {self.member.name}", lambda: len(self.acknowledged) > count + 5)


def rolling_switch_with_users_and_tls_keeps_every_write():
    """The low snapshot count makes etcd record its members in snapshot files, as it does in any cluster that has run for a while."""
    def log_in(member):
        return member.call("auth/authenticate", timeout=2, name="root", password="secret")["token"]

    with Hosts(3, "--snapshot-count", "20", tls=True) as hosts:
        first = hosts.etcd_leader()
        second, last = (member for member in hosts.members if member is not first)
        lease = first.call("lease/grant", TTL=600)["ID"]
        first.put("leased", lease=lease)
        for path, body in (("user/add", {"name": "root", "password": "secret"}), ("role/add", {"name": "root"}),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            first.call(f"auth/{path}", **body)
        members = first.members(token=log_in(first))
        writers = {member: Writer(member, log_in) for member in hosts.members}
        for writer in writers.values():
            writer.writes_more()

        first.switch().logs(f"Still running etcd: {' and '.join(sorted([second.name, last.name]))}. Switched: {first.name}")
        wait_for("the probes", lambda: first.request("GET", "/livez")[0] == 200)
        assert [first.request("GET", path)[0] for path in ("/health?serializable=true", "/health", "/readyz")] == [200, 503, 503]
        assert f"Still running etcd: {min(second.name, last.name)}" in hosts.quorate("doctor", at=first)
        for _ in range(6):  # A gRPC client must not pick the waiting member.
            hosts.etcdctl(*hosts.client_flags, "--user", "root:secret", "put", "k", "v",
                          endpoints=",".join(f"https://{member.etcd}" for member in hosts.members))
        writers[second].writes_more()
        before = second.call("maintenance/status", token=log_in(second))["header"]

        second.switch(how=signal.SIGKILL)
        writers[first].writes_more()
        writers[second].writes_more()
        token = log_in(first)
        granted = first.call("lease/timetolive", ID=lease, keys=True, token=token)
        assert (granted["grantedTTL"], granted["keys"]) == ("600", [b64("leased")]) and 0 < int(granted["TTL"]) <= 601, granted
        assert granted["header"]["cluster_id"] == before["cluster_id"] and int(granted["header"]["raft_term"]) >= int(before["raft_term"])
        first.logs(f"member {last.name} ({last.peer}) still runs etcd")
        wait_for("the doctor", lambda: f"{last.name} still runs etcd" in hosts.quorate("doctor", at=first))

        last.switch()
        writers[last].writes_more()
        for writer in writers.values():
            writer.stopped.set()
            writer.join()
        for member in hosts.members:
            token = log_in(member)
            keys = member.keys(token=token)
            assert all(keys.get(key) == revision for writer in writers.values() for key, revision in writer.acknowledged.items())
            assert member.members(token=token) == members
        wait_for("equal hashes", lambda: len({member.call("maintenance/hash", token=log_in(member))["hash"] for member in hosts.members}) == 1)
        created = hosts.quorate("space", "create", "shop", "--user", "root:secret", at=last)
        assert "shop" in hosts.quorate("space", "list", "--user", "root:secret", at=first), created
        assert "still runs etcd" not in hosts.quorate("doctor", at=first)


def first_member_with_stale_flags_waits_and_can_go_back():
    """On kubeadm's first control plane, --initial-cluster names only that member."""
    with Hosts(1) as hosts:
        first = hosts.members[0]
        first.initial_cluster = [first]
        hosts.add().start()
        hosts.wait_healthy()
        first.put("a")
        first.stop(signal.SIGTERM)
        files = content_of(first.data_dir)
        first.switch().logs(f"{WAITING} 2 voters to run Quorate. Still running etcd: n2")
        first.stop()
        advice = hosts.quorate("serve", "--data-dir", first.data_dir, "--listen-etcd", first.etcd, "--listen-admin", first.admin)
        assert f"--initial-cluster n1={first.peer_url},n2={hosts.members[1].peer_url}" in advice.replace("'", ""), advice
        shrunk = hosts.quorate("snapshot", "restore", first.data_dir, "--data-dir", hosts.directory / "alone")
        assert "WARNING: THE NEW CLUSTER HAS FEWER MEMBERS" in shrunk, shrunk
        assert "has not been converted" in hosts.quorate("doctor", "--data-dir", first.data_dir, at=first)
        assert content_of(first.data_dir) == files
        first.start()
        wait_for("a write", lambda: first.put("b"))
        for member in hosts.members:
            member.switch()
        assert set(first.keys()) == {"a", "b"}
        first.stop()
        (first.data_dir / "cluster").unlink()
        first.switch().refuses(f"the voters were --initial-cluster n1={first.peer_url},n2={hosts.members[1].peer_url}")


def no_member_answers_before_it_has_the_converted_data():
    with Hosts(2) as hosts:
        hosts.members[0].put("a", "x" * 200_000)
        hosts.stop()
        for member in hosts.members:
            member.switch("--discovery", "http://127.0.0.1:1/unused", QUORATE_SNAPSHOT_RATE="100KiB")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            assert [set(keys) for keys in pool.map(lambda member: member.keys(serializable=True), hosts.members)] == [{"a"}] * 2


def lone_etcd_converts_and_the_documented_way_back_works():
    with Hosts(1) as hosts:
        host = hosts.members[0]
        lease = host.call("lease/grant", TTL=2)["ID"]
        host.put("kept")
        host.put("leased", lease=lease)
        members, keys = host.members(), host.keys()
        host.stop()
        etcds_files = content_of(host.data_dir / "member")
        host.switch("--election-timeout", "2000")
        assert host.keys() == keys and host.members() == members
        wait_for("the lease to expire", lambda: set(host.keys()) == {"kept"})
        assert host.switch().keys() == {"kept": keys["kept"]}
        host.stop()
        host.start().refuses("both member and proxy directories exist")
        assert content_of(host.data_dir / "member") == etcds_files
        (host.data_dir / "member").rename(hosts.directory / "kept")
        host.start().refuses("proxy")
        (hosts.directory / "kept").rename(host.data_dir / "member")
        (host.data_dir / "proxy").unlink()
        host.switch().refuses("etcd may have written there")
        keep_only_etcds_files(host)
        assert host.start().keys()["kept"] == keys["kept"]


def keep_only_etcds_files(host):
    for path in host.data_dir.iterdir():
        if path.name != "member":
            shutil.rmtree(path) if path.is_dir() else path.unlink()


def leases_restart_with_their_ttl_and_two_election_timeouts():
    with Hosts(1) as hosts:
        host = hosts.members[0]
        lease = host.call("lease/grant", TTL=600)["ID"]
        host.switch("--election-timeout", "50000", "--heartbeat-interval", "100")
        assert 600 < int(wait_for("the lease", lambda: host.call("lease/timetolive", ID=lease))["TTL"]) <= 700


def members_with_wal_dirs_and_several_peer_urls_switch():
    with Hosts(3, start=False) as hosts:
        apart, inside, mounted = hosts.members
        for member, folder in ((apart, hosts.directory / "fast"), (inside, inside.data_dir / "wal"), (mounted, mounted.data_dir / "wal")):
            member.data_dir.mkdir(0o700)
            member.flags = ["--wal-dir", folder, "--listen-peer-urls", f"http://127.0.0.2:{free_ports(1)[0]},{member.peer_url}"]
            member.start()
        wait_for("a write", lambda: mounted.put("a"))
        if os.geteuid() == 0:
            mounted.stop()
            mount = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', mounted.data_dir / "wal")
            mounted.start(program=(*mount, QUORATE, "etcd")).refuses("is a mount point")
            assert not (mounted.data_dir / "proxy").exists()
        for member in hosts.members:
            member.switch()
        for _ in range(2):
            assert [set(member.keys()) for member in hosts.members] == [{"a"}] * 3
            for member in hosts.members:
                member.switch(how=signal.SIGKILL)
        assert (apart.data_dir / "wal").resolve().is_relative_to(hosts.directory / "fast") and list(hosts.directory.glob("fast/*.wal"))
        assert list(inside.data_dir.glob("before-recovery-1/wal/*.wal"))


def uncommitted_tail_and_unapplied_membership_change_are_kept():
    with Hosts(3, *SLOW_DATABASE, "--strict-reconfig-check=false") as hosts:
        learner = hosts.add(learner=True).start()
        learner.keys(serializable=True)
        leader = hosts.etcd_leader()
        removed, follower = (member for member in hosts.members[:3] if member is not leader)
        ids = wait_for("all names", lambda: "" not in (found := {name: number for number, name, *_ in leader.members()}) and found)
        leader.put("committed")
        for member in (removed, follower, learner):
            member.stop()
        requests = (lambda: leader.put("tail", timeout=0.2), lambda: leader.call("cluster/member/remove", timeout=0.2, ID=ids[removed.name]))
        for request in requests:
            with contextlib.suppress(OSError, ValueError):
                request()
        # If the leader stepped down before it received the requests, it has not logged them.
        log = b"".join(path.read_bytes()[:1 << 20] for path in (leader.data_dir / "member/wal").glob("*.wal"))
        leader.switch(how=signal.SIGKILL)
        learner.switch()
        leader.logs(WAITING)
        has_removal = "2 voters, before and after its last membership change" in leader.log_text()
        follower.switch()
        assert set(follower.keys()) == ({"committed", "tail"} if b"tail" in log else {"committed"})
        expected = {name for name in ids.values() if not (has_removal and name == ids[removed.name])}
        assert {(number, is_learner) for number, *_, is_learner in leader.members()} == {(n, n == ids[learner.name]) for n in expected}
        wait_for("the learner to have the data", lambda: "committed" in learner.keys(serializable=True))
        if has_removal:
            removed.switch().refuses("is not a member of its cluster")
        print(f"      the log had the write: {b'tail' in log}, and the removal: {has_removal}")


def latecomer_with_later_commits_refuses_to_join():
    with Hosts(3) as hosts:
        *early, late = hosts.members
        hosts.stop()
        for member in early:
            subprocess.run(["cp", "-a", member.data_dir, f"{member.data_dir}.old"], check=True)
        for member in hosts.members:
            member.start()
        wait_for("a write", lambda: late.put("later"))
        late.stop(signal.SIGTERM)
        hosts.stop()
        for member in early:
            shutil.rmtree(member.data_dir)
            os.rename(f"{member.data_dir}.old", member.data_dir)
            member.switch()
        assert early[0].keys() == {}
        files = content_of(late.data_dir)
        late.switch().refuses("refuses to join, because writes would be lost")
        assert content_of(late.data_dir) == files


def restored_directories_convert_and_an_empty_member_joins_later():
    with Hosts(1) as source, Hosts(3, start=False) as hosts:
        source.members[0].put("a")
        backup = str(source.directory / "backup.db")
        source.etcdctl("snapshot", "save", backup)
        *restored, empty = hosts.members
        for member in restored:
            member.restore(backup)
        restored[0].switch().logs(f"{WAITING} 3 voters")
        empty.switch().logs("the cluster has begun already")
        restored[1].switch()
        for member in hosts.members:
            assert member.keys() == source.members[0].keys()


def member_that_is_restored_beside_a_running_cluster_refuses_to_start():
    with Hosts(3) as hosts:
        backup, member = str(hosts.directory / "backup.db"), hosts.members[0]
        hosts.etcdctl("snapshot", "save", backup, endpoints=member.etcd)
        hosts.stop()
        for other in hosts.members[1:]:
            other.switch()
        hosts.members[1].keys()
        shutil.rmtree(member.data_dir)
        member.restore(backup)
        member.switch().refuses("was restored from a snapshot, but the other members run with other data")


def force_new_cluster_recovers_only_without_a_majority():
    flag = "--force-new-cluster"
    for switched in (False, True):
        with Hosts(3) as hosts:
            survivor, *others = hosts.members
            revision = int(survivor.put("a")["header"]["revision"])
            if switched:
                for member in hosts.members:
                    member.switch()
                survivor.keys()
            survivor.switch(flag, how=signal.SIGKILL).refuses("no majority is lost")
            hosts.stop()
            assert survivor.switch(flag).keys() == {"a": revision} and len(survivor.members()) == 1
            header = survivor.put("b")["header"]
            assert int(header["revision"]) > 1_000_000_000
            survivor.switch(flag).keys()
            again = survivor.put("c")["header"]
            assert (again["cluster_id"], int(again["revision"])) == (header["cluster_id"], int(header["revision"]) + 1)
            if not switched:
                others[0].switch().refuses("by a recovered one")


def crash_before_any_rename_loses_nothing():
    """Every step of a switch takes effect by a rename. Both members are killed before their first, then before their second, and so on."""
    with Hosts(3) as hosts:
        pair = hosts.members[:2]
        for key in "abc":
            pair[0].put(key)
        keys = pair[1].keys()
        hosts.stop()
        faults = {member: Faults() for member in pair}
        for member in pair:
            member.data_dir.rename(f"{member.data_dir}.etcd")
        for step in itertools.count(1):
            for member in pair:
                shutil.rmtree(member.data_dir, ignore_errors=True)
                subprocess.run(["cp", "-al", f"{member.data_dir}.etcd", member.data_dir], check=True)
                faults[member].fail("rename", KILL, member.data_dir, times=step)
                member.switch(**faults[member].environment)
            killed = []

            def all_serve():
                for member in pair:
                    if member.process.poll() == -signal.SIGKILL:
                        killed.append("has switched from etcd" not in member.log_text())
                        member.switch()
                return all(member.healthy() for member in pair)

            wait_for(f"both members to serve after step {step}", all_serve)
            for fault in faults.values():
                fault.heal()
            wait_for("the data", lambda: all_serve() and all(member.keys() == keys for member in pair))
            hosts.stop()
            if not any(killed):
                break
        assert step > 8, step


if __name__ == "__main__":
    run([rolling_switch_with_users_and_tls_keeps_every_write, first_member_with_stale_flags_waits_and_can_go_back,
         lone_etcd_converts_and_the_documented_way_back_works, leases_restart_with_their_ttl_and_two_election_timeouts,
         no_member_answers_before_it_has_the_converted_data, latecomer_with_later_commits_refuses_to_join],
        slow=[members_with_wal_dirs_and_several_peer_urls_switch, uncommitted_tail_and_unapplied_membership_change_are_kept,
              restored_directories_convert_and_an_empty_member_joins_later, force_new_cluster_recovers_only_without_a_majority,
              member_that_is_restored_beside_a_running_cluster_refuses_to_start, crash_before_any_rename_loses_nothing])
