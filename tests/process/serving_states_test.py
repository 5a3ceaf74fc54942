#!/usr/bin/env python3
"""Brings a real node into each serving state, and compares what each port, probe and command does with one table.

Usage: serving_states_test.py [--slow | case...]
"""
import concurrent.futures
import contextlib
import json
import signal
import urllib.error
import urllib.request

from capacity_test import LIMIT_MIB, CapacityCluster, add_znodes, outgrow
from commands import wait_for_log
from doctor_test import quorate
from harness import catch_up
from harness.capacity import memory_limit
from harness.cluster import free_ports, run, wait_for
from harness.consul import api as consul
from harness.consul import dns_wire
from harness.degraded import hang_syncs, http
from harness.failing_calls import Faults
from harness.spaces import b64
from harness.suite import named_case
from harness.zookeeper import wire as zk
from truncated_log_test import truncate_log, write_keys

SILENCE_SECONDS = 3  # A port that has not answered by then counts as failing. If it should have worked, it is probed again.

# A probe works, fails (with an error or without an answer), or finds its port closed. `aside` is etcd's immediate "no leader".
# `stale` is a serializable read, and the watch does not require a leader. The last column is a check that the doctor must report.
TABLE = """
    state               write   read    stale   watch   zk      consul  ?stale  dns     livez   readyz  health  backup  doctor
    serving             works   works   works   works   works   works   works   works   works   works   works   works   -
    founding_alone      fails   fails   works   works   fails   fails   works   fails   works   fails   fails   fails   quorum
    restarted_alone     fails   fails   works   works   fails   fails   works   works   works   fails   fails   fails   quorum
    joining_alone       closed  closed  closed  closed  closed  closed  closed  closed  works   fails   fails   fails   unreachable
    awaits_replacement  closed  closed  closed  closed  closed  closed  closed  closed  works   fails   fails   fails   replaced
    quarantined         closed  closed  closed  closed  closed  closed  closed  closed  works   fails   fails   fails   diverged
    disk_degraded       aside   aside   works   fails   fails   fails   works   works   works   fails   fails   fails   degraded
    awaits_snapshot     aside   aside   works   fails   fails   fails   works   works   works   fails   fails   fails   behind
    lacks_memory        aside   aside   works   fails   fails   fails   works   works   works   fails   fails   fails   memory
"""
CHECKS_OF_STATES = {"quorum", "unreachable", "replaced", "diverged", "degraded", "behind", "memory"}


class PortsCluster(CapacityCluster):
    """Also serves DNS. The last member is the one that enters the state."""

    def __init__(self, *flags):
        super().__init__(3, "--election-timeout", "1s", *flags)
        self.subject = self.members[-1]
        self.dns_port, = free_ports(1)
        self.subject.own_flags.append(f"--listen-dns=127.0.0.1:{self.dns_port}")

    def start(self):
        super().start()
        self.put("default", "k", "v", self.subject)


def etcd_call(cluster, path, body):
    """Reads only the first line, which is all that a watch sends."""
    request = urllib.request.Request(f"http://{cluster.subject.etcd}/v3/{path}", json.dumps(body).encode())
    try:
        with urllib.request.urlopen(request, timeout=SILENCE_SECONDS) as answer:
            first = json.loads(answer.readline())
    except urllib.error.HTTPError as error:
        return "aside" if "etcdserver: no leader" in error.read().decode() else "fails"
    except urllib.error.URLError as error:
        raise error.reason from None
    return "fails" if "error" in first else "works"


def zookeeper_session(cluster):
    with zk.Connection(f"{cluster.subject.host}:{cluster.zookeeper_port}", timeout=SILENCE_SECONDS) as session:
        return "fails" if session.call(zk.exists("/")).error else "works"


def consul_read(cluster, path):
    with consul.Connection(f"{cluster.subject.host}:{cluster.consul_port}", timeout=SILENCE_SECONDS) as connection:
        return "works" if connection.call("GET", path).code in (200, 404) else "fails"


def dns_query(cluster):
    reply = dns_wire.query(cluster.dns_port, "n1.node.consul", tcp=True, timeout=SILENCE_SECONDS)
    return "works" if reply.code in ("NOERROR", "NXDOMAIN") else "fails"


def admin_probe(cluster, path):
    return {200: "works", 0: "closed"}.get(http(f"http://{cluster.subject.admin}/{path}")[0], "fails")


def backup(cluster):
    saved = quorate(cluster.subject.etcd, "snapshot", "save", cluster.directory / "backup.snap", "--timeout", SILENCE_SECONDS)
    return "fails" if saved.returncode else "works"


def doctor_checks(cluster):
    report = json.loads(quorate(",".join(member.admin for member in cluster.running()), "doctor", "--json").stdout)
    return {finding["check"] for finding in report["findings"]}


PORT_PROBES = {
    "write": lambda cluster: etcd_call(cluster, "kv/put", {"key": b64("k")}),
    "read": lambda cluster: etcd_call(cluster, "kv/range", {"key": b64("k")}),
    "stale": lambda cluster: etcd_call(cluster, "kv/range", {"key": b64("k"), "serializable": True}),
    "watch": lambda cluster: etcd_call(cluster, "watch", {"create_request": {"key": b64("k")}}),
    "zk": zookeeper_session,
    "consul": lambda cluster: consul_read(cluster, "kv/k"),
    "?stale": lambda cluster: consul_read(cluster, "kv/k?stale"),
    "dns": dns_query,
    "livez": lambda cluster: admin_probe(cluster, "livez"),
    "readyz": lambda cluster: admin_probe(cluster, "readyz"),
    "health": lambda cluster: admin_probe(cluster, "health"),
    "backup": backup,
}


def outcome_of(probe, cluster):
    try:
        return PORT_PROBES[probe](cluster)
    except ConnectionRefusedError:
        return "closed"
    except OSError:
        return "fails"


# Each of these yields a cluster whose subject is in the state.

@contextlib.contextmanager
def serving():
    with PortsCluster() as cluster:
        cluster.start()
        yield cluster


@contextlib.contextmanager
def founding_alone():
    with PortsCluster() as cluster:
        cluster.subject.start()
        yield cluster


@contextlib.contextmanager
def joining_alone():
    with PortsCluster() as cluster:
        cluster.subject.start("--join")
        yield cluster


@contextlib.contextmanager
def restarted_alone():
    with serving() as cluster:
        for member in cluster.members:
            member.kill(signal.SIGTERM)
        cluster.subject.start()
        yield cluster


@contextlib.contextmanager
def awaits_replacement():
    with serving() as cluster:
        write_keys(cluster, cluster.subject.etcd)
        for member in cluster.members[1:]:
            member.kill()
        truncate_log(cluster.subject)
        wait_for_log(cluster.subject.start(), "waits to be replaced")
        yield cluster


@contextlib.contextmanager
def quarantined():
    """spaces/integrity_test.py shows how a real difference leads to this file."""
    with serving() as cluster:
        subject = cluster.subject
        replica_id = int(subject.status()["id"], 16)
        subject.kill()
        (subject.data_dir / f"keyspace/diverged-1-{replica_id}").touch()
        subject.start()
        wait_for("the quarantine", lambda: subject.metric("quorate_replicas_quarantined"))
        yield cluster


@contextlib.contextmanager
def disk_degraded():
    with PortsCluster() as cluster:
        subject = cluster.subject
        subject.faults = Faults()
        subject.own_variables = subject.faults.environment
        cluster.start()
        hang_syncs(subject)
        wait_for("the member to step aside", lambda: cluster.put("default", "k", "v") and subject.metric("quorate_stepped_aside"))
        yield cluster


@contextlib.contextmanager
def awaits_snapshot():
    with PortsCluster(*catch_up.FLAGS, "--snapshot-rate", "16KiB") as cluster:
        cluster.start()
        catch_up.leave_behind(cluster, cluster.subject, 12)
        cluster.subject.start()
        wait_for("the member to step aside", lambda: cluster.subject.metric("quorate_stepped_aside"))
        yield cluster


@contextlib.contextmanager
def lacks_memory():
    with PortsCluster() as cluster, memory_limit(cluster.subject, LIMIT_MIB):
        cluster.start()
        outgrow(cluster, cluster.subject, add_znodes)
        yield cluster


def expected_row(state):
    header, *rows = (line.split() for line in TABLE.strip().splitlines())
    row, = (row for row in rows if row[0] == state)
    return dict(zip(header[1:], row[1:], strict=True))


def check_state(enter):
    expected = expected_row(enter.__name__)
    expected_check = expected.pop("doctor")
    with enter() as cluster, concurrent.futures.ThreadPoolExecutor(len(expected)) as pool:
        def row_matches():
            found = dict(zip(expected, pool.map(lambda probe: outcome_of(probe, cluster), expected)))
            if differences := [f"{probe} {found[probe]}, expected {outcome}" for probe, outcome in expected.items() if found[probe] != outcome]:
                raise ValueError("; ".join(differences))
            return True
        wait_for("the ports to match the table", row_matches)

        if expected_check == "-":
            wait_for("the doctor to find no such state", lambda: not doctor_checks(cluster) & CHECKS_OF_STATES)
        else:
            wait_for(f"the doctor's check {expected_check}", lambda: expected_check in doctor_checks(cluster))


def cases(*states):
    return [named_case(f"ports_match_the_table_in_state_{enter.__name__}", check_state, enter) for enter in states]


if __name__ == "__main__":
    run(cases(serving, restarted_alone, awaits_replacement, quarantined),
        slow=cases(founding_alone, joining_alone, disk_degraded, awaits_snapshot, lacks_memory))
