"""The servers that are compared: Quorate and the real etcd, on 1 and on 3 nodes; shared by the suites of tests/compat."""
import contextlib
import difflib
import threading

from harness.cluster import Cluster, wait_for
from harness.etcd.peer import EtcdCluster
from harness.suite import named_case, run

QUICK_PASSWORDS = ("--bcrypt-cost", "4")
DIFFERENCE_LINES_MAX = 120
LINE_CHARACTERS_MAX = 1500


class Target:
    def __init__(self, name, make, is_etcd):
        self.name, self.make, self.is_etcd = name, make, is_etcd
        self.cluster = None

    def start(self):
        self.stop()
        self.cluster = self.make()
        self.cluster.__enter__()
        if not self.is_etcd:  # a member says where it is reached a moment after it has begun to serve
            wait_for("the members' addresses", lambda: all(map(self.lists_all_addresses, self.cluster.members)))

    def lists_all_addresses(self, member):
        """Each member answers from its own table, and a case may ask any of them."""
        return all(line.split(", ")[4] for line in self.cluster.etcdctl("member", "list", endpoints=member.etcd).stdout.splitlines())

    def stop(self):
        if self.cluster:
            self.cluster.__exit__(None, None, None)
            self.cluster = None

    def alive(self):
        return self.cluster and all(member.process.poll() is None for member in self.cluster.members)


def targets(protocol):
    return {"etcd": Target("etcd", lambda: EtcdCluster(1), True),
            "quorate 1": Target("quorate 1", lambda: Cluster(1, protocol, flags=QUICK_PASSWORDS), False),
            "quorate 3": Target("quorate 3", lambda: Cluster(3, protocol, flags=QUICK_PASSWORDS), False),
            "etcd 3": Target("etcd 3", lambda: EtcdCluster(3), True)}


def side_by_side(work, items):
    """Runs work(item) for all at once; returns the results, or raises the failures."""
    results, failures = {}, {}

    def one(item):
        try:
            results[item] = work(item)
        except Exception as error:  # noqa: BLE001: handed on below
            failures[item] = error

    threads = [threading.Thread(target=one, args=(item,)) for item in items]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failures:
        raise AssertionError("\n".join(f"on {item.name}: {type(error).__name__}: {error}" for item, error in failures.items()))
    return results


def start_stopped(servers):
    side_by_side(Target.start, [target for target in servers if not target.alive()])


def run_on_targets(servers, cases, check):
    """Runs check(case) as a case of the suite for each of `cases`. They share `servers`, which are stopped at the end."""
    def stop():
        for target in servers:
            target.stop()

    def run_case(case):
        try:
            check(case)
        except BaseException:
            stop()  # The next case begins at equal revisions again.
            raise

    @contextlib.contextmanager
    def stopped_at_end():
        yield
        stop()

    run([named_case(case.__name__, run_case, case) for case in cases], setup=stopped_at_end)


def run_on_transcripts(servers, names, transcript, check):
    """For a client program that plays all of its cases in one run. transcript(target) returns {name: output}.

    Each of `names` becomes a case of the suite, which calls check(name, {target: transcript}).
    """
    transcripts = {}

    @contextlib.contextmanager
    def played():
        try:
            transcripts.update(side_by_side(transcript, servers))
        finally:
            for target in servers:
                target.stop()
        assert set(transcripts[servers[0]]) <= set(names), "the program plays cases that the suite does not compare"
        yield

    run([named_case(name, check, name, transcripts) for name in names], setup=played)


def difference(reference, tested):
    """Of two (name, text): the lines that differ, shortened; empty when there are none."""
    lines = list(difflib.unified_diff(reference[1].splitlines(), tested[1].splitlines(), reference[0], tested[0], lineterm="", n=4))
    shown = [line[:LINE_CHARACTERS_MAX] for line in lines[:DIFFERENCE_LINES_MAX]]
    return "\n".join(shown + (["..."] if len(lines) > len(shown) else []))
