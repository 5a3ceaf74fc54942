"""Builds a minimal Debian system in a folder, from the essential packages and adduser as installed on this machine.

The system has its own PID and network namespaces. systemd is simulated by a `systemctl` script that starts a unit's ExecStart as its User.
Requires root. Standard library only.
"""
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

TIMEOUT_SECONDS = 120
SKIPPED = 77

SYSTEMCTL = r"""#!/bin/sh
for word; do case $word in -*) ;; *) action=$word; break ;; esac; done
for unit; do :; done
pidfile=/run/$unit.pid
setting() { sed -n "s/^$1=//p" /lib/systemd/system/$unit; }
wanted=/etc/systemd/system/multi-user.target.wants
case $action in
  preset) mkdir -p $wanted && ln -sf /lib/systemd/system/$unit $wanted/ ;;
  is-enabled) [ -e $wanted/$unit ] && echo enabled ;;
  is-active) start-stop-daemon --status --pidfile $pidfile ;;
  start | stop | restart)
    [ $action = start ] || start-stop-daemon --stop --oknodo --retry TERM/60 --pidfile $pidfile
    [ $action = stop ] || NOTIFY_SOCKET=/run/systemd/notify start-stop-daemon --start --background --make-pidfile --pidfile $pidfile \
      --chuid $(setting User) --output /var/log/$unit.log --startas $(setting ExecStart | sed 's/ / -- /') ;;
esac
"""
FIRST_PROCESS = """
import fcntl, os, socket, struct, sys
with socket.socket() as any:
    fcntl.ioctl(any, 0x8914, struct.pack("16sh14x", b"lo", 1))  # SIOCSIFFLAGS, IFF_UP
os.execvp("sh", ["sh", "-c", sys.argv[1]])
"""


def isolated(script):
    """Runs `script` as the first process of new mount, network and PID namespaces. The script must print "up" once its mounts are ready.

    Returns the process that holds the namespaces, and a command prefix that runs a command inside them with the script's root directory.
    All processes in the namespaces end with the holder.
    """
    holder = subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", sys.executable, "-c", FIRST_PROCESS, script],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    first = holder.stdout.readline()
    if first != "up\n":
        print("skipped: no namespaces here:", first + holder.stdout.read())
        sys.exit(SKIPPED)
    return holder, ["nsenter", "--target", str(first_process(holder)), "--mount", "--net", "--pid", "--root", "--wd"]


def first_process(holder):
    """Returns the id of the namespace's first process, as seen from outside the namespace."""
    return int(pathlib.Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text().split()[0])


def minimal_packages(*more):
    """Returns the names of the essential packages, adduser, libgcc-s1, mawk and `more`, with all their dependencies."""
    form = "${Package}\t${Essential}\t${Pre-Depends}, ${Depends}\n"
    rows = [line.split("\t") for line in subprocess.check_output(["dpkg-query", "-W", "-f", form], text=True).splitlines()]
    needs = {name: re.split(r"[,|] *", re.sub(r" *\(.*?\)|:any", "", depends)) for name, _, depends in rows}
    wanted, found = [name for name, essential, _ in rows if essential == "yes"] + ["adduser", "libgcc-s1", "mawk", *more], set()
    while wanted:
        name = wanted.pop().strip()
        if name in needs and name not in found:
            found.add(name)
            wanted += needs[name]
    return sorted(found)


class Machine:
    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="quorate-machine-")
        self.root = pathlib.Path(self.folder.name) / "root"
        self.root.mkdir()
        self._copy_packages(minimal_packages())
        self._simulate_systemd()
        mounts = f"mount -t proc proc {self.root}/proc && mount --bind /dev {self.root}/dev"
        self.holder, self.enter = isolated(mounts + " && echo up && (sleep infinity & wait)")  # The waiting shell reaps orphaned processes.
        self.run("ldconfig")
        return self

    def __exit__(self, *_):
        self.holder.send_signal(signal.SIGKILL)
        self.holder.wait()
        self.notify.close()
        self.folder.cleanup()

    def run(self, *command, check=True):
        """Runs a command in the system, and returns its standard output and standard error together."""
        environment = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"]
        done = subprocess.run([*self.enter, "chroot", str(self.root), *environment, *map(str, command)],
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        assert not check or done.returncode == 0, f"{command}: status {done.returncode}\n{done.stdout}"
        return done.stdout

    def path(self, path):
        return self.root / path.lstrip("/")

    def wait_until_ready(self, service, times=1):
        """Waits until READY=1 has been received `times` times since the machine was created."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while self.notifications().count("READY=1") < times:
            assert time.monotonic() < deadline, f"{service} is not ready: {self.received}\n" + self.run("cat", f"/var/log/{service}.log", check=False)
            time.sleep(0.05)

    def notifications(self):
        """All lines that services have sent to the service manager so far."""
        try:
            while True:
                self.received += self.notify.recv(4096).decode().splitlines()
        except BlockingIOError:
            return self.received

    def _copy_packages(self, packages):
        listed = subprocess.check_output(["dpkg-query", "-L", *packages], text=True).splitlines()
        files = sorted({file for file in listed if file.startswith("/") and not re.match("/usr/share/(doc|man|locale|info)/|/[.]$", file)})
        for name in ("bin", "sbin", "lib", "lib32", "lib64", "libx32"):
            if pathlib.Path("/", name).is_symlink():
                self.path("/usr/" + name).mkdir(parents=True)
                (self.root / name).symlink_to("usr/" + name)
        there = [file for file in files if pathlib.Path(file).is_symlink() or pathlib.Path(file).exists()]
        for parent in sorted({str(pathlib.Path(file).parent) for file in there}):
            self.path(parent).mkdir(parents=True, exist_ok=True)
        archive = subprocess.Popen(["tar", "-cf", "-", "--no-recursion", "-C", "/", "--null", "-T", "-"],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        unpacked = subprocess.Popen(["tar", "-xpf", "-", "--keep-directory-symlink", "-C", str(self.root)], stdin=archive.stdout)
        archive.stdin.write("\0".join("." + file for file in there if file not in ("/bin", "/sbin", "/lib", "/lib64")).encode())
        archive.stdin.close()
        assert archive.wait() == 0 and unpacked.wait() == 0
        for name in ("passwd", "group"):
            shutil.copy(f"/usr/share/base-passwd/{name}.master", self.path(f"/etc/{name}"))
        self._copy_database(set(packages))

    def _copy_database(self, packages):
        database = self.path("/var/lib/dpkg")
        for name in ("info", "updates", "triggers", "alternatives"):
            (database / name).mkdir(parents=True, exist_ok=True)
        paragraphs = pathlib.Path("/var/lib/dpkg/status").read_text().split("\n\n")
        kept = [text for text in paragraphs if text and text.split("\n")[0].removeprefix("Package: ") in packages]
        (database / "status").write_text("\n\n".join(kept) + "\n")
        for file in pathlib.Path("/var/lib/dpkg/info").iterdir():
            if file.name == "format" or file.name.rsplit(".", 1)[0].split(":")[0] in packages:
                shutil.copy(file, database / "info")

    def _simulate_systemd(self):
        for name in ("proc", "dev", "run/systemd/system", "tmp", "var/log", "packages"):
            (self.root / name).mkdir(parents=True, exist_ok=True)
        self.path("/etc/dpkg/dpkg.cfg.d/fast").write_text("force-unsafe-io\n")
        self.path("/usr/bin/systemctl").write_text(SYSTEMCTL)
        self.path("/usr/bin/systemctl").chmod(0o755)
        self.notify, self.received = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), []
        self.notify.bind(str(self.path("/run/systemd/notify")))
        self.path("/run/systemd/notify").chmod(0o777)
        self.notify.setblocking(False)
