#!/usr/bin/env python3
"""Injects file system errors into a real server, at startup and under load.

The server must either serve all of its data or exit with a message that names the error. It must not move a healthy keyspace aside or lose
an acknowledged write. Set QUORATE_DISK_FAULTS=all to try every call with every errno.
"""
import errno
import os
import signal

from harness.catch_up import FLAGS, leave_behind
from harness.cluster import Cluster, run, wait_for
from harness.failing_calls import Faults, put

CALLS = ["open", "create", "read", "write", "sync", "rename", "link", "delete", "truncate", "allocate", "lock", "list", "stat"]
ERRORS = [errno.EMFILE, errno.ENFILE, errno.EACCES, errno.EPERM, errno.EROFS, errno.EIO, errno.ENOSPC, errno.EDQUOT, errno.ENOMEM,
          errno.ESTALE, errno.EOPNOTSUPP]
ALL = os.environ.get("QUORATE_DISK_FAULTS") == "all"


def cases(seed):
    """Returns (call, errno) pairs: all combinations if ALL is set, and otherwise one errno per call, chosen by `seed`."""
    return [(call, error) for index, call in enumerate(CALLS)
            for error in (ERRORS if ALL else [ERRORS[(index + seed) % len(ERRORS)]])]


def keys_of(cluster):
    return set(cluster.etcdctl("get", "", "--prefix", "--keys-only").stdout.split())


def ended(member):
    return member.process.poll() is not None


def run_with_each_fault(prepare, case):
    """Runs case(cluster, faults, call, error, part) for each fault in the keyspace and in the log, and reports all failures together."""
    wrong = []
    with Cluster(1) as cluster:
        faults, member = Faults(), cluster.members[0]
        prepare(cluster)
        member.kill(signal.SIGTERM)
        for seed, part in enumerate(("/keyspace/", "/wal/")):
            for call, error in cases(5 * seed):
                what = f"{call} of {part}: {os.strerror(error)}"
                before = len(member.log_text())
                try:
                    case(cluster, faults, call, error, part)
                    assert not list(member.data_dir.glob("keyspace.damaged*")), "a healthy keyspace was moved aside"
                except Exception as problem:  # noqa: BLE001: the other cases must still run
                    wrong.append(f"{what}: {problem}\n{member.log_text()[before:][-1500:]}")
                faults.heal()
                if not ended(member):
                    member.kill()
        assert not wrong, "\n      ".join(wrong)


def a_disk_fault_at_startup_loses_no_data_and_any_exit_names_the_error():
    keys = {f"key{index}" for index in range(30)}

    def prepare(cluster):
        for key in keys:
            assert not put(cluster.members[0], key, "x" * 2000)

    def case(cluster, faults, call, error, part):
        member = cluster.members[0]
        before = len(member.log_text())
        faults.fail(call, error, part)
        faults.start(member)
        wait_for("the start's end", lambda: ended(member) or member.healthy())
        if ended(member):
            output = member.log_text()[before:]
            assert member.process.returncode > 0, f"status {member.process.returncode}"
            assert os.strerror(error) in output, "the error is not named"
        else:
            member.kill()
        faults.heal()
        member.start()
        cluster.wait_healthy()
        assert keys <= keys_of(cluster), f"lost: {keys - keys_of(cluster)}"
    run_with_each_fault(prepare, case)


def after_a_disk_fault_under_load_the_server_resumes_or_exits_with_the_error():
    acknowledged = set()

    def case(cluster, faults, call, error, part):
        member = cluster.members[0]
        before = len(member.log_text())
        faults.start(member)
        cluster.wait_healthy()

        def write():
            key = f"key{len(acknowledged)}"
            if put(member, key, "y" * 1_000_000):
                return False
            acknowledged.add(key)
            return True
        faults.fail(call, error, part)
        for _ in range(10):
            if not write():
                break
        faults.heal()
        wait_for("writes, or an end", lambda: write() or ended(member))
        if ended(member):
            assert member.process.returncode > 0, f"status {member.process.returncode}"
            assert os.strerror(error) in member.log_text()[before:], "the error is not named"
        else:
            member.kill()
        member.start()
        cluster.wait_healthy()
        lost = acknowledged - keys_of(cluster)
        assert not lost, f"lost: {lost}"
    run_with_each_fault(lambda _: None, case)


def a_member_whose_disk_fills_up_while_it_loads_a_snapshot_waits_for_space():
    with Cluster(3, flags=FLAGS) as cluster:
        faults, member = Faults(), cluster.members[2]
        leave_behind(cluster, member, 12)
        faults.fail("write", errno.ENOSPC, "/keyspace/in/")
        faults.start(member)
        wait_for("the load", lambda: "loading the snapshot" in member.log_text())
        hits = faults.hits()
        wait_for("several attempts", lambda: ended(member) or faults.hits() > hits + 1)
        faults.heal()
        wait_for("the load's end", lambda: ended(member) or " is loaded" in member.log_text())
        assert not ended(member)
        cluster.wait_equal_hashes()


if __name__ == "__main__":
    run([a_disk_fault_at_startup_loses_no_data_and_any_exit_names_the_error,
         after_a_disk_fault_under_load_the_server_resumes_or_exits_with_the_error,
         a_member_whose_disk_fills_up_while_it_loads_a_snapshot_waits_for_space])
