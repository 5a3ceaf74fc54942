"""Debian's programs that speak to a ZooKeeper, set up in the directory of an ensemble (tools/install-packages zookeeper-clients zookeeper-users)."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import urllib.error
import urllib.request

from servers import JAR, JAVA, PATIENCE_SECONDS, cluster, free_ports, wait_for

UNPACKED = cluster.ROOT / "build/zookeeper"


@contextlib.contextmanager
def running(command, log, **how):
    """The end of its log is shown when the block fails."""
    with open(log, "ab") as output, subprocess.Popen(command, stdout=output, stderr=output, **how) as process:
        try:
            yield process
        except BaseException:
            print(f"---- the end of {log.name}", *log.read_text(errors="replace").splitlines()[-15:], sep="\n", file=sys.stderr)
            raise
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(PATIENCE_SECONDS)
            process.kill()


@contextlib.contextmanager
def zk_cli(servers):
    """Gives a function that types a line and waits for what it should print."""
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
    """Gives a function from a query to its result; it raises ValueError when ClickHouse refuses."""
    home, (http, native, between) = servers.directory / name, free_ports(3)
    home.mkdir()
    nodes = "".join(xml(node=xml(host="127.0.0.1", port=member.address.split(":")[1])) for member in servers.members)
    user = xml(password="", networks=xml(ip="127.0.0.1"), profile="default", quota="default")
    (home / "config.xml").write_text(xml(yandex=xml(
        logger=xml(level="warning", console=1), listen_host="127.0.0.1", http_port=http, interserver_http_host="127.0.0.1", timezone="UTC",
        interserver_http_port=between, path=f"{home}/", mark_cache_size=1 << 26, macros=xml(replica=name), users=xml(default=user),
        zookeeper=nodes + xml(session_timeout_ms=10_000), merge_tree=xml(zookeeper_session_expiration_check_period=1),
        profiles=xml(default=xml(background_pool_size=4)), quotas=xml(default=""), tcp_port=native)))

    def ask(query):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{http}/", query.encode(), PATIENCE_SECONDS) as answer:
                return answer.read().decode().strip()
        except urllib.error.HTTPError as error:
            raise ValueError(error.read().decode()) from None
    with running([UNPACKED / "usr/sbin/clickhouse-server", f"--config-file={home}/config.xml"], home / f"{name}.log", cwd=home):
        wait_for("ClickHouse", lambda: ask("SELECT 1"))
        yield ask


@contextlib.contextmanager
def patroni(servers, name):
    """Gives a function from a query to the answer of the PostgreSQL that it manages; it raises ValueError when that refuses."""
    home, (rest, port) = servers.directory / name, free_ports(2)
    programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
    shutil.copytree(UNPACKED / "usr/lib/python3/dist-packages", home)  # where another user can read it
    if user := "postgres" if os.getuid() == 0 else None:  # it refuses to run as root
        servers.directory.chmod(0o755)
        shutil.chown(home, user)
    (home / "patroni.yml").write_text(json.dumps({
        "scope": "shop", "name": name, "zookeeper": {"hosts": servers.hosts.split(",")}, "watchdog": {"mode": "off"},
        "restapi": {"listen": f"127.0.0.1:{rest}", "connect_address": f"127.0.0.1:{rest}"},
        "bootstrap": {"dcs": {"ttl": 60, "loop_wait": 1, "retry_timeout": 25}, "initdb": ["no-sync", {"auth": "trust"}]},
        "postgresql": {"listen": f"127.0.0.1:{port}", "connect_address": f"127.0.0.1:{port}", "data_dir": f"{home}/data", "bin_dir": str(programs),
                       "pgpass": f"{home}/pgpass", "parameters": {"unix_socket_directories": str(home), "fsync": "off"},
                       "basebackup": ["no-sync", {"checkpoint": "fast"}],
                       "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copier"}}}}))

    def ask(query):
        done = subprocess.run([programs / "psql", "-XAtq", "-h", "127.0.0.1", "-p", str(port), "-U", "postgres", "-c", query],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if done.returncode:
            raise ValueError(done.stderr)
        return done.stdout.strip()
    with running(["/usr/bin/python3", "-m", "patroni", "patroni.yml"], home / f"{name}.log", cwd=home, user=user, env={"PATH": os.defpath}):
        wait_for("PostgreSQL", lambda: ask("SELECT 1"))
        yield ask
