#!/usr/bin/env python3
"""Tests the status that a member reports in its log and to a mock service manager."""
import os
import re
import signal
import socket

from cluster import Cluster, run, wait_for


class Manager:
    """Acts as systemd: receives notifications on the socket that NOTIFY_SOCKET names."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        name = f"quorate-service-test-{os.getpid()}"
        self.socket.bind("\0" + name)
        self.socket.setblocking(False)
        self.name, self.heard = "@" + name, []

    def hear(self):
        """Returns all lines received so far."""
        try:
            while True:
                self.heard += self.socket.recv(4096).decode().splitlines()
        except BlockingIOError:
            return self.heard


def a_member_reports_readiness_and_quorum_status_to_the_service_manager():
    manager = Manager()
    with Cluster(3, start=False) as cluster:
        first, second, _ = cluster.members
        os.environ.update(NOTIFY_SOCKET=manager.name, WATCHDOG_USEC="200000")
        try:
            first.start()
        finally:
            del os.environ["NOTIFY_SOCKET"], os.environ["WATCHDOG_USEC"]
        wait_for("a member without a quorum to be ready", lambda: "READY=1" in manager.hear())
        assert manager.heard[0].startswith(("EXTEND_TIMEOUT_USEC=", "STATUS=")), manager.heard
        wait_for("it to say why it does not serve", lambda: any(
            line.startswith("STATUS=waits for a leader: n2 and n3 do not answer (n2: ") and "refused" in line for line in manager.hear()))
        second.start()
        wait_for("it to serve", lambda: any(line.startswith("STATUS=serves; ") for line in manager.hear()))
        second.process.send_signal(signal.SIGSTOP)
        wait_for("its log to name who is silent", lambda: manager.hear() and re.search(
            r"no leader since \d+ s: n2 and n3 do not answer \(n2: connected, but says nothing; n3: .*refused", first.log_text()))
        second.process.send_signal(signal.SIGCONT)
        wait_for("the end of that", lambda: manager.hear() and re.search(r" leads \(term \d+\), after \d+ s without a leader", first.log_text()))
        beats = manager.heard.count("WATCHDOG=1")
        wait_for("the watchdog to be fed", lambda: manager.hear().count("WATCHDOG=1") > beats + 1)
        first.kill(signal.SIGTERM)
        assert any(line.startswith("EXTEND_TIMEOUT_USEC=") for line in manager.hear()[manager.heard.index("STOPPING=1"):]), manager.heard
        assert manager.heard[-1] == "STATUS=stopping" or manager.heard[-1].startswith(("EXTEND_", "WATCHDOG")), manager.heard[-3:]
        assert manager.heard.count("READY=1") == 1


if __name__ == "__main__":
    run([a_member_reports_readiness_and_quorum_status_to_the_service_manager])
