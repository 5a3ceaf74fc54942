"""The cases of console_test.py that need a secure cluster: TLS, --require-auth, users and Consul's ACLs."""
import json
import ssl
import subprocess
import urllib.request

from harness.cluster import PATIENCE_SECONDS, QUORATE, CommandFailed, free_ports, wait_for
from harness.spaces import SpacesCluster

MASTER_TOKEN = "11111111-2222-3333-4444-555555555555"
ALERT = "dialog:last-of-type [role=alert]"


class SecureCluster(SpacesCluster):
    def __init__(self):
        super().__init__(2, start=False)
        self.tls, self.consul_port = self.directory / "tls", free_ports(1)[0]
        self.early_refusal = None

    def start_once(self):
        if self.members[0].process:
            return
        subprocess.run([QUORATE, "tls", "init", "n1=127.0.0.1,127.0.0.2", "--dir", self.tls], check=True, capture_output=True)
        self.flags = ("--tls-dir", self.tls / "members/n1", "--bcrypt-cost", "4",
                      "--consul", f"acl.enabled=true,acl.default_policy=deny,acl.tokens.master={MASTER_TOKEN}")
        first, second = self.members
        for member in self.members:
            member.own_flags = ("--listen-consul", f"{member.host}:{self.consul_port}")
        first.start("--require-auth")
        second.start()
        wait_for("n2 to publish its address", lambda: second.etcd in self.as_root("member", "list"))
        try:
            self.as_root("auth", "console")
        except CommandFailed as refusal:
            self.early_refusal = str(refusal)

        second.kill()
        second.start("--require-auth")
        self.as_root("upgrade", "check", "--wait", "2m")
        self.as_root("auth", "console")  # This enables users.

    def as_root(self, *words):
        certificate = ("--cert", self.tls / "clients/root.crt", "--key", self.tls / "clients/root.key")
        return self.quorate(*words, "--cacert", self.tls / "ca.crt", *certificate, at=self.members[0]).stdout

    def consul(self, method, path, body=""):
        context = ssl.create_default_context(cafile=self.tls / "ca.crt")
        context.load_cert_chain(self.tls / "clients/root.crt", self.tls / "clients/root.key")
        request = urllib.request.Request(f"https://127.0.0.1:{self.consul_port}/v1/{path}", body.encode(), {"X-Consul-Token": MASTER_TOKEN},
                                         method=method)
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS, context=context) as response:
            return response.read().decode()

    def visit(self, page, fragment):
        """Loads the console without a login."""
        page.call("Security.setIgnoreCertificateErrors", ignore=True)
        for url in ("about:blank", f"https://{self.members[0].etcd}/console/{fragment}"):
            page.load("Page.navigate", url=url)
        page.shows("Overview", "#views")


def after_the_secure_setup_one_command_gets_a_browser_in(secure, page):
    assert "n2 is unreachable, or lacks --require-auth" in secure.early_refusal, secure.early_refusal
    wait_for("a space", lambda: secure.as_root("space", "create", "tenant"))
    assert secure.quorate("auth", "console", "--cacert", secure.tls / "ca.crt", check=False).returncode == 1
    secure.visit(page, "")
    for space in ("default", "tenant"):
        secure.as_root("put", f"of-{space}", "x", "--space", space)
        old = json.loads(secure.as_root("auth", "console", "--json", "--space", space))
        new = json.loads(secure.as_root("auth", "console", "--json", "--space", space, "--user", "{user}:{password}".format(**old)))
        page.call("Page.navigate", url=new["url"])
        wait_for("the space", lambda: page.run("document.getElementById('space')?.value") == space)
        page.activate("Data")
        page.shows("Log in to see this")
        page.activate("Log in")
        page.fill(user=old["user"], password=old["password"])
        page.press("Enter")
        page.shows("authentication failed", ALERT)
        page.fill(password=new["password"])
        page.press("Enter")
        page.lists("Keys", [f"of-{space}"])

    page.log_out()
    for space in ("tenant", "default"):
        page.open(f"#/data?space={space}")
        page.shows("Log in to see this")


def add_user(secure, name, *grants):
    secure.as_root("role", "add", name)
    for grant in grants:
        secure.as_root("role", "grant-permission", name, *grant)
    secure.as_root("user", "add", f"{name}:pw")
    secure.as_root("user", "grant-role", name, name)


def a_user_browses_the_keys_that_its_roles_cover(secure, page):
    add_user(secure, "ann", ("readwrite", "team/a/", "--prefix"), ("read", "team/a/sub/", "--prefix"), ("read", "single"),
             ("write", "team/b/", "--prefix"), ("read", "y", "--from-key"))
    for key in ("team/a/one", "team/a/sub/two", "team/b/hidden", "single", "single-hidden", "zebra"):
        secure.as_root("put", key, "x")
    secure.visit(page, "#/data")
    page.log_in(user="ann", password="pw")
    page.lists("Keys", ["single", "team/", "zebra"])
    page.shows("only the keys that you may read")
    page.check_view("restricted")
    page.fill(search="o")
    page.press("Enter")
    page.lists("Keys", ["team/a/one", "team/a/sub/two"])
    page.open("#/data?folder=team/b/")
    page.shows("No key is visible here.")
    page.activate("team/")
    page.lists("Keys", ["a/"])
    page.activate("a/")
    page.lists("Keys", ["one", "sub/"])

    page.activate("one")
    page.activate("Delete")
    page.activate("Delete")
    page.activate("Restore this value")
    page.activate("Restore")
    page.shows("x", "#value")


def check_edit_survives_a_new_login(page, expire, new_login):
    page.activate("Edit")
    page.fill(value="mine")
    expire()
    page.activate("Save")
    page.shows("Your login has expired", ALERT)
    page.shows("Log in again", "#login")
    page.save_screenshot("expired")
    page.log_in(**new_login())
    assert page.value_of("value") == "mine"
    page.activate("Save")
    page.shows("mine", "#value")
    assert page.text("#login").startswith("Logged in")


def an_expired_login_is_renewed_without_losing_the_text(secure, page):
    def reset_password():
        login.update(json.loads(secure.as_root("auth", "console", "--json")))

    login = {}
    reset_password()
    secure.as_root("put", "renewed", "old")
    secure.visit(page, "#/data?key=renewed")
    page.log_in(user=login["user"], password=login["password"])
    check_edit_survives_a_new_login(page, reset_password, lambda: {"password": login["password"]})


def a_consul_token_is_verified_and_shows_what_its_policy_allows(secure, page):
    def create_token():
        return json.loads(secure.consul("PUT", "acl/token", json.dumps({"Policies": [{"Name": "team"}]})))

    wait_for("a policy", lambda: secure.consul("PUT", "acl/policy", json.dumps({"Name": "team", "Rules": 'key_prefix "team/a/" {policy = "write"}'})))
    for key in ("team/a/one", "team/b/hidden", "hidden"):
        secure.consul("PUT", f"kv/{key}", "old")
    token = create_token()
    secure.visit(page, "#/data?model=consul")
    page.activate("Log in")
    page.fill(consulToken="made up")
    page.press("Enter")
    page.shows("do not know this token", ALERT)
    page.press("Escape")
    assert page.text("#login") == "Log in", page.text("#login")

    page.log_in(consulToken=token["SecretID"])
    page.shows("Logged in with a Consul token", "#login")
    for name in ("team/", "a/", "one"):
        page.lists("Keys", [name])
        page.activate(name)
    check_edit_survives_a_new_login(page, lambda: secure.consul("DELETE", f"acl/token/{token['AccessorID']}"),
                                    lambda: {"consulToken": create_token()["SecretID"]})
    assert secure.consul("GET", "kv/team/a/one?raw") == "mine"
    page.open("#/data?model=consul&key=hidden")
    page.shows("Permission denied", "#entry")


def without_a_quorum_the_views_give_advice_and_recover(secure, page):
    secure.as_root("put", "survivor", "x")
    login = json.loads(secure.as_root("auth", "console", "--json"))
    secure.visit(page, "#/data?key=survivor")
    page.log_in(user=login["user"], password=login["password"])
    page.shows("x", "#value")
    secure.members[1].kill()
    page.shows("knows no leader of the space default", "#outage")
    for view in ("services", "locks", "clients", "spaces", "overview"):
        page.run(f"location.hash = '#/{view}'")
        page.settle()
        assert "quorate doctor" in page.text("#outage"), view
    page.shows("Critical: nobody leads", "#state")

    secure.visit(page, "#/overview")
    page.shows("quorate doctor", "#outage")
    doctor = subprocess.run([QUORATE, "doctor", "--data-dir", secure.members[0].data_dir], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert "no quorum" in doctor.stdout, f"the advice must work without a login: {doctor}"
    page.shows("cannot serve the request now")
    assert "Log in as root" not in page.text(), page.text()
    page.check_view("no-leader")
    secure.members[1].start("--require-auth")
    page.shows("Log in to see this")
    wait_for("the advice to go", lambda: not page.text("#outage"))


CASES = [after_the_secure_setup_one_command_gets_a_browser_in, a_user_browses_the_keys_that_its_roles_cover,
         an_expired_login_is_renewed_without_losing_the_text, a_consul_token_is_verified_and_shows_what_its_policy_allows,
         without_a_quorum_the_views_give_advice_and_recover]
