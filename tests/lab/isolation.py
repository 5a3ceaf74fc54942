"""Runs a test in namespaces and cgroups of its own, so that a real kubelet or systemd cannot change this machine.

The lab has no route out. Its /etc, /run, /var/lib, /var/log and /sys are private, and the machine's sysctls are
read-only. When the test ends, the kernel kills all of its processes and drops their mounts. Needs root and cgroup v1.
"""
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from harness.cluster import PATIENCE_SECONDS, ROOT, wait_for

SKIPPED = 77
CGROUPS = pathlib.Path("/sys/fs/cgroup")
FOLDER_VARIABLE = "QUORATE_LAB"
PROGRAM_FOLDERS = [ROOT / "build" / name for name in ("kubernetes/1.34/bin", "kubernetes/helm/bin", "lab/usr/bin", "lab/usr/sbin")]
PATH = ":".join([*map(str, PROGRAM_FOLDERS), "/usr/sbin", "/usr/bin", "/sbin", "/bin"])
# The kubelet writes to these, although they affect the whole machine. It gets copies.
KUBELET_SYSCTLS = ["vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
                   "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes"]


def execute(*command, check=True, stdin=None):
    """Runs a command, and returns its output. If `check` is false, the output includes the errors."""
    done = subprocess.run([*map(str, command)], input=stdin or "", capture_output=True, text=True, cwd=ROOT,
                          timeout=5 * PATIENCE_SECONDS)
    if check and done.returncode != 0:
        raise subprocess.SubprocessError(f"{command} ended with status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout if check else done.stdout + done.stderr


def skip(reason):
    print("skipped:", reason)
    sys.exit(SKIPPED)


def enter(*programs):
    """Starts this program again inside the lab, and exits with its status. There, the call returns the lab's folder."""
    if FOLDER_VARIABLE in os.environ:
        folder = pathlib.Path(os.environ[FOLDER_VARIABLE])
        if not (folder / "log").exists():  # pytest executes the script a second time.
            make_folders_private(folder)
            make_kernel_files_private()
            execute("ip", "link", "set", "lo", "up")
        return folder

    if os.geteuid() != 0 or not os.access(CGROUPS / "memory", os.W_OK):
        skip("the lab needs root and cgroup v1")
    for program in ("ip", *programs):
        if not shutil.which(program, path=PATH):
            skip(f"{program} is missing: run tools/install-packages lab")
    if subprocess.run(["unshare", "--net", "--mount", "--cgroup", "true"]).returncode != 0:
        skip("this machine gives no namespaces")
    sys.exit(run_inside())


def run_inside():
    def join_cgroups():
        for group in groups:
            (group / "cgroup.procs").write_text(str(os.getpid()))

    with contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-lab-"))
        cleanup.callback(subprocess.run, ["rm", "-rf", "--one-file-system", folder])
        groups = [cleanup.enter_context(private_cgroup(controller, path, folder.name)) for controller, path in own_cgroups()]

        variables = {name: value for name, value in os.environ.items() if name.startswith("QUORATE_")}
        unshare = ["unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--mount-proc", "--kill-child"]
        reaper = ["bash", "-c", '"$@"; exit $?', "lab"]  # The first process inherits all orphans.
        lab = subprocess.Popen([*unshare, *reaper, sys.executable, "-u", *sys.argv], preexec_fn=join_cgroups,
                               env={**variables, "PATH": PATH, "HOME": str(folder), FOLDER_VARIABLE: str(folder)})
        cleanup.callback(lab.kill)
        return lab.wait()


def own_cgroups():
    """Returns the controller and the path of each version 1 cgroup of this process."""
    rows = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    return [(controller, path) for _, controller, path in rows if controller]


@contextlib.contextmanager
def private_cgroup(controller, path, name):
    """Makes a cgroup below the caller's, so that the caller's limits still apply."""
    def remove():
        for below in sorted(group.glob("**"), reverse=True):
            below.rmdir()
        return True

    parent = CGROUPS / controller.removeprefix("name=") / path.lstrip("/")
    group = parent / name
    group.mkdir()
    try:
        if controller == "cpuset":
            for file in ("cpuset.cpus", "cpuset.mems"):
                (group / file).write_text((parent / file).read_text())
        elif "cpu" in controller.split(","):
            (group / "cpu.shares").write_text("4096")  # The lab's twenty processes weigh as much as four outside.
        elif controller == "memory":
            (group / "memory.limit_in_bytes").write_text("6G")
        yield group
    finally:
        wait_for(f"the processes of {group} to end", remove)


def make_folders_private(folder):
    for name in ("log", "etc", "etc-work", "var/lib/dpkg", "var/log", "run"):
        (folder / name).mkdir(parents=True)
    execute("mount", "-t", "overlay", "overlay", "-o", f"lowerdir=/etc,upperdir={folder}/etc,workdir={folder}/etc-work", "/etc")
    execute("mount", "--bind", "-o", "ro", "/var/lib/dpkg", folder / "var/lib/dpkg")  # The packaging tools read it.
    for name in ("var/lib", "var/log", "run"):
        execute("mount", "--rbind", folder / name, "/" + name)


def make_kernel_files_private():
    execute("umount", "--lazy", "/sys")
    execute("mount", "-t", "sysfs", "-o", "ro", "sysfs", "/sys")
    execute("mount", "-t", "tmpfs", "tmpfs", CGROUPS)
    for controller, _ in own_cgroups():
        options = controller.replace("name=", "none,name=")
        execute("mount", "--mkdir", "-t", "cgroup", "-o", options, "cgroup", CGROUPS / controller.removeprefix("name="))

    # Only the sysctls of the lab's own network stay writable.
    execute("mount", "--bind", "/proc/sys/net", "/proc/sys/net")
    execute("mount", "--rbind", "/proc/sys", "/proc/sys")
    execute("mount", "-o", "remount,bind,ro", "/proc/sys")
    for name in KUBELET_SYSCTLS:
        original = pathlib.Path("/proc/sys", name)
        copy = pathlib.Path("/run", original.name)
        copy.write_text(original.read_text())
        execute("mount", "--bind", copy, original)
    execute("mount", "--bind", "/dev/null", "/dev/kmsg")
    execute("mount", "--make-rshared", "/")  # Shared only within the lab, because unshare has made every mount private.
