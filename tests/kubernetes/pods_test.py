#!/usr/bin/python3
"""Tests the manifests in deploy/kubernetes, and the chart in deploy/helm, under continuous writes. No acknowledged write may be lost.

Usage: pods_test.py short|mock|1.34|1.20 [case...]

`short` runs a few cases against a mock control plane, and `mock` runs all that the mock supports. A version number selects the real control
plane of that Kubernetes version.
"""
import base64
import contextlib
import http.client
import itertools
import json
import random
import re
import select
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from chart_test import pod_template
from harness.cluster import QUORATE, ROOT, copy_data_dir, run, wait_for
from kubelet import Kubelet, isolate
from mock_control_plane import BASE, MockControlPlane
from real_control_plane import CORE, HELM, KUBECTL, PROGRAMS, SCALE, RealControlPlane

PODS = [f"quorate-{n}" for n in range(5)]
NEEDS_ROOT = "so it needs root"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Installation(Kubelet):
    """The pods of one installation, and a client thread that continuously writes through the ready pods.

    If `founds_open_cluster` is true, containers get QUORATE_INSECURE, but only until the cluster has first settled. So every case also checks
    that an existing cluster restarts, grows and is restored without that setting.
    """

    def __init__(self, folder, founds_open_cluster):
        super().__init__(plane, folder, {"QUORATE_INSECURE": "true"} if founds_open_cluster else {})
        self.acknowledged, self.headers, self.writing = set(), {}, threading.Lock()
        threading.Thread(target=self.write, daemon=True).start()

    def call(self, name, path, /, **body):
        tls, root = None, self.folder / "quorate-root"
        if root.exists():
            tls = ssl.create_default_context(cafile=root / "ca.crt")
            tls.load_cert_chain(root / "tls.crt", root / "tls.key")
        url = f"{'https' if tls else 'http'}://{name}.quorate-peers.{self.namespace}.svc:2379/v3/{path}"
        try:
            with urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), self.headers), timeout=10, context=tls) as answer:
                return json.load(answer)
        except http.client.HTTPException as error:
            raise OSError(error) from error

    def retry(self, name, path, /, **body):
        return wait_for(f"{name} to answer {path}", lambda: self.call(name, path, **body))

    def write(self):
        for key in (encoded(f"load/{n}") for n in itertools.takewhile(lambda _: not self.closed, itertools.count())):
            time.sleep(0.02)
            if ready := [name for name, pod in self.pods().items() if pod.ready]:
                with self.writing, contextlib.suppress(OSError, ValueError):
                    self.call(random.choice(ready), "kv/put", key=key)
                    self.acknowledged.add(key)

    def members(self, name=PODS[0]):
        return {member.get("name", member["ID"]): member["ID"] for member in self.call(name, "cluster/member/list", linearizable=True)["members"]}

    def wait_settled(self, size):
        """Waits until `size` pods are ready members and accept writes, and checks that each has every acknowledged write. Returns {name:
        id}.
        """
        def complete():
            pods = {name: pod for name, pod in self.pods().items() if name in PODS}
            return sorted(pods) == PODS[:size] and all(pod.probe_succeeds("readinessProbe") and sorted(self.members(name)) == PODS[:size]
                                                       for name, pod in pods.items()) and self.members()
        members = wait_for(f"{size} members", complete)
        self.settings.pop("QUORATE_INSECURE", None)
        before = set(self.acknowledged)
        wait_for("more writes", lambda: len(self.acknowledged) > len(before) + 3)
        for name in members:
            answer = self.retry(name, "kv/range", key=encoded("load/"), range_end=encoded("load0"))
            assert before <= {kv["key"] for kv in answer["kvs"]}, f"{name} has lost writes"
        return members

    def scale_and_wait(self, size):
        plane.scale(size)
        return self.wait_settled(size) if size else wait_for("no pods", lambda: not self.pods() and plane.pod_count() == 0)

    def delete(self, *names):
        pods = [self.pods()[name] for name in names]
        for name in names:
            plane.delete(name)
        wait_for(f"{names} to end", lambda: all(pod.gone for pod in pods))

    def volume(self, name):
        return self.folder / f"data-{name}"

    def wipe(self, *names):
        with self.down(*names):
            for name in names:
                shutil.rmtree(self.volume(name))

    @contextlib.contextmanager
    def expect_log(self, name, words):
        """At the end of the block, waits until the pod has logged `words` more often than at the start."""
        before = self.log(name).count(words)
        yield
        wait_for(f"{name} to say '{words}'", lambda: self.log(name).count(words) > before)

    @contextlib.contextmanager
    def in_another_namespace(self):
        """Gives the stopped pods new DNS names and an empty record, and checks that they never dial their old names."""
        with socket.create_server(("127.3.0.1", 2380)) as old_peers:
            self.other_hosts = [f"127.3.0.1 {name}.quorate-peers.{self.namespace}.svc" for name in PODS]
            self.namespace = "other"
            plane.set_record({})
            yield
            assert not select.select([old_peers], [], [], 0)[0], "a pod has dialled the old namespace"

    def revision(self, name):
        """Reads linearizably, so the member then has every acknowledged write."""
        return int(self.retry(name, "kv/range", key=encoded("any"))["header"]["revision"])

    def return_to_snapshots(self, *names):
        """Copies the volumes in this order, with writes in between. Then stops the cluster, and puts the copies in their place.

        Returns the highest revision that the cluster had reached.
        """
        for name in names:
            with self.writing:
                self.revision(name)
                in_last_copy = set(self.acknowledged)
                with self.down(name):
                    copy_data_dir(self.volume(name), self.folder / f"snapshot-{name}")
            self.wait_settled(len(names))
        with self.writing:
            revision = self.revision(names[0])
            self.scale_and_wait(0)
            self.acknowledged = in_last_copy
        for name in names:
            shutil.rmtree(self.volume(name))
            (self.folder / f"snapshot-{name}").rename(self.volume(name))
        return revision

    def enable_auth(self):
        for words in ("user add root:secret", "role add root", "user grant-role root root", "auth enable"):
            wait_for(words, lambda: (done := self.pods()[PODS[0]].execute(*words.split())).returncode == 0 or
                     re.search("already exists|user name is empty", done.stderr))
        self.headers = {"Authorization": self.retry(PODS[0], "auth/authenticate", name="root", password="secret")["token"]}


@contextlib.contextmanager
def installed(replicas, overlay="base", founds_open_cluster=True):
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as folder:
        plane.install(replicas, overlay)
        deployment = Installation(folder, founds_open_cluster)
        try:
            yield deployment
            assert not deployment.failures, f"these ended with an error: {deployment.failures}"
        except Exception:
            print(f"---- the record: {record()}", file=sys.stderr)
            for log in sorted(deployment.folder.glob("*.log")):
                print(f"---- the end of {log.name}", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise
        finally:
            deployment.close()
            plane.uninstall()


def record():
    return plane.data("configmaps", "quorate-cluster")


def changed(before, after):
    return sorted(name for name in before if before[name] != after[name])


def the_manifests_name_the_image_of_this_version():
    version = re.search(r"^quorate version: (.*)$", subprocess.check_output([QUORATE, "version"], text=True), re.MULTILINE)[1]
    assert f"newTag: {version}\n" in (BASE / "kustomization.yaml").read_text(), f"{BASE}/kustomization.yaml: newTag is not {version}"


def pods_found_no_open_cluster_until_it_is_declared():
    with installed(1, founds_open_cluster=False) as deployment:
        wait_for("the refusal", lambda: "QUORATE_INSECURE=true" in deployment.log(PODS[0]))
        pod = deployment.pods()[PODS[0]]
        assert "install with TLS" in deployment.log(PODS[0]) and "cluster" not in record()
        assert wait_for("the pod to count as alive", lambda: pod.probe_succeeds("livenessProbe"))
        assert not pod.probe_succeeds("readinessProbe")

        deployment.settings["QUORATE_INSECURE"] = "true"
        deployment.delete(PODS[0])
        deployment.wait_settled(1)


def pods_that_guard_their_administration_still_scale_and_replace_members():
    with installed(1) as deployment:
        deployment.wait_settled(1)
        deployment.scale_and_wait(0)
        deployment.settings["QUORATE_CONSUL"] = "acl.enabled=true"
        members = deployment.scale_and_wait(3)
        pod = deployment.pods()[PODS[0]]
        assert pod.probe_succeeds("livenessProbe")
        assert PODS[2] in pod.execute("member", "list").stdout
        report = wait_for("the doctor to see all", lambda: "3 of 3 members" in (text := pod.execute("doctor").stdout) and text)
        assert NEEDS_ROOT not in report, report
        assert NEEDS_ROOT in pod.execute("space", "create", "shop").stderr
        wait_for("the job's refusal", lambda: NEEDS_ROOT in deployment.job("quorate-backup").execute().stderr)

        deployment.wipe(PODS[1])
        assert changed(members, deployment.wait_settled(3)) == [PODS[1]]
        assert deployment.scale_and_wait(1) == {PODS[0]: members[PODS[0]]}
        assert (done := pod.execute("space", "create", "shop", "--data-dir", deployment.volume(PODS[0]))).returncode == 0, done.stderr


def membership_follows_replicas_and_old_volumes_join_as_new_members():
    with installed(1) as deployment:
        one = deployment.wait_settled(1)
        deployment.enable_auth()
        three, five = deployment.scale_and_wait(3), deployment.scale_and_wait(5)
        with deployment.down(PODS[4]):  # This pod never learns that it was removed.
            assert deployment.scale_and_wait(3) == three
        assert "has left the cluster" in deployment.log(PODS[3])
        assert changed(five, deployment.scale_and_wait(5)) == PODS[3:]
        assert all((deployment.volume(name) / "former/cluster").exists() for name in PODS[3:])
        assert deployment.scale_and_wait(1) == one


def restarted_pods_keep_their_ids_and_an_empty_pod_0_joins():
    with installed(3) as deployment:
        members, cluster = deployment.wait_settled(3), record()["cluster"]
        with deployment.expect_log(PODS[2], "remains a member"):
            deployment.delete(PODS[2])
        deployment.scale_and_wait(0)
        with deployment.without_api_server():
            assert deployment.scale_and_wait(3) == members
            with deployment.expect_log(PODS[0], "the API server at"):
                deployment.wipe(PODS[0])
            assert not (deployment.volume(PODS[0]) / "member").exists()
        assert changed(members, deployment.wait_settled(3)) == [PODS[0]] and record()["cluster"] == cluster


def pod_restarts_on_a_full_volume():
    with installed(0) as deployment, contextlib.ExitStack() as stack:
        volume = deployment.volume(PODS[0])
        volume.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", volume], check=True)
        stack.callback(subprocess.run, ["umount", "--lazy", volume])
        members = deployment.scale_and_wait(1)
        for _ in range(3):
            with deployment.down(PODS[0]):
                subprocess.run(["dd", "if=/dev/zero", f"of={volume}/filler", "bs=1M", "oflag=append", "conv=notrunc"], capture_output=True)
            assert wait_for("a probe", lambda: deployment.failures or deployment.pods()[PODS[0]].probe_succeeds("readinessProbe")) is True
            assert deployment.retry(PODS[0], "kv/range", key=encoded("load/"), range_end=encoded("load0"))["kvs"]
        (volume / "filler").unlink()
        assert deployment.wait_settled(1) == members


def a_lost_majority_waits_and_is_restored_from_a_survivor():
    with installed(3) as deployment:
        members, cluster, restore = deployment.wait_settled(3), record()["cluster"], deployment.job("quorate-restore")
        assert "--replicas 0" in restore.execute().stderr
        with deployment.writing:
            revision = int(deployment.retry(PODS[1], "kv/range", key=encoded("any"))["header"]["revision"])
            with deployment.expect_log(PODS[0], "restore a backup"):
                deployment.wipe(PODS[0], PODS[2])
            assert wait_for("the survivor to count as alive", lambda: deployment.pods()[PODS[1]].probe_succeeds("livenessProbe"))
            rescue = ("snapshot", "save", str(deployment.folder / "last.snap"), "--accept-data-loss")
            wait_for("a snapshot", lambda: deployment.pods()[PODS[1]].execute(*rescue).returncode == 0)
            deployment.scale_and_wait(0)
        (raft := deployment.volume(PODS[0]) / "raft").mkdir(parents=True)
        (raft / "raft.db").touch()
        assert "holds the data of a Consul server" in restore.execute().stderr
        shutil.rmtree(raft)
        (deployment.folder / "quorate-backups/last.snap").write_text("no snapshot")
        assert restore.execute().returncode == 2 and record()["cluster"] == cluster
        shutil.copy(deployment.folder / "last.snap", deployment.folder / "quorate-backups")
        assert (done := restore.execute()).returncode == 0, done.stderr
        assert changed(members, deployment.scale_and_wait(3)) == PODS[:3]
        assert int(deployment.retry(PODS[1], "kv/range", key=encoded("any"))["header"]["revision"]) > revision + 10**9
        assert (deployment.volume(PODS[1]) / f"cluster-{cluster}/cluster").exists()


def pod_killed_during_an_api_request_bootstraps_or_joins_only_once():
    with installed(0) as deployment:
        killed, clusters = set(), set()

        def kill(code, written):
            if code == 200:
                clusters.add(written.get("cluster"))
                for name in written.keys() & set(PODS) - killed:
                    killed.add(name)
                    deployment.kill(name)
        plane.before_answer = kill
        deployment.scale_and_wait(3)
        assert killed == set(PODS[:3]) and clusters - {None} == {record()["cluster"]}


def membership_converges_when_pods_are_killed_during_scaling():
    with installed(0) as deployment:
        for size in (3, 5, 3, 5, 3):
            plane.scale(size)
            for _ in range(8):
                time.sleep(random.uniform(0, 0.7))
                deployment.kill(random.choice(PODS))
            deployment.wait_settled(size)


def membership_survives_killing_or_deleting_all_pods_at_once():
    with installed(3) as deployment:
        members = deployment.wait_settled(3)
        deployment.kill(*PODS)
        assert deployment.wait_settled(3) == members
        deployment.delete(*PODS[:3])
        assert deployment.wait_settled(3) == members


def leaving_pod_waits_while_the_quorum_depends_on_it(outage=Installation.down):
    with installed(3) as deployment:
        members = deployment.wait_settled(3)
        with outage(deployment, PODS[0]):
            with deployment.expect_log(PODS[1], "is leaving the cluster"), deployment.expect_log(PODS[2], "is leaving the cluster"):
                plane.scale(1)
            for _ in range(50):  # The leader considers the removal several times meanwhile.
                deployment.retry(PODS[1], "kv/put", key=encoded("meanwhile"))
                assert wait_for("the members", lambda: deployment.members(PODS[2])) == members
                time.sleep(0.1)
        assert deployment.wait_settled(1) == {PODS[0]: members[PODS[0]]}


def leaving_pod_waits_while_another_is_frozen():
    leaving_pod_waits_while_the_quorum_depends_on_it(Installation.frozen)


def pod_with_a_lost_volume_is_replaced_while_another_is_down_or_frozen():
    with installed(5) as deployment:
        for outage in (deployment.down, deployment.frozen):
            before = deployment.wait_settled(5)
            with outage(PODS[4]):
                deployment.wipe(PODS[3])
                wait_for("the replacement", lambda: deployment.members(PODS[3]).get(PODS[3]) not in (None, before[PODS[3]]))
                deployment.retry(PODS[3], "kv/put", key=encoded("meanwhile"))
            assert changed(before, deployment.wait_settled(5)) == [PODS[3]]


def pod_that_could_not_leave_is_removed_later_or_requested_back():
    with installed(5) as deployment:
        deployment.wait_settled(5)
        with deployment.without_api_server():
            plane.scale(3)
            wait_for("two pods to stop", lambda: sorted(deployment.pods()) == PODS[:3])
        members = deployment.wait_settled(3)
        with deployment.down(PODS[1], PODS[2]), deployment.expect_log(PODS[0], "kubectl scale statefulset quorate --replicas 3"):
            plane.scale(1)
        assert deployment.scale_and_wait(3).keys() == members.keys()


def members_with_lost_or_rolled_back_volumes_are_replaced():
    with installed(5) as deployment:
        before = deployment.wait_settled(5)
        deployment.enable_auth()
        deployment.wipe(PODS[0], PODS[3])
        members = deployment.wait_settled(5)
        assert changed(before, members) == [PODS[0], PODS[3]]
        with deployment.down(PODS[1]):
            copy_data_dir(deployment.volume(PODS[1]), deployment.folder / "yesterday")
        deployment.wait_settled(5)
        deployment.delete(PODS[1])
        deployment.wait_settled(5)
        with deployment.expect_log(PODS[1], "joins cluster"), deployment.down(PODS[1]):
            shutil.rmtree(deployment.volume(PODS[1]))
            (deployment.folder / "yesterday").rename(deployment.volume(PODS[1]))
        assert changed(members, deployment.wait_settled(5)) == [PODS[1]]


def lost_or_wrong_cluster_configmap_loses_no_data():
    with installed(3) as deployment:
        members, cluster = deployment.wait_settled(3), record()["cluster"]
        deployment.scale_and_wait(0)
        plane.set_record({"cluster": "abc"})
        with deployment.expect_log(PODS[0], "nothing was changed"):
            plane.scale(1)
        deployment.scale_and_wait(0)
        deployment.failures.clear()
        plane.set_record({})
        deployment.wipe(PODS[0])
        with deployment.down(PODS[1], PODS[2]), deployment.expect_log(PODS[0], "waiting for quorate-1 to start"):
            plane.scale(3)
        assert changed(members, deployment.wait_settled(3)) == [PODS[0]] and record()["cluster"] == cluster


def moved_volumes_dial_nobody_until_their_cluster_is_adopted():
    with installed(3) as deployment:
        members, cluster = deployment.wait_settled(3), record()["cluster"]
        deployment.scale_and_wait(0)
        with deployment.in_another_namespace():
            deployment.settings = {"QUORATE_ADOPT_CLUSTER": "abc"}
            with deployment.without_api_server(), deployment.expect_log(PODS[0], f"QUORATE_ADOPT_CLUSTER={cluster}"):
                plane.scale(1)
            deployment.scale_and_wait(0)
            deployment.failures.clear()

            shutil.rmtree(deployment.volume(PODS[2]))  # This member can never correct its own address.
            deployment.settings = {"QUORATE_ADOPT_CLUSTER": cluster}
            adopted = deployment.scale_and_wait(3)
            assert changed(members, adopted) == [PODS[2]] and record()["cluster"] == cluster
            deployment.settings = {}
            deployment.kill(*PODS)
            assert deployment.wait_settled(3) == adopted


def snapshots_from_different_moments_become_a_new_cluster_once():
    with installed(3) as deployment:
        members, cluster = deployment.wait_settled(3), record()["cluster"]
        wait_for("a space", lambda: deployment.pods()[PODS[0]].execute("space", "create", "far", "--on", PODS[0]).returncode == 0)
        wait_for("a write", lambda: deployment.pods()[PODS[0]].execute("put", "k", "kept", "--space", "far").returncode == 0)
        revision = deployment.return_to_snapshots(PODS[0], PODS[2], PODS[1])
        (deployment.volume(PODS[1]) / "member/cluster.rolled-back").touch()
        with deployment.in_another_namespace():
            # With Consul's ACLs, the command in the report needs root.
            deployment.settings = {"QUORATE_RECOVER_CLUSTER": cluster, "QUORATE_CONSUL": "acl.enabled=true"}
            recovered, report = deployment.scale_and_wait(3), record()["recovery"]
            assert changed(members, recovered) == PODS[:3] and record()["cluster"] != cluster
            assert deployment.revision(PODS[0]) > revision + 10**9 and f"from the volume of {PODS[1]}" in report
            assert all((deployment.volume(name) / f"cluster-{cluster}/cluster").exists() for name in PODS[:3])

            ((holder, command),) = re.findall(r"kubectl exec (\S+) -- quorate (.*)", report)
            command = command.replace(f"data-{PODS[1]}", f"data-{holder}")  # Real pods all mount their volumes at the same path.
            wait_for(command, lambda: deployment.pods()[holder].execute(*command.split()).returncode == 0)
            wait_for("the space", lambda: "kept" in deployment.pods()[holder].execute("get", "k", "--space", "far").stdout)
            with deployment.down(*PODS):
                plane.set_record({})
            assert deployment.wait_settled(3) == recovered


def recovery_in_place_survives_an_empty_volume_and_kills_at_each_update():
    with installed(3) as deployment:
        members, cluster = deployment.wait_settled(3), record()["cluster"]
        revision = deployment.return_to_snapshots(*PODS[:3])
        shutil.rmtree(deployment.volume(PODS[0]))
        killed, clusters = set(), set()

        def kill(code, written):
            if code != 200:
                return
            clusters.add(written["cluster"])
            for key in {"recovery", *(f"offer.{name}" for name in PODS)} & written.keys() - killed:
                killed.add(key)
                deployment.kill(PODS[2] if key == "recovery" else key.removeprefix("offer."))
        plane.before_answer = kill
        deployment.settings = {"QUORATE_RECOVER_CLUSTER": cluster}
        assert changed(members, deployment.scale_and_wait(3)) == PODS[:3]
        assert len(killed) == 4 and clusters == {cluster, record()["cluster"]}
        assert deployment.revision(PODS[0]) > revision + 10**9 and f"{PODS[0]} has no usable data" in record()["recovery"]


def recovery_without_the_named_cluster_creates_no_empty_one():
    with installed(0) as deployment:
        deployment.settings["QUORATE_RECOVER_CLUSTER"] = "abc"
        plane.scale(1)
        wait_for("the refusal", lambda: "no volume has usable data of cluster abc" in deployment.log(PODS[0]))
        assert "cluster" not in record()


def drain_evicts_only_one_pod_and_the_role_denies_other_requests():
    with installed(3) as deployment:
        members, drained = deployment.wait_settled(3), deployment.pods()[PODS[2]]
        deployment.blocked.add(PODS[2])
        wait_for("the eviction", lambda: plane.evict(PODS[2]) == 201)
        assert plane.evict(PODS[1]) == 429
        wait_for("the pod to end", lambda: drained.gone)
        deployment.blocked.clear()
        assert deployment.wait_settled(3) == members
        for request in (("PATCH", SCALE, {"spec": {"replicas": 1}}), ("GET", SCALE.removesuffix("/scale")), ("GET", f"{CORE}/configmaps"),
                        ("GET", f"{CORE}/secrets"), ("DELETE", f"{CORE}/configmaps/quorate-cluster")):
            assert plane.request(*request, token=plane.token("quorate"))[0] == 403, request


def cluster_switched_to_tls_overlay_scales_and_restores_with_auth():
    with installed(3) as deployment:
        members = deployment.wait_settled(3)
        deployment.scale_and_wait(0)
        plane.install(3, "tls")
        assert deployment.wait_settled(3) == members
        deployment.enable_auth()
        deployment.scale_and_wait(5)
        assert deployment.scale_and_wait(3) == members
        plain = http.client.HTTPConnection(deployment.pods()[PODS[0]].address, 2381)
        plain.request("POST", "/v3/kv/range", json.dumps({"key": encoded("load/1")}), deployment.headers)
        assert plain.getresponse().status in (404, 405)
        with deployment.writing:
            for name in members:
                # A linearizable read makes each member catch up, so the backup may use any of them.
                deployment.retry(name, "kv/range", key=encoded("any"))
            assert (done := deployment.job("quorate-backup").execute()).returncode == 0, done.stderr
            deployment.scale_and_wait(0)
        assert (done := deployment.job("quorate-restore").execute()).returncode == 0, done.stderr
        plane.scale(3)
        deployment.headers = {}
        deployment.headers = {"Authorization": deployment.retry(PODS[0], "auth/authenticate", name="root", password="secret")["token"]}
        assert changed(members, deployment.wait_settled(3)) == PODS[:3]


def run_guide_section(deployment, title):
    section = (ROOT / "docs/guide/kubernetes.md").read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
    for line in "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL)).replace("\\\n", "").splitlines():
        if inside := re.fullmatch(r"kubectl exec (\S+) -- quorate (.*)", line):
            assert deployment.pods()[inside[1]].execute(*inside[2].split()).returncode == 0, line
        else:
            plane.execute("bash", "-o", "pipefail", "-c", line)


def commands_of_the_kubernetes_guide_work():
    with installed(None) as deployment:
        run_guide_section(deployment, "Install")
        members, before = deployment.wait_settled(3), deployment.pods()
        plane.kubectl("set", "image", "statefulset/quorate", "quorate=quorate:another")
        wait_for("every pod to be replaced", lambda: all(pod.gone for pod in before.values()))
        assert deployment.wait_settled(3) == members
        run_guide_section(deployment, "Upgrade")
        assert deployment.wait_settled(3) == members
        run_guide_section(deployment, "Scale")
        deployment.wait_settled(5)
        with deployment.writing:
            run_guide_section(deployment, "Back up")
            deployment.retry(PODS[0], "kv/deleterange", key=encoded("load/"), range_end=encoded("load0"))
            run_guide_section(deployment, "Restore")
        assert changed(members, deployment.wait_settled(3)) == PODS[:3]


def chart_with_default_values_renders_the_manifests():
    def normalized(objects):
        text = re.sub(r"quorate-settings-\w+", "quorate-settings", json.dumps(objects))
        by_name = {(one["kind"], one["metadata"]["name"]): one for one in json.loads(text) if one["kind"] != "PersistentVolumeClaim"}
        member = pod_template(by_name["StatefulSet", "quorate"])["spec"]["containers"][0]
        if member.pop("envFrom", None):  # The chart gives the members their settings as variables.
            member["env"] += [{"name": name, "value": value} for name, value in by_name["ConfigMap", "quorate-settings"]["data"].items()]
        for one in by_name.values():  # The chart adds Helm's labels.
            one["metadata"].pop("labels", None)
            if pod := pod_template(one):
                pod["metadata"]["labels"] = pod["metadata"]["labels"]["app.kubernetes.io/name"]
        return {name: with_sorted_lists(one) for name, one in by_name.items()}

    def with_sorted_lists(value):  # Kustomize puts the items of a patch first, and the chart last.
        if isinstance(value, dict):
            return {key: sorted(map(with_sorted_lists, item), key=lambda one: one["name"]) if key in ("env", "volumes", "volumeMounts")
                    else with_sorted_lists(item) for key, item in value.items()}
        return [*map(with_sorted_lists, value)] if isinstance(value, list) else value

    plane.execute(HELM, "lint", "--strict", "deploy/helm", "--set", "insecure=true")
    for overlay, flags in (("base", ("--set", "insecure=true")), ("tls", ("--set", "tls.enabled=true"))):
        plane.install(None, overlay)
        if overlay == "base":  # A user enables this line of kustomization.yaml.
            (settings,) = (one for one in plane.of_kind("ConfigMap") if "data" in one)
            settings["data"]["QUORATE_INSECURE"] = "true"
        manifests, chart = normalized(plane.objects), normalized(plane.render_chart(*flags))
        assert manifests.keys() == chart.keys() and not [(manifests[name], chart[name]) for name in chart if manifests[name] != chart[name]]
    values = ("tls.enabled=true,monitoring.podMonitor=true,monitoring.rules=true,monitoring.labels.release=main,storage.className=fast,"
              "backup.suspend=true,backup.keep=7,settings.quota-backend-bytes=8589934592,image.pullSecrets={registry},ports.etcd=80")
    text = json.dumps(plane.render_chart("--namespace", "shop", "--set", values))
    for expected in ("*.quorate-peers.shop.svc.cluster.local", '"quorate.shop"', "QuorateNoMajority", '"podMetricsEndpoints"', '"release": "main"',
                     '"storageClassName": "fast"', '"--keep", "7"', '"8589934592"', '[{"name": "registry"}]', '"quorate:80"'):
        assert expected in text, expected
    assert '"namespace": "quorate"' not in text and text.count('"suspend": true') == 2
    assert subprocess.run([HELM, "template", "deploy/helm", "--set", "insecure=true,replica=5"], cwd=ROOT, capture_output=True).returncode != 0


def delete_objects_of_earlier_cases():
    """Helm must create these itself."""
    plane.kubectl("delete", "services,serviceaccounts,roles,rolebindings", "--all")
    for claim in plane.kubectl("get", "pvc", "--output", "name").split():
        plane.kubectl("patch", claim, "--patch", '{"metadata": {"finalizers": null}}')
        plane.kubectl("delete", claim)


def chart_installs_upgrades_and_serves_every_protocol_with_tls():
    def helm(command, *flags):
        plane.execute(HELM, command, "quorate", "deploy/helm", "--set", values, "--set", "tls.certManager=false", *flags)

    values = "tls.enabled=true,ports.zookeeper=2181,ports.consul=8500,ports.dns=53,monitoring.dashboard=true"
    with installed(None, founds_open_cluster=False) as deployment:
        delete_objects_of_earlier_cases()
        plane.objects = plane.render_chart("--set", values)
        plane.issue()
        helm("install")
        members, before = deployment.wait_settled(3), deployment.pods()
        tls, host = ssl.create_default_context(cafile=deployment.folder / "quorate-root/ca.crt"), f"{PODS[0]}.quorate-peers.quorate.svc"
        tls.load_cert_chain(deployment.folder / "quorate-root/tls.crt", deployment.folder / "quorate-root/tls.key")
        assert wait_for("Consul's port", lambda: urllib.request.urlopen(f"https://{host}:8500/v1/status/leader", context=tls).status) == 200
        with tls.wrap_socket(socket.create_connection((host, 2181)), server_hostname=host) as zookeeper:
            zookeeper.sendall(b"srvr")
            assert b"Zookeeper version" in zookeeper.recv(1000)
        socket.create_connection((host, 8600)).close()
        helm("upgrade", "--set", "settings.memory=600MiB")
        wait_for("every pod to be replaced", lambda: all(pod.gone for pod in before.values()))
        assert deployment.wait_settled(3) == members and deployment.pods()[PODS[0]].variables["QUORATE_MEMORY"] == "600MiB"
        helm("upgrade", "--set", "settings.memory=600MiB,replicas=5")
        deployment.wait_settled(5)
        assert (done := deployment.job("quorate-backup").execute()).returncode == 0, done.stderr
        plane.execute(HELM, "uninstall", "quorate")
        plane.kubectl("get", "pvc", "quorate-backups")


def release_without_tls_or_insecure_is_upgraded_backed_up_and_reinstalled():
    def helm(command, *flags):
        plane.execute(HELM, command, "quorate", "deploy/helm", "--set", values, *flags)

    values = "replicas=1,ports.zookeeper=2181,ports.consul=8500,settings.consul=acl.enabled=true"
    with installed(None, founds_open_cluster=False) as deployment:
        delete_objects_of_earlier_cases()
        refused = subprocess.run([HELM, "install", "quorate", "deploy/helm"], env=plane.variables, cwd=ROOT, capture_output=True, text=True)
        assert refused.returncode != 0 and "insecure=true" in refused.stderr, refused.stderr

        plane.objects = plane.render_chart("--set", values, "--is-upgrade")
        helm("install", "--set", "insecure=true")
        members, before = deployment.wait_settled(1), deployment.pods()[PODS[0]]
        assert (done := before.execute("space", "create", "shop")).returncode == 0, done.stderr
        helm("upgrade")
        wait_for("the pod to be replaced", lambda: before.gone)
        assert deployment.wait_settled(1) == members

        job = deployment.job("quorate-backup")
        wait_for("a backup", lambda: job.execute().returncode == 0)
        del job.variables["QUORATE_BACKUP_SECRET_FILE"]
        assert NEEDS_ROOT in job.execute().stderr

        secret = plane.data("secrets", "quorate-backup-secret")
        helm("upgrade", "--set", "backup.keep=7")
        assert secret and plane.data("secrets", "quorate-backup-secret") == secret

        deployment.scale_and_wait(0)
        plane.execute(HELM, "uninstall", "quorate")
        helm("install")
        assert deployment.wait_settled(1) == members

        with deployment.writing:
            wait_for("a backup", lambda: deployment.job("quorate-backup").execute().returncode == 0)
            deployment.scale_and_wait(0)
        assert (done := deployment.job("quorate-restore").execute()).returncode == 0, done.stderr
        assert changed(members, deployment.scale_and_wait(1)) == [PODS[0]]
        assert "shop" in deployment.pods()[PODS[0]].execute("space", "list").stdout


SHORT = [the_manifests_name_the_image_of_this_version, pods_found_no_open_cluster_until_it_is_declared,
         membership_follows_replicas_and_old_volumes_join_as_new_members,
         restarted_pods_keep_their_ids_and_an_empty_pod_0_joins, pod_restarts_on_a_full_volume,
         moved_volumes_dial_nobody_until_their_cluster_is_adopted, snapshots_from_different_moments_become_a_new_cluster_once]
LONG = [*SHORT, a_lost_majority_waits_and_is_restored_from_a_survivor,
        membership_converges_when_pods_are_killed_during_scaling, membership_survives_killing_or_deleting_all_pods_at_once,
        leaving_pod_waits_while_the_quorum_depends_on_it, pod_that_could_not_leave_is_removed_later_or_requested_back,
        leaving_pod_waits_while_another_is_frozen, pod_with_a_lost_volume_is_replaced_while_another_is_down_or_frozen,
        members_with_lost_or_rolled_back_volumes_are_replaced, lost_or_wrong_cluster_configmap_loses_no_data,
        recovery_without_the_named_cluster_creates_no_empty_one, pods_that_guard_their_administration_still_scale_and_replace_members]
REAL = [drain_evicts_only_one_pod_and_the_role_denies_other_requests, cluster_switched_to_tls_overlay_scales_and_restores_with_auth]
CASES = {"short": SHORT,
         "mock": [*LONG, pod_killed_during_an_api_request_bootstraps_or_joins_only_once,
                  recovery_in_place_survives_an_empty_volume_and_kills_at_each_update],
         "1.34": [*LONG, *REAL, commands_of_the_kubernetes_guide_work, chart_with_default_values_renders_the_manifests,
                  chart_installs_upgrades_and_serves_every_protocol_with_tls, release_without_tls_or_insecure_is_upgraded_backed_up_and_reinstalled],
         "1.20": [*SHORT, *REAL]}


@contextlib.contextmanager
def control_plane():
    global plane
    with tempfile.TemporaryDirectory(prefix="quorate-test-", ignore_cleanup_errors=True) as scratch:
        plane = RealControlPlane(scratch, which) if real else MockControlPlane(scratch)
        yield


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in CASES:
        sys.exit(__doc__)
    isolate()
    which = sys.argv.pop(1)
    real = which[0].isdigit()
    if real and not (KUBECTL.exists() and (PROGRAMS / which).exists()):
        print(f"no Kubernetes {which} in {PROGRAMS} (tools/install-packages kubernetes)")
        sys.exit(77)
    run(CASES[which], setup=control_plane)
