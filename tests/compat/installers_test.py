#!/usr/bin/env python3
"""Checks what etcd's installers and their operators rely on: RKE2's files, Bitnami's log messages, and etcd's less common flags.

Usage: installers_test.py [case...]. QUORATE_ETCD selects another etcd binary.
"""
import json
import shutil
import signal
import socket
import ssl
import subprocess

from etcd_start_test import CLEAN, Host, etcdctl, get
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from harness.etcd.peer import ETCD

FAST = "--heartbeat-interval 50 --election-timeout 300"
LINKED = "established TCP streaming connection with remote peer"
REMOVED = "the member has been permanently removed from the cluster"
MAKE_BITNAMI_DELETE_THE_DATA = (REMOVED, "ID mismatch", '"level":"fatal"')


class Members:
    """Starts members m0, m1, ... with etcd's flags. Each has its own log file."""

    def __init__(self, host, count, flags="", scheme="http"):
        self.host, self.flags, self.scheme = host, flags, scheme
        self.clients, self.peers = free_ports(count), free_ports(count)
        self.processes = {}

    def start(self, index, flags="", program="etcd", **environment):
        client, peer = f"http://127.0.0.1:{self.clients[index]}", f"{self.scheme}://127.0.0.1:{self.peers[index]}"
        cluster = ",".join(f"m{i}={self.scheme}://127.0.0.1:{port}" for i, port in enumerate(self.peers))
        self.processes[index] = self.host.start(
            f"{program} --name m{index} --data-dir m{index} --listen-client-urls {client} --advertise-client-urls {client} "
            f"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster {cluster} --logger zap "
            f"--log-outputs stderr,m{index}.log {FAST} {self.flags} {flags}", **environment)
        return self.processes[index]

    def start_all(self):
        for index in range(len(self.clients)):
            self.start(index)
        for index in range(len(self.clients)):
            wait_for("a write", lambda: self.ctl(index, "put", "k", "v"))
        wait_for("all members to be started", lambda: "unstarted" not in self.ctl(0, "member", "list").stdout)
        return self

    def stop(self, index):
        self.processes[index].send_signal(signal.SIGTERM)
        self.processes[index].wait(timeout=PATIENCE_SECONDS)

    def ctl(self, index, *arguments, check=True):
        return etcdctl(self.clients[index], *arguments, check=check)

    def log(self, index):
        return (self.host.folder / f"m{index}.log").read_text()

    def id_of(self, index):
        return next(line.split(",")[0] for line in self.ctl(0, "member", "list").stdout.splitlines() if f" m{index}," in line)

    def add_learner(self):
        """Returns the error, or an empty string. The learner is never started."""
        done = self.ctl(0, "member", "add", "new", "--learner", f"--peer-urls=http://127.0.0.1:{free_ports(1)[0]}", check=False)
        return done.stderr if done.returncode else ""

    def wait_until_unreachable(self, index):
        wait_for("m0 to lose its link", lambda: f"127.0.0.1:{self.peers[index]}: link lost" in self.log(0))
        wait_for("a leader", lambda: self.ctl(0, "put", "k", "v"))


def rke2_cluster_survives_restarts_without_initial_settings():
    clients, (peer,) = free_ports(3), free_ports(1)
    with Host(QUORATE) as host:
        own_loopback = free_ports(3)  # On real hosts, each member has port 2380 of its own loopback address.
        urls = [f"http://127.0.0.{2 + index}:{peer}" for index in range(3)]

        def start(index, first):
            folder = host.folder / f"etcd{index}"
            folder.mkdir(exist_ok=True)
            (folder / "name").write_text(f"server{index}-1a2b3c4d")
            cluster = ",".join(f"server{i}-1a2b3c4d={url}" for i, url in enumerate(urls))
            initial = f"initial-advertise-peer-urls: {urls[index]}\ninitial-cluster: {cluster}\ninitial-cluster-state: new\n"
            (folder / "config").write_text(
                f"name: server{index}-1a2b3c4d\ndata-dir: {folder}\nheartbeat-interval: 50\nelection-timeout: 300\n"
                f"listen-peer-urls: http://127.0.0.1:{own_loopback[index]},{urls[index]}\nsocket-options:\n  reuse-port: true\n"
                f"listen-client-urls: http://127.0.0.1:{clients[index]}\nadvertise-client-urls: http://127.0.0.1:{clients[index]}\n"
                + (initial if first else ""))
            return host.start(f"etcd --config-file={folder}/config")

        processes = [start(index, first=True) for index in range(3)]
        wait_for("a write", lambda: etcdctl(clients[0], "put", "k", "v"))
        for index in range(3):
            processes[index].terminate()
            processes[index].wait(timeout=PATIENCE_SECONDS)
            start(index, first=False)
            wait_for("a write", lambda: etcdctl(clients[index], "put", "k", "v"))
            for address in ("127.0.0.1", own_loopback[index]), (f"127.0.0.{2 + index}", peer):
                socket.create_connection(address).close()
        listed = json.loads(etcdctl(clients[0], "member", "list", "-w", "json").stdout)["members"]
        assert sorted(member["peerURLs"] for member in listed) == [[url] for url in urls], listed


def rke2_finds_its_bootstrap_data_with_an_etcd_on_a_copy_of_the_directory():
    with Host(QUORATE) as host:
        data = host.folder / "m0"
        data.mkdir()
        for name in "name", "config":
            (data / name).touch()
        members = Members(host, 1).start_all()
        assert not (data / "member/wal").exists(), "RKE2 does not start if it finds this folder without its keys"
        for value in "first" * 5000, "rotated":
            members.ctl(0, "put", "/bootstrap/0123", value)
            wait_for("the database", lambda: (data / "member/wal").is_dir() and value.encode() in (data / "member/snap/db").read_bytes())
        assert not any(path.is_socket() for path in data.iterdir()), "RKE2 copies the directory of a running member, and cannot copy a socket"
        members.stop(0)
        shutil.copytree(data, host.folder / "m0-tmp")
        temporary = Members(host, 1)
        temporary.start(0, "--data-dir m0-tmp --force-new-cluster", program=ETCD)
        assert wait_for("etcd's answer", lambda: temporary.ctl(0, "get", "", "--prefix")).stdout == "/bootstrap/0123\nrotated\n"
        members.start(0)
        assert wait_for("the restart", lambda: members.ctl(0, "get", "k")).stdout == "k\nv\n"


def bitnami_sees_a_link_after_a_restart_and_a_removal_only_after_member_remove():
    with Host(QUORATE) as host:
        members = Members(host, 3).start_all()
        assert (host.folder / "m2/member/wal").is_dir()
        members.stop(2)
        (host.folder / "m2.log").unlink()
        members.start(2)
        wait_for("the link", lambda: LINKED in members.log(2))
        members.stop(2)
        assert not any(text in host.log() for text in MAKE_BITNAMI_DELETE_THE_DATA)
        wait_for("the removal", lambda: members.ctl(0, "member", "remove", members.id_of(2)))
        (host.folder / "m2.log").unlink()
        members.start(2).wait(timeout=PATIENCE_SECONDS)
        assert REMOVED in members.log(2) and REMOVED not in members.log(0) + members.log(1)


def neither_an_etcd_peer_nor_another_cluster_makes_bitnami_delete_data():
    with Host(QUORATE) as host:
        members = Members(host, 3)
        members.start(0)
        members.start(1, "--initial-cluster-token other")
        wait_for("the two clusters to meet", lambda: "refuses this node" in members.log(0) + members.log(1))
        etcd = members.start(2, program=ETCD)
        wait_for("etcd to probe its peers", lambda: "prober detected unhealthy status" in members.log(2))
        assert etcd.poll() is None and not any(text in host.log() for text in MAKE_BITNAMI_DELETE_THE_DATA)


def conventions_of_bitnamis_image_are_refused_by_name_unless_its_scripts_run():
    with Host(QUORATE) as host:
        root, (client, peer) = host.folder / "bitnami", free_ports(2)
        volume, data = root / "etcd", root / "etcd/data"
        common = {"BITNAMI_VOLUME_DIR": str(root), "ETCD_LISTEN_PEER_URLS": f"http://127.0.0.1:{peer}",
                  "ETCD_LISTEN_CLIENT_URLS": f"http://127.0.0.1:{client}", "ETCD_ADVERTISE_CLIENT_URLS": f"http://127.0.0.1:{client}"}
        on_volume = {"ETCD_DATA_DIR": str(data), "ALLOW_NONE_AUTHENTICATION": "yes"}

        def assert_refused(name, **variables):
            (host.folder / "log").write_text("")
            assert host.start("etcd", **common, **variables).wait(timeout=PATIENCE_SECONDS) == 1
            assert name in host.log() and "s3cret" not in host.log(), host.log()
            assert not any(text in host.log() for text in MAKE_BITNAMI_DELETE_THE_DATA)
            assert not list(host.folder.rglob("cluster"))

        assert_refused(f"ETCD_DATA_DIR={data}", ALLOW_NONE_AUTHENTICATION="yes")
        for name, value in (("ETCD_ROOT_PASSWORD", "s3cret"), ("ETCD_ROOT_PASSWORD_FILE", "secret"), ("ETCD_START_FROM_SNAPSHOT", "yes"),
                            ("ETCD_DISASTER_RECOVERY", "True"), ("ETCD_CFG_CLIENT_CERT_AUTH", "true"), ("ETCD_INITIAL_CLUSTER_FILE", "members")):
            assert_refused(name, **on_volume, **{name: value})
        volume.mkdir(parents=True)
        assert_refused(f"ETCD_DATA_DIR={data}")
        assert_refused(f"ETCD_DATA_DIR={data}", ETCD_DATA_DIR="elsewhere")
        data.mkdir()
        assert_refused(f"ETCD_DATA_DIR={data}", ETCD_DATA_DIR=str(volume))

        for variables in ({"ETCD_ROOT_PASSWORD": "", "ETCD_START_FROM_SNAPSHOT": "no"},
                          {"ETCD_ROOT_PASSWORD": "s3cret", "QUORATE_ACCEPT_IGNORED": "ETCD_ROOT_PASSWORD"},
                          {"ETCD_ROOT_PASSWORD": "s3cret", "ETCD_VOLUME_DIR": str(volume)}):  # Bitnami's scripts export the last one.
            process = host.start(f"etcd {FAST}", **common, **on_volume, **variables)
            wait_for("a write", lambda: etcdctl(client, "put", "k", "v"))
            process.kill()
            process.wait()
        assert (data / "cluster").exists()


def reported_version_satisfies_kubeadm_and_can_be_chosen():
    with Host(QUORATE) as host:
        members = Members(host, 1)
        for environment, version, cluster in ({}, "3.5.30", "3.5"), ({"QUORATE_ETCD_VERSION": "3.6.4"}, "3.6.4", "3.6"):
            members.start(0, **environment)
            page = json.loads(wait_for("the version", lambda: get(members.clients[0], "/version"))[1])
            assert (page["etcdserver"], page["etcdcluster"]) == (version, cluster + ".0"), page
            assert f", {version}, " in wait_for("the status", lambda: members.ctl(0, "endpoint", "status")).stdout
            assert f'etcd_server_version{{server_version="{version}"}} 1' in get(members.clients[0], "/metrics")[1]
            printed = subprocess.run([host.etcd, "--version"], env={**CLEAN, **environment}, capture_output=True, text=True).stdout
            assert printed.startswith(f"etcd Version: {version}\n"), printed
            members.stop(0)
        assert members.start(0, QUORATE_ETCD_VERSION='3.5"').wait(timeout=PATIENCE_SECONDS) == 1
        assert "is not a version like" in host.log()


def peers_with_separate_server_and_client_certificates_form_and_join_a_cluster():
    with Host(QUORATE) as host:
        ca = Ca(host.folder, "ca")
        ca.issue("server", usage="extendedKeyUsage=serverAuth")
        ca.issue("client", usage="extendedKeyUsage=clientAuth")
        members = Members(host, 2, "--peer-cert-file server.pem --peer-key-file server.key --peer-trusted-ca-file ca.pem --peer-client-cert-auth "
                          "--peer-client-cert-file client.pem --peer-client-key-file client.key --tls-max-version TLS1.2", "https").start_all()
        members.clients += free_ports(1)
        members.peers += free_ports(1)
        wait_for("member add", lambda: members.ctl(0, "member", "add", "m2", f"--peer-urls=https://127.0.0.1:{members.peers[2]}"))
        members.start(2, "--initial-cluster-state existing")
        wait_for("a write through the new member", lambda: members.ctl(2, "put", "k", "v"))
        context = ssl.create_default_context(cafile=ca.file)
        context.load_cert_chain(host.folder / "client.pem", host.folder / "client.key")
        with context.wrap_socket(socket.create_connection(("127.0.0.1", members.peers[0])), server_hostname="localhost") as peer:
            assert peer.version() == "TLSv1.2"


def learners_are_added_up_to_the_limit_while_one_of_five_members_is_down():
    with Host(QUORATE) as host:
        members = Members(host, 5, "--max-learners 2").start_all()
        members.stop(4)
        members.wait_until_unreachable(4)
        assert [members.add_learner(), members.add_learner()] == ["", ""]
        assert "too many learner members" in members.add_learner()
        members.stop(3)
        members.wait_until_unreachable(3)
        assert "unhealthy cluster" in members.add_learner()


def without_the_strict_check_a_member_is_added_while_one_of_three_is_down():
    with Host(QUORATE) as host:
        members = Members(host, 3, "--strict-reconfig-check=false").start_all()
        members.stop(2)
        members.wait_until_unreachable(2)
        assert members.add_learner() == ""
        assert "too many learner members" in members.add_learner()


def new_or_restored_directory_puts_its_log_in_wal_dir_and_a_used_one_keeps_it():
    with Host(QUORATE) as host:
        members, log = Members(host, 1), host.folder / "m0/wal"

        def serve(flags):
            members.start(0, flags)
            assert wait_for("the key", lambda: members.ctl(0, "get", "k")).stdout == "k\nv\n"
            members.stop(0)
            return log.resolve().relative_to(host.folder.resolve()).parts[0]

        members.start_all().ctl(0, "snapshot", "save", str(host.folder / "backup"))
        members.stop(0)
        assert serve("--wal-dir fast") == "m0" and "--wal-dir has no effect" in members.log(0)
        shutil.rmtree(host.folder / "m0")
        subprocess.run([QUORATE, "etcdctl", "snapshot", "restore", "backup", "--data-dir", "m0", "--name", "m0", "--wal-dir", "fast",
                        "--initial-cluster", f"m0=http://127.0.0.1:{members.peers[0]}",
                        "--initial-advertise-peer-urls", f"http://127.0.0.1:{members.peers[0]}"], cwd=host.folder, check=True, capture_output=True)
        assert [serve("--wal-dir fast"), serve("")] == ["fast", "fast"]
        (host.folder / "fast").rename(host.folder / "faster")
        assert members.start(0, "--wal-dir fast").wait(timeout=PATIENCE_SECONDS) == 1 and "is missing: mount its disk" in members.log(0)
        assert serve("--wal-dir faster") == "faster"

        shutil.rmtree(host.folder / "m0")
        members.flags = "--wal-dir faster"
        members.start_all()
        members.processes[0].kill()
        members.processes[0].wait()
        assert serve("") == "faster" and len(list((host.folder / "faster").iterdir())) == 2


def full_log_file_is_rotated_and_old_ones_are_removed():
    with Host(QUORATE) as host:
        host.write("m0.log", "x" * (1 << 20))
        for name in "m0-2020-01-01T00-00-00.000.log", "m0-2021-01-01T00-00-00.000.log", "m0-notes.log":
            host.write(name, "")
        members = Members(host, 1, """--enable-log-rotation --log-rotation-config-json '{"maxsize": 1, "maxbackups": 2}'""").start_all()
        old, rotated, unrelated = sorted(host.folder.glob("m0-*"))
        assert (old.name[:7], rotated.stat().st_size, unrelated.name) == ("m0-2021", 1 << 20, "m0-notes.log")
        assert members.log(0).startswith("{")


def client_may_ping_as_often_as_the_keepalive_flag_allows():
    def frame(kind, flags, stream, payload=b""):
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload

    headers = b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in (
        (b":method", b"POST"), (b":scheme", b"http"), (b":path", b"/etcdserverpb.KV/Range"), (b"content-type", b"application/grpc")))
    with Host(QUORATE) as host:
        for flags, is_refused in ("", True), ("--grpc-keepalive-min-time 0s", False):
            members = Members(host, 1, flags).start_all()
            with socket.create_connection(("127.0.0.1", members.clients[0]), timeout=PATIENCE_SECONDS) as client:
                pings = b"".join(frame(6, 0, 0, b"ping%04d" % number) for number in range(10))
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0) + frame(1, 4, 1, headers) + pings + frame(0, 1, 1, bytes(5)))
                received = b""
                while b"too_many_pings" not in received and (is_refused or b"ping0009" not in received):
                    chunk = client.recv(4096)
                    assert chunk, received
                    received += chunk
            assert (b"too_many_pings" in received) == is_refused
            members.stop(0)


if __name__ == "__main__":
    run([rke2_cluster_survives_restarts_without_initial_settings, rke2_finds_its_bootstrap_data_with_an_etcd_on_a_copy_of_the_directory,
         bitnami_sees_a_link_after_a_restart_and_a_removal_only_after_member_remove,
         neither_an_etcd_peer_nor_another_cluster_makes_bitnami_delete_data, reported_version_satisfies_kubeadm_and_can_be_chosen,
         conventions_of_bitnamis_image_are_refused_by_name_unless_its_scripts_run,
         peers_with_separate_server_and_client_certificates_form_and_join_a_cluster,
         learners_are_added_up_to_the_limit_while_one_of_five_members_is_down,
         without_the_strict_check_a_member_is_added_while_one_of_three_is_down,
         new_or_restored_directory_puts_its_log_in_wal_dir_and_a_used_one_keeps_it, full_log_file_is_rotated_and_old_ones_are_removed,
         client_may_ping_as_often_as_the_keepalive_flag_allows])
