#!/usr/bin/env python3
"""Tests `quorate init`, `join` and `credentials`: the setup of a secure cluster, its repetition, revocation and recovery."""
import http.client
import json
import pathlib
import re
import shutil
import signal
import socket
import ssl
import stat
import subprocess
import time

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, PATIENT_ETCDCTL, QUORATE, run, wait_for
from harness.consul import api as consul
from harness.secure_cluster import SecureCluster, quorate, tls_context_of, token_in
from harness.zookeeper import wire

CUT_OFF = (OSError, http.client.HTTPException)
BRIEFLY = ("--timeout", "3s")


def connect(address, profile):
    return http.client.HTTPSConnection(address, timeout=PATIENCE_SECONDS, context=tls_context_of(profile))


def status_of(connection, path, body=None):
    """Returns the HTTP status, or None if the server has refused or closed the connection."""
    try:
        connection.request("GET" if body is None else "POST", path, body)
        response = connection.getresponse()
        response.read()
    except CUT_OFF:
        return None
    return response.status


def can_read_shop(address, profile):
    return status_of(connect(address, profile), "/v3/kv/range", json.dumps({"key": consul.encoded("shop/a")})) == 200


def connect_zookeeper(node, profile):
    context = tls_context_of(profile)
    return wire.Connection(node.zookeeper, wrap=lambda plain: context.wrap_socket(plain, server_hostname="127.0.0.1"))


def is_refused(done, words):
    return done.returncode != 0 and words in done.stdout + done.stderr


def value_of(key, profile):
    return quorate("get", key, "--print-value-only", profile=profile).stdout.strip()


def names_of(cluster, kind):
    return sorted(credential["name"] for credential in cluster.credentials() if credential["kind"] == kind)


def three_commands_make_a_cluster_that_outlives_its_first_node():
    with SecureCluster(1) as cluster:
        first, second = cluster.nodes[0], cluster.add_machine()
        output = second.join(cluster.token).stdout
        assert "tolerates no failure" in output and f"quorate serve --config {second.settings}" in output
        first.run("put", "while", "the second node has not started")
        cluster.wait_until_voter(second.start())
        third = cluster.join_node()
        shop = cluster.create_profile("shop", "--prefix", "shop/")
        assert all(f"https://{node.etcd}" in shop.read_text() for node in cluster.nodes)

        report = json.loads(first.run("doctor", "--json", check=False).stdout)
        access = [(finding["severity"], finding["what"]) for finding in report["findings"] if finding["check"] == "access"]
        assert access == [("note", "space default: the client ports are protected")]
        for secret in (cluster.recovery_file, first.profile, first.directory / "tls/ca.key", third.directory / "tls/peer.key"):
            assert stat.S_IMODE(secret.stat().st_mode) == 0o600

        first.kill()
        wait_for("a write without the first node", lambda: quorate("put", "shop/a", "1", profile=shop))
        fourth = cluster.join_node(token_in(cluster.run("credentials", "token").stdout))
        assert can_read_shop(fourth.etcd, shop)

        # The first node does not know the fourth one's key, and all nodes start without a quorum.
        for node in (second, third, fourth):
            node.kill()
        for node in (first, second, fourth):
            node.start()
        for node in (first, second, fourth):
            node.wait_serving()
        assert value_of("shop/a", shop) == "1"


def each_profile_can_do_what_it_was_made_for_and_no_more():
    with SecureCluster(1) as cluster:
        (node,) = cluster.nodes
        node.run("space", "create", "eu", "--copies", "1")
        profiles = {
            "prefix": cluster.create_profile("shop", "--prefix", "shop/"),
            "reader": cluster.create_profile("reader", "--prefix", "shop/", "--read-only"),
            "all keys": cluster.create_profile("everything", "--all-keys"),
            "space": cluster.create_profile("shop", "--all-keys", "--space", "eu"),
            "backups": cluster.create_profile("backup-host", "--backups"),
            "monitoring": cluster.create_profile("prometheus", "--monitoring"),
            "root": cluster.create_profile("root"),
        }
        allowed = {
            ("put", "shop/a", "1", "--space", "default"): {"prefix", "all keys", "root"},
            ("get", "shop/", "--prefix", "--space", "default"): {"prefix", "reader", "all keys", "root"},
            ("put", "other", "1", "--space", "default"): {"all keys", "root"},
            ("put", "other", "1", "--space", "eu"): {"space", "root"},
            ("locks", "run", "shop/lock", "--space", "default", "--", "true"): {"prefix", "all keys", "root"},
            ("locks", "run", "other", "--space", "default", "--", "true"): {"all keys", "root"},
            ("snapshot", "save", cluster.directory / "backup", "--all-spaces"): {"backups", "root"},
            ("user", "list", "--space", "default"): {"root"},
            ("space", "update", "eu", "--copies", "1"): {"root"},
            ("credentials", "list"): {"root"},
            ("credentials", "token"): {"root"},
            ("credentials", "create", "root"): {"root"},
        }
        for command, expected in allowed.items():
            succeeded = {name for name, profile in profiles.items() if quorate(*command, profile=profile, check=False).returncode == 0}
            assert (command, succeeded) == (command, expected)
            stranger = quorate(command[0], "--endpoints", f"https://{node.etcd}", "--cacert", node.directory / "tls/ca.crt", *command[1:],
                               check=False)
            assert stranger.returncode != 0

        assert value_of("other", profiles["space"]) == "1"
        assert status_of(connect(node.etcd, profiles["monitoring"]), "/metrics") == 200
        assert is_refused(node.run("credentials", "create", "shop", "--prefix", "other/", check=False), "has other rights")
        assert is_refused(node.run("credentials", "create", "nobody", check=False), "say what it may do")


def the_profiles_of_a_deleted_user_or_space_do_not_open_its_successor():
    with SecureCluster(1) as cluster:
        assert is_refused(cluster.run("credentials", "create", "root", "--space", "eu", check=False), "there is no space eu")
        cluster.run("space", "create", "eu", "--copies", "1")
        tenant = cluster.create_profile("root", "--space", "eu")
        quorate("put", "a", "1", profile=tenant)
        cluster.run("space", "delete", "eu", "--confirm", "eu")
        wait_for("the refusal", lambda: is_refused(cluster.run("space", "create", "eu", check=False), "credentials revoke @eu"))
        cluster.run("credentials", "revoke", "@eu")
        cluster.run("space", "create", "eu", "--copies", "1")
        assert quorate("put", "a", "1", *BRIEFLY, profile=tenant, check=False).returncode != 0

        cluster.create_profile("shop", "--prefix", "old/")
        cluster.run("user", "delete", "shop")
        cluster.run("role", "delete", "shop")
        assert is_refused(cluster.run("credentials", "create", "shop", "--prefix", "new/", check=False), "revoke them first")
        cluster.run("credentials", "revoke", "shop")
        cluster.create_profile("shop", "--prefix", "new/")


def revoking_cuts_off_every_port_of_every_node_and_spares_the_next_credential():
    with SecureCluster(2, "--zookeeper", "--consul") as cluster:
        first, second = cluster.nodes
        old = cluster.create_profile("shop", "--prefix", "shop/", "--zookeeper")
        (old_id,) = (credential["id"] for credential in cluster.credentials() if credential["name"] == "shop")
        new = cluster.create_profile("shop")
        keys_only = cluster.create_profile("other", "--prefix", "other/")

        wait_for("the second node to know the credentials", lambda: status_of(connect(second.etcd, keys_only), "/version"))
        paths = {connect(node.etcd, old): "/version" for node in cluster.nodes}
        paths |= {connect(node.consul, old): "/v1/status/leader" for node in cluster.nodes}
        assert [status_of(connection, path) for connection, path in paths.items()] == [200, 200, 403, 403]  # Consul wants a token.
        sessions = [connect_zookeeper(node, old) for node in cluster.nodes]
        for index, session in enumerate(sessions):
            session.ok(wire.create(f"/node{index}", b""))
        assert_zookeeper_refuses(first, keys_only)
        with consul.Connection(second.consul, tls_context=tls_context_of(new)) as stranger:
            assert stranger.call("PUT", "kv/a", "1").code == 403
        watch = subprocess.Popen([QUORATE, "watch", "shop/a", "--profile", old, *BRIEFLY], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        try:
            assert old_id in first.run("credentials", "revoke", old_id).stdout
            for node in cluster.nodes:
                wait_for(f"{node.name} to refuse the old credential", lambda: not can_read_shop(node.etcd, old))
                assert can_read_shop(node.etcd, new)
                assert_zookeeper_refuses(node, old)
                connect_zookeeper(node, new).drop()
            quorate("put", "shop/a", "after the revocation", profile=new)
        finally:
            watch.kill()
        assert b"after the revocation" not in watch.communicate()[0]

        assert [status_of(connection, path) for connection, path in paths.items()] == [None] * 4
        for session in sessions:
            session.send(wire.get_data("/node0"))
            assert read_rest(session) == []

        second.kill()
        first.kill()
        second.start()
        wait_for("the node without a quorum to answer", lambda: status_of(connect(second.etcd, new), "/version"))
        assert status_of(connect(second.etcd, old), "/version") is None


def read_rest(session):
    try:
        return session.rest()
    except ssl.SSLError:
        return []


def assert_zookeeper_refuses(node, profile):
    try:
        connect_zookeeper(node, profile).drop()
    except CUT_OFF:
        return
    raise AssertionError(f"{node.name} has opened a session for {profile.name}")


def forge_root_profile(node):
    """Signs a new key for root with the CA's key on the node's disk."""
    key, request, certificate = (node.directory / f"forged.{kind}" for kind in ("key", "csr", "crt"))
    subprocess.run(["openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=root", "-keyout", key,
                    "-out", request], check=True, capture_output=True)
    subprocess.run(["openssl", "x509", "-req", "-in", request, "-CA", node.directory / "tls/ca.crt", "-CAkey", node.directory / "tls/ca.key",
                    "-set_serial", "7", "-out", certificate], check=True, capture_output=True)
    profile = node.directory / "forged.profile"
    profile.write_text(key.read_text() + certificate.read_text() + (node.directory / "tls/ca.crt").read_text())
    return profile


def a_removed_node_lets_nobody_back_in():
    with SecureCluster(3) as cluster:
        first, second, third = cluster.nodes
        assert can_read_shop(first.etcd, third.profile)
        assert not can_read_shop(first.etcd, forge_root_profile(third))
        assert is_refused(first.run("credentials", "revoke", "n3", check=False), "member remove")

        third.kill()
        first.run("member", "remove", "n3")
        first.run("member", "add", "n3", "--peer", third.peer)
        assert names_of(cluster, "node") == ["n1", "n2"]
        assert not can_read_shop(first.etcd, third.profile) and not can_read_shop(second.etcd, third.profile)
        assert is_refused(third.join(cluster.token, check=False), "does not let it in")

        shutil.rmtree(third.data_dir)
        third.join(cluster.token)
        cluster.wait_until_voter(third.start())

        # etcd's own tool knows nothing of keys, so the leader must withdraw the key.
        (member_id,) = (member["id"] for member in first.members() if member["name"] == "n3")
        subprocess.run([ETCDCTL, "--endpoints", f"https://{first.etcd}", "--cacert", first.directory / "tls/ca.crt", "--cert", first.profile,
                        "--key", first.profile, *PATIENT_ETCDCTL, "member", "remove", member_id], check=True, capture_output=True)
        wait_for("the withdrawal of the key", lambda: not can_read_shop(first.etcd, third.profile))


def a_node_that_has_lost_its_disk_joins_again():
    with SecureCluster(3) as cluster:
        first = cluster.nodes[0]
        first.run("put", "shop/a", "1")
        lost_key = shutil.copy(first.profile, cluster.directory / "lost.profile")
        first.kill()
        shutil.rmtree(first.data_dir)
        cluster.recovery_file.unlink()
        assert is_refused(first.init(check=False), "run quorate join")
        shutil.rmtree(first.directory)

        token = token_in(wait_for("a token", lambda: cluster.run("credentials", "token")).stdout)
        assert "takes the place of the member n1" in wait_for("the join", lambda: first.join(token)).stdout
        cluster.wait_until_voter(first.start())
        assert value_of("shop/a", first.profile) == "1"
        assert not can_read_shop(cluster.nodes[1].etcd, lost_key)


def nodes_may_join_before_any_of_them_starts_and_take_the_place_of_an_added_member():
    with SecureCluster(1) as cluster:
        first, second, third, reader = cluster.nodes[0], cluster.add_machine(), cluster.add_machine(), cluster.add_machine()
        advice = first.run("member", "add", reader.name, "--peer", reader.peer, "--zone", "west", "--role", "read-replica").stdout
        assert f"quorate join TOKEN --name {reader.name} --address {reader.etcd}" in advice
        for node in (second, third, reader):
            node.join(cluster.token)
        for node in (second, third, reader):
            node.start()

        for node in (second, third):
            cluster.wait_until_voter(node)
        reader.wait_serving()
        assert {member["name"]: member["learner"] for member in first.members()} == {"n1": False, "n2": False, "n3": False, "n4": True}


def a_token_works_only_for_its_cluster_and_until_it_expires_or_is_revoked():
    with SecureCluster(1) as cluster, SecureCluster(0) as other:
        first, joiner = cluster.nodes[0], cluster.add_machine()
        (revoked_id,) = (credential["id"] for credential in cluster.credentials() if credential["kind"] == "join-token")
        first.run("credentials", "revoke", revoked_id)
        expired = token_in(first.run("credentials", "token", "--ttl", "1s").stdout)
        wait_for("the token to expire", lambda: not names_of(cluster, "join-token"))
        valid = token_in(first.run("credentials", "token").stdout)
        refusals = {cluster.token: "expired or was revoked", expired: "expired or was revoked", valid[:-9]: "token", "": "token"}
        for token, words in refusals.items():
            assert is_refused(joiner.join(token, check=False), words)
        assert len(first.members()) == 1

        first.kill()
        impostor = other.add_machine()
        impostor.etcd = first.etcd
        impostor.init()
        impostor.start().wait_serving()
        assert is_refused(joiner.join(valid, check=False), "is not the cluster that has issued this token")
        assert not joiner.settings.exists()


def repeating_init_and_join_changes_nothing():
    with SecureCluster(2) as cluster:
        first, second = cluster.nodes
        first.run("put", "shop/a", "1")
        files = [cluster.recovery_file, first.settings, first.profile, second.settings, second.profile]
        before = [file.read_text() for file in files]

        assert token_in(first.init().stdout) != cluster.token
        assert "votes" in second.join(cluster.token).stdout
        second.kill()
        assert "quorate serve" in second.join(cluster.token).stdout
        second.start().wait_serving()
        assert is_refused(first.init("--consul", check=False), "with other settings")
        (first.directory / "setup.unfinished").touch()  # An interrupted `init` without a backup leaves this file.
        assert is_refused(first.init("--backup", first.directory / "backups", check=False), "nothing was restored")
        assert is_refused(cluster.add_machine().init(check=False), "belongs to another cluster")

        assert [file.read_text() for file in files] == before
        assert value_of("shop/a", second.profile) == "1"


def interrupt_and_repeat(arguments, step_seconds):
    """Kills the command later and later, until it ends by itself. Returns its output."""
    for step in range(1, 10_000):
        with subprocess.Popen([QUORATE, *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            time.sleep(step * step_seconds)
            process.kill()
            output = process.communicate()[0]
        if process.returncode != -signal.SIGKILL:
            assert process.returncode == 0, output
            return output
    raise AssertionError("the command never ended")


def interrupted_commands_can_be_repeated(step_seconds=0.05):
    with SecureCluster(0) as cluster:
        first, second = cluster.add_machine(), cluster.add_machine()
        token = token_in(interrupt_and_repeat(first.init_arguments(), step_seconds))
        first.start().wait_serving()
        interrupt_and_repeat(second.join_arguments(token), step_seconds / 10)
        cluster.wait_until_voter(second.start())
        assert names_of(cluster, "node") == ["n1", "n2"]
        assert len(first.members()) == 2
        assert (first.directory / "tls/ca.key").read_text() in cluster.recovery_file.read_text()


def commands_interrupted_at_many_moments_can_be_repeated():
    for step_seconds in (0.003, 0.007, 0.011, 0.017):
        interrupted_commands_can_be_repeated(step_seconds)


def serve_open_store(node, commands):
    with open(node.log, "ab") as log:
        node.process = subprocess.Popen([QUORATE, "serve", "--data-dir", node.directory, "--listen-etcd", node.etcd], stdout=log, stderr=log)
    wait_for("the open server", lambda: quorate("get", "a", "--prefix", "--endpoints", node.etcd))
    for command in commands:
        quorate(*command, "--endpoints", node.etcd)


def only_a_store_that_was_never_written_to_is_set_aside():
    uses = {
        "data": [("put", "a", "1"), ("del", "a")],
        "users or roles": [("role", "add", "reader")],
        "spaces": [("space", "create", "eu", "--copies", "1")],
    }
    with SecureCluster(0) as cluster:
        for sign, commands in uses.items():
            node = cluster.add_machine()
            serve_open_store(node, commands)
            assert is_refused(node.init(check=False), f"a store that has {sign}")
            node.kill()
            assert is_refused(node.init(check=False), f"a store that has {sign}")
            assert not node.settings.exists() and not cluster.recovery_file.exists()

        node = cluster.add_machine()
        serve_open_store(node, [])
        assert is_refused(node.init(check=False), "stop it first")
        node.kill(signal.SIGTERM)
        assert "unused-1" in node.init().stdout
        node.start().wait_serving()


def init_refuses_an_unusable_address_and_changes_nothing():
    with SecureCluster(0) as cluster:
        node = cluster.add_machine()
        own_file = node.directory / "staging/quorate.toml"
        own_file.parent.mkdir(parents=True)
        own_file.write_text("the user's")
        host, port = node.peer.split(":")
        with socket.create_server((host, int(port))):
            assert is_refused(node.init(check=False), "the port is in use")
        for node.etcd in ("0.0.0.0", "::", "127.0.0.1:0", "127.0.0.1:65535", "https://127.0.0.1", "a b", ""):
            assert is_refused(node.init(check=False), "is not the HOST or HOST:PORT")
        assert not node.settings.exists() and not cluster.recovery_file.exists() and own_file.read_text() == "the user's"


def no_certificate_expires():
    with SecureCluster(2) as cluster:
        for file in (cluster.create_profile("shop", "--all-keys"), *cluster.nodes[1].directory.glob("tls/*.crt"), cluster.nodes[0].profile):
            end = subprocess.run(["openssl", "x509", "-noout", "-enddate", "-in", file], check=True, capture_output=True, text=True).stdout
            assert "9999" in end


def backups_of(node):
    return sorted(node.directory.glob("backups/*.snap"))


def a_backup_and_the_recovery_file_make_the_profiles_work_again():
    with SecureCluster(1, serve_flags=("--backup-every", "1s", "--backup-size", "1KiB")) as cluster:
        (node,) = cluster.nodes
        node.run("space", "create", "eu", "--copies", "1")
        shop, tenant = cluster.create_profile("shop", "--prefix", "shop/"), cluster.create_profile("tenant", "--all-keys", "--space", "eu")
        revoked = cluster.create_profile("revoked", "--prefix", "shop/")
        node.run("credentials", "revoke", "revoked")
        quorate("put", "shop/a", "1", profile=shop)
        quorate("put", "b", "2", profile=tenant)
        for _ in range(2):  # The first new backup may have begun before the writes.
            newest = wait_for("a backup", lambda: backups_of(node))[-1]
            wait_for("a newer backup to replace it", lambda: backups_of(node) and newest not in backups_of(node))
        node.kill()

        backups = shutil.move(node.directory / "backups", cluster.directory)
        lost_key = shutil.copy(node.profile, cluster.directory / "lost.profile")
        ca_key = "".join((node.directory / "tls/ca.key").read_text().splitlines()[1:-1])
        for file in (*node.data_dir.rglob("*"), *pathlib.Path(backups).iterdir()):
            assert not file.is_file() or ca_key[64:104].encode() not in file.read_bytes()
        shutil.rmtree(node.directory)

        output = node.init("--backup", backups).stdout
        listed = {line.split()[2] for line in output.splitlines() if " client " in line}
        assert listed == {"shop", "tenant@eu"} and "as with --" not in output
        node.start().wait_serving()
        assert (value_of("shop/a", shop), value_of("b", tenant)) == ("1", "2")
        assert not can_read_shop(node.etcd, revoked) and not can_read_shop(node.etcd, lost_key)
        assert is_refused(cluster.add_machine().join(cluster.token, check=False), "expired or was revoked")
        cluster.join_node(token_in(output))


def a_restore_serves_the_protocols_whose_clients_the_backup_has():
    with SecureCluster(1, "--zookeeper", "--consul") as cluster:
        (node,) = cluster.nodes
        cluster.create_profile("kafka", "--zookeeper")
        web = cluster.create_profile("web", "--service", "web")
        node.run("snapshot", "save", cluster.directory / "backup")
        settings = re.findall(r"^(?:zookeeper|consul|listen-consul) = .*", (node.directory / "quorate.toml").read_text(), re.MULTILINE)
        node.kill()
        shutil.rmtree(node.directory)

        output = node.init("--backup", cluster.directory / "backup").stdout
        assert "as with --zookeeper" in output and "as with --consul" in output and "DNS is off" in output, output
        assert len(settings) == 3 and set(settings) <= set((node.directory / "quorate.toml").read_text().splitlines())
        node.start().wait_serving()
        wait_for("the list of services", lambda: quorate("services", profile=web, check=False).returncode == 0)


def wait_and_status_cover_a_node_that_has_just_joined():
    with SecureCluster(1) as cluster:
        (first,) = cluster.nodes
        second = cluster.add_machine()
        second.join(cluster.token)
        wait_for("the verdict", lambda: "has never started" in first.run("wait", "--timeout", "0", check=False).stderr)

        second.start()
        first.run("wait")
        assert [member["learner"] for member in first.members()] == [False, False]
        first.run("space", "create", "eu", "--copies", "1")
        first.run("wait", "--space", "eu", "--timeout", PATIENCE_SECONDS)
        rows = [json.loads(line) for line in first.run("status", "--cluster", "--json").stdout.splitlines()]
        assert {row["name"] for row in rows} == {first.name, second.name}

        third = cluster.join_node()
        quorate("wait", "--data-dir", first.data_dir, "--timeout", PATIENCE_SECONDS)
        third.kill()
        verdict = f"wait: {third.name} does not report"
        wait_for("the verdict", lambda: verdict in quorate("wait", "--data-dir", first.data_dir, "--timeout", "0", check=False).stderr)


def a_restore_with_a_new_ca_keeps_the_data_and_no_profile():
    with SecureCluster(1) as cluster:
        (node,) = cluster.nodes
        old = cluster.create_profile("shop", "--prefix", "shop/")
        quorate("put", "shop/a", "1", profile=old)
        node.run("snapshot", "save", cluster.directory / "backup")
        node.kill()
        shutil.rmtree(node.directory)
        cluster.recovery_file.unlink()

        assert is_refused(node.init("--backup", cluster.directory / "backup", check=False), "--new-ca")
        cluster.add_machine().init()
        assert is_refused(node.init("--backup", cluster.directory / "backup", check=False), "is not the recovery file of this backup")
        cluster.recovery_file.unlink()

        assert "No client has a valid profile" in node.init("--backup", cluster.directory / "backup", "--new-ca").stdout
        node.start().wait_serving()
        assert not can_read_shop(node.etcd, old)
        assert value_of("shop/a", cluster.create_profile("shop")) == "1"


def a_profile_works_however_it_was_saved():
    with SecureCluster(1) as cluster:
        profile = cluster.create_profile("shop", "--prefix", "shop/")
        quorate("put", "shop/a", "1", profile=profile)
        text = profile.read_text()
        for variant in (text.replace("\n", "\r\n"), "\ufeff" + text, text.rstrip("\n"), "\n" + text + "\n\n"):
            profile.write_bytes(variant.encode())
            assert value_of("shop/a", profile) == "1"

        for broken in (b"", text.encode("utf-16"), text[:text.index("-----")].encode(), text[:-200].encode()):
            profile.write_bytes(broken)
            assert is_refused(quorate("get", "shop/a", *BRIEFLY, profile=profile, check=False), str(profile))


if __name__ == "__main__":
    run([three_commands_make_a_cluster_that_outlives_its_first_node, each_profile_can_do_what_it_was_made_for_and_no_more,
         the_profiles_of_a_deleted_user_or_space_do_not_open_its_successor,
         revoking_cuts_off_every_port_of_every_node_and_spares_the_next_credential, a_removed_node_lets_nobody_back_in,
         nodes_may_join_before_any_of_them_starts_and_take_the_place_of_an_added_member,
         a_node_that_has_lost_its_disk_joins_again, a_token_works_only_for_its_cluster_and_until_it_expires_or_is_revoked,
         repeating_init_and_join_changes_nothing, interrupted_commands_can_be_repeated, only_a_store_that_was_never_written_to_is_set_aside,
         init_refuses_an_unusable_address_and_changes_nothing, no_certificate_expires,
         a_backup_and_the_recovery_file_make_the_profiles_work_again, a_restore_with_a_new_ca_keeps_the_data_and_no_profile,
         a_restore_serves_the_protocols_whose_clients_the_backup_has, wait_and_status_cover_a_node_that_has_just_joined,
         a_profile_works_however_it_was_saved],
        slow=[commands_interrupted_at_many_moments_can_be_repeated])
