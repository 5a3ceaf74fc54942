#!/usr/bin/python3
"""Runs the guides' steps and the chart's operations on a real kubelet. The cases share one cluster, and run in order."""
import contextlib
import functools
import json
import pathlib
import re
import urllib.request

import yaml

import isolation
import kubernetes_node
from harness.cluster import QUORATE, ROOT, run, wait_for
from harness.zookeeper import wire
from isolation import execute
from kubernetes_node import create, get, kubectl

VERSION = re.search(r"quorate version: (\S+)", execute(QUORATE, "version"))[1]
PODS = [f"quorate-{number}" for number in range(3)]


def guide_block(page, heading, language):
    """Returns the first block in that language after the heading."""
    section = (ROOT / "docs/guide" / page).read_text().split(f"# {heading}\n", 1)[1]
    return re.search(f"```{language}\n(.*?)```", section, re.S)[1].replace("REGISTRY", "localhost")


def run_guide(page, heading):
    execute("bash", "-eo", "pipefail", "-c", guide_block(page, heading, "sh"))


def store_is_quorate():
    with urllib.request.urlopen("http://127.0.0.1:2381/metrics") as response:
        return b"quorate_is_leader 1" in response.read()


def kubeadms_etcd_is_replaced_and_stays_replaced_after_an_upgrade():
    kubectl("create", "configmap", "before", "--from-literal", "a=b")
    execute("ctr", "images", "tag", f"docker.io/library/quorate-etcd:{VERSION}", f"localhost/quorate/etcd:3.5.30-quorate.{VERSION}")
    run_guide("from-etcd.md", "With kubeadm")
    wait_for("Quorate to serve", store_is_quorate)
    assert wait_for("the API server", lambda: get("configmap", "before"))["data"] == {"a": "b"}

    settings = yaml.safe_load(get("--namespace=kube-system", "configmap", "kubeadm-config")["data"]["ClusterConfiguration"])
    settings["etcd"]["local"] |= yaml.safe_load(guide_block("from-etcd.md", "With kubeadm", "yaml"))["etcd"]["local"]
    patch = json.dumps({"data": {"ClusterConfiguration": yaml.safe_dump(settings)}})
    kubectl("--namespace=kube-system", "patch", "configmap", "kubeadm-config", "--patch", patch)

    # The lab has no registry, no add-ons and no systemd for the other phases.
    wait_for("the API server to reconnect for each resource", lambda: get("--namespace=kube-system", "nodes,pods"))
    execute("kubeadm", "upgrade", "apply", "phase", "control-plane", "--config", upgrade_settings())
    assert "localhost/quorate/etcd:" in pathlib.Path("/etc/kubernetes/manifests/etcd.yaml").read_text()
    wait_for("Quorate to serve", store_is_quorate)
    wait_for("the API server", lambda: kubectl("create", "configmap", "after"))


def upgrade_settings():
    file = node.folder / "upgrade.yaml"
    file.write_text(f"apiVersion: kubeadm.k8s.io/v1beta4\nkind: UpgradeConfiguration\napply: {{kubernetesVersion: {node.version}}}\n")
    return file


def zookeeper_pod(image):
    container = {"name": "zookeeper", "image": f"{image}:{VERSION}",
                 "env": [{"name": "ZOO_DATA_DIR", "value": "/var/lib/zookeeper/data"}],
                 "volumeMounts": [{"name": "data", "mountPath": "/var/lib/zookeeper"}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "zookeeper"},
            "spec": {"containers": [container], "securityContext": {"fsGroup": 1000},
                     "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "zookeeper"}}]}}


def a_zookeeper_pod_keeps_its_data_or_refuses_to_start():
    def znode(*words):
        return wait_for("ZooKeeper's port", lambda: kubectl("exec", "zookeeper", "--", "quorate", "znode", *words))

    create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "zookeeper"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    create(zookeeper_pod("quorate-zookeeper"))
    wait_for("the refusal", lambda: "hides that part of your volume" in kubectl("logs", "zookeeper"))
    kubectl("delete", "pod", "zookeeper")

    create(zookeeper_pod("quorate-zookeeper-official"))
    znode("create", "/kept")
    assert kubectl("exec", "zookeeper", "--", "stat", "-c", "%U", "/proc/1") == "zookeeper\n"
    kubectl("delete", "pod", "zookeeper")
    create(zookeeper_pod("quorate-zookeeper-official"))
    assert "kept" in znode("ls", "/")
    kubectl("delete", "pod", "zookeeper")


def helm_upgrade(values):
    execute("helm", "upgrade", "quorate", "deploy/helm", "--reuse-values", "--set", values)


def in_pod(pod, *words, **options):
    return kubectl("exec", pod, "--", "quorate", *words, **options)


def container_of(pod):
    return get("pod", pod)["status"].get("containerStatuses", [{}])[0]


def wait_until_serving(members=3):
    kubectl("rollout", "status", "statefulset", "quorate", "--timeout", "8m")
    wait_for(f"{members} members", lambda: in_pod(PODS[0], "member", "list").count("quorate-peers") == 2 * members)
    assert wait_for("the key", lambda: in_pod(PODS[0], "get", "greeting")) == "greeting\nhello\n"


def the_chart_installs_and_its_pods_can_be_examined():
    execute("helm", "install", "quorate", "deploy/helm", "--namespace", "quorate", "--create-namespace",
            "--set", "insecure=true,ports.zookeeper=2181,ports.consul=8500")
    kubectl("config", "set-context", "--current", "--namespace", "quorate")
    kubectl("rollout", "status", "statefulset", "quorate", "--timeout", "8m")
    in_pod(PODS[0], "put", "greeting", "hello")

    report = in_pod(PODS[1], "doctor", check=False)
    assert "quorate-2" in report or "3 members" in report, report
    assert not re.search("critical|systemctl|member replace|no member data", report), report

    forwarder = node.start("kubectl", "port-forward", PODS[0], "12379:2379", "12181:2181", "18500:8500", "12381:2381", "17070:7070")
    for url in ("12379/health", "18500/v1/status/leader", "12381/metrics", "17070/"):
        assert wait_for(url, lambda: urllib.request.urlopen(f"http://127.0.0.1:{url}")).status == 200
    assert "Zookeeper version" in wire.word("127.0.0.1:12181", "srvr")
    forwarder.kill()


def a_bad_setting_reaches_only_the_pod_that_is_being_replaced():
    helm_upgrade("settings.election-timeout=nonsense")
    wait_for("the last pod to fail", lambda: container_of(PODS[2]).get("restartCount"))
    kubectl("exec", PODS[0], "--", "kill", "1", check=False)
    wait_for("the first pod to return", lambda: (status := container_of(PODS[0]))["restartCount"] and status["ready"])
    wait_for("a write", lambda: in_pod(PODS[0], "put", "greeting", "hello"))

    execute("helm", "rollback", "quorate")
    kubectl("delete", "pod", PODS[2])
    wait_until_serving()


def the_cluster_keeps_serving_without_the_value_insecure():
    """The later cases therefore scale, back up and restore members that guard their administration."""
    helm_upgrade("insecure=false")
    wait_until_serving()
    assert "needs root" in in_pod(PODS[0], "space", "create", "shop", check=False)


def the_pods_user_can_be_changed():
    helm_upgrade("podSecurityContext.runAsUser=10002")
    wait_until_serving()
    assert kubectl("exec", PODS[0], "--", "id", "-u") == "10002\n"


def the_cluster_scales_up_and_down():
    for replicas in (5, 3):
        helm_upgrade(f"replicas={replicas}")
        wait_until_serving(replicas)


def pods_that_wait_for_an_operator_stay_alive_until_the_backup_is_restored():
    run_guide("kubernetes.md", "Back up")
    kubectl("delete", *(f"{kind}{pod}" for pod in PODS[1:] for kind in ("pvc/data-", "pod/")))
    for pod in PODS:
        wait_for(f"{pod} to run", lambda: container_of(pod).get("started") is not None and get("pod", pod)["status"]["phase"] == "Running")
        found = get("pod", pod)
        probe = found["spec"]["containers"][0]["livenessProbe"]["httpGet"]
        url = f"http://{found['status']['podIP']}:2381{probe['path']}"
        assert wait_for(f"{pod} to be alive", lambda: urllib.request.urlopen(url)).status == 200
    wait_for("the explanation", lambda: "wait" in kubectl("logs", PODS[1]))

    run_guide("kubernetes.md", "Restore")
    wait_until_serving()


@contextlib.contextmanager
def kubernetes():
    global node
    node = kubernetes_node.Node(folder)
    execute(ROOT / "tools/make-image", pathlib.Path(QUORATE).parent, folder / "images/quorate-image.tar")
    for name in ("quorate", "quorate-etcd", "quorate-zookeeper", "quorate-zookeeper-official"):
        execute("ctr", "images", "import", folder / f"images/{name}-image.tar")
    yield


def showing_state_on_failure(case):
    @functools.wraps(case)
    def wrapped():
        try:
            case()
        except BaseException:
            node.print_state()
            raise
    return wrapped


CASES = [kubeadms_etcd_is_replaced_and_stays_replaced_after_an_upgrade, a_zookeeper_pod_keeps_its_data_or_refuses_to_start,
         the_chart_installs_and_its_pods_can_be_examined, a_bad_setting_reaches_only_the_pod_that_is_being_replaced,
         the_cluster_keeps_serving_without_the_value_insecure, the_pods_user_can_be_changed, the_cluster_scales_up_and_down,
         pods_that_wait_for_an_operator_stay_alive_until_the_backup_is_restored]

if __name__ == "__main__":
    folder = isolation.enter(*kubernetes_node.PROGRAMS)
    run([*map(showing_state_on_failure, CASES)], setup=kubernetes)
