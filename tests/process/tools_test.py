#!/usr/bin/env python3
"""Checks that the operator's tools cover etcd's keys, znodes and Consul's data in any space: counts, advice, progress and --check-config."""
import fcntl
import json
import os
import pathlib
import pty
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

from harness.certificates import Ca
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, Proxy, free_ports, run, wait_for
from harness.spaces import SpacesCluster

COUNTS = ("keys", "znodes", "consul_keys", "consul_services", "locks")


def quorate(*arguments, check=True, environment=None):
    done = subprocess.run([QUORATE, *map(str, arguments)], capture_output=True, text=True, timeout=PATIENCE_SECONDS, env=environment)
    if check and done.returncode != 0:
        raise CommandFailed(f"{arguments}: {done.stderr}")
    return done


def wait_error(words, *arguments):
    """Waits until the command fails with `words` on standard error, and returns all of that."""
    def attempt():
        done = quorate(*arguments, check=False)
        if done.returncode == 0 or words not in done.stderr:
            raise ValueError(done)
        return done.stderr
    return wait_for(words, attempt)


def wait_finding(check, words, *flags):
    def attempt():
        findings = json.loads(quorate("doctor", "--json", *flags, check=False).stdout)["findings"]
        for finding in findings:
            if finding["check"] == check and words in finding["what"]:
                return finding
        raise ValueError(findings)
    return wait_for(f"{check}: {words}", attempt)


def consul(method, address, path, body=b""):
    try:
        with urllib.request.urlopen(urllib.request.Request(f"http://{address}/v1/{path}", body, method=method), timeout=PATIENCE_SECONDS) as reply:
            return reply.read().decode()
    except urllib.error.HTTPError as error:
        raise CommandFailed(error.read().decode()) from None


def addresses(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


def port_flags(etcd_port, zookeeper_port, consul_port):
    return "--listen", f":{etcd_port}", "--listen-zookeeper", f":{zookeeper_port}", "--listen-consul", f":{consul_port}"


def enable_users(*flags):
    for command in (("user", "add", "root:secret"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
        quorate(*command, *flags, "--timeout", "60")


def status_and_describe_count_every_data_model():
    etcd_port, zookeeper_port, consul_port = free_ports(3)
    with SpacesCluster(2) as cluster:
        n1, n2 = cluster.members

        def once_both_report():
            space = cluster.describe("default")
            return all("applied" in replica for replica in space["copies"]) and space
        empty = wait_for("both replicas of default to report", once_both_report)
        assert (empty["state"], sorted(replica["role"] for replica in empty["copies"])) == ("serving", ["follower", "leader"]), empty
        # n1 has no replica of the space, so it must fetch the counts from n2.
        cluster.create("eu", "--on", "n2", *port_flags(etcd_port, zookeeper_port, consul_port))
        cluster.put("default", "only", "here")
        for key in "abcde":
            cluster.put("eu", key, "value")
        cluster.quorate("del", "e", "--space", "eu")
        for path in ("/a", "/a/b", "/c"):
            wait_for(path, lambda: quorate("znode", "create", path, "--servers", f"{n2.host}:{zookeeper_port}"))
        agent = f"{n2.host}:{consul_port}"
        for key in "abcdef":
            wait_for(key, lambda: consul("PUT", agent, f"kv/{key}", b"x"))
        consul("PUT", agent, "catalog/register", b'{"Node": "web1", "Address": "10.0.0.9", "Service": {"Service": "web"}}')
        for name in ("x", "y"):
            cluster.quorate("locks", "acquire", name, "--ttl", "1h", "--space", "eu")
        enable_users("--endpoints", n1.etcd, "--space", "eu")

        def all_agree():  # The members register the service `consul` in their own time.
            expected = [4, 3, 6, sum(len(json.loads(consul("GET", agent, f"catalog/service/{name}"))) for name in ("web", "consul")), 2]
            found = [[int(cluster.describe("eu")["contents"][name]) for name in COUNTS]]
            for where in (("--endpoints", n1.etcd, "--space", "eu"), ("--endpoints", f"{n2.host}:{etcd_port}")):
                found.append(list(json.loads(quorate("status", "--json", "--user", "root:secret", *where).stdout).values())[-5:])
            title, row = quorate("status", "--user", "root:secret", *where).stdout.splitlines()
            assert re.search("STATE +KEYS +ZNODES +CONSUL KEYS +SERVICES +LOCKS$", title), title
            found.append([int(cell) for cell in row.split()[-5:]])
            text = cluster.quorate("space", "describe", "eu", at=n1).stdout
            found.append([int(re.search(rf"^{name} +(\d+)$", text, re.M)[1]) for name in ("keys", "znodes", "Consul keys", "services", "locks")])
            if found != [expected] * 5:
                raise ValueError(expected, found)
            return True
        wait_for("the counts", all_agree)
        assert re.search(r"^keys +1\nznodes +0$", cluster.quorate("space", "describe", "default").stdout, re.M)
        for command in (("delete", "default"), ("recover", "default"), ("update", "default", "--copies", 1)):
            assert "cluster's own" in cluster.quorate("space", *command, check=False).stderr, command
        wait_error("Each space has its own users", "get", "a", "--space", "eu", "--user", "ann:secret", "--endpoints", n1.etcd)


def advice_for_a_full_quota_names_the_data_that_fills_it():
    own_zookeeper, zookeeper, agent = addresses(3)
    with Cluster(1, flags=("--quota-backend-bytes", "300KiB", "--listen-zookeeper", own_zookeeper)) as cluster:
        at, value = ("--endpoints", cluster.endpoints), "x" * 100_000
        quorate("space", "create", "eu", "--listen-zookeeper", zookeeper, "--listen-consul", agent, *at)

        def advised_commands(*finding):
            return [step["command"] for step in wait_finding(*finding, *at)["mend"] if step["command"]]

        def run_advice(commands):
            for command in commands:
                quorate(*shlex.split(command)[1:], *at)

        for servers in (own_zookeeper, zookeeper):
            for number in range(3):
                wait_for("a znode", lambda: quorate("znode", "create", f"/{number}", value, "--servers", servers))
            wait_error(" doctor)", "znode", "create", "/3", value, "--servers", servers)
        wait_error("znodes and Consul's data share", "put", "a", "b", *at)
        delete_znode = "quorate znode rm PATH --servers HOST:PORT"
        assert advised_commands("alarm", "NOSPACE") == [delete_znode, "quorate alarm disarm"]
        raise_quota, disarm = "quorate space update --quota SIZE eu", "quorate alarm disarm --space eu"
        assert advised_commands("spaces", "space eu: writes are refused") == [raise_quota, delete_znode, disarm]
        for number in range(3):
            quorate("znode", "rm", f"/{number}", "--servers", zookeeper)
        run_advice([disarm])

        for number in range(3):
            wait_for("a Consul key", lambda: consul("PUT", agent, f"kv/big/{number}", value.encode()))
        assert advised_commands("spaces", "space eu: over 80 %") == [raise_quota, "curl -X DELETE 'http://HOST:PORT/v1/kv/PREFIX?recurse'"]
        consul("DELETE", agent, "kv/big?recurse")

        for number in range(3):
            quorate("put", number, value, "--space", "eu", *at)
        assert advised_commands("spaces", "space eu: over 80 %") == [raise_quota, "quorate del --prefix PREFIX --space eu"]
        quorate("del", "--prefix", "", "--allow-empty", "--space", "eu", *at)
        compact, = advised_commands("spaces", "space eu: over 80 %")
        assert re.fullmatch(r"quorate compact \d+ --space eu", compact), compact
        run_advice([compact])
        wait_for("the quota to be free", lambda: "space eu:" not in quorate("doctor", "--ignore", "access", *at, check=False).stdout)


def with_users_and_tls_failures_still_name_their_cause():
    with Cluster(2, start=False) as cluster:
        n1, n2 = cluster.members
        ours, other = Ca(cluster.directory / "ours", "ours"), Ca(cluster.directory / "other", "other")
        certificate, key = ours.issue("server")

        def start(member, peer_ca):
            peer_certificate, peer_key = peer_ca.issue(member.name)
            member.start(*map(str, ("--cert-file", certificate, "--key-file", key, "--peer-cert-file", peer_certificate, "--peer-key-file", peer_key,
                                    "--peer-trusted-ca-file", ours.file)))
        start(n1, ours)
        start(n2, ours)
        both, first = (("--endpoints", endpoints, "--cacert", ours.file) for endpoints in (cluster.endpoints, n1.etcd))
        wait_for("a write", lambda: quorate("put", "a", "b", *first))
        enable_users(*first)
        wait_error("user name is empty", "get", "a", "--endpoints", n2.etcd, "--cacert", ours.file)  # n2 has applied that too.
        for tls in ((), ("--cacert", other.file)):
            error = wait_error("is running, but TLS fails", "get", "a", "--endpoints", n1.etcd, "--timeout", "300ms", *tls)
            assert "Is a server running" not in error, error

        n2.kill()
        start(n2, other)
        for finding in (("split", "cannot reach n2 (TLS failed)", *both), ("quorum", "no quorum", *first), ("member-down", "(TLS failed)", *first)):
            advice = json.dumps(wait_finding(*finding)["mend"])
            assert "peer certificates" in advice and not re.search("firewalls|quorate recover|member replace", advice), advice
        for command in (("get", "a"), ("status",)):
            error = wait_error(f"{n1.etcd} answers, but has no leader", *command, "--user", "root:secret", "--timeout", "300ms", *first)
            assert "Is a server running" not in error, error


def a_wrong_port_and_a_space_without_a_leader_are_explained():
    etcd_port, zookeeper_port, consul_port = free_ports(3)
    with SpacesCluster(3) as cluster:
        n1, _, n3 = cluster.members
        cluster.create("eu", "--on", "n1,n3", *port_flags(etcd_port, zookeeper_port, consul_port))
        etcd, zookeeper, agent = (f"{n1.host}:{port}" for port in (etcd_port, zookeeper_port, consul_port))
        quickly = ("--timeout", "300ms")
        wait_error("not a ZooKeeper or peer port", "get", "a", "--endpoints", zookeeper, *quickly)
        wait_error("not a Consul or admin port", "get", "a", "--endpoints", agent)
        wait_error("is that a ZooKeeper port", "znode", "ls", "--servers", agent)
        for address, words in ((zookeeper, "does not answer HTTP"), (agent, "gives no health report"), (etcd, "gives no health report")):
            assert "--listen-etcd or --listen-admin" in wait_finding("unreachable", words, "--endpoints", address)["mend"][0]["text"]
        n3.kill()
        for where in (("--endpoints", n1.etcd, "--space", "eu"), ("--endpoints", etcd)):
            assert "its own replicas" in wait_error("has no leader in this space", "get", "a", *where, *quickly)
        wait_error("while its space has no leader", "znode", "ls", "--servers", zookeeper, *quickly)
        wait_for("default to miss n3", lambda: cluster.describe("default")["state"] == "degraded")


def long_work_shows_progress_on_standard_error():
    """Each command is held up for longer than the two seconds after which progress begins: by a frozen server, or by a lease on its file."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)  # The kernel sends this when a process waits for a leased file.
    with Cluster(1) as cluster:
        member, at, folder = cluster.members[0], ("--endpoints", cluster.endpoints), cluster.directory
        quorate("space", "create", "eu", *at)
        quorate("put", "a", "b", "--space", "eu", "--timeout", "60", *at)
        quorate("snapshot", "save", folder / "all.snap", "--all-spaces", *at)
        quorate("snapshot", "save", folder / "one.snap", "--space", "default", *at)
        leases = []

        def launch(*arguments, stderr=subprocess.PIPE):
            return subprocess.Popen([QUORATE, *map(str, arguments)], stdout=subprocess.PIPE, stderr=stderr, text=True)

        def launch_on_leased_copy(command, source, *flags, **options):
            copy = shutil.copy(folder / source, folder / f"{len(leases)}.snap")
            leases.append(os.open(copy, os.O_RDWR))
            fcntl.fcntl(leases[-1], fcntl.F_SETLEASE, fcntl.F_WRLCK)
            process = launch(*command.split(), copy, *flags, **options)
            wait_for(f"{command} to open its file", lambda: fcntl.fcntl(leases[-1], fcntl.F_GETLEASE) != fcntl.F_WRLCK)
            return process

        screen, terminal = pty.openpty()
        on_terminal = launch_on_leased_copy("snapshot verify", "all.snap", "--scratch", folder, stderr=terminal)
        os.close(terminal)
        as_etcdutl = launch_on_leased_copy("etcdutl snapshot restore", "one.snap", "--data-dir", folder / "etcdutl")
        plain = [(launch_on_leased_copy("snapshot verify", "all.snap", "--scratch", folder), "Checking space default"),
                 (launch_on_leased_copy("snapshot restore", "one.snap", "--data-dir", folder / "restored", "--accept-data-loss"),
                  "Checking the snapshot"),
                 (launch_on_leased_copy("space restore copy --of eu", "all.snap", *at), "Checking space eu")]
        member.process.send_signal(signal.SIGSTOP)
        proxy = Proxy(member.etcd)
        plain.append((launch("snapshot", "save", folder / "again.snap", "--all-spaces", "--endpoints", proxy.address, "--timeout", "100"),
                      "Saving space default (1 of "))
        wait_for("the command to connect", lambda: proxy.open)
        time.sleep(2)
        member.process.send_signal(signal.SIGCONT)
        assert plain[-1][0].wait(PATIENCE_SECONDS) == 0
        proxy.close()
        for lease in leases:
            os.close(lease)

        for process, activity in plain:
            output, progress = process.communicate(timeout=PATIENCE_SECONDS)
            assert process.returncode == 0 and progress.startswith(activity) and " s so far\n" in progress, (process.args, progress)
            assert "\033" not in progress and "so far" not in output
        assert "so far" not in "".join(as_etcdutl.communicate(timeout=PATIENCE_SECONDS)) and as_etcdutl.returncode == 0
        assert "was restored and read" in on_terminal.communicate(timeout=PATIENCE_SECONDS)[0]
        shown = os.read(screen, 65536).decode().partition("The backup holds")[0]
        os.close(screen)
        assert shown.startswith("\r\033[KChecking space default: ") and shown.endswith("\r\033[K") and "\n" not in shown, shown


def check_config_reads_etcds_yaml():
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory, "etcd.yml")
        file.write_text(f"name: infra\ndata-dir: {directory}/data\nquota-backend-bytes: 1000000\nsnapshot-cuont: 5\n")
        command = ("etcd", "--config-file", file, "--check-config")
        done = quorate(*command, environment={"QUORATE_PROTOCOL": "zab", "QUORATE_MEMOYR": "1GiB"})
        shown = " ".join(done.stdout.split())
        for words in ("# member infra, alone, etcd on", f'quota-backend-bytes: "1000000" # {file}', 'protocol: "zab" # QUORATE_PROTOCOL'):
            assert words in shown, done.stdout
        assert "snapshot-cuont in" in done.stderr and "QUORATE_MEMOYR is not" in done.stderr and "QUORATE_PROTOCOL" not in done.stderr, done.stderr
        assert os.listdir(directory) == ["etcd.yml"]
        shown = " ".join(quorate("etcd", "--check-config", "--name", "a", environment={"ETCD_DATA_DIR": directory}).stdout.split())
        assert 'name: "a" # --name' in shown and "# ETCD_DATA_DIR" in shown, shown
        wait_error(f"etcd --config-file {file}", "serve", "--check-config", "--config", file)
        for text, words in (("election-timeout: soon", "etcd.yml:1: election-timeout"),
                            ("listen-client-urls: https://127.0.0.1:1\nadvertise-client-urls: https://127.0.0.1:1\n"
                             "client-transport-security: {cert-file: /none.pem, key-file: /none.key}", "/none.")):
            file.write_text(text)
            done = quorate(*command, check=False)
            assert (done.returncode, done.stdout) == (2, "") and words in done.stderr, done


if __name__ == "__main__":
    run([status_and_describe_count_every_data_model, advice_for_a_full_quota_names_the_data_that_fills_it,
         with_users_and_tls_failures_still_name_their_cause, a_wrong_port_and_a_space_without_a_leader_are_explained,
         long_work_shows_progress_on_standard_error, check_config_reads_etcds_yaml])
