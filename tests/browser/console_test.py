#!/usr/bin/env python3
"""Tests the console's views of data, services, locks and spaces in Chromium, by keyboard. Exits with 77 (skipped) without Chromium.

Usage: console_test.py [case...]

The cases share one cluster and one browser. The space `shop` has its only replica on n2, and the browser connects to n1.
The cases of secure_console.py come last. They share a second cluster, and the same browser.
"""
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import re
import subprocess
import time
import urllib.parse
import urllib.request
from collections.abc import Callable

import secure_console
from console_page import ConsolePage, require_chromium
from harness.cluster import QUORATE, CommandFailed, free_ports, run, wait_for
from harness.degraded import http
from harness.spaces import SpacesCluster, b64
from harness.suite import named_case
from harness.zookeeper import wire as zk

MARKUP = "<img src=x onerror=console.error(1)>"
OWN_PORT, ZOOKEEPER_PORT, CONSUL_PORT = free_ports(3)
serial_numbers = itertools.count()


def consul(method, path, body=""):
    body = body if isinstance(body, str) else json.dumps(body)
    with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{CONSUL_PORT}/v1/{path}", body.encode(), method=method)) as response:
        return response.read().decode()


def zookeeper():
    return wait_for("a session", lambda: zk.Connection(f"127.0.0.1:{ZOOKEEPER_PORT}"))


def put_all(keys):
    for start in range(0, len(keys), 100):
        cluster.call("kv/txn", {"success": [{"request_put": {"key": b64(key), "value": "eA=="}} for key in keys[start:start + 100]]}, "shop")


def keys_form_a_tree_with_paging_search_and_live_updates():
    flat = [f"k{number:03}" for number in range(150)]
    put_all([f"tree/{name}" for name in flat] + [f"tree/big/{number}" for number in range(400)] + ["tree/z/needle", "quorate/dtx/x"])
    cluster.call("kv/put", {"key": "/wA=", "value": "AAH/"}, "shop")
    cluster.put("shop", MARKUP, MARKUP)
    page.open("#/data?space=shop")
    page.lists("Keys", [MARKUP, "tree/", "0xff00"])
    page.activate("Show Quorate's ledger keys")
    page.lists("Keys", [MARKUP, "quorate/", "tree/", "0xff00"])
    page.activate(MARKUP)
    page.shows(MARKUP, "#value")
    page.activate("0xff00")
    page.shows("00 01 ff", "#value")
    page.activate("tree/")
    page.lists("Keys", ["big/", *flat[:99]])
    page.activate("Next page")
    page.lists("Keys", [*flat[99:], "z/"])
    cluster.put("shop", "tree/new", "")
    page.lists("Keys", [*flat[99:], "new", "z/"])
    page.fill(search="eed")
    page.press("Enter")
    page.lists("Keys", ["z/needle"])
    assert page.run("location.hash") == "#/data?space=shop&ledger=shown&folder=tree/&search=eed"


def listings_show_counts_and_sizes_in_each_model():
    with zookeeper() as session:
        session.all_ok([zk.create("/sizes"), zk.create("/sizes/f")])
        for name, value in (("f/1", "ab"), ("f/2", "abc"), ("k", "x" * 2048)):
            cluster.put("shop", f"sizes/{name}", value)
            consul("PUT", f"kv/sizes/{name}", value)
            session.ok(zk.create(f"/sizes/{name}", value.encode()))
    for model, folder in (("zookeeper", ["2 children", "0 B"]), ("consul", ["2 keys", "5 B"]), ("", ["2 keys", ""])):
        page.open(f"#/data?space=shop&model={model}&folder=sizes/")
        wait_for(f"the sizes of {model}", lambda: page.rows("Keys") == [["f/", *folder], ["k", "", "2.0 KiB"]])
    cluster.put("shop", "sizes/k", "x")
    wait_for("the new size", lambda: ["k", "", "1 B"] in page.rows("Keys"))


def consul_listing_continues_after_a_folder_at_the_end_of_a_page():
    names = [f"k{number:02}" for number in range(99)]
    for name in (*names, "m/1", "m/2", "z"):
        consul("PUT", f"kv/paged/{name}")
    page.open("#/data?space=shop&model=consul&folder=paged/")
    page.lists("Keys", [*names, "m/"])
    page.activate("Next page")
    page.lists("Keys", ["z"])


def a_key_far_down_the_list_opens_in_sight():
    put_all([f"long/k{number:03}" for number in range(100)])
    page.open("#/data?space=shop&folder=long/")
    for width, name in ((360, "k050"), (1280, "k090")):
        page.call("Emulation.setDeviceMetricsOverride", width=width, height=860, deviceScaleFactor=1, mobile=False)
        page.activate(name)
        page.shows(name, "#entry h2")
        assert 0 <= page.run("document.getElementById('value').getBoundingClientRect().top") < 800, width
    assert page.run("scrollY") > 860, "on a wide screen, the list keeps its position"


def a_search_says_that_nothing_matches_only_if_it_has_seen_all_names():
    put_all([f"hay/{number}" for number in range(50_001)] + ["hay/needle"])
    page.open("#/data?space=shop&folder=hay/&search=needle")
    page.shows("There are more on the next page")
    assert "No name matches" not in page.text()
    page.activate("Next page")
    page.lists("Keys", ["needle"])
    cluster.call("kv/deleterange", {"key": b64("hay/"), "range_end": b64("hay0")}, "shop")
    page.activate("First page")
    page.shows("No name matches.")


def check_create_edit_and_delete(model, key, read, write):
    page.open(f"#/data?space=shop&model={model}")
    page.shows("Select a key")
    page.activate("Create")
    page.fill(key=key, value="één")
    page.activate("Create")
    page.shows("één", "#value")
    assert read() == "één"
    page.activate("Create")
    page.fill(key=key, value="a second time")
    page.activate("Create")
    page.shows("exists already", "dialog [role=alert]")
    page.discard_dialog()
    for opener, action in (("Edit", "Save"), ("Delete", "Delete")):
        page.activate(opener)
        write(f"before {action}")
        page.refresh()
        page.shows(f"before {action}", "#value")
        page.activate(action)
        page.shows("has changed", "dialog [role=alert]")
        assert read() == f"before {action}"
        page.press("Escape")
    page.activate("Edit")
    write("in between")
    page.refresh()
    page.shows("in between", "#value")
    write("before Delete")  # The value is the one in the dialog again, but the version is not.
    page.refresh()
    page.shows("before Delete", "#value")
    page.fill(value="edited")
    page.activate("Save")
    page.shows("has changed", "dialog [role=alert]")
    page.discard_dialog()
    page.activate("Edit")
    page.fill(value="edited")
    page.activate("Save")
    page.shows("edited", "#value")
    assert read() == "edited", read()


def delete_selected():
    page.activate("Delete")
    page.activate("Delete")
    page.shows("This key does not exist.")


def etcd_edits_never_overwrite_and_keep_the_lease():
    lease = cluster.call("lease/grant", {"TTL": 3000}, "shop")["ID"]
    check_create_edit_and_delete("", "app/é", lambda: cluster.get("shop", "app/é"),
                                 lambda value: cluster.call("kv/put", {"key": b64("app/é"), "value": b64(value), "lease": lease}, "shop"))
    assert cluster.call("kv/range", {"key": b64("app/é")}, "shop")["kvs"][0]["lease"] == lease
    delete_selected()
    cluster.put("shop", "lines", "a\r\nb")
    page.open("#/data?space=shop&key=lines")
    page.shows("4 B")
    page.activate("Edit")
    page.activate("Save")
    page.shows("Earlier version")
    assert cluster.get("shop", "lines") == "a\r\nb"


def open_entry(key, model=""):
    page.open(f"#/data?space=shop&model={model}&folder=none/&key={key}")
    page.shows(key, "#entry h2")


def changing_the_encoding_changes_neither_the_value_nor_the_diff():
    # The last two values cannot be edited as text, so they stay in hexadecimal.
    for value, shown in (("8080", "38 30 38 30"), ("x", "78"), ("a\r\nb", "61 0d 0a 62"), ("\0", "00")):
        key = f"encoded/{value.encode().hex()}"
        cluster.put("shop", key, value)
        open_entry(key)
        page.activate("Edit")
        for choice in ("hexadecimal", "text", "hexadecimal"):
            if page.value_of("encoding") != choice:
                page.choose("encoding", choice)
            assert "The value is unchanged." in page.text("dialog"), (value, choice)
        assert (page.value_of("encoding"), page.value_of("value")) == ("hexadecimal", shown)
        page.press("Escape")
        assert page.dialogs() == 0, "there is nothing to discard"


def a_diff_shows_its_change_without_scrolling():
    fields = {f"field{number}": number for number in range(60)}
    lines = "".join(f"line {number}\n" for number in range(60))
    changes = [(json.dumps(fields), json.dumps(fields | {"field40": "new"}), '"field40": "new"'),
               (lines, lines.replace("line 40", "line forty"), "line forty"),
               ("a" * 5000 + "old" + "z" * 5000, "a" * 5000 + "new" + "z" * 5000, "anewz"),
               ('{"a":1}', '{"a": 1}', '{"a": 1}'),
               ("\0", "00", "30 30")]
    is_in_sight = "document.querySelector('#{0} ins').getBoundingClientRect().bottom <= document.getElementById('{0}').getBoundingClientRect().bottom"
    for number, (before, after, shown) in enumerate(changes):
        cluster.put("shop", f"diffs/{number}", before)
        open_entry(f"diffs/{number}")
        page.activate("Edit")
        page.choose("encoding", "hexadecimal")
        page.fill(value=after.encode().hex())
        page.shows(shown, "#preview ins")
        assert page.run(is_in_sight.format("preview")), shown
        page.save_screenshot(f"diff-{number}")
        page.activate("Save")
        page.wait_for_dialogs(0)
        page.activate("Earlier version")
        page.shows(shown, "#diff ins")
        assert page.run(is_in_sight.format("diff")), shown


@dataclasses.dataclass
class Model:
    """Reads and writes one entry as another client would. The value None stands for a missing entry."""
    name: str
    key: str
    read: Callable
    write: Callable

    def open_dialog(self, opener):
        """Opens a dialog that would write "mine", or delete the entry. Returns the label of its button, and the value that it aims at."""
        old = f"old {next(serial_numbers)}"  # The page may still show an earlier value.
        self.write(None if opener == "Create" else old)
        open_entry(self.key, self.name)
        page.refresh()
        page.shows(*(("This key does not exist.", "#entry") if opener == "Create" else (old, "#value")))
        page.activate(opener)
        if opener == "Create":
            page.fill(key=self.key)
        if opener != "Delete":
            page.fill(value="mine")
        return {"Create": ("Create", "mine"), "Edit": ("Save", "mine"), "Delete": ("Delete", None)}[opener]


def models(name):
    def write_key(value):
        if value is None:
            cluster.call("kv/deleterange", {"key": b64(name)}, "shop")
        else:
            cluster.put("shop", name, value)

    def read_consul():
        return consul("GET", f"kv/{name}?raw") if name in json.loads(consul("GET", "kv/?keys")) else None

    def read_znode():
        return session.current(zk.get_data(path)).value[0].decode() if name in session.current(zk.get_children("/")).value else None

    def write_znode(value):
        if read_znode() is not None:
            session.ok(zk.delete(path))
        if value is not None:
            session.ok(zk.create(path, value.encode()))

    path = f"/{name}"
    consul("PUT", "kv/not-empty")
    yield Model("", name, lambda: cluster.get("shop", name), write_key)
    yield Model("consul", name, read_consul, lambda value: consul("DELETE" if value is None else "PUT", f"kv/{name}", value or ""))
    with zookeeper() as session:
        yield Model("zookeeper", path, read_znode, write_znode)


def check_pending_dialog(action):
    page.disturb_next_write("hold")
    page.activate(action)
    wait_for("the request", lambda: page.run("Boolean(network.release)"))
    assert "cannot be cancelled" in page.text("dialog [role=status]")
    page.run("document.querySelectorAll('dialog button').forEach(button => button.click())")
    for _ in range(3):
        page.press("Escape")
    assert page.dialogs() == 1
    page.save_screenshot("pending")
    page.run("network.release()")
    page.wait_for_dialogs(0)


def a_dialog_stays_open_while_its_request_is_pending():
    model = next(models("pending"))
    for opener in ("Create", "Edit", "Delete"):
        action, goal = model.open_dialog(opener)
        check_pending_dialog(action)
        assert model.read() == goal
    page.activate("Restore this value")
    check_pending_dialog("Restore")
    assert model.read().startswith("old")


def after_a_lost_response_the_console_says_what_is_stored():
    # Each row has the dialog, the fault, the dialog's message if it stays open, and the notice after it has closed.
    rows = [("Create", "lose response", None, "not confirmed, but the key has your value now"),
            ("Delete", "proxy error", None, "not confirmed, but the key is deleted now"),
            ("Edit", "send twice", None, "The key has your value already"),
            ("Edit", "lose response and reads", "the outcome is unknown", "not confirmed, but the key has your value now"),
            ("Edit", "lose request", "unchanged so far, but the request may still take effect", "")]
    for model in models("lost"):
        for opener, fault, problem, notice in rows:
            action, goal = model.open_dialog(opener)
            page.disturb_next_write(fault)
            page.activate(action)
            if problem:
                page.shows(problem, "dialog [role=alert]")
                page.run("network.readsFail = false")
                page.activate(action)
            page.wait_for_dialogs(0)
            assert notice in page.text("#notice") and model.read() == goal, (model.name, opener, fault)


def closing_a_dialog_does_not_deny_an_unconfirmed_request():
    for model in models("abandoned"):
        for opener in ("Edit", "Delete"):
            action, _ = model.open_dialog(opener)
            page.disturb_next_write("lose request")
            page.activate(action)
            page.shows("may still take effect", "dialog [role=alert]")
            page.activate("Cancel")
            if opener == "Edit":
                page.shows("may still take effect. Do you want to discard", "dialog [role=alert]")
                page.activate("Discard")
            page.wait_for_dialogs(0)
            page.shows("may still take effect", "#notice")


def a_proxys_error_page_counts_as_a_member_that_does_not_answer():
    page.open("#/data?space=shop")
    page.run("window.realFetch ??= fetch; window.fetch = async () => new Response('<html>Bad Gateway</html>', {status: 502}); true")
    try:
        page.refresh()
        page.shows("This member does not answer", "#outage")
        assert "Bad Gateway" not in page.text("body")
    finally:
        page.run("window.fetch = realFetch; true")
    page.refresh()
    wait_for("the notice to go", lambda: not page.text("#outage"))


def a_colliding_write_shows_the_other_value_and_replaces_it_only_on_request():
    for model in models("collided"):
        for opener, theirs in (("Create", [MARKUP]), ("Edit", [MARKUP, "again"]), ("Edit", [None]), ("Delete", [MARKUP])):
            action, goal = model.open_dialog(opener)
            for value in theirs:
                model.write(value)
                for _ in range(2):
                    page.activate(action)
                    page.shows("tick the box", "dialog [role=alert]")
                    assert (value or "does not exist") in page.text("#conflict") and model.read() == value, (model.name, opener)
                page.tick("overwrite")
            if theirs == [MARKUP, "again"]:
                assert page.text("#preview del") == "- again\n"
                page.save_screenshot("conflict")
            page.activate(action)
            page.wait_for_dialogs(0)
            assert model.read() == goal, (model.name, opener)


def a_dialog_asks_before_it_discards_text():
    model = next(models("unsaved"))
    for opener in ("Create", "Edit"):
        model.open_dialog(opener)
        page.activate("Cancel")
        for _ in range(3):
            page.press("Escape")
        page.shows("Your text is not saved", "dialog [role=alert]")
        assert page.dialogs() == 1 and page.value_of("value") == "mine"
        assert not page.run("dispatchEvent(new Event('beforeunload', {cancelable: true}))"), "the browser asks before it leaves the page"
        page.discard_dialog()
        assert model.read() != "mine" and page.run("dispatchEvent(new Event('beforeunload', {cancelable: true}))")


def a_deleted_key_is_found_and_restored_without_its_name():
    key = 'trash/é "x"'
    cluster.put("shop", key, "first")
    cluster.put("shop", key, "last")
    cluster.call("kv/deleterange", {"key": b64(key)}, "shop")
    lock_keys = [f"trash/cron/{lease:016x}" for lease in range(55)]
    puts = [{"request_put": {"key": b64(one)}} for one in lock_keys]
    cluster.call("kv/txn", {"success": puts}, "shop")
    for one in lock_keys:
        cluster.call("kv/deleterange", {"key": b64(one)}, "shop")
    page.open("#/data?space=shop&folder=trash/")
    page.activate("Restore a deleted key")
    page.lists("Deleted keys", [key, *reversed(lock_keys[-10:])])
    page.check_view("deleted-keys")
    page.activate(key)
    page.shows("last", "#deleted-value")
    page.activate("Restore this value")
    page.activate("Restore")
    page.shows("last", "#value")
    assert cluster.get("shop", key) == "last"


def an_edit_does_not_overwrite_a_recreated_space():
    for value in ("old", "new"):
        wait_for("the name to be free", lambda: cluster.create("brief"))
        cluster.put("brief", "k", value)
        if value == "old":
            page.open("#/data?space=brief&key=k")
            page.shows("old", "#value")
            page.activate("Edit")
            cluster.quorate("space", "delete", "brief", "--confirm", "brief")
    page.shows("new", "#value")
    page.activate("Save")
    page.shows("has changed", "dialog [role=alert]")
    page.press("Escape")
    assert cluster.get("brief", "k") == "new"
    cluster.quorate("space", "delete", "brief", "--confirm", "brief")


def consul_edits_never_overwrite_and_keep_the_flags():
    flags = 2**64 - 3
    check_create_edit_and_delete("consul", "app/a b?", lambda: consul("GET", "kv/app/a%20b%3F?raw"),
                                 lambda value: consul("PUT", f"kv/app/a%20b%3F?flags={flags}", value))
    assert json.loads(consul("GET", "kv/app/a%20b%3F"))[0]["Flags"] == flags
    page.lists("Keys", ["app/"])
    delete_selected()


def znode_edits_never_overwrite():
    with zookeeper() as session:
        check_create_edit_and_delete("zookeeper", "/app", lambda: session.current(zk.get_data("/app")).value[0].decode(),
                                     lambda value: session.ok(zk.set_data("/app", value.encode())))
        delete_selected()
        children = [f"c{number:03}" for number in range(120)]
        session.all_ok([zk.create("/many"), *(zk.create(f"/many/{name}") for name in children), zk.create("/many/c007/needle")])
    page.activate("many/")
    page.lists("Keys", [name + "/" * (name == "c007") for name in children[:100]])
    page.activate("Next page")
    page.lists("Keys", children[100:])
    page.fill(search="needle")
    page.press("Enter")
    page.lists("Keys", ["c007/needle"])


def json_is_indented_and_earlier_versions_are_compared():
    for name in ("checkout", "search", "features/dark-mode", "limits/orders"):
        cluster.put("shop", f"config/{name}", "on")
    for replicas, timeout in ((2, "5s"), (3, "5s"), (5, "2s")):
        settings = {"account": 2**63 + 1, "replicas": replicas, "regions": ["eu", "us"], "timeout": timeout}
        revision = cluster.put("shop", "config/billing", json.dumps(settings))["header"]["revision"]
    page.open("#/data?space=shop&folder=config/&key=config/billing")
    page.shows(json.dumps(settings, indent=2), "#value")
    page.activate("Earlier version")
    page.shows('-   "replicas": 3,\n', "#diff")
    assert page.text("ins") == '+   "replicas": 5,\n' and '    "regions": [\n' in page.text("#diff")
    page.check_view("data")
    page.activate("Earlier version")
    page.shows('-   "replicas": 2,\n', "#diff")
    cluster.call("kv/compaction", {"revision": revision}, "shop")
    page.shows("Earlier versions have been compacted.")


def deleted_key_shows_who_deleted_it_and_its_last_value():
    key = f"gone/{MARKUP}"
    revision = cluster.put("shop", key, MARKUP)["header"]["revision"]
    time.sleep(0.002)  # A time cannot tell two changes in one millisecond apart.
    cluster.call("kv/deleterange", {"key": b64(key), "range_end": b64("gone0")}, "shop")
    page.open(f"#/data?space=shop&key={urllib.parse.quote(key)}")
    page.shows("This key does not exist.")
    page.activate("Who changed this?")
    page.shows("Only deletions were recorded from")
    (_, _, caller, address, change), = page.rows("Changes")
    assert caller == "(anonymous)" and address.startswith("127.0.0.1:") and change.endswith(key.replace('"', r"\x22")), change
    page.activate(revision)
    page.shows(MARKUP, "#deleted-value")
    page.check_view("changes")

    deleted_at = page.rows("Changes")[0][0]
    assert f"stands for revision {revision}." in cluster.quorate("undo", key, "--space", "shop", "--to", deleted_at).stdout
    page.activate("Restore this value")
    page.shows(MARKUP, "#preview")
    page.activate("Restore")
    page.shows(MARKUP, "#value")
    assert cluster.get("shop", key) == MARKUP


def an_edit_shows_its_diff_asks_about_broken_json_and_can_be_taken_back():
    good = '{"limit": 1, "name": "a"}'
    cluster.put("shop", "edited", good)
    page.open("#/data?space=shop&key=edited")
    page.shows('"limit": 1', "#value")
    page.activate("Edit")
    page.fill(value=good.replace("1", "2"))
    page.shows('-   "limit": 1,', "#preview del")
    page.shows('+   "limit": 2,', "#preview ins")

    page.fill(value=good[:-1])
    page.activate("Save")
    page.shows("the new one is not", "dialog [role=alert]")
    assert cluster.get("shop", "edited") == good
    page.tick("consent")
    page.activate("Save")
    page.shows(good[:-1], "#value")

    page.activate("Earlier version")
    page.shows("Restore this value")
    page.activate("Restore this value")
    page.activate("Restore")
    page.shows('  "name": "a"', "#value")
    assert cluster.get("shop", "edited") == good


def consuls_ui_leads_to_services_with_their_checks():
    for number, status in enumerate(("passing", "critical")):
        consul("PUT", "catalog/register", {
            "Node": f"host{number}", "Address": f"10.0.0.{number}", "Service": {"ID": f"web{number}", "Service": "web", "Port": 80, "Tags": ["v2"]},
            "Check": {"Name": "http", "ServiceID": f"web{number}", "Status": status, "Output": f"{status}: {MARKUP}"}})
    consul("PUT", "catalog/register", {"Node": "dead", "Address": "10.0.0.9", "Service": {"Service": "db"}, "Check": {"Name": "alive"}})
    consul("PUT", "quorate/instance/api/a", {"TTL": "1h"})
    with ConsolePage(f"http://127.0.0.1:{CONSUL_PORT}/ui/") as bound:
        critical = [["db", "critical", "0 of 1", ""], ["web", "critical", "1 of 2", "v2"]]
        wait_for("the critical services first", lambda: bound.rows("Services")[:3] == [*critical, ["api", "passing", "1 of 1", ""]])
        bound.check_view("service-list")
        assert bound.run("location.port") == str(OWN_PORT) and "Spaces" not in bound.text("nav")
        bound.activate("web")
        bound.lists("Instances", ["web1", "web0"])
        assert bound.rows("Instances")[0][1:] == ["critical", "host1", "10.0.0.1:80", "v2", f"critical httpcritical: {MARKUP}"]
        bound.set_dark(True)
        bound.check_view("services")
        bound.activate("host0")
        bound.lists("Instances", ["web0"])
        bound.check_view("node")
        bound.activate("Nodes")
        wait_for("the node", lambda: ["host1", "1 not passing", "10.0.0.1"] in bound.rows("Nodes"))
        bound.check_view("node-list")
        bound.activate("Overview")
        bound.shows("The space shop")
        assert not bound.rows("Members") and bound.errors == [], bound.errors


def the_root_of_each_port_leads_a_browser_to_the_console_and_no_other_client():
    for address in (cluster.members[0].etcd, f"127.0.0.1:{OWN_PORT}", f"127.0.0.1:{CONSUL_PORT}"):
        assert "<title>Quorate" in http(f"http://{address}/", headers={"Accept": "text/html,*/*"})[1], address
        assert "<title>" not in http(f"http://{address}/")[1], address


def acquire(name, lease):
    with contextlib.suppress(CommandFailed):
        return cluster.call("locks/acquire", {"name": name, "session": lease, "wait_ms": 20_000}, "shop")


def locks_show_queues_cycles_and_sessions_and_break_with_a_reason():
    one, two = (cluster.call("lease/grant", {"TTL": 3000}, "shop")["ID"] for _ in range(2))
    acquire("a", one)
    acquire("b", two)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waits = [pool.submit(acquire, *request) for request in (("b", one), ("a", two))]
        page.open("#/locks?space=shop")
        wait_for("the cycle", lambda: page.rows("Wait cycles"))
        cluster.call("lease/revoke", {"ID": one}, "shop")
        cluster.call("lease/revoke", {"ID": two}, "shop")
    assert None in [wait.result() for wait in waits]

    lease = cluster.call("lease/grant", {"TTL": 3000}, "shop")["ID"]
    cluster.call("kv/put", {"key": b64("leased/key"), "lease": lease}, "shop")
    cluster.call("locks/guard", {"name": "<i>deploy</i>", "prefix": b64("g/")}, "shop")
    consul("PUT", "session/create", {"Name": "worker"})
    begun = cluster.call("dtx/begin", {"databases": ["orders"]})
    cluster.call("dtx/prepare", {"id": begun["id"], "parts": [{"space": "shop", "success": [{"request_put": {"key": b64("stock")}}]}]})
    with contextlib.ExitStack() as stack:
        stack.enter_context(zookeeper())
        for owner in ("first", "second", "third"):
            hold = json.dumps({"name": "<i>deploy</i>", "owner": owner, "session": lease}).encode()
            stack.enter_context(urllib.request.urlopen(f"http://127.0.0.1:{OWN_PORT}/v3/locks/hold", hold))
        wait_for("the queue", lambda: [row[4] for row in page.rows("Locks")] == ["first", "second", "third"])
        page.activate("Break")
        page.activate("Break the lock")
        assert page.run("document.querySelector('dialog [name=why]').validity.valueMissing"), "the dialog insists on a reason"
        page.fill(why="it <b>hangs</b>", who="ann")
        page.activate("Break the lock")
        wait_for("the next holder", lambda: len(page.rows("Locks")) == 2)
        holder, waiter = page.rows("Locks")
        assert holder[:5] == ["<i>deploy</i>", "g/", "holds", "exclusive", "second"] and waiter[2:5] == ["waits, no. 1", "exclusive", "third"]
        assert page.rows("Incidents")[0][3:] == ["ann", "it <b>hangs</b>"]
        page.open(f"#/locks?space=shop&lease={lease}")
        wait_for("the lease's keys", lambda: [f"{int(lease):x}", "leased/key"] in [[row[0], row[3]] for row in page.rows("Leases")])
        assert cluster.get("shop", "quorate/dtx/service") is None, "looking at a space writes nothing"
        assert page.rows("ZooKeeper sessions") and page.rows("Consul sessions")[0][1] == "worker"
        assert [[row[0], row[1], row[6]] for row in page.rows("Transactions across spaces")] == [[begun["id"], "shop", "stock"]]
        assert "held by transaction" not in page.text(), "the search for locks does not wait for the transaction's key"
        page.check_view("locks")
    page.open("#/locks")
    wait_for("the open transaction", lambda: [row[:3] for row in page.rows("Transactions with databases")] == [[begun["id"], "open", "orders"]])
    cluster.call("dtx/abort", {"id": begun["id"]})


def breaking_a_lock_reports_what_is_known():
    lease = cluster.call("lease/grant", {"TTL": 3000}, "shop")["ID"]
    for fault, notice in (("hold", ""), ("lose response", "this holder has lost the lock now"), ("lose request", "")):
        cluster.call("locks/acquire", {"name": "stuck", "session": lease, "owner": fault}, "shop")
        page.open("#/locks?space=shop&search=stuck")
        page.refresh()
        page.shows(fault, "table[aria-label=Locks]")
        page.activate("Break")
        page.fill(why="it hangs")
        if fault == "hold":
            check_pending_dialog("Break the lock")
        else:
            page.disturb_next_write(fault)
            page.activate("Break the lock")
        if fault == "lose request":
            page.shows("the outcome is unknown", "dialog [role=alert]")
            page.activate("Break the lock")
        page.wait_for_dialogs(0)
        assert notice in page.text("#notice") and "locks" not in cluster.call("locks/list", {"prefix": "stuck"}, "shop"), fault
    cluster.call("lease/revoke", {"ID": lease}, "shop")


def locks_of_consul_sessions_and_etcds_recipes_are_listed_without_an_age():
    sessions = [json.loads(consul("PUT", "session/create", settings))["ID"] for settings in ({}, {"TTL": "1h"})]
    for number, session in enumerate(sessions):
        consul("PUT", f"kv/held/{number}?acquire={session}")
    put_all([f"a-crowd/{number}" for number in range(1100)])  # The first page of keys does not reach the lock.
    with contextlib.ExitStack() as stack:
        holder = subprocess.Popen([QUORATE, "lock", f"job{MARKUP}", "--ttl", "3000", "--endpoints", f"127.0.0.1:{OWN_PORT}"], stdout=subprocess.PIPE)
        stack.enter_context(holder)
        stack.callback(holder.terminate)
        held = holder.stdout.readline().decode().strip()
        waiting = f"job{MARKUP}/1"  # It sorts before the holder's key, but is younger.
        cluster.call("lease/grant", {"ID": 1, "TTL": 3000}, "shop")
        for key in (waiting, "job-without-a-lock/2"):
            cluster.call("kv/put", {"key": b64(key), "lease": 1}, "shop")

        for search in ("job", ""):
            page.open(f"#/locks?space=shop&search={search}")
            assert [row[:3] for row in page.rows("Locks made of keys")] == [[f"job{MARKUP}", "holds", held], ["", "waits, no. 1", waiting]]
        rows = {row[0]: row[6:9] for row in page.rows("Locks")}
        assert rows["consul:held/0"] == ["", "not known", "no TTL"] and rows["consul:held/1"][:2] == ["", "not known"], rows
        assert " h " in rows["consul:held/1"][2] and "There may be more" not in page.text()
        page.check_view("other-locks")

    cluster.call("lease/revoke", {"ID": 1}, "shop")
    cluster.call("kv/deleterange", {"key": b64("a-crowd/"), "range_end": b64("a-crowd0")}, "shop")
    for session in sessions:
        consul("PUT", f"session/destroy/{session}")


def a_partitioned_lock_shows_the_owner_of_each_partition():
    def join(number):
        request = {"name": "<b>orders", "mode": "PARTITIONED", "places": 10_000, "session": lease, "owner": f"worker-{number}"}
        cluster.call("locks/acquire", request, "shop")

    def workers():
        return cluster.call("locks/list", {"name": "<b>orders", "tickets": 1000}, "shop")["locks"][0]["holders"]

    def release_stopped_partitions():
        for worker in (one for one in workers() if "stop_from" in one):
            tokens = [one["token"] for one in worker.get("partitions", []) if int(one["token"]) >= int(worker["stop_from"])]
            cluster.call("locks/release-partitions", {"name": "<b>orders", "ticket": worker["ticket"], "session": lease, "tokens": tokens}, "shop")

    def expand(text):
        ranges = re.findall(r"(\d+)(?:-(\d+))?", re.sub(r"and [\d,]+ more", "", text))
        return [number for first, last in ranges for number in range(int(first), int(last or first) + 1)]

    lease = cluster.call("lease/grant", {"TTL": 3000}, "shop")["ID"]
    for number in range(99):
        join(number)
    release_stopped_partitions()
    join(99)  # It gets nothing, because the others do not release what they are asked to stop.
    page.open("#/locks?space=shop")
    page.activate("Workers: 100")
    page.shows("Partitions: 10,000. Workers: 100. Smallest share: 0. Largest share: 102. Being stopped: 100.")
    for worker, row in zip(workers(), page.rows("Workers"), strict=True):
        tokens = {one.get("number", 0): int(one["token"]) for one in worker.get("partitions", [])}
        stopping = [number for number in sorted(tokens) if tokens[number] >= int(worker.get("stop_from", 2**63))]
        assert (row[0], expand(row[2]), expand(row[3])) == (worker["owner"], sorted(tokens), stopping), row
    page.check_view("partitions")

    owner, token = next((worker["owner"], one["token"]) for worker in workers() for one in worker.get("partitions", []) if "number" not in one)
    page.fill(partition="0")
    page.activate("Find its owner")
    page.shows(f"Partition 0 has the token {token}.")
    page.lists("Workers", [owner])
    page.activate("Break")
    page.fill(why="it hangs")
    page.activate("Break the lock")
    wait_for("the next owner", lambda: [row[0] for row in page.rows("Workers")] not in ([], [owner]))
    cluster.call("lease/revoke", {"ID": lease}, "shop")
    page.shows("This lock has no workers now.")


def spaces_show_replicas_zones_quotas_and_moves():
    cluster.call("spaces/set-policy", {"node": "n2", "zone": "west"})
    cluster.create("billing", "--protocol", "paxos", "--quota", "1MiB", "--on", "n2")
    page.activate("Spaces")
    page.lists("Spaces", ["default", "billing", "shop"])
    row = page.rows("Spaces")[1]
    assert row[1] == "serving" and row[3].endswith(" of 1.0 MiB") and row[4:] == ["n2", "n2 (west)", "paxos"], row
    assert page.rows("Nodes")[1][:4] == ["n2", "west", "regular", "up"]
    page.check_view("spaces")
    # A restored space can move only as a snapshot, which takes many minutes at this cluster's snapshot rate.
    cluster.put("billing", "large", "x" * 900_000)
    cluster.quorate("space", "save", "billing", cluster.directory / "billing.snap")
    cluster.quorate("space", "restore", "slow", cluster.directory / "billing.snap", "--on", "n2", at=cluster.members[1])
    cluster.call("spaces/update", {"name": "slow", "nodes": "n1"})
    wait_for("the move", lambda: page.rows("Moves") == [["slow", "n2", "n1"]])


def clients_show_the_prefixes_in_use_as_text():
    prefix = f"/{MARKUP}/"
    page.open("#/clients?space=shop&storage=1")

    def shown():
        cluster.put("shop", prefix + "a", "v" * 20_000)
        return all(any(prefix in row[0] for row in page.rows(table)) for table in ("Key prefixes", "Storage"))
    wait_for("the prefix", shown)
    assert page.rows("Callers")[0][:2] == ["(anonymous)", "shop"]
    page.check_view("clients")


def a_login_claims_only_what_the_server_has_checked():
    page.open("#/data?space=shop")
    page.log_in(consulToken="made up")
    assert "The Consul token is not used" in page.text("#notice") and page.text("#login") == "Log in"
    page.log_in(digest="ann:pw")
    page.shows("Using a ZooKeeper digest", "#login")
    page.log_out()
    assert page.text("#login") == "Log in" and not page.run("document.getElementById('logout').checkVisibility()")


def with_users_the_console_asks_for_a_login():
    assert "needs no login" in cluster.quorate("auth", "console").stdout and not cluster.call("auth/status").get("enabled")
    cluster.put("shop", "secret", "for root")
    for path, body in (("user/add", {"name": "root", "password": "pw"}), ("role/add", {"name": "root"}),
                       ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
        cluster.call(f"auth/{path}", body, "shop")
    page.open("#/data?space=shop&key=secret")
    page.shows("Log in to see this")
    page.activate("Log in")
    page.fill(user="root", password="wrong")
    page.press("Enter")
    page.shows("authentication failed", "dialog [role=alert]")
    page.fill(password="pw")
    page.press("Enter")
    page.shows("for root", "#value")
    assert page.text("#login") == "Logged in as root" and page.run("document.cookie + localStorage.length + sessionStorage.length") == "00"


def a_view_links_to_the_other_members_when_its_member_is_down():
    page.open("#/locks")
    cluster.members[0].kill()
    page.shows("This member does not answer", "#outage")
    page.check_view("outage")
    assert page.run("Array.from(document.querySelectorAll('#outage a'), link => link.href)") == [f"http://{cluster.members[1].etcd}/console/#/locks"]


def no_script_has_failed():
    assert page.script_errors() == [], page.script_errors()


@contextlib.contextmanager
def shared_cluster():
    global cluster, page, secure
    with SpacesCluster(2, flags=("--bcrypt-cost", "4", "--snapshot-rate", "1KiB")) as cluster:
        cluster.create("shop", "--on", "n2", "--listen", f":{OWN_PORT}", "--listen-zookeeper", f":{ZOOKEEPER_PORT}",
                       "--listen-consul", f":{CONSUL_PORT}")
        wait_for("Consul's port", lambda: consul("GET", "catalog/nodes"))
        with ConsolePage(f"http://{cluster.members[0].etcd}/console/") as page, secure_console.SecureCluster() as secure:
            yield


def on_secure_cluster(case):
    secure.start_once()
    case(secure, page)


if __name__ == "__main__":
    require_chromium()
    run([keys_form_a_tree_with_paging_search_and_live_updates, etcd_edits_never_overwrite_and_keep_the_lease,
         consul_edits_never_overwrite_and_keep_the_flags, znode_edits_never_overwrite,
         changing_the_encoding_changes_neither_the_value_nor_the_diff, a_diff_shows_its_change_without_scrolling,
         a_dialog_stays_open_while_its_request_is_pending, after_a_lost_response_the_console_says_what_is_stored,
         closing_a_dialog_does_not_deny_an_unconfirmed_request, a_proxys_error_page_counts_as_a_member_that_does_not_answer,
         a_colliding_write_shows_the_other_value_and_replaces_it_only_on_request, a_dialog_asks_before_it_discards_text,
         a_deleted_key_is_found_and_restored_without_its_name, an_edit_does_not_overwrite_a_recreated_space,
         json_is_indented_and_earlier_versions_are_compared,
         deleted_key_shows_who_deleted_it_and_its_last_value,
         an_edit_shows_its_diff_asks_about_broken_json_and_can_be_taken_back,
         consuls_ui_leads_to_services_with_their_checks, locks_show_queues_cycles_and_sessions_and_break_with_a_reason,
         breaking_a_lock_reports_what_is_known, locks_of_consul_sessions_and_etcds_recipes_are_listed_without_an_age,
         a_partitioned_lock_shows_the_owner_of_each_partition, spaces_show_replicas_zones_quotas_and_moves,
         clients_show_the_prefixes_in_use_as_text, listings_show_counts_and_sizes_in_each_model,
         consul_listing_continues_after_a_folder_at_the_end_of_a_page, a_key_far_down_the_list_opens_in_sight,
         a_search_says_that_nothing_matches_only_if_it_has_seen_all_names,
         the_root_of_each_port_leads_a_browser_to_the_console_and_no_other_client, a_login_claims_only_what_the_server_has_checked,
         with_users_the_console_asks_for_a_login, a_view_links_to_the_other_members_when_its_member_is_down,
         *(named_case(case.__name__, on_secure_cluster, case) for case in secure_console.CASES),
         no_script_has_failed], setup=shared_cluster)
