"""Runs Debian programs that use ZooKeeper, with their files in the ensemble's directory.

`tools/install-packages zookeeper-clients zookeeper-users` installs them.
"""
import contextlib
import shutil
import subprocess
import urllib.error
import urllib.request

from harness import cluster, daemons
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.daemons import running
from harness.zookeeper.servers import JAR, JAVA

UNPACKED = cluster.ROOT / "build/zookeeper"


@contextlib.contextmanager
def zk_cli(servers):
    """Runs zkCli.sh. Yields a function that enters a command, waits for the expected text, and returns the output."""
    script, log = shutil.copy(UNPACKED / "usr/share/zookeeper/bin/zkCli.sh", servers.directory), servers.directory / "zkCli.log"
    (servers.directory / "zkEnv.sh").write_text(f"JAVA=java CLASSPATH={JAR} JVMFLAGS='{' '.join(JAVA[1:])}'\n")
    with running([script, "-server", servers.hosts, "-timeout", "60000"], log, stdin=subprocess.PIPE, bufsize=0) as process:
        def enter(line, *expected):
            before = len(log.read_text())
            process.stdin.write(f"{line}\nversion\n".encode())
            wait_for(f"{expected} after `{line}`", lambda: all(one in log.read_text()[before:] for one in (*expected, "CLI version")))
            return log.read_text()[before:]
        yield enter
        process.stdin.write(b"quit\n")
        process.wait(PATIENCE_SECONDS)


def xml(**elements):
    return "".join(f"<{name}>{content}</{name}>" for name, content in elements.items())


@contextlib.contextmanager
def clickhouse(servers, name):
    """Runs a ClickHouse server. Yields a function that returns the result of a query, or raises ValueError if the query fails."""
    folder, (http, native, interserver) = servers.directory / name, free_ports(3)
    folder.mkdir()
    nodes = "".join(xml(node=xml(host="127.0.0.1", port=member.address.split(":")[1])) for member in servers.members)
    user = xml(password="", networks=xml(ip="127.0.0.1"), profile="default", quota="default")
    (folder / "config.xml").write_text(xml(yandex=xml(
        logger=xml(level="warning", console=1), listen_host="127.0.0.1", http_port=http, interserver_http_host="127.0.0.1", timezone="UTC",
        interserver_http_port=interserver, path=f"{folder}/", mark_cache_size=1 << 26, macros=xml(replica=name), users=xml(default=user),
        zookeeper=nodes + xml(session_timeout_ms=10_000), merge_tree=xml(zookeeper_session_expiration_check_period=1),
        profiles=xml(default=xml(background_pool_size=4)), quotas=xml(default=""), tcp_port=native)))

    def run_query(query):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{http}/", query.encode(), PATIENCE_SECONDS) as answer:
                return answer.read().decode().strip()
        except urllib.error.HTTPError as error:
            raise ValueError(error.read().decode()) from None
    with running([UNPACKED / "usr/sbin/clickhouse-server", f"--config-file={folder}/config.xml"], folder / f"{name}.log", cwd=folder):
        wait_for("ClickHouse", lambda: run_query("SELECT 1"))
        yield run_query


def patroni(servers, name):
    return daemons.patroni(servers, name, zookeeper={"hosts": servers.hosts.split(",")})
