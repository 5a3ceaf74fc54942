#!/usr/bin/env python3
"""Measures steady overwriting with regular compactions, beside etcd, ZooKeeper and Consul, and writes those tables of docs/dev/measurements.md.

    bench/sustained.py [PART...] [--nodes 1,3] [--previous PROGRAM] [--scale FACTOR] [--no-write]

The parts are put, cas, zookeeper, consul and start. By default all run. Each server runs alone, on new data. It is filled, overwritten until
its size on disk is steady, and then measured. Needs `tools/install-packages newest-peers consul clients`.
--previous adds an earlier build of Quorate.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import datetime
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402
from harness.zookeeper import wire as zk  # noqa: E402
import consul  # noqa: E402
import locks  # noqa: E402
import zookeeper  # noqa: E402

KEYS, VALUE_BYTES, WARMUP_WRITES, WRITES = 500_000, 256, 1_500_000, 2_000_000
CONNECTIONS, IN_FLIGHT, ROUND_SECONDS = 8, 32, 5
# HTTP/1.1 has one request in flight on a connection. The first requests of a run create the keys from `created` on.
CONSUL_SCRIPT = r"""
local keys, created, dots = %d, %d, string.rep(".", %d)
local noise = {}
math.randomseed(%d)
for i = 1, 2^20 do noise[i] = string.char(math.random(0, 255)) end
noise = table.concat(noise)
function request()
  created = created + 1
  local key, at = created <= keys and created or math.random(keys), math.random(#noise - 1000)
  local value = noise:sub(at, at + %d - 1) .. dots
  return "PUT /v1/kv/bench/" .. key .. " HTTP/1.1\r\nHost: consul\r\nContent-Length: " .. #value .. "\r\n\r\n" .. value
end
function done(all) print(all.requests, all.errors.status + all.errors.read + all.errors.connect) end
"""
# The stages of a write, by the beginning of their threads' names. The main thread and the unnamed threads come on top.
STAGES = {"edge-": "workers", "log": "log", "keyspace": "new files", "rocksdb:": "rewriting"}
# One goroutine of etcd applies all entries, and its backend's commits exclude that goroutine.
ETCD_SERIAL_FUNCTIONS = r"EtcdServer\)\.applyAll$|backend\.\(\*backend\)\.run$"
PROFILE_SECONDS = 8
Lines = Iterator[str]


@dataclasses.dataclass
class Figures:
    rate: float
    cpu_us: float
    serial_us: float | None
    disk_bytes: float
    resident_mib: float
    p99_ms: float | None = None
    files_bytes: int | None = None  # The largest size of the keyspace's files.
    ticks_by_stage: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)


@dataclasses.dataclass
class Server:
    title: str
    command: Callable[[Any, int], list[str]]


@dataclasses.dataclass
class Bench:
    directory: pathlib.Path
    nodes: int
    scale: float
    previous: str | None

    def scaled(self, count: int) -> int:
        return round(count * self.scale)

    def quorates(self) -> list[Server]:
        def variant(program: object, *flags: str) -> Callable[[Any, int], list[str]]:
            return lambda cluster, i: [str(program), *servers.quorate_command(cluster, i)[1:], *servers.NO_QUOTA, *flags]

        found = [Server("Quorate", variant(servers.QUORATE)), Server("Quorate, `--reactors 0`", variant(servers.QUORATE, "--reactors", "0"))]
        if self.previous:
            found.append(Server(servers.quorate_name(self.previous), variant(pathlib.Path(self.previous).resolve())))
        return found

    @contextlib.contextmanager
    def folder(self) -> Iterator[pathlib.Path]:
        with tempfile.TemporaryDirectory(dir=self.directory) as name:
            yield pathlib.Path(name) / "members"
        os.sync()

    @contextlib.contextmanager
    def started(self, server: Server) -> Iterator[Any]:
        with self.folder() as folder, servers.Cluster(server.title, self.nodes, folder, server.command) as cluster:
            yield cluster


def table(title: str, measured: dict[str, Figures], fresh_bytes: int = 1) -> Lines:
    """The last of `measured` is the other product. `fresh_bytes` is the size of the files when the same keys are freshly loaded."""
    def optional(value: float | None, digits: int) -> str:
        return "" if value is None else f"{value:.{digits}f}"

    other = list(measured.values())[-1]
    yield f"\n| {title} | writes/s | p99 ms | CPU us | serial us | bytes to disk | MiB resident | files | lead in rate | lead in CPU |"
    yield "|---|" + "--:|" * 9
    for name, one in measured.items():
        leads = ["", ""] if one is other else [f"{one.rate / other.rate:.2f}", f"{other.cpu_us / one.cpu_us:.2f}"]
        cells = [name, f"{one.rate:,.0f}", optional(one.p99_ms, 1), f"{one.cpu_us:.1f}", optional(one.serial_us, 1),
                 f"{one.disk_bytes:,.0f}", f"{one.resident_mib:,.0f}", optional(one.files_bytes and one.files_bytes / fresh_bytes, 2), *leads]
        yield f"| {' | '.join(cells)} |"

    ours = measured["Quorate"]
    all_ticks = max(ours.ticks_by_stage.total(), 1)
    shares = {stage: ours.ticks_by_stage[stage] / all_ticks for stage in ("main thread", *STAGES.values(), "other")}
    yield "\nQuorate's CPU time in us: " + ", ".join(f"{stage} {share * ours.cpu_us:.1f}" for stage, share in shares.items()) + "."


def cpu_by_stage(cluster: Any) -> collections.Counter[str]:
    """Returns the clock ticks that the nodes' threads have used so far."""
    ticks: collections.Counter[str] = collections.Counter()
    for process in cluster.processes:
        for thread in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name = (thread / "comm").read_text()
                stage = next((stage for prefix, stage in STAGES.items() if name.startswith(prefix)), "other")
                ticks["main thread" if thread.name == str(process.pid) else stage] += cpu_ticks(str(thread))
    return ticks


def nodes_text(bench: Bench) -> str:
    return "1 node" if bench.nodes == 1 else f"{bench.nodes} nodes"


# ---- etcd's protocol

def run_load(cluster: Any, *words: object) -> dict[str, Any]:
    command = [servers.QUORATE, "bench", *map(str, words), "--conns", str(CONNECTIONS), "--inflight", str(IN_FLIGHT), "--timeout", "60",
               "--json", "--endpoints", ",".join(cluster.clients), "--pids", cluster.pids()]
    report: dict[str, Any] = json.loads(subprocess.check_output(command))
    if report["error_count"]:
        sys.exit(f"{cluster.name} fails requests: {report['errors']}")
    return report


def keyspace_bytes(cluster: Any) -> int:
    total = 0
    for file in (cluster.directory / "n1/keyspace/db").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


@contextlib.contextmanager
def keyspace_samples(cluster: Any) -> Iterator[list[int]]:
    samples: list[int] = []
    stop = threading.Event()

    def sample() -> None:
        while not stop.wait(0.2):
            samples.append(keyspace_bytes(cluster))

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield samples
    finally:
        stop.set()
        sampler.join()


def etcd_serial_share(cluster: Any) -> float:
    """Profiles the leader for a moment, and returns the share of its CPU time that cannot be spread over cores."""
    url = f"http://{cluster.clients[cluster.leader()]}/debug/pprof/profile?seconds={PROFILE_SECONDS}"
    profile = subprocess.check_output(["go", "tool", "pprof", "-top", f"-focus={ETCD_SERIAL_FUNCTIONS}", "-nodefraction=0", "-symbolize=none", url],
                                      text=True, stderr=subprocess.DEVNULL, env={**os.environ, "PPROF_TMPDIR": str(cluster.directory)})
    return float(profile.partition("% of ")[0].split()[-1]) / 100


def measure(cluster: Any, load: list[object], warm_revision: int, is_etcd: bool) -> Figures:
    """Runs `load`, whose warm-up ends at `warm_revision`."""
    with keyspace_samples(cluster) as samples, concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(run_load, cluster, *load)
        while not running.done() and int(cluster.status(cluster.clients[0])["header"]["revision"]) < warm_revision:
            time.sleep(0.2)
        before = cpu_by_stage(cluster)
        serial_share = etcd_serial_share(cluster) if is_etcd and len(cluster.processes) == 1 else None
        report = running.result()

    figures = Figures(report["ops_per_s"], report["server_cpu_us_per_op"], None, report["machine_disk_bytes_per_op"], report["server_rss_mib"],
                      report["p99_ms"], ticks_by_stage=cpu_by_stage(cluster) - before)
    if not is_etcd:
        figures.serial_us, figures.files_bytes = report["main_thread_cpu_us_per_op"], max(samples)
    elif serial_share is not None:
        figures.serial_us = serial_share * figures.cpu_us
    return figures


def etcd_protocol(bench: Bench, title: str, shape: list[object], keys: int, compact_every: int, warmup: int, writes: int) -> Lines:
    with bench.started(bench.quorates()[0]) as fresh:
        run_load(fresh, *shape, "--operations", 1)
        fresh.processes[0].terminate()  # A clean stop writes everything to the files.
        fresh.processes[0].wait()
        fresh_bytes = keyspace_bytes(fresh)

    etcd = Server(servers.etcd_name(), lambda cluster, i: [*servers.etcd_command(cluster, i), *servers.NO_QUOTA, "--enable-pprof"])
    load = [*shape, "--compact-every", compact_every, "--warmup-operations", bench.scaled(warmup), "--operations", bench.scaled(writes)]
    measured = {}
    for server in [*bench.quorates(), etcd]:
        with bench.started(server) as cluster:
            measured[server.title] = measure(cluster, load, bench.scaled(keys + warmup), server is etcd)
    yield from table(f"{title}, {nodes_text(bench)}", measured, fresh_bytes)


def put_shape(bench: Bench) -> list[object]:
    return ["put", "--keys", bench.scaled(KEYS), "--value-bytes", VALUE_BYTES, "--vary-values"]


def put(bench: Bench) -> Lines:
    return etcd_protocol(bench, "put", put_shape(bench), KEYS, bench.scaled(100_000), WARMUP_WRITES, WRITES)


def cas(bench: Bench) -> Lines:
    keys = 20_000
    shape: list[object] = ["cas", "--keys", bench.scaled(keys), "--value-bytes", 10_000]
    return etcd_protocol(bench, "compare-and-put of 10 KB", shape, keys, bench.scaled(10_000), 100_000, 200_000)


def start(bench: Bench) -> Lines:
    yield f"\n| start with {bench.scaled(3 * KEYS):,} records of {bench.scaled(KEYS):,} keys | CPU seconds | MiB resident |\n|---|--:|--:|"
    default, _, *previous = bench.quorates()
    for server in [default, *previous]:
        with bench.started(server) as cluster:
            run_load(cluster, *put_shape(bench), "--operations", bench.scaled(2 * KEYS))
            starts = []
            for _ in range(5):
                cluster.processes[0].terminate()
                cluster.processes[0].wait()
                cluster.start(0)
                cluster.wait_healthy()
                starts.append((cpu_seconds(f"/proc/{cluster.processes[0].pid}"), cluster.resident_mib()))
        seconds, mib = sorted(starts)[len(starts) // 2]
        yield f"| {server.title} | {seconds:.2f} | {mib:,.0f} |"


# ---- ZooKeeper's and Consul's protocols, whose load generators run in rounds

def cpu_ticks(folder: str) -> int:
    fields = pathlib.Path(folder, "stat").read_text().rpartition(")")[2].split()
    return int(fields[11]) + int(fields[12])


def cpu_seconds(folder: str) -> float:
    return cpu_ticks(folder) / os.sysconf("SC_CLK_TCK")


def disk_write_bytes() -> int:
    """Covers the whole machine, because the counter of a process counts a whole page cache folio for a small write."""
    return next(int(line.split()[1]) * 1024 for line in pathlib.Path("/proc/vmstat").read_text().splitlines() if line.startswith("pgpgout "))


def in_rounds(cluster: Any, one_round: Callable[[], int], writes: int) -> Figures:
    """Repeats `one_round`, which writes for ROUND_SECONDS and returns the number of writes, until there are that many."""
    def usage() -> list[float]:
        pids = [process.pid for process in cluster.processes]
        return [disk_write_bytes(), sum(cpu_seconds(f"/proc/{pid}") for pid in pids), *(cpu_seconds(f"/proc/{pid}/task/{pid}") for pid in pids)]

    before, stages_before, done, rounds = usage(), cpu_by_stage(cluster), 0, 0
    while done < writes:
        done += one_round()
        rounds += 1
    disk, cpu, *main_threads = ((after - earlier) / done for after, earlier in zip(usage(), before))
    serial_us = max(main_threads) * 1e6 if cluster.name == "Quorate" else None
    return Figures(done / (rounds * ROUND_SECONDS), cpu * 1e6, serial_us, disk, cluster.resident_mib(),
                   ticks_by_stage=cpu_by_stage(cluster) - stages_before)


def overwrite_znodes(bench: Bench, program: pathlib.Path, ensemble: Any) -> Figures:
    keys = bench.scaled(KEYS)
    with zk.Connection(ensemble.clients[0], timeout=servers.PATIENCE_SECONDS) as client:
        client.all_ok(zk.create(f"/{parent}") for parent in range(keys // 1000 + 1))
        for first in range(0, keys, 500):
            client.all_ok(zk.create(f"/{n // 1000}/{n}", bytes(VALUE_BYTES)) for n in range(first, min(first + 500, keys)))

    def one_round() -> int:
        words = (program, f"overwrite={keys}", CONNECTIONS, IN_FLIGHT, 0, ROUND_SECONDS, *ensemble.clients)
        return int(subprocess.check_output(list(map(str, words))))

    in_rounds(ensemble, one_round, keys)
    return in_rounds(ensemble, one_round, bench.scaled(WRITES))


def zookeeper_part(bench: Bench) -> Lines:
    ensembles = zookeeper.Bench(bench.nodes, bench.directory, argparse.Namespace())
    measured = {}
    for kind in (zookeeper.Quorate, locks.ZooKeeper):
        with ensembles.started(kind) as ensemble:
            measured[ensemble.name] = overwrite_znodes(bench, ensembles.program("zookeeper_load"), ensemble)
    yield from table(f"setData, {nodes_text(bench)}", measured)


def overwrite_consul_keys(bench: Bench, cluster: Any) -> Figures:
    keys, created, script = bench.scaled(KEYS), 0, cluster.directory / "load.lua"

    def one_round() -> int:
        nonlocal created
        script.write_text(CONSUL_SCRIPT % (keys, created, VALUE_BYTES - VALUE_BYTES // 3, time.monotonic_ns() % 2**31, VALUE_BYTES // 3))
        command = ["wrk", "-t1", f"-c{CONNECTIONS * IN_FLIGHT}", f"-d{ROUND_SECONDS}s", "-s", script, f"http://{cluster.leading()}"]
        answered, failed = map(int, subprocess.check_output(command).split()[-2:])
        if failed or not answered:
            sys.exit(f"{cluster.name} fails {failed} requests")
        created += answered
        return answered

    in_rounds(cluster, one_round, 2 * keys)
    return in_rounds(cluster, one_round, bench.scaled(WRITES))


def consul_part(bench: Bench) -> Lines:
    measured = {}
    for name, command in (("Quorate", consul.quorate_command), ("Consul 1.8.7", consul.consul_command)):
        with bench.folder() as folder, consul.Datacenter(name, bench.nodes, folder, command) as cluster:
            measured[name] = overwrite_consul_keys(bench, cluster)
    yield from table(f"PUT, {nodes_text(bench)}", measured)


PARTS = {"put": put, "cas": cas, "zookeeper": zookeeper_part, "consul": consul_part, "start": start}


def section(part: str, bench: Bench) -> Lines:
    scale = f" --scale {bench.scale:g}" if bench.scale != 1 else ""
    command = f"bench/sustained.py {part} --nodes {bench.nodes}{scale}"
    yield f"Measured {datetime.date.today()} at commit {servers.commit()} with `{command}`. {servers.machine()}."
    yield from PARTS[part](bench)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(PARTS))
    parser.add_argument("--nodes", choices=["1", "3", "1,3"], default="1,3")
    parser.add_argument("--previous", metavar="PROGRAM", help="also measure this earlier build of Quorate")
    parser.add_argument("--scale", type=float, default=1, help="multiply the numbers of keys and writes by this")
    parser.add_argument("--no-write", action="store_true", help="print the tables without updating docs/")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no part {unknown.pop()}: {' '.join(PARTS)}")

    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as directory:
        for part in options.parts or PARTS:
            for nodes in ["1"] if part == "start" else options.nodes.split(","):
                bench = Bench(pathlib.Path(directory), int(nodes), options.scale, options.previous)
                servers.publish("bench/sustained.py", f"sustained {part} on {nodes}", section(part, bench), write=not options.no_write)


if __name__ == "__main__":
    main()
