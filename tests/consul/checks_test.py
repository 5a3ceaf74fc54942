#!/usr/bin/env python3
"""Tests the health checks that nodes run, against servers that the test starts on loopback.

src/server/consul/checks/network_policy_test.cc covers the policy for other networks.
"""
import concurrent.futures
import json
import os
import queue
import signal
import socket
import ssl
import unittest.mock

import grpc

from harness.certificates import openssl
from harness.cluster import wait_for
from harness.consul.servers import REAL, Quorate, datacenter, run, same
from discovery import LOOPBACK, Agent, CheckTarget, checks_of, quorate, register, wait_for_check


def define(server, name, **options):
    check = {"Name": name, "Interval": "1s", "Timeout": "100s", **options}
    wait_for("a leader to take it", lambda: server.put("agent/check/register", check).good is None)


def expect(server, cases):
    """Registers a check for each (definition, expected status, expected text in the output), waits for the results, and returns the
    outputs.
    """
    for number, (options, _, _) in enumerate(cases):
        define(server, f"case{number}", **options)
    return [wait_for_check(server, server.name, f"case{number}", status, words) for number, (_, status, words) in enumerate(cases)]


def http_and_tcp_checks_report_status_and_output():
    with Quorate(flags=LOOPBACK) as servers, CheckTarget({"/busy": 429, "/broken": 503, "/moved": 302}) as web, socket.socket() as unlistened:
        unlistened.bind(("127.0.0.1", 0))
        closed = "%s:%d" % unlistened.getsockname()
        post = {"HTTP": f"http://me:se%40cret@{web.address}/a b?c#d", "Method": "POST", "Body": "ping", "Header": {"X-A": ["1", "2"], "Host": ["h"]}}
        outputs = expect(server := servers.members[0], [
            (post, "passing", "HTTP POST"),
            ({"HTTP": web.url}, "passing", f"HTTP GET {web.url}: 200 OK Output: call 1"),
            ({"HTTP": f"http://localhost:{web.port}/busy"}, "warning", "429"),
            ({"HTTP": f"{web.url}/broken"}, "critical", "503"),
            ({"HTTP": f"{web.url}/moved", "DisableRedirects": True}, "critical", "302"),
            ({"HTTP": f"http://{closed}/"}, "critical", "refused"),
            ({"HTTP": f"{web.url}/forged", "Header": {"A": ["b\r\nC: d"]}}, "critical", "invalid header"),
            ({"HTTP": web.address}, "critical", "begins with http://"),
            ({"TCP": web.address}, "passing", f"TCP connect {web.address}: Success"),
            ({"TCP": closed}, "critical", "refused"),
            ({"TCP": "127.0.0.1"}, "critical", "no port")])
        call = web.calls["/a%20b?c"][0]
        same((call.body, call.headers.get_all("X-A"), call.headers["Host"]), (b"ping", ["1", "2"], "h"))
        same(call.headers["Authorization"], "Basic bWU6c2VAY3JldA==")
        assert "cret" not in outputs[0] and not web.calls["/elsewhere"] and not web.calls["/forged"]
        index = checks_of(server, "n1")["case1"]["ModifyIndex"]
        web.wait_for_more("/", 1)
        web.answers["/broken"] = 204
        wait_for_check(server, "n1", "case3", "passing")
        same(checks_of(server, "n1")["case1"]["ModifyIndex"], index)  # The index stays although each response has a different body.


def redirect(code, location):
    def answer(call):
        call.send_response(code)
        call.send_header("Location", location)
        call.end_headers()
    return answer


def doctors_findings(server):
    return [one["what"] for one in json.loads(quorate("doctor", "--json", "--endpoints", server.etcd).stdout)["findings"]
            if one["check"] == "check-networks" and one["severity"] == "warning"]


def http_checks_follow_redirects_by_the_rules_of_go():
    codes = (301, 302, 303, 307, 308)
    options = {"settings": {"check_update_interval": "0s"}} if REAL else {"flags": LOOPBACK}
    with datacenter(**options) as servers, CheckTarget() as web, CheckTarget(host="127.0.0.2") as far:
        web.answers = {f"/{code}": redirect(code, f"/after{code}") for code in codes}
        web.answers |= {f"/hop{left}": redirect(302, f"hop{left - 1}") for left in range(1, 11)}
        web.answers |= {"/a/b/c?q": redirect(302, "../d/./e?f=/../g#h"), "/query?old": redirect(302, "?new"), "/sick": redirect(302, "/503"),
                        "/far": redirect(307, f"{far.url}/there"), "/503": 503, "/300": redirect(300, "/"),
                        "/ftp": redirect(302, f"ftp://{web.address}/")}
        far.answers = {"/there": redirect(302, f"//{web.address}/back")}
        secrets = {"Header": {"Authorization": ["Bearer x"], "Cookie": ["a=b"], "X-A": ["1"], "Host": ["named"]}}
        expect(servers.members[0], [
            *(({"HTTP": f"{web.url}/{code}", "Method": "POST", "Body": "ping", **secrets}, "passing", f"HTTP POST {web.url}/{code}: 200 OK")
              for code in codes),
            ({"HTTP": f"{web.url}/far", **secrets}, "passing", "200 OK"), ({"HTTP": f"{web.url}/sick"}, "critical", "503"),
            ({"HTTP": f"{web.url}/hop9"}, "passing", "200 OK"), ({"HTTP": f"{web.url}/hop10"}, "critical", "stopped after 10 redirects"),
            ({"HTTP": f"{web.url}/a/b/c?q"}, "passing", "200 OK"), ({"HTTP": f"{web.url}/query?old"}, "passing", "200 OK"),
            ({"HTTP": f"{web.url}/300"}, "critical", "300"), ({"HTTP": f"{web.url}/ftp"}, "critical", "ftp")])
        for code in codes:
            call = web.calls[f"/after{code}"][0]
            same((code, call.command, call.body), (code, "POST", b"ping") if code > 303 else (code, "GET", b""))
            same((call.headers["Authorization"], call.headers["Host"]), ("Bearer x", "named"))
        same([far.calls["/there"][0].headers[name] for name in ("Authorization", "Cookie", "X-A", "Host")], [None, None, "1", far.address])
        assert REAL or web.calls["/back"][0].headers["Authorization"] is None  # The Go of Consul 1.8.7 sends it again.
        assert web.calls["/a/d/e?f=/../g"] and web.calls["/query?new"]


def disable_redirects_is_shown_and_read_from_an_agents_files():
    with Quorate(flags=LOOPBACK) as servers, CheckTarget({"/moved": 302}) as web:
        server, file = servers.members[0], servers.directory / "checks.json"
        definition = {"Interval": "1s", "HTTP": f"{web.url}/moved", "DisableRedirects": True, "Header": {"X-A": ["1"]}}
        register(server, "far", Check={"Name": "web", "Definition": definition})
        wait_for_check(server, "far", "web", "critical", "302")
        same(checks_of(server, "far")["web"]["Definition"], definition)
        file.write_text(json.dumps({"checks": [{"name": name, "http": f"{web.url}/moved", "interval": "1s", "disable_redirects": name == "stays"}
                                               for name in ("stays", "follows")]}))
        with Agent(servers, "--config-file", file):
            wait_for_check(server, "host", "stays", "critical", "302")
            wait_for_check(server, "host", "follows", "passing", "200")


def https_and_grpc_checks_report_status_and_verify_certificates():
    def check(request, context):
        return {b"": b"\x08\x01", b"tired": b"\x08\x02"}.get(request[2:]) or context.abort(grpc.StatusCode.NOT_FOUND, "unknown service")
    with Quorate(flags=LOOPBACK, start=False) as servers:
        certificate, key = servers.directory / "cert.pem", servers.directory / "key.pem"
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=test",
                "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate)
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(certificate)):
            wait_for("its start", servers.members[0].start().healthy)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        health = grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": grpc.unary_unary_rpc_method_handler(check)})
        rpc = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [health])
        plain = rpc.add_insecure_port("127.0.0.1:0")
        secure = rpc.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key.read_bytes(), certificate.read_bytes())]))
        rpc.start()
        with CheckTarget(tls=tls) as web, CheckTarget() as clear:
            clear.answers = {"/": redirect(301, f"https://localhost:{web.port}/up"), "/ip": redirect(301, f"https://{web.address}")}
            web.answers = {"/down": redirect(302, f"http://localhost:{clear.port}/down")}
            expect(servers.members[0], [
                ({"HTTP": f"http://me:pw@localhost:{clear.port}"}, "passing", "200"), ({"HTTP": f"{clear.url}/ip"}, "critical", "certificate"),
                ({"HTTP": f"https://me:pw@localhost:{web.port}/down"}, "passing", "200"),
                ({"HTTP": f"https://localhost:{web.port}"}, "passing", "200"),
                ({"HTTP": f"https://{web.address}"}, "critical", "certificate"),
                ({"HTTP": f"https://{web.address}", "TLSSkipVerify": True}, "passing", "200"),
                ({"HTTP": f"https://{web.address}", "TLSServerName": "localhost"}, "passing", "200"),
                ({"HTTP": f"https://localhost:{web.port}", "TLSServerName": "other"}, "critical", "certificate"),
                ({"GRPC": f"127.0.0.1:{secure}", "GRPCUseTLS": True, "TLSServerName": "localhost"}, "passing", "success"),
                ({"GRPC": f"127.0.0.1:{plain}"}, "passing", f"gRPC check 127.0.0.1:{plain}: success"),
                ({"GRPC": f"127.0.0.1:{plain}/tired"}, "critical", "not SERVING"),
                ({"GRPC": f"127.0.0.1:{plain}/other"}, "critical", "unknown service"),
                ({"GRPC": f"localhost:{secure}", "GRPCUseTLS": True}, "passing", "success"),
                ({"GRPC": web.address}, "critical", "connect")])
            assert web.calls["/up"][0].headers["Authorization"] and not clear.calls["/down"][0].headers["Authorization"]
        rpc.stop(0).wait()


def checks_of_hanging_or_endless_targets_are_bounded():
    def endless(head, piece):
        def answer(call):
            call.wfile.write(head)
            while piece:
                call.wfile.write(piece * 1000)
            call.rfile.read()
        return answer
    ok = b"HTTP/1.1 200 OK\r\n"
    answers = {"/body": endless(ok + b"\r\n", b"\xff"), "/chunks": endless(ok + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\nx\r\n"),
               "/headers": endless(ok, b"A: b\r\n"), "/continue": endless(b"", b"HTTP/1.1 100 Continue\r\n\r\n"),
               "/stalls": endless(ok + b"\r\nso far", b""), "/other": endless(b"SSH-2.0\r\n", b"")}
    with Quorate(flags=LOOPBACK) as servers, CheckTarget(answers) as web, socket.create_server(("127.0.0.1", 0)) as silent:
        server, silent_address = servers.members[0], "%s:%d" % silent.getsockname()
        for number in range(20):
            define(server, f"hangs{number}", **({"GRPC": silent_address} if number % 2 else {"HTTP": f"http://{silent_address}"}), Timeout="1h")
        outputs = expect(server, [
            ({"HTTP": f"{web.url}/body"}, "passing", "\ufffd"), ({"HTTP": f"{web.url}/chunks"}, "passing", "xxx"),
            ({"HTTP": f"{web.url}/headers"}, "critical", "too long"), ({"HTTP": f"{web.url}/continue"}, "critical", "too long"),
            ({"HTTP": f"{web.url}/stalls", "Timeout": "500ms"}, "passing", "so far"), ({"HTTP": f"{web.url}/other"}, "critical", "not HTTP"),
            ({"HTTP": f"http://{silent_address}", "Timeout": "100ms"}, "critical", "in time"),
            ({"GRPC": silent_address, "Timeout": "100ms"}, "critical", "in time")])
        assert max(map(len, outputs)) <= 4096
        for number in range(10):
            server.put(f"agent/check/deregister/hangs{number}").good
        wait_for("their end", lambda: server.metric("quorate_consul_checks_run") == 18)
        server.kill(signal.SIGTERM)
        same(server.process.returncode, 0)


def checks_connect_only_to_the_allowed_networks():
    with Quorate(flags=["--check-networks", "0.0.0.0/0, 127.0.0.2"]) as servers, CheckTarget() as forbidden, CheckTarget(host="127.0.0.2") as allowed:
        spellings = ("127.0.0.1", "localhost", "127.1", "[::ffff:127.0.0.1]", "127.0.0.2@127.0.0.1")
        refused = [{"HTTP": f"http://{host}:{forbidden.port}"} for host in spellings] + [{"TCP": forbidden.address}, {"GRPC": forbidden.address}]
        allowed.answers["/out"] = redirect(302, forbidden.url)
        refused.append({"HTTP": f"{allowed.url}/out"})
        expect(servers.members[0], [({"HTTP": allowed.url}, "passing", "200"), *((how, "critical", "not in --check-networks") for how in refused)])
        assert not forbidden.calls
        finding = f"{len(refused)} Consul health checks cannot run, because the target is not in --check-networks"
        wait_for("the doctor", lambda: doctors_findings(servers.members[0]) == [finding])


def without_check_networks_only_alias_checks_run():
    def set_db_status(status):
        register(server, "db", service={"Service": "pg"}, Check={"Name": "disk", "ServiceID": "pg", "Status": status, "Output": "full"})
    with Quorate() as servers, CheckTarget() as web:
        server = servers.members[0]
        register(server, "far", Check={"Name": "web", "Status": "warning", "Definition": {"HTTP": web.url, "Interval": "1s"}})
        set_db_status("warning")
        for name, how in (("service", {"AliasNode": "db", "AliasService": "pg"}), ("node", {"AliasNode": "db"}), ("own", {"AliasNode": "n1"})):
            server.put("agent/check/register", {"Name": name, **how}).good
        wait_for_check(server, "n1", "service", "warning", 'Aliased check "disk" failing: full')
        wait_for_check(server, "n1", "node", "passing", "No checks found.")
        wait_for_check(server, "n1", "own", "passing")
        set_db_status("passing")
        wait_for_check(server, "n1", "service", "passing", "All checks passing.")
        server.put("catalog/deregister", {"Node": "db", "ServiceID": "pg"}).good
        wait_for_check(server, "n1", "service", "critical", "could not be found")
        assert not web.calls and checks_of(server, "far")["web"]["Status"] == "warning" and "without --check-networks" in server.log_text()


def without_check_networks_the_output_and_the_doctor_name_the_cause(size=1):
    with Quorate(size) as servers, CheckTarget() as web:
        server = servers.leader_first()[-1]
        same(doctors_findings(server), [])
        register(server, "far", Check={"Name": "web", "Output": "by another program", "Definition": {"HTTP": web.url, "Interval": "1s"}})
        expect(server, [(how, "critical", "--check-networks") for how in ({"HTTP": web.url}, {"TCP": web.address}, {"GRPC": web.address})])
        finding = "3 Consul health checks cannot run, because the members were started without --check-networks"
        wait_for("the doctor", lambda: doctors_findings(server) == [finding] and server.metric("quorate_consul_checks_blocked") == 3)
        same(checks_of(server, "far")["web"]["Output"], "by another program")
        server.kill()
        server.start(*LOOPBACK)
        wait_for_check(server, server.name, "case0", "passing", "200")
        wait_for("the doctor to be content", lambda: doctors_findings(server) == [])


def without_check_networks_on_three_members_the_cause_is_named():
    without_check_networks_the_output_and_the_doctor_name_the_cause(3)


def consecutive_check_failures_end_sessions_and_remove_the_service():
    with Quorate(settings={"check_deregister_interval_min": "1s"}, flags=LOOPBACK) as servers, CheckTarget() as web:
        server = servers.members[0]
        check = {"HTTP": web.url, "Interval": "1s", "Status": "passing", "FailuresBeforeCritical": 3, "DeregisterCriticalServiceAfter": "1s"}
        server.put("agent/service/register", {"Name": "web", "Check": check}).good
        wait_for_check(server, "n1", "service:web", "passing", "200")
        session = server.put("session/create", {"Checks": ["service:web"]}).good["ID"]
        web.answers["/"] = lambda _: 500 if len(web.calls["/"]) % 3 else 200
        web.wait_for_more("/", 5)
        assert server.get(f"session/info/{session}").good
        web.answers["/"] = 500
        wait_for("the service to go", lambda: not server.get("catalog/service/web").good and server.metric("quorate_consul_checks_run") == 0)
        assert not server.get(f"session/info/{session}").good


def failures_before_warning_turns_a_check_into_a_warning_first():
    """The target holds each probe until the test gives it a status code, so that the test sees the result of every probe."""
    codes = {f"/{runner}": queue.Queue() for runner in ("member", "catalog", "agent", "file")}
    answers = {path: lambda _, path=path: codes[path].get(timeout=600) for path in codes}
    with Quorate(flags=LOOPBACK) as servers, CheckTarget(answers) as web:
        server, file = servers.members[0], servers.directory / "check.hcl"
        fields = {"Interval": "1s", "Timeout": "10m", "FailuresBeforeWarning": 2, "FailuresBeforeCritical": 3}
        file.write_text(f'check {{ name = "file"\nhttp = "{web.url}/file"\ninterval = "1s"\ntimeout = "10m"\n'
                        'failures_before_warning = 2\nfailures_before_critical = 3 }')
        with Agent(servers, "--config-file", file) as agent:
            for wrong in ({"FailuresBeforeWarning": 4}, {"FailuresBeforeCritical": 0}):
                check = {"Name": "wrong", "HTTP": web.url, **fields, **wrong}
                for refused in (server.put("agent/check/register", check), agent.put("agent/service/register", {"Name": "wrong", "Check": check}),
                                server.put("catalog/register", {"Node": "n1", "SkipNodeUpdate": True, "Check": {
                                    "Name": "wrong", "Definition": {"HTTP": web.url, **fields, **wrong}}})):
                    assert refused.code == 400 and "can't be higher than FailuresBeforeCritical" in refused.text, refused.text

            server.put("agent/check/register", {"Name": "member", "HTTP": web.url + "/member", **fields}).good
            agent.put("agent/check/register", {"Name": "agent", "HTTP": web.url + "/agent", **fields}).good
            register(server, "far", Check={"Name": "catalog", "Definition": {"HTTP": web.url + "/catalog", **fields}})
            for done, (code, status) in enumerate([(200, "passing"), (500, "passing"), (500, "warning"), (500, "critical")], 1):
                for waiting in codes.values():
                    waiting.put(code)
                for node, name in (("n1", "member"), ("far", "catalog"), ("host", "agent"), ("host", "file")):
                    wait_for("the next probe", lambda: len(web.calls[f"/{name}"]) > done)
                    wait_for_check(server, node, name, status)
        for waiting in codes.values():
            waiting.put(500)


def critical_check_does_not_become_a_warning_after_a_restart():
    with Quorate(flags=LOOPBACK) as servers, CheckTarget(otherwise=500) as web:
        server = servers.members[0]
        check = {"Name": "c", "HTTP": web.url, "Interval": "1s", "FailuresBeforeWarning": 1, "FailuresBeforeCritical": 1000}
        server.put("agent/check/register", check).good
        wait_for_check(server, "n1", "c", "critical", "500")
        server.kill()
        wait_for("its return", server.start().healthy)
        web.wait_for_more("/", 3)
        same(checks_of(server, "n1")["c"]["Status"], "critical")


class DistributedChecks:
    """Registers thirty HTTP checks in the catalog, for the nodes to divide among themselves."""

    def __init__(self, server, web):
        self.web, self.paths = web, [f"/{number}" for number in range(30)]
        checks = [{"Name": path, "Definition": {"HTTP": web.url + path, "Interval": "1s"}} for path in self.paths]
        wait_for("a leader to take them", lambda: register(server, "far", Checks=checks))

    def wait_divided_among(self, members, code, status):
        self.web.answers = dict.fromkeys(self.paths, code)
        wait_for("shares", lambda: all(shares := [member.metric("quorate_consul_checks_run") for member in members]) and sum(shares) == 30)
        wait_for(f"all to be {status}", lambda: {check["Status"] for check in checks_of(members[0], "far").values()} == {status})


def checks_are_divided_among_nodes_and_reassigned_on_failure():
    with Quorate(3, flags=LOOPBACK) as servers, CheckTarget() as web:
        *others, last = servers.leader_first()
        checks = DistributedChecks(last, web)
        checks.wait_divided_among(servers.members, 200, "passing")
        define(last, "local", HTTP=web.url, Status="passing")
        last.kill()
        checks.wait_divided_among(others, 429, "warning")
        wait_for_check(others[0], last.name, "local", "critical", f"Only the member {last.name}")


def frozen_leader_and_node_without_check_networks_get_no_checks():
    with Quorate(3, flags=LOOPBACK) as servers, CheckTarget() as web:
        leader, *others = servers.leader_first()
        checks = DistributedChecks(leader, web)
        checks.wait_divided_among(servers.members, 200, "passing")
        with leader.frozen():
            checks.wait_divided_among(others, 500, "critical")
        checks.wait_divided_among(servers.members, 200, "passing")
        leader.kill()
        servers.flags = servers.flags[len(LOOPBACK):]
        leader.start()
        checks.wait_divided_among(others, 429, "warning")
        define(leader, "local", HTTP=web.url)
        wait_for_check(leader, leader.name, "local", "critical", "is down or has no --check-networks")
        wait_for("the doctor", lambda: doctors_findings(others[0]))


if __name__ == "__main__":
    run([http_and_tcp_checks_report_status_and_output, https_and_grpc_checks_report_status_and_verify_certificates,
         checks_of_hanging_or_endless_targets_are_bounded, checks_connect_only_to_the_allowed_networks,
         without_check_networks_only_alias_checks_run, checks_are_divided_among_nodes_and_reassigned_on_failure,
         http_checks_follow_redirects_by_the_rules_of_go, disable_redirects_is_shown_and_read_from_an_agents_files,
         without_check_networks_the_output_and_the_doctor_name_the_cause, failures_before_warning_turns_a_check_into_a_warning_first],
        slow=[critical_check_does_not_become_a_warning_after_a_restart, without_check_networks_on_three_members_the_cause_is_named,
              consecutive_check_failures_end_sessions_and_remove_the_service, frozen_leader_and_node_without_check_networks_get_no_checks])
