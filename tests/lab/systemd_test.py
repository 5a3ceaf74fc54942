#!/usr/bin/python3
"""Installs the Debian packages with apt under a real systemd, on an empty machine and over Debian's running etcd."""
import contextlib
import pathlib
import re
import shutil
import signal
import subprocess
import uuid

import isolation
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run, wait_for
from isolation import execute
from machine import Machine, minimal_packages

DEBIANS_PACKAGES = list((ROOT / "build/lab").glob("*.deb"))
CONFIGURATION, DATA = "/etc/quorate/quorate.toml", "/var/lib/quorate"


class BootedMachine(Machine):
    """A minimal Debian system that systemd-nspawn has booted. All packages to install are in /packages."""

    def __init__(self, name):
        self.root = folder / name

    def __enter__(self):
        self.root.mkdir()
        self._copy_packages(minimal_packages("systemd", "apt"))
        for name in ("var/log", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
            self.path(name).mkdir(parents=True, exist_ok=True)
        shutil.copytree(folder / "packages", self.path("packages"))
        execute("ldconfig", "-r", self.root)
        self.path("etc/machine-id").write_text(uuid.uuid4().hex + "\n")  # Without one, systemd asks questions on the console.
        self.path("etc/hosts").write_text("127.0.0.1 localhost\n")

        self.nspawn = subprocess.Popen(["systemd-nspawn", "--quiet", "--boot", "--directory", self.root, "--register=no", "--keep-unit",
                                        "--console=read-only", "--link-journal=no", "--resolv-conf=off"], stdout=subprocess.DEVNULL)
        first = wait_for("systemd", lambda: execute("pgrep", "--exact", "systemd")).split()[0]
        self.enter = ["nsenter", "--target", first, "--all"]
        wait_for("the boot", self.has_booted)
        return self

    def has_booted(self):
        state = self.run("systemctl", "is-system-running", check=False).strip()
        if state not in ("running", "degraded"):
            raise subprocess.SubprocessError(state + "\n" + self.run("systemctl", "list-jobs", check=False))
        return True

    def __exit__(self, kind, *_):
        if kind:
            print(self.run("journalctl", "--no-pager", "--lines", "40", check=False))
        self.nspawn.send_signal(signal.SIGTERM)
        self.nspawn.wait(PATIENCE_SECONDS)

    def run(self, *command, check=True):
        variables = ["PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"]
        return execute(*self.enter, "env", "-i", *variables, *command, check=check)

    def install(self, *names):
        files = [f"/packages/{file.name}" for name in names for file in self.path("packages").glob(f"{name}_*.deb")]
        return self.run("apt-get", "install", "--yes", *files)

    def program_of(self, unit):
        process = self.run("systemctl", "show", "--value", "--property", "MainPID", unit).strip()
        return self.run("readlink", f"/proc/{process}/exe").strip()


def the_service_serves_and_returns_after_a_kill():
    with BootedMachine("empty") as machine:
        machine.install("quorate")
        wait_for("the service", lambda: machine.run("quorate", "put", "greeting", "hello"))
        machine.run("systemctl", "kill", "--signal", "KILL", "quorate")
        assert wait_for("the restart", lambda: machine.run("quorate", "get", "greeting")) == "greeting\nhello\n"
        assert "critical" not in machine.run("quorate", "doctor", check=False)


def init_secures_the_service_and_its_settings_survive_the_package():
    def read_greeting():
        return wait_for("the service", lambda: machine.run("quorate", "get", "shop/greeting", "--profile", "/shop.profile"))

    with BootedMachine("init") as machine:
        assert "quorate init" in machine.install("quorate")
        assert "quorate join" in machine.run("quorate", "init", "127.0.0.1", "--name", "n1", "--recovery-file", "/recovery.pem")
        profile = machine.run("quorate", "credentials", "create", "shop", "--prefix", "shop/")
        machine.path("shop.profile").write_text(profile)
        machine.run("quorate", "put", "shop/greeting", "hello", "--profile", "/shop.profile")
        anonymous = ["--endpoints", "https://127.0.0.1:2379", "--cacert", f"{DATA}/tls/ca.crt"]
        assert "user name is empty" in machine.run("quorate", "get", "shop/greeting", *anonymous, check=False)

        # The unit's sandbox must let the service remember the cluster's keys, and run the process that takes its backups.
        listed_keys = machine.path(f"{DATA}/tls/listed-keys")
        before = listed_keys.read_bytes()
        machine.run("quorate", "credentials", "create", "monitor", "--monitoring")
        wait_for("the new key to be saved", lambda: listed_keys.read_bytes() != before)
        wait_for("a backup", lambda: list(machine.path(f"{DATA}/backups").rglob("*.snap")))
        assert "critical" not in machine.run("quorate", "doctor", check=False)

        settings = machine.path(CONFIGURATION).read_text()
        machine.run("dpkg", "--install", *(f"/packages/{file.name}" for file in machine.path("packages").glob("quorate_*.deb")))
        assert read_greeting() == "shop/greeting\nhello\n" and machine.path(CONFIGURATION).read_text() == settings

        machine.run("apt-get", "purge", "--yes", "quorate")
        assert not machine.path(CONFIGURATION).exists()
        machine.install("quorate")
        assert read_greeting() == "shop/greeting\nhello\n" and machine.path(CONFIGURATION).read_text() == settings


def join_turns_the_service_into_a_voter():
    with BootedMachine("join") as machine:
        machine.install("quorate")
        output = machine.run("quorate", "init", "127.0.0.2", "--name", "n1", "--dir", "/first", "--recovery-file", "/recovery.pem")
        machine.run("systemd-run", "quorate", "serve", "--config", "/first/quorate.toml")
        wait_for("the first node", lambda: machine.run("quorate", "put", "greeting", "hello", "--profile", "/first/node.profile"))

        token = re.search(r"quorate join (\S+)", output)[1]
        assert "has caught up, and votes" in machine.run("quorate", "join", token, "--name", "n2", "--address", "127.0.0.3")
        machine.run("systemctl", "restart", "quorate")
        assert wait_for("the service", lambda: machine.run("quorate", "get", "greeting")) == "greeting\nhello\n"
        wait_for("the doctor to see both nodes", lambda: "2 of 2 members" in machine.run("quorate", "doctor", check=False))


def debians_etcd_is_replaced_and_put_back():
    with BootedMachine("etcd") as machine:
        machine.install("pipexec", "etcd-server", "etcd-client")
        wait_for("etcd", lambda: machine.run("etcdctl", "put", "before", "1"))

        assert "neither configured nor started" in machine.install("quorate", "quorate-etcd")
        assert machine.run("systemctl", "is-active", "quorate", check=False) == "inactive\n"
        assert machine.program_of("etcd") == "/usr/bin/etcd.distrib"
        assert machine.run("etcdctl", "get", "before") == "before\n1\n"

        assert "can be switched" in machine.run("quorate", "etcd", "--dry-run", "--data-dir", "/var/lib/etcd/default")
        machine.run("systemctl", "restart", "--no-block", "etcd")
        wait_for("Quorate", lambda: machine.program_of("etcd") == "/usr/bin/quorate")
        wait_for("a write", lambda: machine.run("etcdctl", "put", "after", "2"))
        assert machine.run("etcdctl", "get", "before") == "before\n1\n"

        machine.run("systemctl", "stop", "etcd")
        machine.run("quorate", "export", "etcd", "/back.db", "--from-data-dir", "/var/lib/etcd/default")
        machine.run("apt-get", "remove", "--yes", "quorate-etcd")
        machine.run("systemctl", "start", "etcd", check=False)
        assert machine.run("systemctl", "is-active", "etcd", check=False) != "active\n"  # Its own files are outdated.

        machine.run("systemctl", "stop", "etcd")
        machine.run("mv", "/var/lib/etcd/default", "/var/lib/etcd/quorate")
        machine.run("etcdctl", "snapshot", "restore", "/back.db", "--data-dir", "/var/lib/etcd/default")
        machine.run("chown", "-R", "etcd:", "/var/lib/etcd/default")
        machine.run("systemctl", "reset-failed")
        machine.run("systemctl", "start", "etcd")
        assert machine.program_of("etcd") == "/usr/bin/etcd"
        assert machine.run("etcdctl", "get", "", "--prefix") == "after\n2\nbefore\n1\n"


@contextlib.contextmanager
def packages():
    execute(ROOT / "tools/make-packages", "--fast", pathlib.Path(QUORATE).parent, folder / "packages")
    for package in DEBIANS_PACKAGES:
        shutil.copy(package, folder / "packages")
    yield


if __name__ == "__main__":
    if not DEBIANS_PACKAGES:
        isolation.skip("Debian's etcd packages are missing: run tools/install-packages lab")
    folder = isolation.enter("systemd-nspawn", "pgrep")
    run([the_service_serves_and_returns_after_a_kill, init_secures_the_service_and_its_settings_survive_the_package,
         join_turns_the_service_into_a_voter, debians_etcd_is_replaced_and_put_back], setup=packages)
