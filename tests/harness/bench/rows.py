"""The parts of docs/dev/measurements.md's table: each measures Quorate and etcd in turn and yields its rows. For tools/run-bench."""
import contextlib
import dataclasses
import json
import os
import signal
import statistics
import subprocess
import time

from harness.bench.servers import NO_QUOTA, QUORATE, ROOT, Cluster, Wire, etcd_command, free_ports, memory_mib, quorate_command

ECHO = ROOT / "build/release/echo_server"


@dataclasses.dataclass
class Goal:
    """What a figure must be: against etcd's, or by itself."""
    at_least: float = None  # times etcd's
    at_most: float = None  # times etcd's
    below: float = None

    def text(self):
        if self.below is not None:
            return f"below {self.below:,g}"
        return f"at least {self.at_least:g}x" if self.at_least else f"at most {self.at_most:g}x"

    def met(self, ours, ratio):
        if self.below is not None:
            return ours < self.below
        return None if ratio is None else ratio >= self.at_least if self.at_least else ratio <= self.at_most


@dataclasses.dataclass
class Figure:
    what: str
    values: list  # Quorate's, then etcd's; None: not measured
    goal: Goal = None
    digits: int = 0

    def ratio(self):
        ours, theirs = self.values
        return ours / theirs if theirs else None

    def cells(self):
        ratio = self.ratio()
        values = ["-" if value is None else f"{value:,.{self.digits}f}" for value in self.values]
        met = {None: "", True: "yes", False: "**no**"}[self.goal.met(self.values[0], ratio) if self.goal else None]
        return [self.what, *values, "-" if ratio is None else f"{ratio:.2f}", self.goal.text() if self.goal else "", met]


@dataclasses.dataclass
class Row:
    title: str
    figures: list
    limit: str


class Bench:
    """The servers to compare, and how often."""

    def __init__(self, directory, rounds, seconds):
        self.commands = [("quorate", quorate_command), ("etcd", etcd_command)]
        self.directory, self.rounds, self.seconds, self.wrong = directory, rounds, seconds, False
        self.made = 0

    @contextlib.contextmanager
    def up(self, nodes=1, only=None, wired=False, flags=()):
        """All servers at once, or those of index `only`, on fresh data. `flags` must suit every server."""
        with contextlib.ExitStack() as stack:
            clusters = []
            for index, (name, command) in enumerate(self.commands):
                if only is None or index == only:
                    self.made += 1
                    wire = Wire() if wired else None
                    clusters.append(stack.enter_context(Cluster(name, nodes, self.directory / f"{name}-{self.made}",
                                                                lambda cluster, i: [*command(cluster, i), *flags], wire)))
                    clusters[-1].wire = wire
            yield clusters

    def run(self, *arguments, may_fail=False):
        """`quorate bench ARGUMENTS --json`: its lines. `may_fail`: a failure is a gap in the table, not a wrong answer."""
        done = subprocess.run([str(QUORATE), "bench", *map(str, arguments), "--json"], stdout=subprocess.PIPE, text=True)
        self.wrong = self.wrong or (done.returncode != 0 and not may_fail)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def ask(self, cluster, *arguments, may_fail=False):
        pids = ["--pids", cluster.pids()] if arguments[0] != "fill" else []
        lines = self.run(*arguments, "--endpoints", ",".join(cluster.clients), *pids, may_fail=may_fail)
        return lines[-1] if lines else {}

    def ask_writes(self, cluster):
        return self.run("availability", "--endpoints", ",".join(cluster.clients), "--seconds", self.seconds, "--rate", 500,
                        "--timeout", 5)[-1]["p99_ms"]

    def in_turn(self, clusters, rounds, by, *arguments, may_fail=False):
        """Of each cluster the report of the round with the median `by`."""
        reports = [[] for _ in clusters]
        for _ in range(rounds):
            for cluster, mine in zip(clusters, reports):
                mine.append(self.ask(cluster, *arguments, may_fail=may_fail))
        return [sorted(mine, key=lambda report: report.get(by, 0))[len(mine) // 2] for mine in reports]


def column(reports, field):
    return [report.get(field) for report in reports]


def client_note(reports):
    share = reports[0].get("client_cpu_share", 0)
    return f" The load generator used {100 * share:.0f} % of a core and is the bottleneck, so compare CPU per operation." if share > 0.85 else ""


def plural(count, what):
    return f"{count} {what}{'' if count == 1 else 's'}"


LOAD_LIMITS = {
    ("put", 1): "Limited by one fdatasync and the hops between client, event loop and log thread. With three nodes, a round trip to a "
                "follower and its sync run in parallel with the leader's sync.",
    ("put", 64): "Limited by CPU per put: HTTP/2, protobuf, logging, applying and, with three nodes, replication to two followers. "
                 "Puts that arrive during one sync share the next sync.",
    ("get", 1): "Limited by waking two processes and, with three nodes, by a round of heartbeats.",
    ("get", 64): "Limited by CPU per get. Concurrent reads share one quorum check.",
}


def load_row(title, op, reports, throughput, cpu, limit):
    figures = [Figure(f"{op}s/s", column(reports, "ops_per_s"), throughput),
               Figure("server CPU us", column(reports, "server_cpu_us_per_op"), cpu, 1),
               Figure("p50 ms", column(reports, "p50_ms"), Goal(at_most=0.8) if title.endswith(" 1 connection") and op == "put" else None, 2),
               Figure("p99 ms", column(reports, "p99_ms"), Goal(at_most=1), 2)]
    return Row(title, figures, limit + client_note(reports))


def compare(bench, clusters, extra, *arguments):
    """Rows of `quorate bench compare`: for each cell the median report of every target."""
    targets = [part for target in [cluster.target() for cluster in clusters] + extra for part in ("--target", target)]
    lines = bench.run("compare", *targets, "--rounds", bench.rounds, "--seconds", bench.seconds, "--warmup", 0.5, *arguments)
    count = len(clusters) + len(extra)
    return [[line["median"] for line in lines[at:at + count]] for at in range(0, len(lines), count)]


def load(bench):
    for nodes in (1, 3):
        with bench.up(nodes) as clusters:
            for op, conns in (("put", "1,64,256"), ("get", "1,64")):
                for reports in compare(bench, clusters, [], "--ops", op, "--conns", conns):
                    count = reports[0]["conns"]
                    throughput = {"put": Goal(at_least=3), "get": Goal(at_least=2 if nodes == 1 else 2.5)}[op] if count > 1 else None
                    cpu = Goal(at_most=0.25 if op == "put" else 0.33) if count > 1 else None
                    yield load_row(f"{op}, {plural(nodes, 'node')}, {plural(count, 'connection')}", op, reports, throughput, cpu,
                                   LOAD_LIMITS[op, min(count, 64)])


def inflight(bench):
    port = free_ports(1)[0]
    echo = subprocess.Popen([str(ECHO), str(port)])
    try:
        with bench.up() as clusters:
            for op, goal in (("put", 3), ("get", 4)):
                reports = compare(bench, clusters, [f"echo=127.0.0.1:{port}@{echo.pid}"], "--ops", op, "--conns", 8, "--inflight", 32)[0]
                bare = reports.pop()
                yield load_row(f"{op}, 1 node, 8 connections with 32 in flight each", op, reports, Goal(at_least=goal), None,
                               f"A bare nghttp2 echo, which stores nothing, answers {bare['ops_per_s']:,.0f}/s at {bare['server_cpu_us_per_op']:.1f} us: "
                               f"this is {100 * reports[0]['ops_per_s'] / bare['ops_per_s']:.0f} % of that ceiling.")
    finally:
        echo.kill()
        echo.wait()


def cas(bench):
    large = "Limited by the disk and by copying values. Each value is written to the log, and again to the keyspace."
    small = "Limited by CPU on the main thread: HTTP/2, decoding the transaction, and cache misses in the key index."
    for nodes, value_bytes, keys, depth, goal, limit in ((1, 10000, 50000, 8, 5, large), (3, 10000, 50000, 8, 6, large), (1, 500, 100000, 32, 7, small)):
        with bench.up(nodes, flags=NO_QUOTA) as clusters:
            # Every round writes all keys first, which takes etcd long. So there are few rounds.
            reports = bench.in_turn(clusters, min(3, bench.rounds), "ops_per_s", "cas", "--keys", keys, "--value-bytes", value_bytes,
                                    "--conns", 8, "--inflight", depth, "--seconds", bench.seconds, "--timeout", 30)
            yield load_row(f"{value_bytes:,} bytes, {keys:,} keys, {plural(nodes, 'node')}, {8 * depth} in flight", "write",
                           reports, Goal(at_least=goal), None, limit)


def watch(bench):
    same_work = ("--rate", 10000, "--seconds", 9)  # who writes more in the same time has more to remember
    cases = [("10,000 watchers on one key, a connection each", ("--watches", 10000), None, "memory MiB",
              "Limited by one system call per connection and event loop iteration. Events that arrive in between are sent together."),
             ("100,000 watches on distinct keys over 100 connections",
              ("--watches", 100000, "--keys", 100000, "--conns", 100, "--writers", 8, "--inflight", 32),
              same_work, "memory MiB after 100,000 puts",
              "Limited by the puts, each of which sends one event. Memory is compared after an equal number of puts. After an equal time, "
              "Quorate holds the history of several times as many.")]
    for title, arguments, same, memory, limit in cases:
        reports, resident = [], []
        for index in range(len(bench.commands)):  # one after the other: thousands of connections are held by both ends
            with bench.up(only=index) as clusters:
                if same:
                    resident += bench.in_turn(clusters, 1, "events_per_s", "watch", *arguments, *same)
                reports += bench.in_turn(clusters, bench.rounds, "events_per_s", "watch", *arguments, "--seconds", bench.seconds)
        yield Row(title, [Figure("events/s", column(reports, "events_per_s"), Goal(at_least=3)),
                          Figure("server CPU us per event", column(reports, "server_cpu_us_per_event"), None, 2),
                          Figure(memory, column(resident or reports, "server_rss_mib"), Goal(at_most=0.33)),
                          Figure("delivery p99 ms", column(reports, "delivery_p99_ms"), None, 1),
                          Figure("put p99 ms", column(reports, "put_p99_ms"), None, 1)], limit + client_note(reports))


def ranges(bench):
    for keys, paged in ((100000, ()), (1000000, ("--page", 10000))):
        with bench.up() as clusters:
            for cluster in clusters:
                bench.ask(cluster, "fill", "--keys", keys, "--key-bytes", 24, "--value-bytes", 100)
            reports, grown = [], []
            for index, cluster in enumerate(clusters):
                before = cluster.resident_mib()
                with open(f"/proc/{cluster.processes[0].pid}/clear_refs", "w") as peak:
                    peak.write("5")  # begins the high-water mark anew
                how = ("--stream",) if paged and index == 0 else paged
                reports += bench.in_turn([cluster], min(3, bench.rounds), "keys_per_s", "range", *how, "--seconds", bench.seconds)
                grown.append(max(0, memory_mib(cluster.processes[0].pid, "VmHWM") - before))
            title = "a range of 100,000 keys" if not paged else "RangeStream of 1,000,000 keys; etcd: pages of 10,000"
            yield Row(title, [Figure("keys/s", column(reports, "keys_per_s"), Goal(at_least=2)),
                              Figure("server CPU us per key", column(reports, "server_cpu_us_per_key"), None, 2),
                              Figure("memory grown by MiB", grown, Goal(below=64) if paged else None)],
                      ("Limited by finding each key's record and copying it into a single response." if not paged else
                       "Limited like a single range. Each chunk is read once the client has consumed the earlier ones.") + client_note(reports))


def leases(bench):
    reports = []
    for index in range(len(bench.commands)):
        with bench.up(only=index) as clusters:
            reports += bench.in_turn(clusters, min(3, bench.rounds) if index == 0 else 1, "storm_put_p99_ms", "leases",
                                     "--leases", 100000, "--after", 20 if index == 0 else 45, may_fail=index > 0)
    slower = [report["storm_put_p99_ms"] / report["calm_put_p99_ms"] if report.get("calm_put_p99_ms") else None for report in reports]
    late = column(reports, "late_max_ms")
    unfinished = " A dash means that some leases still existed 45 s after their deadline." if None in late[1:] else ""
    yield Row("100,000 leases with one key each expire at once, during 500 puts/s",
              [Figure("delay until the last key is deleted, ms", late, Goal(below=3000)),
               Figure("put p99 meanwhile, ms", column(reports, "storm_put_p99_ms"), None, 2),
               Figure("p99 slowdown factor", slower, Goal(below=3), 2)],
              "The leader paces the expiry in commands of bounded size, so that puts can run between them." + unfinished)


def writes_during_reads(bench, cluster, attackers=16):
    """Returns the p99 of 500 puts a second, from when each was due, while other clients repeatedly read all keys."""
    attack = [subprocess.Popen(["nice", "-n", "19", str(QUORATE), "bench", "range", "--endpoints", cluster.clients[0], "--seconds", "3600"],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(attackers)]
    time.sleep(1)
    try:
        return bench.ask_writes(cluster)
    finally:
        for process in attack:
            process.kill()
            process.wait()


def neighbour(bench):
    calm, attacked, rounds = [], [], range(min(3, bench.rounds))
    for index in range(len(bench.commands)):
        with bench.up(only=index) as clusters:
            bench.ask(clusters[0], "fill", "--keys", 100000, "--key-bytes", 24, "--value-bytes", 100)
            # The baseline comes first, because a virtual machine's disk can stall in the seconds after the readers are killed.
            calm.append(statistics.median(bench.ask_writes(clusters[0]) for _ in rounds))
            attacked.append(statistics.median(writes_during_reads(bench, clusters[0]) for _ in rounds))
    yield Row("500 puts/s while 16 clients at nice 19 repeatedly read all 100,000 keys",
              [Figure("put p99 alone, ms", calm, None, 2), Figure("put p99 meanwhile, ms", attacked, Goal(at_most=1), 2),
               Figure("p99 slowdown factor", [after / before for after, before in zip(attacked, calm)], Goal(below=5), 1)],
              "A range is read and encoded 250 keys at a time, one part per event loop iteration.")


def failover(bench):
    faults = [("kill -9 of the leader", "kill -9 {pid}", 200,
               "Peers see the closed connection at once. The gap is one election, plus the time for clients to reach a live node."),
              ("SIGSTOP of the leader", "kill -STOP {pid}", 800,
               "Peers notice only silence, so they wait for the election timeout of 300 to 600 ms."),
              ("partition of the leader from the others", None, 800, "Peers wait for the election timeout here too.")]
    gaps = {title: [] for title, *_ in faults}
    for index in range(len(bench.commands)):
        for wired in (False, True):  # behind a wire a dead member's port still accepts, which tells the others less than its own would
            with bench.up(3, only=index, wired=wired) as clusters:
                for title, command, _, _ in faults:
                    if wired == (command is None):
                        gaps[title].append(statistics.median(fail_leader(bench, clusters[0], command) for _ in range(min(3, bench.rounds))))
    for title, _, bound, limit in faults:
        yield Row(f"longest write gap after {title}, 3 nodes", [Figure("ms", gaps[title], Goal(below=bound))], limit)


def fail_leader(bench, cluster, command):
    leader = cluster.leader()
    process = cluster.processes[leader]
    signal.signal(signal.SIGUSR1, lambda *_: cluster.wire.cut(leader))
    report = bench.run("availability", "--endpoints", ",".join(cluster.clients), "--seconds", 5, "--fault-at", 1.5, "--fault-command",
                       command.format(pid=process.pid) if command else f"kill -USR1 {os.getpid()}")[-1]
    if command is None:
        cluster.wire.cut(None)
    elif "-9" in command:
        process.wait()
        cluster.start(leader)
    else:
        process.send_signal(signal.SIGCONT)
    cluster.wait_healthy()
    time.sleep(1)  # links are made anew
    return report["longest_gap_ms"]


def memory(bench):
    cases = [("resident memory after 300,000 puts to 1,000 keys", ("--keys", 1000, "--rounds", 300, "--batch", 1, "--conns", 64, "--value-bytes", 128),
              "Every revision is retained until it is compacted: 16 bytes each in the index, the values in a bounded cache."),
             ("resident memory with a million keys of 24 bytes and values of 100", ("--keys", 1000000, "--key-bytes", 24, "--value-bytes", 100),
              "The key index, which holds every key, and the value cache.")]
    for title, arguments, limit in cases:
        with bench.up() as clusters:
            for cluster in clusters:
                bench.ask(cluster, "fill", *arguments)
            yield Row(title, [Figure("MiB", [cluster.resident_mib() for cluster in clusters], Goal(at_most=0.5))], limit)


PARTS = {"load": load, "inflight": inflight, "cas": cas, "watch": watch, "range": ranges, "leases": leases, "neighbour": neighbour, "failover": failover,
         "memory": memory}
