"""Creates, starts, kills and queries private PostgreSQL, MariaDB and MySQL servers. Needs `tools/install-packages databases`."""
import contextlib
import copy
import os
import pathlib
import shutil
import signal
import subprocess

from harness.cluster import PATIENCE_SECONDS, ROOT, free_ports, wait_for
from harness.processes import children_of, is_alive

PGBOUNCER = ROOT / "build/pgbouncer/usr/sbin/pgbouncer"
MYSQL = ROOT / "build/mysql/bin/mysqld"  # tools/install-packages frameworks
PREPARED_MAX = max(1_000, int(os.environ.get("QUORATE_BRANCHES", "0")) + 10)
ACCOUNTS = "CREATE TABLE account (id INT PRIMARY KEY, amount INT NOT NULL CHECK (amount >= 0))"


def missing():
    """Returns a description of the missing software, or None if both databases are installed."""
    postgres = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    return None if postgres and shutil.which("mariadbd", path="/usr/sbin:/usr/bin") else "PostgreSQL or MariaDB"


class Database:
    def __init__(self, directory, name, kind):
        self.name, self.kind, self.process = name, kind, None
        self.directory = pathlib.Path(directory) / name
        self.directory.mkdir()
        (self.port,) = free_ports(1)
        self.log = pathlib.Path(directory) / f"{name}.log"

    def table(self, port=None):
        """Returns this database's TOML table for the --databases file."""
        return (f'[{self.name}]\nkind = "{self.kind}"\nhost = "127.0.0.1"\nport = {port or self.port}\nuser = "shop"\n'
                f'database = "shop"\n')

    def send_signal(self, signum):
        """Sends a signal to all processes of the server, and returns their pids. PostgreSQL has one process per connection."""
        if self.process.poll() is not None:
            return []
        first = self.process.pid
        os.kill(first, signal.SIGSTOP)  # A stopped parent cannot start or reap children while they are listed.
        os.waitid(os.P_PID, first, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        processes = [*children_of(first), first]
        for process in processes:
            os.kill(process, signum)
        return processes

    def kill(self):
        processes = self.send_signal(signal.SIGKILL)
        self.process.wait()
        wait_for(f"the processes of {self.name} to end", lambda: not any(map(is_alive, processes)))

    def responds(self):
        return self.query("SELECT 1") == ["1"]

    def amounts(self):
        return [int(amount) for amount in self.query("SELECT amount FROM account ORDER BY id")]


class Postgres(Database):
    def __init__(self, directory, name="orders"):
        super().__init__(directory, name, "postgresql")
        self.bin = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))[-1]
        self.user = "postgres" if os.getuid() == 0 else None  # PostgreSQL refuses to run as root.
        if self.user:
            shutil.chown(self.directory, self.user)
        self.data = self.directory / "data"
        subprocess.run([self.bin / "initdb", "-D", self.data, "-U", "shop", "-A", "trust", "-E", "UTF8", "--no-sync"], check=True,
                       user=self.user, cwd=self.directory, stdout=subprocess.DEVNULL)
        self.start()
        self.query("CREATE DATABASE shop", database="postgres")
        self.query(ACCOUNTS)

    def start(self, *flags):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [self.bin / "postgres", "-D", self.data, "-p", str(self.port), "-k", self.directory, "-c", "listen_addresses=127.0.0.1",
                 "-c", f"max_prepared_transactions={PREPARED_MAX}", *flags], stdout=log, stderr=log, user=self.user, cwd=self.directory)
        wait_for("PostgreSQL", lambda: self.query("SELECT 1", database="postgres") == ["1"])

    def query(self, sql, database="shop"):
        done = subprocess.run([self.bin / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "shop", "-d", database, "-qtA", "-c", sql],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS, cwd="/")
        if done.returncode != 0:
            raise OSError(done.stderr.strip())
        return done.stdout.split()

    def prepared(self):
        return self.query("SELECT gid FROM pg_prepared_xacts")

    def on_another_port(self):
        other = copy.copy(self)
        (other.port,) = free_ports(1)
        return other

    @contextlib.contextmanager
    def standby(self):
        """Runs a streaming replica of this server."""
        standby = self.on_another_port()
        standby.data = self.directory / "standby"
        subprocess.run([self.bin / "pg_basebackup", "-h", "127.0.0.1", "-p", str(self.port), "-U", "shop", "-D", standby.data, "-R", "-c", "fast",
                        "--no-sync"], check=True, user=self.user, cwd=self.directory)
        standby.start()
        try:
            yield standby
        finally:
            standby.kill()
            shutil.rmtree(standby.data)

    @contextlib.contextmanager
    def pooler(self, user):
        """Runs PgBouncer in transaction mode. All clients share one server connection of `user`."""
        pooler, settings = self.on_another_port(), self.directory / "pgbouncer.ini"
        settings.write_text(f"[databases]\nshop = host=127.0.0.1 port={self.port} user={user}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
                            f"listen_port = {pooler.port}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 1\n")
        with open(self.log, "ab") as log:
            pooler.process = subprocess.Popen([PGBOUNCER, *(["-u", self.user] if self.user else []), settings], stdout=log, stderr=log)
        try:
            wait_for("PgBouncer", pooler.responds)
            yield pooler
        finally:
            pooler.kill()


class MariaDb(Database):
    def __init__(self, directory, name="stock"):
        super().__init__(directory, name, "mariadb")
        self.data, self.socket = self.directory / "data", self.directory / "s"
        # At startup, MariaDB deletes all temporary tables in its temporary directory, so each server needs its own directory.
        self.environment = {**os.environ, "PATH": "/usr/sbin:" + os.environ["PATH"], "TMPDIR": str(self.directory)}
        subprocess.run(["mariadb-install-db", "--no-defaults", f"--datadir={self.data}", "--auth-root-authentication-method=normal",
                        "--skip-test-db", "--force", *(["--user=root"] if os.getuid() == 0 else [])], check=True,
                       capture_output=True, env=self.environment)
        self.start()
        self.query("CREATE DATABASE shop; CREATE USER shop@'%'; GRANT ALL ON *.* TO shop@'%'", database="")
        self.query(ACCOUNTS)
        # A newly created MariaDB does not start after kill -9 unless it has been shut down cleanly once.
        self.process.terminate()
        self.process.wait()
        self.start()

    def start(self, *flags):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                ["mariadbd", "--no-defaults", f"--datadir={self.data}", f"--socket={self.socket}", f"--port={self.port}",
                 "--bind-address=127.0.0.1", "--innodb-buffer-pool-size=16M", *flags, *(["--user=root"] if os.getuid() == 0 else [])],
                stdout=log, stderr=log, env=self.environment)
        wait_for("MariaDB", lambda: self.query("SELECT 1", database="") == ["1"])

    def query(self, sql, database="shop"):
        done = subprocess.run(["mariadb", "--no-defaults", f"--socket={self.socket}", "-uroot", "-NBe", sql, *([database] if database else [])],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        if done.returncode != 0:
            raise OSError(done.stderr.strip())
        return done.stdout.split()

    def prepared(self):
        return self.query("XA RECOVER")


class MySql(MariaDb):
    def __init__(self, directory, name="stock"):
        Database.__init__(self, directory, name, "mysql")
        self.data, self.socket = self.directory / "data", self.directory / "s"
        self.command = [MYSQL, "--no-defaults", f"--datadir={self.data}", f"--tmpdir={self.directory}", "--innodb-buffer-pool-size=16M",
                        *(["--user=root"] if os.getuid() == 0 else [])]
        subprocess.run([*self.command, "--initialize-insecure"], check=True, capture_output=True)
        self.start()
        self.query("CREATE DATABASE shop; CREATE USER shop@'%'; GRANT ALL ON *.* TO shop@'%'", database="")
        self.query(ACCOUNTS)

    def start(self, *flags):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.command, f"--socket={self.socket}", f"--port={self.port}", "--bind-address=127.0.0.1",
                                             "--mysqlx=OFF", "--performance-schema=OFF", *flags], stdout=log, stderr=log)
        wait_for("MySQL", lambda: self.query("SELECT 1", database="") == ["1"])


class MySqlWithoutGtids(MySql):
    """Has the defaults of MySQL 8. With GTIDs, the server refuses the mixed transactions that a rollback cannot undo."""

    def start(self, *flags):
        super().start("--gtid-mode=OFF", "--enforce-gtid-consistency=OFF", *flags)
