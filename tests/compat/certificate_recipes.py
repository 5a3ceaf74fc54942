"""Generates the certificates that users get by following the documentation of Kubernetes, kubeadm, cfssl, cert-manager, easy-rsa, step and
openssl.

A recipe consists of a certificate, the chain that is sent with it, the CA file that verifies it, and the real etcd's verdict on it.
"""
import collections
import itertools
import pathlib
import subprocess

Certificate = collections.namedtuple("Certificate", "file key")  # PEM files
# `client` is whether etcd 3.4 accepts a client that presents the certificate. `server` is whether etcdctl accepts a server that presents
# it, or None if a Python server cannot present it.
Recipe = collections.namedtuple("Recipe", "name certificate chain trusted client server")

HOSTS = "subjectAltName=DNS:localhost,IP:127.0.0.1\n"
ANY_CA = "basicConstraints=critical,CA:TRUE\n"
IDENTIFIERS = "subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid,issuer\n"
NO_IDENTIFIERS = "subjectKeyIdentifier=none\nauthorityKeyIdentifier=none\n"
BOTH = "extendedKeyUsage=serverAuth,clientAuth\n"
KEYS = {"rsa": ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"], "ed25519": ["-algorithm", "ED25519"],
        **{f"p{bits}": ["-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:P-{bits}"] for bits in (256, 384, 521)}}


def openssl(*arguments, text=None):
    done = subprocess.run(["openssl", *map(str, arguments)], input=text, capture_output=True, text=True)
    assert done.returncode == 0, f"openssl {' '.join(map(str, arguments))}: {done.stderr}"
    return done.stdout


class CertificateFactory:
    """Creates keys and certificates as files in one folder."""

    def __init__(self, folder):
        self.folder, self.count, self.keys = pathlib.Path(folder), itertools.count(1), {}
        self.root = self.ca("ca")

    def new(self, ending, text=None):
        path = self.folder / f"{next(self.count)}.{ending}"
        if text is not None:
            path.write_bytes(text if isinstance(text, bytes) else text.encode())
        return path

    def key(self, kind="p256", which=0):
        """Returns the key for (kind, which). Keys are cached because generating them is slow."""
        if (kind, which) not in self.keys:
            self.keys[kind, which] = self.new("key", openssl("genpkey", *KEYS[kind]))
        return self.keys[kind, which]

    def sign(self, subject, extensions, by=None, key=None, days=2, old=False):
        """Returns a certificate signed by the Certificate `by`, or self-signed if `by` is None. `old` selects version 1, without
        extensions.
        """
        key = key or self.key()
        request = openssl("req", "-new", "-key", key, "-subj", subject)
        signer = ["-CA", by.file, "-CAkey", by.key] if by else ["-signkey", key]
        how = [] if old else ["-extfile", self.new("ext", extensions)]
        made = openssl("x509", "-req", *signer, *how, "-days", days, "-set_serial", 1000 + next(self.count), text=request)
        return Certificate(self.new("pem", made), key)

    def ca(self, name, extensions=ANY_CA + IDENTIFIERS, **options):
        return self.sign(name if name.startswith("/") else f"/CN={name}", extensions, **{"key": self.key("p256", name), **options})

    def file(self, *parts):
        """Concatenates certificates and byte strings into a new file, and returns its path."""
        return self.new("pem", b"".join(p.file.read_bytes() if isinstance(p, Certificate) else p for p in parts))


def tool_recipes(factory):
    """Yields (name, certificate, chain, trusted CAs, client, server) for the certificates that common tools produce."""
    rsa, root = factory.key("rsa"), factory.root
    yield ("Kubernetes' page on certificates", factory.sign(
        "/C=US/ST=state/L=city/O=organization/OU=unit/CN=10.0.0.1",
        "basicConstraints=CA:FALSE\nkeyUsage=keyEncipherment,dataEncipherment\nauthorityKeyIdentifier=keyid,issuer:always\n" + BOTH + HOSTS,
        by=root, key=rsa), [], [root], True, True)
    yield ("the same with an EC key", factory.sign("/CN=10.0.0.1", "keyUsage=keyEncipherment,dataEncipherment\n" + BOTH + HOSTS, by=root),
           [], [root], True, None)

    kubeadm = factory.ca("etcd-ca", ANY_CA + "keyUsage=critical,digitalSignature,keyEncipherment,keyCertSign\nsubjectAltName=DNS:etcd-ca\n"
                         "subjectKeyIdentifier=hash\n", key=factory.key("rsa", "ca"))
    usual = "keyUsage=critical,digitalSignature,keyEncipherment\nbasicConstraints=critical,CA:FALSE\nauthorityKeyIdentifier=keyid\n"
    yield "kubeadm: server and peer", factory.sign("/CN=node", usual + BOTH + HOSTS, by=kubeadm, key=rsa), [], [kubeadm], True, True
    yield ("kubeadm: apiserver-etcd-client", factory.sign("/O=system:masters/CN=kube-apiserver-etcd-client", usual +
           "extendedKeyUsage=clientAuth\n", by=kubeadm, key=rsa), [], [kubeadm], True, False)

    cfssl = factory.ca("/C=US/L=CA/O=My own CA/CN=My own CA", "basicConstraints=critical,CA:TRUE,pathlen:2\nkeyUsage=critical,keyCertSign,cRLSign\n"
                       "subjectKeyIdentifier=hash\n", key=factory.key("p384"))
    with_ski = usual + "subjectKeyIdentifier=hash\n"
    yield ("cfssl: peer", factory.sign("/C=US/CN=member1", with_ski + BOTH + HOSTS, by=cfssl, key=factory.key("p384", 1)), [], [cfssl], True, True)
    yield "cfssl: client", factory.sign("/CN=client", with_ski + "extendedKeyUsage=clientAuth\n", by=cfssl), [], [cfssl], True, False
    yield "cfssl: server", factory.sign("/CN=server", with_ski + "extendedKeyUsage=serverAuth\n" + HOSTS, by=cfssl), [], [cfssl], False, True

    yield ("cert-manager: no subject, no extended usage", factory.sign("/", usual + "subjectAltName=critical,DNS:localhost,IP:127.0.0.1\n",
           by=root, key=rsa), [], [root], True, True)
    own = factory.sign("/", "keyUsage=critical,digitalSignature,keyEncipherment\nbasicConstraints=critical,CA:FALSE\n" + HOSTS, key=rsa)
    yield "cert-manager: self-signed issuer", own, [], [own], True, True

    easy = factory.ca("Easy-RSA CA", "basicConstraints=CA:TRUE\nkeyUsage=cRLSign,keyCertSign\n" + IDENTIFIERS, key=factory.key("rsa", "ca"))
    common = "basicConstraints=CA:FALSE\nsubjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid,issuer:always\n"
    yield ("easy-rsa: server", factory.sign("/CN=server", common + "extendedKeyUsage=serverAuth\nkeyUsage=digitalSignature,keyEncipherment\n" +
           HOSTS, by=easy, key=rsa), [], [easy], False, True)
    yield ("easy-rsa: client", factory.sign("/CN=client", common + "extendedKeyUsage=clientAuth\nkeyUsage=digitalSignature\n", by=easy, key=rsa),
           [], [easy], True, False)
    yield ("easy-rsa 2: server for everything", factory.sign("/CN=server/emailAddress=me@myhost.mydomain", common + "nsCertType=server\n" + HOSTS,
           by=easy, key=rsa), [], [easy], True, True)

    step = factory.ca("Smallstep Root CA", "basicConstraints=critical,CA:TRUE,pathlen:1\nkeyUsage=critical,keyCertSign,cRLSign\n"
                      "subjectKeyIdentifier=hash\n")
    intermediate = factory.ca("Smallstep Intermediate CA", "basicConstraints=critical,CA:TRUE,pathlen:0\nkeyUsage=critical,keyCertSign,cRLSign\n" +
                              IDENTIFIERS, by=step)
    leaf = factory.sign("/CN=localhost", "keyUsage=critical,digitalSignature\n1.3.6.1.4.1.37476.9000.64.1=ASN1:UTF8String:x\n" + IDENTIFIERS + BOTH +
                        HOSTS, by=intermediate)
    yield "step: with its intermediate CA", leaf, [intermediate], [step], True, True
    yield "step: the intermediate CA is trusted", leaf, [], [intermediate], True, True
    yield "step: the intermediate CA is nowhere", leaf, [], [step], False, False

    yield "openssl x509 -req without extensions", factory.sign("/CN=localhost", "", by=root, key=rsa, old=True), [], [root], True, False
    own = factory.sign("/CN=localhost", ANY_CA + IDENTIFIERS + HOSTS, key=rsa)
    yield "openssl req -x509: its own CA", own, [], [own], True, True
    before = factory.sign("/CN=old CA", "", key=factory.key("rsa", "ca"), old=True)
    yield "a CA of version 1", factory.sign("/CN=x", BOTH + HOSTS, by=before), [], [before], True, True


def usage_recipes(factory):
    root = factory.root
    for usage, client, server in (
            ("keyUsage=keyAgreement", True, True), ("keyUsage=critical,nonRepudiation", True, True), ("keyUsage=keyCertSign", True, True),
            ("extendedKeyUsage=anyExtendedKeyUsage", True, True), ("extendedKeyUsage=emailProtection,anyExtendedKeyUsage", True, True),
            ("extendedKeyUsage=emailProtection", False, False), ("extendedKeyUsage=1.3.6.1.5.5.7.3.17", False, False),
            ("extendedKeyUsage=critical,clientAuth", True, False), ("nsCertType=client", True, True), ("nsCertType=objsign", True, True)):
        yield usage, factory.sign("/CN=x", f"{usage}\n{HOSTS}", by=root, key=factory.key("rsa")), [], [root], client, server
    for usage, client, server in (("extendedKeyUsage=serverAuth", False, True), ("keyUsage=cRLSign", False, False),
                                  ("basicConstraints=CA:FALSE", False, False), ("keyUsage=keyCertSign", False, False)):
        extensions = usage + "\n" + ("" if "Constraints" in usage or usage == "keyUsage=keyCertSign" else ANY_CA)
        limited = factory.ca("limited", extensions)
        yield f"a CA with {usage}", factory.sign("/CN=x", HOSTS, by=limited), [], [limited], client, server
    for names, accepted in (("permitted;DNS:localhost,permitted;IP:127.0.0.0/255.0.0.0", True), ("permitted;DNS:example.com", False),
                            ("excluded;IP:127.0.0.0/255.0.0.0", False)):
        limited = factory.ca("limited", ANY_CA + f"nameConstraints=critical,{names}\n")
        yield f"a CA for {names}", factory.sign("/CN=x", HOSTS, by=limited), [], [limited], accepted, accepted
    yield "one that has expired", factory.sign("/CN=x", HOSTS, by=root, days=-1), [], [root], False, False


def key_recipes(factory):
    root = factory.root
    for kind in KEYS:
        yield f"a key of {kind}", factory.sign("/CN=x", HOSTS, by=root, key=factory.key(kind)), [], [root], True, True
    pair = factory.sign("/CN=x", HOSTS, by=root, key=factory.key("rsa"))
    pkcs1 = factory.new("key", openssl("rsa", "-in", pair.key, "-traditional"))
    yield "PKCS #1", Certificate(pair.file, pkcs1), [], [root], True, True
    sec1 = factory.new("key", openssl("ecparam", "-name", "prime256v1", "-genkey"))  # The file includes an EC PARAMETERS block.
    pair = factory.sign("/CN=x", HOSTS, by=root, key=sec1)
    yield "SEC 1 with its parameters", pair, [], [root], True, True
    both = factory.file(pair, sec1.read_bytes())
    yield "certificate and key in one file", Certificate(both, both), [], [root], True, True


def authority_recipes(factory):
    """Yields recipes with several CAs in various orders: CAs that share a name, renewed CAs and cross-signed CAs."""
    for what, identifiers in (("", IDENTIFIERS), (" without key identifiers", NO_IDENTIFIERS)):
        extensions = ANY_CA + identifiers
        one, two, three = (factory.ca("ca", extensions, key=factory.key("p256", which)) for which in "123")
        leaf = factory.sign("/CN=x", identifiers + HOSTS, by=two)
        for order, trusted in (("second of two", [one, two]), ("first of two", [two, one]), ("second of three", [one, two, three])):
            yield f"{order} CAs of one name{what}", leaf, [], trusted, True, True
        yield f"another CA of that name{what}", leaf, [], [one, three], False, False
        expired = factory.ca("ca", extensions, key=factory.key("p256", "2"), days=-1)
        for order, trusted in (("before", [expired, two]), ("after", [two, expired])):
            yield f"a renewed CA, the old one {order} it{what}", leaf, [], trusted, True, True
        yield f"a CA that was not renewed{what}", leaf, [], [expired], False, False

    old, new, other = factory.ca("old root"), factory.ca("new root"), factory.ca("other root")
    crossed = factory.ca("new root", by=old)  # the same key, signed by the old root
    wrong_cross_signed = factory.ca("new root", by=other)
    intermediate = factory.ca("between", by=new)
    leaf = factory.sign("/CN=x", HOSTS, by=intermediate)
    yield "a longer chain", leaf, [intermediate], [new], True, True
    yield "cross-signed, for who knows the old root", leaf, [intermediate, crossed], [old], True, True
    yield "cross-signed, for who knows the new root", leaf, [intermediate, crossed], [new], True, True
    yield "cross-signed twice, the wrong one first", leaf, [intermediate, wrong_cross_signed, crossed], [old], True, True
    yield "a chain in the wrong order", leaf, [crossed, intermediate], [old], True, True
    yield "a chain that leads elsewhere", leaf, [intermediate, wrong_cross_signed], [old], False, False


def file_recipes(factory):
    """Yields recipes that use one certificate, and CA files with the formatting quirks that editors and scripts introduce."""
    root, other, expired = factory.root, factory.ca("other"), factory.ca("expired", days=-1)
    leaf = factory.sign("/CN=x", HOSTS, by=root)
    pem = root.file.read_bytes()
    for name, parts, accepted in (
            ("an expired CA before the good one", [expired, root], True), ("text between", [b"# ours\n\n", other, b"\n--- theirs ---\n", root], True),
            ("openssl x509 -text", [openssl("x509", "-in", root.file, "-text").encode()], True), ("the same CA twice", [root, root], True),
            ("Windows' line ends", [other, pem.replace(b"\n", b"\r\n")], True), ("blanks at the ends of lines", [pem.replace(b"\n", b" \t\n")], True),
            ("one long line", [b"-----BEGIN CERTIFICATE-----\n" + b"".join(pem.split(b"\n")[1:-2]) + b"\n-----END CERTIFICATE-----\n"], True),
            ("a byte order mark before another", [b"\xef\xbb\xbf", other, root], True), ("a byte order mark", [b"\xef\xbb\xbf", root], False),
            ("no line's end between", [other.file.read_bytes().strip(), pem], False), ("indented", [pem.replace(b"\n", b"\n  ")], False)):
        yield f"a file of CAs: {name}", leaf, [], parts, accepted, accepted


def recipes(factory):
    for group in (tool_recipes, usage_recipes, key_recipes, authority_recipes, file_recipes):
        for name, certificate, chain, trusted, client, server in group(factory):
            yield Recipe(name, certificate, chain, factory.file(*trusted), client, server)
