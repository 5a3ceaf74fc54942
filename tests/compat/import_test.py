#!/usr/bin/env python3
"""`quorate import etcd` with the real etcd as the source and writes going on: what arrives is read with etcdctl, on both sides."""
import json
import random
import signal
import subprocess
import threading
import time

from harness.etcd.peer import EtcdCluster
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, Proxy, run, wait_for

KEYS = 3000


class Source(EtcdCluster):
    """A real etcd with many keys, behind a proxy that can be cut."""

    def __enter__(self):
        super().__enter__()
        self.proxy = Proxy(self.members[0].etcd)
        done = subprocess.run([QUORATE, "bench", "fill", "--endpoints", self.endpoints, "--keys", str(KEYS), "--value-bytes", "300"],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stderr
        return self

    def __exit__(self, *arguments):
        self.proxy.close()
        super().__exit__(*arguments)

    def lease(self, ttl, *keys):
        lease = self.etcdctl("lease", "grant", str(ttl)).stdout.split()[1]
        for key in keys:
            self.etcdctl("put", "--lease", lease, key, f"lives by {lease}")
        return lease


class Writes(threading.Thread):
    """Puts, deletes and transactions of random keys until told to stop."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.ended, self.count, self.random = cluster, threading.Event(), 0, random.Random(1)
        self.start()

    def run(self):
        while not self.ended.is_set():
            key = f"live/{self.random.randrange(300):03}"
            kind = self.random.randrange(4)
            if kind == 0:
                self.cluster.etcdctl("del", key)
            elif kind == 1:
                self.cluster.etcdctl("txn", stdin=f"\nput {key} a{self.count}\nput {key}x b{self.count}\ndel live/00 --prefix\n\n\n", check=False)  # may be twice one key
            else:
                self.cluster.etcdctl("put", key, f"value {self.count}")
            self.count += 1

    def stop(self):
        count = self.count
        wait_for("one more write", lambda: self.count > count or not self.is_alive())
        self.ended.set()
        self.join(timeout=PATIENCE_SECONDS)


def content(cluster, *flags):
    """[(key, value, lease)] as etcdctl reads it."""
    answer = json.loads(cluster.etcdctl("get", "", "--prefix", "-w", "json", *flags).stdout)
    return [(kv["key"], kv.get("value"), kv.get("lease")) for kv in answer.get("kvs", [])]


def start_import(source, destination, *flags):
    return subprocess.Popen([QUORATE, "import", "etcd", source.proxy.address, "--to", destination.endpoints, "--json", *flags],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def words(process):
    """The lines of its standard error, as they come."""
    lines = []

    def read():
        for line in process.stderr:
            lines.append(line)
    reader = threading.Thread(target=read, daemon=True)
    reader.start()
    return lines


def an_etcd_is_copied_while_it_is_written_to_and_its_connection_breaks():
    with Source(1) as source, Cluster(3) as destination:
        kept = source.lease(600, "leased/a", "leased/b")
        short = source.lease(8, "leased/kept alive")
        keeper = subprocess.Popen([QUORATE, "lease", "keep-alive", short, "--endpoints", source.endpoints], stdout=subprocess.DEVNULL)
        gone = source.lease(2, "leased/gone")
        writes = Writes(source)
        process = start_import(source, destination)
        said = words(process)
        try:
            for _ in range(4):
                source.proxy.cut()
                time.sleep(0.3)
            wait_for("the import to follow", lambda: any("following" in line for line in said))
            late = source.lease(600, "leased/late")
            for _ in range(3):
                source.proxy.cut()
                time.sleep(0.5)
            begun = writes.count
            wait_for("more writes", lambda: writes.count > begun + 20)
            wait_for("the short lease to have been renewed", lambda: json.loads(destination.etcdctl(
                "lease", "timetolive", short, "-w", "json").stdout)["ttl"] > 0)
            writes.stop()
            process.send_signal(signal.SIGINT)
            report = json.loads(process.stdout.read())
            assert process.wait(timeout=PATIENCE_SECONDS) == 0, said
        finally:
            keeper.kill()
            keeper.wait()
            writes.ended.set()
            process.kill()
        there, here = content(source), content(destination)
        assert there == here, set(there) ^ set(here)
        assert report["keys"] == len(here) and report["changes"] > 0 and report["listings"] == 1, report
        leases = {lease for lease in source.etcdctl("lease", "list").stdout.split()[3:]}
        assert {kept, short, late} <= leases and gone not in leases, leases
        for lease in (kept, short, late):
            keys = json.loads(destination.etcdctl("lease", "timetolive", lease, "--keys", "-w", "json").stdout)
            assert keys["ttl"] > 0 and len(keys["keys"]) == (2 if lease == kept else 1), keys
        assert json.loads(destination.etcdctl("lease", "timetolive", kept, "-w", "json").stdout)["granted-ttl"] == 600


def a_source_that_compacts_is_listed_again():
    """The importer is held while its connection breaks and what it would go on from is compacted away: first in the listing, if it
    is caught there, then surely while it follows."""
    with Source(1) as source, Cluster(1) as destination:
        process = start_import(source, destination)
        said = words(process)

        def compact_behind_its_back(turn):
            process.send_signal(signal.SIGSTOP)
            source.proxy.cut()
            for i in range(5):
                source.etcdctl("put", f"behind/{turn}", str(i))
                source.etcdctl("del", f"bench/{turn}", "--prefix")
            revision = json.loads(source.etcdctl("get", "x", "-w", "json").stdout)["header"]["revision"]
            source.etcdctl("compaction", str(revision))
            process.send_signal(signal.SIGCONT)

        try:
            wait_for("the import to begin", lambda: said)
            compact_behind_its_back(1)
            wait_for("the import to follow", lambda: any("following" in line for line in said))
            before = sum("starting over" in line for line in said)
            compact_behind_its_back(2)
            wait_for("the import to start over", lambda: sum("starting over" in line for line in said) > before)
            process.send_signal(signal.SIGINT)
            report = json.loads(process.stdout.read())
            assert process.wait(timeout=PATIENCE_SECONDS) == 0, said
        finally:
            process.kill()
        assert report["listings"] > 1, (report, said)
        assert content(source) == content(destination)


def a_destination_that_is_not_empty_is_refused_or_replaced():
    with Source(1) as source, Cluster(1) as destination:
        destination.etcdctl("put", "mine", "only here")
        destination.etcdctl("put", "bench/other", "only here")

        def ask(*flags):
            return subprocess.run([QUORATE, "import", "etcd", source.endpoints, "--to", destination.endpoints, "--once", *flags],
                                  capture_output=True, text=True, timeout=PATIENCE_SECONDS)

        refused = ask()
        assert refused.returncode == 1 and "the destination has 2 keys" in refused.stderr and "--force" in refused.stderr, refused.stderr
        assert len(content(destination)) == 2
        source.etcdctl("put", "part/a", "1")
        source.etcdctl("put", "part/b", "2")
        part = ask("--prefix", "part/")
        assert part.returncode == 0 and "same 2 keys" in part.stdout and "Not copied" in part.stdout, part
        assert len(content(destination)) == 4
        whole = ask("--force")
        assert whole.returncode == 0, whole.stderr
        assert content(source) == content(destination)
        same = subprocess.run([QUORATE, "import", "etcd", source.endpoints, "--to", source.endpoints, "--once"], capture_output=True, text=True)
        assert same.returncode == 1 and "the same cluster" in same.stderr, same.stderr
        nobody = subprocess.run([QUORATE, "import", "etcd", "127.0.0.1:1", "--to", destination.endpoints, "--once"], capture_output=True, text=True)
        assert nobody.returncode != 0 and "the source" in nobody.stderr, nobody.stderr


def a_difference_in_the_end_is_found_and_mended():
    """Somebody else writes to the destination while it is followed: the comparison finds it, and a second listing mends it."""
    with Source(1) as source, Cluster(1) as destination:
        process = start_import(source, destination)
        said = words(process)
        wait_for("the import to follow", lambda: any("following" in line for line in said))
        destination.etcdctl("put", "stranger", "x")
        destination.etcdctl("del", "leased", "--prefix")
        process.send_signal(signal.SIGINT)
        report = json.loads(process.stdout.read())
        assert process.wait(timeout=PATIENCE_SECONDS) == 0, said
        assert report["listings"] == 2 and any("differ at key stranger" in line for line in said), (report, said)
        assert content(source) == content(destination)


def users_roles_and_authentication_are_not_dropped_silently():
    with EtcdCluster(1) as source, Cluster(1, flags=["--bcrypt-cost", "4"]) as destination:
        def ask(*flags):
            return subprocess.run([QUORATE, "import", "etcd", source.endpoints, "--to", destination.endpoints, "--once", "--force", *flags],
                                  capture_output=True, text=True, timeout=PATIENCE_SECONDS)

        def check_refused(what, *flags):
            done = ask(*flags)
            assert done.returncode == 1 and what in done.stderr and "--drop-unsupported" in done.stderr, done
            assert not content(destination)

        source.etcdctl("put", "app/k", "v")
        for words, loss in (("role add reader", "roles: reader"), ("user add root:pw", "users: root")):
            source.etcdctl(*words.split())
            check_refused(loss)
            destination.etcdctl(*words.split())
        source.etcdctl("auth", "enable")
        login = ("--from-user", "root:pw")
        check_refused("authentication", *login)
        check_refused("authentication", *login, "--prefix", "app/")

        assert ask(*login, "--drop-unsupported").returncode == 0 and len(content(destination)) == 1
        destination.etcdctl("auth", "enable")
        done = ask(*login, "--user", "root:pw")
        assert done.returncode == 0, done


def the_switch_waits_until_the_source_is_idle():
    """The destination is paused, so that the late write falls into the final comparison."""
    with Source(1) as source, Cluster(1) as destination:
        process, paused = start_import(source, destination, "--timeout", "600"), destination.members[0].process
        said = words(process)
        try:
            wait_for("the import to follow", lambda: any("following" in line for line in said))
            paused.send_signal(signal.SIGSTOP)
            process.send_signal(signal.SIGINT)
            wait_for("the comparison", lambda: any("comparing both sides" in line for line in said))
            source.etcdctl("put", "late", "v")
            paused.send_signal(signal.SIGCONT)
            assert process.wait(timeout=PATIENCE_SECONDS) == 0, said
        finally:
            paused.send_signal(signal.SIGCONT)
            process.kill()
        wait_for("the notice", lambda: any("still being written" in line for line in said))
        assert content(source) == content(destination)


if __name__ == "__main__":
    run([an_etcd_is_copied_while_it_is_written_to_and_its_connection_breaks, a_source_that_compacts_is_listed_again,
         a_destination_that_is_not_empty_is_refused_or_replaced, a_difference_in_the_end_is_found_and_mended,
         users_roles_and_authentication_are_not_dropped_silently, the_switch_waits_until_the_source_is_idle])
