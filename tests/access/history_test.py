#!/usr/bin/python3
"""Tests the change journal and `quorate history`: all protocols, in `default` and in a space on another member, and with failing disks."""
import base64
import errno
import json
import signal
import stat
import subprocess

from callers import PASSWORD, CallersCluster
from harness.cluster import QUORATE, free_ports, run, wait_for
from harness.failing_calls import Faults
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, exchange

VALUE = "a-secret-value"
HOSTILE = b'/a\n"<b>\x1b[2J\\x41\xff\xc2\x9b'


def lines_of(text, kind="change"):
    return [line for line in map(json.loads, text.splitlines()) if line["type"] == kind]


def files_of(member):
    return sorted((member.data_dir / "journal").iterdir())


def journal_of(member):
    return "".join(file.read_text() for file in files_of(member)).rpartition("\n")[0]


def actions(cluster, space, session):
    """Returns rows of the level, the expected changes as `CALLER OPERATION KIND KEY`, and a function that makes them."""
    token = cluster.consul_tokens[space]["AccessorID"]

    def etcd(user, path, /, **body):
        return lambda: cluster.gateway(user, space, path, body)

    def consul(*request):
        return lambda: cluster.consul(space, *request)

    def znodes(request):
        return lambda: session.call(request)

    def console(route, **body):
        def call():
            with cluster.http() as connection:
                headers = {"authorization": cluster.tokens["root", space], "content-type": "application/json"}
                assert exchange(connection, "POST", f"/console/api/{route}", {"space": space, **body}, headers)[0] == 200
        return call

    def put(key, **more):
        return {"key": b64(key), "value": b64(VALUE), **more}

    delete_b = {"request_delete_range": {"key": b64("/app/b")}}
    parts = [{"space": name, "token": cluster.tokens["bob", name], "success": [{"request_delete_range": {"key": b64("/app/c")}}]} for name in SPACES]
    guard = {"name": "lock", "prefix": b64("/guarded/")}
    return [
        *(("all", [f"ann put key /app/{name}"], etcd("ann", "kv/put", **put(f"/app/{name}"))) for name in "abcde"),
        ("all", [], etcd("ann", "kv/put", **put("/noisy/a"))),
        ("all", [], etcd("ann", "kv/range", key=b64("/app/a"))),
        ("all", [], etcd("ann", "kv/deleterange", key=b64("/absent"))),
        ("deletions", ["ann delete key /noisy/"], etcd("ann", "kv/deleterange", key=b64("/noisy/"), range_end=b64("/noisy0"))),
        ("deletions", ["ann delete key /app/a"], etcd("ann", "kv/deleterange", key=b64("/app/a"), prev_kv=True)),
        ("deletions", ["bob delete key /app/b"], etcd("bob", "kv/txn", success=[{"request_txn": {"success": [delete_b]}}])),
        ("deletions", ["bob delete key /app/c"], lambda: cluster.gateway("ann", "default", "dtx/run", {"parts": parts, "revisions": True})),
        ("deletions", ["bob delete key /app/"], etcd("bob", "kv/deleterange", key=b64("/app/"), range_end=b64("/app0"))),
        ("all", [], etcd("root", "lease/grant", ID=7, TTL=600)),
        ("all", ["ann put key /leased"], etcd("ann", "kv/put", **put("/leased", lease=7))),
        ("all", [], etcd("ann", "lease/keepalive", ID=7)),
        ("all", [], etcd("root", "locks/acquire", name="lock", session=7)),
        ("deletions", ["root break lock lock"], etcd("root", "locks/break", name="lock", why="it hangs")),
        ("deletions", ["bob delete key /leased"], etcd("bob", "lease/revoke", ID=7)),
        ("deletions", ["root create guard /guarded/"], etcd("root", "locks/guard", **guard)),
        ("deletions", ["root delete guard /guarded/"], etcd("root", "locks/unguard", **guard, why="done")),
        ("deletions", ["root create user eve"], etcd("root", "auth/user/add", name="eve", password=PASSWORD)),
        ("deletions", ["root set-password user eve"], etcd("root", "auth/user/changepw", name="eve", password=PASSWORD)),
        ("deletions", ["root grant user eve"], etcd("root", "auth/user/grant", user="eve", role="app")),
        ("deletions", ["root grant role app"], etcd("root", "auth/role/grant", name="app", perm={"key": b64("x")})),
        *(("all", [f"digest:ann create znode {path}"], znodes(zk.create(path))) for path in ("/z", "/z/a", "/z/b")),
        ("all", ["digest:ann put znode /z"], znodes(zk.set_data("/z", VALUE.encode()))),
        ("all", [], znodes(zk.multi([zk.delete("/z/a"), zk.delete("/absent")]))),
        ("deletions", ["digest:ann set-acl znode /z"], znodes(zk.set_acl("/z", [(zk.ALL, "auth", "")]))),
        ("deletions", ["digest:ann delete znode /z/a"], znodes(zk.delete("/z/a"))),
        ("deletions", ["digest:ann delete znode /z"], znodes(zk.raw(503, zk.pack("si", "/z", 10)))),
        ("all", ["root create znode /console"], console("znodes/create", path="/console")),
        ("all", ["root put consul-key c/c"], console("consul", method="PUT", target="/v1/kv/c/c?cas=0")),
        *(("all", [f"{token} put consul-key c/{name}"], consul("PUT", f"kv/c/{name}", VALUE)) for name in "ab"),
        ("all", [], consul("PUT", "txn", [{"KV": {"Verb": "delete", "Key": "c/a"}}, {"KV": {"Verb": "get", "Key": "absent"}}])),
        ("deletions", [f"{token} delete consul-key c/a"], consul("DELETE", "kv/c/a")),
        ("deletions", [f"{token} delete consul-key c/"], consul("DELETE", "kv/c/?recurse")),
        ("all", [f"{token} put node h", f"{token} put service h/web"],
         consul("PUT", "catalog/register", {"Node": "h", "Address": "127.0.0.1", "Service": {"Service": "web"}})),
        ("deletions", [f"{token} delete service h/web"], consul("PUT", "catalog/deregister", {"Node": "h", "ServiceID": "web"})),
        ("deletions", [f"{token} put acl-policy p"], consul("PUT", "acl/policy", {"Name": "p"})),
    ]


def each_change_is_recorded_at_its_level_with_its_caller_and_without_secrets():
    for level in ("deletions", "all"):
        with CallersCluster("--journal", level, "--journal-exclude", "/noisy/") as cluster:
            for space in SPACES:
                position = cluster.gateway("root", space, "journal/history")["last_index"]
                with cluster.zookeeper(space) as session:
                    for needed, expected, act in actions(cluster, space, session):
                        act()
                        page = cluster.gateway("root", space, "journal/history", {"after_index": position})
                        position = page["last_index"]
                        found = ["{caller} {operation} {kind} {key}".format(**change) for change in page.get("changes", [])
                                 if change.get("address", "").startswith("127.0.0.1:") and change["operation"] != "prepare"]
                        assert found == (expected if level in ("all", needed) else []), (level, space, expected, page)
                text = cluster.as_root("history", "/app/d", "--space", space)
                assert "/app/ (2 keys)" in text and VALUE in text and "except below /noisy/" in text and "GAP" not in text, text
                assert "permission denied" in cluster.refusal("ann", space, "journal/history")
                for flags, count in ((["--caller", "bob", "/app/", "--prefix"], 3), (["--until", "1h"], 0), (["/z/b", "--kind", "key"], 0),
                                     (["--since", "1h", "--kind", "guard"], 2), (["/z-b"], 0), (["/z/b/c"], 1)):
                    assert len(lines_of(cluster.as_root("history", "--json", "--space", space, *flags))) == count, flags
            assert "only root of the space default" in cluster.refusal("root", "tenant", "journal/history", {"space": "default"})
            cluster.as_root("space", "delete", "tenant", "--confirm", "tenant")
            cluster.as_root("limit", "set", "default", "--requests", 10_000)
            cluster.as_root("member", "add", "n3", "--learner", "--peer-urls", f"http://127.0.0.1:{free_ports(1)[0]}")
            last = [(one["operation"], one["kind"]) for one in lines_of(cluster.as_root("history", "--json", "--caller", "root"))[-3:]]
            assert last == [("delete", "space"), ("update", "cluster-settings"), ("create", "member")], last
            secrets = [VALUE, b64(VALUE), PASSWORD, "$2", *(token["SecretID"] for token in cluster.consul_tokens.values())]
            for member in cluster.members:
                assert not [secret for secret in secrets if secret in journal_of(member)]
                assert {stat.S_IMODE(file.stat().st_mode) for file in files_of(member)} == {0o600}


def audit_enable_records_expiries_and_hostile_names_stay_text():
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with SpacesCluster(1, flags=["--listen-zookeeper", address, "--zookeeper", "audit.enable=true,minSessionTimeout=2000"]) as cluster:
        cluster.call("lease/grant", {"ID": 0xabc, "TTL": 3})
        cluster.call("kv/put", {"key": base64.b64encode(HOSTILE).decode(), "value": b64("\x1b[2J"), "lease": 0xabc})
        with zk.Connection(address, timeout_ms=3000) as session:
            session.ok(zk.create("/ephemeral", b"", zk.OPEN, zk.EPHEMERAL))
        wait_for("the expiries", lambda: cluster.quorate("history").stdout.count(" expire ") == 2)
        escaped = r"/a\x0a\x22<b>\x1b[2J\x5cx41\xff\xc2\x9b"
        text = cluster.quorate("history", HOSTILE.decode(errors="surrogateescape")).stdout
        assert f"{escaped} (lease 0000000000000abc)" in text and "(deleted)" in text and "\x1b" not in text, text
        assert "/ephemeral (session 0x" in cluster.quorate("history", "--kind", "znode").stdout
        assert escaped in [line["changes"][0]["key"] for line in lines_of(journal_of(cluster.members[0]))]
        name = "a\nb\x1b[2J"
        for command in (["user", "add", name, "--no-password"], ["role", "add", name], ["user", "grant-role", name, name],
                        ["role", "grant-permission", name, "read", name], ["user", "list"], ["role", "list"], ["user", "get", name],
                        ["user", "get", name, "--detail"], ["role", "get", name], ["history"]):
            text = cluster.quorate(*command).stdout
            assert r"a\x0ab\x1b[2J" in text and "\x1b" not in text, command


def levels(cluster):
    return [period["level"] for period in lines_of(cluster.quorate("history", "none", "--json").stdout, "period")]


def failing_journal_delays_no_write_and_another_member_covers_its_gap():
    faults = Faults()
    with SpacesCluster(2, start=False, flags=["--journal", "all"]) as cluster:
        first, second = cluster.members
        faults.start(first)
        second.start()
        cluster.wait_healthy()
        assert levels(cluster) == ["all"]
        large = {"success": [{"request_put": {"key": b64(str(number).ljust(2000, "\1"))}} for number in range(128)]}
        for error, transaction in ((errno.ENOSPC, {"success": large["success"][:1]}), (0, large)):  # Zero blocks the call.
            dropped = first.metric("quorate_journal_dropped_total")
            faults.fail("write", error, "/journal/")
            wait_for("dropped lines", lambda: cluster.call("kv/txn", transaction) and first.metric("quorate_journal_dropped_total") > dropped)
            faults.heal()
            if error:
                assert levels(cluster) == ["all"] and "(shortened)" in cluster.quorate("history", "0".ljust(2000, "\1")).stdout
        wait_for("the doctor", lambda: "change journal of n1 has recently dropped" in cluster.quorate("doctor", check=False).stdout)
        wait_for("the mark", lambda: cluster.put(None, "after", "v") and lines_of(journal_of(first), "gap"))
        second.kill()
        text = cluster.quorate("history", "none").stdout
        assert "GAP: no records" in text and "may have more: n2" in text, text


def follower_of_the_history_gets_each_change_once_across_restarts_and_moves():
    with SpacesCluster(2, flags=["--journal", "all"]) as cluster:
        cluster.create("moved", "--on", "n1")
        output = cluster.directory / "followed"
        with output.open("w") as file, subprocess.Popen([QUORATE, "history", "k", "--follow", "--json", "--space", "moved", "--endpoints",
                                                         cluster.members[1].etcd], stdout=file) as follower:
            def put_and_follow():
                revision = int(cluster.put("moved", "k", "v")["header"]["revision"])
                wait_for("the follower", lambda: [one["revision"] for one in lines_of(output.read_text())] == list(range(2, revision + 1)))
            try:
                for how in (signal.SIGKILL, signal.SIGTERM):
                    put_and_follow()
                    cluster.members[0].kill(how)
                    cluster.members[0].start()
                cluster.wait_healthy()
                cluster.quorate("space", "update", "moved", "--on", "n2")
                cluster.wait_serving("moved", ["n2"])
                put_and_follow()
            finally:
                follower.kill()
        assert levels(cluster) == ["all"]
        records = [(line["space"], line["index"]) for line in lines_of(journal_of(cluster.members[0]))]
        assert len(records) == len(set(records))


if __name__ == "__main__":
    run([each_change_is_recorded_at_its_level_with_its_caller_and_without_secrets, audit_enable_records_expiries_and_hostile_names_stay_text,
         failing_journal_delays_no_write_and_another_member_covers_its_gap, follower_of_the_history_gets_each_change_once_across_restarts_and_moves])
