#!/usr/bin/env python3
"""Tests partitioned locks and increments through the JSON gateway: on nodes without a replica, in all three data models, and across a restore."""
import concurrent.futures
import json

from harness.cluster import Cluster, free_ports, run
from harness.consul.api import Connection
from harness.spaces import SpacesCluster
from locks_test import DAY_MS, b64, call, post, refusal, ticket_fields
from snapshot_test import quorate, restore, save


class Worker:
    def __init__(self, address, partitions, headers=(), ttl_ms=DAY_MS):
        self.address, self.headers, self.tokens, self.newest_token = address, dict(headers), {}, 0
        self.ticket = call(address, "locks/acquire", headers, name="p", mode="PARTITIONED", places=partitions, ttl_ms=ttl_ms)["ticket"]
        self.follow(address)

    def follow(self, address):
        request = {"name": "p", "ticket": self.ticket["ticket"], "after_token": self.newest_token}
        self.stream = post(address, "locks/follow-partitions", request, self.headers)
        return self.next_change()

    def next_change(self):
        """Obeys the next message, and returns the numbers of the partitions that it has started and stopped."""
        message = json.loads(self.stream.readline())["result"]
        granted = {partition.get("number", 0): int(partition["token"]) for partition in message.get("granted", [])}
        self.tokens |= granted
        self.newest_token = max([self.newest_token, *granted.values()])

        stop_from = int(message.get("stop_from", 0))
        stopped = [number for number, token in self.tokens.items() if stop_from and token >= stop_from]
        if stopped:
            tokens = [self.tokens.pop(number) for number in stopped]
            assert call(self.address, "locks/release-partitions", self.headers, tokens=tokens, **ticket_fields(self.ticket))["released"]
        return list(granted), stopped

    def fence(self, partition):
        return {**self.headers, "quorate-fence": f"p={self.tokens[partition]}"}


def workers_and_increments_work_on_a_node_without_a_replica_of_their_space():
    with SpacesCluster(2) as cluster:
        cluster.create("eu", "--copies", "1")
        local = cluster.node(cluster.nodes_of("eu")[0]).etcd
        remote, = (member.etcd for member in cluster.members if member.etcd != local)
        space = {"quorate-space": "eu"}

        first = Worker(remote, 4, space)
        second = Worker(remote, 4, space)
        assert (list(first.tokens), second.tokens) == ([0, 1, 2, 3], {})
        assert first.next_change() == ([], [2, 3])
        assert second.next_change() == ([2, 3], [])
        holders = call(remote, "locks/list", space, name="p")["locks"][0]["holders"]
        assert [[partition.get("number", 0) for partition in holder["partitions"]] for holder in holders] == [[0, 1], [2, 3]]

        call(remote, "locks/guard", space, name="p", prefix=b64("g/"))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            sums = pool.map(lambda at: call(at, "kv/increment", second.fence(2), key=b64("g/2/n"), by=1)["value"], [local, remote] * 20)
            assert sorted(map(int, sums)) == list(range(1, 41))
        assert 'only keys below "g/0/"' in refusal(remote, "kv/increment", first.fence(0), key=b64("g/2/n"), by=1)
        assert "key is not provided" in refusal(remote, "kv/increment", space, by=1)

        first.stream.close()
        call(remote, "locks/release", space, **ticket_fields(second.ticket))
        assert "has ended" in json.loads(second.stream.readline())["error"]["message"]
        assert first.follow(local) == ([2, 3], [])


def a_cluster_that_is_being_upgraded_refuses_both_before_they_reach_the_log():
    with SpacesCluster(2, flags=["--feature-level-max", "12"]) as cluster:
        cluster.create("eu", "--copies", "1")
        for member in cluster.members:
            for space in ({}, {"quorate-space": "eu"}):
                assert "not capable" in refusal(member.etcd, "kv/increment", space, key=b64("k"), by=1)
                assert "not capable" in refusal(member.etcd, "locks/acquire", space, name="p", mode="PARTITIONED", places=2, ttl_ms=DAY_MS)
                assert "not capable" in refusal(member.etcd, "locks/release-partitions", space, name="p", ticket=1, session=1)


def a_token_admits_only_its_own_znodes_and_consul_keys():
    zookeeper, consul = (f"127.0.0.1:{port}" for port in free_ports(2))
    with Cluster(1, flags=["--listen-zookeeper", zookeeper, "--listen-consul", consul]) as cluster, Connection(consul) as api:
        at = cluster.members[0].etcd
        quorate("znode", "create", "/jobs", "--servers", zookeeper)
        quorate("locks", "guard", "p", "/jobs", "--znode", "--endpoints", at)
        quorate("locks", "guard", "p", "jobs/", "--consul", "--endpoints", at)
        token = Worker(at, 2).tokens[1]
        for name, admitted in (("1", True), ("1/a", True), ("0", False), ("11", False)):
            quorate("znode", "create", f"/jobs/{name}", "--fence", token, "--servers", zookeeper, status=0 if admitted else 1)
            assert api.call("PUT", f"kv/jobs/{name}/k?fence={token}", "v").code == (200 if admitted else 409), name


def after_a_restore_no_partition_starts_until_the_former_workers_have_timed_out():
    with Cluster(1) as old:
        former = Worker(old.members[0].etcd, 4)
        call(former.address, "locks/guard", name="p", prefix=b64("g/"))
        ours, etcds = old.directory / "ours.snap", old.directory / "etcds.snap"
        save(old, ours)
        old.etcdctl("snapshot", "save", str(etcds))

        for file in (ours, etcds):
            with Cluster(1, start=False) as new:
                restore(new, file)
                at = new.members[0].etcd
                assert "fenced" in refusal(at, "kv/put", former.fence(0), key=b64("g/0/k"))
                assert "is held" in refusal(at, "locks/acquire", name="p", mode="PARTITIONED", places=4, ttl_ms=DAY_MS, no_wait=True)

                with post(at, "locks/hold", {"name": "p", "mode": "PARTITIONED", "places": 6, "ttl_ms": DAY_MS}) as waiter:
                    assert json.loads(waiter.readline())["result"]["ticket"]["state"] == "WAITING"
                    shown = quorate("locks", "show", "p", "--endpoints", at).stdout
                    assert "placeholder" in shown and "waits" in shown, shown
                    call(at, "locks/break", name="p", why="the former workers are gone")
                    assert json.loads(waiter.readline())["result"]["ticket"]["state"] == "HELD"
                    granted = call(at, "locks/list", name="p")["locks"][0]["holders"][0]["partitions"]
                    assert len(granted) == 6 and int(granted[0]["token"]) > former.newest_token, granted


if __name__ == "__main__":
    run([workers_and_increments_work_on_a_node_without_a_replica_of_their_space, a_token_admits_only_its_own_znodes_and_consul_keys,
         a_cluster_that_is_being_upgraded_refuses_both_before_they_reach_the_log,
         after_a_restore_no_partition_starts_until_the_former_workers_have_timed_out])
