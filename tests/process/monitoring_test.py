#!/usr/bin/env python3
"""Tests deploy/monitoring against real members. promtool checks the alert rules, and a real Prometheus runs the dashboard's queries.

Alerts take minutes to fire, so the tests simulate time. They scrape the members after each event, repeat that scrape for a chosen number of
minutes, and let promtool evaluate the unchanged rules over the resulting series. Exits with status 77 (skipped) without promtool.
"""
import json
import math
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, free_ports, run, wait_for

PROGRAMS = ROOT / "build/monitoring/usr/bin"
SHIPPED = ROOT / "deploy/monitoring"
RULES = (SHIPPED / "rules.yml").read_text()
SEVERITIES = dict(re.findall(r"alert: Quorate(\w+).*?severity: (\w+)", RULES, re.DOTALL))
# These values replace the real ones, because the test machine's disk may really be slow or nearly full.
GOOD_DISK = {"etcd_disk_wal_fsync_duration_seconds_sum": "0", "quorate_disk_sync_waiting_seconds": "0", "quorate_disk_free_bytes": "1e11"}
STEADY = ("--election-timeout", "1s")


def call(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr


def quorate(cluster, *arguments):
    def done():
        tried = subprocess.run([QUORATE, *arguments, "--endpoints", cluster.endpoints], capture_output=True, text=True)
        return tried.returncode == 0 or "has been compacted" in tried.stderr  # An earlier try may have succeeded and lost its reply.
    wait_for(arguments[0], done)


def scrape(member):
    """Returns {series: value} for the metrics that the rules use."""
    target = f'job="quorate",instance="{member.name}"'
    if member.process.poll() is not None:
        return {f"up{{{target}}}": "0"}
    with urllib.request.urlopen(f"http://{member.admin}/metrics", timeout=PATIENCE_SECONDS) as answer:
        samples = re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", answer.read().decode() + "up 1", re.MULTILINE)
    return {f"{name}{{{target}{labels and ','}{labels}}}": GOOD_DISK.get(name, value) for name, labels, value in samples if name + "{" in RULES}


class Timeline:
    def __init__(self):
        self.minutes, self.checks = [], []

    def advance(self, minutes, members):
        """Records `minutes` identical scrapes, taken once the running members reach exactly each other and have a leader if possible."""
        up = sum(member.process.poll() is None for member in members)
        wanted = {"quorate_voters_reached": up, "quorate_has_leader": up > 1, "quorate_lag_seconds": 0}

        def settled():
            seen = {series: value for member in members for series, value in scrape(member).items()}
            return all(float(seen[series]) == wanted[name] for name in wanted for series in seen if series.startswith(name + "{")) and [seen]
        self.minutes += wait_for(wanted, settled) * minutes

    def expect(self, *alerts, ever=False):
        """Expects exactly these alerts to fire at the current minute. With `ever`, expects exactly these to have fired so far."""
        firing = 'count_over_time(ALERTS{alertstate="firing"}[1d])' if ever else 'ALERTS{alertstate="firing"}'
        self.checks.append({"expr": f"group by (alertname) ({firing})", "eval_time": f"{len(self.minutes) - 1}m",
                            "exp_samples": [{"labels": f'{{alertname="Quorate{alert}"}}', "value": 1} for alert in alerts]})

    def check(self):
        series = [{"series": name, "values": " ".join(minute.get(name, "stale") for minute in self.minutes)} for name in set().union(*self.minutes)]
        with tempfile.NamedTemporaryFile("w") as file:
            json.dump({"rule_files": [str(SHIPPED / "rules.yml")], "evaluation_interval": "1m",
                       "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": self.checks}]}, file)
            file.flush()
            call(PROGRAMS / "promtool", "test", "rules", file.name)


def the_shipped_rules_and_dashboard_match_their_generator():
    with tempfile.TemporaryDirectory() as folder:
        call(SHIPPED / "generate", "--to", folder)
        for name in ("rules.yml", "dashboard.json"):
            assert (SHIPPED / name).read_text() == (pathlib.Path(folder) / name).read_text(), "run deploy/monitoring/generate"
    call(PROGRAMS / "promtool", "check", "config", SHIPPED / "prometheus.yml")
    assert set(re.findall(r"`Quorate([A-Z]\w+)`", (ROOT / "docs/reference/checks.md").read_text())) == set(SEVERITIES)


def routine_maintenance_fires_no_alert_but_outages_do():
    with Cluster(3, flags=STEADY) as cluster:
        timeline, members = Timeline(), cluster.members
        quorate(cluster, "put", "key", "value")
        timeline.advance(20, members)
        for member in members:
            member.kill(signal.SIGTERM)
            timeline.advance(2, members)
            member.start()
            timeline.advance(1, members)
        for command in (("compact", "2"), ("snapshot", "save", str(cluster.directory / "backup.snap"))):
            quorate(cluster, *command)
            timeline.advance(35, members)
        timeline.expect(ever=True)

        assert (SEVERITIES["MemberDown"], SEVERITIES["NoMajority"]) == ("warning", "critical")
        members[2].kill()
        for targets in (members, members[:2]):  # Service discovery may drop the dead member.
            timeline.advance(5, targets)
            timeline.expect("MemberDown")
        for left in (1, 0):
            members[left].kill()
            timeline.advance(5, members)
            timeline.expect("MemberDown", "NoMajority")
        timeline.advance(7, [])
        timeline.expect("NotScraped")
        timeline.check()


def every_other_alert_fires_for_its_cause_alone():
    """Changes one metric of a real member's scrape for each alert. A cause is (metric, value, increase per minute)."""
    causes = {"MemberCutOff": ("has_leader", 0, 0), "EvenVoters": ("voters", 4, 0), "Alarm": ("quorate_alarm", 1, 0),
              "VersionsMixed": ("versions_mixed", 1e5, 0), "BackupOld": ("backup_age", 1e5, 0), "CertificateEndsSoon": ("certificate", 1e5, 0),
              "CertificateEnded": ("certificate", -1, 0), "ConnectionsNearLimit": ("etcd_connections", 1e6, 0), "MemberBehind": ("lag_sec", 10, 0),
              "LeaderUnsteady": ("leader_changes", 1, 1), "ClocksApart": ("clock_behind", 2, 0), "ThreadAtLimit": ("reactor_busy", 0, 58),
              "NeverCompacted": ("quorate_revision", 1e5, 0), "QuotaNear": ("keyspace_bytes", 1.9e9, 0), "LittleRoom": ("disk_free", 1e8, 0),
              "DiskFull": ("disk_full", 1, 0), "SlowDisk": ("fsync", 0, 1), "DiskHangs": ("sync_waiting", 9, 0), "DiskErrors": ("failures", 0, 1),
              "TransactionInDoubt": ("in_doubt", 61, 0), "SpaceDown": ("without_majority", 1, 0), "SpaceAlarm": ("spaces_alarmed", 1, 0),
              "DriversFailing": ("drivers_failing", 1, 0), "DatabaseProblem": ("database_problems", 1, 0), "Diverged": ("quarantined", 1, 0),
              "SpaceQuotaNear": ("space_quota_used", 0.91, 0), "StandbyBehind": ("standby_staleness", 60, 0),
              "StandbyIncomplete": ("spaces_unconfirmed", 1, 0), "MemberDegraded": ("quorate_degraded", 1, 0),
              "OldSiteUnfenced": ("quorate_old_site_unfenced", 1, 0), "JournalDrops": ("journal_dropped", 0, 1),
              "MemoryLow": ("memory_used", 1e15, 0), "MemoryFull": ("memory_full", 1, 0)}
    assert {*causes, "MemberDown", "NoMajority", "NotScraped"} == set(SEVERITIES)
    with Cluster(1, start=False) as cluster:
        pem = str(cluster.directory / "both.pem")
        call("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "90", "-subj", "/CN=n1", "-keyout", pem + ".key", "-out", pem)
        member = cluster.members[0].start("--cert-file", pem, "--key-file", pem + ".key")
        wait_for("a leader", lambda: member.metric("quorate_has_leader"))
        # Simulates a keyspace with some history.
        healthy = {series: "1000" if "keyspace_bytes" in series else value for series, value in scrape(member).items()}
    timeline = Timeline()
    for alert, (metric, value, rise) in causes.items():
        for minute in range(62 if alert in ("EvenVoters", "NeverCompacted") else 18):
            unhealthy = {series.replace('"n1"', f'"{alert}"'): str(value + rise * minute) if metric in series else was
                         for series, was in healthy.items()}
            timeline.minutes.append({**healthy, **unhealthy})
        timeline.expect(alert)
    timeline.check()


def no_panel_is_empty():
    panels = json.loads((SHIPPED / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$job", "quorate").replace("$__rate_interval", "1m") for p in panels for target in p.get("targets", [])]
    assert len(queries) > 25
    with Cluster(3) as cluster:
        settings = (SHIPPED / "prometheus.yml").read_text().replace("15s", "1s")
        settings = re.sub(r"127\.0\.0\.1:2(\d)81", lambda port: cluster.members[int(port[1]) - 3].admin, settings)
        (cluster.directory / "prometheus.yml").write_text(settings)
        shutil.copy(SHIPPED / "rules.yml", cluster.directory)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        prometheus = subprocess.Popen([PROGRAMS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                                       f"--web.listen-address={address}", "--log.level=error", "--scrape.discovery-reload-interval=100ms"],
                                      cwd=cluster.directory)

        def has_numbers(query):
            with urllib.request.urlopen(f"http://{address}/api/v1/query?query={urllib.parse.quote(query)}", timeout=PATIENCE_SECONDS) as answer:
                values = [float(series["value"][1]) for series in json.load(answer)["data"]["result"]]
            if values and all(map(math.isfinite, values)):
                return True
            quorate(cluster, "put", "key", "value")  # The latency panels need requests.
            quorate(cluster, "get", "key")
            return False
        try:
            for query in queries:
                wait_for(query, lambda: has_numbers(query))
        finally:
            prometheus.kill()
            prometheus.wait()


if __name__ == "__main__":
    if not (PROGRAMS / "promtool").exists():
        print("skipped: there is no promtool (tools/install-packages monitoring)")
        sys.exit(77)
    run([the_shipped_rules_and_dashboard_match_their_generator, routine_maintenance_fires_no_alert_but_outages_do,
         every_other_alert_fires_for_its_cause_alone, no_panel_is_empty])
