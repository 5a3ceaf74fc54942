"""Runs the tests that reach a fault with that fault enabled, and reports which test catches it.

A test is a unit test, a simulator seed, or a case of a suite that starts real processes.
"""
from __future__ import annotations

import dataclasses
import functools
import hashlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from harness.mutants.mutated_tree import BUILD, ROOT, TREE, WORK, with_priority


@dataclasses.dataclass(frozen=True)
class Coverage:
    """The tests that cover a part of the sources, in the order in which a fault meets them."""
    unit: str  # The names of test executables, separated by spaces like the other fields.
    scenarios: str = ""  # Empty if the simulator lacks the code.
    processes: str = ""  # Suites below tests/.


SERVER_SUITES = ("process/metrics process/flags process/service process/tls process/auth process/membership process/snapshot process/damage "
                 "process/rolled_back process/restore_faults")
SPACES_SUITES = "spaces/lifecycle spaces/routing spaces/moves spaces/offload spaces/isolation spaces/backup spaces/recovery spaces/integrity"
ZOOKEEPER_SERVER_SUITES = "zookeeper/four_letter_words zookeeper/zoo_cfg zookeeper/server_lines zookeeper/auth zookeeper/deployment"
SEQUENTIAL_SUITES = ("spaces/offload",)  # Their cases depend on earlier ones, so they run as a whole.
# Only these paths below src/ get faults. The first row that matches a fault's path applies.
COVERAGE = {
    "consensus/": Coverage("consensus", "all"),
    "wal/": Coverage("wal", "all"),
    "replica/": Coverage("replica", "all"),
    "store/engine_rocksdb/": Coverage("store_rocksdb", "", SERVER_SUITES),
    "store/": Coverage("store store_rocksdb", "all"),
    "coord/txn/": Coverage("coord", "transactions", "transactions/cross_space"),
    "coord/znode/": Coverage("coord zookeeper", "zookeeper", "zookeeper/znode zookeeper/import formats/golden"),
    "coord/consul/": Coverage("coord consul", "consul", "consul/back_to_back consul/import formats/golden"),
    "coord/": Coverage("coord host spaces frontend", "all", "process/locks process/auth formats/golden"),
    "host/": Coverage("host", "all", SERVER_SUITES),
    "node/config/zoo": Coverage("node", "", ZOOKEEPER_SERVER_SUITES),
    "node/config/": Coverage("node", "", "process/flags access/require_auth spaces/routing"),
    "node/membership/server_": Coverage("node", "", "zookeeper/server_lines zookeeper/zoo_cfg"),
    "node/membership/": Coverage("node", "", "process/membership process/repair"),
    "node/": Coverage("node", "", SERVER_SUITES),
    "backup/etcd/": Coverage("backup", "", "compat/etcd_snapshot compat/etcd_directory compat/etcd_switch"),
    "backup/": Coverage("backup", "", "process/snapshot process/restore_faults process/repair compat/etcd_snapshot spaces/recovery"),
    "monitor/": Coverage("monitor", "", "process/metrics process/doctor"),
    "sql/service/": Coverage("sql", "", "transactions/transactions transactions/recovery process/drivers"),
    "server/console/": Coverage("server", "", "access/console"),
    "server/consul/": Coverage("server", "", "consul/checks consul/dns consul/operating consul/members consul/liveness consul/login "
                               "consul/large_requests access/console"),
    "server/switching/": Coverage("server", "", "compat/etcd_switch"),
    "server/ports/access_monitor": Coverage("server", "", "access/access access/require_auth"),
    "server/zookeeper/": Coverage("server", "", ZOOKEEPER_SERVER_SUITES + " zookeeper/quota"),
    "server/routing/": Coverage("server", "", "spaces/routing spaces/lifecycle spaces/metrics process/drain"),
    "server/services/backup_": Coverage("server", "", "spaces/backup"),
    "server/services/cross_space_": Coverage("server", "", "transactions/cross_space"),
    "server/services/": Coverage("server", "", "spaces/routing spaces/lifecycle spaces/integrity sites/reads sites/standby"),
    "server/": Coverage("server", "", SERVER_SUITES + " compat/etcd_switch"),
    "frontend/etcd/auth/": Coverage("frontend", "", "process/auth process/tls spaces/isolation"),
    "frontend/zookeeper/": Coverage("zookeeper server", "zookeeper", "zookeeper/znode zookeeper/watches zookeeper/extensions zookeeper/bad_input "
                                    "zookeeper/auth zookeeper/quota zookeeper/pauses zookeeper/four_letter_words zookeeper/sessions "
                                    "zookeeper/clients process/drain"),
    "frontend/consul/": Coverage("consul server", "consul", "consul/back_to_back consul/operating consul/extensions consul/bad_input consul/login "
                                 "consul/checks consul/agent_sync consul/liveness consul/members consul/large_requests consul/agent "
                                 "consul/agent_ports consul/clients consul/command_line consul/datacenter consul/dns consul/import"),
    "spaces/txn/": Coverage("spaces", "transactions", "transactions/cross_space spaces/backup"),
    "spaces/standby/": Coverage("spaces", "standby", "sites/standby"),
    "spaces/placement/leader_placer": Coverage("spaces", "sites", "sites/layouts"),
    "spaces/": Coverage("spaces server", "spaces", SPACES_SUITES + " spaces/metrics spaces/overrides spaces/limits sites/reads"),
    "worker/": Coverage("worker frontend", "spaces", "process/reactors spaces/offload spaces/routing"),
    "txn/cross_space/": Coverage("txn", "transactions", "transactions/cross_space"),
    "txn/sql/": Coverage("txn", "", "transactions/transactions"),
}
PROGRAMS = {"store_rocksdb": "src/store/engine_rocksdb/store_rocksdb_test", "zookeeper": "src/frontend/zookeeper/zookeeper_test",
            "consul": "src/frontend/consul/consul_test"}
PROTOCOLS = ("raft", "paxos", "zab")
QUICK_SECONDS = 0.5  # Tests that are faster than this share a process.
BATCH_MAX = 30  # The maximum number of tests that share a process.
MEMORY_BYTES_MAX = 8 << 30


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    program: str  # The executable that holds the faults.
    command: tuple[str, ...]
    unit: bool = False
    real_time: bool = False  # A busy machine can make the test fail.
    seconds: float = 0
    reaches: frozenset[int] = frozenset()  # The numbers of the faults that the test reaches.


def coverage_of(file: str) -> Coverage | None:
    return next((coverage for path, coverage in COVERAGE.items() if file.startswith(path)), None)


def run(command: tuple[str, ...], seconds: float, number: int = 0, reached: str = "") -> tuple[int | None, str]:
    """Runs `command` with fault `number` enabled. Returns the exit status (None on timeout) and the output.

    The CPU time limit is about five times `seconds`. Afterwards, the command's whole process group is killed.
    """
    scratch = tempfile.mkdtemp(prefix="try-", dir=WORK)
    os.chmod(scratch, 0o755)  # PostgreSQL runs as another user.
    environment = {**os.environ, "TMPDIR": scratch, "TEST_TMPDIR": scratch + "/", "QUORATE_BINARY": str(BUILD / "quorate"),
                   "QUORATE_GROUP_THREAD": "1",  # The unit tests of etcd's frontend then reach src/worker.
                   "QUORATE_MUTANT": str(number), **({"QUORATE_MUTANTS_REACHED": reached} if reached else {})}
    limits = ("prlimit", f"--cpu={5 + int(5 * seconds)}", "--core=0", f"--data={MEMORY_BYTES_MAX}")
    with subprocess.Popen(with_priority(limits + command), cwd=TREE, env=environment, start_new_session=True, text=True, errors="replace",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        status: int | None = None
        output = ""
        try:
            output, _ = process.communicate(timeout=120 + 10 * seconds)  # A blocked process never reaches the CPU limit.
            status = process.returncode
        except subprocess.TimeoutExpired:
            pass
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
    shutil.rmtree(scratch, ignore_errors=True)
    return status, output


@functools.cache
def _build_of(program: str) -> str:
    return hashlib.sha256(pathlib.Path(program).read_bytes()).hexdigest()[:16]


def measure(test: Test) -> Test | None:
    """Runs the test without a fault, to find its duration and the faults that it reaches. Returns None if the test fails.

    Results are cached per build of the test's program, and per version of its script if it has one.
    """
    files = [test.program, *(word for word in test.command if word.endswith(".py"))]
    key = " ".join([*map(_build_of, files), test.name])
    known = WORK / "measured" / hashlib.sha256(key.encode()).hexdigest()[:24]
    if known.exists():
        seconds, *reaches = json.loads(known.read_text())
        return dataclasses.replace(test, seconds=seconds, reaches=frozenset(reaches))
    measured = _measure(test)
    if measured:
        known.parent.mkdir(exist_ok=True)
        known.write_text(json.dumps([measured.seconds, *measured.reaches]))
    return measured


def _measure(test: Test) -> Test | None:
    descriptor, reached = tempfile.mkstemp(prefix="reached-", dir=WORK)
    os.close(descriptor)
    began = time.monotonic()
    status, output = run(test.command, 600, reached=reached)
    seconds = time.monotonic() - began
    reaches = frozenset(number for number, byte in enumerate(pathlib.Path(reached).read_bytes()) if byte)
    os.unlink(reached)
    if status != 0:
        print(f"{test.name} fails without a fault and is left out: {output[-500:]}", flush=True)
        return None
    return dataclasses.replace(test, seconds=seconds, reaches=reaches)


def unit_tests(suite: str) -> list[Test]:
    """Lists the tests of an executable, except the disabled ones."""
    program = str(BUILD / PROGRAMS.get(suite, f"src/{suite}/{suite}_test"))
    output = subprocess.run([program, "--gtest_list_tests"], cwd=TREE, capture_output=True, text=True, check=True).stdout
    names, group = [], ""
    for line in output.splitlines():
        word = line.split("#")[0].strip()
        if line.startswith("  "):
            names.append(group + word)
        elif word.endswith("."):
            group = word
    return [Test(name, program, (program, f"--gtest_filter={name}"), unit=True) for name in names if "DISABLED_" not in name]


def seeds_of(scenario: str, seeds: int) -> list[Test]:
    program = str(BUILD / "quorate-sim")
    return [Test(f"simulator, {protocol}, {seed}@{scenario}", program,
                 (program, "--protocol", protocol, "--seeds", f"{seed}..{seed}", "--scenario", scenario, "--brief", "--shrink", "0",
                  "--except", str(ROOT / "tests/sim/open_seeds.txt"))) for protocol in PROTOCOLS for seed in range(1, seeds + 1)]


def process_tests(suite: str) -> list[Test]:
    """Lists the cases of a suite. They run with Debian's Python, which has the client libraries that some suites need."""
    command = ("/usr/bin/python3", str(ROOT / f"tests/{suite}_test.py"))
    cases = [line.split()[1] for line in run((*command, "--list"), 600)[1].splitlines() if line.startswith("case ")]
    # A suite runs as a whole if its cases depend on each other, or if it has a command line of its own and so lists no cases.
    if not cases or suite in SEQUENTIAL_SUITES:
        return [Test(suite, str(BUILD / "quorate"), command, real_time=True)]
    return [Test(f"{suite} {case}", str(BUILD / "quorate"), (*command, case), real_time=True) for case in cases]


def _failed_test(test: Test, status: int | None, output: str) -> str:
    """Returns the name of the test that failed or was running when the process ended, with a note if it timed out or got a signal."""
    began = [line.split("]", 1)[1].split(" (")[0].split(",")[0].strip() for line in output.splitlines() if line.startswith(("[ RUN", "[  FAILED"))]
    end = " (does not end)" if status is None else f" (signal {-status})" if status < 0 else ""
    return (began[-1] if began else test.name) + end


def first_catching_test(number: int, tests: list[Test]) -> str:
    """Returns the name of the first test that catches fault `number`, or an empty string if none does.

    The shortest tests run first, and quick tests of the same program share a process. A test of real processes must also pass without
    the fault, and then fail again.
    """
    reaching = sorted((test for test in tests if number in test.reaches), key=lambda test: test.seconds)
    batches: list[Test] = []
    together: dict[str, list[Test]] = {}
    for test in reaching:
        if not test.unit or test.seconds >= QUICK_SECONDS:
            batches.append(test)
            continue
        some = together.setdefault(test.program, [])
        some.append(test)
        if len(some) == BATCH_MAX:
            batches.append(_batch(together.pop(test.program)))
    batches += [_batch(some) for some in together.values()]
    for test in sorted(batches, key=lambda test: test.seconds):
        status, output = run(test.command, test.seconds, number)
        if status != 0 and test.real_time:
            if run(test.command, test.seconds)[0] != 0:
                continue
            status, output = run(test.command, test.seconds, number)
        if status != 0:
            return _failed_test(test, status, output)
    return ""


def _batch(tests: list[Test]) -> Test:
    names, program = ":".join(test.name for test in tests), tests[0].program
    return Test(tests[0].name, program, (program, f"--gtest_filter={names}", "--gtest_fail_fast"), seconds=sum(test.seconds for test in tests))
