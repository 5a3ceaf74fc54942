"""Writes every kind of state through the etcd port, reads it back, and parses the rows of a snapshot file.

Used by tools/make_golden and the format tests.
"""
import base64
import json
import re
import struct
import subprocess
import urllib.request
from typing import Any, Callable

from harness.cluster import QUORATE, free_ports
from harness.suite import named_case

PASSWORD = "secret"
ALL = {"key": "AA==", "range_end": "AA=="}
YEAR_SECONDS = 31536000
Send = Callable[[str, dict[str, Any]], dict[str, Any]]  # Sends one request to the JSON gateway.
TABLE_LOCAL, TABLE_META, TABLE_TIME, TABLE_TOKEN, TABLE_KV, TABLE_VALUE = 0, 1, 11, 15, 32, 33


def call(member, path, body, token=""):
    """Sends one request to the JSON gateway, and returns the decoded response."""
    request = urllib.request.Request(f"http://{member.etcd}/v3/{path}", json.dumps(body).encode(), {"Authorization": token} if token else {})
    if hasattr(member, "space"):
        request.add_header("quorate-space", member.space)
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)


def text(string):
    return base64.b64encode(string.encode()).decode()


def authenticate(member, name="root", password=PASSWORD):
    return call(member, "auth/authenticate", {"name": name, "password": password})["token"]


def fill_keys(send: Send, label: str) -> None:
    for index in range(8):
        send("kv/put", {"key": text(f"{label}/{index}"), "value": text(f"first {index}")})
    for index in range(0, 8, 4):
        send("kv/put", {"key": text(f"{label}/{index}"), "value": text(f"second {index}")})
    send("kv/put", {"key": text(f"{label}/large"), "value": text("large " * 30)})
    send("kv/deleterange", {"key": text(f"{label}/3")})
    send("kv/txn", {"compare": [{"key": text(f"{label}/1"), "target": "VERSION", "result": "EQUAL", "version": "1"}],
                    "success": [{"request_put": {"key": text(f"{label}/1"), "value": text("by a transaction")}},
                                {"request_delete_range": {"key": text(f"{label}/2")}}]})


def fill_leases(send: Send, label: str) -> None:
    for keys in ("one two", "", "three"):
        lease = send("lease/grant", {"TTL": str(20 * YEAR_SECONDS)})["ID"]
        for key in keys.split():
            send("kv/put", {"key": text(f"{label}/leased/{key}"), "value": text("until the lease ends"), "lease": lease})
    send("lease/keepalive", {"ID": lease})
    send("lease/revoke", {"ID": lease})


def fill_users(send: Send, label: str) -> None:
    role, user = f"{label}-reader", f"{label}-alice"
    for name in (role, f"{label}-gone"):
        send("auth/role/add", {"name": name})
    send("auth/role/grant", {"name": role, "perm": {"permType": "READ", "key": text("a"), "range_end": text("b")}})
    send("auth/role/grant", {"name": role, "perm": {"permType": "READWRITE", "key": text("c")}})
    send("auth/role/revoke", {"role": role, "key": text("c")})
    send("auth/role/grant", {"name": role, "perm": {"permType": "WRITE", "key": text("d")}})
    send("auth/user/add", {"name": user, "password": "first"})
    send("auth/user/changepw", {"name": user, "password": PASSWORD})
    send("auth/user/add", {"name": f"{label}-nobody", "options": {"no_password": True}})
    for name in (role, f"{label}-gone"):
        send("auth/user/grant", {"user": user, "role": name})
    send("auth/user/revoke", {"name": user, "role": f"{label}-gone"})
    send("auth/role/delete", {"role": f"{label}-gone"})


def fill_locks(send: Send, label: str) -> None:
    """Writes lock state. Requires feature level 6 or higher."""
    lease = send("lease/grant", {"TTL": str(20 * YEAR_SECONDS)})["ID"]
    lock = {"name": f"{label}-lock", "session": lease}
    for prefix in ("guarded", "no-more"):
        send("locks/guard", {"name": lock["name"], "prefix": text(f"{label}/{prefix}/")})
    send("locks/unguard", {"name": lock["name"], "prefix": text(f"{label}/no-more/"), "why": "a mistake"})
    send("locks/acquire", {"name": lock["name"], "ttl_ms": 60_000, "owner": "hung"})
    send("locks/break", {"name": lock["name"], "who": "operator", "why": "it hangs"})
    for number in (1, 2, 4):
        send("locks/acquire", {**lock, "call": number, "mode": "SEMAPHORE", "places": 3, "owner": "worker", "thread": number})
    send("locks/renew", {**lock, "call": 1})
    send("locks/release", {**lock, "call": 2})


def fill_members(send: Send) -> None:
    """Adds a learner and removes it without ever starting it. Its address is a port that this script has reserved."""
    added = send("cluster/member/add", {"peerURLs": [f"http://127.0.0.1:{free_ports(1)[0]}"], "isLearner": True})
    send("cluster/member/remove", {"ID": added["member"]["ID"]})


def requests(member: Any, token: str = "") -> Send:
    def send(path: str, body: dict[str, Any]) -> dict[str, Any]:
        return dict(call(member, path, body, token))
    return send


def fill(send: Send, label: str) -> dict[str, Any]:
    """Writes keys, leases, users and a membership change, and raises an alarm. Returns the alarm, which stays active."""
    fill_keys(send, label)
    fill_leases(send, label)
    fill_users(send, label)
    fill_members(send)
    alarm = {"memberID": send("cluster/member/list", {})["header"]["member_id"], "alarm": "NOSPACE"}
    send("maintenance/alarm", {"action": "ACTIVATE", **alarm})
    return alarm


def enable_auth(send: Send) -> None:
    send("auth/user/add", {"name": "root", "password": PASSWORD})
    send("auth/role/add", {"name": "root"})
    send("auth/user/grant", {"user": "root", "role": "root"})
    send("auth/enable", {})


def read_state(member, token):
    """Returns the state that a client can read, except for values that change with time: the term and the remaining TTL of leases."""
    def request_text(path, body=None):
        answer = call(member, path, body or {}, token)
        answer["header"].pop("raft_term", None)
        return answer

    def lease(lease_id):
        answer = request_text("lease/timetolive", {"ID": lease_id, "keys": True})
        return {"ID": answer["ID"], "grantedTTL": answer["grantedTTL"], "keys": sorted(answer.get("keys", [])), "alive": int(answer["TTL"]) > 0}

    now = request_text("kv/range", ALL)
    return {
        "header": now.pop("header"),
        "keys": now,
        "hash": {name: value for name, value in request_text("maintenance/hash").items() if name != "header"},
        "leases": [lease(each["ID"]) for each in request_text("lease/leases").get("leases", [])],
        "members": request_text("cluster/member/list")["members"],
        "alarms": request_text("maintenance/alarm", {"action": "GET"}).get("alarms", []),
        "auth": {name: value for name, value in request_text("auth/status").items() if name != "header"},
        "users": {name: request_text("auth/user/get", {"name": name}).get("roles", []) for name in request_text("auth/user/list")["users"]},
        "roles": {name: request_text("auth/role/get", {"role": name}).get("perm", []) for name in request_text("auth/role/list")["roles"]},
    }


def varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 127) << shift
        at, shift = at + 1, shift + 7
        if byte < 128:
            return value, at


def rows(snapshot):
    """Parses a snapshot file (docs/dev/disk-format.md) into {(table, key): value}. Does not verify the checksums or the digest."""
    assert snapshot[:4] == b"QSNP", snapshot[:4]
    found, at = {}, struct.unpack_from("<I", snapshot, 8)[0]
    while snapshot[at + 3] == 1:
        length = struct.unpack_from("<I", snapshot, at + 4)[0]
        at += 12
        end = at + length
        while at < end:
            table, at = snapshot[at], at + 1
            size, at = varint(snapshot, at)
            key, at = snapshot[at:at + size], at + size
            size, at = varint(snapshot, at)
            found[table, key], at = snapshot[at:at + size], at + size
    return found


def feature_level(state: dict[tuple[int, bytes], bytes]) -> int:
    """Returns the feature level that is stored in `state`, a result of rows(). A state without that row is at level 1."""
    row = state.get((TABLE_META, b"feature_level"))
    return int.from_bytes(row[1:], "little") if row else 1


def newest_level() -> int:
    """Returns the highest feature level that this build supports."""
    version = subprocess.run([QUORATE, "version"], capture_output=True, text=True).stdout
    return int(re.findall(r"feature levels: \d+ to (\d+)", version)[0])


def case(test, *arguments):
    """Binds `arguments` to a test, and gives the result a distinct name for run()."""
    return named_case(".".join([test.__name__, *arguments]), test, *arguments)
