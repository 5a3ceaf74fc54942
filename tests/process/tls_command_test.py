#!/usr/bin/env python3
"""Tests that the files of `quorate tls` secure every port, and that the command never destroys a file.

Usage: tls_command_test.py [case...]
"""
import pathlib
import socket
import ssl
import subprocess
import tempfile
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, Cluster, free_ports, run, wait_for


def quorate(*arguments, check=True):
    done = subprocess.run([QUORATE, *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {arguments}: {done.stdout}{done.stderr}")
    return done


def client_flags(tls, name="root"):
    return "--cacert", tls / "ca.crt", "--cert", tls / f"clients/{name}.crt", "--key", tls / f"clients/{name}.key"


def start(member, files, *flags):
    member.start(*map(str, ["--cert-file", files / "server.crt", "--key-file", files / "server.key", "--trusted-ca-file", files / "ca.crt",
                            "--peer-cert-file", files / "peer.crt", "--peer-key-file", files / "peer.key",
                            "--peer-trusted-ca-file", files / "peer-ca.crt", *flags]))


def the_certificates_work_on_every_port_and_can_be_renewed():
    with Cluster(3, start=False, flags=["--client-cert-auth", "--bcrypt-cost", "4"]) as cluster:
        tls, first = cluster.directory / "tls", cluster.members[0]
        quorate("tls", "init", "--dir", tls, "n1=127.0.0.1,n1.example.com", "n2=127.0.0.1")
        quorate("tls", "member", "--dir", tls, "n3=127.0.0.1")
        zookeeper, consul = free_ports(2)
        files = tls / "members/n1"
        start(first, files, "--listen-consul", f"127.0.0.1:{consul}", "--space-domain", "n1.example.com", "--zookeeper",
              f"secureClientPort={zookeeper},secureClientPortAddress=127.0.0.1,ssl.keyStore.location={files}/server.pem,"
              f"ssl.trustStore.location={files}/ca.crt")
        for member in cluster.members[1:]:
            start(member, tls / "members" / member.name)
        at = ("--endpoints", f"https://{first.etcd}")
        wait_for("a write", lambda: quorate("put", "key", "value", *at, *client_flags(tls)))
        assert cluster.etcdctl(*map(str, client_flags(tls)), "get", "key", endpoints=at[1]).stdout == "key\nvalue\n"
        assert quorate("get", "key", *at, "--cacert", tls / "ca.crt", "--timeout", "1", check=False).returncode != 0
        wait_for("a znode", lambda: quorate("znode", "create", "/a", "x", "--servers", f"https://127.0.0.1:{zookeeper}", *client_flags(tls)))
        context = ssl.create_default_context(cafile=tls / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_cert_chain(tls / "clients/root.pem")
        assert urllib.request.urlopen(f"https://127.0.0.1:{consul}/v1/status/leader", context=context, timeout=PATIENCE_SECONDS).status == 200

        # A space's user is recognized by the certificate alone, and the space's host name is valid.
        quorate("space", "create", "shop", *at, *client_flags(tls))
        for command in (("user", "add", "root", "--no-password"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            quorate(*command, "--space", "shop", *at, *client_flags(tls))
        quorate("tls", "client", "root", "--space", "shop", "--dir", tls)
        quorate("put", "key", "value", "--space", "shop", *at, *client_flags(tls, "root@shop"))
        assert quorate("put", "key", "value", "--space", "shop", *at, *client_flags(tls), check=False).returncode != 0

        def served_certificate():
            with context.wrap_socket(socket.create_connection(first.etcd.split(":")), server_hostname="shop.n1.example.com") as connection:
                return connection.getpeercert()
        old = served_certificate()
        quorate("tls", "renew", files / "server.crt", "--dir", tls, "--days", "700")
        (files / "server.crt.new").replace(files / "server.crt")
        wait_for("the renewed certificate", lambda: served_certificate()["notAfter"] != old["notAfter"])
        assert served_certificate()["subjectAltName"] == old["subjectAltName"]
        verify = ["openssl", "verify", "-CAfile", tls / "peer-ca.crt"]
        assert subprocess.run([*verify, tls / "clients/root.crt"], capture_output=True).returncode != 0, "a client could act as a member"
        quorate("tls", "renew", files / "peer.crt", "--dir", tls)
        subprocess.run([*verify, files / "peer.crt.new"], capture_output=True, check=True)


def keys_are_private_and_a_refused_command_changes_nothing():
    with tempfile.TemporaryDirectory() as directory:
        tls = pathlib.Path(directory, "tls")

        def contents():
            return {path: path.read_bytes() for path in pathlib.Path(directory).rglob("*") if path.is_file()}
        quorate("tls", "init", "--dir", tls, "n1=10.0.0.1,fd00::1")
        quorate("tls", "init", "--dir", tls.with_name("other"))
        before = contents()
        assert all(path.stat().st_mode & 0o777 == 0o600 for path, text in before.items() if b"PRIVATE KEY" in text)
        for arguments, message in ((["init"], "already exists"), (["member", "n2=10.0.0.2", "n1=10.0.0.1"], "already exists"),
                                   (["client", "root"], "already exists"), (["client", "../root"], "is not a name"),
                                   (["client", "x" * 60, "--space", "billing"], "is not a name"), (["member", "n2"], "is not NAME=HOST"),
                                   (["member", "n2=10.0.0.2:2380"], "without a port"), (["member", "n2=10.0.0.256"], "is not a host name"),
                                   (["client", "app", "--space", "shop.eu"], "name of a space"),
                                   (["member", "n2=a", "n2=b"], "twice"), (["renew", tls / "ca.crt"], "is not a member or client certificate"),
                                   (["renew", tls.with_name("other") / "clients/root.crt"], "is not a member or client certificate"),
                                   (["renew", tls / "clients/root.pem"], "also holds a key"),
                                   (["renew", tls / "clients/root.crt", "--out", tls / "ca.key"], "already exists")):
            done = quorate("tls", *arguments, "--dir", tls, check=False)
            assert done.returncode == 2 and message in done.stderr and contents() == before, (arguments, done.stderr)


if __name__ == "__main__":
    run([the_certificates_work_on_every_port_and_can_be_renewed, keys_are_private_and_a_refused_command_changes_nothing])
