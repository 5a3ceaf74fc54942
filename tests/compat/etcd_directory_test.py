#!/usr/bin/env python3
"""Kills an etcd under write load, and restores a Quorate node from its data directory.

The node must have every write that etcd has after a restart, including the last writes, which are only in etcd's log. The restore must not
modify etcd's directory.
"""
import base64
import http.client
import json
import random
import shutil
import signal
import subprocess
import threading
import zlib

from harness.cluster import PATIENCE_SECONDS, QUORATE, Cluster, run, wait_for
from harness.etcd.peer import EtcdCluster

WRITES = 400  # The number of writes before etcd is killed.
LEASES = range(1001, 1006)
ROOT = {"name": "root", "password": "secret"}


def b64(text):
    return base64.b64encode(text.encode()).decode()


def put(key, value, **more):
    return {"key": b64(key), "value": b64(value), **more}


def call(connection, path, body, **headers):
    connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
    return json.loads(connection.getresponse().read())


class Load(threading.Thread):
    """A thread that sends random requests of all kinds, one after another, until the member is killed."""

    def __init__(self, member, seed, mark="mark", **headers):
        super().__init__(daemon=True)
        self.connection = http.client.HTTPConnection(member.etcd, timeout=PATIENCE_SECONDS)
        self.headers, self.mark = headers, f"{mark}/{seed}"
        self.random, self.answered, self.revision = random.Random(seed), 0, 0
        self.start()

    def call(self, path, body):
        answer = call(self.connection, path, body, **self.headers)
        self.revision = int(answer.get("header", {}).get("revision", self.revision))
        return answer

    def request(self):
        r = self.random
        key, value = f"key/{r.randrange(200):03}", "v" * r.randrange(300)
        kinds = {
            "kv/put": [lambda: put(key, value), lambda: put(key, value, lease=str(r.choice(LEASES))), lambda: put(key, "", ignore_value=True),
                       lambda: put(key, value, prev_kv=True)],
            "kv/deleterange": [lambda: {"key": b64(key)}, lambda: {"key": b64(key), "range_end": b64(key[:-1] + "~"), "prev_kv": True}],
            "kv/txn": [lambda: {"compare": [{"key": b64(key), "target": "VERSION", "result": "GREATER", "version": str(r.randrange(4))}],
                                "success": [{"requestPut": put(key, value)}, {"requestRange": {"key": b64("key/")}},
                                            {"requestDeleteRange": {"key": b64("key/0"), "range_end": b64("key/01")}}],
                                "failure": [{"requestPut": put(key + "/else", value)}]}],
            "kv/compaction": [lambda: {"revision": str(self.revision - 50)}],
            "lease/grant": [lambda: {"ID": str(r.choice(LEASES)), "TTL": str(r.randrange(5000, 9000))}],
            "lease/revoke": [lambda: {"ID": str(r.choice(LEASES))}],
            "auth/role/add": [lambda: {"name": f"role{r.randrange(9)}"}],
            "auth/role/grant": [lambda: {"name": f"role{r.randrange(9)}", "perm": {"permType": "READWRITE", "key": b64(key)}}],
            "auth/user/add": [lambda: {"name": f"user{r.randrange(9)}", "password": "word"}],
            "auth/user/grant": [lambda: {"user": f"user{r.randrange(9)}", "role": f"role{r.randrange(9)}"}],
        }
        path = r.choices(list(kinds), [60, 12, 20, 1, 6, 3, 1, 1, 0.3, 1])[0]
        return path, r.choice(kinds[path])()

    def run(self):
        try:
            while True:
                self.call(*self.request())
                answer = self.call("kv/put", put(self.mark, str(self.answered)))
                if "error" not in answer:
                    self.answered += 1
        except (OSError, http.client.HTTPException, ValueError):
            pass  # The member was killed.


def content_of(directory):
    """Returns the path, modification time, size and checksum of each file, to detect changes.

    The checksum covers only the first 4 MiB, because log files are large and are empty after their records.
    """
    def bytes_of(path):
        with open(path, "rb") as file:
            return zlib.crc32(file.read(4 << 20))

    return [(str(path), path.stat().st_mtime_ns, path.stat().st_size, path.is_file() and bytes_of(path)) for path in sorted(directory.rglob("*"))]


def restore(ours, folders, *flags):
    """Restores and starts the first node of `ours` from etcd data directories. Returns the restore command's standard error."""
    member = ours.members[0]
    done = subprocess.run([QUORATE, "snapshot", "restore", *map(str, folders), "--bump-revision", "0", "--name", member.name, "--data-dir",
                           str(member.data_dir), "--protocol", ours.protocol, *flags], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, done.stderr
    member.start()
    ours.wait_healthy()
    return done.stderr


def hash_of(cluster, endpoint, *user):
    """Returns the endpoint's HashKV. etcd hashes each uncompacted record with its revisions and lease. Quorate's hash is not comparable."""
    return json.loads(cluster.etcdctl(*user, "endpoint", "hashkv", "-w", "json", endpoints=endpoint).stdout)[0]["HashKV"]


def back_to_etcd(ours, *user):
    """Restores a snapshot of the Quorate cluster into a new etcd, and returns that etcd's HashKV."""
    with EtcdCluster(1, start=False) as etcd:
        member, file = etcd.members[0], str(etcd.directory / "saved.db")
        ours.etcdctl(*user, "snapshot", "save", file)
        ours.etcdctl("snapshot", "restore", file, "--name", member.name, "--data-dir", str(member.data_dir),
                     "--initial-cluster", f"{member.name}=http://{member.peer}", "--initial-advertise-peer-urls", f"http://{member.peer}")
        member.start()
        etcd.wait_healthy()
        return hash_of(etcd, member.etcd, *user)


def described(address, user=None):
    """Returns the leases, users and roles of a server, which HashKV does not cover."""
    connection = http.client.HTTPConnection(address, timeout=PATIENCE_SECONDS)
    headers = {"Authorization": call(connection, "auth/authenticate", user)["token"]} if user else {}

    def request(path, **body):
        answer = call(connection, path, body, **headers)
        if "error" in answer:
            raise ValueError(answer)
        answer.pop("header")
        return answer

    leases = [request("lease/timetolive", ID=lease["ID"], keys=True) for lease in request("lease/leases").get("leases", [])]
    return {"leases": sorted((lease["ID"], lease["grantedTTL"], sorted(lease.get("keys", []))) for lease in leases),
            "users": {name: request("auth/user/get", name=name) for name in request("auth/user/list").get("users", [])},
            "roles": {name: request("auth/role/get", role=name) for name in request("auth/role/list").get("roles", [])}}


def compare(theirs, ours, member, user=None):
    """Asserts that the restarted etcd `member` and the Quorate cluster hold the same state."""
    expected = wait_for("the restarted etcd", lambda: described(member.etcd, user))
    found = described(ours.members[0].etcd, user)
    assert found == expected, f"{expected} became {found}"
    flags = ("--user", f"{user['name']}:{user['password']}") if user else ()
    before, after = hash_of(theirs, member.etcd, *flags), back_to_etcd(ours, *flags)
    for hashed in (before, after):
        hashed["revision"] = hashed.pop("header")["revision"]
    assert after == before and before["revision"] > 100, f"{before} became {after}"


def restore_from_a_killed_etcd_keeps_every_write():
    """Runs once with an etcd database that lacks all writes, and once with one that lacks only the latest writes."""
    for interval in ("1h", "100ms"):
        with EtcdCluster(1, start=False) as theirs, Cluster(1, start=False) as ours:
            member = theirs.members[0].start("--backend-batch-interval", interval, "--backend-batch-limit", "1000000")
            theirs.wait_healthy()
            loads = [Load(member, seed) for seed in range(4)]
            wait_for("some writes", lambda: sum(load.answered for load in loads) > WRITES)
            member.kill()
            before = content_of(member.data_dir)
            output = restore(ours, [member.data_dir])
            assert content_of(member.data_dir) == before, "the etcd's directory changed"
            assert f"{member.data_dir}/member/snap/db ends at entry" in output, output
            member.start()
            compare(theirs, ours, member)
            for load in loads:
                load.join()
                assert int(ours.etcdctl("get", load.mark, "--print-value-only").stdout) >= load.answered - 1, "a write is lost"


def restore_applies_logged_requests_with_the_permissions_of_their_user():
    """The restore applies each logged request with the permissions of its user, so a request that etcd denied stays denied."""
    with EtcdCluster(1, start=False) as theirs, Cluster(1, start=False) as ours:
        member = theirs.members[0].start("--backend-batch-interval", "1h", "--backend-batch-limit", "1000000")
        theirs.wait_healthy()
        ctl = theirs.etcdctl
        ctl("user", "add", "root:secret")
        ctl("user", "grant-role", "root", "root")
        ctl("role", "add", "writer")
        ctl("role", "grant-permission", "writer", "readwrite", "key/", "key0")
        ctl("user", "add", "ann:word")
        ctl("user", "grant-role", "ann", "writer")
        ctl("auth", "enable")
        token = call(http.client.HTTPConnection(member.etcd), "auth/authenticate", {"name": "ann", "password": "word"})["token"]
        load = Load(member, 1, "key/mark", Authorization=token)
        wait_for("some writes", lambda: load.answered > WRITES // 5)
        ctl("--user", "root:secret", "role", "revoke-permission", "writer", "key/", "key0")
        ctl("--user", "ann:word", "put", "key/refused", "x", check=False)
        member.kill()
        restore(ours, [member.data_dir])
        member.start()
        compare(theirs, ours, member, ROOT)


def restore_from_three_etcd_members_uses_the_latest_log():
    """The restore uses the log that would win an election, and reports its choice. It rejects directories of different clusters."""
    with EtcdCluster(3) as theirs, Cluster(1, start=False) as ours, EtcdCluster(1) as others:
        first, second, third = theirs.members
        loads = [Load(member, seed) for seed, member in enumerate((second, third))]
        wait_for("some writes", lambda: sum(load.answered for load in loads) > WRITES // 3)
        first.kill()
        wait_for("more writes", lambda: sum(load.answered for load in loads) > WRITES // 2)
        second.kill()
        third.kill()
        others.members[0].kill()
        folders = [member.data_dir for member in theirs.members]
        mixed = subprocess.run([QUORATE, "snapshot", "restore", str(folders[0]), str(others.members[0].data_dir), "--data-dir",
                                str(ours.directory / "mixed")], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert mixed.returncode != 0 and "different clusters" in mixed.stderr and not list(ours.directory.glob("mixed*")), mixed.stderr
        output = restore(ours, folders)
        chosen = next(member for member in (second, third) if f"{member.data_dir} is used" in output)
        # Restart the chosen member with the one that was killed early, so that only the chosen member can become leader.
        first.start()
        chosen.start()
        compare(theirs, ours, chosen)
        for load in loads:
            load.join()
            assert int(ours.etcdctl("get", load.mark, "--print-value-only").stdout) >= load.answered - 1, "a write is lost"


def directory_of_a_running_etcd_is_refused():
    """A restore refuses the directory of a running etcd. `quorate serve` refuses etcd's directory, and prints a working restore command."""
    with EtcdCluster(1) as theirs, Cluster(1, start=False) as ours:
        member = theirs.members[0]
        refused = subprocess.run([QUORATE, "snapshot", "restore", str(member.data_dir), "--data-dir", str(ours.directory / "new")],
                                 capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert refused.returncode != 0 and "etcd is running on" in refused.stderr and "quorate import etcd" in refused.stderr, refused.stderr
        assert not list(ours.directory.glob("new*"))
        member.kill(signal.SIGTERM)
        before = content_of(member.data_dir)
        refused = subprocess.run([QUORATE, "serve", "--data-dir", str(member.data_dir), "--listen-etcd", ours.members[0].etcd],
                                 capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert refused.returncode != 0 and content_of(member.data_dir) == before, refused.stderr
        command = next(line.strip() for line in refused.stderr.splitlines() if "quorate snapshot restore" in line)
        done = subprocess.run([QUORATE, *command.split()[1:]], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, f"{command}: {done.stderr}"
        port = int(ours.members[0].etcd.split(":")[1])
        for etcd_port, suggested in ((port, port + 10_000), (65_000, 55_000)):
            checked = subprocess.run([QUORATE, "serve", "--check-config", "--data-dir", str(member.data_dir), "--listen-etcd",
                                      f"127.0.0.1:{etcd_port}"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert f"--to 127.0.0.1:{suggested}" in checked.stderr, checked.stderr
        assert (member.data_dir.parent / (member.data_dir.name + ".quorate") / "cluster").exists()


def damaged_or_missing_etcd_log_is_reported():
    """The error message locates the problem, and a failed restore leaves no files behind."""
    with EtcdCluster(1) as theirs, Cluster(1, start=False) as ours:
        member = theirs.members[0]
        for key in range(20):
            theirs.etcdctl("put", f"a{key}", "x" * 100)
        member.kill()
        log = next((member.data_dir / "member/wal").glob("*.wal"))
        whole = log.read_bytes()
        at = whole.index(b"x" * 100)

        def refused(*words):
            done = subprocess.run([QUORATE, "snapshot", "restore", str(member.data_dir), "--data-dir", str(ours.directory / "new")],
                                  capture_output=True, text=True, timeout=PATIENCE_SECONDS)
            assert done.returncode != 0 and all(word in done.stderr for word in words), done.stderr
            assert not list(ours.directory.glob("new*"))

        log.write_bytes(whole[:at] + b"y" + whole[at + 1:])
        refused(str(log), "damaged at offset", "checksum")
        log.write_bytes(whole)
        shutil.move(member.data_dir / "member/wal", ours.directory / "elsewhere")
        refused("--etcd-wal-dir")
        restore(ours, [member.data_dir], "--etcd-wal-dir", str(ours.directory / "elsewhere"))
        assert ours.etcdctl("get", "a19", "--print-value-only").stdout == "x" * 100 + "\n"


if __name__ == "__main__":
    run([restore_from_a_killed_etcd_keeps_every_write, restore_applies_logged_requests_with_the_permissions_of_their_user,
         restore_from_three_etcd_members_uses_the_latest_log,
         directory_of_a_running_etcd_is_refused, damaged_or_missing_etcd_log_is_reported])
