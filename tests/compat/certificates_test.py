#!/usr/bin/env python3
"""Checks that etcd and Quorate, as servers and as clients, accept the same certificates from certificate_recipes.py."""
import concurrent.futures
import http.client
import socket
import ssl
import subprocess
import tempfile

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, free_ports, run, wait_for
from harness.crashes import expect_exit
from harness.etcd.peer import ETCD
from certificate_recipes import HOSTS, CertificateFactory, recipes

# Quorate accepts these recipes although etcd rejects them: CA files that Go cannot parse, and a trusted CA that only its keyUsage marks as
# a CA.
ACCEPTED_ONLY_BY_QUORATE = {"a file of CAs: a byte order mark", "a file of CAs: no line's end between", "a file of CAs: indented",
                            "a CA with keyUsage=keyCertSign"}


def context_for(factory, recipe, purpose):
    """Returns an SSL context that presents the recipe's certificate. It uses TLS 1.2, where the handshake fails if the peer rejects it."""
    context = ssl.SSLContext(purpose)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(str(factory.file(recipe.certificate, *recipe.chain)), str(recipe.certificate.key))
    return context


class Server:
    """An etcd or Quorate server that requires a client certificate, and verifies it against the CA file `trusted`."""

    def __init__(self, factory, folder, name):
        self.folder, self.is_etcd, self.process = folder, name == "etcd", None
        self.own = factory.sign("/CN=server", HOSTS)
        self.trusted, self.in_use = folder / f"{name}-trusted.pem", None
        self.log = open(folder / f"{name}.log", "wb")
        self.port, self.peer = free_ports(2)
        self.address = ("127.0.0.1", self.port)

    def trust(self, file):
        """Replaces the server's CA file. Quorate reloads the file while it runs, but etcd must be restarted."""
        text = file.read_bytes()
        if text == self.in_use:
            return
        self.in_use = text
        new = self.trusted.with_suffix(".new")
        new.write_bytes(text)
        new.rename(self.trusted)
        if self.process is None or self.is_etcd:
            self.start()

    def start(self):
        self.stop()
        url, peer_url = f"https://127.0.0.1:{self.port}", f"http://127.0.0.1:{self.peer}"
        data = tempfile.mkdtemp(dir=self.folder)
        command = [ETCD, "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer_url, "--initial-advertise-peer-urls",
                   peer_url, "--initial-cluster", f"default={peer_url}", "--heartbeat-interval", "10", "--election-timeout", "100"]
        if not self.is_etcd:
            command = [QUORATE, "serve", "--listen-etcd", f"127.0.0.1:{self.port}"]
        command += ["--data-dir", f"{data}/d", "--cert-file", self.own.file, "--key-file", self.own.key, "--trusted-ca-file", self.trusted,
                    "--client-cert-auth"]
        self.process = subprocess.Popen(list(map(str, command)), stdout=self.log, stderr=self.log)
        wait_for("a server", self.listens)

    def listens(self):
        assert self.process.poll() is None, "the server has ended: " + open(self.log.name).read()[-500:]
        socket.create_connection(self.address).close()
        return True

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def accepts(self, context):
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = http.client.HTTPSConnection(*self.address, timeout=PATIENCE_SECONDS, context=context)
        try:
            connection.request("GET", "/version")
            return connection.getresponse().status == 200
        except (ssl.SSLError, ConnectionError):
            return False
        finally:
            connection.close()


def client_accepts(command, context, recipe):
    """Returns whether `command` completes a TLS handshake with a server that presents the recipe's certificate.

    The command uses the same certificate as its client certificate, so it must also be able to load it.
    """
    context.set_alpn_protocols(["h2"])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"https://127.0.0.1:{listener.getsockname()[1]}"
        client = subprocess.Popen([*command, "--endpoints", url, "--cacert", recipe.trusted, "--cert", recipe.certificate.file, "--key",
                                   recipe.certificate.key], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        expect_exit(client, 1, 2)  # The listener answers no request.
        try:
            listener.settimeout(0.05)
            while True:
                try:
                    connection = listener.accept()[0]
                    break
                except TimeoutError:
                    if client.poll() is not None:
                        return False
            connection.settimeout(PATIENCE_SECONDS)
            with context.wrap_socket(connection, server_side=True):
                return True
        except (ssl.SSLError, ConnectionError):
            return False
        finally:
            client.kill()
            client.wait()


def certificates_are_accepted_and_rejected_as_by_etcd():
    with tempfile.TemporaryDirectory(prefix="quorate-certificates-") as folder:
        factory = CertificateFactory(folder)
        servers = {name: Server(factory, factory.folder, name) for name in ("etcd", "quorate")}
        clients = {"etcd": [ETCDCTL, "get", "k"], "quorate": [QUORATE, "kv", "get", "k"]}

        def compare(recipe, product, as_client):
            """Describes how the result differs from the recipe's verdict. Returns an empty string if they agree."""
            recorded = recipe.client if as_client else recipe.server
            if recorded is None:
                return ""
            wanted = recorded or product == "quorate" and recipe.name in ACCEPTED_ONLY_BY_QUORATE
            if as_client:
                servers[product].trust(recipe.trusted)
                accepted = servers[product].accepts(context_for(factory, recipe, ssl.PROTOCOL_TLS_CLIENT))
            else:
                accepted = client_accepts(clients[product], context_for(factory, recipe, ssl.PROTOCOL_TLS_SERVER), recipe)
            problem = f"{product} {'accepts' if accepted else 'refuses'} as a {'client' if as_client else 'server'}: {recipe.name}"
            return "" if accepted == wanted else problem

        wrong, count = [], 0
        try:
            with concurrent.futures.ThreadPoolExecutor() as pool:
                for recipe in recipes(factory):
                    count += 1
                    wrong += pool.map(lambda how: compare(recipe, *how), [(product, side) for product in servers for side in (True, False)])
        finally:
            for server in servers.values():
                server.stop()
    wrong = [line for line in wrong if line]
    assert not wrong, "not as recorded:\n" + "\n".join(wrong)
    print(f"      {count} recipes")


def server_adds_missing_intermediate_cas_to_its_certificate_chain():
    """The server completes its chain from its CA file, because a client may trust only the root CA."""
    with tempfile.TemporaryDirectory(prefix="quorate-certificates-") as folder:
        factory = CertificateFactory(folder)
        intermediate = factory.ca("between", by=factory.root)
        server = Server(factory, factory.folder, "quorate")
        server.own = factory.sign("/CN=server", HOSTS, by=intermediate)
        client = factory.sign("/CN=client", HOSTS, by=intermediate)
        try:
            server.trust(factory.file(factory.root, intermediate))
            context = ssl.create_default_context(cafile=str(factory.root.file))
            context.load_cert_chain(str(client.file), str(client.key))
            with context.wrap_socket(socket.create_connection(server.address), server_hostname="localhost") as connection:
                assert connection.version() == "TLSv1.3"
        finally:
            server.stop()


if __name__ == "__main__":
    run([certificates_are_accepted_and_rejected_as_by_etcd, server_adds_missing_intermediate_cas_to_its_certificate_chain])
