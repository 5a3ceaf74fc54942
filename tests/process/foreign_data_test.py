#!/usr/bin/env python3
"""Tests that no way to start a server founds an empty store in a directory that holds the data of another server."""
import os
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run

# The file that shows the data, the folder that is given as the data directory, and the advice.
FOREIGN_DATA = [("raft/raft.db", "", "quorate import consul"),
                ("raft/wal/wal-meta.db", "", "quorate import consul"),
                ("raft.before-quorate/raft.db", "", "quorate import consul"),
                ("raft/raft.db", "raft", "quorate import consul"),
                ("version-2/log.1", "", "quorate import zookeeper"),
                ("version-2/snapshot.1a", "", "quorate import zookeeper"),
                ("version-2.before-quorate/log.1", "", "quorate import zookeeper"),
                ("version-2/log.1", "version-2", "quorate import zookeeper"),
                ("quorate/cluster", "", "--zoo-cfg")]


def create(file):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("data")


def every_way_to_start_refuses_the_directory_and_leaves_it_unchanged():
    with Cluster(1, start=False) as cluster:
        client, peer, other = (f"127.0.0.1:{port}" for port in free_ports(3))
        zoo_cfg = cluster.directory / "zoo.cfg"
        zoo_cfg.write_text(f"dataDir={cluster.directory}/unused\nclientPortAddress=127.0.0.1\nclientPort={other.split(':')[1]}\n")
        serve = ("serve", "--listen-etcd", client)
        etcd = ("etcd", "--listen-client-urls", f"http://{client}", "--advertise-client-urls", f"http://{client}",
                "--listen-peer-urls", f"http://{peer}")
        starts = [serve, (*serve, "--check-config"), (*serve, "--listen-zookeeper", other), (*serve, "--listen-consul", other),
                  ("serve", "--zoo-cfg", zoo_cfg), etcd, ("consul", "agent", "-server", "-bootstrap", "-bind", "127.0.0.1")]

        for number, (file, folder, advice) in enumerate(FOREIGN_DATA):
            directory = cluster.directory / str(number)
            create(directory / file)
            before = set(directory.rglob("*"))
            for start in starts:
                done = subprocess.run([QUORATE, *start, "--data-dir", directory / folder], capture_output=True, text=True,
                                      timeout=PATIENCE_SECONDS)
                assert done.returncode != 0 and advice in done.stdout + done.stderr, done
                assert set(directory.rglob("*")) == before, start


def a_member_starts_beside_files_without_data_and_restarts_beside_any():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        create(member.data_dir / "version-2/snapshot.0")  # ZooKeeper writes it without any client.
        os.mkdir(member.data_dir / "raft")
        member.start()
        cluster.wait_healthy()
        cluster.etcdctl("put", "k", "v")

        member.kill()
        for file, _, _ in FOREIGN_DATA:
            create(member.data_dir / file)
        member.start()
        cluster.wait_healthy()
        assert cluster.etcdctl("get", "k").stdout == "k\nv\n"


if __name__ == "__main__":
    run([every_way_to_start_refuses_the_directory_and_leaves_it_unchanged, a_member_starts_beside_files_without_data_and_restarts_beside_any])
