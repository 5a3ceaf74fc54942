"""Simulates the kubelet, DNS and storage of Kubernetes.

A container is a process with its own address, a volume is a folder, and a DNS name is a line in /etc/hosts.
"""
import base64
import contextlib
import fcntl
import itertools
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import urllib.request

from harness.cluster import FAMILY, PATIENCE_SECONDS, PROTOCOL, QUORATE, Proxy, address_of, split_address, wait_for
from harness.network import add_ipv6_address

# The pods' addresses exist only in the test's network namespace. They are outside 127.0.0.0/8, where an open cluster needs no declaration.
# With QUORATE_TEST_HOST=::1, the pods and the API server have IPv6 addresses instead.
POD_NETWORK, IPV6_POD_NETWORK = "10.1.", "fd00:1::"
HOST_PARTS = (f"{n // 250}.{n % 250 + 1}" for n in itertools.count())


def isolate():
    """Executes this program again in new network, mount and PID namespaces, so that it cannot reach a real Kubernetes cluster.

    Only PATH, TMPDIR and the QUORATE_ variables are kept. In the new process, the call sets up the network and returns.
    """
    if os.environ.get("QUORATE_ISOLATED"):
        set_flags, set_address, set_netmask, up = 0x8914, 0x8916, 0x891c, 1
        with socket.socket() as any_socket:
            fcntl.ioctl(any_socket, set_flags, struct.pack("16sH22x", b"lo", up))
            # The loopback interface answers for every address of its networks.
            for request, address in ((set_address, POD_NETWORK + "255.254"), (set_netmask, "255.255.0.0")):
                fcntl.ioctl(any_socket, request, struct.pack("16sH2x4s16x", b"lo:pods", socket.AF_INET, socket.inet_aton(address)))
        return
    unshare = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if subprocess.run([*unshare, "true"]).returncode != 0:
        print("this machine gives no namespaces")
        sys.exit(77)
    kept = {name: value for name, value in os.environ.items() if name in ("PATH", "TMPDIR") or name.startswith("QUORATE_")}
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**kept, "QUORATE_ISOLATED": "1"})


class Pod:
    def __init__(self, kubelet, manifest):
        self.kubelet, self.manifest, self.spec = kubelet, manifest, manifest["spec"]
        self.name, host_part = manifest["metadata"]["name"], next(HOST_PARTS)
        self.address, self.loopback = POD_NETWORK + host_part, f"127.2.{host_part}"
        if FAMILY == socket.AF_INET6:
            self.address = IPV6_POD_NETWORK + host_part.replace(".", ":").removeprefix("0:")
            add_ipv6_address(self.address)
        (self.container,) = self.spec["containers"]
        self.process, self.ready, self.deleted, self.gone = None, False, False, False
        self.mounts = {mount["mountPath"]: kubelet.folder_of(next(v for v in self.spec["volumes"] if v["name"] == mount["name"]))
                       for mount in self.container["volumeMounts"] if not mount["mountPath"].endswith("/serviceaccount")}
        self.variables = {}
        for source in self.container.get("envFrom", []):
            self.variables |= kubelet.plane.data("configmaps", source["configMapRef"]["name"])
        for entry in self.container["env"]:
            self.variables[entry["name"]] = self.expand(entry["value"]) if "value" in entry else self.resolve(entry["valueFrom"])
        self.variables["QUORATE_PROTOCOL"] = PROTOCOL
        host, port = split_address(kubelet.api_proxy.address)
        self.variables |= {"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": str(port), "QUORATE_SERVICE_ACCOUNT": str(self.account())}

    def account(self):
        folder, plane = self.kubelet.folder / self.address, self.kubelet.plane
        folder.mkdir()
        if self.spec.get("automountServiceAccountToken", True):
            for name, text in {"token": plane.token(self.spec["serviceAccountName"]), "ca.crt": plane.ca.file.read_text(),
                               "namespace": "quorate"}.items():
                (folder / name).write_text(text)
        return folder

    def resolve(self, source):
        if secret := source.get("secretKeyRef"):
            return base64.b64decode(self.kubelet.plane.data("secrets", secret["name"]).get(secret["key"], "")).decode()
        fields = {"status.podIP": self.address, "metadata.name": self.name, "metadata.namespace": self.kubelet.namespace}
        return fields[source["fieldRef"]["fieldPath"]]

    def expand(self, text):
        """Expands $(NAME) from the variables defined so far, and maps the pod's mount paths and 127.0.0.1 to their simulated equivalents."""
        for path, folder in self.mounts.items():
            if text.startswith(path):
                return str(folder) + text.removeprefix(path)
            text = text.replace(f"={path}/", f"={folder}/")
        text = text.replace("127.0.0.1", self.loopback)
        return re.sub(r"\$\((\w+)\)", lambda name: self.variables[name[1]], text)

    def command(self):
        program, *words = self.container["command"]
        assert program == "quorate"
        return [QUORATE, *map(self.expand, words)]

    def execute(self, *words):
        """Runs `quorate WORDS` in the pod's environment. Without words, runs the pod's own command."""
        variables = {"QUORATE_ENDPOINTS": f"{self.name}.quorate-peers.{self.kubelet.namespace}.svc:2379", **self.variables}
        return subprocess.run([QUORATE, *words] if words else self.command(), env=variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def probe_succeeds(self, probe):
        get = self.container[probe]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == get["port"])
        url = f"http://{address_of(port, self.address)}{get['path']}"
        try:
            with urllib.request.urlopen(url, timeout=self.container[probe].get("timeoutSeconds", 1)):
                return True
        except OSError:
            return False

    def run(self):
        """Runs the pod's container, and restarts it as its restart policy requires, until the pod is deleted."""
        kubelet = self.kubelet
        while not self.deleted:
            time.sleep(0.1)
            with kubelet.lock:
                if self.name in kubelet.blocked or self.deleted:
                    continue
                with open(kubelet.folder / f"{self.name}.log", "ab") as log:
                    self.process = subprocess.Popen(self.command(), env=self.variables | kubelet.settings, stdout=log, stderr=log)
            self.watch()
            if self.process.returncode not in (0, -9, -15):
                kubelet.failures.append(self.name)
            if self.spec.get("restartPolicy") == "Never":
                kubelet.plane.report(self, "Failed" if self.process.returncode else "Succeeded")
                while not self.deleted:
                    time.sleep(0.1)
        kubelet.plane.forget(self)
        self.gone = True

    def watch(self):
        started = signalled = False
        while True:
            ended = self.process.poll() is not None
            if self.deleted and not signalled:
                signalled = True
                self.process.terminate()
            started = started or ("startupProbe" in self.container and self.probe_succeeds("startupProbe"))
            ready = started and not ended and not signalled and self.probe_succeeds("readinessProbe")
            if ready != self.ready:
                self.ready = ready
                self.kubelet.plane.report(self, "Running")
            if ended:
                return
            time.sleep(0.1)


class Kubelet:
    def __init__(self, plane, folder, settings):
        self.plane, self.folder, self.lock = plane, pathlib.Path(folder), threading.Lock()
        self.api_proxy = Proxy(plane.address)  # Pods reach the API server through this proxy.
        self.known, self.blocked, self.failures, self.closed = {}, set(), [], False
        self.namespace = "quorate"  # Only the pods' DNS names follow a change. Their requests to the API server do not.
        self.settings = dict(settings)  # Variables for each container that starts from now on.
        self.other_hosts = []  # Further lines of /etc/hosts.
        self.hosts = self.folder / "hosts"
        self.hosts.touch()
        subprocess.run(["mount", "--bind", self.hosts, "/etc/hosts"], check=True)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.closed:
            for manifest in self.plane.pods():
                uid = manifest["metadata"]["uid"]
                if uid not in self.known:
                    self.known[uid] = Pod(self, manifest)
                    self.name_pods()
                    threading.Thread(target=self.known[uid].run, daemon=True).start()
                self.known[uid].deleted = "deletionTimestamp" in manifest["metadata"]
            self.name_pods()
            time.sleep(0.2)

    def name_pods(self):
        lines = ["127.0.0.1 localhost", *self.other_hosts]
        for service, pod in itertools.product(self.plane.of_kind("Service"), self.pods().values()):
            name, spec = service["metadata"]["name"], service["spec"]
            if spec["selector"].items() <= pod.manifest["metadata"]["labels"].items() and (pod.ready or spec.get("publishNotReadyAddresses")):
                lines.append(f"{pod.address} " + (f"{pod.name}.{name}.{self.namespace}.svc" if pod.spec["subdomain"] == name else name))
        with open(self.hosts, "r+") as hosts:  # Overwrite in place, so that readers never see an empty file.
            hosts.write("\n".join(lines).ljust(2000, "\n"))

    def folder_of(self, volume):
        secret = volume.get("secret", {}).get("secretName")
        folder = self.folder / (secret or volume["persistentVolumeClaim"]["claimName"])
        if not folder.exists():
            (folder / "lost+found").mkdir(parents=True)
            for name, content in (self.plane.data("secrets", secret) if secret else {}).items():
                (folder / name).write_bytes(base64.b64decode(content))
        return folder

    def pods(self):
        return {pod.name: pod for pod in list(self.known.values()) if not pod.gone}

    def job(self, name):
        """Returns a pod built from the named CronJob's template. The caller runs it with execute()."""
        (job,) = (job for job in self.plane.of_kind("CronJob") if job["metadata"]["name"] == name)
        return Pod(self, {"metadata": {"name": name}, "spec": job["spec"]["jobTemplate"]["spec"]["template"]["spec"]})

    def log(self, name):
        return (self.folder / f"{name}.log").read_text()

    def kill(self, *names):
        with self.lock:
            for pod in self.pods().values():
                if pod.name in names and pod.process:
                    pod.process.kill()
                    pod.process.wait()

    @contextlib.contextmanager
    def down(self, *names):
        """Kills the named pods with SIGKILL, and keeps them from restarting until the block ends."""
        self.blocked |= set(names)
        self.kill(*names)
        yield
        self.blocked -= set(names)

    @contextlib.contextmanager
    def frozen(self, name):
        """Stops the pod's process until the block ends. Its connections stay open."""
        process = self.pods()[name].process
        process.send_signal(signal.SIGSTOP)
        yield
        process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def without_api_server(self):
        self.api_proxy.target = "127.0.0.1:1"
        self.api_proxy.cut()
        yield
        self.api_proxy.target = self.plane.address

    def close(self):
        self.closed = True
        self.thread.join()
        for pod in self.pods().values():
            pod.deleted = True
        self.kill(*self.pods())
        wait_for("the pods to end", lambda: not self.pods())
        self.api_proxy.close()
        subprocess.run(["umount", "--lazy", "/etc/hosts"], check=True)
