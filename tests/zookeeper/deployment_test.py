#!/usr/bin/python3
"""Tests the ways in which ZooKeeper is deployed: JVM flags in the environment, zkServer.sh, and the variables of its images."""
import contextlib
import os
import pathlib
import re
import subprocess
import tempfile

from harness.cluster import MUTANT_VARIABLES, PATIENCE_SECONDS, QUORATE, ROOT, free_ports, wait_for
from harness.daemons import running
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import run, same
from auth_test import DIGEST, JAAS, digest_md5, ids, log_in
from credentials import PASSWORD, KeyStores

SCRIPTS = ROOT / "packaging/zookeeper"
LOCAL = "clientPortAddress=127.0.0.1\nadmin.enableServer=false\n"
QUORUM_LOGIN = {"ZOO_QUORUM_LEARNER_USER": "zoo", "ZOO_QUORUM_LEARNER_PASSWORD": 'a"\\b'}


class Host:
    """A directory that stands for the root of a machine or container, with the program and zkServer.sh in bin/."""

    def __init__(self, folder):
        self.folder, self.port = folder, free_ports(1)[0]
        self.address = f"127.0.0.1:{self.port}"
        self.write("bin/zkServer.sh", (SCRIPTS / "zkServer.sh").read_text()).chmod(0o755)
        (folder / "bin/quorate").symlink_to(pathlib.Path(QUORATE).resolve())

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)
        return self.folder / name

    def environment(self, variables):
        return {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", **MUTANT_VARIABLES, **{name: str(value) for name, value in variables.items()}}

    def run(self, *command, status=0, **variables):
        done = subprocess.run(command, env=self.environment(variables), cwd=self.folder, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert status in (None, done.returncode), f"{command}: {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr * (status == 2)

    def zoo_cfg(self, text=""):
        return self.write("conf/zoo.cfg", f"dataDir = {self.folder}/data \nclientPort={self.port}\n{LOCAL}{text}")

    def configure(self, status=0, **variables):
        return self.run("quorate", "zookeeper", "configure", "--dir", self.folder, status=status, **variables).strip()

    def settings(self, config, **variables):
        """Returns the ZooKeeper settings that a server would have."""
        text = self.run("quorate", "serve", "--check-config", "--zoo-cfg", config, **variables).split("ZooKeeper's settings")[1]
        return dict(re.findall(r"(?m)^# ([^=]+)=(.*?) +# \S+$", text.replace(str(self.folder), "")))

    def serving(self, config, **variables):
        assignments = [f"{name}={value}" for name, value in self.environment(variables).items()]
        return running(["env", "-i", *assignments, "zkServer.sh", "start-foreground", config], self.folder / "log")

    def wait_for_mode(self, config):
        return wait_for("a mode", lambda: re.search("Mode: (.*)", self.run("zkServer.sh", "status", config, status=None)))[1]

    def connect(self):
        return wait_for("a session", lambda: zk.Connection(self.address))


@contextlib.contextmanager
def new_host():
    with tempfile.TemporaryDirectory(prefix="quorate-deployment-") as name:
        yield Host(pathlib.Path(name))


def includes(settings, expected):
    same({key: settings.get(key) for key in expected}, expected)


def jvm_flags_have_the_precedence_that_they_have_in_zookeeper():
    with new_host() as host:
        config = host.zoo_cfg("maxCnxns=1\njute.maxbuffer=1000\n")
        for variable in ("JVMFLAGS", "SERVER_JVMFLAGS", "KAFKA_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS"):
            includes(host.settings(config, **{variable: "-Xmx1g\n\t-Dzookeeper.4lw.commands.whitelist=ruok,mntr"}),
                     {"4lw.commands.whitelist": "ruok,mntr"})
        flags = "-Dzookeeper.maxCnxns=2 -Djute.maxbuffer=0x9fffff -Dzookeeper.secureClientPort=1 -Dzookeeper.log.dir=$HOME -Dlog4j=x -D '"
        includes(host.settings(config, JVMFLAGS=flags + " -Dzookeeper.skipACL=no", SERVER_JVMFLAGS="-Dzookeeper.skipACL=yes"),
                 {"maxCnxns": "1", "jute.maxbuffer": "0x9fffff", "secureClientPort": None, "log.dir": "$HOME", "log4j": None, "skipACL": "no"})
        includes(host.settings(config, JVMFLAGS=flags, QUORATE_ZOOKEEPER="jute.maxbuffer=5000"), {"jute.maxbuffer": "5000"})
        for flag, message in [(f"-D{JAAS}=missing", "KAFKA_OPTS: " + JAAS), (f'"-D{JAAS}=missing"', "remove the quotes"),
                              ("-Dzookeeper.admin.forceHttps=true", "does not have this protection")]:
            assert message in host.run("quorate", "serve", "--zoo-cfg", config, status=2, KAFKA_OPTS=flag), flag


def zkserver_starts_probes_and_stops_a_server_with_sasl_from_java_env():
    with new_host() as host:
        host.zoo_cfg()
        host.write("conf/jaas.conf", f'Server {{ {DIGEST} user_bob="{PASSWORD}"; }};')
        host.write("conf/java.env", f'[[ -d "$ZOOCFGDIR" ]] && SERVER_JVMFLAGS="-D{JAAS}=$ZOOCFGDIR/jaas.conf"')
        text = {"JVMFLAGS": "-Dx=$(touch evaluated) `touch evaluated`; touch evaluated", "ZOO_LOG_DIR": "my logs $(touch evaluated)"}
        pid_file = host.write("data/zookeeper_server.pid", str(os.getpid()))  # As after a reboot, it names an unrelated process.
        same(host.run("zkServer.sh", "stop"), "Stopping zookeeper ... STOPPED\n")
        assert "is missing" in host.run("zkServer.sh", "start", status=1, ZOO_DATADIR_AUTOCREATE_DISABLE=1)
        try:
            same(host.run("zkServer.sh", "start", **text), "Starting zookeeper ... STARTED\n")
            same(host.run("zkServer.sh", "start", status=1), f"Starting zookeeper ... already running as process {pid_file.read_text()}.\n")
            same(ids(log_in(host, digest_md5("bob"))), {"sasl": "bob"})
            host.connect().ok(zk.create("/kept"))
            same(host.run("sh", "bin/zkServer.sh", "--config", "conf", "restart"), "Stopping zookeeper ... STOPPED\nStarting zookeeper ... STARTED\n")
            host.connect().ok(zk.exists("/kept"))
            same(host.run("zkServer.sh", "status", "zoo.cfg"),
                 f"Client port found: {host.port}. Client address: 127.0.0.1. Client SSL: false.\nMode: standalone\n")
        finally:
            host.run("zkServer.sh", "stop")
        assert host.run("zkServer.sh", "status", status=1).endswith("Error contacting service. It is probably not running.\n")
        assert "no zookeeper to stop" in host.run("zkServer.sh", "stop") and not (host.folder / "evaluated").exists()
        assert list((host.folder / text["ZOO_LOG_DIR"]).glob("*.out"))
        host.zoo_cfg("tickTime=soon\n")
        same(host.run("zkServer.sh", "start", status=1), "Starting zookeeper ... FAILED TO START\n")


def status_reaches_a_server_that_has_only_a_tls_port():
    with new_host() as host:
        stores = KeyStores(host.folder / "tls", "ca")
        config = host.write("conf/zoo.cfg", f"dataDir={host.folder}/data\nadmin.enableServer=false\nsecureClientPort={host.port}\n"
                                            "secureClientPortAddress=127.0.0.1\n")
        host.write("conf/zookeeper-env.sh", f'JVMFLAGS="-Dzookeeper.ssl.keyStore.location={stores.pem("server")} '
                                            f'-Dzookeeper.ssl.trustStore.location={stores.file}"')
        with host.serving(config):
            same(host.wait_for_mode(config), "standalone")
            stranger = KeyStores(host.folder / "other", "ca").pem("client")
            host.run("zkServer.sh", "status", status=1, CLIENT_JVMFLAGS=f"-Dzookeeper.ssl.keyStore.location={stranger}")


def variables_of_the_official_image_form_an_ensemble():
    with new_host() as a, new_host() as b, new_host() as c, contextlib.ExitStack() as stack:
        hosts = (a, b, c)
        servers = "\n".join(f"server.{n}=127.0.0.1:{free_ports(1)[0]}:3888;{host.address}" for n, host in enumerate(hosts, 1))
        configs = [host.configure(ZOO_MY_ID=n, ZOO_SERVERS=servers, ZOO_ADMINSERVER_ENABLED="false", ZOO_CFG_EXTRA="maxCnxns=70 skipACL=yes",
                                  ZOOKEEPER_CLIENT_PORT="tcp://10.0.0.1:2181") for n, host in enumerate(hosts, 1)]
        includes(b.settings(configs[1]), {"dataDir": "/data", "myid": "2", "tickTime": "2000", "syncLimit": "2", "maxCnxns": "70", "skipACL": "yes"})
        for host, config in zip(hosts, configs):
            stack.enter_context(host.serving(config))
        wait_for("a leader", lambda: sorted(map(Host.wait_for_mode, hosts, configs)) == ["follower", "follower", "leader"])


def mounted_files_and_existing_data_override_the_variables():
    with new_host() as host:
        includes(host.settings(host.configure()), {"server.1": "localhost:2888:3888;2181", "clientPort": None})
        includes(host.settings(host.configure(ZOO_MY_ID=2, ZOO_SERVERS="server.1=127.0.0.1:1:2 server.2=127.0.0.2:1:2", ZOO_PORT=2182)),
                 {"myid": "1", "clientPort": "2182"})
        config = host.zoo_cfg()
        text = config.read_text()
        same((host.configure(ZOO_TICK_TIME=1, ALLOW_ANONYMOUS_LOGIN="yes"), config.read_text()), (str(config), text))
        host.write("var/lib/zookeeper/data/version-2/log.1", "")
        same(host.configure(ZOO_MY_ID=1, ZOO_CFG_EXTRA="a=b", ZOOKEEPER_CLIENT_PORT=2181), f"{host.folder}/etc/kafka/zookeeper.properties")
        same(host.configure(ZOO_IMAGE="bitnami"), f"{host.folder}/opt/bitnami/zookeeper/conf/zoo.cfg")


def variables_of_confluents_image_are_translated():
    with new_host() as host:
        stores = KeyStores(host.folder / "tls", "ca")
        config = host.configure(ZOOKEEPER_SERVER_ID=2, ZOOKEEPER_SECURE_CLIENT_PORT=2182,
                                ZOOKEEPER_SERVERS="127.0.0.1:1:2;127.0.0.2:1:2;127.0.0.3:1:2",
                                ZOOKEEPER_SSL_KEYSTORE_LOCATION=stores.pkcs12("b"), ZOOKEEPER_SSL_KEYSTORE_PASSWORD=PASSWORD + "\n",
                                ZOOKEEPER_SSL_CLIENT_AUTH="none", ZOOKEEPER_X509_AUTHENTICATION_PROVIDER_SUPER_USER="CN=a\\,b\\")
        includes(host.settings(config), {"dataDir": "/var/lib/zookeeper/data", "myid": "2", "server.3": "127.0.0.3:1:2", "syncLimit": "5",
                                         "clientPort": None, "secureClientPort": "2182", "ssl.clientAuth": "none"})
        assert "superUser=CN=a\\\\,b\\\\\n" in pathlib.Path(config).read_text()
        same(pathlib.Path(config).stat().st_mode & 0o777, 0o600)


def variables_of_bitnamis_image_turn_on_sasl_and_protect_the_root():
    with new_host() as host:
        config = host.configure(ZOO_SERVER_ID=5, ZOO_SERVERS="127.0.0.4:1:2::4,[::1]:1:2::5 127.0.0.6:1:2:observer::6", ZOO_RECONFIG_ENABLED="yes")
        includes(host.settings(config), {"dataDir": "/bitnami/zookeeper/data", "myid": "5", "server.5": "[::1]:1:2;2181",
                                         "server.6": "127.0.0.6:1:2:observer;2181", "reconfigEnabled": "true"})
    for created_with_auth in (True, False):
        with new_host() as host:
            password = 'a"\\$b'
            variables = {"ZOO_PORT_NUMBER": host.port, "ZOO_CFG_clientPortAddress": "127.0.0.1", "ZOO_ENABLE_ADMIN_SERVER": "no",
                         "ZOO_SERVER_USERS": "ann,bob@shop", "ZOO_SERVER_PASSWORDS_FILE": host.write("secret", f"hers,{password}\n")}
            if not created_with_auth:
                with host.serving(host.configure(**variables)):
                    host.connect()
            with host.serving(host.configure(ZOO_ENABLE_AUTH="yes", **variables)):
                client = log_in(host, digest_md5("bob@shop", password))
                acl = [(zk.ALL, "sasl", "ann"), (zk.ALL, "sasl", "bob@shop")] if created_with_auth else zk.OPEN
                wait_for("the root's ACL", lambda: list(map(tuple, client.ok(zk.get_acl("/"))[0])) == acl)
                client.ok(zk.create("/mine"))
                same(host.connect().call(zk.create("/anonymous")).error, zk.Error.NO_AUTH if created_with_auth else zk.Error.OK)


def variables_of_bitnamis_image_protect_the_peer_links_with_a_password():
    with new_host() as a, new_host() as b, contextlib.ExitStack() as stack:
        peers = [f"127.0.0.1:{port}" for port in free_ports(2)]
        for number, host in enumerate((a, b), 1):
            config = host.configure(ZOO_SERVER_ID=number, ZOO_SERVERS=",".join(f"{peer}:3888" for peer in peers), ZOO_PORT_NUMBER=host.port,
                                    ZOO_ENABLE_ADMIN_SERVER="no", ZOO_CFG_clientPortAddress="127.0.0.1", ZOO_ENABLE_QUORUM_AUTH="yes", **QUORUM_LOGIN,
                                    ZOO_QUORUM_SERVER_USERS="old,zoo", ZOO_QUORUM_SERVER_PASSWORDS='x,a"\\b')
            stack.enter_context(host.serving(config))
        a.connect().ok(zk.create("/anonymous"))
        members = a.run("quorate", "member", "list", "--data-dir", a.folder / "bitnami/zookeeper/data")
        assert all(f"https://{peer}" in members for peer in peers), members


def jaas_file_takes_properties_from_the_jvm_flags():
    with new_host() as host:
        jaas = host.write("conf/jaas.conf", f'Server {{ {DIGEST} user_bob="${{bob.password}}"; }};')
        with host.serving(host.zoo_cfg(), KAFKA_OPTS=f"-D{JAAS}={jaas} -Dbob.password=old", JVMFLAGS=f"-Dbob.password={PASSWORD}"):
            same(ids(log_in(host, digest_md5("bob"))), {"sasl": "bob"})


def bad_variables_are_refused_before_a_file_is_written():
    cases = [("ZOO_TICK_TIME contains a line break", {"ZOO_TICK_TIME": "2000\nskipACL=yes"}),
             ("ZOOKEEPER_SERVERS contains a line break", {"ZOOKEEPER_CLIENT_PORT": 1, "ZOOKEEPER_SERVER_ID": 1, "ZOOKEEPER_SERVERS": "a\rb=c"}),
             ("ends in a backslash", {"ZOO_CFG_EXTRA": "a=b\\ enforce.auth.enabled=true"}),
             ("ZOO_MY_ID is not a number", {"ZOO_MY_ID": "$(id)"}),
             ("needs ZOOKEEPER_SERVER_ID", {"ZOOKEEPER_CLIENT_PORT": 1, "ZOOKEEPER_SERVERS": "a:1:2;b:1:2"}),
             ("as many ZOO_SERVER_PASSWORDS", {"ZOO_ENABLE_AUTH": "yes", "ZOO_SERVER_USERS": "a,b", "ZOO_SERVER_PASSWORDS": "c"}),
             ("ZOO_ENABLE_AUTH_FILE: missing cannot be read", {"ZOO_ENABLE_AUTH_FILE": "missing"}),
             ("ZOO_ENABLE_AUTH must be on", {"ALLOW_ANONYMOUS_LOGIN": "no"}),
             ("needs ZOO_QUORUM_LEARNER_USER", {"ZOO_ENABLE_QUORUM_AUTH": "yes"}),
             ("as many ZOO_QUORUM_SERVER_PASSWORDS", {"ZOO_ENABLE_QUORUM_AUTH": "yes", **QUORUM_LOGIN}),
             ("ZOO_IMAGE must be", {"ZOO_IMAGE": "other"})]
    with new_host() as host:
        for message, variables in cases:
            assert message in host.configure(status=2, **variables), message
        same([path.name for path in host.folder.iterdir()], ["bin"])


if __name__ == "__main__":
    run([jvm_flags_have_the_precedence_that_they_have_in_zookeeper, zkserver_starts_probes_and_stops_a_server_with_sasl_from_java_env,
         status_reaches_a_server_that_has_only_a_tls_port, variables_of_the_official_image_form_an_ensemble,
         mounted_files_and_existing_data_override_the_variables, variables_of_confluents_image_are_translated,
         variables_of_bitnamis_image_turn_on_sasl_and_protect_the_root, bad_variables_are_refused_before_a_file_is_written,
         variables_of_bitnamis_image_protect_the_peer_links_with_a_password, jaas_file_takes_properties_from_the_jvm_flags])
