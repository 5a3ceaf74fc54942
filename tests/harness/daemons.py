"""Runs third-party programs next to a test cluster, in its directory. `tools/install-packages zookeeper-users` installs Patroni."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, wait_for


@contextlib.contextmanager
def running(command, log, **options):
    """Runs `command` for the duration of the block. If the block fails, prints the last lines of `log`."""
    with open(log, "ab") as output, subprocess.Popen(command, stdout=output, stderr=output, **options) as process:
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
def patroni(servers, name, **store):
    """Runs Patroni, and yields a function that queries the PostgreSQL it manages. The function raises ValueError if the query fails."""
    folder, (rest, port) = servers.directory / name, free_ports(2)
    programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
    shutil.copytree(ROOT / "build/zookeeper/usr/lib/python3/dist-packages", folder)  # The postgres user must be able to read it.
    if user := "postgres" if os.getuid() == 0 else None:  # PostgreSQL refuses to run as root.
        servers.directory.chmod(0o755)
        shutil.chown(folder, user)
    (folder / "patroni.yml").write_text(json.dumps({
        "scope": "shop", "name": name, **store, "watchdog": {"mode": "off"},
        "restapi": {"listen": f"127.0.0.1:{rest}", "connect_address": f"127.0.0.1:{rest}"},
        "bootstrap": {"dcs": {"ttl": 60, "loop_wait": 1, "retry_timeout": 25}, "initdb": ["no-sync", {"auth": "trust"}]},
        "postgresql": {"listen": f"127.0.0.1:{port}", "connect_address": f"127.0.0.1:{port}", "data_dir": f"{folder}/data", "bin_dir": str(programs),
                       "pgpass": f"{folder}/pgpass", "parameters": {"unix_socket_directories": str(folder), "fsync": "off"},
                       "basebackup": ["no-sync", {"checkpoint": "fast"}],
                       "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copier"}}}}))

    def run_query(query):
        done = subprocess.run([programs / "psql", "-XAtq", "-h", "127.0.0.1", "-p", str(port), "-U", "postgres", "-c", query],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if done.returncode:
            raise ValueError(done.stderr)
        return done.stdout.strip()
    with running(["/usr/bin/python3", "-m", "patroni", "patroni.yml"], folder / f"{name}.log", cwd=folder, user=user, env={"PATH": os.defpath}):
        wait_for("PostgreSQL", lambda: run_query("SELECT 1"))
        yield run_query
