"""Builds and drives the load generator in the folder agents/."""
import collections
import functools
import json
import math
import os
import pathlib
import subprocess
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from datacenter import catalog
from datacenter.servers import Datacenter, Json, cpu_seconds, require
from harness.bench.servers import ROOT

HOSTS_PER_PROCESS = 2500  # A host has up to five connections, and a process may be limited to 20,000 descriptors.


@functools.cache
def program() -> pathlib.Path:
    path, sources = ROOT / "build/bench-agents", sorted((pathlib.Path(__file__).parent / "agents").glob("*.go"))
    subprocess.run(["go", "build", "-o", path, *sources], check=True, env={**os.environ, "GOCACHE": str(ROOT / "build/go-cache")})
    return pathlib.Path(path)


def watcher(host: int, *services: str) -> Json:
    node = catalog.node(host)
    return {"Number": host, "Name": node["Node"], "ID": node["ID"], "Address": node["Address"], "Token": catalog.token_of(host), "Watches": services}


class Delivery(NamedTuple):
    watchers: int  # Who have received the change in time.
    seconds: float  # Until the last of them had its whole answer.
    bytes_per_watcher: float
    server_cpu_seconds: float
    generator_cpu_seconds: float


class Generator:
    """Simulates `hosts` inside a `with` block. Unless `as_agents` is set, the hosts are plain clients that only watch and flap."""

    def __init__(self, datacenter: Datacenter, hosts: list[Json], as_agents: bool) -> None:
        self.datacenter = datacenter
        # One thread and rare garbage collection leave the most CPU time to the servers.
        variables = {**os.environ, "GOMAXPROCS": "1", "GOGC": "300"}
        self.processes = [subprocess.Popen([program()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=variables)
                          for _ in range(math.ceil(len(hosts) / HOSTS_PER_PROCESS))]
        config = {"Servers": sorted(map(datacenter.address, datacenter.servers)), "Certificate": datacenter.certificate, "Key": datacenter.key,
                  "Proof": datacenter.proof, "AsAgents": as_agents}
        self.exchange([{**config, "Hosts": hosts[first::len(self.processes)]} for first in range(len(self.processes))])

    def __enter__(self) -> "Generator":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.communicate()

    def exchange(self, messages: list[Json]) -> list[Any]:
        for process, message in zip(self.processes, messages):
            print(json.dumps(message), file=process.stdin, flush=True)
        lines = [process.stdout.readline() for process in self.processes if process.stdout]
        require(all(lines), "the load generator has ended")
        return [json.loads(line) for line in lines]

    def run(self, command: str, **arguments: object) -> list[Any]:
        """Runs a command of agents/main.go in all processes at once, and returns their results."""
        return self.exchange([{"Do": command, **arguments}] * len(self.processes))

    def cpu_seconds(self) -> float:
        return sum(cpu_seconds(process.pid) for process in self.processes)

    def flap(self, per_second: float) -> None:
        self.run("flap", Seconds=len(self.processes) / per_second)

    def take_counts(self) -> collections.Counter[str]:
        """Returns the events since the last call."""
        return sum(map(collections.Counter, self.run("counts")), collections.Counter())

    def deliver(self, stamp: int, change: Callable[[], object], instances: int, patience: float, until_idle: bool = False) -> Delivery:
        """Makes the change, waits for the watchers, and checks that each answer has the change and all instances.

        With `until_idle`, the servers' CPU time includes the next blocking queries.
        """
        servers_before, generator_before, start = self.datacenter.cpu_seconds(), self.cpu_seconds(), time.time()
        change()
        self.run("await", Stamp=stamp, Seconds=patience)
        generator_used = self.cpu_seconds() - generator_before
        if until_idle:
            self.datacenter.wait_until_idle()
        servers_used = self.datacenter.cpu_seconds() - servers_before

        results = self.run("describe", Stamp=stamp)
        summaries: collections.Counter[str] = sum((collections.Counter(result["Summaries"]) for result in results), collections.Counter())
        expected = f"{instances} instances on {instances} nodes, {catalog.stamped_status(stamp)}"
        require(summaries.keys() <= {expected}, f"{self.datacenter.name} sends {dict(summaries)} instead of {expected}")
        watchers = summaries[expected]
        seconds = max(result["Last"] for result in results) - start if watchers else patience
        return Delivery(watchers, seconds, sum(result["Bytes"] for result in results) / max(watchers, 1), servers_used, generator_used)
