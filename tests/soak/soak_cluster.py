"""Provides the cluster of the soak test: five nodes whose links can be cut and whose disks can be filled, and two SQL databases."""
from harness import databases
from harness.bank import SPACES, Bank
from harness.cluster import Member, free_ports
from harness.failing_calls import Faults
from harness.sites import SitesCluster
from harness.space_client import WITH_WORKERS

# The limits are small, so that the caches and the log reach them early in a run.
LIMITS = ("--memory", "64MiB", "--log-keep", "4MiB", "--auto-compaction-retention", "1m")
SHARED_SPACES = ["default", *SPACES]  # These last for the whole run, and serve all three client protocols.


class SoakCluster(SitesCluster, Bank):
    """Each node is alone in its zone, so that `cut` can isolate any node or link."""

    def __init__(self):
        super().__init__("abcde", round_trip_ms=0, flags=LIMITS)
        self.directory.chmod(0o755)  # PostgreSQL runs as another user.
        self.databases = [databases.Postgres(self.directory), databases.MariaDb(self.directory)]
        for database in self.databases:
            database.query("INSERT INTO account VALUES (1, 0)")
        self.databases_file = self.directory / "databases.toml"
        self.databases_file.write_text("".join(database.table() for database in self.databases))
        self.flags += ("--databases", str(self.databases_file))
        self.space_ports = {(space, protocol): free_ports(1)[0] for space in SPACES for protocol in ("zookeeper", "consul")}

    def __exit__(self, *how):
        for database in self.databases:
            database.kill()
        self.cut()
        super().__exit__(*how)

    def place(self, member, zone, role):
        super().place(member, zone, role)
        member.disk = Faults()
        member.own_variables = member.disk.environment
        member.own_flags = ("--zone", zone, "--listen-zookeeper", member.zookeeper, "--listen-consul", member.consul)

    @staticmethod
    def start(member):
        return member.start(*WITH_WORKERS)

    def add_node(self, former=None, flags=()):
        member = former or Member(self, len(self.members), free_ports(3))
        if not former:
            self.assign_address(member)
            self.place(member, "f", "regular")
        return super().add_node(member, flags)

    def open_spaces(self):
        super().open_spaces()
        for (space, protocol), port in self.space_ports.items():
            self.quorate("space", "update", space, f"--listen-{protocol}", f":{port}")

    def address(self, node, space, protocol):
        """Returns the address at which `node` serves `space` to the clients of "zookeeper" or "consul"."""
        return getattr(node, protocol) if space == "default" else f"{node.host}:{self.space_ports[space, protocol]}"
