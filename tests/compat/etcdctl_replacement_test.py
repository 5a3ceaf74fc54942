#!/usr/bin/env python3
"""Compares the quorate binary, invoked as etcdctl or etcdutl, with the real etcdctl.

Both programs run the same commands, each against its own Quorate cluster. The cases come from etcdctl_test.py and client_cases.py. Standard
output, standard error and exit status must be equal, except for the differences in MASKS and comparable().

Usage: etcdctl_replacement_test.py [--all] [--nodes N] [--show] [case...]
"""
import argparse
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import types

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, Cluster, free_ports, wait_for
from harness.etcd.peer import EtcdCluster
from harness.etcd.targets import QUICK_PASSWORDS, Target, difference, run_on_targets, side_by_side, start_stopped
from harness.suite import named_cases
import auth_cases
import client_cases
import kv_cases
import live_cases
from console import ENVIRONMENT, Console

MASKS = [
    (r'^\{"level":.*\n', "", "log lines of the Go client"),
    (r"^\S+ \S+ [WC] \| .*\n", "", "older log lines of the Go client"),
    (r"^API version: 3\.\d+$", "API version: 3", "which etcd it says it is"),
    (r"^NAME:\n\t(\S+)[\s\S]*?-w, --write-out[^\n]*\n\n?", r"(usage of \1)\n",
     "its explanations are Quorate's own: see help_has_every_command_and_flag_of_the_real_etcdctl"),
    (r'"key":"bS[89][^"]*"', '"key":"OF A LOCK"', "m/ and the lease's id, in base64"),
    (r"Usage:\n +(get|put|del) [\s\S]*?\n\n(?=Error)", "", "what cobra says of a line of a transaction"),
]
# QUICK runs by default. --all adds the other cases of etcdctl_test.py, except those in LEFT_OUT. These test the server, are slow, or hit a
# bug in the real etcdctl, which truncates single-quoted words.
QUICK = client_cases.CASES + [kv_cases.put_and_get, live_cases.leases, auth_cases.roles, live_cases.members, live_cases.endpoint_reports]
LEFT_OUT = {"many_keys", "big_values", "get_sorted_with_equal_values", "txn_size_limit", "watch_a_long_history", "passwords_of_any_length",
            "txn_every_compare", "txn_operations"}


class MaskingConsole(Console):
    """A Console that runs the given program and applies MASKS to the output of each command."""

    def __init__(self, target, program, nowhere):
        super().__init__(target, is_etcd=False)
        self.program, self.nowhere = program, types.SimpleNamespace(etcd=nowhere)

    def member(self, on=None):
        return self.nowhere if on == "nowhere" else super().member(on)

    def record(self, title, out, err, status, report=False):
        for pattern, replacement, _ in MASKS:
            out, err = (re.sub(pattern, replacement, text, flags=re.MULTILINE) for text in (out, err))
        super().record(title, out, err, status, report)


def comparable(real, ours):
    """Returns both transcripts as strings, without the known differences.

    Commands that crash the real etcdctl are dropped. So are two differences between etcdctl 3.4 and 3.5: version 3.5 prints healthy
    endpoints on standard output, and applies --hex to the member list.
    """
    assert len(real) == len(ours), (len(real), len(ours))
    real = [re.sub(r"^stderr: (?=.* is healthy)", "", one, flags=re.MULTILINE) for one in real]
    kept = [(a, b) for a, b in zip(real, ours) if "(the client panics here)" not in a and not a.startswith("$ member list --hex -w json")]
    return "".join(a for a, _ in kept), "".join(b for _, b in kept)


def names_in(folder):
    for name in ("etcdctl", "etcdutl"):
        os.symlink(QUORATE, folder / name)
    return str(folder / "etcdctl"), str(folder / "etcdutl")


def run(*words, **environment):
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env={**ENVIRONMENT, **environment})
    return done.returncode, done.stdout, done.stderr


def help_has_every_command_and_flag_of_the_real_etcdctl(program, utility, target):
    """The help of each command has the real etcdctl's usage line, and all of its subcommands and flags, with the same defaults."""
    def flags(text):
        return set(re.findall(r"^ +(?:-\w, )?(--[\w-]+\S*)", text, flags=re.MULTILINE))

    def commands(text):
        return {line.split("\t")[1] for line in text.partition("COMMANDS:\n")[2].partition("\n\n")[0].splitlines()}

    for name in ("", "check perf", "compaction", "defrag", "del", "elect", "endpoint", "endpoint hashkv", "get", "lease keep-alive",
                 "lease timetolive", "lock", "make-mirror", "member add", "member update", "put", "role grant-permission",
                 "role revoke-permission", "snapshot restore", "txn", "user add", "user get", "user passwd", "watch"):
        real, ours = (run(tool, *name.split(), "--help") for tool in (ETCDCTL, program))
        assert real[0] == ours[0] == 0, name
        assert re.search(r"USAGE:\n.*\n", real[1])[0] == re.search(r"USAGE:\n.*\n", ours[1])[0], (name, ours)
        assert flags(real[1]) <= flags(ours[1]), (name, flags(real[1]) - flags(ours[1]))
        assert commands(real[1]) <= commands(ours[1]), (name, commands(real[1]) - commands(ours[1]))


def etcdctl_environment_variables_act_as_flags(program, utility, target):
    endpoint = target.cluster.members[0].etcd
    assert run(program, "put", "a", "b", ETCDCTL_ENDPOINTS=endpoint) == (0, "OK\n", "")
    got = run(program, "get", "a", ETCDCTL_ENDPOINTS="http://" + endpoint, ETCDCTL_WRITE_OUT="fields", ETCDCTL_HEX="x")
    assert got[1].startswith('"ClusterID" : '), got
    both = run(program, "--endpoints", endpoint, "get", "a", ETCDCTL_ENDPOINTS=endpoint)
    assert both[0] == 1 and "conflicting environment variable" in both[2] and "ETCDCTL_ENDPOINTS" in both[2], both
    assert run(program, "get", "a", ETCDCTL_API="2")[0] == 1 and "ETCDCTL_API" in run(program, "get", "a", ETCDCTL_API="2")[2]
    assert run(program, "get", "a", ETCDCTL_API="4") == (1, "", "unsupported API version: 4\n")
    refused = run(program, "--discovery-srv", "example.com", "get", "a")
    assert refused[0] == 4 and "--endpoints" in refused[2], refused


def snapshots_are_interchangeable_with_the_real_etcdctl(program, utility, target):
    """Both programs report the same status for a snapshot that either one saved, and both restore it. Quorate starts from the result."""
    endpoint = target.cluster.members[0].etcd
    run(program, "--endpoints", endpoint, "put", "kept", "yes")
    folder = pathlib.Path(tempfile.mkdtemp(dir=target.cluster.directory))
    for number, saver in enumerate((program, ETCDCTL)):
        file = str(folder / f"{number}.db")
        saved = run(saver, "--endpoints", endpoint, "snapshot", "save", file)
        assert saved[:2] == (0, f"Snapshot saved at {file}\n"), saved
        for form in ("simple", "json", "fields", "table"):
            outputs = [run(tool, "snapshot", "status", file, "-w", form)[:2] for tool in (ETCDCTL, program, utility)]
            assert outputs[0][0] == 0 and outputs[0] == outputs[1] == outputs[2], outputs
    data, other = folder / "restored", folder / "etcds"
    peer, client = free_ports(2)
    cluster = ("--name", "r1", "--initial-cluster", f"r1=http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
               "--initial-cluster-token", "again", "--skip-hash-check")
    too_high = run(utility, "snapshot", "restore", file, "--data-dir", str(data), *cluster, "--mark-compacted", "--bump-revision", str(7 << 60))
    assert too_high[0] == 1 and "out of range" in too_high[2], too_high
    restored = run(utility, "snapshot", "restore", file, "--data-dir", str(data), *cluster)
    assert restored == (0, "", ""), restored
    again = run(program, "snapshot", "restore", file, "--data-dir", str(data), *cluster)
    assert again[0] == 1 and "not empty" in again[2], again
    assert run(ETCDCTL, "snapshot", "restore", str(folder / "0.db"), "--data-dir", str(other), *cluster)[0] == 0
    assert run(utility, "defrag", "--data-dir", str(data))[0] == 0
    assert run(utility, "defrag", "--data-dir", str(other))[0] == 1
    assert run(utility, "backup", "--data-dir", str(data))[0] == 4
    assert run(utility, "snapshot", "restore", file)[2].startswith('Error: required flag(s) "data-dir" not set\nUsage:\n')
    server = subprocess.Popen([QUORATE, "serve", "--name", "r1", "--data-dir", str(data), "--listen-etcd", f"127.0.0.1:{client}",
                               "--listen-peer", f"127.0.0.1:{peer}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        wait_for("the restored member", lambda: run(program, "--endpoints", f"127.0.0.1:{client}", "get", "kept")[1] == "kept\nyes\n")
    finally:
        server.kill()
        server.wait()


def flags_of_etcdctl_3_6_take_effect(program, utility, target):
    def etcdctl(*words, at=target.cluster.members[0].etcd):
        return run(program, "--endpoints", at, *words)

    def keys(*flags, **where):
        return etcdctl("get", "k", "--prefix", "--keys-only", *flags, **where)[1].split()

    for key in ("k1", "k2", "k3", "k1"):  # These are the revisions 2 to 5.
        assert etcdctl("put", key, "v" * 100)[0] == 0
    assert (keys("--min-mod-rev=4"), keys("--max-mod-rev=4")) == (["k1", "k3"], ["k2", "k3"])
    assert (keys("--min-create-rev=3"), keys("--max-create-rev=3")) == (["k2", "k3"], ["k1", "k2"])
    assert keys("--min-mod-rev=-1", "--max-create-rev=0") == ["k1", "k2", "k3"]
    assert etcdctl("get", "k", "--min-mod-rev=4", "--max-mod-rev=3") == (4, "", "Error: getMinModRev(=4) > getMaxModRev(=3)\n")
    for words, message in ((("put", "big", "v" * 100, "--max-request-bytes=100"), "trying to send message larger than max (107 vs. 100)"),
                           (("get", "k1", "--max-recv-bytes=100"), "received message larger than max")):
        refused = etcdctl(*words)
        assert refused[0] == 1 and message in refused[2], refused
    assert etcdctl("get", "big", "--max-request-bytes=100", "--max-recv-bytes=100") == (0, "", "")
    assert etcdctl("get", "big", "--max-request-bytes=101", "--max-recv-bytes=100")[0] == 2

    with Cluster(3, flags=["--max-txn-ops", "1"]) as other:
        first, *rest = other.members
        for flags, expected in ((["--rev=4"], ["k1", "k3"]), (["--max-txn-ops=1"], ["k1", "k2", "k3"])):
            with subprocess.Popen([program, "--endpoints", target.cluster.members[0].etcd, "make-mirror", first.etcd, *flags]) as mirror:
                try:
                    wait_for("the mirrored keys", lambda: keys(at=first.etcd) == expected)
                finally:
                    mirror.kill()
        for member in rest:
            member.kill()
        assert len(etcdctl("member", "list", "--consistency=s", at=first.etcd)[1].splitlines()) == 3
        assert etcdctl("member", "list", "--consistency=l", "--command-timeout=200ms", at=first.etcd)[0] == 1
    assert etcdctl("member", "list", "--consistency=x")[0] == 4


def etcdutl_hashkv_of_a_snapshot_is_the_hash_that_etcd_reports(program, utility, target):
    with EtcdCluster(1) as etcd:
        file = str(etcd.directory / "etcd.db")

        def compare_at(*revisions):
            etcd.etcdctl("snapshot", "save", file)
            for revision in revisions:
                real = json.loads(etcd.etcdctl("endpoint", "hashkv", f"--rev={revision}", "-w", "json").stdout)[0]["HashKV"]
                ours = json.loads(run(utility, "hashkv", file, f"--rev={revision}", "-w", "json")[1])
                assert ours == {"hash": real["hash"], "hashRevision": revision or real["header"]["revision"],
                                "compactRevision": real["compact_revision"]}, (revision, ours, real)
            return ours["hash"]

        compare_at(0)
        for line in ("put a 1", "put b 1", "put c 1", "put a 2", "del c", "put b 2", "del a", "put c 2"):  # The revisions 2 to 9.
            etcd.etcdctl(*line.split())
        compare_at(3, 6, 0)
        for compacted in (5, 6):  # The second is a deletion.
            etcd.etcdctl("compaction", "--physical", str(compacted))
            newest = compare_at(7, 8, 0)
        assert run(utility, "hashkv", file) == (0, f"{newest}, 9, 6\n", "")
        assert run(utility, "hashkv", file, "-w", "fields")[1] == f'"Hash" : {newest}\n"Hash revision" : 9\n"Compact revision" : 6\n'
        assert "| HASH REVISION | COMPACT REVISION |" in run(utility, "hashkv", file, "-w", "table")[1]
        for words, message in (([file, "--rev=5"], "has been compacted"), ([file, "--rev=10"], "is a future revision"), ([], "accepts 1 arg"),
                               ([file + "x"], "no such file"), ([__file__], "does not have etcd's format")):
            refused = run(utility, "hashkv", *words)
            assert refused[:2] == (1, "") and message in refused[2], refused


OWN = [help_has_every_command_and_flag_of_the_real_etcdctl, etcdctl_environment_variables_act_as_flags,
       snapshots_are_interchangeable_with_the_real_etcdctl, flags_of_etcdctl_3_6_take_effect,
       etcdutl_hashkv_of_a_snapshot_is_the_hash_that_etcd_reports]


def compare(case, tools, show):
    """Runs `case` on both targets, and compares the transcripts and final revisions. `tools` maps each target to its program."""
    def run_case(target):
        console = MaskingConsole(target.cluster, tools[target], f"127.0.0.1:{free_ports(1)[0]}")
        try:
            case(console)
        finally:
            console.close()
        console.program = ETCDCTL
        return console.transcript, console.clean()

    results = side_by_side(run_case, list(tools))
    real, ours = (results[target] for target in tools)
    texts = comparable(real[0], ours[0])
    if show:
        print(texts[0])
    wrong = difference(("etcdctl", texts[0]), ("Quorate's", texts[1]))
    assert not wrong, wrong
    assert real[1] == ours[1], f"revisions differ: {real[1]}, {ours[1]}"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--all", action="store_true", help="every case")
    parser.add_argument("--show", action="store_true", help="print the real one's transcript of each case")
    arguments, sys.argv[1:] = parser.parse_known_args()
    protocol = os.environ.get("QUORATE_PROTOCOL", "raft")
    targets = [Target(name, lambda: Cluster(arguments.nodes, protocol, flags=QUICK_PASSWORDS), False) for name in ("etcdctl", "Quorate's")]
    cases = OWN + QUICK
    if arguments.all or named_cases():
        more = kv_cases.CASES + live_cases.CASES + auth_cases.CASES + (live_cases.CLUSTER_CASES if arguments.nodes > 1 else [])
        cases += [case for case in more if case not in QUICK and case.__name__ not in LEFT_OUT]

    def check(case):
        start_stopped(targets)
        with tempfile.TemporaryDirectory() as folder:
            program, utility = names_in(pathlib.Path(folder))
            if case in OWN:
                case(program, utility, targets[0])
                targets[0].stop()  # Both clusters restart empty, so that their revisions are equal again.
                targets[1].stop()
            else:
                compare(case, dict(zip(targets, (ETCDCTL, program))), arguments.show)

    run_on_targets(targets, cases, check)


if __name__ == "__main__":
    main()
