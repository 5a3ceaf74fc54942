"""Provides a cluster for tests of spaces. Node i uses the address 127.0.0.i, so that all nodes can open the same port for a space."""
import base64
import json
import shutil
import subprocess
import urllib.error
import urllib.request

from harness.cluster import HOST, PATIENCE_SECONDS, QUORATE, Cluster, CommandFailed, Member, free_ports, split_address, wait_for


def b64(text):
    return base64.b64encode(text.encode()).decode()


class SpacesCluster(Cluster):
    def __init__(self, size, **options):
        super().__init__(size, **options)
        for member in self.members:
            self.assign_address(member)

    @staticmethod
    def assign_address(member):
        number = member.name[1:]
        member.host = f"[fd00::{number}]" if ":" in HOST else f"127.0.0.{number}"  # network.py adds those IPv6 addresses.
        member.etcd = f"{member.host}:{split_address(member.etcd)[1]}"

    @staticmethod
    def start_with_certificate(member, certificate, key, *flags):
        """Starts a node whose ports for spaces use TLS. Its own etcd port stays plain, so that the other methods keep working."""
        plain = member.etcd
        member.etcd = f"http://{plain},https://{member.host}:{free_ports(1)[0]}"
        member.start("--cert-file", certificate, "--key-file", key, *flags)
        member.etcd = plain

    def wait_healthy(self):
        """Also waits until every node has published its name, because a node gets no replicas before that."""
        super().wait_healthy()
        wait_for("all nodes to be up", lambda: (nodes := self.call("spaces/set-policy").get("nodes"))
                 and all(node["state"] != "unstarted" for node in nodes))

    def running(self):
        return [member for member in self.members if member.process and member.process.poll() is None]

    def node(self, name):
        return next(member for member in self.members if member.name == name)

    def quorate(self, *arguments, at=None, check=True, stdin="", timeout=30):
        endpoints = at.etcd if at else ",".join(member.etcd for member in self.running())
        done = subprocess.run([QUORATE, *map(str, arguments), "--endpoints", endpoints, "--timeout", str(timeout)], input=stdin,
                              text=True, capture_output=True, timeout=5 * PATIENCE_SECONDS)
        if check and done.returncode != 0:
            raise CommandFailed(f"quorate {' '.join(map(str, arguments))}: {done.stderr.strip()}")
        return done

    def call(self, path, body=None, space=None, at=None, headers=None):
        """Calls the JSON gateway, and returns the parsed response. Raises CommandFailed on an HTTP error."""
        headers = {**(headers or {}), **({"quorate-space": space} if space else {})}
        request = urllib.request.Request(f"{self.scheme}://{(at or self.running()[0]).etcd}/v3/{path}", json.dumps(body or {}).encode(), headers)
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS, context=self.tls_context) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            raise CommandFailed(f"{path}: {error.read().decode(errors='replace')}") from None

    @staticmethod
    def metrics(member):
        with urllib.request.urlopen(f"http://{member.admin}/metrics", timeout=PATIENCE_SECONDS) as answer:
            return answer.read().decode()

    def create(self, name, *flags):
        """Creates a space, waits until it serves, and returns its description."""
        self.quorate("space", "create", name, *flags)
        return self.wait_serving(name)

    def describe(self, name):
        return self.call("spaces/describe", {"name": name})["space"]

    def spaces(self):
        return self.call("spaces/list").get("spaces", [])

    def nodes_of(self, name):
        return [replica["node"] for replica in self.describe(name)["copies"]]

    def wait_serving(self, name, on=None):
        def settled():
            space = self.describe(name)
            return space["state"] == "serving" and on in (None, [replica["node"] for replica in space["copies"]]) and space
        return wait_for(f"space {name} to serve" + (f" on {on}" if on else ""), settled)

    def put(self, space, key, value, at=None):
        """Writes a key, and retries until the write is acknowledged."""
        return wait_for(f"a put in {space}", lambda: self.call("kv/put", {"key": b64(key), "value": b64(value)}, space, at))

    def get(self, space, key, at=None):
        found = wait_for(f"a get in {space}", lambda: self.call("kv/range", {"key": b64(key)}, space, at)).get("kvs")
        return base64.b64decode(found[0].get("value", "")).decode() if found else None

    def add_node(self, former=None, flags=()):
        """Adds a node and starts it. If `former` is a dropped node, the new node reuses its name and addresses."""
        member = former or Member(self, len(self.members), free_ports(3))
        self.assign_address(member)
        url = f"{self.scheme}://{member.advertised}"

        def add():
            """An earlier attempt may have taken effect although it timed out."""
            done = self.etcdctl("member", "add", member.name, "--peer-urls", url, check=False)
            if done.returncode != 0 and "Peer URLs already exists" not in done.stderr:
                raise CommandFailed(done.stderr)
            return True
        wait_for("the member to be added", add)
        self.members.append(member)
        self.size += 1
        member.start("--initial-cluster-state", "existing", *flags)
        wait_for("it to be up", lambda: any(node.get("name") == member.name for node in self.call("spaces/list")["nodes"]))
        return member

    def drop_node(self, member):
        """Kills a node that was already removed from the membership, and deletes its data."""
        self.members = [each for each in self.members if each is not member]
        self.size -= 1
        member.kill()
        shutil.rmtree(member.data_dir)
