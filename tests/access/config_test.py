#!/usr/bin/python3
"""Tests `quorate config` for the three data models, in `default` and in a space on another member, with users and with TLS."""
import base64
import contextlib
import os
import re
import shlex
import subprocess
import threading
import urllib.parse

from callers import PASSWORD
from data_models import ConsulKeys, Keys, Znodes, long_sessions
from harness.cluster import PATIENCE_SECONDS, QUORATE, Proxy, free_ports, run, wait_for
from harness.spaces import SpacesCluster, b64
from harness.zookeeper import wire as zk
from secured import SPACES, SecuredMember, Security

ORDINARY_USER = ["--user", f"ann:{PASSWORD}"]
ODD_NAMES = [b"both", b"both/child", b".git/config", b".GIT", b".gitignore", b"100%", b"%value", b"%2E", b"a b\\c", "é".encode(), b"-", b"x" * 600,
             b"backup~", b".#lock"]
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
            before, digest = config.revision(), re.search(r"Digest: (\w+)", text)[1]
            assert "--prune differs" in config("apply", "--yes", "--prune", "--expect", digest, status=1)
            assert "Add --yes" in config("apply") and config.revision() == before

            # The models' state() also checks that ACLs and flags have stayed.
            config("apply", "--yes", "--expect", digest)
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

            # `a` has an edit that was never applied, and `unrelated` never had a key.
            assert re.search(r"unsaved +a\n", config("pull", status=1)) and (folder / "a").read_text() == "reviewed\n"
            (folder / "unrelated").write_text("x")
            assert "stale" in config("pull", "--yes") and (folder / "unrelated").exists()
            assert re.search(r"unsaved +unrelated\n", config("pull", "--prune", status=1))
            config("pull", "--prune", "--yes")
            assert files_of(folder) == dict.fromkeys("ab", b"new\n")

            # What was pulled or applied follows its key without a question.
            (folder / "b").write_text("applied")
            config("apply", "--yes")
            model.delete("a")
            model.put("b", "theirs")
            config("pull", "--prune")
            assert files_of(folder) == {"b": b"theirs"}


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

            config.model.put("limits.json", "{}")
            done = config.edit("limits.json", 'printf , >>"$1"')
            assert "Your version is in" in done.stderr and config.model.state() == {"limits.json": "{}"}, done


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


def git(folder, *words):
    subprocess.run(["git", "-C", folder, *words], check=True, capture_output=True)


def write_files(folder, files):
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)


def keys_of(cluster, prefix):
    return {key.removeprefix(prefix) for key in cluster.quorate("get", prefix, "--prefix", "--keys-only").stdout.split()}


def ignored_files_are_neither_published_nor_pruned():
    wanted = {"workers", "tracked.log", "kept.log", "module/limit"}
    by_git = {".env", "debug.log", "local/notes", "module/secret"}
    by_editors = {"workers~", "#workers#", ".workers.swp", "workers.bak", "workers.orig"}
    with SpacesCluster(1) as cluster:
        repository = cluster.directory / "it's a repository"
        folder = repository / "app"
        write_files(folder, dict.fromkeys(wanted | by_git | by_editors, "v"))
        write_files(repository, {".gitignore": ".env\n*.log\n!kept.log\nlocal/\n", "app/module/.gitignore": "secret\n"})
        for link in (".#workers", "local/python"):
            (folder / link).symlink_to("nowhere")
        for directory in (repository, folder / "module"):
            git(directory, "init")
        git(folder, "add", "--force", "tracked.log")

        cluster.put("default", "/app/debug.log", "the store's")
        assert re.search(r"ignored +\.env\n", cluster.quorate("config", "apply", "/app", folder, "--yes", "--prune", "--list").stdout)
        assert keys_of(cluster, "/app/") == wanted | {"debug.log"} and cluster.get("default", "/app/debug.log") == "the store's"
        assert "unsaved" in cluster.quorate("config", "pull", "/app", folder, check=False).stdout
        cluster.quorate("config", "pull", "/app", folder, "--prune", "--yes")
        assert set(files_of(folder)) >= by_git | by_editors and (folder / "debug.log").read_text() == "the store's"

        # A fresh checkout lacks the ignored files, and must not prune their keys.
        (folder / "debug.log").unlink()
        for name in ("other/local/password", ":odd.log", "obsolete"):
            cluster.put("default", f"/app/{name}", "v")
        cluster.quorate("config", "apply", "/app", folder, "--yes", "--prune")
        assert keys_of(cluster, "/app/") == wanted | {"debug.log", "other/local/password", ":odd.log"}

        # Neither a folder that is ignored as a whole nor a failure of git passes silently.
        (folder / "local/python").unlink()
        (folder / "module/.git/config").write_text("[broken")
        for name in ("local", "module"):
            refused = cluster.quorate("config", "apply", f"/{name}", folder / name, "--yes", check=False)
            assert refused.returncode == 1 and "--include-ignored" in refused.stderr and not keys_of(cluster, f"/{name}/"), refused
        cluster.quorate("config", "apply", "/local", folder / "local", "--yes", "--include-ignored")
        assert keys_of(cluster, "/local/") == {"notes"}


def claim_of_a_periodic_job_is_neither_pulled_nor_pruned():
    with SpacesCluster(1) as cluster:
        folder = cluster.directory / "app"
        job = [QUORATE, "locks", "run", "/app/report", "--once-per", "365d", "--endpoints", cluster.endpoints, "--", "true"]
        wait_for("the job", lambda: subprocess.run(job, check=True, capture_output=True, timeout=PATIENCE_SECONDS))
        cluster.put("default", "/app/size", "1920 1080")
        assert re.search(r"claim +/app/report\n", cluster.quorate("config", "pull", "/app", folder).stdout)
        assert list(files_of(folder)) == ["size"]

        (folder / "size").rename(folder / "other")
        cluster.quorate("config", "apply", "/app", folder, "--yes", "--prune")
        assert keys_of(cluster, "/app/") == {"other", "report", "report.last-run"}


def valid_json_is_broken_only_on_request():
    # Each row has the key's value, the file's, and whether the apply needs the flag.
    rows = [('{"a": 1}', '{"a": 1,}', True), ("[1]\n", "", True), ("{}", "\ufeff{}", True), ("{}", "{} {}", True),
            ("{}", '{"a": [2]}\r\n', False), ("4", "four", False), ("{broken", "{still broken", False)]
    with SpacesCluster(1) as cluster:
        folder = cluster.directory / "app"
        for before, after, needs_flag in rows:
            cluster.put("default", "/app/limits", before)
            write_files(folder, {"limits": after})
            done = cluster.quorate("config", "apply", "/app", folder, "--yes", check=False)
            assert done.returncode == (1 if needs_flag else 0), (before, after, done)
            if needs_flag:
                assert "bad JSON" in done.stdout and cluster.get("default", "/app/limits") == before
                cluster.quorate("config", "apply", "/app", folder, "--yes", "--allow-broken-json")
            assert "equal" in cluster.quorate("config", "diff", "/app", folder).stdout


class RecreatingProxy(Proxy):
    """Calls `recreate` just before it passes on the first request that contains `trigger`."""

    def __init__(self, target, trigger, recreate):
        self.trigger, self.recreate = trigger, recreate
        super().__init__(target)

    def relay(self, near, far):
        threading.Thread(target=self.carry, args=(far, near), daemon=True).start()
        with contextlib.suppress(OSError):
            while data := near.recv(65536):
                if self.trigger and self.trigger in data:
                    self.trigger = None
                    self.recreate()
                far.sendall(data)
        self.end([near, far])


def znode_that_is_recreated_just_before_the_write_stays():
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with SpacesCluster(1, flags=["--listen-zookeeper", address]) as cluster:
        session = wait_for("a session", lambda: zk.Connection(address, timeout_ms=40_000))
        folder, backup = cluster.directory / "app", cluster.directory / "all.snap"
        write_files(folder, {"a": "mine"})
        special_acl = [*zk.OPEN, (zk.READ, "ip", "10.1.2.3")]

        def recreate(data=b"theirs", acl=zk.OPEN):
            session.pipeline([zk.create("/app"), zk.delete("/app/a"), zk.create("/app/a", data, acl)])

        recreate(b"mine", special_acl)
        cluster.quorate("snapshot", "save", backup)
        undo = ["undo", "/app/a", "--from", backup, "--revert-changed"]

        # Each row has the znode's data, the command, and a part of the request that writes. Each version is zero.
        for data, command, trigger in ((b"old", ["config", "apply", "/app", folder], b"mine"), (b"old", undo, b"mine"), (b"mine", undo, b"10.1.2.3")):
            recreate(data)
            with contextlib.closing(RecreatingProxy(address, trigger, recreate)) as proxy:
                done = cluster.quorate(*command, "--yes", "--zookeeper", proxy.address, check=False)
            assert done.returncode == 1 and "has changed since" in done.stdout + done.stderr, done
            assert session.ok(zk.get_data("/app/a"))[0] == b"theirs" and len(session.ok(zk.get_acl("/app/a"))[0]) == 1


def empty_argument_changes_nothing_without_a_flag():
    with SpacesCluster(1) as cluster:
        revision = cluster.put("default", "k", "v")["header"]["revision"]
        cluster.put("default", "new", "v")
        cluster.quorate("role", "add", "app")
        needs_flag = [["role", "grant-permission", "app", "readwrite", "", "--prefix"],
                      ["undo", "", "--prefix", "--to-revision", revision, "--remove-created", "--yes"],
                      ["del", "--prefix", ""], ["kv", "del", "", "--from-key"]]
        never_valid = [["del", "k", "--space", ""], ["member", "remove", ""], ["disconnect", "", "--caller", "app"],
                       ["undo", "n", "--prefix", "--to-revision", revision, "--remove-created", "--yes", "--exclude", ""],
                       ["check", "datascale", "--prefix", ""]]
        for command in needs_flag + never_valid:
            done = cluster.quorate(*command, check=False)
            assert done.returncode != 0 and ("--allow-empty" if command in needs_flag else "empty") in done.stderr, done
        assert "--allow-empty" in cluster.quorate("txn", stdin='\ndel "" --prefix\n', check=False).stderr
        assert keys_of(cluster, "") == {"k", "new"}

        for command in needs_flag:
            cluster.quorate(*command, "--allow-empty")
        assert keys_of(cluster, "") == set()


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
         the_servers_own_data_is_neither_pulled_nor_pruned, certificates_work_on_every_port,
         ignored_files_are_neither_published_nor_pruned, claim_of_a_periodic_job_is_neither_pulled_nor_pruned, valid_json_is_broken_only_on_request,
         znode_that_is_recreated_just_before_the_write_stays, empty_argument_changes_nothing_without_a_flag])
