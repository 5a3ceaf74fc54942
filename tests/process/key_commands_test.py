#!/usr/bin/env python3
"""Tests the commands that `quorate` shares with its replacement for etcdctl, and `increment`, where the real etcdctl is no reference.

tests/compat/cli_test.py and etcdctl_replacement_test.py compare the rest with the real etcdctl.
"""
import concurrent.futures
import contextlib
import json
import os
import re
import shlex
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster
from harness.suite import run

PROGRAMS = {"quorate": [QUORATE], "etcdctl": [QUORATE, "etcdctl"]}
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("ETCD")}
cluster = None


@contextlib.contextmanager
def one_member():
    global cluster
    with Cluster(1) as cluster:
        cluster.wait_for_locks()
        yield


def command_of(line, program):
    return [*PROGRAMS[program], "--endpoints", cluster.endpoints, *shlex.split(line)]


def attempt(line, program="quorate", stdin=""):
    return subprocess.run(command_of(line, program), input=stdin, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env=ENVIRONMENT)


def output(line, program="quorate", stdin=""):
    done = attempt(line, program, stdin)
    assert done.returncode == 0, (line, done)
    return done.stdout


@contextlib.contextmanager
def started(line, program="quorate"):
    with subprocess.Popen(command_of(line, program), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          env=ENVIRONMENT) as process:
        try:
            yield process
        finally:
            process.kill()


def revision():
    return json.loads(output("get absent --json"))["revision"]


# Each row has a command line, its input, and a pattern for all of its output. The keys k1, k2, k3 and again k1 were written at the
# revisions {0} to {3}.
CAPABILITIES = [
    ("get k --prefix --print-value-only --min-mod-rev {2}", "", "d\nc\n"),
    ("get k --prefix --print-value-only --max-mod-rev {2}", "", "b\nc\n"),
    ("get k --prefix --print-value-only --min-create-rev {1}", "", "b\nc\n"),
    ("get k --prefix --print-value-only --max-create-rev {1}", "", "d\nb\n"),
    ("get k2 --serializable", "", "k2\nb\n"),
    ("get k2 --max-staleness 1m", "", "k2\nb\n"),
    ("del x y --range", "", "0\n"),
    ("put short lived --ttl 1h", "", "OK\n"),
    ("get short -w json", "", r'.*"lease":\d+.*\n'),
    ("txn", '# A comment.\n\nput text "caf\\u00e9 \\101"\nget text\n\n\n', "SUCCESS\n\nOK\n\ntext\ncafé A\n"),
    ("txn", 'value("text") = "caf\\u00e9 A"\n\nget k --prefix --min-mod-rev {3}\n\n\n', "SUCCESS\n\nk1\nd\n"),
    ("watch k3 --from-key --rev {0} --count 2", "", "PUT\nk3\nc\nPUT\nshort\nlived\n"),
    ("watch k --prefix --rev {0} --count 1 --progress-notify -w json", "", r'[^\n]*"Events":\[\{"kv":\{[^{}]*\}\}\].*\n'),
    ("lease grant 600 --id 7b", "", r"lease 000000000000007b granted with TTL\(600s\)\n"),
    ("lease revoke 7b", "", "lease 000000000000007b revoked\n"),
    ("endpoint health --wait 1m", "", r"127.0.0.1:\d+ is healthy: .*\n"),
    ("del '' --prefix --allow-empty", "", r"\d+\n"),
]


def both_programs_have_each_capability():
    for program in PROGRAMS:
        revisions = [json.loads(output(f"put {pair} --json"))["revision"] for pair in ("k1 a", "k2 b", "k3 c", "k1 d")]
        for line, stdin, pattern in CAPABILITIES:
            printed = output(line.format(*revisions), program, stdin.format(*revisions))
            assert re.fullmatch(pattern, printed), (program, line, printed)

        with started("watch -i", program) as watch:
            watch.stdin.write("watch k\nprogress\n")
            watch.stdin.flush()
            assert watch.stdout.readline() == f"progress notify: {revision()}\n", program


def invalid_input_has_the_exit_status_of_each_program():
    rows = [("get k --sort-by x", "", 4), ("get k --min-mod-rev 2 --max-mod-rev 1", "", 4), ("get k --max-staleness 1s --consistency l", "", 128),
            ("put k v --ttl 0", "", 128), ("put k v --ttl 5s --lease 7b", "", 128), ("put k v --ttl 5s --ignore-lease", "", 128),
            ("put k v --lease ''", "", 128), ("txn", '\nput k "\\q"\n\n\n', 3), ("watch a b --from-key", "", 128), ("lease grant 5 --id x", "", 128),
            ("role grant-permission r nothing k", "", 128), ("endpoint health --wait 1s --cluster", "", 128),
            ("endpoint hashkv -w protobuf", "", 4), ("compaction x", "", 1)]
    before = revision(), output("lease list")
    for line, stdin, status_of_etcdctl in rows:
        for program, status, prefix in (("quorate", 2, "quorate "), ("etcdctl", status_of_etcdctl, "Error: ")):
            done = attempt(line, program, stdin)
            assert (done.returncode, done.stdout) == (status, "") and done.stderr.startswith(prefix), done
    assert (revision(), output("lease list")) == before


def increment_prints_the_new_value_and_loses_no_update():
    for line, printed in (("increment n", "1"), ("kv increment n --by 010", "11"), ("increment n --by -11", "0"), ("increment n --by=-2", "-2")):
        assert output(line) == printed + "\n", line
    assert json.loads(output("increment n --by 2 --json")) == {"value": 0, "revision": revision()}

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        values = list(pool.map(lambda _: int(output("increment n")), range(12)))
    assert sorted(values) == list(range(1, 13))

    output("put word ten")
    for line, status in (("increment word", 1), (f"increment n --by {2 ** 63 - 1}", 1), (f"increment n --by {2 ** 63}", 2),
                         ("increment n --by 1.5", 2), ("increment n --by ''", 2), ("increment ''", 2)):
        done = attempt(line)
        assert (done.returncode, done.stdout) == (status, ""), done
    assert output("get n") == "n\n12\n" and output("get word") == "word\nten\n"


def ttl_is_rounded_up_and_ends_the_key():
    output("put rounded v --ttl 599.1s")
    lease = json.loads(output("get rounded --json"))["kvs"][0]["lease"]
    assert json.loads(output(f"lease timetolive {lease} --json"))["granted_ttl"] == 600
    output(f"lease revoke {lease}")

    written = json.loads(output("put brief v --ttl 1ms --json"))["revision"]
    assert output(f"watch brief --rev {written} --count 2") == "PUT\nbrief\nv\nDELETE\nbrief\n\n"


def guarded_keys_need_the_fencing_token():
    output("locks guard stock stock/")
    for line, printed in (("increment stock/n", "1\n"), ("put stock/t v --ttl 1h", "OK\n"), ("del stock/ --prefix", "2\n")):
        leases = set(output("lease list").splitlines()[1:])
        refused = attempt(line)
        assert refused.returncode == 1 and "fenced" in refused.stderr, refused
        assert set(output("lease list").splitlines()[1:]) <= leases, "a refused put has left its lease"
        fenced = shlex.join(command_of(line, "quorate")) + ' --fence "$QUORATE_FENCING_TOKEN"'
        assert output("locks run stock -- sh -c " + shlex.quote(fenced)) == printed


def get_pages_at_one_revision_until_that_is_compacted():
    keys = [f"page/{number:04}" for number in range(1280)]
    value = "v" * 4000  # The first page alone fills a pipe, so the command cannot read the second one before the test lets it.
    for start in range(0, len(keys), 128):
        output("txn", stdin="\n" + "".join(f"put {key} {value}\n" for key in keys[start:start + 128]))
    for flags in ("", "--limit 1100 -w json", "-w fields"):  # etcdctl sends one request.
        assert output(f"get page/ --prefix {flags}") == output(f"get page/ --prefix {flags}", "etcdctl"), flags

    with started("get page/ --prefix") as reader:
        first_line = reader.stdout.readline()
        output(f"del {keys[-1]}")
        output("put page/new v")
        assert first_line + reader.stdout.read() == "".join(f"{key}\n{value}\n" for key in keys)
        assert reader.wait(PATIENCE_SECONDS) == 0

    with started("get page/ --prefix") as reader:
        reader.stdout.readline()
        output("put page/newer v")
        output(f"compact {revision()}")
        assert "page/new" not in reader.stdout.read()
        assert reader.wait(PATIENCE_SECONDS) == 1 and "has been compacted" in reader.stderr.read()


if __name__ == "__main__":
    run([both_programs_have_each_capability, invalid_input_has_the_exit_status_of_each_program,
         increment_prints_the_new_value_and_loses_no_update, ttl_is_rounded_up_and_ends_the_key, guarded_keys_need_the_fencing_token,
         get_pages_at_one_revision_until_that_is_compacted], setup=one_member)
