#!/usr/bin/env python3
"""Administers members through the socket in their data directories, with --data-dir."""
import json
import os
import shutil
import signal
import stat
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, Skipped, free_ports, run, wait_for
from harness.zookeeper import wire as zk

NOBODY = 65534


def quorate(*words, check=True, **environment):
    done = subprocess.run([QUORATE, *map(str, words)], capture_output=True, text=True, timeout=PATIENCE_SECONDS, env={**os.environ, **environment})
    if check and done.returncode != 0:
        raise CommandFailed(f"quorate {words}: {done.stdout}{done.stderr}")
    return done


def administer(member, *words, **options):
    return quorate(*words, "--data-dir", member.data_dir, "--timeout", "60", **options)


def wait_for_leader(member):
    wait_for("a leader", lambda: int(json.loads(administer(member, "status", "--json").stdout)["leader"], 16))


def launch(member, *words):
    with open(member.log, "ab") as log:
        member.process = subprocess.Popen([QUORATE, *map(str, words)], stdout=log, stderr=log)


def launch_as_etcd(member):
    client, peer = f"http://{member.etcd}", f"http://{member.peer}"
    launch(member, "etcd", "--data-dir", member.data_dir, "--listen-client-urls", client, "--advertise-client-urls", client,
           "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}", "--bcrypt-cost", "4")
    wait_for_leader(member)


def request_version_as(user, address):
    """In `address`, "@" begins the name of an abstract socket."""
    request = ("import socket, sys; s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1].replace('@', '\\0')); print('connected'); "
               "s.sendall(b'GET /version HTTP/1.0\\r\\n\\r\\n'); print(s.recv(100))")
    return subprocess.run(["/usr/bin/python3", "-c", request, address], user=user, cwd="/", capture_output=True, text=True, timeout=PATIENCE_SECONDS)


def an_ensemble_without_etcd_ports_is_administered_through_its_sockets():
    with Cluster(3, start=False) as cluster:
        clients = [f"127.0.0.1:{port}" for port in free_ports(3)]
        lines = [f"server.{n}={member.peer}:3888;{client}" for n, (member, client) in enumerate(zip(cluster.members, clients), 1)]
        for number, member in enumerate(cluster.members, 1):
            member.data_dir.mkdir()
            (member.data_dir / "myid").write_text(f"{number}\n")
            config = cluster.directory / f"{number}.cfg"
            config.write_text("\n".join([f"dataDir={member.data_dir}", "admin.enableServer=false", *lines]))
            launch(member, "serve", "--zoo-cfg", config, "--quota-backend-bytes", "300000")
        first = cluster.members[0]
        wait_for_leader(first)
        wait_for("three started members", lambda: administer(first, "member", "list").stdout.count(" started ") == 3)
        with wait_for("a session", lambda: zk.Connection(clients[0])) as session:
            session.ok(zk.create("/kept", b"x" * 290_000))  # So near the quota, the member does not clear the alarm itself.
            session.call(zk.create("/large", b"x" * 400_000))
            wait_for("the alarm", lambda: "NOSPACE" in administer(first, "alarm", "list").stdout)
            assert "NOSPACE" in administer(first, "alarm", "disarm").stdout
            session.ok(zk.create("/after"))

        def healthy_report():
            """Each member reports its own state, and one that is behind still has the alarm."""
            found = json.loads(administer(first, "doctor", "--json", "--backups", cluster.directory, check=False).stdout)
            if "3 of 3" not in found["summary"] or found["verdict"] == "critical":
                raise CommandFailed(found)
            return found

        report = wait_for("a healthy cluster", healthy_report)
        commands = [fix["command"] for finding in report["findings"] for fix in finding["mend"] if "snapshot save" in fix["command"]]
        assert commands and all(command.endswith(f" --data-dir {first.data_dir}/quorate") for command in commands), report

        administer(first, "snapshot", "save", cluster.directory / "saved.snap")
        assert json.loads(quorate("snapshot", "status", cluster.directory / "saved.snap", "--json").stdout)["znodes"] == 2
        administer(first, "member", "add", "spare", "--learner", "--peer", f"127.0.0.1:{free_ports(1)[0]}")
        members = [json.loads(line) for line in administer(first, "member", "list", "--json").stdout.splitlines()]
        (learner,) = [member for member in members if member["learner"]]
        administer(first, "member", "remove", learner["id"])
        assert learner["id"] not in administer(first, "member", "list").stdout


def the_owner_needs_no_credentials_in_any_space():
    with Cluster(1, start=False) as cluster:
        member, tls = cluster.members[0], cluster.directory / "tls"
        quorate("tls", "init", "--dir", tls, "n1=127.0.0.1")
        for flags in ([], ["--require-auth", "--tls-dir", str(tls / "members/n1")]):
            member.start("--bcrypt-cost", "4", *flags)
            wait_for_leader(member)
            if not flags:
                wait_for("a space", lambda: administer(member, "space", "create", "app"))
                for space in ("app", "default"):
                    wait_for("a user", lambda: quorate("user", "add", "root:secret", "--space", space, "--endpoints", member.etcd))
                    quorate("auth", "enable", "--space", space, "--endpoints", member.etcd)
                assert "user name is empty" in quorate("alarm", "disarm", "--endpoints", member.etcd, check=False).stderr
            # The variables are meant for the etcd port, and must not get in the way.
            variables = {"QUORATE_ENDPOINTS": member.etcd, "ETCDCTL_USER": "root:wrong", "QUORATE_CACERT": "/missing"}
            for space in ("default", "app"):
                wait_for("the space", lambda: administer(member, "alarm", "disarm", "--space", space, **variables))
                administer(member, "snapshot", "save", cluster.directory / "one.snap", "--space", space, **variables)
            assert "other spaces: 1" in administer(member, "snapshot", "save", cluster.directory / "all.snap", "--all-spaces").stdout
            report = administer(member, "doctor", check=False).stdout
            assert "n1 is up" in report and "not checked" not in report, report
            assert "root" in cluster.etcdctl("user", "list", endpoints=f"unix://{member.data_dir}/admin.sock").stdout
            member.kill()
        both = administer(member, "status", "--endpoints", member.etcd, check=False)
        assert both.returncode == 2 and "only one" in both.stderr, both


def the_socket_works_in_any_directory_and_is_replaced_after_a_kill():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        for name in ("d" * 150, "a, b"):
            member.data_dir = cluster.directory / name
            socket = member.data_dir / "admin.sock"
            for leftover in ("nothing", "socket", "file"):
                if leftover == "file":
                    socket.unlink()
                    socket.touch()
                member.start()
                wait_for_leader(member)
                assert socket.stat().st_mode == stat.S_IFSOCK | 0o600
                assert "n1 is up" in administer(member, "doctor", check=False).stdout
                member.kill(signal.SIGTERM if leftover == "file" else signal.SIGKILL)
                assert socket.exists() == (leftover != "file")
                refused = administer(member, "member", "list", check=False)
                assert refused.returncode == 2 and "needs a member that is serving" in refused.stderr, refused
            assert "is not running" in administer(member, "doctor", check=False).stdout
            shutil.rmtree(member.data_dir)
            assert administer(member, "alarm", "list", check=False).returncode == 2


def the_etcd_replacement_has_an_admin_socket_but_no_socket_file():
    with Cluster(1, start=False) as cluster:
        member = cluster.members[0]
        launch_as_etcd(member)
        administer(member, "user", "add", "root:secret")
        administer(member, "auth", "enable")
        assert "user name is empty" in quorate("alarm", "disarm", "--endpoints", member.etcd, check=False).stderr

        member.kill()
        assert "needs a member that is serving" in administer(member, "alarm", "disarm", check=False).stderr
        launch_as_etcd(member)
        administer(member, "alarm", "disarm")
        administer(member, "snapshot", "save", cluster.directory / "saved.snap")
        assert not [path for path in member.data_dir.rglob("*") if path.is_socket()], "RKE2 cannot copy a directory with a socket"


def another_user_is_refused_even_if_the_files_are_open_to_all():
    if os.geteuid() != 0:
        raise Skipped("only root can act as another user")
    with Cluster(1) as cluster:
        member = cluster.members[0]
        socket = member.data_dir / "admin.sock"
        for path in (cluster.directory, member.data_dir):
            path.chmod(0o755)

        assert "200 OK" in request_version_as(0, socket).stdout
        assert "PermissionError" in request_version_as(NOBODY, socket).stderr
        socket.chmod(0o666)
        output = request_version_as(NOBODY, socket).stdout
        assert "connected" in output and "HTTP" not in output, output

        # The socket of the etcd replacement has no file, and so no permissions.
        member.kill()
        member.data_dir = cluster.directory / "etcd"
        launch_as_etcd(member)
        directory = member.data_dir.stat()
        abstract_socket = f"@quorate-admin-{directory.st_dev}-{directory.st_ino}"
        assert "200 OK" in request_version_as(0, abstract_socket).stdout
        output = request_version_as(NOBODY, abstract_socket).stdout
        assert "connected" in output and "HTTP" not in output, output


if __name__ == "__main__":
    run([an_ensemble_without_etcd_ports_is_administered_through_its_sockets, the_owner_needs_no_credentials_in_any_space,
         the_socket_works_in_any_directory_and_is_replaced_after_a_kill, the_etcd_replacement_has_an_admin_socket_but_no_socket_file,
         another_user_is_refused_even_if_the_files_are_open_to_all])
