#!/usr/bin/python3
"""Follows the runbook for a deleted namespace in docs/guide/undo.md, with the real API server and all controllers."""
import json
import re
import shlex
import subprocess
import sys
import tempfile

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run, wait_for
from kubelet import isolate
from real_control_plane import KUBECTL, RealControlPlane

KINDS = "configmaps,secrets,services,deployments,replicasets,serviceaccounts,roles,persistentvolumeclaims"
CLAIM = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
         "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}


def runbook_commands():
    section = (ROOT / "docs/guide/undo.md").read_text().split("## A Kubernetes namespace was deleted")[1].split("\n## ")[0]
    return [shlex.split(command) for command in re.findall(r"^quorate (.*)", section.replace("\\\n", ""), re.MULTILINE)]


def fill_namespace(plane):
    plane.kubectl("create", "namespace", "shop")
    for command in ("configmap settings --from-literal=a=b", "secret generic password --from-literal=a=b", "service clusterip web --tcp=80",
                    "deployment web --image=none.invalid/web --replicas=2", "role reader --verb=get --resource=pods"):
        plane.kubectl("create", *command.split(), "-n", "shop")
    plane.kubectl("apply", "-n", "shop", "-f", "-", stdin=json.dumps(CLAIM))
    wait_for("the pods", lambda: len(objects_of(plane, "pods")) == 2)
    wait_for("the controllers' own objects", lambda: len(objects_of(plane, "serviceaccounts,configmaps")) == 3)


def objects_of(plane, kinds):
    items = json.loads(plane.kubectl("get", kinds, "-n", "shop", "-o", "json"))["items"]
    return {item["metadata"]["uid"]: (item["kind"], item.get("data"), item.get("spec"), item["metadata"].get("deletionTimestamp")) for item in items}


def runbook_brings_back_the_namespace_and_nothing_else():
    with tempfile.TemporaryDirectory() as folder:
        plane = RealControlPlane(folder, "1.34", controllers="*")

        def quorate(*words):
            return subprocess.run([QUORATE, *words, *plane.store_flags, "--timeout=60"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)

        fill_namespace(plane)
        plane.kubectl("create", "secret", "generic", "revoked", "-n", "default")
        before = objects_of(plane, KINDS)
        plane.kubectl("delete", "namespace", "shop", "--wait=false")
        plane.kubectl("delete", "secret", "revoked", "-n", "default")
        wait_for("the end of the deletion", lambda: plane.request("GET", "/api/v1/namespaces/shop")[0] == 404)

        # The revision that the history shows is that of the last step of the deletion. Undo must not take it for the first.
        history, find_start, restore = runbook_commands()
        last_step = re.search(r"--to-revision (\d+)", quorate(*history).stdout)[1]
        too_late = quorate("undo", "/registry/", "--prefix", "--to-revision", last_step, "--yes")
        assert too_late.returncode == 1 and plane.request("GET", "/api/v1/namespaces/shop")[0] == 404, too_late
        advice = quorate(*[last_step if word == "5120" else word for word in find_start]).stdout
        start = re.search(r"To get them back, use --to-revision (\d+)", advice)[1]

        plane.controllers.kill()
        plane.controllers.wait()
        done = quorate(*[start if word == "5071" else word for word in restore], "--yes")
        assert done.returncode == 0, done
        plane.start(*plane.controllers_command)

        wait_for("new pods", lambda: len(objects_of(plane, "pods")) == 2)
        # Once the controllers have deleted another namespace, they have had their chance to delete this one again.
        plane.kubectl("create", "namespace", "probe")
        plane.kubectl("delete", "namespace", "probe")
        assert objects_of(plane, KINDS) == before
        assert plane.request_ok("GET", "/api/v1/namespaces/shop")["status"]["phase"] == "Active"
        assert plane.request("GET", "/api/v1/namespaces/default/secrets/revoked")[0] == 404


if __name__ == "__main__":
    isolate()
    if not KUBECTL.exists():
        print(f"no {KUBECTL} (tools/install-packages kubernetes)")
        sys.exit(77)
    run([runbook_brings_back_the_namespace_and_nothing_else])
