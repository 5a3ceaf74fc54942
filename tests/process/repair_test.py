#!/usr/bin/env python3
"""Tests cluster repair after address changes, lost disks and quorum loss. A member that lost its data must not vote under its old id."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
from unittest import mock

from harness.changing_names import Names
from harness.cluster import PATIENCE_SECONDS, Cluster, Member, free_ports, run, wait_for
from commands import enable_auth, member_field, quorate, quorate_ok, wait_for_log, wait_healthy


def write_key(cluster):
    """Writes a key, waits until the cluster is healthy, and returns the member ids by name."""
    quorate_ok("put", "k", "v", at=cluster.members)
    wait_healthy(cluster.members)
    return member_field(cluster.members, "id")


def has_key(member, *flags):
    return quorate_ok("get", "k", *flags, at=[member]) == "k\nv\n"


def wait_reconfigured(members, *flags):
    """Waits for a membership change to finish. A new member already votes in the first phase, and the writes let the second complete."""
    wait_healthy(members, *flags)
    for _ in range(2):
        quorate_ok("put", "k", "v", *flags, at=members)


def lose_disk(member):
    member.kill()
    shutil.rmtree(member.data_dir)


def peer_host_names_are_resolved_again_after_an_address_change():
    with Cluster(3, start=False) as cluster:
        names = Names(cluster.directory)

        def start(member, address, resolves_to):
            names.set(f"{member.name}.test", resolves_to)
            with mock.patch.dict(os.environ, names.environment):
                member.start("--listen-peer", f"{address}:{member.peer.partition(':')[2]}")
        for member in cluster.members:
            member.peer = member.peer.replace("127.0.0.1", f"{member.name}.test")
        for member in cluster.members:
            start(member, "127.0.0.1", resolves_to="127.0.0.1")
        ids = write_key(cluster)
        for member in cluster.members:
            member.kill()
            member.log.unlink()
        for member in cluster.members:  # The members move, but their names still resolve to the old address.
            start(member, "127.0.0.2", resolves_to="127.0.0.1")
        for member in cluster.members:
            wait_for_log(member, "cannot connect")
        for member in cluster.members:
            names.set(f"{member.name}.test", "127.0.0.2")
        assert all(map(has_key, cluster.members)) and member_field(cluster.members, "id") == ids


def members_keep_their_ids_when_one_or_all_peer_addresses_change():
    with Cluster(3) as cluster:
        ids, members = write_key(cluster), cluster.members

        def move(moving, addresses):
            for member, address in zip(moving, addresses):
                member.kill()
                member.peer = address
            for member in moving:
                member.start("--advertise-peer", member.peer)
            wait_for("the table to follow", lambda: member_field(members, "peer_urls") == {m.name: [f"http://{m.peer}"] for m in members})
            assert all(map(has_key, members)) and member_field(members, "id") == ids
        move(members[:1], [f"127.0.0.1:{free_ports(1)[0]}"])
        move(members, [f"127.0.0.1:{port}" for port in free_ports(3)])
        move(members, [member.peer for member in members[1:] + members[:1]])  # Each member takes another member's address.
        lose_disk(members[0])  # Its member list differs from the one that the cluster started with.
        assert has_key(members[0].start())


def a_wiped_member_rejoins_under_a_new_id_with_its_original_flags():
    with Cluster(3, flags=["--bcrypt-cost", "4"]) as cluster:
        ids, (n1, n2, n3) = write_key(cluster), cluster.members
        root = enable_auth(cluster.members)
        lose_disk(n1)
        n1.start()
        wait_reconfigured(cluster.members, *root)
        lose_disk(n2)  # From here on, a quorum needs the vote of the new n1.
        quorate_ok("member", "replace", "n2", *root, at=[n1])
        n2.start()
        wait_reconfigured(cluster.members, *root)
        now = member_field(cluster.members, "id", *root)
        assert {name: now[name] == ids[name] for name in now} == {"n1": False, "n2": False, "n3": True}, now
        n3.kill()
        assert has_key(n2, *root)


def two_wiped_members_form_no_quorum_until_an_original_disk_returns():
    with Cluster(3) as cluster:
        ids, (_, n2, n3) = write_key(cluster), cluster.members
        n2.kill()
        disk = n2.data_dir.rename(cluster.directory / "unmounted")
        lose_disk(n3)
        wait_for("n1 to know that it is alone", lambda: not int(cluster.members[0].status()["leader"], 16))
        for member in (n2.start(), n3.start()):
            wait_for_log(member, "which takes a majority")
            assert not (member.data_dir / "wal").exists()
        lose_disk(n2)
        disk.rename(n2.data_dir)
        n2.start()
        assert has_key(n3) and member_field([n3], "id")["n3"] != ids["n3"]


def a_wiped_member_that_starts_first_does_not_keep_its_old_id():
    with Cluster(3) as cluster:
        ids, (n1, n2, n3) = write_key(cluster), cluster.members
        n1.kill()
        n2.kill()
        lose_disk(n3)
        n3.log.unlink()
        wait_for_log(n3.start(), "is serving")
        n1.start()
        n2.start()
        wait_healthy(cluster.members)
        assert has_key(n3) and member_field([n3], "id")["n3"] != ids["n3"]


def a_node_with_a_duplicate_name_does_not_replace_a_running_member():
    with Cluster(3) as cluster:
        ids = write_key(cluster)
        twin = Member(cluster, 2, free_ports(3))
        twin.data_dir, twin.log = cluster.directory / "twin", cluster.directory / "twin.log"
        try:
            assert twin.start("--listen-peer", twin.peer).process.wait(timeout=PATIENCE_SECONDS) == 2
        finally:
            twin.process.kill()
        assert "has started before" in twin.log_text() and member_field(cluster.members, "id") == ids


def recover(member, *flags):
    return json.loads(quorate_ok("recover", "--data-dir", member.data_dir, "--json", *flags))


def content(directory):
    files = [path for path in directory.rglob("*") if path.is_file() and path.name not in ("lock", "start-reserve")]  # These two hold no data.
    return {path.relative_to(directory): hash(path.read_bytes()) for path in files}


def recovery_and_replay_report_damage_in_the_newest_segment():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        for key in ("before", "damaged-key", "after"):
            quorate_ok("put", key, "v", at=[member])
        member.kill()
        intact = recover(member, "--dry-run")
        assert intact["log_damage"] == "", intact
        segment = member.data_dir / "wal/0000000001.segment"
        segment.write_bytes(segment.read_bytes().replace(b"damaged-key", b"Damaged-key"))
        assert quorate("recover", "--data-dir", member.data_dir, "--dry-run").returncode != 0
        report = recover(member, "--dry-run", "--accept-data-loss")
        assert segment.name in report["log_damage"] and report["old_revision"] == intact["old_revision"] - 2, report
        text = quorate("recover", "--data-dir", member.data_dir, "--dry-run").stdout
        assert "log is DAMAGED" in text and "very last writes" not in text, text
        shown = quorate("snapshot", "restore", "--from-data-dir", member.data_dir, "--show-range", "--json")
        assert "may hold acknowledged writes" in shown.stderr and json.loads(shown.stdout)["log_damage"] == report["log_damage"], shown


def after_recovery_from_one_survivor_the_others_must_join_as_new_members():
    with Cluster(3) as cluster:
        write_key(cluster)
        n1, n2, n3 = cluster.members
        n1.kill(signal.SIGTERM)  # A clean stop flushes the first key. The second will be in the log only.
        n1.start()
        n3.kill()  # With n3 down, the next write needs n1's disk to commit.
        quorate_ok("put", "logged", "too", at=[n1])
        n3.start()
        before = n1.status()
        assert "uses this directory" in quorate("recover", "--data-dir", n1.data_dir).stderr
        n1.kill()
        held = content(n1.data_dir)
        quorate_ok("put", "missed", "it", at=[n2])
        refused = quorate("recover", "--data-dir", n1.data_dir)
        assert refused.returncode == 1 and "no majority is lost" in refused.stderr, refused
        highest = n2.status()["revision"]
        n2.kill()
        lose_disk(n3)
        assert not recover(n1, "--dry-run")["recovered"] and content(n1.data_dir) == held
        report = recover(n1)
        assert report["old_revision"] >= before["revision"] and report["writes_in_last_minute"] > 0 and report["last_write"], report
        journal = {path: digest for path, digest in content(n1.data_dir).items() if path.parts[0] == "journal"}  # A log shipper may follow it.
        assert content(pathlib.Path(report["kept_in"])) | journal == held
        assert quorate_ok("get", "", "--prefix", at=[n1.start()]).split() == ["k", "v", "logged", "too"]
        after = n1.status()
        assert after["cluster_id"] == report["cluster_id"] != before["cluster_id"] and after["revision"] > highest
        for member in (n2, n3):
            wait_for_log(member.start(), f"quorate member add {member.name} --peer {member.peer}")
            assert not (member.data_dir / "cluster").exists()
            quorate_ok("member", "add", member.name, "--peer", member.peer, at=[n1])
            wait_reconfigured([n1])
        assert (n2.data_dir / "set-back-1/wal").is_dir()
        n1.kill()
        assert has_key(n2) and quorate_ok("get", "missed", at=[n2]) == ""


def a_recovery_has_short_revisions_unless_a_member_has_long_ones():
    with Cluster(3, flags=("--feature-level-max", "12")) as cluster:
        write_key(cluster)
        n1, n2, n3 = cluster.members
        for member in cluster.members:
            wait_for("the client URLs", lambda: all(member_field([member], "client_urls").values()))
        for member in cluster.members:
            member.kill()
        assert recover(n1)["revision"] < 10**14

        warnings = quorate("recover", "--data-dir", n2.data_dir, "--dry-run").stderr
        advised = int(re.search(r"0\.8\.0.* --bump-revision (\d{16})", warnings)[1])
        long = recover(n2, "--bump-revision", 2 * advised)["revision"]
        assert has_key(n2.start())
        assert recover(n3, "--force")["revision"] > long


def a_member_can_be_added_as_soon_as_a_recovered_node_serves():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        second, third = (f"127.0.0.1:{port}" for port in free_ports(2))
        write_key(cluster)
        member.kill()
        recover(member, "--force")
        member.log.unlink()
        wait_for_log(member.start(), "this member leads")
        wait_for_log(member, "is loaded")
        added = quorate("member", "add", "n2", "--peer", second, at=[member])
        assert added.returncode == 0, added
        refused = quorate("member", "add", "n3", "--peer", third, at=[member])
        assert "not enough started members" in refused.stderr, refused


def recover_works_from_the_log_a_snapshot_or_the_keyspace():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        write_key(cluster)
        member.kill(signal.SIGTERM)
        shutil.rmtree(member.data_dir / "keyspace")
        first = recover(member, "--force")  # Recovers from the log alone.
        second = recover(member, "--force")  # Recovers from a snapshot that was never loaded.
        assert second["old_revision"] == first["revision"] and second["old_cluster_id"] == first["cluster_id"]
        assert has_key(member.start("--listen-peer", member.peer))
        member.kill(signal.SIGTERM)
        shutil.rmtree(member.data_dir / "snapshots")
        if os.geteuid() == 0:
            cluster.directory.chmod(0o755)
            subprocess.run(["chown", "-R", "12345", member.data_dir], check=True)
        recover(member, "--force")  # Recovers from the keyspace.
        assert len({path.stat().st_uid for path in member.data_dir.rglob("*")}) == 1, "its service could not open all of it"
        assert has_key(member.start("--listen-peer", member.peer))
        assert "is not a member's data directory" in quorate("recover", "--data-dir", cluster.directory / "typo").stderr


run([peer_host_names_are_resolved_again_after_an_address_change, members_keep_their_ids_when_one_or_all_peer_addresses_change,
     a_wiped_member_rejoins_under_a_new_id_with_its_original_flags, two_wiped_members_form_no_quorum_until_an_original_disk_returns,
     a_wiped_member_that_starts_first_does_not_keep_its_old_id, a_node_with_a_duplicate_name_does_not_replace_a_running_member,
     after_recovery_from_one_survivor_the_others_must_join_as_new_members, recover_works_from_the_log_a_snapshot_or_the_keyspace,
     a_member_can_be_added_as_soon_as_a_recovered_node_serves, recovery_and_replay_report_damage_in_the_newest_segment,
     a_recovery_has_short_revisions_unless_a_member_has_long_ones])
