"""Provides a cluster with three spaces, one per consensus protocol, and helpers that build cross-space transactions."""
import base64
import json
import secrets
import subprocess
import tempfile
import time

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, wait_for
from harness.spaces import SpacesCluster, b64

SPACES = {"eu": "raft", "us": "paxos", "asia": "zab"}
UNAVAILABLE = 14


def new_id(age_seconds=0):
    return f"{int((time.time() - age_seconds) * 1000)}-{secrets.token_hex(8)}"


def put(key, value):
    return {"request_put": {"key": b64(key), "value": b64(str(value))}}


def get(key):
    return {"request_range": {"key": b64(key)}}


def prefix_range(prefix):
    return {"key": b64(prefix + "/"), "range_end": b64(prefix + "0")}


def equals(key, value):
    return {"key": b64(key), "target": "VALUE", "value": b64(value)}


def part(space, *success, **more):
    return {"space": space, "success": success, **more}


def values_read(answer):
    """Returns, for each part of the response, a dict of the keys and values that the part read."""
    return [{base64.b64decode(kv["key"]).decode(): base64.b64decode(kv["value"]).decode()
             for response in one.get("responses", []) for kv in response.get("response_range", {}).get("kvs", [])} for one in answer["parts"]]


def step(kind, **fields):
    """Formats one step of a file for `dtx run`."""
    return f"[[{kind}]]\n" + "".join(f"{name.replace('_', '-')} = {json.dumps(value)}\n" for name, value in fields.items())


class Bank(SpacesCluster):
    def open_spaces(self):
        for name, protocol in SPACES.items():
            self.create(name, "--protocol", protocol)
        self.wait_for_transactions(*SPACES)

    def wait_for_transactions(self, *spaces):
        """Waits until transactions over `spaces` work at every member."""
        for member in self.members:
            wait_for("transactions", lambda: self.call("dtx/run", {"parts": [part(name, put("ready", 1)) for name in spaces]}, at=member))

    def call_once(self, path, body, **options):
        """Calls the gateway once, and returns the response or the parsed error."""
        try:
            return self.call(path, body, **options)
        except CommandFailed as failed:
            return json.loads(str(failed).partition(": ")[2])

    def retry(self, path, body, **options):
        """Like `call_once`, but retries on UNAVAILABLE, because a busy machine can cause leader changes."""
        return wait_for(path, lambda: [response for response in [self.call_once(path, body, **options)] if response.get("code") != UNAVAILABLE])[0]

    def transact(self, *parts, at=None, space=None, headers=None, **request):
        return self.retry("dtx/run", {"id": new_id(), "parts": parts, **request}, at=at, space=space, headers=headers)

    def read(self, key, spaces=SPACES):
        return [keys.get(key) for keys in values_read(self.transact(*(part(name, get(key)) for name in spaces)))]

    def prepare(self, *parts, limit_ms=3_600_000):
        """Prepares a transaction and leaves it undecided, like a client between the two commit phases. Returns its id."""
        name = self.retry("dtx/begin", {"id": new_id(), "limit_ms": limit_ms})["id"]
        vote = self.retry("dtx/prepare", {"id": name, "parts": parts})
        assert vote.get("succeeded"), vote
        return name

    def wait_for_no_intent_locks(self):
        wait_for("nothing to be held", lambda: self.call("dtx/held") == {})

    def start_steps(self, text, *flags, endpoints=None):
        with tempfile.NamedTemporaryFile("w", suffix=".toml", dir=self.directory, delete=False) as file:
            file.write(text)
        return subprocess.Popen([QUORATE, "dtx", "run", file.name, "--endpoints", endpoints or self.endpoints, *flags],
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def expect_steps(self, status, message, *arguments, **options):
        program = self.start_steps(*arguments, "--limit", "100", **options)
        output = program.communicate(timeout=PATIENCE_SECONDS)[0]
        assert program.returncode == status and message in output, (program.returncode, output)
        return output
