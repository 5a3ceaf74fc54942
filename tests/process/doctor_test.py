#!/usr/bin/env python3
"""Breaks real clusters, and checks what `quorate doctor`, the probes, the log and failed commands report.

    tests/process/doctor_test.py [--slow] [case...]     --slow runs the cases that wait for a member's timeouts

Set QUORATE_SHOW=1 to print the doctor's output.
"""
import errno
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import unittest.mock
import urllib.error
import urllib.request

from harness.certificates import Ca
from harness.cluster import HOST, PATIENCE_SECONDS, QUORATE, Cluster, address_of, copy_data_dir, free_ports, run, split_address, wait_for
from harness.failing_calls import Faults, put

IGNORE_HOST_PROBLEMS = ("--ignore", "slow-disk,room,descriptors")  # The test machine may really have these problems.


def quorate(endpoints, *arguments):
    where = ["--endpoints", endpoints] if endpoints else []
    return subprocess.run([QUORATE, *map(str, arguments), *where], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def retry_command(endpoints, *arguments):
    """Retries a command until it succeeds. An election can lose a reply, so errors that show an earlier success are accepted too."""
    def done():
        tried = quorate(endpoints, *arguments)
        return tried.returncode == 0 or any(message in tried.stderr for message in ("already", "has been compacted", "user name is empty"))
    wait_for(arguments, done)


def wait_finding(severity, check, message, endpoints, *flags):
    """Waits until the doctor reports a matching finding, and returns the commands that it suggests as a fix."""
    def poll():
        done = quorate(endpoints, "doctor", "--json", *flags)
        report = json.loads(done.stdout)
        assert done.returncode == ["well", "warning", "critical"].index(report["verdict"]), done
        for finding in report["findings"]:
            if (finding["severity"], finding["check"]) == (severity, check) and message in finding["what"]:
                return finding
        raise ValueError(report)
    finding = wait_for(f"{check}: {message}", poll)
    if os.environ.get("QUORATE_SHOW"):
        print(quorate(endpoints, "doctor", *flags).stdout)
    return [step["command"] for step in finding["mend"] if step["command"]]


def wait_healthy(endpoints, *flags):
    def poll():
        done = quorate(endpoints, "doctor", *IGNORE_HOST_PROBLEMS, *flags)
        verdict, *findings = done.stdout.split("\n\n")
        if done.returncode != 0 or not verdict.startswith("well: ") or not all(one.startswith("note [access] ") for one in findings):
            raise ValueError(done)
        return True
    wait_for("nothing but notes on access", poll)


def get(address, path):
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=PATIENCE_SECONDS) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def is_live(member):
    return get(member.admin, "/livez") == (200, "ok\n")


def the_doctor_reports_quorum_loss_and_suggests_the_recover_command():
    with Cluster(3, start=False) as cluster:
        for member in cluster.members:
            while split_address(member.peer)[1] != split_address(member.etcd)[1] + 1:  # Adjacent ports, like 2379 and 2380.
                member.etcd, member.peer = map(address_of, free_ports(2))
        for member in cluster.members:
            member.start()
        n1, n2, n3 = cluster.members
        wait_healthy(n1.etcd)
        assert quorate(n1.etcd, "doctor", "--ignore", "nonsense").returncode == 2
        n3.kill()
        assert "quorate member replace n3" in wait_finding("warning", "member-down", "one more failure", n1.etcd)
        wait_finding("warning", "directory", "n3 is not running", None, "--data-dir", n3.data_dir)
        n2.kill()
        recover = [f"quorate recover --data-dir {n1.data_dir}"]
        assert wait_finding("critical", "quorum", "1 of 3 voters is up", cluster.endpoints) == recover
        wait_for("/readyz to say why not", lambda: "no leader" in get(n1.etcd, "/readyz")[1])
        assert get(n1.etcd, "/readyz")[0] == 503 and is_live(n1)
        words = ("answers, but has no leader", f"{n2.etcd} does not answer", " doctor` shows")
        wait_for("a put to say why it fails", lambda: all(
            map(quorate(cluster.endpoints, "put", "a", "b", "--timeout", "300ms").stderr.__contains__, words)))
        n1.kill()
        assert wait_finding("critical", "quorum", f"n2 ({n2.peer}", None, "--data-dir", n1.data_dir) == recover
        shutil.rmtree(n3.data_dir / "wal")
        wait_finding("critical", "directory", "is damaged", n3.etcd, "--data-dir", n3.data_dir)
        wait_finding("critical", "directory", "no member data", n3.etcd, "--data-dir", cluster.directory / "typo")
        assert not (cluster.directory / "typo").exists()


def a_full_disk_and_a_full_quota_are_told_apart():
    with Cluster(1, start=False, flags=("--quota-backend-bytes", "1MiB")) as cluster:
        member, faults = cluster.members[0], Faults()
        member.open_files_max = 1000
        faults.start(member)
        cluster.wait_healthy()
        wait_finding("warning", "descriptors", "may open 1000 files", member.etcd)
        faults.fail("write", errno.ENOSPC, "/wal/")
        wait_for("a refusal", lambda: "disk is full" in quorate(member.etcd, "put", "a", "b", "--timeout", "300ms").stderr)
        assert wait_finding("critical", "disk-full", "refuses writes", member.etcd) == [f"df -h {member.data_dir}"] and is_live(member)
        faults.heal()
        wait_for("the quota", lambda: "space exceeded" in put(member, "key", "x" * 100_000))
        wait_finding("warning", "compaction", "nothing was ever compacted", member.etcd)
        assert is_live(member)
        for command in wait_finding("critical", "alarm", "NOSPACE", member.etcd):
            retry_command(member.etcd, *shlex.split(command)[1:])
        wait_healthy(member.etcd)
        retry_command(member.etcd, "put", "a", "b")


def an_expired_certificate_is_reported_even_though_tls_fails():
    with Cluster(3, start=False) as cluster:
        ca, n1 = Ca(cluster.directory / "tls", "ca"), cluster.members[0]
        for member in cluster.members:
            files = dict(zip(("cert-file", "key-file", "trusted-ca-file"), (*ca.issue(member.name, expired=True), ca.file)))
            lines = [f'{peer}{flag} = "{file}"' for peer in ("", "peer-") for flag, file in files.items()]
            lines += [f'data-dir = "{member.data_dir}"', f'listen-etcd = "{member.etcd}"', f'listen-admin = "{member.admin}"']
            member.settings = cluster.directory / f"{member.name}.toml"
            member.settings.write_text("\n".join(lines))
            member.start("--config", str(member.settings))
        certificate, key = ca.issue("operator")
        tls = ("--cacert", ca.file, "--cert", certificate, "--key", key)
        wait_finding("critical", "unreachable", '"n1" ended on', n1.etcd, *tls)
        assert "--cacert" in wait_finding("critical", "unreachable", "the TLS connection to it fails", n1.etcd)[0]
        wait_finding("critical", "certificate", f"--peer-cert-file of n1 ({ca.folder}/n1.pem) expired", None, "--config", n1.settings)
        assert wait_finding("critical", "quorum", "no quorum", n1.admin) == [], "no recovery for want of a certificate"
        for member in cluster.members:
            ca.issue(member.name)
        wait_finding("warning", "certificate", "n3.pem) expires in 47 h", n1.etcd, *tls)
        wait_healthy(n1.etcd, *tls, "--ignore", "certificate")
        n1.kill()
        ca.issue("n1", expired=True)
        wait_finding("critical", "certificate", "n1.pem) expired", n1.admin, "--config", n1.settings)


def a_rolled_back_member_is_live_but_not_ready_until_it_rejoins():
    with Cluster(3) as cluster:
        n1, n2, n3 = cluster.members
        n3.kill(signal.SIGTERM)
        copy_data_dir(n3.data_dir, cluster.directory / "yesterday")
        n3.start()
        n2.kill()
        retry_command(n1.etcd, "put", "today", "promised by n3")
        n3.kill()
        shutil.rmtree(n3.data_dir)
        (cluster.directory / "yesterday").rename(n3.data_dir)
        n3.start()
        wait_finding("warning", "replaced", "n3 came back with an older copy", n1.etcd)
        wait_finding("critical", "unreachable", "waits to be replaced", n3.admin)
        wait_finding("critical", "directory", f"{n3.data_dir} was refused by a peer as outdated", n3.admin, "--data-dir", n3.data_dir)
        assert is_live(n3) and get(n3.admin, "/readyz")[0] == 503
        n2.start()
        *_, command = wait_finding("note", "replaced", "has rejoined as a new member", n1.etcd)
        assert command == f"rm -r {n3.data_dir}/set-back-1"
        shutil.rmtree(n3.data_dir / "set-back-1")
        wait_healthy(n1.etcd)


def an_even_network_split_is_not_reported_as_lost_members():
    with Cluster(2, proxies=True) as cluster:
        n1, n2 = cluster.members
        wait_for("n2's address", lambda: n2.etcd in quorate(n1.etcd, "member", "list").stdout)
        wait_finding("warning", "even-voters", "2 voters", n1.etcd)
        for member, nowhere in zip(cluster.members, free_ports(2)):
            member.proxy.target = address_of(nowhere)
        wait_for("the link to stay cut", lambda: [member.proxy.cut() for member in cluster.members] and not n1.metric("quorate_has_leader"))
        assert wait_finding("critical", "split", "cannot reach", n1.etcd) == []
        for member in cluster.members:
            member.proxy.target = member.peer
        wait_healthy(n1.etcd, "--ignore", "even-voters")


def backup_time_survives_a_restart_and_auth_hides_addresses_in_health_reports():
    with Cluster(3) as cluster:
        n1, n2, _ = cluster.members
        folder = cluster.directory / "my backups"
        folder.mkdir()
        assert shlex.split(wait_finding("warning", "backup", "no backup in", n1.etcd, "--backups", folder)[0])[4] == str(folder)
        retry_command(n2.etcd, "snapshot", "save", folder / "quorate-20200102T030405Z.snap")
        wait_finding("warning", "backup", " old", n1.etcd, "--backups", folder, "--backup-age", "1s")
        wait_healthy(n1.etcd, "--backups", folder)
        wait_for("another member to know", lambda: json.loads(get(n1.admin, "/vitals")[1])[0]["backup_ms"])
        n2.kill()
        n2.start()
        wait_finding("warning", "backup", "the last backup was saved", n2.etcd, "--backup-age", "1s")
        cluster.wait_healthy()
        for command in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            retry_command(n1.etcd, *command)
        public = get(n1.etcd, "/vitals")[1]
        assert "127.0.0.1" not in public and n1.etcd not in public and str(cluster.directory) not in public, public
        wait_healthy(n1.etcd)


def the_doctor_reports_clock_skew_and_a_slow_or_hung_disk():
    with Cluster(3, start=False) as cluster:
        n1, n2, n3 = cluster.members
        library, hangs = cluster.directory / "odd.so", cluster.directory / "hangs"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).parent / "odd_machine.c"], check=True)
        for member in cluster.members:  # The doctor skips some checks if all peers are on 127.0.0.1 or ::1.
            member.peer = address_of(split_address(member.peer)[1], "fd00::2" if ":" in HOST else "127.0.0.2")
        n1.start()
        n2.start()
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(library), ODD_MACHINE_HANGS=str(hangs)):
            n3.start()
        wait_finding("warning", "clocks", "60 s apart: n3 ahead of n1 and n2", n1.etcd)
        wait_finding("warning", "one-place", "n1, n2 and n3 run on one machine", n1.etcd)
        wait_for("some syncs", lambda: not put(n1, "a", "b") and n3.metric("quorate_log_syncs_total") > 10)
        wait_finding("warning", "slow-disk", "n3 is slow", n1.etcd)
        hangs.touch()
        put(n1, "a", "b")
        wait_finding("critical", "slow-disk", "n3 hangs", n1.etcd)
        assert is_live(n3)


def a_huge_recovery_report_does_not_make_members_look_silent():
    with Cluster(3) as cluster:
        report = "".join(f"database=db{number} prepared=0 oldest=0 for-people=0 why={'x' * 4000}\n" for number in range(200))
        wait_for("the put", lambda: cluster.etcdctl("put", "quorate/dtx/recovering", stdin=report))

        def all_reports_arrive():
            _, vitals = get(cluster.members[0].admin, "/vitals")
            return vitals.count("180 more problems") == 3
        wait_for("the abridged reports of all members", all_reports_arrive)


def frozen_members_are_reported_down_and_their_return_is_logged():
    with Cluster(3) as cluster:
        n1, *others = cluster.members
        wait_healthy(n1.etcd)
        for member in others:
            member.process.send_signal(signal.SIGSTOP)
        wait_finding("warning", "member-down", "connected, but says nothing", n1.etcd, "--timeout", "1s")
        wait_for("the log", lambda: "no leader for" in n1.log_text() and "n2 and n3 do not answer" in n1.log_text())
        for member in others:
            member.process.send_signal(signal.SIGCONT)
        wait_for("the recovery in the log", lambda: "without a leader" in n1.log_text())
        wait_healthy(n1.etcd)


def the_doctor_does_not_call_a_cluster_healthy_if_it_may_not_check_the_spaces():
    with Cluster(1, flags=["--bcrypt-cost", "4"]) as cluster:
        at = cluster.endpoints
        for command in ("space create shop", "user add root:secret", "auth enable"):
            retry_command(at, *command.split())
        assert wait_finding("warning", "spaces", "the spaces were not checked", at) == ["quorate doctor --user root"]
        wait_for("a check as root", lambda: "not checked" not in quorate(at, "doctor", "--user", "root:secret").stdout)


def a_founder_that_never_started_can_be_replaced_as_advised():
    with Cluster(3, start=False) as cluster:
        n1, n2, _ = cluster.members
        n1.start()
        n2.start()
        wait_for("the advice, which needs a leader",
                 lambda: "quorate member replace n3" in wait_finding("warning", "member-down", "n3 does not answer", n1.etcd))
        wait_for("the replacement", lambda: quorate(n1.etcd, "member", "replace", "n3").returncode == 0)


if __name__ == "__main__":
    run([the_doctor_reports_quorum_loss_and_suggests_the_recover_command, a_full_disk_and_a_full_quota_are_told_apart,
         an_expired_certificate_is_reported_even_though_tls_fails, a_rolled_back_member_is_live_but_not_ready_until_it_rejoins,
         an_even_network_split_is_not_reported_as_lost_members, backup_time_survives_a_restart_and_auth_hides_addresses_in_health_reports,
         a_huge_recovery_report_does_not_make_members_look_silent, a_founder_that_never_started_can_be_replaced_as_advised,
         the_doctor_does_not_call_a_cluster_healthy_if_it_may_not_check_the_spaces],
        slow=[the_doctor_reports_clock_skew_and_a_slow_or_hung_disk, frozen_members_are_reported_down_and_their_return_is_logged])
