"""Helpers for the DNS, health check, agent and import tests: catalog entries, check targets, and programs that run beside a datacenter."""
import collections
import contextlib
import http.server
import signal
import subprocess
import sys
import threading

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul import dns_wire
from harness.consul.servers import Server

LOOPBACK = ["--check-networks", "127.0.0.0/8"]


def register(server, node, address="10.0.0.1", service=None, **more):
    return server.put("catalog/register", {"Node": node, "Address": address, "Service": service, **more}).good


def register_many(server, name, count):
    """Registers `count` instances, and returns their sorted addresses. All are on loopback, because load balancers may connect to them."""
    register(server, "many")
    services = [{"ID": f"{name}{i}", "Service": name, "Address": f"127.1.{i // 250}.{i % 250 + 1}", "Port": 80} for i in range(count)]
    for at in range(0, count, 64):
        server.put("txn", [{"Service": {"Verb": "set", "Node": "many", "Service": service}} for service in services[at:at + 64]]).good
    return sorted(service["Address"] for service in services)


def port_of(address):
    return int(address.rpartition(":")[2])


def query(server, *question, **options):
    return dns_wire.query(port_of(server.dns), *question, **options)


def checks_of(server, node):
    return {check["CheckID"]: check for check in server.get(f"health/node/{node}").good}


def wait_for_check(server, node, name, status, message=""):
    """Waits until the check has `status` and its output contains `message`. Returns the output."""
    def poll():
        check = checks_of(server, node).get(name)
        if not check or check["Status"] != status or message not in check["Output"]:
            raise ValueError(check)
        return check
    return wait_for(f"{name} to be {status}", poll)["Output"]


class CheckTarget(http.server.ThreadingHTTPServer):
    """An HTTP server that is the target of health checks.

    `answers` maps a path to a status code, or to a function. The function takes the request handler, and either returns a status code or
    writes the response itself.
    """
    request_queue_size = 512

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.body = self.rfile.read(int(self.headers["Content-Length"] or 0))
            calls = self.server.calls[self.path]
            calls.append(self)
            answer = self.server.answers.get(self.path, self.server.otherwise)
            status = answer(self) if callable(answer) else answer
            if status:
                self.send_response(status)
                self.send_header("Location", "/elsewhere")
                self.end_headers()
                self.wfile.write(f"call {len(calls)}".encode())

        do_POST = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, answers=(), host="127.0.0.1", tls=None, otherwise=200):
        super().__init__((host, 0), self.Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.answers, self.otherwise, self.calls = dict(answers), otherwise, collections.defaultdict(list)
        self.port = self.server_address[1]
        self.address = f"{host}:{self.port}"
        self.url = f"http://{self.address}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def server_bind(self):
        """Binds without the reverse DNS lookup that HTTPServer performs."""
        http.server.socketserver.TCPServer.server_bind(self)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Ignores errors, because a probe disconnects as soon as it has read enough."""

    def wait_for_more(self, path, count):
        enough = len(self.calls[path]) + count
        wait_for(f"calls of {path}", lambda: len(self.calls[path]) >= enough)


@contextlib.contextmanager
def running(command, log):
    with open(log, "ab") as file, subprocess.Popen(command, stdout=file, stderr=file, cwd=log.parent) as process:
        try:
            yield process
        except BaseException:
            print(f"---- the end of {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n", file=sys.stderr)
            raise
        finally:
            process.kill()


def quorate(*words):
    return subprocess.run([cluster.QUORATE, *words], capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def addresses(servers):
    return ",".join(member.address for member in servers.members)


def token_file(servers, secret):
    file = servers.directory / f"token-{secret[:8]}"
    file.write_text(secret + "\r\n")
    return file


def make_token(server, name, rules):
    server.put("acl/policy", {"Name": name, "Rules": rules}).good
    return server.put("acl/token", {"Policies": [{"Name": name}]}).good["SecretID"]


class Agent(Server):
    """Runs `quorate agent` for the duration of a `with` block, which may be entered again. Takes requests as a Server does."""

    def __init__(self, servers, *flags, name="host"):
        super().__init__(servers, 0)
        self.name, self.data_dir, self.log = name, servers.directory / name, servers.directory / f"{name}.log"
        self.words = ["agent", "--servers", addresses(servers), "--listen", self.address, "--node", name, "--data-dir", self.data_dir,
                      "--ttl", "10m", *flags]

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.process = stack.enter_context(running([cluster.QUORATE, *self.words], self.log))
            wait_for("the agent", self.healthy)
            self.stack = stack.pop_all()
        return self

    @contextlib.contextmanager
    def started(self):
        """Runs the agent like `with`, but waits only for its port, so it needs no server."""
        with running([cluster.QUORATE, *self.words], self.log) as self.process:
            wait_for("the agent's port", lambda: self.get("status/leader"))
            yield self

    def __exit__(self, *failure):
        return self.stack.__exit__(*failure)

    def stop(self):
        self.kill(signal.SIGTERM)
        assert self.process.returncode == 0, self.process.returncode
