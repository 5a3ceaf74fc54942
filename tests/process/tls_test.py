#!/usr/bin/env python3
"""TLS on the client port and between members, with the real etcdctl, curl and certificates of the openssl command line."""
import json
import pathlib
import socket
import ssl
import subprocess
import tempfile

from harness.certificates import Ca
from harness.cluster import ETCDCTL, PATIENCE_SECONDS, PATIENT_ETCDCTL, QUORATE, Cluster, free_ports, run, wait_for

IDLE_BYTES_MAX = 64 << 10
GROWTH_BYTES_MAX = 64 << 20


class Tls:
    """A CA, a server's and a client's certificate in a folder, and the flags that name them."""

    def __init__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="quorate-tls-")
        self.ca = Ca(self.folder.name, "ca")
        self.server, self.server_key = self.ca.issue("server")
        self.client, self.client_key = self.ca.issue("root", "client")

    def serve(self, mutual=False):
        flags = ["--cert-file", str(self.server), "--key-file", str(self.server_key)]
        return flags + (["--trusted-ca-file", str(self.ca.file), "--client-cert-auth"] if mutual else [])

    def peers(self):
        return ["--peer-cert-file", str(self.server), "--peer-key-file", str(self.server_key),
                "--peer-trusted-ca-file", str(self.ca.file), "--peer-client-cert-auth"]

    def show(self, client=True, ca=None):
        """What etcdctl and quorate are told."""
        flags = ["--cacert", str(ca or self.ca.file)]
        return flags + (["--cert", str(self.client), "--key", str(self.client_key)] if client else [])

    def context(self, client=True):
        context = ssl.create_default_context(cafile=str(self.ca.file))
        if client:
            context.load_cert_chain(str(self.client), str(self.client_key))
        return context


def command(*arguments):
    return subprocess.run([str(a) for a in arguments], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def etcdctl(member, tls_flags, *arguments):
    return command(ETCDCTL, "--endpoints", f"https://{member.etcd}", *PATIENT_ETCDCTL, *tls_flags, *arguments)


def refused(member, tls_flags):
    """A get by somebody who is to be refused; etcdctl tries until its time is over."""
    return command(ETCDCTL, "--endpoints", f"https://{member.etcd}", "--dial-timeout=2s", "--command-timeout=2s", *tls_flags, "get", "k")


def ready(member, tls_flags):
    wait_for(f"{member.name} to serve", lambda: etcdctl(member, tls_flags, "endpoint", "health").returncode == 0)


def first_event_with_curl(member, *flags):
    """Watches the key "k" from its first revision. Returns the first response that has events, or curl's error."""
    request = '{"create_request":{"key":"aw==","start_revision":"1"}}'
    words = ["curl", "-sS", "--no-buffer", "--max-time", str(PATIENCE_SECONDS), *flags, f"https://{member.etcd}/v3/watch", "-d", request]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as curl:
        try:
            return next((line for line in curl.stdout if '"events"' in line or line.startswith("curl:")), "")
        finally:
            curl.kill()


def lone(flags):
    return Cluster(1, start=False, flags=flags)


def etcdctl_and_curl_speak_tls():
    tls = Tls()
    with lone(tls.serve()) as cluster:
        member = cluster.members[0].start()
        show = tls.show(client=False)
        ready(member, show)
        assert etcdctl(member, show, "put", "k", "v").stdout == "OK\n"
        assert etcdctl(member, show, "get", "k", "--print-value-only").stdout == "v\n"
        watch = subprocess.Popen([ETCDCTL, "--endpoints", f"https://{member.etcd}", *show, "watch", "k", "--rev", "1"],
                                 stdout=subprocess.PIPE, text=True)
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "k\n", "v\n"]
        watch.kill()
        watch.wait()
        listed = json.loads(etcdctl(member, show, "member", "list", "-w", "json").stdout)["members"][0]
        assert listed["clientURLs"] == [f"https://{member.etcd}"], listed
        for version in ("--http1.1", "--http2"):  # one port; ALPN tells which
            ask = lambda path, *more: command("curl", "-sS", version, "--cacert", tls.ca.file, f"https://{member.etcd}{path}", *more)  # noqa: E731
            health = ask("/health")
            assert json.loads(health.stdout)["health"] == "true", health.stdout + health.stderr
            assert "etcd_server_has_leader 1" in ask("/metrics").stdout
            put = ask("/v3/kv/put", "-d", '{"key":"aw==","value":"dg=="}')
            assert "revision" in put.stdout, put.stdout + put.stderr
            watched = first_event_with_curl(member, version, "--cacert", tls.ca.file)
            assert '"value":"dg=="' in watched, watched
        plain = command("curl", "-sS", f"http://{member.etcd}/health")
        assert "Client sent an HTTP request to an HTTPS server" in plain.stdout, plain.stdout + plain.stderr
        old = command("curl", "-sS", "--tls-max", "1.1", "--cacert", tls.ca.file, f"https://{member.etcd}/health")
        assert old.returncode != 0 and not old.stdout, "TLS 1.1 was taken"
        other = refused(member, ["--cacert", str(Ca(tls.folder.name, "other").file)])
        assert other.returncode != 0, other.stdout
        # Old clients know no cipher that HTTP/2 allows; HTTP/1.1 allows theirs.
        for version in ("--http1.1", "--http2"):
            old = command("curl", "-sS", version, "--tls-max", "1.2", "--ciphers", "ECDHE-ECDSA-AES128-SHA", "--cacert", tls.ca.file,
                          f"https://{member.etcd}/health")
            assert "true" in old.stdout, old.stdout + old.stderr
        # The answer comes while the client is still speaking, and arrives.
        long = pathlib.Path(tls.folder.name) / "long"
        long.write_bytes(bytes(20 << 20))
        done = command("curl", "-sS", "--http1.1", "-H", "Expect:", "--cacert", tls.ca.file, f"https://{member.etcd}/v3/kv/put", "--data-binary",
                       f"@{long}", "-w", "%{http_code}")
        assert "413" in done.stdout, done.stdout + done.stderr


def tls_where_there_is_none_is_answered_and_logged():
    with lone([]) as cluster:
        member = cluster.members[0].start()
        wait_for("the server", member.healthy)
        assert command("curl", "-sS", "-k", f"https://{member.etcd}/health").returncode != 0
        wait_for("the reason", lambda: "it speaks TLS, and this address does not" in member.log_text())
        with socket.create_connection(member.etcd.split(":"), timeout=PATIENCE_SECONDS) as s:
            s.sendall(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03")
            assert s.recv(100).startswith(b"HTTP/1.1 400"), "clients of Go tell by this what is wrong"


def the_certificates_of_kubernetes_documentation_make_a_cluster():
    """Their keyUsage lacks digitalSignature, which Go does not ask for; the real etcdctl speaks TLS 1.2, where OpenSSL would not sign."""
    tls = Tls()
    usage = "keyUsage=keyEncipherment,dataEncipherment\nextendedKeyUsage=serverAuth,clientAuth"
    tls.ca.issue("server", usage=usage)
    tls.ca.issue("root", "client", usage=usage)
    with Cluster(3, start=False, flags=[*tls.peers(), *tls.serve(mutual=True)]) as cluster:
        members = [member.start() for member in cluster.members]
        for member in members:
            ready(member, tls.show())
        assert etcdctl(members[0], tls.show(), "put", "k", "v").stdout == "OK\n"
        done = command(QUORATE, "kv", "get", "k", "--endpoints", members[1].etcd, *tls.show())
        assert done.returncode == 0 and "v" in done.stdout, done.stderr


def an_older_tls_is_refused_when_the_flag_says_so():
    tls = Tls()
    with lone([*tls.serve(), "--tls-min-version", "TLS1.3"]) as cluster:
        member = cluster.members[0].start()
        ready(member, tls.show(client=False))
        ask = lambda *how: command("curl", "-sS", *how, "--cacert", tls.ca.file, f"https://{member.etcd}/health")  # noqa: E731
        assert "true" in ask("--tlsv1.3").stdout
        old = ask("--tls-max", "1.2")
        assert old.returncode != 0 and not old.stdout, "TLS 1.2 was taken"


def an_address_with_http_beside_one_with_https_is_in_the_clear():
    tls = Tls()
    with lone(tls.serve()) as cluster:
        member = cluster.members[0]
        secret, clear = (f"127.0.0.1:{port}" for port in free_ports(2))
        member.also_listens = [f"https://{secret}", f"http://{clear}"]
        member.start()
        ready(member, tls.show(client=False))
        cluster.etcdctl("put", "k", "v", endpoints=f"http://{clear}")
        assert command(ETCDCTL, "--endpoints", f"https://{secret}", *tls.show(client=False), "get", "k", "--print-value-only").stdout == "v\n"
        listed = cluster.etcdctl("member", "list", endpoints=f"http://{clear}").stdout
        assert f"https://{secret},http://{clear}" in listed, listed


def our_commands_speak_tls():
    tls = Tls()
    with lone(tls.serve(mutual=True)) as cluster:
        member = cluster.members[0].start()
        show = tls.show()
        ready(member, show)
        quorate = lambda *a: command(QUORATE, *a)  # noqa: E731
        assert quorate("kv", "put", "a", "b", "--endpoints", member.etcd, *show).returncode == 0
        got = quorate("kv", "get", "a", "--endpoints", f"https://{member.etcd}", *show)
        assert "b" in got.stdout, got.stdout + got.stderr
        bench = quorate("bench", "put", "--endpoints", f"https://{member.etcd}", "--conns", "4", "--operations", "1000", *show)
        assert bench.returncode == 0, bench.stdout + bench.stderr
        bare = quorate("kv", "get", "a", "--endpoints", f"https://{member.etcd}", *tls.show(client=False))
        assert bare.returncode == 2 and "wants a certificate" in bare.stderr, bare.stderr
        trusting = quorate("kv", "get", "a", "--endpoints", f"https://{member.etcd}", "--insecure-skip-verify",
                           "--cert", str(tls.client), "--key", str(tls.client_key))
        assert trusting.returncode == 0, trusting.stderr
        unknown = quorate("kv", "get", "a", "--endpoints", f"https://{member.etcd}")
        assert unknown.returncode == 2 and "certificate is refused" in unknown.stderr, unknown.stderr


def import_and_check_speak_tls_for_a_user():
    tls = Tls()
    with lone([*tls.serve(), "--cluster-token", "source", "--bcrypt-cost", "4"]) as source, Cluster(1) as destination:
        member = source.members[0].start()
        show = tls.show(client=False)
        ready(member, show)
        for words in (["put", "k", "v"], ["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            done = etcdctl(member, show, *words)
            assert done.returncode == 0, (words, done.stderr)
        done = command(QUORATE, "import", "etcd", f"https://{member.etcd}", "--from-cacert", tls.ca.file, "--from-user", "root:pw",
                       "--to", destination.endpoints, "--once", "--drop-unsupported")
        assert done.returncode == 0, done.stdout + done.stderr
        assert destination.etcdctl("get", "k", "--print-value-only").stdout == "v\n"
        done = command(QUORATE, "check", "datascale", "--endpoints", f"https://{member.etcd}", *show, "--user", "root:pw", "--timeout", "60")
        assert done.returncode == 0 and "PASS" in done.stdout, done.stdout + done.stderr


def the_name_in_a_certificate_is_the_user():
    tls = Tls()
    with lone([*tls.serve(mutual=True), "--bcrypt-cost", "4"]) as cluster:
        member = cluster.members[0].start()
        root = tls.show()  # its certificate says so
        ready(member, root)
        for words in (["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["user", "add", "reader:pw"], ["role", "add", "reads"],
                      ["role", "grant-permission", "reads", "read", "a", "b"], ["user", "grant-role", "reader", "reads"], ["auth", "enable"],
                      ["put", "a", "1"]):
            done = etcdctl(member, root, *words)
            assert done.returncode == 0, (words, done.stderr)
        certificate, key = tls.ca.issue("reader")
        reader = ["--cacert", str(tls.ca.file), "--cert", str(certificate), "--key", str(key)]
        assert etcdctl(member, reader, "get", "a", "--print-value-only").stdout == "1\n"
        assert "permission denied" in etcdctl(member, reader, "put", "a", "2").stderr
        assert etcdctl(member, [*reader, "--user", "root:pw"], "put", "a", "2").returncode == 0  # a token counts for more
        certificate, key = tls.ca.issue("nobody")
        unknown = etcdctl(member, ["--cacert", str(tls.ca.file), "--cert", str(certificate), "--key", str(key)], "get", "a")
        assert unknown.returncode != 0 and unknown.stdout == "", unknown.stdout + unknown.stderr


def who_is_not_known_is_refused_with_a_logged_reason():
    tls = Tls()
    with lone(tls.serve(mutual=True)) as cluster:
        member = cluster.members[0].start()
        ready(member, tls.show())
        assert refused(member, tls.show(client=False)).returncode != 0
        wait_for("the reason", lambda: "the other end shows no certificate" in member.log_text())
        foreign = Ca(pathlib.Path(tls.folder.name) / "foreign", "foreign")
        certificate, key = foreign.issue("root")
        assert refused(member, ["--cacert", str(tls.ca.file), "--cert", str(certificate), "--key", str(key)]).returncode != 0
        wait_for("the reason", lambda: "unable to get local issuer certificate" in member.log_text())
        certificate, key = tls.ca.issue("root", "expired", expired=True)
        assert refused(member, ["--cacert", str(tls.ca.file), "--cert", str(certificate), "--key", str(key)]).returncode != 0
        wait_for("the reason", lambda: "certificate has expired: \"root\" ended on " in member.log_text())
        assert etcdctl(member, tls.show(), "put", "k", "v").returncode == 0


def revoked_certificates_are_refused():
    tls = Tls()
    other, other_key = tls.ca.issue("other")
    with lone([*tls.serve(mutual=True), "--client-crl-file", str(tls.ca.revoke(other))]) as cluster:
        member = cluster.members[0].start()
        ready(member, tls.show())
        assert refused(member, ["--cacert", str(tls.ca.file), "--cert", str(other), "--key", str(other_key)]).returncode != 0
        wait_for("the reason", lambda: "certificate revoked" in member.log_text())
        tls.ca.revoke(other, tls.client)
        assert refused(member, tls.show()).returncode != 0, "the changed list was not taken"


def revoked_certificates_are_refused_on_zookeepers_port():
    tls = Tls()
    other, other_key = tls.ca.issue("other")
    store = tls.ca.folder / "store.pem"
    store.write_text(tls.server_key.read_text() + tls.server.read_text())
    port, = free_ports(1)
    settings = f"secureClientPort={port},secureClientPortAddress=127.0.0.1,ssl.keyStore.location={store},ssl.trustStore.location={tls.ca.file}"

    def list_root(certificate, key):
        return command(QUORATE, "znode", "ls", "/", "--servers", f"127.0.0.1:{port}", "--timeout", "2s",
                       "--cacert", tls.ca.file, "--cert", certificate, "--key", key)

    with lone([*tls.serve(mutual=True), "--client-crl-file", str(tls.ca.revoke(other)), "--zookeeper", settings]) as cluster:
        member = cluster.members[0].start()
        wait_for("a valid client", lambda: list_root(tls.client, tls.client_key).returncode == 0)
        assert list_root(other, other_key).returncode != 0
        wait_for("the reason", lambda: "certificate revoked" in member.log_text())


def certificate_and_ca_are_replaced_while_serving():
    tls = Tls()
    with lone(tls.serve(mutual=True)) as cluster:
        member = cluster.members[0].start()
        ready(member, tls.show())
        watch = subprocess.Popen([ETCDCTL, "--endpoints", f"https://{member.etcd}", *tls.show(), "watch", "k"], stdout=subprocess.PIPE, text=True)
        wait_for("the watch", lambda: member.metric("quorate_etcd_calls") >= 1)
        # A file that is none changes nothing.
        good = tls.server.read_bytes()
        tls.server.write_text("half a certificate")
        assert etcdctl(member, tls.show(), "put", "x", "1").returncode == 0
        assert "the old ones stay in use" in member.log_text()
        tls.server.write_bytes(good)
        # Another CA signs everybody anew.
        old_ca, old_client = tls.ca.file.read_bytes(), (tls.client.read_bytes(), tls.client_key.read_bytes())
        tls.ca = Ca(tls.folder.name, "ca")
        tls.ca.issue("server")
        old = pathlib.Path(tls.folder.name) / "old"
        old.mkdir()
        for name, content in (("ca.pem", old_ca), ("c.pem", old_client[0]), ("c.key", old_client[1])):
            (old / name).write_bytes(content)
        stranger = refused(member, ["--cacert", str(tls.ca.file), "--cert", str(old / "c.pem"), "--key", str(old / "c.key")])
        assert stranger.returncode != 0, "the old CA's client was let in"
        tls.ca.issue("root", "client")
        assert etcdctl(member, tls.show(), "put", "k", "new").returncode == 0
        assert [watch.stdout.readline() for _ in range(3)] == ["PUT\n", "k\n", "new\n"], "the watch from before lives on"
        watch.kill()
        watch.wait()


def an_idle_connection_costs_little_and_one_that_never_shakes_hands_is_closed():
    tls = Tls()
    with lone(tls.serve(mutual=True)) as cluster:
        member = cluster.members[0].start()
        ready(member, tls.show())
        host, port = member.etcd.split(":")
        context = tls.context()
        context.set_alpn_protocols(["h2"])
        preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"\x00\x00\x00\x04\x00\x00\x00\x00\x00"

        def connect():
            s = context.wrap_socket(socket.create_connection((host, int(port)), timeout=30), server_hostname=host)
            s.sendall(preface)
            s.recv(4096)
            return s

        silent = [socket.create_connection((host, int(port)), timeout=30) for _ in range(20)]
        for s in silent[:10]:
            s.sendall(b"\x16\x03\x01\x02\x00\x01")
        warm = [connect() for _ in range(50)]
        before, count = member.resident_bytes(), 300
        idle = [connect() for _ in range(count)]
        each = (member.resident_bytes() - before) / count
        print(f"      {each / 1024:.1f} KiB per idle HTTP/2 connection over mutual TLS")
        assert each < IDLE_BYTES_MAX, each
        for s in warm + idle:
            s.close()
        for s in silent:
            try:
                while s.recv(4096):
                    pass
            except ConnectionError:
                pass
        assert "the TLS handshake did not end in time" in member.log_text()
        before = member.resident_bytes()
        for _ in range(100):
            with socket.create_connection((host, int(port)), timeout=10) as s:
                try:
                    s.sendall(b"\x16\x03\x01\x40\x00" + b"\x42" * 16384)
                    s.recv(100)
                except ConnectionError:
                    pass
        assert member.resident_bytes() - before < GROWTH_BYTES_MAX
        assert etcdctl(member, tls.show(), "put", "k", "v").returncode == 0
        assert member.metric("quorate_etcd_tls_failures_total") >= 120


def members_speak_mutual_tls_and_outlive_their_leader():
    tls = Tls()
    with Cluster(3, flags=tls.peers()) as cluster:
        cluster.etcdctl("put", "before", "1")
        leader = cluster.leader()
        # What is sent between them cannot be read.
        host, port = leader.peer.split(":")
        with ssl._create_unverified_context().wrap_socket(socket.create_connection((host, int(port)), timeout=10)) as s:
            try:
                assert not s.recv(10), "a stranger without a certificate was let in"
            except ssl.SSLError:
                pass
        peers = [url for m in json.loads(cluster.etcdctl("member", "list", "-w", "json").stdout)["members"] for url in m["peerURLs"]]
        assert sorted(peers) == sorted(f"https://{m.peer}" for m in cluster.members), peers
        # New certificates for everybody, under way; then the leader dies and its place is taken.
        tls.ca = Ca(tls.folder.name, "ca")
        tls.ca.issue("server")
        leader.kill()
        others = [m for m in cluster.members if m is not leader]
        wait_for("a write without the old leader",
                 lambda: cluster.etcdctl("put", "after", "2", endpoints=others[0].etcd, check=False).returncode == 0)
        leader.start()  # shows the new certificate, and trusts the new CA
        cluster.wait_healthy()
        assert cluster.etcdctl("get", "after", "--print-value-only", endpoints=leader.etcd).stdout == "2\n"
        cluster.wait_equal_hashes()


def certificates_are_made_where_none_are_given():
    with Cluster(3, start=False, flags=["--auto-tls", "--peer-auto-tls"]) as cluster:
        unchecked = ["--insecure-transport=false", "--insecure-skip-tls-verify"]
        members = [member.start() for member in cluster.members]
        for member in members:
            ready(member, unchecked)
        assert etcdctl(members[0], unchecked, "put", "k", "v").stdout == "OK\n"
        assert etcdctl(members[1], unchecked, "get", "k", "--print-value-only").stdout == "v\n"
        assert f"https://{members[2].peer}" in etcdctl(members[0], unchecked, "member", "list").stdout
        checks = Tls()
        assert refused(members[0], checks.show(client=False)).returncode != 0, "a client that checks believed it"


def a_member_of_a_foreign_ca_and_one_without_tls_are_refused():
    tls, foreign = Tls(), Tls()
    with Cluster(3, start=False) as cluster:
        first, second, third = cluster.members
        first.start(*tls.peers())
        second.start(*tls.peers())
        wait_for("two members", lambda: first.healthy() and second.healthy())
        third.start(*foreign.peers())
        wait_for("the reason at the newcomer", lambda: "does not trust the CA" in third.log_text() or "certificate is refused" in third.log_text())
        wait_for("the reason at the member", lambda: "TLS is not possible with it" in first.log_text() + second.log_text())
        assert third.metric("quorate_peer_links") == 0
        third.kill()
        third.log.unlink()
        third.start()
        wait_for("advice at the newcomer", lambda: "give this node --peer-cert-file" in third.log_text())
        wait_for("advice at the member", lambda: "it speaks without TLS" in first.log_text() + second.log_text())
        third.kill()
        third.start(*tls.peers())
        cluster.wait_healthy()
        cluster.etcdctl("put", "k", "v")
        cluster.wait_equal_hashes()


def a_member_of_another_name_is_refused():
    tls = Tls()
    only_server = [*tls.peers(), "--peer-cert-allowed-cn", "server"]
    with Cluster(3, start=False) as cluster:
        first, second, third = cluster.members
        first.start(*only_server)
        second.start(*only_server)
        wait_for("two members", lambda: first.healthy() and second.healthy())
        tls.server, tls.server_key = tls.client, tls.client_key
        third.start(*tls.peers())
        wait_for("the reason", lambda: "the name that this end allows" in first.log_text() + second.log_text())
        wait_for("its ports", lambda: "is serving" in third.log_text())  # its first call comes before them
        assert third.metric("quorate_peer_links") == 0


def a_newcomer_joins_over_tls():
    tls = Tls()
    with Cluster(2, start=False, flags=tls.peers()) as cluster:
        first, newcomer = cluster.members
        cluster.size = 1
        first.start("--advertise-peer", first.peer)
        wait_for("the first", first.healthy)
        added = command(QUORATE, "member", "add", newcomer.name, "--peer", f"https://{newcomer.peer}", "--endpoints", first.etcd)
        assert added.returncode == 0, added.stderr
        newcomer.start("--join", "--initial-cluster", f"{first.name}={first.peer}", "--listen-peer", newcomer.peer)
        wait_for("the newcomer to vote", lambda: newcomer.healthy() and not newcomer.status()["learner"])
        cluster.etcdctl("put", "k", "v", endpoints=first.etcd)
        cluster.wait_equal_hashes()


def what_does_not_make_sense_is_refused_at_the_start():
    tls = Tls()
    for flags, words in ((["--cert-file", tls.server], "--key-file"),
                         (["--trusted-ca-file", tls.ca.file], "means nothing without"),
                         (["--listen-etcd", "https://127.0.0.1:1"], "https:// needs --cert-file"),
                         (["--cert-file", tls.server, "--key-file", tls.client_key], "key values mismatch"),
                         (["--cert-file", "/nowhere.pem", "--key-file", tls.server_key], "/nowhere.pem: cannot be read"),
                         (["--peer-cert-file", tls.server, "--peer-key-file", tls.server_key, "--initial-cluster", "n1=http://127.0.0.1:1"],
                          "contradict each other")):
        with tempfile.TemporaryDirectory() as data:
            done = command(QUORATE, "serve", "--data-dir", f"{data}/d", *flags)
        assert done.returncode == 2 and words in done.stderr, (flags, done.stderr)


if __name__ == "__main__":
    run([etcdctl_and_curl_speak_tls, tls_where_there_is_none_is_answered_and_logged,
         the_certificates_of_kubernetes_documentation_make_a_cluster, an_older_tls_is_refused_when_the_flag_says_so,
         an_address_with_http_beside_one_with_https_is_in_the_clear, our_commands_speak_tls,
         import_and_check_speak_tls_for_a_user, the_name_in_a_certificate_is_the_user,
         who_is_not_known_is_refused_with_a_logged_reason, revoked_certificates_are_refused,
         revoked_certificates_are_refused_on_zookeepers_port,
         certificate_and_ca_are_replaced_while_serving, an_idle_connection_costs_little_and_one_that_never_shakes_hands_is_closed,
         members_speak_mutual_tls_and_outlive_their_leader, a_member_of_a_foreign_ca_and_one_without_tls_are_refused,
         certificates_are_made_where_none_are_given, a_member_of_another_name_is_refused, a_newcomer_joins_over_tls,
         what_does_not_make_sense_is_refused_at_the_start])
