#!/usr/bin/env python3
"""Tests `quorate znode`, and locks that guard subtrees."""
import json
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import ensemble, quorate_only, run, same


def quorate(*words, status=0, stdin=b""):
    """Runs `quorate`, and checks its exit status. Returns standard output if `status` is 0, and standard error otherwise."""
    done = subprocess.run([cluster.QUORATE, *words, "--timeout=60s"], input=stdin, capture_output=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == status, done
    return (done.stderr if status else done.stdout).decode("latin-1")


def command_for(command, flag, addresses):
    return lambda *words, **options: quorate(command, *words, flag, addresses, **options)


def znode_command_reads_writes_and_reports_errors():
    with ensemble() as servers:
        znode, client = command_for("znode", "--servers", servers.hosts), servers.connect()
        same(znode("create", "/a", "one"), "/a\n")
        same(znode("create", "/a/", "--sequential"), "/a/0000000000\n")
        same((znode("ls"), znode("ls", "-R", "/a"), znode("get", "/a")), ("a\nzookeeper\n", "/a/0000000000\n", "one"))
        data = bytes(range(256)) * 3000
        znode("set", "/a", "--if-version=0", stdin=data)
        same(znode("get", "/a").encode("latin-1"), data)
        assert "a different version" in znode("set", "/a", "two", "--if-version=0", status=1)
        znode("set", "/a", "", stdin=b"not this")
        shown = json.loads(znode("get", "/a", "--json"))
        same((shown["data"], shown["mzxid"], shown["children"]), ("", client.ok(zk.exists("/a")).mzxid, 1))
        assert "0 bytes, version 2" in znode("stat", "/a")
        assert "/a: the znode has children" in znode("rm", "/a", status=1)
        znode("rm", "/a/0000000000")
        same(znode("ls", "/a"), "")
        assert "/b: no such znode" in znode("create", "/b/c", status=1)
        assert "is not a znode path" in znode("get", "a", status=2)
        client.ok(zk.create("/anns", b"hers", [(zk.ALL, "digest", zk.digest("ann:secret"))]))
        assert "/anns: permission denied by an ACL" in znode("ls", "-R", status=1)
        same(znode("get", "/anns", "--user=ann:secret"), "hers")
        # The first address refuses connections, because a single node opens no peer port.
        same(quorate("znode", "ls", "/a", "--servers", f"{servers.members[0].peer},{servers.hosts}"), "")
        servers.members[0].kill()
        assert "Connection refused" in znode("ls", status=2)


def znode_watch_prints_events_and_stops_at_its_count():
    with ensemble() as servers:
        def watch(*flags):
            process = subprocess.Popen([cluster.QUORATE, "znode", "watch", "/a", "--servers", servers.hosts, "--timeout=60s", *flags],
                                       stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            same(process.stderr.readline(), "watching /a\n")
            return process
        one, below, endless = watch("--count=3"), watch("-R", "--count=4"), watch("--json")
        servers.connect().all_ok([zk.create("/a"), zk.create("/a/b"), zk.set_data("/a"), zk.delete("/a/b")])
        same(one.communicate(timeout=PATIENCE_SECONDS)[0], "created /a\nchildren /a\nchanged /a\n")
        same(below.communicate(timeout=PATIENCE_SECONDS)[0], "created /a\ncreated /a/b\nchanged /a\ndeleted /a/b\n")
        same(json.loads(endless.stdout.readline()), {"event": "created", "path": "/a"})
        servers.members[0].kill()
        same([process.wait(PATIENCE_SECONDS) for process in (one, below, endless)], [0, 0, 1])


@quorate_only
def former_lock_holder_cannot_write_a_guarded_znode():
    with ensemble() as servers:
        znode, locks = command_for("znode", "--servers", servers.hosts), command_for("locks", "--endpoints", servers.endpoints)
        client = servers.connect()
        client.all_ok(map(zk.create, ("/bill", "/bill/total", "/billing")))
        assert "is not a znode path" in locks("guard", "job", "/bill/", "--znode", status=2)
        same(locks("guard", "job", "/bill", "--znode"), "job guards znode:/bill\n")
        assert " znode:/bill " in locks("ls")
        same(json.loads(locks("ls", "--json"))["guards"][0]["znode"], "/bill")
        first = locks("acquire", "job", "--ttl=1h").split()[0]
        znode("set", "/bill/total", "1", "--fence", first)
        locks("break", "job", "--why", "it hangs")
        second = locks("acquire", "job", "--ttl=1h").split()[0]
        znode("set", "/bill/total", "2", "--fence", second)
        assert f"token {first} holds no lock" in znode("set", "/bill/total", "late", "--fence", first, status=1)
        same(client.call(zk.multi([zk.check(f"/quorate-fence-{first}"), zk.delete("/bill/total")])).value[0].error, zk.Error.BAD_VERSION)
        unfenced = zk.set_data("/bill"), zk.create("/bill/new"), zk.delete("/bill/total"), zk.set_acl("/bill", zk.OPEN)
        same({reply.error for reply in client.pipeline(unfenced)}, {zk.Error.NO_AUTH})
        same(znode("get", "/bill/total"), "2")
        znode("set", "/billing", "of an unset variable", "--fence", "", status=2)
        znode("set", "/billing", "not below it")
        same(locks("unguard", "job", "/bill", "--znode"), "job no longer guards znode:/bill\n")
        znode("rm", "/bill/total")


if __name__ == "__main__":
    run([znode_command_reads_writes_and_reports_errors, znode_watch_prints_events_and_stops_at_its_count,
         former_lock_holder_cannot_write_a_guarded_znode])
