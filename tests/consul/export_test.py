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
from harness.export import export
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
        middle.call("POST", "query", {"Name": "unknown-to-go", "Template": {"Type": "name_prefix_match", "Regexp": r"^(\C+)$"},
                                      "Service": {"Service": "web"}}).good
        tokens = {secret: without_hashes(middle.get("acl/token/self", token=secret)) for secret in (early, late, logged_in)}
        assert "unknown-to-go" in str(export("consul", new.directory / "back.snap", "--endpoints", new.endpoints)["left_out"])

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
        source.put("config", {"Kind": "service-defaults", "Name": "pg", "Protocol": "http"}).good
        expected = read_all(source, paths)
        file.write_bytes(source.get("snapshot").body)

        damaged = [lambda state: state[:-7], lambda state: state + b"\x02\xdf\xff\xff\xff\xff",
                   lambda state: state + b"\x02" + b"\x91" * 100_000, lambda state: state + b"\x02\x07"]
        restored.members[0].put("kv/own").good
        for change in damaged:
            assert restored.members[0].put("snapshot", with_state(file.read_bytes(), change)).code >= 400
            same(restored.members[0].get("kv/own").code, 200)

        assert "configuration entries (1)" in restore(restored, file, old.token).text
        # A restore gives every key a new index, so that a CAS that was prepared before it fails.
        check_same_answers(restored.members[0], expected, ignored=["ModifyIndex"])

        command = ["import", "consul", "--from-snapshot", file, "--to", imported.members[0].address,
                   "--token-file", token_file(imported, imported.token)]
        done = quorate(*command)
        assert done.returncode == 0 and "configuration entries (1)" in done.stderr, done
        imported.token = old.token
        check_same_answers(imported.members[0], expected)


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
         consul_refuses_quorates_own_snapshot_and_keeps_serving, consul_cannot_start_on_a_switched_directory],
        slow=[three_servers_restore_an_export])
