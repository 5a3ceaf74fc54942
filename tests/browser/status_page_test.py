#!/usr/bin/env python3
"""A member's status page, in a real browser: what it says of the cluster, its plots, and its keyspace browser.

    tests/browser/status_page_test.py [--screenshots FOLDER]

Exits 77 (ctest: skipped) without a chromium.
"""
import json
import pathlib
import shutil
import subprocess
import sys
import urllib.request

from chromium import Page
from harness.cluster import QUORATE, Cluster, run, wait_for

SHOTS = pathlib.Path(sys.argv.pop(2)) if sys.argv[1:2] == ["--screenshots"] else None
sys.argv[1:] = [argument for argument in sys.argv[1:] if argument != "--screenshots"]


def shown(page, element):
    return page.run(f"document.getElementById('{element}').innerText")


def cells(page, element):
    return page.run(f"Array.from(document.getElementById('{element}').rows, row => Array.from(row.cells, cell => cell.textContent))")


def shot(page, name):
    if SHOTS:
        SHOTS.mkdir(parents=True, exist_ok=True)
        page.screenshot(SHOTS / f"{name}.png")


def gateway(member, path, **request):
    asked = urllib.request.Request(f"http://{member.etcd}{path}", json.dumps(request).encode(), {"Content-Type": "application/json"})
    with urllib.request.urlopen(asked) as answer:
        return json.load(answer)


def put(cluster, *arguments):
    subprocess.run([QUORATE, "kv", "put", "--endpoints", cluster.endpoints, *arguments], check=True, stdout=subprocess.DEVNULL)


def it_opens_with_the_verdict_and_the_members(page, cluster, asked):
    def all_are_told_of():
        leader = cluster.leader()
        wanted = [[m.name, "leader" if m is leader else "follower", "none", "this one" if m is asked else "just now", True, "0 % of 2.0 GiB"]
                  for m in cluster.members]
        rows = [[*row[:4], " free" in row[4], row[5]] for row in cells(page, "members")]
        return rows == wanted and f": {leader.name} leads, 3 of 3 members are up" in shown(page, "state")
    wait_for("role, lag, contact, disk and quota of all", all_are_told_of)
    titles = page.run("Array.from(document.querySelectorAll('h2'), title => title.textContent)")
    assert titles[0].startswith(("Well: ", "Warning: ", "Critical: ")), titles  # this machine's disk may be slow
    assert titles[1:6] == ["Members", "Requests per second writes linearizable reads", "Watches", "Write latency, ms p50 p99",
                           "Read latency, ms p50 p99"], titles


def it_counts_watches_and_keys_that_exist(page, member):
    gateway(member, "/v3/kv/deleterange", key="/wA=")
    there = gateway(member, "/v3/kv/range", key="AA==", range_end="AA==", count_only=True)["count"]
    with urllib.request.urlopen(f"http://{member.etcd}/v3/watch", b'{"create_request": {"key": "YQ=="}}'):
        wait_for("the watch in its plot", lambda: page.run("document.getElementById('watches').ariaLabel").startswith("watches: last 1,"))
    assert f"keys\n{there}\n" in shown(page, "tiles"), shown(page, "tiles")


def it_lists_spaces(page, cluster):
    assert not page.run("document.getElementById('fleet').checkVisibility()")
    gateway(cluster.members[0], "/v3/spaces/create", name="billing", protocol="paxos", quota_bytes=1 << 20)
    (row,) = wait_for("a space that serves", lambda: [row for row in cells(page, "spaces") if row[:2] == ["billing", "serving"]])
    names = [member.name for member in cluster.members]
    assert row[3].endswith(" of 1.0 MiB") and row[4] in names and row[6] == "paxos", row
    assert sorted(copy.split()[0] for copy in row[5].split(", ")) == names, row


def press(page, key, code, text=""):
    for kind in ("keyDown", "keyUp"):
        page.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code, text=text)
    return page.run("document.activeElement.ariaLabel || document.activeElement.textContent")


def read_aloud(page):
    """(role, name) of what a screen reader is given."""
    nodes = page.call("Accessibility.getFullAXTree")["nodes"]
    return [(node["role"]["value"], node.get("name", {}).get("value", "")) for node in nodes if not node["ignored"]]


def it_works_without_mouse_and_screen(page):
    assert press(page, "Tab", 9) == "Pause updates"
    assert [press(page, "Enter", 13, "\r") for _ in range(2)] == ["Resume updates", "Pause updates"]
    assert press(page, "Tab", 9) == "prefix"
    page.call("Input.insertText", text="leased/")
    press(page, "Enter", 13, "\r")
    wait_for("the keys that were typed for", lambda: [row[0] for row in cells(page, "keys")] == ["leased/key"])
    assert [press(page, "Tab", 9) for _ in range(4)] == ["Show", "user", "password", "Log in"]
    page.run("document.activeElement.blur(); scrollTo(0, 0)")
    spoken = read_aloud(page)
    assert all(name for role, name in spoken if role in ("button", "textbox", "table", "heading")), spoken
    assert sum(role in ("image", "img") and "at most" in name for role, name in spoken) == 4, "each plot says its figures"
    assert page.run("document.getElementById('state').closest('[role=status]') !== null"), "a new verdict is announced"
    assert page.run("{ const state = document.getElementById('state'); verdict(status.health); const said = state.firstChild;"
                    "verdict(status.health); said === state.firstChild }"), "and the same is not"


def it_fits_a_telephone(page, name):
    page.call("Emulation.setDeviceMetricsOverride", width=360, height=2000, deviceScaleFactor=1, mobile=True)
    page.settle()
    assert page.run("document.documentElement.scrollWidth") <= 360, "it scrolls sideways"
    assert {("table", "Members"), ("columnheader", "last contact"), ("rowheader", "n2")} <= set(read_aloud(page))
    shot(page, name)
    page.call("Emulation.setDeviceMetricsOverride", width=1250, height=1500, deviceScaleFactor=1, mobile=False)


def the_page_tells_of_members_traffic_keys_and_leases():
    with Cluster(3) as cluster:
        leader = cluster.leader()
        for i in range(3):
            put(cluster, f"fruit/{i}", f"<b>value {i}</b>")
        gateway(leader, "/v3/kv/put", key="/wA=", value="AAH/")  # no text
        lease = gateway(leader, "/v3/lease/grant", TTL=3000)["ID"]
        gateway(leader, "/v3/kv/put", key="bGVhc2VkL2tleQ==", value="dg==", lease=lease)
        gateway(leader, "/v3/locks/guard", name="<i>deploy</i>", prefix="Zy8=")
        streams = [urllib.request.urlopen(f"http://{leader.etcd}/v3/locks/hold",
                                          json.dumps({"name": "<i>deploy</i>", "owner": owner, "session": lease}).encode())
                   for owner in ("first", "second", "third")]
        gateway(leader, "/v3/locks/break", name="<i>deploy</i>", who="ann", why="it <b>hangs</b>")
        subprocess.run([QUORATE, "bench", "put", "--endpoints", leader.etcd, "--conns", "2", "--seconds", "2", "--keys", "150"], check=True,
                       stdout=subprocess.DEVNULL)
        page = Page(f"http://{leader.admin}/", width=1250, height=1500)
        wait_for("the page to have heard of its member", lambda: shown(page, "name") == leader.name)
        wait_for("all members to be shown", lambda: len(cells(page, "members")) == 3)
        it_opens_with_the_verdict_and_the_members(page, cluster, leader)
        most = page.run("Math.max(...status.seconds.writes)")
        assert most > 10, "the load does not show"
        lines = page.run("Array.from(document.querySelectorAll('#rate path'), line => line.getAttribute('d').split('L').length)")
        assert len(lines) == 2 and lines[0] >= 3, lines
        # The keyspace, page by page; bytes that are no text in hexadecimal, markup as it is.
        wait_for("the first keys", lambda: len(cells(page, "keys")) == 100)
        assert shown(page, "found") == "155 keys", shown(page, "found")
        page.run("document.getElementById('more').click()")
        wait_for("the rest of the keys", lambda: len(cells(page, "keys")) == 155)
        assert not page.run("document.getElementById('more').checkVisibility()")
        assert ["0xff00", "0x0001ff"] in [row[:2] for row in cells(page, "keys")]
        page.run("document.getElementById('browse').elements.prefix.value = 'fruit/'; document.querySelector('#browse button').click()")
        wait_for("the keys of the prefix", lambda: [row[0] for row in cells(page, "keys")] == ["fruit/0", "fruit/1", "fruit/2"])
        assert cells(page, "keys")[1][1] == "<b>value 1</b>"
        wait_for("the lease", lambda: cells(page, "leases"))
        assert cells(page, "leases")[0][0] == f"{int(lease):x}" and cells(page, "leases")[0][3] == "leased/key", cells(page, "leases")
        holder, waiter = wait_for("the lock", lambda: cells(page, "locks"))
        assert holder[:4] == ["<i>deploy</i>", "holds", "exclusive", "second"] and holder[7] == "g/", holder
        assert waiter[1:4] == ["waits, no. 1", "exclusive", "third"], waiter
        assert cells(page, "incident-list")[0][3:] == ["ann", "it <b>hangs</b>"]
        put(cluster, "quorate/dtx/recovering", "by=n2\ndatabase=orders prepared=3 oldest=1000 for-people=2 missing=4 why=<b>down</b>\n")
        wait_for("what recovery reports", lambda: cells(page, "databases") == [["orders", "3", "2", "4", "<b>down</b>"]])
        assert "the oldest in doubt" in shown(page, "dtx-state")
        wait_for("the verdict to know of it", lambda: "quorate dtx ls" in shown(page, "findings"))
        it_counts_watches_and_keys_that_exist(page, leader)
        it_works_without_mouse_and_screen(page)
        it_lists_spaces(page, cluster)
        shot(page, "status")
        it_fits_a_telephone(page, "telephone")
        for stream in streams:
            stream.close()
        assert page.errors == [], page.errors
        # A member that dies is told apart, on another's page.
        dead, third = (member for member in cluster.members if member is not leader)
        dead.kill()
        wait_for("the dead member", lambda: {row[0]: row[1] for row in cells(page, "members")}[dead.name] == "not reached")
        wait_for("a warning", lambda: shown(page, "state").startswith("Warning: ") and f"member replace {dead.name}" in shown(page, "findings"))
        third.kill()
        wait_for("the way out", lambda: f"quorate recover --data-dir {leader.data_dir}" in shown(page, "findings"))
        assert shown(page, "state").startswith("Critical: nobody leads, 1 of 3"), shown(page, "state")
        page.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
        shot(page, "no-quorum")
        it_fits_a_telephone(page, "no-quorum-telephone")
        leader.kill()
        wait_for("the page to say that nobody answers", lambda: "does not answer" in shown(page, "state"))
        page.close()


def the_page_explains_a_port_that_serves_no_data():
    with Cluster(1, flags=("--enable-grpc-gateway=false",)) as cluster:
        page = Page(f"http://{cluster.members[0].admin}/")
        wait_for("the access check", lambda: "anyone can read health and metrics only" in shown(page, "findings"))
        visible = [page.run(f"document.getElementById('{part}').checkVisibility()") for part in ("members", "no-data", "browse", "login")]
        assert visible == [True, True, False, False], visible
        page.close()


if __name__ == "__main__":
    if shutil.which("chromium") is None:
        print("skipped: there is no chromium (tools/install-packages browser)")
        sys.exit(77)
    run([the_page_tells_of_members_traffic_keys_and_leases, the_page_explains_a_port_that_serves_no_data])
