#!/usr/bin/python3
"""Tests what the chart in deploy/helm renders and refuses. Needs no cluster. Usage: [HELM=PROGRAM] chart_test.py [case...]"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import yaml

import real_control_plane
from harness.cluster import ROOT, Skipped, run

HELM = os.environ.get("HELM", real_control_plane.HELM)
CHART = ROOT / "deploy/helm"
OLD_CHART_COMMIT = "25833079"  # Its chart has neither name overrides nor Helm's labels.
INSTALL, UPGRADE = "template main", "template main --is-upgrade"
MEMBERS, BACKUP, RESTORE = WORKLOADS = "StatefulSet/quorate", "CronJob/quorate-backup", "CronJob/quorate-restore"
CLAIM = "PersistentVolumeClaim/quorate-backups"
DIGEST = "sha256:" + "0" * 64
FEATURES = "{tls: {enabled: true}, ports: {zookeeper: 2181, consul: 8500, dns: 53}, monitoring: {podMonitor: true, rules: true, dashboard: true}}"
POLICY = "networkPolicy: {enabled: true}"
DATABASES, UPLOAD = re.findall(r"```yaml\n(.*?)```", (CHART / "README.md").read_text(), re.S)
TOO_LARGE = "exceeds the pod's limit"
OPEN = "insecure: true"
SECRET = "Secret/quorate-backup-secret"

# Each row has values for an open cluster, and a result. A string is part of the error. A map gives, for a fragment of JSON, exactly the objects
# that contain it.
CASES = [
    ("podAnnotations: {a: b}", {'"a": "b"': WORKLOADS}),
    ("settings: {name-of-setting: $(x)}", {'"value": "$$(x)"': [MEMBERS], '"configMapRef"': [RESTORE]}),
    ("{podLabels: {a: b}, backup: {pod: {podLabels: {}}}}", {'"a": "b"': [MEMBERS, RESTORE]}),
    ("{nodeSelector: {a: b}, tolerations: [{key: k}], priorityClassName: high}",
     {'"nodeSelector": {"a": "b"}': WORKLOADS, '"tolerations": [{"key": "k"}]': WORKLOADS, '"priorityClassName": "high"': WORKLOADS}),
    ("affinity: {nodeAffinity: {a: b}, podAntiAffinity: {c: d}}", {'"nodeAffinity"': WORKLOADS, '"podAntiAffinity": {"c": "d"}': [MEMBERS]}),
    ("topologySpreadConstraints: [{topologyKey: rack}]", {'[{"topologyKey": "rack"}]': [MEMBERS]}),
    (f"image: {{digest: '{DIGEST}', pullPolicy: Always}}", {f'"image": "quorate@{DIGEST}", "imagePullPolicy": "Always"': WORKLOADS}),
    ("{global: {imageRegistry: r.test, imagePullSecrets: [a]}, imagePullSecrets: [{name: b}], image: {pullSecrets: [a, c]}}",
     {'"r.test/quorate:': WORKLOADS, '[{"name": "a"}, {"name": "b"}, {"name": "c"}]': WORKLOADS}),
    ("{global: {imageRegistry: r.test}, image: {repository: own.test/q}}", {'"own.test/q:': WORKLOADS}),
    ("{podSecurityContext: {runAsUser: null, fsGroup: 0}, securityContext: {readOnlyRootFilesystem: false}}",
     {"runAsUser": [], '"fsGroup": 0': WORKLOADS, "runAsNonRoot": WORKLOADS, '"readOnlyRootFilesystem": false': WORKLOADS}),
    ("{extraEnv: [{name: QUORATE_LISTEN_ADMIN, value: x}], extraEnvFrom: [{secretRef: {name: s}}]}",
     {'"value": "x"': [MEMBERS, RESTORE], ":7070": [], "status.podIP": [MEMBERS, RESTORE], '"secretRef": {"name": "s"}': [MEMBERS, RESTORE]}),
    ("{extraContainers: [{name: sidecar}], restore: {pod: {initContainers: [{name: fetch}]}}}", {"sidecar": [MEMBERS], "fetch": [RESTORE]}),
    ("service: {type: LoadBalancer, annotations: {a: b}}", {'"type": "LoadBalancer"': ["Service/quorate"], '"a": "b"': ["Service/quorate"]}),
    ("{serviceAccount: {create: false, name: own}, backup: {pod: {serviceAccountName: uploader}}}",
     {'"own"': [MEMBERS, RESTORE, "RoleBinding/quorate"], "uploader": [BACKUP]}),
    ("tls: {enabled: true, extraDnsNames: [q.test]}", {"q.test": ["Certificate/quorate-member"]}),
    (POLICY, {'{"podSelector": {}}], "ports": [{"port": 2379, "protocol": "TCP"}]': ["NetworkPolicy/quorate"]}),
    ("networkPolicy: {enabled: true, clients: [{ipBlock: {cidr: 192.0.2.0/24}}]}",
     {'"quorate-backup"}}}, {"ipBlock"': ["NetworkPolicy/quorate"], '"podSelector": {}': []}),
    (DATABASES, {"QUORATE_DATABASES": ["ConfigMap/quorate-settings", MEMBERS], '"/databases"': [MEMBERS, RESTORE], "secretName": [MEMBERS, RESTORE]}),
    (UPLOAD, dict.fromkeys(['"24", "--", "sh"', "with-tools", "RCLONE_CONFIG", '"/upload"', "emptyDir"], [BACKUP])),
    ("backup: {program: [up], pod: {extraArgs: [--json]}}", {'"--json", "--", "up"]': [BACKUP]}),
    ("{backup: {enabled: false}, tls: {enabled: true}}", {"quorate-backups": [], "CronJob": []}),
    ("backup: {suspend: true, storage: {existingClaim: own}}", {"quorate-backups": [], '"own"': [BACKUP, RESTORE], "suspend": [BACKUP, RESTORE]}),
    ("commonAnnotations: {helm.sh/resource-policy: delete}", {'"keep"': [CLAIM]}),
    ("{nameOverride: a, fullnameOverride: 'no', monitoring: {podMonitor: true}}", {'"shop/quorate/no"': ["PodMonitor/no"]}),
    ("{recoverCluster: '12e4', adoptCluster: ab}",
     dict.fromkeys(['"QUORATE_RECOVER_CLUSTER": "12e4"', '"QUORATE_ADOPT_CLUSTER": "ab"'], ["ConfigMap/quorate-settings"])),
    ("recoverCluster: 'true'", "recoverCluster"),
    ("nameOverride: quorate-backup", "another release"),
    ("nameOverride: " + "a" * 45, "nameOverride"),
    ("podLabels: {app.kubernetes.io/name: other}", "podLabels"),
    ("backup: {pod: {extraVolume: []}}", "extraVolume"),
    ("image: {digest: latest}", "digest"),
    *((f"settings: {{memory: {size}}}", TOO_LARGE) for size in ("2GiB", "1537Mi", "' 1.7 GB'", ".1TiB", "2000000kB", "1610612737", "1610612737B")),
    *((f"settings: {{memory: {size}}}", {}) for size in ("1.5GiB", "1.6GB", "1610612736")),
    *((f"settings: {{memory: {size}}}", "not a memory size") for size in ("1G", "1gib", "1.2.3GB")),
    *((f"resources: {{limits: {{memory: {size}}}}}", TOO_LARGE) for size in ("511Mi", "512M", "0.5G", "'5e8'", "536870911", "536870911000m")),
    *((f"resources: {{limits: {{memory: {size}}}}}", {}) for size in ("0.5Gi", "'1E9'", "1E", "600000k", "536870912", "null", "'0'")),
    ("extraEnv: [{name: QUORATE_MEMORY, value: 2GiB}]", TOO_LARGE),
    ("extraEnv: [{name: QUORATE_MEMORY, valueFrom: {configMapKeyRef: {name: a, key: b}}}]", {}),
    ("extraArgs: [--memory, 2GiB]", TOO_LARGE),
    ("extraArgs: [--memory=2GiB]", TOO_LARGE),
    ("{settings: {memory: 2GiB}, extraArgs: [--memory=1GiB]}", {}),
]

BOTH_WAYS = "set tls.enabled=true. For an open one, set insecure=true"
DECLARED = {"QUORATE_INSECURE": ["ConfigMap/quorate-settings", MEMBERS], "backup-secret": []}
NO_FLAG_OR_SECRET = {"QUORATE_INSECURE": [], "backup-secret": []}
SHARED_SECRET = {"QUORATE_INSECURE": [], '"quorate-backup-secret"': [SECRET, MEMBERS, BACKUP], "QUORATE_BACKUP_SECRET_FILE": [MEMBERS, BACKUP]}

# Each row has a command, all values, and a result as above.
SECURITY_CASES = [
    (INSTALL, "{}", BOTH_WAYS),
    (INSTALL, "{insecure: false, tls: {certManager: false}}", BOTH_WAYS),
    (INSTALL, "insecure: 'false'", "boolean"),
    (INSTALL, OPEN, DECLARED),
    (INSTALL, FEATURES, NO_FLAG_OR_SECRET),
    (INSTALL, "recoverCluster: ab", SHARED_SECRET),
    (INSTALL, "adoptCluster: ab", SHARED_SECRET),
    (UPGRADE, "{}", SHARED_SECRET),
    (UPGRADE, "ports: {zookeeper: 2181}", SHARED_SECRET),
    (UPGRADE, "{ports: {consul: 8500}, settings: {consul: acl.enabled=true}}", SHARED_SECRET),
    (UPGRADE, UPLOAD, SHARED_SECRET),
    (UPGRADE, "fullnameOverride: two", {'"two-backup-secret"': ["Secret/two-backup-secret", "StatefulSet/two", "CronJob/two-backup"]}),
    (UPGRADE, "backup: {enabled: false}", NO_FLAG_OR_SECRET),
    (UPGRADE, OPEN, DECLARED),
    (UPGRADE, FEATURES, NO_FLAG_OR_SECRET),
]


def helm(command, chart, *values):
    with tempfile.TemporaryDirectory() as folder:
        flags = ["--namespace=shop"]
        for index, text in enumerate(values):
            pathlib.Path(folder, str(index)).write_text("---\n" + text)
            flags.append(f"--values={folder}/{index}")
        return subprocess.run([HELM, *command.split(), chart, *flags], env={"HOME": folder}, capture_output=True, text=True)


def render(*values, chart=CHART, command=INSTALL):
    done = helm(command, chart, *values)
    assert done.returncode == 0, (values, done.stderr)
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.load_all(done.stdout, yaml.CSafeLoader) if one}


def pod_template(one):
    """Returns the pod template of a StatefulSet or a CronJob, and None for other objects."""
    spec = one.get("spec", {})
    return spec["jobTemplate"]["spec"]["template"] if "jobTemplate" in spec else spec.get("template")


def check_result(command, values, expected):
    if isinstance(expected, str):
        done = helm(command, CHART, *values)
        assert done.returncode != 0 and expected in done.stderr, (command, values, done.stderr)
        return

    objects = render(*values, command=command)
    for fragment, names in expected.items():
        found = {name for name, one in objects.items() if fragment in json.dumps(one)}
        assert found == set(names), (command, values, fragment, found)


def values_reach_their_objects_or_are_refused():
    for values, expected in CASES:
        check_result(INSTALL, [OPEN, values], expected)


def only_a_new_cluster_needs_tls_or_insecure():
    for command, values, expected in SECURITY_CASES:
        check_result(command, [values], expected)


def chart_with_every_feature_passes_lint_and_labels_every_object_and_pod():
    values = FEATURES, POLICY, DATABASES, UPLOAD, "commonLabels: {team: a}"
    done = helm("lint --strict", CHART, *values)
    assert done.returncode == 0, done.stdout
    objects = render(*values)
    for one in [*objects.values(), *(pod_template(objects[name]) for name in WORKLOADS)]:
        assert one["metadata"]["labels"].items() >= {"team": "a", "app.kubernetes.io/instance": "main"}.items(), one["metadata"]


def renamed_release_shares_no_name_selector_or_reference():
    default = render(FEATURES, POLICY)
    for override in ("nameOverride", "fullnameOverride"):
        renamed = render(FEATURES, POLICY, f"{override}: quorate-two")
        assert json.loads(json.dumps(renamed).replace("quorate-two", "quorate")) == default
        del renamed["PrometheusRule/quorate-two"]["spec"], renamed["ConfigMap/quorate-two-dashboard"]["data"]
        for name in WORKLOADS:
            container = pod_template(renamed[name.replace("quorate", "quorate-two")])["spec"]["containers"][0]
            assert "two" not in container["command"].pop(0) + container.pop("image") + container.pop("name")
        text = re.sub(r'quorate-two|/var/lib/quorate"|"helm.sh/chart": "quorate', "", json.dumps(renamed))
        assert "quorate" not in text, re.findall(r".{30}quorate.{20}", text)


def dependency_follows_its_condition_and_the_global_values():
    with tempfile.TemporaryDirectory() as parent:
        shutil.copytree(CHART, f"{parent}/charts/quorate")
        pathlib.Path(parent, "Chart.yaml").write_text(yaml.safe_dump({
            "apiVersion": "v2", "name": "shop", "version": "1.0.0",
            "dependencies": [{"name": "quorate", "version": "*", "condition": "quorate.enabled"}]}))
        assert not render("quorate: {enabled: false}", chart=parent)
        shared, own = "global: {imageRegistry: r.test}", "{enabled: true, insecure: true, podSecurityContext: {runAsUser: null}}"
        assert render(shared, f"quorate: {own}", chart=parent) == render(shared, own)


def upgrade_keeps_names_immutable_fields_and_volumes():
    def identity(one):
        spec, pod = one.get("spec", {}), pod_template(one)
        fields = "selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates", "clusterIP", "storageClassName", "resources", "secretName"
        volumes = pod["spec"].get("volumes", []) if pod else []
        return [*map(spec.get, fields), one.get("roleRef"), [volume for volume in volumes if volume["name"] != "backup-secret"]]

    archive = subprocess.run(["git", "-C", ROOT, "archive", OLD_CHART_COMMIT, "deploy"], capture_output=True)
    if archive.returncode != 0:
        raise Skipped("the old chart is not in this clone")
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["tar", "-xC", folder], input=archive.stdout, check=True)
        old = f"{folder}/deploy/helm"
        # --reuse-values renders the new templates with the old chart's defaults.
        reused = shutil.copytree(CHART, f"{folder}/reused")
        shutil.copy(f"{old}/values.yaml", reused)
        for values in ("global: {storageClass: other}", "storage: {size: 1Gi, className: fast}", FEATURES):
            before = render(values, chart=old)
            for chart in (CHART, reused):
                after = render(values, "{commonLabels: {a: b}, commonAnnotations: {a: b}, podLabels: {c: d}}", chart=chart, command=UPGRADE)
                for name in before:
                    assert identity(before[name]) == identity(after[name]), (values, name)
        assert SECRET in render(chart=reused, command=UPGRADE)
        assert render(OPEN, POLICY, DATABASES, UPLOAD, chart=reused) == render(OPEN, POLICY, DATABASES, UPLOAD)
        # If a claim with this annotation leaves the release, Helm does not delete the claim.
        assert render("backup: {enabled: false}", chart=old)[CLAIM]["metadata"]["annotations"] == {"helm.sh/resource-policy": "keep"}


if __name__ == "__main__":
    if not os.path.exists(HELM):
        print(f"no {HELM} (tools/install-packages kubernetes)")
        sys.exit(77)
    run([values_reach_their_objects_or_are_refused, only_a_new_cluster_needs_tls_or_insecure,
         chart_with_every_feature_passes_lint_and_labels_every_object_and_pod, renamed_release_shares_no_name_selector_or_reference,
         dependency_follows_its_condition_and_the_global_values, upgrade_keeps_names_immutable_fields_and_volumes])
