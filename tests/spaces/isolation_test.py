#!/usr/bin/python3
"""Tests that the users, quota, request floods and slow watchers of one space do not affect other spaces."""
import contextlib
import ssl
import subprocess
import urllib.request

import grpc
from fleet import PATIENCE_SECONDS, QUORATE, Fleet, b64, free_ports, run, wait_for
from certificates import Ca
from tenant import EDGES, Tenant, Watch, refused, settle_in, three_nodes

MIB = b"x" * (1 << 20)


def create(*names, flags=()):
    for name in names:
        fleet.create(name, "--on", "n1", *flags)
        settle_in(fleet, name)


def an_auth_token_is_valid_only_in_its_own_space():
    create("red", "blue")
    tokens = {name: Tenant(n1.etcd, name).enable_users(name) for name in ("red", "blue")}
    for node in fleet.members:
        # This check comes first: a node that has not yet used the space must not assume that the space has no users.
        refused("user name is empty", fleet.call, "maintenance/snapshot", space="blue", at=node)
        assert Tenant(node.etcd, "red").showing(tokens["red"]).get(b"whose") == b"red"
        stranger = Tenant(node.etcd, "blue").showing(tokens["red"])
        refused("invalid auth token", stranger.get, b"whose")
        refused("invalid auth token", stranger.call, "KV/Put", key=b"k")
        assert "invalid auth token" in Watch(stranger, key=b"k").created.cancel_reason
        refused("authentication failed", stranger.call, "Auth/Authenticate", name="root", password="red")
    assert not Tenant(n1.etcd).call("Auth/AuthStatus").enabled


def a_fencing_token_is_valid_only_in_its_own_space():
    create("locked", "unlocked")
    for name in ("locked", "unlocked"):
        fleet.call("locks/guard", {"name": "l", "prefix": b64("guarded/")}, name, n3)
    fence = {"quorate-fence": fleet.call("locks/acquire", {"name": "l", "ttl_ms": 600_000}, "locked", n3)["ticket"]["token"]}
    fleet.call("kv/put", {"key": b64("guarded/k")}, "locked", n2, fence)
    refused("fenced", fleet.call, "kv/put", {"key": b64("guarded/k")}, "unlocked", n2, fence)


def exceeding_a_quota_raises_the_alarm_only_in_that_space():
    create("full", "roomy", flags=("--quota", "1MiB"))
    full = Tenant(n2.etcd, "full")
    refused("database space exceeded", full.call, "KV/Put", key=b"k", value=MIB)
    refused("database space exceeded", full.call, "KV/Put", key=b"k")
    assert full.call("Maintenance/Status").dbSizeQuota == len(MIB)
    for other in (Tenant(n2.etcd, "roomy"), Tenant(n2.etcd)):
        other.call("KV/Put", key=b"k")
        assert not other.call("Maintenance/Alarm").alarms
    alarm, = full.call("Maintenance/Alarm").alarms
    full.call("Maintenance/Alarm", action="DEACTIVATE", memberID=alarm.memberID, alarm=alarm.alarm)
    full.call("KV/Put", key=b"k")


def a_write_flood_and_stalled_watchers_do_not_block_other_spaces():
    """Sends more than a peer link's limit of 64 MiB at once, and then reads all of it in one response."""
    create("loud", "calm")
    slow = [Watch(Tenant(node.etcd, "loud"), key=b"k", range_end=b"l") for node in (n2, n3)]
    calm = Tenant(n3.etcd, "calm")
    prompt, loud = Watch(calm, key=b"k"), [Tenant(n3.etcd, "loud") for _ in range(10)]
    puts = [loud[number % 10].begin("KV/Put", key=b"k%d" % number, value=MIB) for number in range(70)]
    while True:
        revision = calm.call("KV/Put", key=b"k").header.revision
        assert prompt.revisions_until(revision) == [revision]
        if all(put.done() for put in puts):
            break
    revisions = sorted(put.result().header.revision for put in puts)
    everything = loud[0].begin("KV/Range", key=b"k", range_end=b"l", sort_order="DESCEND")  # A sorted range is returned in one piece.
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
    with Fleet(1, start=False) as lone:
        node, ca = lone.members[0], Ca(lone.directory / "tls", "ca")
        secure, node.red, node.consul = (f"127.0.0.1:{port}" for port in free_ports(3))
        certificate, key = ca.issue("node", usage="subjectAltName=IP:127.0.0.1,DNS:n1.fleet.test,DNS:*.n1.fleet.test,DNS:red.old.test")
        (lone.directory / "secret").write_text("s" * 64)
        clear, node.etcd, node.also_listens = node.etcd, f"http://{node.etcd}", [f"https://{secure}"]
        node.start(*EDGES, "--cert-file", certificate, "--key-file", key, "--trusted-ca-file", ca.file, "--client-cert-auth", "--bcrypt-cost", "4",
                   "--space-domain", "*.N1.fleet.test.", "--auth-token", f"jwt,sign-method=HS256,priv-key={lone.directory / 'secret'}")
        node.etcd, node.secure, node.ca = clear, secure, ca
        lone.wait_healthy()
        lone.create("red", "--listen", node.red, "--listen-consul", node.consul)
        lone.create("blue")
        for name in ("red", "blue", "default"):
            settle_in(lone, name)

        def tenant(server_name, space=None, user="nobody", address=secure):
            own, own_key = ca.issue(user)
            return Tenant(address, space, grpc.ssl_channel_credentials(ca.file.read_bytes(), own_key.read_bytes(), own.read_bytes()), server_name)
        yield node, tenant


def the_tls_server_name_selects_the_space_and_unknown_spaces_are_refused():
    with secure_node() as (node, tenant):
        for name, whose in (("red.n1.fleet.test", b"red"), ("BLUE.n1.fleet.test", b"blue"), ("default.n1.fleet.test", b"default"),
                            ("n1.fleet.test", b"default"), ("red.old.test", b"default"), (None, b"default")):
            assert tenant(name).get(b"whose") == whose, name
        assert tenant("n1.fleet.test", "blue").get(b"whose") == b"blue"
        assert tenant(None, address=node.red).get(b"whose") == b"red"
        refused('no space "green"', tenant("green.n1.fleet.test").get, b"whose")
        refused("the server name has chosen", tenant("red.n1.fleet.test", "default").get, b"whose")
        refused("this port has chosen", tenant("blue.n1.fleet.test", address=node.red).get, b"whose")
        member, = tenant("blue.n1.fleet.test").call("Cluster/MemberList").members
        assert list(member.clientURLs) == ["https://" + node.secure.replace("127.0.0.1", "blue.n1.fleet.test")]
        context = ssl.create_default_context(cafile=node.ca.file)
        context.load_cert_chain(*node.ca.issue("client"))
        put = urllib.request.Request(f"https://{node.consul}/v1/kv/k", b"v", method="PUT")
        assert urllib.request.urlopen(put, timeout=PATIENCE_SECONDS, context=context).read().strip() == b"true"


def signed_tokens_and_certificates_are_valid_in_only_one_space():
    """All three spaces have a root user at the same auth revision, and share one signing key and one certificate authority."""
    with secure_node() as (node, tenant):
        users = {"red": "root@red", "blue": "root@blue", "default": "root"}
        tokens = {name: Tenant(node.etcd, name).enable_users("same") for name in users}
        for own in users:
            for asked in users:
                signed, certified = Tenant(node.etcd, asked).showing(tokens[own]), tenant(None, asked, users[own])
                if asked == own:
                    assert signed.get(b"whose") == certified.get(b"whose") == own.encode()
                else:
                    refused("invalid auth token", signed.get, b"whose")
                    refused("permission denied" if asked == "default" else "user name is empty", certified.get, b"whose")


def invalid_space_routing_flags_are_refused():
    for words, *flags in (("small letters", "--listen-etcd", f"{n1.etcd}=Red"), ("--listen-dns", "--listen-dns", "=red"),
                          ("in TLS only", "--space-domain", "fleet.test"),
                          ("own name n1.fleet.test", "--space-domain", "fleet.test", "--auto-tls", "--advertise-etcd", "n1.fleet.test:1")):
        done = subprocess.run([QUORATE, "serve", "--data-dir", fleet.directory / "never", "--listen-admin", n1.admin, *flags],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 2 and words in done.stderr, done.stderr


if __name__ == "__main__":
    with three_nodes() as fleet:
        n1, n2, n3 = fleet.members
        run([an_auth_token_is_valid_only_in_its_own_space, a_fencing_token_is_valid_only_in_its_own_space,
             exceeding_a_quota_raises_the_alarm_only_in_that_space, a_write_flood_and_stalled_watchers_do_not_block_other_spaces,
             the_tls_server_name_selects_the_space_and_unknown_spaces_are_refused, signed_tokens_and_certificates_are_valid_in_only_one_space,
             invalid_space_routing_flags_are_refused])
