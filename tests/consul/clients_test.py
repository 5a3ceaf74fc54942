#!/usr/bin/python3
"""Runs unmodified Consul clients from Debian and npm, and Consul's own command line, against Quorate."""
import contextlib
import json
import os
import pathlib
import subprocess

import consul

from harness import cluster, npm
from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.consul.api import Connection, encoded
from harness.consul.servers import CONSUL, datacenter, needs_consul, run, same
from harness.daemons import patroni, running

HERE = pathlib.Path(__file__).resolve().parent

PROMETHEUS = cluster.ROOT / "build/consul/usr/bin/prometheus"


def python_consul_client_works_unmodified():
    with datacenter() as servers:
        client = consul.Consul(*servers.members[0].address.split(":"))
        index, nothing = client.kv.get("a/ç")
        assert nothing is None and client.kv.put("a/ç", b"\0\xff", flags=3, cas=0)
        index, entry = client.kv.get("a/ç", index=index)
        same((entry["Value"], entry["Flags"]), (b"\0\xff", 3))
        same(client.kv.get("a/ç", index=index, wait="10ms"), (index, entry))
        client.agent.service.register("web", port=80, tags=["v1"], check=consul.Check.ttl("1h"))
        same(client.health.service("web", passing=True)[1], [])
        assert client.agent.check.ttl_pass("service:web")
        same([one["Service"]["Port"] for one in client.health.service("web", passing=True, tag="v1")[1]], [80])
        session = client.session.create("mine", checks=["service:web"], behavior="delete", ttl=3600)
        assert client.kv.put("lock", "", acquire=session) and not client.kv.put("lock", "", acquire=client.session.create())
        same(client.session.renew(session)["Name"], "mine")
        assert client.agent.check.ttl_fail("service:web")
        same((client.session.info(session)[1], client.kv.get("lock")[1]), (None, None))
        client.event.fire("deploy", "now")
        same([event["Payload"] for event in wait_for("the event", lambda: client.event.list("deploy")[1])], [encoded("now")])
        same(client.agent.self()["Member"]["Name"], "n1")


def npm_consul_client_works_unmodified():
    if not npm.install():
        raise cluster.Skipped("it cannot be installed")
    with datacenter() as servers:
        subprocess.run(["node", HERE / "client.js", *servers.members[0].address.split(":")], check=True, timeout=PATIENCE_SECONDS,
                       env={**os.environ, "NODE_PATH": str(npm.INSTALLED / "node_modules")})


def prometheus_follows_services():
    def wait_for_targets(**expected):
        def targets():
            with Connection(web) as connection:
                found = connection.call("GET", "/api/v1/targets").good["data"]["droppedTargets"]
            return {labels["__meta_consul_node"]: labels["__meta_consul_health"] for labels in (one["discoveredLabels"] for one in found)}
        wait_for(f"the targets {expected}", lambda: targets() == expected)

    if not PROMETHEUS.exists():
        raise cluster.Skipped("tools/install-packages consul-users")

    with datacenter() as servers:
        member, web = servers.members[0], f"127.0.0.1:{free_ports(1)[0]}"
        (servers.directory / "prometheus.yml").write_text(json.dumps({"scrape_configs": [{
            "job_name": "found", "consul_sd_configs": [{"server": member.address, "tags": ["metrics"], "refresh_interval": "200ms"}],
            "relabel_configs": [{"action": "drop"}]}]}))  # nothing is scraped
        for node, tag in (("a", "metrics"), ("b", "metrics"), ("c", "other")):
            member.register(node, "web", Tags=[tag])
        with running([PROMETHEUS, "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                      f"--web.listen-address={web}"], servers.directory / "prometheus.log", cwd=servers.directory):
            wait_for_targets(a="passing", b="passing")
            member.put("catalog/deregister", {"Node": "a"}).good
            member.register("b", "web", "critical", Tags=["metrics"])
            member.register("d", "db", Tags=["metrics"])
            wait_for_targets(b="critical", d="passing")


def consul_cli(member, line, *expected, status=0, **options):
    done = member.cli(*line.split(), cwd=member.cluster.directory, **options)
    output = done.stdout + done.stderr
    assert done.returncode == status and all(one in output for one in expected), f"consul {line}: {done.returncode} {output}"
    return done.stdout


@needs_consul
def consul_cli_works_unmodified():
    with datacenter(acl="deny") as servers:
        member = servers.members[0]
        consul_cli(member, "kv put -flags 7 app/a first")
        consul_cli(member, "kv put -cas -modify-index 1 app/a late", "CAS failed", status=1)
        exported = consul_cli(member, "kv export app/", '"flags": 7')
        consul_cli(member, "kv delete -recurse app/")
        consul_cli(member, "kv import -", input=exported)
        consul_cli(member, "services register -name web -port 80 -tag v1")
        consul_cli(member, "catalog services -tags", "web", "v1")
        consul_cli(member, "catalog nodes -service web -detailed", "n1", "dc1")
        consul_cli(member, "maint -enable -service web -reason painting")
        consul_cli(member, "watch -type checks -state critical", "painting")
        consul_cli(member, "members", "n1", "alive", "server")
        consul_cli(member, "info", "leader = true")
        consul_cli(member, "operator raft list-peers", "n1", "leader")
        consul_cli(member, "event -name deploy", "Event ID")
        consul_cli(member, "acl policy create -name app -rules -", input='key_prefix "app/" {\n  policy = "read"\n}\n')
        token = json.loads(consul_cli(member, "acl token create -policy-name app -format json"))
        consul_cli(member, f"kv get -token {token['SecretID']} app/a", "first")
        consul_cli(member, f"kv put -token {token['SecretID']} app/a no", "403", "Permission denied", status=1)
        consul_cli(member, f"acl token delete -id {token['AccessorID'][:13]}")
        consul_cli(member, f"kv get -token {token['SecretID']} app/a", "403", status=1)


@needs_consul
def consul_cli_saves_and_restores_snapshots():
    with datacenter() as servers:
        member = servers.members[0]
        member.put("kv/a", "saved")
        consul_cli(member, "snapshot save backup", "Saved and verified")
        member.put("kv/a", "later")
        index = member.get("kv/a").index
        consul_cli(member, "snapshot restore backup")
        restored = member.get("kv/a?raw")
        assert restored.body == b"saved" and (servers.real or restored.index > index), restored


@needs_consul
def consul_cli_locks_semaphores_and_watches_work():
    def begin(name, *words):
        return stack.enter_context(running([CONSUL, *words], folder / f"{name}.log", env=member.environment, cwd=folder))

    with datacenter() as servers, contextlib.ExitStack() as stack:
        member, folder = servers.members[0], servers.directory
        begin("watch", "watch", "-type=keyprefix", "-prefix=job", "cat")
        for places in (1, 2):
            job = f"touch began{places}-$$; until [ -e end{places} ]; do sleep 0.1; done"
            holders = [begin("lock", "lock", f"-n={places}", f"job{places}", job) for _ in range(places + 1)]
            wait_for("the holders", lambda: len(list(folder.glob(f"began{places}-*"))) >= places)
            consul_cli(member, f"lock -n={places} -timeout=100ms job{places} true", "timeout", status=1)
            wait_for("the watch to see it", lambda: f"job{places}/.lock" in (folder / "watch.log").read_text())
            same(len(list(folder.glob(f"began{places}-*"))), places)
            (folder / f"end{places}").touch()
            for holder in holders:
                holder.wait(PATIENCE_SECONDS)  # Ignore the exit status, because the holders race to delete the lock's key.
            same(len(list(folder.glob(f"began{places}-*"))), places + 1)


def patroni_keeps_its_primary_and_then_fails_over():
    def managed(name, member):
        return patroni(servers, name, consul={"host": member.address, "checks": [], "register_service": True})

    def announced():
        return [one["ServiceID"] for one in followers[0].get("catalog/service/shop?tag=primary").good]

    with datacenter(3) as servers, contextlib.ExitStack() as first_stack:
        leader, *followers = servers.leader_first()
        first = first_stack.enter_context(managed("first", followers[0]))
        elected = wait_for("a primary", lambda: leader.get("kv/service/shop/leader").good)
        with managed("second", followers[1]) as second:
            wait_for("the service", lambda: announced() == ["shop/first"])
            leader.kill()
            servers.leader()
            first("CREATE TABLE t AS SELECT 7")
            wait_for("the copy", lambda: second("TABLE t") == "7")
            same(followers[0].retry("GET", "kv/service/shop/leader").good, elected)
            first_stack.close()
            wait_for("the second to take writes", lambda: second("INSERT INTO t VALUES (8)") == "")
            wait_for("the service to follow", lambda: announced() == ["shop/second"])


if __name__ == "__main__":
    run([python_consul_client_works_unmodified, npm_consul_client_works_unmodified, consul_cli_works_unmodified,
         consul_cli_saves_and_restores_snapshots,
         consul_cli_locks_semaphores_and_watches_work],
        slow=[prometheus_follows_services, patroni_keeps_its_primary_and_then_fails_over])
