#!/usr/bin/env python3
"""Tests the status that a member reports in its log and to a mock service manager."""
import os
import re
import signal
import socket

from harness.cluster import Cluster, run, wait_for


class MockServiceManager:
    """Acts as systemd: receives notifications on the socket that NOTIFY_SOCKET names."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        name = f"quorate-service-test-{os.getpid()}"
        self.socket.bind("\0" + name)
        self.socket.setblocking(False)
        self.name, self.received = "@" + name, []

    def receive(self):
        """Returns all lines received so far."""
        try:
            while True:
                self.received += self.socket.recv(4096).decode().splitlines()
        except BlockingIOError:
            return self.received


def a_member_reports_readiness_and_quorum_status_to_the_service_manager():
    manager = MockServiceManager()
    with Cluster(3, start=False) as cluster:
        first, second, _ = cluster.members
        os.environ.update(NOTIFY_SOCKET=manager.name, WATCHDOG_USEC="200000")
        try:
            first.start()
        finally:
            del os.environ["NOTIFY_SOCKET"], os.environ["WATCHDOG_USEC"]
        wait_for("a member without a quorum to be ready", lambda: "READY=1" in manager.receive())
        assert manager.received[0].startswith(("EXTEND_TIMEOUT_USEC=", "STATUS=")), manager.received
        wait_for("it to say why it does not serve", lambda: any(
            line.startswith("STATUS=waits for a leader: n2 and n3 do not answer (n2: ") and "refused" in line for line in manager.receive()))
        second.start()
        wait_for("it to serve", lambda: any(line.startswith("STATUS=serves; ") for line in manager.receive()))
        second.process.send_signal(signal.SIGSTOP)
        wait_for("its log to name who is silent", lambda: manager.receive() and re.search(
            r"no leader for \d+ s: n2 and n3 do not answer \(n2: connected, but says nothing; n3: .*refused", first.log_text()))
        second.process.send_signal(signal.SIGCONT)
        wait_for("the end of that", lambda: manager.receive() and re.search(r" leads \(term \d+\), after \d+ s without a leader", first.log_text()))
        beats = manager.received.count("WATCHDOG=1")
        wait_for("the watchdog to be fed", lambda: manager.receive().count("WATCHDOG=1") > beats + 1)
        first.kill(signal.SIGTERM)
        assert any(line.startswith("EXTEND_TIMEOUT_USEC=") for line in manager.receive()[manager.received.index("STOPPING=1"):]), manager.received
        assert manager.received[-1] == "STATUS=stopping" or manager.received[-1].startswith(("EXTEND_", "WATCHDOG")), manager.received[-3:]
        assert manager.received.count("READY=1") == 1


if __name__ == "__main__":
    run([a_member_reports_readiness_and_quorum_status_to_the_service_manager])
