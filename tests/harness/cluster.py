"""Real `quorate serve` processes for the tests: start, kill, restart, wait for a condition. Standard library only."""
import collections
import functools
import http.client
import json
import os
import pathlib
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from harness import sanitizers
from harness.suite import Skipped, run, select  # noqa: F401: the suites import these from here

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
QUORATE = os.environ.get("QUORATE_BINARY", str(ROOT / "build/release/quorate"))
ETCDCTL = os.environ.get("QUORATE_ETCDCTL", str(ROOT / "build/peers/usr/bin/etcdctl"))
PROTOCOL = os.environ.get("QUORATE_PROTOCOL", "raft")
HOST = os.environ.get("QUORATE_TEST_HOST", "127.0.0.1")  # Where the servers listen. network.py sets the variable.
FAMILY = socket.AF_INET6 if ":" in HOST else socket.AF_INET
# tools/mutants selects a fault with these. A suite that gives its servers a clean environment must pass them on.
MUTANT_VARIABLES = {key: value for key, value in os.environ.items() if key.startswith("QUORATE_MUTANT")}
OTHER_PROTOCOLS = [protocol for protocol in ("raft", "paxos", "zab") if protocol != PROTOCOL]
SANITIZER_FLAGS = sanitizers.flags_of(QUORATE)  # empty for an ordinary build
REPORTS = sanitizers.Reports(ROOT / "tools/tsan.supp") if SANITIZER_FLAGS else None
PATIENCE_SECONDS = 360 if SANITIZER_FLAGS else 120  # for a condition that must come true; generous because the machine may be busy
PATIENT_ETCDCTL = ("--dial-timeout=30s", "--command-timeout=30s")  # for what must succeed: its own limits are 2 s and 5 s


class CommandFailed(AssertionError):
    """Ends a test; within wait_for it means "not yet"."""


def address_of(port, host=HOST):
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def split_address(address):
    """Returns the host, without brackets, and the port."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


class Ports:
    """Blocks of ports that this process has to itself among all tests on this machine, below those that the kernel gives to outgoing
    connections. A block belongs to the process that holds its name, an abstract unix socket, so it is released however the process ends.

    A port stays unusable for a minute after a connection on it has ended, so earlier tests can leave a block with very few free ports.
    Starting that block again would give one port to two members of a cluster. The process therefore claims further blocks first.
    """

    FIRST, BLOCK, BLOCKS, OWN_BLOCKS_MAX = 10_000, 200, 110, 5
    lock = threading.Lock()  # threads that began together would each take a block, and all but one give it back

    def __init__(self):
        self.names, self.owned, self.untried = [], [], collections.deque()
        self.claim_block()
        assert self.owned, "every block of ports is taken"

    def claim_block(self):
        name = socket.socket(socket.AF_UNIX)
        for block in range(self.BLOCKS):
            try:
                name.bind(f"\0quorate-test-ports-{block}")
            except OSError:
                continue
            first = self.FIRST + block * self.BLOCK
            self.names.append(name)
            self.owned.extend(range(first, first + self.BLOCK))
            self.untried.extend(range(first, first + self.BLOCK))
            return
        name.close()

    def next_candidate(self):
        if not self.untried and len(self.names) < self.OWN_BLOCKS_MAX:
            self.claim_block()
        if not self.untried:
            self.untried.extend(self.owned)
        return self.untried.popleft()

    def take(self):
        for _ in range(self.BLOCK * self.OWN_BLOCKS_MAX):
            port = self.next_candidate()
            with socket.socket(FAMILY) as s:
                try:
                    s.bind((HOST, port))
                    return port
                except OSError:
                    pass  # somebody else's, or a connection on it ended a moment ago
        raise AssertionError("every port of this test's blocks is in use")


@functools.cache
def ports():
    return Ports()


def free_ports(count, block=None):
    """Returns different ports that are free now, from `block` or else from the process's own blocks.

    After all of those blocks, the same ports come again, even if a member that is down still needs one. A test that starts many clusters
    beside a lasting one must therefore give them a block of their own.
    """
    with Ports.lock:
        return [(block or ports()).take() for _ in range(count)]


def wait_for(what, condition):
    """Waits until condition() is true; fails with `what` when it does not become true."""
    end = time.monotonic() + PATIENCE_SECONDS
    last = None
    while time.monotonic() < end:
        try:
            result = condition()
            if result:
                return result
        except (OSError, subprocess.SubprocessError, ValueError, http.client.HTTPException, CommandFailed) as error:
            last = error
        time.sleep(0.05)
    raise AssertionError(f"gave up waiting for {what}" + (f": {last}" if last else ""))


def copy_data_dir(source, target):
    """Copies a folder that holds a member's files. shutil cannot copy the admin socket, which a killed member leaves behind."""
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("*.sock"))


class Proxy:
    """Passes the connections to one peer address on, until they are cut; it goes on to accept new ones."""

    def __init__(self, target):
        self.target = target
        self.lock, self.open, self.closed = threading.Lock(), set(), False
        self.listener = socket.create_server((HOST, 0), family=FAMILY)
        self.address = address_of(self.listener.getsockname()[1])
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while not self.closed:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            try:
                far = socket.create_connection(split_address(self.target), timeout=5)
                far.settimeout(None)
                for s in (near, far):
                    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            except OSError:
                near.close()
                continue
            with self.lock:
                self.open |= {near, far}
            threading.Thread(target=self.relay, args=(near, far), daemon=True).start()

    def relay(self, near, far):
        threading.Thread(target=self.carry, args=(far, near), daemon=True).start()
        self.carry(near, far)

    def carry(self, source, sink):
        try:
            while data := source.recv(65536):
                sink.sendall(data)
        except OSError:
            pass
        self.end([source, sink])

    def end(self, sockets):
        with self.lock:
            self.open -= set(sockets)
        for s in sockets:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
            s.close()

    def cut(self):
        with self.lock:
            sockets = list(self.open)
        self.end(sockets)

    def close(self):
        self.closed = True
        self.listener.close()
        self.cut()


class Member:
    def __init__(self, cluster, index, ports):
        self.cluster, self.name = cluster, f"n{index + 1}"
        self.etcd, self.peer, self.admin = map(address_of, ports)
        self.also_listens = []  # further addresses for clients, as --listen-etcd takes them
        self.data_dir = cluster.directory / self.name
        self.log = cluster.directory / f"{self.name}.log"
        self.process = None
        self.proxy = None
        self.binary = QUORATE
        self.open_files_max = None  # None: as many as the test itself
        self.own_flags, self.own_variables = (), {}  # Added to every start of this member.

    @property
    def advertised(self):
        return self.proxy.address if self.proxy else self.peer

    def start(self, *extra):
        command = [self.binary, "serve", "--name", self.name, "--data-dir", str(self.data_dir), "--protocol", self.cluster.protocol,
                   "--listen-etcd", ",".join([self.etcd, *self.also_listens]), "--listen-admin", self.admin, *self.cluster.flags,
                   *self.own_flags, *extra]
        if self.cluster.size > 1:
            command += ["--initial-cluster", ",".join(f"{m.name}={m.advertised}" for m in self.cluster.members)]
        # A recovered member listens for its former peers. A lone one would take the default port, which all suites share.
        is_recovered_alone = self.cluster.size == 1 and (self.data_dir / "before-recovery-1").exists() and "--listen-peer" not in command
        if self.proxy or is_recovered_alone:
            command += ["--listen-peer", self.peer]
        # It is a variable, because version 0.9.0 does not know the flag.
        variables = {**os.environ, **({"QUORATE_INSECURE": "true"} if self.cluster.is_declared_open else {}), **self.own_variables}
        with open(self.log, "ab") as log:
            limit = self.open_files_max
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=variables, preexec_fn=limit and (
                lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))))
        return self

    def kill(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        self.process.wait(timeout=PATIENCE_SECONDS)

    def healthy(self):
        with urllib.request.urlopen(f"{self.cluster.scheme}://{self.etcd}/health", timeout=10, context=self.cluster.tls_context) as answer:
            return json.load(answer).get("health") == "true"

    def status(self):
        """What `quorate status` says of this member."""
        done = subprocess.run([QUORATE, "status", "--json", "--endpoints", self.etcd], capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        return json.loads(done.stdout.strip().rpartition("\n")[2])

    def metric(self, name):
        with urllib.request.urlopen(f"http://{self.admin}/metrics", timeout=10) as answer:
            for line in answer.read().decode().splitlines():
                if line.startswith(name + " "):
                    return float(line.split()[1])
        raise ValueError(f"no metric {name}")

    def log_text(self):
        return self.log.read_text(errors="replace")

    def resident_bytes(self, peak=False):
        for line in pathlib.Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith("VmHWM:" if peak else "VmRSS:"):
                return int(line.split()[1]) * 1024
        raise ValueError("no VmRSS")


class Cluster:
    """`with Cluster(3) as cluster:` starts it and waits until it is healthy; everything is killed and removed at the end."""

    scheme, tls_context, grpc_credentials = "http", None, None  # A subclass whose ports use TLS overrides these.
    is_declared_open = True  # Most tests administer their clusters without credentials, whatever ports those have.

    def __init__(self, size, protocol=PROTOCOL, start=True, flags=(), proxies=False, port_block=None):
        self.size, self.protocol, self.start_all, self.flags = size, protocol, start, flags
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-test-"))
        self.members = []
        for index in range(size):
            self.members.append(Member(self, index, free_ports(3, port_block)))
            if proxies:
                self.members[index].proxy = Proxy(self.members[index].peer)

    def __enter__(self):
        if self.start_all:
            for member in self.members:
                member.start()
            self.wait_healthy()
        return self

    def __exit__(self, kind, *_):
        ended = {member.name: member.process.poll() for member in self.members if member.process}
        for member in self.members:
            if member.process and member.process.poll() is None:
                member.process.kill()
                member.process.wait()
            if member.proxy:
                member.proxy.close()
        if kind:
            print(f"---- exit statuses: {ended}", file=sys.stderr)
            for member in self.members:
                if member.log.exists():
                    print(f"---- the end of {member.name}'s log", *member.log_text().splitlines()[-15:], sep="\n", file=sys.stderr)
        shutil.rmtree(self.directory, ignore_errors=True)

    @property
    def endpoints(self):
        return ",".join(member.etcd for member in self.members)

    def wait_healthy(self):
        for member in self.members:
            wait_for(f"{member.name} to be healthy", member.healthy)

    def wait_for_locks(self):
        """Waits until each member has served a lock."""
        for member in self.members:
            command = [QUORATE, "locks", "run", "ready", "--endpoints", member.etcd, "--", "true"]
            wait_for(f"{member.name} to have locks", lambda: subprocess.run(command, capture_output=True, check=True, timeout=PATIENCE_SECONDS))

    def etcdctl(self, *arguments, endpoints=None, check=True, stdin=None):
        patience = PATIENT_ETCDCTL if check else ()
        done = subprocess.run([ETCDCTL, "--endpoints", endpoints or self.endpoints, *patience, *arguments], input=stdin, text=True,
                              capture_output=True, timeout=PATIENCE_SECONDS, env={**os.environ, "ETCDCTL_API": "3"})
        if check and done.returncode != 0:
            raise CommandFailed(f"etcdctl {' '.join(arguments)}: {done.stderr.strip()}")
        return done

    def leader(self):
        return wait_for("a leader", lambda: next((m for m in self.members if m.process.poll() is None and m.metric("quorate_is_leader")), None))

    def fill(self, mib, endpoints=None):
        """Writes that much, into keys bench/..."""
        member = next(m for m in self.members if m.process and m.process.poll() is None)
        done = subprocess.run([QUORATE, "bench", "fill", "--endpoints", endpoints or member.etcd, "--keys", str((mib << 20) // 16_000),
                               "--value-bytes", "16000", "--batch", "20", "--conns", "4"], capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, done.stdout + done.stderr

    def hashes(self):
        """[(revision, hash)] of every member, at the newest revision each has."""
        out = json.loads(self.etcdctl("endpoint", "hashkv", "-w", "json").stdout)
        return [(entry["HashKV"]["header"]["revision"], entry["HashKV"]["hash"]) for entry in out]

    def wait_equal_hashes(self):
        return wait_for("all members to have the same revision and hash", lambda: len(set(self.hashes())) == 1)


def assert_growth_below(limit_bytes, before, after):
    """Checks a process's resident memory. A sanitizer keeps freed memory and adds its own, so the check is left to ordinary builds."""
    assert SANITIZER_FLAGS or after - before < limit_bytes, f"the process grew from {before:,} to {after:,} bytes"
