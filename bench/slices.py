"""Emulates many slow cores on a machine that has few, for bench/cores.py and bench/spaces.py.

Each thread of a process is limited to one slice, a fixed percentage of a core. The whole process is limited to a given number of slices.
Needs root and the cpu controller of cgroup v1 or v2.
"""
import contextlib
import os
import pathlib
import threading
from collections.abc import Iterator

MOUNT = pathlib.Path("/sys/fs/cgroup")
V2 = (MOUNT / "cgroup.controllers").exists()
TOP = MOUNT if V2 else MOUNT / "cpu"
PERIOD_US = 10_000


def available() -> bool:
    return os.access(TOP, os.W_OK) and (not V2 or "cpu" in (TOP / "cgroup.subtree_control").read_text().split())


def limit(group: pathlib.Path, percent: int) -> None:
    quota = PERIOD_US * percent // 100
    if V2:
        (group / "cpu.max").write_text(f"{quota} {PERIOD_US}")
    else:
        (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
        (group / "cpu.cfs_quota_us").write_text(str(quota))


def limit_new_threads(whole: pathlib.Path, pid: int, percent: int) -> None:
    for thread in set(os.listdir(f"/proc/{pid}/task")) - set(os.listdir(whole)):
        group = whole / thread
        group.mkdir()
        if V2:
            (group / "cgroup.type").write_text("threaded")
            (whole / "cgroup.subtree_control").write_text("+cpu")
        limit(group, percent)
        with contextlib.suppress(ProcessLookupError):
            (group / ("cgroup.threads" if V2 else "tasks")).write_text(thread)


def group_of(pid: int) -> pathlib.Path:
    lines = (line.split(":", 2) for line in pathlib.Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    return next(TOP / path.lstrip("/") for _, controllers, path in lines if ("" if V2 else "cpu") in controllers.split(","))


@contextlib.contextmanager
def limited(pid: int, slices: int, percent: int) -> Iterator[None]:
    former = group_of(pid)
    whole = TOP / f"quorate-bench-{pid}"
    stop = threading.Event()

    def follow() -> None:
        while not stop.wait(0.05):
            limit_new_threads(whole, pid, percent)

    follower = threading.Thread(target=follow)
    whole.mkdir()
    try:
        limit(whole, slices * percent)
        (whole / "cgroup.procs").write_text(str(pid))
        limit_new_threads(whole, pid, percent)
        follower.start()
        yield
    finally:
        stop.set()
        if follower.is_alive():
            follower.join()
        with contextlib.suppress(ProcessLookupError):
            (former / "cgroup.procs").write_text(str(pid))
        for group in [*filter(pathlib.Path.is_dir, whole.iterdir()), whole]:
            group.rmdir()
