#!/usr/bin/env python3
"""Compares the CPU time of the Go and Python libraries with that of etcd's clients, and writes the table in docs/dev/measurements.md.

    bench/libraries.py [--no-write]

All four clients use the same node of Quorate. `tools/install-packages etcd-libraries` installs etcd's clients.
"""
import argparse
import datetime
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator

sys.dont_write_bytecode = True
from harness.bench import servers  # noqa: E402

ROUNDS = 5
# Each case has its row's label, and the number of operations or items in a round.
CASES = {"get-small": ("get, 100 bytes", 3000), "put-small": ("put, 100 bytes", 2000), "get-large": ("get, 1 MB", 50),
         "list-large": ("list of 10,000 keys, for each key", 100_000), "watch-events": ("watch, for each event", 20_000)}


def build_go_program(directory: pathlib.Path) -> list[str]:
    """Debian ships Go libraries as a GOPATH."""
    library = directory / "gopath/src/quorate.example/quorate"
    library.parent.mkdir(parents=True)
    library.symlink_to(servers.ROOT / "clients/go")
    variables = {**os.environ, "GO111MODULE": "off", "GOPATH": f"{directory}/gopath:/usr/share/gocode",
                 "GOCACHE": str(servers.ROOT / "build/go-cache")}
    subprocess.run(["go", "build", "-o", directory / "libraries_go", "."], cwd=servers.ROOT / "bench/libraries_go", env=variables, check=True)
    return [str(directory / "libraries_go")]


def format_microseconds(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.2f}"


def compare(program: list[str], endpoint: str, case: str, count: int) -> str:
    """Returns the cells of one language."""
    def measure(library: str) -> float:
        return float(subprocess.check_output([*program, library, endpoint, case, str(count)]))
    rounds = [(measure("quorate"), measure("etcd")) for _ in range(ROUNDS)]
    ours, theirs = (statistics.median(one[column] for one in rounds) for column in (0, 1))
    return f"{format_microseconds(ours)} | {format_microseconds(theirs)} | **{ours / theirs:.2f}**"


def table(directory: pathlib.Path) -> Iterator[str]:
    programs = [build_go_program(directory), ["/usr/bin/python3", "-B", str(servers.ROOT / "bench/libraries_python.py")]]
    yield f"Measured {datetime.date.today()} at commit {servers.commit()} with `bench/libraries.py`: medians of {ROUNDS} rounds. {servers.machine()}."
    yield ""
    yield "| microseconds of CPU time | Go | etcd's Go client | ratio | Python | python3-etcd3 | ratio |"
    yield "|---" * 7 + "|"
    with servers.Cluster("Quorate", 1, directory / "node", servers.quorate_command) as cluster:
        for case, (label, count) in CASES.items():
            yield f"| {label} | " + " | ".join(compare(program, cluster.clients[0], case, count) for program in programs) + " |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--no-write", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bench-", dir=servers.ROOT / "build") as folder:
        servers.publish("bench/libraries.py", "library CPU time", table(pathlib.Path(folder)), not options.no_write)


if __name__ == "__main__":
    main()
