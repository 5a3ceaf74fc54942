#!/usr/bin/env python3
"""Users and tokens in a real cluster: good on every member at once, after restarts, after the leader's death; gone everywhere when they end.

etcdctl gets a token from the member that it speaks to. So here curl speaks gRPC: one message in, one out, and the token of another member.
Usage: auth_test.py [case...]
"""
import re
import struct
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for

PASSWORD = "rootpw"
BAD_TOKEN = (16, "etcdserver: invalid auth token")


def field(number, data):
    """One field of a message: a byte string below 128 bytes, or a number below 128."""
    if isinstance(data, int):
        return bytes([number << 3, data])
    data = data.encode() if isinstance(data, str) else data
    assert len(data) < 128
    return bytes([number << 3 | 2, len(data)]) + data


def call(member, method, message=b"", token=None):
    """(gRPC status, its text, the answer's bytes)"""
    command = ["curl", "-s", "--http2-prior-knowledge", "-X", "POST", "-H", "content-type: application/grpc", "-H", "te: trailers",
               "--data-binary", "@-", "-D", "/dev/stderr", "-o", "-", f"http://{member.etcd}/etcdserverpb.{method}"]
    if token is not None:
        command += ["-H", f"token: {token}"]
    done = subprocess.run(command, input=b"\0" + struct.pack(">I", len(message)) + message, capture_output=True, timeout=PATIENCE_SECONDS)
    heads = done.stderr.decode()
    status = re.search(r"^grpc-status: (\d+)", heads, re.MULTILINE)
    if not status:
        raise OSError(f"no answer from {member.name}: {heads!r}")
    text = re.search(r"^grpc-message: (.*?)\r?$", heads, re.MULTILINE)
    return int(status[1]), text[1] if text else "", done.stdout[5:]


def authenticate(member, name="root", password=PASSWORD):
    status, text, answer = call(member, "Auth/Authenticate", field(1, name) + field(2, password))
    assert status == 0, (status, text)
    return re.search(rb"[a-zA-Z]{16}\.\d+|[\w-]+\.[\w-]+\.[\w-]+", answer)[0].decode()


def get(member, token, key="k", serializable=False):
    return call(member, "KV/Range", field(1, key) + (field(7, 1) if serializable else b""), token)[:2]


def put(member, token, key="k"):
    return call(member, "KV/Put", field(1, key) + field(2, "v"), token)[:2]


def enable(cluster):
    member = cluster.members[0]
    for command in (("user", "add", f"root:{PASSWORD}"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
        cluster.etcdctl(*command, endpoints=member.etcd)


def a_token_is_good_on_every_member_at_once():
    with Cluster(3) as cluster:
        enable(cluster)
        for turn in range(12):
            member, *others = cluster.members[turn % 3:] + cluster.members[:turn % 3]
            token = authenticate(member)
            for other in others:
                assert get(other, token, serializable=True) == (0, ""), (turn, other.name)
                assert put(other, token) == (0, ""), (turn, other.name)
        assert get(cluster.members[0], None) == (3, "etcdserver: user name is empty")


def a_token_ends_everywhere_with_its_password():
    with Cluster(3) as cluster:
        enable(cluster)
        for turn in range(4):
            token = authenticate(cluster.members[0])
            cluster.etcdctl("--user", f"root:{PASSWORD}", "user", "passwd", "root", "--interactive=false", stdin=PASSWORD + "\n",
                            endpoints=cluster.members[turn % 3].etcd)
            for member in cluster.members:
                assert put(member, token) in (BAD_TOKEN, (3, "etcdserver: revision of auth store is old")), (turn, member.name)
                wait_for("the token to be forgotten", lambda: get(member, token) == BAD_TOKEN)


def users_and_tokens_survive_the_leader_and_restarts():
    with Cluster(3) as cluster:
        enable(cluster)
        token = authenticate(cluster.members[0])
        leader = cluster.leader()
        leader.kill()
        others = [member for member in cluster.members if member is not leader]
        for member in others:
            wait_for("a write with the old token", lambda: put(member, token) == (0, ""))
            assert put(member, None) == (3, "etcdserver: user name is empty")
        for member in others:
            member.kill()
        for member in cluster.members:
            member.start()
        for member in cluster.members:
            wait_for("a write with the old token", lambda: put(member, token) == (0, ""))
            assert get(member, None) == (3, "etcdserver: user name is empty")
            assert authenticate(member)


def a_token_that_nobody_uses_ends():
    with Cluster(3, flags=("--auth-token-ttl", "12", "--bcrypt-cost", "4")) as cluster:
        enable(cluster)
        used, unused = authenticate(cluster.members[0]), authenticate(cluster.members[0])

        def ended():
            assert get(cluster.members[1], used, serializable=True) == (0, "")  # this one lives by being used
            return get(cluster.members[2], used, serializable=True) == (0, "") and tokens(cluster) == 1

        # It must not be asked for: that would be a use.
        def tokens(cluster):
            return cluster.members[1].metric("quorate_auth_tokens")

        wait_for("the unused token to end", ended)
        for member in cluster.members:
            assert get(member, unused) == BAD_TOKEN, member.name
            assert get(member, used) == (0, ""), member.name


def json_web_tokens_are_good_everywhere_and_after_a_restart():
    with Cluster(3, start=False) as cluster:
        secret = cluster.directory / "secret"
        secret.write_text("a secret of all members")
        flags = ("--auth-token", f"jwt,sign-method=HS256,priv-key={secret},ttl=10m")
        for member in cluster.members:
            member.start(*flags)
        cluster.wait_healthy()
        enable(cluster)
        token = authenticate(cluster.members[0])
        assert token.count(".") == 2, token
        for member in cluster.members:
            wait_for("the token to be believed", lambda: put(member, token) == (0, ""))
        cluster.members[1].kill()
        cluster.members[1].start(*flags)
        wait_for("the token to be believed", lambda: put(cluster.members[1], token) == (0, ""))
        cluster.etcdctl("--user", f"root:{PASSWORD}", "role", "add", "r")
        wait_for("the token to be old", lambda: put(cluster.members[2], token) == (3, "etcdserver: revision of auth store is old"))


def the_command_line_knows_users_and_roles():
    with Cluster(1) as cluster:
        member = cluster.members[0]

        def quorate(*arguments, user=None, status=0):
            done = subprocess.run([QUORATE, *arguments, "--endpoints", member.etcd, *(("--user", user) if user else ())],
                                  capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode == status, (arguments, done)
            return done.stdout or done.stderr

        assert quorate("user", "add", "root:pw") == "User root created\n"
        assert quorate("role", "add", "r") == "Role r created\n"
        assert quorate("role", "grant-permission", "r", "readwrite", "a/", "--prefix") == "Role r updated\n"
        assert quorate("user", "add", "ann", "--new-user-password", "annpw") == "User ann created\n"
        assert quorate("user", "grant-role", "ann", "r") == "Role r is granted to user ann\n"
        assert quorate("auth", "enable") == "Authentication Enabled\n", "root gets its role by the way"
        assert "Authentication Status: true" in quorate("auth", "status")
        assert "user name is empty" in quorate("kv", "get", "a/1", status=1)
        assert "refusing the request" in quorate("status", user="ann:wrong", status=1)
        quorate("kv", "put", "a/1", "1", user="ann:annpw")
        assert "permission denied" in quorate("kv", "put", "b", "1", user="ann:annpw", status=1)
        assert "invalid user ID or password" in quorate("kv", "put", "b", "1", user="ann:wrong", status=1)
        assert quorate("user", "list", user="root:pw") == "ann\nroot\n"
        role = "Role r\nKV Read:\n\t[a/, a0) (prefix a/)\nKV Write:\n\t[a/, a0) (prefix a/)\n"
        assert quorate("role", "get", "r", user="ann:annpw") == role
        assert role == cluster.etcdctl("--user", "root:pw", "role", "get", "r").stdout, "as etcdctl prints it"
        assert quorate("user", "get", "ann", user="root:pw") == cluster.etcdctl("--user", "root:pw", "user", "get", "ann").stdout
        quorate("user", "passwd", "ann", "--interactive=false", user="root:pw", status=0)
        assert quorate("role", "revoke-permission", "r", "a/", "--prefix", user="root:pw") == \
            "Permission of range [a/, a0) is revoked from role r\n"
        assert quorate("auth", "disable", user="root:pw") == "Authentication Disabled\n"
        assert quorate("user", "delete", "ann") == "User ann deleted\n"


if __name__ == "__main__":
    run([a_token_is_good_on_every_member_at_once,
         a_token_ends_everywhere_with_its_password,
         users_and_tokens_survive_the_leader_and_restarts,
         a_token_that_nobody_uses_ends,
         json_web_tokens_are_good_everywhere_and_after_a_restart,
         the_command_line_knows_users_and_roles])
