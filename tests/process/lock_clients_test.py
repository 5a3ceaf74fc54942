#!/usr/bin/env python3
"""Tests `quorate locks`, --fence, the C++ library's locks and the examples in docs/guide/locks.md against real members."""
import contextlib
import json
import os
import pathlib
import pty
import re
import signal
import sqlite3
import subprocess

from cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, Proxy, run, wait_for

LOCK_CASES = pathlib.Path(QUORATE).parent / "tests/lock_cases"
# This script records SIGTERM and keeps running. It also starts a grandchild that has its own session and ignores SIGTERM.
STUBBORN = """trap 'touch term' TERM; (setsid sh -c 'trap "" TERM; echo $$ >grandchild; exec sleep 600' &)
echo $QUORATE_FENCING_TOKEN >token; echo $PPID >warden; echo $$ >child; while :; do sleep 0.05; done"""
NONE_IS_LEFT = "! test -e /proc/$(cat child) && ! test -e /proc/$(cat grandchild)"
UNTIL_GO = "until test -e go; do sleep 0.02; done"


class Desk:
    """Runs shell commands against a cluster, as a user would."""

    def __init__(self, cluster):
        self.cluster, self.folder, self.started = cluster, cluster.directory, []
        self.environment = {**os.environ, "QUORATE_ENDPOINTS": cluster.endpoints, "QUORATE_COMMAND_TIMEOUT": "60",
                            "PATH": f"{pathlib.Path(QUORATE).resolve().parent}:{os.environ['PATH']}"}

    def start(self, *command, **how):
        how = {"stdin": subprocess.DEVNULL, "start_new_session": True, **how}
        # If a shell runs this test in the background, the test inherits ignored SIGINT and SIGQUIT. `env` resets them.
        self.started.append(subprocess.Popen(["env", "--default-signal", *command], cwd=self.folder, env=self.environment, text=True,
                                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **how))
        return self.started[-1]

    def sh(self, script, status=0):
        return ended(self.start("bash", "-c", script), status)

    def run(self, words, script):
        return self.start("quorate", "locks", "run", *words.split(), "--", "sh", "-c", script)

    def read(self, file):
        return wait_for(file, lambda: (self.folder / file).read_text().strip())

    def lock(self, name):
        return json.loads(self.sh(f"quorate locks show {name} --json").splitlines()[0])

    def await_queue(self, name, holders, waiters):
        wait_for(f"{holders} holders and {waiters} waiters", lambda: f"{holders} holding, {waiters} waiting" in self.sh(f"quorate locks show {name}"))

    def stubborn(self, words):
        holder = self.run(words, STUBBORN)
        self.read("child")
        self.read("grandchild")
        return holder


def ended(process, status=0):
    output = process.communicate(timeout=PATIENCE_SECONDS)[0]
    assert process.returncode == status, f"{process.args}: exit status {process.returncode}\n{output}"
    return output


@contextlib.contextmanager
def desk_at(members=1):
    with Cluster(members) as cluster:
        desk = Desk(cluster)
        try:
            cluster.wait_for_locks()
            yield desk
        finally:
            for process in desk.started:
                process.kill()
                process.wait()


def locks_run_is_mutually_exclusive_and_returns_the_right_exit_status():
    with desk_at() as desk:
        for one in [desk.run("a --ttl 1h", "mkdir inside && echo $QUORATE_FENCING_TOKEN >>tokens && rmdir inside") for _ in range(8)]:
            ended(one)
        tokens = [int(token) for token in desk.read("tokens").split()]
        assert tokens == sorted(set(tokens)) and len(tokens) == 8, tokens
        for words, status in {"a -- sh -c 'exit 9'": 9, "a -- sh -c 'kill -9 $$'": 137, "a -- ./none": 127, "a -- ./tokens": 126, "a": 2,
                              "a --ttl 0 -- true": 2, "a --ttl 46500d -- true": 2, "'' -- true": 1, "a -- quorate locks run a --try -- true": 75,
                              "a -- quorate locks run a --wait 50ms -- true": 75, "a --shared -- quorate locks run a --shared --try -- true": 0,
                              "a --places 2 -- quorate locks run a --places 2 --try -- true": 0, "ls -- true": 0}.items():
            desk.sh(f"quorate locks run {words}", status)
        assert desk.sh("echo in | quorate locks run a -- cat") == "in\n"
        desk.sh("quorate locks run a -- sh -c 'sleep 600 & echo $! >left' && ! test -e /proc/$(cat left)")
        assert desk.sh("quorate locks ls --json") == ""
        assert desk.sh("quorate lock ls -- echo recipe") == "recipe\n"


def signals_reach_the_command_or_end_the_wait():
    with desk_at() as desk:
        for name in ("HUP", "INT", "QUIT", "TERM", "USR1", "USR2"):
            number = signal.Signals["SIG" + name]
            holder = desk.run("a --ttl 1h", f"trap 'exit 5' {name}; echo 1 >{name}; {UNTIL_GO}")
            desk.read(name)
            waiter = desk.run("a --ttl 1h", "echo ran")
            desk.await_queue("a", 1, 1)
            waiter.send_signal(number)
            assert ended(waiter, -number if name == "INT" else 128 + number) == "" and desk.lock("a")["waiter_count"] == 0
            holder.send_signal(number)
            ended(holder, 5)


def the_command_has_the_terminal_and_gets_ctrl_c_once():
    program = """from signal import *
pthread_sigmask(SIG_BLOCK, {SIGINT, SIGTERM})
print(open("/dev/tty").readline(), file=open("typed", "w"), flush=True)
while sigwait({SIGINT, SIGTERM}) == SIGINT: print("INT", file=open("got", "a"), flush=True)"""
    with desk_at() as desk:
        keyboard, terminal = pty.openpty()
        holder = desk.start(*"setsid --ctty quorate locks run a -- python3 -c".split(), program, stdin=terminal, start_new_session=False)
        os.write(keyboard, b"hello\n")
        assert desk.read("typed") == "hello"
        os.write(keyboard, b"\x03")
        desk.read("got")
        holder.terminate()
        ended(holder)
        assert desk.read("got") == "INT"


def a_disconnected_holder_is_stopped_before_the_next_holder_starts():
    with desk_at() as desk:
        way = Proxy(desk.cluster.endpoints)
        holder = desk.stubborn(f"a --ttl 5 --endpoints {way.address}")
        way.carry = lambda *_: None  # New connections get no reply.
        way.cut()
        ended(desk.run("a", f"test -e term && {NONE_IS_LEFT}"))
        assert re.search("in doubt.*is lost", ended(holder, 76), re.DOTALL)
        way.close()


def a_job_that_is_stopped_past_its_ttl_writes_nothing():
    with desk_at() as desk:
        holder = desk.stubborn("a --ttl 4")
        waiter = desk.run("a --ttl 4", "touch ran")
        desk.await_queue("a", 1, 1)
        for job in (waiter, holder):
            os.killpg(job.pid, signal.SIGSTOP)
        ended(desk.run("a", f"until {NONE_IS_LEFT}; do sleep 0.02; done; ! quorate put k late --fence $(cat token)"))
        for job, status in ((waiter, 1), (holder, 76)):
            os.killpg(job.pid, signal.SIGCONT)
            ended(job, status)
        assert not (desk.folder / "ran").exists()


def no_child_process_survives_a_killed_holder_or_a_broken_lock():
    for blow, status in (("kill -9 {}", -9), ("kill -9 -- -{}", -9), ("kill -9 $(cat warden)", 76), ("quorate locks break a --why hangs", 76)):
        with desk_at() as desk:
            holder = desk.stubborn("a --ttl 4")
            desk.sh(blow.format(holder.pid))
            ended(holder, status)  # Returns once all processes have closed the output pipe.
            desk.sh(f"until {NONE_IS_LEFT}; do sleep 0.02; done")  # A dead process stays in /proc until it is reaped.


def holder_and_queue_order_survive_the_failure_of_their_member():
    for blow in (signal.SIGKILL, signal.SIGSTOP):
        with desk_at(3) as desk:
            leader = desk.cluster.leader()
            others = ",".join(member.etcd for member in desk.cluster.members if member is not leader)
            desk.environment["QUORATE_ENDPOINTS"] = others
            runs = []
            for turn in range(4):
                runs.append(desk.run(f"a --ttl 12 --endpoints {leader.etcd},{others}", f"{UNTIL_GO}; echo {turn} >>turns"))
                desk.await_queue("a", 1, turn)
            leader.process.send_signal(blow)
            desk.sh("touch go")
            for one in runs:
                ended(one)
            assert desk.read("turns").split() == ["0", "1", "2", "3"]


def a_deadlock_of_nested_runs_is_shown_and_ended():
    with desk_at() as desk:
        bob = desk.run("b --owner bob", f"{UNTIL_GO}; quorate locks run a -- true")
        desk.await_queue("b", 1, 0)
        ann = desk.run("a --owner ann", "quorate locks run b -- true")
        desk.await_queue("b", 1, 1)
        assert re.search(r"ann\n  holds a .*\n  waits for b .* -> bob\n", desk.sh("quorate locks graph"))
        assert desk.sh("quorate locks graph --dot").count(" -> ") == 3
        assert sorted(len(json.loads(line)["waits"]) for line in desk.sh("quorate locks graph --json").splitlines()) == [0, 1]
        desk.sh("touch go")
        assert re.search('deadlock.*"a".*ann.*"b".*bob', ended(bob, 77))
        ended(ann)


def each_write_command_needs_a_fence_or_force_write_for_guarded_keys():
    with desk_at() as desk, Cluster(1, flags=("--name", "source")) as source:
        desk.sh(f"quorate put g/imported 1 --endpoints {source.endpoints} && quorate locks guard 'a=b, c' g/")
        stale, old = desk.sh("quorate locks acquire 'a=b, c' --ttl 1h").split()
        assert desk.sh(f"quorate locks release 'a=b, c' {old}") == "released\n"
        token, ticket = desk.sh("quorate locks acquire 'a=b, c' --ttl 1h --owner $'\\e[2J\\xc2\\x9b'").split()
        assert desk.sh(f"quorate locks release 'a=b, c' {old}") == "it had ended before\n"
        for words, status in {f"renew 'a=b, c' {ticket}": 0, f"renew 'a=b, c' {old}": 1, "renew a 1": 2, f"check 'a=b, c' {stale}": 1}.items():
            desk.sh(f"quorate locks {words}", status)
        for write in ("quorate put g/k v", "quorate del --prefix g", "printf '\\nput g/k v\\n' | quorate txn",
                      f"read -r _ id _ < <(quorate lease grant 1h); quorate put --fence {token} g/l v --lease $id; quorate lease revoke $id",
                      f"quorate import etcd {source.endpoints} --prefix g/ --once --force"):
            assert "token given none" in desk.sh(write, 1)
            assert f"token given {stale}, token current {token}" in desk.sh(f"{write} --fence {stale}", 1)
            desk.sh(f"{write} --fence ''", 2)
            desk.sh(f"{write} --force-write '100 % nötig ' --who olga")
            desk.sh(f"{write} --fence 'a=b, c={token}'")
        records = [json.loads(line) for line in desk.sh("quorate locks ls --incidents --json").splitlines()]
        assert len(records) >= 5 and {(one["who"], one["why"]) for one in records} == {("olga", "100 % nötig ")}, records
        for words in ("ls", "graph", "show 'a=b, c'"):
            assert r"\x1b[2J\xc2\x9b" in desk.sh(f"quorate locks {words}")
        desk.sh("quorate user add root:pw && quorate auth enable")
        assert "fenced" in desk.sh(f"quorate put free v --user root:pw --fence {stale}", 1)
        desk.sh("quorate locks run b --user root:pw -- true && ! quorate locks run b -- true")


def the_lock_benchmark_sees_no_violation_when_the_leader_is_killed():
    with desk_at(3) as desk:
        load = desk.start("quorate", "bench", "locks", *"--clients 24 --locks 2 --hold 1ms --warmup 0 --seconds 4 --json".split())
        wait_for("the load", lambda: load.poll() is not None or desk.cluster.leader().metric("quorate_applied_index") > 150)
        desk.cluster.leader().kill()
        report = json.loads(ended(load))
        assert report["ops"] > 0 and report["two_holders"] == report["old_tokens"] == 0, report
        desk.sh('until left=$(quorate locks ls --json); do sleep 0.1; done; test -z "$left"')


def the_load_generator_notices_two_holders():
    with desk_at() as one, desk_at() as other:  # Two independent clusters both grant the same lock.
        both = f"{one.cluster.endpoints},{other.cluster.endpoints}"
        report = json.loads(one.sh(f"quorate bench locks --clients 8 --hold 20ms --warmup 0 --seconds 1 --json --endpoints {both}", 1))
        assert report["two_holders"] > 0 and report["old_tokens"] > 0, report


def the_lock_guide_examples_print_the_documented_output():
    def blocks(language):
        return re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / "docs/guide/locks.md").read_text(), re.MULTILINE | re.DOTALL)

    with desk_at() as desk:
        (desk.folder / "fenced.py").write_text(blocks("python")[0])
        assert len(blocks("bash")) == 3
        for program, text in zip(blocks("bash"), blocks("text"), strict=True):
            output = desk.sh(program)
            assert re.fullmatch(r"\d+".join(map(re.escape, text.split("..."))), output), output
    once, update = blocks("sql")[0].split("\n", 1)
    database = sqlite3.connect(":memory:")
    database.executescript(f"CREATE TABLE account (id, balance); INSERT INTO account VALUES (1, 0); {once}")
    assert [database.execute(update, {"id": 1, "balance": token, "token": token}).rowcount for token in (5, 7, 5, 7)] == [1, 1, 0, 1]


def the_client_library_lock_cases_pass():
    with desk_at(3) as desk:
        desk.environment |= {"QUORATE_BINARY": QUORATE, "MEMBER_PIDS": " ".join(str(member.process.pid) for member in desk.cluster.members)}
        ended(desk.start(LOCK_CASES))


run([locks_run_is_mutually_exclusive_and_returns_the_right_exit_status, signals_reach_the_command_or_end_the_wait,
     the_command_has_the_terminal_and_gets_ctrl_c_once, a_disconnected_holder_is_stopped_before_the_next_holder_starts,
     a_job_that_is_stopped_past_its_ttl_writes_nothing, no_child_process_survives_a_killed_holder_or_a_broken_lock,
     holder_and_queue_order_survive_the_failure_of_their_member, a_deadlock_of_nested_runs_is_shown_and_ended,
     each_write_command_needs_a_fence_or_force_write_for_guarded_keys, the_lock_benchmark_sees_no_violation_when_the_leader_is_killed,
     the_load_generator_notices_two_holders, the_lock_guide_examples_print_the_documented_output, the_client_library_lock_cases_pass])
