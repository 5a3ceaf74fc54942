"""Looks at other processes through /proc."""
import contextlib
import pathlib


def is_alive(process):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return "zombie" not in pathlib.Path(f"/proc/{process}/status").read_text()
    return False


def children_of(process):
    """Returns the pids of the processes that the main thread of `process` has started."""
    return [int(child) for child in pathlib.Path(f"/proc/{process}/task/{process}/children").read_text().split()]
