#!/usr/bin/env python3
"""Tests the way from a real Consul to Quorate and back, and that each reads or refuses the other's snapshots."""
import gzip
import hashlib
import io
import json
import random
import shutil
import tarfile

from harness.cluster import PATIENCE_SECONDS, wait_for
from harness.consul.hosts import Hosts
from harness.consul.jwt import Signer, add_method, login
from harness.consul.servers import Consul, Quorate, needs_consul, run, same
from harness.export import export, try_export
from configured import Configured
from discovery import make_token, quorate, register, token_file
from import_test import fill, import_command, without_hashes

ACL_PATHS = ["acl/auth-method/m", "acl/binding-rules"]


def churn(server, seed):
    """Makes 150 random changes to keys, sessions and the catalog. Returns the paths that read the catalog."""
    rng = random.Random(seed)
    nodes = [f"host{number}" for number in range(4)]
    for node in nodes:
        register(server, node, f"10.0.1.{rng.randrange(250)}", NodeMeta={"seed": str(seed)},
                 TaggedAddresses={"wan": "192.0.2.1"})
    sessions = [server.put("session/create", {"Node": node, "NodeChecks": [], "Name": f"s{seed}", "LockDelay": "1s",
                                              "TTL": rng.choice(["", "1h"])}).good["ID"] for node in nodes]

    for _ in range(150):
        key, node, name = "kv/r/" + "/".join(rng.choices("abç", k=2)).replace("ç", "%C3%A7"), rng.choice(nodes), rng.choice("xyz")
        change = rng.randrange(7)
        if change <= 1:
            server.put(f"{key}?flags={rng.getrandbits(64)}", rng.randbytes(rng.randrange(40))).good
        elif change == 2:
            server.delete(key).good
        elif change == 3:
            server.put(f"{key}?{rng.choice(['acquire', 'release'])}={rng.choice(sessions)}").good
        elif change == 4:
            server.put("catalog/deregister", {"Node": node, "ServiceID": name}).good
        else:
            service = {"Service": name, "Port": rng.randrange(1, 65536), "Tags": rng.sample(["a", "b", "c"], 2),
                       "Address": f"10.0.2.{rng.randrange(250)}", "Meta": {"n": str(rng.random())},
                       "EnableTagOverride": rng.random() < 0.5}
            check = {"Name": name, "ServiceID": name, "Status": rng.choice(["passing", "warning"]), "Notes": "n",
                     "Output": str(rng.random())}
            register(server, node, service=service, Check=check, SkipNodeUpdate=True)
    return [*(f"catalog/node/{node}" for node in nodes), *(f"health/node/{node}" for node in nodes),
            *(f"health/service/{name}" for name in "xyz")]


def read_all(server, paths):
    return {path: server.get(path) for path in paths}


def check_same_answers(server, expected, ignored=()):
    def visible(answer):
        return json.loads(json.dumps(without_hashes(answer)), object_hook=lambda fields: fields | dict.fromkeys(ignored))

    for path, answer in expected.items():
        found = server.get(path)
        same((path, visible(found)), (path, visible(answer)))
        assert found.index >= answer.index, (path, found.index, answer.index)


def restore(servers, file, token):
    """Restores `file` into the datacenter, whose management token is `token` from then on."""
    answer = servers.leader().put("snapshot", file.read_bytes())
    same((answer.code, answer.code != 200 and answer.text), (200, False))
    servers.token = token
    return answer


def round_trip(size, seed):
    with Consul(acl="deny") as old, Quorate(acl="deny") as new, Consul(size, acl="deny") as back:
        source, middle, signer = old.members[0], new.members[0], Signer(old.directory, "k")
        paths = [*fill(source), *churn(source, seed), *ACL_PATHS]
        add_method(source, fields={"MaxTokenTTL": "1h"}, JWTValidationPubKeys=[signer.pem])
        early = make_token(source, "early", 'key_prefix "a/" { policy = "read" }')
        done = quorate(*import_command(old, new, "--once"))
        assert done.returncode == 0, done.stderr
        new.token = old.token

        churn(middle, seed + 1)
        late = make_token(middle, "late", 'key_prefix "a/" { policy = "read" }')
        logged_in = login(middle, signer.sign(service="web")).good["SecretID"]
        middle.call("POST", "query", {"Name": "t-", "Template": {"Type": "name_prefix_match"},
                                      "Service": {"Service": "${name.suffix}"}}).good
        expected = read_all(middle, paths)
        tokens = {secret: without_hashes(middle.get("acl/token/self", token=secret)) for secret in (early, late, logged_in)}
        export("consul", new.directory / "back.snap", "--endpoints", new.endpoints)

        restore(back, new.directory / "back.snap", old.token)
        target = back.leader()
        check_same_answers(target, expected)
        for secret, token in tokens.items():
            same(without_hashes(target.get("acl/token/self", token=secret)), token)
        same([target.get(f"kv/{key}", token=secret).code for secret in (early, late) for key in ("a/", "held")], [200, 403] * 2)
        same(target.get("query/t-pg/execute").good["Service"], "pg")
        login(target, signer.sign(service="web")).good
        same(target.put("acl/bootstrap").code, 403)

        # The lock from before the first switch is still held, and still ends with its check.
        same(target.put(f"kv/held?acquire={target.session(NodeChecks=[], Node='db')}").good, False)
        target.put("catalog/deregister", {"Node": "db", "CheckID": "up"}).good
        same(target.get("kv/held").code, 404)
        target.put("kv/after").good
        assert target.get("kv/after").index > max(answer.index for answer in expected.values())


@needs_consul
def data_and_a_lock_survive_the_way_to_quorate_and_back():
    round_trip(1, seed=0)


@needs_consul
def three_servers_restore_an_export():
    round_trip(3, seed=2)


# Quorate accepts all these templates. The last column says whether every version of Consul does.
TEMPLATES = [
    ("placeholders", r"^(?P<all>\p{Greek}|\pL|\\C)$", "${name.suffix}${ match( 1 ) }", True),
    ("escaped-dollars", "", "$${name.full}$$${name.prefix}", True),
    ("any-byte", r"^(\C+)$", "web", False),
    ("new-script", r"\p{Toto}", "web", False),
    ("accented-group", "(?P<é>a)", "web", False),
    ("repeated-group", "(?P<n>a)(?P<n>b)", "web", False),
    ("large-group-number", "", "${match(18446744073709551615)}", False),
    ("octal-group-number", "", "${match(08)}", False),
    ("dollar-before-accent", "", "$é", False),
    ("dollar-at-the-end", "", "${name.full}$", False),
    ("nul", "", "a\0b", False),
]


@needs_consul
def export_fails_until_what_consul_would_lack_is_dropped():
    with Quorate() as new, Consul() as back:
        middle, file, at = new.members[0], new.directory / "back.snap", ("--endpoints", new.endpoints)
        for name, regexp, tag, _ in TEMPLATES:
            middle.call("POST", "query", {"Name": name, "Template": {"Type": "name_prefix_match", "Regexp": regexp},
                                          "Service": {"Service": "web", "Tags": [tag]}}).good
        middle.put("agent/check/register", {"Name": "heartbeat", "TTL": "1h"}).good
        kept = sorted(name for name, *_, is_accepted in TEMPLATES if is_accepted)
        dropped = ["n1/heartbeat", *(name for name, *_, is_accepted in TEMPLATES if not is_accepted)]

        for flags in (at, (*at, "--accept-data-loss")):
            refused = try_export("consul", file, *flags)
            assert refused.returncode == 1 and "--drop-unsupported" in refused.stderr and not file.exists(), refused
            same([name for name in dropped + kept if name in refused.stderr], dropped)

        left_out = str(export("consul", file, *at, "--drop-unsupported")["left_out"])
        same([name for name in dropped + kept if name in left_out], dropped)
        restore(back, file, None)
        same(sorted(query["Name"] for query in back.members[0].get("query").good), kept)
        for name in kept:
            ours, theirs = (server.get(f"query/{name}-x/explain").good["Query"]["Service"]["Tags"] for server in (middle, back.members[0]))
            same(ours, theirs)


def with_state(snapshot, change):
    """Returns the snapshot with its state changed by `change`, and with the right size and checksums."""
    with tarfile.open(fileobj=io.BytesIO(snapshot)) as archive:
        meta, state = json.load(archive.extractfile("meta.json")), change(archive.extractfile("state.bin").read())
    files = {"meta.json": json.dumps(meta | {"Size": len(state)}).encode(), "state.bin": state}
    files["SHA256SUMS"] = "".join(f"{hashlib.sha256(data).hexdigest()}  {name}\n" for name, data in files.items()).encode()
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, data in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    return gzip.compress(packed.getvalue())


@needs_consul
def consuls_snapshot_is_restored_and_imported():
    with Consul(acl="deny") as old, Quorate(acl="deny") as restored, Quorate(acl="deny") as imported:
        source, file = old.members[0], old.directory / "old.snap"
        paths = [*fill(source), *churn(source, 4)]
        expected = read_all(source, paths)
        file.write_bytes(source.get("snapshot").body)

        damaged = [lambda state: state[:-7], lambda state: state + b"\x02\xdf\xff\xff\xff\xff",
                   lambda state: state + b"\x02" + b"\x91" * 100_000, lambda state: state + b"\x02\x07"]
        restored.members[0].put("kv/own").good
        for change in damaged:
            assert restored.members[0].put("snapshot", with_state(file.read_bytes(), change)).code >= 400
            same(restored.members[0].get("kv/own").code, 200)

        restore(restored, file, old.token)
        # A restore gives every key a new index, so that a CAS that was prepared before it fails.
        check_same_answers(restored.members[0], expected, ignored=["ModifyIndex"])

        command = ["import", "consul", "--from-snapshot", file, "--to", imported.members[0].address,
                   "--token-file", token_file(imported, imported.token)]
        done = quorate(*command)
        assert done.returncode == 0, done
        imported.token = old.token
        check_same_answers(imported.members[0], expected)


def each_way_in(old, new):
    """Tries the live import, the import of a snapshot and its restore. Returns their error messages. None may succeed."""
    file, target = old.directory / "old.snap", new.members[0]
    file.write_bytes(old.members[0].get("snapshot").body)
    token = ["--token-file", token_file(new, new.token)] if new.token else []
    attempts = [quorate(*import_command(old, new, "--once")),
                quorate("import", "consul", "--from-snapshot", file, "--to", target.address, *token),
                quorate("consul", "snapshot", "restore", f"-http-addr={target.address}", f"-token={new.token or ''}", file)]
    assert all(done.returncode != 0 for done in attempts), attempts
    same(target.get("kv/secret").code, 404)
    return [done.stderr for done in attempts]


@needs_consul
def every_way_in_refuses_the_same_losses():
    with Consul() as old, Quorate() as new, Hosts() as hosts:
        source = old.members[0]
        source.put("kv/secret").good
        source.put("config", {"Kind": "service-defaults", "Name": "pg", "Protocol": "http"}).good
        source.call("POST", "connect/intentions", {"SourceName": "web", "DestinationName": "pg", "Action": "deny"}).good
        register(source, "db", service={"Service": "proxy", "Kind": "connect-proxy", "Port": 1, "Proxy": {"DestinationServiceName": "pg"}})
        register(source, "s1", service={"Service": "local"})
        query = source.call("POST", "query", {"Name": "t-", "Template": {"Type": "name_prefix_match"},
                                              "Service": {"Service": "${match(1 + 1)}"}}).good["ID"]
        losses = ["configuration entries: service-defaults/pg.", "intentions: web => pg.",
                  f"prepared queries: a Template that Quorate cannot fill in: {query}.",
                  "services: all of Kind connect-proxy, with their checks: db/proxy."]

        for error in each_way_in(old, new):
            same([line.removeprefix("Cannot carry over from ") for line in error.splitlines() if "carry over" in line], losses)
            assert "--drop-unsupported" in error and "import consul" in error, error

        hosts.found(1)
        for error in each_way_in(old, hosts):
            assert "would delete from its node" in error and "s1/local" in error, error

        accepted = quorate("import", "consul", "--from-snapshot", old.directory / "old.snap", "--to", new.members[0].address,
                           "--replace", "--drop-unsupported")
        same((accepted.returncode, new.members[0].get("kv/secret").code), (0, 200))

        source.put("kv/%FF").good
        assert "not UTF-8" in quorate(*import_command(old, new, "--once", "--replace")).stderr


@needs_consul
def protected_data_reaches_no_datacenter_that_would_reveal_it():
    with Consul(acl="deny") as old, Quorate() as no_acls, Quorate(acl="allow") as allows:
        old.members[0].put("kv/secret").good
        for error in each_way_in(old, no_acls):
            assert "acl.enabled=true" in error, error
        assert "acl.default_policy=deny" in quorate(*import_command(old, allows, "--once")).stderr

        allows.members[0].put("kv/secret").good
        refused = no_acls.members[0].put("snapshot", allows.members[0].get("snapshot").body)
        assert refused.code == 400 and "acl.enabled=true" in refused.text, refused.text
        same(no_acls.members[0].get("kv/secret").code, 404)


@needs_consul
def consul_refuses_quorates_own_snapshot_and_keeps_serving():
    with Consul() as theirs, Quorate() as ours:
        theirs.members[0].put("kv/theirs").good
        ours.members[0].put("kv/ours").good
        same(theirs.members[0].put("snapshot", ours.members[0].get("snapshot").body).code, 500)
        theirs.members[0].put("kv/later").good
        same(theirs.members[0].get("kv/?keys").good, ["later", "theirs"])


@needs_consul
def consul_cannot_start_on_a_switched_directory():
    with Hosts() as hosts:
        agent = Configured(hosts, real=True).start()
        agent.put("kv/kept", "old").good
        snapshot, folder = agent.get("snapshot").body, agent.folder / "data/raft"
        agent.kill()

        agent.real = False
        agent.launch()
        assert agent.process.wait() != 0 and folder.is_dir()
        agent.start("-data-dir", "new")
        wait_for("the lock-out of an empty directory", (agent.folder / "new/raft").is_file)
        same(agent.put("snapshot", snapshot).code, 200)
        agent.kill()

        shutil.copytree(agent.folder / "new", agent.folder / "data", dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("raft", "locked-out", "*.sock"))
        same(agent.start().get("kv/kept?raw").text, "old")
        wait_for("the lock-out", folder.is_file)
        agent.kill()

        agent.real = True
        agent.launch()
        assert agent.process.wait() != 0
        folder.unlink()
        shutil.move(agent.folder / "data/raft.before-quorate", folder)
        same(agent.start().get("kv/kept?raw").text, "old")
        agent.kill()

        agent.real = False
        agent.launch()
        assert agent.process.wait(PATIENCE_SECONDS) != 0 and folder.is_dir()


if __name__ == "__main__":
    run([data_and_a_lock_survive_the_way_to_quorate_and_back, consuls_snapshot_is_restored_and_imported,
         consul_refuses_quorates_own_snapshot_and_keeps_serving, consul_cannot_start_on_a_switched_directory,
         export_fails_until_what_consul_would_lack_is_dropped, every_way_in_refuses_the_same_losses,
         protected_data_reaches_no_datacenter_that_would_reveal_it],
        slow=[three_servers_restore_an_export])
