#!/usr/bin/env python3
"""Cases that ignore what happens around them. harness_test.py runs this suite, and expects each case's docstring in its failure.

A case without a docstring must pass.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import signal
import subprocess
import threading
import unittest.mock

from harness.cluster import QUORATE, Cluster, free_ports, run, wait_for
from harness.crashes import REMOVED_MESSAGE, expect_exit
from harness.load import background_load


def reset_connection():
    raise ConnectionResetError("injected")


def has_exited(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")
    except (FileNotFoundError, ProcessLookupError):
        return True


def signal_a_supervised_node(how):
    """The signal comes from another process, as that of the OOM killer does."""
    with Cluster(0) as scratch, open(scratch.directory / "local.log", "w+") as log:
        command = [QUORATE, "local", "--nodes", "1", "--dir", scratch.directory / "local", "--etcd-port", str(free_ports(1)[0])]
        with subprocess.Popen(command, stdout=log, stderr=log) as supervisor:
            wait_for("the node", lambda: "is serving" in (scratch.directory / "local/n1.log").read_text())
            subprocess.run(["pkill", f"-{how.name}", "--parent", str(supervisor.pid)], check=True)
            expect_exit(supervisor, 1, 2)


def server_crashes_and_is_restarted():
    """died of SIGSEGV"""
    with Cluster(1) as cluster:
        cluster.members[0].kill(signal.SIGSEGV)
        cluster.members[0].start()
        cluster.wait_healthy()


def server_is_killed_by_another_process():
    """died of SIGKILL"""
    with Cluster(1) as cluster:
        process = cluster.members[0].process
        subprocess.run(["kill", "-KILL", str(process.pid)], check=True)
        assert process.wait() != 0


def server_exits_with_an_error():
    """exited with status 2"""
    with Cluster(1, start=False) as cluster:
        cluster.members[0].start("--no-such-flag").process.wait()


def server_exits_with_an_error_after_an_earlier_removal():
    """exited with status 2"""
    with Cluster(1, start=False) as cluster:
        cluster.members[0].log.write_bytes(REMOVED_MESSAGE + b"\n")
        cluster.members[0].start("--no-such-flag").process.wait()


def agent_exits_with_an_error():
    """exited with status 2"""
    subprocess.Popen([QUORATE, "agent", "--no-such-flag"], stderr=subprocess.DEVNULL).wait()


def command_of_a_shell_with_a_clean_environment_crashes():
    """crashed: SIGABRT"""
    with Cluster(1) as cluster:
        script = f"'{QUORATE}' watch key --endpoints {cluster.endpoints} >/dev/null 2>&1 & echo $!"
        pid = int(subprocess.check_output(["sh", "-c", script], env={"PATH": os.defpath}))
        wait_for("the watch", lambda: cluster.members[0].metric("etcd_debugging_mvcc_watcher_total"))
        os.kill(pid, signal.SIGABRT)
        wait_for("the crash", lambda: has_exited(pid))


def child_of_a_supervisor_crashes():
    """crashed: SIGBUS"""
    signal_a_supervised_node(signal.SIGBUS)


def child_of_a_supervisor_is_killed():
    """n1 was killed by signal 9"""
    signal_a_supervised_node(signal.SIGKILL)


def log_has_a_failed_check():
    """CHECK failed: applied <= commit"""
    with Cluster(1) as cluster, open(cluster.members[0].log, "a") as log:
        log.write("group.cc:1: CHECK failed: applied <= commit\n")


def thread_raises():
    """ConnectionResetError: injected"""
    thread = threading.Thread(target=reset_connection)
    thread.start()
    thread.join()


def future_is_never_read():
    """ConnectionResetError: injected"""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(reset_connection)


def load_raises():
    """ConnectionResetError: injected"""
    with background_load(reset_connection):
        pass


def load_stops_making_progress():
    """the background load to make progress"""
    broken, failed = threading.Event(), threading.Event()

    def step():
        if broken.is_set():
            failed.set()
            reset_connection()

    with contextlib.ExitStack() as patches, background_load(step, tolerated=(OSError,), pause_seconds=0.01):
        broken.set()
        failed.wait()
        patches.enter_context(unittest.mock.patch("harness.cluster.PATIENCE_SECONDS", 0.2))


def assertion_fails():
    """assert 4 == 5"""
    revision = 4
    assert revision == 5


def kills_and_failures_that_the_case_asks_for():
    with Cluster(1) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        member, = cluster.members
        member.kill(signal.SIGTERM)
        assert member.start("--no-such-flag").process.wait() == 2
        member.start().kill()
        subprocess.run([QUORATE, "--no-such-flag"], capture_output=True)
        assert pool.submit(reset_connection).exception()


def never_ends():
    threading.Event().wait()


CASES = [server_crashes_and_is_restarted, server_is_killed_by_another_process, server_exits_with_an_error, agent_exits_with_an_error,
         command_of_a_shell_with_a_clean_environment_crashes, child_of_a_supervisor_crashes, child_of_a_supervisor_is_killed,
         log_has_a_failed_check, thread_raises, future_is_never_read, load_raises, load_stops_making_progress, assertion_fails,
         server_exits_with_an_error_after_an_earlier_removal, kills_and_failures_that_the_case_asks_for]

if __name__ == "__main__":
    run(CASES, slow=[never_ends])
