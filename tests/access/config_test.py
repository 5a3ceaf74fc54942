#!/usr/bin/python3
"""Tests `quorate config` for the three data models, in `default` and in a space on another member, with users and with TLS."""
import base64
import os
import re
import shlex
import subprocess
import urllib.parse

from callers import PASSWORD
from data_models import ConsulKeys, Keys, Znodes, long_sessions
from harness.cluster import PATIENCE_SECONDS, QUORATE, run
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, SecuredMember, Security

ORDINARY_USER = ["--user", f"ann:{PASSWORD}"]
ODD_NAMES = [b"both", b"both/child", b".git/config", b".GIT", b".gitignore", b"100%", b"%value", b"%2E", b"a b\\c", "é".encode(), b"-", b"x" * 600]
NAMES_BY_KIND = {
    "znode": [*ODD_NAMES, b".git"],
    "consul-key": [*ODD_NAMES, b"folder/", b"\xff\xfe", b"line\nfeed"],
    "key": [*ODD_NAMES, b"", b"folder/", b"a//b", b"/", b"..", b"../../escape", b"./x", b"\xff\xfe", b"zero\0", b"line\nfeed"]}


def files_of(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


class Config:
    """Runs the commands for /app of one model, and one folder."""

    def __init__(self, cluster, space, model):
        self.cluster, self.space, self.model = cluster, space, model
        self.folder = cluster.directory / f"{space}-{model.kind}"

    def __call__(self, verb, *flags, status=0):
        prefix, *port = self.model.flags
        done = self.cluster.quorate("config", verb, prefix.rstrip("/"), self.folder, *port, "--space", self.space, *ORDINARY_USER, *flags,
                                    check=False)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    def edit(self, name, script):
        prefix, *port = self.model.flags
        command = [QUORATE, "config", "edit", f"{prefix.rstrip('/')}/{name}", *port, "--space", self.space, *ORDINARY_USER,
                   "--endpoints", self.cluster.first.etcd, "--timeout", "60"]
        variables = os.environ | {"VISUAL": f"sh -c {shlex.quote(script)} editor", "TMPDIR": str(self.cluster.directory)}
        return subprocess.run(command, env=variables, capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def revision(self):
        return int(self.cluster.gateway("root", self.space, "kv/range", {"key": b64("/")})["header"]["revision"])


def each_config(cluster, spaces=SPACES):
    return [Config(cluster, space, kind(cluster, space)) for space in spaces for kind in (Keys, Znodes, ConsulKeys)]


def pull_diff_and_apply_work_in_each_model_and_space():
    with long_sessions() as cluster:
        for config in each_config(cluster):
            model, folder = config.model, config.folder
            for name in ("a", "b", "c", "held"):
                model.put(name, "old\n", with_session=name == "held")
            config("pull")
            assert files_of(folder) == dict.fromkeys("abc", b"old\n")
            assert [path.stat().st_mode & 0o77 for path in (folder, folder / "a")] == [0, 0]
            assert "equal" in config("diff")

            (folder / "a").write_text("new\n")
            (folder / "b").write_text("new\n")
            (folder / "c").unlink()
            text = config("diff", status=1)
            assert "-old\n+new\n" in text and f"its space {config.space} " in text, text
            before = config.revision()
            assert "Add --yes" in config("apply") and config.revision() == before

            # The models' state() also checks that ACLs and flags have stayed.
            config("apply", "--yes", "--expect", re.search(r"Digest: (\w+)", text)[1])
            assert model.state() == {"a": "new\n", "b": "new\n", "c": "old\n", "held": "old\n"} and config.revision() == before + 1
            config("apply", "--yes", "--prune")
            assert sorted(model.state()) == ["a", "b", "held"]
            before = config.revision()
            config("apply", "--yes", "--prune")
            assert config.revision() == before

            (folder / "a").write_text("reviewed\n")
            digest = re.search(r"Digest: (\w+)", config("diff", status=1))[1]
            for value in ("in between", "new\n"):
                model.put("b", value)
            assert "has changed since" in config("apply", "--yes", "--expect", digest, status=1)
            (folder / "held").write_text("mine")
            assert "holds some" in config("apply", "--yes", status=1) and model.state()["a"] == "new\n"
            (folder / "held").unlink()

            (folder / "stale").write_text("x")
            assert "stale" in config("pull") and (folder / "stale").exists()
            config("pull", "--prune")
            assert files_of(folder) == dict.fromkeys("ab", b"new\n")


def edit_saves_with_a_compare_and_swap():
    with long_sessions() as cluster:
        for config in each_config(cluster, ["tenant"]):
            config.model.put("limits.json", "old")
            assert config.edit("limits.json", 'printf er >>"$1"').returncode == 0
            assert config.edit("limits.json", 'printf lost >"$1"; exit 1').returncode == 1
            assert config.model.state() == {"limits.json": "older"}

            # While the editor is open, another one saves the key.
            inner = shlex.join(map(str, config.edit("limits.json", "true").args))
            done = config.edit("limits.json", f"""printf mine >"$1"; VISUAL='printf theirs >' {inner}""")
            assert done.returncode == 1 and config.model.state() == {"limits.json": "theirs"}, done
            with open(re.search(r"Your version is in (\S+)", done.stderr)[1]) as draft:
                assert draft.read() == "mine"


def put_raw(model, name, value):
    if model.kind == "key":
        model.call("kv/put", key=base64.b64encode(b"/app/" + name).decode(), value=base64.b64encode(value).decode())
    elif model.kind == "consul-key" and b"\n" in name:  # Consul refuses that in a URL.
        entry = {"Verb": "set", "Key": f"app/{name.decode()}", "Value": base64.b64encode(value).decode()}
        assert model.call("PUT", "txn", [{"KV": entry}])["Results"]
    elif model.kind == "consul-key":
        assert model.call("PUT", f"kv/app/{urllib.parse.quote(name)}", value)
    else:
        path = f"/app/{name.decode()}"
        model.session.pipeline([zk.create("/app"), zk.create(path.rpartition("/")[0]), zk.create(path)])
        model.session.ok(zk.set_data(path, value))


def any_key_survives_the_round_trip_and_stays_inside_the_folder():
    with long_sessions() as cluster:
        cluster.gateway("root", "default", "kv/put", {"key": b64("/apple"), "value": b64("not mine")})
        for config in each_config(cluster, ["default"]):
            names = NAMES_BY_KIND[config.model.kind]
            for name in names:
                put_raw(config.model, name, b"\0\xff\r\n" + name)
            (config.folder / ".git").mkdir(parents=True)
            (config.folder / ".git/config").write_text("git's own")
            config("pull", "--prune")
            pulled = files_of(config.folder)
            assert sorted(pulled.values()) == sorted([b"git's own", *(b"\0\xff\r\n" + name for name in names)]), pulled

            config.model.delete_all()
            config("apply", "--yes", "--prune")
            assert "equal" in config("diff")
            config.folder = config.folder.with_suffix(".again")
            config("pull")
            assert files_of(config.folder) | {".git/config": b"git's own"} == pulled
        assert cluster.as_root("get", "/apple").split() == ["/apple", "not", "mine"]


def accidents_are_refused_before_anything_is_written():
    with long_sessions() as cluster:
        secret = cluster.directory / "secret"
        secret.write_text("outside")
        for config in each_config(cluster, ["default"]):
            config.model.put("a", "old")
            before = config.revision()
            config("apply", "--yes", "--prune", status=1)
            config("diff", status=2)
            (config.folder / ".git").mkdir(parents=True)
            assert "--allow-empty" in config("apply", "--yes", "--prune", status=1)

            for target in (secret, cluster.directory):
                (config.folder / "a").symlink_to(target)
                assert "link" in config("apply", "--yes", status=1) and "link" in config("pull", status=1)
                (config.folder / "a").unlink()

            for number in range(200):
                (config.folder / f"large-{number}").write_bytes(b"x" * 20_000)
            text = config("apply", "--yes", status=1)
            assert "one transaction" in text and "--in-parts" in text and re.search("max|limit", text), text
            assert config.revision() == before and secret.read_text() == "outside"
            assert "Wrote 200 " in config("apply", "--yes", "--in-parts")
            config("apply", "--yes", "--prune")
            assert "equal" in config("diff")


def the_servers_own_data_is_neither_pulled_nor_pruned():
    with SpacesCluster(1) as cluster:
        folder = cluster.directory / "all"
        for key in ("quorate/dtx/x", "k"):
            cluster.put("default", key, "v")
        cluster.quorate("config", "pull", "", folder)
        assert files_of(folder) == {"k": b"v"}
        assert "--allow-empty" in cluster.quorate("config", "apply", "", folder, "--prune", "--yes", check=False).stderr
        cluster.quorate("config", "apply", "", folder, "--prune", "--yes", "--allow-empty")
        assert cluster.get("default", "quorate/dtx/x") == "v"


def certificates_work_on_every_port():
    with SecuredMember(Security(certificates=True, zookeeper="certificates")) as secured:
        folder = secured.directory / "app"
        folder.mkdir()
        (folder / "k").write_text("v")
        for number, flags in enumerate(([], ["--zookeeper", secured.at["zookeeper", "default"]], ["--consul", secured.at["consul", "default"]])):
            secured.quorate("config", "apply", "/app", str(folder), "--yes", *flags)
            secured.quorate("config", "pull", "/", str(folder.with_name(str(number))), *flags)
            pulled = files_of(folder.with_name(str(number)))
            assert pulled["app/k"] == b"v" and not any(path.startswith("zookeeper") for path in pulled), pulled


if __name__ == "__main__":
    run([pull_diff_and_apply_work_in_each_model_and_space, edit_saves_with_a_compare_and_swap,
         any_key_survives_the_round_trip_and_stays_inside_the_folder, accidents_are_refused_before_anything_is_written,
         the_servers_own_data_is_neither_pulled_nor_pruned, certificates_work_on_every_port])
