#!/usr/bin/python3
"""Tests SASL, Kerberos, client TLS and peer TLS, configured with ZooKeeper's settings and used by ZooKeeper's clients."""
import contextlib
import hashlib
import itertools
import logging
import re
import shutil
import ssl
import subprocess

from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
from puresasl.client import SASLClient

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import JAR, JAVA, NETTY, REAL, ensemble, quorate_only, raises, run, same
from credentials import PASSWORD, KeyStores, kdc, keytool, run_checked

JAAS = "java.security.auth.login.config"
SASL = {"authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"}
DIGEST = "org.apache.zookeeper.server.auth.DigestLoginModule required"
KERBEROS = 'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="{}" principal="{}";'
USERS = rf'''/* the shop's
   users */
Client {{ {DIGEST} user_eve="hers"; }};
Server {{
    {DIGEST}
    user_bob="{PASSWORD}"  // user_eve="hers"
    user_root = {PASSWORD}
    user_ann="a \"b\"; // \\\101}}"
    user_jo="grün";
}};
'''
MINE = [(zk.ALL, "auth", "")]


def quorum_jaas(user="zoo", password=PASSWORD, admitted=f'user_zoo="{PASSWORD}"'):
    return f'QuorumLearner {{ {DIGEST} username="{user}" password="{password}"; }};\nQuorumServer {{ {DIGEST} {admitted}; }};'


def unstarted(size=1):
    return ensemble(size, {"maxSessionTimeout": 120_000}, start=False)


def restart(servers, settings):
    """Adds `settings` to the current settings, restarts the first server, and waits until it serves."""
    member = servers.members[0]
    if member.process:
        member.kill()
    servers.settings |= settings
    member.start(*(f"-D{key}={value}" for key, value in servers.settings.items() if REAL and key.startswith("java.")))
    member.connect().drop()


def write_file(servers, name, text):
    (servers.directory / name).write_text(text, "utf-8")
    return servers.directory / name


def ids(client):
    return {scheme: name for scheme, name in client.ok(zk.who_am_i()) if scheme != "ip"}


def digest_md5(user, password=PASSWORD):
    return SASLClient("zk-sasl-md5", "zookeeper", "DIGEST-MD5", username=user, password=password)


def log_in(servers, sasl, error=zk.Error.OK):
    client, token = servers.connect(), sasl.process()
    while token or not sasl.complete:
        code, challenge = send_sasl(client, token)
        if code or challenge is None:
            break
        token = sasl.process(challenge)
    same(code, error)
    return client


def send_sasl(client, token):
    """Sends a SASL token, and returns (error code, challenge). Unlike other replies, a SASL reply has a body even if it reports an error."""
    client.write(zk.frame(zk.pack("iib", 0, zk.sasl(b"").code, token or b"")))
    return zk.Reader(client.read_frame()).take("iqib")[2:]


def owner_by_kazoo(address, **options):
    with contextlib.closing(KazooClient(address, PATIENCE_SECONDS, **options)) as client:
        client.start(PATIENCE_SECONDS)
        acls, _ = client.get_acls(client.create("/kazoo", acl=CREATOR_ALL_ACL, sequence=True))
        client.stop()
    return [tuple(acl.id) for acl in acls]


def ids_by_java(address, properties):
    done = subprocess.run([*JAVA, *(f"-D{key}={value}" for key, value in properties.items()), "-cp", f"{JAR}:{NETTY}",
                           "org.apache.zookeeper.ZooKeeperMain", "-server", address, "-timeout", "120000", "whoami"],
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr
    return dict(re.findall(r"(sasl|x509): (.*)", done.stdout))


def check_config(servers, settings, status=2):
    done = subprocess.run([cluster.QUORATE, "serve", "--check-config", "--data-dir", servers.directory / "unused",
                           *(f"--zookeeper={key}={value}" for key, value in settings.items())],
                          capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    output = done.stdout + done.stderr
    assert done.returncode == status and PASSWORD not in output, f"{settings}: {output}"
    return output


def refused(servers, settings, message):
    assert message in (output := check_config(servers, settings)), output


def start_tls(servers, settings=None):
    stores, (port,) = KeyStores(servers.directory, "ca"), free_ports(1)
    restart(servers, {"secureClientPort": port, "secureClientPortAddress": "127.0.0.1", "ssl.keyStore.location": stores.pkcs12("server"),
                      "ssl.keyStore.password": PASSWORD, "ssl.trustStore.location": stores.file,
                      "serverCnxnFactory": "org.apache.zookeeper.server.NettyServerCnxnFactory", **(settings or {})})
    return stores, f"127.0.0.1:{port}"


def secure(address, wrap):
    return wait_for("the secure port", lambda: zk.Connection(address, timeout_ms=120_000, wrap=wrap))


def expect_rejected(address, wrap):
    with raises(OSError):
        zk.Connection(address, wrap=wrap)


def sasl_users_own_their_nodes():
    with unstarted() as servers:
        restart(servers, {**SASL, JAAS: write_file(servers, "jaas.conf", USERS), "superUser.1": "root"})
        bob = log_in(servers, digest_md5("bob"))
        bob.ok(zk.create("/bob", b"", MINE))
        same(bob.ok(zk.get_acl("/bob"))[0], [(zk.ALL, "sasl", "bob")])
        same(bob.call(zk.create("/odd", b"", [(zk.ALL, "sasl", "a@b@c")])).error, zk.Error.INVALID_ACL)
        for other in (servers.connect(), log_in(servers, digest_md5("ann", r'a "b"; // \A}'))):
            same(other.call(zk.get_data("/bob")).error, zk.Error.NO_AUTH)
        log_in(servers, digest_md5("root")).ok(zk.get_data("/bob"))
        for wrong in (digest_md5("bob", "guess"), digest_md5("eve", "hers"), digest_md5("eve", "")):
            same(log_in(servers, wrong, zk.Error.AUTH_FAILED).rest(), [])
        same(owner_by_kazoo(servers.hosts, sasl_options={"mechanism": "DIGEST-MD5", "username": "bob", "password": PASSWORD}), [("sasl", "bob")])
        assert PASSWORD not in servers.members[0].log_text()


@quorate_only
def digest_md5_response_is_valid_once_and_only_for_its_user():
    def md5(data):
        return hashlib.md5(data).hexdigest()

    with unstarted() as servers:
        from_windows = "\ufeff# users\r\n" + USERS.replace("\n", "\r\n").replace("    ", "\xa0")
        restart(servers, {**SASL, JAAS: write_file(servers, "jaas.conf", from_windows), "superUser": "root"})
        client = servers.connect()
        nonce = re.search('nonce="(.*?)"', send_sasl(client, b"")[1].decode())[1]
        a1 = md5(hashlib.md5(f"bob:zk-sasl-md5:{PASSWORD}".encode()).digest() + f":{nonce}:c:root".encode())
        proof = md5(f"{a1}:{nonce}:00000001:c:auth:{md5(b'AUTHENTICATE:zookeeper/zk-sasl-md5')}".encode())
        token = f'username="bob", nonce="{nonce}",cnonce=c,authzid="root",digest-uri="zookeeper/zk-sasl-md5",response={proof}'.encode()
        same(send_sasl(client, token)[0], zk.Error.OK)
        same(ids(client), {"sasl": "bob"})
        for bad in (token, token[:-32], token[:12], b"", b'a="\\', b"=,=", token.replace(b"bob", b"\xc3"), bytes(100_000)):
            client = servers.connect()
            same([send_sasl(client, one)[0] for one in (b"", bad)], [zk.Error.OK, zk.Error.AUTH_FAILED])


def authentication_can_be_required():
    with unstarted() as servers:
        restart(servers, {**SASL, JAAS: write_file(servers, "jaas.conf", USERS), "allowSaslFailedClients": True})
        same(ids(log_in(servers, digest_md5("bob", "guess"))), {})
        restart(servers, {"enforce.auth.enabled": True, "enforce.auth.schemes": "sasl, digest"})
        same(servers.connect().call(zk.exists("/")).error, zk.Error.SASL_REQUIRED)
        servers.connect().all_ok([zk.add_auth("digest", "a:b"), zk.exists("/")])
        restart(servers, {"sessionRequireClientSASLAuth": True})
        same(servers.connect().pipeline([zk.add_auth("digest", "a:b"), zk.exists("/")])[1].error, zk.Error.SASL_REQUIRED)
        log_in(servers, digest_md5("bob", "guess"), zk.Error.SASL_REQUIRED)
        log_in(servers, digest_md5("bob")).ok(zk.exists("/"))


def x509_client_identities_are_formatted_as_in_java():
    with unstarted() as servers:
        stores, address = start_tls(servers, {"X509AuthenticationProvider.superUser": "CN=root,O=Shop"})
        for subject, name in {
                "/DC=test/C=DE/ST=S/L=Köln/street=R 1/O=Shop, Inc./OU=a/CN=bob": r"CN=bob,OU=a,O=Shop\, Inc.,STREET=R 1,L=Köln,ST=S,C=DE,DC=test",
                "/O=o/CN=a+UID=b/serialNumber=7/emailAddress=a@b": "1.2.840.113549.1.9.1=#1603614062,2.5.4.5=#130137,CN=a+UID=b,O=o",
                r'/CN=  #a=b\+"<c>;\\ d  ': r'CN=\ \ \#a\=b\+\"\<c\>\;\\ d\ \ '}.items():
            client = secure(address, stores.wrap(stores.pem("client", subject)))
            same(ids(client), {"x509": name})
        client.ok(zk.create("/mine", bytes(900_000), MINE))
        bob, root = stores.pem("bob"), stores.pem("root", "/O=Shop/CN=root")
        for other in (servers.connect(), secure(address, stores.wrap(bob))):
            same(other.call(zk.get_data("/mine")).error, zk.Error.NO_AUTH)
        same({data for data, _ in secure(address, stores.wrap(root)).all_ok([zk.get_data("/mine")] * 20)}, {bytes(900_000)})
        for wrap in (None, stores.wrap(), stores.wrap(KeyStores(servers.directory, "other").pem("eve"))):
            expect_rejected(address, wrap)
        same(owner_by_kazoo(address, use_ssl=True, ca=stores.file, certfile=bob, keyfile=bob), [("x509", "CN=bob")])


def java_client_authenticates_with_sasl_over_tls():
    with unstarted() as servers:
        stores, address = start_tls(servers, {**SASL, JAAS: write_file(servers, "jaas.conf", USERS)})
        same(ids_by_java(address, {
            JAAS: write_file(servers, "client.conf", f'Client {{ {DIGEST} username="jo" password="grün"; }};'), "zookeeper.client.secure": "true",
            "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty", "zookeeper.ssl.keyStore.location": stores.pem("jo"),
            "zookeeper.ssl.trustStore.location": stores.file}), {"sasl": "jo", "x509": "CN=jo"})


@quorate_only
def unified_port_accepts_tls_and_plaintext_with_optional_certificates():
    with unstarted() as servers:
        stores, address = start_tls(servers, {"client.portUnification": True, "ssl.clientAuth": "want"})
        bob = stores.wrap(stores.pem("bob"))
        same([ids(servers.connect(wrap=wrap)) for wrap in (None, stores.wrap(), bob)], [{}, {}, {"x509": "CN=bob"}])
        expect_rejected(servers.hosts, stores.wrap(KeyStores(servers.directory, "other").pem("eve")))
        expect_rejected(address, None)
        restart(servers, {"ssl.clientAuth": "NONE", "ssl.enabledProtocols": "TLSv1.3"})
        same(ids(secure(address, bob)), {})
        old = ssl.create_default_context(cafile=stores.file)
        old.maximum_version = ssl.TLSVersion.TLSv1_2
        expect_rejected(address, lambda socket: old.wrap_socket(socket, server_hostname="127.0.0.1"))


@quorate_only
def key_stores_of_each_format_are_loaded_and_reloaded():
    with unstarted() as servers:
        folder = servers.directory
        stores, address = start_tls(servers,
                                    {"ssl.keyStore.password": "", "ssl.keyStore.passwordPath": write_file(servers, "word", f"{PASSWORD}\r\n")})
        bob, jks, pem = stores.wrap(stores.pem("bob")), folder / "server.jks", folder / "locked.pem"
        keytool("-importkeystore", "-srckeystore", stores.pkcs12("jks"), "-srcstorepass", PASSWORD, "-destkeystore", jks, "-deststoretype", "JKS")
        run_checked("openssl", "pkcs12", "-in", stores.pkcs12("pem"), "-passin", f"pass:{PASSWORD}", "-passout", f"pass:{PASSWORD}", "-out", pem)
        cut = [(jks.read_bytes()[:length], "jks") for length in (0, 9, 14, 100, 600, -1)]
        for content, name in ((jks.read_bytes(), "jks"), *cut, (pem.read_bytes(), "pem")):
            servers.settings["ssl.keyStore.location"].write_bytes(content)
            same(secure(address, bob).socket.getpeercert()["subject"], ((("commonName", name),),))
        for kind, password in (("JKS", ""), ("PKCS12", PASSWORD)):
            keytool("-importcert", "-file", stores.file, "-keystore", folder / kind, "-storetype", kind)
            restart(servers, {"ssl.trustStore.location": folder / kind, "ssl.trustStore.password": password})
            same(ids(secure(address, bob)), {"x509": "CN=bob"})
        assert PASSWORD not in servers.members[0].log_text()
        assert "superDigest=(hidden)" in check_config(servers, {**servers.settings, "DigestAuthenticationProvider.superDigest": PASSWORD}, 0)
        for store in (jks, pem, stores.pkcs12("new")):
            refused(servers, {**servers.settings, "ssl.keyStore.location": store, "ssl.keyStore.passwordPath": "", "ssl.keyStore.password": "no"},
                    "the password")


@quorate_only
def pkcs12_store_with_rc2_is_read_but_no_other_old_cipher_is():
    with unstarted() as servers:
        stores, address = start_tls(servers)
        bob, trusted = stores.wrap(stores.pem("bob")), servers.directory / "trusted.p12"
        run_checked("openssl", "pkcs12", "-export", "-legacy", "-nokeys", "-in", stores.file, "-out", trusted, "-passout", f"pass:{PASSWORD}")
        restart(servers, {"ssl.trustStore.location": trusted, "ssl.trustStore.password": PASSWORD})
        for name, how in (("rc2-40", []), ("rc2-128", ["-certpbe", "PBE-SHA1-RC2-128"])):
            servers.settings["ssl.keyStore.location"].write_bytes(stores.pkcs12(name, "-legacy", *how).read_bytes())
            same(secure(address, bob).socket.getpeercert()["subject"], ((("commonName", name),),))

        old, damaged, pem = stores.pkcs12("old", "-legacy"), servers.directory / "damaged.p12", servers.directory / "rc2.pem"
        content = bytearray(old.read_bytes())
        content[300] ^= 1
        damaged.write_bytes(content)
        run_checked("openssl", "pkcs8", "-topk8", "-provider", "legacy", "-provider", "default", "-v1", "PBE-SHA1-RC2-40", "-in", stores.pem("key"),
                    "-passout", f"pass:{PASSWORD}", "-out", pem)
        pem.write_text(pem.read_text() + stores.file.read_text())
        for store, password, words in ((old, "no", "the password"), (damaged, PASSWORD, "the password"), (pem, PASSWORD, "no private key"),
                                       (stores.pkcs12("rc4", "-legacy", "-certpbe", "PBE-SHA1-RC4-128"), PASSWORD, "keytool -importkeystore"),
                                       (stores.pkcs12("key", "-legacy", "-keypbe", "PBE-SHA1-RC2-40"), PASSWORD, "keytool -importkeystore")):
            refused(servers, {**servers.settings, "ssl.keyStore.location": store, "ssl.keyStore.password": password}, words)


@quorate_only
def only_a_server_with_an_admitted_quorum_password_joins():
    admitted = f'user_zoo="{PASSWORD}" user_two="other"'
    with unstarted(3) as servers:
        first, second, third = servers.members

        def start(member, *login):
            jaas = write_file(servers, f"{member.name}.conf", quorum_jaas(*login, admitted))
            member.start("--zookeeper", f"quorum.auth.enableSasl=true,quorum.auth.serverRequireSasl=true,{JAAS}={jaas}")

        start(first, "zoo", PASSWORD)
        start(second, "two", "other")
        first.connect().ok(zk.create("/kept"))
        # Servers of different versions must derive the same key.
        host, port = first.peer.split(":")
        key = subprocess.check_output(["openssl", "x509", "-noout", "-pubkey"], input=ssl.get_server_certificate((host, int(port))), text=True)
        same("".join(key.splitlines()[1:-1]), "MCowBQYDK2VwAyEAeGi1s5+8f4vo2XVOZUQYYyyN5DOoUMBvAszGX944WYw=")

        for login in (("zoo", "guess"), ("two", PASSWORD), None):
            if login:
                start(third, *login)
            else:
                third.start()
            wait_for("the refusal", lambda: re.search("TLS|certificate", third.log_text().partition("is serving")[2]))
            same(third.metric("etcd_server_has_leader"), 0)
            third.kill()
            third.log.unlink()
            shutil.rmtree(third.data_dir)
        start(third, "zoo", PASSWORD)
        same(third.connect().current(zk.exists("/kept")).error, zk.Error.OK)
        assert all(PASSWORD not in member.log_text() for member in servers.members)


@quorate_only
def quorum_auth_needs_a_digest_login_and_its_users():
    with unstarted() as servers:
        enabled, stores = {"quorum.auth.enableSasl": True, JAAS: servers.directory / "jaas.conf"}, KeyStores(servers.directory, "ca")
        for text, words in ((f"QuorumLearner {{ {KERBEROS.format('a', 'b')} }};", "with Kerberos"), (USERS, "the section QuorumLearner"),
                            (quorum_jaas().splitlines()[0], "the section QuorumServer"), (quorum_jaas(admitted=""), "has no user_NAME"),
                            (quorum_jaas().replace("password=", "word="), "a username and a password")):
            write_file(servers, "jaas.conf", text)
            refused(servers, enabled, words)

        write_file(servers, "jaas.conf", quorum_jaas().replace("Quorum", "My"))
        enabled |= {"quorum.auth.learner.saslLoginContext": "MyLearner", "quorum.auth.server.saslLoginContext": "MyServer"}
        tls = {"sslQuorum": True, "ssl.quorum.keyStore.location": stores.pem("peer"), "ssl.quorum.trustStore.location": stores.file}
        for more, words in (({}, ""), (tls, "quorum.auth has no effect"), ({**tls, "ssl.quorum.hostnameVerification": False}, "are not used")):
            assert words in check_config(servers, {**enabled, **more}, 0)


@quorate_only
def unified_peer_port_lets_servers_turn_on_tls_one_at_a_time():
    with unstarted(3) as servers:
        stores = KeyStores(servers.directory, "ca")
        servers.settings |= {"ssl.quorum.keyStore.location": stores.pem("peer"), "ssl.quorum.trustStore.location": stores.file}
        steps = ["sslQuorum=false", "portUnification=true", "portUnification=true,sslQuorum=true", "sslQuorum=true"]
        first, second, _ = servers.members
        first.start("--zookeeper", steps[0])
        for number, (old, new) in enumerate(itertools.pairwise(steps)):
            # The third server is down, so a write needs the link between two servers that are at different steps.
            if second.process:
                second.kill()
            second.start("--zookeeper", new)
            wait_for(f"a write between {old} and {new}", lambda: second.connect().call(zk.create(f"/{number}")))
            first.kill()
            first.start("--zookeeper", new)

        done = subprocess.run([cluster.QUORATE, "serve", "--check-config", "--require-auth", "--data-dir", servers.directory / "unused",
                               "--zookeeper", "portUnification=true"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 2 and "portUnification admits members without TLS" in done.stderr, done


@quorate_only
def server_with_a_unified_peer_port_joins_servers_without_tls():
    with ensemble(2, {"maxSessionTimeout": 120_000}) as servers:
        stores, joiner = KeyStores(servers.directory, "ca"), servers.server(servers, 2)
        servers.etcdctl("member", "add", joiner.name, "--learner", f"--peer-urls=http://{joiner.peer}")
        servers.members.append(joiner)
        joiner.start("--join", "--zookeeper",
                     f"portUnification=true,ssl.quorum.keyStore.location={stores.pem('peer')},ssl.quorum.trustStore.location={stores.file}")
        joiner.connect().ok(zk.create("/joined"))


def java_properties_in_a_jaas_file_are_expanded():
    with unstarted() as servers:
        jaas = write_file(servers, "jaas.conf", f'Server {{ {DIGEST} user_bob="${{zookeeper.superUser}}${{/}}x" user_ann="${{{{a}}}}"; }};')
        restart(servers, {**SASL, JAAS: jaas, "superUser": "root"})
        for user, password in (("bob", "root/x"), ("ann", "${{a}}")):
            same(ids(log_in(servers, digest_md5(user, password))), {"sasl": user})


@quorate_only
def peer_certificate_must_name_the_host_of_the_peer():
    with unstarted(3) as servers:
        stores, (first, second, third) = KeyStores(servers.directory, "ca"), servers.members
        servers.settings |= {"sslQuorum": True, "ssl.quorum.trustStore.location": stores.file, "ssl.quorum.keyStore.password": PASSWORD}
        shown = {first: stores.pkcs12("first"), second: stores.pem("127.0.0.1", hosts=None), third: stores.pem("web", hosts="DNS:web.test")}

        def start(member, *more):
            member.start("--zookeeper", f"ssl.quorum.keyStore.location={shown[member]}", *more)

        # A node without a leader accepts unknown peers. A different cluster token makes `third` such a peer.
        start(first)
        start(third, "--cluster-token", "other", "--data-dir", str(servers.directory / "other"))
        wait_for("the stranger's refusal", lambda: '"web" does not name any host in the member list' in first.log_text())
        third.kill()
        start(second)
        start(third)
        servers.leader()
        wait_for("the refusal", lambda: all('"web" does not name 127.0.0.1, its host' in member.log_text() for member in (first, second)))
        same(third.metric("etcd_server_has_leader"), 0)
        for member in servers.members:
            member.kill()
        for member in servers.members:
            start(member, "--zookeeper", "ssl.quorum.hostnameVerification=false")
        servers.wait_healthy()


def jaas_file_without_a_server_section_leaves_sasl_disabled():
    with ensemble(start=False) as servers:
        servers.settings[JAAS] = write_file(servers, "jaas.conf", "")
        servers.members[0].start()
        same(servers.connect().ok(zk.sasl(b"")), None)


@quorate_only
def unsupported_auth_settings_are_rejected_with_a_reason():
    with unstarted() as servers:
        for key, value, words in (
                ("authProvider.2", "com.shop.Ldap", "com.shop.Ldap"), ("quorum.auth.enableSasl", True, "it needs a JAAS file"),
                ("ssl.ocsp", True, "revoc"), ("quorum.auth.learnerRequireSasl", True, "it needs quorum.auth.enableSasl"),
                ("ssl.clientAuth", "yes", "must be need"), ("enforce.auth.enabled", True, "it needs"),
                ("sessionRequireClientSASLAuth", True, "no authProvider"), ("security.auth_to_local", "RULE:[1:$2]", "this is no valid rule"),
                ("secureClientPort", 2281, "it needs ssl.keyStore"), ("sslQuorum", True, "it needs ssl.quorum.keyStore")):
            refused(servers, {key: value}, f"{key}: {words}")
        refused(servers, {"secureClientPort": 2281, "ssl.keyStore.location": "a.pem"}, "it needs ssl.trustStore")
        refused(servers, {**SASL, "sessionRequireClientSASLAuth": True}, "set this to the JAAS file")
        for options, words in ((f'user_a="{PASSWORD};', ":2: a quote"), (f"user_a=“{PASSWORD}”;", ":2: expected a value in straight"),
                               (f'user_a="a";\nuser_b="{PASSWORD}";', ":3: an option without"), (f"user_a=a#{PASSWORD}", ":2: expected"),
                               ('user_a="${a}";', ":2: the Java property"), ('username="a";', " has no user_"), ("/*", ":2: a comment")):
            refused(servers, {JAAS: write_file(servers, "jaas.conf", f"Server {{ {DIGEST}\n{options}\n}};")}, f"jaas.conf{words}")
        refused(servers, {JAAS: write_file(servers, "jaas.conf", USERS), "sasl.serverconfig": "Other"}, "has no section Other")


@quorate_only
def peer_tls_works_with_the_key_stores_of_the_zookeeper_manual():
    with unstarted(2) as servers:
        trusted, exported = servers.directory / "trusted.jks", servers.directory / "exported.cer"
        servers.settings |= {"sslQuorum": True, "ssl.quorum.trustStore.location": trusted, "ssl.quorum.keyStore.password": PASSWORD}
        for member in servers.members:
            own = ["-alias", member.name, "-keystore", f"{member.data_dir}.jks"]
            keytool("-genkeypair", *own, "-keyalg", "RSA", "-keysize", "2048", "-dname", "cn=127.0.0.1")
            keytool("-exportcert", *own, "-file", exported)
            keytool("-importcert", "-alias", member.name, "-file", exported, "-keystore", trusted, "-storetype", "JKS")
        for member in servers.members:
            member.start("--zookeeper", f"ssl.quorum.keyStore.location={member.data_dir}.jks")
        servers.wait_healthy()


def kerberos_principal_becomes_the_client_identity():
    def ticket(service="zookeeper", **options):
        return SASLClient("127.0.0.1", service, "GSSAPI", **options)

    service, user = "zookeeper/127.0.0.1", "hbase/node1@SHOP.TEST"
    with unstarted() as servers, kdc(servers.directory, service, "other/127.0.0.1", user) as (own, other, users):
        realm = {"java.security.krb5.conf": servers.directory / "krb5.conf"}
        restart(servers, {**SASL, **realm, JAAS: write_file(servers, "jaas.conf", f"Server {{ {KERBEROS.format(own, service)} }};")})
        same(owner_by_kazoo(servers.hosts, sasl_options={"mechanism": "GSSAPI"}), [("sasl", user)])
        same(ids_by_java(servers.hosts, {**realm, "zookeeper.server.principal": service, JAAS: write_file(
            servers, "client.conf", f"Client {{ {KERBEROS.format(users, user)} }};")}), {"sasl": user})
        same(ids(log_in(servers, ticket(authorization_id="super"))), {"sasl": user})
        for wrong in (ticket("other"), digest_md5("bob")):
            log_in(servers, wrong, zk.Error.AUTH_FAILED)
        token = ticket().process()
        same([send_sasl(servers.connect(), one)[0] for one in (token, token, token[:-9], b"x")], [zk.Error.OK] + [zk.Error.AUTH_FAILED] * 3)
        for host, whole_realm, name in ((True, False, "hbase@SHOP.TEST"), (False, True, "hbase/node1"), (True, True, "hbase")):
            restart(servers, {"kerberos.removeHostFromPrincipal": host, "kerberos.removeRealmFromPrincipal": whole_realm})
            same(ids(log_in(servers, ticket())), {"sasl": name})
        for rules, name in (("RULE:[2:$1@$0](hbase@SHOP.TEST)s/@.*/-user/DEFAULT", "hbase-user"), ("RULE:[1:$1]s/h/x/ DEFAULT", "hbase"),
                            ("RULE:[2:$2-$1]s/[ae]/_/g", "nod_1-hb_s_"), ("RULE:[2:$1](other)", user)):
            restart(servers, {"security.auth_to_local": rules})
            same((rules, ids(log_in(servers, ticket()))), (rules, {"sasl": name}))
        del servers.settings["security.auth_to_local"]
        if REAL:
            return
        restart(servers, {"java.security.krb5.conf": write_file(servers, "far.conf", "[libdefaults]\ndefault_realm = FAR.TEST\n"),
                          JAAS: write_file(servers, "jaas.conf", f"Server {{ {KERBEROS.format(own, '*')} }};")})
        same(ids(log_in(servers, ticket())), {"sasl": user})
        refused(servers, {JAAS: write_file(servers, "jaas.conf", f"Server {{ {KERBEROS.format(other, service)} }};")}, service)


if __name__ == "__main__":
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    run([jaas_file_without_a_server_section_leaves_sasl_disabled,
         sasl_users_own_their_nodes, digest_md5_response_is_valid_once_and_only_for_its_user, authentication_can_be_required,
         x509_client_identities_are_formatted_as_in_java, java_client_authenticates_with_sasl_over_tls,
         unified_port_accepts_tls_and_plaintext_with_optional_certificates,
         key_stores_of_each_format_are_loaded_and_reloaded, peer_certificate_must_name_the_host_of_the_peer,
         unsupported_auth_settings_are_rejected_with_a_reason, pkcs12_store_with_rc2_is_read_but_no_other_old_cipher_is,
         only_a_server_with_an_admitted_quorum_password_joins, quorum_auth_needs_a_digest_login_and_its_users,
         server_with_a_unified_peer_port_joins_servers_without_tls, java_properties_in_a_jaas_file_are_expanded],
        slow=[peer_tls_works_with_the_key_stores_of_the_zookeeper_manual, kerberos_principal_becomes_the_client_identity,
              unified_peer_port_lets_servers_turn_on_tls_one_at_a_time])
