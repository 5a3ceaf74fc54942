"""Provides the fixture for tests of SQL transactions: a store, PostgreSQL and MariaDB, and transfers between the two databases."""
import atexit
import functools
import json
import pathlib
import shutil
import subprocess
import tempfile
import urllib.request

from harness import databases
from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster

START = 1_000


def call_gateway(address, call, token=None, **request):
    http_request = urllib.request.Request(f"http://{address}/v3/{call}", json.dumps(request).encode(), {"Authorization": token} if token else {})
    with urllib.request.urlopen(http_request, timeout=PATIENCE_SECONDS) as answer:
        return json.load(answer)


def statement(database, sql, *parameters):
    """Formats a SQL statement as a step for `dtx run`."""
    return f'[[statement]]\ndatabase = "{database}"\nsql = {json.dumps(sql)}\nparameters = {json.dumps(parameters)}\n'


@functools.cache
def servers():
    """Starts both databases once for all cases, because creating them takes longer than most cases."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-test-"))
    directory.chmod(0o755)
    both = databases.Postgres(directory), databases.MariaDb(directory)

    def end():
        for one in both:
            one.kill()
        shutil.rmtree(directory, ignore_errors=True)
    atexit.register(end)
    return both


class Shop:
    """Holds a store, two databases with one account each, and the --databases file that describes them."""

    def __init__(self, members=1, kind=Cluster, recovers=False, had_recovery=True):
        """If `recovers` is set, the members get the --databases file, and so recover the branches that clients leave behind.

        Otherwise, if `had_recovery` is set, the store looks as if its recovery were down.
        """
        self.had_recovery = had_recovery and not recovers
        self.cluster = kind(members)
        self.directory = self.cluster.directory
        self.databases = self.directory / "databases.toml"
        if recovers:
            self.cluster.flags = ["--databases", str(self.databases)]

    def __enter__(self):
        self.orders, self.stock = servers()
        self.databases.write_text(self.orders.table() + "\n" + self.stock.table())
        self.cluster.__enter__()
        for one in (self.orders, self.stock):
            one.query(f"DELETE FROM account; INSERT INTO account VALUES (1, {START})")
        self.put("moved", "0")
        if self.had_recovery:
            self.record_recovery("orders", "stock")
        self.recoverer = None
        return self

    def __exit__(self, *how):
        if self.recoverer:
            self.recoverer.kill()
            self.recoverer.wait()
        self.cluster.__exit__(*how)

    def put(self, key, value):
        self.cluster.etcdctl("put", key, value)

    def record_recovery(self, *names):
        for name in names:
            self.put(f"quorate/dtx/recovered/{name}", "")

    def get(self, key):
        return self.cluster.etcdctl("get", key, "--print-value-only").stdout.strip()

    def dtx(self, *arguments):
        command = [QUORATE, "dtx", *arguments, "--endpoints", self.cluster.endpoints]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def steps(self, amount=1, was=None, more=""):
        """Writes a step file that moves `amount` from orders to stock and adds it to the key `moved`. Returns the file's path."""
        was = self.get("moved") if was is None else was
        with tempfile.NamedTemporaryFile("w", suffix=".toml", dir=self.directory, delete=False) as file:
            file.write(f'''
[[compare]]
key = "moved"
value = "{was}"

[[put]]
key = "moved"
value = "{int(was) + amount}"

[[statement]]
database = "orders"
sql = "UPDATE account SET amount = amount - $1 WHERE id = $2"
parameters = [{amount}, 1]

[[statement]]
database = "stock"
sql = "UPDATE account SET amount = amount + ? WHERE id = ?"
parameters = [{amount}, 1]
{more}''')
        return file.name

    def transfer(self, *arguments, **steps):
        return self.dtx("run", self.steps(**steps), "--databases", str(self.databases), *arguments)

    def start(self, file, *arguments, endpoints=None):
        """Starts `dtx run` in the background, and returns the process."""
        command = [QUORATE, "dtx", "run", file, "--databases", self.databases, "--endpoints", endpoints or self.cluster.endpoints, *arguments]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def prepare(self, account, decide=True):
        """Simulates a client that prepares a new account in both databases, optionally commits the decision, and then dies.

        Returns the transaction id. Call this before recovery starts, because the transaction's time limit is 1 ms.
        """
        address = self.cluster.members[0].etcd
        begun = call_gateway(address, "dtx/begin", databases=["orders", "stock"], limit_ms=1)
        insert = f"INSERT INTO account VALUES ({account}, {account})"
        self.orders.query(f"BEGIN; {insert}; PREPARE TRANSACTION '{begun['branches'][0]['postgresql_name']}'")
        xid = "'{xa_global}','{xa_qualifier}',{xa_format}".format(**begun["branches"][1])
        self.stock.query(f"XA START {xid}; {insert}; XA END {xid}; XA PREPARE {xid}")
        if decide:
            assert call_gateway(address, "dtx/decide", id=begun["id"])["outcome"] == "COMMIT"
        return begun["id"]

    def report(self):
        return self.get("quorate/dtx/recovering")

    def recover(self, endpoints=None):
        with open(self.directory / "recover.log", "ab") as log:
            self.recoverer = subprocess.Popen([QUORATE, "dtx", "recover", "--databases", str(self.databases), "--endpoints",
                                               endpoints or self.cluster.endpoints], stdout=log, stderr=log)

    def in_doubt(self):
        return self.orders.prepared() + self.stock.prepared()

    def expect(self, moved):
        assert (self.orders.amounts(), self.stock.amounts(), self.get("moved")) == ([START - moved], [START + moved], str(moved)), (
            self.orders.amounts(), self.stock.amounts(), self.get("moved"))
