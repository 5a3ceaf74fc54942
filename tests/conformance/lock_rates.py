#!/usr/bin/env python3
"""Measures the lock acquisitions per second of each library, and writes the table in docs/dev/measurements.md.

Usage: lock_rates.py [--no-write]

It lies here rather than in bench/, because it runs the drivers of the conformance suite.
"""
import datetime
import pathlib
import statistics
import sys
import tempfile

from drivers import Driver, command_of
from harness.bench import servers

NAMES = {"cpp": "C++", "go": "Go", "java": "Java", "python": "Python"}
ROUNDS, SECONDS, WARMUP_SECONDS = 3, 5, {"java": 60}


def rows(nodes, directory):
    with servers.Cluster("Quorate", nodes, directory / str(nodes), servers.quorate_command) as cluster:
        leader = cluster.clients[cluster.leader()]
        drivers = {language: Driver(command_of(language, for_test=False), leader) for language in NAMES}
        try:
            for language, driver in drivers.items():
                driver("bench", language, 16, WARMUP_SECONDS.get(language, 1))
            for threads in (1, 16):
                rounds = [[int(driver("bench", language, threads, SECONDS)) / SECONDS for language, driver in drivers.items()] for _ in range(ROUNDS)]
                cpp, *others = map(statistics.median, zip(*rounds))
                yield f"| {nodes} | {threads} | {cpp:,.0f} | " + " | ".join(f"{rate:,.0f} ({rate / cpp:.2f})" for rate in others) + " |"
        finally:
            for driver in drivers.values():
                driver.kill()


def main():
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as folder:
        text = "\n".join([
            f"Measured {datetime.date.today()} at commit {servers.commit()} with `tests/conformance/lock_rates.py`: medians of {ROUNDS} rounds of "
            f"{SECONDS} s, after {WARMUP_SECONDS['java']} s of warm-up for Java. {servers.machine()}.", "",
            "| nodes | threads | " + " | ".join(NAMES.values()) + " |", "|---" * (2 + len(NAMES)) + "|",
            *(row for nodes in (1, 3) for row in rows(nodes, pathlib.Path(folder)))])
    print(text)
    if sys.argv[1:] != ["--no-write"]:
        servers.write_section("<!-- libraries: written by tests/conformance/lock_rates.py -->", "<!-- end of libraries -->", text)


if __name__ == "__main__":
    main()
