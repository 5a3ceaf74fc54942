#!/usr/bin/env python3
"""Gives a test a private network with the addresses and the hosts file that it chooses. Nothing outside can reach its ports.

As a program, it runs suites in such a network, and sets QUORATE_TEST_HOST for them (cluster.py):

    network.py both COMMAND...    `localhost` has both IP families, and the servers listen on that name
    network.py ipv6 COMMAND...    the machine has no IPv4 address, and the servers listen on ::1
"""
import contextlib
import ctypes
import fcntl
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import time

BOTH_FAMILIES = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n"  # As on Debian and in Docker.
SIOCSIFFLAGS, SIOCSIFADDR, SIOCDIFADDR, IFF_UP = 0x8914, 0x8916, 0x8936, 1
CLONE_NEWNET = 0x40000000
NODES_MAX = 20  # Each node of a SpacesCluster has its own address.


def isolate():
    """Executes this program again in new namespaces, where it may call `enter`. Exits with the status of a skip if it cannot."""
    if os.environ.get("QUORATE_PRIVATE_NETWORK"):
        return
    unshare = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--mount", "--net"]
    if subprocess.run([*unshare, "true"]).returncode != 0 or not os.path.exists("/proc/net/if_inet6"):
        print("this machine gives no namespaces, or its kernel has no IPv6")
        sys.exit(77)
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, "QUORATE_PRIVATE_NETWORK": "1"})


def change_ipv6_address(request, address):
    with socket.socket(socket.AF_INET6) as any_socket:
        fcntl.ioctl(any_socket, request, struct.pack("16sIi", socket.inet_pton(socket.AF_INET6, address), 128, socket.if_nametoindex("lo")))


def add_ipv6_address(address):
    change_ipv6_address(SIOCSIFADDR, address)
    for _ in range(3000):  # The kernel enables the address a moment later.
        with socket.socket(socket.AF_INET6) as probe, contextlib.suppress(OSError):
            probe.bind((address, 0, 0, socket.if_nametoindex("lo")))
            return
        time.sleep(0.01)
    raise AssertionError(f"{address} has not become usable")


def enter(hosts=BOTH_FAMILIES, ipv4=True, ipv6=("::1",)):
    """Moves this thread and its later children to a new network. That has 127.0.0.0/8 if `ipv4` is true, and the addresses in `ipv6`."""
    assert os.environ.get("QUORATE_PRIVATE_NETWORK"), "call isolate first"
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")

    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        if not ipv4:  # Setting the address 0.0.0.0 removes the interface's address.
            fcntl.ioctl(any_socket, SIOCSIFADDR, struct.pack("16sH22x", b"lo", socket.AF_INET))
    for address in set(ipv6) - {"::1"}:
        add_ipv6_address(address)
    if "::1" not in ipv6:
        change_ipv6_address(SIOCDIFADDR, "::1")

    # Nothing can be mounted on top of a deleted file. So the file is on its own file system, which ends with the namespace.
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["mount", "-t", "tmpfs", "hosts", folder], check=True)
        pathlib.Path(folder, "hosts").write_text(hosts)
        subprocess.run(["mount", "--bind", f"{folder}/hosts", "/etc/hosts"], check=True)
        subprocess.run(["umount", folder], check=True)


if __name__ == "__main__":
    if len(sys.argv) < 3 or sys.argv[1] not in ("both", "ipv6"):
        sys.exit(__doc__)
    isolate()
    has_ipv4 = sys.argv[1] == "both"
    enter(ipv4=has_ipv4, ipv6=["::1", *(f"fd00::{node}" for node in range(1, NODES_MAX + 1))])
    os.execvpe(sys.argv[2], sys.argv[2:], {**os.environ, "QUORATE_TEST_HOST": "localhost" if has_ipv4 else "::1"})
