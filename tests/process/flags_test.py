#!/usr/bin/env python3
"""Flags of `quorate serve` that etcd's operators know, on real members.

Usage: flags_test.py [case...]
"""
import json
import os
import re
import signal
import socket
import struct
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for


def quorate(member, *arguments, stdin=None):
    return subprocess.run([QUORATE, *arguments, "--endpoints", member.etcd], input=stdin, capture_output=True, text=True, timeout=PATIENCE_SECONDS,
                          env={**os.environ, "QUORATE_ENDPOINTS": ""})


def old_revisions_are_forgotten_by_themselves():
    with Cluster(3, flags=("--auto-compaction-retention", "2s")) as cluster:
        cluster.etcdctl("put", "k", "old")
        cluster.etcdctl("put", "k", "new")
        wait_for("the first revision to be compacted",
                 lambda: "has been compacted" in cluster.etcdctl("get", "k", "--rev", "2", check=False).stderr)
        assert cluster.etcdctl("get", "k", "--print-value-only").stdout == "new\n"
        cluster.wait_equal_hashes()


def old_revisions_are_forgotten_where_only_root_may_compact():
    with Cluster(1, flags=("--auto-compaction-retention", "2s")) as cluster:
        for command in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            cluster.etcdctl(*command)
        root = ("--user", "root:pw")
        cluster.etcdctl(*root, "put", "k", "old")
        cluster.etcdctl(*root, "put", "k", "new")
        wait_for("the first revision to be compacted",
                 lambda: "has been compacted" in cluster.etcdctl(*root, "get", "k", "--rev", "2", check=False).stderr)


def a_larger_request_is_taken_when_the_flag_says_so():
    value = "x" * (3 << 20)
    with Cluster(1) as cluster:
        refused = quorate(cluster.members[0], "kv", "put", "k", stdin=value)
        assert refused.returncode != 0 and "larger than max" in refused.stderr, refused.stderr
    with Cluster(3, flags=("--max-request-bytes", str(4 << 20))) as cluster:
        for member in cluster.members:
            # Again where its answer was lost with a leader: the machine may be busy.
            wait_for("the write to be taken", lambda member=member: quorate(member, "kv", "put", f"k/{member.name}", stdin=value).returncode == 0)
        assert quorate(cluster.members[0], "kv", "get", f"k/{cluster.members[2].name}", "--print-value-only").stdout == value + "\n"
        cluster.wait_equal_hashes()


def a_transaction_may_have_as_many_operations_as_the_flag_says():
    transaction = "\n" + "".join(f"put k{i} v\n" for i in range(3)) + "\n\n"
    with Cluster(1, flags=("--max-txn-ops", "2")) as cluster:
        refused = cluster.etcdctl("txn", stdin=transaction, check=False)
        assert "too many operations in txn request" in refused.stderr, refused.stderr


def a_client_is_told_how_many_calls_one_connection_takes():
    with Cluster(1, flags=("--max-concurrent-streams", "3")) as cluster:
        host, port = cluster.members[0].etcd.split(":")
        with socket.create_connection((host, int(port)), timeout=PATIENCE_SECONDS) as client, client.makefile("rb") as answer:
            client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
            size = int.from_bytes(answer.read(9)[:3], "big")
            settings = dict(struct.iter_unpack(">HI", answer.read(size)))
        assert settings[3] == 3, settings  # SETTINGS_MAX_CONCURRENT_STREAMS


def clients_are_served_on_a_socket_file():
    with Cluster(1, start=False) as cluster:
        member, path = cluster.members[0], cluster.directory / "clients.sock"
        member.also_listens = [f"unix://{path}"]
        member.start()
        cluster.wait_healthy()
        cluster.etcdctl("put", "k", "v", endpoints=f"unix://{path}")
        for command in (["get", "k"], ["endpoint", "health"], ["endpoint", "status", "-w", "json"], ["status"]):
            done = subprocess.run([QUORATE, *command, "--endpoints", f"unix://{path}"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode == 0 and done.stdout, (command, done)
        curl = subprocess.run(["curl", "-s", "--unix-socket", str(path), "http://localhost/health"], capture_output=True, text=True)
        assert '"true"' in curl.stdout, curl
        assert f"http://{member.etcd}" in cluster.etcdctl("member", "list").stdout

        other = subprocess.run([QUORATE, "serve", "--data-dir", str(cluster.directory / "other"), "--listen-etcd", f"unix://{path}"],
                               capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert other.returncode != 0 and f"--listen-etcd: cannot listen on unix://{path}: a running server listens there" in other.stderr, other
        member.kill()
        assert path.is_socket(), "a dead server's file stays, and its next life replaces it"
        member.start()
        cluster.wait_healthy()
        assert cluster.etcdctl("get", "k", "--print-value-only", endpoints=f"unix://{path}").stdout == "v\n"
        member.kill(signal.SIGTERM)
        assert not path.exists()


def a_path_that_no_socket_can_have_is_refused():
    path = "unix:///" + "x" * 200
    for flags in (["serve", "--listen-etcd", path], ["get", "k", "--endpoints", path]):
        done = subprocess.run([QUORATE, *flags], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 2 and "the path of a socket has at most 107 bytes, this one has 201" in done.stderr, done


def a_member_with_data_starts_whatever_its_flags_say_of_joining():
    """As after etcd's way to restore: `snapshot restore`, then a start with --initial-cluster-state existing and itself alone."""
    with Cluster(1) as cluster:
        member = cluster.members[0]
        cluster.etcdctl("put", "k", "v")
        member.kill(signal.SIGTERM)
        member.start("--initial-cluster-state", "existing", "--initial-cluster", f"{member.name}={member.peer}")
        cluster.wait_healthy()
        assert cluster.etcdctl("get", "k", "--print-value-only").stdout == "v\n"


def names(cluster, member):
    """{id: name} as that member has it."""
    members = json.loads(cluster.etcdctl("member", "list", "-w", "json", endpoints=member.etcd).stdout)["members"]
    return {each["ID"]: each.get("name") for each in members}


def a_renamed_host_keeps_its_directory():
    """Its id stays, and all members know the new name, also after they have been started again."""
    with Cluster(3) as cluster:
        first, renamed, last = cluster.members
        before = wait_for("the members' names", lambda: (lambda known: known if all(known.values()) else None)(names(cluster, first)))
        renamed.name = "tokyo"
        for flags, name in (((), "tokyo"), (("--name", "osaka"), "osaka")):  # the second time --initial-cluster has another name still
            renamed.kill(signal.SIGTERM)
            renamed.start(*flags)
            expected = {ident: name if old == "n2" else old for ident, old in before.items()}
            wait_for(f"all members to say {name}", lambda: all(names(cluster, member) == expected for member in cluster.members))
        for member in cluster.members:
            member.kill(signal.SIGTERM)
        first.start()
        last.start()
        wait_for("the name after a restart", lambda: names(cluster, first) == expected)


def settings_are_taken_as_programs_and_windows_write_them():
    with Cluster(1, start=False) as cluster:
        member, file = cluster.members[0], cluster.directory / "quorate.toml"
        file.write_bytes(b'\xef\xbb\xbfmemory = "1GiB"\r\nmax-txn-ops = 2\r\nauto_tls = false\r\nlog-retention = "72h0m0s"\r\n')
        member.also_listens = [f" unix://{cluster.directory}/s ", ""]
        member.start("--config", str(file), "--quota-backend-bytes", "8GiB", "--auth-token-ttl", "1h30m")
        cluster.wait_healthy()
        assert member.status()["db_quota_bytes"] == 8 << 30

        def txn(text, encoding="utf-8"):
            return subprocess.run([QUORATE, "txn"], input=text.encode(encoding), capture_output=True, timeout=PATIENCE_SECONDS,
                                  env={**os.environ, "QUORATE_ENDPOINTS": f" {member.etcd} , "})

        assert txn("\ufeff\r\nput a 1\r\nput b 2\r\n\r\n").stdout.startswith(b"SUCCESS")
        refused = txn("\ufeff\r\nput a 1\r\nput b 2\r\nput c 3\r\n\r\n")
        assert b"too many operations in txn request" in refused.stderr, refused
        wide = txn("\nput a 1\n\n", "utf-16")
        assert wide.returncode == 2 and b"save it as UTF-8" in wide.stderr, wide


def a_folder_or_a_device_in_the_place_of_a_file_is_named():
    with Cluster(1, start=False) as cluster:
        for path, reason in ((str(cluster.directory), "Is a directory"), ("/dev/zero", "far too long")):
            for words in (["serve", "--config", path], ["etcd", "--config-file", path], ["dtx", "run", path],
                          ["serve", "--auth-token", f"jwt,priv-key={path},sign-method=RS256"]):
                ended = subprocess.run([QUORATE, *words], capture_output=True, text=True, timeout=PATIENCE_SECONDS, cwd=cluster.directory)
                assert ended.returncode > 0 and path in ended.stderr and reason in ended.stderr, ended


def only_the_end_of_a_passwords_line_is_cut():
    with Cluster(1) as cluster:
        member = cluster.members[0]
        for name, line in (("a", " two words \r\n"), ("b", "\ufeff two words \n")):
            added = subprocess.run([QUORATE, "user", "add", name, "--interactive=false", "--endpoints", member.etcd], input=line.encode(),
                                   capture_output=True, timeout=PATIENCE_SECONDS)
            assert added.returncode == 0, added
        for command in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            cluster.etcdctl(*command)
        for name in ("a", "b"):  # let in, but without a role
            refused = quorate(member, "get", "k", "--user", f"{name}: two words ")
            assert "permission denied" in refused.stderr, refused


def who_gets_no_answer_is_told_which_members_give_one():
    with Cluster(3) as cluster:
        alive, *dead = cluster.members
        for member in dead:
            member.kill()
        wait_for("the leader to be missed", lambda: alive.status()["leader"] == "0")
        done = subprocess.run([QUORATE, "put", "k", "v", "--timeout", "500ms", "--endpoints", cluster.endpoints], capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        assert done.returncode == 1, done
        assert f"  {alive.etcd} answers, but has no leader\n" in done.stderr, done.stderr
        for member in dead:
            assert f"  {member.etcd} does not answer: Connection refused\n" in done.stderr, done.stderr
        assert "More than half of the members must be running" in done.stderr, done.stderr


def serve(*flags, environment=None):
    """`quorate serve` with flags that end it at once."""
    # --check-config would warn about the variables of the test harness, such as QUORATE_BINARY.
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
    return subprocess.run([QUORATE, "serve", *map(str, flags)], capture_output=True, text=True, timeout=PATIENCE_SECONDS,
                          env={**inherited, **(environment or {})})


def a_server_starts_from_the_example_file():
    """As it is, and with every line uncommented."""
    with Cluster(1, start=False) as cluster:
        member, file = cluster.members[0], cluster.directory / "quorate.toml"
        example = serve("--example-config").stdout
        assert example.count("\n#") > 100, example
        for text in (example, re.sub(r"^#(?=[a-z])", "", example, flags=re.MULTILINE)):
            file.write_text(text)
            member.start("--config", str(file))
            cluster.wait_healthy()
            member.kill(signal.SIGTERM)
        own = serve("--example-config", "--data-dir", "/var/lib/quorate").stdout
        assert '\ndata-dir = "/var/lib/quorate"\n' in own and '\n#name = "n1"\n' in own, own


def what_would_run_is_told_with_the_origin_of_each_value():
    with Cluster(1, start=False) as cluster:
        file, data = cluster.directory / "quorate.toml", cluster.directory / "data"
        file.write_text('max-txn-ops = 7\nmemory = "1GiB"\nlog-level = "warn"\n')
        flags = ("--check-config", "--config", file, "--data-dir", data, "--listen-etcd", "127.0.0.1:5", "--client-cert-auth=false")
        told = serve(*flags, environment={"QUORATE_MEMORY": "2GiB\n", "QUORATE_LOG_LEVEL": ""})
        assert told.returncode == 0 and not told.stderr, told
        origins = {line.split(" = ")[0]: line.split(" = ")[1].rsplit("# ", 1) for line in told.stdout.splitlines() if " = " in line}
        said = {key: (value.strip(), origin) for key, (value, origin) in origins.items()}
        assert said["max-txn-ops"] == ("7", str(file)) and said["memory"] == ('"2GiB"', "QUORATE_MEMORY"), said
        assert said["listen-etcd"] == ('"127.0.0.1:5"', "--listen-etcd") and said["log-level"] == ('"warn"', str(file)), said
        assert said["name"] == ('"n1"', "default") and said["client-cert-auth"] == ("false", "--client-cert-auth"), said
        assert "listen-admin" not in said and "no admin port: --listen-admin 127.0.0.1:7070 opens one" in told.stdout, told
        assert not data.exists()
        again = cluster.directory / "again.toml"
        again.write_text(told.stdout)
        assert serve("--check-config", "--config", again).returncode == 0, "what it prints is such a file"

        (cluster.directory / "etcd" / "member" / "snap").mkdir(parents=True)
        etcds = serve(*flags, "--data-dir", cluster.directory / "etcd")
        assert etcds.returncode == 2 and "etcd" in etcds.stderr and not etcds.stdout, etcds
        missing = cluster.directory / "none.pem"
        for wrong, words in ((("--cert-file", missing, "--key-file", missing), str(missing)), (("--memory", "much"), "--memory"),
                             (("--initial-cluster", "n2=127.0.0.1:6,n3=127.0.0.1:7"), "has no member called n1")):
            refused = serve(*flags, *wrong)
            assert refused.returncode == 2 and words in refused.stderr and not refused.stdout, refused


def who_types_etcds_flags_is_told_ours():
    for typed, ours in (("--listen-client-urls", "--listen-etcd"), ("-advertise-client-urls", "--advertise-etcd"),
                        ("--initial-advertise-peer-urls", "--advertise-peer")):
        refused = serve(typed, "http://127.0.0.1:5")
        assert refused.returncode == 2 and f"is an etcd flag: the equivalent here is {ours}. `{QUORATE} etcd` accepts" in refused.stderr, refused
        assert f"`{QUORATE} serve --help` explains it" in refused.stderr, "what is to be typed works where it was typed"
    assert "did you mean --data-dir?" in serve("--data-dri", "x").stderr


def the_log_goes_where_it_is_sent():
    with Cluster(1, start=False) as cluster:
        member, file, old = cluster.members[0], cluster.directory / "q.log", cluster.directory / "q.log.1"
        member.start("--log-outputs", f"{file},stderr", "--logger", "zap")
        cluster.wait_healthy()
        lines = [json.loads(line) for line in wait_for("its first lines", lambda: "is serving" in file.read_text() and file.read_text()).splitlines()]
        assert all(set(line) == {"level", "ts", "msg"} for line in lines), lines
        serving = next(line["msg"] for line in lines if "is serving" in line["msg"])
        assert f"etcd on {member.etcd}, admin on {member.admin}; no port for other members" in serving, serving
        assert "is serving" in member.log_text()
        file.rename(old)
        member.process.send_signal(signal.SIGHUP)
        wait_for("a new file", file.exists)
        member.kill(signal.SIGTERM)
        assert "stopping" in file.read_text() and "stopping" not in old.read_text()


def heartbeats_and_elections_take_the_time_they_are_given():
    refused = serve("--heartbeat-interval", "100", "--election-timeout", "400")
    assert refused.returncode == 2 and "--election-timeout: 400ms is less than 5 times --heartbeat-interval" in refused.stderr, refused
    with Cluster(3, flags=("--heartbeat-interval", "100", "--election-timeout", "1000")) as cluster:
        cluster.etcdctl("put", "k", "v")
        leader = next(member for member in cluster.members if member.status()["is_leader"])
        leader.kill()
        others = [member for member in cluster.members if member is not leader]
        wait_for("another leader", lambda: any(member.status()["is_leader"] for member in others))
        assert cluster.etcdctl("get", "k", "--print-value-only", endpoints=others[0].etcd).stdout == "v\n"


run([old_revisions_are_forgotten_by_themselves, old_revisions_are_forgotten_where_only_root_may_compact,
     a_larger_request_is_taken_when_the_flag_says_so, a_transaction_may_have_as_many_operations_as_the_flag_says,
     a_client_is_told_how_many_calls_one_connection_takes, clients_are_served_on_a_socket_file, a_path_that_no_socket_can_have_is_refused,
     a_member_with_data_starts_whatever_its_flags_say_of_joining, a_renamed_host_keeps_its_directory,
     a_folder_or_a_device_in_the_place_of_a_file_is_named,
     settings_are_taken_as_programs_and_windows_write_them, only_the_end_of_a_passwords_line_is_cut,
     who_gets_no_answer_is_told_which_members_give_one, a_server_starts_from_the_example_file,
     what_would_run_is_told_with_the_origin_of_each_value, who_types_etcds_flags_is_told_ours, the_log_goes_where_it_is_sent,
     heartbeats_and_elections_take_the_time_they_are_given])
