"""Measures a large datacenter: the cost of its agents, how fast a change spreads, and what a server's restart does to the hosts."""
import argparse
import collections
import concurrent.futures
import functools
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from datacenter import catalog
from datacenter.generator import Delivery, Generator, watcher
from datacenter.servers import Datacenter, Json, cpu_seconds, verdict
from harness.cluster import wait_for

INSTANCES_PER_HOST, INSTANCES_PER_SERVICE, SMALL_SERVICE_INSTANCES = 10, 100, 3
DELIVERY_TARGET_SECONDS, FAILURE_TARGET_SECONDS = 1, 30
PATIENCE_SECONDS, START_PATIENCE_SECONDS, FAILURE_PATIENCE_SECONDS, IDLE_SECONDS = 20, 180, 45, 5
# An agent that reaches no server fails 10 s after the election, and learns of it with a later heartbeat.
RESTART_OBSERVATION_SECONDS = 15
GROUP_PAUSE_SECONDS = 0.05  # Spreads the answers of the steps that are not timed.


class Figure(NamedTuple):
    text: str
    target: str = ""
    met: bool = True


def describe_failure(seconds: float | None) -> Figure:
    target = f"{FAILURE_TARGET_SECONDS} s"
    if seconds is None:
        return Figure(f"over {FAILURE_PATIENCE_SECONDS}", target, False)
    return Figure(f"{seconds:.1f}", target, seconds <= FAILURE_TARGET_SECONDS)


class Fleet:
    """The agents of one datacenter. `figures` collects the results by the titles of their rows.

    Hosts with numbers from `agents` on have no agent. They hold the small service "db", and the instances that carry stamps.
    """

    def __init__(self, datacenter: Datacenter, options: argparse.Namespace) -> None:
        self.datacenter, self.options = datacenter, options
        self.agents: int = min(options.agents, options.consul_agents) if datacenter.is_consul else options.agents
        self.figures = {"Hosts and instances": Figure(f"{self.agents:,}; {self.agents * INSTANCES_PER_HOST:,}")}
        self.groups = self.agents // INSTANCES_PER_SERVICE  # The hosts of a group have the same services.
        self.services = self.groups * INSTANCES_PER_HOST
        self.stamps, self.started = itertools.count(1), time.monotonic()
        self.killed: list[str] = []
        self.watchers = self.agents
        self.rejoined = 0  # Failed hosts that have joined again, since the last call of record_failures.

    def services_of(self, host: int) -> list[str]:
        first = host % self.groups * INSTANCES_PER_HOST
        return [f"app-{first + number}" for number in range(INSTANCES_PER_HOST)]

    def describe_host(self, host: int) -> Json:
        flapping = self.services_of(host)[host // self.groups % INSTANCES_PER_HOST]
        described = watcher(host, "db", f"app-{host % self.services}")
        if self.datacenter.is_consul:
            return described | {"Flaps": [{"Path": "catalog/register", "Body": catalog.check_update(catalog.check(host, flapping, status))}
                                          for status in ("critical", "passing")]}

        script = {"Args": ["script"], "Interval": "10s", "Status": "passing"}  # Only an agent would run it.
        return described | {"Service": {**catalog.service(flapping), "Name": flapping, "Service": None, "Check": script},
                            "Flaps": [{"Path": f"agent/check/update/service:{flapping}", "Body": {"Status": status, "Output": "ok"}}
                                      for status in ("critical", "passing")]}

    def fill(self) -> None:
        """Writes the catalog in transactions, which is much faster than ten requests from each agent."""
        agents = self.agents
        catalog.create_tokens(self.datacenter, agents)
        hosts = {host: self.services_of(host) for host in range(agents + self.groups)}
        hosts |= {agents + self.groups + number: ["db"] for number in range(SMALL_SERVICE_INSTANCES)}
        self.datacenter.put_all(catalog.transactions(
            catalog.healthy_host(host, services, has_agent=host < agents and not self.datacenter.is_consul) for host, services in hosts.items()))

    def report(self, generator: Generator, step: str) -> collections.Counter[str]:
        """Logs the generator's events since the last step, which explain a miss, and returns them."""
        counts = generator.take_counts()
        print(f"{self.datacenter.name}, {time.monotonic() - self.started:.0f} s, {step}: {dict(counts)}", file=sys.stderr)
        self.rejoined += counts["failed hosts"]
        return counts

    def measure_idle(self) -> None:
        def commit_index() -> int:
            return int(json.loads(subprocess.check_output([leader.binary, "status", "--json", "--data-dir", leader.data_dir]))["commit_index"])

        leader = self.datacenter.leader()
        before = commit_index()
        time.sleep(IDLE_SECONDS)
        self.figures[f"Log entries in {IDLE_SECONDS} s without flaps"] = Figure(f"{commit_index() - before:,}")

    def put(self, path: str, body: object) -> None:
        wait_for(f"{self.datacenter.name} to accept a change", lambda: self.datacenter.leader().put(path, body).good)

    def stamp_small_service(self, stamp: int) -> None:
        self.put("catalog/register", catalog.check_update(catalog.stamped_check(self.agents + self.groups, "db", stamp)))

    def stamp_other_services(self, stamp: int, pause: float) -> None:
        """Changes the services of one group at a time, and pauses after each."""
        for host in range(self.agents, self.agents + self.groups):
            self.put("txn", [{"Check": {"Verb": "set", "Check": catalog.stamped_check(host, name, stamp)}} for name in self.services_of(host)])
            time.sleep(pause)

    def describe_delivery(self, delivery: Delivery) -> str:
        return f"{delivery.seconds:.2f}" if delivery.watchers == self.watchers else f"only {delivery.watchers:,} in {PATIENCE_SECONDS} s"

    def measure_delivery(self, generator: Generator) -> None:
        rounds = []
        for _ in range(self.options.rounds):
            time.sleep(1)  # The watchers block again.
            stamp = next(self.stamps)
            rounds.append(generator.deliver(stamp, functools.partial(self.stamp_small_service, stamp), SMALL_SERVICE_INSTANCES, PATIENCE_SECONDS))
            if rounds[-1].watchers < self.watchers:
                break
        worst = max(rounds, key=lambda delivery: (-delivery.watchers, delivery.seconds))
        met = worst.watchers == self.watchers and worst.seconds <= DELIVERY_TARGET_SECONDS
        self.figures["One change reaches all watchers, s, each round"] = Figure(
            ", ".join(map(self.describe_delivery, rounds)), f"{DELIVERY_TARGET_SECONDS} s", met)
        self.figures["CPU of the servers and the generator in the slowest round, s"] = Figure(
            f"{worst.server_cpu_seconds:.2f}, {worst.generator_cpu_seconds:.2f}")
        self.report(generator, "changed the small service")

    def spread_watches(self, generator: Generator) -> None:
        """Moves each watch to a service whose checks flap. The next answer starts that, so no connection is closed."""
        first, second = next(self.stamps), next(self.stamps)
        self.stamp_other_services(second, pause=0)
        generator.run("switch", Seconds=self.groups * GROUP_PAUSE_SECONDS)
        delivery = generator.deliver(second, functools.partial(self.stamp_small_service, first), INSTANCES_PER_SERVICE + 1, 2 * PATIENCE_SECONDS)
        self.figures["Watches that have moved to the large services"] = Figure(f"{delivery.watchers:,}")
        self.report(generator, "moved the watches")

    def measure_steady(self, generator: Generator) -> None:
        leader = self.datacenter.leader()
        pids = [server.process.pid for server in sorted(self.datacenter.servers, key=lambda server: server is not leader)]
        seconds, before, generator_before = self.options.seconds, [cpu_seconds(pid) for pid in pids], generator.cpu_seconds()
        time.sleep(seconds)
        cores = [(cpu_seconds(pid) - earlier) / seconds for pid, earlier in zip(pids, before)]
        generator_cores = (generator.cpu_seconds() - generator_before) / seconds
        counts = self.report(generator, "steady")

        self.figures["Heartbeats, flaps and answers to watches, per second"] = Figure(
            "; ".join(f"{counts[event] / seconds:,.0f}" for event in ("heartbeats", "flaps", "answers")))
        self.figures["Cores used by the leader and each follower"] = Figure(", ".join(f"{share:.2f}" for share in cores))
        self.figures["Cores used by the generator"] = Figure(f"{generator_cores:.2f}")
        self.figures["Resident memory of each server, MiB"] = Figure("; ".join(f"{mib:,.0f}" for mib in self.datacenter.resident_mib()))
        self.figures["Descriptors of the leader and each follower"] = Figure("; ".join(f"{len(os.listdir(f'/proc/{pid}/fd')):,}" for pid in pids))

    def seconds_until_failed(self, names: list[str], start: float) -> float | None:
        """Polls the servers in turn, without a read barrier, because a check fails only after its write is committed."""
        alive, servers = set(names), itertools.cycle(self.datacenter.servers)
        while alive and time.monotonic() < start + FAILURE_PATIENCE_SECONDS:
            time.sleep(0.25)
            try:
                alive -= self.failed_hosts(next(servers), "&stale")
            except (OSError, ValueError):
                continue
        return None if alive else time.monotonic() - start

    @staticmethod
    def failed_hosts(server: Any, parameters: str = "") -> set[str]:
        return {check["Node"] for check in server.get(f"health/state/critical?filter=CheckID==serfHealth{parameters}").good}

    def record_failures(self, title: str) -> bool:
        """Returns whether all healthy hosts have stayed so. If not, further steps would only measure an overload."""
        failed, = wait_for("the failed hosts", lambda: [self.failed_hosts(self.datacenter.leader())])
        failures, self.rejoined = self.rejoined + len(failed - set(self.killed)), 0
        self.figures[f"{title}: failures of healthy hosts"] = Figure(f"{failures:,}", "0", failures == 0)
        return failures == 0

    def measure_restart(self, generator: Generator, title: str, server: Any, how: signal.Signals, real_agent: Any) -> bool:
        # Consecutive hosts prefer different servers.
        victims = [f"host-{self.agents - self.watchers + number}" for number in range(len(self.datacenter.servers))]
        self.watchers -= len(victims)
        self.killed += [*victims, real_agent.name]
        start = time.monotonic()
        server.process.send_signal(how)
        generator.run("kill", Hosts=victims)
        real_agent.kill()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            failure = thread.submit(self.seconds_until_failed, [*victims, real_agent.name], start)
            server.exit_status()
            server.start()
            seconds = failure.result()
        time.sleep(max(0, start + RESTART_OBSERVATION_SECONDS - time.monotonic()))

        stamp = next(self.stamps)
        change = functools.partial(self.stamp_other_services, stamp, GROUP_PAUSE_SECONDS)
        delivery = generator.deliver(stamp, change, INSTANCES_PER_SERVICE + 1, PATIENCE_SECONDS)
        counts = self.report(generator, title)
        healthy = self.record_failures(title)
        self.figures[f"{title}: the hosts that die meanwhile fail after, s"] = describe_failure(seconds)
        self.figures[f"{title}: new connections"] = Figure(f"{counts['connections']:,}")
        self.figures[f"{title}: watches that get a later change"] = Figure(f"{delivery.watchers:,}", "all", delivery.watchers == self.watchers)
        return healthy

    def measure_restarts(self, generator: Generator) -> None:
        datacenter = self.datacenter
        real_agents = [datacenter.hosts.client(f"real-{number}").join(*datacenter.servers).start() for number in range(2)]
        for agent in real_agents:
            wait_for(f"{agent.name} to join", lambda: datacenter.leader().get(f"health/node/{agent.name}").good)

        restarted = datacenter.leader()
        if not self.measure_restart(generator, "`kill -9` of the leader", restarted, signal.SIGKILL, real_agents[0]):
            return
        # The restarted server may have fewer agents than the others.
        follower = next(server for server in datacenter.servers if server not in (restarted, datacenter.leader()))
        if not self.measure_restart(generator, "Restart of a follower", follower, signal.SIGTERM, real_agents[1]):
            return

        names, start = [f"host-{host}" for host in range(self.agents)], time.monotonic()
        generator.run("kill", Hosts=names)
        self.figures["All agents die at once and fail after, s"] = describe_failure(self.seconds_until_failed(names, start))

    def record_limits(self) -> None:
        limits = {name for server in self.datacenter.servers for name in re.findall(r"the limit (.+?) refused", server.log_text())}
        self.figures["Limits that refused a client"] = Figure(", ".join(sorted(limits)) or "none")

    def start_hosts(self, generator: Generator, steps: list[str]) -> bool:
        title = "Until all hosts are registered and watch, s"
        for step in steps:
            started = sum(generator.run(step, Seconds=START_PATIENCE_SECONDS))
            self.report(generator, f"{started:,} hosts {step}")
            if started < self.agents:
                self.figures[title] = Figure(f"only {started:,} {step} in {START_PATIENCE_SECONDS} s", "all", False)
                return False
        self.figures[title] = Figure(f"{time.monotonic() - self.started:.0f}")
        return True

    def measure(self) -> None:
        self.fill()
        has_agents = not self.datacenter.is_consul
        with Generator(self.datacenter, [self.describe_host(host) for host in range(self.agents)], has_agents) as generator:
            self.report(generator, "filled")
            if not self.start_hosts(generator, ["join", "watch"] if has_agents else ["watch"]):
                return
            if has_agents:
                self.measure_idle()

            generator.flap(self.options.flaps)
            self.measure_delivery(generator)
            self.spread_watches(generator)
            self.measure_steady(generator)
            if has_agents and self.record_failures("Before the restarts"):
                self.measure_restarts(generator)


def table(options: argparse.Namespace) -> Iterator[str]:
    columns = []
    for name in options.servers:
        with Datacenter(name) as datacenter:
            fleet = Fleet(datacenter, options)
            fleet.measure()
            if not datacenter.is_consul:
                fleet.record_limits()
            columns.append(fleet.figures)

    yield f"| {options.flaps:g} flaps per second | {' | '.join(options.servers)} | target | met |"
    yield "|---" * (len(columns) + 3) + "|"
    for title in {title: None for column in columns for title in column}:
        first = columns[0].get(title, Figure(""))
        cells = " | ".join(column[title].text if title in column else "" for column in columns)
        yield f"| {title} | {cells} | {first.target} | {verdict(first.met) if first.target else ''} |"
