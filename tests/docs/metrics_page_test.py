#!/usr/bin/env python3
"""Checks that the tables of docs/reference/metrics.md match the server. With QUORATE_WRITE_DOCS=1, rewrites them instead.

The tables come from the /metrics of a cluster that has every feature enabled. The sources are searched for further names, so that a series
that appears only in rare conditions cannot be forgotten.
"""
import dataclasses
import os
import re
import urllib.request

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, run, wait_for
from harness.spaces import SpacesCluster

PAGE = ROOT / "docs/reference/metrics.md"
MARKER = "<!-- tests/docs/metrics_page_test.py generates the rest of this page. Run it with QUORATE_WRITE_DOCS=1. -->\n"
# A series belongs to the first section whose pattern matches the start of its name.
SECTIONS = [
    ("Requests", "quorate_request|quorate_client_", "These series cover every space and protocol."),
    ("Spaces", "quorate_space", "The series with the label `space` describe this node's replicas. They do not include `default`."),
    ("Transactions", "quorate_transactions", "The series with the label `database` exist while recovery runs. `quorate dtx serve` exports "
     "those that concern databases too."),
    ("Consul and DNS", "quorate_consul|quorate_dns", "These series describe `default`, and exist if the member has a Consul or DNS port."),
    ("Storage", "quorate_(key|log|memory|disk|compact|cold|blocking|revision|auto_compaction|backup|snapshot)",
     "The log and the disk are shared by all spaces. Keys and revisions are those of `default`."),
    ("The member", "quorate_|process_|os_", "Leadership, indexes, users, leases and locks are those of `default`."),
    ("etcd's names", "etcd_|grpc_", "On the node's own ports, `grpc_server_*`, the disk and the network cover all spaces. The others describe "
     "`default`. Some [differ from etcd's](etcd.md#health-and-metrics)."),
    ("ZooKeeper's names", "", "These series describe `default`, and exist if the member has a ZooKeeper port. Those about followers and the "
     "leader exist only on the leader."),
]


@dataclasses.dataclass
class Family:
    kind: str
    meaning: str
    labels: set[str] | None = None  # None until a sample was seen.


def scrape(address):
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=PATIENCE_SECONDS) as answer:
        text = answer.read().decode()
    families = {}
    for name, meaning, kind, samples in re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)\n((?:[^#].*\n)*)", text, re.MULTILINE):
        assert name not in families, f"{name} appears twice"
        families[name] = Family(kind, meaning, set(re.findall(r'(\w+)="', samples)) - {"le"} if samples else None)
    return families


def scrape_everything():
    """Returns the families of the nodes' own ports, and the names on the port of a space."""
    with SpacesCluster(3, start=False, flags=("--reactors", "1")) as cluster:
        zookeeper, consul, dns, bound = free_ports(4)
        for node in cluster.members[1:]:
            node.start("--listen-zookeeper", f"{node.host}:{zookeeper}", "--listen-consul", f"{node.host}:{consul}",
                       "--listen-dns", f"{node.host}:{dns}")
        cluster.start_with_certificate(cluster.members[0], *Ca(cluster.directory / "tls", "ca").issue("n1"),
                                       "--listen-zookeeper", f"{cluster.members[0].host}:{zookeeper}")
        cluster.wait_healthy()
        cluster.create("tenant", "--listen", f":{bound}")
        cluster.put("tenant", "key", "value")
        cluster.put(None, "quorate/dtx/recovering", "by=n1\ndatabase=orders prepared=0 oldest=0 for-people=0\n")

        def complete():
            families = {name: family for node in cluster.members for name, family in scrape(node.admin).items() if family.labels is not None}
            late = {"learners", "quorate_transactions_prepared", "quorate_certificate_remaining_seconds", "quorate_disk_free_bytes"}
            return late | set(scrape(cluster.members[1].admin)) <= set(families) and families

        def of_the_space():
            names = set(scrape(f"{cluster.members[1].host}:{bound}"))
            return "etcd_mvcc_put_total" in names and names
        return wait_for("a sample of every series", complete), wait_for("the series of the space's replica", of_the_space)


def add_rare_series(families):
    """Adds the series that the sources define but the cluster did not export. They must have no labels."""
    sources = "".join(file.read_text() for folder in ("monitor", "server", "sql") for file in (ROOT / "src" / folder).rglob("*.cc")
                      if not file.name.endswith("_test.cc"))
    for name in set(re.findall(r'[({]\s*"((?:quorate|etcd|grpc|process|os)_[a-z_]+)",', sources)) - set(families):
        found = re.search(rf'(Gauge|Counter)\(\s*"{name}",\s*"([^"]*)",', sources)
        assert found, f"extend scrape_everything, so that the cluster exports {name}"
        families[name] = Family(found[1].lower(), found[2], set())


def render(families, on_space_port):
    lines, rest = [], sorted(families)
    for title, pattern, introduction in SECTIONS:
        names = [name for name in rest if re.match(pattern, name)]
        rest = [name for name in rest if name not in names]
        lines += ["", f"## {title}", "", introduction, ""]
        if title.endswith("'s names"):
            lines += ["The `# HELP` lines of `/metrics` describe them:", "",
                      ",\n".join(f"`{name}`{'†' * (name in on_space_port)}" for name in names) + "."]
            continue
        lines += ["| Series and labels | Type | Meaning |", "|---|---|---|"]
        for name in names:
            family = families[name]
            labels = "{" + ",".join(sorted(family.labels)) + "}" if family.labels else ""
            meaning = family.meaning[0].upper() + family.meaning[1:].rstrip(".")
            lines.append(f"| `{name}{labels}`{' †' * (name in on_space_port)} | {family.kind} | {meaning} |")
    return "\n".join(lines) + "\n"


def the_metrics_reference_matches_the_server():
    families, on_space_port = scrape_everything()
    assert on_space_port <= set(families), on_space_port - set(families)
    add_rare_series(families)
    page = PAGE.read_text()
    wanted = page[:page.index(MARKER) + len(MARKER)] + render(families, on_space_port)
    if os.environ.get("QUORATE_WRITE_DOCS"):
        PAGE.write_text(wanted)
    else:
        assert page == wanted, f"run this test with QUORATE_WRITE_DOCS=1; these lines differ: {set(page.splitlines()) ^ set(wanted.splitlines())}"
    for label in set().union(*(family.labels for family in families.values())):
        assert f"`{label}`" in page[:page.index(MARKER)], f"the page does not explain the label {label}"


run([the_metrics_reference_matches_the_server])
