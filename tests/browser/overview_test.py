#!/usr/bin/env python3
"""Tests the console's overview in Chromium, on the admin port's status page. Exits with 77 (skipped) without Chromium.

Usage: overview_test.py [case...]
"""
import re
import urllib.request

from console_page import ConsolePage, require_chromium
from harness.cluster import Cluster, run, wait_for
from harness.spaces import SpacesCluster


def plot_label(page, title):
    return page.run(f"Array.from(document.querySelectorAll('svg')).find(plot => plot.previousSibling.textContent.startsWith('{title}'))"
                    "?.ariaLabel ?? ''")


def check_verdict_and_members(page, cluster, shown):
    def all_are_described():
        leader = cluster.leader()
        wanted = [[m.name, "leader" if m is leader else "follower", "none", "this one" if m is shown else "just now round trip N ms", True,
                   "0 % of 2.0 GiB"] for m in cluster.members]
        rows = [[*row[:3], re.sub(r"[0-9.]+", "N", " ".join(row[3].split())), " free" in row[4], row[5]] for row in page.rows("Members")]
        return rows == wanted and f": {leader.name} leads, 3 of 3 members are up" in page.text("#state")
    wait_for("role, lag, contact, disk and quota of all", all_are_described)
    titles = page.run("Array.from(document.querySelectorAll('h2'), title => title.textContent)")
    assert titles[0].startswith(("Well: ", "Warning: ", "Critical: ")), titles  # This machine's disk may be slow.
    name = shown.name
    assert titles[1:7] == ["Members", f"Requests per second on {name} writes reads", f"Watches on {name}", f"Write latency on {name}, ms p50 p99",
                           f"Read latency on {name}, ms p50 p99", f"This member, {name}"], titles
    assert f"only the clients of {name}" in page.text("#plot-scope")
    links = page.run("Array.from(document.querySelectorAll('#plot-scope a'), link => link.href)")
    assert sorted(links) == sorted(f"http://{member.etcd}/console/" for member in cluster.members if member is not shown), links


def check_keyboard_and_screen_reader(page):
    assert [page.press("Tab") for _ in range(9)] == ["Overview", "Data", "Services", "Locks and transactions", "Clients", "Spaces",
                                                     "Space", "Log in",
                                                     "Pause updates"]
    assert [page.press("Enter") for _ in range(2)] == ["Resume updates", "Pause updates"]
    spoken = page.check_view("overview")
    assert {("table", "Members"), ("columnheader", "last contact"), ("rowheader", "n2")} <= set(spoken)
    assert sum(role in ("image", "img") and "at most" in name for role, name in spoken) == 4, "each plot states its figures"
    page.run("window.announced = document.querySelector('[role=status] #state').firstChild")
    before = plot_label(page, "Watches")
    wait_for("an update", lambda: plot_label(page, "Watches") != before)
    assert page.run("announced.isConnected"), "an update keeps the verdict's node, so the same verdict is not announced again"


def the_overview_shows_members_traffic_and_failures():
    with SpacesCluster(3) as cluster:
        leader = cluster.leader()
        cluster.create("idle")
        cluster.quorate("bench", "put", "--conns", "2", "--seconds", "2", "--keys", "150", at=leader)
        with ConsolePage(f"http://{leader.admin}/") as page:
            check_verdict_and_members(page, cluster, leader)
            assert not plot_label(page, "Requests").startswith("writes: last 0, at most 0;")
            lines = page.run("Array.from(document.querySelector('svg').querySelectorAll('path'), line => line.getAttribute('d').split('L').length)")
            assert len(lines) == 2 and lines[0] >= 3, lines
            with urllib.request.urlopen(f"http://{leader.etcd}/v3/watch", b'{"create_request": {"key": "YQ=="}}'):
                wait_for("the watch in its plot", lambda: plot_label(page, "Watches").startswith("watches: last 1,"))
            keys = cluster.call("kv/range", {"key": "AA==", "range_end": "AA==", "count_only": True})["count"]
            page.shows(f"keys\n{keys}\n", ".tiles")
            cluster.put(None, "quorate/dtx/recovering", "by=n2\ndatabase=orders prepared=3 oldest=1000 for-people=2 missing=4 why=<b>down</b>\n")
            wait_for("what recovery reports", lambda: page.rows("Databases") == [["orders", "3", "2", "4", "<b>down</b>"]])
            page.shows("the oldest in doubt")
            page.shows("quorate dtx ls", "#findings")
            check_keyboard_and_screen_reader(page)

            page.fill(space="idle")
            page.press("Enter")
            page.shows("The space idle")
            assert plot_label(page, "Requests").startswith("writes: last 0, at most 0;")
            assert page.errors == [], page.errors
            page.open("#/overview")

            dead, third = (member for member in cluster.members if member is not leader)
            dead.kill()
            wait_for("the dead member", lambda: [dead.name, "not reached"] in [row[:2] for row in page.rows("Members")])
            wait_for("a warning", lambda: page.text("#state").startswith("Warning: ") and f"member replace {dead.name}" in page.text("#findings"))
            third.kill()
            page.shows(f"quorate recover --data-dir {leader.data_dir}", "#findings")
            assert page.text("#state").startswith("Critical: nobody leads, 1 of 3"), page.text("#state")
            page.set_dark(True)
            page.check_view("no-quorum")
            leader.kill()
            page.shows("does not answer", "#state")
            assert page.run("document.querySelectorAll('#outage a').length") == 2
            assert len(page.rows("Members")) == 3, "the last report stays on the page"


def without_the_gateway_the_overview_works_and_the_other_views_explain():
    with Cluster(1, flags=("--enable-grpc-gateway=false",)) as cluster, ConsolePage(f"http://{cluster.members[0].admin}/") as page:
        wait_for("the access check", lambda: page.run("document.querySelectorAll('details').length"))
        page.run("document.querySelectorAll('summary').forEach(note => note.click())")
        page.shows("anyone can read health and metrics only", "#findings")
        assert len(page.rows("Members")) == 1 and not page.run("document.getElementById('login').checkVisibility()")
        page.activate("Data")
        page.shows("This port serves no data")


if __name__ == "__main__":
    require_chromium()
    run([the_overview_shows_members_traffic_and_failures, without_the_gateway_the_overview_works_and_the_other_views_explain])
