#!/usr/bin/python3
"""Tests the manifests in deploy/kubernetes under continuous writes. No acknowledged write may be lost.

Usage: pods_test.py short|mock|1.34|1.20 [case...]

`short` runs a few cases against a mock control plane, and `mock` runs all that the mock supports. A version number selects the real control
plane of that Kubernetes version.
"""
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "process"))
from cluster import QUORATE, ROOT, run, wait_for  # noqa: E402
from kubelet import Kubelet, isolate  # noqa: E402
from mock_plane import BASE, MockPlane  # noqa: E402
from real_plane import CORE, KUBECTL, PROGRAMS, SCALE, RealPlane  # noqa: E402

Q = [f"quorate-{n}" for n in range(5)]


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class Site(Kubelet):
    """The pods of one installation, and a client thread that continuously writes through the ready pods."""

    def __init__(self, folder):
        super().__init__(plane, folder)
        self.acknowledged, self.headers, self.writing = set(), {}, threading.Lock()
        threading.Thread(target=self.write, daemon=True).start()

    def call(self, name, path, /, **body):
        tls, root = None, self.folder / "quorate-root"
        if root.exists():
            tls = ssl.create_default_context(cafile=root / "ca.crt")
            tls.load_cert_chain(root / "tls.crt", root / "tls.key")
        url = f"{'https' if tls else 'http'}://{name}.quorate-peers.quorate.svc:2379/v3/{path}"
        try:
            with urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), self.headers), timeout=10, context=tls) as answer:
                return json.load(answer)
        except http.client.HTTPException as error:
            raise OSError(error) from error

    def ask(self, name, path, /, **body):
        return wait_for(f"{name} to answer {path}", lambda: self.call(name, path, **body))

    def write(self):
        for key in (encoded(f"load/{n}") for n in itertools.takewhile(lambda _: not self.closed, itertools.count())):
            time.sleep(0.02)
            if ready := [name for name, pod in self.pods().items() if pod.ready]:
                with self.writing, contextlib.suppress(OSError, ValueError):
                    self.call(random.choice(ready), "kv/put", key=key)
                    self.acknowledged.add(key)

    def members(self, name=Q[0]):
        return {member.get("name", member["ID"]): member["ID"] for member in self.call(name, "cluster/member/list", linearizable=True)["members"]}

    def settled(self, size):
        """Waits until `size` pods are ready members and accept writes, and checks that each has every acknowledged write. Returns {name:
        id}.
        """
        def whole():
            pods = {name: pod for name, pod in self.pods().items() if name in Q}
            return sorted(pods) == Q[:size] and all(pod.passes("readinessProbe") and sorted(self.members(name)) == Q[:size]
                                                    for name, pod in pods.items()) and self.members()
        members = wait_for(f"{size} members", whole)
        before = set(self.acknowledged)
        wait_for("more writes", lambda: len(self.acknowledged) > len(before) + 3)
        for name in members:
            answer = self.ask(name, "kv/range", key=encoded("load/"), range_end=encoded("load0"))
            assert before <= {kv["key"] for kv in answer["kvs"]}, f"{name} has lost writes"
        return members

    def scaled(self, size):
        plane.scale(size)
        return self.settled(size) if size else wait_for("no pods", lambda: not self.pods() and plane.pod_count() == 0)

    def delete(self, *names):
        pods = [self.pods()[name] for name in names]
        for name in names:
            plane.delete(name)
        wait_for(f"{names} to end", lambda: all(pod.gone for pod in pods))

    def volume(self, name):
        return self.folder / f"data-{name}"

    def lose(self, *names):
        with self.down(*names):
            for name in names:
                shutil.rmtree(self.volume(name))

    @contextlib.contextmanager
    def saying(self, name, words):
        """At the end of the block, waits until the pod has logged `words` more often than at the start."""
        before = self.log(name).count(words)
        yield
        wait_for(f"{name} to say '{words}'", lambda: self.log(name).count(words) > before)

    def enable_auth(self):
        for words in ("user add root:secret", "role add root", "user grant-role root root", "auth enable"):
            wait_for(words, lambda: (done := self.pods()[Q[0]].execute(*words.split())).returncode == 0 or
                     re.search("already exists|user name is empty", done.stderr))
        self.headers = {"Authorization": self.ask(Q[0], "auth/authenticate", name="root", password="secret")["token"]}


@contextlib.contextmanager
def installed(replicas, overlay="base"):
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as folder:
        plane.install(replicas, overlay)
        site = Site(folder)
        try:
            yield site
            assert not site.failures, f"these ended with an error: {site.failures}"
        except Exception:
            print(f"---- the record: {record()}", file=sys.stderr)
            for log in sorted(site.folder.glob("*.log")):
                print(f"---- the end of {log.name}", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise
        finally:
            site.close()
            plane.uninstall()


def record():
    return plane.data("configmaps", "quorate-cluster")


def changed(before, after):
    return sorted(name for name in before if before[name] != after[name])


def the_manifests_name_the_image_of_this_version():
    version = re.search(r"^quorate version: (.*)$", subprocess.check_output([QUORATE, "version"], text=True), re.MULTILINE)[1]
    assert f"newTag: {version}\n" in (BASE / "kustomization.yaml").read_text(), f"{BASE}/kustomization.yaml: newTag is not {version}"


def membership_follows_replicas_and_old_volumes_join_as_new_members():
    with installed(1) as site:
        one = site.settled(1)
        site.enable_auth()
        three, five = site.scaled(3), site.scaled(5)
        with site.down(Q[4]):  # This pod never learns that it was removed.
            assert site.scaled(3) == three
        assert "has left the cluster" in site.log(Q[3])
        assert changed(five, site.scaled(5)) == Q[3:]
        assert all((site.volume(name) / "former/cluster").exists() for name in Q[3:])
        assert site.scaled(1) == one


def restarted_pods_keep_their_ids_and_an_empty_pod_0_joins():
    with installed(3) as site:
        members, cluster = site.settled(3), record()["cluster"]
        with site.saying(Q[2], "stays a member"):
            site.delete(Q[2])
        site.scaled(0)
        with site.without_api_server():
            assert site.scaled(3) == members
            with site.saying(Q[0], "the API server at"):
                site.lose(Q[0])
            assert not (site.volume(Q[0]) / "member").exists()
        assert changed(members, site.settled(3)) == [Q[0]] and record()["cluster"] == cluster


def a_lost_majority_waits_and_is_restored_from_a_survivor():
    with installed(3) as site:
        members, cluster, restore = site.settled(3), record()["cluster"], site.job("quorate-restore")
        assert "--replicas 0" in restore.execute().stderr
        with site.writing:
            revision = int(site.ask(Q[1], "kv/range", key=encoded("any"))["header"]["revision"])
            with site.saying(Q[0], "restore a backup"):
                site.lose(Q[0], Q[2])
            assert wait_for("the survivor to count as alive", lambda: site.pods()[Q[1]].passes("livenessProbe"))
            wait_for("a snapshot", lambda: site.pods()[Q[1]].execute("snapshot", "save", str(site.folder / "last.snap")).returncode == 0)
            site.scaled(0)
        (site.folder / "quorate-backups/last.snap").write_text("no snapshot")
        assert restore.execute().returncode == 2 and record()["cluster"] == cluster
        shutil.copy(site.folder / "last.snap", site.folder / "quorate-backups")
        assert (done := restore.execute()).returncode == 0, done.stderr
        assert changed(members, site.scaled(3)) == Q[:3]
        assert int(site.ask(Q[1], "kv/range", key=encoded("any"))["header"]["revision"]) > revision + 10**9
        assert (site.volume(Q[1]) / f"cluster-{cluster}/cluster").exists()


def pod_killed_during_an_api_request_bootstraps_or_joins_only_once():
    with installed(0) as site:
        killed, clusters = set(), set()

        def kill(code, written):
            if code == 200:
                clusters.add(written.get("cluster"))
                for name in written.keys() & set(Q) - killed:
                    killed.add(name)
                    site.kill(name)
        plane.before_answer = kill
        site.scaled(3)
        assert killed == set(Q[:3]) and clusters - {None} == {record()["cluster"]}


def membership_converges_when_pods_are_killed_during_scaling():
    with installed(0) as site:
        for size in (3, 5, 3, 5, 3):
            plane.scale(size)
            for _ in range(8):
                time.sleep(random.uniform(0, 0.7))
                site.kill(random.choice(Q))
            site.settled(size)


def membership_survives_killing_or_deleting_all_pods_at_once():
    with installed(3) as site:
        members = site.settled(3)
        site.kill(*Q)
        assert site.settled(3) == members
        site.delete(*Q[:3])
        assert site.settled(3) == members


def leaving_pod_waits_while_the_quorum_depends_on_it():
    with installed(3) as site:
        members = site.settled(3)
        with site.down(Q[0]):
            with site.saying(Q[1], "leaves the cluster"), site.saying(Q[2], "leaves the cluster"):
                plane.scale(1)
            site.ask(Q[1], "kv/put", key=encoded("meanwhile"))
            assert wait_for("the members", lambda: site.members(Q[2])) == members
        assert site.settled(1) == {Q[0]: members[Q[0]]}


def pod_that_could_not_leave_is_removed_later_or_requested_back():
    with installed(5) as site:
        site.settled(5)
        with site.without_api_server():
            plane.scale(3)
            wait_for("two pods to stop", lambda: sorted(site.pods()) == Q[:3])
        members = site.settled(3)
        with site.down(Q[1], Q[2]), site.saying(Q[0], "kubectl scale statefulset quorate --replicas 3"):
            plane.scale(1)
        assert site.scaled(3).keys() == members.keys()


def members_with_lost_or_rolled_back_volumes_are_replaced():
    with installed(5) as site:
        before = site.settled(5)
        site.enable_auth()
        site.lose(Q[0], Q[3])
        members = site.settled(5)
        assert changed(before, members) == [Q[0], Q[3]]
        with site.down(Q[1]):
            shutil.copytree(site.volume(Q[1]), site.folder / "yesterday")
        site.settled(5)
        site.delete(Q[1])
        site.settled(5)
        with site.saying(Q[1], "joins cluster"), site.down(Q[1]):
            shutil.rmtree(site.volume(Q[1]))
            (site.folder / "yesterday").rename(site.volume(Q[1]))
        assert changed(members, site.settled(5)) == [Q[1]]


def lost_or_wrong_cluster_configmap_loses_no_data():
    with installed(3) as site:
        members, cluster = site.settled(3), record()["cluster"]
        site.scaled(0)
        plane.set_record({"cluster": "abc"})
        with site.saying(Q[0], "nothing was touched"):
            plane.scale(1)
        site.scaled(0)
        site.failures.clear()
        plane.set_record({})
        site.lose(Q[0])
        with site.down(Q[1], Q[2]), site.saying(Q[0], "waits for quorate-1 to start"):
            plane.scale(3)
        assert changed(members, site.settled(3)) == [Q[0]] and record()["cluster"] == cluster


def drain_evicts_only_one_pod_and_the_role_denies_other_requests():
    with installed(3) as site:
        members, drained = site.settled(3), site.pods()[Q[2]]
        site.held.add(Q[2])
        wait_for("the eviction", lambda: plane.evict(Q[2]) == 201)
        assert plane.evict(Q[1]) == 429
        wait_for("the pod to end", lambda: drained.gone)
        site.held.clear()
        assert site.settled(3) == members
        for request in (("PATCH", SCALE, {"spec": {"replicas": 1}}), ("GET", SCALE.removesuffix("/scale")), ("GET", f"{CORE}/configmaps"),
                        ("GET", f"{CORE}/secrets"), ("DELETE", f"{CORE}/configmaps/quorate-cluster")):
            assert plane.ask(*request, token=plane.token("quorate"))[0] == 403, request


def cluster_switched_to_tls_overlay_scales_and_restores_with_auth():
    with installed(3) as site:
        members = site.settled(3)
        site.scaled(0)
        plane.install(3, "tls")
        assert site.settled(3) == members
        site.enable_auth()
        site.scaled(5)
        assert site.scaled(3) == members
        plain = http.client.HTTPConnection(site.pods()[Q[0]].address, 2381)
        plain.request("POST", "/v3/kv/range", json.dumps({"key": encoded("load/1")}), site.headers)
        assert plain.getresponse().status in (404, 405)
        with site.writing:
            for name in members:
                # A linearizable read makes each member catch up, so the backup may use any of them.
                site.ask(name, "kv/range", key=encoded("any"))
            assert (done := site.job("quorate-backup").execute()).returncode == 0, done.stderr
            site.scaled(0)
        assert (done := site.job("quorate-restore").execute()).returncode == 0, done.stderr
        plane.scale(3)
        site.headers = {}
        site.headers = {"Authorization": site.ask(Q[0], "auth/authenticate", name="root", password="secret")["token"]}
        assert changed(members, site.settled(3)) == Q[:3]


def type_section(site, title):
    section = (ROOT / "docs/guide/kubernetes.md").read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
    for line in "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL)).replace("\\\n", "").splitlines():
        if inside := re.fullmatch(r"kubectl exec (\S+) -- quorate (.*)", line):
            assert site.pods()[inside[1]].execute(*inside[2].split()).returncode == 0, line
        else:
            plane.execute("bash", "-o", "pipefail", "-c", line)


def commands_of_the_kubernetes_guide_work():
    with installed(None) as site:
        type_section(site, "Install")
        members, before = site.settled(3), site.pods()
        plane.kubectl("set", "image", "statefulset/quorate", "quorate=quorate:another")
        wait_for("every pod to be replaced", lambda: all(pod.gone for pod in before.values()))
        assert site.settled(3) == members
        type_section(site, "Upgrade")
        assert site.settled(3) == members
        type_section(site, "Scale")
        site.settled(5)
        with site.writing:
            type_section(site, "Back up")
            site.ask(Q[0], "kv/deleterange", key=encoded("load/"), range_end=encoded("load0"))
            type_section(site, "Restore")
        assert changed(members, site.settled(3)) == Q[:3]


SHORT = [the_manifests_name_the_image_of_this_version, membership_follows_replicas_and_old_volumes_join_as_new_members,
         restarted_pods_keep_their_ids_and_an_empty_pod_0_joins]
LONG = [*SHORT, a_lost_majority_waits_and_is_restored_from_a_survivor,
        membership_converges_when_pods_are_killed_during_scaling, membership_survives_killing_or_deleting_all_pods_at_once,
        leaving_pod_waits_while_the_quorum_depends_on_it, pod_that_could_not_leave_is_removed_later_or_requested_back,
        members_with_lost_or_rolled_back_volumes_are_replaced, lost_or_wrong_cluster_configmap_loses_no_data]
REAL = [drain_evicts_only_one_pod_and_the_role_denies_other_requests, cluster_switched_to_tls_overlay_scales_and_restores_with_auth]
CASES = {"short": SHORT, "mock": [*LONG, pod_killed_during_an_api_request_bootstraps_or_joins_only_once],
         "1.34": [*LONG, *REAL, commands_of_the_kubernetes_guide_work], "1.20": [*SHORT, *REAL]}

if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in CASES:
        sys.exit(__doc__)
    isolate()
    which = sys.argv.pop(1)
    real = which[0].isdigit()
    if real and not (KUBECTL.exists() and (PROGRAMS / which).exists()):
        print(f"no Kubernetes {which} in {PROGRAMS} (tools/install-packages kubernetes)")
        sys.exit(77)
    with tempfile.TemporaryDirectory(prefix="quorate-test-", ignore_cleanup_errors=True) as scratch:
        plane = RealPlane(scratch, which) if real else MockPlane(scratch)
        run(CASES[which])
