#!/usr/bin/python3
"""Tests the restore of a cluster from copies of its data directories that were taken at different moments."""
import json
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, copy_data_dir, run
from harness.spaces import SpacesCluster


def restore(cluster, sources, cluster_id, target, *flags):
    command = ["snapshot", "restore", *(f"--from-data-dir={source}" for source in sources), "--cluster-id", cluster_id,
               "--name", "n1", "--data-dir", target, "--protocol", cluster.protocol, "--json", *flags]
    return subprocess.run([QUORATE, *map(str, command)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def each_space_comes_from_the_copy_that_has_most_of_it():
    with SpacesCluster(3) as cluster, SpacesCluster(1, start=False) as restored:
        cluster.create("far", "--on", "n1")
        cluster.create("shared", "--on", "n1,n2,n3")
        cluster.put("far", "k", "only on n1")
        old_id = f"{int(cluster.put('default', 'k', 'first')['header']['cluster_id']):x}"
        copies = [cluster.directory / f"copy-{member.name}" for member in cluster.members]
        for member, copy in zip(cluster.members, copies):
            for space in ("default", "shared"):
                cluster.put(space, "k", member.name, member)
            member.kill()
            copy_data_dir(member.data_dir, copy)
            member.start()
        highest = int(cluster.put("default", "k", "lost")["header"]["revision"])
        (copies[2] / "cluster.rolled-back").touch()

        target = restored.members[0].data_dir
        for wrong_id, words in (("abc", f"belongs to cluster {old_id}"), ("xyz", "hexadecimal")):
            refused = restore(cluster, copies, wrong_id, target)
            assert refused.returncode != 0 and words in refused.stderr and not target.exists(), refused.stderr
        done = restore(cluster, copies, old_id, target)
        assert done.returncode == 0 and "known to lack writes" in done.stderr, done.stderr
        restored.members[0].start()
        assert [restored.get(space, "k") for space in ("default", "shared", "far")] == ["n3", "n3", "only on n1"]
        header = restored.put("default", "k", "new")["header"]
        assert int(header["revision"]) > highest + 10**9 and int(header["cluster_id"]) != int(old_id, 16)

        # Members that restore separately must get the same cluster, in whichever order they name the copies.
        members = ("--initial-cluster", "n1=127.0.0.1:1,n2=127.0.0.1:2")
        first, second = (json.loads(restore(cluster, sources, old_id, cluster.directory / name, *members).stdout)
                         for name, sources in (("first", copies), ("second", copies[::-1])))
        assert (first["cluster_id"], first["replicas"]) == (second["cluster_id"], second["replicas"])


if __name__ == "__main__":
    run([each_space_comes_from_the_copy_that_has_most_of_it])
