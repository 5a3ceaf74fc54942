#!/usr/bin/env python3
"""curl on the JSON gateway of Quorate (1 and 3 nodes) and of the real etcd: every case must print the same on all.

As etcdctl_test.py: the test is the difference of the masked transcripts; nothing here says what is right. Of an answer the status
line, the content type and the body count.
Usage: gateway_test.py [--protocol raft] [--show] [case...]; QUORATE_PROTOCOL names the protocol too.
"""
import argparse
import base64
import http.client
import json
import os
import re
import subprocess
import sys

import gateway_cases
from harness.etcd import websocket
from console import Session
from etcdctl_test import compare_played
from masks import Masker
from harness.etcd.targets import run_on_targets, side_by_side, start_stopped, targets
from harness.cluster import PATIENCE_SECONDS, wait_for

GATEWAY_MASKS = [
    (r'"cluster_id":"\d+"', '"cluster_id":CLUSTER', "each server makes it by its own rule"),
    (r'"member_id":"\d+"', '"member_id":MEMBER', "likewise; and on three nodes another member may answer"),
    (r'"(raft_term|raftTerm)":"\d+"', r'"\1":TERM', "how many elections it took"),
    (r'"TTL":"[1-9]\d*","grantedTTL"', '"TTL":TTL,"grantedTTL"', "the remaining time of a lease"),
    (r"127\.0\.0\.1:\d+", "ADDRESS", "ports are free ones of this run"),
]
REPORT_MASKS = [
    (r'"(dbSize|dbSizeInUse|dbSizeQuota|raftIndex|raftAppliedIndex)":"\d+"', r'"\1":NUMBER', "another engine and another log"),
    (r',"dbSizeQuota":NUMBER|,"storageVersion":"[^"]*"|,"downgradeInfo":{}', "", "etcd 3.4 does not have these fields yet"),
    (r'"version":"[^"]*"', '"version":VERSION', "Quorate speaks a newer version of the API"),
    (r'"name":"n\d"', '"name":NAME', "members are listed in the order of their ids"),
    (r'"hash":\d+', '"hash":HASH', "the hash covers each server's own records"),
    (r'"remaining_bytes":"\d+",|"blob":"[^"]*"', "BLOB", "another file"),
]
LARGE_NUMBER = re.compile(r'"(\d{11,})"')
BASE64 = re.compile(r'"([A-Za-z0-9+/]{16,}={0,2})"')
ENDS_WITH_LEASE = re.compile(rb"^([\x20-\x7e]*/)([0-9a-f]{10,16})$")


class GatewayMasker(Masker):
    """Ids are strings here; keys of locks and elections are base64 of a name and a lease."""

    def lock_key(self, match):
        try:
            found = ENDS_WITH_LEASE.match(base64.b64decode(match[1], validate=True))
        except ValueError:
            found = None
        return f'"{found[1].decode()}{self.alias(int(found[2], 16))}"' if found else match[0]

    def __call__(self, text, report=False):
        for pattern, replacement, _ in GATEWAY_MASKS + (REPORT_MASKS if report else []):
            text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
        text = BASE64.sub(self.lock_key, text)
        return LARGE_NUMBER.sub(lambda match: f'"{self.alias(int(match[1]))}"', text)


class Stream(Session):
    """A curl that keeps running: its lines are waited for."""

    def result(self, text):
        return json.loads(self.expect(text))["result"]


class WebSocketSession:
    """A websocket on a path of the gateway. What it heard becomes part of the transcript when it ends."""

    def __init__(self, gateway, path, headers, on):
        self.gateway, self.path, self.said, self.heard = gateway, path, [], []
        self.socket = websocket.WebSocket(gateway.address(on), path if path.startswith("/") else "/v3/" + path, headers, PATIENCE_SECONDS)
        self.heard += [line for line in self.socket.head if line.startswith(("HTTP/1.1", "Sec-WebSocket-Protocol"))]

    def say(self, message, kind=websocket.TEXT, last=True):
        message = json.dumps(message) if isinstance(message, dict) else message
        self.said.append(message if len(message) < 200 else f"({len(message)} characters)")
        try:
            self.socket.send(message, kind, last)
        except ConnectionError:  # the server has had enough already
            pass
        return self

    def hear(self):
        """The next message; None once the server has ended it, which etcd does without a word."""
        frame = self.socket.receive()
        if frame is None or frame[0] == websocket.CLOSE:
            return None
        self.heard.append(("pong " if frame[0] == websocket.PONG else "") + frame[1].decode(errors="backslashreplace"))
        return self.heard[-1]

    def expect(self, text):
        while text not in (heard := self.hear() or "(the end)"):
            assert heard != "(the end)", f"{self.path}: ended without {text!r}; it said {self.heard}"
        return self

    def ended(self):
        """Hears all there is, until the server ends it."""
        while self.hear() is not None:
            pass
        return self.record("(ended)")

    def close(self, code=b"\x03\xe8"):
        """Says goodbye, and hears what the server says to that."""
        self.socket.send(code, websocket.CLOSE)
        while (frame := self.socket.receive()) is not None and frame[0] != websocket.CLOSE:
            pass
        after = self.socket.receive() if frame else None
        return self.record(f"(closed: {frame[1].hex() if frame else 'without a word'}{', and then more' if after else ''})")

    def record(self, how):
        self.socket.close()
        self.gateway.record(f"websocket {self.path} {self.said}", "\n".join([*self.heard, how]), "", 0)


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


class Gateway:
    """`g("kv/put", {"key": b64("a")})` posts once. On a cluster each goes to the next member; `on=0` pins it."""

    def __init__(self, target, is_etcd):
        self.target, self.is_etcd = target, is_etcd
        self.masker, self.transcript, self.sessions, self.turn = GatewayMasker(), [], [], 0

    def address(self, on=None):
        if on is None:
            self.turn += 1
            on = self.turn
        return self.target.members[on % len(self.target.members)].etcd

    def record(self, title, out, err, status, report=False):
        self.transcript.append(f"$ {self.masker(title)}\n{self.masker(out, report)}\n")

    def curl(self, path, body, *options, on=None, method="POST", seconds=PATIENCE_SECONDS, streams=False):
        url = f"http://{self.address(on)}{path if path.startswith('/') else '/v3/' + path}"
        data = body if isinstance(body, bytes) else (body if isinstance(body, str) else json.dumps(body)).encode()
        command = ["curl", "-sS", "--path-as-is", "-X", method, *(["-N"] if streams else ["-i", "-m", str(seconds)]), *options]
        if method == "HEAD":
            command = ["curl", "-sS", "-I", *options]
        elif method != "GET":
            command += ["--data-binary", "@-"]
        return command + [url], data

    def ask(self, path, body="", *options, **how):
        """(status line, content type, body); not part of the transcript."""
        command, data = self.curl(path, body, *options, **how)
        out = subprocess.run(command, input=data, capture_output=True, timeout=PATIENCE_SECONDS).stdout
        while out.startswith(b"HTTP/1.1 100"):
            out = out.partition(b"\r\n\r\n")[2]
        head, _, content = out.partition(b"\r\n\r\n")
        lines = head.decode().split("\r\n")
        kind = [line for line in lines if line.lower().startswith("content-type:")]
        content = content.decode(errors="backslashreplace")
        # etcd sends a trailer after errors, which curl prints behind the body.
        return lines[0], "".join(kind), re.sub(r"Grpc-Trailer-[^\n]*\n?(\r\n)*$", "", content).strip("\r\n")

    def __call__(self, path, body="", *options, report=False, order=False, **how):
        status, kind, content = self.ask(path, body, *options, **how)
        shown = body if isinstance(body, str) else repr(body) if isinstance(body, bytes) else json.dumps(body)
        title = " ".join([how.get("method", "POST"), path, *options, shown if len(shown) < 300 else shown[:100] + "..."])
        text = content if len(content) < 100_000 else f"({len(content)} characters)"
        self.transcript.append(f"$ {self.masker(title)}\n{status}\n{kind}\n{self.masker(text, report)}\n")
        return content

    def raw(self, path, body, on=None):
        """As __call__, without a curl: for many requests."""
        connection = http.client.HTTPConnection(self.address(on), timeout=PATIENCE_SECONDS)
        data = body if isinstance(body, bytes) else body.encode()
        connection.request("POST", "/v3/" + path, body=data, headers={"Content-Type": "application/json"})
        response = connection.getresponse()
        content = response.read().decode(errors="backslashreplace")
        connection.close()
        self.transcript.append(f"$ {path} {body}\n{response.status} {response.getheader('Content-Type')}\n{self.masker(content)}\n")

    def json(self, path, body=None, **how):
        return json.loads(self(path, body or {}, **how))

    def quiet(self, path, body=None):
        status, _, content = self.ask(path, body or {})
        assert " 200 " in status, f"{path}: {status} {content}"
        return json.loads(content)

    def start(self, path, body, *options, on=None):
        command, data = self.curl(path, body, *options, on=on, streams=True)
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        process.stdin.write(data)
        process.stdin.close()
        stream = Stream(self, process, f"{path} {data.decode()}")
        self.sessions.append(stream)
        return stream

    def websocket(self, path, *messages, headers=(), on=None):
        session = WebSocketSession(self, path, headers, on)
        for message in messages:
            session.say(message)
        return session

    def forget(self, session):
        """Kills it; what it said is not part of the transcript."""
        session.process.kill()
        session.process.wait()
        self.sessions.remove(session)

    def wait_for_keys(self, prefix, count):
        wait_for(f"{count} keys {prefix}", lambda: int(self.quiet(
            "kv/range", {"key": b64(prefix), "range_end": b64(prefix[:-1] + chr(ord(prefix[-1]) + 1)), "count_only": True}
        ).get("count", 0)) == count)

    def differs(self, reason, quorate_says, path, body="", **how):
        """A known difference: Quorate must say this, and etcd must not, or the entry is out of date."""
        self.transcript.append(f"(differs: {reason})\n")
        said = "\n".join(self.ask(path, body, **how))
        assert (quorate_says in said) != self.is_etcd, f"{path}: {quorate_says!r}, and {'etcd' if self.is_etcd else 'quorate'}: {said}"

    def close(self):
        for session in list(self.sessions):
            session.process.kill()
            session.process.wait()
        self.sessions.clear()

    def clean(self):
        """Back to no keys and no leases; returns the revision, which must be the same on every target."""
        self.quiet("kv/deleterange", {"key": "AA==", "range_end": "AA=="})
        for lease in self.quiet("lease/leases").get("leases", []):
            self.ask("lease/revoke", {"ID": lease["ID"]})
        return self.quiet("kv/range", {"key": "AA=="})["header"]["revision"]


def play(case, target):
    gateway = Gateway(target.cluster, target.is_etcd)
    try:
        case(gateway)
    finally:
        gateway.close()
    return gateway.transcript, gateway.clean()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--protocol", default=os.environ.get("QUORATE_PROTOCOL", "raft"))
    parser.add_argument("--show", action="store_true", help="print etcd's transcript of each case")
    arguments, sys.argv[1:] = parser.parse_known_args()
    target = targets(arguments.protocol)
    pairs = [(target["etcd"], target["quorate 1"]), (target["etcd"], target["quorate 3"])]
    used = [target["etcd"], target["quorate 1"], target["quorate 3"]]

    def check(case):
        start_stopped(used)
        compare_played(side_by_side(lambda t: play(case, t), used), pairs, arguments.show)

    run_on_targets(used, gateway_cases.CASES, check)


if __name__ == "__main__":
    main()
