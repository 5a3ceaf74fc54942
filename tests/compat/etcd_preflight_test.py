#!/usr/bin/env python3
"""Tests that a switch from etcd fails, if it does, while etcd can still be started again."""
import contextlib
import re
import signal
import socket
import subprocess
import urllib.request

from etcd_directory_test import Load, content_of
from etcd_switch_test import CLEAN, SLOW_DATABASE, WAITING, Hosts, b64
from harness.cluster import PATIENCE_SECONDS, QUORATE, Skipped, run, wait_for
from harness.crashes import expect_exit
from harness.etcd.peer import EtcdCluster, is_etcd_34

UNCHANGED = "Nothing was changed, and etcd can be started again"


def dry_run(host, **variables):
    scratch = host.cluster.directory / "scratch"
    scratch.mkdir(exist_ok=True)
    done = subprocess.run([QUORATE, "etcd", "--dry-run", "--data-dir", host.data_dir], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS, env={**CLEAN, "TMPDIR": scratch, **variables})
    assert not list(scratch.iterdir())
    return done.returncode, done.stdout + done.stderr


def replace_in_database(host, old, new):
    database = host.data_dir / "member/snap/db"
    content = database.read_bytes()
    assert old in content
    database.write_bytes(content.replace(old, new))


def value_at(host, key):
    return wait_for(f"{host.name} to serve", lambda: host.call("kv/range", key=b64(key)))["kvs"][0]["value"]


@contextlib.contextmanager
def small_disk(host):
    host.data_dir.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "tmpfs", host.data_dir], capture_output=True).returncode != 0:
        raise Skipped("no tmpfs can be mounted here")
    try:
        yield
    finally:
        host.stop()
        subprocess.run(["umount", host.data_dir], check=True)


def leave_free(host, mib):
    used = int(subprocess.check_output(["df", "--output=used", "-k", host.data_dir]).split()[1])
    subprocess.run(["mount", "-o", f"remount,size={used + mib * 1024}k", host.data_dir], check=True)


def dry_run_works_beside_a_busy_etcd():
    with Hosts(1, "--backend-batch-interval", "10ms") as hosts:
        host = hosts.members[0]
        for number in range(100):
            host.put(f"filler/{number}", "x" * 50_000)
        load = Load(host, 1)
        wait_for("some writes", lambda: load.answered > 50)
        for _ in range(3):
            status, output = dry_run(host)
            assert status == 0 and re.search(r"can be switched\ndisk space: (89|9\d)\S* MiB needed.*\nexpected pause: about \d+ s", output), output
        assert load.is_alive()


def dry_run_names_the_leases_that_the_pause_puts_at_risk():
    with Hosts(1) as hosts:
        host = hosts.members[0]
        host.call("lease/grant", TTL=3600)

        # On a busy machine, the lease may expire before etcd is killed.
        def has_short_lease():
            host.call("lease/grant", TTL=2, ID=0x694d)
            host.stop()
            status, output = dry_run(host)
            assert status == 0, output
            if "of 2\n" in output:
                return output
            host.start().keys()
            return None
        output = wait_for("a directory with both leases", has_short_lease)
        assert output.endswith("at risk: 1 of 2\n  lease 000000000000694d, which lasts 2 s\n"), output


def full_disk_is_found_first_and_the_stated_space_suffices():
    with Hosts(1, start=False) as hosts, small_disk(host := hosts.members[0]):
        host.start().keys()
        for number in range(30):
            hosts.etcdctl("put", f"k{number}", stdin=subprocess.check_output(["openssl", "rand", "-base64", "740000"], text=True))
        host.stop(signal.SIGTERM)
        leave_free(host, 20)
        files = content_of(host.data_dir)
        status, output = dry_run(host)
        assert status == 1 and "not enough disk space" in output, output
        host.switch().refuses("not enough disk space")
        assert UNCHANGED in host.log_text() and content_of(host.data_dir) == files
        leave_free(host, int(re.search(r"disk space: (\d+)", output)[1]) + 1)
        host.switch()
        wait_for("a write", lambda: host.put("after"))
        assert host.call("kv/range", key="AA==", range_end="AA==", count_only=True)["count"] == "31"


def unusable_flags_and_a_logged_corruption_alarm_are_found_first():
    with Hosts(1, *SLOW_DATABASE) as hosts, socket.create_server(("127.0.0.1", 0)) as busy:
        host, url = hosts.members[0], f"http://127.0.0.1:{busy.getsockname()[1]}"
        host.call("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="CORRUPT")
        for flags, cause in ((("--listen-client-urls", url), "in use"), (("--listen-metrics-urls", url), "in use"), ((), "CORRUPT"),
                             (("--listen-client-urls", f"https://{host.etcd}", "--cert-file", __file__, "--key-file", __file__), __file__)):
            host.switch(*flags, how=signal.SIGKILL).refuses(cause)
            assert not (host.data_dir / "proxy").exists(), flags


def member_with_a_damaged_record_locks_nobody_out_and_joins_later():
    with Hosts(3) as hosts:
        first, damaged, third = hosts.members
        damaged.put("needle")
        first.switch().logs(WAITING)
        damaged.stop(signal.SIGTERM)
        replace_in_database(damaged, b"\x0a\x06needle", b"\x0a\x7fneedle")
        assert dry_run(damaged)[0] == 1
        damaged.switch().refuses("a record in etcd's file is damaged")
        assert UNCHANGED in damaged.log_text() and not list(hosts.directory.glob("*/proxy"))
        third.switch().keys()
        assert set(damaged.switch().keys()) == {"needle"}


def different_values_stop_the_switch_until_a_member_is_trusted():
    """The damaged member has the newest log, and etcd has compacted all revisions that the first member knows."""
    with Hosts(3) as hosts:
        first, damaged, third = hosts.members
        first.put("k", "the right value")
        first.put("changing")
        first.switch().logs(WAITING)
        for _ in range(3):
            revision = wait_for("a write", lambda: damaged.put("changing"))["header"]["revision"]
        damaged.call("kv/compaction", revision=revision, physical=True)
        for member in (damaged, third):
            member.stop(signal.SIGTERM)
        replace_in_database(damaged, b"the right value", b"the sight value")

        def restore(members, *flags):
            return hosts.quorate("snapshot", "restore", *(member.data_dir for member in members), "--data-dir", hosts.directory / "new", *flags)
        assert f"{first.data_dir} and {damaged.data_dir} differ at revision 2" in restore(hosts.members)
        assert "--accept-data-loss" in restore([first, damaged], "--trust", first.data_dir)
        assert f"{third.data_dir} is used" in restore(hosts.members, "--trust", first.data_dir)

        expect_exit(first.process, 1)  # Both members may notice the difference.
        damaged.switch().refuses("the keys of n2 and n1 differ at revision 2")
        assert UNCHANGED in damaged.log_text()
        first.stop()
        for member in (first, damaged):
            member.switch(QUORATE_TRUST_MEMBER="n1")
        first.logs("waiting for another member to run Quorate, because n2 has the newest log")
        assert not list(hosts.directory.glob("*/proxy"))
        third.switch(QUORATE_TRUST_MEMBER="n1")
        for member in hosts.members:
            assert value_at(member, "k") == b64("the right value") and member.keys()["changing"] == int(revision)


def members_with_many_keys_and_different_compactions_agree():
    with Hosts(3, "--max-txn-ops", "5000") as hosts:
        first, second, _ = hosts.members
        for batch in range(6):  # The digest takes several pages.
            first.call("kv/txn", success=[{"requestPut": {"key": b64(f"{batch}/{number}")}} for number in range(5000)])
        first.switch().logs(WAITING)
        wait_for("a deletion", lambda: second.call("kv/deleterange", key=b64("0"), range_end=b64("1")))
        second.call("kv/compaction", revision=second.put("1/1")["header"]["revision"], physical=True)
        assert len(second.switch().keys()) == 25_000


def keys_of_the_version_2_api_are_not_dropped_silently():
    if not is_etcd_34():
        raise Skipped("this etcd may have no version 2 API")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for snapshot_count in ("100000", "2"):  # The key is only in the log, or also in a snapshot.
        with EtcdCluster(1, start=False) as old:
            member = old.members[0].start("--enable-v2", "--snapshot-count", snapshot_count)
            old.wait_healthy()
            assert dry_run(member)[0] == 0
            direct.open(urllib.request.Request(f"http://{member.etcd}/v2/keys/network", b"value=x", method="PUT")).close()
            for number in range(4):
                old.etcdctl("put", "k", str(number))
            member.kill(signal.SIGTERM)

            status, output = dry_run(member)
            assert status == 1 and '"/network"' in output and "QUORATE_ACCEPT_DATA_LOSS" in output, output
            assert dry_run(member, QUORATE_ACCEPT_DATA_LOSS="true")[0] == 0

            command = [QUORATE, "snapshot", "restore", member.data_dir, "--name", "n1", "--data-dir", old.directory / "new"]
            refused = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert refused.returncode != 0 and '"/network"' in refused.stderr and "--accept-data-loss" in refused.stderr, refused
            subprocess.run([*command, "--accept-data-loss"], check=True, capture_output=True, timeout=PATIENCE_SECONDS)


if __name__ == "__main__":
    run([dry_run_works_beside_a_busy_etcd, dry_run_names_the_leases_that_the_pause_puts_at_risk,
         full_disk_is_found_first_and_the_stated_space_suffices,
         unusable_flags_and_a_logged_corruption_alarm_are_found_first,
         different_values_stop_the_switch_until_a_member_is_trusted, member_with_a_damaged_record_locks_nobody_out_and_joins_later,
         keys_of_the_version_2_api_are_not_dropped_silently],
        slow=[members_with_many_keys_and_different_compactions_agree])
