"""Runs the tests that reach a fault with that fault enabled, and reports which test catches it.

A test is a unit test, a range of simulator seeds, or a suite that starts real processes.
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

# Maps each folder below src/ to the test executables that cover it.
SUITES = {
    "consensus": ["consensus"], "wal": ["wal"], "replica": ["replica"], "store": ["store", "store_rocksdb"], "coord": ["coord"],
    "host": ["host"], "node": ["node"], "backup": ["backup"], "monitor": ["monitor"], "sql": ["sql"], "server": ["server"],
    "frontend": ["frontend"],
}
PROGRAMS = {"store_rocksdb": "src/store/engine_rocksdb/store_rocksdb_test"}
PROTOCOLS = ("raft", "paxos", "zab")
# The process suites below tests/ cover code that the simulator does not run. A fault is tried with the first row that matches its path.
PROCESS_TESTS = {
    ("server/consul/",): ("consul/checks", "consul/dns", "consul/operating"),
    ("server/zookeeper/", "node/config/zookeeper/"): ("zookeeper/four_letter_words", "zookeeper/zoo_cfg"),
    ("server/routing/", "server/services/"): ("spaces/routing", "spaces/lifecycle"),
    ("",): ("process/metrics", "process/flags", "process/service", "process/tls", "process/auth", "process/membership", "process/snapshot",
            "process/damage", "process/rolled_back", "process/restore_faults"),
}
QUICK_SECONDS = 0.5  # Tests that are faster than this share a process.
BATCH_MAX = 30  # The maximum number of tests that share a process.
MEMORY_BYTES_MAX = 8 << 30


@dataclasses.dataclass(frozen=True)
class Test:
    name: str
    command: tuple[str, ...]
    program: str = ""  # The executable of a unit test or of the simulator. Empty for a process test.
    seconds: float = 0
    reaches: frozenset[int] = frozenset()  # The numbers of the faults that the test reaches.


def run(command: tuple[str, ...], seconds: float, number: int = 0, reached: str = "") -> tuple[int | None, str]:
    """Runs `command` with fault `number` enabled. Returns the exit status (None on timeout) and the output.

    The CPU time limit is about five times `seconds`. Afterwards, the command's whole process group is killed.
    """
    scratch = tempfile.mkdtemp(prefix="try-", dir=WORK)
    environment = {**os.environ, "TMPDIR": scratch, "TEST_TMPDIR": scratch + "/", "QUORATE_BINARY": str(BUILD / "quorate"),
                   "QUORATE_FAIL_FAST": "1", "QUORATE_MUTANT": str(number), **({"QUORATE_MUTANTS_REACHED": reached} if reached else {})}
    limits = ("prlimit", f"--cpu={5 + int(5 * seconds)}", "--core=0", f"--as={MEMORY_BYTES_MAX}")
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

    Results are cached per build of the test's program.
    """
    key = f"{_build_of(test.program)} {test.name}" if test.program else ""
    known = WORK / "measured" / hashlib.sha256(key.encode()).hexdigest()[:24]
    if key and known.exists():
        seconds, *reaches = json.loads(known.read_text())
        return dataclasses.replace(test, seconds=seconds, reaches=frozenset(reaches))
    measured = _measure(test)
    if key and measured:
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
    return [Test(name, (program, f"--gtest_filter={name}"), program) for name in names if "DISABLED_" not in name]


def seeds_of(protocol: str, seeds: int) -> Test:
    program = str(BUILD / "src/sim/main/quorate_sim")
    return Test(f"simulator, {protocol}, {seeds} seeds", (program, "--protocol", protocol, "--seeds", f"1..{seeds}", "--scenario", "all", "--brief",
                                                          "--shrink", "0", "--except", str(ROOT / "tests/sim/open_seeds.txt")), program)


def process_test(name: str) -> Test:
    """Returns the suite `name`. It runs with Debian's Python, which has the client libraries that some suites need."""
    return Test(name.replace("/", "."), ("/usr/bin/python3", str(ROOT / f"tests/{name}_test.py")))


def _failed_test(test: Test, status: int | None, output: str) -> str:
    """Returns the name of the test that failed or was running when the process ended, with a note if it timed out or got a signal."""
    began = [line.split("]", 1)[1].split(" (")[0].split(",")[0].strip() for line in output.splitlines() if line.startswith(("[ RUN", "[  FAILED"))]
    end = " (does not end)" if status is None else f" (signal {-status})" if status < 0 else ""
    return (began[-1] if began else test.name) + end


def first_catching_test(number: int, tests: list[Test]) -> str:
    """Returns the name of the first test that catches fault `number`, or an empty string if none does.

    The shortest tests run first, and quick tests of the same program share a process.
    """
    reaching = sorted((test for test in tests if number in test.reaches), key=lambda test: test.seconds)
    batches: list[Test] = []
    together: dict[str, list[Test]] = {}
    for test in reaching:
        if not test.program or test.seconds >= QUICK_SECONDS:
            batches.append(test)
            continue
        some = together.setdefault(test.program, [])
        some.append(test)
        if len(some) == BATCH_MAX:
            batches.append(_batch(together.pop(test.program)))
    batches += [_batch(some) for some in together.values()]
    for test in sorted(batches, key=lambda test: test.seconds):
        status, output = run(test.command, test.seconds, number)
        if status != 0:
            return _failed_test(test, status, output)
    return ""


def _batch(tests: list[Test]) -> Test:
    names, program = ":".join(test.name for test in tests), tests[0].program
    return Test(tests[0].name, (program, f"--gtest_filter={names}", "--gtest_fail_fast"), program, sum(test.seconds for test in tests))
