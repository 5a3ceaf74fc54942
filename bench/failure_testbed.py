"""Provides the cluster of bench/failures.py, and the faults that it injects. No fault needs any help from the server."""
import contextlib
import ctypes
import dataclasses
import errno
import fcntl
import json
import os
import pathlib
import platform
import re
import resource
import struct
import subprocess
import threading
import time
import typing

from harness.bench import servers
from harness.cluster import wait_for

LIBC = ctypes.CDLL(None, use_errno=True)
DIRECTORY = pathlib.Path("/run/failures")  # It is on a tmpfs that only this process and its children see.
DATA_MIB, LAG_MIB, CATCH_UP_RATE = 68, 16, "24mbit"  # For the faults in which a follower is behind.
ROLES = ("leader", "follower")
Counter = typing.Callable[[], int]


def shell(script: str) -> str:
    return subprocess.check_output(["sh", "-ec", script], text=True)


def checked(result: int, call: str) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{call}: {os.strerror(ctypes.get_errno())}")
    return result


class SyncInjector:
    """Intercepts fsync and fdatasync in all later children of this thread, with a seccomp filter. See seccomp_unotify(2)."""

    SYSTEM_CALLS = {"x86_64": (317, 74, 75), "aarch64": (277, 82, 83)}  # seccomp, fsync, fdatasync
    RECEIVE, SEND, CONTINUE = 0xC0502100, 0xC0182101, 1

    def __init__(self) -> None:
        self.pid, self.error, self.hits = 0, 0, 0
        self.delay: float | None = None  # None means that the call never returns.
        self.paths = ""  # Only syncs of files whose path matches this pattern are affected.
        seccomp, fsync, fdatasync = self.SYSTEM_CALLS[platform.machine()]
        load, jump_if_equal, finish, allow, notify = 0x20, 0x15, 0x06, 0x7FFF0000, 0x7FC00000
        program = [(load, 0, 0, 0), (jump_if_equal, 2, 0, fsync), (jump_if_equal, 1, 0, fdatasync), (finish, 0, 0, allow), (finish, 0, 0, notify)]
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in program))
        set_filter, new_listener, wait_killable = 1, 8, 32  # Without the last flag, each signal of Go's runtime would restart a delayed call.
        header = struct.pack("HP", len(program), ctypes.addressof(code))
        self.listener = checked(LIBC.syscall(seccomp, set_filter, new_listener | wait_killable, header), "seccomp")
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            with contextlib.suppress(FileNotFoundError, InterruptedError):  # The caller was interrupted or killed.
                call, thread, descriptor = struct.unpack_from("QI20xQ", fcntl.ioctl(self.listener, self.RECEIVE, bytes(80)))
                task = f"/proc/{self.pid}/task/{thread}"
                if not os.path.exists(task) or not re.search(self.paths, os.path.realpath(f"{task}/fd/{descriptor}")):
                    self.reply(call, 0)
                    continue
                self.hits += 1
                if self.delay is not None:
                    threading.Timer(self.delay, self.reply, (call, self.error)).start()

    def reply(self, call: int, error: int) -> None:
        with contextlib.suppress(FileNotFoundError):
            fcntl.ioctl(self.listener, self.SEND, struct.pack("QqiI", call, 0, -error, 0 if error else self.CONTINUE))


class Testbed(servers.Cluster):  # type: ignore[misc]
    """Runs three members, each with its own network namespace and its own ext4 file system, and injects faults into one of them.

    The calling process moves to new network and mount namespaces, so a process can have only one Testbed. Its network namespace holds
    the clients, and routes between the members. Each member has one link for clients and one for peers. The kernel removes all links,
    mounts and loop devices when the process and the members have ended.

    Each fault returns a function that counts how often the fault took effect.
    """

    def __init__(self, command_of: typing.Callable[["Testbed", int], list[str]], cleanup: contextlib.ExitStack) -> None:
        new_mount_namespace, new_network_namespace = 0x20000, 0x40000000
        checked(LIBC.unshare(new_mount_namespace | new_network_namespace), "unshare")
        shell(f"""mount --make-rprivate /; mount -t tmpfs none /run; mkdir {DIRECTORY}
                  ip link set lo up; echo 1 >/proc/sys/net/ipv4/ip_forward
                  nft 'add table ip faults; add counter faults lost; add chain faults peers {{ type filter hook forward priority 0; }}'""")
        self.directory, self.cleanup = DIRECTORY, cleanup
        self.faulty, self.healthy_members = 0, [1, 2]
        self.clients = [f"10.1.{n}.2:2379" for n in (1, 2, 3)]
        self.peers = self.advertised = [f"10.2.{n}.2:2380" for n in (1, 2, 3)]
        self.admins = ["127.0.0.1:2381"] * 3
        for n in (1, 2, 3):
            shell(f"""cd {DIRECTORY}; mkdir n{n}; truncate -s 1G n{n}.img; mkfs.ext4 -q -m 0 n{n}.img; mount -o loop n{n}.img n{n}
                      rmdir n{n}/lost+found; ip netns add n{n}; ip -n n{n} link set lo up""")
            for link, network in ((f"client{n}", f"10.1.{n}"), (f"peer{n}", f"10.2.{n}")):
                shell(f"""ip link add {link} up type veth peer name {link} netns n{n}; ip address add {network}.1/24 dev {link}
                          ip -n n{n} link set {link} up; ip -n n{n} address add {network}.2/24 dev {link}""")
            shell(f"ip -n n{n} route add 10.2.0.0/16 via 10.2.{n}.1")
        self.syncs = SyncInjector()
        self.commands = [["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net=/run/netns/n{i + 1}", *command_of(self, i)] for i in range(3)]
        self.processes: list[typing.Any] = [None] * 3
        for i in range(3):
            self.start(i)
            cleanup.callback(self.processes[i].wait)
            cleanup.callback(self.processes[i].kill)

    def choose(self, role: str) -> None:
        """Chooses the faulty member. If that is a follower, the first healthy member is the leader."""
        wait_for("a healthy cluster", lambda: all(self.healthy(client) for client in self.clients))
        leader = self.leader()
        order = [leader, (leader + 1) % 3, (leader + 2) % 3]
        self.faulty = order.pop(0 if role == "leader" else 1)
        self.healthy_members = order

    @property
    def process(self) -> typing.Any:
        return self.processes[self.faulty]

    def log(self, member: int) -> str:
        return (DIRECTORY / f"n{member + 1}.log").read_text(errors="replace")

    def volume(self) -> pathlib.Path:
        path = DIRECTORY / f"n{self.faulty + 1}"
        if not path.is_mount():  # Otherwise a fault would hit the file system around it.
            raise RuntimeError(f"{path} is not mounted")
        return path

    def log_counter(self, pattern: str) -> Counter:
        return lambda: len(re.findall(pattern, self.log(self.faulty), re.IGNORECASE))

    def crash(self) -> Counter:
        self.process.kill()
        return lambda: int(self.process.poll() is not None)

    def disturb_syncs(self, delay: float | None, error: int = 0) -> Counter:
        self.syncs.delay, self.syncs.error = delay, error
        self.syncs.pid = self.process.pid
        return lambda: self.syncs.hits

    def hang_flushes(self) -> Counter:
        self.syncs.paths = "/keyspace/|/snap/db$"
        return self.disturb_syncs(None)

    def fill(self, mib: int) -> None:
        """Writes that much through the last healthy member, in many small entries."""
        value_bytes = 6000
        subprocess.run([servers.QUORATE, "bench", "fill", "--endpoints", self.clients[self.healthy_members[-1]], "--batch", "1", "--conns", "32",
                        "--keys", str((mib << 20) // value_bytes), "--value-bytes", str(value_bytes)], check=True, capture_output=True)

    def crash_while_a_follower_lags(self) -> Counter:
        self.fill(DATA_MIB)
        self.narrow_link(CATCH_UP_RATE, self.healthy_members[0])
        self.fill(LAG_MIB)
        return self.crash()

    def outrun_follower(self) -> Counter:
        count_throttling = self.narrow_link(CATCH_UP_RATE, self.faulty)
        self.fill(DATA_MIB)
        return count_throttling

    def freeze_volume(self) -> Counter:
        # A process that waits for a frozen file system cannot be killed. The shell thaws it when its input closes, even if this process is killed.
        script = 'trap "" PIPE; fsfreeze --freeze "$0" || exit; echo; read _; fsfreeze --unfreeze "$0"'
        freezer = subprocess.Popen(["sh", "-c", script, self.volume()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        self.cleanup.enter_context(freezer)
        if not (freezer.stdout and freezer.stdout.readline()):
            raise RuntimeError("fsfreeze failed")
        return lambda: shell(f"ps -L -o state= -p {self.process.pid}").count("D")

    def fill_disk(self) -> Counter:
        with open(self.volume() / "filler", "wb") as filler:
            size = 0
            for step in (1 << 24, 1 << 18, 1 << 12):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), size, step)
                        size += step
        return self.log_counter("no space left|disk is full")

    def deny_descriptors(self) -> Counter:
        standard_streams = 3
        resource.prlimit(self.process.pid, resource.RLIMIT_NOFILE, (standard_streams, standard_streams))
        return self.log_counter("too many open files")

    def drop(self, *matches: str) -> Counter:
        """Drops the peer packets that match. In an nftables match, {faulty} and {other} are the links of two members."""
        links = {"faulty": f"peer{self.faulty + 1}", "other": f"peer{self.healthy_members[0] + 1}"}
        rules = "; ".join(f"add rule faults peers {match.format(**links)} counter name lost drop" for match in matches)
        shell(f"nft 'flush chain faults peers; {rules}'")
        return lambda: int(json.loads(shell("nft -j list counter faults lost"))["nftables"][-1]["counter"]["packets"])

    def flap_link(self, seconds: float) -> Counter:
        down = ("iif {faulty}", "oif {faulty}")

        def flap() -> None:
            while True:
                time.sleep(seconds)
                self.drop()
                time.sleep(seconds)
                self.drop(*down)

        threading.Thread(target=flap, daemon=True).start()
        return self.drop(*down)

    def narrow_link(self, rate: str, member: int) -> Counter:
        n = member + 1
        ends = ("tc", f"tc -n n{n}")
        for tc in ends:
            shell(f"{tc} qdisc add dev peer{n} root tbf rate {rate} burst 4kb latency 200ms")
        return lambda: sum(json.loads(shell(f"{tc} -s -j qdisc show dev peer{n}"))[0]["overlimits"] for tc in ends)

    def starve_cpu(self, microseconds_per_100_ms: int) -> Counter:
        version_1 = pathlib.Path("/sys/fs/cgroup/cpu")
        parent, limit = (version_1, "cpu.cfs_quota_us") if version_1.exists() else (version_1.parent, "cpu.max")
        group = parent / f"quorate-failures-{os.getpid()}"
        group.mkdir()
        self.cleanup.callback(group.rmdir)
        self.cleanup.callback(self.process.wait)
        self.cleanup.callback((group / limit).write_text, "1000000")  # A process needs CPU time to exit.
        self.cleanup.callback(self.process.kill)
        (group / "cgroup.procs").write_text(str(self.process.pid))
        (group / limit).write_text(str(microseconds_per_100_ms))
        return lambda: int(re.findall(r"nr_throttled (\d+)", (group / "cpu.stat").read_text())[0])


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    inject: typing.Callable[[Testbed], Counter]
    evidence: str  # What the counter counts.
    latent: bool = False  # A server notices a latent fault only when it next allocates or opens a file.
    roles: tuple[str, ...] = ROLES
    flags: dict[str, list[str]] = dataclasses.field(default_factory=dict)  # Further flags for each kind of server.


SHORT_LOG = {"quorate": ["--log-keep", "8MiB", "--memory", "128MiB"], "etcd": ["--snapshot-count", "1000"]}
FAULTS = {
    "crash": Fault("Crash (`kill -9`)", Testbed.crash, "killed processes"),
    "hung-sync": Fault("Syncs hang", lambda bed: bed.disturb_syncs(None), "hung syncs"),
    "hung-flush": Fault("Flushes hang", Testbed.hang_flushes, "hung syncs", latent=True),
    "frozen": Fault("Frozen volume", Testbed.freeze_volume, "blocked threads"),
    "slow-sync": Fault("Syncs take 200 ms", lambda bed: bed.disturb_syncs(0.2), "delayed syncs"),
    "full": Fault("Full disk", Testbed.fill_disk, "logged errors", latent=True),
    "io-error": Fault("I/O errors", lambda bed: bed.disturb_syncs(0, errno.EIO), "failed syncs"),
    "descriptors": Fault("No file descriptors", Testbed.deny_descriptors, "logged errors", latent=True),
    "no-inbound": Fault("Hears nobody", lambda bed: bed.drop("oif {faulty}"), "dropped packets"),
    "no-outbound": Fault("Nobody hears it", lambda bed: bed.drop("iif {faulty}"), "dropped packets"),
    "one-link": Fault("One link is cut", lambda bed: bed.drop("iif {faulty} oif {other}", "iif {other} oif {faulty}"), "dropped packets"),
    "large-packets": Fault("Large packets are lost", lambda bed: bed.drop("iif {faulty} meta length > 1400", "oif {faulty} meta length > 1400"),
                           "dropped packets"),
    "narrow": Fault("Narrow link", lambda bed: bed.narrow_link("256kbit", bed.faulty), "throttling events"),
    "flapping": Fault("Flapping link", lambda bed: bed.flap_link(2), "dropped packets"),
    "cpu": Fault("Starved CPU", lambda bed: bed.starve_cpu(1000), "throttled periods"),
    "lagging": Fault("Crash while a follower lags", Testbed.crash_while_a_follower_lags, "killed processes", roles=("leader",)),
    "snapshot": Fault("Needs a snapshot", Testbed.outrun_follower, "throttling events", roles=("follower",), flags=SHORT_LOG),
}
