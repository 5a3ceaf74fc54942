"""Starts a real one-node Kubernetes inside the lab: containerd, kubeadm, the kubelet and kube-proxy.

No image is pulled. Those of the control plane are made from this machine's programs. Volumes are folders.
"""
import hashlib
import json
import os
import pathlib
import re
import resource
import shutil
import subprocess
import tempfile

import yaml

import cluster_dns
from harness.cluster import ROOT, wait_for
from isolation import execute

ADDRESS = "10.200.0.1"
SERVICE_NETWORK = "10.96.0.0/12"
ETCD = ROOT / "build/newest-peers/usr/bin/etcd"  # kubeadm's probes need etcd 3.5.
BUSYBOX = ROOT / "build/image/bin/busybox"
CNI_PLUGINS = ROOT / "build/lab/usr/lib/cni"
PROGRAMS = ("kubeadm", "kubelet", "kubectl", "kube-apiserver", "kube-proxy", "helm", "containerd", "runc", "nft", ETCD, BUSYBOX)
ETCD_TAG = "3.5.30"
VOLUME_COUNT = 20

# Nothing in the lab asks to be spared by the OOM killer.
CONTAINERD_SETTINGS = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:lab"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "{CNI_PLUGINS}", conf_dir = "/etc/cni/net.d"}}
"""
KUBEADM_SETTINGS = """
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: {address}}}
nodeRegistration: {{criSocket: "unix:///run/containerd/containerd.sock", taints: [], imagePullPolicy: Never}}
skipPhases: [preflight, addon, show-join-command]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: {version}
imageRepository: localhost
encryptionAlgorithm: ECDSA-P256
etcd: {{local: {{imageTag: {etcd_tag}}}}}
controllerManager:
  extraArgs: [{{name: leader-elect, value: "false"}}, {{name: flex-volume-plugin-dir, value: /var/lib/flex}}]
scheduler:
  extraArgs: [{{name: leader-elect, value: "false"}}]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
clusterDNS: [{address}]
oomScoreAdj: 0
maxOpenFiles: {open_files}
failSwapOn: false
volumePluginDir: /var/lib/flex
imageGCHighThresholdPercent: 100
evictionHard: {{nodefs.available: 0%}}
"""


def kubectl(*arguments, **options):
    return execute("kubectl", *arguments, **options)


def get(*arguments):
    return json.loads(kubectl("get", *arguments, "-o", "json"))


def create(*objects):
    kubectl("create", "--validate=false", "-f", "-", stdin=yaml.safe_dump_all(objects))


def import_program(program, tag, command=()):
    """Imports an image that holds only `program` and its libraries."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "root/bin").mkdir(parents=True)
        shutil.copy(program, folder / "root/bin")
        # The libraries of `true` include the loader. The copy has lost any search path that was relative to the program.
        listed = execute("ldd", "/bin/true", folder / "root/bin" / program.name, check=False)
        execute("cp", "--dereference", "--parents", *set(re.findall(r"\s(/\S+) \(", listed)), folder / "root")
        execute("tar", "-cf", folder / "layer.tar", "-C", folder / "root", ".")

        digest = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
        config = {"os": "linux", "architecture": execute("dpkg", "--print-architecture").strip(),
                  "config": {"Env": ["PATH=/bin"], "Cmd": command}, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}
        manifest = [{"Config": "config.json", "RepoTags": [f"localhost/{program.name}:{tag}"], "Layers": ["layer.tar"]}]
        (folder / "config.json").write_text(json.dumps(config))
        (folder / "manifest.json").write_text(json.dumps(manifest))
        execute("tar", "-cf", folder / "image.tar", "-C", folder, "config.json", "manifest.json", "layer.tar")
        execute("ctr", "images", "import", folder / "image.tar")


class Node:
    """The cluster's store is a real etcd. The logs of the programs are in `folder`/log."""

    def __init__(self, folder):
        self.folder = folder
        self.version = re.match(r"v[\d.]+", execute("kubeadm", "version", "-o", "short"))[0]
        os.environ.update(KUBECONFIG="/etc/kubernetes/admin.conf", CONTAINERD_NAMESPACE="k8s.io")
        self._make_network()
        self._start_runtime()
        self._start_control_plane()
        self._make_volumes()

        self.start("kubectl", "proxy", "--port", cluster_dns.API_PROXY_PORT)
        cluster_dns.serve(ADDRESS)
        wait_for("the node", lambda: kubectl("wait", "node", "lab", "--for", "condition=Ready"))
        wait_for("the default account", lambda: get("serviceaccount", "default"))

    def start(self, *command):
        with open(self.folder / "log" / command[0], "ab") as log:
            return subprocess.Popen([*map(str, command)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def print_state(self):
        print(execute("sh", "-c", f"tail -n 8 {self.folder}/log/* /var/log/pods/*/*/*.log | cut -c -300", check=False))
        print(kubectl("get", "pods", "--all-namespaces", "--request-timeout=10s", check=False))

    def _make_network(self):
        execute("hostname", "lab")
        for name, text in (("hosts", f"127.0.0.1 localhost\n{ADDRESS} lab\n"), ("resolv.conf", f"nameserver {ADDRESS}\n")):
            file = pathlib.Path("/etc", name)
            file.unlink(missing_ok=True)
            file.write_text(text)

        execute("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "type", "bridge")
        execute("ip", "address", "add", f"{ADDRESS}/16", "dev", "pods")
        execute("ip", "link", "set", "pods", "up")
        execute("ip", "route", "add", SERVICE_NETWORK, "dev", "pods")
        network = {"cniVersion": "0.4.0", "name": "lab", "type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True,
                   "ipam": {"type": "host-local", "subnet": "10.200.0.0/16", "routes": [{"dst": SERVICE_NETWORK}]}}
        os.makedirs("/etc/cni/net.d", exist_ok=True)
        pathlib.Path("/etc/cni/net.d/0-lab.conf").write_text(json.dumps(network))

    def _start_runtime(self):
        (self.folder / "containerd.toml").write_text(CONTAINERD_SETTINGS)
        self.start("containerd", "--config", self.folder / "containerd.toml")
        wait_for("containerd", lambda: execute("ctr", "version"))
        import_program(BUSYBOX, "lab", ["busybox", "sleep", "999999999"])
        import_program(ETCD, ETCD_TAG)
        for name in ("kube-apiserver", "kube-controller-manager", "kube-scheduler"):
            import_program(pathlib.Path(shutil.which(name)), self.version)

    def _start_control_plane(self):
        settings = self.folder / "kubeadm.yaml"
        settings.write_text(KUBEADM_SETTINGS.format(address=ADDRESS, version=self.version, etcd_tag=ETCD_TAG,
                                                    open_files=resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        kubeadm = self.start("kubeadm", "init", "--config", settings)
        kubelet_settings = pathlib.Path("/var/lib/kubelet/config.yaml")
        wait_for("the kubelet's settings", lambda: kubelet_settings.stat().st_size)
        self.start("kubelet", "--config", kubelet_settings, "--kubeconfig", "/etc/kubernetes/kubelet.conf", "--node-ip", ADDRESS)
        if kubeadm.wait() != 0:
            self.print_state()
            raise AssertionError("kubeadm init failed")
        self.start("kube-proxy", "--kubeconfig", os.environ["KUBECONFIG"], "--proxy-mode", "nftables", "--oom-score-adj", "0",
                   "--conntrack-max-per-core", "0")

    def _make_volumes(self):
        def volume(name):
            path = self.folder / "volumes" / name
            path.mkdir(parents=True)
            on_any_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
            return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
                    "spec": {"storageClassName": "lab", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
                             "local": {"path": str(path)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [on_any_node]}}}}

        storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
                         "volumeBindingMode": "WaitForFirstConsumer",
                         "metadata": {"name": "lab", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}
        create(storage_class, *(volume(f"v{number}") for number in range(VOLUME_COUNT)))
