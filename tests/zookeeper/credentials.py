"""Credentials for auth_test.py: key stores, and a Kerberos realm that Debian's KDC serves on this machine."""
import contextlib
import os
import ssl
import subprocess
from unittest import mock

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.daemons import running
from harness.zookeeper.servers import JAVA
from programs import UNPACKED

PASSWORD = "open-sesame"


def run_checked(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, stdin=subprocess.DEVNULL)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"


def keytool(*arguments):
    run_checked("keytool", *(f"-J{flag}" for flag in JAVA[1:]), *arguments, "-noprompt", "-storepass", PASSWORD)


class KeyStores(Ca):
    def pem(self, name, subject=None, hosts="IP:127.0.0.1"):
        """Issues a certificate, and returns the path of a PEM file that holds both the key and the certificate."""
        store, key = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        run_checked("openssl", "req", "-x509", "-CA", self.file, "-CAkey", self.key, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-utf8", "-subj", subject or f"/CN={name}", "-addext", "basicConstraints=CA:false",
                    *(["-addext", f"subjectAltName={hosts}"] if hosts else []), "-keyout", key, "-out", store)
        store.write_text(key.read_text() + store.read_text())
        return store

    def pkcs12(self, name, *how):
        store = self.folder / f"{name}.p12"
        run_checked("openssl", "pkcs12", "-export", "-in", self.pem(name), "-certfile", self.file, "-out", store, "-passout", f"pass:{PASSWORD}",
                    *how)
        return store

    def wrap(self, store=None):
        """Returns a `wrap` function for wire.Connection that starts TLS. If `store` is given, the client presents its certificate."""
        context = ssl.create_default_context(cafile=self.file)
        if store:
            context.load_cert_chain(store)
        return lambda socket: context.wrap_socket(socket, server_hostname="127.0.0.1")


@contextlib.contextmanager
def kdc(folder, *principals):
    """Runs a KDC for the realm SHOP.TEST, and yields a keytab for each principal.

    This process and its children are configured to use the realm. DNS lookups are disabled.
    """
    address, programs, log = f"127.0.0.1:{free_ports(1)[0]}", UNPACKED / "usr/sbin", folder / "kdc.log"
    settings, keytabs = folder / "krb5.conf", [folder / f"{index}.keytab" for index in range(len(principals))]
    settings.write_text(f"""[libdefaults]
        default_realm = SHOP.TEST
        dns_lookup_kdc = false
        dns_lookup_realm = false
        dns_canonicalize_hostname = false
        qualify_shortname = ""
        udp_preference_limit = 1
[realms]
        SHOP.TEST = {{
            kdc = {address}
            kdc_listen = {address}
            kdc_tcp_listen = {address}
            database_name = {folder}/principals
            key_stash_file = {folder}/stash
        }}
[dbmodules]
        db_module_dir = {next(UNPACKED.glob("usr/lib/*/krb5/plugins/kdb"))}
[logging]
        default = STDERR
""")
    with mock.patch.dict(os.environ, KRB5_CONFIG=str(settings), KRB5_KDC_PROFILE=str(settings), KRB5RCACHEDIR=str(folder),
                         KRB5CCNAME=f"FILE:{folder}/tickets", KRB5_CLIENT_KTNAME=str(keytabs[-1])):
        run_checked(programs / "kdb5_util", "create", "-s", "-P", PASSWORD)
        for principal, keytab in zip(principals, keytabs):
            run_checked(programs / "kadmin.local", "addprinc", "-randkey", principal)
            run_checked(programs / "kadmin.local", "ktadd", "-k", keytab, principal)
        with running([programs / "krb5kdc", "-n"], log):
            wait_for("the KDC", lambda: "commencing operation" in log.read_text())
            yield keytabs
