"""Samples the resources that the nodes use, and checks that they level off."""
import contextlib
import itertools
import os
import pathlib
import statistics

MIB = 1 << 20
GROWTH_MAX = 0.1
# What each resource may grow by in addition to GROWTH_MAX, because it varies by about this much with the faults.
SLACK = {"memory MiB": 16, "heap MiB": 2, "descriptors": 10, "threads": 2, "log MiB": 64, "disk MiB": 4}
LATE_HEAP_GROWTH_MIB_MAX = 2  # From the third quarter to the last. A slow leak would stay within GROWTH_MAX.


def mib_below(folder, skip=()):
    total = 0
    for parent, folders, files in os.walk(folder):
        folders[:] = [name for name in folders if name not in skip]
        for name in files:
            with contextlib.suppress(FileNotFoundError):
                total += os.lstat(os.path.join(parent, name)).st_blocks * 512
    return total / MIB


def breakdown(process):
    """Returns the parts of a process's memory and descriptors, which show what grows."""
    targets = []
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(descriptor))
    status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
    return {"heap MiB": int(status["RssAnon"].split()[0]) / 1024,
            "program MiB": int(status["RssFile"].split()[0]) / 1024,
            "sockets": sum(target.startswith("socket:") for target in targets),
            "table files": sum(".sst" in target for target in targets)}


def sample(nodes):
    """Measures the process of the first node, which is never restarted, and the largest data directory.

    The snapshots of deleted spaces do not count, because the nodes keep them for a day.
    """
    process = pathlib.Path(f"/proc/{nodes[0].process.pid}")
    return {"memory MiB": nodes[0].resident_bytes() / MIB,
            "descriptors": len(os.listdir(process / "fd")),
            "threads": len(os.listdir(process / "task")),
            "log MiB": max(mib_below(node.data_dir / "wal") for node in nodes),
            "disk MiB": max(mib_below(node.data_dir, skip=("wal", "deleted")) for node in nodes),
            **breakdown(process)}


def quarters(samples, resource):
    """Returns the median of each quarter of the run."""
    values = [one[resource] for one in samples]
    return [statistics.median(values[len(values) * quarter // 4:len(values) * (quarter + 1) // 4]) for quarter in range(4)]


def growing(samples):
    """Returns the resources that have not levelled off. The first quarter is the warm-up."""
    def grows(resource):
        _, second, third, last = quarters(samples, resource)
        if resource == "heap MiB" and last > third + LATE_HEAP_GROWTH_MIB_MAX:
            return True
        return last > second * (1 + GROWTH_MAX) + SLACK[resource]

    return [resource for resource in SLACK if grows(resource)]


def interrupted(progress):
    """Returns the loads that have stood still for a quarter of the run. Each item of `progress` maps the loads to their counters."""
    marks = [progress[(len(progress) - 1) * quarter // 4] for quarter in range(5)]
    return [load for load in progress[0] if any(earlier[load] == later[load] for earlier, later in itertools.pairwise(marks))]


def table(samples):
    rows = [f"{resource:14}" + "".join(f"{median:8.0f}" for median in quarters(samples, resource)) +
            f"{max(one[resource] for one in samples):8.0f}" for resource in samples[0]]
    return "\n".join([f"{'quarter':14}" + "".join(f"{heading:>8}" for heading in (1, 2, 3, 4, "peak")), *rows])
