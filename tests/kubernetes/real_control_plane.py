"""Runs the real Kubernetes API server and controllers, with Quorate as their store. The interface is that of mock_control_plane.py.

The scheduler and cert-manager are simulated. `tools/install-packages kubernetes` installs the programs in build/kubernetes/VERSION/bin.
They are killed when the test's PID namespace ends.
"""
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import threading
import time

import yaml

from harness.certificates import Ca, openssl
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, wait_for

PROGRAMS = ROOT / "build/kubernetes"
KUBECTL = PROGRAMS / "1.34/bin/kubectl"
HELM = PROGRAMS / "helm/bin/helm"
CORE = "/api/v1/namespaces/quorate"
SCALE = "/apis/apps/v1/namespaces/quorate/statefulsets/quorate/scale"


class RealControlPlane:
    address = "127.0.0.1:6443"

    def __init__(self, folder, version, controllers="statefulset,job,disruption"):
        self.folder, self.old, self.objects = pathlib.Path(folder), version == "1.20", []
        self.ca, self.lock = Ca(folder, "kubernetes"), threading.Lock()
        self.connection = http.client.HTTPSConnection(self.address, timeout=PATIENCE_SECONDS, context=ssl.create_default_context(cafile=self.ca.file))
        certificate, key = self.ca.issue("api")
        signer, tokens, config = (self.folder / name for name in ("signer.key", "tokens.csv", "kubeconfig"))
        openssl("genrsa", "-out", str(signer), "2048")
        tokens.write_text("admin,admin,1,system:masters\n")
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test", "users": [{"name": "test", "user": {"token": "admin"}}],
            "clusters": [{"name": "test", "cluster": {"server": f"https://{self.address}", "certificate-authority": str(self.ca.file)}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "quorate"}}]}))
        self.variables = {"KUBECONFIG": str(config), "HOME": folder, "PATH": f"{KUBECTL.parent}:{HELM.parent}:{os.environ['PATH']}"}
        self.start(QUORATE, "serve", f"--data-dir={folder}/state", "--listen-etcd=127.0.0.1:12379", f"--cert-file={certificate}",
                   f"--key-file={key}", f"--trusted-ca-file={self.ca.file}")
        self.start(PROGRAMS / version / "bin/kube-apiserver", "--etcd-servers=https://127.0.0.1:12379", f"--etcd-cafile={self.ca.file}",
                   f"--etcd-certfile={certificate}", f"--etcd-keyfile={key}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   "--endpoint-reconciler-type=none", f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
                   f"--token-auth-file={tokens}", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/24",
                   "--service-account-issuer=https://localhost", f"--service-account-key-file={signer}",
                   f"--service-account-signing-key-file={signer}", "--disable-admission-plugins=ServiceAccount")
        try:
            wait_for("the API server", lambda: self.request("GET", "/readyz")[0] == 200)
        except AssertionError:
            print((self.folder / "kube-apiserver.log").read_text()[-3000:])
            raise
        self.controllers_command = [PROGRAMS / version / "bin/kube-controller-manager", f"--kubeconfig={config}", "--leader-elect=false",
                                    "--secure-port=0", f"--controllers={controllers}"]
        self.controllers = self.start(*self.controllers_command)
        self.store_flags = ["--endpoints=https://127.0.0.1:12379", f"--cacert={self.ca.file}", f"--cert={certificate}", f"--key={key}"]
        self.kubectl("apply", "--validate=false", "-f", "deploy/kubernetes/lasting.yaml")

    def start(self, program, *words):
        with open(self.folder / f"{pathlib.Path(program).name}.log", "ab") as log:
            return subprocess.Popen([program, *words], env=self.variables, stdout=log, stderr=log)

    def request(self, method, path, body=None, token="admin"):
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        with self.lock:
            try:
                self.connection.request(method, path, body and json.dumps(body), headers)
                answer = self.connection.getresponse()
            except OSError:
                self.connection.close()
                raise
            text = answer.read()
        return answer.status, json.loads(text) if text.startswith(b"{") else text

    def request_ok(self, method, path, body=None):
        code, answer = self.request(method, path, body)
        assert code < 300, answer
        return answer

    def execute(self, *words, stdin=None):
        done = subprocess.run(words, input=stdin, env=self.variables, cwd=ROOT, capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS)
        assert done.returncode == 0 and "PodSecurity" not in done.stderr, f"{words}: {done.stderr}"
        return done.stdout

    def kubectl(self, *words, stdin=None):
        return self.execute(KUBECTL, *words, stdin=stdin)

    def issue(self):
        ca = Ca(self.folder, "quorate-ca")
        for spec in (one["spec"] for one in self.of_kind("Certificate") if not one["spec"].get("isCA")):
            usages = ",".join(usage.replace(" auth", "Auth") for usage in spec["usages"] if usage.endswith(" auth"))
            names = ",".join(f"DNS:{name}" for name in spec.get("dnsNames", []))
            certificate, key = ca.issue(spec["commonName"], usage=f"extendedKeyUsage={usages}\n" + (names and f"subjectAltName={names}"))
            files = {"tls.crt": certificate.read_text(), "tls.key": key.read_text(), "ca.crt": ca.file.read_text()}
            if "additionalOutputFormats" in spec:
                files["tls-combined.pem"] = files["tls.key"] + files["tls.crt"]
            self.request_ok("POST", f"{CORE}/secrets", {"metadata": {"name": spec["secretName"]}, "stringData": files})

    # For the tests.
    def install(self, replicas, overlay):
        """Renders the overlay and applies it. If `replicas` is None, the caller applies the manifests instead."""
        self.objects = list(yaml.safe_load_all(self.kubectl("kustomize", f"deploy/kubernetes/{overlay}")))
        if replicas is None:
            return
        self.of_kind("StatefulSet")[0]["spec"]["replicas"] = replicas
        self.issue()
        for one in self.objects:
            if self.old and one["apiVersion"] in ("policy/v1", "batch/v1"):
                one["apiVersion"] += "beta1"
        own = [one for one in self.objects if not one["apiVersion"].startswith("cert-manager.io/")]
        self.kubectl("apply", f"--validate={'false' if self.old else 'strict'}", "-f", "-", stdin=yaml.safe_dump_all(own))

    def render_chart(self, *flags):
        return [one for one in yaml.safe_load_all(self.execute(HELM, "template", "quorate", "deploy/helm", *flags)) if one]

    def uninstall(self):
        self.kubectl("delete", "statefulsets,controllerrevisions,cronjobs,jobs,pdb,configmaps,secrets,pods", "--all", "--force", "--wait=false")

    def scale(self, replicas):
        self.request_ok("PATCH", SCALE, {"spec": {"replicas": replicas}})

    def pod_count(self):
        return self.request_ok("GET", SCALE)["status"]["replicas"]

    def delete(self, name):
        self.request_ok("DELETE", f"{CORE}/pods/{name}")

    def evict(self, name):
        eviction = {"apiVersion": "policy/v1beta1" if self.old else "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return self.request("POST", f"{CORE}/pods/{name}/eviction", eviction)[0]

    def set_record(self, data):
        self.request_ok("PUT", f"{CORE}/configmaps/quorate-cluster", {"metadata": {"name": "quorate-cluster"}, "data": data})

    # For the kubelet.
    def of_kind(self, kind):
        return [one for one in self.objects if one["kind"] == kind]

    def data(self, kind, name):
        return self.request("GET", f"{CORE}/{kind}/{name}")[1].get("data", {})

    def token(self, account):
        return self.request_ok("POST", f"{CORE}/serviceaccounts/{account}/token", {"spec": {}})["status"]["token"]

    def pods(self):
        pods = self.request_ok("GET", f"{CORE}/pods")["items"]
        for name in (pod["metadata"]["name"] for pod in pods if "nodeName" not in pod["spec"]):
            self.request("POST", f"{CORE}/pods/{name}/binding", {"metadata": {"name": name}, "target": {"name": "this-machine"}})
        return [pod for pod in pods if "nodeName" in pod["spec"]]

    def report(self, pod, phase):
        ready = {"type": "Ready", "status": str(pod.ready), "lastTransitionTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}
        self.request("PATCH", f"{CORE}/pods/{pod.name}/status", {"status": {"phase": phase, "conditions": [ready]}})

    def forget(self, pod):
        self.request("DELETE", f"{CORE}/pods/{pod.name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": pod.manifest["metadata"]["uid"]}})
