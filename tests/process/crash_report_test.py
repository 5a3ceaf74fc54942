#!/usr/bin/env python3
"""Tests what a server logs when it crashes."""
import json
import re
import signal
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from harness.crashes import CRASH_SIGNALS, expect_exit
from harness.failing_calls import Faults

LAST_LINE = "to report this crash"


def crash(member, how=signal.SIGSEGV):
    expect_exit(member.process, -how)
    member.kill(how)
    assert member.process.returncode == -how


def whole_report(log):
    wait_for("the end of the report", lambda: LAST_LINE in log.read_text())
    return log.read_text()


def each_fatal_signal_logs_the_version_and_a_stack_trace():
    version = re.search(r"quorate version: (\S+)", subprocess.check_output([QUORATE, "version"], text=True, timeout=PATIENCE_SECONDS))[1]
    for how in CRASH_SIGNALS:
        with Cluster(1) as cluster:
            crash(cluster.members[0], how)
            report = whole_report(cluster.members[0].log)
            assert len(re.findall(rf"quorate {version}.* crashed: {how.name}", report)) == 1
            assert re.search(r"at \+0x\w+ quorate::", report)


def a_json_log_file_gets_the_report_as_json():
    with Cluster(1, start=False) as cluster:
        log = cluster.directory / "server.log"
        member = cluster.members[0].start("--log-outputs", str(log), "--logger", "zap")
        cluster.wait_healthy()
        crash(member)

        report = [line["msg"] for line in map(json.loads, whole_report(log).splitlines()) if line["level"] == "panic"]
        assert "crashed: SIGSEGV" in report[0]
        assert '"level":"fatal"' not in log.read_text(), "the start script of Bitnami's image would delete the data"
        assert "crashed: SIGSEGV" in whole_report(member.log)


def a_hanging_log_keeps_neither_the_process_nor_its_port_nor_its_directory():
    faults = Faults()
    with Cluster(1, start=False) as cluster:
        member, = cluster.members
        faults.start(member)
        cluster.wait_healthy()
        faults.block("write", member.log)
        try:
            crash(member)
            wait_for("the reporter to hang", faults.hits)

            member.start()
            cluster.wait_healthy()
            assert "crashed" not in member.log_text()
        finally:
            faults.heal()


if __name__ == "__main__":
    run([each_fatal_signal_logs_the_version_and_a_stack_trace, a_json_log_file_gets_the_report_as_json,
         a_hanging_log_keeps_neither_the_process_nor_its_port_nor_its_directory])
