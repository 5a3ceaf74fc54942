#!/usr/bin/env python3
"""Runs 100 spaces (1,000 with --thousand) on three nodes, through a backup, heavy writes to one space, a node replacement and full restarts."""
import concurrent.futures
import re
import shutil
import signal
import sys

from harness.cluster import assert_growth_below, run, wait_for
from harness.spaces import SpacesCluster

NAMES = [f"s{number}" for number in range(1000 if "--thousand" in sys.argv else 100)]
sys.argv = [word for word in sys.argv if word != "--thousand"]


def for_each(function):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, NAMES))


def many_spaces_keep_their_data_through_node_replacement_and_restarts():
    with SpacesCluster(3, flags=("--election-timeout", "1s")) as cluster:
        def all_serve():
            for left in range(len(NAMES) - 100, -1, -100):  # Only a few spaces move at once, so each hundred gets its own wait.
                wait_for(f"all but {left} to serve", lambda: sum(space["state"] != "serving" for space in cluster.spaces()) <= left)

        def write(key):
            for_each(lambda name: cluster.put(name, key, name))
        for_each(lambda name: cluster.call("spaces/create", {"name": name, "protocol": ("raft", "paxos", "zab")[int(name[1:]) % 3]}))
        write("created")
        all_serve()
        wait_for("all to quiesce", lambda: all(member.metric("quorate_spaces_asleep") == len(NAMES) for member in cluster.members))
        replicas = re.findall(r"^quorate_space_copies\S+ (\d+)", cluster.metrics(cluster.members[0]), re.MULTILINE)
        assert len(replicas) == 21 and sum(map(int, replicas)) == len(NAMES)

        first = cluster.members[0]
        peak = first.resident_bytes(peak=True)
        cluster.quorate("snapshot", "save", cluster.directory / "all.snap", "--all-spaces", at=first)
        assert_growth_below(128 << 20, peak, first.resident_bytes(peak=True))

        oldest = min((cluster.members[0].data_dir / "wal").glob("*.segment"))
        wait_for("quiesced spaces to release the log", lambda: cluster.put("s0", "much", "v" * 1_000_000) and not oldest.exists())

        last = cluster.members[2]
        last.kill()
        write("killed")
        shutil.rmtree(last.data_dir)
        last.start()
        all_serve()
        write("replaced")
        for signum in (signal.SIGKILL, signal.SIGTERM):
            for member in cluster.members:
                member.kill(signum)
            for member in cluster.members:
                member.start()
            all_serve()
        for key in ("created", "killed", "replaced"):
            assert for_each(lambda name: cluster.get(name, key, last)) == NAMES


run([many_spaces_keep_their_data_through_node_replacement_and_restarts])
