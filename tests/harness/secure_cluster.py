"""Makes clusters with `quorate init` and `quorate join` on loopback, as a user without systemd would.

    with SecureCluster(3, "--consul") as cluster:
        shop = cluster.create_profile("shop", "--prefix", "shop/")
        quorate("put", "shop/a", "1", profile=shop)
"""
import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, address_of, free_ports, wait_for
from harness.processes import children_of, is_alive

PORTS_PER_NODE = 5


def quorate(*arguments, profile=None, check=True, cwd=None):
    """Runs the command, and returns the CompletedProcess. It gets `profile` through QUORATE_PROFILE."""
    variables = {**os.environ, **({"QUORATE_PROFILE": str(profile)} if profile else {})}
    command = [QUORATE, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env=variables, cwd=cwd, stdin=subprocess.DEVNULL)
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {' '.join(command[1:])}: {done.stdout}{done.stderr}")
    return done


def tls_context_of(profile):
    """Returns a context that trusts the profile's CA, and presents its certificate."""
    context = ssl.create_default_context(cafile=profile)
    context.load_cert_chain(profile)
    return context


def token_in(output):
    return next(line.split()[-1] for line in output.splitlines() if "quorate join " in line)


def consecutive_free_ports():
    while True:
        ports = free_ports(PORTS_PER_NODE)
        if ports == list(range(ports[0], ports[0] + PORTS_PER_NODE)):
            return ports


class SecureNode:
    """One machine. `init` and `join` only set it up, and `start` runs the command that they print."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.etcd, self.peer, self.zookeeper, self.consul, self.dns = map(address_of, consecutive_free_ports())
        self.admin = self.etcd  # There is no admin port. The client port has the same pages.
        self.directory = cluster.directory / name
        self.settings = self.directory / "quorate.toml"
        self.profile = self.directory / "node.profile"
        self.data_dir = self.directory / "member"
        self.log = cluster.directory / f"{name}.log"
        self.process = None

    def init_arguments(self, *flags):
        return ["init", self.etcd, "--name", self.name, "--dir", self.directory, "--recovery-file", self.cluster.recovery_file, *flags]

    def join_arguments(self, token):
        return ["join", token, "--address", self.etcd, "--name", self.name, "--dir", self.directory]

    def init(self, *flags, check=True):
        return quorate(*self.init_arguments(*flags), check=check)

    def join(self, token, check=True):
        return quorate(*self.join_arguments(token), check=check)

    def start(self, *flags):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([QUORATE, "serve", "--config", self.settings, *flags], stdout=log, stderr=log)
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self, how=signal.SIGKILL):
        """Also waits for the process that takes the backups. It ends a moment after the node, and may write files until then."""
        children = children_of(self.process.pid) if self.is_running() else []
        self.process.send_signal(how)
        self.process.wait(timeout=PATIENCE_SECONDS)
        wait_for(f"the children of {self.name} to end", lambda: not any(map(is_alive, children)))

    def run(self, *arguments, check=True):
        """Runs a command as root on this machine."""
        return quorate(*arguments, profile=self.profile, check=check)

    def members(self):
        return [json.loads(line) for line in self.run("member", "list", "--json").stdout.splitlines()]

    def wait_serving(self):
        wait_for(f"{self.name} to serve", lambda: self.run("get", "nothing", "--prefix"))

    def log_text(self):
        return self.log.read_text(errors="replace")


class SecureCluster:
    """The `with` block starts once `size` nodes vote. `init_flags` go to `init`, and `serve_flags` to the first start of each node."""

    def __init__(self, size, *init_flags, serve_flags=()):
        self.size, self.init_flags, self.serve_flags = size, init_flags, serve_flags
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-test-"))
        self.recovery_file = self.directory / "recovery.pem"
        self.nodes = []
        self.token = None

    def __enter__(self):
        try:
            if self.size > 0:
                first = self.add_machine()
                self.token = token_in(first.init(*self.init_flags).stdout)
                first.start(*self.serve_flags).wait_serving()
            for _ in range(1, self.size):
                self.join_node()
        except BaseException as error:
            self.__exit__(type(error))
            raise
        return self

    def __exit__(self, kind, *_):
        for node in self.nodes:
            if node.is_running():
                node.kill()
            if kind and node.log.exists():
                print(f"---- the end of {node.name}'s log", *node.log_text().splitlines()[-15:], sep="\n", file=sys.stderr)
        shutil.rmtree(self.directory, ignore_errors=True)

    def add_machine(self):
        """Returns a node that is not set up yet."""
        self.nodes.append(SecureNode(self, f"n{len(self.nodes) + 1}"))
        return self.nodes[-1]

    def join_node(self, token=None):
        """Joins and starts one more node, and returns it once it votes."""
        node = self.add_machine()
        node.join(token or self.token)
        node.start(*self.serve_flags)
        self.wait_until_voter(node)
        return node

    def wait_until_voter(self, node):
        """Asks another node, because a node lists its own name before it has published that name."""
        other = next(candidate for candidate in self.nodes if candidate is not node and candidate.is_running())
        wait_for(f"{node.name} to vote", lambda: any(member["name"] == node.name and not member["learner"] for member in other.members()))
        node.wait_serving()

    def run(self, *arguments, check=True):
        """Runs a command as root on the first node that is running."""
        return next(node for node in self.nodes if node.is_running()).run(*arguments, check=check)

    def create_profile(self, name, *flags):
        """Returns the path of a new profile."""
        descriptor, path = tempfile.mkstemp(prefix=f"{name}-", suffix=".profile", dir=self.directory)
        with os.fdopen(descriptor, "w") as file:
            file.write(self.run("credentials", "create", name, *flags).stdout)
        return pathlib.Path(path)

    def credentials(self):
        return [json.loads(line) for line in self.run("credentials", "list", "--json").stdout.splitlines()]
