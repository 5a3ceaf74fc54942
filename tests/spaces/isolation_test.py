#!/usr/bin/python3
"""Tests that the users, quota, request floods and slow watchers of one space do not affect other spaces."""
import contextlib
import json
import ssl
import subprocess
import urllib.request

import grpc

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.space_client import WITH_WORKERS, SpaceClient, initialize_space, open_watch, refused, three_nodes

MIB = b"x" * (1 << 20)


def create(*names, flags=()):
    for name in names:
        cluster.create(name, "--on", "n1", *flags)
        initialize_space(cluster, name)


def an_auth_token_is_valid_only_in_its_own_space():
    create("red", "blue")
    tokens = {name: SpaceClient(n1.etcd, name).enable_auth(name) for name in ("red", "blue")}
    for node in cluster.members:
        # This check comes first: a node that has not yet used the space must not assume that the space has no users.
        refused("user name is empty", cluster.call, "maintenance/snapshot", space="blue", at=node)
        assert SpaceClient(node.etcd, "red").with_token(tokens["red"]).get(b"whose") == b"red"
        stranger = SpaceClient(node.etcd, "blue").with_token(tokens["red"])
        refused("invalid auth token", stranger.get, b"whose")
        refused("invalid auth token", stranger.call, "KV/Put", key=b"k")
        assert "invalid auth token" in open_watch(stranger, key=b"k").created.cancel_reason
        refused("authentication failed", stranger.call, "Auth/Authenticate", name="root", password="red")
    assert not SpaceClient(n1.etcd).call("Auth/AuthStatus").enabled


def benchmarks_log_in_to_each_space():
    create("load0", "load1")
    for name in ("load0", "load1"):
        SpaceClient(n1.etcd, name).enable_auth("secret")
    cluster.quorate("bench", "put", "--space", "load", "--spaces", 2, "--conns", 6, "--keys", 12, "--operations", 600, "--user", "root:secret")
    for name in ("load0", "load1"):
        client = SpaceClient(n1.etcd, name)
        client.with_token(client.call("Auth/Authenticate", name="root", password="secret").token)
        assert client.call("KV/Range", key=b"bench/", range_end=b"bench0", count_only=True).count > 0

    def bench_as_root(*words):
        return subprocess.run([QUORATE, "bench", *words, "--space", "load0", "--user", "root:secret", "--endpoints", n2.etcd],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def watch_with_events():
        """Returns None if a stall has covered the whole measurement."""
        done = bench_as_root("watch", "--seconds", "0.2", "--json")
        assert done.stdout, done
        return done if json.loads(done.stdout)["events"] else None

    for done in (bench_as_root("fill", "--keys", "10"), wait_for("a measurement with events", watch_with_events)):
        assert done.returncode == 0, done

    wrong = cluster.quorate("bench", "availability", "--space", "load0", "--user", "root:wrong", check=False)
    assert wrong.returncode == 2 and "authentication failed" in wrong.stderr, wrong
    for words, message in ((("put",), "user name is empty"), (("availability", "--seconds", 0.2), "no write was acknowledged")):
        anonymous = cluster.quorate("bench", *words, "--space", "load0", check=False)
        assert anonymous.returncode == 2 and anonymous.stderr.rstrip().endswith(message), anonymous


def a_fencing_token_is_valid_only_in_its_own_space():
    create("locked", "unlocked")
    for name in ("locked", "unlocked"):
        cluster.call("locks/guard", {"name": "l", "prefix": b64("guarded/")}, name, n3)
    fence = {"quorate-fence": cluster.call("locks/acquire", {"name": "l", "ttl_ms": 600_000}, "locked", n3)["ticket"]["token"]}
    cluster.call("kv/put", {"key": b64("guarded/k")}, "locked", n2, fence)
    refused("fenced", cluster.call, "kv/put", {"key": b64("guarded/k")}, "unlocked", n2, fence)


def exceeding_a_quota_raises_the_alarm_only_in_that_space():
    create("full", "roomy", flags=("--quota", "1MiB"))
    full = SpaceClient(n2.etcd, "full")
    refused("database space exceeded", full.call, "KV/Put", key=b"k", value=MIB)
    refused("database space exceeded", full.call, "KV/Put", key=b"k")
    assert full.call("Maintenance/Status").dbSizeQuota == len(MIB)
    for other in (SpaceClient(n2.etcd, "roomy"), SpaceClient(n2.etcd)):
        other.call("KV/Put", key=b"k")
        assert not other.call("Maintenance/Alarm").alarms
    alarm, = full.call("Maintenance/Alarm").alarms
    full.call("Maintenance/Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
    full.call("KV/Put", key=b"k")


def a_write_flood_and_stalled_watchers_do_not_block_other_spaces():
    """Sends more than a peer link's limit of 64 MiB at once, and then reads all of it in one response."""
    create("loud", "calm")
    slow = [open_watch(SpaceClient(node.etcd, "loud"), key=b"k", range_end=b"l") for node in (n2, n3)]
    calm = SpaceClient(n3.etcd, "calm")
    prompt, loud = open_watch(calm, key=b"k"), [SpaceClient(n3.etcd, "loud") for _ in range(10)]
    puts = [loud[number % 10].call_async("KV/Put", key=b"k%d" % number, value=MIB) for number in range(70)]
    while True:
        revision = calm.call("KV/Put", key=b"k").header.revision
        assert prompt.revisions_until(revision) == [revision]
        if all(put.done() for put in puts):
            break
    revisions = sorted(put.result().header.revision for put in puts)
    everything = loud[0].call_async("KV/Range", key=b"k", range_end=b"l", sort_order="DESCEND")  # A sorted range is returned in one piece.
    assert calm.get(b"whose") == b"calm"
    assert [kv.value for kv in everything.result().kvs] == [MIB] * 70
    for watch in slow:
        assert watch.revisions_until(revisions[-1]) == revisions
    for watch in (prompt, *slow):
        watch.close()
    wait_for("the watches to be let go", lambda: n2.metric("quorate_spaces_watches") == n3.metric("quorate_spaces_watches") == 0)


@contextlib.contextmanager
def secure_node():
    """Starts a TLS node with the spaces red and blue. Yields the node and a factory for TLS clients. `node.etcd` is a plaintext port."""
    with SpacesCluster(1, start=False) as single:
        node, ca = single.members[0], Ca(single.directory / "tls", "ca")
        secure, node.red, node.consul = (f"127.0.0.1:{port}" for port in free_ports(3))
        certificate, key = ca.issue("node", usage="subjectAltName=IP:127.0.0.1,DNS:n1.fleet.test,DNS:*.n1.fleet.test,DNS:red.old.test")
        (single.directory / "secret").write_text("s" * 64)
        clear, node.etcd, node.also_listens = node.etcd, f"http://{node.etcd}", [f"https://{secure}"]
        node.start(*WITH_WORKERS, "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file, "--client-cert-auth", "--bcrypt-cost",
                   "4",
                   "--space-domain", "*.N1.fleet.test.", "--auth-token", f"jwt,sign-method=HS256,priv-key={single.directory / 'secret'}")
        node.etcd, node.secure, node.ca = clear, secure, ca
        single.wait_healthy()
        single.create("red", "--listen", node.red, "--listen-consul", node.consul)
        single.create("blue")
        for name in ("red", "blue", "default"):
            initialize_space(single, name)

        def connect(server_name, space=None, user="nobody", address=secure):
            own, own_key = ca.issue(user)
            return SpaceClient(address, space, grpc.ssl_channel_credentials(ca.file.read_bytes(), own_key.read_bytes(), own.read_bytes()),
                               server_name)
        yield node, connect


def the_tls_server_name_selects_the_space_and_unknown_spaces_are_refused():
    with secure_node() as (node, connect):
        for name, owner in (("red.n1.fleet.test", b"red"), ("BLUE.n1.fleet.test", b"blue"), ("default.n1.fleet.test", b"default"),
                            ("n1.fleet.test", b"default"), ("red.old.test", b"default"), (None, b"default")):
            assert connect(name).get(b"whose") == owner, name
        assert connect("n1.fleet.test", "blue").get(b"whose") == b"blue"
        assert connect(None, address=node.red).get(b"whose") == b"red"
        refused('no space "green"', connect("green.n1.fleet.test").get, b"whose")
        refused("the server name has chosen", connect("red.n1.fleet.test", "default").get, b"whose")
        refused("this port has chosen", connect("blue.n1.fleet.test", address=node.red).get, b"whose")
        member, = connect("blue.n1.fleet.test").call("Cluster/MemberList").members
        assert list(member.clientURLs) == ["https://" + node.secure.replace("127.0.0.1", "blue.n1.fleet.test")]
        context = ssl.create_default_context(cafile=node.ca.file)
        context.load_cert_chain(*node.ca.issue("client"))
        put = urllib.request.Request(f"https://{node.consul}/v1/kv/k", b"v", method="PUT")
        assert urllib.request.urlopen(put, timeout=PATIENCE_SECONDS, context=context).read().strip() == b"true"


def signed_tokens_and_certificates_are_valid_in_only_one_space():
    """All three spaces have a root user at the same auth revision, and share one signing key and one certificate authority."""
    with secure_node() as (node, connect):
        users = {"red": "root@red", "blue": "root@blue", "default": "root"}
        tokens = {name: SpaceClient(node.etcd, name).enable_auth("same") for name in users}
        for own in users:
            for requested in users:
                signed, certified = SpaceClient(node.etcd, requested).with_token(tokens[own]), connect(None, requested, users[own])
                if requested == own:
                    assert signed.get(b"whose") == certified.get(b"whose") == own.encode()
                else:
                    refused("invalid auth token", signed.get, b"whose")
                    refused("permission denied" if requested == "default" else "user name is empty", certified.get, b"whose")


def invalid_space_routing_flags_are_refused():
    for message, *flags in (("small letters", "--listen-etcd", f"{n1.etcd}=Red"), ("--listen-dns", "--listen-dns", "=red"),
                            ("only over TLS", "--space-domain", "fleet.test"),
                            ("own name n1.fleet.test", "--space-domain", "fleet.test", "--auto-tls", "--advertise-etcd", "n1.fleet.test:1")):
        done = subprocess.run([QUORATE, "serve", "--data-dir", cluster.directory / "never", "--listen-admin", n1.admin, *flags],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 2 and message in done.stderr, done.stderr


@contextlib.contextmanager
def shared_cluster():
    global cluster, n1, n2, n3
    with three_nodes() as cluster:
        n1, n2, n3 = cluster.members
        yield


if __name__ == "__main__":
    run([an_auth_token_is_valid_only_in_its_own_space, a_fencing_token_is_valid_only_in_its_own_space,
         exceeding_a_quota_raises_the_alarm_only_in_that_space, a_write_flood_and_stalled_watchers_do_not_block_other_spaces,
         the_tls_server_name_selects_the_space_and_unknown_spaces_are_refused, signed_tokens_and_certificates_are_valid_in_only_one_space,
         invalid_space_routing_flags_are_refused, benchmarks_log_in_to_each_space], setup=shared_cluster)
