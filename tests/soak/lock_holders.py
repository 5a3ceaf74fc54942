"""Provides the soak test's clients that check that no lock expires early, for each kind of lock that has a TTL.

A lock must last for its TTL from the moment at which the last acknowledged acquire or renewal was sent. Slow replies and
faults can only make a client notice the end later, so the check cannot fail because the machine is busy.
"""
import time

from harness.cluster import CommandFailed
from harness.spaces import b64
from clients import call_consul, numbers

TTL_SECONDS = 10


class LockHolder:
    """Takes a lock, renews it for a while at random nodes, and then watches it until it ends.

    Subclasses speak the protocol. Their `renew` and `is_held` return False if the lock has ended.
    """

    def __init__(self, cluster, space):
        self.cluster, self.space = cluster, space
        self.lock, self.renewals_left, self.safe_until, self.ends_seen = None, 0, 0, 0

    def step(self, rng):
        node, sent = rng.choice(self.cluster.members), time.monotonic()
        if not self.lock:
            self.lock = self.acquire(node, f"timed/{next(numbers)}")
            self.renewals_left, self.safe_until = rng.randrange(20), sent + TTL_SECONDS
        elif self.renewals_left and self.renew(node):
            self.renewals_left -= 1
            self.safe_until = sent + TTL_SECONDS
        elif not self.is_held(node):
            early = self.safe_until - time.monotonic()
            assert early <= 0, f"{self.space}: {self.lock} of a {type(self).__name__} has ended {early:.3f} s early"
            self.lock = None
            self.ends_seen += 1

    def finish(self):
        assert self.ends_seen, f"{self.space}: no lock of a {type(self).__name__} has expired"


class TicketHolder(LockHolder):
    def acquire(self, node, name):
        return self.cluster.call("locks/acquire", {"name": name, "ttl_ms": 1000 * TTL_SECONDS}, self.space, node)["ticket"]

    def renew(self, node):
        try:
            return self.cluster.call("locks/renew", {field: self.lock[field] for field in ("name", "ticket", "session")}, self.space, node)
        except CommandFailed:
            if self.is_held(node):
                raise
            return False

    def is_held(self, node):
        return self.cluster.call("locks/check", {"name": self.lock["name"], "token": self.lock["token"]}, self.space, node).get("holds")


class LeaseHolder(LockHolder):
    def acquire(self, node, name):
        lease = self.cluster.call("lease/grant", {"TTL": TTL_SECONDS}, self.space, node)["ID"]
        return {"lease": lease, "key": self.cluster.call("lock/lock", {"name": b64(name), "lease": lease}, self.space, node)["key"]}

    def renew(self, node):
        answer = self.cluster.call("lease/keepalive", {"ID": self.lock["lease"]}, self.space, node)
        if "result" not in answer:
            raise CommandFailed(str(answer))
        return "TTL" in answer["result"]

    def is_held(self, node):
        return "kvs" in self.cluster.call("kv/range", {"key": self.lock["key"]}, self.space, node)


class ConsulSessionHolder(LockHolder):
    def call(self, node, *request):
        return call_consul(self.cluster, self.cluster.address(node, self.space, "consul"), self.space, *request)

    def acquire(self, node, name):
        settings = {"TTL": f"{TTL_SECONDS}s", "Behavior": "delete", "NodeChecks": [], "LockDelay": "0s"}
        session = self.call(node, "PUT", "session/create", settings).json["ID"]
        assert self.call(node, "PUT", f"kv/{name}?acquire={session}", "mine").json, f"{self.space}: a free key was refused"
        return {"session": session, "key": name}

    def renew(self, node):
        return self.call(node, "PUT", f"session/renew/{self.lock['session']}", None, 404).code == 200

    def is_held(self, node):
        return self.call(node, "GET", f"kv/{self.lock['key']}?consistent", None, 404).code == 200
