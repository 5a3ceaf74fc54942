"""Runs `quorate export`."""
import json
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for

STILL_WRITING = "clients are still writing"


def try_export(protocol, target, *flags):
    command = [cluster.QUORATE, "export", protocol, target, "--json", *flags]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def export(protocol, target, *flags):
    """Returns the export's report. As the manual says, it tries again if the cluster has made a change of its own meanwhile."""
    def attempt():
        done = try_export(protocol, target, *flags)
        return None if STILL_WRITING in done.stderr else done

    done = wait_for("a quiet cluster", attempt)
    assert done.returncode == 0, (protocol, flags, done.stderr)
    return json.loads(done.stdout)
