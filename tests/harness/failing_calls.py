"""Injects file system errors into servers: builds failing_calls.c, and controls which calls it fails."""
import base64
import json
import mmap
import pathlib
import subprocess
import tempfile
import urllib.error
import urllib.request

from harness.crashes import expect_problem

KILL = -1  # As the error of Faults.fail: kills the process before call number `times`.


class Faults:
    """Builds failing_calls.c, and controls it through a memory-mapped file. Only processes started with `environment` load it."""

    def __init__(self):
        self.directory = tempfile.TemporaryDirectory(prefix="quorate-faults-")
        folder = pathlib.Path(self.directory.name)
        subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-o", str(folder / "failing.so"),
                        str(pathlib.Path(__file__).parent / "failing_calls.c"), "-ldl"], check=True)
        (folder / "control").write_bytes(b"\0" * 4096)
        with open(folder / "control", "r+b") as file:
            self.control = mmap.mmap(file.fileno(), 4096)
        self.environment = {"LD_PRELOAD": str(folder / "failing.so"), "FAILING_CALLS": str(folder / "control")}

    def start(self, member):
        member.own_variables = self.environment
        member.start()
        member.own_variables = {}

    def fail(self, call, error, part, times=-1):
        if error == KILL:
            expect_problem("died of SIGKILL")
        self.heal()
        text = f"{call} {error} {times} {part}\0".encode()
        self.control[2048:2056] = b"\0" * 8
        self.control[1:len(text)] = text[1:]
        self.control[0:1] = text[0:1]

    def block(self, calls, part, milliseconds=-1):
        """Makes each of the comma-separated `calls` take that long, or by default blocks them until `heal`."""
        self.fail(calls, 0, part, milliseconds)

    def heal(self):
        self.control[0:1] = b"\0"

    def hits(self):
        return int.from_bytes(self.control[2048:2056], "little")


def put(member, key, value):
    """Writes a key. Returns an empty string if the write was acknowledged, and the error text otherwise."""
    body = json.dumps({"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(value.encode()).decode()}).encode()
    try:
        with urllib.request.urlopen(f"http://{member.etcd}/v3/kv/put", data=body, timeout=3):
            return ""
    except urllib.error.HTTPError as error:
        return error.read().decode()
    except OSError as error:
        return str(error) or "no answer"
