"""Runs `consul agent`, Quorate's or Consul's own, with a configuration directory that a test rewrites."""
import json
import subprocess

from harness import cluster
from harness.cluster import free_ports, wait_for
from harness.consul.servers import CONSUL, ENVIRONMENT, REAL, Server


class Configured(Server):
    """An agent among `hosts`. It is a client of `server`, or else a datacenter's only server."""

    def __init__(self, hosts, server=None, real=REAL):
        super().__init__(hosts, 0)
        self.name, self.real = "client" if server else "server", real
        self.folder = hosts.directory / str(len(hosts.members))
        self.files, self.log = self.folder / "consul.d", self.folder / "log"
        self.files.mkdir(parents=True)
        self.ports = dict(zip(("http", "dns", "serf_lan", "server"), free_ports(4)), serf_wan=-1)
        self.address, self.dns, self.lan = (f"127.0.0.1:{self.ports[name]}" for name in ("http", "dns", "serf_lan"))
        role = {"retry_join": [server.lan]} if server else {"server": True, "bootstrap": True}
        self.write("0.json", node_name=self.name, data_dir="data", bind_addr="127.0.0.1", ports=self.ports, disable_update_check=True,
                   performance={"raft_multiplier": 1}, **role)
        hosts.members.append(self)

    def write(self, file="settings.json", **settings):
        (self.files / file).write_text(json.dumps(settings, default=str))
        return self

    def launch(self, *flags):
        program = [CONSUL] if self.real else [cluster.QUORATE, "consul"]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*program, "agent", "-config-dir", self.files, *flags], stdout=log, stderr=log, cwd=self.folder,
                                            env=ENVIRONMENT if self.real else None)

    def start(self, *flags):
        self.launch(*flags)
        wait_for(f"the {self.name}", self.healthy)
        return self

    def reload(self, **settings):
        """Replaces the settings, and returns the notices."""
        answer = self.write(**settings).put("agent/reload")
        assert answer.code == 200, answer.text
        return answer.text.splitlines()

    def calls(self, name):
        """Returns the index and the input of each call of the handler `recorder(name)`."""
        file = self.folder / name
        lines = file.read_text().split("\n")[:-1] if file.exists() else []
        return [(int(index), json.loads(text)) for index, text in (line.split(" ", 1) for line in lines)]


def recorder(name):
    return ["sh", "-c", f'(printf "$CONSUL_INDEX "; cat) >> {name}']
