#!/usr/bin/env python3
"""Follows the task guides on a cluster that `quorate init` and `quorate join` have made. pages_test.py follows them on an open one.

Usage: secure_guides_test.py [--slow] [case...]

examples.py runs the `console` blocks. The cases add what a page asks for in its text, such as the settings in its `toml` blocks.
"""
import contextlib
import json
import pathlib
import re
import shlex
import signal
import tempfile
import urllib.request

from examples import PATIENT_NODE, blocks, commands, empty_machine, secure_cluster
from harness import databases
from harness.cluster import PATIENCE_SECONDS, ROOT, Skipped, run, wait_for
from harness.secure_cluster import SecureCluster, quorate, tls_context_of, token_in

GUIDES = ROOT / "docs/guide"


def toml_block(page, word):
    """Returns the page's only `toml` block that contains `word`."""
    texts = ["\n".join(lines) + "\n" for _, lines in blocks(page, "toml")]
    (text,) = [text for text in texts if word in text]
    return text


def restart_with_settings(node, settings):
    """Adds or replaces lines of a node's settings file, and restarts the node as operate.md says."""
    names = tuple(line.partition("=")[0] for line in settings.splitlines() if "=" in line)
    kept = [line for line in node.settings.read_text().splitlines(keepends=True) if not line.startswith(names)]
    node.settings.write_text("".join(kept) + settings)
    node.kill(signal.SIGTERM)
    node.start(*PATIENT_NODE).wait_serving()
    node.run("wait", "--timeout", "2m")


def follow(name):
    with secure_cluster() as reader:
        reader.follow(GUIDES / name)


def the_application_bills_each_order_once_although_a_worker_freezes():
    with empty_machine() as reader:
        reader.follow(GUIDES / "application.md")


def backups_are_taken_and_restored():
    follow("backups.md")


def members_are_added_removed_and_replaced():
    follow("operate.md")


def a_survivor_is_recovered_and_the_others_join_it():
    """Follows the steps of operate.md for a lost majority. Its commands are in `sh` blocks, because they name the package's directory."""
    recoveries = [command for _, command, _ in commands(GUIDES / "operate.md", "sh") if command.startswith("quorate recover")]
    with SecureCluster(3, serve_flags=PATIENT_NODE) as cluster:
        shop = cluster.create_profile("shop", "--prefix", "shop/")
        quorate("put", "shop/plan", "gold", profile=shop)
        survivor, *others = reversed(cluster.nodes)
        survivor.run("get", "shop/plan")  # The read waits until this node has the write.
        for node in cluster.nodes:
            node.kill()

        for command in recoveries:
            quorate(*shlex.split(command.replace("/var/lib/quorate", str(survivor.directory)))[1:])
        survivor.start(*PATIENT_NODE).wait_serving()

        for node in others:
            node.data_dir.rename(cluster.directory / f"{node.name}.old")
            node.join(token_in(survivor.run("credentials", "token").stdout))
            cluster.wait_until_voter(node.start(*PATIENT_NODE))
        for node in cluster.nodes:
            assert quorate("get", "shop/plan", "--print-value-only", "--endpoints", node.etcd, profile=shop).stdout == "gold\n"


def deleted_keys_and_znodes_are_brought_back():
    follow("undo.md")


def dns_finds_a_service_that_a_token_has_registered():
    page = GUIDES / "discovery.md"
    settings = toml_block(page, "listen-dns")
    with secure_cluster() as reader:
        for at, node in enumerate(reader.nodes):
            # The nodes share one address here, so each needs ports of its own.
            reader.map_port(8501 + 10 * at, node.consul)
            restart_with_settings(node, reader.localize(settings.replace(":8501", f":{8501 + 10 * at}").replace(":8600", f":{8600 + 10 * at}")))
        reader.follow(page)


@contextlib.contextmanager
def shop_databases():
    """Yields the two databases of transactions.md. Each has ten lamps."""
    if databases.missing():
        raise Skipped(f"{databases.missing()} is not installed")

    with tempfile.TemporaryDirectory(prefix="quorate-test-") as directory, contextlib.ExitStack() as running:
        pathlib.Path(directory).chmod(0o755)  # PostgreSQL may run as another user.
        servers = []
        for kind in (databases.Postgres, databases.MariaDb):
            server = kind(directory)
            running.callback(server.kill)
            server.query("DROP TABLE account; CREATE TABLE account (id VARCHAR(20) PRIMARY KEY, amount INT)")
            server.query("INSERT INTO account VALUES ('lamp', 10)")
            servers.append(server)
        yield servers


def add_databases(page, reader, servers):
    """Writes the page's files with the addresses of `servers`, and gives the nodes the page's setting."""
    ports = iter(server.port for server in servers)
    listing = re.sub(r"(?m)^host = .*$", lambda _: f'host = "127.0.0.1"\nport = {next(ports)}', toml_block(page, "[orders]"))
    (reader.folder / "databases.toml").write_text(listing.replace("/etc/quorate", str(reader.folder)))
    (reader.folder / "steps.toml").write_text(toml_block(page, "[[statement]]"))

    orders, stock = servers
    stock.query("SET PASSWORD FOR shop@'%' = PASSWORD('secret')")
    for server in (orders, stock):
        (reader.folder / f"{server.name}.password").write_text("secret")

    for node in reader.nodes:
        restart_with_settings(node, toml_block(page, "databases = ").replace("/etc/quorate", str(reader.folder)))


def abandon_after_commit(reader, orders):
    """Acts as a program with the page's profile, which prepares a branch, commits the decision, and dies."""
    def call(method, **request):
        url = f"https://{reader.nodes[0].etcd}/v3/dtx/{method}"
        context = tls_context_of(reader.folder / "shop.profile")
        with urllib.request.urlopen(url, json.dumps(request).encode(), PATIENCE_SECONDS, context=context) as response:
            return json.load(response)

    begun = call("begin", databases=["orders"])
    orders.query(f"BEGIN; INSERT INTO account VALUES ('table', 1); PREPARE TRANSACTION '{begun['branches'][0]['postgresql_name']}'")
    assert call("decide", id=begun["id"])["outcome"] == "COMMIT"


def transactions_commit_in_spaces_and_databases_and_are_recovered():
    page = GUIDES / "transactions.md"
    with shop_databases() as (orders, stock), secure_cluster() as reader:
        add_databases(page, reader, (orders, stock))
        reader.follow(page)
        assert (orders.amounts(), stock.amounts()) == ([9], [11])

        abandon_after_commit(reader, orders)
        wait_for("the nodes to commit the abandoned branch", lambda: orders.amounts() == [9, 1])


run([deleted_keys_and_znodes_are_brought_back, dns_finds_a_service_that_a_token_has_registered, backups_are_taken_and_restored,
     the_application_bills_each_order_once_although_a_worker_freezes],
    slow=[members_are_added_removed_and_replaced, a_survivor_is_recovered_and_the_others_join_it,
          transactions_commit_in_spaces_and_databases_and_are_recovered])
