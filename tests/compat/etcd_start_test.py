#!/usr/bin/env python3
"""Starts Quorate from unchanged etcd setups: systemd units, environment files, container entry points, manifests and YAML files.

Each setup starts first the real etcd and then Quorate, on the same ports. Both must give the same member list, health and version fields.

Usage: etcd_start_test.py [case...]. QUORATE_ETCD selects another etcd binary.
"""
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from harness.certificates import Ca
from harness.cluster import ETCDCTL, PATIENCE_SECONDS, PATIENT_ETCDCTL, QUORATE, CommandFailed, free_ports, run, wait_for
from harness.etcd.peer import ETCD

CLEAN = {key: value for key, value in os.environ.items() if not key.startswith(("ETCD", "QUORATE_"))}


class Host:
    """A temporary folder that acts as a host on which `etcd` in PATH is the given program. Leaving the `with` block kills its processes."""

    def __init__(self, program):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-start-"))
        self.etcd = self.folder / "bin/etcd"
        self.etcd.parent.mkdir()
        self.etcd.symlink_to(program)
        self.processes = []

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        if kind:
            print("---- the end of the log", *self.log().splitlines()[-15:], sep="\n", file=sys.stderr)
        shutil.rmtree(self.folder)

    def start(self, command, **environment):
        """Starts `command`, which is split into words as a shell would split it, and returns the process."""
        path = f"{self.etcd.parent}:{CLEAN['PATH']}"
        with open(self.folder / "log", "ab") as log:
            self.processes.append(subprocess.Popen(shlex.split(command), cwd=self.folder, stdout=log, stderr=log,
                                                   env={**CLEAN, "PATH": path, **environment}))
        return self.processes[-1]

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name


def etcdctl(port, *arguments, check=True):
    done = subprocess.run([ETCDCTL, "--endpoints", f"localhost:{port}", *PATIENT_ETCDCTL, *arguments], text=True, capture_output=True,
                          timeout=PATIENCE_SECONDS, env={**CLEAN, "ETCDCTL_API": "3"})
    if check and done.returncode != 0:
        raise CommandFailed(f"etcdctl {arguments}: {done.stderr}")
    return done


def get(port, path, scheme="http"):
    """Sends a GET request, and returns the status and the body."""
    try:
        context = ssl._create_unverified_context() if scheme == "https" else None  # noqa: SLF001: what it answers, not who
        with urllib.request.urlopen(f"{scheme}://localhost:{port}{path}", timeout=PATIENCE_SECONDS, context=context) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def report(port, members=1):
    """Returns the member list, version fields and health of a server, without the values that vary between runs."""
    wait_for("health", lambda: json.loads(get(port, "/health")[1])["health"] == "true")
    listed = wait_for("all members' addresses", lambda: (
        result := json.loads(etcdctl(port, "member", "list", "-w", "json").stdout),
        result if sum("clientURLs" in member for member in result["members"]) == members else None)[1])
    del listed["header"]["raft_term"]
    healthy = wait_for("a healthy endpoint", lambda: etcdctl(port, "endpoint", "health"))
    return {"members": listed, "version": {"etcdserver", "etcdcluster"} & set(json.loads(get(port, "/version")[1])),
            "health": re.sub(r"took = \S+", "", healthy.stdout + healthy.stderr)}


def compare_with_etcd(setup):
    """Calls setup(host) once for etcd and once for Quorate, and asserts that the results are equal."""
    results = []
    for program in (ETCD, QUORATE):
        with Host(program) as host:
            results.append(setup(host))
    assert results[0] == results[1], f"\netcd:    {results[0]}\nQuorate: {results[1]}"


def start_unit(host, unit, manager):
    """Runs the unit's ExecStart= command with the environment that systemd would give it. `manager` is the notification socket."""
    text = re.sub(r"\\\n", " ", unit)
    environment = {"NOTIFY_SOCKET": manager}
    for line in re.findall(r"^Environment=(.*)$", text, re.M):
        environment.update(word.split("=", 1) for word in shlex.split(line))
    for name in re.findall(r"^EnvironmentFile=-?(.*)$", text, re.M):
        for line in (host.folder / name).read_text().splitlines():
            if line and not line.startswith("#"):
                key, value = line.split("=", 1)
                environment[key] = "".join(shlex.split(value))
    command = re.search(r"^ExecStart=(.*)$", text, re.M)[1]
    return host.start(re.sub(r"\$\{?(\w+)\}?", lambda name: environment[name[1]], command), **environment)


def systemd_unit_with_an_environment_file_starts_as_with_etcd():
    client, peer = free_ports(2)

    def setup(host):
        host.write("etcd.conf", f"""\
# [member]
ETCD_NAME=default
ETCD_DATA_DIR="{host.folder}/default.etcd"
#ETCD_WAL_DIR=""
ETCD_SNAPSHOT_COUNT="10000"
ETCD_HEARTBEAT_INTERVAL="100"
ETCD_ELECTION_TIMEOUT="1000"
ETCD_LISTEN_PEER_URLS="http://127.0.0.1:{peer}"
ETCD_LISTEN_CLIENT_URLS="http://0.0.0.0:{client}"
ETCD_MAX_SNAPSHOTS="5"
ETCD_MAX_WALS="5"
# [cluster]
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://localhost:{peer}"
ETCD_INITIAL_CLUSTER="default=http://localhost:{peer}"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-cluster"
ETCD_ADVERTISE_CLIENT_URLS="http://0.0.0.0:{client}"
ETCD_ENABLE_V2="true"
""")
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        manager.settimeout(PATIENCE_SECONDS)
        manager.bind(str(host.folder / "notify"))
        process = start_unit(host, """\
[Unit]
Description=Etcd Server
After=network.target

[Service]
Type=notify
WorkingDirectory=/var/lib/etcd/
EnvironmentFile=-etcd.conf
User=etcd
Environment=GOMAXPROCS=2 "GODEBUG=madvdontneed=1"
ExecStart=etcd \\
    --auto-compaction-mode revision --auto-compaction-retention 1000 \\
    -quota-backend-bytes=8589934592
Restart=on-failure
LimitNOFILE=65536

[Install]
WantedBy=multi-user.target
""", str(host.folder / "notify"))
        while "READY=1" not in manager.recv(4096).decode():
            pass
        result = report(client)
        wait_for("the words that scripts wait for", lambda: "ready to serve client requests" in host.log())
        process.send_signal(signal.SIGTERM)
        return result, process.wait(timeout=PATIENCE_SECONDS)
    compare_with_etcd(setup)


def three_containers_started_in_any_order_form_a_cluster():
    ports = [free_ports(2) for _ in range(3)]
    names = ["etcd3", "etcd1", "etcd2"]

    def setup(host):
        cluster = ",".join(f"{name}=http://localhost:{peer}" for name, (_, peer) in zip(names, ports))
        entry = host.write("entrypoint.sh", """\
#!/bin/bash
set -o errexit
export ETCD_DATA_DIR="${ETCD_DATA_DIR:-$PWD/$ETCD_NAME}"
export ETCD_LOG_LEVEL="${ETCD_LOG_LEVEL:-info}"
unset ETCD_ROOT_PASSWORD
exec etcd "$@"
""")
        for name, (client, peer) in zip(names, ports):
            host.start(f"bash {entry}", ALLOW_NONE_AUTHENTICATION="yes", ETCD_NAME=name, ETCD_INITIAL_CLUSTER=cluster,
                       ETCD_INITIAL_CLUSTER_TOKEN="compose", ETCD_INITIAL_CLUSTER_STATE="new",
                       ETCD_LISTEN_PEER_URLS=f"http://0.0.0.0:{peer}", ETCD_INITIAL_ADVERTISE_PEER_URLS=f"http://localhost:{peer}",
                       ETCD_LISTEN_CLIENT_URLS=f"http://0.0.0.0:{client}", ETCD_ADVERTISE_CLIENT_URLS=f"http://localhost:{client}")
        wait_for("a first write", lambda: etcdctl(ports[0][0], "put", "k", "v"))
        result = [report(client, members=3) for client, _ in ports]
        return result, wait_for("it everywhere", lambda: [etcdctl(client, "get", "k").stdout for client, _ in ports] == ["k\nv\n"] * 3)
    compare_with_etcd(setup)


def kubeadm_pod_manifest_starts_as_with_etcd():
    client, peer, metrics = free_ports(3)

    def setup(host):
        ca = Ca(host.folder / "pki", "ca")
        for name in ("server", "peer", "healthcheck-client"):
            ca.issue(name)
        manifest = f"""\
    - etcd
    - --advertise-client-urls=https://127.0.0.1:{client}
    - --cert-file=pki/server.pem
    - --client-cert-auth=true
    - --data-dir=data
    - --experimental-initial-corrupt-check=true
    - --experimental-watch-progress-notify-interval=5s
    - --initial-advertise-peer-urls=https://127.0.0.1:{peer}
    - --initial-cluster=control-plane=https://127.0.0.1:{peer}
    - --key-file=pki/server.key
    - --listen-client-urls=https://127.0.0.1:{client}
    - --listen-metrics-urls=http://127.0.0.1:{metrics}
    - --listen-peer-urls=https://127.0.0.1:{peer}
    - --name=control-plane
    - --peer-cert-file=pki/peer.pem
    - --peer-client-cert-auth=true
    - --peer-key-file=pki/peer.key
    - --peer-trusted-ca-file=pki/ca.pem
    - --snapshot-count=10000
    - --trusted-ca-file=pki/ca.pem
"""
        host.start(" ".join(line.strip().removeprefix("- ") for line in manifest.splitlines()))
        wait_for("the liveness probe", lambda: get(metrics, "/health?exclude=NOSPACE&serializable=true")[0] == 200)
        wait_for("a leader", lambda: get(metrics, "/health")[0] == 200)
        pki = host.folder / "pki"
        certificate = ("--cacert", str(pki / "ca.pem"), "--cert", str(pki / "healthcheck-client.pem"), "--key", str(pki / "healthcheck-client.key"))
        listed = wait_for("the member's address", lambda: re.search(
            ".*https://127.*https://127.*", etcdctl(client, *certificate, "member", "list").stdout))[0]
        refused = etcdctl(client, "--command-timeout", "1s", "get", "k", check=False).returncode
        return listed, refused, get(metrics, "/v3/kv/range")[0], "etcd_server_has_leader 1" in get(metrics, "/metrics")[1]
    compare_with_etcd(setup)


def yaml_config_file_starts_as_with_etcd():
    client, peer = free_ports(2)

    def setup(host):
        (host.folder / "m1/wal").mkdir(parents=True)  # as installation scripts do
        file = host.write("etcd.conf.yml", f"""\
# This is the configuration file for the etcd server.
name: 'm1'
data-dir: {host.folder}/m1
wal-dir: {host.folder}/m1/wal
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:{peer}
listen-client-urls: http://localhost:{client}
cors:
initial-advertise-peer-urls: http://localhost:{peer}
advertise-client-urls: http://localhost:{client}
discovery:
discovery-fallback: 'proxy'
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
client-transport-security:
  cert-file:
  client-cert-auth: false
  auto-tls: false
peer-transport-security:
  cert-file:
log-level: info
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
""")
        host.start(f"etcd --config-file {file} --name ignored", ETCD_DATA_DIR="/ignored/too")
        return report(client)
    compare_with_etcd(setup)


def added_member_joins_with_the_variables_that_etcdctl_prints():
    ports = [free_ports(2) for _ in range(2)]

    def setup(host):
        (client, peer), (second, second_peer) = ports
        urls = "--listen-client-urls http://localhost:{0} --advertise-client-urls http://localhost:{0} --listen-peer-urls http://localhost:{1}"
        host.start(f"etcd --name a --initial-advertise-peer-urls http://localhost:{peer} {urls.format(client, peer)}")
        report(client)
        # etcd 3.4 rejects a new member until the existing members have been connected for a while, even in a cluster of one.
        added = wait_for("a member to be taken", lambda: etcdctl(
            client, "member", "add", "b", f"--peer-urls=http://localhost:{second_peer}", check=False).stdout)
        environment = dict(re.findall(r'^(ETCD_\w+)="(.*)"$', added, re.M))
        assert environment["ETCD_INITIAL_CLUSTER_STATE"] == "existing", added
        host.start(f"etcd {urls.format(second, second_peer)}", **environment)
        result = report(second, members=2)["members"]["members"]
        return sorted((member["name"], *member["peerURLs"], *member["clientURLs"]) for member in result)
    compare_with_etcd(setup)


def invalid_flags_fail_with_the_message_and_status_of_etcd():
    refusals = [
        ("--peers x", {}, "flag provided but not defined: -peers"),
        ("--name", {}, "flag needs an argument: -name"),
        ("--auto-tls=maybe", {}, 'invalid boolean value "maybe" for -auto-tls: parse error'),
        ("--auto-tls true", {}, "'true' is not a valid flag"),
        ("--listen-client-urls http://127.0.0.1:1", {}, "--advertise-client-urls is required when --listen-client-urls is set explicitly"),
        ("--election-timeout=300", {}, "--election-timeout[300ms] should be at least as 5 times as --heartbeat-interval[100ms]"),
        ("--listen-client-urls http://example.com:1 --advertise-client-urls http://a:1", {},
         "expected IP in URL for binding (http://example.com:1)"),
        ("--listen-peer-urls 127.0.0.1", {}, 'invalid value "127.0.0.1" for flag -listen-peer-urls: URL '),
        ("--initial-cluster-state=old", {}, 'invalid value "old" for flag -initial-cluster-state: invalid value'),
        ("--name a --initial-cluster b=http://localhost:2380", {}, 'couldn\'t find local name "a" in the initial cluster configuration'),
        ("", {"ETCD_MAX_WALS": "x"}, 'invalid value "x" for ETCD_MAX_WALS: parse error'),
        ("--name a", {"ETCD_NAME": "b"}, "is shadowed by corresponding command-line flag"),
    ]
    for words, environment, sentence in refusals:
        statuses = []
        for program in (ETCD, QUORATE):
            with Host(program) as host:
                statuses.append(host.start(f"etcd {words}", **environment).wait(timeout=PATIENCE_SECONDS))
                assert sentence in host.log().replace("\\", ""), f"{program} {words}: {host.log()}"
        assert statuses[0] == statuses[1], f"{words}: {statuses}"


def every_flag_of_etcd_is_known():
    helps = [subprocess.run([program, *words], capture_output=True, text=True) for program, words in (
        (ETCD, ["--help"]), (QUORATE, ["etcd", "--help"]))]
    etcds, ours = (set(re.findall(r"^  --([\w-]+)", done.stdout, re.M)) for done in helps)
    assert len(etcds) > 60 and etcds <= ours, etcds - ours
    assert [done.returncode for done in helps] == [0, 0]
    versions = [subprocess.run(command, capture_output=True, text=True).stdout for command in ((ETCD, "--version"), (QUORATE, "etcd", "--version"))]
    assert [re.findall(r"^[\w /]+:", output, re.M)
            for output in versions] == [["etcd Version:", "Git SHA:", "Go Version:", "Go OS/Arch:"]] * 2, versions


def lone_etcd_is_switched_with_its_unchanged_command():
    client, peer = free_ports(2)
    command = (f"etcd --data-dir data --name m1 --listen-client-urls http://localhost:{client} --advertise-client-urls http://localhost:{client} "
               f"--listen-peer-urls http://localhost:{peer} --initial-advertise-peer-urls http://localhost:{peer} "
               f"--initial-cluster m1=http://localhost:{peer}")

    with Host(ETCD) as host:
        etcd = host.start(command)
        before = report(client)
        etcdctl(client, "put", "k", "v")
        etcd.send_signal(signal.SIGTERM)
        etcd.wait(timeout=PATIENCE_SECONDS)
        host.etcd.unlink()
        host.etcd.symlink_to(QUORATE)
        for _ in range(2):  # the second start finds its own data
            quorate = host.start(command)
            after = report(client)
            assert etcdctl(client, "get", "k").stdout == "k\nv\n"
            addresses = [[(m["name"], m["peerURLs"], m["clientURLs"]) for m in result["members"]["members"]] for result in (before, after)]
            assert addresses[0] == addresses[1], addresses
            quorate.send_signal(signal.SIGTERM)
            quorate.wait(timeout=PATIENCE_SECONDS)


if __name__ == "__main__":
    run([systemd_unit_with_an_environment_file_starts_as_with_etcd, three_containers_started_in_any_order_form_a_cluster,
         kubeadm_pod_manifest_starts_as_with_etcd, yaml_config_file_starts_as_with_etcd, added_member_joins_with_the_variables_that_etcdctl_prints,
         invalid_flags_fail_with_the_message_and_status_of_etcd, every_flag_of_etcd_is_known,
         lone_etcd_is_switched_with_its_unchanged_command])
