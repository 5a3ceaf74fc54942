#!/usr/bin/env python3
"""A page's script speaks to the gateway over websockets, with the browser's own client: as who has a token, and as nobody.

    tests/browser/websocket_test.py

Exits 77 (ctest: skipped) without a chromium.
"""
import json
import shutil
import subprocess
import sys
import urllib.request

from chromium import Page
from harness.cluster import QUORATE, Cluster, run, wait_for

# What becomes of one request: every message, and how it closed.
ASK = """(said => { const it = window.%s = [], socket = new WebSocket('ws://%s/v3/%s', %s);
  socket.onopen = () => { it.push('open ' + socket.protocol); socket.send(said); };
  socket.onmessage = message => { it.push(message.data); if (message.data.includes('events')) socket.close(1000, 'enough'); };
  socket.onclose = event => it.push('closed ' + event.code + ' ' + event.wasClean); })(%s)"""


def a_page_watches_with_a_token():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        member.start("--cors", f"http://{member.admin}")  # The page comes from the admin port, which is another origin.
        cluster.wait_healthy()
        for command in (["put", "foo", "bar"], ["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            subprocess.run([QUORATE, *command, "--endpoints", member.etcd], check=True, stdout=subprocess.DEVNULL)
        with urllib.request.urlopen(f"http://{member.etcd}/v3/auth/authenticate", b'{"name":"root","password":"pw"}') as answer:
            token = json.load(answer)["token"]
        # Chromium lets only a local page connect to this machine, and the console's page may connect only to its own port.
        page = Page(f"http://{member.admin}/version")

        def ask(name, path, protocols, request):
            page.run(ASK % (name, member.etcd, path, json.dumps(protocols), json.dumps(json.dumps(request))))
            return wait_for(f"{name} to end", lambda: (heard := page.run(name)) and heard[-1].startswith("closed") and heard)

        watched = ask("watch", "watch", ["Bearer", token], {"create_request": {"key": "Zm9v", "start_revision": 1}})
        assert watched[0] == "open Bearer" and "events" in watched[-2] and watched[-1] == "closed 1000 true", (watched, page.errors)
        read = ask("range", "kv/range", ["Bearer", token], {"key": "Zm9v"})
        assert '"value":"YmFy"' in read[1] and read[2] == "closed 1000 true", read
        refused = ask("nobody", "kv/range", [], {"key": "Zm9v"})
        assert "user name is empty" in refused[1] and refused[2] == "closed 1000 true", refused
        page.close()


if not shutil.which("chromium"):
    print("skipped: there is no chromium")
    sys.exit(77)
run([a_page_watches_with_a_token])
