"""Mocks the parts of the API server and of the StatefulSet controller that the pods of deploy/kubernetes/base need.

real_control_plane.py provides the same interface with the real programs.
"""
import http.server
import json
import re
import ssl
import threading
import uuid

import yaml

from harness.certificates import Ca
from harness.cluster import ROOT

BASE = ROOT / "deploy/kubernetes/base"


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body, plane = self.rfile.read(int(self.headers.get("Content-Length", 0))), self.server.plane
        with plane.lock:
            code, answer = plane.answer(self.command.lower(), self.path, self.headers["Authorization"], body)
        if self.command == "PATCH":
            plane.before_answer(code, json.loads(body)["data"])
        self.send_response(code)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    do_PATCH = do_GET

    def log_message(self, *_):
        pass


class MockControlPlane:
    def __init__(self, folder):
        self.ca, self.lock = Ca(folder, "kubernetes"), threading.Lock()
        self.kustomization = yaml.safe_load((BASE / "kustomization.yaml").read_text())
        self.objects = [one for file in self.kustomization["resources"] for one in yaml.safe_load_all((BASE / file).read_text())]
        self.uninstall()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*self.ca.issue("api"))
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        server.plane, server.handle_error = self, lambda *_: None  # Ignore errors, because pods are killed in the middle of requests.
        self.address = f"127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def answer(self, verb, path, authorization, body):
        kind, name, part = re.fullmatch(r"/(?:api|apis/apps)/v1/namespaces/quorate/(\w+)/([\w-]+)(/scale|)", path).groups()
        allowed = any(verb in rule["verbs"] and kind + part in rule["resources"] and name in rule["resourceNames"]
                      for rule in self.of_kind("Role")[0]["rules"])
        if not allowed or authorization != "Bearer " + self.token("quorate"):
            return 403, {"message": "forbidden"}
        if part:
            return 200, {"metadata": {}, "spec": {"replicas": self.replicas} if self.replicas else {}, "status": {"replicas": self.pod_count()}}
        if verb == "patch":
            patch = json.loads(body)
            if patch["metadata"]["resourceVersion"] != str(self.version):
                return 409, {"message": "it has changed"}
            self.record = {key: value for key, value in (self.record | patch["data"]).items() if value is not None}
            self.version += 1
        return 200, {"metadata": {"resourceVersion": str(self.version)}, **({"data": self.record} if self.record else {})}

    # For the tests.
    def install(self, replicas, overlay):
        assert overlay == "base"
        self.scale(replicas)

    def uninstall(self):
        self.replicas, self.record, self.version, self.manifests = 0, {}, 1, {}
        self.before_answer = lambda code, written: None

    def scale(self, replicas):
        self.replicas = replicas

    def pod_count(self):
        return len(self.manifests)

    def delete(self, name):
        self.manifests[name]["metadata"]["deletionTimestamp"] = "now"

    def set_record(self, data):
        with self.lock:
            self.record, self.version = data, self.version + 1

    # For the kubelet.
    def of_kind(self, kind):
        return [one for one in self.objects if one["kind"] == kind]

    def data(self, kind, name):
        settings = dict(line.split("=") for line in self.kustomization["configMapGenerator"][0]["literals"])
        return {"quorate-cluster": self.record, "quorate-settings": settings}[name] if kind == "configmaps" else {}

    def token(self, account):
        return f"token-of-{account}"

    def pods(self):
        spec = self.of_kind("StatefulSet")[0]["spec"]
        wanted = {f"quorate-{n}" for n in range(self.replicas)}
        with self.lock:
            for name in wanted - self.manifests.keys():
                volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}]
                self.manifests[name] = {"metadata": {**spec["template"]["metadata"], "name": name, "uid": uuid.uuid4()},
                                        "spec": {**spec["template"]["spec"], "subdomain": spec["serviceName"], "volumes": volumes}}
            for name in self.manifests.keys() - wanted:
                self.delete(name)
            return list(self.manifests.values())

    def report(self, pod, phase):
        """Does nothing, because the mock does not depend on the status of pods."""

    def forget(self, pod):
        with self.lock:
            del self.manifests[pod.name]
