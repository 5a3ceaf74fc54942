#!/usr/bin/python3
"""Runs each tool that builds a state from a copy against each state of that copy.

Each cell must end with all acknowledged writes, in all spaces and data models, or fail and leave its source untouched. A state also says
whether the tool must succeed or must fail, where only one of them is right.

Usage: bad_copies_test.py [--slow | case...]. Without arguments, `recover` meets every state and the other tools take turns.
"""
import base64
import contextlib
import dataclasses
import errno
import json
import os
import random
import shutil
import signal
import subprocess
import time
import zlib

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, Member, Ports, copy_data_dir, free_ports, run, wait_for
from harness.crashes import expect_exit
from harness.failing_calls import KILL, Faults
from harness.sites import consul
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk

CELL_PORTS = Ports()  # The restored spaces keep the source's ports.
SPACES = ("default", "shop", "bank")
FLAG, VARIABLE = "--accept-data-loss", "QUORATE_ACCEPT_DATA_LOSS"
PHASES = ("saved", "flushed", "older", "newer")  # Where the writes of each phase are, in the directory of the killed member.
LARGE_VALUE = random.Random(1).randbytes(40_000)


def quorate(*words, **variables):
    return subprocess.run([QUORATE, *map(str, words)], text=True, capture_output=True, timeout=PATIENCE_SECONDS, env={**os.environ, **variables})


class Source(SpacesCluster):
    """Two voters and a standby. They write PHASES, and leave copies of their data directories in the folders `clean` and `killed`."""

    def __init__(self):
        super().__init__(2, protocol="raft", flags=("--log-retention", "1h", "--election-timeout", "1s"))
        self.ports = {space: free_ports(2) for space in SPACES}
        self.faults, self.backup = Faults(), self.directory / "early.snap"
        self.members[0].own_flags = self.port_flags("default", "127.0.0.1")

    def port_flags(self, space, host=""):
        return "--listen-zookeeper", f"{host}:{self.ports[space][0]}", "--listen-consul", f"{host}:{self.ports[space][1]}"

    def write(self, phase):
        for space in SPACES:
            self.put(space, f"key-{phase}", f"{space}-{phase}-value")
            with wait_for("ZooKeeper", lambda: zk.Connection(f"127.0.0.1:{self.ports[space][0]}")) as session:
                session.ok(zk.create(f"/{phase}"))
            wait_for("Consul", lambda: consul(f"127.0.0.1:{self.ports[space][1]}", f"kv/{phase}", "v"))
        self.call("dtx/run", {"parts": [{"space": space, "success": [{"request_put": {"key": b64(f"key-{phase}-txn")}}]} for space in SPACES]})
        for member in self.members:
            for space in SPACES:
                self.get(space, f"key-{phase}-txn", member)

    def stop_and_copy(self, name, how):
        for member in reversed(self.members):
            member.kill(how)
            copy_data_dir(member.data_dir, self.directory / name / member.name)

    def start_members(self):
        for member in self.members:
            member.start()
        self.wait_healthy()

    def fill_copies(self):
        for space, protocol in zip(SPACES[1:], ("paxos", "zab")):
            self.create(space, "--protocol", protocol, "--copies", "2", *self.port_flags(space))
        standby = Member(self, 2, free_ports(3))
        self.assign_address(standby)
        standby.own_flags = ("--join",)
        wait_for("the standby to be added", lambda: self.quorate("member", "add", standby.name, "--peer", standby.peer, "--role", "standby"))
        self.members.append(standby)
        standby.start()
        wait_for("its replicas", lambda: self.quorate("standby", "status", at=standby).stdout.count("writes of the last") == len(SPACES))
        self.write("saved")
        self.quorate("snapshot", "save", self.backup, "--all-spaces")
        self.call("kv/put", {"key": b64("large"), "value": base64.b64encode(LARGE_VALUE).decode()}, "shop")
        self.write("flushed")
        self.stop_and_copy("old", signal.SIGTERM)
        self.start_members()
        self.write("older")
        for _ in range(18):  # These fill a segment of the log. Their compare fails, so the state stays small.
            self.call("kv/txn", {"compare": [{"key": b64("absent"), "target": "VERSION", "version": 1}],
                                 "success": [{"request_put": {"key": b64("filler"), "value": b64("x" * 1_000_000)}}]})
        self.write("newer")
        self.time = time.time()
        self.put("default", "later", "v")
        self.quorate("snapshot", "save", self.directory / "whole.snap", "--all-spaces")
        self.ids = {member.name: int(member.status()["id"], 16) for member in self.members}
        self.stop_and_copy("killed", signal.SIGKILL)
        self.start_members()
        self.stop_and_copy("clean", signal.SIGTERM)

    def assert_whole(self, member, spaces=SPACES, phases=PHASES):
        for space in spaces:
            found = wait_for(f"the keys of {space}", lambda: self.call("kv/range", {"key": b64("key-"), "range_end": b64("key.")}, space, member))
            expected = {b64(f"key-{phase}"): b64(f"{space}-{phase}-value") for phase in phases} | {b64(f"key-{phase}-txn"): None for phase in phases}
            assert expected.items() <= {kv["key"]: kv.get("value") for kv in found["kvs"]}.items(), (space, found)
            counts = wait_for("the counts", lambda: self.call("spaces/count", {}, space, member))
            assert min(int(counts.get(kind, 0)) for kind in ("znodes", "consul_keys")) >= len(phases), (space, counts)
        if "flushed" in phases:
            assert base64.b64decode(self.call("kv/range", {"key": b64("large")}, "shop", member)["kvs"][0]["value"]) == LARGE_VALUE


# ---- The states of a source. Each function changes a copy of the killed member's directory, or a backup file.

def edit(pattern, change, holding=b""):
    """Returns a function that replaces the first matching file that holds `holding` by change(its content, the offset of `holding`)."""
    def damage(root):
        path = next(path for path in sorted(root.glob(pattern)) if holding in path.read_bytes())
        content = path.read_bytes()
        changed = change(content, content.index(holding) if holding else len(content) // 2)
        path.unlink()
        if changed is not None:
            path.write_bytes(changed)
    return damage


def flip(content, at):
    return content[:at] + bytes([content[at] ^ 1]) + content[at + 1:]


def cut(content, at):
    return content[:at]


def replace(folder, copy):
    def damage(root):
        shutil.rmtree(root / folder)
        if copy:
            shutil.copytree(source.directory / copy / root.name / folder, root / folder)
    return damage


def quarantine(root):
    (root / f"keyspace/diverged-1-{source.ids[root.name]}").write_text("its state differs")


def both(*damages):
    return lambda root: [damage(root) for damage in damages]


@dataclasses.dataclass
class State:
    name: str
    damage: object = lambda root: None
    outcome: str = "whole"  # Or "loss" if the tool must offer to accept it, "failure", or "either".
    unaffected: tuple = ()  # These tools do not need what is damaged.
    fault: tuple = ()       # The arguments of Faults.fail for a first run. A second run must then succeed.


SEGMENTS, OLDER, NEWER = "wal/**/*.segment", b"shop-older-value", b"shop-newer-value"
FLIP_VALUE = edit("keyspace/db/*.sst", flip, LARGE_VALUE[20_000:20_016])
UNFLUSH = replace("keyspace", "old")  # Whether the killed member has flushed since its restart depends on timing.
REPLAYS = ("restore_to_time", "restore_space_to_time")
FAULTS = [State("a_full_disk", fault=("write", errno.ENOSPC, ".part/snapshots/")),
          State("an_interruption_while_writing", fault=("sync", KILL, ".part/wal", 1))]
DIRECTORY_STATES = [
    State("a_killed_member"),
    State("a_stopped_member", replace("", "clean")),
    State("a_torn_last_write", edit(SEGMENTS, lambda content, _: flip(content, len(content.rstrip(b"\0")) - 1), NEWER)),
    *(State(f"{name}_in_the_{age}_segment", both(UNFLUSH, edit(SEGMENTS, change, holding)), "loss")
      for age, holding in (("older", OLDER), ("newer", NEWER))
      for name, change in (("a_flipped_bit", flip), ("a_bad_header", lambda content, _: flip(content, 20)), ("a_cut", cut))),
    State("no_older_segment", both(UNFLUSH, edit(SEGMENTS, lambda *_: None, OLDER)), "failure"),
    State("no_newer_segment", edit(SEGMENTS, lambda *_: None, NEWER), "loss"),
    State("damage_that_the_keyspace_covers", both(replace("", "clean"), edit(SEGMENTS, flip, OLDER)), "either", ("recover", "restore_space")),
    State("a_flipped_value_in_a_table", FLIP_VALUE),
    State("a_cut_table", edit("keyspace/db/*.sst", cut)),
    State("a_flipped_manifest", edit("keyspace/db/MANIFEST-*", flip)),
    State("no_keyspace", replace("keyspace", None)),
    State("damage_to_a_table_and_to_the_log", both(UNFLUSH, FLIP_VALUE, edit(SEGMENTS, flip, b"shop-flushed-value")), "failure"),
    *(State(f"a_flipped_{name.replace('/', '_')}_file", edit(name, flip), "either")
      for name in ("cluster", "peers", "lives", "starts", "wal/identity")),
    State("a_quarantined_member", quarantine, "loss", (*REPLAYS, "restore_space")),
    State("a_rolled_back_keyspace", both(replace("", "clean"), replace("keyspace", "old"))),
    State("a_rolled_back_log", both(replace("", "clean"), replace("wal", "old")), "failure"),
    State("a_member_known_to_be_rolled_back", both(replace("", "old"), lambda root: (root / "cluster.rolled-back").touch()), "loss"),
    State("a_full_scratch_disk", fault=("write", errno.ENOSPC, "/db/")),
    State("an_interruption_while_moving_files", fault=("rename", KILL, "/wal", 3)),
    *FAULTS]
FILE_STATES = [
    State("a_good_backup"),
    *(State(name, edit("*.snap", change, holding), "failure") for name, change, holding in (
        ("a_flipped_value", flip, NEWER), ("a_flipped_footer", lambda content, at: flip(content, at - 10), b"QRTSPAC1"),
        ("a_flipped_last_byte", lambda content, _: flip(content, len(content) - 1), b""),
        ("a_cut_inside_a_space", cut, NEWER), ("a_cut_between_spaces", lambda content, at: content[:at + 8], b"QRTSPAC1"))),
    *FAULTS]


# ---- The tools. Each returns None if it has succeeded and `member` serves the result, and otherwise its error.

def start_after(done, member):
    if done.returncode != 0:
        return done.stderr or "killed"
    member.start()
    return None


def recover(root, member, variables):
    member.data_dir = root
    done = quorate("recover", "--data-dir", root, **variables)
    if "has now been completed: start the member" in done.stderr:
        done.returncode = 0
    return start_after(done, member)


def force_new_cluster(root, member, variables):
    with open(member.log, "wb") as log:
        member.process = subprocess.Popen([QUORATE, "etcd", "--name", "n1", "--data-dir", root, "--force-new-cluster", "--listen-client-urls",
                                           f"http://{member.etcd}", "--advertise-client-urls", f"http://{member.etcd}", "--listen-peer-urls",
                                           f"http://{member.peer}"], stderr=log, env={**os.environ, **variables})
    expect_exit(member.process, 1)
    wait_for("the member to serve or to exit", lambda: member.process.poll() is not None or member.healthy())
    return None if member.process.poll() is None else member.log_text()


def restore_to_time(root, member, variables):
    return start_after(quorate("snapshot", "restore", source.backup, "--from-data-dir", root, "--to-time", source.time, "--name", "n1",
                               "--data-dir", member.data_dir, **variables), member)


def restore_file(root, member, variables):
    return start_after(quorate("snapshot", "restore", root / "whole.snap", "--name", "n1", "--data-dir", member.data_dir, **variables), member)


def restore_shop(member, variables, *arguments):
    if not member.process:
        member.start()
        wait_for("the node", lambda: [node["state"] for node in source.call("spaces/set-policy", at=member).get("nodes", [])] == ["up"])
    done = quorate("space", "restore", "shop", *arguments, "--copies", "1", "--endpoints", member.etcd, **variables)
    return done.stderr if done.returncode != 0 else None


def restore_space(root, member, variables):
    return restore_shop(member, variables, "--from-data-dir", root)


def restore_space_to_time(root, member, variables):
    return restore_shop(member, variables, source.backup, "--from-data-dir", root, "--to-time", source.time)


def restore_space_file(root, member, variables):
    return restore_shop(member, variables, root / "whole.snap")


def awaits_snapshot(member):
    """A member that has lost its keyspace does so if it had released the start of its log."""
    return "waiting for a snapshot from the leader" in member.log_text()


def start_standby(root, member):
    member.name, member.data_dir, member.own_flags = root.name, root, ("--log-retention", "1h")
    source.faults.start(member)
    expect_exit(member.process, 2)  # It may refuse its damaged directory.
    wait_for("the standby", lambda: member.process.poll() is not None or (root / "before-recovery-1").exists() or awaits_snapshot(member)
             or "quarantined" in member.log_text() or quorate("standby", "status", "--endpoints", member.etcd).returncode == 0)


def promote(root, member, variables):
    if member.process is None or member.process.poll() is not None:
        start_standby(root, member)
        if (root / "before-recovery-1").exists():
            return None
    done = quorate("standby", "promote", "--confirm", member.name, "--endpoints", member.etcd, **variables)
    if awaits_snapshot(member) and "has lost its keyspace" in done.stderr:
        member.kill()
        return recover(root, member, variables)
    return done.stderr if done.returncode != 0 else None


def checksums(root):
    return {path: zlib.crc32(path.read_bytes()) for path in root.rglob("*") if path.is_file() and path.name != "lock"}


def check_cell(tool, state):
    with Cluster(1, protocol="raft", start=False, port_block=CELL_PORTS) as cell:
        member, root = cell.members[0], cell.directory / "source" / ("n3" if tool is promote else "n1")
        root.parent.mkdir()
        if tool in FILE_TOOLS:
            root.mkdir()
            shutil.copy(source.directory / "whole.snap", root)
        else:
            subprocess.run(["cp", "-a", "--sparse=always", source.directory / "killed" / root.name, root], check=True)
        state.damage(root)
        before, spaces = checksums(root), ["shop"] if "space" in tool.__name__ else SPACES
        outcome = "whole" if tool.__name__ in state.unaffected else state.outcome
        if state.fault:
            if tool is promote:
                start_standby(root, member)
            source.faults.fail(*state.fault)
        error = tool(root, member, source.faults.environment if state.fault else {})
        source.faults.heal()
        if error is None:
            assert outcome in ("whole", "either"), "the tool has reported success"
            return source.assert_whole(member, spaces)
        # A server writes to its directory. A kill may leave temporary files, and a move that the next run completes.
        has_served = tool is promote or (root / "before-recovery-1").exists()
        assert has_served or KILL in state.fault or checksums(root) == before, "the source has changed"
        assert state.fault or outcome != "whole", error
        if state.fault:
            assert (error := tool(root, member, {})) is None, error
            source.assert_whole(member, spaces)
        elif outcome == "loss" and tool is not promote:  # Most damage to its log keeps a standby from starting.
            assert FLAG in error and VARIABLE in error and ("space shop: " in error or "quarantined" in error), error
            assert (error := tool(root, member, {VARIABLE: "true"})) is None, error
            source.assert_whole(member, spaces, PHASES[:1 if tool.__name__ in REPLAYS else 2])


def case(tool, state):
    def test():
        check_cell(tool, state)
    test.__name__ = f"{tool.__name__}_with_{state.name}"
    return test


def a_dry_run_describes_every_space_and_fails_on_a_loss():
    root = source.directory / "dry-run/n1"
    copy_data_dir(source.directory / "killed/n1", root)
    both(UNFLUSH, edit(SEGMENTS, flip, OLDER))(root)
    done = quorate("recover", "--data-dir", root, "--dry-run", "--json")
    report = json.loads(done.stdout)
    replicas = {replica["space"]: replica for replica in report["replicas"]}
    assert done.returncode == 1 and set(replicas) == set(SPACES) and "1.segment" in report["log_damage"], done
    assert replicas["shop"]["hole"] == replicas["shop"]["last_index"] + 1 and replicas["shop"]["entries_left_out"] > 0, replicas
    assert quorate("recover", "--data-dir", root, "--dry-run", **{VARIABLE: "false"}).returncode == 1
    assert "NOT WHOLE" in quorate("recover", "--data-dir", root, FLAG).stdout and (root / "before-recovery-1").exists()


OTHER_TOOLS = (force_new_cluster, restore_to_time, restore_space, restore_space_to_time, promote)
FILE_TOOLS = (restore_file, restore_space_file)
QUICK = [a_dry_run_describes_every_space_and_fails_on_a_loss, *(case(recover, state) for state in DIRECTORY_STATES),
         *(case(tool, state) for tool in FILE_TOOLS for state in FILE_STATES)]
QUICK.append(case(promote, State("a_stopped_member_without_keyspace", both(replace("", "clean"), replace("keyspace", None)))))
SLOW = []
for row, directory_state in enumerate(DIRECTORY_STATES):
    for column, other_tool in enumerate(OTHER_TOOLS):
        (QUICK if row == 0 or row % len(OTHER_TOOLS) == column else SLOW).append(case(other_tool, directory_state))


@contextlib.contextmanager
def shared_cluster():
    global source
    with Source() as source:
        source.fill_copies()
        yield


if __name__ == "__main__":
    run(QUICK, slow=SLOW, setup=shared_cluster)
