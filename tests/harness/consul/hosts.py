"""Starts `quorate consul agent` as servers and clients. Each host has its own loopback address, and all use the same ports."""
import json
import signal
import subprocess

from harness import cluster
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.servers import CONSUL, ENVIRONMENT, REAL, Server


class Host(Server):
    """One agent. `settings` uses the keys of Consul's configuration files, and may be changed before each start."""

    def __init__(self, hosts, name, settings):
        super().__init__(hosts, 0)
        self.name, self.data_dir, self.log = name, hosts.directory / name, hosts.directory / f"{name}.log"
        self.settings = settings
        self.move()

    def move(self):
        """Gives the host an address that no host has had."""
        self.cluster.addresses += 1
        self.ip = f"127.0.8.{self.cluster.addresses}"
        self.address, self.dns, self.lan = (f"{self.ip}:{self.cluster.ports[name]}" for name in ("http", "dns", "serf_lan"))
        return self

    def start(self, *flags):
        settings = {"node_name": self.name, "data_dir": str(self.data_dir), "bind_addr": self.ip, "client_addr": self.ip,
                    "ports": self.cluster.ports, **self.cluster.settings, **self.settings}
        real = self.cluster.real
        if real:
            settings |= {"disable_update_check": True, "ports": {**settings["ports"], "serf_wan": -1}, "retry_interval": "1s",
                         "primary_datacenter": settings.get("datacenter", "dc1")}
            settings.setdefault("performance", {"raft_multiplier": 2, "rpc_hold_timeout": "1s"})
        program = [CONSUL] if real else [self.binary, "consul"]
        file = self.cluster.directory / f"{self.name}.json"
        file.write_text(json.dumps(settings))
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*program, "agent", "-config-file", file, *flags], stdout=log, stderr=log,
                                            env=ENVIRONMENT if real else None)
        return self

    def join(self, *others):
        self.settings["retry_join"] = [other.ip for other in others]
        return self

    def stop(self):
        self.kill(signal.SIGTERM)
        assert self.process.returncode == 0, self.process.returncode

    def exit_status(self):
        return self.process.wait(PATIENCE_SECONDS)

    def wait_for_log(self, text):
        wait_for(f"{self.name} to log {text!r}", lambda: text in self.log_text())

    def wait_for_servers(self, *servers):
        """Waits until the cluster consists of exactly these servers, and all of them are running."""
        def complete():
            found = self.get("operator/autopilot/health").json["Servers"]
            return sorted((one["Name"], one["Address"].partition(":")[0], one["Healthy"]) for one in found) == \
                sorted((server.name, server.ip, True) for server in servers)
        wait_for(f"the servers {[server.name for server in servers]}", complete)


class Hosts(cluster.Cluster):
    """Makes hosts that share `settings`, and kills them at the end of a `with` block."""

    real = REAL  # Whether the hosts run Consul's own program.

    def __init__(self, **settings):
        super().__init__(0, start=False)
        self.settings, self.token, self.acl, self.addresses = settings, None, None, 0
        self.ports = dict(zip(("http", "dns", "serf_lan", "server"), free_ports(4)))

    def client(self, name, **settings):
        self.members.append(Host(self, name, settings))
        return self.members[-1]

    def server(self, name, **settings):
        return self.client(name, server=True, **settings)

    def found(self, size, **settings):
        """Starts `size` servers that know only the first one, and returns them when they have formed a cluster."""
        servers = [self.server(f"s{i + 1}", bootstrap_expect=size, **settings) for i in range(size)]
        for server in servers:
            server.join(servers[0]).start()
        self.wait_healthy()
        return servers
