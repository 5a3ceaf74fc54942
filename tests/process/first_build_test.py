#!/usr/bin/env python3
"""Tests the program as `make run` builds it: without the simulator and the extras.

Usage: first_build_test.py [case...]
"""
import pathlib
import re
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, run

PROGRAM = pathlib.Path(QUORATE).parent / "src/cli/quorate_without_extras"
ADVICE = "Run `make build`"


def execute(*words):
    return subprocess.run([PROGRAM, *words], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def it_serves_and_has_every_command_of_the_first_pages():
    with Cluster(1, start=False) as cluster:
        member, = cluster.members
        member.binary = PROGRAM
        member.start()
        cluster.wait_healthy()
        assert execute("put", "greeting", "hello", "--endpoints", member.etcd).returncode == 0
        assert execute("get", "greeting", "--endpoints", member.etcd).stdout == "greeting\nhello\n"
    text = "".join((ROOT / page).read_text() for page in ("README.md", "docs/guide/tutorial.md", "docs/guide/concepts.md"))
    commands = set(re.findall(r"(?:^|[`/]|\$ )quorate ([a-z]+)", text, re.MULTILINE))
    assert {"demo", "znode", "doctor"} <= commands, commands
    for command in commands | {"local"}:
        done = execute(command, "--help")
        assert done.returncode == 0 and ADVICE not in done.stdout + done.stderr, (command, done)


def a_missing_command_fails_and_says_how_to_get_it():
    for words in ("sim --seeds 1..3", "bench put --conns 1", "bench --help", "import etcd 127.0.0.1:1 --once", "import", "make-mirror 127.0.0.1:1",
                  "kubernetes serve", "agent --node a", "zookeeper configure", "etcd", "etcdctl get a", "etcdutl version", "consul members"):
        done = execute(*words.split())
        assert (done.returncode, done.stdout) == (2, "") and ADVICE in done.stderr, (words, done)


if __name__ == "__main__":
    run([it_serves_and_has_every_command_of_the_first_pages, a_missing_command_fails_and_says_how_to_get_it])
