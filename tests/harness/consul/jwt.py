"""Signs JSON Web Tokens with the openssl command line, and sets up Consul auth methods that accept them."""
import base64
import json
import subprocess
import time

KEY_OPTIONS = {"RS256": ["RSA"], "ES256": ["EC", "-pkeyopt", "ec_paramgen_curve:P-256"], "EdDSA": ["ED25519"]}


def openssl(*words):
    return subprocess.run(["openssl", *words], capture_output=True, check=True).stdout


def base64url(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


class Signer:
    """A key pair. `pem` and `jwk` are its public key."""

    def __init__(self, directory, name, algorithm="ES256", *options):
        self.name, self.algorithm, self.file = name, algorithm, directory / f"{name}.key"
        openssl("genpkey", "-algorithm", *KEY_OPTIONS[algorithm], *options, "-out", self.file)
        self.pem = openssl("pkey", "-in", self.file, "-pubout").decode()
        der = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")
        if algorithm == "RS256":
            modulus = openssl("rsa", "-in", self.file, "-noout", "-modulus").decode().partition("=")[2]
            self.jwk = {"kty": "RSA", "n": base64url(bytes.fromhex(modulus)), "e": "AQAB"}
        elif algorithm == "ES256":
            self.jwk = {"kty": "EC", "crv": "P-256", "x": base64url(der[-64:-32]), "y": base64url(der[-32:])}
        else:
            self.jwk = {"kty": "OKP", "crv": "Ed25519", "x": base64url(der[-32:])}
        self.jwk |= {"kid": name, "use": "sig"}

    def sign(self, header=None, **claims):
        """Returns a token that is valid for an hour, for the audience consul.io. A claim that is None is left out."""
        claims = {"aud": "consul.io", "iat": int(time.time()), "exp": int(time.time()) + 3600} | claims
        return self.sign_parts({"alg": self.algorithm, "kid": self.name} | (header or {}),
                               {name: value for name, value in claims.items() if value is not None})

    def sign_parts(self, header, claims, *options):
        text = f"{base64url(header)}.{base64url(claims)}"
        message = self.file.with_suffix(".message")
        message.write_text(text)
        signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.file, "-in", message, *options,
                            *([] if self.algorithm == "EdDSA" else ["-digest", "sha256"]))
        if self.algorithm == "ES256":  # DER has each of the two numbers after a tag and a length.
            numbers = signature[4:4 + signature[3]], signature[6 + signature[3]:]
            signature = b"".join(number.rjust(32, b"\0")[-32:] for number in numbers)
        return f"{text}.{base64url(signature)}"


def method_body(name="m", fields=None, **config):
    return {"Name": name, "Type": "jwt", **(fields or {}),
            "Config": {"BoundAudiences": ["consul.io"], "ClaimMappings": {"service": "service"}} | config}


def add_method(server, name="m", fields=None, **config):
    """Adds a method with a rule that binds the claim "service" to a service identity."""
    server.put("acl/auth-method", method_body(name, fields, **config)).good
    return add_rule(server, "service", "${value.service}", '"service" in value', AuthMethod=name)


def add_rule(server, bind_type, bind_name, selector="", **more):
    return server.put("acl/binding-rule", {"AuthMethod": "m", "BindType": bind_type, "BindName": bind_name, "Selector": selector} | more).good


def login(server, jwt, method="m", **more):
    return server.call("POST", "acl/login", {"AuthMethod": method, "BearerToken": jwt, **more}, token="")
