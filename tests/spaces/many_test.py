#!/usr/bin/env python3
"""Runs 100 spaces (1,000 with --thousand) on three nodes, through heavy writes to one space, a node replacement and full restarts."""
import concurrent.futures
import re
import shutil
import signal
import sys

from fleet import Fleet, run, wait_for

NAMES = [f"s{number}" for number in range(1000 if "--thousand" in sys.argv else 100)]
sys.argv = [word for word in sys.argv if word != "--thousand"]


def for_each(do):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(do, NAMES))


def many_spaces_keep_their_data_through_node_replacement_and_restarts():
    with Fleet(3, flags=("--election-timeout", "1s")) as fleet:
        def all_serve():
            for left in range(len(NAMES) - 100, -1, -100):  # Only a few spaces move at once, so each hundred gets its own wait.
                wait_for(f"all but {left} to serve", lambda: sum(space["state"] != "serving" for space in fleet.spaces()) <= left)

        def write(key):
            for_each(lambda name: fleet.put(name, key, name))
        for_each(lambda name: fleet.call("spaces/create", {"name": name, "protocol": ("raft", "paxos", "zab")[int(name[1:]) % 3]}))
        write("created")
        all_serve()
        wait_for("all to sleep", lambda: all(member.metric("quorate_spaces_asleep") == len(NAMES) for member in fleet.members))
        copies = re.findall(r"^quorate_space_copies\S+ (\d+)", fleet.metrics(fleet.members[0]), re.MULTILINE)
        assert len(copies) == 21 and sum(map(int, copies)) == len(NAMES)

        oldest = min((fleet.members[0].data_dir / "wal").glob("*.segment"))
        wait_for("the sleepers to let the log go", lambda: fleet.put("s0", "much", "v" * 1_000_000) and not oldest.exists())

        last = fleet.members[2]
        last.kill()
        write("killed")
        shutil.rmtree(last.data_dir)
        last.start()
        all_serve()
        write("replaced")
        for how in (signal.SIGKILL, signal.SIGTERM):
            for member in fleet.members:
                member.kill(how)
            for member in fleet.members:
                member.start()
            all_serve()
        for key in ("created", "killed", "replaced"):
            assert for_each(lambda name: fleet.get(name, key, last)) == NAMES


run([many_spaces_keep_their_data_through_node_replacement_and_restarts])
