#!/usr/bin/env python3
"""Tests that every command honours QUORATE_SPACE and the TLS variables, or refuses them, and that its flags beat the variables.

The commands come from the manual page. Each one is pointed at a listener that records its first request.
"""
import contextlib
import os
import re
import socketserver
import subprocess
import tempfile

from harness.cluster import QUORATE, Cluster, free_ports, run, wait_for
from harness.crashes import expect_exit
from harness.zookeeper import data_files

SPACE = "zqxj"  # HTTP/2 cannot compress this name, so it stands in a request as it is.
TLS_HANDSHAKE, SETTINGS_FRAME, HEADERS_FRAME = 0x16, bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]), 1
# These are servers, set one up, or work on files.
NO_CLIENT = ("serve", "local", "demo", "kubernetes", "zookeeper", "init", "join", "snapshot status", "snapshot verify", "snapshot restore", "recover",
             "tls", "completion", "man", "version", "licenses")
# These talk to the whole cluster. The first three apply the space to the result, to the steps or to the user, and the others name
# spaces in their arguments or concern none.
FOR_ALL_SPACES = ("doctor", "dtx run", "credentials ", "space ", "standby ", "bench dtx", "limit set", "limit remove", "log-level", "wait")
# `consul` talks to the host's agent, and takes its TLS settings only from Consul's variables.
REPLACEMENTS = {"etcdctl del": "k --endpoints {at}", "consul kv delete": "-http-addr {at} k"}
ID = "1700000000000-a"
ARGUMENTS = {  # Other commands get "1" for each required argument.
    **REPLACEMENTS,
    **{f"znode {verb}": "/a --servers {at}" for verb in ("ls", "get", "stat", "create", "set", "rm", "watch")},
    "agent": "--servers {at} --data-dir agent --listen {unused}", "locks run": "l -- true", "upgrade run": "-- true",
    "member add": "n --peer {unused}", "member update": "1 --peer {unused}", "snapshot save": "f", "space restore": "a --deleted",
    "space copy": "a --to {other}", "make-mirror": "{other}", "import etcd": "{other}", "import zookeeper": "--from-dir zk",
    "import consul": "{other} --to {at}", "bench compare": "--target a={at} --target b={at}", "dtx show": ID,
    "dtx resolve": f"{ID} abort --why test", "dtx run": "steps.toml", "dtx recover": "--databases databases.toml",
    "dtx serve": "--databases databases.toml --listen {unused}", "user add": "a:b", "role grant-permission": "r read k",
    "kv watch": "k", "watch": "k", "locks renew": "l 1@1", "locks release": "l 1@1", "locks break": "l --why test", "elect": "e me",
    "space move": "a --leader --to n1", "bench dtx": "--across a,b", "limit set": "a --requests 1", "undo": "k --to-revision 1",
    "config pull": "/a pulled", "config diff": "/a zk", "config apply": "/a zk"}


def output(*words):
    return subprocess.run([QUORATE, *words], check=True, capture_output=True, text=True).stdout


def client_commands():
    names = re.findall(r'^\.SS "quorate (.*)"', output("man").replace("\\-", "-"), re.MULTILINE)
    leaves = [name for name in names if not any(other.startswith(f"{name} ") for other in names)]
    return [name for name in leaves if name not in NO_CLIENT and name.split()[0] not in NO_CLIENT]


def arguments_of(command):
    if command in ARGUMENTS:
        return ARGUMENTS[command]
    usage = re.search(f"Usage: .* {command} (.*)", output(*command.split(), "--help"))[1]
    return " ".join(word if word.startswith("--") else "1" for word in re.sub(r"\[.*?\]", "", usage).split())


class Recorder(socketserver.StreamRequestHandler):
    """Records the first bytes of a connection. With HTTP/2, records the first HEADERS frame."""

    def handle(self):
        with contextlib.suppress(OSError):
            request = self.rfile.peek()
            if request.startswith(b"PRI"):
                self.rfile.read(24)
                self.wfile.write(SETTINGS_FRAME)
                while header := self.rfile.read(9):
                    request = self.rfile.read(int.from_bytes(header[:3], "big"))
                    if header[3] == HEADERS_FRAME:
                        break
            self.server.requests.append(request)


def first_request(command, variables, other, flags=""):
    """Returns the command's first request as bytes, or its error as text if it has exited without one."""
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Recorder) as listener, tempfile.TemporaryFile("w+") as errors:
        listener.daemon_threads = True
        listener.requests, listener.timeout, at = [], 0.01, f"127.0.0.1:{listener.server_address[1]}"
        words = f"{command} {flags} {arguments_of(command)}".format(at=at, other=other.endpoints, unused=f"127.0.0.1:{free_ports(1)[0]}").split()
        with subprocess.Popen([QUORATE, *words], cwd=other.directory, env={**os.environ, "QUORATE_ENDPOINTS": at, **variables},
                              stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors, bufsize=0) as process:
            expect_exit(process, 1, 2, 3)  # The listener is no server, so a command that gets that far fails too.
            try:
                with contextlib.suppress(BrokenPipeError), process.stdin:
                    process.stdin.write(b"\nget k\n\n\n" if "txn" in command else b"1\n1\n")
                wait_for(command, lambda: listener.handle_request() or listener.requests or process.poll() is not None)
            finally:
                process.kill()
        errors.seek(0)
        return listener.requests[0] if listener.requests else errors.read()


def check(commands, variables, is_honoured, refusal, flags="", commands_min=80):
    with Cluster(1) as other:
        output("tls", "init", "--dir", str(other.directory / "tls"), "n1=127.0.0.1")
        (other.directory / "steps.toml").write_text('[[put]]\nkey = "k"\nvalue = "v"\n')
        (other.directory / "databases.toml").write_text('[a]\nkind = "postgresql"\nhost = "/nowhere"\nuser = "a"\ndatabase = "a"\n')
        data_files.directory(other.directory / "zk", {"snapshot.0": data_files.snapshot(), "log.1": data_files.log(1)})
        results = {command: first_request(command, variables, other, flags) for command in commands}
    wrong = {command: result for command, result in results.items()
             if not (is_honoured(result) if isinstance(result, bytes) else re.search(refusal, result))}
    assert len(results) > commands_min and not wrong, {command: result[:80] for command, result in wrong.items()}


def every_command_honours_or_refuses_the_selected_space():
    commands = [command for command in [*client_commands(), *REPLACEMENTS] if not command.startswith(FOR_ALL_SPACES)]
    check(commands, {"QUORATE_SPACE": SPACE}, lambda request: SPACE.encode() in request, "QUORATE_SPACE|not with --space")


def every_command_honours_or_refuses_the_tls_settings():
    variables = {"QUORATE_CACERT": "tls/ca.crt", "QUORATE_CERT": "tls/clients/root.crt", "QUORATE_KEY": "tls/clients/root.key"}
    check([*client_commands(), "etcdctl del"], variables, lambda request: request[0] == TLS_HANDSHAKE, "QUORATE_CACERT")


def every_command_prefers_its_flags_to_the_variables():
    helps = {command: output(*command.split(), "--help") for command in client_commands() if not command.startswith(("dtx s", "dtx rec"))}
    commands = [command for command, text in helps.items() if "--endpoints" in text and "--space" in text]
    variables = {"QUORATE_ENDPOINTS": f"127.0.0.1:{free_ports(1)[0]}", "QUORATE_SPACE": SPACE}
    check(commands, variables, lambda request: SPACE.encode() not in request, "^$", flags="--endpoints {at} --space default", commands_min=60)


if __name__ == "__main__":
    run([every_command_honours_or_refuses_the_selected_space, every_command_honours_or_refuses_the_tls_settings,
         every_command_prefers_its_flags_to_the_variables])
