#!/usr/bin/env python3
"""Measures `quorate history` and `quorate undo` for a deleted prefix, and what the change journal adds to a put.

    bench/undo.py [--no-write]
    bench/undo.py --instructions PROGRAM

PROGRAM is a build without the journal, to compare with. The instructions need valgrind.
"""
import argparse
import base64
import datetime
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

sys.dont_write_bytecode = True
from floods import call, connect, instructions_per_request, quorate  # noqa: E402
from harness.bench import servers  # noqa: E402

SIZES, KEYS_PER_TRANSACTION, RUNS = (10_000, 100_000), 125, 3


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def timed(cluster: Any, *words: str, expect: str) -> tuple[float, float]:
    """Returns the seconds and the peak MiB of a command."""
    start, peak_kib = time.monotonic(), 0
    with tempfile.TemporaryFile("w+") as output:
        with subprocess.Popen([servers.QUORATE, *words, "--endpoints", cluster.clients[0]], stdout=output) as process:
            while process.poll() is None:
                status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
                peak_kib = int(status.split("VmHWM:")[1].split()[0]) if "VmHWM:" in status else peak_kib
                time.sleep(0.002)
        seconds = time.monotonic() - start
        output.seek(0)
        assert process.returncode == 0 and expect in output.read(), words
    return seconds, peak_kib / 1024


def measure(keys: int, level: str) -> list[float]:
    def command(cluster: Any, i: int) -> list[str]:
        return [*servers.quorate_command(cluster, i), "--journal", level]

    puts = [{"request_put": {"key": encode(f"/app/{number:07}"), "value": encode("v" * 128)}} for number in range(keys)]
    with tempfile.TemporaryDirectory() as directory, servers.Cluster("undo", 3, pathlib.Path(directory, "data"), command) as cluster:
        with connect(cluster.clients[0]) as connection:
            start = time.monotonic()
            for at in range(0, keys, KEYS_PER_TRANSACTION):
                assert call(connection, "default", "kv/txn", {"success": puts[at:at + KEYS_PER_TRANSACTION]})["succeeded"]
            writing = time.monotonic() - start
        time.sleep(1)
        moment = str(int(time.time()))
        for words in ("put /other 1", "del /app/ --prefix", "put /other 2"):
            quorate(cluster, words)
        history, history_mib = timed(cluster, "history", "/app/", "--prefix", expect=f"({keys} keys)")
        undo, undo_mib = timed(cluster, "undo", "/app/", "--prefix", "--to", moment, "--yes", expect=f"Wrote {keys} of")
        return [writing, history, undo, (history + undo) / writing, max(history_mib, undo_mib)]


def undo_lines() -> Iterator[str]:
    yield (f"{datetime.date.today()}: three nodes and the client on two cores, with the median of {RUNS} runs. One client writes values of 128 "
           f"bytes in transactions of {KEYS_PER_TRANSACTION}, through the JSON gateway. One request then deletes them all.\n")
    yield "| Keys | Journal | Writing, s | `history`, s | `undo`, s | Both, divided by writing | The commands' peak MiB |"
    yield "|--:|---|--:|--:|--:|--:|--:|"
    for level in ("deletions", "all"):
        for keys in SIZES:
            medians = map(statistics.median, zip(*(measure(keys, level) for _ in range(RUNS))))
            yield f"| {keys:,} | {level} | " + "{:.2f} | {:.2f} | {:.2f} | {:.1f} | {:.0f} |".format(*medians)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--instructions", type=pathlib.Path, metavar="PROGRAM")
    parser.add_argument("--no-write", action="store_true")
    arguments = parser.parse_args()
    if not arguments.instructions:
        servers.publish("bench/undo.py", "undo", undo_lines(), not arguments.no_write)
        return
    before = instructions_per_request(str(arguments.instructions.resolve()), "put")
    print(f"without the journal: {before:,.0f}")
    for level in ("deletions", "all"):
        count = instructions_per_request(str(servers.QUORATE), "put", "--journal", level)
        print(f"{level}: {count:,.0f} ({count / before - 1:+.1%})")


if __name__ == "__main__":
    main()
