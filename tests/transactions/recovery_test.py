#!/usr/bin/env python3
"""Tests the recovery of branches that dead clients left prepared: by a member, by `dtx recover`, and by `dtx serve` next to etcd.

Usage: recovery_test.py [case...]
Exits with status 77 (skipped) if the databases are not installed.
"""
import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request

from harness import databases
from harness.cluster import PATIENCE_SECONDS, QUORATE, Proxy, copy_data_dir, free_ports, run, wait_for
from harness.etcd.peer import EtcdCluster
from shop import START, Shop, call_gateway

BRANCHES = int(os.environ.get("QUORATE_BRANCHES", "300"))
LIMIT_MS = 1_000
DECIDER_LIMIT_MS = 8_000  # Recovery may roll back a transaction that is still undecided after this time.


def page(address, path):
    with urllib.request.urlopen(f"http://{address}{path}", timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def recovering_member(member):
    return (json.loads(page(member.admin, "/status.json")).get("transactions") or {}).get("by")


def abandon_branch(shop, address, decide=True, token=None, id=""):
    """Simulates a client that prepares a branch, optionally commits the decision, and then dies. Returns the transaction id."""
    begun = call_gateway(address, "dtx/begin", token, databases=["orders"], limit_ms=DECIDER_LIMIT_MS if decide else LIMIT_MS, id=id)
    shop.orders.query(f"BEGIN; UPDATE account SET amount = amount - 1; PREPARE TRANSACTION '{begun['branches'][0]['postgresql_name']}'")
    if decide:
        call_gateway(address, "dtx/decide", token, id=begun["id"])
    return begun["id"]


def a_member_resolves_branches_left_by_dead_clients():
    with Shop(members=3, recovers=True) as shop:
        first = shop.cluster.members[0]
        abandon_branch(shop, first.etcd)
        wait_for("the one that was decided to be committed", lambda: shop.orders.prepared() == [])
        assert shop.orders.amounts() == [START - 1]
        abandon_branch(shop, first.etcd, decide=False)
        wait_for("the one that was not to be rolled back", lambda: shop.orders.prepared() == [])
        assert shop.orders.amounts() == [START - 1]
        # If the member that runs recovery dies, another member takes over.
        by = wait_for("its report", lambda: recovering_member(first))
        next(member for member in shop.cluster.members if member.name == by).kill()
        alive = next(member for member in shop.cluster.members if member.name != by)
        wait_for("a leader", lambda: shop.cluster.etcdctl("put", "alive", "yes", endpoints=alive.etcd, check=False).returncode == 0)
        abandon_branch(shop, alive.etcd)
        wait_for("another member to end it", lambda: shop.orders.prepared() == [])
        wait_for("the other's report", lambda: recovering_member(alive) not in (None, "", by))


def a_space_without_recovery_is_a_finding_until_recovery_runs_for_it():
    with Shop(recovers=False) as shop:
        (member,) = shop.cluster.members
        at = ["--endpoints", member.etcd]

        def in_space(call, **request):
            sent = urllib.request.Request(f"http://{member.etcd}/v3/dtx/{call}", json.dumps(request).encode(), {"quorate-space": "eu"})
            with urllib.request.urlopen(sent, timeout=PATIENCE_SECONDS) as answer:
                return json.load(answer)

        def doctor_warns():
            return "dtx recover --space eu" in subprocess.run([QUORATE, "doctor", "--json", *at], capture_output=True, text=True).stdout
        subprocess.run([QUORATE, "space", "create", "eu", *at], check=True, capture_output=True)
        begun = in_space("begin", databases=["orders"], limit_ms=DECIDER_LIMIT_MS)
        shop.orders.query(f"BEGIN; UPDATE account SET amount = amount - 1; PREPARE TRANSACTION '{begun['branches'][0]['postgresql_name']}'")
        assert in_space("decide", id=begun["id"])["outcome"] == "COMMIT"
        wait_for("the finding", doctor_warns)
        assert member.metric("quorate_transactions_database_problems") == 1
        with subprocess.Popen([QUORATE, "dtx", "recover", "--space", "eu", "--databases", str(shop.databases), *at]) as recovery:
            try:
                wait_for("the branch to be committed", lambda: shop.orders.prepared() == [])
                assert shop.orders.amounts() == [START - 1]
                wait_for("the finding to clear", lambda: not doctor_warns())
            finally:
                recovery.terminate()


def without_recovery_half_a_commit_is_shown_and_dtx_run_is_refused():
    with Shop(had_recovery=False) as shop:
        (member,) = shop.cluster.members
        steps = shop.steps()

        def findings():
            return subprocess.run([QUORATE, "doctor", "--endpoints", member.etcd], capture_output=True, text=True).stdout

        half = shop.prepare(2)  # This is what a caller of version 0.9.0 leaves.
        wait_for("the finding", lambda: "orders: no recovery is running, and none was ever set up" in findings())
        assert member.metric("quorate_transactions_unrecovered_branches") == 2
        (line,) = shop.dtx("ls").stdout.splitlines()
        assert line.startswith(f"{half} commit") and "may still be prepared in orders,stock" in line

        # This recovery knows only one of the databases.
        both = shop.databases.read_text()
        shop.databases.write_text(shop.orders.table())
        shop.recover()
        wait_for("its branch to be committed", lambda: shop.orders.prepared() == [])
        shop.databases.write_text(both)
        wait_for("the other branch to be shown", lambda: "may still be prepared in stock," in shop.dtx("ls").stdout)
        refused = shop.dtx("run", steps, "--databases", shop.databases)
        assert refused.returncode == 2 and "database stock" in refused.stderr and "--recovers-itself" in refused.stderr, refused
        assert shop.get("moved") == "0"

        # Once a recovery has known both, it may be down.
        shop.recoverer.terminate()
        shop.recoverer.wait()
        shop.recover()
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        shop.recoverer.terminate()
        shop.recoverer.wait()
        assert shop.dtx("run", steps, "--databases", shop.databases).returncode == 0
        assert (shop.dtx("ls").stdout, shop.get("moved")) == ("", "1")


def a_caller_that_recovers_itself_is_not_reported():
    with Shop(had_recovery=False) as shop:
        (member,) = shop.cluster.members
        assert shop.transfer("--recovers-itself").returncode == 0
        shop.expect(1)
        other = call_gateway(member.etcd, "dtx/begin", databases=["other"])["id"]
        call_gateway(member.etcd, "dtx/decide", id=other)
        wait_for("the other database to be reported", lambda: member.metric("quorate_transactions_database_problems"))
        assert member.metric("quorate_transactions_unrecovered_branches") == 1
        assert [line.split()[0] for line in shop.dtx("ls").stdout.splitlines()] == [other]

        shop.databases.write_text(shop.orders.table())
        shop.recover()
        wait_for("recovery to miss the other database", lambda: "database=other" in shop.report())
        assert "database=stock" not in shop.report()


def a_member_recovers_every_space_but_not_the_copy_of_one():
    with Shop(recovers=True) as shop:
        (member,) = shop.cluster.members

        def quorate(*words):
            subprocess.run([QUORATE, *map(str, words), "--endpoints", member.etcd], check=True, capture_output=True)
        address, file = f"127.0.0.1:{free_ports(1)[0]}", shop.cluster.directory / "eu.snap"
        quorate("space", "create", "eu", "--listen", address)
        for command in (["user", "add", "root:secret"], ["auth", "enable"]):
            wait_for(command, lambda: shop.cluster.etcdctl(*command, endpoints=address))
        abandon_branch(shop, address, token=call_gateway(address, "auth/authenticate", name="root", password="secret")["token"])
        quorate("space", "save", "eu", file)
        quorate("space", "restore", "copy", file)
        wait_for("the branch to be committed", lambda: shop.orders.prepared() == [])
        assert shop.orders.amounts() == [START - 1]
        wait_for("the copy to be skipped", lambda: "space copy is not recovered" in member.log_text())
        (password := shop.cluster.directory / "password").write_text("secret")
        password.chmod(0o600)
        with subprocess.Popen([QUORATE, "dtx", "recover", "--databases", shop.databases, "--endpoints", address, "--user", "root",
                               "--password-file", password], stderr=subprocess.PIPE, text=True) as own:
            try:
                wait_for("the space's own recovery to take over", lambda: f"by={socket.gethostname()}\n" in shop.cluster.etcdctl(
                    "--user", "root:secret", "get", "quorate/dtx/recovering", endpoints=address).stdout)
            finally:
                own.terminate()


def after_a_restore_branches_of_every_space_are_shown_even_if_their_ledger_is_lost():
    with Shop() as shop:
        (member,) = shop.cluster.members

        def quorate(*words):
            return subprocess.run([QUORATE, *map(str, words), "--endpoints", member.etcd], capture_output=True, text=True).stdout

        def prepare(space):
            address = f"127.0.0.1:{free_ports(1)[0]}"
            quorate("space", "create", space, "--listen", address)
            begun = wait_for("a transaction", lambda: call_gateway(address, "dtx/begin", databases=["orders"], limit_ms=1))
            shop.orders.query(f"BEGIN; PREPARE TRANSACTION '{begun['branches'][0]['postgresql_name']}'")
            return begun["id"]
        call_gateway(member.etcd, "dtx/list")
        kept = prepare("kept")
        member.kill()
        copy_data_dir(member.data_dir, shop.cluster.directory / "copy")
        member.start()
        shop.cluster.wait_healthy()
        lost = prepare("lost")
        member.kill()
        member.data_dir = shop.cluster.directory / "copy"
        report = subprocess.check_output([QUORATE, "recover", "--force", "--data-dir", member.data_dir], text=True)
        member.start("--listen-peer", member.peer, "--databases", shop.databases)
        wait_for("the lost one to be shown", lambda: lost in quorate("dtx", "ls") and lost in quorate("doctor"))
        quorate(*re.search(r"Run: \S+ (.*)", report)[1].replace("commit|", "").split())
        assert " abort " in quorate("dtx", "show", kept, "--space", "kept")
        wait_for("the decided one to be rolled back", lambda: len(shop.orders.prepared()) == 1)
        shop.orders.query(f"ROLLBACK PREPARED '{shop.orders.prepared()[0]}'")


def an_unknown_branch_is_reported_with_its_age_until_an_operator_resolves_it():
    with Shop(recovers=True) as shop:
        (member,) = shop.cluster.members

        def metric(name):
            return next(float(line.split()[-1]) for line in page(member.admin, "/metrics").splitlines() if line.startswith(name))
        wait_for("somebody to look after transactions", lambda: metric("quorate_transactions_recovery") == 1)
        made = int(time.time() * 1000) - 40_000
        wait_for("the log to say so", lambda: "this process is now recovering transactions" in member.log_text())
        abandon_branch(shop, member.etcd, decide=False)
        wait_for("it to be rolled back", lambda: shop.orders.prepared() == [])
        # A restored database can hold a branch that the store does not know. Recovery leaves such a branch to the operator.
        name = call_gateway(member.etcd, "dtx/begin", databases=["orders"], id=f"{made}-lost")["branches"][0]["postgresql_name"]
        shop.cluster.etcdctl("del", f"quorate/dtx/t/{made}-lost/", "--prefix")
        shop.cluster.etcdctl("del", f"quorate/dtx/open/{made}-lost/", "--prefix")
        shop.orders.query(f"BEGIN; UPDATE account SET amount = amount - 1; PREPARE TRANSACTION '{name}'")
        wait_for("a person to be asked for", lambda: metric('quorate_transactions_for_people{database="orders"}') == 1)
        assert metric("quorate_transactions_oldest_in_doubt_seconds") >= 40
        assert len(shop.orders.prepared()) == 1
        doctor = [QUORATE, "doctor", "--endpoints", member.etcd]
        wait_for("the doctor to name it", lambda: f"{made}-lost" in subprocess.run(doctor, capture_output=True, text=True).stdout)
        result = shop.dtx(*shop.dtx("ls").stdout.partition("quorate dtx ")[2].replace("|abort", "").split())
        assert result.returncode == 0 and "did not know it" in result.stdout, (result.stdout, result.stderr)
        wait_for("it to be committed", lambda: shop.orders.prepared() == [])
        assert shop.orders.amounts() == [START - 1]
        wait_for("nothing to be in doubt", lambda: metric("quorate_transactions_oldest_in_doubt_seconds") == 0)


def dtx_resolve_leads_to_a_report_of_a_branch_that_was_finished_manually():
    with Shop() as shop:
        (member,) = shop.cluster.members
        begun = call_gateway(member.etcd, "dtx/begin", databases=["orders", "stock"], limit_ms=1)
        name, id = begun["branches"][0]["postgresql_name"], begun["id"]
        shop.orders.query(f"BEGIN; UPDATE account SET amount = amount - 1; PREPARE TRANSACTION '{name}'")
        xid = "'{xa_global}','{xa_qualifier}',{xa_format}".format(**begun["branches"][1])
        shop.stock.query(f"XA START {xid}; UPDATE account SET amount = amount + 1; XA END {xid}; XA PREPARE {xid}")
        shop.orders.query(f"COMMIT PREPARED '{name}'")
        result = shop.dtx("resolve", id, "abort", "--why", "the customer has gone")
        assert result.returncode == 0, (result.stdout, result.stderr)
        shop.recover()
        wait_for("it to be reported", lambda: "orders held no branch of it" in shop.dtx("show", id).stdout)
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        assert (shop.orders.amounts(), shop.stock.amounts()) == ([START - 1], [START])
        wait_for("the report to have it, of one database", lambda: shop.report().count("missing=1") == 1)


def recovery_on_a_member_works_with_auth_enabled():
    with Shop(recovers=True) as shop:
        (member,) = shop.cluster.members
        for command in (["user", "add", "root:secret"], ["auth", "enable"]):
            shop.cluster.etcdctl(*command)
        token = call_gateway(member.etcd, "auth/authenticate", name="root", password="secret")["token"]
        abandon_branch(shop, member.etcd, token=token)
        wait_for("it to be committed", lambda: shop.orders.prepared() == [])
        assert shop.orders.amounts() == [START - 1]


def dtx_serve_commits_and_recovers_transactions_with_etcd_as_its_store():
    with Shop(kind=EtcdCluster) as shop:
        (port,) = free_ports(1)
        address = f"127.0.0.1:{port}"
        with open(shop.directory / "serve.log", "ab") as log:
            server = subprocess.Popen([QUORATE, "dtx", "serve", "--config", str(shop.databases), "--listen", address, "--endpoints",
                                       shop.cluster.endpoints], stdout=log, stderr=log)
        try:
            wait_for("the port", lambda: "quorate_transactions" in page(address, "/metrics"))
            name = abandon_branch(shop, address)
            assert call_gateway(address, "dtx/get", id=name)["outcome"] == "COMMIT"
            wait_for("it to be committed", lambda: shop.orders.prepared() == [])
            assert shop.orders.amounts() == [START - 1]
            assert shop.cluster.etcdctl("get", f"quorate/dtx/t/{name}", "--prefix", "--keys-only").stdout.strip()
            shop.cluster.members[0].kill()
            shop.cluster.members[0].start()
            wait_for("the store", lambda: "id" in call_gateway(address, "dtx/begin", databases=["orders"]))
        finally:
            server.send_signal(signal.SIGTERM)
            assert server.wait(timeout=PATIENCE_SECONDS) == 0


def a_restored_store_rolls_nothing_back_until_an_operator_confirms():
    with Shop() as shop:
        (member,) = shop.cluster.members
        shop.prepare(2)
        later = shop.prepare(3, decide=False)
        shop.prepare(4, decide=False)
        backup = str(shop.directory / "backup")
        shop.cluster.etcdctl("snapshot", "save", backup)
        assert call_gateway(member.etcd, "dtx/decide", id=later)["outcome"] == "COMMIT"
        member.kill()
        shutil.rmtree(member.data_dir)
        subprocess.run([QUORATE, "snapshot", "restore", backup, "--name", member.name, "--data-dir", member.data_dir, "--protocol",
                        shop.cluster.protocol], check=True, capture_output=True)
        member.start()
        shop.cluster.wait_healthy()
        shop.recover()
        wait_for("two branches to wait in each database", lambda: shop.report().count("for-people=2") == 2)
        wait_for("what the backup has as committed", lambda: shop.orders.amounts() == shop.stock.amounts() == [START, 2])
        assert shop.dtx("resolve", later, "commit", "--why", "its program was told so").returncode == 0
        assert shop.dtx("resolve", "--restored").returncode == 0
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])
        assert shop.orders.amounts() == shop.stock.amounts() == [START, 2, 3]


class ReportDroppingProxy(Proxy):
    lost = False

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if b"database=orders" in data and not self.lost:
                    self.lost = True
                    break
                sink.sendall(data)
        self.end([source, sink])


def recovery_continues_after_a_lost_report_and_deletes_old_outcomes():
    with Shop() as shop, contextlib.closing(ReportDroppingProxy(shop.cluster.members[0].etcd)) as proxy:
        address = shop.cluster.members[0].etcd
        for made in range(1_700_000_000_000, 1_700_000_000_025):  # Creates more than one page of old transactions.
            keys = {f"quorate/dtx/t/{made}-{i}/01{part}": value for i in range(50) for part, value in
                    (("", f"begun={made} limit={made} databases=orders"), ("/outcome", f"commit at={made}"))}
            call_gateway(address, "kv/txn", success=[{"request_put": {"key": base64.b64encode(key.encode()).decode(),
                                                                      "value": base64.b64encode(value.encode()).decode()}}
                                                     for key, value in keys.items()])
        young = shop.prepare(2)
        assert len(shop.dtx("ls", "--all").stdout.splitlines()) == 1_251
        shop.recover(proxy.address)
        wait_for("a report after the lost one", lambda: proxy.lost and "database=orders" in shop.report())
        wait_for("the old ones to go", lambda: [line.split()[0] for line in shop.dtx("ls", "--all").stdout.splitlines()] == [young])
        wait_for("nothing to be in doubt", lambda: shop.in_doubt() == [])


def recovery_rolls_back_a_large_backlog_of_branches():
    """Simulates a long time without recovery. Set QUORATE_BRANCHES=10000 to reproduce the figure in docs/dev/measurements.md."""
    with Shop() as shop:
        (member,) = shop.cluster.members
        shop.orders.query(f"INSERT INTO account SELECT g, 1 FROM generate_series(2, {BRANCHES + 1}) g")
        prepared, store = [], http.client.HTTPConnection(member.etcd)
        for account in range(2, BRANCHES + 2):
            store.request("POST", "/v3/dtx/begin", json.dumps({"databases": ["orders"], "limit_ms": LIMIT_MS}))
            (branch,) = json.load(store.getresponse())["branches"]
            prepared.append(f"BEGIN; UPDATE account SET amount = 0 WHERE id = {account}; PREPARE TRANSACTION '{branch['postgresql_name']}';")
        for at in range(0, BRANCHES, 500):
            shop.orders.query("\n".join(prepared[at:at + 500]))
        assert len(shop.orders.prepared()) == BRANCHES
        began_at = time.monotonic()
        shop.recover()
        wait_for("all to be ended", lambda: shop.orders.prepared() == [])
        print(f"      {BRANCHES} branches in {time.monotonic() - began_at:.1f} s")
        assert sum(shop.orders.amounts()) == START + BRANCHES


if __name__ == "__main__":
    if databases.missing():
        print(f"skipped: {databases.missing()} is not installed")
        sys.exit(77)
    run([a_member_resolves_branches_left_by_dead_clients, a_member_recovers_every_space_but_not_the_copy_of_one,
         after_a_restore_branches_of_every_space_are_shown_even_if_their_ledger_is_lost,
         a_space_without_recovery_is_a_finding_until_recovery_runs_for_it, without_recovery_half_a_commit_is_shown_and_dtx_run_is_refused,
         a_caller_that_recovers_itself_is_not_reported,
         an_unknown_branch_is_reported_with_its_age_until_an_operator_resolves_it,
         dtx_resolve_leads_to_a_report_of_a_branch_that_was_finished_manually, recovery_on_a_member_works_with_auth_enabled,
         dtx_serve_commits_and_recovers_transactions_with_etcd_as_its_store, a_restored_store_rolls_nothing_back_until_an_operator_confirms,
         recovery_continues_after_a_lost_report_and_deletes_old_outcomes, recovery_rolls_back_a_large_backlog_of_branches])
