#!/usr/bin/env python3
"""Measures the libraries' recipes for services with 1 and with 1,000 instances, and writes the table in docs/dev/measurements.md.

Usage: service_times.py [--no-write]

It lies here rather than in bench/, because it runs the drivers of the conformance suite.
"""
import contextlib
import datetime
import itertools
import pathlib
import statistics
import sys
import time

from drivers import Driver, command_of
from harness.bench import servers
from harness.consul.servers import Quorate

NAMES = {"go": "Go", "java": "Java", "python": "Python"}
ROUNDS, WARMUP_ROUNDS, HOUR = 20, 20, 3600
SETTLE_SECONDS = 0.08  # A follower pauses for 50 ms after each answer.
HELD_TTL = 9


def cpu_ms(driver):
    """Sums the time of the threads that are alive, which has a finer resolution than the time of the process."""
    tasks = pathlib.Path(f"/proc/{driver.process.pid}/task").iterdir()
    total_ns = 0
    for task in tasks:
        with contextlib.suppress(OSError):  # The thread has ended.
            total_ns += int((task / "schedstat").read_text().split()[0])
    return total_ns / 1e6


def median_ms(action, undo):
    times = []
    for _ in range(WARMUP_ROUNDS + ROUNDS):
        start = time.monotonic()
        action()
        times.append(1000 * (time.monotonic() - start))
        undo()
    return statistics.median(times[WARMUP_ROUNDS:])


def measure(server, start, name, count):
    """Returns the figures of one library for a service that has `count` instances, including the one that comes and goes."""
    def register(driver, ttl=HOUR):
        driver("register-service", name, 80, ttl, "-", "blue", "zone=a")

    def follow():
        watcher("follow-service", name, "-", "count")
        watcher.event()

    def register_and_hear():
        register(owner)
        assert watcher.event() == f"instances {count}"

    def remove_and_hear():
        time.sleep(SETTLE_SECONDS)
        owner("close-service")
        watcher.event()
        time.sleep(SETTLE_SECONDS)

    with server.connect() as connection:
        for number in range(count - 1):
            connection.call("PUT", f"quorate/instance/{name}/{number:016x}", {"Port": 80, "Tags": ["blue"], "Meta": {"zone": "a"}, "TTL": "1h"}).good
    owner, watcher = start(), start()
    figures = {"register": median_ms(lambda: register(owner), lambda: owner("close-service"))}

    register(owner)
    figures["start to follow"] = median_ms(follow, lambda: watcher("close-service"))
    follow()
    remove_and_hear()
    figures["register, until a follower has the list"] = median_ms(register_and_hear, remove_and_hear)
    before = cpu_ms(watcher)
    for _ in range(ROUNDS):
        register_and_hear()
        remove_and_hear()
    figures["the follower's CPU time for a change"] = (cpu_ms(watcher) - before) / (2 * ROUNDS)
    watcher("close")

    renewer = start()
    for _ in range(count):
        register(renewer, HELD_TTL)
    time.sleep(HELD_TTL)
    before = cpu_ms(renewer)
    time.sleep(HELD_TTL)
    figures["CPU time of a second, if one process renews them all"] = (cpu_ms(renewer) - before) / HELD_TTL
    assert renewer("recipe") == "working"
    renewer("close")
    return figures


def rows(cluster, count):
    columns = []
    for language in NAMES:
        with contextlib.ExitStack() as drivers:
            def start():
                driver = Driver(command_of(language, for_test=False), cluster.endpoints, consul_endpoints=cluster.members[0].address)
                drivers.callback(driver.kill)
                return driver
            columns.append(measure(cluster.members[0], start, f"{language}-{count}", count))
    for what in columns[0]:
        yield f"| {count:,} | {what} | " + " | ".join(f"{figures[what]:.1f}" for figures in columns) + " |"


def main():
    with Quorate(1) as cluster:
        heading = [
            f"Measured {datetime.date.today()} at commit {servers.commit()} with `tests/conformance/service_times.py`: medians of {ROUNDS} rounds. "
            f"{servers.machine()}.", "",
            "| instances | milliseconds | " + " | ".join(NAMES.values()) + " |", "|---" * (2 + len(NAMES)) + "|"]
        lines = itertools.chain(heading, rows(cluster, 1), rows(cluster, 1000))
        servers.publish("tests/conformance/service_times.py", "library services", lines, write=sys.argv[1:] != ["--no-write"])


if __name__ == "__main__":
    main()
