#!/usr/bin/env python3
"""Tests auth methods, binding rules, logins, templated policies and the built-in policies of Consul's port."""
import concurrent.futures
import contextlib
import hashlib
import hmac
import http.server
import json
import shutil
import signal
import ssl
import threading
import time

from harness.certificates import Ca
from harness.cluster import free_ports, wait_for
from harness.consul.api import Connection
from harness.consul.jwt import Signer, add_method, add_rule, base64url, login, method_body, openssl
from harness.consul.servers import Quorate, datacenter, needs_consul, quorate_only, run, same
from discovery import Agent, quorate, token_file

READ_ONLY = "00000000-0000-0000-0000-000000000002"


class KeyServer(contextlib.ExitStack):
    """Serves `pages`, which maps a path to a JSON document, to a location to redirect to, or to an Event to wait for before failing."""

    def __init__(self, certificate=None):
        super().__init__()
        self.pages, self.requests = {}, []
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                owner.requests.append(self.path)
                page = owner.pages.get(self.path)
                if isinstance(page, threading.Event):
                    page.wait()
                body = json.dumps(page).encode() if isinstance(page, dict) else b"private text"
                status = 200 if isinstance(page, dict) else 302 if isinstance(page, str) else 404
                with contextlib.suppress(OSError):
                    self.wfile.write(f"HTTP/1.0 {status} X\r\nLocation: {page if status == 302 else ''}\r\n"
                                     f"Content-Length: {len(body)}\r\n\r\n".encode() + body)

        server = self.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        self.url = f"{'https://localhost' if certificate else 'http://127.0.0.1'}:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        self.callback(server.shutdown)

    def publish(self, *signers):
        self.pages["/keys"] = {"keys": [{"kty": "oct", "k": "AAAA"}, *(signer.jwk for signer in signers)]}


def registers(server, secret, *services):
    return [server.put("agent/service/register", {"Name": name}, token=secret).code == 200 for name in services]


def refusal(answer, text):
    assert answer.code in (400, 403, 500) and text in answer.text, (answer.code, answer.text, text)


def login_issues_a_token_with_the_bound_rights_until_logout():
    with datacenter(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k")
        add_method(member, fields={"MaxTokenTTL": "1h"}, JWTValidationPubKeys=[signer.pem], ListClaimMappings={"/user/groups": "groups"},
                   ClaimMappings={"service": "service", "/user/team": "team"})
        member.put("acl/policy", {"Name": "p", "Rules": 'key_prefix "" { policy = "write" }'}).good
        member.put("acl/role", {"Name": "team-7", "Policies": [{"Name": "p"}]}).good
        add_rule(member, "role", "team-${value.team}", '"service" not in value and dev in list.groups')

        token = login(member, signer.sign(service="Web"), Meta={"requested_by": "test"}).good
        same([token[field] for field in ("Description", "AuthMethod", "Local", "ServiceIdentities")],
             ['token created via login: {"requested_by":"test"}', "m", True, [{"ServiceName": "web"}]])
        assert token["ExpirationTime"] > token["CreateTime"]
        secret = token["SecretID"]
        same(member.get("acl/token/self?stale", token=secret).good["AccessorID"], token["AccessorID"])
        same(registers(member, secret, "web", "db") + [member.put("kv/a", token=secret).code], [True, False, 403])

        task = login(member, signer.sign(user={"team": 7, "groups": ["ops", "dev"]})).good
        same(registers(member, task["SecretID"], "web") + [member.put("kv/a", token=task["SecretID"]).code], [False, 200])
        for user in ({"team": 7, "groups": "ops"}, {"team": 8, "groups": "dev"}):  # No rule matches, or the role does not exist.
            same(login(member, signer.sign(user=user)).code, 403)
        same(len(member.get("acl/tokens?authmethod=m").good), 2)

        same([member.call("POST", "acl/logout", token=who).code for who in ("", servers.token, secret, secret)], [403, 403, 200, 403])
        refusal(member.put(f"acl/token/{task['AccessorID']}/clone", {}), "auth method")
        refusal(member.put("acl/token", {"AuthMethod": "m"}), "AuthMethod")
        same(member.put(f"acl/token/{task['AccessorID']}", {"Local": True, "Description": "x"}).good["AuthMethod"], "m")
        assert member.delete("acl/auth-method/m").good
        same((member.get("acl/token/self", token=task["SecretID"]).code, member.get("acl/binding-rules").good, member.get("acl/auth-method/m").code),
             (403, [], 404))
        same(login(member, signer.sign(service="web")).code, 403)


def tokens_with_a_wrong_signature_time_issuer_or_audience_are_refused():
    with datacenter(acl="deny") as servers:
        member, now = servers.members[0], int(time.time())
        signer, stranger = Signer(servers.directory, "k", "RS256"), Signer(servers.directory, "other", "RS256")
        add_method(member, JWTValidationPubKeys=[signer.pem], BoundIssuer="us")
        add_method(member, "unbound", JWTValidationPubKeys=[signer.pem], BoundAudiences=[])
        good = {"iss": "us", "service": "web"}
        header, claims, signature = signer.sign(**good).split(".")
        keyed = f"{base64url({'alg': 'HS256'})}.{claims}"
        bad = [stranger.sign({"kid": "k", "jwk": stranger.jwk}, **good), f"{base64url({'alg': 'none'})}.{claims}.",
               f"{keyed}.{base64url(hmac.new(signer.pem.encode(), keyed.encode(), hashlib.sha256).digest())}",
               f"{header}.{signer.sign(**good | {'service': 'db'}).split('.')[1]}.{signature}", "", "..", "a.b.c", f"{header}.{claims}",
               *(signer.sign(**good | change) for change in (
                   {"exp": now - 600}, {"nbf": now + 3000}, {"iat": now + 3000}, {"exp": None, "iat": now - 600}, {"exp": None, "iat": None},
                   {"exp": "never"}, {"iss": "them"}, {"iss": None}, {"aud": ["vault.io"]}, {"aud": None}, {"service": ["web"]}))]
        before = member.get("acl/tokens").index
        same([login(member, jwt).code for jwt in bad], [500 if servers.real else 403] * len(bad))
        refusal(login(member, signer.sign(**good), "unbound"), "no audiences are bound")
        same(member.get("acl/tokens").index, before)
        for change in ({}, {"aud": ["vault.io", "consul.io"]}, {"exp": None, "iat": int(time.time())}):
            login(member, signer.sign(**good | change)).good


@quorate_only
def tokens_that_break_the_rfcs_are_refused():
    with Quorate(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k", "RS256")
        add_method(member, JWTValidationPubKeys=[signer.pem])
        header, claims = b'{"alg":"RS256"', b'{"aud":"consul.io","service":"web","iat":%d' % time.time()

        def code(*parts):
            return login(member, signer.sign_parts(*parts)).code
        same(code(header + b"}\n", claims + b',"a":{"x":1},"b":{"x":1},"Service":"db"}'), 200)
        for end in (b',"alg":"none"}', b',"crit":["b64"],"b64":false}', b',"crit":[]}', b',"kid":1}', b',"enc":"A128GCM"}', b"}{}"):
            same((end, code(header + end, claims + b"}")), (end, 403))
        for end in (b',"service":"db"}', b',"s\\u0065rvice":"db"}', b',"a":[{"x":1,"x":2}]}', b"}x", b',"a":"\xff"}', b',"exp":0}', b',"exp":0.5}',
                    b',"iss":1}', b',"sub":{}}', b',"jti":true}'):
            same((end, code(header + b"}", claims + end)), (end, 403))
        same([code({"alg": "PS256"}, claims + b"}", "-pkeyopt", "rsa_padding_mode:pss", "-pkeyopt", f"rsa_pss_saltlen:{salt}")
              for salt in (32, "max")], [200, 200])  # Issuers with an older jwt-go use the longest salt.
        good = signer.sign(service="web")
        for jwt in (signer.sign(service="web", aud=["consul.io", 1]), good + "==", ".    ".join(good.rsplit(".", 1)), good + ".a.b"):
            same((jwt, login(member, jwt).code), (jwt, 403))


@quorate_only
def keys_that_are_weak_or_not_for_signatures_verify_nothing():
    with Quorate(acl="deny") as servers, KeyServer() as keys:
        member, curve = servers.members[0], Signer(servers.directory, "curve")
        tiny, short = (Signer(servers.directory, f"r{bits}", "RS256", "-pkeyopt", f"rsa_keygen_bits:{bits}") for bits in (512, 2040))
        point = openssl("pkey", "-in", curve.file, "-pubout", "-outform", "DER")[-64:]
        unfit = [(tiny, {}), (short, {}), *((curve, change) for change in (
            {"use": "enc"}, {"use": ["enc"]}, {"key_ops": ["encrypt"]}, {"key_ops": []}, {"key_ops": "verify"}, {"key_ops": ["verify"] * 2},
            {"alg": "ECDH-ES"}, {"alg": "ES384"}, {"alg": 1}, {"crv": "P-384"}, {"crv": "prime256v1"}, {"kty": "OKP"}, {"d": "AA"},
            {"x": base64url(point[:31]), "y": base64url(point[31:])}))]
        # A fit key with the same id saves each login the wait for another fetch.
        other = Signer(servers.directory, "other")
        keys.pages["/keys"] = {"keys": [curve.jwk | {"key_ops": ["sign", "verify"], "alg": "ES256"}] + [
            jwk | {"kid": str(i)} for i, (signer, change) in enumerate(unfit) for jwk in (signer.jwk | change, other.jwk)]}
        add_method(member, JWKSURL=f"{keys.url}/keys")
        login(member, curve.sign(service="web")).good
        for i, (signer, change) in enumerate(unfit):
            same((change, login(member, signer.sign({"kid": str(i)}, service="web")).code), (change, 403))

        def certificate(usage):
            return openssl("req", "-x509", "-key", curve.file, "-subj", "/CN=k", "-addext", f"keyUsage={usage}").decode()
        for pem, why in ((tiny.pem, "2048 bits"), (short.pem, "2048 bits"), (certificate("keyAgreement"), "only for encryption")):
            refusal(member.put("acl/auth-method", method_body("static", JWTValidationPubKeys=[curve.pem, pem])), why)
        add_method(member, "static", JWTValidationPubKeys=[certificate("digitalSignature")])
        login(member, curve.sign(service="web"), "static").good


@quorate_only
def claims_cannot_add_rules_or_select_other_names():
    with Quorate(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k", "EdDSA")
        kinds = ("service", "node", "policy", "templated")
        member.put("acl/auth-method", method_body(fields={"TokenNameFormat": "${auth_method_name}/${value.templated}", "TokenLocality": "global"},
                                                  JWTValidationPubKeys=[signer.pem], ClaimMappings={kind: kind for kind in kinds})).good
        for kind in kinds[:3]:
            add_rule(member, kind, f"${{value.{kind}}}", f"{kind} in value")
        rule = add_rule(member, "templated-policy", "builtin/service", "templated in value", BindVars={"Name": "app-${value.templated}"})
        same(member.get(f"acl/binding-rule/{rule['ID']}").good["BindVars"], {"name": "app-${value.templated}"})
        for text in ('x" { policy = "write" } acl = "write" service "y', "${value.node}", "{{.Name}}", "builtin/global-read-only", "a\0", "a" * 2000):
            same([login(member, signer.sign(**{kind: text})).code for kind in kinds], [403] * 4)
        member.put("acl/policy", {"Name": "p"}).good
        token = login(member, signer.sign(templated="Web", node="n9", policy="p")).good
        same([token["Name"], token["Local"], token["TemplatedPolicies"], token["NodeIdentities"], token["Policies"][0]["Name"]],
             ["m/Web", False, [{"TemplateName": "builtin/service", "TemplateVariables": {"name": "app-web"}}],
              [{"NodeName": "n9", "Datacenter": "dc1"}], "p"])
        same(registers(member, token["SecretID"], "app-web", "web"), [True, False])
        same([[one["AccessorID"] for one in member.get(f"acl/tokens?servicename={name}").good] for name in ("app-web", "web")],
             [[token["AccessorID"]], []])
        add_rule(member, "policy", "builtin/global-read-only", 'value.node matches "^(audit-[a-z]{1,60}|' + "x" * 300 + ')$"')
        same([[link["ID"] for link in login(member, signer.sign(node=node)).good.get("Policies", [])] for node in ("audit-a", "n9")],
             [[READ_ONLY], []])


@quorate_only
def invalid_methods_and_rules_are_refused():
    with Quorate(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k")
        good = {"JWTValidationPubKeys": [signer.pem]}
        for fields, config, why in (
                ({"Type": "kubernetes"}, good, "[jwt]"), ({"Name": "a b"}, good, "invalid Name"), ({"MaxTokenTTL": "1s"}, good, "less than 1m0s"),
                ({"TokenLocality": "far"}, good, "TokenLocality"), ({"TokenNameFormat": "${x}"}, good, "unknown variable"), ({}, {}, "exactly one"),
                ({}, good | {"BoundIsuer": "x"}, "BoundIsuer"), ({}, good | {"JWTSupportedAlgs": ["HS256"]}, "HS256"),
                ({}, {"JWTValidationPubKeys": ["x"]}, "public key"), ({}, {"JWKSURL": "file:///keys"}, "error checking JWKSURL")):
            refusal(member.put("acl/auth-method", method_body("m", fields, **config)), why)
        rule = add_method(member, **good)
        same(member.get("acl/auth-method/m").good["Config"], method_body(**good)["Config"])
        for change, why in (({"AuthMethod": "none"}, "cannot find"), ({"BindType": "x"}, "unknown BindType"), ({"Selector": "a =="}, "Selector"),
                            ({"Selector": "other.x == 1"}, "Selector"), ({"BindName": "${value.x}"}, "unknown variable"),
                            ({"BindName": "${value.service"}, "not closed"), ({"BindName": "a b"}, "invalid"),
                            ({"BindType": "templated-policy", "BindName": "builtin/node"}, "invalid name"),
                            ({"BindVars": {"Name": "x"}}, "BindVars")):
            refusal(member.put("acl/binding-rule", rule | {"ID": ""} | change), why)
        same(member.put(f"acl/binding-rule/{rule['ID']}", rule | {"BindName": "db"}).good["CreateIndex"], rule["CreateIndex"])
        same(login(member, signer.sign(service="web")).good["ServiceIdentities"], [{"ServiceName": "db"}])
        same([login(member, "a.b." + "c" * 70_000).code, login(member, "a.b.c", Meta={"a": "b" * 5000}).code], [413, 400])
        member.put("acl/auth-method/m", method_body(**good, JWTSupportedAlgs=["RS256"])).good
        same(login(member, signer.sign(service="web")).code, 403)


@quorate_only
def key_sets_are_cached_and_fetched_again_for_an_unknown_key():
    with Quorate(acl="deny") as servers, KeyServer() as keys:
        member = servers.members[0]
        *old, new = (Signer(servers.directory, f"k{i}", algorithm) for i, algorithm in enumerate(("RS256", "ES256", "EdDSA", "ES256")))
        keys.publish(*old)
        add_method(member, JWKSURL=f"{keys.url}/keys")
        same([login(member, signer.sign(service="web")).code for signer in old], [200] * 3)
        same((login(member, new.sign({"kid": "k1"}, service="web")).code, len(keys.requests)), (403, 1))

        keys.publish(new)
        same([login(member, new.sign(service="web")).code, len(keys.requests)], [200, 2])
        # While a fetch hangs, known keys still work, and the logins with unknown keys all wait for that one fetch.
        keys.pages["/keys"] = release = threading.Event()
        keys.callback(release.set)
        body = {"AuthMethod": "m", "BearerToken": old[0].sign(service="web")}
        waiting = [keys.enter_context(member.connect()).send("POST", "acl/login", body) for _ in range(30)]
        wait_for("the fetch", lambda: len(keys.requests) > 2)
        login(member, new.sign(service="web")).good
        release.set()
        same({connection.receive().code for connection in waiting}, {403})
        assert len(keys.requests) < 10, keys.requests
        login(member, new.sign(service="web")).good


@quorate_only
def key_sets_are_fetched_over_tls_and_by_discovery_within_limits():
    with Quorate(acl="deny") as servers:
        member, signer = servers.members[0], Signer(servers.directory, "k", "RS256")
        ca, other_ca = (Ca(servers.directory, name) for name in ("ca", "other"))
        with KeyServer(ca.issue("keys")) as keys, KeyServer() as plain:
            keys.publish(signer)
            plain.publish(signer)
            keys.pages |= {"/moved": "keys", "/loop": "/loop", "/down": f"{plain.url}/keys", "/large": {"keys": [], "x": "x" * 300_000}, "/empty": {},
                           "/.well-known/openid-configuration": {"issuer": keys.url, "jwks_uri": f"{keys.url}/keys"}}
            for path, trusted, why in (("keys", other_ca, "certificate"), ("loop", ca, "too many redirects"), ("down", ca, "HTTPS to HTTP"),
                                       ("large", ca, "256 KiB"), ("empty", ca, "not a key set"), ("none", ca, "status 404")):
                answer = member.put("acl/auth-method", method_body(JWKSURL=f"{keys.url}/{path}", JWKSCACert=trusted.file.read_text()))
                refusal(answer, "error checking JWKSURL")
                refusal(answer, why)
                assert "private text" not in answer.text
            same((keys.requests.count("/loop"), plain.requests), (4, []))
            add_method(member, JWKSURL=f"{keys.url}/moved", JWKSCACert=ca.file.read_text())
            login(member, signer.sign(service="web")).good
            add_method(member, "oidc", OIDCDiscoveryURL=keys.url, OIDCDiscoveryCACert=ca.file.read_text())
            same([login(member, signer.sign(service="web", iss=issuer), "oidc").code for issuer in (keys.url, plain.url)], [200, 403])


@quorate_only
def bootstrap_secret_and_builtin_policies_are_honoured():
    with Quorate(settings={"acl": {"enabled": True, "default_policy": "deny"}}, start=False) as servers:
        member, secret = servers.members[0].start(), "2b778dd9-f5f1-6f29-b4b4-9a5fa948757a"
        wait_for("the port", lambda: member.get("catalog/nodes").code == 200)
        refusal(member.put("acl/bootstrap", {"BootstrapSecret": "short"}), "not a valid UUID")
        servers.token = member.put("acl/bootstrap", {"BootstrapSecret": secret}).good["SecretID"]
        same((servers.token, member.put("acl/bootstrap", {"BootstrapSecret": secret}).code), (secret, 403))

        policy = wait_for("the policy", lambda: member.get("acl/policy/name/builtin/global-read-only").good)
        same(member.get("acl/policy/name/builtin%252Fglobal-read-only").good, policy)
        reader = member.put("acl/token", {"Policies": [{"Name": policy["Name"]}]}).good["SecretID"]
        member.put("kv/a", "x").good
        same([member.call(method, path, token=reader).code for method, path in
              (("GET", "kv/a"), ("GET", "acl/policies"), ("GET", "agent/self"), ("PUT", "kv/a"), ("PUT", "acl/token"), ("GET", "snapshot"))],
             [200] * 3 + [403] * 3)
        refusal(member.delete(f"acl/policy/{READ_ONLY}"), "builtin global-read-only")
        refusal(member.put(f"acl/policy/{READ_ONLY}", policy | {"Rules": 'acl = "write"'}), "builtin global-read-only")
        same([member.put("acl/policy", {"Name": name}).code for name in ("team/a", "builtin/a", "a/b/c")], [200, 500, 500])

        written = [{"TemplateName": "builtin/nomad-client"}, {"TemplateName": "builtin/node", "TemplateVariables": {"name": "n"}},
                   {"TemplateName": "builtin/nomad-server", "TemplateVariables": {}, "Datacenters": ["dc2"]}]
        role = member.put("acl/role", {"Name": "r", "TemplatedPolicies": written}).good
        for token in (member.put("acl/token", body).good for body in ({"TemplatedPolicies": written}, {"Roles": [{"Name": "r"}]})):
            calls = ("GET", "kv/a"), ("PUT", "kv/a"), ("GET", "acl/roles")
            same([member.call(*call, token=token["SecretID"]).code for call in calls], [200, 403, 403])
        same([one["TemplatedPolicies"] for one in [member.get(f"acl/role/{role['ID']}").good, *member.get("acl/tokens").good]
              if "TemplatedPolicies" in one], [written] * 2)
        templates = member.get("acl/templated-policies", token=reader).good
        same((len(templates), member.get("acl/templated-policy/name/builtin/node").good), (6, templates["builtin/node"]))
        same(member.call("POST", "acl/templated-policy/preview/builtin/node", {"name": "db"}).good["Rules"],
             templates["builtin/node"]["Template"].replace("{{.Name}}", "db"))
        same([member.call("POST", f"acl/templated-policy/preview/builtin/{name}", {"name": 'a"'}).code for name in ("node", "none")], [400, 400])


@quorate_only
def login_records_survive_snapshots_and_backups():
    def state():
        return [[{name: value for name, value in one.items() if name != "Hash"} for one in member.get(f"acl/{path}").good]
                for path in ("auth-methods", "binding-rules", "tokens")]
    with Quorate(acl="deny") as servers:
        member, signer, backup = servers.members[0], Signer(servers.directory, "k"), servers.directory / "backup.snap"
        add_method(member, JWTValidationPubKeys=[signer.pem])
        add_rule(member, "templated-policy", "builtin/dns")
        secret = login(member, signer.sign(service="web")).good["SecretID"]
        before, archive = state(), member.get("snapshot").body
        member.delete("acl/auth-method/m").good
        member.put("snapshot", archive).good
        same(state(), before)
        same(quorate("snapshot", "save", backup, "--endpoints", member.etcd).returncode, 0)
        member.kill()
        shutil.rmtree(member.data_dir)
        same(quorate("snapshot", "restore", backup, "--name", "n1", "--data-dir", member.data_dir).returncode, 0)
        wait_for("its start", member.start().healthy)
        same(state(), before)
        wait_for("a login", lambda: login(member, signer.sign(service="db")).good)
        member.delete("acl/auth-method/m").good
        same(member.get("acl/token/self", token=secret).code, 403)


@quorate_only
def logins_work_in_a_space_and_through_an_agent():
    with Quorate(acl="deny") as servers:
        member, signer, address = servers.members[0], Signer(servers.directory, "k"), f"127.0.0.1:{free_ports(1)[0]}"
        same(quorate("space", "create", "red", "--listen-consul", address, "--endpoints", member.etcd).returncode, 0)

        def bootstrap():
            with Connection(address) as connection:
                return connection.call("PUT", "acl/bootstrap").good["SecretID"]
        with Connection(address, wait_for("the space's port", bootstrap)) as red:
            red.put = lambda *request: red.call("PUT", *request)
            add_method(red, JWTValidationPubKeys=[signer.pem])
            secret = login(red, signer.sign(service="web")).good["SecretID"]
            same([server.call("GET", "acl/token/self", token=secret).code for server in (red, member)], [200, 403])
            same(login(member, signer.sign(service="web")).code, 403)

        add_method(member, JWTValidationPubKeys=[signer.pem])
        with Agent(servers, "--token-file", token_file(servers, servers.token)) as agent:
            same(login(agent, signer.sign(service="web", aud="other")).code, 403)
            secret = login(agent, signer.sign(service="web")).good["SecretID"]
            same(registers(agent, secret, "web", "db"), [True, False])
            same([agent.call("POST", "acl/logout", token=who).code for who in ("", secret, secret)], [403, 200, 403])


@quorate_only
def every_member_accepts_a_token_right_after_its_login():
    with Quorate(3, acl="deny") as servers, KeyServer() as keys, concurrent.futures.ThreadPoolExecutor(6) as pool:
        signer = Signer(servers.directory, "k")
        keys.publish(signer)
        add_method(servers.members[0], JWKSURL=f"{keys.url}/keys")
        jwt = signer.sign(service="web")

        def log_in_and_register(number):
            secret = login(servers.members[number % 3], jwt).good["SecretID"]
            return registers(servers.members[(number + 1) % 3], secret, "web")
        same(list(pool.map(log_in_and_register, range(60))), [[True]] * 60)
        same(len(keys.requests), 3)
        wait_for("all tokens on all members", lambda: [len(one.get("acl/tokens?stale&authmethod=m").good) for one in servers.members] == [60] * 3)


@quorate_only
def hanging_fetches_time_out_and_do_not_break_a_stop():
    with Quorate(acl="deny") as servers, KeyServer() as keys:
        keys.pages["/keys"] = never = threading.Event()
        keys.callback(never.set)
        member, body = servers.members[0], method_body(JWKSURL=f"{keys.url}/keys")
        with contextlib.ExitStack() as stack:  # These are more than a space fetches at once.
            for connection in [stack.enter_context(member.connect()).send("PUT", "acl/auth-method", method_body(JWKSURL=f"{keys.url}/keys#{i}"))
                               for i in range(5)]:
                refusal(connection.receive(), "no answer in time")
        with member.connect().send("PUT", "acl/auth-method", body):
            wait_for("the fetch", lambda: len(keys.requests) == 6)
        member.kill(signal.SIGTERM)
        same(member.process.returncode, 0)


@quorate_only
def a_withdrawn_key_stops_working_without_an_unknown_key_being_seen():
    with Quorate(acl="deny") as servers, KeyServer() as keys:
        member, signer = servers.members[0], Signer(servers.directory, "k")
        keys.publish(signer)
        add_method(member, JWKSURL=f"{keys.url}/keys")
        keys.publish()
        jwt = signer.sign(service="web")
        for _ in range(300):
            if login(member, jwt).code == 403:
                return same(len(keys.requests), 2)
            time.sleep(1)
        raise AssertionError("the key still works")


@needs_consul
def consuls_command_line_logs_in_and_out():
    with datacenter(acl="deny") as servers:
        member, signer, jwt, sink = servers.members[0], Signer(servers.directory, "k"), servers.directory / "jwt", servers.directory / "sink"
        add_method(member, JWTValidationPubKeys=[signer.pem])
        jwt.write_text(signer.sign(service="web"))
        for words in (["acl", "auth-method", "update", "-name", "m", "-description", "d"], ["acl", "binding-rule", "list", "-method", "m"],
                      ["login", "-method", "m", "-bearer-token-file", jwt, "-token-sink-file", sink]):
            done = member.cli(*words)
            assert done.returncode == 0, done
        same(registers(member, sink.read_text(), "web"), [True])
        same(member.cli("logout", "-token", sink.read_text()).returncode, 0)
        same(member.get("acl/tokens?authmethod=m").good, [])


if __name__ == "__main__":
    run([tokens_that_break_the_rfcs_are_refused, keys_that_are_weak_or_not_for_signatures_verify_nothing,
         login_issues_a_token_with_the_bound_rights_until_logout, tokens_with_a_wrong_signature_time_issuer_or_audience_are_refused,
         claims_cannot_add_rules_or_select_other_names, invalid_methods_and_rules_are_refused,
         key_sets_are_cached_and_fetched_again_for_an_unknown_key, key_sets_are_fetched_over_tls_and_by_discovery_within_limits,
         bootstrap_secret_and_builtin_policies_are_honoured,
         login_records_survive_snapshots_and_backups, logins_work_in_a_space_and_through_an_agent],
        slow=[every_member_accepts_a_token_right_after_its_login, hanging_fetches_time_out_and_do_not_break_a_stop,
              a_withdrawn_key_stops_working_without_an_unknown_key_being_seen, consuls_command_line_logs_in_and_out])
