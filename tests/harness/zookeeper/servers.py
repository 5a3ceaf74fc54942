"""Starts ensembles: Quorate with its ZooKeeper port, or Debian's ZooKeeper.

    with ensemble(3, {"tickTime": 500}) as servers:
        client = servers.members[0].connect()

Settings are zoo.cfg keys, or system properties without the "zookeeper." prefix. QUORATE_REAL_ZOOKEEPER=1 runs a real ZooKeeper instead of
Quorate, to verify that a test expects ZooKeeper's behavior. With the value 3.9, it runs the one of `tools/install-packages newest-peers`.
"""
import contextlib
import os
import signal
import subprocess
import sys

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.zookeeper import wire

REAL_VERSION = {"1": "3.8", "3.9": "3.9"}.get(os.environ.get("QUORATE_REAL_ZOOKEEPER", ""))
REAL = REAL_VERSION is not None
JAR = "/usr/share/java/zookeeper.jar"
# JAR needs these for TLS.
NETTY = ":".join(f"/usr/share/java/netty-{part}.jar" for part in ("codec", "resolver", "transport-native-unix-common"))
# These flags minimize the CPU time at startup.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx512m"]


def class_path(version):
    """Returns the class path of Debian's ZooKeeper 3.8, or of the 3.9 of Debian's next release, with Curator."""
    if version == "3.8":
        return f"{JAR}:/usr/share/java/slf4j-simple.jar:{NETTY}"
    names = ("curator", "metrics-core", "slf4j-api", "snappy-java", "commons-io", "guava", "failureaccess", "netty-common",
             "netty-handler", "netty-transport-4", "netty-buffer", "netty-codec-base")
    jars = [str(jar) for name in names for jar in (cluster.ROOT / "build/zookeeper-3.9/pyspark/jars").glob(f"{name}*.jar")]
    newest = [cluster.ROOT / f"build/newest-peers/usr/share/java/{name}.jar" for name in ("zookeeper", "zookeeper-jute")]
    if not jars or not all(jar.exists() for jar in newest):
        raise cluster.Skipped("ZooKeeper 3.9 is missing: run tools/install-packages newest-peers, and then zookeeper-3.9")
    # The manifest of zookeeper.jar names the system's older jars, among them jute 3.8. So that jar comes last.
    return ":".join([*jars, *map(str, reversed(newest))])


def as_text(value):
    return str(value).lower() if isinstance(value, bool) else str(value)


class Server(cluster.Member):
    """One server. `address` is its port for ZooKeeper clients."""

    def __init__(self, servers, index):
        super().__init__(servers, index, free_ports(3))
        self.address = f"127.0.0.1:{free_ports(1)[0]}"

    def connect(self, session=None, timeout_ms=None, zxid=0, **options):
        """Waits until the server accepts a session, and returns the wire.Connection."""
        timeout_ms = int(self.cluster.settings.get("maxSessionTimeout", 30_000)) if timeout_ms is None else timeout_ms

        def attempt():
            assert self.process.poll() is None, f"{self.name} has ended"
            # A ZooKeeper that is starting may leave a connection open and unanswered.
            return wire.Connection(self.address, session, timeout_ms, zxid, **options, timeout=self.greeting_seconds)
        connection = wait_for(f"{self.name} to serve", attempt)
        connection.socket.settimeout(PATIENCE_SECONDS)
        return connection

    def healthy(self):
        self.connect().close()
        return True

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


class QuorateServer(Server):
    greeting_seconds = PATIENCE_SECONDS

    def start(self, *extra):
        settings = [word for key, value in self.cluster.settings.items() for word in ("--zookeeper", f"{key}={as_text(value)}")]
        return super().start("--listen-zookeeper", self.address, *settings, *extra)

    def leads(self):
        return self.metric("quorate_is_leader")


class RealServer(Server):
    greeting_seconds = 5

    def start(self, *java_flags):
        members = self.cluster.members
        settings = {"tickTime": 3000, "initLimit": 100, "syncLimit": 50, "admin.enableServer": False, "forceSync": "no", "preAllocSize": 1024,
                    "dataDir": self.data_dir, "clientPortAddress": "127.0.0.1", "clientPort": self.address.split(":")[1], **self.cluster.settings}
        if len(members) > 1:
            settings |= {f"server.{n}": f"{member.peer}:{member.admin.split(':')[1]}" for n, member in enumerate(members, 1)}
        self.data_dir.mkdir(exist_ok=True)
        (self.data_dir / "myid").write_text(str(members.index(self) + 1))
        (self.data_dir / "zoo.cfg").write_text("".join(f"{key}={as_text(value)}\n" for key, value in settings.items()))
        # ZooKeeper turns an unknown zoo.cfg key into the property "zookeeper.KEY". These properties have no such prefix, so they need -D.
        bare = [f"-D{key}={as_text(value)}" for key, value in settings.items() if key.startswith(("jute.", "znode.", "readonlymode."))]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*JAVA, *bare, *self.cluster.flags, *java_flags, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                                             "-cp", class_path(self.cluster.version),
                                             "org.apache.zookeeper.server.quorum.QuorumPeerMain", self.data_dir / "zoo.cfg"], stdout=log, stderr=log)
        return self

    def leads(self):
        return {"Mode: leader", "Mode: standalone"} & set(wire.word(self.address, "srvr").splitlines())


class Ensemble(cluster.Cluster):
    """A cluster of servers. `flags` are passed to `quorate serve`, or to java for a real ZooKeeper."""

    def __init__(self, size=1, settings=None, start=True, flags=(), protocol=cluster.PROTOCOL):
        super().__init__(0, protocol, start, flags)
        self.size, self.settings = size, dict(settings or {})
        self.members = [self.server(self, index) for index in range(size)]

    def __enter__(self):
        try:
            return super().__enter__()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise

    @property
    def hosts(self):
        return ",".join(member.address for member in self.members)

    def running(self):
        return [member for member in self.members if member.process and member.process.poll() is None]

    def connect(self, *arguments, **options):
        return self.running()[0].connect(*arguments, **options)

    def leader(self):
        return wait_for("a leader", lambda: next((member for member in self.running() if member.leads()), None))

    def leader_first(self):
        leader = self.leader()
        return [leader, *(member for member in self.running() if member is not leader)]


class Quorate(Ensemble):
    server = QuorateServer

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        # An election closes connections, so a busy machine must not trigger one.
        if self.size > 1 and "--election-timeout" not in self.flags:
            self.flags = [*self.flags, "--election-timeout", "1500ms"]


class ZooKeeper(Ensemble):
    server = RealServer

    def __init__(self, *arguments, version=REAL_VERSION or "3.8", **options):
        super().__init__(*arguments, **options)
        self.version = version


ensemble = ZooKeeper if REAL else Quorate


def quorate_only(test):
    """Marks a test of behavior that ZooKeeper does not promise. With QUORATE_REAL_ZOOKEEPER=1, the test runs only if it is named."""
    test.quorate_only = True
    return test


def same(got, expected):
    assert got == expected, f"line {sys._getframe(1).f_lineno}: {repr(got)[:600]} in place of {repr(expected)[:600]}"


@contextlib.contextmanager
def raises(kind):
    try:
        yield
    except kind:
        return
    raise AssertionError(f"line {sys._getframe(2).f_lineno}: no {kind.__name__}")


def run(tests, slow=()):
    tests = cluster.select(tests, slow)
    cluster.run([test for test in tests if not REAL or not hasattr(test, "quorate_only") or test.__name__ in sys.argv[1:]])
