#!/usr/bin/env python3
"""Tests that an open cluster is a choice: who needs --insecure to start, and what the doctor says of the result.

A node listens on all addresses only while a case needs that, and the cases connect through loopback.

Usage: open_cluster_test.py [case...]
"""
import contextlib
import json
import os
import shutil
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from secured import administer, program

EVERYWHERE = "0.0.0.0"
OPEN = "space default: open to anyone who can connect"
PEERS_ARE_TRUSTED = "anyone can pose as a member, and so read and change everything"


class Node(Cluster):
    """One server, whose whole command line comes from the case. The arguments may hold the placeholders of `fields`."""

    def __init__(self):
        super().__init__(1, start=False)
        self.member = self.members[0]
        self.fields = dict(zip(("etcd", "peer", "admin", "other"), free_ports(4)), dir=self.member.data_dir, folder=self.directory)

    def launch(self, line, **variables):
        inherited = {name: value for name, value in os.environ.items() if name != "QUORATE_INSECURE"}
        self.member.log.write_text("")
        with open(self.member.log, "ab") as log:
            self.member.process = subprocess.Popen([QUORATE, *line.format(**self.fields).split()], stdout=log, stderr=log, env=inherited | variables)

    def serves(self, line, **variables):
        """Starts the server. Returns True once it serves, and False if it exits first."""
        self.launch(line, **variables)
        wait_for("the node to serve or exit", lambda: self.member.process.poll() is not None or " is serving" in self.member.log_text())
        return self.member.process.poll() is None

    def access_finding(self):
        def poll():
            report = json.loads(administer(self.member, "doctor", "--json", check=False).stdout)
            return next((finding for finding in report["findings"] if finding["check"] == "access"), None)
        return wait_for("the doctor's finding", poll)


SERVE = "serve --name n1 --data-dir {dir} --listen-etcd 127.0.0.1:{etcd} "
OPEN_ETCD = "serve --name n1 --data-dir {dir} --listen-etcd 0.0.0.0:{etcd} --advertise-etcd 127.0.0.1:{etcd} "
OPEN_PEER = "--initial-cluster n1=127.0.0.1:{peer} --listen-peer 0.0.0.0:{peer} "
LOCAL_PEER = "--initial-cluster n1=127.0.0.1:{peer} --listen-peer 127.0.0.1:{peer} "
SERVER_TLS = "--cert-file {folder}/tls/members/n1/server.crt --key-file {folder}/tls/members/n1/server.key "
CLIENT_CERTIFICATES = SERVER_TLS + "--client-cert-auth --trusted-ca-file {folder}/tls/ca.crt "
CONSUL_DENIES = "--consul acl.enabled=true,acl.default_policy=deny,acl.tokens.initial_management=11111111-2222-3333-4444-555555555555 "
AS_ETCD = ("etcd --data-dir {dir} --listen-client-urls http://0.0.0.0:{etcd} --advertise-client-urls http://127.0.0.1:{etcd} "
           "--listen-peer-urls http://127.0.0.1:{peer} --initial-advertise-peer-urls http://127.0.0.1:{peer} "
           "--initial-cluster default=http://127.0.0.1:{peer} ")

# Rows of (the command line, the port that the refusal names). A row without a port founds a cluster.
FOUNDERS = [
    (OPEN_ETCD, "etcd port 0.0.0.0:{etcd}"),
    (OPEN_ETCD + SERVER_TLS, "etcd port 0.0.0.0:{etcd}"),
    (OPEN_ETCD + "--insecure=false", "etcd port 0.0.0.0:{etcd}"),
    (SERVE + "--listen-admin 0.0.0.0:{admin}", "admin port 0.0.0.0:{admin}"),
    (SERVE + OPEN_PEER, "peer port 0.0.0.0:{peer}"),
    (SERVE + "--listen-zookeeper 0.0.0.0:{other}", "ZooKeeper port 0.0.0.0:{other}"),
    (SERVE + "--listen-zookeeper 0.0.0.0:{other}=app", "ZooKeeper port 0.0.0.0:{other}"),
    (SERVE + "--listen-consul 0.0.0.0:{other}", "Consul port 0.0.0.0:{other}"),
    (SERVE + "--listen-consul 0.0.0.0:{other} --consul acl.enabled=true,acl.default_policy=allow", "Consul port 0.0.0.0:{other}"),
    (OPEN_ETCD + CLIENT_CERTIFICATES + OPEN_PEER, "peer port 0.0.0.0:{peer}"),
    (OPEN_ETCD + "--insecure", None),
    (SERVE + "--listen-zookeeper 127.0.0.2:{other} --listen-admin localhost:{admin}", None),
    (SERVE + "--listen-consul 0.0.0.0:{other} " + CONSUL_DENIES, None),
    (SERVE + "--listen-dns 0.0.0.0:{other}", None),
    (OPEN_ETCD + CLIENT_CERTIFICATES + "--listen-admin 0.0.0.0:{admin}", None),
    (OPEN_ETCD + OPEN_PEER + "--listen-admin 0.0.0.0:{admin} --require-auth --tls-dir {folder}/tls/members/n1", None),
    (AS_ETCD, None),
    ("serve --zoo-cfg {folder}/zoo.cfg", None),
    ("consul agent -config-file {folder}/consul.json", None),
]


def write_files_of_founders(node):
    program("tls", "init", "--dir", node.directory / "tls", "n1=127.0.0.1")
    fields = node.fields
    (node.directory / "zoo.cfg").write_text(f"dataDir={fields['dir']}\nclientPort={fields['other']}\nadmin.enableServer=false\n")
    ports = {"http": fields["etcd"], "serf_lan": fields["other"], "server": fields["peer"], "dns": -1}
    consul = {"server": True, "bootstrap_expect": 1, "node_name": "n1", "data_dir": str(fields["dir"]), "bind_addr": "127.0.0.1",
              "client_addr": EVERYWHERE, "ports": ports}
    (node.directory / "consul.json").write_text(json.dumps(consul))


def only_a_cluster_that_strangers_could_change_needs_the_flag():
    with Node() as node:
        write_files_of_founders(node)
        for line, open_port in FOUNDERS:
            node.member.data_dir.mkdir()
            if open_port is None:
                assert node.serves(line), line
                node.member.kill()
            else:
                # The first attempt must leave nothing that the second could take for an existing cluster.
                for _ in range(2):
                    assert not node.serves(line) and node.member.process.returncode == 2, line
                message = node.member.log_text()
                assert all(words in message for words in (open_port.format(**node.fields), "quorate init", "--insecure")), (line, message)
            shutil.rmtree(node.member.data_dir)


def a_restart_and_a_restore_need_no_flag():
    with Node() as node:
        file, endpoint = node.directory / "backup.snap", ("--endpoints", f"127.0.0.1:{node.fields['etcd']}", "--timeout", "60")
        assert node.serves(OPEN_ETCD, QUORATE_INSECURE="true")
        wait_for("a write", lambda: program("put", "k", "v", *endpoint))
        program("snapshot", "save", file, *endpoint)

        for is_restored in (False, True):
            node.member.kill()
            if is_restored:
                shutil.rmtree(node.member.data_dir)
                program("snapshot", "restore", file, "--name", "n1", "--data-dir", node.member.data_dir)
            assert node.serves(OPEN_ETCD), is_restored
            assert wait_for("a read", lambda: program("get", "k", *endpoint)).stdout.split() == ["k", "v"]


@contextlib.contextmanager
def cluster_with_open_admin_ports(size):
    with Cluster(size, start=False) as cluster:
        for member in cluster.members:
            member.admin = member.admin.replace("127.0.0.1", EVERYWHERE)
        yield cluster


def founders_without_the_flag_do_not_found_together():
    with cluster_with_open_admin_ports(3) as cluster:
        cluster.is_declared_open = False
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            assert member.process.wait(PATIENCE_SECONDS) == 2 and "--insecure" in member.log_text()


def an_empty_node_needs_no_flag_to_join_or_rejoin():
    with cluster_with_open_admin_ports(3) as cluster:
        for member in cluster.members:
            member.start()
        cluster.wait_healthy()
        first, last = cluster.members[0], cluster.members[-1]
        wait_for("a write", lambda: program("put", "k", "v", "--endpoints", first.etcd))

        # The node keeps its command line, as one does whose disk was replaced.
        cluster.is_declared_open = False
        last.kill()
        shutil.rmtree(last.data_dir)
        wait_for("the replacement", lambda: administer(first, "member", "replace", last.name))
        last.start()
        wait_for("the node to have the key", lambda: "v" in program("get", "k", "--endpoints", last.etcd).stdout.split())


def the_doctor_warns_of_an_open_cluster_unless_it_was_declared():
    table = [  # The command line of a restart, the severity of the finding, and whether it says that the peer link is trusted.
        (SERVE + OPEN_PEER + "--insecure", "note", True),
        (SERVE + OPEN_PEER, "warning", True),
        (OPEN_ETCD + LOCAL_PEER + "--insecure", "note", False),
        (OPEN_ETCD + LOCAL_PEER, "warning", False),
        (SERVE + LOCAL_PEER, "note", False),
    ]
    with Node() as node:
        for line, severity, has_open_peer_port in table:
            assert node.serves(line), line
            finding = node.access_finding()
            node.member.kill()

            assert (finding["what"], finding["severity"]) == (OPEN, severity), (line, finding)
            assert ("--insecure" in json.dumps(finding.get("mend"))) == (severity == "warning"), (line, finding)
            peer_detail, = (detail for detail in finding["details"] if detail.startswith("the peer port"))
            assert "pose as a member" in peer_detail and (PEERS_ARE_TRUSTED in peer_detail) == has_open_peer_port, (line, finding)


def the_etcd_replacement_is_declared_open_with_a_variable():
    with Node() as node:
        for variables, severity in (({}, "warning"), ({"QUORATE_INSECURE": "true"}, "note")):
            assert node.serves(AS_ETCD, **variables)
            finding = node.access_finding()
            node.member.kill()
            assert (finding["what"], finding["severity"]) == (OPEN, severity), finding


if __name__ == "__main__":
    run([only_a_cluster_that_strangers_could_change_needs_the_flag, a_restart_and_a_restore_need_no_flag,
         founders_without_the_flag_do_not_found_together, an_empty_node_needs_no_flag_to_join_or_rejoin,
         the_doctor_warns_of_an_open_cluster_unless_it_was_declared, the_etcd_replacement_is_declared_open_with_a_variable])
