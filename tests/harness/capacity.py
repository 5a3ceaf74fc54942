"""Gives servers a small file system or a memory limit of their own. Both need root, and skip the test without it."""
import contextlib
import os
import pathlib
import shlex
import shutil
import subprocess

from harness.cluster import SANITIZER_FLAGS, Member, Skipped, wait_for


@contextlib.contextmanager
def small_file_system(path: pathlib.Path, mib: int, kind: str = "tmpfs"):
    """Mounts a new file system at `path`. Any kind but tmpfs lives in a file beside it."""
    path.mkdir(exist_ok=True)
    image = path.with_name(path.name + ".img")
    source = ["-t", "tmpfs", "-o", f"size={mib}m", "tmpfs"]
    if kind != "tmpfs":
        if not shutil.which(f"mkfs.{kind}"):
            raise Skipped(f"mkfs.{kind} is not installed")
        image.touch()
        os.truncate(image, mib << 20)
        subprocess.run([f"mkfs.{kind}", "-q", image], check=True, capture_output=True)
        source = ["-o", "loop", str(image)]
    if subprocess.run(["mount", *source, path], capture_output=True).returncode != 0:
        raise Skipped(f"cannot mount a small {kind} here")

    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)
        image.unlink(missing_ok=True)


def fill_file_system(path: pathlib.Path) -> None:
    subprocess.run(["dd", "if=/dev/zero", f"of={path / 'filler'}", "bs=1M"], capture_output=True)


def own_memory_cgroup() -> tuple[pathlib.Path, str]:
    """Returns the cgroup of this process, and the name of the file that holds a cgroup's limit."""
    lines = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {controllers: path for _, controllers, path in lines}
    if "memory" in paths:
        return pathlib.Path("/sys/fs/cgroup/memory" + paths["memory"]), "memory.limit_in_bytes"
    return pathlib.Path("/sys/fs/cgroup" + paths.get("", "/")), "memory.max"


@contextlib.contextmanager
def memory_limit(member: Member, mib: int):
    """Runs each start of `member` in a new cgroup below this process's own. Kills the member at the end.

    Yields a function that sets another limit, in MiB.
    """
    if SANITIZER_FLAGS:
        raise Skipped("a sanitizer's own memory would exceed the limit")
    parent, limit_file = own_memory_cgroup()
    cgroup = parent / f"{member.cluster.directory.name}-{member.name}"
    try:
        cgroup.mkdir()
        (cgroup / limit_file).write_text(str(mib << 20))
    except OSError as error:
        with contextlib.suppress(OSError):
            cgroup.rmdir()
        raise Skipped(f"cannot make a cgroup with a memory limit here: {error}") from None

    launcher = member.cluster.directory / f"limit-{member.name}" / "quorate"
    launcher.parent.mkdir()
    launcher.write_text(f'#!/bin/sh\necho $$ > {shlex.quote(str(cgroup))}/cgroup.procs && exec {shlex.quote(str(member.binary))} "$@"\n')
    launcher.chmod(0o755)
    member.binary = str(launcher)
    try:
        yield lambda new_mib: (cgroup / limit_file).write_text(str(new_mib << 20))
    finally:
        if member.process and member.process.poll() is None:
            member.kill()
        wait_for("the cgroup to be empty", lambda: cgroup.rmdir() is None)
