#!/usr/bin/env python3
"""Tests the size quota as ZooKeeper's operators see it: no default, visible in four-letter words, and cleared automatically."""
import itertools
import subprocess
import time
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, run, same
from harness.zookeeper.wire import Error
from four_letter_words_test import ALL, monitor
from zoo_cfg_test import SETTINGS, ZooCfgEnsemble

QUOTA = ("--quota-backend-bytes", "1MiB")
VALUE = b"x" * 200_000


def quorate(servers, *words):
    return subprocess.check_output([QUORATE, *words, "--endpoints", servers.endpoints], text=True, timeout=PATIENCE_SECONDS)


def fill(client):
    """Creates znodes until the quota refuses one, and returns the paths of the others."""
    for count in itertools.count():
        if (error := client.call(zk.create(f"/{count}", VALUE)).error) != Error.OK:
            same((error, count), (Error.QUOTA_EXCEEDED, 5))
            return [f"/{number}" for number in range(count)]


def wait_until_writable(client, path="/again"):
    wait_for("a write to succeed", lambda: client.call(zk.create(path, VALUE)).error == Error.OK)


def zoo_cfg_has_no_quota_and_clears_an_old_alarm():
    with ZooCfgEnsemble(1, SETTINGS, start=False) as servers:
        server = servers.members[0].start(*QUOTA)
        fill(server.connect())
        server.kill()
        wait_until_writable(server.start().connect())
        same([name for name in monitor(server) if "quota" in name], [])


def full_quota_is_reported_and_cleared_after_deletes():
    with Quorate(3, ALL, flags=QUOTA) as servers:
        _, writer, other = servers.leader_first()
        client = writer.connect()
        same([monitor(writer)[f"data_quota_{name}"] for name in ("bytes", "exceeded")], ["1048576", "0"])
        paths = fill(client)
        wait_for("the alarm everywhere", lambda: [zk.word(member.address, "isro") for member in servers.members] == ["ro"] * 3)
        figures = monitor(writer)
        same([figures["data_quota_exceeded"], figures["data_quota_refused_writes"], zk.word(writer.address, "ruok")], ["1", "1", "imok"])
        assert int(figures["data_quota_used_bytes"]) >= 5 * len(VALUE)
        other.connect().all_ok(map(zk.delete, paths[:2]))
        wait_for("the alarm to end", lambda: zk.word(writer.address, "isro") == "rw")
        client.all_ok(map(zk.delete, paths[2:]))

        paths = fill(client)
        writer.kill()  # The others must clear the alarm that this member has raised.
        client = other.connect()
        client.all_ok(map(zk.delete, paths))
        wait_until_writable(client)


def quota_of_a_space_is_reported_and_cleared_after_deletes():
    with Quorate(1, ALL) as servers:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        quorate(servers, "space", "create", "eu", "--quota", "1MiB", "--listen-zookeeper", address)
        # Only root may disarm an alarm once users are on. The member needs no login for it.
        for command in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            quorate(servers, *command, "--space", "eu")
        client = wait_for("the space", lambda: zk.Connection(address))
        paths = fill(client)
        same([zk.word(address, "isro"), zk.word(servers.hosts, "isro")], ["ro", "rw"])
        assert "zk_data_quota_bytes\t1048576\n" in zk.word(address, "mntr")
        client.all_ok(map(zk.delete, paths))
        wait_until_writable(client)


def alarm_that_has_refused_no_zookeeper_client_stays():
    with Quorate(1, ALL, flags=QUOTA) as servers:
        urllib.request.urlopen(f"http://{servers.members[0].etcd}/v3/maintenance/alarm", b'{"action": "ACTIVATE", "alarm": "NOSPACE"}')
        time.sleep(0.5)  # The member looks at its alarms five times a second.
        assert "NOSPACE" in quorate(servers, "alarm", "list")


if __name__ == "__main__":
    run([zoo_cfg_has_no_quota_and_clears_an_old_alarm, full_quota_is_reported_and_cleared_after_deletes,
         quota_of_a_space_is_reported_and_cleared_after_deletes, alarm_that_has_refused_no_zookeeper_client_stays])
