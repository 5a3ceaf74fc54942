#!/usr/bin/env python3
"""Tests `quorate locks`, --fence, the C++ library's locks and the examples in docs/guide/locks.md against real members."""
import collections
import concurrent.futures
import contextlib
import json
import os
import pathlib
import pty
import re
import signal
import sqlite3
import subprocess
import time

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, Proxy, run, wait_for

LOCK_CASES = pathlib.Path(QUORATE).parent / "tests/lock_cases"
# This script records SIGTERM and keeps running. It also starts a grandchild that has its own session and ignores SIGTERM.
IGNORES_SIGTERM = """trap 'touch term' TERM; (setsid sh -c 'trap "" TERM; echo $$ >grandchild; exec sleep 600' &)
echo $QUORATE_FENCING_TOKEN >token; echo $PPID >supervisor; echo $$ >child; while :; do sleep 0.05; done"""
CHILDREN_GONE = "! test -e /proc/$(cat child) && ! test -e /proc/$(cat grandchild)"
UNTIL_GO = "until test -e go; do sleep 0.02; done"
# The command of one partition. It holds the partition's file lock through a grandchild that has its own session and outlives SIGTERM,
# so the file `overlap` appears if a process of an earlier owner is left.
PARTITION_JOB = """exec 9>>held-$QUORATE_PARTITION; flock -n 9 || touch overlap
(setsid sh -c 'trap "" TERM; echo $0 $QUORATE_PARTITION $QUORATE_FENCING_TOKEN $1 $2 >>started; exec sleep 600' $0 $$ $PPID &)
exec sleep 600"""
SIMPLE_JOB = "echo $0 $QUORATE_PARTITION $QUORATE_FENCING_TOKEN $$ $PPID >>started; exec sleep 600"
Job = collections.namedtuple("Job", "worker partition token pid reaper")


class Shell:
    """Runs shell commands against a cluster, as a user would."""

    def __init__(self, cluster):
        self.cluster, self.folder, self.started = cluster, cluster.directory, []
        self.environment = {**os.environ, "QUORATE_ENDPOINTS": cluster.endpoints, "QUORATE_COMMAND_TIMEOUT": "60",
                            "PATH": f"{pathlib.Path(QUORATE).resolve().parent}:{os.environ['PATH']}"}

    def start(self, *command, **options):
        options = {"stdin": subprocess.DEVNULL, "start_new_session": True, **options}
        # If a shell runs this test in the background, the test inherits ignored SIGINT and SIGQUIT. `env` resets them.
        self.started.append(subprocess.Popen(["env", "--default-signal", *command], cwd=self.folder, env=self.environment, text=True,
                                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options))
        return self.started[-1]

    def sh(self, script, status=0):
        return wait_exit(self.start("bash", "-c", script), status)

    def run(self, words, script):
        return self.start("quorate", "locks", "run", *words.split(), "--", "sh", "-c", script)

    def read(self, file):
        return wait_for(file, lambda: (self.folder / file).read_text().strip())

    def lock(self, name):
        return json.loads(self.sh(f"quorate locks show {name} --json").splitlines()[0])

    def await_queue(self, name, holders, waiters):
        wait_for(f"{holders} holders and {waiters} waiters", lambda: f"{holders} holding, {waiters} waiting" in self.sh(f"quorate locks show {name}"))

    def run_ignoring_sigterm(self, words):
        holder = self.run(words, IGNORES_SIGTERM)
        self.read("child")
        self.read("grandchild")
        return holder

    def worker(self, owner, words, script=PARTITION_JOB):
        return self.start("quorate", "locks", "run", "a", "--owner", owner, *words.split(), "--", "sh", "-c", script, owner)

    def jobs(self):
        """Returns every start of PARTITION_JOB or SIMPLE_JOB so far."""
        lines = self.read("started").splitlines()
        assert not (self.folder / "overlap").exists(), "a partition ran twice at a time"
        return [Job(worker, *map(int, numbers)) for worker, *numbers in map(str.split, lines)]

    def await_shares(self, **counts):
        """Waits until each worker was the last to start so many partitions, and returns those jobs by partition."""
        def latest_jobs():
            latest = {job.partition: job for job in self.jobs()}
            return collections.Counter(job.worker for job in latest.values()) == counts and latest
        return wait_for(f"the shares {counts}", latest_jobs)


def wait_exit(process, status=0):
    output = process.communicate(timeout=PATIENCE_SECONDS)[0]
    assert process.returncode == status, f"{process.args}: exit status {process.returncode}\n{output}"
    return output


@contextlib.contextmanager
def cluster_shell(members=1):
    with Cluster(members) as cluster:
        shell = Shell(cluster)
        try:
            cluster.wait_for_locks()
            yield shell
        finally:
            for process in shell.started:
                process.kill()
                process.wait()


def locks_run_is_mutually_exclusive_and_returns_the_right_exit_status():
    with cluster_shell() as shell:
        for one in [shell.run("a --ttl 1h", "mkdir inside && echo $QUORATE_FENCING_TOKEN >>tokens && rmdir inside") for _ in range(8)]:
            wait_exit(one)
        tokens = [int(token) for token in shell.read("tokens").split()]
        assert tokens == sorted(set(tokens)) and len(tokens) == 8, tokens
        for words, status in {"a -- sh -c 'exit 9'": 9, "a -- sh -c 'kill -9 $$'": 137, "a -- ./none": 127, "a -- ./tokens": 126, "a": 2,
                              "a --ttl 0 -- true": 2, "a --ttl 46500d -- true": 2, "'' -- true": 1, "a -- quorate locks run a --try -- true": 75,
                              "a -- quorate locks run a --wait 50ms -- true": 75, "a --shared -- quorate locks run a --shared --try -- true": 0,
                              "a --places 2 -- quorate locks run a --places 2 --try -- true": 0, "ls -- true": 0}.items():
            shell.sh(f"quorate locks run {words}", status)
        assert shell.sh("echo in | quorate locks run a -- cat") == "in\n"
        shell.sh("quorate locks run a -- sh -c 'sleep 600 & echo $! >left' && ! test -e /proc/$(cat left)")
        assert shell.sh("quorate locks ls --json") == ""
        assert shell.sh("quorate lock ls -- echo recipe") == "recipe\n"


def once_per_runs_one_command_in_each_period():
    period_ms, job = 365 * 86400 * 1000, "a --ttl 1h --once-per 365d"
    with cluster_shell() as shell:
        start = int(time.time() * 1000) // period_ms * period_ms
        holder = shell.run("a --ttl 1h", UNTIL_GO)
        shell.await_queue("a", 1, 0)
        rivals = [shell.run(job, "echo $QUORATE_FENCING_TOKEN >>tokens") for _ in range(4)]
        shell.await_queue("a", 1, 4)
        shell.sh("touch go")
        wait_exit(holder)
        assert sum("already claimed" in wait_exit(rival) for rival in rivals) == 3
        assert shell.sh("quorate get a --print-value-only") == f"{start} {shell.read('tokens')}\n"

        shell.sh(f"quorate put a '{start - period_ms} 1'")
        assert "already claimed" in wait_exit(shell.run(job, f"quorate locks run {job} -- false && exit 9"), 9)
        wait_exit(shell.run(job, "false"))  # The failed run is not repeated.
        slightly_ahead, far_ahead = f"{int(time.time() * 1000) + 30_000} 1", f"{start + 2 * period_ms} 1"
        for record, status in {slightly_ahead: 0, far_ahead: 1, "": 1, "12": 1, "1 2 3": 1, "other data": 1}.items():
            shell.sh(f"quorate put a '{record}'")
            wait_exit(shell.run(job, "exit 9"), status)
            assert shell.sh("quorate get a --print-value-only") == record + "\n"
        for words in ("0", "999ms", "''", "1h --shared", "1h --places 2"):
            shell.sh(f"quorate locks run b --once-per {words} -- true", 2)


def commands_skip_a_first_endpoint_without_a_leader():
    with cluster_shell() as shell, Cluster(2) as minority:
        lonely, peer = minority.members
        shell.sh(f"quorate put k stale --endpoints {lonely.etcd}")
        peer.kill()
        wait_for("the loss of the leader", lambda: lonely.metric("etcd_server_has_leader") == 0)
        shell.environment["QUORATE_ENDPOINTS"] = f"{lonely.etcd},{shell.cluster.endpoints}"
        shell.sh("quorate put k new && quorate lease grant 1h && quorate locks run a --once-per 1h -- true && quorate lock b -- true")
        shell.start("sh", "-c", "exec quorate watch k --rev 1 >events")
        assert "new" in shell.read("events")
        assert shell.sh("quorate get k") == "k\nnew\n" and shell.sh("quorate get k --consistency s") == "k\nstale\n"
        shell.sh("quorate user add root:pw && quorate auth enable")
        shell.sh("quorate put k v --user root:pw && quorate locks run a --user root:pw -- true")

        writer = shell.start("quorate", "put", "k", "elected", "--endpoints", minority.endpoints)
        peer.start()
        wait_exit(writer)


def commands_leave_a_frozen_member_behind_one_address():
    with cluster_shell(3) as shell:
        leader = shell.cluster.leader()
        frozen = next(member for member in shell.cluster.members if member is not leader)
        with contextlib.closing(Proxy(frozen.etcd)) as balancer:
            shell.environment["QUORATE_ENDPOINTS"] = balancer.address
            shell.sh("quorate put k before")
            shell.start("sh", "-c", "exec quorate watch k --rev 1 >events")
            shell.read("events")
            frozen.process.send_signal(signal.SIGSTOP)
            earlier = set(balancer.open)
            writer = shell.start("quorate", "put", "k", "after")
            wait_for("a connection to the frozen member", lambda: balancer.open - earlier)
            balancer.target = leader.etcd
            wait_exit(writer)
            wait_for("the event", lambda: "after" in shell.read("events"))


def signals_reach_the_command_or_end_the_wait():
    with cluster_shell() as shell:
        for name in ("HUP", "INT", "QUIT", "TERM", "USR1", "USR2"):
            number = signal.Signals["SIG" + name]
            holder = shell.run("a --ttl 1h", f"trap 'exit 5' {name}; echo 1 >{name}; {UNTIL_GO}")
            shell.read(name)
            waiter = shell.run("a --ttl 1h", "echo ran")
            shell.await_queue("a", 1, 1)
            waiter.send_signal(number)
            assert wait_exit(waiter, -number if name == "INT" else 128 + number) == "" and shell.lock("a")["waiter_count"] == 0
            holder.send_signal(number)
            wait_exit(holder, 5)


def the_command_has_the_terminal_and_gets_ctrl_c_once():
    program = """from signal import *
pthread_sigmask(SIG_BLOCK, {SIGINT, SIGTERM})
print(open("/dev/tty").readline(), file=open("typed", "w"), flush=True)
while sigwait({SIGINT, SIGTERM}) == SIGINT: print("INT", file=open("got", "a"), flush=True)"""
    with cluster_shell() as shell:
        keyboard, terminal = pty.openpty()
        holder = shell.start(*"setsid --ctty quorate locks run a -- python3 -c".split(), program, stdin=terminal, start_new_session=False)
        os.write(keyboard, b"hello\n")
        assert shell.read("typed") == "hello"
        os.write(keyboard, b"\x03")
        shell.read("got")
        holder.terminate()
        wait_exit(holder)
        assert shell.read("got") == "INT"


def a_disconnected_holder_is_stopped_before_the_next_holder_starts():
    with cluster_shell() as shell:
        proxy = Proxy(shell.cluster.endpoints)
        holder = shell.run_ignoring_sigterm(f"a --ttl 5 --endpoints {proxy.address}")
        proxy.carry = lambda *_: None  # New connections get no reply.
        proxy.cut()
        wait_exit(shell.run("a", f"test -e term && {CHILDREN_GONE}"))
        assert re.search("in doubt.*is lost", wait_exit(holder, 76), re.DOTALL)
        proxy.close()


def a_job_that_is_stopped_past_its_ttl_writes_nothing():
    with cluster_shell() as shell:
        holder = shell.run_ignoring_sigterm("a --ttl 4")
        waiter = shell.run("a --ttl 4", "touch ran")
        shell.await_queue("a", 1, 1)
        for job in (waiter, holder):
            os.killpg(job.pid, signal.SIGSTOP)
        wait_exit(shell.run("a", f"until {CHILDREN_GONE}; do sleep 0.02; done; ! quorate put k late --fence $(cat token)"))
        for job, status in ((waiter, 1), (holder, 76)):
            os.killpg(job.pid, signal.SIGCONT)
            wait_exit(job, status)
        assert not (shell.folder / "ran").exists()


def no_child_process_survives_a_killed_holder_or_a_broken_lock():
    for fault, status in (("kill -9 {}", -9), ("kill -9 -- -{}", -9), ("kill -9 $(cat supervisor)", 76), ("quorate locks break a --why hangs", 76)):
        with cluster_shell() as shell:
            holder = shell.run_ignoring_sigterm("a --ttl 4")
            shell.sh(fault.format(holder.pid))
            wait_exit(holder, status)  # Returns once all processes have closed the output pipe.
            shell.sh(f"until {CHILDREN_GONE}; do sleep 0.02; done")  # A dead process stays in /proc until it is reaped.


def only_the_necessary_partitions_move_and_each_has_its_own_token():
    with cluster_shell() as shell:
        ann = shell.worker("ann", "--partitions 4 --ttl 4")
        before = shell.await_shares(ann=4)
        bob = shell.worker("bob", "--partitions 4 --ttl 4")
        after = shell.await_shares(ann=2, bob=2)
        kept, moved = (next(job for job in after.values() if job.worker == owner) for owner in ("ann", "bob"))
        assert len(shell.jobs()) == 6 and os.path.exists(f"/proc/{kept.pid}")

        shell.sh("quorate locks guard a a/")
        for partition, job, status in ((kept, kept, 0), (moved, moved, 0), (moved, kept, 1), (moved, before[moved.partition], 1)):
            shell.sh(f"quorate put a/{partition.partition}/k v --fence {job.token}", status)
        assert "4 partitions" in wait_exit(shell.worker("eve", "--partitions 5"), 1)

        ann.terminate()
        wait_exit(ann, 128 + signal.SIGTERM)
        shell.await_shares(bob=4)
        assert len(shell.jobs()) == 8
        bob.send_signal(signal.SIGINT)
        wait_exit(bob, -signal.SIGINT)
        assert shell.lock("a")["holder_count"] == 0

        for words in ("0", "16385", "2 --shared", "2 --places 2", "2 --try", "2 --wait 1s", "2 --once-per 1h"):
            shell.sh(f"quorate locks run a --partitions {words} -- true", 2)


def partitions_move_only_after_the_processes_of_a_failed_worker_are_gone():
    def fail(fault, status):
        with cluster_shell() as shell:
            shell.worker("bob", "--partitions 4 --ttl 4")
            shell.await_shares(bob=4)
            ann = shell.worker("ann", "--partitions 4 --ttl 4")
            shell.await_shares(ann=2, bob=2)
            shell.sh(fault.format(ann.pid))
            shell.await_shares(bob=4)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(ann.pid, signal.SIGCONT)
            wait_exit(ann, status)  # Returns once all processes have closed the output pipe.

    faults = {"kill -9 {}": -9, "kill -9 -- -{}": -9, "kill -STOP {}": 76, "kill -STOP -- -{}": 76, "kill -9 $(pgrep -P {})": 76}
    with concurrent.futures.ThreadPoolExecutor(len(faults)) as pool:
        list(pool.map(fail, faults, faults.values()))


def a_command_that_ends_is_started_again_with_its_token_and_disturbs_no_other():
    with cluster_shell() as shell:
        ann = shell.worker("ann", "--partitions 3 --ttl 4")
        first = shell.await_shares(ann=3)
        os.kill(first[0].pid, signal.SIGKILL)
        os.kill(first[1].reaper, signal.SIGKILL)
        wait_for("two new starts", lambda: len(shell.jobs()) == 5)
        second = shell.await_shares(ann=3)
        assert [job.token for job in second.values()] == [job.token for job in first.values()]
        assert second[2] == first[2] and os.path.exists(f"/proc/{first[2].pid}")
        assert {os.getpgid(job.pid) for job in second.values()} == {ann.pid}, "job control reaches all commands"

        shell.sh("quorate locks break a --why hangs")
        assert re.search("partition 0 of a failed with status 137.*a is lost", wait_exit(ann, 76), re.DOTALL)


def a_worker_forwards_signals_and_ends_although_its_commands_ignore_them():
    script = "for name in USR1 TERM; do trap \"echo $name >>got-$QUORATE_PARTITION\" $name; done; echo 1 >ready-$QUORATE_PARTITION; " + UNTIL_GO
    with cluster_shell() as shell:
        ann = shell.worker("ann", "--partitions 2 --ttl 4", script)
        for partition in range(2):
            shell.read(f"ready-{partition}")
        ann.send_signal(signal.SIGUSR1)
        assert [shell.read(f"got-{partition}") for partition in range(2)] == ["USR1"] * 2
        ann.terminate()
        wait_exit(ann, 128 + signal.SIGTERM)
        assert all("TERM" in shell.read(f"got-{partition}") for partition in range(2))


def ls_and_show_list_the_partitions_of_each_worker():
    def shares():
        return [(one["owner"], one["partition_count"], one["partitions"], one["stopping"]) for one in shell.lock("a")["holders"]]

    with cluster_shell() as shell, contextlib.ExitStack() as stack:
        ann = shell.worker("ann", "--partitions 5 --ttl 1h", "trap '' TERM; " + SIMPLE_JOB)
        stack.callback(os.killpg, ann.pid, signal.SIGKILL)  # Its grace period is twelve minutes.
        shell.await_shares(ann=5)
        shell.worker("bob", "--partitions 5 --ttl 1h", SIMPLE_JOB)
        shell.await_queue("a", 2, 0)
        assert shares() == [("ann", 5, "0-4", "3-4"), ("bob", 0, "", "")]
        assert re.search(r"a +partitioned/5 +2 .*\n.* ann: 0-4 \(stopping 3-4\)\n.* bob: none\n", shell.sh("quorate locks ls"))
        assert re.search(r"ann +5 +0-4 \(stopping 3-4\)\n.*bob +0 +none\n", shell.sh("quorate locks show a"))
        assert [one["stopping"] for one in json.loads(shell.sh("quorate locks ls --json"))["holders"]] == ["3-4", ""]


def a_worker_keeps_its_commands_and_follows_changes_after_its_member_fails():
    def fail(fault):
        with cluster_shell(3) as shell:
            leader = shell.cluster.leader()
            failing = next(member for member in shell.cluster.members if member is not leader)
            shell.environment["QUORATE_ENDPOINTS"] = leader.etcd
            ann = shell.worker("ann", f"--partitions 2 --ttl 12 --endpoints {failing.etcd},{leader.etcd}", SIMPLE_JOB)
            shell.await_shares(ann=2)
            failing.process.send_signal(fault)
            shell.worker("bob", "--partitions 2 --ttl 12", SIMPLE_JOB)
            shell.await_shares(ann=1, bob=1)
            assert len(shell.jobs()) == 3 and ann.poll() is None

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(fail, (signal.SIGKILL, signal.SIGSTOP)))


def holder_and_queue_order_survive_the_failure_of_their_member():
    for fault in (signal.SIGKILL, signal.SIGSTOP):
        with cluster_shell(3) as shell:
            leader = shell.cluster.leader()
            others = ",".join(member.etcd for member in shell.cluster.members if member is not leader)
            shell.environment["QUORATE_ENDPOINTS"] = others
            runs = []
            for turn in range(4):
                runs.append(shell.run(f"a --ttl 12 --endpoints {leader.etcd},{others}", f"{UNTIL_GO}; echo {turn} >>turns"))
                shell.await_queue("a", 1, turn)
            leader.process.send_signal(fault)
            shell.sh("touch go")
            for one in runs:
                wait_exit(one)
            assert shell.read("turns").split() == ["0", "1", "2", "3"]


def a_deadlock_of_nested_runs_is_shown_and_ended():
    with cluster_shell() as shell:
        bob = shell.run("b --owner bob", f"{UNTIL_GO}; quorate locks run a -- true")
        shell.await_queue("b", 1, 0)
        ann = shell.run("a --owner ann", "quorate locks run b -- true")
        shell.await_queue("b", 1, 1)
        assert re.search(r"ann\n  holds a .*\n  waits for b .* -> bob\n", shell.sh("quorate locks graph"))
        assert shell.sh("quorate locks graph --dot").count(" -> ") == 3
        assert sorted(len(json.loads(line)["waits"]) for line in shell.sh("quorate locks graph --json").splitlines()) == [0, 1]
        shell.sh("touch go")
        assert re.search('deadlock.*"a".*ann.*"b".*bob', wait_exit(bob, 77))
        wait_exit(ann)


def each_write_command_needs_a_fence_or_force_write_for_guarded_keys():
    with cluster_shell() as shell, Cluster(1, flags=("--name", "source")) as source:
        shell.sh(f"quorate put g/imported 1 --endpoints {source.endpoints} && quorate locks guard 'a=b, c' g/")
        stale, old = shell.sh("quorate locks acquire 'a=b, c' --ttl 1h").split()
        assert shell.sh(f"quorate locks release 'a=b, c' {old}") == "released\n"
        token, ticket = shell.sh("quorate locks acquire 'a=b, c' --ttl 1h --owner $'\\e[2J\\xc2\\x9b'").split()
        assert shell.sh(f"quorate locks release 'a=b, c' {old}") == "it had ended before\n"
        for words, status in {f"renew 'a=b, c' {ticket}": 0, f"renew 'a=b, c' {old}": 1, "renew a 1": 2, f"check 'a=b, c' {stale}": 1}.items():
            shell.sh(f"quorate locks {words}", status)
        for write in ("quorate put g/k v", "quorate del --prefix g", "printf '\\nput g/k v\\n' | quorate txn",
                      f"read -r _ id _ < <(quorate lease grant 1h); quorate put --fence {token} g/l v --lease $id; quorate lease revoke $id",
                      f"quorate import etcd {source.endpoints} --prefix g/ --once --force"):
            assert "token given none" in shell.sh(write, 1)
            assert f"token given {stale}, token current {token}" in shell.sh(f"{write} --fence {stale}", 1)
            shell.sh(f"{write} --fence ''", 2)
            shell.sh(f"{write} --fence 0", 2)
            shell.sh(f"{write} --force-write '100 % nötig ' --who olga")
            shell.sh(f"{write} --fence 'a=b, c={token}'")
        records = [json.loads(line) for line in shell.sh("quorate locks ls --incidents --json").splitlines()]
        assert len(records) >= 5 and {(one["who"], one["why"]) for one in records} == {("olga", "100 % nötig ")}, records
        for words in ("ls", "graph", "show 'a=b, c'"):
            assert r"\x1b[2J\xc2\x9b" in shell.sh(f"quorate locks {words}")
        shell.sh("quorate user add root:pw && quorate auth enable")
        assert "fenced" in shell.sh(f"quorate put free v --user root:pw --fence {stale}", 1)
        shell.sh("quorate locks run b --user root:pw -- true && ! quorate locks run b -- true")


def the_lock_benchmark_sees_no_violation_when_the_leader_is_killed():
    with cluster_shell(3) as shell:
        load = shell.start("quorate", "bench", "locks", *"--clients 24 --locks 2 --hold 1ms --warmup 0 --seconds 4 --json".split())
        wait_for("the load", lambda: load.poll() is not None or shell.cluster.leader().metric("quorate_applied_index") > 150)
        shell.cluster.leader().kill()
        report = json.loads(wait_exit(load))
        assert report["ops"] > 0 and report["two_holders"] == report["old_tokens"] == 0, report
        shell.sh('until left=$(quorate locks ls --json); do sleep 0.1; done; test -z "$left"')


def the_load_generator_notices_two_holders():
    with cluster_shell() as one, cluster_shell() as other:  # Two independent clusters both grant the same lock.
        both = f"{one.cluster.endpoints},{other.cluster.endpoints}"
        report = json.loads(one.sh(f"quorate bench locks --clients 8 --hold 20ms --warmup 0 --seconds 3 --json --endpoints {both}", 1))
        assert report["two_holders"] > 0 and report["old_tokens"] > 0, report


def the_lock_guide_examples_print_the_documented_output():
    def blocks(language):
        return re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / "docs/guide/locks.md").read_text(), re.MULTILINE | re.DOTALL)

    with cluster_shell() as shell:
        (shell.folder / "fenced.py").write_text(blocks("python")[0])
        assert len(blocks("bash")) == 3
        for program, text in zip(blocks("bash"), blocks("text"), strict=True):
            output = shell.sh(program)
            assert re.fullmatch(r"\d+".join(map(re.escape, text.split("..."))), output), output
    once, update = blocks("sql")[0].split("\n", 1)
    database = sqlite3.connect(":memory:")
    database.executescript(f"CREATE TABLE account (id, balance); INSERT INTO account VALUES (1, 0); {once}")
    assert [database.execute(update, {"id": 1, "balance": token, "token": token}).rowcount for token in (5, 7, 5, 7)] == [1, 1, 0, 1]


def the_client_library_lock_cases_pass():
    with cluster_shell(3) as shell:
        shell.environment |= {"QUORATE_BINARY": QUORATE, "MEMBER_PIDS": " ".join(str(member.process.pid) for member in shell.cluster.members)}
        wait_exit(shell.start(LOCK_CASES))


run([locks_run_is_mutually_exclusive_and_returns_the_right_exit_status, signals_reach_the_command_or_end_the_wait,
     once_per_runs_one_command_in_each_period, commands_skip_a_first_endpoint_without_a_leader,
     commands_leave_a_frozen_member_behind_one_address,
     the_command_has_the_terminal_and_gets_ctrl_c_once, a_disconnected_holder_is_stopped_before_the_next_holder_starts,
     a_job_that_is_stopped_past_its_ttl_writes_nothing, no_child_process_survives_a_killed_holder_or_a_broken_lock,
     only_the_necessary_partitions_move_and_each_has_its_own_token, partitions_move_only_after_the_processes_of_a_failed_worker_are_gone,
     a_command_that_ends_is_started_again_with_its_token_and_disturbs_no_other, a_worker_forwards_signals_and_ends_although_its_commands_ignore_them,
     ls_and_show_list_the_partitions_of_each_worker, a_worker_keeps_its_commands_and_follows_changes_after_its_member_fails,
     holder_and_queue_order_survive_the_failure_of_their_member, a_deadlock_of_nested_runs_is_shown_and_ended,
     each_write_command_needs_a_fence_or_force_write_for_guarded_keys, the_lock_benchmark_sees_no_violation_when_the_leader_is_killed,
     the_load_generator_notices_two_holders, the_lock_guide_examples_print_the_documented_output, the_client_library_lock_cases_pass])
