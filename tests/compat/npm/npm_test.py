#!/usr/bin/env python3
"""The etcd3 client of the npm registry, unchanged, against Quorate on 1 and 3 nodes and the real etcd: equal transcripts.

The client is installed once, as package-lock.json has it, into build/compat-npm. Skipped (77) where there is no node or no registry.
Usage: npm_test.py [--show] [case...]
"""
import argparse
import os
import pathlib
import re
import subprocess
import sys

from harness.etcd.targets import difference, run_on_transcripts, targets
from harness.npm import INSTALLED, install
from harness.suite import named_cases

HERE = pathlib.Path(__file__).resolve().parent
RUN_SECONDS = 300


def transcript(target, cases):
    """{case: its part of the output}"""
    target.start()
    done = subprocess.run(["node", str(HERE / "client.js"), target.cluster.endpoints, *cases], capture_output=True, text=True,
                          timeout=RUN_SECONDS, env={**os.environ, "NODE_PATH": str(INSTALLED / "node_modules")})
    if done.returncode != 0:
        raise AssertionError(f"node exited with {done.returncode}: {done.stdout[-3000:]} {done.stderr[-3000:]}")
    parts = done.stdout.split("== ")[1:]
    return {part.split("\n", 1)[0]: part.split("\n", 1)[1] for part in parts}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--show", action="store_true", help="print etcd's transcript")
    arguments, sys.argv[1:] = parser.parse_known_args()
    if not install():
        print("the etcd3 client cannot be installed")
        sys.exit(77)
    every = targets(os.environ.get("QUORATE_PROTOCOL", "raft"))
    used = [every["etcd"], every["quorate 1"], every["quorate 3"]]

    def check(case, said):
        expected = said[used[0]][case]
        if arguments.show:
            print(f"== {case}\n{expected}")
        wrong = [difference((used[0].name, expected), (tested.name, said[tested].get(case, ""))) for tested in used[1:]]
        if "the case fails:" in expected:
            wrong.append(f"it fails on etcd: {expected}")
        assert not any(wrong), "\n".join(wrong)

    names = re.findall(r"^  async (\w+)\(client\)", (HERE / "client.js").read_text(), re.MULTILINE)
    chosen = named_cases()
    run_on_transcripts(used, names, lambda target: transcript(target, chosen), check)


if __name__ == "__main__":
    main()
