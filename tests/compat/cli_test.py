#!/usr/bin/env python3
"""`quorate` as etcdctl: the same words typed to etcdctl (with the real etcd) and to quorate (with Quorate) print the same.

Only standard output and whether it succeeded are compared: error texts of the tool itself are its own. What is masked: masks.py.
Usage: cli_test.py [--show] [case...]
"""
import argparse
import json
import os
import re
import signal
import subprocess
import sys

from console import Console, wait_for
from harness.etcd.targets import difference, run_on_targets, side_by_side, start_stopped, targets
from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, free_ports


class Tool(Console):
    """Console, but on Quorate the tool is quorate; the transcript leaves out standard error."""

    def __init__(self, target, is_etcd):
        super().__init__(target, is_etcd)
        self.program = ETCDCTL if is_etcd else QUORATE

    def record(self, title, out, err, status, report=False):
        out = re.sub(r'"key":"(ZG9vc|Y3Jvd)[^"]*"', '"key":"OF A LEASE"', out)  # door/... and crown/... in base64
        out = re.sub(r',"hash_revision":\d+', "", out)  # a later etcd's
        super().record(title, out, "", 1 if status > 0 else 0, report)  # below 0: by the test's own signal

    def quiet(self, *arguments, on=None):
        self.program, mine = ETCDCTL, self.program  # the same tool looks at both
        try:
            return super().quiet(*arguments, on=on)
        finally:
            self.program = mine


def gets(c):
    for key in ("a", "b", "b2", "c", "d"):
        c("put", key, "value " + key)
    c("put", "b", "newer", "--prev-kv")
    for flags in (["a"], ["b", "--prefix"], ["b", "d"], ["c", "--from-key"], ["", "--prefix"], ["", "--from-key", "--limit", "2"],
                  ["b", "--prefix", "--print-value-only"], ["--order", "DESCEND", "--prefix", ""], ["", "--prefix", "--order=descend"],
                  ["", "--prefix", "--sort-by", "MODIFY"], ["", "--prefix", "--sort-by=version", "--order=DESCEND"],
                  ["", "--prefix", "--sort-by", "VALUE"], ["", "--prefix", "--sort-by", "CREATE", "--order", "DESCEND"],
                  ["b", "--rev", "3"], ["b", "--consistency=s"], ["b", "--consistency", "l"], ["no such key"], ["b", "--hex"]):
        c("get", *flags)
        if "--print-value-only" not in flags:  # etcdctl refuses both together
            c("get", *flags, "-w", "json")
            c("get", *flags, "--write-out=json", "--hex")
    c("get", "b", "--prefix", "--keys-only", "-w", "json")
    c("get", "b", "--rev", "999")
    c("get")
    c("get", "a", "b", "--prefix")
    c("-w", "json", "get", "a")
    c("--hex", "--command-timeout=5s", "get", "a")
    c("get", "b", "--prefix", "-w", "protobuf")


def puts_and_deletes(c):
    c("put", "k", "one", "-w", "json")
    c("put", "k", stdin="from standard input")
    c("put", "--", "dash", "--value")
    c("put", "k", "--ignore-value", "--prev-kv", "-w", "json")
    lease = c.lease(1000)
    c("put", "k", "two", "--lease", lease)
    c("put", "k", "three", "--ignore-lease")
    c("get", "k", "-w", "json")
    c("put", "k", "four", "--lease", "0")
    c("put", "none", "x", "--lease", "1234")
    c("put", "none", "x", "--lease", "xyz")
    c("put", "none", "--ignore-value")
    c("get", "", "--prefix")
    c("del", "k", "--prev-kv", "-w", "json")
    c("del", "k")
    c("put", "a1", "x")
    c("put", "a2", "x")
    c("del", "a", "--prefix", "--prev-kv")
    c("del", "x", "--from-key", "--prefix")
    c("del", "!", "--from-key")


def typed_transactions(c):
    c("put", "k", "v")
    text = 'mod("k") > "0"\nvalue("k") = "v"\n\nput k w\nget k\ndel x\n\nget k\n\n'
    c("txn", stdin=text)
    c("txn", "-w", "json", stdin=text)
    c("txn", "-i", stdin=text)
    c("txn", "--interactive", stdin='ver("k") = "99"\n\nget k\n\nget k --print-value-only\nput k z --prev-kv\n\n')
    c("txn", stdin='nonsense\n\n\n\n')


def typed_leases(c):
    c("lease", "grant", "100")
    c("lease", "grant", "100", "-w", "json")
    lease = c.lease(300)
    c("put", "a", "1", "--lease", lease)
    c("put", "b", "1", "--lease", lease)
    for flags in ([], ["-w", "json"]):
        c("lease", "timetolive", lease, *flags)
        c("lease", "timetolive", lease, "--keys", *flags)
        c("lease", "keep-alive", "--once", lease, *flags)
    c("lease", "revoke", lease)
    c("lease", "revoke", lease)
    c("lease", "timetolive", lease)
    c("lease", "timetolive", lease, "-w", "json")
    c("lease", "keep-alive", "--once", lease)
    c("lease", "revoke", "xyz")
    c("lease", "grant", "x")
    c("lease", "grant")
    one = c.lease(300)
    c("lease", "revoke", one, "-w", "json")
    c("get", "", "--prefix")


def lease_list(c):
    c("lease", "list")
    c.lease(100)
    c("lease", "list")
    c("lease", "list", "-w", "json")


def a_lease_is_kept_alive_by_quorate(c):
    lease = c.lease(2)
    keeper = c.start("lease", "keep-alive", lease)
    keeper.expect("keepalived with TTL(2)", count=4)
    c.quiet("lease", "revoke", lease)
    keeper.expect("expired or revoked")
    assert keeper.process.wait(timeout=PATIENCE_SECONDS) == 0
    keeper.lines.clear()  # how many renewals there were is a matter of time


def typed_watches(c):
    c("put", "k", "one")
    c("put", "k", "two")
    c("del", "k")
    c("put", "k2", "three")
    for flags in (["k"], ["k", "--prefix"], ["k", "k3"], ["k", "--prefix", "--prev-kv"], ["k", "--prefix", "-w", "json"],
                  ["k", "--prefix", "--hex"]):
        watch = c.start("watch", "--rev", str(c.revision() - 3), *flags)
        watch.expect("dGhyZWU=" if "json" in flags else "\\x74\\x68" if "--hex" in flags else "three" if len(flags) > 1 else "DELETE")
        if len(flags) == 1:
            watch.expect("k")
        if "json" in flags:  # how events are cut into answers is the server's choice
            watch.lines[:] = sorted(re.findall(r'\{"type".*?\}\}|\{"kv".*?\}\}', "".join(watch.lines)))
        watch.interrupt()
    watch = c.start("watch", "k", "--rev", str(c.revision() - 3), "--", "sh", "-c", "env | grep ETCD_WATCH_ | grep -v REVISION | sort")
    watch.expect("ETCD_WATCH_VALUE", count=3)
    watch.interrupt()
    first = str(c.revision() - 3)  # of this case: in what others have left there may be another "three"
    watch = c.start("watch", "-i")
    watch.say("watch k --prefix --rev " + first).expect("three")
    watch.interrupt()
    named = {"ETCDCTL_WATCH_KEY": "k", "ETCDCTL_WATCH_RANGE_END": "k3"}
    for flags in (["--rev", first], ["-i"]):
        watch = c.start("watch", *flags, **named)
        if flags == ["-i"]:
            watch.say("watch --rev " + first)
        watch.expect("three")
        watch.interrupt()
    c("watch", "k", "--rev", first, "--", "sh", "-c", "exit 3")
    c("watch")


def locks_are_etcds(c):
    """A lock that one tool holds keeps the other one waiting."""
    first = c.start("lock", "door")
    first.expect("door/")
    other = Tool(c.target, c.is_etcd)
    other.program = ETCDCTL
    second = other.start("lock", "door")
    wait_for("the second to queue", lambda: len(c.quiet("get", "door/", "--prefix", "--keys-only").split()) == 2)
    third = c.start("lock", "--ttl", "5", "door", "-w", "json")
    wait_for("the third to queue", lambda: len(c.quiet("get", "door/", "--prefix", "--keys-only").split()) == 3)
    first.process.send_signal(signal.SIGINT)
    second.expect("door/")
    assert first.process.wait(timeout=PATIENCE_SECONDS) == 0
    second.process.send_signal(signal.SIGINT)
    third.expect('"key"')
    third.interrupt()
    c.sessions.remove(first)
    other.close()
    wait_for("the lock to be free", lambda: not c.quiet("get", "door/", "--prefix"))


def locks_run_commands(c):
    c("lock", "door", "--", "sh", "-c", 'echo "$ETCD_LOCK_KEY" | sed s/[0-9a-f]*$//; echo $ETCD_LOCK_REV')
    c("lock", "door", "echo", "locked")
    c("lock", "door", "--", "false")
    c("lock", "door", "--", "/no/such/command")
    c("lock")
    c("get", "door", "--prefix")


def elections_are_etcds(c):
    first = c.start("elect", "crown", "first")
    first.expect("first")
    other = Tool(c.target, c.is_etcd)
    other.program = ETCDCTL
    second = other.start("elect", "crown", "second")
    wait_for("the second to stand", lambda: "second" in c.quiet("get", "crown/", "--prefix"))
    listener = c.start("elect", "--listen", "crown")
    listener.expect("first")
    first.interrupt()
    second.expect("second")
    listener.expect("second")
    listener.interrupt()
    third = c.start("elect", "crown", "third", "-w", "json")
    wait_for("the third to stand", lambda: "third" in c.quiet("get", "crown/", "--prefix"))
    second.process.send_signal(signal.SIGINT)
    third.expect("dGhpcmQ=")
    third.interrupt()
    other.close()
    c("elect", "crown")


def endpoints(c):
    c("put", "a", "something to hash")
    c("endpoint", "status", "-w", "simple", report=True)
    c("endpoint", "hashkv", "-w", "simple", report=True)
    c("endpoint", "hashkv", "-w", "json", report=True)
    c("endpoint", "health", "-w", "json")
    c("defrag")
    c("alarm", "list")


def compactions(c):
    for value in range(5):
        c("put", "k", str(value))
    revision = c.revision()
    c("compaction", str(revision - 1))
    c("compaction", "--physical", str(revision))
    c("compaction", str(revision))
    c("compaction", "99999")
    c("compaction")
    c("get", "k", "--rev", str(revision - 2))


def typed_member_lists(c):
    for form in ("simple", "json", "protobuf"):
        c("member", "list", "-w", form, report=True)


def typed_members(c):
    c("member", "remove", "1234")
    c("member", "update", "1234", "--peer-urls", "http://127.0.0.1:1")
    c("member", "promote", "1234")
    c.differs("etcd 3.4 leaves the header out", '"revision":', "alarm", "list", "-w", "json")
    c("alarm", "disarm", "-w", "json")


# `txn -w fields` ends etcdctl 3.4 with a crash.
def answers_in_fields(c):
    def fields(*arguments, **options):
        c(*arguments, "-w", "fields", **options)

    fields("put", "k", 'a "word"\n')
    fields("put", "k", "2", "--prev-kv")
    fields("get", "", "--prefix")
    fields("del", "k", "--prev-kv")
    fields("lease", "grant", "100")
    lease = c.lease(300)
    c("put", "l", "1", "--lease", lease)
    fields("lease", "timetolive", lease, "--keys")
    fields("lease", "keep-alive", "--once", lease)
    fields("lease", "revoke", lease)
    fields("role", "add", "fielder")
    fields("role", "grant-permission", "fielder", "readwrite", "a", "b")
    fields("role", "get", "fielder")
    fields("role", "list")
    fields("role", "delete", "fielder")


def typed_users_and_roles(c):
    c("user", "add", "eve:secret")
    c("user", "add", "adam", "--new-user-password", "secret", "-w", "json")
    c("user", "add", "ann", "--interactive=false", stdin="secret\n")
    bare = c.start("user", "add", "bob", "--interactive=false")
    bare.say("").expect("created")  # an empty line is an empty password, not one that is still to come
    bare.end()
    c("role", "add", "reader")
    c("role", "add", "reader")
    c("role", "grant-permission", "reader", "READ", "a", "b")
    c("role", "grant", "reader", "readwrite", "--prefix", "c")
    c("role", "grant-permission", "reader", "nothing", "c")
    for form in ("simple", "json", "protobuf"):
        c("role", "get", "reader", "-w", form)
        c("role", "list", "-w", form)
        c("user", "list", "-w", form)
    c("user", "grant-role", "eve", "reader", "-w", "json")
    c("user", "get", "eve")
    c("user", "get", "eve", "-w", "json")
    c("user", "get", "eve", "--detail")
    c("user", "revoke", "eve", "reader")
    c("role", "revoke", "reader", "a", "b")
    c("role", "delete", "reader")
    for name in ("eve", "adam", "ann"):
        c("user", "delete", name)
    c("user", "delete", "eve")


def flags_that_tune_etcdctl_are_taken(c):
    c("--dial-timeout=2s", "--keepalive-time=2s", "--keepalive-timeout=6s", "--debug=false", "--insecure-transport=true", "put", "a", "1")
    c("get", "a", "--insecure-skip-tls-verify=false", "--insecure-discovery")


def a_mirror_follows(c):
    """On one cluster, from one prefix to another."""
    begun = c.revision()
    for key in ("a", "b", "c"):
        c("put", "from/" + key, key)
    c("put", "other", "x")
    mirror = c.start("make-mirror", "--prefix", "from/", "--dest-prefix", "to/", c.member().etcd)
    c.wait_present("to/c")
    c.quiet("del", "from/b")
    c.quiet("put", "from/d", "d")
    c.wait_present("to/d")
    mirror.interrupt()
    root = c.start("make-mirror", "--prefix", "from/", "--no-dest-prefix", c.member().etcd)
    c.wait_present("d")
    root.interrupt()
    c("get", "", "--prefix")
    c("make-mirror", "--dest-prefix", "a", "--no-dest-prefix", c.member().etcd)
    c("make-mirror")
    # etcdctl copies each key in a revision of its own, quorate many in one: from here on all count alike again.
    while c.revision() < begun + 20:
        c.quiet("put", "even", "")
    assert c.revision() == begun + 20


CASES = [gets, puts_and_deletes, typed_transactions, typed_leases, lease_list, a_lease_is_kept_alive_by_quorate, typed_watches, locks_are_etcds,
         locks_run_commands, elections_are_etcds, endpoints, compactions, typed_member_lists, typed_members, answers_in_fields, typed_users_and_roles,
         flags_that_tune_etcdctl_are_taken, a_mirror_follows]

ONE_MEMBER = [typed_member_lists]  # the answer has a line for each: a lone etcd's is compared with a lone Quorate's


# What has no counterpart: on Quorate alone.
def run_quorate(target, *arguments, stdin=None):
    return subprocess.run([QUORATE, *arguments, "--endpoints", target.cluster.endpoints], input=stdin, capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)


def scripts_get_json_lines(target):
    lease = json.loads(run_quorate(target, "lease", "grant", "100", "--json").stdout)["lease"]
    run_quorate(target, "put", "k", "v", "--lease", lease)
    one = json.loads(run_quorate(target, "lease", "timetolive", lease, "--keys", "--json").stdout)
    assert one["keys"] == ["k"] and one["granted_ttl"] == 100 and not one["expired"], one
    assert lease in run_quorate(target, "lease", "list", "--json").stdout
    health = [json.loads(line) for line in run_quorate(target, "endpoint", "health", "--cluster", "--json").stdout.splitlines()]
    assert len(health) == len(target.cluster.members) and all(each["health"] for each in health), health
    hashes = [json.loads(line)["hash"] for line in run_quorate(target, "endpoint", "hashkv", "--json").stdout.splitlines()]
    assert len(set(hashes)) == 1, hashes
    table = run_quorate(target, "endpoint", "status").stdout
    assert table.startswith("ENDPOINT") and table.count("\n") == 1 + len(target.cluster.members), table
    assert run_quorate(target, "lease", "revoke", lease).returncode == 0
    bad = subprocess.run([QUORATE, "endpoint", "health", "--endpoints", "127.0.0.1:1," + target.cluster.members[0].etcd],
                         capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert bad.returncode == 1 and "is healthy" in bad.stdout and "is unhealthy" in bad.stderr, bad


def a_flag_wins_over_its_variable(target):
    """For every command that has the flag: those below one name must not share what they read."""
    nowhere = f"127.0.0.1:{free_ports(1)[0]}"
    for command in ("member list", "member add n9 --peer x", "endpoint health", "endpoint status", "endpoint hashkv", "alarm list", "alarm disarm",
                    "lease list", "lease grant 5", "get a", "user list", "auth status"):
        done = subprocess.run([QUORATE, *command.split(), "--endpoints", nowhere, "--timeout", "0.2"], capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS, env={**os.environ, "QUORATE_ENDPOINTS": target.cluster.members[0].etcd})
        assert done.returncode != 0 and nowhere in done.stdout + done.stderr, (command, done)


def a_lock_whose_session_is_lost_ends_its_command(target):
    process = subprocess.Popen([QUORATE, "lock", "--ttl", "2", "door", "--endpoints", target.cluster.endpoints, "--", "sh", "-c",
                                "echo $$; exec sleep 1000"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    process.stdout.readline()
    lease = wait_for("the lock's key", lambda: run_quorate(target, "get", "door/", "--prefix", "--keys-only").stdout.strip())
    assert run_quorate(target, "lease", "revoke", lease.split("/")[1]).returncode == 0
    out, err = process.communicate(timeout=PATIENCE_SECONDS)
    assert process.returncode == 128 + signal.SIGTERM and "lock is lost" in err, (process.returncode, out, err)


def who_waits_for_a_lock_notices_that_its_session_is_gone(target):
    first = subprocess.Popen([QUORATE, "lock", "door", "--endpoints", target.cluster.endpoints], stdout=subprocess.PIPE, text=True)
    first.stdout.readline()
    second = subprocess.Popen([QUORATE, "lock", "door", "--endpoints", target.cluster.endpoints, "--", "echo", "entered"],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    keys = wait_for("the second to queue", lambda: (lambda keys: keys if len(keys) == 2 else None)(
        run_quorate(target, "get", "door/", "--prefix", "--sort-by", "CREATE", "--keys-only").stdout.split()))
    run_quorate(target, "lease", "revoke", keys[1].split("/")[1])
    first.send_signal(signal.SIGINT)
    out, err = second.communicate(timeout=PATIENCE_SECONDS)
    assert first.wait(timeout=PATIENCE_SECONDS) == 0
    assert second.returncode == 1 and "entered" not in out and "expired" in err, (second.returncode, out, err)


def perf_is_checked(target):
    done = run_quorate(target, "check", "perf", "--duration", "2s", "--auto-compact", "--json")
    report = json.loads(done.stdout.splitlines()[-1])
    assert report["writes"] > 0 and report["failed_clients"] == 0 and done.returncode == (0 if report["passed"] else 1), (done, report)
    assert run_quorate(target, "get", "/quorate-check-perf/", "--prefix", "--count-only").stdout == "0\n"
    run_quorate(target, "put", "/quorate-check-perf/mine", "x")
    refused = run_quorate(target, "check", "perf", "--duration", "1s")
    assert refused.returncode == 2 and "there are keys below" in refused.stderr, refused
    run_quorate(target, "del", "/quorate-check-perf/mine")


def shells_complete(target):
    """Every command and flag that the help knows, by bash itself; the others at least are read without an error."""
    script = subprocess.run([QUORATE, "completion", "bash"], capture_output=True, text=True).stdout

    def complete(*words):
        asked = f'{script}\nCOMP_WORDS=({" ".join(repr(word) for word in words)})\nCOMP_CWORD={len(words) - 1}\n_quorate\necho "${{COMPREPLY[@]}}"'
        done = subprocess.run(["bash", "-c", asked], capture_output=True, text=True)
        assert not done.stderr, done.stderr
        return done.stdout.split()

    assert complete("quorate", "le") == ["lease"], complete("quorate", "le")
    assert set(complete("quorate", "lease", "")) >= {"grant", "revoke", "timetolive", "keep-alive", "list"}
    assert set(complete("quorate", "--endpoints", "x", "lease", "timetolive", "--ke")) == {"--key", "--keys"}
    assert "--sort-by" in complete("quorate", "kv", "get", "key", "--s")
    assert complete("quorate", "import", "z") == ["zookeeper"] and complete("quorate", "znode", "set", "--f") == ["--fence"]
    fish = subprocess.run([QUORATE, "completion", "fish"], capture_output=True, text=True).stdout
    assert "-l sort-by -r" in fish and "-a lease" in fish
    assert "bashcompinit" in subprocess.run([QUORATE, "completion", "zsh"], capture_output=True, text=True).stdout


def a_refused_word_is_told_with_its_command(target):
    cases = [
        (["put"], "quorate put: KEY is required"),
        (["member", "add"], "quorate member add: NAME is required"),
        (["get", "k", "--limitt", "3"], "not expected: --limitt"),
        (["frob", "a", "b"], "quorate: there is no command frob\n"),
        (["member", "frob"], "quorate member: there is no command frob\n"),
        (["member", "remvoe", "n4"], "did you mean remove?"),
        (["ls", "/app"], "get --prefix --keys-only PREFIX"),
        (["ls", "-R", "/app"], "znode ls PATH"),
        (["--endpoints", "a:1", "ls", "/"], "quorate: there is no command ls\n"),
        (["kv", "ls", "/app"], "get --prefix --keys-only PREFIX"),
        (["set", "k", "v"], "put KEY VALUE"),
        (["cat", "k"], "get KEY"),
        (["rm", "k"], "del KEY"),
        (["backup"], "snapshot save --to"),
        (["restore", "a.snap"], "snapshot restore FILE"),
    ]
    for words, told in cases:
        done = subprocess.run([QUORATE, *words], capture_output=True, text=True)
        assert done.returncode == 2 and told in done.stderr and "--help` explains it" in done.stderr and not done.stdout, done


def the_help_of_consul_shows_each_command_whole_beside_its_summary(target):
    usage = subprocess.run([QUORATE, "consul", "--help"], capture_output=True, text=True)
    rows = [line for line in (usage.stdout + usage.stderr).splitlines() if line.startswith("    ")]
    names = [re.fullmatch(r" {4}([a-z -]+?)  +[A-Z].*", row)[1] for row in rows]
    assert {"agent", "operator raft transfer-leader"} <= set(names), names


def the_manual_page_has_every_command(target):
    page = subprocess.run([QUORATE, "man"], capture_output=True, text=True).stdout
    listed = subprocess.run([QUORATE, "--help-all"], capture_output=True, text=True).stdout.split("\nCommands:\n")[1].split("\n\n")[0]
    commands = [name for line in listed.splitlines() for name in re.findall("[a-z-]+", line[26:])]
    assert len(commands) > 15, commands
    for command in commands:
        assert '.SS "quorate ' + command.replace("-", "\\-") + '"' in page, command
    assert page.startswith(".TH QUORATE 1 ") and "\\-\\-sort\\-by" in page


OWN = [scripts_get_json_lines, a_flag_wins_over_its_variable, a_lock_whose_session_is_lost_ends_its_command,
       who_waits_for_a_lock_notices_that_its_session_is_gone, perf_is_checked, shells_complete, a_refused_word_is_told_with_its_command,
       the_help_of_consul_shows_each_command_whole_beside_its_summary,
       the_manual_page_has_every_command]


def play(case, target):
    console = Tool(target.cluster, target.is_etcd)
    try:
        case(console)
    finally:
        console.close()
    console.program = ETCDCTL
    return "".join(console.transcript), console.clean()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--show", action="store_true", help="print etcdctl's transcript of each case")
    arguments, sys.argv[1:] = parser.parse_known_args()
    every = targets(os.environ.get("QUORATE_PROTOCOL", "raft"))
    used = [every["etcd"], every["quorate 1"], every["quorate 3"]]

    def check(case):
        start_stopped(used)
        if case in OWN:
            side_by_side(case, used[1:])
            return

        played = side_by_side(lambda target: play(case, target), used)
        if arguments.show:
            print(played[used[0]][0])
        for tested in used[1:2] if case in ONE_MEMBER else used[1:]:
            wrong = difference(("etcdctl", played[used[0]][0]), (tested.name, played[tested][0]))
            assert not wrong, wrong
            assert played[used[0]][1] == played[tested][1], f"revisions differ on {tested.name}"

    run_on_targets(used, CASES + OWN, check)


if __name__ == "__main__":
    main()
