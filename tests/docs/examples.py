"""Runs the `console` blocks of a page of the manual, as a reader would type them.

All blocks of a page share one bash in an empty folder, with `quorate` and etcdctl in PATH and a cluster of three nodes. That cluster is either
open, like that of `make run`, or secure, as `quorate init` and `quorate join` make it. A block with the tag `console` runs on both. A block
with the tag `console open` or `console secure` runs only on that one, so the text before it must tell the reader. A page that sets up its
own secure cluster runs without any other.

A line `$ COMMAND` is executed, and a trailing backslash or a here-document continues it. The lines below it are the expected output, in
which `...` matches any text, or any number of lines if it stands alone. Standard output and standard error are merged, and consecutive blanks
count as one. Each command runs once, right after the previous one, so a page must do its own waiting.

127.0.0.1:PORT is mapped to a port that the test owns, and PID-OF-n1 is replaced by that node's process id.
"""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, ROOT, Cluster, free_ports
from harness.crashes import expect_exit
from harness.secure_cluster import SecureCluster, consecutive_free_ports

# The long timeouts keep a busy machine from causing elections and errors.
ELECTION_TIMEOUT = "1s"
PATIENT_NODE = ("--election-timeout", ELECTION_TIMEOUT)
PATIENT_COMMANDS = {"QUORATE_COMMAND_TIMEOUT": "30s"}


def blocks(page, *tags):
    """Yields (first line number, lines) for each code block whose opening fence has one of the tags."""
    lines, begun = [], None
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if begun is None and line.startswith("```") and line.removeprefix("```") in tags:
            lines, begun = [], number + 1
        elif begun is not None and line == "```":
            yield begun, lines
            begun = None
        elif begun is not None:
            lines.append(line)


def can_mount():
    return subprocess.run("unshare -rm mount -t tmpfs none /tmp", shell=True, capture_output=True).returncode == 0


def is_unfinished(command):
    return command.endswith("\\") or ("<<'EOF'" in command and not command.endswith("\nEOF"))


def commands(page, *tags):
    """Yields (location, command, expected output) for each line that starts with `$ `. In a block without one, every line is a command."""
    for first, lines in blocks(page, *tags):
        typed = any(line.startswith("$ ") for line in lines)
        if any(line.startswith("$ unshare") for line in lines) and not can_mount():
            print(f"      {page.relative_to(ROOT)}:{first}: cannot mount a small file system here: not run")
            continue
        found = []
        for number, line in enumerate(lines, first):
            if found and is_unfinished(found[-1][1]) and not found[-1][2]:
                found[-1][1] += "\n" + line
            elif line.startswith("$ ") or (not typed and line.strip()):
                found.append([f"{page.relative_to(ROOT)}:{number}", line.removeprefix("$ "), []])
            elif found:
                found[-1][2].append(line)
        yield from found


class Shell:
    """The bash process that runs the commands of one page. close() also kills the processes that it started."""

    def __init__(self, directory, environment):
        self.process = subprocess.Popen(["bash", "--noprofile", "--norc"], cwd=directory, env=environment, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def type(self, command):
        """Runs a command, and returns its output and exit status."""
        self.process.stdin.write(f"{command}\nprintf '\\036%s\\n' $?\n")
        self.process.stdin.flush()
        watchdog = threading.Timer(PATIENCE_SECONDS, self.close)  # Some examples loop until a condition holds.
        watchdog.start()
        output = ""
        while "\036" not in output and (line := self.process.stdout.readline()):
            output += line
        watchdog.cancel()
        assert "\036" in output, f"{command}\nhung, or ended the shell: {output}"
        output, _, status = output.rpartition("\036")
        return output, int(status)

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def matches(expected, output):
    """Whether a command printed what the page shows."""
    def plain(text):
        return re.sub(r"[ \t]+", " ", text).strip()

    pattern = ""
    for line in expected:
        pattern += "(?:.*\n)*" if line.strip() == "..." else ".*".join(re.escape(plain(part)) for part in line.split("...")) + " ?\n"
    lines = [line for line in output.splitlines() if not line.endswith(" s so far")]  # A busy machine shows progress for quick commands too.
    return re.fullmatch(pattern, "".join(plain(line) + "\n" for line in lines)) is not None


class Reader:
    """Types a page's commands for one cluster, whose `kind` is "open" or "secure". `variables` tell the commands how to reach it."""

    def __init__(self, kind, directory, nodes, variables):
        self.kind, self.nodes, self.variables = kind, nodes, variables
        self.folder, self.programs = directory / "page", directory / "programs"
        self.ports = {}  # Maps the page's ports to the test's.
        for at, node in enumerate(nodes):
            for offset, address in enumerate((node.etcd, node.peer, node.admin)):
                self.map_port(2379 + 100 * at + offset, address)

        self.folder.mkdir()
        self.programs.mkdir()
        (self.folder / "clients").symlink_to(ROOT / "clients")
        (self.programs / "quorate").symlink_to(pathlib.Path(QUORATE).resolve())
        if nodes:
            self.add_etcdctl(nodes[0].etcd)

    def add_etcdctl(self, default_endpoint):
        # etcdctl refuses a flag whose variable is set as well.
        (self.programs / "etcdctl").write_text(f'''#!/bin/sh
case "$*" in *--endpoints*) ;; *) export ETCDCTL_ENDPOINTS="${{ETCDCTL_ENDPOINTS:-{default_endpoint}}}" ;; esac
exec {pathlib.Path(ETCDCTL).resolve()} "$@"
''')
        (self.programs / "etcdctl").chmod(0o755)

    def map_port(self, port_in_page, address):
        self.ports[port_in_page] = int(address.rpartition(":")[2])

    def localize(self, text):
        """Replaces the page's ports and process ids by the test's."""
        # `init` and `join` derive a node's other ports from the one that they are given.
        for first in map(int, re.findall(r"(?:quorate init|--address) 127\.0\.0\.1:(\d+)", text)):
            if first not in self.ports:
                self.ports.update(enumerate(consecutive_free_ports(), first))

        def own_port(match):
            port = int(match[0])
            if port not in self.ports:
                (self.ports[port],) = free_ports(1)
            return str(self.ports[port])

        text = re.sub(r"PID-OF-n(\d)", lambda match: str(self.nodes[int(match[1]) - 1].process.pid), text)
        return re.sub(r"(?:(?<=127\.0\.0\.1:)|(?<=localhost:)|(?<=@127\.0\.0\.1 -p ))\d+", own_port, text)

    def follow(self, page):
        """Runs the page's blocks, and fails at the first command that does not print what the page shows."""
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "ETCD"))}
        shell = Shell(self.folder, {**kept, "PATH": f"{self.programs}:{kept['PATH']}", "ETCDCTL_API": "3", **PATIENT_COMMANDS, **self.variables})
        with contextlib.closing(shell):
            for place, command, expected in commands(page, "console", f"console {self.kind}"):
                if "kill -9" in command:  # The page chooses the node, for example the leader.
                    for node in self.nodes:
                        expect_exit(node.process, -signal.SIGKILL)

                output, status = shell.type(self.localize(command))
                wanted = self.localize("\n".join(expected)).splitlines()
                good = matches(wanted, output) and (status == 0 or expected)
                assert good, f"{place}: {command}\nprints (exit status {status})\n{output}instead of\n" + "\n".join(wanted)


@contextlib.contextmanager
def open_cluster():
    """Yields a Reader of a cluster like that of `quorate local --all-protocols`."""
    with Cluster(3, start=False, flags=("--journal", "all", *PATIENT_NODE)) as cluster:
        first = cluster.members[0]
        reader = Reader("open", cluster.directory, cluster.members, {"QUORATE_ENDPOINTS": first.etcd})
        (reader.folder / "quorate.local").symlink_to(cluster.directory)

        for at, member in enumerate(cluster.members):
            member.start(*reader.localize(f"--listen-zookeeper 127.0.0.1:{2181 + 10 * at} --listen-consul 127.0.0.1:{8500 + 10 * at}").split())
        cluster.wait_for_locks()
        subprocess.run([QUORATE, "wait", "--timeout", "2m", "--endpoints", first.etcd], check=True, capture_output=True)
        yield reader


@contextlib.contextmanager
def secure_cluster():
    """Yields a Reader of a cluster from `init --zookeeper --consul` and `join`. Its folder has root's profile and the recovery file."""
    with SecureCluster(3, "--zookeeper", "--consul", serve_flags=PATIENT_NODE) as cluster:
        first = cluster.nodes[0]
        reader = Reader("secure", cluster.directory, cluster.nodes, {"QUORATE_PROFILE": "root.profile"})
        shutil.copy(cluster.create_profile("root"), reader.folder / "root.profile")
        shutil.copy(cluster.recovery_file, reader.folder / "quorate-recovery.pem")

        # A block that runs on both clusters names the open one's port, and its page tells the reader the other.
        for port in (2181, 2281):
            reader.map_port(port, first.zookeeper)
        reader.map_port(8501, first.consul)
        cluster.run("wait", "--timeout", "2m")
        yield reader


@contextlib.contextmanager
def empty_machine():
    """Yields a Reader without a cluster, for a page that runs `init` and `join` itself. The page's temporary folders are removed afterwards."""
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as directory:
        yield Reader("secure", pathlib.Path(directory), [], {"TMPDIR": directory, "QUORATE_ELECTION_TIMEOUT": ELECTION_TIMEOUT})
