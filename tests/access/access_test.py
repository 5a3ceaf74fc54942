#!/usr/bin/env python3
"""Tests the flags that restrict or close ports, and the `access` check in the doctor, the status page and the log."""
import itertools
import json
import pathlib
import socket
import subprocess

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, Cluster, free_ports, run, wait_for
from harness.spaces import SpacesCluster
from secured import DNS_WITHOUT_TOKEN, SPACES, SecuredMember, Security, exchange

ETCD = pathlib.Path(ETCDCTL).with_name("etcd")
FRIEND, STRANGER = "http://friend.test:80", "http://stranger.test:80"
RESTRICTIONS = ("--cors", FRIEND, "--host-whitelist", "127.0.0.1,known.test,::1")
ONLY_ACCESS = ("--ignore", "slow-disk,room,descriptors,backup,one-place,even-voters,spaces")


def send(address, method, path, host, origin=None, more=""):
    """Returns the status of the response, and the origin that it allows."""
    body = '{"key":"YQ==","create_request":{"key":"YQ=="}}' if method == "POST" else ""
    head = f"{method} {path} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {len(body)}\r\n{more}" + (f"Origin: {origin}\r\n" if origin else "")
    with socket.create_connection(address.split(":"), PATIENCE_SECONDS) as link, link.makefile() as response:
        link.sendall(f"{head}\r\n{body}".encode())
        return parse_head(list(itertools.takewhile(str.strip, response)))


def parse_head(lines):
    fields = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines[1:])}
    return int(lines[0].split()[1]), fields.get("access-control-allow-origin")


def send_with_curl(url, *flags):
    done = subprocess.run(["curl", "-si", "--noproxy", "*", "-d", '{"key":"YQ=="}', *map(str, flags), url + "/v3/kv/range"], capture_output=True,
                          text=True, check=True, timeout=PATIENCE_SECONDS)
    assert done.stdout.startswith("HTTP/2"), done
    return parse_head(done.stdout.splitlines())


def answers_of(address):
    websocket = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
    requests = [("POST", "/v3/kv/range", ""), ("POST", "/v3beta/kv/range", ""), ("POST", "/v3/watch", ""), ("OPTIONS", "/v3/kv/put", ""),
                ("GET", "/health", ""), ("GET", "/version", ""), ("GET", "/nothing", ""), ("GET", "/v3/watch", websocket)]
    hosts = ["127.0.0.1:1", "known.test", "[::1]:1", "other.test:1", "known.test.other.test"]
    return {(method, path, host, origin): send(address, method, path, host, origin, more)
            for (method, path, more), host, origin in itertools.product(requests, hosts, (None, FRIEND, STRANGER))}


def restrictions_are_enforced_as_etcd_does_but_other_origins_are_refused():
    table = [(RESTRICTIONS, {STRANGER}), (("--enable-grpc-gateway=false",), {FRIEND, STRANGER}), (("--cors", "*", "--host-whitelist", "*"), set())]
    for flags, refused_origins in table:
        with Cluster(2, start=False) as cluster:
            for member, program in zip(cluster.members, ([str(ETCD)], [QUORATE, "etcd"])):
                client, peer = f"http://{member.etcd}", f"http://{member.peer}"
                command = [*program, "--data-dir", member.data_dir, "--listen-client-urls", client, "--advertise-client-urls", client,
                           "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", *flags]
                with open(member.log, "ab") as log:
                    member.process = subprocess.Popen(command, stdout=log, stderr=log)
            cluster.wait_healthy()
            theirs, ours = (answers_of(member.etcd) for member in cluster.members)
            assert {status for status, _ in theirs.values()} >= ({200, 421} if flags == RESTRICTIONS else {200, 404}), theirs

            # etcd executes the request of any page, and only keeps the browser from reading the response.
            for request, answer in ours.items():
                _, _, host, origin = request
                if origin in refused_origins:
                    is_known = host in ("127.0.0.1:1", "[::1]:1") or (host == "known.test" and flags == RESTRICTIONS)
                    assert answer == (403 if is_known else 421, None), (flags, request)
                else:
                    assert answer == theirs[request], (flags, request)
            assert "has no effect" not in cluster.members[1].log_text()


def restrictions_hold_on_worker_threads_http2_and_the_other_ports():
    with SecuredMember(Security(flags=(*RESTRICTIONS, "--reactors", "2", "--home-connections", "0"))) as member:
        for listener in ("etcd", "admin", ("own", "tenant")):
            address = member.at[listener]
            for host, origin, expected in [("known.test", FRIEND, (200, FRIEND)), ("known.test", STRANGER, (403, None)),
                                           ("other.test", FRIEND, (421, None))]:
                assert send(address, "POST", "/v3/kv/range", host, origin) == expected, (listener, host, origin)
                assert send_with_curl(f"http://{address}", "--http2-prior-knowledge", "-H", f"Host: {host}", "-H", f"Origin: {origin}") == expected


def the_host_whitelist_does_not_apply_to_tls_or_the_metrics_port():
    with SecuredMember(Security(tls=True, as_etcd=True, flags=("--host-whitelist", "known.test"))) as member:
        with member.http("etcd", True) as connection:
            assert exchange(connection, "GET", "/health")[0] == 200
        assert send_with_curl(f"https://{member.at['etcd']}", "--http2", "--cacert", member.ca.file) == (200, "*")
        assert send(member.at["metrics"], "GET", "/livez", "other.test")[0] == 200
        assert send(member.at["admin"], "GET", "/livez", "other.test")[0] == 421


def none_closes_a_port():
    def ports(*flags):
        done = subprocess.run([QUORATE, "serve", "--check-config", *flags], capture_output=True, text=True, check=True, timeout=PATIENCE_SECONDS)
        return {word for word in ("etcd", "admin", "ZooKeeper", "Consul", "DNS") if f" {word} on " in done.stdout.partition("\n")[0]}
    assert ports() == ports("--listen-zookeeper", "none", "--listen-consul", "none", "--listen-dns", "none") == {"etcd", "admin"}
    assert ports("--listen-admin", "none") == {"etcd"}
    assert ports("--listen-etcd", "none", "--listen-admin", "127.0.0.1:1") == {"admin"}
    assert ports("--listen-etcd", "none", "--listen-consul", "127.0.0.1:1") == {"Consul"}


def access_findings(endpoint, *flags):
    """Returns the exit status of the doctor, and its findings by their headlines."""
    done = subprocess.run([QUORATE, "doctor", "--json", "--endpoints", endpoint, *ONLY_ACCESS, *flags], capture_output=True, text=True,
                          timeout=PATIENCE_SECONDS)
    return done.returncode, {one["what"]: one for one in json.loads(done.stdout)["findings"] if one["check"] == "access"}


def wait_for_findings(endpoint, status, *headlines, flags=()):
    def poll():
        actual, findings = access_findings(endpoint, *flags)
        if (actual, set(findings)) != (status, set(headlines)):
            raise ValueError(actual, list(findings))
        return findings
    return wait_for(headlines, poll)


def consul_acls_on_a_member_that_is_declared_open_warn_until_the_other_ports_are_closed():
    with Cluster(1, start=False) as cluster:
        member, consul = cluster.members[0], f"127.0.0.1:{free_ports(1)[0]}"
        cluster.flags = ("--listen-consul", consul, "--consul", "acl.enabled=true,acl.default_policy=deny")
        member.start()
        warning = "space default: the etcd port and the admin port expose what the Consul port protects"
        details = wait_for_findings(member.etcd, 1, warning)[warning]["details"]
        assert [line.partition("): ")[0] for line in details] == [
            f"the etcd port (n1 at {member.etcd}", f"the admin port (n1 at {member.admin}", f"the Consul port (n1 at {consul}"], details
        assert "snapshot" in details[0] and "guards" in details[0], details
        assert member.log_text().count(f"access to {warning}") == 1 and member.metric("quorate_access_warnings") == 1
        status = subprocess.run(["curl", "-s", "--noproxy", "*", f"http://{member.admin}/status.json"], capture_output=True, check=True).stdout
        assert [one["details"] for one in json.loads(status)["health"]["findings"] if one["what"] == warning] == [details]

        member.kill()
        member.start("--listen-etcd", "none", "--enable-grpc-gateway=false")
        wait_for_findings(member.admin, 0, "space default: the client ports are protected")
        with socket.socket() as link:
            assert link.connect_ex(("127.0.0.1", int(member.etcd.partition(":")[2]))) != 0


def acls_need_no_warning_if_administration_needs_root():
    with SecuredMember(Security(consul_policy="deny", znode_acls=True, is_declared_open=False)) as member:
        headlines = [f"space {space}: open to anyone who can connect" for space in SPACES]
        findings = wait_for_findings(member.at["etcd"], 1, *headlines, DNS_WITHOUT_TOKEN)
        for headline in headlines:
            etcd_ports = [line for line in findings[headline]["details"] if "etcd port" in line or "admin port" in line]
            assert etcd_ports and all(line.endswith("administration and backups need root") for line in etcd_ports), findings[headline]
            assert findings[headline]["severity"] == "note"


def spaces_of_other_members_are_grouped_and_their_names_withheld():
    with SpacesCluster(2) as cluster:
        n1 = cluster.members[0]
        for name in "abcdefg":
            cluster.create(name, "--on", "n2")
        default_open, others_open = (f"{spaces}: open to anyone who can connect" for spaces in ("space default", "spaces a, b, c, d, e and others"))
        wait_for_findings(n1.etcd, 0, default_open, others_open)

        cluster.call("auth/user/add", {"name": "root", "options": {"no_password": True}}, "g")
        cluster.quorate("auth", "enable", "--space", "g")
        warning = "space g: the etcd port and the admin port expose what the login of its users protects"
        fix = wait_for_findings(n1.etcd, 1, default_open, others_open, warning)[warning]["mend"][0]["command"]
        wait_for_findings(n1.etcd, 0, default_open, "space a: open to anyone who can connect", flags=("--space", "a"))

        assert fix == "quorate user add root && quorate auth enable", fix
        cluster.call("auth/user/add", {"name": "root", "options": {"no_password": True}})
        cluster.quorate("auth", "enable")
        protected = ": the client ports are protected"
        wait_for_findings(n1.admin, 0, "space default" + protected, "space g" + protected, others_open)
        findings = wait_for_findings(n1.etcd, 0, "space default" + protected, "some spaces" + protected,
                                     "some spaces: open to anyone who can connect")
        assert "127.0.0" not in json.dumps(findings), findings


if __name__ == "__main__":
    run([restrictions_are_enforced_as_etcd_does_but_other_origins_are_refused, restrictions_hold_on_worker_threads_http2_and_the_other_ports,
         the_host_whitelist_does_not_apply_to_tls_or_the_metrics_port, none_closes_a_port,
         consul_acls_on_a_member_that_is_declared_open_warn_until_the_other_ports_are_closed, acls_need_no_warning_if_administration_needs_root,
         spaces_of_other_members_are_grouped_and_their_names_withheld])
