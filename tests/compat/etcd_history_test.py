#!/usr/bin/env python3
"""Gives a real etcd a random past, kills it, converts a copy of its directory, and compares the result with the restarted etcd.

Usage: etcd_history_test.py [--slow | case...]. QUORATE_SEEDS=FIRST..LAST selects the seeds of the slow cases.
"""
import contextlib
import http.client
import json
import os
import random
import shutil
import signal
import subprocess

from etcd_directory_test import ROOT as ROOT_USER, described
from etcd_switch_test import SLOW_DATABASE, Hosts, b64
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, copy_data_dir, run, wait_for
from harness.formats.etcd_state import case

ETCD_34, ETCD_35 = (ROOT / f"build/{folder}/usr/bin/etcd" for folder in ("peers", "newest-peers"))
FLAGS = ("--max-txn-ops", "5000", "--max-request-bytes", "10000000", "--strict-reconfig-check=false",
         "--heartbeat-interval", "10", "--election-timeout", "100")
ALL = {"key": "AA==", "range_end": "AA=="}


class Past:
    """Drives one etcd. A request may be refused, because etcd logs such requests too."""

    def __init__(self, hosts, seed, etcd):
        self.hosts, self.host, self.etcd = hosts, hosts.members[0], etcd
        self.random, self.has_users, self.tokens, self.compacted = random.Random(seed), False, {}, 1
        self.has_alarm = False

    def start(self, *flags):
        self.host.start(*flags, program=(self.etcd,))
        self.wait()

    def wait(self):
        def serves():
            self.tokens = {}
            return self.revision()
        wait_for("the member to serve", serves)

    def token(self, user="root"):
        if self.has_users and user not in self.tokens:
            self.tokens[user] = self.host.call("auth/authenticate", name=user, password="secret")["token"]
        return self.tokens.get(user)

    def call(self, path, as_user="root", **body):
        return self.host.call(path, timeout=PATIENCE_SECONDS, token=self.token(as_user), **body)

    def revision(self):
        return int(self.call("kv/range", key="AA==")["header"]["revision"])

    def key(self):
        return b64(f"k/{self.random.randrange(40):02}")

    def user(self):
        """During an alarm, the versions of etcd differ in what they let other users do."""
        return "root" if self.has_alarm else self.random.choice(["root", "root", "ann"])

    def put(self):
        value = {"value": b64("v" * self.random.choice([0, 5, 128, 129, 5000]))}
        more = self.random.choice([value, value, {**value, "lease": self.lease_id()}, {"ignore_value": True}, {**value, "ignore_lease": True}])
        self.call("kv/put", self.user(), key=self.key(), prev_kv=self.random.random() < 0.3, **more)

    def delete(self):
        self.call("kv/deleterange", self.user(), key=self.key(), range_end=self.random.choice(["", self.key()]), prev_kv=True)

    def transaction(self):
        count, size = self.random.choice([(1, 1), (3, 10), (3, 10), (600, 10), (1, 2_500_000)])
        txn = {"compare": [{"key": self.key(), "target": "VERSION", "result": "LESS", "version": 3}],
               "success": [{"requestPut": {"key": b64(f"t/{number}"), "value": b64("t" * size)}} for number in range(count)],
               "failure": [{"requestDeleteRange": {"key": b64("t/"), "range_end": b64("t/5"), "prev_kv": True}}]}
        for _ in range(self.random.choice([0, 1, 70]) if count * size < 100 else 0):
            txn = {"success": [{"requestTxn": txn}]}
        self.call("kv/txn", **txn)

    def lease_id(self):
        return self.random.choice([1, 2, 2**62])

    def lease(self):
        if self.random.random() < 0.7:
            self.call("lease/grant", ID=self.lease_id(), TTL=self.random.choice([5000, 9_000_000_000]))
        else:
            self.call("lease/revoke", self.user(), ID=self.lease_id())

    def change_users(self):
        role = f"r{self.random.randrange(2)}"
        path, body = self.random.choice([
            ("role/add", {"name": role}), ("role/add", {"name": role}), ("role/delete", {"role": role}),
            ("role/grant", {"name": role, "perm": {"permType": self.random.choice(["WRITE", "READWRITE"]), "key": self.key(), "range_end": "AA=="}}),
            ("user/add", {"name": "ann", "password": "secret"}), ("user/grant", {"user": "ann", "role": role}),
            ("user/revoke", {"name": "ann", "role": role}), ("user/add", {"name": "bot", "options": {"no_password": True}}),
            ("user/delete", {"name": "bot"}), ("user/changepw", {"name": "ann", "password": "secret"})])
        self.tokens.pop("ann", None)
        self.call(f"auth/{path}", **body)

    def toggle_users(self):
        with contextlib.suppress(ValueError):
            self.call("auth/user/add", **ROOT_USER)
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/disable" if self.has_users else "auth/enable")
        self.has_users, self.tokens = not self.has_users, {}

    def alarm(self):
        self.call("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        self.has_alarm = True
        for step in (self.put, self.delete, self.lease):
            with contextlib.suppress(ValueError):
                step()
        self.has_alarm = False
        self.call("maintenance/alarm", action="DEACTIVATE", memberID=1, alarm="NOSPACE")

    def compact(self):
        revision = self.random.randint(self.compacted, self.revision())
        self.call("kv/compaction", revision=revision, physical=True)
        self.compacted = revision

    def defragment(self):
        self.call("maintenance/defragment")

    def change_members(self):
        learners = [member["ID"] for member in self.call("cluster/member/list")["members"] if member.get("isLearner")]
        if learners:
            self.call("cluster/member/remove", ID=learners[0])
        else:
            self.call("cluster/member/add", peerURLs=[f"http://127.0.0.2:{self.host.peer.split(':')[1]}"], isLearner=True)

    def crash(self):
        self.host.stop()
        self.start(*self.random.choice([(), SLOW_DATABASE, ("--snapshot-count", "10")]))

    def upgrade(self):
        self.host.stop(signal.SIGTERM)
        self.etcd = ETCD_35
        self.start()

    def save(self):
        backup = self.hosts.directory / "backup.db"
        self.hosts.etcdctl(*(["--user", "root:secret"] if self.has_users else []), "snapshot", "save", str(backup))
        return backup

    def restore(self, bump=None):
        backup = self.save()
        bump = self.etcd == ETCD_35 and self.random.random() < 0.5 if bump is None else bump
        self.host.stop()
        shutil.rmtree(self.host.data_dir)
        self.host.restore(backup, *(["--bump-revision", "1000000000", "--mark-compacted"] if bump else []),
                          tool=self.etcd.with_name("etcdutl" if self.etcd == ETCD_35 else "etcdctl"))
        self.start()
        if bump:
            self.compacted = self.revision()

    def live(self, steps, with_restarts):
        weights = {self.put: 40, self.delete: 6, self.transaction: 6, self.lease: 10, self.change_users: 16, self.toggle_users: 2, self.alarm: 2}
        if with_restarts:
            weights |= {self.compact: 3, self.defragment: 1, self.change_members: 2, self.crash: 1, self.upgrade: 0.4, self.restore: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            with contextlib.suppress(ValueError):
                step()

    def events(self, revision):
        """Returns all events after the last compaction."""
        events = []
        with contextlib.closing(http.client.HTTPConnection(self.host.etcd, timeout=PATIENCE_SECONDS)) as connection:
            request = {"create_request": {**ALL, "start_revision": self.compacted + 1}}
            connection.request("POST", "/v3/watch", json.dumps(request), {"Authorization": self.token()} if self.has_users else {})
            response = connection.getresponse()
            while revision > (int(events[-1]["kv"]["mod_revision"]) if events else self.compacted):
                events += json.loads(response.readline())["result"].get("events", [])
        return events

    def visible(self):
        def keys_at(revision):
            try:
                return self.call("kv/range", **ALL, revision=revision).get("kvs")
            except ValueError as error:
                return json.loads(str(error))["message"]

        self.wait()
        revision = self.revision()
        return {"revision": revision, "keys": [keys_at(at) for at in (0, self.compacted - 1, self.compacted)], "events": self.events(revision),
                "members": [(number, urls, is_learner) for number, _, urls, _, is_learner in self.host.members(token=self.token())],
                **described(self.host.etcd, ROOT_USER if self.has_users else None)}

    def kill_and_compare(self):
        """Converts the directory both in place and with `snapshot restore`."""
        host, copy = self.host, self.hosts.directory / "copy"
        host.stop()
        copy_data_dir(host.data_dir, copy)
        self.start()
        expected = self.visible()
        for in_place in (False, True):
            host.stop()
            shutil.rmtree(host.data_dir)
            if in_place:
                copy.rename(host.data_dir)
            else:
                output = self.hosts.quorate("snapshot", "restore", copy, "--name", host.name, "--data-dir", host.data_dir,
                                            "--initial-cluster", f"{host.name}={host.peer}")
                assert "restored member" in output, output
            host.switch()
            for name, found in self.visible().items():
                assert found == expected[name] or (name == "members" and not in_place), f"{name}: {expected[name]!s:.600} became {found!s:.600}"


@contextlib.contextmanager
def running(etcd, *flags, seed=0):
    with Hosts(1, *FLAGS, start=False) as hosts:
        past = Past(hosts, seed, etcd)
        past.start(*flags)
        yield past


def random_past_converts_to_what_etcd_serves(seed):
    with running((ETCD_34, ETCD_35)[int(seed) % 2], seed=int(seed)) as past:
        past.live(150, with_restarts=True)
        past.host.stop()
        database = (past.host.data_dir / "member/snap/db").read_bytes()
        past.start(*SLOW_DATABASE)
        past.live(60, with_restarts=False)
        past.host.stop()
        # etcd commits early after some requests. An older database leaves all of the last steps to the replay.
        (past.host.data_dir / "member/snap/db").write_bytes(database)
        past.kill_and_compare()


def bumped_restore_converts_and_its_backup_is_accepted():
    with running(ETCD_35) as past:
        past.host.put("before")
        for _ in range(2):
            past.restore(bump=True)
        subprocess.run([QUORATE, "snapshot", "verify", past.save()], check=True, capture_output=True)
        past.kill_and_compare()
        assert past.revision() > 2_000_000_000


def logged_requests_beyond_quorates_limits_are_replayed():
    with running(ETCD_34) as past:
        for number in range(9):
            past.hosts.etcdctl("put", f"big/{number}", stdin="x" * 1_000_000)
        past.toggle_users()
        past.host.stop(signal.SIGTERM)
        database = (past.host.data_dir / "member/snap/db").read_bytes()
        past.start()
        big = {"key": b64("big/"), "range_end": b64("big0")}
        past.call("kv/txn", compare=[{**big, "target": "VALUE", "result": "NOT_EQUAL", "value": b64("y")}] * 7,  # With prev_kv, it reads 72 MB.
                  success=[{"requestDeleteRange": {**big, "prev_kv": True}}])
        past.call("kv/put", key=b64("last"))
        past.host.stop()
        (past.host.data_dir / "member/snap/db").write_bytes(database)
        past.kill_and_compare()
        assert set(past.host.keys(token=past.token())) == {"last"}


def request_that_versions_of_etcd_treat_differently_stops_the_conversion():
    """This etcd does not check the permissions of a nested transaction, and later releases do."""
    with running(ETCD_34, *SLOW_DATABASE) as past:
        past.call("auth/user/add", name="ann", password="secret")
        past.toggle_users()
        past.call("kv/txn", "ann", success=[{"requestTxn": {"success": [{"requestPut": {"key": b64("nested")}}]}}])
        past.host.switch(how=signal.SIGKILL).refuses("cannot be replayed")
        assert "cannot be replayed" in past.hosts.quorate("snapshot", "restore", past.host.data_dir, "--data-dir", past.hosts.directory / "new")
        past.start()
        past.host.switch()
        past.wait()
        assert set(past.host.keys(token=past.token())) == {"nested"}


if __name__ == "__main__":
    first, last = map(int, os.environ.get("QUORATE_SEEDS", "3..40").split(".."))
    run([bumped_restore_converts_and_its_backup_is_accepted, logged_requests_beyond_quorates_limits_are_replayed,
         request_that_versions_of_etcd_treat_differently_stops_the_conversion,
         *(case(random_past_converts_to_what_etcd_serves, seed) for seed in "12")],
        slow=[case(random_past_converts_to_what_etcd_serves, str(seed)) for seed in range(first, last + 1)])
