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

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "process"))
from chromium import Page
from cluster import QUORATE, Cluster, run, wait_for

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
        assert f"led by {leader.name}" == shown(page, "state"), shown(page, "state")
        rows = {row[0]: row for row in cells(page, "members")}
        assert rows[leader.name][2:4] == ["leader", "this one"], rows
        assert all(row[2:4] == ["voter", "yes"] for name, row in rows.items() if name != leader.name), rows
        most = page.run("Math.max(...status.seconds.writes)")
        assert most > 10, "the load does not show"
        lines = page.run("Array.from(document.querySelectorAll('#rate polyline'), line => line.getAttribute('points').split(' ').length)")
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
        shot(page, "status")
        for stream in streams:
            stream.close()
        assert page.errors == [], page.errors
        # A member that dies is told apart, on another's page.
        dead = next(member for member in cluster.members if member is not leader)
        dead.kill()
        wait_for("the dead member", lambda: {row[0]: row[3] for row in cells(page, "members")}[dead.name] == "no")
        leader.kill()
        wait_for("the page to say that nobody answers", lambda: "does not answer" in shown(page, "state"))
        page.close()


if __name__ == "__main__":
    if shutil.which("chromium") is None:
        print("skipped: there is no chromium (tools/install-packages browser)")
        sys.exit(77)
    run([the_page_tells_of_members_traffic_keys_and_leases])
