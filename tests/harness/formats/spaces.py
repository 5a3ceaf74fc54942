"""Writes and reads a space of each protocol, a deleted and restored space, and a cross-space transaction.

Used by tools/make_golden and golden_test.py.
"""
import functools
import json
import subprocess
import types
from typing import Any

from harness import cluster
from harness.formats import etcd_state
from harness.formats.etcd_state import call, text

PROTOCOLS = ("raft", "paxos", "zab")


def within(member: Any, space: str) -> Any:
    return types.SimpleNamespace(etcd=member.etcd, space=space)


def listed(member: Any) -> dict[str, Any]:
    return {space["settings"]["name"]: space["settings"] for space in call(member, "spaces/list", {}).get("spaces", [])}


def quorate(member: Any, *words: str) -> Any:
    return json.loads(subprocess.check_output([cluster.QUORATE, *words, "--endpoints", member.etcd, "--timeout", "60", "--json"]))


def fill(member: Any, label: str) -> None:
    names = [f"{protocol}-{label}" for protocol in PROTOCOLS]
    for name, protocol in zip(names, PROTOCOLS):
        quorate(member, "space", "create", name, "--protocol", protocol, "--quota", "9MiB")
    for name in listed(member):
        etcd_state.fill_keys(etcd_state.requests(within(member, name)), label)
    call(member, "dtx/run", {"revisions": True, "parts": [{"space": name, "success": [{"request_put": {"key": text("all")}}]} for name in names]})
    quorate(member, "space", "delete", names[0], "--confirm", names[0])
    quorate(member, "space", "restore", names[0], "--deleted")
    quorate(member, "space", "node", "n1", "--zone", label)


def read_state(member: Any) -> dict[str, Any]:
    def keys(name: str) -> Any:
        return cluster.wait_for(name, functools.partial(call, within(member, name), "kv/range", etcd_state.ALL))["kvs"]
    return {name: {"settings": settings, "keys": keys(name)} for name, settings in cluster.wait_for("spaces", lambda: listed(member)).items()}
