#!/usr/bin/env python3
"""Tests /v1/snapshot with files that are larger than any other request or log entry."""
import contextlib
import copy
import gzip
import http.client
import random
import subprocess

from harness import cluster
from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, assert_growth_below, free_ports, wait_for
from harness.consul.hosts import Hosts
from harness.consul.servers import CONSUL, Quorate, run, same
from command_line_test import SECRET, consul
from discovery import Agent, quorate, token_file

MIB = 1 << 20
PROGRAMS = [(cluster.QUORATE, "consul"), *([[CONSUL]] if CONSUL.exists() else [])]


def values(mib):
    return ((f"kv/data/{i}", random.Random(i).randbytes(MIB // 2)) for i in range(2 * mib))


def fill(server, mib=18):
    for path, value in values(mib):
        server.put(path, value).good


@contextlib.contextmanager
def expect_restore(server, mib=18):
    server.delete("kv/data/1?recurse").good
    server.put("kv/later").good
    yield
    same((server.retry("GET", "kv/later").code, [path for path, value in values(mib) if server.get(path + "?raw").body != value]), (404, []))


def save_and_restore(server, mib=18, **variables):
    file = server.cluster.directory / "backup"
    for saver, restorer in zip(PROGRAMS, reversed(PROGRAMS)):
        same(consul("snapshot", "save", file, program=saver, **server.environment | variables)[::2], (0, ""))
        with expect_restore(server, mib):
            same(consul("snapshot", "restore", file, program=restorer, **server.environment | variables), (0, "Restored snapshot\n", ""))


def save_and_restore_with_curl(server, url, *flags):
    def curl(token, *more):
        return subprocess.run(["curl", "-s", "--noproxy", "*", "-w", "%{http_code}", "-H", f"X-Consul-Token: {token}", *flags, *more,
                               f"{url}/v1/snapshot"], capture_output=True, text=True, timeout=PATIENCE_SECONDS).stdout
    file = server.cluster.directory / "backup"
    same([curl(server.cluster.token, "-o", file), curl("wrong", "-T", file)[-3:]], ["200", "403"])
    with expect_restore(server):
        same(curl(server.cluster.token, "-T", file), "200")


def start_upload(server, file, length, **options):
    return server.connect().send("PUT", "snapshot", file[:length], headers={"Content-Length": len(file)}, **options)


def state_mib(member):
    return member.metric("quorate_consul_state_bytes") // MIB


def only_a_complete_and_authorized_upload_changes_the_state():
    with Quorate(acl="deny") as servers, Agent(servers, "--token-file", token_file(servers, servers.token)) as agent:
        member = servers.members[0]
        fill(member)
        save_and_restore(agent)
        save_and_restore_with_curl(member, f"http://{member.address}", "--http2-prior-knowledge")
        member.delete("kv/data/1?recurse").good
        file = member.get("snapshot").body
        tar = bytearray(gzip.decompress(file))
        tar[-MIB // 4] ^= 1
        member.delete("kv/?recurse").good
        member.put("kv/kept").good
        for server, damaged in ((member, [gzip.compress(tar, 0), file + b"x"]), (agent, [file[:-1]])):
            same([server.put("snapshot", body).code for body in damaged], [500] * len(damaged))
            with start_upload(server, file, 0, token="anonymous") as refused:
                same(refused.receive().code, 403)
            same(server.put("snapshot", b"2\r\n\x1f\x8b\r\nx\r\n", headers={"Transfer-Encoding": "chunked"}).code, 400)
            wait_for("the parts to be discarded", lambda: state_mib(member) == 0)
            with start_upload(server, file, 4 * MIB):
                wait_for("the first parts", lambda: state_mib(member) >= 2)
                assert len(server.get("snapshot").body) < MIB
            wait_for("the parts to be discarded", lambda: state_mib(member) == 0)
            same(server.get("kv/?keys").good, ["kept"])


def snapshots_pass_through_servers_and_clients_with_tls():
    with Hosts() as hosts:
        ca, (https,), hosts.token = Ca(hosts.directory / "cas", "ca"), free_ports(1), SECRET
        certificate, key = map(str, ca.issue("agent"))
        hosts.settings = {"ca_file": str(ca.file), "cert_file": certificate, "key_file": key, "verify_outgoing": True,
                          "ports": hosts.ports | {"https": https},
                          "acl": {"enabled": True, "default_policy": "deny", "tokens": {"initial_management": SECRET, "agent": SECRET}}}
        server, = hosts.found(1)
        client = hosts.client("client").join(server).start()
        hosts.wait_healthy()
        fill(server)
        for host in (server, client):
            save_and_restore(host, CONSUL_HTTP_ADDR=f"https://{host.ip}:{https}", CONSUL_CACERT=ca.file, CONSUL_TLS_SERVER_NAME="localhost")
            for version in ("--http1.1", "--http2"):
                save_and_restore_with_curl(host, f"https://{host.ip}:{https}", "--insecure", version)
        hosts.wait_healthy()


def state_that_fills_most_of_the_quota_can_be_restored():
    with Quorate(flags=["--quota-backend-bytes", str(22 * MIB)]) as large, Quorate(flags=["--quota-backend-bytes", str(8 * MIB)]) as small:
        fill(large.members[0])
        save_and_restore(large.members[0])
        assert "space exceeded" in consul("snapshot", "restore", large.directory / "backup", **small.members[0].environment)[2]
        same(small.members[0].get("kv/?keys").good, [])


def restore_in_a_space_leaves_other_spaces_alone():
    with Quorate() as servers:
        member, red = servers.members[0], copy.copy(servers.members[0])
        red.address = f"127.0.0.1:{free_ports(1)[0]}"
        same(quorate("space", "create", "red", "--listen-consul", red.address, "--endpoints", member.etcd).returncode, 0)
        wait_for("the space's port", red.healthy)
        member.put("kv/kept").good
        fill(red)
        save_and_restore(red)
        same(member.get("kv/?keys").good, ["kept"])


def upload_survives_the_loss_of_the_leader_and_the_result_a_crash():
    with Quorate(3) as servers:
        leader, follower, _ = servers.leader_first()
        fill(leader)
        file = follower.get("snapshot").body
        with expect_restore(follower), start_upload(follower, file, 12 * MIB) as upload:
            wait_for("the first parts", lambda: state_mib(leader) >= 22)
            leader.kill()
            follower.retry("PUT", "kv/later")
            upload.http.send(file[12 * MIB:])
            upload.receive().good
            follower.kill()
            follower.start()
            leader.start()
            servers.wait_healthy()
        same(leader.get("kv/?recurse").body, follower.get("kv/?recurse").body)


def restore_whose_last_step_outlasts_the_leader_reports_its_success():
    with Quorate(3) as servers:
        leader, second, third = servers.leader_first()
        fill(leader, 4)
        file = leader.get("snapshot").body
        with expect_restore(leader, 4), start_upload(leader, file, len(file) - 1) as upload:
            wait_for("all parts", lambda: state_mib(leader) >= 7)
            with second.frozen(), third.frozen():
                upload.http.send(file[-1:])
                same(leader.get("kv/later").code, 500)
                assert not upload.answered(2)
            upload.receive().good


def transfers_need_little_memory_and_a_broken_download_is_an_error():
    with Quorate() as servers, Agent(servers) as agent:
        member, before = servers.members[0], agent.resident_bytes(peak=True)
        fill(member, 280)
        save_and_restore(agent, 280)
        member_before = member.resident_bytes()
        downloads = [server.connect().send("GET", "snapshot").http.getresponse() for server in (member, agent) * 4]
        assert len(agent.get("snapshot").body) > 280 * MIB
        assert_growth_below(32 * MIB, before, agent.resident_bytes(peak=True))
        assert_growth_below(200 * MIB, member_before, member.resident_bytes())
        member.kill()
        for download in downloads:
            with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                raise AssertionError(f"{len(download.read())} bytes look complete")
        file = servers.directory / "backup"
        same([consul("snapshot", verb, file, **agent.environment)[0] for verb in ("save", "inspect")], [1, 0])
        same(list(servers.directory.glob("backup*")), [file])


if __name__ == "__main__":
    run([only_a_complete_and_authorized_upload_changes_the_state],
        slow=[restore_whose_last_step_outlasts_the_leader_reports_its_success, state_that_fills_most_of_the_quota_can_be_restored,
              snapshots_pass_through_servers_and_clients_with_tls, restore_in_a_space_leaves_other_spaces_alone,
              upload_survives_the_loss_of_the_leader_and_the_result_a_crash, transfers_need_little_memory_and_a_broken_download_is_an_error])
