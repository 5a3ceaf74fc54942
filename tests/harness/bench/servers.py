"""Servers to measure: started side by side on this machine, found healthy, asked who leads, cut off from each other. For the scripts of
bench/ and tools/run-bench; standard library only."""
import json
import os
import pathlib
import platform
import re
import socket
import subprocess
import sys
import threading
import time
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[3]
QUORATE = pathlib.Path(os.environ.get("QUORATE_BINARY", ROOT / "build/release/quorate"))
PEERS = ROOT / "build/newest-peers"
ETCD = pathlib.Path(os.environ.get("QUORATE_ETCD", PEERS / "usr/bin/etcd")).resolve()
PAGE = ROOT / "docs/dev/measurements.md"
PATIENCE_SECONDS = 60
NO_QUOTA = ["--quota-backend-bytes", str(1 << 40)]  # For Quorate and etcd alike.


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for s in sockets:
        s.bind(("127.0.0.1", 0))
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


class Cluster:
    """`with Cluster(...)`: up and healthy inside, ended afterwards. With `wire`, members reach one another through it."""

    def __init__(self, name, nodes, directory, command_of, wire=None):
        self.name, self.directory, self.processes = name, directory, []
        ports = free_ports(3 * nodes)
        self.clients = [f"127.0.0.1:{port}" for port in ports[:nodes]]
        self.peers = [f"127.0.0.1:{port}" for port in ports[nodes:2 * nodes]]
        self.admins = [f"127.0.0.1:{port}" for port in ports[2 * nodes:]]
        self.advertised = [wire.pass_on(peer, self) for peer in self.peers] if wire else self.peers
        self.commands = [command_of(self, i) for i in range(nodes)]

    def __enter__(self):
        self.directory.mkdir(parents=True)
        self.processes = [None] * len(self.commands)
        for i in range(len(self.commands)):
            self.start(i)
        self.wait_healthy()
        return self

    def start(self, i):
        # The benchmarks administer their clusters without credentials. This is a variable, because version 0.9.0 does not know the flag.
        variables = {**os.environ, "QUORATE_INSECURE": "true"}
        with open(self.directory / f"n{i + 1}.log", "ab") as log:
            self.processes[i] = subprocess.Popen(self.commands[i], stdout=log, stderr=log, cwd=self.directory, env=variables)

    def wait_healthy(self):
        end = time.monotonic() + PATIENCE_SECONDS
        while not all(self.healthy(client) for client in self.clients):
            if time.monotonic() > end or any(process.poll() is not None for process in self.processes):
                logs = "".join((self.directory / f"n{i + 1}.log").read_text(errors="replace")[-1500:] for i in range(len(self.commands)))
                self.__exit__()
                sys.exit(f"{self.name} did not come up:\n{logs}")
            time.sleep(0.02)

    def __exit__(self, *_):
        for process in filter(None, self.processes):
            process.terminate()
        for process in filter(None, self.processes):
            try:
                process.wait(timeout=PATIENCE_SECONDS)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    @staticmethod
    def healthy(client):
        try:
            with urllib.request.urlopen(f"http://{client}/health", timeout=5) as answer:
                return str(json.load(answer).get("health")) == "true"
        except (OSError, ValueError):
            return False

    def leader(self):
        """The number of the member that leads, once all agree."""
        while True:
            status = [self.status(client) for client in self.clients]
            ids = [one["header"]["member_id"] for one in status]
            if len({one.get("leader") for one in status}) == 1 and status[0].get("leader") in ids:
                return ids.index(status[0]["leader"])
            time.sleep(0.02)

    @staticmethod
    def status(client):
        request = urllib.request.Request(f"http://{client}/v3/maintenance/status", data=b"{}")
        with urllib.request.urlopen(request, timeout=5) as answer:
            return json.load(answer)

    def pids(self):
        return ",".join(str(process.pid) for process in self.processes)

    def target(self):
        return f"{self.name}={','.join(self.clients)}@{self.pids()}"

    def resident_mib(self):
        return sum(memory_mib(process.pid, "VmRSS") for process in self.processes)


def memory_mib(pid, field):
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(re.search(rf"^{field}:\s*(\d+) kB", status, re.M)[1]) / 1024


class Wire:
    """Between the members of a cluster: passes their connections on, and can cut one member off as a network does, without a word."""

    def __init__(self):
        self.cut_off, self.changed = None, threading.Condition()

    def pass_on(self, target, cluster):
        listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.accept, args=(listener, target, cluster), daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def accept(self, listener, target, cluster):
        while True:
            near, address = listener.accept()
            threading.Thread(target=self.connect, args=(near, address[1], target, cluster), daemon=True).start()

    def connect(self, near, port, target, cluster):
        ends = {cluster.peers.index(target), caller(port, near.getsockname()[1], cluster.processes)}
        self.wait_until_whole(ends)
        host, far_port = target.split(":")
        try:
            far = socket.create_connection((host, int(far_port)), timeout=5)
        except OSError:
            return near.close()
        far.settimeout(None)
        for s in (near, far):
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for source, sink in ((near, far), (far, near)):
            threading.Thread(target=self.carry, args=(source, sink, ends), daemon=True).start()

    def carry(self, source, sink, ends):
        try:
            while data := source.recv(65536):
                self.wait_until_whole(ends)
                sink.sendall(data)
        except OSError:
            pass
        for s in (source, sink):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def wait_until_whole(self, ends):
        with self.changed:
            self.changed.wait_for(lambda: self.cut_off not in ends)

    def cut(self, member):
        """None: nobody is cut off any more."""
        with self.changed:
            self.cut_off = member
            self.changed.notify_all()


def caller(port, listening_port, processes):
    """Returns the index of the process whose connection goes from `port` to `listening_port`, or None.

    Both ports are needed, because Linux may use one source port for connections to different destinations.

    Other programs do the searching. In Python, each of its thousand system calls would wait for the interpreter lock, and a busy relay
    would take longer than a peer's handshake may.
    """
    def output(*command):
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()
    ends = f'$2 == "0100007F:{port:04X}" && $3 == "0100007F:{listening_port:04X}"'
    inode = output("awk", f'{ends} && $4 == "01" {{ print $10; exit }}', "/proc/net/tcp")  # 01 means established.
    folders = {f"/proc/{process.pid}/fd": index for index, process in enumerate(processes) if process}
    return folders.get(output("find", *folders, "-lname", f"socket:?{inode}?", "-printf", "%h", "-quit")) if folders else None


def quorate_command(cluster, i):
    initial = ",".join(f"n{n + 1}={peer}" for n, peer in enumerate(cluster.advertised))
    command = [str(QUORATE), "serve", "--name", f"n{i + 1}", "--data-dir", f"n{i + 1}",
               "--listen-etcd", cluster.clients[i], "--listen-admin", cluster.admins[i]]
    return command + (["--initial-cluster", initial, "--listen-peer", cluster.peers[i]] if len(cluster.peers) > 1 else [])


def etcd_command(cluster, i):
    initial = ",".join(f"n{n + 1}=http://{peer}" for n, peer in enumerate(cluster.advertised))
    return [str(ETCD), "--name", f"n{i + 1}", "--data-dir", f"n{i + 1}", "--log-level", "error",
            "--listen-client-urls", f"http://{cluster.clients[i]}", "--advertise-client-urls", f"http://{cluster.clients[i]}",
            "--listen-peer-urls", f"http://{cluster.peers[i]}", "--initial-advertise-peer-urls", f"http://{cluster.advertised[i]}",
            "--initial-cluster", initial]


def tls_flags(directory: pathlib.Path) -> list[str]:
    """Returns the flags that give Quorate or etcd a self-signed certificate, which is created in `directory` on first use."""
    certificate, key = str(directory / "tls.pem"), str(directory / "tls.key")
    if not pathlib.Path(key).exists():
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench",
                        "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return ["--cert-file", certificate, "--key-file", key]


def etcd_name():
    """Returns a name such as "etcd 3.5.30". Exits if etcd is missing."""
    if not os.access(ETCD, os.X_OK):
        print(f"{ETCD} is missing: run tools/install-packages newest-peers", file=sys.stderr)
        sys.exit(2)
    return subprocess.check_output([ETCD, "--version"], text=True).splitlines()[0].replace("etcd Version:", "etcd")


def quorate_name(program: str) -> str:
    """Returns a name such as "Quorate 0.9.0"."""
    return "Quorate " + subprocess.check_output([program, "version"], text=True).partition("quorate version: ")[2].split()[0]


def commit() -> str:
    """Returns the commit that the measured program was built from. It ends in "+" if the build had uncommitted changes."""
    version = subprocess.check_output([QUORATE, "version"], text=True)
    return "".join(re.search(r"^commit: (\w{1,8})\w*(\+?)$", version, re.M).groups())


def machine():
    model = next((line.split(":", 1)[1].strip() for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines()
                  if line.startswith("model name")), platform.machine())
    memory = next(int(line.split()[1]) for line in pathlib.Path("/proc/meminfo").read_text().splitlines() if line.startswith("MemTotal:"))
    device = subprocess.run(["df", "--output=fstype", str(ROOT)], capture_output=True, text=True).stdout.split()[-1:]
    return (f"{os.cpu_count()} CPUs ({model}), {memory / 2**20:.0f} GiB of memory, Linux {platform.release()}, "
            f"data on {device[0] if device else 'an unknown file system'}")


def sync_microseconds(directory):
    """The median time of a 200-byte append and fdatasync here: what a lone write cannot beat."""
    times = []
    with open(directory / "sync-probe", "wb", buffering=0) as file:
        for _ in range(200):
            file.write(b"x" * 200)
            begun = time.perf_counter()
            os.fdatasync(file.fileno())
            times.append(time.perf_counter() - begun)
    os.remove(directory / "sync-probe")
    return sorted(times)[len(times) // 2] * 1e6


def without_targets(text):
    """Returns `text` without the final "target" and "met" columns of its tables. The scripts print them, but the manual omits them."""
    lines, has_targets = [], False
    for line in text.split("\n"):
        has_targets = line.endswith("| target | met |") or (has_targets and line.startswith("|"))
        lines.append(line.rsplit("|", 3)[0] + "|" if has_targets else line)
    return "\n".join(lines)


def write_section(begin, end, text):
    """Puts `text` between two marks of docs/dev/measurements.md.

    A first paragraph with the date, commit and machine goes to measurements.json, and the page keeps only its command.
    """
    if origin := re.match(r"Measured [^`\n]*(`[^`]*`).*", text):
        file = ROOT / "docs/dev/measurements.json"
        section = begin.removeprefix("<!-- ").partition(":")[0]
        file.write_text(json.dumps({**json.loads(file.read_text()), section: origin[0]}, indent=1) + "\n")
        text = origin[1] + text[origin.end():]
    before, rest = PAGE.read_text().split(begin, 1)
    PAGE.write_text(f"{before}{begin}\n\n{without_targets(text)}\n\n{end}{rest.split(end, 1)[1]}")


def publish(script, name, lines, write):
    """Prints each line as soon as it is measured. With `write`, the lines then replace the section `name` of the performance page."""
    printed = []
    for line in lines:
        print(line, flush=True)
        printed.append(line)
    if write:
        write_section(f"<!-- {name}: written by {script} -->", f"<!-- end of {name} -->", "\n".join(printed))
