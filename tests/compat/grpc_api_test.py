#!/usr/bin/env python3
"""What etcdctl cannot say: grpc_api (gRPC C++'s client) against Quorate on 1 and 3 nodes and against the real etcd; equal transcripts.

Usage: grpc_api_test.py --binary build/release/tests/compat/grpc_api [--protocol raft] [--show] [case...]
"""
import argparse
import os
import re
import subprocess
import sys

from harness.cluster import ROOT
from harness.etcd.targets import difference, run_on_transcripts, targets

# Where Quorate answers as a newer etcd than Debian's 3.4, or deliberately else: there 3 nodes are compared with 1, and `says` must be in the answer.
DIFFERENCES = {}  # case: (reason, [says...])


def transcript(binary, target):
    """{case: its part of the output}"""
    target.start()
    done = subprocess.run([binary, target.cluster.endpoints], capture_output=True, text=True, errors="backslashreplace", timeout=600)
    if done.returncode != 0:
        raise AssertionError(f"grpc_api exited with {done.returncode}: {done.stdout[:20000]} {done.stderr[-2000:]}")
    parts = done.stdout.split("== ")[1:]
    return {part.split("\n", 1)[0]: part.split("\n", 1)[1] for part in parts}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", default=str(ROOT / "build/release/tests/compat/grpc_api"))
    parser.add_argument("--protocol", default=os.environ.get("QUORATE_PROTOCOL", "raft"))
    parser.add_argument("--show", action="store_true", help="print etcd's transcript")
    arguments, sys.argv[1:] = parser.parse_known_args()
    every = targets(arguments.protocol)
    etcd, one, three = (every[name] for name in ("etcd", "quorate 1", "quorate 3"))

    def check(case, said):
        if arguments.show:
            print(f"== {case}\n{said[etcd][case]}")
        wrong = []
        if case in DIFFERENCES:
            reason, says = DIFFERENCES[case]
            wrong += [f"no longer said: {line}" for line in says if line not in said[one][case]]
            wrong += [f"etcd says it too now: {line}" for line in says if line in said[etcd][case]]
        else:
            wrong.append(difference((etcd.name, said[etcd][case]), (one.name, said[one].get(case, ""))))
        wrong.append(difference((one.name, said[one].get(case, "")), (three.name, said[three].get(case, ""))))
        assert not any(wrong), "\n".join(wrong)

    table = (ROOT / "tests/compat/grpc_api.cc").read_text().partition("kCases")[2]
    names = re.findall(r'\{"(\w+)", \w+\}', table)
    run_on_transcripts([etcd, one, three], names, lambda target: transcript(arguments.binary, target), check)


if __name__ == "__main__":
    main()
