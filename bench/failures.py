#!/usr/bin/python3
"""Measures what clients see while one of three members has a lasting fault, for Quorate and for etcd.

    bench/failures.py [FAULT...] [--role ROLE] [--server SERVER] [--protocol NAME] [--seconds S] [--jobs N] [--write]

The table goes to standard output, and the details of each run go to standard error. docs/dev/fault-costs.md explains the method.
It needs root, Linux 5.19 or later, and `tools/install-packages newest-peers failures`.
"""
import argparse
import contextlib
import dataclasses
import datetime
import itertools
import multiprocessing
import os
import signal
import sys
import time

sys.dont_write_bytecode = True
from failure_clients import Clients, spawn  # noqa: E402
from failure_testbed import FAULTS, ROLES, Testbed  # noqa: E402
from harness.bench import servers  # noqa: E402
from harness.cluster import wait_for  # noqa: E402

PAGE = servers.ROOT / "docs/dev/fault-costs.md"
SERVERS = ("quorate", "etcd")
COLUMNS = ("No write", "Late expiry", "No event")
WARM_UP_SECONDS = 1.5
RUN_SECONDS_MAX = 300  # Beyond the observation window.


@dataclasses.dataclass(frozen=True)
class Run:
    fault: str
    role: str
    server: str
    protocol: str
    seconds: float

    def __str__(self) -> str:
        return f"{self.fault}, {self.role}, {self.server}"

    def command(self, bed: Testbed, member: int) -> list[str]:
        flags = FAULTS[self.fault].flags.get(self.server, [])
        if self.server == "etcd":
            return [*servers.etcd_command(bed, member), *flags]
        return [*servers.quorate_command(bed, member), "--protocol", self.protocol, *flags]


@dataclasses.dataclass(frozen=True)
class Window:
    """Turns the times that the clients recorded during the observation window into the cells of the table."""

    begin: float
    end: float

    def unfinished(self, since: float) -> str:
        """Describes a wait that outlasted the window. If it began late, the window shows only a lower bound."""
        return "never" if since < (self.begin + self.end) / 2 else f"> {max(0, self.end - since):.1f}"

    def longest_pause(self, times: list[float]) -> str:
        inside = [self.begin, *sorted(at for at in times if self.begin < at < self.end)]
        longest = max((later - earlier for earlier, later in itertools.pairwise(inside)), default=0)
        return self.unfinished(inside[-1]) if self.end - inside[-1] > longest else f"{longest:.1f}"

    def expiry_delay(self, clients: Clients) -> str:
        if not clients.leased_keys:
            return "never (no lease)"
        _, expiry = clients.leased_keys[0]
        return self.unfinished(expiry) if clients.deleted_at is None else f"{max(0, clients.deleted_at - expiry):.1f}"


def observe(run: Run, bed: Testbed) -> list[str] | None:
    """Injects the fault, and returns one cell for each column. Returns None if the member lost its role before the fault."""
    fault = FAULTS[run.fault]
    bed.choose(run.role)
    leader = bed.leader()
    clients = Clients(bed.clients[bed.faulty], [bed.clients[member] for member in bed.healthy_members])
    bed.cleanup.callback(clients.stopped.set)
    wait_for("writes and events", lambda: clients.events and all(clients.acknowledgements))
    time.sleep(WARM_UP_SECONDS)
    if bed.leader() != leader or (leader == bed.faulty) != (run.role == "leader") or clients.watch_endings:
        return None

    count_effects = fault.inject(bed)
    begin = time.monotonic()
    if fault.latent:
        begin = clients.write_until_failure(count_effects)
        spawn(clients.exhaust_reserve)
    window = Window(begin, begin + run.seconds)
    spawn(clients.observe_lease)
    time.sleep(max(0, window.end - time.monotonic()))
    clients.stopped.set()
    cells = [window.longest_pause(sum(clients.acknowledgements, [])), window.expiry_delay(clients), window.longest_pause(clients.events)]

    effects = count_effects()
    if not effects:
        raise RuntimeError(f"the fault had no effect: no {fault.evidence}")
    status = bed.status(bed.clients[bed.healthy_members[-1]])
    details = [f"{fault.evidence}: {effects}",
               "member is running" if bed.process.poll() is None else f"member exited with {bed.process.returncode}",
               f"term at the end: {status.get('raftTerm')}",
               f"no write, by member: {' and '.join(window.longest_pause(times) for times in clients.acknowledgements)}",
               f"watch ended: {clients.watch_endings[0][:70]}" if clients.watch_endings else "watch stayed"]
    bed.process.kill()  # The healthy members are a majority, so they must have every acknowledged write without it.
    print(f"  {run}: {' | '.join(cells)} ({'; '.join(details)}; {clients.verify()} writes verified)", file=sys.stderr, flush=True)
    return cells


def measure(run: Run) -> list[str] | None:
    """Performs one run. It needs a process of its own."""
    os.setpgrp()  # Ctrl-C reaches only the main process, which then sends one SIGTERM.
    with contextlib.ExitStack() as cleanup:
        bed = Testbed(run.command, cleanup)
        try:
            cells = observe(run, bed)
        except Exception as error:
            for member in range(3):
                print(f"---- the end of n{member + 1}'s log", *bed.log(member).splitlines()[-15:], sep="\n", file=sys.stderr)
            raise RuntimeError(f"{run}, n{bed.faulty + 1} is faulty: {error}") from error
    return cells


def measure_table(arguments: argparse.Namespace) -> list[str]:
    """Prints each line of the table as soon as it is measured, and returns all lines."""
    chosen = [arguments.server] if arguments.server else SERVERS
    names = ["Quorate" if server == "quorate" else servers.etcd_name() for server in chosen]
    titles = ["Fault", "Member", *(f"{column}: {name}" for column in COLUMNS for name in names)]
    lines = ["| " + " | ".join(titles) + " |", "|---" * len(titles) + "|"]
    print(*lines, sep="\n", flush=True)
    rows = [(fault, role) for fault in arguments.faults or FAULTS for role in FAULTS[fault].roles if arguments.role in (None, role)]
    runs = [Run(fault, role, server, arguments.protocol, arguments.seconds) for fault, role in rows for server in chosen]
    with multiprocessing.get_context("fork").Pool(arguments.jobs, maxtasksperchild=1) as pool:
        pending = {run: pool.apply_async(measure, (run,)) for run in runs}

        def cells_of(run: Run) -> list[str]:
            for _ in range(3):
                if cells := pending[run].get(RUN_SECONDS_MAX + len(runs) * run.seconds):
                    return cells
                print(f"  {run}: the leader changed before the fault", file=sys.stderr)
                pending[run] = pool.apply_async(measure, (run,))
            sys.exit(f"{run}: the machine is too busy for a stable leader")

        for fault, role in rows:
            by_server = [cells_of(run) for run in runs if (run.fault, run.role) == (fault, role)]
            lines.append("| " + " | ".join([FAULTS[fault].title, role, *itertools.chain(*zip(*by_server))]) + " |")
            print(lines[-1], flush=True)
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("faults", nargs="*", metavar="FAULT", help=f"inject only these faults: {', '.join(FAULTS)}")
    parser.add_argument("--role", choices=ROLES, help="inject faults only into the member with this role")
    parser.add_argument("--server", choices=SERVERS, help="measure only this server")
    parser.add_argument("--protocol", choices=("raft", "paxos", "zab"), default="raft", help="run Quorate with this protocol (default: raft)")
    parser.add_argument("--seconds", type=float, default=12, help="observe each fault for this long (default: 12)")
    parser.add_argument("--jobs", type=int, default=2, help="run this many clusters at a time (default: 2)")
    parser.add_argument("--write", action="store_true", help=f"put the table into {PAGE.relative_to(servers.ROOT)}")
    arguments = parser.parse_args()
    if unknown := set(arguments.faults) - set(FAULTS):
        parser.error(f"unknown fault {min(unknown)}; choose from {', '.join(FAULTS)}")
    if arguments.write and (arguments.faults or arguments.role or arguments.server):
        parser.error("--write needs all faults, roles and servers")
    if os.geteuid() != 0:
        parser.error("run it as root: it mounts file systems and creates network namespaces")
    servers.QUORATE = servers.QUORATE.resolve()  # The members run in another directory.
    program = "" if arguments.server == "etcd" else f" at commit {servers.commit()}"
    heading = (f"Measured {datetime.date.today()}{program} with `bench/failures.py --protocol {arguments.protocol} "
               f"--seconds {arguments.seconds:g} --jobs {arguments.jobs}`. {servers.machine()}.")
    os.environ["no_proxy"] = "*"
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # The exit runs each cleanup, also in the processes of the pool.
    print(heading, end="\n\n")
    lines = measure_table(arguments)
    if arguments.write:
        servers.PAGE = PAGE
        servers.write_section("<!-- failures: written by bench/failures.py -->", "<!-- end of failures -->", "\n".join([heading, "", *lines]))


if __name__ == "__main__":
    main()
