"""Counts the work of a server: builds work_meter.c, and reads its counters together with those of the kernel."""
import contextlib
import mmap
import os
import pathlib
import re
import struct
import subprocess
from collections.abc import Callable
from typing import NamedTuple

COUNTERS = struct.Struct("4Q")  # See struct Counters in work_meter.c.


class Work(NamedTuple):
    allocations: int  # Of the main thread.
    allocated_bytes: int
    turn_heap_operations: int  # The most allocations and frees in one turn of the main thread.
    turn_cpu_ns: int  # The longest turn of the main thread.
    read_bytes: int  # From files, including what the kernel had cached.
    cpu_seconds: float


def read_bytes_of(pid: int) -> int:
    """Leaves out RocksDB's own threads, which rewrite files whenever they like."""
    total = 0
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
            if not (thread / "comm").read_text().startswith("rocksdb"):
                total += int(re.findall(r"^rchar: (\d+)", (thread / "io").read_text(), re.MULTILINE)[0])
    return total


def cpu_seconds_of(pid: int) -> float:
    user_ticks, system_ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")


class WorkMeter:
    """Measures the process that was started with `environment`. Only a release build, which has jemalloc, can count the heap."""

    def __init__(self, folder: pathlib.Path, counts_heap: bool = False) -> None:
        library, counters = folder / "work_meter.so", folder / "work_counters"
        subprocess.run(["cc", "-shared", "-fPIC", "-O2", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
        counters.write_bytes(bytes(COUNTERS.size))
        with open(counters, "r+b") as file:
            self.counters = mmap.mmap(file.fileno(), COUNTERS.size)
        self.environment = {"LD_PRELOAD": str(library), "WORK_METER": str(counters), **({"WORK_METER_HEAP": "1"} if counts_heap else {})}

    def measure(self, pid: int, action: Callable[[], object]) -> Work:
        self.counters[:] = bytes(COUNTERS.size)
        read_before, cpu_before = read_bytes_of(pid), cpu_seconds_of(pid)

        action()

        allocations, allocated_bytes, turn_heap_operations, turn_cpu_ns = COUNTERS.unpack(self.counters)
        return Work(allocations, allocated_bytes, turn_heap_operations, turn_cpu_ns,
                    read_bytes_of(pid) - read_before, cpu_seconds_of(pid) - cpu_before)
